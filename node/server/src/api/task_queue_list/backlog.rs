//! Counts the waiting tasks of one queue, a few at a time.
//!
//! A run that closes leaves the entries of its activities in their queues until a worker polls. A
//! queue with only such entries has no work. So the first entries are checked against their runs.

use steadfast_engine::budget::Budget;
use steadfast_engine::id::{ExecutionKind, QueueKey, TaskKind};
use steadfast_engine::tables::keys::{
    key_after, prefix_end, queue_of_key, queue_prefix, queue_task_key,
};
use steadfast_engine::tables::{ActivityState, Key, QueueTask};
use steadfast_engine::task_queue::{PRIORITY_KEYS, first_number};
use steadfast_engine::{Fault, Record, Tables, Timestamp, read};

/// The price of a search for one key.
pub(super) const SEEK_STEPS: u64 = 100;
/// The price of each entry that a scan returns.
const ENTRY_STEPS: u64 = 10;
/// Limits the entries that are read of one queue, as in DescribeTaskQueue.
const ENTRIES_MAX: usize = 10_000;
/// The entries of one scan. Divides [`ENTRIES_MAX`].
const SCAN_ENTRIES: usize = 200;
/// After this many waiting tasks, further entries count without a check, because a check costs as
/// much as twenty entries.
const CHECKED_TASKS_MAX: u64 = 20;

/// The tasks of a queue that were counted so far.
#[derive(Debug)]
pub(super) struct Backlog {
    pub(super) queue: QueueKey,
    pub(super) count: u64,
    /// When the oldest task was queued.
    pub(super) oldest: Option<Timestamp>,
    /// Whether the count has stopped before the end of the queue.
    pub(super) is_lower_bound: bool,
    /// The key at which the next scan begins.
    from: Key,
    entries: usize,
}

/// What an entry of a queue stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Entry {
    Waiting,
    Outdated,
    /// A task for one worker. Nothing else in the state shows that a queue is sticky.
    Sticky,
}

impl Backlog {
    pub(super) fn new(queue: QueueKey) -> Self {
        Self {
            from: queue_prefix(&queue),
            queue,
            count: 0,
            oldest: None,
            is_lower_bound: false,
            entries: 0,
        }
    }

    /// Counts the next entries. Returns whether the count is complete.
    pub(super) fn advance(&mut self, tables: &dyn Tables, budget: &Budget) -> Result<bool, Fault> {
        let end = prefix_end(&queue_prefix(&self.queue));
        if self.entries >= ENTRIES_MAX {
            self.look_beyond_limit(tables, &end, budget)?;
            return Ok(true);
        }
        let entries = tables.scan(&self.from, &end, SCAN_ENTRIES, false)?;
        budget.spend(SEEK_STEPS + ENTRY_STEPS * entries.len() as u64);
        for (key, record) in &entries {
            let task = task_of(record)?;
            let entry = match self.count < CHECKED_TASKS_MAX {
                true => self.check(tables, key, task, budget)?,
                false => Entry::Waiting,
            };
            match entry {
                Entry::Waiting => {
                    self.count += 1;
                    self.note_age(task);
                }
                Entry::Outdated => {}
                Entry::Sticky => return Ok(true),
            }
        }
        if let Some((last, _)) = entries.last() {
            self.from = key_after(last);
        }
        self.entries += entries.len();
        Ok(entries.len() < SCAN_ENTRIES)
    }

    /// Reads the first uncounted task of each priority, because the oldest task often has a low one.
    fn look_beyond_limit(
        &mut self,
        tables: &dyn Tables,
        end: &[u8],
        budget: &Budget,
    ) -> Result<(), Fault> {
        for priority_key in PRIORITY_KEYS {
            budget.spend(SEEK_STEPS);
            let first = queue_task_key(&self.queue, first_number(priority_key));
            for (_, record) in tables.scan(&first.max(self.from.clone()), end, 1, false)? {
                self.is_lower_bound = true;
                self.note_age(task_of(&record)?);
            }
        }
        Ok(())
    }

    fn note_age(&mut self, task: &QueueTask) {
        self.oldest = Some(self.oldest.unwrap_or(task.queued_at).min(task.queued_at));
    }

    /// Finds out whether a poll would get the task of an entry.
    fn check(
        &self,
        tables: &dyn Tables,
        key: &[u8],
        task: &QueueTask,
        budget: &Budget,
    ) -> Result<Entry, Fault> {
        budget.spend(2 * SEEK_STEPS);
        let run = read::run(tables, &task.run)?;
        let run = run.filter(|run| run.close.is_none() && run.quarantined.is_empty());
        let waits = match self.queue.kind {
            TaskKind::Workflow => match run.as_ref().and_then(|run| run.workflow_task.as_ref()) {
                Some(current) if i64::try_from(current.number) != Ok(task.subject) => false,
                Some(current) if current.sticky => return Ok(Entry::Sticky),
                Some(_) => true,
                None => false,
            },
            TaskKind::Nexus => false,
            TaskKind::Activity if run.is_none() && task.run.kind == ExecutionKind::Workflow => {
                false
            }
            TaskKind::Activity => {
                let queued = queue_of_key(key).map(|(_, task)| ActivityState::Queued { task });
                let activity = read::target::activity(tables, &task.run, task.subject)?;
                activity.is_some_and(|activity| Some(activity.state) == queued)
            }
        };
        Ok(if waits {
            Entry::Waiting
        } else {
            Entry::Outdated
        })
    }
}

fn task_of(record: &Record) -> Result<&QueueTask, Fault> {
    let Record::QueueTask(task) = record else {
        return Err(Fault::Decode("a queue's key holds no task".to_owned()));
    };
    Ok(task)
}
