//! Nodes on simulated disks and links, in paused time.

use crate::hardship::{PATIENCE, eventually, start_request};
use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use steadfast::clock::{Clock, RealClock};
use steadfast::node::{Environment, Node, NodeOptions};
use steadfast::telemetry::Page;
use steadfast_proto::internal::raft::v1::frame::Body;
use steadfast_proto::temporal::workflowservice::v1::StartBatchOperationRequest;
use steadfast_proto::temporal::workflowservice::v1::start_batch_operation_request::Operation;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_server::WorkflowService;
use steadfast_raft::transport::memory::MemoryNetwork;
use steadfast_raft::transport::{Frame, LANE_FRAMES, Lane, LinkError, Transport, Wire};
use steadfast_storage::disk::SimulatedDisk;
use steadfast_storage::state::Manifest;
use tokio::time::{sleep, timeout};

fn environment() -> Environment {
    Environment::embedded(Arc::new(RealClock::default())).unwrap()
}

async fn leader(environment: &Environment) -> Node {
    let node = Node::start_with(NodeOptions::embedded(), environment.clone())
        .await
        .unwrap();
    eventually("a leader", async || node.shard().is_leader()).await;
    node
}

async fn start_workflow(node: &Node, number: u32, input_bytes: usize) {
    let request = tonic::Request::new(start_request(number, input_bytes));
    let service = steadfast::api::services(node.shard().clone());
    service.start_workflow_execution(request).await.unwrap();
}

fn metric(node: &Node, name: &str) -> u64 {
    let mut page = Page::default();
    node.shard().render(&mut page);
    steadfast_test_nodes::metric(&page.done(), name)
}

/// A clock that panics once, in the task that reads it next.
#[derive(Debug, Default)]
struct BreakingClock {
    real: RealClock,
    breaks: AtomicBool,
}

impl Clock for BreakingClock {
    fn monotonic(&self) -> Duration {
        assert!(!self.breaks.swap(false, Ordering::Relaxed), "on purpose");
        self.real.monotonic()
    }

    fn wall(&self) -> steadfast_engine::Timestamp {
        self.real.wall()
    }
}

#[tokio::test(start_paused = true)]
async fn a_panic_in_a_loop_of_the_leader_is_counted_and_ends_the_node() {
    let clock = Arc::new(BreakingClock::default());
    let node = leader(&Environment::embedded(clock.clone()).unwrap()).await;
    clock.breaks.store(true, Ordering::Relaxed);
    let reason = timeout(PATIENCE, node.failed()).await.unwrap();
    assert!(reason.contains("has panicked: on purpose"), "{reason}");
    assert_eq!(metric(&node, "steadfast_panics_total"), 1);
    timeout(PATIENCE, node.stop()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_node_whose_disk_is_85_percent_full_serves_and_restarts_while_a_merge_is_due() {
    let (disk, mut environment) = (SimulatedDisk::new(), environment());
    environment.disk = Arc::new(disk.clone());
    environment.sizes.segment_bytes = 64 << 10;
    environment.sizes.merge_min_bytes = 1 << 40;
    let mut node = leader(&environment).await;
    // A small base, so that a new one will be due.
    node.shard().take_mark().await.unwrap();
    for number in 0..50 {
        start_workflow(&node, number, 100_000).await;
    }
    node.shard().take_mark().await.unwrap();
    let used: u64 = disk.files().iter().map(|(_, len)| len).sum();
    disk.set_capacity(used * 100 / 85);
    environment.sizes.merge_min_bytes = 1 << 20;
    for number in 50..53 {
        node.stop().await;
        node = leader(&environment).await;
        let failure = timeout(PATIENCE / 10, node.failed()).await;
        assert!(failure.is_err(), "{failure:?}");
        start_workflow(&node, number, 100).await;
        node.shard().take_mark().await.unwrap();
        assert!(metric(&node, "steadfast_merge_lacking_bytes") > 0);
    }
    disk.set_capacity(2 * used);
    eventually("a merge", async || {
        metric(&node, "steadfast_merges_total") > 0
    })
    .await;
    node.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_refuses_work_has_room_for_what_it_has_accepted() {
    // The overlay of this budget is larger than the whole disk.
    let (disk, mut environment) = (SimulatedDisk::new(), environment());
    environment.disk = Arc::new(disk.clone());
    environment.sizes.mark_every = Duration::from_secs(86_400);
    environment.sizes.segment_bytes = 64 << 10;
    disk.set_capacity(10 << 20);
    let node = leader(&environment).await;
    let service = steadfast::api::services(node.shard().clone());
    let mut accepted = 0;
    let refusal = loop {
        let request = tonic::Request::new(start_request(accepted, 50_000));
        match service.start_workflow_execution(request).await {
            Ok(_) => accepted += 1,
            Err(refusal) => break refusal,
        }
        sleep(Duration::from_millis(100)).await;
    };
    assert_eq!(refusal.message(), "the disk is nearly full");
    assert!(accepted > 80, "{accepted}");
    node.shard().take_mark().await.unwrap();

    disk.set_capacity(disk.files().iter().map(|(_, len)| len).sum::<u64>() * 103 / 100);
    sleep(Duration::from_secs(2)).await;
    assert_eq!(metric(&node, "steadfast_disk_low"), 1);
    let deletion = StartBatchOperationRequest {
        namespace: "default".into(),
        job_id: "free".into(),
        reason: "room".into(),
        visibility_query: "WorkflowId = 'w1'".into(),
        operation: Some(Operation::DeletionOperation(Default::default())),
        ..Default::default()
    };
    let deletion = service.start_batch_operation(tonic::Request::new(deletion));
    deletion.await.unwrap();
    drop(service);
    node.stop().await;
    let node = leader(&environment).await;
    let failure = timeout(PATIENCE / 10, node.failed()).await;
    assert!(failure.is_err(), "{failure:?}");
    node.stop().await;
}

#[tokio::test(start_paused = true)]
async fn large_entries_that_leave_the_state_small_cause_marks_and_purges() {
    let mut environment = environment();
    environment.sizes.mark_every = Duration::from_secs(86_400);
    environment.sizes.mark_bytes = 1 << 20;
    environment.sizes.keep_bytes = 1 << 20;
    environment.sizes.segment_bytes = 256 << 10;
    let node = leader(&environment).await;
    // Each repeat is an entry of the log, but starts nothing.
    let mut request = start_request(1, 100_000);
    request.request_id = "the same".into();
    let service = steadfast::api::services(node.shard().clone());
    for _ in 0..100 {
        let request = tonic::Request::new(request.clone());
        service.start_workflow_execution(request).await.unwrap();
        sleep(Duration::from_millis(100)).await;
    }
    eventually("a short log", async || {
        node.raft().log_bytes_after(0) <= 2 << 20
    })
    .await;
    assert!(node.raft().progress().purged > Some(50));
    let marks = metric(&node, "steadfast_deltas_written_total");
    assert!(marks < 15, "{marks} marks for 10 MB");
    assert_eq!(metric(&node, "steadfast_memory_budget_bytes"), 1 << 30);
    node.stop().await;
}

/// What the snapshot lanes have carried.
#[derive(Debug, Default)]
struct Carried {
    manifests: BTreeSet<Bytes>,
    lanes: u32,
    bytes: u64,
}

/// Its snapshot lanes take two seconds for a chunk, and break at their third.
#[derive(Debug)]
struct BadLink(Arc<dyn Transport>, Arc<Mutex<Carried>>);

impl Transport for BadLink {
    fn connect(&self, address: &str, lane: Lane) -> BoxFuture<'static, Result<Wire, LinkError>> {
        let (connected, carried) = (self.0.connect(address, lane), self.1.clone());
        if lane != Lane::Snapshot {
            return connected;
        }
        Box::pin(async move {
            let Wire {
                sender: far,
                receiver,
            } = connected.await?;
            let (sender, mut frames) = tokio::sync::mpsc::channel::<Frame>(LANE_FRAMES);
            carried.lock().lanes += 1;
            tokio::spawn(async move {
                let mut chunks = 0;
                while let Some(frame) = frames.recv().await {
                    match &frame.body {
                        Some(Body::Offer(offer)) => {
                            carried.lock().manifests.insert(offer.manifest.clone());
                        }
                        Some(Body::Chunk(_)) if chunks == 2 => return,
                        Some(Body::Chunk(chunk)) => {
                            sleep(Duration::from_secs(2)).await;
                            carried.lock().bytes += chunk.bytes.len() as u64;
                            chunks += 1;
                        }
                        _ => {}
                    }
                    far.send(frame).await.ok();
                }
            });
            Ok(Wire { sender, receiver })
        })
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_joins_under_load_over_a_link_that_breaks_and_gets_each_byte_once() {
    let (network, carried) = (MemoryNetwork::default(), Arc::<Mutex<Carried>>::default());
    let (mut first, mut second) = (environment(), environment());
    first.transport = Arc::new(BadLink(network.transport("embedded"), carried.clone()));
    first.sizes.keep_entries = 10;
    first.sizes.mark_every = Duration::from_secs(2);
    first.sizes.merge_min_bytes = 100_000;
    second.transport = network.transport("new");
    let old = leader(&first).await;
    network.listen("embedded", old.raft().inbound());
    let mut started = 0;
    let mut load = async || {
        started += 1;
        assert!(started < 6_000, "the new node does not catch up");
        start_workflow(&old, started, 1_200).await;
        sleep(Duration::from_millis(10)).await;
    };
    while old.raft().progress().purged.is_none() {
        load().await;
    }
    let merges = metric(&old, "steadfast_merges_total");
    let options = NodeOptions {
        node_id: 2,
        advertise_raft_address: "new".into(),
        initial_members: [].into(),
        join: "embedded".into(),
        ..NodeOptions::embedded()
    };
    let new = Node::start_with(options, second).await.unwrap();
    network.listen("new", new.raft().inbound());
    let applied = |node: &Node| node.raft().progress().applied.unwrap_or(0);
    while applied(&new) + 10 < applied(&old) {
        load().await;
    }

    let Carried {
        manifests,
        lanes,
        bytes,
    } = std::mem::take(&mut *carried.lock());
    assert_eq!(manifests.len(), 1, "one snapshot is enough");
    let manifest = Manifest::decode(manifests.first().unwrap()).unwrap();
    assert_eq!(bytes, manifest.files().map(|file| file.len).sum::<u64>());
    assert!(lanes > 2 && metric(&old, "steadfast_merges_total") > merges);
    let index = manifest.position.unwrap().index;
    eventually("the held log is purged", async || {
        old.raft().progress().purged > Some(index)
    })
    .await;
    let digest = |node: &Node| node.shard().store().digests().pop();
    eventually("equal states", async || digest(&old) == digest(&new)).await;
    new.stop().await;
    old.stop().await;
}
