//! Finds damage in a log that is in use, and replaces a damaged log by an empty one.

use super::record::{Kind, Parsed, Start, parse, synced_beyond};
use super::segment::{self, Head, MAGIC, read_all};
use super::shared::Shared;
use super::{LogError, LogFault, LogOptions};
use crate::disk::{Disk, DiskFile};
use crate::position::Position;
use std::io;
use std::path::Path;

/// While this empty file exists, the log counts as damaged although its records are whole.
const LOST: &str = "LOST";

pub(super) fn note_loss(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    if !disk.exists(&dir.join(LOST))? {
        disk.create(&dir.join(LOST))?;
    }
    crate::damage::note(disk, dir)
}

pub(super) fn refuse_after_loss(disk: &dyn Disk, dir: &Path) -> Result<(), LogError> {
    let path = dir.join(LOST);
    match disk
        .exists(&path)
        .map_err(LogError::io("look for", &path))?
    {
        true => Err(LogError::damaged(dir, 0, "it has lost synced entries")),
        false => Ok(()),
    }
}

/// Checks the first segment from `from` on. Returns its number, or `None` after the newest.
pub(super) fn check_segment(shared: &Shared, from: u32) -> Result<Option<u32>, LogFault> {
    let files = shared.lock().files.clone();
    let Some((number, file)) = files.into_iter().find(|(number, _)| *number >= from) else {
        return Ok(None);
    };
    let path = segment::path(&shared.dir, number);
    let first = first_bad(&*file, &path, number)?;
    // A read beside the writer can miss a record and see a later one. The next read sees both.
    match first {
        Some((offset, what)) if first_bad(&*file, &path, number)? == first => {
            Err(LogFault::Damaged {
                file: path,
                offset: offset as u64,
                what: what.to_owned(),
            })
        }
        Some(_) | None => Ok(Some(number)),
    }
}

/// Returns the offset of the first bad record that was synced, and what is wrong with it.
fn first_bad(
    file: &dyn DiskFile,
    path: &Path,
    number: u32,
) -> Result<Option<(usize, &'static str)>, LogFault> {
    let bytes = read_all(file).map_err(LogFault::of_read(path, 0))?;
    if !bytes.starts_with(MAGIC) {
        return Ok(Some((0, "it does not begin as a log file does")));
    }
    let mut offset = MAGIC.len();
    let what = loop {
        match parse(&bytes, offset, number, 0) {
            Parsed::Record(raw) if raw.kind == Kind::Next => return Ok(None),
            Parsed::Record(raw) => offset += raw.bytes(),
            Parsed::End => break "the record is missing",
            Parsed::CutOff => break "the record is cut off",
            Parsed::Bad(what) => break what,
        }
    };
    Ok(synced_beyond(&bytes, offset, number).then_some((offset, what)))
}

/// Replaces the log in `dir`, which must not be open, by one that ends at `purged` and has no entries.
///
/// The new segment leaves a gap after the old ones. So until the last of them is removed, a start
/// finds a damaged log, and never an old one.
///
/// # Errors
/// When the disk fails.
pub fn replace(
    disk: &dyn Disk,
    dir: &Path,
    options: LogOptions,
    vote: &[u8],
    purged: Position,
) -> Result<(), LogError> {
    let names = disk.list(dir).map_err(LogError::io("list", dir))?;
    let old: Vec<u32> = names.iter().filter_map(|it| segment::number(it)).collect();
    let start = Start {
        segment: old.last().map_or(1, |newest| newest + 2),
        vote: Some(vote.to_vec()),
        committed: Some(purged),
        purged: Some(purged),
        ..Start::default()
    };
    Head::create(disk, dir, &start, options.within_bounds().extend_bytes)?;
    let lost = names.iter().filter(|name| *name == LOST);
    let old = old.into_iter().map(|number| segment::path(dir, number));
    for path in old.chain(lost.map(|name| dir.join(name))) {
        disk.remove(&path).map_err(LogError::io("remove", &path))?;
    }
    disk.sync_dir(dir).map_err(LogError::io("sync", dir))
}
