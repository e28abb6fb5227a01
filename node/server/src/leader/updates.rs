//! Lets clients wait for workflow updates. The state shows the stage of an update, but not how a
//! rejected or aborted update ended. Only the effect of the mutation has this end, so it is kept
//! here for the clients that wait at that moment.

use crate::packs::{self, Laid, PackError};
use crate::readers::ReadError;
use crate::shard::{Shard, Unavailable};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;
use steadfast_engine::effect::UpdateEnd;
use steadfast_engine::id::{NamespaceNumber, RunRef};
use steadfast_engine::read;
use steadfast_engine::read::update::{FoundUpdate, find};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

/// Limits the waiting clients of all updates.
const WAITERS_MAX: usize = 20_000;
/// The refusal of one more client.
pub(crate) const FULL: Unavailable = Unavailable::Full(WAITERS_MAX, "calls that wait for updates");
/// Limits the ends that are kept for one client, which waits for one of the latest.
const ENDS_MAX: usize = 8;
/// Limits the wait for the end of an update that is gone from the state: the effect comes slightly later.
const LATE_END_LIMIT: Duration = Duration::from_secs(1);

/// The name that clients use for an update.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Name {
    namespace: NamespaceNumber,
    workflow_id: String,
    update_id: String,
}

#[derive(Debug)]
struct Entry {
    look: Arc<Notify>,
    ends: Vec<(RunRef, u64, UpdateEnd)>,
}

#[derive(Debug, Default)]
struct State {
    next: u64,
    count: usize,
    waiters: BTreeMap<Name, BTreeMap<u64, Entry>>,
}

/// The clients that wait for updates.
#[derive(Debug, Default)]
pub struct Updates(Arc<Mutex<State>>);

/// A waiting client. Dropping this value removes the client.
#[derive(Debug)]
pub struct Waiter {
    state: Arc<Mutex<State>>,
    name: Name,
    number: u64,
    look: Arc<Notify>,
}

/// The result of a wait.
#[derive(Debug)]
pub enum WaitOutcome {
    /// The current stage of the update: the requested one, or an earlier one when the time is over.
    Reached(FoundUpdate),
    /// The update was rejected or aborted, so that the state has no trace of it.
    Ended(UpdateEnd),
    /// The update is gone from the state, and this node does not know how it ended.
    Gone,
}

impl Updates {
    /// Registers a client. Call this before you request the update, so that no change is missed.
    /// Returns `None` when too many clients wait.
    #[must_use]
    pub fn wait_for(
        &self,
        namespace: NamespaceNumber,
        workflow_id: &str,
        update_id: &str,
    ) -> Option<Waiter> {
        let name = Name {
            namespace,
            workflow_id: workflow_id.to_owned(),
            update_id: update_id.to_owned(),
        };
        let mut state = self.0.lock();
        if state.count >= WAITERS_MAX {
            return None;
        }
        state.count += 1;
        state.next += 1;
        let (number, look) = (state.next, Arc::new(Notify::new()));
        let entry = Entry {
            look: look.clone(),
            ends: Vec::new(),
        };
        state
            .waiters
            .entry(name.clone())
            .or_default()
            .insert(number, entry);
        Some(Waiter {
            state: self.0.clone(),
            name,
            number,
            look,
        })
    }

    /// Wakes the clients of an update after a new stage or the end of the update.
    pub(crate) fn wake_waiters(
        &self,
        run: &RunRef,
        update_id: &str,
        sequence: u64,
        end: Option<UpdateEnd>,
    ) {
        let mut state = self.0.lock();
        if state.count == 0 {
            return;
        }
        let name = Name {
            namespace: run.namespace,
            workflow_id: run.id.clone(),
            update_id: update_id.to_owned(),
        };
        for entry in state
            .waiters
            .get_mut(&name)
            .into_iter()
            .flat_map(BTreeMap::values_mut)
        {
            if let Some(end) = &end {
                if entry.ends.len() >= ENDS_MAX {
                    entry.ends.remove(0);
                }
                entry.ends.push((run.clone(), sequence, end.clone()));
            }
            entry.look.notify_waiters();
        }
    }
}

impl Waiter {
    /// Waits until `reached` returns true, the update ends, or `deadline` passes.
    ///
    /// # Errors
    /// Returns [`Unavailable`] when the state cannot be read.
    pub async fn wait(
        &self,
        shard: &Shard,
        run: &RunRef,
        sequence: u64,
        reached: impl Fn(&FoundUpdate) -> bool,
        deadline: Instant,
    ) -> Result<WaitOutcome, Unavailable> {
        let waited = self.wait_or_fetch(shard, run, sequence, reached, deadline);
        waited.await.map_err(|error| match error {
            PackError::Read(ReadError::Unavailable(unavailable)) => unavailable,
            other => {
                tracing::error!(error = %other, "a read for an update failed");
                Unavailable::Stopping
            }
        })
    }

    /// As [`Waiter::wait`], with the reason why the outcome in a moved history cannot be read.
    pub(crate) async fn wait_or_fetch(
        &self,
        shard: &Shard,
        run: &RunRef,
        sequence: u64,
        reached: impl Fn(&FoundUpdate) -> bool,
        deadline: Instant,
    ) -> Result<WaitOutcome, PackError> {
        let mut gone_since = None;
        loop {
            let changed = self.look.notified();
            tokio::pin!(changed);
            // Enabled before the state is read, so that no later change is missed.
            changed.as_mut().enable();
            if let Some(end) = self.end(run, sequence) {
                return Ok(WaitOutcome::Ended(end));
            }
            let now = Instant::now();
            let over = now >= deadline || shard.polls_end().is_cancelled();
            let find = |laid| ready(find_update(&laid, run, &self.name.update_id, sequence));
            let until = match packs::read(&shard.core, shard.view(), find).await? {
                Some(found) if over || reached(&found) => return Ok(WaitOutcome::Reached(found)),
                Some(_) => deadline,
                None => {
                    let patience = *gone_since.get_or_insert(now + LATE_END_LIMIT);
                    if over || now >= patience {
                        return Ok(WaitOutcome::Gone);
                    }
                    patience.min(deadline)
                }
            };
            let _waiting_call = shard.count_waiting_call();
            tokio::select! {
                _ = timeout_at(until, changed) => {}
                () = shard.polls_end().cancelled() => {}
            }
        }
    }

    fn end(&self, run: &RunRef, sequence: u64) -> Option<UpdateEnd> {
        let state = self.state.lock();
        let entry = state.waiters.get(&self.name)?.get(&self.number)?;
        let mut ends = entry.ends.iter();
        ends.find(|(ended, number, _)| ended == run && *number == sequence)
            .map(|(_, _, end)| end.clone())
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        let mut state = self.state.lock();
        state.count -= 1;
        if let Some(entries) = state.waiters.get_mut(&self.name) {
            entries.remove(&self.number);
            if entries.is_empty() {
                state.waiters.remove(&self.name);
            }
        }
    }
}

/// Returns the update from the state, if the state still has the requested one.
fn find_update(
    tables: &Laid,
    run: &RunRef,
    update_id: &str,
    sequence: u64,
) -> Result<Option<FoundUpdate>, ReadError> {
    let Some(run) = read::run(tables, run)? else {
        return Ok(None);
    };
    let found = find(tables, &run, update_id)?;
    Ok(found.filter(|found| found.sequence == sequence))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_client_too_many_is_refused_until_another_leaves() {
        let updates = Updates::default();
        let wait = || updates.wait_for(NamespaceNumber(1), "w", "u");
        let mut waiters: Vec<_> = (0..=WAITERS_MAX).filter_map(|_| wait()).collect();
        assert_eq!(waiters.len(), WAITERS_MAX);
        waiters.pop();
        assert!(wait().is_some());
    }

    #[test]
    fn a_client_keeps_the_latest_ends() {
        let updates = Updates::default();
        let run = RunRef::workflow(NamespaceNumber(1), "w".into(), 1);
        let waiter = updates.wait_for(run.namespace, "w", "u").unwrap();
        for sequence in 0..=ENDS_MAX as u64 {
            updates.wake_waiters(&run, "u", sequence, Some(UpdateEnd::WorkflowCompleted));
        }
        assert!(waiter.end(&run, 0).is_none(), "its caller is told to retry");
        assert!((1..=ENDS_MAX as u64).all(|sequence| waiter.end(&run, sequence).is_some()));
    }
}
