//! The sizes at which a node begins a new log segment, takes a mark, or merges state files.
//!
//! Production uses the defaults. A simulation uses small random sizes, so that a minute has as many
//! marks, merges, purges and snapshots as a day in production.

use std::time::Duration;
use steadfast_storage::log::LogOptions;
use steadfast_storage::state::StateOptions;

/// The sizes of one node. Nodes of a cluster may have different sizes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sizes {
    /// Bytes of a segment of the log.
    pub segment_bytes: u64,
    /// Bytes of the newest log entries that are kept in memory.
    pub log_cache_bytes: u64,
    /// Entries kept in the log behind the newest durable mark. A peer that is further behind gets
    /// the state files instead.
    pub keep_entries: u64,
    /// Bytes at which the overlay, the newest changes in memory, is frozen for the next mark.
    pub mark_bytes: usize,
    /// A changed overlay is also frozen after this time, because a restart replays the log since the last mark.
    pub mark_every: Duration,
    /// Delta files with fewer bytes in total are not merged into a new base.
    pub merge_min_bytes: u64,
    /// The number of delta files at which small ones are merged into one.
    pub merge_max_deltas: usize,
    /// Free bytes of the disk below which the node refuses work that needs more space.
    pub min_free_bytes: u64,
    /// Lowers the number of items that each loop takes at once: claims, messages, returned tasks.
    pub batch_max: usize,
}

impl Default for Sizes {
    fn default() -> Self {
        let (log, state) = (LogOptions::default(), StateOptions::new(<[u8]>::len));
        Self {
            segment_bytes: log.segment_bytes,
            log_cache_bytes: log.cache_bytes,
            keep_entries: 20_000,
            mark_bytes: 64 << 20,
            mark_every: Duration::from_secs(30),
            merge_min_bytes: state.merge_min_bytes,
            merge_max_deltas: state.merge_max_deltas,
            min_free_bytes: state.min_free_bytes,
            batch_max: usize::MAX,
        }
    }
}

impl Sizes {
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

    pub(crate) fn state(&self, grouping: fn(&[u8]) -> usize) -> StateOptions {
        StateOptions {
            merge_min_bytes: self.merge_min_bytes,
            merge_max_deltas: self.merge_max_deltas,
            min_free_bytes: self.min_free_bytes,
            ..StateOptions::new(grouping)
        }
    }
}
