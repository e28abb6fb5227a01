//! The fuzz target for log files.
//!
//! An input is a list of records, each with one byte for its kind, one for its length, and the payload.
//! The target adds headers with valid checksums. The payload of an unknown kind goes into the file as
//! it is. A record `Next` begins a new file.

use super::record::{Encoder, Kind, MAX_START_BYTES, Start};
use super::segment::{self, MAGIC};
use super::{Log, LogOptions, Position};
use crate::codec;
use crate::disk::{Disk, SimulatedDisk};
use std::io;
use std::path::Path;
use std::sync::Arc;

const DIR: &str = "log";

fn record(kind: Kind, payload: &[u8]) -> Vec<u8> {
    let length = u8::try_from(payload.len()).expect("a sample is short");
    [&[kind as u8, length], payload].concat()
}

fn note(kind: Kind, value: &impl serde::Serialize) -> Vec<u8> {
    record(
        kind,
        &codec::encode(value, MAX_START_BYTES).expect("a sample is short"),
    )
}

fn start(segment: u32, previous_end: u64) -> Vec<u8> {
    note(
        Kind::Start,
        &Start {
            segment,
            previous_end,
            ..Start::default()
        },
    )
}

fn entry(index: u64) -> Vec<u8> {
    record(
        Kind::Entry,
        &[1, 1, index, 7].map(u64::to_le_bytes).concat(),
    )
}

/// Returns valid inputs.
pub fn samples() -> Vec<Vec<u8>> {
    let position = Position {
        term: 1,
        leader: 1,
        index: 1,
    };
    let first = [start(1, 0), entry(1), entry(2)].concat();
    let end = files(&first)[0].len() as u64;
    let notes = [
        record(Kind::Vote, b"vote"),
        note(Kind::Committed, &Some(position)),
        note(Kind::Truncate, &Some(1_u64)),
        note(Kind::Purge, &position),
        entry(2),
    ];
    vec![
        [first.clone(), notes.concat()].concat(),
        [first, record(Kind::Next, &[]), start(2, end), entry(3)].concat(),
    ]
}

fn files(mut input: &[u8]) -> Vec<Vec<u8>> {
    let (mut files, mut file, mut segment) = (Vec::new(), MAGIC.to_vec(), 1);
    while let [kind, length, rest @ ..] = input {
        let (payload, rest) = rest.split_at(rest.len().min(usize::from(*length)));
        input = rest;
        let Some(kind) = Kind::from_byte(*kind) else {
            file.extend_from_slice(payload);
            continue;
        };
        let mut encoder = Encoder {
            synced: file.len() as u64,
            buffer: &mut file,
            segment,
            base: 0,
        };
        encoder.put(kind, [payload, &[]]);
        if kind == Kind::Next {
            files.push(std::mem::replace(&mut file, MAGIC.to_vec()));
            segment += 1;
        }
    }
    files.push(file);
    files
}

fn write(input: &[u8]) -> io::Result<Arc<dyn Disk>> {
    let disk = SimulatedDisk::new();
    disk.create_dir_all(Path::new(DIR))?;
    for (number, mut bytes) in (1..).zip(files(input)) {
        bytes.extend([0; 64]);
        disk.create(&segment::path(Path::new(DIR), number))?
            .write_at(0, &bytes)?;
    }
    Ok(Arc::new(disk))
}

/// Returns whether the log opens. If so, it must open again with the same entries.
pub fn read(input: &[u8]) -> bool {
    let disk = write(input).expect("a simulated disk has no faults");
    let open = || {
        let options = LogOptions {
            extend_bytes: 0,
            cache_bytes: 0,
            ..LogOptions::default()
        };
        let (log, _writer, found) = Log::open(disk.clone(), Path::new(DIR), options).ok()?;
        let last = found.last.map_or(0, |last| last.index);
        let entries = log.read(last.saturating_sub(1), last.saturating_add(1), usize::MAX);
        Some((found, entries.ok()))
    };
    let Some(first) = open() else { return false };
    assert_eq!(open(), Some(first));
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_with_the_greatest_index_is_damage() {
        assert!(read(&[start(1, 0), entry(u64::MAX - 1)].concat()));
        assert!(!read(&[start(1, 0), entry(u64::MAX)].concat()));
    }
}
