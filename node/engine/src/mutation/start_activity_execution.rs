//! StartActivityExecution: starts an activity without a workflow.

use super::handler::{Handler, Source};
use super::id_policy::require_registered;
use crate::activity_execution::{ActivityExecution, ONLY_ACTIVITY, Opening};
use crate::effect::AssignedTask;
use crate::execution::{activity, find_namespace};
use crate::id::{QueueKey, TaskKind};
use crate::owner::Owner;
use crate::read::activity::{attempts, newest_activity_run};
use crate::read::namespace;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{ActivityRun, CallHash, Tables, WriteSet};
use steadfast_proto::temporal::enums::v1::{
    ActivityExecutionStatus, ActivityIdConflictPolicy as Conflict, ActivityIdReusePolicy as Reuse,
};
use steadfast_proto::temporal::workflowservice::v1::StartActivityExecutionRequest;

pub(super) struct StartActivityExecution<'a>(pub(super) &'a StartActivityExecutionRequest);

impl Handler for StartActivityExecution<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        let namespace = find_namespace(set, &request.namespace)?;
        require_registered(&namespace)?;
        let opening = Opening::new(set, &namespace, request)?;
        let newest = newest_activity_run(&*set, namespace.number, &request.activity_id)?;
        if let Some(run) = newest {
            let existing = Reply::ActivityStarted {
                run_id: run.run_id.clone(),
                started: false,
                eager_task: repeated_task(set, &run, request)?.map(Box::new),
            };
            if hash_of(request).is_in(&attempts(&*set, &run)?.added.calls) {
                return Ok(existing);
            }
            if uses_existing(&run, request)? {
                attach(set, &run, request)?;
                return Ok(existing);
            }
        }
        let (run_id, eager_task) = opening.open(set)?;
        Ok(Reply::ActivityStarted {
            run_id,
            started: true,
            eager_task: eager_task.map(Box::new),
        })
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        let Self(request) = *self;
        if request.request_eager_execution {
            // The caller gets the task, so no poll is needed.
            return Ok(Vec::new());
        }
        let namespace = namespace::by_name(tables, &request.namespace)?;
        let queue = request.task_queue.as_ref().zip(namespace);
        let queue = queue.map(|(queue, namespace)| {
            QueueKey::new(namespace.number, TaskKind::Activity, &queue.name)
        });
        Ok(queue.into_iter().collect())
    }
}

/// Returns the task of an eager start again, because the first answer may be lost. Later attempts
/// belong to other workers.
fn repeated_task(
    set: &mut WriteSet<'_>,
    run: &ActivityRun,
    request: &StartActivityExecutionRequest,
) -> Result<Option<AssignedTask>, Fault> {
    let is_repeated = !request.request_id.is_empty() && run.start_request_id == request.request_id;
    if !(is_repeated
        && request.request_eager_execution
        && attempts(&*set, run)?.added.started_eagerly)
    {
        return Ok(None);
    }
    match ActivityExecution::load(set, &run.run)?.filter(Owner::is_active) {
        Some(execution) => activity::rebuild_assigned_task(&execution, ONLY_ACTIVITY),
        None => Ok(None),
    }
}

fn hash_of(request: &StartActivityExecutionRequest) -> CallHash {
    CallHash::of(&["start", &request.request_id])
}

/// Attaches the callbacks and links of a start to the running activity, if the start asks for that.
fn attach(
    set: &mut WriteSet<'_>,
    run: &ActivityRun,
    request: &StartActivityExecutionRequest,
) -> Result<(), Stop> {
    if let Some(options) = request.on_conflict_options
        && set.follows(Rule::Callbacks)
        && run.start_request_id != request.request_id
        && let Some(mut execution) = ActivityExecution::load(set, &run.run)?
    {
        execution.check_quarantine()?;
        let has_new_callbacks = options.attach_completion_callbacks
            && execution.attach_callbacks(&request.request_id, &request.completion_callbacks)?;
        let has_new_links = options.attach_links && execution.attach_links(&request.links)?;
        if !request.request_id.is_empty() && execution.set.follows(Rule::AttachedActivityStarts) {
            execution.remember_call(hash_of(request))?;
        }
        if has_new_callbacks || has_new_links {
            execution.finish()?;
        }
    }
    Ok(())
}

/// Returns whether the reply names the existing run, instead of a new one.
fn uses_existing(
    run: &ActivityRun,
    request: &StartActivityExecutionRequest,
) -> Result<bool, Refusal> {
    if !request.request_id.is_empty() && run.start_request_id == request.request_id {
        return Ok(true);
    }
    let is_completed = run.status == i32::from(ActivityExecutionStatus::Completed);
    let is_allowed = if run.closed_at.is_none() {
        if request.id_conflict_policy() == Conflict::UseExisting {
            return Ok(true);
        }
        false
    } else {
        match request.id_reuse_policy() {
            Reuse::Unspecified | Reuse::AllowDuplicate => true,
            Reuse::AllowDuplicateFailedOnly => !is_completed,
            Reuse::RejectDuplicate => false,
        }
    };
    if is_allowed {
        return Ok(false);
    }
    Err(Refusal::ActivityExecutionAlreadyStarted {
        start_request_id: run.start_request_id.clone(),
        run_id: run.run_id.clone(),
    })
}
