//! Checks Nexus operations and endpoints.

use super::pending::is_being_repaired;
use super::{Report, count};
use crate::id::RunRef;
use crate::nexus::{endpoint, stored};
use crate::outgoing::{Destination, ReadyCall};
use crate::reply::Fault;
use crate::tables::{NexusCallState, NexusOperation, Run, Tables, keys};

/// Checks that the operations of an open run are counted, and have their due items and calls.
pub(super) fn check_operations(
    tables: &dyn Tables,
    run: &Run,
    report: &mut Report,
) -> Result<(), Fault> {
    let (id, number) = (&run.run.id, run.run.number);
    let operations = stored::all(tables, &run.run)?;
    let (counted, found) = (run.added.pending_nexus_operations, operations.len());
    report.require(counted == found as u64, || {
        format!("{id}/{number}: {counted} operations are counted, {found} are there")
    });
    operations
        .iter()
        .try_for_each(|operation| check_operation(tables, &run.run, operation, report))
}

/// Checks that something will end an operation: a call, a retry, a time-out, or the handler that has
/// started it.
pub(super) fn check_operation(
    tables: &dyn Tables,
    run: &RunRef,
    operation: &NexusOperation,
    report: &mut Report,
) -> Result<(), Fault> {
    let name = || {
        format!(
            "{}/{}: operation {}",
            run.id, run.number, operation.scheduled_event_id
        )
    };
    let goes_on = operation.call().is_none_or(|(_, call)| match call.state {
        NexusCallState::Ready | NexusCallState::BackingOff { .. } => true,
        NexusCallState::OutOfTime { .. } => operation.deadline().is_some(),
        NexusCallState::Succeeded | NexusCallState::Failed => operation.started_at.is_some(),
        NexusCallState::Waiting => false,
    });
    report.require(goes_on, || format!("{} waits for ever", name()));
    let items = operation.due_items().into_iter();
    let items = items.map(|(at, kind)| keys::due_key(at, run, &kind));
    let call = operation.ready_call(run).map(|call| {
        let destination = Destination::new(call.run.namespace, call.kind, &operation.endpoint);
        ReadyCall { destination, call }.key()
    });
    for key in items.chain(call) {
        let is_there =
            super::pending::is_indexed(tables, run, &key)? || is_being_repaired(tables, run)?;
        report.require(is_there, || {
            format!("{} lacks a due item or its call", name())
        });
    }
    Ok(())
}

/// Checks that each endpoint has its name, and each name an endpoint.
pub(super) fn check_endpoints(tables: &dyn Tables, report: &mut Report) -> Result<(), Fault> {
    let mut endpoints = 0;
    for found in endpoint::all_from(tables, &[]) {
        let found = found?;
        let name = &found.spec.name;
        report.require(endpoint::id_of(tables, name)? == Some(found.id), || {
            format!("endpoint {name} is not found by its name")
        });
        endpoints += 1;
    }
    let names = count(tables, &keys::nexus_endpoint_name_key(""))?;
    report.require(names == endpoints, || {
        format!("{endpoints} endpoints have {names} names")
    });
    Ok(())
}
