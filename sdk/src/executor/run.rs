//! One run of a workflow: its code, and the position in its history.

mod activation;
mod builtin_query;
mod logs;
mod nexus;
mod query;
mod resolve;
mod update;

use crate::converter::DataConverter;
use crate::executor::context::{Context, Issued};
use crate::executor::local::{LocalActivityEnd, LocalActivityRequest, Marked};
use crate::executor::matching::{self, Identity};
use crate::executor::operation::OperationId;
use crate::executor::task_set::TaskSet;
use crate::executor::{local, patch};
use crate::failure::{Failure, Result};
use crate::workflow::Info;
use crate::workflow::definition::{AnyHandlers, AnyWorkflow};
use crate::workflow::interceptor::WorkflowInterceptors;
use futures::future::LocalBoxFuture;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, SystemTime};
use steadfast_proto::temporal::command::v1::Command;
use steadfast_proto::temporal::common::v1::Payload;
use steadfast_proto::temporal::enums::v1::{EventType, WorkflowTaskFailedCause};
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;
use steadfast_proto::temporal::protocol::v1::Message;
use steadfast_proto::temporal::query::v1::{WorkflowQuery, WorkflowQueryResult};
use steadfast_proto::temporal::update::v1::Request;

/// The settings of a run.
#[derive(Debug, Clone)]
pub struct Setup {
    /// Converts values and failures, and applies the codec.
    pub data: DataConverter,
    /// The namespace of the run.
    pub namespace: String,
    /// The task queue of the run's workflow tasks.
    pub task_queue: String,
    /// The workflow id; empty to take it from the history.
    pub workflow_id: String,
    /// The run id; empty to take it from the history.
    pub run_id: String,
    /// The interceptors of the workflow code.
    pub interceptors: WorkflowInterceptors,
}

/// A workflow task.
#[derive(Debug, Clone, Default)]
pub struct Task {
    /// The whole history, or the new events since the last task of the same run.
    pub events: Vec<HistoryEvent>,
    /// Queries to answer together with the commands.
    pub queries: BTreeMap<String, WorkflowQuery>,
    /// The query of a task that has nothing else to do.
    pub legacy_query: Option<WorkflowQuery>,
    /// The requests of updates.
    pub messages: Vec<Message>,
}

/// The answer to a workflow task.
#[derive(Debug, Clone, Default)]
pub struct Completion {
    /// The commands, in the order in which the code gave them.
    pub commands: Vec<Command>,
    /// Answers to updates. Some commands refer to them.
    pub messages: Vec<Message>,
    /// The answers to the queries, by the keys of the queries.
    pub query_results: BTreeMap<String, WorkflowQueryResult>,
    /// The answer to [`Task::legacy_query`].
    pub legacy_query_result: Option<WorkflowQueryResult>,
    /// When the run was started; `None` before its first event was seen.
    pub run_started: Option<SystemTime>,
}

/// Why a workflow task cannot be completed. Its run must be dropped.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{failure}")]
pub struct TaskFailure {
    /// The cause in the form that the server needs.
    pub cause: WorkflowTaskFailedCause,
    /// The failure with a message for people.
    pub failure: Failure,
}

impl TaskFailure {
    pub(crate) fn new(cause: WorkflowTaskFailedCause, error_type: &str, message: String) -> Self {
        let failure = Failure::application(error_type, message);
        Self { cause, failure }
    }

    pub(crate) fn nondeterminism(message: String) -> Self {
        let cause = WorkflowTaskFailedCause::NonDeterministicError;
        Self::new(
            cause,
            "NondeterminismError",
            format!("[TMPRL1100] {message}"),
        )
    }

    pub(crate) fn code(message: String) -> Self {
        let cause = WorkflowTaskFailedCause::WorkflowWorkerUnhandledFailure;
        Self::new(cause, "WorkflowTaskError", message)
    }
}

/// A local activity that has not ended.
#[derive(Debug)]
struct Local {
    operation: OperationId,
    request: LocalActivityRequest,
    /// The worker got the request.
    asked: bool,
}

/// The request of an update. The code gets it after the event `after`.
#[derive(Debug, Clone)]
struct UpdateRequest {
    after: i64,
    message_id: String,
    request: Request,
    /// The history contains the acceptance of the update.
    accepted: bool,
}

/// One run of a workflow with its code. It stays on the thread that created it.
pub struct Run {
    setup: Setup,
    workflow: Arc<dyn AnyWorkflow>,
    /// `None` until the first event was seen.
    context: Option<Rc<Context>>,
    handlers: Option<Rc<dyn AnyHandlers>>,
    tasks: TaskSet,
    /// The result of the workflow's main function, once it has ended.
    ended: Rc<RefCell<Option<Result<Option<Payload>>>>>,
    closed: bool,
    /// The commands whose events have not been seen yet.
    unmatched: VecDeque<Issued>,
    /// The last event that was processed.
    last_event_id: i64,
    /// New events that the code has not seen yet.
    news: Vec<HistoryEvent>,
    /// The operations, by the event that scheduled or initiated each.
    by_event: BTreeMap<i64, OperationId>,
    locals: BTreeMap<u32, Local>,
    /// The markers of the workflow task that is being replayed.
    marked: VecDeque<Marked>,
    /// Requests of updates that a reset copied to this run. The events that accept these updates do not
    /// repeat them.
    admitted: BTreeMap<String, Request>,
    random_seed: Option<String>,
    /// Patches in the history that were read before the context existed.
    early: BTreeSet<String>,
    /// Increases each time the run polls its code, so that other threads can detect stuck code.
    pulse: Arc<AtomicU64>,
    /// The future of the workflow's main function, until it starts.
    root: Option<LocalBoxFuture<'static, Result<Option<Payload>>>>,
    /// Labels the logs of the current workflow task with the run.
    span: tracing::Span,
}

impl std::fmt::Debug for Run {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("Run")
            .field("workflow", &self.workflow.name())
            .field("last_event_id", &self.last_event_id)
            .field("tasks", &self.tasks.len())
            .finish_non_exhaustive()
    }
}

impl Run {
    /// Returns a run that has not seen any event.
    pub fn new(workflow: Arc<dyn AnyWorkflow>, setup: Setup) -> Self {
        Self {
            setup,
            workflow,
            context: None,
            handlers: None,
            tasks: TaskSet::new(),
            ended: Rc::default(),
            closed: false,
            unmatched: VecDeque::new(),
            last_event_id: 0,
            news: Vec::new(),
            by_event: BTreeMap::new(),
            locals: BTreeMap::new(),
            marked: VecDeque::new(),
            admitted: BTreeMap::new(),
            random_seed: None,
            early: BTreeSet::new(),
            pulse: Arc::default(),
            root: None,
            span: tracing::Span::none(),
        }
    }

    /// Makes the run increase this number each time it polls its code.
    pub(crate) fn with_pulse(mut self, pulse: Arc<AtomicU64>) -> Self {
        self.pulse = pulse;
        self
    }

    /// Returns the last event that the run has processed; 0 before the first task.
    pub fn last_event_id(&self) -> i64 {
        self.last_event_id
    }

    /// Goes back to an earlier event, because the server did not store the later ones
    /// (`reset_history_event_id`).
    pub fn set_last_event_id(&mut self, last_event_id: i64) {
        self.last_event_id = last_event_id;
    }

    /// Returns whether the workflow code has ended.
    pub fn is_closed(&self) -> bool {
        self.closed
    }

    /// Processes a workflow task: passes the new events to the code and runs the code until it waits.
    ///
    /// # Errors
    /// When the code does not match the history, panics, or cannot read its input.
    pub fn handle(&mut self, task: &Task) -> Result<(), TaskFailure> {
        self.span = tracing::info_span!(
            "workflow",
            workflow_type = self.workflow.name(),
            workflow_id = self.setup.workflow_id,
            run_id = self.setup.run_id
        );
        let events = &task.events;
        let known = self.last_event_id;
        let first = events.iter().position(|event| event.event_id > known);
        let first = first.unwrap_or(events.len());
        if let Some(event) = events.get(first)
            && event.event_id != known + 1
        {
            return Err(TaskFailure::nondeterminism(format!(
                "event {} follows event {known}: the history has a gap",
                event.event_id
            )));
        }
        let mut messages = Some(&task.messages);
        for index in first..events.len() {
            let event = &events[index];
            match self.closed {
                false => self.process_event(event)?,
                true if matching::is_of_command(event) => self.match_command(event)?,
                true => {}
            }
            self.last_event_id = event.event_id;
            if event.event_type() != EventType::WorkflowTaskStarted {
                continue;
            }
            let later = events[index + 1..].iter();
            let mut later = later.filter(|event| !matching::is_invisible(event));
            match later.next().map(HistoryEvent::event_type) {
                Some(EventType::WorkflowTaskCompleted) => {
                    let updates = self.look_ahead(later);
                    self.activate(event, true, updates)?;
                }
                None => {
                    let updates =
                        self.read_update_requests(messages.take().map_or(&[], |found| &found[..]))?;
                    self.activate(event, false, updates)?;
                }
                // The task failed or timed out: the next one passes the events to the code.
                Some(_) => {}
            }
        }
        Ok(())
    }

    /// Returns the answer to the task: the commands and messages so far, and the results of its queries. For
    /// a [`Task::legacy_query`] it returns only the result, and keeps commands and messages for the next real
    /// task.
    ///
    /// # Errors
    /// When a query tries to change the workflow.
    pub fn complete(&mut self, task: &Task) -> Result<Completion, TaskFailure> {
        let completion = self.completion(task);
        self.span = tracing::Span::none();
        completion
    }

    fn completion(&mut self, task: &Task) -> Result<Completion, TaskFailure> {
        let mut completion = Completion::default();
        for (key, query) in &task.queries {
            let answer = self.answer(query)?;
            completion.query_results.insert(key.clone(), answer);
        }
        if let Some(query) = &task.legacy_query {
            completion.legacy_query_result = Some(self.answer(query)?);
            return Ok(completion);
        }
        if let Some(context) = &self.context {
            let mut state = context.state.borrow_mut();
            completion.run_started = Some(state.info.start_time);
            completion.messages = std::mem::take(&mut state.messages);
            drop(state);
            let issued = self.take_commands();
            completion.commands = issued.iter().map(|issued| issued.command.clone()).collect();
            self.unmatched.extend(issued);
        }
        Ok(completion)
    }

    /// Returns the new requests for local activities, each only once.
    pub fn take_local_requests(&mut self) -> Vec<LocalActivityRequest> {
        let Some(context) = &self.context else {
            return Vec::new();
        };
        let now = context.state.borrow().now;
        let mut requests = Vec::new();
        for local in self.locals.values_mut().filter(|local| !local.asked) {
            local.asked = true;
            local.request.now = now;
            requests.push(local.request.clone());
        }
        requests
    }

    /// Returns the numbers of the local activities that the worker must cancel, each only once.
    pub fn take_local_cancels(&mut self) -> Vec<u32> {
        match &self.context {
            Some(context) => std::mem::take(&mut context.state.borrow_mut().local_cancels),
            None => Vec::new(),
        }
    }

    /// Returns whether requested local activities are still running. Then the worker must wait with the
    /// answer, or ask for a new workflow task with it.
    pub fn waits_for_local_activities(&self) -> bool {
        self.locals.values().any(|local| local.asked) && !self.closed
    }

    /// Returns the time limit of the run's workflow tasks; `None` before the first event was seen.
    pub(crate) fn task_timeout(&self) -> Option<Duration> {
        let context = self.context.as_ref()?;
        let timeout = context.state.borrow().info.task_timeout;
        (!timeout.is_zero()).then_some(timeout)
    }

    /// Passes the result of a local activity to the code.
    ///
    /// # Errors
    /// The same as for [`Run::handle`].
    pub fn local_activity_ended(&mut self, end: LocalActivityEnd) -> Result<(), TaskFailure> {
        if self.closed {
            return Ok(());
        }
        self.resolve_local(end);
        self.run_until_blocked()
    }

    /// Reads the events that the commands of a completed task led to. The code needs some of them in advance:
    /// results of local activities, patches, and accepted updates.
    fn look_ahead<'a>(
        &mut self,
        events: impl Iterator<Item = &'a HistoryEvent>,
    ) -> Vec<UpdateRequest> {
        let mut updates = Vec::new();
        for event in events.take_while(|event| matching::is_of_command(event)) {
            match event.attributes.as_ref() {
                Some(Event::MarkerRecordedEventAttributes(marker)) => {
                    if let Some(patched) = patch::read_marker(marker)
                        && let Some(context) = &self.context
                    {
                        let mut state = context.state.borrow_mut();
                        state.patches_in_history.insert(patched.id);
                    } else if let Some(patched) = patch::read_marker(marker) {
                        self.early.insert(patched.id);
                    }
                    self.marked
                        .extend(local::read_marker(marker, &self.setup.data));
                }
                Some(Event::WorkflowExecutionUpdateAcceptedEventAttributes(accepted)) => {
                    let request = accepted.accepted_request.clone();
                    let id = &accepted.protocol_instance_id;
                    let request = request.or_else(|| self.admitted.get(id).cloned());
                    updates.push(UpdateRequest {
                        after: accepted.accepted_request_sequencing_event_id,
                        message_id: accepted.accepted_request_message_id.clone(),
                        request: request.unwrap_or_default(),
                        accepted: true,
                    });
                }
                _ => {}
            }
        }
        updates
    }

    /// Takes the commands of this activation out of the context.
    fn take_commands(&mut self) -> Vec<Issued> {
        let Some(context) = &self.context else {
            return Vec::new();
        };
        std::mem::take(&mut context.state.borrow_mut().commands)
    }

    /// Compares an event with the command that should have led to it.
    fn match_command(&mut self, event: &HistoryEvent) -> Result<(), TaskFailure> {
        let found = matching::of_event(event);
        if found == Identity::ListPatches {
            let front = self.unmatched.front().map(matching::of_command);
            if front == Some(found) {
                self.unmatched.pop_front();
            }
            return Ok(());
        }
        if self.can_skip(event, &found) {
            return Ok(());
        }
        while let Some(issued) = self.unmatched.front()
            && is_optional(issued)
            && matching::of_command(issued) != found
        {
            self.unmatched.pop_front();
        }
        let Some(issued) = self.unmatched.pop_front() else {
            return Err(TaskFailure::nondeterminism(format!(
                "event {} of the history is {found}; the code gives no command there",
                event.event_id
            )));
        };
        let given = matching::of_command(&issued);
        if given != found {
            return Err(TaskFailure::nondeterminism(format!(
                "event {} of the history is {found}; the code gives {given} there",
                event.event_id
            )));
        }
        if let Some(operation) = issued.operation {
            self.bind(event, operation);
        }
        Ok(())
    }

    /// Returns whether to skip an event: the marker of a deprecated patch that the code no longer asks for.
    fn can_skip(&mut self, event: &HistoryEvent, found: &Identity) -> bool {
        let Some(Event::MarkerRecordedEventAttributes(marker)) = event.attributes.as_ref() else {
            return false;
        };
        let deprecated = patch::read_marker(marker).is_some_and(|patched| patched.deprecated);
        let asked = self.unmatched.front().map(matching::of_command);
        deprecated && asked.as_ref() != Some(found)
    }

    /// Checks that all commands have an event when the events of a task are over.
    fn check_all_matched(&mut self, at: &HistoryEvent) -> Result<(), TaskFailure> {
        self.check_no_command_left(|| {
            let name = at.event_type().as_str_name();
            format!("the history has {name} (event {}) there", at.event_id)
        })?;
        self.unmatched.clear();
        Ok(())
    }

    /// Checks at the end of the history that the code gave no further commands.
    ///
    /// # Errors
    /// When a command has no event.
    pub fn is_replayed(&self) -> Result<(), TaskFailure> {
        self.check_no_command_left(|| {
            format!("the history ends before (event {})", self.last_event_id)
        })
    }

    fn check_no_command_left(&self, instead: impl FnOnce() -> String) -> Result<(), TaskFailure> {
        let mut left = self.unmatched.iter();
        match left.find(|issued| !is_optional(issued)) {
            None => Ok(()),
            Some(issued) => Err(TaskFailure::nondeterminism(format!(
                "the code gives {}; {}",
                matching::of_command(issued),
                instead()
            ))),
        }
    }

    fn info_of(&self, event: &HistoryEvent) -> Info {
        Info::of_started(&self.setup, event)
    }

    fn now_of(event: &HistoryEvent) -> SystemTime {
        crate::duration::time_or_epoch(event.event_time)
    }
}

/// Returns whether the history may lack the event of a command. The list of patches is optional, because some
/// SDKs and versions do not write it. The marker of a deprecated patch is optional, because runs from before
/// the patch do not have it.
fn is_optional(issued: &Issued) -> bool {
    matching::of_command(issued) == Identity::ListPatches || patch::deprecates(&issued.command)
}

impl Drop for Run {
    fn drop(&mut self) {
        // Futures that are dropped from here on do not cancel their operations.
        if let Some(context) = &self.context {
            context.state.borrow_mut().closing = true;
            let _entered = context.enter();
            self.tasks.clear();
            let conditions = std::mem::take(&mut context.state.borrow_mut().conditions);
            drop(conditions);
        }
    }
}
