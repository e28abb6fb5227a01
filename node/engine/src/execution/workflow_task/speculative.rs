//! Speculative workflow tasks carry updates to an idle workflow. They write no event until the worker
//! accepts an update or something else changes the run.
//!
//! | event | scheduled | started |
//! |---|---|---|
//! | any other change of the run | Scheduled is written, the task becomes ordinary | the same, and
//! Started is written |
//! | taken by a worker | started, still unwritten | |
//! | not taken for 5 s, or for the sticky time-out | Scheduled and TimedOut are written, an ordinary task follows | |
//! | completed, only rejections | | nothing is written (see `discards_speculative_task`) |
//! | completed otherwise | | Scheduled, Started and Completed are written |
//! | failed or timed out | | Scheduled, Started and Failed or TimedOut are written |
//! | the run is closed | the task is dropped | Scheduled, Started and Failed are written |

use super::super::Execution;
use super::table;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{DueKind, WorkflowTask, WorkflowTaskKind, WorkflowTaskPhase};
use crate::time::Span;
use prost::Name;
use steadfast_proto::temporal::update::v1::Rejection;
use steadfast_proto::temporal::workflowservice::v1::RespondWorkflowTaskCompletedRequest;

/// Time-out of a speculative task that no worker takes (Temporal server 1.32,
/// `tasks.SpeculativeWorkflowTaskScheduleToStartTimeout`).
const SCHEDULE_TO_START: Span = Span::seconds(5);

impl Execution<'_, '_> {
    /// Schedules a speculative task, unless another workflow task is pending.
    pub(crate) fn schedule_speculative_task(&mut self) -> Result<(), Fault> {
        let now = self.set.now;
        self.schedule_task(now, WorkflowTaskKind::Speculative)
    }

    /// Returns the schedule-to-start time-out of a task that goes into the run's queue.
    pub(super) fn schedule_to_start(&self, kind: WorkflowTaskKind) -> Span {
        let sticky = self.run.sticky.as_ref();
        let sticky = sticky.map_or(Span::ZERO, |sticky| sticky.schedule_to_start);
        match kind {
            WorkflowTaskKind::Speculative
                if sticky.is_zero() || !self.set.follows(Rule::StickyTaskRules) =>
            {
                SCHEDULE_TO_START
            }
            WorkflowTaskKind::Speculative
            | WorkflowTaskKind::Normal
            | WorkflowTaskKind::Transient => sticky,
        }
    }

    /// Makes a speculative task an ordinary one, because something else changes the run. The task's
    /// events come before the events of that change.
    pub(in crate::execution) fn make_speculative_ordinary(&mut self) {
        let is_speculative = |task: &mut WorkflowTask| task.kind == WorkflowTaskKind::Speculative;
        let Some(mut task) = self.run.workflow_task.take_if(is_speculative) else {
            return;
        };
        let waits = matches!(task.phase, WorkflowTaskPhase::Scheduled { .. });
        let row = if waits {
            &table::WRITTEN
        } else {
            &table::WRITTEN_STARTED
        };
        self.set.record_transition(row, task.state_name());
        self.write_speculative_events(&mut task, "");
        row.assert_enters(task.state_name());
        if waits {
            let due = DueKind::WorkflowTaskScheduleToStart { task: task.number };
            self.remove_due(task.scheduled_at.after(task.schedule_to_start), &due);
            task.schedule_to_start = if task.sticky {
                self.schedule_to_start(task.kind)
            } else {
                Span::ZERO
            };
            if !task.schedule_to_start.is_zero() {
                self.add_due(task.scheduled_at.after(task.schedule_to_start), due);
            }
        }
        self.run.workflow_task = Some(task);
    }

    /// Writes the events of a speculative task, which the caller has taken out of the run. Does nothing
    /// for other kinds. `identity` is the identity in the started event.
    pub(super) fn write_speculative_events(&mut self, task: &mut WorkflowTask, identity: &str) {
        if task.kind == WorkflowTaskKind::Speculative {
            identity.clone_into(&mut task.identity);
            self.write_virtual_events(task);
        }
    }

    /// Writes the scheduled event, and the started event if the task has started.
    pub(super) fn write_virtual_events(&mut self, task: &mut WorkflowTask) {
        assert!(
            task.scheduled_event_id == self.run.next_event_id,
            "no event gets an id while a task's own events are not written"
        );
        // A workflow task in the history ends the wait for the first workflow task.
        self.end_first_task_wait();
        let events = self.virtual_events(task);
        self.run.next_event_id += i64::try_from(events.len()).unwrap_or(0);
        self.batch.extend(events);
        task.kind = WorkflowTaskKind::Normal;
    }

    /// Returns whether a completion drops the started task without an event. The task must be
    /// speculative, the worker must only reject updates, and it must not need the events that the task
    /// carried.
    pub(crate) fn discards_speculative_task(
        &self,
        request: &RespondWorkflowTaskCompletedRequest,
    ) -> bool {
        let is_speculative = self
            .run
            .workflow_task
            .as_ref()
            .is_some_and(|task| task.kind == WorkflowTaskKind::Speculative);
        if !is_speculative
            || !request.commands.is_empty()
            || request.force_create_new_workflow_task
            || !request.messages.iter().all(is_rejection)
        {
            return false;
        }
        let can_discard_events = request
            .capabilities
            .as_ref()
            .is_some_and(|capabilities| capabilities.discard_speculative_workflow_task_with_events);
        // The worker surely has all events up to the completed event of the last completed task.
        let unseen_events = self.run.next_event_id - (self.run.last_completed_started_event_id + 2);
        let allowed = if can_discard_events {
            self.limits.discarded_events_max
        } else {
            0
        };
        unseen_events <= allowed
    }

    /// Ends a started speculative task without writing an event.
    pub(crate) fn discard_speculative_task(&mut self) {
        let from = self.run.task_state_name();
        self.set.record_transition(&table::DISCARDED, from);
        self.end_task();
        self.run.workflow_task_attempt = 1;
        self.run.close_attempted = false;
        self.run.added.failed_tasks = 0;
        self.leaves_no_trace = true;
    }
}

fn is_rejection(message: &steadfast_proto::temporal::protocol::v1::Message) -> bool {
    message.body.as_ref().is_some_and(|body| {
        body.type_url.rsplit('/').next() == Some(Rejection::full_name().as_str())
    })
}
