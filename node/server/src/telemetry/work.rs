//! The metrics of task queues and workflows, under Temporal's names. Only the leader counts them.

use super::Page;
use super::catalog::{counters, histograms};
use super::labels::{Admitted, OMITTED};
use prometheus::{Histogram, HistogramVec, IntCounter, IntCounterVec};
use std::time::Duration;
use steadfast_engine::id::{QueueKey, TaskKind};
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus as Status;

/// Temporal's word for all sticky queues. Each worker has its own.
const STICKY: &str = "__sticky__";
const ENDS: [(Status, &str); 6] = [
    (Status::Completed, "workflow_success"),
    (Status::Failed, "workflow_failed"),
    (Status::TimedOut, "workflow_timeout"),
    (Status::Terminated, "workflow_terminate"),
    (Status::Canceled, "workflow_cancel"),
    (Status::ContinuedAsNew, "workflow_continued_as_new"),
];

#[derive(Debug)]
pub(crate) struct Work {
    queues: Admitted<QueueKey, OfQueue>,
    answered: IntCounterVec,
    empty: IntCounterVec,
    waits: HistogramVec,
    /// Namespace and workflow type.
    types: Admitted<(String, String), ()>,
    ends: [IntCounterVec; ENDS.len()],
}

#[derive(Debug, Clone)]
struct OfQueue {
    answered: IntCounter,
    empty: IntCounter,
    waits: Histogram,
}

impl Default for Work {
    fn default() -> Self {
        Self {
            queues: Admitted::default(),
            answered: counters("poll_success"),
            empty: counters("poll_timeouts"),
            waits: histograms("task_schedule_to_start_latency"),
            types: Admitted::default(),
            ends: ENDS.map(|(_, name)| counters(name)),
        }
    }
}

/// Returns the label of a queue's kind.
pub(crate) fn task_type(kind: TaskKind) -> &'static str {
    match kind {
        TaskKind::Workflow => "Workflow",
        TaskKind::Activity => "Activity",
        TaskKind::Nexus => "Nexus",
    }
}

impl Work {
    /// Counts a poll, with the time that its task has waited if it got one.
    pub(crate) fn polled(
        &self,
        mut queue: QueueKey,
        is_sticky: bool,
        waited: Option<Duration>,
        namespace: impl FnOnce() -> String,
    ) {
        if is_sticky {
            STICKY.clone_into(&mut queue.name);
        }
        let series = |namespace: &str, name: &str| {
            let labels = [namespace, name, task_type(queue.kind)];
            OfQueue {
                answered: self.answered.with_label_values(&labels),
                empty: self.empty.with_label_values(&labels),
                waits: self.waits.with_label_values(&labels),
            }
        };
        let own = self
            .queues
            .admit(&queue, || series(&namespace(), &queue.name));
        let own = own.unwrap_or_else(|| series(OMITTED, OMITTED));
        match waited {
            Some(waited) => {
                own.answered.inc();
                own.waits.observe(waited.as_secs_f64());
            }
            None => own.empty.inc(),
        }
    }

    /// Returns the normal queues that have series.
    pub(crate) fn polled_queues(&self) -> impl Iterator<Item = QueueKey> {
        let queues = self.queues.keys().into_iter();
        queues.filter(|queue| queue.name != STICKY)
    }

    pub(crate) fn closed(&self, namespace: String, workflow_type: &str, status: i32) {
        let key = (namespace, workflow_type.to_owned());
        let labels = match self.types.admit(&key, || ()) {
            Some(()) => [&key.0, "CompletionStats", workflow_type],
            None => [OMITTED, "CompletionStats", OMITTED],
        };
        for ((end, _), counter) in ENDS.iter().zip(&self.ends) {
            // Also adds 0, so that a rate sees the first end of each kind.
            let is_this = i32::from(*end) == status;
            counter.with_label_values(&labels).inc_by(is_this.into());
        }
    }

    pub(super) fn render(&self, page: &mut Page) {
        page.collect(&[&self.answered, &self.empty, &self.waits]);
        self.ends.iter().for_each(|ends| page.collect(&[ends]));
    }
}

#[cfg(test)]
mod tests {
    use super::super::labels::LABELS_MAX;
    use super::*;
    use steadfast_engine::id::NamespaceNumber;

    #[test]
    fn queues_and_types_beyond_the_limit_are_counted_together() {
        let work = Work::default();
        for number in 0..LABELS_MAX + 2 {
            let queue = QueueKey {
                namespace: NamespaceNumber(1),
                kind: TaskKind::Activity,
                name: number.to_string(),
            };
            work.polled(queue, false, None, || "n".to_owned());
            work.closed("n".to_owned(), &number.to_string(), Status::Failed.into());
        }
        let mut page = Page::default();
        work.render(&mut page);
        let page = page.done();
        for name in ["\npoll_timeouts{", "\nworkflow_failed{"] {
            assert_eq!(page.matches(name).count(), LABELS_MAX + 1);
        }
        assert!(page.contains(r#"taskqueue="__omitted__",task_type="Activity"} 2"#));
        assert!(page.contains(r#"workflowType="__omitted__"} 2"#));
    }
}
