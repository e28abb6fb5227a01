//! The callbacks that wait for the end of a workflow. They follow its retries, continue-as-new and
//! resets, but not its cron schedule.

use super::Execution;
use crate::callback::{self, BYTES_MAX, COUNT_MAX, Callbacks};
use crate::id::RunRef;
use crate::reply::{Fault, Refusal};
use crate::rules::Rule;
use crate::tables::{Callback, CallbackState, Record, keys};
use prost::Message;
use std::collections::BTreeSet;
use steadfast_proto::temporal::common::v1 as common;
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::history::v1::WorkflowExecutionOptionsUpdatedEventAttributes as OptionsUpdated;

impl<'tables> Execution<'_, 'tables> {
    pub(crate) fn has_callbacks(&self) -> bool {
        self.run.added.callbacks.is_some()
    }

    pub(crate) fn callbacks(&mut self) -> Callbacks<'_, 'tables> {
        let run = &mut *self.run;
        Callbacks {
            set: self.set,
            run: &run.run,
            totals: run.added.callbacks.get_or_insert_default(),
        }
    }

    /// Refuses callbacks that the run cannot take.
    pub(crate) fn check_callbacks(&self, targets: &[common::Callback]) -> Result<(), Refusal> {
        let totals = self.run.added.callbacks;
        self.limits.callbacks.check(totals, targets, "a workflow")
    }

    /// Adds the callbacks that an event holds.
    pub(crate) fn add_callbacks(&mut self, request_id: &str, targets: &[common::Callback]) {
        if !targets.is_empty() && self.set.follows(Rule::Callbacks) {
            self.callbacks().add(request_id, targets);
        }
    }

    /// Returns the callbacks for the started event of the next run. This run will not call them.
    pub(crate) fn pass_callbacks_on(&mut self) -> Result<Vec<common::Callback>, Fault> {
        if !self.has_callbacks() {
            return Ok(Vec::new());
        }
        self.passes_callbacks_on = true;
        let all = callback::all(self.set, &self.run.run)?.into_iter();
        let waiting = all.filter(Callback::waits_for_execution);
        Ok(waiting.map(|callback| callback.target.0).collect())
    }

    /// Schedules the callbacks of a run that has just closed.
    pub(super) fn schedule_callbacks(&mut self) -> Result<(), Fault> {
        if self.has_callbacks() && !self.passes_callbacks_on && !self.leaves_callbacks {
            self.callbacks().schedule_at_end()?;
        }
        Ok(())
    }

    /// Adds the callbacks of an event that a reset takes over.
    pub(super) fn restore_callbacks(&mut self, updated: &OptionsUpdated) -> Result<(), Fault> {
        let targets = &updated.attached_completion_callbacks;
        self.add_callbacks(&updated.attached_request_id, targets);
        for options in &updated.workflow_update_options {
            let targets = &options.attached_completion_callbacks;
            self.restore_update_callbacks(
                &options.update_id,
                &options.attached_request_id,
                targets,
            )?;
        }
        Ok(())
    }

    /// Returns whether a reset applies a later event again. It does not if the new run has these
    /// callbacks already, or lacks the update for which they wait.
    pub(super) fn needs_again(&self, updated: &OptionsUpdated) -> Result<bool, Fault> {
        if let Some(options) = updated.workflow_update_options.first() {
            return Ok(self.update(&options.update_id)?.is_some());
        }
        let has = |event_type| self.has_request(&updated.attached_request_id, event_type);
        Ok(updated.attached_completion_callbacks.is_empty()
            || !(has(EventType::WorkflowExecutionOptionsUpdated)?
                || has(EventType::WorkflowExecutionStarted)?))
    }

    /// Returns whether a reset has collected more callbacks than one close can schedule.
    pub(super) fn has_too_many_callbacks(&self) -> bool {
        let totals = self.run.added.callbacks.unwrap_or_default();
        totals.count > COUNT_MAX || totals.bytes > BYTES_MAX
    }

    /// Schedules the waiting callbacks of a run that a reset has ended, unless the new run has them.
    pub(crate) fn schedule_callbacks_left_by_reset(
        mut self,
        new_run: &RunRef,
    ) -> Result<(), Fault> {
        let identity = |callback: &Callback| {
            let target = callback.target.encode_to_vec();
            (callback.update_id.clone(), target)
        };
        let taken_over = callback::all(self.set, new_run)?;
        let taken_over: BTreeSet<_> = taken_over.iter().map(identity).collect();
        for callback in callback::all(self.set, &self.run.run)? {
            if callback.state == CallbackState::Standby
                && !taken_over.contains(&identity(&callback))
            {
                self.callbacks().schedule(callback);
            }
        }
        let run = self.run.run.clone();
        self.set.put(keys::run_key(&run), Record::Run(self.run));
        self.set.end_change(&run);
        Ok(())
    }
}
