//! The fuzz target for the files of the state and the blocks of its index.
//!
//! The first byte of an input selects the parser. The target adds valid checksums to the other bytes.

use super::block::{Block, Entry, Large, Stored, block_key, encode_block};
use super::record_file::{FileHeader, FileKind, RecordReader};
use super::{FileEntry, Manifest};
use crate::Position;
use crate::disk::{Disk, SimulatedDisk};
use bytes::Bytes;
use std::ops::Bound;
use std::path::Path;

const RECORDS: u8 = 0;
const MANIFEST: u8 = 1;
const BLOCK: u8 = 2;
/// The bytes after a file's header, without added checksums.
const RAW: u8 = 3;

/// Returns valid inputs.
pub fn samples() -> Vec<Vec<u8>> {
    let file = |name: &str, mark| FileEntry {
        name: name.to_owned(),
        len: 100,
        checksum: 7,
        mark,
    };
    let manifest = Manifest {
        mark: 2,
        position: Some(Position::default()),
        meta: "meta".into(),
        base: Some(file("base-1", 1)),
        deltas: vec![file("delta-2", 2)],
    };
    let large = Large {
        mark: 1,
        len: 100_000,
        hash: 7,
    };
    let entries = [
        ("ka", Stored::Inline("value".into())),
        ("kb", Stored::Large(large)),
    ];
    let entries = entries.map(|(key, stored)| Entry {
        key: key.into(),
        stored,
    });
    let records = b"\x01\0\0\0a\x01\x05\0\0\0value\x01\0\0\0b\0";
    vec![
        [&[RECORDS, 2], &records[..]].concat(),
        [&[MANIFEST], &manifest.encode()[12..]].concat(),
        [&[BLOCK], &encode_block(1, &entries)[4..]].concat(),
        [vec![RAW], block_and_footer(2, records)].concat(),
    ]
}

/// Returns whether the input is valid. Panics if a parser is wrong.
pub fn read(input: &[u8]) -> bool {
    match input {
        [RECORDS, count, records @ ..] => read_file(&block_and_footer(*count, records)).is_some(),
        [MANIFEST, body @ ..] => {
            let bytes = [&Manifest::default().encode()[..8], &crc(body), body].concat();
            let read = Manifest::decode(&bytes);
            read.inspect(|read| assert_eq!(read.encode(), bytes))
                .is_ok()
        }
        [BLOCK, body @ ..] => read_block(&[&crc(body), body].concat().into()).is_some(),
        [RAW, rest @ ..] => read_file(rest).is_some(),
        _ => false,
    }
}

fn crc(bytes: &[u8]) -> [u8; 4] {
    crc32fast::hash(bytes).to_le_bytes()
}

fn block_and_footer(count: u8, records: &[u8]) -> Vec<u8> {
    let length = u32::try_from(records.len()).unwrap_or_default();
    let footer = [&[0xff; 4][..], &u64::from(count).to_le_bytes(), &[0; 16]].concat();
    [
        &length.to_le_bytes(),
        &crc(records),
        records,
        &footer,
        &crc(&footer),
    ]
    .concat()
}

/// Reads all records of a file. Their keys must ascend, because a merge relies on that.
fn read_file(after_header: &[u8]) -> Option<()> {
    let header = FileHeader {
        kind: FileKind::Delta,
        mark: 1,
        position: Position::default(),
    };
    let (disk, path) = (SimulatedDisk::new(), Path::new("state/delta"));
    disk.create_dir_all(path.parent()?).ok()?;
    let bytes = [&header.encode(), after_header].concat();
    disk.create(path).ok()?.write_at(0, &bytes).ok()?;
    let mut reader = RecordReader::open(&disk, path).ok()?;
    let mut last = None;
    while let Some((key, _)) = reader.next().ok()? {
        assert!(last.is_none_or(|last: Bytes| last < key));
        last = Some(key);
    }
    Some(())
}

fn read_block(value: &Bytes) -> Option<()> {
    let block = Block::decode(&block_key(b"ka").into(), value).ok()?;
    block.find(b"kb").ok()?;
    block
        .entries_within(Bound::Excluded(b"ka"), Bound::Included(b"kb"))
        .ok()?;
    let again = encode_block(block.group_len(), &block.entries().ok()?);
    assert!(value[4..].starts_with(&again[4..]));
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_whose_keys_do_not_ascend_is_damaged() {
        let file = |second| [RECORDS, 2, 1, 0, 0, 0, b'b', 0, 1, 0, 0, 0, second, 0];
        assert_eq!(
            b"abc".map(|second| read(&file(second))),
            [false, false, true]
        );
    }
}
