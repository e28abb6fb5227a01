//! Reads the committed log for a client, and holds the entries that the client still lacks.

use crate::log_store::LogStore;
use crate::machine::Committed;
use crate::state_machine::committed;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use steadfast_storage::log::{Log, Position};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// Limits the open readers of a node, and the readers for which it holds the log.
pub const LOG_READERS_MAX: usize = 8;
/// The log is held this long for a reader that reads nothing.
const ABSENCE_MAX: Duration = Duration::from_secs(15 * 60);
/// Limits the log that is held for a reader, because a start of the node reads all of it.
const HELD_BYTES_MAX: u64 = 1 << 30;

/// The readers of a node's log.
#[derive(Debug)]
pub(crate) struct LogReaders {
    log: Log,
    room: Arc<Semaphore>,
    /// By the reader's id: the first entry that it lacks, and when it has last asked.
    holds: Mutex<BTreeMap<u64, (u64, Instant)>>,
}

impl LogReaders {
    pub(crate) fn new(log: Log) -> Self {
        Self {
            log,
            room: Arc::new(Semaphore::new(LOG_READERS_MAX)),
            holds: Mutex::default(),
        }
    }

    pub(crate) fn open(self: &Arc<Self>, id: u64) -> Option<LogReader> {
        Some(LogReader {
            _permit: self.room.clone().try_acquire_owned().ok()?,
            readers: self.clone(),
            id,
        })
    }

    /// Returns whether a purge up to `index` must wait. Ends the holds that have reached a limit.
    pub(crate) fn delay_purge(&self, index: u64, limit_bytes: u64) -> bool {
        let mut holds = self.holds.lock();
        holds.retain(|_, (next, asked_at)| {
            let bytes = self.log.bytes_after(next.saturating_sub(1));
            asked_at.elapsed() < ABSENCE_MAX && bytes <= limit_bytes.min(HELD_BYTES_MAX)
        });
        holds.values().any(|(next, _)| *next <= index)
    }
}

/// One reader. Its hold outlasts it, so that its client can come back with the same id.
#[derive(Debug)]
pub struct LogReader {
    readers: Arc<LogReaders>,
    id: u64,
    _permit: OwnedSemaphorePermit,
}

impl LogReader {
    /// Holds the entries from `next` on, unless the id is 0.
    pub fn hold(&self, next: u64) {
        if self.id == 0 {
            return;
        }
        let mut holds = self.readers.holds.lock();
        holds.insert(self.id, (next, Instant::now()));
        let oldest = holds.iter().min_by_key(|(_, (_, asked_at))| *asked_at);
        if let Some((&oldest, _)) = oldest.filter(|_| holds.len() > LOG_READERS_MAX) {
            holds.remove(&oldest);
        }
    }

    /// Ends the hold.
    pub fn release(&self) {
        self.readers.holds.lock().remove(&self.id);
    }

    /// Returns about 1 MiB of the entries from `from` up to `applied`. Returns none if the log
    /// lacks the first. May wait for the disk.
    ///
    /// # Errors
    /// When the log is damaged.
    pub fn read(&self, from: u64, applied: Position) -> io::Result<Vec<Committed>> {
        // After a snapshot, the log may still have entries that were never committed.
        if self.position(applied.index)? != Some(applied) {
            return Ok(Vec::new());
        }
        let log = LogStore::new(self.readers.log.clone());
        let entries = log.read_held(from, applied.index + 1)?;
        Ok(entries.into_iter().map(committed).collect())
    }

    /// Returns the position of an entry, if the log knows it. May wait for the disk.
    ///
    /// # Errors
    /// When the log is damaged.
    pub fn position(&self, index: u64) -> io::Result<Option<Position>> {
        let log = &self.readers.log;
        let entries = log.read(index, index.saturating_add(1), 0);
        let found = entries.map_err(io::Error::other)?.pop();
        let position = found.map(|entry| entry.position).or_else(|| log.purged());
        Ok(position.filter(|position| position.index == index))
    }
}
