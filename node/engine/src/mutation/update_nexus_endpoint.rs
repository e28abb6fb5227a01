//! UpdateNexusEndpoint of the operator service. Replaces the whole spec. Pending operations use the
//! new target from their next call on.

use super::handler::{Handler, Source};
use crate::nexus::endpoint;
use crate::reply::{Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{WriteSet, keys};
use steadfast_proto::temporal::nexus::v1::EndpointSpec;

pub(super) struct UpdateNexusEndpoint<'a> {
    pub(super) id: &'a str,
    pub(super) version: &'a i64,
    pub(super) spec: &'a EndpointSpec,
}

impl Handler for UpdateNexusEndpoint<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self { id, version, spec } = *self;
        set.require(Rule::Nexus, "a Nexus endpoint")?;
        let Some(stored) = endpoint::by_id(set, id)? else {
            let text = format!("error updating Nexus endpoint. endpoint ID {id} not found");
            return Err(Refusal::NotFound(text).into());
        };
        if stored.version != *version {
            let text = format!(
                "nexus endpoint version mismatch. received: {version} expected {}",
                stored.version
            );
            return Err(Refusal::FailedPrecondition(text).into());
        }
        set.delete(keys::nexus_endpoint_name_key(&stored.spec.name));
        endpoint::store(set, (id, version + 1), spec, "updating")
    }
}
