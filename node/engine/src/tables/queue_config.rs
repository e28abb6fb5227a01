//! The configuration of task queues, as operators set it.

use super::key::{INDEXES, Key, KeyWriter, index_family};
use crate::id::{NamespaceNumber, QueueKey, TaskKind};

#[must_use]
pub fn queue_config_key(queue: &QueueKey) -> Key {
    writer(queue.namespace, queue.name.len())
        .byte(queue.kind.byte())
        .text(&queue.name)
        .done()
}

/// The configurations of all task queues of a namespace.
#[must_use]
pub fn queue_config_prefix(namespace: NamespaceNumber) -> Key {
    writer(namespace, 0).done()
}

/// The configurations of all task queues.
#[must_use]
pub fn queue_configs_prefix() -> Key {
    KeyWriter::new(INDEXES, 2)
        .byte(index_family::QUEUE_CONFIG)
        .done()
}

/// Reads the queue from the key of its configuration.
#[must_use]
pub fn queue_of_config_key(key: &[u8]) -> Option<QueueKey> {
    let rest = key.strip_prefix(&[INDEXES, index_family::QUEUE_CONFIG])?;
    let (namespace, rest) = rest.split_first_chunk()?;
    let (kind, rest) = rest.split_first()?;
    let (_, name) = rest.split_first_chunk::<2>()?;
    let kind = TaskKind::of_byte(*kind)?;
    Some(QueueKey {
        namespace: NamespaceNumber(u32::from_be_bytes(*namespace)),
        kind,
        name: std::str::from_utf8(name).ok()?.to_owned(),
    })
}

fn writer(namespace: NamespaceNumber, name: usize) -> KeyWriter {
    KeyWriter::new(INDEXES, 9 + name)
        .byte(index_family::QUEUE_CONFIG)
        .u32(namespace.0)
}
