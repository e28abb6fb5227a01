//! Records the end of a workflow that a schedule started.

use super::OpenSchedule;
use crate::event::Attributes;
use crate::id::RunRef;
use crate::proto::Proto;
use crate::read::history;
use crate::reply::Fault;
use crate::rules::Rule;
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus as Status;

/// Limits the note after a failure, in bytes. The message of a failure can have megabytes, and each
/// list of schedules shows the note.
const NOTE_BYTES_MAX: usize = 1_000;

impl OpenSchedule<'_, '_> {
    /// Records the end of a chain of runs. `run` is the last run. A run that is already deleted
    /// counts as terminated. The schedule does not track a workflow that may overlap others, nor one
    /// that a reset has revived. Their ends only show in the recent actions.
    pub(super) fn record_end(
        &mut self,
        run: &RunRef,
        first_execution_run_id: &str,
    ) -> Result<(), Fault> {
        let (status, event) = self.read_end(run)?;
        let progress = &mut self.progress;
        let mut running = progress.running.iter();
        let is_tracked = running.any(|workflow| workflow.run_id == first_execution_run_id);
        progress
            .running
            .retain(|workflow| workflow.run_id != first_execution_run_id);
        for action in &mut progress.recent {
            if action.workflow.run_id == first_execution_run_id {
                action.status = status.into();
            }
        }
        let only_tracked = self.set.follows(Rule::OnlyTrackedEnds);
        if only_tracked && !is_tracked {
            return Ok(());
        }
        let workflow_id = &run.id;
        let note = match event {
            Some(Attributes::WorkflowExecutionCompletedEventAttributes(completed)) => {
                if only_tracked || completed.result.is_some() {
                    progress.continued_failure = None;
                }
                if let Some(result) = completed.result {
                    progress.last_completion_result = Some(Proto::detached(&result));
                }
                return Ok(());
            }
            Some(Attributes::WorkflowExecutionFailedEventAttributes(failed)) => {
                let failure = failed.failure.unwrap_or_default();
                progress.continued_failure = Some(Proto::detached(&failure));
                let message = &failure.message;
                format!("paused due to workflow failure: {workflow_id}: {message}")
            }
            Some(Attributes::WorkflowExecutionTimedOutEventAttributes(_)) => {
                format!("paused due to workflow timeout: {workflow_id}")
            }
            // A workflow that was cancelled or terminated has not failed.
            _ => return Ok(()),
        };
        if self.schedule.policies.pause_on_failure && !self.progress.state.paused {
            self.set_paused(true, &note[..note.floor_char_boundary(NOTE_BYTES_MAX)]);
        }
        Ok(())
    }

    /// Returns the status of a closed run, and its last event.
    pub(super) fn read_end(&self, run: &RunRef) -> Result<(Status, Option<Attributes>), Fault> {
        let Some(run) = self.set.run(run)? else {
            return Ok((Status::Terminated, None));
        };
        let Some(close) = &run.close else {
            return Ok((Status::Running, None));
        };
        let status = Status::try_from(run.status).unwrap_or(Status::Terminated);
        // A run does not move while its schedule waits for its end.
        if run.is_moved() {
            return Ok((status, None));
        }
        let history = history::event(&*self.set, &run, close.event_id)?;
        let event = history::decode_events(history)?.into_iter().next();
        Ok((status, event.and_then(|event| event.attributes)))
    }
}
