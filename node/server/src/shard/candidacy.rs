//! Decides whether this node stands for election. A node whose wall clock differs from the others'
//! does not, since the leader stamps cluster time.

use super::{Core, Shard};
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// After this long without a leader any voter may stand for election: a wrong clock is better than
/// no leader. A leader reports once a second, so a shorter time would be unreliable.
const LEADERLESS: Duration = Duration::from_secs(3);
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// A voter that was silent for this long may be gone.
const HEARD: Duration = Duration::from_secs(3);
/// Limit of a read that checks the leadership. A working leader needs much less.
const READ: Duration = Duration::from_secs(1);

/// Decides again and again whether this node stands for election. Runs on every node.
pub(super) async fn watch(core: &Core) {
    let Some(raft) = core.raft() else { return };
    let mut stood = true;
    loop {
        if core.holds_leadership() {
            core.record_leader_contact();
        }
        let clock = !core.time.has_wrong_clock(core.node_id) || core.leaderless_for() >= LEADERLESS;
        // A node with a wrong state never stands. Even without a leader the cluster loses no data.
        let stands = clock && !core.in_minority();
        if stands != stood {
            raft.set_candidacy(stands);
            stood = stands;
            if stands {
                tracing::info!("this node may lead again");
            } else if clock {
                tracing::warn!(
                    "this node stays out of elections until it has copied the majority's state, \
                     which differs from its own; check its disk and memory, and report this"
                );
            } else {
                tracing::warn!(
                    "this node stays out of elections, because its clock differs from the other \
                     nodes' clocks; synchronise the clock"
                );
            }
        }
        core.beat(CHECK_INTERVAL).await;
    }
}

pub(super) fn successor(core: &Core) -> Option<u64> {
    let voters = core.raft()?.peers().into_iter().filter(|peer| peer.voter);
    voters
        .max_by_key(|peer| {
            let heard = peer.last_contact.is_some_and(|ago| ago <= HEARD);
            let sound = !core.health.soundness.differs(peer.id);
            (
                sound,
                heard,
                !core.time.has_wrong_clock(peer.id),
                peer.matched,
            )
        })
        .map(|peer| peer.id)
}

impl Shard {
    /// Returns whether calls to this node are answered: by itself, or by a leader with a recent
    /// report.
    pub async fn serves(&self) -> bool {
        if self.core.tasks.ending.is_cancelled() || !self.is_sound() {
            return false;
        }
        if self.is_leader() {
            // A leader that is cut off does not know it. A read fails then, because it needs a
            // majority.
            return timeout(READ, self.read())
                .await
                .is_ok_and(|read| read.is_ok());
        }
        self.leader_grpc_address().is_some() && self.core.leaderless_for() < HEARD
    }
}

impl Core {
    /// Returns whether Raft sees this node as the leader, even if it does not serve yet.
    pub(super) fn leads(&self) -> bool {
        self.raft()
            .is_some_and(|raft| raft.leadership().borrow().is_leader)
    }

    /// Like [`Core::leads`], but false after a hand-over was sent, even if the hand-over may have
    /// failed.
    pub(super) fn holds_leadership(&self) -> bool {
        self.raft().is_some_and(|raft| raft.holds_leadership())
    }

    /// Records that there is a leader: this node, or a node that has just reported that it leads.
    pub(super) fn record_leader_contact(&self) {
        *self.health.led_at.lock() = Instant::now();
    }

    fn leaderless_for(&self) -> Duration {
        self.health.led_at.lock().elapsed()
    }
}
