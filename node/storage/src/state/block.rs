//! A block is a page of sorted records. The pages of a file's index are blocks, too.
//!
//! A record has the length of its key (4 bytes), the key and a tag. A put continues with the length
//! of its value (4 bytes) and the value. A large put continues with the handle of the value's page
//! and the record's hash (16 bytes). All numbers are little-endian.

use super::digest::record_hash;
use super::page::{Handle, word};
use super::record::{MAX_KEY_BYTES, MAX_VALUE_BYTES};
use bytes::{Buf, BufMut, Bytes};

const TOMBSTONE: u8 = 0;
const PUT: u8 = 1;
const LARGE_PUT: u8 = 2;
/// The two lengths and the tag of a record.
const FRAME_BYTES: u64 = 9;

/// What a block says about a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Value<'a> {
    Deleted,
    Inline(&'a [u8]),
    /// A value in a page of its own. With the hash, the digest can drop it unread.
    Large {
        page: Handle,
        hash: u128,
    },
}

impl Value<'_> {
    /// Returns the record's part of the digest.
    pub(crate) fn hash(self, key: &[u8]) -> u128 {
        match self {
            Self::Deleted => 0,
            Self::Inline(value) => record_hash(key, value),
            Self::Large { hash, .. } => hash,
        }
    }

    /// Returns the record's bytes before compression.
    pub(crate) fn record_bytes(self, key: &[u8]) -> u64 {
        let value = match self {
            Self::Deleted => 0,
            Self::Inline(value) => value.len() as u64,
            Self::Large { page, .. } => u64::from(page.plain_len),
        };
        FRAME_BYTES + key.len() as u64 + value
    }
}

/// Collects the records of a block.
#[derive(Debug, Default)]
pub(crate) struct BlockBuilder {
    pub(crate) bytes: Vec<u8>,
    pub(crate) first_key: Vec<u8>,
    pub(crate) records: usize,
}

impl BlockBuilder {
    pub(crate) fn push(&mut self, key: &[u8], value: Value<'_>) {
        if self.records == 0 {
            self.first_key = key.to_vec();
        }
        self.records += 1;
        self.bytes.put_u32_le(word(key.len()));
        self.bytes.put_slice(key);
        match value {
            Value::Deleted => self.bytes.push(TOMBSTONE),
            Value::Inline(value) => {
                self.bytes.push(PUT);
                self.bytes.put_u32_le(word(value.len()));
                self.bytes.put_slice(value);
            }
            Value::Large { page, hash } => {
                self.bytes.push(LARGE_PUT);
                page.put(&mut self.bytes);
                self.bytes.put_u128_le(hash);
            }
        }
    }
}

/// A block whose records are valid and ascend.
#[derive(Debug)]
pub(crate) struct Block {
    bytes: Bytes,
    /// The start and the end of each key. Its tag follows.
    keys: Vec<(u32, u32)>,
}

impl Block {
    /// The error says what is wrong.
    pub(crate) fn decode(bytes: Bytes) -> Result<Self, &'static str> {
        let (mut rest, mut keys) = (&bytes[..], Vec::new());
        let mut last: Option<&[u8]> = None;
        while !rest.is_empty() {
            let key = take_sized(&mut rest, MAX_KEY_BYTES).ok_or("a key is cut or too long")?;
            let end = bytes.len() - rest.len();
            keys.push((word(end - key.len()), word(end)));
            take_value(&mut rest).ok_or("a value is cut, too long or of an unknown kind")?;
            if last.replace(key).is_some_and(|last| last >= key) {
                return Err("its keys do not ascend");
            }
        }
        Ok(Self { bytes, keys })
    }

    pub(crate) fn len(&self) -> usize {
        self.keys.len()
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes.len() + 8 * self.keys.capacity()
    }

    pub(crate) fn key(&self, at: usize) -> &[u8] {
        let (start, end) = self.keys[at];
        &self.bytes[start as usize..end as usize]
    }

    pub(crate) fn value(&self, at: usize) -> Value<'_> {
        let mut rest = &self.bytes[self.keys[at].1 as usize..];
        take_value(&mut rest).expect("decode has checked each value")
    }

    /// Counts the keys at the front for which `is_before` holds.
    pub(crate) fn count(&self, is_before: impl Fn(&[u8]) -> bool) -> usize {
        self.keys
            .partition_point(|(start, end)| is_before(&self.bytes[*start as usize..*end as usize]))
    }
}

fn take_sized<'a>(rest: &mut &'a [u8], most: usize) -> Option<&'a [u8]> {
    let length = rest.try_get_u32_le().ok()? as usize;
    rest.split_off(..length).filter(|_| length <= most)
}

fn take_value<'a>(rest: &mut &'a [u8]) -> Option<Value<'a>> {
    match rest.try_get_u8().ok()? {
        TOMBSTONE => Some(Value::Deleted),
        PUT => take_sized(rest, MAX_VALUE_BYTES).map(Value::Inline),
        LARGE_PUT => Some(Value::Large {
            page: Handle::take(rest)?,
            hash: rest.try_get_u128_le().ok()?,
        }),
        _ => None,
    }
}
