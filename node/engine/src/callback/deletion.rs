//! Callbacks of a run that is deleted.

use super::{Callbacks, all, call_of, change, totals};
use crate::id::RunRef;
use crate::owner::AnyOwner;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{CallbackState, CallbackTotals, DueKind, WriteSet, keys};
use crate::time::{Span, Timestamp};
use crate::{outgoing, quarantine};

/// Limits how long a deletion waits for first attempts.
const DELAY_MAX: Span = Span::seconds(60);

/// Lets the deletion of a closed run wait until each callback has had one attempt. Otherwise a
/// caller would never learn that the execution for which it waits was deleted. Returns whether the
/// deletion waits.
pub(crate) fn delay(set: &mut WriteSet<'_>, run: &RunRef) -> Result<bool, Fault> {
    let Some(totals) = totals(set, run)?.filter(|it| it.untried > 0) else {
        return Ok(false);
    };
    if let Some(reason) = quarantine::reason(set, run)?.filter(|reason| !reason.is_empty()) {
        // A quarantine holds the calls, so it ends here. If the run breaks again, the next deletion
        // does not wait.
        if totals.delays_deletion || !set.follows(Rule::DeletionLeavesNothing) {
            return Ok(false);
        }
        quarantine::set_reason(set, run, "")?;
        quarantine::end_by_deletion(set, run, &reason);
    }
    if let Some(owner) = AnyOwner::load(set, run)? {
        change(owner, |callbacks| callbacks.delay_deletion())?;
    }
    Ok(true)
}

/// Returns whether [`delay`] has been called, and the deletion still waits. Writes nothing.
pub(crate) fn is_delayed(set: &WriteSet<'_>, run: &RunRef) -> Result<bool, Fault> {
    let waits = totals(set, run)?.is_some_and(|it| it.delays_deletion && it.untried > 0);
    Ok(waits && !quarantine::contains(set, run)?)
}

impl Callbacks<'_, '_> {
    fn delay_deletion(&mut self) {
        if !std::mem::replace(&mut self.totals.delays_deletion, true) {
            self.delete_run_after(DELAY_MAX);
        }
    }

    pub(super) fn note_first_attempt(&mut self) {
        self.totals.untried -= 1;
        if self.totals.untried == 0 && self.totals.delays_deletion {
            self.delete_run_after(Span::ZERO);
        }
    }

    fn delete_run_after(&mut self, delay: Span) {
        let at = self.set.now.after(delay);
        if self.set.follows(Rule::DeletionLeavesNothing) {
            withdraw_delay(self.set, self.run, self.totals);
            self.totals.deletion_at = at.0;
        }
        self.set.add_due(at, self.run.clone(), DueKind::Retention);
    }
}

fn withdraw_delay(set: &mut WriteSet<'_>, run: &RunRef, totals: &CallbackTotals) {
    if totals.deletion_at != 0 {
        set.delete(keys::due_key(
            Timestamp(totals.deletion_at),
            run,
            &DueKind::Retention,
        ));
    }
}

/// Deletes the callbacks of a run, if it has any, with their calls and due items.
pub(crate) fn delete_all(
    set: &mut WriteSet<'_>,
    run: &RunRef,
    totals: Option<CallbackTotals>,
) -> Result<(), Fault> {
    let Some(totals) = totals else {
        return Ok(());
    };
    withdraw_delay(set, run, &totals);
    for callback in all(set, run)? {
        if callback.state == CallbackState::Scheduled {
            outgoing::withdraw(set, &call_of(run, callback.number), callback.url());
        } else if let Some(retry) = callback.retry_key(run)
            && set.follows(Rule::DeletionLeavesNothing)
        {
            set.delete(retry);
        }
        set.delete(keys::callback_key(run, callback.number));
    }
    Ok(())
}
