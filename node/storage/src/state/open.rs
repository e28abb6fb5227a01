//! Opens the state in a directory.

use super::cache::Cache;
use super::fault::StateError;
use super::file_check::check_table;
use super::files::Files;
use super::fronts::INDEX_DIR;
use super::index::IndexFactory;
use super::manifest::{MANIFEST_FILE, Manifest, is_data};
use super::manifest_file::{load, save};
use super::options::StateOptions;
use super::overlay::Current;
use super::record::Record;
use super::room::Room;
use super::shared::{Counts, Durable, Shared, Wake};
use super::staging::{STAGED_SUFFIX, remove_staged};
use super::stored::Stored;
use crate::disk::Disk;
use parking_lot::{Condvar, Mutex};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use steadfast_planted::{Bug, planted};
use tokio::sync::watch;

/// Opens the state in `dir`, or creates an empty state.
pub(crate) fn open<R: Record>(
    disk: Arc<dyn Disk>,
    factory: Arc<dyn IndexFactory>,
    dir: &Path,
    options: StateOptions,
) -> Result<Shared<R>, StateError> {
    disk.create_dir_all(dir)
        .map_err(StateError::io("create", dir))?;
    let manifest = match manifest_of(&*disk, dir)? {
        Some(manifest) => {
            // A killed process may have renamed files without syncing the directory. After opening,
            // the state counts as durable and the log is purged, so the directory must be synced
            // first.
            disk.sync_dir(dir).map_err(StateError::io("fsync", dir))?;
            manifest
        }
        None => {
            let empty = Manifest::default();
            save(&*disk, dir, &empty)?;
            empty
        }
    };
    clean(&*disk, dir, &manifest)?;
    let is_low = |space| Room::new(space, options.min_free_bytes, 0).free_space().low;
    if disk.space(dir).is_ok_and(is_low) {
        remove_staged(&*disk, dir, &[])?;
    }
    let wake = Arc::new(Wake::default());
    let cache = Arc::new(Cache::new(disk.clone(), options.cache_bytes, wake.clone()));
    let mut files = Files::new(cache, dir.to_path_buf(), options, manifest.format);
    let mut stored = files.open(manifest)?;
    check_newest(&stored, options.check_at_open_bytes)?;
    if planted(Bug::NewestFileSkippedAtStart)
        && let [.., before, newest] = &mut stored.layers[..]
    {
        *newest = before.clone();
    }
    let stored = Arc::new(stored);
    let shared = Shared {
        disk,
        factory,
        dir: dir.to_path_buf(),
        options,
        current: Mutex::new(Arc::new(Current::on_disk(stored.clone(), dir, 0)?)),
        files: Mutex::new(files),
        fronts: Arc::default(),
        marked_at: Mutex::default(),
        format: Mutex::default(),
        digests: Mutex::default(),
        newest_digest: watch::Sender::new(None),
        durable: watch::Sender::new(Durable::default()),
        frozen: watch::Sender::new(0),
        room: Condvar::new(),
        stopping: AtomicBool::new(false),
        leftovers: Mutex::default(),
        wake,
        counts: Counts::default(),
    };
    shared.announce(&stored.manifest);
    Ok(shared)
}

/// Returns `None` for a new directory. One that has state files has lost its manifest.
pub(super) fn manifest_of(disk: &dyn Disk, dir: &Path) -> Result<Option<Manifest>, StateError> {
    let manifest = load(disk, dir)?;
    let names = disk.list(dir).map_err(StateError::io("list", dir))?;
    if manifest.is_none() && names.iter().any(|name| is_data(name)) {
        return Err(StateError::damaged(
            &dir.join(MANIFEST_FILE),
            "it is missing",
        ));
    }
    Ok(manifest)
}

/// Removes the remains of a crash, and the indexes of older programs. Staged files stay, so that
/// their transfer continues.
fn clean(disk: &dyn Disk, dir: &Path, manifest: &Manifest) -> Result<(), StateError> {
    let listed: BTreeSet<&String> = manifest.files().map(|file| &file.name).collect();
    for name in disk.list(dir).map_err(StateError::io("list", dir))? {
        let path = dir.join(&name);
        let is_unused = is_data(&name) && !listed.contains(&name) && !name.ends_with(STAGED_SUFFIX);
        if is_unused || name.ends_with(".tmp") {
            disk.remove(&path)
                .map_err(StateError::io("remove", &path))?;
        } else if name.starts_with("index-") && name != INDEX_DIR {
            disk.remove_dir_all(&path)
                .map_err(StateError::io("remove", &path))?;
        }
    }
    Ok(())
}

/// Checks the newest files, which a crash is most likely to have damaged, up to `bytes` in total.
fn check_newest(stored: &Stored, mut bytes: u64) -> Result<(), StateError> {
    for table in stored.tables().rev() {
        let is_checked = table.checked_at.lock().is_some();
        if !is_checked && table.entry.len <= bytes {
            bytes -= table.entry.len;
            check_table(&*stored.cache.disk, table)?;
        }
    }
    Ok(())
}
