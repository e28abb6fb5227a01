//! A backup is a separate directory with the files of the state at a mark, and their manifest.
//!
//! The manifest is written last, by a rename. A directory without a manifest is an unfinished
//! backup.

use super::fault::StateError;
use super::files::{MAX_READ_BYTES, PinnedManifest};
use super::manifest::{MANIFEST_FILE, MAX_BYTES, Manifest};
use super::record_file::read_exact;
use super::staging::{Staging, staged_path};
use crate::disk::Disk;
use crate::format::FORMATS;
use bytes::Bytes;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const MANIFEST_NEW: &str = "MANIFEST.new";
/// The first bytes of the manifest file. The format of the state files and the manifest follow.
const MAGIC: &[u8; 8] = b"SFBACKUP";
const HEADER_BYTES: usize = 12;

/// Writes a backup. The backup is incomplete until [`BackupWriter::finish`] returns.
#[derive(Debug)]
pub struct BackupWriter {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    manifest: Manifest,
    staging: Staging,
}

impl BackupWriter {
    /// Begins a backup of the files in `manifest`. The directory must be new or empty.
    ///
    /// # Errors
    /// [`StateError::Backup`] when the directory is not empty, [`StateError::Staged`] when the
    /// manifest is invalid, and [`StateError::Io`].
    pub fn begin(disk: Arc<dyn Disk>, dir: &Path, manifest: Manifest) -> Result<Self, StateError> {
        disk.create_dir_all(dir)
            .map_err(StateError::io("create", dir))?;
        let there = disk.list(dir).map_err(StateError::io("list", dir))?;
        if let Some(name) = there.first() {
            return Err(StateError::backup(
                dir,
                format!("the directory is not empty: it holds {name}"),
            ));
        }
        let staging = Staging::start(
            disk.clone(),
            dir,
            manifest.clone(),
            &PinnedManifest::nothing(disk.clone()),
            Arc::default(),
        )?;
        Ok(Self {
            disk,
            dir: dir.to_path_buf(),
            manifest,
            staging,
        })
    }

    /// Writes bytes of a file in the manifest, in any order and size.
    ///
    /// # Errors
    /// [`StateError::Staged`] for bytes outside the files of the manifest, and [`StateError::Io`].
    pub fn write(&mut self, name: &str, offset: u64, bytes: &[u8]) -> Result<(), StateError> {
        self.staging.write(name, offset, bytes)
    }

    /// Writes all files, as [`Staging::fill`] does.
    ///
    /// # Errors
    /// Those of [`Staging::fill`].
    pub fn fill(
        &mut self,
        read: impl FnMut(&str, u64) -> Result<Bytes, StateError>,
    ) -> Result<(), StateError> {
        self.staging.fill(read)
    }

    /// Syncs and checks all files, then writes the manifest. The backup is then complete and
    /// durable.
    ///
    /// # Errors
    /// [`StateError::Staged`] when a file is incomplete or does not match the manifest, and
    /// [`StateError::Io`].
    pub fn finish(self) -> Result<(), StateError> {
        let (disk, dir) = (&*self.disk, &self.dir);
        for entry in self.staging.finish()?.moved {
            let from = staged_path(dir, &entry.name);
            disk.rename(&from, &dir.join(&entry.name))
                .map_err(StateError::io("rename", &from))?;
        }
        let new = dir.join(MANIFEST_NEW);
        let file = disk.create(&new).map_err(StateError::io("create", &new))?;
        let mut bytes = MAGIC.to_vec();
        bytes.extend_from_slice(&FORMATS.newest().to_le_bytes());
        bytes.extend_from_slice(&self.manifest.encode());
        file.write_at(0, &bytes)
            .map_err(StateError::io("write", &new))?;
        file.sync_data().map_err(StateError::io("fsync", &new))?;
        disk.sync_dir(dir).map_err(StateError::io("fsync", dir))?;
        disk.rename(&new, &dir.join(MANIFEST_FILE))
            .map_err(StateError::io("rename", &new))?;
        disk.sync_dir(dir).map_err(StateError::io("fsync", dir))
    }
}

/// A finished backup, opened for reading. Its directory is never changed.
#[derive(Debug)]
pub struct Backup {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    manifest: Manifest,
}

impl Backup {
    /// Reads the manifest of a backup.
    ///
    /// # Errors
    /// [`StateError::Backup`] when there is no finished backup or its manifest is damaged, and
    /// [`StateError::Io`].
    pub fn open(disk: Arc<dyn Disk>, dir: &Path) -> Result<Self, StateError> {
        let path = dir.join(MANIFEST_FILE);
        if !disk
            .exists(&path)
            .map_err(StateError::io("look for", &path))?
        {
            let what = format!("it has no {MANIFEST_FILE}: no backup was finished there");
            return Err(StateError::backup(dir, what));
        }
        let file = disk.open(&path).map_err(StateError::io("open", &path))?;
        let len = file.len().map_err(StateError::io("measure", &path))?;
        if len > MAX_BYTES {
            let what = format!("its {MANIFEST_FILE} is too long");
            return Err(StateError::backup(dir, what));
        }
        let mut bytes = vec![0; usize::try_from(len).unwrap_or(0)];
        read_exact(&*file, &path, 0, &mut bytes)?;
        let manifest = decode(&bytes).map_err(|what| StateError::backup(dir, what))?;
        Ok(Self {
            disk,
            dir: dir.to_path_buf(),
            manifest,
        })
    }

    /// Returns the list of the backup's files.
    #[must_use]
    pub fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// Returns up to [`MAX_READ_BYTES`] of a file from `offset` on. Returns fewer only at the end
    /// of the file.
    ///
    /// # Errors
    /// [`StateError::Backup`] when the file is missing, and [`StateError::Io`].
    pub fn read(&self, name: &str, offset: u64) -> Result<Bytes, StateError> {
        let path = self.dir.join(name);
        if !self
            .disk
            .exists(&path)
            .map_err(StateError::io("look for", &path))?
        {
            return Err(StateError::backup(&self.dir, format!("{name} is missing")));
        }
        let file = self
            .disk
            .open(&path)
            .map_err(StateError::io("open", &path))?;
        let mut buffer = vec![0; MAX_READ_BYTES];
        let count = file
            .read_at(offset, &mut buffer)
            .map_err(StateError::io("read", &path))?;
        buffer.truncate(count);
        Ok(buffer.into())
    }

    /// Copies the files that `staging` lacks from this backup.
    ///
    /// # Errors
    /// [`StateError::Backup`] when a file is missing or too short, and [`StateError::Io`]. Only
    /// [`Staging::finish`] checks the contents.
    pub fn fill(&self, staging: &mut Staging) -> Result<(), StateError> {
        let filled = staging.fill(|name, offset| self.read(name, offset));
        filled.map_err(|error| match error {
            StateError::Staged(what) => StateError::backup(&self.dir, what),
            other => other,
        })
    }
}

fn decode(bytes: &[u8]) -> Result<Manifest, String> {
    let damaged = |why: &str| format!("its {MANIFEST_FILE} is damaged: {why}");
    let Some((header, manifest)) = bytes.split_first_chunk::<HEADER_BYTES>() else {
        return Err(damaged("it is too short"));
    };
    let (magic, format) = header.split_at(MAGIC.len());
    if magic != MAGIC {
        return Err(damaged("it does not begin as it should"));
    }
    let little_endian = format.iter().rev();
    let found = little_endian.fold(0, |number, byte| number << 8 | u32::from(*byte));
    if !FORMATS.opens(found) {
        return Err(FORMATS.refusal(found));
    }
    Manifest::decode(manifest).map_err(|error| damaged(&error.to_string()))
}
