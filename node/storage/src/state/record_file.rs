//! State files of format 3, which the programs of all releases read. They have no index, so this
//! program builds one in memory.
//!
//! Layout: a header, blocks and a footer. The header has 64 bytes: magic, kind, mark, position,
//! crc32. A block has its length, a crc32 and its records. The footer has a length of `u32::MAX`,
//! the number of records, the xxh3-128 of all bytes before the footer, and a crc32. All numbers are
//! little-endian.

use super::block::{Block, Value};
use super::fault::StateError;
use super::manifest::FileEntry;
use super::options::StateOptions;
use super::page::{Handle, MAX_PAGE_BYTES, PageSink, read_exact};
use super::table::{MEMORY_OFFSET, MemoryPages};
use super::table_index::IndexBuilder;
use crate::Position;
use crate::disk::DiskFile;
use bytes::{Buf, BufMut};
use std::path::Path;
use xxhash_rust::xxh3::Xxh3;

const MAGIC: &[u8; 8] = b"SFSTATE1";
const HEADER_BYTES: usize = 64;
const FOOTER_BYTES: usize = 32;
const FRAME_BYTES: usize = 8;

/// The contents of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileKind {
    /// Records of the whole state at a mark.
    Base,
    /// Changes since an earlier mark.
    Delta,
}

/// Describes a new file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FileHeader {
    pub(crate) kind: FileKind,
    pub(crate) mark: u64,
    pub(crate) position: Position,
}

impl FileHeader {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(HEADER_BYTES);
        bytes.extend_from_slice(MAGIC);
        bytes.push(match self.kind {
            FileKind::Base => 1,
            FileKind::Delta => 2,
        });
        bytes.resize(16, 0);
        for number in [
            self.mark,
            self.position.term,
            self.position.leader,
            self.position.index,
        ] {
            bytes.extend_from_slice(&number.to_le_bytes());
        }
        bytes.resize(HEADER_BYTES - 4, 0);
        let crc = crc32fast::hash(&bytes);
        bytes.extend_from_slice(&crc.to_le_bytes());
        bytes
    }
}

/// Adds a block after its length and checksum.
pub(crate) fn add_block(sink: &mut PageSink, block: &[u8]) -> Handle {
    let handle = Handle::of_plain(sink.end() + FRAME_BYTES as u64, block);
    sink.buffer.put_u32_le(handle.len);
    sink.buffer.put_u32_le(handle.crc);
    sink.buffer.put_slice(block);
    handle
}

pub(crate) fn footer(records: u64, hash_before: u128) -> Vec<u8> {
    let mut bytes = u32::MAX.to_le_bytes().to_vec();
    bytes.put_u64_le(records);
    bytes.put_u128_le(hash_before);
    bytes.put_u32_le(crc32fast::hash(&bytes));
    bytes
}

/// Reads and checks a whole file in limited memory. Returns its index and the bytes of its records.
pub(crate) fn build_index(
    file: &dyn DiskFile,
    path: &Path,
    entry: &FileEntry,
    options: &StateOptions,
) -> Result<(MemoryPages, u64), StateError> {
    let damaged = |what: &str| StateError::damaged(path, what);
    let mut reader = Reader {
        file,
        path,
        offset: 0,
        end: entry.len,
        hasher: Xxh3::new(),
    };
    if !reader.take(HEADER_BYTES)?.starts_with(MAGIC) {
        return Err(damaged("its header is wrong"));
    }
    let (mut index, mut sink) = (IndexBuilder::new(options), PageSink::new(MEMORY_OFFSET));
    let (mut last_key, mut record_bytes): (Option<Vec<u8>>, u64) = (None, 0);
    while entry.len - reader.offset > FOOTER_BYTES as u64 {
        let length = reader.take(FRAME_BYTES)?.as_slice().get_u32_le() as usize;
        if !(1..=MAX_PAGE_BYTES).contains(&length) {
            return Err(damaged("a block is empty or too long"));
        }
        let (offset, bytes) = (reader.offset, reader.take(length)?);
        let handle = Handle::of_plain(offset, &bytes);
        let block = Block::decode(bytes.into()).map_err(damaged)?;
        let before = last_key.replace(block.key(block.len() - 1).to_vec());
        if before.is_some_and(|before| &before[..] >= block.key(0)) {
            return Err(damaged("its keys do not ascend"));
        }
        for at in 0..block.len() {
            let (key, value) = (block.key(at), block.value(at));
            if let Value::Large { .. } = value {
                return Err(damaged("a record has an unknown tag"));
            }
            record_bytes += value.record_bytes(key);
            index.add_record(key);
        }
        index.add_block(&mut sink, block.key(0), handle);
    }
    // This checksum covers those of the header, the blocks and the footer.
    reader.take(FOOTER_BYTES)?;
    if reader.hasher.digest128() != entry.checksum {
        return Err(damaged("its checksum is wrong"));
    }
    Ok((MemoryPages::of(index, sink), record_bytes))
}

/// Reads a file from start to end, and hashes it.
struct Reader<'a> {
    file: &'a dyn DiskFile,
    path: &'a Path,
    offset: u64,
    end: u64,
    hasher: Xxh3,
}

impl Reader<'_> {
    fn take(&mut self, count: usize) -> Result<Vec<u8>, StateError> {
        if self.end - self.offset < count as u64 {
            return Err(StateError::damaged(self.path, "it is cut"));
        }
        let mut bytes = vec![0; count];
        read_exact(self.file, self.path, self.offset, &mut bytes)?;
        self.offset += count as u64;
        self.hasher.update(&bytes);
        Ok(bytes)
    }
}
