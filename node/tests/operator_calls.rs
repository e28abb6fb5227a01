//! Tests the calls that operators make with the command line.

mod quarantine;

use crate::parts::options;
use options::options;
use std::time::Duration;
use steadfast::node::Node;
use steadfast_proto::temporal::enums::v1::{ReplicationState, WorkerStatus};
use steadfast_proto::temporal::replication::v1::NamespaceReplicationConfig;
use steadfast_proto::temporal::worker::v1::WorkerHeartbeat;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use tonic::Code;
use tonic::codec::CompressionEncoding;
use tonic::transport::Channel;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;

/// Long enough for a slow machine.
const PATIENCE: Duration = Duration::from_secs(20);

async fn start(dir: &std::path::Path) -> (Node, Channel) {
    let node = Node::start(options(dir)).await.unwrap();
    let address = format!("http://{}", node.addresses().grpc);
    let channel = Channel::from_shared(address).unwrap();
    (node, channel.connect().await.unwrap())
}

/// `temporal operator cluster health` compresses its requests.
#[tokio::test]
async fn a_client_that_compresses_hears_that_the_cluster_is_healthy() {
    let dir = tempfile::tempdir().unwrap();
    let (node, channel) = start(dir.path()).await;
    let mut client = HealthClient::new(channel)
        .send_compressed(CompressionEncoding::Gzip)
        .accept_compressed(CompressionEncoding::Gzip);
    let request = HealthCheckRequest {
        service: "temporal.api.workflowservice.v1.WorkflowService".into(),
    };
    // The node serves as soon as it has elected itself.
    let mut told = client.watch(request.clone()).await.unwrap().into_inner();
    let serves = async {
        while told.message().await.unwrap().unwrap().status() != ServingStatus::Serving {}
    };
    tokio::time::timeout(PATIENCE, serves).await.unwrap();
    let answer = client.check(request).await.unwrap().into_inner();
    assert_eq!(answer.status(), ServingStatus::Serving);
    node.stop().await;
}

/// Clusters do not replicate to each other, so these requests cannot do anything.
#[tokio::test]
async fn a_namespace_is_neither_promoted_nor_handed_over() {
    let dir = tempfile::tempdir().unwrap();
    let (node, channel) = start(dir.path()).await;
    let mut client = WorkflowServiceClient::new(channel);
    let promotion = wire::UpdateNamespaceRequest {
        namespace: "default".into(),
        promote_namespace: true,
        ..Default::default()
    };
    let handover = wire::UpdateNamespaceRequest {
        namespace: "default".into(),
        replication_config: Some(NamespaceReplicationConfig {
            state: ReplicationState::Handover.into(),
            ..Default::default()
        }),
        ..Default::default()
    };
    for (request, text) in [
        (promotion, "global namespace is not enabled on this cluster"),
        (handover, "Handover can only be set for global namespace"),
    ] {
        let refused = client.update_namespace(request).await.unwrap_err();
        assert_eq!(refused.code(), Code::InvalidArgument);
        assert!(refused.message().starts_with(text), "{refused:?}");
    }
    node.stop().await;
}

/// `temporal worker list` and `temporal worker describe` use these calls.
#[tokio::test]
async fn a_worker_that_sends_heartbeats_is_listed_until_it_shuts_down() {
    let dir = tempfile::tempdir().unwrap();
    let (node, channel) = start(dir.path()).await;
    let mut client = WorkflowServiceClient::new(channel);
    let heartbeat = |status: WorkerStatus| WorkerHeartbeat {
        worker_instance_key: "one".into(),
        task_queue: "orders".into(),
        status: status.into(),
        ..Default::default()
    };
    let record = wire::RecordWorkerHeartbeatRequest {
        namespace: "default".into(),
        worker_heartbeat: vec![heartbeat(WorkerStatus::Running)],
        ..Default::default()
    };
    client.record_worker_heartbeat(record).await.unwrap();
    let list = wire::ListWorkersRequest {
        namespace: "default".into(),
        query: "TaskQueue = 'orders' AND Status = 'Running'".into(),
        ..Default::default()
    };
    let listed = client
        .list_workers(list.clone())
        .await
        .unwrap()
        .into_inner();
    assert_eq!(listed.workers.len(), 1);
    assert_eq!(listed.workers[0].worker_instance_key, "one");
    let shutdown = wire::ShutdownWorkerRequest {
        namespace: "default".into(),
        worker_instance_key: "one".into(),
        worker_heartbeat: Some(heartbeat(WorkerStatus::Shutdown)),
        ..Default::default()
    };
    client.shutdown_worker(shutdown).await.unwrap();
    let listed = client.list_workers(list).await.unwrap().into_inner();
    assert!(listed.workers.is_empty(), "{listed:?}");
    let describe = wire::DescribeWorkerRequest {
        namespace: "default".into(),
        worker_instance_key: "one".into(),
    };
    let gone = client.describe_worker(describe).await.unwrap_err();
    assert_eq!(gone.code(), Code::NotFound);
    node.stop().await;
}
