//! A workflow worker that runs scripts and answers updates and queries.

use super::caller::Caller;
use super::recorded_call::Tries;
use super::script::Past;
use super::transport::Workflow;
use super::worker_kind::WorkerKind;
use super::{NAMESPACE, activity_worker, payload};
use crate::operation::{Answer, CallRequest, DeliveredTask, Delivery, SeenTimer, hash};
use parking_lot::Mutex;
use prost::{Message as _, Name};
use std::time::Duration;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::command::v1::{Command, ProtocolMessageCommandAttributes};
use steadfast_proto::temporal::enums::v1::{CommandType, QueryResultType};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::history::v1::{History, HistoryEvent};
use steadfast_proto::temporal::protocol::v1::Message;
use steadfast_proto::temporal::query::v1::WorkflowQueryResult;
use steadfast_proto::temporal::update::v1::outcome::Value;
use steadfast_proto::temporal::update::v1::{Acceptance, Meta, Outcome, Rejection, Response};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::task::JoinSet;
use tokio::time::sleep;
use xxhash_rust::xxh3::xxh3_64;

type Activity = wire::PollActivityTaskQueueResponse;

const POLL: Duration = Duration::from_secs(10);
const ANSWER: Duration = Duration::from_secs(4);
const PAUSE: Duration = Duration::from_millis(50);
/// Limits the tries to complete a task.
const TRIES: Tries = Tries {
    count: 4,
    within: ANSWER,
    pause: PAUSE,
};
/// Limits the pages of a history. Scripts have short histories.
const PAGES_MAX: usize = 20;

pub(super) async fn run(caller: Caller, kind: WorkerKind) {
    let mut eager = EagerActivities::default();
    loop {
        let polled_at = caller.now();
        let poll = wire::PollWorkflowTaskQueueRequest {
            namespace: NAMESPACE.into(),
            task_queue: kind.queue(),
            identity: kind.identity(),
            deployment_options: kind.options(),
            ..Default::default()
        };
        let polled = caller.call(POLL, poll, Workflow::poll_workflow_task_queue);
        match polled.await {
            Ok(task) if !task.task_token.is_empty() => {
                let activities = perform(&caller, kind, task, polled_at).await;
                eager.begin(&caller, kind, activities, polled_at);
            }
            Ok(_) | Err(_) => sleep(PAUSE).await,
        }
    }
}

/// The eager activities of a worker. They run beside its workflow tasks, and die with it.
#[derive(Default)]
struct EagerActivities {
    running: JoinSet<()>,
    begun: u64,
}

impl EagerActivities {
    fn begin(&mut self, caller: &Caller, kind: WorkerKind, tasks: Vec<Activity>, polled: Duration) {
        while self.running.try_join_next().is_some() {}
        for task in tasks {
            self.begun += 1;
            let caller = caller.fork(self.begun);
            self.running
                .spawn(async move { activity_worker::perform(&caller, kind, task, polled).await });
        }
    }
}

/// Returns the eager activities that the cluster answered with.
async fn perform(
    caller: &Caller,
    kind: WorkerKind,
    task: wire::PollWorkflowTaskQueueResponse,
    polled: Duration,
) -> Vec<Activity> {
    let arrived = caller.now();
    let Some(events) = history(caller, &task).await else {
        return Vec::new();
    };
    let past = Past::of(&events);
    let execution = task.workflow_execution.clone().unwrap_or_default();
    if task.query.is_some() {
        answer_query(caller, &task, &seen(&execution.run_id, &past)).await;
        return Vec::new();
    }
    let before = &events[..events.len().saturating_sub(2)];
    caller.journal().deliveries.push(Delivery {
        polled,
        at: arrived,
        run_id: execution.run_id.clone(),
        task: DeliveredTask::Workflow {
            token: hash(&task.task_token),
            events: before.len(),
            history: hash_of(before),
        },
        attempt: task.attempt,
    });
    kind.record(caller, &execution.run_id, Some(task.started_event_id));
    note_fired(caller, &execution.run_id, &past);
    let habits = caller.habits();
    if caller.happens(habits.dies) {
        return Vec::new();
    }
    if caller.happens(habits.slow) {
        sleep(caller.random_duration(Duration::from_secs(3))).await;
    }
    let (messages, mut commands) = updates(&task);
    commands.extend(past.decide(&execution.workflow_id, &execution.run_id));
    kind.keep_on_queue(caller, &mut commands);
    note_asked(caller, &execution.run_id, &commands);
    let answer = payload(&seen(&execution.run_id, &past));
    let result = |id: &String| {
        let result = WorkflowQueryResult {
            result_type: QueryResultType::Answered.into(),
            answer: answer.clone(),
            ..WorkflowQueryResult::default()
        };
        (id.clone(), result)
    };
    let request = wire::RespondWorkflowTaskCompletedRequest {
        task_token: task.task_token.clone(),
        commands,
        messages,
        identity: kind.identity(),
        deployment_options: kind.options(),
        versioning_behavior: kind.behavior(&execution.workflow_id).into(),
        query_results: task.queries.keys().map(result).collect(),
        namespace: NAMESPACE.into(),
        ..Default::default()
    };
    complete(caller, &execution.run_id, task.started_event_id, request).await
}

async fn complete(
    caller: &Caller,
    run_id: &str,
    started_event_id: i64,
    request: wire::RespondWorkflowTaskCompletedRequest,
) -> Vec<Activity> {
    let asked = CallRequest::CompleteWorkflowTask {
        run_id: run_id.to_owned(),
        started_event_id,
        token: hash(&request.task_token),
        decides: !request.commands.is_empty(),
    };
    let send = Workflow::respond_workflow_task_completed;
    let eager = Mutex::new(Vec::new());
    let read = |answer: wire::RespondWorkflowTaskCompletedResponse| {
        *eager.lock() = answer.activity_tasks;
        Answer::Done
    };
    let known = caller.call_until_known(TRIES, &asked, &request, send, read);
    known.await;
    eager.into_inner()
}

/// Returns all events of a workflow task. Reads missing pages from the cluster.
async fn history(
    caller: &Caller,
    task: &wire::PollWorkflowTaskQueueResponse,
) -> Option<Vec<HistoryEvent>> {
    let mut events = History::decode(task.history.clone()).ok()?.events;
    let mut next = task.next_page_token.clone();
    for _ in 0..PAGES_MAX {
        if next.is_empty() {
            return Some(events);
        }
        let request = wire::GetWorkflowExecutionHistoryRequest {
            namespace: NAMESPACE.into(),
            execution: task.workflow_execution.clone(),
            next_page_token: next,
            ..Default::default()
        };
        let page = caller.call(ANSWER, request, Workflow::get_workflow_execution_history);
        let page = page.await.ok()?;
        events.extend(History::decode(page.history).ok()?.events);
        next = page.next_page_token;
    }
    None
}

/// Returns a hash of the lengths and bytes of all events.
pub(crate) fn hash_of(events: &[HistoryEvent]) -> u64 {
    let mut bytes = Vec::new();
    for event in events {
        let written = event.encode_length_delimited(&mut bytes);
        assert!(written.is_ok(), "a vector has room");
    }
    xxh3_64(&bytes)
}

/// Returns the answer of a query: the run id and the names of the received signals.
fn seen(run_id: &str, past: &Past) -> String {
    format!("{run_id}|{}", past.signals.join("|"))
}

async fn answer_query(caller: &Caller, task: &wire::PollWorkflowTaskQueueResponse, answer: &str) {
    let request = wire::RespondQueryTaskCompletedRequest {
        task_token: task.task_token.clone(),
        completed_type: QueryResultType::Answered.into(),
        query_result: payload(answer),
        namespace: NAMESPACE.into(),
        ..Default::default()
    };
    let answered = caller.call(ANSWER, request, Workflow::respond_query_task_completed);
    drop(answered.await);
}

fn note_fired(caller: &Caller, run_id: &str, past: &Past) {
    let now = caller.now();
    let mut journal = caller.journal();
    for timer in &past.fired {
        let key = (run_id.to_owned(), timer.clone());
        if let Some(seen) = journal.timers.get_mut(&key) {
            seen.fired.get_or_insert(now);
        }
    }
}

fn note_asked(caller: &Caller, run_id: &str, commands: &[Command]) {
    let asked = caller.now();
    let mut journal = caller.journal();
    for command in commands {
        if let Some(Attributes::StartTimerCommandAttributes(timer)) = &command.attributes {
            let takes = timer.start_to_fire_timeout.unwrap_or_default();
            let takes = Duration::try_from(takes).unwrap_or_default();
            let key = (run_id.to_owned(), timer.timer_id.clone());
            journal.timers.entry(key).or_insert(SeenTimer {
                asked,
                takes,
                fired: None,
            });
        }
    }
}

/// Answers the updates of a workflow task. Rejects one of eight.
fn updates(task: &wire::PollWorkflowTaskQueueResponse) -> (Vec<Message>, Vec<Command>) {
    let (mut messages, mut commands) = (Vec::new(), Vec::new());
    for request in &task.messages {
        let update_id = &request.protocol_instance_id;
        if hash(update_id.as_bytes()).is_multiple_of(8) {
            let rejection = Rejection {
                rejected_request_message_id: request.id.clone(),
                failure: Some(Failure {
                    message: "no".into(),
                    ..Failure::default()
                }),
                ..Rejection::default()
            };
            messages.push(message(update_id, &rejection));
            continue;
        }
        let acceptance = Acceptance {
            accepted_request_message_id: request.id.clone(),
            ..Acceptance::default()
        };
        let response = Response {
            meta: Some(Meta {
                update_id: update_id.clone(),
                identity: "worker".into(),
            }),
            outcome: Some(Outcome {
                value: Some(Value::Success(payload("yes").unwrap_or_default())),
            }),
        };
        for message in [
            message(update_id, &acceptance),
            message(update_id, &response),
        ] {
            commands.push(Command {
                command_type: CommandType::ProtocolMessage.into(),
                attributes: Some(Attributes::ProtocolMessageCommandAttributes(
                    ProtocolMessageCommandAttributes {
                        message_id: message.id.clone(),
                    },
                )),
                ..Command::default()
            });
            messages.push(message);
        }
    }
    (messages, commands)
}

fn message<M: prost::Message + Name>(update_id: &str, body: &M) -> Message {
    Message {
        id: format!("{update_id}/{}", M::NAME),
        protocol_instance_id: update_id.into(),
        body: Some(prost_types::Any {
            type_url: format!("type.googleapis.com/{}", M::full_name()),
            value: body.encode_to_vec(),
        }),
        sequencing_id: None,
    }
}
