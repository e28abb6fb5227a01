//! Lists the task queues of a namespace.
//!
//! The list has two parts. The first has the queues of the state that no worker polls, and the
//! second has the queues that the leader's matching knows pollers of. A queue does not change its
//! part when tasks come and go, so paging reaches each queue while its workers stay.

mod backlog;

use super::page::Entries;
use super::token::{self, TaskQueuesToken};
use super::{Api, RequiredState, status};
use crate::leader::matching::{Matching, RecentPollers};
use crate::readers::{Lane, ReadError};
use crate::shard::{Shard, Unavailable, View};
use backlog::{Backlog, SEEK_STEPS};
use prost::Message;
use std::time::Duration;
use steadfast_engine::budget::{Budget, SLICE_STEPS};
use steadfast_engine::id::{NamespaceNumber, QueueKey, TaskKind};
use steadfast_engine::tables::keys::{
    namespace_queues_prefix, prefix_end, queue_of_key, queue_prefix,
};
use steadfast_engine::{Fault, Tables, Timestamp};
use steadfast_proto::internal::admin::v1 as wire;
use tonic::{Request, Status};

const PAGE_SIZE_DEFAULT: usize = 100;
const PAGE_SIZE_MAX: usize = 1_000;
/// A page ends after the queue that exceeds this work, which takes about a quarter of a second.
const PAGE_STEPS: u64 = 50 * SLICE_STEPS;
/// Limits the pollers that the list names for each queue.
const POLLERS_MAX: usize = 10;

pub(super) async fn list_task_queues(
    api: &Api,
    request: Request<wire::ListTaskQueuesRequest>,
) -> Result<wire::ListTaskQueuesResponse, Status> {
    let request = request.into_inner();
    let namespace = api.namespace(&request.namespace, RequiredState::Open);
    let namespace = namespace.await?.number;
    let visited = token::read_task_queues(&request.page_token)?;
    let size = match usize::try_from(request.page_size) {
        Ok(0) => PAGE_SIZE_DEFAULT,
        size => size.unwrap_or(usize::MAX).min(PAGE_SIZE_MAX),
    };
    let walk = Walk {
        view: api.read().await?,
        shard: api.shard.clone(),
        now: api.shard.known_time(),
        namespace,
        name_prefix: request.name_prefix,
        visited,
        current: None,
        entries: Entries::new(size),
        steps: 0,
        is_at_end: false,
    };
    let polls_known = walk.matching(Matching::age);
    let polls_known = polls_known.map_err(status::convert_unavailable)?;
    let readers = api.shard.readers();
    let walk = readers.run(Lane::Short, walk, Walk::advance).await?;
    let mut task_queues = walk.entries.taken;
    task_queues.sort_by_cached_key(|it| (it.poller_count > 0, it.backlog == 0, it.name.clone()));
    let next = walk.visited.filter(|_| !walk.is_at_end);
    Ok(wire::ListTaskQueuesResponse {
        task_queues,
        next_page_token: next.as_ref().map(token::task_queues).unwrap_or_default(),
        polls_known_ms: millis(polls_known),
    })
}

/// The work on one page.
struct Walk {
    shard: Shard,
    view: View,
    now: Timestamp,
    namespace: NamespaceNumber,
    name_prefix: String,
    /// The last queue that was listed or left out.
    visited: Option<TaskQueuesToken>,
    /// The queue whose tasks are being counted.
    current: Option<(Backlog, RecentPollers)>,
    entries: Entries<wire::TaskQueueSummary>,
    steps: u64,
    is_at_end: bool,
}

impl Walk {
    /// Does a small piece of the work. Returns whether the page is complete.
    fn advance(&mut self, budget: &Budget) -> Result<bool, ReadError> {
        let before = budget.used();
        match self.current.take() {
            None => self.visit_next(budget)?,
            Some((backlog, pollers)) => self.count(backlog, pollers, budget)?,
        }
        self.steps += budget.used() - before;
        let is_spent = self.steps >= PAGE_STEPS && self.current.is_none();
        Ok(self.is_at_end || self.entries.has_more || is_spent)
    }

    /// Finds the next queue, and begins to count its tasks if it belongs into the list here.
    fn visit_next(&mut self, budget: &Budget) -> Result<(), ReadError> {
        budget.spend(SEEK_STEPS);
        let Some((queue, is_second_part)) = self.next_queue()? else {
            self.is_at_end = true;
            return Ok(());
        };
        if queue.name.starts_with(&self.name_prefix) {
            let pollers = self.matching(|it| it.recent_pollers(&queue, POLLERS_MAX))?;
            budget.spend(pollers.count as u64);
            if (pollers.count > 0) == is_second_part {
                self.current = Some((Backlog::new(queue), pollers));
                return Ok(());
            }
        }
        self.pass(queue, is_second_part);
        Ok(())
    }

    /// Returns the queue after the visited one, and whether it was found in the second part.
    fn next_queue(&self) -> Result<Option<(QueueKey, bool)>, ReadError> {
        let visited = self.visited.as_ref();
        let mut after = visited.map(|it| QueueKey::new(self.namespace, it.kind, &it.name));
        if !visited.is_some_and(|it| it.is_second_part)
            && let Some(queue) = self.next_with_tasks(after.take())?
        {
            return Ok(Some((queue, false)));
        }
        // No queue has an empty name.
        let after = after.unwrap_or_else(|| QueueKey::new(self.namespace, TaskKind::Workflow, ""));
        let next = self.matching(|matching| matching.queue_after(&after))?;
        Ok(next.map(|queue| (queue, true)))
    }

    /// Jumps over the tasks of a queue to those of the next.
    fn next_with_tasks(&self, after: Option<QueueKey>) -> Result<Option<QueueKey>, Fault> {
        let all = namespace_queues_prefix(self.namespace);
        let from = after.map_or_else(|| all.clone(), |queue| prefix_end(&queue_prefix(&queue)));
        let first = self.view.keys(&from, &prefix_end(&all), 1, false)?.pop();
        Ok(first.and_then(|key| Some(queue_of_key(&key)?.0)))
    }

    /// Counts some tasks of the current queue, and lists the queue after the last ones.
    fn count(
        &mut self,
        mut backlog: Backlog,
        pollers: RecentPollers,
        budget: &Budget,
    ) -> Result<(), Fault> {
        if !backlog.advance(&self.view, budget)? {
            self.current = Some((backlog, pollers));
            return Ok(());
        }
        let is_polled = pollers.count > 0;
        if is_polled || backlog.count > 0 || backlog.is_lower_bound {
            let summary = summary(&backlog, pollers, self.now);
            let bytes = summary.encoded_len();
            if !self.entries.add(summary, bytes) {
                return Ok(());
            }
        }
        self.pass(backlog.queue, is_polled);
        Ok(())
    }

    fn pass(&mut self, queue: QueueKey, is_second_part: bool) {
        self.visited = Some(TaskQueuesToken {
            is_second_part,
            kind: queue.kind,
            name: queue.name,
        });
    }

    fn matching<R>(&self, step: impl FnOnce(&Matching) -> R) -> Result<R, Unavailable> {
        let done = self.shard.as_leader(|leader| step(&leader.matching));
        done.ok_or(Unavailable::NotLeader)
    }
}

fn summary(backlog: &Backlog, pollers: RecentPollers, now: Timestamp) -> wire::TaskQueueSummary {
    let kind = match backlog.queue.kind {
        TaskKind::Workflow => "workflow",
        TaskKind::Activity => "activity",
        TaskKind::Nexus => "nexus",
    };
    let waited = backlog.oldest.map_or(0, |oldest| now.since(oldest).0);
    let poller = |(age, identity)| wire::TaskQueuePoller {
        identity,
        last_poll_age_ms: millis(age),
    };
    wire::TaskQueueSummary {
        name: backlog.queue.name.clone(),
        kind: kind.to_owned(),
        backlog: backlog.count,
        oldest_task_age_ms: millis(Duration::from_nanos(waited.try_into().unwrap_or(0))),
        poller_count: u32::try_from(pollers.count).unwrap_or(u32::MAX),
        pollers: pollers.latest.into_iter().map(poller).collect(),
        backlog_is_lower_bound: backlog.is_lower_bound,
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
