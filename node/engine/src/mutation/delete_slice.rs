//! Deletes the next slice of a run's records.

use super::delete_workflow_execution::{begin_removal, delete_slice};
use super::handler::{Handler, Source};
use crate::activity_execution::ActivityExecution;
use crate::effect::Effect;
use crate::id::{ExecutionKind, RunRef};
use crate::packs::{self, Removal};
use crate::reply::{Fault, Reply, Stop};
use crate::tables::{Run, Tables, WriteSet};
use crate::time::Timestamp;
use steadfast_proto::temporal::enums::v1::NamespaceState;

pub(super) struct DeleteSlice<'a>(pub(super) &'a RunRef);

impl Handler for DeleteSlice<'_> {
    const SOURCE: Source = Source::Shell;

    /// Deletes the first slice if the run's retention has passed or its namespace is deleted. Does
    /// nothing for other runs that still have their record.
    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(run) = *self;
        match run.kind {
            ExecutionKind::Workflow => {}
            ExecutionKind::Activity => return delete_activity(set, run),
            ExecutionKind::NexusOperation => return delete_operation(set, run),
            // Schedules and batch jobs end by their own due items.
            ExecutionKind::Schedule | ExecutionKind::BatchJob => {
                return Ok(Reply::Deleting { more: false });
            }
        }
        let more = match set.run(run)? {
            Some(existing) if !is_expired(set, &existing)? => false,
            Some(_) if packs::delays_expiry(set, run)? => false,
            Some(_) => begin_removal(set, run, Removal::Expiry)?,
            None => delete_slice(set, run)?,
        };
        if more {
            set.effects.push(Effect::DeleteRun(run.clone()));
        }
        Ok(Reply::Deleting { more })
    }

    fn run(&self, _: &dyn Tables) -> Result<Option<RunRef>, Fault> {
        Ok(Some(self.0.clone()))
    }
}

/// Deletes a standalone activity, which has too few records for slices.
fn delete_activity(set: &mut WriteSet<'_>, run: &RunRef) -> Result<Reply, Stop> {
    if let Some(execution) = ActivityExecution::load(set, run)?
        && let Some(closed_at) = execution.run.closed_at
        && is_retention_over(execution.set, run, closed_at)?
    {
        execution.delete()?;
    }
    Ok(Reply::Deleting { more: false })
}

fn delete_operation(set: &mut WriteSet<'_>, run: &RunRef) -> Result<Reply, Stop> {
    let found = crate::read::nexus_execution::find(&*set, run)?;
    if let Some(closed_at) = found.and_then(|found| found.closed_at)
        && is_retention_over(set, run, closed_at)?
    {
        crate::nexus_execution::delete(set, run)?;
    }
    Ok(Reply::Deleting { more: false })
}

fn is_expired(set: &WriteSet<'_>, run: &Run) -> Result<bool, Fault> {
    match &run.close {
        Some(close) => is_retention_over(set, &run.run, close.at),
        None => Ok(false),
    }
}

fn is_retention_over(
    set: &WriteSet<'_>,
    run: &RunRef,
    closed_at: Timestamp,
) -> Result<bool, Fault> {
    let own = match set.follows(crate::rules::Rule::RetentionByStatus) {
        true => crate::retention::own(set, run)?.and_then(|own| own.retention),
        false => None,
    };
    Ok(match set.namespace(run.namespace)? {
        Some(namespace) => {
            namespace.state == i32::from(NamespaceState::Deleted)
                || closed_at.after(own.unwrap_or(namespace.retention)) <= set.now
        }
        None => true,
    })
}
