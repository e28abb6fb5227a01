//! Checks that no callback is lost: each one has its call or its retry, or waits for an end that can
//! still come.

use super::Report;
use crate::callback::{self, call_of};
use crate::id::RunRef;
use crate::outgoing::{CallKind, Destination, ReadyCall};
use crate::reply::Fault;
use crate::tables::{CallbackState, CallbackTotals, Key, Tables};
use crate::time::Timestamp;
use prost::Message;

/// `may_wait` says that the execution is open, or that a later run can have its callbacks.
pub(super) fn check(
    tables: &dyn Tables,
    run: &RunRef,
    totals: Option<CallbackTotals>,
    may_wait: bool,
    report: &mut Report,
) -> Result<(), Fault> {
    let name = |number| format!("{}/{}: callback {number}", run.id, run.number);
    let is_indexed = |key: Key| super::pending::is_indexed(tables, run, &key);
    let (mut count, mut bytes, mut untried) = (0, 0, 0);
    for found in callback::all(tables, run)? {
        count += 1;
        bytes += found.target.encoded_len() as u64;
        let (call, kind) = (call_of(run, found.number), CallKind::Callback);
        let goes_on = match found.state {
            CallbackState::Tentative | CallbackState::Standby => may_wait,
            CallbackState::Scheduled => {
                untried += u64::from(found.attempt == 0);
                let has_call = callback::call::load(tables, &call, Timestamp(0))?.is_some();
                let destination = Destination::new(run.namespace, kind, found.url());
                has_call && is_indexed(ReadyCall { destination, call }.key())?
            }
            CallbackState::BackingOff { .. } => {
                found.retry_key(run).map_or(Ok(false), is_indexed)?
            }
            CallbackState::Succeeded | CallbackState::Failed => true,
        };
        report.require(goes_on, || {
            format!("{} is {:?} for ever", name(found.number), found.state)
        });
    }
    let totals = totals.unwrap_or_default();
    report.require(
        (count, bytes, untried) == (totals.count, totals.bytes, totals.untried),
        || format!("{}: {totals:?} are wrong", name(totals.last_number)),
    );
    Ok(())
}
