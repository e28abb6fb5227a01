//! RequestCancelWorkflowExecution. A second request, or one to a closed run, succeeds and changes
//! nothing.

use super::handler::{Handler, Source};
use crate::event::{Attributes, NewEvent};
use crate::execution::Execution;
use crate::id::QueueKey;
use crate::mutation::ExecutionTarget;
use crate::mutation::bootstrap::ENGINE_VERSION;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Tables, WriteSet};
use steadfast_proto::temporal::history::v1::WorkflowExecutionCancelRequestedEventAttributes;
use steadfast_proto::temporal::workflowservice::v1::RequestCancelWorkflowExecutionRequest;

/// Default reason of a request under the next engine version.
const NO_REASON: &str = "no reason was given";

pub(super) struct RequestCancelWorkflowExecution<'a>(
    pub(super) &'a RequestCancelWorkflowExecutionRequest,
);

impl Handler for RequestCancelWorkflowExecution<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        let named = request.workflow_execution.as_ref();
        let target = ExecutionTarget::of(&request.namespace, named);
        let execution = Execution::find(set, &target)?;
        if execution.is_open() || !execution.set.follows(Rule::CancelOfClosedRun) {
            check_first_run(&execution, &request.first_execution_run_id)?;
        }
        if !execution.is_open() || execution.run.cancel_requested {
            return Ok(Reply::Done);
        }
        let mut cause = request.reason.clone();
        if cause.is_empty() && execution.set.meta.engine_version > ENGINE_VERSION {
            // The next engine version exists only for tests of upgrades.
            NO_REASON.clone_into(&mut cause);
        }
        let attributes = WorkflowExecutionCancelRequestedEventAttributes {
            cause,
            identity: request.identity.clone(),
            ..WorkflowExecutionCancelRequestedEventAttributes::default()
        };
        let event = NewEvent::from(Attributes::WorkflowExecutionCancelRequestedEventAttributes(
            attributes,
        ))
        .with_links(request.links.clone());
        request_cancel(execution, event, &request.request_id)?;
        Ok(Reply::Done)
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        let named = self.0.workflow_execution.as_ref();
        ExecutionTarget::of(&self.0.namespace, named).next_queue(tables)
    }
}

/// Records the event of a request to cancel, and wakes the workflow.
pub(crate) fn request_cancel(
    mut execution: Execution<'_, '_>,
    event: NewEvent,
    request_id: &str,
) -> Result<(), Fault> {
    execution.add_or_buffer(event)?;
    execution.run.cancel_requested = true;
    request_id.clone_into(&mut execution.run.cancel_request_id);
    if !execution.has_started_workflow_task() {
        // This also ends the start delay of a run that still waits for its first task.
        execution.schedule_first_workflow_task()?;
    }
    execution.finish()
}

/// Refuses the request if the run belongs to another chain than the caller names.
pub(super) fn check_first_run(
    execution: &Execution<'_, '_>,
    first_execution_run_id: &str,
) -> Result<(), Refusal> {
    let own = &execution.run.first_execution_run_id;
    if first_execution_run_id.is_empty() || own == first_execution_run_id {
        return Ok(());
    }
    Err(Refusal::NotFound("workflow execution not found".to_owned()))
}
