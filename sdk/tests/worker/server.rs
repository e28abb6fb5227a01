//! A server that hands out the tasks of a test, and records the answers of a worker.

use crate::worker::served::{AnswerFuture, Calls, answer_call, refuse_call};
use std::collections::{BTreeMap, VecDeque};
use std::future::pending;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use steadfast_proto::temporal::enums::v1::TaskQueueKind;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::client::RawClient;
use steadfast_sdk::worker::{ShutdownHandle, WorkerBuilder, WorkerError};
use steadfast_sdk::{Client, ClientOptions, Worker};
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tonic::body::Body;
use tonic::codegen::http;
use tonic::{Code, Status};

/// Limits each wait of a test.
pub(crate) const LIMIT: Duration = Duration::from_secs(20);
pub(crate) const QUEUE: &str = "tests";

/// An answer of a worker.
#[derive(Debug)]
pub(crate) enum Answer {
    Workflow(Box<wire::RespondWorkflowTaskCompletedRequest>),
    WorkflowFailed(Box<wire::RespondWorkflowTaskFailedRequest>),
    Query(Box<wire::RespondQueryTaskCompletedRequest>),
    Activity(Box<wire::RespondActivityTaskCompletedRequest>),
    ActivityFailed(Box<wire::RespondActivityTaskFailedRequest>),
    ActivityCanceled(Box<wire::RespondActivityTaskCanceledRequest>),
    Heartbeat(Box<wire::RecordActivityTaskHeartbeatRequest>),
}

/// How the server treats an answer that it does not accept.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Fault {
    Fails(Code),
    Hangs,
}

#[derive(Default)]
struct State {
    workflow_tasks: VecDeque<wire::PollWorkflowTaskQueueResponse>,
    /// Tasks that the server returns when a workflow task is completed.
    next: VecDeque<wire::PollWorkflowTaskQueueResponse>,
    activity_tasks: VecDeque<wire::PollActivityTaskQueueResponse>,
    instead: VecDeque<Fault>,
    heartbeat: wire::RecordActivityTaskHeartbeatResponse,
    /// The number of waiting polls, by the kind of their queue.
    waiting: BTreeMap<i32, usize>,
}

/// Clones are the same server.
#[derive(Clone)]
pub(crate) struct ScriptedServer {
    state: Arc<Mutex<State>>,
    changed: Arc<Notify>,
    answers: mpsc::UnboundedSender<Answer>,
}

/// The answers that the server got, in their order.
pub(crate) struct Answers(mpsc::UnboundedReceiver<Answer>);

impl Answers {
    pub(crate) async fn next(&mut self) -> Answer {
        let next = timeout(LIMIT, self.0.recv()).await;
        next.expect("the worker answers").expect("the server lives")
    }

    /// Checks that no answer comes within this time.
    pub(crate) async fn none_within(&mut self, limit: Duration) {
        if let Ok(answer) = timeout(limit, self.0.recv()).await {
            panic!("nothing was to be answered yet: {answer:?}");
        }
    }

    pub(crate) async fn workflow(&mut self) -> wire::RespondWorkflowTaskCompletedRequest {
        match self.next().await {
            Answer::Workflow(answer) => *answer,
            other => panic!("{other:?}"),
        }
    }

    pub(crate) async fn query(&mut self) -> wire::RespondQueryTaskCompletedRequest {
        match self.next().await {
            Answer::Query(answer) => *answer,
            other => panic!("{other:?}"),
        }
    }
}

impl ScriptedServer {
    /// Starts a server on a free port. Returns it with the worker's answers and its address.
    pub(crate) async fn serve() -> (Self, Answers, String) {
        let (answers, received) = mpsc::unbounded_channel();
        let server = Self {
            state: Arc::default(),
            changed: Arc::default(),
            answers,
        };
        let address = crate::worker::served::serve(server.clone()).await;
        (server, Answers(received), address)
    }

    fn change(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.state.lock().unwrap());
        self.changed.notify_waiters();
    }

    pub(crate) fn give(&self, task: wire::PollWorkflowTaskQueueResponse) {
        self.change(|state| state.workflow_tasks.push_back(task));
    }

    /// Adds a task that comes with the answer to the one before it.
    pub(crate) fn give_next(&self, task: wire::PollWorkflowTaskQueueResponse) {
        self.change(|state| state.next.push_back(task));
    }

    pub(crate) fn give_activity(&self, task: wire::PollActivityTaskQueueResponse) {
        self.change(|state| state.activity_tasks.push_back(task));
    }

    /// Sets how the server treats the next answers and heartbeats.
    pub(crate) fn inject_faults(&self, faults: &[Fault]) {
        self.change(|state| state.instead.extend(faults));
    }

    pub(crate) fn answer_heartbeats(&self, answer: wire::RecordActivityTaskHeartbeatResponse) {
        self.change(|state| state.heartbeat = answer);
    }

    /// Waits until the number of waiting workflow polls on this kind of queue is the `wanted` one.
    pub(crate) async fn wait_for_polls(&self, kind: TaskQueueKind, wanted: impl Fn(usize) -> bool) {
        self.wait_for(|state| {
            let waiting = state.waiting.get(&(kind as i32));
            wanted(waiting.copied().unwrap_or_default()).then_some(())
        })
        .await;
    }

    async fn wait_for<T>(&self, find: impl Fn(&mut State) -> Option<T>) -> T {
        let found = async {
            loop {
                let changed = self.changed.notified();
                tokio::pin!(changed);
                changed.as_mut().enable();
                if let Some(found) = find(&mut self.state.lock().unwrap()) {
                    return found;
                }
                changed.await;
            }
        };
        found.await
    }

    /// Records an answer, unless [`ScriptedServer::inject_faults`] has set another treatment.
    async fn record_answer(&self, answer: Answer) -> Result<(), Status> {
        let fault = self.state.lock().unwrap().instead.pop_front();
        match fault {
            Some(Fault::Fails(code)) => Err(Status::new(code, "as told")),
            Some(Fault::Hangs) => pending().await,
            None => {
                self.answers.send(answer).ok();
                Ok(())
            }
        }
    }

    /// Records an answer, and returns an empty response.
    fn record_call<I: prost::Message + Default + 'static>(
        self,
        call: http::Request<Body>,
        answer: fn(Box<I>) -> Answer,
    ) -> AnswerFuture {
        answer_call(call, move |given: I| async move {
            self.record_answer(answer(Box::new(given))).await
        })
    }

    async fn poll_workflow(
        &self,
        poll: wire::PollWorkflowTaskQueueRequest,
    ) -> Result<wire::PollWorkflowTaskQueueResponse, Status> {
        let kind = poll.task_queue.unwrap_or_default().kind;
        let _waiting = WaitingPoll::new(self, kind);
        if kind == TaskQueueKind::Sticky as i32 {
            return pending().await;
        }
        Ok(self
            .wait_for(|state| state.workflow_tasks.pop_front())
            .await)
    }

    async fn activity_task(&self) -> wire::PollActivityTaskQueueResponse {
        self.wait_for(|state| state.activity_tasks.pop_front())
            .await
    }
}

/// Counts a poll as waiting, until it is dropped.
struct WaitingPoll<'a>(&'a ScriptedServer, i32);

impl<'a> WaitingPoll<'a> {
    fn new(server: &'a ScriptedServer, kind: i32) -> Self {
        server.change(|state| *state.waiting.entry(kind).or_default() += 1);
        Self(server, kind)
    }
}

impl Drop for WaitingPoll<'_> {
    fn drop(&mut self) {
        self.0
            .change(|state| *state.waiting.entry(self.1).or_default() -= 1);
    }
}

impl Calls for ScriptedServer {
    fn call(self, name: &str, call: http::Request<Body>) -> AnswerFuture {
        match name {
            "PollWorkflowTaskQueue" => {
                answer_call(call, |poll| async move { self.poll_workflow(poll).await })
            }
            "PollActivityTaskQueue" => {
                answer_call(call, |()| async move { Ok(self.activity_task().await) })
            }
            "RespondWorkflowTaskCompleted" => answer_call(call, |answer| async move {
                self.record_answer(Answer::Workflow(Box::new(answer)))
                    .await?;
                Ok(wire::RespondWorkflowTaskCompletedResponse {
                    workflow_task: self.state.lock().unwrap().next.pop_front(),
                    ..Default::default()
                })
            }),
            "RecordActivityTaskHeartbeat" => answer_call(call, |answer| async move {
                self.record_answer(Answer::Heartbeat(Box::new(answer)))
                    .await?;
                Ok(self.state.lock().unwrap().heartbeat)
            }),
            "RespondWorkflowTaskFailed" => self.record_call(call, Answer::WorkflowFailed),
            "RespondQueryTaskCompleted" => self.record_call(call, Answer::Query),
            "RespondActivityTaskCompleted" => self.record_call(call, Answer::Activity),
            "RespondActivityTaskFailed" => self.record_call(call, Answer::ActivityFailed),
            "RespondActivityTaskCanceled" => self.record_call(call, Answer::ActivityCanceled),
            _ => refuse_call(name),
        }
    }
}

/// A running worker. Dropping it stops the worker.
pub(crate) struct RunningWorker {
    pub(crate) stop: ShutdownHandle,
    pub(crate) ended: JoinHandle<Result<(), WorkerError>>,
}

impl Drop for RunningWorker {
    fn drop(&mut self) {
        self.stop.kill();
    }
}

/// Runs a worker that uses the servers at these addresses.
pub(crate) fn run(
    addresses: &[String],
    with: impl FnOnce(WorkerBuilder) -> WorkerBuilder,
) -> RunningWorker {
    run_with(ClientOptions::new(), addresses, with)
}

/// Runs a worker whose client has these options.
pub(crate) fn run_with(
    options: ClientOptions,
    addresses: &[String],
    with: impl FnOnce(WorkerBuilder) -> WorkerBuilder,
) -> RunningWorker {
    let raw = RawClient::new(addresses, "default", addresses.len()).unwrap();
    let client = Client::new(raw, options);
    let worker = with(Worker::builder(&client, QUEUE)).build().unwrap();
    let stop = worker.shutdown_handle();
    let ended = tokio::spawn(worker.run());
    RunningWorker { stop, ended }
}
