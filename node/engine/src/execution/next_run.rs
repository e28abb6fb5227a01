//! The next run of a chain: by retry, cron or continue-as-new.

use super::open::new_run_id;
use super::{Execution, Opening, child};
use crate::cron::{self, Cron};
use crate::event::{Attributes, NewEvent};
use crate::id::{RunRef, run_number};
use crate::read::history::decode_events;
use crate::reply::Fault;
use crate::retry;
use crate::routing::inheritance::{Heir, inherit};
use crate::rules::Rule;
use crate::tables::large_part::LAST_RESULT;
use crate::tables::{Place, Record, WriteSet, keys};
use crate::time::{Span, Timestamp};
use steadfast_proto::temporal::common::v1::Payloads;
use steadfast_proto::temporal::enums::v1::{ContinueAsNewInitiator, RetryState};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::history::v1::{
    WorkflowExecutionCancelRequestedEventAttributes, WorkflowExecutionStartedEventAttributes,
};

/// A run that is opened once its predecessor has been written.
#[derive(Debug)]
pub struct NextRun {
    opening: Opening,
    /// The identity that has cancelled the whole chain.
    canceled_by: Option<String>,
    /// The place that the run keeps.
    place: Option<Place>,
}

impl NextRun {
    #[must_use]
    pub fn run_id(&self) -> &str {
        &self.opening.run_id
    }

    /// Opens the run, with its first workflow task when there is no back-off.
    pub fn open(mut self, set: &mut WriteSet<'_>) -> Result<(), Fault> {
        crate::retention::expire_carried_points(set, &mut self.opening)?;
        let mut execution = Execution::open(set, self.opening)?;
        execution.keep_place(self.place.as_ref())?;
        if let Some(identity) = self.canceled_by {
            // The back-off stays, so that a workflow which ignores the request does not spin.
            execution.run.cancel_requested = true;
            execution.run.added.chain_canceled_by = Some(identity.clone());
            let attributes = WorkflowExecutionCancelRequestedEventAttributes {
                identity,
                ..Default::default()
            };
            let event = Attributes::WorkflowExecutionCancelRequestedEventAttributes(attributes);
            execution.add_event(NewEvent::from(event));
        }
        execution.schedule_workflow_task()?;
        execution.finish()
    }
}

/// Values that differ between retry, cron and continue-as-new.
#[derive(Debug)]
pub(crate) struct Continuation {
    pub(crate) initiator: ContinueAsNewInitiator,
    pub(crate) attempt: i32,
    pub(crate) backoff: Span,
    pub(crate) failure: Option<Failure>,
    pub(crate) last_completion_result: Option<Payloads>,
}

impl Execution<'_, '_> {
    /// The attributes of the run's own started event.
    ///
    /// # Errors
    /// [`Fault`] when the history can't be read.
    pub fn started_attributes_of_run(
        &self,
    ) -> Result<WorkflowExecutionStartedEventAttributes, Fault> {
        if let Some(Attributes::WorkflowExecutionStartedEventAttributes(started)) = self
            .batch
            .first()
            .and_then(|event| event.attributes.as_ref())
        {
            return Ok(started.clone());
        }
        let branch = self
            .run
            .branches
            .first()
            .map_or(self.run.run.number, |part| part.branch);
        let branch = RunRef {
            number: branch,
            ..self.run.run.clone()
        };
        let record = self.set.get(&keys::history_key(&branch, 1))?;
        let Some(Record::HistoryBatch(batch)) = record.as_deref() else {
            return Err(Fault::Decode("a run has no first history batch".to_owned()));
        };
        match decode_events(batch.events.clone())?
            .into_iter()
            .next()
            .and_then(|event| event.attributes)
        {
            Some(Attributes::WorkflowExecutionStartedEventAttributes(started)) => Ok(started),
            _ => Err(Fault::Decode(
                "a history begins with a started event".to_owned(),
            )),
        }
    }

    /// Creates the next run after a failure or time-out: by the retry policy, else by the cron
    /// schedule. Returns the retry state for the closing event, and the next run.
    ///
    /// # Errors
    /// [`Fault`] when the history can't be read.
    pub(crate) fn next_run_after_failure(
        &mut self,
        failure: Failure,
    ) -> Result<(RetryState, Option<NextRun>), Fault> {
        let expires_at = self.run.times.execution_expires_at;
        let result = LAST_RESULT.read(self.set, &self.run.run, &self.run)?;
        let state = match self.run.retry.as_ref() {
            None => RetryState::RetryPolicyNotSet,
            Some(_) if self.run.added.chain_canceled_by.is_some() => RetryState::CancelRequested,
            Some(retry) => {
                let (now, attempt) = (self.set.now, retry.attempt);
                let next_backoff = if self.set.follows(Rule::WorkflowRetryDelayCapped) {
                    retry::next_capped_backoff
                } else {
                    retry::next_backoff
                };
                match next_backoff(&retry.policy, attempt, Some(&failure), now, expires_at) {
                    Ok(interval) => {
                        let continuation = Continuation {
                            initiator: ContinueAsNewInitiator::Retry,
                            attempt: attempt.saturating_add(1),
                            backoff: self.extend_backoff(interval),
                            failure: Some(failure),
                            last_completion_result: result,
                        };
                        let next = self.next_run_with_same_attributes(continuation)?;
                        return Ok((RetryState::InProgress, Some(next)));
                    }
                    Err(state) => state,
                }
            }
        };
        Ok((state, self.next_run_by_cron(Some(failure), result)?))
    }

    /// Creates the next run by the cron schedule; `None` without a schedule or when no time is left.
    ///
    /// # Errors
    /// [`Fault`] when the history can't be read.
    pub(crate) fn next_run_by_cron(
        &mut self,
        failure: Option<Failure>,
        last_completion_result: Option<Payloads>,
    ) -> Result<Option<NextRun>, Fault> {
        if self.run.cron_schedule.is_empty() || self.run.added.chain_canceled_by.is_some() {
            return Ok(None);
        }
        let times = self.run.times;
        let is_early = self.set.now < times.execution_at;
        let backoff = if is_early && self.set.follows(Rule::CronKeepsPlannedTime) {
            Some(cron::wait_until(times.execution_at, self.set.now))
        } else {
            Cron::parse(&self.run.cron_schedule, self.set.zone_data())
                .ok()
                .and_then(|cron| cron.backoff(times.execution_at, self.set.now))
        };
        let Some(backoff) = backoff else {
            return Ok(None);
        };
        let expires_at = times.execution_expires_at;
        if expires_at != Timestamp(0) && self.set.now.after(backoff) > expires_at {
            return Ok(None);
        }
        let initiator = ContinueAsNewInitiator::CronSchedule;
        let continuation = Continuation {
            initiator,
            attempt: 1,
            backoff,
            failure,
            last_completion_result,
        };
        self.next_run_with_same_attributes(continuation).map(Some)
    }

    fn next_run_with_same_attributes(
        &mut self,
        continuation: Continuation,
    ) -> Result<NextRun, Fault> {
        let mut started = self.started_attributes_of_run()?;
        let is_retry = continuation.initiator == ContinueAsNewInitiator::Retry;
        let heir = if is_retry { Heir::Retry } else { Heir::CronRun };
        inherit(self.set, &self.run, heir, &mut started)?;
        started.completion_callbacks.clear();
        if is_retry {
            started.completion_callbacks = self.pass_callbacks_on()?;
        }
        self.next_run(started, continuation)
    }

    /// Creates the next run from its started event, and adds the facts about the chain to it.
    pub(crate) fn next_run(
        &mut self,
        mut started: WorkflowExecutionStartedEventAttributes,
        continuation: Continuation,
    ) -> Result<NextRun, Fault> {
        let (number, run_id) = new_run_id(self.set);
        // A cron run asks for a place when its time comes.
        let keeps_place = continuation.initiator == ContinueAsNewInitiator::Retry
            || started.cron_schedule.is_empty();
        debug_assert_eq!(run_number(&run_id), Some(number));
        started
            .continued_execution_run_id
            .clone_from(&self.run.run_id);
        started
            .first_execution_run_id
            .clone_from(&self.run.first_execution_run_id);
        started.original_execution_run_id.clone_from(&run_id);
        started.initiator = continuation.initiator.into();
        started.attempt = continuation.attempt;
        let given = match continuation.initiator {
            ContinueAsNewInitiator::Workflow => started.first_workflow_task_backoff.is_some(),
            ContinueAsNewInitiator::Unspecified
            | ContinueAsNewInitiator::Retry
            | ContinueAsNewInitiator::CronSchedule => true,
        };
        started.first_workflow_task_backoff =
            self.set.timeout_to_proto(continuation.backoff, given);
        started.continued_failure = continuation.failure;
        started.last_completion_result = continuation.last_completion_result;
        started.workflow_id.clone_from(&self.run.run.id);
        started.prev_auto_reset_points = self.reset_points_for_next_run()?;
        started.identity = String::new();
        if let Some(parent) = self.run.parent.as_ref() {
            child::set_parent_fields(self.set, parent, &mut started)?;
        }
        started.eager_execution_accepted = false;
        // The last run of the chain gives the result to the Nexus caller.
        started.propagated_nexus_serialization_context =
            self.run.added.nexus_context.as_deref().cloned();
        let run = RunRef {
            number,
            ..self.run.run.clone()
        };
        // A second start of the workflow gets an error that contains this request id.
        let request_id = crate::id::uuid_text(&self.set.draw());
        let (user_metadata, links) = (None, self.run.added.links.clone());
        let opening = Opening {
            run,
            run_id,
            request_id,
            started,
            user_metadata,
            links,
            parent: self.run.parent.clone(),
            schedule: self.run.added.schedule.clone(),
        };
        let canceled_by = self.run.added.chain_canceled_by.clone();
        Ok(NextRun {
            opening,
            canceled_by,
            place: self.run.taken_place().filter(|_| keeps_place).cloned(),
        })
    }

    /// Extends a back-off so that two runs of one workflow id start at least the configured interval
    /// apart.
    pub(crate) fn extend_backoff(&self, backoff: Span) -> Span {
        let times = self.run.times;
        // A run that was woken before its time does not pass the rest of its delay on.
        let has_waited =
            times.execution_at <= self.set.now && self.set.follows(Rule::LifeBeginsAfterBackoff);
        let begun_at = if has_waited {
            times.execution_at
        } else {
            times.started_at
        };
        let lifetime = self.set.now.since(begun_at);
        let least = self.limits.workflow_id_reuse_interval;
        backoff.max(Span((least.0 - lifetime.0).max(0)))
    }
}
