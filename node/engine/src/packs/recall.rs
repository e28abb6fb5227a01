//! Brings a moved history back for a mutation that reads it. Mutations read nothing else that moves.

use super::{SLICE_MAX, outdated, queue};
use crate::id::RunRef;
use crate::read::{self, StoredRun};
use crate::reply::{Fault, Refusal, Stop};
use crate::tables::{HistoryBatch, Record, Run, Tables, WriteSet, keys};
use crate::time::Span;
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus;

/// The local retention of a recalled history begins after this time. A reset can need many histories
/// at once, and the first must stay until the last is back.
const STAYS: Span = Span::seconds(300);

impl Run {
    /// Returns the first event that the run does not share with the base of a reset. Shared batches
    /// never move.
    pub(super) fn first_own_event(&self) -> i64 {
        let shared = self.branches.iter().rev().nth(1);
        shared.map_or(1, |part| part.until + 1)
    }

    /// Fails if the history is not in the state.
    pub(crate) fn require_history(&self) -> Result<(), Fault> {
        match self.is_moved() {
            true => Err(Fault::Moved(self.run.clone())),
            false => Ok(()),
        }
    }
}

/// Refuses a mutation that needs these moved runs, if there are any.
pub(crate) fn require_local(mut moved: Vec<RunRef>) -> Result<(), Refusal> {
    moved.truncate(SLICE_MAX);
    match moved.is_empty() {
        true => Ok(()),
        false => Err(Refusal::Moved(moved)),
    }
}

/// Refuses a reset if its base or a run that the base continued as has moved. One refusal names many
/// runs, so that a long chain needs few attempts.
pub(crate) fn require_local_chain(tables: &dyn Tables, mut run: StoredRun) -> Result<(), Stop> {
    let mut moved = Vec::new();
    while moved.len() < SLICE_MAX {
        moved.extend(run.is_moved().then(|| run.run.clone()));
        let continues = run.status == i32::from(WorkflowExecutionStatus::ContinuedAsNew);
        let Some(close) = run.close.as_ref().filter(|_| continues) else {
            break;
        };
        let (own, next_id) = (&run.run, &close.new_execution_run_id);
        match read::resolve(tables, own.namespace, &own.id, next_id)? {
            Ok(next) => run = next,
            Err(_) => break,
        }
    }
    Ok(require_local(moved)?)
}

pub(super) fn recall(
    set: &mut WriteSet<'_>,
    run: &RunRef,
    batches: &[(i64, HistoryBatch)],
) -> Result<(), Stop> {
    let Some(mut found) = set.run(run)? else {
        return Err(Refusal::NotFound("the run was deleted".to_owned()).into());
    };
    if !found.is_moved() {
        return Ok(());
    }
    let mut next = found.packing().recalled_until.max(found.first_own_event());
    for (first, batch) in batches {
        if *first > next {
            return Err(outdated("earlier events of the history are not recalled"));
        } else if *first == next {
            let record = Record::HistoryBatch(batch.clone());
            set.put(keys::history_key(run, next), record);
            next += i64::from(batch.count);
        }
    }
    if next > found.next_event_id {
        let text = "the frame has more events than the run".to_owned();
        return Err(Refusal::InvalidArgument(text).into());
    }
    let is_whole = next == found.next_event_id;
    let packing = found.packing_mut();
    packing.lacks_history = !is_whole;
    packing.recalled_until = if is_whole { 0 } else { next };
    // The entry also drops the batches of a recall that never ends.
    queue::enter(set, &mut found, set.now.after(STAYS));
    queue::store(set, found);
    Ok(())
}
