//! Compares two descriptions of one run.

use super::Described;
use steadfast_engine::Timestamp;
use steadfast_engine::import::removes_attribute;
use steadfast_engine::time::Span;
use steadfast_proto::temporal::common::v1::RetryPolicy;
use steadfast_proto::temporal::enums::v1::{
    CallbackState, EventType, PendingActivityState, PendingNexusOperationState,
};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_proto::temporal::workflow::v1::{CallbackInfo, PendingActivityInfo};

/// A server writes a missing time in three ways.
pub(crate) fn time(given: Option<prost_types::Timestamp>) -> Option<Timestamp> {
    given
        .as_ref()
        .map(Timestamp::from_proto)
        .filter(|at| at.0 > 0)
}

/// An older source lacks some fields. The copy derives them from the events.
pub(crate) fn agree<T: PartialEq>(original: Option<T>, copy: Option<T>) -> bool {
    original.is_none() || original == copy
}

/// Returns the first part in which a copy differs from its original. It leaves out what the two
/// servers count or word differently, such as bytes.
pub(super) fn difference(original: &Described, copy: &Described) -> Option<&'static str> {
    let (info, other) = (&original.info, &copy.info);
    let memo = |it: &Described| it.info.memo.clone().unwrap_or_default();
    let attributes = |it: &Described| {
        let mut fields = it
            .info
            .search_attributes
            .clone()
            .unwrap_or_default()
            .indexed_fields;
        fields.retain(|_, value| !removes_attribute(value));
        fields
    };
    let version = |it: &Described| {
        let shown = it.info.versioning_info.clone().unwrap_or_default();
        (
            shown.behavior,
            shown.deployment_version,
            shown.versioning_override.is_some(),
        )
    };
    let parts = [
        ("type", info.r#type == other.r#type),
        ("status", info.status == other.status),
        (
            "number of events",
            info.history_length == other.history_length,
        ),
        ("task queue", info.task_queue == other.task_queue),
        (
            "start time",
            agree(time(info.start_time), time(other.start_time)),
        ),
        (
            "execution time",
            agree(time(info.execution_time), time(other.execution_time)),
        ),
        (
            "close time",
            time(info.close_time) == time(other.close_time),
        ),
        (
            "parent",
            agree(
                info.parent_execution.as_ref().map(|it| &it.workflow_id),
                other.parent_execution.as_ref().map(|it| &it.workflow_id),
            ),
        ),
        ("memo", memo(original) == memo(copy)),
        (
            "set of search attributes",
            attributes(original) == attributes(copy),
        ),
        (
            "version",
            version(original).0 == 0 || version(original) == version(copy),
        ),
        (
            "set of callbacks",
            owed_callbacks(original).count() == owed_callbacks(copy).count(),
        ),
    ];
    let differing = parts
        .into_iter()
        .find(|(_, is_equal)| !is_equal)
        .map(|(part, _)| part);
    differing.or_else(|| {
        original
            .is_open()
            .then(|| pending_difference(original, copy))?
    })
}

fn pending_difference(original: &Described, copy: &Described) -> Option<&'static str> {
    let (own, other) = (&original.rest, &copy.rest);
    let children = |it: &Described| {
        let children = it.rest.pending_children.iter();
        Vec::from_iter(
            children.map(|it| (it.initiated_id, it.workflow_id.clone(), it.run_id.clone())),
        )
    };
    let operations = |it: &Described| {
        let operations = it.rest.pending_nexus_operations.iter();
        Vec::from_iter(operations.map(|it| {
            (
                it.scheduled_event_id,
                it.attempt,
                it.state() == PendingNexusOperationState::Started,
            )
        }))
    };
    let deadlines = |it: &Described| {
        let shown = it.rest.workflow_extended_info.as_ref()?;
        Some((
            time(shown.run_expiration_time),
            time(shown.execution_expiration_time),
        ))
    };
    let task = |it: &Described| {
        it.rest
            .pending_workflow_task
            .map(|task| (task.state, task.attempt))
    };
    let mut activities = own.pending_activities.iter().zip(&other.pending_activities);
    let parts = [
        (
            "set of activities",
            own.pending_activities.len() == other.pending_activities.len(),
        ),
        (
            "state of an activity",
            activities.all(|(own, other)| is_same_activity(own, other)),
        ),
        ("set of children", children(original) == children(copy)),
        (
            "set of Nexus operations",
            operations(original) == operations(copy),
        ),
        ("deadline", agree(deadlines(original), deadlines(copy))),
        // The task of an update that is not accepted does not move. It is always a first attempt.
        (
            "workflow task",
            task(original) == task(copy)
                || task(copy).is_none() && task(original).is_some_and(|(_, attempt)| attempt <= 1),
        ),
    ];
    parts
        .into_iter()
        .find(|(_, is_equal)| !is_equal)
        .map(|(part, _)| part)
}

fn is_same_activity(original: &PendingActivityInfo, copy: &PendingActivityInfo) -> bool {
    let started = |it: &PendingActivityInfo| {
        time(it.last_started_time).filter(|_| {
            it.state() != PendingActivityState::Scheduled
                && it.state() != PendingActivityState::Paused
        })
    };
    (&original.activity_id, original.attempt, original.paused)
        == (&copy.activity_id, copy.attempt, copy.paused)
        && (&original.heartbeat_details, &original.last_failure)
            == (&copy.heartbeat_details, &copy.last_failure)
        && started(original) == started(copy)
        && agree(options(original), options(copy))
}

fn options(activity: &PendingActivityInfo) -> Option<impl PartialEq + use<'_>> {
    let shown = activity.activity_options.as_ref()?;
    let timeouts = [
        shown.schedule_to_close_timeout,
        shown.schedule_to_start_timeout,
        shown.start_to_close_timeout,
        shown.heartbeat_timeout,
    ];
    Some((
        shown.task_queue.as_ref().map(|it| it.name.clone()),
        timeouts.map(|it| Span::from_proto(it.as_ref())),
        // Temporal's description leaves out the types.
        shown.retry_policy.clone().map(|policy| RetryPolicy {
            non_retryable_error_types: Vec::new(),
            ..policy
        }),
    ))
}

/// Returns the callbacks that a run has yet to call.
pub(super) fn owed_callbacks(described: &Described) -> impl Iterator<Item = &CallbackInfo> {
    described
        .rest
        .callbacks
        .iter()
        .filter(|callback| match callback.state() {
            CallbackState::Scheduled | CallbackState::BackingOff | CallbackState::Blocked => true,
            CallbackState::Standby => described.is_open(),
            CallbackState::Unspecified | CallbackState::Succeeded | CallbackState::Failed => false,
        })
}

pub(super) fn is_final(described: &Described) -> bool {
    !described.is_open() && owed_callbacks(described).next().is_none()
}

/// Returns whether a client, a worker or another workflow has caused an event.
pub(super) fn is_from_outside(event: &HistoryEvent) -> bool {
    !matches!(
        event.event_type(),
        EventType::TimerFired
            | EventType::WorkflowTaskScheduled
            | EventType::WorkflowTaskTimedOut
            // This one is written with the end of its activity.
            | EventType::ActivityTaskStarted
            | EventType::ActivityTaskTimedOut
            | EventType::NexusOperationTimedOut
    )
}

/// Returns whether a worker or an operator has done something that leaves no event.
pub(super) fn has_new_work(later: &Described, earlier: &Described) -> bool {
    let started = |it: &Described| {
        time(
            it.rest
                .pending_workflow_task
                .and_then(|task| task.started_time),
        )
    };
    let is_touched = |activity: &PendingActivityInfo| {
        let all = &earlier.rest.pending_activities;
        let Ok(place) = all.binary_search_by(|it| it.activity_id.cmp(&activity.activity_id)) else {
            return true;
        };
        let before = &all[place];
        let runs = matches!(
            activity.state(),
            PendingActivityState::Started | PendingActivityState::PauseRequested
        );
        runs && time(activity.last_started_time) > time(before.last_started_time)
            || time(activity.last_heartbeat_time) > time(before.last_heartbeat_time)
            || activity.paused != before.paused
            || !agree(options(activity), options(before))
            || has_failed(activity.last_failure.as_ref(), before.last_failure.as_ref())
    };
    started(later) > started(earlier) || later.rest.pending_activities.iter().any(is_touched)
}

/// Returns whether an attempt has failed in another way than by a time-out.
pub(crate) fn has_failed(later: Option<&Failure>, earlier: Option<&Failure>) -> bool {
    later != earlier
        && !later
            .is_some_and(|it| matches!(it.failure_info, Some(FailureInfo::TimeoutFailureInfo(_))))
}
