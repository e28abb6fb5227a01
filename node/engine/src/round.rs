//! Limits the work of the due items that the leader proposes at once. Other calls wait behind them.

use crate::budget::{MUTATION_STEPS, record_steps};
use crate::id::RunRef;
use crate::mutation::delete_workflow_execution::SLICE_RECORDS;
use crate::read::schedule::has_backfills;
use crate::reply::Fault;
use crate::tables::{Due, DueKind, Key, Record, Tables, keys, run_prefix};

/// Limits the items that can each spend the whole budget of a mutation.
const LONG_ITEMS_MAX: usize = 4;

/// One round of the leader's loop. Long work and the other items have a limit each, so that long
/// work delays no timer.
#[derive(Debug, Default)]
pub struct Round {
    long_items: usize,
    steps: u64,
}

impl Round {
    /// Returns whether the round has room for an item, and counts it. The first item always fits.
    pub fn takes(&mut self, tables: &dyn Tables, due: &Due) -> Result<bool, Fault> {
        if is_long(tables, due)? {
            self.long_items += 1;
            return Ok(self.long_items <= LONG_ITEMS_MAX);
        }
        if self.steps >= MUTATION_STEPS {
            return Ok(false);
        }
        if let Some(id) = due.kind.activity() {
            self.steps += change_steps(tables, &keys::activity_key(&due.run, id))?;
        }
        let steps = match due.kind == DueKind::Retention {
            true => deletion_steps(tables, &due.run)?,
            false => change_steps(tables, &keys::run_key(&due.run))?,
        };
        self.steps += steps;
        Ok(true)
    }
}

/// Returns whether an item can spend the whole budget of a mutation.
fn is_long(tables: &dyn Tables, due: &Due) -> Result<bool, Fault> {
    let continues_later = matches!(
        due.kind,
        DueKind::NamespaceDeletion { .. }
            | DueKind::SearchIndex
            | DueKind::Repair { .. }
            | DueKind::RepairAll { .. }
            | DueKind::RouteTasks(_)
            | DueKind::RouteActivities { .. }
    );
    Ok(continues_later || due.kind == DueKind::Schedule && has_backfills(tables, &due.run)?)
}

/// Returns the price of reading a record and writing it again.
fn change_steps(tables: &dyn Tables, key: &Key) -> Result<u64, Fault> {
    let bytes = tables.get(key)?.map_or(0, |record| record.payload_bytes());
    Ok(2 * record_steps(bytes))
}

/// Estimates the price of the next slice of a deletion.
fn deletion_steps(tables: &dyn Tables, run: &RunRef) -> Result<u64, Fault> {
    let slice = SLICE_RECORDS as u64;
    let Some(record) = tables.get(&keys::run_key(run))? else {
        let first = run_prefix(run);
        let left = tables.keys(&first, &keys::prefix_end(&first), 1, false)?;
        return Ok(record_steps(0) * if left.is_empty() { 1 } else { slice });
    };
    let mut records = 1;
    if let Record::Run(run) = &*record {
        // A pending activity also has a queue entry and due items.
        records =
            run.next_event_id.unsigned_abs().min(slice) + 4 * run.pending_activities.min(slice);
    }
    Ok(record_steps(record.payload_bytes()) + records * record_steps(0))
}
