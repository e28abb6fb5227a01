//! Standalone activities, as their callers see them.

use super::target::{self, StoredActivity};
use crate::activity_execution::ONLY_ACTIVITY;
use crate::id::{ExecutionKind, NamespaceNumber, RunRef};
use crate::quarantine;
use crate::reply::{Fault, Refusal};
use crate::tables::keys::run_key;
use crate::tables::{Activity, ActivityRun, ActivityState, Record, Tables};
use crate::time::{Span, Timestamp};
use prost::Message;
use std::ops::Deref;
use std::sync::Arc;
use steadfast_proto::temporal::activity::v1::{
    ActivityExecutionInfo, ActivityExecutionListInfo, ActivityExecutionOutcome,
};
use steadfast_proto::temporal::common::v1::SearchAttributes;
use steadfast_proto::temporal::enums::v1::{
    ActivityExecutionStatus as Status, PendingActivityState,
};

/// The record of a standalone activity's run, shared with the state.
#[derive(Debug, Clone)]
pub struct StoredActivityRun(Arc<Record>);

impl Deref for StoredActivityRun {
    type Target = ActivityRun;
    fn deref(&self) -> &ActivityRun {
        let Record::ActivityRun(run) = &*self.0 else {
            unreachable!("checked when it was made")
        };
        run
    }
}

/// Returns a run by its reference; `None` if it does not exist.
pub fn activity_run(tables: &dyn Tables, run: &RunRef) -> Result<Option<StoredActivityRun>, Fault> {
    if run.kind != ExecutionKind::Activity {
        return Ok(None);
    }
    let Some(record) = tables.get(&run_key(run))? else {
        return Ok(None);
    };
    match &*record {
        Record::ActivityRun(_) => Ok(Some(StoredActivityRun(record))),
        other => Err(Fault::Decode(format!("an activity's key holds {other:?}"))),
    }
}

/// The newest run of an activity id, unless a still newer one has expired.
pub fn newest_activity_run(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    activity_id: &str,
) -> Result<Option<StoredActivityRun>, Fault> {
    let mut runs = target::runs(tables, ExecutionKind::Activity, namespace, activity_id);
    let Some(run) = runs.next().transpose()? else {
        return Ok(None);
    };
    let found = activity_run(tables, &run)?;
    let is_replaced = found.as_ref().is_some_and(|it| it.closed_at.is_some())
        && target::activity(tables, &run, ONLY_ACTIVITY)?.is_some_and(|it| it.added.is_replaced);
    Ok(found.filter(|_| !is_replaced))
}

/// Finds the run that a request names by id, or the newest run if `run_id` is empty.
///
/// # Errors
/// [`Fault`] when storage is broken. The inner refusal is NOT_FOUND with Temporal's text.
pub fn resolve_activity(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    activity_id: &str,
    run_id: &str,
) -> Result<Result<StoredActivityRun, Refusal>, Fault> {
    let found = match target::locate(
        tables,
        ExecutionKind::Activity,
        namespace,
        activity_id,
        run_id,
    )? {
        Some((run, _)) => activity_run(tables, &run)?,
        None if run_id.is_empty() => newest_activity_run(tables, namespace, activity_id)?,
        None => None,
    };
    Ok(found.ok_or_else(|| activity_not_found(activity_id)))
}

/// Returns Temporal's error for an activity id without a run.
#[must_use]
pub fn activity_not_found(activity_id: &str) -> Refusal {
    Refusal::NotFound(format!("activity not found for ID: {activity_id}"))
}

/// The attempts of a standalone activity.
pub fn attempts(tables: &dyn Tables, run: &ActivityRun) -> Result<StoredActivity, Fault> {
    target::activity(tables, &run.run, ONLY_ACTIVITY)?
        .ok_or_else(|| Fault::Decode("a standalone activity lacks its attempts".to_owned()))
}

/// The entry of ListActivityExecutions.
#[must_use]
pub fn list_info(run: &ActivityRun, activity: &Activity) -> ActivityExecutionListInfo {
    let scheduled = &activity.scheduled;
    ActivityExecutionListInfo {
        activity_id: run.run.id.clone(),
        run_id: run.run_id.clone(),
        activity_type: scheduled.activity_type.clone(),
        schedule_time: Some(run.scheduled_at.to_proto()),
        close_time: run.closed_at.map(Timestamp::to_proto),
        status: run.status,
        search_attributes: Some(search_attributes(run)),
        task_queue: scheduled.task_queue.clone().unwrap_or_default().name,
        state_transition_count: run.closed_at.map_or(0, |_| run.state_transitions),
        // Temporal has a size only in the description.
        state_size_bytes: 0,
        execution_duration: execution_duration(run).map(Span::to_proto),
        execution_time: Some(run.execution_at.to_proto()),
    }
}

/// Result or failure; `None` while the activity is open.
#[must_use]
pub fn outcome(run: &ActivityRun) -> Option<ActivityExecutionOutcome> {
    run.outcome.as_ref().map(|outcome| outcome.0.clone())
}

/// The description of an activity, with its last failure. The caller reads the large parts that it
/// needs.
#[must_use]
pub fn execution_info(run: &ActivityRun, activity: &Activity) -> ActivityExecutionInfo {
    let scheduled = &activity.scheduled;
    let set = |at: Timestamp| (at != Timestamp(0)).then(|| at.to_proto());
    let is_open = run.closed_at.is_none();
    let begins_at = match activity.state {
        ActivityState::Backoff { until } if is_open => Some(until),
        ActivityState::Backoff { .. }
        | ActivityState::Queued { .. }
        | ActivityState::Started { .. }
        | ActivityState::Paused => None,
    };
    let worker = match activity.state {
        ActivityState::Started { .. } if is_open => &activity.started_identity,
        ActivityState::Started { .. }
        | ActivityState::Queued { .. }
        | ActivityState::Backoff { .. }
        | ActivityState::Paused => &activity.last_worker_identity,
    };
    let expires_at = activity.scheduled_at.after(activity.schedule_to_close);
    ActivityExecutionInfo {
        activity_id: run.run.id.clone(),
        run_id: run.run_id.clone(),
        activity_type: scheduled.activity_type.clone(),
        status: run.status,
        run_state: run_state(run, activity).into(),
        task_queue: scheduled.task_queue.clone().unwrap_or_default().name,
        schedule_to_close_timeout: Some(activity.schedule_to_close.to_proto()),
        schedule_to_start_timeout: Some(activity.schedule_to_start.to_proto()),
        start_to_close_timeout: Some(activity.start_to_close.to_proto()),
        heartbeat_timeout: Some(activity.heartbeat.to_proto()),
        retry_policy: scheduled.retry_policy.clone(),
        heartbeat_details: None,
        last_heartbeat_time: set(Timestamp(activity.added.last_heartbeat_at)),
        last_started_time: set(Timestamp(activity.added.last_started_at)),
        attempt: activity.attempt,
        execution_duration: execution_duration(run).map(Span::to_proto),
        schedule_time: Some(run.scheduled_at.to_proto()),
        expiration_time: (!activity.schedule_to_close.is_zero()).then(|| expires_at.to_proto()),
        close_time: run.closed_at.map(Timestamp::to_proto),
        last_failure: activity
            .last_failure
            .as_ref()
            .map(|failure| failure.0.clone()),
        last_worker_identity: worker.clone(),
        last_deployment_version: activity.added.last_version.as_ref().map(|it| it.to_proto()),
        current_retry_interval: begins_at
            .filter(|_| activity.attempt > 1)
            .map(|until| until.since(activity.last_attempt_completed_at).to_proto()),
        last_attempt_complete_time: set(activity.last_attempt_completed_at),
        next_attempt_schedule_time: begins_at.map(Timestamp::to_proto),
        priority: scheduled.priority.clone(),
        state_transition_count: run.state_transitions,
        state_size_bytes: state_size(run, activity),
        search_attributes: Some(search_attributes(run)),
        header: None,
        user_metadata: run.user_metadata.as_ref().map(|given| given.0.clone()),
        canceled_reason: run
            .end_request
            .as_ref()
            .filter(|_| activity.cancel_requested_event_id != 0)
            .map(|request| request.reason.clone())
            .unwrap_or_default(),
        links: run.links.iter().map(|link| link.0.clone()).collect(),
        total_heartbeat_count: activity.added.heartbeat_count,
        start_delay: run.start_delay.to_proto_if_set(),
        execution_time: Some(run.execution_at.to_proto()),
        propagated_nexus_serialization_context: activity.added.nexus_context.as_deref().cloned(),
        eager_execution_accepted: activity.added.started_eagerly,
        ..ActivityExecutionInfo::default()
    }
}

/// Estimates the bytes of an activity's records.
fn state_size(run: &ActivityRun, activity: &Activity) -> i64 {
    let apart: u64 = activity.added.parts_apart.values().sum();
    let inline = activity.payload_bytes()
        + run.outcome.as_deref().map_or(0, Message::encoded_len)
        + run.user_metadata.as_deref().map_or(0, Message::encoded_len)
        + search_attributes(run).encoded_len()
        + run.run_id.len();
    i64::try_from(apart + inline as u64).unwrap_or(i64::MAX)
}

fn run_state(run: &ActivityRun, activity: &Activity) -> PendingActivityState {
    if run.closed_at.is_some() {
        return PendingActivityState::Unspecified;
    }
    match activity.state {
        ActivityState::Paused => PendingActivityState::Paused,
        ActivityState::Started { .. } if activity.cancel_requested_event_id != 0 => {
            PendingActivityState::CancelRequested
        }
        ActivityState::Started { .. } if activity.added.pause.is_some() => {
            PendingActivityState::PauseRequested
        }
        ActivityState::Started { .. } => PendingActivityState::Started,
        ActivityState::Queued { .. } | ActivityState::Backoff { .. } => {
            PendingActivityState::Scheduled
        }
    }
}

fn execution_duration(run: &ActivityRun) -> Option<Span> {
    run.closed_at.map(|at| at.since(run.execution_at))
}

fn search_attributes(run: &ActivityRun) -> SearchAttributes {
    let attributes = run.search_attributes.iter();
    let mut indexed_fields = attributes
        .map(|(name, payload)| (name.clone(), payload.0.clone()))
        .collect();
    quarantine::describe(&run.quarantined, &mut indexed_fields);
    SearchAttributes { indexed_fields }
}

/// A status as queries and messages name it.
#[must_use]
pub fn status_name(status: i32) -> &'static str {
    match Status::try_from(status) {
        Ok(Status::Running) => "Running",
        Ok(Status::Completed) => "Completed",
        Ok(Status::Failed) => "Failed",
        Ok(Status::Canceled) => "Canceled",
        Ok(Status::Terminated) => "Terminated",
        Ok(Status::TimedOut) => "TimedOut",
        Ok(Status::Paused) => "Paused",
        Ok(Status::Unspecified) | Err(_) => "Unspecified",
    }
}
