//! The driver moves the clock of a virtual cluster.
//!
//! ```text
//! look at the node, the workers and the calls --> busy: wait
//!                                             --> idle in two looks: find the next time when work is due
//! the next time when work is due              --> move the clock there and wake the node
//! ```
//!
//! The driver runs on the node's thread, so the node does nothing during a look. Workers and callers run on
//! other threads. Each of their steps is counted before the previous step stops counting.

use crate::at::{Due, Times};
use crate::calls::Calls;
use crate::faults::Faults;
use crate::stall_watch::{StallWatch, Waits};
use crate::workers::Workers;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use steadfast_engine::Timestamp;
use steadfast_server::clock::{Clock, VirtualClock};
use steadfast_server::leader::{LeaderLoad, look_twice};
use steadfast_server::shard::Shard;
use tokio::sync::{mpsc, oneshot};
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};

/// After a call has ended, its caller has this long to make the next call before the clock moves.
const BETWEEN_CALLS: Duration = Duration::from_millis(3);
/// An answer that the client has not taken, or running code of `TestCluster::at`, stops the clock for at most
/// this long while all else waits. That code may itself wait for a later time.
const LINGER_LIMIT: Duration = Duration::from_secs(3);
/// The driver polls without a pause for this long, because most work takes less.
const BUSY_POLL_LIMIT: Duration = Duration::from_millis(2);
/// After that, the driver pauses for this long between two looks.
const PAUSE: Duration = Duration::from_millis(1);

/// A request to the driver.
#[derive(Debug)]
pub(crate) enum Ask {
    /// Move the clock.
    Advance {
        /// The time to move the clock by.
        by: Duration,
        /// Notified when the clock is there and all work that was due is done.
        done: oneshot::Sender<()>,
    },
    /// Run code at a chosen time.
    At {
        /// The time since the start of the cluster.
        after: Duration,
        /// Starts the code.
        due: Due,
    },
}

/// The driver of a virtual cluster, with all parts that it watches or moves.
#[derive(Debug)]
pub(crate) struct Driver {
    pub(crate) shard: Shard,
    pub(crate) clock: Arc<VirtualClock>,
    pub(crate) workers: Workers,
    pub(crate) calls: Calls,
    pub(crate) times: Times,
    pub(crate) faults: Arc<Faults>,
    pub(crate) asks: mpsc::UnboundedReceiver<Ask>,
    pub(crate) plan: Plan,
    pub(crate) stall_watch: StallWatch,
}

/// The requests that are not done yet.
#[derive(Debug, Default)]
pub(crate) struct Plan {
    /// When the last request came.
    asked: Option<Instant>,
    advances: Vec<(Timestamp, oneshot::Sender<()>)>,
    chosen: BTreeMap<Timestamp, Vec<Due>>,
}

/// The result of a look.
#[derive(Debug, PartialEq, Eq)]
enum Look {
    /// Work is in progress.
    Busy,
    /// The only work in progress is on the test's side, and it may itself wait for a later time.
    Lingers(LeaderLoad),
    /// No work is in progress.
    Quiet(LeaderLoad),
}

impl Driver {
    /// Moves the clock until the future is dropped.
    pub(crate) async fn run(mut self) {
        let (mut moved, mut lingers) = (Instant::now(), None);
        loop {
            if self.stall_watch.is_look_due() {
                let waits = self.waits();
                if self.stall_watch.look(waits).await {
                    self.plan = Plan::default();
                }
            }
            let quiet = match self.look_twice().await {
                Look::Busy => {
                    lingers = None;
                    None
                }
                Look::Lingers(load) => {
                    let since = *lingers.get_or_insert_with(Instant::now);
                    (since.elapsed() >= LINGER_LIMIT).then_some(load)
                }
                Look::Quiet(load) => Some(load),
            };
            if let Some(load) = quiet
                && self.make_progress(&load).await
            {
                (moved, lingers) = (Instant::now(), None);
                continue;
            }
            if moved.elapsed() < BUSY_POLL_LIMIT {
                yield_now().await;
            } else if let Ok(Some(ask)) = timeout(PAUSE, self.asks.recv()).await {
                self.plan_request(ask);
                moved = Instant::now();
            } else if self.asks.is_closed() {
                // The cluster has ended, so `recv` returns at once.
                sleep(PAUSE).await;
            }
        }
    }

    /// Does the work that is due, or moves the clock. Returns false when there is nothing to do.
    async fn make_progress(&mut self, load: &LeaderLoad) -> bool {
        if self.faults.some_may_die() {
            if self.faults.kill_due_workers().await {
                return true;
            }
            // Other tasks ran during `kill_due_workers`, so look again.
            match self.look() {
                Look::Quiet(now) | Look::Lingers(now) if now == *load => {}
                Look::Quiet(_) | Look::Lingers(_) | Look::Busy => return true,
            }
        }
        // Check this before reading the requests: then they include the request behind each wait.
        let awaited = self.is_awaited(load);
        let mut asked = false;
        while let Ok(ask) = self.asks.try_recv() {
            self.plan_request(ask);
            asked = true;
        }
        let times = self.times.clone();
        asked || times.unless_held(|| self.work_or_move_clock(load, awaited))
    }

    fn plan_request(&mut self, ask: Ask) {
        self.plan.asked = Some(Instant::now());
        match ask {
            Ask::Advance { by, done } => {
                let target = self.clock.at(self.clock.monotonic().saturating_add(by));
                self.plan.advances.push((target, done));
            }
            Ask::At { after, due } => {
                let at = self.clock.at(after);
                self.plan.chosen.entry(at).or_default().push(due);
            }
        }
    }

    /// Looks twice, and lets other tasks run between the looks. Returns `Busy` when the looks differ.
    async fn look_twice(&self) -> Look {
        let look = || Some(self.look()).filter(|look| *look != Look::Busy);
        look_twice(look).await.unwrap_or(Look::Busy)
    }

    fn look(&self) -> Look {
        let load = match self.shard.load() {
            Ok(load) => load,
            Err(fault) => {
                tracing::error!(%fault, "the node cannot tell what goes on");
                return Look::Busy;
            }
        };
        let resting = self.workers.are_idle(&load.polls, &self.faults.passing());
        let held = self.times.is_held() || self.calls.ended_within(BETWEEN_CALLS);
        if load.busy || !resting || held {
            return Look::Busy;
        }
        if self.calls.under_way() > load.standing || self.times.under_way() > 0 {
            return Look::Lingers(load);
        }
        Look::Quiet(load)
    }

    /// Does the work that is due now. If there is none, moves the clock to the next time when work is due.
    fn work_or_move_clock(&mut self, load: &LeaderLoad, awaited: bool) -> bool {
        let now = self.clock.wall();
        let (there, further) = std::mem::take(&mut self.plan.advances)
            .into_iter()
            .partition(|(target, _)| *target <= now);
        self.plan.advances = further;
        let there: Vec<_> = there;
        if !there.is_empty() {
            for (_, done) in there {
                // Sending fails when the test no longer waits.
                done.send(()).ok();
            }
            return true;
        }
        let later = self.plan.chosen.split_off(&Timestamp(now.0 + 1));
        let due = std::mem::replace(&mut self.plan.chosen, later);
        if !due.is_empty() {
            for due in due.into_values().flatten() {
                due.start(&self.times);
            }
            return true;
        }
        if !awaited {
            return false;
        }
        let by_hand = self.plan.advances.iter().map(|(target, _)| *target).min();
        let chosen = self.plan.chosen.keys().next().copied();
        let next = [load.next_due, chosen, by_hand].into_iter().flatten().min();
        let Some(next) = next else {
            return false;
        };
        self.clock.move_to(next);
        self.shard.time_moved();
        true
    }

    /// Returns whether the test waits for the clock to move.
    fn is_awaited(&self, load: &LeaderLoad) -> bool {
        let results = self.calls.under_way().min(load.standing);
        results > 0 || self.times.awaited() > 0 || !self.plan.advances.is_empty()
    }

    /// Returns what the test waits for now; `None` when it does not wait.
    fn waits(&self) -> Option<Waits> {
        let calls = self.calls.under_way() > 0 || self.calls.ended_within(BETWEEN_CALLS);
        let by_hand = !self.plan.advances.is_empty();
        if !calls && !by_hand && self.times.awaited() == 0 {
            return None;
        }
        Some(Waits {
            began: self.calls.began().max(self.plan.asked),
            proposals: self.shard.load().map_or(0, |load| load.proposals),
            ends: by_hand || !self.plan.chosen.is_empty(),
            held: self.times.is_held(),
            passed: self.clock.monotonic(),
        })
    }
}
