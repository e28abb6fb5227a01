//! Records the progress of each node at every tick.

use super::{Nemesis, Situation};
use crate::evidence::Observation;
use crate::log_story::{LogReader, Place};
use std::collections::BTreeMap;
use steadfast_engine::Tables;
use steadfast_engine::tables::keys::{due_prefix, due_time, prefix_end};

/// The last observations, to record only changes.
#[derive(Debug, Default)]
pub(super) struct Watched {
    /// The last observation of each node since its last start.
    last: BTreeMap<u64, Observation>,
    /// The number of crashes and stops of each node.
    lives: BTreeMap<u64, u32>,
    /// How often each node has replaced a damaged log.
    new_logs: BTreeMap<u64, u32>,
    /// Counters of each node since its last start: deltas written, merges, and the purged index.
    counted: BTreeMap<u64, [u64; 3]>,
    /// The log readers of all nodes. Each start of a node needs a new reader.
    logs: BTreeMap<u64, Option<LogReader>>,
    /// The place up to which each node's log was synced when it was last read. Survives restarts.
    pub(super) synced: BTreeMap<u64, Place>,
    two_leaders: bool,
    joint: bool,
    late: bool,
    installs: u32,
}

impl Watched {
    /// Records that a node crashed or stopped.
    pub(super) fn ends(&mut self, id: u64) {
        self.last.remove(&id);
        self.counted.remove(&id);
        self.logs.remove(&id);
        *self.lives.entry(id).or_default() += 1;
    }

    pub(super) fn note_new_log(&mut self, id: u64) {
        *self.new_logs.entry(id).or_default() += 1;
    }

    /// Returns the log reader of a node, or `None` if its log was not read since the last start.
    pub(super) fn log_of(&mut self, id: u64) -> &mut Option<LogReader> {
        self.logs.entry(id).or_default()
    }
}

impl Nemesis {
    pub(super) fn observe(&mut self) {
        let (mut leading, mut joint) = (0, false);
        for id in self.cluster.running() {
            let Some(access) = self.cluster.nodes().get(id) else {
                continue;
            };
            let (term, leads) = {
                let leadership = access.shard.leadership();
                let leadership = leadership.borrow();
                (leadership.term, leadership.is_leader)
            };
            if leads {
                leading += 1;
                if self.leaders.insert((term, id)) {
                    self.led_since.push(self.trace.elapsed());
                }
            }
            let progress = access.raft.progress();
            let seen = Observation {
                at: self.trace.elapsed(),
                node: id,
                life: self.watched.lives.get(&id).copied().unwrap_or_default(),
                new_logs: self.watched.new_logs.get(&id).copied().unwrap_or_default(),
                term,
                last: progress.last_log.unwrap_or_default(),
                committed: progress.committed.unwrap_or_default(),
                applied: access.shard.view().applied(),
                snapshot: progress.snapshot.unwrap_or_default(),
                purged: progress.purged.unwrap_or_default(),
            };
            let before = self.watched.last.insert(id, seen);
            if before.is_none_or(|before| !before.is_as_far(&seen)) {
                joint |= access.raft.members().joint;
                self.observations.push(seen);
                let counters = access.shard.store().counters();
                let now = [counters.deltas_written, counters.merges, seen.purged];
                self.count_storage_situations(id, now);
            }
        }
        self.count_rare_situations(leading, joint);
    }

    fn count_storage_situations(&mut self, id: u64, now: [u64; 3]) {
        let before = self.watched.counted.insert(id, now).unwrap_or_default();
        let kinds = [Situation::Mark, Situation::Merge, Situation::Purge];
        for ((kind, now), before) in kinds.into_iter().zip(now).zip(before) {
            if now > before {
                self.count_situation(kind);
            }
        }
    }

    fn count_rare_situations(&mut self, leading: u32, joint: bool) {
        let two = leading > 1;
        if two && !std::mem::replace(&mut self.watched.two_leaders, two) {
            self.count_situation(Situation::TwoLeaders);
        }
        self.watched.two_leaders = two;
        if joint && !std::mem::replace(&mut self.watched.joint, joint) {
            self.count_situation(Situation::JointMembership);
        }
        self.watched.joint = joint;
        let late = leading == 0 && self.something_is_due();
        if late && !self.watched.late {
            self.count_situation(Situation::DueWithoutLeader);
        }
        self.watched.late = late;
        let installs = self.cluster.network().installs();
        for _ in self.watched.installs..installs {
            self.count_situation(Situation::SnapshotInstall);
        }
        self.watched.installs = installs;
    }

    fn something_is_due(&self) -> bool {
        let now = self.cluster.true_time();
        let shards = self.cluster.nodes().shards();
        let due = shards.first().and_then(|shard| {
            let prefix = due_prefix();
            let first = shard.view().scan(&prefix, &prefix_end(&prefix), 1, false);
            let (key, _) = first.ok()?.into_iter().next()?;
            due_time(&key)
        });
        due.is_some_and(|due| due <= now)
    }
}
