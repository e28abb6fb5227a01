//! The part of the state that is in memory: the active overlay, and frozen overlays that are being
//! written to disk.

use super::fault::{StateError, StateFault};
use super::gaps::{Gaps, Learned};
use super::headed_key::{HEAD_BYTES, HeadedKey, Sought};
use super::record::{Key, MAX_KEY_BYTES, Record};
use super::stored::Stored;
use super::table::Reading;
use super::table_cursor::Scan;
use crate::Position;
use crate::format::Format;
use bytes::Bytes;
use imbl::OrdMap;
use std::path::Path;
use std::sync::Arc;

/// Records by key. `None` stands for a deleted record.
pub(crate) type Overlay<R> = OrdMap<HeadedKey, Option<Arc<R>>>;

/// All records whose keys are in [`Record::resident_keys`].
pub(crate) type Residents<R> = OrdMap<HeadedKey, Arc<R>>;

/// Approximate memory of an overlay's entry, in addition to its key and record.
const ENTRY_BYTES: usize = 80 + HEAD_BYTES;

/// The changes between two marks. The keeper writes them to a delta file.
#[derive(Debug)]
pub(crate) struct Frozen<R> {
    pub(crate) mark: u64,
    pub(crate) position: Position,
    pub(crate) meta: Bytes,
    /// The format that the owner allowed at the mark.
    pub(crate) format: Format,
    pub(crate) records: Overlay<R>,
    pub(crate) bytes: usize,
}

/// All parts of a view. Views share it, and a change copies it only while a view holds it.
#[derive(Debug)]
pub(crate) struct Current<R> {
    pub(crate) active: Overlay<R>,
    pub(crate) active_bytes: usize,
    pub(crate) residents: Residents<R>,
    /// The known gaps: ranges without a live record.
    pub(crate) gaps: Gaps,
    /// The gaps that scans of views have found.
    pub(crate) learned: Arc<Learned>,
    /// Number of merges so far. Shows whether a gap that a scan has found is still valid.
    pub(crate) merges: u64,
    /// Newest first.
    pub(crate) frozen: Arc<[Arc<Frozen<R>>]>,
    /// The state at the mark before the oldest frozen overlay.
    pub(crate) stored: Arc<Stored>,
    pub(crate) applied: Option<Position>,
    pub(crate) meta: Bytes,
    /// Number of the newest mark.
    pub(crate) mark: u64,
    /// Number of installs. Work that began before an install is invalid.
    pub(crate) generation: u64,
}

// A derived `Clone` would require it of the records.
impl<R> Clone for Current<R> {
    fn clone(&self) -> Self {
        Self {
            active: self.active.clone(),
            residents: self.residents.clone(),
            gaps: self.gaps.clone(),
            learned: self.learned.clone(),
            frozen: self.frozen.clone(),
            stored: self.stored.clone(),
            meta: self.meta.clone(),
            ..*self
        }
    }
}

impl<R: Record> Current<R> {
    /// Begins with a state that is completely on disk, in `dir`.
    pub(crate) fn on_disk(
        stored: Arc<Stored>,
        dir: &Path,
        generation: u64,
    ) -> Result<Self, StateError> {
        Ok(Self {
            active: OrdMap::new(),
            active_bytes: 0,
            residents: read_residents(&stored, dir)?,
            gaps: Gaps::default(),
            learned: Arc::default(),
            merges: 0,
            frozen: Arc::new([]),
            applied: stored.manifest.position,
            meta: stored.manifest.meta.clone(),
            mark: stored.manifest.mark,
            stored,
            generation,
        })
    }

    pub(crate) fn merge(&mut self, changes: Vec<(Key, Option<Arc<R>>)>, applied: Position) {
        assert!(
            self.applied
                .is_none_or(|before| before.index <= applied.index),
            "entries are applied in order"
        );
        self.gaps.learn(&self.learned, self.merges);
        self.merges += 1;
        for (key, value) in changes {
            match &value {
                Some(_) => self.gaps.put(&key),
                None => self.gaps.delete(&key),
            }
            assert!(key.len() <= MAX_KEY_BYTES, "a key has a limit");
            let key_bytes = key.len();
            self.active_bytes += entry_bytes(key_bytes, value.as_deref());
            if is_resident::<R>(&key) {
                match &value {
                    Some(record) => self.residents.insert(key.clone().into(), record.clone()),
                    None => self.residents.remove(&Sought::new(&key)),
                };
            }
            if let Some(old) = self.active.insert(key.into(), value) {
                self.active_bytes -= entry_bytes(key_bytes, old.as_deref());
            }
        }
        self.applied = Some(applied);
    }

    /// Freezes the active overlay. Returns false when nothing was ever applied.
    pub(crate) fn freeze(&mut self, meta: Bytes, format: Format) -> bool {
        let Some(position) = self.applied else {
            return false;
        };
        self.mark += 1;
        self.meta = meta;
        let frozen = Frozen {
            mark: self.mark,
            position,
            meta: self.meta.clone(),
            format,
            records: std::mem::take(&mut self.active),
            bytes: std::mem::take(&mut self.active_bytes),
        };
        self.frozen = std::iter::once(Arc::new(frozen))
            .chain(self.frozen.iter().cloned())
            .collect();
        true
    }

    /// Replaces the oldest frozen overlay by the files that have its changes.
    pub(crate) fn drop_oldest_frozen(&mut self, stored: Arc<Stored>) {
        let oldest = self.frozen.last().map(|frozen| frozen.mark);
        assert_eq!(oldest, Some(stored.manifest.mark), "marks end in order");
        self.stored = stored;
        self.frozen = self.frozen[..self.frozen.len() - 1]
            .iter()
            .cloned()
            .collect();
    }

    /// Returns the approximate bytes in memory.
    pub(crate) fn bytes(&self) -> usize {
        self.active_bytes + self.frozen.iter().map(|frozen| frozen.bytes).sum::<usize>()
    }
}

/// Returns whether the record of a key always stays in memory.
pub(crate) fn is_resident<R: Record>(key: &[u8]) -> bool {
    R::resident_keys().contains(&key)
}

pub(crate) fn decode<R: Record>(key: &[u8], value: &[u8]) -> Result<Arc<R>, StateFault> {
    R::decode(value)
        .map(Arc::new)
        .map_err(|source| StateFault::Undecodable {
            key: key.to_vec(),
            source,
        })
}

fn read_residents<R: Record>(stored: &Stored, dir: &Path) -> Result<Residents<R>, StateError> {
    let keys = R::resident_keys();
    let mut records = stored.scan(Scan::new(keys.start, Some(keys.end), Reading::Once))?;
    let mut residents = OrdMap::new();
    while let Some((cursor, (key, _))) = records.cursor().zip(records.record()) {
        if let Some(value) = cursor.read_value()? {
            let damaged = |fault: StateFault| StateError::damaged(dir, fault.to_string());
            let record = decode(key, &value).map_err(damaged)?;
            residents.insert(Key::copy_from_slice(key).into(), record);
        }
        stored.advance(&mut records)?;
    }
    Ok(residents)
}

fn entry_bytes<R: Record>(key_bytes: usize, value: Option<&R>) -> usize {
    ENTRY_BYTES + key_bytes + value.map_or(0, Record::weight)
}
