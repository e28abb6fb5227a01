//! Marks: a restart replays the log after the last mark.

use crate::seam::worker::Client;
use crate::seam::{start_three_nodes, trace_of};
use std::time::Duration;
use steadfast_jepsen::simulation::Trace;
use tokio::time::sleep;

/// How long each leader leads: a third of the time between two marks.
const OFFICE: Duration = Duration::from_secs(10);
const LEADERS: u32 = 20;
/// A mark is never older than this number of leaders: three for the time between two marks, and one
/// for the time until a mark is proposed and durable.
const MARK_AGE_MAX: usize = 4;
const SIGNALS: u32 = 10;

/// The leadership changes so often that no leader sees the whole time between two marks. No node
/// restarts.
async fn short_offices(trace: Trace) {
    let cluster = start_three_nodes(17, &trace).await;
    let client = Client::new(cluster.nodes().clone(), &trace);
    client.start("order", "order").await;
    // The last applied entry when each leader began.
    let mut begun = Vec::new();
    for turn in 0..LEADERS {
        let leader = cluster.leader(None).await;
        let shard = cluster.nodes().get(leader).unwrap().shard;
        begun.push(shard.store().applied().unwrap().index);
        for number in 0..SIGNALS {
            client.signal("order", turn * SIGNALS + number);
        }
        sleep(OFFICE).await;
        assert!(shard.hand_over(None, OFFICE).await, "{leader} still leads");
    }
    let replayed_from = begun[begun.len() - MARK_AGE_MAX];
    for shard in cluster.all() {
        let mark = shard.store().durable().borrow().position;
        let mark = mark.expect("a mark was taken").index;
        let last = shard.store().applied().unwrap().index;
        assert!(
            mark >= replayed_from,
            "a restart replays entries {mark} to {last}, and not only those after {replayed_from}"
        );
    }
    cluster.stop().await;
}

#[test]
fn marks_are_taken_in_time_though_leaders_change_more_often() {
    trace_of(17, short_offices);
}
