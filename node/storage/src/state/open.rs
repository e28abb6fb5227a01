//! Opens the state in a directory, and builds its index.

use super::digest::MarkDigest;
use super::fault::StateError;
use super::feed::Feeder;
use super::files::Files;
use super::index::{Index, IndexFactory};
use super::manifest::{LocalManifest, MANIFEST_FILE, Manifest, load, save};
use super::options::StateOptions;
use super::overlay::Layers;
use super::packed::{IndexProgress, Packed};
use super::record::Record;
use super::record_file::RecordReader;
use super::room::Room;
use super::shared::{Counts, Durable, Shared, Wake};
use super::staging::{STAGED_SUFFIX, remove_staged};
use crate::disk::Disk;
use parking_lot::{Condvar, Mutex};
use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use steadfast_planted::{Bug, planted};
use tokio::sync::watch;

const INDEX_PREFIX: &str = "index-";

/// Returns the directory of an index.
pub(crate) fn index_dir(dir: &Path, number: u64) -> PathBuf {
    dir.join(format!("{INDEX_PREFIX}{number}"))
}

/// Opens the state in `dir`, or creates an empty state.
pub(crate) fn open<R: Record>(
    disk: Arc<dyn Disk>,
    factory: Arc<dyn IndexFactory>,
    dir: &Path,
    options: StateOptions,
) -> Result<Shared<R>, StateError> {
    disk.create_dir_all(dir)
        .map_err(StateError::io("create", dir))?;
    let local = match load(&*disk, dir)? {
        Some(local) => {
            // A killed process may have renamed files without syncing the directory. After opening,
            // the state counts as durable and the log is purged, so the directory must be synced
            // first.
            disk.sync_dir(dir).map_err(StateError::io("fsync", dir))?;
            local
        }
        None => start_empty(&*disk, dir)?,
    };
    clean(&*disk, &*factory, dir, &local)?;
    let is_low = |space| Room::new(space, options.min_free_bytes).free_space().low;
    if disk.space(dir).is_ok_and(is_low) {
        remove_staged(&*disk, dir, &[])?;
    }
    let files = Files::open(disk.clone(), dir.to_path_buf(), local)?;
    let manifest = files.manifest();
    let counts = Counts::default();
    let index = index_dir(dir, files.local().index);
    let (packed, mut progress) =
        current_index(&*disk, &*factory, dir, &index, manifest, options, &counts)?;
    let layers = match Layers::on_disk(packed, manifest, 0) {
        Err(StateError::Index(error)) => {
            tracing::warn!(%error, "the index is damaged: it is rebuilt from the state files");
            let (packed, rebuilt) =
                build_index(&*disk, &*factory, dir, &index, manifest, options, &counts)?;
            progress = rebuilt;
            Layers::on_disk(packed, manifest, 0)?
        }
        opened => opened?,
    };
    let digest = manifest.position.map(|position| MarkDigest {
        mark: manifest.mark,
        position,
        digest: progress.digest,
    });
    let durable = Durable {
        position: manifest.position,
        mark: manifest.mark,
    };
    Ok(Shared {
        disk,
        factory,
        dir: dir.to_path_buf(),
        options,
        layers: Mutex::new(layers),
        files: Mutex::new(files),
        replaced: Mutex::default(),
        marked_at: Mutex::default(),
        digests: Mutex::new(VecDeque::from_iter(digest)),
        newest_digest: watch::Sender::new(digest),
        durable: watch::Sender::new(durable),
        frozen: watch::Sender::new(0),
        room: Condvar::new(),
        stopping: AtomicBool::new(false),
        leftovers: Mutex::default(),
        wake: Wake::default(),
        counts,
    })
}

/// Creates an empty state. Fails when the directory has state files, because then the manifest was
/// lost.
fn start_empty(disk: &dyn Disk, dir: &Path) -> Result<LocalManifest, StateError> {
    let names = disk.list(dir).map_err(StateError::io("list", dir))?;
    if names.iter().any(|name| is_data(name)) {
        return Err(StateError::damaged(
            &dir.join(MANIFEST_FILE),
            "it is missing",
        ));
    }
    let local = LocalManifest {
        index: 1,
        manifest: Manifest::default(),
    };
    save(disk, dir, &local)?;
    Ok(local)
}

fn is_data(name: &str) -> bool {
    name.starts_with("base-") || name.starts_with("delta-")
}

/// Removes the remains of a crash: files that are not in the manifest, and old indexes. Staged
/// files stay, so that their transfer continues.
fn clean(
    disk: &dyn Disk,
    factory: &dyn IndexFactory,
    dir: &Path,
    local: &LocalManifest,
) -> Result<(), StateError> {
    let index = format!("{INDEX_PREFIX}{}", local.index);
    for name in disk.list(dir).map_err(StateError::io("list", dir))? {
        let path = dir.join(&name);
        let named = local.manifest.files().any(|file| file.name == name);
        if (is_data(&name) && !named && !name.ends_with(STAGED_SUFFIX)) || name.ends_with(".tmp") {
            disk.remove(&path)
                .map_err(StateError::io("remove", &path))?;
        } else if name.starts_with(INDEX_PREFIX) && name != index {
            factory.discard(&path)?;
        }
    }
    Ok(())
}

/// Returns an index with all records of the manifest's files. Adds the missing records to the
/// existing index, or builds a new index.
fn current_index(
    disk: &dyn Disk,
    factory: &dyn IndexFactory,
    dir: &Path,
    index: &Path,
    manifest: &Manifest,
    options: StateOptions,
    counts: &Counts,
) -> Result<(Arc<Packed>, IndexProgress), StateError> {
    let oldest = manifest.base.as_ref().map_or(0, |base| base.mark);
    let found: Arc<dyn Index> = factory.open(index)?;
    let packed = Arc::new(Packed::new(found));
    match packed.progress() {
        Ok(mut progress) => {
            progress.estimate_live_bytes(manifest);
            if (oldest..=manifest.mark).contains(&progress.mark) {
                match feed(disk, dir, &packed, manifest, progress, options, counts) {
                    Err(StateError::Index(error)) => {
                        tracing::warn!(%error, "the index is damaged: it is rebuilt from the state files");
                    }
                    fed => return Ok((packed, fed?)),
                }
            }
        }
        Err(error) => {
            tracing::warn!(%error, "the index is damaged: it is rebuilt from the state files")
        }
    }
    drop(packed);
    build_index(disk, factory, dir, index, manifest, options, counts)
}

/// Builds a new index from all files of a manifest.
pub(crate) fn build_index(
    disk: &dyn Disk,
    factory: &dyn IndexFactory,
    dir: &Path,
    index: &Path,
    manifest: &Manifest,
    options: StateOptions,
    counts: &Counts,
) -> Result<(Arc<Packed>, IndexProgress), StateError> {
    factory.discard(index)?;
    let packed = Arc::new(Packed::new(factory.open(index)?));
    let progress = feed(
        disk,
        dir,
        &packed,
        manifest,
        IndexProgress::EMPTY,
        options,
        counts,
    )?;
    Ok((packed, progress))
}

fn feed(
    disk: &dyn Disk,
    dir: &Path,
    packed: &Arc<Packed>,
    manifest: &Manifest,
    mut progress: IndexProgress,
    options: StateOptions,
    counts: &Counts,
) -> Result<IndexProgress, StateError> {
    let done = progress.mark;
    for file in manifest.files().filter(|file| file.mark > done) {
        if file.mark == manifest.mark && planted(Bug::NewestFileSkippedAtStart) {
            progress.mark = file.mark;
            break;
        }
        let source = RecordReader::open(disk, &dir.join(&file.name))?;
        let (now, counters) = Feeder::new(packed.clone(), source, options, progress, None).run()?;
        counts.add_feed(counters);
        progress = now;
    }
    Ok(progress)
}
