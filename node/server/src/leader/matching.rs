//! Gives tasks to waiting polls. This state is part of the leader's office. No task is lost with
//! the office.
//!
//! Each task queue has a line of waiting polls. A *reservation* takes a poll out of the line and *holds* the
//! poll while a proposal is under way that may give it a task. The proposal is either another mutation, with
//! the poll as a hint, or a claim for this poll. Afterwards the poll gets its answer, or returns to the head of
//! the line. A held poll is in no line, so that two proposals never get the same poll.
//!
//! The polls of all versions of a queue share its line, and with it the rate limit. Each poll gets tasks only from
//! the list of its version.

mod claims;
mod direct;
mod fair_claims;
mod fairness;
mod key_limits;
mod key_places;
mod line;
mod pollers;
mod rates;

pub(crate) use claims::{BacklogScan, Claim};
pub(crate) use direct::DirectTask;
pub(crate) use fairness::{FairnessSettings, Sharing};
pub(crate) use pollers::RecentPollers;
pub(crate) use rates::TaskRates;

use crate::leader::Found;
use crate::shard::{Poll, Unavailable};
use fairness::FairBacklog;
use line::{Line, POLLER_RETENTION, Waiter};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use steadfast_engine::Timestamp;
use steadfast_engine::deployment::VersionId;
use steadfast_engine::effect::AssignedTask;
use steadfast_engine::id::{PollId, QueueKey, Reservation, TaskKind, WorkerVersion};
use steadfast_engine::routing::poller_version;
use steadfast_engine::task_queue::TaskList;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// Limits the waiting polls of all queues: each one holds an open call with a task and two buffers.
const POLLS_MAX: usize = 20_000;
/// The limit for a poll whose queue has a task. It soon leaves, and idle polls must not keep it out.
const POLLS_WITH_TASK_MAX: usize = POLLS_MAX + POLLS_OF_QUEUE_MAX + 1_000;
/// Limits the waiting polls of one queue.
const POLLS_OF_QUEUE_MAX: usize = 5_000;
/// Above this number of queues, the pollers of idle queues are forgotten after [`rates::WINDOW`].
const LINES_MAX: usize = 50_000;
/// A sticky queue without a poll for this long is abandoned. A new leader waits this long before it
/// abandons any queue, because it has not seen the polls of the time before.
pub(crate) const STICKY_GRACE: Duration = Duration::from_secs(10);

/// A poller as DescribeTaskQueue shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SeenPoller {
    pub(crate) identity: String,
    /// The time of the last poll.
    pub(crate) last_access: Timestamp,
    pub(crate) worker: WorkerVersion,
    pub(crate) has_deployment_options: bool,
}

/// What lists of pollers show of a poll, beside its worker.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Visit {
    pub(crate) at: Timestamp,
    pub(crate) has_deployment_options: bool,
}

/// The rates of a queue as DescribeTaskQueue shows them.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct QueueRates {
    pub(crate) tasks: TaskRates,
    /// The limit in tasks per second.
    pub(crate) limit: Option<f64>,
    /// Whether the limit has held tasks back lately.
    pub(crate) is_limited: bool,
    /// Whether an operator has set the limit, and not the workers.
    pub(crate) by_operator: bool,
}

/// The waiting polls of all queues. Dropping this value ends them.
#[derive(Debug)]
pub(crate) struct Matching {
    /// When this node took office.
    since: Instant,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    lines: BTreeMap<QueueKey, Line>,
    held: BTreeMap<PollId, (QueueKey, Waiter)>,
    waiting: usize,
    /// Queues that got a workflow task while no poll waited.
    unattended: BTreeSet<QueueKey>,
    /// Tasks per second of the queues that operators have limited.
    limits: BTreeMap<QueueKey, f64>,
    /// The lines with a rate limit, of the queue or of its fairness keys.
    limited: BTreeSet<QueueKey>,
    /// The queues whose fairness keys operators have configured.
    fairness: BTreeMap<QueueKey, FairnessSettings>,
    /// The tasks of queues in which fairness keys matter, by version.
    backlogs: BTreeMap<QueueKey, BTreeMap<Option<VersionId>, FairBacklog>>,
    /// Whether the engine in force has no deployments. Then all polls count as unversioned.
    ignores_versions: bool,
    /// How often backlogs were dropped because they must be read again.
    backlogs_dropped: u64,
    /// The fairness keys whose activities have freed a place since the last look at their queue.
    freed: BTreeMap<QueueKey, BTreeSet<String>>,
}

impl Matching {
    pub(crate) fn new() -> Self {
        Self {
            since: Instant::now(),
            state: Mutex::default(),
        }
    }

    /// Puts a poll into its line. The receiver gets a task or a query, or fails when the office
    /// ends. Fails when too many polls wait.
    pub(crate) fn register(
        &self,
        poll: &Poll,
        deadline: Instant,
        visit: Visit,
    ) -> Result<oneshot::Receiver<Found>, Unavailable> {
        self.register_below(POLLS_MAX, poll, deadline, visit)
    }

    /// As [`Matching::register`], for a poll whose queue has a task.
    pub(crate) fn register_for_task(
        &self,
        poll: &Poll,
        deadline: Instant,
        visit: Visit,
    ) -> Result<oneshot::Receiver<Found>, Unavailable> {
        self.register_below(POLLS_WITH_TASK_MAX, poll, deadline, visit)
    }

    fn register_below(
        &self,
        polls_max: usize,
        poll: &Poll,
        deadline: Instant,
        visit: Visit,
    ) -> Result<oneshot::Receiver<Found>, Unavailable> {
        let mut state = self.lock();
        if state.waiting + state.held.len() >= polls_max {
            return Err(Unavailable::Full(polls_max, "waiting polls"));
        }
        let limit = state.limits.get(&poll.queue).copied();
        // NaN and negative rates count as zero. They would leave a debt that no later rate pays off.
        let limit = limit.or(poll.tasks_per_second.map(|rate| rate.max(0.0)));
        let is_limited = limit.is_some() || state.limits_keys(&poll.queue);
        if is_limited && !state.limited.contains(&poll.queue) {
            state.limited.insert(poll.queue.clone());
        }
        let version = poller_version(&poll.worker).filter(|_| !state.ignores_versions);
        let line = state.lines.entry(poll.queue.clone()).or_default();
        if line.waiting.len() >= POLLS_OF_QUEUE_MAX {
            return Err(Unavailable::Full(
                POLLS_OF_QUEUE_MAX,
                "waiting polls of a task queue",
            ));
        }
        line.limit_rate(limit);
        line.is_sticky = poll.sticky;
        line.see(poll, visit);
        let (answer, answered) = oneshot::channel();
        let waiter = Waiter {
            poll: poll.id,
            identity: poll.identity.clone(),
            worker: poll.worker.clone(),
            version,
            deadline,
            answer,
        };
        let Some(mut waiter) = line.give_direct(waiter) else {
            return Ok(answered);
        };
        // A client repeats its poll after a broken connection: the newer call replaces the older.
        if let Some(at) = line.waiting.iter().position(|other| other.poll == poll.id) {
            std::mem::swap(&mut line.waiting[at], &mut waiter);
        } else {
            line.waiting.push_back(waiter);
            state.waiting += 1;
        }
        Ok(answered)
    }

    /// Says whether the engine in force gives each version its own tasks.
    pub(crate) fn follow_versions(&self, follows: bool) {
        let state = &mut *self.lock();
        if std::mem::replace(&mut state.ignores_versions, !follows) != follows {
            return;
        }
        let waiting = state.lines.values_mut().flat_map(|line| &mut line.waiting);
        for waiter in waiting.chain(state.held.values_mut().map(|(_, waiter)| waiter)) {
            waiter.version = poller_version(&waiter.worker).filter(|_| follows);
        }
    }

    /// Removes a poll from its line. Returns false when the poll is held or already answered.
    pub(crate) fn leave(&self, queue: &QueueKey, poll: PollId) -> bool {
        let mut state = self.lock();
        let Some(line) = state.lines.get_mut(queue) else {
            return false;
        };
        let Some(at) = line.waiting.iter().position(|waiter| waiter.poll == poll) else {
            return false;
        };
        line.waiting.remove(at);
        state.waiting -= 1;
        true
    }

    /// Returns the polls that are held.
    pub(crate) fn held(&self) -> Vec<PollId> {
        self.lock().held.keys().copied().collect()
    }

    /// Puts a held poll that got no task back at the head of its line. Returns the queue when the
    /// caller should look at its backlog again, because tasks may have come in the meantime.
    pub(crate) fn give_back(&self, poll: PollId) -> Option<QueueKey> {
        self.lock().give_back(poll)
    }

    /// Gives a held poll its task. Returns `None` when this node does not hold the poll, and
    /// `Some(Err)` when the client has left, so that the task reached no worker.
    pub(crate) fn assign(&self, poll: PollId, task: &AssignedTask) -> Option<Result<(), ()>> {
        let mut state = self.lock();
        let (queue, waiter) = state.held.remove(&poll)?;
        if let Some(line) = state.lines.get_mut(&queue) {
            let added = u32::from(was_never_queued(task));
            line.rates.count(waiter.version.as_ref(), added, 1);
        }
        drop(state);
        Some(waiter.answer.send(Found::Task(task.clone())).map_err(drop))
    }

    /// Returns whether a queue was polled within the given time, or has a waiting or held poll.
    pub(crate) fn polled_within(&self, queue: &QueueKey, within: Duration) -> bool {
        let state = self.lock();
        state.held.values().any(|(held, _)| held == queue)
            || state
                .lines
                .get(queue)
                .is_some_and(|line| line.polled_within(within))
    }

    /// Returns the queues that got workflow tasks but no poll for [`STICKY_GRACE`]. The caller
    /// abandons the sticky ones. Each queue is returned once per queued task.
    pub(crate) fn unattended(&self) -> Vec<QueueKey> {
        if self.since.elapsed() < STICKY_GRACE {
            return Vec::new();
        }
        let mut state = self.lock();
        let queues = std::mem::take(&mut state.unattended);
        let (fresh, lonely): (BTreeSet<_>, BTreeSet<_>) = queues.into_iter().partition(|queue| {
            state
                .lines
                .get(queue)
                .is_some_and(|line| line.polled_within(STICKY_GRACE))
        });
        // Waiting polls claim the tasks themselves. Other queues stay here, in case their polls stop.
        let watched = fresh.into_iter().filter(|queue| {
            state
                .lines
                .get(queue)
                .is_some_and(|line| line.waiting.is_empty() && line.empty.is_empty())
        });
        state.unattended = watched.collect();
        lonely.into_iter().collect()
    }

    /// Removes lines without polls, queries, claims, and recent pollers and tasks.
    pub(crate) fn sweep(&self) {
        let mut state = self.lock();
        let is_crowded = state.lines.len() > LINES_MAX;
        let retention = if is_crowded {
            rates::WINDOW
        } else {
            POLLER_RETENTION
        };
        let held: BTreeSet<QueueKey> = state
            .held
            .values()
            .map(|(queue, _)| queue.clone())
            .collect();
        state.lines.retain(|queue, line| {
            line.rates.forget_idle_versions();
            !line.waiting.is_empty()
                || !line.direct.is_empty()
                || !line.claims.is_empty()
                || line.rates.is_recent()
                || line.polled_within(retention)
                || held.contains(queue)
        });
        let mut limited = std::mem::take(&mut state.limited);
        limited.retain(|queue| {
            let line = state.lines.get(queue);
            line.is_some_and(|line| line.limit().is_some() || state.limits_keys(queue))
        });
        state.limited = limited;
        let State {
            lines,
            backlogs,
            freed,
            ..
        } = &mut *state;
        freed.retain(|queue, _| lines.contains_key(queue) || backlogs.contains_key(queue));
        backlogs.retain(|queue, lists| {
            let is_claimed = lines.get(queue).is_some_and(|line| !line.claims.is_empty());
            lists.retain(|_, backlog| is_claimed || !backlog.is_idle());
            !lists.is_empty()
        });
    }

    /// Returns the workers that polled a queue in the last five minutes.
    pub(crate) fn pollers(&self, queue: &QueueKey) -> Vec<SeenPoller> {
        self.lock()
            .lines
            .get(queue)
            .map(Line::pollers)
            .unwrap_or_default()
    }

    /// Sets or removes the limit of a queue in tasks per second. Without it, the limit of the workers
    /// holds, from their next poll on.
    pub(crate) fn limit_rate(&self, queue: &QueueKey, per_second: Option<f64>) {
        let mut state = self.lock();
        match per_second {
            Some(per_second) => state.limits.insert(queue.clone(), per_second),
            None => state.limits.remove(queue),
        };
        if let Some(line) = state.lines.get_mut(queue) {
            line.limit_rate(per_second);
            state.limited.insert(queue.clone());
        }
    }

    /// Returns the queues whose limit allows further tasks, and that may have some.
    pub(crate) fn reopened(&self) -> Vec<QueueKey> {
        let mut state = self.lock();
        state.release_nexus_tasks();
        let State {
            lines,
            backlogs,
            limited,
            ..
        } = &mut *state;
        let reopened = limited.iter().filter_map(|queue| {
            let line = lines.get_mut(queue)?;
            let mut lists = backlogs.get(queue).into_iter().flat_map(BTreeMap::values);
            let has_key = line.may_claim() && lists.any(FairBacklog::is_reopened);
            let has_backlog = queue.kind != TaskKind::Nexus;
            (has_backlog && (has_key || line.is_reopened())).then(|| queue.clone())
        });
        reopened.collect()
    }

    /// Returns the rates of one version's tasks.
    pub(crate) fn list_rates(&self, list: TaskList<'_>) -> TaskRates {
        let state = self.lock();
        let line = state.lines.get(list.queue);
        line.map_or_else(TaskRates::default, |line| line.rates.of(list.version))
    }

    pub(crate) fn rates(&self, queue: &QueueKey) -> QueueRates {
        let state = self.lock();
        let of_operator = state.limits.get(queue).copied();
        let by_operator = of_operator.is_some();
        let Some(line) = state.lines.get(queue) else {
            return QueueRates {
                limit: of_operator,
                by_operator,
                ..QueueRates::default()
            };
        };
        let mut lists = state
            .backlogs
            .get(queue)
            .into_iter()
            .flat_map(BTreeMap::values);
        QueueRates {
            tasks: line.rates.per_second(),
            limit: of_operator.or(line.limit()),
            is_limited: line.was_limited() || lists.any(FairBacklog::was_limited),
            by_operator,
        }
    }

    /// Removes a worker that has shut down from the lists of pollers.
    pub(crate) fn forget_poller(&self, queues: &[QueueKey], identity: &str) {
        let mut state = self.lock();
        for queue in queues {
            if let Some(line) = state.lines.get_mut(queue) {
                line.forget(identity);
            }
        }
    }

    /// Returns the number of waiting polls by worker identity, and the queues with waiting polls.
    pub(crate) fn waiting(&self) -> (BTreeMap<String, usize>, Vec<QueueKey>) {
        let state = self.lock();
        let (mut polls, mut queues) = (BTreeMap::new(), Vec::new());
        for (queue, line) in &state.lines {
            for waiter in &line.waiting {
                *polls.entry(waiter.identity.clone()).or_default() += 1;
            }
            if !line.waiting.is_empty() {
                queues.push(queue.clone());
            }
        }
        (polls, queues)
    }

    /// Returns the number of waiting polls and of held polls.
    pub(crate) fn counts(&self) -> (usize, usize) {
        let state = self.lock();
        (state.waiting, state.held.len())
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl State {
    /// See [`Matching::give_back`].
    fn give_back(&mut self, poll: PollId) -> Option<QueueKey> {
        let (queue, waiter) = self.held.remove(&poll)?;
        if waiter.answer.is_closed() {
            return None;
        }
        let line = self.lines.entry(queue.clone()).or_default();
        line.return_share();
        let waiter = line.give_direct(waiter)?;
        let look = !line.empty.contains(&waiter.version);
        line.waiting.push_front(waiter);
        self.waiting += 1;
        look.then_some(queue)
    }

    /// Takes the next poll of a list out of its line.
    fn hold(&mut self, list: TaskList<'_>, least_left: Duration) -> Option<Reservation> {
        let queue = list.queue;
        let line = self.lines.get_mut(queue)?;
        if line.waiting.is_empty() || !line.take_share() {
            return None;
        }
        let before = line.waiting.len();
        let next = line.next(list.version, least_left);
        self.waiting -= before - line.waiting.len();
        let Some(waiter) = next else {
            line.return_share();
            return None;
        };
        let reservation = Reservation {
            queue: queue.clone(),
            poll: waiter.poll,
            identity: waiter.identity.clone(),
            worker: waiter.worker.clone(),
        };
        let twice = self.held.insert(waiter.poll, (queue.clone(), waiter));
        drop(twice);
        Some(reservation)
    }
}

/// Returns whether a task went to its worker without waiting in the queue.
fn was_never_queued(task: &AssignedTask) -> bool {
    match task {
        AssignedTask::Workflow(task) => task.scheduled_at == task.started_at,
        AssignedTask::Activity(task) => task.attempt_scheduled_at == task.started_at,
    }
}

#[cfg(test)]
mod tests;
