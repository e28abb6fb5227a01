//! The index of a state file: a tree of blocks above the blocks of records.
//!
//! An entry has the first key of a page below it, and that page's handle. The entry for an index
//! page of the lowest level also has the handle of a filter for all keys below that page. The
//! file's footer has the handle of the root, the depth of the tree, a magic text and a crc32.

use super::block::{BlockBuilder, Value};
use super::filter::{Filter, filter_hash};
use super::options::{Grouping, StateOptions};
use super::page::{Handle, PageSink};
use steadfast_planted::{Bug, planted};

const MAGIC: &[u8; 8] = b"SFSTATE2";
pub(crate) const FOOTER_BYTES: usize = Handle::BYTES + 1 + MAGIC.len() + 4;
/// Each index page has two entries or more, so no file is deeper.
const DEPTH_MAX: u8 = 64;

/// The top of the tree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Root {
    pub(crate) page: Handle,
    /// The number of pages from the root to a block of records, both included.
    pub(crate) depth: u8,
}

impl Root {
    pub(crate) fn footer(self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(FOOTER_BYTES);
        self.page.put(&mut bytes);
        bytes.push(self.depth);
        bytes.extend_from_slice(MAGIC);
        bytes.extend_from_slice(&crc32fast::hash(&bytes).to_le_bytes());
        bytes
    }

    pub(crate) fn of_footer(footer: &[u8]) -> Option<Self> {
        let mut rest = footer;
        let root = Self {
            page: Handle::take(&mut rest)?,
            depth: *rest.first()?,
        };
        ((3..=DEPTH_MAX).contains(&root.depth) && root.footer() == footer).then_some(root)
    }
}

/// The value of an entry of the index.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Child {
    pub(crate) page: Handle,
    pub(crate) filter: Option<Handle>,
}

impl Child {
    pub(crate) fn decode(value: Value<'_>) -> Option<Self> {
        let Value::Inline(mut bytes) = value else {
            return None;
        };
        let page = Handle::take(&mut bytes)?;
        let filter = match bytes {
            [] => None,
            [..] => Some(Handle::take(&mut bytes)?),
        };
        Some(Self { page, filter })
    }
}

/// Builds the tree while the blocks of records are written. Holds one page of each level.
#[derive(Debug)]
pub(crate) struct IndexBuilder {
    grouping: Grouping,
    page_bytes: usize,
    /// The lowest level first.
    levels: Vec<BlockBuilder>,
    /// For the filter of the lowest level's page.
    hashes: Vec<u64>,
}

impl IndexBuilder {
    pub(crate) fn new(options: &StateOptions) -> Self {
        Self {
            grouping: options.grouping,
            page_bytes: options.page_bytes,
            levels: vec![BlockBuilder::default(), BlockBuilder::default()],
            hashes: Vec::new(),
        }
    }

    /// Notes a record of the next block.
    pub(crate) fn add_record(&mut self, key: &[u8]) {
        let hash = filter_hash(self.grouping, key);
        if self.hashes.last() != Some(&hash) {
            self.hashes.push(hash);
        }
    }

    pub(crate) fn add_block(&mut self, sink: &mut PageSink, first_key: &[u8], page: Handle) {
        let is_full = self.is_full(0) || self.hashes.len() >= self.page_bytes / 4;
        if !(is_full && self.levels[0].records > 0 && planted(Bug::LastBlockNotIndexed)) {
            self.push(0, first_key, &[page]);
        }
        if is_full {
            self.end_page(sink, 0);
        }
    }

    fn is_full(&self, level: usize) -> bool {
        let page = &self.levels[level];
        page.records >= 2 && page.bytes.len() >= self.page_bytes
    }

    fn push(&mut self, level: usize, key: &[u8], handles: &[Handle]) {
        let mut value = Vec::new();
        handles.iter().for_each(|handle| handle.put(&mut value));
        if level == self.levels.len() {
            self.levels.push(BlockBuilder::default());
        }
        self.levels[level].push(key, Value::Inline(&value));
    }

    /// Writes the page of a level, and adds it to the level above.
    fn end_page(&mut self, sink: &mut PageSink, level: usize) {
        let page = std::mem::take(&mut self.levels[level]);
        if page.records == 0 {
            return;
        }
        let mut handles = vec![sink.add(&page.bytes)];
        if level == 0 {
            let skipped = usize::from(planted(Bug::FilterLacksFirstKey));
            handles.push(sink.add_plain(&Filter::encode(&self.hashes[skipped..])));
            self.hashes.clear();
        }
        self.push(level + 1, &page.first_key, &handles);
        if self.is_full(level + 1) {
            self.end_page(sink, level + 1);
        }
    }

    pub(crate) fn finish(mut self, sink: &mut PageSink) -> Root {
        let mut level = 0;
        while level + 1 < self.levels.len() {
            self.end_page(sink, level);
            level += 1;
        }
        Root {
            page: sink.add(&self.levels[level].bytes),
            depth: u8::try_from(level + 2).expect("each level halves the number of pages"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_footer_with_an_index_that_is_one_level_too_deep_is_refused() {
        let page = Handle::take(&mut &[0; FOOTER_BYTES][..]).unwrap();
        let read = |depth| Root::of_footer(&Root { page, depth }.footer()).is_some();
        assert!(read(DEPTH_MAX) && !read(DEPTH_MAX + 1));
    }
}
