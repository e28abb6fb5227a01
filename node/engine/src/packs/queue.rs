//! The two queues of runs. A run knows its entry, so that its deletion can remove it.

use super::{SLICE_MAX, state};
use crate::id::{ExecutionKind, NamespaceNumber, RunRef};
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{Key, QueuedRun, Record, Run, SortKey, Stage, WriteSet, keys, wrong_record};
use crate::time::{Span, Timestamp};

/// A run whose frame could not be made is tried again after this time.
const POSTPONED_BY: Span = Span::seconds(60);

impl Run {
    /// Returns the key of the run's entry in a queue of packs.
    pub(crate) fn pack_queue_key(&self) -> Option<Key> {
        let packing = self.packing();
        let stage = match packing.pack {
            0 => Stage::Unpacked,
            _ => Stage::Local,
        };
        let at = Timestamp(packing.queued_at?);
        Some(stage.key(self.run.namespace, at, self.run.number))
    }
}

/// Gives a run an entry with this time, instead of its present one. The caller stores the run.
pub(super) fn enter(set: &mut WriteSet<'_>, run: &mut Run, at: Timestamp) {
    leave(set, run);
    run.packing_mut().queued_at = Some(at.0);
    let queued = QueuedRun {
        run: run.run.clone(),
        history_bytes: run.history_bytes.unsigned_abs(),
    };
    let key = run.pack_queue_key().expect("the time was set");
    set.put(key, Record::QueuedRun(queued));
}

/// Removes a run's entry, if it has one. The caller stores the run.
pub(super) fn leave(set: &mut WriteSet<'_>, run: &mut Run) {
    if let Some(key) = run.pack_queue_key() {
        set.delete(key);
        run.packing_mut().queued_at = None;
    }
}

pub(super) fn store(set: &mut WriteSet<'_>, run: Box<Run>) {
    set.put(keys::run_key(&run.run), Record::Run(run));
}

/// Queues a closed run for a pack. Returns false if it is queued or packed already.
pub(super) fn enter_if_new(set: &mut WriteSet<'_>, run: &mut Run) -> bool {
    let packing = run.packing();
    let is_new = packing.pack == 0 && packing.queued_at.is_none();
    let closed_at = run.close.as_ref().filter(|_| is_new).map(|close| close.at);
    closed_at.map(|at| enter(set, run, at)).is_some()
}

fn queues_runs(set: &WriteSet<'_>, namespace: NamespaceNumber) -> Result<bool, Fault> {
    Ok(set.follows(Rule::Packs) && state(set, namespace)?.is_some_and(|state| state.queues_runs))
}

/// Queues a run that has just closed, if its namespace uses packs. The caller stores the run.
pub(crate) fn queue_closed(set: &mut WriteSet<'_>, run: &mut Run) -> Result<(), Fault> {
    if queues_runs(set, run.run.namespace)? {
        enter_if_new(set, run);
    }
    Ok(())
}

/// As [`queue_closed`], for the stored copy of an execution of any kind.
pub(crate) fn queue_imported(set: &mut WriteSet<'_>, run: &RunRef) -> Result<(), Fault> {
    if queues_runs(set, run.namespace)? {
        queue_stored(set, run)?;
    }
    Ok(())
}

fn queue_stored(set: &mut WriteSet<'_>, run: &RunRef) -> Result<(), Fault> {
    if let Some(mut run) = set.run(run)?
        && enter_if_new(set, &mut run)
    {
        store(set, run);
    }
    Ok(())
}

/// Returns the key in front of the closed runs in the list of a namespace.
pub(super) fn first_closed_row(namespace: NamespaceNumber) -> Key {
    SortKey::CLOSED.under(&keys::visibility_prefix(ExecutionKind::Workflow, namespace))
}

/// Queues the next runs that closed before their namespace used packs. Returns the row at which the
/// search continues.
pub(super) fn queue_earlier(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    from: &Key,
) -> Result<Option<Key>, Fault> {
    let end = keys::prefix_end(&keys::visibility_prefix(ExecutionKind::Workflow, namespace));
    let limit = set.slice(SLICE_MAX);
    for (done, (key, record)) in (0..).zip(set.scan(from, &end, limit + 1, false)?) {
        if done == limit || done > 0 && set.must_pause() {
            return Ok(Some(key));
        }
        let Record::Visibility(row) = &*record else {
            return Err(wrong_record(&record));
        };
        queue_stored(set, &row.run)?;
    }
    Ok(None)
}

pub(super) fn postpone(set: &mut WriteSet<'_>, runs: &[RunRef]) -> Result<(), Fault> {
    for run in runs {
        if let Some(mut run) = set.run(run)?
            && run.packing().pack == 0
            && run.packing().queued_at.is_some()
        {
            enter(set, &mut run, set.now.after(POSTPONED_BY));
            store(set, run);
        }
    }
    Ok(())
}
