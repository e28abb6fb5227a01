//! Merges several sorted state files into a single sorted stream, or into a single file.

use super::digest::record_hash;
use super::fault::StateError;
use super::files::PinnedManifest;
use super::manifest::FileEntry;
use super::merge_plan::MergePlan;
use super::record::{Key, RawChange};
use super::record_file::{FileHeader, FileKind, RecordReader, RecordWriter};
use super::room::Reserve;
use crate::disk::Disk;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// Reads the newest version of each record from several files, in key order.
#[derive(Debug)]
pub(crate) struct NewestRecords {
    /// Oldest file first.
    readers: Vec<RecordReader>,
}

impl NewestRecords {
    /// Opens all files of a manifest except the `skipped` oldest.
    pub(crate) fn open(pinned: &PinnedManifest, skipped: usize) -> Result<Self, StateError> {
        let files = pinned.files().iter().skip(skipped);
        let readers = files.map(|held| RecordReader::open(pinned.disk(), &held.path));
        Ok(Self {
            readers: readers.collect::<Result<_, _>>()?,
        })
    }

    /// Returns the next record. A deleted record has no value.
    pub(crate) fn next(&mut self) -> Result<Option<RawChange>, StateError> {
        let mut first: Option<Key> = None;
        for reader in &mut self.readers {
            if let Some((key, _)) = reader.peek()?
                && first.as_ref().is_none_or(|first| key < first)
            {
                first = Some(key.clone());
            }
        }
        let Some(key) = first else {
            return Ok(None);
        };
        let mut newest = None;
        for reader in &mut self.readers {
            if reader.peek()?.is_some_and(|(found, _)| *found == key) {
                newest = reader.next()?;
            }
        }
        Ok(newest)
    }

    /// Returns the bytes of records read from all files so far.
    pub(crate) fn read_bytes(&self) -> u64 {
        self.readers.iter().map(RecordReader::read_bytes).sum()
    }
}

/// Computes the digest of the state from its files.
pub(crate) fn digest_of(pinned: &PinnedManifest) -> Result<u128, StateError> {
    let mut records = NewestRecords::open(pinned, 0)?;
    let mut digest = 0_u128;
    while let Some((key, value)) = records.next()? {
        digest = digest.wrapping_add(value.map_or(0, |value| record_hash(&key, &value)));
    }
    Ok(digest)
}

/// Merges the newest files of a manifest into a single file. Merging all files creates a base, and
/// merging only some creates a delta.
#[derive(Debug)]
pub(crate) struct FileMerge {
    pinned: PinnedManifest,
    kind: FileKind,
    skipped: usize,
    /// The merge gives up when no more than this space is free.
    pub(crate) reserve: Reserve,
    records: NewestRecords,
    writer: RecordWriter,
    digest: u128,
}

/// A merged file that has its final name, but is not in the manifest yet.
#[derive(Debug)]
pub(crate) struct MergedFile {
    pub(crate) kind: FileKind,
    pub(crate) entry: FileEntry,
    /// The files that the merged file replaces.
    pub(crate) merged: Vec<FileEntry>,
    /// The digest of the state, if the merged file is a base.
    pub(crate) digest: Option<u128>,
}

const TEMPORARY: &str = "merge.tmp";

impl FileMerge {
    /// Begins to merge all files except the `skipped` oldest. Returns `None` before the first mark.
    pub(crate) fn start(
        pinned: PinnedManifest,
        MergePlan { skipped, reserve }: MergePlan,
        dir: &Path,
    ) -> Result<Option<Self>, StateError> {
        let manifest = pinned.manifest();
        let Some(position) = manifest.position else {
            return Ok(None);
        };
        let kind = if skipped == 0 {
            FileKind::Base
        } else {
            FileKind::Delta
        };
        let header = FileHeader {
            kind,
            mark: manifest.mark,
            position,
        };
        let writer = RecordWriter::create(pinned.disk(), dir.join(TEMPORARY), &header)?;
        let records = NewestRecords::open(&pinned, skipped)?;
        Ok(Some(Self {
            pinned,
            kind,
            skipped,
            reserve,
            records,
            writer,
            digest: 0,
        }))
    }

    /// Returns whether an error means that the file of a merge found no room.
    pub(crate) fn found_no_room(error: &StateError) -> bool {
        matches!(error, StateError::Io { path, source, .. } if path.ends_with(TEMPORARY)
            && matches!(source.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded))
    }

    /// Removes the file of an unfinished merge.
    pub(crate) fn remove_file(disk: &dyn Disk, dir: &Path) -> Result<(), StateError> {
        let path = dir.join(TEMPORARY);
        if disk
            .exists(&path)
            .map_err(StateError::io("look for", &path))?
        {
            disk.remove(&path)
                .map_err(StateError::io("remove", &path))?;
        }
        Ok(())
    }

    /// Reads about `bytes` bytes. Returns the number of bytes read, and whether there are more.
    pub(crate) fn step(&mut self, bytes: u64) -> Result<(u64, bool), StateError> {
        let before = self.records.read_bytes();
        loop {
            let Some((key, value)) = self.records.next()? else {
                return Ok((self.records.read_bytes() - before, false));
            };
            if let Some(value) = &value {
                self.digest = self.digest.wrapping_add(record_hash(&key, value));
            }
            // A base needs no tombstones, because there are no older files below it.
            if value.is_some() || self.kind == FileKind::Delta {
                self.writer.push(&key, value.as_deref())?;
            }
            let read = self.records.read_bytes() - before;
            if read >= bytes {
                return Ok((read, true));
            }
        }
    }

    /// Completes the file and gives it its final name.
    pub(crate) fn finish(self, dir: &Path) -> Result<MergedFile, StateError> {
        let manifest = self.pinned.manifest();
        let entry = finish_file(
            self.pinned.disk(),
            self.writer,
            dir,
            self.kind,
            manifest.mark,
        )?;
        let merged = manifest.files().skip(self.skipped).cloned().collect();
        let digest = (self.kind == FileKind::Base).then_some(self.digest);
        Ok(MergedFile {
            kind: self.kind,
            entry,
            merged,
            digest,
        })
    }
}

/// Completes a file and names it after its kind, mark and checksum.
pub(crate) fn finish_file(
    disk: &dyn Disk,
    writer: RecordWriter,
    dir: &Path,
    kind: FileKind,
    mark: u64,
) -> Result<FileEntry, StateError> {
    let temporary: PathBuf = writer.path().to_path_buf();
    let (len, checksum) = writer.finish()?;
    let kind = match kind {
        FileKind::Base => "base",
        FileKind::Delta => "delta",
    };
    let name = format!("{kind}-{mark:016x}-{checksum:032x}");
    disk.rename(&temporary, &dir.join(&name))
        .map_err(StateError::io("rename", &temporary))?;
    Ok(FileEntry {
        name,
        len,
        checksum,
        mark,
    })
}
