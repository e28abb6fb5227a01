//! Replaces an index whose files are much larger than its records.
//!
//! After a large deletion the database of the index keeps its size, because it only gives back the
//! free end of its file. The keeper then builds a new index from the state files, beside the old
//! one.

use super::fault::StateError;
use super::feed::Feeder;
use super::files::PinnedManifest;
use super::open::index_dir;
use super::packed::{IndexProgress, Packed};
use super::record_file::RecordReader;
use super::room::{Reserve, Room};
use super::shared::Shared;
use std::path::PathBuf;
use std::sync::Arc;

/// An index is replaced when it takes this many times the bytes of the state files.
const SIZE_FACTOR: u64 = 4;

/// A new index that does not have all records yet.
#[derive(Debug)]
pub(crate) struct Renewal {
    pub(crate) number: u64,
    pub(crate) dir: PathBuf,
    pub(crate) packed: Arc<Packed>,
    pub(crate) progress: IndexProgress,
    feeder: Option<Feeder>,
}

impl Renewal {
    /// Returns whether a new index would be much smaller than the old one, and has room beside it.
    /// `newest` is the size of the last new index.
    pub(crate) fn is_due<R>(
        packed: &Packed,
        files: &PinnedManifest,
        shared: &Shared<R>,
        newest: u64,
    ) -> Result<bool, StateError> {
        let records: u64 = files.manifest().files().map(|file| file.len).sum();
        let limit = SIZE_FACTOR * (records + shared.options.merge_min_bytes);
        if packed.index().bytes_on_disk()? <= limit.max(2 * newest) {
            return Ok(false);
        }
        Ok(Room::measure(shared).beyond(Reserve::ToRun) > limit)
    }

    pub(crate) fn start<R>(shared: &Shared<R>) -> Result<Self, StateError> {
        let number = shared.files().next_index_number();
        let dir = index_dir(&shared.dir, number);
        shared.factory.discard(&dir)?;
        let packed = Arc::new(Packed::new(shared.factory.open(&dir)?));
        Ok(Self {
            number,
            dir,
            packed,
            progress: IndexProgress::EMPTY,
            feeder: None,
        })
    }

    /// Adds about one batch. Returns false if the index already has all records of `files`. All
    /// calls need the same files, or more.
    pub(crate) fn step<R>(
        &mut self,
        files: &PinnedManifest,
        shared: &Shared<R>,
    ) -> Result<bool, StateError> {
        let mut feeder = match self.feeder.take() {
            Some(feeder) => feeder,
            None => {
                let mut missing = files.files().iter();
                let Some(file) = missing.find(|held| held.entry.mark > self.progress.mark) else {
                    return Ok(false);
                };
                let source = RecordReader::open(files.disk(), &file.path)?;
                let packed = self.packed.clone();
                Feeder::new(packed, source, shared.options, self.progress, None)
            }
        };
        match feeder.step()? {
            None => self.feeder = Some(feeder),
            Some((progress, counters)) => {
                self.progress = progress;
                shared.counts.add_feed(counters);
            }
        }
        Ok(true)
    }
}
