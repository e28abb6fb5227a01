//! Pages: the pieces of a state file that are read and checked alone.
//!
//! The handle of a page has its checksum. So a page from another place does not pass for it.

use super::fault::StateError;
use super::record::{MAX_KEY_BYTES, MAX_VALUE_BYTES};
use crate::damage::is_bad_block;
use crate::disk::DiskFile;
use bytes::{Buf, BufMut, Bytes};
use std::cell::RefCell;
use std::path::Path;
use zstd::bulk::{Compressor, Decompressor};

/// A page ends with the record that fills it, so this is its greatest length.
pub(crate) const MAX_PAGE_BYTES: usize = (64 << 10) + MAX_KEY_BYTES + MAX_VALUE_BYTES + 16;
/// Higher levels take much more time, and save only 2 % of workflows' records.
const ZSTD_LEVEL: i32 = 1;

thread_local! {
    /// A new one asks the processor for its features, which is slow in a virtual machine.
    static DECOMPRESSOR: RefCell<Decompressor<'static>> = RefCell::default();
}

/// The place of a page. The page is compressed if its two lengths differ.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Handle {
    pub(crate) offset: u64,
    pub(crate) len: u32,
    pub(crate) plain_len: u32,
    /// crc32 of the stored bytes.
    pub(crate) crc: u32,
}

impl Handle {
    pub(crate) const BYTES: usize = 20;

    /// Returns the handle of bytes that are stored without compression.
    pub(crate) fn of_plain(offset: u64, bytes: &[u8]) -> Self {
        Self {
            offset,
            len: word(bytes.len()),
            plain_len: word(bytes.len()),
            crc: crc32fast::hash(bytes),
        }
    }

    pub(crate) fn put(self, bytes: &mut Vec<u8>) {
        bytes.put_u64_le(self.offset);
        bytes.put_u32_le(self.len);
        bytes.put_u32_le(self.plain_len);
        bytes.put_u32_le(self.crc);
    }

    /// Removes a handle from the front of the bytes.
    pub(crate) fn take(bytes: &mut &[u8]) -> Option<Self> {
        let handle = Self {
            offset: bytes.try_get_u64_le().ok()?,
            len: bytes.try_get_u32_le().ok()?,
            plain_len: bytes.try_get_u32_le().ok()?,
            crc: bytes.try_get_u32_le().ok()?,
        };
        let is_possible =
            handle.len <= handle.plain_len && handle.plain_len as usize <= MAX_PAGE_BYTES;
        is_possible.then_some(handle)
    }

    /// Returns the contents of the page, given its checked bytes.
    pub(crate) fn unpack(self, stored: Vec<u8>) -> Option<Bytes> {
        if self.len == self.plain_len {
            return Some(stored.into());
        }
        let plain = DECOMPRESSOR
            .with_borrow_mut(|zstd| zstd.decompress(&stored, self.plain_len as usize))
            .ok()?;
        (plain.len() == self.plain_len as usize).then(|| plain.into())
    }
}

/// Compresses pages, and collects them for a file.
pub(crate) struct PageSink {
    /// The bytes that are not written yet.
    pub(crate) buffer: Vec<u8>,
    /// The offset of the buffer in the file.
    pub(crate) offset: u64,
    compressor: Compressor<'static>,
}

impl PageSink {
    pub(crate) fn new(offset: u64) -> Self {
        Self {
            buffer: Vec::new(),
            offset,
            compressor: Compressor::new(ZSTD_LEVEL).expect("zstd knows this level"),
        }
    }

    /// Returns the offset of the next page.
    pub(crate) fn end(&self) -> u64 {
        self.offset + self.buffer.len() as u64
    }

    pub(crate) fn add(&mut self, plain: &[u8]) -> Handle {
        let packed = self.compressor.compress(plain).ok();
        let packed = packed.filter(|packed| packed.len() < plain.len());
        Handle {
            plain_len: word(plain.len()),
            ..self.add_plain(packed.as_deref().unwrap_or(plain))
        }
    }

    /// Adds bytes as they are.
    pub(crate) fn add_plain(&mut self, bytes: &[u8]) -> Handle {
        let handle = Handle::of_plain(self.end(), bytes);
        self.buffer.extend_from_slice(bytes);
        handle
    }
}

impl std::fmt::Debug for PageSink {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "PageSink({})", self.end())
    }
}

pub(crate) fn word(length: usize) -> u32 {
    u32::try_from(length).expect("keys, values and pages are bounded far below 4 GiB")
}

/// Fills the buffer from the file. Fails when the file is too short.
pub(crate) fn read_exact(
    file: &dyn DiskFile,
    path: &Path,
    mut offset: u64,
    mut buffer: &mut [u8],
) -> Result<(), StateError> {
    while !buffer.is_empty() {
        let count = file
            .read_at(offset, buffer)
            .map_err(|error| match is_bad_block(&error) {
                true => StateError::damaged(path, error.to_string()),
                false => StateError::io("read", path)(error),
            })?;
        if count == 0 {
            return Err(StateError::damaged(path, "it is cut"));
        }
        offset += count as u64;
        buffer = &mut buffer[count..];
    }
    Ok(())
}
