//! UpdateWorkflowExecution: admits the update once. A worker accepts or rejects it later.

use super::handler::{Handler, Source};
use crate::execution::{Execution, find_namespace, update as updates};
use crate::id::QueueKey;
use crate::mutation::ExecutionTarget;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::tables::{Tables, WriteSet};
use crate::transition::ABSENT;
use steadfast_proto::temporal::enums::v1::{ResourceExhaustedCause, ResourceExhaustedScope};
use steadfast_proto::temporal::update::v1::Request;
use steadfast_proto::temporal::workflowservice::v1::UpdateWorkflowExecutionRequest;

/// Updates are refused once the workflow task has reached this attempt, because they could only
/// wait.
const FAILING_ATTEMPT: i32 = 3;

pub(super) struct UpdateWorkflowExecution<'a>(pub(super) &'a UpdateWorkflowExecutionRequest);

impl Handler for UpdateWorkflowExecution<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        find_namespace(set, &request.namespace)?;
        let named = request.workflow_execution.as_ref();
        let target = ExecutionTarget::of(&request.namespace, named);
        let mut execution = Execution::find(set, &target)?;
        let first = &request.first_execution_run_id;
        if !first.is_empty() && *first != execution.run.first_execution_run_id {
            return Err(Refusal::NotFound("workflow execution not found".to_owned()).into());
        }
        let admission = admit(&mut execution, request)?;
        let reply = update_reply(&execution, request)?;
        admission.finish(execution)?;
        Ok(reply)
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        let named = self.0.workflow_execution.as_ref();
        ExecutionTarget::of(&self.0.namespace, named).next_queue(tables)
    }
}

/// Returns the reply for an update that the run has admitted.
pub(super) fn update_reply(
    execution: &Execution<'_, '_>,
    request: &UpdateWorkflowExecutionRequest,
) -> Result<Reply, Stop> {
    let id = request.request.as_ref().map_or("", update_id);
    let known = execution.update(id)?;
    Ok(Reply::Updating {
        run: execution.run.run.clone(),
        run_id: execution.run.run_id.clone(),
        sequence: known.as_ref().map_or(0, |update| update.sequence),
        nexus_context: known.and_then(|update| update.added.nexus_context.map(Box::new)),
    })
}

/// What a request for an update has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Admission {
    New,
    /// The run has the update already, and takes the callbacks of the request.
    Attached,
    Known,
}

impl Admission {
    /// Writes an existing run back, with a workflow task for a new update.
    pub(super) fn finish(self, mut execution: Execution<'_, '_>) -> Result<(), Fault> {
        match self {
            Self::New => execution.schedule_speculative_task()?,
            Self::Attached => {}
            Self::Known => return Ok(()),
        }
        execution.finish()
    }
}

/// Admits the update of a request to a run. The caller schedules a workflow task if there is none.
///
/// # Errors
/// Refused if the run is closed or paused, is about to close, has a failing workflow task, or has too
/// many updates.
pub(super) fn admit(
    execution: &mut Execution<'_, '_>,
    request: &UpdateWorkflowExecutionRequest,
) -> Result<Admission, Stop> {
    execution.check_not_paused("Workflow is paused. Cannot update the workflow.")?;
    execution.check_has_place()?;
    let update = request.request.clone().unwrap_or_default();
    let update_id = update_id(&update).to_owned();
    if execution.update(&update_id)?.is_some() {
        return Ok(match execution.attach_to_update(&update_id, &update)? {
            true => Admission::Attached,
            false => Admission::Known,
        });
    }
    execution.check_open()?;
    if execution.run.workflow_task_attempt >= FAILING_ATTEMPT {
        let text =
            "Unable to perform workflow execution update due to Workflow Task in failed state.";
        return Err(Refusal::WorkflowNotReady(text.to_owned()).into());
    }
    if execution.run.close_attempted && execution.has_started_workflow_task() {
        return Err(workflow_closing().into());
    }
    execution.check_update_limits(&update)?;
    execution
        .set
        .record_transition(&updates::table::ADMITTED, ABSENT);
    execution.admit_update(&update_id, update);
    if let Some(update) = &request.request {
        execution.attach_to_update(&update_id, update)?;
    }
    execution.leave_no_trace();
    Ok(Admission::New)
}

/// Returns the id of an update, which the shell has filled in.
pub(super) fn update_id(request: &Request) -> &str {
    request.meta.as_ref().map_or("", |meta| &meta.update_id)
}

fn workflow_closing() -> Refusal {
    Refusal::ResourceExhausted {
        cause: ResourceExhaustedCause::BusyWorkflow.into(),
        scope: ResourceExhaustedScope::Namespace.into(),
        message: "workflow operation can not be applied because workflow is closing".to_owned(),
    }
}
