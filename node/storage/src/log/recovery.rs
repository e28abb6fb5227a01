//! Reads the whole log when it is opened, and removes writes that were never durable.
//!
//! A crash may leave an incomplete write at the end of the newest segment. These bytes were never
//! reported as durable, so recovery replaces them by zeros. Damage to durable bytes is an error and
//! stops the start, because the node may have promised their contents to other nodes.

use super::entries::Entries;
use super::record::{HEADER_BYTES, Kind, Parsed, Record, Start, parse, synced_beyond};
use super::segment::{self, Head, MAGIC, read_all};
use super::{LogError, LogOptions, Recovered};
use crate::damage::is_bad_block;
use crate::disk::{Disk, DiskFile};
use crate::position::Position;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A segment that is no longer written to.
#[derive(Debug)]
pub(super) struct Sealed {
    pub(super) path: PathBuf,
    pub(super) file: Arc<dyn DiskFile>,
    /// The greatest index of the entries in this segment.
    pub(super) max_index: Option<u64>,
}

/// The state of the log after all files were read.
#[derive(Debug)]
pub(super) struct Replay {
    pub(super) entries: Entries,
    pub(super) vote: Option<Bytes>,
    pub(super) committed: Option<Position>,
    pub(super) purged: Option<Position>,
    pub(super) sealed: BTreeMap<u32, Sealed>,
    pub(super) head: Head,
}

impl Replay {
    pub(super) fn summary(&self) -> Recovered {
        Recovered {
            vote: self.vote.clone(),
            committed: self.committed,
            purged: self.purged,
            last: self.entries.last().or(self.purged),
        }
    }
}

/// A segment file whose bytes are in memory.
struct Segment {
    number: u32,
    path: PathBuf,
    file: Arc<dyn DiskFile>,
    bytes: Vec<u8>,
}

/// The state of the log after the records read so far.
struct Recovering {
    entries: Entries,
    vote: Option<Bytes>,
    committed: Option<Position>,
    purged: Option<Position>,
    /// Index of the last entry before the oldest segment. If that entry is not purged in the end, a
    /// segment is missing.
    missing: Option<u64>,
}

/// The end of a segment's valid records.
struct End {
    offset: usize,
    /// Description of the bad record at `offset`, or `None` when zeros follow.
    bad: Option<&'static str>,
    /// Offset up to which the segment was synced when the last record was written.
    synced: u64,
    max_index: Option<u64>,
    /// Whether the file ends in the middle of the record at `offset`.
    cut_off: bool,
    /// Whether the segment says that the next segment is durable.
    next: bool,
}

pub(super) fn recover(
    disk: &Arc<dyn Disk>,
    dir: &Path,
    options: &LogOptions,
) -> Result<Replay, LogError> {
    disk.create_dir_all(dir)
        .map_err(LogError::io("create", dir))?;
    let mut numbers = segment_numbers(disk.as_ref(), dir)?;
    remove_unfinished_segment(disk.as_ref(), dir, &mut numbers)?;
    let mut state = Recovering {
        entries: Entries::new(None, options.cache_bytes),
        vote: None,
        committed: None,
        purged: None,
        missing: None,
    };
    let mut sealed = BTreeMap::new();
    let mut previous: Option<(Segment, End)> = None;
    let newest = numbers.last().copied();
    for number in numbers {
        let mut segment = load(disk.as_ref(), dir, number)?;
        let start = start_of(&segment)?;
        if let Some((before, end)) = previous.take() {
            check_sealed(&before, &end, &start)?;
            let Segment {
                number, path, file, ..
            } = before;
            sealed.insert(
                number,
                Sealed {
                    path,
                    file,
                    max_index: end.max_index,
                },
            );
        } else {
            state.begin(&start, options);
        }
        let end = state.read(&segment)?;
        if Some(number) != newest {
            // Frees the bytes, so that only one file at a time is in memory.
            segment.bytes = Vec::new();
        }
        previous = Some((segment, end));
    }
    let head = match previous {
        Some((segment, end)) => open_head(disk.as_ref(), dir, segment, &end, options)?,
        None => {
            let start = Start {
                segment: 1,
                ..Start::default()
            };
            Head::create(disk.as_ref(), dir, &start, options.extend_bytes)?
        }
    };
    state.finish(sealed, head, dir)
}

/// Returns the numbers of the segments, and checks that none is missing.
fn segment_numbers(disk: &dyn Disk, dir: &Path) -> Result<Vec<u32>, LogError> {
    let names = disk.list(dir).map_err(LogError::io("list", dir))?;
    let numbers: Vec<u32> = names
        .iter()
        .filter_map(|name| segment::number(name))
        .collect();
    for pair in numbers.windows(2) {
        if pair[1] != pair[0] + 1 {
            return Err(LogError::Missing {
                file: segment::path(dir, pair[0] + 1),
            });
        }
    }
    Ok(numbers)
}

fn load(disk: &dyn Disk, dir: &Path, number: u32) -> Result<Segment, LogError> {
    let path = segment::path(dir, number);
    let file = disk.open(&path).map_err(LogError::io("open", &path))?;
    let bytes = read_all(file.as_ref()).map_err(|error| match is_bad_block(&error) {
        true => LogError::damaged(&path, 0, error.to_string()),
        false => LogError::io("read", &path)(error),
    })?;
    Ok(Segment {
        number,
        path,
        file,
        bytes,
    })
}

/// Removes the newest file when a crash interrupted its creation. Nothing else was written to that
/// file, and the segment before it becomes the newest.
fn remove_unfinished_segment(
    disk: &dyn Disk,
    dir: &Path,
    numbers: &mut Vec<u32>,
) -> Result<(), LogError> {
    let Some(newest) = numbers.last().copied() else {
        return Ok(());
    };
    let segment = load(disk, dir, newest)?;
    let Err(damage) = start_of(&segment) else {
        return Ok(());
    };
    // The first segment has no predecessor. The predecessor of a later segment must exist, and must
    // not say that the later one is durable.
    let may_be_unfinished = match numbers.len() {
        0 | 1 => newest == 1,
        _ => !was_sealed(&load(disk, dir, newest - 1)?),
    };
    if !may_be_unfinished || synced_beyond(&segment.bytes, 0, newest) {
        return Err(damage);
    }
    tracing::warn!(file = %segment.path.display(), "removing a log file whose creation was cut off");
    disk.remove(&segment.path)
        .map_err(LogError::io("remove", &segment.path))?;
    disk.sync_dir(dir).map_err(LogError::io("sync", dir))?;
    numbers.pop();
    Ok(())
}

/// Returns whether a segment says that the next segment is durable.
fn was_sealed(segment: &Segment) -> bool {
    let mut offset = MAGIC.len();
    while let Parsed::Record(raw) = parse(&segment.bytes, offset, segment.number, 0) {
        if raw.kind == Kind::Next {
            return true;
        }
        offset += raw.bytes();
    }
    false
}

fn start_of(segment: &Segment) -> Result<Start, LogError> {
    let damaged = |what: &str| LogError::damaged(&segment.path, 0, what);
    if !segment.bytes.starts_with(MAGIC) {
        return Err(damaged(
            "it does not begin as a log file of this version does",
        ));
    }
    let Parsed::Record(raw) = parse(&segment.bytes, MAGIC.len(), segment.number, 0) else {
        return Err(damaged("its first record is not good"));
    };
    match raw.decode() {
        Ok(Record::Start(start)) if start.segment == segment.number => Ok(start),
        Ok(_) => Err(damaged("its first record is of the wrong kind")),
        Err(what) => Err(damaged(&what)),
    }
}

/// Checks that a sealed segment is complete. Its records were synced before the next segment was
/// created. Only the final record, which announces the next segment, may be torn by a crash.
fn check_sealed(segment: &Segment, end: &End, next: &Start) -> Result<(), LogError> {
    let offset = end.offset as u64;
    if offset == next.previous_end {
        return Ok(());
    }
    let what = match end.bad {
        Some(bad) => bad.to_owned(),
        None => format!("its records end here and not at {}", next.previous_end),
    };
    Err(LogError::damaged(&segment.path, offset, what))
}

/// Prepares the newest segment for writing.
fn open_head(
    disk: &dyn Disk,
    dir: &Path,
    segment: Segment,
    end: &End,
    options: &LogOptions,
) -> Result<Head, LogError> {
    let Segment {
        number,
        path,
        file,
        bytes,
    } = segment;
    if end.next {
        let file = segment::path(dir, number + 1);
        return Err(LogError::Missing { file });
    }
    if synced_beyond(&bytes, end.offset, number) {
        let what = end.bad.unwrap_or("the record is missing");
        return Err(LogError::damaged(&path, end.offset as u64, what));
    }
    // An intact file always has room for another header: see `Head::extend`.
    if end.cut_off || bytes.len() < end.offset + HEADER_BYTES {
        let what = "the file ends here, but was longer";
        return Err(LogError::damaged(&path, bytes.len() as u64, what));
    }
    let garbage = bytes
        .iter()
        .rposition(|byte| *byte != 0)
        .map_or(0, |last| last + 1);
    if garbage > end.offset {
        tracing::warn!(
            file = %path.display(), offset = end.offset, bytes = garbage - end.offset,
            "cutting off a write of the log that a crash interrupted"
        );
    }
    let allocated = (bytes.len() as u64).next_multiple_of(options.extend_bytes);
    // After this, the log reports everything it has read as durable, including writes that a killed
    // process did not sync. They are written again, because after a failed sync the system may
    // consider them clean and skip them in the next sync. The zeros remove the rest of a torn
    // write, which could otherwise look like a record after a new one.
    let unsynced = usize::try_from(end.synced).unwrap_or(0).min(end.offset);
    let mut tail = bytes[unsynced..end.offset].to_vec();
    tail.resize(usize::try_from(allocated).unwrap_or(0) - unsynced, 0);
    file.write_at(unsynced as u64, &tail)
        .map_err(LogError::io("write", &path))?;
    file.sync_data().map_err(LogError::io("sync", &path))?;
    disk.sync_dir(dir).map_err(LogError::io("sync", dir))?;
    Ok(Head {
        number,
        path,
        file,
        start_end: 0,
        end: end.offset as u64,
        synced: end.offset as u64,
        allocated,
        max_index: end.max_index,
        extend_bytes: options.extend_bytes,
    })
}

impl Recovering {
    /// Starts with the summary of earlier segments that the oldest segment holds.
    fn begin(&mut self, start: &Start, options: &LogOptions) {
        self.vote = start.vote.clone().map(Bytes::from);
        self.committed = start.committed;
        self.purged = start.purged;
        self.missing = start.last;
        let purged = start.purged.map(|purged| purged.index);
        let next = start.last.max(purged).map(|last| last.saturating_add(1));
        self.entries = Entries::new(next, options.cache_bytes);
    }

    /// Reads the records of a segment up to the first bad one.
    fn read(&mut self, segment: &Segment) -> Result<End, LogError> {
        let mut end = End {
            offset: MAGIC.len(),
            bad: None,
            synced: 0,
            max_index: None,
            cut_off: false,
            next: false,
        };
        while !end.next {
            let raw = match parse(&segment.bytes, end.offset, segment.number, 0) {
                Parsed::Record(raw) => raw,
                Parsed::End => return Ok(end),
                Parsed::CutOff => {
                    return Ok(End {
                        bad: Some("the record is cut off"),
                        cut_off: true,
                        ..end
                    });
                }
                Parsed::Bad(what) => {
                    return Ok(End {
                        bad: Some(what),
                        ..end
                    });
                }
            };
            let applied = raw
                .decode()
                .and_then(|record| self.apply_record(record, segment, &mut end));
            applied.map_err(|what| LogError::damaged(&segment.path, end.offset as u64, what))?;
            end.synced = raw.synced;
            if !end.next {
                end.offset += raw.bytes();
            }
        }
        Ok(end)
    }

    fn apply_record(
        &mut self,
        record: Record<'_>,
        at: &Segment,
        end: &mut End,
    ) -> Result<(), String> {
        match record {
            Record::Start(_) => {
                if end.offset != MAGIC.len() {
                    return Err("a first record stands in the middle".into());
                }
            }
            Record::Entry(position, payload) => {
                let next = self.entries.next_index().unwrap_or(position.index);
                if position.index != next {
                    return Err(format!(
                        "entry {} stands where {next} should",
                        position.index
                    ));
                }
                if position.index == u64::MAX {
                    return Err("an entry has an index that no entry can follow".into());
                }
                let offset = u32::try_from(end.offset).map_err(|error| error.to_string())?;
                let payload = Bytes::copy_from_slice(payload);
                self.entries
                    .push_written(position, payload, (at.number, offset));
                end.max_index = end.max_index.max(Some(position.index));
            }
            Record::Vote(vote) => self.vote = Some(Bytes::copy_from_slice(vote)),
            Record::Truncate(index) => self.entries.truncate_after(index),
            Record::Purge(upto) => {
                if self.purged.is_none_or(|purged| purged.index < upto.index) {
                    self.purged = Some(upto);
                }
                self.entries.purge(upto.index);
            }
            Record::Committed(committed) => self.committed = committed,
            Record::Next => end.next = true,
        }
        Ok(())
    }

    fn finish(
        self,
        sealed: BTreeMap<u32, Sealed>,
        head: Head,
        dir: &Path,
    ) -> Result<Replay, LogError> {
        let Recovering {
            entries,
            vote,
            committed,
            purged,
            missing,
        } = self;
        if missing > purged.map(|purged| purged.index) {
            let oldest = sealed.keys().next().copied().unwrap_or(head.number);
            return Err(LogError::Missing {
                file: segment::path(dir, oldest.saturating_sub(1)),
            });
        }
        let last = entries.last().or(purged);
        // The committed position is only a hint and may point to a lost entry. Purged entries are
        // always committed.
        let held = |place: &Position| last.is_some_and(|last| place.index <= last.index);
        let beyond_purged =
            |place: &Position| purged.is_none_or(|purged| place.index > purged.index);
        let committed = committed.filter(held).filter(beyond_purged).or(purged);
        Ok(Replay {
            entries,
            vote,
            committed,
            purged,
            sealed,
            head,
        })
    }
}
