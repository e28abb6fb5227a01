//! A series of backups: a folder for each, named by its time. A new backup shares the files that
//! have not changed with the one before, by hard links.

use super::hold::Hold;
use super::origin::{ORIGIN, Origin, replace_file};
use crate::cli::Failure;
use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use steadfast_storage::disk::RealDisk;
use steadfast_storage::state::Backup;

/// The folder of a backup that is being written or deleted.
const INCOMPLETE: &str = "incomplete";
const LOCK: &str = "SERIES.lock";
/// The file with the name of the series' hold on packs.
const ID: &str = "SERIES.id";
pub(super) const DAY_SECONDS: i64 = 24 * 3_600;

/// Which backups of a series stay.
#[derive(Debug, Clone, Copy, clap::Args)]
#[group(conflicts_with = "out")]
pub(super) struct Keep {
    /// With --into: keep this many of the newest backups
    #[arg(long, env = "STEADFAST_KEEP_LAST", default_value_t = 7, value_name = "N",
          value_parser = clap::value_parser!(u16).range(1..))]
    keep_last: u16,
    /// With --into: also keep the newest backup of each of this many days (UTC)
    #[arg(
        long,
        env = "STEADFAST_KEEP_DAILY",
        default_value_t = 0,
        value_name = "N"
    )]
    keep_daily: u16,
    /// With --into: also keep the newest backup of each of this many weeks
    #[arg(
        long,
        env = "STEADFAST_KEEP_WEEKLY",
        default_value_t = 0,
        value_name = "N"
    )]
    keep_weekly: u16,
}

impl Keep {
    pub(super) fn last(self) -> usize {
        self.keep_last.into()
    }

    /// Returns the times that stay.
    fn of(self, times: &BTreeSet<i64>) -> BTreeSet<i64> {
        self.among(times, |time| time)
    }

    /// Returns the backups that stay. Only days and weeks that have a backup count.
    pub(super) fn among<T: Copy + Ord>(self, all: &BTreeSet<T>, time: fn(T) -> i64) -> BTreeSet<T> {
        let newest_of_each = |count: u16, period: fn(i64) -> i64| {
            let mut seen = BTreeSet::new();
            let newest = all
                .iter()
                .rev()
                .filter(move |backup| seen.insert(period(time(**backup))));
            newest.take(count.into()).copied()
        };
        // 1970 began on a Thursday, and a week begins on Monday.
        let weekly = newest_of_each(self.keep_weekly, |time| (time / DAY_SECONDS + 3) / 7);
        let daily = newest_of_each(self.keep_daily, |time| time / DAY_SECONDS);
        let last = all.iter().rev().take(self.last()).copied();
        last.chain(daily).chain(weekly).collect()
    }
}

/// The locked folder of a series.
pub(super) struct Series {
    dir: PathBuf,
    _lock: File,
}

impl Series {
    pub(super) fn lock(dir: &Path) -> Result<Self, Failure> {
        // The other series may delete that folder.
        let whole = std::path::absolute(dir).map_err(|error| failure(dir, error))?;
        let is_backup = |path: &&Path| {
            let name = path.file_name().and_then(|name| name.to_str());
            name.is_some_and(|name| name == INCOMPLETE || time_of(name).is_some())
                && path.with_file_name(LOCK).exists()
        };
        if let Some(backup) = whole.ancestors().find(is_backup) {
            let why = "this is a backup of a series; give the series' folder, or one outside it";
            return Err(failure(backup, why));
        }
        let lock = create_private(dir).and_then(|()| File::create(dir.join(LOCK)));
        let lock = lock.map_err(|error| failure(dir, error))?;
        lock.try_lock()
            .map_err(|_| failure(dir, "another backup is writing to it"))?;
        let dir = dir.to_owned();
        Ok(Self { dir, _lock: lock })
    }

    /// Returns the folder for the next backup, with the files of the cluster's last one.
    pub(super) fn begin(&self, cluster_id: &str) -> Result<PathBuf, Failure> {
        let new = self.dir.join(INCOMPLETE);
        let empty = || remove(&new).and_then(|()| create_private(&new));
        empty().map_err(|error| failure(&new, error))?;
        if let Some(last) = self.times(cluster_id)?.last()
            && let Err(error) = link(&self.dir.join(name(*last)), &new)
        {
            tracing::warn!(%error, "cannot share the files of the last backup; copying all files");
            empty().map_err(|error| failure(&new, error))?;
        }
        Ok(new)
    }

    /// Gives the new backup its name. Only then deletes the cluster's backups that do not stay.
    pub(super) fn finish(&self, cluster_id: &str, keep: Keep) -> Result<PathBuf, Failure> {
        let now = || prost_types::Timestamp::from(SystemTime::now()).seconds;
        let mut time = now();
        while self.dir.join(name(time)).exists() {
            std::thread::sleep(Duration::from_millis(100));
            time = now();
        }
        let (incomplete, done) = (self.dir.join(INCOMPLETE), self.dir.join(name(time)));
        let renamed =
            fs::rename(&incomplete, &done).and_then(|()| File::open(&self.dir)?.sync_all());
        renamed.map_err(|error| failure(&done, error))?;
        let times = self.times(cluster_id)?;
        // The new one stays even if the clock has gone back.
        for old in times
            .difference(&keep.of(&times))
            .filter(|old| **old != time)
        {
            let old = self.dir.join(name(*old));
            let removed = fs::rename(&old, &incomplete).and_then(|()| remove(&incomplete));
            removed.map_err(|error| failure(&old, error))?;
        }
        Ok(done)
    }

    /// Two machines may have a series at the same path, so the hold has a random name.
    pub(super) fn hold(&self) -> Result<Hold, Failure> {
        let read = fs::read_to_string(self.dir.join(ID)).unwrap_or_default();
        let id = match uuid::Uuid::parse_str(read.trim()) {
            Ok(id) => id.to_string(),
            Err(_) => {
                let id = uuid::Uuid::new_v4().to_string();
                replace_file(&self.dir, ID, &id)?;
                id
            }
        };
        Ok(Hold::of_series(&id))
    }

    /// Returns when the oldest of a cluster's backups began.
    pub(super) fn begun_unix_ms(&self, cluster_id: &str) -> Result<Option<i64>, Failure> {
        let begun = self.times(cluster_id)?.into_iter().map(|time| {
            let noted = Origin::read(&self.dir.join(name(time))).and_then(|it| it.begun_unix_ms);
            // Older programs noted only the end, in the name.
            noted.unwrap_or((time - DAY_SECONDS) * 1_000)
        });
        Ok(begun.min())
    }

    /// Returns the times of a cluster's backups. All other folders are left alone.
    fn times(&self, cluster_id: &str) -> Result<BTreeSet<i64>, Failure> {
        let entries = fs::read_dir(&self.dir).map_err(|error| failure(&self.dir, error))?;
        let times = entries.flatten().filter_map(|entry| {
            let time = time_of(entry.file_name().to_str()?)?;
            (Origin::read(&entry.path())?.cluster_id == cluster_id).then_some(time)
        });
        Ok(times.collect())
    }
}

/// Refuses the folder of a series where one backup is needed, and names the newest.
pub(in crate::cli) fn refuse_series(dir: &Path) -> Result<(), Failure> {
    if !dir.join(LOCK).exists() || dir.join(ORIGIN).exists() {
        return Ok(());
    }
    let entries = fs::read_dir(dir).map_err(|error| failure(dir, error))?;
    let times = entries
        .flatten()
        .filter_map(|entry| time_of(entry.file_name().to_str()?));
    let why = match times.max().map(|time| dir.join(name(time))) {
        Some(newest) => format!(
            "this is a series; give one of its backups, such as the newest: {}",
            newest.display()
        ),
        None => "this series has no complete backup".to_owned(),
    };
    Err(failure(dir, why))
}

/// A backup holds all payloads, so only its owner may enter the folder.
pub(super) fn create_private(dir: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir)
}

/// Links are safe, because a backup replaces files and never changes one.
fn link(from: &Path, to: &Path) -> io::Result<()> {
    let backup = Backup::open(Arc::new(RealDisk), from).map_err(io::Error::other)?;
    let files = backup.manifest().files().map(|file| &*file.name);
    let mut names = files.chain([ORIGIN, "MANIFEST"]);
    names.try_for_each(|name| fs::hard_link(from.join(name), to.join(name)))
}

fn remove(dir: &Path) -> io::Result<()> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Some file systems refuse a colon.
pub(super) fn name(seconds: i64) -> String {
    let time = prost_types::Timestamp { seconds, nanos: 0 };
    time.to_string().replace(':', "-")
}

pub(super) fn time_of(folder: &str) -> Option<i64> {
    let (day, time) = folder.split_once('T')?;
    let text = format!("{day}T{}", time.replace('-', ":"));
    let seconds = text.parse::<prost_types::Timestamp>().ok()?.seconds;
    (name(seconds) == folder).then_some(seconds)
}

fn failure(path: &Path, why: impl std::fmt::Display) -> Failure {
    Failure::failed(format!("{}: {why}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{Rng, SeedableRng};

    #[test]
    fn the_newest_backups_of_the_last_days_and_weeks_stay() {
        let last = time_of("2026-12-23T12-00-00Z").unwrap();
        let times = (0..60).map(|back| last - back * DAY_SECONDS / 2).collect();
        let keep = Keep {
            keep_last: 2,
            keep_daily: 2,
            keep_weekly: 3,
        };
        let kept: Vec<String> = keep.of(&times).into_iter().map(name).collect();
        let expected = ["13T12", "20T12", "22T12", "23T00", "23T12"];
        assert_eq!(kept, expected.map(|at| format!("2026-12-{at}-00-00Z")));
    }

    #[test]
    fn a_series_and_its_backups_are_not_taken_for_each_other() {
        let dir = tempfile::tempdir().unwrap();
        refuse_series(dir.path()).unwrap();
        drop(Series::lock(dir.path()).unwrap());
        let newest = dir.path().join(name(2_000));
        fs::create_dir(dir.path().join(name(1_000))).unwrap();
        fs::create_dir(&newest).unwrap();
        let error = refuse_series(dir.path()).unwrap_err().to_string();
        assert!(error.ends_with(newest.to_str().unwrap()), "{error}");
        assert!(Series::lock(&newest.join("inner")).is_err());
        assert!(Series::lock(&dir.path().join("weekly")).is_ok());
    }

    #[test]
    fn only_a_name_that_a_series_gives_has_a_time() {
        let mut random = rand::rngs::StdRng::seed_from_u64(1);
        for _ in 0..5_000 {
            let time = random.random_range(0..1 << 32);
            let mut folder = name(time);
            assert_eq!(time_of(&folder), Some(time));
            let at = random.random_range(0..folder.len());
            folder.replace_range(at..=at, &random.random_range(' '..='é').to_string());
            assert!(time_of(&folder).is_none_or(|other| name(other) == folder));
        }
    }
}
