//! Takes a call out of the index of ready calls, because its owner is gone or quarantined.

use super::handler::{Handler, Source};
use crate::id::RunRef;
use crate::outgoing::{self, ReadyCall};
use crate::quarantine;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Tables, WriteSet};

pub(super) struct DropCall<'a>(pub(super) &'a ReadyCall);

impl Handler for DropCall<'_> {
    const SOURCE: Source = Source::Duty;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        set.require(Rule::Nexus, "An outgoing call")?;
        let (key, call) = (self.0.key(), &self.0.call);
        let Some(record) = set.get(&key)? else {
            return Err(Refusal::NotFound("the call is not ready".to_owned()).into());
        };
        if quarantine::contains(set, &call.run)? {
            quarantine::hold(set, &call.run, key, (*record).clone());
        } else if outgoing::load(&*set, call, set.now)?.is_none() {
            set.delete(key);
        } else {
            return Err(Refusal::FailedPrecondition("the call is still needed".to_owned()).into());
        }
        Ok(Reply::Done)
    }

    fn run(&self, _: &dyn Tables) -> Result<Option<RunRef>, Fault> {
        Ok(Some(self.0.call.run.clone()))
    }
}
