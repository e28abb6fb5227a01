//! What operators see of the whole cluster on any node: the members' reports, the load of the last
//! hour, and the changes of the leader. Nothing here is stored, and nothing decides anything.

mod load;

use super::{Core, Shard};
use crate::telemetry::resident_memory_bytes;
use load::{LoadHistory, SAMPLE_SECONDS, Sampler};
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use steadfast_proto::internal::admin::v1::{LeaderChange, MemberReport, OverviewResponse};
use steadfast_storage::disk::Space;
use tokio::time::Instant;

const LEADER_CHANGES_MAX: usize = 50;
/// A member reports twice a second. After this silence, it is taken to have stopped where it was.
const SILENCE: Duration = Duration::from_secs(2);

/// Raft's threads take this lock, so no system call may run under it.
#[derive(Debug, Default)]
pub(super) struct Overview(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// The last measurements of this node.
    own: MemberReport,
    sampler: Sampler,
    others: BTreeMap<u64, Received>,
    load: LoadHistory,
    leader_changes: VecDeque<LeaderChange>,
}

/// The last report of another member.
#[derive(Debug)]
struct Received {
    report: MemberReport,
    at: Instant,
    /// The last entry that this node had applied then.
    applied_here: u64,
}

impl Received {
    /// Estimates the last entry that the member has applied. A member that still reports is taken
    /// to have advanced as this node has, because the age of a report is no lag.
    fn applied_now(&self, applied_here: u64) -> u64 {
        let advance = match self.at.elapsed() < SILENCE {
            true => applied_here.saturating_sub(self.applied_here),
            false => 0,
        };
        self.report.applied.saturating_add(advance)
    }
}

impl Core {
    /// Notes the space on the disk, and takes a sample when its interval has ended. Must be called
    /// about once a second, and not on Raft's threads.
    pub(super) fn measure(&self, space: Option<Space>) {
        let now_ms = self.now_ms();
        let mut sampler = self.health.overview.0.lock().sampler;
        let sample = sampler.sample(now_ms, || self.telemetry.calls.latencies());
        let is_due = sample.is_some() || self.health.overview.0.lock().own.memory_bytes == 0;
        // A simulated node has no process of its own.
        let memory = (self.may_block && is_due).then(resident_memory_bytes);
        let mut state = self.health.overview.0.lock();
        state.sampler = sampler;
        state.own.disk_free_bytes = space.map_or(0, |space| space.free);
        state.own.disk_total_bytes = space.map_or(0, |space| space.total);
        state.own.memory_bytes = memory.unwrap_or(state.own.memory_bytes);
        if let Some(sample) = sample {
            state.own.sample = Some(sample);
            state.load.add(self.node_id, sample, now_ms);
        }
    }

    /// Returns the report of this node.
    pub(super) fn report(&self) -> MemberReport {
        let measured = self.health.overview.0.lock().own.clone();
        MemberReport {
            id: self.node_id,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            applied: *self.applied.borrow(),
            disk_level: self.health.disks.own_level(),
            ..measured
        }
    }

    /// Keeps the report of a member, and forgets those of nodes that are no members.
    pub(super) fn record_report(&self, from: u64, report: MemberReport) {
        let Some(raft) = self.raft() else { return };
        let (members, now_ms) = (raft.members().peers, self.now_ms());
        let received = Received {
            report: MemberReport { id: from, ..report },
            at: Instant::now(),
            applied_here: *self.applied.borrow(),
        };
        let mut state = self.health.overview.0.lock();
        if let Some(sample) = received.report.sample
            && members.contains_key(&from)
        {
            state.load.add(from, sample, now_ms);
        }
        state.others.insert(from, received);
        state.others.retain(|id, _| members.contains_key(id));
    }

    pub(super) fn record_leader(&self, leader: u64, term: u64) {
        let at_ms = self.now_ms();
        let changes = &mut self.health.overview.0.lock().leader_changes;
        if changes.len() == LEADER_CHANGES_MAX {
            changes.pop_front();
        }
        changes.push_back(LeaderChange {
            at_ms,
            leader,
            term,
        });
    }

    fn now_ms(&self) -> i64 {
        self.time.agreed_now().0 / 1_000_000
    }
}

impl Shard {
    /// Returns the time that the page shows, in milliseconds since 1970.
    pub(crate) fn now_ms(&self) -> i64 {
        self.core.now_ms()
    }

    /// Returns what this node knows of the members and of the last hour.
    pub(crate) fn overview(&self) -> OverviewResponse {
        let core = &self.core;
        let peers = core.raft().map(|raft| raft.members().peers);
        let (peers, own, now_ms) = (peers.unwrap_or_default(), core.report(), core.now_ms());
        let state = core.health.overview.0.lock();
        let others = state.others.iter().filter(|(id, _)| peers.contains_key(id));
        let others = others.map(|(_, other)| {
            let age_ms = u64::try_from(other.at.elapsed().as_millis()).unwrap_or(u64::MAX);
            let report = MemberReport {
                age_ms,
                ..other.report.clone()
            };
            (other.applied_now(own.applied), report)
        });
        let mut members: Vec<_> = others.collect();
        members.push((own.applied, own));
        members.sort_by_key(|(_, report)| report.id);
        let newest = members.iter().map(|(applied, _)| *applied).max();
        let with_lag = |(applied, report)| MemberReport {
            lag: newest.unwrap_or(applied) - applied,
            ..report
        };
        OverviewResponse {
            members: members.into_iter().map(with_lag).collect(),
            samples: state.load.samples(now_ms),
            sample_seconds: SAMPLE_SECONDS,
            leader_changes: state.leader_changes.iter().copied().collect(),
            now_ms,
        }
    }
}
