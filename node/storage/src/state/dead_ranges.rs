//! Ranges of keys in which the files have many tombstones and no live record.
//!
//! Retention and queues delete records in key order, and only a merge of all layers removes their
//! tombstones. Without these ranges, the first scan after a start would pass days of deletions. The
//! keeper finds them around samples of each delta's tombstones. They never change a scan's result.

use super::block::Value;
use super::fault::StateError;
use super::layer_cursor::NewestRecords;
use super::record::{Key, key_after};
use super::stored::Stored;
use super::table::Reading;
use super::table_cursor::Scan;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Bound;
use steadfast_planted::{Bug, planted};

/// Limits the ranges in a manifest, and the bytes of their keys. Those with most tombstones stay.
const RANGES_MAX: usize = 1_024;
const KEY_BYTES_MAX: usize = 256 << 10;
/// Limits the tombstones that a search passes in each direction. The next sample continues there.
const SEARCH_RECORDS_MAX: u64 = 1 << 20;
/// A range that is counted again keeps its old number if it still has this many tombstones.
const RECOUNT_RECORDS_MAX: u64 = 1_024;

/// Disjoint ranges, by their first key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DeadRanges(BTreeMap<Key, DeadRange>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct DeadRange {
    /// Exclusive.
    end: Key,
    /// An estimate of the tombstones.
    records: u64,
    /// Set when `records` may be much too high.
    #[serde(skip)]
    is_doubtful: bool,
}

impl DeadRanges {
    /// Returns the start and the end of the range that contains a key.
    pub(crate) fn around(&self, key: &[u8]) -> Option<(&Key, &Key)> {
        let up_to_key = (Bound::Unbounded, Bound::Included(key));
        let (start, range) = self.0.range::<[u8], _>(up_to_key).next_back()?;
        (key < &range.end[..]).then_some((start, &range.end))
    }

    /// Splits the range around a key that has a live record again.
    pub(crate) fn put(&mut self, key: &Key) {
        let start = self.around(key).map(|(start, _)| start.clone());
        let Some((start, range)) = start.and_then(|start| self.0.remove_entry(&start)) else {
            return;
        };
        for (start, end) in [(start, key.clone()), (key_after(key).into(), range.end)] {
            if start < end {
                let part = DeadRange {
                    end,
                    records: range.records / 2,
                    is_doubtful: true,
                };
                self.0.insert(start, part);
            }
        }
    }

    /// Notes that a merge has removed tombstones.
    pub(crate) fn doubt_all(&mut self) {
        for range in self.0.values_mut() {
            range.is_doubtful = true;
        }
    }

    /// Adds a range, and joins it with those that it overlaps or touches.
    fn add(&mut self, mut start: Key, mut end: Key, mut records: u64) {
        while let Some((other_start, other)) = self.0.range(..=end.clone()).next_back()
            && other.end >= start
        {
            let other_start = other_start.clone();
            end = end.max(other.end.clone());
            records = records.saturating_add(other.records);
            self.0.remove(&other_start);
            start = start.min(other_start);
        }
        let range = DeadRange {
            end,
            records,
            is_doubtful: false,
        };
        self.0.insert(start, range);
    }

    fn keep_largest(&mut self) {
        let mut ranges: Vec<_> = std::mem::take(&mut self.0).into_iter().collect();
        ranges.sort_by_key(|(_, range)| std::cmp::Reverse(range.records));
        let mut bytes = 0;
        let fitting = ranges.into_iter().take_while(|(start, range)| {
            bytes += start.len() + range.end.len();
            bytes <= KEY_BYTES_MAX
        });
        self.0 = fitting.take(RANGES_MAX).collect();
    }
}

/// Brings the ranges of a new manifest up to date. `samples` are keys of new tombstones, and a range
/// needs `least` tombstones.
pub(crate) fn update(stored: &mut Stored, samples: &[Key], least: u64) -> Result<(), StateError> {
    for (start, mut range) in std::mem::take(&mut stored.manifest.dead_ranges.0) {
        if std::mem::take(&mut range.is_doubtful) {
            range.records = recount(stored, &start, &range)?;
        }
        if range.records >= least {
            stored.manifest.dead_ranges.0.insert(start, range);
        }
    }
    for key in samples {
        if stored.manifest.dead_ranges.around(key).is_some() {
            continue;
        }
        let backwards = Scan {
            reverse: true,
            ..Scan::new(&[], Some(key), Reading::Cached)
        };
        let (first, before) = search(stored, backwards)?;
        let (last, after) = search(stored, Scan::new(key, None, Reading::Cached))?;
        let records = before.passed + after.passed;
        // A short row is worth adding if it continues a known range.
        if let Some(last) = last
            && (records >= least || before.met_range || after.met_range)
        {
            let (start, end) = (first.unwrap_or_else(|| key.clone()), key_after(&last));
            stored.manifest.dead_ranges.add(start, end.into(), records);
        }
    }
    stored.manifest.dead_ranges.keep_largest();
    Ok(())
}

fn recount(stored: &Stored, start: &Key, range: &DeadRange) -> Result<u64, StateError> {
    let scan = Scan::new(start, Some(&range.end), Reading::Cached);
    let mut records = NewestRecords::open(&stored.layers, scan)?;
    for count in 0..RECOUNT_RECORDS_MAX {
        if records.record().is_none() {
            return Ok(count);
        }
        records.advance()?;
    }
    Ok(range.records.max(RECOUNT_RECORDS_MAX))
}

/// What a search has found in one direction.
#[derive(Debug, Default)]
struct Row {
    passed: u64,
    met_range: bool,
}

/// Follows tombstones up to a live record or into a known range. Returns the last of them.
fn search(stored: &Stored, scan: Scan) -> Result<(Option<Key>, Row), StateError> {
    let mut records = NewestRecords::open(&stored.layers, scan)?;
    let (mut last, mut row) = (None, Row::default());
    while let Some((key, Value::Deleted)) = records.record()
        && row.passed < SEARCH_RECORDS_MAX
        && !row.met_range
    {
        last = Some(Key::copy_from_slice(key));
        row.passed += 1;
        row.met_range = stored.manifest.dead_ranges.around(key).is_some();
        records.advance()?;
    }
    if planted(Bug::DeadRangeTooLong) {
        last = records.record().map(|(key, _)| Key::copy_from_slice(key));
    }
    Ok((last, row))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_that_is_split_and_joined_again_and_again_keeps_its_count() {
        let mut ranges = DeadRanges::default();
        ranges.add("a".into(), "z".into(), 4_096);
        for _ in 0..100 {
            ranges.put(&"m".into());
            ranges.add("m".into(), "m\0".into(), 0);
        }
        assert_eq!(ranges.0[&b"a"[..]].records, 4_096);
        ranges.add("b".into(), "c".into(), u64::MAX);
        assert_eq!(ranges.0[&b"a"[..]].records, u64::MAX);
    }

    #[test]
    fn one_range_too_many_drops_the_smallest() {
        for (padding, most) in [(0, RANGES_MAX), (4_092, KEY_BYTES_MAX / 8_192)] {
            let key = |number: usize| Key::from(format!("{number:04}{}", " ".repeat(padding)));
            let mut ranges = DeadRanges::default();
            for number in 0..=most {
                ranges.add(key(2 * number), key(2 * number + 1), number as u64);
            }
            ranges.keep_largest();
            assert_eq!(ranges.0.len(), most);
            assert!(ranges.around(&key(0)).is_none() && ranges.around(&key(2)).is_some());
        }
    }
}
