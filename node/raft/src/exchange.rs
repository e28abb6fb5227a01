//! Once a second, each node exchanges its identity and its status with every other node.

use crate::config::{HEARTBEAT_MS, RaftOptions, Timing};
use crate::handshake::{ANY_NODE, Target};
use crate::link::Links;
use crate::peer::{NodeId, Peer, uuid_bytes, uuid_from};
use crate::reach::{Reach, Unreachable};
use crate::reach_log::ReachLog;
use crate::round_trip::RoundTrips;
use crate::transport::LinkError;
use crate::types::Raft;
use crate::watchdog::Watchdog;
use bytes::Bytes;
use futures::future::join_all;
use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use proto::answer::Answer;
use proto::call::Call;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;
use steadfast_proto::internal::raft::v1 as proto;
use tokio::time::{Instant, MissedTickBehavior, interval};
use uuid::Uuid;

const INTERVAL: Duration = Duration::from_secs(1);
/// Limits an exchange. Shorter than the interval, so that an exchange ends before the next one
/// begins.
const DEADLINE: Duration = Duration::from_millis(900);
/// Limits a status, which has only a few numbers. A large one would delay heartbeats on the same
/// lane.
const MAX_STATUS_BYTES: usize = 64 << 10;
/// Limits a join. Longer than an exchange, because the leader commits the join before it answers.
const JOIN_DEADLINE: Duration = Duration::from_secs(5);
/// A member is unreachable after this many failed exchanges in a row. A busy machine may miss one.
const FAILURES_MAX: u32 = 3;

/// The node's side of the status exchange. All methods must return quickly, because they run on
/// Raft's runtime.
pub trait StatusExchange: Send + Sync + Debug + 'static {
    /// Returns the status for the peers: wall clock, digests, engine versions and disk. At most 64
    /// KiB.
    fn status(&self) -> Bytes;
    /// Receives a peer's status, at most once a second per peer and direction. `fresh` means that
    /// the peer made the status less than a second ago, by this machine's clock. Otherwise the
    /// status may be old, for instance when this process was suspended.
    fn received(&self, from: NodeId, status: Bytes, fresh: bool);
    /// Returns a number that identifies this process among all that ever ran, or 0 if the node has
    /// none.
    fn boot(&self) -> u64 {
        0
    }
    /// Called when a peer has sent a message. The second argument identifies the peer's process. It
    /// is 0 for an older program.
    fn heard(&self, _from: NodeId, _boot: u64) {}
    /// Called when no connection to a peer could be opened.
    fn unreachable(&self, _peer: NodeId) {}
    /// Returns the cluster id, which the first leader created. Empty while this node has no state.
    fn cluster_id(&self) -> String {
        String::new()
    }
    /// Returns what operators see of this node. Peers ignore a report of more than 64 KiB.
    fn report(&self) -> Bytes {
        Bytes::new()
    }
    /// Receives a peer's report. Older programs send none.
    fn reported(&self, _from: NodeId, _report: Bytes) {}
    /// Returns false if this node's state may be wrong, so that no peer should copy it.
    fn is_sound(&self) -> bool {
        true
    }
    /// Asks a leader for a new durable snapshot.
    fn propose_mark(&self) {}
}

/// A status exchange that sends an empty status and ignores the peers' statuses.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoStatus;

impl StatusExchange for NoStatus {
    fn status(&self) -> Bytes {
        Bytes::new()
    }
    fn received(&self, _from: NodeId, _status: Bytes, _fresh: bool) {}
}

/// Exchanges messages with all known peers.
#[derive(Debug, Clone)]
pub(crate) struct Exchanger {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    links: Links,
    raft: Raft,
    peer: Peer,
    status: Arc<dyn StatusExchange>,
    state: Mutex<State>,
    /// Receives the reason when the cluster has removed this node.
    watchdog: Watchdog,
    timing: Timing,
    round_trips: Mutex<RoundTrips>,
}

#[derive(Debug, Default)]
struct State {
    initial_members: BTreeMap<NodeId, String>,
    heard: BTreeMap<NodeId, Instant>,
    /// The number of exchanges with a peer that have failed in a row, and the last reason.
    failures: BTreeMap<NodeId, (u32, Unreachable)>,
    /// Whether this node was in the membership at some time since it started.
    was_member: bool,
    /// See [`Exchanger::joins`].
    joins: bool,
}

impl Exchanger {
    pub(crate) fn new(
        links: Links,
        raft: Raft,
        status: Arc<dyn StatusExchange>,
        watchdog: Watchdog,
        options: &RaftOptions,
        joins: bool,
    ) -> Exchanger {
        let state = Mutex::new(State {
            joins,
            ..State::default()
        });
        let timing = options.timing;
        Exchanger {
            shared: Arc::new(Shared {
                links,
                raft,
                peer: options.peer.clone(),
                status,
                state,
                watchdog,
                timing,
                round_trips: Mutex::new(RoundTrips::new(timing)),
            }),
        }
    }

    pub(crate) fn raft(&self) -> &Raft {
        &self.shared.raft
    }

    /// Returns the id and the addresses of this node.
    pub(crate) fn own(&self) -> (NodeId, &Peer) {
        (self.shared.links.identity.node_id, &self.shared.peer)
    }

    /// Returns the initial member with the lowest id.
    pub(crate) fn first_member(&self) -> Option<NodeId> {
        self.state().initial_members.keys().next().copied()
    }

    /// Returns the result of the last rounds of exchanges.
    pub(crate) fn reach(&self) -> Reach {
        let waits = members(self.raft()).is_empty();
        let failures = self.state().failures.clone().into_values();
        let lasting = failures.filter(|(count, _)| waits || *count >= FAILURES_MAX);
        Reach::new(self, lasting.map(|(_, peer)| peer).collect())
    }

    /// Adds the initial members to the peers, for the time before there is a membership.
    pub(crate) fn set_initial_members(&self, members: &BTreeMap<NodeId, String>) {
        self.state().initial_members = members.clone();
    }

    /// Returns whether this node still waits to become a member. That is so until a leader confirms
    /// the membership, or a committed membership on this node contains this node. An uncommitted
    /// entry does not count, because it may still be dropped.
    pub(crate) fn joins(&self) -> bool {
        let me = self.shared.links.identity.node_id;
        let committed = is_committed_member(&self.shared.raft, me);
        let mut state = self.state();
        state.joins &= !committed;
        state.joins
    }

    /// Notes that this node is a member: it is a founding member, or a leader has confirmed it.
    pub(crate) fn confirm_membership(&self) {
        self.state().joins = false;
    }

    /// Returns the time since the last message from each peer. Must not be called while Raft's
    /// metrics are borrowed.
    pub(crate) fn last_contacts(&self) -> BTreeMap<NodeId, Duration> {
        let state = self.state();
        let heard = state.heard.iter();
        heard.map(|(id, at)| (*id, at.elapsed())).collect()
    }

    /// Exchanges messages with a peer.
    pub(crate) async fn exchange_with(
        &self,
        target: &Target,
    ) -> Result<proto::Exchange, LinkError> {
        let message = self.message(target.node_id).await?;
        let asked = Instant::now();
        match self
            .shared
            .links
            .call(target, Call::Exchange(message), DEADLINE)
            .await?
        {
            Answer::Exchange(answer) => {
                let round_trip = asked.elapsed();
                self.state().failures.remove(&target.node_id);
                self.measured(target.node_id, round_trip);
                // The deadline does not guarantee a fresh answer: after this process was suspended,
                // a waiting answer is read before the deadline is checked.
                self.receive_message(target.node_id, &answer, round_trip <= DEADLINE);
                self.stop_if_removed(Some(&answer));
                Ok(answer)
            }
            Answer::Heartbeat(_)
            | Answer::Vote(_)
            | Answer::TransferLeader(_)
            | Answer::Join(_)
            | Answer::Failed(_) => Err(LinkError::Protocol("no exchange".to_owned())),
        }
    }

    /// Stores how long a peer took to answer. Warns when the heartbeat interval is too short for
    /// the peer.
    fn measured(&self, peer: NodeId, round_trip: Duration) {
        let Some(fits) = self.round_trips().measured(peer, round_trip) else {
            return;
        };
        let in_use = self.shared.timing.heartbeat.as_millis();
        let fits = fits.as_millis().min(u128::from(*HEARTBEAT_MS.end()));
        let least = self.last_round_trips().remove(&peer).unwrap_or(round_trip);
        tracing::warn!(
            peer,
            round_trip_ms = least.as_millis(),
            "the heartbeat interval of {in_use} ms is too short for the round trip to node {peer}: an \
             idle cluster may lose its leader; start all nodes with --heartbeat-interval-ms {fits}"
        );
    }

    fn round_trips(&self) -> parking_lot::MutexGuard<'_, RoundTrips> {
        self.shared.round_trips.lock()
    }

    /// Returns the round trip to each peer that has answered.
    pub(crate) fn last_round_trips(&self) -> BTreeMap<NodeId, Duration> {
        self.round_trips().all()
    }

    /// Asks the node at `address` to add this node to its cluster.
    pub(crate) async fn join(&self, address: &str) -> Result<proto::JoinResult, LinkError> {
        let target = Target {
            node_id: ANY_NODE,
            address: address.to_owned(),
            node_uuid: Uuid::nil(),
        };
        let join = proto::Join {
            peer: Some(self.shared.peer.to_proto()),
        };
        match self
            .shared
            .links
            .call(&target, Call::Join(join), JOIN_DEADLINE)
            .await?
        {
            Answer::Join(result) => Ok(result),
            Answer::Heartbeat(_)
            | Answer::Vote(_)
            | Answer::TransferLeader(_)
            | Answer::Exchange(_)
            | Answer::Failed(_) => Err(LinkError::Protocol("no answer to a join".to_owned())),
        }
    }

    /// Handles a peer's message, and returns the answer.
    pub(crate) async fn answer(
        &self,
        from: NodeId,
        exchange: &proto::Exchange,
    ) -> Result<proto::Exchange, LinkError> {
        self.receive_message(from, exchange, false);
        self.message(from).await
    }

    /// Exchanges messages with all peers once a second, for ever. `copies_state` says whether a
    /// snapshot is arriving.
    pub(crate) async fn run(self, copies_state: impl Fn() -> bool) {
        let mut ticks = interval(INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut log = ReachLog::default();
        loop {
            ticks.tick().await;
            self.stop_if_removed(None);
            let targets = self.targets();
            let peers: Vec<NodeId> = targets.iter().map(|target| target.node_id).collect();
            self.round_trips().keep(&peers);
            self.state().failures.retain(|id, _| peers.contains(id));
            let all = join_all(targets.iter().map(|target| self.exchange_with(target))).await;
            for (target, result) in targets.iter().zip(all) {
                if let Err(error) = result {
                    if matches!(error, LinkError::Unreachable(_)) {
                        self.shared.status.unreachable(target.node_id);
                    }
                    tracing::debug!(peer = target.node_id, %error, "no exchange");
                    self.count_failure(Unreachable::new(target, &error));
                }
            }
            log.round(self.reach().copying(copies_state()), |id| {
                peers.contains(id)
            });
        }
    }

    fn count_failure(&self, peer: Unreachable) {
        let failures = &mut self.state().failures;
        let before = failures.get(&peer.id).map_or(0, |(count, _)| *count);
        failures.insert(peer.id, (before.saturating_add(1), peer));
    }

    /// Returns the other members. The initial members count only until there is a membership: they
    /// may be removed later, and other nodes may get their addresses.
    pub(crate) fn targets(&self) -> Vec<Target> {
        let me = self.shared.links.identity.node_id;
        let target = |node_id, address, node_uuid| Target {
            node_id,
            address,
            node_uuid,
        };
        let mut targets: Vec<Target> = members(self.raft())
            .into_iter()
            .map(|(id, peer)| target(id, peer.raft_address, peer.node_uuid))
            .collect();
        if targets.is_empty() {
            let initial = self.state().initial_members.clone().into_iter();
            targets.extend(initial.map(|(id, address)| target(id, address, Uuid::nil())));
        }
        targets.retain(|target| target.node_id != me);
        targets
    }

    async fn message(&self, to: NodeId) -> Result<proto::Exchange, LinkError> {
        let raft = &self.shared.raft;
        let initialized = raft.is_initialized().await;
        let initialized = initialized.map_err(|error| LinkError::Failed(error.to_string()))?;
        let known = members(raft)
            .get(&to)
            .map_or(Uuid::nil(), |peer| peer.node_uuid);
        let status = self.shared.status.status();
        assert!(
            status.len() <= MAX_STATUS_BYTES,
            "a status of {} bytes",
            status.len()
        );
        // This must be a separate statement, so that the lock is released before the next calls
        // wait for Raft's metrics. A task that holds the metrics may wait for this lock.
        let initial_members = checksum(&self.state().initial_members);
        Ok(proto::Exchange {
            node_id: self.shared.links.identity.node_id,
            node_uuid: uuid_bytes(self.shared.links.identity.node_uuid),
            pristine: !initialized,
            initial_members,
            known_uuid: uuid_bytes(known),
            peer: Some(self.shared.peer.to_proto()),
            status,
            membership_index: OwnMembership::of(raft, to).committed_index,
            leads: leads_a_majority(raft, self.shared.timing),
            joins: self.joins(),
            boot: self.shared.status.boot(),
            report: self.shared.status.report(),
        })
    }

    /// Stops this node when the cluster has removed it. This node may never receive the entry that
    /// removes it, because a leader stops sending once the entry is committed. Therefore the peers'
    /// answers count too.
    fn stop_if_removed(&self, answer: Option<&proto::Exchange>) {
        if self.joins() {
            return;
        }
        let me = self.shared.links.identity.node_id;
        let own = OwnMembership::of(&self.shared.raft, me);
        let removed = {
            let mut state = self.state();
            state.was_member |= own.member;
            let founder = state.initial_members.contains_key(&me);
            own.removed(state.was_member || founder, answer)
        };
        if removed {
            let reason = format!(
                "node {me} is no member of the cluster any more: it was removed; its data \
                 directory is of no use, and a node in its place needs an empty one, a new \
                 --node-id and --join"
            );
            self.shared.watchdog.fail(reason);
        }
    }

    fn receive_message(&self, from: NodeId, exchange: &proto::Exchange, fresh: bool) {
        self.state().heard.insert(from, Instant::now());
        self.shared.status.heard(from, exchange.boot);
        if exchange.status.len() <= MAX_STATUS_BYTES {
            let status = exchange.status.clone();
            self.shared.status.received(from, status, fresh);
        }
        if (1..=MAX_STATUS_BYTES).contains(&exchange.report.len()) {
            self.shared.status.reported(from, exchange.report.clone());
        }
    }

    fn state(&self) -> parking_lot::MutexGuard<'_, State> {
        self.shared.state.lock()
    }
}

/// This node's own membership, as its log has it.
struct OwnMembership {
    /// Whether the membership in effect contains this node.
    member: bool,
    /// Log index of that membership, or `None` without a log. The first membership has index 0.
    index: Option<u64>,
    /// The same as `index`, but 0 while that entry is not committed.
    committed_index: u64,
}

impl OwnMembership {
    fn of(raft: &Raft, me: NodeId) -> OwnMembership {
        let metrics = raft.metrics();
        let metrics = metrics.borrow_watched();
        let stored = &metrics.membership_config;
        let index = stored.log_id().as_ref().map(|id| id.index());
        let committed = metrics.local_committed.as_ref().map(|id| id.index());
        OwnMembership {
            member: stored.get_node(&me).is_some(),
            index,
            committed_index: index.filter(|_| index <= committed).unwrap_or_default(),
        }
    }

    /// Returns whether the cluster has removed this node. `known` means that this node was a member
    /// before. `answer` is a peer's message.
    fn removed(&self, known: bool, answer: Option<&proto::Exchange>) -> bool {
        let Some(index) = self.index else {
            return false;
        };
        let peer_confirms = answer.is_some_and(|answer| {
            let unknown = !answer.pristine && answer.known_uuid.is_empty();
            let later = answer.membership_index > index;
            // A new node may read old memberships first, so only the leader's answer proves a
            // removal.
            let leads = answer.leads && answer.membership_index >= index;
            unknown && ((known && later) || (!self.member && leads))
        });
        peer_confirms || (known && !self.member && self.committed_index > 0)
    }
}

/// Returns whether this node leads and a majority has confirmed it recently. A leader that is cut
/// off still considers itself the leader, but does not know of members added since.
fn leads_a_majority(raft: &Raft, timing: Timing) -> bool {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    let alone = metrics.membership_config.voter_ids().count() == 1;
    let acked = metrics.last_quorum_acked.as_ref();
    // A majority's answers grant a lease. No other node can lead before the lease ends.
    let leased = acked.is_some_and(|at| at.elapsed() < timing.election_max);
    metrics.state.is_leader() && (alone || leased)
}

/// Returns whether a committed membership contains a node.
pub(crate) fn is_committed_member(raft: &Raft, node: NodeId) -> bool {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    let committed = &metrics.committed_membership_config;
    committed.get_node(&node).is_some()
}

/// Returns all members of the membership in effect on this node, including learners.
pub(crate) fn members(raft: &Raft) -> BTreeMap<NodeId, Peer> {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    metrics
        .membership_config
        .nodes()
        .map(|(id, peer)| (*id, peer.clone()))
        .collect()
}

/// Returns the uuid that the membership has for a node.
pub(crate) fn known_uuid(raft: &Raft, node: NodeId) -> Option<Uuid> {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    metrics
        .membership_config
        .get_node(&node)
        .map(|peer| peer.node_uuid)
}

/// Returns the addresses and the uuid of a node that answered.
pub(crate) fn peer_of(exchange: &proto::Exchange) -> Peer {
    let mut peer = exchange
        .peer
        .as_ref()
        .map(Peer::from_proto)
        .unwrap_or_default();
    peer.node_uuid = uuid_from(&exchange.node_uuid);
    peer
}

/// Returns a checksum of a member list, or 0 for an empty list. FNV-1a suffices, because the value
/// only has to be equal on every machine.
pub(crate) fn checksum(members: &BTreeMap<NodeId, String>) -> u64 {
    if members.is_empty() {
        return 0;
    }
    let text: String = members
        .iter()
        .map(|(id, address)| format!("{id}={address},"))
        .collect();
    text.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}
