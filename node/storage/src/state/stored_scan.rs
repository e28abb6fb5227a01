//! A view's scan of the durable state: from the index as far as that answers, then from the files.

use super::block::Value;
use super::fault::StateError;
use super::fronts::{Fronts, StateId};
use super::layer_cursor::NewestRecords;
use super::record::Key;
use super::stored::Stored;
use super::table_cursor::Scan;
use bytes::Bytes;
use std::collections::VecDeque;

/// The fewest and the most records that one read takes from the index.
const INDEX_RECORDS: std::ops::RangeInclusive<usize> = 4..=512;

pub(crate) struct StoredScan<'a> {
    stored: &'a Stored,
    fronts: &'a Fronts,
    state: StateId,
    /// The part of the range after the records in `indexed`, until the files take over.
    rest: Scan,
    want: usize,
    indexed: VecDeque<(Key, Option<Bytes>)>,
    files: Option<NewestRecords>,
    /// Whether the caller has passed the current record. The next one is read only when needed.
    is_passed: bool,
}

impl<'a> StoredScan<'a> {
    pub(crate) fn new(
        stored: &'a Stored,
        fronts: &'a Fronts,
        generation: u64,
        scan: Scan,
        limit: usize,
    ) -> Self {
        Self {
            stored,
            fronts,
            state: (generation, stored.manifest.mark),
            rest: scan,
            want: limit.clamp(*INDEX_RECORDS.start(), *INDEX_RECORDS.end()),
            indexed: VecDeque::new(),
            files: None,
            is_passed: false,
        }
    }

    /// Finds the next record, if the current one was passed.
    pub(crate) fn fill(&mut self) -> Result<(), StateError> {
        if std::mem::take(&mut self.is_passed) {
            match &mut self.files {
                Some(files) => self.stored.advance(files)?,
                None => drop(self.indexed.pop_front()),
            }
        }
        while self.indexed.is_empty() && self.files.is_none() && !self.rest.is_empty() {
            let read = || self.fronts.read(self.state, &self.rest, self.want);
            match (!self.rest.reverse).then(read).flatten() {
                Some((records, next)) => (self.indexed, self.rest.from) = (records.into(), next),
                None => self.files = Some(self.stored.scan(self.rest.clone())?),
            }
            // The overlays may have deleted many of these records.
            self.want = (2 * self.want).min(*INDEX_RECORDS.end());
        }
        Ok(())
    }

    /// Returns the current key, and whether its record is live.
    pub(crate) fn key(&self) -> Option<(&[u8], bool)> {
        match &self.files {
            Some(files) => {
                let (key, value) = files.record()?;
                Some((key, value != Value::Deleted))
            }
            None => self.indexed.front().map(|(key, _)| (&key[..], true)),
        }
    }

    pub(crate) fn read_value(&self) -> Result<Option<Bytes>, StateError> {
        match (&self.files, self.indexed.front()) {
            (Some(files), _) => files.cursor().map_or(Ok(None), |at| at.read_value()),
            (None, Some((key, None))) => self.stored.get(key),
            (None, front) => Ok(front.and_then(|(_, value)| value.clone())),
        }
    }

    pub(crate) fn pass(&mut self) {
        self.is_passed = true;
    }
}
