//! Calls of Nexus operations: the services of other teams, in any namespace.

use crate::converter::Value;
use crate::duration::to_wire;
use crate::executor::context::Context;
use crate::executor::nexus::{Nexus, NexusCancellationType};
use crate::executor::operation::{Kind, OperationId};
use crate::failure::Result;
use crate::nexus::NexusOperation;
use crate::workflow::{decode, waiting::OperationFuture};
use std::future::Future;
use std::marker::PhantomData;
use std::panic::Location;
use std::pin::Pin;
use std::task::{self, Poll};
use std::time::Duration;
use steadfast_proto::temporal::command::v1::ScheduleNexusOperationCommandAttributes;
use steadfast_proto::temporal::command::v1::command::Attributes;

/// A call of a Nexus operation. Awaiting it starts the operation and returns its result. Dropping it before
/// the end cancels the operation.
///
/// # Errors
/// A [`crate::Failure`] of kind `NexusOperation`. Its cause says why.
#[must_use = "the operation is started when this is awaited"]
pub struct NexusCall<I, O> {
    command: ScheduleNexusOperationCommandAttributes,
    input: Option<I>,
    cancellation: NexusCancellationType,
    summary: Option<String>,
    ended: Option<OperationFuture>,
    place: &'static Location<'static>,
    output: PhantomData<fn() -> O>,
}

impl<I, O> std::fmt::Debug for NexusCall<I, O> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("NexusCall")
            .field("command", &self.command)
            .finish_non_exhaustive()
    }
}

/// Calls an operation at a Nexus endpoint. The server retries the call until the handler answers or a
/// time-out passes. If the endpoint does not exist, the workflow task fails until it does.
#[track_caller]
#[doc(alias = "execute_operation")]
pub fn nexus_operation<I: Value, O: Value>(
    endpoint: impl Into<String>,
    operation: NexusOperation<I, O>,
    input: I,
) -> NexusCall<I, O> {
    NexusCall {
        command: ScheduleNexusOperationCommandAttributes {
            endpoint: endpoint.into(),
            service: operation.service().to_owned(),
            operation: operation.name().to_owned(),
            ..Default::default()
        },
        input: Some(input),
        cancellation: NexusCancellationType::default(),
        summary: None,
        ended: None,
        place: Location::caller(),
        output: PhantomData,
    }
}

impl<I: Value, O: Value> NexusCall<I, O> {
    /// Limits the whole operation, retries included; by default only the workflow's run time-out does.
    pub fn schedule_to_close(mut self, timeout: Duration) -> Self {
        self.command.schedule_to_close_timeout = Some(to_wire(timeout));
        self
    }

    /// Limits the time until a handler has started or completed the operation.
    pub fn schedule_to_start(mut self, timeout: Duration) -> Self {
        self.command.schedule_to_start_timeout = Some(to_wire(timeout));
        self
    }

    /// Limits an asynchronous operation from its start on.
    pub fn start_to_close(mut self, timeout: Duration) -> Self {
        self.command.start_to_close_timeout = Some(to_wire(timeout));
        self
    }

    /// Sets what the workflow waits for when it cancels the operation; by default its end.
    pub fn cancellation(mut self, cancellation: NexusCancellationType) -> Self {
        self.cancellation = cancellation;
        self
    }

    /// Adds a header for the handler. The payload codec does not encode headers.
    pub fn header(mut self, name: &str, value: impl Into<String>) -> Self {
        let headers = &mut self.command.nexus_header;
        headers.insert(name.to_ascii_lowercase(), value.into());
        self
    }

    /// Adds one line about the call, for people.
    pub fn summary(mut self, summary: impl Into<String>) -> Self {
        self.summary = Some(summary.into());
        self
    }

    /// Starts the operation, and waits until its handler has started or completed it.
    ///
    /// # Errors
    /// When the operation fails, times out or is cancelled before that.
    pub async fn start(mut self) -> Result<NexusOperationHandle<O>> {
        let context = Context::current();
        let ended = match self.ended.take() {
            Some(ended) => ended,
            None => OperationFuture::new(context.clone(), Ok(self.begin(&context)?)),
        };
        let end = ended.id();
        if let Some(end) = end.filter(|end| waits_for_start(&context, *end)) {
            let start = context.begin_at(Kind::NexusStart { end }, self.place)?;
            if let Some(nexus) = context.state.borrow_mut().nexus(end) {
                nexus.start = Some(start);
            }
            OperationFuture::new(context.clone(), Ok(start)).await?;
        }
        let token = end.and_then(|end| context.state.borrow_mut().nexus(end)?.token.clone());
        Ok(NexusOperationHandle {
            token,
            ended,
            output: PhantomData,
        })
    }

    fn begin(&mut self, context: &Context) -> Result<OperationId> {
        let input = self.input.take();
        let input = input.map(|input| context.converter.to_payload(&input));
        let mut command = self.command.clone();
        command.input = input.transpose()?;
        let kind = Kind::Nexus(Box::new(Nexus {
            endpoint: command.endpoint.clone(),
            service: command.service.clone(),
            operation: command.operation.clone(),
            scheduled_event_id: 0,
            token: None,
            cancellation: self.cancellation,
            start: None,
        }));
        let id = context.begin_at(kind, self.place)?;
        let summary = self.summary.as_ref();
        let summary = summary.and_then(|text| context.converter.to_payload(text).ok());
        let command = Attributes::ScheduleNexusOperationCommandAttributes(command);
        context.issue_with(Some(id), command, summary);
        Ok(id)
    }
}

/// Returns whether an operation has neither started nor ended.
fn waits_for_start(context: &Context, end: OperationId) -> bool {
    let mut state = context.state.borrow_mut();
    let open = state.operations.get(&end).is_some_and(|end| !end.is_over());
    open && state.nexus(end).is_some_and(|nexus| nexus.token.is_none())
}

impl<I: Value + Unpin, O: Value> Future for NexusCall<I, O> {
    type Output = Result<O>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut task::Context<'_>) -> Poll<Result<O>> {
        let ended = self.ended.take().unwrap_or_else(|| {
            let context = Context::current();
            let begun = self.begin(&context);
            OperationFuture::new(context, begun)
        });
        let ended = Pin::new(self.ended.insert(ended));
        ended.poll(cx).map(|result| decode(result?))
    }
}

/// A Nexus operation that has started. Awaiting it returns the result. Dropping it cancels the operation,
/// unless [`NexusOperationHandle::detach`] was called.
#[derive(Debug)]
pub struct NexusOperationHandle<O> {
    token: Option<String>,
    ended: OperationFuture,
    output: PhantomData<fn() -> O>,
}

impl<O> NexusOperationHandle<O> {
    /// Returns the handler's token for the operation; `None` if the handler completed it at once.
    pub fn token(&self) -> Option<&str> {
        self.token.as_deref()
    }

    /// Cancels the operation. The handle can still be awaited.
    pub fn cancel(&self) {
        self.ended.cancel();
    }

    /// Lets the operation run on by itself, without cancelling it.
    pub fn detach(mut self) {
        self.ended.detach();
    }
}

impl<O: Value> Future for NexusOperationHandle<O> {
    type Output = Result<O>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut task::Context<'_>) -> Poll<Result<O>> {
        let ended = Pin::new(&mut self.ended);
        ended.poll(cx).map(|result| decode(result?))
    }
}
