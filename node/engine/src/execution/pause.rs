//! The pause of a workflow. A paused run records what happens to it, but no worker gets a new task
//! of it. Timers and time-outs go on, and so do tasks that a worker has already.
//!
//! Its waiting activities have no queue entries, or lose them when a poll meets them. After the
//! pause, [`crate::repair`] queues them again.

use super::Execution;
use crate::event::{Attributes, NewEvent};
use crate::reply::{Fault, Refusal, Stop};
use crate::tables::{Key, PauseFields, Run};
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus as Status;
use steadfast_proto::temporal::history::v1::{
    WorkflowExecutionPausedEventAttributes, WorkflowExecutionUnpausedEventAttributes,
};

impl Run {
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.status == i32::from(Status::Paused)
    }
}

impl Execution<'_, '_> {
    /// Pauses the run, and writes it back.
    ///
    /// # Errors
    /// Refused when the run is closed, or another request has paused it.
    pub(crate) fn pause(
        mut self,
        event: WorkflowExecutionPausedEventAttributes,
    ) -> Result<(), Stop> {
        self.check_open()?;
        if let Some(pause) = &self.run.added.pause {
            if !pause.request_id.is_empty() && pause.request_id == event.request_id {
                return Ok(());
            }
            let text = "workflow is already paused.".to_owned();
            return Err(Refusal::FailedPrecondition(text).into());
        }
        self.fail_waiting_task_for_pause();
        self.run.status = Status::Paused.into();
        self.run.added.pause = Some(PauseFields {
            at: self.set.now.0,
            identity: event.identity.clone(),
            reason: event.reason.clone(),
            request_id: event.request_id.clone(),
            ..PauseFields::default()
        });
        self.note_pause(Attributes::WorkflowExecutionPausedEventAttributes(event))?;
        self.run.follow_in_line(self.set);
        Ok(self.finish()?)
    }

    /// Ends the pause, and writes the run back.
    ///
    /// # Errors
    /// Refused when the run is closed or not paused.
    pub(crate) fn unpause(
        mut self,
        event: WorkflowExecutionUnpausedEventAttributes,
    ) -> Result<(), Stop> {
        self.check_open()?;
        if self.run.added.pause.take().is_none() {
            return Err(Refusal::FailedPrecondition(NOT_PAUSED.to_owned()).into());
        }
        self.run.status = Status::Running.into();
        self.note_pause(Attributes::WorkflowExecutionUnpausedEventAttributes(event))?;
        self.run.follow_in_line(self.set);
        // As in Temporal, this ends a start delay.
        self.schedule_first_workflow_task()?;
        let (run, has_activities) = (self.run.run.clone(), self.run.pending_activities > 0);
        let set = self.finish_into_set()?;
        if has_activities {
            crate::repair::one(set, &run, Key::new())?;
        }
        Ok(())
    }

    fn note_pause(&mut self, attributes: Attributes) -> Result<(), Fault> {
        let mut event = NewEvent::from(attributes);
        // SDKs that do not know the event would fail each workflow task.
        event.worker_may_ignore = true;
        self.add_or_buffer(event)?;
        self.note_pauses(Vec::new())
    }

    /// Refuses a call that needs a workflow task of a paused run.
    pub(crate) fn check_not_paused(&self, text: &str) -> Result<(), Refusal> {
        match self.run.is_paused() {
            true => Err(Refusal::FailedPrecondition(text.to_owned())),
            false => Ok(()),
        }
    }
}

/// Temporal's text for an unpause of a run that is not paused.
pub const NOT_PAUSED: &str = "workflow is not paused.";
