//! Checks schedules: their due time, their row in the list, and the workflows that they wait for.

use super::{Report, for_each};
use crate::read::schedule::open_schedule;
use crate::read::target::current_run;
use crate::reply::Fault;
use crate::tables::keys::{due_key, due_prefix, schedule_progress_key, visibility_key};
use crate::tables::{DueKind, Record, Schedule, Tables};

pub(super) fn check(
    tables: &dyn Tables,
    schedule: &Schedule,
    report: &mut Report,
) -> Result<(), Fault> {
    let name = || format!("schedule {}/{}", schedule.run.id, schedule.run.number);
    let has_progress = tables.get(&schedule_progress_key(&schedule.run))?.is_some();
    report.require(has_progress == schedule.closed_at.is_none(), || {
        format!("{}: only an open schedule has progress", name())
    });
    let key = visibility_key(&schedule.run, schedule.created_at, None);
    let is_listed = tables.get(&key)?.is_some();
    report.require(is_listed == schedule.closed_at.is_none(), || {
        format!("{}: only open schedules are listed", name())
    });
    let Some(stored) = open_schedule(tables, &schedule.run)? else {
        return Ok(());
    };
    let progress = stored.progress();
    if !schedule.quarantined.is_empty() || super::pending::is_being_repaired(tables, &schedule.run)?
    {
        return Ok(());
    }
    if let Some(at) = progress.due_at {
        let key = due_key(at, &schedule.run, &DueKind::Schedule);
        let is_due = tables.get(&key)?.is_some();
        report.require(is_due, || format!("{}: it is not due", name()));
    }
    let waits = progress.due_at.is_some() || !progress.running.is_empty();
    report.require(waits || progress.state.paused, || {
        format!("{}: nothing continues it", name())
    });
    for workflow in &progress.running {
        let current = current_run(tables, schedule.run.namespace, &workflow.workflow_id)?;
        let runs = current.is_some_and(|run| {
            run.close.is_none() && run.first_execution_run_id == workflow.run_id
        });
        let reports = runs || has_report(tables, schedule, &workflow.run_id)?;
        report.require(reports, || {
            format!("{}: it waits for {} forever", name(), workflow.workflow_id)
        });
    }
    Ok(())
}

/// Returns whether the end of a workflow is on its way to the schedule.
fn has_report(tables: &dyn Tables, schedule: &Schedule, run_id: &str) -> Result<bool, Fault> {
    let mut found = false;
    for_each(tables, &due_prefix(), |_, record| {
        if let Record::Due(due) = record
            && let DueKind::ScheduledWorkflowClosed {
                first_execution_run_id,
                ..
            } = &due.kind
        {
            found |= due.run == schedule.run && first_execution_run_id == run_id;
        }
    })?;
    Ok(found)
}
