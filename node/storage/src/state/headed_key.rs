//! Keys of the maps in memory. Each has a copy of its first bytes beside the pointer to all of
//! them, so most comparisons in a search read no other memory.

use super::record::Key;
use equivalent::{Comparable, Equivalent};
use std::cmp::Ordering;

/// Rows of lists, postings and queued tasks mostly share their first 16 bytes with their neighbours.
pub(super) const HEAD_BYTES: usize = size_of::<Head>();

/// The first bytes of a key, filled with zeros. Different heads have the order of their keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Head(u64, u64, u64, u64);

impl Head {
    #[inline]
    fn of(key: &[u8]) -> Self {
        let bytes = key.first_chunk().copied().unwrap_or_else(|| {
            let mut bytes = [0; HEAD_BYTES];
            bytes[..key.len()].copy_from_slice(key);
            bytes
        });
        let word = |at: usize| u64::from_be_bytes(bytes.as_chunks().0[at]);
        Self(word(0), word(1), word(2), word(3))
    }
}

/// A key in a map. Has the order of its bytes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct HeadedKey {
    head: Head,
    pub(crate) bytes: Key,
}

impl From<Key> for HeadedKey {
    #[inline]
    fn from(bytes: Key) -> Self {
        let head = Head::of(&bytes);
        Self { head, bytes }
    }
}

/// A key that is searched for.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sought<'a> {
    head: Head,
    bytes: &'a [u8],
}

impl<'a> Sought<'a> {
    #[inline]
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        let head = Head::of(bytes);
        Self { head, bytes }
    }
}

impl Equivalent<HeadedKey> for Sought<'_> {
    #[inline]
    fn equivalent(&self, key: &HeadedKey) -> bool {
        self.compare(key).is_eq()
    }
}

impl Comparable<HeadedKey> for Sought<'_> {
    #[inline]
    fn compare(&self, key: &HeadedKey) -> Ordering {
        let by_head = self.head.cmp(&key.head);
        by_head.then_with(|| self.bytes.cmp(&key.bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_have_the_order_of_their_bytes_around_the_end_of_the_head() {
        let mut keys = Vec::new();
        for length in [0, 1, 7, 8, 9, 15, 16, 23, 24, 30, 31, 32, 33] {
            for fill in [0, 1, 255] {
                for tail in [&[][..], &[0], &[0, 0], &[0, 1], &[1], &[255]] {
                    keys.push(Key::from([&vec![fill; length][..], tail].concat()));
                }
            }
        }
        for (one, other) in keys.iter().flat_map(|a| keys.iter().map(move |b| (a, b))) {
            let stored = HeadedKey::from(other.clone());
            assert_eq!(HeadedKey::from(one.clone()).cmp(&stored), one.cmp(other));
            assert_eq!(Sought::new(one).compare(&stored), one.cmp(other));
        }
    }
}
