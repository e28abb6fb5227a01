//! The fuzz target for the files of the state.
//!
//! The first byte of an input selects the parser. The target adds valid checksums to the other bytes.

use super::block::{Block, BlockBuilder, Value};
use super::cache::Cache;
use super::files::Files;
use super::page::{Handle, PageSink};
use super::record_file::{self, FileHeader, FileKind};
use super::table_index::{IndexBuilder, Root};
use super::{FileEntry, Layer, LayerFile, Manifest, StateOptions};
use crate::Position;
use crate::disk::{Disk, SimulatedDisk};
use crate::format::Format;
use bytes::Bytes;
use std::path::Path;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_128;

/// The number of records and the records of a file of format 3.
const RECORDS: u8 = 0;
const MANIFEST_3: u8 = 1;
const BLOCK: u8 = 2;
/// The bytes after the header of a file of format 3.
const RAW: u8 = 3;
const MANIFEST_4: u8 = 4;
/// The length of the root, and the pages of a file of format 4 with the root last.
const PAGES: u8 = 5;
/// Limits the pages that an input may have, because each may lead to all others.
const PAGES_BYTES_MAX: usize = 4_096;

/// Returns valid inputs.
pub fn samples() -> Vec<Vec<u8>> {
    let records = b"\x01\0\0\0a\x01\x05\0\0\0value\x01\0\0\0b\0";
    let mut sink = PageSink::new(0);
    let (mut block, mut index) = (BlockBuilder::default(), IndexBuilder::new(&options()));
    let (page, hash) = (sink.add(&[7; 100]), 7);
    for (key, value) in [
        (b"a", Value::Inline(b"1")),
        (b"b", Value::Large { page, hash }),
    ] {
        block.push(key, value);
        index.add_record(key);
    }
    let page = sink.add(&block.bytes);
    index.add_block(&mut sink, b"a", page);
    let root = index.finish(&mut sink).page;
    let root = root.unpack(sink.buffer.split_off(sink.buffer.len() - root.len as usize));
    let root = root.unwrap_or_default();
    let root_len = u8::try_from(root.len()).unwrap_or_default();
    vec![
        [&[RECORDS, 2], &records[..]].concat(),
        [&[MANIFEST_3], &manifest(Format::Three, &[]).encode()[12..]].concat(),
        [&[BLOCK], &block.bytes[..]].concat(),
        [vec![RAW], block_and_footer(2, records)].concat(),
        [&[MANIFEST_4], &manifest(Format::Four, &[]).encode()[12..]].concat(),
        [&[PAGES, root_len], &sink.buffer[..], &root].concat(),
    ]
}

/// Returns whether the input is valid. Panics if a parser is wrong.
pub fn read(input: &[u8]) -> bool {
    let read = match input {
        [RECORDS, count, records @ ..] => read_file_3(&block_and_footer(*count, records)),
        [MANIFEST_3, body @ ..] => read_manifest(Format::Three, body),
        [BLOCK, body @ ..] => read_block(body),
        [RAW, rest @ ..] => read_file_3(rest),
        [MANIFEST_4, body @ ..] => read_manifest(Format::Four, body),
        [PAGES, root_len, pages @ ..] => read_file_4(usize::from(*root_len), pages),
        _ => None,
    };
    read.is_some()
}

fn options() -> StateOptions {
    StateOptions::new(|_| None)
}

/// Returns the manifest of a state that is one file with these bytes.
fn manifest(format: Format, bytes: &[u8]) -> Manifest {
    let entry = FileEntry {
        name: "base-1".to_owned(),
        len: bytes.len() as u64,
        checksum: xxh3_128(bytes),
        mark: 1,
    };
    let file = LayerFile {
        entry,
        format,
        start: Bytes::new(),
        record_bytes: 0,
        digest: 0,
    };
    let mut manifest = Manifest {
        format,
        position: Some(Position::default()),
        meta: "meta".into(),
        ..Manifest::default()
    };
    manifest.push_mark(Layer::of_file(file, 0));
    manifest
}

fn read_manifest(format: Format, body: &[u8]) -> Option<()> {
    let crc = crc32fast::hash(body).to_le_bytes();
    let bytes = [&manifest(format, &[]).encode()[..8], &crc, body].concat();
    let read = Manifest::decode(&bytes).ok()?;
    let again = Manifest::decode(&read.encode());
    assert!(format == Format::Three || again.is_ok_and(|again| again == read));
    Some(())
}

fn block_and_footer(count: u8, records: &[u8]) -> Vec<u8> {
    let mut sink = PageSink::new(0);
    record_file::add_block(&mut sink, records);
    [sink.buffer, record_file::footer(count.into(), 0)].concat()
}

fn read_file_3(after_header: &[u8]) -> Option<()> {
    let header = FileHeader {
        kind: FileKind::Base,
        mark: 1,
        position: Position::default(),
    };
    read_file(Format::Three, &[&header.encode(), after_header].concat())
}

fn read_file_4(root_len: usize, pages: &[u8]) -> Option<()> {
    let offset = pages.len().checked_sub(root_len);
    let offset = offset.filter(|offset| *offset <= PAGES_BYTES_MAX)?;
    let page = Handle::of_plain(offset as u64, &pages[offset..]);
    let footer = Root { page, depth: 3 }.footer();
    read_file(Format::Four, &[pages, &footer].concat())
}

/// Reads all records of a file, and looks up a key.
fn read_file(format: Format, bytes: &[u8]) -> Option<()> {
    let (disk, dir) = (SimulatedDisk::new(), Path::new("state"));
    disk.create_dir_all(dir).ok()?;
    let file = disk.create(&dir.join("base-1")).ok()?;
    file.write_at(0, bytes).ok()?;
    let cache = Arc::new(Cache::new(Arc::new(disk), 1 << 16, Arc::default()));
    let mut files = Files::new(cache, dir.to_path_buf(), options(), format);
    let stored = files.open(manifest(format, bytes)).ok()?;
    stored.measure().ok()?;
    stored.get(b"b").ok().map(drop)
}

fn read_block(bytes: &[u8]) -> Option<()> {
    let block = Block::decode(Bytes::copy_from_slice(bytes)).ok()?;
    let mut again = BlockBuilder::default();
    (0..block.len()).for_each(|at| again.push(block.key(at), block.value(at)));
    assert_eq!(again.bytes, bytes);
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
