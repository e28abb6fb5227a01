//! Lays a frame over the state, so that the usual reads work for a moved or an archived run.

use super::Frame;
use crate::read::{self, StoredRun};
use crate::reply::Fault;
use crate::tables::{Key, Record, Run, Tables, keys};
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included};
use std::sync::Arc;

/// The state, with the records of one frame.
pub struct Overlay<'a> {
    tables: &'a dyn Tables,
    frame: &'a Frame,
    run_key: Key,
    /// The run as if it had never moved.
    run: StoredRun,
    /// The run is in the state. The records that never move may have changed there.
    is_in_state: bool,
}

impl std::fmt::Debug for Overlay<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Overlay({:?})", self.run.run)
    }
}

impl<'a> Overlay<'a> {
    pub fn new(tables: &'a dyn Tables, frame: &'a Frame) -> Result<Self, Fault> {
        let packed = frame.run();
        let stored = read::run(tables, &packed.run)?;
        let run = match &stored {
            Some(stored) => {
                let mut run = Box::new(Run::clone(stored));
                run.added.packing = None;
                run.added.parts_apart.clone_from(&packed.added.parts_apart);
                run.user_metadata.clone_from(&packed.user_metadata);
                (run.last_completion_result).clone_from(&packed.last_completion_result);
                run.continued_failure.clone_from(&packed.continued_failure);
                StoredRun::new(Arc::new(Record::Run(run)))?
            }
            None => frame.run.clone(),
        };
        Ok(Self {
            tables,
            frame,
            run_key: keys::run_key(&packed.run),
            run,
            is_in_state: stored.is_some(),
        })
    }

    /// Returns the run for the reads on this overlay.
    #[must_use]
    pub fn run(&self) -> StoredRun {
        self.run.clone()
    }

    /// Returns what a reader gets for a record of the frame; `None` if the state decides.
    fn shown(&self, key: &[u8], record: &Arc<Record>) -> Option<Arc<Record>> {
        if key == self.run_key {
            return Some(self.run.record());
        }
        let moves = matches!(
            **record,
            Record::HistoryBatch(_)
                | Record::Activity(_)
                | Record::ActivityById(_)
                | Record::LargePart(_)
        );
        (moves || !self.is_in_state).then(|| Arc::clone(record))
    }
}

impl Tables for Overlay<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Arc<Record>>, Fault> {
        let packed = self.frame.records.get(key);
        match packed.and_then(|record| self.shown(key, record)) {
            Some(record) => Ok(Some(record)),
            None => self.tables.get(key),
        }
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        limit: usize,
        reverse: bool,
    ) -> Result<Vec<(Key, Arc<Record>)>, Fault> {
        if from >= to {
            return Ok(Vec::new());
        }
        let mut merged = BTreeMap::from_iter(self.tables.scan(from, to, limit, reverse)?);
        let packed = (self.frame.records).range::<[u8], _>((Included(from), Excluded(to)));
        let packed = packed.filter_map(|(key, it)| Some((key.clone(), self.shown(key, it)?)));
        Ok(if reverse {
            merged.extend(packed.rev().take(limit));
            merged.into_iter().rev().take(limit).collect()
        } else {
            merged.extend(packed.take(limit));
            merged.into_iter().take(limit).collect()
        })
    }
}
