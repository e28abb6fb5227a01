//! The random-access index of the state on disk, based on sled. Only this module uses sled.
//!
//! An index is used again only after it was closed cleanly. Then its files are synced, and a marker
//! file says so until the next opening. After a kill, the index is deleted and rebuilt from the
//! state files. That is necessary because sled's `flush` is not durable, and an interrupted
//! database may open with wrong contents. An open index holds a lock on its marker.

use super::fault::IndexError;
use super::index::{Index, IndexChange, IndexFactory};
use crate::disk::{Disk, RealDisk};
use bytes::Bytes;
use parking_lot::RwLock;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read, Seek, Write};
use std::ops::Bound;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const MARKER: &str = "life";
const DATABASE: &str = "sled";
/// The file that sled locks while its threads run.
const SLED_LOCK: &str = "db";
/// Text in the marker of an index that was closed cleanly.
const CLEAN: &str = "clean";
/// Text in the marker of an index that is open, or was open when the node was killed.
const OPEN: &str = "open";
/// Limits how long `open` waits for another holder of the index. Closing an index takes time to
/// sync its files.
const LOCK_WAIT: Duration = Duration::from_secs(10);
/// Limits the wait for sled's threads. They finish their jobs after the last handle is dropped, and
/// hold sled's lock until then.
const THREADS_WAIT: Duration = Duration::from_secs(2);
const LOCK_RETRY: Duration = Duration::from_millis(5);
/// The writer waits for sled's disk writes after this many bytes.
///
/// sled queues its writes for seven threads, without a limit. It can wait for a queued truncation
/// while it holds a lock that each write needs. With seven writes in front of the truncation, that
/// is a deadlock. A write has up to 512 KiB, but each of sled's own batches adds two more writes. So
/// this index does not use them.
const UNFLUSHED_BYTES_MAX: usize = 384 * 1024;
/// Counts for each change, because sled also rewrites the records near it.
const CHANGE_BYTES: usize = 512;

/// Opens sled databases on the real file system.
#[derive(Debug, Clone)]
pub struct SledIndexFactory {
    cache_bytes: u64,
    lock_wait: Duration,
}

impl SledIndexFactory {
    /// Creates a factory that gives each open index a cache of `cache_bytes`.
    #[must_use]
    pub fn new(cache_bytes: u64) -> Self {
        Self {
            cache_bytes,
            lock_wait: LOCK_WAIT,
        }
    }

    /// Sets how long `open` waits for another holder of the index. The default is 10 s.
    #[must_use]
    pub fn with_lock_wait(mut self, lock_wait: Duration) -> Self {
        self.lock_wait = lock_wait;
        self
    }

    /// Opens or creates the database. The error text says why the database cannot be used.
    fn open_database(&self, dir: &Path) -> Result<sled::Db, String> {
        let config = sled::Config::new()
            .path(dir.join(DATABASE))
            .cache_capacity(self.cache_bytes)
            .flush_every_ms(Some(500));
        // A damaged database can panic inside open.
        catch_unwind(AssertUnwindSafe(|| config.open()))
            .map_err(|_| "opening it panicked".to_owned())?
            .map_err(|error| error.to_string())
    }
}

impl IndexFactory for SledIndexFactory {
    fn open(&self, dir: &Path) -> Result<Arc<dyn Index>, IndexError> {
        fs::create_dir_all(dir).map_err(store("make the index"))?;
        let mut marker = Marker::lock(dir, self.lock_wait)?;
        let is_clean = marker.is(CLEAN).map_err(store("read the marker"))?;
        marker
            .set(OPEN)
            .map_err(store("mark the index as in use"))?;
        let kept = is_clean.then(|| self.open_database(dir)).transpose();
        let kept = kept.unwrap_or_else(|error| {
            tracing::warn!(%error, "the index does not open: it is rebuilt from the state files");
            None
        });
        let database = match kept {
            Some(database) => database,
            None => {
                self.discard(&dir.join(DATABASE))?;
                self.open_database(dir).map_err(IndexError::Store)?
            }
        };
        let closed = CloseGuard {
            dir: dir.to_path_buf(),
            marker,
            broken: AtomicBool::new(false),
        };
        Ok(Arc::new(SledIndex {
            database,
            unflushed_bytes: RwLock::new(0),
            closed,
        }))
    }

    fn discard(&self, dir: &Path) -> Result<(), IndexError> {
        let removed = RealDisk.remove_dir_all(dir);
        removed.map_err(store("remove the index"))
    }
}

/// The locked file that says whether an index was closed cleanly.
#[derive(Debug)]
struct Marker(File);

impl Marker {
    fn lock(dir: &Path, wait: Duration) -> Result<Marker, IndexError> {
        let mut options = OpenOptions::new();
        let file = options
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(dir.join(MARKER))
            .and_then(|file| File::open(dir)?.sync_all().map(|()| file))
            .map_err(store("open the marker"))?;
        if lock(&file, wait).map_err(store("lock the index"))? {
            Ok(Marker(file))
        } else {
            Err(IndexError::Store(format!(
                "the index {} is locked: something else has it open",
                dir.display()
            )))
        }
    }

    fn is(&mut self, text: &str) -> io::Result<bool> {
        let mut found = String::new();
        self.0.rewind()?;
        // Bytes that are not text cannot be a valid marker.
        Ok(self.0.read_to_string(&mut found).is_ok() && found == text)
    }

    fn set(&mut self, text: &str) -> io::Result<()> {
        self.0.set_len(0)?;
        self.0.rewind()?;
        self.0.write_all(text.as_bytes())?;
        self.0.sync_all()
    }
}

/// Locks a file. Returns false when another holder keeps the lock for longer than `wait`.
fn lock(file: &File, wait: Duration) -> io::Result<bool> {
    let until = Instant::now() + wait;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(true),
            Err(TryLockError::Error(error)) => return Err(error),
            Err(TryLockError::WouldBlock) if Instant::now() >= until => return Ok(false),
            Err(TryLockError::WouldBlock) => std::thread::sleep(LOCK_RETRY),
        }
    }
}

fn store<E: std::fmt::Display>(what: &'static str) -> impl FnOnce(E) -> IndexError {
    move |error| IndexError::Store(format!("cannot {what}: {error}"))
}

/// An index in a sled database.
#[derive(Debug)]
struct SledIndex {
    /// Must be the first field, so that the database is dropped before its files are synced.
    database: sled::Db,
    /// Readers take this lock, too, so that they see no half batch.
    unflushed_bytes: RwLock<usize>,
    closed: CloseGuard,
}

/// Syncs the files after the database is dropped, and marks the index as cleanly closed.
#[derive(Debug)]
struct CloseGuard {
    dir: PathBuf,
    marker: Marker,
    /// Set when a call has failed. The contents of the files are then unknown.
    broken: AtomicBool,
}

impl CloseGuard {
    fn failed(&self, what: &'static str, error: sled::Error) -> IndexError {
        self.broken.store(true, Ordering::Relaxed);
        store(what)(error)
    }
}

impl Drop for SledIndex {
    fn drop(&mut self) {
        if self.database.flush().is_err() {
            self.closed.broken.store(true, Ordering::Relaxed);
        }
    }
}

impl CloseGuard {
    fn finish(&mut self) -> io::Result<()> {
        let database = self.dir.join(DATABASE);
        if !lock(&File::open(database.join(SLED_LOCK))?, THREADS_WAIT)? {
            return Err(io::Error::other("sled's threads still run"));
        }
        sync_all(&database)?;
        File::open(&self.dir)?.sync_all()?;
        self.marker.set(CLEAN)
    }
}

impl Drop for CloseGuard {
    fn drop(&mut self) {
        if self.broken.load(Ordering::Relaxed) {
            return;
        }
        // The directory may be gone because the index was discarded. That is not an error.
        if let Err(error) = self.finish() {
            tracing::debug!(%error, "the index is rebuilt at the next start");
        }
    }
}

/// Syncs a directory and everything in it.
fn sync_all(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            sync_all(&entry.path())?;
        } else {
            File::open(entry.path())?.sync_all()?;
        }
    }
    File::open(dir)?.sync_all()
}

impl Index for SledIndex {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, IndexError> {
        let _between_batches = self.unflushed_bytes.read();
        let value = self
            .database
            .get(key)
            .map_err(|error| self.closed.failed("read", error))?;
        Ok(value.map(Bytes::from_owner))
    }

    fn range(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
        reverse: bool,
    ) -> Result<Vec<(Bytes, Bytes)>, IndexError> {
        let _between_batches = self.unflushed_bytes.read();
        let range = self.database.range::<&[u8], _>((from, to));
        let mut found = Vec::with_capacity(limit.min(64));
        let mut copy = |record: sled::Result<(sled::IVec, sled::IVec)>| {
            let (key, value) = record.map_err(|error| self.closed.failed("read", error))?;
            found.push((Bytes::from_owner(key), Bytes::from_owner(value)));
            Ok(())
        };
        if reverse {
            range.rev().take(limit).try_for_each(&mut copy)?;
        } else {
            range.take(limit).try_for_each(&mut copy)?;
        }
        Ok(found)
    }

    fn apply_batch(&self, changes: Vec<IndexChange>) -> Result<(), IndexError> {
        let mut unflushed_bytes = self.unflushed_bytes.write();
        for (key, value) in changes {
            *unflushed_bytes += CHANGE_BYTES + key.len() + value.as_ref().map_or(0, Vec::len);
            let written = match value {
                Some(value) => self.database.insert(key, value),
                None => self.database.remove(key),
            };
            written.map_err(|error| self.closed.failed("write", error))?;
        }
        if *unflushed_bytes < UNFLUSHED_BYTES_MAX {
            return Ok(());
        }
        *unflushed_bytes = 0;
        drop(unflushed_bytes);
        self.flush()
    }

    fn flush(&self) -> Result<(), IndexError> {
        self.database
            .flush()
            .map(|_| ())
            .map_err(|error| self.closed.failed("flush", error))
    }

    fn bytes_on_disk(&self) -> Result<u64, IndexError> {
        self.database
            .size_on_disk()
            .map_err(|error| self.closed.failed("measure", error))
    }
}
