//! The mutable state of one run. Its size does not grow with the history.

use super::key::{Key, run_family, run_writer};
use super::run_versioning::RunVersioning;
use super::schedule::ScheduleRef;
use super::update::UpdateCounts;
use crate::deployment::VersionId;
use crate::id::{PollId, QueueKey, RunRef, TaskKind, WorkerVersion};
use crate::proto::Proto;
use crate::time::{Span, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1 as common;
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::nexus::v1::PropagatedSerializationContext;
use steadfast_proto::temporal::sdk::v1::UserMetadata;
use steadfast_proto::temporal::workflow::v1::VersioningOverride;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Run {
    pub run: RunRef,
    /// The run's UUID.
    pub run_id: String,
    /// The first run of its chain (continue-as-new, retry, cron).
    pub first_execution_run_id: String,
    /// As in the started event. After a reset, it is that of the base run.
    pub original_execution_run_id: String,
    /// The run that this one continues; empty if there is none.
    pub continued_execution_run_id: String,
    pub start_request_id: String,
    pub workflow_type: String,
    /// The normal task queue, not the sticky one.
    pub task_queue: String,
    /// `WorkflowExecutionStatus`.
    pub status: i32,
    /// `None` while the run is open.
    pub close: Option<CloseState>,
    pub times: RunTimes,
    /// Retry policy and attempt; `None` without a policy.
    pub retry: Option<RetryState>,
    /// Cron schedule; empty when none.
    pub cron_schedule: String,
    /// Parent; `None` for a root.
    pub parent: Option<ParentRef>,
    /// A [large part](super::large_part).
    pub memo: BTreeMap<String, Proto<common::Payload>>,
    /// Search attributes, each with its type in the payload's metadata.
    pub search_attributes: BTreeMap<String, Proto<common::Payload>>,
    /// Static summary and details; a large part.
    pub user_metadata: Option<Proto<UserMetadata>>,
    pub priority: Option<Proto<common::Priority>>,

    /// The next event's id.
    pub next_event_id: i64,
    /// Encoded bytes of all events.
    pub history_bytes: i64,
    /// Parts of the history, oldest first. After a reset, the new run shares the first parts with
    /// its base. The last part is the run's own, so there is always at least one.
    pub branches: Vec<BranchPart>,
    /// Number of mutations that changed this run.
    pub state_transitions: i64,
    /// Number of events that wait for the end of the started workflow task.
    pub buffered_count: u64,
    /// Encoded bytes of these events.
    pub buffered_bytes: u64,
    /// Sequence number of the next buffered event.
    pub next_buffered: u64,
    /// Number of signals so far.
    pub signal_count: i64,
    pub pending_activities: u64,
    pub pending_timers: u64,
    pub pending_children: u64,
    /// Pending signals to other executions.
    pub pending_signals: u64,
    /// Pending requests to cancel other executions.
    pub pending_cancel_requests: u64,
    /// The run is closed, and messages in the outbox still notify its children.
    pub closes_children: bool,

    /// The pending workflow task; `None` when nothing is scheduled.
    pub workflow_task: Option<WorkflowTask>,
    /// The workflow task that was pending when the run was closed from outside. Describe still
    /// shows it.
    pub dropped_task: Option<WorkflowTask>,
    /// Number for the next workflow task of this run; starts at 1.
    pub next_workflow_task: u64,
    /// Number for the next claim of a task of this run; starts at 1.
    pub next_claim: u64,
    /// Started event id of the last completed workflow task; 0 before the first.
    pub last_completed_started_event_id: i64,
    /// Attempt of the next workflow task; above 1 after consecutive failures or time-outs.
    pub workflow_task_attempt: i32,
    /// The worker's sticky queue, while it is valid.
    pub sticky: Option<StickyQueue>,
    /// Answer to the last accepted completion, so that a repeated token gets the same answer.
    pub last_completion: Option<LastCompletion>,
    /// Version of the worker that last completed a workflow task.
    pub worker_version: Option<WorkerVersion>,
    /// The first workflow task that each build in the chain completed; at most 20.
    pub reset_points: Vec<ResetPoint>,
    pub cancel_requested: bool,
    pub cancel_request_id: String,
    /// A close was refused because events were buffered. Signals are refused while the next workflow
    /// task runs.
    pub close_attempted: bool,
    /// The first workflow task is not scheduled yet, because its back-off is not over.
    pub first_task_pending: bool,
    /// Result of the previous run in a chain (cron), for the next; a large part.
    pub last_completion_result: Option<Proto<common::Payloads>>,
    /// Failure of the previous run in a chain, for the next; a large part.
    pub continued_failure: Option<Proto<Failure>>,
    /// Why the run is quarantined; empty if it is not. See [`crate::quarantine`].
    pub quarantined: String,
    pub updates: UpdateCounts,
    /// The run that the last reset of this run created; empty if there is none.
    pub reset_run_id: String,
    /// Request id of the reset that created this run; empty if no reset did.
    pub reset_request_id: String,
    /// Start time of the run with which this history began: this run, or the first base of its
    /// resets.
    pub original_started_at: Timestamp,
    /// Fields that came after the first release.
    #[serde(skip)]
    pub added: RunFields,
}

/// Fields of a run that came after the first release. Tags must never be reused.
#[derive(Clone, PartialEq, prost::Message)]
pub struct RunFields {
    /// Links of the first run's start, which each later run of the chain keeps.
    #[prost(message, repeated, tag = "1")]
    pub links: Vec<common::Link>,
    /// Version of the worker that runs a workflow task whose events are not in the history.
    #[prost(message, optional, tag = "2")]
    pub started_by: Option<common::WorkerVersionStamp>,
    /// The started event has an execution time-out of zero, so descriptions must show it, too.
    #[prost(bool, tag = "3")]
    pub zero_execution_timeout: bool,
    /// The started event has a run time-out of zero, so descriptions must show it, too.
    #[prost(bool, tag = "4")]
    pub zero_run_timeout: bool,
    /// Later starts attached their request ids to the run.
    #[prost(bool, tag = "5")]
    pub has_attached_requests: bool,
    /// Why the started event of that workflow task suggests to continue as new: numbers of
    /// `SuggestContinueAsNewReason`.
    #[prost(int32, repeated, tag = "6")]
    pub started_reasons: Vec<i32>,
    /// The schedule that started the first run of the chain. The schedule learns of the chain's
    /// end.
    #[prost(message, optional, tag = "7")]
    pub schedule: Option<ScheduleRef>,
    /// The version of the worker that an operator or the caller of the start has chosen.
    #[prost(message, optional, tag = "8")]
    pub versioning_override: Option<VersioningOverride>,
    /// The identity of a batch job that has cancelled the whole chain. No retry and no cron run
    /// follows, and continue-as-new passes the request on.
    #[prost(string, optional, tag = "12")]
    pub chain_canceled_by: Option<String>,
    /// Number of workflow tasks that failed or timed out since the last completed one.
    #[prost(int32, tag = "9")]
    pub failed_tasks: i32,
    /// The newest calls of operators for activities; see [`CallHash`](super::CallHash).
    #[prost(fixed64, repeated, tag = "10")]
    pub activity_calls: Vec<u64>,
    /// Set if the run has had a callback.
    #[prost(message, optional, tag = "55")]
    pub callbacks: Option<super::CallbackTotals>,
    /// Set from a pause until the unpause. A run that closes in between keeps it.
    #[prost(message, optional, tag = "56")]
    pub pause: Option<super::PauseFields>,
    /// Category and cause of the last of the failed workflow tasks that has an event.
    #[prost(string, repeated, tag = "11")]
    pub problem: Vec<String>,
    /// The number of paused activities of each type.
    #[prost(btree_map = "string, uint32", tag = "13")]
    pub paused_types: BTreeMap<String, u32>,
    /// The payloads of the history that workers keep in external storage.
    #[prost(int64, tag = "14")]
    pub external_payload_count: i64,
    /// The sum of their sizes.
    #[prost(int64, tag = "15")]
    pub external_payload_bytes: i64,
    /// The Nexus operation whose handler started the chain. Callers need it to decode the result.
    #[prost(message, optional, boxed, tag = "45")]
    pub nexus_context: Option<Box<PropagatedSerializationContext>>,
    #[prost(uint64, tag = "40")]
    pub pending_nexus_operations: u64,
    /// `None` if no worker of the run has named a deployment, and the run has inherited no version.
    #[prost(message, optional, boxed, tag = "25")]
    pub versioning: Option<Box<RunVersioning>>,
    /// The version whose list holds the workflow task, or held the last one.
    #[prost(message, optional, tag = "26")]
    pub queued_for: Option<VersionId>,
    /// See [`large_part`](super::large_part).
    #[prost(btree_map = "uint32, uint64", tag = "60")]
    pub parts_apart: super::large_part::PartSizes,
    /// Set once the run has asked for a place under a limit.
    #[prost(message, optional, boxed, tag = "70")]
    pub place: Option<Box<super::Place>>,
    /// The retention that a rule gave at the close, in nanoseconds; 0 for that of the namespace.
    #[prost(int64, tag = "75")]
    pub retention: i64,
    /// A newer run of the id has expired, so only its run id finds this run.
    #[prost(bool, tag = "76")]
    pub is_replaced: bool,
    /// Set once a closed run waits for a pack, or has one.
    #[prost(message, optional, boxed, tag = "80")]
    pub packing: Option<Box<super::Packing>>,
}

/// Answer to the last accepted completion of a workflow task.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastCompletion {
    /// Claim number of the completed task's token.
    pub claim: u64,
    /// Claim number of the workflow task that the answer carried; 0 when none.
    pub new_task_claim: u64,
    /// Scheduled event ids of the activities that the answer carried as started.
    pub eager_activities: Vec<i64>,
    /// The event that the worker returns to after a discarded speculative task; 0 otherwise.
    pub reset_history_event_id: i64,
}

/// The first workflow task that a build of the chain's workers completed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResetPoint {
    /// The build, as older workers name it.
    pub binary_checksum: String,
    /// The build, as newer workers name it.
    pub build_id: String,
    /// The run with this workflow task; empty if it is the run that holds the reset point.
    pub run_id: String,
    pub completed_event_id: i64,
    pub created_at: Timestamp,
    /// When that run's retention ends; zero while this is unknown.
    pub expires_at: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CloseState {
    pub at: Timestamp,
    /// The next run of the chain; empty when none.
    pub new_execution_run_id: String,
    /// Id of the closing event.
    pub event_id: i64,
}

/// Times and time-outs of a run; zero spans are infinite.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunTimes {
    pub started_at: Timestamp,
    /// When the first workflow task is to be scheduled.
    pub execution_at: Timestamp,
    pub run_timeout: Span,
    /// Limits the whole chain of runs.
    pub execution_timeout: Span,
    /// When the execution time-out ends; zero if there is none.
    pub execution_expires_at: Timestamp,
    /// When the run time-out ends; zero if there is none.
    pub run_expires_at: Timestamp,
    pub task_timeout: Span,
}

/// Retry policy of a workflow, and the current attempt.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RetryState {
    /// The policy, unset fields filled in.
    pub policy: Proto<common::RetryPolicy>,
    /// Number of the attempt, from 1.
    pub attempt: i32,
}

impl Run {
    /// Returns whether this run shares the event with the run that a reset created it from.
    #[must_use]
    pub fn shares_event(&self, event_id: i64) -> bool {
        let shared = self.branches.iter().rev().nth(1);
        shared.is_some_and(|part| event_id <= part.until)
    }

    /// Returns the number of the run that wrote an event of this run's history.
    #[must_use]
    pub fn author_of(&self, event_id: i64) -> u64 {
        let part = self.branches.iter().find(|part| event_id <= part.until);
        part.map_or(self.run.number, |part| part.branch)
    }

    /// Returns the queue whose workflow tasks go to any worker of the run.
    #[must_use]
    pub fn normal_queue(&self) -> QueueKey {
        QueueKey::new(self.run.namespace, TaskKind::Workflow, &self.task_queue)
    }

    /// Returns the queue of the run's next workflow task: the sticky queue, while there is one.
    #[must_use]
    pub fn next_queue(&self) -> QueueKey {
        let sticky = self.sticky.as_ref();
        let name = sticky.map_or(&self.task_queue, |sticky| &sticky.name);
        QueueKey::new(self.run.namespace, TaskKind::Workflow, name)
    }
}

/// A child's reference to its parent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ParentRef {
    /// The run that wrote the initiated event. After a reset, `run_id` can name a later run.
    pub run: RunRef,
    pub run_id: String,
    pub initiated_event_id: i64,
    /// The root's workflow id and run id.
    pub root: (String, String),
}

/// A part of history: the events of a branch up to an id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BranchPart {
    /// Number of the run that wrote the branch (same workflow id).
    pub branch: u64,
    /// Last event of the part that belongs to this run; `i64::MAX` for the run's own.
    pub until: i64,
}

/// Whether a workflow task's events are in the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum WorkflowTaskKind {
    /// The scheduled and started events are written.
    Normal,
    /// The task follows a failed attempt. Its two events appear only in answers until it succeeds.
    Transient,
    /// The task exists for an update. Its events are not written until the update is accepted.
    Speculative,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum WorkflowTaskPhase {
    /// The task waits in its queue.
    Scheduled {
        /// Sequence number of its queue entry.
        task: u64,
    },
    /// A worker runs the task.
    Started {
        /// When the worker claimed it.
        at: Timestamp,
        /// Number of the claim, which the token carries.
        claim: u64,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkflowTask {
    /// Number within the run, for due items and queue entries.
    pub number: u64,
    /// Whether its events are in the history.
    pub kind: WorkflowTaskKind,
    pub phase: WorkflowTaskPhase,
    /// Id of the scheduled event, or the id that it would get if it were written.
    pub scheduled_event_id: i64,
    /// Id of the started event; 0 until the task starts.
    pub started_event_id: i64,
    /// Number of the attempt, from 1.
    pub attempt: i32,
    /// When it was scheduled.
    pub scheduled_at: Timestamp,
    /// When the first task of a chain of heartbeats was scheduled; otherwise equal to
    /// `scheduled_at`.
    pub original_scheduled_at: Timestamp,
    /// Start-to-close time-out.
    pub timeout: Span,
    /// Schedule-to-start time-out of a sticky task; zero when there is none.
    pub schedule_to_start: Span,
    /// Name of the queue that holds the task, sticky or normal.
    pub queue: String,
    /// Whether `queue` is the sticky queue.
    pub sticky: bool,
    /// Identity of the worker; empty until the task starts.
    pub identity: String,
    /// The poll that claimed it.
    pub poll: Option<PollId>,
    /// Sequence number of the queue entry of a started task whose poller left; 0 otherwise.
    pub returned: u64,
    /// Suggest-continue-as-new, as in the started event.
    pub suggest_continue_as_new: bool,
    /// History size in bytes, as in the started event.
    pub history_bytes: i64,
}

impl WorkflowTask {
    /// Returns the number of the task's queue entry; 0 if it has none.
    #[must_use]
    pub fn queued_number(&self) -> u64 {
        match self.phase {
            WorkflowTaskPhase::Scheduled { task } => task,
            WorkflowTaskPhase::Started { .. } => self.returned,
        }
    }
}

/// The sticky queue of a worker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StickyQueue {
    pub name: String,
    /// How long a task may wait there.
    pub schedule_to_start: Span,
}

#[must_use]
pub fn run_key(run: &RunRef) -> Key {
    run_writer(run, 1).byte(run_family::RUN).done()
}
