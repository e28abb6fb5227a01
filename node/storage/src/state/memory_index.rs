//! An index in memory for simulations. Follows the same rules as the index on disk.

use super::fault::IndexError;
use super::index::{Index, IndexChange, IndexFactory};
use bytes::Bytes;
use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;

/// A sorted map in memory.
#[derive(Debug, Default)]
pub struct MemoryIndex(RwLock<BTreeMap<Bytes, Bytes>>);

/// Creates [`MemoryIndex`]es.
#[derive(Debug, Default)]
pub struct MemoryIndexFactory(());

impl MemoryIndexFactory {
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }
}

impl IndexFactory for MemoryIndexFactory {
    fn open(&self, _: &Path) -> Result<Arc<dyn Index>, IndexError> {
        Ok(Arc::new(MemoryIndex::default()))
    }
}

impl Index for MemoryIndex {
    fn range(
        &self,
        from: &[u8],
        to: &[u8],
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, IndexError> {
        let records = self.0.read();
        let range = records.range::<[u8], _>((Bound::Included(from), Bound::Excluded(to)));
        let copy = |(key, value): (&Bytes, &Bytes)| (key.clone(), value.clone());
        Ok(range.take(limit).map(copy).collect())
    }

    fn apply_batch(&self, changes: Vec<IndexChange>) -> Result<(), IndexError> {
        let mut records = self.0.write();
        for (key, value) in changes {
            match value {
                Some(value) => records.insert(key.into(), value.into()),
                None => records.remove(&key[..]),
            };
        }
        Ok(())
    }

    fn bytes_on_disk(&self) -> Result<u64, IndexError> {
        Ok(0)
    }
}
