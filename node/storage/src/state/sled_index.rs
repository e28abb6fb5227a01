//! The index, based on sled. Only this module uses sled.
//!
//! A database is never opened a second time: sled's `flush` is not durable, and an interrupted
//! database may open with wrong contents.

use super::fault::IndexError;
use super::index::{Index, IndexChange, IndexFactory};
use crate::disk::{Disk, RealDisk};
use bytes::Bytes;
use std::fs::{File, TryLockError};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

const DATABASE: &str = "sled";
/// The file that sled locks while its threads run.
const SLED_LOCK: &str = "db";
/// Limits the wait for the threads of the last database. They finish their jobs after its last
/// handle is dropped, and must not write into the new one.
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

/// Creates sled databases on the real file system.
#[derive(Debug, Clone)]
pub struct SledIndexFactory {
    cache_bytes: u64,
}

impl SledIndexFactory {
    /// Creates a factory that gives each index a cache of `cache_bytes`.
    #[must_use]
    pub fn new(cache_bytes: u64) -> Self {
        Self { cache_bytes }
    }
}

impl IndexFactory for SledIndexFactory {
    fn open(&self, dir: &Path) -> Result<Arc<dyn Index>, IndexError> {
        let path = dir.join(DATABASE);
        wait_until_closed(&path)?;
        let removed = RealDisk.remove_dir_all(dir);
        removed.map_err(failed("remove the last database"))?;
        let config = sled::Config::new()
            .path(path)
            .cache_capacity(self.cache_bytes)
            .flush_every_ms(Some(500));
        Ok(Arc::new(SledIndex {
            database: config.open().map_err(failed("create a database"))?,
            unflushed_bytes: AtomicUsize::new(0),
        }))
    }
}

fn wait_until_closed(database: &Path) -> Result<(), IndexError> {
    let Ok(file) = File::open(database.join(SLED_LOCK)) else {
        return Ok(());
    };
    let until = Instant::now() + THREADS_WAIT;
    while let Err(TryLockError::WouldBlock) = file.try_lock() {
        if Instant::now() >= until {
            return Err(IndexError(format!("{} is locked", database.display())));
        }
        std::thread::sleep(LOCK_RETRY);
    }
    Ok(())
}

fn failed<E: std::fmt::Display>(what: &'static str) -> impl FnOnce(E) -> IndexError {
    move |error| IndexError(format!("cannot {what}: {error}"))
}

/// An index in a sled database.
#[derive(Debug)]
struct SledIndex {
    database: sled::Db,
    unflushed_bytes: AtomicUsize,
}

impl Index for SledIndex {
    fn range(
        &self,
        from: &[u8],
        to: &[u8],
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, IndexError> {
        let records = self.database.range(from..to).take(limit).map(|record| {
            let (key, value) = record.map_err(failed("read"))?;
            Ok((Bytes::copy_from_slice(&key), Bytes::from_owner(value)))
        });
        records.collect()
    }

    fn apply_batch(&self, changes: Vec<IndexChange>) -> Result<(), IndexError> {
        for (key, value) in changes {
            let bytes = CHANGE_BYTES + key.len() + value.as_ref().map_or(0, Vec::len);
            let written = match value {
                Some(value) => self.database.insert(key, value),
                None => self.database.remove(key),
            };
            written.map_err(failed("write"))?;
            if self.unflushed_bytes.fetch_add(bytes, Ordering::Relaxed) >= UNFLUSHED_BYTES_MAX {
                self.unflushed_bytes.store(0, Ordering::Relaxed);
                self.database.flush().map_err(failed("flush"))?;
            }
        }
        Ok(())
    }

    fn bytes_on_disk(&self) -> Result<u64, IndexError> {
        self.database.size_on_disk().map_err(failed("measure"))
    }
}
