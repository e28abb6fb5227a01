//! Follow-up work for the shell. Effects are hints: each can be derived again from the state, and it is
//! harmless to run an effect twice.

use crate::deployment::VersionId;
use crate::id::{QueueKey, Reservation, RunRef};
use crate::mutation::TaskToken;
use crate::outgoing::Destination;
use crate::tables::{MessageRef, NotificationRuleRef};
use crate::time::{Span, Timestamp};
use bytes::Bytes;
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::protocol::v1::Message;

/// Follow-up work for the shell after a mutation.
#[derive(Debug, Clone, PartialEq)]
pub enum Effect {
    /// A task was queued: a waiting poller may claim it.
    TaskQueued {
        queue: QueueKey,
        /// The version whose workers get the task.
        version: Option<VersionId>,
    },
    /// A task was assigned to a reserved poll. The node with the poll's boot id delivers the task.
    TaskAssigned {
        /// The poll that gets the task.
        reservation: Reservation,
        task: Box<AssignedTask>,
    },
    /// A run has new events or has closed: long polls for history, queries and updates read it again.
    RunChanged {
        run: RunRef,
        /// Whether the run has closed.
        closed: bool,
    },
    /// The run's workflow task completed or was dropped: waiting queries read the state again.
    WorkflowTaskEnded { run: RunRef },
    /// An update changed its state. Its callers read the state again, or take the result from `end`
    /// when the state keeps no record. Callers that miss the effect find no record and may send the
    /// update again.
    UpdateChanged {
        run: RunRef,
        update_id: String,
        /// Position among the run's updates. An update that is sent again after its end gets a new one.
        sequence: u64,
        /// The result, when the state keeps no record of the update.
        end: Option<UpdateEnd>,
    },
    /// A due time was added, which may be the earliest.
    DueAt(Timestamp),
    /// A message was put into the outbox: propose its delivery.
    OutboxReady(MessageRef),
    /// An outgoing call to this destination is ready.
    CallReady(Destination),
    /// A run is to be deleted in slices: propose `DeleteSlice`.
    DeleteRun(RunRef),
    /// The configuration of a queue has changed, and with it perhaps its rate limit.
    QueueConfigChanged { queue: QueueKey },
    /// A batch job has begun: operate on its executions.
    BatchJobStarted,
    /// A worker shuts down: each node ends the polls that it holds for the worker.
    WorkerShutDown {
        /// The queues that it polls.
        queues: Vec<QueueKey>,
        /// Identifies the worker process.
        instance_key: String,
        /// The worker's name in lists of pollers.
        identity: String,
    },
    /// An API key was revoked: each node checks the keys of its open calls again.
    ApiKeyRevoked,
    /// The routing of a queue, or the set of versions that poll it, has changed.
    RoutingChanged(QueueKey),
    /// An attempt has freed its place: a waiting poller may claim the next activity.
    PlaceFreed {
        queue: QueueKey,
        fairness_key: String,
    },
    /// The configuration has other limits of running activities.
    ActivityLimitsChanged,
    /// A rule has a new notification: send it.
    NotificationStored(NotificationRuleRef),
}

/// How an update ended without an event.
#[derive(Debug, Clone, PartialEq)]
pub enum UpdateEnd {
    /// The workflow, or the server in its place, rejected the update.
    Rejected(Box<Failure>),
    /// The run closed before the workflow accepted the update.
    WorkflowCompleted,
    /// As `WorkflowCompleted`, but another run follows: the caller may send the update there.
    WorkflowContinuing,
    /// The workflow task that carried the update failed because of an invalid answer from the worker.
    WorkflowTaskFailed,
}

/// A claimed task, with the data that the poll's reply needs besides the stored state.
#[derive(Debug, Clone, PartialEq)]
pub enum AssignedTask {
    Workflow(AssignedWorkflowTask),
    Activity(AssignedActivityTask),
}

#[derive(Debug, Clone, PartialEq)]
pub struct AssignedWorkflowTask {
    /// The token's content: run, scheduled and started event id, attempt.
    pub token: TaskToken,
    pub workflow_type: String,
    /// Started event id of the last completed workflow task; 0 when there is none.
    pub previous_started_event_id: i64,
    /// Whether the task came from the worker's sticky queue. Then the reply holds only the history
    /// after the previous started event, otherwise the whole history.
    pub sticky: bool,
    /// The task's normal queue.
    pub normal_queue: String,
    pub scheduled_at: Timestamp,
    pub started_at: Timestamp,
    /// Id of the last stored event. History reads stop here.
    pub stored_until: i64,
    /// Events that are not stored (transient or speculative scheduled and started), encoded as a
    /// `History`; empty when there are none.
    pub tail: Bytes,
    /// Updates for the worker to accept or reject.
    pub messages: Vec<Message>,
}

/// A claimed activity task. Input, header and type are stored with the activity.
#[derive(Debug, Clone, PartialEq)]
pub struct AssignedActivityTask {
    /// The token's content.
    pub token: TaskToken,
    /// When the activity was first scheduled.
    pub scheduled_at: Timestamp,
    /// When this attempt was scheduled.
    pub attempt_scheduled_at: Timestamp,
    /// When this attempt started.
    pub started_at: Timestamp,
    /// Heartbeat time-out; zero when there is none.
    pub heartbeat_timeout: Span,
}
