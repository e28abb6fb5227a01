//! What callers see when the leader is killed or stopped by SIGTERM. A call in progress ends with a
//! code that official SDKs retry, a retried call has one effect, and a planned stop causes no
//! errors.

use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use steadfast_proto::temporal::common::v1::{WorkflowExecution, WorkflowType};
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::history::v1::history_event::Attributes;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use steadfast_tests::client::Client;
use steadfast_tests::cluster::{Cluster, connect};
use steadfast_tests::{Error, io};
use tonic::transport::Channel;
use tonic::{Code, Request, Status};

const SENDERS: usize = 24;
const WORKFLOW: &str = "leader-loss";
/// A call that takes longer hangs.
const DEADLINE: Duration = Duration::from_secs(15);

/// The results of all senders.
#[derive(Debug, Default)]
struct Seen {
    acknowledged: AtomicUsize,
    /// The errors of failed calls.
    failures: Mutex<Vec<String>>,
    stop: AtomicBool,
}

impl Seen {
    fn failures(&self) -> Vec<String> {
        self.failures.lock().clone()
    }
}

fn execution() -> Option<WorkflowExecution> {
    Some(WorkflowExecution {
        workflow_id: WORKFLOW.to_owned(),
        run_id: String::new(),
    })
}

fn start_request(workflow_id: &str) -> wire::StartWorkflowExecutionRequest {
    wire::StartWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_id: workflow_id.to_owned(),
        workflow_type: Some(WorkflowType {
            name: "waits".to_owned(),
        }),
        task_queue: Some(TaskQueue {
            name: "nobody-polls".to_owned(),
            ..TaskQueue::default()
        }),
        identity: "test".to_owned(),
        request_id: uuid::Uuid::new_v4().to_string(),
        ..wire::StartWorkflowExecutionRequest::default()
    }
}

fn with_timeout<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(DEADLINE);
    request
}

async fn service(addresses: &[String], turn: usize) -> Option<WorkflowServiceClient<Channel>> {
    let channel = connect(&addresses[turn % addresses.len()]).await.ok()?;
    Some(WorkflowServiceClient::new(channel))
}

/// Returns whether each official SDK retries this error. Codes for hanging calls and for bugs do not
/// count.
fn is_retryable(status: &Status, of_dead_node: bool) -> bool {
    match status.code() {
        Code::Unavailable => true,
        // The client library reports these codes when a connection breaks during a call.
        Code::Unknown | Code::Cancelled | Code::Internal => of_dead_node,
        _ => false,
    }
}

/// Sends signals with numbered names. Repeats each until it is acknowledged, with the same request
/// id.
async fn send_signals(
    sender: usize,
    addresses: Vec<String>,
    dead: usize,
    seen: Arc<Seen>,
) -> Vec<String> {
    let mut sent = Vec::new();
    let mut turn = sender;
    while !seen.stop.load(Ordering::Relaxed) {
        let name = format!("{sender}-{}", sent.len());
        let request = wire::SignalWorkflowExecutionRequest {
            namespace: "default".to_owned(),
            workflow_execution: execution(),
            signal_name: name.clone(),
            identity: "test".to_owned(),
            request_id: uuid::Uuid::new_v4().to_string(),
            ..wire::SignalWorkflowExecutionRequest::default()
        };
        loop {
            let asked = turn % addresses.len();
            let Some(mut client) = service(&addresses, turn).await else {
                turn += 1;
                continue;
            };
            match client
                .signal_workflow_execution(with_timeout(request.clone()))
                .await
            {
                Ok(_) => break,
                Err(status) => {
                    assert!(
                        is_retryable(&status, asked == dead),
                        "node {asked}: {status:?}"
                    );
                    seen.failures.lock().push(format!(
                        "node {asked}: {:?}: {}",
                        status.code(),
                        status.message()
                    ));
                    turn += 1;
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
            }
        }
        seen.acknowledged.fetch_add(1, Ordering::Relaxed);
        sent.push(name);
    }
    sent
}

async fn wait_for_acknowledged(seen: &Seen, more: usize) {
    let goal = seen.acknowledged.load(Ordering::Relaxed) + more;
    for _ in 0..6_000 {
        if seen.acknowledged.load(Ordering::Relaxed) >= goal {
            return;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("no progress: {seen:?}");
}

/// Limits the kills until one of them meets a call.
const KILLS_MAX: usize = 5;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_call_in_flight_when_the_leader_dies_ends_and_its_retry_has_one_effect()
-> Result<(), Error> {
    for _ in 0..KILLS_MAX {
        if kill_the_leader_under_load().await? {
            return Ok(());
        }
    }
    panic!("no call was in flight at the kills: the test shows nothing")
}

/// Returns whether a call was in flight when the leader was killed.
async fn kill_the_leader_under_load() -> Result<bool, Error> {
    let mut cluster = Cluster::start(3).await?;
    let ids = cluster.ids();
    let addresses: Vec<String> = ids
        .iter()
        .map(|id| cluster.addresses(*id).grpc.clone())
        .collect();
    let all: Vec<&str> = addresses.iter().map(String::as_str).collect();
    let client = Client::new(&all);
    let leader = cluster.leader().await?;
    let dead = ids.iter().position(|id| *id == leader).unwrap_or_default();
    let start = start_request(WORKFLOW);
    let run_id = client
        .service()
        .await?
        .start_workflow_execution(with_timeout(start.clone()))
        .await?
        .into_inner()
        .run_id;
    let seen = Arc::new(Seen::default());
    let senders: Vec<_> = (0..SENDERS)
        .map(|sender| tokio::spawn(send_signals(sender, addresses.clone(), dead, seen.clone())))
        .collect();
    wait_for_acknowledged(&seen, 200).await;
    cluster.kill(leader)?;
    wait_for_acknowledged(&seen, 200).await;
    seen.stop.store(true, Ordering::Relaxed);
    let mut sent = Vec::new();
    for sender in senders {
        sent.extend(
            sender
                .await
                .map_err(|error| Error::Program(error.to_string()))?,
        );
    }
    let new_leader = cluster.leader().await?;
    assert_ne!(new_leader, leader);
    let again = connect(&cluster.addresses(new_leader).grpc).await?;
    let again = WorkflowServiceClient::new(again)
        .start_workflow_execution(with_timeout(start))
        .await?;
    assert_eq!(
        again.into_inner().run_id,
        run_id,
        "the same request id starts nothing new"
    );
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for event in client.history(WORKFLOW, &run_id).await? {
        if let Some(Attributes::WorkflowExecutionSignaledEventAttributes(signal)) = event.attributes
        {
            *counts.entry(signal.signal_name).or_default() += 1;
        }
    }
    let lost: Vec<_> = sent
        .iter()
        .filter(|name| !counts.contains_key(*name))
        .collect();
    assert!(lost.is_empty(), "acknowledged and lost: {lost:?}");
    let twice: Vec<_> = counts.iter().filter(|(_, count)| **count > 1).collect();
    assert!(twice.is_empty(), "one call, two effects: {twice:?}");
    Ok(!seen.failures().is_empty())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_planned_stop_of_the_leader_costs_nobody_an_error() -> Result<(), Error> {
    let mut cluster = Cluster::start(3).await?;
    let leader = cluster.leader().await?;
    let others: Vec<String> = cluster
        .ids()
        .into_iter()
        .filter(|id| *id != leader)
        .map(|id| cluster.addresses(id).grpc.clone())
        .collect();
    let stays: Vec<&str> = others.iter().map(String::as_str).collect();
    let client = Client::new(&stays);
    let run_id = client
        .service()
        .await?
        .start_workflow_execution(with_timeout(start_request(WORKFLOW)))
        .await?
        .into_inner()
        .run_id;
    let poll = tokio::spawn(poll_of(cluster.addresses(leader).grpc.clone()));
    let seen = Arc::new(Seen::default());
    let senders: Vec<_> = (0..SENDERS)
        .map(|sender| {
            tokio::spawn(send_signals(
                sender,
                others.clone(),
                usize::MAX,
                seen.clone(),
            ))
        })
        .collect();
    wait_for_acknowledged(&seen, 200).await;
    let status = cluster.stop(leader).await?;
    assert_eq!(status.code(), Some(0), "a clean stop");
    let printed = cluster.output(leader);
    assert!(!printed.contains("ERROR"), "{printed}");
    wait_for_acknowledged(&seen, 200).await;
    seen.stop.store(true, Ordering::Relaxed);
    let mut sent = 0;
    for sender in senders {
        sent += sender
            .await
            .map_err(|error| Error::Program(error.to_string()))?
            .len();
    }
    assert_eq!(
        seen.failures(),
        Vec::<String>::new(),
        "calls through the nodes that stay wait for the new leader"
    );
    let answer = poll
        .await
        .map_err(|error| Error::Program(error.to_string()))??;
    assert!(
        answer.task_token.is_empty(),
        "the open poll ends with an empty answer"
    );
    let signals = client
        .history(WORKFLOW, &run_id)
        .await?
        .iter()
        .filter(|event| event.event_type() == EventType::WorkflowExecutionSignaled)
        .count();
    assert_eq!(signals, sent);
    Ok(())
}

async fn poll_of(address: String) -> Result<wire::PollActivityTaskQueueResponse, Error> {
    let mut client = WorkflowServiceClient::new(connect(&address).await?);
    let mut request = Request::new(wire::PollActivityTaskQueueRequest {
        namespace: "default".to_owned(),
        task_queue: Some(TaskQueue {
            name: "nothing-comes".to_owned(),
            ..TaskQueue::default()
        }),
        identity: "test".to_owned(),
        ..wire::PollActivityTaskQueueRequest::default()
    });
    request.set_timeout(Duration::from_secs(60));
    Ok(client.poll_activity_task_queue(request).await?.into_inner())
}

/// Returns the files that marks have written, and the manifest that lists them. A mark that is not
/// in the manifest yet is taken again at the next start, and the one after it half a minute later.
fn files_of_marks(cluster: &Cluster) -> Result<(BTreeSet<String>, Vec<u8>), Error> {
    let dir = cluster.data_dir(1).join("state");
    let manifest = std::fs::read(dir.join("MANIFEST")).unwrap_or_default();
    let files = std::fs::read_dir(dir).map_err(io("the state"))?;
    let names = files.flatten().map(|file| file.file_name());
    let names = names.map(|name| name.to_string_lossy().into_owned());
    let written = names.filter(|name| name.starts_with("base-") || name.starts_with("delta-"));
    Ok((written.collect(), manifest))
}

/// Marks are usually half a minute apart, which is longer than each of these processes runs. Without
/// a mark, each start replays the whole log.
#[tokio::test]
async fn a_node_that_is_killed_again_and_again_takes_marks() -> Result<(), Error> {
    let mut cluster = Cluster::start(1).await?;
    let address = cluster.addresses(1).grpc.clone();
    for round in 0..3 {
        let (files, manifest) = files_of_marks(&cluster)?;
        let client = Client::new(&[&address]);
        let request = start_request(&format!("round-{round}"));
        let mut service = client.service().await?;
        service
            .start_workflow_execution(with_timeout(request))
            .await?;
        let deadline = Instant::now() + DEADLINE;
        loop {
            let (files_now, manifest_now) = files_of_marks(&cluster)?;
            if files_now != files && manifest_now != manifest {
                break;
            }
            assert!(Instant::now() < deadline, "no mark in round {round}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        cluster.kill(1)?;
        cluster.restart(1)?;
        cluster.wait_ready(1).await?;
    }
    Ok(())
}
