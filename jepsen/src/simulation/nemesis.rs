//! Injects faults and repairs them, within the limits that a cluster must survive. Apart from a power
//! loss of all machines, more machines than a quorum can spare are rarely unavailable at once, and only
//! for a while. At most one disk is damaged or lost at a time, until its node has healed or is replaced.

mod bring;
mod disks;
mod healing;
mod links;
mod logs;
mod members;
mod observe;
mod upgrade;

use super::swarm::{Fault, Swarm};
use super::{Cluster, Crashed, Met, Situation, Trace};
use crate::evidence::{Observation, Violation};
use crate::log_story::{Logs, Shortened};
use members::Changing;
use rand::Rng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use steadfast_storage::disk::CrashLoss;
use tokio::time::{Instant, sleep};
use upgrade::Upgrade;

/// The interval at which the nemesis looks at the cluster.
const TICK: Duration = Duration::from_millis(50);
/// The duration of a sync on a healthy disk.
const SYNC_TAKES: Duration = Duration::from_micros(500);
/// The probability that one more machine than a quorum can spare is taken away for a while.
const ONE_MORE: f64 = 0.1;

/// A problem of a running machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ailment {
    /// The node must fail soon. Holds what its disk loses then.
    Dies(CrashLoss),
    /// The disk is full or nearly full. The node may stop. At its next start the disk has space again.
    Full,
    /// The disk has wrong data, or will have. If the node finds the damage, it heals. The node may
    /// never find the damage.
    Damaged,
}

/// Injects faults into one cluster and repairs them.
#[derive(Debug)]
pub struct Nemesis {
    cluster: Cluster,
    swarm: Swarm,
    chance: ChaCha8Rng,
    trace: Trace,
    /// Stopped machines, with the times of their restarts.
    down: Vec<(Instant, Crashed)>,
    sick: BTreeMap<u64, Ailment>,
    /// Paused machines, with the ends of their pauses.
    paused: BTreeMap<u64, Instant>,
    /// The time at which links and disks are repaired.
    mend_at: Option<Instant>,
    /// The current change of membership. Only one runs at a time.
    changing: Option<Changing>,
    /// The rolling upgrade. Only some seeds have one.
    upgrade: Option<Upgrade>,
    /// The member whose disk is damaged or lost.
    damaged: Option<u64>,
    healing: Option<healing::Healing>,
    /// Removed nodes that still run and must end.
    leaving: BTreeSet<u64>,
    /// The id of the next new node. Ids are never reused.
    next_id: u64,
    /// Counts the ticks, to show that the simulation makes progress.
    pub looks: Arc<AtomicU64>,
    /// How often each kind of fault happened.
    pub happened: BTreeMap<Fault, u32>,
    /// How often each rare situation occurred.
    pub met: Met,
    /// All leaders so far, as (term, node id). A term can have several leaders, one after the other:
    /// openraft's `leader_id_adv` identifies a leadership by term and node.
    leaders: BTreeSet<(u64, u64)>,
    /// Times at which a new leader was first seen.
    pub led_since: Vec<Duration>,
    /// The highest rate of any clock so far, relative to true time.
    pub fastest_clock: f64,
    /// Whether a clock ran slower than true time.
    pub a_clock_ran_slow: bool,
    /// The node whose clock is wrong, and the current error in nanoseconds. Used only in seeds where
    /// nothing else fails.
    leaders_clock: Option<(u64, i64)>,
    /// The progress of each node, with an entry for each change.
    pub observations: Vec<Observation>,
    /// The committed entries of all nodes, read from their log files.
    pub logs: Logs,
    /// Logs that were shorter after a start than before.
    pub shortened: Vec<Shortened>,
    watched: observe::Watched,
}

impl Nemesis {
    /// Creates a nemesis for a healthy cluster.
    #[must_use]
    pub fn new(cluster: Cluster, swarm: Swarm, chance: ChaCha8Rng, trace: &Trace) -> Self {
        let next_id = cluster.members().last().map_or(1, |last| last + 1);
        Self {
            cluster,
            swarm,
            chance,
            trace: trace.clone(),
            down: Vec::new(),
            sick: BTreeMap::new(),
            paused: BTreeMap::new(),
            mend_at: None,
            changing: None,
            upgrade: None,
            damaged: None,
            healing: None,
            leaving: BTreeSet::new(),
            next_id,
            looks: Arc::default(),
            happened: BTreeMap::new(),
            met: Met::new(),
            leaders: BTreeSet::new(),
            led_since: Vec::new(),
            fastest_clock: 1.0,
            a_clock_ran_slow: false,
            leaders_clock: None,
            observations: Vec::new(),
            logs: Logs::new(),
            shortened: Vec::new(),
            watched: observe::Watched::default(),
        }
    }

    #[must_use]
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Returns whether a change of membership is under way or a removed node still has to end.
    #[must_use]
    pub fn is_changing(&self) -> bool {
        self.changing.is_some() || !self.leaving.is_empty()
    }

    /// Injects and repairs faults until a moment.
    ///
    /// # Errors
    /// Fails if a node fails or does not start without a reason, or if its progress goes back.
    pub async fn run(&mut self, until: Instant) -> Result<(), Violation> {
        let mut next = Instant::now() + self.random_duration(self.swarm.fault_every);
        while Instant::now() < until {
            sleep(TICK).await;
            self.check_cluster().await?;
            if Instant::now() >= next {
                self.break_something().await;
                next = Instant::now() + self.random_duration(self.swarm.fault_every);
            }
        }
        Ok(())
    }

    /// Watches and repairs until a moment, without new faults.
    pub async fn watch(&mut self, until: Instant) -> Result<(), Violation> {
        while Instant::now() < until {
            sleep(TICK).await;
            self.check_cluster().await?;
        }
        Ok(())
    }

    /// Repairs all links and disks, and starts all machines. A damaged disk stays damaged, so its node
    /// may still find the damage.
    pub async fn heal(&mut self) -> Result<(), Violation> {
        self.trace.line(|| "all is healed".into());
        self.mend();
        self.cluster
            .network()
            .set_conditions(super::Conditions::default());
        self.cluster.drift_clock(self.swarm.wrong_clock, 1.0);
        for id in std::mem::take(&mut self.paused).into_keys() {
            self.cluster.release(id);
        }
        for id in self.cluster.running() {
            if let Some(Ailment::Dies(_)) = self.sick.get(&id) {
                // Restarts the machine, to cancel the planned failure.
                self.sick.remove(&id);
                let crashed = self.cluster.crash(id, CrashLoss::Nothing).await;
                self.watched.ends(id);
                self.down.push((Instant::now(), crashed));
            }
        }
        for (at, _) in &mut self.down {
            *at = Instant::now();
        }
        self.check_cluster().await
    }

    /// Returns whether a node's disk has wrong data, or will have.
    pub(super) fn is_damaged(&self, id: u64) -> bool {
        self.sick.get(&id) == Some(&Ailment::Damaged)
    }

    fn random_duration(&mut self, mean: Duration) -> Duration {
        mean.mul_f64(2.0 * self.chance.random::<f64>())
    }

    fn random_node(&mut self) -> Option<u64> {
        self.cluster.running().choose(&mut self.chance).copied()
    }

    /// Chooses a node that may be taken away for a while.
    fn victim(&mut self) -> Option<u64> {
        let spare = (self.voters() - 1) / 2;
        let unavailable = self.count_unavailable();
        if unavailable > spare || unavailable == spare && !self.chance.random_bool(ONE_MORE) {
            return None;
        }
        self.healthy()
    }

    /// Returns the smaller number of voters before and after the current change of membership.
    fn voters(&self) -> usize {
        let members = self.cluster.members().len();
        let joins = self.changing.as_ref().and_then(|it| it.change.add);
        members - usize::from(joins.is_some())
    }

    /// Returns the number of members that are stopped, paused, or about to fail.
    fn count_unavailable(&self) -> usize {
        let running = self.cluster.running();
        let well = |id: &&u64| {
            running.contains(id)
                && !matches!(self.sick.get(id), Some(Ailment::Dies(_) | Ailment::Full))
                && !self.paused.contains_key(id)
        };
        let members = self.cluster.members();
        members.len() - members.iter().filter(well).count()
    }

    fn healthy(&mut self) -> Option<u64> {
        let one = self.random_node()?;
        let well = !self.sick.contains_key(&one)
            && !self.paused.contains_key(&one)
            && !self.leaving.contains(&one);
        well.then_some(one)
    }

    async fn crash_node(&mut self, id: u64, loss: CrashLoss) {
        let crashed = self.cluster.crash(id, loss).await;
        self.schedule_restart(crashed);
    }

    fn schedule_restart(&mut self, crashed: Crashed) {
        let id = crashed.id;
        self.watched.ends(id);
        self.paused.remove(&id);
        if let Some(Ailment::Dies(_)) = self.sick.get(&id) {
            self.sick.remove(&id);
        }
        let back = Instant::now() + self.random_duration(self.swarm.mended_after);
        self.down.push((back, crashed));
    }

    async fn check_cluster(&mut self) -> Result<(), Violation> {
        self.looks.fetch_add(1, Ordering::Relaxed);
        for (id, reason) in self.cluster.failures() {
            self.failed(id, &reason).await?;
        }
        self.finish_change().await?;
        let now = Instant::now();
        self.go_on_upgrading(now).await;
        let (back, down) = std::mem::take(&mut self.down)
            .into_iter()
            .partition(|(at, _)| *at <= now);
        self.down = down;
        let back: Vec<(Instant, Crashed)> = back;
        for (_, crashed) in back {
            self.restart_node(crashed).await?;
        }
        self.end_pauses(now);
        if self.mend_at.is_some_and(|at| at <= now) {
            self.mend();
        }
        self.observe();
        self.read_logs();
        Ok(())
    }

    /// Handles a node that has failed. A failure without a known reason is a violation.
    async fn failed(&mut self, id: u64, reason: &str) -> Result<(), Violation> {
        self.trace.line(|| format!("{id} cannot go on: {reason}"));
        let removed = self.changing.as_ref().and_then(|it| it.change.remove);
        let leaves = removed == Some(id) && reason.contains("no member");
        if self.leaving.remove(&id) || leaves {
            drop(self.cluster.crash(id, CrashLoss::Nothing).await);
            self.watched.ends(id);
            self.sick.remove(&id);
            self.paused.remove(&id);
            return Ok(());
        }
        match self.sick.get(&id).copied() {
            Some(Ailment::Dies(loss)) => self.crash_node(id, loss).await,
            Some(Ailment::Full | Ailment::Damaged) => self.crash_node(id, CrashLoss::Nothing).await,
            None => {
                let what = format!("node {id} cannot go on: {reason}");
                return Err(Violation::new("nodes_run", what));
            }
        }
        Ok(())
    }

    async fn restart_node(&mut self, mut crashed: Crashed) -> Result<(), Violation> {
        let id = crashed.id;
        let was_full = self.sick.get(&id) == Some(&Ailment::Full);
        if was_full {
            self.sick.remove(&id);
        }
        // The disks of stopped machines have missed the repair.
        if was_full || self.mend_at.is_none() || self.is_damaged(id) {
            crashed.make_room();
        }
        if self.is_damaged(id) && !self.go_on_healing(&mut crashed).await? {
            self.down.push((Instant::now(), crashed));
            return Ok(());
        }
        let Err(error) = self.cluster.restart(crashed.clone()).await else {
            return Ok(());
        };
        self.trace.line(|| format!("{id} does not start: {error}"));
        if self.is_damaged(id) {
            // A wrong read has met the start.
            crashed.crash_again(CrashLoss::Nothing);
            self.down.push((Instant::now(), crashed));
            return Ok(());
        }
        let what = format!("node {id} does not start: {error}");
        Err(Violation::new("nodes_start", what))
    }

    fn count_situation(&mut self, situation: Situation) {
        *self.met.entry(situation).or_default() += 1;
    }

    /// Ends the pauses that are over. The disks of the other paused machines stay blocked.
    fn end_pauses(&mut self, now: Instant) {
        for (id, until) in self.paused.clone() {
            let left = until.saturating_duration_since(now);
            if left.is_zero() {
                self.paused.remove(&id);
                self.cluster.release(id);
            }
            if let Some(disk) = self.cluster.disk(id) {
                disk.set_sync_takes(left.max(SYNC_TAKES));
            }
        }
    }

    fn mend(&mut self) {
        self.trace.line(|| "links and disks are mended".into());
        self.cluster.heal();
        for id in self.cluster.running() {
            if let Some(disk) = self.cluster.disk(id) {
                disk.set_sync_takes(SYNC_TAKES);
                disk.leave_free(u64::MAX);
            }
            if self.sick.get(&id) == Some(&Ailment::Full) {
                self.sick.remove(&id);
            }
        }
        self.mend_at = None;
    }

    /// Schedules the repair after `takes` or later, even if an earlier repair was planned.
    fn postpone_repair(&mut self, takes: Duration) {
        self.mend_at = self.mend_at.max(Some(Instant::now() + takes));
    }

    fn schedule_repair(&mut self) {
        if self.mend_at.is_none() {
            self.mend_at = Some(Instant::now() + self.random_duration(self.swarm.mended_after));
        }
    }

    pub async fn end(self) {
        self.cluster.stop().await;
    }
}
