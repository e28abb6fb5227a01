//! Walks through the files of a layer, and through several layers at once.

use super::block::Value;
use super::fault::StateError;
use super::record::Key;
use super::table::Table;
use super::table_cursor::{Scan, TableCursor};
use std::sync::Arc;

/// The files of a [`Layer`](super::Layer), for reading.
#[derive(Debug)]
pub(crate) struct OpenLayer {
    pub(crate) floor: Key,
    /// Each file with its start. Never empty.
    pub(crate) files: Vec<(Key, Arc<Table>)>,
}

impl OpenLayer {
    /// Returns the place of the file in which a key would be.
    pub(crate) fn file_of(&self, key: &[u8]) -> usize {
        let after = self.files.partition_point(|(start, _)| &start[..] <= key);
        after.saturating_sub(1)
    }
}

/// Stands at a record of a layer.
#[derive(Debug)]
struct LayerCursor {
    layer: Arc<OpenLayer>,
    scan: Arc<Scan>,
    file: usize,
    cursor: TableCursor,
}

impl LayerCursor {
    /// Returns `None` if the layer has no record in the range.
    fn open(layer: &Arc<OpenLayer>, scan: &Arc<Scan>) -> Result<Option<Self>, StateError> {
        let mut scan = scan.clone();
        if scan.from[..] < layer.floor[..] {
            Arc::make_mut(&mut scan).from = layer.floor.to_vec();
        }
        if scan.is_empty() {
            return Ok(None);
        }
        let file = if scan.reverse {
            let starts = |(start, _): &(Key, _)| scan.ends_after(start);
            layer.files.partition_point(starts).saturating_sub(1)
        } else {
            layer.file_of(&scan.from)
        };
        let mut cursor = Self {
            layer: layer.clone(),
            cursor: TableCursor::open(layer.files[file].1.clone(), scan.clone())?,
            scan,
            file,
        };
        Ok(cursor.find_record()?.then_some(cursor))
    }

    /// Goes on to the next files while the cursor is at the end. Returns whether it has a record.
    fn find_record(&mut self) -> Result<bool, StateError> {
        let files = &self.layer.files;
        while self.cursor.key().is_none() {
            let next = if self.scan.reverse {
                let before = self.file.checked_sub(1);
                before.filter(|_| self.scan.from[..] < files[self.file].0[..])
            } else {
                let after = files.get(self.file + 1);
                let after = after.filter(|(start, _)| self.scan.ends_after(start));
                after.map(|_| self.file + 1)
            };
            let Some(next) = next else {
                return Ok(false);
            };
            self.file = next;
            self.cursor = TableCursor::open(files[next].1.clone(), self.scan.clone())?;
        }
        Ok(true)
    }

    fn advance(&mut self) -> Result<(), StateError> {
        self.cursor.advance()?;
        self.find_record().map(drop)
    }
}

/// Visits the newest version of each record of some layers, tombstones included.
#[derive(Debug)]
pub(crate) struct NewestRecords {
    pub(crate) scan: Arc<Scan>,
    /// The newest layer first.
    layers: Vec<LayerCursor>,
    /// The layer that has the current record.
    current: Option<usize>,
}

impl NewestRecords {
    /// `layers` has the oldest layer first.
    pub(crate) fn open(layers: &[Arc<OpenLayer>], scan: Scan) -> Result<Self, StateError> {
        let scan = Arc::new(scan);
        let cursors = layers.iter().rev();
        let cursors = cursors.filter_map(|layer| LayerCursor::open(layer, &scan).transpose());
        let mut records = Self {
            layers: cursors.collect::<Result<_, _>>()?,
            scan,
            current: None,
        };
        records.choose();
        Ok(records)
    }

    /// Returns the cursor of the file that has the current record.
    pub(crate) fn cursor(&self) -> Option<&TableCursor> {
        self.current.map(|at| &self.layers[at].cursor)
    }

    pub(crate) fn record(&self) -> Option<(&[u8], Value<'_>)> {
        self.cursor()?.record()
    }

    /// Goes to the next key. Returns the bytes of all versions of the key that it has left.
    pub(crate) fn advance(&mut self) -> Result<u64, StateError> {
        let Some((newest, older)) = self
            .current
            .and_then(|at| self.layers[at..].split_first_mut())
        else {
            return Ok(0);
        };
        let bytes_of = |layer: &LayerCursor| {
            let record = layer.cursor.record();
            record.map_or(0, |(key, value)| value.record_bytes(key))
        };
        let mut bytes = bytes_of(newest);
        for layer in older {
            if layer.cursor.key() == newest.cursor.key() {
                bytes += bytes_of(layer);
                layer.advance()?;
            }
        }
        newest.advance()?;
        self.choose();
        Ok(bytes)
    }

    fn choose(&mut self) {
        let mut first: Option<(usize, &[u8])> = None;
        for (at, layer) in self.layers.iter().enumerate() {
            if let Some(key) = layer.cursor.key()
                && first.is_none_or(|(_, first)| self.scan.precedes(key, first))
            {
                first = Some((at, key));
            }
        }
        self.current = first.map(|(at, _)| at);
    }
}
