//! Encodes structs for storage on disk: a version byte, then bincode with fixed-size integers.
//! Limits the size, and refuses trailing bytes.

use bincode::Options;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::io;

/// The version byte that [`encode`] writes first. Fields and variants of encoded types must not be
/// reordered or removed, and new ones must come last. Any other change needs a new version.
pub const VERSION: u8 = 1;
/// The first size of the buffer, which most values fit.
const FIRST_BYTES: usize = 256;

/// The reason why a value could not be encoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    /// The value exceeds the size limit.
    #[error("the encoded value would be larger than {limit} bytes")]
    TooLarge {
        /// Bytes allowed.
        limit: u64,
    },
    /// bincode cannot represent the value.
    #[error("the value cannot be encoded: {0}")]
    Unsupported(String),
}

/// The reason why bytes could not be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// There are no bytes, not even a version byte.
    #[error("no bytes where an encoded value should be")]
    Empty,
    /// A newer or a broken program wrote the bytes.
    #[error("version {found} of the encoding is unknown, {VERSION} is known")]
    UnknownVersion {
        /// The version byte.
        found: u8,
    },
    /// The value exceeds the size limit.
    #[error("the encoded value of {bytes} bytes is larger than {limit} bytes")]
    TooLarge {
        /// Bytes found.
        bytes: u64,
        /// Bytes allowed.
        limit: u64,
    },
    /// The bytes after the version cannot be decoded, or there are trailing bytes.
    #[error("the bytes do not decode: {0}")]
    Malformed(String),
}

fn options(limit: u64) -> impl Options {
    bincode::options()
        .with_fixint_encoding()
        .with_limit(limit)
        .reject_trailing_bytes()
}

/// Encodes a value into a version byte and at most `limit` further bytes.
///
/// # Errors
/// When the value is too large, or bincode cannot represent its type.
pub fn encode<T: Serialize>(value: &T, limit: u64) -> Result<Vec<u8>, EncodeError> {
    let mut bytes = Vec::with_capacity(FIRST_BYTES);
    bytes.push(VERSION);
    let mut limited = Limited { bytes, limit };
    // With a limit of its own, bincode would serialise the value twice.
    options(limit)
        .with_no_limit()
        .serialize_into(&mut limited, value)
        .map_err(|error| match *error {
            bincode::ErrorKind::Io(_) => EncodeError::TooLarge { limit },
            other => EncodeError::Unsupported(other.to_string()),
        })?;
    Ok(limited.bytes)
}

/// A buffer that takes at most `limit` bytes after the version.
struct Limited {
    bytes: Vec<u8>,
    limit: u64,
}

impl io::Write for Limited {
    #[inline]
    fn write(&mut self, more: &[u8]) -> io::Result<usize> {
        if (self.bytes.len() - 1 + more.len()) as u64 > self.limit {
            return Err(io::ErrorKind::WriteZero.into());
        }
        self.bytes.extend_from_slice(more);
        Ok(more.len())
    }

    #[inline]
    fn write_all(&mut self, more: &[u8]) -> io::Result<()> {
        self.write(more).map(drop)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Decodes what [`encode`] wrote.
///
/// # Errors
/// For an unknown version, more than `limit` bytes after the version, trailing bytes, or garbage.
/// Never panics, and never allocates more than `limit` bytes.
pub fn decode<T: DeserializeOwned>(bytes: &[u8], limit: u64) -> Result<T, DecodeError> {
    let (version, rest) = bytes.split_first().ok_or(DecodeError::Empty)?;
    if *version != VERSION {
        return Err(DecodeError::UnknownVersion { found: *version });
    }
    if rest.len() as u64 > limit {
        return Err(DecodeError::TooLarge {
            bytes: rest.len() as u64,
            limit,
        });
    }
    options(limit)
        .deserialize(rest)
        .map_err(|error| DecodeError::Malformed(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Deserialize;

    #[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
    struct Sample {
        name: String,
        number: Option<u64>,
    }

    fn sample() -> Sample {
        Sample {
            name: "order".into(),
            number: Some(7),
        }
    }

    #[test]
    fn values_come_back_in_the_fixed_layout() {
        let bytes = encode(&sample(), 100).unwrap();
        let layout = [
            &[1u8, 5, 0, 0, 0, 0, 0, 0, 0][..],
            b"order",
            &[1, 7, 0, 0, 0, 0, 0, 0, 0],
        ];
        assert_eq!(bytes, layout.concat());
        assert_eq!(decode::<Sample>(&bytes, 100).unwrap(), sample());
    }

    #[test]
    fn limits_versions_and_trailing_bytes_are_enforced() {
        assert_eq!(
            encode(&sample(), 21).unwrap_err(),
            EncodeError::TooLarge { limit: 21 }
        );
        let mut bytes = encode(&sample(), 22).unwrap();
        let too_large = DecodeError::TooLarge {
            bytes: 22,
            limit: 21,
        };
        assert_eq!(decode::<Sample>(&bytes, 21).unwrap_err(), too_large);
        bytes.push(0);
        assert!(matches!(
            decode::<Sample>(&bytes, 100),
            Err(DecodeError::Malformed(_))
        ));
        bytes[0] = 9;
        let unknown = DecodeError::UnknownVersion { found: 9 };
        assert_eq!(decode::<Sample>(&bytes, 100).unwrap_err(), unknown);
        assert_eq!(decode::<Sample>(&[], 100).unwrap_err(), DecodeError::Empty);
    }

    #[test]
    fn a_corrupt_length_is_an_error_and_allocates_nothing() {
        let mut bytes = encode(&sample(), 100).unwrap();
        bytes[1..9].copy_from_slice(&u64::MAX.to_le_bytes());
        assert!(matches!(
            decode::<Sample>(&bytes, 100),
            Err(DecodeError::Malformed(_))
        ));
    }
}
