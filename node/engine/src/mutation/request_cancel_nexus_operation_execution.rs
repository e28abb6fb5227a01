//! RequestCancelNexusOperationExecution: asks the handler to cancel, as soon as it has returned a
//! token. Only the handler or a time-out ends the operation.

use super::handler::{Handler, Source};
use crate::nexus::operation;
use crate::nexus_execution::{ALREADY_COMPLETED, NexusExecution};
use crate::reply::{Refusal, Reply, Stop};
use crate::tables::{EndRequest, WriteSet};
use steadfast_proto::temporal::workflowservice::v1::RequestCancelNexusOperationExecutionRequest as Request;

pub(super) struct RequestCancelNexusOperationExecution<'a>(pub(super) &'a Request);

impl Handler for RequestCancelNexusOperationExecution<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        let (namespace, run_id) = (&request.namespace, &request.run_id);
        let mut execution = NexusExecution::find(set, namespace, &request.operation_id, run_id)?;
        let earlier = execution.run.cancel_request.as_ref();
        let refusal = match earlier.map(|earlier| &earlier.request_id) {
            Some(id) if *id == request.request_id => return Ok(Reply::Done),
            Some(_) | None if !execution.is_open() => Some(ALREADY_COMPLETED.to_owned()),
            Some(id) => Some(format!(
                "cancellation already requested with request ID {id}"
            )),
            None => None,
        };
        if let Some(text) = refusal {
            return Err(Refusal::FailedPrecondition(text).into());
        }
        execution.run.cancel_request = Some(EndRequest {
            request_id: request.request_id.clone(),
            identity: request.identity.clone(),
            reason: request.reason.clone(),
        });
        let pending = execution.operation()?;
        operation::request_cancel(&mut execution, pending, 0);
        execution.finish()?;
        Ok(Reply::Done)
    }
}
