//! An object store that fails. It has its own random numbers, so it leaves a seed's other faults as
//! they are.

use super::cluster::WALL;
use super::{Met, Situation, Trace};
use crate::archive::Objects;
use bytes::Bytes;
use parking_lot::Mutex;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use steadfast_objects::{Answer, Listed, MemoryStore, Store, StoreError};
use steadfast_server::packs::{self, PackSizes};
use steadfast_server::shard::Shard;
use steadfast_server::sizes::Sizes;
use tokio::time::{Instant, sleep};

/// A late write lands within this time.
const LATE: Duration = Duration::from_secs(20);
/// The longest time of a request, and of an answer, in a healthy and in a slow store.
const QUICK: Duration = Duration::from_millis(40);
const SLOW: Duration = Duration::from_secs(4);
/// The longest time between two changes of the condition.
const CHANGES: Duration = Duration::from_secs(10);
const TWO_DAYS: Duration = Duration::from_hours(48);

/// How the store treats calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Condition {
    Healthy,
    Slow,
    /// Each call fails, and does nothing.
    Down,
    /// Half of the calls fail after they did their work.
    LosesAnswers,
    /// Half of the calls fail, and do their work later.
    LandsLate,
}

const CONDITIONS: [Condition; 7] = [
    Condition::Healthy,
    Condition::Healthy,
    Condition::Healthy,
    Condition::Slow,
    Condition::Down,
    Condition::LosesAnswers,
    Condition::LandsLate,
];

/// Clones share the objects and the condition.
#[derive(Debug, Clone)]
pub(super) struct FailingStore {
    objects: MemoryStore,
    state: Arc<Mutex<State>>,
    trace: Trace,
}

#[derive(Debug)]
struct State {
    chance: ChaCha8Rng,
    condition: Condition,
    /// When the next condition is drawn; `None` if the condition stays.
    changes_at: Option<Instant>,
    /// When all calls so far will have done their work.
    landed_at: Instant,
    /// The objects that lists show as two days older than they are.
    aged: BTreeSet<String>,
    met: Met,
}

/// What happens to one call.
struct Fate {
    /// When the call does its work, or `None` if it does nothing.
    works_after: Option<Duration>,
    /// When the caller gets an error, or `None` if it gets the answer.
    fails_after: Option<Duration>,
    answer_takes: Duration,
}

impl FailingStore {
    pub(super) fn new(seed: u64, trace: &Trace) -> Self {
        let (clock, start) = (trace.clone(), Duration::from_nanos(WALL.0.unsigned_abs()));
        let now = move || SystemTime::UNIX_EPOCH + start + clock.elapsed();
        let mut chance = ChaCha8Rng::seed_from_u64(seed);
        chance.set_stream(1);
        let state = State {
            chance,
            condition: Condition::Healthy,
            changes_at: Some(Instant::now()),
            landed_at: Instant::now(),
            aged: BTreeSet::new(),
            met: Met::new(),
        };
        Self {
            objects: MemoryStore::with_clock(now),
            state: Arc::new(Mutex::new(state)),
            trace: trace.clone(),
        }
    }

    /// Gives the store to a node that has started. Some nodes make tiny packs, or keep no reads.
    pub(super) fn attach(&self, shard: &Shard, sizes: &Sizes) {
        let usual = PackSizes::of(sizes);
        let is_small = || self.state.lock().chance.random_bool(0.5);
        let sizes = PackSizes {
            pack_runs: if is_small() { 5 } else { usual.pack_runs },
            cache_bytes: if is_small() { 0 } else { usual.cache_bytes },
            sweep_every: Duration::from_secs(10),
            ..usual
        };
        packs::attach(shard, Arc::new(self.clone()), sizes);
    }

    /// Ends the random changes of the condition.
    pub(super) fn stay(&self, condition: Condition) {
        self.trace.line(|| format!("the store stays {condition:?}"));
        let mut state = self.state.lock();
        (state.condition, state.changes_at) = (condition, None);
    }

    /// Returns when the last of the calls so far will have done its work.
    pub(super) fn landed_at(&self) -> Instant {
        self.state.lock().landed_at
    }

    pub(super) fn objects(&self) -> Objects {
        self.objects.objects()
    }

    /// Lets two days pass for these objects, so that the leader may delete those that nothing names.
    pub(super) fn age(&self, objects: Objects) {
        self.state.lock().aged.extend(objects.into_keys());
    }

    /// Returns how many calls met each fault.
    pub(super) fn met(&self) -> Met {
        self.state.lock().met.clone()
    }

    /// The work runs in a task of its own, because a request goes on when its node is killed.
    fn call<T: Send + 'static>(&self, what: String, work: Answer<T>) -> Answer<T> {
        let store = self.clone();
        Box::pin(async move {
            let fate = store.state.lock().draw_fate();
            let (works, fails) = (fate.works_after, fate.fails_after);
            let line = || format!("store: {what}: works after {works:?}, fails after {fails:?}");
            store.trace.line(line);
            let done = works.map(|after| {
                tokio::spawn(async move {
                    sleep(after).await;
                    work.await
                })
            });
            let (Some(done), None) = (done, fails) else {
                sleep(fails.unwrap_or_default()).await;
                return Err(StoreError::Unavailable("the store does not answer".into()));
            };
            let answer = done.await.expect("a store in memory does not panic");
            sleep(fate.answer_takes).await;
            answer
        })
    }
}

impl State {
    fn up_to(&mut self, limit: Duration) -> Duration {
        limit.mul_f64(self.chance.random())
    }

    fn draw_fate(&mut self) -> Fate {
        let now = Instant::now();
        if self.changes_at.is_some_and(|at| at <= now) {
            let drawn = CONDITIONS.choose(&mut self.chance);
            self.condition = *drawn.expect("there are conditions");
            self.changes_at = Some(now + self.up_to(CHANGES));
        }
        let is_slow = self.condition == Condition::Slow;
        let one_way = if is_slow { SLOW } else { QUICK };
        let (there, back) = (self.up_to(one_way), self.up_to(one_way));
        let (is_hit, fails) = (self.chance.random_bool(0.5), Some(there + back));
        let (works_after, fails_after, situation) = match self.condition {
            Condition::Slow => (Some(there), None, Some(Situation::StoreSlow)),
            Condition::Down => (None, fails, Some(Situation::StoreDown)),
            Condition::LosesAnswers if is_hit => {
                (Some(there), fails, Some(Situation::StoreAnswerLost))
            }
            Condition::LandsLate if is_hit => {
                let late = self.up_to(LATE);
                (Some(late), fails, Some(Situation::StoreCallLate))
            }
            Condition::Healthy | Condition::LosesAnswers | Condition::LandsLate => {
                (Some(there), None, None)
            }
        };
        if let Some(situation) = situation {
            *self.met.entry(situation).or_default() += 1;
        }
        self.landed_at = self.landed_at.max(now + works_after.unwrap_or_default());
        Fate {
            works_after,
            fails_after,
            answer_takes: back,
        }
    }
}

impl Store for FailingStore {
    fn url(&self) -> &str {
        self.objects.url()
    }

    fn put(&self, name: &str, bytes: Bytes) -> Answer<()> {
        self.call(format!("put {name}"), self.objects.put(name, bytes))
    }

    fn create(&self, name: &str, bytes: Bytes) -> Answer<()> {
        self.call(format!("create {name}"), self.objects.create(name, bytes))
    }

    fn get(&self, name: &str, range: Option<Range<u64>>) -> Answer<Bytes> {
        let what = format!("get {name} {range:?}");
        self.call(what, self.objects.get(name, range))
    }

    fn list(&self, folder: &str, after: Option<&str>, limit: usize) -> Answer<Vec<Listed>> {
        let (listed, state) = (self.objects.list(folder, after, limit), self.state.clone());
        let aged = async move {
            let mut listed = listed.await?;
            let state = state.lock();
            for object in listed.iter_mut().filter(|it| state.aged.contains(&it.name)) {
                object.written_at -= TWO_DAYS;
            }
            Ok(listed)
        };
        self.call(format!("list {folder}"), Box::pin(aged))
    }

    fn delete(&self, name: &str) -> Answer<()> {
        self.call(format!("delete {name}"), self.objects.delete(name))
    }
}
