//! For `sdk/testing` and `time_skipping`, which control the clock of an embedded node. Reports whether
//! the node has work to finish before the clock may advance, and when the next item is due.
//!
//! A report is valid for one moment, and only for a node on a single thread: other tasks run between
//! two reports. So the caller must [`look_twice`] before it moves the clock.

use super::Leader;
use crate::shard::{Core, Office, Shard, View};
use std::collections::BTreeMap;
use steadfast_engine::places::read::has_startable_task;
use steadfast_engine::tables::keys::{due_prefix, due_time, prefix_end};
use steadfast_engine::tables::{DueKind, Record, Tables};
use steadfast_engine::{Fault, Timestamp, resume};
use tokio::task::yield_now;

/// Other tasks may run this many times between two looks.
const TURNS: usize = 3;

/// Looks twice, and lets other tasks run between the looks. Returns the result if both had the same.
pub async fn look_twice<T: PartialEq>(look: impl Fn() -> Option<T>) -> Option<T> {
    let first = look()?;
    for _ in 0..TURNS {
        yield_now().await;
    }
    look().filter(|second| *second == first)
}

/// The work in progress on a leader.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LeaderLoad {
    /// True while mutations, messages between runs, due items or tasks are in progress, or while
    /// this node does not serve. Such work finishes without a change of the clock.
    pub busy: bool,
    /// Number of polls that wait for a task, by the identity of their workers.
    pub polls: BTreeMap<String, usize>,
    /// Calls that wait for a run or an update to change.
    pub standing: usize,
    /// When the next item is due, except for the deletion of old runs.
    pub next_due: Option<Timestamp>,
    /// Mutations proposed so far. If two reports show the same number, nothing was done between
    /// them.
    pub proposals: u64,
}

impl Shard {
    /// Returns the work in progress on this node.
    ///
    /// # Errors
    /// [`Fault`] when the state can't be read.
    pub fn load(&self) -> Result<LeaderLoad, Fault> {
        let core = &self.core;
        let led = core.with_office(|office| {
            let (polls, _) = Leader::of(office).matching.waiting();
            (polls, is_busy(core, office))
        });
        let (polls, busy) = led.unwrap_or_else(|| (BTreeMap::new(), Ok(true)));
        Ok(LeaderLoad {
            busy: busy?,
            polls,
            standing: self.waiting_calls(),
            next_due: first_due(&core.view())?
                .filter(|(_, kind)| *kind != DueKind::Retention)
                .map(|(at, _)| at),
            proposals: core.telemetry.proposals.get(),
        })
    }

    /// Fires the items that are due after the clock was moved.
    pub fn time_moved(&self) {
        self.as_leader(|leader| leader.alarm.time_moved());
    }
}

fn is_busy(core: &Core, office: &Office) -> Result<bool, Fault> {
    let leader = Leader::of(office);
    let (_, held) = leader.matching.counts();
    let is_proposing = held > 0 || office.has_proposals();
    if !office.serves() || is_proposing || leader.alarm.has_deletions() || leader.calls.is_busy() {
        return Ok(true);
    }
    // Read after the check of pending proposals, so that the view contains their changes.
    let view = core.view();
    let now = core.time.now();
    let due = first_due(&view)?.is_some_and(|(at, _)| at <= now);
    // Refused messages are sent again after some time, so they wait for the clock.
    let waits = leader.outbox.is_blocked(core.telemetry.proposals.get());
    if due || !waits && !resume::outbox(&view, None, 1)?.is_empty() {
        return Ok(true);
    }
    for queue in leader.matching.waiting().1 {
        // A task for a version without a poll waits for the clock, like any task without a worker. So
        // does an activity without a free place.
        for version in leader.matching.waiting_versions(&queue) {
            if has_startable_task(&view, queue.list(version.as_ref()))? {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Returns the earliest due item.
fn first_due(view: &View) -> Result<Option<(Timestamp, DueKind)>, Fault> {
    let prefix = due_prefix();
    let found = view.scan(&prefix, &prefix_end(&prefix), 1, false)?;
    let Some((key, record)) = found.first() else {
        return Ok(None);
    };
    let Record::Due(due) = &**record else {
        return Err(Fault::Decode("a due item's key holds another".to_owned()));
    };
    Ok(due_time(key).map(|at| (at, due.kind.clone())))
}
