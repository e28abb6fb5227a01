//! The outgoing calls of a callback. See [`crate::outgoing`].

use super::{Callbacks, change, completion, find};
use crate::outgoing::{self, Call, CallOutcome, CallRef, CallRequest, Target};
use crate::owner::AnyOwner;
use crate::reply::{Fault, Refusal, Stop};
use crate::tables::{Callback, CallbackState, Record, Tables, WriteSet, keys};
use crate::time::Timestamp;
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;

/// Limits the text of a failed attempt. A description shows those of all callbacks.
const FAILURE_BYTES_MAX: usize = 500;

/// Returns the attempt that is ready; `None` if the call has ended or waits for a retry.
pub(crate) fn load(
    tables: &dyn Tables,
    call: &CallRef,
    _: Timestamp,
) -> Result<Option<Call>, Fault> {
    let found = find(tables, &call.run, call.subject)?;
    let Some(callback) = found.filter(|found| found.state == CallbackState::Scheduled) else {
        return Ok(None);
    };
    let completion = completion::of(tables, &call.run, &callback)?;
    Ok(completion.map(|completion| Call {
        attempt: callback.attempt,
        deadline: None,
        target: Target::Url(callback.url().to_owned()),
        request: CallRequest::Completion(completion),
        links: Vec::new(),
    }))
}

/// Records the outcome of the attempt that [`load`] returns now: the caller has checked this, and
/// has taken the call out of the index.
pub(crate) fn record(
    set: &mut WriteSet<'_>,
    call: &CallRef,
    _: i32,
    outcome: &CallOutcome,
) -> Result<(), Stop> {
    let callback = find(set, &call.run, call.subject)?;
    let (Some(callback), Some(owner)) = (callback, AnyOwner::load(set, &call.run)?) else {
        return Err(Refusal::NotFound("the call has ended".to_owned()).into());
    };
    Ok(change(owner, |all| {
        end_attempt(all, call, callback, outcome)
    })?)
}

fn end_attempt(
    callbacks: &mut Callbacks<'_, '_>,
    call: &CallRef,
    mut callback: Callback,
    outcome: &CallOutcome,
) {
    if callback.attempt == 0 {
        callbacks.note_first_attempt();
    }
    callback.attempt = callback.attempt.saturating_add(1);
    callback.last_attempt_at = callbacks.set.now;
    (callback.state, callback.last_failure) = match outcome {
        CallOutcome::Accepted | CallOutcome::Completed { .. } | CallOutcome::Started { .. } => {
            (CallbackState::Succeeded, None)
        }
        CallOutcome::Error {
            failure,
            retryable: true,
        } => {
            let until = outgoing::back_off(callbacks.set, call, callback.attempt);
            (CallbackState::BackingOff { until }, Some(text_of(failure)))
        }
        CallOutcome::Error { failure, .. } | CallOutcome::Unsuccessful { failure, .. } => {
            (CallbackState::Failed, Some(text_of(failure)))
        }
    };
    callbacks.put(callback);
}

/// Joins the messages of a failure and its causes.
pub(super) fn text_of(failure: &Failure) -> String {
    let chain = std::iter::successors(Some(failure), |failure| failure.cause.as_deref());
    let mut parts = Vec::new();
    for failure in chain {
        if let Some(FailureInfo::NexusHandlerFailureInfo(info)) = &failure.failure_info {
            parts.push(format!("handler error ({})", info.r#type));
        }
        if !failure.message.is_empty() {
            parts.push(failure.message.clone());
        }
    }
    let text = parts.join(": ");
    let fits = |(index, letter): &(usize, char)| index + letter.len_utf8() <= FAILURE_BYTES_MAX;
    let kept = text.char_indices().take_while(fits);
    kept.map(|(_, letter)| letter).collect()
}

/// Makes the call ready again, if it still waits for the retry after this attempt.
pub(crate) fn retry_due(set: &mut WriteSet<'_>, call: &CallRef, attempt: i32) -> Result<(), Fault> {
    if let Some(mut callback) = find(set, &call.run, call.subject)?
        && matches!(callback.state, CallbackState::BackingOff { .. })
        && callback.attempt == attempt
    {
        callback.state = CallbackState::Scheduled;
        outgoing::make_ready(set, call, callback.url());
        let key = keys::callback_key(&call.run, call.subject);
        set.put(key, Record::Callback(Box::new(callback)));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_with_one_byte_too_many_loses_its_last_character() {
        let kept = |message: String| {
            text_of(&Failure {
                message,
                ..Failure::default()
            })
        };
        let start = "x".repeat(FAILURE_BYTES_MAX - 1);
        assert_eq!(kept(format!("{start}a")), format!("{start}a"));
        assert_eq!(kept(format!("{start}ab")), format!("{start}a"));
        assert_eq!(kept(format!("{start}é")), start);
    }
}
