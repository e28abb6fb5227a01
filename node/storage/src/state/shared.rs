//! The data that the store's handles and its keeper share.

use super::digest::MarkDigest;
use super::feed::FeedCounters;
use super::files::Files;
use super::index::IndexFactory;
use super::options::StateOptions;
use super::overlay::Layers;
use super::packed::Packed;
use super::staging::Leftovers;
use crate::Position;
use crate::disk::Disk;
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

/// Counters of the state's memory and disk use. All but the first six count from opening.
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
    /// Delta files in addition to the base file.
    pub deltas: u64,
    /// Bytes that the disk lacks for a merge that is due, or 0.
    pub merge_lacking_bytes: u64,
    /// Puts to the index, including its own metadata.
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
    /// Files created by merging others.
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
    pub(crate) fn add_feed(&self, fed: FeedCounters) {
        self.index_puts.fetch_add(fed.puts, Ordering::Relaxed);
        self.index_deletes.fetch_add(fed.deletes, Ordering::Relaxed);
        self.index_batches.fetch_add(fed.batches, Ordering::Relaxed);
        self.index_bytes.fetch_add(fed.bytes, Ordering::Relaxed);
    }
}

/// Lock order: `files`, then `layers`, then the rest.
#[derive(Debug)]
pub(crate) struct Shared<R> {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) factory: Arc<dyn IndexFactory>,
    pub(crate) dir: PathBuf,
    pub(crate) options: StateOptions,
    pub(crate) layers: Mutex<Layers<R>>,
    pub(crate) files: Mutex<Files>,
    /// Indexes that others have replaced, each with its directory. They are kept until no view uses
    /// them.
    pub(crate) replaced: Mutex<Vec<(Arc<Packed>, PathBuf)>>,
    /// The time at which the last mark was applied. `None` until the first mark after opening.
    pub(crate) marked_at: Mutex<Option<Instant>>,
    pub(crate) digests: Mutex<VecDeque<MarkDigest>>,
    pub(crate) newest_digest: watch::Sender<Option<MarkDigest>>,
    pub(crate) durable: watch::Sender<Durable>,
    /// Number of frozen overlays.
    pub(crate) frozen: watch::Sender<usize>,
    /// Signalled under the `layers` lock when an overlay was dropped or the keeper stops.
    pub(crate) room: Condvar,
    pub(crate) stopping: AtomicBool,
    pub(crate) leftovers: Mutex<Leftovers>,
    pub(crate) wake: Wake,
    pub(crate) counts: Counts,
}

impl<R> Shared<R> {
    pub(crate) fn layers(&self) -> MutexGuard<'_, Layers<R>> {
        self.layers.lock()
    }

    pub(crate) fn files(&self) -> MutexGuard<'_, Files> {
        self.files.lock()
    }

    pub(crate) fn replaced(&self) -> MutexGuard<'_, Vec<(Arc<Packed>, PathBuf)>> {
        self.replaced.lock()
    }

    pub(crate) fn digests(&self) -> MutexGuard<'_, VecDeque<MarkDigest>> {
        self.digests.lock()
    }

    pub(crate) fn add_digest(&self, digest: MarkDigest) {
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
        let _layers = self.layers();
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
