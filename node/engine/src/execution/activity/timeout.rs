//! The four time-outs of an activity and the end of its back-off: items in the index of due times.
//!
//! The key of an item follows from the activity's record, so an outdated item can be removed. A
//! heartbeat does not move the heartbeat's item: the item moves when it comes due.

use super::{clear_start, dispatch, ending, load, put, table};
use crate::id::ExecutionKind;
use crate::owner::Owner;
use crate::reply::Fault;
use crate::retry::timeout_name;
use crate::rules::Rule;
use crate::tables::{Activity, ActivityState, DueKind};
use crate::time::{Span, Timestamp};
use steadfast_planted::{Bug, planted};
use steadfast_proto::temporal::enums::v1::{RetryState, TimeoutType};
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::failure::v1::{Failure, TimeoutFailureInfo};

/// Temporal's text when the remaining time, not the number of attempts, ends the retries.
const NO_TIME_LEFT: &str = "Not enough time to schedule next retry before activity ScheduleToClose \
                            timeout, giving up retrying";

/// Adds the time-out that covers all attempts.
pub(super) fn arm_schedule_to_close<'tables>(owner: &mut impl Owner<'tables>, activity: &Activity) {
    if let Some((at, kind)) = schedule_to_close(activity) {
        owner.add_due(at, kind);
    }
}

fn schedule_to_close(activity: &Activity) -> Option<(Timestamp, DueKind)> {
    if has_stopped_clock(activity) {
        return None;
    }
    let scheduled_event_id = activity.scheduled_event_id;
    let kind = DueKind::ActivityScheduleToClose { scheduled_event_id };
    after(activity.scheduled_at, activity.schedule_to_close).map(|at| (at, kind))
}

/// Adds the time-out that covers the wait for a worker.
pub(super) fn arm_schedule_to_start<'tables>(owner: &mut impl Owner<'tables>, activity: &Activity) {
    if let Some((at, kind)) = schedule_to_start(activity) {
        owner.add_due(at, kind);
    }
}

pub(super) fn disarm_schedule_to_start<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: &Activity,
) {
    if let Some((at, kind)) = schedule_to_start(activity) {
        owner.remove_due(at, &kind);
    }
}

fn schedule_to_start(activity: &Activity) -> Option<(Timestamp, DueKind)> {
    let (scheduled_event_id, attempt) = (activity.scheduled_event_id, activity.attempt);
    let kind = DueKind::ActivityScheduleToStart {
        scheduled_event_id,
        attempt,
    };
    after(activity.attempt_scheduled_at, activity.schedule_to_start).map(|at| (at, kind))
}

/// Adds the time-outs that run while a worker has the activity.
pub(super) fn arm_worker_timeouts<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: &mut Activity,
) {
    if activity.attempt > 1 && planted(Bug::RetryWithoutTimeout) {
        return;
    }
    if let Some((at, kind)) = start_to_close(activity) {
        owner.add_due(at, kind);
    }
    let due_at = heartbeat_expiry(activity);
    activity.heartbeat_due_at = due_at.unwrap_or_default();
    if let Some(at) = due_at {
        owner.add_due(at, heartbeat_kind(activity));
    }
}

/// Returns when the heartbeat time-out of a started activity ends.
fn heartbeat_expiry(activity: &Activity) -> Option<Timestamp> {
    match activity.state {
        ActivityState::Started { at } if !has_stopped_clock(activity) => {
            after(at.max(activity.heartbeat_at), activity.heartbeat)
        }
        ActivityState::Started { .. }
        | ActivityState::Queued { .. }
        | ActivityState::Backoff { .. }
        | ActivityState::Paused => None,
    }
}

/// Returns whether the activity has a pause that stops its time-outs.
fn has_stopped_clock(activity: &Activity) -> bool {
    let pause = activity.added.pause.as_ref();
    pause.is_some_and(|pause| pause.stops_timeouts)
}

/// Removes all due items of an activity.
pub(super) fn disarm_all<'tables>(owner: &mut impl Owner<'tables>, activity: &mut Activity) {
    for (at, kind) in expected_due_items(activity) {
        owner.remove_due(at, &kind);
    }
    activity.heartbeat_due_at = Timestamp(0);
}

/// Adds all due items that an activity needs in its state. None of them is in the index yet.
pub(crate) fn arm_all<'tables>(owner: &mut impl Owner<'tables>, activity: &mut Activity) {
    activity.heartbeat_due_at = heartbeat_expiry(activity).unwrap_or_default();
    for (at, kind) in expected_due_items(activity) {
        owner.add_due(at, kind);
    }
}

pub(super) fn disarm_worker_timeouts<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: &mut Activity,
) {
    if let Some((at, kind)) = start_to_close(activity) {
        owner.remove_due(at, &kind);
    }
    let due_at = std::mem::take(&mut activity.heartbeat_due_at);
    if due_at != Timestamp(0) {
        owner.remove_due(due_at, &heartbeat_kind(activity));
    }
}

fn start_to_close(activity: &Activity) -> Option<(Timestamp, DueKind)> {
    let ActivityState::Started { at } = activity.state else {
        return None;
    };
    if has_stopped_clock(activity) {
        return None;
    }
    let (scheduled_event_id, claim) = (activity.scheduled_event_id, activity.claim);
    let kind = DueKind::ActivityStartToClose {
        scheduled_event_id,
        claim,
    };
    after(at, activity.start_to_close).map(|at| (at, kind))
}

fn heartbeat_kind(activity: &Activity) -> DueKind {
    let (scheduled_event_id, claim) = (activity.scheduled_event_id, activity.claim);
    DueKind::ActivityHeartbeat {
        scheduled_event_id,
        claim,
    }
}

/// Adds the start of the next attempt. Its schedule-to-start time-out counts from there.
pub(super) fn arm_backoff<'tables>(owner: &mut impl Owner<'tables>, activity: &Activity) {
    if let Some((at, kind)) = backoff(activity) {
        owner.add_due(at, kind);
    }
}

fn backoff(activity: &Activity) -> Option<(Timestamp, DueKind)> {
    let ActivityState::Backoff { until } = activity.state else {
        return None;
    };
    let (scheduled_event_id, attempt) = (activity.scheduled_event_id, activity.attempt);
    Some((
        until,
        DueKind::ActivityRetry {
            scheduled_event_id,
            attempt,
        },
    ))
}

fn after(start: Timestamp, span: Span) -> Option<Timestamp> {
    (!span.is_zero()).then(|| start.after(span))
}

/// Returns every due item that a pending activity must have in the index.
pub(crate) fn expected_due_items(activity: &Activity) -> Vec<(Timestamp, DueKind)> {
    let mut items: Vec<_> = schedule_to_close(activity).into_iter().collect();
    match activity.state {
        ActivityState::Queued { .. } => items.extend(schedule_to_start(activity)),
        ActivityState::Backoff { .. } => items.extend(backoff(activity)),
        ActivityState::Paused => {}
        ActivityState::Started { .. } => {
            items.extend(start_to_close(activity));
            if activity.heartbeat_due_at != Timestamp(0) {
                items.push((activity.heartbeat_due_at, heartbeat_kind(activity)));
            }
        }
    }
    items
}

/// Fires a due item of an activity. The caller has removed the item from the index. Returns false when
/// the item is outdated or only moved: the run's own record stays unchanged.
pub(crate) fn fire<'tables>(
    owner: &mut impl Owner<'tables>,
    kind: &DueKind,
) -> Result<bool, Fault> {
    let Some(scheduled_event_id) = kind.activity() else {
        return Ok(false);
    };
    let Some(mut activity) = load(owner, scheduled_event_id)? else {
        return Ok(false);
    };
    match (kind, activity.state) {
        (DueKind::ActivityRetry { attempt, .. }, ActivityState::Backoff { .. })
            if *attempt == activity.attempt =>
        {
            begin_attempt(owner, activity)?;
        }
        (DueKind::ActivityScheduleToStart { attempt, .. }, ActivityState::Queued { .. })
            if *attempt == activity.attempt =>
        {
            let failure =
                ending::with_attempts(owner, &activity, failure_of(TimeoutType::ScheduleToStart))?;
            ending::time_out(owner, &mut activity, failure, RetryState::Timeout)?;
        }
        (DueKind::ActivityScheduleToClose { .. }, _) => {
            time_out_all_attempts(owner, &mut activity)?;
        }
        (DueKind::ActivityStartToClose { claim, .. }, ActivityState::Started { .. })
            if *claim == activity.claim =>
        {
            time_out_attempt(owner, activity, TimeoutType::StartToClose)?;
        }
        (DueKind::ActivityHeartbeat { claim, .. }, ActivityState::Started { at })
            if *claim == activity.claim =>
        {
            return fire_heartbeat(owner, activity, at);
        }
        _ => return Ok(false),
    }
    Ok(true)
}

fn time_out_all_attempts<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: &mut Activity,
) -> Result<(), Fault> {
    let is_canceled = activity.cancel_requested_event_id != 0
        && owner.set().follows(Rule::TimeoutAfterCancelRequest);
    let (failure, retry_state) = if ends_standalone(owner) {
        (
            failure_of(TimeoutType::ScheduleToClose),
            RetryState::Timeout,
        )
    } else if is_canceled {
        (
            failure_of(TimeoutType::ScheduleToClose),
            RetryState::CancelRequested,
        )
    } else {
        (no_time_left(), RetryState::Timeout)
    };
    let failure = ending::with_attempts(owner, activity, failure)?;
    ending::time_out(owner, activity, failure, retry_state)
}

fn begin_attempt<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
) -> Result<(), Fault> {
    owner
        .set_mut()
        .record_transition(&table::NEXT_ATTEMPT, activity.state.name());
    activity.state = ActivityState::Queued { task: 0 };
    clear_start(&mut activity);
    arm_schedule_to_start(owner, &activity);
    dispatch(owner, activity)
}

fn fire_heartbeat<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
    started_at: Timestamp,
) -> Result<bool, Fault> {
    let expires_at = started_at
        .max(activity.heartbeat_at)
        .after(activity.heartbeat);
    if expires_at > owner.set().now {
        activity.heartbeat_due_at = expires_at;
        owner.add_due(expires_at, heartbeat_kind(&activity));
        put(owner, activity);
        return Ok(false);
    }
    time_out_attempt(owner, activity, TimeoutType::Heartbeat)?;
    Ok(true)
}

/// Ends an attempt by a time-out after which a retry is possible.
fn time_out_attempt<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: Box<Activity>,
    timeout: TimeoutType,
) -> Result<(), Fault> {
    let mut failure = failure_of(timeout);
    if ends_standalone(owner) {
        failure.source.clear();
    }
    let Err((mut activity, retry_state)) = ending::retry(owner, activity, Some(&failure)) else {
        return Ok(());
    };
    let out_of_time = retry_state == RetryState::Timeout;
    let of_attempt = ending::with_attempts(owner, &activity, failure)?;
    let failure = if out_of_time {
        ending::with_attempts(owner, &activity, no_time_left())?
    } else {
        of_attempt.clone()
    };
    if ends_standalone(owner) {
        activity.last_failure = Some(of_attempt.into());
    }
    ending::time_out(owner, &mut activity, failure, retry_state)
}

/// Returns whether time-outs take the form that they have for standalone activities.
fn ends_standalone<'tables>(owner: &impl Owner<'tables>) -> bool {
    owner.reference().kind == ExecutionKind::Activity
        && owner.set().follows(Rule::StandaloneActivityEnds)
}

fn failure_of(timeout: TimeoutType) -> Failure {
    timeout_failure(
        &format!("activity {} timeout", timeout_name(timeout)),
        timeout,
    )
}

fn no_time_left() -> Failure {
    timeout_failure(NO_TIME_LEFT, TimeoutType::ScheduleToClose)
}

fn timeout_failure(message: &str, timeout: TimeoutType) -> Failure {
    let info = TimeoutFailureInfo {
        timeout_type: timeout.into(),
        last_heartbeat_details: None,
    };
    Failure {
        message: message.to_owned(),
        source: "Server".to_owned(),
        failure_info: Some(FailureInfo::TimeoutFailureInfo(info)),
        ..Failure::default()
    }
}
