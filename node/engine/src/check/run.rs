//! Checks that a run's record agrees with its activities, timers and other records.

use super::{Report, count, for_each, pending, update};
use crate::reply::Fault;
use crate::tables::{Activity, Record, Run, Tables, WorkflowTaskKind, WorkflowTaskPhase, keys};
use std::collections::BTreeMap;
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus;

pub(super) fn check(tables: &dyn Tables, run: &Run, report: &mut Report) -> Result<(), Fault> {
    let name = || format!("{}/{}", run.run.id, run.run.number);
    let running = run.status == i32::from(WorkflowExecutionStatus::Running) || run.is_paused();
    report.require(running == run.close.is_none(), || {
        format!(
            "{}: status {} and the close facts differ",
            name(),
            run.status
        )
    });
    report.require(
        !running || run.is_paused() == run.added.pause.is_some(),
        || format!("{}: its status and its pause differ", name()),
    );
    check_counts(tables, run, report)?;
    super::large_part::check(tables, &run.run, report)?;
    if !run.quarantined.is_empty() {
        // A quarantined run stays as the panic left it. Its tasks and due times are dropped when they
        // come up.
        return Ok(());
    }
    update::check(tables, run, report)?;
    // A reset terminates a run, and the new run takes its callbacks.
    let may_wait = run.status == i32::from(WorkflowExecutionStatus::Terminated)
        || (run.close.as_ref()).is_none_or(|close| !close.new_execution_run_id.is_empty());
    super::callback::check(tables, &run.run, run.added.callbacks, may_wait, report)?;
    check_workflow_task(run, report);
    let mut activities: Vec<Box<Activity>> = Vec::new();
    for_each(tables, &keys::activity_prefix(&run.run), |_, record| {
        if let Record::Activity(activity) = record {
            activities.push(activity.clone());
        }
    })?;
    for activity in activities.iter().filter(|_| running) {
        check_activity(tables, run, activity, report)?;
    }
    let mut paused = BTreeMap::new();
    for name in activities
        .iter()
        .filter_map(|activity| activity.paused_type())
    {
        *paused.entry(name).or_default() += 1;
    }
    // Older rules keep no count, and a move drops the activities.
    let counted = &run.added.paused_types;
    let is_comparable = !counted.is_empty() && !run.packing().lacks_details;
    report.require(!is_comparable || *counted == paused, || {
        format!(
            "{}: {counted:?} are counted as paused, not {paused:?}",
            name()
        )
    });
    if running {
        pending::check(tables, &run.run, report)?;
        super::nexus::check_operations(tables, run, report)?;
    }
    Ok(())
}

/// Compares the run's counts of pending work with its records.
fn check_counts(tables: &dyn Tables, run: &Run, report: &mut Report) -> Result<(), Fault> {
    let name = || format!("{}/{}", run.run.id, run.run.number);
    let running = run.close.is_none();
    let counts = [
        ("timers", run.pending_timers, keys::timer_prefix(&run.run)),
        (
            "children",
            run.pending_children,
            keys::child_prefix(&run.run),
        ),
        (
            "signals and cancel requests",
            run.pending_signals + run.pending_cancel_requests,
            keys::external_prefix(&run.run),
        ),
        (
            "activities",
            run.pending_activities,
            keys::activity_prefix(&run.run),
        ),
    ];
    for (what, counted, prefix) in counts {
        // Only the counts of open runs must be exact.
        let found = count(tables, &prefix)?;
        report.require(found == counted || !running, || {
            format!(
                "{}: {counted} {what} are counted, {found} are there",
                name()
            )
        });
    }
    let mut found = (0, 0);
    for_each(tables, &keys::buffered_prefix(&run.run), |_, record| {
        found.0 += 1;
        if let Record::BufferedEvent(buffered) = record {
            found.1 += buffered.event.len() as u64;
        }
    })?;
    let counted = (run.buffered_count, run.buffered_bytes);
    report.require(found == counted || !running, || {
        format!(
            "{}: {counted:?} buffered events and bytes are counted, {found:?} are there",
            name()
        )
    });
    Ok(())
}

fn check_workflow_task(run: &Run, report: &mut Report) {
    let name = || format!("{}/{}", run.run.id, run.run.number);
    let Some(task) = run.workflow_task.as_ref() else {
        report.require(run.buffered_count == 0, || {
            format!("{}: a buffer without a task", name())
        });
        return;
    };
    report.require(run.close.is_none(), || {
        format!("{}: a closed run has a task", name())
    });
    match task.phase {
        WorkflowTaskPhase::Scheduled { .. } => {
            report.require(!run.is_paused(), || {
                format!("{}: a task waits although the run is paused", name())
            });
            let speculative = task.kind == WorkflowTaskKind::Speculative;
            report.require(
                !speculative || task.scheduled_event_id == run.next_event_id,
                || format!("{}: an event came before a speculative task's own", name()),
            );
            report.require(run.buffered_count == 0, || {
                format!("{}: events are buffered for a task that nobody has", name())
            });
        }
        WorkflowTaskPhase::Started { .. } => {
            let virtual_events = task.kind != WorkflowTaskKind::Normal;
            report.require(
                !virtual_events || task.scheduled_event_id == run.next_event_id,
                || format!("{}: an event took the id of an unwritten task's", name()),
            );
        }
    }
}

fn check_activity(
    tables: &dyn Tables,
    run: &Run,
    activity: &Activity,
    report: &mut Report,
) -> Result<(), Fault> {
    let id = &activity.scheduled.activity_id;
    let name = || format!("{}/{}: activity {id}", run.run.id, run.run.number);
    let by_id = tables.get(&keys::activity_by_id_key(&run.run, id))?;
    let expected = Record::ActivityById(activity.scheduled_event_id);
    report.require(by_id.as_deref() == Some(&expected), || {
        format!("{}: not by id", name())
    });
    Ok(())
}
