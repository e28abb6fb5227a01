//! Keeps an older run from becoming the current run of its id when a newer one expires.
//!
//! The current run is the newest one that exists. So a run that expires marks the run before it as
//! *replaced*, and an id whose newest run has that mark has no current run. The mark stands for all
//! older runs too, so each deletion of a marked run passes it on.

use super::own::{self, Own};
use crate::id::RunRef;
use crate::read::target::runs_below;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::WriteSet;

/// Prepares the deletion of a run whose due item has fired.
pub(crate) fn expire(set: &mut WriteSet<'_>, run: &RunRef) -> Result<(), Fault> {
    if !set.follows(Rule::RetentionByStatus) {
        return Ok(());
    }
    // The same kind of item ends a caller's deletion that has waited for callbacks.
    let has_expired = |own: Own| own.is_closed && !own.delays_deletion;
    if own::read(set, run)?.is_some_and(has_expired) {
        mark_previous(set, run)?;
    }
    Ok(())
}

pub(super) fn mark_previous(set: &mut WriteSet<'_>, run: &RunRef) -> Result<(), Fault> {
    let Some((previous, own)) = previous(set, run)? else {
        return Ok(());
    };
    if own.is_closed && !own.is_replaced {
        own::change(set, &previous, |_, is_replaced| *is_replaced = true)?;
    }
    Ok(())
}

fn previous(set: &WriteSet<'_>, run: &RunRef) -> Result<Option<(RunRef, Own)>, Fault> {
    for older in runs_below(set, run.kind, run.namespace, &run.id, Some(run.number)) {
        let older = older?;
        if let Some(own) = own::read(set, &older)? {
            return Ok(Some((older, own)));
        }
    }
    Ok(None)
}
