//! The due item that deletes a closed execution, and how an earlier deletion finds that item.
//!
//! The item's time follows from the retention that was in force at the close. So a namespace
//! remembers its earlier retentions, and no execution needs a field for that time.

use crate::id::{NamespaceNumber, RunRef};
use crate::read::namespace::by_number;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{DueKind, EarlierRetention, Namespace, WriteSet, keys};
use crate::time::{Span, Timestamp};

/// The retention when the namespace no longer exists.
const DEFAULT: Span = Span::seconds(24 * 3600);
/// Limits the retentions that a namespace remembers. An item of an older one stays until its time.
const EARLIER_MAX: usize = 64;

/// Returns how long an execution that closes now is kept.
pub(crate) fn of(set: &WriteSet<'_>, namespace: NamespaceNumber) -> Result<Span, Fault> {
    Ok(by_number(set, namespace)?.map_or(DEFAULT, |namespace| namespace.retention))
}

/// Adds the item of an execution that closes now.
pub(crate) fn begin(set: &mut WriteSet<'_>, run: &RunRef) -> Result<(), Fault> {
    let at = set.now.after(of(set, run.namespace)?);
    set.add_due(at, run.clone(), DueKind::Retention);
    Ok(())
}

/// Removes the item of an execution that is being deleted.
pub(crate) fn withdraw(
    set: &mut WriteSet<'_>,
    run: &RunRef,
    closed_at: Timestamp,
) -> Result<(), Fault> {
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

#[derive(Debug, Default, PartialEq)]
pub(crate) struct RetentionRules;

impl RetentionRules {
    pub(crate) fn parse(_: crate::limits::Object<'_>) -> Result<Self, String> {
        Err("not built yet".to_owned())
    }
}
