//! Sends the outcome of a Nexus task to the server.

use crate::client::{Client, too_long};
use crate::codec::CodecError;
use crate::converter::{Converter, DataConverter, Proto};
use crate::failure::{Failure, FailureKind, HandlerErrorType};
use prost::{Message, Name};
use std::time::Duration;
use steadfast_proto::temporal::common::v1::Payload;
use steadfast_proto::temporal::failure::v1 as failure;
use steadfast_proto::temporal::nexus::v1 as nexus;
use steadfast_proto::temporal::nexus::v1::start_operation_response::{self as start, Variant};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Code, Status};

/// The worker retries an answer for this long. By then the server has given the request up.
const ANSWER_LIMIT: Duration = Duration::from_secs(10);

/// How a Nexus task ended.
#[derive(Debug)]
pub(super) enum Outcome {
    Completed(Payload),
    Running {
        token: String,
        link: nexus::Link,
    },
    CancelAccepted,
    /// The operation has failed or was cancelled, for good.
    Unsuccessful(Failure),
    /// A failure of the kind `NexusHandler`.
    HandlerError(Failure),
}

impl Outcome {
    pub(super) fn of_failure(failure: Failure) -> Self {
        let kind = failure.kind();
        if matches!(kind, FailureKind::NexusHandler(_)) {
            return Self::HandlerError(failure);
        }
        let is_final = matches!(kind, FailureKind::Application(error) if error.non_retryable);
        if is_final || matches!(kind, FailureKind::Canceled { .. }) {
            return Self::Unsuccessful(failure);
        }
        let error = Failure::handler(HandlerErrorType::Internal, "the handler failed");
        Self::HandlerError(error.with_cause(failure))
    }

    /// Logs a failure, and returns its reason for the metrics.
    pub(super) fn log_failure(&self) -> Option<String> {
        match self {
            Self::Completed(_) | Self::Running { .. } | Self::CancelAccepted => None,
            Self::Unsuccessful(failure) => {
                tracing::debug!(%failure, "a Nexus operation ended without a result");
                Some(format!("operation_{}", state_of(failure)))
            }
            Self::HandlerError(failure) => {
                tracing::warn!(%failure, "a Nexus handler failed");
                let error = failure.handler_error()?;
                Some(format!("handler_error_{}", error.error_type.name()))
            }
        }
    }
}

fn state_of(failure: &Failure) -> &'static str {
    match failure.is_canceled() {
        true => "canceled",
        false => "failed",
    }
}

/// An outcome in the server's messages.
#[derive(Debug)]
enum Answer {
    Completed(Box<wire::RespondNexusTaskCompletedRequest>),
    Failed(Box<wire::RespondNexusTaskFailedRequest>),
}

/// Sends an outcome. `full_failures` says whether the caller understands Temporal's own failures.
pub(super) async fn send(
    client: &Client,
    task: &wire::PollNexusTaskQueueResponse,
    mut outcome: Outcome,
    full_failures: bool,
) {
    // If the outcome cannot be encoded or is too long, the second request reports that.
    for _ in 0..2 {
        let (retryable, why) = match answer(client.data_converter(), outcome, full_failures).await {
            Err(error) => (true, error.to_string()),
            Ok(answer) => match respond(client, task, answer).await {
                Ok(()) => return,
                Err((status, _)) if status.code() == Code::NotFound => {
                    return tracing::debug!("the answer to a Nexus task came too late");
                }
                Err((status, bytes)) => match too_long(&status, "the answer", bytes) {
                    Some(why) => (false, why),
                    None => return tracing::warn!(%status, "the server refused a Nexus answer"),
                },
            },
        };
        tracing::warn!(why, "the answer to a Nexus task cannot be sent");
        let error = Failure::handler_with(HandlerErrorType::Internal, Some(retryable), why);
        outcome = Outcome::HandlerError(error);
    }
}

/// Returns the status of a refusal together with the size of the request.
async fn respond(
    client: &Client,
    task: &wire::PollNexusTaskQueueResponse,
    answer: Answer,
) -> Result<(), (Status, usize)> {
    macro_rules! call {
        ($rpc:ident, $request:ident) => {{
            $request.namespace = client.namespace().to_owned();
            $request.identity = client.identity().to_owned();
            $request.task_token = task.task_token.clone();
            $request.poller_group_id = task.poller_group_id.clone();
            let sent = client.raw().call_with_retries(ANSWER_LIMIT, |mut service| {
                let request = (*$request).clone();
                async move { service.$rpc(request).await }
            });
            let sent = sent.await.map(drop);
            sent.map_err(|status| (status, $request.encoded_len()))
        }};
    }
    match answer {
        Answer::Completed(mut request) => call!(respond_nexus_task_completed, request),
        Answer::Failed(mut request) => call!(respond_nexus_task_failed, request),
    }
}

#[expect(deprecated, reason = "older callers understand only the older forms")]
async fn answer(
    data: &DataConverter,
    outcome: Outcome,
    full_failures: bool,
) -> Result<Answer, CodecError> {
    let variant = match outcome {
        Outcome::Completed(mut result) => {
            data.encode(&mut result).await?;
            Variant::SyncSuccess(start::Sync {
                payload: Some(result),
                links: Vec::new(),
            })
        }
        Outcome::Running { token, link } => Variant::AsyncSuccess(start::Async {
            operation_id: token.clone(),
            operation_token: token,
            links: vec![link],
        }),
        Outcome::Unsuccessful(failure) => match (encoded(data, &failure).await?, full_failures) {
            (written, true) => Variant::Failure(written),
            (written, false) => Variant::OperationError(nexus::UnsuccessfulOperationError {
                operation_state: state_of(&failure).to_owned(),
                failure: Some(older_form(written)?),
            }),
        },
        Outcome::CancelAccepted => {
            let accepted = nexus::CancelOperationResponse {};
            return Ok(completed(nexus::response::Variant::CancelOperation(
                accepted,
            )));
        }
        Outcome::HandlerError(failure) => {
            let mut request = wire::RespondNexusTaskFailedRequest::default();
            match failure.handler_error().filter(|_| !full_failures) {
                None => request.failure = Some(encoded(data, &failure).await?),
                Some(error) => {
                    // The older form has no place for the message of the handler error itself.
                    let own = || Failure::application("", failure.message());
                    let cause = failure.cause().cloned().unwrap_or_else(own);
                    let info = error.to_wire();
                    request.error = Some(nexus::HandlerError {
                        error_type: info.r#type,
                        retry_behavior: info.retry_behavior,
                        failure: Some(older_form(encoded(data, &cause).await?)?),
                    });
                }
            }
            return Ok(Answer::Failed(Box::new(request)));
        }
    };
    let variant = Some(variant);
    let started = nexus::StartOperationResponse { variant };
    Ok(completed(nexus::response::Variant::StartOperation(started)))
}

fn completed(variant: nexus::response::Variant) -> Answer {
    let variant = Some(variant);
    Answer::Completed(Box::new(wire::RespondNexusTaskCompletedRequest {
        response: Some(nexus::Response { variant }),
        ..Default::default()
    }))
}

async fn encoded(data: &DataConverter, failure: &Failure) -> Result<failure::Failure, CodecError> {
    let mut written = data.to_wire(failure);
    data.encode(&mut written).await?;
    Ok(written)
}

/// Wraps a failure in one of Nexus: the message stands outside, and the rest is JSON in the details.
fn older_form(mut failure: failure::Failure) -> Result<nexus::Failure, CodecError> {
    let message = std::mem::take(&mut failure.message);
    let json = Converter::default().to_payload(&Proto(failure));
    Ok(nexus::Failure {
        message,
        metadata: [("type".to_owned(), failure::Failure::full_name())].into(),
        details: json.map_err(CodecError::new)?.data,
        ..Default::default()
    })
}
