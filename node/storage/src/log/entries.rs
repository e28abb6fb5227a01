//! The location of each entry: in memory, in the queue to the disk, or on disk.

use super::LogEntry;
use super::record::{ENTRY_BYTES, HEADER_BYTES};
use crate::position::Position;
use bytes::Bytes;
use std::collections::VecDeque;

/// Added to the size of each cached payload, for its place in memory.
const PAYLOAD_OVERHEAD: u64 = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Location {
    /// Not written yet. The number distinguishes several appends to the same index.
    Queued(u64),
    Written {
        segment: u32,
        offset: u32,
    },
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Slot {
    pub(super) term: u64,
    pub(super) leader: u64,
    pub(super) location: Location,
    pub(super) payload_bytes: u32,
    /// The bytes of all earlier entries on disk, counted from any start. Only differences matter.
    bytes_before: u64,
}

impl Slot {
    /// As `bytes_before`, but with this entry.
    fn bytes_through(&self) -> u64 {
        self.bytes_before + (HEADER_BYTES + ENTRY_BYTES) as u64 + u64::from(self.payload_bytes)
    }

    fn segment(&self) -> Option<u32> {
        match self.location {
            Location::Queued(_) => None,
            Location::Written { segment, .. } => Some(segment),
        }
    }
}

/// The entries of the log, without gaps. The payloads of the newest entries are in memory.
#[derive(Debug)]
pub(super) struct Entries {
    /// Index of the first slot, or of the next entry when there are no slots. Unknown until the
    /// first entry or purge.
    first: Option<u64>,
    slots: VecDeque<Slot>,
    /// The payloads of the last slots. Older payloads are only on disk.
    payloads: VecDeque<Bytes>,
    payload_bytes: u64,
    payload_limit: u64,
    next_sequence: u64,
}

impl Entries {
    pub(super) fn new(first: Option<u64>, payload_limit: u64) -> Entries {
        Entries {
            first,
            slots: VecDeque::new(),
            payloads: VecDeque::new(),
            payload_bytes: 0,
            payload_limit,
            next_sequence: 0,
        }
    }

    /// Returns the index that the next entry must have, or `None` when any index is allowed.
    pub(super) fn next_index(&self) -> Option<u64> {
        self.first.map(|first| first + self.slots.len() as u64)
    }

    pub(super) fn last(&self) -> Option<Position> {
        let (slot, next) = (self.slots.back()?, self.next_index()?);
        Some(Position {
            term: slot.term,
            leader: slot.leader,
            index: next - 1,
        })
    }

    pub(super) fn cached_bytes(&self) -> u64 {
        self.payload_bytes
    }

    /// Adds an entry that is not written yet, and returns its sequence number.
    pub(super) fn push_queued(&mut self, entry: &LogEntry) -> u64 {
        let sequence = self.next_sequence;
        self.next_sequence += 1;
        self.push(
            entry.position,
            entry.payload.clone(),
            Location::Queued(sequence),
        );
        sequence
    }

    /// Adds an entry that was found on disk.
    pub(super) fn push_written(&mut self, position: Position, payload: Bytes, at: (u32, u32)) {
        let location = Location::Written {
            segment: at.0,
            offset: at.1,
        };
        self.push(position, payload, location);
        self.evict();
    }

    fn push(&mut self, position: Position, payload: Bytes, location: Location) {
        let next = self.next_index().unwrap_or(position.index);
        assert_eq!(
            position.index, next,
            "entries follow each other without a gap"
        );
        self.first.get_or_insert(position.index);
        let bytes_before = self.slots.back().map_or(0, Slot::bytes_through);
        self.slots.push_back(Slot {
            term: position.term,
            leader: position.leader,
            location,
            payload_bytes: u32::try_from(payload.len()).expect("an append is bounded"),
            bytes_before,
        });
        self.payload_bytes += payload.len() as u64 + PAYLOAD_OVERHEAD;
        self.payloads.push_back(payload);
    }

    /// Notes where a queued entry was written, unless another entry has replaced it meanwhile.
    pub(super) fn written(&mut self, index: u64, sequence: u64, segment: u32, offset: u32) {
        let Some(at) = self.first.and_then(|first| index.checked_sub(first)) else {
            return;
        };
        let slot = usize::try_from(at)
            .ok()
            .and_then(|at| self.slots.get_mut(at));
        if let Some(slot) = slot.filter(|slot| slot.location == Location::Queued(sequence)) {
            slot.location = Location::Written { segment, offset };
        }
    }

    /// Drops the oldest payloads while they exceed the limit. Keeps payloads that are not on disk
    /// yet.
    pub(super) fn evict(&mut self) {
        while self.payload_bytes > self.payload_limit {
            let oldest = self.slots.len() - self.payloads.len();
            match self.slots.get(oldest).map(|slot| slot.location) {
                Some(Location::Written { .. }) => self.drop_oldest_payload(),
                Some(Location::Queued(_)) | None => break,
            }
        }
    }

    fn drop_oldest_payload(&mut self) {
        if let Some(payload) = self.payloads.pop_front() {
            self.payload_bytes -= payload.len() as u64 + PAYLOAD_OVERHEAD;
        }
    }

    /// Removes the entries after `index`, or all entries when `index` is `None`.
    pub(super) fn truncate_after(&mut self, index: Option<u64>) {
        let Some(first) = self.first else { return };
        let end = index.map_or(0, |index| index.saturating_add(1));
        let keep = usize::try_from(end.saturating_sub(first)).unwrap_or(usize::MAX);
        while self.slots.len() > keep {
            self.slots.pop_back();
            if let Some(payload) = self.payloads.pop_back() {
                self.payload_bytes -= payload.len() as u64 + PAYLOAD_OVERHEAD;
            }
        }
        if end < first {
            self.first = index.map(|index| index + 1);
        }
    }

    /// Removes the entries up to `index`, which may lie beyond the last entry.
    pub(super) fn purge(&mut self, index: u64) {
        let after = index.saturating_add(1);
        while self.first.is_some_and(|first| first < after) && !self.slots.is_empty() {
            if self.payloads.len() == self.slots.len() {
                self.drop_oldest_payload();
            }
            self.slots.pop_front();
            self.first = self.first.map(|first| first + 1);
        }
        if self.first.is_none_or(|first| first < after) {
            self.first = Some(after);
        }
    }

    /// Returns the number of slots up to and including `index`.
    fn count_through(&self, index: u64) -> usize {
        let first = self.first.unwrap_or(0);
        let count = index.saturating_add(1).saturating_sub(first);
        count.min(self.slots.len() as u64) as usize
    }

    /// See [`super::Log::bytes_after`].
    pub(super) fn bytes_after(&self, index: u64) -> u64 {
        let next = self.slots.get(self.count_through(index));
        next.zip(self.slots.back())
            .map_or(0, |(next, last)| last.bytes_through() - next.bytes_before)
    }

    /// See [`super::Log::purge_point`].
    pub(super) fn purge_point(&self, index: u64, keep_bytes: u64) -> Option<u64> {
        let count = self.count_through(index);
        let end = self.slots.get(count.checked_sub(1)?)?.bytes_through();
        let kept_from = end.saturating_sub(keep_bytes);
        let excess = self
            .slots
            .partition_point(|slot| slot.bytes_before < kept_from);
        let segment = self.slots.get(excess.checked_sub(1)?)?.segment();
        // Written entries come before queued ones, and their segments ascend.
        let whole = self
            .slots
            .partition_point(|slot| slot.segment().is_some() && slot.segment() <= segment);
        // The newest segment stays on disk, so its other entries may stay, too.
        let purged = if (excess..=count).contains(&whole) && whole < self.slots.len() {
            whole
        } else {
            excess
        };
        Some(self.first? + purged as u64 - 1)
    }

    /// Returns the slot of an entry, and its payload when that is in memory.
    pub(super) fn get(&self, index: u64) -> Option<(Slot, Option<&Bytes>)> {
        let at = usize::try_from(index.checked_sub(self.first?)?).ok()?;
        let slot = *self.slots.get(at)?;
        let without_payload = self.slots.len() - self.payloads.len();
        let payload = at
            .checked_sub(without_payload)
            .and_then(|at| self.payloads.get(at));
        Some((slot, payload))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(term: u64, index: u64) -> LogEntry {
        let position = Position {
            term,
            leader: 1,
            index,
        };
        LogEntry {
            position,
            payload: Bytes::from(vec![7; 36]),
        }
    }

    #[test]
    fn payloads_leave_memory_only_when_written() {
        let mut entries = Entries::new(None, 250);
        let sequences: Vec<u64> = (5..10).map(|i| entries.push_queued(&entry(1, i))).collect();
        entries.evict();
        assert_eq!(entries.cached_bytes(), 500);
        entries.written(5, sequences[0], 1, 100);
        entries.evict();
        assert_eq!(entries.cached_bytes(), 400);
        assert!(entries.get(5).unwrap().1.is_none());
        assert!(entries.get(6).unwrap().1.is_some());
        assert!(entries.get(4).is_none() && entries.get(10).is_none());
    }

    #[test]
    fn a_replaced_entry_does_not_take_the_place_of_the_old_one() {
        let mut entries = Entries::new(None, 1 << 20);
        let old = entries.push_queued(&entry(1, 0));
        entries.truncate_after(None);
        let new = entries.push_queued(&entry(2, 0));
        entries.written(0, old, 1, 100);
        assert_eq!(entries.get(0).unwrap().0.location, Location::Queued(new));
        entries.written(0, new, 1, 200);
        let written = Location::Written {
            segment: 1,
            offset: 200,
        };
        assert_eq!(entries.get(0).unwrap().0.location, written);
    }

    /// The bytes of an [`entry`] on disk.
    const RECORD: u64 = (HEADER_BYTES + ENTRY_BYTES + 36) as u64;

    /// Returns the entries 10 to 49 in segments of ten.
    fn four_segments() -> Entries {
        let mut entries = Entries::new(None, 0);
        for index in 10..50 {
            let LogEntry { position, payload } = entry(1, index);
            entries.push_written(position, payload, (index as u32 / 10, 0));
        }
        entries
    }

    #[test]
    fn a_purge_by_bytes_takes_whole_segments_and_never_passes_its_index() {
        let entries = four_segments();
        let point = |index, kept| entries.purge_point(index, kept * RECORD);
        assert_eq!(point(44, 35), None);
        assert_eq!(point(44, 34), Some(19));
        assert_eq!(point(44, 25), Some(19));
        assert_eq!(point(44, 24), Some(29));
        assert_eq!(point(44, 2), Some(42), "later entries need this segment");
        assert_eq!(point(44, 0), Some(44));
        assert_eq!(point(9, 0), None);
    }

    #[test]
    fn bytes_are_counted_over_purges_and_truncations() {
        let mut entries = four_segments();
        assert_eq!(entries.bytes_after(44), 5 * RECORD);
        entries.purge(19);
        entries.truncate_after(Some(39));
        entries.push_queued(&entry(2, 40));
        assert_eq!(entries.bytes_after(0), 21 * RECORD);
        assert_eq!(entries.bytes_after(40), 0);
        assert_eq!(entries.purge_point(40, 20 * RECORD), Some(29));
        assert_eq!(entries.purge_point(40, 0), Some(40));
    }

    #[test]
    fn purging_beyond_the_end_moves_the_next_index() {
        let mut entries = Entries::new(None, 1 << 20);
        entries.push_queued(&entry(1, 3));
        entries.purge(9);
        assert_eq!((entries.next_index(), entries.last()), (Some(10), None));
        assert_eq!(entries.cached_bytes(), 0);
        entries.purge(4);
        assert_eq!(entries.next_index(), Some(10));
    }
}
