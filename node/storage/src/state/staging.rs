//! Receives the state files of another node.
//!
//! Received bytes outlive a broken transfer and a restart. The name of a file contains its checksum,
//! so a later transfer of the same name continues the same file.

use super::fault::StateError;
use super::file_check::check_file;
use super::manifest::{FileEntry, Manifest};
use crate::disk::{Disk, DiskFile};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Suffix of the names of files that are being received.
pub(crate) const STAGED_SUFFIX: &str = ".staged";
/// A node that writes this many marks by itself has caught up without its staged files.
const LEFTOVER_MARKS: u64 = 16;

/// Removes the staged files of a transfer that nobody continues.
#[derive(Debug, Default)]
pub(crate) struct Leftovers {
    claims: Arc<()>,
    /// Marks that this node has written since the last transfer.
    marks: u64,
}

impl Leftovers {
    /// Keeps the staged files while the returned value exists, and for some marks longer.
    pub(crate) fn claim(&mut self) -> Arc<()> {
        self.marks = 0;
        self.claims.clone()
    }

    pub(crate) fn count_mark(&mut self, disk: &dyn Disk, dir: &Path) -> Result<(), StateError> {
        self.marks += u64::from(Arc::strong_count(&self.claims) == 1);
        if self.marks == LEFTOVER_MARKS {
            remove_staged(disk, dir, &[])?;
        }
        Ok(())
    }
}

/// Returns the path of a received file until it is installed.
pub(crate) fn staged_path(dir: &Path, name: &str) -> PathBuf {
    dir.join(format!("{name}{STAGED_SUFFIX}"))
}

/// Removes all staged files except the beginnings of the `wanted` files. Returns their lengths.
pub(crate) fn remove_staged(
    disk: &dyn Disk,
    dir: &Path,
    wanted: &[FileEntry],
) -> Result<BTreeMap<String, u64>, StateError> {
    let mut kept = BTreeMap::new();
    for name in disk.list(dir).map_err(StateError::io("list", dir))? {
        let Some(name) = name.strip_suffix(STAGED_SUFFIX) else {
            continue;
        };
        let path = staged_path(dir, name);
        if let Some(entry) = wanted.iter().find(|entry| entry.name == name) {
            let len = disk.open(&path).and_then(|file| file.len());
            let len = len.map_err(StateError::io("measure", &path))?;
            if len <= entry.len {
                kept.insert(name.to_owned(), len);
                continue;
            }
        }
        disk.remove(&path)
            .map_err(StateError::io("remove", &path))?;
    }
    Ok(kept)
}

/// Receives the files of a manifest that this node lacks. A store can have only one staging at a
/// time, because a new one deletes the staged files that it does not need.
#[derive(Debug)]
pub struct Staging {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    manifest: Manifest,
    missing: Vec<FileEntry>,
    /// The lengths of the staged files.
    received: BTreeMap<String, u64>,
    /// Only the last written file is open, because a manifest may list many.
    open: Option<(String, Arc<dyn DiskFile>)>,
    /// Keeps the files on disk that need no transfer, and the staged ones.
    held: Arc<dyn Debug + Send + Sync>,
}

/// A complete and checked state of another node, ready for
/// [`StateStore::install`](super::StateStore::install).
#[derive(Debug)]
pub struct Staged {
    pub(crate) manifest: Manifest,
    moved: Vec<FileEntry>,
    pub(crate) _held: Arc<dyn Debug + Send + Sync>,
}

impl Staged {
    /// Gives the received files their final names, durably.
    pub(crate) fn rename(&self, disk: &dyn Disk, dir: &Path) -> Result<(), StateError> {
        for entry in &self.moved {
            let from = staged_path(dir, &entry.name);
            disk.rename(&from, &dir.join(&entry.name))
                .map_err(StateError::io("rename", &from))?;
        }
        disk.sync_dir(dir).map_err(StateError::io("fsync", dir))
    }
}

impl Staging {
    pub(crate) fn start(
        disk: Arc<dyn Disk>,
        dir: &Path,
        manifest: Manifest,
        present: &[FileEntry],
        held: Arc<dyn Debug + Send + Sync>,
    ) -> Result<Self, StateError> {
        manifest.check().map_err(StateError::Staged)?;
        let present: BTreeSet<_> = present.iter().map(|file| (&file.name, file.len)).collect();
        let is_missing = |file: &&FileEntry| !present.contains(&(&file.name, file.len));
        let missing: Vec<FileEntry> = manifest.files().filter(is_missing).cloned().collect();
        let received = remove_staged(&*disk, dir, &missing)?;
        Ok(Self {
            disk,
            dir: dir.to_path_buf(),
            manifest,
            missing,
            received,
            open: None,
            held,
        })
    }

    /// Refuses a transfer whose rest needs more than `room` bytes.
    pub(crate) fn check_room(&self, room: u64) -> Result<(), StateError> {
        let rests = self.missing.iter();
        let rests = rests.map(|file| file.len - self.received(&file.name));
        let needed = rests.fold(0, u64::saturating_add);
        if needed > room {
            return Err(StateError::Staged(format!(
                "its files need {needed} more bytes, and the disk has room for {room}; free some \
                 space or enlarge the disk"
            )));
        }
        Ok(())
    }

    /// Returns the files that must be written, with their lengths.
    #[must_use]
    pub fn missing(&self) -> &[FileEntry] {
        &self.missing
    }

    /// Returns the offset at which the transfer of a missing file continues.
    #[must_use]
    pub fn received(&self, name: &str) -> u64 {
        self.received.get(name).copied().unwrap_or(0)
    }

    /// Writes bytes of a missing file, in any order and size.
    ///
    /// # Errors
    /// [`StateError::Staged`] for bytes outside the missing files, and [`StateError::Io`].
    pub fn write(&mut self, name: &str, offset: u64, bytes: &[u8]) -> Result<(), StateError> {
        let Some(entry) = self.missing.iter().find(|entry| entry.name == name) else {
            return Err(StateError::Staged(format!(
                "{name:?} is not a file that is missing"
            )));
        };
        if offset
            .checked_add(bytes.len() as u64)
            .is_none_or(|end| end > entry.len)
        {
            return Err(StateError::Staged(format!(
                "{name} is only {} bytes long",
                entry.len
            )));
        }
        let path = staged_path(&self.dir, name);
        let file = match &self.open {
            Some((open, file)) if open == name => Ok(file.clone()),
            Some(_) | None if self.received.contains_key(name) => self.disk.open(&path),
            Some(_) | None => self.disk.create(&path),
        };
        let file = file.map_err(StateError::io("open", &path))?;
        self.open = Some((name.to_owned(), file.clone()));
        let received = self.received.entry(name.to_owned()).or_default();
        file.write_at(offset, bytes)
            .map_err(StateError::io("write", &path))?;
        *received = (*received).max(offset + bytes.len() as u64);
        Ok(())
    }

    /// Writes all missing files. `read` must return bytes of a file from an offset on, and no bytes
    /// only at the end of the file.
    ///
    /// # Errors
    /// Errors of `read`, [`StateError::Staged`] when a file ends too early, and [`StateError::Io`].
    pub fn fill(
        &mut self,
        mut read: impl FnMut(&str, u64) -> Result<Bytes, StateError>,
    ) -> Result<(), StateError> {
        for entry in self.missing.clone() {
            let mut offset = self.received(&entry.name);
            while offset < entry.len {
                let mut bytes = read(&entry.name, offset)?;
                if bytes.is_empty() {
                    let what = format!("{} ends at {offset} of {}", entry.name, entry.len);
                    return Err(StateError::Staged(what));
                }
                bytes.truncate(usize::try_from(entry.len - offset).unwrap_or(usize::MAX));
                self.write(&entry.name, offset, &bytes)?;
                offset += bytes.len() as u64;
            }
        }
        Ok(())
    }

    /// Syncs and checks all received files. Removes the bad ones, so that they are sent again.
    ///
    /// # Errors
    /// [`StateError::Staged`] when a file is incomplete or does not match the manifest, and
    /// [`StateError::Io`].
    pub fn finish(self) -> Result<Staged, StateError> {
        let mut result = Ok(());
        for entry in &self.missing {
            if !self.received.contains_key(&entry.name) {
                return Err(StateError::Staged(format!(
                    "{} was not received",
                    entry.name
                )));
            }
            let path = staged_path(&self.dir, &entry.name);
            let checked = self.sync_and_check(entry, &path);
            // After a failed sync too, because a second sync would succeed without writing.
            if checked.is_err() {
                self.disk
                    .remove(&path)
                    .map_err(StateError::io("remove", &path))?;
            }
            result = result.and(checked);
        }
        result?;
        self.disk
            .sync_dir(&self.dir)
            .map_err(StateError::io("fsync", &self.dir))?;
        Ok(Staged {
            manifest: self.manifest,
            moved: self.missing,
            _held: self.held,
        })
    }

    fn sync_and_check(&self, entry: &FileEntry, path: &Path) -> Result<(), StateError> {
        let synced = self.disk.open(path).and_then(|file| file.sync_data());
        synced.map_err(StateError::io("fsync", path))?;
        match check_file(&*self.disk, path, entry) {
            Err(StateError::Damaged { what, .. }) => {
                Err(StateError::Staged(format!("{}: {what}", entry.name)))
            }
            checked => checked,
        }
    }
}
