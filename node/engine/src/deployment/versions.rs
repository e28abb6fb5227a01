//! Creates and deletes the versions of a deployment.

use super::change::{Open, exhausted, missing_deployment, missing_workflow};
use super::routing::with_members;
use super::{compute, drainage, put_version};
use crate::id::{QueueKey, TaskKind};
use crate::proto::Proto;
use crate::reply::{Fault, Refusal, Stop};
use crate::routing::backlog::routing_changed;
use crate::tables::{DeploymentVersion, Record, keys};
use std::collections::BTreeSet;
use steadfast_proto::temporal::compute::v1::ComputeConfig;
use steadfast_proto::temporal::enums::v1::WorkerDeploymentVersionStatus as Status;

impl Open<'_, '_> {
    pub(super) fn register(
        &mut self,
        build_id: &str,
        name: &str,
        kind: TaskKind,
    ) -> Result<(), Stop> {
        self.create_if_missing()?;
        let mut version = match self.version(build_id)? {
            Some(version) => version,
            None => self.add_version(build_id)?,
        };
        let names = BTreeSet::from_iter(version.queues.iter().map(|(name, _)| name)).len();
        if !version.queues.insert((name.to_owned(), kind)) {
            return Ok(());
        }
        let most = self.settings.queues_in_version_max;
        if names >= most {
            return Err(exhausted(format!(
                "cannot add task queue {name} to version '{}': it has the maximum number of task queues ({most})",
                version.id
            )).into());
        }
        let queue = QueueKey::new(self.namespace, kind, name);
        let mut members = with_members(self.set, &queue, BTreeSet::clone)?;
        let most = self.settings.versions_in_queue_max;
        if members.len() >= most {
            return Err(exhausted(format!(
                "cannot add version '{}' to task queue {name}: it has the maximum number of versions ({most})",
                version.id
            )).into());
        }
        members.insert(version.id.clone());
        self.set.put(
            keys::queue_versions_key(&queue),
            Record::QueueVersions(members),
        );
        routing_changed(self.set, queue)?;
        put_version(self.set, self.namespace, version);
        Ok(())
    }

    pub(super) fn create_version(
        &mut self,
        build_id: &str,
        request_id: &str,
        compute_config: Option<&ComputeConfig>,
    ) -> Result<(), Stop> {
        self.require(missing_deployment)?;
        if let Some(version) = self.version(build_id)? {
            if version.request_id.as_deref() == Some(request_id) {
                return Ok(());
            }
            let text = format!(
                "Worker Deployment Version {:?} already exists",
                version.id.dotted()
            );
            return Err(Refusal::AlreadyExists(text).into());
        }
        compute_config.map(compute::check).transpose()?;
        let version = DeploymentVersion {
            request_id: Some(request_id.to_owned()),
            compute_config: compute_config.map(Proto::detached),
            last_modifier: self.identity.to_owned(),
            ..self.add_version(build_id)?
        };
        put_version(self.set, self.namespace, version);
        Ok(())
    }

    /// Stores a new version. At the limit, the oldest version that can be deleted makes room.
    pub(super) fn add_version(&mut self, build_id: &str) -> Result<DeploymentVersion, Stop> {
        let most = self.settings.versions_max;
        // A deployment above a lowered limit only stops growing.
        if self.deployment.build_ids.len() >= most {
            let Some(oldest) = self.oldest_deletable()? else {
                return Err(exhausted(format!(
                    "cannot add version '{}': the deployment has the maximum number of versions \
                     ({most}), and each is current, ramping, draining or has pollers",
                    self.id(build_id)
                ))
                .into());
            };
            self.remove(oldest)?;
        }
        let version = DeploymentVersion {
            id: self.id(build_id),
            created_at: self.set.now,
            ..DeploymentVersion::default()
        };
        put_version(self.set, self.namespace, version.clone());
        self.deployment.build_ids.push(build_id.to_owned());
        self.save();
        Ok(version)
    }

    fn oldest_deletable(&self) -> Result<Option<DeploymentVersion>, Fault> {
        for build_id in &self.deployment.build_ids {
            let version = self.version(build_id)?;
            let deletable = version.filter(|version| self.obstacle(version, false).is_none());
            if deletable.is_some() {
                return Ok(deletable);
            }
        }
        Ok(None)
    }

    /// Returns why a version cannot be deleted.
    fn obstacle(&self, version: &DeploymentVersion, skip_drainage: bool) -> Option<&'static str> {
        let status = version.status(&self.deployment.routing);
        if matches!(status, Status::Current | Status::Ramping) {
            Some("is current or ramping")
        } else if status == Status::Draining && !skip_drainage {
            Some("is draining")
        } else if !version.queues.is_empty() && !self.unpolled.contains(&version.id.build_id) {
            Some("has active pollers")
        } else {
            None
        }
    }

    pub(super) fn delete_version(
        &mut self,
        build_id: &str,
        skip_drainage: bool,
    ) -> Result<(), Stop> {
        self.require(missing_workflow)?;
        let Some(version) = self.version(build_id)? else {
            return Ok(());
        };
        if !matches!(
            version.status(&self.deployment.routing),
            Status::Current | Status::Ramping
        ) {
            self.check_manager()?;
        }
        if let Some(obstacle) = self.obstacle(&version, skip_drainage) {
            let text = format!(
                "version '{}' cannot be deleted since it {obstacle}",
                version.id
            );
            return Err(Refusal::FailedPrecondition(text).into());
        }
        self.remove(version)?;
        self.identity.clone_into(&mut self.deployment.last_modifier);
        self.save();
        Ok(())
    }

    /// Deletes a version. Its pinned runs stay in their index, because a poll can create it again.
    fn remove(&mut self, mut version: DeploymentVersion) -> Result<(), Fault> {
        drainage::end(self.set, self.namespace, &mut version);
        for (name, kind) in &version.queues {
            let queue = QueueKey::new(self.namespace, *kind, name);
            let mut members = with_members(self.set, &queue, BTreeSet::clone)?;
            members.remove(&version.id);
            let key = keys::queue_versions_key(&queue);
            if members.is_empty() {
                self.set.delete(key);
            } else {
                self.set.put(key, Record::QueueVersions(members));
            }
            routing_changed(self.set, queue)?;
        }
        self.set
            .delete(keys::version_key(self.namespace, &version.id));
        self.deployment
            .build_ids
            .retain(|build_id| *build_id != version.id.build_id);
        Ok(())
    }
}
