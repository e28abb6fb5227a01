//! A cluster of simulated nodes, and the faults of their machines.

use super::clock::WrongClock;
use super::network::SimulatedNetwork;
use super::outbound;
use super::store::FailingStore;
use super::trace::Trace;
use crate::workload::Receiver;
use futures::FutureExt;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use steadfast_engine::budget::{BUDGET_KEY, MUTATION_STEPS};
use steadfast_engine::{ENGINE_VERSION, Timestamp};
use steadfast_raft::{RaftNode, Timing};
use steadfast_server::entropy::SeededEntropy;
use steadfast_server::node::heal::{Healed, heal_stopped};
use steadfast_server::node::{Environment, Node, NodeOptions, StartError, Threads};
use steadfast_server::shard::{Seed, Shard};
use steadfast_server::sizes::Sizes;
use steadfast_storage::disk::{CrashLoss, SimulatedDisk};
use steadfast_storage::state::MemoryIndexFactory;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

/// The wall clock at the start of each simulation: 2026-01-01.
pub(super) const WALL: Timestamp = Timestamp(1_767_225_600_000_000_000);
const PATIENCE: Duration = Duration::from_secs(120);

#[derive(Debug)]
struct Machine {
    node: Node,
    disk: SimulatedDisk,
    clock: Arc<WrongClock>,
}

/// The access of callers to a running node.
#[derive(Debug, Clone)]
pub struct NodeAccess {
    pub shard: Shard,
    /// The node's Raft, for operators.
    pub raft: RaftNode,
    /// Cancelled when the machine is gone. No answer leaves the node after that.
    pub life: CancellationToken,
    held: watch::Sender<bool>,
}

impl NodeAccess {
    /// Waits until the machine is not paused.
    pub async fn wait_until_unpaused(&self) {
        // `wait_for` fails only without a sender, and `self` holds the sender.
        drop(self.held.subscribe().wait_for(|held| !held).await);
    }
}

/// The access to all running nodes, by node id. Clones share their content.
#[derive(Debug, Clone, Default)]
pub struct NodeDirectory(Arc<Mutex<BTreeMap<u64, NodeAccess>>>);

impl NodeDirectory {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, NodeAccess>> {
        self.0.lock()
    }

    /// Returns the access to a node, or `None` if the node does not run.
    #[must_use]
    pub fn get(&self, id: u64) -> Option<NodeAccess> {
        self.lock().get(&id).cloned()
    }

    /// Returns the access to all running nodes, ordered by node id.
    #[must_use]
    pub fn all(&self) -> Vec<NodeAccess> {
        self.lock().values().cloned().collect()
    }

    /// Returns the shards of all running nodes, ordered by node id.
    #[must_use]
    pub fn shards(&self) -> Vec<Shard> {
        self.lock()
            .values()
            .map(|access| access.shard.clone())
            .collect()
    }

    /// Returns the shards of all running nodes with their node ids.
    #[must_use]
    pub fn shards_by_id(&self) -> Vec<(u64, Shard)> {
        let nodes = self.lock();
        let shard = |(id, access): (&u64, &NodeAccess)| (*id, access.shard.clone());
        nodes.iter().map(shard).collect()
    }

    /// Returns the shard of a node that believes that it is the leader.
    #[must_use]
    pub fn leader(&self) -> Option<Shard> {
        self.shards().into_iter().find(Shard::is_leader)
    }

    /// Returns the access to a node that believes that it is the leader.
    #[must_use]
    pub fn leader_access(&self) -> Option<NodeAccess> {
        let all = self.all();
        all.into_iter().find(|access| access.shard.is_leader())
    }

    /// Gives access to the running nodes of another directory, until [`NodeDirectory::close_all`].
    pub(super) fn follow(&self, other: &NodeDirectory) {
        let mut own = self.lock();
        own.retain(|_, access| !access.life.is_cancelled());
        for (id, access) in other.lock().iter() {
            own.entry(*id).or_insert_with(|| NodeAccess {
                life: access.life.child_token(),
                ..access.clone()
            });
        }
    }

    pub(super) fn close_all(&self) {
        std::mem::take(&mut *self.lock())
            .values()
            .for_each(|access| access.life.cancel());
    }

    fn close(&self, id: u64) {
        if let Some(access) = self.lock().remove(&id) {
            access.life.cancel();
        }
    }
}

/// A cluster whose machines can crash, stop, pause, restart and lose their network.
#[derive(Debug)]
pub struct Cluster {
    seed: u64,
    /// The number of initial members. They have the ids from 1 on.
    founders: u64,
    sizes: Sizes,
    trace: Trace,
    network: SimulatedNetwork,
    machines: BTreeMap<u64, Machine>,
    /// The ids of all members, running or not.
    members: BTreeSet<u64>,
    /// For each node that was added later: the member that it asked to join.
    joined: BTreeMap<u64, u64>,
    doors: NodeDirectory,
    receiver: Receiver,
    store: Option<FailingStore>,
    lives: u64,
    /// The newest engine version that each node's program supports.
    programs: BTreeMap<u64, u32>,
    /// The newest engine version that the program of a new node supports.
    new_program: u32,
}

fn name(id: u64) -> String {
    format!("n{id}")
}

/// Polls until `look` returns a value.
///
/// # Panics
/// Panics if there is no value after two (virtual) minutes.
pub async fn eventually<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let until = Instant::now() + PATIENCE;
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(Instant::now() < until, "not in time: {what}");
        sleep(Duration::from_millis(10)).await;
    }
}

impl Cluster {
    /// Starts `size` nodes with a perfect network and correct clocks.
    pub async fn start(seed: u64, size: u64, trace: &Trace) -> Result<Cluster, StartError> {
        Self::start_sized(seed, size, Sizes::default(), trace).await
    }

    /// Does the same as [`Cluster::start`], with other sizes of logs and state files.
    pub async fn start_sized(
        seed: u64,
        size: u64,
        sizes: Sizes,
        trace: &Trace,
    ) -> Result<Cluster, StartError> {
        let mut cluster = Cluster {
            seed,
            founders: size,
            sizes,
            trace: trace.clone(),
            network: SimulatedNetwork::new(seed, trace),
            machines: BTreeMap::new(),
            members: (1..=size).collect(),
            joined: BTreeMap::new(),
            doors: NodeDirectory::default(),
            receiver: Receiver::simulated(),
            store: None,
            lives: 0,
            programs: BTreeMap::new(),
            new_program: ENGINE_VERSION,
        };
        for id in 1..=size {
            let clock = Arc::new(WrongClock::new(WALL));
            let disk = SimulatedDisk::new();
            cluster.restart(Crashed { id, disk, clock }).await?;
        }
        Ok(cluster)
    }

    /// Gives all nodes an object store, also those that start later.
    pub(super) fn add_store(&mut self) -> FailingStore {
        let store = FailingStore::new(self.seed, &self.trace);
        for shard in self.doors.shards() {
            store.attach(&shard, &self.sizes);
        }
        self.store.insert(store).clone()
    }

    /// Starts a new machine with an empty disk, which asks the member `asks` to join the cluster.
    pub async fn join(&mut self, id: u64, asks: u64) -> Result<(), StartError> {
        self.joined.insert(id, asks);
        self.members.insert(id);
        let clock = Arc::new(WrongClock::new(self.true_time()));
        let disk = SimulatedDisk::new();
        self.restart(Crashed { id, disk, clock }).await
    }

    /// Returns the time of a correct wall clock.
    #[must_use]
    pub fn true_time(&self) -> Timestamp {
        let passed = i64::try_from(self.trace.elapsed().as_nanos()).unwrap_or(i64::MAX);
        Timestamp(WALL.0.saturating_add(passed))
    }

    /// Removes a node from the list of members. Its machine runs until it is stopped.
    pub fn forget(&mut self, id: u64) {
        self.members.remove(&id);
    }

    /// Returns the newest engine version that a node's program supports.
    #[must_use]
    pub fn program(&self, id: u64) -> u32 {
        self.programs.get(&id).copied().unwrap_or(self.new_program)
    }

    /// Sets the newest engine version that new nodes support.
    pub fn set_new_program(&mut self, engine_version: u32) {
        self.new_program = engine_version;
    }

    /// Lets a node run the program of new nodes after its next start.
    pub fn upgrade(&mut self, id: u64) {
        self.programs.insert(id, self.new_program);
    }

    /// Returns the settings of a new cluster. Every second seed has fair queues.
    fn settings(&self) -> Seed {
        let is_fair = self.seed % 2 == 1;
        let fairness = ("matching.enableFairness".to_owned(), is_fair.to_string());
        // With a tiny budget, all work that can continue later does so after one or two records.
        let steps = [1, 400, MUTATION_STEPS][(self.seed % 3) as usize];
        Seed {
            config: vec![fairness, (BUDGET_KEY.to_owned(), steps.to_string())],
            ..Seed::default()
        }
    }

    /// Starts a machine, for the first time or after a crash.
    ///
    /// # Errors
    /// Returns a [`StartError`], for example if the disk is damaged.
    pub async fn restart(&mut self, crashed: Crashed) -> Result<(), StartError> {
        let Crashed { id, disk, clock } = crashed;
        self.trace.line(|| format!("start of {id}"));
        let (options, environment, disk) = self.new_life(id, disk, &clock);
        let node = Box::pin(Node::start_with(options, environment)).await?;
        outbound::connect(node.shard(), &self.receiver);
        if let Some(store) = &self.store {
            store.attach(node.shard(), &self.sizes);
        }
        self.network.listen(&name(id), node.raft().inbound());
        let access = NodeAccess {
            shard: node.shard().clone(),
            raft: node.raft().clone(),
            life: CancellationToken::new(),
            held: watch::Sender::new(false),
        };
        self.doors.lock().insert(id, access);
        self.machines.insert(id, Machine { node, disk, clock });
        Ok(())
    }

    /// Lets a stopped machine check and heal its files, in the background.
    pub fn heal_files(&mut self, crashed: &Crashed) -> JoinHandle<Result<Healed, StartError>> {
        let (options, environment, _) =
            self.new_life(crashed.id, crashed.disk.clone(), &crashed.clock);
        tokio::spawn(async move { heal_stopped(&options, &environment).await })
    }

    fn new_life(
        &mut self,
        id: u64,
        disk: SimulatedDisk,
        clock: &Arc<WrongClock>,
    ) -> (NodeOptions, Environment, SimulatedDisk) {
        self.lives += 1;
        let disk = self.trace.disk(id, disk);
        let options = NodeOptions {
            node_id: id,
            cluster_name: "simulation".into(),
            data_dir: "/data".into(),
            advertise_raft_address: name(id),
            advertise_grpc_address: format!("grpc-{id}"),
            initial_members: match self.joined.contains_key(&id) {
                true => BTreeMap::new(),
                false => (1..=self.founders).map(|id| (id, name(id))).collect(),
            },
            join: self
                .joined
                .get(&id)
                .map(|asks| name(*asks))
                .unwrap_or_default(),
            seed: self.settings(),
            engine_version: Some(*self.programs.entry(id).or_insert(self.new_program)),
            ..NodeOptions::default()
        };
        let entropy = self.seed.wrapping_mul(1_000_003) + self.lives;
        let environment = Environment {
            clock: clock.clone(),
            entropy: Arc::new(SeededEntropy::new(entropy)),
            disk: Arc::new(disk.clone()),
            // The index is kept in memory only, so it is lost with the machine.
            index: Arc::new(MemoryIndexFactory::new()),
            transport: self.network.transport(&name(id)),
            threads: Threads::Inline,
            timing: Timing::default(),
            sizes: self.sizes,
        };
        (options, environment, disk)
    }

    /// Returns the access to all running nodes.
    #[must_use]
    pub fn nodes(&self) -> &NodeDirectory {
        &self.doors
    }

    /// Returns the receiver of the nodes' notifications.
    #[must_use]
    pub fn receiver(&self) -> &Receiver {
        &self.receiver
    }

    /// Returns the network, to inject faults.
    #[must_use]
    pub fn network(&self) -> &SimulatedNetwork {
        &self.network
    }

    /// Waits for a leader other than `except` and returns its id.
    pub async fn leader(&self, except: Option<u64>) -> u64 {
        eventually("a leader", || {
            let serves = |(id, machine): (&u64, &Machine)| {
                (Some(*id) != except && machine.node.shard().is_leader()).then_some(*id)
            };
            self.machines.iter().find_map(serves)
        })
        .await
    }

    /// Cuts the power of one machine, or kills its process (with [`CrashLoss::Nothing`]).
    ///
    /// # Panics
    /// Panics if the machine does not run.
    pub async fn crash(&mut self, id: u64, loss: CrashLoss) -> Crashed {
        self.trace.line(|| format!("crash of {id}, {loss:?}"));
        let Machine { node, disk, clock } = self.take(id);
        let disk = disk.crash(loss);
        end(&self.network, id, &node).await;
        Crashed { id, disk, clock }
    }

    /// Stops one node in an orderly way.
    ///
    /// # Panics
    /// Panics if the machine does not run.
    pub async fn stop_one(&mut self, id: u64) -> Crashed {
        self.trace.line(|| format!("stop of {id}"));
        let Machine { node, disk, clock } = self.take(id);
        node.stop().await;
        self.network.remove(&name(id));
        let disk = disk.crash(CrashLoss::AllUnsynced);
        Crashed { id, disk, clock }
    }

    fn take(&mut self, id: u64) -> Machine {
        self.release(id);
        self.doors.close(id);
        let machine = self.machines.remove(&id);
        machine.expect("only a running machine is crashed or stopped")
    }

    /// Waits until a node fails and returns the reason.
    ///
    /// # Panics
    /// Panics if the node has not failed after two (virtual) minutes.
    pub async fn failed(&self, id: u64) -> String {
        let failed = timeout(PATIENCE, self.machines[&id].node.failed()).await;
        failed.expect("the node fails in time")
    }

    /// Returns the running nodes that have failed, with the reasons.
    #[must_use]
    pub fn failures(&self) -> Vec<(u64, String)> {
        let failed = |(id, machine): (&u64, &Machine)| {
            let reason = machine.node.failed().now_or_never()?;
            Some((*id, reason))
        };
        self.machines.iter().filter_map(failed).collect()
    }

    /// Returns the ids of all members, running or not.
    #[must_use]
    pub fn members(&self) -> &BTreeSet<u64> {
        &self.members
    }

    /// Pauses a machine: no message of nodes or callers enters or leaves. (The node's timers go on,
    /// unlike those of a stopped process. Messages that they cause leave after the pause.)
    pub fn hold(&self, id: u64) {
        self.network.hold(&name(id));
        if let Some(access) = self.doors.get(id) {
            access.held.send_replace(true);
        }
    }

    /// Ends the pause of a machine. All waiting messages are delivered at once.
    pub fn release(&self, id: u64) {
        self.network.release(&name(id));
        if let Some(access) = self.doors.get(id) {
            access.held.send_replace(false);
        }
    }

    /// Returns the ids of the running nodes.
    #[must_use]
    pub fn running(&self) -> Vec<u64> {
        self.machines.keys().copied().collect()
    }

    /// Returns the disk of a node, or `None` if the node does not run.
    #[must_use]
    pub fn disk(&self, id: u64) -> Option<&SimulatedDisk> {
        self.machines.get(&id).map(|machine| &machine.disk)
    }

    /// Drops all messages from one node to another.
    pub fn cut(&self, from: u64, to: u64) {
        self.network.cut(&name(from), &name(to));
    }

    /// Delays all messages from one node to another.
    pub fn slow(&self, from: u64, to: u64, by: Duration) {
        self.network.slow(&name(from), &name(to), by);
    }

    /// Fills a disk until only `free` bytes are left.
    pub fn fill_disk(&self, id: u64, free: u64) {
        self.machines[&id].disk.leave_free(free);
    }

    /// Cuts all links of a node, in both directions.
    pub fn isolate(&self, id: u64) {
        for other in self.members.iter().filter(|other| **other != id) {
            self.network.cut(&name(id), &name(*other));
            self.network.cut(&name(*other), &name(id));
        }
    }

    /// Repairs all links.
    pub fn heal(&self) {
        self.network.heal();
    }

    /// Moves one node's wall clock by some nanoseconds.
    pub fn jump_clock(&self, id: u64, nanos: i64) {
        self.machines[&id].clock.jump(nanos);
    }

    /// Sets the speed of one machine's clocks, relative to true time.
    pub fn drift_clock(&self, id: u64, rate: f64) {
        if let Some(machine) = self.machines.get(&id) {
            machine.clock.set_rate(rate);
        }
    }

    /// Returns the shards of all nodes, ordered by node id.
    ///
    /// # Panics
    /// Panics if a member does not run.
    #[must_use]
    pub fn all(&self) -> Vec<Shard> {
        let all = self.doors.shards();
        assert_eq!(all.len(), self.members.len(), "all nodes run");
        all
    }

    pub async fn stop(self) {
        for (id, machine) in self.machines {
            self.doors.close(id);
            end(&self.network, id, &machine.node).await;
        }
    }
}

/// Stops a node without an orderly shutdown. The network must drop the node, because each holds a
/// reference to the other.
async fn end(network: &SimulatedNetwork, id: u64, node: &Node) {
    network.remove(&name(id));
    node.shard().stop();
    node.shard().store().stop();
    node.raft().shutdown().await;
}

/// The remains of a machine after a crash or stop, from which it can start again.
#[derive(Debug, Clone)]
pub struct Crashed {
    pub id: u64,
    disk: SimulatedDisk,
    clock: Arc<WrongClock>,
}

impl Crashed {
    /// Cuts the power of a machine that heals, or whose start has failed.
    pub fn crash_again(&mut self, loss: CrashLoss) {
        self.disk = self.disk.crash(loss);
    }

    /// Frees the space on the disk.
    pub fn make_room(&self) {
        self.disk.leave_free(u64::MAX);
    }
}
