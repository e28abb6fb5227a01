//! Batch jobs: apply one operation to many executions.
//!
//! The leader finds the executions of a job and proposes one mutation for each. That mutation applies
//! the operation and counts it in the job's progress. So a job operates once on each execution,
//! whichever node leads.

mod operation;
mod reset_point;

pub(crate) use operation::operate;

use crate::effect::Effect;
use crate::execution::{namespace_by_number, new_run_id};
use crate::id::{ExecutionKind, NamespaceNumber, RunRef};
use crate::proto::Proto;
use crate::read::batch::StoredBatchJob;
use crate::reply::Fault;
use crate::retention;
use crate::rules::Rule;
use crate::tables::{BatchJob, BatchProgress, DueKind, Record, VisibilityRow, WriteSet, keys};
use crate::time::Timestamp;
use steadfast_proto::temporal::enums::v1::{BatchOperationState, WorkflowExecutionStatus};
use steadfast_proto::temporal::workflowservice::v1::StartBatchOperationRequest;

/// Adds a job. The leader begins with it at once.
pub(crate) fn start(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    request: &StartBatchOperationRequest,
) {
    let (number, run_id) = new_run_id(set);
    let job = BatchJob {
        run: RunRef {
            namespace,
            id: request.job_id.clone(),
            number,
            kind: ExecutionKind::BatchJob,
        },
        run_id,
        started_at: set.now,
        request: Proto::detached(request),
    };
    let progress = BatchProgress {
        state: BatchOperationState::Running.into(),
        ..BatchProgress::default()
    };
    put_row(set, &job, WorkflowExecutionStatus::Running, None);
    let progress_key = keys::batch_progress_key(&job.run);
    set.put(progress_key, Record::BatchProgress(progress));
    set.put(keys::run_key(&job.run), Record::BatchJob(Box::new(job)));
    set.effects.push(Effect::BatchJobStarted);
}

/// Ends a job. Its records stay until the retention has passed.
pub(crate) fn end(
    set: &mut WriteSet<'_>,
    stored: &StoredBatchJob,
    state: BatchOperationState,
) -> Result<(), Fault> {
    let (job, now) = (stored.job(), set.now);
    let mut progress = stored.progress().clone();
    progress.state = state.into();
    progress.closed_at = Some(now);
    progress.total = Some(progress.operations());
    let status = match state {
        BatchOperationState::Completed => WorkflowExecutionStatus::Completed,
        BatchOperationState::Failed
        | BatchOperationState::Running
        | BatchOperationState::Unspecified => WorkflowExecutionStatus::Failed,
    };
    set.delete(keys::visibility_key(&job.run, job.started_at, None));
    put_row(set, job, status, Some(now));
    let key = keys::batch_progress_key(&job.run);
    set.put(key, Record::BatchProgress(progress));
    let at = now.after(namespace_by_number(set, job.run.namespace)?.retention);
    set.add_due(at, job.run.clone(), DueKind::Retention);
    Ok(())
}

/// Deletes the records of a job, running or not.
pub(crate) fn delete(set: &mut WriteSet<'_>, stored: &StoredBatchJob) -> Result<(), Fault> {
    let (job, closed_at) = (stored.job(), stored.progress().closed_at);
    if let Some(closed_at) = closed_at.filter(|_| set.follows(Rule::DeletionLeavesNothing)) {
        retention::withdraw(set, &job.run, closed_at)?;
    }
    set.delete(keys::visibility_key(&job.run, job.started_at, closed_at));
    set.delete(keys::batch_progress_key(&job.run));
    set.delete(keys::run_key(&job.run));
    Ok(())
}

fn put_row(
    set: &mut WriteSet<'_>,
    job: &BatchJob,
    status: WorkflowExecutionStatus,
    closed_at: Option<Timestamp>,
) {
    let row = VisibilityRow {
        run: job.run.clone(),
        run_id: job.run_id.clone(),
        workflow_type: String::new(),
        task_queue: String::new(),
        status: status.into(),
        started_at: job.started_at,
        execution_at: job.started_at,
        closed_at,
        history_length: 0,
        history_bytes: 0,
        state_transitions: 0,
        added: Default::default(),
    };
    let key = keys::visibility_key(&job.run, job.started_at, closed_at);
    set.put(key, Record::Visibility(row));
}
