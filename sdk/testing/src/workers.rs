//! The workers that a cluster runs.

use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use steadfast_sdk::worker::{ShutdownHandle, WorkerError, WorkerStand};
use tokio::task::JoinHandle;

/// All running workers, by number. Clones share their state.
#[derive(Debug, Clone, Default)]
pub(crate) struct Workers(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    next: u64,
    live: BTreeMap<u64, Live>,
    /// The identities of all workers, including those that have ended.
    identities: BTreeSet<String>,
}

#[derive(Debug)]
struct Live {
    stand: WorkerStand,
    stop: ShutdownHandle,
    /// The worker was asked to shut down.
    ending: bool,
}

impl Workers {
    /// Returns the number for a new worker.
    pub(crate) fn number(&self) -> u64 {
        let mut state = self.lock();
        state.next += 1;
        state.next
    }

    pub(crate) fn add(&self, number: u64, stand: WorkerStand, stop: ShutdownHandle) {
        let live = Live {
            stand,
            stop,
            ending: false,
        };
        let mut state = self.lock();
        state.identities.insert(live.stand.identity().to_string());
        state.live.insert(number, live);
    }

    pub(crate) fn forget(&self, number: u64) {
        self.lock().live.remove(&number);
    }

    /// Kills a worker at once. The clock no longer waits for its tasks.
    pub(crate) fn kill(&self, number: u64) {
        if let Some(live) = self.lock().live.remove(&number) {
            live.stop.kill();
        }
    }

    /// Kills the worker with this number or, without a number, the one that started first.
    pub(crate) fn kill_one(&self, number: Option<u64>) {
        let first = self.lock().live.keys().next().copied();
        if let Some(number) = number.or(first) {
            self.kill(number);
        }
    }

    fn lives(&self, number: u64) -> bool {
        self.lock().live.contains_key(&number)
    }

    fn end(&self, number: u64) {
        if let Some(live) = self.lock().live.get_mut(&number) {
            live.ending = true;
            live.stop.shutdown();
        }
    }

    /// Returns whether all workers are idle and wait for tasks. `polls` has the number of polls that the
    /// server holds for each identity. Activities of the types in `passing` do not count.
    ///
    /// The caller must count `polls` first. Then the last task of a worker that polls again is already
    /// counted here.
    pub(crate) fn are_idle(
        &self,
        polls: &BTreeMap<String, usize>,
        passing: &BTreeSet<String>,
    ) -> bool {
        let state = self.lock();
        let known = state.identities.iter();
        let mut wanted: BTreeMap<&str, usize> = known.map(|known| (known.as_str(), 0)).collect();
        for live in state.live.values() {
            let stand = &live.stand;
            *wanted.entry(stand.identity()).or_default() += stand.polls();
            let mut activities = stand.activities().into_iter();
            let waits =
                |info: steadfast_sdk::worker::ActivityInfo| !passing.contains(&info.activity_type);
            let tasks = stand.workflow_tasks() + stand.nexus_tasks();
            if live.ending || tasks > 0 || activities.any(waits) {
                return false;
            }
        }
        all_wait(&wanted, polls)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

/// Returns whether the server holds exactly the wanted polls of these identities. A poll of a killed worker
/// may still get a task until the server has noticed the end of that worker.
fn all_wait(wanted: &BTreeMap<&str, usize>, held: &BTreeMap<String, usize>) -> bool {
    wanted.iter().all(|(identity, wanted)| {
        let held = held.get(*identity).copied().unwrap_or_default();
        held == *wanted
    })
}

/// A running worker. Dropping it kills it.
#[derive(Debug)]
#[must_use = "a worker that is dropped is killed"]
pub struct RunningWorker {
    workers: Workers,
    number: u64,
    ended: JoinHandle<Result<(), WorkerError>>,
}

impl RunningWorker {
    pub(crate) fn new(
        workers: Workers,
        number: u64,
        ended: JoinHandle<Result<(), WorkerError>>,
    ) -> Self {
        Self {
            workers,
            number,
            ended,
        }
    }

    /// Stops taking tasks, and waits until the running tasks have ended.
    ///
    /// # Errors
    /// The error that ended the worker before, if any.
    pub async fn stop(mut self) -> Result<(), WorkerError> {
        self.workers.end(self.number);
        match (&mut self.ended).await {
            Ok(ended) => ended,
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            // The worker's runtime has ended, and so has the worker.
            Err(_) => Err(WorkerError::Killed),
        }
    }

    /// Kills the worker like `kill -9`: running tasks are dropped, and the server gets no answers.
    pub fn kill(self) {
        drop(self);
    }

    /// Returns whether the worker is running. It is not after a kill, or if the cluster refused it.
    #[must_use]
    pub fn lives(&self) -> bool {
        self.workers.lives(self.number)
    }
}

impl Drop for RunningWorker {
    fn drop(&mut self) {
        self.workers.kill(self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn polls_of_workers_that_are_gone_hold_time_up_and_others_do_not() {
        let held = |polls: &[(&str, usize)]| {
            let polls = polls.iter().map(|(who, polls)| (who.to_string(), *polls));
            polls.collect::<BTreeMap<_, _>>()
        };
        let wanted = BTreeMap::from([("alive", 5), ("gone", 0)]);
        assert!(all_wait(&wanted, &held(&[("alive", 5)])));
        assert!(all_wait(&wanted, &held(&[("alive", 5), ("stranger", 2)])));
        assert!(!all_wait(&wanted, &held(&[("alive", 4)])));
        assert!(!all_wait(&wanted, &held(&[("alive", 6)])), "of a dead one");
        assert!(!all_wait(&wanted, &held(&[("alive", 5), ("gone", 1)])));
    }
}
