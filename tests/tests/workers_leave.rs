//! A worker or a node disappears while tasks are on their way. No task may wait for its time-out.

mod sticky;

use std::time::Duration;
use steadfast_proto::temporal::common::v1::WorkflowType;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use steadfast_tests::Error;
use steadfast_tests::cluster::Cluster;
use tokio::time::timeout;
use tonic::Request;
use tonic::transport::Channel;

/// Longer than any test here, so that a task that arrives has not waited for its time-out.
const TASK_TIMEOUT_SECONDS: i64 = 120;
const POLL: Duration = Duration::from_secs(70);
const PATIENCE: Duration = Duration::from_secs(40);

fn queue() -> Option<TaskQueue> {
    Some(TaskQueue {
        name: "workers-leave".to_owned(),
        ..TaskQueue::default()
    })
}

async fn start(cluster: &Cluster, node: u64, workflow_id: &str) -> Result<(), Error> {
    let request = wire::StartWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_id: workflow_id.to_owned(),
        workflow_type: Some(WorkflowType {
            name: "waits".to_owned(),
        }),
        task_queue: queue(),
        workflow_task_timeout: Some(prost_types::Duration {
            seconds: TASK_TIMEOUT_SECONDS,
            nanos: 0,
        }),
        request_id: workflow_id.to_owned(),
        ..Default::default()
    };
    let mut client = cluster.service(node).await?;
    client.start_workflow_execution(request).await?;
    Ok(())
}

async fn poll(
    client: WorkflowServiceClient<Channel>,
    instance_key: &str,
) -> Result<wire::PollWorkflowTaskQueueResponse, Error> {
    poll_queue(client, queue(), instance_key).await
}

async fn poll_queue(
    mut client: WorkflowServiceClient<Channel>,
    task_queue: Option<TaskQueue>,
    instance_key: &str,
) -> Result<wire::PollWorkflowTaskQueueResponse, Error> {
    let mut request = Request::new(wire::PollWorkflowTaskQueueRequest {
        namespace: "default".to_owned(),
        task_queue,
        identity: instance_key.to_owned(),
        worker_instance_key: instance_key.to_owned(),
        ..Default::default()
    });
    request.set_timeout(POLL);
    Ok(client.poll_workflow_task_queue(request).await?.into_inner())
}

/// The node that delivered the first task dies. The task must be given out again through another
/// node.
async fn task_of_a_dead_node_comes_again(leader_dies: bool) -> Result<(), Error> {
    let mut cluster = Cluster::start(3).await?;
    let leader = cluster.leader().await?;
    let follower = leader % 3 + 1;
    let other = follower % 3 + 1;
    let victim = if leader_dies { leader } else { follower };
    start(&cluster, other, "lost").await?;
    let first = poll(cluster.service(victim).await?, "first").await?;
    assert_eq!(first.attempt, 1);
    cluster.kill(victim)?;
    let again = poll(cluster.service(other).await?, "second");
    let again = timeout(PATIENCE, again)
        .await
        .map_err(|_| Error::TimedOut("the task did not come again".to_owned()))??;
    let execution = again.workflow_execution.unwrap_or_default();
    assert_eq!(execution.workflow_id, "lost");
    assert_ne!(again.task_token, first.task_token);
    assert!(again.started_event_id > first.started_event_id || again.attempt > first.attempt);
    let late = wire::RespondWorkflowTaskCompletedRequest {
        namespace: "default".to_owned(),
        task_token: first.task_token,
        ..Default::default()
    };
    let mut client = cluster.service(other).await?;
    let refused = client.respond_workflow_task_completed(late).await;
    let code = refused.map_or_else(|status| status.code(), |_| tonic::Code::Ok);
    assert_eq!(code, tonic::Code::NotFound, "two workers have one attempt");
    Ok(())
}

#[tokio::test]
async fn a_workflow_task_of_a_dead_follower_is_handed_out_again_before_its_time_out()
-> Result<(), Error> {
    task_of_a_dead_node_comes_again(false).await
}

#[tokio::test]
async fn a_workflow_task_of_a_dead_leader_is_handed_out_again_before_its_time_out()
-> Result<(), Error> {
    task_of_a_dead_node_comes_again(true).await
}

#[tokio::test]
async fn the_polls_of_a_worker_that_shuts_down_end_on_every_node() -> Result<(), Error> {
    let cluster = Cluster::start(3).await?;
    let mut polls = Vec::new();
    for node in cluster.ids() {
        polls.push(tokio::spawn(poll(cluster.service(node).await?, "leaves")));
    }
    let stays = tokio::spawn(poll(cluster.service(1).await?, "stays"));
    let mut client = cluster.service(2).await?;
    // Wait until the worker's polls are there.
    loop {
        let described = client
            .describe_task_queue(wire::DescribeTaskQueueRequest {
                namespace: "default".to_owned(),
                task_queue: queue(),
                task_queue_type: 1,
                ..Default::default()
            })
            .await?;
        if described.get_ref().pollers.len() == 2 {
            break;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    client
        .shutdown_worker(wire::ShutdownWorkerRequest {
            namespace: "default".to_owned(),
            identity: "leaves".to_owned(),
            worker_instance_key: "leaves".to_owned(),
            task_queue: "workers-leave".to_owned(),
            ..Default::default()
        })
        .await?;
    for poll in polls {
        let ended = timeout(PATIENCE, poll).await;
        let ended = ended.map_err(|_| Error::TimedOut("a poll goes on".to_owned()))?;
        let answer = ended.map_err(|error| Error::Program(error.to_string()))??;
        assert!(answer.task_token.is_empty());
    }
    // The task goes to the remaining worker, and only that worker is listed.
    start(&cluster, 3, "stays").await?;
    let task = stays
        .await
        .map_err(|error| Error::Program(error.to_string()))??;
    assert!(!task.task_token.is_empty());
    Ok(())
}

/// SDKs repeat a broken poll after their shutdown, and the process ends only with its answer.
#[tokio::test]
async fn a_repeated_poll_of_a_worker_that_has_shut_down_ends_after_a_restart() -> Result<(), Error>
{
    let mut cluster = Cluster::start(1).await?;
    let shutdown = wire::ShutdownWorkerRequest {
        namespace: "default".to_owned(),
        worker_instance_key: "leaves".to_owned(),
        ..Default::default()
    };
    cluster.service(1).await?.shutdown_worker(shutdown).await?;
    // After a mark, the restart does not apply the shutdown again.
    let mark = steadfast_proto::internal::admin::v1::TakeMarkRequest {};
    cluster.admin(1).await?.take_mark(mark).await?;
    cluster.restart_all(Duration::ZERO).await?;
    cluster.wait_ready(1).await?;
    let ended = timeout(PATIENCE, poll(cluster.service(1).await?, "leaves")).await;
    let answer = ended.map_err(|_| Error::TimedOut("the poll goes on".to_owned()))??;
    assert!(answer.task_token.is_empty());
    Ok(())
}
