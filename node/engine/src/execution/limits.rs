//! Limits that are checked at the end of each change of a run.

use super::{Closing, Execution, HISTORY_SERVICE, TaskFailure};
use crate::event::{Attributes, NewEvent};
use crate::limits::BUFFERED_EVENTS_MAX;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{OverLimit, WorkflowTaskKind};
use steadfast_proto::temporal::enums::v1::{WorkflowExecutionStatus, WorkflowTaskFailedCause};
use steadfast_proto::temporal::history::v1::WorkflowExecutionTerminatedEventAttributes;

impl Execution<'_, '_> {
    /// Fails the started workflow task when the buffer is full, so that the events get their ids.
    pub(super) fn check_buffer_limit(&mut self) -> Result<(), Fault> {
        // An older engine version accepted larger values in the configuration.
        let most = self.limits.buffered_events_max;
        let full = self.run.buffered_count > most.min(BUFFERED_EVENTS_MAX.into())
            || self.run.buffered_bytes > self.limits.buffered_bytes_max;
        if !self.buffered_here || !full || !self.has_started_workflow_task() {
            return Ok(());
        }
        self.fail_workflow_task(TaskFailure {
            cause: WorkflowTaskFailedCause::ForceCloseCommand.into(),
            identity: HISTORY_SERVICE.to_owned(),
            ..TaskFailure::default()
        });
        self.schedule_workflow_task()
    }

    /// Terminates a run whose history exceeds a hard limit: it could not be replayed any more.
    pub(super) fn check_history_limits(&mut self) -> Result<(), Fault> {
        if !self.is_open() || self.is_new {
            return Ok(());
        }
        let Some(reason) = self.find_exceeded_limit(0) else {
            return Ok(());
        };
        match self.set.over_limit {
            OverLimit::EndHere => self.terminate(reason, None, HISTORY_SERVICE, Vec::new()),
            OverLimit::Note => {
                self.set.over_limit = OverLimit::Noted(self.run.run.clone(), reason);
                Ok(())
            }
            OverLimit::Noted(..) => Ok(()),
        }
    }

    /// Terminates the run, and returns true, when the start of its workflow task would exceed a limit.
    pub(crate) fn terminate_if_over_limit(&mut self) -> Result<bool, Fault> {
        let task = self.run.workflow_task.as_ref();
        let written = task.is_some_and(|task| task.kind == WorkflowTaskKind::Normal);
        let Some(reason) = self.find_exceeded_limit(i64::from(written)) else {
            return Ok(false);
        };
        self.terminate(reason, None, HISTORY_SERVICE, Vec::new())?;
        Ok(true)
    }

    /// Returns why the history would be too long with `more` additional events. As in Temporal, the
    /// count includes the events of this change, the size does not.
    fn find_exceeded_limit(&self, more: i64) -> Option<&'static str> {
        let limits = &self.limits;
        if self.run.history_bytes > limits.history_bytes_max {
            Some("Workflow history size exceeds limit.")
        } else if self.run.next_event_id - 1 + more > limits.history_count_max {
            Some("Workflow history count exceeds limit.")
        } else {
            None
        }
    }

    /// Terminates a run that is deleted next.
    pub(crate) fn terminate_for_deletion(mut self, reason: &str) -> Result<(), Fault> {
        if !self.run.quarantined.is_empty() && self.set.follows(Rule::QuarantineRelease) {
            // A buffered event may be the cause of the quarantine.
            self.drop_buffered()?;
        }
        self.terminate(reason, None, HISTORY_SERVICE, Vec::new())?;
        self.finish()
    }

    /// Terminates the run, whatever its state.
    pub(crate) fn terminate(
        &mut self,
        reason: &str,
        details: Option<steadfast_proto::temporal::common::v1::Payloads>,
        identity: &str,
        links: Vec<steadfast_proto::temporal::common::v1::Link>,
    ) -> Result<(), Fault> {
        self.end_task_for_close()?;
        let attributes = WorkflowExecutionTerminatedEventAttributes {
            reason: reason.to_owned(),
            details,
            identity: identity.to_owned(),
        };
        let event = NewEvent::from(Attributes::WorkflowExecutionTerminatedEventAttributes(
            attributes,
        ))
        .with_links(links);
        let status = WorkflowExecutionStatus::Terminated;
        self.close(Closing {
            status,
            event,
            new_execution_run_id: String::new(),
        })
    }
}
