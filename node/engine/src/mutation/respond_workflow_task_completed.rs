//! RespondWorkflowTaskCompleted: applies either all commands or none.

mod worker;

use super::handler::{Handler, Source};
use super::workflow_task_of::{load, task_not_found};
use crate::command::{
    CommandError, Completion, apply_command, apply_remaining_messages, check_sequence,
    failure_text, task_queue_of_next_run,
};
use crate::effect::AssignedTask;
use crate::execution::{Execution, HISTORY_SERVICE, TaskFailure, activity, namespace_by_number};
use crate::id::{NamespaceNumber, QueueKey, RunRef, TaskKind};
use crate::mutation::TaskToken;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::routing::CompletingWorker;
use crate::rules::Rule;
use crate::tables::{
    LastCompletion, Namespace, RECORDS_FULL, StickyQueue, Tables, WorkflowTaskKind, WriteSet,
};
use crate::time::{Span, Timestamp};
use crate::{places, read};
use steadfast_proto::temporal::command::v1::ScheduleActivityTaskCommandAttributes;
use steadfast_proto::temporal::command::v1::command::Attributes as Command;
use steadfast_proto::temporal::enums::v1::{TimeoutType, WorkflowTaskFailedCause};
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::failure::v1::{Failure, ServerFailureInfo};
use steadfast_proto::temporal::workflowservice::v1::RespondWorkflowTaskCompletedRequest;
use worker::{completed_attributes, remember_worker};

/// Limits how long heartbeats can extend a workflow task before it times out.
const HEARTBEAT_MAX: Span = Span::seconds(30 * 60);

/// Limits the waiting polls that travel with a completion for its activities.
const RESERVED_ACTIVITIES_MAX: usize = 16;

pub(super) struct RespondWorkflowTaskCompleted<'a> {
    pub(super) token: &'a TaskToken,
    pub(super) request: &'a RespondWorkflowTaskCompletedRequest,
}

impl Handler for RespondWorkflowTaskCompleted<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self { token, request } = *self;
        let worker = match set.follows(Rule::WorkerDeployments) {
            true => Some(CompletingWorker::of_request(request)?),
            false => None,
        };
        let execution = load(set, token, &request.namespace)?;
        if !execution.is_open() {
            return Err(task_not_found().into());
        }
        if let Some(reply) = find_earlier_reply(&execution, token)? {
            return Ok(reply);
        }
        if !execution.is_started_by(token.claim) {
            return Err(task_not_found().into());
        }
        if request.force_create_new_workflow_task {
            let text = "Workflow is paused and force create new workflow task is not allowed.";
            execution.check_not_paused(text)?;
        }
        check_sequence(&request.commands)?;
        if is_heartbeat(request) && heartbeat_is_over(&execution) {
            return time_out_task(execution);
        }
        let attempt = execution
            .run
            .workflow_task
            .as_ref()
            .map_or(1, |task| task.attempt);
        let namespace = namespace_by_number(execution.set, execution.run.run.namespace)?;
        match complete(execution, &namespace, token, request, worker.as_ref()) {
            Ok(reply) => Ok(reply),
            Err(CommandError::Stop(Stop::Refused(refusal))) => {
                set.rollback();
                offer_task_again(set, token, &request.namespace, refusal)
            }
            Err(CommandError::Stop(stop)) => Err(stop),
            Err(CommandError::Bad { cause, message }) => {
                let text = failure_text(cause, &message);
                if attempt > 1 && cause != WorkflowTaskFailedCause::UnhandledCommand {
                    // After repeated bad answers the task waits for its growing time-out. No events
                    // are written.
                    set.rollback();
                    return drop_answer(set, token, &request.namespace, text);
                }
                set.rollback();
                fail_task(set, token, request, cause, &text, false)
            }
            Err(CommandError::TooLarge { cause, message }) => {
                set.rollback();
                fail_task(
                    set,
                    token,
                    request,
                    cause,
                    &failure_text(cause, &message),
                    true,
                )
            }
        }
    }

    fn run(&self, _: &dyn Tables) -> Result<Option<RunRef>, Fault> {
        Ok(Some(self.token.run.clone()))
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        let Self { token, request } = *self;
        let mut queues = activity_queues(token.run.namespace, request);
        queues.extend(next_workflow_queue(tables, &token.run, request)?);
        if request.commands.last().is_some_and(ends_workflow) {
            queues.extend(places::read::queue_of_next_in_line(tables, &token.run)?);
        }
        Ok(queues)
    }
}

fn ends_workflow(command: &steadfast_proto::temporal::command::v1::Command) -> bool {
    matches!(
        command.attributes,
        Some(
            Command::CompleteWorkflowExecutionCommandAttributes(_)
                | Command::FailWorkflowExecutionCommandAttributes(_)
                | Command::CancelWorkflowExecutionCommandAttributes(_)
        )
    )
}

/// Returns the queues of the activities that the commands schedule, without those that start
/// eagerly.
fn activity_queues(
    namespace: NamespaceNumber,
    request: &RespondWorkflowTaskCompletedRequest,
) -> Vec<QueueKey> {
    let commands = request.commands.iter();
    let queued = commands.filter_map(|command| match &command.attributes {
        Some(Command::ScheduleActivityTaskCommandAttributes(schedule)) => {
            (!schedule.request_eager_execution).then_some(schedule)
        }
        Some(_) | None => None,
    });
    let queue = |schedule: &ScheduleActivityTaskCommandAttributes| {
        let name = schedule.task_queue.as_ref().map_or("", |queue| &queue.name);
        QueueKey::new(namespace, TaskKind::Activity, name)
    };
    queued.take(RESERVED_ACTIVITIES_MAX).map(queue).collect()
}

/// Returns the queue of the workflow task that follows, in this run or in the next one. Returns
/// `None` if there is probably none, or if the worker gets it with the reply.
fn next_workflow_queue(
    tables: &dyn Tables,
    run: &RunRef,
    request: &RespondWorkflowTaskCompletedRequest,
) -> Result<Option<QueueKey>, Fault> {
    let mut commands = request.commands.iter();
    let next_run = commands.find_map(|command| match &command.attributes {
        Some(Command::ContinueAsNewWorkflowExecutionCommandAttributes(next)) => Some(next),
        Some(_) | None => None,
    });
    if next_run.is_none() && request.return_new_workflow_task {
        return Ok(None);
    }
    let Some(run) = read::run(tables, run)? else {
        return Ok(None);
    };
    let queue = |name| QueueKey::new(run.run.namespace, TaskKind::Workflow, name);
    if let Some(next) = next_run {
        return Ok(Some(queue(task_queue_of_next_run(&run, next))));
    }
    let follows =
        request.force_create_new_workflow_task || run.buffered_count > 0 || run.updates.open > 0;
    let sticky = sticky_queue(request);
    let name = sticky
        .as_ref()
        .map_or(&run.task_queue, |sticky| &sticky.name);
    Ok(follows.then(|| queue(name)))
}

/// Returns the earlier answer if this completion was accepted before, so that a lost reply loses no
/// task.
fn find_earlier_reply(
    execution: &Execution<'_, '_>,
    token: &TaskToken,
) -> Result<Option<Reply>, Fault> {
    let Some(last) = execution
        .run
        .last_completion
        .as_ref()
        .filter(|last| last.claim == token.claim)
    else {
        return Ok(None);
    };
    let repeated_task = if execution.is_started_by(last.new_task_claim) {
        execution.rebuild_assigned_task()?
    } else {
        None
    };
    let new_task = repeated_task.map(|mut task| {
        task.sticky = true;
        Box::new(AssignedTask::Workflow(task))
    });
    let mut eager_activities = Vec::new();
    for scheduled_event_id in &last.eager_activities {
        eager_activities.extend(activity::rebuild_assigned_task(
            execution,
            *scheduled_event_id,
        )?);
    }
    Ok(Some(Reply::WorkflowTaskCompleted {
        new_task,
        eager_activities,
        reset_history_event_id: last.reset_history_event_id,
    }))
}

fn is_heartbeat(request: &RespondWorkflowTaskCompletedRequest) -> bool {
    request.force_create_new_workflow_task
        && request.commands.is_empty()
        && request.messages.is_empty()
}

fn heartbeat_is_over(execution: &Execution<'_, '_>) -> bool {
    let since = execution
        .run
        .workflow_task
        .as_ref()
        .map(|task| task.original_scheduled_at);
    since.is_some_and(|since| execution.set.now.since(since) > HEARTBEAT_MAX)
}

fn time_out_task(mut execution: Execution<'_, '_>) -> Result<Reply, Stop> {
    execution.time_out_workflow_task(TimeoutType::StartToClose);
    execution.schedule_workflow_task()?;
    execution.finish()?;
    let text = "workflow task heartbeat timeout".to_owned();
    Err(Stop::RefusedWithChanges(Refusal::NotFound(text)))
}

fn complete(
    mut execution: Execution<'_, '_>,
    namespace: &Namespace,
    token: &TaskToken,
    request: &RespondWorkflowTaskCompletedRequest,
    worker: Option<&CompletingWorker>,
) -> Result<Reply, CommandError> {
    let discards = execution.discards_speculative_task(request);
    let since = execution
        .run
        .workflow_task
        .as_ref()
        .map(|task| task.original_scheduled_at);
    let completed_event_id = if discards {
        execution.discard_speculative_task();
        // The run does not move to the version of this worker.
        let is_same = worker.and_then(|it| it.version.as_ref()) == execution.run.last_version();
        execution.set_sticky(sticky_queue(request).filter(|_| is_same));
        0
    } else {
        let Some(task) = execution.end_completed_task(&request.identity) else {
            return Err(task_not_found().into());
        };
        let completed_event_id = execution.add_event(completed_attributes(&task, request, worker));
        remember_worker(&mut execution, request, worker, &task, completed_event_id)?;
        completed_event_id
    };
    let mut completion = Completion::new(&execution, namespace, request, completed_event_id);
    for command in &request.commands {
        if execution.set.is_full() {
            return Err(too_many_commands(execution.set));
        }
        apply_command(&mut execution, &mut completion, command.clone())?;
    }
    hand_out_activities(&mut execution, &mut completion)?;
    apply_remaining_messages(&mut execution, &mut completion)?;
    if execution.is_open() && !request.force_create_new_workflow_task {
        execution.reject_unprocessed_updates()?;
    }
    let heartbeat = since.filter(|_| is_heartbeat(request));
    let new_task = schedule_next(&mut execution, request, completion.needs_task, heartbeat)?;
    let new_task_claim = new_task.as_ref().map_or(0, |(_, claim)| *claim);
    let (eager_activities, next_run) = (completion.eager_activities, completion.next_run);
    let reset_history_event_id = if discards {
        execution.run.last_completed_started_event_id
    } else {
        0
    };
    execution.run.last_completion = Some(LastCompletion {
        claim: token.claim,
        new_task_claim,
        eager_activities: eager_activities.iter().map(scheduled_event_id).collect(),
        reset_history_event_id,
    });
    let set = execution.finish_into_set()?;
    if let Some(next_run) = next_run {
        next_run.open(set)?;
    }
    Ok(Reply::WorkflowTaskCompleted {
        new_task: new_task.map(|(task, _)| task),
        eager_activities,
        reset_history_event_id,
    })
}

/// Fails the task, so that the history shows why the workflow does not continue.
fn too_many_commands(set: &WriteSet<'_>) -> CommandError {
    let text = format!(
        "the workflow task completion has too many commands: they exceed the limit of \
         {RECORDS_FULL} records; spread them over several workflow tasks"
    );
    match set.follows(Rule::WorkBudget) {
        true => CommandError::bad(WorkflowTaskFailedCause::GrpcMessageTooLarge, text),
        false => Refusal::InvalidArgument(text).into(),
    }
}

/// Dispatches activities after all commands, so that an activity which a later command cancels
/// never runs.
fn hand_out_activities(
    execution: &mut Execution<'_, '_>,
    completion: &mut Completion<'_>,
) -> Result<(), Fault> {
    for (event_id, eager) in std::mem::take(&mut completion.scheduled_activities) {
        let Some(pending) = activity::load(execution, event_id)? else {
            continue;
        };
        let eager = eager && execution.stays_with_worker(completion.request);
        if !eager || !activity::may_start_at_once(execution, &pending)? {
            activity::dispatch(execution, pending)?;
        } else if execution.is_open() {
            let task = activity::start_eagerly(execution, pending, &completion.request.identity)?;
            completion.eager_activities.push(task);
        }
    }
    Ok(())
}

fn scheduled_event_id(task: &AssignedTask) -> i64 {
    match task {
        AssignedTask::Workflow(task) => task.token.scheduled_event_id,
        AssignedTask::Activity(task) => task.token.scheduled_event_id,
    }
}

type NewTask = Option<(Box<AssignedTask>, u64)>;

/// Schedules the next workflow task if there are new events or updates. Returns it with the answer
/// if the worker asks for that. Updates alone need only a speculative task in that case.
fn schedule_next(
    execution: &mut Execution<'_, '_>,
    request: &RespondWorkflowTaskCompletedRequest,
    needs_task: bool,
    heartbeat_since: Option<Timestamp>,
) -> Result<NewTask, Fault> {
    if !execution.is_open() {
        return Ok(None);
    }
    let inline = request.return_new_workflow_task && execution.stays_with_worker(request);
    if needs_task || execution.has_buffered_events() || execution.run.is_in_transition() {
        let since = heartbeat_since.unwrap_or(execution.set.now);
        execution.schedule_workflow_task_since(since)?;
    } else if execution.has_unanswered_updates()? {
        if inline {
            execution.schedule_speculative_task()?;
        } else {
            if execution.set.follows(Rule::NextUpdateWakesRun) {
                execution.end_first_task_wait();
            }
            execution.schedule_workflow_task()?;
        }
    } else {
        return Ok(None);
    }
    if !inline || execution.run.workflow_task.is_none() {
        return Ok(None);
    }
    let heartbeat = request.force_create_new_workflow_task;
    let mut task = execution.start_workflow_task_inline(&request.identity, heartbeat)?;
    // The worker has the workflow in memory, so it needs only the new events.
    task.sticky = true;
    let claim = task.token.claim;
    Ok(Some((Box::new(AssignedTask::Workflow(task)), claim)))
}

fn sticky_queue(request: &RespondWorkflowTaskCompletedRequest) -> Option<StickyQueue> {
    let sticky = request.sticky_attributes.as_ref()?;
    let name = sticky.worker_task_queue.as_ref()?.name.clone();
    let schedule_to_start = Span::from_proto(sticky.schedule_to_start_timeout.as_ref());
    (!name.is_empty()).then_some(StickyQueue {
        name,
        schedule_to_start,
    })
}

/// Handles a completion that was refused as a whole. A speculative task is offered again, as in
/// Temporal, whose server drops the task in this case. Any other task stays with its worker.
fn offer_task_again(
    set: &mut WriteSet<'_>,
    token: &TaskToken,
    namespace: &str,
    refusal: Refusal,
) -> Result<Reply, Stop> {
    let mut execution = load(set, token, namespace)?;
    let task = execution.run.workflow_task.as_ref();
    if task.is_none_or(|task| task.kind != WorkflowTaskKind::Speculative) {
        return Err(refusal.into());
    }
    execution.discard_speculative_task();
    execution.schedule_speculative_task()?;
    execution.finish()?;
    Err(Stop::RefusedWithChanges(refusal))
}

/// Drops a bad answer to a task that has failed before, but aborts the updates that the task
/// carried.
fn drop_answer(
    set: &mut WriteSet<'_>,
    token: &TaskToken,
    namespace: &str,
    text: String,
) -> Result<Reply, Stop> {
    let mut execution = load(set, token, namespace)?;
    if !execution.abort_sent_updates()? {
        return Err(Refusal::InvalidArgument(text).into());
    }
    execution.leave_no_trace();
    execution.finish()?;
    Err(Stop::RefusedWithChanges(Refusal::InvalidArgument(text)))
}

/// Fails the workflow task because of a command. The call is refused, but the state changes.
fn fail_task(
    set: &mut WriteSet<'_>,
    token: &TaskToken,
    request: &RespondWorkflowTaskCompletedRequest,
    cause: WorkflowTaskFailedCause,
    text: &str,
    terminate: bool,
) -> Result<Reply, Stop> {
    let mut execution = load(set, token, &request.namespace)?;
    #[expect(
        deprecated,
        reason = "workers still send it and it is written into the event"
    )]
    let binary_checksum = request.binary_checksum.clone();
    let failure = Failure {
        message: text.to_owned(),
        failure_info: Some(FailureInfo::ServerFailureInfo(ServerFailureInfo::default())),
        ..Failure::default()
    };
    execution.abort_sent_updates()?;
    execution.fail_workflow_task(TaskFailure {
        cause: cause.into(),
        failure: Some(failure),
        identity: request.identity.clone(),
        binary_checksum,
    });
    if terminate {
        execution.terminate(text, None, HISTORY_SERVICE, Vec::new())?;
    } else {
        execution.run.close_attempted = cause == WorkflowTaskFailedCause::UnhandledCommand;
        execution.schedule_workflow_task()?;
    }
    execution.finish()?;
    Err(Stop::RefusedWithChanges(Refusal::InvalidArgument(
        text.to_owned(),
    )))
}
