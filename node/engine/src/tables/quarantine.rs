//! The index of quarantined executions, and the records that wait for their release.

use super::key::{INDEXES, Key, KeyWriter, index_family};

/// All quarantined executions, the oldest execution first.
#[must_use]
pub fn quarantine_prefix() -> Key {
    KeyWriter::new(INDEXES, 2)
        .byte(index_family::QUARANTINE)
        .done()
}

/// Key of a quarantined execution, by the number of its run.
#[must_use]
pub fn quarantine_key(number: u64) -> Key {
    KeyWriter::new(INDEXES, 10)
        .byte(index_family::QUARANTINE)
        .u64(number)
        .done()
}

/// All held messages and due items.
#[must_use]
pub fn held_prefix() -> Key {
    KeyWriter::new(INDEXES, 2).byte(index_family::HELD).done()
}

/// Key of a message or due item that waits for a run's release. It ends with the record's own key.
#[must_use]
pub fn held_key(number: u64, own_key: &[u8]) -> Key {
    KeyWriter::new(INDEXES, 10 + own_key.len())
        .byte(index_family::HELD)
        .u64(number)
        .raw(own_key)
        .done()
}
