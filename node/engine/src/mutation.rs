//! All state changes. A mutation is the payload of a replicated log entry.
//!
//! Requests are stored as Temporal's own messages. The shell checks their form (fields, lengths,
//! enums) before it proposes them. `apply` checks everything that depends on the state.

pub(crate) mod abandon_sticky_queue;
pub(crate) mod add_search_attributes;
pub(crate) mod advance_batch_operation;
pub(crate) mod bootstrap;
mod change_deployment;
pub(crate) mod claim_queued_task;
pub(crate) mod claim_task;
mod complete_nexus_operation;
mod create_api_key;
mod create_nexus_endpoint;
pub(crate) mod create_schedule;
pub(crate) mod delete_activity_execution;
pub(crate) mod delete_namespace;
mod delete_nexus_endpoint;
mod delete_nexus_operation_execution;
pub(crate) mod delete_schedule;
pub(crate) mod delete_slice;
pub(crate) mod delete_workflow_execution;
pub(crate) mod deliver_message;
mod drop_call;
mod end_notifications;
pub(crate) mod execute_multi_operation;
pub(crate) mod fail_lost_workflow_task;
pub(crate) mod fire_due;
mod fire_schedule_on_low_disk;
pub(crate) mod handler;
mod id_policy;
mod import;
mod load_config_file;
mod new_run;
pub(crate) mod operate_activities;
mod operate_activities_once;
mod packs;
pub(crate) mod patch_schedule;
pub(crate) mod pause_workflow_execution;
pub(crate) mod purge_namespace;
pub(crate) mod quarantine_run;
pub(crate) mod raise_engine_version;
pub(crate) mod record_activity_task_heartbeat;
mod record_call_outcome;
pub(crate) mod register_namespace;
mod release_hold;
pub(crate) mod release_run;
pub(crate) mod remove_search_attributes;
pub(crate) mod request_cancel_activity_execution;
mod request_cancel_nexus_operation_execution;
pub(crate) mod request_cancel_workflow_execution;
pub(crate) mod reset_sticky_task_queue;
pub(crate) mod reset_workflow_execution;
pub(crate) mod respond_activity_task_canceled;
pub(crate) mod respond_activity_task_completed;
pub(crate) mod respond_activity_task_failed;
pub(crate) mod respond_workflow_task_completed;
pub(crate) mod respond_workflow_task_failed;
pub(crate) mod return_task;
mod revoke_api_key;
pub(crate) mod scheduled_start;
pub(crate) mod set_config;
mod settings_size;
pub(crate) mod shutdown_worker;
pub(crate) mod shutdown_worker_instance;
pub(crate) mod signal_with_start_workflow_execution;
pub(crate) mod signal_workflow_execution;
mod start_activity_execution;
pub(crate) mod start_batch_operation;
pub(crate) mod start_nexus_operation_execution;
pub(crate) mod start_workflow_execution;
pub(crate) mod stop_batch_operation;
mod target;
pub(crate) mod terminate_activity_execution;
mod terminate_nexus_operation_execution;
pub(crate) mod terminate_workflow_execution;
pub(crate) mod unpause_workflow_execution;
pub(crate) mod update_namespace;
mod update_nexus_endpoint;
pub(crate) mod update_schedule;
pub(crate) mod update_task_queue_config;
pub(crate) mod update_workflow_execution;
pub(crate) mod update_workflow_execution_options;
mod workflow_task_of;

use crate::deployment::DeploymentChange;
use crate::id::{NamespaceNumber, PollId, QueueKey, Reservation, RunRef, TaskKind};
use crate::outgoing::{CallOutcome, CallbackToken, Completion, ReadyCall};
use crate::proto::Proto;
use crate::tables::{Key, MessageRef};
use crate::time::{Span, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use steadfast_proto::temporal::activity::v1::ActivityOptions;
use steadfast_proto::temporal::history::v1 as history;
use steadfast_proto::temporal::nexus::v1::EndpointSpec;
use steadfast_proto::temporal::workflowservice::v1 as wire;

/// Sixteen random bytes that the proposer draws. `apply` derives run ids and jitter from them.
pub type Entropy = [u8; 16];

/// A mutation with the data that its proposer adds.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Proposed {
    /// Identifies the waiting call that gets the reply. Only the node with this boot id uses it.
    pub proposal: ProposalId,
    /// Cluster time at the proposal. `apply` never goes back: it uses the maximum of this and its
    /// last time.
    pub now: Timestamp,
    pub entropy: Entropy,
    /// Waiting polls that may receive the tasks which this mutation creates; at most one for each
    /// of its [`Mutation::queues`].
    pub reservations: Vec<Reservation>,
    /// Boxed because a batch is a list of proposals, and the largest mutation is large.
    pub mutation: Box<Mutation>,
}

/// Identifies a proposal by the proposing node process and a number within it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ProposalId {
    /// Boot id of the node process.
    pub boot: u64,
    /// Number of the proposal within that process.
    pub sequence: u64,
}

/// Identifies an activity by the token of its task, or by ids.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ActivityTarget {
    Token(TaskToken),
    /// By namespace name, workflow id, run id (empty: current run) and activity id.
    Id {
        namespace: String,
        workflow_id: String,
        /// The run id; empty for the current run.
        run_id: String,
        activity_id: String,
    },
}

/// The content of a task token, which workers do not read. It identifies one attempt, so that the
/// server can refuse late answers of earlier attempts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskToken {
    pub kind: TaskKind,
    pub run: RunRef,
    /// The run's id, which confirms that `run` still names the same run.
    pub run_id: String,
    /// The task's scheduled event id.
    pub scheduled_event_id: i64,
    /// The workflow task's started event id; 0 for activities.
    pub started_event_id: i64,
    /// The claimed attempt.
    pub attempt: i32,
    /// Number of the claim within the run. Two claims of one attempt differ in it.
    pub claim: u64,
}

/// Identifies a run in a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExecutionTarget {
    pub namespace: String,
    pub workflow_id: String,
    /// The run id; empty for the current run.
    pub run_id: String,
}

/// All mutations. Each has a file under `mutation/`; `mutation/handler.rs` says how to add one.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[expect(
    clippy::large_enum_variant,
    reason = "a log entry holds one; boxing would cost more"
)]
pub enum Mutation {
    /// First entry of a cluster. Sets the cluster id, the first namespaces and the configuration.
    Bootstrap {
        cluster_id: String,
        /// Names of the namespaces to create, each with a retention of 24 h.
        namespaces: Vec<String>,
        /// Dynamic configuration: keys and JSON values.
        config: Vec<(String, String)>,
        /// Search attributes to add to each namespace: names and indexed value types.
        search_attributes: Vec<(String, i32)>,
    },
    /// Sets one key of the dynamic configuration, or removes it when the value is `None`.
    SetConfig {
        /// Temporal's name of the key.
        key: String,
        /// JSON.
        value: Option<String>,
    },
    /// RegisterNamespace. The proposer draws the id, a UUID.
    RegisterNamespace {
        request: Proto<wire::RegisterNamespaceRequest>,
        id: String,
    },
    UpdateNamespace(Proto<wire::UpdateNamespaceRequest>),
    /// AddSearchAttributes of the operator service.
    AddSearchAttributes {
        namespace: String,
        /// Names and `IndexedValueType`s.
        attributes: Vec<(String, i32)>,
    },
    StartWorkflowExecution(Proto<wire::StartWorkflowExecutionRequest>),
    SignalWorkflowExecution(Proto<wire::SignalWorkflowExecutionRequest>),
    SignalWithStartWorkflowExecution(Proto<wire::SignalWithStartWorkflowExecutionRequest>),
    RequestCancelWorkflowExecution(Proto<wire::RequestCancelWorkflowExecutionRequest>),
    TerminateWorkflowExecution(Proto<wire::TerminateWorkflowExecutionRequest>),
    /// DeleteWorkflowExecution. Terminates a running workflow first, then deletes its records in
    /// slices.
    DeleteWorkflowExecution(ExecutionTarget),
    /// Deletes the next slice of a run's records.
    DeleteSlice(RunRef),
    /// A poll claims the oldest task of a queue. If two polls claim the same task, the first in the
    /// log gets it.
    ClaimTask(Reservation),
    /// Returns a claimed task whose poller left before it received the task. An activity task goes
    /// back to its queue; a workflow task goes to the next poller.
    ReturnTask(TaskToken),
    RespondWorkflowTaskCompleted {
        token: TaskToken,
        /// The request without its token field.
        request: Proto<wire::RespondWorkflowTaskCompletedRequest>,
    },
    RespondWorkflowTaskFailed {
        token: TaskToken,
        /// The request without its token field.
        request: Proto<wire::RespondWorkflowTaskFailedRequest>,
    },
    /// RespondActivityTaskCompleted and RespondActivityTaskCompletedById.
    RespondActivityTaskCompleted {
        target: ActivityTarget,
        /// Only result and identity are used.
        request: Proto<wire::RespondActivityTaskCompletedRequest>,
    },
    /// RespondActivityTaskFailed and RespondActivityTaskFailedById.
    RespondActivityTaskFailed {
        target: ActivityTarget,
        /// Only failure, last heartbeat details and identity are used.
        request: Proto<wire::RespondActivityTaskFailedRequest>,
    },
    /// RespondActivityTaskCanceled and RespondActivityTaskCanceledById.
    RespondActivityTaskCanceled {
        target: ActivityTarget,
        /// Only details and identity are used.
        request: Proto<wire::RespondActivityTaskCanceledRequest>,
    },
    /// RecordActivityTaskHeartbeat and RecordActivityTaskHeartbeatById.
    RecordActivityTaskHeartbeat {
        target: ActivityTarget,
        /// Only details and identity are used.
        request: Proto<wire::RecordActivityTaskHeartbeatRequest>,
    },
    /// Fires one item of the index of due times. If the item is gone, the mutation is refused and
    /// changes nothing.
    FireDue(Key),
    /// Delivers a message of the outbox to its target. If the message is gone, it was delivered
    /// before.
    DeliverMessage(MessageRef),
    ResetStickyTaskQueue(ExecutionTarget),
    /// ShutdownWorker: moves the tasks of this sticky queue to their normal queues.
    ShutdownWorker {
        namespace: String,
        sticky_task_queue: String,
    },
    /// Moves the tasks of a sticky queue to their normal queues, without an event. The leader
    /// proposes this when the queue has had no poller for 10 s.
    AbandonStickyQueue(QueueKey),
    /// Sets aside a run that broke a mutation. See [`crate::quarantine`].
    QuarantineRun {
        run: RunRef,
        /// Text of the panic; at most 1,000 bytes are kept.
        reason: String,
    },
    /// Raises the engine version, once all replicas support the new version.
    RaiseEngineVersion(u32),
    /// Deletes a namespace's executions whose retention has passed. The timer loop proposes this.
    PurgeNamespace(NamespaceNumber),
    /// UpdateWorkflowExecution. The request has an update id.
    UpdateWorkflowExecution(Proto<wire::UpdateWorkflowExecutionRequest>),
    /// ExecuteMultiOperation: starts and updates the same workflow, or does neither.
    ExecuteMultiOperation {
        /// The start request, with a request id.
        start: Proto<wire::StartWorkflowExecutionRequest>,
        /// The update request, with an update id.
        update: Proto<wire::UpdateWorkflowExecutionRequest>,
    },
    ResetWorkflowExecution(Proto<wire::ResetWorkflowExecutionRequest>),
    /// ShutdownWorker of a worker that names its instance, without its heartbeat. Does the same as
    /// [`Mutation::ShutdownWorker`], and each node ends the worker's polls.
    ShutdownWorkerInstance(Proto<wire::ShutdownWorkerRequest>),
    /// Fails a started workflow task whose node is gone, and schedules the next attempt. The node
    /// may have sent the task to the worker or not.
    FailLostWorkflowTask {
        run: RunRef,
        task: u64,
        /// The poll that the task was assigned to.
        poll: PollId,
    },
    StartActivityExecution(Proto<wire::StartActivityExecutionRequest>),
    RequestCancelActivityExecution(Proto<wire::RequestCancelActivityExecutionRequest>),
    TerminateActivityExecution(Proto<wire::TerminateActivityExecutionRequest>),
    DeleteActivityExecution(Proto<wire::DeleteActivityExecutionRequest>),
    /// An operator pauses, unpauses or resets activities, or changes their options.
    OperateActivities {
        selection: ActivitySelection,
        operation: ActivityOperation,
    },
    CreateSchedule(Proto<wire::CreateScheduleRequest>),
    UpdateSchedule(Proto<wire::UpdateScheduleRequest>),
    PatchSchedule(Proto<wire::PatchScheduleRequest>),
    DeleteSchedule(Proto<wire::DeleteScheduleRequest>),
    StartBatchOperation(Proto<wire::StartBatchOperationRequest>),
    StopBatchOperation(Proto<wire::StopBatchOperationRequest>),
    /// The leader proposes this for each execution of a batch job.
    AdvanceBatchOperation {
        job: RunRef,
        /// The number of operations before this step. Otherwise the step is refused.
        operations: u64,
        step: BatchStep,
    },
    /// DeleteNamespace of the operator service.
    DeleteNamespace {
        number: NamespaceNumber,
        /// How long the record of the empty namespace stays.
        delay: Span,
    },
    /// RemoveSearchAttributes of the operator service.
    RemoveSearchAttributes {
        namespace: String,
        names: Vec<String>,
    },
    UpdateTaskQueueConfig(Proto<wire::UpdateTaskQueueConfigRequest>),
    UpdateWorkflowExecutionOptions(Proto<wire::UpdateWorkflowExecutionOptionsRequest>),
    /// A poll claims the task with this number. The leader proposes this for queues whose fairness
    /// keys decide which task is next.
    ClaimQueuedTask {
        reservation: Reservation,
        task: u64,
    },
    /// Ends the quarantine of a run.
    ReleaseRun(RunRef),
    /// As [`Mutation::FireDue`] for an item of a schedule, but backfills and catching up wait.
    FireScheduleOnLowDisk(Key),
    /// As [`Mutation::OperateActivities`], but a call with the same request id has no second effect.
    OperateActivitiesOnce {
        request_id: String,
        selection: ActivitySelection,
        operation: ActivityOperation,
    },
    /// Stores an API key. The secret itself is never in the log.
    CreateApiKey {
        id: String,
        secret_hash: [u8; 32],
        owner: String,
        roles: Vec<String>,
        /// `None` if the key never expires.
        lifetime: Option<Span>,
    },
    RevokeApiKey {
        id: String,
    },
    /// Applies what has changed in the file of dynamic configuration since its last load.
    LoadConfigFile {
        /// All keys of the file, with their JSON values.
        values: Vec<(String, String)>,
    },
    /// The leader proposes this after each attempt of an outgoing call. See [`crate::outgoing`].
    RecordCallOutcome {
        ready: ReadyCall,
        /// The number of attempts that had finished before. Another number is refused as not found.
        attempt: i32,
        outcome: CallOutcome,
    },
    /// The leader proposes this for a ready call that its owner does not need any more.
    DropCall(ReadyCall),
    /// The handler of an asynchronous Nexus operation reports its end.
    CompleteNexusOperation {
        token: CallbackToken,
        completion: Completion,
    },
    CreateNexusEndpoint(Proto<EndpointSpec>),
    UpdateNexusEndpoint {
        id: String,
        /// The version that the caller has read.
        version: i64,
        spec: Proto<EndpointSpec>,
    },
    DeleteNexusEndpoint {
        id: String,
    },
    /// Changes a worker deployment or one of its versions.
    ChangeDeployment {
        namespace: String,
        name: String,
        identity: String,
        /// The build ids of which the leader knows that they have no pollers.
        unpolled: BTreeSet<String>,
        change: DeploymentChange,
    },
    StartNexusOperationExecution(Proto<wire::StartNexusOperationExecutionRequest>),
    RequestCancelNexusOperationExecution(Proto<wire::RequestCancelNexusOperationExecutionRequest>),
    TerminateNexusOperationExecution(Proto<wire::TerminateNexusOperationExecutionRequest>),
    DeleteNexusOperationExecution(Proto<wire::DeleteNexusOperationExecutionRequest>),
    PauseWorkflowExecution {
        target: ExecutionTarget,
        event: Proto<history::WorkflowExecutionPausedEventAttributes>,
    },
    UnpauseWorkflowExecution {
        target: ExecutionTarget,
        event: Proto<history::WorkflowExecutionUnpausedEventAttributes>,
    },
    /// One step of an import. See [`crate::import`].
    Import(Proto<steadfast_proto::internal::admin::v1::ImportRequest>),
    /// Removes notifications of one rule. See [`crate::notification`].
    EndNotifications {
        rule: crate::tables::NotificationRuleRef,
        sequences: Vec<u64>,
        end: crate::notification::NotificationEnd,
    },
    /// Ends the hold of a restored cluster. See [`crate::hold`].
    ReleaseHold,
    /// One step of the work on packs. See [`crate::packs`].
    Packs(crate::packs::PackStep),
}

/// One step of a batch job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BatchStep {
    /// Sets the number of executions that the job will operate on.
    Count(u64),
    /// Applies the operation to an execution.
    Operate(BatchTarget),
    /// Counts an operation that cannot be applied, because that panics, as failed.
    Skip(BatchTarget),
    /// Ends the job.
    End { succeeded: bool },
}

/// An execution that a batch job operates on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchTarget {
    /// The workflow id, or the id of a standalone activity.
    pub id: String,
    /// The run id; empty for the newest run.
    pub run_id: String,
    /// The key of the execution's row in the list; empty if the job's request lists its executions.
    pub row: Key,
}

/// The activities that an operator means.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ActivitySelection {
    Standalone {
        namespace: String,
        activity_id: String,
        /// The run id; empty for the newest run.
        run_id: String,
    },
    Workflow {
        execution: ExecutionTarget,
        activities: SelectedActivities,
    },
}

/// Pending activities of a workflow.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SelectedActivities {
    Id(String),
    Type(String),
    All,
}

/// What an operator does with activities.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ActivityOperation {
    Pause {
        identity: String,
        reason: String,
        /// A repeated request with the same id does nothing.
        request_id: String,
    },
    Unpause {
        reset_attempts: bool,
        reset_heartbeat: bool,
        /// Limits the random time that the next attempt waits.
        jitter: Span,
    },
    Reset {
        keep_paused: bool,
        reset_heartbeat: bool,
        restore_original_options: bool,
        /// Limits the random time that the next attempt waits.
        jitter: Span,
    },
    UpdateOptions {
        options: Box<Proto<ActivityOptions>>,
        /// Paths of a field mask. Unknown ones are ignored.
        paths: Vec<String>,
        /// Restores the original options instead.
        restore_original: bool,
    },
}
