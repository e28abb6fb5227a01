//! A node posts the ends of workflows to a receiver of the test, which verifies each signature.

mod receiver;
mod secrets;

use crate::parts::options::options;
use receiver::{Receiver, until};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;
use steadfast::node::Node;
use steadfast_proto::internal::admin::v1::SetConfigRequest;
use steadfast_proto::internal::admin::v1::admin_service_client::AdminServiceClient;
use steadfast_proto::temporal::common::v1::{Memo, Payload, WorkflowExecution, WorkflowType};
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use steadfast_server::notification::Secrets;
use steadfast_server::telemetry::Page;
use tonic::Status;
use tonic::transport::Channel;

const KEY: &str = "steadfast.notifications";
/// The secret of the specification's test vector.
const SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";

struct Cluster {
    node: Node,
    channel: Channel,
}

impl Cluster {
    async fn without_secret(dir: &Path) -> Self {
        let node = Node::start(options(dir)).await.unwrap();
        node.lead().await.unwrap();
        let channel = Channel::from_shared(format!("http://{}", node.addresses().grpc));
        let channel = channel.unwrap().connect().await.unwrap();
        Self { node, channel }
    }

    /// Returns a node that may call these receivers, and retries soon.
    async fn start(dir: &Path, receivers: &[&Receiver]) -> Self {
        let cluster = Self::without_secret(dir).await;
        cluster.give_secret();
        let allowed = receivers.iter().map(|it| it.allowed()).collect();
        for (key, value) in [
            ("callback.allowedAddresses", allowed),
            ("callback.retryPolicy.initialInterval", json!("10ms")),
            ("callback.retryPolicy.maxInterval", json!("50ms")),
        ] {
            cluster.set(key, value).await.unwrap();
        }
        cluster
    }

    fn give_secret(&self) {
        Secrets::parse(SECRET).unwrap().give_to(self.node.shard());
    }

    async fn set(&self, key: &str, value: Value) -> Result<(), Status> {
        let (key, value) = (key.to_owned(), Some(value.to_string()));
        let mut admin = AdminServiceClient::new(self.channel.clone());
        let set = admin.set_config(SetConfigRequest { key, value });
        set.await.map(drop)
    }

    /// Starts and terminates a workflow. Returns its run id.
    async fn end(&self, id: &str) -> String {
        let mut client = WorkflowServiceClient::new(self.channel.clone());
        let fields = [("private".to_owned(), Payload::default())].into();
        let start = wire::StartWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_id: id.into(),
            workflow_type: Some(WorkflowType {
                name: "Sync".into(),
            }),
            task_queue: Some(TaskQueue {
                name: "q".into(),
                ..TaskQueue::default()
            }),
            memo: Some(Memo { fields }),
            ..Default::default()
        };
        let started = client.start_workflow_execution(start).await.unwrap();
        let terminate = wire::TerminateWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_execution: Some(WorkflowExecution {
                workflow_id: id.into(),
                run_id: String::new(),
            }),
            ..Default::default()
        };
        client
            .terminate_workflow_execution(terminate)
            .await
            .unwrap();
        started.into_inner().run_id
    }

    async fn end_many(&self, prefix: &str, count: u64) {
        let end = async |number| self.end(&format!("{prefix}-{number}")).await;
        for first in (0..count).step_by(50) {
            futures::future::join_all((first..count.min(first + 50)).map(end)).await;
        }
    }

    /// Returns the sum of the samples whose lines begin so.
    fn metric(&self, start: &str) -> u64 {
        let (shard, mut page) = (self.node.shard(), Page::default());
        shard.render(&mut page);
        let (page, start) = (page.done(), format!("steadfast_{start}"));
        let samples = page.lines().filter(|line| line.starts_with(&start));
        let value = |line: &str| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap();
        samples.map(value).sum()
    }

    async fn reaches(&self, metric: &str, value: u64) {
        until(metric, || self.metric(metric) == value).await;
    }
}

#[tokio::test]
async fn a_receiver_gets_the_same_signed_notification_until_it_answers_2xx() {
    let (dir, receiver) = (tempfile::tempdir().unwrap(), Receiver::start().await);
    let cluster = Cluster::start(dir.path(), &[&receiver]).await;
    let url = format!("{}?team=a", receiver.url());
    let rules = json!({"on.call": {"url": url}});
    cluster.set(KEY, rules).await.unwrap();
    receiver.answer_with(|_, earlier| Some([410, 400, 302, 500, 204][earlier.min(4)]));
    let run_id = cluster.end("a \"quoted\" é").await;
    cluster.reaches("notifications_waiting", 0).await;
    let posts = receiver.posts();
    assert_eq!(posts.len(), 5);
    let (first, id) = (&posts[0], format!("{run_id}_on%2Ecall"));
    assert!(
        posts
            .iter()
            .all(|it| (&it.id, &it.body) == (&id, &first.body))
    );
    assert_eq!(first.target, "/hook?team=a");
    let (body, workflow) = (&first.body, &first.body["data"]["workflow"]);
    assert_eq!(body["type"], "workflow.closed");
    let time = |it: &Value| {
        it.as_str()
            .unwrap()
            .parse::<prost_types::Timestamp>()
            .unwrap()
    };
    assert_eq!(time(&body["timestamp"]), time(&workflow["closeTime"]));
    assert_eq!(body["data"]["namespace"], "default");
    assert_eq!(body["data"]["rule"], "on.call");
    let execution = json!({"workflowId": "a \"quoted\" é", "runId": run_id});
    assert_eq!(workflow["execution"], execution);
    assert_eq!(workflow["status"], "WORKFLOW_EXECUTION_STATUS_TERMINATED");
    assert_eq!(workflow["historyLength"], "3");
    assert_eq!(workflow.get("memo"), None);
    assert_eq!(cluster.metric("notifications_sent_total"), 1);
    assert_eq!(cluster.metric("notifications_failed_total"), 4);
    cluster.node.stop().await;
}

#[tokio::test]
async fn a_rule_without_an_allowed_address_or_a_secret_is_refused() {
    let (dir, receiver) = (tempfile::tempdir().unwrap(), Receiver::start().await);
    let cluster = Cluster::without_secret(dir.path()).await;
    let set = || cluster.set(KEY, json!({"alerts": {"url": receiver.url()}}));
    let refused = set().await.unwrap_err();
    let says = |text| refused.message().contains(text);
    assert!(
        says("alerts.url: ") && says("callback.allowedAddresses"),
        "{refused}"
    );
    let allowed = cluster.set("callback.allowedAddresses", json!([receiver.allowed()]));
    allowed.await.unwrap();
    let refused = set().await.unwrap_err();
    assert!(
        refused.message().contains("--notification-secret-file"),
        "{refused}"
    );
    cluster.set(KEY, json!({})).await.unwrap();
    cluster.give_secret();
    set().await.unwrap();
    cluster.node.stop().await;
}

#[tokio::test]
async fn a_new_leader_without_a_secret_sends_nothing_and_loses_nothing() {
    let (dir, receiver) = (tempfile::tempdir().unwrap(), Receiver::start().await);
    let cluster = Cluster::start(dir.path(), &[&receiver]).await;
    let rules = json!({"alerts": {"url": receiver.url()}});
    cluster.set(KEY, rules).await.unwrap();
    receiver.answer_with(|_, _| Some(503));
    cluster.end("before").await;
    drop(cluster.channel);
    cluster.node.stop().await;
    let cluster = Cluster::without_secret(dir.path()).await;
    receiver.answer_with(|_, _| Some(200));
    cluster.end("after").await;
    until("failures", || cluster.metric("notifications_failed") >= 4).await;
    assert_eq!(cluster.metric("notifications_sent"), 0);
    cluster.give_secret();
    cluster.reaches("notifications_sent", 2).await;
    cluster.reaches("notifications_waiting", 0).await;
    cluster.node.stop().await;
}

#[tokio::test]
async fn receivers_that_fail_or_hang_cost_no_mutation_and_delay_no_other_rule() {
    // More than one mutation drops, and more than all requests in flight.
    const COUNT: u64 = 257;
    let dir = tempfile::tempdir().unwrap();
    let [down, hung, up] =
        futures::join!(Receiver::start(), Receiver::start(), Receiver::start()).into();
    let cluster = Cluster::start(dir.path(), &[&down, &hung, &up]).await;
    down.answer_with(|_, _| Some(503));
    hung.answer_with(|_, _| None);
    let rule = |receiver: &Receiver| json!({"url": receiver.url()});
    let rules = json!({"down": rule(&down), "hung": rule(&hung), "up": rule(&up)});
    let timeout = cluster.set("callback.request.timeout", json!("1h"));
    timeout.await.unwrap();
    cluster.set(KEY, rules).await.unwrap();
    cluster.end_many("w", COUNT).await;
    cluster.reaches("notifications_waiting", 2 * COUNT).await;
    until("a full window", || hung.posts().len() >= 32).await;
    let waiting = r#"notifications_waiting{namespace="default",rule="down"}"#;
    assert_eq!(cluster.metric(waiting), COUNT);
    let (proposals, tried) = (cluster.metric("proposals_total"), down.posts().len());
    until("retries", || down.posts().len() > tried + 20).await;
    assert_eq!(cluster.metric("proposals_total"), proposals);
    assert_eq!(hung.posts().len(), 32);

    // The waiting ones follow a changed URL, and go with a removed rule.
    cluster.set(KEY, json!({"down": rule(&up)})).await.unwrap();
    cluster.reaches("notifications_dropped", COUNT).await;
    cluster.reaches("notifications_waiting", 0).await;
    let ids: BTreeSet<String> = up.posts().into_iter().map(|it| it.id).collect();
    assert_eq!(ids.len() as u64, 2 * COUNT);
    cluster.node.stop().await;
}

#[tokio::test]
async fn notifications_that_are_always_refused_hold_back_no_others() {
    let (dir, receiver) = (tempfile::tempdir().unwrap(), Receiver::start().await);
    let cluster = Cluster::start(dir.path(), &[&receiver]).await;
    let rules = json!({"alerts": {"url": receiver.url()}});
    cluster.set(KEY, rules).await.unwrap();
    receiver.answer_with(|id, earlier| {
        let is_refused = id.starts_with("refused") || id == "late" && earlier == 0;
        Some(if is_refused { 400 } else { 200 })
    });
    cluster.end_many("refused", 20).await;
    cluster.end("late").await;
    cluster.end_many("good", 20).await;
    cluster.reaches("notifications_sent", 21).await;
    cluster.reaches("notifications_waiting", 20).await;
    cluster.node.stop().await;
}
