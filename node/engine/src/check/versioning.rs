//! Invariants of routing: the tasks of a pinned run wait for its version, and drainage knows the run.

use super::{Report, for_each};
use crate::read::namespace;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{Run, Tables, keys};
use std::collections::BTreeSet;

pub(super) fn check(
    tables: &dyn Tables,
    runs: &[Box<Run>],
    report: &mut Report,
) -> Result<(), Fault> {
    if !namespace::meta(tables)?.follows(Rule::WorkerDeployments) {
        return Ok(());
    }
    let mut pinned = BTreeSet::new();
    for run in runs.iter().filter(|run| run.close.is_none()) {
        let behavior = run.behavior();
        pinned.extend(behavior.pin().map(|it| keys::pinned_run_key(it, &run.run)));
        let (task, version) = (run.workflow_task.as_ref(), run.pinned_version());
        let waits = task.is_some_and(|task| task.queued_number() != 0);
        report.require(
            !waits || version.is_none() || version == run.added.queued_for,
            || format!("{}: its task waits for another version", run.run.id),
        );
    }
    let mut indexed = BTreeSet::new();
    let namespaces: BTreeSet<_> = runs.iter().map(|run| run.run.namespace).collect();
    for namespace in namespaces {
        let prefix = keys::namespace_pinned_runs_prefix(namespace);
        for_each(tables, &prefix, |key, _| {
            indexed.insert(key.clone());
        })?;
    }
    report.require(indexed == pinned, || {
        let wrong: Vec<_> = indexed.symmetric_difference(&pinned).collect();
        format!("the index of pinned runs disagrees with the runs at {wrong:?}")
    });
    Ok(())
}
