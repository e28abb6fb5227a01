//! The callbacks and links that starts attach to a standalone activity.

use super::{ActivityExecution, ONLY_ACTIVITY};
use crate::callback::{self, Callbacks};
use crate::owner::Owner;
use crate::proto::Proto;
use crate::reply::{Fault, Refusal, Stop};
use crate::tables::{CallHash, Record, keys};
use prost::Message;
use steadfast_proto::temporal::common::v1::{Callback, Link};

/// Limits the encoded bytes of an activity's links. Each change of the activity writes them.
const LINK_BYTES_MAX: usize = 1024 * 1024;

impl ActivityExecution<'_, '_> {
    /// Changes the callbacks, whose totals are in the record with the attempts.
    pub(crate) fn change_callbacks(
        &mut self,
        change: impl FnOnce(&mut Callbacks<'_, '_>),
    ) -> Result<(), Fault> {
        let mut activity = self.activity()?;
        change(&mut Callbacks {
            set: self.set,
            run: &self.run.run,
            totals: activity.added.callbacks.get_or_insert_default(),
        });
        let key = keys::activity_key(&self.run.run, ONLY_ACTIVITY);
        self.set.put(key, Record::Activity(activity));
        Ok(())
    }

    /// Remembers a start that has attached to the activity.
    pub(crate) fn remember_call(&mut self, call: CallHash) -> Result<(), Fault> {
        let mut activity = self.activity()?;
        call.add_to(&mut activity.added.calls);
        let key = keys::activity_key(&self.run.run, ONLY_ACTIVITY);
        self.set.put(key, Record::Activity(activity));
        Ok(())
    }

    /// Attaches the callbacks of a start, once. Returns whether the activity has changed.
    pub(crate) fn attach_callbacks(
        &mut self,
        request_id: &str,
        targets: &[Callback],
    ) -> Result<bool, Stop> {
        if targets.is_empty() {
            return Ok(false);
        }
        let attached = callback::all(self.set, &self.run.run)?;
        if attached.iter().any(|known| known.request_id == request_id) {
            return Ok(false);
        }
        let totals = self.activity()?.added.callbacks;
        let limits = self.limits()?;
        limits.callbacks.check(totals, targets, "an activity")?;
        self.change_callbacks(|callbacks| callbacks.add(request_id, targets))?;
        Ok(true)
    }

    /// Attaches the links that the activity lacks. Returns whether there are any.
    pub(crate) fn attach_links(&mut self, links: &[Link]) -> Result<bool, Refusal> {
        let attached = &mut self.run.links;
        let before = attached.len();
        for link in links {
            if !attached.iter().any(|known| known.0 == *link) {
                attached.push(Proto::detached(link));
            }
        }
        let bytes: usize = attached.iter().map(|link| link.encoded_len()).sum();
        if bytes > LINK_BYTES_MAX {
            return Err(Refusal::FailedPrecondition(format!(
                "cannot attach more than {LINK_BYTES_MAX} bytes of links to an activity"
            )));
        }
        Ok(attached.len() > before)
    }
}
