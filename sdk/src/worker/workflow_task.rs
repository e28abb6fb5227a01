//! One workflow task, from poll to answer.

mod failed;

use crate::client::{Client, decode_history, too_long};
use crate::executor::{Completion, Setup, Task, TaskFailure};
use crate::worker::local_activity::RunIdentity;
use crate::worker::meter::{Ended, between};
use crate::worker::workflow_thread::{Blocked, Done, Work};
use crate::worker::{Inner, TaskAnswer};
use failed::{fail, respond_query};
use prost::Message;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use steadfast_proto::temporal::command::v1::Command;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::enums::v1::{EventType, TaskQueueKind, WorkflowTaskFailedCause};
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_proto::temporal::sdk::v1::WorkflowTaskCompletedMetadata;
use steadfast_proto::temporal::taskqueue::v1::{StickyExecutionAttributes, TaskQueue};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::time::Instant;
use tonic::Status;

/// After this time, a task moves from the sticky queue to the normal one; the same as in Temporal's SDKs.
const STICKY_SECONDS: i64 = 10;
/// The worker retries an answer for this long while it cannot reach the server.
const ANSWER_LIMIT: Duration = Duration::from_secs(60);
/// The worker retries a request for history for this long.
const HISTORY_LIMIT: Duration = Duration::from_secs(60);
/// The time limit of a workflow task, where the history does not contain it.
const TASK_TIMEOUT: Duration = Duration::from_secs(10);
/// While local activities run, the worker asks for a new workflow task after this part of the time limit.
const HEARTBEAT_SHARE: f64 = 0.8;
/// The flags of Temporal's core that tell other SDKs how to replay the history of this SDK: ids and types are
/// compared (1), each patch lists all patches in a search attribute (2), the command that ends the run comes
/// after all others (3).
const CORE_USED_FLAGS: [u32; 3] = [1, 2, 3];
/// Limits the pages of a history, so that a faulty server cannot keep the worker busy forever.
const PAGES_MAX: usize = 100_000;

/// Runs a workflow task, and then each further task that the server returns with its response.
pub(crate) async fn perform(inner: Arc<Inner>, first: wire::PollWorkflowTaskQueueResponse) {
    let mut next = Some(first);
    while let Some(task) = next {
        let begun = Instant::now();
        let workflow_type = task.workflow_type.clone().unwrap_or_default().name;
        if let Some(waited) = between(task.scheduled_time, task.started_time) {
            inner.meter.workflow_task_waited(&workflow_type, waited);
        }
        next = run_task(&inner, task).await;
        let meter = &inner.meter;
        meter.workflow_task_executed(&workflow_type, begun.elapsed());
        meter.sticky_cache_size(inner.threads.cached());
    }
}

async fn run_task(
    inner: &Arc<Inner>,
    mut polled: wire::PollWorkflowTaskQueueResponse,
) -> Option<wire::PollWorkflowTaskQueueResponse> {
    let begun = Instant::now();
    let execution = polled.workflow_execution.clone().unwrap_or_default();
    let _turn = inner.turns.wait(&execution.run_id).await;
    let client = &inner.client;
    if let Err(error) = client.data_converter().decode(&mut polled).await {
        let failure = TaskFailure::code(format!("the codec cannot decode the task: {error}"));
        fail(inner, &polled, &execution, failure).await;
        return None;
    }
    let events = match events_of(client, &polled, &execution).await {
        Ok(events) => events,
        Err(failure) => {
            fail(inner, &polled, &execution, failure).await;
            return None;
        }
    };
    let workflow_type = polled.workflow_type.clone().unwrap_or_default().name;
    let Some(workflow) = inner.workflows.get(&workflow_type).cloned() else {
        let known: Vec<&str> = inner.workflows.keys().map(String::as_str).collect();
        let failure = TaskFailure::code(format!(
            "workflow type `{workflow_type}` is not registered with this worker; known: {}",
            known.join(", ")
        ));
        fail(inner, &polled, &execution, failure).await;
        return None;
    };
    let task = Task {
        events: visible_events(events, &polled),
        queries: std::mem::take(&mut polled.queries),
        legacy_query: polled.query.clone(),
        messages: std::mem::take(&mut polled.messages),
    };
    let setup = Setup {
        data: client.data_converter().clone(),
        namespace: client.raw().namespace().to_string(),
        task_queue: inner.task_queue.clone(),
        workflow_id: execution.workflow_id.clone(),
        run_id: execution.run_id.clone(),
        interceptors: inner.workflow_interceptors.clone(),
    };
    let mut attempt = Attempt {
        inner,
        polled: &polled,
        execution: &execution,
        task: Arc::new(task),
        begun,
    };
    match attempt.run(workflow, setup).await {
        Ok(next) => next,
        Err(failure) => {
            fail(inner, &polled, &execution, failure).await;
            None
        }
    }
}

/// Returns the events that the code may see. For a query, removes the start of a workflow task that has just
/// begun.
fn visible_events(
    mut events: Vec<HistoryEvent>,
    polled: &wire::PollWorkflowTaskQueueResponse,
) -> Vec<HistoryEvent> {
    let last = events.last().map(HistoryEvent::event_type);
    if polled.query.is_some() && last == Some(EventType::WorkflowTaskStarted) {
        events.pop();
    }
    events
}

/// Returns all events of a task, and reads further pages from the server.
async fn events_of(
    client: &Client,
    polled: &wire::PollWorkflowTaskQueueResponse,
    execution: &WorkflowExecution,
) -> Result<Vec<HistoryEvent>, TaskFailure> {
    let unreadable = |status: Status| {
        TaskFailure::code(format!("the history cannot be read: {}", status.message()))
    };
    let mut events = decoded(client, &polled.history).await?;
    let mut token = polled.next_page_token.clone();
    for _ in 0..PAGES_MAX {
        if token.is_empty() {
            return Ok(events);
        }
        let request = wire::GetWorkflowExecutionHistoryRequest {
            namespace: client.raw().namespace().to_string(),
            execution: Some(execution.clone()),
            next_page_token: token,
            ..Default::default()
        };
        let page = client
            .raw()
            .call_with_retries(HISTORY_LIMIT, |mut service| {
                let request = request.clone();
                async move { service.get_workflow_execution_history(request).await }
            });
        let page = page.await.map_err(unreadable)?;
        events.extend(decoded(client, &page.history).await?);
        token = page.next_page_token;
    }
    Err(TaskFailure::code("the history does not end".into()))
}

async fn decoded(client: &Client, history: &[u8]) -> Result<Vec<HistoryEvent>, TaskFailure> {
    let mut events = decode_history(history)
        .map_err(|status| TaskFailure::code(status.message().to_string()))?;
    for event in &mut events {
        client
            .data_converter()
            .decode(event)
            .await
            .map_err(|error| {
                TaskFailure::code(format!("the codec cannot decode the history: {error}"))
            })?;
    }
    Ok(events)
}

struct Attempt<'a> {
    inner: &'a Arc<Inner>,
    polled: &'a wire::PollWorkflowTaskQueueResponse,
    execution: &'a WorkflowExecution,
    task: Arc<Task>,
    /// When the worker got the task.
    begun: Instant,
}

impl Attempt<'_> {
    async fn run(
        &mut self,
        workflow: Arc<dyn crate::workflow::definition::AnyWorkflow>,
        setup: Setup,
    ) -> Result<Option<wire::PollWorkflowTaskQueueResponse>, TaskFailure> {
        let mut done = self.handle(&workflow, &setup).await;
        let kept = !matches!(done, Done::Missing);
        if self.polled.previous_started_event_id > 0 {
            self.inner.meter.sticky_cache(kept && !self.is_whole());
        }
        if !kept {
            let again = Instant::now();
            // The run is no longer in the cache: replay its whole history.
            let mut whole = (*self.task).clone();
            whole.events = visible_events(self.whole_history().await?, self.polled);
            self.task = Arc::new(whole);
            done = self.handle(&workflow, &setup).await;
            let workflow_type = &self.run_identity().workflow_type;
            self.inner.meter.replayed(workflow_type, again.elapsed());
        }
        self.local_activities(done).await?;
        let run_id = &self.execution.run_id;
        let task = Arc::clone(&self.task);
        let threads = &self.inner.threads;
        match threads.ask(run_id, Work::Complete { task }).await {
            Done::Completed(completion, waits) => {
                if !waits {
                    // No local activity is left, or the run has ended without waiting for the rest.
                    self.inner.locals.forget(run_id);
                }
                self.answer(*completion, waits).await
            }
            Done::Failed(failure) => Err(*failure),
            Done::Missing | Done::Nothing | Done::Blocked(_) => Err(lost_run_failure()),
        }
    }

    /// Returns whether the task contains the first event of the history.
    fn is_whole(&self) -> bool {
        let first = self.task.events.first();
        first.is_some_and(|event| event.event_id == 1)
    }

    async fn handle(
        &self,
        workflow: &Arc<dyn crate::workflow::definition::AnyWorkflow>,
        setup: &Setup,
    ) -> Done {
        let work = Work::Task {
            workflow: Arc::clone(workflow),
            setup: Box::new(setup.clone()),
            task: Arc::clone(&self.task),
            previous: self.polled.previous_started_event_id,
        };
        self.inner.threads.ask(&self.execution.run_id, work).await
    }

    async fn whole_history(&self) -> Result<Vec<HistoryEvent>, TaskFailure> {
        let client = &self.inner.client;
        let read = client.raw().history(self.execution.clone(), HISTORY_LIMIT);
        let mut events = read.await.map_err(|status| {
            TaskFailure::code(format!("the history cannot be read: {}", status.message()))
        })?;
        // Later events belong to the next task.
        let last = match self.polled.started_event_id {
            0 => i64::MAX,
            started => started,
        };
        events.retain(|event| event.event_id <= last);
        let known = events.last().map_or(0, |event| event.event_id);
        let rest = self
            .task
            .events
            .iter()
            .filter(|event| event.event_id > known);
        events.extend(rest.cloned());
        for event in &mut events {
            client
                .data_converter()
                .decode(event)
                .await
                .map_err(|error| {
                    TaskFailure::code(format!("the codec cannot decode the history: {error}"))
                })?;
        }
        Ok(events)
    }

    /// Runs local activities until none is left, or until the time of the task is nearly over.
    async fn local_activities(&self, mut done: Done) -> Result<(), TaskFailure> {
        let (run_id, locals) = (&self.execution.run_id, &self.inner.locals);
        loop {
            let Blocked {
                anew,
                local_activities,
                local_cancels,
                waits,
                task_timeout,
            } = match done {
                Done::Blocked(blocked) => *blocked,
                Done::Failed(failure) => return Err(*failure),
                Done::Missing | Done::Nothing | Done::Completed(..) => {
                    return Err(lost_run_failure());
                }
            };
            if anew {
                locals.forget(run_id);
            }
            locals.begin(self.inner, self.run_identity(), local_activities);
            locals.cancel(run_id, &local_cancels);
            if !waits {
                return Ok(());
            }
            let limit = task_timeout.unwrap_or(TASK_TIMEOUT);
            let deadline = self.begun + limit.mul_f64(HEARTBEAT_SHARE);
            let Ok(end) = tokio::time::timeout_at(deadline, locals.next(run_id)).await else {
                return Ok(());
            };
            let Some(end) = end else {
                return Err(lost_run_failure());
            };
            let end = Box::new(end);
            done = self.ask(Work::LocalActivityEnded { end }).await;
        }
    }

    fn run_identity(&self) -> RunIdentity {
        RunIdentity {
            namespace: self.inner.client.raw().namespace().to_string(),
            workflow_execution: self.execution.clone(),
            workflow_type: self.polled.workflow_type.clone().unwrap_or_default().name,
        }
    }

    async fn answer(
        &self,
        completion: Completion,
        waits: bool,
    ) -> Result<Option<wire::PollWorkflowTaskQueueResponse>, TaskFailure> {
        if let Some(result) = completion.legacy_query_result {
            self.answer_query(result).await;
            return Ok(None);
        }
        let inner = self.inner;
        let client = &inner.client;
        let mut commands = completion.commands;
        let eager = inner.eager_slots(&commands);
        grant_eager(inner, &mut commands, eager.len());
        let workflow_type = self.run_identity().workflow_type;
        let seen = inner.interceptors.complete_workflow_task(
            self.execution,
            &workflow_type,
            &mut commands,
        );
        seen.map_err(|failure| TaskFailure::code(format!("an interceptor: {failure}")))?;
        #[expect(deprecated, reason = "resets find a build by this stamp")]
        let mut request = wire::RespondWorkflowTaskCompletedRequest {
            task_token: self.polled.task_token.clone(),
            commands,
            messages: completion.messages,
            query_results: completion.query_results,
            identity: client.raw().identity().to_string(),
            namespace: client.raw().namespace().to_string(),
            return_new_workflow_task: true,
            force_create_new_workflow_task: waits,
            sticky_attributes: sticky_attributes(inner),
            sdk_metadata: self.metadata(),
            worker_version_stamp: inner.version_stamp(),
            deployment_options: inner.deployment_options(),
            versioning_behavior: inner.versioning.behavior(&workflow_type) as i32,
            ..Default::default()
        };
        client
            .data_converter()
            .encode(&mut request)
            .await
            .map_err(|error| {
                TaskFailure::code(format!("the codec cannot encode the answer: {error}"))
            })?;
        if !inner.may_answer(TaskAnswer::Workflow(self.execution)).await {
            self.give_up().await;
            return Ok(None);
        }
        let sent = client.raw().call_with_retries(ANSWER_LIMIT, |mut service| {
            let request = request.clone();
            async move { service.respond_workflow_task_completed(request).await }
        });
        match sent.await {
            Ok(answer) => {
                self.count_run_end(&request.commands, completion.run_started);
                inner.take_eager(eager, answer.activity_tasks);
                if answer.reset_history_event_id > 0 {
                    let last_event_id = answer.reset_history_event_id;
                    self.ask(Work::Rewind { last_event_id }).await;
                }
                if waits && answer.workflow_task.is_none() {
                    // The next task may go to another worker.
                    self.give_up().await;
                }
                Ok(answer.workflow_task)
            }
            Err(status) => self.not_taken(&status, request.encoded_len()).await,
        }
    }

    /// Handles an answer that the server did not confirm. Removes the run from the cache, since the server
    /// may have the answer or not.
    async fn not_taken(
        &self,
        status: &Status,
        bytes: usize,
    ) -> Result<Option<wire::PollWorkflowTaskQueueResponse>, TaskFailure> {
        if let Some(why) = too_long(status, "the answer to the task", bytes) {
            let cause = WorkflowTaskFailedCause::GrpcMessageTooLarge;
            return Err(TaskFailure::new(cause, "GrpcMessageTooLarge", why));
        }
        self.give_up().await;
        self.log_refusal(status);
        Ok(None)
    }

    /// Returns the facts about this SDK that the first task of a run reports.
    fn metadata(&self) -> Option<WorkflowTaskCompletedMetadata> {
        let first = self.polled.previous_started_event_id == 0;
        first.then(|| WorkflowTaskCompletedMetadata {
            sdk_name: crate::NAME.to_string(),
            sdk_version: crate::VERSION.to_string(),
            core_used_flags: CORE_USED_FLAGS.to_vec(),
            ..Default::default()
        })
    }

    /// Logs why the server did not accept the answer.
    fn log_refusal(&self, status: &Status) {
        let (workflow_id, run_id) = (&self.execution.workflow_id, &self.execution.run_id);
        // New events came that the code must see before the run may end.
        if status.message().contains("UnhandledCommand") {
            tracing::debug!(workflow_id, run_id, "the workflow has news and goes on");
            return;
        }
        tracing::warn!(
            workflow_id, run_id, %status, "the server refused the answer to a workflow task"
        );
    }

    /// Counts the end of the run, if the last command ends it.
    fn count_run_end(&self, commands: &[Command], run_started: Option<SystemTime>) {
        let ended = match commands.last().and_then(|last| last.attributes.as_ref()) {
            Some(Attributes::CompleteWorkflowExecutionCommandAttributes(_)) => Ended::Completed,
            Some(Attributes::FailWorkflowExecutionCommandAttributes(_)) => Ended::Failed,
            Some(Attributes::CancelWorkflowExecutionCommandAttributes(_)) => Ended::Canceled,
            Some(Attributes::ContinueAsNewWorkflowExecutionCommandAttributes(_)) => {
                Ended::ContinuedAsNew
            }
            Some(_) | None => return,
        };
        let after = run_started.and_then(|started| started.elapsed().ok());
        let workflow_type = &self.run_identity().workflow_type;
        self.inner.meter.workflow_ended(workflow_type, ended, after);
    }

    /// Removes the run from the cache. The next task replays the whole history.
    async fn give_up(&self) {
        self.ask(Work::Evict).await;
        self.inner.locals.forget(&self.execution.run_id);
    }

    async fn ask(&self, work: Work) -> Done {
        self.inner.threads.ask(&self.execution.run_id, work).await
    }

    async fn answer_query(
        &self,
        result: steadfast_proto::temporal::query::v1::WorkflowQueryResult,
    ) {
        let client = &self.inner.client;
        let request = wire::RespondQueryTaskCompletedRequest {
            task_token: self.polled.task_token.clone(),
            completed_type: result.result_type,
            query_result: result.answer,
            error_message: result.error_message,
            failure: result.failure,
            namespace: client.raw().namespace().to_string(),
            ..Default::default()
        };
        respond_query(client, request).await;
    }
}

fn lost_run_failure() -> TaskFailure {
    let cause = WorkflowTaskFailedCause::ForceCloseCommand;
    TaskFailure::new(
        cause,
        "RunLost",
        "the worker gave the run up meanwhile".to_string(),
    )
}

/// Requests eager activities only as far as there are reserved slots.
fn grant_eager(inner: &Inner, commands: &mut [Command], mut room: usize) {
    for command in commands {
        if let Some(Attributes::ScheduleActivityTaskCommandAttributes(found)) =
            &mut command.attributes
        {
            let wanted = found.request_eager_execution
                && room > 0
                && inner.is_own_queue(found.task_queue.as_ref());
            found.request_eager_execution = wanted;
            room -= usize::from(wanted);
        }
    }
}

/// Asks the server to put the run's next tasks on this worker's sticky queue.
fn sticky_attributes(inner: &Inner) -> Option<StickyExecutionAttributes> {
    let name = inner.sticky.clone()?;
    Some(StickyExecutionAttributes {
        worker_task_queue: Some(TaskQueue {
            name,
            kind: TaskQueueKind::Sticky as i32,
            normal_name: inner.task_queue.clone(),
        }),
        schedule_to_start_timeout: Some(prost_types::Duration {
            seconds: STICKY_SECONDS,
            nanos: 0,
        }),
    })
}
