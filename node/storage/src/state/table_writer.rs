//! Writes a state file from start to end.
//!
//! A file of format 4 is a row of pages and a footer. The pages are large values, blocks of records,
//! index pages and filters, in the order in which they were completed.

use super::block::{BlockBuilder, Value};
use super::digest::record_hash;
use super::fault::StateError;
use super::manifest::{FileEntry, LayerFile};
use super::options::StateOptions;
use super::page::{Handle, PageSink};
use super::record::{Key, MAX_KEY_BYTES, MAX_VALUE_BYTES};
use super::record_file::{self, FileHeader, FileKind};
use super::table::{MEMORY_OFFSET, MemoryPages};
use super::table_index::IndexBuilder;
use crate::disk::{Disk, DiskFile};
use crate::format::Format;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use steadfast_planted::{Bug, planted};
use xxhash_rust::xxh3::Xxh3;

/// The writer collects this many bytes for one write.
const WRITE_BYTES: usize = 128 << 10;

/// Writes the records of a file, which must come in key order.
pub(crate) struct TableWriter {
    file: Arc<dyn DiskFile>,
    path: PathBuf,
    header: FileHeader,
    options: StateOptions,
    sink: PageSink,
    /// Takes the index of a file of format 3.
    memory: Option<PageSink>,
    hasher: Xxh3,
    block: BlockBuilder,
    index: IndexBuilder,
    last_key: Vec<u8>,
    records: u64,
    record_bytes: u64,
    digest: u128,
}

/// A synced file that is in no manifest yet.
#[derive(Debug)]
pub(crate) struct Written {
    pub(crate) temporary: PathBuf,
    pub(crate) file: LayerFile,
    pub(crate) memory: Option<MemoryPages>,
}

/// Removes a file if it exists.
pub(crate) fn remove_file(disk: &dyn Disk, path: &Path) -> Result<(), StateError> {
    if disk
        .exists(path)
        .map_err(StateError::io("look for", path))?
    {
        disk.remove(path).map_err(StateError::io("remove", path))?;
    }
    Ok(())
}

impl TableWriter {
    /// Creates a file. Replaces a file that a crash has left at this path.
    pub(crate) fn create(
        disk: &dyn Disk,
        path: PathBuf,
        format: Format,
        header: FileHeader,
        options: StateOptions,
    ) -> Result<Self, StateError> {
        remove_file(disk, &path)?;
        let file = disk
            .create(&path)
            .map_err(StateError::io("create", &path))?;
        let mut sink = PageSink::new(0);
        let memory = (format == Format::Three).then(|| {
            sink.buffer = header.encode();
            PageSink::new(MEMORY_OFFSET)
        });
        Ok(Self {
            file,
            path,
            header,
            options,
            sink,
            memory,
            hasher: Xxh3::new(),
            block: BlockBuilder::default(),
            index: IndexBuilder::new(&options),
            last_key: Vec::new(),
            records: 0,
            record_bytes: 0,
            digest: 0,
        })
    }

    /// Returns the bytes of the completed pages.
    pub(crate) fn len(&self) -> u64 {
        self.sink.end()
    }

    pub(crate) fn last_key(&self) -> Option<&[u8]> {
        (self.records > 0).then_some(&self.last_key)
    }

    /// Adds a put, or a tombstone for `None`.
    pub(crate) fn push(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<(), StateError> {
        let Some(value) = value else {
            return self.push_record(key, Value::Deleted);
        };
        assert!(value.len() <= MAX_VALUE_BYTES, "a value fits in a mutation");
        if value.len() < self.options.large_bytes || self.memory.is_some() {
            return self.push_record(key, Value::Inline(value));
        }
        let (page, hash) = (self.sink.add(value), record_hash(key, value));
        self.push_record(key, Value::Large { page, hash })
    }

    /// Adds a large value of another file without compressing it again.
    pub(crate) fn push_page(
        &mut self,
        key: &[u8],
        page: Handle,
        hash: u128,
        stored: &[u8],
    ) -> Result<(), StateError> {
        assert!(self.memory.is_none(), "format 3 has no large values");
        let offset = self.sink.end();
        self.sink.buffer.extend_from_slice(stored);
        let page = Handle { offset, ..page };
        self.push_record(key, Value::Large { page, hash })
    }

    fn push_record(&mut self, key: &[u8], value: Value<'_>) -> Result<(), StateError> {
        let ascends = self.last_key().is_none_or(|last| last < key);
        assert!(ascends, "records of a file are sorted");
        assert!(key.len() <= MAX_KEY_BYTES, "a key has a limit");
        key.clone_into(&mut self.last_key);
        self.records += 1;
        self.record_bytes += value.record_bytes(key);
        self.digest = self.digest.wrapping_add(value.hash(key));
        self.block.push(key, value);
        self.index.add_record(key);
        if self.block.bytes.len() >= self.options.page_bytes {
            self.end_block();
        }
        if self.sink.buffer.len() >= WRITE_BYTES {
            self.write_buffer()?;
        }
        Ok(())
    }

    fn end_block(&mut self) {
        let block = std::mem::take(&mut self.block);
        if block.records == 0 {
            return;
        }
        let (page, index_sink) = match &mut self.memory {
            Some(memory) => (record_file::add_block(&mut self.sink, &block.bytes), memory),
            None => (self.sink.add(&block.bytes), &mut self.sink),
        };
        self.index.add_block(index_sink, &block.first_key, page);
    }

    fn write_buffer(&mut self) -> Result<(), StateError> {
        self.file
            .write_at(self.sink.offset, &self.sink.buffer)
            .map_err(StateError::io("write", &self.path))?;
        self.hasher.update(&self.sink.buffer);
        self.sink.offset = self.sink.end();
        self.sink.buffer.clear();
        Ok(())
    }

    /// Completes and syncs the file. `start` is its place in its layer.
    pub(crate) fn finish(mut self, start: Key) -> Result<Written, StateError> {
        self.end_block();
        let index = std::mem::replace(&mut self.index, IndexBuilder::new(&self.options));
        let (format, memory, footer) = match self.memory.take() {
            Some(sink) => {
                self.write_buffer()?;
                let footer = record_file::footer(self.records, self.hasher.digest128());
                (Format::Three, Some(MemoryPages::of(index, sink)), footer)
            }
            None => (Format::Four, None, index.finish(&mut self.sink).footer()),
        };
        self.sink.buffer.extend_from_slice(&footer);
        self.write_buffer()?;
        if !planted(Bug::DeltaNotSynced) {
            self.file
                .sync_data()
                .map_err(StateError::io("fsync", &self.path))?;
        }
        let (mark, checksum) = (self.header.mark, self.hasher.digest128());
        let kind = match self.header.kind {
            FileKind::Base => "base",
            FileKind::Delta => "delta",
        };
        let entry = FileEntry {
            name: format!("{kind}-{mark:016x}-{checksum:032x}"),
            len: self.sink.offset,
            checksum,
            mark,
        };
        let file = LayerFile {
            entry,
            format,
            start,
            record_bytes: self.record_bytes,
            digest: self.digest,
        };
        Ok(Written {
            temporary: self.path,
            file,
            memory,
        })
    }
}

impl std::fmt::Debug for TableWriter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "TableWriter({})", self.path.display())
    }
}
