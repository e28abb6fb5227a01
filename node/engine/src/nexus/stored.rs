//! Reads and writes the records of operations. The due items and the ready call of an operation
//! follow from its record: a change calls [`disarm`] before it, and [`put`] after it.

use crate::id::RunRef;
use crate::outgoing::{self, CallKind, CallRef};
use crate::reply::Fault;
use crate::tables::{
    DueKind, NexusCall, NexusCallState, NexusOperation, Record, Records, Tables, WriteSet, keys,
    wrong_record,
};
use crate::time::{Span, Timestamp};
use steadfast_proto::temporal::enums::v1::TimeoutType;

impl NexusOperation {
    /// Returns the next time-out.
    pub(crate) fn deadline(&self) -> Option<(Timestamp, TimeoutType)> {
        let end =
            |from: Timestamp, span: Span, kind| (!span.is_zero()).then(|| (from.after(span), kind));
        let scheduled_at = self.scheduled_at;
        let of_phase = match self.started_at {
            None => end(
                scheduled_at,
                self.schedule_to_start,
                TimeoutType::ScheduleToStart,
            ),
            Some(at) => end(at, self.start_to_close, TimeoutType::StartToClose),
        };
        let of_all = end(
            scheduled_at,
            self.schedule_to_close,
            TimeoutType::ScheduleToClose,
        );
        let (at, kind) = of_phase.into_iter().chain(of_all).min_by_key(|end| end.0)?;
        if let NexusCallState::OutOfTime { at } = self.start.state {
            return Some((at, kind));
        }
        Some((at, kind))
    }

    /// Returns the only call that can be open: the start, and after it the cancel request.
    pub(crate) fn call(&self) -> Option<(CallKind, &NexusCall)> {
        match (self.started_at, &self.cancel) {
            (None, _) => Some((CallKind::StartOperation, &self.start)),
            (Some(_), Some(cancel)) => Some((CallKind::CancelOperation, &cancel.call)),
            (Some(_), None) => None,
        }
    }

    pub(crate) fn call_ref(&self, run: &RunRef, kind: CallKind) -> CallRef {
        CallRef {
            run: run.clone(),
            kind,
            subject: self.scheduled_event_id,
        }
    }

    /// Returns the call that the leader must make.
    pub(crate) fn ready_call(&self, run: &RunRef) -> Option<CallRef> {
        let (kind, call) = self.call()?;
        (call.state == NexusCallState::Ready).then(|| self.call_ref(run, kind))
    }

    /// Returns the next time-out and the next retry.
    pub(crate) fn due_items(&self) -> Vec<(Timestamp, DueKind)> {
        let scheduled_event_id = self.scheduled_event_id;
        let timeout = |(at, _)| (at, DueKind::NexusTimeout { scheduled_event_id });
        let mut items = Vec::from_iter(self.deadline().map(timeout));
        if let Some((kind, call)) = self.call()
            && let NexusCallState::BackingOff { until } = call.state
        {
            let retry = DueKind::CallRetry {
                kind,
                subject: scheduled_event_id,
                attempt: call.attempts,
            };
            items.push((until, retry));
        }
        items
    }
}

fn of_record(record: &Record) -> Result<NexusOperation, Fault> {
    match record {
        Record::NexusOperation(operation) => Ok((**operation).clone()),
        other => Err(wrong_record(other)),
    }
}

pub(crate) fn get(
    tables: &dyn Tables,
    run: &RunRef,
    scheduled_event_id: i64,
) -> Result<Option<NexusOperation>, Fault> {
    let record = tables.get(&keys::nexus_operation_key(run, scheduled_event_id))?;
    record.as_deref().map(of_record).transpose()
}

/// Returns the operations of a run. `NexusLimits::pending_max` limits their number.
pub(crate) fn all(tables: &dyn Tables, run: &RunRef) -> Result<Vec<NexusOperation>, Fault> {
    let records = Records::under(tables, &keys::nexus_operation_prefix(run));
    records.map(|found| of_record(&found?.1)).collect()
}

/// Writes an operation with its due items and its ready call.
pub(crate) fn put(set: &mut WriteSet<'_>, run: &RunRef, operation: NexusOperation) {
    arm(set, run, &operation);
    let key = keys::nexus_operation_key(run, operation.scheduled_event_id);
    set.put(key, Record::NexusOperation(Box::new(operation)));
}

/// Adds the due items and the ready call of an operation. Does no harm if they exist.
pub(crate) fn arm(set: &mut WriteSet<'_>, run: &RunRef, operation: &NexusOperation) {
    for (at, kind) in operation.due_items() {
        set.add_due(at, run.clone(), kind);
    }
    if let Some(call) = operation.ready_call(run) {
        outgoing::make_ready(set, &call, &operation.endpoint);
    }
}

/// Removes the due items and the ready call of an operation. Its record stays.
pub(crate) fn disarm(set: &mut WriteSet<'_>, run: &RunRef, operation: &NexusOperation) {
    for (at, kind) in operation.due_items() {
        set.delete(keys::due_key(at, run, &kind));
    }
    if let Some(call) = operation.ready_call(run) {
        outgoing::withdraw(set, &call, &operation.endpoint);
    }
}

/// Deletes the record of an operation that is disarmed.
pub(crate) fn delete(set: &mut WriteSet<'_>, run: &RunRef, operation: &NexusOperation) {
    set.delete(keys::nexus_operation_key(run, operation.scheduled_event_id));
}
