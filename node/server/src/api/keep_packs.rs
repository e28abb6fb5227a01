//! KeepPacks, with which a series of backups keeps the objects that its backups refer to.

use super::Api;
use super::status::{convert_fault, convert_refusal, convert_unavailable, invalid};
use crate::packs::store_url;
use crate::shard::Class;
use steadfast_engine::packs::{self, PackStep};
use steadfast_engine::time::Span;
use steadfast_engine::{Mutation, Timestamp};
use steadfast_proto::internal::admin::v1 as wire;
use tonic::{Request, Status};
use xxhash_rust::xxh3::xxh3_128;

/// A hold ends this long after its last call. A series that is continued each month keeps its hold.
const LIFETIME: Span = Span::seconds(35 * 86_400);
/// Limits the name of a series, which is a path or a URL.
const NAME_BYTES_MAX: usize = 8_192;
/// The state has a longer name as its hash.
const STORED_NAME_BYTES_MAX: usize = 1_000;

pub(super) async fn keep_packs(
    api: &Api,
    request: Request<wire::KeepPacksRequest>,
) -> Result<wire::KeepPacksResponse, Status> {
    let request = request.into_inner();
    if !(1..=NAME_BYTES_MAX).contains(&request.name.len()) {
        let why = format!("the name must have 1 to {NAME_BYTES_MAX} bytes");
        return Err(invalid(why));
    }
    let name = match request.name.len() <= STORED_NAME_BYTES_MAX {
        true => request.name.clone(),
        false => format!("{:032x}", xxh3_128(request.name.as_bytes())),
    };
    if request.since_unix_ms < 0 || request.now_unix_ms < 0 {
        return Err(invalid("a time must not be before 1970"));
    }
    let holds = packs::holds(&api.read().await?).map_err(|fault| convert_fault(&fault))?;
    let now = api.shard.known_time();
    let since = match request.since_unix_ms {
        0 => {
            let held = holds.iter().find(|hold| hold.name == name);
            held.map_or(now, |hold| hold.since)
        }
        _ => in_cluster_time(&request, now),
    };
    let step = PackStep::Keep {
        name,
        since: since.min(now),
        lifetime: if request.release {
            Span::ZERO
        } else {
            LIFETIME
        },
    };
    let outcome = api.shard.propose(Class::Drains, Mutation::Packs(step));
    match outcome.await.map_err(convert_unavailable)? {
        // The limit of holds must not stop the backups of a cluster that uses no store.
        Err(refusal) if store_url(&api.shard.core).is_some() => Err(convert_refusal(refusal)),
        Ok(_) | Err(_) => Ok(wire::KeepPacksResponse {}),
    }
}

/// A caller whose clock is ahead would release objects too early. One whose clock is behind only
/// keeps them longer.
fn in_cluster_time(request: &wire::KeepPacksRequest, now: Timestamp) -> Timestamp {
    let nanos = |millis: i64| millis.saturating_mul(1_000_000);
    let ahead = nanos(request.now_unix_ms).saturating_sub(now.0).max(0);
    Timestamp(nanos(request.since_unix_ms).saturating_sub(ahead).max(0))
}
