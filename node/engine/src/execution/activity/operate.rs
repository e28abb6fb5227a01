//! Lets operators pause, unpause and reset a pending activity, and change its options. These
//! operations write no event and schedule no workflow task.

use super::options::{OptionPath, change_options, current_options, set_options};
use super::{forget_heartbeat, schedule_now, store_with_due_times, table, withdraw};
use crate::id::ExecutionKind;
use crate::owner::Owner;
use crate::reply::{Fault, Refusal, Stop};
use crate::retry;
use crate::rules::Rule;
use crate::tables::{Activity, ActivityState, PauseFields};
use crate::time::{Span, Timestamp};
use crate::transition::Transition;
use steadfast_proto::temporal::activity::v1::ActivityOptions;

/// How to unpause an activity.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Unpause {
    pub(crate) reset_attempts: bool,
    pub(crate) reset_heartbeat: bool,
    /// How long the next attempt waits.
    pub(crate) wait: Span,
}

/// How to reset an activity.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reset {
    pub(crate) keep_paused: bool,
    pub(crate) reset_heartbeat: bool,
    pub(crate) restore_original_options: bool,
    /// When the first attempt begins, if the start delay changes.
    pub(crate) first_attempt_at: Option<Timestamp>,
    /// How long the next attempt waits.
    pub(crate) wait: Span,
}

/// New options of an activity.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Change<'a> {
    pub(crate) given: &'a ActivityOptions,
    /// The options to take from `given`.
    pub(crate) paths: &'a [OptionPath],
    /// The time-out of the workflow's run, which caps those of the activity; zero if there is none.
    pub(crate) run_timeout: Span,
    /// When the first attempt begins, if the start delay changes.
    pub(crate) first_attempt_at: Option<Timestamp>,
}

/// Pauses an activity. A running attempt goes on, and its worker learns of the pause with the next
/// heartbeat.
///
/// # Errors
/// FAILED_PRECONDITION when another request has paused it.
pub(crate) fn pause<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
    pause: PauseFields,
) -> Result<(), Refusal> {
    if let Some(existing) = &activity.added.pause {
        if existing.request_id == pause.request_id {
            return Ok(());
        }
        let text = "activity is already paused".to_owned();
        return Err(Refusal::FailedPrecondition(text));
    }
    withdraw(owner, &mut activity);
    activity.added.pause = Some(pause);
    match activity.state {
        ActivityState::Started { .. } => {
            owner
                .set_mut()
                .record_transition(&table::PAUSE_REQUESTED, activity.state.name());
        }
        ActivityState::Queued { .. } | ActivityState::Backoff { .. } | ActivityState::Paused => {
            owner
                .set_mut()
                .record_transition(&table::PAUSED, activity.state.name());
            activity.state = ActivityState::Paused;
        }
    }
    store_with_due_times(owner, activity);
    Ok(())
}

/// Ends the pause of an activity. Does nothing if it is not paused.
pub(crate) fn unpause<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
    options: Unpause,
) -> Result<(), Fault> {
    if activity.added.pause.is_none() {
        return Ok(());
    }
    withdraw(owner, &mut activity);
    activity.added.pause = None;
    if options.reset_attempts {
        activity.attempt = 1;
    }
    if options.reset_heartbeat {
        forget_heartbeat(owner, &mut activity);
    }
    let now = owner.set().now;
    let begin = match owner.reference().kind {
        ExecutionKind::Workflow => {
            forget_failure(owner, &mut activity);
            now
        }
        // The back-off and the start delay stay.
        ExecutionKind::Activity
        | ExecutionKind::Schedule
        | ExecutionKind::BatchJob
        | ExecutionKind::NexusOperation => activity.attempt_scheduled_at.max(now),
    };
    schedule_attempt(owner, activity, begin.after(options.wait).max(now))
}

/// Resets an activity to its first attempt. A running attempt goes on, and its worker learns of the
/// reset with the next heartbeat.
pub(crate) fn reset<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
    options: Reset,
) -> Result<(), Fault> {
    withdraw(owner, &mut activity);
    let is_started = matches!(activity.state, ActivityState::Started { .. });
    if options.restore_original_options && is_started && is_operated_alone(owner) {
        activity.added.restores_options = true;
    } else if options.restore_original_options
        && let Some(original) = activity.added.original_options.take()
    {
        set_options(&mut activity, &original);
        move_first_attempt(&mut activity, options.first_attempt_at);
    }
    if !options.keep_paused {
        activity.added.pause = None;
    }
    if is_started {
        if owner.reference().kind == ExecutionKind::Workflow {
            activity.attempt = 1;
        }
        activity.added.reset_requested = true;
        if options.reset_heartbeat || !owner.set().follows(Rule::HeartbeatResetStays) {
            activity.added.drops_heartbeat = options.reset_heartbeat;
        }
        store_with_due_times(owner, activity);
        return Ok(());
    }
    activity.attempt = 1;
    forget_failure(owner, &mut activity);
    if options.reset_heartbeat {
        forget_heartbeat(owner, &mut activity);
    }
    // The back-off ends, but a start delay stays.
    let now = owner.set().now;
    let begin = now.after(options.wait).max(activity.scheduled_at);
    if activity.added.pause.is_none() || !keeps_times(owner) {
        activity.attempt_scheduled_at = begin;
    }
    schedule_attempt(owner, activity, begin.max(now))
}

/// Returns whether an attempt keeps the time at which it was scheduled while it goes on waiting.
fn keeps_times<'tables>(owner: &impl Owner<'tables>) -> bool {
    owner.reference().kind == ExecutionKind::Workflow
        && owner.set().follows(Rule::OperatedActivityTimes)
}

/// Returns whether the rules of Temporal 1.32 for standalone activities hold.
pub(super) fn is_operated_alone<'tables>(owner: &impl Owner<'tables>) -> bool {
    owner.reference().kind == ExecutionKind::Activity
        && owner.set().follows(Rule::OperatedStandaloneActivities)
}

/// Gives a withdrawn activity another start delay.
fn move_first_attempt(activity: &mut Activity, to: Option<Timestamp>) {
    if let Some(at) = to {
        (activity.scheduled_at, activity.attempt_scheduled_at) = (at, at);
        if activity.state != ActivityState::Paused {
            activity.state = ActivityState::Backoff { until: at };
        }
    }
}

/// Removes the last failure if the activity of a workflow gets a new attempt now.
fn forget_failure<'tables>(owner: &impl Owner<'tables>, activity: &mut Activity) {
    let keeps = activity.added.pause.is_some()
        || matches!(activity.state, ActivityState::Started { .. })
        || owner.reference().kind != ExecutionKind::Workflow;
    if !keeps || !owner.set().follows(Rule::ActivitiesKeepFailures) {
        activity.last_failure = None;
    }
}

/// Changes the named options. Returns all options after the change.
///
/// # Errors
/// INVALID_ARGUMENT when a new activity could not have these options.
pub(crate) fn update_options<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
    change: Change<'_>,
) -> Result<ActivityOptions, Stop> {
    // The end of the attempt must not undo this later change.
    super::restore_options_of_reset(owner, &mut activity);
    let mut given = change.given.clone();
    if change.paths.contains(&OptionPath::RetryPolicy) && is_operated_alone(owner) {
        let defaults = owner.limits()?.activity_retry;
        given.retry_policy = Some(defaults.fill(given.retry_policy.as_ref()));
    }
    let options = change_options(&activity, &given, change.paths, change.run_timeout)?;
    let original = current_options(&activity);
    withdraw(owner, &mut activity);
    activity.added.original_options.get_or_insert(original);
    set_options(&mut activity, &options);
    move_first_attempt(&mut activity, change.first_attempt_at);
    reschedule(owner, activity)?;
    Ok(options)
}

/// Restores the options with which an activity was scheduled. Returns these options.
pub(crate) fn restore_options<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
    first_attempt_at: Option<Timestamp>,
) -> Result<ActivityOptions, Fault> {
    withdraw(owner, &mut activity);
    let original = activity.added.original_options.take();
    let mut options = original.unwrap_or_else(|| current_options(&activity));
    set_options(&mut activity, &options);
    if is_operated_alone(owner) {
        move_first_attempt(&mut activity, first_attempt_at);
    }
    reschedule(owner, activity)?;
    if let Some(queue) = &mut options.task_queue {
        queue.kind = 0;
    }
    Ok(options)
}

/// Stores an activity with new options. If the activity waits in a queue or in its back-off,
/// schedules its attempt again, because the options may change both.
fn reschedule<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
) -> Result<(), Fault> {
    if keeps_times(owner) {
        forget_failure(owner, &mut activity);
    }
    let now = owner.set().now;
    let begin = match activity.state {
        ActivityState::Queued { .. } if keeps_times(owner) => activity.attempt_scheduled_at,
        ActivityState::Queued { .. } => now,
        // With new options, the attempt may be due in the past. Its time-outs begin now.
        ActivityState::Backoff { until } => retry_at(owner, &activity).unwrap_or(until).max(now),
        ActivityState::Started { .. } | ActivityState::Paused => {
            // A reset has ended the back-off of a first attempt.
            let backs_off = activity.state == ActivityState::Paused && activity.attempt > 1;
            let moves =
                is_operated_alone(owner) || owner.set().follows(Rule::OptionsMovePausedRetry);
            if let Some(at) = retry_at(owner, &activity).filter(|_| backs_off && moves) {
                activity.attempt_scheduled_at = at;
            }
            store_with_due_times(owner, activity);
            return Ok(());
        }
    };
    schedule_attempt(owner, activity, begin)
}

/// Returns the end of an activity's back-off under its present options; `None` before its first end
/// of an attempt.
fn retry_at<'tables>(owner: &impl Owner<'tables>, activity: &Activity) -> Option<Timestamp> {
    let policy = activity.scheduled.retry_policy.as_ref()?;
    let ended_at = Some(activity.last_attempt_completed_at).filter(|at| *at != Timestamp(0))?;
    let failure = activity.last_failure.as_deref();
    let asked = failure
        .filter(|_| is_operated_alone(owner))
        .and_then(retry::next_retry_delay);
    Some(ended_at.after(asked.unwrap_or_else(|| retry::interval(policy, activity.attempt))))
}

/// Schedules the next attempt of an activity. Only stores the activity if a worker runs it or if it
/// stays paused.
fn schedule_attempt<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
    begin: Timestamp,
) -> Result<(), Fault> {
    let stays =
        matches!(activity.state, ActivityState::Started { .. }) || activity.added.pause.is_some();
    if stays {
        store_with_due_times(owner, activity);
        return Ok(());
    }
    let was_paused = activity.state == ActivityState::Paused;
    activity.attempt_scheduled_at = begin;
    if begin > owner.set().now {
        let transition = choose(
            was_paused,
            &table::UNPAUSED_LATER,
            &table::RESCHEDULED_LATER,
        );
        owner
            .set_mut()
            .record_transition(transition, activity.state.name());
        activity.state = ActivityState::Backoff { until: begin };
        store_with_due_times(owner, activity);
        return Ok(());
    }
    let transition = choose(was_paused, &table::UNPAUSED, &table::RESCHEDULED);
    owner
        .set_mut()
        .record_transition(transition, activity.state.name());
    activity.state = ActivityState::Queued { task: 0 };
    schedule_now(owner, activity)
}

fn choose(
    was_paused: bool,
    unpaused: &'static Transition,
    rescheduled: &'static Transition,
) -> &'static Transition {
    if was_paused { unpaused } else { rescheduled }
}
