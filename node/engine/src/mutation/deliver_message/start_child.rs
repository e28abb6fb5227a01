//! Starts a child, or reports to its parent why the child could not start.

use super::parent::is_child;
use crate::execution::send;
use crate::id::RunRef;
use crate::mutation::id_policy::{self, Decision, Policies};
use crate::mutation::new_run::{NewRun, open_new_run};
use crate::read;
use crate::reply::{Fault, Refusal, Stop};
use crate::rules::Rule;
use crate::tables::{MessageBody, ParentRef, Run, StartChild, WriteSet};
use steadfast_proto::temporal::enums::v1::{
    NamespaceState, ParentClosePolicy, StartChildWorkflowExecutionFailedCause as Cause,
};

/// Starts the child. If the parent has closed in the meantime, only a child with the policy
/// "abandon" starts. (Once shards are split, this check of the parent belongs to the sender's
/// side.)
pub(super) fn apply(
    set: &mut WriteSet<'_>,
    source: &RunRef,
    initiated_event_id: i64,
    start: &StartChild,
) -> Result<(), Stop> {
    let policy = start.initiated.parent_close_policy;
    let open = set.run(source)?.is_some_and(|run| run.close.is_none());
    if !open && policy != i32::from(ParentClosePolicy::Abandon) {
        return Ok(());
    }
    let parent = source.clone();
    match open_child(set, source, initiated_event_id, start)? {
        Ok((child, run_id)) => {
            let body = MessageBody::ChildStarted {
                parent,
                run_id,
                policy,
            };
            send(set, child, initiated_event_id, body);
        }
        Err(cause) => {
            let cause = cause.into();
            let missing_child =
                RunRef::workflow(start.namespace, start.initiated.workflow_id.clone(), 0);
            let body = MessageBody::StartChildFailed { parent, cause };
            send(set, missing_child, initiated_event_id, body);
        }
    }
    Ok(())
}

/// Decides about a running child that another run started before a reset. If the new run shares the
/// child's initiated event, it takes the child over. Otherwise the id policy decides; older rules
/// terminate the child.
fn decide_after_reset(
    set: &WriteSet<'_>,
    source: &RunRef,
    initiated_event_id: i64,
    existing: Option<&Run>,
) -> Result<Option<Decision>, Fault> {
    let Some(run) = existing.filter(|run| run.close.is_none()) else {
        return Ok(None);
    };
    let Some(parent) = &run.parent else {
        return Ok(None);
    };
    if parent.run == *source || !is_child(set, run, source)? {
        return Ok(None);
    }
    let found = run.run.clone();
    let is_shared = set
        .run(source)?
        .is_some_and(|fork| fork.shares_event(initiated_event_id));
    if is_shared && parent.initiated_event_id == initiated_event_id {
        return Ok(Some(Decision::UseExisting(found)));
    }
    let terminate = Some(found);
    Ok((!set.follows(Rule::ChildrenFollowResets)).then_some(Decision::New { terminate }))
}

type Opened = Result<(RunRef, String), Cause>;

fn open_child(
    set: &mut WriteSet<'_>,
    source: &RunRef,
    initiated_event_id: i64,
    start: &StartChild,
) -> Result<Opened, Stop> {
    let registered = i32::from(NamespaceState::Registered);
    let namespace = set.namespace(start.namespace)?;
    let Some(namespace) = namespace.filter(|namespace| namespace.state == registered) else {
        return Ok(Err(Cause::NamespaceNotFound));
    };
    let workflow_id = &start.initiated.workflow_id;
    // An invalid policy fails the start like a conflict. The command accepted it, as in Temporal.
    let Ok(policies) = Policies::of(start.initiated.workflow_id_reuse_policy, 0) else {
        return Ok(Err(Cause::Unspecified));
    };
    let existing = id_policy::find_current_run(set, &namespace, workflow_id)?;
    let decision = match decide_after_reset(set, source, initiated_event_id, existing.as_deref())? {
        Some(decision) => Ok(decision),
        None => id_policy::decide(existing.as_deref(), &start.request_id, policies),
    };
    drop(existing);
    let Ok(decision) = decision else {
        return Ok(Err(Cause::WorkflowAlreadyExists));
    };
    let terminate = match decision {
        Decision::SameRequest(run) | Decision::UseExisting(run) => {
            return match set.run(&run)? {
                Some(found) => Ok(Ok((run, found.first_execution_run_id))),
                None => Err(Fault::Decode("a current run is gone".to_owned()).into()),
            };
        }
        Decision::New { terminate } => terminate,
    };
    let mut author = source.clone();
    let source = read::run(set, source)?;
    if set.follows(Rule::ChildrenFollowResets)
        && let Some(run) = &source
    {
        author.number = run.author_of(initiated_event_id);
    }
    let parent = ParentRef {
        run: author,
        run_id: start.parent_run_id.clone(),
        initiated_event_id,
        root: start.root.clone(),
    };
    let mut new_run = match NewRun::of_child(set, &namespace, start, parent) {
        Ok(new_run) => new_run,
        Err(Stop::Refused(Refusal::FailedPrecondition(_)))
            if start.initiated.versioning_override.is_some() =>
        {
            return Ok(Err(Cause::InvalidVersioningOverride));
        }
        Err(Stop::Refused(_) | Stop::RefusedWithChanges(_)) => return Ok(Err(Cause::Unspecified)),
        Err(Stop::Faulted(fault)) => return Err(fault.into()),
    };
    if let Some(parent) = &source {
        new_run.inherit_from(set, parent)?;
    }
    if let Some(run) = terminate {
        id_policy::terminate_existing(set, &run, &new_run.run_id)?;
    }
    let mut execution = open_new_run(set, new_run)?;
    execution.schedule_workflow_task()?;
    let opened = (execution.run.run.clone(), execution.run.run_id.clone());
    execution.finish()?;
    Ok(Ok(opened))
}
