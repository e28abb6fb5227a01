//! Reports of a child to its parent: that it started, could not start, or closed.

use super::parent::load_open_parent;
use super::wake;
use crate::execution::send;
use crate::id::RunRef;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{MessageBody, WriteSet};
use steadfast_proto::temporal::enums::v1::ParentClosePolicy;
use steadfast_proto::temporal::history::v1::HistoryEvent;

/// The child started. If the parent has closed in the meantime, the child follows its parent close
/// policy.
pub(super) fn record_start(
    set: &mut WriteSet<'_>,
    child: &RunRef,
    parent: &RunRef,
    initiated_event_id: i64,
    (run_id, policy): (&str, i32),
) -> Result<(), Fault> {
    if let Some(mut execution) = load_open_parent(set, parent, initiated_event_id)? {
        let pending = execution.child(initiated_event_id)?;
        let Some(pending) = pending.filter(|pending| pending.run_id.is_empty()) else {
            return Ok(());
        };
        execution.record_child_started(pending, run_id)?;
        return wake(execution);
    }
    if policy != i32::from(ParentClosePolicy::Abandon) {
        let body = MessageBody::ParentClosed {
            namespace: child.namespace,
            workflow_id: child.id.clone(),
            run_id: run_id.to_owned(),
            policy,
        };
        send(set, parent.clone(), initiated_event_id, body);
    }
    Ok(())
}

/// The child could not be started.
pub(super) fn record_start_failure(
    set: &mut WriteSet<'_>,
    parent: &RunRef,
    initiated_event_id: i64,
    cause: i32,
) -> Result<(), Fault> {
    let Some(mut execution) = load_open_parent(set, parent, initiated_event_id)? else {
        return Ok(());
    };
    if execution.run.run != *parent && execution.set.follows(Rule::ChildrenFollowResets) {
        // The run of a reset tries the start itself, and may have succeeded.
        return Ok(());
    }
    let pending = execution.child(initiated_event_id)?;
    let Some(pending) = pending.filter(|pending| pending.run_id.is_empty()) else {
        return Ok(());
    };
    execution.record_child_start_failed(pending, cause)?;
    wake(execution)
}

/// The last run of the child closed.
pub(super) fn record_close(
    set: &mut WriteSet<'_>,
    parent: &RunRef,
    initiated_event_id: i64,
    event: HistoryEvent,
) -> Result<(), Fault> {
    let Some(mut execution) = load_open_parent(set, parent, initiated_event_id)? else {
        return Ok(());
    };
    let Some(attributes) = event.attributes else {
        return Err(Fault::Decode("a child's close has no event".to_owned()));
    };
    let Some(pending) = execution.child(initiated_event_id)? else {
        return Ok(());
    };
    execution.record_child_closed(&pending, attributes)?;
    wake(execution)
}
