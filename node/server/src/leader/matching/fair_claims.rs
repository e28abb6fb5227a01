//! Gives tasks to waiting polls in the order that the fairness keys decide.

use super::fairness::{FairBacklog, FairnessSettings, Sharing};
use super::key_places::ListState;
use super::{BacklogScan, Claim, Matching, State};
use std::time::Duration;
use steadfast_engine::id::{QueueKey, TaskKind};
use steadfast_engine::places::read::running_activities;
use steadfast_engine::read::queue;
use steadfast_engine::task_queue::TaskList;
use steadfast_engine::{Fault, Tables};

/// One look at a queue reads this many tasks for each claim that it may make.
const READS_PER_CLAIM: usize = 16;

impl Matching {
    /// Sets the limits and weights of a queue's fairness keys.
    pub(crate) fn set_fairness(&self, queue: &QueueKey, settings: FairnessSettings) {
        let mut state = self.lock();
        state.fairness.insert(queue.clone(), settings);
        state.drop_backlog(queue);
        if let Some(line) = state.lines.get_mut(queue) {
            line.empty.clear();
            state.limited.insert(queue.clone());
        }
    }

    /// Records that an activity of this key has freed its place.
    pub(crate) fn free_place(&self, queue: &QueueKey, key: String) {
        let mut state = self.lock();
        // A look may have the queue's backlog now, so the next one applies this.
        state.freed.entry(queue.clone()).or_default().insert(key);
    }

    /// Lets the next look read a queue again, because a claim of one of its tasks has failed.
    pub(crate) fn read_again(&self, queue: &QueueKey) {
        self.lock().drop_backlog(queue);
    }

    /// Holds waiting polls for the next tasks of a list. Returns `None` if fairness keys do not
    /// matter there. Each claim must end with [`Matching::end_claim`].
    pub(crate) fn claim_by_fairness(
        &self,
        queue: &QueueKey,
        sharing: Sharing,
        before: &BacklogScan,
        tables: &dyn Tables,
        (limit, free_places): (usize, usize),
    ) -> Result<Option<FairClaims>, Fault> {
        let list = queue.list(before.version.as_ref());
        let (mut backlog, dropped) = {
            let mut state = self.lock();
            // After a change of the setting, the queue is read again.
            let lists = state.backlogs.get_mut(queue);
            let backlog = lists.and_then(|lists| lists.remove(&before.version));
            let backlog = backlog.filter(|backlog| backlog.sharing() == sharing);
            if sharing == Sharing::default() && !state.limits_keys(queue) {
                return Ok(None);
            }
            let other = state.backlogs.get(queue).and_then(|it| it.values().next());
            let new = || FairBacklog::new(state.settings(queue, sharing)).beside(other);
            let backlog = backlog.unwrap_or_else(new);
            (backlog, state.backlogs_dropped)
        };
        // Other threads use the polls meanwhile. Only the proposer's loop reads backlogs.
        backlog.read(tables, list, limit * READS_PER_CLAIM)?;
        let stored = StoredList { tables, list };
        backlog.end_claims(&stored)?;
        let mut state = self.lock();
        let mut claims = Vec::new();
        while claims.len() < limit.min(free_places)
            && let Some(reservation) = state.hold(list, Duration::ZERO)
        {
            let next = backlog.next(&stored);
            let Ok(Some(number)) = next else {
                state.give_back(reservation.poll);
                next?;
                break;
            };
            claims.push(Claim {
                reservation,
                version: before.version.clone(),
                task: Some(number),
            });
        }
        let has_more = backlog.has_more();
        state.update_line(queue, &backlog, before, claims.len());
        if state.backlogs_dropped == dropped {
            let lists = state.backlogs.entry(queue.clone()).or_default();
            lists.insert(before.version.clone(), backlog);
        }
        Ok(Some(FairClaims { claims, has_more }))
    }
}

struct StoredList<'a> {
    tables: &'a dyn Tables,
    list: TaskList<'a>,
}

impl ListState for StoredList<'_> {
    fn is_waiting(&self, number: u64) -> Result<bool, Fault> {
        queue::is_waiting(self.tables, self.list, number)
    }

    fn running(&self, key: &str) -> Result<u64, Fault> {
        running_activities(self.tables, self.list.queue, Some(key))
    }
}

/// The claims of one look at a queue.
#[derive(Debug)]
pub(crate) struct FairClaims {
    pub(crate) claims: Vec<Claim>,
    /// Whether another look will read more tasks.
    pub(crate) has_more: bool,
}

impl State {
    /// Lets the keys go on whose places were freed. The look must take its view after this.
    pub(super) fn apply_freed_places(&mut self, queue: &QueueKey) {
        for key in self.freed.remove(queue).into_iter().flatten() {
            for (_, backlog) in self.backlogs.get_mut(queue).into_iter().flatten() {
                backlog.free_place(&key);
            }
        }
    }

    fn drop_backlog(&mut self, queue: &QueueKey) {
        self.backlogs.remove(queue);
        self.backlogs_dropped += 1;
    }

    pub(super) fn limits_keys(&self, queue: &QueueKey) -> bool {
        let settings = self.fairness.get(queue);
        settings.is_some_and(|settings| settings.key_rate.is_some())
    }

    fn settings(&self, queue: &QueueKey, sharing: Sharing) -> FairnessSettings {
        let mut settings = self.fairness.get(queue).cloned().unwrap_or_default();
        settings.sharing = sharing;
        settings
    }

    /// Returns whether a new task of a list may go to a waiting poll directly.
    pub(super) fn lets_tasks_pass(&self, list: TaskList<'_>) -> bool {
        let lists = self.backlogs.get(list.queue);
        match lists.and_then(|lists| lists.get(&list.version.cloned())) {
            Some(backlog) => backlog.lets_tasks_pass(),
            None => !self.limits_keys(list.queue),
        }
    }

    /// Records the result of a look in the queue's line.
    fn update_line(
        &mut self,
        queue: &QueueKey,
        backlog: &FairBacklog,
        before: &BacklogScan,
        claims: usize,
    ) {
        if let Some(line) = self.lines.get_mut(queue) {
            let is_empty = backlog.is_empty() && !backlog.has_more();
            line.end_scan(before, claims, is_empty);
            // The polls left before they could get the tasks.
            if !backlog.is_empty() && line.waiting.is_empty() && queue.kind == TaskKind::Workflow {
                self.unattended.insert(queue.clone());
            }
        }
    }
}
