//! Injects one fault.

use super::{Ailment, Fault, Nemesis};
use rand::Rng;
use rand::seq::IndexedRandom;
use std::time::Duration;
use steadfast_server::shard::Shard;
use steadfast_storage::disk::CrashLoss;
use tokio::time::Instant;

/// The time limit for handing over the leadership.
const HAND_OVER: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(20);

/// The error of the leader's clock in milliseconds, in seeds where nothing else fails.
const LEADER_CLOCK_ERROR_MS: std::ops::Range<i64> = 1_200..4_500;

impl Nemesis {
    pub(super) async fn break_something(&mut self) {
        let Some(fault) = self.swarm.faults.choose(&mut self.chance).copied() else {
            return;
        };
        if self.inject_fault(fault).await.is_some() {
            self.trace.line(|| format!("fault {fault:?}"));
            *self.happened.entry(fault).or_default() += 1;
        }
    }

    /// Returns `None` if the fault is not possible at the moment.
    async fn inject_fault(&mut self, fault: Fault) -> Option<()> {
        let seed = self.chance.random();
        match fault {
            Fault::Kill => {
                let id = self.victim()?;
                self.crash_node(id, CrashLoss::Nothing).await;
            }
            Fault::PowerLoss => {
                let id = self.victim()?;
                self.crash_node(id, CrashLoss::Seeded(seed)).await;
            }
            Fault::PowerLossInDiskCall => {
                let id = self.victim()?;
                // The log alternates between writes and syncs and is idle now. A call with an even
                // number is therefore usually a sync, and the data of this sync may be torn.
                let call = 2 * self.chance.random_range(1..30);
                self.cluster.disk(id)?.cut_power_at(call);
                self.sick.insert(id, Ailment::Dies(CrashLoss::Seeded(seed)));
            }
            Fault::PowerLossOfAll => {
                for id in self.cluster.running() {
                    self.crash_node(id, CrashLoss::Seeded(seed ^ id)).await;
                }
            }
            Fault::Stop => {
                let id = self.victim()?;
                let stopped = self.cluster.stop_one(id).await;
                self.schedule_restart(stopped);
            }
            Fault::Pause => {
                let id = self.victim()?;
                let longest = self
                    .chance
                    .random_range(1_000..=PAUSE_MAX.as_millis() as u64);
                let takes = Duration::from_millis(longest);
                self.cluster.hold(id);
                self.paused.insert(id, Instant::now() + takes);
            }
            Fault::ClockJump if self.swarm.only_leaders_clock => self.leaders_clock_jumps()?,
            Fault::ClockJump => {
                let id = self.swarm.wrong_clock;
                self.cluster.disk(id)?;
                let seconds: i64 = self.chance.random_range(-3_600..3_600);
                self.cluster.jump_clock(id, seconds * 1_000_000_000);
            }
            Fault::ClockDrift => {
                let id = self.swarm.wrong_clock;
                self.cluster.disk(id)?;
                let rate = 2.0_f64.powf(self.chance.random_range(-1.0..=1.0));
                self.fastest_clock = self.fastest_clock.max(rate);
                self.a_clock_ran_slow |= rate < 1.0;
                self.cluster.drift_clock(id, rate);
            }
            Fault::LeaderTransfer => {
                let leader = self.cluster.nodes().leader()?;
                leader.hand_over(None, HAND_OVER).await;
            }
            Fault::LeaderIsolation => self.isolate_leader()?,
            Fault::Isolation | Fault::OneWay | Fault::Partition | Fault::SlowLink => {
                self.break_links(fault)?;
                self.schedule_repair();
            }
            Fault::FailedSync
            | Fault::SlowSync
            | Fault::DiskFull
            | Fault::BitFlip
            | Fault::WrongRead
            | Fault::StrayWrite => self.break_disk(fault).await?,
            Fault::LostDisk | Fault::Grow | Fault::Shrink => self.change_members(fault).await?,
        }
        Some(())
    }
    /// Makes the leader's clock a few seconds wrong, or right again. The error stays below five seconds,
    /// because a node with a larger error lets other nodes lead.
    fn leaders_clock_jumps(&mut self) -> Option<()> {
        let leads = |(id, shard): (u64, Shard)| shard.is_leader().then_some(id);
        let (id, wrong_by) = match self.leaders_clock {
            Some(clock) => clock,
            None => {
                let shards = self.cluster.nodes().shards_by_id();
                (shards.into_iter().find_map(leads)?, 0)
            }
        };
        self.cluster.disk(id)?;
        let mut by = -wrong_by;
        if by == 0 {
            by = self.chance.random_range(LEADER_CLOCK_ERROR_MS) * 1_000_000;
            if self.chance.random_bool(0.3) {
                by = -by;
            }
        }
        self.cluster.jump_clock(id, by);
        self.leaders_clock = Some((id, wrong_by + by));
        Some(())
    }
}
