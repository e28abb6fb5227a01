//! Workers' polls, on the leader.

use super::effect::token;
use super::{Core, Office, Shard, Unavailable};
use crate::matching::{DirectTask, Visit};
use crate::queries::QueryTask;
use std::time::Duration;
use steadfast_engine::effect::AssignedTask;
use steadfast_engine::id::{PollId, QueueKey, TaskKind, WorkerVersion};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until, timeout};

/// How long a poll waits beyond its deadline for the outcome of a proposal that holds it.
const HELD_GRACE: Duration = Duration::from_millis(500);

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

/// The result of [`Shard::poll`].
#[derive(Debug)]
pub enum Polled {
    /// A claimed task.
    Task(AssignedTask),
    /// A query that comes without a workflow task.
    Query(QueryTask),
}

/// The result of a poll for any kind of task.
#[derive(Debug)]
pub(crate) enum Found {
    /// A claimed task.
    Task(AssignedTask),
    Direct(DirectTask),
}

/// A registered poll. If its call is dropped, its task or query goes back.
struct Registered<'a> {
    core: &'a Core,
    queue: QueueKey,
    poll: PollId,
    answer: oneshot::Receiver<Found>,
}

impl Shard {
    /// Waits for a task or a query. Returns `None` at the deadline or when the node stops.
    ///
    /// # Errors
    /// [`Unavailable::NotLeader`] when this node does not lead (any more).
    pub async fn poll(&self, poll: Poll, deadline: Instant) -> Result<Option<Polled>, Unavailable> {
        Ok(match self.find_task(poll, false, deadline).await? {
            Some(Found::Task(task)) => Some(Polled::Task(task)),
            Some(Found::Direct(DirectTask::Query(query, _))) => Some(Polled::Query(query)),
            // Only the API can hand out a Nexus task. This one times out, and is offered again.
            Some(Found::Direct(DirectTask::Nexus(_))) | None => None,
        })
    }

    /// As [`Shard::poll`], also for Nexus tasks.
    pub(crate) async fn find_task(
        &self,
        poll: Poll,
        has_deployment_options: bool,
        deadline: Instant,
    ) -> Result<Option<Found>, Unavailable> {
        self.core.poll(poll, has_deployment_options, deadline).await
    }
}

impl Core {
    pub(super) async fn poll(
        &self,
        poll: Poll,
        has_deployment_options: bool,
        deadline: Instant,
    ) -> Result<Option<Found>, Unavailable> {
        self.wait_for_office().await?;
        if self.ending.is_cancelled() {
            return Ok(None);
        }
        let visit = Visit {
            at: self.time.clock().wall(),
            has_deployment_options,
        };
        let answer = self.as_leader(|office| {
            let answer = office.matching.register(&poll, deadline, visit)?;
            match poll.queue.kind {
                TaskKind::Workflow | TaskKind::Activity => self.request_claims(office, &poll.queue),
                TaskKind::Nexus => office.calls.polled(&poll.queue),
            }
            Ok::<_, Unavailable>(answer)
        });
        let mut registered = Registered {
            core: self,
            queue: poll.queue,
            poll: poll.id,
            answer: answer.ok_or(Unavailable::NotLeader)??,
        };
        let polled = registered.wait(deadline).await?;
        let counter = if polled.is_some() {
            &self.telemetry.polls_answered
        } else {
            &self.telemetry.polls_empty
        };
        counter.add(1);
        self.count_poll(registered.queue.clone(), poll.sticky, polled.as_ref());
        Ok(polled)
    }
}

impl Registered<'_> {
    async fn wait(&mut self, deadline: Instant) -> Result<Option<Found>, Unavailable> {
        tokio::select! {
            biased;
            // The sender is gone when this node has left its office.
            polled = &mut self.answer => return polled.map(Some).map_err(|_| Unavailable::NotLeader),
            () = sleep_until(deadline) => {}
            () = self.core.ending.cancelled() => {}
        }
        if self.leave_line() {
            return Ok(None);
        }
        // A proposal holds this poll, so its result is known soon.
        match timeout(HELD_GRACE, &mut self.answer).await {
            Ok(Ok(polled)) => Ok(Some(polled)),
            Ok(Err(_)) | Err(_) => Ok(None),
        }
    }

    /// Takes the poll out of its line. Returns false when the poll is held or already answered.
    fn leave_line(&self) -> bool {
        let left = |office: &Office| office.matching.leave(&self.queue, self.poll);
        self.core.as_leader(left) == Some(true)
    }
}

impl Drop for Registered<'_> {
    fn drop(&mut self) {
        // Closed first, so that a later send fails and the sender keeps the task.
        self.answer.close();
        self.leave_line();
        match self.answer.try_recv() {
            // Each node returns the tasks of its own polls.
            Ok(Found::Task(task)) if self.poll.boot == self.core.boot => {
                self.core
                    .return_task(token(&task).clone(), "its call was dropped");
            }
            Ok(Found::Direct(task)) => {
                // Without an office the task has ended as well.
                self.core
                    .as_leader(|office| office.matching.return_direct(&self.queue, task));
            }
            Ok(Found::Task(_)) | Err(_) => {}
        }
    }
}
