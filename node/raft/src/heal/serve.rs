//! Sends this node's state to a member whose files are damaged.

use crate::encoding;
use crate::exchange::known_uuid;
use crate::inbound::Served;
use crate::peer::NodeId;
use crate::snapshot_receive::{reporting, send};
use crate::snapshot_send;
use crate::transport::{RefusedReason, Wire};
use crate::types::{LogId, Snapshot};
use crate::wire::{self, Body};
use openraft::async_runtime::WatchReceiver;
use std::time::Duration;
use steadfast_proto::internal::raft::v1 as proto;
use tokio::time::{sleep, timeout};

/// Limits the wait for a new mark. The member then asks again.
const MARK_LIMIT: Duration = Duration::from_secs(60);
const MARK_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Asks for the mark again after this many checks, because a busy node may have left it out.
const CHECKS_OF_A_MARK: u32 = 50;

/// Answers the request of `caller`. The handshake has compared its data directory.
pub(crate) async fn serve(mut wire: Wire, served: &Served, caller: NodeId, request: proto::Fetch) {
    let snapshot = match reporting(&wire.sender, choose(served, caller, request)).await {
        Ok(snapshot) => snapshot,
        Err(answer) => return drop(send(&mut wire, answer).await),
    };
    let vote = served.raft.metrics().borrow_watched().vote;
    match snapshot_send::answer(&served.network, wire, caller, vote, snapshot).await {
        Ok(()) => tracing::warn!(
            peer = caller,
            "a peer has healed its files from this node's"
        ),
        Err(error) => tracing::info!(peer = caller, %error, "a peer has not healed; it asks again"),
    }
}

/// Returns the state to send, or the answer that says why there is none.
async fn choose(served: &Served, caller: NodeId, request: proto::Fetch) -> Result<Snapshot, Body> {
    let is_member = || known_uuid(&served.raft, caller).is_some();
    if request.new_mark || !is_member() {
        // Only a confirmed leader knows that no member and no entry is newer than its own.
        let confirmed = served.reads.get().await;
        confirmed.map_err(|error| elsewhere(served, &error.to_string()))?;
    }
    if !is_member() {
        return Err(Body::Refused(proto::Refused {
            reason: RefusedReason::Uuid.into(),
            message: format!("node {caller} is no member of the cluster any more"),
        }));
    }
    if !served.identity.status.is_sound() {
        return Err(elsewhere(served, "its state may be wrong"));
    }
    let snapshot = if request.new_mark {
        let last = served.log.last().map(encoding::log_id);
        timeout(MARK_LIMIT, mark_after(served, last)).await.ok()
    } else {
        let least = request.not_before.as_ref().map(wire::log_id_from);
        let newest = served.machine.newest_snapshot().await.ok().flatten();
        newest.filter(|snapshot| snapshot.meta.last_log_id >= least)
    };
    snapshot.ok_or_else(|| elsewhere(served, "it has no state that is new enough"))
}

async fn mark_after(served: &Served, last: Option<LogId>) -> Snapshot {
    loop {
        served.identity.status.propose_mark();
        for _ in 0..CHECKS_OF_A_MARK {
            sleep(MARK_CHECK_INTERVAL).await;
            let newest = served.machine.newest_snapshot().await.ok().flatten();
            if let Some(snapshot) = newest.filter(|it| it.meta.last_log_id > last) {
                return snapshot;
            }
        }
    }
}

fn elsewhere(served: &Served, reason: &str) -> Body {
    let metrics = served.raft.metrics();
    let metrics = metrics.borrow_watched();
    let leader = metrics.current_leader;
    let leader = leader.and_then(|id| metrics.membership_config.get_node(&id));
    Body::Elsewhere(proto::FetchElsewhere {
        reason: reason.to_owned(),
        leader_address: leader.map(|it| it.raft_address.clone()).unwrap_or_default(),
    })
}
