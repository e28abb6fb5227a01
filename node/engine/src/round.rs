//! Limits the work of the due items that the leader proposes at once. Other calls wait behind them.

use crate::budget::{MUTATION_STEPS, record_steps};
use crate::callback;
use crate::id::RunRef;
use crate::mutation::delete_workflow_execution::SLICE_RECORDS;
use crate::read::schedule::has_backfills;
use crate::reply::Fault;
use crate::tables::large_part::HEARTBEAT_DETAILS;
use crate::tables::{Due, DueKind, Key, Record, Tables, keys, run_prefix};

/// Limits the items that can each spend the whole budget of a mutation.
const LONG_ITEMS_MAX: usize = 4;
/// A deletion reads each pending activity, whose size is unknown before. This assumes 256 KB.
const ACTIVITY_STEPS: u64 = 1_000;
/// One mutation fires or drops at most this many timers.
const TIMERS_MAX: u64 = 500;

/// One round of the leader's loop. Long work, deletions and the other items have a limit each, so
/// that the first two delay no timer.
#[derive(Debug, Default)]
pub struct Round {
    long_items: usize,
    deletion_steps: u64,
    steps: u64,
}

impl Round {
    /// Returns whether the round has room for an item, and counts it. The first item always fits.
    pub fn takes(&mut self, tables: &dyn Tables, due: &Due) -> Result<bool, Fault> {
        if is_long(tables, due)? {
            self.long_items += 1;
            return Ok(self.long_items <= LONG_ITEMS_MAX);
        }
        if due.kind == DueKind::Retention {
            return self.takes_deletion(tables, &due.run);
        }
        if self.steps >= MUTATION_STEPS {
            return Ok(false);
        }
        self.steps += item_steps(tables, due)?;
        Ok(true)
    }

    /// As [`Round::takes`], for the next slice of a deletion.
    pub fn takes_deletion(&mut self, tables: &dyn Tables, run: &RunRef) -> Result<bool, Fault> {
        if self.deletion_steps >= MUTATION_STEPS {
            return Ok(false);
        }
        self.deletion_steps += deletion_steps(tables, run)?;
        Ok(true)
    }
}

/// Returns whether an item can spend the whole budget of a mutation.
fn is_long(tables: &dyn Tables, due: &Due) -> Result<bool, Fault> {
    let continues_later = matches!(
        due.kind,
        DueKind::NamespaceDeletion { .. }
            | DueKind::SearchIndex
            | DueKind::Import(_)
            | DueKind::Admit { .. }
            | DueKind::Repair { .. }
            | DueKind::RepairAll { .. }
            | DueKind::RouteTasks(_)
            | DueKind::RouteActivities { .. }
    );
    Ok(continues_later || due.kind == DueKind::Schedule && has_backfills(tables, &due.run)?)
}

/// Estimates the price of an item that is done in one mutation: it reads its subject, and writes it
/// again.
fn item_steps(tables: &dyn Tables, due: &Due) -> Result<u64, Fault> {
    let activity = due
        .kind
        .activity()
        .map(|id| keys::activity_key(&due.run, id));
    let mut steps = 0;
    for key in activity.into_iter().chain([keys::run_key(&due.run)]) {
        let Some(record) = tables.get(&key)? else {
            continue;
        };
        let mut bytes = record.payload_bytes();
        if let Record::Activity(activity) = &*record {
            // A time-out copies the details into its event.
            bytes = bytes.max(HEARTBEAT_DETAILS.bytes(activity));
        } else if let Record::Run(run) = &*record
            && due.kind.activity().is_none()
        {
            // One item can fire or drop many timers, and flush the buffer.
            let records = run.pending_timers.min(TIMERS_MAX) + run.buffered_count;
            steps += 3 * records * record_steps(0);
            bytes += run.buffered_bytes;
            if due.kind == DueKind::RunTimeout {
                // The next run of the chain gets a copy of the parts.
                bytes += run.added.parts_apart.values().sum::<u64>();
            }
        }
        steps += 2 * record_steps(bytes);
    }
    Ok(steps)
}

/// Estimates the price of the next slice of a deletion.
fn deletion_steps(tables: &dyn Tables, run: &RunRef) -> Result<u64, Fault> {
    let slice = SLICE_RECORDS as u64;
    let has_keys = |prefix: Key| {
        let found = tables.keys(&prefix, &keys::prefix_end(&prefix), 1, false)?;
        Ok::<_, Fault>(!found.is_empty())
    };
    let (bytes, records, activities) = match tables.get(&keys::run_key(run))?.as_deref() {
        Some(record @ Record::Run(run)) => {
            let events = run.next_event_id.unsigned_abs();
            (record.payload_bytes(), events, run.pending_activities)
        }
        Some(record) => (record.payload_bytes(), 1, 0),
        None if has_keys(keys::activity_prefix(run))? => (0, slice, slice),
        None if has_keys(run_prefix(run))? => (0, slice, 0),
        None => (0, 0, 0),
    };
    // The slice pauses when it has spent a budget.
    let of_activities = (activities * ACTIVITY_STEPS).min(MUTATION_STEPS);
    let of_callbacks = callback::totals(tables, run)?.map_or(0, |it| {
        record_steps(it.bytes) + 3 * it.count * record_steps(0)
    });
    Ok(record_steps(bytes) + records.min(slice) * record_steps(0) + of_activities + of_callbacks)
}
