//! Reads what the leader must know about a callback that completes an operation of this cluster.

use super::{history, nexus_execution, target};
use crate::causes;
use crate::event::Attributes;
use crate::id::{ExecutionKind, NamespaceNumber};
use crate::nexus::call;
use crate::outgoing::CallbackToken;
use crate::reply::Fault;
use crate::tables::{KEY_BYTES_MAX, NexusOutcome, Record, Run, Tables, keys, wrong_record};
use crate::time::Timestamp;
use steadfast_proto::temporal::enums::v1::NexusOperationExecutionStatus as Status;
use steadfast_proto::temporal::history::v1::HistoryEvent;

/// Limits the transactions that are read at once. The end is nearly always in the newest ones.
const PAGE_BATCHES: usize = 16;

/// The request id of an operation, and the message of its failure.
type End<'a> = (&'a str, Option<&'a str>);

/// Returns whether an operation waits whose endpoint does not lead to this namespace. Then work in
/// that namespace is not the operation's handler.
pub fn belongs_to_another(
    tables: &dyn Tables,
    token: &CallbackToken,
    handler: NamespaceNumber,
) -> Result<bool, Fault> {
    let Some((_, operation)) = call::find_by_token(tables, token)? else {
        return Ok(false);
    };
    let endpoint = call::find_endpoint(tables, &operation)?;
    Ok(endpoint.is_none_or(|endpoint| endpoint.namespace != Some(handler)))
}

/// Returns whether the operation has got its handler's outcome at `since` or later: a result, or the
/// failure with this message. A time-out, a failed start or the end of the caller does not count.
/// It may read a whole history, so it belongs on a reader's thread.
pub fn has_arrived(
    tables: &dyn Tables,
    token: &CallbackToken,
    failure: Option<&str>,
    since: Timestamp,
) -> Result<bool, Fault> {
    // The token comes from outside.
    if token.run.id.len() > KEY_BYTES_MAX {
        return Ok(false);
    }
    if token.run.kind != ExecutionKind::Workflow {
        let outcomes = [Status::Completed, Status::Failed, Status::Canceled].map(i32::from);
        let found = nexus_execution::find(tables, &token.run)?;
        return Ok(found.is_some_and(|run| {
            let stored = match &run.outcome {
                Some(NexusOutcome::Failure(stored)) => Some(stored.message.as_str()),
                Some(NexusOutcome::Result(_)) | None => None,
            };
            run.operation.request_id == token.request_id
                && stored == failure
                && run.closed_at >= Some(since)
                && outcomes.contains(&run.status)
        }));
    }
    // A reset moves an operation to the current run.
    let current = target::current_run(tables, token.run.namespace, &token.run.id)?;
    let current = current.filter(|current| current.run != token.run);
    for run in target::run(tables, &token.run)?.iter().chain(&current) {
        if run_has_end(tables, run, (&token.request_id, failure), since)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Reads the buffered events, and then the history back to `since`.
fn run_has_end(
    tables: &dyn Tables,
    run: &Run,
    end: End<'_>,
    since: Timestamp,
) -> Result<bool, Fault> {
    // Such a run has no recent event, and its history may have moved.
    if run.close.as_ref().is_some_and(|close| close.at < since) {
        return Ok(false);
    }
    let is_recent =
        |event: &HistoryEvent| event.event_time.as_ref().map(Timestamp::from_proto) >= Some(since);
    let is_end = |event: &HistoryEvent| is_recent(event) && ended_by(event) == Some(end);
    let prefix = keys::buffered_prefix(&run.run);
    let count = usize::try_from(run.buffered_count).unwrap_or(usize::MAX);
    for (_, record) in tables.scan(&prefix, &keys::prefix_end(&prefix), count, false)? {
        let Record::BufferedEvent(buffered) = &*record else {
            return Err(wrong_record(&record));
        };
        let event = causes::decode(buffered.event.clone());
        if is_end(&event.map_err(|error| Fault::Decode(error.to_string()))?) {
            return Ok(true);
        }
    }
    let mut next = Some(run.next_event_id - 1);
    while let Some(from) = next {
        let page = history::backward(tables, run, from, PAGE_BATCHES)?;
        let events = history::decode_events(page.events)?;
        if events.iter().any(is_end) {
            return Ok(true);
        }
        next = page.next.filter(|_| events.iter().any(is_recent));
    }
    Ok(false)
}

/// Returns the end of an operation that this event records.
fn ended_by(event: &HistoryEvent) -> Option<End<'_>> {
    let (request_id, failure) = match event.attributes.as_ref()? {
        Attributes::NexusOperationCompletedEventAttributes(end) => (&end.request_id, &None),
        Attributes::NexusOperationFailedEventAttributes(end) => (&end.request_id, &end.failure),
        Attributes::NexusOperationCanceledEventAttributes(end) => (&end.request_id, &end.failure),
        _ => return None,
    };
    let cause = failure.as_ref().and_then(|wrapped| wrapped.cause.as_ref());
    Some((request_id, cause.map(|cause| cause.message.as_str())))
}
