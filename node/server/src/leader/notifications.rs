//! The leader's loop that sends notifications (decision 0028).
//!
//! The loop keeps a *lane* for each rule that has waiting notifications, and takes one from each lane
//! in turn. It shares no limit of calls and no circuit breaker with callbacks. Only the end of a
//! notification is a mutation; all that the loop knows of failures ends with the office.

mod job;
mod lane;

use super::Leader;
use crate::shard::{Core, Office};
use crate::telemetry::{LABELS_MAX, Page};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use job::Job;
use lane::{Lane, Pauses};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use steadfast_engine::Fault;
use steadfast_engine::notification::{self, ENDED_MAX};
use steadfast_engine::read::namespace::{by_number, meta};
use steadfast_engine::tables::NotificationRuleRef as RuleRef;
use tokio::sync::Notify;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, sleep_until};

/// Limits the notifications in flight. The second half is only for lanes that have none in flight.
const IN_FLIGHT_MAX: usize = 256;
/// Limits the reads between two pauses for other tasks.
const STEPS_MAX: usize = 64;
/// A lane looks this often whether its rule has changed or is gone. Also the pause after a fault.
const RULE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// What the loop shares with the rest of the office.
#[derive(Debug, Default)]
pub(crate) struct Notifications {
    woken: Notify,
    /// The rules with new notifications.
    stored: Mutex<BTreeSet<RuleRef>>,
}

impl Notifications {
    pub(crate) fn wake(&self, rule: RuleRef) {
        self.stored.lock().insert(rule);
        self.woken.notify_one();
    }
}

#[derive(Debug, Default)]
struct Lanes {
    /// Each lane, with the time of its turn.
    all: BTreeMap<RuleRef, (Lane, Instant)>,
    turns: BTreeSet<(Instant, RuleRef)>,
}

impl Lanes {
    /// Sets the time of a lane's next turn. Adds the lane if it is new.
    fn plan(&mut self, rule: &RuleRef, at: Instant) -> &mut Lane {
        let entry = self.all.entry(rule.clone());
        let (lane, turn) = entry.or_insert_with(|| (Lane::default(), at));
        self.turns.remove(&(*turn, rule.clone()));
        self.turns.insert((at, rule.clone()));
        *turn = at;
        lane
    }

    /// As [`Self::plan`] for now, but a lane that waits for its turn keeps its place.
    fn wake(&mut self, rule: &RuleRef) -> &mut Lane {
        let now = Instant::now();
        let at = self.all.get(rule).map_or(now, |(_, at)| now.min(*at));
        self.plan(rule, at)
    }

    fn remove(&mut self, rule: &RuleRef) {
        if let Some((_, turn)) = self.all.remove(rule) {
            self.turns.remove(&(turn, rule.clone()));
        }
    }

    /// Adds a lane for each rule whose notifications earlier leaders have left.
    fn resume(&mut self, core: &Core) -> Result<(), Fault> {
        let view = core.view();
        let first_new = meta(&view)?.next_task;
        for backlog in notification::backlogs(&view) {
            *self.wake(&backlog?.rule) = Lane::resumed(first_new, Instant::now());
        }
        Ok(())
    }

    /// Gives a lane its turn, and plans the next one. Removes a lane that has no work.
    fn turn(
        &mut self,
        core: &Core,
        rule: &RuleRef,
        is_crowded: bool,
    ) -> Result<Option<Job>, Fault> {
        let (view, now) = (core.view(), Instant::now());
        let check_at = now + RULE_CHECK_INTERVAL;
        let lane = self.plan(rule, check_at);
        if lane.is_idle() && notification::waiting(&view, rule)? == 0 {
            self.remove(rule);
            return Ok(None);
        }
        let Some(receiver) = notification::receiver(&view, rule)? else {
            if lane.is_dropping {
                return Ok(None);
            }
            let sequences = notification::sequences(&view, rule, 0..u64::MAX, ENDED_MAX)?;
            lane.is_dropping = !sequences.is_empty();
            return Ok(lane.is_dropping.then_some(Job::Drop(sequences)));
        };
        lane.follow(&receiver.url, now);
        let read = |range, limit| notification::sequences(&view, rule, range, limit);
        let next = lane.begin(now, is_crowded, read)?;
        let at = next.map_or_else(|| lane.alarm(now).unwrap_or(check_at), |_| now);
        self.plan(rule, at.min(check_at));
        Ok(next.map(|sequence| Job::Send(receiver, sequence)))
    }

    fn finish(&mut self, core: &Core, (rule, job, result): job::Finished) {
        let lane = self.wake(&rule);
        let Job::Send(receiver, sequence) = job else {
            lane.is_dropping = false;
            return;
        };
        let now = Instant::now();
        let Err(why) = result else {
            return lane.succeed(sequence);
        };
        lane.fail(sequence, now, Pauses::read(&core.view()));
        if lane.may_warn(now) {
            let (namespace, rule) = (receiver.namespace, receiver.rule);
            tracing::warn!(namespace, rule, "a notification waits for a retry: {why}");
        }
    }
}

/// Sends notifications until cancelled.
pub(super) async fn run(core: &Core, office: &Office) {
    let shared = &Leader::of(office).notifications;
    let mut lanes = Lanes::default();
    while let Err(fault) = lanes.resume(core) {
        tracing::error!(%fault, "the notifications cannot be read");
        sleep(RULE_CHECK_INTERVAL).await;
    }
    let mut running = FuturesUnordered::new();
    loop {
        let stored = std::mem::take(&mut *shared.stored.lock());
        for rule in &stored {
            lanes.wake(rule);
        }
        for _ in 0..STEPS_MAX.min(IN_FLIGHT_MAX - running.len()) {
            let due = lanes.turns.first().filter(|(at, _)| *at <= Instant::now());
            let Some((_, rule)) = due.cloned() else {
                break;
            };
            match lanes.turn(core, &rule, running.len() >= IN_FLIGHT_MAX / 2) {
                Ok(Some(job)) => running.push(job.run(core, office, rule)),
                Ok(None) => {}
                Err(fault) => tracing::error!(%fault, "the notifications cannot be read"),
            }
        }
        let alarm = lanes.turns.first().map(|(at, _)| *at);
        let alarm = alarm.filter(|_| running.len() < IN_FLIGHT_MAX);
        let is_due = alarm.is_some_and(|at| at <= Instant::now());
        tokio::select! {
            biased;
            Some(finished) = running.next() => lanes.finish(core, finished),
            () = shared.woken.notified() => {}
            // A timer would round each turn up to a millisecond.
            () = std::future::ready(()), if is_due => {}
            () = sleep_until(alarm.unwrap_or_else(Instant::now)), if alarm.is_some() => {}
        }
        // Lets the proposer and the other loops of this task run.
        yield_now().await;
    }
}

/// Writes the number of each rule's waiting notifications. Only the leader does, so that sums are right.
pub(super) fn render(core: &Core, page: &mut Page) {
    let (view, leads) = (core.view(), core.with_office(|_| ()).is_some());
    let backlogs = notification::backlogs(&view).take(if leads { LABELS_MAX } else { 0 });
    let rows = backlogs.flatten().filter_map(|backlog| {
        let namespace = by_number(&view, backlog.rule.namespace).ok()??;
        let labels = [namespace.name.clone(), backlog.rule.name];
        Some((labels, backlog.waiting as f64))
    });
    page.gauges("steadfast_notifications_waiting", rows);
}
