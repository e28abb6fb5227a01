//! Passes Nexus tasks to workers. The tasks are part of the leader's office, and never in the log:
//! the caller of a task that is lost calls again.

use crate::leader::Leader;
use crate::leader::matching::DirectTask;
use crate::shard::{Shard, Unavailable, View};
use parking_lot::Mutex;
use prost::Message;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use steadfast_engine::id::{NamespaceNumber, QueueKey};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::nexus::v1::{Request, Response};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

/// Limits the tasks of all queues, with and without a worker.
const TASKS_MAX: usize = 10_000;
/// A worker gets this much less time than its caller waits, so that a late answer still arrives.
const RESERVE: Duration = Duration::from_secs(1);
/// Java's SDK looks for the second spelling.
const TIMEOUT_HEADERS: [&str; 2] = ["request-timeout", "Request-Timeout"];

/// A worker's response, or its handler error.
pub(crate) type Answer = Result<Response, Failure>;

/// Why a task got no answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum NoAnswer {
    /// No worker has polled in time, so none has seen the request.
    NotTaken,
    /// The worker that took the task has not answered in time.
    TimedOut,
    Unavailable(Unavailable),
}

/// Confirms an answer to its worker. If this is dropped unused, the worker gets UNAVAILABLE.
pub(crate) type Receipt = oneshot::Sender<()>;

/// The tasks that wait for an answer. Dropping this value ends them.
#[derive(Debug)]
pub(crate) struct NexusTasks {
    bytes_max: usize,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    tasks: BTreeMap<String, Entry>,
    bytes: usize,
}

#[derive(Debug)]
struct Entry {
    queue: QueueKey,
    /// Whether the caller is an operation of this cluster, whose call is ready in the state.
    is_in_state: bool,
    /// `None` once a worker has the request.
    request: Option<Request>,
    bytes: usize,
    /// How long the worker may take.
    limit: Duration,
    /// The latest end of the wait. It moves closer when a worker takes the task.
    deadline: Instant,
    answer: oneshot::Sender<(Answer, Receipt)>,
}

impl State {
    fn remove(&mut self, id: &str) -> Option<Entry> {
        let entry = self.tasks.remove(id)?;
        self.bytes -= entry.bytes;
        Some(entry)
    }
}

impl NexusTasks {
    pub(crate) fn new(bytes_max: usize) -> Self {
        let state = Arc::default();
        Self { bytes_max, state }
    }

    /// Returns the request for the poll that got a task, with the time that the worker has. Returns
    /// `None` if the caller has left.
    pub(crate) fn take(&self, id: &str) -> Option<Request> {
        let mut state = self.state.lock();
        let entry = state.tasks.get_mut(id)?;
        let mut request = entry.request.take()?;
        let now = Instant::now();
        entry.deadline = entry.deadline.min(now + entry.limit);
        let left = entry.deadline - now;
        let left = (left - RESERVE.min(left / 2)).as_millis().max(1);
        for name in TIMEOUT_HEADERS {
            request.header.insert(name.to_owned(), format!("{left}ms"));
        }
        Some(request)
    }

    /// Passes on a worker's answer. Returns the other end of its [`Receipt`]; `None` if no caller
    /// waits in this namespace.
    pub(crate) fn respond(
        &self,
        namespace: NamespaceNumber,
        id: &str,
        answer: Answer,
    ) -> Option<oneshot::Receiver<()>> {
        let mut state = self.state.lock();
        state
            .tasks
            .get(id)
            .filter(|it| it.queue.namespace == namespace)?;
        let (receipt, confirmed) = oneshot::channel();
        state.remove(id)?.answer.send((answer, receipt)).ok()?;
        Some(confirmed)
    }

    /// Returns the tasks of a queue that wait for a worker, given its `ready` calls in the state.
    pub(crate) fn waiting(&self, queue: &QueueKey, ready: usize) -> usize {
        let state = self.state.lock();
        let count = |is_in_state, waits| {
            let own = state.tasks.values().filter(|it| it.queue == *queue);
            own.filter(|it| it.is_in_state == is_in_state && it.request.is_some() == waits)
                .count()
        };
        ready.saturating_sub(count(true, false)) + count(false, true)
    }

    pub(crate) fn count(&self) -> usize {
        self.state.lock().tasks.len()
    }

    fn add(&self, id: &str, entry: Entry) -> Result<(), Unavailable> {
        let mut state = self.state.lock();
        if state.tasks.len() >= TASKS_MAX {
            return Err(Unavailable::Full(TASKS_MAX, "Nexus tasks"));
        }
        if state.bytes > 0 && state.bytes + entry.bytes > self.bytes_max {
            return Err(Unavailable::Full(self.bytes_max, "bytes of Nexus tasks"));
        }
        state.bytes += entry.bytes;
        state.tasks.insert(id.to_owned(), entry);
        Ok(())
    }
}

impl Drop for NexusTasks {
    fn drop(&mut self) {
        *self.state.lock() = State::default();
    }
}

/// A task that waits for a worker or for its answer. The caller must [`Offered::withdraw`] it.
#[derive(Debug)]
pub(crate) struct Offered {
    state: Arc<Mutex<State>>,
    queue: QueueKey,
    id: String,
    /// When the wait for a worker ends.
    taken_by: Instant,
    answer: oneshot::Receiver<(Answer, Receipt)>,
}

impl Offered {
    /// Offers a task under a random id. It waits up to `limit` for a worker, and then up to `limit`
    /// for the answer, but never beyond `deadline`.
    pub(crate) fn new(
        leader: &Leader,
        view: &dyn Fn() -> View,
        (queue, id): (QueueKey, String),
        request: Request,
        (limit, deadline): (Duration, Instant),
    ) -> Result<Self, Unavailable> {
        let (answer, answered) = oneshot::channel();
        let entry = Entry {
            queue: queue.clone(),
            is_in_state: true,
            bytes: request.encoded_len(),
            request: Some(request),
            limit,
            deadline,
            answer,
        };
        leader.nexus_tasks.add(&id, entry)?;
        let offered = Self {
            state: leader.nexus_tasks.state.clone(),
            queue,
            id,
            taken_by: deadline.min(Instant::now() + limit),
            answer: answered,
        };
        let task = DirectTask::Nexus(offered.id.clone());
        leader.offer_direct(view, &offered.queue, task)?;
        Ok(offered)
    }

    /// Waits for the answer. Call this only once.
    pub(crate) async fn answer(&mut self) -> Result<(Answer, Receipt), NoAnswer> {
        let mut until = self.taken_by;
        loop {
            if let Ok(answer) = timeout_at(until, &mut self.answer).await {
                return answer.map_err(|_| NoAnswer::Unavailable(Unavailable::NotLeader));
            }
            let mut state = self.state.lock();
            let why = match state.tasks.get(&self.id) {
                // The answer has just come, or the office has ended.
                None => continue,
                Some(entry) if entry.request.is_some() => NoAnswer::NotTaken,
                Some(entry) if entry.deadline <= until => NoAnswer::TimedOut,
                Some(entry) => {
                    until = entry.deadline;
                    continue;
                }
            };
            state.remove(&self.id);
            return Err(why);
        }
    }

    /// Takes the task out of its line, if it is still there.
    pub(crate) fn withdraw(&self, leader: &Leader) {
        leader.matching.withdraw_direct(&self.queue, &self.id);
    }
}

impl Drop for Offered {
    fn drop(&mut self) {
        self.state.lock().remove(&self.id);
    }
}

/// Gives a request to a worker of a Nexus queue, and returns its answer. Works only on the leader.
/// Sets the header `request-timeout`.
pub(crate) async fn dispatch(
    shard: &Shard,
    queue: QueueKey,
    request: Request,
    deadline: Instant,
) -> Result<Answer, NoAnswer> {
    /// Withdraws the task, also if the caller leaves.
    struct Waiting<'a>(&'a Shard, Offered);
    impl Drop for Waiting<'_> {
        fn drop(&mut self) {
            self.0.as_leader(|leader| self.1.withdraw(leader));
        }
    }
    let times = (deadline.saturating_duration_since(Instant::now()), deadline);
    let offer = |leader: &Leader| {
        Offered::new(
            leader,
            &|| shard.view(),
            (queue, shard.uuid()),
            request,
            times,
        )
    };
    let offered = shard
        .as_leader(offer)
        .unwrap_or(Err(Unavailable::NotLeader));
    let mut waiting = Waiting(shard, offered.map_err(NoAnswer::Unavailable)?);
    if let Some(entry) = waiting.1.state.lock().tasks.get_mut(&waiting.1.id) {
        entry.is_in_state = false;
    }
    let (answer, receipt) = waiting.1.answer().await?;
    receipt.send(()).ok();
    Ok(answer)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_secs(10);

    fn offer(tasks: &NexusTasks, id: &str, bytes: usize) -> Result<Offered, Unavailable> {
        let (answer, answered) = oneshot::channel();
        let (namespace, now) = (NamespaceNumber(1), Instant::now());
        let queue = QueueKey::new(namespace, steadfast_engine::id::TaskKind::Nexus, "q");
        let entry = Entry {
            queue: queue.clone(),
            is_in_state: true,
            request: Some(Request::default()),
            bytes,
            limit: LIMIT,
            deadline: now + 2 * LIMIT,
            answer,
        };
        tasks.add(id, entry)?;
        Ok(Offered {
            state: tasks.state.clone(),
            queue,
            id: id.to_owned(),
            taken_by: now + LIMIT,
            answer: answered,
        })
    }

    #[tokio::test(start_paused = true)]
    async fn the_time_of_a_worker_begins_when_it_takes_the_task() {
        let tasks = NexusTasks::new(100);
        let (mut taken, mut left) = (
            offer(&tasks, "a", 1).unwrap(),
            offer(&tasks, "b", 1).unwrap(),
        );
        tokio::time::advance(LIMIT / 2).await;
        assert_eq!(tasks.take("a").unwrap().header["request-timeout"], "9000ms");
        let taken_at = Instant::now();
        assert_eq!(left.answer().await.err(), Some(NoAnswer::NotTaken));
        assert_eq!(taken.answer().await.err(), Some(NoAnswer::TimedOut));
        assert!(taken_at.elapsed() >= LIMIT);
        assert!(tasks.take("b").is_none() && tasks.count() == 0);
    }

    #[tokio::test(start_paused = true)]
    async fn a_task_takes_one_answer_from_its_namespace_and_ends_with_the_office() {
        let tasks = NexusTasks::new(100);
        let (mut first, mut second) = (
            offer(&tasks, "a", 1).unwrap(),
            offer(&tasks, "b", 1).unwrap(),
        );
        let respond = |number| tasks.respond(NamespaceNumber(number), "a", Ok(Response::default()));
        assert_eq!(
            [2, 1, 1].map(|number| respond(number).is_some()),
            [false, true, false]
        );
        assert!(first.answer().await.is_ok());
        drop(tasks);
        assert_eq!(
            second.answer().await.err(),
            Some(NoAnswer::Unavailable(Unavailable::NotLeader))
        );
    }

    #[tokio::test(start_paused = true)]
    async fn one_task_or_one_byte_too_many_is_refused() {
        let tasks = NexusTasks::new(100);
        let large = offer(&tasks, "large", 100).unwrap();
        assert!(offer(&tasks, "more", 1).is_err());
        drop(large);
        let all: Vec<_> = (0..=TASKS_MAX)
            .map(|id| offer(&tasks, &id.to_string(), 0))
            .collect();
        assert_eq!(all.iter().position(Result::is_err), Some(TASKS_MAX));
    }
}
