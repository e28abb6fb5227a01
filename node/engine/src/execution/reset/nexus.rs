//! Nexus operations in a reset. The new run takes over the operations that are pending at the reset
//! point, with their request ids and their deadlines, and learns what their handlers have answered
//! since. So no handler starts its work twice.

use super::super::Execution;
use super::super::nexus::{ended_operation, operation_of};
use super::reset_too_large;
use crate::event::{Attributes, NewEvent};
use crate::nexus::{operation, stored};
use crate::reply::{Fault, Stop};
use crate::tables::{NexusCallState, NexusOperation};
use crate::time::Timestamp;
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::Link;

/// Operations without a closing event, by scheduled event id.
#[derive(Debug, Default)]
pub(super) struct PendingOperations(BTreeMap<i64, NexusOperation>);

impl PendingOperations {
    /// Applies an event of the shared history. Ignores events of other things.
    pub(super) fn replay(&mut self, id: i64, at: Timestamp, event: &Attributes) {
        if let Attributes::NexusOperationScheduledEventAttributes(scheduled) = event {
            self.0.insert(id, operation_of(id, at, scheduled));
        } else if let Attributes::NexusOperationCancelRequestedEventAttributes(requested) = event
            && let Some(operation) = self.0.get_mut(&requested.scheduled_event_id)
        {
            operation.note_cancel_request(id, at);
        } else if let Some(ended) = ended_operation(event) {
            self.0.remove(&ended);
        } else if let Some(operation) = answered_operation(event).and_then(|id| self.0.get_mut(&id))
        {
            note_answer(operation, at, event);
        }
    }
}

impl Execution<'_, '_> {
    pub(super) fn restore_nexus_operations(
        &mut self,
        pending: PendingOperations,
    ) -> Result<(), Stop> {
        for operation in pending.0.into_values() {
            if self.set.is_full() {
                return Err(reset_too_large());
            }
            self.run.added.pending_nexus_operations += 1;
            operation::resume(self, operation)?;
        }
        Ok(())
    }

    /// Applies a later event of the base again, if it answers or ends an operation of this run.
    pub(super) fn reapply_nexus_event(
        &mut self,
        event: Attributes,
        links: Vec<Link>,
    ) -> Result<(), Fault> {
        let (run, ended) = (self.run.run.clone(), ended_operation(&event));
        let Some(id) = ended.or_else(|| answered_operation(&event)) else {
            return Ok(());
        };
        let Some(before) = stored::get(self.set, &run, id)? else {
            return Ok(());
        };
        let mut after = before.clone();
        if ended.is_none() && !note_answer(&mut after, self.set.now, &event) {
            return Ok(());
        }
        stored::disarm(self.set, &run, &before);
        let mut event = NewEvent::from(event).with_links(links);
        if ended.is_some() {
            stored::delete(self.set, &run, &before);
            self.run.added.pending_nexus_operations -= 1;
        } else {
            // Only the answers to a cancel request come after the start.
            event.worker_may_ignore = before.started_at.is_some();
            stored::put(self.set, &run, after);
        }
        self.add_event(event);
        Ok(())
    }
}

/// Returns whether a handler's answer or a time-out has caused an event.
pub(super) fn is_nexus_answer(event: &Attributes) -> bool {
    ended_operation(event).is_some() || answered_operation(event).is_some()
}

/// Returns the scheduled event id in an answer that leaves its operation pending.
fn answered_operation(event: &Attributes) -> Option<i64> {
    match event {
        Attributes::NexusOperationStartedEventAttributes(it) => Some(it.scheduled_event_id),
        Attributes::NexusOperationCancelRequestCompletedEventAttributes(it) => {
            Some(it.scheduled_event_id)
        }
        Attributes::NexusOperationCancelRequestFailedEventAttributes(it) => {
            Some(it.scheduled_event_id)
        }
        _ => None,
    }
}

/// Applies such an answer. Returns false if the operation does not wait for it.
fn note_answer(operation: &mut NexusOperation, at: Timestamp, event: &Attributes) -> bool {
    let cancel = operation.cancel.as_ref();
    let is_asked = cancel.is_some_and(|cancel| cancel.call.state == NexusCallState::Ready);
    match event {
        Attributes::NexusOperationStartedEventAttributes(started)
            if operation.started_at.is_none() =>
        {
            operation.note_started(started.operation_token.clone(), at);
        }
        Attributes::NexusOperationCancelRequestCompletedEventAttributes(_) if is_asked => {
            operation.note_cancel_answer(None, at);
        }
        Attributes::NexusOperationCancelRequestFailedEventAttributes(failed) if is_asked => {
            let failure = failed.failure.clone().unwrap_or_default();
            operation.note_cancel_answer(Some(&failure), at);
        }
        _ => return false,
    }
    true
}
