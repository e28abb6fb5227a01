//! Tests the index, which holds the first records of each queue.

use super::fixture::{Model, Numbers, Rig, Text, change_model, family_key, small_options};
use super::gaps::{front, front_of};
use bytes::Bytes;
use parking_lot::Mutex;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use steadfast_storage::disk::SimulatedDisk;
use steadfast_storage::state::{
    Index, IndexChange, IndexError, IndexFactory, Key, MemoryIndexFactory, SledIndexFactory,
};

/// Counts the calls of indexes, and fails a range of them.
#[derive(Debug)]
struct Calls {
    count: AtomicU64,
    failing: Range<u64>,
}

impl Calls {
    fn next(&self) -> Result<(), IndexError> {
        let call = self.count.fetch_add(1, Ordering::Relaxed);
        if self.failing.contains(&call) {
            return Err(IndexError(format!("call {call} fails")));
        }
        Ok(())
    }
}

/// Opens indexes in memory, and keeps the newest for the test.
#[derive(Debug)]
struct WatchedFactory {
    calls: Arc<Calls>,
    newest: Mutex<Option<Arc<dyn Index>>>,
}

#[derive(Debug)]
struct WatchedIndex(Arc<dyn Index>, Arc<Calls>);

impl IndexFactory for WatchedFactory {
    fn open(&self, dir: &Path) -> Result<Arc<dyn Index>, IndexError> {
        self.calls.next()?;
        let index = MemoryIndexFactory::new().open(dir)?;
        *self.newest.lock() = Some(index.clone());
        Ok(Arc::new(WatchedIndex(index, self.calls.clone())))
    }
}

impl Index for WatchedIndex {
    fn range(
        &self,
        from: &[u8],
        to: &[u8],
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, IndexError> {
        self.1.next()?;
        self.0.range(from, to, limit)
    }

    fn apply_batch(&self, changes: Vec<IndexChange>) -> Result<(), IndexError> {
        self.1.next()?;
        self.0.apply_batch(changes)
    }

    fn bytes_on_disk(&self) -> Result<u64, IndexError> {
        self.1.next()?;
        self.0.bytes_on_disk()
    }
}

/// A store with a queue in family 0.
struct Queue {
    rig: Rig,
    factory: Arc<WatchedFactory>,
    model: Model,
}

impl Queue {
    fn new(failing: Range<u64>) -> Self {
        let count = AtomicU64::new(0);
        let factory = Arc::new(WatchedFactory {
            calls: Arc::new(Calls { count, failing }),
            newest: Mutex::default(),
        });
        Self {
            rig: Rig::on(SimulatedDisk::new(), factory.clone(), small_options()),
            factory,
            model: Model::new(),
        }
    }

    fn commit(&mut self, pushed: Range<u64>, removed: Range<u64>) {
        let text = |number: u64| Text(number.to_string().into_bytes());
        let pushed = pushed.map(|number| (family_key(0, number), Some(text(number))));
        let removed = removed.map(|number| (family_key(0, number), None));
        let changes: Vec<(Key, Option<Text>)> = pushed.chain(removed).collect();
        change_model(&mut self.model, &changes);
        self.rig.commit(changes);
    }

    /// Compares a scan with the model. Returns whether the index has answered.
    fn scan(&self, limit: usize) -> bool {
        let before = self.rig.store.counters().index_scans;
        let found = front(&self.rig.store.view(), 0, limit);
        assert_eq!(found, front_of(&self.model, 0, limit));
        self.rig.store.counters().index_scans > before
    }

    fn indexed_records(&self) -> usize {
        let index = self.factory.newest.lock().clone().unwrap();
        index.range(&[], &[255], usize::MAX).unwrap().len()
    }
}

#[test]
fn the_files_answer_after_a_restart_until_the_index_is_built() {
    let mut queue = Queue::new(0..0);
    queue.commit(0..10, 0..0);
    queue.rig = queue.rig.restart();
    assert!(!queue.scan(5));
    queue.rig.keeper.settle().unwrap();
    let pages = queue.rig.store.counters().pages_read;
    assert!(queue.scan(5) && queue.scan(99));
    assert_eq!(queue.rig.store.counters().pages_read, pages);
}

#[test]
fn the_index_holds_no_more_than_its_limit() {
    let limit = small_options().index_records;
    for records in [limit - 1, limit, limit + 1, 10 * limit] {
        let mut queue = Queue::new(0..0);
        queue.commit(0..0, 0..0);
        queue.commit(100..100 + records as u64, 0..0);
        for _ in 0..2 {
            let indexed = queue.indexed_records();
            assert!(
                (limit / 2..=limit).contains(&indexed),
                "{indexed} of {records}"
            );
            assert!(queue.scan(3));
            for scanned in [limit - 1, limit, limit + 1, usize::MAX] {
                queue.scan(scanned);
            }
            queue.rig = queue.rig.restart();
            queue.rig.keeper.settle().unwrap();
        }
        // Timers arrive in any order, also before the front.
        for number in (60..100).rev() {
            queue.commit(number..number + 1, 0..0);
            assert!(queue.indexed_records() <= limit, "{records} records");
            queue.scan(usize::MAX);
        }
        assert!(queue.scan(3));
    }
}

#[test]
fn the_index_follows_a_queue_that_drains() {
    let mut queue = Queue::new(0..0);
    queue.commit(0..300, 0..0);
    for first in (0..300).step_by(5) {
        queue.commit(0..0, first..first + 5);
        assert!(queue.scan(3), "after record {first}");
        assert!(queue.indexed_records() <= small_options().index_records);
    }
    assert_eq!(queue.indexed_records(), 0);
    queue.commit(300..302, 0..0);
    assert!(queue.scan(3));
    assert_eq!(queue.indexed_records(), 2);
}

#[test]
fn an_old_view_shows_its_own_queue_after_the_index_has_changed() {
    let mut queue = Queue::new(0..0);
    queue.commit(5..15, 0..0);
    assert!(queue.scan(3));
    let (view, model) = (queue.rig.store.view(), queue.model.clone());
    queue.commit(0..2, 5..8);
    assert_eq!(front(&view, 0, 99), front_of(&model, 0, 99));
}

#[test]
fn a_failing_index_changes_no_answer() {
    for first in 0..40 {
        for failing in [first..first + 1, first..u64::MAX] {
            let mut queue = Queue::new(failing);
            let mut numbers = Numbers::new(first);
            for round in 0..25 {
                queue.commit(round * 6..round * 6 + 6, round * 4..round * 4 + 4);
                queue.scan(1 + usize::try_from(numbers.below(20)).unwrap());
            }
            assert!(queue.factory.calls.count.load(Ordering::Relaxed) > first);
        }
    }
}

#[test]
fn sled_opens_an_empty_index_whatever_its_directory_holds() {
    let directory = tempfile::tempdir().unwrap();
    let dir = directory.path().join("index-0");
    let factory = SledIndexFactory::new(1 << 20);
    let fill = || {
        let index = factory.open(&dir).unwrap();
        assert_eq!(index.range(b"a", b"z", 9).unwrap(), []);
        let change = (b"key".to_vec(), Some(b"value".to_vec()));
        index.apply_batch(vec![change]).unwrap();
        assert_eq!(index.range(b"a", b"z", 9).unwrap().len(), 1);
    };
    fill();
    fill();
    let database = dir.join("sled").join("db");
    std::fs::remove_file(&database).unwrap();
    std::fs::create_dir(&database).unwrap();
    fill();
}
