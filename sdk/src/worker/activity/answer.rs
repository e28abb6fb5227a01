//! Sends the results of activities to the server.

use super::{ActivityContext, CancelReason};
use crate::client::{is_transient, too_long};
use crate::failure::{Failure, FailureKind, Result};
use crate::worker::{Inner, TaskAnswer};
use prost::Message;
use std::time::Duration;
use steadfast_proto::temporal::common::v1::{Payload, Payloads};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Code;

/// The worker retries an answer for at most this long.
const ANSWER_LIMIT: Duration = Duration::from_secs(300);

/// Sends the result of a task. If the server no longer knows the task, drops the result.
pub(super) async fn answer(
    worker: &Inner,
    context: &ActivityContext,
    result: Result<Option<Payload>>,
) {
    if !worker
        .may_answer(TaskAnswer::Activity(context.info()))
        .await
    {
        return;
    }
    let limit = match context.info().start_to_close_timeout {
        Duration::ZERO => ANSWER_LIMIT,
        limit => limit.min(ANSWER_LIMIT),
    };
    let sent = match result {
        Ok(result) => completed(worker, context, result, limit).await,
        Err(failure) if is_cancellation(context, &failure) => {
            canceled(worker, context, &failure, limit).await
        }
        Err(failure) => failed(worker, context, &convert_failure(context, failure), limit).await,
    };
    let info = context.info();
    match sent {
        Ok(()) => {}
        Err(status) if status.code() == Code::NotFound => {
            tracing::debug!(
                activity_type = info.activity_type,
                "the answer came too late"
            );
        }
        Err(status) if is_transient(&status) => tracing::warn!(
            activity_type = info.activity_type, %status,
            "the server did not take the answer in time; it will give the activity out again"
        ),
        Err(status) => tracing::warn!(
            activity_type = info.activity_type, %status, "the server refused the answer"
        ),
    }
}

fn is_cancellation(context: &ActivityContext, failure: &Failure) -> bool {
    let asked = context.cancel_reason() == Some(CancelReason::Requested);
    asked && matches!(failure.kind(), FailureKind::Canceled { .. })
}

/// Converts a failure for the server, which accepts only application failures. An activity that ended because
/// of a pause, a reset or the worker's shutdown gets a retryable failure.
fn convert_failure(context: &ActivityContext, failure: Failure) -> Failure {
    let was_canceled = matches!(failure.kind(), FailureKind::Canceled { .. });
    match context.cancel_reason() {
        Some(CancelReason::WorkerShutdown) if was_canceled => {
            Failure::application("WorkerShutdown", "the activity ended with its worker")
        }
        Some(CancelReason::Paused) if was_canceled => {
            Failure::application("ActivityPause", "the activity was paused")
        }
        Some(CancelReason::Reset) if was_canceled => {
            Failure::application("ActivityReset", "the activity was reset")
        }
        Some(_) | None => failure.into_application(),
    }
}

async fn completed(
    worker: &Inner,
    context: &ActivityContext,
    result: Option<Payload>,
    limit: Duration,
) -> std::result::Result<(), tonic::Status> {
    let client = &worker.client;
    #[expect(deprecated, reason = "Temporal's SDKs send the build id here, too")]
    let mut request = wire::RespondActivityTaskCompletedRequest {
        worker_version: worker.version_stamp(),
        deployment_options: worker.deployment_options(),
        task_token: context.info().task_token.clone(),
        result: result.map(|payload| Payloads {
            payloads: vec![payload],
        }),
        identity: client.raw().identity().to_string(),
        namespace: client.raw().namespace().to_string(),
        ..Default::default()
    };
    if let Err(error) = client.data_converter().encode(&mut request).await {
        let failure = Failure::application("CodecError", error.to_string());
        return failed(worker, context, &failure, limit).await;
    }
    let sent = client.raw().call_with_retries(limit, |mut service| {
        let request = request.clone();
        async move { service.respond_activity_task_completed(request).await }
    });
    let Err(status) = sent.await else {
        return Ok(());
    };
    let Some(message) = too_long(&status, "the result", request.encoded_len()) else {
        return Err(status);
    };
    let failure = Failure::non_retryable("ResultTooLarge", message);
    failed(worker, context, &failure, limit).await
}

async fn failed(
    worker: &Inner,
    context: &ActivityContext,
    failure: &Failure,
    limit: Duration,
) -> std::result::Result<(), tonic::Status> {
    let client = &worker.client;
    let data = client.data_converter();
    // The last heartbeat may not have reached the server, so send its details with the failure.
    let last = context.shared.details.lock().take();
    let last = last.or_else(|| context.shared.unanswered.lock().take());
    #[expect(deprecated, reason = "Temporal's SDKs send the build id here, too")]
    let mut request = wire::RespondActivityTaskFailedRequest {
        worker_version: worker.version_stamp(),
        deployment_options: worker.deployment_options(),
        task_token: context.info().task_token.clone(),
        failure: Some(data.to_wire(failure)),
        identity: client.raw().identity().to_string(),
        namespace: client.raw().namespace().to_string(),
        last_heartbeat_details: last.map(|payloads| Payloads { payloads }),
        ..Default::default()
    };
    if let Err(error) = data.encode(&mut request).await {
        // The server must learn of the failure, even without its details.
        tracing::warn!(%error, "a failure cannot be encoded; its details are left out");
        let bare = Failure::application(failure.error_type().unwrap_or_default(), "");
        request.failure = Some(data.to_wire(&bare));
        request.last_heartbeat_details = None;
    }
    let sent = client.raw().call_with_retries(limit, |mut service| {
        let request = request.clone();
        async move { service.respond_activity_task_failed(request).await }
    });
    let Err(status) = sent.await else {
        return Ok(());
    };
    let Some(message) = too_long(&status, "the failure", request.encoded_len()) else {
        return Err(status);
    };
    let short = Failure::application(failure.error_type().unwrap_or_default(), message);
    request.failure = Some(data.to_wire(&short));
    request.last_heartbeat_details = None;
    let sent = client.raw().call_with_retries(limit, |mut service| {
        let request = request.clone();
        async move { service.respond_activity_task_failed(request).await }
    });
    sent.await.map(drop)
}

async fn canceled(
    worker: &Inner,
    context: &ActivityContext,
    failure: &Failure,
    limit: Duration,
) -> std::result::Result<(), tonic::Status> {
    let details = match failure.kind() {
        FailureKind::Canceled { details } if !details.is_empty() => Some(Payloads {
            payloads: details.clone(),
        }),
        _ => None,
    };
    let client = &worker.client;
    #[expect(deprecated, reason = "Temporal's SDKs send the build id here, too")]
    let mut request = wire::RespondActivityTaskCanceledRequest {
        worker_version: worker.version_stamp(),
        deployment_options: worker.deployment_options(),
        task_token: context.info().task_token.clone(),
        details,
        identity: client.raw().identity().to_string(),
        namespace: client.raw().namespace().to_string(),
        ..Default::default()
    };
    if client.data_converter().encode(&mut request).await.is_err() {
        request.details = None;
    }
    let sent = client.raw().call_with_retries(limit, |mut service| {
        let request = request.clone();
        async move { service.respond_activity_task_canceled(request).await }
    });
    sent.await.map(drop)
}
