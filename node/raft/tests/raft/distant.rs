//! Tests nodes with long round trips.

use crate::memory::Memory;
use crate::warnings::Warnings;
use std::time::Duration;
use steadfast_raft::Timing;
use tokio::time::{advance, sleep};

/// Delay of each message in one direction.
const DELAY: Duration = Duration::from_millis(40);

#[tokio::test(start_paused = true)]
async fn a_fitting_heartbeat_interval_keeps_a_distant_cluster_going_while_it_is_idle() {
    let (warnings, _guard) = Warnings::hear();
    let fitting = |options: &mut steadfast_raft::RaftOptions| {
        options.timing = Timing::of_heartbeat(Duration::from_millis(175));
    };
    let memory = Memory::voters(3, DELAY, 21, fitting).await;
    let leader = memory.leader(None).await.node.clone();
    let term = leader.leadership().borrow().term;
    for _ in 0..10 {
        sleep(Duration::from_secs(30)).await;
        leader.propose(b"after idle time").await.unwrap();
    }
    assert_eq!(leader.leadership().borrow().term, term);
    assert_eq!(warnings.about("--heartbeat-interval-ms"), [""; 0]);
    let peers = leader.peers();
    let round_trips: Vec<_> = peers.iter().map(|peer| peer.round_trip).collect();
    assert_eq!(round_trips, [Some(2 * DELAY); 2]);
}

/// Nodes compare their clocks by the statuses of peers. A status from before a pause must not count
/// as fresh.
#[tokio::test(start_paused = true)]
async fn a_status_that_waited_while_the_process_was_stopped_is_not_fresh() {
    let memory = Memory::voters(3, DELAY, 23, |_| {}).await;
    for _ in 0..100 {
        // The first exchange after a pause may fail with its connection. The second one ends, and the
        // third one is on its way.
        sleep(Duration::from_millis(2017)).await;
        // Makes all messages on their way and all timers late.
        advance(Duration::from_secs(10)).await;
    }
    for node in &memory.nodes {
        let fresh = node.heard.fresh.lock().unwrap();
        let oldest = fresh.iter().max().unwrap();
        assert!(fresh.len() > 100, "{} were fresh", fresh.len());
        assert!(
            *oldest <= Duration::from_secs(1),
            "called fresh: {oldest:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_round_trip_that_is_too_long_for_the_heartbeat_interval_is_warned_about_once() {
    let (warnings, _guard) = Warnings::hear();
    let memory = Memory::voters(3, DELAY, 22, |_| {}).await;
    sleep(Duration::from_secs(60)).await;
    let told = warnings.about("--heartbeat-interval-ms");
    assert_eq!(told.len(), memory.nodes.len(), "{told:?}");
    for line in told {
        assert!(line.contains("interval of 75 ms is too short"), "{line}");
        assert!(line.ends_with("--heartbeat-interval-ms 175"), "{line}");
    }
}
