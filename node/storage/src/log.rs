//! The replicated log on disk: entries, the vote and hints. The log is append-only and split into
//! segment files.
//!
//! ```text
//! append, save_vote --> in memory (readable at once) + queue --> LogWriter: one write, one sync,
//!                                                                then the callbacks, in order
//! ```
//! All requests go through a single queue, so the file has them in the order of the calls. The log
//! reports a request as durable only after the sync that covers the request. A failed write or sync
//! breaks the log for good: all waiting and later callbacks get the fault, and the process must
//! end.

mod entries;
mod fault;
#[doc(hidden)]
pub mod fuzz;
mod heal;
mod options;
mod read;
mod record;
mod recovery;
mod segment;
mod shared;
mod writer;

pub use crate::position::Position;
pub use fault::{LogError, LogFault};
pub use heal::replace;
pub use options::LogOptions;
pub use record::MAX_APPEND_BYTES;
pub use shared::LogCounters;
pub use writer::LogWriter;

use crate::disk::Disk;
use bytes::Bytes;
use shared::{Request, Shared};
use std::fmt::{self, Debug};
use std::path::Path;
use std::sync::Arc;
use tokio::sync::watch;

/// An entry of the log. The log does not interpret the payload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogEntry {
    pub position: Position,
    pub payload: Bytes,
}

/// The contents of the log when it was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovered {
    pub vote: Option<Bytes>,
    /// A position up to which entries are known to be committed. May lag behind, but never exceeds
    /// [`Self::last`].
    pub committed: Option<Position>,
    /// The last entry that was purged.
    pub purged: Option<Position>,
    /// The last entry, or the last purged entry when the log holds none.
    pub last: Option<Position>,
}

/// A callback for the result of a request. Runs once: on the writer's thread and in the order of
/// the requests, or at once on the caller's thread when the log refuses the request. `Ok` means
/// that the request is durable. Callbacks must not block. A process that is ending may drop them
/// instead.
pub type Done = Box<dyn FnOnce(Result<(), LogFault>) + Send>;

/// A handle to the log. Clones share the log. The writer ends when the last handle is dropped.
#[derive(Clone)]
pub struct Log {
    handle: Arc<Handle>,
}

/// Stops the writer when the last handle is dropped.
struct Handle {
    shared: Arc<Shared>,
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.shared.close();
    }
}

impl Debug for Log {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Log")
            .field("dir", &self.handle.shared.dir)
            .finish_non_exhaustive()
    }
}

impl Log {
    /// Opens the log in `dir`, or creates an empty log, and reads all its files. Nothing becomes
    /// durable until the returned writer runs. Only one process may open the log: see
    /// [`crate::directory`].
    ///
    /// # Errors
    /// When the disk fails, or when a file is damaged. Such a log must not be used. Bytes at the
    /// end of the log that were never reported as durable do not count as damage.
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: LogOptions,
    ) -> Result<(Log, LogWriter, Recovered), LogError> {
        let options = options.within_bounds();
        heal::refuse_after_loss(&*disk, dir)?;
        let replay = recovery::recover(&disk, dir, &options)?;
        let recovered = replay.summary();
        let (shared, writer) = writer::start(disk, dir, options, replay);
        Ok((
            Log {
                handle: Arc::new(Handle { shared }),
            },
            writer,
            recovered,
        ))
    }

    /// Appends entries that follow the last one without a gap. They can be read when this returns.
    /// Never waits for the disk: see [`Log::queued_bytes`]. More than [`MAX_APPEND_BYTES`] fail,
    /// and `done` gets the error.
    ///
    /// # Panics
    /// When the entries leave a gap, which is a bug in the caller.
    pub fn append(&self, entries: Vec<LogEntry>, done: Done) {
        self.handle.shared.append(entries, done);
    }

    /// Saves the vote. The vote is written in order with the entries.
    pub fn save_vote(&self, vote: Bytes, done: Done) {
        self.handle.shared.save_vote(vote, done);
    }

    /// Notes the position up to which entries are committed. This is only a hint: it is written
    /// with a later append or vote, or when the log is closed.
    pub fn save_committed(&self, committed: Option<Position>) {
        self.handle.shared.push(Request::Committed(committed));
    }

    /// Removes the entries after `index`, or all entries when `index` is `None`.
    ///
    /// # Panics
    /// When this would remove purged entries.
    pub fn truncate_after(&self, index: Option<u64>) {
        self.handle.shared.push(Request::Truncate(index));
    }

    /// Removes the entries up to and including a position. The position may lie beyond the last
    /// entry, and then the next entry must follow the position. Segment files are deleted once the
    /// purge is durable.
    pub fn purge(&self, upto: Position) {
        self.handle.shared.push(Request::Purge(upto));
    }

    /// Returns the entries from `from` up to `to_exclusive`, without gaps. Limits the payload to
    /// about `max_bytes`, but returns at least one entry. Returns nothing when the log does not
    /// hold `from`. Blocks to read entries from disk that are no longer in memory.
    ///
    /// # Errors
    /// When the disk fails or the entries on disk are damaged.
    pub fn read(
        &self,
        from: u64,
        to_exclusive: u64,
        max_bytes: usize,
    ) -> Result<Vec<LogEntry>, LogFault> {
        let shared = &self.handle.shared;
        read::read(shared, from, to_exclusive, max_bytes).inspect_err(|fault| shared.note(fault))
    }

    /// Reads the first segment whose number is at least `from`, and returns its number. Blocks.
    ///
    /// # Errors
    /// When the disk fails or the segment is damaged.
    pub fn check_segment(&self, from: u32) -> Result<Option<u32>, LogFault> {
        let shared = &self.handle.shared;
        heal::check_segment(shared, from).inspect_err(|fault| shared.note(fault))
    }

    /// Notes durably that the log has lost entries that were synced. It then counts as damaged.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn note_loss(&self) -> std::io::Result<()> {
        heal::note_loss(&*self.handle.shared.disk, &self.handle.shared.dir)
    }

    /// Returns the newest vote, which may not be durable yet.
    pub fn vote(&self) -> Option<Bytes> {
        self.handle.shared.lock().vote.clone()
    }

    /// Returns the newest position that is known to be committed.
    pub fn committed(&self) -> Option<Position> {
        self.handle.shared.lock().committed
    }

    /// Returns the last purged entry.
    pub fn purged(&self) -> Option<Position> {
        self.handle.shared.lock().purged
    }

    /// Returns the last entry, or the last purged entry when the log holds none.
    pub fn last(&self) -> Option<Position> {
        self.handle.shared.lock().last()
    }

    /// Returns the bytes that the entries after `index` take on disk.
    pub fn bytes_after(&self, index: u64) -> u64 {
        self.handle.shared.lock().entries.bytes_after(index)
    }

    /// Returns the last entry to purge so that the entries up to `index` take at most `keep_bytes`,
    /// or `None` when they fit. Only whole segments free space, so the result is the end of a
    /// segment, unless that end lies after `index`.
    pub fn purge_point(&self, index: u64, keep_bytes: u64) -> Option<u64> {
        let inner = self.handle.shared.lock();
        inner.entries.purge_point(index, keep_bytes)
    }

    /// Returns the bytes of requests that are not durable yet. The log accepts requests faster than
    /// the disk can write, so the caller must limit new work by this number.
    pub fn queued_bytes(&self) -> u64 {
        self.handle.shared.lock().queued_bytes
    }

    /// Returns counters of the log's work.
    pub fn counters(&self) -> LogCounters {
        self.handle.shared.counters()
    }

    /// Returns a channel with the fault that broke the log. The process must then end, because the
    /// contents of the disk are unknown.
    pub fn poisoned(&self) -> watch::Receiver<Option<LogFault>> {
        self.handle.shared.poison.subscribe()
    }
}
