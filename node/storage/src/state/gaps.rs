//! Remembers gaps: ranges of keys without a live record.
//!
//! A queue removes records at its front. Each removed record leaves a tombstone until a merge
//! removes it, and a scan from the front would have to skip all tombstones each time. So
//! scans remember the gaps they find, and later scans jump over them. A scan also remembers an
//! empty queue, so that the next one need not search the disk. Gaps only make scans faster and
//! never change their results.

use super::headed_key::{HeadedKey, Sought};
use super::record::{Key, key_after};
use equivalent::Comparable;
use parking_lot::{Mutex, MutexGuard};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Limits the remembered gaps. Beyond the limit, all are dropped, because finding a gap again costs
/// only a single long scan.
const GAPS_MAX: usize = 1_024;
/// Limits the gaps that scans can report between two merges.
const LEARNED_MAX: usize = 16;

/// Disjoint ranges without a live record in any layer, in order. Each has its first key and its
/// end, which is exclusive. Cheap to clone. A view has the gaps of its position.
///
/// Each retention adds a gap in the middle, and tasks change those near both ends. A deque moves only
/// the shorter side.
#[derive(Debug, Clone, Default)]
pub(crate) struct Gaps(Arc<VecDeque<(HeadedKey, Key)>>);

impl Gaps {
    /// Returns the place and the end of the last gap that begins at or before this key.
    fn last_from(&self, key: &[u8]) -> Option<(usize, &Key)> {
        let key = Sought::new(key);
        let after = self
            .0
            .partition_point(|(start, _)| key.compare(start).is_ge());
        after.checked_sub(1).map(|at| (at, &self.0[at].1))
    }

    /// Returns the end (exclusive) of the gap that contains this key.
    pub(crate) fn end_of(&self, key: &[u8]) -> Option<&Key> {
        let (_, end) = self.last_from(key)?;
        (key < &end[..]).then_some(end)
    }

    /// Removes a key from its gap, because the key has a live record again.
    pub(crate) fn put(&mut self, key: &Key) {
        let Some((at, _)) = self.last_from(key).filter(|(_, end)| key < *end) else {
            return;
        };
        let (start, end) = self.0[at].clone();
        let parts = [
            (start, key.clone()),
            (Key::from(key_after(key)).into(), end),
        ];
        let parts = parts.into_iter().filter(|(start, end)| start.bytes < *end);
        self.replace(at..at + 1, parts);
    }

    /// Extends the gap that ends at this key, because the record of the key was deleted.
    pub(crate) fn delete(&mut self, key: &Key) {
        if self.last_from(key).is_some_and(|(_, end)| end == key) {
            self.add(key.clone(), key_after(key).into());
        }
    }

    /// Adds a gap.
    fn add(&mut self, mut from: Key, mut to: Key) {
        if from >= to {
            return;
        }
        // Merges all gaps that overlap or touch, because none of them has a live record.
        let after = self.last_from(&to).map_or(0, |(at, _)| at + 1);
        let before = self.0.range(..after).rposition(|(_, end)| *end < from);
        let merged = before.map_or(0, |at| at + 1)..after;
        if !merged.is_empty() {
            from = from.min(self.0[merged.start].0.bytes.clone());
            to = to.max(self.0[after - 1].1.clone());
        }
        self.replace(merged, [(from.into(), to)].into_iter());
    }

    fn replace(&mut self, old: Range<usize>, new: impl Iterator<Item = (HeadedKey, Key)>) {
        let gaps = Arc::make_mut(&mut self.0);
        let first = old.start;
        gaps.drain(old);
        for (at, gap) in (first..).zip(new) {
            gaps.insert(at, gap);
        }
        if gaps.len() > GAPS_MAX {
            *gaps = gaps.swap_remove_back(first).into_iter().collect();
        }
    }

    /// Adds the gaps that scans of the current state have found.
    pub(crate) fn learn(&mut self, learned: &Learned, merges: u64) {
        for found in std::mem::take(&mut *learned.lock()) {
            // Skips gaps from scans of an older state, because a record may have been put there
            // since.
            if found.merges == merges {
                self.add(found.from, found.to);
            }
        }
    }
}

#[derive(Debug)]
struct Found {
    merges: u64,
    from: Key,
    to: Key,
}

/// The gaps that scans of views have found, until the next merge adds them.
#[derive(Debug, Default)]
pub(crate) struct Learned {
    found: Mutex<Vec<Found>>,
    dead_passed: AtomicU64,
}

impl Learned {
    /// Reports a gap that a scan has found. `merges` is the number of merges in the scanned state.
    pub(crate) fn report_gap(&self, merges: u64, from: Key, to: Key) {
        let mut found = self.lock();
        if found.len() < LEARNED_MAX {
            found.push(Found { merges, from, to });
        }
    }

    /// Adds to the number of deleted records that scans have skipped.
    pub(crate) fn add_dead_passed(&self, dead: u64) {
        if dead > 0 {
            self.dead_passed.fetch_add(dead, Ordering::Relaxed);
        }
    }

    /// Returns the number of deleted records that scans have skipped.
    pub(crate) fn dead_passed(&self) -> u64 {
        self.dead_passed.load(Ordering::Relaxed)
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Found>> {
        self.found.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(text: &'static str) -> Key {
        Key::from_static(text.as_bytes())
    }

    fn gaps(ranges: &[(&'static str, &'static str)]) -> Gaps {
        let mut gaps = Gaps::default();
        for (from, to) in ranges {
            gaps.add(key(from), key(to));
        }
        gaps
    }

    fn ranges(gaps: &Gaps) -> Vec<(&[u8], &[u8])> {
        gaps.0
            .iter()
            .map(|(from, to)| (&from.bytes[..], &to[..]))
            .collect()
    }

    #[test]
    fn ranges_that_overlap_or_touch_are_one() {
        let joined = gaps(&[("b", "d"), ("h", "k"), ("d", "f"), ("a", "c")]);
        assert_eq!(ranges(&joined), [(&b"a"[..], &b"f"[..]), (b"h", b"k")]);
        let all = gaps(&[("b", "d"), ("h", "k"), ("c", "z"), ("m", "n"), ("x", "x")]);
        assert_eq!(ranges(&all), [(&b"b"[..], &b"z"[..])]);
    }

    #[test]
    fn a_record_put_into_a_range_is_left_out_of_it() {
        let mut gaps = gaps(&[("b", "f")]);
        gaps.put(&key("a"));
        gaps.put(&key("f"));
        assert_eq!(gaps.end_of(b"b").unwrap(), "f");
        gaps.put(&key("d"));
        assert_eq!(gaps.end_of(b"c").unwrap(), "d");
        assert!(gaps.end_of(b"d").is_none());
        assert_eq!(gaps.end_of(b"da").unwrap(), "f");
        gaps.put(&key("b"));
        assert!(gaps.end_of(b"b").is_none());
        assert_eq!(gaps.end_of(b"ba").unwrap(), "d");
    }

    #[test]
    fn a_record_that_is_deleted_at_the_end_of_a_range_joins_it_with_the_next() {
        let mut gaps = gaps(&[("b", "f")]);
        gaps.put(&key("c"));
        gaps.delete(&key("c"));
        assert_eq!(ranges(&gaps), [(&b"b"[..], &b"f"[..])]);
        gaps.delete(&key("f"));
        assert_eq!(ranges(&gaps), [(&b"b"[..], &b"f\0"[..])]);
        gaps.delete(&key("x"));
        gaps.delete(&key("a"));
        assert_eq!(ranges(&gaps).len(), 1);
    }

    #[test]
    fn what_was_found_before_the_last_merge_is_not_believed() {
        let learned = Learned::default();
        learned.report_gap(1, key("a"), key("c"));
        learned.report_gap(2, key("m"), key("p"));
        let mut gaps = Gaps::default();
        gaps.learn(&learned, 2);
        assert_eq!(ranges(&gaps), [(&b"m"[..], &b"p"[..])]);
        gaps.learn(&learned, 2);
        assert_eq!(ranges(&gaps).len(), 1);
    }

    #[test]
    fn both_bounds_hold() {
        let learned = Learned::default();
        for _ in 0..LEARNED_MAX * 2 {
            learned.report_gap(0, key("a"), key("b"));
        }
        assert_eq!(learned.lock().len(), LEARNED_MAX);
        let mut gaps = Gaps::default();
        for number in 0..GAPS_MAX * 3 {
            let from = format!("{number:08}a");
            gaps.add(from.into(), format!("{number:08}b").into());
            assert!((1..=GAPS_MAX).contains(&gaps.0.len()));
        }
    }

    #[test]
    fn a_gap_that_grows_at_the_limit_drops_no_other() {
        let mut gaps = Gaps::default();
        for number in 0..GAPS_MAX {
            let [from, to] = ["a", "b"].map(|end| Key::from(format!("{number:08}{end}")));
            gaps.add(from, to);
        }
        gaps.delete(&key("00000007b"));
        assert_eq!(gaps.0.len(), GAPS_MAX);
        assert!(gaps.end_of(b"00000007b").is_some());
    }

    #[test]
    fn many_ranges_are_what_a_plain_set_says() {
        let key_of = |number: u64| Key::from(format!("{number:04}"));
        let mut state = 1_u64;
        let mut draw = |below: u64| {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            (state >> 33) % below
        };
        let mut gaps = Gaps::default();
        let mut dead = std::collections::BTreeSet::new();
        for step in 0..20_000 {
            let at = draw(3_000);
            match draw(4) {
                0 => {
                    gaps.put(&key_of(at));
                    dead.remove(&at);
                }
                1 => {
                    gaps.delete(&key_of(at));
                    dead.insert(at);
                }
                _ => {
                    let end = at + 1 + draw(3);
                    gaps.add(key_of(at), key_of(end));
                    dead.extend(at..end);
                }
            }
            let looked = draw(3_000);
            let is_dead = gaps.end_of(&key_of(looked)).is_some();
            assert!(
                !is_dead || dead.contains(&looked),
                "step {step}: {looked} lives"
            );
        }
    }
}
