//! Queued tasks: the durable backlog of each queue.

use super::key::{INDEXES, Key, KeyWriter, index_family, prefix_end};
use crate::deployment::VersionId;
use crate::id::{NamespaceNumber, QueueKey, RunRef, TaskKind};
use crate::task_queue::TaskList;
use crate::time::Timestamp;
use serde::{Deserialize, Serialize};

/// A queued task. It points to a workflow task or an activity, whose record shows whether this
/// entry is still valid.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueTask {
    pub run: RunRef,
    /// The workflow task's number within the run, or the activity's scheduled event id.
    pub subject: i64,
    /// When the task was queued.
    pub queued_at: Timestamp,
    #[serde(skip)]
    pub added: QueueTaskFields,
}

/// Fields of a queued task that came after the first release. Tags must never be reused.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct QueueTaskFields {
    #[prost(string, tag = "1")]
    pub fairness_key: String,
    /// The weight of the fairness key in thousandths. 0 if it is not set.
    #[prost(uint32, tag = "2")]
    pub fairness_weight: u32,
}

/// Stands before the version in the keys of a version's list. The numbers of the unversioned list
/// begin with a smaller byte.
const VERSIONED: u8 = 0x80;

/// Key of a queued task: queue, the version if there is one, then the task's number.
#[must_use]
pub fn list_task_key(list: TaskList<'_>, number: u64) -> Key {
    list_writer(list).u64(number).done()
}

/// Key of a task for unversioned workers.
#[must_use]
pub fn queue_task_key(queue: &QueueKey, number: u64) -> Key {
    list_task_key(queue.list(None), number)
}

/// The range of the tasks of one list, in the order in which they leave.
#[must_use]
pub fn list_range(list: TaskList<'_>) -> (Key, Key) {
    let from = list_writer(list).done();
    let end = match list.version {
        Some(_) => prefix_end(&from),
        None => queue_writer(list.queue).byte(VERSIONED).done(),
    };
    (from, end)
}

/// All tasks of a queue, list by list.
#[must_use]
pub fn queue_prefix(queue: &QueueKey) -> Key {
    queue_writer(queue).done()
}

/// Key of a change of routing whose scan begins at a [`queue_prefix`].
#[must_use]
pub fn routing_change_key(from: &[u8]) -> Key {
    let writer = KeyWriter::new(INDEXES, 2 + from.len());
    writer.byte(index_family::ROUTING_CHANGE).raw(from).done()
}

/// All tasks of all queues of a namespace.
#[must_use]
pub fn namespace_queues_prefix(namespace: NamespaceNumber) -> Key {
    KeyWriter::new(INDEXES, 6)
        .byte(index_family::QUEUE)
        .u32(namespace.0)
        .done()
}

/// All tasks of all queues.
#[must_use]
pub fn queues_prefix() -> Key {
    KeyWriter::new(INDEXES, 2).byte(index_family::QUEUE).done()
}

/// Reads the queue and the task's number from a queued task's key.
#[must_use]
pub fn queue_of_key(key: &[u8]) -> Option<(QueueKey, u64)> {
    list_of_key(key).map(|(queue, _, number)| (queue, number))
}

/// Reads the queue, the version and the task's number from a queued task's key.
#[must_use]
pub fn list_of_key(key: &[u8]) -> Option<(QueueKey, Option<VersionId>, u64)> {
    let rest = key.strip_prefix(&[INDEXES, index_family::QUEUE])?;
    let (namespace, rest) = rest.split_first_chunk()?;
    let (kind, rest) = rest.split_first()?;
    let (name, rest) = split_text(rest)?;
    let (version, number) = rest.split_last_chunk()?;
    let version = match version {
        [] => None,
        [VERSIONED, names @ ..] => {
            let (deployment, rest) = split_text(names)?;
            let (build_id, []) = split_text(rest)? else {
                return None;
            };
            Some(VersionId::new(deployment, build_id))
        }
        [_, ..] => return None,
    };
    let namespace = NamespaceNumber(u32::from_be_bytes(*namespace));
    let queue = QueueKey::new(namespace, TaskKind::of_byte(*kind)?, name);
    Some((queue, version, u64::from_be_bytes(*number)))
}

pub(super) fn split_text(bytes: &[u8]) -> Option<(&str, &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (text, rest) = rest.split_at_checked(usize::from(u16::from_be_bytes(*length)))?;
    Some((std::str::from_utf8(text).ok()?, rest))
}

fn list_writer(list: TaskList<'_>) -> KeyWriter {
    let writer = queue_writer(list.queue);
    match list.version {
        Some(version) => writer
            .byte(VERSIONED)
            .text(&version.deployment)
            .text(&version.build_id),
        None => writer,
    }
}

fn queue_writer(queue: &QueueKey) -> KeyWriter {
    KeyWriter::new(INDEXES, 17 + queue.name.len())
        .byte(index_family::QUEUE)
        .u32(queue.namespace.0)
        .byte(queue.kind.byte())
        .text(&queue.name)
}
