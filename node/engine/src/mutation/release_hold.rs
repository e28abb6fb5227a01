//! Ends the hold of a restored cluster. A repeated release does nothing.

use super::handler::{Handler, Source};
use crate::hold;
use crate::reply::{Reply, Stop};
use crate::rules::Rule;
use crate::tables::{WriteSet, keys};

pub(super) struct ReleaseHold;

impl Handler for ReleaseHold {
    const SOURCE: Source = Source::Shell;

    /// Needs no effect: the leader's loops begin when the record is gone, and read the state.
    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        set.require(Rule::RestoreHold, "a hold")?;
        if hold::find(set)?.is_some() {
            set.delete(keys::hold_key());
        }
        Ok(Reply::Done)
    }
}
