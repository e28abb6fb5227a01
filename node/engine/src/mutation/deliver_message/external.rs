//! Signals and cancel requests from one execution to another, and their results.

use super::parent::is_child;
use super::{load_open_run, parent_closed, wake};
use crate::execution::{Execution, HISTORY_SERVICE, send};
use crate::id::RunRef;
use crate::mutation::signal_workflow_execution::{Signal, add_signal, check_signal};
use crate::read;
use crate::reply::{Fault, Refusal, Stop};
use crate::rules::Rule;
use crate::tables::{ExternalTarget, MessageBody, RequestCancelExternal, SignalExternal, WriteSet};
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::enums::v1::{
    CancelExternalWorkflowExecutionFailedCause as CancelCause, NamespaceState,
    SignalExternalWorkflowExecutionFailedCause as SignalCause,
};

/// Why a target can't be reached.
enum Unreachable {
    Namespace,
    Execution,
}

/// Returns whether the source is still open. A closed run sends nothing, as in Temporal. (Once
/// shards are split, this check belongs to the sender's side.)
fn is_source_open(set: &WriteSet<'_>, source: &RunRef) -> Result<bool, Fault> {
    Ok(set.run(source)?.is_some_and(|run| run.close.is_none()))
}

/// Finds the target run. An execution can't send to itself.
fn find_target(
    set: &WriteSet<'_>,
    source: &RunRef,
    target: &ExternalTarget,
) -> Result<Result<RunRef, Unreachable>, Fault> {
    let deleted = i32::from(NamespaceState::Deleted);
    let namespace = set.namespace(target.namespace)?;
    if namespace.is_none_or(|namespace| namespace.state == deleted) {
        return Ok(Err(Unreachable::Namespace));
    }
    if target.namespace == source.namespace && target.workflow_id == source.id {
        return Ok(Err(Unreachable::Execution));
    }
    let (workflow_id, run_id) = (&target.workflow_id, &target.run_id);
    let Ok(run) = read::resolve(set, target.namespace, workflow_id, run_id)? else {
        return Ok(Err(Unreachable::Execution));
    };
    // A closed run refuses each signal and accepts each request to cancel, whoever its parent is.
    let is_over = run.close.is_some() && set.follows(Rule::CancelOfClosedRun);
    let allowed = !target.child_workflow_only || is_over || is_child(set, &run, source)?;
    if !allowed || !run.quarantined.is_empty() {
        return Ok(Err(Unreachable::Execution));
    }
    Ok(Ok(run.run.clone()))
}

fn source_execution(source: &RunRef, target: &ExternalTarget) -> WorkflowExecution {
    WorkflowExecution {
        workflow_id: source.id.clone(),
        run_id: target.source_run_id.clone(),
    }
}

/// Sends the result back to the source. Cause 0 means success.
fn send_result(
    set: &mut WriteSet<'_>,
    source: &RunRef,
    initiated_event_id: i64,
    target: &ExternalTarget,
    cause: i32,
) {
    let from = RunRef::workflow(target.namespace, target.workflow_id.clone(), 0);
    let to = source.clone();
    let body = MessageBody::ExternalResult { to, cause };
    send(set, from, initiated_event_id, body);
}

/// Signals the target. If the target is about to close, the signal is refused and delivered later.
pub(super) fn signal(
    set: &mut WriteSet<'_>,
    source: &RunRef,
    initiated_event_id: i64,
    signal: &SignalExternal,
) -> Result<(), Stop> {
    if !is_source_open(set, source)? {
        return Ok(());
    }
    let cause = match find_target(set, source, &signal.target)? {
        Ok(run) => match Execution::load(set, &run)? {
            Some(execution) => signal_run(execution, source, signal)?,
            None => Some(SignalCause::ExternalWorkflowExecutionNotFound),
        },
        Err(Unreachable::Namespace) => Some(SignalCause::NamespaceNotFound),
        Err(Unreachable::Execution) => Some(SignalCause::ExternalWorkflowExecutionNotFound),
    };
    let cause = cause.map_or(0, i32::from);
    send_result(set, source, initiated_event_id, &signal.target, cause);
    Ok(())
}

fn signal_run(
    mut execution: Execution<'_, '_>,
    source: &RunRef,
    signal: &SignalExternal,
) -> Result<Option<SignalCause>, Stop> {
    match check_signal(&execution) {
        Ok(()) => {}
        Err(Refusal::InvalidArgument(_)) => {
            return Ok(Some(SignalCause::SignalCountLimitExceeded));
        }
        Err(Refusal::NotFound(_)) => {
            return Ok(Some(SignalCause::ExternalWorkflowExecutionNotFound));
        }
        Err(later) => return Err(later.into()),
    }
    let new = Signal {
        name: &signal.signal_name,
        input: signal.input.as_ref().map(|input| input.0.clone()),
        identity: HISTORY_SERVICE,
        header: signal.header.as_ref().map(|header| header.0.clone()),
        request_id: &signal.target.request_id,
        links: Vec::new(),
        external: Some(source_execution(source, &signal.target)),
    };
    if add_signal(&mut execution, new)? {
        wake(execution)?;
    }
    Ok(None)
}

/// Requests that the target cancels itself. This succeeds too if the target is closed or has such a
/// request already.
pub(super) fn request_cancel(
    set: &mut WriteSet<'_>,
    source: &RunRef,
    initiated_event_id: i64,
    request: &RequestCancelExternal,
) -> Result<(), Fault> {
    if !is_source_open(set, source)? {
        return Ok(());
    }
    let target = &request.target;
    let cause = match find_target(set, source, target)? {
        Ok(run) => {
            // A child that waits for a place closes at once. SDKs expect the result before that end.
            let answers_first = set.follows(Rule::WorkflowLimits);
            if answers_first {
                send_result(set, source, initiated_event_id, target, 0);
            }
            if let Some(execution) = load_open_run(set, &run)? {
                let reason_and_id = (request.reason.as_str(), target.request_id.as_str());
                let by = source_execution(source, target);
                parent_closed::request_cancel(execution, by, initiated_event_id, reason_and_id)?;
            }
            if answers_first {
                return Ok(());
            }
            0
        }
        Err(Unreachable::Namespace) => CancelCause::NamespaceNotFound.into(),
        Err(Unreachable::Execution) => CancelCause::ExternalWorkflowExecutionNotFound.into(),
    };
    send_result(set, source, initiated_event_id, target, cause);
    Ok(())
}

/// Writes the result into the source's history.
pub(super) fn record_result(
    set: &mut WriteSet<'_>,
    to: &RunRef,
    initiated_event_id: i64,
    cause: i32,
) -> Result<(), Fault> {
    let Some(mut execution) = load_open_run(set, to)? else {
        return Ok(());
    };
    if execution.record_external_result(initiated_event_id, cause)? {
        wake(execution)?;
    }
    Ok(())
}
