//! Schedules. What the owner has set and what the schedule has done are two records: the first may
//! hold megabytes of input, and the second changes with each action.

use super::key::{Key, run_family, run_writer};
use crate::id::RunRef;
use crate::proto::Proto;
use crate::time::Timestamp;
use prost::Message;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1 as common;
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::schedule::v1::{SchedulePolicies, ScheduleSpec, ScheduleState};
use steadfast_proto::temporal::workflow::v1::NewWorkflowExecutionInfo;

/// What the owner of a schedule has set. Its key is that of a workflow's run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Schedule {
    /// Its id is the schedule id.
    pub run: RunRef,
    /// A UUID. A schedule that is created again under the same id has another.
    pub run_id: String,
    pub create_request_id: String,
    pub created_at: Timestamp,
    /// The last update; `None` before the first.
    pub updated_at: Option<Timestamp>,
    /// `None` until the schedule is deleted. The record then stays for the retention, without its
    /// contents, so that later calls get the right error.
    pub closed_at: Option<Timestamp>,
    /// The times at which the schedule acts, in the form that descriptions show.
    pub spec: Proto<ScheduleSpec>,
    /// The workflow to start; `None` if the schedule never acts.
    pub action: Option<Proto<NewWorkflowExecutionInfo>>,
    /// Defaults are filled in.
    pub policies: Proto<SchedulePolicies>,
    pub memo: BTreeMap<String, Proto<common::Payload>>,
    /// Search attributes, each with its type in the payload's metadata.
    pub search_attributes: BTreeMap<String, Proto<common::Payload>>,
    /// Ids of the last updates and patches, oldest first, to detect repeated ones.
    pub request_ids: Vec<String>,
    /// Text of the panic if a mutation of this schedule panicked; otherwise empty.
    pub quarantined: String,
}

/// What a schedule has done and will do next. Only an open schedule has this record.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct ScheduleProgress {
    /// Notes, pause, and the remaining actions.
    pub state: Proto<ScheduleState>,
    /// Counts the changes that make an update outdated; starts at 1.
    pub conflict_token: i64,
    /// All times up to this one are taken, skipped or excluded. It can be in the future.
    pub taken_until: Timestamp,
    /// The schedule's item in the index of due times.
    pub due_at: Option<Timestamp>,
    /// Actions that wait for a running workflow, oldest first.
    pub buffer: Vec<BufferedStart>,
    /// Ranges that are not taken yet, in this order.
    pub backfills: Vec<Backfill>,
    /// Running workflows that the overlap policies consider.
    pub running: Vec<ScheduledWorkflow>,
    /// The last actions, oldest first.
    pub recent: Vec<RecentAction>,
    /// Result of the last workflow that returned one. The next workflow gets it.
    pub last_completion_result: Option<Proto<common::Payloads>>,
    /// Failure of the last workflow. The next workflow gets it.
    pub continued_failure: Option<Proto<Failure>>,
    /// Number of workflows started.
    pub action_count: i64,
    /// Number of times that were due for longer than the catch-up window.
    pub missed_catchup_window: i64,
    pub overlap_skipped: i64,
    /// Number of actions that did not fit into the buffer.
    pub buffer_dropped: i64,
}

impl Schedule {
    /// Returns the approximate size of the payloads in memory.
    #[must_use]
    pub fn payload_bytes(&self) -> usize {
        let action = self.action.as_ref();
        let memo = self.memo.values().map(|payload| payload.encoded_len());
        action.map_or(0, |action| action.encoded_len()) + memo.sum::<usize>()
    }
}

impl ScheduleProgress {
    /// Returns the approximate size of the buffer and the payloads in memory.
    #[must_use]
    pub fn payload_bytes(&self) -> usize {
        let result = self.last_completion_result.as_ref();
        let failure = self.continued_failure.as_ref();
        let waiting = self.buffer.len() + self.backfills.len();
        result.map_or(0, |result| result.encoded_len())
            + failure.map_or(0, |failure| failure.encoded_len())
            + waiting * size_of::<BufferedStart>()
    }
}

/// An action that is due.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BufferedStart {
    /// The time that the workflow's id contains.
    pub nominal: Timestamp,
    /// When it was due: `nominal` with jitter.
    pub actual: Timestamp,
    /// `ScheduleOverlapPolicy`; 0 for that of the schedule.
    pub overlap_policy: i32,
    /// Whether a trigger or a backfill asked for it.
    pub manual: bool,
}

/// A range of past times to act on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backfill {
    /// The next time is later than this.
    pub after: Timestamp,
    /// The last time of the range.
    pub until: Timestamp,
    /// `ScheduleOverlapPolicy`; 0 for that of the schedule.
    pub overlap_policy: i32,
}

/// A workflow that a schedule started, with all runs of its chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduledWorkflow {
    pub workflow_id: String,
    /// The first run of the chain.
    pub run_id: String,
}

/// An action that a schedule has taken.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecentAction {
    pub scheduled_at: Timestamp,
    pub started_at: Timestamp,
    pub workflow: ScheduledWorkflow,
    /// `WorkflowExecutionStatus`.
    pub status: i32,
}

/// The schedule that started a workflow.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct ScheduleRef {
    #[prost(string, tag = "1")]
    pub schedule_id: String,
    /// Number of the schedule, as in its [`RunRef`].
    #[prost(uint64, tag = "2")]
    pub number: u64,
}

#[must_use]
pub fn schedule_progress_key(schedule: &RunRef) -> Key {
    run_writer(schedule, 1)
        .byte(run_family::SCHEDULE_PROGRESS)
        .done()
}
