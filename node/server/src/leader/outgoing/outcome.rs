//! Converts the answer of a worker into the outcome of its call.

use crate::leader::nexus_tasks::Answer;
use steadfast_engine::outgoing::{CallKind, CallOutcome};
use steadfast_engine::proto::Proto;
use steadfast_nexus::{failure, link};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::nexus::v1::response::Variant;
use steadfast_proto::temporal::nexus::v1::{Link, start_operation_response as start};

pub(super) fn of(kind: CallKind, answer: Answer) -> CallOutcome {
    let started = match (kind, answer.map(|response| response.variant)) {
        (_, Err(failure)) => return error(failure),
        (CallKind::CancelOperation, Ok(_)) => return CallOutcome::Accepted,
        (CallKind::StartOperation, Ok(Some(Variant::StartOperation(start)))) => start.variant,
        (CallKind::StartOperation | CallKind::Callback, Ok(_)) => None,
    };
    let empty = || error(failure::handler_error("INTERNAL", "empty outcome"));
    started.map_or_else(empty, of_start)
}

pub(super) fn error(failure: Failure) -> CallOutcome {
    CallOutcome::Error {
        retryable: failure::is_retryable(&failure),
        failure: Proto(failure),
    }
}

#[expect(deprecated, reason = "older SDKs answer in these forms")]
fn of_start(started: start::Variant) -> CallOutcome {
    let links = |links: &[Link]| link::all_from_nexus(links).into_iter().map(Proto).collect();
    let unsuccessful = |failure| CallOutcome::Unsuccessful {
        canceled: failure::is_canceled(&failure),
        failure: Proto(failure),
    };
    match started {
        start::Variant::SyncSuccess(success) => CallOutcome::Completed {
            links: links(&success.links),
            result: success.payload.map(Proto),
        },
        start::Variant::AsyncSuccess(success) => CallOutcome::Started {
            links: links(&success.links),
            token: match success.operation_token.is_empty() {
                true => success.operation_id,
                false => success.operation_token,
            },
        },
        start::Variant::OperationError(error) => {
            unsuccessful(failure::from_operation_error(&error))
        }
        start::Variant::Failure(failure) => unsuccessful(failure),
    }
}
