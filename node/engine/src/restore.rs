//! Prepares a backup's state for a new cluster: the cluster gets its own id, and workers lose their
//! claims of tasks.
//!
//! This is not a mutation. It changes the files once, before there is a log, and all founding
//! members get the same files. Cluster time continues from the last time in the state.

use crate::execution::{Execution, activity};
use crate::id::{ExecutionKind, NamespaceNumber, RunRef};
use crate::owner::{AnyOwner, Owner};
use crate::read::{namespace, visibility};
use crate::reply::Fault;
use crate::tables::keys::{activity_prefix, pack_holds_key, prefix_end};
use crate::tables::{
    ActivityState, Changes, Key, Record, Tables, WorkflowTaskPhase, WriteSet, wrong_record,
};
use crate::time::Timestamp;

/// Limits the activities that one write set returns to their queues. Each of them touches a few
/// records.
const ACTIVITIES_MAX: usize = 500;

/// Returns the changes that give the state a new cluster id.
///
/// # Errors
/// [`Fault`] when storage is broken, or holds no cluster's state.
pub fn new_cluster(tables: &dyn Tables, cluster_id: &str) -> Result<Changes, Fault> {
    let mut set = WriteSet::new(tables, Timestamp::default(), [0; 16], Vec::new())?;
    if set.meta.cluster_id.is_empty() {
        return Err(Fault::Decode("the state is of no cluster".to_owned()));
    }
    cluster_id.clone_into(&mut set.meta.cluster_id);
    // The old cluster's backups name none of the objects that the new one may delete.
    if set.get(&pack_holds_key())?.is_some() {
        set.delete(pack_holds_key());
    }
    Ok(set.finish().0)
}

/// Iterates over the open runs of all namespaces: in each one the workflows, then the standalone
/// activities.
#[derive(Debug, Clone, Default)]
pub struct OpenRuns {
    namespace: Option<NamespaceNumber>,
    kind: ExecutionKind,
    /// The last row that was returned.
    row: Option<Key>,
}

impl OpenRuns {
    /// Returns the next open runs, at most a slice of the list. Returns none at the end.
    pub fn next(&mut self, tables: &dyn Tables) -> Result<Vec<RunRef>, Fault> {
        loop {
            let Some(namespace) = self.namespace else {
                match self.next_namespace(tables, NamespaceNumber(0))? {
                    true => continue,
                    false => return Ok(Vec::new()),
                }
            };
            let slice = visibility::slice(tables, self.kind, namespace, self.row.as_ref())?;
            let runs: Vec<RunRef> = slice
                .iter()
                .map(visibility::Candidate::row)
                // Open executions come first in the list.
                .take_while(|row| row.closed_at.is_none())
                .map(|row| row.run.clone())
                .collect();
            if let Some(last) = runs.len().checked_sub(1) {
                self.row = slice.get(last).map(|candidate| candidate.key().clone());
                return Ok(runs);
            }
            self.row = None;
            match self.kind {
                ExecutionKind::Workflow => self.kind = ExecutionKind::Activity,
                // Schedules, batch jobs and Nexus operations have no claims.
                ExecutionKind::Activity
                | ExecutionKind::Schedule
                | ExecutionKind::BatchJob
                | ExecutionKind::NexusOperation => {
                    self.kind = ExecutionKind::Workflow;
                    if !self.next_namespace(tables, namespace)? {
                        // Further calls return nothing, too.
                        self.kind = ExecutionKind::Activity;
                        return Ok(Vec::new());
                    }
                }
            }
        }
    }

    fn next_namespace(
        &mut self,
        tables: &dyn Tables,
        after: NamespaceNumber,
    ) -> Result<bool, Fault> {
        let mut next = namespace::page(tables, after, 1)?.pop();
        // The claims of a held import are those of its source, and none of its work is in the indexes.
        while let Some(held) = next.as_ref().filter(|found| found.is_held()) {
            next = namespace::page(tables, held.number, 1)?.pop();
        }
        let next = next.map(|namespace| namespace.number);
        // At the end, the last namespace stays set, so that further calls return nothing, too.
        self.namespace = next.or(self.namespace);
        Ok(next.is_some())
    }
}

/// Returns the changes that void the claim of a run's workflow task. The task returns to its normal
/// queue unchanged. The run loses its sticky queue, because that worker may know a later history.
/// Returns `None` if nothing changes.
pub fn void_workflow_task(tables: &dyn Tables, run: &RunRef) -> Result<Option<Changes>, Fault> {
    let mut set = WriteSet::new(tables, Timestamp::default(), [0; 16], Vec::new())?;
    let Some(mut execution) = load_open_run(&mut set, run)? else {
        return Ok(None);
    };
    execution.leave_no_trace();
    let was_sticky = execution.run.sticky.take().is_some();
    let moved = execution.move_to_normal_queue()?;
    let normal = execution.run.task_queue.clone();
    let started = execution.run.workflow_task.as_mut().and_then(|task| {
        let WorkflowTaskPhase::Started { claim, .. } = task.phase else {
            return None;
        };
        task.queue = normal;
        task.sticky = false;
        Some(claim)
    });
    let returned = started.is_some_and(|claim| execution.return_workflow_task(claim));
    if !(was_sticky || moved || returned) {
        return Ok(None);
    }
    execution.finish()?;
    Ok(Some(set.finish().0))
}

/// Returns the changes that void the claims of a run's activities. The activities return to their
/// queues with the same attempt. Each call checks a limited number of activities after `from` and
/// advances `from`. Returns `None` at the end.
pub fn void_activities(
    tables: &dyn Tables,
    run: &RunRef,
    from: &mut Option<Key>,
) -> Result<Option<Changes>, Fault> {
    let mut set = WriteSet::new(tables, Timestamp::default(), [0; 16], Vec::new())?;
    let prefix = activity_prefix(run);
    let first = match from.as_ref() {
        Some(key) => crate::tables::keys::key_after(key),
        None => prefix.clone(),
    };
    let found = tables.scan(&first, &prefix_end(&prefix), ACTIVITIES_MAX, false)?;
    let Some((last, _)) = found.last() else {
        return Ok(None);
    };
    *from = Some(last.clone());
    let is_started = |record: &Record| {
        matches!(record, Record::Activity(activity)
            if matches!(activity.state, ActivityState::Started { .. }))
    };
    if !found.iter().any(|(_, record)| is_started(record)) {
        return Ok(Some(Changes::new()));
    }
    let Some(mut owner) = AnyOwner::load(&mut set, run)?.filter(Owner::is_active) else {
        return Ok(None);
    };
    if let AnyOwner::Workflow(execution) = &mut owner {
        execution.leave_no_trace();
    }
    for (_, record) in &found {
        let Record::Activity(activity) = &**record else {
            return Err(wrong_record(record));
        };
        match activity.state {
            ActivityState::Started { .. } => activity::put_back(&mut owner, activity.clone())?,
            ActivityState::Queued { .. }
            | ActivityState::Backoff { .. }
            | ActivityState::Paused => {}
        }
    }
    owner.finish()?;
    Ok(Some(set.finish().0))
}

/// Loads a run if it is open and not quarantined.
fn load_open_run<'set, 'tables>(
    set: &'set mut WriteSet<'tables>,
    run: &RunRef,
) -> Result<Option<Execution<'set, 'tables>>, Fault> {
    let execution = Execution::load(set, run)?;
    Ok(execution.filter(|execution| execution.is_open() && execution.run.quarantined.is_empty()))
}
