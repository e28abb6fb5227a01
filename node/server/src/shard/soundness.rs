//! Finds replicas whose state differs: compares the digests that nodes send each other, and acts on
//! the result.
//!
//! A node whose digest differs from that of a majority is in the *minority*: it does not lead or
//! stand, and asks a node of the majority for its files. When digests differ and none has a
//! majority the states are *split*: the leader refuses writes until one has.

use super::Core;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// A peer that was silent for this long is not asked for its files.
const HEARD: Duration = Duration::from_secs(3);
/// Limit of one attempt to hand over the leadership.
const TRANSFER: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(500);

/// Digests by the log index of their mark.
type Digests = BTreeMap<u64, u128>;

/// What the digests say.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Verdict {
    /// Nodes whose state differs from that of a majority.
    differing: BTreeSet<u64>,
    /// Nodes that hold the state of a majority.
    sound: BTreeSet<u64>,
    /// Index of a mark at which states differ and none has a majority.
    split: Option<u64>,
}

/// The digests that the nodes reported last, and the verdict on them.
#[derive(Debug, Default)]
pub(super) struct Soundness {
    reports: Mutex<BTreeMap<u64, Digests>>,
    verdict: watch::Sender<Verdict>,
}

/// Compares digests at each mark. A majority at any mark shows which state is right. Without one,
/// the newest mark with two reports shows whether the states are split.
fn judge(voters: &BTreeSet<u64>, reports: &BTreeMap<u64, Digests>) -> Verdict {
    let indexes: BTreeSet<u64> = reports
        .values()
        .flat_map(|own| own.keys().copied())
        .collect();
    let majority = voters.len() / 2 + 1;
    let mut verdict = Verdict::default();
    let mut undecided = None;
    for index in indexes {
        let mut nodes: BTreeMap<u128, BTreeSet<u64>> = BTreeMap::new();
        for (node, digests) in reports {
            if let Some(digest) = digests.get(&index) {
                nodes.entry(*digest).or_default().insert(*node);
            }
        }
        let has_majority = |nodes: &&BTreeSet<u64>| nodes.intersection(voters).count() >= majority;
        if let Some(right) = nodes.values().find(has_majority) {
            verdict.sound.extend(right);
            let wrong = nodes.values().filter(|nodes| *nodes != right).flatten();
            verdict.differing.extend(wrong);
            undecided = None;
        } else if nodes.values().map(BTreeSet::len).sum::<usize>() >= 2 {
            undecided = Some((index, nodes));
        }
    }
    verdict.sound = &verdict.sound - &verdict.differing;
    if let Some((index, nodes)) = undecided {
        let disagree = nodes
            .values()
            .filter(|nodes| !nodes.is_subset(&verdict.differing))
            .count();
        verdict.split = (disagree > 1).then_some(index);
    }
    verdict
}

impl Soundness {
    fn reports(&self) -> parking_lot::MutexGuard<'_, BTreeMap<u64, Digests>> {
        self.reports.lock()
    }

    pub(super) fn verdict(&self) -> watch::Receiver<Verdict> {
        self.verdict.subscribe()
    }

    fn is_split(&self) -> bool {
        self.verdict.borrow().split.is_some()
    }

    pub(super) fn differs(&self, node: u64) -> bool {
        self.verdict.borrow().differing.contains(&node)
    }
}

impl Core {
    /// Stores the digests of a peer and compares all digests again.
    pub(super) fn record_digests(&self, from: u64, digests: &[(u64, u128)]) {
        let digests = digests.iter().copied().collect();
        self.health.soundness.reports().insert(from, digests);
        self.judge();
    }

    /// Compares all digests again, because a peer has reported or this node's state was replaced.
    pub(super) fn judge(&self) {
        let Some(raft) = self.raft() else { return };
        let members = raft.members();
        if members.voters.is_empty() {
            return;
        }
        let own = self.store.digests();
        let own = own.iter().map(|own| (own.position.index, own.digest));
        let verdict = {
            let mut reports = self.health.soundness.reports();
            reports.retain(|node, _| members.peers.contains_key(node));
            reports.insert(self.node_id, own.collect());
            judge(&members.voters, &reports)
        };
        let before = self.health.soundness.verdict.send_replace(verdict.clone());
        if before == verdict {
            return;
        }
        if before.differing != verdict.differing && !verdict.differing.is_empty() {
            self.telemetry.digest_mismatches.add(1);
            let nodes = &verdict.differing;
            tracing::error!(?nodes, "nodes hold another state than the majority");
        }
        match (before.split, verdict.split) {
            (None, Some(index)) => {
                self.telemetry.digest_mismatches.add(1);
                tracing::error!(
                    index,
                    "the nodes' states differ and none has a majority: writes are refused"
                );
            }
            (Some(_), None) => tracing::warn!("a majority has the same state again"),
            (Some(_), Some(_)) | (None, None) => {}
        }
    }

    /// Returns whether this node's state differs from that of a majority.
    pub(super) fn in_minority(&self) -> bool {
        self.health.soundness.differs(self.node_id)
    }

    /// Returns whether states differ and none has a majority. Writes are refused then.
    pub(super) fn is_split(&self) -> bool {
        self.health.soundness.is_split()
    }

    /// Returns 0 when all is well, 1 in the minority, 2 while no state has a majority.
    pub(super) fn unsound(&self) -> u64 {
        match (self.in_minority(), self.is_split()) {
            (true, _) => 1,
            (false, true) => 2,
            (false, false) => 0,
        }
    }

    /// Returns the node whose files this node needs, a reachable one of the majority; 0 for none.
    pub(super) fn rebuild_from(&self) -> u64 {
        if !self.in_minority() {
            return 0;
        }
        let sound = self.health.soundness.verdict.borrow().sound.clone();
        let Some(raft) = self.raft() else { return 0 };
        let heard = raft.peers().into_iter().find(|peer| {
            sound.contains(&peer.id) && peer.last_contact.is_some_and(|ago| ago <= HEARD)
        });
        heard.map_or(0, |peer| peer.id)
    }

    /// Sends this node's files to a peer in the minority that has asked for them.
    pub(super) fn send_files_to(&self, peer: u64) {
        if self.unsound() != 0 || !self.health.soundness.differs(peer) {
            return;
        }
        if let Some(raft) = self.raft() {
            raft.send_rebuild(peer);
        }
    }
}

/// Waits until this node is in the minority.
pub(super) async fn wait_for_minority(core: &Core) {
    let mut verdict = core.health.soundness.verdict();
    let minority = |verdict: &Verdict| verdict.differing.contains(&core.node_id);
    // The shard holds the sender, so the wait cannot fail.
    drop(verdict.wait_for(minority).await);
}

/// Hands over the leadership, and tries again until this node does not lead or its state is right.
pub(super) async fn hand_over(core: &Core) {
    let Some(raft) = core.raft() else { return };
    tracing::error!("this node's state is not that of the majority: it leaves the leadership");
    while core.in_minority() && core.leads() {
        if !raft
            .transfer_leader(super::candidacy::successor(core), TRANSFER)
            .await
        {
            sleep(PAUSE).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict_of(reports: &[(u64, &[(u64, u128)])]) -> Verdict {
        let reports = reports
            .iter()
            .map(|(node, digests)| (*node, digests.iter().copied().collect()))
            .collect();
        judge(&BTreeSet::from([1, 2, 3]), &reports)
    }

    #[test]
    fn equal_digests_are_sound() {
        let all = verdict_of(&[(1, &[(5, 50)]), (2, &[(5, 50), (9, 90)]), (3, &[(5, 50)])]);
        assert!(all.differing.is_empty());
        assert_eq!(all.split, None);
        // Marks that only one node has reported prove nothing.
        let apart = verdict_of(&[(1, &[(5, 50)]), (2, &[(6, 60)])]);
        assert_eq!(apart, Verdict::default());
    }

    #[test]
    fn one_against_two_is_the_minority() {
        let two = verdict_of(&[(1, &[(5, 50)]), (2, &[(5, 51)]), (3, &[(5, 50)])]);
        assert_eq!(two.differing, BTreeSet::from([2]));
        assert_eq!(two.sound, BTreeSet::from([1, 3]));
        assert_eq!(two.split, None);
    }

    #[test]
    fn one_against_one_is_split_until_the_third_tells() {
        let split = verdict_of(&[(1, &[(5, 50)]), (2, &[(5, 51)])]);
        assert_eq!(split.split, Some(5));
        assert!(split.differing.is_empty());
        let all_differ = verdict_of(&[(1, &[(5, 50)]), (2, &[(5, 51)]), (3, &[(5, 52)])]);
        assert_eq!(all_differ.split, Some(5));
    }

    #[test]
    fn a_known_minority_splits_nothing_at_the_next_mark() {
        let next = verdict_of(&[
            (1, &[(5, 50), (9, 90)]),
            (2, &[(5, 51), (9, 91)]),
            (3, &[(5, 50)]),
        ]);
        assert_eq!(next.differing, BTreeSet::from([2]));
        assert_eq!(next.split, None);
    }
}
