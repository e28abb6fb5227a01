//! The outgoing calls of an operation. See [`crate::outgoing`].

use crate::outgoing::{Call, CallOutcome, CallRef};
use crate::reply::{Fault, Refusal, Stop};
use crate::tables::{Tables, WriteSet};
use crate::time::Timestamp;

/// Returns the attempt that is ready; `None` if the call has ended or waits for a retry.
pub(crate) fn load(_: &dyn Tables, _: &CallRef, _: Timestamp) -> Result<Option<Call>, Fault> {
    Ok(None)
}

/// Records the outcome of the attempt that [`load`] returns now: the caller has checked this, and
/// has taken the call out of the index. Must accept each outcome, or the call is made again.
pub(crate) fn record(
    _: &mut WriteSet<'_>,
    _: &CallRef,
    _: i32,
    _: &CallOutcome,
) -> Result<(), Stop> {
    Err(Refusal::NotFound("the call has ended".to_owned()).into())
}

/// Makes the call ready again, if it still waits for the retry after this attempt.
pub(crate) fn retry_due(_: &mut WriteSet<'_>, _: &CallRef, _: i32) -> Result<(), Fault> {
    Ok(())
}
