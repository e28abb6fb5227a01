//! Switches openraft's clock off while it has nothing to find. That clock wakes a node five times in
//! each heartbeat interval, only to send heartbeats and to start elections.

use crate::config::Timing;
use crate::leadership::Leadership;
use crate::peer::NodeId;
use crate::types::{Raft, RaftState};
use openraft::Instant as _;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::sleep;

/// What a node needs from the clock.
#[derive(Debug, Clone, Copy)]
enum Role {
    Leader,
    /// Has not heard from its leader for this long.
    Follower(Duration),
    /// Knows no leader but itself, or is the only voter.
    Leaderless,
}

impl Role {
    /// Returns how long neither a heartbeat nor an election can be due.
    fn quiet_time(self, timing: Timing) -> Duration {
        match self {
            Role::Leader => timing.heartbeat,
            // Leaves out the lease, because a hand-over ends it.
            Role::Follower(silent) => timing.election_min.saturating_sub(silent),
            Role::Leaderless => Duration::ZERO,
        }
    }
}

fn role_of(state: &RaftState, me: NodeId) -> Role {
    let vote = state.vote_ref();
    let members = state.membership_state.effective().membership();
    let is_alone = members.voter_ids().eq([me]);
    let follows = vote.committed && vote.leader_id.node_id != me && !is_alone;
    match state.vote_last_modified().filter(|_| follows) {
        _ if state.server_state.is_leader() => Role::Leader,
        Some(heard) => Role::Follower(heard.elapsed()),
        None => Role::Leaderless,
    }
}

/// Sends a leader's heartbeats, and runs the clock of other nodes whenever an election may be due.
/// `heartbeats` reports each heartbeat that arrives. Ends when Raft stops.
pub(crate) async fn run(
    raft: Raft,
    (me, timing): (NodeId, Timing),
    mut leadership: watch::Receiver<Leadership>,
    heartbeats: Arc<Notify>,
) {
    let mut led = false;
    // Raft answers after it has sent the last heartbeat. So the next one is never so early that
    // openraft skips it.
    while let Ok(role) = raft.with_raft_state(move |state| role_of(state, me)).await {
        let leads = matches!(role, Role::Leader);
        let quiet = role.quiet_time(timing);
        let (ticks, is_elected) = (quiet.is_zero(), leads && !led);
        led = leads;
        raft.runtime_config().tick(ticks);
        // The voters give no lease until they hear from their new leader.
        if !is_elected {
            tokio::select! {
                biased;
                Ok(()) = leadership.changed() => {}
                // The thread is awake anyway, and moving the timer saves its wake-up. An old
                // leader's heartbeats must not delay this node's own.
                () = heartbeats.notified(), if !leads => {}
                () = sleep(if ticks { timing.heartbeat } else { quiet }) => {}
            }
        }
        if leads && raft.trigger().heartbeat().await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_of_a_follower_runs_from_the_earliest_election_on() {
        let (timing, millis) = (Timing::default(), Duration::from_millis);
        for (silent, quiet) in [(0, 200), (199, 1), (200, 0), (5_000, 0)] {
            let role = Role::Follower(millis(silent));
            assert_eq!(role.quiet_time(timing), millis(quiet));
        }
    }
}
