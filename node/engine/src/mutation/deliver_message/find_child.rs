//! Finds out what became of a child that is pending in the new run of a reset. The child may have
//! reported to another run, or while no run was open, so it repeats its reports.
//!
//! | the child | the parent gets |
//! |---|---|
//! | runs | its start, if the parent lacks it |
//! | has ended | its start, if the parent lacks it, and its end |
//! | does not exist, and the parent has no start | the result of a new start |
//! | was deleted | a failure that says so |

use super::parent::{find_open_parent, is_child};
use super::start_child;
use crate::event::{Attributes, NewEvent};
use crate::execution::{child, send};
use crate::id::{ExecutionKind, RunRef};
use crate::import::has_imports;
use crate::packs;
use crate::proto::Proto;
use crate::read::target::{locate, number_of};
use crate::read::{self, StoredRun, history};
use crate::reply::{Fault, Stop};
use crate::rules::Rule;
use crate::tables::{Child, MessageBody, Run, StartChild, WriteSet};
use crate::tables::{Record, Records, keys, wrong_record};
use steadfast_proto::temporal::common::v1::{WorkflowExecution, WorkflowType};
use steadfast_proto::temporal::enums::v1::RetryState;
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::failure::v1::{Failure, ServerFailureInfo};
use steadfast_proto::temporal::history::v1::ChildWorkflowExecutionFailedEventAttributes;

/// Limits the runs that one mutation reads. Other workflows may have used the child's id since.
const SLICE_RUNS: usize = 100;
/// Limits the search of a reset for moved children to about 10,000 runs. Beyond it, the message of a
/// child waits for the recall.
const RESET_SEARCH_STEPS: u64 = 100_000;
const DELETED: &str = "the child workflow was deleted, so its result is unknown";

enum Search {
    /// The newest run of the child's chain.
    Found(StoredRun),
    Missing,
    /// The search continues with the runs below this number.
    Paused(u64),
}

pub(super) fn apply(
    set: &mut WriteSet<'_>,
    source: &RunRef,
    initiated_event_id: i64,
    below: u64,
    start: Option<Box<StartChild>>,
) -> Result<(), Stop> {
    let pending = child::load(set, source, initiated_event_id)?;
    let (Some(parent), Some(pending)) = (read::run(set, source)?, pending) else {
        return Ok(());
    };
    if find_open_parent(set, source, initiated_event_id)?.is_some_and(|run| run.run != *source) {
        // The run of a later reset has sent its own message.
        return Ok(());
    }
    let start = start.filter(|_| pending.run_id.is_empty());
    match (search(set, &parent, &pending, below)?, start) {
        (Search::Paused(below), start) => {
            let body = MessageBody::FindChild { below, start };
            send(set, source.clone(), initiated_event_id, body);
        }
        (Search::Found(run), _) => {
            adopt(set, &parent, &run, initiated_event_id);
            repeat_reports(set, source, &pending, &run)?;
        }
        (Search::Missing, Some(start)) => {
            start_child::apply(set, source, initiated_event_id, &start)?;
        }
        (Search::Missing, None) => {
            report_end(
                set,
                source,
                &pending,
                deleted_event(&pending, &pending.run_id),
            );
        }
    }
    Ok(())
}

/// Returns the moved runs that the new run of a reset will ask for their ends. The reset waits for
/// them, so that no message has to.
pub(in crate::mutation) fn moved_children(
    set: &WriteSet<'_>,
    parent: &RunRef,
) -> Result<Vec<RunRef>, Fault> {
    let mut moved = Vec::new();
    if !set.follows(Rule::Packs) {
        return Ok(moved);
    }
    let Some(parent) = read::run(set, parent)?.filter(|run| run.pending_children > 0) else {
        return Ok(moved);
    };
    let until = set.budget.used() + RESET_SEARCH_STEPS;
    for found in Records::under(set, &keys::child_prefix(&parent.run)) {
        let (_, record) = found?;
        let Record::Child(pending) = &*record else {
            return Err(wrong_record(&record));
        };
        let mut below = packs::state(set, pending.namespace)?.map(|_| u64::MAX);
        while let Some(from) = below.take() {
            match search(set, &parent, pending, from)? {
                Search::Found(run) => moved.extend(run.is_moved().then(|| run.run.clone())),
                Search::Paused(next) if set.budget.used() < until => below = Some(next),
                Search::Paused(_) | Search::Missing => {}
            }
        }
    }
    Ok(moved)
}

fn search(set: &WriteSet<'_>, parent: &Run, pending: &Child, below: u64) -> Result<Search, Fault> {
    let event_id = pending.initiated_event_id;
    // Run numbers only grow, and a child is younger than the run that initiated it.
    // Imported runs keep that order only for the newest run of an id.
    let has_imports =
        has_imports(set, pending.namespace)? || has_imports(set, parent.run.namespace)?;
    let first = number_of(
        set,
        pending.namespace,
        &pending.workflow_id,
        &pending.run_id,
    )?;
    let oldest = if has_imports {
        0
    } else {
        first.unwrap_or_else(|| parent.author_of(event_id))
    };
    let (kind, id) = (ExecutionKind::Workflow, &pending.workflow_id);
    let runs = read::target::runs_below(set, kind, pending.namespace, id, Some(below));
    for (count, reference) in (1..).zip(runs) {
        let reference = reference?;
        if reference.number < oldest {
            break;
        }
        if let Some(run) = read::run(set, &reference)? {
            let is_found = if pending.run_id.is_empty() {
                let named = run.parent.as_ref();
                named.is_some_and(|named| named.initiated_event_id == event_id)
                    && is_child(set, &run, &parent.run)?
            } else {
                run.first_execution_run_id == pending.run_id
            };
            if is_found && !(has_imports && has_later_run(set, &run)?) {
                return Ok(Search::Found(run));
            }
        }
        if count >= set.slice(SLICE_RUNS) {
            return Ok(Search::Paused(reference.number));
        }
    }
    Ok(Search::Missing)
}

/// Returns whether the run that follows this one in its chain exists.
fn has_later_run(set: &WriteSet<'_>, run: &Run) -> Result<bool, Fault> {
    let next = run.close.iter().map(|close| &close.new_execution_run_id);
    for run_id in next.chain([&run.reset_run_id]) {
        if locate(set, run.run.kind, run.run.namespace, &run.run.id, run_id)?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Gives an imported child the number of its parent.
fn adopt(set: &mut WriteSet<'_>, parent: &Run, child: &Run, initiated_event_id: i64) {
    let mut child = Box::new(child.clone());
    if let Some(named) = child.parent.as_mut().filter(|named| named.run.number == 0) {
        named.run = RunRef {
            number: parent.author_of(initiated_event_id),
            ..parent.run.clone()
        };
        set.put(keys::run_key(&child.run), Record::Run(child));
    }
}

fn repeat_reports(
    set: &mut WriteSet<'_>,
    parent: &RunRef,
    pending: &Child,
    run: &Run,
) -> Result<(), Fault> {
    let initiated_event_id = pending.initiated_event_id;
    if pending.run_id.is_empty() {
        let body = MessageBody::ChildStarted {
            parent: parent.clone(),
            run_id: run.first_execution_run_id.clone(),
            policy: pending.parent_close_policy,
        };
        send(set, run.run.clone(), initiated_event_id, body);
    }
    let Some(close) = &run.close else {
        return Ok(());
    };
    // Nobody would get the end, so it is not worth a recall.
    if run.is_moved() && find_open_parent(set, parent, initiated_event_id)?.is_none() {
        return Ok(());
    }
    // If the newest run of the chain names a later one, the later one was deleted.
    let mut event = None;
    if close.new_execution_run_id.is_empty() && run.reset_run_id.is_empty() {
        let closing = history::decode_events(history::event(set, run, close.event_id)?)?.pop();
        if let Some(closing) = closing.and_then(|closing| closing.attributes) {
            event = child::event_for_parent(set, run, initiated_event_id, &closing)?;
        }
    }
    let event = event.unwrap_or_else(|| deleted_event(pending, &run.first_execution_run_id));
    report_end(set, parent, pending, event);
    Ok(())
}

/// Sends the end in the child's name, so that it comes after the reports that are under way.
fn report_end(set: &mut WriteSet<'_>, parent: &RunRef, pending: &Child, event: Attributes) {
    let child = RunRef::workflow(pending.namespace, pending.workflow_id.clone(), 0);
    let body = MessageBody::ChildClosed {
        parent: parent.clone(),
        event: Box::new(Proto(NewEvent::from(event).into_event(0, set.now))),
    };
    send(set, child, pending.initiated_event_id, body);
}

fn deleted_event(pending: &Child, run_id: &str) -> Attributes {
    let info = ServerFailureInfo {
        non_retryable: true,
    };
    let failed = ChildWorkflowExecutionFailedEventAttributes {
        failure: Some(Failure {
            message: DELETED.to_owned(),
            failure_info: Some(FailureInfo::ServerFailureInfo(info)),
            ..Failure::default()
        }),
        namespace: pending.namespace_name.clone(),
        namespace_id: pending.namespace_id.clone(),
        workflow_execution: Some(WorkflowExecution {
            workflow_id: pending.workflow_id.clone(),
            run_id: run_id.to_owned(),
        }),
        workflow_type: Some(WorkflowType {
            name: pending.workflow_type.clone(),
        }),
        initiated_event_id: pending.initiated_event_id,
        started_event_id: 0,
        retry_state: RetryState::NonRetryableFailure.into(),
    };
    Attributes::ChildWorkflowExecutionFailedEventAttributes(failed)
}
