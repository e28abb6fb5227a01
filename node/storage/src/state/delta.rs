//! Writes a frozen overlay to a delta file. The old values of its keys give the new digest.

use super::block::Value;
use super::dead_ranges;
use super::fault::StateError;
use super::files::Files;
use super::fronts::FrontChange;
use super::headed_key::HeadedKey;
use super::manifest::{Layer, Manifest};
use super::options::StateOptions;
use super::overlay::Frozen;
use super::record::{Key, Record};
use super::record_file::{FileHeader, FileKind};
use super::shared::Shared;
use super::stored::Stored;
use super::table::Partition;
use super::table_writer::TableWriter;
use std::hint::black_box;
use std::ops::Bound;
use std::sync::Arc;
use steadfast_planted::{Bug, planted};
use xxhash_rust::xxh3::xxh3_64;

/// Limits the records and the bytes of one step.
const STEP_RECORDS: usize = 512;
const STEP_BYTES: u64 = 1 << 20;
const TEMPORARY: &str = "delta.tmp";

/// A delta that is being written.
#[derive(Debug)]
pub(crate) struct Delta<R> {
    pub(crate) frozen: Arc<Frozen<R>>,
    options: StateOptions,
    /// The state at the mark before.
    before: Arc<Stored>,
    last_partitions: Vec<Option<(usize, Partition)>>,
    writer: TableWriter,
    cursor: Option<HeadedKey>,
    /// The sum of the hashes, and the bytes, of the records that the delta replaces or deletes.
    replaced: (u128, u64),
    added_bytes: u64,
    /// The keys of puts within dead ranges.
    revived: Vec<Key>,
    /// The keys of some tombstones.
    samples: Vec<Key>,
    /// The changes of indexed keys.
    pub(crate) indexed: Vec<FrontChange>,
}

impl<R: Record> Delta<R> {
    pub(crate) fn start(
        shared: &Shared<R>,
        frozen: Arc<Frozen<R>>,
        before: Arc<Stored>,
    ) -> Result<Self, StateError> {
        let header = FileHeader {
            kind: FileKind::Delta,
            mark: frozen.mark,
            position: frozen.position,
        };
        let (path, options) = (shared.dir.join(TEMPORARY), shared.options);
        let format = frozen.format.max(before.manifest.format);
        Ok(Self {
            writer: TableWriter::create(&*shared.disk, path, format, header, options)?,
            last_partitions: vec![None; before.layers.len()],
            frozen,
            options,
            before,
            cursor: None,
            replaced: (0, 0),
            added_bytes: 0,
            revived: Vec::new(),
            samples: Vec::new(),
            indexed: Vec::new(),
        })
    }

    /// Writes some records. Returns whether there are more.
    pub(crate) fn step(&mut self) -> Result<bool, StateError> {
        let from = self.cursor.take().map_or(Bound::Unbounded, Bound::Excluded);
        let (frozen, bytes_before) = (self.frozen.clone(), self.added_bytes);
        let records = frozen
            .records
            .range::<_, HeadedKey>((from, Bound::Unbounded));
        let records: Vec<_> = records.take(STEP_RECORDS).collect();
        // The records lie all over the memory. In so short a loop, the processor fetches many at once.
        for (key, record) in &records {
            black_box((key.bytes.last().copied(), record.as_deref().map(R::weight)));
        }
        for (count, (key, record)) in (1..).zip(records) {
            if !(count == STEP_RECORDS && record.is_some() && planted(Bug::RecordDroppedAtMark)) {
                self.write(&key.bytes, record.as_deref().map(R::encode).as_deref())?;
            }
            if count == STEP_RECORDS || self.added_bytes - bytes_before >= STEP_BYTES {
                self.cursor = Some(key.clone());
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn write(&mut self, key: &Key, value: Option<&[u8]>) -> Result<(), StateError> {
        let found = self.before.find(key, &mut self.last_partitions)?;
        let old = found.as_ref().and_then(|cursor| cursor.record());
        if let Some((_, old)) = old {
            self.replaced.0 = self.replaced.0.wrapping_add(old.hash(key));
            self.replaced.1 += old.record_bytes(key);
        }
        match value {
            Some(value) => {
                self.added_bytes += Value::Inline(value).record_bytes(key);
                if self.before.manifest.dead_ranges.around(key).is_some() {
                    self.revived.push(key.clone());
                }
            }
            // A record that was created and deleted between two marks needs no tombstone.
            None if old.is_none() => return Ok(()),
            None if self.is_sample(key) => self.samples.push(key.clone()),
            None => {}
        }
        let mut prefixes = self.options.indexed.iter();
        if prefixes.any(|prefix| key.starts_with(prefix)) {
            self.indexed
                .push(FrontChange::new(key, value, old.is_some()));
        }
        self.writer.push(key, value)
    }

    /// Takes about four tombstones from a row that is just long enough for a dead range. Groups lie
    /// at random places, so their tombstones form no long rows.
    fn is_sample(&self, key: &[u8]) -> bool {
        let every = (self.options.dead_range_records / 4).max(1);
        (self.options.grouping)(key).is_none() && xxh3_64(key).is_multiple_of(every)
    }

    /// Completes the file, and returns the state with it. `manifest` is the current one, in which
    /// merges may have replaced files since the start.
    pub(crate) fn finish(
        self,
        files: &mut Files,
        mut manifest: Manifest,
    ) -> Result<Stored, StateError> {
        let file = files.add(self.writer.finish(Key::new())?)?;
        let digest = manifest.digest().wrapping_add(file.digest);
        manifest.format = file.format;
        manifest.push_mark(Layer::of_file(file, digest.wrapping_sub(self.replaced.0)));
        manifest.position = Some(self.frozen.position);
        manifest.meta = self.frozen.meta.clone();
        manifest.live_bytes =
            (manifest.live_bytes + self.added_bytes).saturating_sub(self.replaced.1);
        for key in &self.revived {
            manifest.dead_ranges.put(key);
        }
        let mut stored = files.with_files(manifest);
        dead_ranges::update(&mut stored, &self.samples, self.options.dead_range_records)?;
        Ok(stored)
    }
}
