//! What a workflow's run or a standalone activity keeps about its own retention. An activity keeps it
//! with its attempts, because only that record can get new fields.

use crate::activity_execution::ONLY_ACTIVITY;
use crate::close_status::CloseStatus;
use crate::id::{ExecutionKind, RunRef};
use crate::read::{self, activity::activity_run, target};
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{Activity, Record, Run, Tables, WriteSet, keys};
use crate::time::Span;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Own {
    pub(crate) is_closed: bool,
    /// `None` if the retention of the namespace counts.
    pub(crate) retention: Option<Span>,
    pub(crate) is_replaced: bool,
    pub(super) delays_deletion: bool,
}

/// Returns `None` if the execution is gone, or is of a kind that has no rules.
pub(crate) fn read(tables: &dyn Tables, run: &RunRef) -> Result<Option<Own>, Fault> {
    let given = |nanos| (nanos != 0).then_some(Span(nanos));
    if let Some(found) = read::run(tables, run)? {
        return Ok(Some(Own {
            is_closed: found.close.is_some(),
            retention: given(found.added.retention),
            is_replaced: found.added.is_replaced,
            delays_deletion: found.added.callbacks.is_some_and(|it| it.delays_deletion),
        }));
    }
    let Some(found) = activity_run(tables, run)? else {
        return Ok(None);
    };
    let attempts = target::activity(tables, run, ONLY_ACTIVITY)?;
    Ok(attempts.map(|attempts| Own {
        is_closed: found.closed_at.is_some(),
        retention: given(attempts.added.retention),
        is_replaced: attempts.added.is_replaced,
        delays_deletion: (attempts.added.callbacks).is_some_and(|it| it.delays_deletion),
    }))
}

/// Changes the fields `retention` and `is_replaced` of a stored execution. This is no state transition.
pub(super) fn change(
    set: &mut WriteSet<'_>,
    run: &RunRef,
    change: impl FnOnce(&mut i64, &mut bool),
) -> Result<(), Fault> {
    if let Some(mut found) = set.run(run)? {
        change(&mut found.added.retention, &mut found.added.is_replaced);
        set.put(keys::run_key(run), Record::Run(found));
    } else if run.kind == ExecutionKind::Activity
        && let Some(stored) = target::activity(set, run, ONLY_ACTIVITY)?
    {
        let mut attempts = Box::new(Activity::clone(&stored));
        let added = &mut attempts.added;
        change(&mut added.retention, &mut added.is_replaced);
        let key = keys::activity_key(run, ONLY_ACTIVITY);
        set.put(key, Record::Activity(attempts));
    }
    Ok(())
}

/// Returns the retention that the rules give to a closed workflow.
pub(super) fn for_workflow(set: &WriteSet<'_>, run: &Run) -> Result<Option<Span>, Fault> {
    let status = CloseStatus::of_workflow(run.status);
    by_rule(set, &run.run, &run.workflow_type, status)
}

/// Returns the retention that the rules give to a standalone activity with this status.
pub(super) fn for_activity(
    set: &WriteSet<'_>,
    run: &RunRef,
    status: i32,
    attempts: &Activity,
) -> Result<Option<Span>, Fault> {
    let name = attempts.scheduled.activity_type.as_ref();
    let name = name.map_or("", |it| &it.name);
    by_rule(set, run, name, CloseStatus::of_activity(status))
}

/// Returns the retention that the rules give to a stored execution of any kind.
pub(super) fn for_stored(set: &WriteSet<'_>, run: &RunRef) -> Result<Option<Span>, Fault> {
    if let Some(found) = read::run(set, run)? {
        return for_workflow(set, &found);
    }
    let Some(found) = activity_run(set, run)? else {
        return Ok(None);
    };
    let attempts = read::activity::attempts(set, &found)?;
    for_activity(set, run, found.status, &attempts)
}

fn by_rule(
    set: &WriteSet<'_>,
    run: &RunRef,
    type_name: &str,
    status: Option<CloseStatus>,
) -> Result<Option<Span>, Fault> {
    let Some(status) = status.filter(|_| set.follows(Rule::RetentionByStatus)) else {
        return Ok(None);
    };
    let limits = set.limits_by_number(run.namespace)?;
    let span = limits.features.retention.get(type_name, status);
    // The minimum can have been raised since the rule was set.
    Ok(span.map(|span| span.max(limits.retention_min)))
}
