//! The shard: one Raft group and its state, as the rest of the node sees it.
//!
//! ```text
//! propose --> propose::run (stamps, batches) --> raft --> apply::Machine (engine, store)
//!                                                           --> replies, effects --> Duties
//! read    --> raft's read index --> applied --> View
//! ```
//!
//! `Core` has what every node has. `Office` has what only a leader has; `lead::run` begins and ends
//! it. The shard reaches the code above it only through `Duties`.

pub(crate) mod admission;
mod apply;
mod brake;
mod candidacy;
mod delivery;
mod disk;
mod duties;
mod effect;
mod embedded;
mod exchange;
mod forwarded;
mod hold;
mod item;
mod lead;
pub(crate) mod limits;
mod loops;
mod lost_tasks;
mod mark;
mod metrics;
mod office;
mod overview;
mod parts;
mod pending;
mod propose;
mod read;
mod recent;
mod record;
mod soundness;
mod unavailable;
mod versions;
mod watchers;
mod work_metrics;
mod worker_polls;

pub use apply::Machine;
pub(crate) use apply::{stage_of, staged_of};
pub(crate) use duties::{Claimed, Duties, Work};
pub(crate) use effect::token;
pub use exchange::Exchange;
pub use forwarded::ForwardedPoll;
pub(crate) use hold::after_hold;
pub(crate) use item::first_stamp;
pub use item::{LogItem, decode as decode_item};
pub(crate) use loops::run_all;
pub(crate) use lost_tasks::watch as watch_lost_tasks;
pub(crate) use mark::propose as propose_marks;
pub(crate) use office::Office;
pub use parts::{Seed, ShardParts};
pub(crate) use record::convert_changes;
pub use record::{StateRecord, View};
pub use steadfast_raft::Leadership;
pub use unavailable::Unavailable;
pub use versions::RaiseError;
pub(crate) use work_metrics::time_in_queue;
pub(crate) use worker_polls::worker_key;
pub use worker_polls::{OpenPoll, Poll};

use crate::clock::ClusterTime;
use crate::entropy::Entropy;
use crate::readers::Readers;
use crate::sizes::Sizes;
use crate::telemetry::Telemetry;
use arc_swap::ArcSwapOption;
use parts::{Health, TaskDelivery};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use steadfast_engine::id::{PollId, RunRef};
use steadfast_engine::mutation::TaskToken;
use steadfast_engine::read::run as read_run;
use steadfast_engine::{Fault, Mutation, Refusal, Reply};
use steadfast_planted::{Bug, planted};
use steadfast_raft::{RaftNode, Watchdog};
use steadfast_storage::state::StateStore;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use watchers::RunWatchers;

/// How long a call waits for a leader: longer than an election usually takes.
pub(crate) const LEADER_WAIT: Duration = Duration::from_secs(2);

/// Whether a mutation adds work or finishes it. A full node must still be able to finish work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    /// Finishes work, like completions, heartbeats and timers. A quarter of the limits is reserved
    /// for it.
    Drains,
    /// Adds work, like starts and signals. Refused first when the node is full.
    Fills,
}

/// A handle of the shard. Clones share the same state.
#[derive(Debug, Clone)]
pub struct Shard {
    pub(crate) core: Arc<Core>,
}

/// What every node has, whether it leads or not.
#[derive(Debug)]
pub(crate) struct Core {
    node_id: u64,
    /// Random id of this process. Part of its poll ids and proposal ids.
    boot: u64,
    started_at: Instant,
    store: StateStore<StateRecord>,
    raft: OnceLock<RaftNode>,
    pub(crate) time: ClusterTime,
    pub(crate) entropy: Arc<dyn Entropy>,
    seed: Seed,
    pub(crate) sizes: Sizes,
    may_block: bool,
    pub(crate) readers: Readers,
    pub(crate) telemetry: Telemetry,
    /// What only a leader has; empty on other nodes. Use [`Core::with_office`].
    office: ArcSwapOption<Office>,
    /// Whether this node is in office and serves clients. Wakes calls that wait for a change.
    serves: watch::Sender<bool>,
    pub(crate) duties: Box<dyn Duties>,
    tasks: TaskDelivery,
    health: Health,
    /// Number of this process's last proposal. Counts over all offices.
    sequence: AtomicU64,
    /// These calls outlive the office: every node applies what they wait for.
    watchers: RunWatchers,
    /// Counts calls that wait for the state to change.
    standing: embedded::WaitingCalls,
    applied: watch::Sender<u64>,
    /// Changes when an API key is revoked.
    revocations: watch::Sender<()>,
    pub(crate) watchdog: Watchdog,
    /// The newest engine version that this node knows.
    engine_version: u32,
    versions: versions::Versions,
    /// Cancelled when the loops must end.
    stopped: CancellationToken,
}

/// The loops of a shard, to be run until the shard is stopped.
#[derive(Debug)]
pub struct ShardLoops {
    core: Arc<Core>,
}

impl Shard {
    /// As [`Shard::new`], with the code that stands above the shard.
    pub(crate) fn with_duties(
        parts: ShardParts,
        duties: Box<dyn Duties>,
    ) -> (Shard, Machine, ShardLoops) {
        let applied = parts.store.applied().map_or(0, |position| position.index);
        let boot = parts.entropy.number();
        let watchdog = Watchdog::default();
        let core = Arc::new(Core {
            node_id: parts.node_id,
            boot,
            started_at: Instant::now(),
            time: ClusterTime::new(parts.clock, parts.node_id),
            store: parts.store,
            raft: OnceLock::new(),
            entropy: parts.entropy,
            seed: parts.seed,
            sizes: parts.sizes,
            may_block: parts.may_block,
            telemetry: Telemetry::new(&watchdog),
            readers: Readers::new(parts.may_block),
            office: ArcSwapOption::empty(),
            serves: watch::Sender::new(false),
            duties,
            tasks: TaskDelivery::new(applied > 0),
            health: Health::new(),
            sequence: AtomicU64::new(0),
            watchers: RunWatchers::default(),
            standing: embedded::WaitingCalls::default(),
            applied: watch::Sender::new(applied),
            revocations: watch::Sender::new(()),
            watchdog,
            engine_version: parts.engine_version,
            versions: versions::Versions::default(),
            stopped: CancellationToken::new(),
        });
        let machine = Machine::new(core.clone());
        (Shard { core: core.clone() }, machine, ShardLoops { core })
    }

    /// Proposes a mutation and returns its outcome.
    ///
    /// # Errors
    /// [`Unavailable`]. Only after [`Unavailable::Unknown`] the mutation may still have been
    /// applied.
    pub async fn propose(
        &self,
        class: Class,
        mutation: Mutation,
    ) -> Result<Result<Reply, Refusal>, Unavailable> {
        self.core.wait_for_office().await?;
        if self.core.lacks_room(class, &mutation) {
            return Err(Unavailable::DiskLow);
        }
        if let Err(refusal) = mutation.admit(&self.view()) {
            return Ok(Err(refusal));
        }
        let at_once = planted(Bug::SignalAcknowledgedBeforeCommit)
            && matches!(mutation, Mutation::SignalWorkflowExecution(_));
        let answered = self
            .core
            .with_office(|office| self.core.propose(office, class, mutation))
            .unwrap_or(Err(Unavailable::NotLeader))?;
        if at_once {
            return Ok(Ok(Reply::Signaled { link: None }));
        }
        answered.await.unwrap_or(Err(Unavailable::Unknown))
    }

    /// Returns a view that contains everything that was acknowledged before the call.
    pub async fn read(&self) -> Result<View, Unavailable> {
        self.core.read().await
    }

    /// Returns a view of this node's applied state, which may be behind the leader's.
    #[must_use]
    pub fn view(&self) -> View {
        self.core.view()
    }

    /// Waits until a run has an event after `past_event_id`, has closed or is deleted, or until
    /// `deadline`. Returns the view of that moment.
    ///
    /// # Errors
    /// [`Unavailable::Full`] when too many calls wait.
    pub async fn run_changed(
        &self,
        run: &RunRef,
        past_event_id: i64,
        deadline: Instant,
    ) -> Result<View, Unavailable> {
        let has_event = |view: &View| {
            let found = read_run(view, run)?;
            Ok(found.is_none_or(|run| {
                run.close.is_some() || run.next_event_id > past_event_id.saturating_add(1)
            }))
        };
        self.wait_for_run(run, deadline, has_event).await
    }

    /// Waits until the condition holds, or until `deadline`. Checks the condition after each change
    /// of the run. Returns the last view.
    ///
    /// # Errors
    /// [`Unavailable::Full`] when too many calls wait.
    pub async fn wait_for_run(
        &self,
        run: &RunRef,
        deadline: Instant,
        is_reached: impl Fn(&View) -> Result<bool, Fault>,
    ) -> Result<View, Unavailable> {
        let wake_at = watchers::WakeAt::AnyChange;
        let reached = self.core.wait_for_run(run, wake_at, deadline, is_reached);
        reached.await
    }

    /// Returns whether this node leads and serves.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.core.in_office()
    }

    /// Returns the voter that should lead next, if this node leads. Prefers a voter with the right
    /// state, then a recent contact, then a right clock, then the longest log.
    #[must_use]
    pub fn successor(&self) -> Option<u64> {
        candidacy::successor(&self.core)
    }

    /// Hands the leadership to the node `to`, or to the [`Shard::successor`]. Clients notice only a
    /// delay: new calls wait for the new leader, and proposals in progress get their answers first.
    /// Returns whether this node no longer leads.
    pub async fn hand_over(&self, to: Option<u64>, within: Duration) -> bool {
        lead::hand_over(&self.core, to, within).await
    }

    /// Returns false if this node's state differs from the majority's, or if no state has a
    /// majority.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        self.core.unsound() == 0
    }

    /// Returns the leader's gRPC address, if another node leads.
    #[must_use]
    pub fn leader_grpc_address(&self) -> Option<String> {
        let leadership = self.core.raft()?.leadership();
        let leader = leadership.borrow().leader.clone()?;
        if leader.id == self.core.node_id {
            return None;
        }
        leader
            .peer
            .map(|peer| peer.grpc_address)
            .filter(|address| !address.is_empty())
    }

    /// Returns the leader's gRPC address, even if this node leads.
    #[must_use]
    pub fn leading_grpc_address(&self) -> Option<String> {
        let raft = self.core.raft()?;
        let leader = raft.leadership().borrow().leader.clone()?;
        if leader.id == self.core.node_id {
            return Some(raft.peer().grpc_address.clone());
        }
        leader.peer.map(|peer| peer.grpc_address)
    }

    /// Returns the address of the leader's health pages, even if this node leads.
    #[must_use]
    pub fn leading_http_address(&self) -> Option<String> {
        let raft = self.core.raft()?;
        let leader = raft.leadership().borrow().leader.clone()?;
        if leader.id == self.core.node_id {
            return Some(raft.peer().http_address.clone());
        }
        leader.peer.map(|peer| peer.http_address)
    }

    /// Returns cluster time as far as this node knows it, for use in answers.
    #[must_use]
    pub fn known_time(&self) -> steadfast_engine::Timestamp {
        match self.core.in_office() {
            true => self.core.time.now(),
            false => self.core.time.estimate_now(),
        }
    }

    /// Returns the address of the leader's health pages, if another node leads.
    #[must_use]
    pub fn leader_http_address(&self) -> Option<String> {
        let leader = self.core.raft()?.leadership().borrow().leader.clone()?;
        let peer = leader.peer.filter(|_| leader.id != self.core.node_id)?;
        Some(peer.http_address).filter(|address| !address.is_empty())
    }

    /// Returns the current leader and its later changes, as Raft sees them.
    ///
    /// # Panics
    /// Before [`ShardLoops::run`] was called.
    #[must_use]
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        match self.core.raft() {
            Some(raft) => raft.leadership(),
            None => panic!("the shard runs before it is asked"),
        }
    }

    /// Creates a poll that is to be forwarded to the leader.
    #[must_use]
    pub fn forwarded_poll(&self) -> ForwardedPoll {
        ForwardedPoll::new(self.clone())
    }

    /// Registers a poll that a worker has sent to this node. Returns `None` if the worker has shut
    /// down.
    #[must_use]
    pub fn open_poll(&self, instance_key: String) -> Option<OpenPoll> {
        self.core.tasks.worker_polls.begin(instance_key)
    }

    /// Ends the polls that this node holds for a worker, because the worker shuts down.
    pub fn end_polls_of(&self, instance_key: &str) {
        self.core.tasks.worker_polls.shut_down(instance_key);
    }

    /// Puts a claimed task back into its queue because its worker is gone. Followers ask the leader
    /// to do it.
    pub fn return_task(&self, token: TaskToken) {
        self.core.return_task(token, "its answer was not written");
    }

    /// Returns a new id for a poll of this process.
    #[must_use]
    pub fn next_poll_id(&self) -> PollId {
        let sequence = self.core.tasks.polls.fetch_add(1, Ordering::Relaxed) + 1;
        PollId {
            boot: self.core.boot,
            sequence,
        }
    }

    #[must_use]
    pub fn telemetry(&self) -> &Telemetry {
        &self.core.telemetry
    }

    pub(crate) fn revocations(&self) -> watch::Receiver<()> {
        self.core.revocations.subscribe()
    }

    pub(crate) fn sizes(&self) -> &Sizes {
        &self.core.sizes
    }

    /// Returns the text of a random UUID.
    #[must_use]
    pub fn uuid(&self) -> String {
        self.core.entropy.uuid()
    }

    /// Returns the shard's part of the status exchange between nodes.
    #[must_use]
    pub fn exchange(&self) -> Exchange {
        Exchange::new(&self.core)
    }

    #[must_use]
    pub fn store(&self) -> &StateStore<StateRecord> {
        &self.core.store
    }

    /// Cancelled when the node stops and all polls must end.
    pub(crate) fn polls_end(&self) -> &CancellationToken {
        &self.core.tasks.ending
    }

    /// Waits until the node must stop, and returns the reason.
    pub async fn failed(&self) -> String {
        self.core.watchdog.failed().await
    }

    /// Returns the watchdog that starts all tasks and threads of this node.
    #[must_use]
    pub fn watchdog(&self) -> &Watchdog {
        &self.core.watchdog
    }

    /// Writes recent changes to the files before an orderly stop, while calls still finish.
    pub async fn flush_before_stop(&self, within: Duration) {
        mark::flush_before_stop(&self.core, within).await;
    }

    /// Takes a mark that contains everything acknowledged before the call. Waits until the mark is
    /// durable on this node, and returns its log index.
    pub async fn take_mark(&self) -> Result<u64, Unavailable> {
        mark::take(&self.core).await
    }

    /// Raises the engine version to `to`, or with 0 to the newest that all members know. Returns the
    /// version in force afterwards. Works only on the leader.
    pub async fn raise_engine_version(&self, to: u32) -> Result<u32, RaiseError> {
        self.core.raise_engine_version(to).await
    }

    /// Returns the newest engine version that a member knows; `None` if the member was silent
    /// recently.
    #[must_use]
    pub fn newest_engine_version(&self, member: u64) -> Option<u32> {
        self.core.newest_engine_version(member)
    }

    /// Ends all current and future polls with empty answers. The first step when a node stops.
    pub fn end_polls(&self) {
        self.core.tasks.ending.cancel();
    }

    /// Ends all polls and the loops.
    pub fn stop(&self) {
        self.core.tasks.ending.cancel();
        self.core.stopped.cancel();
    }

    /// Writes the shard's gauges and counters to a page of metrics.
    pub fn render(&self, page: &mut crate::telemetry::Page) {
        metrics::render(&self.core, page);
    }
}

impl ShardLoops {
    /// Runs the shard on its Raft group until the shard is stopped. The shard's other methods work
    /// as soon as this function returns, before the future is polled.
    pub fn run(self, raft: RaftNode) -> impl Future<Output = ()> + Send + 'static {
        let Self { core } = self;
        let set = core.raft.set(raft);
        assert!(set.is_ok(), "a shard gets its Raft once");
        async move {
            let loops = loops::run_all([
                Box::pin(lead::run(&core)),
                Box::pin(candidacy::watch(&core)),
                Box::pin(worker_polls::watch(&core)),
                Box::pin(mark::purge_log(&core)),
                Box::pin(disk::watch(&core)),
                Box::pin(metrics::count_leaders(&core)),
            ]);
            core.stopped.run_until_cancelled(loops).await;
            core.leave_office();
        }
    }
}

impl Core {
    pub(crate) fn raft(&self) -> Option<&RaftNode> {
        self.raft.get()
    }

    pub(crate) fn view(&self) -> View {
        View(self.store.view())
    }

    /// Returns whether a worker has sent this poll to this process.
    pub(crate) fn is_own(&self, poll: PollId) -> bool {
        poll.boot == self.boot
    }

    /// Waits up to two seconds until this node leads and serves.
    pub(crate) async fn wait_for_office(&self) -> Result<(), Unavailable> {
        if self.in_office() {
            return Ok(());
        }
        if self.stopped.is_cancelled() {
            return Err(Unavailable::Stopping);
        }
        let Some(raft) = self.raft() else {
            return Err(Unavailable::NoLeader);
        };
        let (mut serves, mut leadership) = (self.serves.subscribe(), raft.leadership());
        let mine = |now: &Leadership| {
            now.leader
                .as_ref()
                .is_none_or(|leader| leader.id == self.node_id)
        };
        tokio::select! {
            biased;
            _ = serves.wait_for(|serves| *serves) => Ok(()),
            _ = leadership.wait_for(|now| !mine(now)) => Err(Unavailable::NotLeader),
            () = self.stopped.cancelled() => Err(Unavailable::Stopping),
            () = tokio::time::sleep(LEADER_WAIT) => Err(Unavailable::NoLeader),
        }
    }

    fn next_sequence(&self) -> u64 {
        self.sequence.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Returns the Raft ids of the members that vote.
    fn voters(&self) -> std::collections::BTreeSet<u64> {
        self.raft()
            .map(|raft| raft.members().voters)
            .unwrap_or_default()
    }
}
