//! The durable backlog of a task queue.

use super::StoredRun;
use crate::deployment::VersionId;
use crate::id::QueueKey;
use crate::priority::KEY_DEFAULT;
use crate::reply::Fault;
use crate::tables::keys::{
    list_range, list_task_key, prefix_end, queue_config_key, queue_configs_prefix,
    queue_of_config_key, queue_of_key, queue_prefix, queue_versions_key,
};
use crate::tables::{Record, Tables, wrong_record};
use crate::task_queue::{PRIORITY_KEYS, TaskList, first_number, parts_of_number};
use crate::time::Timestamp;
use std::collections::{BTreeMap, BTreeSet};
use steadfast_proto::temporal::taskqueue::v1::TaskQueueConfig;

/// Size and age of a queue's backlog.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Backlog {
    /// Number of tasks, counted up to the limit of the call.
    pub count: usize,
    /// When the oldest of the counted tasks was queued.
    pub oldest: Option<Timestamp>,
}

/// The backlog of all lists of a queue, counted up to `limit` tasks.
pub fn backlog(tables: &dyn Tables, queue: &QueueKey, limit: usize) -> Result<Backlog, Fault> {
    let prefix = queue_prefix(queue);
    count(tables, &prefix, &prefix_end(&prefix), limit)
}

/// The backlog of one list, counted up to `limit` tasks.
pub fn list_backlog(
    tables: &dyn Tables,
    list: TaskList<'_>,
    limit: usize,
) -> Result<Backlog, Fault> {
    let (from, end) = list_range(list);
    count(tables, &from, &end, limit)
}

fn count(tables: &dyn Tables, from: &[u8], end: &[u8], limit: usize) -> Result<Backlog, Fault> {
    let mut backlog = Backlog::default();
    for (_, record) in tables.scan(from, end, limit, false)? {
        backlog.add(&record)?;
    }
    Ok(backlog)
}

impl Backlog {
    fn add(&mut self, record: &Record) -> Result<(), Fault> {
        let Record::QueueTask(task) = record else {
            return Err(wrong_record(record));
        };
        self.count += 1;
        self.oldest = Some(self.oldest.unwrap_or(task.queued_at).min(task.queued_at));
        Ok(())
    }
}

/// The backlog of each priority key that has tasks, counted up to `limit` tasks in all.
pub fn backlog_by_priority(
    tables: &dyn Tables,
    queue: &QueueKey,
    limit: usize,
) -> Result<BTreeMap<i32, Backlog>, Fault> {
    let prefix = queue_prefix(queue);
    count_by_priority(tables, &prefix, &prefix_end(&prefix), limit)
}

/// As [`backlog_by_priority`], for one list.
pub fn list_backlog_by_priority(
    tables: &dyn Tables,
    list: TaskList<'_>,
    limit: usize,
) -> Result<BTreeMap<i32, Backlog>, Fault> {
    let (from, end) = list_range(list);
    count_by_priority(tables, &from, &end, limit)
}

fn count_by_priority(
    tables: &dyn Tables,
    from: &[u8],
    end: &[u8],
    limit: usize,
) -> Result<BTreeMap<i32, Backlog>, Fault> {
    let mut backlogs = BTreeMap::<i32, Backlog>::new();
    for (key, record) in tables.scan(from, end, limit, false)? {
        let number = queue_of_key(&key).map_or(0, |(_, number)| number);
        let priority_key = match parts_of_number(number) {
            (0, _) => KEY_DEFAULT,
            (key, _) => key,
        };
        backlogs.entry(priority_key).or_default().add(&record)?;
    }
    Ok(backlogs)
}

/// A task that waits in a queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WaitingTask {
    /// The task's number in the queue. It contains the priority.
    pub number: u64,
    pub fairness_key: String,
    /// The weight of the fairness key in thousandths. 0 if it is not set.
    pub fairness_weight: u32,
}

/// Returns up to `limit` tasks of a list that have not been read. `unread` has the first unread
/// number of each priority key, and moves on. Returns fewer tasks only at the end of the list.
pub fn read_tasks(
    tables: &dyn Tables,
    list: TaskList<'_>,
    unread: &mut UnreadNumbers,
    limit: usize,
) -> Result<Vec<WaitingTask>, Fault> {
    let mut found = Vec::new();
    for (priority_key, unread) in PRIORITY_KEYS.zip(&mut unread.0) {
        let from = list_task_key(list, *unread);
        let end = list_task_key(list, first_number(priority_key + 1));
        for (key, record) in tables.scan(&from, &end, limit - found.len(), false)? {
            let (Some((_, number)), Record::QueueTask(task)) = (queue_of_key(&key), &*record)
            else {
                return Err(wrong_record(&record));
            };
            *unread = number + 1;
            found.push(WaitingTask {
                number,
                fairness_key: task.added.fairness_key.clone(),
                fairness_weight: task.added.fairness_weight,
            });
        }
    }
    Ok(found)
}

/// The first number of each priority key that a reader of a queue has not seen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnreadNumbers([u64; 6]);

impl Default for UnreadNumbers {
    fn default() -> Self {
        Self(std::array::from_fn(|priority_key| {
            first_number(u64::try_from(priority_key).unwrap_or(u64::MAX))
        }))
    }
}

/// Returns whether the task with this number still waits in a list.
pub fn is_waiting(tables: &dyn Tables, list: TaskList<'_>, number: u64) -> Result<bool, Fault> {
    Ok(tables.get(&list_task_key(list, number))?.is_some())
}

/// Returns the configuration of a queue; `None` if no operator has set one.
pub fn config(tables: &dyn Tables, queue: &QueueKey) -> Result<Option<TaskQueueConfig>, Fault> {
    match tables.get(&queue_config_key(queue))?.as_deref() {
        Some(Record::QueueConfig(config)) => Ok(Some(config.0.clone())),
        Some(other) => Err(wrong_record(other)),
        None => Ok(None),
    }
}

/// Returns the versions whose workers have polled a queue.
pub fn versions(tables: &dyn Tables, queue: &QueueKey) -> Result<BTreeSet<VersionId>, Fault> {
    match tables.get(&queue_versions_key(queue))?.as_deref() {
        Some(Record::QueueVersions(versions)) => Ok(versions.clone()),
        Some(other) => Err(wrong_record(other)),
        None => Ok(BTreeSet::new()),
    }
}

/// Returns the queues that operators have configured.
pub fn configured(tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
    let prefix = queue_configs_prefix();
    let configs = tables.scan(&prefix, &prefix_end(&prefix), usize::MAX, false)?;
    let queues = configs
        .iter()
        .filter_map(|(key, _)| queue_of_config_key(key));
    Ok(queues.collect())
}

/// Returns the run whose task is first in a queue.
pub fn first_run(tables: &dyn Tables, queue: &QueueKey) -> Result<Option<StoredRun>, Fault> {
    let prefix = queue_prefix(queue);
    let tasks = tables.scan(&prefix, &prefix_end(&prefix), 1, false)?;
    match tasks.first().map(|(_, record)| &**record) {
        Some(Record::QueueTask(task)) => super::run(tables, &task.run),
        Some(other) => Err(Fault::Decode(format!("a queue's key holds {other:?}"))),
        None => Ok(None),
    }
}
