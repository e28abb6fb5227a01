//! What operators have stored: values for one namespace or task queue, a pause, and API keys.

use super::journey::{Journey, result_of};
use super::objects::until;
use super::record::{start, start_with};
use super::{LIMIT, Status};
use std::time::Duration;
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::client::{ConnectOptions, Service};
use steadfast_sdk::{Client, Priority, RawWorker, StartOptions};
use steadfast_tests::cluster::Cluster;
use steadfast_tests::command::steadfast_until_done;
use steadfast_tests::sdk_settings::create_certificates;
use steadfast_tests::{Error, wait_for};
use tonic::Code;

/// Only the first queue is fair.
const QUEUES: [&str; 2] = ["fair", "unfair"];
/// The fairness keys of the tasks that wait in each queue, the oldest first.
const TENANTS: [&str; 4] = ["big", "big", "big", "small"];

async fn run(address: &str, command: &[&str]) -> String {
    let command = [command, &["--address", address]].concat();
    let answer = steadfast_until_done(&command, LIMIT).await.unwrap();
    answer.out.trim().to_owned()
}

pub(super) async fn set(address: &str, key: &str, value: &str) {
    run(address, &["cluster", "config", "set", key, value]).await;
}

/// Returns a valid API key and a revoked one.
pub(super) async fn create(client: &Client, address: &str) -> [String; 2] {
    let of_namespace = r#"[{"value": true, "constraints": {"namespace": "default"}}]"#;
    set(address, "frontend.WorkflowPauseEnabled", of_namespace).await;
    let of_queue = r#"[{"value": true, "constraints": {"taskQueueName": "fair"}}]"#;
    set(address, "matching.enableFairness", of_queue).await;
    for queue in QUEUES {
        for (number, tenant) in TENANTS.into_iter().enumerate() {
            let priority = Priority {
                fairness_key: tenant.to_owned(),
                ..Priority::default()
            };
            let options = StartOptions::new(format!("{queue}-{number}-{tenant}"), queue);
            start_with(client, options.priority(priority), &["wait"]).await;
        }
    }
    let paused = start(client, "paused", &["wait"]).await;
    let waits = async || last_events(client).await[0] == EventType::WorkflowTaskCompleted;
    until("the workflow waits", waits).await;
    assert_eq!(pause(client, "default").await, Code::Ok);
    paused.signal(Journey::GO, ()).await.unwrap();
    let create = [
        "key",
        "create",
        "--owner=reader",
        "--role=default:read",
        "--days=0",
    ];
    let keys = [run(address, &create).await, run(address, &create).await];
    run(address, &["key", "revoke", &keys[1]]).await;
    keys
}

/// Checks that the values apply only where they should, and that the pause has held. A worker must
/// serve the paused workflow's queue.
pub(super) async fn finish(client: &Client) {
    for queue in QUEUES {
        let mut worker = RawWorker::new(client.raw(), 0, queue, None);
        let mut overtakes = false;
        for _ in 1..TENANTS.len() {
            let task = worker.poll_workflow_task().await.unwrap().unwrap();
            overtakes |= task.workflow_id().ends_with("small");
        }
        assert_eq!(overtakes, queue == "fair", "{queue}");
    }
    assert_eq!(pause(client, "other").await, Code::Unimplemented);
    let paused = client.workflow::<Journey, Vec<String>>("paused");
    assert_eq!(paused.describe().await.unwrap().status(), Status::Paused);
    let held = [
        EventType::WorkflowExecutionSignaled,
        EventType::WorkflowExecutionPaused,
    ];
    assert_eq!(last_events(client).await[..2], held);
    // The namespace still allows a pause, and the workflow has one already.
    assert_eq!(pause(client, "default").await, Code::FailedPrecondition);
    let request = wire::UnpauseWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_id: "paused".into(),
        ..Default::default()
    };
    let mut service = client.raw().service(0);
    service.unpause_workflow_execution(request).await.unwrap();
    assert_eq!(result_of(client, "paused").await, ["went"]);
}

async fn pause(client: &Client, namespace: &str) -> Code {
    let request = wire::PauseWorkflowExecutionRequest {
        namespace: namespace.into(),
        workflow_id: "paused".into(),
        request_id: uuid::Uuid::new_v4().to_string(),
        ..Default::default()
    };
    let answer = client
        .raw()
        .service(0)
        .pause_workflow_execution(request)
        .await;
    answer.map_or_else(|status| status.code(), |_| Code::Ok)
}

/// Returns the events of the paused workflow, the newest first.
async fn last_events(client: &Client) -> Vec<EventType> {
    let run = client.workflow::<Journey, Vec<String>>("paused");
    let events = run.history().await.unwrap();
    events
        .iter()
        .rev()
        .map(|event| event.event_type())
        .collect()
}

/// Restarts the nodes with access control, and checks that only the valid key works.
pub(super) async fn check_keys(cluster: &mut Cluster, [valid, revoked]: &[String; 2]) {
    let address = cluster.addresses(1).grpc.clone();
    let listed = run(&address, &["key", "list"]).await;
    let counts = ["valid for ever", "revoked at"].map(|end| listed.matches(end).count());
    assert_eq!(counts, [1, 1], "{listed}");
    let certs = cluster.folder().join("certs");
    create_certificates(&certs).await.unwrap();
    let tls = format!("--tls-dir={}/127.0.0.1", certs.display());
    for id in cluster.ids() {
        cluster.set_options(id, &[&tls, "--allow-plaintext=clients", "--access-control"]);
    }
    cluster.restart_all(Duration::ZERO).await.unwrap();
    cluster.wait_ready(1).await.unwrap();
    for (key, expected) in [(valid, Code::Ok), (revoked, Code::PermissionDenied)] {
        let mut options = ConnectOptions::default();
        options.api_key = Some(key.clone());
        let mut service = Service::new(options.connection(&address).unwrap());
        let request = wire::DescribeNamespaceRequest {
            namespace: "default".into(),
            ..Default::default()
        };
        let ask = async || match service.describe_namespace(request.clone()).await {
            Err(status) if status.code() == Code::Unavailable => {
                Err(Error::TimedOut(status.to_string()))
            }
            answer => Ok(answer.map_or_else(|status| status.code(), |_| Code::Ok)),
        };
        assert_eq!(wait_for(LIMIT, ask).await.unwrap(), expected);
    }
}
