//! Quarantines a run that broke a mutation.

use super::handler::{Handler, Source};
use crate::id::RunRef;
use crate::isolate::REASON_BYTES_MAX;
use crate::quarantine;
use crate::reply::{Refusal, Reply, Stop};
use crate::tables::WriteSet;

pub(super) struct QuarantineRun<'a> {
    pub(super) run: &'a RunRef,
    pub(super) reason: &'a str,
}

impl Handler for QuarantineRun<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self { run, reason } = *self;
        let kept = &reason[..reason.floor_char_boundary(REASON_BYTES_MAX)];
        let kept = if kept.is_empty() { "unknown" } else { kept };
        if !quarantine::set_reason(set, run, kept)? {
            return Err(Refusal::NotFound("execution not found".to_owned()).into());
        }
        quarantine::add_to_index(set, run);
        Ok(Reply::Done)
    }
}
