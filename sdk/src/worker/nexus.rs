//! The Nexus services of a worker.

mod answer;
mod task;

use super::slots::Slots;
use super::stand::Lines;
use super::{PollerBehavior, WorkerBuilder, WorkerError};
use crate::converter::Value;
use crate::failure::{Failure, HandlerErrorType, Result};
use crate::nexus::{NexusContext, NexusOperation, Progress, Started};
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::sync::Arc;
use steadfast_proto::temporal::common::v1::Payload;
use tokio_util::sync::CancellationToken;

/// A handler with its types erased: it takes and returns payloads.
type AnyHandler = Arc<
    dyn Fn(NexusContext, Option<Payload>) -> BoxFuture<'static, Result<Progress<Payload>>>
        + Send
        + Sync,
>;

struct Handler {
    start: AnyHandler,
    /// Only such an operation can be cancelled.
    runs_workflow: bool,
}

impl fmt::Debug for Handler {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Handler")
    }
}

/// The operations that a worker serves, and their limits.
#[derive(Debug)]
pub(crate) struct Services {
    /// By service and operation.
    handlers: BTreeMap<(String, String), Handler>,
    twice: Option<String>,
    max_concurrent_tasks: usize,
    poller_behavior: PollerBehavior,
}

impl Default for Services {
    fn default() -> Self {
        Self {
            handlers: BTreeMap::new(),
            twice: None,
            max_concurrent_tasks: 100,
            poller_behavior: PollerBehavior::SimpleMaximum(2),
        }
    }
}

impl Services {
    pub(super) fn is_empty(&self) -> bool {
        self.handlers.is_empty()
    }

    fn add<I, O, F, G>(&mut self, operation: &NexusOperation<I, O>, runs_workflow: bool, code: F)
    where
        I: Value + Send,
        O: Value + Send,
        F: Fn(NexusContext, I) -> G + Send + Sync + 'static,
        G: Future<Output = Result<Started<O>>> + Send + 'static,
    {
        let code = Arc::new(code);
        let start: AnyHandler = Arc::new(move |context: NexusContext, input: Option<Payload>| {
            let code = Arc::clone(&code);
            Box::pin(async move {
                let converter = context.client().data_converter().converter().clone();
                let input = input.into_iter().collect();
                let input = <I as crate::converter::Arguments>::from_payloads(&converter, input);
                let input = input.map_err(|error| {
                    let message = format!("the input cannot be read: {error}");
                    Failure::handler(HandlerErrorType::BadRequest, message)
                })?;
                Ok(match code(context, input).await?.0 {
                    Progress::Completed(result) => {
                        Progress::Completed(converter.to_payload(&result)?)
                    }
                    Progress::Running { token, link } => Progress::Running { token, link },
                })
            })
        });
        let (service, name) = (operation.service(), operation.name());
        let handler = Handler {
            start,
            runs_workflow,
        };
        let key = (service.to_owned(), name.to_owned());
        if self.handlers.insert(key, handler).is_some() {
            self.twice = Some(format!("{service}/{name}"));
        }
    }
}

impl WorkerBuilder {
    /// Serves a Nexus operation that returns its result at once. The handler has less than 10 s, and may run
    /// again for the same request.
    ///
    /// [`Failure::non_retryable`] fails the operation, and [`Failure::canceled`] ends it as cancelled. The type
    /// of a [`Failure::handler`] decides whether the server retries. It retries after any other failure.
    pub fn nexus_operation<I, O, F, G>(mut self, operation: NexusOperation<I, O>, code: F) -> Self
    where
        I: Value + Send,
        O: Value + Send,
        F: Fn(NexusContext, I) -> G + Send + Sync + 'static,
        G: Future<Output = Result<O>> + Send + 'static,
    {
        self.services.add(&operation, false, move |context, input| {
            let result = code(context, input);
            async move { result.await.map(Started::completed) }
        });
        self
    }

    /// Serves a Nexus operation that may take any time, because its handler starts a workflow with
    /// [`NexusContext::start_workflow`]. Failures count as in [`WorkerBuilder::nexus_operation`].
    pub fn nexus_workflow_operation<I, O, F, G>(
        mut self,
        operation: NexusOperation<I, O>,
        code: F,
    ) -> Self
    where
        I: Value + Send,
        O: Value + Send,
        F: Fn(NexusContext, I) -> G + Send + Sync + 'static,
        G: Future<Output = Result<Started<O>>> + Send + 'static,
    {
        self.services.add(&operation, true, code);
        self
    }

    /// Sets the number of Nexus handlers that run at once; by default 100. A tuner does not change it.
    pub fn max_concurrent_nexus_tasks(mut self, tasks: usize) -> Self {
        self.services.max_concurrent_tasks = tasks;
        self
    }

    /// Sets the number of polls that wait for Nexus tasks; by default 2.
    pub fn nexus_task_poller_behavior(mut self, behavior: PollerBehavior) -> Self {
        self.services.poller_behavior = behavior;
        self
    }
}

/// The state of a worker's Nexus services.
#[derive(Debug)]
pub(crate) struct Nexus {
    services: Services,
    pub(super) slots: Slots,
    /// Ends the running handlers, when a shutdown has waited long enough.
    pub(super) aborted: CancellationToken,
}

impl Nexus {
    pub(super) fn new(services: Services) -> Result<Self, WorkerError> {
        if let Some(name) = services.twice {
            return Err(WorkerError::Twice(name));
        }
        if services.max_concurrent_tasks == 0 {
            let text = "`max_concurrent_nexus_tasks` is 0: nothing would be done";
            return Err(WorkerError::Option(text.to_owned()));
        }
        if let Some(why) = services.poller_behavior.invalid_reason() {
            let text = format!("`nexus_task_poller_behavior`: {why}");
            return Err(WorkerError::Option(text));
        }
        let slots = services.max_concurrent_tasks;
        Ok(Self {
            slots: Slots::fixed(slots.min(tokio::sync::Semaphore::MAX_PERMITS)),
            services,
            aborted: CancellationToken::new(),
        })
    }

    /// Returns how the worker polls for Nexus tasks; `None` if it serves no operation.
    pub(super) fn poller_behavior(&self) -> Option<PollerBehavior> {
        (!self.services.is_empty()).then_some(self.services.poller_behavior)
    }

    pub(super) fn lines(&self) -> Lines {
        let polls = self.poller_behavior().map_or(0, |polls| polls.initial());
        Lines::new(polls, self.slots.maximum(), self.slots.held_back())
    }

    pub(super) fn names(&self) -> Vec<String> {
        let names = self.services.handlers.keys();
        names
            .map(|(service, name)| format!("{service}/{name}"))
            .collect()
    }

    fn handler(&self, service: &str, operation: &str) -> Result<&Handler> {
        let key = (service.to_owned(), operation.to_owned());
        self.services.handlers.get(&key).ok_or_else(|| {
            let message = format!("this worker has no operation `{operation}` in `{service}`");
            Failure::handler(HandlerErrorType::NotFound, message)
        })
    }
}
