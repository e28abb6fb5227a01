//! Gives an imported activity the attempts and options that its description shows.

use super::options::{current_options, set_options};
use super::{put, store_with_due_times};
use crate::deployment::VersionId;
use crate::import::{foreign_claim, time};
use crate::owner::Owner;
use crate::proto::Proto;
use crate::tables::{Activity, ActivityState, DueKind, Key, PauseFields};
use crate::time::{Span, Timestamp};
use steadfast_proto::temporal::activity::v1::ActivityOptions;
use steadfast_proto::temporal::enums::v1::PendingActivityState as Shown;
use steadfast_proto::temporal::workflow::v1::PendingActivityInfo;
use steadfast_proto::temporal::workflow::v1::pending_activity_info::pause_info::PausedBy;

/// Older servers lack most of these fields. Then the scheduled event decides.
pub(crate) fn take_attempts(activity: &mut Activity, info: &PendingActivityInfo, now: Timestamp) {
    if let Some(options) = &info.activity_options {
        take_options(activity, options);
    }
    if let Some(expires_at) =
        time(info.expiration_time.as_ref()).filter(|_| !activity.schedule_to_close.is_zero())
    {
        activity.scheduled_at = Timestamp(expires_at.0 - activity.schedule_to_close.0);
    }
    let started_at = time(info.last_started_time.as_ref());
    let next_at = time(info.next_attempt_schedule_time.as_ref());
    activity.attempt = info.attempt.clamp(1, i32::MAX / 2);
    activity.attempt_scheduled_at = time(info.scheduled_time.as_ref())
        .or(next_at)
        .unwrap_or(activity.scheduled_at);
    activity.heartbeat_details = info.heartbeat_details.as_ref().map(Proto::detached);
    activity.added.last_heartbeat_at = time(info.last_heartbeat_time.as_ref()).map_or(0, |at| at.0);
    activity.last_failure = info.last_failure.as_ref().map(Proto::detached);
    activity
        .last_worker_identity
        .clone_from(&info.last_worker_identity);
    activity.last_attempt_completed_at =
        time(info.last_attempt_complete_time.as_ref()).unwrap_or_default();
    activity.added.last_version = info
        .last_deployment_version
        .as_ref()
        .map(VersionId::from_proto);
    let is_paused = info.paused || matches!(info.state(), Shown::Paused | Shown::PauseRequested);
    activity.added.pause = is_paused.then(|| pause_of(info, now));
    let runs = match info.state() {
        Shown::Started | Shown::PauseRequested => true,
        Shown::CancelRequested => started_at.is_some(),
        Shown::Scheduled | Shown::Paused | Shown::Unspecified => false,
    };
    activity.state = if runs {
        let at = started_at.unwrap_or(now);
        activity.claim = foreign_claim(activity.attempt);
        activity
            .started_identity
            .clone_from(&info.last_worker_identity);
        activity.heartbeat_at = Some(Timestamp(activity.added.last_heartbeat_at))
            .filter(|beat| *beat >= at)
            .unwrap_or_default();
        ActivityState::Started { at }
    } else if is_paused {
        ActivityState::Paused
    } else {
        let until = next_at.or(Some(activity.attempt_scheduled_at).filter(|at| *at > now));
        until.map_or(ActivityState::Queued { task: 0 }, |until| {
            ActivityState::Backoff { until }
        })
    };
}

fn take_options(activity: &mut Activity, shown: &ActivityOptions) {
    let original = current_options(activity);
    let given = |timeout: Option<prost_types::Duration>| {
        Span::from_proto(timeout.as_ref()).to_proto_if_set()
    };
    let mut options = ActivityOptions {
        schedule_to_close_timeout: given(shown.schedule_to_close_timeout),
        schedule_to_start_timeout: given(shown.schedule_to_start_timeout),
        start_to_close_timeout: given(shown.start_to_close_timeout),
        heartbeat_timeout: given(shown.heartbeat_timeout),
        retry_policy: shown.retry_policy.clone().or(original.retry_policy.clone()),
        priority: shown.priority.clone().or(original.priority.clone()),
        ..original.clone()
    };
    // Temporal's description leaves these out.
    if let (Some(policy), Some(first)) = (&mut options.retry_policy, &original.retry_policy)
        && policy.non_retryable_error_types.is_empty()
    {
        policy
            .non_retryable_error_types
            .clone_from(&first.non_retryable_error_types);
    }
    if let (Some(queue), Some(shown)) = (&mut options.task_queue, &shown.task_queue) {
        queue.name.clone_from(&shown.name);
    }
    if options != original {
        set_options(activity, &options);
        activity.added.original_options = Some(original);
    }
}

fn pause_of(info: &PendingActivityInfo, now: Timestamp) -> PauseFields {
    let shown = info.pause_info.clone().unwrap_or_default();
    let (identity, reason) = match shown.paused_by {
        Some(PausedBy::Manual(by)) => (by.identity, by.reason),
        Some(PausedBy::Rule(by)) => (by.identity, by.reason),
        None => Default::default(),
    };
    PauseFields {
        at: time(shown.pause_time.as_ref()).unwrap_or(now).0,
        identity,
        reason,
        ..PauseFields::default()
    }
}

/// Stores an imported activity. A repair queues it later, because the routing of its queue can still
/// change. The repair has the time of the attempt, so tasks keep their order.
pub(crate) fn store<'tables>(owner: &mut impl Owner<'tables>, mut activity: Box<Activity>) {
    if let Some(pause) = &mut activity.added.pause {
        pause.stops_timeouts = owner.run().is_some();
    }
    if !owner.is_active() {
        return put(owner, activity);
    }
    if matches!(activity.state, ActivityState::Queued { .. }) {
        let at = activity.attempt_scheduled_at.min(owner.set().now);
        owner.add_due(at, DueKind::Repair { from: Key::new() });
    }
    store_with_due_times(owner, activity);
}

/// Returns the count from which the import's own transition leads to the described one.
pub(crate) fn transitions_before(described: i64) -> i64 {
    described.clamp(1, i64::MAX / 2) - 1
}
