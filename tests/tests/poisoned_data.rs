//! Opens data directories that a request has made unusable for the release 009cb33.
//! `tests/sdk/python/poison.py` has recorded them.

use std::time::Duration;
use steadfast_proto::internal::admin::v1::{DigestRequest, TakeMarkRequest};
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::workflowservice::v1::DescribeNamespaceRequest;
use steadfast_tests::client::Client;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::command::steadfast_until_done;
use steadfast_tests::{Error, wait_for};
use tempfile::TempDir;

/// Enough for any step on a slow machine.
const LIMIT: Duration = Duration::from_secs(90);

async fn count(cluster: &Cluster, workflow_id: &str, kind: EventType) -> usize {
    let client = Client::new(&[&cluster.addresses(1).grpc]);
    let events = client.history(workflow_id, "").await.unwrap();
    events
        .iter()
        .filter(|event| event.event_type() == kind)
        .count()
}

/// Opens a directory, writes its state to files, kills the node, and raises the engine version.
async fn open(name: &str) -> (Cluster, TempDir) {
    let data = tempfile::tempdir().unwrap();
    let file = format!(
        "{}/tests/poisoned_data/{name}.tar.gz",
        env!("CARGO_MANIFEST_DIR")
    );
    let tar = std::process::Command::new("tar")
        .args(["-xzf", &file, "-C"])
        .arg(data.path())
        .status();
    assert!(tar.unwrap().success());
    let mut cluster = Cluster::reopen(data.path().to_owned()).await.unwrap();
    let address = cluster.addresses(1).grpc.clone();
    let mut admin = cluster.admin(1).await.unwrap();
    let mark = admin
        .take_mark(TakeMarkRequest {})
        .await
        .unwrap()
        .into_inner()
        .index;
    let is_written = async || {
        let digests = admin
            .digest(DigestRequest {})
            .await
            .unwrap()
            .into_inner()
            .digests;
        digests
            .iter()
            .any(|digest| digest.index >= mark)
            .then_some(())
            .ok_or(Error::TimedOut("the mark".into()))
    };
    wait_for(LIMIT, is_written).await.unwrap();
    cluster.restart_all(Duration::ZERO).await.unwrap();
    cluster.wait_ready(1).await.unwrap();
    // Its task token names the run's number, so the replay must have given the same numbers.
    assert_eq!(
        count(&cluster, "after", EventType::WorkflowTaskCompleted).await,
        1
    );
    assert_eq!(count(&cluster, "before", EventType::TimerFired).await, 0);
    let raise = ["cluster", "raise-engine-version", "--address", &address];
    steadfast_until_done(&raise, LIMIT).await.unwrap();
    let has_fired = async || match count(&cluster, "before", EventType::TimerFired).await {
        1 => Ok(()),
        fired => Err(Error::TimedOut(format!("{fired} timers have fired"))),
    };
    wait_for(LIMIT, has_fired).await.unwrap();
    (cluster, data)
}

#[tokio::test]
async fn a_reset_that_wrote_20_megabytes_is_there() {
    let (cluster, _data) = open("large_batch").await;
    assert_eq!(
        count(&cluster, "poison", EventType::WorkflowTaskFailed).await,
        1
    );
    assert_eq!(
        count(&cluster, "poison", EventType::WorkflowExecutionSignaled).await,
        200
    );
}

#[tokio::test]
async fn a_namespace_of_18_megabytes_is_there() {
    let (cluster, _data) = open("large_namespace").await;
    let mut service = cluster
        .service(1)
        .await
        .unwrap()
        .max_decoding_message_size(usize::MAX);
    let request = DescribeNamespaceRequest {
        namespace: "large".into(),
        ..Default::default()
    };
    let described = service
        .describe_namespace(request)
        .await
        .unwrap()
        .into_inner();
    assert_eq!(described.namespace_info.unwrap().data.len(), 18);
}

#[tokio::test]
async fn a_workflow_with_a_chain_of_99_failures_continues() {
    let (cluster, _data) = open("deep_failure").await;
    assert_eq!(
        count(&cluster, "poison", EventType::ActivityTaskFailed).await,
        1
    );
    assert_eq!(
        count(&cluster, "poison", EventType::WorkflowTaskScheduled).await,
        3
    );
}
