//! The records of the state and their ordered keys.

use bytes::Bytes;
use std::fmt::Debug;
use std::ops::Range;

/// An encoded key of at most [`MAX_KEY_BYTES`]. Keys are ordered by their bytes.
pub type Key = Bytes;

/// Limits the bytes of a key, because index pages and the manifest hold keys.
pub const MAX_KEY_BYTES: usize = 8 * 1024;

/// Limits the bytes of an encoded value. The engine refuses a mutation that would write a larger one.
pub const MAX_VALUE_BYTES: usize = 64 * 1024 * 1024;

/// A record of the state. Equal records must always have the same encoding, because the digest of
/// the state depends on the bytes.
pub trait Record: Send + Sync + Debug + Sized + 'static {
    /// Encodes the record for storage.
    fn encode(&self) -> Vec<u8>;

    /// Decodes a record.
    ///
    /// # Errors
    /// [`DecodeError`] when the bytes are not an encoded record.
    fn decode(bytes: &[u8]) -> Result<Self, DecodeError>;

    /// Returns the approximate bytes of the record in memory. Only used to decide when an overlay
    /// is full.
    fn weight(&self) -> usize {
        256
    }

    /// Returns the range of keys whose records always stay in memory, because nearly all callers
    /// read them. There should be few.
    fn resident_keys() -> Range<&'static [u8]> {
        &[]..&[]
    }
}

/// The reason why bytes cannot be decoded as a record.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DecodeError(pub String);

/// Returns the smallest key after this one.
pub(crate) fn key_after(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

/// Returns the smallest key after all keys with this prefix, if there is one.
pub(crate) fn prefix_end(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|byte| *byte < u8::MAX)?;
    Some([&prefix[..last], &[prefix[last] + 1]].concat())
}
