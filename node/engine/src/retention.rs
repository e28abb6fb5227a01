//! The due item that deletes a closed execution, and how an earlier deletion finds that item.
//!
//! The item's time follows from the retention that was in force at the close. So a namespace
//! remembers its earlier retentions, and only an execution that got its retention from a rule of
//! `steadfast.retention` needs a field for that time.

mod own;
mod replaced;
mod rules;

pub(crate) use own::read as own;
pub(crate) use replaced::expire;
pub(crate) use rules::{RetentionRules, check_minimum};

use crate::execution::Opening;
use crate::id::{NamespaceNumber, RunRef};
use crate::read;
use crate::read::namespace::by_number;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{
    Activity, DueKind, EarlierRetention, Namespace, ResetPoint, Run, WriteSet, keys,
};
use crate::time::{Span, Timestamp};

/// The retention when the namespace no longer exists.
const DEFAULT: Span = Span::seconds(24 * 3600);
/// Limits the retentions that a namespace remembers. An item of an older one stays until its time.
const EARLIER_MAX: usize = 64;

/// Returns how long an execution that closes now is kept, unless a rule selects it.
pub(crate) fn of(set: &WriteSet<'_>, namespace: NamespaceNumber) -> Result<Span, Fault> {
    Ok(by_number(set, namespace)?.map_or(DEFAULT, |namespace| namespace.retention))
}

/// Adds the item of an execution that closes now.
pub(crate) fn begin(set: &mut WriteSet<'_>, run: &RunRef) -> Result<(), Fault> {
    let at = set.now.after(of(set, run.namespace)?);
    set.add_due(at, run.clone(), DueKind::Retention);
    Ok(())
}

/// As [`begin`], for a workflow that has its last status.
pub(crate) fn begin_workflow(set: &mut WriteSet<'_>, run: &mut Run) -> Result<(), Fault> {
    let Some(span) = own::for_workflow(set, run)? else {
        return begin(set, &run.run);
    };
    run.added.retention = span.0;
    let at = set.now.after(span);
    // The next run of the chain is prepared before the status is known.
    let is_passed_on = |point: &&mut ResetPoint| point.run_id.is_empty() && point.expires_at.0 != 0;
    for point in run.reset_points.iter_mut().filter(is_passed_on) {
        point.expires_at = at;
    }
    set.add_due(at, run.run.clone(), DueKind::Retention);
    Ok(())
}

/// As [`begin`], for a standalone activity that ends with this status.
pub(crate) fn begin_activity(
    set: &mut WriteSet<'_>,
    run: &RunRef,
    status: i32,
    attempts: &mut Activity,
) -> Result<(), Fault> {
    let Some(span) = own::for_activity(set, run, status, attempts)? else {
        return begin(set, run);
    };
    attempts.added.retention = span.0;
    set.add_due(set.now.after(span), run.clone(), DueKind::Retention);
    Ok(())
}

/// Lets the reset points that the next run takes from a closed one expire with that run.
pub(crate) fn expire_carried_points(set: &WriteSet<'_>, next: &mut Opening) -> Result<(), Fault> {
    let (run, started) = (&next.run, &mut next.started);
    let carried = started.prev_auto_reset_points.iter_mut();
    let closed_id = &started.continued_execution_run_id;
    let points = carried.flat_map(|it| &mut it.points);
    let mut points = points.filter(|it| it.run_id == *closed_id).peekable();
    if points.peek().is_none()
        || !set.follows(Rule::RetentionByStatus)
        || set
            .limits_by_number(run.namespace)?
            .features
            .retention
            .is_empty()
    {
        return Ok(());
    }
    if let Ok(closed) = read::resolve(set, run.namespace, &run.id, closed_id)?
        && closed.added.retention != 0
    {
        let at = set.now.after(Span(closed.added.retention));
        points.for_each(|point| point.expire_time = Some(at.to_proto()));
    }
    Ok(())
}

/// Returns the retention of a closed copy. A rule can only extend `of_namespace`, because an import
/// is not released while the source has a run without a copy.
pub(crate) fn of_copy(
    set: &mut WriteSet<'_>,
    run: &RunRef,
    of_namespace: Span,
    is_replaced: bool,
) -> Result<Span, Fault> {
    let longer = own::for_stored(set, run)?.filter(|span| *span > of_namespace);
    if longer.is_some() || is_replaced {
        own::change(set, run, |retention, replaced| {
            (*retention, *replaced) = (longer.map_or(0, |span| span.0), is_replaced);
        })?;
    }
    Ok(longer.unwrap_or(of_namespace))
}

/// Removes the item of an execution that is being deleted. Its records must still exist.
pub(crate) fn withdraw(
    set: &mut WriteSet<'_>,
    run: &RunRef,
    closed_at: Timestamp,
) -> Result<(), Fault> {
    if set.follows(Rule::RetentionByStatus)
        && let Some(own) = own::read(set, run)?
    {
        if own.is_replaced {
            replaced::mark_previous(set, run)?;
        }
        if let Some(span) = own.retention {
            let at = closed_at.after(span);
            set.delete(keys::due_key(at, run, &DueKind::Retention));
            return Ok(());
        }
    }
    let Some(namespace) = by_number(set, run.namespace)? else {
        return Ok(());
    };
    let mut remove = |span| {
        set.delete(keys::due_key(
            closed_at.after(span),
            run,
            &DueKind::Retention,
        ))
    };
    let earlier = namespace.added.earlier_retentions.iter();
    for earlier in earlier.filter(|earlier| earlier.until >= closed_at.0) {
        remove(Span(earlier.span));
        // A change at the very time of the close can have come before it or after it.
        if earlier.until > closed_at.0 {
            return Ok(());
        }
    }
    remove(namespace.retention);
    Ok(())
}

/// Sets the retention of the executions that close from now on.
pub(crate) fn change(set: &WriteSet<'_>, namespace: &mut Namespace, retention: Span) {
    let before = std::mem::replace(&mut namespace.retention, retention);
    if before == retention || !set.follows(Rule::DeletionLeavesNothing) {
        return;
    }
    let earlier = &mut namespace.added.earlier_retentions;
    earlier.retain(|it| Timestamp(it.until).after(Span(it.span)) >= set.now);
    earlier.drain(..earlier.len().saturating_sub(EARLIER_MAX - 1));
    earlier.push(EarlierRetention {
        until: set.now.0,
        span: before.0,
    });
}
