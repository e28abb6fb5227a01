//! Moves waiting tasks to the lists of their new versions after a change of routing.
//!
//! The change itself only adds a due item for the keys of the queue. Each time an item fires, it
//! handles a slice of one list, and adds items for the rest. So the lists advance side by side. Claims
//! check each task themselves, so a task that has not moved yet reaches no wrong worker.
//!
//! A later change replaces the unfinished scan of its queue. It leaves a record, by which the older
//! items know that they are outdated. They are due earlier, so the record ends with the new scan's
//! first item.

use crate::effect::Effect;
use crate::execution::Execution;
use crate::execution::activity;
use crate::id::{QueueKey, RunRef, TaskKind};
use crate::owner::AnyOwner;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{DueKind, Key, QueueTask, Record, WriteSet, keys, wrong_record};
use crate::task_queue::{TaskList, first_number, parts_of_number};
use serde::{Deserialize, Serialize};

/// Limits the tasks of one mutation. Each may need a read from the disk.
const TASKS_MAX: usize = 256;

/// The tasks of a queue that may wait in a wrong list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnroutedTasks {
    /// The range of their keys.
    pub from: Key,
    pub end: Key,
    /// Tasks from this sequence number on were queued after the change.
    pub sequence_end: u64,
}

/// Follows a change of a queue's routing or of its versions.
pub(crate) fn routing_changed(set: &mut WriteSet<'_>, queue: QueueKey) -> Result<(), Fault> {
    let replaces = set.follows(Rule::ReadsArePaid);
    // Each scan gets a higher end than those before it.
    set.meta.next_task += u64::from(replaces);
    let (from, sequence_end) = (keys::queue_prefix(&queue), set.meta.next_task);
    let change = keys::routing_change_key(&from);
    let tasks = UnroutedTasks {
        end: keys::prefix_end(&from),
        from,
        sequence_end,
    };
    if continue_later(set, &queue, tasks)? && replaces {
        set.put(change, Record::RoutingChange(sequence_end));
    }
    set.effects.push(Effect::RoutingChanged(queue));
    Ok(())
}

/// Adds an item for the tasks. Returns false if there are none.
fn continue_later(
    set: &mut WriteSet<'_>,
    queue: &QueueKey,
    tasks: UnroutedTasks,
) -> Result<bool, Fault> {
    let has_tasks = !set.scan(&tasks.from, &tasks.end, 1, false)?.is_empty();
    if has_tasks {
        let no_run = RunRef::workflow(queue.namespace, String::new(), 0);
        set.add_due(set.now, no_run, DueKind::RouteTasks(tasks));
    }
    Ok(has_tasks)
}

/// Returns the `sequence_end` of the scan that waits to begin at a key.
fn waiting_scan(set: &WriteSet<'_>, from: &[u8]) -> Result<Option<u64>, Fault> {
    match set.get(&keys::routing_change_key(from))?.as_deref() {
        Some(Record::RoutingChange(sequence_end)) => Ok(Some(*sequence_end)),
        Some(other) => Err(wrong_record(other)),
        None => Ok(None),
    }
}

/// Moves the next tasks.
pub(crate) fn route(set: &mut WriteSet<'_>, mut tasks: UnroutedTasks) -> Result<(), Fault> {
    if waiting_scan(set, &tasks.from)? == Some(tasks.sequence_end) {
        set.delete(keys::routing_change_key(&tasks.from));
    }
    let Some((first, _)) = set.scan(&tasks.from, &tasks.end, 1, false)?.pop() else {
        return Ok(());
    };
    let no_meaning = || Fault::Decode("a queue's key has no meaning".to_owned());
    let (queue, version, _) = keys::list_of_key(&first).ok_or_else(no_meaning)?;
    if waiting_scan(set, &keys::queue_prefix(&queue))? > Some(tasks.sequence_end) {
        return Ok(());
    }
    let list = queue.list(version.as_ref());
    let (_, list_end) = keys::list_range(list);
    let later_lists = UnroutedTasks {
        from: list_end.clone(),
        ..tasks.clone()
    };
    continue_later(set, &queue, later_lists)?;
    tasks.end = list_end;
    for (key, record) in set.scan(&tasks.from, &tasks.end, set.slice(TASKS_MAX), false)? {
        let (Some((_, number)), Record::QueueTask(entry)) = (keys::queue_of_key(&key), &*record)
        else {
            return Err(wrong_record(&record));
        };
        let (priority_key, sequence) = parts_of_number(number);
        if sequence >= tasks.sequence_end {
            let next_priority = u64::from(priority_key.unsigned_abs()) + 1;
            tasks.from = keys::list_task_key(list, first_number(next_priority));
            break;
        }
        tasks.from = keys::key_after(&key);
        if !route_task(set, list, number, entry)? {
            set.delete(key);
        }
        set.end_change(&entry.run);
        if set.must_pause() {
            break;
        }
    }
    continue_later(set, &queue, tasks).map(drop)
}

/// Moves one task if it needs that. Returns false if the entry is not valid any more.
fn route_task(
    set: &mut WriteSet<'_>,
    list: TaskList<'_>,
    number: u64,
    entry: &QueueTask,
) -> Result<bool, Fault> {
    match list.queue.kind {
        TaskKind::Workflow => {
            let execution = Execution::load(set, &entry.run)?;
            let Some(mut execution) = execution.filter(|it| it.is_claimable(entry)) else {
                return Ok(false);
            };
            if execution.route_workflow_task_again(list.version)? {
                execution.store();
            }
        }
        TaskKind::Activity => {
            let Some(mut owner) = AnyOwner::load(set, &entry.run)? else {
                return Ok(false);
            };
            let Some(waiting) = activity::find_claimable(&owner, entry.subject, number)? else {
                return Ok(false);
            };
            activity::route_again(&mut owner, waiting, list.version)?;
        }
        TaskKind::Nexus => return Ok(false),
    }
    Ok(true)
}
