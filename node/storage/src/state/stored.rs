//! The durable state at one mark: a manifest with its files. It can answer every read.

use super::block::Value;
use super::cache::Cache;
use super::fault::StateError;
use super::filter::filter_hash;
use super::layer_cursor::{NewestRecords, OpenLayer};
use super::manifest::Manifest;
use super::options::Grouping;
use super::record::{key_after, prefix_end};
use super::table::{Partition, Reading, Table};
use super::table_cursor::{Scan, TableCursor};
use bytes::Bytes;
use std::sync::Arc;

/// Its files stay on disk while this value is held.
#[derive(Debug, Clone)]
pub(crate) struct Stored {
    pub(crate) manifest: Manifest,
    /// As in the manifest.
    pub(crate) layers: Vec<Arc<OpenLayer>>,
    pub(crate) cache: Arc<Cache>,
    pub(crate) grouping: Grouping,
}

/// For each layer, the file and the partition of the last lookup. Speeds up ascending lookups.
pub(crate) type LastPartitions = [Option<(usize, Partition)>];

impl Stored {
    pub(crate) fn tables(&self) -> impl DoubleEndedIterator<Item = &Arc<Table>> {
        let files = self.layers.iter().flat_map(|layer| &layer.files);
        files.map(|(_, table)| table)
    }

    /// Returns a cursor at the live record of a key. `last` may be empty.
    pub(crate) fn find(
        &self,
        key: &[u8],
        last: &mut LastPartitions,
    ) -> Result<Option<TableCursor>, StateError> {
        let hash = filter_hash(self.grouping, key);
        for (at, layer) in self.layers.iter().enumerate().rev() {
            if key < &layer.floor[..] {
                continue;
            }
            let file = layer.file_of(key);
            let table = &layer.files[file].1;
            let mut unshared = None;
            let partition = match last.get_mut(at).unwrap_or(&mut unshared) {
                Some((known, partition)) if *known == file && partition.ends_after(key) => {
                    partition
                }
                other => &mut other.insert((file, table.partition(key)?)).1,
            };
            if !partition.may_contain(hash) {
                continue;
            }
            let scan = Scan::new(key, Some(&key_after(key)), Reading::Cached);
            let cursor = TableCursor::open(table.clone(), Arc::new(scan))?;
            match cursor.record() {
                None => {}
                Some((_, Value::Deleted)) => return Ok(None),
                Some((_, Value::Inline(_) | Value::Large { .. })) => return Ok(Some(cursor)),
            }
        }
        Ok(None)
    }

    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        let found = self.find(key, &mut [])?;
        found.map_or(Ok(None), |cursor| cursor.read_value())
    }

    /// Begins a scan. Continue it with [`Stored::advance`].
    pub(crate) fn scan(&self, mut scan: Scan) -> Result<NewestRecords, StateError> {
        scan.filter_hash = self.group_of(&scan);
        let mut records = NewestRecords::open(&self.layers, scan)?;
        self.jump(&mut records)?;
        Ok(records)
    }

    pub(crate) fn advance(&self, records: &mut NewestRecords) -> Result<(), StateError> {
        records.advance()?;
        self.jump(records)
    }

    /// Jumps over the dead range in which the scan stands.
    fn jump(&self, records: &mut NewestRecords) -> Result<(), StateError> {
        while let Some((key, Value::Deleted)) = records.record()
            && let Some((start, end)) = self.manifest.dead_ranges.around(key)
        {
            let mut rest = Scan::clone(&records.scan);
            if rest.reverse {
                rest.to = Some(start.to_vec());
            } else {
                rest.from = end.to_vec();
            }
            *records = NewestRecords::open(&self.layers, rest)?;
        }
        Ok(())
    }

    /// Returns the hash of the group within which a scan stays.
    fn group_of(&self, scan: &Scan) -> Option<u64> {
        let group = &scan.from[..(self.grouping)(&scan.from)?];
        let to = scan.to.as_ref()?;
        let stays = to.starts_with(group) || prefix_end(group).as_ref() == Some(to);
        stays.then(|| filter_hash(self.grouping, group))
    }

    /// Reads all blocks. Returns the digest and the bytes of the live records.
    pub(crate) fn measure(&self) -> Result<(u128, u64), StateError> {
        let mut records = NewestRecords::open(&self.layers, Scan::new(&[], None, Reading::Once))?;
        let (mut digest, mut bytes) = (0_u128, 0);
        while let Some((key, value)) = records.record() {
            if value != Value::Deleted {
                digest = digest.wrapping_add(value.hash(key));
                bytes += value.record_bytes(key);
            }
            records.advance()?;
        }
        Ok((digest, bytes))
    }
}
