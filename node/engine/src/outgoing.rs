//! Outgoing calls: the start and the cancellation of a Nexus operation, and the delivery of a
//! callback. The leader makes each call at least once, and its outcome counts once.
//!
//! The *owner* of a call, an operation or a callback, keeps its state and attempt. This module keeps
//! the index of the calls that are ready, by [`Destination`], and the due items of retries.
//!
//! 1. The owner calls [`make_ready`].
//! 2. The leader finds the call in the index, reads it with [`load`], and makes it.
//! 3. [`Mutation::RecordCallOutcome`](crate::Mutation::RecordCallOutcome) takes the call out of the
//!    index and passes the outcome to the owner's `record`.
//! 4. For another attempt, the owner calls [`back_off`]. Its `retry_due` then begins at step 1.
//!
//! An owner that ends before the outcome should call [`withdraw`]. If it does not, as when a run is
//! deleted, its `load` returns nothing and the leader drops the entry. The entries and retries of a
//! quarantined run are held until its release, so owners need no repair for them.

mod call;
mod token;

pub use call::{Call, CallOutcome, CallRequest, Completion, CompletionOutcome, SignedPost, Target};
pub use token::{CALLBACK_TOKEN_HEADER, CallbackToken, SYSTEM_CALLBACK_URL};

use crate::effect::Effect;
use crate::id::{NamespaceNumber, RunRef, fnv1a};
use crate::read::namespace::span_setting;
use crate::reply::{Fault, Stop};
use crate::tables::{DueKind, Key, Record, Tables, WriteSet, keys, wrong_record};
use crate::time::{Span, Timestamp};
use crate::{callback, nexus, quarantine};
use serde::{Deserialize, Serialize};

const FIRST_INTERVAL: Span = Span::seconds(1);
const LONGEST_INTERVAL: Span = Span::seconds(3_600);
/// Keeps a configured interval of zero from filling the log with attempts.
const SHORTEST_INTERVAL: Span = Span::millis(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum CallKind {
    StartOperation,
    CancelOperation,
    Callback,
}

/// Names a call, over all its attempts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CallRef {
    pub run: RunRef,
    pub kind: CallKind,
    /// The operation's scheduled event id, or the callback's number within the run.
    pub subject: i64,
}

/// The calls that share a limit of calls in flight, and a circuit breaker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Destination {
    /// The caller's namespace.
    pub namespace: NamespaceNumber,
    pub kind: CallKind,
    /// A hash of the endpoint's name, or of the scheme and host of a callback.
    pub hash: u64,
}

impl Destination {
    /// `name` is the name of an operation's endpoint, or the URL of a callback.
    #[must_use]
    pub fn new(namespace: NamespaceNumber, kind: CallKind, name: &str) -> Self {
        let host = name.find("://").map_or(0, |scheme| scheme + 3);
        let path = name[host..].find(['/', '?', '#']);
        let origin = path.map_or(name, |path| &name[..host + path]);
        let hash = fnv1a(origin.bytes());
        Self {
            namespace,
            kind,
            hash,
        }
    }
}

/// An entry of the index of ready calls.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadyCall {
    pub destination: Destination,
    pub call: CallRef,
}

impl ReadyCall {
    fn new(call: &CallRef, destination: &str) -> Self {
        Self {
            destination: Destination::new(call.run.namespace, call.kind, destination),
            call: call.clone(),
        }
    }

    #[must_use]
    pub fn key(&self) -> Key {
        keys::ready_call_key(self)
    }
}

/// Lets the leader make a call. `destination` is the endpoint's name as the Scheduled event has it,
/// or the callback's URL.
pub(crate) fn make_ready(set: &mut WriteSet<'_>, call: &CallRef, destination: &str) {
    let ready = ReadyCall::new(call, destination);
    set.effects.push(Effect::CallReady(ready.destination));
    set.put(ready.key(), Record::ReadyCall(ready));
}

/// Takes a call out of the index, if it is there. `destination` is as for [`make_ready`].
pub(crate) fn withdraw(set: &mut WriteSet<'_>, call: &CallRef, destination: &str) {
    set.delete(ReadyCall::new(call, destination).key());
}

/// Plans the next attempt after `attempt` finished ones, and returns its time. The owner's
/// `retry_due` then gets the same `attempt`, and must ignore it if the call has moved on.
pub(crate) fn back_off(set: &mut WriteSet<'_>, call: &CallRef, attempt: i32) -> Timestamp {
    let (first, longest) = match call.kind {
        CallKind::StartOperation | CallKind::CancelOperation => (
            "component.nexusoperations.retryPolicy.initialInterval",
            "component.nexusoperations.retryPolicy.maxInterval",
        ),
        CallKind::Callback => (
            "component.callbacks.retryPolicy.initialInterval",
            "component.callbacks.retryPolicy.maxInterval",
        ),
    };
    // The write set has read the configuration before, so no fault is lost here.
    let setting = |key| span_setting(&*set, key, "").ok().flatten();
    let first = setting(first).unwrap_or(FIRST_INTERVAL);
    let longest = setting(longest).unwrap_or(LONGEST_INTERVAL);
    let doubled = first.0.saturating_mul(1 << (attempt.clamp(1, 63) - 1));
    let interval = doubled.min(longest.0).max(SHORTEST_INTERVAL.0);
    // From 80 to 100 % of the interval, so that calls which failed together spread out.
    let jitter = interval / 5 / 255 * i64::from(set.draw()[15]);
    let at = set.now.after(Span(interval - jitter));
    let kind = DueKind::CallRetry {
        kind: call.kind,
        subject: call.subject,
        attempt,
    };
    set.add_due(at, call.run.clone(), kind);
    at
}

/// Reads the next attempt of a call. Returns `None` if no attempt is ready.
pub fn load(tables: &dyn Tables, call: &CallRef, now: Timestamp) -> Result<Option<Call>, Fault> {
    if quarantine::contains(tables, &call.run)? {
        return Ok(None);
    }
    match call.kind {
        CallKind::StartOperation | CallKind::CancelOperation => {
            nexus::call::load(tables, call, now)
        }
        CallKind::Callback => callback::call::load(tables, call, now),
    }
}

pub(crate) fn record(
    set: &mut WriteSet<'_>,
    call: &CallRef,
    attempt: i32,
    outcome: &CallOutcome,
) -> Result<(), Stop> {
    match call.kind {
        CallKind::StartOperation | CallKind::CancelOperation => {
            nexus::call::record(set, call, attempt, outcome)
        }
        CallKind::Callback => callback::call::record(set, call, attempt, outcome),
    }
}

pub(crate) fn retry_due(set: &mut WriteSet<'_>, call: &CallRef, attempt: i32) -> Result<(), Fault> {
    match call.kind {
        CallKind::StartOperation | CallKind::CancelOperation => {
            nexus::call::retry_due(set, call, attempt)
        }
        CallKind::Callback => callback::call::retry_due(set, call, attempt),
    }
}

/// Returns the next destination that has ready calls, after the given one (from the beginning if
/// `None`).
pub fn next_destination(
    tables: &dyn Tables,
    after: Option<Destination>,
) -> Result<Option<Destination>, Fault> {
    let all = keys::ready_calls_prefix();
    let from = after.map(|after| keys::prefix_end(&keys::destination_prefix(after)));
    let found = scan(tables, from.as_ref().unwrap_or(&all), &all, 1)?;
    Ok(found.first().map(|ready| ready.destination))
}

/// Returns up to `limit` ready calls of a destination after the given key (from the beginning if
/// `None`). The calls of the oldest run come first.
pub fn ready_calls(
    tables: &dyn Tables,
    destination: Destination,
    after: Option<&Key>,
    limit: usize,
) -> Result<Vec<ReadyCall>, Fault> {
    let all = keys::destination_prefix(destination);
    let from = after.map(|after| keys::key_after(after));
    scan(tables, from.as_ref().unwrap_or(&all), &all, limit)
}

fn scan(
    tables: &dyn Tables,
    from: &Key,
    prefix: &Key,
    limit: usize,
) -> Result<Vec<ReadyCall>, Fault> {
    let found = tables.scan(from, &keys::prefix_end(prefix), limit, false)?;
    let calls = found.iter().map(|(_, record)| match &**record {
        Record::ReadyCall(ready) => Ok(ready.clone()),
        other => Err(wrong_record(other)),
    });
    calls.collect()
}
