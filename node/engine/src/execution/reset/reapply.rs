//! Applies events from after the reset point to the new run: events from outside, not from the
//! workflow's code. Events of the runs that the base continued as are included.

use super::super::{Execution, updates_to_reapply};
use super::nexus::started_or_ended_operation;
use super::reset_too_large;
use crate::event::{Attributes, NewEvent};
use crate::mutation::update_workflow_execution_options::replay as replay_options;
use crate::read::history::decode_events;
use crate::read::{self, StoredRun, history};
use crate::reply::{Fault, Refusal, Stop};
use crate::tables::{Run, Tables};
use std::collections::BTreeSet;
use steadfast_proto::temporal::enums::v1::{
    EventType, ResetReapplyExcludeType as Exclude, ResetReapplyType, WorkflowExecutionStatus,
};
use steadfast_proto::temporal::history::v1::HistoryEvent;

/// Limit the later runs of a chain, because a reset reads them in one mutation.
const LATER_RUNS_MAX: i64 = 10_000;
const LATER_EVENTS_MAX: i64 = 250_000;
const LATER_BYTES_MAX: i64 = 128 * 1024 * 1024;

/// The kinds of events that are not applied again.
#[derive(Debug, Clone, Default)]
pub(crate) struct ReapplyFilter {
    excluded: BTreeSet<i32>,
}

impl ReapplyFilter {
    /// Reads a request: `excluded` names the kinds to leave out, the older `reapply_type` the kinds to
    /// apply. Unknown numbers exclude nothing.
    pub(crate) fn of(excluded: &[i32], reapply_type: i32) -> Self {
        let mut excluded: BTreeSet<i32> = excluded.iter().copied().collect();
        match ResetReapplyType::try_from(reapply_type) {
            Ok(ResetReapplyType::Signal) => {
                excluded.insert(Exclude::Update.into());
            }
            Ok(ResetReapplyType::None) => {
                excluded.extend([i32::from(Exclude::Signal), i32::from(Exclude::Update)]);
            }
            Ok(ResetReapplyType::Unspecified | ResetReapplyType::AllEligible) | Err(_) => {}
        }
        Self { excluded }
    }

    /// Refuses a reset that would read too much of the runs that its base continued as.
    pub(crate) fn check_later_runs(
        &self,
        tables: &dyn Tables,
        mut run: StoredRun,
    ) -> Result<(), Stop> {
        let (mut runs, mut events, mut bytes) = (0, 0, 0);
        while !self.excludes_all()
            && run.status == i32::from(WorkflowExecutionStatus::ContinuedAsNew)
            && let Some(close) = &run.close
            && let Ok(next) = read::resolve(
                tables,
                run.run.namespace,
                &run.run.id,
                &close.new_execution_run_id,
            )?
        {
            run = next;
            runs += 1;
            events += run.next_event_id - 1;
            bytes += run.history_bytes;
            if runs > LATER_RUNS_MAX || events > LATER_EVENTS_MAX || bytes > LATER_BYTES_MAX {
                return Err(Refusal::FailedPrecondition(format!(
                    "the later runs of this workflow exceed the limit of a reset ({LATER_RUNS_MAX} \
                     runs, {LATER_EVENTS_MAX} events or {LATER_BYTES_MAX} bytes); reset a later \
                     run, or exclude all events from being applied again"
                ))
                .into());
            }
        }
        Ok(())
    }

    fn excludes(&self, kind: Exclude) -> bool {
        self.excluded.contains(&kind.into())
    }

    pub(crate) fn excludes_all(&self) -> bool {
        #[expect(deprecated, reason = "it still counts among all")]
        let cancel = Exclude::CancelRequest;
        let kinds = [Exclude::Signal, Exclude::Update, Exclude::Nexus, cancel];
        kinds.into_iter().all(|kind| self.excludes(kind))
    }
}

impl Execution<'_, '_> {
    /// Applies the base's events after the reset point, then the events of the runs that the base
    /// continued as.
    ///
    /// # Errors
    /// Refused when that is more than one mutation may write.
    pub(crate) fn reapply(
        &mut self,
        base: &Run,
        last_event_id: i64,
        reapply: &ReapplyFilter,
    ) -> Result<(), Stop> {
        if reapply.excludes_all() {
            return Ok(());
        }
        let mut next = self.reapply_run(base, last_event_id + 1, reapply)?;
        while let Some(run_id) = next.take() {
            let (namespace, workflow_id) = (base.run.namespace, &base.run.id);
            // The retention may have deleted a run of the chain. Then the runs after it are not known.
            if let Ok(run) = read::resolve(&*self.set, namespace, workflow_id, &run_id)? {
                next = self.reapply_run(&run, 1, reapply)?;
            }
        }
        Ok(())
    }

    /// Applies a run's events from an id on, and returns the id of the run that it continued as.
    fn reapply_run(
        &mut self,
        run: &Run,
        from: i64,
        reapply: &ReapplyFilter,
    ) -> Result<Option<String>, Stop> {
        // Only event ids of the base are valid in the new run.
        let of_base = from > 1;
        let (until, most) = (run.next_event_id - 1, history::PAGE_BATCHES_MAX);
        let mut continued_as = None;
        let mut next = (from <= until).then_some(from);
        while let Some(from) = next {
            let page = history::forward(self.set, run, from, until, most)?;
            next = page.next;
            for event in decode_events(page.events)? {
                if self.set.is_full() {
                    return Err(reset_too_large());
                }
                continued_as = match &event.attributes {
                    Some(Attributes::WorkflowExecutionContinuedAsNewEventAttributes(end)) => {
                        Some(end.new_execution_run_id.clone())
                    }
                    Some(_) | None => None,
                };
                self.reapply_event(event, reapply, of_base)?;
            }
        }
        Ok(continued_as)
    }

    /// Decides which parts of an event are applied again, and applies them.
    fn reapply_event(
        &mut self,
        event: HistoryEvent,
        reapply: &ReapplyFilter,
        of_base: bool,
    ) -> Result<(), Fault> {
        if !reapply.excludes(Exclude::Update) {
            for update in updates_to_reapply(std::slice::from_ref(&event)) {
                self.reapply_update(update)?;
            }
        }
        match event.attributes {
            Some(Attributes::WorkflowExecutionSignaledEventAttributes(signal))
                if !reapply.excludes(Exclude::Signal) =>
            {
                // A signal that was sent again after the run continued as new is in both runs.
                if self.has_request(&signal.request_id, EventType::WorkflowExecutionSignaled)? {
                    return Ok(());
                }
                let (event_type, request_id) = (
                    EventType::WorkflowExecutionSignaled,
                    signal.request_id.clone(),
                );
                let attributes = Attributes::WorkflowExecutionSignaledEventAttributes(signal);
                let event_id = self.add_event(NewEvent::from(attributes).with_links(event.links));
                self.remember_request(&request_id, event_type, event_id);
                self.run.signal_count += 1;
            }
            Some(Attributes::WorkflowExecutionOptionsUpdatedEventAttributes(updated)) => {
                if !self.needs_again(&updated)? {
                    return Ok(());
                }
                self.restore_callbacks(&updated)?;
                let (event_type, request_id) = (
                    EventType::WorkflowExecutionOptionsUpdated,
                    updated.attached_request_id.clone(),
                );
                replay_options(self, &updated)?;
                let attributes =
                    Attributes::WorkflowExecutionOptionsUpdatedEventAttributes(updated);
                let mut again = NewEvent::from(attributes).with_links(event.links);
                again.worker_may_ignore = true;
                let event_id = self.add_event(again);
                self.remember_request(&request_id, event_type, event_id);
            }
            Some(answer) if started_or_ended_operation(&answer).is_some() => {
                if of_base && !reapply.excludes(Exclude::Nexus) {
                    self.reapply_nexus_event(answer, event.links)?;
                }
            }
            Some(other) if of_base => self.reapply_child_event(other)?,
            Some(_) | None => {}
        }
        Ok(())
    }
}
