//! One closed run as its stored records.

use super::{PackStep, SLICE_MAX};
use crate::id::{RunRef, uuid_bytes};
use crate::read::{self, StoredRun};
use crate::reply::Fault;
use crate::tables::large_part::{MEMO, part_keys};
use crate::tables::{Key, Record, Records, Run, Tables, VisibilityRow, keys, run_prefix};
use crate::time::Timestamp;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Limits the bytes of the pending activities in a frame. Their heartbeat details are in no history,
/// so the limits of a history do not bound them.
const ACTIVITY_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// A step of a recall takes no further batch beyond this many bytes.
const RECALL_BYTES: usize = 1024 * 1024;

type ByKey = BTreeMap<Key, Arc<Record>>;

/// The records of a closed run, with its row and the batches that it shares with other runs.
#[derive(Debug, Clone)]
pub struct Frame {
    pub(super) records: ByKey,
    pub(super) run: StoredRun,
    row: (Key, VisibilityRow),
    has_details: bool,
}

fn row_key(run: &Run) -> Option<Key> {
    let closed_at = run.close.as_ref()?.at;
    let started_at = run.times.started_at;
    Some(keys::visibility_key(&run.run, started_at, Some(closed_at)))
}

impl Frame {
    /// Reads a run from the state. Returns `None` if it is gone, open, or has a frame already.
    pub fn of(tables: &dyn Tables, reference: &RunRef) -> Result<Option<Self>, Fault> {
        let run = read::run(tables, reference)?.filter(|run| run.packing().pack == 0);
        let Some((run, row)) = run.and_then(|run| row_key(&run).map(|row| (run, row))) else {
            return Ok(None);
        };
        let mut records = ByKey::new();
        let has_details = read_own(tables, &run, &mut records)?;
        for part in run.branches.iter().rev().skip(1) {
            let branch = RunRef::workflow(reference.namespace, reference.id.clone(), part.branch);
            let key = |event_id| keys::history_key(&branch, event_id);
            for found in Records::between(tables, key(0), key(part.until + 1)) {
                records.extend([found?]);
            }
        }
        let imported = uuid_bytes(&run.run_id).map(|uuid| {
            keys::imported_run_key(reference.kind, reference.namespace, &reference.id, &uuid)
        });
        // Only an imported run needs a record to be found by its run id.
        let imported =
            imported.filter(|_| crate::id::run_number(&run.run_id) != Some(reference.number));
        for key in imported.into_iter().chain([row]) {
            records.extend(tables.get(&key)?.map(|record| (key, record)));
        }
        let mut plain = Box::new(Run::clone(&run));
        plain.added.packing = None;
        records.insert(keys::run_key(reference), Arc::new(Record::Run(plain)));
        let frame = Self::new(records)?;
        Ok(Some(Self {
            has_details,
            ..frame
        }))
    }

    /// Makes a frame of decoded records.
    ///
    /// # Errors
    /// [`Fault::Decode`] if they hold no closed run with its row.
    pub fn from_records(records: Vec<(Key, Arc<Record>)>) -> Result<Self, Fault> {
        Self::new(records.into_iter().collect())
    }

    fn new(records: ByKey) -> Result<Self, Fault> {
        let damaged = || Fault::Decode("a frame lacks its run or its row".to_owned());
        let found = records.iter().find(|(key, _)| keys::is_run_key(key));
        let (key, record) = found.ok_or_else(damaged)?;
        let run = StoredRun::new(Arc::clone(record))?;
        if run.run.id.len() > key.len() || run.run.id.len() > usize::from(u16::MAX) {
            return Err(damaged());
        }
        let row = row_key(&run).filter(|_| *key == keys::run_key(&run.run));
        let row = row.ok_or_else(damaged)?;
        let Some(Record::Visibility(stored)) = records.get(&row).map(|record| &**record) else {
            return Err(damaged());
        };
        Ok(Self {
            row: (row, stored.clone()),
            records,
            run,
            has_details: true,
        })
    }

    /// Returns the records in the order of their keys.
    pub fn records(&self) -> impl Iterator<Item = (&Key, &Arc<Record>)> {
        self.records.iter()
    }

    #[must_use]
    pub fn run(&self) -> &Run {
        &self.run
    }

    #[must_use]
    pub fn row(&self) -> (&Key, &VisibilityRow) {
        (&self.row.0, &self.row.1)
    }

    #[must_use]
    pub fn closed_at(&self) -> Timestamp {
        self.row.1.closed_at.unwrap_or_default()
    }

    /// Returns false if [`Frame::of`] left out the pending activities, because they are too large.
    #[must_use]
    pub fn has_details(&self) -> bool {
        self.has_details
    }

    /// Returns the bytes of the keys and the encoded records.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let bytes = |(key, record): (&Key, &Arc<Record>)| key.len() as u64 + record.encoded_bytes();
        self.records.iter().map(bytes).sum()
    }

    /// Returns the part that a list and its filter read: the row, the run and the memo.
    #[must_use]
    pub fn listed(&self) -> Self {
        let run = &self.run.run;
        let keys = [
            self.row.0.clone(),
            keys::run_key(run),
            MEMO.key(run, &self.run),
        ];
        let copy = |key: Key| Some((key.clone(), Arc::clone(self.records.get(&key)?)));
        Self {
            records: keys.into_iter().filter_map(copy).collect(),
            run: self.run.clone(),
            row: self.row.clone(),
            has_details: false,
        }
    }

    /// Returns the steps that bring the history back. They must be proposed in order.
    #[must_use]
    pub fn recall_steps(&self) -> Vec<PackStep> {
        let run = &self.run.run;
        let prefix = keys::history_prefix(run);
        let (mut slices, mut bytes) = (Vec::<Vec<_>>::new(), 0);
        let mut first = self.run.first_own_event();
        for (_, record) in self
            .records
            .range(prefix.clone()..keys::prefix_end(&prefix))
        {
            let Record::HistoryBatch(batch) = &**record else {
                continue;
            };
            bytes += batch.events.len();
            match slices.last_mut() {
                Some(slice) if slice.len() < SLICE_MAX && bytes <= RECALL_BYTES => {
                    slice.push((first, batch.clone()));
                }
                Some(_) | None => {
                    slices.push(vec![(first, batch.clone())]);
                    bytes = batch.events.len();
                }
            }
            first = first.saturating_add(i64::from(batch.count));
        }
        let step = |batches| PackStep::Recall {
            run: run.clone(),
            batches,
        };
        slices.into_iter().map(step).collect()
    }
}

/// Reads the records under the run's own keys. Returns whether its activities are among them.
fn read_own(tables: &dyn Tables, run: &Run, records: &mut ByKey) -> Result<bool, Fault> {
    let (prefix, own_parts) = (run_prefix(&run.run), part_keys(&run.run, run));
    let is_of_activity = |key: &Key, record: &Record| {
        matches!(record, Record::Activity(_) | Record::ActivityById(_))
            || matches!(record, Record::LargePart(_)) && !own_parts.contains(key)
    };
    let mut activity_bytes = 0;
    for found in Records::under(tables, &prefix) {
        let (key, record) = found?;
        if is_of_activity(&key, &record) {
            activity_bytes += record.payload_bytes();
            if activity_bytes > ACTIVITY_BYTES_MAX {
                continue;
            }
        }
        // A use belongs to another run.
        if !matches!(*record, Record::BranchUse(_)) {
            records.insert(key, record);
        }
    }
    let has_activities = activity_bytes <= ACTIVITY_BYTES_MAX;
    if !has_activities {
        records.retain(|key, record| !is_of_activity(key, record));
    }
    Ok(has_activities)
}
