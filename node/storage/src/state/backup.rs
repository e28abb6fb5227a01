//! A backup is a separate directory with the files of the state at a mark, and their manifest.
//!
//! The manifest is written last, by a rename. A directory without a manifest is an unfinished
//! backup. An update adds files, replaces the manifest, and only then removes the files of the
//! earlier backup.

use super::fault::StateError;
use super::file_check::check_file;
use super::files::MAX_READ_BYTES;
use super::manifest::{FileEntry, MANIFEST_FILE, MAX_BYTES, Manifest};
use super::manifest_file::replace;
use super::page::read_exact;
use super::staging::{STAGED_SUFFIX, Staging, staged_path};
use crate::disk::{Disk, DiskLock};
use crate::format::Format;
use bytes::Bytes;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const MANIFEST_NEW: &str = "MANIFEST.new";
/// The writer locks this file. It is never removed, because two writers could then lock two files.
const LOCK_FILE: &str = "BACKUP.lock";
/// The first bytes of the manifest file. The format of the state files and the manifest follow.
const MAGIC: &[u8; 8] = b"SFBACKUP";
const HEADER_BYTES: usize = 12;

/// A locked directory that may hold an earlier backup, finished or not.
#[derive(Debug)]
pub struct BackupFolder {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    earlier: Option<Manifest>,
    /// The files of the earlier backup that match their checksums.
    sound: BTreeMap<String, FileEntry>,
    _lock: Box<dyn DiskLock>,
}

impl BackupFolder {
    fn lock(disk: Arc<dyn Disk>, dir: &Path) -> Result<Self, StateError> {
        let path = dir.join(LOCK_FILE);
        let lock = match disk.lock(&path) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                return Err(StateError::backup(dir, "another backup is writing to it"));
            }
            locked => locked.map_err(StateError::io("lock", &path))?,
        };
        Ok(Self {
            earlier: finished(&disk, dir)?,
            disk,
            dir: dir.to_path_buf(),
            sound: BTreeMap::new(),
            _lock: lock,
        })
    }

    /// Returns the manifest of the finished backup in the directory, if there is one.
    #[must_use]
    pub fn earlier(&self) -> Option<&Manifest> {
        self.earlier.as_ref()
    }

    /// Returns the names of the files that need no whole transfer, and the bytes that are here.
    /// These are the longest [`BackupWriter::MAX_HELD_FILES`] files.
    ///
    /// Checks each file of the finished backup, and passes its length to `checked`. The bytes of an
    /// interrupted backup are checked by [`BackupWriter::finish`].
    ///
    /// # Errors
    /// [`StateError::Io`].
    pub fn held(
        &mut self,
        mut checked: impl FnMut(u64),
    ) -> Result<BTreeMap<String, u64>, StateError> {
        let (disk, dir) = (&*self.disk, &self.dir);
        // A killed writer may have left a manifest that is not durable yet.
        disk.sync_dir(dir).map_err(StateError::io("fsync", dir))?;
        let listed = || self.earlier.iter().flat_map(Manifest::files);
        for name in unlisted(disk, dir, listed())? {
            let from = dir.join(&name);
            disk.rename(&from, &staged_path(dir, &name))
                .map_err(StateError::io("rename", &from))?;
        }
        let mut held = BTreeMap::new();
        for name in list(disk, dir)? {
            if let Some(name) = name.strip_suffix(STAGED_SUFFIX) {
                let path = staged_path(dir, name);
                let len = disk.open(&path).and_then(|file| file.len());
                let len = len.map_err(StateError::io("measure", &path))?;
                held.insert(name.to_owned(), len);
            }
        }
        for entry in listed() {
            if check_file(disk, &dir.join(&entry.name), entry).is_ok() {
                held.insert(entry.name.clone(), entry.len);
                self.sound.insert(entry.name.clone(), entry.clone());
            } else {
                tracing::warn!(file = entry.name, "a file of the earlier backup is damaged");
            }
            checked(entry.len);
        }
        let mut held: Vec<_> = held.into_iter().collect();
        held.sort_by_key(|(_, len)| Reverse(*len));
        held.truncate(BackupWriter::MAX_HELD_FILES);
        Ok(held.into_iter().collect())
    }

    /// Begins a backup of the files in `manifest`. It reuses what [`BackupFolder::held`] has found.
    ///
    /// # Errors
    /// [`StateError::Staged`] when the manifest is invalid, and [`StateError::Io`].
    pub fn begin(mut self, manifest: Manifest) -> Result<BackupWriter, StateError> {
        let is_sound = |entry: &&FileEntry| self.sound.get(&entry.name) == Some(*entry);
        let present: Vec<FileEntry> = manifest.files().filter(is_sound).cloned().collect();
        let (disk, nothing) = (self.disk.clone(), Arc::new(()));
        let staging = Staging::start(disk, &self.dir, manifest.clone(), &present, nothing)?;
        let named = |entry: FileEntry| (entry.name.clone(), entry);
        self.sound = present.into_iter().map(named).collect();
        Ok(BackupWriter {
            folder: self,
            manifest,
            staging,
        })
    }
}

/// Writes a backup. The backup is incomplete until [`BackupWriter::finish`] returns.
#[derive(Debug)]
pub struct BackupWriter {
    folder: BackupFolder,
    manifest: Manifest,
    staging: Staging,
}

impl BackupWriter {
    /// Limits the files that an update announces, so that its request stays near one megabyte.
    pub const MAX_HELD_FILES: usize = 10_000;

    /// Begins a backup of the files in `manifest`. The directory must be new or empty.
    ///
    /// # Errors
    /// [`StateError::Backup`] when the directory is not empty, [`StateError::Staged`] when the
    /// manifest is invalid, and [`StateError::Io`].
    pub fn begin(disk: Arc<dyn Disk>, dir: &Path, manifest: Manifest) -> Result<Self, StateError> {
        disk.create_dir_all(dir)
            .map_err(StateError::io("create", dir))?;
        if let Some(name) = list(&*disk, dir)?.first() {
            let what = format!("the directory is not empty: it holds {name}");
            return Err(StateError::backup(dir, what));
        }
        BackupFolder::lock(disk, dir)?.begin(manifest)
    }

    /// Locks a directory for an update. It must be new, empty, or hold an earlier backup. The
    /// caller checks that this backup is of the same cluster.
    ///
    /// # Errors
    /// [`StateError::Backup`] when the directory holds something else or has another writer, and
    /// [`StateError::Io`].
    pub fn update(disk: Arc<dyn Disk>, dir: &Path) -> Result<BackupFolder, StateError> {
        disk.create_dir_all(dir)
            .map_err(StateError::io("create", dir))?;
        let names = list(&*disk, dir)?;
        let is_own = |name: &String| {
            name == LOCK_FILE || is_state_file(name.strip_suffix(STAGED_SUFFIX).unwrap_or(name))
        };
        // This also refuses the state directory of a node, before the lock file is created.
        let is_backup = finished(&disk, dir)?.is_some() || names.iter().any(is_own);
        if let (false, Some(name)) = (is_backup, names.first()) {
            let what = format!("it holds no backup, but other files, such as {name}");
            return Err(StateError::backup(dir, what));
        }
        // The staging would remove such a file.
        let is_at_risk = |name: &&String| name.ends_with(STAGED_SUFFIX) && !is_own(name);
        if let Some(name) = names.iter().find(is_at_risk) {
            let what = format!("{name} is not a file of a backup; move it away");
            return Err(StateError::backup(dir, what));
        }
        BackupFolder::lock(disk, dir)
    }

    /// Returns the bytes that are still missing.
    #[must_use]
    pub fn missing_bytes(&self) -> u64 {
        let rest = |file: &FileEntry| file.len.saturating_sub(self.staging.received(&file.name));
        self.staging.missing().iter().map(rest).sum()
    }

    /// Writes bytes of a file in the manifest, in any order and size. Ignores the bytes of a reused
    /// file, because an older node sends all files.
    ///
    /// # Errors
    /// [`StateError::Staged`] for bytes outside the files of the manifest, and [`StateError::Io`].
    pub fn write(&mut self, name: &str, offset: u64, bytes: &[u8]) -> Result<(), StateError> {
        if self.folder.sound.contains_key(name) {
            return Ok(());
        }
        self.staging.write(name, offset, bytes)
    }

    /// Writes all missing files, as [`Staging::fill`] does.
    ///
    /// # Errors
    /// Those of [`Staging::fill`].
    pub fn fill(
        &mut self,
        read: impl FnMut(&str, u64) -> Result<Bytes, StateError>,
    ) -> Result<(), StateError> {
        self.staging.fill(read)
    }

    /// Syncs and checks all new files, then writes the manifest. The backup is then complete and
    /// durable. Returns the directory, which is still locked.
    ///
    /// # Errors
    /// [`StateError::Staged`] when a file is incomplete or does not match the manifest; the next
    /// update fetches it again. Also [`StateError::Io`].
    pub fn finish(self) -> Result<BackupFolder, StateError> {
        let mut folder = self.folder;
        let (disk, dir) = (&*folder.disk, &folder.dir);
        self.staging.finish()?.rename(disk, dir)?;
        save(disk, dir, &self.manifest)?;
        for name in unlisted(disk, dir, self.manifest.files())? {
            let path = dir.join(name);
            disk.remove(&path)
                .map_err(StateError::io("remove", &path))?;
        }
        folder.earlier = Some(self.manifest);
        Ok(folder)
    }
}

fn list(disk: &dyn Disk, dir: &Path) -> Result<Vec<String>, StateError> {
    disk.list(dir).map_err(StateError::io("list", dir))
}

/// Returns whether a name has the form `KIND-NUMBER-CHECKSUM`, which no person would choose.
fn is_state_file(name: &str) -> bool {
    let numbers = name.strip_prefix("base-").or(name.strip_prefix("delta-"));
    numbers.is_some_and(|numbers| {
        numbers.chars().all(|c| c.is_ascii_hexdigit() || c == '-')
            && numbers.split('-').any(|number| number.len() == 32)
    })
}

/// Returns the names of the state files in a directory that are not among `listed`.
fn unlisted<'a>(
    disk: &dyn Disk,
    dir: &Path,
    listed: impl Iterator<Item = &'a FileEntry>,
) -> Result<Vec<String>, StateError> {
    let listed: BTreeSet<&str> = listed.map(|entry| entry.name.as_str()).collect();
    let mut names = list(disk, dir)?;
    names.retain(|name| is_state_file(name) && !listed.contains(name.as_str()));
    Ok(names)
}

/// Returns the manifest of the finished backup in a directory, if there is one.
fn finished(disk: &Arc<dyn Disk>, dir: &Path) -> Result<Option<Manifest>, StateError> {
    let path = dir.join(MANIFEST_FILE);
    let exists = disk.exists(&path);
    if !exists.map_err(StateError::io("look for", &path))? {
        return Ok(None);
    }
    Ok(Some(Backup::open(disk.clone(), dir)?.manifest))
}

fn save(disk: &dyn Disk, dir: &Path, manifest: &Manifest) -> Result<(), StateError> {
    let format = manifest.format.number().to_le_bytes();
    let bytes = [&MAGIC[..], &format, &manifest.encode()].concat();
    replace(disk, dir, MANIFEST_NEW, &bytes)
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

    /// Compares the length and the checksum of each file with the manifest. Passes each length to
    /// `checked`.
    ///
    /// # Errors
    /// The first file that is missing or damaged.
    pub fn verify(&self, mut checked: impl FnMut(u64)) -> Result<(), StateError> {
        self.manifest.files().try_for_each(|entry| {
            let sound = check_file(&*self.disk, &self.dir.join(&entry.name), entry);
            sound.map(|()| checked(entry.len))
        })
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

    /// Copies the files that `staging` lacks from this backup. Passes the length of each copied
    /// part to `copied`.
    ///
    /// # Errors
    /// [`StateError::Backup`] when a file is missing or too short, and [`StateError::Io`]. Only
    /// [`Staging::finish`] checks the contents.
    pub fn fill(
        &self,
        staging: &mut Staging,
        mut copied: impl FnMut(u64),
    ) -> Result<(), StateError> {
        let filled = staging.fill(|name, offset| {
            let bytes = self.read(name, offset)?;
            copied(bytes.len() as u64);
            Ok(bytes)
        });
        filled.map_err(|error| match error {
            StateError::Staged(what) => StateError::backup(&self.dir, what),
            other => other,
        })
    }
}

fn decode(bytes: &[u8]) -> Result<Manifest, String> {
    let damaged = |why: &str| {
        format!("its {MANIFEST_FILE} is damaged, or of no backup: {why}; use another folder")
    };
    let Some((header, manifest)) = bytes.split_first_chunk::<HEADER_BYTES>() else {
        return Err(damaged("it is too short"));
    };
    let (magic, format) = header.split_at(MAGIC.len());
    if magic != MAGIC {
        return Err(damaged("it does not begin as it should"));
    }
    let little_endian = format.iter().rev();
    let found = little_endian.fold(0, |number, byte| number << 8 | u32::from(*byte));
    let format = Format::of(found).ok_or_else(|| Format::refusal(found))?;
    let manifest = Manifest::decode_after::<()>(manifest).map_err(|why| damaged(&why))?;
    if manifest.format != format {
        return Err(damaged("its header names another format"));
    }
    Ok(manifest)
}
