//! Chooses the next task of a queue by the tasks' fairness keys.
//!
//! The tasks of one priority wait in a lane for each fairness key. In a fair queue, the lane with the
//! smallest position is next, and each task moves its lane on by [`STRIDE`] divided by the key's
//! weight. So a key of weight 2 gets twice the tasks of a key of weight 1 while both wait. In other
//! queues the oldest task is next. A key that has reached its rate limit, or has no free
//! place, is passed over.

use super::key_limits::KeyLimits;
use super::key_places::{KeyPlaces, ListState};
use super::rates::WINDOW;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use steadfast_engine::read::queue::{UnreadNumbers, WaitingTask, read_tasks};
use steadfast_engine::task_queue::{TaskList, parts_of_number};
use steadfast_engine::{Fault, Tables};
use tokio::time::Instant;

/// The distance between two tasks of a key whose weight is one thousandth.
const STRIDE: u64 = 1_000_000_000;
/// A weight of 1 in thousandths.
const WEIGHT: u32 = 1_000;
/// Limits the tasks of a queue that are in memory. Later tasks wait until some of these have left.
const TASKS_MAX: usize = 1_000_000;
/// Limits the entries without a task that one choice drops.
const STALE_MAX: usize = 1_000;

/// How the configuration lets the fairness keys of a queue share its workers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Sharing {
    /// Whether the fairness keys take turns.
    pub(crate) is_fair: bool,
    /// Limits the running activities of each key.
    pub(crate) key_places: Option<u64>,
}

/// What decides the order of a queue, besides priority and age.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct FairnessSettings {
    pub(crate) sharing: Sharing,
    /// Limits the tasks per second of a key with weight 1.
    pub(crate) key_rate: Option<f64>,
    /// Weights that operators have set, in thousandths. They replace those of the tasks.
    pub(crate) weights: BTreeMap<String, u32>,
}

/// The waiting tasks of one list of a queue.
#[derive(Debug)]
pub(super) struct FairBacklog {
    settings: FairnessSettings,
    /// By priority key.
    levels: BTreeMap<i32, Level>,
    tasks: usize,
    unread: UnreadNumbers,
    /// Whether the last reading reached the end of the queue.
    is_read: bool,
    /// Whether the last choice gave up after [`STALE_MAX`] entries without a task.
    gave_up: bool,
    /// All lists of a queue share these, so that they hold for all versions together.
    limits: Arc<Mutex<KeyLimits>>,
    /// Lanes whose key has reached its limit: when the key may go on, the priority and the key.
    held: BTreeSet<(Instant, i32, Arc<str>)>,
    held_at: Option<Instant>,
    places: KeyPlaces,
}

/// The tasks of one priority.
#[derive(Debug, Default)]
struct Level {
    lanes: BTreeMap<Arc<str>, Lane>,
    /// The lanes that are not held: position, number of the first task, and key.
    order: BTreeSet<(u64, u64, Arc<str>)>,
    /// The largest position that was chosen.
    position: u64,
}

/// The tasks of one fairness key, oldest first.
#[derive(Debug, Default)]
struct Lane {
    position: u64,
    /// Numbers and weights.
    tasks: VecDeque<(u64, u32)>,
}

impl FairBacklog {
    pub(super) fn sharing(&self) -> Sharing {
        self.settings.sharing
    }

    pub(super) fn new(settings: FairnessSettings) -> Self {
        Self {
            limits: Arc::new(Mutex::new(KeyLimits::new(settings.key_rate))),
            settings,
            levels: BTreeMap::new(),
            tasks: 0,
            unread: UnreadNumbers::default(),
            is_read: false,
            gave_up: false,
            held: BTreeSet::new(),
            held_at: None,
            places: KeyPlaces::default(),
        }
    }

    /// Shares the limits of another list of the same queue.
    pub(super) fn beside(mut self, other: Option<&Self>) -> Self {
        if let Some(other) = other {
            self.limits = other.limits.clone();
        }
        self
    }

    /// Reads up to `limit` more tasks of the queue.
    pub(super) fn read(
        &mut self,
        tables: &dyn Tables,
        list: TaskList<'_>,
        limit: usize,
    ) -> Result<(), Fault> {
        let limit = limit.min(TASKS_MAX.saturating_sub(self.tasks));
        let tasks = read_tasks(tables, list, &mut self.unread, limit)?;
        self.is_read = tasks.len() < limit;
        self.add(tasks);
        Ok(())
    }

    fn add(&mut self, tasks: Vec<WaitingTask>) {
        for task in tasks {
            let weight = match self.settings.weights.get(&task.fairness_key) {
                Some(weight) => *weight,
                None if task.fairness_weight == 0 => WEIGHT,
                None => task.fairness_weight,
            };
            let (priority_key, _) = parts_of_number(task.number);
            let level = self.levels.entry(priority_key).or_default();
            let key: Arc<str> = task.fairness_key.into();
            let lane = level.lanes.entry(Arc::clone(&key)).or_default();
            lane.tasks.push_back((task.number, weight));
            self.tasks += 1;
            if lane.tasks.len() == 1 {
                lane.position = level.position;
                lane.advance(weight, self.settings.sharing.is_fair);
                level.order.insert((lane.position, task.number, key));
            }
        }
    }

    /// Returns whether another look may find tasks that this one has not.
    pub(super) fn has_more(&self) -> bool {
        self.gave_up || !self.is_read && self.tasks < TASKS_MAX
    }

    pub(super) fn is_empty(&self) -> bool {
        self.tasks == 0
    }

    /// Returns whether nothing is lost when this value is dropped.
    pub(super) fn is_idle(&mut self) -> bool {
        self.is_empty() && self.limits.lock().are_unused()
    }

    /// Returns whether a new task may go to a waiting poll directly.
    pub(super) fn lets_tasks_pass(&self) -> bool {
        self.is_empty() && self.settings.key_rate.is_none()
    }

    /// Returns whether a key that has reached its limit may go on.
    pub(super) fn is_reopened(&self) -> bool {
        let first = self.held.first();
        first.is_some_and(|(at, ..)| *at <= Instant::now())
    }

    /// Returns whether a limit has held tasks back lately.
    pub(super) fn was_limited(&self) -> bool {
        self.held_at.is_some_and(|at| at.elapsed() < WINDOW)
    }

    /// Lets the keys of the claims that have ended go on.
    pub(super) fn end_claims(&mut self, state: &impl ListState) -> Result<(), Fault> {
        for key in self.places.end_claims(state)? {
            self.free_place(&key);
        }
        Ok(())
    }

    /// Lets a key go on that had no free place.
    pub(super) fn free_place(&mut self, key: &str) {
        if let Some((key, priority_keys)) = self.places.reopen(key) {
            for priority_key in priority_keys {
                self.return_lane(priority_key, Arc::clone(&key));
            }
        }
    }

    /// Removes the next task and returns its number. Returns `None` if no task may leave now.
    pub(super) fn next(&mut self, state: &impl ListState) -> Result<Option<u64>, Fault> {
        self.release();
        self.gave_up = false;
        let key_places = self.settings.sharing.key_places;
        for _ in 0..STALE_MAX {
            let Some((priority_key, key)) = self.first_lane() else {
                return Ok(None);
            };
            if let Some(limit) = key_places
                && self.places.holds_back((priority_key, &key), limit, state)?
            {
                let level = self.levels.get_mut(&priority_key);
                level.and_then(|level| level.order.pop_first());
                continue;
            }
            let Some(number) = self.pop(priority_key, &key) else {
                return Ok(None);
            };
            if state.is_waiting(number)? {
                self.limits.lock().count(&key);
                if key_places.is_some() {
                    self.places.claim(key, number);
                }
                return Ok(Some(number));
            }
        }
        self.gave_up = true;
        Ok(None)
    }

    /// Returns the lane that is next. Holds the lanes before it whose key has reached its limit.
    fn first_lane(&mut self) -> Option<(i32, Arc<str>)> {
        for (priority_key, level) in &mut self.levels {
            while let Some((_, _, key)) = level.order.first() {
                let weight = level.lanes.get(key).map_or(WEIGHT, Lane::weight);
                let weight = f64::from(weight) / f64::from(WEIGHT);
                let Some(at) = self.limits.lock().closed_until(key, weight) else {
                    return Some((*priority_key, Arc::clone(key)));
                };
                self.held_at = Some(Instant::now());
                if let Some((_, _, key)) = level.order.pop_first() {
                    self.held.insert((at, *priority_key, key));
                }
            }
        }
        None
    }

    /// Puts held lanes whose time has come back into the order.
    fn release(&mut self) {
        while self.is_reopened() {
            let Some((_, priority_key, key)) = self.held.pop_first() else {
                return;
            };
            self.return_lane(priority_key, key);
        }
    }

    fn return_lane(&mut self, priority_key: i32, key: Arc<str>) {
        if let Some(level) = self.levels.get_mut(&priority_key)
            && let Some(lane) = level.lanes.get(&key)
            && let Some((number, _)) = lane.tasks.front()
        {
            level.order.insert((lane.position, *number, key));
        }
    }

    /// Removes the first task of the first lane of a priority.
    fn pop(&mut self, priority_key: i32, key: &Arc<str>) -> Option<u64> {
        let level = self.levels.get_mut(&priority_key)?;
        let (position, ..) = level.order.pop_first()?;
        level.position = level.position.max(position);
        let lane = level.lanes.get_mut(key)?;
        let (task, _) = lane.tasks.pop_front()?;
        self.tasks -= 1;
        if let Some((number, weight)) = lane.tasks.front().copied() {
            lane.advance(weight, self.settings.sharing.is_fair);
            level.order.insert((lane.position, number, Arc::clone(key)));
        } else {
            level.lanes.remove(key);
        }
        Some(task)
    }
}

impl Lane {
    /// Returns the weight of the first task.
    fn weight(&self) -> u32 {
        self.tasks.front().map_or(WEIGHT, |(_, weight)| *weight)
    }

    fn advance(&mut self, weight: u32, is_fair: bool) {
        if is_fair {
            self.position += STRIDE / u64::from(weight.max(1));
        }
    }
}

#[cfg(test)]
mod tests;
