//! StartWorkflowExecution.

use super::handler::{Handler, Source};
use super::id_policy::{Decision, Policies, decide, is_attached};
use super::new_run::{NewRun, open_new_run};
use super::target;
use crate::effect::AssignedTask;
use crate::event::{Attributes, NewEvent};
use crate::execution::{Execution, find_namespace};
use crate::id::QueueKey;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Namespace, Tables, WriteSet};
use steadfast_proto::temporal::enums::v1::{EventType, WorkflowExecutionStatus};
use steadfast_proto::temporal::history::v1::WorkflowExecutionOptionsUpdatedEventAttributes;
use steadfast_proto::temporal::workflowservice::v1::StartWorkflowExecutionRequest;

/// The started event of the workflow task that an eager start returns.
const EAGER_STARTED_EVENT_ID: i64 = 3;

pub(super) struct StartWorkflowExecution<'a>(pub(super) &'a StartWorkflowExecutionRequest);

impl Handler for StartWorkflowExecution<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        let namespace = find_namespace(set, &request.namespace)?;
        super::id_policy::require_registered(&namespace)?;
        if !request.completion_callbacks.is_empty() && !set.follows(Rule::Callbacks) {
            let text = "completion callbacks are not implemented yet".to_owned();
            return Err(Refusal::Unimplemented(text).into());
        }
        let policies = Policies::of(
            request.workflow_id_reuse_policy,
            request.workflow_id_conflict_policy,
        )?;
        let new_run = NewRun::of_start(set, &namespace, request)?;
        let existing = super::id_policy::find_current_run(set, &namespace, &request.workflow_id)?;
        if let Some(run) = existing.as_deref()
            && is_attached(set, run, &request.request_id)?
        {
            return Ok(attached_reply(&load(set, &run.run)?, &namespace, request));
        }
        match decide(existing.as_deref(), &request.request_id, policies)? {
            Decision::SameRequest(run) => {
                let execution = load(set, &run)?;
                let eager = if new_run.is_eager() && has_eager_task(&execution) {
                    execution.rebuild_assigned_task()?
                } else {
                    None
                };
                Ok(started_reply(
                    &execution,
                    &namespace,
                    true,
                    eager.map(AssignedTask::Workflow),
                ))
            }
            Decision::UseExisting(run) => {
                let execution = load(set, &run)?;
                use_existing(execution, &namespace, request)
            }
            Decision::New { terminate } => {
                if let Some(run) = terminate {
                    super::id_policy::terminate_existing(set, &run, &new_run.run_id)?;
                }
                let mut execution = open_new_run(set, new_run)?;
                execution.schedule_workflow_task()?;
                execution.check_line_length()?;
                let eager = if execution.run_started_eagerly() {
                    Some(AssignedTask::Workflow(
                        execution.start_workflow_task_inline(&request.identity, false)?,
                    ))
                } else {
                    None
                };
                let reply = started_reply(&execution, &namespace, true, eager);
                execution.finish()?;
                Ok(reply)
            }
        }
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        if self.0.request_eager_execution {
            // The caller gets the task, so no poll is needed.
            return Ok(Vec::new());
        }
        target::first_queue(tables, &self.0.namespace, self.0.task_queue.as_ref())
    }
}

/// Returns whether the task of an eager start still runs. Later tasks belong to other workers.
fn has_eager_task(execution: &Execution<'_, '_>) -> bool {
    let task = execution.run.workflow_task.as_ref();
    // After a wait for a place, a poll gets the first task.
    let has_waited = execution.run.taken_place().is_some_and(|it| it.turn != 0);
    let task = task.filter(|_| !has_waited);
    task.is_some_and(|task| task.attempt == 1 && task.started_event_id == EAGER_STARTED_EVENT_ID)
}

fn load<'set, 'tables>(
    set: &'set mut WriteSet<'tables>,
    run: &crate::id::RunRef,
) -> Result<Execution<'set, 'tables>, Stop> {
    let found = Execution::load(set, run)?;
    found.ok_or_else(|| Refusal::NotFound("workflow execution not found".to_owned()).into())
}

/// Returns the reply to a start that led to this run.
pub(super) fn started_reply(
    execution: &Execution<'_, '_>,
    namespace: &Namespace,
    started: bool,
    eager_task: Option<AssignedTask>,
) -> Reply {
    Reply::Started {
        run_id: execution.run.run_id.clone(),
        first_execution_run_id: execution.run.first_execution_run_id.clone(),
        started,
        // As in Temporal, a start does not report a pause.
        status: match execution.run.is_paused() {
            true => WorkflowExecutionStatus::Running.into(),
            false => execution.run.status,
        },
        eager_task: eager_task.map(Box::new),
        link: Some(execution.link_to_started(namespace)),
    }
}

/// Returns the reply to a start that attached its request id to this run.
fn attached_reply(
    execution: &Execution<'_, '_>,
    namespace: &Namespace,
    request: &StartWorkflowExecutionRequest,
) -> Reply {
    let mut reply = started_reply(execution, namespace, false, None);
    if let Reply::Started { link, .. } = &mut reply {
        let event_type = EventType::WorkflowExecutionOptionsUpdated;
        *link = Some(execution.link_to_request(namespace, &request.request_id, event_type));
    }
    reply
}

/// Replies with the existing run. If the request asks for that, its id, callbacks and links are
/// attached to the run, once.
fn use_existing(
    mut execution: Execution<'_, '_>,
    namespace: &Namespace,
    request: &StartWorkflowExecutionRequest,
) -> Result<Reply, Stop> {
    let event_type = EventType::WorkflowExecutionOptionsUpdated;
    let attaches_without_id = execution.set.follows(Rule::Callbacks);
    let Some(options) = request
        .on_conflict_options
        .filter(|options| options.attach_request_id || attaches_without_id)
    else {
        return Ok(started_reply(&execution, namespace, false, None));
    };
    let mut attributes = WorkflowExecutionOptionsUpdatedEventAttributes::default();
    let (mut reply, mut request_id) = (started_reply(&execution, namespace, false, None), "");
    if options.attach_request_id {
        (reply, request_id) = (
            attached_reply(&execution, namespace, request),
            &request.request_id,
        );
        if execution.has_request(request_id, event_type)? {
            return Ok(reply);
        }
        request_id.clone_into(&mut attributes.attached_request_id);
    }
    if options.attach_completion_callbacks {
        let targets = &request.completion_callbacks;
        execution.check_callbacks(targets)?;
        execution.add_callbacks(request_id, targets);
        attributes.attached_completion_callbacks.clone_from(targets);
    }
    let mut event = NewEvent::from(Attributes::WorkflowExecutionOptionsUpdatedEventAttributes(
        attributes,
    ));
    event.worker_may_ignore = true;
    if options.attach_links {
        event.links.clone_from(&request.links);
    }
    let event_id = execution.add_or_buffer(event)?;
    execution.remember_request(request_id, event_type, event_id.unwrap_or(0));
    execution.finish()?;
    Ok(reply)
}
