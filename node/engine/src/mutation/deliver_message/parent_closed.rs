//! Notifies the children of a closed parent, in slices. Each child follows its parent close policy.

use super::parent::{find_open_parent, is_child};
use crate::event::{Attributes, NewEvent};
use crate::execution::{Execution, HISTORY_SERVICE, child, send};
use crate::id::{NamespaceNumber, RunRef};
use crate::read;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{MessageBody, Record, WriteSet, keys, wrong_record};
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::enums::v1::ParentClosePolicy;
use steadfast_proto::temporal::history::v1::WorkflowExecutionCancelRequestedEventAttributes;

/// Limits the children that one mutation notifies, so that it writes at most 1,000 records.
pub(super) const SLICE_CHILDREN: usize = 200;
/// Reason in the terminated event.
const REASON: &str = "by parent close policy";

/// Notifies the next slice of children. A child that has not yet reported its start follows its
/// policy when it does.
pub(super) fn close_children(
    set: &mut WriteSet<'_>,
    parent: &RunRef,
    after: i64,
) -> Result<(), Fault> {
    let Some(mut run) = set.run(parent)? else {
        return Ok(());
    };
    let from = keys::child_key(parent, after.saturating_add(1));
    let end = keys::prefix_end(&keys::child_prefix(parent));
    let most = set.slice(SLICE_CHILDREN);
    let children = set.scan(&from, &end, most + 1, false)?;
    let more = children.len() > most;
    let mut last = after;
    for (_, record) in children.iter().take(most) {
        let Record::Child(pending) = record.as_ref() else {
            return Err(wrong_record(record));
        };
        last = pending.initiated_event_id;
        let abandoned = pending.parent_close_policy == i32::from(ParentClosePolicy::Abandon);
        if pending.run_id.is_empty() || abandoned {
            set.record_transition(&child::table::LEFT, pending.state_name());
            continue;
        }
        set.record_transition(&child::table::FOLLOWS, pending.state_name());
        let body = MessageBody::ParentClosed {
            namespace: pending.namespace,
            workflow_id: pending.workflow_id.clone(),
            run_id: pending.run_id.clone(),
            policy: pending.parent_close_policy,
        };
        send(set, parent.clone(), pending.initiated_event_id, body);
    }
    if more {
        let body = MessageBody::CloseChildren { after: last };
        send(set, parent.clone(), 0, body);
    } else {
        run.closes_children = false;
        set.put(keys::run_key(parent), Record::Run(run));
    }
    Ok(())
}

/// Applies the parent close policy to the current run of the child's chain.
pub(super) fn apply(
    set: &mut WriteSet<'_>,
    parent: &RunRef,
    initiated_event_id: i64,
    (namespace, workflow_id, first_run_id): (NamespaceNumber, &str, &str),
    policy: i32,
) -> Result<(), Fault> {
    let current = read::target::current_run(&*set, namespace, workflow_id)?;
    let of_chain = current.filter(|run| run.first_execution_run_id == first_run_id);
    let Some((Some(reference), child)) = of_chain.map(|run| (run.parent.clone(), run)) else {
        return Ok(());
    };
    let is_spared = if set.follows(Rule::ChildrenFollowResets) {
        // After a reset, another run may wait for the child.
        find_open_parent(set, &reference.run, initiated_event_id)?.is_some()
    } else {
        !is_child(set, &child, parent)?
    };
    if is_spared {
        return Ok(());
    }
    let Some(mut execution) = super::load_open_run(set, &child.run)? else {
        return Ok(());
    };
    match ParentClosePolicy::try_from(policy) {
        Ok(ParentClosePolicy::Terminate) => {
            execution.terminate(REASON, None, HISTORY_SERVICE, Vec::new())?;
            execution.finish()
        }
        Ok(ParentClosePolicy::RequestCancel) => {
            let by = WorkflowExecution {
                workflow_id: reference.run.id,
                run_id: reference.run_id,
            };
            request_cancel(execution, by, 0, ("", ""))
        }
        // An unknown policy does nothing, as in Temporal.
        Ok(ParentClosePolicy::Unspecified | ParentClosePolicy::Abandon) | Err(_) => Ok(()),
    }
}

/// Requests that an open run cancels itself, on behalf of another execution. A second request does
/// nothing.
pub(super) fn request_cancel(
    mut execution: Execution<'_, '_>,
    by: WorkflowExecution,
    initiated_event_id: i64,
    (reason, request_id): (&str, &str),
) -> Result<(), Fault> {
    if execution.run.cancel_requested {
        return Ok(());
    }
    let attributes = WorkflowExecutionCancelRequestedEventAttributes {
        cause: reason.to_owned(),
        external_initiated_event_id: initiated_event_id,
        external_workflow_execution: Some(by),
        identity: HISTORY_SERVICE.to_owned(),
    };
    execution.add_or_buffer(NewEvent::from(
        Attributes::WorkflowExecutionCancelRequestedEventAttributes(attributes),
    ))?;
    execution.run.cancel_requested = true;
    request_id.clone_into(&mut execution.run.cancel_request_id);
    if !execution.has_started_workflow_task() {
        // This also ends the start delay of a run that still waits for its first task.
        execution.schedule_first_workflow_task()?;
    }
    execution.finish()
}
