//! Reports the current leader to the node.

use crate::peer::{NodeId, Peer};
use crate::types::{Raft, RaftState, Types};
use crate::watchdog::Watchdog;
use openraft::ChangeMembers;
use openraft::RaftMetrics;
use openraft::async_runtime::WatchReceiver;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, OwnedMutexGuard, watch};
use tokio::time::sleep;

/// Pause between attempts to finish a membership change. A majority may be missing for long.
const FINISH_RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The leader, if one is known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leader {
    pub id: NodeId,
    /// The leader's addresses, if the membership contains the leader.
    pub peer: Option<Peer>,
}

/// The current leader. Only a leader that is `ready` can rely on this value: on other nodes it may
/// be out of date.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Leadership {
    pub term: u64,
    /// The leader of this term, if known.
    pub leader: Option<Leader>,
    /// Whether this node leads. The term and this node's id identify the leadership.
    pub is_leader: bool,
    /// Whether this node leads and has applied all entries that were committed before its term.
    /// Only then may the node act as leader.
    pub ready: bool,
}

fn leadership_from(metrics: &RaftMetrics<Types>) -> Leadership {
    let is_leader = metrics.state.is_leader() && metrics.vote.committed;
    let applied_in = metrics
        .last_applied
        .as_ref()
        .map(|id| id.committed_leader_id());
    Leadership {
        term: metrics.current_term,
        leader: metrics.current_leader.map(|id| Leader {
            id,
            peer: metrics.membership_config.get_node(&id).cloned(),
        }),
        is_leader,
        // A leader's first entry is blank. Once this entry is applied, all earlier entries are
        // applied too.
        ready: is_leader && applied_in == Some(&metrics.vote.leader_id),
    }
}

/// Keeps `leadership` up to date until Raft stops, and then tells the watchdog why.
pub(crate) async fn watch(
    raft: Raft,
    leadership: watch::Sender<Leadership>,
    watchdog: Watchdog,
    changing: Arc<Mutex<()>>,
) {
    let mut metrics = raft.metrics();
    loop {
        let (now, joint, failure) = {
            let metrics = metrics.borrow_watched();
            let joint = metrics.membership_config.get_joint_config().len() > 1;
            (
                leadership_from(&metrics),
                joint,
                metrics
                    .running_state
                    .as_ref()
                    .err()
                    .map(ToString::to_string),
            )
        };
        // The membership change is half done: a former leader died between its two steps, or this
        // leader had no lease at the second step.
        if now.ready
            && joint
            && let Ok(changes) = changing.clone().try_lock_owned()
        {
            watchdog.task("joint membership", finish_joint(raft.clone(), changes));
        }
        leadership.send_if_modified(|old| {
            let changed = *old != now;
            *old = now;
            changed
        });
        if let Some(failure) = failure {
            watchdog.fail(failure);
            return;
        }
        if metrics.changed().await.is_err() {
            watchdog.fail("raft stopped".to_owned());
            return;
        }
    }
}

/// Finishes a membership change that is half done. `changes` keeps other changes out meanwhile.
async fn finish_joint(raft: Raft, changes: OwnedMutexGuard<()>) {
    // The metrics may be out of date, and the change may already be complete.
    let joint = |state: &RaftState| {
        let effective = state.membership_state.effective();
        effective.membership().get_joint_config().len() > 1
    };
    if !raft.with_raft_state(joint).await.unwrap_or(false) {
        return;
    }
    let nothing = ChangeMembers::AddVoterIds(BTreeSet::new());
    match raft.change_membership(nothing, false).await {
        Ok(_) => tracing::info!("finished a membership change that was half done"),
        Err(error) => {
            tracing::info!(%error, "a membership change is half done; trying again");
            sleep(FINISH_RETRY_PAUSE).await;
        }
    }
    drop(changes);
}
