//! Reads packs, and finds the leader's work.

use super::{FRAMES_MAX, FrameSet, PACK_BYTES, Pack, Settings, settings, tidying};
use crate::id::{NamespaceNumber, RunRef, run_number};
use crate::reply::Fault;
use crate::tables::{
    Key, Namespace, NamespacePacks, QueuedRun, Record, Records, Stage, Tables, keys, wrong_record,
};
use crate::time::{Span, Timestamp};

/// Limits the rewrites that the leader sees at once.
const REWRITES_MAX: usize = 16;
/// Limits the time between the first and the last run of a pack. The archive's retention ends for a
/// whole pack.
const CLOSES_MAX: Span = Span::seconds(24 * 3600);

/// What the leader has to do for one namespace.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Work {
    /// A [`PackStep::Tidy`](super::PackStep::Tidy) has work.
    pub tidies: bool,
    /// The runs of the next pack, the oldest first; empty if no pack is due.
    pub runs: Vec<RunRef>,
    pub next_pack: u64,
    /// Packs with dead frames to erase, and those of another cluster.
    pub rewrites: Vec<Pack>,
    /// How long the oldest run has been ready for a pack.
    pub backlog: Span,
}

/// Where the frame of a run is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Location {
    pub object: String,
    pub pack: u64,
    pub frame: u32,
    pub offset: u64,
    pub bytes: u64,
}

/// Returns the work of a namespace.
pub fn work(tables: &dyn Tables, namespace: &Namespace, now: Timestamp) -> Result<Work, Fault> {
    let mut work = Work::default();
    if !takes_work(namespace) {
        return Ok(work);
    }
    let (number, settings) = (namespace.number, settings(tables, namespace)?);
    let Some(state) = state(tables, number)? else {
        work.tidies = settings.is_on();
        return Ok(work);
    };
    work.tidies = tidying::has_work(tables, number, &settings, now)?;
    work.next_pack = state.next_pack;
    work.rewrites = due_rewrites(tables, number, now)?;
    work.rewrites.retain(|pack| !pack.is_empty());
    // The search adds older runs with each slice. Packs would be small until it has ended.
    if state.queues_runs && state.unqueued_from.is_none() {
        (work.runs, work.backlog) = next_runs(tables, number, &settings, now)?;
    }
    Ok(work)
}

/// An import replaces its copies, and a deletion drops all packs itself.
pub(super) fn takes_work(namespace: &Namespace) -> bool {
    !namespace.is_deleted() && !namespace.is_importing()
}

fn next_runs(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    settings: &Settings,
    now: Timestamp,
) -> Result<(Vec<RunRef>, Span), Fault> {
    let Some(delay) = settings.packed_after() else {
        return Ok((Vec::new(), Span::ZERO));
    };
    let (mut runs, mut bytes, mut oldest) = (Vec::new(), 0, None);
    let mut is_full = false;
    for found in entries(tables, Stage::Unpacked, namespace, before(now, delay)) {
        let (key, record) = found?;
        let at = Stage::time_of(&key);
        if at.since(*oldest.get_or_insert(at)) > CLOSES_MAX {
            is_full = true;
            break;
        }
        let queued = queued_run(&record)?;
        runs.push(queued.run.clone());
        bytes += queued.history_bytes;
        is_full = runs.len() == FRAMES_MAX || bytes >= PACK_BYTES;
        if is_full {
            break;
        }
    }
    let backlog = oldest.map_or(Span::ZERO, |at| now.since(at.after(delay)));
    if !is_full && backlog < settings.interval {
        runs.clear();
    }
    Ok((runs, backlog))
}

pub(super) fn before(at: Timestamp, span: Span) -> Timestamp {
    Timestamp(at.0.saturating_sub(span.0))
}

/// Returns the keys of the entries of a queue up to a time.
fn range(stage: Stage, namespace: NamespaceNumber, until: Timestamp) -> (Key, Key) {
    (
        stage.prefix(namespace),
        stage.key(namespace, until, u64::MAX),
    )
}

fn entries(
    tables: &dyn Tables,
    stage: Stage,
    namespace: NamespaceNumber,
    until: Timestamp,
) -> Records<'_> {
    let (from, to) = range(stage, namespace, until);
    Records::between(tables, from, to)
}

pub(super) fn queued_run(record: &Record) -> Result<&QueuedRun, Fault> {
    match record {
        Record::QueuedRun(queued) => Ok(queued),
        other => Err(wrong_record(other)),
    }
}

/// Returns the first runs whose local retention has ended.
pub(super) fn due_moves(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    (settings, now): (&Settings, Timestamp),
    limit: usize,
) -> Result<Vec<RunRef>, Fault> {
    let Some(retention) = settings.local_retention else {
        return Ok(Vec::new());
    };
    let (from, to) = range(Stage::Local, namespace, before(now, retention));
    let found = tables.scan(&from, &to, limit, false)?.into_iter();
    found
        .map(|(_, record)| Ok(queued_run(&record)?.run.clone()))
        .collect()
}

/// Returns the first packs whose archived runs have outlived the archive's retention.
pub(super) fn expired_packs(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    (settings, now): (&Settings, Timestamp),
    limit: usize,
) -> Result<Vec<Pack>, Fault> {
    match settings.archive_retention {
        Some(span) => queued_packs(tables, Stage::Archived, namespace, before(now, span), limit),
        None => Ok(Vec::new()),
    }
}

pub(super) fn due_rewrites(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    now: Timestamp,
) -> Result<Vec<Pack>, Fault> {
    queued_packs(tables, Stage::Rewrite, namespace, now, REWRITES_MAX)
}

fn queued_packs(
    tables: &dyn Tables,
    stage: Stage,
    namespace: NamespaceNumber,
    until: Timestamp,
    limit: usize,
) -> Result<Vec<Pack>, Fault> {
    let (from, to) = range(stage, namespace, until);
    let found = tables.scan(&from, &to, limit, false)?.into_iter();
    let packs = found.map(|(_, record)| match *record {
        Record::QueuedPack(number) => named_pack(tables, namespace, number),
        ref other => Err(wrong_record(other)),
    });
    packs.collect()
}

/// Returns `None` if the namespace has never used packs.
pub(crate) fn state(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
) -> Result<Option<NamespacePacks>, Fault> {
    let record = tables.get(&keys::namespace_packs_key(namespace))?;
    match record.as_deref() {
        Some(Record::NamespacePacks(state)) => Ok(Some((**state).clone())),
        Some(other) => Err(wrong_record(other)),
        None => Ok(None),
    }
}

fn of_record(record: &Record) -> Result<Pack, Fault> {
    match record {
        Record::Pack(pack) => Ok((**pack).clone()),
        other => Err(wrong_record(other)),
    }
}

/// Returns a pack; `None` once it has no live frame.
pub fn pack(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    number: u64,
) -> Result<Option<Pack>, Fault> {
    let record = tables.get(&keys::pack_key(namespace, number))?;
    record.as_deref().map(of_record).transpose()
}

/// Returns a pack that a run or a queue names.
pub(super) fn named_pack(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    number: u64,
) -> Result<Pack, Fault> {
    let missing = || Fault::Decode(format!("the record of pack {number} is missing"));
    pack(tables, namespace, number)?.ok_or_else(missing)
}

/// Returns up to `limit` packs with numbers below `below`, the newest first.
pub fn packs_below(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    below: u64,
    limit: usize,
) -> Result<Vec<Pack>, Fault> {
    let key = |number| keys::pack_key(namespace, number);
    let found = tables.scan(&key(0), &key(below), limit, true)?;
    found.iter().map(|(_, record)| of_record(record)).collect()
}

/// Returns `None` if the run is gone or has no frame.
pub fn locate(tables: &dyn Tables, run: &RunRef) -> Result<Option<Location>, Fault> {
    let packing = crate::read::run(tables, run)?.map(|found| found.packing());
    let Some(packing) = packing.filter(|packing| packing.pack != 0) else {
        return Ok(None);
    };
    Ok(Some(Location {
        object: named_pack(tables, run.namespace, packing.pack)?.file.object,
        pack: packing.pack,
        frame: packing.frame,
        offset: packing.offset,
        bytes: packing.bytes,
    }))
}

impl Pack {
    /// Returns whether a frame may be read. A dead one stays in the object until the next rewrite.
    #[must_use]
    pub fn is_live(&self, frame: u32) -> bool {
        self.pointed.contains(frame) || self.archived.contains(frame)
    }

    /// Returns whether a frame is live although its run has left the state.
    #[must_use]
    pub fn is_archived(&self, frame: u32) -> bool {
        self.archived.contains(frame)
    }

    #[must_use]
    pub fn has_archived(&self) -> bool {
        !self.archived.is_empty()
    }

    #[must_use]
    pub fn live(&self) -> FrameSet {
        let frames = 0..self.frames;
        frames.filter(|frame| self.is_live(*frame)).collect()
    }

    /// Returns false if no run of the pack has this run id. The ids of imported runs hold random
    /// numbers, so their packs seldom return false.
    #[must_use]
    pub fn may_hold(&self, run_id: &str) -> bool {
        let (lowest, highest) = self.id_numbers;
        run_number(run_id).is_some_and(|number| (lowest..=highest).contains(&number))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.pointed.is_empty() && self.archived.is_empty()
    }
}
