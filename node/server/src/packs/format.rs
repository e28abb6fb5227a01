//! The bytes of a pack. Numbers are little-endian, and a field is a length of 32 bits and its bytes.
//!
//! ```text
//! pack    frames, filter, index, footer
//! frame   "SFF1", crc32 of the rest, plain length, zstd of the records of one run
//! filter  "SFB1", crc32 of the rest, the words of a Bloom filter of the workflow ids
//! index   "SFI1", crc32 of the rest, plain length, zstd of the entries
//! footer  a random number, the offset of the filter, the number of frames, "SFP1"
//!
//! record  the fields key and value, the value encoded as in the state
//! entry   frame number, start, end, close time, and the fields workflow id, run id, listed records
//! ```
//!
//! The filter's length follows from the number of frames, so one request reads any part. An erased
//! frame is zeros, and has no entry. The digit of a magic is the version of its layout.

mod block;
mod filter;
mod writer;

pub use filter::Filter;
pub use writer::{PackWriter, Written, erase};

use block::{take_field, unpack};
use bytes::{Buf, Bytes};
use std::ops::Range;
use std::sync::Arc;
use steadfast_engine::packs::Frame;
use steadfast_engine::tables::RECORD_BYTES_MAX;
use steadfast_engine::{Key, Timestamp};
use steadfast_storage::codec;

const FRAME_MAGIC: [u8; 4] = *b"SFF1";
const INDEX_MAGIC: [u8; 4] = *b"SFI1";
const FOOTER_MAGIC: [u8; 4] = *b"SFP1";
const FOOTER_BYTES: usize = 24;

/// Why bytes are not what a node has written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Damage(String);

impl Damage {
    pub(crate) fn new(why: impl ToString) -> Self {
        Self(why.to_string())
    }

    fn too_short() -> Self {
        Self::new("it is too short")
    }
}

/// What the index of a pack says about one run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The number of the frame. It stays when other frames are erased.
    pub frame: u32,
    pub workflow_id: String,
    pub run_id: String,
    pub closed_at: Timestamp,
    /// The place of the frame in the pack.
    pub range: Range<u64>,
    /// Stays encoded, because most searches need few rows.
    listed: Bytes,
}

impl Entry {
    /// Returns the records that a list reads.
    pub fn listed(&self) -> Result<Frame, Damage> {
        decode_records(self.listed.clone())
    }

    fn take(bytes: &mut Bytes) -> Option<Self> {
        let text = |field: Bytes| String::from_utf8(field.to_vec()).ok();
        Some(Self {
            frame: bytes.try_get_u32_le().ok()?,
            range: bytes.try_get_u64_le().ok()?..bytes.try_get_u64_le().ok()?,
            closed_at: Timestamp(bytes.try_get_i64_le().ok()?),
            workflow_id: text(take_field(bytes)?)?,
            run_id: text(take_field(bytes)?)?,
            listed: take_field(bytes)?,
        })
    }
}

/// The index of a pack.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tail {
    /// In the order of the frames.
    pub entries: Vec<Entry>,
}

impl Tail {
    pub fn decode(index: &[u8]) -> Result<Self, Damage> {
        let (mut plain, mut entries) = (unpack(INDEX_MAGIC, index)?, Vec::new());
        while !plain.is_empty() {
            entries.push(Entry::take(&mut plain).ok_or_else(Damage::too_short)?);
        }
        Ok(Self { entries })
    }

    pub(super) fn memory_bytes(&self) -> usize {
        let bytes = |entry: &Entry| entry.listed.len() + 2 * entry.workflow_id.len() + 256;
        self.entries.iter().map(bytes).sum()
    }
}

/// The places of the parts of a pack.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Layout {
    pub bytes: u64,
    /// The frames end here.
    pub tail_offset: u64,
    /// The number of frames, with the erased ones.
    pub frames: u32,
}

impl Layout {
    /// Reads the footer of a whole pack.
    pub fn of(object: &[u8]) -> Result<Self, Damage> {
        let footer = object.last_chunk::<FOOTER_BYTES>();
        let footer = footer.and_then(|footer| footer.strip_suffix(&FOOTER_MAGIC));
        let mut footer = footer.ok_or_else(|| Damage::new("it does not end as a pack"))?;
        footer.advance(size_of::<u64>());
        Ok(Self {
            bytes: object.len() as u64,
            tail_offset: footer.get_u64_le(),
            frames: footer.get_u32_le(),
        })
    }

    #[must_use]
    pub fn filter(&self) -> Range<u64> {
        let bytes = filter::encoded_bytes(self.frames);
        self.tail_offset..self.tail_offset.saturating_add(bytes)
    }

    #[must_use]
    pub fn index(&self) -> Range<u64> {
        self.filter().end..self.bytes.saturating_sub(FOOTER_BYTES as u64)
    }
}

pub fn decode_frame(bytes: &[u8]) -> Result<Frame, Damage> {
    decode_records(unpack(FRAME_MAGIC, bytes)?)
}

/// Decodes and checks all parts of a pack.
pub fn decode_pack(object: &[u8]) -> Result<Vec<(Entry, Frame)>, Damage> {
    let layout = Layout::of(object)?;
    Filter::decode(part(object, &layout.filter())?)?;
    let tail = Tail::decode(part(object, &layout.index())?)?;
    let with_frame = |entry: Entry| {
        let frame = decode_frame(part(object, &entry.range)?)?;
        Ok((entry, frame))
    };
    tail.entries.into_iter().map(with_frame).collect()
}

fn decode_records(mut plain: Bytes) -> Result<Frame, Damage> {
    let mut records = Vec::new();
    while !plain.is_empty() {
        let fields = take_field(&mut plain).zip(take_field(&mut plain));
        let (key, value) = fields.ok_or_else(Damage::too_short)?;
        let record = codec::decode(&value, RECORD_BYTES_MAX).map_err(Damage::new)?;
        // A key that shared the bytes would keep all of them in memory.
        records.push((Key::copy_from_slice(&key), Arc::new(record)));
    }
    Frame::from_records(records).map_err(Damage::new)
}

fn part<'a>(object: &'a [u8], range: &Range<u64>) -> Result<&'a [u8], Damage> {
    let bounds = usize::try_from(range.start).ok();
    let bounds = bounds.zip(usize::try_from(range.end).ok());
    let found = bounds.and_then(|(start, end)| object.get(start..end));
    found.ok_or_else(Damage::too_short)
}
