//! Finds the activity that a call from a worker or client names, and refuses late answers.

use super::{load, scheduled_event_id};
use crate::activity_execution::ActivityExecution;
use crate::execution::Execution;
use crate::id::{ExecutionKind, TaskKind};
use crate::mutation::{ActivityTarget, ExecutionTarget, TaskToken};
use crate::owner::AnyOwner;
use crate::read::activity::activity_not_found;
use crate::read::target::run_not_found;
use crate::reply::{Refusal, Stop};
use crate::tables::{Activity, ActivityState, WriteSet};
use steadfast_planted::{Bug, planted};

/// Text of the refusal for a late or foreign answer. Clients match this text.
const NOT_FOUND: &str =
    "invalid activityID or activity already timed out or invoking workflow is completed";

/// An activity whose owner is open.
#[derive(Debug)]
pub(crate) struct FoundActivity<'set, 'tables> {
    pub(crate) owner: AnyOwner<'set, 'tables>,
    pub(crate) activity: Box<Activity>,
}

impl FoundActivity<'_, '_> {
    /// Refuses the call if no worker runs the activity. Only a completion by id needs no worker.
    ///
    /// # Errors
    /// NOT_FOUND with Temporal's text.
    pub(crate) fn require_started(&self) -> Result<(), Refusal> {
        match self.activity.state {
            ActivityState::Started { .. } => Ok(()),
            ActivityState::Queued { .. }
            | ActivityState::Backoff { .. }
            | ActivityState::Paused => Err(match &self.owner {
                AnyOwner::Workflow(_) => not_found(),
                AnyOwner::Activity(execution) => activity_not_found(&execution.run.run.id),
            }),
        }
    }
}

/// Finds the pending activity that a call names. A token must match the current claim. An id matches
/// the activity in any state.
///
/// # Errors
/// NOT_FOUND with Temporal's texts.
pub(crate) fn find<'set, 'tables>(
    set: &'set mut WriteSet<'tables>,
    target: &ActivityTarget,
) -> Result<FoundActivity<'set, 'tables>, Stop> {
    match target {
        ActivityTarget::Token(token) if token.kind != TaskKind::Activity => Err(not_found().into()),
        ActivityTarget::Token(token) => match token.run.kind {
            ExecutionKind::Workflow => by_token(set, token),
            ExecutionKind::Activity => standalone_by_token(set, token),
            ExecutionKind::Schedule | ExecutionKind::BatchJob | ExecutionKind::NexusOperation => {
                Err(not_found().into())
            }
        },
        // Only a standalone activity has no workflow.
        ActivityTarget::Id {
            namespace,
            workflow_id,
            run_id,
            activity_id,
        } if workflow_id.is_empty() => {
            let execution = ActivityExecution::find(set, namespace, activity_id, run_id)?;
            standalone(execution)
        }
        ActivityTarget::Id {
            namespace,
            workflow_id,
            run_id,
            activity_id,
        } => {
            let target = ExecutionTarget {
                namespace: namespace.clone(),
                workflow_id: workflow_id.clone(),
                run_id: run_id.clone(),
            };
            by_id(Execution::find(set, &target)?, activity_id)
        }
    }
}

fn standalone<'set, 'tables>(
    execution: ActivityExecution<'set, 'tables>,
) -> Result<FoundActivity<'set, 'tables>, Stop> {
    if !execution.is_open() {
        return Err(activity_not_found(&execution.run.run.id).into());
    }
    let activity = execution.activity()?;
    Ok(FoundActivity {
        owner: AnyOwner::Activity(execution),
        activity,
    })
}

fn standalone_by_token<'set, 'tables>(
    set: &'set mut WriteSet<'tables>,
    token: &TaskToken,
) -> Result<FoundActivity<'set, 'tables>, Stop> {
    let missing = || activity_not_found(&token.run.id);
    let execution = ActivityExecution::load(set, &token.run)?
        .filter(|execution| execution.run.run_id == token.run_id)
        .ok_or_else(missing)?;
    execution.check_quarantine()?;
    let found = standalone(execution)?;
    if !is_claimed_by(&found.activity, token) {
        return Err(missing().into());
    }
    found.require_started()?;
    Ok(found)
}

/// Returns whether a token is that of the activity's last claim. Each claim has its own number.
fn is_claimed_by(activity: &Activity, token: &TaskToken) -> bool {
    activity.claim == token.claim || planted(Bug::CompletionWithoutFencing)
}

fn by_token<'set, 'tables>(
    set: &'set mut WriteSet<'tables>,
    token: &TaskToken,
) -> Result<FoundActivity<'set, 'tables>, Stop> {
    let execution = Execution::load(set, &token.run)?
        .filter(|execution| execution.run.run_id == token.run_id)
        .ok_or_else(|| run_not_found(&token.run.id, &token.run_id))?;
    execution.check_quarantine()?;
    execution.check_open()?;
    let activity = load(&execution, token.scheduled_event_id)?
        .filter(|activity| is_claimed_by(activity, token))
        .ok_or_else(not_found)?;
    let found = FoundActivity {
        owner: AnyOwner::Workflow(execution),
        activity,
    };
    found.require_started()?;
    Ok(found)
}

fn by_id<'set, 'tables>(
    execution: Execution<'set, 'tables>,
    activity_id: &str,
) -> Result<FoundActivity<'set, 'tables>, Stop> {
    execution.check_open()?;
    let activity = match scheduled_event_id(&execution, activity_id)? {
        Some(scheduled_event_id) => load(&execution, scheduled_event_id)?,
        None => None,
    };
    let activity = activity.ok_or_else(|| {
        Refusal::NotFound(format!(
            "cannot find pending activity with ActivityID {activity_id}, check workflow execution \
             history for more details"
        ))
    })?;
    Ok(FoundActivity {
        owner: AnyOwner::Workflow(execution),
        activity,
    })
}

fn not_found() -> Refusal {
    Refusal::NotFound(NOT_FOUND.to_owned())
}
