//! Bloom filters, which let a read skip the files that lack a key or a group.
//!
//! A stored filter is its words, little-endian. The constants and the hash are part of the format.

use super::options::Grouping;
use fastbloom::BloomFilter;
use xxhash_rust::xxh3::{Xxh3DefaultBuilder, xxh3_64};

/// With these numbers, one read in 250 looks into a file without need.
const BITS_PER_HASH: usize = 12;
const PROBES: u32 = 6;

/// Returns the hash under which filters know a key.
pub(crate) fn filter_hash(grouping: Grouping, key: &[u8]) -> u64 {
    xxh3_64(&key[..grouping(key).unwrap_or(key.len())])
}

/// The hashes of the keys below one index page.
pub(crate) struct Filter(BloomFilter<Xxh3DefaultBuilder>);

impl Filter {
    fn of_words(words: Vec<u64>) -> Self {
        let builder = BloomFilter::from_vec(words).hasher(Xxh3DefaultBuilder::new());
        Self(builder.hashes(PROBES))
    }

    pub(crate) fn encode(hashes: &[u64]) -> Vec<u8> {
        let mut filter = Self::of_words(vec![0; hashes.len() * BITS_PER_HASH / 64 + 1]);
        for hash in hashes {
            filter.0.insert_hash(*hash);
        }
        filter.0.iter().flat_map(u64::to_le_bytes).collect()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let (words @ [_, ..], []) = bytes.as_chunks::<8>() else {
            return None;
        };
        let words = words.iter().copied().map(u64::from_le_bytes);
        Some(Self::of_words(words.collect()))
    }

    pub(crate) fn may_contain(&self, hash: u64) -> bool {
        self.0.contains_hash(hash)
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.0.num_bits() / 8
    }
}

impl std::fmt::Debug for Filter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Filter({} bytes)", self.memory_bytes())
    }
}
