//! The segment file that the log writes to.

use super::LogFault;
use super::record::{Encoder, HEADER_BYTES, Kind, MAX_START_BYTES, Start};
use crate::codec;
use crate::disk::{Disk, DiskFile};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use steadfast_planted::{Bug, planted};

/// The first bytes of every segment file.
pub(super) const MAGIC: &[u8; 8] = b"SFLOG\0\0\x01";
/// One write of zeros. Linux caches a write as one piece, and each later append to that piece makes
/// all of it dirty again.
static ZEROS: [u8; 32 << 10] = [0; 32 << 10];

/// Returns the path of a segment.
pub(super) fn path(dir: &Path, number: u32) -> PathBuf {
    dir.join(format!("{number:010}.log"))
}

/// Returns the segment number in a file name, or `None` for other files.
pub(super) fn number(name: &str) -> Option<u32> {
    let digits = name
        .strip_suffix(".log")
        .filter(|digits| digits.len() == 10)?;
    digits.parse().ok()
}

/// The newest segment.
#[derive(Debug)]
pub(super) struct Head {
    pub(super) number: u32,
    pub(super) path: PathBuf,
    pub(super) file: Arc<dyn DiskFile>,
    /// Offset at which the first record ends, or 0 when an earlier process created the segment. The
    /// segment holds more records when `end` is greater.
    pub(super) start_end: u64,
    /// Offset of the next record.
    pub(super) end: u64,
    /// Offset up to which the segment is durable.
    pub(super) synced: u64,
    /// Durable length of the file. The bytes from `end` on are zeros, at least as many as a header
    /// has.
    pub(super) allocated: u64,
    /// The greatest index of the entries in this segment.
    pub(super) max_index: Option<u64>,
    pub(super) extend_bytes: u64,
}

impl Head {
    /// Creates a segment with its first record. The file and its name are durable when this
    /// returns.
    pub(super) fn create(
        disk: &dyn Disk,
        dir: &Path,
        start: &Start,
        extend_bytes: u64,
    ) -> Result<Head, LogFault> {
        let number = start.segment;
        let path = path(dir, number);
        let file = disk.create(&path).map_err(LogFault::io("create", &path))?;
        let mut head = Head {
            number,
            path,
            file,
            start_end: 0,
            end: 0,
            synced: 0,
            allocated: 0,
            max_index: None,
            extend_bytes,
        };
        let mut buffer = MAGIC.to_vec();
        let start = codec::encode(start, MAX_START_BYTES).expect("the vote in a start is bounded");
        Encoder {
            buffer: &mut buffer,
            segment: number,
            base: 0,
            synced: 0,
        }
        .put(Kind::Start, [&start, &[]]);
        head.write(&buffer)?;
        head.start_end = head.end;
        head.sync()?;
        disk.sync_dir(dir)
            .map_err(LogFault::io("sync the directory of", &head.path))?;
        Ok(head)
    }

    /// Appends bytes.
    pub(super) fn write(&mut self, buffer: &[u8]) -> Result<(), LogFault> {
        let end = self.end + buffer.len() as u64;
        self.extend(end + HEADER_BYTES as u64)?;
        self.file
            .write_at(self.end, buffer)
            .map_err(LogFault::io("write", &self.path))?;
        self.end = end;
        Ok(())
    }

    /// Extends the file with zeros, in steps of `extend_bytes`. The zeros are durable before
    /// records replace them, so later syncs need not write the file's length. Recovery can also
    /// detect a truncated file, because zeros must follow the records.
    fn extend(&mut self, length: u64) -> Result<(), LogFault> {
        if length <= self.allocated {
            return Ok(());
        }
        let steps = (length - self.allocated).div_ceil(self.extend_bytes);
        let end = self.allocated + steps * self.extend_bytes;
        while self.allocated < end {
            let rest = usize::try_from(end - self.allocated).unwrap_or(usize::MAX);
            let zeros = &ZEROS[..rest.min(ZEROS.len())];
            self.file
                .write_at(self.allocated, zeros)
                .map_err(LogFault::io("write", &self.path))?;
            self.allocated += zeros.len() as u64;
        }
        self.sync()
    }

    /// Ends the segment with a record that says that the next segment is durable. Recovery then
    /// notices if the next segment is missing.
    pub(super) fn seal(self) -> Result<(), LogFault> {
        let mut buffer = Vec::new();
        Encoder {
            buffer: &mut buffer,
            segment: self.number,
            base: self.end,
            synced: self.synced,
        }
        .put(Kind::Next, [&[], &[]]);
        assert!(
            self.end + buffer.len() as u64 <= self.allocated,
            "no room was left"
        );
        self.file
            .write_at(self.end, &buffer)
            .and_then(|()| self.file.sync_data())
            .map_err(LogFault::io("end", &self.path))
    }

    pub(super) fn sync(&mut self) -> Result<(), LogFault> {
        let synced = self.file.sync_data();
        if !planted(Bug::FailedFsyncIgnored) {
            synced.map_err(LogFault::io("sync", &self.path))?;
        }
        self.synced = self.end;
        Ok(())
    }
}

pub(super) fn read_all(file: &dyn DiskFile) -> io::Result<Vec<u8>> {
    let len = usize::try_from(file.len()?).map_err(io::Error::other)?;
    let mut bytes = vec![0; len];
    let read = file.read_at(0, &mut bytes)?;
    bytes.truncate(read);
    Ok(bytes)
}
