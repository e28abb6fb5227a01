//! Tests the purging of the log, and followers that catch up from a snapshot.

use crate::cluster::{PATIENCE, eventually, leader, three};
use crate::memory::Memory;
use crate::replicate::propose_all;
use steadfast_raft::RaftNode;
use tokio::time::timeout;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_was_away_too_long_catches_up_by_the_files_it_lacks() {
    let mut nodes = three(|options| options.keep_entries = 50).await;
    let first = leader(&nodes).await;
    let away = (first + 1) % 3;
    let last = propose_all(&nodes[first], 0..1000).await;
    // The follower already has the first files, so they must not be sent again.
    for node in &nodes {
        node.applied(last).await;
        node.machine.mark();
    }
    nodes[away].kill().await;
    let last = propose_all(&nodes[first], 1000..2000).await;
    let mark = nodes[first].machine.mark().unwrap();
    nodes[first]
        .node
        .snapshot_durable(mark.index)
        .await
        .unwrap();
    let purged = eventually("the log is purged", async || {
        nodes[first]
            .node
            .progress()
            .purged
            .filter(|purged| *purged >= 1500)
    })
    .await;
    assert!(purged <= mark.index - 50, "entries for a restart are kept");

    let node = nodes.remove(away).restart().await;
    node.applied(last).await;
    assert_eq!(node.values().len(), 2000);
    let received = node.machine.durable.lock().unwrap().received;
    let all: usize = node.values().iter().map(|value| value.len() + 4).sum();
    assert!(received > 0, "no snapshot was needed");
    assert!(
        received < all * 3 / 4,
        "{received} of {all} bytes: files it had were sent"
    );
    // The follower then receives normal entries again.
    nodes.push(node);
    let first = leader(&nodes).await;
    let last = propose_all(&nodes[first], 2000..2100).await;
    for node in &nodes {
        node.applied(last).await;
        assert_eq!(node.values().len(), 2100);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_log_is_not_purged_beyond_what_is_durable() {
    let nodes = three(|options| options.keep_entries = 0).await;
    let first = leader(&nodes).await;
    propose_all(&nodes[first], 0..1500).await;
    let mark = nodes[first].machine.mark().unwrap();
    propose_all(&nodes[first], 1500..3000).await;
    nodes[first]
        .node
        .snapshot_durable(mark.index)
        .await
        .unwrap();
    eventually("the log is purged", async || {
        nodes[first]
            .node
            .progress()
            .purged
            .filter(|purged| *purged == mark.index)
    })
    .await;
    propose_all(&nodes[first], 3000..3100).await;
    assert_eq!(nodes[first].node.progress().purged, Some(mark.index));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_snapshot_ends_who_sends_it_and_not_who_receives_it() {
    let mut nodes = three(|options| options.keep_entries = 0).await;
    let first = leader(&nodes).await;
    let away = (first + 1) % 3;
    nodes[away].kill().await;
    let last = propose_all(&nodes[first], 0..2000).await;
    for at in [first, (first + 2) % 3] {
        nodes[at].applied(last).await;
        let mark = nodes[at].machine.mark().unwrap();
        nodes[at].node.snapshot_durable(mark.index).await.unwrap();
    }
    eventually("the log is purged", async || {
        nodes[first].node.progress().purged
    })
    .await;
    nodes[first].machine.damage();

    let node = nodes.remove(away).restart().await;
    let sender = &nodes[if first > away { first - 1 } else { first }];
    let reason = timeout(PATIENCE, sender.node.stopped()).await;
    let reason = reason.expect("it ends in time");
    assert!(reason.contains("is damaged"), "{reason}");
    // Stops the damaged node, as its process would do. The other node then leads and has intact
    // files.
    sender.kill().await;
    node.applied(last).await;
    assert_eq!(node.values().len(), 2000);
}

/// Proposes 200 entries of 1,000 bytes, and returns the last index.
async fn propose_200_kb(node: &RaftNode) -> u64 {
    let mut last = 0;
    for _ in 0..200 {
        last = node.propose(&[7; 1000]).await.unwrap();
    }
    last
}

#[tokio::test(start_paused = true)]
async fn each_node_keeps_only_so_many_bytes_behind_its_snapshot() {
    let memory = Memory::three(11, |options| options.keep_bytes = 100_000).await;
    let last = propose_200_kb(&memory.leader(None).await.node).await;
    for node in &memory.nodes {
        node.applied(last).await;
        let mark = node.machine.mark().unwrap();
        node.node.snapshot_durable(mark.index).await.unwrap();
        eventually("the log is purged", async || node.node.progress().purged).await;
        let kept = node.node.log_bytes_after(0);
        assert!((1..=100_000).contains(&kept), "{kept} bytes are kept");
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_receives_a_snapshot_shows_its_progress_and_delays_a_purge_by_bytes() {
    let memory = Memory::three(12, |options| {
        options.keep_bytes = 20_000;
        options.snapshot_rate = 20 << 10;
    })
    .await;
    let first = memory.leader(None).await;
    let away = memory.follower(first.node.id());
    memory.isolate(away.node.id());
    propose_200_kb(&first.node).await;
    propose_200_kb(&first.node).await;
    let sent = first.machine.mark().unwrap().index;
    first.node.snapshot_durable(sent).await.unwrap();
    eventually("the log is purged", async || first.node.progress().purged).await;
    memory.network.heal();
    let progress = eventually("a part has arrived", async || {
        away.node.receiving().filter(|now| now.received_bytes > 0)
    })
    .await;
    assert_eq!(progress.needed_bytes, 400 * (4 + 1000));
    assert!(progress.received_bytes < progress.needed_bytes);

    let last = propose_200_kb(&first.node).await;
    let newer = first.machine.mark().unwrap().index;
    first.node.snapshot_durable(newer).await.unwrap();
    eventually("the held log is purged", async || {
        first.node.progress().purged.filter(|purged| *purged > sent)
    })
    .await;
    away.applied(last).await;
    let received = away.machine.durable.lock().unwrap().received;
    assert_eq!(received, 400 * (4 + 1000), "one snapshot is enough");
    assert_eq!(away.node.receiving(), None);
}
