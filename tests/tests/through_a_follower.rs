//! The answers of a node that does not lead, or that cannot serve.

mod nexus;

use std::time::Duration;
use steadfast_proto::temporal::common::v1::{WorkflowExecution, WorkflowType};
use steadfast_proto::temporal::enums::v1::QueryResultType;
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::query::v1::WorkflowQuery;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use steadfast_tests::cluster::{Cluster, connect};
use steadfast_tests::{Error, wait_for};
use tonic::transport::Channel;
use tonic::{Code, Request};
use tonic_health::ServingStatus;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;

const SERVICE: &str = "temporal.api.workflowservice.v1.WorkflowService";
const PATIENCE: Duration = Duration::from_secs(30);

fn with_timeout<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(PATIENCE);
    request
}

fn queue() -> Option<TaskQueue> {
    Some(TaskQueue {
        name: "queried".to_owned(),
        ..TaskQueue::default()
    })
}

/// Completes the first workflow task without commands, and fails each query with an error that is
/// too long for a header.
async fn fail_queries(mut worker: WorkflowServiceClient<Channel>) -> Result<(), Error> {
    loop {
        let poll = wire::PollWorkflowTaskQueueRequest {
            namespace: "default".to_owned(),
            task_queue: queue(),
            ..Default::default()
        };
        let task = worker.poll_workflow_task_queue(with_timeout(poll)).await?;
        let task = task.into_inner();
        if task.query.is_none() {
            let answer = wire::RespondWorkflowTaskCompletedRequest {
                task_token: task.task_token,
                ..Default::default()
            };
            worker.respond_workflow_task_completed(answer).await?;
            continue;
        }
        let failure = Failure {
            message: "no such table".to_owned(),
            stack_trace: "at query (order.py:7)\n".repeat(20_000),
            ..Failure::default()
        };
        let answer = wire::RespondQueryTaskCompletedRequest {
            task_token: task.task_token,
            completed_type: QueryResultType::Failed.into(),
            error_message: format!("no such table: {}", "order ".repeat(20_000)),
            namespace: "default".to_owned(),
            failure: Some(failure),
            ..Default::default()
        };
        worker.respond_query_task_completed(answer).await?;
        return Ok(());
    }
}

#[tokio::test]
async fn a_failed_query_with_a_long_stack_trace_arrives_and_asks_the_worker_once()
-> Result<(), Error> {
    let cluster = Cluster::start(3).await?;
    let follower = cluster.leader().await? % 3 + 1;
    let mut client = cluster.service(follower).await?;
    let start = wire::StartWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_id: "queried".to_owned(),
        workflow_type: Some(WorkflowType {
            name: "waits".to_owned(),
        }),
        task_queue: queue(),
        request_id: "start".to_owned(),
        ..Default::default()
    };
    client.start_workflow_execution(start).await?;
    let worker = tokio::spawn(fail_queries(cluster.service(follower).await?));
    let query = wire::QueryWorkflowRequest {
        namespace: "default".to_owned(),
        execution: Some(WorkflowExecution {
            workflow_id: "queried".to_owned(),
            run_id: String::new(),
        }),
        query: Some(WorkflowQuery {
            query_type: "state".to_owned(),
            ..WorkflowQuery::default()
        }),
        ..Default::default()
    };
    let failed = client.query_workflow(with_timeout(query)).await.map(drop);
    let status = failed.expect_err("the query failed");
    assert_eq!(status.code(), Code::InvalidArgument, "{status:?}");
    assert!(status.message().starts_with("no such table: order"));
    worker
        .await
        .map_err(|error| Error::Program(error.to_string()))?
}

/// Waits until a node reports this status. A node that has just been started may not listen yet.
async fn until(cluster: &Cluster, node: u64, wanted: ServingStatus) -> Result<(), Error> {
    wait_for(PATIENCE, async || {
        if let Ok(channel) = connect(&cluster.addresses(node).grpc).await {
            let request = HealthCheckRequest {
                service: SERVICE.to_owned(),
            };
            let answer = HealthClient::new(channel).check(request).await?;
            if answer.get_ref().status == wanted as i32 {
                return Ok(());
            }
        }
        Err(Error::TimedOut(format!("node {node} is not {wanted:?}")))
    })
    .await
}

#[tokio::test]
async fn the_health_service_says_when_a_node_is_cut_off_from_the_majority() -> Result<(), Error> {
    let mut cluster = Cluster::start(3).await?;
    for node in cluster.ids() {
        until(&cluster, node, ServingStatus::Serving).await?;
    }
    let leader = cluster.leader().await?;
    let (second, third) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    cluster.kill(second)?;
    cluster.kill(third)?;
    until(&cluster, leader, ServingStatus::NotServing).await?;
    cluster.restart(second)?;
    until(&cluster, leader, ServingStatus::Serving).await
}

#[tokio::test]
async fn the_health_service_says_when_a_new_node_has_the_state() -> Result<(), Error> {
    let mut cluster = Cluster::start(1).await?;
    cluster.kill(1)?;
    // The new node gets the state from the only member, which does not run.
    cluster.join(2, 1)?;
    until(&cluster, 2, ServingStatus::NotServing).await?;
    cluster.restart(1)?;
    until(&cluster, 2, ServingStatus::Serving).await?;
    let count = wire::CountWorkflowExecutionsRequest {
        namespace: "default".to_owned(),
        ..Default::default()
    };
    let mut client = cluster.service(2).await?;
    client
        .count_workflow_executions(with_timeout(count))
        .await?;
    Ok(())
}
