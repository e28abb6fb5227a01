//! The Bloom filter of a pack. The constants and the hash are part of the format.

use super::Damage;
use super::block::{HEAD_BYTES, open, seal};
use fastbloom::BloomFilter;
use xxhash_rust::xxh3::{Xxh3DefaultBuilder, xxh3_64};

const MAGIC: [u8; 4] = *b"SFB1";
/// With these numbers, a search reads the index of about one pack in 1,700 without need.
const BITS_PER_FRAME: u64 = 16;
const PROBES: u32 = 8;

/// The workflow ids of a pack.
pub struct Filter(BloomFilter<Xxh3DefaultBuilder>);

impl Filter {
    fn of_words(words: Vec<u64>) -> Self {
        let builder = BloomFilter::from_vec(words).hasher(Xxh3DefaultBuilder::new());
        Self(builder.hashes(PROBES))
    }

    pub fn decode(block: &[u8]) -> Result<Self, Damage> {
        let (words @ [_, ..], []) = open(MAGIC, block)?.as_chunks::<8>() else {
            return Err(Damage::too_short());
        };
        let words = words.iter().copied().map(u64::from_le_bytes);
        Ok(Self::of_words(words.collect()))
    }

    /// Returns false if the pack has no run of this workflow.
    #[must_use]
    pub fn may_have(&self, workflow_id: &str) -> bool {
        self.0.contains_hash(hash(workflow_id))
    }

    pub(in crate::packs) fn memory_bytes(&self) -> usize {
        self.0.num_bits() / 8
    }
}

impl std::fmt::Debug for Filter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Filter({} bytes)", self.memory_bytes())
    }
}

pub(super) fn hash(workflow_id: &str) -> u64 {
    xxh3_64(workflow_id.as_bytes())
}

fn words(frames: u32) -> u64 {
    u64::from(frames) * BITS_PER_FRAME / 64 + 1
}

pub(super) fn encoded_bytes(frames: u32) -> u64 {
    HEAD_BYTES as u64 + 8 * words(frames)
}

pub(super) fn encode(frames: u32, hashes: &[u64], out: &mut Vec<u8>) {
    let mut filter = Filter::of_words((0..words(frames)).map(|_| 0).collect());
    for hash in hashes {
        filter.0.insert_hash(*hash);
    }
    let body: Vec<u8> = filter.0.iter().flat_map(u64::to_le_bytes).collect();
    seal(MAGIC, &[&body], out);
}
