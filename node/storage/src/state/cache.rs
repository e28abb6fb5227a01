//! What all state files of a store share: the cache of pages, the open files, and the first fault.

use super::block::Block;
use super::fault::{StateError, StateFault};
use super::filter::Filter;
use super::shared::Wake;
use crate::disk::{Disk, DiskFile};
use parking_lot::Mutex;
use quick_cache::sync::DefaultLifecycle;
use quick_cache::{OptionsBuilder, UnitWeighter, Weighter};
use std::hash::Hash;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Limits the state files that stay open. Opening one again takes microseconds.
const OPEN_FILES_MAX: u64 = 64;
/// The memory of a page's entry and allocations, beside its bytes.
const PAGE_OVERHEAD_BYTES: usize = 192;
/// The cache has a lock for each part of this size, up to [`SHARDS_MAX`].
const SHARD_BYTES: u64 = 16 << 20;
const SHARDS_MAX: u64 = 8;

/// A decoded page.
#[derive(Debug, Clone)]
pub(crate) enum Page {
    Block(Arc<Block>),
    Filter(Arc<Filter>),
}

/// The number of a file, and an offset in it.
type PageKey = (u64, u64);
type Lru<K, V, W> = quick_cache::sync::Cache<K, V, W, FixedHasher>;

#[derive(Debug, Clone)]
pub(crate) struct PageWeight;

impl Weighter<PageKey, Page> for PageWeight {
    fn weight(&self, _: &PageKey, page: &Page) -> u64 {
        let bytes = match page {
            Page::Block(block) => block.memory_bytes(),
            Page::Filter(filter) => filter.memory_bytes(),
        };
        (bytes + PAGE_OVERHEAD_BYTES) as u64
    }
}

/// A hasher without a random seed, so that a simulation repeats. Users do not choose the keys.
#[derive(Debug, Default)]
pub(crate) struct NumberHasher(u64);

type FixedHasher = std::hash::BuildHasherDefault<NumberHasher>;

impl std::hash::Hasher for NumberHasher {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = xxh3_64_with_seed(bytes, self.0);
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

#[derive(Debug)]
pub(crate) struct Cache {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) pages: Lru<PageKey, Page, PageWeight>,
    pub(crate) open_files: Lru<u64, Arc<dyn DiskFile>, UnitWeighter>,
    pub(crate) pages_read: AtomicU64,
    pub(crate) page_bytes_read: AtomicU64,
    numbers: AtomicU64,
    fault: Mutex<Option<StateError>>,
    wake: Arc<Wake>,
}

impl Cache {
    pub(crate) fn new(disk: Arc<dyn Disk>, bytes: u64, wake: Arc<Wake>) -> Self {
        let shards = (bytes / SHARD_BYTES).clamp(1, SHARDS_MAX);
        Self {
            disk,
            pages: lru(bytes, bytes / (8 << 10), shards, PageWeight),
            open_files: lru(OPEN_FILES_MAX, OPEN_FILES_MAX, 1, UnitWeighter),
            pages_read: AtomicU64::new(0),
            page_bytes_read: AtomicU64::new(0),
            numbers: AtomicU64::new(0),
            fault: Mutex::default(),
            wake,
        }
    }

    /// Returns a number that no other file has.
    pub(crate) fn next_number(&self) -> u64 {
        self.numbers.fetch_add(1, Ordering::Relaxed)
    }

    /// Gives the error of a read to the keeper, so that the node stops whoever has met it.
    pub(crate) fn report(&self, error: StateError) -> StateFault {
        let fault = StateFault::Unreadable(error.to_string());
        self.note(&error);
        self.fault.lock().get_or_insert(error);
        self.wake.wake();
        fault
    }

    /// Tells the next start of damage.
    pub(crate) fn note(&self, error: &StateError) {
        if let StateError::Damaged { file, .. } = error
            && let Some(dir) = file.parent()
        {
            crate::damage::found(&*self.disk, dir);
        }
    }

    pub(crate) fn take_fault(&self) -> Result<(), StateError> {
        self.fault.lock().take().map_or(Ok(()), Err)
    }
}

fn lru<K: Eq + Hash, V: Clone, W: Weighter<K, V> + Clone>(
    weight: u64,
    items: u64,
    shards: u64,
    weighter: W,
) -> Lru<K, V, W> {
    let options = OptionsBuilder::new()
        .weight_capacity(weight)
        .estimated_items_capacity(usize::try_from(items).unwrap_or(usize::MAX).max(16))
        .shards(usize::try_from(shards).unwrap_or(1))
        .build()
        .expect("both capacities are set");
    let lifecycle = DefaultLifecycle::default();
    Lru::with_options(options, weighter, FixedHasher::default(), lifecycle)
}
