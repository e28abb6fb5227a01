//! Skips time for the tests of Temporal's SDKs (decision 0010). The node's clock runs in real time, and
//! jumps to the next due time when nothing holds it:
//!
//! * A *lock* holds it. There is one at the start; an SDK removes it while a test waits for a result.
//! * A task holds it, see `work`.
//! * A *sleep* lifts one lock until the clock has advanced by its duration. A sleep that no lock needs
//!   lifts the hold of one activity that began before it, because test activities sleep in this way.
//!
//! The node and the task of [`start`] must share one thread.

mod work;

use super::{LeaderDuties, LeaderLoad, look_twice};
use crate::clock::{Clock, VirtualClock, nanos};
use crate::shard::Shard;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use steadfast_engine::time::Span;
use steadfast_engine::{Fault, Timestamp};
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, sleep, timeout};
use work::{Queues, Work};

/// The clock never jumps beyond 2200-01-01. Time stamps end in 2262.
const HORIZON: Timestamp = Timestamp(7_258_118_400_000_000_000);
/// A workflow without an execution time-out gets this one, as on Temporal's test server. So a test
/// that forgets a signal fails, and does not hang.
pub(crate) const EXECUTION_TIMEOUT: Span = Span::seconds(3_650 * 86_400);
/// The clock jumps to that time-out only after this long without a change, because the test may still
/// be about to send its signal.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(8);
/// Limits the sleeps in progress.
const SLEEPS_MAX: usize = 1_000;
/// A sleep whose time has come waits this long at most for the work that is due.
const LINGER_LIMIT: Duration = Duration::from_secs(3);
/// An SDK locks again after it has got its result. If no call waits, the clock gives it this long,
/// so that the timers of other workflows do not run away meanwhile.
const BETWEEN_CALLS: Duration = Duration::from_secs(1);
/// After this time, the log says that activities hold the clock.
const HELD_WARNING: Duration = Duration::from_secs(5);
/// The pause between two looks grows from the first to the second while nothing happens.
const PAUSES: (Duration, Duration) = (Duration::from_millis(1), Duration::from_millis(50));

/// Why a request is refused.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SkipError {
    #[error("time skipping is not locked; call LockTimeSkipping after each UnlockTimeSkipping")]
    NotLocked,
    #[error("the sleep would end after the year 2199; sleep less, or start a new test server")]
    TooLong,
    #[error("{SLEEPS_MAX} sleeps are in progress; wait until one has ended")]
    TooManySleeps,
}

/// The clock of a test server, with its locks and sleeps.
#[derive(Debug)]
pub(crate) struct TimeSkipping {
    clock: Arc<VirtualClock>,
    state: Mutex<State>,
    asked: Notify,
}

#[derive(Debug)]
struct State {
    locks: i64,
    /// The oldest is first.
    sleeps: Vec<Sleep>,
    /// When a test last unlocked, or was seen waiting.
    awaited_at: Instant,
    /// The start of the last activity of which the log has warned.
    warned_of: Timestamp,
}

#[derive(Debug)]
struct Sleep {
    began: Timestamp,
    until: Timestamp,
    /// Dropping it ends the sleep. It is closed when the caller has left.
    ends: oneshot::Sender<()>,
}

/// Makes a node answer Temporal's TestService, and starts the task that moves its clock.
pub fn start(shard: &Shard, clock: Arc<VirtualClock>) {
    let skipping = &LeaderDuties::of(&shard.core).time_skipping;
    let is_first = skipping.set(TimeSkipping::new(clock)).is_ok();
    assert!(is_first, "a node has one clock");
    let (watchdog, shard) = (shard.watchdog(), shard.clone());
    watchdog.task("time skipping", async move {
        if let Some(skipping) = shard.time_skipping() {
            let moves = shard.polls_end().run_until_cancelled(skipping.run(&shard));
            let moved = moves.await.transpose().map(drop);
            shard.watchdog().fail_on_error(moved);
        }
    });
}

impl TimeSkipping {
    pub(crate) fn new(clock: Arc<VirtualClock>) -> Self {
        let state = State {
            locks: 1,
            sleeps: Vec::new(),
            awaited_at: Instant::now(),
            warned_of: Timestamp::default(),
        };
        Self {
            clock,
            state: Mutex::new(state),
            asked: Notify::new(),
        }
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.clock.wall()
    }

    pub(crate) fn lock(&self) {
        let mut state = self.state.lock();
        state.locks = state.locks.saturating_add(1);
    }

    /// Removes a lock. SDKs do that for each result that a test waits for, also for several at once.
    /// So each of the `executions` after the first allows one lock less than none.
    pub(crate) fn unlock(&self, executions: u64) -> Result<(), SkipError> {
        let mut state = self.state.lock();
        if state.locks <= 0 && state.locks.unsigned_abs() + 1 >= executions {
            return Err(SkipError::NotLocked);
        }
        state.locks -= 1;
        state.awaited_at = Instant::now();
        self.asked.notify_one();
        Ok(())
    }

    /// Returns when the clock has advanced by `duration`. Dropping the future ends the sleep.
    pub(crate) async fn sleep(&self, duration: Duration) -> Result<(), SkipError> {
        let ended = self.begin_sleep(duration)?;
        // After this much real time, the clock has advanced enough even without a jump.
        drop(timeout(duration, ended).await);
        Ok(())
    }

    fn begin_sleep(&self, duration: Duration) -> Result<oneshot::Receiver<()>, SkipError> {
        let began = self.now();
        let until = Timestamp(began.0.saturating_add(nanos(duration)));
        if until > HORIZON {
            return Err(SkipError::TooLong);
        }
        let mut state = self.state.lock();
        state.end_sleeps(Timestamp::default());
        if state.sleeps.len() >= SLEEPS_MAX {
            return Err(SkipError::TooManySleeps);
        }
        let (ends, ended) = oneshot::channel();
        state.sleeps.push(Sleep { began, until, ends });
        self.asked.notify_one();
        Ok(ended)
    }

    /// Moves the clock until the future is dropped, or the state cannot be read.
    pub(crate) async fn run(&self, shard: &Shard) -> Result<(), Fault> {
        let mut queues = Queues::default();
        let (mut proposals, mut changed_at) = (0, Instant::now());
        loop {
            let overdue = Timestamp(self.now().0 - nanos(LINGER_LIMIT));
            if !self.state.lock().is_in_use(overdue) {
                self.asked.notified().await;
                changed_at = Instant::now();
                continue;
            }
            if let Some(load) = look_twice(|| shard.load().ok().filter(|load| !load.busy)).await
                && let Some(work) = work::find(shard, &mut queues).await?
                && shard.load()? == load
                && self.advance(&load, &work, changed_at.elapsed())
            {
                shard.time_moved();
                changed_at = Instant::now();
            }
            let now = shard.telemetry().proposals.get();
            if std::mem::replace(&mut proposals, now) != now {
                changed_at = Instant::now();
            }
            sleep((changed_at.elapsed() / 4).clamp(PAUSES.0, PAUSES.1)).await;
        }
    }

    /// Ends the sleeps whose time has come, or else moves the clock. Returns whether it did either.
    fn advance(&self, load: &LeaderLoad, work: &Work, quiet: Duration) -> bool {
        let mut state = self.state.lock();
        state.end_sleeps(Timestamp::default());
        let is_awaited = load.standing > 0 || !state.sleeps.is_empty();
        if is_awaited {
            state.awaited_at = Instant::now();
        }
        if state.is_held(&work.activities) {
            if let Some(&began) = work.activities.first()
                && self.now().since(began).0 > nanos(HELD_WARNING)
                && std::mem::replace(&mut state.warned_of, began) != began
            {
                tracing::warn!("time cannot skip while an activity runs; the web page shows it");
            }
            return false;
        }
        if state.end_sleeps(self.now()) {
            return true;
        }
        if !is_awaited && state.awaited_at.elapsed() < BETWEEN_CALLS {
            return false;
        }
        let ends = state.sleeps.iter().map(|sleep| sleep.until);
        let is_forgotten = load.standing > 0 && quiet >= FORGOTTEN_AFTER;
        let next = ends.chain(work.next_due).min();
        let next = match (next, work.next_default_timeout) {
            (Some(next), Some(timeout)) => Some(next.min(timeout)),
            (next, timeout) => next.or(timeout.filter(|_| is_forgotten)),
        };
        let next = next.filter(|next| *next <= HORIZON);
        next.inspect(|next| self.clock.move_to(*next)).is_some()
    }
}

impl State {
    /// Ends the sleeps that last until `reached` at most, and those whose callers have left. Returns
    /// whether there were any.
    fn end_sleeps(&mut self, reached: Timestamp) -> bool {
        let before = self.sleeps.len();
        self.sleeps
            .retain(|sleep| sleep.until > reached && !sleep.ends.is_closed());
        self.sleeps.len() < before
    }

    /// Ends the `overdue` sleeps, and returns whether a test still wants time to pass.
    fn is_in_use(&mut self, overdue: Timestamp) -> bool {
        self.end_sleeps(overdue);
        self.locks <= 0 || !self.sleeps.is_empty()
    }

    /// Returns whether a lock or an activity is without a sleep. `activities` are sorted start times.
    fn is_held(&self, activities: &[Timestamp]) -> bool {
        let locks = usize::try_from(self.locks).unwrap_or(0);
        let mut newest_first = activities.iter().rev().zip(self.sleeps.iter().rev());
        locks + activities.len() > self.sleeps.len()
            || newest_first.any(|(started, sleep)| sleep.began < *started)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3_600);

    fn skipping() -> TimeSkipping {
        TimeSkipping::new(Arc::new(VirtualClock::standing_at(Timestamp(10))))
    }

    #[test]
    fn each_execution_allows_one_unlock() {
        for (executions, allowed) in [(0, 1), (1, 1), (3, 3)] {
            let skipping = skipping();
            let unlocks = (0..9).take_while(|_| skipping.unlock(executions).is_ok());
            assert_eq!(unlocks.count(), allowed);
        }
    }

    #[test]
    fn one_sleep_too_many_is_refused_until_a_caller_leaves() {
        let skipping = skipping();
        let sleep = || skipping.begin_sleep(HOUR);
        let mut sleeps: Vec<_> = (0..SLEEPS_MAX).map(|_| sleep().unwrap()).collect();
        assert_eq!(sleep().unwrap_err(), SkipError::TooManySleeps);
        sleeps.pop();
        assert!(sleep().is_ok());
    }

    #[test]
    fn a_sleep_lifts_one_lock_or_the_hold_of_one_earlier_activity() {
        let skipping = skipping();
        let is_held = |activities: &[Timestamp]| skipping.state.lock().is_held(activities);
        let (earlier, later) = (Timestamp(9), Timestamp(11));
        assert!(is_held(&[]));
        let _sleep = skipping.begin_sleep(HOUR).unwrap();
        assert!(!is_held(&[]) && is_held(&[earlier]));
        for _ in 0..2 {
            skipping.unlock(2).unwrap();
            assert!(!is_held(&[earlier]));
            assert!(is_held(&[later]) && is_held(&[earlier, earlier]));
        }
    }
}
