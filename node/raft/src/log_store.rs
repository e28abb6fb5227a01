//! Implements openraft's log traits on the log of steadfast-storage.
//!
//! Only `save_vote` waits for the disk. Entries are readable when `append` returns. openraft counts
//! them as durable only after the log's callback, which follows the fsync.

use crate::encoding;
use crate::types::{Entry, LogId, Types, Vote};
use futures::{Stream, stream};
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use steadfast_planted::{Bug, planted};
use steadfast_storage::log::{Log, Position};
use tokio::sync::oneshot;

/// Limits the bytes of entries in a read. This limits the size of a frame, and the memory for
/// replication to a peer.
const READ_BYTES: usize = 1 << 20;
/// Limits the bytes of entries in an append. The log refuses much larger ones. A single entry may
/// exceed this limit.
const APPEND_BYTES: usize = 16 << 20;

/// The log in the form that openraft needs. Clones share the log.
#[derive(Debug, Clone)]
pub struct LogStore {
    log: Log,
}

impl LogStore {
    /// Wraps a log whose writer is running.
    pub fn new(log: Log) -> LogStore {
        LogStore { log }
    }

    /// Returns the entries from `from` up to `to` (exclusive), about 1 MiB but at least one entry.
    /// The range must be in the log.
    pub(crate) fn read(&self, from: u64, to: u64) -> io::Result<Vec<Entry>> {
        let entries = self.read_held(from, to)?;
        if entries.is_empty() {
            return Err(io::Error::other(format!("no entry {from} in the log")));
        }
        Ok(entries)
    }

    /// The same as [`LogStore::read`], but returns no entries when the first one is not in the log.
    pub(crate) fn read_held(&self, from: u64, to: u64) -> io::Result<Vec<Entry>> {
        let entries = self
            .log
            .read(from, to, READ_BYTES)
            .map_err(io::Error::other)?;
        for (expected, entry) in (from..).zip(&entries) {
            if entry.position.index != expected {
                return Err(io::Error::other(format!("no entry {expected} in the log")));
            }
        }
        entries.into_iter().map(encoding::from_log_entry).collect()
    }

    pub(crate) fn last(&self) -> Option<Position> {
        self.log.last()
    }

    /// Returns whether the log has all entries after `position`.
    pub(crate) fn has_entries_after(&self, position: Position) -> bool {
        self.log
            .purged()
            .is_none_or(|purged| purged.index <= position.index)
    }

    /// Returns the part of a range that the log holds.
    pub(crate) fn clamp_range(&self, range: &impl RangeBounds<u64>) -> (u64, u64) {
        let from = match range.start_bound() {
            Bound::Included(from) => *from,
            Bound::Excluded(from) => from.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let to = match range.end_bound() {
            Bound::Included(to) => to.saturating_add(1),
            Bound::Excluded(to) => *to,
            Bound::Unbounded => u64::MAX,
        };
        let first = match self.log.purged() {
            Some(purged) => purged.index + 1,
            // The first entry of a log that was never purged has index 0 or 1.
            None => u64::from(from == 0 && self.read(0, 1).is_err()),
        };
        let end = self.log.last().map_or(0, |last| last.index + 1);
        (from.max(first), to.min(end))
    }
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<RB>(&mut self, range: RB) -> io::Result<Vec<Entry>>
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (mut from, to) = self.clamp_range(&range);
        let mut entries = Vec::new();
        while from < to {
            let mut more = self.read(from, to)?;
            from += more.len() as u64;
            entries.append(&mut more);
        }
        Ok(entries)
    }

    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = io::Result<Entry>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (from, to) = self.clamp_range(&range);
        let start = (self.clone(), from, to, Vec::new().into_iter());
        stream::unfold(start, |(store, from, to, mut read)| async move {
            if let Some(entry) = read.next() {
                return Some((Ok(entry), (store, from, to, read)));
            }
            if from >= to {
                return None;
            }
            match store.read(from, to) {
                Ok(entries) => {
                    let next = from + entries.len() as u64;
                    let mut read = entries.into_iter();
                    let entry = read.next()?;
                    Some((Ok(entry), (store, next, to, read)))
                }
                Err(error) => Some((Err(error), (store, to, to, read))),
            }
        })
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        if start >= end {
            return Ok(Vec::new());
        }
        let entries = self.read_held(start, end)?;
        // A leader that has lost its leadership replicates until it notices that, and by then its
        // log may be truncated. openraft sends a heartbeat when there are no entries. An error
        // would stop the node.
        let purged = self.log.purged().is_some_and(|last| last.index >= start);
        if entries.is_empty() && purged {
            return Err(io::Error::other(format!("entry {start} was purged")));
        }
        Ok(entries)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        self.log
            .vote()
            .map(|bytes| encoding::vote(&bytes))
            .transpose()
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = LogStore;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let purged = self.log.purged().map(encoding::log_id);
        let last = self.log.last().map(encoding::log_id).or(purged);
        Ok(LogState {
            last_purged_log_id: purged,
            last_log_id: last,
        })
    }

    async fn get_log_reader(&mut self) -> LogStore {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        if planted(Bug::VoteNotPersisted) && self.log.vote().is_some() {
            return Ok(());
        }
        let (done, synced) = oneshot::channel();
        let bytes = encoding::vote_bytes(vote);
        self.log
            .save_vote(bytes, Box::new(move |result| drop(done.send(result))));
        match synced.await {
            Ok(result) => result.map_err(io::Error::other),
            Err(_) => Err(io::Error::other("the log's writer has ended")),
        }
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.log
            .save_committed(committed.as_ref().map(encoding::position));
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.log.committed().map(encoding::log_id))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut part = Vec::new();
        let mut bytes = 0;
        for entry in entries {
            let entry = encoding::to_log_entry(&entry);
            if bytes + entry.payload.len() > APPEND_BYTES && !part.is_empty() {
                // The callback of the last part covers all parts: they are written in order, and
                // after a failure the log refuses all later writes.
                self.log.append(std::mem::take(&mut part), Box::new(drop));
                bytes = 0;
            }
            bytes += entry.payload.len();
            part.push(entry);
        }
        let done =
            move |result: Result<(), _>| callback.io_completed(result.map_err(io::Error::other));
        let last = part.last().map(|entry| entry.position);
        self.log.append(part, Box::new(done));
        // A broken log takes no entries. After `Ok`, openraft would go on to apply them.
        if last.is_some() && self.log.last() != last {
            let fault = self.log.poisoned().borrow().clone();
            let unnamed = || io::Error::other("the log is broken");
            return Err(fault.map_or_else(unnamed, io::Error::other));
        }
        Ok(())
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> io::Result<()> {
        self.log.truncate_after(last_log_id.map(|id| id.index()));
        Ok(())
    }

    async fn purge(&mut self, log_id: LogId) -> io::Result<()> {
        self.log.purge(encoding::position(&log_id));
        Ok(())
    }
}
