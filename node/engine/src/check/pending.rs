//! Checks that no work is lost: each pending timer, time-out and task has its due item or queue entry.

use super::{Report, for_each};
use crate::id::RunRef;
use crate::reply::Fault;
use crate::tables::{DueKind, Record, Tables, keys};
use crate::{pending, quarantine};

/// Checks an execution that is open and not quarantined.
pub(super) fn check(tables: &dyn Tables, run: &RunRef, report: &mut Report) -> Result<(), Fault> {
    let (from, end) = pending::key_range(run);
    let is_paused = crate::read::run(tables, run)?.is_some_and(|run| run.is_paused());
    for (key, record) in tables.scan(&from, &end, usize::MAX, false)? {
        for needed in pending::needed(run, &key, &record) {
            let may_lack = is_paused && matches!(needed, pending::Needed::Task { .. });
            if !may_lack && !is_indexed(tables, run, &needed.key(run))? {
                report.require(is_being_repaired(tables, run)?, || {
                    format!("{}/{}: {needed:?} is not in its index", run.id, run.number)
                });
                return Ok(());
            }
        }
    }
    Ok(())
}

/// Returns whether an entry is in its index, or held for its execution.
pub(super) fn is_indexed(tables: &dyn Tables, run: &RunRef, key: &[u8]) -> Result<bool, Fault> {
    Ok(tables.get(key)?.is_some() || tables.get(&keys::held_key(run.number, key))?.is_some())
}

/// Returns whether the entries of an execution come later: by a repair, or by the release of its import.
pub(super) fn is_being_repaired(tables: &dyn Tables, run: &RunRef) -> Result<bool, Fault> {
    let mut found = false;
    for_each(tables, &keys::held_key(run.number, &[]), |_, record| {
        found |= matches!(record, Record::Due(due) if matches!(due.kind, DueKind::Repair { .. } | DueKind::Import(_)));
    })?;
    for_each(tables, &keys::due_prefix(), |_, record| {
        found |= matches!(record, Record::Due(due)
            if due.run == *run && matches!(due.kind, DueKind::Repair { .. } | DueKind::Import(_)));
    })?;
    Ok(found)
}

pub(super) fn check_quarantine_index(
    tables: &dyn Tables,
    report: &mut Report,
) -> Result<(), Fault> {
    for run in quarantine::list(tables, 0, usize::MAX)? {
        report.require(quarantine::contains(tables, &run)?, || {
            format!(
                "{}/{} is listed as quarantined, but is not",
                run.id, run.number
            )
        });
    }
    Ok(())
}
