//! Injects faults, alone or in pairs, and repairs them. Each round has a fault, a recovery and a pause.
//! Files are damaged on a minority, which must heal by itself. A lost disk is replaced before the next
//! fault.

mod callers;
mod disks;
mod limits;
mod lost_cluster;
mod members;
mod network;
mod nodes;
mod restored;
mod store_steps;

use super::TestMachineError;
use super::caller_faults::Callers;
use super::cluster::{Change, Cluster, READY};
use super::fault::Fault;
use crate::evidence::Violation;
use disks::{File, Harm};
pub(super) use limits::STEADY_RATE;
use network::Weather;
use rand::Rng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use tokio::time::sleep;

const TICK: Duration = Duration::from_millis(100);
/// The probability that a fault is combined with another one.
const IN_PAIRS: f64 = 0.35;
/// All nodes work between rounds, so there must be a leader within this time.
const LEADER_WITHIN: Duration = Duration::from_secs(15);
/// The interval of the leadership transfers in a transfer storm.
const STORM: Duration = Duration::from_millis(400);

/// Tells libfaketime to show the true wall clock. The rate must be set, because libfaketime keeps the
/// old one.
const RIGHT: &str = "+0 x1.0";

/// The reason why a round ends the run.
#[derive(Debug)]
pub(super) enum Failure {
    /// The nodes broke a guarantee.
    Violation(Violation),
    /// The test machine had an error.
    Trouble(TestMachineError),
}

impl From<Violation> for Failure {
    fn from(violation: Violation) -> Failure {
        Failure::Violation(violation)
    }
}

impl From<TestMachineError> for Failure {
    fn from(trouble: TestMachineError) -> Failure {
        Failure::Trouble(trouble)
    }
}

/// The description of an injected fault, or `None` if the fault is not possible at the moment.
type FaultResult = Result<Option<String>, Failure>;

/// An injected fault.
#[derive(Debug, Clone)]
pub(super) struct Event {
    pub(super) from: Duration,
    /// The time at which everything was repaired.
    pub(super) to: Duration,
    pub(super) fault: &'static str,
    pub(super) what: String,
}

/// Injects faults and repairs them.
#[derive(Debug)]
pub(super) struct Nemesis {
    pub(super) cluster: Cluster,
    pub(super) callers: Callers,
    faults: Vec<Fault>,
    /// The faults that are left before each may be repeated.
    next: Vec<Fault>,
    chance: ChaCha8Rng,
    began: Instant,
    /// Whether the leadership is handed over again and again until the repair.
    storm: bool,
    pub(super) events: Vec<Event>,
    pub(super) happened: BTreeMap<String, u32>,
}

impl Nemesis {
    pub(super) fn new(
        cluster: Cluster,
        callers: Callers,
        faults: Vec<Fault>,
        chance: ChaCha8Rng,
        began: Instant,
    ) -> Nemesis {
        Nemesis {
            cluster,
            callers,
            faults,
            next: Vec::new(),
            chance,
            began,
            storm: false,
            events: Vec::new(),
            happened: BTreeMap::new(),
        }
    }

    /// Runs rounds until a moment.
    pub(super) async fn run(&mut self, until: Instant) -> Result<(), Failure> {
        while Instant::now() < until {
            self.round().await?;
            let quiet = self.millis(1_000, 3_000);
            self.watch_nodes(quiet).await?;
        }
        Ok(())
    }

    async fn round(&mut self) -> Result<(), Failure> {
        let Some(first) = self.draw() else {
            sleep(TICK).await;
            return Ok(());
        };
        let mut faults = vec![first];
        if !first.comes_alone() && self.chance.random_bool(IN_PAIRS) {
            let others = self.faults.iter().copied();
            let others = others.filter(|it| *it != first && !it.comes_alone());
            // Only one clock may be wrong at a time, because cluster time follows a majority of the
            // clocks.
            let others = others.filter(|it| !(first.is_of_clocks() && it.is_of_clocks()));
            let others: Vec<Fault> = others.collect();
            faults.extend(others.choose(&mut self.chance));
        }
        self.wait_for_leader().await?;
        let from = self.began.elapsed();
        let begins = self.events.len();
        for fault in faults {
            if let Some(what) = self.inject_fault(fault).await? {
                *self.happened.entry(fault.name().to_owned()).or_default() += 1;
                let event = Event {
                    from,
                    to: from,
                    fault: fault.name(),
                    what,
                };
                super::run::print_event(&event);
                self.events.push(event);
            }
        }
        let lasts = self.millis(1_500, 6_000);
        self.watch_nodes(lasts).await?;
        self.mend().await?;
        let to = self.began.elapsed();
        for event in &mut self.events[begins..] {
            event.to = to;
        }
        Ok(())
    }

    /// Waits for a leader, because most faults affect the leader. Without a leader in time, the fault
    /// happens anyway.
    async fn wait_for_leader(&mut self) -> Result<(), Failure> {
        let until = Instant::now() + LEADER_WITHIN;
        while self.leader().is_none() && Instant::now() < until {
            self.watch_nodes(TICK).await?;
        }
        Ok(())
    }

    /// Draws the next fault. All faults happen once in a random order before any is repeated.
    fn draw(&mut self) -> Option<Fault> {
        if self.next.is_empty() {
            self.next.clone_from(&self.faults);
            self.next.shuffle(&mut self.chance);
        }
        self.next.pop()
    }

    fn millis(&mut self, from: u64, to: u64) -> Duration {
        Duration::from_millis(self.chance.random_range(from..=to))
    }

    /// Watches the nodes for a while.
    pub(super) async fn watch_nodes(&mut self, lasts: Duration) -> Result<(), Failure> {
        let until = Instant::now() + lasts;
        let mut storm_at = Instant::now();
        while Instant::now() < until {
            sleep(TICK).await;
            self.check_nodes()?;
            if self.storm && Instant::now() >= storm_at {
                // The transfer may fail, which does not matter here.
                let asked = self.cluster.change(Change::Transfer);
                tokio::time::timeout(STORM, asked).await.ok();
                storm_at = Instant::now() + STORM;
            }
        }
        Ok(())
    }

    fn check_nodes(&mut self) -> Result<(), Failure> {
        let ended = self.cluster.unexpected_ends().into_iter().next();
        let back = self.cluster.watch.seen().violations.first().cloned();
        match ended.or(back) {
            Some(violation) => Err(violation.into()),
            None => Ok(()),
        }
    }

    /// Ends all faults: repairs links, disks, clocks and limits, and waits until every node serves.
    pub(super) async fn mend(&mut self) -> Result<(), Failure> {
        self.storm = false;
        self.callers.mend();
        if let Some(switch) = &self.cluster.switch {
            switch.heal();
        }
        for at in self.cluster.occupied_hosts() {
            self.mend_host(at)?;
        }
        for at in self.cluster.occupied_hosts() {
            let node = self.cluster.hosts[at].node.unwrap_or_default();
            if !self.cluster.ready(at, READY).await? {
                let words = self.cluster.last_words(node);
                let what = format!("node {node} does not start again: {words}");
                return Err(Violation::new("nodes_start", what).into());
            }
        }
        self.check_nodes()
    }

    fn mend_host(&mut self, at: usize) -> Result<(), Failure> {
        let host = &mut self.cluster.hosts[at];
        host.go_on();
        if host.may_end || host.disk.broken {
            host.kill()?;
        }
        if host.disk.broken {
            host.disk.mount_again()?;
        }
        host.disk.free();
        host.limit_disk(None)?;
        host.limit_memory(None)?;
        host.limit_cpu(None)?;
        host.set_clock(RIGHT)?;
        host.may_end = false;
        if !host.runs()
            && let Some(node) = host.node
        {
            self.cluster.start_node(at, node)?;
        }
        Ok(())
    }

    fn leader(&self) -> Option<usize> {
        self.cluster
            .leader()
            .filter(|at| self.cluster.hosts[*at].runs())
    }

    fn followers(&self) -> Vec<usize> {
        let leader = self.leader();
        let running = self.cluster.running();
        running
            .into_iter()
            .filter(|at| Some(*at) != leader)
            .collect()
    }

    fn follower(&mut self) -> Option<usize> {
        self.followers().choose(&mut self.chance).copied()
    }

    fn anyone(&mut self) -> Option<usize> {
        self.cluster.running().choose(&mut self.chance).copied()
    }

    /// Returns `count` random hosts. The leader's host comes first.
    fn several(&mut self, count: usize) -> Vec<usize> {
        let mut others = self.followers();
        others.shuffle(&mut self.chance);
        let mut all: Vec<usize> = self.leader().into_iter().chain(others).collect();
        all.truncate(count);
        all
    }

    fn minority(&self) -> usize {
        (self.cluster.size - 1) / 2
    }

    #[expect(clippy::too_many_lines, reason = "one match")]
    async fn inject_fault(&mut self, fault: Fault) -> FaultResult {
        let (minority, all) = (self.minority(), self.cluster.size);
        match fault {
            Fault::KillLeader => self.kill_these(self.leader()),
            Fault::KillFollower => {
                let follower = self.follower();
                self.kill_these(follower)
            }
            Fault::KillMajority => self.kill_several(minority + 1),
            Fault::KillAll => self.kill_several(all),
            Fault::StopLeader => self.stop_leader().await,
            Fault::RollingRestart => self.restart_all().await,
            Fault::PauseLeader => Ok(self.pause_these(self.leader())),
            Fault::PauseFollower => {
                let follower = self.follower();
                Ok(self.pause_these(follower))
            }
            Fault::PauseMajority => {
                let places = self.several(minority + 1);
                Ok(self.pause_these(places))
            }
            Fault::PauseKill => self.pause_kill().await,
            Fault::TransferStorm => Ok(self.begin_storm()),
            Fault::IsolateLeader => Ok(self.isolate(self.leader())),
            Fault::IsolateFollower => {
                let follower = self.follower();
                Ok(self.isolate(follower))
            }
            Fault::SplitMinority => {
                let places = self.several(minority);
                Ok(self.isolate(places))
            }
            Fault::Bridge => Ok(self.bridge()),
            Fault::OneWayFromLeader => Ok(self.mute_leader()),
            Fault::OneWayToLeader => Ok(self.deafen_leader()),
            Fault::CutClients => Ok(self.cut_clients()),
            Fault::CutAnswers => Ok(self.cut_answers()),
            Fault::SlowNetwork => Ok(self.slow_network()),
            Fault::SlowLink => Ok(self.slow_link()),
            Fault::LossyNetwork => Ok(self.lossy_network()),
            Fault::DoubledPackets => Ok(self.everywhere(Weather::Doubled)),
            Fault::ReorderedPackets => Ok(self.everywhere(Weather::Reordered)),
            Fault::BentPackets => Ok(self.everywhere(Weather::Bent)),
            Fault::NarrowNetwork => Ok(self.everywhere(Weather::Narrow)),
            Fault::ResetConnections => Ok(self.everywhere(Weather::Resets)),
            Fault::PowerCut => {
                let places = self.anyone().into_iter().collect();
                self.cut_power(places)
            }
            Fault::PowerCutMinority => {
                let places = self.several(minority);
                self.cut_power(places)
            }
            Fault::PowerCutAll => {
                let places = self.several(all);
                self.cut_power(places)
            }
            Fault::PausePowerCut => self.pause_power_cut().await,
            Fault::DiskErrors => self.disk_errors(),
            Fault::FullDisk => self.full_disk(),
            Fault::LowDisk => self.low_disk(),
            Fault::LowDisks => self.low_disks(),
            Fault::SlowDisk => self.slow_disk(),
            Fault::FlipLog => self.spoil(File::Log, Harm::Flip),
            Fault::FlipBase => self.spoil(File::Base, Harm::Flip),
            Fault::FlipDelta => self.spoil(File::Delta, Harm::Flip),
            Fault::FlipManifest => self.spoil(File::Manifest, Harm::Flip),
            Fault::FlipIndex => self.spoil(File::Index, Harm::Flip),
            Fault::FlipIdentity => self.spoil(File::Identity, Harm::Flip),
            Fault::TruncateLog => self.spoil(File::Log, Harm::Truncate),
            Fault::TruncateDelta => self.spoil(File::Delta, Harm::Truncate),
            Fault::TruncateManifest => self.spoil(File::Manifest, Harm::Truncate),
            Fault::TruncateIndex => self.spoil(File::Index, Harm::Truncate),
            Fault::LostDisk => self.lose_disk().await,
            Fault::Membership => self.change_members().await,
            Fault::ClockJump => self.clock_jump(),
            Fault::ClockSkew => self.clock_skew(),
            Fault::MemoryLimit => self.memory_limit(),
            Fault::FileDescriptors => self.file_descriptors(),
            Fault::CpuQuota => self.cpu_quota(),
            Fault::KillWorkers => Ok(self.kill_workers()),
            Fault::KillClients => Ok(self.kill_clients()),
            Fault::SlowConsumer => Ok(self.slow_consumer()),
            Fault::RollingUpgrade => self.upgrade_all().await,
            // These faults happen after all others.
            Fault::RestoredBackup | Fault::LostMajority => Ok(None),
        }
    }
}
