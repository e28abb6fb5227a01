//! Cuts state files into objects. The name of a file contains its checksum, so two writers of one
//! chunk write the same bytes.

use std::collections::BTreeMap;
use std::time::SystemTime;
use steadfast_objects::Listed;
use steadfast_storage::state::FileEntry;

pub(super) const FOLDER: &str = "files";
/// Part of the format. A broken transfer repeats only the chunks that were on their way.
pub(super) const CHUNK_BYTES: u64 = 4 << 20;
/// Limits the chunks that are on their way, and so the memory of a transfer.
pub(super) const TRANSFERS_MAX: usize = 4;

/// A part of a file. Its name has the file's length, so a list shows whether the file is complete.
#[derive(Debug, Clone)]
pub(super) struct Chunk {
    pub(super) file: String,
    file_len: u64,
    pub(super) offset: u64,
}

impl Chunk {
    /// Returns the chunk that holds a byte of a file.
    pub(super) fn at(file: &FileEntry, offset: u64) -> Self {
        Self {
            file: file.name.clone(),
            file_len: file.len,
            offset: offset - offset % CHUNK_BYTES,
        }
    }

    pub(super) fn all_of(file: &FileEntry) -> Vec<Self> {
        let numbers = 0..file.len.div_ceil(CHUNK_BYTES);
        numbers
            .map(|number| Self::at(file, number * CHUNK_BYTES))
            .collect()
    }

    pub(super) fn object(&self) -> String {
        let number = self.offset / CHUNK_BYTES;
        format!("{FOLDER}/{}.{}.{number:06}", self.file, self.file_len)
    }

    pub(super) fn parse(object: &str) -> Option<Self> {
        let mut parts = object.strip_prefix(FOLDER)?.strip_prefix('/')?.split('.');
        let chunk = Self {
            file: parts.next()?.to_owned(),
            file_len: parts.next()?.parse().ok()?,
            offset: parts
                .next()?
                .parse::<u64>()
                .ok()?
                .checked_mul(CHUNK_BYTES)?,
        };
        (chunk.offset < chunk.file_len && chunk.object() == object).then_some(chunk)
    }

    pub(super) fn bytes(&self) -> u64 {
        CHUNK_BYTES.min(self.file_len - self.offset)
    }

    pub(super) fn is_last(&self) -> bool {
        self.offset + self.bytes() == self.file_len
    }
}

/// What the store has of one file.
#[derive(Debug, Clone, Copy)]
pub(super) struct Present {
    /// The bytes before the first chunk that is missing or has a wrong length.
    pub(super) bytes: u64,
    pub(super) file_len: u64,
    pub(super) written_at: SystemTime,
}

/// The files in a store, by their names.
#[derive(Debug)]
pub(super) struct Files(pub(super) BTreeMap<String, Present>);

impl Files {
    /// Takes the list of [`FOLDER`], in order.
    pub(super) fn of(objects: &[Listed]) -> Self {
        let mut files = BTreeMap::new();
        for object in objects {
            let Some(chunk) = Chunk::parse(&object.name) else {
                continue;
            };
            let file = files.entry(chunk.file.clone()).or_insert(Present {
                bytes: 0,
                file_len: chunk.file_len,
                written_at: object.written_at,
            });
            if (file.bytes, file.file_len) == (chunk.offset, chunk.file_len)
                && object.bytes == chunk.bytes()
            {
                file.bytes += object.bytes;
            }
        }
        Self(files)
    }

    pub(super) fn missing_bytes(&self, file: &FileEntry) -> u64 {
        let present = self.0.get(&file.name);
        let present = present.filter(|present| present.file_len == file.len);
        file.len - present.map_or(0, |present| present.bytes)
    }
}
