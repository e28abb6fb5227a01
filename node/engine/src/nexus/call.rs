//! The outgoing calls of an operation. See [`crate::outgoing`].

use super::caller::{self, Caller, OperationEnd};
use super::operation::{self, call_error, plain_links};
use super::{endpoint, stored};
use crate::id::RunRef;
use crate::outgoing::{
    CALLBACK_TOKEN_HEADER, Call, CallKind, CallOutcome, CallRef, CallRequest, CallbackToken,
    SYSTEM_CALLBACK_URL, Target,
};
use crate::read::namespace;
use crate::reply::{Fault, Refusal, Stop};
use crate::tables::{
    KEY_BYTES_MAX, NexusCallState, NexusEndpoint, NexusOperation, Tables, WriteSet,
};
use crate::time::{Span, Timestamp};
use steadfast_proto::temporal::common::v1::Payload;
use steadfast_proto::temporal::enums::v1::NamespaceState;
use steadfast_proto::temporal::nexus::v1::{
    CancelOperationRequest, Request, StartOperationRequest, endpoint_target, request,
};

/// Tells the handler for how long the caller waits for the operation's end.
const OPERATION_TIMEOUT_HEADER: &str = "operation-timeout";
const WRONG_ANSWER: &str = "the handler's answer does not belong to the request";

/// Returns the attempt that is ready; `None` if the call has ended or waits for a retry.
pub(crate) fn load(
    tables: &dyn Tables,
    call: &CallRef,
    now: Timestamp,
) -> Result<Option<Call>, Fault> {
    let Some((operation, NexusCallState::Ready, attempt)) = find(tables, call)? else {
        return Ok(None);
    };
    let run = &call.run;
    if caller::open_run(tables, run)?.as_ref() != Some(run) {
        return Ok(None);
    }
    let (endpoint, target) = find_target(tables, &operation)?;
    let (mut header, mut links) = (operation.header.clone(), Vec::new());
    let variant = if call.kind == CallKind::StartOperation {
        if let Some(span) = time_for_handler(&operation, now) {
            let entry = header.entry(OPERATION_TIMEOUT_HEADER.to_owned());
            entry.or_insert_with(|| format!("{}ms", span.0 / Span::millis(1).0));
        }
        let input;
        (input, links) = caller::input_and_links(tables, run, &operation)?;
        request::Variant::StartOperation(start_request(tables, run, &operation, &target, input)?)
    } else {
        request::Variant::CancelOperation(cancel_request(&operation))
    };
    Ok(Some(Call {
        attempt,
        deadline: operation.deadline().map(|(at, _)| at),
        target,
        request: CallRequest::Nexus(Request {
            header,
            endpoint,
            variant: Some(variant),
            ..Request::default()
        }),
        links,
    }))
}

/// Records the outcome of the attempt that [`load`] returns now: the caller has checked this, and
/// has taken the call out of the index. Must accept each outcome, or the call is made again.
pub(crate) fn record(
    set: &mut WriteSet<'_>,
    call: &CallRef,
    _attempt: i32,
    outcome: &CallOutcome,
) -> Result<(), Stop> {
    let Some((operation, ..)) = find(set, call)? else {
        return Err(Refusal::NotFound("the call has ended".to_owned()).into());
    };
    Ok(caller::change(set, &call.run, |caller| {
        apply_outcome(caller, operation, call.kind, outcome)
    })?)
}

/// Makes the call ready again, if it still waits for the retry after this attempt.
pub(crate) fn retry_due(set: &mut WriteSet<'_>, call: &CallRef, attempt: i32) -> Result<(), Fault> {
    match find(set, call)? {
        Some((operation, NexusCallState::BackingOff { .. }, attempts)) if attempts == attempt => {
            caller::change(set, &call.run, |caller| operation::retry(caller, operation))
        }
        Some(_) | None => Ok(()),
    }
}

/// Returns the operation of a token, and its run. The request id decides, because a reset keeps it.
pub(crate) fn find_by_token(
    tables: &dyn Tables,
    token: &CallbackToken,
) -> Result<Option<(RunRef, NexusOperation)>, Fault> {
    // The token comes from outside.
    if token.run.id.len() > KEY_BYTES_MAX {
        return Ok(None);
    }
    let Some(run) = caller::open_run(tables, &token.run)? else {
        return Ok(None);
    };
    let found = stored::get(tables, &run, token.scheduled_event_id)?;
    let found = found.filter(|found| found.request_id == token.request_id);
    Ok(found.map(|found| (run, found)))
}

/// Returns the operation of a call, the call's state and its finished attempts.
pub(crate) fn find(
    tables: &dyn Tables,
    call: &CallRef,
) -> Result<Option<(NexusOperation, NexusCallState, i32)>, Fault> {
    let found = stored::get(tables, &call.run, call.subject)?;
    Ok(found.and_then(|operation| {
        let (_, open) = operation.call().filter(|(kind, _)| *kind == call.kind)?;
        let (state, attempts) = (open.state, open.attempts);
        Some((operation, state, attempts))
    }))
}

fn apply_outcome(
    caller: &mut dyn Caller<'_>,
    operation: NexusOperation,
    kind: CallKind,
    outcome: &CallOutcome,
) -> Result<(), Fault> {
    let is_start = kind == CallKind::StartOperation;
    match outcome {
        CallOutcome::Error {
            failure,
            retryable: true,
        } => {
            operation::back_off(caller, operation, kind, failure);
            Ok(())
        }
        CallOutcome::Error { failure, .. } if is_start => {
            let end = OperationEnd::Failed(failure.0.clone());
            operation::answer(caller, &operation, end, Vec::new())
        }
        CallOutcome::Error { failure, .. } => {
            operation::answer_cancel(caller, operation, Some(&failure.0))
        }
        CallOutcome::Completed { result, links } if is_start => {
            let end = OperationEnd::completed(result.as_deref());
            operation::answer(caller, &operation, end, plain_links(links))
        }
        CallOutcome::Started { token, links } if is_start => {
            operation::start(caller, operation, token, plain_links(links))
        }
        CallOutcome::Unsuccessful { canceled, failure } if is_start => {
            let end = match canceled {
                true => OperationEnd::Canceled(failure.0.clone()),
                false => OperationEnd::Failed(failure.0.clone()),
            };
            operation::answer(caller, &operation, end, Vec::new())
        }
        CallOutcome::Accepted if !is_start => operation::answer_cancel(caller, operation, None),
        CallOutcome::Completed { .. }
        | CallOutcome::Started { .. }
        | CallOutcome::Unsuccessful { .. }
        | CallOutcome::Accepted => {
            operation::back_off(caller, operation, kind, &call_error(WRONG_ANSWER, false));
            Ok(())
        }
    }
}

/// Returns the endpoint of an operation. One that was deleted and created again is found by its name.
pub(crate) fn find_endpoint(
    tables: &dyn Tables,
    operation: &NexusOperation,
) -> Result<Option<NexusEndpoint>, Fault> {
    match endpoint::by_id(tables, &operation.endpoint_id)? {
        None => endpoint::by_name(tables, &operation.endpoint),
        found @ Some(_) => Ok(found),
    }
}

/// Returns the endpoint's name and target as they are now.
pub(crate) fn find_target(
    tables: &dyn Tables,
    operation: &NexusOperation,
) -> Result<(String, Target), Fault> {
    let Some(found) = find_endpoint(tables, operation)? else {
        return Ok((operation.endpoint.clone(), Target::Missing));
    };
    let target = match (found.target(), found.namespace) {
        (Some(endpoint_target::Variant::External(external)), _) => {
            Target::Url(external.url.clone())
        }
        (Some(endpoint_target::Variant::Worker(worker)), Some(number))
            if namespace::by_number(tables, number)?
                .is_some_and(|it| it.state != i32::from(NamespaceState::Deleted)) =>
        {
            Target::Worker {
                namespace: number,
                queue: worker.task_queue.clone(),
            }
        }
        (Some(endpoint_target::Variant::Worker(_)) | None, _) => Target::Missing,
    };
    Ok((found.spec.name.clone(), target))
}

/// Returns for how long the operation may run if it starts now; `None` if it has no limit.
fn time_for_handler(operation: &NexusOperation, now: Timestamp) -> Option<Span> {
    let set = |span: Span| (!span.is_zero()).then_some(span);
    let left = |span| operation.scheduled_at.after(span).since(now);
    let of_all = set(operation.schedule_to_close).map(left);
    of_all
        .into_iter()
        .chain(set(operation.start_to_close))
        .min()
}

fn start_request(
    tables: &dyn Tables,
    run: &RunRef,
    operation: &NexusOperation,
    target: &Target,
    payload: Option<Payload>,
) -> Result<StartOperationRequest, Fault> {
    let token = CallbackToken {
        run: run.clone(),
        scheduled_event_id: operation.scheduled_event_id,
        request_id: operation.request_id.clone(),
    };
    let callback_header = [
        (CALLBACK_TOKEN_HEADER.to_owned(), token.to_text()),
        ("source".to_owned(), namespace::meta(tables)?.cluster_id),
    ];
    let callback = match target {
        Target::Worker { .. } | Target::Missing => SYSTEM_CALLBACK_URL.to_owned(),
        // The leader makes the URL of this cluster from the configured template.
        Target::Url(_) => String::new(),
    };
    Ok(StartOperationRequest {
        service: operation.service.clone(),
        operation: operation.operation.clone(),
        request_id: operation.request_id.clone(),
        callback,
        payload,
        callback_header: callback_header.into(),
        links: Vec::new(),
    })
}

#[expect(deprecated, reason = "older workers read the token as an id")]
fn cancel_request(operation: &NexusOperation) -> CancelOperationRequest {
    CancelOperationRequest {
        service: operation.service.clone(),
        operation: operation.operation.clone(),
        operation_id: operation.token.clone(),
        operation_token: operation.token.clone(),
    }
}
