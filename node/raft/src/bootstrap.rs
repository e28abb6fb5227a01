//! Starts a new cluster, or joins an existing one. The member with the lowest id initialises a new
//! cluster, exactly once, when all members answer and are new.

use crate::exchange::{self, peer_of};
use crate::handshake::Target;
use crate::membership::MembershipError;
use crate::node::RaftNode;
use crate::peer::{NodeId, uuid_from};
use crate::transport::{LinkError, RefusedReason};
use futures::future::join_all;
use std::collections::BTreeMap;
use std::time::Duration;
use steadfast_proto::internal::raft::v1 as proto;
use steadfast_proto::internal::raft::v1::join_result::Result as JoinResult;
use uuid::Uuid;

/// Pause between attempts to reach the other members.
const RETRY: Duration = Duration::from_millis(200);

/// How this node got its log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bootstrapped {
    /// The node already had a log when it started.
    Already,
    /// This node has initialised the cluster.
    Initialized,
    /// Another node has initialised the cluster, or has added this node to it.
    Joined,
}

/// The reason why this node must not run. Each case needs an operator.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BootstrapError {
    /// The node is not in its own list.
    #[error("node {0} is not in its own list of initial members")]
    NotAMember(NodeId),
    /// Two nodes were started with different lists.
    #[error(
        "node {0} was started with another list of initial members; give all nodes the same list"
    )]
    DifferentMembers(NodeId),
    /// The cluster knows this node's id with another data directory.
    #[error(
        "the cluster knows node {0} with another data directory: check the path of --data-dir, \
         and that its volume is mounted. Only if the disk is lost: remove node {0} from the \
         cluster, empty the --data-dir, then start this one with a new id and --join"
    )]
    IdentityLost(NodeId),
    /// The cluster refuses this node.
    #[error("cannot join: {0}")]
    NotTaken(String),
    /// Another node listens at an address of the list.
    #[error("{0}")]
    WrongPeer(String),
    /// This node is stopping.
    #[error("raft has stopped")]
    Stopped,
}

/// Waits until this node belongs to a cluster. Initialises the cluster if this node has the lowest
/// id. `members` are the addresses of the initial members, including this node. The map is empty
/// for a node that waits until a member adds it.
pub(crate) async fn bootstrap(
    node: &RaftNode,
    members: &BTreeMap<NodeId, String>,
) -> Result<Bootstrapped, BootstrapError> {
    let me = node.id();
    if !members.is_empty() && !members.contains_key(&me) {
        return Err(BootstrapError::NotAMember(me));
    }
    node.exchanger().set_initial_members(members);
    let founder = !members.is_empty();
    if is_in_cluster(node, founder).await? {
        return Ok(Bootstrapped::Already);
    }
    let others: Vec<Target> = members
        .iter()
        .filter(|(id, _)| **id != me)
        .map(|(id, address)| Target {
            node_id: *id,
            address: address.clone(),
            node_uuid: Uuid::nil(),
        })
        .collect();
    loop {
        let answers = join_all(
            others
                .iter()
                .map(|target| node.exchanger().exchange_with(target)),
        )
        .await;
        // A wrong answer ends only a node that is no member yet.
        if is_in_cluster(node, founder).await? {
            return Ok(Bootstrapped::Joined);
        }
        let mut new = BTreeMap::from([(me, node.peer().clone())]);
        for (target, answer) in others.iter().zip(answers) {
            if let Some(exchange) = check_peer_answer(node, members, target.node_id, answer)?
                && exchange.pristine
            {
                new.insert(target.node_id, peer_of(&exchange));
            }
        }
        let lowest = members.keys().next() == Some(&me);
        if lowest && new.len() == members.len() {
            match node.initialize(new).await {
                Ok(()) => {
                    node.exchanger().confirm_membership();
                    return Ok(Bootstrapped::Initialized);
                }
                Err(MembershipError::Stopped) => return Err(BootstrapError::Stopped),
                // This node has received a log meanwhile, so the loop checks its membership again.
                Err(error) => tracing::info!(%error, "the cluster has begun without this node"),
            }
        }
        tokio::time::sleep(RETRY).await;
    }
}

/// Asks the member at `address`, or the leader that this member names, to add this node as a
/// learner. Repeats that until this node is a learner and has a log. No operator has to approve a
/// learner, because a learner has no vote. Giving it a vote needs an operator.
pub(crate) async fn join(node: &RaftNode, address: &str) -> Result<Bootstrapped, BootstrapError> {
    if is_in_cluster(node, false).await? {
        return Ok(Bootstrapped::Already);
    }
    let mut at = address.to_owned();
    let mut last_reason = String::new();
    loop {
        let answer = node.exchanger().join(&at).await;
        // As in `bootstrap`, a refusal ends only a node that is no member yet.
        if is_in_cluster(node, false).await? {
            return Ok(Bootstrapped::Joined);
        }
        let retry_reason = match join_answer(node, answer)? {
            JoinOutcome::Added => {
                node.exchanger().confirm_membership();
                None
            }
            JoinOutcome::Leader(leader) if !leader.is_empty() && leader != at => {
                let first = at == address;
                at = leader;
                if first {
                    continue;
                }
                // Two members may name each other as leader for a while, so this loop pauses.
                None
            }
            JoinOutcome::Leader(_) => Some("the cluster has no leader now".to_owned()),
            JoinOutcome::Again(why) => Some(why),
        };
        if let Some(why) = retry_reason {
            if why != last_reason {
                tracing::warn!(address = at, "cannot join yet, trying again: {why}");
                last_reason = why;
            }
            at = address.to_owned();
        }
        if is_in_cluster(node, false).await? {
            return Ok(Bootstrapped::Joined);
        }
        tokio::time::sleep(RETRY).await;
    }
}

enum JoinOutcome {
    Added,
    /// The leader's address, or empty when there is no leader.
    Leader(String),
    Again(String),
}

fn join_answer(
    node: &RaftNode,
    answer: Result<proto::JoinResult, LinkError>,
) -> Result<JoinOutcome, BootstrapError> {
    match answer {
        Ok(answer) => match answer.result {
            Some(JoinResult::Added(_)) => Ok(JoinOutcome::Added),
            Some(JoinResult::LeaderAddress(address)) => Ok(JoinOutcome::Leader(address)),
            Some(JoinResult::Refused(message)) => Err(BootstrapError::NotTaken(message)),
            None => Ok(JoinOutcome::Again("an empty answer".to_owned())),
        },
        Err(LinkError::Refused {
            reason: RefusedReason::Uuid,
            ..
        }) => Err(BootstrapError::IdentityLost(node.id())),
        Err(LinkError::Refused {
            reason: RefusedReason::Protocol,
            message,
        }) => Err(BootstrapError::NotTaken(format!(
            "{message}; --join needs the Raft address of a member"
        ))),
        Err(LinkError::Refused { message, .. }) => Err(BootstrapError::NotTaken(message)),
        Err(
            error @ (LinkError::Unreachable(_)
            | LinkError::Broken
            | LinkError::Timeout(_)
            | LinkError::Failed(_)
            | LinkError::Protocol(_)
            | LinkError::Busy),
        ) => Ok(JoinOutcome::Again(error.to_string())),
    }
}

/// Returns whether this node is part of a cluster. A founding member is part of it from its first
/// log entry on. Another node may have a log before its membership is certain.
async fn is_in_cluster(node: &RaftNode, founder: bool) -> Result<bool, BootstrapError> {
    let pristine = node.is_pristine().await;
    if pristine.map_err(|_| BootstrapError::Stopped)? {
        return Ok(false);
    }
    if founder {
        node.exchanger().confirm_membership();
    }
    Ok(!node.exchanger().joins())
}

/// Checks the answer of a peer to this node, which has no log yet. Returns `None` when the peer
/// cannot be reached.
fn check_peer_answer(
    node: &RaftNode,
    members: &BTreeMap<NodeId, String>,
    peer: NodeId,
    answer: Result<proto::Exchange, LinkError>,
) -> Result<Option<proto::Exchange>, BootstrapError> {
    let exchange = match answer {
        Ok(exchange) => exchange,
        Err(LinkError::Refused {
            reason: RefusedReason::Uuid,
            ..
        }) => {
            return Err(BootstrapError::IdentityLost(node.id()));
        }
        // Another program may have the port until the peer starts. The exchanges log the reason.
        Err(LinkError::Refused {
            reason: RefusedReason::Protocol,
            ..
        }) => return Ok(None),
        Err(LinkError::Refused { message, .. }) => return Err(BootstrapError::WrongPeer(message)),
        Err(
            LinkError::Unreachable(_)
            | LinkError::Broken
            | LinkError::Timeout(_)
            | LinkError::Failed(_)
            | LinkError::Protocol(_)
            | LinkError::Busy,
        ) => return Ok(None),
    };
    let known = uuid_from(&exchange.known_uuid);
    if !known.is_nil() && known != node.peer().node_uuid {
        return Err(BootstrapError::IdentityLost(node.id()));
    }
    let theirs = exchange.initial_members;
    if exchange.pristine && theirs != 0 && theirs != exchange::checksum(members) {
        return Err(BootstrapError::DifferentMembers(peer));
    }
    Ok(Some(exchange))
}
