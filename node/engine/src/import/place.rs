//! Gives an imported run its number, and removes copies.
//!
//! Runs come in any order, but the highest number of an id must be its current run. So a run that
//! started after all others of its id gets a rising number, and any other a falling one.

use super::begin::NUMBERS;
use super::{RUNS_MAX, Target, conflict, execution_kind, has_imports, hold, invalid};
use crate::activity_execution::ActivityExecution;
use crate::execution::Execution;
use crate::id::{ExecutionKind, NamespaceNumber, RunRef, uuid_bytes};
use crate::mutation::delete_workflow_execution::delete_first_slice;
use crate::read::target::{imported_run, locate, runs_below};
use crate::reply::{Fault, Stop};
use crate::rules::Rule;
use crate::tables::{DueKind, ImportedRun, Key, Record, WriteSet, keys};
use crate::time::{Span, Timestamp};
use crate::{deployment, nexus_execution, schedule};
use std::ops::ControlFlow::{self, Break, Continue};
use steadfast_proto::internal::admin::v1::{self as wire, ImportOutcome};

/// After a removal of more records, the new copy needs a mutation of its own.
const REMOVED_RECORDS_MAX: usize = 1_000;
/// A run whose retention is over stays this long, so that the importer can read it back.
const KEPT_AT_LEAST: Span = Span::seconds(600);

/// When a run was open.
#[derive(Debug, Clone, Copy)]
pub(super) struct Life {
    pub(super) started_at: Timestamp,
    pub(super) closed_at: Option<Timestamp>,
}

impl Life {
    fn of(record: &Record) -> Option<Self> {
        let (started_at, closed_at) = match record {
            Record::Run(run) => (
                run.times.started_at,
                run.close.as_ref().map(|close| close.at),
            ),
            Record::ActivityRun(run) => (run.scheduled_at, run.closed_at),
            Record::NexusRun(run) => (run.operation.scheduled_at, run.closed_at),
            _ => return None,
        };
        Some(Self {
            started_at,
            closed_at,
        })
    }

    /// Runs of one id can start at the same time. Then the one that ends later is the later one.
    fn order(self) -> (Timestamp, Timestamp) {
        (
            self.started_at,
            self.closed_at.unwrap_or(Timestamp(i64::MAX)),
        )
    }
}

/// Removes the older copy of the request's run. Returns the reference for the new one, or the
/// outcome of a step that ends here.
pub(super) fn make_room(
    set: &mut WriteSet<'_>,
    target: &mut Target<'_>,
    kind: ExecutionKind,
    life: Life,
) -> Result<ControlFlow<ImportOutcome, RunRef>, Stop> {
    let (request, namespace) = (target.request, target.namespace.number);
    if request.id.is_empty() || uuid_bytes(&request.run_id).is_none() {
        return Err(invalid(
            "an execution needs an id, and a UUID as its run id",
        ));
    }
    if let Some((copy, _)) = locate(set, kind, namespace, &request.id, &request.run_id)? {
        if request.from_file {
            return Ok(Break(ImportOutcome::Exists));
        }
        discard(set, &copy)?;
    }
    let current = current(set, kind, namespace, &request.id)?;
    let is_latest = current
        .as_ref()
        .is_none_or(|(_, other)| life.order() >= other.order());
    if set.written() > REMOVED_RECORDS_MAX {
        return Ok(Break(ImportOutcome::Again));
    }
    let taken = || {
        conflict("its id has another run in this namespace; use another namespace or id".to_owned())
    };
    match current {
        Some((_, other)) if is_latest && other.closed_at.is_none() && request.from_file => {
            return Err(taken());
        }
        // That run has closed since it was copied. The importer copies it again.
        Some((outdated, other)) if is_latest && other.closed_at.is_none() => {
            discard(set, &outdated)?;
            return Ok(Break(ImportOutcome::Again));
        }
        Some(_) if !is_latest && life.closed_at.is_none() && request.from_file => {
            return Err(taken());
        }
        Some(_) if !is_latest && life.closed_at.is_none() => {
            return Ok(Break(ImportOutcome::Outdated));
        }
        Some((later, _)) if !is_latest && later.number < target.import.older => return Err(taken()),
        Some(_) | None => {}
    }
    let number = next_number(set, target, is_latest)?;
    Ok(Continue(RunRef {
        namespace,
        id: request.id.clone(),
        number,
        kind,
    }))
}

pub(super) fn next_number(
    set: &mut WriteSet<'_>,
    target: &mut Target<'_>,
    is_latest: bool,
) -> Result<u64, Stop> {
    let import = &mut target.import;
    if import.older == import.first || import.newer == import.first + NUMBERS {
        return Err(conflict(format!(
            "a namespace takes at most {} copies",
            NUMBERS / 2
        )));
    }
    let (counter, step) = match (is_latest, target.request.from_file) {
        (true, true) => (&mut set.meta.next_run, 1),
        (true, false) => (&mut import.newer, 1),
        (false, _) => (&mut import.older, -1),
    };
    Ok(std::mem::replace(
        counter,
        counter.saturating_add_signed(step),
    ))
}

fn current(
    set: &WriteSet<'_>,
    kind: ExecutionKind,
    namespace: NamespaceNumber,
    id: &str,
) -> Result<Option<(RunRef, Life)>, Fault> {
    for run in runs_below(set, kind, namespace, id, None) {
        let run = run?;
        if let Some(life) = set.get(&keys::run_key(&run))?.as_deref().and_then(Life::of) {
            return Ok(Some((run, life)));
        }
    }
    Ok(None)
}

/// Ends the copy of a run: records its id, starts its retention, and holds its work.
pub(super) fn record(
    set: &mut WriteSet<'_>,
    target: &Target<'_>,
    run: &RunRef,
    life: Life,
) -> Result<ImportOutcome, Stop> {
    let (request, mut retention) = (target.request, target.namespace.retention);
    if life.closed_at.is_some() && set.follows(Rule::RetentionByStatus) {
        retention = crate::retention::of_copy(set, run, retention, request.is_replaced)?;
    }
    // Somebody who brings an old file wants to look at it.
    let deletion_at = life.closed_at.map(|closed_at| match request.from_file {
        true => set.now.after(retention),
        false => closed_at.after(retention).max(set.now.after(KEPT_AT_LEAST)),
    });
    if let Some(at) = deletion_at {
        set.add_due(at, run.clone(), DueKind::Retention);
        crate::packs::queue_imported(set, run)?;
    }
    let imported = ImportedRun {
        number: run.number,
        deletion_at,
        fingerprint: request.fingerprint,
        proof: None,
    };
    let key = key_of(run, &request.run_id).expect("the run id was checked");
    set.put(key, Record::ImportedRun(imported));
    if !request.from_file {
        hold::hold_changes(set, run.number);
    }
    Ok(ImportOutcome::Done)
}

fn key_of(run: &RunRef, run_id: &str) -> Option<Key> {
    Some(keys::imported_run_key(
        run.kind,
        run.namespace,
        &run.id,
        &uuid_bytes(run_id)?,
    ))
}

/// Forgets the id of a run that is being deleted, if the run was imported.
pub(crate) fn forget(set: &mut WriteSet<'_>, run: &RunRef, run_id: &str) -> Result<(), Fault> {
    if has_imports(set, run.namespace)?
        && let Some(key) = key_of(run, run_id)
        && let Some(imported) = imported_run(set, &key)?
    {
        // An item that is due now drives the rest of this deletion.
        if let Some(at) = imported.deletion_at.filter(|at| *at > set.now) {
            set.delete(keys::due_key(at, run, &DueKind::Retention));
        }
        set.delete(key);
    }
    Ok(())
}

pub(super) fn remove(
    set: &mut WriteSet<'_>,
    target: &Target<'_>,
    kind: ExecutionKind,
) -> Result<(), Fault> {
    let (request, namespace) = (target.request, target.namespace.number);
    match locate(set, kind, namespace, &request.id, &request.run_id)? {
        Some((copy, _)) => {
            // Mostly the original has expired, and then the source has marked the run before it.
            crate::retention::expire(set, &copy)?;
            discard(set, &copy)
        }
        None => Ok(()),
    }
}

/// Deletes an execution of a held namespace. It does not end first, so nobody learns of it.
pub(crate) fn discard(set: &mut WriteSet<'_>, run: &RunRef) -> Result<(), Fault> {
    hold::drop_held(set, run.number)?;
    match run.kind {
        ExecutionKind::Workflow => {
            if let Some(open) = Execution::load(set, run)?.filter(Execution::is_open) {
                deployment::set_pinned(open.set, run, open.run.behavior().pin(), None);
                open.discard_place()?;
            }
            set.end_change(run);
            delete_first_slice(set, run).map(drop)
        }
        ExecutionKind::Activity => {
            ActivityExecution::load(set, run)?.map_or(Ok(()), ActivityExecution::delete)
        }
        ExecutionKind::NexusOperation => nexus_execution::delete(set, run),
        ExecutionKind::Schedule => schedule::delete(set, run),
        ExecutionKind::BatchJob => Ok(()),
    }
}

/// Stores the proofs of copies that have not been replaced since they were read back.
pub(super) fn confirm(
    set: &mut WriteSet<'_>,
    namespace: NamespaceNumber,
    runs: &[wire::ImportedRun],
) -> Result<(), Stop> {
    if runs.len() > RUNS_MAX {
        return Err(invalid(format!("a step confirms at most {RUNS_MAX} runs")));
    }
    for run in runs {
        if let (Some(key), Some(proof)) = (key_of_named(namespace, run), run.proof)
            && let Some(mut imported) = imported_run(set, &key)?
            && imported.fingerprint == proof.fingerprint
        {
            imported.proof = Some(proof.into());
            set.put(key, Record::ImportedRun(imported));
        }
    }
    Ok(())
}

/// Returns `None` if no run can have these ids.
pub(super) fn key_of_named(namespace: NamespaceNumber, run: &wire::ImportedRun) -> Option<Key> {
    let kind =
        execution_kind(run.kind()).filter(|_| run.id.len() <= crate::tables::KEY_BYTES_MAX)?;
    Some(keys::imported_run_key(
        kind,
        namespace,
        &run.id,
        &uuid_bytes(&run.run_id)?,
    ))
}
