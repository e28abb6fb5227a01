//! Failures of Nexus operations and of their handlers.

use super::{Failure, FailureKind};
use steadfast_proto::temporal::enums::v1::NexusHandlerErrorRetryBehavior as RetryBehavior;
use steadfast_proto::temporal::failure::v1 as wire;

/// The Nexus operation that failed.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct NexusOperationFailure {
    /// The name of the endpoint.
    pub endpoint: String,
    /// The name of the service.
    pub service: String,
    /// The name of the operation.
    pub operation: String,
    /// The handler's token; empty if the operation never started.
    pub operation_token: String,
    /// The id of the event that scheduled the operation.
    pub scheduled_event_id: i64,
}

impl NexusOperationFailure {
    #[expect(deprecated, reason = "older SDKs read the token from `operation_id`")]
    pub(super) fn to_wire(&self) -> wire::NexusOperationFailureInfo {
        wire::NexusOperationFailureInfo {
            scheduled_event_id: self.scheduled_event_id,
            endpoint: self.endpoint.clone(),
            service: self.service.clone(),
            operation: self.operation.clone(),
            operation_id: self.operation_token.clone(),
            operation_token: self.operation_token.clone(),
        }
    }

    pub(super) fn from_wire(info: wire::NexusOperationFailureInfo) -> Self {
        Self {
            endpoint: info.endpoint,
            service: info.service,
            operation: info.operation,
            operation_token: info.operation_token,
            scheduled_event_id: info.scheduled_event_id,
        }
    }
}

/// Why a handler could not serve a request.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct HandlerError {
    /// The type, which decides whether the server retries the request.
    pub error_type: HandlerErrorType,
    /// Overrides the rule of the type.
    pub retryable: Option<bool>,
}

/// The types of handler errors.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum HandlerErrorType {
    /// The request is invalid. Not retried.
    BadRequest,
    /// The caller has no valid credentials. Not retried.
    Unauthenticated,
    /// The caller may not do this. Not retried.
    Unauthorized,
    /// The service, the operation or its subject does not exist. Not retried.
    NotFound,
    /// The request conflicts with the handler's state. Not retried.
    Conflict,
    /// The handler does not support the request. Not retried.
    NotImplemented,
    /// The handler gave up waiting for the request. Retried.
    RequestTimeout,
    /// A quota is used up. Retried.
    ResourceExhausted,
    /// The handler failed. Retried.
    Internal,
    /// The handler cannot serve now. Retried.
    Unavailable,
    /// A service behind the handler did not answer in time. Retried.
    UpstreamTimeout,
    /// A type that this SDK does not know. Retried.
    Other(String),
}

/// The known types, with their names and whether the server retries them.
const TYPES: [(HandlerErrorType, &str, bool); 11] = [
    (HandlerErrorType::BadRequest, "BAD_REQUEST", false),
    (HandlerErrorType::Unauthenticated, "UNAUTHENTICATED", false),
    (HandlerErrorType::Unauthorized, "UNAUTHORIZED", false),
    (HandlerErrorType::NotFound, "NOT_FOUND", false),
    (HandlerErrorType::Conflict, "CONFLICT", false),
    (HandlerErrorType::NotImplemented, "NOT_IMPLEMENTED", false),
    (HandlerErrorType::RequestTimeout, "REQUEST_TIMEOUT", true),
    (
        HandlerErrorType::ResourceExhausted,
        "RESOURCE_EXHAUSTED",
        true,
    ),
    (HandlerErrorType::Internal, "INTERNAL", true),
    (HandlerErrorType::Unavailable, "UNAVAILABLE", true),
    (HandlerErrorType::UpstreamTimeout, "UPSTREAM_TIMEOUT", true),
];

impl HandlerErrorType {
    /// Returns the name that Nexus uses, such as `BAD_REQUEST`.
    pub fn name(&self) -> &str {
        if let Self::Other(name) = self {
            return name;
        }
        let known = TYPES.into_iter().find(|(known, ..)| known == self);
        known.map_or("", |(_, name, _)| name)
    }

    fn of_name(name: &str) -> Self {
        let known = TYPES.into_iter().find(|(_, known, _)| *known == name);
        known.map_or_else(|| Self::Other(name.to_owned()), |(known, ..)| known)
    }
}

impl HandlerError {
    /// Returns whether the server retries the request.
    pub fn is_retryable(&self) -> bool {
        let mut types = TYPES.into_iter();
        let by_type = types.all(|(known, _, retried)| retried || known != self.error_type);
        self.retryable.unwrap_or(by_type)
    }

    pub(crate) fn to_wire(&self) -> wire::NexusHandlerFailureInfo {
        let retry_behavior = match self.retryable {
            None => RetryBehavior::Unspecified,
            Some(true) => RetryBehavior::Retryable,
            Some(false) => RetryBehavior::NonRetryable,
        };
        wire::NexusHandlerFailureInfo {
            r#type: self.error_type.name().to_owned(),
            retry_behavior: retry_behavior as i32,
        }
    }

    pub(super) fn from_wire(info: &wire::NexusHandlerFailureInfo) -> Self {
        let retryable = match info.retry_behavior() {
            RetryBehavior::Unspecified => None,
            RetryBehavior::Retryable => Some(true),
            RetryBehavior::NonRetryable => Some(false),
        };
        Self {
            error_type: HandlerErrorType::of_name(&info.r#type),
            retryable,
        }
    }
}

impl Failure {
    /// Creates the error of a Nexus handler. Its type decides whether the server retries the request.
    pub fn handler(error_type: HandlerErrorType, message: impl Into<String>) -> Self {
        Self::handler_with(error_type, None, message)
    }

    /// As [`Failure::handler`]. `retryable` overrides the rule of the type.
    pub fn handler_with(
        error_type: HandlerErrorType,
        retryable: Option<bool>,
        message: impl Into<String>,
    ) -> Self {
        let error = HandlerError {
            error_type,
            retryable,
        };
        Self::new(message, FailureKind::NexusHandler(error))
    }

    /// Returns the handler error that this failure is, or that caused it.
    pub fn handler_error(&self) -> Option<&HandlerError> {
        if let FailureKind::NexusHandler(error) = self.kind() {
            return Some(error);
        }
        self.cause()?.handler_error()
    }
}
