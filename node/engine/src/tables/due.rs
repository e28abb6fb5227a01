//! The index of due times: timers, time-outs, retries and retention, in one order.

use super::ImportWork;
use super::key::{INDEXES, Key, KeyWriter, index_family, run_prefix};
use super::ready_call::call_kind_byte;
use crate::deployment::VersionId;
use crate::id::RunRef;
use crate::outgoing::CallKind;
use crate::routing::UnroutedTasks;
use crate::time::Timestamp;
use serde::{Deserialize, Serialize};

/// The kinds of due items. An item is dropped if its subject has changed in the meantime.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DueKind {
    UserTimer {
        started_event_id: i64,
        timer_id: String,
    },
    /// A queued or retried activity's schedule-to-start time-out.
    ActivityScheduleToStart {
        scheduled_event_id: i64,
        attempt: i32,
    },
    /// Schedule-to-close time-out.
    ActivityScheduleToClose {
        scheduled_event_id: i64,
    },
    /// Start-to-close time-out.
    ActivityStartToClose {
        scheduled_event_id: i64,
        claim: u64,
    },
    /// Heartbeat time-out. Heartbeats don't move the item. It is moved when it comes due.
    ActivityHeartbeat {
        scheduled_event_id: i64,
        claim: u64,
    },
    /// The next attempt begins.
    ActivityRetry {
        scheduled_event_id: i64,
        attempt: i32,
    },
    /// A sticky (or speculative) workflow task's schedule-to-start time-out.
    WorkflowTaskScheduleToStart {
        /// Number of the workflow task within the run.
        task: u64,
    },
    /// A workflow task's start-to-close time-out.
    WorkflowTaskStartToClose {
        /// Number of the workflow task within the run.
        task: u64,
    },
    /// The first workflow task of a delayed, retried or cron run.
    FirstWorkflowTask,
    /// The run time-out.
    RunTimeout,
    /// The execution time-out.
    ExecutionTimeout,
    /// A closed run's retention has passed.
    Retention,
    /// A schedule acts, or continues its work.
    Schedule,
    /// A workflow that the schedule started has ended, with all runs of its chain.
    ScheduledWorkflowClosed {
        workflow_id: String,
        /// The first run of the chain.
        first_execution_run_id: String,
        /// Number of the last run.
        number: u64,
    },
    /// A deleted namespace has contents to delete. The item belongs to no run.
    NamespaceDeletion {
        /// The record of the namespace stays until then.
        delete_after: Timestamp,
    },
    /// Executions of older rules are missing in the search index. The item belongs to no run.
    SearchIndex,
    /// The repair of an execution continues at this key of its records.
    Repair {
        from: Key,
    },
    /// The repair of all executions continues at this key of the lists. The item belongs to no run.
    RepairAll {
        from: Key,
    },
    /// The next attempt of an outgoing call begins.
    CallRetry {
        kind: CallKind,
        subject: i64,
        /// The number of attempts that have finished.
        attempt: i32,
    },
    /// The next check of a draining version. The item belongs to no run.
    Drainage(VersionId),
    /// The next time-out of a Nexus operation.
    NexusTimeout {
        scheduled_event_id: i64,
    },
    /// Tasks of a queue move to the lists of their new versions. The item belongs to no run.
    RouteTasks(UnroutedTasks),
    /// The run's activities from this key on move to the lists of their new versions.
    RouteActivities {
        from: Key,
    },
    Import(ImportWork),
    /// The waiting runs under these keys get the free places. The item belongs to no run.
    Admit {
        from: Key,
        end: Key,
    },
    /// The counted attempt under this key may lose its place. The item belongs to no run.
    CheckAttempt(Key),
    /// Archival has ended, so the runs from this key of the queue of packs on can expire. The item
    /// belongs to no run.
    ResumeRetention {
        from: Key,
    },
}

impl DueKind {
    /// Returns the scheduled event id of the activity to which the item belongs.
    pub(crate) fn activity(&self) -> Option<i64> {
        let (Self::ActivityScheduleToStart {
            scheduled_event_id, ..
        }
        | Self::ActivityScheduleToClose { scheduled_event_id }
        | Self::ActivityStartToClose {
            scheduled_event_id, ..
        }
        | Self::ActivityHeartbeat {
            scheduled_event_id, ..
        }
        | Self::ActivityRetry {
            scheduled_event_id, ..
        }) = self
        else {
            return None;
        };
        Some(*scheduled_event_id)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Due {
    pub run: RunRef,
    pub kind: DueKind,
}

/// Key of a due item: time, run, kind.
#[must_use]
pub fn due_key(at: Timestamp, run: &RunRef, kind: &DueKind) -> Key {
    let writer = KeyWriter::new(INDEXES, 48 + run.id.len())
        .byte(index_family::DUE)
        .i64(at.0)
        .raw(&run_prefix(run)[1..]);
    match kind {
        DueKind::UserTimer {
            started_event_id, ..
        } => writer.byte(0).i64(*started_event_id),
        DueKind::ActivityScheduleToStart {
            scheduled_event_id,
            attempt,
        } => writer
            .byte(1)
            .i64(*scheduled_event_id)
            .i64(i64::from(*attempt)),
        DueKind::ActivityScheduleToClose { scheduled_event_id } => {
            writer.byte(2).i64(*scheduled_event_id)
        }
        DueKind::ActivityStartToClose {
            scheduled_event_id,
            claim,
        } => writer.byte(3).i64(*scheduled_event_id).u64(*claim),
        DueKind::ActivityHeartbeat {
            scheduled_event_id,
            claim,
        } => writer.byte(4).i64(*scheduled_event_id).u64(*claim),
        DueKind::ActivityRetry {
            scheduled_event_id,
            attempt,
        } => writer
            .byte(5)
            .i64(*scheduled_event_id)
            .i64(i64::from(*attempt)),
        DueKind::WorkflowTaskScheduleToStart { task } => writer.byte(6).u64(*task),
        DueKind::WorkflowTaskStartToClose { task } => writer.byte(7).u64(*task),
        DueKind::FirstWorkflowTask => writer.byte(8),
        DueKind::RunTimeout => writer.byte(9),
        DueKind::ExecutionTimeout => writer.byte(10),
        DueKind::Retention => writer.byte(11),
        DueKind::Schedule => writer.byte(12),
        DueKind::ScheduledWorkflowClosed { number, .. } => writer.byte(13).u64(*number),
        DueKind::NamespaceDeletion { .. } => writer.byte(14),
        DueKind::SearchIndex => writer.byte(15),
        DueKind::Repair { .. } => writer.byte(16),
        DueKind::RepairAll { .. } => writer.byte(17),
        DueKind::RouteTasks(tasks) => writer
            .byte(25)
            .u64(tasks.sequence_end)
            .raw(&tasks.from)
            .raw(&tasks.end),
        DueKind::RouteActivities { from } => writer.byte(26).raw(from),
        DueKind::Admit { from, end } => writer.byte(60).raw(from).raw(end),
        DueKind::CheckAttempt(key) => writer.byte(61).raw(key),
        DueKind::ResumeRetention { from } => writer.byte(70).raw(from),
        DueKind::Import(ImportWork::Release) => writer.byte(50),
        DueKind::Import(ImportWork::Schedule) => writer.byte(51),
        DueKind::Import(ImportWork::DropParts { upload }) => writer.byte(52).u64(*upload),
        DueKind::Drainage(version) => writer
            .byte(30)
            .text(&version.deployment)
            .text(&version.build_id),
        DueKind::NexusTimeout { scheduled_event_id } => writer.byte(40).i64(*scheduled_event_id),
        DueKind::CallRetry { kind, subject, .. } => {
            writer.byte(45).byte(call_kind_byte(*kind)).i64(*subject)
        }
    }
    .done()
}

/// All due items, earliest first.
#[must_use]
pub fn due_prefix() -> Key {
    KeyWriter::new(INDEXES, 2).byte(index_family::DUE).done()
}

/// The first key after all items that are due at this time.
#[must_use]
pub fn due_end(at: Timestamp) -> Key {
    KeyWriter::new(INDEXES, 10)
        .byte(index_family::DUE)
        .i64(at.0.saturating_add(1))
        .done()
}

/// The time inside the key of a due item.
#[must_use]
pub fn due_time(key: &[u8]) -> Option<Timestamp> {
    let bytes: [u8; 8] = key.get(2..10)?.try_into().ok()?;
    Some(Timestamp(
        (u64::from_be_bytes(bytes) ^ (1 << 63)).cast_signed(),
    ))
}
