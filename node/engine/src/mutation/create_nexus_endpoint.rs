//! CreateNexusEndpoint of the operator service. The proposer has checked the form of the spec.

use super::handler::{Handler, Source};
use crate::id::uuid_text;
use crate::nexus::endpoint;
use crate::reply::{Reply, Stop};
use crate::rules::Rule;
use crate::tables::WriteSet;
use steadfast_proto::temporal::nexus::v1::EndpointSpec;

pub(super) struct CreateNexusEndpoint<'a>(pub(super) &'a EndpointSpec);

impl Handler for CreateNexusEndpoint<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        set.require(Rule::Nexus, "a Nexus endpoint")?;
        endpoint::check_room(set)?;
        let id = uuid_text(&set.draw());
        endpoint::store(set, (&id, 1), self.0, "creating")
    }
}
