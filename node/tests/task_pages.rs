//! A worker reads a long history in pages while other things happen to the workflow. The pages must
//! reach the started event of the worker's own task: official SDKs fail a task without it.

use crate::parts::options;
use options::options;
use prost::Message;
use std::time::Duration;
use steadfast::node::Node;
use steadfast_engine::read::history::PAGE_BATCHES_MAX;
use steadfast_proto::temporal::common::v1::{WorkflowExecution, WorkflowType};
use steadfast_proto::temporal::history::v1::History;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::update::v1 as update;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use tonic::Request;
use tonic::transport::Channel;

type Task = wire::PollWorkflowTaskQueueResponse;

/// Long enough for a slow machine.
const PATIENCE: Duration = Duration::from_secs(60);

fn timed<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(PATIENCE);
    request
}

fn execution() -> Option<WorkflowExecution> {
    Some(WorkflowExecution {
        workflow_id: "w".into(),
        run_id: String::new(),
    })
}

fn queue() -> Option<TaskQueue> {
    Some(TaskQueue {
        name: "q".into(),
        ..TaskQueue::default()
    })
}

/// A client and a worker of one workflow.
#[derive(Clone)]
struct Caller(WorkflowServiceClient<Channel>);

impl Caller {
    /// Starts a workflow whose history has more than one page.
    async fn start(node: &Node) -> Caller {
        let address = format!("http://{}", node.addresses().grpc);
        let mut caller = Caller(WorkflowServiceClient::connect(address).await.unwrap());
        let request = wire::StartWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_id: "w".into(),
            workflow_type: Some(WorkflowType { name: "wf".into() }),
            task_queue: queue(),
            ..Default::default()
        };
        let started = caller.0.start_workflow_execution(timed(request));
        started.await.unwrap();
        for _ in 0..PAGE_BATCHES_MAX {
            caller.signal().await;
        }
        caller
    }

    async fn signal(&mut self) {
        let request = wire::SignalWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_execution: execution(),
            signal_name: "s".into(),
            ..Default::default()
        };
        let signalled = self.0.signal_workflow_execution(timed(request));
        signalled.await.unwrap();
    }

    /// Sends an update that no worker answers.
    async fn update(mut self) {
        let input = update::Input {
            name: "set".into(),
            ..update::Input::default()
        };
        let request = wire::UpdateWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_execution: execution(),
            request: Some(update::Request {
                meta: Some(update::Meta {
                    update_id: "u".into(),
                    identity: "c".into(),
                }),
                input: Some(input),
                ..update::Request::default()
            }),
            ..Default::default()
        };
        let answer = self.0.update_workflow_execution(timed(request)).await;
        panic!("nobody answers the update: {answer:?}");
    }

    async fn poll(&mut self) -> Task {
        let request = wire::PollWorkflowTaskQueueRequest {
            namespace: "default".into(),
            task_queue: queue(),
            ..Default::default()
        };
        let polled = self.0.poll_workflow_task_queue(timed(request)).await;
        let task = polled.unwrap().into_inner();
        assert!(!task.task_token.is_empty(), "the poll got no task");
        assert!(!task.next_page_token.is_empty(), "the history is too short");
        task
    }

    async fn complete(&mut self, task: Task) {
        let request = wire::RespondWorkflowTaskCompletedRequest {
            namespace: "default".into(),
            task_token: task.task_token,
            ..Default::default()
        };
        let completed = self.0.respond_workflow_task_completed(timed(request));
        completed.await.unwrap();
    }

    async fn fail(&mut self, task: Task) {
        let request = wire::RespondWorkflowTaskFailedRequest {
            namespace: "default".into(),
            task_token: task.task_token,
            ..Default::default()
        };
        let failed = self.0.respond_workflow_task_failed(timed(request));
        failed.await.unwrap();
    }

    /// Reads the other pages of a task, and checks that all pages together end with the started
    /// event of the task.
    async fn check_pages(&mut self, task: &Task) {
        let mut events = History::decode(&*task.history).unwrap().events;
        let mut next_page_token = task.next_page_token.clone();
        while !next_page_token.is_empty() {
            let request = wire::GetWorkflowExecutionHistoryRequest {
                namespace: "default".into(),
                execution: execution(),
                next_page_token,
                ..Default::default()
            };
            let page = self.0.get_workflow_execution_history(timed(request)).await;
            let page = page.unwrap().into_inner();
            events.extend(History::decode(page.history).unwrap().events);
            next_page_token = page.next_page_token;
        }
        let ids = events.iter().map(|event| event.event_id);
        let last = ids.clone().next_back();
        assert!(ids.eq(1..=task.started_event_id), "{last:?} of {task:?}");
    }
}

#[tokio::test]
async fn a_signal_during_a_task_does_not_cut_its_pages() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(options(dir.path())).await.unwrap();
    let mut caller = Caller::start(&node).await;
    let task = caller.poll().await;
    caller.signal().await;
    caller.check_pages(&task).await;
    node.stop().await;
}

/// The events of a second attempt are not stored before its end.
#[tokio::test]
async fn a_signal_during_a_second_attempt_does_not_cut_its_pages() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(options(dir.path())).await.unwrap();
    let mut caller = Caller::start(&node).await;
    let first = caller.poll().await;
    caller.fail(first).await;
    let task = caller.poll().await;
    assert_eq!(task.attempt, 2);
    caller.signal().await;
    caller.check_pages(&task).await;
    node.stop().await;
}

/// The events of a task for an update are stored as soon as anything else happens to the workflow,
/// so after the worker has got the first page.
#[tokio::test]
async fn a_signal_during_a_task_for_an_update_does_not_cut_its_pages() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(options(dir.path())).await.unwrap();
    let mut caller = Caller::start(&node).await;
    let first = caller.poll().await;
    caller.complete(first).await;
    let update = tokio::spawn(caller.clone().update());
    let task = caller.poll().await;
    caller.signal().await;
    caller.check_pages(&task).await;
    update.abort();
    node.stop().await;
}

#[tokio::test]
async fn the_last_page_has_the_events_that_came_after_the_first() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(options(dir.path())).await.unwrap();
    let mut caller = Caller::start(&node).await;
    let mut request = wire::GetWorkflowExecutionHistoryRequest {
        namespace: "default".into(),
        execution: execution(),
        ..Default::default()
    };
    let mut events = 0;
    while events == 0 || !request.next_page_token.is_empty() {
        let page = caller
            .0
            .get_workflow_execution_history(timed(request.clone()));
        let page = page.await.unwrap().into_inner();
        events += History::decode(page.history).unwrap().events.len();
        request.next_page_token = page.next_page_token;
        caller.signal().await;
    }
    // The start, its task, and one signal between the two pages.
    assert_eq!(events, PAGE_BATCHES_MAX + 3);
    node.stop().await;
}
