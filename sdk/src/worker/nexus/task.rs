//! One Nexus task: a request to start or to cancel an operation.

use super::answer::{self, Outcome};
use crate::failure::{Failure, HandlerErrorType, Result};
use crate::nexus::{NexusContext, Progress, RequestInfo, handler_error_of, timeout, token};
use crate::worker::Inner;
use crate::worker::meter::between;
use crate::worker::slots::Slot;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use steadfast_proto::temporal::nexus::v1 as nexus;
use steadfast_proto::temporal::nexus::v1::request::Variant;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::time::{Instant, timeout_at};
use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument;

/// Limits a request whose header names no time-out or a longer one. No server waits longer for an answer.
const REQUEST_LIMIT: Duration = Duration::from_secs(600);

impl Inner {
    /// Starts a Nexus task in the background. The slot is free again when the task has ended.
    pub(crate) fn run_nexus_task(
        self: &Arc<Self>,
        task: wire::PollNexusTaskQueueResponse,
        slot: Slot,
    ) {
        let in_hand = self.stand.count_nexus_task();
        self.reported.nexus_tasks.processed();
        let inner = Arc::clone(self);
        self.tasks.spawn(async move {
            let performed = Box::pin(perform(&inner, task));
            inner.killed.run_until_cancelled(performed).await;
            // Free the slot before the task stops counting as running.
            drop(slot);
            drop(in_hand);
        });
    }
}

async fn perform(inner: &Inner, mut task: wire::PollNexusTaskQueueResponse) {
    let begun = Instant::now();
    let request = task.request.take().unwrap_or_default();
    if let Some(waited) = between(request.scheduled_time, Some(SystemTime::now().into())) {
        inner.meter.nexus_task_waited(waited);
    }
    let (service, operation) = match &request.variant {
        Some(Variant::StartOperation(start)) => (start.service.clone(), start.operation.clone()),
        Some(Variant::CancelOperation(stop)) => (stop.service.clone(), stop.operation.clone()),
        None => Default::default(),
    };
    let span = tracing::info_span!("nexus", service, operation, endpoint = request.endpoint);
    let deadline = begun + time_limit(&request);
    let capabilities = request.capabilities.unwrap_or_default();
    let handled = timeout_at(deadline, handle(inner, request, deadline));
    let handled = inner.nexus.aborted.run_until_cancelled(handled);
    let outcome = match handled.instrument(span.clone()).await {
        Some(Ok(handled)) => Some(handled.unwrap_or_else(Outcome::of_failure)),
        Some(Err(_)) => None,
        None => Some(Outcome::of_failure(Failure::handler(
            HandlerErrorType::Unavailable,
            "the worker shuts down",
        ))),
    };
    let failed = match &outcome {
        Some(outcome) => span.in_scope(|| outcome.log_failure()),
        None => Some("timeout".to_owned()),
    };
    if failed.is_some() {
        inner.reported.nexus_tasks.failed();
    }
    // Callers choose the names, so only known ones become labels.
    let of = match inner.nexus.handler(&service, &operation) {
        Ok(_) => (service.as_str(), operation.as_str()),
        Err(_) => ("_unknown_", "_unknown_"),
    };
    inner.meter.nexus_task_ended(of, begun.elapsed(), failed);
    let Some(outcome) = outcome else {
        // The server has stopped waiting, so it needs no answer.
        return span.in_scope(|| tracing::warn!("a Nexus handler did not answer in time"));
    };
    let full_failures = capabilities.temporal_failure_responses;
    let sent = answer::send(&inner.client, &task, outcome, full_failures);
    sent.instrument(span).await;
}

fn time_limit(request: &nexus::Request) -> Duration {
    let mut headers = request.header.iter();
    let header = headers.find(|(name, _)| name.eq_ignore_ascii_case("request-timeout"));
    let limit = header.and_then(|(_, text)| timeout::parse(text));
    limit.map_or(REQUEST_LIMIT, |limit| limit.min(REQUEST_LIMIT))
}

async fn handle(inner: &Inner, request: nexus::Request, deadline: Instant) -> Result<Outcome> {
    let mut start = match request.variant {
        Some(Variant::StartOperation(start)) => start,
        Some(Variant::CancelOperation(request)) => return cancel(inner, request).await,
        None => {
            let message = "this worker does not know the kind of request";
            return Err(Failure::handler(HandlerErrorType::NotImplemented, message));
        }
    };
    let handler = inner.nexus.handler(&start.service, &start.operation)?;
    let mut input = start.payload.take();
    inner.client.data_converter().decode(&mut input).await?;
    let context = NexusContext::new(RequestInfo {
        client: inner.client.clone(),
        task_queue: inner.task_queue.clone(),
        endpoint: request.endpoint,
        headers: request.header,
        deadline,
        start,
    });
    // A task of its own turns a panic into a failure, which the server retries.
    let code = tokio::spawn((handler.start)(context, input).in_current_span());
    Ok(match AbortOnDropHandle::new(code).await?? {
        Progress::Completed(result) => Outcome::Completed(result),
        Progress::Running { token, link } => Outcome::Running { token, link },
    })
}

async fn cancel(inner: &Inner, request: nexus::CancelOperationRequest) -> Result<Outcome> {
    let handler = inner.nexus.handler(&request.service, &request.operation)?;
    if !handler.runs_workflow {
        let message = "the operation ends at once, so it cannot be cancelled";
        return Err(Failure::handler(HandlerErrorType::NotImplemented, message));
    }
    let client = &inner.client;
    let Some(workflow_id) = token::workflow_id(&request.operation_token, client.namespace()) else {
        let message = "the operation token is invalid";
        return Err(Failure::handler(HandlerErrorType::BadRequest, message));
    };
    let canceled = client.workflow::<(), ()>(workflow_id).cancel();
    canceled.await.map_err(|error| handler_error_of(&error))?;
    Ok(Outcome::CancelAccepted)
}
