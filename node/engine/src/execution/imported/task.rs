//! The pending workflow task of an imported run, and the run's own due times.

use super::Original;
use crate::event::Attributes;
use crate::execution::Execution;
use crate::execution::reset::replay::Pending;
use crate::import::{foreign_claim, invalid, time};
use crate::pending::{self, Needed};
use crate::reply::Stop;
use crate::tables::{DueKind, Key, WorkflowTask, WorkflowTaskKind, WorkflowTaskPhase};
use crate::time::{Span, Timestamp};
use steadfast_proto::temporal::enums::v1::PendingWorkflowTaskState;
use steadfast_proto::temporal::workflow::v1::PendingWorkflowTaskInfo;

impl Execution<'_, '_> {
    pub(super) fn take_workflow_task(
        &mut self,
        original: &Original<'_>,
        pending: &Pending,
    ) -> Result<(), Stop> {
        let shown = original
            .described
            .and_then(|it| it.pending_workflow_task.as_ref());
        // A first attempt without events is speculative. The caller of its update asks again.
        let task = match (pending.task, shown) {
            (Some(_), _) => Some(self.written_task(original, shown)),
            (None, Some(shown)) if shown.attempt > 1 || !self.is_open() => {
                Some(self.retried_task(original, shown))
            }
            (None, Some(_) | None) => None,
        };
        let is_started = task.as_ref().is_some_and(|task| task.started_event_id != 0);
        if self.has_buffered_events() && !is_started {
            return Err(invalid(
                "buffered event 1: it waits although no workflow task has started",
            ));
        }
        self.run.first_task_pending = false;
        if !self.is_open() {
            self.run.dropped_task = task.filter(|_| shown.is_some());
            return Ok(());
        }
        match task.filter(|_| is_started || !self.run.is_paused()) {
            Some(task) => {
                self.run.workflow_task_attempt = task.attempt;
                // Only the first failure of a series has an event.
                self.run.added.failed_tasks = (original
                    .outline
                    .failed_tasks
                    .saturating_add((task.attempt - 2).max(0)))
                .max(task.attempt - 1);
                if !is_started {
                    self.add_due(
                        task.scheduled_at.min(self.set.now),
                        DueKind::Repair { from: Key::new() },
                    );
                }
                self.run.next_workflow_task += 1;
                self.run.workflow_task = Some(task);
            }
            // The source was about to schedule a task. This does it without an event before the release.
            None => {
                let outline = original.outline;
                self.run.first_task_pending =
                    !outline.has_had_task || outline.needs_task && !self.run.is_paused();
            }
        }
        if self.run.workflow_task.is_none() && !self.run.first_task_pending && !self.run.is_paused()
        {
            // No task will carry these updates.
            self.replay_rejections(|_| true)?;
        }
        for needed in pending::needed_by_run(&self.run) {
            if let Needed::Due(at, kind) = needed {
                self.add_due(at, kind);
            }
        }
        Ok(())
    }

    /// The sticky queues of the source have no workers here, so the task waits in the normal queue.
    fn waiting_task(
        &self,
        scheduled_event_id: i64,
        at: Timestamp,
        shown: Option<&PendingWorkflowTaskInfo>,
    ) -> WorkflowTask {
        WorkflowTask {
            number: self.run.next_workflow_task,
            kind: WorkflowTaskKind::Normal,
            phase: WorkflowTaskPhase::Scheduled { task: 0 },
            scheduled_event_id,
            started_event_id: 0,
            attempt: shown.map_or(1, |it| it.attempt.clamp(1, i32::MAX / 2)),
            scheduled_at: at,
            original_scheduled_at: time(shown.and_then(|it| it.original_scheduled_time.as_ref()))
                .unwrap_or(at),
            timeout: Some(self.run.times.task_timeout)
                .filter(|it| !it.is_zero())
                .unwrap_or(crate::execution::DEFAULT_TASK_TIMEOUT),
            schedule_to_start: Span::ZERO,
            queue: self.run.task_queue.clone(),
            sticky: false,
            identity: String::new(),
            poll: None,
            returned: 0,
            suggest_continue_as_new: false,
            history_bytes: self.run.history_bytes,
        }
    }

    fn written_task(
        &self,
        original: &Original<'_>,
        shown: Option<&PendingWorkflowTaskInfo>,
    ) -> WorkflowTask {
        let events = &original.outline.task;
        let at = |index: usize| time(events[index].event_time.as_ref()).unwrap_or_default();
        let scheduled_at = time(shown.and_then(|it| it.scheduled_time.as_ref()));
        let mut task = self.waiting_task(events[0].event_id, scheduled_at.unwrap_or(at(0)), shown);
        if let Some(event) = events.get(1)
            && let Some(Attributes::WorkflowTaskStartedEventAttributes(started)) = &event.attributes
        {
            start(&mut task, event.event_id, at(1), &started.identity);
        }
        task
    }

    fn retried_task(
        &self,
        original: &Original<'_>,
        shown: &PendingWorkflowTaskInfo,
    ) -> WorkflowTask {
        let at = time(shown.scheduled_time.as_ref()).unwrap_or(self.set.now);
        let mut task = self.waiting_task(original.outline.task_ended_event_id + 1, at, Some(shown));
        task.kind = WorkflowTaskKind::Transient;
        if shown.state() == PendingWorkflowTaskState::Started {
            task.scheduled_event_id = self.run.next_event_id;
            let at = time(shown.started_time.as_ref()).unwrap_or(self.set.now);
            start(
                &mut task,
                self.run.next_event_id + 1,
                at,
                &original.given.task_identity,
            );
        }
        task
    }
}

/// The worker can still answer with the token of the source. Otherwise the task times out.
fn start(task: &mut WorkflowTask, event_id: i64, at: Timestamp, identity: &str) {
    let claim = foreign_claim(task.attempt) + task.scheduled_event_id.unsigned_abs();
    task.phase = WorkflowTaskPhase::Started { at, claim };
    task.started_event_id = event_id;
    identity.clone_into(&mut task.identity);
}
