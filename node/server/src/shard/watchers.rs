//! Calls that wait for a run to change.

use super::{Core, Shard, Unavailable, View};
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use steadfast_engine::id::RunRef;
use steadfast_engine::{Fault, read};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

/// Limit of waiting calls, over all runs.
const WATCHERS_MAX: usize = 20_000;

#[derive(Debug, Default)]
struct State {
    count: usize,
    runs: BTreeMap<RunRef, (usize, Arc<Wakers>)>,
}

/// The changes of a run that wake a call.
#[derive(Debug, Clone, Copy)]
pub(super) enum WakeAt {
    AnyChange,
    Close,
}

#[derive(Debug, Default)]
struct Wakers {
    changed: Notify,
    closed: Notify,
}

/// The calls that wait for each run.
#[derive(Debug, Default)]
pub(super) struct RunWatchers(Mutex<State>);

struct Watcher<'a> {
    watchers: &'a RunWatchers,
    run: &'a RunRef,
    wakers: Arc<Wakers>,
}

impl RunWatchers {
    fn watch<'a>(&'a self, run: &'a RunRef) -> Option<Watcher<'a>> {
        let mut state = self.lock();
        if state.count >= WATCHERS_MAX {
            return None;
        }
        state.count += 1;
        let (count, wakers) = state.runs.entry(run.clone()).or_default();
        *count += 1;
        Some(Watcher {
            watchers: self,
            run,
            wakers: wakers.clone(),
        })
    }

    /// Wakes the calls that wait for a run, because it has new events or has closed.
    pub(super) fn changed(&self, run: &RunRef, is_closed: bool) {
        if let Some((_, wakers)) = self.lock().runs.get(run) {
            wakers.changed.notify_waiters();
            if is_closed {
                wakers.closed.notify_waiters();
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

impl Drop for Watcher<'_> {
    fn drop(&mut self) {
        let mut state = self.watchers.lock();
        state.count -= 1;
        if let Some((count, _)) = state.runs.get_mut(self.run) {
            *count -= 1;
            if *count == 0 {
                state.runs.remove(self.run);
            }
        }
    }
}

impl Shard {
    /// Waits until a run is closed or gone, or until the deadline. Returns the last view.
    pub(crate) async fn run_closed(
        &self,
        run: &RunRef,
        deadline: Instant,
    ) -> Result<View, Unavailable> {
        let is_closed = |view: &View| Ok(read::run(view, run)?.is_none_or(|it| it.close.is_some()));
        let closed = self
            .core
            .wait_for_run(run, WakeAt::Close, deadline, is_closed);
        closed.await
    }
}

impl Core {
    /// Waits until the condition holds, or until the deadline. Checks the condition after the
    /// changes that `wake_at` names. Returns the last view.
    pub(super) async fn wait_for_run(
        &self,
        run: &RunRef,
        wake_at: WakeAt,
        deadline: Instant,
        is_reached: impl Fn(&View) -> Result<bool, Fault>,
    ) -> Result<View, Unavailable> {
        let Some(watcher) = self.watchers.watch(run) else {
            return Err(Unavailable::Full(
                WATCHERS_MAX,
                "calls that wait for executions",
            ));
        };
        loop {
            let changed = match wake_at {
                WakeAt::AnyChange => watcher.wakers.changed.notified(),
                WakeAt::Close => watcher.wakers.closed.notified(),
            };
            tokio::pin!(changed);
            // Registers before the read, so that no change after the read is missed.
            changed.as_mut().enable();
            let view = self.view();
            let is_reached = is_reached(&view).map_err(|fault| {
                tracing::error!(%fault, "a read failed");
                Unavailable::Stopping
            })?;
            if is_reached || Instant::now() >= deadline || self.tasks.ending.is_cancelled() {
                return Ok(view);
            }
            // Dropped before the wait, because a view costs memory.
            drop(view);
            let _waiting_call = self.standing.enter();
            tokio::select! {
                _ = timeout_at(deadline, changed) => {}
                () = self.tasks.ending.cancelled() => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use steadfast_engine::id::NamespaceNumber;

    #[test]
    fn one_call_too_many_is_refused_until_another_leaves() {
        let watchers = RunWatchers::default();
        let run = RunRef::workflow(NamespaceNumber(1), "w".into(), 1);
        let mut calls: Vec<_> = (0..=WATCHERS_MAX)
            .filter_map(|_| watchers.watch(&run))
            .collect();
        assert_eq!(calls.len(), WATCHERS_MAX);
        calls.pop();
        assert!(watchers.watch(&run).is_some());
    }
}
