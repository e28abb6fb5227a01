//! Sets the current and the ramping version of a deployment.

use super::change::{Choice, Open, missing_deployment};
use super::{VersionId, drainage, put_version, queue_routing};
use crate::id::QueueKey;
use crate::reply::{Fault, Refusal, Stop};
use crate::routing::backlog::routing_changed;
use crate::tables::DeploymentRouting;
use std::collections::BTreeSet;

impl Open<'_, '_> {
    pub(super) fn set_current(&mut self, choice: &Choice) -> Result<(), Stop> {
        let mut routing = self.routing_for(choice)?;
        let is_same = routing.current == choice.build_id;
        if is_same && self.is_last_modifier() {
            return Ok(());
        }
        self.check_token(&choice.conflict_token)?;
        self.admit(choice, "current", is_same)?;
        if !is_same {
            let now = Some(self.set.now);
            if routing.ramping == choice.build_id && routing.has_ramp() {
                (routing.ramping, routing.percentage) = (None, 0.0);
                (routing.ramping_changed_at, routing.percentage_changed_at) = (now, now);
            }
            routing.current.clone_from(&choice.build_id);
            routing.current_changed_at = now;
            self.reroute(routing)?;
        }
        self.save_call();
        Ok(())
    }

    pub(super) fn set_ramping(&mut self, choice: &Choice, percentage: f32) -> Result<(), Stop> {
        let mut routing = self.routing_for(choice)?;
        let ramps = choice.build_id.is_some() || percentage > 0.0;
        let is_same_version = routing.ramping == choice.build_id && routing.has_ramp() == ramps;
        let is_same = is_same_version && routing.percentage == percentage;
        if is_same && self.is_last_modifier() {
            return Ok(());
        }
        self.check_token(&choice.conflict_token)?;
        if ramps && routing.current == choice.build_id {
            let version = choice.build_id.as_deref().map(|build_id| self.id(build_id));
            let version = VersionId::dotted_or_unversioned(version.as_ref());
            let text = format!("requested ramping version {version} is already current");
            return Err(Refusal::FailedPrecondition(text).into());
        }
        self.admit(choice, "ramping", is_same_version)?;
        if !is_same {
            if !is_same_version {
                routing.ramping.clone_from(&choice.build_id);
                routing.ramping_changed_at = Some(self.set.now);
            }
            routing.percentage = percentage;
            routing.percentage_changed_at = Some(self.set.now);
            self.reroute(routing)?;
        }
        self.save_call();
        Ok(())
    }

    fn routing_for(&mut self, choice: &Choice) -> Result<DeploymentRouting, Stop> {
        if choice.allow_no_pollers {
            self.create_if_missing()?;
        }
        self.require(missing_deployment)?;
        Ok(self.deployment.routing.clone())
    }

    /// Checks that the caller may give this version a slot, and creates it if that is allowed.
    fn admit(&mut self, choice: &Choice, slot: &str, has_slot: bool) -> Result<(), Stop> {
        let Some(build_id) = &choice.build_id else {
            return Ok(self.check_manager()?);
        };
        let version = match self.version(build_id)? {
            Some(version) => version,
            None if choice.allow_no_pollers => {
                self.check_manager()?;
                self.add_version(build_id)?
            }
            None => {
                let name = &self.deployment.name;
                let text = format!("build ID '{build_id}' not found in Worker Deployment '{name}'");
                return Err(Refusal::NotFound(text).into());
            }
        };
        self.check_manager()?;
        let current = self.deployment.routing.current.as_deref();
        let Some(current) = current
            .filter(|_| !has_slot)
            .map(|current| self.id(current))
        else {
            return Ok(());
        };
        for (name, kind) in choice.active_queues.difference(&version.queues) {
            let queue = QueueKey::new(self.namespace, *kind, name);
            if queue_routing(self.set, &queue)?.current.as_ref() == Some(&current) {
                // As in Temporal, a new version stays although the call is refused.
                return Err(Stop::RefusedWithChanges(Refusal::FailedPrecondition(
                    format!(
                        "proposed {slot} version '{}' is missing active task queues from the current \
                     version, such as '{name}'; start its workers there, or ignore missing task queues",
                        version.id
                    ),
                )));
            }
        }
        Ok(())
    }

    /// Replaces the routing. Updates the versions that gain or lose a slot, and wakes their queues.
    fn reroute(&mut self, mut routing: DeploymentRouting) -> Result<(), Fault> {
        routing.revision += 1;
        let old = std::mem::replace(&mut self.deployment.routing, routing.clone());
        let slots = [
            &old.current,
            &old.ramping,
            &routing.current,
            &routing.ramping,
        ];
        let now = Some(self.set.now);
        let mut queues = BTreeSet::new();
        for build_id in BTreeSet::from_iter(slots.into_iter().flatten()) {
            let Some(mut version) = self.version(build_id)? else {
                continue;
            };
            queues.extend(version.queues.iter().cloned());
            // The share of the workflows, and whether the version is current.
            let slot_in = |routing: &DeploymentRouting| {
                let is = |slot: &Option<String>| slot.as_ref() == Some(build_id);
                (
                    is(&routing.ramping).then_some(routing.percentage),
                    is(&routing.current),
                )
            };
            let (share, is_current) = slot_in(&routing);
            if slot_in(&old) == (share, is_current) {
                continue;
            }
            version.routing_changed_at = now;
            if is_current {
                version.last_current_at = now;
            }
            if is_current || share.is_some() {
                version.first_activated_at = version.first_activated_at.or(now);
                version.last_deactivated_at = None;
                drainage::end(self.set, self.namespace, &mut version);
            } else {
                version.last_deactivated_at = now;
                drainage::begin(self.set, self.namespace, &mut version)?;
            }
            put_version(self.set, self.namespace, version);
        }
        for (name, kind) in queues {
            let queue = QueueKey::new(self.namespace, kind, &name);
            routing_changed(self.set, queue)?;
        }
        Ok(())
    }
}
