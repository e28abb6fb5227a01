//! Releases a cluster that `steadfast restore --hold` has made.

use super::Api;
use super::status::convert_fault;
use crate::shard::Class;
use steadfast_engine::{Mutation, hold};
use steadfast_proto::internal::admin::v1 as wire;
use tonic::{Request, Status};

pub(super) async fn release_hold(
    api: &Api,
    _: Request<wire::ReleaseHoldRequest>,
) -> Result<wire::ReleaseHoldResponse, Status> {
    let found = hold::find(&api.read().await?).map_err(|fault| convert_fault(&fault))?;
    // A cluster without a hold may have an engine version that lacks the mutation.
    if found.is_some() {
        api.propose_without_reply(Class::Drains, Mutation::ReleaseHold)
            .await?;
    }
    Ok(wire::ReleaseHoldResponse {
        was_held: found.is_some(),
    })
}
