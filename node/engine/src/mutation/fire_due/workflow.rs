//! Due times of workflows: user timers, workflow tasks and time-outs of the run.

use crate::command::timer::table;
use crate::event::{Attributes, NewEvent};
use crate::execution::{Closing, Execution};
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{DueKind, Key, Record, WorkflowTaskPhase, keys, wrong_record};
use crate::time::Timestamp;
use crate::transition::TIMER_PENDING;
use std::sync::Arc;
use steadfast_proto::temporal::enums::v1::{RetryState, TimeoutType, WorkflowExecutionStatus};
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::failure::v1::{Failure, TimeoutFailureInfo};
use steadfast_proto::temporal::history::v1::{
    TimerFiredEventAttributes, WorkflowExecutionTimedOutEventAttributes,
};

/// Limits the timers that one mutation checks. The others have their own due items.
const TIMERS_MAX: usize = 500;

/// Returns the timers that may fire with a due item. If the run has too many to check them all,
/// these are the item's own timer and those of the next items.
fn find_timers(
    execution: &Execution<'_, '_>,
    item: &Key,
    timer_id: String,
) -> Result<Vec<(Key, Arc<Record>)>, Fault> {
    let (set, run) = (&*execution.set, &execution.run.run);
    let most = set.slice(TIMERS_MAX);
    if execution.run.pending_timers <= most as u64 || !set.follows(Rule::NoDroppedWork) {
        return set.scan_prefix(&keys::timer_prefix(run), most, false);
    }
    let mut ids = vec![timer_id];
    for (_, record) in set.scan(item, &keys::due_end(set.now), most - 1, false)? {
        if let Record::Due(due) = &*record
            && let DueKind::UserTimer { timer_id, .. } = &due.kind
            && due.run == *run
        {
            ids.push(timer_id.clone());
        }
    }
    let mut timers = Vec::new();
    for id in ids {
        let key = keys::timer_key(run, &id);
        timers.extend(set.get(&key)?.map(|timer| (key, timer)));
    }
    Ok(timers)
}

/// Fires due timers of the run in one transaction, in the order of their times.
pub(super) fn fire_timers(
    mut execution: Execution<'_, '_>,
    item: &Key,
    timer_id: String,
) -> Result<(), Fault> {
    let mut due = Vec::new();
    for (key, record) in find_timers(&execution, item, timer_id)? {
        let Record::UserTimer(timer) = record.as_ref() else {
            return Err(wrong_record(&record));
        };
        if timer.fire_at <= execution.set.now {
            let timer_id = keys::timer_of_key(&execution.run.run, &key);
            due.push((timer.fire_at, timer.started_event_id, timer_id, key));
        }
    }
    if due.is_empty() {
        return Ok(());
    }
    due.sort();
    for (fire_at, started_event_id, timer_id, key) in due {
        execution.set.delete(key);
        execution.run.pending_timers = execution.run.pending_timers.saturating_sub(1);
        let kind = DueKind::UserTimer {
            started_event_id,
            timer_id: timer_id.clone(),
        };
        execution.remove_due(fire_at, &kind);
        let attributes = TimerFiredEventAttributes {
            timer_id,
            started_event_id,
        };
        let event = Attributes::TimerFiredEventAttributes(attributes);
        let row = match execution.add_or_buffer(event)? {
            Some(_) => &table::FIRED,
            None => &table::FIRED_BUFFERED,
        };
        execution.set.record_transition(row, TIMER_PENDING);
    }
    if !execution.has_started_workflow_task() {
        execution.schedule_workflow_task()?;
    }
    execution.finish()
}

/// No worker polled the sticky queue in time: the task goes to the normal queue.
pub(super) fn time_out_sticky_task(
    mut execution: Execution<'_, '_>,
    number: u64,
) -> Result<(), Fault> {
    let waits = execution.run.workflow_task.as_ref().is_some_and(|task| {
        task.number == number && matches!(task.phase, WorkflowTaskPhase::Scheduled { .. })
    });
    if !waits {
        return Ok(());
    }
    execution.time_out_workflow_task(TimeoutType::ScheduleToStart);
    execution.schedule_workflow_task()?;
    execution.finish()
}

/// The worker did not complete the workflow task in time.
pub(super) fn time_out_started_task(
    mut execution: Execution<'_, '_>,
    number: u64,
) -> Result<(), Fault> {
    let started = execution.run.workflow_task.as_ref().is_some_and(|task| {
        task.number == number && matches!(task.phase, WorkflowTaskPhase::Started { .. })
    });
    if !started {
        return Ok(());
    }
    execution.time_out_workflow_task(TimeoutType::StartToClose);
    execution.schedule_workflow_task()?;
    execution.finish()
}

/// Schedules the first workflow task, once its back-off is over.
pub(super) fn schedule_first_task(mut execution: Execution<'_, '_>) -> Result<(), Fault> {
    if !execution.run.first_task_pending {
        return Ok(());
    }
    execution.schedule_first_workflow_task()?;
    execution.finish()
}

/// Times the run out. Its retry policy or cron schedule may start another run, unless the time-out
/// of the whole execution has passed too.
pub(super) fn time_out_run(mut execution: Execution<'_, '_>) -> Result<(), Fault> {
    let times = execution.run.times;
    let now = execution.set.now;
    let has_passed = |at: Timestamp| at != Timestamp(0) && at <= now;
    if !has_passed(times.run_expires_at) && !has_passed(times.execution_expires_at) {
        return Ok(());
    }
    execution.end_task_for_close()?;
    let (retry_state, next) = if has_passed(times.execution_expires_at) {
        (RetryState::Timeout, None)
    } else {
        execution.next_run_after_failure(timeout_failure())?
    };
    let new_execution_run_id = next
        .as_ref()
        .map(|next| next.run_id().to_owned())
        .unwrap_or_default();
    let attributes = WorkflowExecutionTimedOutEventAttributes {
        retry_state: retry_state.into(),
        new_execution_run_id: new_execution_run_id.clone(),
    };
    let event = NewEvent::from(Attributes::WorkflowExecutionTimedOutEventAttributes(
        attributes,
    ));
    let status = WorkflowExecutionStatus::TimedOut;
    execution.close(Closing {
        status,
        event,
        new_execution_run_id,
    })?;
    let set = execution.finish_into_set()?;
    match next {
        Some(next) => next.open(set),
        None => Ok(()),
    }
}

fn timeout_failure() -> Failure {
    let info = TimeoutFailureInfo {
        timeout_type: TimeoutType::StartToClose.into(),
        ..TimeoutFailureInfo::default()
    };
    Failure {
        message: "workflow timeout".to_owned(),
        source: "Server".to_owned(),
        failure_info: Some(FailureInfo::TimeoutFailureInfo(info)),
        ..Failure::default()
    }
}
