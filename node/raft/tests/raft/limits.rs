//! Tests what happens at the limits of queues, lanes, time-outs and the held log.

use crate::cluster::eventually;
use crate::memory::{Memory, MemoryNode, name};
use futures::future::join_all;
use futures::{FutureExt, StreamExt};
use std::time::Duration;
use steadfast_raft::{LOG_READERS_MAX, Lane, MAX_PROPOSAL_BYTES, ProposeError, ReadError, Timing};
use tokio::time::timeout;

/// The limit of waiting proposals, and of waiting readers.
const QUEUE: usize = 8_192;
const MINUTE: Duration = Duration::from_secs(60);

#[tokio::test(start_paused = true)]
async fn the_largest_entry_and_those_behind_it_cross_a_slow_link() {
    let memory = Memory::voters(3, Duration::from_millis(1), 1, |_| {}).await;
    let leader = &memory.leader(None).await.node;
    let sizes = [1 << 20, 2 << 20, 1, MAX_PROPOSAL_BYTES, 1];
    let proposed = sizes.map(|bytes| leader.propose(&vec![7; bytes]));
    let outcomes = timeout(MINUTE, join_all(proposed)).await.unwrap();
    assert!(outcomes.iter().all(Result::is_ok), "{outcomes:?}");
}

#[tokio::test(start_paused = true)]
async fn a_full_queue_refuses_the_next_proposal_or_reader_and_serves_the_others() {
    let memory = Memory::voters(1, Duration::ZERO, 2, |_| {}).await;
    let leader = &memory.leader(None).await.node;
    leader.propose(b"first").await.unwrap();
    let proposed: Vec<_> = (0..QUEUE).map(|_| leader.propose(b"x")).collect();
    assert_eq!(leader.propose(b"x").await, Err(ProposeError::Full));
    for proposed in proposed {
        proposed.await.unwrap();
    }
    let mut readers: Vec<_> = (0..QUEUE).map(|_| leader.read_index().boxed()).collect();
    assert!(
        readers
            .iter_mut()
            .all(|reader| reader.now_or_never().is_none())
    );
    assert_eq!(leader.read_index().await, Err(ReadError::Full));
    for reader in readers {
        reader.await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_lane_beyond_the_limit_is_closed() {
    let memory = Memory::voters(1, Duration::ZERO, 3, |_| {}).await;
    let transport = memory.network.transport("peer");
    let mut lanes = Vec::new();
    for _ in 0..=256 {
        lanes.push(transport.connect(&name(1), Lane::Control).await.unwrap());
    }
    assert!(!lanes[255].sender.is_closed() && lanes[256].sender.is_closed());
    assert!(lanes[256].receiver.next().await.is_none());
}

/// Writes enough entries for a purge, and returns the index of their mark.
async fn write_and_mark(leader: &MemoryNode) -> u64 {
    let outcomes = join_all((0..1_500).map(|_| leader.node.propose(&[7; 150]))).await;
    assert!(outcomes.iter().all(Result::is_ok));
    leader.machine.mark().unwrap().index
}

/// Returns a cluster whose leader holds its log for a slow snapshot, and the leader's newest mark.
async fn holding() -> (Memory, u64) {
    let memory = Memory::three(4, |options| {
        options.timing = Timing::of_heartbeat(Duration::from_millis(500));
        options.keep_entries = 10;
        options.snapshot_rate = 4 << 10;
    })
    .await;
    let leader = memory.leader(None).await;
    let away = memory.follower(leader.node.id());
    memory.isolate(away.node.id());
    leader
        .node
        .snapshot_durable(write_and_mark(leader).await)
        .await
        .unwrap();
    eventually("a purge", async || leader.node.progress().purged).await;
    memory.network.heal();
    let received = || away.machine.durable.lock().unwrap().received;
    eventually("a chunk", async || (received() > 0).then_some(())).await;
    let mark = write_and_mark(leader).await;
    assert!(
        timeout(MINUTE / 10, leader.node.snapshot_durable(mark))
            .await
            .is_err()
    );
    (memory, mark)
}

#[tokio::test(start_paused = true)]
async fn a_held_log_is_purged_at_its_limit_and_the_peer_still_catches_up() {
    let (memory, mark) = holding().await;
    let leader = &memory.leader(None).await.node;
    leader.limit_held_log(100_000);
    leader.snapshot_durable(mark).await.unwrap();
    assert!(
        memory
            .follower(leader.id())
            .machine
            .state()
            .values
            .is_empty()
    );
    tokio::time::sleep(2 * MINUTE).await;
    assert_eq!(leader.progress().purged, Some(mark - 10));
    memory.applied(mark).await;
}

#[tokio::test(start_paused = true)]
async fn the_log_is_not_held_for_a_peer_that_stays_away() {
    let (memory, mark) = holding().await;
    let leader = &memory.leader(None).await.node;
    memory.isolate(memory.follower(leader.id()).node.id());
    timeout(3 * MINUTE, leader.snapshot_durable(mark))
        .await
        .unwrap()
        .unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_log_is_held_for_an_absent_reader_until_a_limit() {
    let memory = Memory::three(4, |options| {
        options.timing = Timing::of_heartbeat(Duration::from_secs(2));
        options.keep_entries = 10;
    })
    .await;
    let leader = memory.leader(None).await;
    let node = &leader.node;
    let hold = |id, next| node.open_log_reader(id).unwrap().hold(next);
    let purges = async |mark, within| timeout(within, node.snapshot_durable(mark)).await.is_ok();

    hold(1, 2);
    let first = write_and_mark(leader).await;
    assert!(!purges(first, 14 * MINUTE).await);
    assert!(purges(first, 2 * MINUTE).await, "the time has run out");

    hold(1, first);
    let second = write_and_mark(leader).await;
    assert!(!purges(second, MINUTE / 10).await);
    for id in 2..=LOG_READERS_MAX as u64 {
        hold(id, second);
    }
    assert!(!purges(second, MINUTE / 10).await);
    hold(99, second);
    assert!(purges(second, MINUTE / 10).await, "the oldest hold ends");

    let third = write_and_mark(leader).await;
    assert!(!purges(third, MINUTE / 10).await);
    node.limit_held_log(1_000);
    assert!(purges(third, MINUTE / 10).await, "the log is too long");
}
