//! The metrics of a worker, with the names and labels of Temporal's SDK metrics.
//!
//! They go through the facade of the crate `metrics`. A program sees them when it installs a recorder, for
//! example a Prometheus exporter. Without a recorder they cost next to nothing. Times are in seconds.

use super::slots::Slots;
use metrics::{Label, SharedString, counter, gauge, histogram};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

/// The labels that all metrics of a worker have.
#[derive(Debug, Clone)]
pub(crate) struct Meter {
    namespace: Arc<str>,
    task_queue: Arc<str>,
}

/// The kind of tasks that slots or polls are for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Workflow,
    Sticky,
    Activity,
    LocalActivity,
    Nexus,
}

impl Kind {
    fn worker_type(self) -> &'static str {
        match self {
            Self::Workflow | Self::Sticky => "WorkflowWorker",
            Self::Activity => "ActivityWorker",
            Self::LocalActivity => "LocalActivityWorker",
            Self::Nexus => "NexusWorker",
        }
    }

    fn poller_type(self) -> &'static str {
        match self {
            Self::Workflow => "workflow_task",
            Self::Sticky => "sticky_workflow_task",
            Self::Activity => "activity_task",
            Self::LocalActivity => "local_activity",
            Self::Nexus => "nexus_task",
        }
    }
}

/// How a workflow ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ended {
    Completed,
    Failed,
    Canceled,
    ContinuedAsNew,
}

/// Where an activity runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ActivityKind {
    /// In a worker that got an activity task from the server.
    Task,
    /// In the worker that holds the workflow task.
    Local,
}

impl Meter {
    pub(crate) fn new(namespace: &str, task_queue: &str) -> Self {
        Self {
            namespace: namespace.into(),
            task_queue: task_queue.into(),
        }
    }

    fn labels<const N: usize>(&self, more: [(&'static str, SharedString); N]) -> Vec<Label> {
        let mut labels = vec![
            Label::new("namespace", Arc::clone(&self.namespace)),
            Label::new("task_queue", Arc::clone(&self.task_queue)),
        ];
        let more = more
            .into_iter()
            .map(|(name, value)| Label::new(name, value));
        labels.extend(more);
        labels
    }

    /// Counts the start of a worker.
    pub(crate) fn worker_start(&self) {
        counter!("temporal_worker_start", self.labels([])).increment(1);
    }

    /// Records the number of waiting polls.
    pub(crate) fn num_pollers(&self, kind: Kind, polling: usize) {
        let labels = self.labels([("poller_type", kind.poller_type().into())]);
        gauge!("temporal_num_pollers", labels).set(small(polling));
    }

    /// Records the free and the used slots.
    pub(crate) fn slots(&self, kind: Kind, slots: &Slots) {
        let (available, used) = (slots.available(), slots.used());
        let labels = self.labels([("worker_type", kind.worker_type().into())]);
        gauge!("temporal_worker_task_slots_available", labels.clone()).set(small(available));
        gauge!("temporal_worker_task_slots_used", labels).set(small(used));
    }

    /// Counts a poll that returned.
    pub(crate) fn polled(&self, kind: Kind, empty: bool) {
        let labels = self.labels([("poller_type", kind.poller_type().into())]);
        match (kind, empty) {
            (Kind::Workflow | Kind::Sticky, true) => {
                counter!("temporal_workflow_task_queue_poll_empty", labels).increment(1);
            }
            (Kind::Workflow | Kind::Sticky, false) => {
                counter!("temporal_workflow_task_queue_poll_succeed", labels).increment(1);
            }
            (Kind::Activity, true) => {
                counter!("temporal_activity_poll_no_task", labels).increment(1);
            }
            (Kind::Activity, false) => {
                counter!("temporal_activity_task_received", labels).increment(1);
            }
            (Kind::Nexus, true) => counter!("temporal_nexus_poll_no_task", labels).increment(1),
            (Kind::LocalActivity, _) | (Kind::Nexus, false) => {}
        }
    }

    /// Records how long a Nexus task waited for a worker.
    pub(crate) fn nexus_task_waited(&self, waited: Duration) {
        histogram!(
            "temporal_nexus_task_schedule_to_start_latency",
            self.labels([])
        )
        .record(waited);
    }

    /// Records a Nexus task of this service and operation, and the reason if it failed.
    pub(crate) fn nexus_task_ended(
        &self,
        of: (&str, &str),
        took: Duration,
        failed: Option<String>,
    ) {
        let mut labels = self.labels([
            ("nexus_service", of.0.to_string().into()),
            ("nexus_operation", of.1.to_string().into()),
        ]);
        histogram!("temporal_nexus_task_execution_latency", labels.clone()).record(took);
        if let Some(reason) = failed {
            labels.push(Label::new("failure_reason", reason));
            counter!("temporal_nexus_task_execution_failed", labels).increment(1);
        }
    }

    fn of_workflow(&self, workflow_type: &str) -> Vec<Label> {
        self.labels([("workflow_type", workflow_type.to_string().into())])
    }

    /// Records how long a workflow task waited in its queue.
    pub(crate) fn workflow_task_waited(&self, workflow_type: &str, waited: Duration) {
        histogram!(
            "temporal_workflow_task_schedule_to_start_latency",
            self.of_workflow(workflow_type)
        )
        .record(waited);
    }

    /// Records how long the worker took for a workflow task.
    pub(crate) fn workflow_task_executed(&self, workflow_type: &str, took: Duration) {
        histogram!(
            "temporal_workflow_task_execution_latency",
            self.of_workflow(workflow_type)
        )
        .record(took);
    }

    /// Counts a failed workflow task.
    pub(crate) fn workflow_task_failed(&self, workflow_type: &str, reason: &'static str) {
        let labels = self.labels([
            ("workflow_type", workflow_type.to_string().into()),
            ("failure_reason", reason.into()),
        ]);
        counter!("temporal_workflow_task_execution_failed", labels).increment(1);
    }

    /// Records how long the replay of a whole history took.
    pub(crate) fn replayed(&self, workflow_type: &str, took: Duration) {
        histogram!(
            "temporal_workflow_task_replay_latency",
            self.of_workflow(workflow_type)
        )
        .record(took);
    }

    /// Counts the end of a workflow. `after` is the time since its start, where that is known.
    pub(crate) fn workflow_ended(
        &self,
        workflow_type: &str,
        ended: Ended,
        after: Option<Duration>,
    ) {
        let labels = self.of_workflow(workflow_type);
        if let Some(after) = after {
            histogram!("temporal_workflow_endtoend_latency", labels.clone()).record(after);
        }
        match ended {
            Ended::Completed => counter!("temporal_workflow_completed", labels),
            Ended::Failed => counter!("temporal_workflow_failed", labels),
            Ended::Canceled => counter!("temporal_workflow_canceled", labels),
            Ended::ContinuedAsNew => counter!("temporal_workflow_continue_as_new", labels),
        }
        .increment(1);
    }

    /// Counts whether a run was still in the cache when its task came.
    pub(crate) fn sticky_cache(&self, hit: bool) {
        let labels = self.labels([]);
        match hit {
            true => counter!("temporal_sticky_cache_hit", labels),
            false => counter!("temporal_sticky_cache_miss", labels),
        }
        .increment(1);
    }

    /// Records the number of cached runs.
    pub(crate) fn sticky_cache_size(&self, runs: usize) {
        gauge!("temporal_sticky_cache_size", self.labels([])).set(small(runs));
    }

    fn of_activity(&self, activity_type: &str, workflow_type: &str) -> Vec<Label> {
        self.labels([
            ("activity_type", activity_type.to_string().into()),
            ("workflow_type", workflow_type.to_string().into()),
        ])
    }

    /// Records how long an activity task waited in its queue.
    pub(crate) fn activity_waited(
        &self,
        activity_type: &str,
        workflow_type: &str,
        waited: Duration,
    ) {
        let labels = self.of_activity(activity_type, workflow_type);
        histogram!("temporal_activity_schedule_to_start_latency", labels).record(waited);
    }

    /// Records an attempt of an activity. `outcome` is the time since the activity was requested, or the
    /// reason of the failure.
    pub(crate) fn activity_ended(
        &self,
        place: ActivityKind,
        of: (&str, &str),
        took: Duration,
        outcome: Result<Duration, &'static str>,
    ) {
        let labels = self.of_activity(of.0, of.1);
        match place {
            ActivityKind::Task => {
                histogram!("temporal_activity_execution_latency", labels.clone()).record(took);
            }
            ActivityKind::Local => {
                counter!("temporal_local_activity_total", labels.clone()).increment(1);
                histogram!("temporal_local_activity_execution_latency", labels.clone())
                    .record(took);
            }
        }
        match (place, outcome) {
            (ActivityKind::Task, Ok(whole)) => {
                histogram!("temporal_activity_succeed_endtoend_latency", labels).record(whole);
            }
            (ActivityKind::Local, Ok(whole)) => {
                histogram!("temporal_local_activity_succeed_endtoend_latency", labels)
                    .record(whole);
            }
            (place, Err(reason)) => {
                let mut labels = labels;
                labels.push(Label::new("failure_reason", reason));
                match place {
                    ActivityKind::Task => counter!("temporal_activity_execution_failed", labels),
                    ActivityKind::Local => {
                        counter!("temporal_local_activity_execution_failed", labels)
                    }
                }
                .increment(1);
            }
        }
    }
}

/// Returns the time between two timestamps of the server; `None` when one is missing or the clock ran
/// backwards.
pub(crate) fn between(
    earlier: Option<prost_types::Timestamp>,
    later: Option<prost_types::Timestamp>,
) -> Option<Duration> {
    let earlier = SystemTime::try_from(earlier?).ok()?;
    let later = SystemTime::try_from(later?).ok()?;
    later.duration_since(earlier).ok()
}

/// Converts a count. Numbers of slots and polls are far below what a float holds exactly.
fn small(count: usize) -> f64 {
    f64::from(u32::try_from(count).unwrap_or(u32::MAX))
}
