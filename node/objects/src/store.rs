//! The calls of a store. The simulator implements them with a store that can fail.

use bytes::Bytes;
use futures::future::BoxFuture;
use std::ops::Range;
use std::time::SystemTime;

/// Limits one object, because each is sent from memory in one request.
pub const OBJECT_BYTES_MAX: u64 = 256 << 20;

/// The answer of a store. It comes within a time limit.
pub type Answer<T> = BoxFuture<'static, Result<T, StoreError>>;

/// Why a call has failed. No text contains a credential.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// The bucket exists, and has no such object.
    #[error("the object {0} does not exist")]
    NotFound(String),
    #[error("the object {0} exists already")]
    Exists(String),
    /// The object ends before the range that was asked for.
    #[error("the object {0} is too short")]
    TooShort(String),
    /// The object is not as it was written.
    #[error("{0}")]
    Damaged(String),
    /// The bucket, the region or the credentials are wrong. The text says which.
    #[error("{0}")]
    Refused(String),
    /// The store is slow or stopped. A write may have happened.
    #[error("{0}")]
    Unavailable(String),
}

/// An object in a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    pub name: String,
    pub bytes: u64,
    pub written_at: SystemTime,
}

/// The objects below one URL. A name is relative to that URL, and has parts that `/` separates.
/// A part has letters, digits and `._=-`, and does not begin with a dot.
pub trait Store: std::fmt::Debug + Send + Sync {
    /// Returns the URL for messages.
    fn url(&self) -> &str;

    /// Writes an object whole and durably, or not at all. S3 checks a checksum of the bytes.
    fn put(&self, name: &str, bytes: Bytes) -> Answer<()>;

    /// As [`Store::put`], but fails with [`StoreError::Exists`] if the name is taken. This is no
    /// lock: some compatible stores ignore the condition.
    fn create(&self, name: &str, bytes: Bytes) -> Answer<()>;

    /// Reads an object, or a range of it, with one request.
    fn get(&self, name: &str, range: Option<Range<u64>>) -> Answer<Bytes>;

    /// Returns the first `limit` objects below `folder` whose names sort after `after`, in order.
    fn list(&self, folder: &str, after: Option<&str>, limit: usize) -> Answer<Vec<Listed>>;

    /// Deletes an object. A missing object is no error.
    fn delete(&self, name: &str) -> Answer<()>;
}

/// S3 allows 1,024 bytes with the prefix, and a file system 255 for each part.
const NAME_BYTES_MAX: usize = 512;
const PART_BYTES_MAX: usize = 200;

/// Accepts only names that mean the same in each store, and that stay below its URL.
pub(crate) fn check_name(name: &str) -> Result<(), StoreError> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._=-".contains(&byte);
    let is_part = |part: &str| {
        (1..=PART_BYTES_MAX).contains(&part.len())
            && !part.starts_with('.')
            && part.bytes().all(is_plain)
    };
    if name.len() <= NAME_BYTES_MAX && name.split('/').all(is_part) {
        return Ok(());
    }
    Err(StoreError::Refused(format!(
        "{name:?} is not the name of an object"
    )))
}

/// Returns how the names below a folder begin.
pub(crate) fn prefix_of(folder: &str) -> Result<String, StoreError> {
    match folder.trim_end_matches('/') {
        "" => Ok(String::new()),
        folder => check_name(folder).map(|()| format!("{folder}/")),
    }
}

pub(crate) fn check_put(name: &str, bytes: &[u8]) -> Result<(), StoreError> {
    if bytes.len() as u64 > OBJECT_BYTES_MAX {
        return Err(StoreError::Refused(format!(
            "the object {name} would have more than {OBJECT_BYTES_MAX} bytes"
        )));
    }
    check_name(name)
}

/// Returns a range of an object that is in memory.
pub(crate) fn slice(
    name: &str,
    object: Bytes,
    range: Option<Range<u64>>,
) -> Result<Bytes, StoreError> {
    match range {
        None => Ok(object),
        Some(range) if range.is_empty() => Ok(Bytes::new()),
        Some(range) if range.end > object.len() as u64 => {
            Err(StoreError::TooShort(name.to_owned()))
        }
        Some(range) => Ok(object.slice(range.start as usize..range.end as usize)),
    }
}
