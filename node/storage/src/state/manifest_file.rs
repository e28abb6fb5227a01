//! Encodes manifests, and keeps the manifest of a state on disk.
//!
//! An encoded manifest is a magic text, the crc32 of the rest, and bincode with fixed integers.

use super::fault::StateError;
use super::manifest::{FileEntry, Layer, LayerFile, MANIFEST_FILE, MAX_BYTES, Manifest};
use super::page::read_exact;
use super::record::Key;
use super::table_writer::remove_file;
use crate::Position;
use crate::disk::Disk;
use crate::format::Format;
use bincode::Options;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::path::Path;

const MANIFEST_TEMPORARY: &str = "MANIFEST.tmp";
const MAGIC_3: &[u8; 8] = b"SFMANIF1";
const MAGIC_4: &[u8; 8] = b"SFMANIF2";
/// In format 3, the manifest on disk begins with the number of the index that older programs use.
/// This program removes that index, so they build a new one.
const OLD_INDEX_NUMBER: u64 = 1;

/// A manifest of format 3: one file for each layer. It has no digest and no sizes of records.
#[derive(Debug, Serialize, Deserialize)]
struct Manifest3 {
    mark: u64,
    position: Option<Position>,
    meta: Bytes,
    base: Option<FileEntry>,
    deltas: Vec<FileEntry>,
}

impl From<&Manifest> for Manifest3 {
    fn from(manifest: &Manifest) -> Self {
        let mut files = manifest.files().cloned().peekable();
        Self {
            mark: manifest.mark,
            position: manifest.position,
            meta: manifest.meta.clone(),
            base: files.next_if(|file| file.name.starts_with("base-")),
            deltas: files.collect(),
        }
    }
}

impl From<Manifest3> for Manifest {
    fn from(old: Manifest3) -> Self {
        let layer = |entry| {
            let file = LayerFile {
                entry,
                format: Format::Three,
                start: Key::new(),
                record_bytes: 0,
                digest: 0,
            };
            Layer::of_file(file, 0)
        };
        Self {
            mark: old.mark,
            position: old.position,
            meta: old.meta,
            layers: old.base.into_iter().chain(old.deltas).map(layer).collect(),
            ..Self::default()
        }
    }
}

impl Manifest {
    /// Encodes the manifest for a peer or a backup.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        self.encode_after(())
    }

    /// Decodes the bytes from [`Manifest::encode`].
    ///
    /// # Errors
    /// [`StateError::Staged`] when the bytes are not a valid manifest.
    pub fn decode(bytes: &[u8]) -> Result<Self, StateError> {
        Self::decode_after::<()>(bytes).map_err(StateError::Staged)
    }

    fn encode_after(&self, prefix_3: impl Serialize) -> Vec<u8> {
        let (magic, body) = match self.format {
            Format::Three => (
                MAGIC_3,
                options().serialize(&(prefix_3, Manifest3::from(self))),
            ),
            Format::Four => (MAGIC_4, options().serialize(self)),
        };
        let body = body.expect("the sizes of files keep their list within its limit");
        [&magic[..], &crc32fast::hash(&body).to_le_bytes(), &body].concat()
    }

    /// `Prefix3` stands in front of a manifest of format 3. The error says what is wrong.
    pub(crate) fn decode_after<Prefix3: for<'a> Deserialize<'a>>(
        bytes: &[u8],
    ) -> Result<Self, String> {
        let short = || "it is too short".to_owned();
        let (magic, rest) = bytes.split_first_chunk::<8>().ok_or_else(short)?;
        let (crc, body) = rest.split_first_chunk::<4>().ok_or_else(short)?;
        let format = match magic {
            MAGIC_3 => Format::Three,
            MAGIC_4 => Format::Four,
            _ => return Err("it is not a manifest of this version".to_owned()),
        };
        if crc32fast::hash(body) != u32::from_le_bytes(*crc) {
            return Err("its checksum is wrong".to_owned());
        }
        let decoded = match format {
            Format::Three => options()
                .deserialize::<(Prefix3, Manifest3)>(body)
                .map(|(_, old)| old.into()),
            Format::Four => options().deserialize::<Self>(body),
        };
        let manifest = decoded.map_err(|error| format!("it cannot be decoded: {error}"))?;
        if manifest.format != format {
            return Err("it names another format than it has".to_owned());
        }
        manifest.check().map(|()| manifest)
    }
}

fn options() -> impl Options {
    bincode::DefaultOptions::new()
        .with_fixint_encoding()
        .with_limit(MAX_BYTES)
}

/// Reads the manifest file. Returns `None` when the file does not exist.
pub(crate) fn load(disk: &dyn Disk, dir: &Path) -> Result<Option<Manifest>, StateError> {
    let path = dir.join(MANIFEST_FILE);
    if !disk
        .exists(&path)
        .map_err(StateError::io("look for", &path))?
    {
        return Ok(None);
    }
    let file = disk.open(&path).map_err(StateError::io("open", &path))?;
    let len = file.len().map_err(StateError::io("measure", &path))?;
    if len > MAX_BYTES {
        return Err(StateError::damaged(&path, "it is too long"));
    }
    let mut bytes = vec![0; usize::try_from(len).unwrap_or(0)];
    read_exact(&*file, &path, 0, &mut bytes)?;
    let manifest = Manifest::decode_after::<u64>(&bytes);
    Ok(Some(
        manifest.map_err(|what| StateError::damaged(&path, what))?,
    ))
}

/// Replaces the manifest of a state.
pub(crate) fn save(disk: &dyn Disk, dir: &Path, manifest: &Manifest) -> Result<(), StateError> {
    let bytes = manifest.encode_after(OLD_INDEX_NUMBER);
    replace(disk, dir, MANIFEST_TEMPORARY, &bytes)
}

/// Replaces the manifest file by way of a temporary file. When this returns, the manifest and all
/// earlier renames in the directory are durable.
pub(crate) fn replace(
    disk: &dyn Disk,
    dir: &Path,
    temporary: &str,
    bytes: &[u8],
) -> Result<(), StateError> {
    let temporary = dir.join(temporary);
    remove_file(disk, &temporary)?;
    let file = disk
        .create(&temporary)
        .map_err(StateError::io("create", &temporary))?;
    file.write_at(0, bytes)
        .map_err(StateError::io("write", &temporary))?;
    file.sync_data()
        .map_err(StateError::io("fsync", &temporary))?;
    // The names of the data files must be durable before a manifest lists them.
    disk.sync_dir(dir).map_err(StateError::io("fsync", dir))?;
    disk.rename(&temporary, &dir.join(MANIFEST_FILE))
        .map_err(StateError::io("rename", &temporary))?;
    disk.sync_dir(dir).map_err(StateError::io("fsync", dir))
}
