//! Rows of the lists of executions. Each kind has a list in each namespace, in Temporal's order:
//! open executions first, then by close time, then by start time, newest first.

use super::key::{INDEXES, Key, KeyWriter, index_family};
use crate::id::{Division, ExecutionKind, NamespaceNumber, RunRef};
use crate::time::Timestamp;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The data of a run that filters and lists need. The memo and all search attributes are in the
/// run's record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VisibilityRow {
    pub run: RunRef,
    pub run_id: String,
    /// The workflow's or activity's type.
    pub workflow_type: String,
    /// Normal task queue.
    pub task_queue: String,
    /// `WorkflowExecutionStatus` or `ActivityExecutionStatus`.
    pub status: i32,
    pub started_at: Timestamp,
    /// When the first task is to be scheduled.
    pub execution_at: Timestamp,
    /// `None` while the run is open.
    pub closed_at: Option<Timestamp>,
    /// Number of events; set when the run closes.
    pub history_length: i64,
    /// Size in bytes; set when the run closes.
    pub history_bytes: i64,
    /// Set when the run closes.
    pub state_transitions: i64,
    #[serde(skip)]
    pub added: RowFields,
}

/// Fields of a row that came after the first release. Tags must never be reused.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct RowFields {
    /// Copies of short custom search attributes. A sort or a filter by them reads no run.
    #[prost(message, repeated, tag = "1")]
    pub attributes: Vec<RowAttribute>,
    /// The execution has no other custom search attributes.
    #[prost(bool, tag = "2")]
    pub has_all_attributes: bool,
}

#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct RowAttribute {
    #[prost(bytes = "bytes", tag = "1")]
    pub name: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    pub json: Bytes,
}

#[must_use]
pub fn visibility_key(run: &RunRef, started_at: Timestamp, closed_at: Option<Timestamp>) -> Key {
    // The complement sorts times in descending order.
    let writer = division_writer(run.division());
    match closed_at {
        None => writer.byte(0),
        Some(at) => writer.byte(1).i64(!at.0),
    }
    .i64(!started_at.0)
    .u64(!run.number)
    .done()
}

/// The bytes of a row's key in front of its sort key: space, family and division.
pub(super) const LIST_BYTES: usize = 6;

/// The part of a row's key that gives its place in its list.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SortKey(Key);

impl SortKey {
    /// Comes before all rows.
    pub const FIRST: Self = Self(Key::from_static(&[]));
    /// Comes before all closed executions, and after all open ones.
    pub const CLOSED: Self = Self(Key::from_static(&[1]));
    /// Comes after all rows.
    pub const END: Self = Self(Key::from_static(&[2]));

    /// Returns the sort key of a row's key.
    #[must_use]
    pub fn of(row: &Key) -> Self {
        Self(row.slice(LIST_BYTES..))
    }

    /// Returns the sort key at the end of a longer key.
    pub(super) fn end_of(key: &Key, start: usize) -> Self {
        Self(key.slice(start..))
    }

    /// Comes before the open executions that started at this time or earlier.
    #[must_use]
    pub fn open_until(started_at: Timestamp) -> Self {
        Self(Key::from([&[0][..], &descending(started_at)].concat()))
    }

    /// Comes before the executions that closed at this time or earlier.
    #[must_use]
    pub fn closed_until(closed_at: Timestamp) -> Self {
        Self(Key::from([&[1][..], &descending(closed_at)].concat()))
    }

    /// Returns the sort key directly after this one.
    #[must_use]
    pub fn successor(&self) -> Self {
        Self(Key::from([&self.0[..], &[0]].concat()))
    }

    /// Returns the key that consists of a prefix and this sort key.
    #[must_use]
    pub fn under(&self, prefix: &[u8]) -> Key {
        Key::from([prefix, &self.0].concat())
    }
}

/// Returns the bytes of a time in a sort key. Later times come first.
fn descending(at: Timestamp) -> [u8; 8] {
    ((!at.0).cast_unsigned() ^ (1 << 63)).to_be_bytes()
}

/// The rows of all lists.
#[must_use]
pub fn lists_prefix() -> Key {
    KeyWriter::new(INDEXES, 2)
        .byte(index_family::VISIBILITY)
        .done()
}

/// All executions of one kind in a namespace, in listing order.
#[must_use]
pub fn visibility_prefix(kind: ExecutionKind, namespace: NamespaceNumber) -> Key {
    division_writer(Division::new(kind, namespace)).done()
}

fn division_writer(division: Division) -> KeyWriter {
    KeyWriter::new(INDEXES, 32)
        .byte(index_family::VISIBILITY)
        .u32(division.number())
}
