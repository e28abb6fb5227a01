//! Ends the quarantine of a run. Its timers, tasks and messages continue.

use super::handler::{Handler, Source};
use crate::id::RunRef;
use crate::reply::{Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Key, WriteSet, keys};
use crate::{quarantine, repair};

pub(super) struct ReleaseRun<'a>(pub(super) &'a RunRef);

impl Handler for ReleaseRun<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(run) = *self;
        if !set.follows(Rule::QuarantineRelease) || !quarantine::contains(set, run)? {
            return Err(Refusal::NotFound("the execution is not quarantined".to_owned()).into());
        }
        quarantine::set_reason(set, run, "")?;
        set.delete(keys::quarantine_key(run.number));
        repair::one(set, run, Key::new())?;
        Ok(Reply::Done)
    }
}
