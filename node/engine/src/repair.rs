//! Gives executions the due items and queue entries that they lack: one execution after its
//! quarantine or pause, and all open ones after an upgrade from rules that could lose a timer.
//!
//! Both stop when the budget is spent. A due item then holds the key at which they continue.

use crate::execution::activity;
use crate::id::{ExecutionKind, NamespaceNumber, RunRef, TaskKind};
use crate::owner::{AnyOwner, Owner};
use crate::pending::{self, Needed};
use crate::reply::Fault;
use crate::tables::{DueKind, Key, Record, WriteSet, keys, wrong_record};
use crate::{nexus_execution, quarantine, schedule};

/// Limits the executions of one mutation. Each may need a read from the disk.
const EXECUTIONS_MAX: usize = 128;
/// Limits the records that are read at once.
const RECORDS_MAX: usize = 64;

/// Begins to repair all open executions.
pub(crate) fn begin_all(set: &mut WriteSet<'_>) -> Result<(), Fault> {
    let lists = keys::lists_prefix();
    if !set.scan_prefix(&lists, 1, false)?.is_empty() {
        continue_all_later(set, lists);
    }
    Ok(())
}

fn continue_all_later(set: &mut WriteSet<'_>, from: Key) {
    let no_run = RunRef::workflow(NamespaceNumber(0), String::new(), 0);
    set.add_due(set.now, no_run, DueKind::RepairAll { from });
}

/// Repairs the next open executions of the lists.
pub(crate) fn all(set: &mut WriteSet<'_>, mut from: Key) -> Result<(), Fault> {
    let end = keys::prefix_end(&keys::lists_prefix());
    for _ in 0..EXECUTIONS_MAX {
        let Some((key, record)) = set.scan(&from, &end, 1, false)?.pop() else {
            return Ok(());
        };
        let Record::Visibility(row) = &*record else {
            return Err(wrong_record(&record));
        };
        if row.closed_at.is_some() {
            // The rest of this list is closed, too.
            from = keys::prefix_end(&keys::visibility_prefix(row.run.kind, row.run.namespace));
        } else {
            one(set, &row.run, Key::new())?;
            from = keys::key_after(&key);
        }
        if set.must_pause() {
            break;
        }
    }
    continue_all_later(set, from);
    Ok(())
}

/// Repairs the records of an execution from a key on.
pub(crate) fn one(set: &mut WriteSet<'_>, run: &RunRef, from: Key) -> Result<(), Fault> {
    if quarantine::contains(set, run)? {
        quarantine::add_to_index(set, run);
        return Ok(());
    }
    if crate::import::hold::hold_repair(set, run)? {
        return Ok(());
    }
    let rest = if !quarantine::return_held(set, run.number..run.number + 1)? {
        Some(from)
    } else if run.kind == ExecutionKind::Schedule {
        schedule::repair(set, run)?;
        None
    } else if run.kind == ExecutionKind::NexusOperation {
        nexus_execution::repair(set, run)?;
        None
    } else if let Some(owner) = AnyOwner::load(set, run)?.filter(Owner::is_active) {
        add_missing(owner, from)?
    } else {
        None
    };
    set.end_change(run);
    if let Some(from) = rest {
        set.add_due(set.now, run.clone(), DueKind::Repair { from });
    }
    Ok(())
}

/// Returns the key at which the work continues; `None` at the end.
fn add_missing(mut owner: AnyOwner<'_, '_>, from: Key) -> Result<Option<Key>, Fault> {
    let run = owner.reference().clone();
    // A quarantine drops the item that moves a run's activities to another version.
    if let AnyOwner::Workflow(execution) = &mut owner
        && from.is_empty()
        && !execution.run.has_no_versioning()
    {
        activity::route_all_again(execution, Key::new())?;
    }
    let (first, end) = pending::key_range(&run);
    let (mut from, most) = (from.max(first), owner.set().slice(RECORDS_MAX));
    loop {
        let records = owner.set().scan(&from, &end, most, false)?;
        for (key, record) in &records {
            for needed in pending::needed(&run, key, record) {
                if owner.set().get(&needed.key(&run))?.is_none() {
                    add(&mut owner, needed)?;
                }
            }
        }
        let Some((last, _)) = records.last().filter(|_| records.len() == most) else {
            if let AnyOwner::Workflow(execution) = &mut owner {
                execution.repair_nexus_operations()?;
            }
            return Ok(None);
        };
        from = keys::key_after(last);
        if owner.set().must_pause() {
            return Ok(Some(from));
        }
    }
}

fn add(owner: &mut AnyOwner<'_, '_>, needed: Needed) -> Result<(), Fault> {
    match needed {
        Needed::Due(at, kind) => owner.add_due(at, kind),
        // The task gets a new number, because the leader reads a fair queue only forwards.
        Needed::Task { queue, subject, .. } => match (queue.kind, owner) {
            (TaskKind::Workflow, AnyOwner::Workflow(execution)) => {
                let version = execution.route_workflow_task()?;
                execution.queue_workflow_task(version, execution.set.now);
                let run = execution.run.clone();
                execution.set.put(keys::run_key(&run.run), Record::Run(run));
            }
            (TaskKind::Nexus, _) => {}
            (TaskKind::Workflow | TaskKind::Activity, owner) => {
                if let Some(waiting) = activity::load(owner, subject)? {
                    activity::dispatch(owner, waiting)?;
                }
            }
        },
    }
    Ok(())
}
