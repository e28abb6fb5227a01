//! A Nexus operation that a workflow has called, and its cancellation.

use crate::executor::context::{Context, State};
use crate::executor::operation::{Kind, OperationId};
use crate::failure::{Failure, FailureKind, NexusOperationFailure, Result};
use steadfast_proto::temporal::command::v1::RequestCancelNexusOperationCommandAttributes;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::common::v1::Payload;

/// What a workflow waits for when it cancels a Nexus operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub enum NexusCancellationType {
    /// Lets the operation run on, and does not wait.
    Abandon,
    /// Asks the handler to cancel, and does not wait. If the workflow ends first, the request may be lost.
    TryCancel,
    /// Asks the handler to cancel, and waits until it has accepted or refused the request.
    WaitCancellationRequested,
    /// Asks the handler to cancel, and waits until the operation has ended.
    #[default]
    WaitCancellationCompleted,
}

/// The state of a Nexus operation.
#[derive(Debug)]
pub(crate) struct Nexus {
    pub(crate) endpoint: String,
    pub(crate) service: String,
    pub(crate) operation: String,
    /// The event that scheduled the operation; 0 while unknown.
    pub(crate) scheduled_event_id: i64,
    /// The handler's token, once an asynchronous operation has started.
    pub(crate) token: Option<String>,
    pub(crate) cancellation: NexusCancellationType,
    /// The operation for the start, while code waits for the start.
    pub(crate) start: Option<OperationId>,
}

impl Nexus {
    /// Returns the failure of this operation, in the form in which the server writes it.
    pub(crate) fn failure(&self, cause: Failure) -> Failure {
        let kind = FailureKind::NexusOperation(NexusOperationFailure {
            endpoint: self.endpoint.clone(),
            service: self.service.clone(),
            operation: self.operation.clone(),
            operation_token: self.token.clone().unwrap_or_default(),
            scheduled_event_id: self.scheduled_event_id,
        });
        Failure::new("nexus operation completed unsuccessfully", kind).with_cause(cause)
    }

    pub(crate) fn canceled_failure(&self) -> Failure {
        self.failure(Failure::canceled("Nexus operation cancelled"))
    }
}

impl State {
    /// Returns the state of a Nexus operation, unless the code has taken its result.
    pub(crate) fn nexus(&mut self, id: OperationId) -> Option<&mut Nexus> {
        if let Kind::Nexus(nexus) = &mut self.operations.get_mut(&id)?.kind {
            return Some(nexus);
        }
        None
    }

    /// Wakes the code that waits for the start of a Nexus operation.
    pub(crate) fn resolve_nexus_start(&mut self, id: OperationId, outcome: Result<()>) {
        if let Some(start) = self.nexus(id).and_then(|nexus| nexus.start.take()) {
            self.resolve(start, outcome.map(|()| Vec::new()));
        }
    }

    /// Ends a Nexus operation. Code that still waits for its start gets the same failure.
    pub(crate) fn resolve_nexus_end(&mut self, id: OperationId, outcome: Result<Vec<Payload>>) {
        self.resolve_nexus_start(id, outcome.as_ref().map(drop).map_err(Failure::clone));
        self.resolve(id, outcome);
    }

    fn resolve(&mut self, id: OperationId, resolution: Result<Vec<Payload>>) {
        if let Some(operation) = self.operations.get_mut(&id) {
            operation.resolve(resolution);
            if operation.abandoned {
                self.operations.remove(&id);
            }
        }
    }
}

impl Context {
    /// Cancels a Nexus operation. `unsent` is the position of its command, if that was not sent yet.
    pub(super) fn cancel_nexus_operation(
        &self,
        id: OperationId,
        unsent: Option<usize>,
        failure: Failure,
    ) {
        let mut state = self.state.borrow_mut();
        if let Some(index) = unsent {
            state.commands.remove(index);
            return state.resolve_nexus_end(id, Err(failure));
        }
        // The server refuses to cancel an operation that has ended. The event of the end gives the result.
        let ended = state.operations.get(&id).is_some_and(|found| found.ended);
        let Some(nexus) = state.nexus(id).filter(|_| !ended) else {
            return;
        };
        let scheduled_event_id = nexus.scheduled_event_id;
        let (asks, waits) = match nexus.cancellation {
            NexusCancellationType::Abandon => (false, false),
            NexusCancellationType::TryCancel => (true, false),
            NexusCancellationType::WaitCancellationRequested
            | NexusCancellationType::WaitCancellationCompleted => (true, true),
        };
        if !waits {
            state.resolve_nexus_end(id, Err(failure));
        }
        drop(state);
        if asks {
            let cancel = RequestCancelNexusOperationCommandAttributes { scheduled_event_id };
            let cancel = Attributes::RequestCancelNexusOperationCommandAttributes(cancel);
            self.issue(Some(id), cancel);
        }
    }
}
