//! The answers to starts, cancellations and completions.

use crate::content;
use crate::failure::{self, call_error, handler_error, handler_info};
use crate::message::{Message, OPERATION_STATE};
use serde_json::json;
use steadfast_gateway::Json;
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::nexus::v1::start_operation_response::{Async, Sync, Variant};
use steadfast_proto::temporal::nexus::v1::{
    Failure as NexusFailure, Response, StartOperationResponse, response,
};
use tonic::{Code, Status};

const RETRYABLE: &str = "nexus-request-retryable";
const FAILURE_SOURCE: &str = "temporal-nexus-failure-source";
/// The status of an operation that failed or was canceled.
const UNSUCCESSFUL: u16 = 424;

/// An HTTP answer. The status is a number, because 520 has no name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    pub status: u16,
    pub message: Message,
}

impl Answer {
    /// Returns an answer without a body.
    #[must_use]
    pub fn empty(status: u16) -> Self {
        let message = Message::default();
        Self { status, message }
    }

    /// Writes what a worker answered: its response, or its handler error.
    #[must_use]
    pub fn of_worker(answer: &Result<Response, Failure>, knows_failures: bool) -> Self {
        let mut answer = match answer.as_ref().map(|response| &response.variant) {
            Ok(Some(response::Variant::CancelOperation(_))) => return Self::empty(202),
            Ok(Some(response::Variant::StartOperation(StartOperationResponse {
                variant: Some(variant),
            }))) => Self::of_start(variant, knows_failures),
            Ok(_) => Self::of_error(&handler_error("INTERNAL", "empty outcome"), knows_failures),
            Err(failure) => Self::of_error(failure, knows_failures),
        };
        if answer.status >= 400 {
            answer.message.set_static(FAILURE_SOURCE, "worker");
        }
        answer
    }

    #[expect(deprecated, reason = "older workers answer in the old forms")]
    fn of_start(variant: &Variant, knows_failures: bool) -> Self {
        let (status, mut message, links) = match variant {
            Variant::SyncSuccess(it) => (200, content::write(it.payload.as_ref()), &it.links),
            Variant::AsyncSuccess(it) => {
                let token = match it.operation_token.as_str() {
                    "" => &it.operation_id,
                    token => token,
                };
                let info = json!({ "token": token, "state": "running" });
                (201, Message::of_json(info.to_string()), &it.links)
            }
            Variant::OperationError(it) => {
                let failure = it.failure.clone().unwrap_or_default();
                let canceled = it.operation_state == "canceled";
                return Self::unsuccessful(failure, canceled, knows_failures);
            }
            Variant::Failure(it) => {
                let canceled = failure::is_canceled(it);
                return Self::unsuccessful(failure::to_nexus(it), canceled, knows_failures);
            }
        };
        message.set_links(links);
        Self { status, message }
    }

    fn unsuccessful(cause: NexusFailure, canceled: bool, knows_failures: bool) -> Self {
        let state = if canceled { "canceled" } else { "failed" };
        let failure = match knows_failures {
            true => failure::operation_error(cause, state),
            false => cause,
        };
        let mut message = Message::of_json(failure::to_json(&failure));
        message.set_static(OPERATION_STATE, state);
        let status = UNSUCCESSFUL;
        Self { status, message }
    }

    /// Writes a handler error. An older caller gets only its cause, and the type as the status.
    #[must_use]
    pub fn of_error(error: &Failure, knows_failures: bool) -> Self {
        let cause = error.cause.as_deref().filter(|_| !knows_failures);
        let shown = failure::to_nexus(cause.unwrap_or(error));
        let mut message = Message::of_json(failure::to_json(&shown));
        let info = handler_info(error);
        if let Some(retryable) = info.and_then(failure::overridden) {
            message.set_static(RETRYABLE, if retryable { "true" } else { "false" });
        }
        let status = info.map_or(500, |info| failure::status_of(&info.r#type));
        Self { status, message }
    }

    /// Writes a refusal of the cluster itself.
    #[must_use]
    pub fn of_status(status: &Status) -> Self {
        let error_type = match status.code() {
            Code::InvalidArgument
            | Code::AlreadyExists
            | Code::FailedPrecondition
            | Code::OutOfRange => "BAD_REQUEST",
            Code::Unauthenticated => "UNAUTHENTICATED",
            Code::PermissionDenied => "UNAUTHORIZED",
            Code::NotFound => "NOT_FOUND",
            Code::ResourceExhausted => "RESOURCE_EXHAUSTED",
            Code::Unimplemented => "NOT_IMPLEMENTED",
            Code::Unavailable | Code::Aborted => "UNAVAILABLE",
            Code::DeadlineExceeded => "UPSTREAM_TIMEOUT",
            Code::Ok | Code::Cancelled | Code::Unknown | Code::Internal | Code::DataLoss => {
                "INTERNAL"
            }
        };
        Self::of_error(&handler_error(error_type, status.message()), true)
    }

    /// Reads the answer to a start. [`failure::is_retryable`] tells whether an error is final.
    pub fn read_start(&self) -> Result<StartOperationResponse, Box<Failure>> {
        let malformed = |why: String| Box::new(call_error(why, true));
        let variant = match self.status {
            200 => Variant::SyncSuccess(Sync {
                payload: Some(content::read(&self.message).map_err(malformed)?),
                links: self.message.links().map_err(malformed)?,
            }),
            201 => Variant::AsyncSuccess(Async {
                operation_token: self.read_token().map_err(malformed)?,
                links: self.message.links().map_err(malformed)?,
                ..Async::default()
            }),
            UNSUCCESSFUL => Variant::Failure(self.read_unsuccessful().map_err(malformed)?),
            _ => return Err(Box::new(self.read_error())),
        };
        let variant = Some(variant);
        Ok(StartOperationResponse { variant })
    }

    fn read_token(&self) -> Result<String, String> {
        let text = |name: &str| {
            let mut members = Json::parse(&self.message.body).ok()?.members()?;
            let (_, value) = members.find(|(key, _)| key.string().is_some_and(|it| it == name))?;
            value.string().filter(|it| !it.is_empty())
        };
        if text("state").is_none_or(|state| state != "running") {
            return Err("invalid operation state in response info".to_owned());
        }
        // Older handlers call the token an id.
        let token = text("token").or_else(|| text("id"));
        token.ok_or_else(|| "empty operation token in response".to_owned())
    }

    fn read_unsuccessful(&self) -> Result<Failure, String> {
        let failure = self.message.failure();
        let failure = failure.ok_or("failed to read Failure from response body")?;
        let state = failure::state_of(&failure);
        match state
            .as_deref()
            .unwrap_or(self.message.header(OPERATION_STATE))
        {
            "failed" => Ok(failure::unsuccessful(&failure, false)),
            "canceled" => Ok(failure::unsuccessful(&failure, true)),
            other => Err(format!("invalid operation state header: {other:.100}")),
        }
    }

    /// Reads an answer with an unexpected status. A redirect is such an error, too.
    #[must_use]
    pub fn read_error(&self) -> Failure {
        let sent = self.message.failure().map(|it| failure::from_nexus(&it));
        match (sent, failure::type_of_status(self.status)) {
            (Some(sent), _) if handler_info(&sent).is_some() => sent,
            (sent, Some(error_type)) => {
                let retryable = self.message.header(RETRYABLE).to_ascii_lowercase();
                let info = failure::handler_failure_info(error_type, retryable.parse().ok());
                failure::cut(Failure {
                    failure_info: Some(info),
                    cause: sent.map(Box::new),
                    ..Failure::default()
                })
            }
            (sent, None) => {
                let text = sent.map(|sent| format!(": {}", sent.message));
                let (status, text) = (self.status, text.unwrap_or_default());
                call_error(format!("unexpected response status: {status}{text}"), true)
            }
        }
    }
}
