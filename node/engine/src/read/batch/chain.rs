//! Follows a workflow that has gone on in a later run: by continue-as-new, a retry or cron.

use crate::mutation::BatchTarget;
use crate::read::target::number_of;
use crate::read::target::{StoredRun, current_run, resolve};
use crate::read::visibility::Candidate;
use crate::reply::Fault;
use crate::tables::{BatchJob, Run, Tables};
use steadfast_proto::temporal::workflowservice::v1::start_batch_operation_request::Operation;

/// Whether a job ends whole workflows, and not single runs.
pub(super) fn ends_chains(job: &BatchJob) -> bool {
    matches!(
        job.request.operation,
        Some(Operation::TerminationOperation(_) | Operation::CancellationOperation(_))
    )
}

/// Moves the target of a termination or a cancellation to the run in which its workflow goes on.
pub fn follow_chain(
    tables: &dyn Tables,
    job: &BatchJob,
    target: &mut BatchTarget,
) -> Result<(), Fault> {
    if ends_chains(job)
        && let Ok(run) = resolve(tables, job.run.namespace, &target.id, &target.run_id)?
        && let Some(later) = later_run(tables, &run)?
    {
        target.run_id.clone_from(&later.run_id);
    }
    Ok(())
}

/// Whether a closed run was open when the job began, and its workflow goes on untouched by the job.
pub(super) fn has_escaped(
    tables: &dyn Tables,
    job: &BatchJob,
    candidate: &Candidate<'_>,
) -> Result<bool, Fault> {
    let run = candidate.run()?;
    let Some(run) = run else {
        return Ok(false);
    };
    if next_number(tables, run)? <= Some(job.run.number) {
        return Ok(false);
    }
    let cancels = matches!(
        job.request.operation,
        Some(Operation::CancellationOperation(_))
    );
    let later = later_run(tables, run)?;
    Ok(later.is_some_and(|later| !cancels || later.added.chain_canceled_by.is_none()))
}

fn next_number(tables: &dyn Tables, run: &Run) -> Result<Option<u64>, Fault> {
    let next = run
        .close
        .as_ref()
        .map_or("", |close| &close.new_execution_run_id);
    number_of(tables, run.run.namespace, &run.run.id, next)
}

/// Returns the open run in which a closed one goes on. A new workflow with the same id has another
/// first run.
fn later_run(tables: &dyn Tables, run: &Run) -> Result<Option<StoredRun>, Fault> {
    if next_number(tables, run)?.is_none() {
        return Ok(None);
    }
    let current = current_run(tables, run.run.namespace, &run.run.id)?;
    Ok(current.filter(|current| {
        current.close.is_none() && current.first_execution_run_id == run.first_execution_run_id
    }))
}
