//! A workflow that breaks `apply`, as an operator sees it.

use super::{PATIENCE, start};
use std::sync::Arc;
use steadfast::node::Node;
use steadfast::shard::StateRecord;
use steadfast::telemetry::Page;
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::tables::keys;
use steadfast_engine::{Record, read};
use steadfast_proto::temporal::common::v1::WorkflowType;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use steadfast_storage::state::Record as _;
use tonic::transport::Channel;

/// Sets a counter of the workflow "broken". At its maximum, each change of the run panics.
fn set_counter(node: &Node, value: i64) {
    let run = read::resolve(&node.shard().view(), NamespaceNumber(2), "broken", "");
    let mut run = Box::new((*run.unwrap().unwrap()).clone());
    run.state_transitions = value;
    let key = keys::run_key(&run.run);
    let bytes = steadfast_storage::codec::encode(&Record::Run(run), u64::MAX).unwrap();
    let record = Arc::new(StateRecord::decode(&bytes).unwrap());
    let store = node.shard().store();
    store.merge(vec![(key, Some(record))], store.applied().unwrap());
}

fn queue() -> Option<TaskQueue> {
    Some(TaskQueue {
        name: "q".into(),
        ..TaskQueue::default()
    })
}

/// Returns the workflow id of the next task.
async fn poll(client: &mut WorkflowServiceClient<Channel>) -> String {
    let mut request = tonic::Request::new(wire::PollWorkflowTaskQueueRequest {
        namespace: "default".into(),
        task_queue: queue(),
        ..Default::default()
    });
    request.set_timeout(PATIENCE);
    let task = client
        .poll_workflow_task_queue(request)
        .await
        .unwrap()
        .into_inner();
    task.workflow_execution.unwrap().workflow_id
}

async fn command(node: &Node, args: &[&str]) -> (Option<i32>, String) {
    let mut command = steadfast_test_nodes::without_settings(env!("CARGO_BIN_EXE_steadfast"));
    let address = node.addresses().grpc.to_string();
    command.args(["cluster", "--address", &address]).args(args);
    let output = tokio::process::Command::from(command)
        .output()
        .await
        .unwrap();
    (
        output.status.code(),
        String::from_utf8(output.stdout).unwrap(),
    )
}

fn metrics(node: &Node) -> String {
    let mut page = Page::default();
    node.shard().render(&mut page);
    page.done()
}

#[tokio::test]
async fn a_broken_workflow_is_quarantined_alone_shown_and_released() {
    let dir = tempfile::tempdir().unwrap();
    let (node, channel) = start(dir.path()).await;
    let mut client = WorkflowServiceClient::new(channel);
    for workflow_id in ["broken", "healthy"] {
        let request = wire::StartWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_id: workflow_id.into(),
            workflow_type: Some(WorkflowType { name: "W".into() }),
            task_queue: queue(),
            workflow_task_timeout: Some(prost_types::Duration {
                seconds: 120,
                nanos: 0,
            }),
            ..Default::default()
        };
        client.start_workflow_execution(request).await.unwrap();
    }
    set_counter(&node, i64::MAX);
    assert_eq!(poll(&mut client).await, "healthy");
    assert!(metrics(&node).contains("steadfast_quarantined_executions 1\n"));
    assert!(node.shard().telemetry().panics.get() > 0);
    let (_, listed) = command(&node, &["quarantine", "list"]).await;
    assert!(
        listed.starts_with("workflow \"broken\" of namespace \"default\""),
        "{listed}"
    );
    assert!(listed.ends_with("with overflow\"\n"), "{listed}");
    assert_eq!(command(&node, &["quarantine", "release"]).await.0, Some(2));
    assert_eq!(
        command(&node, &["quarantine", "release", "healthy"])
            .await
            .0,
        Some(1)
    );
    assert_eq!(command(&node, &["health", "--strict"]).await.0, Some(1));

    set_counter(&node, 1);
    assert_eq!(
        command(&node, &["quarantine", "release", "broken"]).await,
        (Some(0), format!("released {listed}"))
    );
    assert_eq!(poll(&mut client).await, "broken");
    assert!(metrics(&node).contains("steadfast_quarantined_executions 0\n"));
    assert_eq!(
        command(&node, &["quarantine", "list", "--output", "json"])
            .await
            .1,
        "{\"executions\":[]}\n"
    );
    node.stop().await;
}
