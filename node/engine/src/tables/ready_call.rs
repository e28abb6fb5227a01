//! The index of outgoing calls that are ready, by destination.

use super::key::{INDEXES, Key, KeyWriter, index_family};
use crate::outgoing::{CallKind, Destination, ReadyCall};

/// All ready calls.
#[must_use]
pub fn ready_calls_prefix() -> Key {
    KeyWriter::new(INDEXES, 2)
        .byte(index_family::READY_CALL)
        .done()
}

/// The ready calls of one destination.
#[must_use]
pub fn destination_prefix(destination: Destination) -> Key {
    writer(destination).done()
}

/// Key of a ready call: destination, number of the run, subject.
#[must_use]
pub fn ready_call_key(ready: &ReadyCall) -> Key {
    writer(ready.destination)
        .u64(ready.call.run.number)
        .i64(ready.call.subject)
        .done()
}

pub(super) fn call_kind_byte(kind: CallKind) -> u8 {
    match kind {
        CallKind::StartOperation => 0,
        CallKind::CancelOperation => 1,
        CallKind::Callback => 2,
    }
}

fn writer(destination: Destination) -> KeyWriter {
    KeyWriter::new(INDEXES, 31)
        .byte(index_family::READY_CALL)
        .u32(destination.namespace.0)
        .byte(call_kind_byte(destination.kind))
        .u64(destination.hash)
}
