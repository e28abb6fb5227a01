//! The leader's loop that makes outgoing calls: starts and cancellations of Nexus operations, and
//! callbacks (decision 0023).
//!
//! The state lists the ready calls by destination. The loop keeps a *lane* for each destination that
//! has some, and takes one call from each lane in turn. A lane that must wait is not read.

mod attempt;
mod breaker;
pub(crate) mod http;
mod lanes;
mod outcome;

pub(super) use attempt::request_timeout;

use super::Leader;
use crate::shard::{Core, Office, Shard};
use attempt::Next;
use breaker::Breakers;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use lanes::{Lanes, Load};
use parking_lot::Mutex;
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use steadfast_engine::id::{NamespaceNumber, QueueKey};
use steadfast_engine::outgoing::{
    self, Call, CallKind, CallOutcome, CallRequest, CompletionOutcome, Destination, ReadyCall,
};
use steadfast_engine::{Fault, Tables};
use steadfast_proto::temporal::common::v1::Callback;
use steadfast_proto::temporal::common::v1::callback::Variant;
use steadfast_proto::temporal::enums::v1::{
    CallbackState, NexusOperationCancellationState, PendingNexusOperationState,
};
use steadfast_proto::temporal::workflowservice::v1::DescribeWorkflowExecutionResponse;
use tokio::sync::Notify;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, sleep_until};

/// Limits the calls in flight. Each may hold a connection.
const CALLS_MAX: usize = 1_024;
/// Limits the reads between two pauses for other tasks.
const STEPS_MAX: usize = 64;
/// The pause after a fault or a refusal.
const PAUSE: Duration = Duration::from_millis(100);
/// A lane whose queue has no worker looks at one call this often, because endpoints can change.
const TARGET_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Temporal's text for a call that waits for its circuit breaker.
pub(crate) const BLOCKED_REASON: &str = "The circuit breaker is open.";

/// Makes the calls whose target is a URL outside the cluster.
pub trait Outbound: std::fmt::Debug + Send + Sync {
    /// Begins a call of the namespace `caller`. The future must end within `limit`. `tables` is the
    /// state, for settings such as the allowed addresses. A start has its links in the request.
    fn call(
        &self,
        tables: &dyn Tables,
        caller: NamespaceNumber,
        call: Call,
        limit: Duration,
    ) -> BoxFuture<'static, CallOutcome>;
}

/// What the loop shares with the rest of the office.
#[derive(Debug, Default)]
pub(crate) struct Calls {
    woken: Notify,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Destinations with new ready calls.
    ready: BTreeSet<Destination>,
    /// Destinations that wait for a worker, by its queue.
    unserved: BTreeMap<QueueKey, BTreeSet<Destination>>,
    /// Destinations whose queue has got a worker.
    served: BTreeSet<Destination>,
    breakers: Breakers,
    in_flight: usize,
    /// Whether the loop has lanes to read.
    is_reading: bool,
}

/// The numbers that the metrics show.
#[derive(Debug, Default)]
pub(crate) struct CallCounts {
    pub(crate) in_flight: usize,
    pub(crate) open_breakers: usize,
    pub(crate) unserved_queues: usize,
}

impl Calls {
    /// Wakes the loop after a call has become ready.
    pub(crate) fn wake(&self, destination: Destination) {
        self.state.lock().ready.insert(destination);
        self.woken.notify_one();
    }

    /// Wakes the lanes that wait for a worker of this queue. The poll must be in its line.
    pub(crate) fn polled(&self, queue: &QueueKey) {
        let mut state = self.state.lock();
        if let Some(destinations) = state.unserved.remove(queue) {
            state.served.extend(destinations);
            self.woken.notify_one();
        }
    }

    /// Returns whether the loop is about to begin calls.
    pub(crate) fn is_busy(&self) -> bool {
        let state = self.state.lock();
        state.is_reading || !state.ready.is_empty() || !state.served.is_empty()
    }

    pub(crate) fn counts(&self) -> CallCounts {
        let state = self.state.lock();
        CallCounts {
            in_flight: state.in_flight,
            open_breakers: state.breakers.open(),
            unserved_queues: state.unserved.len(),
        }
    }
}

/// Makes calls until cancelled.
pub(super) async fn run(core: &Core, office: &Office) {
    let leader = Leader::of(office);
    let calls = &leader.calls;
    let mut lanes = Lanes::new(Load {
        calls: CALLS_MAX,
        bytes: core.sizes.call_bytes(),
    });
    calls.state.lock().is_reading = true;
    add_stored_lanes(core, &mut lanes).await;
    let mut running = FuturesUnordered::new();
    loop {
        wake_lanes(calls, &mut lanes);
        for _ in 0..core.sizes.batch(STEPS_MAX) {
            let Some(destination) = lanes.next() else {
                break;
            };
            match next_call(core, leader, &mut lanes, destination) {
                Ok(Some((ready, next))) => running.push(attempt::run(core, office, ready, next)),
                Ok(None) => {}
                Err(fault) => {
                    tracing::error!(%fault, "the outgoing calls cannot be read");
                    lanes.sleep(destination, Instant::now() + PAUSE);
                }
            }
        }
        {
            let mut state = calls.state.lock();
            (state.in_flight, state.is_reading) = (running.len(), lanes.has_next());
        }
        let alarm = lanes.alarm();
        tokio::select! {
            biased;
            Some(ready) = running.next() => lanes.finish(ready.destination, &ready.key()),
            () = calls.woken.notified() => {}
            () = sleep_until(alarm.unwrap_or_else(Instant::now)), if alarm.is_some() => {}
            () = yield_now(), if lanes.has_next() => {}
        }
        // Lets the proposer and the other loops of this task run.
        yield_now().await;
    }
}

/// Adds a lane for each destination that earlier leaders have left.
async fn add_stored_lanes(core: &Core, lanes: &mut Lanes) {
    let mut after = None;
    loop {
        for _ in 0..STEPS_MAX {
            match outgoing::next_destination(&core.view(), after) {
                Ok(None) => return,
                Ok(Some(destination)) => {
                    lanes.wake(destination);
                    after = Some(destination);
                }
                Err(fault) => {
                    tracing::error!(%fault, "the outgoing calls cannot be read");
                    sleep(PAUSE).await;
                }
            }
        }
        yield_now().await;
    }
}

fn wake_lanes(calls: &Calls, lanes: &mut Lanes) {
    let mut state = calls.state.lock();
    for destination in std::mem::take(&mut state.ready) {
        lanes.wake(destination);
    }
    for destination in std::mem::take(&mut state.served) {
        lanes.restart(destination);
    }
    for (destination, queue) in lanes.end_sleeps(Instant::now()) {
        if let Some(waiting) = state.unserved.get_mut(&queue)
            && waiting.remove(&destination)
            && waiting.is_empty()
        {
            state.unserved.remove(&queue);
        }
    }
}

/// Takes the next call of a lane. Returns `None` if the lane must wait, or has no more calls.
fn next_call(
    core: &Core,
    leader: &Leader,
    lanes: &mut Lanes,
    destination: Destination,
) -> Result<Option<(ReadyCall, Next)>, Fault> {
    let opened_until = leader.calls.state.lock().breakers.opened_until(destination);
    match opened_until {
        Some(until) if Instant::now() < until => {
            lanes.sleep(destination, until);
            return Ok(None);
        }
        // One call tests the destination. Its end wakes the lane.
        Some(_) if lanes.is_calling(destination) => return Ok(None),
        Some(_) | None => {}
    }
    let view = core.view();
    let read = |after: Option<&_>, limit| outgoing::ready_calls(&view, destination, after, limit);
    let Some(ready) = lanes.find(destination, read)? else {
        return Ok(None);
    };
    let next = attempt::prepare(core, &view, &ready);
    if let Some(queue) = next.queue() {
        // The lock comes first, so that no poll arrives unseen between the look and the note.
        let mut state = leader.calls.state.lock();
        if !leader.matching.polled_within(&queue, attempt::WORKER_GRACE) {
            let waiting = state.unserved.entry(queue.clone()).or_default();
            waiting.insert(destination);
            lanes.wait_for_worker(destination, queue, Instant::now() + TARGET_CHECK_INTERVAL);
            return Ok(None);
        }
    }
    lanes.begin(destination, ready.key(), next.call().map_or(0, bytes_of));
    Ok(Some((ready, next)))
}

fn bytes_of(call: &Call) -> usize {
    match &call.request {
        CallRequest::Nexus(request) => request.encoded_len(),
        CallRequest::Notification(post) => post.body.len(),
        CallRequest::Completion(completion) => match &completion.outcome {
            CompletionOutcome::Succeeded(result) => {
                result.as_ref().map_or(0, |it| it.encoded_len())
            }
            CompletionOutcome::Failed(failure) | CompletionOutcome::Canceled(failure) => {
                failure.encoded_len()
            }
        },
    }
}

/// Returns whether the circuit breaker of an endpoint's name or a callback's URL is open.
pub(crate) fn is_blocked(
    shard: &Shard,
    caller: NamespaceNumber,
    kind: CallKind,
    name: &str,
) -> bool {
    let destination = Destination::new(caller, kind, name);
    let until =
        shard.as_leader(|leader| leader.calls.state.lock().breakers.opened_until(destination));
    until.flatten().is_some_and(|until| Instant::now() < until)
}

/// Shows the scheduled calls of a workflow as blocked where their circuit breaker is open.
pub(crate) fn show_blocked(
    shard: &Shard,
    caller: NamespaceNumber,
    described: &mut DescribeWorkflowExecutionResponse,
) {
    let is_blocked = |kind, name: &str| is_blocked(shard, caller, kind, name);
    for operation in &mut described.pending_nexus_operations {
        if operation.state() == PendingNexusOperationState::Scheduled
            && is_blocked(CallKind::StartOperation, &operation.endpoint)
        {
            operation.set_state(PendingNexusOperationState::Blocked);
            BLOCKED_REASON.clone_into(&mut operation.blocked_reason);
        }
        if let Some(cancel) = &mut operation.cancellation_info
            && cancel.state() == NexusOperationCancellationState::Scheduled
            && is_blocked(CallKind::CancelOperation, &operation.endpoint)
        {
            cancel.set_state(NexusOperationCancellationState::Blocked);
            BLOCKED_REASON.clone_into(&mut cancel.blocked_reason);
        }
    }
    for info in &mut described.callbacks {
        let (state, reason) = (&mut info.state, &mut info.blocked_reason);
        show_blocked_callback(shard, caller, info.callback.as_ref(), state, reason);
    }
}

/// Shows a scheduled callback as blocked if its circuit breaker is open.
pub(crate) fn show_blocked_callback(
    shard: &Shard,
    caller: NamespaceNumber,
    callback: Option<&Callback>,
    state: &mut i32,
    reason: &mut String,
) {
    if *state == i32::from(CallbackState::Scheduled)
        && let Some(Variant::Nexus(nexus)) = callback.and_then(|it| it.variant.as_ref())
        && is_blocked(shard, caller, CallKind::Callback, &nexus.url)
    {
        *state = CallbackState::Blocked.into();
        BLOCKED_REASON.clone_into(reason);
    }
}
