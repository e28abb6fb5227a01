//! Temporal's file of dynamic configuration, and rate limits.

use crate::operations::LIMIT;
use steadfast_proto::temporal::common::v1::{RetryPolicy, WorkflowExecution, WorkflowType};
use steadfast_proto::temporal::history::v1::history_event::Attributes;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::client::{RawClient, execution, payloads};
use steadfast_tests::cluster::{Cluster, Signal};
use steadfast_tests::command::steadfast;
use steadfast_tests::{Error, wait_for};
use tempfile::NamedTempFile;
use tonic::{Code, Request, Status};

const FILE: &str = "\u{feff}limit.blobSize.error:\r
  - value: 100\r
    constraints: {namespace: small}\r
  - value: 3000000\r
history.defaultWorkflowRetryPolicy:\r
  - value: {MaximumAttempts: 7}\r
    constraints: {namespace: small}\r
system.namespaceMinRetentionLocal:\r
  - value: 1m\r
frontend.enableUpdateWorkflowExecution:\r
  - value: true\r
";

async fn cluster_with(text: &str) -> Result<(Cluster, NamedTempFile), Error> {
    let file = NamedTempFile::new()?;
    std::fs::write(&file, text)?;
    let option = format!("--dynamic-config-file={}", file.path().display());
    let cluster = Cluster::start_with(3, &["--namespace=small", &option]).await?;
    cluster
        .wait_for_log(cluster.leader().await?, "are in force")
        .await?;
    Ok((cluster, file))
}

async fn config(cluster: &Cluster, node: u64, args: &[&str]) -> Result<String, Error> {
    let address = format!("--address={}", cluster.addresses(node).grpc);
    let answer = steadfast(&[&["cluster", "config", &address], args].concat()).await?;
    Ok(answer.succeeded()?.out)
}

fn queue() -> Option<TaskQueue> {
    Some(TaskQueue {
        name: "orders".to_owned(),
        ..Default::default()
    })
}

/// Starts a workflow with an input of this size, and returns its id.
async fn start(
    cluster: &Cluster,
    node: u64,
    namespace: &str,
    bytes: usize,
) -> Result<String, Status> {
    let id = uuid::Uuid::new_v4().to_string();
    let request = wire::StartWorkflowExecutionRequest {
        namespace: namespace.to_owned(),
        workflow_id: id.clone(),
        workflow_type: Some(WorkflowType {
            name: "Order".to_owned(),
        }),
        task_queue: queue(),
        input: Some(payloads(&vec![0; bytes])),
        retry_policy: Some(RetryPolicy::default()),
        request_id: id.clone(),
        ..Default::default()
    };
    let mut service = cluster.service(node).await.unwrap();
    service.start_workflow_execution(request).await.map(|_| id)
}

#[tokio::test]
async fn the_values_of_the_file_hold_by_namespace_and_follow_its_changes() -> Result<(), Error> {
    let (mut cluster, file) = cluster_with(FILE).await?;
    assert_eq!(
        start(&cluster, 1, "small", 200).await.unwrap_err().code(),
        Code::InvalidArgument
    );
    start(&cluster, 2, "default", 2_500_000).await?;
    let id = start(&cluster, 3, "small", 10).await?;
    let client = RawClient::new(&[cluster.addresses(1).grpc.clone()], "small", 1).unwrap();
    let first = client
        .history(execution(&id, ""), LIMIT)
        .await?
        .remove(0)
        .attributes;
    let Some(Attributes::WorkflowExecutionStartedEventAttributes(started)) = first else {
        panic!("{first:?}")
    };
    assert_eq!(started.retry_policy.unwrap().maximum_attempts, 7);
    let brief = wire::RegisterNamespaceRequest {
        namespace: "brief".to_owned(),
        workflow_execution_retention_period: Some(prost_types::Duration {
            seconds: 60,
            nanos: 0,
        }),
        ..Default::default()
    };
    cluster.service(1).await?.register_namespace(brief).await?;
    cluster
        .wait_for_log(1, "frontend.enableUpdateWorkflowExecution has no effect")
        .await?;
    assert_eq!(
        config(&cluster, 1, &["list"])
            .await?
            .matches("(no effect)")
            .count(),
        1
    );

    std::fs::write(&file, "limit.blobSize.error: [")?;
    cluster.signal(1, Signal::HUP)?;
    cluster
        .wait_for_log(1, "the earlier content stays in use")
        .await?;
    config(&cluster, 1, &["set", "limit.memoSize.error", "5000"]).await?;
    std::fs::write(&file, "limit.maxIDLength:\n- value: 255\n")?;
    let leader = cluster.leader().await?;
    cluster.kill(leader)?;
    wait_for(LIMIT, async || {
        match config(&cluster, leader % 3 + 1, &["list"]).await? {
            all if all == "limit.maxIDLength = 255\nlimit.memoSize.error = 5000\n" => Ok(()),
            all => Err(Error::TimedOut(all)),
        }
    })
    .await
}

#[tokio::test]
async fn a_rate_limit_holds_for_one_namespace_on_all_nodes_and_names_its_key() -> Result<(), Error>
{
    let small = "constraints: {namespace: small}";
    let text = format!(
        "frontend.namespaceRPS: [{{value: 0.001, {small}}}]\n\
         frontend.namespaceBurstRatio: [{{value: 3000, {small}}}]\n\
         frontend.namespaceCount: [{{value: 1, {small}}}]\n"
    );
    let (cluster, _file) = cluster_with(&text).await?;
    for node in [1, 2, 3] {
        start(&cluster, node, "small", 0).await?;
    }
    let poll = async |node| {
        let mut request = Request::new(wire::PollActivityTaskQueueRequest {
            namespace: "small".to_owned(),
            task_queue: queue(),
            ..Default::default()
        });
        request.set_timeout(LIMIT);
        cluster
            .service(node)
            .await
            .unwrap()
            .poll_activity_task_queue(request)
            .await
    };
    for node in [1, 2, 3] {
        let refused = start(&cluster, node, "small", 0).await.unwrap_err();
        let text = "namespace rate limit exceeded (frontend.namespaceRPS is 0.001)";
        assert_eq!(
            (refused.code(), refused.message()),
            (Code::ResourceExhausted, text)
        );
        start(&cluster, node, "default", 0).await?;
    }
    // One poll waits although the rate is used up, and the second is one too many.
    let refused = tokio::select! { first = poll(1) => first, second = poll(2) => second };
    assert!(
        refused
            .unwrap_err()
            .message()
            .ends_with("(frontend.namespaceCount is 1)")
    );
    config(&cluster, 1, &["set", "frontend.rps", "0"]).await?;
    let refused = start(&cluster, 1, "default", 0).await.unwrap_err();
    assert_eq!(
        refused.message(),
        "service rate limit exceeded (frontend.rps is 0)"
    );
    config(&cluster, 1, &["unset", "frontend.rps"]).await?;
    Ok(start(&cluster, 1, "default", 0).await.map(drop)?)
}

#[tokio::test]
async fn polls_end_within_the_configured_intervals() -> Result<(), Error> {
    let text = "matching.longPollExpirationInterval:
  - value: 1s
    constraints: {taskQueueName: orders}
history.longPollExpirationInterval:
  - value: 1s
    constraints: {namespace: small}
";
    let (cluster, _file) = cluster_with(text).await?;
    let follower = cluster.leader().await? % 3 + 1;
    let mut service = cluster.service(follower).await?;
    let mut poll = Request::new(wire::PollActivityTaskQueueRequest {
        namespace: "small".to_owned(),
        task_queue: queue(),
        ..Default::default()
    });
    poll.set_timeout(2 * LIMIT);
    // Without the keys, the waits take 60 s and 20 s.
    let polled = tokio::time::timeout(LIMIT, service.poll_activity_task_queue(poll)).await;
    assert!(polled.unwrap()?.get_ref().task_token.is_empty());
    let request = wire::GetWorkflowExecutionHistoryRequest {
        namespace: "small".to_owned(),
        execution: Some(WorkflowExecution {
            workflow_id: start(&cluster, follower, "small", 1).await?,
            run_id: String::new(),
        }),
        wait_new_event: true,
        history_event_filter_type: 2,
        ..Default::default()
    };
    let read = service.get_workflow_execution_history(request);
    let read = tokio::time::timeout(LIMIT * 3 / 8, read).await;
    assert!(!read.unwrap()?.get_ref().next_page_token.is_empty());
    let wrong = ["set", "history.longPollExpirationInterval", "soon"];
    let refusal = config(&cluster, 1, &wrong).await.unwrap_err();
    assert!(
        refusal.to_string().contains("expected a duration"),
        "{refusal}"
    );
    Ok(())
}
