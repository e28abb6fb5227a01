//! Closing a run.

use super::Execution;
use crate::command::timer;
use crate::event::NewEvent;
use crate::reply::Fault;
use crate::retention;
use crate::tables::{CloseState, DueKind, Record, keys};
use crate::time::Timestamp;
use crate::transition::TIMER_PENDING;
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus;

/// Limits the timers that a close removes. Other timers are dropped when they come due.
const TIMERS_MAX: usize = 500;

/// How a run closes.
#[derive(Debug)]
pub struct Closing {
    /// Status of the closed run.
    pub status: WorkflowExecutionStatus,
    pub event: NewEvent,
    /// Run id of the next run of the chain; empty when no run follows.
    pub new_execution_run_id: String,
}

impl Execution<'_, '_> {
    /// Closes the run: writes the closing event, removes tasks and due times, and starts the retention.
    /// The workflow task has ended before, by its completion or by `end_task_for_close`. Pending
    /// activities stay readable; their queue entries and due times are stale.
    pub fn close(&mut self, closing: Closing) -> Result<(), Fault> {
        assert!(self.is_open(), "a run closes once");
        self.end_task();
        self.end_versioning();
        self.leave_place(closing.status)?;
        self.drop_buffered()?;
        self.send_close_messages(&closing.event.attributes, &closing.new_execution_run_id)?;
        if closing.new_execution_run_id.is_empty() && !self.leaves_schedule {
            crate::schedule::report_end(self.set, &self.run);
        }
        let event_id = self.add_event(closing.event);
        let times = self.run.times;
        if times.run_expires_at != Timestamp(0) {
            self.remove_due(times.run_expires_at, &DueKind::RunTimeout);
        }
        if times.execution_expires_at != Timestamp(0) {
            self.remove_due(times.execution_expires_at, &DueKind::ExecutionTimeout);
        }
        if self.run.first_task_pending {
            self.remove_due(times.execution_at, &DueKind::FirstWorkflowTask);
            self.run.first_task_pending = false;
        }
        self.disarm_timers()?;
        self.schedule_callbacks()?;
        self.disarm_nexus_operations()?;
        self.run.sticky = None;
        self.run.status = closing.status.into();
        self.run.close = Some(CloseState {
            at: self.set.now,
            new_execution_run_id: closing.new_execution_run_id,
            event_id,
        });
        retention::begin_workflow(self.set, &mut self.run)?;
        self.closed_here = true;
        Ok(())
    }

    /// Stores the notifications of a run that has closed here. Call it after the last event is written.
    pub(super) fn notify(&mut self) -> Result<(), Fault> {
        let is_last = |close: &CloseState| close.new_execution_run_id.is_empty();
        // `leaves_schedule` says that a reset continues this very chain.
        let ends_chain = self.run.close.as_ref().is_some_and(is_last) && !self.leaves_schedule;
        let rules = &self.limits.features.notifications;
        crate::notification::store(self.set, rules, &self.run, ends_chain)
    }

    fn disarm_timers(&mut self) -> Result<(), Fault> {
        if self.run.pending_timers == 0 {
            return Ok(());
        }
        let prefix = keys::timer_prefix(&self.run.run);
        for (key, record) in self
            .set
            .scan_prefix(&prefix, self.set.slice(TIMERS_MAX), false)?
        {
            let Record::UserTimer(timer) = record.as_ref() else {
                return Err(crate::tables::wrong_record(&record));
            };
            // The timer id can stay empty, because the key of a due item does not contain it.
            let kind = DueKind::UserTimer {
                started_event_id: timer.started_event_id,
                timer_id: String::new(),
            };
            self.remove_due(timer.fire_at, &kind);
            self.set.delete(key);
            self.set
                .record_transition(&timer::table::DROPPED, TIMER_PENDING);
            self.run.pending_timers = self.run.pending_timers.saturating_sub(1);
        }
        Ok(())
    }
}
