//! A cluster with an object store, and the calls that the tests make.

use super::bucket::Bucket;
use super::{LIMIT, until};
use prost::Message;
use steadfast_net::http_get::get;
use steadfast_proto::temporal::common::v1::{Payloads, WorkflowExecution, WorkflowType};
use steadfast_proto::temporal::history::v1::{History, HistoryEvent};
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_tests::client::json;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::command::steadfast_until_done;
use tonic::{Code, Status};

/// Packs and erasures do not wait, a retention can be short, and a run can follow another at once.
const SETTINGS: [&str; 3] = [
    r#"steadfast.packInterval="0s""#,
    r#"system.namespaceMinRetentionLocal="1s""#,
    r#"history.workflowIdReuseMinimalInterval="0s""#,
];

/// Makes a call, and repeats it during an election.
macro_rules! call {
    ($site:expr, $name:ident, $request:expr) => {{
        let (request, begun) = ($request, std::time::Instant::now());
        loop {
            let mut service = $site.cluster.service(1).await.unwrap();
            match service.$name(request.clone()).await {
                Err(status) if $crate::object_store::site::is_election(&status) => {
                    assert!(begun.elapsed() < $crate::object_store::LIMIT, "{status}");
                    tokio::time::sleep(std::time::Duration::from_millis(50)).await;
                }
                answer => break answer.map(tonic::Response::into_inner),
            }
        }
    }};
}
pub(super) use call;

pub(super) fn is_election(status: &Status) -> bool {
    let says = |words| status.message().contains(words);
    status.code() == Code::Unavailable && (says("leader") || says("outcome is unknown"))
}

pub(super) struct Site {
    pub(super) cluster: Cluster,
    pub(super) namespace: &'static str,
}

impl Site {
    /// Returns a cluster whose nodes do not run yet.
    pub(super) fn new(nodes: u64, bucket: &Bucket) -> Self {
        let settings = SETTINGS
            .iter()
            .flat_map(|it| ["--dynamic-config-value", it]);
        let options: Vec<_> = settings.chain(["--object-store", &bucket.url]).collect();
        let mut cluster = Cluster::new(nodes, &options).unwrap();
        cluster.set_variables(bucket.server.variables());
        let namespace = "default";
        Self { cluster, namespace }
    }

    pub(super) async fn start(mut self) -> Self {
        for id in self.cluster.ids() {
            self.cluster.restart(id).unwrap();
        }
        self.wait_ready().await;
        self
    }

    async fn wait_ready(&self) {
        for id in self.cluster.ids() {
            self.cluster.wait_ready(id).await.unwrap();
        }
    }

    /// Kills and starts all nodes, which empties their caches.
    pub(super) async fn restart(&mut self) {
        self.cluster.restart_all(Default::default()).await.unwrap();
        self.wait_ready().await;
    }

    pub(super) fn address(&self) -> &str {
        &self.cluster.addresses(1).grpc
    }

    pub(super) async fn run(&self, words: &[&str]) {
        let words = [words, &["--address", self.address()]].concat();
        steadfast_until_done(&words, LIMIT).await.unwrap();
    }

    pub(super) async fn set(&self, key: &str, text: &str) {
        let value = format!("\"{text}\"");
        self.run(&["cluster", "config", "set", key, &value]).await;
    }

    /// Returns the sum of the series that begin with a text, on all nodes.
    pub(super) async fn metric(&self, series: &str) -> f64 {
        let mut sum = 0.0;
        for (_, node) in self.cluster.nodes() {
            let (_, page) = get(&node.http, "/metrics", LIMIT).await.unwrap();
            let page = String::from_utf8_lossy(&page);
            for line in page.lines().filter(|line| line.starts_with(series)) {
                sum += line.rsplit(' ').next().unwrap().parse::<f64>().unwrap();
            }
        }
        sum
    }

    pub(super) async fn store_reads(&self) -> f64 {
        let series = r#"steadfast_object_requests_total{operation="get""#;
        self.metric(series).await
    }

    /// Starts a workflow whose input is [`secret`].
    pub(super) async fn open(&self, id: &str) -> WorkflowExecution {
        let request = wire::StartWorkflowExecutionRequest {
            namespace: self.namespace.into(),
            workflow_id: id.into(),
            workflow_type: Some(WorkflowType {
                name: "Order".into(),
            }),
            task_queue: Some(TaskQueue {
                name: "orders".into(),
                ..Default::default()
            }),
            input: Some(Payloads {
                payloads: vec![json(&secret(id).into())],
            }),
            request_id: uuid::Uuid::new_v4().to_string(),
            ..Default::default()
        };
        let started = call!(self, start_workflow_execution, request).unwrap();
        WorkflowExecution {
            workflow_id: id.into(),
            run_id: started.run_id,
        }
    }

    /// Starts and terminates a workflow.
    pub(super) async fn close(&self, id: &str) -> WorkflowExecution {
        let run = self.open(id).await;
        let request = wire::TerminateWorkflowExecutionRequest {
            namespace: self.namespace.into(),
            workflow_execution: Some(run.clone()),
            ..Default::default()
        };
        // A repeated call finds the run closed.
        if let Err(status) = call!(self, terminate_workflow_execution, request) {
            assert_eq!(status.code(), Code::NotFound, "{status}");
        }
        run
    }

    pub(super) async fn delete(&self, run: &WorkflowExecution) -> Result<(), Status> {
        let request = wire::DeleteWorkflowExecutionRequest {
            namespace: self.namespace.into(),
            workflow_execution: Some(run.clone()),
        };
        call!(self, delete_workflow_execution, request).map(drop)
    }

    pub(super) fn history_request(
        &self,
        run: &WorkflowExecution,
    ) -> wire::GetWorkflowExecutionHistoryRequest {
        wire::GetWorkflowExecutionHistoryRequest {
            namespace: self.namespace.into(),
            execution: Some(run.clone()),
            maximum_page_size: 1,
            ..Default::default()
        }
    }

    /// Reads a history in small pages.
    pub(super) async fn history(
        &self,
        run: &WorkflowExecution,
    ) -> Result<Vec<HistoryEvent>, Status> {
        let (mut request, mut events) = (self.history_request(run), Vec::new());
        loop {
            let page = call!(self, get_workflow_execution_history, request.clone())?;
            events.extend(History::decode(page.history).unwrap().events);
            if page.next_page_token.is_empty() {
                return Ok(events);
            }
            request.next_page_token = page.next_page_token;
        }
    }

    pub(super) async fn refusal(&self, run: &WorkflowExecution) -> Code {
        self.history(run).await.unwrap_err().code()
    }

    /// Waits until a read of the history asks the store. Nobody may have read it from there yet.
    pub(super) async fn comes_to_move(&self, run: &WorkflowExecution) {
        let before = self.store_reads().await;
        until("the history is local", async || {
            self.history(run).await.unwrap();
            self.store_reads().await > before
        })
        .await;
    }
}

/// Returns the input of a workflow. Only a reader that decompresses finds it.
pub(super) fn secret(id: &str) -> String {
    format!("the card of {id}; ").repeat(8)
}
