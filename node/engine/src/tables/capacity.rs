//! What one mutation can write and do at most. A mutation that exceeds it changes nothing.

use super::{Limits, Record};
use crate::budget::MUTATION_STEPS_MAX;

/// Limits the bytes of a key, as the storage does.
pub const KEY_BYTES_MAX: usize = 8 * 1024;
/// Limits the bytes of an encoded record, as the storage does. It adds one byte for the version.
pub const RECORD_BYTES_MAX: u64 = 64 * 1024 * 1024 - 1;
/// Limits the bytes that one mutation writes. A small request can write much, for example by
/// giving each of 2,000 activities a long reason for its pause.
const WRITTEN_BYTES_MAX: u64 = 256 * 1024 * 1024;
/// The same for older rules. Their log entries must keep their results, so this limit only
/// prevents that the memory runs out.
const OLDER_WRITTEN_BYTES_MAX: u64 = 4 * WRITTEN_BYTES_MAX;

/// Limits the records that the commands of a workflow task, or a reset, can write. A task may
/// schedule the 2,000 activities that a run can have pending. Each has a record, an id, a queue
/// entry and up to four due items.
const COMMAND_RECORDS_MAX: usize = 20_000;
/// Limits the records that the flush of a full buffer can write. For each event, the buffered
/// record is deleted, and the record of its request id gets the event's id.
const BUFFER_RECORDS_MAX: usize = 2 * (crate::limits::BUFFERED_EVENTS_MAX as usize + 1);
/// Limits the records that one mutation can write.
const RECORDS_MAX: usize = COMMAND_RECORDS_MAX + BUFFER_RECORDS_MAX;
/// No more commands are applied once a mutation has written this many records.
pub(crate) const RECORDS_FULL: usize = COMMAND_RECORDS_MAX - 2_000;

/// The limit that a mutation has exceeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Excess {
    #[error("the ids of the change exceed the limit of {KEY_BYTES_MAX} bytes for a key")]
    KeyBytes,
    #[error("the change exceeds the limit of {RECORD_BYTES_MAX} bytes for a record")]
    RecordBytes,
    #[error("the change exceeds the limit of {RECORDS_MAX} records; change less at once")]
    Records,
    #[error("the change exceeds the limit of {0} written bytes; change less at once")]
    WrittenBytes(u64),
    #[error("the change exceeds the limit of {0} steps of work; change less at once")]
    Steps(u64),
}

/// Compares a mutation with the limits.
#[derive(Debug)]
pub(super) struct Capacity {
    written_bytes: u64,
    written_bytes_max: u64,
    steps_max: u64,
    exceeded: Option<Excess>,
}

impl Capacity {
    /// Has only the limits of the storage.
    pub(super) const STORAGE: Self = Self {
        written_bytes: 0,
        written_bytes_max: u64::MAX,
        steps_max: u64::MAX,
        exceeded: None,
    };
    pub(super) const OLDER_RULES: Self = Self {
        written_bytes_max: OLDER_WRITTEN_BYTES_MAX,
        ..Self::STORAGE
    };

    /// A reset reads a whole history and may write it again. So the capacity grows if the
    /// configuration allows histories that are far longer than the default.
    pub(super) fn of(limits: &Limits) -> Self {
        let bytes = limits.history_bytes_max.unsigned_abs();
        let events = limits.history_count_max.unsigned_abs();
        let steps = events.saturating_mul(32).saturating_add(bytes / 32);
        Self {
            written_bytes_max: WRITTEN_BYTES_MAX.max(bytes.saturating_mul(2)),
            steps_max: MUTATION_STEPS_MAX.max(steps),
            ..Self::STORAGE
        }
    }

    /// Counts a change, after which the mutation has this many records.
    pub(super) fn count(&mut self, key_bytes: usize, record_bytes: u64, records: usize) {
        self.written_bytes = self.written_bytes.saturating_add(record_bytes);
        let excess = if key_bytes > KEY_BYTES_MAX {
            Excess::KeyBytes
        } else if record_bytes > RECORD_BYTES_MAX {
            Excess::RecordBytes
        } else if records > RECORDS_MAX {
            Excess::Records
        } else if self.written_bytes > self.written_bytes_max {
            Excess::WrittenBytes(self.written_bytes_max)
        } else {
            return;
        };
        self.exceeded.get_or_insert(excess);
    }

    pub(super) fn excess(&self, steps: u64) -> Option<Excess> {
        let has_too_many = steps > self.steps_max;
        self.exceeded
            .or(has_too_many.then_some(Excess::Steps(self.steps_max)))
    }
}

impl Record {
    /// Returns the bytes of the stored encoding.
    pub(crate) fn encoded_bytes(&self) -> u64 {
        bincode::serialized_size(self).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn excess(changes: &[(usize, u64, usize)], steps: u64) -> Option<Excess> {
        let mut capacity = Capacity::of(&Limits::default());
        for (key_bytes, record_bytes, records) in changes {
            capacity.count(*key_bytes, *record_bytes, *records);
        }
        capacity.excess(steps)
    }

    #[test]
    fn each_limit_can_be_reached_and_none_exceeded() {
        let most = (KEY_BYTES_MAX, RECORD_BYTES_MAX, RECORDS_MAX);
        let steps = MUTATION_STEPS_MAX;
        assert_eq!(excess(&[most, most, most, most, (1, 4, 1)], steps), None);
        let written = Some(Excess::WrittenBytes(WRITTEN_BYTES_MAX));
        assert_eq!(excess(&[most, most, most, most, (1, 5, 1)], 0), written);
        assert_eq!(excess(&[(most.0 + 1, 1, 1)], 0), Some(Excess::KeyBytes));
        assert_eq!(excess(&[(1, most.1 + 1, 1)], 0), Some(Excess::RecordBytes));
        assert_eq!(excess(&[(1, 1, most.2 + 1)], 0), Some(Excess::Records));
        assert_eq!(excess(&[], steps + 1), Some(Excess::Steps(steps)));
    }
}
