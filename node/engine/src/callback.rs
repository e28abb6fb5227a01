//! Completion callbacks: each reports the end of a workflow, an update or a standalone activity to
//! a URL, at least once.
//!
//! | state | event | next state |
//! |---|---|---|
//! | none | a start, or a start that finds the execution running | standby |
//! | none | an update that is not accepted yet | tentative |
//! | tentative | the update is accepted; it is rejected or aborted | standby; none |
//! | standby | the end comes | scheduled |
//! | standby | a retry, continue-as-new or a reset | unchanged; the next run has a copy |
//! | scheduled | the receiver takes it; refuses it; fails | succeeded; failed; backing off |
//! | backing off | the back-off is over | scheduled |
//!
//! [`crate::outgoing`] makes the calls. A callback holds no outcome: each attempt reads it from the
//! execution.

pub(crate) mod call;
mod completion;
pub(crate) mod deletion;
pub mod describe;
pub(crate) mod imported;
mod limits;

pub use limits::CallbackLimits;
pub(crate) use limits::{BYTES_MAX, COUNT_MAX};

use crate::activity_execution::ONLY_ACTIVITY;
use crate::id::{ExecutionKind, RunRef};
use crate::outgoing::{self, CallKind, CallRef};
use crate::owner::AnyOwner;
use crate::proto::Proto;
use crate::reply::{Fault, Refusal};
use crate::tables::{
    Callback, CallbackState, CallbackTotals, DueKind, Key, Record, Records, Tables, WriteSet, keys,
    wrong_record,
};
use crate::time::Timestamp;
use prost::Message;
use steadfast_proto::temporal::common::v1 as common;
use steadfast_proto::temporal::common::v1::callback::Variant;

/// The callbacks of one run, loaded for a change. The caller writes the totals back.
#[derive(Debug)]
pub(crate) struct Callbacks<'a, 'tables> {
    pub(crate) set: &'a mut WriteSet<'tables>,
    pub(crate) run: &'a RunRef,
    pub(crate) totals: &'a mut CallbackTotals,
}

impl Callbacks<'_, '_> {
    /// Adds callbacks that wait for the end of the execution.
    pub(crate) fn add(&mut self, request_id: &str, targets: &[common::Callback]) {
        for target in targets {
            let callback = self.create(request_id, target);
            self.put(callback);
        }
    }

    /// Counts a new callback. The caller stores it.
    pub(crate) fn create(&mut self, request_id: &str, target: &common::Callback) -> Callback {
        self.totals.last_number += 1;
        self.totals.count += 1;
        self.totals.bytes += target.encoded_len() as u64;
        Callback {
            number: self.totals.last_number,
            target: Proto::detached(target),
            request_id: request_id.to_owned(),
            update_id: None,
            update_failure: None,
            state: CallbackState::Standby,
            registered_at: self.set.now,
            triggered_at: Timestamp(0),
            attempt: 0,
            last_attempt_at: Timestamp(0),
            last_failure: None,
        }
    }

    pub(crate) fn put(&mut self, callback: Callback) {
        let key = keys::callback_key(self.run, callback.number);
        self.set.put(key, Record::Callback(Box::new(callback)));
    }

    /// Removes a callback that was never scheduled.
    pub(crate) fn remove(&mut self, callback: &Callback) {
        self.totals.count -= 1;
        self.totals.bytes -= callback.target.encoded_len() as u64;
        self.set
            .delete(keys::callback_key(self.run, callback.number));
    }

    /// Makes the first call of a callback ready.
    pub(crate) fn schedule(&mut self, mut callback: Callback) {
        callback.state = CallbackState::Scheduled;
        callback.triggered_at = self.set.now;
        self.totals.untried += 1;
        outgoing::make_ready(
            self.set,
            &call_of(self.run, callback.number),
            callback.url(),
        );
        self.put(callback);
    }

    /// Schedules the callbacks that wait for the end of the execution.
    pub(crate) fn schedule_at_end(&mut self) -> Result<(), Fault> {
        for callback in all(self.set, self.run)? {
            if callback.waits_for_execution() {
                self.schedule(callback);
            }
        }
        Ok(())
    }
}

impl Callback {
    fn nexus(&self) -> Option<&common::callback::Nexus> {
        match &self.target.variant {
            Some(Variant::Nexus(nexus)) => Some(nexus),
            Some(Variant::Internal(_) | Variant::NexusHandler(_)) | None => None,
        }
    }

    pub(crate) fn url(&self) -> &str {
        self.nexus().map_or("", |nexus| &nexus.url)
    }

    /// Returns the key of the due item that ends the back-off, if there is one.
    pub(crate) fn retry_key(&self, run: &RunRef) -> Option<Key> {
        let CallbackState::BackingOff { until } = self.state else {
            return None;
        };
        let retry = DueKind::CallRetry {
            kind: CallKind::Callback,
            subject: self.number,
            attempt: self.attempt,
        };
        Some(keys::due_key(until, run, &retry))
    }

    pub(crate) fn waits_for_execution(&self) -> bool {
        self.state == CallbackState::Standby && self.update_id.is_none()
    }
}

/// Changes the callbacks of an execution, and nothing else of it.
fn change(
    mut owner: AnyOwner<'_, '_>,
    change: impl FnOnce(&mut Callbacks<'_, '_>),
) -> Result<(), Fault> {
    match &mut owner {
        AnyOwner::Workflow(execution) => {
            execution.leave_no_trace();
            change(&mut execution.callbacks());
        }
        AnyOwner::Activity(execution) => execution.change_callbacks(change)?,
    }
    owner.finish()
}

/// Returns the totals of a run that has had a callback.
pub(crate) fn totals(tables: &dyn Tables, run: &RunRef) -> Result<Option<CallbackTotals>, Fault> {
    Ok(if run.kind == ExecutionKind::Activity {
        let record = tables.get(&keys::activity_key(run, ONLY_ACTIVITY))?;
        match record.as_deref() {
            Some(Record::Activity(attempts)) => attempts.added.callbacks,
            Some(_) | None => None,
        }
    } else {
        crate::read::run(tables, run)?.and_then(|run| run.added.callbacks)
    })
}

pub(crate) fn call_of(run: &RunRef, number: i64) -> CallRef {
    CallRef {
        run: run.clone(),
        kind: CallKind::Callback,
        subject: number,
    }
}

pub(crate) fn find(
    tables: &dyn Tables,
    run: &RunRef,
    number: i64,
) -> Result<Option<Callback>, Fault> {
    let found = tables.get(&keys::callback_key(run, number))?;
    found.as_deref().map(of_record).transpose()
}

/// Returns all callbacks of a run. [`COUNT_MAX`] and [`BYTES_MAX`] limit them.
pub(crate) fn all(tables: &dyn Tables, run: &RunRef) -> Result<Vec<Callback>, Fault> {
    Records::under(tables, &keys::callback_prefix(run))
        .map(|found| of_record(&found?.1))
        .collect()
}

fn of_record(record: &Record) -> Result<Callback, Fault> {
    match record {
        Record::Callback(callback) => Ok((**callback).clone()),
        other => Err(wrong_record(other)),
    }
}

/// Refuses callbacks that have no URL.
pub(crate) fn check_variants(targets: &[common::Callback]) -> Result<(), Refusal> {
    let name = |target: &common::Callback| match target.variant {
        Some(Variant::Nexus(_)) => None,
        Some(Variant::Internal(_)) => Some("*common.Callback_Internal_"),
        Some(Variant::NexusHandler(_)) => Some("*common.Callback_NexusHandler_"),
        None => Some("<nil>"),
    };
    match targets.iter().find_map(name) {
        Some(name) => Err(Refusal::InvalidArgument(format!(
            "unsupported callback variant: {name}"
        ))),
        None => Ok(()),
    }
}
