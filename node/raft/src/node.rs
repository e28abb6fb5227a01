//! The handle through which the node uses Raft.

mod members;
mod snapshots;

use crate::bootstrap::{self, BootstrapError, Bootstrapped};
use crate::config::RaftOptions;
use crate::exchange::{Exchanger, StatusExchange};
use crate::handshake::Identity;
use crate::inbound::{Inbound, Served};
use crate::leadership::{self, Leadership};
use crate::link::Links;
use crate::log_hold::LogHolds;
use crate::log_store::LogStore;
use crate::machine::StateMachine;
use crate::membership::{self, Members, MembershipError};
use crate::network::Network;
use crate::peer::{NodeId, Peer};
use crate::propose::{self, Proposed};
use crate::read_index::{ReadError, ReadIndex};
use crate::state_machine::Machine;
use crate::transport::Transport;
use crate::types::{Raft, Runtime};
use crate::watchdog::Watchdog;
use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use steadfast_storage::log::Log;
use tokio::runtime::Handle;
use tokio::sync::{oneshot, watch};
use tokio::task::{AbortHandle, JoinHandle};
use tokio::time::timeout;

/// Limits how long `shutdown` waits for the apply thread to finish its batch.
const APPLY_STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// Changes the seed for inbound lanes, so that their random numbers differ from openraft's.
const INBOUND_SEEDS: u64 = 0x9e37_79b9_7f4a_7c15;

/// An error that kept Raft from starting.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The settings contradict each other.
    #[error("raft settings: {0}")]
    Settings(String),
    /// The apply thread could not be started.
    #[error("the apply thread: {0}")]
    Thread(#[from] std::io::Error),
    /// The log or the state cannot be read, or they do not fit together.
    #[error("log or state: {0}")]
    Storage(String),
    /// The runtime is shutting down.
    #[error("the runtime has stopped")]
    Stopped,
}

/// How far this node has come. All values are log indexes, or `None` when there is no such entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Progress {
    /// The newest entry in the log.
    pub last_log: Option<u64>,
    /// The newest entry that this node knows to be committed.
    pub committed: Option<u64>,
    /// The newest entry that this node has applied.
    pub applied: Option<u64>,
    /// The newest durable snapshot that Raft knows of.
    pub snapshot: Option<u64>,
    /// The newest entry that was purged from the log.
    pub purged: Option<u64>,
}

/// The state of replication to a peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerProgress {
    pub id: NodeId,
    pub peer: Peer,
    pub voter: bool,
    /// The newest entry that the peer is known to have. Only a leader knows this.
    pub matched: Option<u64>,
    /// Time since the last message from the peer.
    pub last_contact: Option<Duration>,
    /// Time that the peer takes to answer. `None` before its first answer.
    pub round_trip: Option<Duration>,
}

/// A running Raft node. Clones share the same node.
#[derive(Debug, Clone)]
pub struct RaftNode {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    options: RaftOptions,
    raft: Raft,
    machine: Machine,
    runtime: Handle,
    links: Links,
    network: Network,
    /// Peers to which this node is sending a snapshot for a rebuild.
    rebuilding: Mutex<BTreeSet<NodeId>>,
    exchanger: Exchanger,
    inbound: Inbound,
    reads: ReadIndex,
    leadership: watch::Receiver<Leadership>,
    watchdog: Watchdog,
    stopping: watch::Sender<bool>,
    /// The term in which this node last handed over its leadership, or 0.
    handed_over: AtomicU64,
    /// Allows only one membership change at a time.
    changing: Arc<tokio::sync::Mutex<()>>,
    tasks: Vec<AbortHandle>,
    machine_ended: Mutex<Option<oneshot::Receiver<()>>>,
}

impl RaftNode {
    /// Starts Raft on `runtime`, which Raft should not share. The log's writer must already run.
    /// Before this returns, the state machine applies all committed entries that it lacks.
    /// The caller's [`Watchdog::current`] watches all tasks of Raft.
    pub async fn start(
        runtime: &Handle,
        options: RaftOptions,
        log: Log,
        machine: impl StateMachine,
        transport: Arc<dyn Transport>,
        status: Arc<dyn StatusExchange>,
    ) -> Result<RaftNode, StartError> {
        let machine = Box::new(machine);
        let started = spawn_start(runtime, options, log, machine, transport, status);
        started.await.map_err(|_| StartError::Stopped)?
    }

    pub fn id(&self) -> NodeId {
        self.inner.options.node_id
    }

    /// Returns this node's addresses and the identity of its data directory.
    pub fn peer(&self) -> &Peer {
        &self.inner.options.peer
    }

    /// Returns the handle to which transports pass the lanes that peers open.
    pub fn inbound(&self) -> Inbound {
        self.inner.inbound.clone()
    }

    /// Starts a watched task on Raft's runtime.
    pub(crate) fn task<F>(&self, name: &'static str, work: F) -> JoinHandle<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        self.inner.watchdog.task_on(&self.inner.runtime, name, work)
    }

    pub(crate) fn exchanger(&self) -> &Exchanger {
        &self.inner.exchanger
    }

    /// Enqueues a proposal without waiting. The order of calls is the order in the log. The future
    /// returns the entry's index once the entry is applied on this node. Dropping the future does
    /// not cancel the proposal.
    pub fn propose(&self, content: &[u8]) -> Proposed {
        propose::propose(&self.inner.raft, content)
    }

    /// Returns the index that must be applied before a linearizable read that begins now.
    pub async fn read_index(&self) -> Result<u64, ReadError> {
        self.inner.reads.get().await
    }

    /// Returns a channel with the current leader, which reports each change.
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.inner.leadership.clone()
    }

    /// Returns how far this node has come.
    pub fn progress(&self) -> Progress {
        let metrics = self.inner.raft.metrics();
        let metrics = metrics.borrow_watched();
        let index = |id: &Option<crate::types::LogId>| id.as_ref().map(|id| id.index());
        Progress {
            last_log: metrics.last_log_index,
            committed: index(&metrics.local_committed),
            applied: index(&metrics.last_applied),
            snapshot: index(&metrics.snapshot),
            purged: index(&metrics.purged),
        }
    }

    /// Returns the state of replication to every other member.
    pub fn peers(&self) -> Vec<PeerProgress> {
        let members = self.members();
        // Read both before the metrics are borrowed, to avoid a deadlock: a waiting writer of the
        // metrics blocks new readers, and one of these may hold the exchanger's lock.
        let last_contacts = self.inner.exchanger.last_contacts();
        let round_trips = self.inner.exchanger.last_round_trips();
        let metrics = self.inner.raft.metrics();
        let metrics = metrics.borrow_watched();
        let acked = |id: &NodeId| -> Option<Duration> {
            Some(metrics.heartbeat.as_ref()?.get(id)?.as_ref()?.elapsed())
        };
        let mut peers = Vec::new();
        for (id, peer) in members.peers {
            if id == self.id() {
                continue;
            }
            let matched = metrics.replication.as_ref().and_then(|all| all.get(&id));
            let heard = [acked(&id), last_contacts.get(&id).copied()];
            peers.push(PeerProgress {
                id,
                peer,
                voter: members.voters.contains(&id),
                matched: matched.and_then(|id| id.as_ref()).map(|id| id.index()),
                last_contact: heard.into_iter().flatten().min(),
                round_trip: round_trips.get(&id).copied(),
            });
        }
        peers
    }

    /// Returns the members of the cluster.
    pub fn members(&self) -> Members {
        membership::current(&self.inner.raft)
    }

    /// Returns whether this node has never been part of a cluster.
    pub async fn is_pristine(&self) -> Result<bool, MembershipError> {
        let initialized = self.inner.raft.is_initialized().await;
        initialized
            .map(|initialized| !initialized)
            .map_err(|_| MembershipError::Stopped)
    }

    /// Waits until this node is part of a cluster. The member with the lowest id initialises a new
    /// cluster once all members answer and none of them has data.
    ///
    /// `members` maps the id of each initial member to its raft address. With an empty map, the
    /// node waits until a member adds it.
    pub async fn bootstrap(
        &self,
        members: &BTreeMap<NodeId, String>,
    ) -> Result<Bootstrapped, BootstrapError> {
        let (node, members) = (self.clone(), members.clone());
        let task = async move { bootstrap::bootstrap(&node, &members).await };
        self.task("become a member", task)
            .await
            .unwrap_or(Err(BootstrapError::Stopped))
    }

    /// Joins an existing cluster. Asks the member at `address`, or the leader that this member
    /// names, to add this node as a learner. Repeats that until this node is a learner and has a
    /// log.
    pub async fn join(&self, address: &str) -> Result<Bootstrapped, BootstrapError> {
        let (node, address) = (self.clone(), address.to_owned());
        let task = async move { bootstrap::join(&node, &address).await };
        self.task("become a member", task)
            .await
            .unwrap_or(Err(BootstrapError::Stopped))
    }

    /// Initialises a cluster of `members`. Works only on a node that has never been part of a
    /// cluster.
    pub async fn initialize(&self, members: BTreeMap<NodeId, Peer>) -> Result<(), MembershipError> {
        self.change(|raft| async move { membership::initialize(&raft, members).await })
            .await
    }

    /// Adds a node without a vote, and waits until that node has nearly all entries.
    pub async fn add_learner(&self, id: NodeId, peer: Peer) -> Result<(), MembershipError> {
        let machine = self.inner.machine.clone();
        self.change(
            move |raft| async move { membership::add_learner(&raft, &machine, id, peer).await },
        )
        .await
    }

    /// Hands the leadership to `to`, or else to the voter with the newest log. Returns whether this
    /// node has stopped leading within the time limit `within`.
    pub async fn transfer_leader(&self, to: Option<NodeId>, within: Duration) -> bool {
        let mut leadership = self.leadership();
        let (leads, term) = {
            let now = leadership.borrow();
            (now.is_leader, now.term)
        };
        if !leads {
            return true;
        }
        let furthest = || {
            self.peers()
                .into_iter()
                .filter(|p| p.voter)
                .max_by_key(|p| p.matched)
        };
        let Some(to) = to.or_else(|| furthest().map(|peer| peer.id)) else {
            return false;
        };
        self.inner.handed_over.store(term, Ordering::Release);
        if self.inner.raft.trigger().transfer_leader(to).await.is_err() {
            return true;
        }
        timeout(within, leadership.wait_for(|now| !now.is_leader))
            .await
            .is_ok()
    }

    /// Returns whether this node leads and has not handed its leadership over. After a hand-over,
    /// openraft's leader sends no heartbeats and takes no proposals, even if the other node does
    /// not take over. The other nodes then have to elect a leader.
    pub fn holds_leadership(&self) -> bool {
        let leadership = self.inner.leadership.borrow();
        let handed_over = self.inner.handed_over.load(Ordering::Acquire);
        leadership.is_leader && leadership.term != handed_over
    }

    /// Sets whether this node starts an election when it misses a leader. The default is true. The
    /// node accepts a leadership that another node hands over in both cases.
    pub fn set_candidacy(&self, stands: bool) {
        self.inner.raft.runtime_config().elect(stands);
    }

    /// Starts an election on this node. For tests and operators.
    pub async fn campaign(&self) -> Result<(), MembershipError> {
        self.inner
            .raft
            .trigger()
            .elect(true)
            .await
            .map_err(|_| MembershipError::Stopped)
    }

    /// Waits until Raft has stopped, and returns the reason: a [`RaftNode::shutdown`] or a fault.
    /// After a fault the process must end.
    pub async fn stopped(&self) -> String {
        self.inner.watchdog.failed().await
    }

    /// Stops Raft, closes all lanes, and waits for the state machine to be dropped.
    pub async fn shutdown(&self) {
        self.inner.stopping.send_replace(true);
        if let Err(error) = self.inner.raft.shutdown().await {
            tracing::warn!(%error, "raft did not stop cleanly");
        }
        self.inner.machine.stop().await;
        self.inner.links.close();
        for task in &self.inner.tasks {
            task.abort();
        }
        let ended = { self.inner.machine_ended.lock().take() };
        if let Some(ended) = ended
            && timeout(APPLY_STOP_TIMEOUT, ended).await.is_err()
        {
            tracing::warn!("the apply thread is still busy");
        }
    }
}

/// This function is neither generic nor async, so that openraft is compiled once with this crate,
/// and not again with each program that starts a node.
fn spawn_start(
    runtime: &Handle,
    options: RaftOptions,
    log: Log,
    machine: Box<dyn StateMachine>,
    transport: Arc<dyn Transport>,
    status: Arc<dyn StatusExchange>,
) -> JoinHandle<Result<RaftNode, StartError>> {
    let seed = options.seed;
    let start = start(runtime.clone(), options, log, machine, transport, status);
    Watchdog::current().task_on(runtime, "start of Raft", Runtime::scope(seed, start))
}

async fn start(
    runtime: Handle,
    options: RaftOptions,
    log: Log,
    machine: Box<dyn StateMachine>,
    transport: Arc<dyn Transport>,
    status: Arc<dyn StatusExchange>,
) -> Result<RaftNode, StartError> {
    assert!(!options.peer.node_uuid.is_nil(), "a node has an identity");
    let config = Arc::new(valid_config(&options)?);
    let (machine, machine_ended) = Machine::start(options.apply, machine)?;
    let links = Links::new(Identity::of(&options, status.clone()), transport);
    let watchdog = Watchdog::current();
    let network = network_of(&options, &links, &log);
    let log = LogStore::new(log);
    let (store, state) = (log.clone(), machine.clone());
    let raft = Raft::new(options.node_id, config, network.clone(), store, state).await;
    let raft = raft.map_err(|error| StartError::Storage(error.to_string()))?;
    links.identity.members.0.get_or_init(|| raft.metrics());

    let (stopping, is_stopping) = watch::channel(false);
    let (leadership, leadership_now) = watch::channel(Leadership::default());
    let exchanger = Exchanger::new(
        links.clone(),
        raft.clone(),
        status,
        watchdog.clone(),
        &options,
        options.joins || is_new(&raft).await?,
    );
    let changing: Arc<tokio::sync::Mutex<()>> = Arc::default();
    let served = Served {
        identity: links.identity.clone(),
        raft: raft.clone(),
        machine: machine.clone(),
        log,
        exchanger: exchanger.clone(),
        watchdog: watchdog.clone(),
        changing: changing.clone(),
        heartbeats: Arc::default(),
        network: network.clone(),
        reads: ReadIndex::start(raft.clone()),
    };
    let reads = served.reads.clone();
    let (own, heartbeats) = ((options.node_id, options.timing), served.heartbeats.clone());
    let paces = crate::pace::run(raft.clone(), own, leadership_now.clone(), heartbeats);
    let inbound = Inbound::new(served, options.seed ^ INBOUND_SEEDS, is_stopping);
    let leads = leadership::watch(raft.clone(), leadership, watchdog.clone(), changing.clone());
    let lanes = inbound.clone();
    let exchanges = exchanger.clone().run(move || lanes.receiving().is_some());
    let tasks = vec![
        watchdog.task("leadership", leads).abort_handle(),
        watchdog.task("exchange", exchanges).abort_handle(),
        watchdog.task("pace", paces).abort_handle(),
    ];
    let inner = Arc::new(Inner {
        reads,
        options,
        raft,
        machine,
        runtime,
        links,
        network,
        rebuilding: Mutex::default(),
        exchanger,
        inbound,
        leadership: leadership_now,
        watchdog,
        stopping,
        handed_over: AtomicU64::new(0),
        changing,
        tasks,
        machine_ended: Mutex::new(Some(machine_ended)),
    });
    Ok(RaftNode { inner })
}

fn network_of(options: &RaftOptions, links: &Links, log: &Log) -> Network {
    Network {
        links: links.clone(),
        mode: options.apply,
        holds: Arc::new(LogHolds::new(log.clone())),
        snapshot_rate: options.snapshot_rate,
        watchdog: Watchdog::current(),
    }
}

async fn is_new(raft: &Raft) -> Result<bool, StartError> {
    let initialized = raft.is_initialized().await;
    Ok(!initialized.map_err(|_| StartError::Stopped)?)
}

fn valid_config(options: &RaftOptions) -> Result<openraft::Config, StartError> {
    let config = options.config().validate();
    config.map_err(|error| StartError::Settings(error.to_string()))
}
