//! Polls the status of all nodes. Records the leader of each term and checks that no node's progress
//! goes back.
//!
//! A term can have several leaders, one after the other. A leadership is therefore a term and a node,
//! and the greater node id supersedes the smaller one (openraft's `leader_id_adv`). The leadership that
//! a node knows must never go back in this order.

use crate::evidence::{Observation, Violation};
use crate::workload::{Addresses, Channels};
use futures::future::join_all;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use steadfast_net::Dialer;
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_proto::internal::admin::v1::admin_service_client::AdminServiceClient;
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;

/// The interval between polls.
const EVERY: Duration = Duration::from_millis(200);
/// The time limit of a poll.
const ANSWERS: Duration = Duration::from_millis(500);

/// A leadership as (term, node id), in openraft's order.
pub(super) type Leadership = (u64, u64);

/// The results of all polls.
#[derive(Debug, Default)]
pub(super) struct Seen {
    /// The time at which a node first reported each leadership.
    pub(super) led_since: BTreeMap<Leadership, Duration>,
    /// The progress of each node, with an entry for each change.
    pub(super) observations: Vec<Observation>,
    /// The last observation of each node since its last start.
    lives: BTreeMap<u64, Observation>,
    /// The last leadership that each node reported since its last start.
    known: BTreeMap<u64, Leadership>,
    /// Counts the starts of each node, to ignore answers from before a restart.
    life: BTreeMap<u64, u32>,
    /// The last answer of each node.
    pub(super) newest: BTreeMap<u64, (Instant, admin::StatusResponse)>,
    pub(super) violations: Vec<Violation>,
}

/// Polls all nodes in the background.
#[derive(Debug, Clone)]
pub(super) struct Watch {
    began: Instant,
    channels: Channels,
    seen: Arc<Mutex<Seen>>,
}

impl Seen {
    fn knows(&mut self, node: u64, leadership: Leadership, at: Duration) {
        self.led_since.entry(leadership).or_insert(at);
        let before = self.known.insert(node, leadership).unwrap_or_default();
        if before > leadership {
            self.back(format!(
                "node {node} knew of the leadership {before:?} and then of {leadership:?}"
            ));
        }
    }

    fn is_as_far(&mut self, now: Observation) {
        let before = self.lives.insert(now.node, now);
        if let Some(before) = before
            && (before.term > now.term || before.applied > now.applied)
        {
            self.back(format!("{before:?}, then {now:?}"));
        }
        if before.is_none_or(|before| !before.is_as_far(&now)) {
            self.observations.push(now);
        }
    }

    fn back(&mut self, what: String) {
        let violation = Violation::new("nodes_never_go_back", what);
        self.violations.push(violation);
    }
}

impl Watch {
    /// Starts to poll the nodes in `channels`. Also sets the leader there, so that callers can find it.
    pub(super) fn begin(began: Instant, channels: &Channels) -> Watch {
        let watch = Watch {
            began,
            channels: channels.clone(),
            seen: Arc::default(),
        };
        let looking = watch.clone();
        tokio::spawn(async move {
            loop {
                looking.look().await;
                sleep(EVERY).await;
            }
        });
        watch
    }

    pub(super) fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock()
    }

    /// Forgets the last observations of a node, because the node starts again.
    pub(super) fn lives_again(&self, node: u64) {
        let mut seen = self.seen();
        *seen.life.entry(node).or_default() += 1;
        seen.lives.remove(&node);
        seen.known.remove(&node);
        seen.newest.remove(&node);
    }

    /// Ignores all earlier observations of a node whose file was damaged while it was stopped. The node
    /// may have lost some state, even its vote, because the damage can look like an interrupted write.
    pub(super) fn may_forget(&self, node: u64) {
        self.seen().observations.retain(|seen| seen.node != node);
    }

    /// Returns the last known leader.
    pub(super) fn leader(&self) -> Option<u64> {
        self.channels.addresses().leader
    }

    async fn look(&self) {
        let known: Addresses = self.channels.addresses().clone();
        let asked = known.nodes.iter().map(|(node, address)| async move {
            let life = self.seen().life.get(node).copied().unwrap_or_default();
            let answer = timeout(ANSWERS, status(address)).await.ok().flatten()?;
            Some((*node, life, answer))
        });
        for (node, life, answer) in join_all(asked).await.into_iter().flatten() {
            self.take(node, life, answer);
        }
        let leader = self.newest_leader();
        self.channels.addresses().leader = leader;
    }

    fn take(&self, node: u64, life: u32, answer: admin::StatusResponse) {
        let mut seen = self.seen();
        if seen.life.get(&node).copied().unwrap_or_default() != life || answer.node_id != node {
            return;
        }
        let at = self.began.elapsed();
        if answer.leader != 0 {
            seen.knows(node, (answer.term, answer.leader), at);
        }
        let own = own(&answer).cloned().unwrap_or_default();
        seen.is_as_far(Observation {
            at,
            node,
            life,
            term: answer.term,
            // Nodes do not report the length of their logs. The log has at least the committed entries.
            last: own.committed,
            committed: own.committed,
            applied: own.applied,
            ..Observation::default()
        });
        seen.newest.insert(node, (Instant::now(), answer));
    }

    /// Returns the node with the highest term among those that report to be the leader.
    fn newest_leader(&self) -> Option<u64> {
        let seen = self.seen();
        let fresh = seen
            .newest
            .values()
            .filter(|(at, answer)| at.elapsed() < 3 * ANSWERS && leads(answer));
        fresh
            .max_by_key(|(_, answer)| answer.term)
            .map(|(_, answer)| answer.node_id)
    }
}

fn leads(answer: &admin::StatusResponse) -> bool {
    own(answer).is_some_and(|own| own.role == "leader")
}

/// Returns a node's own entry in its status answer.
pub(super) fn own(answer: &admin::StatusResponse) -> Option<&admin::NodeStatus> {
    answer.nodes.iter().find(|status| {
        let member = status.member.as_ref();
        member.is_some_and(|member| member.id == answer.node_id)
    })
}

/// Connects to a node's admin service.
pub(super) async fn connect(address: &str) -> Option<AdminServiceClient<Channel>> {
    let endpoint = Dialer::endpoint(address).ok()?.connect_timeout(ANSWERS);
    let channel = crate::tls::dialer().channel(&endpoint).await.ok()?;
    Some(AdminServiceClient::new(channel).max_decoding_message_size(64 << 20))
}

async fn status(address: &str) -> Option<admin::StatusResponse> {
    let mut client = connect(address).await?;
    let answer = client.status(admin::StatusRequest {}).await.ok()?;
    Some(answer.into_inner())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn watch() -> Watch {
        Watch {
            began: Instant::now(),
            channels: Channels::default(),
            seen: Arc::default(),
        }
    }

    fn says(watch: &Watch, node: u64, leadership: Leadership, applied: u64) {
        let own = admin::NodeStatus {
            member: Some(admin::Member {
                id: node,
                ..Default::default()
            }),
            applied,
            committed: applied,
            ..Default::default()
        };
        let life = watch.seen().life.get(&node).copied().unwrap_or_default();
        let answer = admin::StatusResponse {
            node_id: node,
            term: leadership.0,
            leader: leadership.1,
            nodes: vec![own],
            ..Default::default()
        };
        watch.take(node, life, answer);
    }

    #[test]
    fn two_leaders_of_a_term_one_after_the_other_are_no_violation() {
        let watch = watch();
        for leadership in [(2, 1), (2, 0), (2, 3), (3, 1)] {
            says(&watch, 1, leadership, 5);
            says(&watch, 3, leadership, 5);
        }
        assert_eq!(watch.seen().violations, []);
        let known: Vec<Leadership> = watch.seen().led_since.keys().copied().collect();
        assert_eq!(known, [(2, 1), (2, 3), (3, 1)]);
    }

    #[test]
    fn a_node_that_goes_back_to_a_superseded_leadership_is_found() {
        let watch = watch();
        says(&watch, 1, (2, 3), 5);
        says(&watch, 1, (2, 1), 5);
        assert_eq!(watch.seen().violations.len(), 1);
    }

    #[test]
    fn a_node_may_be_less_far_in_another_life_only() {
        let watch = watch();
        says(&watch, 1, (2, 1), 5);
        watch.lives_again(1);
        says(&watch, 1, (2, 1), 3);
        assert_eq!(watch.seen().violations, []);
        says(&watch, 1, (2, 1), 2);
        assert_eq!(watch.seen().violations.len(), 1);
        assert_eq!(watch.seen().observations.len(), 3);
        watch.may_forget(1);
        assert_eq!(watch.seen().observations, []);
    }
}
