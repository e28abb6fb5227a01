//! Workers' polls, on the leader.

use super::matching::Visit;
use super::queries::QueryTask;
use super::{DirectTask, Leader, claim};
use crate::shard::{Poll, Shard, Unavailable, time_in_queue, token};
use std::time::Duration;
use steadfast_engine::effect::AssignedTask;
use steadfast_engine::id::{PollId, QueueKey, TaskKind};
use steadfast_engine::read::queue::list_backlog;
use steadfast_engine::routing::poller_version;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until, timeout};

/// How long a poll waits beyond its deadline for the outcome of a proposal that holds it.
const HELD_GRACE: Duration = Duration::from_millis(500);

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
    shard: &'a Shard,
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
        let core = &self.core;
        core.wait_for_office().await?;
        if self.polls_end().is_cancelled() {
            return Ok(None);
        }
        if self.leads_held_cluster() {
            return Err(Unavailable::Held);
        }
        // The result would be refused. The task would run in vain, and its retries would slow down.
        if core.is_disk_full() {
            return Err(Unavailable::DiskLow);
        }
        let visit = Visit {
            at: core.time.clock().wall(),
            has_deployment_options,
        };
        let answer = core.with_office(|office| {
            let leader = Leader::of(office);
            let answer = match leader.matching.register(&poll, deadline, visit) {
                Err(_) if self.has_task(leader, &poll) => {
                    leader.matching.register_for_task(&poll, deadline, visit)?
                }
                registered => registered?,
            };
            match poll.queue.kind {
                TaskKind::Workflow | TaskKind::Activity => claim::request(office, &poll.queue),
                TaskKind::Nexus => leader.calls.polled(&poll.queue),
            }
            Ok::<_, Unavailable>(answer)
        });
        let mut registered = Registered {
            shard: self,
            queue: poll.queue,
            poll: poll.id,
            answer: answer.ok_or(Unavailable::NotLeader)??,
        };
        let polled = registered.wait(deadline).await?;
        let counter = if polled.is_some() {
            &core.telemetry.polls_answered
        } else {
            &core.telemetry.polls_empty
        };
        counter.add(1);
        let waited = polled.as_ref().map(|polled| match polled {
            Found::Task(task) => time_in_queue(task),
            Found::Direct(_) => Duration::ZERO,
        });
        core.count_poll(registered.queue.clone(), poll.sticky, waited);
        Ok(polled)
    }

    fn has_task(&self, leader: &Leader, poll: &Poll) -> bool {
        let version = poller_version(&poll.worker);
        let backlog = list_backlog(&self.view(), poll.queue.list(version.as_ref()), 1);
        backlog.is_ok_and(|backlog| backlog.count > 0) || leader.matching.has_direct(&poll.queue)
    }
}

impl Registered<'_> {
    async fn wait(&mut self, deadline: Instant) -> Result<Option<Found>, Unavailable> {
        tokio::select! {
            biased;
            // The sender is gone when this node has left its office.
            polled = &mut self.answer => return polled.map(Some).map_err(|_| Unavailable::NotLeader),
            () = sleep_until(deadline) => {}
            () = self.shard.polls_end().cancelled() => {}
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
        let left = |leader: &Leader| leader.matching.leave(&self.queue, self.poll);
        self.shard.as_leader(left) == Some(true)
    }
}

impl Drop for Registered<'_> {
    fn drop(&mut self) {
        // Closed first, so that a later send fails and the sender keeps the task.
        self.answer.close();
        self.leave_line();
        match self.answer.try_recv() {
            // Each node returns the tasks of its own polls.
            Ok(Found::Task(task)) if self.shard.core.is_own(self.poll) => {
                self.shard
                    .core
                    .return_task(token(&task).clone(), "its call was dropped");
            }
            Ok(Found::Direct(task)) => {
                // Without an office the task has ended as well.
                self.shard
                    .as_leader(|leader| leader.matching.return_direct(&self.queue, task));
            }
            Ok(Found::Task(_)) | Err(_) => {}
        }
    }
}
