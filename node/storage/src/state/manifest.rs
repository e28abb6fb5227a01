//! The manifest lists the immutable files that form the state at a mark.

use super::dead_ranges::DeadRanges;
use super::record::Key;
use crate::Position;
use crate::format::Format;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;

/// Name of the manifest file. A new manifest replaces the file by a rename.
pub(crate) const MANIFEST_FILE: &str = "MANIFEST";
/// Limits the size of a manifest. Files grow with the state, so that their list fits.
pub(crate) const MAX_BYTES: u64 = 4 * 1024 * 1024;
/// A peer that is more marks behind gets the whole state. A mark every 30 s makes this 34 hours.
const EARLIER_DIGESTS_MAX: usize = 4_096;

/// An immutable file of the state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileEntry {
    /// Name in the state's directory, made of the file's kind, mark and checksum.
    pub name: String,
    pub len: u64,
    /// xxh3-128 of all its bytes.
    pub checksum: u128,
    /// The newest mark whose changes the file contains.
    pub mark: u64,
}

/// A file and its place in a layer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LayerFile {
    pub entry: FileEntry,
    pub format: Format,
    /// The file has the layer's keys from this one up to the start of the next file.
    pub start: Key,
    /// The bytes of its records before compression.
    pub(crate) record_bytes: u64,
    /// The sum of the hashes of its puts.
    pub(crate) digest: u128,
}

/// The changes of a range of marks, cut by key into files.
///
/// An unfinished merge is its output layer, followed by its inputs. The output has the keys below
/// the inputs' floor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Layer {
    /// The newest mark whose changes the layer contains.
    pub mark: u64,
    /// Records below this key do not count. Empty unless a merge has passed them.
    pub floor: Key,
    pub files: Vec<LayerFile>,
    /// The digest of the whole state at the mark.
    pub(crate) digest: u128,
}

/// The layers of the whole state at a mark.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The format of the manifest and of new files. Files of an older format may remain.
    pub format: Format,
    /// Number of the newest mark. 0 before the first mark.
    pub mark: u64,
    /// Position of the newest mark. `None` before the first mark.
    pub position: Option<Position>,
    /// The `meta` that the owner of the state passed with the mark.
    pub meta: Bytes,
    /// Oldest first. Newer layers override older ones. The first is the base, which needs no
    /// tombstones.
    pub layers: Vec<Layer>,
    /// The bytes of the live records before compression.
    pub(crate) live_bytes: u64,
    /// The lower halves of the digests of the marks before the newest, oldest first.
    pub(crate) earlier_digests: VecDeque<u64>,
    pub(crate) dead_ranges: DeadRanges,
}

impl Layer {
    pub(crate) fn of_file(file: LayerFile, digest: u128) -> Self {
        Self {
            mark: file.entry.mark,
            floor: Key::new(),
            files: vec![file],
            digest,
        }
    }

    pub(crate) fn file_bytes(&self) -> u64 {
        self.files.iter().map(|file| file.entry.len).sum()
    }

    pub(crate) fn record_bytes(&self) -> u64 {
        self.files.iter().map(|file| file.record_bytes).sum()
    }
}

impl Manifest {
    /// Returns all files, oldest first. Two layers may share a file, which is then listed once.
    pub fn files(&self) -> impl Iterator<Item = &FileEntry> {
        let mut names = BTreeSet::new();
        let entries = self.layer_files().map(|file| &file.entry);
        entries.filter(move |entry| names.insert(&entry.name))
    }

    pub(crate) fn layer_files(&self) -> impl Iterator<Item = &LayerFile> {
        self.layers.iter().flat_map(|layer| &layer.files)
    }

    pub(crate) fn file_bytes(&self) -> u64 {
        self.layers.iter().map(Layer::file_bytes).sum()
    }

    /// Returns the digest of the whole state.
    pub(crate) fn digest(&self) -> u128 {
        self.layers.last().map_or(0, |layer| layer.digest)
    }

    /// Adds the layer of the next mark.
    pub(crate) fn push_mark(&mut self, layer: Layer) {
        assert_eq!(layer.mark, self.mark + 1, "marks are written in order");
        if self.earlier_digests.len() >= EARLIER_DIGESTS_MAX {
            self.earlier_digests.pop_front();
        }
        self.earlier_digests.push_back(lower_half(self.digest()));
        self.mark = layer.mark;
        self.layers.push(layer);
    }

    /// Returns the inputs of the newest unfinished merge.
    pub(crate) fn unfinished_merge(&self) -> Option<Range<usize>> {
        let is_input = |layer: &Layer| !layer.floor.is_empty();
        let last = self.layers.iter().rposition(is_input)?;
        let output = self.layers[..last]
            .iter()
            .rposition(|layer| !is_input(layer))?;
        Some(output + 1..last + 1)
    }

    /// Returns the same state on top of the layers of an earlier one, where that is possible.
    ///
    /// Each layer above the base has all changes of its marks, deletions included. So it leads to the
    /// same state from any of these marks.
    pub(crate) fn on_top_of(mut self, earlier: &Self) -> Self {
        let behind = self.mark.checked_sub(earlier.mark + 1);
        let behind = behind.and_then(|marks| usize::try_from(marks).ok());
        let known = behind.and_then(|marks| self.earlier_digests.iter().rev().nth(marks));
        let base = self.layers.first();
        if known == Some(&lower_half(earlier.digest()))
            && base.is_some_and(|base| base.mark <= earlier.mark)
        {
            self.layers.retain(|layer| layer.mark > earlier.mark);
            self.layers.splice(..0, earlier.layers.iter().cloned());
        }
        self
    }

    /// Checks the order of layers and files, and that the file names are safe.
    pub(crate) fn check(&self) -> Result<(), String> {
        for LayerFile { entry, .. } in self.layer_files() {
            let name = &entry.name;
            let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
            if !is_data(name) || !is_plain || name.len() > 100 {
                return Err(format!("{name:?} is not the name of a state file"));
            }
        }
        let mut newest = 0;
        for merge in self.layers.chunk_by(|_, next| !next.floor.is_empty()) {
            let (output, inputs) = (&merge[0], &merge[1..]);
            let is_whole = inputs.last().is_none_or(|last| {
                last.mark == output.mark && inputs.iter().all(|input| input.floor == last.floor)
            });
            if output.mark <= newest || !output.floor.is_empty() || !is_whole {
                return Err("the layers' marks do not ascend".to_owned());
            }
            newest = output.mark;
        }
        if newest != self.mark || (self.mark == 0) != self.position.is_none() {
            return Err("the newest layer's mark is not the manifest's".to_owned());
        }
        let is_sorted = |layer: &Layer| {
            let first = layer.files.first();
            first.is_some_and(|first| first.start <= layer.floor)
                && layer.files.is_sorted_by(|a, b| a.start < b.start)
        };
        if !self.layers.iter().all(is_sorted) {
            return Err("the files of a layer do not ascend".to_owned());
        }
        Ok(())
    }
}

/// Returns whether a name in the state's directory is that of a state file.
pub(crate) fn is_data(name: &str) -> bool {
    name.starts_with("base-") || name.starts_with("delta-")
}

fn lower_half(digest: u128) -> u64 {
    u64::try_from(digest & u128::from(u64::MAX)).unwrap_or_default()
}

#[cfg(test)]
impl Manifest {
    /// Returns a manifest with a layer of this many bytes for each mark.
    pub(crate) fn of_marks(marks: u64, len: u64) -> Self {
        let mut manifest = Self {
            format: Format::Four,
            ..Self::default()
        };
        for mark in 1..=marks {
            let (name, checksum) = (format!("delta-{mark}"), 0);
            let file = LayerFile {
                entry: FileEntry {
                    name,
                    len,
                    checksum,
                    mark,
                },
                format: Format::Four,
                start: Key::new(),
                record_bytes: len,
                digest: 0,
            };
            manifest.push_mark(Layer::of_file(file, mark.into()));
        }
        manifest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_that_is_one_mark_too_far_behind_gets_all_files() {
        let behind = Manifest::of_marks(1, 7);
        let most = EARLIER_DIGESTS_MAX as u64;
        let first_file = |marks| {
            let installed = Manifest::of_marks(1 + marks, 9).on_top_of(&behind);
            installed.layers[0].file_bytes()
        };
        assert_eq!([first_file(most), first_file(most + 1)], [7, 9]);
    }
}
