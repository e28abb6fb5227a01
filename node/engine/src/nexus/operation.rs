//! The state changes of an operation. A cancel request never ends it: only its handler or a time-out
//! does. The time-outs hold whatever becomes of that request.

use super::caller::{self, Caller, OperationEnd};
use super::stored;
use crate::execution::activity::cut_failure;
use crate::id::RunRef;
use crate::limits::NamespaceLimits;
use crate::outgoing::{self, CallKind, Completion, CompletionOutcome};
use crate::proto::Proto;
use crate::reply::Fault;
use crate::tables::{NexusCall, NexusCallState, NexusCancel, NexusOperation, WriteSet};
use crate::time::Timestamp;
use crate::transition::ABSENT;
use prost::Message;
use std::sync::Arc;
use steadfast_planted::{Bug, planted};
use steadfast_proto::temporal::common::v1::{Link, Payload};
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::failure::v1::{ApplicationFailureInfo, Failure, TimeoutFailureInfo};

pub(crate) mod table {
    crate::transition::transitions! { "Nexus operation":
        SCHEDULED: "-" => "scheduled", "its caller asks for it", "NexusOperationScheduled";
        BACKS_OFF: "scheduled" => "back-off", "an attempt fails", "";
        RETRIED: "back-off" => "scheduled", "the back-off ends", "";
        STARTED: "scheduled" => "started", "the handler returns a token", "NexusOperationStarted";
        ANSWERED: "scheduled" => "-", "the handler returns the end, or refuses", "NexusOperationCompleted, Failed or Canceled";
        COMPLETED: "scheduled" | "back-off" | "started" => "-", "the handler sends the end", "NexusOperationStarted if it is missing; NexusOperationCompleted, Failed or Canceled";
        TIMED_OUT: "scheduled" | "back-off" | "started" => "-", "a time-out", "NexusOperationTimedOut";
    }
}

/// Limits the failure of an attempt, in bytes, because each description shows it.
const LAST_FAILURE_BYTES_MAX: usize = 32 * 1024;
/// A failure over a limit is cut to this many bytes.
const CUT_FAILURE_BYTES: usize = 4 * 1024;

impl NexusOperation {
    fn state_name(&self) -> &'static str {
        match (self.started_at, self.start.state) {
            (Some(_), _) => "started",
            (None, NexusCallState::BackingOff { .. }) => "back-off",
            (None, _) => "scheduled",
        }
    }

    /// Notes the token. A cancel request that has waited for it goes out now.
    pub(crate) fn note_started(&mut self, token: String, at: Timestamp) {
        self.start
            .finish_attempt(NexusCallState::Succeeded, at, None);
        self.started_at = Some(at);
        self.token = token;
        if let Some(cancel) = &mut self.cancel {
            cancel.call.state = NexusCallState::Ready;
        }
    }

    pub(crate) fn note_cancel_request(&mut self, requested_event_id: i64, at: Timestamp) {
        let mut call = NexusCall::default();
        if self.started_at.is_some() {
            call.state = NexusCallState::Ready;
        }
        self.cancel = Some(NexusCancel {
            requested_at: at,
            requested_event_id,
            call,
        });
    }

    pub(crate) fn note_cancel_answer(&mut self, failure: Option<&Failure>, at: Timestamp) {
        let state = match failure {
            None => NexusCallState::Succeeded,
            Some(_) => NexusCallState::Failed,
        };
        if let Some(cancel) = &mut self.cancel {
            cancel.call.finish_attempt(state, at, failure);
        }
    }

    fn call_mut(&mut self) -> &mut NexusCall {
        match (self.started_at, &mut self.cancel) {
            (Some(_), Some(cancel)) => &mut cancel.call,
            (Some(_), None) | (None, _) => &mut self.start,
        }
    }
}

impl NexusCall {
    fn finish_attempt(&mut self, next: NexusCallState, at: Timestamp, failure: Option<&Failure>) {
        self.state = next;
        self.attempts = self.attempts.saturating_add(1);
        self.last_finished_at = Some(at);
        self.last_failure = failure.map(|failure| {
            let (most, cut_to) = (LAST_FAILURE_BYTES_MAX, CUT_FAILURE_BYTES);
            Proto::detached(&cut_failure(failure.clone(), most, cut_to, false))
        });
    }
}

fn limits_of(caller: &mut dyn Caller<'_>) -> Result<Arc<NamespaceLimits>, Fault> {
    let namespace = caller.run_ref().namespace;
    caller.write_set().limits_by_number(namespace).cloned()
}

/// Stores a new operation, and lets the leader start it.
pub(crate) fn schedule(
    caller: &mut dyn Caller<'_>,
    operation: NexusOperation,
) -> Result<(), Fault> {
    let set = caller.write_set();
    set.record_transition(&table::SCHEDULED, ABSENT);
    resume(caller, operation)
}

/// Stores an operation that is disarmed. If it has not started, its next attempt begins. With too
/// little time for that attempt, it times out in the next mutation.
pub(crate) fn resume(
    caller: &mut dyn Caller<'_>,
    mut operation: NexusOperation,
) -> Result<(), Fault> {
    let (run, limits) = (caller.run_ref(), limits_of(caller)?);
    let set = caller.write_set();
    if operation.started_at.is_none() {
        let needed = set.now.after(limits.nexus.call_time_min);
        operation.start.state = match operation.deadline() {
            Some((end, _)) if end < needed => NexusCallState::OutOfTime { at: set.now },
            Some(_) | None => NexusCallState::Ready,
        };
    }
    stored::put(set, &run, operation);
    Ok(())
}

/// Asks the handler to cancel, as soon as the operation has started.
pub(crate) fn request_cancel(
    caller: &mut dyn Caller<'_>,
    mut operation: NexusOperation,
    requested_event_id: i64,
) {
    let run = caller.run_ref();
    let set = caller.write_set();
    operation.note_cancel_request(requested_event_id, set.now);
    stored::put(set, &run, operation);
}

/// Plans another attempt of the open call.
pub(super) fn back_off(
    caller: &mut dyn Caller<'_>,
    mut operation: NexusOperation,
    kind: CallKind,
    failure: &Failure,
) {
    let run = caller.run_ref();
    let set = caller.write_set();
    stored::disarm(set, &run, &operation);
    if kind == CallKind::StartOperation {
        set.record_transition(&table::BACKS_OFF, operation.state_name());
    }
    let reference = operation.call_ref(&run, kind);
    let call = operation.call_mut();
    let until = outgoing::back_off(set, &reference, call.attempts.saturating_add(1));
    call.finish_attempt(NexusCallState::BackingOff { until }, set.now, Some(failure));
    stored::put(set, &run, operation);
}

/// Ends the back-off of the open call.
pub(super) fn retry(
    caller: &mut dyn Caller<'_>,
    mut operation: NexusOperation,
) -> Result<(), Fault> {
    let run = caller.run_ref();
    let set = caller.write_set();
    stored::disarm(set, &run, &operation);
    if operation.started_at.is_none() {
        set.record_transition(&table::RETRIED, operation.state_name());
    }
    operation.call_mut().state = NexusCallState::Ready;
    resume(caller, operation)
}

/// Makes an operation asynchronous. No further attempt starts it, however long it runs.
pub(super) fn start(
    caller: &mut dyn Caller<'_>,
    mut operation: NexusOperation,
    token: &str,
    links: Vec<Link>,
) -> Result<(), Fault> {
    if let Some(failure) = refuse_token(caller, token)? {
        return answer(caller, &operation, OperationEnd::Failed(failure), links);
    }
    let run = caller.run_ref();
    let set = caller.write_set();
    let now = set.now;
    stored::disarm(set, &run, &operation);
    set.record_transition(&table::STARTED, operation.state_name());
    operation.note_started(token.to_owned(), now);
    stored::put(set, &run, operation.clone());
    caller.operation_started(&operation, now, links)
}

/// Records the last answer to the cancel request.
pub(super) fn answer_cancel(
    caller: &mut dyn Caller<'_>,
    mut operation: NexusOperation,
    failure: Option<&Failure>,
) -> Result<(), Fault> {
    let (run, limits) = (caller.run_ref(), limits_of(caller)?);
    let set = caller.write_set();
    stored::disarm(set, &run, &operation);
    operation.note_cancel_answer(failure, set.now);
    stored::put(set, &run, operation.clone());
    let failure = failure.map(|failure| within_blob_limit(failure.clone(), &limits));
    caller.cancel_answered(&operation, failure)
}

/// Ends an operation with the answer to its start.
pub(super) fn answer(
    caller: &mut dyn Caller<'_>,
    operation: &NexusOperation,
    end: OperationEnd,
    links: Vec<Link>,
) -> Result<(), Fault> {
    let run = caller.run_ref();
    let set = caller.write_set();
    stored::disarm(set, &run, operation);
    set.record_transition(&table::ANSWERED, operation.state_name());
    finish(caller, operation, end, links)
}

/// Ends an operation with its handler's completion. That can overtake the answer to the start: then
/// the caller learns of the start here, because it may wait for the token.
pub(crate) fn complete(
    caller: &mut dyn Caller<'_>,
    mut operation: NexusOperation,
    completion: &Completion,
) -> Result<(), Fault> {
    let run = caller.run_ref();
    let set = caller.write_set();
    let now = set.now;
    stored::disarm(set, &run, &operation);
    set.record_transition(&table::COMPLETED, operation.state_name());
    if operation.started_at.is_none() {
        let token = &completion.operation_token;
        if let Some(failure) = refuse_token(caller, token)? {
            return finish(
                caller,
                &operation,
                OperationEnd::Failed(failure),
                Vec::new(),
            );
        }
        let at = completion.start_time.map_or(now, |at| at.min(now));
        operation.note_started(token.clone(), at);
        caller.operation_started(&operation, at, plain_links(&completion.links))?;
    }
    let end = match &completion.outcome {
        CompletionOutcome::Succeeded(result) => OperationEnd::completed(result.as_deref()),
        CompletionOutcome::Failed(failure) => OperationEnd::Failed(failure.0.clone()),
        CompletionOutcome::Canceled(failure) => OperationEnd::Canceled(failure.0.clone()),
    };
    finish(caller, &operation, end, Vec::new())
}

/// Ends an operation if its deadline has passed.
pub(crate) fn time_out(
    set: &mut WriteSet<'_>,
    run: &RunRef,
    scheduled_event_id: i64,
) -> Result<(), Fault> {
    let Some(operation) = stored::get(set, run, scheduled_event_id)? else {
        return Ok(());
    };
    let Some((_, kind)) = operation.deadline().filter(|(at, _)| *at <= set.now) else {
        return Ok(());
    };
    let failure = Failure {
        message: "operation timed out".to_owned(),
        failure_info: Some(FailureInfo::TimeoutFailureInfo(TimeoutFailureInfo {
            timeout_type: kind.into(),
            last_heartbeat_details: None,
        })),
        ..Failure::default()
    };
    caller::change(set, run, |caller| {
        let set = caller.write_set();
        stored::disarm(set, run, &operation);
        set.record_transition(&table::TIMED_OUT, operation.state_name());
        let end = OperationEnd::TimedOut(failure);
        finish(caller, &operation, end, Vec::new())
    })
}

/// Deletes an operation that is disarmed, and passes its end to its caller within the limits.
fn finish(
    caller: &mut dyn Caller<'_>,
    operation: &NexusOperation,
    end: OperationEnd,
    links: Vec<Link>,
) -> Result<(), Fault> {
    let (run, limits) = (caller.run_ref(), limits_of(caller)?);
    if !planted(Bug::EndedOperationStays) {
        stored::delete(caller.write_set(), &run, operation);
    }
    let is_too_large = |result: &Payload| limits.exceeds_blob(result.encoded_len());
    let end = match end {
        OperationEnd::Completed(result) if is_too_large(&result) => {
            OperationEnd::Failed(call_error("http: response body too large", true))
        }
        OperationEnd::Failed(failure) => OperationEnd::Failed(within_blob_limit(failure, &limits)),
        OperationEnd::Canceled(failure) => {
            OperationEnd::Canceled(within_blob_limit(failure, &limits))
        }
        end @ (OperationEnd::Completed(_) | OperationEnd::TimedOut(_)) => end,
    };
    caller.operation_ended(operation, end, links)
}

fn within_blob_limit(failure: Failure, limits: &NamespaceLimits) -> Failure {
    let most = usize::try_from(limits.blob_bytes_max).unwrap_or(usize::MAX);
    cut_failure(failure, most, CUT_FAILURE_BYTES, true)
}

/// Returns the failure of an operation whose token is too long.
fn refuse_token(caller: &mut dyn Caller<'_>, token: &str) -> Result<Option<Failure>, Fault> {
    let (length, most) = (token.len(), limits_of(caller)?.nexus.token_bytes_max);
    Ok((length > most).then(|| {
        let text =
            format!("invalid operation token: length exceeds allowed limit ({length}/{most})");
        call_error(&text, true)
    }))
}

/// Returns the failure of a call whose answer cannot be used.
pub(super) fn call_error(message: &str, non_retryable: bool) -> Failure {
    Failure {
        message: message.to_owned(),
        failure_info: Some(FailureInfo::ApplicationFailureInfo(
            ApplicationFailureInfo {
                r#type: "CallError".to_owned(),
                non_retryable,
                ..ApplicationFailureInfo::default()
            },
        )),
        ..Failure::default()
    }
}

pub(super) fn plain_links(links: &[Proto<Link>]) -> Vec<Link> {
    links.iter().map(|link| link.0.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a failure with this many encoded bytes, and what an attempt stores of it.
    fn sent_and_stored(bytes: usize) -> (Failure, Failure) {
        let sent = Failure {
            message: "x".repeat(bytes - 4),
            ..Failure::default()
        };
        assert_eq!(sent.encoded_len(), bytes);
        let mut call = NexusCall::default();
        call.finish_attempt(NexusCallState::Failed, Timestamp(0), Some(&sent));
        (sent, call.last_failure.unwrap().0)
    }

    #[test]
    fn the_failure_of_an_attempt_with_one_byte_too_many_is_cut() {
        let (sent, whole) = sent_and_stored(LAST_FAILURE_BYTES_MAX);
        assert_eq!(whole, sent);
        let (_, cut) = sent_and_stored(LAST_FAILURE_BYTES_MAX + 1);
        assert_eq!(cut.message, "Failure exceeds size limit.");
        assert!(cut.cause.unwrap().encoded_len() <= CUT_FAILURE_BYTES);
    }
}
