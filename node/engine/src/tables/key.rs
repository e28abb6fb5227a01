//! Key encoding: big-endian numbers, length-prefixed strings, one byte per family.

use crate::id::{Division, ExecutionKind, NamespaceNumber, RunRef, slot};
use bytes::Bytes;

/// An encoded key. Keys sort as bytes.
pub type Key = Bytes;

pub(crate) const SYSTEM: u8 = 0;
pub(crate) const EXECUTIONS: u8 = 1;
pub(crate) const INDEXES: u8 = 2;

/// Key families of one run, in key order.
pub(crate) mod run_family {
    pub(crate) const RUN: u8 = 0;
    pub(crate) const ACTIVITY: u8 = 1;
    pub(crate) const ACTIVITY_BY_ID: u8 = 2;
    pub(crate) const TIMER: u8 = 3;
    pub(crate) const BUFFERED: u8 = 4;
    pub(crate) const REQUEST: u8 = 5;
    pub(crate) const UPDATE: u8 = 6;
    pub(crate) const OPEN_UPDATE: u8 = 7;
    pub(crate) const CHILD: u8 = 8;
    pub(crate) const EXTERNAL: u8 = 9;
    pub(crate) const BRANCH_USE: u8 = 10;
    pub(crate) const HISTORY: u8 = 11;
    pub(crate) const SCHEDULE_PROGRESS: u8 = 12;
    pub(crate) const BATCH_PROGRESS: u8 = 13;
    pub(crate) const CALLBACK: u8 = 20;
    pub(crate) const UPDATE_CALLBACKS: u8 = 21;
    pub(crate) const NEXUS_OPERATION: u8 = 16;
    pub(crate) const NEXUS_INPUT: u8 = 19;
    pub(crate) const LARGE_PART: u8 = 22;
}

/// Key families of the indexes.
pub(crate) mod index_family {
    pub(crate) const DUE: u8 = 0;
    pub(crate) const QUEUE: u8 = 1;
    pub(crate) const VISIBILITY: u8 = 2;
    pub(crate) const OUTBOX: u8 = 3;
    pub(crate) const CLOSED_QUEUE: u8 = 4;
    pub(crate) const QUEUE_CONFIG: u8 = 5;
    pub(crate) const POSTING: u8 = 6;
    pub(crate) const EXECUTION_COUNT: u8 = 7;
    pub(crate) const QUARANTINE: u8 = 8;
    pub(crate) const HELD: u8 = 9;
    pub(crate) const DEPLOYMENT: u8 = 10;
    pub(crate) const VERSION: u8 = 11;
    pub(crate) const QUEUE_VERSIONS: u8 = 12;
    pub(crate) const PINNED_RUN: u8 = 13;
    pub(crate) const NEXUS_ENDPOINT: u8 = 17;
    pub(crate) const NEXUS_ENDPOINT_NAME: u8 = 18;
    pub(crate) const READY_CALL: u8 = 19;
    pub(crate) const ROUTING_CHANGE: u8 = 20;
    pub(crate) const IMPORT: u8 = 21;
    pub(crate) const IMPORTED_RUN: u8 = 22;
    pub(crate) const IMPORT_PART: u8 = 23;
    pub(crate) const PLACE_COUNTS: u8 = 24;
    pub(crate) const PLACE_HOLDERS: u8 = 25;
    pub(crate) const WAITING_RUN: u8 = 26;
    pub(crate) const COUNTED_ATTEMPT: u8 = 27;
    pub(crate) const NOTIFICATION: u8 = 30;
    pub(crate) const NOTIFICATION_BACKLOG: u8 = 31;
    pub(crate) const PACK: u8 = 40;
    pub(crate) const PACK_QUEUE: u8 = 41;
    pub(crate) const PACK_OBJECT: u8 = 42;
    pub(crate) const RETIRED_OBJECT: u8 = 43;
}

#[derive(Debug)]
pub(crate) struct KeyWriter(Vec<u8>);

impl KeyWriter {
    pub(crate) fn new(space: u8, capacity: usize) -> Self {
        let mut bytes = Vec::with_capacity(capacity);
        bytes.push(space);
        Self(bytes)
    }

    pub(crate) fn byte(mut self, value: u8) -> Self {
        self.0.push(value);
        self
    }

    pub(crate) fn u16(mut self, value: u16) -> Self {
        self.0.extend_from_slice(&value.to_be_bytes());
        self
    }

    pub(crate) fn u32(mut self, value: u32) -> Self {
        self.0.extend_from_slice(&value.to_be_bytes());
        self
    }

    pub(crate) fn u64(mut self, value: u64) -> Self {
        self.0.extend_from_slice(&value.to_be_bytes());
        self
    }

    /// Flips the sign bit, so that signed numbers sort by value.
    pub(crate) fn i64(self, value: i64) -> Self {
        self.u64(value.cast_unsigned() ^ (1 << 63))
    }

    /// Writes a string of at most 65,535 bytes after its length.
    pub(crate) fn text(self, value: &str) -> Self {
        assert!(
            value.len() <= usize::from(u16::MAX),
            "ids are checked at the border"
        );
        let mut writer = self.u16(u16::try_from(value.len()).unwrap_or(u16::MAX));
        writer.0.extend_from_slice(value.as_bytes());
        writer
    }

    pub(crate) fn raw(mut self, bytes: &[u8]) -> Self {
        self.0.extend_from_slice(bytes);
        self
    }

    pub(crate) fn done(self) -> Key {
        // With spare capacity, `Bytes` would make a second allocation.
        Bytes::from(self.0.into_boxed_slice())
    }
}

/// Returns the prefix of all keys of a workflow id or activity id. Its runs sort by number.
#[must_use]
pub fn execution_prefix(kind: ExecutionKind, namespace: NamespaceNumber, id: &str) -> Key {
    execution(Division::new(kind, namespace), id, 0).done()
}

fn execution(division: Division, id: &str, more: usize) -> KeyWriter {
    KeyWriter::new(EXECUTIONS, 9 + id.len() + more)
        .u16(slot(division, id))
        .u32(division.number())
        .text(id)
}

/// Returns the prefix of all keys of one run.
#[must_use]
pub fn run_prefix(run: &RunRef) -> Key {
    run_writer(run, 0).done()
}

pub(crate) fn run_writer(run: &RunRef, more: usize) -> KeyWriter {
    execution(run.division(), &run.id, 8 + more).u64(run.number)
}

/// Reads the run number from a key of an execution.
#[must_use]
pub fn run_number_of_key(key: &[u8], workflow_id: &str) -> Option<u64> {
    let start = 9 + workflow_id.len();
    let bytes: [u8; 8] = key.get(start..start + 8)?.try_into().ok()?;
    Some(u64::from_be_bytes(bytes))
}

/// Returns the [`run_prefix`] with which a key of an execution begins.
#[must_use]
pub fn run_prefix_of_key(key: &[u8]) -> Option<&[u8]> {
    key.get(..grouping(key)? + 8)
}

/// Returns whether a key is that of a run's own record.
#[must_use]
pub fn is_run_key(key: &[u8]) -> bool {
    run_prefix_of_key(key).is_some_and(|prefix| key[prefix.len()..] == [run_family::RUN])
}

/// All records of all executions.
#[must_use]
pub fn executions_prefix() -> Key {
    Bytes::from_static(&[EXECUTIONS])
}

/// All records of all indexes.
#[must_use]
pub fn indexes_prefix() -> Key {
    Bytes::from_static(&[INDEXES])
}

/// The first key after this one.
#[must_use]
pub fn key_after(key: &[u8]) -> Key {
    [key, &[0]].concat().into()
}

/// The first key after all keys with this prefix.
#[must_use]
pub fn prefix_end(prefix: &[u8]) -> Key {
    let mut end = prefix.to_vec();
    while let Some(last) = end.last_mut() {
        if *last < u8::MAX {
            *last += 1;
            return Bytes::from(end);
        }
        end.pop();
    }
    Bytes::from_static(&[u8::MAX; 16])
}

/// The families that are read from the front and soon deleted: due times, task queues, the outbox.
pub const QUEUE_PREFIXES: &[&[u8]] = &[
    &[INDEXES, index_family::DUE],
    &[INDEXES, index_family::QUEUE],
    &[INDEXES, index_family::OUTBOX],
    &[INDEXES, index_family::WAITING_RUN],
    &[INDEXES, index_family::PACK_QUEUE],
];

/// Returns the length of the [`execution_prefix`] with which a key begins. The filters of the state
/// files contain these prefixes, so a change needs a new format.
#[must_use]
pub fn grouping(key: &[u8]) -> Option<usize> {
    let [EXECUTIONS, _, _, _, _, _, _, high, low, id @ ..] = key else {
        return None;
    };
    let length = usize::from(u16::from_be_bytes([*high, *low]));
    (length <= id.len()).then_some(9 + length)
}
