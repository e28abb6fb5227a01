//! Standalone Nexus operations, as their callers see them.

use super::{namespace, target};
use crate::id::{ExecutionKind, NamespaceNumber, RunRef};
use crate::nexus::{describe, stored};
use crate::quarantine;
use crate::reply::{Fault, Refusal};
use crate::tables::{NexusCall, NexusCallState, NexusOperation, NexusRun, Record, Tables};
use crate::tables::{keys, wrong_record};
use crate::time::Timestamp;
use std::ops::Deref;
use std::sync::Arc;
use steadfast_proto::temporal::common::v1::{Link, Payload, SearchAttributes, link};
use steadfast_proto::temporal::nexus::v1::{
    NexusOperationExecutionCancellationInfo, NexusOperationExecutionInfo,
    NexusOperationExecutionListInfo,
};

/// The record of a standalone operation's attempts has this number in place of an event id.
pub(crate) const ONLY_OPERATION: i64 = 0;

/// The record of a standalone operation's run, shared with the state.
#[derive(Debug, Clone)]
pub struct StoredNexusRun(Arc<Record>);

impl Deref for StoredNexusRun {
    type Target = NexusRun;
    fn deref(&self) -> &NexusRun {
        let Record::NexusRun(run) = &*self.0 else {
            unreachable!("checked when it was made")
        };
        run
    }
}

/// Returns a run by its reference; `None` if it does not exist.
pub fn find(tables: &dyn Tables, run: &RunRef) -> Result<Option<StoredNexusRun>, Fault> {
    if run.kind != ExecutionKind::NexusOperation {
        return Ok(None);
    }
    match tables.get(&keys::run_key(run))? {
        Some(record) if matches!(*record, Record::NexusRun(_)) => Ok(Some(StoredNexusRun(record))),
        Some(other) => Err(wrong_record(&other)),
        None => Ok(None),
    }
}

/// Finds the run that a request names, or the newest run if `run_id` is empty.
pub fn resolve(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    operation_id: &str,
    run_id: &str,
) -> Result<Result<StoredNexusRun, Refusal>, Fault> {
    let kind = ExecutionKind::NexusOperation;
    let reference = match target::locate(tables, kind, namespace, operation_id, run_id)? {
        Some((run, _)) => Some(run),
        None if run_id.is_empty() => {
            let mut newest_first = target::runs(tables, kind, namespace, operation_id);
            newest_first.next().transpose()?
        }
        None => None,
    };
    let found = reference.map_or(Ok(None), |run| find(tables, &run))?;

    Ok(found.ok_or_else(|| not_found(operation_id)))
}

/// Returns Temporal's error for an operation id without a run.
#[must_use]
pub fn not_found(operation_id: &str) -> Refusal {
    Refusal::NotFound(format!("operation not found for ID: {operation_id}"))
}

/// Returns the operation of a run as it is now.
pub fn operation(tables: &dyn Tables, run: &NexusRun) -> Result<NexusOperation, Fault> {
    if run.closed_at.is_some() {
        return Ok(run.operation.clone());
    }
    stored::get(tables, &run.run, ONLY_OPERATION)?
        .ok_or_else(|| Fault::Decode("a standalone operation lacks its attempts".to_owned()))
}

pub fn input(tables: &dyn Tables, run: &RunRef) -> Result<Option<Payload>, Fault> {
    match tables.get(&keys::nexus_input_key(run))?.as_deref() {
        Some(Record::NexusInput(input)) => Ok(Some(input.0.clone())),
        Some(other) => Err(wrong_record(other)),
        None => Ok(None),
    }
}

/// Returns the link with which the handler's work points back to the operation.
pub(crate) fn link(tables: &dyn Tables, run: &RunRef) -> Result<Option<Link>, Fault> {
    let found = find(tables, run)?.zip(namespace::by_number(tables, run.namespace)?);
    Ok(found.map(|(found, namespace)| Link {
        variant: Some(link::Variant::NexusOperation(link::NexusOperation {
            namespace: namespace.name.clone(),
            operation_id: run.id.clone(),
            run_id: found.run_id.clone(),
        })),
    }))
}

/// The entry of ListNexusOperationExecutions.
#[must_use]
pub fn list_info(run: &NexusRun) -> NexusOperationExecutionListInfo {
    let operation = &run.operation;
    let took = |closed_at: Timestamp| closed_at.since(operation.scheduled_at).to_proto();
    NexusOperationExecutionListInfo {
        operation_id: run.run.id.clone(),
        run_id: run.run_id.clone(),
        endpoint: operation.endpoint.clone(),
        service: operation.service.clone(),
        operation: operation.operation.clone(),
        schedule_time: Some(operation.scheduled_at.to_proto()),
        close_time: run.closed_at.map(Timestamp::to_proto),
        status: run.status,
        search_attributes: Some(search_attributes(run)),
        state_transition_count: run.closed_at.map_or(0, |_| run.state_transitions),
        execution_duration: run.closed_at.map(took),
        state_size_bytes: 0,
    }
}

/// The description of a run with its current [`operation`].
#[must_use]
pub fn execution_info(
    run: &NexusRun,
    operation: &NexusOperation,
    now: Timestamp,
) -> NexusOperationExecutionInfo {
    let (pending, is_open) = (describe::operation_info(operation), run.closed_at.is_none());
    let (scheduled_at, longest) = (operation.scheduled_at, operation.schedule_to_close);
    let until = run.closed_at.unwrap_or(now).max(scheduled_at);
    let mut attributes = search_attributes(run);
    quarantine::describe(&run.quarantined, &mut attributes.indexed_fields);
    let cancel = pending.cancellation_info.zip(operation.cancel.as_ref());
    let cancellation_info = cancel.map(|(info, cancel)| NexusOperationExecutionCancellationInfo {
        requested_time: Some(cancel.requested_at.to_proto()),
        state: info.state,
        attempt: attempt(&cancel.call),
        last_attempt_complete_time: info.last_attempt_complete_time,
        last_attempt_failure: info.last_attempt_failure,
        next_attempt_schedule_time: info.next_attempt_schedule_time.filter(|_| is_open),
        blocked_reason: String::new(),
        reason: run.cancel_request.iter().map(|it| &*it.reason).collect(),
    });
    NexusOperationExecutionInfo {
        operation_id: run.run.id.clone(),
        run_id: run.run_id.clone(),
        endpoint: pending.endpoint,
        service: pending.service,
        operation: pending.operation,
        status: run.status,
        state: if is_open { pending.state } else { 0 },
        schedule_to_close_timeout: pending.schedule_to_close_timeout,
        schedule_to_start_timeout: pending.schedule_to_start_timeout,
        start_to_close_timeout: pending.start_to_close_timeout,
        attempt: attempt(&operation.start),
        schedule_time: pending.scheduled_time,
        expiration_time: (!longest.is_zero()).then(|| scheduled_at.after(longest).to_proto()),
        close_time: run.closed_at.map(Timestamp::to_proto),
        last_attempt_complete_time: pending.last_attempt_complete_time,
        last_attempt_failure: pending.last_attempt_failure,
        next_attempt_schedule_time: pending.next_attempt_schedule_time.filter(|_| is_open),
        execution_duration: Some(until.since(scheduled_at).to_proto()),
        cancellation_info,
        blocked_reason: String::new(),
        request_id: operation.request_id.clone(),
        operation_token: pending.operation_token,
        state_transition_count: run.state_transitions,
        search_attributes: Some(attributes),
        nexus_header: operation.header.clone(),
        user_metadata: run.user_metadata.as_deref().cloned(),
        links: run.links.iter().map(|link| link.0.clone()).collect(),
        identity: run.identity.clone(),
        state_size_bytes: bincode::serialized_size(run).map_or(0, u64::cast_signed),
    }
}

/// Unlike the operations of workflows, a standalone one counts the attempt that is under way.
fn attempt(call: &NexusCall) -> i32 {
    let is_under_way = matches!(
        call.state,
        NexusCallState::Ready | NexusCallState::OutOfTime { .. }
    );
    call.attempts.saturating_add(is_under_way.into())
}

fn search_attributes(run: &NexusRun) -> SearchAttributes {
    let fields = run.search_attributes.iter();
    let fields = fields.map(|(name, value)| (name.clone(), value.0.clone()));
    SearchAttributes {
        indexed_fields: fields.collect(),
    }
}
