//! TerminateNexusOperationExecution: ends an operation at once. A late answer of its handler is refused.

use super::handler::{Handler, Source};
use crate::nexus_execution::{ALREADY_COMPLETED, NexusExecution};
use crate::reply::{Refusal, Reply, Stop};
use crate::tables::WriteSet;
use steadfast_proto::temporal::workflowservice::v1::TerminateNexusOperationExecutionRequest as Request;

pub(super) struct TerminateNexusOperationExecution<'a>(pub(super) &'a Request);

impl Handler for TerminateNexusOperationExecution<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        let (namespace, run_id) = (&request.namespace, &request.run_id);
        let mut execution = NexusExecution::find(set, namespace, &request.operation_id, run_id)?;
        if !execution.is_open() {
            let text = match execution.run.terminate_request_id.as_str() {
                "" => ALREADY_COMPLETED.to_owned(),
                id if id == request.request_id => return Ok(Reply::Done),
                id => format!("already terminated with request ID {id}"),
            };
            return Err(Refusal::FailedPrecondition(text).into());
        }
        execution.terminate(&request.reason, &request.identity)?;
        execution.run.terminate_request_id = request.request_id.clone();
        execution.finish()?;
        Ok(Reply::Done)
    }
}
