//! Events that start and end Nexus operations.

use super::Run;
use crate::executor::context::State;
use crate::executor::nexus::NexusCancellationType;
use crate::executor::operation::OperationId;
use crate::failure::{Failure, Result};
use steadfast_proto::temporal::common::v1::Payload;
use steadfast_proto::temporal::failure::v1 as wire;
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;

impl Run {
    /// Passes an event of a Nexus operation to the code.
    pub(super) fn resolve_nexus(&mut self, event: &Event) {
        match event {
            Event::NexusOperationStartedEventAttributes(found) => {
                self.with_nexus(found.scheduled_event_id, |state, id| {
                    if let Some(nexus) = state.nexus(id) {
                        nexus.token = Some(found.operation_token.clone());
                    }
                    state.resolve_nexus_start(id, Ok(()));
                });
            }
            Event::NexusOperationCompletedEventAttributes(found) => {
                let result = found.result.iter().cloned().collect();
                self.nexus_ended(found.scheduled_event_id, Ok(result));
            }
            Event::NexusOperationFailedEventAttributes(found) => {
                self.nexus_ended(found.scheduled_event_id, Err(self.read(&found.failure)));
            }
            Event::NexusOperationCanceledEventAttributes(found) => {
                self.nexus_ended(found.scheduled_event_id, Err(self.read(&found.failure)));
            }
            Event::NexusOperationTimedOutEventAttributes(found) => {
                self.nexus_ended(found.scheduled_event_id, Err(self.read(&found.failure)));
            }
            Event::NexusOperationCancelRequestCompletedEventAttributes(found) => {
                self.cancel_answered(found.scheduled_event_id, None);
            }
            Event::NexusOperationCancelRequestFailedEventAttributes(found) => {
                self.cancel_answered(found.scheduled_event_id, Some(self.read(&found.failure)));
            }
            // The code does not need any other event.
            _ => {}
        }
    }

    fn read(&self, failure: &Option<wire::Failure>) -> Failure {
        self.setup
            .data
            .from_wire(failure.clone().unwrap_or_default())
    }

    fn nexus_ended(&mut self, scheduled: i64, outcome: Result<Vec<Payload>>) {
        self.with_nexus(scheduled, |state, id| state.resolve_nexus_end(id, outcome));
        self.by_event.remove(&scheduled);
    }

    /// Ends the wait of code that wanted to know only whether the handler accepts the cancellation.
    fn cancel_answered(&self, scheduled: i64, refusal: Option<Failure>) {
        self.with_nexus(scheduled, |state, id| {
            if let Some(nexus) = state.nexus(id)
                && nexus.cancellation == NexusCancellationType::WaitCancellationRequested
            {
                let failure = match refusal {
                    Some(refusal) => nexus.failure(refusal),
                    None => nexus.canceled_failure(),
                };
                state.resolve_nexus_end(id, Err(failure));
            }
        });
    }

    /// Changes the operation that the event `scheduled` has scheduled.
    fn with_nexus(&self, scheduled: i64, change: impl FnOnce(&mut State, OperationId)) {
        if let (Some(id), Some(context)) = (self.by_event.get(&scheduled), &self.context) {
            let _polling = self.tasks.enter();
            change(&mut context.state.borrow_mut(), *id);
        }
    }
}
