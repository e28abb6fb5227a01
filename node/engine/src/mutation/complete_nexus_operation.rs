//! Ends an asynchronous Nexus operation with the completion that its handler sends.

use super::handler::{Handler, Source};
use crate::outgoing::{CallbackToken, Completion};
use crate::reply::{Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::WriteSet;

pub(super) struct CompleteNexusOperation<'a> {
    pub(super) token: &'a CallbackToken,
    pub(super) completion: &'a Completion,
}

impl Handler for CompleteNexusOperation<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        set.require(Rule::Nexus, "A Nexus operation")?;
        Err(Refusal::NotFound("operation not found".to_owned()).into())
    }
}
