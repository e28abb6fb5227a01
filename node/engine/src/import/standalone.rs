//! Copies standalone activities and Nexus operations. They have no history, so their descriptions
//! say everything.

use super::place::{self, Life};
use super::{Target, check_id, decode, invalid, settings, time};
use crate::activity_execution::{ActivityExecution, ONLY_ACTIVITY};
use crate::callback::{Callbacks, imported::End};
use crate::execution::activity::{self, imported};
use crate::id::ExecutionKind;
use crate::id::RunRef;
use crate::nexus::{endpoint, imported as calls};
use crate::nexus_execution::NexusExecution;
use crate::proto::Proto;
use crate::read::nexus_execution::ONLY_OPERATION;
use crate::reply::Stop;
use crate::tables::Activity;
use crate::tables::{
    ActivityRun, EndRequest, NexusCall, NexusOperation, NexusOutcome, NexusRun, Record, WriteSet,
    keys,
};
use crate::time::Span;
use crate::{search_attribute, visibility};
use bytes::Bytes;
use std::ops::ControlFlow::{Break, Continue};
use steadfast_proto::internal::admin::v1::ImportOutcome;
use steadfast_proto::temporal::activity::v1::ActivityExecutionInfo;
use steadfast_proto::temporal::activity::v1::CallbackInfo;
use steadfast_proto::temporal::common::v1::Payloads;
use steadfast_proto::temporal::common::v1::SearchAttributes;
use steadfast_proto::temporal::enums::v1::{
    ActivityExecutionStatus, NexusOperationExecutionStatus, PendingActivityState, TaskQueueKind,
};
use steadfast_proto::temporal::history::v1::ActivityTaskScheduledEventAttributes;
use steadfast_proto::temporal::nexus::v1::NexusOperationExecutionInfo;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflow::v1::PendingActivityInfo;
use steadfast_proto::temporal::workflowservice::v1::describe_nexus_operation_execution_response::Outcome;
use steadfast_proto::temporal::workflowservice::v1::{
    DescribeActivityExecutionResponse, DescribeNexusOperationExecutionResponse,
};

fn life(
    started: Option<&prost_types::Timestamp>,
    closed: Option<&prost_types::Timestamp>,
    [is_open, has_outcome]: [bool; 2],
) -> Result<Life, Stop> {
    match (time(started), time(closed)) {
        (Some(started_at), closed_at)
            if closed_at.is_none() == is_open && has_outcome != is_open =>
        {
            Ok(Life {
                started_at,
                closed_at,
            })
        }
        (Some(_) | None, _) => Err(invalid(
            "its status, its times and its outcome contradict each other",
        )),
    }
}

fn end_request(reason: String) -> EndRequest {
    EndRequest {
        request_id: String::new(),
        identity: String::new(),
        reason,
    }
}

pub(super) fn copy_activity(
    set: &mut WriteSet<'_>,
    target: &mut Target<'_>,
    given: &Bytes,
) -> Result<ImportOutcome, Stop> {
    let described: DescribeActivityExecutionResponse = decode(set, given)?;
    let info = described.info.unwrap_or_default();
    let is_open = matches!(
        info.status(),
        ActivityExecutionStatus::Running | ActivityExecutionStatus::Paused
    );
    let outcome = described.outcome.filter(|outcome| outcome.value.is_some());
    let life = life(
        info.schedule_time.as_ref(),
        info.close_time.as_ref(),
        [is_open, outcome.is_some()],
    )?;
    if info.status() == ActivityExecutionStatus::Unspecified || is_open && target.request.from_file
    {
        return Err(invalid(
            "its status is unknown, or a file says that it is open",
        ));
    }
    check_id(set, "the name of the task queue", &info.task_queue)?;
    let run = match place::make_room(set, target, ExecutionKind::Activity, life)? {
        Continue(run) => run,
        Break(outcome) => return Ok(outcome),
    };
    settings::learn_attributes(set, target, &info.search_attributes)?;
    let start_delay = Span::from_proto(info.start_delay.as_ref());
    let execution_at =
        time(info.execution_time.as_ref()).unwrap_or(life.started_at.after(start_delay));
    let scheduled = scheduled_of(&target.request.id, &info, described.input);
    let mut attempts = activity::new_activity(ONLY_ACTIVITY, scheduled, execution_at);
    imported::take_attempts(&mut attempts, &attempts_of(&info), set.now);
    attempts.added.last_started_at = time(info.last_started_time.as_ref()).map_or(0, |at| at.0);
    attempts.added.heartbeat_count = info.total_heartbeat_count.clamp(0, i64::MAX / 2);
    let is_canceled = info.run_state() == PendingActivityState::CancelRequested
        || !info.canceled_reason.is_empty();
    attempts.cancel_requested_event_id = is_canceled.into();
    take_start(&mut attempts, &info);
    if !target.request.from_file {
        take_callbacks(
            set,
            &run,
            &mut attempts,
            described.callbacks,
            if is_open { End::Open } else { End::Closed },
        )?;
    }
    let record = ActivityRun {
        run: run.clone(),
        run_id: target.request.run_id.to_ascii_lowercase(),
        start_request_id: String::new(),
        status: info.status,
        scheduled_at: life.started_at,
        execution_at,
        closed_at: life.closed_at,
        outcome: outcome.map(Proto),
        start_delay,
        search_attributes: typed(target, info.search_attributes),
        user_metadata: info.user_metadata.map(Proto),
        links: info.links.into_iter().map(Proto).collect(),
        state_transitions: imported::transitions_before(info.state_transition_count),
        end_request: is_canceled.then(|| end_request(info.canceled_reason)),
        quarantined: String::new(),
    };
    let mut execution = ActivityExecution::unlisted(set, record);
    imported::store(&mut execution, attempts);
    execution.finish()?;
    place::record(set, target, &run, life)
}

fn take_start(attempts: &mut Activity, info: &ActivityExecutionInfo) {
    let nexus_context = info.propagated_nexus_serialization_context.clone();
    attempts.added.nexus_context = nexus_context.map(Box::new);
    attempts.added.started_eagerly = info.eager_execution_accepted;
}

fn take_callbacks(
    set: &mut WriteSet<'_>,
    run: &RunRef,
    attempts: &mut Activity,
    shown: Vec<CallbackInfo>,
    end: End,
) -> Result<(), Stop> {
    let shown: Vec<_> = shown
        .into_iter()
        .filter_map(|it| Some((None, it.info?)))
        .collect();
    if !shown.is_empty() {
        let totals = attempts.added.callbacks.get_or_insert_default();
        let mut callbacks = Callbacks { set, run, totals };
        for (_, info) in &shown {
            callbacks.add(&info.request_id, info.callback.as_slice());
        }
        callbacks.take_states(shown, end)?;
    }
    Ok(())
}

/// Temporal describes these attributes as they were sent, and lists them with their types.
fn typed(target: &Target<'_>, mut shown: Option<SearchAttributes>) -> visibility::SearchAttributes {
    if let Some(shown) = &mut shown {
        search_attribute::describe(&target.namespace, &mut shown.indexed_fields);
    }
    visibility::stored_form(shown.as_ref())
}

fn scheduled_of(
    id: &str,
    info: &ActivityExecutionInfo,
    input: Option<Payloads>,
) -> ActivityTaskScheduledEventAttributes {
    let given = |timeout: Option<prost_types::Duration>| {
        Span::from_proto(timeout.as_ref()).to_proto_if_set()
    };
    ActivityTaskScheduledEventAttributes {
        activity_id: id.to_owned(),
        activity_type: info.activity_type.clone(),
        task_queue: Some(TaskQueue {
            name: info.task_queue.clone(),
            kind: TaskQueueKind::Normal.into(),
            normal_name: String::new(),
        }),
        header: info.header.clone(),
        input,
        schedule_to_close_timeout: given(info.schedule_to_close_timeout),
        schedule_to_start_timeout: given(info.schedule_to_start_timeout),
        start_to_close_timeout: given(info.start_to_close_timeout),
        heartbeat_timeout: given(info.heartbeat_timeout),
        retry_policy: info.retry_policy.clone(),
        priority: info.priority.clone(),
        ..ActivityTaskScheduledEventAttributes::default()
    }
}

/// Returns the attempts in the form that the description of a workflow has.
fn attempts_of(info: &ActivityExecutionInfo) -> PendingActivityInfo {
    let state = info.run_state();
    // The description does not say when a later attempt was scheduled.
    let waited = Span::from_proto(info.current_retry_interval.as_ref());
    let retried_at =
        time(info.last_attempt_complete_time.as_ref()).map(|at| at.after(waited).to_proto());
    PendingActivityInfo {
        state: state.into(),
        heartbeat_details: info.heartbeat_details.clone(),
        last_heartbeat_time: info.last_heartbeat_time,
        last_started_time: info.last_started_time,
        attempt: info.attempt,
        scheduled_time: info.next_attempt_schedule_time.or(retried_at),
        expiration_time: info.expiration_time,
        last_failure: info.last_failure.clone(),
        last_worker_identity: info.last_worker_identity.clone(),
        last_attempt_complete_time: info.last_attempt_complete_time,
        next_attempt_schedule_time: info.next_attempt_schedule_time,
        paused: matches!(
            state,
            PendingActivityState::Paused | PendingActivityState::PauseRequested
        ),
        last_deployment_version: info.last_deployment_version.clone(),
        ..PendingActivityInfo::default()
    }
}

pub(super) fn copy_operation(
    set: &mut WriteSet<'_>,
    target: &mut Target<'_>,
    given: &Bytes,
) -> Result<ImportOutcome, Stop> {
    let described: DescribeNexusOperationExecutionResponse = decode(set, given)?;
    let info = described.info.unwrap_or_default();
    let is_open = info.status() == NexusOperationExecutionStatus::Running;
    let life = life(
        info.schedule_time.as_ref(),
        info.close_time.as_ref(),
        [is_open, described.outcome.is_some()],
    )?;
    if info.status() == NexusOperationExecutionStatus::Unspecified
        || is_open && !described.completion_callbacks.is_empty()
    {
        return Err(invalid(
            "its status is unknown, or it has callbacks, which no standalone operation has here",
        ));
    }
    check_id(set, "the name of the operation", &info.operation)?;
    let run = match place::make_room(set, target, ExecutionKind::NexusOperation, life)? {
        Continue(run) => run,
        Break(outcome) => return Ok(outcome),
    };
    settings::learn_attributes(set, target, &info.search_attributes)?;
    let mut operation = operation_of(&info, life);
    operation.endpoint_id = endpoint::id_of(set, &info.endpoint)?.unwrap_or_default();
    calls::take_standalone_attempts(&mut operation, &info, set.now);
    if let Some(input) = described.input {
        set.put(
            keys::nexus_input_key(&run),
            Record::NexusInput(Proto(input)),
        );
    }
    if is_open {
        crate::nexus::stored::put(set, &run, operation.clone());
    }
    let record = NexusRun {
        run: run.clone(),
        run_id: target.request.run_id.to_ascii_lowercase(),
        status: info.status,
        operation,
        closed_at: life.closed_at,
        outcome: described.outcome.map(|outcome| match outcome {
            Outcome::Result(result) => NexusOutcome::Result(Proto(result)),
            Outcome::Failure(failure) => NexusOutcome::Failure(Box::new(Proto(failure))),
        }),
        identity: info.identity,
        search_attributes: typed(target, info.search_attributes),
        user_metadata: info.user_metadata.map(Proto),
        links: info.links.into_iter().map(Proto).collect(),
        state_transitions: imported::transitions_before(info.state_transition_count),
        cancel_request: info
            .cancellation_info
            .map(|cancel| end_request(cancel.reason)),
        terminate_request_id: String::new(),
        quarantined: String::new(),
    };
    NexusExecution::unlisted(set, record).finish()?;
    place::record(set, target, &run, life)
}

fn operation_of(info: &NexusOperationExecutionInfo, life: Life) -> NexusOperation {
    NexusOperation {
        scheduled_event_id: ONLY_OPERATION,
        endpoint: info.endpoint.clone(),
        endpoint_id: String::new(),
        service: info.service.clone(),
        operation: info.operation.clone(),
        request_id: info.request_id.clone(),
        header: info.nexus_header.clone(),
        scheduled_at: life.started_at,
        schedule_to_close: Span::from_proto(info.schedule_to_close_timeout.as_ref()),
        schedule_to_start: Span::from_proto(info.schedule_to_start_timeout.as_ref()),
        start_to_close: Span::from_proto(info.start_to_close_timeout.as_ref()),
        start: NexusCall::default(),
        started_at: None,
        token: String::new(),
        cancel: None,
    }
}
