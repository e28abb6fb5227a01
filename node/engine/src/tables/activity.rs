//! Pending activities.

use super::key::{Key, run_family, run_writer};
use crate::deployment::VersionId;
use crate::id::{NamespaceNumber, PollId, QueueKey, RunRef, TaskKind, WorkerVersion};
use crate::proto::Proto;
use crate::time::{Span, Timestamp};
use serde::{Deserialize, Serialize};
use steadfast_proto::temporal::activity::v1::ActivityOptions;
use steadfast_proto::temporal::common::v1 as common;
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::history::v1::ActivityTaskScheduledEventAttributes;
use steadfast_proto::temporal::nexus::v1::PropagatedSerializationContext;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ActivityState {
    /// Waits in its queue.
    Queued {
        /// Sequence number of its queue entry.
        task: u64,
    },
    /// Waits for its next attempt.
    Backoff {
        /// When the next attempt begins.
        until: Timestamp,
    },
    /// A worker runs the attempt.
    Started {
        /// When the worker claimed it.
        at: Timestamp,
    },
    /// An operator has paused the activity, and no worker runs it. Older programs cannot read this
    /// state.
    Paused,
}

/// A pending activity of a workflow, or a standalone activity. Until a workflow's activity closes,
/// it has no events but Scheduled and CancelRequested.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Activity {
    /// 0 for a standalone activity.
    pub scheduled_event_id: i64,
    /// Attributes of the scheduled event, with time-outs and retry policy filled in. Input and header
    /// are [large parts](super::large_part).
    pub scheduled: Proto<ActivityTaskScheduledEventAttributes>,
    pub state: ActivityState,
    /// Number of the attempt, from 1.
    pub attempt: i32,
    /// Number of claims of this activity so far. The token of a claim carries its number.
    pub claim: u64,
    /// When the first attempt was scheduled.
    pub scheduled_at: Timestamp,
    /// When this attempt was scheduled.
    pub attempt_scheduled_at: Timestamp,
    /// Schedule-to-close; zero when infinite.
    pub schedule_to_close: Span,
    /// Schedule-to-start; zero when infinite.
    pub schedule_to_start: Span,
    /// Start-to-close; zero when infinite.
    pub start_to_close: Span,
    /// Heartbeat; zero when none.
    pub heartbeat: Span,
    /// Details of the last heartbeat; a large part.
    pub heartbeat_details: Option<Proto<common::Payloads>>,
    /// Time of the last heartbeat of this attempt; zero if there was none.
    pub heartbeat_at: Timestamp,
    /// Time of the heartbeat time-out's item in the index of due times; zero if there is none.
    /// Heartbeats don't move the item. It is moved when it comes due.
    pub heartbeat_due_at: Timestamp,
    /// Failure of the last failed attempt, cut to 4 KiB.
    pub last_failure: Option<Proto<Failure>>,
    /// Identity of the worker that runs the activity or whose attempt failed last.
    pub last_worker_identity: String,
    /// When the last attempt ended.
    pub last_attempt_completed_at: Timestamp,
    /// Identity of the worker that runs the activity.
    pub started_identity: String,
    /// The poll that claimed the attempt. The started event has it as its request id.
    pub started_poll: Option<PollId>,
    /// Version of the worker that runs the activity.
    pub started_version: WorkerVersion,
    /// Event id of the cancel request; 0 when there is none. A standalone activity has 1 instead of
    /// an event id.
    pub cancel_requested_event_id: i64,
    /// Fields that came after the first release.
    #[serde(skip)]
    pub added: ActivityFields,
}

impl Activity {
    /// Returns the activity's task queue.
    #[must_use]
    pub fn queue(&self, namespace: NamespaceNumber) -> QueueKey {
        let named = self.scheduled.task_queue.as_ref();
        let name = named.map_or("", |queue| &queue.name);
        QueueKey::new(namespace, TaskKind::Activity, name)
    }

    /// Returns the name of the activity's type, if a pause is requested or in force.
    pub(crate) fn paused_type(&self) -> Option<String> {
        let paused = self
            .added
            .pause
            .as_ref()
            .and(self.scheduled.activity_type.as_ref());
        paused.map(|activity_type| activity_type.name.clone())
    }
}

/// Fields of an activity that came after the first release. Tags must never be reused.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ActivityFields {
    /// When the last heartbeat of any attempt came, in nanoseconds since 1970.
    #[prost(int64, tag = "1")]
    pub last_heartbeat_at: i64,
    /// Set while a pause is requested or in force.
    #[prost(message, optional, tag = "2")]
    pub pause: Option<PauseFields>,
    /// The running attempt learns of a reset by its next heartbeat.
    #[prost(bool, tag = "3")]
    pub reset_requested: bool,
    /// The next attempt starts without heartbeat details.
    #[prost(bool, tag = "4")]
    pub drops_heartbeat: bool,
    /// The running attempt counts for the limit of its task queue.
    #[prost(bool, tag = "70")]
    pub holds_place: bool,
    /// When the last attempt of a standalone activity started, in nanoseconds since 1970.
    #[prost(int64, tag = "5")]
    pub last_started_at: i64,
    /// Number of heartbeats of a standalone activity.
    #[prost(int64, tag = "6")]
    pub heartbeat_count: i64,
    /// The options before the first change by an operator.
    #[prost(message, optional, tag = "7")]
    pub original_options: Option<ActivityOptions>,
    /// Set if a standalone activity has callbacks.
    #[prost(message, optional, tag = "55")]
    pub callbacks: Option<super::CallbackTotals>,
    /// The newest calls for a standalone activity; see [`CallHash`](super::CallHash).
    #[prost(fixed64, repeated, tag = "8")]
    pub calls: Vec<u64>,
    /// The next attempt of a standalone activity has the original options.
    #[prost(bool, tag = "9")]
    pub restores_options: bool,
    /// The version whose list holds the activity while it is queued.
    #[prost(message, optional, tag = "25")]
    pub queued_for: Option<VersionId>,
    /// The version of the last poller that started an attempt.
    #[prost(message, optional, tag = "26")]
    pub last_version: Option<VersionId>,
    /// The Nexus operation whose handler started a standalone activity.
    #[prost(message, optional, boxed, tag = "45")]
    pub nexus_context: Option<Box<PropagatedSerializationContext>>,
    /// The caller that started a standalone activity got the first attempt.
    #[prost(bool, tag = "46")]
    pub started_eagerly: bool,
    /// See [`large_part`](super::large_part).
    #[prost(btree_map = "uint32, uint64", tag = "60")]
    pub parts_apart: super::large_part::PartSizes,
    /// The retention that a rule gave at the close, in nanoseconds; 0 for that of the namespace.
    #[prost(int64, tag = "75")]
    pub retention: i64,
    /// A newer run of the id has expired, so only its run id finds this standalone activity.
    #[prost(bool, tag = "76")]
    pub is_replaced: bool,
}

/// The pause of an activity or a workflow. Tags must never be reused.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct PauseFields {
    /// In nanoseconds since 1970.
    #[prost(int64, tag = "1")]
    pub at: i64,
    #[prost(string, tag = "2")]
    pub identity: String,
    #[prost(string, tag = "3")]
    pub reason: String,
    #[prost(string, tag = "4")]
    pub request_id: String,
    /// No time-out ends during the pause. After the pause, the old deadlines hold.
    #[prost(bool, tag = "5")]
    pub stops_timeouts: bool,
}

/// Key of an activity, by scheduled event id.
#[must_use]
pub fn activity_key(run: &RunRef, scheduled_event_id: i64) -> Key {
    run_writer(run, 9)
        .byte(run_family::ACTIVITY)
        .i64(scheduled_event_id)
        .done()
}

/// All pending activities of a run.
#[must_use]
pub fn activity_prefix(run: &RunRef) -> Key {
    run_writer(run, 1).byte(run_family::ACTIVITY).done()
}

/// Key of a pending activity's scheduled event id, by activity id.
#[must_use]
pub fn activity_by_id_key(run: &RunRef, activity_id: &str) -> Key {
    run_writer(run, 3 + activity_id.len())
        .byte(run_family::ACTIVITY_BY_ID)
        .text(activity_id)
        .done()
}
