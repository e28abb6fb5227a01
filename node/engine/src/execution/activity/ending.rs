//! Ends an attempt, either with the next attempt or with the end of the activity.

use super::operate::is_operated_alone;
use super::{clear_start, finish_reset, put, table, timeout};
use crate::id::ExecutionKind;
use crate::owner::{ActivityEnd, Owner};
use crate::places::attempts;
use crate::proto::Proto;
use crate::reply::Fault;
use crate::retry;
use crate::rules::Rule;
use crate::tables::large_part::HEARTBEAT_DETAILS;
use crate::tables::{Activity, ActivityState};
use crate::time::{Span, Timestamp};
use crate::transition::Transition;
use prost::Message;
use steadfast_proto::temporal::common::v1::Payloads;
use steadfast_proto::temporal::enums::v1::{RetryState, TimeoutType};
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::failure::v1::{ApplicationFailureInfo, Failure, ServerFailureInfo};

/// A failure that is kept between attempts is cut to this many bytes.
const LAST_FAILURE_BYTES_MAX: usize = 4 * 1024;
/// A failure over the blob limit is cut to this many bytes (Temporal's warning limit).
const FAILURE_BYTES_CUT: usize = 512 * 1024;
/// Bytes that a cut failure reserves for the encoding of its message field.
const MESSAGE_FRAME_BYTES: usize = 10;
/// Temporal's text of a failure that was cut.
const FAILURE_TOO_LARGE: &str = "Failure exceeds size limit.";

/// Completes an activity, whether a worker started it or not (completed by id).
pub(crate) fn complete<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: &mut Activity,
    result: Option<Payloads>,
    identity: &str,
) -> Result<(), Fault> {
    let transition = choose_transition(activity, &table::COMPLETED, &table::COMPLETED_WAITING);
    let identity = identity.to_owned();
    end(
        owner,
        activity,
        transition,
        ActivityEnd::Completed { result, identity },
    )
}

/// Ends the attempt with a failure: schedules the next attempt or ends the activity.
pub(crate) fn fail<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: Box<Activity>,
    failure: Option<Failure>,
    identity: &str,
) -> Result<(), Fault> {
    let limit = usize::try_from(owner.limits()?.blob_bytes_max).unwrap_or(usize::MAX);
    let failure = failure.map(|failure| cut_failure(failure, limit, FAILURE_BYTES_CUT, true));
    let Err((mut activity, retry_state)) = retry(owner, activity, failure.as_ref()) else {
        return Ok(());
    };
    let failed = ActivityEnd::Failed {
        failure,
        retry_state,
        identity: identity.to_owned(),
    };
    end(owner, &mut activity, &table::FAILED, failed)
}

/// Ends an activity as canceled.
pub(crate) fn cancel<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: &mut Activity,
    details: Option<Payloads>,
    identity: &str,
) -> Result<(), Fault> {
    let transition = choose_transition(activity, &table::CANCELED, &table::CANCELED_WAITING);
    let identity = identity.to_owned();
    end(
        owner,
        activity,
        transition,
        ActivityEnd::Canceled { details, identity },
    )
}

/// Adds the last heartbeat to a time-out, and the last failure of earlier attempts as its cause.
pub(super) fn with_attempts<'tables>(
    owner: &impl Owner<'tables>,
    activity: &Activity,
    mut failure: Failure,
) -> Result<Failure, Fault> {
    if let Some(FailureInfo::TimeoutFailureInfo(info)) = &mut failure.failure_info {
        info.last_heartbeat_details =
            HEARTBEAT_DETAILS.read(owner.set(), owner.reference(), activity)?;
    }
    failure.cause = activity.last_failure.clone().map(|last| Box::new(last.0));
    Ok(failure)
}

/// Ends an activity as timed out.
pub(super) fn time_out<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: &mut Activity,
    failure: Failure,
    retry_state: RetryState,
) -> Result<(), Fault> {
    let transition = choose_transition(activity, &table::TIMED_OUT, &table::TIMED_OUT_WAITING);
    end(
        owner,
        activity,
        transition,
        ActivityEnd::TimedOut {
            failure,
            retry_state,
        },
    )
}

fn end<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: &mut Activity,
    transition: &'static Transition,
    end: ActivityEnd,
) -> Result<(), Fault> {
    owner
        .set_mut()
        .record_transition(transition, activity.state.name());
    withdraw(owner, activity);
    attempts::end(owner, activity);
    owner.end_activity(activity, end)
}

/// Removes an activity's due times and its queue entry.
pub(crate) fn withdraw<'tables>(owner: &mut impl Owner<'tables>, activity: &mut Activity) {
    timeout::disarm_all(owner, activity);
    super::queueing::remove_from_queue(owner, activity);
}

/// Schedules the next attempt, or returns the activity and the reason why there is none.
pub(super) fn retry<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
    failure: Option<&Failure>,
) -> Result<(), (Box<Activity>, RetryState)> {
    let now = owner.set().now;
    activity.last_attempt_completed_at = now;
    let is_paused = activity.added.pause.is_some();
    let is_standalone = owner.reference().kind == ExecutionKind::Activity;
    let is_reset = is_standalone && activity.added.reset_requested;
    // In a workflow, the end of the pause decides when the next attempt begins.
    let has_no_backoff =
        is_paused && !is_standalone && owner.set().follows(Rule::OperatedActivityTimes);
    let wait = match next_attempt(&activity, failure, now) {
        Ok(wait) => wait,
        // The failure belongs to the attempts that the operator has discarded.
        Err(RetryState::NonRetryableFailure) if is_reset && is_operated_alone(owner) => Span::ZERO,
        // The limit of attempts does not end a paused activity.
        Err(RetryState::MaximumAttemptsReached) if is_paused => Span::ZERO,
        Err(RetryState::Timeout) if has_no_backoff => Span::ZERO,
        // After a reset, the count begins again.
        Err(RetryState::MaximumAttemptsReached) if is_reset => Span::ZERO,
        Err(retry_state) => return Err((activity, retry_state)),
    };
    timeout::disarm_worker_timeouts(owner, &mut activity);
    attempts::end(owner, &mut activity);
    let until = now.after(wait);
    activity.last_failure = failure
        .map(|failure| {
            cut_failure(
                failure.clone(),
                LAST_FAILURE_BYTES_MAX,
                LAST_FAILURE_BYTES_MAX,
                false,
            )
        })
        .map(Proto);
    activity.last_worker_identity = std::mem::take(&mut activity.started_identity);
    clear_start(&mut activity);
    activity.attempt = number_of_next_attempt(owner, &mut activity);
    if !has_no_backoff {
        activity.attempt_scheduled_at = until;
    }
    if is_paused {
        owner
            .set_mut()
            .record_transition(&table::PAUSED_AFTER_ATTEMPT, activity.state.name());
        activity.state = ActivityState::Paused;
    } else {
        owner
            .set_mut()
            .record_transition(&table::BACKED_OFF, activity.state.name());
        activity.state = ActivityState::Backoff { until };
        timeout::arm_backoff(owner, &activity);
    }
    put(owner, activity);
    Ok(())
}

/// Returns the number of the next attempt.
fn number_of_next_attempt<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: &mut Activity,
) -> i32 {
    let was_reset = finish_reset(owner, activity);
    match owner.reference().kind {
        ExecutionKind::Activity if was_reset => 1,
        ExecutionKind::Activity
        | ExecutionKind::Workflow
        | ExecutionKind::Schedule
        | ExecutionKind::BatchJob
        | ExecutionKind::NexusOperation => activity.attempt + 1,
    }
}

/// Returns the transition that fits the state: started by a worker, or waiting.
fn choose_transition(
    activity: &Activity,
    started: &'static Transition,
    waiting: &'static Transition,
) -> &'static Transition {
    match activity.state {
        ActivityState::Started { .. } => started,
        ActivityState::Queued { .. } | ActivityState::Backoff { .. } | ActivityState::Paused => {
            waiting
        }
    }
}

fn next_attempt(
    activity: &Activity,
    failure: Option<&Failure>,
    now: Timestamp,
) -> Result<Span, RetryState> {
    let Some(policy) = activity.scheduled.retry_policy.as_ref() else {
        return Err(RetryState::RetryPolicyNotSet);
    };
    if activity.cancel_requested_event_id != 0 {
        return Err(RetryState::CancelRequested);
    }
    let expires_at = if activity.schedule_to_close.is_zero() {
        Timestamp(0)
    } else {
        activity.scheduled_at.after(activity.schedule_to_close)
    };
    // Only a call by id can report these two time-outs.
    if let Some(FailureInfo::TimeoutFailureInfo(info)) =
        failure.and_then(|it| it.failure_info.as_ref())
        && matches!(
            info.timeout_type(),
            TimeoutType::ScheduleToStart | TimeoutType::ScheduleToClose
        )
    {
        return Err(RetryState::Timeout);
    }
    retry::next_backoff(policy, activity.attempt, failure, now, expires_at)
}

/// Wraps and cuts a failure over the limit. The type of the failure is kept.
pub(crate) fn cut_failure(
    failure: Failure,
    limit: usize,
    cut_to: usize,
    non_retryable: bool,
) -> Failure {
    if failure.encoded_len() <= limit {
        return failure;
    }
    Failure {
        message: FAILURE_TOO_LARGE.to_owned(),
        cause: Some(Box::new(truncate_failure(&failure, cut_to))),
        ..server_failure(FAILURE_TOO_LARGE, non_retryable)
    }
}

/// A failure that the server itself reports.
pub(crate) fn server_failure(message: &str, non_retryable: bool) -> Failure {
    Failure {
        message: message.to_owned(),
        failure_info: Some(FailureInfo::ServerFailureInfo(ServerFailureInfo {
            non_retryable,
        })),
        ..Failure::default()
    }
}

/// Returns the failure's type, source and as much of the message as fits.
fn truncate_failure(failure: &Failure, bytes_max: usize) -> Failure {
    let failure_info = match failure.failure_info.as_ref() {
        Some(FailureInfo::ApplicationFailureInfo(info)) => Some(
            FailureInfo::ApplicationFailureInfo(ApplicationFailureInfo {
                r#type: truncate_text(&info.r#type, bytes_max / 4).to_owned(),
                non_retryable: info.non_retryable,
                ..ApplicationFailureInfo::default()
            }),
        ),
        Some(FailureInfo::ServerFailureInfo(info)) => Some(FailureInfo::ServerFailureInfo(*info)),
        Some(_) | None => None,
    };
    let source = truncate_text(&failure.source, bytes_max / 4).to_owned();
    let mut short = Failure {
        failure_info,
        source,
        ..Failure::default()
    };
    let left = bytes_max.saturating_sub(short.encoded_len() + MESSAGE_FRAME_BYTES);
    truncate_text(&failure.message, left).clone_into(&mut short.message);
    short
}

/// Returns the longest start of the text that fits into `bytes_max` and ends between characters.
fn truncate_text(text: &str, bytes_max: usize) -> &str {
    &text[..text.floor_char_boundary(bytes_max)]
}
