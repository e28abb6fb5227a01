//! Sizes and limits of the state on disk.

/// Returns the length of the prefix that names a key's group, if the key has one. All keys that
/// begin with this prefix must return the same length, also the prefix alone.
pub type Grouping = fn(&[u8]) -> Option<usize>;

/// Sizes and limits of the state on disk. [`StateOptions::new`] returns the values for production.
#[derive(Debug, Clone, Copy)]
pub struct StateOptions {
    /// The filter of a file holds a key's group, or else the whole key. So a scan within one group
    /// skips the files that lack it. The function must be the same at each opening.
    pub grouping: Grouping,
    /// Prefixes of the keys that are read from the front and soon deleted, in ascending order. The
    /// index holds the first records of each.
    pub indexed: &'static [&'static [u8]],
    /// Limits the records of one prefix in the index, so that a new index is built in seconds.
    pub index_records: usize,
    /// Size in bytes at which a page of a file ends, before compression.
    pub page_bytes: usize,
    /// A value with this many bytes gets a page of its own, which scans of keys do not read.
    pub large_bytes: usize,
    /// The smallest size at which a merge begins its next file. Larger states have files of up to
    /// 32 times this size.
    pub file_bytes: u64,
    /// Limits the bytes of pages that stay in memory.
    pub cache_bytes: u64,
    /// Opening checks the newest files up to this many bytes. The keeper checks the others later.
    pub check_at_open_bytes: u64,
    /// The number of deleted records in a row at which the manifest notes their range.
    pub dead_range_records: u64,
    /// Number of frozen overlays at which the writer must wait, because each overlay takes memory.
    pub max_frozen: usize,
    /// Layers are merged into a new base only when that has more than this many bytes to gain.
    pub merge_min_bytes: u64,
    /// Number of layers above the base at which merges go before new deltas, because a read may
    /// have to ask each layer.
    pub merge_max_deltas: usize,
    /// Limits the bytes per second that a merge reads, so that the log's disk stays fast.
    pub merge_bytes_per_second: u64,
    /// [`FreeSpace::low`](super::FreeSpace) is set below this many free bytes, or below 5 % of the
    /// device if that is less.
    pub min_free_bytes: u64,
    /// Number of completed marks whose digests are kept.
    pub kept_digests: usize,
}

impl StateOptions {
    /// Returns the values for production.
    #[must_use]
    pub fn new(grouping: Grouping) -> Self {
        Self {
            grouping,
            indexed: &[],
            index_records: 16_384,
            page_bytes: 16 << 10,
            large_bytes: 4 << 10,
            file_bytes: 8 << 20,
            cache_bytes: 128 << 20,
            check_at_open_bytes: 64 << 20,
            dead_range_records: 64,
            max_frozen: 4,
            merge_min_bytes: 4 << 20,
            merge_max_deltas: 32,
            merge_bytes_per_second: 32 << 20,
            min_free_bytes: 512 << 20,
            kept_digests: 64,
        }
    }
}
