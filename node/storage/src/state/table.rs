//! A state file, for reading. It is opened at its first use, and each page is checked when it is read.

use super::block::Block;
use super::cache::{Cache, Page};
use super::fault::StateError;
use super::filter::Filter;
use super::manifest::FileEntry;
use super::page::{Handle, PageSink, read_exact};
use super::table_index::{Child, FOOTER_BYTES, IndexBuilder, Root};
use bytes::Bytes;
use parking_lot::Mutex;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};
use tokio::time::Instant;

/// Handles from this offset on name pages in [`MemoryPages`].
pub(crate) const MEMORY_OFFSET: u64 = 1 << 62;

/// The index of a file of format 3.
#[derive(Debug)]
pub(crate) struct MemoryPages {
    bytes: Box<[u8]>,
    root: Root,
}

impl MemoryPages {
    pub(crate) fn of(index: IndexBuilder, mut sink: PageSink) -> Self {
        let root = index.finish(&mut sink);
        let bytes = sink.buffer.into();
        Self { bytes, root }
    }
}

/// Says whether a reader uses the cache.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reading {
    Cached,
    /// For merges, which would push all useful pages out.
    Once,
}

/// A file that stays on disk while this value is held.
#[derive(Debug)]
pub(crate) struct Table {
    pub(crate) entry: FileEntry,
    pub(crate) path: PathBuf,
    /// When this process last wrote or checked the whole file.
    pub(crate) checked_at: Mutex<Option<Instant>>,
    number: u64,
    cache: Arc<Cache>,
    memory: Box<[u8]>,
    root: OnceLock<Root>,
}

/// The keys of a file that one filter covers.
#[derive(Debug, Clone)]
pub(crate) struct Partition {
    /// `None` for a part without records.
    filter: Option<Arc<Filter>>,
    /// The entry of the index that has the first key after the partition.
    end: Option<(Arc<Block>, usize)>,
}

impl Partition {
    pub(crate) fn may_contain(&self, hash: u64) -> bool {
        let filter = self.filter.as_ref();
        filter.is_some_and(|filter| filter.may_contain(hash))
    }

    pub(crate) fn ends_after(&self, key: &[u8]) -> bool {
        let end = self.end.as_ref();
        end.is_none_or(|(block, at)| key < block.key(*at))
    }
}

impl Table {
    pub(crate) fn new(
        cache: Arc<Cache>,
        path: PathBuf,
        entry: FileEntry,
        memory: Option<MemoryPages>,
    ) -> Self {
        let (memory, root) = memory.map_or_else(Default::default, |memory| {
            (memory.bytes, OnceLock::from(memory.root))
        });
        Self {
            entry,
            path,
            checked_at: Mutex::default(),
            number: cache.next_number(),
            cache,
            memory,
            root,
        }
    }

    pub(crate) fn damaged(&self, what: &str) -> StateError {
        StateError::damaged(&self.path, what)
    }

    pub(crate) fn root(&self) -> Result<Root, StateError> {
        if let Some(root) = self.root.get() {
            return Ok(*root);
        }
        let offset = self.entry.len.saturating_sub(FOOTER_BYTES as u64);
        let root = Root::of_footer(&self.read(offset, FOOTER_BYTES)?);
        let root = root.ok_or_else(|| self.damaged("its footer is wrong"))?;
        Ok(*self.root.get_or_init(|| root))
    }

    /// Returns the partition in which a key would be.
    pub(crate) fn partition(&self, key: &[u8]) -> Result<Partition, StateError> {
        let root = self.root()?;
        let (mut page, mut end) = (root.page, None);
        for _ in 2..root.depth {
            let block = self.block(page, Reading::Cached)?;
            let next = block.count(|first| first <= key);
            let child = next.checked_sub(1).map(|at| self.child(&block, at));
            if next < block.len() {
                end = Some((block, next));
            }
            let Some(child) = child.transpose()? else {
                return Ok(Partition { filter: None, end });
            };
            if let Some(filter) = child.filter {
                let filter = Some(self.filter(filter)?);
                return Ok(Partition { filter, end });
            }
            page = child.page;
        }
        Err(self.damaged("its index has no filter"))
    }

    pub(crate) fn child(&self, index_page: &Block, at: usize) -> Result<Child, StateError> {
        let child = Child::decode(index_page.value(at));
        child.ok_or_else(|| self.damaged("an entry of its index is wrong"))
    }

    pub(crate) fn block(&self, page: Handle, reading: Reading) -> Result<Arc<Block>, StateError> {
        let key = (self.number, page.offset);
        if reading == Reading::Cached
            && let Some(Page::Block(block)) = self.cache.pages.get(&key)
        {
            return Ok(block);
        }
        let block = Block::decode(self.contents(page, reading)?);
        let block = Arc::new(block.map_err(|what| self.damaged(what))?);
        if reading == Reading::Cached {
            self.cache.pages.insert(key, Page::Block(block.clone()));
        }
        Ok(block)
    }

    pub(crate) fn filter(&self, page: Handle) -> Result<Arc<Filter>, StateError> {
        let key = (self.number, page.offset);
        if let Some(Page::Filter(filter)) = self.cache.pages.get(&key) {
            return Ok(filter);
        }
        let filter = Filter::decode(&self.contents(page, Reading::Cached)?);
        let filter = Arc::new(filter.ok_or_else(|| self.damaged("a filter is cut"))?);
        self.cache.pages.insert(key, Page::Filter(filter.clone()));
        Ok(filter)
    }

    /// Reads, checks and decompresses a page.
    pub(crate) fn contents(&self, page: Handle, reading: Reading) -> Result<Bytes, StateError> {
        if reading == Reading::Cached && page.offset < MEMORY_OFFSET {
            self.cache.pages_read.fetch_add(1, Ordering::Relaxed);
            let bytes_read = &self.cache.page_bytes_read;
            bytes_read.fetch_add(page.len.into(), Ordering::Relaxed);
        }
        let contents = page.unpack(self.stored(page)?);
        contents.ok_or_else(|| self.damaged("a page cannot be decompressed"))
    }

    /// Reads and checks a page.
    pub(crate) fn stored(&self, page: Handle) -> Result<Vec<u8>, StateError> {
        let bytes = self.read(page.offset, page.len as usize)?;
        if crc32fast::hash(&bytes) != page.crc {
            let what = format!("the checksum of the page at {} is wrong", page.offset);
            return Err(self.damaged(&what));
        }
        Ok(bytes)
    }

    fn read(&self, offset: u64, len: usize) -> Result<Vec<u8>, StateError> {
        let outside = || self.damaged("a page lies outside of it");
        if let Some(start) = offset.checked_sub(MEMORY_OFFSET) {
            let start = usize::try_from(start).ok();
            let bytes = start.and_then(|start| self.memory.get(start..)?.get(..len));
            return bytes.map(<[u8]>::to_vec).ok_or_else(outside);
        }
        if offset + len as u64 > self.entry.len {
            return Err(outside());
        }
        let file = match self.cache.open_files.get(&self.number) {
            Some(file) => file,
            None => {
                let file = self.cache.disk.open(&self.path);
                let file = file.map_err(StateError::io("open", &self.path))?;
                self.cache.open_files.insert(self.number, file.clone());
                file
            }
        };
        let mut bytes = vec![0; len];
        read_exact(&*file, &self.path, offset, &mut bytes)?;
        Ok(bytes)
    }
}

impl Drop for Table {
    /// A removed file keeps its space while it is open, and its pages would fill the cache.
    fn drop(&mut self) {
        self.cache.open_files.remove(&self.number);
        if self.root.get().is_some() {
            self.cache.pages.retain(|(file, _), _| *file != self.number);
        }
    }
}
