//! ExecuteMultiOperation, which is update-with-start: starts and updates one workflow in one
//! mutation, or does neither.

use super::handler::{Handler, Source};
use super::id_policy::{Decision, Policies, decide};
use super::new_run::{NewRun, open_new_run};
use super::start_workflow_execution::started_reply;
use super::target;
use super::update_workflow_execution::{Admission, admit, update_id, update_reply};
use crate::execution::{Execution, find_namespace};
use crate::id::{QueueKey, RunRef};
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Namespace, Tables, UpdateState, WriteSet};
use steadfast_proto::temporal::enums::v1::WorkflowIdConflictPolicy;
use steadfast_proto::temporal::workflowservice::v1::{
    StartWorkflowExecutionRequest, UpdateWorkflowExecutionRequest,
};

pub(super) struct ExecuteMultiOperation<'a> {
    pub(super) start: &'a StartWorkflowExecutionRequest,
    pub(super) update: &'a UpdateWorkflowExecutionRequest,
}

impl Handler for ExecuteMultiOperation<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self { start, update } = *self;
        let namespace = find_namespace(set, &start.namespace)?;
        let existing = super::id_policy::find_current_run(set, &namespace, &start.workflow_id)?;
        let existing = existing.as_deref();
        if let Some(run) = existing.map(|run| run.run.clone())
            && let Some(reply) = update_existing(set, &run, &namespace, start, update)?
        {
            return Ok(reply);
        }
        let policies = wrap_start_refusal(Policies::of(
            start.workflow_id_reuse_policy,
            start.workflow_id_conflict_policy,
        ))?;
        wrap_start_refusal(super::id_policy::require_registered(&namespace))?;
        match wrap_start_refusal(decide(existing, &start.request_id, policies))? {
            // Only a closed run gets here. The start is a repeated one, but the run can't take the
            // update any more.
            Decision::SameRequest(run) | Decision::UseExisting(run) => {
                let execution = load(set, &run)?;
                wrap_update_stop(execution.check_open().map_err(Stop::from))?;
                Err(Refusal::NotFound("workflow execution not found".to_owned()).into())
            }
            Decision::New { terminate } => {
                let new_run = wrap_start_stop(NewRun::of_start(set, &namespace, start))?;
                if let Some(run) = terminate {
                    super::id_policy::terminate_existing(set, &run, &new_run.run_id)?;
                }
                let mut execution = open_new_run(set, new_run)?;
                admit_with_start(&mut execution, start, update)?;
                execution.schedule_workflow_task()?;
                let started = started_reply(&execution, &namespace, true, None);
                let reply = reply(&execution, started, update)?;
                execution.finish()?;
                Ok(reply)
            }
        }
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        let start = self.start;
        let current = target::find_run(tables, &start.namespace, &start.workflow_id, "")?;
        let mut queues = target::next_queue(current);
        let first = target::first_queue(tables, &start.namespace, start.task_queue.as_ref())?;
        queues.extend(first);
        Ok(queues)
    }
}

/// Updates the existing run or returns the result of the earlier update. Returns `None` if a new
/// run must start.
fn update_existing(
    set: &mut WriteSet<'_>,
    run: &RunRef,
    namespace: &Namespace,
    start: &StartWorkflowExecutionRequest,
    update: &UpdateWorkflowExecutionRequest,
) -> Result<Option<Reply>, Stop> {
    let mut execution = load(set, run)?;
    wrap_update_stop(execution.check_quarantine().map_err(Stop::from))?;
    let known = match &update.request {
        Some(request) => execution.update(update_id(request))?,
        None => None,
    };
    let mut started = started_reply(&execution, namespace, false, None);
    if let Reply::Started {
        first_execution_run_id,
        ..
    } = &mut started
    {
        first_execution_run_id.clear();
    }
    if let Some(UpdateState::Completed { .. }) = known.as_ref().map(|update| update.state) {
        if let Reply::Started { link, .. } = &mut started {
            *link = None;
        }
        return reply(&execution, started, update).map(Some);
    }
    let uses_existing =
        start.workflow_id_conflict_policy == i32::from(WorkflowIdConflictPolicy::UseExisting);
    let same_request = execution.run.start_request_id == start.request_id;
    let is_repeated = execution.set.follows(Rule::RepeatedRequests)
        && known
            .as_ref()
            .is_some_and(|known| known.request_id == start.request_id);
    let joins = execution.is_open() && (same_request || known.is_some() || uses_existing);
    if !is_repeated && !joins {
        return Ok(None);
    }
    let admission = admit_with_start(&mut execution, start, update)?;
    let reply = reply(&execution, started, update)?;
    admission.finish(execution)?;
    Ok(Some(reply))
}

/// Admits the update under the start's request id, which identifies the whole call.
fn admit_with_start(
    execution: &mut Execution<'_, '_>,
    start: &StartWorkflowExecutionRequest,
    update: &UpdateWorkflowExecutionRequest,
) -> Result<Admission, Stop> {
    let admission = wrap_update_stop(admit(execution, update))?;
    let id = update.request.as_ref().map_or("", update_id);
    if admission == Admission::New
        && execution.set.follows(Rule::RepeatedRequests)
        && let Some(mut record) = execution.update(id)?
    {
        record.request_id.clone_from(&start.request_id);
        execution.put_update(id, record);
    }
    Ok(admission)
}

fn load<'set, 'tables>(
    set: &'set mut WriteSet<'tables>,
    run: &RunRef,
) -> Result<Execution<'set, 'tables>, Stop> {
    let found = Execution::load(set, run)?;
    found.ok_or_else(|| Refusal::NotFound("workflow execution not found".to_owned()).into())
}

fn reply(
    execution: &Execution<'_, '_>,
    start: Reply,
    update: &UpdateWorkflowExecutionRequest,
) -> Result<Reply, Stop> {
    Ok(Reply::MultiOperation {
        start: Box::new(start),
        update: Box::new(update_reply(execution, update)?),
    })
}

/// Reports that the start was refused, and the update was aborted with it.
fn wrap_start_refusal<T>(result: Result<T, Refusal>) -> Result<T, Stop> {
    wrap_start_stop(result.map_err(Stop::from))
}

fn wrap_start_stop<T>(result: Result<T, Stop>) -> Result<T, Stop> {
    result.map_err(|stop| match stop {
        Stop::Refused(refusal) => Stop::Refused(Refusal::MultiOperation {
            start: Some(Box::new(refusal)),
            update: None,
        }),
        Stop::RefusedWithChanges(_) | Stop::Faulted(_) => stop,
    })
}

/// Reports that the update was refused, and the start was aborted with it.
fn wrap_update_stop<T>(result: Result<T, Stop>) -> Result<T, Stop> {
    result.map_err(|stop| match stop {
        Stop::Refused(refusal) => Stop::Refused(Refusal::MultiOperation {
            start: None,
            update: Some(Box::new(refusal)),
        }),
        Stop::RefusedWithChanges(_) | Stop::Faulted(_) => stop,
    })
}
