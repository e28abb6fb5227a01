//! Starts a workflow for a schedule.

use super::id_policy::{Decision, Policies, decide, find_current_run, require_registered};
use super::new_run::{NewRun, open_new_run};
use crate::execution::namespace_of;
use crate::reply::Stop;
use crate::tables::{ScheduleRef, WriteSet};
use steadfast_proto::temporal::workflowservice::v1::StartWorkflowExecutionRequest;

/// Starts a workflow, and returns its run id. The schedule learns of the workflow's end.
///
/// # Errors
/// Refused for the same reasons as a client's start.
pub(crate) fn start_scheduled_workflow(
    set: &mut WriteSet<'_>,
    request: &StartWorkflowExecutionRequest,
    schedule: ScheduleRef,
) -> Result<String, Stop> {
    let namespace = &namespace_of(set, &request.namespace)?;
    require_registered(namespace)?;
    let policies = Policies::of(
        request.workflow_id_reuse_policy,
        request.workflow_id_conflict_policy,
    )?;
    let existing = find_current_run(set, namespace, &request.workflow_id)?;
    match decide(existing.as_deref(), &request.request_id, policies)? {
        Decision::New { terminate: None } => {}
        Decision::New { terminate: Some(_) }
        | Decision::SameRequest(_)
        | Decision::UseExisting(_) => {
            unreachable!("the policies of schedules refuse, and each request id is new")
        }
    }
    let new_run = NewRun::of_start(set, namespace, request)?.with_schedule(schedule);
    let run_id = new_run.run_id.clone();
    let mut execution = open_new_run(set, new_run)?;
    execution.schedule_workflow_task()?;
    execution.finish()?;
    Ok(run_id)
}
