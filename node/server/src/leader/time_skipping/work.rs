//! Finds the tasks that hold the clock. The workers of other SDKs run in other processes, so only the
//! state can tell: each running task has a time-out among the due items.

use super::EXECUTION_TIMEOUT;
use crate::shard::{Shard, View};
use std::collections::BTreeMap;
use std::time::Duration;
use steadfast_engine::id::QueueKey;
use steadfast_engine::outgoing::{self, CallRef};
use steadfast_engine::tables::keys::{activity_key, due_prefix, due_time, prefix_end, run_key};
use steadfast_engine::tables::{ActivityState, Due, DueKind, WorkflowTaskPhase};
use steadfast_engine::{Fault, Record, Tables, Timestamp, resume};
use tokio::task::yield_now;
use tokio::time::Instant;

/// The tasks of a queue that no worker polls hold the clock for this long, because the worker may be
/// starting. If they held it for ever, one forgotten workflow would stop all later tests.
const WORKER_WAIT: Duration = Duration::from_secs(10);
/// Other work may run after this many due items.
const PAGE: usize = 1_000;
/// Limits the calls of one destination that a look reads. The leader makes the first ones first.
const CALLS_MAX: usize = 100;

/// The work of a node on which no workflow task runs, and no task waits for a worker.
#[derive(Debug, Default)]
pub(super) struct Work {
    /// When each running activity began, in order.
    pub(super) activities: Vec<Timestamp>,
    /// When the next item is due, except for the deletion of old runs and for default time-outs.
    pub(super) next_due: Option<Timestamp>,
    /// When the next workflow reaches [`EXECUTION_TIMEOUT`].
    pub(super) next_default_timeout: Option<Timestamp>,
}

/// When the work that waits was first seen.
#[derive(Debug, Default)]
pub(super) struct Queues {
    with_tasks: BTreeMap<QueueKey, Instant>,
    calls: BTreeMap<CallRef, Instant>,
}

impl Queues {
    /// Returns whether a task waits for a worker that may come.
    fn expect_worker(&mut self, shard: &Shard, view: &View) -> Result<bool, Fault> {
        let before = std::mem::take(&mut self.with_tasks);
        let (mut expects, mut after) = (false, None);
        while let Some(queue) = resume::next_queue(view, after.as_ref())? {
            let since = before.get(&queue).copied().unwrap_or_else(Instant::now);
            let polled = shard.as_leader(|it| it.matching.polled_within(&queue, WORKER_WAIT));
            expects |= polled == Some(true) || since.elapsed() < WORKER_WAIT;
            self.with_tasks.insert(queue.clone(), since);
            after = Some(queue);
        }
        Ok(expects)
    }

    /// Returns whether an outgoing call is in flight, or waits for a worker that may come.
    fn expect_handler(&mut self, shard: &Shard, view: &View) -> Result<bool, Fault> {
        let before = std::mem::take(&mut self.calls);
        let mut after = None;
        while let Some(destination) = outgoing::next_destination(view, after)? {
            for ready in outgoing::ready_calls(view, destination, None, CALLS_MAX)? {
                let since = before.get(&ready.call).copied();
                self.calls
                    .insert(ready.call, since.unwrap_or_else(Instant::now));
            }
            after = Some(destination);
        }
        let is_in_flight = shard.as_leader(|it| it.calls.counts().in_flight > 0);
        let is_new = |since: &Instant| since.elapsed() < WORKER_WAIT;
        Ok(is_in_flight == Some(true) || self.calls.values().any(is_new))
    }
}

/// Returns `None` if a workflow task runs, or a task or a call waits for a worker.
pub(super) async fn find(shard: &Shard, queues: &mut Queues) -> Result<Option<Work>, Fault> {
    let view = shard.view();
    let expects_handler = queues.expect_handler(shard, &view)?;
    if queues.expect_worker(shard, &view)? || expects_handler {
        return Ok(None);
    }
    let (mut work, mut from) = (Work::default(), due_prefix());
    let end = prefix_end(&from);
    loop {
        let page = view.scan(&from, &end, PAGE, false)?;
        for (key, record) in &page {
            let Record::Due(due) = &**record else {
                return Err(Fault::Decode("a due item's key holds another".to_owned()));
            };
            if runs_workflow_task(&view, due)? {
                return Ok(None);
            }
            work.activities.extend(activity_start(&view, due)?);
            if work.next_due.is_none()
                && !matches!(due.kind, DueKind::Retention | DueKind::Drainage(_))
            {
                match is_default_timeout(&view, due)? {
                    true => work.next_default_timeout = work.next_default_timeout.or(due_time(key)),
                    false => work.next_due = due_time(key),
                }
            }
        }
        let Some((last, _)) = page.get(PAGE - 1) else {
            work.activities.sort_unstable();
            return Ok(Some(work));
        };
        from = prefix_end(last);
        yield_now().await;
    }
}

fn is_default_timeout(view: &View, due: &Due) -> Result<bool, Fault> {
    if !matches!(due.kind, DueKind::ExecutionTimeout | DueKind::RunTimeout) {
        return Ok(false);
    }
    let run = steadfast_engine::read::run(view, &due.run)?;
    Ok(run.is_some_and(|run| {
        let times = &run.times;
        let is_own = due.kind == DueKind::RunTimeout && times.run_timeout != EXECUTION_TIMEOUT;
        times.execution_timeout == EXECUTION_TIMEOUT && !is_own
    }))
}

/// Returns whether the item is the time-out of a workflow task that a worker still has.
fn runs_workflow_task(view: &View, due: &Due) -> Result<bool, Fault> {
    let DueKind::WorkflowTaskStartToClose { task: number } = due.kind else {
        return Ok(false);
    };
    let run = steadfast_engine::read::run(view, &due.run)?;
    let task = run.as_ref().and_then(|run| run.workflow_task.as_ref());
    Ok(task.is_some_and(|task| {
        task.number == number && matches!(task.phase, WorkflowTaskPhase::Started { .. })
    }))
}

/// Returns when an attempt began, if the item is its time-out and its result is still wanted.
fn activity_start(view: &View, due: &Due) -> Result<Option<Timestamp>, Fault> {
    let DueKind::ActivityStartToClose {
        scheduled_event_id,
        claim,
    } = due.kind
    else {
        return Ok(None);
    };
    let owner = view.get(&run_key(&due.run))?;
    if matches!(owner.as_deref(), Some(Record::Run(run)) if run.close.is_some()) {
        return Ok(None);
    }
    let record = view.get(&activity_key(&due.run, scheduled_event_id))?;
    let Some(Record::Activity(activity)) = record.as_deref() else {
        return Ok(None);
    };
    Ok(match activity.state {
        ActivityState::Started { at } => (activity.claim == claim).then_some(at),
        ActivityState::Queued { .. } | ActivityState::Backoff { .. } | ActivityState::Paused => {
            None
        }
    })
}
