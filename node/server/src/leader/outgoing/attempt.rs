//! One attempt of an outgoing call, from its request to its recorded outcome.

use super::http::callback_url_for_workers;
use super::{PAUSE, outcome};
use crate::leader::nexus_tasks::{NoAnswer, Offered, Receipt};
use crate::leader::{Leader, LeaderDuties};
use crate::packs::{self, PackError};
use crate::readers::{Lane, ReadError};
use crate::shard::{Class, Core, Office, Unavailable};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;
use steadfast_engine::id::{QueueKey, TaskKind};
use steadfast_engine::import::{callback_token, stays_inside};
use steadfast_engine::outgoing::{
    self, CALLBACK_TOKEN_HEADER, Call, CallKind, CallOutcome, CallRequest, Completion,
    CompletionOutcome, ReadyCall, SYSTEM_CALLBACK_URL, Target,
};
use steadfast_engine::read::completion::has_arrived;
use steadfast_engine::read::namespace;
use steadfast_engine::time::Span;
use steadfast_engine::{Fault, Mutation, Refusal, Reply, Tables, Timestamp};
use steadfast_nexus::failure::{call_error, handler_error};
use steadfast_nexus::link;
use steadfast_proto::temporal::nexus::v1::Request;
use steadfast_proto::temporal::nexus::v1::request::{Capabilities, Variant};
use tokio::time::{Instant, sleep};

/// A queue without a poll for this long gets no calls. They wait in the state, and cost nothing.
pub(super) const WORKER_GRACE: Duration = Duration::from_secs(10);
/// The time limit of a request, unless the dynamic configuration has one.
const REQUEST_TIMEOUT: Span = Span::seconds(10);
/// The range of that limit. A call that hangs holds its room for so long.
const REQUEST_TIMEOUTS: (Span, Span) = (Span::millis(100), Span::seconds(3_600));
/// Limits the proposals of one outcome while the leader is overloaded. Then the call is made again.
const PROPOSALS_MAX: usize = 50;

/// What the loop does with a ready call.
#[derive(Debug)]
pub(super) enum Next {
    Call {
        call: Box<Call>,
        /// The time limit of the request.
        limit: Duration,
        /// When the caller times out, or the longest wait ends.
        deadline: Instant,
    },
    /// The owner does not need the call any more.
    Drop,
}

impl Next {
    pub(super) fn call(&self) -> Option<&Call> {
        match self {
            Self::Call { call, .. } => Some(call),
            Self::Drop => None,
        }
    }

    /// Returns the queue of a call to a worker.
    pub(super) fn queue(&self) -> Option<QueueKey> {
        match &self.call()?.target {
            Target::Worker { namespace, queue } => {
                Some(QueueKey::new(*namespace, TaskKind::Nexus, queue))
            }
            Target::Url(_) | Target::Missing => None,
        }
    }
}

/// Reads a call. If that fails, `DropCall` meets the same fault or bug, and quarantines the run.
pub(super) fn prepare(core: &Core, tables: &dyn Tables, ready: &ReadyCall) -> Next {
    let read = catch_unwind(AssertUnwindSafe(|| read(tables, ready, core.time.now())));
    read.ok().and_then(Result::ok).unwrap_or(Next::Drop)
}

fn read(tables: &dyn Tables, ready: &ReadyCall, now: Timestamp) -> Result<Next, Fault> {
    let Some(mut call) = outgoing::load(tables, &ready.call, now)? else {
        return Ok(Next::Drop);
    };
    if let CallRequest::Nexus(request) = &mut call.request {
        request.scheduled_time = Some(now.to_proto());
        request.capabilities = Some(Capabilities {
            temporal_failure_responses: true,
        });
        if let Some(Variant::StartOperation(start)) = &mut request.variant {
            start.links.extend(link::all_to_nexus(&call.links));
        }
    }
    let caller = namespace::by_number(tables, ready.call.run.namespace)?;
    let caller = caller.as_ref().map_or("", |it| &it.name);
    let limit = request_timeout(tables, ready.call.kind, caller)?;
    let left = call.deadline.map(|deadline| duration(deadline.since(now)));
    Ok(Next::Call {
        call: Box::new(call),
        limit: left.map_or(limit, |left| left.min(limit)),
        // A task waits for a worker first, and then for the answer.
        deadline: Instant::now() + left.unwrap_or(2 * limit),
    })
}

/// Returns the time limit of a request of the namespace with this name.
pub(in crate::leader) fn request_timeout(
    tables: &dyn Tables,
    kind: CallKind,
    caller: &str,
) -> Result<Duration, Fault> {
    let key = match kind {
        CallKind::StartOperation | CallKind::CancelOperation => {
            "component.nexusoperations.request.timeout"
        }
        CallKind::Callback => "component.callbacks.request.timeout",
    };
    let limit = namespace::span_setting(tables, key, caller)?;
    Ok(duration(limit.unwrap_or(REQUEST_TIMEOUT)))
}

fn duration(span: Span) -> Duration {
    let span = span.clamp(REQUEST_TIMEOUTS.0, REQUEST_TIMEOUTS.1);
    Duration::from_nanos(span.0.unsigned_abs())
}

/// Makes a call and records its outcome. Without an outcome, the call stays ready.
pub(super) async fn run(core: &Core, office: &Office, ready: ReadyCall, next: Next) -> ReadyCall {
    let attempt = Attempt {
        core,
        office,
        ready: &ready,
    };
    if attempt.run(next).await.is_none() {
        sleep(PAUSE).await;
    }
    ready
}

#[derive(Clone, Copy)]
struct Attempt<'a> {
    core: &'a Core,
    office: &'a Office,
    ready: &'a ReadyCall,
}

impl Attempt<'_> {
    /// Returns `None` if the state is as before.
    async fn run(self, next: Next) -> Option<()> {
        let queue = next.queue();
        let Next::Call {
            call,
            limit,
            deadline,
        } = next
        else {
            let dropped = self.propose(Mutation::DropCall(self.ready.clone())).await?;
            return dropped.ok().map(drop);
        };
        let attempt = call.attempt;
        let (outcome, receipt) = self.call(*call, queue, (limit, deadline)).await?;
        self.count(&outcome);
        let ready = self.ready.clone();
        let record = Mutation::RecordCallOutcome {
            ready,
            attempt,
            outcome,
        };
        let recorded = self.propose(record).await?;
        // As in Temporal, a worker's answer is fine although its operation has ended meanwhile.
        if let Some(receipt) = receipt {
            receipt.send(()).ok();
        }
        recorded.ok().map(drop)
    }

    async fn call(
        self,
        call: Call,
        queue: Option<QueueKey>,
        times: (Duration, Instant),
    ) -> Option<(CallOutcome, Option<Receipt>)> {
        let is_system = match (&call.target, &call.request) {
            (Target::Url(url), CallRequest::Completion(completion)) => {
                let token = completion
                    .headers
                    .get(CALLBACK_TOKEN_HEADER)
                    .map_or("", String::as_str);
                stays_inside(&self.core.view(), url, token).ok()?
            }
            (target, _) => matches!(target, Target::Url(url) if url == SYSTEM_CALLBACK_URL),
        };
        if matches!(call.target, Target::Url(_)) && !is_system {
            return Some((self.call_outside(call, times.0).await, None));
        }
        let outcome = match (call.request, queue) {
            (CallRequest::Nexus(request), Some(queue)) => {
                return self.call_worker(queue, request, times).await;
            }
            (CallRequest::Completion(completion), _) if is_system => {
                self.complete(completion).await?
            }
            (
                CallRequest::Nexus(_) | CallRequest::Completion(_) | CallRequest::Notification(_),
                _,
            ) => outcome::error(handler_error("NOT_FOUND", "endpoint not registered")),
        };
        Some((outcome, None))
    }

    async fn call_outside(self, call: Call, limit: Duration) -> CallOutcome {
        let Some(outbound) = LeaderDuties::of(self.core).outbound.get() else {
            return outcome::error(call_error("this node makes no HTTP calls", true));
        };
        let caller = self.ready.call.run.namespace;
        let outcome = outbound.call(&self.core.view(), caller, call, limit);
        outcome.await
    }

    /// A task that no worker has taken is no attempt: nothing is recorded, and the call stays ready.
    async fn call_worker(
        self,
        queue: QueueKey,
        mut request: Request,
        times: (Duration, Instant),
    ) -> Option<(CallOutcome, Option<Receipt>)> {
        add_headers(&mut request);
        if let Some(Variant::StartOperation(start)) = &mut request.variant {
            match callback_url_for_workers(&self.core.view(), self.ready.call.run.namespace) {
                Ok(Some(url)) => start.callback = url,
                Ok(None) => {}
                // The call is retried, because the operator can mend the configuration.
                Err(why) => return Some((outcome::error(call_error(why, true)), None)),
            }
        }
        let id = self.core.entropy.uuid();
        let mut offered = Offered::new(
            Leader::of(self.office),
            &|| self.core.view(),
            (queue, id),
            request,
            times,
        )
        .ok()?;
        match offered.answer().await {
            Ok((answer, receipt)) => {
                Some((outcome::of(self.ready.call.kind, answer), Some(receipt)))
            }
            Err(NoAnswer::TimedOut) => {
                let failure = handler_error("UPSTREAM_TIMEOUT", "upstream timeout");
                Some((outcome::error(failure), None))
            }
            Err(NoAnswer::NotTaken | NoAnswer::Unavailable(_)) => {
                offered.withdraw(Leader::of(self.office));
                None
            }
        }
    }

    /// Completes an operation of this cluster.
    async fn complete(self, mut completion: Completion) -> Option<CallOutcome> {
        let refused = |kind, text: &str| Some(outcome::error(handler_error(kind, text)));
        let headers = std::mem::take(&mut completion.headers);
        let token = headers.get(CALLBACK_TOKEN_HEADER);
        let token = token.map_or(Ok(None), |text| callback_token(&self.core.view(), text));
        let Some(token) = token.ok()? else {
            return refused("BAD_REQUEST", "invalid callback token");
        };
        if let Some(token) = headers.get("nexus-operation-token") {
            completion.operation_token.clone_from(token);
        }
        // The completion and the callback's outcome are two log entries. If a leader is lost between
        // them, the next one repeats the completion, and finds no operation.
        let (operation, closed_at) = (token.clone(), completion.close_time);
        let failure = match &completion.outcome {
            CompletionOutcome::Succeeded(_) => None,
            CompletionOutcome::Failed(failure) | CompletionOutcome::Canceled(failure) => {
                Some(failure.message.clone())
            }
        };
        let mutation = Mutation::CompleteNexusOperation { token, completion };
        let reply = self.propose(mutation).await?;
        if let (Err(Refusal::NotFound(_)), Some(since)) = (&reply, closed_at) {
            let read = |laid| {
                let (operation, failure) = (operation.clone(), failure.clone());
                let read = move || has_arrived(&laid, &operation, failure.as_deref(), since);
                async move { Ok(self.core.readers.slice(Lane::Long, read).await??) }
            };
            match packs::read(self.core, self.core.view(), read).await {
                Ok(true) => return Some(CallOutcome::Accepted),
                // A caller that cannot be read has not shown that it got the outcome.
                Ok(false)
                | Err(PackError::Gone | PackError::Lost(_))
                | Err(PackError::Read(ReadError::Fault(_))) => {}
                Err(PackError::Unavailable(why)) => return refused("UNAVAILABLE", &why),
                Err(PackError::Read(ReadError::Full(_) | ReadError::Unavailable(_))) => {
                    return None;
                }
            }
        }
        match reply {
            Ok(_) => Some(CallOutcome::Accepted),
            Err(refusal @ (Refusal::NotFound(_) | Refusal::NamespaceNotFound(_))) => {
                refused("NOT_FOUND", &refusal.to_string())
            }
            Err(Refusal::InvalidArgument(text)) => refused("BAD_REQUEST", &text),
            Err(refusal) => refused("UNAVAILABLE", &refusal.to_string()),
        }
    }

    fn count(self, outcome: &CallOutcome) {
        let telemetry = &self.core.telemetry;
        telemetry.outgoing_calls.add(1);
        if matches!(outcome, CallOutcome::Error { .. }) {
            telemetry.outgoing_call_errors.add(1);
        }
        let destination = self.ready.destination;
        let system = outgoing::Destination::new(
            destination.namespace,
            CallKind::Callback,
            SYSTEM_CALLBACK_URL,
        );
        // One quarantined caller must not block the others. A test's clock leaves breakers behind.
        if destination == system || LeaderDuties::of(self.core).time_skipping.get().is_some() {
            return;
        }
        let has_failed = matches!(
            outcome,
            CallOutcome::Error {
                retryable: true,
                ..
            }
        );
        if Leader::of(self.office)
            .calls
            .state
            .lock()
            .breakers
            .count(destination, has_failed)
        {
            let (kind, execution) = (destination.kind, &self.ready.call.run.id);
            tracing::warn!(
                ?kind,
                execution,
                "a destination fails repeatedly, so its calls wait for a minute; describe the execution to see why"
            );
        }
    }

    /// Returns `None` if the mutation has no known result.
    async fn propose(self, mutation: Mutation) -> Option<Result<Reply, Refusal>> {
        for _ in 0..PROPOSALS_MAX {
            match self
                .core
                .propose(self.office, Class::Drains, mutation.clone())
            {
                Ok(reply) => return reply.await.ok()?.ok(),
                Err(Unavailable::Overloaded) => sleep(PAUSE).await,
                Err(_) => break,
            }
        }
        None
    }
}

/// Adds the headers that a worker would get from an HTTP call.
fn add_headers(request: &mut Request) {
    let Some(Variant::StartOperation(start)) = &request.variant else {
        return;
    };
    let links: Vec<_> = start.links.iter().filter_map(link::to_header).collect();
    let headers = [
        ("nexus-request-id", start.request_id.clone()),
        ("nexus-link", links.join(", ")),
    ];
    let headers = headers.into_iter().filter(|(_, value)| !value.is_empty());
    request
        .header
        .extend(headers.map(|(name, value)| (name.to_owned(), value)));
}
