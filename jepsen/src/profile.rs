//! Runs long series of seeds, which may be interrupted and continued.
//!
//! The result of each seed is one line of a file in the profile's folder. A later start reads this file
//! and continues with the missing seeds. An incomplete last line, left by a kill, is removed and its
//! seed runs again. The file does not record the commit: use a new folder for each commit.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, TryLockError};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A series of seeds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Profile {
    /// The name on the command line.
    pub name: &'static str,
    /// The seeds of CI are not included.
    pub seeds: Range<u64>,
    /// How long the clients send requests and the nemesis injects faults.
    pub lasts: Duration,
}

impl Profile {
    /// Returns one quarter of the seeds, numbered from 1 to 4, or all seeds.
    #[must_use]
    pub fn quarter(&self, quarter: Option<u64>) -> Range<u64> {
        let Range { start, end } = self.seeds;
        let border = |quarter: u64| start + (end - start) * quarter / 4;
        quarter.map_or(start..end, |quarter| border(quarter - 1)..border(quarter))
    }
}

/// The first seed after those that CI runs.
const AFTER_CI: u64 = 101;

/// The nightly profile of the simulator: a week of virtual time.
pub const SIMULATION_NIGHTLY: Profile = Profile {
    name: "nightly",
    seeds: AFTER_CI..AFTER_CI + 10_000,
    lasts: Duration::from_secs(60),
};

/// The nightly profile of real processes: takes seven hours. The seed chooses the kinds of faults.
pub const PROCESSES_NIGHTLY: Profile = Profile {
    name: "nightly",
    seeds: AFTER_CI..AFTER_CI + 200,
    lasts: Duration::from_secs(120),
};

/// The result of a seed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// All guarantees held.
    Held,
    /// At least one guarantee was broken.
    Violated,
    /// The test machine failed. The next start repeats the seed.
    Unknown,
}

/// The result of one seed, as one line of the progress file.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Done {
    pub seed: u64,
    pub verdict: Verdict,
    /// Virtual time of the simulation, or real time under faults with real processes.
    pub seconds: f64,
    /// The number of calls by clients and workers.
    pub operations: u64,
    /// How often each fault and each rare situation occurred.
    pub seen: BTreeMap<String, u64>,
    /// The broken guarantees.
    pub violations: Vec<String>,
    /// The command that repeats the seed.
    pub again: String,
}

/// The sums over all seeds.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Totals {
    /// All seeds that ran, with any verdict.
    pub seeds: usize,
    pub seconds: f64,
    pub operations: u64,
    /// Seeds with a broken guarantee.
    pub violated: usize,
    /// Seeds without a result, because the test machine failed.
    pub unknown: usize,
    /// How often each fault and each rare situation occurred.
    pub seen: BTreeMap<String, u64>,
}

/// An error of the progress file.
#[derive(Debug, thiserror::Error)]
pub enum ProgressError {
    /// A file or folder cannot be read or written.
    #[error("{0}: {1}")]
    Io(String, #[source] io::Error),
    /// Another process uses the same folder and would run the same seeds.
    #[error("{0}: another start uses it")]
    InUse(String),
    /// A line is not valid.
    #[error("{0}, line {1}: {2}")]
    Line(String, usize, #[source] serde_json::Error),
}

/// The progress file, with a line for each seed.
#[derive(Debug)]
pub struct Progress {
    path: PathBuf,
    file: File,
    done: BTreeMap<u64, Done>,
}

const FILE: &str = "progress.jsonl";

impl Progress {
    /// Opens or creates the progress file of a folder and locks it.
    ///
    /// # Errors
    /// Fails if another process has the lock or if the file cannot be read.
    pub fn open(folder: &Path) -> Result<Progress, ProgressError> {
        let path = folder.join(FILE);
        let name = path.display().to_string();
        let failed = |error| ProgressError::Io(name.clone(), error);
        std::fs::create_dir_all(folder).map_err(failed)?;
        let mut options = File::options();
        let options = options.read(true).write(true).create(true).truncate(false);
        let mut file = options.open(&path).map_err(failed)?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(ProgressError::InUse(name)),
            Err(TryLockError::Error(error)) => return Err(failed(error)),
        }
        let mut text = String::new();
        file.read_to_string(&mut text).map_err(failed)?;
        // A kill may have left an incomplete last line.
        let whole = text.rfind('\n').map_or(0, |last| last + 1);
        file.set_len(whole as u64).map_err(failed)?;
        file.seek(SeekFrom::End(0)).map_err(failed)?;
        let mut done = BTreeMap::new();
        for (number, line) in (1..).zip(text[..whole].lines()) {
            let line: Done = serde_json::from_str(line)
                .map_err(|error| ProgressError::Line(name.clone(), number, error))?;
            done.insert(line.seed, line);
        }
        Ok(Progress { path, file, done })
    }

    /// Writes the result of a seed.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn keep(&mut self, done: Done) -> Result<(), ProgressError> {
        let failed = |error| ProgressError::Io(self.path.display().to_string(), error);
        let line = serde_json::to_string(&done).map_err(|error| failed(error.into()))?;
        let written = self.file.write_all(format!("{line}\n").as_bytes());
        written.map_err(failed)?;
        self.done.insert(done.seed, done);
        Ok(())
    }

    /// Returns the seeds that need not run again.
    #[must_use]
    pub fn known(&self) -> BTreeSet<u64> {
        let known = self.done.values();
        let known = known.filter(|done| done.verdict != Verdict::Unknown);
        known.map(|done| done.seed).collect()
    }

    /// Returns the seeds with a broken guarantee or without a result.
    pub fn bad(&self) -> impl Iterator<Item = &Done> {
        let all = self.done.values();
        all.filter(|done| done.verdict != Verdict::Held)
    }

    #[must_use]
    pub fn totals(&self) -> Totals {
        let mut totals = Totals::default();
        for done in self.done.values() {
            totals.seeds += 1;
            totals.seconds += done.seconds;
            totals.operations += done.operations;
            match done.verdict {
                Verdict::Held => {}
                Verdict::Violated => totals.violated += 1,
                Verdict::Unknown => totals.unknown += 1,
            }
            for (name, times) in &done.seen {
                *totals.seen.entry(name.clone()).or_default() += times;
            }
        }
        totals
    }
}

impl Totals {
    /// Returns whether every seed has a result and no guarantee was broken.
    #[must_use]
    pub fn held(&self) -> bool {
        self.violated == 0 && self.unknown == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_quarters_of_a_series_hold_each_seed_once() {
        let seeds = (1..=4).flat_map(|quarter| PROCESSES_NIGHTLY.quarter(Some(quarter)));
        assert!(seeds.eq(PROCESSES_NIGHTLY.seeds));
    }

    fn done(seed: u64, verdict: Verdict) -> Done {
        Done {
            seed,
            verdict,
            seconds: 1.5,
            operations: 10,
            seen: [("Kill".to_owned(), 2)].into(),
            violations: Vec::new(),
            again: format!("cargo xtask sim --seed {seed}"),
        }
    }

    #[test]
    fn another_start_goes_on_where_the_first_ended() {
        let folder = tempfile::tempdir().unwrap();
        let mut first = Progress::open(folder.path()).unwrap();
        assert!(first.known().is_empty());
        first.keep(done(101, Verdict::Held)).unwrap();
        first.keep(done(103, Verdict::Violated)).unwrap();
        first.keep(done(104, Verdict::Unknown)).unwrap();
        let second = Progress::open(folder.path());
        assert!(matches!(second, Err(ProgressError::InUse(_))));
        drop(first);
        let mut second = Progress::open(folder.path()).unwrap();
        assert_eq!(second.known(), [101, 103].into());
        assert!(!second.totals().held());
        // A seed without a result runs again and counts once.
        second.keep(done(104, Verdict::Held)).unwrap();
        let totals = second.totals();
        assert_eq!((totals.seeds, totals.violated, totals.unknown), (3, 1, 0));
        assert_eq!((totals.seconds, totals.operations), (4.5, 30));
        assert_eq!(totals.seen["Kill"], 6);
        let bad: Vec<u64> = second.bad().map(|done| done.seed).collect();
        assert_eq!(bad, [103]);
    }

    #[test]
    fn a_line_that_a_kill_cut_off_is_done_again_and_a_strange_one_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let mut progress = Progress::open(folder.path()).unwrap();
        progress.keep(done(101, Verdict::Held)).unwrap();
        progress.keep(done(102, Verdict::Held)).unwrap();
        drop(progress);
        let path = folder.path().join(FILE);
        let text = std::fs::read_to_string(&path).unwrap();
        std::fs::write(&path, &text[..text.len() - 9]).unwrap();
        let mut progress = Progress::open(folder.path()).unwrap();
        assert_eq!(progress.known(), [101].into());
        progress.keep(done(102, Verdict::Held)).unwrap();
        drop(progress);
        let progress = Progress::open(folder.path()).unwrap();
        assert_eq!(progress.known(), [101, 102].into());
        drop(progress);
        std::fs::write(&path, "what is this\n").unwrap();
        let strange = Progress::open(folder.path());
        assert!(matches!(strange, Err(ProgressError::Line(_, 1, _))));
    }
}
