//! DeleteWorkflowExecution, and the deletion after the retention. Both delete a run's records in
//! slices. After the first slice the run can't be found. A due item then triggers further slices
//! until no record is left.

use super::handler::{Handler, Source};
use crate::callback;
use crate::effect::Effect;
use crate::execution::Execution;
use crate::id::RunRef;
use crate::mutation::ExecutionTarget;
use crate::packs::{self, Removal};
use crate::pending;
use crate::quarantine;
use crate::reply::{Fault, Reply, Stop};
use crate::retention;
use crate::rules::Rule;
use crate::tables::{DueKind, Run, Tables, WriteSet, keys, run_prefix};
use crate::visibility;

/// Limits the records that one slice deletes, so that a mutation stays small.
pub(crate) const SLICE_RECORDS: usize = 500;

pub(super) struct DeleteWorkflowExecution<'a>(pub(super) &'a ExecutionTarget);

impl Handler for DeleteWorkflowExecution<'_> {
    const SOURCE: Source = Source::Shell;

    /// Terminates the workflow if it is running, then deletes the first slice.
    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(target) = *self;
        let execution = Execution::find_any(set, target)?;
        let run = execution.run.run.clone();
        if execution.is_open() {
            execution.terminate_for_deletion("deleted")?;
        }
        if callback::deletion::delay(set, &run)? {
            return Ok(Reply::Deleting { more: false });
        }
        let more = delete_first_slice(set, &run)?;
        if more {
            set.effects.push(Effect::DeleteRun(run));
        }
        Ok(Reply::Deleting { more })
    }
}

/// Deletes the first slice and adds a due item that triggers the next ones. Returns whether records
/// are left.
pub(crate) fn delete_first_slice(set: &mut WriteSet<'_>, run: &RunRef) -> Result<bool, Fault> {
    begin_removal(set, run, Removal::Deletion)
}

/// As [`delete_first_slice`], for either reason.
pub(super) fn begin_removal(
    set: &mut WriteSet<'_>,
    run: &RunRef,
    removal: Removal,
) -> Result<bool, Fault> {
    if let Some(close) = set.run(run)?.and_then(|existing| existing.close) {
        retention::withdraw(set, run, close.at)?;
    }
    let more = delete_run(set, run, removal)?;
    if more {
        set.add_due(set.now, run.clone(), DueKind::Retention);
    }
    Ok(more)
}

/// Deletes the next slice of a closed run whose retention has passed. Returns true if records are
/// left; the due item must stay then.
pub(super) fn fire_retention(set: &mut WriteSet<'_>, run: &RunRef) -> Result<bool, Fault> {
    match set.run(run)? {
        Some(open) if open.close.is_none() => Ok(false),
        // A deletion that has waited for callbacks comes before the retention, and ends it.
        Some(closed)
            if closed.added.callbacks.is_some_and(|it| it.delays_deletion)
                && !waits_for_children(&closed)
                && set.follows(Rule::DeletionLeavesNothing) =>
        {
            delete_first_slice(set, run)
        }
        Some(_) => delete_run(set, run, Removal::Expiry),
        None => delete_slice(set, run),
    }
}

/// Deletes a run's record, its visibility row and the first slice of its other records.
fn delete_run(set: &mut WriteSet<'_>, run: &RunRef, removal: Removal) -> Result<bool, Fault> {
    if let Some(record) = set.run(run)? {
        if waits_for_children(&record) {
            packs::note_removal(set, record, removal);
            return Ok(true);
        }
        packs::forget(set, &record, removal)?;
        quarantine::end_by_deletion(set, run, &record.quarantined);
        delete_visibility_row(set, &record)?;
        crate::import::place::forget(set, run, &record.run_id)?;
        set.delete(keys::run_key(run));
        callback::deletion::delete_all(set, run, record.added.callbacks)?;
        release_branches(set, &record)?;
    }
    delete_slice(set, run)
}

/// A run must notify its children that it closed first, and needs its records for that.
pub(crate) fn waits_for_children(run: &Run) -> bool {
    run.closes_children && run.quarantined.is_empty()
}

fn delete_visibility_row(set: &mut WriteSet<'_>, run: &Run) -> Result<(), Fault> {
    let closed_at = run.close.as_ref().map(|close| close.at);
    let started_at = run.times.started_at;
    let key = keys::visibility_key(&run.run, started_at, closed_at);
    visibility::delete_row(set, key, &run.search_attributes)
}

/// Removes a deleted run's references to the histories of other runs, which a reset shares. If a
/// history has no reference left and its own run is deleted too, a due item triggers its deletion.
fn release_branches(set: &mut WriteSet<'_>, run: &Run) -> Result<(), Fault> {
    for part in &run.branches {
        if part.branch == run.run.number {
            continue;
        }
        let branch = RunRef {
            number: part.branch,
            ..run.run.clone()
        };
        set.delete(keys::branch_use_key(&branch, run.run.number));
        let uses = keys::branch_use_prefix(&branch);
        let is_used = !set.scan_prefix(&uses, 1, false)?.is_empty();
        if !is_used && set.run(&branch)?.is_none() {
            set.add_due(set.now, branch, DueKind::Retention);
        }
    }
    Ok(())
}

/// Deletes the next slice of a run whose own record is deleted. Returns whether records are left.
pub(super) fn delete_slice(set: &mut WriteSet<'_>, run: &RunRef) -> Result<bool, Fault> {
    let uses = keys::branch_use_prefix(run);
    let is_used = !set.scan_prefix(&uses, 1, false)?.is_empty();
    let most = set.slice(SLICE_RECORDS);
    let (start, end) = (run_prefix(run), keys::prefix_end(&run_prefix(run)));
    let ranges = if is_used {
        // Another run shares this history. It is deleted with the last run that uses it.
        vec![
            (start, uses),
            (keys::prefix_end(&keys::history_prefix(run)), end),
        ]
    } else {
        vec![(start, end)]
    };
    let mut slice = Vec::new();
    for (from, to) in ranges {
        slice.extend(set.keys(&from, &to, most + 1 - slice.len(), false)?);
    }
    let more = slice.len() > most;
    let (first, end) = pending::key_range(run);
    for (done, key) in slice.into_iter().take(most).enumerate() {
        if (&first..&end).contains(&&key) && set.follows(Rule::DeletionLeavesNothing) {
            if done > 0 && set.must_pause() {
                return Ok(true);
            }
            pending::withdraw(set, run, &key)?;
        }
        set.delete(key);
    }
    Ok(more)
}
