//! Asks the cluster to keep the packs that backups point to. A backup has no copy of the histories
//! that have moved to the cluster's object store.

use super::series;
use crate::cli::cluster::{Admin, ask_any, leader_of};
use std::time::{Duration, SystemTime};
use steadfast_proto::internal::admin::v1::KeepPacksRequest;
use steadfast_sdk::client::ClientProfile;
use tokio::time::timeout;
use tonic::Code;

/// Covers an election.
const CALL_LIMIT: Duration = Duration::from_secs(30);

/// The name of a hold. It expires 35 days after its last call.
pub(super) struct Hold(String);

pub(super) fn now_unix_ms() -> i64 {
    let now = prost_types::Timestamp::from(SystemTime::now());
    now.seconds * 1_000 + i64::from(now.nanos / 1_000_000)
}

impl Hold {
    pub(super) fn of_series(id: &str) -> Self {
        Self(format!("series {id}"))
    }

    /// The single backups of one day share a hold, because a cluster keeps only some hundred.
    pub(super) fn of_single_backups() -> Self {
        let now = now_unix_ms().div_euclid(1_000);
        let day = now - now.rem_euclid(series::DAY_SECONDS);
        Self(format!("backups since {}", series::name(day)))
    }

    /// Keeps the packs that are in use now, and those that the hold keeps already.
    pub(super) async fn extend(&self, leader: &mut Admin) {
        if let Err(why) = self.call(leader, 0).await {
            // A backup without its moved histories is better than none.
            tracing::warn!(
                "the cluster does not keep its packs for this backup: {why}; if it has an object \
                 store, a restore may lack histories that have moved there"
            );
        }
    }

    /// Releases the packs that were out of use before the oldest backup began.
    pub(super) async fn move_to(&self, profile: &ClientProfile, since_unix_ms: i64) {
        let moved = async {
            let asked = ask_any(&profile.connection, &profile.addresses).await;
            let (mut near, status) = asked.map_err(|why| why.to_string())?;
            let leader = leader_of(&mut near, &status).await;
            let mut leader = leader.map_err(|why| why.to_string())?;
            self.call(&mut leader, since_unix_ms).await
        };
        if let Err(why) = Box::pin(moved).await {
            tracing::warn!("the packs of deleted backups stay until the next backup: {why}");
        }
    }

    async fn call(&self, leader: &mut Admin, since_unix_ms: i64) -> Result<(), String> {
        let request = KeepPacksRequest {
            name: self.0.clone(),
            since_unix_ms,
            release: false,
            now_unix_ms: now_unix_ms(),
        };
        match timeout(CALL_LIMIT, leader.keep_packs(request)).await {
            Ok(Ok(_)) => Ok(()),
            // Such a cluster has no packs. The backup itself reports a missing role.
            Ok(Err(status))
                if matches!(status.code(), Code::Unimplemented | Code::PermissionDenied) =>
            {
                Ok(())
            }
            Ok(Err(status)) => Err(status.message().to_owned()),
            Err(_) => Err("the leader does not answer".to_owned()),
        }
    }
}
