//! A standalone activity, loaded for a change: an activity with an id, a run id and an outcome, but
//! without a workflow.

mod callbacks;
mod open;

pub(crate) use open::Opening;

use crate::callback::{self, Callbacks};
use crate::effect::Effect;
use crate::execution::activity;
use crate::id::RunRef;
use crate::owner::{ActivityEnd, Owner};
use crate::quarantine;
use crate::read::activity::{StoredActivityRun, attempts, resolve_activity};
use crate::reply::{Fault, Refusal, Stop};
use crate::retention;
use crate::rules::Rule;
use crate::tables::{
    Activity, ActivityRun, ActivityState, Record, VisibilityRow, WriteSet, keys, large_part,
};
use crate::time::Timestamp;
use crate::visibility;
use steadfast_proto::temporal::activity::v1::ActivityExecutionOutcome;
use steadfast_proto::temporal::activity::v1::activity_execution_outcome::Value;
use steadfast_proto::temporal::common::v1::Priority;
use steadfast_proto::temporal::enums::v1::{ActivityExecutionStatus as Status, RetryState};
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::failure::v1::{CanceledFailureInfo, Failure, TerminatedFailureInfo};

/// The record of a standalone activity's attempts has this number in place of an event id.
pub(crate) const ONLY_ACTIVITY: i64 = 0;
/// Temporal's text of a canceled activity.
const CANCELED: &str = "Activity canceled";
/// Stands in place of the failure if a worker reports none. Clients need a result or a failure.
const NO_FAILURE: &str = "activity task failed without failure details";

/// One run of a standalone activity, and the mutation's write set.
#[derive(Debug)]
pub(crate) struct ActivityExecution<'set, 'tables> {
    pub(crate) set: &'set mut WriteSet<'tables>,
    /// Written back by [`ActivityExecution::finish`].
    pub(crate) run: Box<ActivityRun>,
    /// The status that the list shows; `None` if it has no row yet.
    listed_status: Option<i32>,
    /// Whether the row is written although the status is the same.
    renews_row: bool,
}

impl<'set, 'tables> ActivityExecution<'set, 'tables> {
    fn new(set: &'set mut WriteSet<'tables>, run: &StoredActivityRun) -> Self {
        set.begin_change(&run.run);
        Self {
            set,
            run: Box::new((**run).clone()),
            listed_status: Some(run.status),
            renews_row: false,
        }
    }

    /// Takes a run that is not stored yet.
    pub(crate) fn unlisted(set: &'set mut WriteSet<'tables>, run: ActivityRun) -> Self {
        Self {
            set,
            run: Box::new(run),
            listed_status: None,
            renews_row: false,
        }
    }

    /// Loads a run for a change; `None` when it does not exist.
    pub(crate) fn load(
        set: &'set mut WriteSet<'tables>,
        run: &RunRef,
    ) -> Result<Option<Self>, Fault> {
        let found = crate::read::activity::activity_run(&*set, run)?;
        Ok(found.map(|run| Self::new(set, &run)))
    }

    /// Loads the run that a caller names. Without a run id, loads the newest run.
    ///
    /// # Errors
    /// Refused when the namespace or the run does not exist, or when the run is quarantined.
    pub(crate) fn find(
        set: &'set mut WriteSet<'tables>,
        namespace: &str,
        activity_id: &str,
        run_id: &str,
    ) -> Result<Self, Stop> {
        let execution = Self::find_any(set, namespace, activity_id, run_id)?;
        execution.check_quarantine()?;
        Ok(execution)
    }

    /// Like [`ActivityExecution::find`], but also finds quarantined runs, so that they can be
    /// deleted.
    ///
    /// # Errors
    /// Refused when the namespace or the run does not exist.
    pub(crate) fn find_any(
        set: &'set mut WriteSet<'tables>,
        namespace: &str,
        activity_id: &str,
        run_id: &str,
    ) -> Result<Self, Stop> {
        let namespace = crate::execution::namespace_of(set, namespace)?;
        let run = resolve_activity(&*set, namespace.number, activity_id, run_id)??;
        Ok(Self::new(set, &run))
    }

    /// Refuses a run that is quarantined.
    ///
    /// # Errors
    /// INTERNAL with the reason.
    pub(crate) fn check_quarantine(&self) -> Result<(), Refusal> {
        let quarantined = &self.run.quarantined;
        if quarantined.is_empty() {
            return Ok(());
        }
        let text = format!("activity execution is quarantined: {quarantined}");
        Err(Refusal::Quarantined(text))
    }

    /// Writes the row in the list again, because an operator may have changed what it shows.
    pub(crate) fn renew_row(&mut self) {
        self.renews_row = true;
    }

    /// Whether the activity has not ended.
    pub(crate) fn is_open(&self) -> bool {
        self.run.closed_at.is_none()
    }

    /// Returns the record with the attempts.
    pub(crate) fn activity(&self) -> Result<Box<Activity>, Fault> {
        activity::load(self, ONLY_ACTIVITY)?
            .ok_or_else(|| Fault::Decode("a standalone activity lacks its attempts".to_owned()))
    }

    /// Ends the activity at once, whatever its worker does.
    pub(crate) fn terminate(&mut self, reason: &str, identity: &str) -> Result<(), Fault> {
        let mut activity = self.activity()?;
        activity::withdraw(self, &mut activity);
        let info = TerminatedFailureInfo {
            identity: identity.to_owned(),
        };
        let failure = Failure {
            message: reason.to_owned(),
            failure_info: Some(FailureInfo::TerminatedFailureInfo(info)),
            ..Failure::default()
        };
        let outcome = outcome(Some(Value::Failure(failure)), RetryState::Unspecified);
        self.close(Status::Terminated, &mut activity, outcome)
    }

    /// Records the end, and starts the retention. The record with the attempts stays.
    fn close(
        &mut self,
        status: Status,
        activity: &mut Activity,
        outcome: ActivityExecutionOutcome,
    ) -> Result<(), Fault> {
        assert!(self.is_open(), "an activity ends once");
        let now = self.set.now;
        if matches!(activity.state, ActivityState::Started { .. }) {
            if !self.set.follows(Rule::StandaloneActivityEnds) {
                activity.last_attempt_completed_at = now;
            }
            let identity = std::mem::take(&mut activity.started_identity);
            activity.last_worker_identity = identity;
        }
        activity.added.pause = None;
        self.run.status = status.into();
        self.run.closed_at = Some(now);
        self.run.outcome = Some(outcome.into());
        if let Some(totals) = &mut activity.added.callbacks {
            let (set, run) = (&mut *self.set, &self.run.run);
            Callbacks { set, run, totals }.schedule_at_end()?;
        }
        retention::begin_activity(self.set, &self.run.run, self.run.status, activity)?;
        let key = keys::activity_key(&self.run.run, ONLY_ACTIVITY);
        let record = Record::Activity(Box::new(activity.clone()));
        self.set.put(key, record);
        Ok(())
    }

    /// Ends the change: writes the run, and its row in the list when the status has changed.
    pub(crate) fn finish(mut self) -> Result<(), Fault> {
        let activity = attempts(&*self.set, &self.run)?;
        if self.is_open() {
            let status = match activity.state {
                ActivityState::Paused => Status::Paused,
                ActivityState::Queued { .. }
                | ActivityState::Backoff { .. }
                | ActivityState::Started { .. } => Status::Running,
            };
            self.run.status = status.into();
        }
        self.run.state_transitions += 1;
        if self.renews_row || self.listed_status != Some(self.run.status) {
            self.write_row(&activity)?;
        }
        self.report_change();
        let run = self.run.run.clone();
        self.set
            .put(keys::run_key(&run), Record::ActivityRun(self.run));
        self.set.end_change(&run);
        Ok(())
    }

    /// Wakes the calls that wait for a change of the activity.
    pub(crate) fn report_change(&mut self) {
        let (run, closed) = (self.run.run.clone(), !self.is_open());
        self.set.effects.push(Effect::RunChanged { run, closed });
    }

    fn write_row(&mut self, activity: &Activity) -> Result<(), Fault> {
        let (run, scheduled) = (&self.run, &activity.scheduled);
        let row = VisibilityRow {
            run: run.run.clone(),
            run_id: run.run_id.clone(),
            workflow_type: scheduled.activity_type.clone().unwrap_or_default().name,
            task_queue: scheduled.task_queue.clone().unwrap_or_default().name,
            status: run.status,
            started_at: run.scheduled_at,
            execution_at: run.execution_at,
            closed_at: run.closed_at,
            history_length: 0,
            history_bytes: 0,
            state_transitions: run.state_transitions,
            added: Default::default(),
        };
        visibility::put_row(self.set, row, self.listed_status, &run.search_attributes)
    }

    /// Deletes a run with all its records. It is closed, or the copy of an import.
    pub(crate) fn delete(self) -> Result<(), Fault> {
        let run = &self.run;

        let (reference, started_at) = (&run.run, run.scheduled_at);
        let row = keys::visibility_key(reference, started_at, run.closed_at);
        quarantine::end_by_deletion(self.set, reference, &run.quarantined);
        visibility::delete_row(self.set, row, &run.search_attributes)?;
        if let Some(closed_at) = run.closed_at {
            retention::withdraw(self.set, reference, closed_at)?;
        }
        // A quarantined activity may lack its attempts.
        if let Some(attempts) = activity::load(&self, ONLY_ACTIVITY)? {
            callback::deletion::delete_all(self.set, reference, attempts.added.callbacks)?;
            large_part::delete_holder(self.set, reference, &*attempts);
        }
        self.set.delete(keys::run_key(reference));
        crate::import::place::forget(self.set, reference, &run.run_id)?;
        let run = reference.clone();
        let closed = true;
        self.set.effects.push(Effect::RunChanged { run, closed });
        Ok(())
    }
}

impl<'tables> Owner<'tables> for ActivityExecution<'_, 'tables> {
    fn set(&self) -> &WriteSet<'tables> {
        self.set
    }

    fn set_mut(&mut self) -> &mut WriteSet<'tables> {
        self.set
    }

    fn reference(&self) -> &RunRef {
        &self.run.run
    }

    fn run_id(&self) -> &str {
        &self.run.run_id
    }

    fn run(&self) -> Option<&crate::tables::Run> {
        None
    }

    fn is_active(&self) -> bool {
        self.is_open() && self.run.quarantined.is_empty()
    }

    fn priority(&self) -> Option<&Priority> {
        None
    }

    fn count_transition(&mut self) {
        self.run.state_transitions += 1;
    }

    fn end_activity(&mut self, activity: &mut Activity, end: ActivityEnd) -> Result<(), Fault> {
        let (status, outcome) = match end {
            ActivityEnd::Completed { result, identity } => {
                if self.set.follows(Rule::StandaloneActivityEnds) {
                    complete_attempt(activity, identity, self.set.now);
                }
                let result = Value::Result(result.unwrap_or_default());
                let outcome = outcome(Some(result), RetryState::Unspecified);
                (Status::Completed, outcome)
            }
            ActivityEnd::Failed {
                failure,
                retry_state,
                identity,
            } => {
                if self.set.follows(Rule::StandaloneActivityEnds) {
                    complete_attempt(activity, identity, self.set.now);
                }
                activity.last_failure = failure.clone().map(Into::into);
                let failure = failure.unwrap_or_else(|| Failure {
                    message: NO_FAILURE.to_owned(),
                    ..Failure::default()
                });
                let outcome = outcome(Some(Value::Failure(failure)), retry_state);
                (Status::Failed, outcome)
            }
            ActivityEnd::Canceled { details, identity } => {
                let request = self.run.end_request.as_ref();
                let identity = request.map_or(identity, |request| request.identity.clone());
                let info = CanceledFailureInfo { details, identity };
                let failure = Failure {
                    message: CANCELED.to_owned(),
                    failure_info: Some(FailureInfo::CanceledFailureInfo(info)),
                    ..Failure::default()
                };
                let outcome = outcome(Some(Value::Failure(failure)), RetryState::Unspecified);
                (Status::Canceled, outcome)
            }
            ActivityEnd::TimedOut {
                mut failure,
                retry_state,
            } => {
                // Only the events of workflows name the server as the source.
                failure.source.clear();
                let outcome = outcome(Some(Value::Failure(failure)), retry_state);
                (Status::TimedOut, outcome)
            }
        };
        self.close(status, activity, outcome)
    }
}

/// Records who completed the attempt, and when. A completion by id also starts a waiting attempt.
fn complete_attempt(activity: &mut Activity, identity: String, now: Timestamp) {
    activity.last_attempt_completed_at = now;
    if matches!(activity.state, ActivityState::Started { .. }) {
        activity.started_identity = identity;
    } else {
        activity.added.last_started_at = now.0;
        activity.last_worker_identity = identity;
    }
}

fn outcome(value: Option<Value>, retry_state: RetryState) -> ActivityExecutionOutcome {
    ActivityExecutionOutcome {
        value,
        retry_state: retry_state.into(),
    }
}
