//! Writes a new pack, or an old one without some of its runs.

use super::block::{pack, put_field};
use super::{Damage, Entry, FOOTER_MAGIC, FRAME_MAGIC, INDEX_MAGIC, Layout, Tail, filter, part};
use bytes::{BufMut, Bytes};
use std::ops::Range;
use steadfast_engine::packs::Frame;
use steadfast_engine::tables::RECORD_BYTES_MAX;
use steadfast_objects::OBJECT_BYTES_MAX;
use steadfast_planted::{Bug, planted};
use steadfast_storage::codec;
use xxhash_rust::xxh3::xxh3_128;
use zstd::bulk::Compressor;

/// As for the state files: higher levels take much more time, and save little.
const ZSTD_LEVEL: i32 = 1;
/// Leaves room in an object for a full pack before the frame, and for the tail.
const FRAME_BYTES_MAX: u64 = OBJECT_BYTES_MAX / 4 * 3;

/// A whole pack.
#[derive(Debug, Clone)]
pub struct Written {
    pub object: Bytes,
    pub layout: Layout,
    pub hash: u128,
}

/// A pack that is not complete yet.
pub struct PackWriter {
    object: Vec<u8>,
    frames: u32,
    /// The entries, before compression.
    index: Vec<u8>,
    id_hashes: Vec<u64>,
    compressor: Compressor<'static>,
}

impl PackWriter {
    pub fn new() -> Result<Self, Damage> {
        Ok(Self {
            object: Vec::new(),
            frames: 0,
            index: Vec::new(),
            id_hashes: Vec::new(),
            compressor: Compressor::new(ZSTD_LEVEL).map_err(Damage::new)?,
        })
    }

    /// Returns the bytes that the writer holds.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.object.len() + self.index.len()
    }

    /// Adds a run, and returns the number and the place of its frame. A failure changes nothing.
    pub fn push(&mut self, frame: &Frame) -> Result<(u32, Range<u64>), Damage> {
        let block = pack(FRAME_MAGIC, &encode_records(frame)?, &mut self.compressor)?;
        if block.len() as u64 > FRAME_BYTES_MAX {
            let why = format!("the run has more than {FRAME_BYTES_MAX} bytes");
            return Err(Damage::new(why));
        }
        let start = self.object.len() as u64;
        let entry = Entry {
            frame: self.frames,
            workflow_id: frame.run().run.id.clone(),
            run_id: frame.run().run_id.clone(),
            closed_at: frame.closed_at(),
            range: start..start + block.len() as u64,
            listed: encode_records(&frame.listed())?.into(),
        };
        self.list(&entry);
        self.object.put_slice(&block);
        self.frames += 1;
        Ok((entry.frame, entry.range))
    }

    fn list(&mut self, entry: &Entry) {
        self.index.put_u32_le(entry.frame);
        self.index.put_u64_le(entry.range.start);
        self.index.put_u64_le(entry.range.end);
        self.index.put_i64_le(entry.closed_at.0);
        put_field(entry.workflow_id.as_bytes(), &mut self.index);
        put_field(entry.run_id.as_bytes(), &mut self.index);
        put_field(&entry.listed, &mut self.index);
        self.id_hashes.push(filter::hash(&entry.workflow_id));
    }

    /// Adds the tail. `random` gives each attempt its own hash, so that no name is written twice.
    pub fn finish(mut self, random: u64) -> Result<Written, Damage> {
        let tail_offset = self.object.len() as u64;
        let mut tail = Vec::new();
        filter::encode(self.frames, &self.id_hashes, &mut tail);
        tail.put_slice(&pack(INDEX_MAGIC, &self.index, &mut self.compressor)?);
        tail.put_u64_le(random);
        tail.put_u64_le(tail_offset);
        tail.put_u32_le(self.frames);
        tail.put_slice(&FOOTER_MAGIC);
        self.object.reserve_exact(tail.len());
        self.object.put_slice(&tail);
        Ok(Written {
            layout: Layout {
                bytes: self.object.len() as u64,
                tail_offset,
                frames: self.frames,
            },
            hash: xxh3_128(&self.object),
            object: self.object.into(),
        })
    }
}

impl std::fmt::Debug for PackWriter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "PackWriter({} frames)", self.frames)
    }
}

/// Returns a pack with nothing left of the frames that `keeps` refuses. The others keep their places.
/// They are copied unchecked, because a damaged frame must not prevent the erasure of another.
pub fn erase(
    object: Bytes,
    layout: Layout,
    keeps: impl Fn(u32) -> bool,
    random: u64,
) -> Result<Written, Damage> {
    let tail = Tail::decode(part(&object, &layout.index())?)?;
    let frames_end = part(&object, &(0..layout.tail_offset))?.len();
    let mut writer = PackWriter::new()?;
    writer.frames = layout.frames;
    writer.object = object.into();
    writer.object.truncate(frames_end);
    let mut done = 0;
    for entry in tail.entries.iter().filter(|entry| keeps(entry.frame)) {
        let gap = part(&writer.object, &(done as u64..entry.range.start))?.len();
        let kept = part(&writer.object, &entry.range)?.len();
        wipe(&mut writer.object[done..done + gap]);
        done += gap + kept;
        writer.list(entry);
    }
    wipe(&mut writer.object[done..]);
    writer.finish(random)
}

fn wipe(dead: &mut [u8]) {
    if !planted(Bug::DeadFramesCopied) {
        dead.fill(0);
    }
}

fn encode_records(frame: &Frame) -> Result<Vec<u8>, Damage> {
    let mut plain = Vec::new();
    for (key, record) in frame.records() {
        let value = codec::encode(&**record, RECORD_BYTES_MAX).map_err(Damage::new)?;
        put_field(key, &mut plain);
        put_field(&value, &mut plain);
    }
    Ok(plain)
}
