//! Finds the run that a request names.

use super::namespace::meta;
use crate::id::uuid_bytes;
use crate::id::{ExecutionKind, NamespaceNumber, RunRef, run_number};
use crate::reply::{Fault, Refusal};
use crate::rules::Rule;
use crate::tables::keys::{
    activity_by_id_key, activity_key, execution_prefix, prefix_end, run_key, run_number_of_key,
};
use crate::tables::{Activity, Record, Run, Tables, run_prefix};
use crate::tables::{ImportedRun, keys::imported_run_key, wrong_record};
use std::ops::Deref;
use std::sync::Arc;

/// Under older rules, limits the deleted runs that a search for the current run skips. Such a run
/// has no record any more, but slices of its history are still being deleted.
const SKIPPED_RUNS_MAX: usize = 1_000;

/// A run's record, shared with the state: reading it copies nothing.
#[derive(Debug, Clone)]
pub struct StoredRun(Arc<Record>);

impl StoredRun {
    pub(crate) fn record(&self) -> Arc<Record> {
        Arc::clone(&self.0)
    }

    pub(crate) fn new(record: Arc<Record>) -> Result<Self, Fault> {
        match &*record {
            Record::Run(_) => Ok(Self(record)),
            other => Err(Fault::Decode(format!("a run's key holds {other:?}"))),
        }
    }
}

impl Deref for StoredRun {
    type Target = Run;
    fn deref(&self) -> &Run {
        let Record::Run(run) = &*self.0 else {
            unreachable!("checked when it was made")
        };
        run
    }
}

/// A pending activity's record, shared with the state.
#[derive(Debug, Clone)]
pub struct StoredActivity(Arc<Record>);

impl Deref for StoredActivity {
    type Target = Activity;
    fn deref(&self) -> &Activity {
        let Record::Activity(activity) = &*self.0 else {
            unreachable!("checked when it was made")
        };
        activity
    }
}

impl StoredActivity {
    pub(super) fn new(record: Arc<Record>) -> Result<Self, Fault> {
        match &*record {
            Record::Activity(_) => Ok(Self(record)),
            other => Err(Fault::Decode(format!("an activity's key holds {other:?}"))),
        }
    }
}

/// Returns a workflow's run; `None` if it does not exist.
pub fn run(tables: &dyn Tables, run: &RunRef) -> Result<Option<StoredRun>, Fault> {
    if run.kind != ExecutionKind::Workflow {
        return Ok(None);
    }
    tables.get(&run_key(run))?.map(StoredRun::new).transpose()
}

pub fn activity(
    tables: &dyn Tables,
    run: &RunRef,
    scheduled_event_id: i64,
) -> Result<Option<StoredActivity>, Fault> {
    tables
        .get(&activity_key(run, scheduled_event_id))?
        .map(StoredActivity::new)
        .transpose()
}

pub fn activity_by_id(
    tables: &dyn Tables,
    run: &RunRef,
    activity_id: &str,
) -> Result<Option<StoredActivity>, Fault> {
    match tables
        .get(&activity_by_id_key(run, activity_id))?
        .as_deref()
    {
        Some(Record::ActivityById(scheduled_event_id)) => {
            activity(tables, run, *scheduled_event_id)
        }
        Some(other) => Err(Fault::Decode(format!(
            "an activity id's key holds {other:?}"
        ))),
        None => Ok(None),
    }
}

/// Finds the run that a request names by id, or the newest run if `run_id` is empty.
///
/// # Errors
/// [`Fault`] when storage is broken. The inner refusal is NOT_FOUND with Temporal's text.
pub fn resolve(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    workflow_id: &str,
    run_id: &str,
) -> Result<Result<StoredRun, Refusal>, Fault> {
    if run_id.is_empty() {
        let current = current_run(tables, namespace, workflow_id)?;
        return Ok(current.ok_or_else(|| workflow_not_found(workflow_id)));
    }
    let found = locate(
        tables,
        ExecutionKind::Workflow,
        namespace,
        workflow_id,
        run_id,
    )?;
    let found = found
        .map(|(_, record)| StoredRun::new(record))
        .transpose()?;
    Ok(found.ok_or_else(|| run_not_found(workflow_id, run_id)))
}

/// Finds a run of any kind by its run id, and returns its own record. The id holds the run's number,
/// unless the run was imported.
pub(crate) fn locate(
    tables: &dyn Tables,
    kind: ExecutionKind,
    namespace: NamespaceNumber,
    id: &str,
    run_id: &str,
) -> Result<Option<(RunRef, Arc<Record>)>, Fault> {
    // Longer ids fit into no key.
    let (Some(uuid), Some(number), true) = (
        uuid_bytes(run_id),
        run_number(run_id),
        id.len() <= usize::from(u16::MAX),
    ) else {
        return Ok(None);
    };
    let with_number = |number| {
        let run = RunRef {
            namespace,
            id: id.to_owned(),
            number,
            kind,
        };
        let record = tables.get(&run_key(&run))?;
        let is_named = |record: &Arc<Record>| match &**record {
            Record::Run(run) => run.run_id.eq_ignore_ascii_case(run_id),
            Record::ActivityRun(run) => run.run_id.eq_ignore_ascii_case(run_id),
            Record::NexusRun(run) => run.run_id.eq_ignore_ascii_case(run_id),
            // The caller reports a record of another family.
            _ => true,
        };
        Ok::<_, Fault>(record.filter(is_named).map(|record| (run, record)))
    };
    if let Some(found) = with_number(number)? {
        return Ok(Some(found));
    }
    let imported = imported_run(tables, &imported_run_key(kind, namespace, id, &uuid))?;
    imported.map_or(Ok(None), |imported| with_number(imported.number))
}

/// Returns the number of a workflow's run. For a deleted run, it is the number that its id holds.
pub(crate) fn number_of(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    workflow_id: &str,
    run_id: &str,
) -> Result<Option<u64>, Fault> {
    let found = locate(
        tables,
        ExecutionKind::Workflow,
        namespace,
        workflow_id,
        run_id,
    )?;
    Ok(found
        .map(|(run, _)| run.number)
        .or_else(|| run_number(run_id)))
}

pub(crate) fn imported_run(tables: &dyn Tables, key: &[u8]) -> Result<Option<ImportedRun>, Fault> {
    match tables.get(key)?.as_deref() {
        Some(Record::ImportedRun(imported)) => Ok(Some(imported.clone())),
        Some(other) => Err(wrong_record(other)),
        None => Ok(None),
    }
}

/// The newest run of a workflow id, unless a still newer one has expired.
pub fn current_run(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    workflow_id: &str,
) -> Result<Option<StoredRun>, Fault> {
    let newest_first = runs(tables, ExecutionKind::Workflow, namespace, workflow_id);
    for (index, reference) in newest_first.enumerate() {
        if let Some(found) = run(tables, &reference?)? {
            return Ok((!found.added.is_replaced).then_some(found));
        }
        if index + 1 == SKIPPED_RUNS_MAX && !meta(tables)?.follows(Rule::CurrentRunBehindDeleted) {
            break;
        }
    }
    Ok(None)
}

/// Returns the runs of an id, the newest first. Deleted runs are among them while slices of their
/// histories are left.
pub(super) fn runs<'a>(
    tables: &'a dyn Tables,
    kind: ExecutionKind,
    namespace: NamespaceNumber,
    id: &'a str,
) -> impl Iterator<Item = Result<RunRef, Fault>> + 'a {
    runs_below(tables, kind, namespace, id, None)
}

/// As [`runs`], but only runs below a number, if there is one.
pub(crate) fn runs_below<'a>(
    tables: &'a dyn Tables,
    kind: ExecutionKind,
    namespace: NamespaceNumber,
    id: &'a str,
    below: Option<u64>,
) -> impl Iterator<Item = Result<RunRef, Fault>> + 'a {
    let reference = move |number| RunRef {
        namespace,
        id: id.to_owned(),
        number,
        kind,
    };
    // Longer ids fit into no key.
    let fits = id.len() <= usize::from(u16::MAX);
    let prefix = fits.then(|| execution_prefix(kind, namespace, id));
    let mut end = prefix.as_ref().map(|prefix| match below {
        Some(number) => run_prefix(&reference(number)),
        None => prefix_end(prefix),
    });
    std::iter::from_fn(move || {
        // A fault ends the search.
        let (from, until) = (prefix.as_ref()?, end.take()?);
        let key = match tables.keys(from, &until, 1, true) {
            Ok(mut last) => last.pop()?,
            Err(fault) => return Some(Err(fault)),
        };
        let Some(number) = run_number_of_key(&key, id) else {
            return Some(Err(Fault::Decode("a run's key is too short".to_owned())));
        };
        let run = reference(number);
        end = Some(run_prefix(&run));
        Some(Ok(run))
    })
}

/// Returns Temporal's error for a workflow id without a run.
#[must_use]
pub fn workflow_not_found(workflow_id: &str) -> Refusal {
    Refusal::NotFound(format!("workflow not found for ID: {workflow_id}"))
}

/// Returns Temporal's error for a run id that does not belong to the workflow id.
#[must_use]
pub fn run_not_found(workflow_id: &str, run_id: &str) -> Refusal {
    Refusal::NotFound(format!(
        "workflow execution not found for workflow ID \"{workflow_id}\" and run ID \"{run_id}\""
    ))
}
