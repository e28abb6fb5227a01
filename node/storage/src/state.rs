//! The replicated state on disk. Recent changes are in memory, in an overlay. Immutable files hold
//! the durable state. An index over the files can be rebuilt at any time.
//!
//! The owner applies entries in order with [`StateStore::merge`]. When the replicated input asks
//! for a mark, the owner calls [`StateStore::mark`], which freezes the overlay. The [`Keeper`]
//! writes each frozen overlay to a delta file, which makes the mark durable, and then to the index.
//! A [`StateStore::view`] stays consistent meanwhile. After a restart, the state is that of the
//! newest durable mark. The log has the later entries.

mod backup;
mod block;
mod digest;
mod fault;
mod feed;
mod files;
#[doc(hidden)]
pub mod fuzz;
mod gaps;
mod index;
mod keeper;
mod manifest;
mod memory_index;
mod merge;
mod merge_plan;
mod open;
mod options;
mod overlay;
mod packed;
mod record;
mod record_file;
mod renewal;
mod room;
mod shared;
mod sled_index;
mod staging;
mod undo;
mod view;

pub use backup::{Backup, BackupWriter};
pub use digest::MarkDigest;
pub use fault::{IndexError, StateError, StateFault};
pub use files::{MAX_READ_BYTES, PinnedManifest};
pub use index::{Index, IndexChange, IndexFactory};
pub use keeper::{Keeper, KeeperStep};
pub use manifest::{FileEntry, Manifest};
pub use memory_index::{MemoryIndex, MemoryIndexFactory};
pub use options::StateOptions;
pub use record::{DecodeError, Key, MAX_KEY_BYTES, MAX_VALUE_BYTES, Record};
pub use room::FreeSpace;
pub use shared::{Durable, StateCounters};
pub use sled_index::SledIndexFactory;
pub use staging::{Staged, Staging};
pub use view::View;

use crate::Position;
use crate::disk::Disk;
use bytes::Bytes;
use manifest::LocalManifest;
use overlay::Layers;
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
    /// Opens the state in a directory, or creates an empty state. Reads all files to check them,
    /// and adds missing records to the index. Blocks for seconds when the state has gigabytes.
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
        self.layers().applied
    }

    /// Returns the `meta` of the last mark. After opening, this is the `meta` of the newest durable
    /// mark.
    #[must_use]
    pub fn meta(&self) -> Bytes {
        self.layers().meta.clone()
    }

    /// Returns a view of the current state. Cheap, and free of cost when dropped before the next
    /// merge.
    #[must_use]
    pub fn view(&self) -> View<R> {
        View::of(&self.layers())
    }

    /// Adds the changes of an applied entry to the overlay. They become visible together. There
    /// must be only one writer, and positions must not descend. Several calls may use the same
    /// position, one for each mutation of an entry.
    pub fn merge(&self, changes: Vec<(Key, Option<Arc<R>>)>, applied: Position) {
        self.layers().merge(changes, applied);
    }

    /// Freezes the overlay at the applied position, without a copy. Call this while applying a
    /// replicated mark, so that all replicas freeze at the same entry. Call this only when
    /// [`StateStore::frozen_full`] is false: wait with [`StateStore::wait_for_room`] or
    /// [`StateStore::wait_for_room_async`] before. Does nothing before the first merge.
    pub fn mark(&self, meta: Bytes) {
        let mut layers = self.layers();
        let bound = self.shared().options.max_frozen * FROZEN_FACTOR;
        assert!(
            layers.frozen.len() < bound,
            "the writer waits while too many overlays are frozen"
        );
        let marked_at = &self.shared().marked_at;
        *marked_at.lock() = Some(Instant::now());
        if layers.freeze(meta) {
            self.shared().frozen.send_replace(layers.frozen.len());
            drop(layers);
            self.shared().wake.wake();
        }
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
        self.layers().bytes()
    }

    /// Returns the approximate bytes of the active overlay, which the next mark would freeze.
    #[must_use]
    pub fn active_bytes(&self) -> usize {
        self.layers().active_bytes
    }

    /// Returns whether the next mark must wait for the keeper, because too many overlays are
    /// frozen.
    #[must_use]
    pub fn frozen_full(&self) -> bool {
        self.is_full(&self.layers())
    }

    /// Blocks until the next mark is allowed. Returns false when the store was stopped or its
    /// keeper has failed.
    #[must_use]
    pub fn wait_for_room(&self) -> bool {
        let shared = self.shared();
        let mut layers = self.layers();
        while self.is_full(&layers) && !shared.is_stopping() {
            shared.room.wait(&mut layers);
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
        let deltas = self.shared().files().manifest().deltas.len();
        let layers = self.layers();
        StateCounters {
            overlay_records: layers.active.len() as u64,
            overlay_bytes: layers.bytes() as u64,
            dead_passed: layers.learned.dead_passed(),
            frozen: layers.frozen.len() as u64,
            deltas: deltas as u64,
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

    /// Reads all files, and computes the digest of the durable state without the index. Returns the
    /// digest with its mark. Blocks. For inspection and tests.
    ///
    /// # Errors
    /// [`StateError`] when a file cannot be read.
    pub fn recompute_digest(&self) -> Result<Option<MarkDigest>, StateError> {
        let pinned = self.manifest();
        let Manifest { mark, position, .. } = *pinned.manifest();
        let digest = merge::digest_of(&pinned)?;
        Ok(position.map(|position| MarkDigest {
            mark,
            position,
            digest,
        }))
    }

    /// Returns the files of the durable state. They stay on disk while the returned value exists.
    #[must_use]
    pub fn manifest(&self) -> PinnedManifest {
        self.shared().files().pin()
    }

    /// Begins to receive the state of another node, or continues an earlier attempt.
    ///
    /// # Errors
    /// [`StateError::Staged`] for an invalid manifest or one whose files have no room, and
    /// [`StateError::Io`].
    pub fn stage(&self, manifest: Manifest) -> Result<Staging, StateError> {
        let shared = self.shared();
        let claim = shared.leftovers.lock().claim();
        let staging = Staging::start(
            shared.disk.clone(),
            &shared.dir,
            manifest,
            &self.manifest(),
            claim,
        )?;
        let rests = staging
            .missing()
            .iter()
            .map(|file| file.len - staging.received(&file.name));
        let needed = rests.fold(0, u64::saturating_add);
        let room = Room::measure(shared).beyond(Reserve::ToRun);
        if needed > room {
            return Err(StateError::Staged(format!(
                "its files need {needed} more bytes, and the disk has room for {room}; free some \
                 space or enlarge the disk"
            )));
        }
        Ok(staging)
    }

    /// Replaces the whole state: overlays, files and index. Blocks while a new index is built.
    /// Existing views do not change. After a crash, the state is either the old or the new one. The
    /// caller must not merge or mark meanwhile.
    ///
    /// # Errors
    /// [`StateError`]. The old state remains, unless writing the manifest failed. Then the node
    /// must restart.
    pub fn install(&self, staged: Staged) -> Result<(), StateError> {
        let shared = self.shared();
        let disk = &*shared.disk;
        let Staged {
            manifest,
            moved,
            present,
            _claim,
        } = staged;
        // Holds the lock to the end, so that the keeper cannot add a file to the manifest
        // meanwhile.
        let mut files = shared.files();
        for entry in &moved {
            let from = staging::staged_path(&shared.dir, &entry.name);
            disk.rename(&from, &shared.dir.join(&entry.name))
                .map_err(StateError::io("rename", &from))?;
        }
        disk.sync_dir(&shared.dir)
            .map_err(StateError::io("fsync", &shared.dir))?;
        let old_number = files.local().index;
        let local = LocalManifest {
            index: files.next_index_number(),
            manifest,
        };
        let index = open::index_dir(&shared.dir, local.index);
        let (packed, progress) = open::build_index(
            disk,
            &*shared.factory,
            &shared.dir,
            &index,
            &local.manifest,
            shared.options,
            &shared.counts,
        )?;
        let generation = self.layers().generation + 1;
        let next = Layers::on_disk(packed, &local.manifest, generation)?;
        files.replace(local)?;
        drop(present);
        let manifest = files.manifest();
        let durable = Durable {
            position: manifest.position,
            mark: manifest.mark,
        };
        let old = {
            let mut layers = self.layers();
            let old = std::mem::replace(&mut *layers, next);
            shared.digests().clear();
            shared.frozen.send_replace(0);
            shared.room.notify_all();
            old
        };
        drop(files);
        shared
            .replaced()
            .push((old.packed.clone(), open::index_dir(&shared.dir, old_number)));
        drop(old);
        if let Some(position) = durable.position {
            shared.add_digest(MarkDigest {
                mark: durable.mark,
                position,
                digest: progress.digest,
            });
        }
        shared.durable.send_replace(durable);
        shared.wake.wake();
        Ok(())
    }

    /// Returns the free space on the device.
    ///
    /// # Errors
    /// When the disk cannot report its free space.
    pub fn space(&self) -> io::Result<FreeSpace> {
        let space = self.shared().disk.space(&self.shared().dir)?;
        Ok(Room::new(space, self.shared().options.min_free_bytes).free_space())
    }

    /// Stops the keeper. The log still has the frozen changes that are not durable.
    pub fn stop(&self) {
        self.shared().stop();
    }

    fn shared(&self) -> &Shared<R> {
        &self.handle.0
    }

    fn layers(&self) -> parking_lot::MutexGuard<'_, Layers<R>> {
        self.shared().layers()
    }

    fn is_full(&self, layers: &Layers<R>) -> bool {
        layers.frozen.len() >= self.shared().options.max_frozen
    }
}
