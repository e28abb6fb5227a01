//! Callbacks over HTTP and paused workflows, on nodes whose leader is killed.

use super::LIMIT;
use axum::http::{HeaderMap, StatusCode};
use steadfast_proto::temporal::common::v1::WorkflowType;
use steadfast_proto::temporal::enums::v1::{CallbackState, WorkflowExecutionStatus};
use steadfast_proto::temporal::query::v1::WorkflowQuery;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::client::execution;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::receiver::Receiver;
use steadfast_tests::{Error, wait_for};
use tonic::Code;

fn start_request(receiver: &Receiver) -> wire::StartWorkflowExecutionRequest {
    wire::StartWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_id: "order".into(),
        workflow_type: Some(WorkflowType { name: "W".into() }),
        task_queue: Some(TaskQueue {
            name: "q".into(),
            ..Default::default()
        }),
        completion_callbacks: vec![receiver.callback()],
        ..Default::default()
    }
}

async fn wait_for_state(cluster: &Cluster, state: CallbackState) -> Result<(), Error> {
    wait_for(LIMIT, async || {
        let mut service = cluster.service(cluster.leader().await?).await?;
        let request = wire::DescribeWorkflowExecutionRequest {
            namespace: "default".into(),
            execution: Some(execution("order", "")),
        };
        match service.describe_workflow_execution(request).await {
            Ok(answer) if answer.get_ref().callbacks[0].state() == state => Ok(()),
            other => Err(Error::TimedOut(format!("{state:?}: {other:?}"))),
        }
    })
    .await
}

async fn assert_is_paused(cluster: &Cluster, node: u64) -> Result<(), Error> {
    let mut service = cluster.service(node).await?;
    let query = wire::QueryWorkflowRequest {
        namespace: "default".into(),
        execution: Some(execution("order", "")),
        query: Some(WorkflowQuery {
            query_type: "state".into(),
            ..Default::default()
        }),
        ..Default::default()
    };
    let rejected = service
        .query_workflow(query)
        .await?
        .into_inner()
        .query_rejected;
    assert_eq!(rejected.unwrap().status(), WorkflowExecutionStatus::Paused);
    for (query, expected) in [
        ("ExecutionStatus = 'Paused'", 1),
        ("ExecutionStatus = 'Running'", 0),
        ("TemporalPauseInfo = 'Workflow:order'", 1),
    ] {
        let request = wire::CountWorkflowExecutionsRequest {
            namespace: "default".into(),
            query: query.into(),
        };
        let counted = service.count_workflow_executions(request).await?;
        assert_eq!(counted.get_ref().count, expected, "{query}");
    }
    Ok(())
}

#[tokio::test]
async fn the_next_leader_delivers_the_callback_of_a_paused_workflow_that_was_terminated()
-> Result<(), Error> {
    let receiver = Receiver::start("127.0.0.1:0", StatusCode::SERVICE_UNAVAILABLE).await?;
    let allowed = format!("callback.allowedAddresses={}", receiver.allowed());
    let (set, pauses) = (
        "--dynamic-config-value",
        "frontend.WorkflowPauseEnabled=true",
    );
    let mut cluster = Cluster::start_with(3, &[set, &allowed, set, pauses]).await?;
    let leader = cluster.leader().await?;
    let mut service = cluster.service(leader).await?;

    let other = Receiver::start("127.0.0.1:0", StatusCode::SERVICE_UNAVAILABLE).await?;
    let refused = start_request(&other);
    let refused = service.start_workflow_execution(refused).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument, "{refused}");
    let start = start_request(&receiver);
    service.start_workflow_execution(start).await?;
    let pause = wire::PauseWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_id: "order".into(),
        ..Default::default()
    };
    service.pause_workflow_execution(pause).await?;
    assert_is_paused(&cluster, leader).await?;
    wait_for_state(&cluster, CallbackState::Standby).await?;

    let terminate = wire::TerminateWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_execution: Some(execution("order", "")),
        ..Default::default()
    };
    service.terminate_workflow_execution(terminate).await?;
    wait_for_state(&cluster, CallbackState::BackingOff).await?;
    cluster.kill(leader)?;
    *receiver.state.lock() = (StatusCode::OK, HeaderMap::new());
    wait_for_state(&cluster, CallbackState::Succeeded).await?;
    let headers = receiver.state.lock().1.clone();
    assert_eq!(headers["nexus-operation-state"], "failed");
    assert_eq!(headers["x-order"], "17");
    Ok(())
}
