//! Nexus operations in a reset. The new run takes over the operations that are pending at the reset
//! point, with their request ids and their deadlines, and learns what their handlers have answered
//! since. So no handler starts its work twice.

use super::super::Execution;
use super::super::nexus::{ended_operation, operation_of};
use super::reset_too_large;
use crate::event::{Attributes, NewEvent};
use crate::nexus::{operation, stored};
use crate::reply::{Fault, Stop};
use crate::tables::NexusOperation;
use crate::time::Timestamp;
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::Link;

/// Operations without a closing event, by scheduled event id.
#[derive(Debug, Default)]
pub(in crate::execution) struct PendingOperations(BTreeMap<i64, NexusOperation>);

impl PendingOperations {
    pub(in crate::execution) fn into_values(self) -> impl Iterator<Item = NexusOperation> {
        self.0.into_values()
    }

    /// Applies an event of the shared history. Ignores events of other things.
    pub(in crate::execution) fn replay(&mut self, id: i64, at: Timestamp, event: &Attributes) {
        if let Attributes::NexusOperationScheduledEventAttributes(scheduled) = event {
            self.0.insert(id, operation_of(id, at, scheduled));
        } else if let Attributes::NexusOperationCancelRequestedEventAttributes(requested) = event
            && let Some(operation) = self.0.get_mut(&requested.scheduled_event_id)
        {
            operation.note_cancel_request(id, at);
        } else if let Some(ended) = ended_operation(event) {
            self.0.remove(&ended);
        } else if let Attributes::NexusOperationStartedEventAttributes(started) = event
            && let Some(operation) = self.0.get_mut(&started.scheduled_event_id)
        {
            operation.note_started(started.operation_token.clone(), at);
        } else if let Attributes::NexusOperationCancelRequestCompletedEventAttributes(taken) = event
            && let Some(operation) = self.0.get_mut(&taken.scheduled_event_id)
        {
            operation.note_cancel_answer(None, at);
        } else if let Attributes::NexusOperationCancelRequestFailedEventAttributes(failed) = event
            && let Some(operation) = self.0.get_mut(&failed.scheduled_event_id)
        {
            operation.note_cancel_answer(Some(&failed.failure.clone().unwrap_or_default()), at);
        }
    }
}

impl Execution<'_, '_> {
    pub(super) fn restore_nexus_operations(
        &mut self,
        pending: PendingOperations,
    ) -> Result<(), Stop> {
        for operation in pending.into_values() {
            if self.set.is_full() {
                return Err(reset_too_large());
            }
            self.run.added.pending_nexus_operations += 1;
            operation::resume(self, operation)?;
        }
        Ok(())
    }

    /// Applies a later event of the base again, if it starts or ends an operation of this run. As in
    /// Temporal, a cancel request is sent again instead.
    pub(super) fn reapply_nexus_event(
        &mut self,
        event: Attributes,
        links: Vec<Link>,
    ) -> Result<(), Fault> {
        let run = self.run.run.clone();
        let Some(id) = started_or_ended_operation(&event) else {
            return Ok(());
        };
        let Some(mut operation) = stored::get(self.set, &run, id)? else {
            return Ok(());
        };
        stored::disarm(self.set, &run, &operation);
        if let Attributes::NexusOperationStartedEventAttributes(started) = &event {
            operation.note_started(started.operation_token.clone(), self.set.now);
            stored::put(self.set, &run, operation);
        } else {
            stored::delete(self.set, &run, &operation);
            self.run.added.pending_nexus_operations -= 1;
        }
        self.add_event(NewEvent::from(event).with_links(links));
        Ok(())
    }
}

/// Returns the scheduled event id of the operation that an event starts or ends.
pub(super) fn started_or_ended_operation(event: &Attributes) -> Option<i64> {
    if let Attributes::NexusOperationStartedEventAttributes(started) = event {
        return Some(started.scheduled_event_id);
    }
    ended_operation(event)
}
