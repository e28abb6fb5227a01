//! The files of the state on disk. A file is deleted only when no holder needs it.

use super::cache::Cache;
use super::fault::{StateError, StateFault};
use super::file_check::{check_table, open_whole};
use super::layer_cursor::OpenLayer;
use super::manifest::{Layer, LayerFile, Manifest};
use super::manifest_file::save;
use super::options::StateOptions;
use super::record_file::build_index;
use super::stored::Stored;
use super::table::{MemoryPages, Table};
use super::table_writer::Written;
use crate::directory::record_format;
use crate::format::Format;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::time::Instant;

/// Limits the bytes that a call of [`PinnedManifest::read_file`] returns.
pub const MAX_READ_BYTES: usize = 4 * 1024 * 1024;

/// The files in the manifest, and obsolete files that wait for their removal.
#[derive(Debug)]
pub(crate) struct Files {
    cache: Arc<Cache>,
    dir: PathBuf,
    options: StateOptions,
    /// By name, each with the bytes of its records.
    tables: BTreeMap<String, (Arc<Table>, u64)>,
    /// The format of the manifest on disk.
    format: Format,
    /// A state whose manifest may be on disk although saving it failed. Its files must stay.
    unsure: Vec<Arc<Stored>>,
}

impl Files {
    pub(crate) fn new(
        cache: Arc<Cache>,
        dir: PathBuf,
        options: StateOptions,
        format: Format,
    ) -> Self {
        Self {
            cache,
            dir,
            options,
            tables: BTreeMap::new(),
            format,
            unsure: Vec::new(),
        }
    }

    /// Opens a manifest that this process has not written. Reads files of format 3 whole.
    pub(crate) fn open(&mut self, mut manifest: Manifest) -> Result<Stored, StateError> {
        for layer in &mut manifest.layers {
            for file in &mut layer.files {
                file.record_bytes = self.open_file(file)?;
            }
        }
        let mut stored = self.with_files(manifest);
        if stored.manifest.format == Format::Three {
            let (digest, live_bytes) = stored.measure()?;
            stored.manifest.live_bytes = live_bytes;
            if let Some(newest) = stored.manifest.layers.last_mut() {
                newest.digest = digest;
            }
        }
        Ok(stored)
    }

    /// Returns the bytes of the file's records.
    fn open_file(&mut self, file: &LayerFile) -> Result<u64, StateError> {
        if let Some((_, record_bytes)) = self.tables.get(&file.entry.name) {
            return Ok(*record_bytes);
        }
        let path = self.dir.join(&file.entry.name);
        let opened = open_whole(&*self.cache.disk, &path, &file.entry)?;
        let (memory, record_bytes) = match file.format {
            Format::Three => {
                let (memory, bytes) = build_index(&*opened, &path, &file.entry, &self.options)?;
                (Some(memory), bytes)
            }
            Format::Four => (None, file.record_bytes),
        };
        let checked_at = memory.as_ref().map(|_| Instant::now());
        *self.insert(file, record_bytes, memory).checked_at.lock() = checked_at;
        Ok(record_bytes)
    }

    fn insert(&mut self, file: &LayerFile, bytes: u64, memory: Option<MemoryPages>) -> &Table {
        let entry = &file.entry;
        let (cache, path) = (self.cache.clone(), self.dir.join(&entry.name));
        // The name has the checksum, so a known file of this name has the same bytes.
        let known = self.tables.entry(entry.name.clone());
        let table = || Arc::new(Table::new(cache, path, entry.clone(), memory));
        &known.or_insert_with(|| (table(), bytes)).0
    }

    /// Gives a new file its final name. A manifest must list it before the next sweep.
    pub(crate) fn add(&mut self, written: Written) -> Result<LayerFile, StateError> {
        let Written {
            temporary,
            file,
            memory,
        } = written;
        let path = self.dir.join(&file.entry.name);
        let renamed = self.cache.disk.rename(&temporary, &path);
        renamed.map_err(StateError::io("rename", &temporary))?;
        let table = self.insert(&file, file.record_bytes, memory);
        *table.checked_at.lock() = Some(Instant::now());
        Ok(file)
    }

    /// Joins a manifest with its files, which must be opened or added.
    pub(crate) fn with_files(&self, manifest: Manifest) -> Stored {
        let table =
            |file: &LayerFile| (file.start.clone(), self.tables[&file.entry.name].0.clone());
        let open = |layer: &Layer| OpenLayer {
            floor: layer.floor.clone(),
            files: layer.files.iter().map(table).collect(),
        };
        Stored {
            layers: manifest.layers.iter().map(open).map(Arc::new).collect(),
            manifest,
            cache: self.cache.clone(),
            grouping: self.options.grouping,
        }
    }

    /// Replaces the durable manifest. The caller must keep holding the state.
    pub(crate) fn save(&mut self, stored: &Arc<Stored>) -> Result<(), StateError> {
        assert_eq!(stored.manifest.check(), Ok(()), "own manifests make sense");
        let disk = &*self.cache.disk;
        let format = stored.manifest.format;
        // An older program must refuse the directory before it takes the manifest for damaged.
        if let Some(data_dir) = self.dir.parent().filter(|_| format > self.format) {
            let recorded = record_format(disk, data_dir, format).map_err(io::Error::other);
            recorded.map_err(StateError::io("raise the format of", data_dir))?;
            self.format = format;
        }
        self.unsure.push(stored.clone());
        save(disk, &self.dir, &stored.manifest)?;
        self.unsure.clear();
        Ok(())
    }

    /// Removes the files that have no holder. Returns the number of files that remain.
    pub(crate) fn sweep(&mut self) -> Result<usize, StateError> {
        let is_free =
            |_: &String, (table, _): &mut (Arc<Table>, u64)| Arc::strong_count(table) == 1;
        for (_, (table, _)) in self.tables.extract_if(.., is_free) {
            let removed = self.cache.disk.remove(&table.path);
            removed.map_err(StateError::io("remove", &table.path))?;
        }
        Ok(self.tables.len())
    }
}

/// The files of the state at a mark, for a snapshot or a backup. They stay on disk while this value
/// is held.
#[derive(Debug, Clone)]
pub struct PinnedManifest(pub(crate) Arc<Stored>);

impl PinnedManifest {
    /// Returns the list of the files.
    #[must_use]
    pub fn manifest(&self) -> &Manifest {
        &self.0.manifest
    }

    /// Reads all files and compares them with the manifest.
    ///
    /// # Errors
    /// [`StateError::Damaged`] for the first file that does not match the manifest, and
    /// [`StateError::Io`].
    pub fn check(&self) -> Result<(), StateError> {
        let (cache, mut tables) = (&self.0.cache, self.0.tables());
        let checked = tables.try_for_each(|file| check_table(&*cache.disk, file));
        checked.inspect_err(|error| cache.note(error))
    }

    /// Reads one file and compares it with the manifest. Damage also ends the keeper.
    ///
    /// # Errors
    /// [`StateFault::Unreadable`] with the name of the file.
    pub fn check_file(&self, name: &str) -> Result<(), StateFault> {
        let cache = &self.0.cache;
        let table = self.0.tables().find(|table| table.entry.name == name);
        let checked = table.map_or(Ok(()), |table| check_table(&*cache.disk, table));
        checked.map_err(|error| cache.report(error))
    }

    /// Returns up to [`MAX_READ_BYTES`] of a file from `offset` on. Returns fewer only at the end
    /// of the file.
    ///
    /// # Errors
    /// [`StateError::Io`], also when the manifest does not list the file.
    pub fn bytes(&self, name: &str, offset: u64) -> Result<Bytes, StateError> {
        self.read_file(name, offset, MAX_READ_BYTES)
            .map_err(StateError::io("read", Path::new(name)))
    }

    /// Returns up to `len` bytes of a file from `offset` on, but at most [`MAX_READ_BYTES`].
    /// Returns fewer only at the end of the file.
    ///
    /// # Errors
    /// `NotFound` when the manifest does not list the file, and errors of the disk.
    pub fn read_file(&self, name: &str, offset: u64, len: usize) -> io::Result<Bytes> {
        let Some(table) = self.0.tables().find(|table| table.entry.name == name) else {
            return Err(io::Error::new(
                io::ErrorKind::NotFound,
                format!("{name} is not in the manifest"),
            ));
        };
        let file = self.0.cache.disk.open(&table.path)?;
        let rest = usize::try_from(table.entry.len.saturating_sub(offset)).unwrap_or(usize::MAX);
        let mut buffer = vec![0; len.min(MAX_READ_BYTES).min(rest)];
        let mut filled = 0;
        while filled < buffer.len() {
            let count = file.read_at(offset + filled as u64, &mut buffer[filled..])?;
            if count == 0 {
                break;
            }
            filled += count;
        }
        buffer.truncate(filled);
        Ok(Bytes::from(buffer))
    }
}
