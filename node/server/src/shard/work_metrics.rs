//! Feeds the metrics of task queues and workflows, on the leader.

use super::{Core, View};
use crate::telemetry::{LABELS_MAX, Page, task_type};
use std::collections::BTreeMap;
use std::time::Duration;
use steadfast_engine::effect::AssignedTask;
use steadfast_engine::id::{NamespaceNumber, QueueKey};
use steadfast_engine::read::{namespace, queue};
use steadfast_engine::tables::Changes;
use steadfast_engine::tables::keys::{prefix_end, queue_of_key, queue_prefix, queues_prefix};
use steadfast_engine::{Fault, Record, Tables, Timestamp};

/// Limits the tasks that one page counts. Each queue gets an equal share.
pub(crate) const COUNTED_TASKS_MAX: usize = 50_000;
/// Limits the count of one queue, as in DescribeTaskQueue.
pub(super) const BACKLOG_MAX: usize = 10_000;

impl Core {
    /// Counts a poll, with the time that its task has waited. An empty poll has none.
    pub(crate) fn count_poll(&self, queue: QueueKey, is_sticky: bool, waited: Option<Duration>) {
        let number = queue.namespace;
        let name = || name_of(&self.view(), number);
        self.telemetry.work.polled(queue, is_sticky, waited, name);
    }

    /// Counts the runs that a mutation of this time has closed.
    pub(super) fn count_closed(&self, changes: &Changes, now: Timestamp) {
        for record in changes.values().flatten() {
            if let Record::Run(run) = &**record
                && run.close.as_ref().is_some_and(|close| close.at >= now)
            {
                let namespace = name_of(&self.view(), run.run.namespace);
                let work = &self.telemetry.work;
                work.closed(namespace, &run.workflow_type, run.status);
            }
        }
    }
}

pub(super) fn render_backlogs(core: &Core, page: &mut Page) {
    let (view, now) = (core.view(), core.time.estimate_now());
    let backlogs = core.in_office().then(|| backlogs(core, &view).ok());
    let rows = backlogs
        .flatten()
        .into_iter()
        .flatten()
        .map(|(queue, backlog)| {
            let kind = task_type(queue.kind).to_owned();
            ([name_of(&view, queue.namespace), queue.name, kind], backlog)
        });
    let rows: Vec<_> = rows.collect();
    let counts = rows
        .iter()
        .map(|(labels, it)| (labels.each_ref(), it.count as f64));
    page.gauges("approximate_backlog_count", counts);
    let age = |backlog: &queue::Backlog| between(backlog.oldest.unwrap_or(now), now).as_secs_f64();
    let ages = rows.iter().map(|(labels, it)| (labels.each_ref(), age(it)));
    page.gauges("approximate_backlog_age_seconds", ages);
}

/// Returns the first queues that have tasks, and those that were polled.
fn backlogs(core: &Core, view: &View) -> Result<BTreeMap<QueueKey, queue::Backlog>, Fault> {
    let (mut from, end) = (queues_prefix(), prefix_end(&queues_prefix()));
    let mut filled = Vec::new();
    while filled.len() < LABELS_MAX
        && let Some(key) = view.keys(&from, &end, 1, false)?.pop()
        && let Some((queue, _)) = queue_of_key(&key)
    {
        from = prefix_end(&queue_prefix(&queue));
        filled.push(queue);
    }
    let polled = core.telemetry.work.polled_queues();
    let mut all: BTreeMap<_, _> = polled.map(|queue| (queue, Default::default())).collect();
    let share = (COUNTED_TASKS_MAX / filled.len().max(1)).min(BACKLOG_MAX);
    for queue in filled {
        let backlog = queue::backlog(view, &queue, share)?;
        all.insert(queue, backlog);
    }
    Ok(all)
}

fn name_of(view: &View, number: NamespaceNumber) -> String {
    let found = namespace::by_number(view, number).ok().flatten();
    found.map(|found| found.name.clone()).unwrap_or_default()
}

pub(crate) fn time_in_queue(task: &AssignedTask) -> Duration {
    match task {
        AssignedTask::Workflow(task) => between(task.scheduled_at, task.started_at),
        AssignedTask::Activity(task) => between(task.attempt_scheduled_at, task.started_at),
    }
}

fn between(from: Timestamp, until: Timestamp) -> Duration {
    Duration::from_nanos(u64::try_from(until.0.saturating_sub(from.0)).unwrap_or(0))
}
