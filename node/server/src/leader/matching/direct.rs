//! Direct tasks: queries and Nexus tasks. They go from a waiting caller to a poll, and are never in
//! the log.

use super::line::{Line, Waiter};
use super::{Matching, State};
use crate::leader::Found;
use crate::leader::queries::QueryTask;
use crate::shard::Unavailable;
use std::borrow::Cow;
use steadfast_engine::deployment::{QueueRouting, VersionId, ramp_hash};
use steadfast_engine::id::{QueueKey, TaskKind};
use steadfast_engine::routing::Route;

/// Limits the direct tasks that wait for a poll, for each version of a queue.
pub(super) const DIRECT_OF_LIST_MAX: usize = 1_000;

/// A task that needs no claim.
#[derive(Debug)]
pub(crate) enum DirectTask {
    /// A query that comes without a workflow task.
    Query(QueryTask, Route),
    /// The id of a Nexus task. The office has its request.
    Nexus(String),
}

impl DirectTask {
    pub(super) fn id(&self) -> &str {
        match self {
            Self::Query(query, _) => &query.id,
            Self::Nexus(id) => id,
        }
    }

    /// Returns whether a poller of this version gets the task.
    fn is_for(&self, version: Option<&VersionId>, routing: &QueueRouting) -> bool {
        self.route().version(routing) == version
    }

    fn route(&self) -> Cow<'_, Route> {
        match self {
            Self::Query(_, route) => Cow::Borrowed(route),
            Self::Nexus(id) => Cow::Owned(Route::Target(ramp_hash(id))),
        }
    }
}

impl Matching {
    /// Gives a direct task to the next poll of its version, or keeps it until such a poll comes. Fails
    /// when too many wait.
    pub(crate) fn offer_direct(
        &self,
        queue: &QueueKey,
        task: DirectTask,
        routing: QueueRouting,
    ) -> Result<(), Unavailable> {
        let mut state = self.lock();
        state.lines.entry(queue.clone()).or_default();
        let version = task.route().version(&routing).cloned();
        state.set_routing(queue, routing);
        if let Some(line) = state
            .lines
            .get(queue)
            .filter(|it| it.direct.len() >= DIRECT_OF_LIST_MAX)
        {
            let waiting = line.direct.iter();
            let same = waiting.filter(|other| other.is_for(version.as_ref(), &line.routing));
            if same.count() >= DIRECT_OF_LIST_MAX {
                let what = "waiting queries or Nexus tasks of a task queue";
                return Err(Unavailable::Full(DIRECT_OF_LIST_MAX, what));
            }
        }
        if let (DirectTask::Nexus(_), Some(line)) = (&task, state.lines.get_mut(queue)) {
            line.rates.count(version.as_ref(), 1, 0);
            // Tasks that the rate limit holds back go first.
            if line.limit().is_some() {
                line.direct.push_back(task);
                state.offer_again(queue);
                return Ok(());
            }
        }
        state.add_direct(queue, task);
        Ok(())
    }

    /// Routes the waiting direct tasks of a queue. Returns whether the routing is news.
    pub(crate) fn set_routing(&self, queue: &QueueKey, routing: QueueRouting) -> bool {
        self.lock().set_routing(queue, routing)
    }

    /// Takes back a direct task whose poll has left. It was admitted before, so no limit applies.
    pub(crate) fn return_direct(&self, queue: &QueueKey, task: DirectTask) {
        self.lock().add_direct(queue, task);
    }

    /// Returns whether queries or Nexus tasks wait for a poll.
    pub(crate) fn has_direct(&self, queue: &QueueKey) -> bool {
        let state = self.lock();
        state
            .lines
            .get(queue)
            .is_some_and(|line| !line.direct.is_empty())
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
}

impl State {
    fn set_routing(&mut self, queue: &QueueKey, routing: QueueRouting) -> bool {
        let Some(line) = self.lines.get_mut(queue).filter(|it| it.routing != routing) else {
            return false;
        };
        line.routing = routing;
        self.offer_again(queue);
        true
    }

    fn offer_again(&mut self, queue: &QueueKey) {
        let line = self.lines.get_mut(queue);
        let tasks = line.map(|line| std::mem::take(&mut line.direct));
        for task in tasks.unwrap_or_default() {
            self.add_direct(queue, task);
        }
    }

    /// Gives out the Nexus tasks that have waited for the rate limits of their queues.
    pub(super) fn release_nexus_tasks(&mut self) {
        let limited = self.limited.iter().filter(|it| it.kind == TaskKind::Nexus);
        for queue in limited.cloned().collect::<Vec<_>>() {
            self.offer_again(&queue);
        }
    }

    fn add_direct(&mut self, queue: &QueueKey, mut task: DirectTask) {
        let line = self.lines.entry(queue.clone()).or_default();
        let version = task.route().version(&line.routing).cloned();
        while let Some(at) = line.waiting.iter().position(|it| it.version == version)
            && line.lets_leave(&task, version.as_ref())
            && let Some(waiter) = line.waiting.remove(at)
        {
            self.waiting -= 1;
            match waiter.answer.send(Found::Direct(task)) {
                Ok(()) | Err(Found::Task(_)) => return,
                Err(Found::Direct(back)) => task = back,
            }
        }
        line.direct.push_back(task);
    }
}

impl Line {
    /// Counts a Nexus task that leaves. Returns false if it must wait for the queue's rate limit.
    fn lets_leave(&mut self, task: &DirectTask, version: Option<&VersionId>) -> bool {
        match task {
            DirectTask::Query(..) => true,
            DirectTask::Nexus(_) => {
                let may_leave = self.take_share();
                self.rates.count(version, 0, u32::from(may_leave));
                may_leave
            }
        }
    }

    /// Gives a waiting direct task to a poll. Returns the poll when none waits for its version.
    pub(super) fn give_direct(&mut self, waiter: Waiter) -> Option<Waiter> {
        let fits = |task: &DirectTask| task.is_for(waiter.version.as_ref(), &self.routing);
        let at = self.direct.iter().position(fits);
        let Some((at, task)) = at.and_then(|at| Some((at, self.direct.remove(at)?))) else {
            return Some(waiter);
        };
        if !self.lets_leave(&task, waiter.version.as_ref()) {
            self.direct.insert(at, task);
            return Some(waiter);
        }
        if let Err(Found::Direct(task)) = waiter.answer.send(Found::Direct(task)) {
            self.direct.push_front(task);
        }
        None
    }
}
