//! Each callback gets an attempt. A caller, such as a Nexus operation, waits for it.
//!
//! One state cannot show that a callback was lost, so this follows them through the walk. Each has its
//! own URL, which its copies in later runs share.

use crate::model::memory::Memory;
use std::collections::BTreeSet;
use steadfast_engine::tables::{Callback, CallbackState, Changes, DueKind, keys};
use steadfast_engine::{Mutation, Record};
use steadfast_proto::temporal::common::v1::callback::Variant;

#[derive(Debug, Default)]
pub(crate) struct OwedCalls {
    owed: BTreeSet<String>,
    settled: BTreeSet<String>,
}

fn url(callback: &Callback) -> String {
    match &callback.target.variant {
        Some(Variant::Nexus(nexus)) => nexus.url.clone(),
        other => panic!("{other:?}"),
    }
}

/// Returns the record of the run to which a key belongs.
fn run_of<'a>(memory: &'a Memory, key: &[u8]) -> Option<&'a Record> {
    let prefix = bytes::Bytes::copy_from_slice(keys::run_prefix_of_key(key)?);
    let (first, record) = memory.0.range(prefix..).next()?;
    keys::is_run_key(first).then_some(record)
}

/// Returns whether the leader had its time for the calls of a run that a mutation deletes. The walk's
/// leader is slow, and its clock jumps.
fn has_waited(before: &Memory, mutation: &Mutation, key: &[u8]) -> bool {
    let has_broken_again = match run_of(before, key) {
        Some(Record::Run(run)) => {
            !run.quarantined.is_empty() && run.added.callbacks.is_some_and(|it| it.delays_deletion)
        }
        _ => false,
    };
    let fired = match mutation {
        Mutation::FireDue(key) => before.0.get(key).map(|record| &**record),
        // It deletes a run only after its retention.
        Mutation::DeleteSlice(_) => return true,
        _ => None,
    };
    has_broken_again || matches!(fired, Some(Record::Due(due)) if due.kind == DueKind::Retention)
}

impl OwedCalls {
    pub(crate) fn note(&mut self, before: &Memory, mutation: &Mutation, changes: &Changes) {
        // A copy owes what its original does.
        if matches!(mutation, Mutation::Import(_)) {
            return;
        }
        for (key, change) in changes {
            match (change.as_deref(), before.0.get(key).map(|it| &**it)) {
                (Some(Record::Callback(it)), _) if it.attempt > 0 => self.settled.insert(url(it)),
                (Some(Record::Callback(it)), _) if it.state != CallbackState::Tentative => {
                    self.owed.insert(url(it))
                }
                (None, Some(Record::Callback(it)))
                    if it.state == CallbackState::Scheduled
                        && has_waited(before, mutation, key) =>
                {
                    self.settled.insert(url(it))
                }
                _ => false,
            };
        }
    }

    /// A deleted workflow stays until its callbacks had an attempt. It is in no list, so it does not move.
    pub(crate) fn forget_deleted(
        &mut self,
        memory: &Memory,
        listed: &[steadfast_engine::id::RunRef],
    ) {
        for (key, record) in &memory.0 {
            if let (Record::Callback(callback), Some(Record::Run(run))) =
                (&**record, run_of(memory, key))
                && !listed.contains(&run.run)
            {
                self.settled.insert(url(callback));
            }
        }
    }

    /// Describes the callbacks that had no attempt, and that nothing will call.
    pub(crate) fn lost(&self, memory: &Memory) -> Vec<String> {
        let mut lost = &self.owed - &self.settled;
        for (key, record) in &memory.0 {
            let Record::Callback(callback) = &**record else {
                continue;
            };
            let can_end = match run_of(memory, key) {
                Some(Record::Run(run)) => run.close.is_none(),
                Some(Record::ActivityRun(run)) => run.closed_at.is_none(),
                _ => false,
            };
            if can_end || callback.state == CallbackState::Scheduled {
                lost.remove(&url(callback));
            }
        }
        lost.iter()
            .map(|url| format!("nothing will call {url}"))
            .collect()
    }
}
