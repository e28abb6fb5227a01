//! Finds the parent of a child after resets. A child belongs to the event that initiated it, so its
//! parent is the open run whose history has that event.
//!
//! Older rules follow each run to the run that its last reset created. They lose the child if a run
//! on that way was deleted or reset twice.

use super::load_open_run;
use crate::execution::Execution;
use crate::id::RunRef;
use crate::read::{self, StoredRun};
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{Run, WriteSet};

/// Older rules follow only this many resets.
const OLDER_RESETS_MAX: usize = 100;

/// Returns the open run that has the initiated event of `parent`.
pub(super) fn find_open_parent(
    set: &WriteSet<'_>,
    parent: &RunRef,
    initiated_event_id: i64,
) -> Result<Option<StoredRun>, Fault> {
    let is_open = |run: &StoredRun| run.close.is_none();
    if let Some(run) = read::run(set, parent)?.filter(is_open) {
        return Ok(Some(run));
    }
    match read::target::current_run(set, parent.namespace, &parent.id)?.filter(is_open) {
        Some(run) if has_event_of(set, &run, parent, initiated_event_id)? => Ok(Some(run)),
        Some(_) | None => Ok(None),
    }
}

/// Loads the run that receives a child's reports.
pub(super) fn load_open_parent<'set, 'tables>(
    set: &'set mut WriteSet<'tables>,
    parent: &RunRef,
    initiated_event_id: i64,
) -> Result<Option<Execution<'set, 'tables>>, Fault> {
    if set.follows(Rule::ChildrenFollowResets) {
        return match find_open_parent(set, parent, initiated_event_id)? {
            Some(run) => load_open_run(set, &run.run),
            None => Ok(None),
        };
    }
    let mut at = parent.clone();
    for _ in 0..OLDER_RESETS_MAX {
        let Some(next) = find_fork(set, &at)? else {
            break;
        };
        if !next.shares_event(initiated_event_id) {
            return Ok(None);
        }
        at = next.run.clone();
    }
    load_open_run(set, &at)
}

/// Returns whether `run` is a child of `parent`.
pub(super) fn is_child(set: &WriteSet<'_>, run: &Run, parent: &RunRef) -> Result<bool, Fault> {
    let Some(named) = &run.parent else {
        return Ok(false);
    };
    if !set.follows(Rule::ChildrenFollowResets) {
        return is_fork_of(set, parent, &named.run);
    }
    // An imported child has only the id of its parent's run at first.
    let mut author = named.run.clone();
    if author.number == 0 {
        author.number =
            read::target::number_of(set, author.namespace, &author.id, &named.run_id)?.unwrap_or(0);
    }
    match read::run(set, parent)? {
        Some(parent) => has_event_of(set, &parent, &author, named.initiated_event_id),
        None => Ok(false),
    }
}

/// Returns whether the event with this id is the same one in both runs.
fn has_event_of(
    set: &WriteSet<'_>,
    run: &Run,
    other: &RunRef,
    event_id: i64,
) -> Result<bool, Fault> {
    if run.run.namespace != other.namespace || run.run.id != other.id {
        return Ok(false);
    }
    let mut parts = run.branches.iter();
    if parts.any(|part| part.branch == other.number && event_id <= part.until) {
        return Ok(true);
    }
    let other = read::run(set, other)?;
    Ok(other.is_some_and(|other| other.author_of(event_id) == run.author_of(event_id)))
}

/// Returns whether `run` is `base` or was created from it by resets.
fn is_fork_of(set: &WriteSet<'_>, run: &RunRef, base: &RunRef) -> Result<bool, Fault> {
    let mut at = base.clone();
    for _ in 0..OLDER_RESETS_MAX {
        if at == *run {
            return Ok(true);
        }
        let Some(next) = find_fork(set, &at)? else {
            break;
        };
        at = next.run.clone();
    }
    Ok(false)
}

/// Returns the run that the last reset of `base` created, if that run still exists.
fn find_fork(set: &WriteSet<'_>, base: &RunRef) -> Result<Option<StoredRun>, Fault> {
    let Some(run) = read::run(set, base)?.filter(|run| !run.reset_run_id.is_empty()) else {
        return Ok(None);
    };
    set.budget.spend_record(0);
    let fork = read::resolve(set, base.namespace, &base.id, &run.reset_run_id)?;
    Ok(fork.ok())
}
