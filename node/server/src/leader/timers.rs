//! The leader's loop over the index of due times: fires timers, time-outs and retries. It also
//! continues long deletions, which run in slices.

use super::Leader;
use crate::shard::{Class, Core, Office, Unavailable};
use futures::future::join_all;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use steadfast_engine::id::RunRef;
use steadfast_engine::read::{namespace, schedule};
use steadfast_engine::round::Round;
use steadfast_engine::rules::Rule;
use steadfast_engine::tables::keys::{due_prefix, due_time, prefix_end};
use steadfast_engine::{Fault, Key, Mutation, Record, Tables, Timestamp};
use steadfast_planted::{Bug, planted};
use tokio::sync::Notify;
use tokio::time::sleep;

/// Limits the due items proposed at once, so that users' proposals can come between.
const FIRED_MAX: usize = 256;
/// Limits the sleep of the loop.
const SLEEP_MAX: Duration = Duration::from_secs(60);
/// The pause after proposals of which none succeeded.
const PAUSE: Duration = Duration::from_millis(100);
/// Limits the runs in [`State::deletions`]. The loop finds all other deletions by their due items.
const DELETIONS_MAX: usize = 10_000;

/// An item of the index of due times.
type Item = (Key, Arc<Record>);

/// Wakes the loop when an item becomes due earlier than the loop expects.
#[derive(Debug, Default)]
pub(crate) struct Alarm {
    state: Mutex<State>,
    woken: Notify,
}

#[derive(Debug, Default)]
struct State {
    /// The due time that the loop waits for; `None` after the loop was woken.
    sleeps_until: Option<Timestamp>,
    deletions: BTreeSet<RunRef>,
}

impl Alarm {
    /// Wakes the loop if a new due time is earlier than the one that the loop waits for.
    pub(crate) fn wake_if_earlier(&self, at: Timestamp) {
        let mut state = self.lock();
        if state.sleeps_until.is_some_and(|until| at < until) {
            state.sleeps_until = None;
            self.woken.notify_one();
        }
    }

    /// Adds a run whose deletion continues in slices.
    pub(crate) fn add_deletion(&self, run: RunRef) {
        let mut state = self.lock();
        if state.deletions.len() < DELETIONS_MAX {
            state.deletions.insert(run);
            self.woken.notify_one();
        }
    }

    /// Wakes the loop after the clock was moved, because other items may be due.
    pub(crate) fn time_moved(&self) {
        self.lock().sleeps_until = None;
        self.woken.notify_one();
    }

    /// Returns whether deletions wait for their next slices.
    pub(crate) fn has_deletions(&self) -> bool {
        !self.lock().deletions.is_empty()
    }

    /// Sleeps until `next`, or until the loop is woken.
    async fn wait(&self, now: Timestamp, next: Option<Timestamp>) {
        let left = next.map_or(SLEEP_MAX, |next| {
            Duration::from_nanos(next.since(now).0.cast_unsigned())
        });
        let left = left.min(SLEEP_MAX);
        {
            let mut state = self.lock();
            match state.sleeps_until {
                Some(_) => state.sleeps_until = next.or(state.sleeps_until),
                // The loop was woken after the scan.
                None => return,
            }
        }
        // Cluster time may run a tenth slower than this clock. The loop then sleeps again.
        tokio::select! {
            () = self.woken.notified() => {}
            () = sleep(left) => {}
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

/// Fires due items until cancelled.
pub(super) async fn run(core: &Core, office: &Office) {
    let alarm = &Leader::of(office).alarm;
    let forgets = planted(Bug::TimersLostWithLeader).then(|| core.time.now());
    loop {
        // Set before the scan, so that each item that is added after the scan wakes the loop.
        alarm.lock().sleeps_until = Some(Timestamp(i64::MAX));
        let now = core.time.now();
        let due = match read_due_items(core, now) {
            Ok(due) => due,
            Err(fault) => {
                tracing::error!(%fault, "the due times cannot be read");
                sleep(PAUSE).await;
                continue;
            }
        };
        let deletions = std::mem::take(&mut alarm.lock().deletions);
        let next = due
            .iter()
            .find_map(|(key, _)| due_time(key).filter(|at| *at > now));
        let fires: Vec<Item> = due
            .into_iter()
            .filter(|(key, _)| due_time(key).is_some_and(|at| at <= now))
            .filter(|(key, _)| forgets.is_none_or(|before| due_time(key) >= Some(before)))
            .collect();
        if fires.is_empty() && deletions.is_empty() {
            alarm.wait(now, next).await;
            continue;
        }
        if let Some(earliest) = fires.first().and_then(|(key, _)| due_time(key)) {
            let micros = now.since(earliest).0.cast_unsigned() / 1_000;
            core.telemetry
                .due_lag_micros
                .store(micros, Ordering::Relaxed);
        }
        // Due items come first: those that wait stand before the timers in the index.
        let mut round = Round::default();
        let mut mutations = firings(core, &mut round, fires);
        mutations.extend(slices(core, &mut round, alarm, deletions));
        if !propose(core, office, mutations).await {
            sleep(PAUSE).await;
        }
    }
}

/// Returns the earliest items, in order. If no item is due, returns only the first.
fn read_due_items(core: &Core, now: Timestamp) -> Result<Vec<Item>, Fault> {
    let (view, prefix) = (core.view(), due_prefix());
    let first = view.scan(&prefix, &prefix_end(&prefix), 1, false)?;
    if first
        .first()
        .and_then(|(key, _)| due_time(key))
        .is_none_or(|at| at > now)
    {
        return Ok(first);
    }
    view.scan(
        &prefix,
        &prefix_end(&prefix),
        core.sizes.batch(FIRED_MAX),
        false,
    )
}

/// Returns the mutations that fire due items. An item without one stays due for the next round.
/// A record that cannot be read here is reported when its mutation is applied.
fn firings(core: &Core, round: &mut Round, items: Vec<Item>) -> Vec<Mutation> {
    let view = core.view();
    let saves_room = core.is_disk_low()
        && namespace::meta(&view).is_ok_and(|meta| meta.follows(Rule::SchedulesWaitForRoom));
    let firing = |(key, record): Item| {
        if saves_room && schedule::due_item(&record).is_some() {
            return Some(Mutation::FireScheduleOnLowDisk(key));
        }
        let waits =
            matches!(&*record, Record::Due(due) if matches!(round.takes(&view, due), Ok(false)));
        (!waits).then_some(Mutation::FireDue(key))
    };
    items.into_iter().filter_map(firing).collect()
}

/// Returns the next slices of as many deletions as a round takes. The others wait for the next one.
fn slices(
    core: &Core,
    round: &mut Round,
    alarm: &Alarm,
    mut runs: BTreeSet<RunRef>,
) -> Vec<Mutation> {
    let (view, mut slices) = (core.view(), Vec::new());
    while slices.len() < core.sizes.batch(FIRED_MAX)
        && let Some(run) = runs.first()
        && round.takes_deletion(&view, run).unwrap_or(true)
    {
        slices.extend(runs.pop_first().map(Mutation::DeleteSlice));
    }
    if !runs.is_empty() {
        alarm.lock().deletions.append(&mut runs);
    }
    slices
}

/// Proposes all mutations. Returns false when none succeeded.
async fn propose(core: &Core, office: &Office, mutations: Vec<Mutation>) -> bool {
    let mut replies = Vec::new();
    for mutation in mutations {
        match core.propose(office, Class::Drains, mutation) {
            Ok(reply) => replies.push(reply),
            // The remaining items stay due.
            Err(_) => break,
        }
    }
    let outcomes = join_all(replies).await;
    outcomes
        .into_iter()
        .any(|outcome| matches!(outcome.unwrap_or(Err(Unavailable::Unknown)), Ok(Ok(_))))
}
