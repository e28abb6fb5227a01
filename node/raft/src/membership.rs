//! Changes the membership, one change at a time. A node joins as a learner, and gets a vote when it
//! has caught up.

use crate::exchange::{self, Exchanger};
use crate::handshake::Target;
use crate::peer::{NodeId, Peer};
use crate::reach::{is_majority, probe};
use crate::state_machine::Machine;
use crate::types::{Raft, Types};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, InitializeError, RaftError};
use openraft::{ChangeMembers, RaftMetrics};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use steadfast_proto::internal::raft::v1::join_result::Result as JoinResult;
use tokio::time::timeout;

/// Limits the time in which a new learner catches up. The learner may need a whole snapshot.
const CATCH_UP: Duration = Duration::from_secs(600);
/// A learner that lacks at most this many entries has nearly caught up. They take less than half a
/// second.
pub(crate) const LAG_MAX: u64 = 4096;
/// Limits the time in which a learner must receive the rest of the log before it gets a vote. The
/// number of entries alone is not enough, because entries can be large. See section 4.2.1 of
/// Ongaro's dissertation, which proposes an election time-out.
const PROMOTION_TIMEOUT: Duration = Duration::from_secs(1);

/// The reason why the membership did not change, or may not have changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// This node does not lead.
    #[error("not the leader")]
    NotLeader {
        /// The current leader, if known.
        leader: Option<NodeId>,
    },
    /// Another change is under way.
    #[error("another membership change is under way")]
    InProgress,
    /// The change is not allowed.
    #[error("{0}")]
    Refused(String),
    /// The change may or may not be committed. The caller has to look at the membership.
    #[error("the outcome is unknown: look at the members")]
    Unknown,
    /// The node was added as a learner, but did not catch up in time.
    #[error("node {0} was added as a learner but has not caught up in time")]
    NotCaughtUp(NodeId),
    /// This node is stopping.
    #[error("raft has stopped")]
    Stopped,
}

/// The members of the cluster, by the newest membership in this node's log.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Members {
    pub peers: BTreeMap<NodeId, Peer>,
    /// The members that vote.
    pub voters: BTreeSet<NodeId>,
    /// Whether a membership change is half done.
    pub joint: bool,
}

pub(crate) fn current(raft: &Raft) -> Members {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    let membership = &metrics.membership_config;
    Members {
        peers: membership
            .nodes()
            .map(|(id, peer)| (*id, peer.clone()))
            .collect(),
        voters: membership.voter_ids().collect(),
        joint: membership.get_joint_config().len() > 1,
    }
}

/// Returns the sets of voters that each need a majority. The newest set is the last one.
pub(crate) fn voter_sets(raft: &Raft) -> Vec<BTreeSet<NodeId>> {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    let sets = metrics.membership_config.get_joint_config().iter();
    sets.filter(|voters| !voters.is_empty()).cloned().collect()
}

/// Creates the first membership. Works only on a node that has never been part of a cluster.
pub(crate) async fn initialize(
    raft: &Raft,
    members: BTreeMap<NodeId, Peer>,
) -> Result<(), MembershipError> {
    match raft.initialize(members).await {
        Ok(()) => Ok(()),
        Err(RaftError::APIError(InitializeError::NotAllowed(error))) => {
            Err(MembershipError::Refused(error.to_string()))
        }
        Err(RaftError::APIError(InitializeError::NotInMembers(error))) => {
            Err(MembershipError::Refused(error.to_string()))
        }
        Err(RaftError::Fatal(_)) => Err(MembershipError::Stopped),
    }
}

/// Adds a node without a vote, and waits until that node has nearly all entries.
pub(crate) async fn add_learner(
    raft: &Raft,
    machine: &Machine,
    id: NodeId,
    peer: Peer,
) -> Result<(), MembershipError> {
    may_join(raft, machine, id, &peer).await?;
    match timeout(CATCH_UP, raft.add_learner(id, peer, true)).await {
        Ok(result) => result.map(drop).map_err(error_of),
        Err(_) => Err(MembershipError::NotCaughtUp(id)),
    }
}

/// Does the same as [`add_learner`], but returns when the membership is committed. Also succeeds
/// when the node is already a member.
pub(crate) async fn begin_learner(
    raft: &Raft,
    machine: &Machine,
    id: NodeId,
    peer: Peer,
) -> Result<(), MembershipError> {
    may_join(raft, machine, id, &peer).await?;
    if current(raft).peers.contains_key(&id) {
        let committed = exchange::is_committed_member(raft, id);
        return committed.then_some(()).ok_or(MembershipError::InProgress);
    }
    raft.add_learner(id, peer, false)
        .await
        .map(drop)
        .map_err(error_of)
}

/// Refuses an id that belongs to another data directory, or to a removed node.
async fn may_join(
    raft: &Raft,
    machine: &Machine,
    id: NodeId,
    peer: &Peer,
) -> Result<(), MembershipError> {
    let newest = {
        let metrics = raft.metrics();
        let metrics = metrics.borrow_watched();
        let known = metrics.membership_config.get_node(&id);
        match known.map(|known| known.node_uuid == peer.node_uuid) {
            Some(true) => return Ok(()),
            Some(false) => {
                return Err(MembershipError::Refused(format!(
                    "node {id} is a member with another data directory; ids are never used again"
                )));
            }
            None => *metrics.membership_config.log_id(),
        }
    };
    let removed = machine.has_removed(id, newest).await;
    match removed.map_err(|_| MembershipError::Stopped)? {
        Some(false) => Ok(()),
        Some(true) => Err(MembershipError::Refused(format!(
            "node {id} was removed from this cluster, and ids are never used again; start a node with \
             a new --node-id and an empty --data-dir"
        ))),
        // The leader has not yet applied the newest membership, so it cannot know the removed ids.
        None => Err(MembershipError::InProgress),
    }
}

/// Answers a node that asks to join the cluster.
pub(crate) async fn answer_join(
    raft: &Raft,
    machine: &Machine,
    id: NodeId,
    peer: Peer,
) -> Result<JoinResult, MembershipError> {
    let elsewhere = |leader: Option<NodeId>| {
        let peers = current(raft).peers;
        let peer = leader.and_then(|leader| peers.get(&leader).cloned());
        JoinResult::LeaderAddress(peer.unwrap_or_default().raft_address)
    };
    if !leads(raft) {
        return Ok(elsewhere(leader_of(raft)));
    }
    match begin_learner(raft, machine, id, peer).await {
        Ok(()) => Ok(JoinResult::Added(true)),
        Err(MembershipError::NotLeader { leader }) => Ok(elsewhere(leader)),
        Err(MembershipError::Refused(message)) => Ok(JoinResult::Refused(message)),
        Err(
            error @ (MembershipError::InProgress
            | MembershipError::Unknown
            | MembershipError::NotCaughtUp(_)
            | MembershipError::Stopped),
        ) => Err(error),
    }
}

/// Gives a learner a vote. Refuses a learner that is far behind, because such a voter can delay
/// every commit.
pub(crate) async fn promote(
    raft: &Raft,
    exchanger: &Exchanger,
    id: NodeId,
) -> Result<(), MembershipError> {
    let members = current(raft);
    if leads(raft) && !members.peers.contains_key(&id) {
        return Err(MembershipError::Refused(format!(
            "node {id} is not a member; start it with --join first"
        )));
    }
    if !members.voters.contains(&id) {
        require_working_learner(raft, exchanger, id).await?;
    }
    let action = format!("promote node {id}");
    require_majority(exchanger, &action, |voters| voters.extend([id])).await?;
    change(raft, ChangeMembers::AddVoterIds(BTreeSet::from([id]))).await
}

/// Removes a voter or a learner for good.
pub(crate) async fn remove(
    raft: &Raft,
    exchanger: &Exchanger,
    id: NodeId,
) -> Result<(), MembershipError> {
    let members = current(raft);
    let ids = BTreeSet::from([id]);
    if !members.peers.contains_key(&id) {
        return Err(MembershipError::Refused(format!(
            "node {id} is not a member"
        )));
    }
    if members.voters == ids {
        return Err(MembershipError::Refused(format!(
            "node {id} is the only voter"
        )));
    }
    let action = format!("remove node {id}");
    require_majority(exchanger, &action, |voters| {
        voters.retain(|voter| *voter != id)
    })
    .await?;
    if members.voters.contains(&id) {
        change(raft, ChangeMembers::RemoveVoters(ids)).await
    } else {
        change(raft, ChangeMembers::RemoveNodes(ids)).await
    }
}

/// Replaces the addresses of a member. `peer` is what the node at the new address said of itself.
pub(crate) async fn update(
    raft: &Raft,
    exchanger: &Exchanger,
    id: NodeId,
    peer: Peer,
) -> Result<(), MembershipError> {
    let known = current(raft).peers.remove(&id);
    let refused = |why: &str| Err(MembershipError::Refused(format!("node {id} {why}")));
    match known {
        None => return refused("is not a member"),
        // Another node under this id could vote a second time.
        Some(known) if known.node_uuid != peer.node_uuid => {
            return refused("has another data directory than the node at that address");
        }
        Some(known) if known.raft_address != peer.raft_address => {
            let old = Target {
                node_id: id,
                address: known.raft_address,
                node_uuid: uuid::Uuid::nil(),
            };
            let there = exchanger.exchange_with(&old).await;
            if there.is_ok_and(|there| crate::exchange::peer_of(&there).raft_address == old.address)
            {
                let address = old.address;
                return refused(&format!("still runs at {address}; a copy would vote twice"));
            }
        }
        Some(_) => {}
    }
    require_majority(exchanger, &format!("update node {id}"), |_| {}).await?;
    change(raft, ChangeMembers::SetNodes([(id, peer)].into())).await
}

/// Refuses a learner that is behind or does not answer. A dead learner of an idle cluster lacks no
/// entry.
async fn require_working_learner(
    raft: &Raft,
    exchanger: &Exchanger,
    id: NodeId,
) -> Result<(), MembershipError> {
    let mut reasons = Vec::new();
    let enough = count_missing_entries(raft, id).is_none_or(|missing| missing <= LAG_MAX);
    if !enough
        || timeout(PROMOTION_TIMEOUT, wait_for_catch_up(raft, id))
            .await
            .is_err()
    {
        let missing = count_missing_entries(raft, id).unwrap_or_default();
        reasons.push(format!(
            "node {id} has not caught up: it lacks {missing} entries"
        ));
    }
    let targets = exchanger.targets();
    if let Some(learner) = targets.iter().find(|target| target.node_id == id)
        && let Err(unreachable) = probe(exchanger, learner).await
    {
        reasons.push(unreachable.to_string());
    }
    if reasons.is_empty() {
        return Ok(());
    }
    let reasons = reasons.join("; ");
    Err(MembershipError::Refused(format!(
        "{reasons}; try again later"
    )))
}

/// Refuses a change unless a majority of the old voters and a majority of the new voters answer now.
/// A membership is in force as soon as it is in the log. Without these majorities the cluster could
/// neither commit the change nor take it back.
async fn require_majority(
    exchanger: &Exchanger,
    action: &str,
    change: impl FnOnce(&mut BTreeSet<NodeId>),
) -> Result<(), MembershipError> {
    let raft = exchanger.raft();
    if !leads(raft) {
        let leader = leader_of(raft);
        return Err(MembershipError::NotLeader { leader });
    }
    let mut sets = voter_sets(raft);
    let mut after = sets.last().cloned().unwrap_or_default();
    change(&mut after);
    sets.push(after);
    let mut voters = exchanger.targets();
    voters.retain(|target| sets.iter().any(|set| set.contains(&target.node_id)));
    let mut probes: FuturesUnordered<_> =
        voters.iter().map(|voter| probe(exchanger, voter)).collect();
    let mut reached = BTreeSet::from([exchanger.own().0]);
    let mut unreachable = Vec::new();
    while !is_majority(&reached, &sets) {
        match probes.next().await {
            Some(Ok(id)) => reached.extend([id]),
            Some(Err(peer)) => unreachable.push(peer.to_string()),
            None => {
                unreachable.sort();
                let advice = if is_majority(&reached, &voter_sets(raft)) {
                    "start or remove the unreachable nodes first"
                } else {
                    "start the unreachable nodes; if their disks are lost, use `steadfast restore \
                     --from-data-dir`"
                };
                return Err(MembershipError::Refused(format!(
                    "cannot {action}, because the voters would have no reachable majority: {}; \
                     {advice}",
                    unreachable.join("; ")
                )));
            }
        }
    }
    Ok(())
}

fn leads(raft: &Raft) -> bool {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    metrics.state.is_leader()
}

fn leader_of(raft: &Raft) -> Option<NodeId> {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    metrics.current_leader
}

/// Returns how many entries a peer lacks. Only a leader knows this.
fn count_missing_entries(raft: &Raft, id: NodeId) -> Option<u64> {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    let matched = metrics.replication.as_ref()?.get(&id)?;
    let matched = matched.as_ref().map_or(0, |id| id.index());
    Some(metrics.last_log_index.unwrap_or(0).saturating_sub(matched))
}

/// Waits until a learner has all entries that the log has at the call. Returns at once when this
/// node does not lead.
async fn wait_for_catch_up(raft: &Raft, id: NodeId) {
    let mut metrics = raft.metrics();
    let goal = metrics.borrow_watched().last_log_index;
    let has_it = |metrics: &RaftMetrics<Types>| {
        let replication = metrics.replication.as_ref();
        replication.is_none_or(|peers| {
            let matched = peers.get(&id).and_then(Option::as_ref);
            matched.map(|matched| matched.index()) >= goal
        })
    };
    while !has_it(&metrics.borrow_watched()) {
        // Raft has stopped. The membership change that follows returns the error.
        if metrics.changed().await.is_err() {
            return;
        }
    }
}

async fn change(raft: &Raft, change: ChangeMembers<NodeId, Peer>) -> Result<(), MembershipError> {
    raft.change_membership(change, false)
        .await
        .map(drop)
        .map_err(error_of)
}

fn error_of(error: RaftError<Types, ClientWriteError<Types>>) -> MembershipError {
    match error {
        RaftError::Fatal(_) => MembershipError::Stopped,
        RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => {
            MembershipError::NotLeader {
                leader: forward.leader_id,
            }
        }
        RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) => MembershipError::Unknown,
        RaftError::APIError(ClientWriteError::ChangeMembershipError(
            ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_),
        )) => MembershipError::InProgress,
        RaftError::APIError(ClientWriteError::ChangeMembershipError(error)) => {
            MembershipError::Refused(error.to_string())
        }
        RaftError::APIError(ClientWriteError::PreconditionFailed(error)) => {
            MembershipError::Refused(error.to_string())
        }
    }
}
