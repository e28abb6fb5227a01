//! The write set of one mutation. Reads see its changes. The stored state does not change before
//! the mutation ends.

use super::capacity::{Capacity, Excess, RECORDS_FULL};
use super::large_part::{self, LARGE_BYTES};
use super::{Config, Due, DueKind, Key, Meta, Namespace, Record, Run, Tables, keys};
use crate::budget::{Budget, MUTATION_STEPS};
use crate::effect::Effect;
use crate::id::{ExecutionKind, NamespaceNumber, Reservation, RunRef};
use crate::places::Lane;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::schema::Schema;
use crate::time::Timestamp;
use crate::transition::Transition;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, LazyLock};

/// Records to write (`Some`) and to delete (`None`), by key.
pub type Changes = BTreeMap<Key, Option<Arc<Record>>>;

/// Limits the large runs that a mutation keeps after it has read them.
const LARGE_RUNS_MAX: usize = 8;

/// What a mutation does with a run whose history exceeds a limit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum OverLimit {
    /// Terminate the run after the mutation's changes.
    EndHere,
    /// Only note the run, because the mutation's changes will be rolled back. The run stays open
    /// for now.
    Note,
    /// The noted run, and the reason for its later termination.
    Noted(RunRef, &'static str),
}

/// One mutation's view of the state, and its changes.
pub struct WriteSet<'tables> {
    tables: &'tables dyn Tables,
    changes: Changes,
    /// The large runs that were read last. Neighbours in a queue often belong to one run.
    large_runs: RefCell<VecDeque<(Key, Arc<Record>)>>,
    /// Effects that the shell must carry out, in order.
    pub effects: Vec<Effect>,
    /// Rows of the transition tables that the mutation used, with the states that objects left.
    pub(crate) transitions: Vec<(&'static Transition, &'static str)>,
    /// Waiting polls that have no task yet.
    pub reservations: Vec<Reservation>,
    /// The lanes in which a waiting run may get a place at the end of the mutation.
    pub(crate) changed_lanes: BTreeSet<Lane>,
    /// The keys of the counted attempts that have ended, and whose places are not free yet.
    pub(crate) ended_attempts: Vec<Key>,
    /// What happens to a run whose history exceeds a limit.
    pub(crate) over_limit: OverLimit,
    /// The older messages of Temporal that the engine version in force uses; `None` if it uses the
    /// program's newest.
    pub(crate) older_schema: Option<&'tables Schema>,
    /// The work that this mutation may do.
    pub budget: Budget,
    /// Cluster time of this mutation.
    pub now: Timestamp,
    /// Counters; written back by [`WriteSet::finish`].
    pub meta: Meta,
    capacity: Capacity,
    /// The records that have a limit of their own: the batches of an imported history.
    pub(crate) uncounted: usize,
    /// The executions that are loaded for a change and not written back, the latest last.
    changing: Vec<RunRef>,
    meta_before: Meta,
    reservations_before: Vec<Reservation>,
    config: Arc<Record>,
    entropy: [u8; 16],
    draws: u64,
}

impl std::fmt::Debug for WriteSet<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("WriteSet")
            .field("changes", &self.changes)
            .field("effects", &self.effects)
            .finish_non_exhaustive()
    }
}

impl<'tables> WriteSet<'tables> {
    /// Starts a mutation. Cluster time never goes back.
    ///
    /// # Errors
    /// [`Fault`] when the counters can't be read.
    pub fn new(
        tables: &'tables dyn Tables,
        now: Timestamp,
        entropy: [u8; 16],
        reservations: Vec<Reservation>,
    ) -> Result<Self, Fault> {
        let meta = match tables.get(&keys::meta_key())?.as_deref() {
            Some(Record::Meta(meta)) => meta.clone(),
            Some(other) => return Err(wrong_record(other)),
            None => Meta {
                next_run: 1,
                next_namespace: 1,
                next_task: 1,
                ..Meta::default()
            },
        };
        let config = match tables.get(&keys::config_key())? {
            Some(record) => record,
            None => Arc::new(Record::Config(Config::default())),
        };
        let now = now.max(meta.applied_at);
        let meta_before = meta.clone();
        let (changes, effects) = (Changes::new(), Vec::new());
        let draws = 0;
        let reservations_before = reservations.clone();
        let mut set = Self {
            tables,
            changes,
            large_runs: RefCell::default(),
            effects,
            transitions: Vec::new(),
            reservations,
            changed_lanes: BTreeSet::new(),
            ended_attempts: Vec::new(),
            over_limit: OverLimit::EndHere,
            older_schema: None,
            budget: Budget::new(MUTATION_STEPS),
            now,
            meta,
            capacity: Capacity::STORAGE,
            uncounted: 0,
            changing: Vec::new(),
            meta_before,
            reservations_before,
            config,
            entropy,
            draws,
        };
        set.meta.applied_at = now;
        Ok(set)
    }

    /// Sets the budget and the capacity of a mutation from the log.
    pub(crate) fn limit_work(&mut self) {
        self.capacity = Capacity::OLDER_RULES;
        if self.follows(Rule::WorkBudget) {
            let resolved = self.config().resolved();
            let steps = resolved.unconstrained.mutation_steps;
            self.capacity = Capacity::of(&resolved.longest_histories);
            self.budget = Budget::new(steps);
        }
    }

    /// Returns whether work that can continue later must stop now.
    pub(crate) fn must_pause(&self) -> bool {
        self.budget.is_spent() && self.follows(Rule::WorkBudget)
    }

    /// Returns the size of a slice of work: `most`, or less with a smaller budget.
    pub(crate) fn slice(&self, most: usize) -> usize {
        self.budget.slice(most)
    }

    /// Returns the limit that the mutation has exceeded. From then on, writes are dropped and reads
    /// fail, so that the mutation ends soon.
    pub(crate) fn excess(&self) -> Option<Excess> {
        self.capacity.excess(self.budget.used())
    }

    fn check_capacity(&self) -> Result<(), Fault> {
        self.excess()
            .map_or(Ok(()), |excess| Err(Fault::Decode(excess.to_string())))
    }

    /// Notes that an execution is being changed. If the mutation breaks now, that execution is the
    /// cause.
    pub(crate) fn begin_change(&mut self, run: &RunRef) {
        self.changing.push(run.clone());
    }

    pub(crate) fn end_change(&mut self, run: &RunRef) {
        if self.excess().is_none() {
            self.changing.retain(|changed| changed != run);
        }
    }

    pub(crate) fn changing(&self) -> &[RunRef] {
        &self.changing
    }

    pub(crate) fn changes(&self) -> &Changes {
        &self.changes
    }

    /// The configuration at the start of the mutation.
    pub(super) fn config(&self) -> &Config {
        match self.config.as_ref() {
            Record::Config(config) => config,
            _ => panic!("the configuration's key holds a configuration"),
        }
    }

    /// Returns sixteen bytes that differ at each call. They are derived from the proposal's random
    /// bytes.
    pub fn draw(&mut self) -> [u8; 16] {
        self.draws += 1;
        let mut bytes = self.entropy;
        if self.draws > 1 {
            let (low, high) = bytes.split_at_mut(8);
            for half in [low, high] {
                let mut seed = [0_u8; 8];
                seed.copy_from_slice(half);
                let mixed = split_mix(u64::from_be_bytes(seed).wrapping_add(self.draws));
                half.copy_from_slice(&mixed.to_be_bytes());
            }
        }
        bytes
    }

    /// As [`WriteSet::draw`], but the bytes tell nothing about the other draws of the mutation.
    pub(crate) fn draw_secret(&mut self) -> [u8; 16] {
        let hash = ring::digest::digest(&ring::digest::SHA256, &self.draw());
        let half = hash.as_ref().first_chunk();
        *half.expect("SHA-256 has 32 bytes")
    }

    /// Returns the record under a key, with the changes of this mutation.
    pub fn get(&self, key: &[u8]) -> Result<Option<Arc<Record>>, Fault> {
        self.check_capacity()?;
        match self.changes.get(key) {
            Some(change) => Ok(change.clone()),
            None => self.get_stored(key),
        }
    }

    fn get_stored(&self, key: &[u8]) -> Result<Option<Arc<Record>>, Fault> {
        let mut kept = self.large_runs.borrow_mut();
        if let Some((_, run)) = kept.iter().find(|(known, _)| known == key) {
            return Ok(Some(Arc::clone(run)));
        }
        let Some(record) = self.tables.get(key)? else {
            return Ok(None);
        };
        let (bytes, is_paid) = (record.payload_bytes(), self.follows(Rule::ReadsArePaid));
        self.budget.count_read(bytes, is_paid);
        if is_paid && bytes >= LARGE_BYTES && matches!(*record, Record::Run(_)) {
            kept.truncate(LARGE_RUNS_MAX - 1);
            kept.push_front((Key::copy_from_slice(key), Arc::clone(&record)));
        }
        Ok(Some(record))
    }

    /// Stores a record. Its large parts get records of their own.
    pub fn put(&mut self, key: Key, mut record: Record) {
        if self.follows(Rule::LargePartsApart) {
            large_part::store_apart(self, &key, &mut record);
        }
        self.change(key, Some(Arc::new(record)));
    }

    /// Puts a posting. All postings share one empty record.
    pub(crate) fn put_posting(&mut self, key: Key) {
        static POSTING: LazyLock<Arc<Record>> = LazyLock::new(|| Arc::new(Record::Posting));
        self.change(key, Some(Arc::clone(&POSTING)));
    }

    /// Deletes a record. Does nothing if there is none.
    pub fn delete(&mut self, key: Key) {
        self.change(key, None);
    }

    /// Forgets this mutation's change of a key.
    pub(crate) fn take_back(&mut self, key: &[u8]) {
        self.changes.remove(key);
    }

    /// Makes a change that happened at another time, in another cluster.
    pub(crate) fn as_of<T>(&mut self, at: Timestamp, change: impl FnOnce(&mut Self) -> T) -> T {
        let now = std::mem::replace(&mut self.now, at);
        let result = change(self);
        self.now = now;
        result
    }

    /// Adds an item to the index of due times.
    pub(crate) fn add_due(&mut self, at: Timestamp, run: RunRef, kind: DueKind) {
        let key = keys::due_key(at, &run, &kind);
        self.put(key, Record::Due(Due { run, kind }));
        self.effects.push(Effect::DueAt(at));
    }

    fn change(&mut self, key: Key, change: Option<Arc<Record>>) {
        if self.excess().is_some() {
            return;
        }
        let (key_bytes, bytes) = (
            key.len(),
            change.as_deref().map_or(0, Record::encoded_bytes),
        );
        self.changes.insert(key, change);
        self.budget.spend_record(bytes);
        self.capacity.count(
            key_bytes,
            bytes,
            self.changes.len().saturating_sub(self.uncounted),
        );
    }

    /// Notes that the mutation used a row of a transition table. Panics if the row does not name
    /// the state that the object leaves.
    pub(crate) fn record_transition(&mut self, row: &'static Transition, from: &'static str) {
        row.assert_leaves(from);
        self.transitions.push((row, from));
    }

    /// Returns the number of records that the mutation has written.
    pub(crate) fn written(&self) -> usize {
        self.changes.len()
    }

    /// Returns whether the mutation has written so many records that it can apply no more commands.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.changes.len() >= RECORDS_FULL + self.uncounted
    }

    /// Returns up to `limit` records of a prefix, with the changes of this mutation.
    pub fn scan_prefix(
        &self,
        prefix: &[u8],
        limit: usize,
        reverse: bool,
    ) -> Result<Vec<(Key, Arc<Record>)>, Fault> {
        let end = keys::prefix_end(prefix);
        self.scan(prefix, &end, limit, reverse)
    }

    /// Returns up to `limit` records with `from <= key < to`, with the changes of this mutation.
    pub fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        limit: usize,
        reverse: bool,
    ) -> Result<Vec<(Key, Arc<Record>)>, Fault> {
        let stored = |limit| self.tables.scan(from, to, limit, reverse);
        let found = self.with_changes((from, to), limit, reverse, stored, Arc::clone)?;
        for (_, record) in &found {
            self.budget.spend_scanned(record);
        }
        Ok(found)
    }

    /// Adds the changes of this mutation to the stored records of a range.
    fn with_changes<Value>(
        &self,
        (from, to): (&[u8], &[u8]),
        limit: usize,
        reverse: bool,
        stored: impl FnOnce(usize) -> Result<Vec<(Key, Value)>, Fault>,
        value_of: impl Fn(&Arc<Record>) -> Value,
    ) -> Result<Vec<(Key, Value)>, Fault> {
        self.check_capacity()?;
        if from >= to {
            return Ok(Vec::new());
        }
        let changed = self.changes.range::<[u8], _>((
            std::ops::Bound::Included(from),
            std::ops::Bound::Excluded(to),
        ));
        let changed: Vec<_> = changed.collect();
        if changed.is_empty() {
            return stored(limit);
        }
        let deleted = changed
            .iter()
            .filter(|(_, change)| change.is_none())
            .count();
        let mut merged = BTreeMap::from_iter(stored(limit.saturating_add(deleted))?);
        for (key, change) in changed {
            match change {
                Some(record) => merged.insert(key.clone(), value_of(record)),
                None => merged.remove(key),
            };
        }
        let entries = merged.into_iter();
        Ok(if reverse {
            entries.rev().take(limit).collect()
        } else {
            entries.take(limit).collect()
        })
    }

    /// Takes back everything that this mutation did, except for the cluster time.
    pub fn rollback(&mut self) {
        self.changes.clear();
        self.effects.clear();
        self.transitions.clear();
        self.changed_lanes.clear();
        self.ended_attempts.clear();
        self.reservations.clone_from(&self.reservations_before);
        self.meta = self.meta_before.clone();
        self.meta.applied_at = self.now;
        self.draws = 0;
    }

    /// Ends the mutation. Returns its changes and effects.
    #[must_use]
    pub fn finish(mut self) -> (Changes, Vec<Effect>) {
        assert_eq!(self.excess(), None, "the storage can hold the changes");
        if self.meta != self.meta_before {
            let meta = Arc::new(Record::Meta(self.meta));
            self.changes.insert(keys::meta_key(), Some(meta));
        }
        (self.changes, self.effects)
    }

    pub fn namespace_by_name(&self, name: &str) -> Result<Option<Arc<Record>>, Fault> {
        match self.get(&keys::namespace_name_key(name))?.as_deref() {
            Some(Record::NamespaceName(number)) => {
                self.get(&keys::namespace_key(NamespaceNumber(*number)))
            }
            Some(other) => Err(wrong_record(other)),
            None => Ok(None),
        }
    }

    pub fn namespace(&self, number: NamespaceNumber) -> Result<Option<Namespace>, Fault> {
        match self.get(&keys::namespace_key(number))?.as_deref() {
            Some(Record::Namespace(namespace)) => Ok(Some(namespace.clone())),
            Some(other) => Err(wrong_record(other)),
            None => Ok(None),
        }
    }

    /// Returns a copy of the mutable state of a workflow's run. The caller changes it and puts it
    /// back.
    pub fn run(&self, run: &RunRef) -> Result<Option<Box<Run>>, Fault> {
        if run.kind != ExecutionKind::Workflow {
            return Ok(None);
        }
        match self.get(&keys::run_key(run))?.as_deref() {
            Some(Record::Run(run)) => Ok(Some(run.clone())),
            Some(other) => Err(wrong_record(other)),
            None => Ok(None),
        }
    }
}

/// Lets the read functions see the changes of a mutation.
impl Tables for WriteSet<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Arc<Record>>, Fault> {
        WriteSet::get(self, key)
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        limit: usize,
        reverse: bool,
    ) -> Result<Vec<(Key, Arc<Record>)>, Fault> {
        WriteSet::scan(self, from, to, limit, reverse)
    }

    fn keys(&self, from: &[u8], to: &[u8], limit: usize, reverse: bool) -> Result<Vec<Key>, Fault> {
        let stored = |limit| {
            let keys = self.tables.keys(from, to, limit, reverse)?;
            Ok(keys.into_iter().map(|key| (key, ())).collect())
        };
        let found = self.with_changes((from, to), limit, reverse, stored, |_| ())?;
        found.iter().for_each(|_| self.budget.spend_record(0));
        Ok(found.into_iter().map(|(key, ())| key).collect())
    }
}

/// Returns the fault for a key that holds a record of another family. The state is damaged then.
#[must_use]
pub(crate) fn wrong_record(record: &Record) -> Fault {
    Fault::Decode(format!(
        "record of another family: {:.80}",
        format!("{record:?}")
    ))
}

fn split_mix(seed: u64) -> u64 {
    let mut mixed = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}
