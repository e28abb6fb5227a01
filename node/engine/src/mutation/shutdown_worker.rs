//! ShutdownWorker: moves the tasks of the worker's sticky queue at once, without waiting for their
//! time-out.

use super::abandon_sticky_queue::AbandonStickyQueue;
use super::handler::{Handler, Source};
use crate::execution::namespace_of;
use crate::id::{NamespaceNumber, QueueKey, TaskKind};
use crate::reply::{Fault, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{CLOSED_QUEUE_RETENTION, ClosedQueue, Record, WriteSet, keys, wrong_record};

pub(super) struct ShutdownWorker<'a> {
    pub(super) namespace: &'a str,
    pub(super) sticky_task_queue: &'a str,
}

impl Handler for ShutdownWorker<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self {
            namespace,
            sticky_task_queue,
        } = *self;
        let namespace = namespace_of(set, namespace)?.number;
        close_sticky_queue(set, namespace, sticky_task_queue)
    }
}

/// Closes the queue for new tasks, and moves its tasks to their normal queues.
pub(super) fn close_sticky_queue(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    sticky_task_queue: &str,
) -> Result<Reply, Stop> {
    if sticky_task_queue.is_empty() {
        return Ok(Reply::Done);
    }
    let name = sticky_task_queue.to_owned();
    let queue = QueueKey {
        namespace,
        kind: TaskKind::Workflow,
        name,
    };
    if set.follows(Rule::ClosedStickyQueues) {
        delete_old_records(set, &queue)?;
        let closed = ClosedQueue { at: set.now };
        set.put(keys::closed_queue_key(&queue), Record::ClosedQueue(closed));
    }
    AbandonStickyQueue(&queue).apply(set)
}

/// Deletes old records of closed queues, a few with each new record.
fn delete_old_records(set: &mut WriteSet<'_>, queue: &QueueKey) -> Result<(), Fault> {
    const RECORDS_MAX: usize = 50;
    let prefix = keys::closed_queue_prefix(queue.namespace);
    let mut records = set.scan_prefix(&prefix, RECORDS_MAX, false)?;
    if records.len() == RECORDS_MAX && set.follows(Rule::NoDroppedWork) {
        // The first records may always be young. Names are random, so this reaches all others.
        let (own, end) = (keys::closed_queue_key(queue), keys::prefix_end(&prefix));
        records.extend(set.scan(&own, &end, RECORDS_MAX, false)?);
    }
    for (key, record) in records {
        let Record::ClosedQueue(closed) = record.as_ref() else {
            return Err(wrong_record(&record));
        };
        if set.now.since(closed.at) > CLOSED_QUEUE_RETENTION {
            set.delete(key);
        }
    }
    Ok(())
}
