//! A store in memory that fails on demand, and the clock that it shares with the node.

use bytes::Bytes;
use parking_lot::Mutex;
use std::ops::Range;
use std::time::{Duration, SystemTime};
use steadfast_engine::Timestamp;
use steadfast_objects::{Answer, Listed, MemoryStore, Store, StoreError};
use steadfast_server::clock::Clock;
use tokio::time::Instant;

/// Follows the paused time of the test.
#[derive(Debug, Clone, Copy)]
pub(super) struct PausedClock(pub(super) Instant);

impl PausedClock {
    fn since_1970(self) -> Duration {
        Duration::from_secs(1_800_000_000) + self.0.elapsed()
    }
}

impl Clock for PausedClock {
    fn monotonic(&self) -> Duration {
        self.0.elapsed()
    }

    fn wall(&self) -> Timestamp {
        Timestamp(self.since_1970().as_nanos().try_into().unwrap())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Works,
    Stopped,
    /// Never answers.
    Hangs,
    /// Writes, but reports a failure. Deletes nothing.
    LosesAnswers,
    RefusesDeletions,
    /// Works, under the URL of a folder.
    Folder,
}

#[derive(Debug)]
pub(super) struct Faulty {
    pub(super) inner: MemoryStore,
    mode: Mutex<Mode>,
}

impl Faulty {
    pub(super) fn new(clock: PausedClock) -> Self {
        Self {
            inner: MemoryStore::with_clock(move || SystemTime::UNIX_EPOCH + clock.since_1970()),
            mode: Mutex::new(Mode::Works),
        }
    }

    pub(super) fn set(&self, mode: Mode) {
        *self.mode.lock() = mode;
    }

    fn pass<T: Send + 'static>(&self, answer: Answer<T>) -> Answer<T> {
        let mode = *self.mode.lock();
        let stopped = Err(StoreError::Unavailable("stopped".into()));
        Box::pin(async move {
            match mode {
                Mode::Works | Mode::RefusesDeletions | Mode::Folder => answer.await,
                Mode::Stopped => stopped,
                Mode::Hangs => std::future::pending().await,
                Mode::LosesAnswers => answer.await.and(stopped),
            }
        })
    }
}

impl Store for Faulty {
    fn url(&self) -> &str {
        match *self.mode.lock() == Mode::Folder {
            true => "file:///packs",
            false => self.inner.url(),
        }
    }

    fn put(&self, name: &str, bytes: Bytes) -> Answer<()> {
        self.pass(self.inner.put(name, bytes))
    }

    fn create(&self, name: &str, bytes: Bytes) -> Answer<()> {
        self.pass(self.inner.create(name, bytes))
    }

    fn get(&self, name: &str, range: Option<Range<u64>>) -> Answer<Bytes> {
        self.pass(self.inner.get(name, range))
    }

    fn list(&self, folder: &str, after: Option<&str>, limit: usize) -> Answer<Vec<Listed>> {
        self.pass(self.inner.list(folder, after, limit))
    }

    fn delete(&self, name: &str) -> Answer<()> {
        if matches!(
            *self.mode.lock(),
            Mode::RefusesDeletions | Mode::LosesAnswers
        ) {
            return Box::pin(async { Err(StoreError::Refused("no right".into())) });
        }
        self.pass(self.inner.delete(name))
    }
}
