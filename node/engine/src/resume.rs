//! Finds outstanding work in the indexes, for a new leader and for each step of the leader's loops.
//!
//! All functions here are cursors. Their cost does not depend on the number of open runs, and a new
//! leader needs no data from the one before.

use crate::id::{PollId, QueueKey, RunRef};
use crate::read;
use crate::reply::Fault;
use crate::tables::keys::{
    due_prefix, due_time, message_key, message_of_key, outbox_prefix, prefix_end, queue_of_key,
    queue_prefix, queues_prefix,
};
use crate::tables::{DueKind, Key, MessageRef, Record, Tables, WorkflowTaskPhase, wrong_record};
use crate::time::Timestamp;

/// Returns the earliest due time; `None` if there are no due items.
pub fn earliest_due(tables: &dyn Tables) -> Result<Option<Timestamp>, Fault> {
    let prefix = due_prefix();
    let Some((key, _)) = tables.scan(&prefix, &prefix_end(&prefix), 1, false)?.pop() else {
        return Ok(None);
    };
    time_of(&key).map(Some)
}

/// Up to `limit` items that are due at `now`, earliest first, for `FireDue` mutations.
pub fn due(tables: &dyn Tables, now: Timestamp, limit: usize) -> Result<Vec<Key>, Fault> {
    let prefix = due_prefix();
    let mut keys = Vec::new();
    for (key, _) in tables.scan(&prefix, &prefix_end(&prefix), limit, false)? {
        if time_of(&key)? > now {
            break;
        }
        keys.push(key);
    }
    Ok(keys)
}

/// A workflow task that was assigned to a poll. The worker may not have received it yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StartedWorkflowTask {
    pub run: RunRef,
    /// The task's number within the run.
    pub number: u64,
    pub poll: PollId,
    pub started_at: Timestamp,
}

/// The started workflow tasks among some of the due items.
#[derive(Debug, Default)]
pub struct StartedWorkflowTasks {
    /// Tasks that were assigned to polls.
    pub tasks: Vec<StartedWorkflowTask>,
    /// The last item that was checked; the next call continues after it. `None` at the end.
    pub last: Option<Key>,
}

/// Searches up to `limit` due items after the given one (from the beginning if `None`) for started
/// workflow tasks. Each such task has a time-out among the due items, usually an early one.
pub fn started_workflow_tasks(
    tables: &dyn Tables,
    after: Option<&Key>,
    limit: usize,
) -> Result<StartedWorkflowTasks, Fault> {
    let all = due_prefix();
    let from = after.map_or_else(|| all.clone(), |after| prefix_end(after));
    let mut found = StartedWorkflowTasks::default();
    for (key, record) in tables.scan(&from, &prefix_end(&all), limit, false)? {
        found.last = Some(key);
        let Record::Due(due) = &*record else {
            return Err(wrong_record(&record));
        };
        let DueKind::WorkflowTaskStartToClose { task: number } = due.kind else {
            continue;
        };
        let run = read::run(tables, &due.run)?;
        let task = run.as_ref().and_then(|run| run.workflow_task.as_ref());
        let Some(task) = task.filter(|task| task.number == number && task.returned == 0) else {
            continue;
        };
        if let (Some(poll), WorkflowTaskPhase::Started { at, .. }) = (task.poll, &task.phase) {
            found.tasks.push(StartedWorkflowTask {
                run: due.run.clone(),
                number,
                poll,
                started_at: *at,
            });
        }
    }
    Ok(found)
}

/// Returns the next queue that has tasks, after the given one (from the beginning if `None`). The
/// leader goes through all queues to offer their tasks to waiting polls.
pub fn next_queue(
    tables: &dyn Tables,
    after: Option<&QueueKey>,
) -> Result<Option<QueueKey>, Fault> {
    let all = queues_prefix();
    let from = after.map_or_else(|| all.clone(), |queue| prefix_end(&queue_prefix(queue)));
    let Some((key, _)) = tables.scan(&from, &prefix_end(&all), 1, false)?.pop() else {
        return Ok(None);
    };
    match queue_of_key(&key) {
        Some((queue, _)) => Ok(Some(queue)),
        None => Err(Fault::Decode("a queue's key has no meaning".to_owned())),
    }
}

/// Up to `limit` messages of the outbox after the given one (from the beginning when `None`), for
/// `DeliverMessage` mutations in this order.
pub fn outbox(
    tables: &dyn Tables,
    after: Option<MessageRef>,
    limit: usize,
) -> Result<Vec<MessageRef>, Fault> {
    let all = outbox_prefix();
    let from = after.map_or_else(|| all.clone(), |after| prefix_end(&message_key(after)));
    let found = tables.keys(&from, &prefix_end(&all), limit, false)?;
    let named = found.iter().map(|key| message_of_key(key));
    named
        .map(|message| message.ok_or_else(|| Fault::Decode("a message's key is short".to_owned())))
        .collect()
}

fn time_of(key: &[u8]) -> Result<Timestamp, Fault> {
    due_time(key).ok_or_else(|| Fault::Decode("a due key is short".to_owned()))
}
