//! Compares whole state files with their entries in the manifest.

use super::fault::StateError;
use super::manifest::FileEntry;
use super::page::read_exact;
use super::stored::Stored;
use super::table::Table;
use crate::damage::check_interval;
use crate::disk::{Disk, DiskFile};
use std::path::Path;
use std::sync::Arc;
use tokio::time::Instant;
use xxhash_rust::xxh3::Xxh3;

/// The bytes that one step of a check reads.
pub(crate) const CHECK_STEP_BYTES: u64 = 1 << 20;

/// Opens a file, and compares its length.
pub(crate) fn open_whole(
    disk: &dyn Disk,
    path: &Path,
    entry: &FileEntry,
) -> Result<Arc<dyn DiskFile>, StateError> {
    if !disk
        .exists(path)
        .map_err(StateError::io("look for", path))?
    {
        return Err(StateError::damaged(path, "it is missing"));
    }
    let file = disk.open(path).map_err(StateError::io("open", path))?;
    let len = file.len().map_err(StateError::io("measure", path))?;
    if len != entry.len {
        let what = format!("it has {len} bytes instead of {}", entry.len);
        return Err(StateError::damaged(path, what));
    }
    Ok(file)
}

/// Compares the length and the checksum of a file.
pub(crate) fn check_file(
    disk: &dyn Disk,
    path: &Path,
    entry: &FileEntry,
) -> Result<(), StateError> {
    let mut check = Check::start(open_whole(disk, path, entry)?);
    while check.step(path, entry)? {}
    Ok(())
}

/// Checks a file of the state, and notes the time.
pub(crate) fn check_table(disk: &dyn Disk, table: &Table) -> Result<(), StateError> {
    check_file(disk, &table.path, &table.entry)?;
    *table.checked_at.lock() = Some(Instant::now());
    Ok(())
}

struct Check {
    file: Arc<dyn DiskFile>,
    offset: u64,
    hasher: Box<Xxh3>,
}

impl Check {
    fn start(file: Arc<dyn DiskFile>) -> Self {
        Self {
            file,
            offset: 0,
            hasher: Box::default(),
        }
    }

    /// Reads the next bytes. Returns whether there are more.
    fn step(&mut self, path: &Path, entry: &FileEntry) -> Result<bool, StateError> {
        let count = CHECK_STEP_BYTES.min(entry.len - self.offset);
        let mut bytes = vec![0; usize::try_from(count).unwrap_or(0)];
        read_exact(&*self.file, path, self.offset, &mut bytes)?;
        self.hasher.update(&bytes);
        self.offset += count;
        if self.offset == entry.len && self.hasher.digest128() != entry.checksum {
            return Err(StateError::damaged(path, "its checksum is wrong"));
        }
        Ok(self.offset < entry.len)
    }
}

/// Checks one file after the other, in small steps.
#[derive(Default)]
pub(crate) struct SlowCheck(Option<(Arc<Table>, Check)>);

impl SlowCheck {
    /// Returns false when no file needs a check.
    pub(crate) fn step(&mut self, stored: &Stored) -> Result<bool, StateError> {
        let interval = check_interval(stored.manifest.file_bytes());
        let is_due = |table: &&Arc<Table>| {
            let checked_at = *table.checked_at.lock();
            checked_at.is_none_or(|at| at.elapsed() >= interval)
        };
        let (table, mut check) = match self.0.take() {
            Some(begun) => begun,
            None => {
                let Some(table) = stored.tables().find(is_due) else {
                    return Ok(false);
                };
                let file = open_whole(&*stored.cache.disk, &table.path, &table.entry)?;
                (table.clone(), Check::start(file))
            }
        };
        if check.step(&table.path, &table.entry)? {
            self.0 = Some((table, check));
        } else {
            *table.checked_at.lock() = Some(Instant::now());
        }
        Ok(true)
    }

    /// Releases a file that a merge has replaced, so that it can be removed.
    pub(crate) fn release_replaced(&mut self, stored: &Stored) {
        self.0
            .take_if(|(table, _)| !stored.tables().any(|used| Arc::ptr_eq(used, table)));
    }
}

impl std::fmt::Debug for SlowCheck {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SlowCheck")
    }
}
