//! A standalone Nexus operation, loaded for a change: an operation with an id, a run id and an
//! outcome, but without a workflow. Its attempts and time-outs are those of [`crate::nexus`].

mod open;

pub(crate) use open::Opening;

use crate::effect::Effect;
use crate::id::RunRef;
use crate::nexus::caller::{Caller, OperationEnd};
use crate::nexus::stored;
use crate::proto::Proto;
use crate::read::nexus_execution::{self as read, ONLY_OPERATION};
use crate::reply::{Fault, Refusal, Stop};
use crate::tables::{
    NexusOperation, NexusOutcome, NexusRun, Record, VisibilityRow, WriteSet, keys,
};
use crate::time::Timestamp;
use crate::{quarantine, retention, visibility};
use steadfast_proto::temporal::common::v1::Link;
use steadfast_proto::temporal::enums::v1::NexusOperationExecutionStatus as Status;
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::failure::v1::{Failure, TerminatedFailureInfo};

/// Temporal's refusal of a request for an operation that has ended.
pub(crate) const ALREADY_COMPLETED: &str = "operation already completed";

/// One run of a standalone operation, and the mutation's write set.
#[derive(Debug)]
pub(crate) struct NexusExecution<'set, 'tables> {
    set: &'set mut WriteSet<'tables>,
    /// Written back by [`NexusExecution::finish`].
    pub(crate) run: Box<NexusRun>,
    /// The status that the list shows; `None` if it has no row yet.
    listed_status: Option<i32>,
}

impl<'set, 'tables> NexusExecution<'set, 'tables> {
    fn new(set: &'set mut WriteSet<'tables>, run: &NexusRun) -> Self {
        set.begin_change(&run.run);
        Self {
            set,
            run: Box::new(run.clone()),
            listed_status: Some(run.status),
        }
    }

    /// Takes a run that is not stored yet.
    pub(crate) fn unlisted(set: &'set mut WriteSet<'tables>, run: NexusRun) -> Self {
        Self {
            set,
            run: Box::new(run),
            listed_status: None,
        }
    }

    /// Loads a run for a change; `None` when it does not exist.
    pub(crate) fn load(
        set: &'set mut WriteSet<'tables>,
        run: &RunRef,
    ) -> Result<Option<Self>, Fault> {
        Ok(read::find(&*set, run)?.map(|run| Self::new(set, &run)))
    }

    /// Loads the run that a caller names, or the newest one. Refuses a quarantined run.
    pub(crate) fn find(
        set: &'set mut WriteSet<'tables>,
        namespace: &str,
        operation_id: &str,
        run_id: &str,
    ) -> Result<Self, Stop> {
        let namespace = crate::execution::namespace_of(set, namespace)?;
        let run = read::resolve(&*set, namespace.number, operation_id, run_id)??;
        if !run.quarantined.is_empty() {
            let text = format!("operation is quarantined: {}", run.quarantined);
            return Err(Refusal::Quarantined(text).into());
        }
        Ok(Self::new(set, &run))
    }

    pub(crate) fn is_open(&self) -> bool {
        self.run.closed_at.is_none()
    }

    pub(crate) fn is_active(&self) -> bool {
        self.is_open() && self.run.quarantined.is_empty()
    }

    pub(crate) fn operation(&self) -> Result<NexusOperation, Fault> {
        read::operation(&*self.set, &self.run)
    }

    /// Ends an open operation at once. Its handler learns nothing of that.
    pub(crate) fn terminate(&mut self, reason: &str, identity: &str) -> Result<(), Fault> {
        let operation = self.operation()?;
        stored::disarm(self.set, &self.run.run, &operation);
        stored::delete(self.set, &self.run.run, &operation);
        let identity = identity.to_owned();
        let info = FailureInfo::TerminatedFailureInfo(TerminatedFailureInfo { identity });
        let failure = Failure {
            message: reason.to_owned(),
            failure_info: Some(info),
            ..Failure::default()
        };
        let outcome = NexusOutcome::Failure(Box::new(failure.into()));
        self.close(Status::Terminated, operation, outcome)
    }

    /// Records the end, and starts the retention.
    fn close(
        &mut self,
        status: Status,
        operation: NexusOperation,
        outcome: NexusOutcome,
    ) -> Result<(), Fault> {
        assert!(self.is_open(), "an operation ends once");
        let now = self.set.now;
        self.run.status = status.into();
        self.run.operation = operation;
        self.run.closed_at = Some(now);
        self.run.outcome = Some(outcome);
        retention::begin(self.set, &self.run.run)
    }

    /// A completion that overtakes the start brings its links twice.
    fn add_links(&mut self, links: &[Link]) {
        for link in links.iter().map(Proto::detached) {
            if !self.run.links.contains(&link) {
                self.run.links.push(link);
            }
        }
    }

    /// Ends the change: writes the run, and its row in the list when the status has changed.
    pub(crate) fn finish(mut self) -> Result<(), Fault> {
        self.run.state_transitions += 1;
        let (run, operation) = (&self.run, &self.run.operation);
        if self.listed_status != Some(run.status) {
            let row = VisibilityRow {
                run: run.run.clone(),
                run_id: run.run_id.clone(),
                workflow_type: operation.operation.clone(),
                task_queue: operation.endpoint.clone(),
                status: run.status,
                started_at: operation.scheduled_at,
                execution_at: operation.scheduled_at,
                closed_at: run.closed_at,
                history_length: 0,
                history_bytes: 0,
                state_transitions: run.state_transitions,
                added: Default::default(),
            };
            visibility::put_row(self.set, row, self.listed_status, &run.search_attributes)?;
        }
        let (run, closed) = (run.run.clone(), !self.is_open());
        self.set
            .put(keys::run_key(&run), Record::NexusRun(self.run));
        self.set.end_change(&run);
        self.set.effects.push(Effect::RunChanged { run, closed });
        Ok(())
    }
}

/// Deletes a run with all its records, also if it is open or quarantined.
pub(crate) fn delete(set: &mut WriteSet<'_>, run: &RunRef) -> Result<(), Fault> {
    let Some(execution) = NexusExecution::load(set, run)? else {
        return Ok(());
    };
    if let Some(closed_at) = execution.run.closed_at {
        retention::withdraw(execution.set, run, closed_at)?;
    }
    let NexusExecution { set, run: old, .. } = execution;
    if let Some(operation) = stored::get(set, run, ONLY_OPERATION)? {
        stored::disarm(set, run, &operation);
        stored::delete(set, run, &operation);
    }
    quarantine::end_by_deletion(set, run, &old.quarantined);
    let row = keys::visibility_key(run, old.operation.scheduled_at, old.closed_at);
    visibility::delete_row(set, row, &old.search_attributes)?;
    set.delete(keys::run_key(run));
    set.delete(keys::nexus_input_key(run));
    crate::import::place::forget(set, run, &old.run_id)?;
    set.end_change(run);
    let (run, closed) = (run.clone(), true);
    set.effects.push(Effect::RunChanged { run, closed });
    Ok(())
}

/// Adds the due items and the call that an operation has lost during its quarantine.
pub(crate) fn repair(set: &mut WriteSet<'_>, run: &RunRef) -> Result<(), Fault> {
    if let Some(operation) = stored::get(set, run, ONLY_OPERATION)? {
        stored::arm(set, run, &operation);
    }
    Ok(())
}

impl<'tables> Caller<'tables> for NexusExecution<'_, 'tables> {
    fn write_set(&mut self) -> &mut WriteSet<'tables> {
        self.set
    }

    fn run_ref(&self) -> RunRef {
        self.run.run.clone()
    }

    fn operation_started(
        &mut self,
        _: &NexusOperation,
        _: Timestamp,
        links: Vec<Link>,
    ) -> Result<(), Fault> {
        self.add_links(&links);
        Ok(())
    }

    fn cancel_answered(&mut self, _: &NexusOperation, _: Option<Failure>) -> Result<(), Fault> {
        Ok(())
    }

    fn operation_ended(
        &mut self,
        operation: &NexusOperation,
        end: OperationEnd,
        links: Vec<Link>,
    ) -> Result<(), Fault> {
        self.add_links(&links);
        let failed = |failure| NexusOutcome::Failure(Box::new(Proto::detached(&failure)));
        let (status, outcome) = match end {
            OperationEnd::Completed(result) => {
                let result = Proto::detached(&result);
                (Status::Completed, NexusOutcome::Result(result))
            }
            OperationEnd::Failed(failure) => (Status::Failed, failed(failure)),
            OperationEnd::Canceled(failure) => (Status::Canceled, failed(failure)),
            OperationEnd::TimedOut(failure) => (Status::TimedOut, failed(failure)),
        };
        self.close(status, operation.clone(), outcome)
    }
}
