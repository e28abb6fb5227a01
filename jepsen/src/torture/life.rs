//! The process under test. A life is the time from one start of this process to its end. The process
//! opens the storage, reports its content, and works until its input ends or the process is killed.

mod work;

use super::report::{FoundLog, FoundState, Report};
use super::reporting_disk::ReportingDisk;
use super::story::{self, Text};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::ops::Bound;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Instant;
use steadfast_storage::Position;
use steadfast_storage::directory::{Directory, DirectoryError};
use steadfast_storage::log::{Log, LogEntry, LogError, LogFault, LogOptions, LogWriter, Recovered};
use steadfast_storage::state::{
    Keeper, SledIndexFactory, StateError, StateFault, StateOptions, StateStore, View,
};
use work::Work;

/// The size of sled's cache.
const SLED_CACHE_BYTES: u64 = 1 << 20;

/// The parameters of one life.
#[derive(Debug, Clone)]
pub struct Life {
    pub dir: PathBuf,
    /// The number from which all written data follows.
    pub story: u64,
    /// Counts from 1, and continues when the directory is wiped.
    pub number: u64,
    /// The index of the last committed entry. In a cluster, the leader would report this index.
    pub committed: u64,
    /// Determines the random actions.
    pub seed: u64,
}

/// An error that ends a life.
#[derive(Debug, thiserror::Error)]
enum LifeError {
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    LogFault(#[from] LogFault),
    #[error(transparent)]
    State(#[from] StateError),
    #[error(transparent)]
    StateFault(#[from] StateFault),
    #[error("{0}")]
    Wrong(String),
}

/// Writes reports to the other process.
#[derive(Debug, Clone, Default)]
pub(super) struct ReportWriter {
    said: Arc<Mutex<BTreeSet<String>>>,
}

impl ReportWriter {
    pub(super) fn say(&self, report: &Report) {
        // The other process may have ended. The end of the input shows that.
        writeln!(std::io::stdout(), "{report}").ok();
    }

    /// Writes a report unless an equal one was written before.
    pub(super) fn say_once(&self, report: &Report) {
        let mut said = self.said.lock();
        if said.insert(report.to_string()) {
            self.say(report);
        }
    }
}

fn log_options() -> LogOptions {
    LogOptions {
        segment_bytes: 24 << 10,
        extend_bytes: 8 << 10,
        cache_bytes: 8 << 10,
        batch_records: 16,
        batch_bytes: 16 << 10,
    }
}

fn state_options() -> StateOptions {
    StateOptions {
        indexed: story::INDEXED,
        index_records: 32,
        page_bytes: 400,
        large_bytes: 1_000,
        file_bytes: 16 << 10,
        cache_bytes: 32 << 10,
        dead_range_records: 2,
        merge_min_bytes: 40_000,
        merge_max_deltas: 9,
        ..StateOptions::new(story::grouping)
    }
}

/// Runs one life until its input ends or an error occurs.
///
/// # Errors
/// Returns the error that ended the life.
pub fn keep(life: &Life) -> Result<(), String> {
    let voice = ReportWriter::default();
    let lived = Open::begin(life, &voice).and_then(|open| open.live(life));
    lived.map_err(|error| {
        voice.say(&Report::Fault(error.to_string()));
        error.to_string()
    })
}

/// The opened storage.
struct Open {
    voice: ReportWriter,
    log: Log,
    store: StateStore<Text>,
    writer: LogWriter,
    keeper: Keeper<Text>,
    _directory: Directory,
}

impl Open {
    /// Opens the storage and reports its content.
    fn begin(life: &Life, voice: &ReportWriter) -> Result<Open, LifeError> {
        let began = Instant::now();
        let disk = Arc::new(ReportingDisk::new(voice.clone()));
        let directory = Directory::open(disk.clone(), &life.dir)?;
        let (log, writer, recovered) =
            Log::open(disk.clone(), &directory.log_dir(), log_options())?;
        tell_log(voice, &log, &recovered)?;
        let index = Arc::new(SledIndexFactory::new(SLED_CACHE_BYTES));
        let (store, keeper) =
            StateStore::open(disk, index, &directory.state_dir(), state_options())?;
        let mut found = FoundState {
            mark: store.durable().borrow().mark,
            index: index_of(store.applied()),
            meta: story::hash(&store.meta()),
            ..FoundState::default()
        };
        found.took_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        if let Some(known) = store.digests().last() {
            found.digest = known.digest;
        }
        if let Some(known) = store.recompute_digest()? {
            found.recomputed = known.digest;
        }
        voice.say(&Report::FoundState(found));
        tell_records(voice, &store.view())?;
        voice.say(&Report::StateEnd);
        Ok(Open {
            voice: voice.clone(),
            log,
            store,
            writer,
            keeper,
            _directory: directory,
        })
    }

    /// Applies the committed entries again, works until the input ends, and stops in an orderly way.
    fn live(self, life: &Life) -> Result<(), LifeError> {
        let Open {
            voice,
            log,
            store,
            writer,
            keeper,
            ..
        } = self;
        let writes = std::thread::spawn(move || writer.run());
        let keeps = spawn_keeper(keeper, voice.clone());
        for index in index_of(store.applied()) + 1..=life.committed {
            apply_entry(&store, life.story, &read_entry(&log, life.story, index)?)?;
        }
        tell_records(&voice, &store.view())?;
        voice.say(&Report::RebuiltEnd(index_of(store.applied())));
        let stopping = until_input_ends();
        voice.say(&Report::Ready);
        let mut work = Work::new(life, &voice, &log, &store);
        while !stopping.load(Ordering::Relaxed) {
            work.step()?;
        }
        let committed = work.end()?;
        tell_records(&voice, &store.view())?;
        voice.say(&Report::LastEnd(committed));
        drop(log);
        let broken = |_| LifeError::Wrong("a thread of the storage room panicked".into());
        writes.join().map_err(broken)?;
        store.stop();
        keeps.join().map_err(broken)?;
        drop(store);
        voice.say(&Report::Ended);
        Ok(())
    }
}

fn spawn_keeper(keeper: Keeper<Text>, voice: ReportWriter) -> JoinHandle<()> {
    std::thread::spawn(move || {
        if let Err(error) = keeper.run() {
            voice.say(&Report::Fault(error.to_string()));
        }
    })
}

/// Returns a flag that is set when the input ends.
fn until_input_ends() -> Arc<AtomicBool> {
    let stopping = Arc::new(AtomicBool::new(false));
    let ended = stopping.clone();
    std::thread::spawn(move || {
        // An error counts as the end of the input.
        std::io::stdin().read_to_end(&mut Vec::new()).ok();
        ended.store(true, Ordering::Relaxed);
    });
    stopping
}

/// Returns the index of a position, or 0 if there is none.
fn index_of(position: Option<Position>) -> u64 {
    position.map_or(0, |position| position.index)
}

fn tell_log(voice: &ReportWriter, log: &Log, recovered: &Recovered) -> Result<(), LifeError> {
    let index = |position: Option<Position>| position.map(|position| position.index);
    let vote = recovered.vote.as_ref().map(|vote| {
        let text = std::str::from_utf8(vote).unwrap_or_default();
        text.parse().unwrap_or(0)
    });
    voice.say(&Report::FoundLog(FoundLog {
        vote,
        committed: index(recovered.committed),
        purged: index(recovered.purged),
        last: index(recovered.last),
    }));
    let first = index_of(recovered.purged) + 1;
    for entry in log.read(first, u64::MAX, usize::MAX)? {
        voice.say(&Report::Entry {
            term: entry.position.term,
            index: entry.position.index,
            hash: story::hash(&entry.payload),
        });
    }
    voice.say(&Report::LogEnd);
    Ok(())
}

/// Reports all records of a view. First checks that forward scans, backward scans, scans of the
/// index and gets agree.
fn tell_records(voice: &ReportWriter, view: &View<Text>) -> Result<(), LifeError> {
    let all = |reverse| view.scan(Bound::Unbounded, Bound::Unbounded, usize::MAX, reverse);
    let records = all(false)?;
    let mut backwards = all(true)?;
    backwards.reverse();
    if records != backwards {
        return Err(LifeError::Wrong(
            "a scan backwards shows other records".into(),
        ));
    }
    for prefix in story::INDEXED {
        let found = view.scan(
            Bound::Included(*prefix),
            Bound::Unbounded,
            usize::MAX,
            false,
        )?;
        if found[..] != records[records.partition_point(|(key, _)| key[..] < **prefix)..] {
            let what = format!("a scan from {prefix:?} shows other records");
            return Err(LifeError::Wrong(what));
        }
    }
    for (key, value) in records {
        if view.get(&key)?.as_ref() != Some(&value) {
            let what = format!("a get of {key:?} shows something else than a scan");
            return Err(LifeError::Wrong(what));
        }
        voice.say(&Report::Record {
            key: key.to_vec(),
            hash: story::hash(&value.0),
        });
    }
    Ok(())
}

/// Reads an entry from the log and checks its content.
fn read_entry(log: &Log, data_seed: u64, index: u64) -> Result<LogEntry, LifeError> {
    let mut found = log.read(index, index + 1, usize::MAX)?;
    let Some(entry) = found.pop() else {
        return Err(LifeError::Wrong(format!("entry {index} is not in the log")));
    };
    match story::entry(data_seed, entry.position.term, index) == entry {
        true => Ok(entry),
        false => Err(LifeError::Wrong(format!("entry {index} has other bytes"))),
    }
}

/// Applies an entry to the state.
fn apply_entry(
    store: &StateStore<Text>,
    data_seed: u64,
    entry: &LogEntry,
) -> Result<(), LifeError> {
    let Position { term, index, .. } = entry.position;
    let changes = story::changes(data_seed, term, index).into_iter();
    let changes = changes.map(|(key, value)| (key, value.map(|value| Arc::new(Text(value)))));
    store.merge(changes.collect(), entry.position);
    if story::is_mark(index) {
        if !store.wait_for_room() {
            return Err(LifeError::Wrong("the keeper of the state has ended".into()));
        }
        if index >= story::FORMAT_RAISED_AT {
            store.raise_format();
        }
        store.mark(story::meta(term, index));
    }
    Ok(())
}
