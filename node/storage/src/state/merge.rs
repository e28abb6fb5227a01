//! Merges neighbouring layers into one, a file at a time.
//!
//! After each file, the manifest notes the key that the merge has reached, and drops the input files
//! below it. So a merge needs little room, and continues after a restart.

use super::block::Value;
use super::dead_ranges;
use super::fault::StateError;
use super::files::Files;
use super::layer_cursor::NewestRecords;
use super::manifest::{Layer, Manifest};
use super::merge_plan::{MergePlan, file_bytes};
use super::options::StateOptions;
use super::record::Key;
use super::record_file::{FileHeader, FileKind};
use super::stored::Stored;
use super::table::Reading;
use super::table_cursor::Scan;
use super::table_writer::TableWriter;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use steadfast_planted::{Bug, planted};

/// A file grows by its usual size for this many bytes in the key at which it ends. So long keys do
/// not inflate the manifest.
const SEPARATOR_BYTES: u64 = 128;
const TEMPORARY_PREFIX: &str = "merge-";

/// Returns the path of a merge's unfinished file. Merges that run at once have different numbers.
pub(crate) fn temporary_path(dir: &Path, number: usize) -> PathBuf {
    dir.join(format!("{TEMPORARY_PREFIX}{number}.tmp"))
}

/// Returns whether an error means that the file of a merge found no room.
pub(crate) fn found_no_room(error: &StateError) -> bool {
    let StateError::Io { path, source, .. } = error else {
        return false;
    };
    let name = path.file_name().and_then(|name| name.to_str());
    name.is_some_and(|name| name.starts_with(TEMPORARY_PREFIX))
        && matches!(
            source.kind(),
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded
        )
}

/// Writes the next file of a merge.
#[derive(Debug)]
pub(crate) struct FileMerge {
    pub(crate) plan: MergePlan,
    /// The file's first possible key. Not empty if the output layer exists already.
    start: Key,
    kind: FileKind,
    file_bytes: u64,
    records: NewestRecords,
    writer: TableWriter,
    /// The start of the next file, once this one is full.
    end: Option<Key>,
}

impl FileMerge {
    pub(crate) fn start(
        stored: &Stored,
        plan: MergePlan,
        path: PathBuf,
        options: StateOptions,
    ) -> Result<Self, StateError> {
        let manifest = &stored.manifest;
        let start = manifest.layers[plan.inputs.start].floor.clone();
        let kind = match plan.inputs.start - usize::from(!start.is_empty()) {
            0 => FileKind::Base,
            _ => FileKind::Delta,
        };
        let header = FileHeader {
            kind,
            mark: manifest.layers[plan.inputs.end - 1].mark,
            // Only format 3 stores it, and its merges always end with the newest layer.
            position: manifest.position.unwrap_or_default(),
        };
        let scan = Scan::new(&start, None, Reading::Once);
        let disk = &*stored.cache.disk;
        Ok(Self {
            records: NewestRecords::open(&stored.layers[plan.inputs.clone()], scan)?,
            writer: TableWriter::create(disk, path, manifest.format, header, options)?,
            file_bytes: file_bytes(manifest, &options),
            plan,
            start,
            kind,
            end: None,
        })
    }

    /// Reads about `bytes` bytes. Returns the number of bytes read, and whether the file needs more.
    pub(crate) fn step(&mut self, bytes: u64) -> Result<(u64, bool), StateError> {
        let mut read = 0;
        while read < bytes {
            let Some((cursor, (key, value))) = self.records.cursor().zip(self.records.record())
            else {
                return Ok((read, false));
            };
            if let Some(end) = self.end_before(key) {
                let skips = planted(Bug::RecordLostBetweenFiles);
                self.end = Some(if skips {
                    [key, &[0]].concat().into()
                } else {
                    end
                });
                return Ok((read, false));
            }
            match value {
                // A base needs no tombstones, because no older layer lies below it.
                Value::Deleted if self.kind == FileKind::Base => {}
                Value::Deleted if planted(Bug::TombstoneDroppedEarly) => {}
                Value::Deleted => self.writer.push(key, None)?,
                Value::Inline(value) => self.writer.push(key, Some(value))?,
                Value::Large { page, hash } => {
                    let stored = cursor.table.stored(page)?;
                    self.writer.push_page(key, page, hash, &stored)?;
                }
            }
            read += self.records.advance()?;
        }
        Ok((read, true))
    }

    /// If the file is full, returns the shortest start of a next file that begins with `key`.
    fn end_before(&self, key: &[u8]) -> Option<Key> {
        let fills = self.writer.len() / self.file_bytes;
        let last = self.writer.last_key().filter(|_| fills > 0)?;
        let shared = last.iter().zip(key).take_while(|(a, b)| a == b).count();
        (fills > shared as u64 / SEPARATOR_BYTES).then(|| Key::copy_from_slice(&key[..=shared]))
    }

    /// Returns whether this file is the last of its merge.
    pub(crate) fn is_last(&self) -> bool {
        self.end.is_none()
    }

    /// Completes the file. Returns the state with it, and the file's length.
    pub(crate) fn finish(
        self,
        files: &mut Files,
        mut manifest: Manifest,
        options: &StateOptions,
    ) -> Result<(Stored, u64), StateError> {
        let (mut inputs, is_first) = (self.plan.inputs, self.start.is_empty());
        let file = files.add(self.writer.finish(self.start)?)?;
        let (len, layers) = (file.entry.len, &mut manifest.layers);
        if is_first {
            let digest = layers[inputs.end - 1].digest;
            layers.insert(inputs.start, Layer::of_file(file, digest));
            inputs = inputs.start + 1..inputs.end + 1;
        } else {
            layers[inputs.start - 1].files.push(file);
        }
        let Some(floor) = self.end else {
            layers.drain(inputs);
            if self.kind == FileKind::Base {
                correct_digest(layers);
                manifest.dead_ranges.doubt_all();
            }
            let mut stored = files.with_files(manifest);
            dead_ranges::update(&mut stored, &[], options.dead_range_records)?;
            return Ok((stored, len));
        };
        for input in &mut layers[inputs] {
            let begun = input.files.partition_point(|file| file.start <= floor);
            input.files.drain(..begun.saturating_sub(1));
            input.floor = floor.clone();
        }
        Ok((files.with_files(manifest), len))
    }
}

/// Compares the digest of a new base with the running sum. The files are the state, so they win. The
/// other nodes then see a different digest, and replace this node's state if it is the wrong one.
fn correct_digest(layers: &mut [Layer]) {
    let sums = layers[0].files.iter().map(|file| file.digest);
    let difference = sums
        .fold(0, u128::wrapping_add)
        .wrapping_sub(layers[0].digest);
    if difference == 0 {
        return;
    }
    tracing::error!(
        mark = layers[0].mark,
        "the state files do not have the expected digest; compare the nodes with `steadfast \
         cluster digest`, and check this machine's memory"
    );
    for layer in layers {
        layer.digest = layer.digest.wrapping_add(difference);
    }
}
