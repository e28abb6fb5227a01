//! Fires an item of the index of due times. An item whose subject has changed in the meantime is
//! dropped.

mod workflow;

use super::handler::{Handler, Source};
use super::target;
use crate::activity_execution::ActivityExecution;
use crate::batch;
use crate::deployment;
use crate::execution::{Execution, activity};
use crate::id::{ExecutionKind, QueueKey, RunRef};
use crate::namespace;
use crate::nexus;
use crate::outgoing::{self, CallRef};
use crate::owner::{AnyOwner, Owner};
use crate::places;
use crate::quarantine;
use crate::read;
use crate::repair;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::routing;
use crate::rules::Rule;
use crate::schedule::{self, Disk};
use crate::tables::{Due, DueKind, Key, Record, Tables, WriteSet, keys, wrong_record};
use crate::visibility;

pub(super) struct FireDue<'a>(pub(super) &'a Key);

impl FireDue<'_> {
    pub(super) fn fire(&self, set: &mut WriteSet<'_>, disk: Disk) -> Result<Reply, Stop> {
        let Self(key) = *self;
        let due = match set.get(key)?.as_deref() {
            Some(Record::Due(due)) => due.clone(),
            Some(other) => return Err(wrong_record(other).into()),
            None => {
                return Err(Refusal::NotFound("nothing is due under this key".to_owned()).into());
            }
        };
        let at =
            keys::due_time(key).ok_or_else(|| Fault::Decode("a due key is short".to_owned()))?;
        if at > set.now {
            return Err(Refusal::FailedPrecondition("it is not due yet".to_owned()).into());
        }
        if is_held_by_quarantine(&due.kind)
            && set.follows(Rule::QuarantineRelease)
            && quarantine::contains(set, &due.run)?
        {
            quarantine::hold(set, &due.run.clone(), key.clone(), Record::Due(due));
            return Ok(Reply::Done);
        }
        if due.kind == DueKind::Retention {
            if !fire_retention(set, &due.run)? {
                set.delete(key.clone());
            }
            return Ok(Reply::Done);
        }
        set.delete(key.clone());
        if let DueKind::NamespaceDeletion { delete_after } = due.kind {
            namespace::deletion::fire(set, due.run.namespace, delete_after)?;
        } else if let DueKind::Drainage(version) = &due.kind {
            deployment::check_drainage(set, due.run.namespace, version)?;
        } else if due.kind == DueKind::SearchIndex {
            visibility::continue_index(set)?;
        } else if let DueKind::Import(work) = due.kind {
            crate::import::fire(set, &due.run, work)?;
        } else if let DueKind::Admit { from, end } = due.kind {
            places::admit_range(set, from, end)?;
        } else if let DueKind::CheckAttempt(attempt) = &due.kind {
            places::attempts::check(set, attempt)?;
        } else if let DueKind::ResumeRetention { from } = &due.kind {
            crate::packs::continue_retention(set, due.run.namespace, from)?;
        } else if let DueKind::RouteTasks(tasks) = due.kind {
            routing::backlog::route(set, tasks)?;
        } else if let DueKind::Repair { from } = due.kind {
            repair::one(set, &due.run, from)?;
        } else if let DueKind::RepairAll { from } = due.kind {
            repair::all(set, from)?;
        } else if let DueKind::CallRetry {
            kind,
            subject,
            attempt,
        } = due.kind
        {
            let run = due.run;
            outgoing::retry_due(set, &CallRef { run, kind, subject }, attempt)?;
        } else if let DueKind::NexusTimeout { scheduled_event_id } = due.kind {
            nexus::operation::time_out(set, &due.run, scheduled_event_id)?;
        } else if due.run.kind == ExecutionKind::Schedule {
            schedule::fire(set, due, disk)?;
        } else {
            match AnyOwner::load(set, &due.run)?.filter(Owner::is_active) {
                Some(AnyOwner::Workflow(execution)) => fire(execution, key, due)?,
                Some(AnyOwner::Activity(execution)) => fire_activity(execution, &due.kind)?,
                None => {}
            }
        }
        Ok(Reply::Done)
    }
}

impl Handler for FireDue<'_> {
    const SOURCE: Source = Source::Duty;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        self.fire(set, Disk::HasRoom)
    }

    fn run(&self, tables: &dyn Tables) -> Result<Option<RunRef>, Fault> {
        match tables.get(self.0)?.as_deref() {
            Some(Record::Due(due)) => Ok(Some(due.run.clone())),
            Some(_) | None => Ok(None),
        }
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        let record = tables.get(self.0)?;
        let Some(Record::Due(due)) = record.as_deref() else {
            return Ok(Vec::new());
        };
        match due.kind {
            DueKind::ActivityRetry {
                scheduled_event_id, ..
            } => target::activity_queue(tables, &due.run, scheduled_event_id),
            DueKind::UserTimer { .. }
            | DueKind::NexusTimeout { .. }
            | DueKind::ActivityScheduleToStart { .. }
            | DueKind::ActivityScheduleToClose { .. }
            | DueKind::ActivityStartToClose { .. }
            | DueKind::ActivityHeartbeat { .. } => {
                Ok(target::next_queue(read::run(tables, &due.run)?))
            }
            DueKind::WorkflowTaskScheduleToStart { .. }
            | DueKind::WorkflowTaskStartToClose { .. }
            | DueKind::FirstWorkflowTask
            | DueKind::RunTimeout
            | DueKind::ExecutionTimeout => Ok(target::normal_queue(read::run(tables, &due.run)?)),
            DueKind::Schedule | DueKind::ScheduledWorkflowClosed { .. } => {
                Ok(schedule::action_queue(tables, &due.run)?)
            }
            DueKind::Retention
            | DueKind::NamespaceDeletion { .. }
            | DueKind::SearchIndex
            | DueKind::RouteTasks(_)
            | DueKind::RouteActivities { .. }
            | DueKind::Drainage(_)
            | DueKind::CallRetry { .. }
            | DueKind::Repair { .. }
            | DueKind::Import(_)
            | DueKind::Admit { .. }
            | DueKind::ResumeRetention { .. }
            | DueKind::CheckAttempt(_)
            | DueKind::RepairAll { .. } => Ok(Vec::new()),
        }
    }
}

/// The release of a quarantined execution derives its other items again.
fn is_held_by_quarantine(kind: &DueKind) -> bool {
    matches!(
        kind,
        DueKind::Retention | DueKind::ScheduledWorkflowClosed { .. } | DueKind::CallRetry { .. }
    )
}

/// Deletes an execution whose retention has passed. Returns whether records are left.
fn fire_retention(set: &mut WriteSet<'_>, run: &RunRef) -> Result<bool, Fault> {
    if crate::packs::delays_expiry(set, run)? {
        return Ok(false);
    }
    crate::retention::expire(set, run)?;
    match run.kind {
        ExecutionKind::Workflow => super::delete_workflow_execution::fire_retention(set, run),
        ExecutionKind::NexusOperation => crate::nexus_execution::delete(set, run).map(|()| false),
        ExecutionKind::Schedule => {
            set.delete(keys::run_key(run));
            Ok(false)
        }
        ExecutionKind::BatchJob => {
            if let Some(stored) = read::batch::find(&*set, run)?.filter(|stored| !stored.is_open())
            {
                batch::delete(set, &stored)?;
            }
            Ok(false)
        }
        ExecutionKind::Activity => {
            let execution = ActivityExecution::load(set, run)?;
            if let Some(execution) = execution.filter(|execution| !execution.is_open()) {
                execution.delete()?;
            }
            Ok(false)
        }
    }
}

fn fire_activity(mut execution: ActivityExecution<'_, '_>, kind: &DueKind) -> Result<(), Fault> {
    if activity::timeout::fire(&mut execution, kind)? {
        execution.finish()?;
    }
    Ok(())
}

fn fire(mut execution: Execution<'_, '_>, key: &Key, due: Due) -> Result<(), Fault> {
    match due.kind {
        DueKind::UserTimer { timer_id, .. } => workflow::fire_timers(execution, key, timer_id),
        DueKind::WorkflowTaskScheduleToStart { task } => {
            workflow::time_out_sticky_task(execution, task)
        }
        DueKind::WorkflowTaskStartToClose { task } => {
            workflow::time_out_started_task(execution, task)
        }
        DueKind::RouteActivities { from } => {
            activity::route_all_again(&mut execution, from)?;
            execution.store();
            Ok(())
        }
        DueKind::FirstWorkflowTask => workflow::schedule_first_task(execution),
        DueKind::RunTimeout | DueKind::ExecutionTimeout => workflow::time_out_run(execution),
        DueKind::ActivityScheduleToStart { .. }
        | DueKind::ActivityScheduleToClose { .. }
        | DueKind::ActivityStartToClose { .. }
        | DueKind::ActivityHeartbeat { .. }
        | DueKind::ActivityRetry { .. } => {
            if activity::timeout::fire(&mut execution, &due.kind)? {
                execution.finish()?;
            }
            Ok(())
        }
        DueKind::Retention
        | DueKind::Schedule
        | DueKind::ScheduledWorkflowClosed { .. }
        | DueKind::NamespaceDeletion { .. }
        | DueKind::SearchIndex
        | DueKind::RouteTasks(_)
        | DueKind::Drainage(_)
        | DueKind::CallRetry { .. }
        | DueKind::Repair { .. }
        | DueKind::NexusTimeout { .. }
        | DueKind::Import(_)
        | DueKind::Admit { .. }
        | DueKind::ResumeRetention { .. }
        | DueKind::CheckAttempt(_)
        | DueKind::RepairAll { .. } => Ok(()),
    }
}
