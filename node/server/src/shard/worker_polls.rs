//! Tracks the open polls of each worker process, to answer them when the process shuts down. If the
//! worker cancelled them instead, tasks on their way to it could be lost.
//!
//! Official SDKs also drop a task that arrives during their shutdown. So a workflow task that a
//! worker got just before goes to another worker, unless it is answered soon.

use super::Core;
use super::recent::Recent;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use steadfast_engine::id::{NamespaceNumber, PollId, QueueKey, TaskKind, WorkerVersion};
use steadfast_engine::mutation::TaskToken;
use steadfast_engine::read::namespace::by_number;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// How long a shutdown is remembered. A poll that the worker sent before may arrive this much later.
const REMEMBERED_FOR: Duration = Duration::from_secs(30);
/// Limits the polls of a node that may have forgotten shutdowns. The answer comes a second earlier.
const UNSURE_POLL: Duration = Duration::from_secs(3);
/// A task that was given out this shortly before a shutdown may not have reached the worker's code.
const JUST_GIVEN: Duration = Duration::from_secs(1);
/// Limit of tasks that are remembered for one worker. No worker takes this many in [`JUST_GIVEN`].
const JUST_GIVEN_MAX: usize = 1_000;
/// How long a worker that shuts down has to answer its last workflow tasks. They take milliseconds.
const LAST_ANSWERS: Duration = Duration::from_secs(1);
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// Limit of remembered workers. Even the largest deployment stops fewer in half a minute.
const REMEMBERED_MAX: usize = 20_000;
/// Limit of a remembered instance key in bytes. SDKs send UUIDs.
const KEY_BYTES_MAX: usize = 1_000;

/// A worker's poll.
#[derive(Debug, Clone, PartialEq)]
pub struct Poll {
    pub id: PollId,
    pub queue: QueueKey,
    /// Whether the queue is a worker's sticky queue.
    pub sticky: bool,
    pub identity: String,
    pub worker: WorkerVersion,
    /// The worker's limit for the whole queue.
    pub tasks_per_second: Option<f64>,
}

/// The polls that this node holds, by the worker's instance key. Clones share the same state.
#[derive(Debug, Default, Clone)]
pub(super) struct WorkerPolls(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    open: BTreeMap<String, Worker>,
    shut_down: Recent<String, REMEMBERED_MAX>,
    /// When this node restarted, and so forgot the shutdowns before.
    restarted_at: Option<Instant>,
    /// Workers without an open poll, and since when. Most of them send the next poll soon.
    idle: VecDeque<(Instant, String)>,
    /// The last tasks of workers that have shut down, and since when the tasks wait for an answer.
    last_tasks: VecDeque<(Instant, TaskToken)>,
}

#[derive(Debug, Default)]
struct Worker {
    polls: usize,
    /// Workflow tasks that were given out in the last second.
    given: VecDeque<(Instant, TaskToken)>,
    end: CancellationToken,
}

/// A poll that is not answered yet.
#[derive(Debug)]
pub struct OpenPoll {
    of: Option<(WorkerPolls, String, CancellationToken)>,
}

impl WorkerPolls {
    pub(super) fn new(is_restart: bool) -> Self {
        let polls = Self::default();
        polls.lock().restarted_at = is_restart.then(Instant::now);
        polls
    }

    /// Registers a poll. Returns `None` if its worker has shut down. Workers without an instance key,
    /// or with one that is too long, end their polls themselves.
    pub(super) fn begin(&self, instance_key: String) -> Option<OpenPoll> {
        if !is_remembered(&instance_key) {
            return Some(OpenPoll { of: None });
        }
        let mut state = self.lock();
        let shut_down = state.shut_down.added_at(&instance_key);
        if shut_down.is_some_and(|at| at.elapsed() < REMEMBERED_FOR) {
            return None;
        }
        let worker = state.open.entry(instance_key.clone()).or_default();
        worker.polls += 1;
        let end = worker.end.clone();
        drop(state);
        let of = Some((self.clone(), instance_key, end));
        Some(OpenPoll { of })
    }

    /// Ends all polls of a worker, including those that arrive later.
    pub(super) fn shut_down(&self, instance_key: &str) {
        if !is_remembered(instance_key) {
            return;
        }
        let mut state = self.lock();
        state.shut_down.add(instance_key.to_owned());
        if let Some(worker) = state.open.remove(instance_key) {
            worker.end.cancel();
            let now = Instant::now();
            let just = worker.given.into_iter();
            let just = just.filter(|(at, _)| at.elapsed() < JUST_GIVEN);
            state.last_tasks.extend(just.map(|(_, task)| (now, task)));
        }
    }

    /// Returns the last tasks of workers whose time to answer is over. Also forgets workers without
    /// polls.
    fn unanswered(&self) -> Vec<TaskToken> {
        let mut state = self.lock();
        while state
            .idle
            .front()
            .is_some_and(|(since, _)| since.elapsed() >= JUST_GIVEN)
            && let Some((_, instance_key)) = state.idle.pop_front()
        {
            if state
                .open
                .get(&instance_key)
                .is_some_and(|worker| worker.polls == 0)
            {
                state.open.remove(&instance_key);
            }
        }
        let waiting = |(since, _): &(Instant, TaskToken)| since.elapsed() < LAST_ANSWERS;
        let over = state.last_tasks.iter().take_while(|last| !waiting(last));
        let over = over.count();
        state
            .last_tasks
            .drain(..over)
            .map(|(_, task)| task)
            .collect()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

/// Returns the key of a worker. It has the namespace, so that no caller can end the polls of another
/// namespace.
pub(crate) fn worker_key(namespace: &str, instance_key: &str) -> String {
    match instance_key.is_empty() {
        true => String::new(),
        false => format!("{}:{namespace}{instance_key}", namespace.len()),
    }
}

fn is_remembered(instance_key: &str) -> bool {
    (1..=KEY_BYTES_MAX).contains(&instance_key.len())
}

impl Core {
    /// Ends the polls of a worker whose shutdown is in the log.
    pub(crate) fn end_worker(&self, namespace: NamespaceNumber, instance_key: &str) {
        if let Ok(Some(namespace)) = by_number(&self.view(), namespace) {
            let key = worker_key(&namespace.name, instance_key);
            self.tasks.worker_polls.shut_down(&key);
        }
    }
}

/// Returns the unanswered tasks of stopped workers to their queues. Runs on every node.
pub(super) async fn watch(core: &Core) {
    loop {
        core.beat(CHECK_INTERVAL).await;
        for task in core.tasks.worker_polls.unanswered() {
            // Refused without harm if the worker has answered.
            core.return_task(task, "its worker has shut down");
        }
    }
}

impl OpenPoll {
    /// Returns a limit for the poll's time-out, shortly after a restart of this node. SDKs repeat a
    /// broken poll even after their shutdown, and then wait for its answer.
    pub(crate) fn timeout_max(&self) -> Option<Duration> {
        let (polls, _, _) = self.of.as_ref()?;
        let restarted_at = polls.lock().restarted_at?;
        (restarted_at.elapsed() < REMEMBERED_FOR).then_some(UNSURE_POLL)
    }

    /// Records that the poll is answered with this task.
    pub fn given(&self, task: &TaskToken) {
        let Some((polls, instance_key, _)) = &self.of else {
            return;
        };
        if task.kind == TaskKind::Activity {
            return;
        }
        let mut state = polls.lock();
        let now = Instant::now();
        let Some(worker) = state.open.get_mut(instance_key) else {
            // The worker has shut down in the meantime.
            state.last_tasks.push_back((now, task.clone()));
            return;
        };
        let is_old = |(at, _): &(Instant, TaskToken)| at.elapsed() >= JUST_GIVEN;
        while worker.given.front().is_some_and(is_old) || worker.given.len() >= JUST_GIVEN_MAX {
            worker.given.pop_front();
        }
        worker.given.push_back((now, task.clone()));
    }

    /// Waits until the poll's worker shuts down.
    pub async fn worker_shut_down(&self) {
        match &self.of {
            Some((_, _, end)) => end.cancelled().await,
            None => std::future::pending().await,
        }
    }
}

impl Drop for OpenPoll {
    fn drop(&mut self) {
        let Some((polls, instance_key, _)) = self.of.take() else {
            return;
        };
        let mut state = polls.lock();
        if let Some(worker) = state.open.get_mut(&instance_key) {
            worker.polls = worker.polls.saturating_sub(1);
            if worker.polls == 0 {
                state.idle.push_back((Instant::now(), instance_key));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::delivery::tests::task;
    use super::*;
    use futures::FutureExt;
    use steadfast_engine::effect::AssignedTask;

    fn begin(polls: &WorkerPolls, key: &str) -> Option<OpenPoll> {
        polls.begin(key.to_owned())
    }

    fn has_ended(poll: &OpenPoll) -> bool {
        poll.worker_shut_down().now_or_never().is_some()
    }

    #[tokio::test(start_paused = true)]
    async fn a_worker_that_shuts_down_has_its_polls_answered_and_no_other_worker() {
        let polls = WorkerPolls::default();
        let (leaves, stays) = (begin(&polls, "leaves"), begin(&polls, "stays"));
        let (leaves, stays) = (leaves.expect("a poll"), stays.expect("a poll"));
        let nameless = begin(&polls, "").expect("a poll");
        polls.shut_down("leaves");
        polls.shut_down("");
        assert!(has_ended(&leaves));
        assert!(!has_ended(&stays) && !has_ended(&nameless));
        assert!(begin(&polls, "leaves").is_none(), "sent before, came after");
        tokio::time::advance(REMEMBERED_FOR).await;
        assert!(begin(&polls, "leaves").is_some());
        drop((leaves, stays, nameless));
        tokio::time::advance(JUST_GIVEN).await;
        assert!(polls.unanswered().is_empty());
        assert!(polls.lock().open.is_empty(), "nothing is kept of old polls");
    }

    #[tokio::test(start_paused = true)]
    async fn polls_are_short_while_a_restarted_node_may_have_forgotten_shutdowns() {
        let limit = |polls: &WorkerPolls, key| begin(polls, key).expect("a poll").timeout_max();
        let restarted = WorkerPolls::new(true);
        assert_eq!(limit(&restarted, "worker"), Some(UNSURE_POLL));
        assert_eq!(limit(&restarted, ""), None);
        assert_eq!(limit(&WorkerPolls::new(false), "worker"), None);
        tokio::time::advance(REMEMBERED_FOR).await;
        assert_eq!(limit(&restarted, "worker"), None);
    }

    #[test]
    fn a_key_that_is_too_long_is_not_remembered() {
        let polls = WorkerPolls::default();
        let key = "k".repeat(KEY_BYTES_MAX + 1);
        polls.shut_down(&key);
        assert!(polls.lock().shut_down.added_at(&key).is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn the_last_task_before_a_shutdown_goes_back_unless_it_is_answered_soon() {
        let polls = WorkerPolls::default();
        let poll = begin(&polls, "leaves").expect("a poll");
        let AssignedTask::Activity(assigned) = task() else {
            return;
        };
        let workflow_task = |claim| TaskToken {
            kind: TaskKind::Workflow,
            claim,
            ..assigned.token.clone()
        };
        poll.given(&workflow_task(1));
        tokio::time::advance(JUST_GIVEN).await;
        poll.given(&workflow_task(2));
        poll.given(&assigned.token);
        polls.shut_down("leaves");
        poll.given(&workflow_task(3));
        assert!(polls.unanswered().is_empty(), "the worker may answer yet");
        tokio::time::advance(LAST_ANSWERS).await;
        assert_eq!(polls.unanswered(), [workflow_task(2), workflow_task(3)]);
        assert!(polls.unanswered().is_empty(), "once");
    }

    #[tokio::test(start_paused = true)]
    async fn one_shutdown_too_many_replaces_the_oldest() {
        let polls = WorkerPolls::default();
        for number in 0..=REMEMBERED_MAX {
            polls.shut_down(&number.to_string());
        }
        assert!(begin(&polls, "0").is_some());
        assert!(begin(&polls, "1").is_none());
        assert!(begin(&polls, &REMEMBERED_MAX.to_string()).is_none());
    }
}
