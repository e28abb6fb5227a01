//! Finds the run that a mutation names, and the queue of its next task, before the mutation is
//! applied.

use super::{ActivityTarget, ExecutionTarget, Mutation};
use crate::id::{QueueKey, RunRef, TaskKind};
use crate::read::{self, StoredRun, namespace, resolve};
use crate::reply::Fault;
use crate::tables::Tables;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;

impl Mutation {
    /// Returns the mutation for a caller's request to cancel a workflow.
    #[must_use]
    pub fn cancel(mut request: wire::RequestCancelWorkflowExecutionRequest) -> Self {
        select_chain(
            request.workflow_execution.as_mut(),
            &request.first_execution_run_id,
        );
        Self::RequestCancelWorkflowExecution(request.into())
    }

    /// Returns the mutation for a caller's request to terminate a workflow.
    #[must_use]
    pub fn terminate(mut request: wire::TerminateWorkflowExecutionRequest) -> Self {
        select_chain(
            request.workflow_execution.as_mut(),
            &request.first_execution_run_id,
        );
        Self::TerminateWorkflowExecution(request.into())
    }
}

/// A first run id selects the current run of that chain, whichever run id comes with it. The run id
/// is removed before the proposal, so this holds under every engine version.
fn select_chain(execution: Option<&mut WorkflowExecution>, first_execution_run_id: &str) {
    if let Some(execution) = execution.filter(|_| !first_execution_run_id.is_empty()) {
        execution.run_id.clear();
    }
}

impl ExecutionTarget {
    /// Returns the target that a request names.
    pub(crate) fn of(namespace: &str, execution: Option<&WorkflowExecution>) -> Self {
        let named = execution.cloned().unwrap_or_default();
        Self {
            namespace: namespace.to_owned(),
            workflow_id: named.workflow_id,
            run_id: named.run_id,
        }
    }

    /// Returns the run, if it exists.
    pub(super) fn find(&self, tables: &dyn Tables) -> Result<Option<StoredRun>, Fault> {
        find_run(tables, &self.namespace, &self.workflow_id, &self.run_id)
    }

    /// Returns the queue of the run's next workflow task; see [`next_queue`].
    pub(super) fn next_queue(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        Ok(next_queue(self.find(tables)?))
    }
}

impl ActivityTarget {
    /// Returns the run of the token; `None` if the activity is named by ids.
    pub(super) fn run(&self) -> Option<RunRef> {
        match self {
            Self::Token(token) => Some(token.run.clone()),
            Self::Id { .. } => None,
        }
    }

    /// Returns the queue whose next activity gets the place of this one.
    fn limited_queue(&self, tables: &dyn Tables) -> Result<Option<QueueKey>, Fault> {
        let Self::Token(token) = self else {
            return Ok(None);
        };
        let found = read::target::activity(tables, &token.run, token.scheduled_event_id)?;
        let counted = found.filter(|activity| activity.added.holds_place);
        Ok(counted.map(|activity| activity.queue(token.run.namespace)))
    }

    /// Returns the queues of the tasks that can start when the activity ends.
    pub(super) fn next_queue(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        let run = match self {
            Self::Token(token) => read::run(tables, &token.run)?,
            Self::Id {
                namespace,
                workflow_id,
                run_id,
                ..
            } => find_run(tables, namespace, workflow_id, run_id)?,
        };
        let mut queues = next_queue(run);
        queues.extend(self.limited_queue(tables)?);
        Ok(queues)
    }
}

/// Returns the run with this id, or the newest run of the workflow if `run_id` is empty.
pub(super) fn find_run(
    tables: &dyn Tables,
    namespace: &str,
    workflow_id: &str,
    run_id: &str,
) -> Result<Option<StoredRun>, Fault> {
    let Some(namespace) = namespace::by_name(tables, namespace)? else {
        return Ok(None);
    };
    Ok(resolve(tables, namespace.number, workflow_id, run_id)?.ok())
}

/// Returns the queue of the run's next workflow task. Returns none if the run is closed, or if a
/// workflow task is pending: no other one is added then.
pub(super) fn next_queue(run: Option<StoredRun>) -> Vec<QueueKey> {
    let idle = run.filter(|run| run.workflow_task.is_none() && run.close.is_none());
    idle.map(|run| run.next_queue()).into_iter().collect()
}

/// Returns the queue of a workflow task that may go to any worker.
pub(super) fn normal_queue(run: Option<StoredRun>) -> Vec<QueueKey> {
    run.map(|run| run.normal_queue()).into_iter().collect()
}

/// Returns the queue of the first workflow task of a new run.
pub(super) fn first_queue(
    tables: &dyn Tables,
    namespace: &str,
    task_queue: Option<&TaskQueue>,
) -> Result<Vec<QueueKey>, Fault> {
    let (Some(queue), Some(namespace)) = (task_queue, namespace::by_name(tables, namespace)?)
    else {
        return Ok(Vec::new());
    };
    let kind = TaskKind::Workflow;
    Ok(vec![QueueKey::new(namespace.number, kind, &queue.name)])
}

/// Returns the queue of a pending activity.
pub(super) fn activity_queue(
    tables: &dyn Tables,
    run: &RunRef,
    scheduled_event_id: i64,
) -> Result<Vec<QueueKey>, Fault> {
    let activity = read::target::activity(tables, run, scheduled_event_id)?;
    let queue = activity.map(|activity| activity.queue(run.namespace));
    Ok(queue.into_iter().collect())
}
