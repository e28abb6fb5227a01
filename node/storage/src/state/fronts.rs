//! Keeps the first records of each queue in the index.
//!
//! Queues are read from the front all the time, and a scan of the files asks each layer. The index
//! answers these scans from one tree. It serves only views of its own mark; the files answer all
//! others, also while the index is built or changed.

use super::block::Value;
use super::fault::{IndexError, StateError};
use super::index::{Index, IndexChange};
use super::record::{Key, key_after, prefix_end};
use super::shared::Shared;
use super::stored::Stored;
use super::table::Reading;
use super::table_cursor::Scan;
use bytes::Bytes;
use parking_lot::RwLock;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The directory of the index. Older programs count theirs from 1, and remove this one.
pub(crate) const INDEX_DIR: &str = "index-0";
/// The index has only the key of a record with a longer value.
const VALUE_BYTES_MAX: usize = 512;
/// The first byte of a value in the index.
const WITH_VALUE: u8 = 1;
const KEY_ONLY: u8 = 0;
/// Limits the records that one step reads from the files.
const STEP_RECORDS: usize = 256;
/// sled's file rarely shrinks. A new index replaces one that has more than these bytes on disk.
const DISK_BYTES: u64 = 2 << 20;
const DISK_BYTES_PER_RECORD: u64 = 2 << 10;

/// Tells the durable states of a store apart: the number of installs, and the mark.
pub(crate) type StateId = (u64, u64);

/// A change of a key that may be in the index.
#[derive(Debug)]
pub(crate) struct FrontChange {
    change: IndexChange,
    existed: bool,
}

impl FrontChange {
    pub(crate) fn new(key: &[u8], value: Option<&[u8]>, existed: bool) -> Self {
        let change = (key.to_vec(), value.map(|value| encode(Some(value))));
        Self { change, existed }
    }
}

fn encode(value: Option<&[u8]>) -> Vec<u8> {
    match value.filter(|value| value.len() <= VALUE_BYTES_MAX) {
        Some(value) => [&[WITH_VALUE], value].concat(),
        None => vec![KEY_ONLY],
    }
}

/// The index as views see it.
#[derive(Debug, Default)]
pub(crate) struct Fronts {
    current: RwLock<Option<Indexed>>,
    pub(crate) scans: AtomicU64,
}

#[derive(Debug, Clone)]
struct Indexed {
    index: Arc<dyn Index>,
    state: StateId,
    fronts: Vec<Front>,
}

/// The part of a prefix whose records are all in the index.
#[derive(Debug, Clone)]
struct Front {
    keys: Range<Vec<u8>>,
    prefix_end: Vec<u8>,
    records: usize,
}

/// Records from the index, and the key at which the scan continues. The files have a missing value.
pub(crate) type FrontRecords = (Vec<(Key, Option<Bytes>)>, Vec<u8>);

impl Fronts {
    /// Returns the first records of an ascending scan, or `None` if the files must answer.
    pub(crate) fn read(&self, state: StateId, scan: &Scan, limit: usize) -> Option<FrontRecords> {
        // The lock keeps the keeper from changing the index during the read.
        let current = self.current.read();
        let indexed = current.as_ref().filter(|indexed| indexed.state == state)?;
        let mut fronts = indexed.fronts.iter();
        let end = &fronts
            .find(|front| front.keys.contains(&scan.from))?
            .keys
            .end;
        let to = scan.to.as_ref().map_or(end, |to| to.min(end));
        let found = indexed.index.range(&scan.from, to, limit).ok()?;
        self.scans.fetch_add(1, Ordering::Relaxed);
        let last = found.get(limit - 1);
        let next = last.map_or_else(|| to.clone(), |(key, _)| key_after(key));
        let decode = |(key, value): (Key, Bytes)| {
            let has_value = value.first() == Some(&WITH_VALUE);
            (key, has_value.then(|| value.slice(1..)))
        };
        Some((found.into_iter().map(decode).collect(), next))
    }
}

/// Builds the index and keeps it up to date. Part of the keeper.
#[derive(Debug, Default)]
pub(crate) struct FrontWriter {
    /// The state at which the index last failed. The next attempt waits for another.
    failed_at: Option<StateId>,
}

impl FrontWriter {
    /// Applies the changes of the delta that has led to `state`. Drops an index that has outgrown
    /// its limits, so that the next steps build a new one.
    pub(crate) fn follow<R>(&mut self, shared: &Shared<R>, state: StateId, all: Vec<FrontChange>) {
        let taken = shared.fronts.current.write().take();
        let Some(mut indexed) = taken.filter(|indexed| indexed.state == (state.0, state.1 - 1))
        else {
            return;
        };
        let mut changes = Vec::new();
        for FrontChange { change, existed } in all {
            let mut fronts = indexed.fronts.iter_mut();
            if let Some(front) = fronts.find(|front| front.keys.contains(&change.0)) {
                front.records += usize::from(change.1.is_some());
                front.records = front.records.saturating_sub(usize::from(existed));
                changes.push(change);
            }
        }
        let counts = indexed.fronts.iter().map(|front| front.records);
        if counts.clone().any(|n| n > shared.options.index_records) {
            return;
        }
        let most = DISK_BYTES + DISK_BYTES_PER_RECORD * counts.sum::<usize>() as u64;
        match apply(shared, &indexed, changes).and_then(|()| indexed.index.bytes_on_disk()) {
            Ok(bytes) if bytes > most => {}
            Ok(_) => *shared.fronts.current.write() = Some(Indexed { state, ..indexed }),
            Err(error) => self.fail(state, &error),
        }
    }

    /// Adds records to a front that is less than half full. Returns false if there is none.
    pub(crate) fn step<R>(
        &mut self,
        shared: &Shared<R>,
        state: StateId,
        stored: &Stored,
    ) -> Result<bool, StateError> {
        let Some(mut indexed) = self.current(shared, state) else {
            return Ok(false);
        };
        let half = shared.options.index_records.div_ceil(2);
        let is_short =
            |front: &&mut Front| front.records < half && front.keys.end < front.prefix_end;
        let Some(front) = indexed.fronts.iter_mut().find(is_short) else {
            return Ok(false);
        };
        let scan = Scan::new(&front.keys.end, Some(&front.prefix_end), Reading::Cached);
        let (mut records, mut changes) = (stored.scan(scan)?, Vec::new());
        for _ in 0..STEP_RECORDS.min(half - front.records) {
            match records.record() {
                None => break,
                Some((_, Value::Deleted)) => {}
                Some((key, Value::Inline(value))) => {
                    changes.push((key.to_vec(), Some(encode(Some(value)))));
                }
                Some((key, Value::Large { .. })) => {
                    changes.push((key.to_vec(), Some(encode(None))))
                }
            }
            stored.advance(&mut records)?;
        }
        front.records += changes.len();
        let next = records.record().map(|(key, _)| key.to_vec());
        front.keys.end = next.unwrap_or_else(|| front.prefix_end.clone());
        // Readers do not see these keys before the front grows.
        let applied = apply(shared, &indexed, changes).map_err(|error| self.fail(state, &error));
        *shared.fronts.current.write() = applied.ok().map(|()| indexed);
        Ok(true)
    }

    /// Returns the index of this state. Creates one with empty fronts if there is none.
    fn current<R>(&mut self, shared: &Shared<R>, state: StateId) -> Option<Indexed> {
        let current = &shared.fronts.current;
        let found = current.read().clone();
        if let Some(indexed) = found.filter(|indexed| indexed.state == state) {
            return Some(indexed);
        }
        if shared.options.indexed.is_empty() || self.failed_at == Some(state) {
            return None;
        }
        // Closing takes time, so it happens outside the lock.
        let outdated = current.write().take();
        drop(outdated);
        let opened = shared.factory.open(&shared.dir.join(INDEX_DIR));
        let index = opened.map_err(|error| self.fail(state, &error)).ok()?;
        let front = |prefix: &&[u8]| {
            Some(Front {
                keys: prefix.to_vec()..prefix.to_vec(),
                prefix_end: prefix_end(prefix)?,
                records: 0,
            })
        };
        let fronts = shared.options.indexed.iter().filter_map(front).collect();
        let indexed = Indexed {
            index,
            state,
            fronts,
        };
        *current.write() = Some(indexed.clone());
        Some(indexed)
    }

    fn fail(&mut self, state: StateId, error: &IndexError) {
        self.failed_at = Some(state);
        tracing::warn!(%error, "queues are read from the state files until the next mark");
    }
}

fn apply<R>(
    shared: &Shared<R>,
    indexed: &Indexed,
    changes: Vec<IndexChange>,
) -> Result<(), IndexError> {
    if changes.is_empty() {
        return Ok(());
    }
    shared.counts.add_index_batch(&changes);
    indexed.index.apply_batch(changes)
}
