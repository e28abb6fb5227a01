//! Converts Temporal's failures to those of Nexus and back, and says which errors are retried.

mod json;

pub use json::{from_json, to_json};

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use bytes::Bytes;
use prost::{Message, Name};
use serde_json::{Map, Value};
use steadfast_gateway::{Json, Payloads as Form, from_text, to_text};
use steadfast_proto::temporal::common::v1::{Payload, Payloads};
use steadfast_proto::temporal::enums::v1::NexusHandlerErrorRetryBehavior as Behavior;
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::failure::v1::{
    ApplicationFailureInfo, CanceledFailureInfo, Failure, NexusHandlerFailureInfo,
};
use steadfast_proto::temporal::nexus::v1::{
    Failure as NexusFailure, HandlerError, UnsuccessfulOperationError,
};

const TYPE: &str = "type";
const TEMPORAL: &str = "temporal.api.failure.v1.Failure";
const HANDLER_ERROR: &str = "nexus.HandlerError";
const OPERATION_ERROR: &str = "nexus.OperationError";
/// Marks an operation error that only wraps its cause.
const UNWRAP: &str = "unwrap-error";
/// Limits the failures in a chain, as the engine does. Deeper ones could not be decoded.
const FAILURES_MAX: usize = 80;

/// The types of handler errors, each with its HTTP status and whether it is retried.
const HANDLER_ERRORS: &[(&str, u16, bool)] = &[
    ("BAD_REQUEST", 400, false),
    ("UNAUTHENTICATED", 401, false),
    ("UNAUTHORIZED", 403, false),
    ("NOT_FOUND", 404, false),
    ("REQUEST_TIMEOUT", 408, true),
    ("CONFLICT", 409, false),
    ("RESOURCE_EXHAUSTED", 429, true),
    ("INTERNAL", 500, true),
    ("NOT_IMPLEMENTED", 501, false),
    ("UNAVAILABLE", 503, true),
    ("UPSTREAM_TIMEOUT", 520, true),
];

/// Returns the HTTP status of a type of handler errors.
#[must_use]
pub fn status_of(error_type: &str) -> u16 {
    let known = HANDLER_ERRORS.iter().find(|row| row.0 == error_type);
    known.map_or(500, |row| row.1)
}

/// Returns the type of handler errors that an HTTP status stands for.
#[must_use]
pub fn type_of_status(status: u16) -> Option<&'static str> {
    Some(HANDLER_ERRORS.iter().find(|row| row.1 == status)?.0)
}

/// Returns the type and the retry behavior of a handler error; `None` for any other failure.
#[must_use]
pub fn handler_info(failure: &Failure) -> Option<&NexusHandlerFailureInfo> {
    match &failure.failure_info {
        Some(FailureInfo::NexusHandlerFailureInfo(info)) => Some(info),
        _ => None,
    }
}

/// Returns whether a call is tried again after this error. Unknown types of handler errors are.
#[must_use]
pub fn is_retryable(failure: &Failure) -> bool {
    match &failure.failure_info {
        Some(FailureInfo::NexusHandlerFailureInfo(info)) => overridden(info).unwrap_or_else(|| {
            let known = HANDLER_ERRORS.iter().find(|row| row.0 == info.r#type);
            known.is_none_or(|row| row.2)
        }),
        Some(FailureInfo::ApplicationFailureInfo(info)) => !info.non_retryable,
        Some(FailureInfo::ServerFailureInfo(info)) => !info.non_retryable,
        _ => true,
    }
}

/// Returns what a handler error says about retries in place of its type.
pub(crate) fn overridden(info: &NexusHandlerFailureInfo) -> Option<bool> {
    match info.retry_behavior() {
        Behavior::Unspecified => None,
        Behavior::Retryable => Some(true),
        Behavior::NonRetryable => Some(false),
    }
}

pub(crate) fn handler_failure_info(error_type: &str, retryable: Option<bool>) -> FailureInfo {
    let behavior = match retryable {
        None => Behavior::Unspecified,
        Some(true) => Behavior::Retryable,
        Some(false) => Behavior::NonRetryable,
    };
    FailureInfo::NexusHandlerFailureInfo(NexusHandlerFailureInfo {
        r#type: error_type.to_owned(),
        retry_behavior: behavior as i32,
    })
}

/// Returns a handler error of the server's own, such as `NOT_FOUND`.
#[must_use]
pub fn handler_error(error_type: &str, message: impl Into<String>) -> Failure {
    Failure {
        message: message.into(),
        failure_info: Some(handler_failure_info(error_type, None)),
        ..Failure::default()
    }
}

/// Returns the failure of a call that got no usable answer, such as `request timed out`.
#[must_use]
pub fn call_error(message: impl Into<String>, retryable: bool) -> Failure {
    Failure {
        message: message.into(),
        failure_info: Some(application("CallError", !retryable, None)),
        ..Failure::default()
    }
}

fn application(name: &str, non_retryable: bool, details: Option<Payloads>) -> FailureInfo {
    FailureInfo::ApplicationFailureInfo(ApplicationFailureInfo {
        r#type: name.to_owned(),
        non_retryable,
        details,
        ..ApplicationFailureInfo::default()
    })
}

/// Converts the old form of a handler error. Its text is in the cause.
#[must_use]
pub fn from_handler_error(error: &HandlerError) -> Failure {
    let info = NexusHandlerFailureInfo {
        r#type: error.error_type.clone(),
        retry_behavior: error.retry_behavior,
    };
    cut(Failure {
        cause: error.failure.as_ref().map(from_nexus).map(Box::new),
        failure_info: Some(FailureInfo::NexusHandlerFailureInfo(info)),
        ..Failure::default()
    })
}

/// Converts the old form of an operation error. See [`is_canceled`] for its state.
#[must_use]
pub fn from_operation_error(error: &UnsuccessfulOperationError) -> Failure {
    let failure = error.failure.clone().unwrap_or_default();
    unsuccessful(&failure, error.operation_state == "canceled")
}

/// Returns whether the failure of an operation says that it was canceled.
#[must_use]
pub fn is_canceled(failure: &Failure) -> bool {
    matches!(
        failure.failure_info,
        Some(FailureInfo::CanceledFailureInfo(_))
    )
}

/// Returns why an operation failed or was canceled. The result's kind agrees with `canceled`.
pub(crate) fn unsuccessful(failure: &NexusFailure, canceled: bool) -> Failure {
    let is_wrapper = failure.metadata.get(UNWRAP).is_some_and(|it| it == "true");
    let wrapped = failure.cause.as_deref().filter(|_| is_wrapper);
    let failure = from_nexus(wrapped.unwrap_or(failure));
    match (canceled, is_canceled(&failure)) {
        (true, false) => Failure {
            failure_info: Some(canceled_info()),
            ..failure
        },
        (false, true) => cut(Failure {
            message: failure.message.clone(),
            failure_info: Some(application("OperationError", true, None)),
            cause: Some(Box::new(failure)),
            ..Failure::default()
        }),
        (true, true) | (false, false) => failure,
    }
}

fn canceled_info() -> FailureInfo {
    FailureInfo::CanceledFailureInfo(CanceledFailureInfo::default())
}

/// Wraps the failure of an operation, for a caller that knows Temporal's failures.
pub(crate) fn operation_error(cause: NexusFailure, state: &str) -> NexusFailure {
    let metadata = [(TYPE, OPERATION_ERROR), (UNWRAP, "true")];
    NexusFailure {
        message: "operation error".to_owned(),
        metadata: metadata.map(|(key, it)| (key.into(), it.into())).into(),
        details: format!(r#"{{"state":"{state}"}}"#).into(),
        cause: Some(Box::new(cause)),
        ..NexusFailure::default()
    }
}

/// Returns the state in a failure that is marked as an operation error.
pub(crate) fn state_of(failure: &NexusFailure) -> Option<String> {
    let is_marked = failure.metadata.get(TYPE)? == OPERATION_ERROR;
    detail(failure, "state").filter(|_| is_marked)?.string()
}

fn detail<'a>(failure: &'a NexusFailure, name: &str) -> Option<Json<'a>> {
    let mut members = Json::parse(&failure.details).ok()?.members()?;
    let is_named = |key: Json<'_>| key.string().is_some_and(|it| it.eq_ignore_ascii_case(name));
    Some(members.find(|(key, _)| is_named(*key))?.1)
}

/// Returns the Nexus form of a failure, from which [`from_nexus`] restores it.
#[must_use]
pub fn to_nexus(failure: &Failure) -> NexusFailure {
    write(&cut(failure.clone()), true)
}

/// Older readers find causes only in the details. So the first details repeat the chain.
fn write(failure: &Failure, repeats_causes: bool) -> NexusFailure {
    let (name, details) = match handler_info(failure) {
        Some(info) => {
            let mut details = Map::new();
            details.insert(TYPE.into(), info.r#type.clone().into());
            details.extend(overridden(info).map(|it| ("retryableOverride".into(), it.into())));
            details.extend(failure.encoded_attributes.as_ref().map(|attributes| {
                let text = BASE64_URL_SAFE_NO_PAD.encode(text_of(attributes));
                ("encodedAttributes".into(), text.into())
            }));
            let details = Value::Object(details).to_string();
            (HANDLER_ERROR, details.into_bytes())
        }
        None => {
            let rest = Failure {
                source: failure.source.clone(),
                encoded_attributes: failure.encoded_attributes.clone(),
                failure_info: failure.failure_info.clone(),
                cause: failure.cause.as_ref().filter(|_| repeats_causes).cloned(),
                ..Failure::default()
            };
            (TEMPORAL, text_of(&rest))
        }
    };
    let repeats_causes = repeats_causes && name == HANDLER_ERROR;
    let cause = failure.cause.as_ref();
    NexusFailure {
        message: failure.message.clone(),
        stack_trace: failure.stack_trace.clone(),
        metadata: [(TYPE.to_owned(), name.to_owned())].into(),
        details: details.into(),
        cause: cause.map(|cause| Box::new(write(cause, repeats_causes))),
    }
}

/// A duration out of range has no JSON form. Its failure keeps only message, stack and causes.
fn text_of<M: Message + Name>(message: &M) -> Vec<u8> {
    let text = to_text(&M::full_name(), &message.encode_to_vec(), Form::Long);
    text.unwrap_or_else(|_| b"{}".to_vec())
}

fn message_of<M: Message + Name + Default>(text: &[u8]) -> Option<M> {
    M::decode(Bytes::from(from_text(&M::full_name(), text)?)).ok()
}

/// Returns Temporal's form of a failure. Details that cannot be read are kept as a payload.
#[must_use]
pub fn from_nexus(failure: &NexusFailure) -> Failure {
    let chain = std::iter::successors(Some(failure), |it| it.cause.as_deref());
    let chain: Vec<_> = chain.take(FAILURES_MAX).collect();
    let converted = chain.into_iter().rev().fold(None, |cause, failure| {
        let mut read = read_known(failure).unwrap_or_else(|| read_foreign(failure));
        read.message.clone_from(&failure.message);
        read.stack_trace.clone_from(&failure.stack_trace);
        read.cause = Option::map(cause, Box::new).or(read.cause);
        Some(read)
    });
    cut(converted.unwrap_or_default())
}

fn read_known(failure: &NexusFailure) -> Option<Failure> {
    let text = |name| detail(failure, name).and_then(Json::string);
    let info = match failure.metadata.get(TYPE)?.as_str() {
        TEMPORAL => return message_of(&failure.details),
        OPERATION_ERROR if text("state")? == "canceled" => canceled_info(),
        OPERATION_ERROR => application("OperationError", true, None),
        HANDLER_ERROR => {
            let retryable = detail(failure, "retryableOverride");
            let retryable = retryable.and_then(|it| it.text().parse().ok());
            handler_failure_info(&text(TYPE)?, retryable)
        }
        _ => return None,
    };
    let attributes = text("encodedAttributes");
    let attributes = attributes.and_then(|it| BASE64_URL_SAFE_NO_PAD.decode(it).ok());
    Some(Failure {
        failure_info: Some(info),
        encoded_attributes: attributes.and_then(|text| message_of(&text)),
        ..Failure::default()
    })
}

fn read_foreign(failure: &NexusFailure) -> Failure {
    if failure.metadata.is_empty() && failure.details.is_empty() {
        return Failure::default();
    }
    let payloads = vec![Payload {
        metadata: [("encoding".to_owned(), Bytes::from_static(b"json/plain"))].into(),
        data: json::particulars(failure).into(),
        ..Payload::default()
    }];
    let details = Some(Payloads { payloads });
    Failure {
        failure_info: Some(application("NexusFailure", false, details)),
        ..Failure::default()
    }
}

pub(crate) fn cut(mut failure: Failure) -> Failure {
    let mut rest = &mut failure.cause;
    for _ in 1..FAILURES_MAX {
        match rest {
            Some(cause) => rest = &mut cause.cause,
            None => return failure,
        }
    }
    *rest = None;
    failure
}
