//! Gives tasks to waiting polls. This state is part of the leader's office. No task is lost with
//! the office.
//!
//! Each task queue has a line of waiting polls. A *reservation* takes a poll out of the line and *holds* the
//! poll while a proposal is under way that may give it a task. The proposal is either another mutation, with
//! the poll as a hint, or a claim for this poll. Afterwards the poll gets its answer, or returns to the head of
//! the line. A held poll is in no line, so that two proposals never get the same poll.

mod direct;
mod fair_claims;
mod fairness;
mod key_limits;
mod limiter;
mod line;
mod pollers;
mod rates;

pub use direct::DirectTask;
pub(crate) use fairness::FairnessSettings;
pub(crate) use pollers::RecentPollers;
pub(crate) use rates::TaskRates;

pub(crate) use limiter::Limiter;

use crate::shard::{Poll, Polled, Unavailable};
use fairness::FairBacklog;
use line::{Line, POLLER_RETENTION, Waiter};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use steadfast_engine::Timestamp;
use steadfast_engine::effect::AssignedTask;
use steadfast_engine::id::{PollId, QueueKey, Reservation, TaskKind, WorkerVersion};
use tokio::sync::oneshot;
use tokio::time::Instant;

/// Limits the waiting polls of all queues: each one holds an open call with a task and two buffers.
const POLLS_MAX: usize = 20_000;
/// Limits the waiting polls of one queue.
const POLLS_OF_QUEUE_MAX: usize = 5_000;
/// Limits the direct tasks of one queue that wait for a poll.
const DIRECT_OF_QUEUE_MAX: usize = 1_000;
/// Above this number of queues, the pollers of idle queues are forgotten after [`rates::WINDOW`].
const LINES_MAX: usize = 50_000;
/// A poll with less time left is not reserved: an unused reservation could hold it past its deadline.
const RESERVED_LEFT: Duration = Duration::from_secs(2);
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

/// A scan of a queue's backlog that has begun: the state of the queue's line at that time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct BacklogScan {
    /// The number of tasks queued so far.
    queued: u64,
    /// The number of claims that have not ended.
    pub(crate) claims: usize,
    /// The number of waiting polls.
    pub(crate) waiting: usize,
}

/// A held poll that claims a task.
#[derive(Debug)]
pub(crate) struct Claim {
    pub(crate) reservation: Reservation,
    /// The number of the claimed task. `None` means the first task of the queue.
    pub(crate) task: Option<u64>,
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
    /// The tasks of queues in which fairness keys matter.
    backlogs: BTreeMap<QueueKey, FairBacklog>,
    /// How often backlogs were dropped because they must be read again.
    backlogs_dropped: u64,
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
        seen: Timestamp,
    ) -> Result<oneshot::Receiver<Polled>, Unavailable> {
        let mut state = self.lock();
        if state.waiting + state.held.len() >= POLLS_MAX {
            return Err(Unavailable::Full(POLLS_MAX, "waiting polls"));
        }
        let limit = state.limits.get(&poll.queue).copied();
        // NaN and negative rates count as zero. They would leave a debt that no later rate pays off.
        let limit = limit.or(poll.tasks_per_second.map(|rate| rate.max(0.0)));
        let is_limited = limit.is_some() || state.limits_keys(&poll.queue);
        if is_limited && !state.limited.contains(&poll.queue) {
            state.limited.insert(poll.queue.clone());
        }
        let line = state.lines.entry(poll.queue.clone()).or_default();
        if line.waiting.len() >= POLLS_OF_QUEUE_MAX {
            return Err(Unavailable::Full(
                POLLS_OF_QUEUE_MAX,
                "waiting polls of a task queue",
            ));
        }
        line.limit_rate(limit);
        line.is_sticky = poll.sticky;
        line.see(&poll.identity, &poll.worker, seen);
        let (answer, answered) = oneshot::channel();
        let waiter = Waiter {
            poll: poll.id,
            identity: poll.identity.clone(),
            worker: poll.worker.clone(),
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

    /// Reserves the next poll of a queue for a task that a mutation may create.
    pub(crate) fn reserve(&self, queue: &QueueKey) -> Option<Reservation> {
        let mut state = self.lock();
        if !state.lets_tasks_pass(queue) {
            return None;
        }
        state.hold(queue, RESERVED_LEFT)
    }

    /// Records that a task was queued. A workflow task queue without waiting polls becomes unattended.
    pub(crate) fn task_queued(&self, queue: &QueueKey) {
        let mut state = self.lock();
        let line = state.lines.entry(queue.clone()).or_default();
        line.queued += 1;
        line.rates.count(1, 0);
        line.known_empty = false;
        if line.waiting.is_empty() && queue.kind == TaskKind::Workflow {
            state.unattended.insert(queue.clone());
        }
    }

    /// Returns true when the caller must request a scan of a queue's backlog: polls wait, the
    /// backlog may hold tasks, and no scan is requested yet.
    pub(crate) fn request_backlog_scan(&self, queue: &QueueKey) -> bool {
        let mut state = self.lock();
        let Some(line) = state.lines.get_mut(queue) else {
            return false;
        };
        let asks = line.may_claim() && !line.look_asked;
        line.look_asked |= asks;
        asks
    }

    /// Begins a scan of a queue's backlog. Returns `None` when the scan would be useless.
    pub(crate) fn begin_backlog_scan(&self, queue: &QueueKey) -> Option<BacklogScan> {
        let mut state = self.lock();
        let line = state.lines.get_mut(queue)?;
        line.look_asked = false;
        line.may_claim().then_some(BacklogScan {
            queued: line.queued,
            claims: line.claims,
            waiting: line.waiting.len(),
        })
    }

    /// Reserves polls for the `found` tasks of a scan, except for tasks that earlier claims will
    /// take. Each reservation is a new claim, and must end with [`Matching::end_claim`].
    pub(crate) fn finish_backlog_scan(
        &self,
        queue: &QueueKey,
        before: BacklogScan,
        found: usize,
    ) -> Vec<Claim> {
        let mut state = self.lock();
        let mut claims = Vec::new();
        let free = found.saturating_sub(before.claims);
        while claims.len() < free
            && let Some(reservation) = state.hold(queue, Duration::ZERO)
        {
            claims.push(Claim {
                reservation,
                task: None,
            });
        }
        let Some(line) = state.lines.get_mut(queue) else {
            return claims;
        };
        if found == 0 {
            line.known_empty = line.queued == before.queued && line.claims == 0;
        }
        line.claims += claims.len();
        // The polls left before they could get the tasks.
        if free > 0 && claims.is_empty() && queue.kind == TaskKind::Workflow {
            state.unattended.insert(queue.clone());
        }
        claims
    }

    /// Returns the number of claims that have not ended.
    pub(crate) fn claims(&self, queue: &QueueKey) -> usize {
        self.lock().lines.get(queue).map_or(0, |line| line.claims)
    }

    /// Returns the polls that are held.
    pub(crate) fn held(&self) -> Vec<PollId> {
        self.lock().held.keys().copied().collect()
    }

    /// Records the end of a claim. Returns true when the caller should scan the backlog again: a
    /// scan between the apply of the claim and this call may have left a task to the claim, which
    /// the claim did not take.
    pub(crate) fn end_claim(&self, queue: &QueueKey) -> bool {
        let mut state = self.lock();
        let Some(line) = state.lines.get_mut(queue) else {
            return false;
        };
        line.claims = line.claims.saturating_sub(1);
        line.may_claim()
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
            line.rates.count(u32::from(was_never_queued(task)), 1);
        }
        drop(state);
        Some(waiter.answer.send(Polled::Task(task.clone())).map_err(drop))
    }

    /// Gives a direct task to the next poll of a queue, or keeps it until a poll comes. Fails when
    /// too many wait.
    pub(crate) fn offer_direct(
        &self,
        queue: &QueueKey,
        task: DirectTask,
    ) -> Result<(), Unavailable> {
        let mut state = self.lock();
        let line = state.lines.get(queue);
        if line.is_some_and(|line| line.direct.len() >= DIRECT_OF_QUEUE_MAX) {
            return Err(Unavailable::Full(
                DIRECT_OF_QUEUE_MAX,
                "waiting queries or Nexus tasks of a task queue",
            ));
        }
        state.add_direct(queue, task);
        Ok(())
    }

    /// Takes back a direct task whose poll has left. It was admitted before, so no limit applies.
    pub(crate) fn return_direct(&self, queue: &QueueKey, task: DirectTask) {
        self.lock().add_direct(queue, task);
    }

    /// Removes a waiting direct task. Returns false when a poll has already taken it.
    pub(crate) fn withdraw_direct(&self, queue: &QueueKey, id: &str) -> bool {
        let mut state = self.lock();
        let Some(line) = state.lines.get_mut(queue) else {
            return false;
        };
        let before = line.direct.len();
        line.direct.retain(|task| task.id() != id);
        line.direct.len() < before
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
                .is_some_and(|line| line.waiting.is_empty() && !line.known_empty)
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
            !line.waiting.is_empty()
                || !line.direct.is_empty()
                || line.claims > 0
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
            lines, backlogs, ..
        } = &mut *state;
        let is_claimed = |queue: &QueueKey| lines.get(queue).is_some_and(|line| line.claims > 0);
        backlogs.retain(|queue, backlog| is_claimed(queue) || !backlog.is_idle());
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
        let State {
            lines,
            backlogs,
            limited,
            ..
        } = &mut *state;
        let reopened = limited.iter().filter_map(|queue| {
            let line = lines.get_mut(queue)?;
            let backlog = backlogs.get(queue);
            let has_key = line.may_claim() && backlog.is_some_and(FairBacklog::is_reopened);
            (has_key || line.is_reopened()).then(|| queue.clone())
        });
        reopened.collect()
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
        let backlog = state.backlogs.get(queue);
        QueueRates {
            tasks: line.rates.per_second(),
            limit: of_operator.or(line.limit()),
            is_limited: line.was_limited() || backlog.is_some_and(FairBacklog::was_limited),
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
    fn add_direct(&mut self, queue: &QueueKey, mut task: DirectTask) {
        let line = self.lines.entry(queue.clone()).or_default();
        while let Some(waiter) = line.waiting.pop_front() {
            self.waiting -= 1;
            match waiter.answer.send(Polled::Direct(task)) {
                Ok(()) | Err(Polled::Task(_)) => return,
                Err(Polled::Direct(back)) => task = back,
            }
        }
        line.direct.push_back(task);
    }

    /// See [`Matching::give_back`].
    fn give_back(&mut self, poll: PollId) -> Option<QueueKey> {
        let (queue, waiter) = self.held.remove(&poll)?;
        if waiter.answer.is_closed() {
            return None;
        }
        let line = self.lines.entry(queue.clone()).or_default();
        line.return_share();
        let waiter = line.give_direct(waiter)?;
        let look = !line.known_empty;
        line.waiting.push_front(waiter);
        self.waiting += 1;
        look.then_some(queue)
    }

    fn hold(&mut self, queue: &QueueKey, least_left: Duration) -> Option<Reservation> {
        let line = self.lines.get_mut(queue)?;
        if line.waiting.is_empty() || !line.take_share() {
            return None;
        }
        let before = line.waiting.len();
        let next = line.next(least_left);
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
