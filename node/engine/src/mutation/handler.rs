//! The list of all mutations, and the trait that the file of each mutation implements.
//!
//! To add a mutation, append a variant to [`Mutation`], write a file with its name and a
//! [`Handler`], and add it to the list at the end of this file.

use super::Mutation;
use super::set_config::SetConfig;
use crate::id::{QueueKey, RunRef};
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::routing;
use crate::rules::Rule;
use crate::tables::{Tables, WriteSet};

/// Where a mutation comes from. This decides what happens when a run's history exceeds its limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    /// A call about one run. The caller gets the result.
    Call,
    /// Pending work of one run, such as a due timer. No caller waits for the result.
    Duty,
    /// Any other mutation, such as a change of the configuration.
    Shell,
}

/// What one mutation does. The implementing type borrows the fields of the mutation.
pub(crate) trait Handler {
    const SOURCE: Source;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop>;

    /// Checks limits that older engine versions lack. The leader calls this before the proposal,
    /// which protects clusters of those versions, too.
    fn check(&self, _: &dyn Tables) -> Result<(), Stop> {
        Ok(())
    }

    /// Returns the run to quarantine if `apply` panics. Returns `None` if the mutation does not
    /// name exactly one run. Then only the mutation is refused.
    fn run(&self, _: &dyn Tables) -> Result<Option<RunRef>, Fault> {
        Ok(None)
    }

    /// Returns the queues to which `apply` may add tasks, as far as the state shows. Polls that
    /// wait there travel with the mutation. A wrong guess costs a little time and breaks nothing.
    fn queues(&self, _: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        Ok(Vec::new())
    }
}

impl Mutation {
    /// Checks the limits of a caller's mutation before it is proposed.
    ///
    /// # Errors
    /// A refusal that names the limit.
    pub fn admit(&self, tables: &dyn Tables) -> Result<(), Refusal> {
        let of_config = if let Self::SetConfig { key, value } = self {
            SetConfig { key, value }.admit(tables)
        } else {
            Ok(())
        };
        match of_config
            .and_then(|()| self.check(tables))
            .and_then(|()| routing::admit(self, tables))
        {
            Err(Stop::Refused(refusal) | Stop::RefusedWithChanges(refusal)) => Err(refusal),
            // `apply` meets the same fault, and reports it.
            Ok(()) | Err(Stop::Faulted(_)) => Ok(()),
        }
    }
}

/// Connects each variant of [`Mutation`] with the handler in its file.
macro_rules! handlers {
    ($($file:ident::$mutation:ident $fields:tt)+) => {
        impl Mutation {
            /// Returns the name that metrics and logs show.
            #[must_use]
            pub fn name(&self) -> &'static str {
                match self {
                    $(Self::$mutation { .. } => stringify!($file),)+
                }
            }

            pub(crate) fn source(&self) -> Source {
                match self {
                    $(Self::$mutation { .. } => super::$file::$mutation::SOURCE,)+
                }
            }

            fn check(&self, tables: &dyn Tables) -> Result<(), Stop> {
                match self {
                    $(Self::$mutation $fields => super::$file::$mutation $fields.check(tables),)+
                }
            }

            pub(crate) fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
                if set.follows(Rule::WorkBudget) {
                    self.check(set)?;
                }
                match self {
                    $(Self::$mutation $fields => super::$file::$mutation $fields.apply(set),)+
                }
            }

            /// Returns the run to quarantine if the mutation panics. Returns `None` if the mutation
            /// does not name exactly one run.
            pub fn run(&self, tables: &dyn Tables) -> Result<Option<RunRef>, Fault> {
                match self {
                    $(Self::$mutation $fields => super::$file::$mutation $fields.run(tables),)+
                }
            }

            /// Returns the queues to which the mutation may add tasks, as far as the state shows. A
            /// wrong guess costs a little time and breaks nothing.
            pub fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
                match self {
                    $(Self::$mutation $fields => super::$file::$mutation $fields.queues(tables),)+
                }
            }
        }
    };
}

handlers! {
    bootstrap::Bootstrap { cluster_id, namespaces, config, search_attributes }
    set_config::SetConfig { key, value }
    register_namespace::RegisterNamespace { request, id }
    update_namespace::UpdateNamespace(request)
    add_search_attributes::AddSearchAttributes { namespace, attributes }
    start_workflow_execution::StartWorkflowExecution(request)
    signal_workflow_execution::SignalWorkflowExecution(request)
    signal_with_start_workflow_execution::SignalWithStartWorkflowExecution(request)
    request_cancel_workflow_execution::RequestCancelWorkflowExecution(request)
    terminate_workflow_execution::TerminateWorkflowExecution(request)
    delete_workflow_execution::DeleteWorkflowExecution(target)
    delete_slice::DeleteSlice(run)
    claim_task::ClaimTask(reservation)
    return_task::ReturnTask(token)
    respond_workflow_task_completed::RespondWorkflowTaskCompleted { token, request }
    respond_workflow_task_failed::RespondWorkflowTaskFailed { token, request }
    respond_activity_task_completed::RespondActivityTaskCompleted { target, request }
    respond_activity_task_failed::RespondActivityTaskFailed { target, request }
    respond_activity_task_canceled::RespondActivityTaskCanceled { target, request }
    record_activity_task_heartbeat::RecordActivityTaskHeartbeat { target, request }
    fire_due::FireDue(key)
    deliver_message::DeliverMessage(message)
    reset_sticky_task_queue::ResetStickyTaskQueue(target)
    shutdown_worker::ShutdownWorker { namespace, sticky_task_queue }
    abandon_sticky_queue::AbandonStickyQueue(queue)
    quarantine_run::QuarantineRun { run, reason }
    raise_engine_version::RaiseEngineVersion(version)
    purge_namespace::PurgeNamespace(number)
    update_workflow_execution::UpdateWorkflowExecution(request)
    execute_multi_operation::ExecuteMultiOperation { start, update }
    reset_workflow_execution::ResetWorkflowExecution(request)
    shutdown_worker_instance::ShutdownWorkerInstance(request)
    fail_lost_workflow_task::FailLostWorkflowTask { run, task, poll }
    start_activity_execution::StartActivityExecution(request)
    request_cancel_activity_execution::RequestCancelActivityExecution(request)
    terminate_activity_execution::TerminateActivityExecution(request)
    delete_activity_execution::DeleteActivityExecution(request)
    operate_activities::OperateActivities { selection, operation }
    create_schedule::CreateSchedule(request)
    update_schedule::UpdateSchedule(request)
    patch_schedule::PatchSchedule(request)
    delete_schedule::DeleteSchedule(request)
    start_batch_operation::StartBatchOperation(request)
    stop_batch_operation::StopBatchOperation(request)
    advance_batch_operation::AdvanceBatchOperation { job, operations, step }
    delete_namespace::DeleteNamespace { number, delay }
    remove_search_attributes::RemoveSearchAttributes { namespace, names }
    update_task_queue_config::UpdateTaskQueueConfig(request)
    update_workflow_execution_options::UpdateWorkflowExecutionOptions(request)
    claim_queued_task::ClaimQueuedTask { reservation, task }
    release_run::ReleaseRun(run)
    fire_schedule_on_low_disk::FireScheduleOnLowDisk(key)
    operate_activities_once::OperateActivitiesOnce { request_id, selection, operation }
    create_api_key::CreateApiKey { id, secret_hash, owner, roles, lifetime }
    revoke_api_key::RevokeApiKey { id }
    load_config_file::LoadConfigFile { values }
    record_call_outcome::RecordCallOutcome { ready, attempt, outcome }
    drop_call::DropCall(ready)
    complete_nexus_operation::CompleteNexusOperation { token, completion }
    create_nexus_endpoint::CreateNexusEndpoint(spec)
    update_nexus_endpoint::UpdateNexusEndpoint { id, version, spec }
    delete_nexus_endpoint::DeleteNexusEndpoint { id }
    change_deployment::ChangeDeployment { namespace, name, identity, unpolled, change }
    start_nexus_operation_execution::StartNexusOperationExecution(request)
    request_cancel_nexus_operation_execution::RequestCancelNexusOperationExecution(request)
    terminate_nexus_operation_execution::TerminateNexusOperationExecution(request)
    delete_nexus_operation_execution::DeleteNexusOperationExecution(request)
    pause_workflow_execution::PauseWorkflowExecution { target, event }
    unpause_workflow_execution::UnpauseWorkflowExecution { target, event }
    import::Import(request)
    end_notifications::EndNotifications { rule, sequences, end }
    release_hold::ReleaseHold {}
    packs::Packs(step)
}
