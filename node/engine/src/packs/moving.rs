//! Drops the local records of a run that has a frame.
//!
//! Only records that never change after the close are dropped, so the frame cannot be stale. Request
//! ids, updates, children and callbacks stay: they hold no payloads of the history, and calls that
//! start or signal the next run read them.

use super::queue;
use super::read::before;
use crate::id::{ExecutionKind, RunRef};
use crate::read::schedule::open_schedule;
use crate::read::target::current_run;
use crate::reply::Fault;
use crate::tables::large_part::{LAST_FAILURE, LAST_RESULT, USER_METADATA, delete_holder};
use crate::tables::{CallbackState, Record, Run, Tables, WriteSet, keys, wrong_record};
use crate::time::{Span, Timestamp};
use crate::{callback, pending};

/// Limits the batches that one mutation drops of one run.
const BATCHES_MAX: usize = 1_000;
/// A run that is still needed waits as long as it has waited before, within these limits.
const WAIT_MIN: Span = Span::seconds(1);
const WAIT_MAX: Span = Span::seconds(24 * 3600);

/// Drops the next records of a run whose local `retention` has ended. A run that is still needed, or
/// has records left, gets an entry in the queue. The caller stores the run.
pub(super) fn move_out(
    set: &mut WriteSet<'_>,
    run: &mut Run,
    retention: Span,
) -> Result<(), Fault> {
    let closed_at = run.close.as_ref().map_or(set.now, |close| close.at);
    let ended = before(set.now, retention);
    if is_needed(set, run)? {
        let wait = ended.since(closed_at).clamp(WAIT_MIN, WAIT_MAX);
        queue::enter(set, run, ended.after(wait));
        return Ok(());
    }
    let has_metadata = USER_METADATA.bytes(run) > 0 || run.user_metadata.is_some();
    USER_METADATA.replace(run, None);
    LAST_RESULT.replace(run, None);
    LAST_FAILURE.replace(run, None);
    let packing = run.packing_mut();
    packing.lacks_details |= has_metadata;
    (packing.lacks_history, packing.recalled_until) = (true, 0);
    if drop_activities(set, run)? && drop_history(set, &run.run)? {
        queue::leave(set, run);
    } else {
        let at = run.packing().queued_at.map_or(closed_at, Timestamp);
        queue::enter(set, run, at);
    }
    Ok(())
}

/// Returns whether all are gone.
fn drop_activities(set: &mut WriteSet<'_>, run: &mut Run) -> Result<bool, Fault> {
    if run.packing().keeps_activities || run.pending_activities == 0 {
        return Ok(true);
    }
    let mut from = keys::activity_prefix(&run.run);
    let end = keys::prefix_end(&from);
    while let Some((key, record)) = set.scan(&from, &end, 1, false)?.pop() {
        let Record::Activity(activity) = &*record else {
            return Err(wrong_record(&record));
        };
        run.packing_mut().lacks_details = true;
        // The deletion of the run could not find these entries without the activity.
        pending::withdraw(set, &run.run, &key)?;
        let id = &activity.scheduled.activity_id;
        set.delete(keys::activity_by_id_key(&run.run, id));
        delete_holder(set, &run.run, &**activity);
        if set.must_pause() {
            return Ok(false);
        }
        from = keys::key_after(&key);
    }
    Ok(true)
}

/// Returns whether all batches are gone.
fn drop_history(set: &mut WriteSet<'_>, run: &RunRef) -> Result<bool, Fault> {
    let (prefix, limit) = (keys::history_prefix(run), set.slice(BATCHES_MAX));
    let found = set.keys(&prefix, &keys::prefix_end(&prefix), limit + 1, false)?;
    let is_last = found.len() <= limit;
    for key in found.into_iter().take(limit) {
        set.delete(key);
    }
    Ok(is_last)
}

/// Returns whether open work may read the run's history. Such work must not wait for the store.
fn is_needed(tables: &dyn Tables, run: &Run) -> Result<bool, Fault> {
    let uses = keys::branch_use_prefix(&run.run);
    let users = tables.keys(&uses, &keys::prefix_end(&uses), 1, false)?;
    let ends_chain = (run.close.iter()).all(|close| close.new_execution_run_id.is_empty());
    Ok(!users.is_empty()
        || !run.quarantined.is_empty()
        || has_calls(tables, run)?
        || ends_chain && (schedule_waits(tables, run)? || parent_waits(tables, run)?))
}

/// Each attempt of a callback reads the outcome from the history.
fn has_calls(tables: &dyn Tables, run: &Run) -> Result<bool, Fault> {
    if run.added.callbacks.is_none() {
        return Ok(false);
    }
    let callbacks = callback::all(tables, &run.run)?;
    Ok(callbacks.iter().any(|callback| match callback.state {
        CallbackState::Scheduled | CallbackState::BackingOff { .. } => true,
        CallbackState::Tentative
        | CallbackState::Standby
        | CallbackState::Succeeded
        | CallbackState::Failed => false,
    }))
}

/// A schedule takes the result of a workflow that it tracks from the last event.
fn schedule_waits(tables: &dyn Tables, run: &Run) -> Result<bool, Fault> {
    let Some(schedule) = &run.added.schedule else {
        return Ok(false);
    };
    let reference = RunRef {
        namespace: run.run.namespace,
        id: schedule.schedule_id.clone(),
        number: schedule.number,
        kind: ExecutionKind::Schedule,
    };
    Ok(open_schedule(tables, &reference)?.is_some_and(|stored| {
        let mut running = stored.progress().running.iter();
        running.any(|workflow| workflow.run_id == run.first_execution_run_id)
    }))
}

/// A parent that was reset asks its pending children for their last events.
fn parent_waits(tables: &dyn Tables, run: &Run) -> Result<bool, Fault> {
    let Some(named) = &run.parent else {
        return Ok(false);
    };
    let parent = current_run(tables, named.run.namespace, &named.run.id)?;
    let Some(parent) = parent.filter(|parent| parent.close.is_none()) else {
        return Ok(false);
    };
    let pending = tables.get(&keys::child_key(&parent.run, named.initiated_event_id))?;
    Ok(matches!(pending.as_deref(), Some(Record::Child(child)) if child.workflow_id == run.run.id))
}
