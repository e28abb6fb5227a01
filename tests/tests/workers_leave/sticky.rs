//! A worker leaves while it caches a workflow. Another worker must answer the workflow's next task
//! and query, without a wait for the time-out of the first worker's sticky queue.

use super::{PATIENCE, POLL, TASK_TIMEOUT_SECONDS, poll_queue, queue, start};
use std::time::Duration;
use steadfast_net::http_get::get;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::enums::v1::{EventType, QueryResultType, TaskQueueKind};
use steadfast_proto::temporal::query::v1::WorkflowQuery;
use steadfast_proto::temporal::taskqueue::v1::{StickyExecutionAttributes, TaskQueue};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::program::Program;
use steadfast_tests::{Error, client, sdk};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tonic::Request;
use tonic::transport::Channel;

type Client = WorkflowServiceClient<Channel>;

const WORKFLOW: &str = "cached";
const STICKY: &str = "sticky queue of the first worker";
/// The server gives up a sticky queue that had no poll for 10 s.
const WITHOUT_POLLS: Duration = Duration::from_secs(11);

fn sticky() -> Option<TaskQueue> {
    Some(TaskQueue {
        name: STICKY.to_owned(),
        kind: TaskQueueKind::Sticky.into(),
        normal_name: queue().unwrap_or_default().name,
    })
}

fn execution() -> Option<WorkflowExecution> {
    Some(WorkflowExecution {
        workflow_id: WORKFLOW.to_owned(),
        run_id: String::new(),
    })
}

/// Completes a workflow task. The workflow goes on, and stays in the first worker's cache.
async fn complete(client: &mut Client, task_token: prost::bytes::Bytes) -> Result<(), Error> {
    let request = wire::RespondWorkflowTaskCompletedRequest {
        namespace: "default".to_owned(),
        task_token,
        sticky_attributes: Some(StickyExecutionAttributes {
            worker_task_queue: sticky(),
            schedule_to_start_timeout: Some(prost_types::Duration {
                seconds: TASK_TIMEOUT_SECONDS,
                nanos: 0,
            }),
        }),
        ..Default::default()
    };
    client.respond_workflow_task_completed(request).await?;
    Ok(())
}

async fn signal(client: &mut Client) -> Result<(), Error> {
    let request = wire::SignalWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_execution: execution(),
        signal_name: "go on".to_owned(),
        ..Default::default()
    };
    client.signal_workflow_execution(request).await?;
    Ok(())
}

/// Starts a workflow. The first worker answers two tasks, the second from its sticky queue, and has
/// no open poll afterwards.
async fn start_cached(cluster: &Cluster) -> Result<Client, Error> {
    start(cluster, 1, WORKFLOW).await?;
    let mut client = cluster.service(1).await?;
    let task = poll_queue(client.clone(), queue(), "first").await?;
    complete(&mut client, task.task_token).await?;
    signal(&mut client).await?;
    let task = poll_queue(client.clone(), sticky(), "first").await?;
    complete(&mut client, task.task_token).await?;
    Ok(client)
}

/// Polls the normal queue as the second worker.
async fn poll_second(client: &Client) -> Result<wire::PollWorkflowTaskQueueResponse, Error> {
    timeout(PATIENCE, poll_queue(client.clone(), queue(), "second"))
        .await
        .map_err(|_| Error::TimedOut("the first worker's sticky queue keeps its work".to_owned()))?
}

fn send_query(client: &Client) -> JoinHandle<Result<(), Error>> {
    let mut client = client.clone();
    let mut request = Request::new(wire::QueryWorkflowRequest {
        namespace: "default".to_owned(),
        execution: execution(),
        query: Some(WorkflowQuery {
            query_type: "state".to_owned(),
            ..WorkflowQuery::default()
        }),
        ..Default::default()
    });
    request.set_timeout(POLL);
    tokio::spawn(async move {
        client.query_workflow(request).await?;
        Ok(())
    })
}

/// Waits until the server has a query that no worker has answered.
async fn wait_for_query(cluster: &Cluster) -> Result<(), Error> {
    let http = &cluster.addresses(1).http;
    loop {
        let page = get(http, "/metrics", PATIENCE).await;
        let (_, page) = page.map_err(steadfast_tests::io("metrics"))?;
        let page = String::from_utf8_lossy(&page);
        if page
            .lines()
            .any(|line| line == "steadfast_queries_waiting 1")
        {
            return Ok(());
        }
        sleep(Duration::from_millis(20)).await;
    }
}

/// Answers a query as the second worker, and checks that its caller gets the answer.
async fn answer(client: &mut Client, query: JoinHandle<Result<(), Error>>) -> Result<(), Error> {
    let task = poll_second(client).await?;
    assert_eq!(task.query.unwrap_or_default().query_type, "state");
    let answer = wire::RespondQueryTaskCompletedRequest {
        namespace: "default".to_owned(),
        task_token: task.task_token,
        completed_type: QueryResultType::Answered.into(),
        ..Default::default()
    };
    client.respond_query_task_completed(answer).await?;
    query
        .await
        .map_err(|error| Error::Program(error.to_string()))?
}

#[tokio::test]
async fn a_query_on_the_sticky_queue_of_a_worker_that_shuts_down_goes_to_another_worker()
-> Result<(), Error> {
    let cluster = Cluster::start(1).await?;
    let mut client = start_cached(&cluster).await?;
    let query = send_query(&client);
    wait_for_query(&cluster).await?;
    let shutdown = wire::ShutdownWorkerRequest {
        namespace: "default".to_owned(),
        sticky_task_queue: STICKY.to_owned(),
        ..Default::default()
    };
    client.shutdown_worker(shutdown).await?;
    answer(&mut client, query).await
}

#[tokio::test]
async fn a_sticky_queue_without_a_poll_for_ten_seconds_keeps_no_query_and_no_workflow_task()
-> Result<(), Error> {
    let cluster = Cluster::start(1).await?;
    let mut client = start_cached(&cluster).await?;
    sleep(WITHOUT_POLLS).await;
    let query = send_query(&client);
    answer(&mut client, query).await?;
    signal(&mut client).await?;
    let task = poll_second(&client).await?;
    assert_eq!(
        task.workflow_execution.unwrap_or_default().workflow_id,
        WORKFLOW
    );
    let client = client::Client::new(&[&cluster.addresses(1).grpc]);
    let history = client.history(WORKFLOW, "").await?;
    let mut types = history.iter().map(|event| event.event_type());
    assert!(types.all(|event| event != EventType::WorkflowTaskTimedOut));
    Ok(())
}

/// The official Python SDK replaces a worker by one with another build id. Its program checks that
/// cached workflows answer at once, and that a replay shows the build id of the first run.
#[tokio::test]
async fn the_next_worker_answers_cached_workflows_at_once_and_replays_their_build_ids()
-> Result<(), Error> {
    let cluster = Cluster::start(3).await?;
    let mut command = sdk::python("next_worker.py")?;
    command.args(["--address", &cluster.addresses(2).grpc]);
    let mut program = Program::start("next_worker", &mut command)?;
    program.wait_for_line("DONE", 3 * PATIENCE).await?;
    Ok(())
}
