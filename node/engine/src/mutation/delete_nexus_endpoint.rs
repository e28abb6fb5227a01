//! DeleteNexusEndpoint of the operator service. As in Temporal, the request's version is not
//! compared. Pending operations fail at their next call.

use super::handler::{Handler, Source};
use crate::nexus::endpoint;
use crate::reply::{Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{WriteSet, keys};

pub(super) struct DeleteNexusEndpoint<'a> {
    pub(super) id: &'a str,
}

impl Handler for DeleteNexusEndpoint<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self { id } = *self;
        set.require(Rule::Nexus, "a Nexus endpoint")?;
        let Some(stored) = endpoint::by_id(set, id)? else {
            let text = format!("error deleting nexus endpoint with ID: {id}");
            return Err(Refusal::NotFound(text).into());
        };
        set.delete(keys::nexus_endpoint_name_key(&stored.spec.name));
        set.delete(keys::nexus_endpoint_key(id.as_bytes()));
        Ok(Reply::Done)
    }
}
