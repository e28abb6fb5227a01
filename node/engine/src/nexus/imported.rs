//! Gives an imported operation the attempts that its description shows.

use crate::import::time;
use crate::proto::Proto;
use crate::tables::{NexusCall, NexusCallState, NexusOperation};
use crate::time::Timestamp;
use steadfast_proto::temporal::enums::v1::{
    NexusOperationCancellationState as CancelState, PendingNexusOperationState as State,
};
use steadfast_proto::temporal::nexus::v1::NexusOperationExecutionInfo;
use steadfast_proto::temporal::workflow::v1::{
    NexusOperationCancellationInfo, PendingNexusOperationInfo,
};

/// `operation` has its start and its cancel request from the events.
pub(crate) fn take_attempts(operation: &mut NexusOperation, info: &PendingNexusOperationInfo) {
    let waiting = |next| {
        time(next).map_or(NexusCallState::Ready, |until| NexusCallState::BackingOff {
            until,
        })
    };
    let is_started = operation.started_at.is_some();
    operation.start = NexusCall {
        state: match is_started {
            true => NexusCallState::Succeeded,
            false => waiting(info.next_attempt_schedule_time.as_ref()),
        },
        attempts: info.attempt.max(0),
        last_finished_at: time(info.last_attempt_complete_time.as_ref()),
        last_failure: info.last_attempt_failure.as_ref().map(Proto::detached),
    };
    #[expect(deprecated, reason = "older servers show the token as an id")]
    if let Some(token) = [&info.operation_token, &info.operation_id]
        .into_iter()
        .find(|it| !it.is_empty())
    {
        operation.token.clone_from(token);
    }
    if let (Some(cancel), Some(info)) = (&mut operation.cancel, &info.cancellation_info) {
        cancel.requested_at = time(info.requested_time.as_ref()).unwrap_or(cancel.requested_at);
        cancel.call = NexusCall {
            state: match info.state() {
                _ if !is_started => NexusCallState::Waiting,
                CancelState::Succeeded => NexusCallState::Succeeded,
                CancelState::Failed | CancelState::TimedOut => NexusCallState::Failed,
                CancelState::Unspecified
                | CancelState::Scheduled
                | CancelState::BackingOff
                | CancelState::Blocked => waiting(info.next_attempt_schedule_time.as_ref()),
            },
            attempts: info.attempt.max(0),
            last_finished_at: time(info.last_attempt_complete_time.as_ref()),
            last_failure: info.last_attempt_failure.as_ref().map(Proto::detached),
        };
    }
}

pub(crate) fn take_standalone_attempts(
    operation: &mut NexusOperation,
    info: &NexusOperationExecutionInfo,
    now: Timestamp,
) {
    if info.state() == State::Started || !info.operation_token.is_empty() {
        let started_at = time(info.last_attempt_complete_time.as_ref()).unwrap_or(now);
        operation.note_started(info.operation_token.clone(), started_at);
    }
    if let Some(cancel) = &info.cancellation_info {
        operation.note_cancel_request(0, time(cancel.requested_time.as_ref()).unwrap_or(now));
    }
    // This description counts the attempt that is under way.
    let finished = |attempt: i32, is_under_way: bool| attempt.saturating_sub(is_under_way.into());
    let cancellation_info =
        info.cancellation_info
            .as_ref()
            .map(|cancel| NexusOperationCancellationInfo {
                state: cancel.state,
                attempt: finished(cancel.attempt, cancel.state() == CancelState::Scheduled),
                last_attempt_complete_time: cancel.last_attempt_complete_time,
                last_attempt_failure: cancel.last_attempt_failure.clone(),
                next_attempt_schedule_time: cancel.next_attempt_schedule_time,
                ..NexusOperationCancellationInfo::default()
            });
    let mut pending = PendingNexusOperationInfo {
        attempt: finished(info.attempt, info.state() == State::Scheduled),
        last_attempt_complete_time: info.last_attempt_complete_time,
        last_attempt_failure: info.last_attempt_failure.clone(),
        next_attempt_schedule_time: info.next_attempt_schedule_time,
        cancellation_info,
        ..PendingNexusOperationInfo::default()
    };
    if info.close_time.is_some() {
        // A closed operation makes no further attempt.
        pending.next_attempt_schedule_time = info.close_time;
    }
    take_attempts(operation, &pending);
}
