//! Replaces a damaged state by that of another node, and keeps the files that are still whole.

use super::fault::StateError;
use super::file_check::check_file;
use super::manifest::{FileEntry, Manifest, is_data};
use super::manifest_file::save;
use super::room::{Reserve, Room};
use super::staging::{STAGED_SUFFIX, Staged, Staging};
use super::table_writer::remove_file;
use crate::directory::record_format;
use crate::disk::Disk;
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The files of a state that is not open, after a check of all of them.
#[derive(Debug)]
pub struct Remains {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    min_free_bytes: u64,
    /// Empty if the manifest is damaged.
    manifest: Manifest,
    whole: BTreeSet<String>,
}

impl Remains {
    /// Reads all files. Also returns the first damage, if there is one.
    ///
    /// # Errors
    /// [`StateError::Io`].
    pub fn check(
        disk: Arc<dyn Disk>,
        dir: &Path,
        min_free_bytes: u64,
    ) -> Result<(Self, Option<StateError>), StateError> {
        disk.create_dir_all(dir)
            .map_err(StateError::io("create", dir))?;
        let mut first = None;
        let manifest = survive(super::open::manifest_of(&*disk, dir), &mut first)?;
        let manifest = manifest.flatten().unwrap_or_default();
        let mut whole = BTreeSet::new();
        for file in manifest.files() {
            if survive(check_file(&*disk, &dir.join(&file.name), file), &mut first)?.is_some() {
                whole.insert(file.name.clone());
            }
        }
        let dir = dir.to_path_buf();
        let remains = Self {
            disk,
            dir,
            min_free_bytes,
            manifest,
            whole,
        };
        Ok((remains, first))
    }

    /// Returns the manifest, or an empty one if it is damaged.
    #[must_use]
    pub fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// Begins to receive the state of another node, or continues an earlier attempt. Keeps the
    /// layers below the damage if that node has had them, and each whole file that it has too.
    ///
    /// # Errors
    /// [`StateError::Staged`] for an invalid manifest or one whose files have no room, and
    /// [`StateError::Io`].
    pub fn stage(&self, theirs: Manifest) -> Result<Staging, StateError> {
        let manifest = theirs.on_top_of(&self.whole_layers());
        manifest.check().map_err(StateError::Staged)?;
        let mut present = Vec::new();
        for file in manifest.files() {
            if self.has(file)? {
                present.push(file.clone());
            }
        }
        let disk = self.disk.clone();
        let staging = Staging::start(disk, &self.dir, manifest, &present, Arc::new(()))?;
        if staging.check_room(self.room()).is_err() {
            self.remove_all_but(&present)?;
            staging.check_room(self.room())?;
        }
        Ok(staging)
    }

    /// Makes the received files the state. Opening it removes the files of before.
    ///
    /// # Errors
    /// [`StateError::Io`].
    pub fn install(&self, staged: &Staged) -> Result<(), StateError> {
        let disk = &*self.disk;
        staged.rename(disk, &self.dir)?;
        if let Some(data_dir) = self.dir.parent() {
            let recorded = record_format(disk, data_dir, staged.manifest.format);
            let recorded = recorded.map_err(io::Error::other);
            recorded.map_err(StateError::io("raise the format of", data_dir))?;
        }
        save(disk, &self.dir, &staged.manifest)
    }

    /// Returns the state of the newest mark below the damage.
    fn whole_layers(&self) -> Manifest {
        // The output of an unfinished merge needs its inputs.
        let merges = self
            .manifest
            .layers
            .chunk_by(|_, next| !next.floor.is_empty());
        let whole = merges.take_while(|layers| {
            let mut files = layers.iter().flat_map(|layer| &layer.files);
            files.all(|file| self.whole.contains(&file.entry.name))
        });
        let layers: Vec<_> = whole.flatten().cloned().collect();
        Manifest {
            mark: layers.last().map_or(0, |layer| layer.mark),
            layers,
            ..Manifest::default()
        }
    }

    /// Files outside the manifest count too, because the manifest may be lost.
    fn has(&self, file: &FileEntry) -> Result<bool, StateError> {
        let path = self.dir.join(&file.name);
        if self.whole.contains(&file.name) {
            // An earlier attempt may have removed it.
            let exists = self.disk.exists(&path);
            return exists.map_err(StateError::io("look for", &path));
        }
        Ok(survive(check_file(&*self.disk, &path, file), &mut None)?.is_some())
    }

    fn room(&self) -> u64 {
        let space = self.disk.space(&self.dir);
        let room = |space| Room::new(space, self.min_free_bytes, 0).beyond(Reserve::ToRun);
        space.map_or(u64::MAX, room)
    }

    /// Frees the room of the old state. Another node has just offered a whole one.
    fn remove_all_but(&self, kept: &[FileEntry]) -> Result<(), StateError> {
        let kept: BTreeSet<_> = kept.iter().map(|file| &file.name).collect();
        let names = self.disk.list(&self.dir);
        for name in names.map_err(StateError::io("list", &self.dir))? {
            if is_data(&name) && !name.ends_with(STAGED_SUFFIX) && !kept.contains(&name) {
                remove_file(&*self.disk, &self.dir.join(name))?;
            }
        }
        Ok(())
    }
}

/// Turns damage into `None`, and keeps the first.
fn survive<T>(
    result: Result<T, StateError>,
    first: &mut Option<StateError>,
) -> Result<Option<T>, StateError> {
    match result {
        Err(damage) if damage.is_damage() => {
            first.get_or_insert(damage);
            Ok(None)
        }
        result => result.map(Some),
    }
}
