//! CreateNexusEndpoint of the operator service. The proposer has checked the form of the spec.

use super::handler::{Handler, Source};
use crate::id::uuid_text;
use crate::nexus::endpoint::{self, ENDPOINTS_MAX};
use crate::reply::{Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Tables, WriteSet, keys};
use steadfast_proto::temporal::nexus::v1::EndpointSpec;

pub(super) struct CreateNexusEndpoint<'a>(pub(super) &'a EndpointSpec);

impl Handler for CreateNexusEndpoint<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        set.require(Rule::Nexus, "a Nexus endpoint")?;
        let names = keys::nexus_endpoint_name_key("");
        let stored = set.keys(&names, &keys::prefix_end(&names), ENDPOINTS_MAX, false)?;
        if stored.len() == ENDPOINTS_MAX {
            let text = format!(
                "a cluster can have at most {ENDPOINTS_MAX} Nexus endpoints; delete one first"
            );
            return Err(Refusal::FailedPrecondition(text).into());
        }
        let id = uuid_text(&set.draw());
        endpoint::store(set, (&id, 1), self.0, "creating")
    }
}
