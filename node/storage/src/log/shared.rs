//! The state that the log's handles and its writer share: the log in memory, and the queue to the
//! disk.

use super::entries::Entries;
use super::record::{ENTRY_BYTES, HEADER_BYTES, MAX_APPEND_BYTES, MAX_VOTE_BYTES};
use super::{Done, LogEntry, LogFault};
use crate::disk::{Disk, DiskFile};
use crate::position::Position;
use bytes::Bytes;
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::{Notify, watch};

/// Counters of the log's work since it was opened, and its current size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogCounters {
    /// Appends and votes that became durable.
    pub appends: u64,
    /// Entries written.
    pub entries: u64,
    /// Bytes of records written.
    pub bytes: u64,
    /// Batches written.
    pub batches: u64,
    /// Syncs of segment files.
    pub syncs: u64,
    /// Segment files that exist.
    pub segments: u64,
    /// Segment files deleted.
    pub segments_deleted: u64,
    /// Bytes of requests that are not durable yet.
    pub queued_bytes: u64,
    /// Bytes of entries in memory.
    pub cached_bytes: u64,
    /// Reads from disk.
    pub disk_reads: u64,
}

/// A request to the writer.
pub(super) enum Request {
    Append {
        entries: Vec<(u64, LogEntry)>,
        done: Done,
    },
    Vote(Bytes, Done),
    Committed(Option<Position>),
    Truncate(Option<u64>),
    Purge(Position),
}

impl Request {
    /// Returns the bytes that the request needs on disk. For the small records, this is an upper
    /// limit.
    pub(super) fn bytes(&self) -> u64 {
        match self {
            Request::Append { entries, .. } => {
                let record = |(_, entry): &(u64, LogEntry)| {
                    (HEADER_BYTES + ENTRY_BYTES + entry.payload.len()) as u64
                };
                entries.iter().map(record).sum()
            }
            Request::Vote(vote, _) => (HEADER_BYTES + vote.len()) as u64,
            Request::Committed(_) | Request::Truncate(_) | Request::Purge(_) => 48,
        }
    }

    pub(super) fn records(&self) -> usize {
        match self {
            Request::Append { entries, .. } => entries.len(),
            Request::Vote(..)
            | Request::Committed(_)
            | Request::Truncate(_)
            | Request::Purge(_) => 1,
        }
    }

    /// Returns whether a caller waits for the request. Other requests stay in the queue until an
    /// awaited one arrives or the log is closed.
    fn is_awaited(&self) -> bool {
        match self {
            Request::Append { .. } | Request::Vote(..) => true,
            Request::Committed(_) | Request::Truncate(_) | Request::Purge(_) => false,
        }
    }
}

/// The requests that are written together.
#[derive(Default)]
pub(super) struct Batch {
    pub(super) requests: Vec<Request>,
    pub(super) bytes: u64,
    /// Whether a caller waits for the sync.
    pub(super) awaited: bool,
}

/// The next task of the writer.
pub(super) enum Next {
    Write(Batch),
    Wait,
    /// All handles are dropped, and everything is written.
    End,
}

pub(super) struct Inner {
    pub(super) entries: Entries,
    pub(super) vote: Option<Bytes>,
    pub(super) committed: Option<Position>,
    pub(super) purged: Option<Position>,
    /// The segment files from which entries can be read.
    pub(super) files: BTreeMap<u32, Arc<dyn DiskFile>>,
    pub(super) queue: VecDeque<Request>,
    /// Number of queued requests that a caller waits for.
    pub(super) awaited: usize,
    pub(super) queued_bytes: u64,
    pub(super) fault: Option<LogFault>,
    pub(super) closed: bool,
    pub(super) counters: LogCounters,
}

impl Inner {
    pub(super) fn last(&self) -> Option<Position> {
        self.entries.last().or(self.purged)
    }

    /// Takes the requests for the next write and sync.
    pub(super) fn next(&mut self, batch_records: usize, batch_bytes: u64) -> Next {
        if self.awaited == 0 && !self.closed {
            return Next::Wait;
        }
        if self.queue.is_empty() {
            return Next::End;
        }
        let (mut batch, mut records) = (Batch::default(), 0);
        while records < batch_records && batch.bytes < batch_bytes {
            let Some(request) = self.queue.pop_front() else {
                break;
            };
            records += request.records();
            batch.bytes += request.bytes();
            if request.is_awaited() {
                batch.awaited = true;
                self.awaited -= 1;
            }
            batch.requests.push(request);
        }
        Next::Write(batch)
    }
}

pub(super) struct Shared {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) dir: PathBuf,
    pub(super) inner: Mutex<Inner>,
    /// Wakes a writer that runs on its own thread.
    pub(super) work: Condvar,
    /// Wakes a writer that runs on a task.
    pub(super) work_on_task: Notify,
    pub(super) poison: watch::Sender<Option<LogFault>>,
}

impl Shared {
    pub(super) fn new(disk: Arc<dyn Disk>, dir: PathBuf, inner: Inner) -> Shared {
        let poison = watch::Sender::new(None);
        Shared {
            disk,
            dir,
            inner: Mutex::new(inner),
            work: Condvar::new(),
            work_on_task: Notify::new(),
            poison,
        }
    }

    /// Tells the next start of damage.
    pub(super) fn note(&self, fault: &LogFault) {
        if matches!(fault, LogFault::Damaged { .. }) {
            crate::damage::found(&*self.disk, &self.dir);
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Inner> {
        // A panic cannot leave the data half changed, because assertions run before any change.
        self.inner.lock()
    }

    pub(super) fn close(&self) {
        self.lock().closed = true;
        self.wake();
    }

    pub(super) fn append(&self, entries: Vec<LogEntry>, done: Done) {
        let bytes = entries.iter().map(|entry| entry.payload.len() as u64).sum();
        if bytes > MAX_APPEND_BYTES {
            done(Err(LogFault::TooLarge {
                bytes,
                limit: MAX_APPEND_BYTES,
            }));
            return;
        }
        let mut inner = self.lock();
        if let Some(fault) = inner.fault.clone() {
            drop(inner);
            done(Err(fault));
            return;
        }
        let entries = entries
            .into_iter()
            .map(|entry| (inner.entries.push_queued(&entry), entry))
            .collect();
        self.enqueue(inner, Request::Append { entries, done });
    }

    pub(super) fn save_vote(&self, vote: Bytes, done: Done) {
        let bytes = vote.len() as u64;
        if bytes > MAX_VOTE_BYTES {
            done(Err(LogFault::TooLarge {
                bytes,
                limit: MAX_VOTE_BYTES,
            }));
            return;
        }
        let mut inner = self.lock();
        if let Some(fault) = inner.fault.clone() {
            drop(inner);
            done(Err(fault));
            return;
        }
        inner.vote = Some(vote.clone());
        self.enqueue(inner, Request::Vote(vote, done));
    }

    /// Enqueues a request that no caller waits for. Drops a request that changes nothing.
    pub(super) fn push(&self, request: Request) {
        let mut guard = self.lock();
        let inner = &mut *guard;
        if inner.fault.is_some() {
            return;
        }
        match &request {
            Request::Committed(committed) => {
                inner.committed = *committed;
                // The newer position replaces the queued one.
                if let Some(Request::Committed(queued)) = inner.queue.back_mut() {
                    *queued = *committed;
                    return;
                }
            }
            Request::Truncate(index) => {
                let purged = inner.purged.map(|purged| purged.index);
                assert!(*index >= purged, "purged entries are never taken back");
                inner.entries.truncate_after(*index);
            }
            Request::Purge(upto) => {
                if inner
                    .purged
                    .is_some_and(|purged| purged.index >= upto.index)
                {
                    return;
                }
                inner.purged = Some(*upto);
                inner.entries.purge(upto.index);
            }
            Request::Append { .. } | Request::Vote(..) => {}
        }
        self.enqueue(guard, request);
    }

    fn enqueue(&self, mut inner: MutexGuard<'_, Inner>, request: Request) {
        inner.queued_bytes += request.bytes();
        let awaited = request.is_awaited();
        inner.awaited += usize::from(awaited);
        inner.queue.push_back(request);
        drop(inner);
        if awaited {
            self.wake();
        }
    }

    fn wake(&self) {
        self.work.notify_one();
        self.work_on_task.notify_one();
    }

    pub(super) fn counters(&self) -> LogCounters {
        let inner = self.lock();
        LogCounters {
            segments: inner.files.len() as u64,
            queued_bytes: inner.queued_bytes,
            cached_bytes: inner.entries.cached_bytes(),
            ..inner.counters
        }
    }

    /// Breaks the log. Waiting callers get the fault: first the callbacks in `first`, then those in
    /// the queue. Later callers get the fault too. A log that is already broken keeps its first
    /// fault.
    pub(super) fn break_with(&self, fault: LogFault, first: Vec<Done>) {
        let mut inner = self.lock();
        let fault = inner.fault.get_or_insert(fault).clone();
        inner.awaited = 0;
        inner.queued_bytes = 0;
        let queue = std::mem::take(&mut inner.queue);
        drop(inner);
        // The fault must be visible before a callback runs.
        self.poison
            .send_if_modified(|poison| poison.replace(fault.clone()).is_none());
        for done in first {
            done(Err(fault.clone()));
        }
        for request in queue {
            match request {
                Request::Append { done, .. } | Request::Vote(_, done) => done(Err(fault.clone())),
                Request::Committed(_) | Request::Truncate(_) | Request::Purge(_) => {}
            }
        }
    }
}
