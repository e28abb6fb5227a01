//! Task queues: the waiting tasks, their order, and the claim that gives a task to one worker.
//!
//! A queue is the range of keys under [`keys::queue_prefix`], with one [`TaskList`] for each version
//! of its workers. A list has tasks of a higher priority first, and then the oldest. An entry points to
//! a workflow task or an activity, whose record decides whether the entry is still valid. A claim
//! drops the invalid entries that it finds. So closing a run with thousands of activities writes
//! nothing here.

use crate::deployment::VersionId;
use crate::effect::{AssignedTask, Effect};
use crate::execution::Execution;
use crate::execution::activity::{self, Starter};
use crate::id::{QueueKey, Reservation, RunRef, TaskKind};
use crate::owner::{AnyOwner, Owner};
use crate::places::attempts::{self, Places};
use crate::priority;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{Key, QueueTask, QueueTaskFields, Record, WriteSet, keys, wrong_record};
use crate::time::Timestamp;
use steadfast_planted::{Bug, planted};
use steadfast_proto::temporal::common::v1::Priority;

/// Limits the invalid entries that one claim drops. If there are more, the claim returns no task
/// and leaves [`Effect::TaskQueued`], so that the poller claims again.
const STALE_MAX: usize = 64;

/// The priority key of a task stands above this bit of its number in the queue. Tasks that older
/// rules have queued have no priority there, and go first.
const PRIORITY_SHIFT: u32 = 56;

/// The range of priority keys in the numbers of queued tasks. 0 stands for tasks of older rules.
pub const PRIORITY_KEYS: std::ops::RangeInclusive<u64> = 0..=5;

/// The tasks of a queue that the workers of one version get.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TaskList<'a> {
    pub queue: &'a QueueKey,
    /// `None` means unversioned workers.
    pub version: Option<&'a VersionId>,
}

impl QueueKey {
    #[must_use]
    pub fn list<'a>(&'a self, version: Option<&'a VersionId>) -> TaskList<'a> {
        TaskList {
            queue: self,
            version,
        }
    }
}

/// A workflow task or an activity that begins to wait in a list.
#[derive(Debug)]
pub(crate) struct NewTask<'a> {
    pub(crate) run: RunRef,
    /// See [`QueueTask::subject`].
    pub(crate) subject: i64,
    pub(crate) priority: Option<&'a Priority>,
    pub(crate) queued_at: Timestamp,
}

/// Returns the smallest number of a queued task with this priority key.
#[must_use]
pub fn first_number(priority_key: u64) -> u64 {
    priority_key << PRIORITY_SHIFT
}

/// Returns the priority key and the sequence number of a queued task from its number. The priority
/// key is 0 if older rules have queued the task.
#[must_use]
pub fn parts_of_number(number: u64) -> (i32, u64) {
    let key = i32::try_from(number >> PRIORITY_SHIFT).unwrap_or(i32::MAX);
    (key, number & ((1 << PRIORITY_SHIFT) - 1))
}

/// Puts a task into a list, behind those of the same priority. Returns its number, which is unique in
/// the whole state.
pub(crate) fn push(set: &mut WriteSet<'_>, list: TaskList<'_>, task: NewTask<'_>) -> u64 {
    let priority = task.priority;
    let mut sequence = set.meta.next_task;
    set.meta.next_task += 1;
    if set.follows(Rule::TaskPriorities) {
        let key = u64::try_from(priority::key(priority)).unwrap_or_default();
        sequence |= key << PRIORITY_SHIFT;
    }
    let added = match set.follows(Rule::FairnessKeys) {
        true => priority::fairness(priority),
        false => QueueTaskFields::default(),
    };
    let entry = QueueTask {
        run: task.run,
        subject: task.subject,
        queued_at: task.queued_at,
        added,
    };
    set.put(
        keys::list_task_key(list, sequence),
        Record::QueueTask(entry),
    );
    set.effects.push(Effect::TaskQueued {
        queue: list.queue.clone(),
        version: list.version.cloned(),
    });
    sequence
}

/// Removes a task from a list. Does nothing if the task is not there.
pub(crate) fn remove(set: &mut WriteSet<'_>, list: TaskList<'_>, sequence: u64) {
    set.delete(keys::list_task_key(list, sequence));
}

/// The first entry of a list.
fn first_entry(set: &WriteSet<'_>, list: TaskList<'_>) -> Result<Option<(Key, QueueTask)>, Fault> {
    let (from, end) = keys::list_range(list);
    let entry = set.scan(&from, &end, 1, false)?.pop();
    match entry.as_ref().map(|(key, record)| (key, &**record)) {
        Some((key, Record::QueueTask(task))) => Ok(Some((key.clone(), task.clone()))),
        Some((_, other)) => Err(wrong_record(other)),
        None => Ok(None),
    }
}

/// Takes a waiting poll of this list, so that a new task goes directly to it. Returns `None` if no
/// poll waits. Returns `None` also if the list's first task has waited too long, because older
/// tasks go first then (Temporal's `matching.backlogNegligibleAge`), unless their priority is lower.
pub(crate) fn take_reservation(
    set: &mut WriteSet<'_>,
    list: TaskList<'_>,
    priority: Option<&Priority>,
) -> Result<Option<Reservation>, Fault> {
    let Some(position) = set.reservations.iter().position(|waiting| {
        waiting.queue == *list.queue && set.poller_version(&waiting.worker).as_ref() == list.version
    }) else {
        return Ok(None);
    };
    if let Some((key, first)) = first_entry(set, list)?
        && set.now.since(first.queued_at) >= set.backlog_negligible_age(list.queue)?
        && parts_of_number(sequence_of(&key)?).0 <= priority::key(priority)
    {
        return Ok(None);
    }
    Ok(Some(set.reservations.remove(position)))
}

/// Gives the first valid task to a poll. Only this function changes a task from queued to running.
/// If two polls claim the same task, the first claim in the log gets it.
pub fn claim(
    set: &mut WriteSet<'_>,
    reservation: &Reservation,
) -> Result<Option<Box<AssignedTask>>, Fault> {
    let version = set.poller_version(&reservation.worker);
    for _ in 0..set.slice(STALE_MAX) {
        let Some((key, entry)) = first_entry(set, reservation.queue.list(version.as_ref()))? else {
            return Ok(None);
        };
        if is_full(set, &reservation.queue, &entry)? {
            return Ok(None);
        }
        if let Some(task) = claim_entry(set, reservation, key, entry)? {
            return Ok(Some(task));
        }
    }
    set.effects.push(Effect::TaskQueued {
        queue: reservation.queue.clone(),
        version,
    });
    Ok(None)
}

/// Gives the task with this number to a poll, if the task still waits.
pub(crate) fn claim_number(
    set: &mut WriteSet<'_>,
    reservation: &Reservation,
    number: u64,
) -> Result<Option<Box<AssignedTask>>, Fault> {
    let version = set.poller_version(&reservation.worker);
    let key = keys::list_task_key(reservation.queue.list(version.as_ref()), number);
    let entry = match set.get(&key)?.as_deref() {
        Some(Record::QueueTask(entry)) => entry.clone(),
        Some(other) => return Err(wrong_record(other)),
        None => return Ok(None),
    };
    if !is_full(set, &reservation.queue, &entry)? {
        return claim_entry(set, reservation, key, entry);
    }
    // Another claim was faster. The leader reads such a queue only forwards, so the activity needs a
    // new number.
    set.delete(key);
    if let Some(mut owner) = AnyOwner::load(set, &entry.run)?
        && let Some(waiting) = activity::find_claimable(&owner, entry.subject, number)?
    {
        activity::queue_again(&mut owner, waiting, entry.queued_at);
    }
    set.end_change(&entry.run);
    Ok(None)
}

/// Returns whether the limit of running activities holds a task back.
fn is_full(set: &WriteSet<'_>, queue: &QueueKey, entry: &QueueTask) -> Result<bool, Fault> {
    Ok(attempts::places(set, queue, &entry.added.fairness_key)? == Places::Full)
}

/// Removes an entry from its queue, and gives its task to a poll. Returns `None` if the entry is not
/// valid any more, or if its task moves to the list of another version.
fn claim_entry(
    set: &mut WriteSet<'_>,
    reservation: &Reservation,
    key: Key,
    entry: QueueTask,
) -> Result<Option<Box<AssignedTask>>, Fault> {
    let sequence = sequence_of(&key)?;
    let kept = planted(Bug::ClaimByReadThenWrite).then(|| key.clone());
    set.delete(key);
    let assigned = match reservation.queue.kind {
        TaskKind::Workflow => claim_workflow_task(set, reservation, &entry)?,
        TaskKind::Activity => claim_activity(set, reservation, &entry, sequence)?,
        TaskKind::Nexus => None,
    };
    set.end_change(&entry.run);
    let Some(task) = assigned.map(Box::new) else {
        return Ok(None);
    };
    if let Some(key) = kept.filter(|_| reservation.queue.kind == TaskKind::Activity) {
        set.put(key, Record::QueueTask(entry));
    }
    set.effects.push(Effect::TaskAssigned {
        reservation: reservation.clone(),
        task: task.clone(),
    });
    Ok(Some(task))
}

/// Gives waiting tasks to the polls whose reservations the mutation did not use. These polls then
/// need no mutation of their own.
pub fn claim_for_unused_polls(set: &mut WriteSet<'_>) -> Result<(), Fault> {
    let mut empty: Option<(QueueKey, Option<VersionId>)> = None;
    for reservation in std::mem::take(&mut set.reservations) {
        let version = set.poller_version(&reservation.worker);
        let list = reservation.queue.list(version.as_ref());
        let is_empty = matches!(&empty, Some((queue, of)) if queue.list(of.as_ref()) == list);
        if is_empty || set.is_full() {
            continue;
        }
        if claim(set, &reservation)?.is_none() {
            empty = Some((reservation.queue, version));
        }
    }
    Ok(())
}

fn claim_workflow_task(
    set: &mut WriteSet<'_>,
    reservation: &Reservation,
    entry: &QueueTask,
) -> Result<Option<AssignedTask>, Fault> {
    let Some(mut execution) = Execution::load(set, &entry.run)? else {
        return Ok(None);
    };
    if !execution.is_claimable(entry) {
        return Ok(None);
    }
    let version = execution.set.poller_version(&reservation.worker);
    if execution.route_workflow_task_again(version.as_ref())? {
        execution.store();
        return Ok(None);
    }
    if execution.terminate_if_over_limit()? {
        execution.finish()?;
        return Ok(None);
    }
    let task = execution.start_workflow_task(reservation)?;
    execution.finish()?;
    Ok(Some(AssignedTask::Workflow(task)))
}

fn claim_activity(
    set: &mut WriteSet<'_>,
    reservation: &Reservation,
    entry: &QueueTask,
    sequence: u64,
) -> Result<Option<AssignedTask>, Fault> {
    let version = set.poller_version(&reservation.worker);
    let Some(mut owner) = AnyOwner::load(set, &entry.run)? else {
        return Ok(None);
    };
    let Some(pending) = activity::find_claimable(&owner, entry.subject, sequence)? else {
        return Ok(None);
    };
    // The limit was checked for the key of the entry, but an operator can give the workflow another.
    if attempts::fairness_key(&owner, &pending) != entry.added.fairness_key
        && attempts::limits_keys(owner.set(), &reservation.queue)?
    {
        activity::queue_again(&mut owner, pending, entry.queued_at);
        return Ok(None);
    }
    activity::claim_for_version(owner, pending, version.as_ref(), Starter::from(reservation))
}

fn sequence_of(key: &[u8]) -> Result<u64, Fault> {
    let tail = key
        .len()
        .checked_sub(8)
        .and_then(|start| key[start..].try_into().ok());
    tail.map(u64::from_be_bytes)
        .ok_or_else(|| Fault::Decode("a queue's key is short".to_owned()))
}
