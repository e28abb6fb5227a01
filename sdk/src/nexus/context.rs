//! What the handler of a Nexus operation knows and can do.

use super::{HandlerErrorType, link, timeout, token};
use crate::client::{Attachments, CallError, Client, StartOptions};
use crate::converter::{Arguments, Value};
use crate::definition::Workflow;
use crate::failure::{Failure, Result};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use steadfast_proto::temporal::common::v1::link::workflow_event::{EventReference, Reference};
use steadfast_proto::temporal::common::v1::link::{Variant, WorkflowEvent};
use steadfast_proto::temporal::common::v1::{Callback, callback};
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::nexus::v1 as nexus;
use tokio::time::Instant;
use tonic::Code;

/// The callback header that gives the caller the token, if the workflow ends before the handler has answered.
const TOKEN_HEADER: &str = "nexus-operation-token";

/// The first parameter of a Nexus handler. Clones share their state.
#[derive(Debug, Clone)]
pub struct NexusContext {
    info: Arc<RequestInfo>,
    has_started_workflow: Arc<AtomicBool>,
}

/// A request to start an operation, and the worker that got it.
#[derive(Debug)]
pub(crate) struct RequestInfo {
    pub(crate) client: Client,
    pub(crate) task_queue: String,
    pub(crate) endpoint: String,
    pub(crate) headers: BTreeMap<String, String>,
    pub(crate) deadline: Instant,
    /// The request without its input.
    pub(crate) start: nexus::StartOperationRequest,
}

/// An operation with the result `O` that a handler has started.
#[derive(Debug)]
#[must_use = "the handler must return this"]
pub struct Started<O>(pub(crate) Progress<O>);

#[derive(Debug)]
pub(crate) enum Progress<O> {
    Completed(O),
    Running { token: String, link: nexus::Link },
}

impl<O> Started<O> {
    /// Completes the operation at once, without a workflow.
    pub fn completed(result: O) -> Self {
        Self(Progress::Completed(result))
    }
}

impl NexusContext {
    pub(crate) fn new(info: RequestInfo) -> Self {
        Self {
            info: Arc::new(info),
            has_started_workflow: Arc::default(),
        }
    }

    /// Returns the worker's client, for example to query or signal a workflow.
    pub fn client(&self) -> &Client {
        &self.info.client
    }

    /// Returns the name of the endpoint that the caller used; empty if it named the task queue.
    pub fn endpoint(&self) -> &str {
        &self.info.endpoint
    }

    /// Returns the name of the service.
    pub fn service(&self) -> &str {
        &self.info.start.service
    }

    /// Returns the name of the operation.
    pub fn operation(&self) -> &str {
        &self.info.start.operation
    }

    /// Returns an id that is the same in each retry of the request. Use it as an idempotency key.
    pub fn request_id(&self) -> &str {
        &self.info.start.request_id
    }

    /// Returns a header of the request. The case of the name does not matter.
    pub fn header(&self, name: &str) -> Option<&str> {
        let mut headers = self.info.headers.iter();
        let found = headers.find(|(found, _)| found.eq_ignore_ascii_case(name));
        found.map(|(_, value)| value.as_str())
    }

    /// Returns the time that is left for this request. Then the worker drops the handler's future, and the
    /// server retries the request.
    pub fn time_left(&self) -> Duration {
        self.info.deadline.saturating_duration_since(Instant::now())
    }

    /// Returns how long the caller waits for the whole operation; `None` if it has no limit.
    pub fn operation_timeout(&self) -> Option<Duration> {
        timeout::parse(self.header("operation-timeout")?)
    }

    /// Returns options for a workflow on this worker's task queue, with the request id as its workflow id.
    pub fn start_options(&self) -> StartOptions {
        let options = StartOptions::on(&self.info.task_queue);
        match self.request_id() {
            "" => options,
            request_id => options.id(request_id),
        }
    }

    /// Starts the workflow whose end is the end of the operation. A cancellation of the operation cancels it.
    ///
    /// The workflow id must be the same in each retry of the request: take it from the input, or use
    /// [`NexusContext::start_options`]. With the conflict policy `UseExisting`, several operations wait for one
    /// workflow.
    ///
    /// # Errors
    /// A handler error if the server refuses the start, or if this request has started a workflow already.
    pub async fn start_workflow<W, I: Arguments, O: Value>(
        &self,
        workflow: Workflow<W, I, O>,
        input: I,
        options: StartOptions,
    ) -> Result<Started<O>> {
        if self.has_started_workflow.swap(true, Ordering::SeqCst) {
            return Err(Failure::handler_with(
                HandlerErrorType::Internal,
                Some(false),
                "an operation can start only one workflow",
            ));
        }
        let client = self.client();
        let token = token::encode(client.namespace(), &options.workflow_id);
        let attachments = self.attachments(&token);
        let started = client.start_attached(workflow.name(), input, &options, attachments);
        let started = started.await.map_err(|error| {
            self.has_started_workflow.store(false, Ordering::SeqCst);
            handler_error_of(&error)
        })?;
        let event = match started.link.and_then(|link| link.variant) {
            Some(Variant::WorkflowEvent(event)) => event,
            _ => WorkflowEvent {
                namespace: client.namespace().to_owned(),
                workflow_id: options.workflow_id,
                run_id: started.run_id,
                reference: Some(Reference::EventRef(EventReference {
                    event_id: 1,
                    event_type: EventType::WorkflowExecutionStarted as i32,
                })),
            },
        };
        let link = link::to_nexus(&event);
        Ok(Started(Progress::Running { token, link }))
    }

    fn attachments(&self, token: &str) -> Attachments {
        let start = &self.info.start;
        let links: Vec<_> = start.links.iter().filter_map(link::from_nexus).collect();
        let mut header = start.callback_header.clone();
        header.insert(TOKEN_HEADER.to_owned(), token.to_owned());
        let url = start.callback.clone();
        let callback = (!url.is_empty()).then(|| Callback {
            links: links.clone(),
            variant: Some(callback::Variant::Nexus(callback::Nexus { url, header })),
        });
        Attachments {
            request_id: start.request_id.clone(),
            callbacks: callback.into_iter().collect(),
            links,
        }
    }
}

/// Converts the error of a handler's own call to the server, by the rules of Temporal's SDKs.
pub(crate) fn handler_error_of(error: &CallError) -> Failure {
    use HandlerErrorType as Type;
    let (error_type, retryable) = match error {
        CallError::Rpc(status) => match status.code() {
            Code::InvalidArgument => (Type::BadRequest, None),
            Code::NotFound => (Type::NotFound, None),
            Code::ResourceExhausted => (Type::ResourceExhausted, None),
            Code::Unimplemented => (Type::NotImplemented, None),
            Code::Aborted | Code::Unavailable => (Type::Unavailable, None),
            Code::DeadlineExceeded => (Type::UpstreamTimeout, None),
            Code::AlreadyExists | Code::FailedPrecondition | Code::OutOfRange => {
                (Type::Internal, Some(false))
            }
            _ => (Type::Internal, None),
        },
        CallError::Conversion(_) => (Type::Internal, Some(false)),
        CallError::Codec(_) => (Type::Internal, None),
    };
    Failure::handler_with(error_type, retryable, error.to_string())
}
