//! The requests that start and cancel an operation.

use crate::address::glob;
use crate::message::{
    CALLBACK_PREFIX, CONTENT_PREFIX, FAILURE_SUPPORT, Message, OPERATION_TOKEN, REQUEST_ID,
    is_of_connection, parse_duration,
};
use crate::route::Operation;
use crate::{content, parameter};
use steadfast_proto::temporal::nexus::v1::request::{Capabilities, Variant};
use steadfast_proto::temporal::nexus::v1::{
    CancelOperationRequest, Request, StartOperationRequest,
};

/// Workers never get these headers. A cookie may hold the key with which a user visits the page.
const HIDDEN: [&str; 7] = [
    "accept-encoding",
    "content-*",
    "cookie",
    "nexus-callback-*",
    FAILURE_SUPPORT,
    "x-forwarded-for",
    "xdc-redirection*",
];

/// Reads a request for a worker. `hidden` has patterns of more headers that the worker does not get.
/// The request id stays empty if the caller sent none.
pub fn read(
    operation: &Operation,
    message: &Message,
    hidden: &[String],
) -> Result<Request, String> {
    let timeout = message.header("operation-timeout");
    if !timeout.is_empty() && parse_duration(timeout).is_none() {
        return Err("invalid operation timeout header".to_owned());
    }
    let is_shown = |name: &str| {
        !is_of_connection(name)
            && !HIDDEN.iter().any(|pattern| glob(pattern, name))
            && !hidden.iter().any(|it| glob(&it.to_ascii_lowercase(), name))
    };
    let header = message.first_values().filter(|(name, _)| is_shown(name));
    let variant = match operation.is_cancel {
        true => Variant::CancelOperation(read_cancel(operation, message)?),
        false => Variant::StartOperation(read_start(operation, message)?),
    };
    Ok(Request {
        header: header.map(|(name, it)| (name.into(), it.into())).collect(),
        capabilities: Some(Capabilities {
            temporal_failure_responses: knows_failures(message),
        }),
        variant: Some(variant),
        ..Request::default()
    })
}

/// Returns whether the sender of a request understands whole failures of Temporal.
#[must_use]
pub fn knows_failures(request: &Message) -> bool {
    request.header(FAILURE_SUPPORT) == "true"
}

fn read_start(operation: &Operation, message: &Message) -> Result<StartOperationRequest, String> {
    let of_callback = message.first_values().filter_map(|(name, value)| {
        Some((name.strip_prefix(CALLBACK_PREFIX)?.into(), value.into()))
    });
    Ok(StartOperationRequest {
        service: operation.service.clone(),
        operation: operation.name.clone(),
        request_id: message.header(REQUEST_ID).to_owned(),
        callback: parameter(&operation.query, "callback").unwrap_or_default(),
        payload: Some(content::read(message)?),
        callback_header: of_callback.collect(),
        links: message.links()?,
    })
}

#[expect(deprecated, reason = "older workers read the token there")]
fn read_cancel(operation: &Operation, message: &Message) -> Result<CancelOperationRequest, String> {
    let token = match message.header(OPERATION_TOKEN) {
        "" => parameter(&operation.query, "token").filter(|token| !token.is_empty()),
        token => Some(token.to_owned()),
    };
    let token = token.ok_or("missing operation token")?;
    Ok(CancelOperationRequest {
        service: operation.service.clone(),
        operation: operation.name.clone(),
        operation_id: token.clone(),
        operation_token: token,
    })
}

/// Writes the headers and the body. Users' headers cannot replace those of the protocol.
pub fn write(request: &Request) -> Result<Message, String> {
    let mut message = match &request.variant {
        Some(Variant::StartOperation(start)) => content::write(start.payload.as_ref()),
        Some(Variant::CancelOperation(_)) | None => Message::default(),
    };
    for (name, value) in &request.header {
        if !name.to_ascii_lowercase().starts_with(CONTENT_PREFIX) {
            message.set(name, value)?;
        }
    }
    match &request.variant {
        Some(Variant::StartOperation(start)) => {
            for (name, value) in &start.callback_header {
                message.set(&format!("{CALLBACK_PREFIX}{name}"), value)?;
            }
            message.set(REQUEST_ID, &start.request_id)?;
            message.set_links(&start.links);
        }
        Some(Variant::CancelOperation(cancel)) => {
            message.set(OPERATION_TOKEN, &cancel.operation_token)?;
        }
        None => return Err("the request is empty".to_owned()),
    }
    message.set_static(FAILURE_SUPPORT, "true");
    Ok(message)
}
