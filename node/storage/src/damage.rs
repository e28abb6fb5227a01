//! Remembers that a file of the log or of the state is damaged, so that the next start heals it.
//!
//! A start reads only a part of the files. Without the note, it could meet the damage again later.

use crate::disk::Disk;
use std::io;
use std::path::Path;
use std::time::Duration;

/// An empty file in the directory of the log or of the state. Older programs ignore it.
const NOTE: &str = "DAMAGED";
/// Linux reports a bad block as EIO, and a wrong checksum of the file system as EBADMSG or EUCLEAN.
const BAD_BLOCK_ERRORS: [i32; 3] = [5, 74, 117];
/// The mean rate of the checks, up to a size of 37 GiB.
const CHECKED_BYTES_PER_SECOND: u64 = 64 << 10;
/// An idle node looks this often whether a check is due.
pub const CHECK_INTERVAL_MIN: Duration = Duration::from_secs(60);
const WEEK: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// Returns the time after which files of this size are checked again. Most of their bytes are never
/// read otherwise.
#[must_use]
pub fn check_interval(bytes: u64) -> Duration {
    Duration::from_secs(bytes / CHECKED_BYTES_PER_SECOND).clamp(CHECK_INTERVAL_MIN, WEEK)
}

/// Notes durably that the files in `dir` need a check.
///
/// # Errors
/// When the disk fails.
pub fn note(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    if !is_noted(disk, dir) {
        disk.create(&dir.join(NOTE))?;
    }
    disk.sync_dir(dir)
}

/// Returns whether the files in `dir` need a check.
#[must_use]
pub fn is_noted(disk: &dyn Disk, dir: &Path) -> bool {
    disk.exists(&dir.join(NOTE)).unwrap_or(false)
}

/// Removes the note, because all files in `dir` are whole.
///
/// # Errors
/// When the disk fails.
pub fn clear(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    if is_noted(disk, dir) {
        disk.remove(&dir.join(NOTE))?;
        disk.sync_dir(dir)?;
    }
    Ok(())
}

/// Notes damage that a read has found. If that fails, the check after the next start finds it again.
pub(crate) fn found(disk: &dyn Disk, dir: &Path) {
    if let Err(error) = note(disk, dir) {
        tracing::debug!(%error, "the damage is not noted");
    }
}

/// Returns whether the error of a read means that the bytes are lost.
pub(crate) fn is_bad_block(error: &io::Error) -> bool {
    let code = error.raw_os_error();
    code.is_some_and(|code| BAD_BLOCK_ERRORS.contains(&code))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_files_are_checked_each_minute_and_the_largest_each_week() {
        let seconds = [0, 1 << 30, u64::MAX].map(|bytes| check_interval(bytes).as_secs());
        assert_eq!(seconds, [60, 16_384, 604_800]);
    }

    #[test]
    fn only_the_errors_of_lost_bytes_count_as_damage() {
        let too_many_files = io::Error::from_raw_os_error(24);
        assert!(is_bad_block(&io::Error::from_raw_os_error(5)));
        assert!(!is_bad_block(&too_many_files));
    }
}
