//! Shows pending operations.

use super::stored;
use crate::reply::Fault;
use crate::tables::{NexusCall, NexusCallState, NexusCancel, NexusOperation, Run, Tables};
use crate::time::Timestamp;
use steadfast_proto::temporal::enums::v1::{
    NexusOperationCancellationState as CancellationState, PendingNexusOperationState as State,
};
use steadfast_proto::temporal::workflow::v1::{
    NexusOperationCancellationInfo, PendingNexusOperationInfo,
};

/// Returns the operations of a run that have not ended, also if the run has closed.
pub(crate) fn pending_operations(
    tables: &dyn Tables,
    run: &Run,
) -> Result<Vec<PendingNexusOperationInfo>, Fault> {
    if run.added.pending_nexus_operations == 0 {
        return Ok(Vec::new());
    }
    let operations = stored::all(tables, &run.run)?;
    Ok(operations.iter().map(operation_info).collect())
}

#[expect(deprecated, reason = "older clients read the token as an id")]
pub(crate) fn operation_info(operation: &NexusOperation) -> PendingNexusOperationInfo {
    let call = &operation.start;
    let state = match (operation.started_at, next_attempt(call)) {
        (Some(_), _) => State::Started,
        (None, Some(_)) => State::BackingOff,
        (None, None) => State::Scheduled,
    };
    PendingNexusOperationInfo {
        endpoint: operation.endpoint.clone(),
        service: operation.service.clone(),
        operation: operation.operation.clone(),
        operation_id: operation.token.clone(),
        operation_token: operation.token.clone(),
        scheduled_event_id: operation.scheduled_event_id,
        scheduled_time: Some(operation.scheduled_at.to_proto()),
        schedule_to_close_timeout: operation.schedule_to_close.to_proto_if_set(),
        schedule_to_start_timeout: operation.schedule_to_start.to_proto_if_set(),
        start_to_close_timeout: operation.start_to_close.to_proto_if_set(),
        state: state.into(),
        attempt: call.attempts,
        last_attempt_complete_time: call.last_finished_at.map(Timestamp::to_proto),
        last_attempt_failure: call.last_failure.as_deref().cloned(),
        next_attempt_schedule_time: next_attempt(call),
        cancellation_info: operation.cancel.as_ref().map(cancellation_info),
        blocked_reason: String::new(),
    }
}

fn cancellation_info(cancel: &NexusCancel) -> NexusOperationCancellationInfo {
    let call = &cancel.call;
    let state = match call.state {
        NexusCallState::Waiting => CancellationState::Unspecified,
        NexusCallState::Ready => CancellationState::Scheduled,
        NexusCallState::BackingOff { .. } => CancellationState::BackingOff,
        NexusCallState::OutOfTime { .. } => CancellationState::TimedOut,
        NexusCallState::Succeeded => CancellationState::Succeeded,
        NexusCallState::Failed => CancellationState::Failed,
    };
    NexusOperationCancellationInfo {
        // Temporal shows an empty description while the request waits for the token.
        requested_time: (call.state != NexusCallState::Waiting)
            .then(|| cancel.requested_at.to_proto()),
        state: state.into(),
        attempt: call.attempts,
        last_attempt_complete_time: call.last_finished_at.map(Timestamp::to_proto),
        last_attempt_failure: call.last_failure.as_deref().cloned(),
        next_attempt_schedule_time: next_attempt(call),
        blocked_reason: String::new(),
    }
}

fn next_attempt(call: &NexusCall) -> Option<prost_types::Timestamp> {
    if let NexusCallState::BackingOff { until } = call.state {
        return Some(until.to_proto());
    }
    None
}
