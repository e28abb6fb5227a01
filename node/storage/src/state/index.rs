//! The interface to the index, an ordered map that holds the fronts of the queues.
//!
//! An index only makes scans faster. It begins empty at each opening, and nothing depends on what
//! it has stored.

use super::fault::IndexError;
use bytes::Bytes;
use std::fmt::Debug;
use std::path::Path;
use std::sync::Arc;

/// A put (`Some`) or a delete (`None`) of an index record. At most 16 KiB.
pub type IndexChange = (Vec<u8>, Option<Vec<u8>>);

/// An ordered map on disk, with one writer and many readers.
pub trait Index: Send + Sync + Debug {
    /// Returns up to `limit` records with `from <= key < to`, ascending. `from` is below `to`.
    fn range(
        &self,
        from: &[u8],
        to: &[u8],
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, IndexError>;

    /// Applies a few changes. Readers may see a part of them meanwhile.
    fn apply_batch(&self, changes: Vec<IndexChange>) -> Result<(), IndexError>;

    /// Returns the bytes that the index takes on disk, free space in its files included.
    fn bytes_on_disk(&self) -> Result<u64, IndexError>;
}

/// Creates indexes in directories.
pub trait IndexFactory: Send + Sync + Debug {
    /// Creates an empty index, in place of the closed one that the directory may hold.
    ///
    /// # Errors
    /// [`IndexError`] when the index cannot be created.
    fn open(&self, dir: &Path) -> Result<Arc<dyn Index>, IndexError>;
}
