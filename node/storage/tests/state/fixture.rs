//! A record type, a seeded source of changes, and a model of the state.

use bytes::Bytes;
use std::collections::BTreeMap;
use std::ops::{Bound, Range, RangeBounds};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use steadfast_storage::Position;
use steadfast_storage::disk::{CrashLoss, Disk, SimulatedDisk};
use steadfast_storage::format::Format;
use steadfast_storage::state::{
    DecodeError, IndexFactory, Keeper, Key, Manifest, MemoryIndexFactory, Record, StateError,
    StateOptions, StateStore, View,
};

/// A record whose encoding is its own bytes, after a version byte.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Text(pub(crate) Vec<u8>);

impl Record for Text {
    fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![1];
        bytes.extend_from_slice(&self.0);
        bytes
    }

    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        match bytes.split_first() {
            Some((1, text)) => Ok(Self(text.to_vec())),
            Some(_) | None => Err(DecodeError("unknown version".to_owned())),
        }
    }

    fn resident_keys() -> Range<&'static [u8]> {
        &[2, 1]..&[2, 2]
    }
}

/// Groups keys that begin with 1 by their first 5 bytes (a run). Other keys have no group.
pub(crate) fn grouping(key: &[u8]) -> Option<usize> {
    (key.first() == Some(&1) && key.len() >= 5).then_some(5)
}

pub(crate) fn run_key(run: u32, record: u16) -> Key {
    let mut key = vec![1];
    key.extend_from_slice(&run.to_be_bytes());
    key.extend_from_slice(&record.to_be_bytes());
    Bytes::from(key)
}

pub(crate) fn family_key(family: u8, number: u64) -> Key {
    let mut key = vec![2, family];
    key.extend_from_slice(&number.to_be_bytes());
    Bytes::from(key)
}

/// Tiny sizes, so that little data has several pages, files, layers and dead ranges. The families 0
/// and 3 are indexed.
pub(crate) fn small_options() -> StateOptions {
    StateOptions {
        indexed: &[&[2, 0], &[2, 3]],
        index_records: 16,
        page_bytes: 256,
        large_bytes: 500,
        file_bytes: 2_000,
        cache_bytes: 16_000,
        dead_range_records: 4,
        merge_min_bytes: 3_000,
        merge_max_deltas: 7,
        ..StateOptions::new(grouping)
    }
}

/// Random numbers by xorshift. The same seed gives the same numbers.
#[derive(Debug, Clone)]
pub(crate) struct Numbers(u64);

impl Numbers {
    pub(crate) fn new(seed: u64) -> Self {
        Self(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)
    }

    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) % bound
    }

    pub(crate) fn key(&mut self) -> Key {
        if self.below(3) > 0 {
            let run = u32::try_from(self.below(12)).unwrap();
            run_key(run, u16::try_from(self.below(40)).unwrap())
        } else {
            let family = u8::try_from(self.below(2)).unwrap();
            family_key(family, self.below(150))
        }
    }

    /// Returns a value that does not compress.
    pub(crate) fn noise(&mut self, bytes: u64) -> Text {
        Text((0..bytes).map(|_| self.below(256) as u8).collect())
    }

    pub(crate) fn value(&mut self) -> Text {
        let length = match self.below(300) {
            0 => return Text(vec![self.below(256) as u8; 70_000]),
            1..=15 => self.below(2_000),
            _ => self.below(60),
        };
        self.noise(length)
    }

    /// Returns random changes for an entry, mostly puts.
    pub(crate) fn changes(&mut self) -> Vec<(Key, Option<Text>)> {
        let count = 1 + self.below(12);
        (0..count)
            .map(|_| (self.key(), (self.below(5) > 1).then(|| self.value())))
            .collect()
    }
}

pub(crate) type Model = BTreeMap<Key, Text>;

pub(crate) fn position(index: u64) -> Position {
    Position {
        term: 1,
        leader: 1,
        index,
    }
}

/// A store on a simulated disk. The test runs the keeper's steps itself.
pub(crate) struct Rig {
    pub(crate) disk: SimulatedDisk,
    pub(crate) factory: Arc<dyn IndexFactory>,
    pub(crate) dir: PathBuf,
    pub(crate) options: StateOptions,
    /// The format that the store is told to write after each opening.
    pub(crate) format: Format,
    pub(crate) store: StateStore<Text>,
    pub(crate) keeper: Keeper<Text>,
}

impl Rig {
    pub(crate) fn new(options: StateOptions) -> Self {
        Self::on(
            SimulatedDisk::new(),
            Arc::new(MemoryIndexFactory::new()),
            options,
        )
    }

    /// Returns a store that writes format 3 until [`Rig::raise`].
    pub(crate) fn of_format_3(options: StateOptions) -> Self {
        let factory = Arc::new(MemoryIndexFactory::new());
        Self::in_format(SimulatedDisk::new(), factory, options, Format::Three)
    }

    pub(crate) fn on(
        disk: SimulatedDisk,
        factory: Arc<dyn IndexFactory>,
        options: StateOptions,
    ) -> Self {
        Self::in_format(disk, factory, options, Format::Four)
    }

    pub(crate) fn in_format(
        disk: SimulatedDisk,
        factory: Arc<dyn IndexFactory>,
        options: StateOptions,
        format: Format,
    ) -> Self {
        let dir = PathBuf::from("/node/state");
        let (store, keeper) = open(&disk, &factory, &dir, options).unwrap();
        if format == Format::Four {
            store.raise_format();
        }
        Self {
            disk,
            factory,
            dir,
            options,
            format,
            store,
            keeper,
        }
    }

    pub(crate) fn raise(&mut self) {
        self.format = Format::Four;
        self.store.raise_format();
    }

    /// Simulates a restart of the process with this disk.
    pub(crate) fn reopen(self, disk: SimulatedDisk) -> Self {
        let Self {
            factory,
            options,
            format,
            store,
            keeper,
            ..
        } = self;
        // The old store must be closed before the new one is opened.
        drop((store, keeper));
        Self::in_format(disk, factory, options, format)
    }

    /// Simulates a power cut and a restart.
    pub(crate) fn restart(self) -> Self {
        let disk = self.disk.crash(CrashLoss::AllUnsynced);
        self.reopen(disk)
    }

    /// Restarts, and returns a counter of the bytes that the new store reads from its disk.
    pub(crate) fn restart_counting(self) -> (Self, Arc<AtomicU64>) {
        let read = Arc::new(AtomicU64::new(0));
        let counter = read.clone();
        let disk = self.disk.crash(CrashLoss::AllUnsynced);
        let disk = disk.with_trace(Arc::new(move |line| {
            if line.starts_with("read ") {
                let bytes = line.rsplit_once('+').unwrap().1.parse().unwrap();
                counter.fetch_add(bytes, Ordering::Relaxed);
            }
        }));
        (self.reopen(disk), read)
    }

    pub(crate) fn manifest(&self) -> Manifest {
        self.store.manifest().manifest().clone()
    }

    /// Returns the bytes of all files on the disk.
    pub(crate) fn disk_bytes(&self) -> u64 {
        self.disk.files().iter().map(|(_, len)| len).sum()
    }

    /// Returns the number of files that merges are writing.
    pub(crate) fn running_merges(&self) -> usize {
        let files = self.disk.files();
        let names = files.iter().map(|(path, _)| path.file_name().unwrap());
        names
            .filter(|name| name.to_string_lossy().starts_with("merge"))
            .count()
    }

    /// Returns whether the manifest notes the progress of an unfinished merge.
    pub(crate) fn is_half_merged(&self) -> bool {
        let manifest = self.manifest();
        manifest.layers.iter().any(|layer| !layer.floor.is_empty())
    }

    /// Applies changes, sets a mark, and does all work of the keeper.
    pub(crate) fn commit(&mut self, changes: Vec<(Key, Option<Text>)>) {
        self.apply(changes);
        self.mark();
        self.keeper.settle().unwrap();
    }

    /// Applies changes, sets a mark, and runs the keeper only until the mark is durable.
    pub(crate) fn commit_unsettled(&mut self, changes: Vec<(Key, Option<Text>)>) {
        self.apply(changes);
        self.mark();
        while self.store.durable().borrow().position != self.store.applied() {
            self.keeper.step().unwrap();
        }
    }

    /// Compares the digest that the store has kept with that of all its records.
    pub(crate) fn assert_digest(&self, what: &str) {
        let kept = self.store.digests().last().copied();
        assert_eq!(kept, self.store.recompute_digest().unwrap(), "{what}");
    }

    pub(crate) fn next_index(&self) -> u64 {
        self.store.applied().map_or(0, |applied| applied.index) + 1
    }

    pub(crate) fn apply(&self, changes: Vec<(Key, Option<Text>)>) {
        let changes = changes
            .into_iter()
            .map(|(key, value)| (key, value.map(Arc::new)))
            .collect();
        self.store.merge(changes, position(self.next_index()));
    }

    pub(crate) fn mark(&self) {
        self.store
            .mark(Bytes::from(format!("meta {}", self.next_index() - 1)));
    }
}

pub(crate) fn open(
    disk: &SimulatedDisk,
    factory: &Arc<dyn IndexFactory>,
    dir: &Path,
    options: StateOptions,
) -> Result<(StateStore<Text>, Keeper<Text>), StateError> {
    let disk: Arc<dyn Disk> = Arc::new(disk.clone());
    StateStore::open(disk, factory.clone(), dir, options)
}

/// Returns a put of `bytes` that do not compress for the first record of each run.
pub(crate) fn puts(
    runs: Range<u32>,
    bytes: u64,
    numbers: &mut Numbers,
) -> Vec<(Key, Option<Text>)> {
    runs.map(|run| (run_key(run, 0), Some(numbers.noise(bytes))))
        .collect()
}

/// Returns a deletion of the first record of each run.
pub(crate) fn deletions(runs: Range<u32>) -> Vec<(Key, Option<Text>)> {
    runs.map(|run| (run_key(run, 0), None)).collect()
}

pub(crate) fn change_model(model: &mut Model, changes: &[(Key, Option<Text>)]) {
    for (key, value) in changes {
        match value {
            Some(value) => model.insert(key.clone(), value.clone()),
            None => model.remove(key),
        };
    }
}

pub(crate) fn all(view: &View<Text>) -> Model {
    let found = view
        .scan(Bound::Unbounded, Bound::Unbounded, usize::MAX, false)
        .unwrap();
    found
        .into_iter()
        .map(|(key, value)| (key, (*value).clone()))
        .collect()
}

/// Compares a whole view with the model. Reports only the keys of differing records.
pub(crate) fn assert_same(view: &View<Text>, model: &Model, what: &str) {
    let found = all(view);
    let missing: Vec<_> = model
        .keys()
        .filter(|key| !found.contains_key(*key))
        .collect();
    let surplus: Vec<_> = found
        .keys()
        .filter(|key| !model.contains_key(*key))
        .collect();
    let wrong: Vec<_> = model
        .iter()
        .filter(|(key, value)| found.get(*key).is_some_and(|f| f != *value))
        .map(|(k, _)| k)
        .collect();
    assert!(
        missing.is_empty() && surplus.is_empty() && wrong.is_empty(),
        "{what}: missing {missing:?}, surplus {surplus:?}, wrong {wrong:?}"
    );
}

/// Compares random reads and scans of a view with the model.
pub(crate) fn assert_reads(view: &View<Text>, model: &Model, numbers: &mut Numbers, what: &str) {
    let bound = |numbers: &mut Numbers| match numbers.below(5) {
        0 => Bound::Unbounded,
        1 | 2 => Bound::Excluded(numbers.key()),
        _ => Bound::Included(numbers.key()),
    };
    for _ in 0..2 {
        let key = numbers.key();
        let found = view.get(&key).unwrap().map(|value| (*value).clone());
        assert_eq!(found.as_ref(), model.get(&key), "{what}: get {key:?}");
        for range in [(bound(numbers), bound(numbers)), around_a_group(numbers)] {
            let limit = usize::try_from(numbers.below(40)).unwrap();
            assert_scan(view, model, &range, limit, numbers.below(2) == 0, what);
        }
    }
}

/// Returns a range within a run, which may be missing, or one that just reaches into the next run.
fn around_a_group(numbers: &mut Numbers) -> (Bound<Key>, Bound<Key>) {
    let run = u32::try_from(numbers.below(14)).unwrap();
    let record = u16::try_from(numbers.below(30)).unwrap();
    let from = match numbers.below(3) {
        0 => Bound::Included(run_key(run, 0).slice(..5)),
        1 => Bound::Included(run_key(run, record)),
        _ => Bound::Excluded(run_key(run, record)),
    };
    let to = match numbers.below(5) {
        0 => Bound::Excluded(run_key(run + 1, 0).slice(..5)),
        1 => Bound::Included(run_key(run + 1, 0)),
        2 => Bound::Excluded(run_key(run + 1, 3)),
        3 => Bound::Included(run_key(run, record + 10)),
        _ => Bound::Excluded(run_key(run, record + 10)),
    };
    (from, to)
}

/// Compares `scan` and `keys` of a range with the model.
pub(crate) fn assert_scan(
    view: &View<Text>,
    model: &Model,
    range: &(Bound<Key>, Bound<Key>),
    limit: usize,
    reverse: bool,
    what: &str,
) {
    let inside = model.iter().filter(|(key, _)| range.contains(*key));
    let mut expected: Vec<_> = inside.collect();
    if reverse {
        expected.reverse();
    }
    expected.truncate(limit);
    let from = range.0.as_ref().map(|key| &key[..]);
    let to = range.1.as_ref().map(|key| &key[..]);
    let keys = view.keys(from, to, limit, reverse).unwrap();
    assert_eq!(
        keys.iter().collect::<Vec<_>>(),
        expected.iter().map(|(key, _)| *key).collect::<Vec<_>>(),
        "{what}: keys {range:?} limit {limit} reverse {reverse}"
    );
    let found = view.scan(from, to, limit, reverse).unwrap();
    let found: Vec<_> = found.iter().map(|(key, value)| (key, &**value)).collect();
    assert!(
        found == expected,
        "{what}: scan {range:?} limit {limit} reverse {reverse}"
    );
}
