//! Batch jobs, as their callers see them.

mod chain;
mod targets;

pub use chain::follow_chain;
pub use targets::Targets;

use crate::id::{ExecutionKind, NamespaceNumber, RunRef};
use crate::read::{namespace, target};
use crate::reply::Fault;
use crate::tables::keys::{batch_progress_key, prefix_end, run_key, visibility_prefix};
use crate::tables::{BatchJob, BatchProgress, Record, Tables, wrong_record};
use crate::time::Timestamp;
use std::sync::Arc;
use steadfast_proto::temporal::batch::v1::BatchOperationInfo;
use steadfast_proto::temporal::common::v1::Execution;
use steadfast_proto::temporal::enums::v1::{BatchOperationType, ExecutionType};
use steadfast_proto::temporal::workflowservice::v1::DescribeBatchOperationResponse;
use steadfast_proto::temporal::workflowservice::v1::start_batch_operation_request::Operation;

/// Limits the namespaces that are read at once.
const NAMESPACES: usize = 256;

/// The records of a batch job, shared with the state.
#[derive(Debug, Clone)]
pub struct StoredBatchJob {
    job: Arc<Record>,
    progress: Arc<Record>,
}

impl StoredBatchJob {
    #[must_use]
    pub fn job(&self) -> &BatchJob {
        let Record::BatchJob(job) = &*self.job else {
            unreachable!("checked when it was made")
        };
        job
    }

    #[must_use]
    pub fn progress(&self) -> &BatchProgress {
        let Record::BatchProgress(progress) = &*self.progress else {
            unreachable!("checked when it was made")
        };
        progress
    }

    #[must_use]
    pub fn is_open(&self) -> bool {
        self.progress().closed_at.is_none()
    }

    /// The entry of ListBatchOperations.
    #[must_use]
    pub fn info(&self) -> BatchOperationInfo {
        let (job, progress) = (self.job(), self.progress());
        BatchOperationInfo {
            job_id: job.run.id.clone(),
            state: progress.state,
            start_time: Some(job.started_at.to_proto()),
            close_time: progress.closed_at.map(Timestamp::to_proto),
            operation_type: operation_type(job.request.operation.as_ref()).into(),
        }
    }

    #[must_use]
    pub fn describe(&self) -> DescribeBatchOperationResponse {
        let (job, progress) = (self.job(), self.progress());
        let BatchOperationInfo {
            job_id,
            state,
            start_time,
            close_time,
            operation_type,
        } = self.info();
        let number = |count: u64| i64::try_from(count).unwrap_or(i64::MAX);
        DescribeBatchOperationResponse {
            operation_type,
            job_id,
            state,
            start_time,
            close_time,
            total_operation_count: progress.total.map_or(0, number),
            complete_operation_count: number(progress.completed),
            failure_operation_count: number(progress.failed),
            identity: identity(job.request.operation.as_ref()).to_owned(),
            reason: job.request.reason.clone(),
            query: job.request.visibility_query.clone(),
            executions: listed_executions(job),
        }
    }
}

/// Returns a batch job; `None` if it does not exist.
pub fn find(tables: &dyn Tables, run: &RunRef) -> Result<Option<StoredBatchJob>, Fault> {
    if run.kind != ExecutionKind::BatchJob {
        return Ok(None);
    }
    let job = tables.get(&run_key(run))?;
    let progress = tables.get(&batch_progress_key(run))?;
    let (Some(job), Some(progress)) = (job, progress) else {
        return Ok(None);
    };
    match (&*job, &*progress) {
        (Record::BatchJob(_), Record::BatchProgress(_)) => {}
        (Record::BatchJob(_), other) | (other, _) => return Err(wrong_record(other)),
    }
    Ok(Some(StoredBatchJob { job, progress }))
}

/// Returns the batch job with this id, which may have ended.
pub fn by_id(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    job_id: &str,
) -> Result<Option<StoredBatchJob>, Fault> {
    let mut runs = target::runs(tables, ExecutionKind::BatchJob, namespace, job_id);
    match runs.next().transpose()? {
        Some(run) => find(tables, &run),
        None => Ok(None),
    }
}

/// Returns up to `limit` running batch jobs of a namespace.
pub fn running(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    limit: usize,
) -> Result<Vec<RunRef>, Fault> {
    let prefix = visibility_prefix(ExecutionKind::BatchJob, namespace);
    let mut found = Vec::new();
    for (_, record) in tables.scan(&prefix, &prefix_end(&prefix), limit, false)? {
        let Record::Visibility(row) = &*record else {
            return Err(wrong_record(&record));
        };
        // Running jobs come first in the list.
        if row.closed_at.is_some() {
            break;
        }
        found.push(row.run.clone());
    }
    Ok(found)
}

/// Returns the running batch jobs of all namespaces, up to `limit` of each.
pub fn all_running(tables: &dyn Tables, limit: usize) -> Result<Vec<RunRef>, Fault> {
    let (mut found, mut after) = (Vec::new(), NamespaceNumber(0));
    loop {
        let namespaces = namespace::page(tables, after, NAMESPACES)?;
        let Some(last) = namespaces.last() else {
            return Ok(found);
        };
        after = last.number;
        for namespace in &namespaces {
            found.extend(running(tables, namespace.number, limit)?);
        }
    }
}

/// Returns the executions that a request lists, in the newer of Temporal's two forms.
#[must_use]
pub fn listed_executions(job: &BatchJob) -> Vec<Execution> {
    let request = &job.request;
    if !request.target_executions.is_empty() {
        return request.target_executions.clone();
    }
    let execution_type = type_of_executions(request.operation.as_ref());
    #[expect(deprecated, reason = "clients still send it")]
    let executions = request.executions.iter();
    executions
        .map(|execution| Execution {
            r#type: execution_type.into(),
            business_id: execution.workflow_id.clone(),
            run_id: execution.run_id.clone(),
        })
        .collect()
}

/// Returns Temporal's type of the executions that an operation changes.
#[must_use]
pub fn type_of_executions(operation: Option<&Operation>) -> ExecutionType {
    match kind_of(operation) {
        ExecutionKind::Activity => ExecutionType::Activity,
        ExecutionKind::Workflow
        | ExecutionKind::Schedule
        | ExecutionKind::BatchJob
        | ExecutionKind::NexusOperation => ExecutionType::Workflow,
    }
}

/// Returns the kind of executions that an operation changes.
#[must_use]
pub fn kind_of(operation: Option<&Operation>) -> ExecutionKind {
    match operation {
        Some(
            Operation::CancelActivitiesOperation(_)
            | Operation::TerminateActivitiesOperation(_)
            | Operation::DeleteActivitiesOperation(_),
        ) => ExecutionKind::Activity,
        Some(
            Operation::CancelNexusOperationsOperation(_)
            | Operation::TerminateNexusOperationsOperation(_)
            | Operation::DeleteNexusOperationsOperation(_),
        ) => ExecutionKind::NexusOperation,
        Some(
            Operation::TerminationOperation(_)
            | Operation::SignalOperation(_)
            | Operation::CancellationOperation(_)
            | Operation::DeletionOperation(_)
            | Operation::ResetOperation(_)
            | Operation::UpdateWorkflowOptionsOperation(_)
            | Operation::UnpauseActivitiesOperation(_)
            | Operation::ResetActivitiesOperation(_)
            | Operation::UpdateActivityOptionsOperation(_),
        )
        | None => ExecutionKind::Workflow,
    }
}

fn operation_type(operation: Option<&Operation>) -> BatchOperationType {
    use BatchOperationType as Type;
    match operation {
        Some(Operation::TerminationOperation(_)) => Type::TerminateWorkflow,
        Some(Operation::SignalOperation(_)) => Type::SignalWorkflow,
        Some(Operation::CancellationOperation(_)) => Type::CancelWorkflow,
        Some(Operation::DeletionOperation(_)) => Type::DeleteWorkflow,
        Some(Operation::ResetOperation(_)) => Type::ResetWorkflow,
        Some(Operation::UpdateWorkflowOptionsOperation(_)) => Type::UpdateWorkflowExecutionOptions,
        Some(Operation::UnpauseActivitiesOperation(_)) => Type::UnpauseActivity,
        Some(Operation::ResetActivitiesOperation(_)) => Type::ResetActivity,
        Some(Operation::UpdateActivityOptionsOperation(_)) => Type::UpdateActivityOptions,
        Some(Operation::CancelActivitiesOperation(_)) => Type::CancelActivity,
        Some(Operation::TerminateActivitiesOperation(_)) => Type::TerminateActivity,
        Some(Operation::DeleteActivitiesOperation(_)) => Type::DeleteActivity,
        Some(Operation::CancelNexusOperationsOperation(_)) => Type::CancelNexusOperation,
        Some(Operation::TerminateNexusOperationsOperation(_)) => Type::TerminateNexusOperation,
        Some(Operation::DeleteNexusOperationsOperation(_)) => Type::DeleteNexusOperation,
        None => Type::Unspecified,
    }
}

fn identity(operation: Option<&Operation>) -> &str {
    match operation {
        Some(Operation::TerminationOperation(operation)) => &operation.identity,
        Some(Operation::SignalOperation(operation)) => &operation.identity,
        Some(Operation::CancellationOperation(operation)) => &operation.identity,
        Some(Operation::DeletionOperation(operation)) => &operation.identity,
        Some(Operation::ResetOperation(operation)) => &operation.identity,
        Some(Operation::UpdateWorkflowOptionsOperation(operation)) => &operation.identity,
        Some(Operation::UnpauseActivitiesOperation(operation)) => &operation.identity,
        Some(Operation::ResetActivitiesOperation(operation)) => &operation.identity,
        Some(Operation::UpdateActivityOptionsOperation(operation)) => &operation.identity,
        Some(Operation::CancelActivitiesOperation(operation)) => &operation.identity,
        Some(Operation::TerminateActivitiesOperation(operation)) => &operation.identity,
        Some(Operation::CancelNexusOperationsOperation(operation)) => &operation.identity,
        Some(Operation::TerminateNexusOperationsOperation(operation)) => &operation.identity,
        Some(
            Operation::DeleteActivitiesOperation(_) | Operation::DeleteNexusOperationsOperation(_),
        )
        | None => "",
    }
}
