//! Exact limits of running workflows and activities ([decision 0029]).
//!
//! Running work holds a *place*. A *lane* has the places of one key of a rule or of a task queue. Its
//! counts are in the state, so they hold across a change of leader.
//!
//! [decision 0029]: ../../../docs/decisions/0029-running-work-holds-a-place.md

mod admission;
pub(crate) mod attempts;
pub mod read;
mod rules;

pub(crate) use admission::{admit_freed, admit_range, follow_config};
pub use rules::{ActivityLimit, WorkflowRule};
pub(crate) use rules::{ActivityLimits, WorkflowLimits};

use crate::id::{NamespaceNumber, QueueKey};
use crate::reply::Fault;
use crate::tables::{PlaceCounts, Record, Tables, WriteSet, keys, wrong_record};

/// The search attribute that names the rule for whose place a run waits.
pub const WAITS_FOR: &str = "SteadfastWaitsFor";

/// The kind of work that a limit counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    Workflows,
    Activities,
}

/// The places of one key.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Lane {
    pub namespace: NamespaceNumber,
    pub work: Work,
    /// The name of the rule, or of the task queue.
    pub name: String,
    pub key: String,
}

impl Lane {
    pub(crate) fn of_queue(queue: &QueueKey, fairness_key: &str) -> Self {
        Self {
            namespace: queue.namespace,
            work: Work::Activities,
            name: queue.name.clone(),
            key: fairness_key.to_owned(),
        }
    }

    pub(crate) fn counts(&self, tables: &dyn Tables) -> Result<PlaceCounts, Fault> {
        counts(tables, &keys::lane_key(self))
    }

    /// Changes the counts of this lane, and their sum over all keys.
    pub(crate) fn count(
        &self,
        set: &mut WriteSet<'_>,
        running: i64,
        waiting: i64,
    ) -> Result<(), Fault> {
        let total = keys::place_total_key(self.namespace, self.work, &self.name);
        for key in [keys::lane_key(self), total] {
            let before = counts(set, &key)?;
            let add = |count: u64, by| count.checked_add_signed(by).expect("each place is counted");
            let after = PlaceCounts {
                running: add(before.running, running),
                waiting: add(before.waiting, waiting),
            };
            match after == PlaceCounts::default() {
                true => set.delete(key),
                false => set.put(key, Record::PlaceCounts(after)),
            }
        }
        Ok(())
    }
}

fn counts(tables: &dyn Tables, key: &[u8]) -> Result<PlaceCounts, Fault> {
    match tables.get(key)?.as_deref() {
        Some(Record::PlaceCounts(counts)) => Ok(*counts),
        Some(other) => Err(wrong_record(other)),
        None => Ok(PlaceCounts::default()),
    }
}
