//! The due items and queue entries that the records of an open execution need. Without them, a
//! timer never fires and a task never runs. [`crate::check`] requires them, and [`crate::repair`]
//! adds the missing ones.

use crate::deployment::VersionId;
use crate::execution::activity::timeout::expected_due_items;
use crate::id::{QueueKey, RunRef, TaskKind};
use crate::reply::Fault;
use crate::tables::{ActivityState, DueKind, Key, Record, Run, WorkflowTaskPhase, WriteSet, keys};
use crate::time::Timestamp;

/// An entry of an index.
#[derive(Debug)]
pub(crate) enum Needed {
    Due(Timestamp, DueKind),
    Task {
        queue: QueueKey,
        version: Option<VersionId>,
        number: u64,
        subject: i64,
    },
}

impl Needed {
    pub(crate) fn key(&self, run: &RunRef) -> Key {
        match self {
            Self::Due(at, kind) => keys::due_key(*at, run, kind),
            Self::Task {
                queue,
                version,
                number,
                ..
            } => keys::list_task_key(queue.list(version.as_ref()), *number),
        }
    }
}

/// Returns the keys of the records that can need entries: the run, its activities and its timers.
pub(crate) fn key_range(run: &RunRef) -> (Key, Key) {
    (
        keys::run_key(run),
        keys::prefix_end(&keys::timer_prefix(run)),
    )
}

/// Returns the entries that one record of an open execution needs.
pub(crate) fn needed(run: &RunRef, key: &[u8], record: &Record) -> Vec<Needed> {
    if let Record::Run(run) = record {
        needed_by_run(run)
    } else if let Record::UserTimer(timer) = record {
        let kind = DueKind::UserTimer {
            started_event_id: timer.started_event_id,
            timer_id: keys::timer_of_key(run, key),
        };
        vec![Needed::Due(timer.fire_at, kind)]
    } else if let Record::Activity(activity) = record {
        let items = expected_due_items(activity).into_iter();
        let mut needed: Vec<_> = items.map(|(at, kind)| Needed::Due(at, kind)).collect();
        if let ActivityState::Queued { task } = activity.state {
            needed.push(Needed::Task {
                queue: activity.queue(run.namespace),
                version: activity.added.queued_for.clone(),
                number: task,
                subject: activity.scheduled_event_id,
            });
        }
        needed
    } else {
        Vec::new()
    }
}

/// Removes the entries of the record under a key. The close of a run leaves them.
pub(crate) fn withdraw(set: &mut WriteSet<'_>, run: &RunRef, key: &[u8]) -> Result<(), Fault> {
    if let Some(record) = set.get(key)? {
        for needed in needed(run, key, &record) {
            set.delete(needed.key(run));
        }
    }
    Ok(())
}

pub(crate) fn needed_by_run(run: &Run) -> Vec<Needed> {
    let mut needed = Vec::new();
    let times = run.times;
    if times.run_expires_at != Timestamp(0) {
        needed.push(Needed::Due(times.run_expires_at, DueKind::RunTimeout));
    }
    if times.execution_expires_at != Timestamp(0) {
        needed.push(Needed::Due(
            times.execution_expires_at,
            DueKind::ExecutionTimeout,
        ));
    }
    if run.first_task_pending {
        needed.push(Needed::Due(times.execution_at, DueKind::FirstWorkflowTask));
    }
    let Some(task) = &run.workflow_task else {
        return needed;
    };
    let queued = match task.phase {
        WorkflowTaskPhase::Scheduled { task: number } => {
            if !task.schedule_to_start.is_zero() {
                let kind = DueKind::WorkflowTaskScheduleToStart { task: task.number };
                needed.push(Needed::Due(
                    task.scheduled_at.after(task.schedule_to_start),
                    kind,
                ));
            }
            Some(number)
        }
        WorkflowTaskPhase::Started { at, .. } => {
            let kind = DueKind::WorkflowTaskStartToClose { task: task.number };
            needed.push(Needed::Due(at.after(task.timeout), kind));
            (task.returned != 0).then_some(task.returned)
        }
    };
    needed.extend(queued.map(|number| Needed::Task {
        queue: QueueKey::new(run.run.namespace, TaskKind::Workflow, &task.queue),
        version: run.added.queued_for.clone(),
        number,
        subject: i64::try_from(task.number).unwrap_or(i64::MAX),
    }));
    needed
}
