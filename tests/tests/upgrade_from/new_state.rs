//! State that the first engine version does not know: an activity with tagged fields, a worker
//! that shut down by its instance key, and a workflow task that was lost with a node.

use crate::stored_data::journey::{BY_HAND, CLOSED, Journey, QUEUE, Workers, result_of};
use crate::upgrade_from::LIMIT;
use std::time::Duration;
use steadfast_net::http_get::get;
use steadfast_proto::temporal::workflowservice::v1::ShutdownWorkerRequest;
use steadfast_sdk::client::payloads;
use steadfast_sdk::{Client, RawWorker, StartOptions};
use steadfast_tests::cluster::Cluster;
use tokio::time::{Instant, sleep};

/// The queue of the workflow task that is lost.
const LOST: &str = "lost";
/// Longer than any wait here, so that a task which comes again has not waited for its time-out.
const TASK_TIMEOUT: Duration = Duration::from_secs(120);
/// The open runs, with their results.
const RESULTS: [(&str, &str); 3] = [("beating", "10"), ("left", "went"), ("lost", "went")];

async fn start(client: &Client, id: &str, queue: &str, step: &str) {
    let options = StartOptions::new(id, queue).task_timeout(TASK_TIMEOUT);
    let steps = vec![step.to_owned()];
    client.start(Journey::RUN, steps, options).await.unwrap();
}

/// Writes the state. Returns the token of an activity that sent a heartbeat.
pub(crate) async fn write(cluster: &mut Cluster, client: &Client) -> Vec<u8> {
    start(client, "beating", QUEUE, "pay-by-hand:9").await;
    let mut hand = RawWorker::new(client.raw(), 0, BY_HAND, None);
    let task = hand.poll_activity_task().await.unwrap().unwrap();
    let token = task.task_token;
    let beaten = hand.heartbeat(token.clone(), Some(payloads(b"half")));
    beaten.await.unwrap();
    shut_a_worker_down(client).await;
    lose_a_workflow_task(cluster, client).await;
    token.to_vec()
}

/// A worker takes a run to its sticky queue and shuts down.
async fn shut_a_worker_down(client: &Client) {
    start(client, "left", CLOSED, "wait").await;
    let sticky = "sticky-queue-of-left";
    let mut leaving = RawWorker::new(client.raw(), 0, CLOSED, Some(sticky));
    let task = leaving.poll_workflow_task().await.unwrap().unwrap();
    let completed = leaving.complete_workflow_task(task.token(), Vec::new());
    completed.await.unwrap();
    let request = ShutdownWorkerRequest {
        namespace: "default".to_owned(),
        identity: client.raw().identity().to_owned(),
        worker_instance_key: "leaving".to_owned(),
        task_queue: CLOSED.to_owned(),
        sticky_task_queue: sticky.to_owned(),
        ..Default::default()
    };
    let mut service = client.raw().service(0);
    service.shutdown_worker(request).await.unwrap();
}

/// Kills the node that delivered a workflow task, and waits until the leader has failed the task.
async fn lose_a_workflow_task(cluster: &mut Cluster, client: &Client) {
    let leader = cluster.leader().await.unwrap();
    let victim = leader % 3 + 1;
    start(client, "lost", LOST, "wait").await;
    let address = usize::try_from(victim - 1).unwrap();
    let mut holder = RawWorker::new(client.raw(), address, LOST, None);
    let task = holder.poll_workflow_task().await.unwrap();
    assert!(task.is_some(), "the task of {LOST} is handed out");
    cluster.kill(victim).unwrap();
    let deadline = Instant::now() + LIMIT;
    let http = &cluster.addresses(leader).http;
    loop {
        let (_, page) = get(http, "/metrics", LIMIT).await.unwrap();
        let page = String::from_utf8(page).unwrap();
        let applied = |kind| page.contains(&format!("mutations_total{{kind=\"{kind}\"}}"));
        assert!(applied("shutdown_worker_instance"), "{page}");
        if applied("fail_lost_workflow_task") {
            break;
        }
        assert!(Instant::now() < deadline, "the lost task is not noticed");
        sleep(Duration::from_millis(200)).await;
    }
    cluster.restart(victim).unwrap();
    cluster.wait_ready(victim).await.unwrap();
}

/// Finishes the runs with ordinary workers.
pub(crate) async fn finish(client: &Client, token: Vec<u8>) {
    let activity = client.activity_by_token(token);
    activity.complete(10_u64).await.unwrap();
    let workers = Workers::on(client, &[CLOSED, LOST]);
    for (id, result) in RESULTS {
        let run = client.workflow::<Journey, Vec<String>>(id);
        if result == "went" {
            run.signal(Journey::GO, ()).await.unwrap();
        }
        assert_eq!(result_of(client, id).await, [result], "{id}");
    }
    workers.stop().await;
}
