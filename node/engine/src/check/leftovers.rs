//! Checks that what is deleted is gone: no record belongs to an execution that does not exist.

use super::Report;
use crate::deployment::find_version;
use crate::id::RunRef;
use crate::read::namespace::meta;
use crate::reply::Fault;
use crate::tables::{DueKind, Key, Record, Records, Tables, keys, run_prefix};
use std::collections::BTreeSet;

pub(super) fn check(tables: &dyn Tables, report: &mut Report) -> Result<(), Fault> {
    let now = meta(tables)?.applied_at;
    let exists = |run: &RunRef| Ok::<_, Fault>(tables.get(&keys::run_key(run))?.is_some());
    // The deletion of a run removes its entries slice by slice.
    let has_records = |run: &RunRef| Ok::<_, Fault>(first_key(tables, &run_prefix(run))?.is_some());
    let mut numbers = BTreeSet::new();
    super::for_each(tables, &keys::lists_prefix(), |_, record| {
        if let Record::Visibility(row) = record {
            numbers.insert(row.run.number);
        }
    })?;
    let mut deletions = BTreeSet::new();
    for found in Records::under(tables, &keys::indexes_prefix()) {
        let (key, record) = found?;
        let is_needed = if let Record::Due(due) = &*record {
            if due.kind == DueKind::Retention {
                deletions.insert(run_prefix(&due.run));
            }
            if !key.starts_with(&keys::due_prefix()) || keys::due_time(&key) <= Some(now) {
                // It is held, or the leader fires it at once.
                true
            } else if let DueKind::Drainage(id) = &due.kind {
                find_version(tables, due.run.namespace, id)?.is_some()
            } else if matches!(due.kind, DueKind::Retention | DueKind::CallRetry { .. }) {
                exists(&due.run)?
            } else {
                due.run.id.is_empty() || has_records(&due.run)?
            }
        } else if let Record::QueueTask(task) = &*record {
            has_records(&task.run)?
        } else if let Record::ImportedRun(imported) = &*record {
            numbers.contains(&imported.number)
        } else if let Record::PinnedRun(run) | Record::Quarantine(run) = &*record {
            exists(run)?
        } else {
            true
        };
        report.require(is_needed, || format!("a deletion has left {record:?}"));
    }
    check_deletions_go_on(tables, &deletions, report)
}

/// Checks that the records of a deleted run have a due item that deletes them, or a run that shares
/// their history.
fn check_deletions_go_on(
    tables: &dyn Tables,
    deletions: &BTreeSet<Key>,
    report: &mut Report,
) -> Result<(), Fault> {
    let all = keys::executions_prefix();
    let (mut from, end) = (all.clone(), keys::prefix_end(&all));
    while let Some((key, record)) = tables.scan(&from, &end, 1, false)?.pop() {
        let prefix = keys::run_prefix_of_key(&key);
        let prefix = prefix.ok_or_else(|| Fault::Decode("a run's key is short".to_owned()))?;
        let goes_on = keys::is_run_key(&key)
            || matches!(*record, Record::BranchUse(_))
            || deletions.contains(prefix);
        report.require(goes_on, || format!("nothing deletes {key:?}"));
        from = keys::prefix_end(prefix);
    }
    Ok(())
}

fn first_key(tables: &dyn Tables, prefix: &[u8]) -> Result<Option<Key>, Fault> {
    Ok(tables
        .keys(prefix, &keys::prefix_end(prefix), 1, false)?
        .pop())
}
