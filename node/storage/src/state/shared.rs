//! The data that the store's handles and its keeper share.

use super::digest::MarkDigest;
use super::files::Files;
use super::fronts::Fronts;
use super::index::{IndexChange, IndexFactory};
use super::manifest::Manifest;
use super::options::StateOptions;
use super::overlay::Current;
use super::staging::Leftovers;
use super::stored::Stored;
use crate::Position;
use crate::disk::Disk;
use crate::format::Format;
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

/// The newest durable mark.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Durable {
    /// Position of the mark. The log up to this position is no longer needed. `None` before the
    /// first mark.
    pub position: Option<Position>,
    /// Number of the mark. 0 before the first mark.
    pub mark: u64,
}

/// Counters of the state's memory and disk use. All but the first ten count from opening.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StateCounters {
    /// Records in the active overlay.
    pub overlay_records: u64,
    /// Approximate bytes of all overlays.
    pub overlay_bytes: u64,
    /// Deleted records that scans had to skip, since opening or the last install.
    pub dead_passed: u64,
    /// Frozen overlays.
    pub frozen: u64,
    /// Layers above the base.
    pub deltas: u64,
    /// Files in the manifest.
    pub files: u64,
    /// Bytes of these files.
    pub file_bytes: u64,
    /// Bytes of the live records in these files, before compression.
    pub live_bytes: u64,
    /// Bytes of the pages in memory.
    pub cache_bytes: u64,
    /// Bytes that the disk lacks for a merge that is due, or 0.
    pub merge_lacking_bytes: u64,
    /// Pages that views and deltas have read from disk.
    pub pages_read: u64,
    /// Bytes of these pages.
    pub page_bytes_read: u64,
    /// Reads that the index has answered.
    pub index_scans: u64,
    /// Puts to the index.
    pub index_puts: u64,
    /// Deletes from the index.
    pub index_deletes: u64,
    pub index_batches: u64,
    /// Bytes put to the index.
    pub index_bytes: u64,
    /// Delta files written.
    pub deltas_written: u64,
    /// Bytes of delta files written.
    pub delta_bytes: u64,
    /// Finished merges.
    pub merges: u64,
    /// Bytes of merged files.
    pub merge_bytes: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Counts {
    pub(crate) index_puts: AtomicU64,
    pub(crate) index_deletes: AtomicU64,
    pub(crate) index_batches: AtomicU64,
    pub(crate) index_bytes: AtomicU64,
    pub(crate) deltas_written: AtomicU64,
    pub(crate) delta_bytes: AtomicU64,
    pub(crate) merges: AtomicU64,
    pub(crate) merge_bytes: AtomicU64,
    pub(crate) merge_lacking_bytes: AtomicU64,
}

impl Counts {
    pub(crate) fn add_index_batch(&self, changes: &[IndexChange]) {
        let puts = changes
            .iter()
            .filter_map(|(key, value)| Some((key.len() + value.as_ref()?.len()) as u64));
        let (count, bytes) = (puts.clone().count() as u64, puts.sum());
        self.index_puts.fetch_add(count, Ordering::Relaxed);
        let deletes = changes.len() as u64 - count;
        self.index_deletes.fetch_add(deletes, Ordering::Relaxed);
        self.index_batches.fetch_add(1, Ordering::Relaxed);
        self.index_bytes.fetch_add(bytes, Ordering::Relaxed);
    }
}

/// Lock order: `files`, then `current`, then the rest. Only a holder of `files` replaces the durable
/// state.
#[derive(Debug)]
pub(crate) struct Shared<R> {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) factory: Arc<dyn IndexFactory>,
    pub(crate) dir: PathBuf,
    pub(crate) options: StateOptions,
    pub(crate) current: Mutex<Arc<Current<R>>>,
    pub(crate) files: Mutex<Files>,
    pub(crate) fronts: Arc<Fronts>,
    /// The format that the owner allows for the next marks.
    pub(crate) format: Mutex<Format>,
    /// The time at which the last mark was applied. `None` until the first mark after opening.
    pub(crate) marked_at: Mutex<Option<Instant>>,
    pub(crate) digests: Mutex<VecDeque<MarkDigest>>,
    pub(crate) newest_digest: watch::Sender<Option<MarkDigest>>,
    pub(crate) durable: watch::Sender<Durable>,
    /// Number of frozen overlays.
    pub(crate) frozen: watch::Sender<usize>,
    /// Signalled under the `current` lock when an overlay was dropped or the keeper stops.
    pub(crate) room: Condvar,
    pub(crate) stopping: AtomicBool,
    pub(crate) leftovers: Mutex<Leftovers>,
    pub(crate) wake: Arc<Wake>,
    pub(crate) counts: Counts,
}

impl<R> Shared<R> {
    pub(crate) fn current(&self) -> MutexGuard<'_, Arc<Current<R>>> {
        self.current.lock()
    }

    pub(crate) fn stored(&self) -> Arc<Stored> {
        self.current().stored.clone()
    }

    /// Returns the durable manifest, unless an install has ended this generation.
    pub(crate) fn manifest_of(&self, generation: u64) -> Option<Manifest> {
        let current = self.current();
        let stored = (current.generation == generation).then(|| current.stored.clone());
        drop(current);
        stored.map(|stored| stored.manifest.clone())
    }

    pub(crate) fn files(&self) -> MutexGuard<'_, Files> {
        self.files.lock()
    }

    pub(crate) fn digests(&self) -> MutexGuard<'_, VecDeque<MarkDigest>> {
        self.digests.lock()
    }

    /// Publishes the mark and the digest of a manifest that has become durable.
    pub(crate) fn announce(&self, manifest: &Manifest) {
        let Manifest { mark, position, .. } = *manifest;
        if let Some(position) = position {
            self.add_digest(MarkDigest {
                mark,
                position,
                digest: manifest.digest(),
            });
        }
        self.durable.send_replace(Durable { position, mark });
    }

    fn add_digest(&self, digest: MarkDigest) {
        let mut digests = self.digests();
        if digests.len() >= self.options.kept_digests.max(1) {
            digests.pop_front();
        }
        digests.push_back(digest);
        drop(digests);
        self.newest_digest.send_replace(Some(digest));
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }

    /// Stops the keeper, and wakes all callers that wait for room.
    pub(crate) fn stop(&self) {
        self.stopping.store(true, Ordering::Release);
        self.wake.wake();
        let _current = self.current();
        self.room.notify_all();
        self.frozen.send_modify(|_| {});
    }
}

/// Wakes the keeper, which runs on a thread or on a task.
#[derive(Debug, Default)]
pub(crate) struct Wake {
    woken: Mutex<bool>,
    condvar: Condvar,
    notify: Notify,
}

impl Wake {
    pub(crate) fn wake(&self) {
        *self.woken.lock() = true;
        self.condvar.notify_one();
        self.notify.notify_one();
    }

    /// Blocks until another thread calls `wake`, or until `at_most` has passed.
    pub(crate) fn wait(&self, at_most: Option<Duration>) {
        let mut woken = self.woken.lock();
        while !*woken {
            match at_most {
                None => self.condvar.wait(&mut woken),
                Some(at_most) => {
                    self.condvar.wait_for(&mut woken, at_most);
                    break;
                }
            }
        }
        *woken = false;
    }

    pub(crate) async fn woken(&self) {
        self.notify.notified().await;
    }
}
