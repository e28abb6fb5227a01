//! Keeps the work of a held namespace away from the leader, and returns it at the release.
//!
//! The work waits where that of a quarantined run does: under the number of its run, or under the
//! import's first number. All of these numbers are in one range.

use super::begin::NUMBERS;
use super::find;
use crate::id::{NamespaceNumber, RunRef};
use crate::read::namespace::by_number;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{Due, DueKind, ImportWork, Key, Record, Tables, WriteSet, keys};
use crate::time::Timestamp;
use crate::{namespace, quarantine};
use steadfast_proto::internal::admin::v1::ImportState;

/// An item with this time fires before all that the release returns, however late those are.
pub(crate) const FIRST_OF_ALL: Timestamp = Timestamp(1);

/// Holds the due items, messages and calls that this mutation has written. Retentions go on.
pub(super) fn hold_changes(set: &mut WriteSet<'_>, number: u64) {
    let is_work = |record: &Record| match record {
        Record::Due(due) => due.kind != DueKind::Retention,
        other => matches!(other, Record::Message(_) | Record::ReadyCall(_)),
    };
    let changes = set.changes().iter();
    let work: Vec<_> = changes
        .filter_map(|(key, change)| Some((key.clone(), change.clone().filter(|it| is_work(it))?)))
        .collect();
    for (key, record) in work {
        set.take_back(&key);
        set.put(keys::held_key(number, &key), (*record).clone());
    }
}

/// Deletes what is held under a number. One step has written it, so one mutation can delete it.
pub(super) fn drop_held(set: &mut WriteSet<'_>, number: u64) -> Result<(), Fault> {
    let prefix = keys::held_key(number, &[]);
    for key in set.keys(&prefix, &keys::prefix_end(&prefix), usize::MAX, false)? {
        set.delete(key);
    }
    Ok(())
}

/// Holds a message to a held namespace. Returns whether it did.
pub(crate) fn hold_message(
    set: &mut WriteSet<'_>,
    to: NamespaceNumber,
    key: &Key,
    message: impl FnOnce() -> Record,
) -> Result<bool, Fault> {
    let is_held = by_number(set, to)?.is_some_and(|found| found.is_held() && !found.is_deleted());
    let Some(import) = is_held.then(|| find(set, to)).transpose()?.flatten() else {
        return Ok(false);
    };
    set.put(keys::held_key(import.first, key), message());
    set.delete(key.clone());
    Ok(true)
}

/// Holds the repair of a copy whose quarantine has ended, because a repair returns all held work.
/// Returns whether it did.
pub(crate) fn hold_repair(set: &mut WriteSet<'_>, run: &RunRef) -> Result<bool, Fault> {
    let is_held = set.follows(Rule::Imports)
        && by_number(set, run.namespace)?.is_some_and(|found| found.is_held())
        && set.get(&keys::run_key(run))?.is_some();
    if is_held {
        let (run, kind) = (run.clone(), DueKind::Repair { from: Key::new() });
        let key = keys::held_key(run.number, &keys::due_key(set.now, &run, &kind));
        set.put(key, Record::Due(Due { run, kind }));
    }
    Ok(is_held)
}

pub(super) fn continue_release(set: &mut WriteSet<'_>, namespace: NamespaceNumber) {
    let no_run = RunRef::workflow(namespace, String::new(), 0);
    set.add_due(FIRST_OF_ALL, no_run, DueKind::Import(ImportWork::Release));
}

/// Returns held records until the budget is spent. After the last one, the namespace takes calls.
pub(super) fn release_slice(set: &mut WriteSet<'_>, number: NamespaceNumber) -> Result<(), Fault> {
    let (Some(mut own), Some(import)) = (set.namespace(number)?, find(set, number)?) else {
        return Ok(());
    };
    // After an abort, the work of each run goes with that run.
    let end = import.first + if own.is_deleted() { 1 } else { NUMBERS };
    if !quarantine::return_held(set, import.first..end)? {
        continue_release(set, number);
    } else if !own.is_deleted() {
        own.added.set_import(ImportState::Released);
        namespace::write(set, own);
    }
    Ok(())
}

/// Returns whether an abort has left records that [`release_slice`] must still return.
pub(crate) fn has_held(tables: &dyn Tables, number: NamespaceNumber) -> Result<bool, Fault> {
    let Some(import) = find(tables, number)? else {
        return Ok(false);
    };
    let prefix = keys::held_key(import.first, &[]);
    Ok(!tables
        .keys(&prefix, &keys::prefix_end(&prefix), 1, false)?
        .is_empty())
}
