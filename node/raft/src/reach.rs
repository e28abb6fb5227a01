//! Finds out which members this node reaches, and whether they are a majority.

use crate::exchange::Exchanger;
use crate::handshake::Target;
use crate::membership;
use crate::node::RaftNode;
use crate::peer::{NodeId, Peer};
use futures::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

/// The pause before the second try of a probe. The first may have met a lane that had just broken.
const PROBE_PAUSE: Duration = Duration::from_millis(100);

/// A node that does not answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unreachable {
    pub id: NodeId,
    /// The node's Raft address.
    pub address: String,
    pub reason: String,
}

impl Unreachable {
    pub(crate) fn new(target: &Target, error: &crate::LinkError) -> Self {
        let reason = error.to_string();
        Self {
            id: target.node_id,
            address: target.address.clone(),
            reason: reason.trim_start_matches("unreachable: ").to_owned(),
        }
    }
}

impl fmt::Display for Unreachable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            id,
            address,
            reason,
        } = self;
        write!(f, "node {id} at {address} is unreachable: {reason}")
    }
}

/// The members that one node reaches.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Reach {
    node: NodeId,
    /// Each of these sets needs a majority. There is none before the cluster has begun, and there
    /// are two while a membership change is half done.
    voter_sets: Vec<BTreeSet<NodeId>>,
    /// The initial member that begins the cluster.
    first_member: Option<NodeId>,
    /// Whether this node receives a snapshot. A new node learns the members only from that.
    copies_state: bool,
    /// Describes the addresses of this node that differ from those in the membership.
    pub(crate) moved: Option<String>,
    pub unreachable: BTreeMap<NodeId, Unreachable>,
}

impl Reach {
    pub(crate) fn new(exchanger: &Exchanger, unreachable: Vec<Unreachable>) -> Self {
        let (node, own) = exchanger.own();
        let members = membership::current(exchanger.raft());
        let known = members.peers.get(&node);
        Self {
            node,
            voter_sets: membership::voter_sets(exchanger.raft()),
            first_member: exchanger.first_member(),
            copies_state: false,
            moved: known.and_then(|known| describe_move(node, known, own)),
            unreachable: unreachable
                .into_iter()
                .map(|peer| (peer.id, peer))
                .collect(),
        }
    }

    pub(crate) fn copying(self, copies_state: bool) -> Self {
        Self {
            copies_state,
            ..self
        }
    }

    /// Returns whether this node knows a membership.
    pub fn has_begun(&self) -> bool {
        !self.voter_sets.is_empty()
    }

    /// Returns whether a membership change is half done.
    pub fn changes_members(&self) -> bool {
        self.voter_sets.len() > 1
    }

    pub fn voters(&self) -> BTreeSet<NodeId> {
        self.voter_sets.iter().flatten().copied().collect()
    }

    /// Returns the voters that answer. This node counts if it is a voter.
    pub fn reachable_voters(&self) -> BTreeSet<NodeId> {
        let mut voters = self.voters();
        voters.retain(|id| !self.unreachable.contains_key(id));
        voters
    }

    /// Returns whether the voters that answer can commit entries.
    pub fn has_majority(&self) -> bool {
        self.has_begun() && is_majority(&self.reachable_voters(), &self.voter_sets)
    }

    /// Returns a sentence for each thing that an operator should know. The words before a colon
    /// name the problem, and the rest gives details.
    pub fn problems(&self) -> Vec<String> {
        if !self.has_begun() {
            return self.waits();
        }
        let lost = (!self.has_majority()).then(|| self.describe_lost_majority());
        let peers = self.unreachable.values().map(ToString::to_string);
        let change = self.changes_members().then(|| {
            let sets = &self.voter_sets;
            format!("a change of members is under way: it needs a majority of each of {sets:?}")
        });
        let all = lost.into_iter().chain(peers).chain(change);
        all.chain(self.moved.clone()).collect()
    }

    pub(crate) fn describe_lost_majority(&self) -> String {
        format!(
            "node {} has lost the majority: it reaches {} of {} voters",
            self.node,
            self.reachable_voters().len(),
            self.voters().len()
        )
    }

    fn waits(&self) -> Vec<String> {
        let wait = |peer: &Unreachable| {
            let Unreachable {
                id,
                address,
                reason,
            } = peer;
            format!("waiting for node {id} at {address}: {reason}")
        };
        match self.first_member {
            _ if self.copies_state => vec![format!(
                "node {} is not ready: it copies the state of the cluster",
                self.node
            )],
            None => vec![format!("node {} waits until a cluster adds it", self.node)],
            Some(first) if self.unreachable.is_empty() => vec![format!(
                "waiting for node {first} to begin the cluster: it must reach all initial members"
            )],
            Some(_) => self.unreachable.values().map(wait).collect(),
        }
    }
}

/// Returns whether `nodes` contain a majority of each set of voters.
pub(crate) fn is_majority(nodes: &BTreeSet<NodeId>, voter_sets: &[BTreeSet<NodeId>]) -> bool {
    let mut sets = voter_sets.iter();
    sets.all(|voters| 2 * voters.intersection(nodes).count() > voters.len())
}

fn describe_move(node: NodeId, known: &Peer, own: &Peer) -> Option<String> {
    let addresses = [
        ("Raft", &known.raft_address, &own.raft_address),
        ("gRPC", &known.grpc_address, &own.grpc_address),
        ("HTTP", &known.http_address, &own.http_address),
    ];
    let moved: Vec<String> = addresses
        .into_iter()
        .filter(|(_, known, own)| !known.is_empty() && known != own)
        .map(|(port, known, own)| format!("{port} {known} instead of {own}"))
        .collect();
    (!moved.is_empty()).then(|| {
        format!(
            "the cluster knows other addresses of node {node}: {}; start the node with these \
             addresses, or run `steadfast cluster update-member`",
            moved.join(", ")
        )
    })
}

/// Asks a peer now, because an earlier contact says nothing about a node that has just died. Takes
/// less than two seconds. Must run on Raft's runtime.
pub(crate) async fn probe(exchanger: &Exchanger, target: &Target) -> Result<NodeId, Unreachable> {
    if exchanger.exchange_with(target).await.is_err() {
        tokio::time::sleep(PROBE_PAUSE).await;
        let again = exchanger.exchange_with(target).await;
        again.map_err(|error| Unreachable::new(target, &error))?;
    }
    Ok(target.node_id)
}

impl RaftNode {
    /// Returns the members that this node has reached in the last three seconds.
    pub fn reach(&self) -> Reach {
        self.exchanger().reach().copying(self.receiving().is_some())
    }

    /// Asks all members now. Takes less than two seconds.
    pub async fn probe(&self) -> Reach {
        let exchanger = self.exchanger().clone();
        let probed = self.task("probe", async move {
            let targets = exchanger.targets();
            let answers = join_all(targets.iter().map(|target| probe(&exchanger, target))).await;
            let unreachable = answers.into_iter().filter_map(Result::err);
            Reach::new(&exchanger, unreachable.collect())
        });
        let probed = probed.await;
        probed.map_or_else(
            |_| self.reach(),
            |reach| reach.copying(self.receiving().is_some()),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_node_that_copies_the_state_does_not_wait_to_be_added() {
        let mut reach = Reach::default();
        assert_eq!(reach.problems(), ["node 0 waits until a cluster adds it"]);
        reach.copies_state = true;
        let copies = "node 0 is not ready: it copies the state of the cluster";
        assert_eq!(reach.problems(), [copies]);
    }

    #[test]
    fn a_change_that_is_half_done_needs_both_majorities() {
        let dead = Unreachable {
            id: 3,
            address: "c:7234".to_owned(),
            reason: "no answer".to_owned(),
        };
        let mut reach = Reach {
            node: 1,
            voter_sets: vec![[1, 2, 3].into()],
            unreachable: [(3, dead)].into(),
            ..Reach::default()
        };
        assert!(reach.has_majority());
        reach.voter_sets.push([1, 3].into());
        assert!(!reach.has_majority());
        let problems = reach.problems().join("\n");
        assert!(problems.contains("change of members"), "{problems}");
    }
}
