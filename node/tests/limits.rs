//! A node gives waiting polls only the activities that have a place, and shows its limits.

use crate::parts::options::options;
use serde_json::{Value, json};
use std::time::Duration;
use steadfast::node::Node;
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_proto::internal::admin::v1::admin_service_client::AdminServiceClient;
use steadfast_proto::temporal::common::v1::{
    ActivityType, Priority, WorkflowExecution, WorkflowType,
};
use steadfast_proto::temporal::query::v1::WorkflowQuery;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use steadfast_server::telemetry::Page;
use tokio::task::JoinSet;
use tonic::transport::Channel;

struct Cluster {
    node: Node,
    client: WorkflowServiceClient<Channel>,
    admin: AdminServiceClient<Channel>,
    polls: JoinSet<wire::PollActivityTaskQueueResponse>,
    _dir: tempfile::TempDir,
}

fn queue() -> Option<TaskQueue> {
    Some(TaskQueue {
        name: "q".into(),
        ..TaskQueue::default()
    })
}

fn key(fairness_key: &str) -> Option<Priority> {
    Some(Priority {
        fairness_key: fairness_key.into(),
        ..Priority::default()
    })
}

impl Cluster {
    async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let node = Node::start(options(dir.path())).await.unwrap();
        node.lead().await.unwrap();
        let channel = Channel::from_shared(format!("http://{}", node.addresses().grpc));
        let channel = channel.unwrap().connect().await.unwrap();
        Self {
            node,
            client: WorkflowServiceClient::new(channel.clone()),
            admin: AdminServiceClient::new(channel),
            polls: JoinSet::new(),
            _dir: dir,
        }
    }

    async fn set(&mut self, key: &str, value: Value) {
        let (key, value) = (key.to_owned(), Some(value.to_string()));
        let set = self
            .admin
            .set_config(admin::SetConfigRequest { key, value });
        set.await.unwrap();
    }

    /// The first letter of the id is the fairness key.
    async fn start_activity(&mut self, id: &str) {
        let request = wire::StartActivityExecutionRequest {
            namespace: "default".into(),
            activity_id: id.into(),
            activity_type: Some(ActivityType { name: "a".into() }),
            task_queue: queue(),
            start_to_close_timeout: Duration::from_secs(600).try_into().ok(),
            priority: key(&id[..1]),
            ..Default::default()
        };
        self.client.start_activity_execution(request).await.unwrap();
    }

    fn poll(&mut self, count: usize) {
        for mut client in vec![self.client.clone(); count] {
            let request = wire::PollActivityTaskQueueRequest {
                namespace: "default".into(),
                task_queue: queue(),
                ..Default::default()
            };
            let mut request = tonic::Request::new(request);
            request.set_timeout(Duration::from_secs(70));
            let poll = async move { client.poll_activity_task_queue(request).await };
            self.polls.spawn(async { poll.await.unwrap().into_inner() });
        }
    }

    /// Returns the tasks of the next answers, and requires that the other polls then rest.
    async fn tasks(&mut self, ids: &[&str]) -> Vec<wire::PollActivityTaskQueueResponse> {
        let mut tasks = Vec::new();
        for _ in ids {
            tasks.push(self.polls.join_next().await.unwrap().unwrap());
        }
        tasks.sort_by_key(|task| task.activity_id.clone());
        let found: Vec<_> = tasks.iter().map(|task| &*task.activity_id).collect();
        assert_eq!(found, ids);
        // A leader that proposed claims without end would never be idle.
        let rests = async {
            loop {
                let load = self.node.shard().load().unwrap();
                if !load.busy && load.polls.values().sum::<usize>() == self.polls.len() {
                    break;
                }
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        let rested = tokio::time::timeout(Duration::from_secs(30), rests).await;
        rested.unwrap();
        tasks
    }

    async fn complete(&mut self, task: &wire::PollActivityTaskQueueResponse) {
        let request = wire::RespondActivityTaskCompletedRequest {
            namespace: "default".into(),
            task_token: task.task_token.clone(),
            ..Default::default()
        };
        let completed = self.client.respond_activity_task_completed(request);
        completed.await.unwrap();
    }

    fn assert_metrics(&self, labels: &str, running: u64, waiting: u64) {
        let mut page = Page::default();
        self.node.shard().render(&mut page);
        let page = page.done();
        for (name, count) in [("running", running), ("waiting", waiting)] {
            let line = format!("steadfast_limit_{name}{{namespace=\"default\",{labels}}} {count}");
            assert!(page.lines().any(|it| it == line), "{line}\n{page}");
        }
    }
}

#[tokio::test]
async fn polls_wait_for_a_place_and_a_full_key_holds_back_no_other() {
    const KEY: &str = "steadfast.queueConcurrency";
    let mut cluster = Cluster::start().await;
    cluster.set(KEY, json!({"q": {"running": 2}})).await;
    for id in ["a1", "a2", "a3", "a4", "a5", "a6", "b1", "b2"] {
        cluster.start_activity(id).await;
    }
    cluster.poll(9);
    let first = cluster.tasks(&["a1", "a2"]).await;
    cluster.assert_metrics(r#"work="activity",rule="q""#, 2, 6);
    cluster.complete(&first[0]).await;
    cluster.tasks(&["a3"]).await;
    let limit = json!({"q": {"running": 3, "perFairnessKey": 2}});
    cluster.set(KEY, limit).await;
    cluster.tasks(&["b1"]).await;
    cluster.set(KEY, json!({"q": {"perFairnessKey": 2}})).await;
    cluster.tasks(&["b2"]).await;
    cluster.complete(&first[1]).await;
    cluster.tasks(&["a4"]).await;
    cluster.set(KEY, json!({})).await;
    cluster.tasks(&["a5", "a6"]).await;
    assert_eq!(cluster.node.shard().load().unwrap().polls[""], 1);
}

#[tokio::test]
async fn a_waiting_run_shows_its_turn_and_refuses_a_query() {
    let mut cluster = Cluster::start().await;
    let rules = json!({"sync": {"per": "fairnessKey", "running": 1}});
    cluster.set("steadfast.workflowLimits", rules).await;
    for id in ["1", "2", "3"] {
        let request = wire::StartWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_id: id.into(),
            workflow_type: Some(WorkflowType { name: "w".into() }),
            task_queue: queue(),
            priority: key("customer-7"),
            ..Default::default()
        };
        let started = cluster.client.start_workflow_execution(request);
        started.await.unwrap();
    }
    cluster.assert_metrics(r#"work="workflow",rule="sync""#, 1, 2);
    let request = admin::DescribeLimitsRequest {
        namespace: "default".into(),
        workflow_id: "3".into(),
        run_id: String::new(),
    };
    let described = cluster.admin.describe_limits(request).await.unwrap();
    let wait = described.into_inner().waiting_run.unwrap();
    assert_eq!((&*wait.key, wait.running, wait.ahead), ("customer-7", 1, 1));
    let request = wire::QueryWorkflowRequest {
        namespace: "default".into(),
        execution: Some(WorkflowExecution {
            workflow_id: "3".into(),
            run_id: String::new(),
        }),
        query: Some(WorkflowQuery {
            query_type: "state".into(),
            ..Default::default()
        }),
        ..Default::default()
    };
    let refusal = cluster.client.query_workflow(request).await.unwrap_err();
    assert_eq!(refusal.code(), tonic::Code::FailedPrecondition);
    assert!(refusal.message().contains("the rule sync"), "{refusal}");
}
