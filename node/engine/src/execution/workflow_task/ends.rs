//! How a workflow task ends: completed, failed, timed out, or put back.

use super::super::Execution;
use super::table;
use crate::event::Attributes;
use crate::id::WorkerVersion;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{DueKind, StickyQueue, WorkflowTask, WorkflowTaskKind, WorkflowTaskPhase};
use crate::time::Span;
use steadfast_proto::temporal::enums::v1::{TimeoutType, WorkflowTaskFailedCause};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::history::v1::{
    WorkflowTaskFailedEventAttributes, WorkflowTaskTimedOutEventAttributes,
};

/// Identity in events that the server writes on its own.
pub(crate) const HISTORY_SERVICE: &str = "history-service";

/// Why a workflow task failed.
#[derive(Debug, Clone, Default)]
pub struct TaskFailure {
    /// `WorkflowTaskFailedCause`; unknown numbers pass through.
    pub cause: i32,
    pub failure: Option<Failure>,
    /// Identity of the worker or service that reports the failure.
    pub identity: String,
    pub binary_checksum: String,
}

impl Execution<'_, '_> {
    /// Ends the started task as completed, and writes the events of a transient or speculative task.
    /// The caller adds the completed event, with the data that the worker sent.
    pub(crate) fn end_completed_task(&mut self, identity: &str) -> Option<WorkflowTask> {
        let mut task = self.end_task()?;
        let row = match task.kind {
            WorkflowTaskKind::Normal => &table::COMPLETED,
            WorkflowTaskKind::Transient => &table::COMPLETED_TRANSIENT,
            WorkflowTaskKind::Speculative => &table::COMPLETED_SPECULATIVE,
        };
        self.set.record_transition(row, task.state_name());
        if task.kind != WorkflowTaskKind::Normal {
            // Temporal does not show who has a retried task, so its import does not know.
            if task.identity.is_empty()
                && matches!(task.phase, WorkflowTaskPhase::Started { claim, .. } if claim >= crate::import::foreign_claim(1))
            {
                identity.clone_into(&mut task.identity);
            }
            self.write_virtual_events(&mut task);
        }
        self.run.last_completed_started_event_id = task.started_event_id;
        self.run.workflow_task_attempt = 1;
        self.run.close_attempted = false;
        self.clear_problems();
        Some(task)
    }

    /// Fails the started task. Only the first failure of a series writes an event. A run with a sticky
    /// queue leaves it and retries as a first attempt; otherwise the next task is transient.
    pub(crate) fn fail_workflow_task(&mut self, failure: TaskFailure) {
        let Some(mut task) = self.end_task() else {
            return;
        };
        let row = match task.kind {
            WorkflowTaskKind::Normal => &table::FAILED,
            WorkflowTaskKind::Transient => &table::FAILED_TRANSIENT,
            WorkflowTaskKind::Speculative => &table::FAILED_SPECULATIVE,
        };
        self.set.record_transition(row, task.state_name());
        self.write_speculative_events(&mut task, &failure.identity);
        let cause = WorkflowTaskFailedCause::try_from(failure.cause).unwrap_or_default();
        self.count_failed_task();
        self.note_problem(task.attempt, "WorkflowTaskFailed", &format!("{cause:?}"));
        if task.kind == WorkflowTaskKind::Normal {
            #[expect(deprecated, reason = "Temporal still writes the checksum")]
            self.add_event(Attributes::WorkflowTaskFailedEventAttributes(
                WorkflowTaskFailedEventAttributes {
                    scheduled_event_id: task.scheduled_event_id,
                    started_event_id: task.started_event_id,
                    cause: failure.cause,
                    failure: failure.failure,
                    identity: failure.identity,
                    binary_checksum: failure.binary_checksum,
                    ..WorkflowTaskFailedEventAttributes::default()
                },
            ));
        }
        self.count_attempt(&task);
    }

    /// Fails a task that no worker has yet, because the workflow is paused.
    pub(in crate::execution) fn fail_waiting_task_for_pause(&mut self) {
        if self.has_started_workflow_task() {
            return;
        }
        self.make_speculative_ordinary();
        let Some(task) = self.end_task() else {
            return;
        };
        self.set
            .record_transition(&table::FAILED_BY_PAUSE, task.state_name());
        if task.kind == WorkflowTaskKind::Normal {
            let cause = WorkflowTaskFailedCause::WorkflowPauseRequestedBeforeTaskStarted;
            self.add_event(Attributes::WorkflowTaskFailedEventAttributes(
                WorkflowTaskFailedEventAttributes {
                    scheduled_event_id: task.scheduled_event_id,
                    cause: cause.into(),
                    identity: HISTORY_SERVICE.to_owned(),
                    ..WorkflowTaskFailedEventAttributes::default()
                },
            ));
        }
        self.run.sticky = None;
        self.run.workflow_task_attempt = 1;
    }

    /// Times out a task that is started or waits in its queue.
    pub(crate) fn time_out_workflow_task(&mut self, timeout: TimeoutType) {
        let Some(mut task) = self.end_task() else {
            return;
        };
        let untaken = timeout == TimeoutType::ScheduleToStart;
        let row = match task.kind {
            WorkflowTaskKind::Speculative if untaken => &table::UNTAKEN_SPECULATIVE,
            WorkflowTaskKind::Speculative => &table::TIMED_OUT_SPECULATIVE,
            WorkflowTaskKind::Normal | WorkflowTaskKind::Transient if untaken => {
                &table::TIMED_OUT_STICKY
            }
            WorkflowTaskKind::Normal => &table::TIMED_OUT,
            WorkflowTaskKind::Transient => &table::TIMED_OUT_TRANSIENT,
        };
        self.set.record_transition(row, task.state_name());
        self.write_speculative_events(&mut task, "");
        if !untaken {
            self.count_failed_task();
        }
        self.note_problem(
            task.attempt,
            "WorkflowTaskTimedOut",
            &format!("{timeout:?}"),
        );
        if task.kind == WorkflowTaskKind::Normal {
            self.add_event(Attributes::WorkflowTaskTimedOutEventAttributes(
                WorkflowTaskTimedOutEventAttributes {
                    scheduled_event_id: task.scheduled_event_id,
                    started_event_id: task.started_event_id,
                    timeout_type: timeout.into(),
                },
            ));
        }
        if untaken {
            self.run.sticky = None;
        } else {
            self.count_attempt(&task);
        }
    }

    fn count_attempt(&mut self, task: &WorkflowTask) {
        if self.set.follows(Rule::ClosingEndsWithTask) {
            self.run.close_attempted = false;
        }
        let was_sticky = self.run.sticky.take().is_some();
        self.run.workflow_task_attempt = if was_sticky {
            1
        } else {
            task.attempt.saturating_add(1)
        };
    }

    /// Removes the task with its due times and its queue entry.
    pub(crate) fn end_task(&mut self) -> Option<WorkflowTask> {
        let task = self.run.workflow_task.take()?;
        self.dispatch = false;
        self.task_ended = true;
        match task.phase {
            WorkflowTaskPhase::Scheduled { task: sequence } => {
                if sequence != 0 {
                    self.remove_from_queue(&task.queue, sequence);
                }
                if !task.schedule_to_start.is_zero() {
                    let at = task.scheduled_at.after(task.schedule_to_start);
                    let kind = DueKind::WorkflowTaskScheduleToStart { task: task.number };
                    self.remove_due(at, &kind);
                }
            }
            WorkflowTaskPhase::Started { at, .. } => {
                if task.returned != 0 {
                    self.remove_from_queue(&task.queue, task.returned);
                }
                let kind = DueKind::WorkflowTaskStartToClose { task: task.number };
                self.remove_due(at.after(task.timeout), &kind);
            }
        }
        Some(task)
    }

    /// Moves a waiting task from its sticky queue to the normal queue, without an event. Returns false
    /// when there is no such task.
    pub(crate) fn move_to_normal_queue(&mut self) -> Result<bool, Fault> {
        let Some(task) = self.run.workflow_task.as_mut().filter(|task| task.sticky) else {
            return Ok(false);
        };
        let sequence = std::mem::take(match &mut task.phase {
            WorkflowTaskPhase::Scheduled { task } => task,
            WorkflowTaskPhase::Started { .. } => &mut task.returned,
        });
        if sequence == 0 {
            return Ok(false);
        }
        self.set.record_transition(&table::MOVED, task.state_name());
        self.leaves_no_trace |= task.kind == WorkflowTaskKind::Speculative;
        let queue = task.queue.clone();
        self.remove_from_queue(&queue, sequence);
        self.leave_sticky_queue();
        self.dispatch = true;
        Ok(true)
    }

    /// Makes a task of a sticky queue one of the normal queue. The task must be in no queue.
    pub(in crate::execution) fn leave_sticky_queue(&mut self) {
        let Some(mut task) = self.run.workflow_task.take_if(|task| task.sticky) else {
            return;
        };
        // A speculative task needs a time-out in every queue, so its time-out stays.
        if !task.schedule_to_start.is_zero() && task.kind != WorkflowTaskKind::Speculative {
            let at = task.scheduled_at.after(task.schedule_to_start);
            let kind = DueKind::WorkflowTaskScheduleToStart { task: task.number };
            self.remove_due(at, &kind);
            task.schedule_to_start = Span::ZERO;
        }
        task.queue.clone_from(&self.run.task_queue);
        task.sticky = false;
        self.run.workflow_task = Some(task);
    }

    /// Offers a started task unchanged to the next poller of its queue, because its poller left before
    /// the reply was written. Late answers under the old claim are refused. Returns false when the
    /// claim is not the current one.
    pub(crate) fn return_workflow_task(&mut self, of_claim: u64) -> bool {
        let next_claim = self.run.next_claim;
        let Some(task) = self.run.workflow_task.as_mut() else {
            return false;
        };
        let WorkflowTaskPhase::Started { claim, .. } = &mut task.phase else {
            return false;
        };
        if *claim != of_claim || task.returned != 0 {
            return false;
        }
        *claim = next_claim;
        self.set
            .record_transition(&table::PUT_BACK, task.state_name());
        self.leaves_no_trace |= task.kind == WorkflowTaskKind::Speculative;
        self.run.next_claim += 1;
        self.dispatch = true;
        true
    }

    /// Whether the task is started under this claim.
    pub(crate) fn is_started_by(&self, claim: u64) -> bool {
        self.run.workflow_task.as_ref().is_some_and(|task| {
            matches!(task.phase, WorkflowTaskPhase::Started { claim: own, .. } if own == claim)
        })
    }

    /// Sets or clears the worker's sticky queue.
    pub(crate) fn set_sticky(&mut self, sticky: Option<StickyQueue>) {
        self.run.sticky = sticky;
    }

    /// Stores the version of the worker that completed a task.
    pub(crate) fn set_worker_version(&mut self, version: WorkerVersion) {
        self.run.worker_version = Some(version);
    }

    /// Ends the workflow task, if any, because the run is closed from outside. A started task fails
    /// with FORCE_CLOSE_COMMAND. Then the buffered events are written.
    pub(crate) fn end_task_for_close(&mut self) -> Result<(), Fault> {
        if self.has_started_workflow_task() {
            self.fail_workflow_task(TaskFailure {
                cause: WorkflowTaskFailedCause::ForceCloseCommand.into(),
                identity: HISTORY_SERVICE.to_owned(),
                ..TaskFailure::default()
            });
        }
        self.run.dropped_task = self.end_task();
        if let Some(task) = &self.run.dropped_task {
            self.set
                .record_transition(&table::DROPPED, task.state_name());
        }
        self.flush_buffered()
    }
}
