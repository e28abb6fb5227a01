//! The sizes at which a node begins a new log segment, takes a mark, or merges state files.
//!
//! Production uses the defaults. A simulation uses small random sizes, so that a minute has as many
//! marks, merges, purges and snapshots as a day in production.

use std::time::Duration;
use steadfast_engine::tables::{QUEUE_PREFIXES, grouping};
use steadfast_storage::log::LogOptions;
use steadfast_storage::state::StateOptions;

/// The memory budget of a node, unless an option sets it.
pub const DEFAULT_MEMORY_MIB: u64 = 1024;
/// Below this budget, buffers of fixed size would take most of the memory.
pub const MEMORY_MIB_MIN: u64 = 256;
/// One TiB. A larger number was probably meant as bytes.
pub const MEMORY_MIB_MAX: u64 = 1 << 20;

/// What a node needs beside the parts that follow the budget: its program, tables and buffers.
const FIXED_BYTES: u64 = 160 << 20;
/// Limits the overlays that wait for the keeper.
const FROZEN_MAX: usize = 3;

/// The sizes of one node. Nodes of a cluster may have different sizes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sizes {
    /// The budget from which [`Sizes::of_memory`] has derived the sizes in memory.
    pub memory_bytes: u64,
    /// Bytes of a segment of the log.
    pub segment_bytes: u64,
    /// Bytes of the newest log entries that are kept in memory.
    pub log_cache_bytes: u64,
    /// Entries kept in the log behind the newest durable mark. A peer that is further behind gets
    /// the state files instead.
    pub keep_entries: u64,
    /// Limits the bytes of these entries, because a start reads the whole log.
    pub keep_bytes: u64,
    /// Bytes at which the overlay, the newest changes in memory, is frozen for the next mark. The
    /// same growth of the log also causes a mark.
    pub mark_bytes: usize,
    /// A changed overlay is also frozen after this time, because a restart replays the log since the last mark.
    pub mark_every: Duration,
    /// Bytes at which a page of a state file ends, before compression.
    pub page_bytes: usize,
    /// A value with this many bytes gets a page of its own.
    pub large_bytes: usize,
    /// The smallest size at which a merge begins its next file.
    pub file_bytes: u64,
    /// Bytes of pages of state files that are kept in memory.
    pub cache_bytes: u64,
    /// The number of deleted records in a row at which the manifest notes their range.
    pub dead_range_records: u64,
    /// Limits the records of each queue's prefix in the index.
    pub index_records: usize,
    /// Limits the cache of sled, which holds the index.
    pub index_cache_bytes: u64,
    /// Layers are merged into a new base only when that has more than this many bytes to gain.
    pub merge_min_bytes: u64,
    /// The number of layers above the base at which merges go before new deltas.
    pub merge_max_deltas: usize,
    /// Free bytes of the disk below which the node refuses work that needs more space.
    pub min_free_bytes: u64,
    /// Limits the bytes of the queries that wait on the leader.
    pub query_bytes: usize,
    /// Limits the bytes of the workers' heartbeats on the leader.
    pub worker_bytes: usize,
    /// Lowers the number of items that each loop takes at once: claims, messages, returned tasks.
    pub batch_max: usize,
}

impl Default for Sizes {
    fn default() -> Self {
        Self::of_memory(DEFAULT_MEMORY_MIB)
    }
}

impl Sizes {
    /// Returns the sizes for a memory budget.
    #[must_use]
    pub fn of_memory(mib: u64) -> Self {
        let (log, state) = (LogOptions::default(), StateOptions::new(grouping));
        let memory_bytes = mib.clamp(MEMORY_MIB_MIN, MEMORY_MIB_MAX) << 20;
        let part = |divisor| part(memory_bytes, divisor);
        Self {
            memory_bytes,
            segment_bytes: log.segment_bytes,
            log_cache_bytes: part(16) as u64,
            keep_entries: 20_000,
            keep_bytes: 128 << 20,
            mark_bytes: part(16),
            mark_every: Duration::from_secs(30),
            page_bytes: state.page_bytes,
            large_bytes: state.large_bytes,
            file_bytes: state.file_bytes,
            cache_bytes: part(8) as u64,
            dead_range_records: state.dead_range_records,
            index_records: state.index_records,
            index_cache_bytes: part(128) as u64,
            merge_min_bytes: state.merge_min_bytes,
            merge_max_deltas: state.merge_max_deltas,
            min_free_bytes: state.min_free_bytes,
            query_bytes: part(4),
            worker_bytes: part(16),
            batch_max: usize::MAX,
        }
    }

    /// Limits the encoded mutations that are not applied yet. More would only wait longer.
    pub(crate) fn mutation_bytes(&self) -> usize {
        part(self.memory_bytes, 32).clamp(8 << 20, 32 << 20)
    }

    /// Limits the large requests in progress. Each is in memory twice: as it came, and decoded.
    pub(crate) fn request_bytes(&self) -> usize {
        part(self.memory_bytes, 8)
    }

    /// Limits the requests of the outgoing calls in flight.
    pub(crate) fn call_bytes(&self) -> usize {
        part(self.memory_bytes, 16)
    }

    /// Limits the large answers of reads that wait for their connection.
    pub(crate) fn answer_bytes(&self) -> usize {
        part(self.memory_bytes, 16)
    }

    /// Limits the pack that the leader writes, the reads of packs in progress, and their cache: each.
    pub(crate) fn pack_bytes(&self) -> usize {
        part(self.memory_bytes, 32)
    }

    /// Returns the size of a loop's batch, whose limit in production is `usual`.
    pub(crate) fn batch(&self, usual: usize) -> usize {
        self.batch_max.clamp(1, usual)
    }

    pub(crate) fn log(&self) -> LogOptions {
        let log = LogOptions::default();
        LogOptions {
            segment_bytes: self.segment_bytes,
            // The log must not reserve more space at once than a segment has.
            extend_bytes: log.extend_bytes.min(self.segment_bytes),
            cache_bytes: self.log_cache_bytes,
            ..log
        }
    }

    pub(crate) fn state(&self) -> StateOptions {
        StateOptions {
            indexed: QUEUE_PREFIXES,
            max_frozen: FROZEN_MAX,
            index_records: self.index_records,
            page_bytes: self.page_bytes,
            large_bytes: self.large_bytes,
            file_bytes: self.file_bytes,
            cache_bytes: self.cache_bytes,
            dead_range_records: self.dead_range_records,
            merge_min_bytes: self.merge_min_bytes,
            merge_max_deltas: self.merge_max_deltas,
            min_free_bytes: self.min_free_bytes,
            ..StateOptions::new(grouping)
        }
    }
}

/// Returns a part of a budget. Below 800 MiB the parts shrink faster, to leave the fixed bytes.
fn part(memory_bytes: u64, divisor: u64) -> usize {
    let shared = memory_bytes.min(memory_bytes.saturating_sub(FIXED_BYTES) / 4 * 5);
    usize::try_from(shared / divisor).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_budget_gives_the_usual_sizes() {
        let sizes = Sizes::default();
        assert_eq!(sizes.log(), LogOptions::default());
        let usual = StateOptions::new(grouping);
        assert_eq!(sizes.state().cache_bytes, usual.cache_bytes);
        let limits = [sizes.mark_bytes, sizes.query_bytes, sizes.worker_bytes];
        assert_eq!(limits, [64 << 20, 256 << 20, 64 << 20]);
    }

    #[test]
    fn the_parts_leave_an_eighth_of_each_budget() {
        for mib in [MEMORY_MIB_MIN, 1000, MEMORY_MIB_MAX] {
            let sizes = Sizes::of_memory(mib);
            let state = sizes.state();
            let overlays = sizes.mark_bytes * (state.max_frozen + 1);
            let limits = (overlays + sizes.query_bytes + sizes.worker_bytes) as u64;
            let caches = sizes.log().cache_bytes + state.cache_bytes + sizes.index_cache_bytes;
            assert!(limits + caches <= (mib << 20) / 8 * 7, "{sizes:?}");
        }
    }

    #[test]
    fn the_parts_that_an_overload_fills_leave_the_fixed_bytes() {
        for mib in [MEMORY_MIB_MIN, 500, 800, 1000, MEMORY_MIB_MAX] {
            let sizes = Sizes::of_memory(mib);
            let overlays = sizes.mark_bytes * (FROZEN_MAX + 1) * 3 / 2;
            let parts = (overlays + sizes.request_bytes() + sizes.answer_bytes()) as u64;
            let caches = sizes.log_cache_bytes + sizes.cache_bytes + sizes.index_cache_bytes;
            assert!(parts + caches + FIXED_BYTES <= mib << 20, "{sizes:?}");
        }
    }
}
