//! The replicated state on disk. Recent changes are in memory, in an overlay. Immutable sorted files
//! in layers hold the durable state, and answer reads directly.
//!
//! The owner applies entries in order with [`StateStore::merge`]. When the replicated input asks
//! for a mark, the owner calls [`StateStore::mark`], which freezes the overlay. The [`Keeper`]
//! writes each frozen overlay to a delta file, which makes the mark durable. A [`StateStore::view`]
//! stays consistent meanwhile. After a restart, the state is that of the newest durable mark. The
//! log has the later entries.

mod backup;
mod block;
mod cache;
mod dead_ranges;
mod delta;
mod digest;
mod fault;
mod file_check;
mod files;
mod filter;
mod fronts;
#[doc(hidden)]
pub mod fuzz;
mod gaps;
mod headed_key;
mod index;
mod keeper;
mod layer_cursor;
mod manifest;
mod manifest_file;
mod memory_index;
mod merge;
mod merge_plan;
mod open;
mod options;
mod overlay;
mod page;
mod record;
mod record_file;
mod remains;
mod room;
mod shared;
mod sled_index;
mod staging;
mod stored;
mod stored_scan;
mod table;
mod table_cursor;
mod table_index;
mod table_writer;
mod view;

pub use backup::{Backup, BackupWriter};
pub use digest::MarkDigest;
pub use fault::{IndexError, StateError, StateFault};
pub use files::{MAX_READ_BYTES, PinnedManifest};
pub use index::{Index, IndexChange, IndexFactory};
pub use keeper::{Keeper, KeeperStep};
pub use manifest::{FileEntry, Layer, LayerFile, Manifest};
pub use memory_index::{MemoryIndex, MemoryIndexFactory};
pub use options::{Grouping, StateOptions};
pub use record::{DecodeError, Key, MAX_KEY_BYTES, MAX_VALUE_BYTES, Record};
pub use remains::Remains;
pub use room::FreeSpace;
pub use shared::{Durable, StateCounters};
pub use sled_index::SledIndexFactory;
pub use staging::{Staged, Staging};
pub use view::View;

pub(crate) use manifest_file::load as load_manifest;

use crate::Position;
use crate::disk::Disk;
use crate::format::Format;
use bytes::Bytes;
use overlay::Current;
use room::{Reserve, Room};
use shared::Shared;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::sync::watch;
use tokio::time::Instant;

/// A writer must wait while [`StateOptions::max_frozen`] overlays are frozen. [`StateStore::mark`]
/// panics at this multiple of the limit, because the writer did not wait.
const FROZEN_FACTOR: usize = 8;

/// A handle to the state of a node. The keeper stops when the last handle is dropped.
#[derive(Debug)]
pub struct StateStore<R: Record> {
    handle: Arc<Handle<R>>,
}

#[derive(Debug)]
struct Handle<R>(Arc<Shared<R>>);

impl<R> Drop for Handle<R> {
    fn drop(&mut self) {
        self.0.stop();
    }
}

impl<R: Record> Clone for StateStore<R> {
    fn clone(&self) -> Self {
        Self {
            handle: self.handle.clone(),
        }
    }
}

impl<R: Record> StateStore<R> {
    /// Opens the state in a directory, or creates an empty state. Reads the manifest and the newest
    /// files. Files of format 3 are read whole, which blocks for seconds for each gigabyte.
    ///
    /// # Errors
    /// [`StateError::Damaged`] names the damaged file. The node must not start then.
    pub fn open(
        disk: Arc<dyn Disk>,
        index: Arc<dyn IndexFactory>,
        dir: &Path,
        options: StateOptions,
    ) -> Result<(Self, Keeper<R>), StateError> {
        let shared = Arc::new(open::open(disk, index, dir, options)?);
        let keeper = Keeper::new(shared.clone());
        Ok((
            Self {
                handle: Arc::new(Handle(shared)),
            },
            keeper,
        ))
    }

    /// Returns the last applied entry. After opening, this is the entry of the newest durable mark.
    #[must_use]
    pub fn applied(&self) -> Option<Position> {
        self.current().applied
    }

    /// Returns the `meta` of the last mark. After opening, this is the `meta` of the newest durable
    /// mark.
    #[must_use]
    pub fn meta(&self) -> Bytes {
        self.current().meta.clone()
    }

    /// Returns a view of the current state. Cheap, and free of cost when dropped before the next
    /// merge.
    #[must_use]
    pub fn view(&self) -> View<R> {
        View::of(&self.current(), &self.shared().fronts)
    }

    /// Adds the changes of an applied entry to the overlay. They become visible together. There
    /// must be only one writer, and positions must not descend. Several calls may use the same
    /// position, one for each mutation of an entry.
    pub fn merge(&self, changes: Vec<(Key, Option<Arc<R>>)>, applied: Position) {
        Arc::make_mut(&mut self.current()).merge(changes, applied);
    }

    /// Freezes the overlay at the applied position, without a copy. Call this while applying a
    /// replicated mark, so that all replicas freeze at the same entry. Call this only when
    /// [`StateStore::frozen_full`] is false: wait with [`StateStore::wait_for_room`] or
    /// [`StateStore::wait_for_room_async`] before. Does nothing before the first merge.
    pub fn mark(&self, meta: Bytes) {
        let mut current = self.current();
        let bound = self.shared().options.max_frozen * FROZEN_FACTOR;
        assert!(
            current.frozen.len() < bound,
            "the writer waits while too many overlays are frozen"
        );
        let marked_at = &self.shared().marked_at;
        *marked_at.lock() = Some(Instant::now());
        if Arc::make_mut(&mut current).freeze(meta, *self.shared().format.lock()) {
            self.shared().frozen.send_replace(current.frozen.len());
            drop(current);
            self.shared().wake.wake();
        }
    }

    /// Writes all later marks in format 4. Older programs cannot open the state afterwards.
    pub fn raise_format(&self) {
        *self.shared().format.lock() = Format::Four;
    }

    /// Returns the time at which this node applied the last mark. `None` after opening, until the
    /// next mark.
    #[must_use]
    pub fn marked_at(&self) -> Option<Instant> {
        let marked_at = &self.shared().marked_at;
        *marked_at.lock()
    }

    /// Returns the approximate bytes of all overlays: keys, [`Record::weight`] and the maps.
    #[must_use]
    pub fn overlay_bytes(&self) -> usize {
        self.current().bytes()
    }

    /// Returns the approximate bytes of the active overlay, which the next mark would freeze.
    #[must_use]
    pub fn active_bytes(&self) -> usize {
        self.current().active_bytes
    }

    /// Returns whether the next mark must wait for the keeper, because too many overlays are
    /// frozen.
    #[must_use]
    pub fn frozen_full(&self) -> bool {
        self.is_full(&self.current())
    }

    /// Blocks until the next mark is allowed. Returns false when the store was stopped or its
    /// keeper has failed.
    #[must_use]
    pub fn wait_for_room(&self) -> bool {
        let shared = self.shared();
        let mut current = self.current();
        while self.is_full(&current) && !shared.is_stopping() {
            shared.room.wait(&mut current);
        }
        !shared.is_stopping()
    }

    /// Does the same as [`StateStore::wait_for_room`], without blocking the thread.
    pub async fn wait_for_room_async(&self) -> bool {
        let shared = self.shared();
        let mut frozen = shared.frozen.subscribe();
        let full = shared.options.max_frozen;
        let waited = frozen
            .wait_for(|frozen| *frozen < full || shared.is_stopping())
            .await;
        waited.is_ok() && !shared.is_stopping()
    }

    /// Returns counters of the state's memory and disk use.
    #[must_use]
    pub fn counters(&self) -> StateCounters {
        let counts = &self.shared().counts;
        let stored = self.shared().stored();
        let (manifest, cache) = (&stored.manifest, &stored.cache);
        let (files, file_bytes) = (stored.tables().count() as u64, manifest.file_bytes());
        let cache_bytes = cache.pages.weight();
        let current = self.current();
        StateCounters {
            overlay_records: current.active.len() as u64,
            overlay_bytes: current.bytes() as u64,
            dead_passed: current.learned.dead_passed(),
            frozen: current.frozen.len() as u64,
            deltas: manifest.layers.len().saturating_sub(1) as u64,
            files,
            file_bytes,
            live_bytes: manifest.live_bytes,
            cache_bytes,
            pages_read: cache.pages_read.load(Ordering::Relaxed),
            page_bytes_read: cache.page_bytes_read.load(Ordering::Relaxed),
            index_scans: self.shared().fronts.scans.load(Ordering::Relaxed),
            merge_lacking_bytes: counts.merge_lacking_bytes.load(Ordering::Relaxed),
            index_puts: counts.index_puts.load(Ordering::Relaxed),
            index_deletes: counts.index_deletes.load(Ordering::Relaxed),
            index_batches: counts.index_batches.load(Ordering::Relaxed),
            index_bytes: counts.index_bytes.load(Ordering::Relaxed),
            deltas_written: counts.deltas_written.load(Ordering::Relaxed),
            delta_bytes: counts.delta_bytes.load(Ordering::Relaxed),
            merges: counts.merges.load(Ordering::Relaxed),
            merge_bytes: counts.merge_bytes.load(Ordering::Relaxed),
        }
    }

    /// Returns a channel with the newest durable mark. The log may be purged up to its position.
    #[must_use]
    pub fn durable(&self) -> watch::Receiver<Durable> {
        self.shared().durable.subscribe()
    }

    /// Returns the digests of the last completed marks, oldest first, at most
    /// [`StateOptions::kept_digests`].
    #[must_use]
    pub fn digests(&self) -> Vec<MarkDigest> {
        self.shared().digests().iter().copied().collect()
    }

    /// Returns a channel with the newest of the [`StateStore::digests`].
    #[must_use]
    pub fn newest_digest(&self) -> watch::Receiver<Option<MarkDigest>> {
        self.shared().newest_digest.subscribe()
    }

    /// Reads all files, and computes the digest of the durable state from them. Returns the
    /// digest with its mark. Blocks. For inspection and tests.
    ///
    /// # Errors
    /// [`StateError`] when a file cannot be read.
    pub fn recompute_digest(&self) -> Result<Option<MarkDigest>, StateError> {
        let pinned = self.manifest();
        let Manifest { mark, position, .. } = *pinned.manifest();
        pinned.check()?;
        let (digest, _) = pinned.0.measure()?;
        Ok(position.map(|position| MarkDigest {
            mark,
            position,
            digest,
        }))
    }

    /// Returns the files of the durable state. They stay on disk while the returned value exists.
    #[must_use]
    pub fn manifest(&self) -> PinnedManifest {
        PinnedManifest(self.shared().stored())
    }

    /// Begins to receive the state of another node, or continues an earlier attempt.
    ///
    /// # Errors
    /// [`StateError::Staged`] for an invalid manifest or one whose files have no room, and
    /// [`StateError::Io`].
    pub fn stage(&self, manifest: Manifest) -> Result<Staging, StateError> {
        self.stage_beside(manifest, self.manifest())
    }

    /// Does the same as [`StateStore::stage`], but keeps this node's layers if the other node has
    /// had the same state, and takes only the newer layers.
    ///
    /// # Errors
    /// Those of [`StateStore::stage`].
    pub fn stage_newer(&self, manifest: Manifest) -> Result<Staging, StateError> {
        let own = self.manifest();
        self.stage_beside(manifest.on_top_of(own.manifest()), own)
    }

    fn stage_beside(&self, manifest: Manifest, own: PinnedManifest) -> Result<Staging, StateError> {
        let shared = self.shared();
        let present: Vec<FileEntry> = own.manifest().files().cloned().collect();
        let held = Arc::new((own, shared.leftovers.lock().claim()));
        let staging = Staging::start(shared.disk.clone(), &shared.dir, manifest, &present, held)?;
        staging.check_room(Room::measure(shared).beyond(Reserve::ToRun))?;
        Ok(staging)
    }

    /// Replaces the whole state: overlays and files. Blocks while files of format 3 are read.
    /// Existing views do not change. After a crash, the state is either the old or the new one. The
    /// caller must not merge or mark meanwhile.
    ///
    /// # Errors
    /// [`StateError`]. The old state remains, unless writing the manifest failed. Then the node
    /// must restart.
    pub fn install(&self, staged: Staged) -> Result<(), StateError> {
        let shared = self.shared();
        // Holds the lock to the end, so that the keeper cannot add a file to the manifest
        // meanwhile.
        let mut files = shared.files();
        staged.rename(&*shared.disk, &shared.dir)?;
        let Staged {
            manifest, _held, ..
        } = staged;
        let stored = Arc::new(files.open(manifest)?);
        let generation = self.current().generation + 1;
        let next = Arc::new(Current::on_disk(stored.clone(), &shared.dir, generation)?);
        files.save(&stored)?;
        let old = {
            let mut current = self.current();
            let old = std::mem::replace(&mut *current, next);
            shared.digests().clear();
            shared.frozen.send_replace(0);
            shared.room.notify_all();
            old
        };
        shared.announce(&stored.manifest);
        drop(files);
        drop((old, _held));
        shared.wake.wake();
        Ok(())
    }

    /// Returns the free space on the device.
    ///
    /// # Errors
    /// When the disk cannot report its free space.
    pub fn space(&self) -> io::Result<FreeSpace> {
        let space = self.shared().disk.space(&self.shared().dir)?;
        Ok(Room::of(space, self.shared()).free_space())
    }

    /// Stops the keeper. The log still has the frozen changes that are not durable.
    pub fn stop(&self) {
        self.shared().stop();
    }

    fn shared(&self) -> &Shared<R> {
        &self.handle.0
    }

    fn current(&self) -> parking_lot::MutexGuard<'_, Arc<Current<R>>> {
        self.shared().current()
    }

    fn is_full(&self, current: &Current<R>) -> bool {
        current.frozen.len() >= self.shared().options.max_frozen
    }
}
