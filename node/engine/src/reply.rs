//! Results of `apply`: replies, refusals and faults.

use crate::deployment::Changed;
use crate::effect::AssignedTask;
use crate::id::RunRef;
use steadfast_proto::temporal::activity::v1::ActivityOptions;
use steadfast_proto::temporal::common::v1 as common;
use steadfast_proto::temporal::nexus::v1::{Endpoint, PropagatedSerializationContext};
use steadfast_proto::temporal::taskqueue::v1::TaskQueueConfig;
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionOptions;

/// The result of a successful mutation.
#[derive(Debug, Clone, PartialEq)]
pub enum Reply {
    /// Success without further data.
    Done,
    /// A namespace was registered under this id.
    NamespaceRegistered { id: String },
    /// StartWorkflowExecution and SignalWithStart.
    Started {
        run_id: String,
        first_execution_run_id: String,
        /// False if an existing run was used.
        started: bool,
        /// `WorkflowExecutionStatus` of the run.
        status: i32,
        /// The first workflow task, if the start was eager.
        eager_task: Option<Box<AssignedTask>>,
        /// Link to the event that the request wrote.
        link: Option<common::Link>,
    },
    /// SignalWorkflowExecution: the link to the signal's event, when known.
    Signaled { link: Option<common::Link> },
    /// UpdateWorkflowExecution. The run has a record of the update, which shows its stage.
    Updating {
        run: RunRef,
        run_id: String,
        /// Number of the update within the run.
        sequence: u64,
        /// A rejection deletes the record, but its failure is encoded with this context.
        nexus_context: Option<Box<PropagatedSerializationContext>>,
    },
    /// ExecuteMultiOperation: the replies of both operations.
    MultiOperation {
        start: Box<Reply>,
        /// Always [`Reply::Updating`].
        update: Box<Reply>,
    },
    /// ClaimTask: the claimed task, which is also in the effects, or none.
    Claimed(Option<Box<AssignedTask>>),
    /// RespondWorkflowTaskCompleted.
    WorkflowTaskCompleted {
        /// The next workflow task, if the worker asked for it and there is one.
        new_task: Option<Box<AssignedTask>>,
        /// Activity tasks started eagerly.
        eager_activities: Vec<AssignedTask>,
        /// Event that the worker returns to after a discarded speculative task; 0 otherwise.
        reset_history_event_id: i64,
    },
    /// RecordActivityTaskHeartbeat.
    Heartbeat {
        /// The activity must stop.
        cancel_requested: bool,
        /// An operator pauses the activity.
        activity_paused: bool,
        /// An operator resets the activity.
        activity_reset: bool,
    },
    /// ResetWorkflowExecution.
    Reset {
        /// The new run's id.
        run_id: String,
    },
    /// StartActivityExecution.
    ActivityStarted {
        run_id: String,
        /// False if an existing run was used.
        started: bool,
        /// The first attempt, if the start was eager.
        eager_task: Option<Box<AssignedTask>>,
    },
    /// The options of an activity after an operator has changed them.
    ActivityOptions(Box<ActivityOptions>),
    /// DeleteNamespace: the namespace's new name.
    NamespaceDeleted { name: String },
    /// UpdateTaskQueueConfig: the whole configuration.
    QueueConfig(Box<TaskQueueConfig>),
    /// UpdateWorkflowExecutionOptions: all options after the change.
    WorkflowOptions(Box<WorkflowExecutionOptions>),
    /// CreateSchedule: the schedule's conflict token.
    ScheduleCreated { conflict_token: i64 },
    /// The result of one slice of a deletion.
    Deleting {
        /// More slices are needed.
        more: bool,
    },
    /// CreateNexusEndpoint and UpdateNexusEndpoint.
    NexusEndpoint(Box<Endpoint>),
    /// A change of a worker deployment.
    Deployment(Box<Changed>),
    /// StartNexusOperationExecution.
    NexusOperationStarted {
        run_id: String,
        /// False if the run existed before.
        started: bool,
    },
    /// A step of an import.
    Imported(steadfast_proto::internal::admin::v1::ImportOutcome),
}

/// A deterministic refusal of a request. `node/server/src/api/status.rs` maps each to a gRPC code
/// and its details.
#[derive(Debug, Clone, PartialEq, thiserror::Error, serde::Serialize, serde::Deserialize)]
pub enum Refusal {
    /// INVALID_ARGUMENT.
    #[error("{0}")]
    InvalidArgument(String),
    /// NOT_FOUND with NotFoundFailure.
    #[error("{0}")]
    NotFound(String),
    /// NOT_FOUND with NamespaceNotFoundFailure.
    #[error("Namespace {0} is not found.")]
    NamespaceNotFound(String),
    /// ALREADY_EXISTS with NamespaceAlreadyExistsFailure.
    #[error("Namespace already exists.")]
    NamespaceAlreadyExists,
    /// FAILED_PRECONDITION with NamespaceInvalidStateFailure.
    #[error("Namespace has invalid state: {state}.")]
    NamespaceInvalidState {
        namespace: String,
        /// The namespace's `NamespaceState`.
        state: i32,
    },
    /// ALREADY_EXISTS with WorkflowExecutionAlreadyStartedFailure.
    #[error("{message}")]
    WorkflowExecutionAlreadyStarted {
        /// Clients match this text.
        message: String,
        /// Request id that started the existing run.
        start_request_id: String,
        run_id: String,
        first_execution_run_id: String,
    },
    /// FAILED_PRECONDITION.
    #[error("{0}")]
    FailedPrecondition(String),
    /// FAILED_PRECONDITION with WorkflowNotReadyFailure.
    #[error("{0}")]
    WorkflowNotReady(String),
    /// RESOURCE_EXHAUSTED with ResourceExhaustedFailure.
    #[error("{message}")]
    ResourceExhausted {
        /// `ResourceExhaustedCause`.
        cause: i32,
        /// `ResourceExhaustedScope`.
        scope: i32,
        message: String,
    },
    /// PERMISSION_DENIED with PermissionDeniedFailure.
    #[error("{0}")]
    PermissionDenied(String),
    /// MultiOperationExecutionFailure: the refusals of the two operations.
    #[error("Update-with-Start could not be executed.")]
    MultiOperation {
        /// `None` if the start was aborted because of the update.
        start: Option<Box<Refusal>>,
        /// `None` if the update was aborted because of the start.
        update: Option<Box<Refusal>>,
    },
    /// UNIMPLEMENTED: a command or field whose feature is not built yet.
    #[error("{0}")]
    Unimplemented(String),
    /// INTERNAL: the run is quarantined because a mutation of it panicked.
    #[error("{0}")]
    Quarantined(String),
    /// ALREADY_EXISTS with ActivityExecutionAlreadyStartedFailure.
    #[error("activity execution already started")]
    ActivityExecutionAlreadyStarted {
        /// Request id that started the existing run.
        start_request_id: String,
        run_id: String,
    },
    /// ALREADY_EXISTS without details.
    #[error("{0}")]
    AlreadyExists(String),
    /// ALREADY_EXISTS with NexusOperationExecutionAlreadyStartedFailure.
    #[error("nexus operation execution already started")]
    NexusOperationAlreadyStarted {
        /// Request id that started the existing run.
        start_request_id: String,
        run_id: String,
    },
    /// UNAVAILABLE: the shell must recall these runs and propose the mutation again. See
    /// [`crate::packs`].
    #[error("the history is in the object store and has not been fetched yet; try again")]
    Moved(Vec<RunRef>),
}

/// An error that is no answer to a request: storage is broken, a record can't be used, or the
/// mutation is unknown. [`crate::isolate`] decides whether the node stops.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum Fault {
    /// The tables could not be read.
    #[error("storage: {0}")]
    Storage(String),
    /// Stored or replicated bytes can't be decoded.
    #[error("decode: {0}")]
    Decode(String),
    /// The mutation belongs to a newer engine version.
    #[error("mutation needs a newer engine: {0}")]
    UnknownMutation(String),
    /// The read needs the frame of this run. Nothing is broken, and `apply` never returns this.
    #[error("the history of workflow {} is in the object store", .0.id)]
    Moved(RunRef),
}

/// The reason why a mutation stops early. With this type, `?` works for refusals and faults.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum Stop {
    /// The request is refused. Everything that the mutation wrote is rolled back.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The request is refused, but the changes of the mutation stay, as in Temporal.
    #[error("{0}")]
    RefusedWithChanges(Refusal),
    /// The node stops.
    #[error(transparent)]
    Faulted(#[from] Fault),
}
