//! The node of these tests, and their calls.

use super::store::{Faulty, PausedClock};
use prost::Message;
use std::sync::Arc;
use std::time::Duration;
use steadfast_engine::read::{namespace, resolve};
use steadfast_proto::internal::admin::v1::SetConfigRequest;
use steadfast_proto::internal::admin::v1::admin_service_client::AdminServiceClient;
use steadfast_proto::temporal::common::v1::{
    Memo, Payload, Payloads, WorkflowExecution, WorkflowType,
};
use steadfast_proto::temporal::history::v1::{History, HistoryEvent};
use steadfast_proto::temporal::protocol::v1::Message as ProtocolMessage;
use steadfast_proto::temporal::sdk::v1::UserMetadata;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use steadfast_server::api::encoded_services;
use steadfast_server::entropy::{Entropy, SeededEntropy};
use steadfast_server::node::{Environment, Node, NodeOptions};
use steadfast_server::packs::format::decode_pack;
use steadfast_server::packs::{PackSizes, attach};
use steadfast_server::sizes::Sizes;
use steadfast_server::telemetry::Page;
use tokio::time::{Instant, sleep};
use tonic::service::Routes;
use tonic::{Request, Status};

pub(super) const LOCAL_RETENTION: &str = "steadfast.historyLocalRetention";
pub(super) const INTERVAL: &str = "steadfast.packInterval";
pub(super) const GETS: &str = "steadfast_object_requests_total{operation=\"get\"}";
pub(super) const PUTS: &str = "steadfast_object_requests_total{operation=\"put\"}";

pub(super) struct Cluster {
    pub(super) node: Node,
    pub(super) store: Arc<Faulty>,
    pub(super) clock: PausedClock,
    routes: Routes,
}

pub(super) fn sizes() -> PackSizes {
    PackSizes::of(&Sizes::default())
}

pub(super) fn timed<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(Duration::from_secs(60));
    request
}

pub(super) fn execution(id: &str) -> Option<WorkflowExecution> {
    Some(WorkflowExecution {
        workflow_id: id.into(),
        run_id: String::new(),
    })
}

/// Returns the input of a workflow. Compression does not change random bytes.
pub(super) fn input(id: &str, bytes: usize) -> Payload {
    let entropy = SeededEntropy::new(crc32fast::hash(id.as_bytes()).into());
    let random = std::iter::repeat_with(|| entropy.draw()).flatten();
    Payload {
        data: random.take(bytes).collect(),
        ..Payload::default()
    }
}

/// Each workflow has its own queue, so that a poll gets the task that the test means.
fn queue(id: &str) -> Option<TaskQueue> {
    Some(TaskQueue {
        name: id.into(),
        ..TaskQueue::default()
    })
}

pub(super) async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(300);
    while !holds().await {
        assert!(Instant::now() < deadline, "not in time: {what}");
        sleep(Duration::from_millis(100)).await;
    }
}

impl Cluster {
    pub(super) async fn without_store() -> Self {
        let clock = PausedClock(Instant::now());
        let environment = Environment::embedded(Arc::new(clock)).unwrap();
        let options = NodeOptions {
            grpc_address: String::new(),
            ..NodeOptions::embedded()
        };
        let node = Node::start_with(options, environment).await.unwrap();
        node.lead().await.unwrap();
        Self {
            routes: encoded_services(node.shard().clone(), node.raft().clone()),
            store: Arc::new(Faulty::new(clock)),
            node,
            clock,
        }
    }

    /// Returns a node that moves nothing yet.
    pub(super) async fn start(sizes: PackSizes) -> Self {
        let cluster = Self::without_store().await;
        attach(cluster.node.shard(), cluster.store.clone(), sizes);
        cluster.set(INTERVAL, "\"1s\"").await.unwrap();
        cluster
    }

    pub(super) fn client(&self) -> WorkflowServiceClient<Routes> {
        WorkflowServiceClient::new(self.routes.clone())
    }

    pub(super) fn admin(&self) -> AdminServiceClient<Routes> {
        AdminServiceClient::new(self.routes.clone())
    }

    pub(super) async fn set(&self, key: &str, json: &str) -> Result<(), Status> {
        let (key, value) = (key.to_owned(), Some(json.to_owned()));
        let request = SetConfigRequest { key, value };
        self.admin().set_config(request).await.map(drop)
    }

    /// Lets all closed runs move, and waits for this one.
    pub(super) async fn move_until(&self, id: &str) {
        self.set(LOCAL_RETENTION, "\"0s\"").await.unwrap();
        until("the run moves", async || self.is_moved(id)).await;
    }

    pub(super) fn is_moved(&self, id: &str) -> bool {
        let view = self.node.shard().view();
        let namespace = namespace::by_name(&view, "default").unwrap().unwrap();
        let run = resolve(&view, namespace.number, id, "").unwrap();
        run.unwrap().is_moved()
    }

    pub(super) fn metric(&self, sample: &str) -> u64 {
        let mut page = Page::default();
        self.node.shard().render(&mut page);
        let page = page.done();
        let value = page.lines().find_map(|line| line.strip_prefix(sample));
        value.expect(sample).trim().parse().unwrap()
    }

    /// Returns the workflow ids in each object, in the order of the names.
    pub(super) fn packed(&self) -> Vec<Vec<String>> {
        let ids = |object: bytes::Bytes| {
            let frames = decode_pack(&object).unwrap().into_iter();
            frames.map(|(entry, _)| entry.workflow_id).collect()
        };
        self.store.inner.objects().into_values().map(ids).collect()
    }

    /// Starts a workflow that has its input also as its memo and as its details, if it is small.
    pub(super) async fn begin(&self, id: &str, input_bytes: usize) {
        let small = input(id, input_bytes.min(64));
        let request = wire::StartWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_id: id.into(),
            workflow_type: Some(WorkflowType { name: "wf".into() }),
            task_queue: queue(id),
            input: Some(Payloads {
                payloads: vec![input(id, input_bytes)],
            }),
            memo: Some(Memo {
                fields: [("note".to_owned(), small.clone())].into(),
            }),
            user_metadata: Some(UserMetadata {
                summary: None,
                details: Some(small),
            }),
            ..Default::default()
        };
        self.client()
            .start_workflow_execution(request)
            .await
            .unwrap();
    }

    pub(super) async fn poll(&self, id: &str) -> wire::PollWorkflowTaskQueueResponse {
        let request = timed(wire::PollWorkflowTaskQueueRequest {
            namespace: "default".into(),
            task_queue: queue(id),
            ..Default::default()
        });
        let polled = self.client().poll_workflow_task_queue(request).await;
        polled.unwrap().into_inner()
    }

    pub(super) async fn complete_task(&self, id: &str, messages: Vec<ProtocolMessage>) {
        let request = wire::RespondWorkflowTaskCompletedRequest {
            namespace: "default".into(),
            task_token: self.poll(id).await.task_token,
            messages,
            ..Default::default()
        };
        let mut client = self.client();
        client
            .respond_workflow_task_completed(request)
            .await
            .unwrap();
    }

    pub(super) async fn signal(&self, id: &str, bytes: usize) {
        let request = wire::SignalWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_execution: execution(id),
            signal_name: "more".into(),
            input: Some(Payloads {
                payloads: vec![input("signal", bytes)],
            }),
            ..Default::default()
        };
        self.client()
            .signal_workflow_execution(request)
            .await
            .unwrap();
    }

    pub(super) async fn terminate(&self, id: &str) {
        let request = wire::TerminateWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_execution: execution(id),
            ..Default::default()
        };
        let mut client = self.client();
        client.terminate_workflow_execution(request).await.unwrap();
    }

    /// Runs a workflow with one completed workflow task, which ends in event 4.
    pub(super) async fn run(&self, id: &str, input_bytes: usize) {
        self.begin(id, input_bytes).await;
        self.complete_task(id, Vec::new()).await;
        self.terminate(id).await;
    }

    pub(super) async fn delete(&self, id: &str) {
        let request = wire::DeleteWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_execution: execution(id),
        };
        self.client()
            .delete_workflow_execution(request)
            .await
            .unwrap();
    }

    pub(super) async fn reset(&self, id: &str) -> Result<(), Status> {
        let request = wire::ResetWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_execution: execution(id),
            workflow_task_finish_event_id: 4,
            request_id: "reset".into(),
            ..Default::default()
        };
        self.client()
            .reset_workflow_execution(request)
            .await
            .map(drop)
    }

    /// Reads the pages from the one that `request` names to the last.
    pub(super) async fn pages(
        &self,
        mut request: wire::GetWorkflowExecutionHistoryRequest,
    ) -> Result<Vec<HistoryEvent>, Status> {
        let (mut client, mut events) = (self.client(), Vec::new());
        loop {
            let page = client.get_workflow_execution_history(timed(request.clone()));
            let page = page.await?.into_inner();
            events.extend(History::decode(page.history).unwrap().events);
            if page.next_page_token.is_empty() {
                return Ok(events);
            }
            request.next_page_token = page.next_page_token;
        }
    }

    pub(super) async fn history(&self, id: &str) -> Result<Vec<HistoryEvent>, Status> {
        self.pages(history_request(id)).await
    }
}

/// Asks for small pages.
pub(super) fn history_request(id: &str) -> wire::GetWorkflowExecutionHistoryRequest {
    wire::GetWorkflowExecutionHistoryRequest {
        namespace: "default".into(),
        execution: execution(id),
        maximum_page_size: 7,
        ..Default::default()
    }
}
