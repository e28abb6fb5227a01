//! Applies the operation of a batch job to one execution.

use super::reset_point::{ResetPoint, find_reset_point};
use crate::execution::{HISTORY_SERVICE, namespace_by_number};
use crate::mutation::{
    ActivityOperation, ActivitySelection, BatchTarget, ExecutionTarget, Mutation,
    SelectedActivities,
};
use crate::read;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{BatchJob, Record, WriteSet, keys};
use crate::time::Span;
use steadfast_planted::{Bug, planted};
use steadfast_proto::temporal::batch::v1 as batch;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::start_batch_operation_request::Operation;

/// Applies a job's operation to one execution. Returns whether it succeeded. An execution that is gone
/// or closed counts as a success, as in Temporal. A refused operation leaves no changes.
pub(crate) fn operate(
    set: &mut WriteSet<'_>,
    job: &BatchJob,
    target: &BatchTarget,
) -> Result<bool, Stop> {
    let applied = match mutation(set, job, target) {
        Ok(_) if planted(Bug::BatchOperationDropped) => Ok(Reply::Done),
        Ok(mutation) => mutation.apply(set),
        Err(stop) => Err(stop),
    };
    match applied {
        Ok(_) => Ok(cancel_chain(set, job, target).map(|()| true)?),
        // The leader recalls moved runs, and proposes the same step again.
        Err(stop @ (Stop::Faulted(_) | Stop::Refused(Refusal::Moved(_)))) => Err(stop),
        Err(Stop::RefusedWithChanges(_)) => Ok(false),
        Err(Stop::Refused(refusal)) => {
            set.rollback();
            Ok(matches!(refusal, Refusal::NotFound(_)))
        }
    }
}

/// Extends a job's request to cancel a run to the later runs of its chain.
fn cancel_chain(set: &mut WriteSet<'_>, job: &BatchJob, target: &BatchTarget) -> Result<(), Fault> {
    if let Some(Operation::CancellationOperation(operation)) = &job.request.operation
        && set.follows(Rule::BatchesFollowChains)
        && let Ok(run) = read::resolve(&*set, job.run.namespace, &target.id, &target.run_id)?
        && run.close.is_none()
    {
        let mut run = Box::new((*run).clone());
        run.added.chain_canceled_by = Some(or_server(operation.identity.clone()));
        set.put(keys::run_key(&run.run), Record::Run(run));
    }
    Ok(())
}

/// One operation on one execution, as if a caller had asked for it.
struct Call {
    namespace: String,
    execution: WorkflowExecution,
    /// The same for each repetition, and different for each run.
    request_id: String,
    /// The reason of the job.
    reason: String,
}

fn mutation(set: &WriteSet<'_>, job: &BatchJob, target: &BatchTarget) -> Result<Mutation, Stop> {
    let call = Call {
        namespace: namespace_by_number(set, job.run.namespace)?.name.clone(),
        execution: WorkflowExecution {
            workflow_id: target.id.clone(),
            run_id: target.run_id.clone(),
        },
        request_id: format!("{}:{}", job.run_id, target.run_id),
        reason: job.request.reason.clone(),
    };
    let Some(operation) = job.request.operation.clone() else {
        return Err(Refusal::InvalidArgument("the batch job has no operation".to_owned()).into());
    };
    Ok(match operation {
        Operation::TerminationOperation(operation) => call.terminate(operation),
        Operation::CancellationOperation(operation) => call.cancel(operation),
        Operation::SignalOperation(operation) => call.signal(operation),
        Operation::DeletionOperation(_) => Mutation::DeleteWorkflowExecution(call.target()),
        Operation::ResetOperation(operation) => call.reset(set, job, operation)?,
        Operation::UpdateWorkflowOptionsOperation(operation) => call.update_options(operation),
        Operation::UnpauseActivitiesOperation(operation) => unpause(call.target(), operation),
        Operation::ResetActivitiesOperation(operation) => {
            reset_activities(call.target(), operation)
        }
        Operation::UpdateActivityOptionsOperation(operation) => {
            update_activity_options(call.target(), operation)
        }
        Operation::CancelActivitiesOperation(operation) => call.cancel_activity(operation),
        Operation::TerminateActivitiesOperation(operation) => call.terminate_activity(operation),
        Operation::DeleteActivitiesOperation(_) => call.delete_activity(),
        Operation::CancelNexusOperationsOperation(_)
        | Operation::TerminateNexusOperationsOperation(_)
        | Operation::DeleteNexusOperationsOperation(_) => {
            let text = "batch jobs for Nexus operations are not implemented";
            return Err(Refusal::InvalidArgument(text.to_owned()).into());
        }
    })
}

impl Call {
    fn target(&self) -> ExecutionTarget {
        ExecutionTarget::of(&self.namespace, Some(&self.execution))
    }

    fn terminate(self, operation: batch::BatchOperationTermination) -> Mutation {
        let request = wire::TerminateWorkflowExecutionRequest {
            namespace: self.namespace,
            workflow_execution: Some(self.execution),
            reason: self.reason,
            details: operation.details,
            identity: or_server(operation.identity),
            ..Default::default()
        };
        Mutation::TerminateWorkflowExecution(request.into())
    }

    fn cancel(self, operation: batch::BatchOperationCancellation) -> Mutation {
        let request = wire::RequestCancelWorkflowExecutionRequest {
            namespace: self.namespace,
            workflow_execution: Some(self.execution),
            identity: or_server(operation.identity),
            request_id: self.request_id,
            ..Default::default()
        };
        Mutation::RequestCancelWorkflowExecution(request.into())
    }

    fn signal(self, operation: batch::BatchOperationSignal) -> Mutation {
        let request = wire::SignalWorkflowExecutionRequest {
            namespace: self.namespace,
            workflow_execution: Some(self.execution),
            signal_name: operation.signal,
            input: operation.input,
            identity: operation.identity,
            request_id: self.request_id,
            header: operation.header,
            ..Default::default()
        };
        Mutation::SignalWorkflowExecution(request.into())
    }

    fn reset(
        self,
        set: &WriteSet<'_>,
        job: &BatchJob,
        operation: batch::BatchOperationReset,
    ) -> Result<Mutation, Stop> {
        let WorkflowExecution {
            workflow_id,
            run_id,
        } = self.execution;
        let run = read::resolve(set, job.run.namespace, &workflow_id, &run_id)??;
        let ResetPoint { run_id, event_id } = find_reset_point(set, &run, &operation)?;
        let options = operation.options.unwrap_or_default();
        #[expect(deprecated, reason = "clients still send it")]
        let request = wire::ResetWorkflowExecutionRequest {
            namespace: self.namespace,
            workflow_execution: Some(WorkflowExecution {
                workflow_id,
                run_id,
            }),
            reason: self.reason,
            workflow_task_finish_event_id: event_id,
            request_id: format!("{}:{}", job.run_id, run.run_id),
            reset_reapply_type: options.reset_reapply_type.max(operation.reset_reapply_type),
            reset_reapply_exclude_types: options.reset_reapply_exclude_types,
            post_reset_operations: operation.post_reset_operations,
            identity: operation.identity,
        };
        Ok(Mutation::ResetWorkflowExecution(request.into()))
    }

    fn update_options(
        self,
        operation: batch::BatchOperationUpdateWorkflowExecutionOptions,
    ) -> Mutation {
        let request = wire::UpdateWorkflowExecutionOptionsRequest {
            namespace: self.namespace,
            workflow_execution: Some(self.execution),
            workflow_execution_options: operation.workflow_execution_options,
            update_mask: operation.update_mask,
            identity: operation.identity,
        };
        Mutation::UpdateWorkflowExecutionOptions(request.into())
    }

    fn cancel_activity(self, operation: batch::BatchOperationCancelActivities) -> Mutation {
        let request = wire::RequestCancelActivityExecutionRequest {
            namespace: self.namespace,
            activity_id: self.execution.workflow_id,
            run_id: self.execution.run_id,
            identity: operation.identity,
            request_id: self.request_id,
            reason: or(operation.reason, self.reason),
        };
        Mutation::RequestCancelActivityExecution(request.into())
    }

    fn terminate_activity(self, operation: batch::BatchOperationTerminateActivities) -> Mutation {
        let request = wire::TerminateActivityExecutionRequest {
            namespace: self.namespace,
            activity_id: self.execution.workflow_id,
            run_id: self.execution.run_id,
            identity: operation.identity,
            request_id: self.request_id,
            reason: or(operation.reason, self.reason),
        };
        Mutation::TerminateActivityExecution(request.into())
    }

    fn delete_activity(self) -> Mutation {
        let request = wire::DeleteActivityExecutionRequest {
            namespace: self.namespace,
            activity_id: self.execution.workflow_id,
            run_id: self.execution.run_id,
        };
        Mutation::DeleteActivityExecution(request.into())
    }
}

fn or(text: String, default: String) -> String {
    if text.is_empty() { default } else { text }
}

/// Returns the identity of the caller, or that of the server if the caller gave none.
fn or_server(identity: String) -> String {
    or(identity, HISTORY_SERVICE.to_owned())
}

fn operate_activities(
    execution: ExecutionTarget,
    activities: Option<SelectedActivities>,
    operation: ActivityOperation,
) -> Mutation {
    // The request was checked: one of the two is set.
    let activities = activities.unwrap_or(SelectedActivities::All);
    Mutation::OperateActivities {
        selection: ActivitySelection::Workflow {
            execution,
            activities,
        },
        operation,
    }
}

fn unpause(
    execution: ExecutionTarget,
    operation: batch::BatchOperationUnpauseActivities,
) -> Mutation {
    use batch::batch_operation_unpause_activities::Activity;
    let activities = operation.activity.map(|activity| match activity {
        Activity::Type(name) => SelectedActivities::Type(name),
        Activity::MatchAll(_) => SelectedActivities::All,
    });
    let operation = ActivityOperation::Unpause {
        reset_attempts: operation.reset_attempts,
        reset_heartbeat: operation.reset_heartbeat,
        jitter: Span::from_proto(operation.jitter.as_ref()),
    };
    operate_activities(execution, activities, operation)
}

fn reset_activities(
    execution: ExecutionTarget,
    operation: batch::BatchOperationResetActivities,
) -> Mutation {
    use batch::batch_operation_reset_activities::Activity;
    let activities = operation.activity.map(|activity| match activity {
        Activity::Type(name) => SelectedActivities::Type(name),
        Activity::MatchAll(_) => SelectedActivities::All,
    });
    let operation = ActivityOperation::Reset {
        keep_paused: operation.keep_paused,
        reset_heartbeat: operation.reset_heartbeat,
        restore_original_options: operation.restore_original_options,
        jitter: Span::from_proto(operation.jitter.as_ref()),
    };
    operate_activities(execution, activities, operation)
}

fn update_activity_options(
    execution: ExecutionTarget,
    operation: batch::BatchOperationUpdateActivityOptions,
) -> Mutation {
    use batch::batch_operation_update_activity_options::Activity;
    let activities = operation.activity.map(|activity| match activity {
        Activity::Type(name) => SelectedActivities::Type(name),
        Activity::MatchAll(_) => SelectedActivities::All,
    });
    let operation = ActivityOperation::UpdateOptions {
        options: Box::new(operation.activity_options.unwrap_or_default().into()),
        paths: operation.update_mask.unwrap_or_default().paths,
        restore_original: operation.restore_original,
    };
    operate_activities(execution, activities, operation)
}
