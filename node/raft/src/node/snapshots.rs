//! The calls of the node that concern snapshots: purges of the log, and rebuilds of peers.

use super::RaftNode;
use crate::handshake::Target;
use crate::membership::MembershipError;
use crate::peer::NodeId;
use crate::transport::LinkError;
use openraft::async_runtime::WatchReceiver;
use std::collections::BTreeSet;
use std::time::Duration;

/// A delayed purge looks this often whether it may go on.
const HOLD_CHECK_INTERVAL: Duration = Duration::from_millis(500);

impl RaftNode {
    /// Tells Raft that a snapshot up to `index` is durable. Raft may then purge the log up to this
    /// index, except for the entries that it keeps for followers that were away. Waits while
    /// the log is held for a peer that catches up from an older snapshot.
    pub async fn snapshot_durable(&self, index: u64) -> Result<(), MembershipError> {
        if self.progress().snapshot.is_some_and(|known| known >= index) {
            return Ok(());
        }
        while self.holds_log() {
            tokio::time::sleep(HOLD_CHECK_INTERVAL).await;
        }
        self.inner
            .raft
            .trigger()
            .snapshot()
            .await
            .map_err(|_| MembershipError::Stopped)
    }

    /// Limits how much the log grows for a peer that catches up, for a disk that has little room.
    pub fn limit_held_log(&self, bytes: u64) {
        self.inner.network.holds.set_limit(bytes);
    }

    fn holds_log(&self) -> bool {
        let followers = if self.holds_leadership() {
            self.peers()
        } else {
            Vec::new()
        };
        // Raft takes the newest snapshot, which may be as new as the last applied entry.
        let applied = self.progress().applied.unwrap_or(0);
        let purged = applied.saturating_sub(self.inner.options.keep_entries);
        self.inner.network.holds.delays_purge(purged, &followers)
    }

    /// Sends this node's newest snapshot to a peer that has a wrong state and asks for a
    /// replacement. Runs in the background, and at most once per peer at a time.
    pub fn send_rebuild(&self, to: NodeId) {
        let Some(peer) = self.members().peers.get(&to).cloned() else {
            return;
        };
        if !self.rebuilding().insert(to) {
            return;
        }
        let node = self.clone();
        let target = Target {
            node_id: to,
            address: peer.raft_address,
            node_uuid: peer.node_uuid,
        };
        self.task("rebuild", async move {
            match node.rebuild(&target).await {
                Ok(()) => tracing::warn!(peer = to, "a peer's state was rebuilt from this node's"),
                Err(error) => tracing::info!(peer = to, %error, "no rebuild; it asks again"),
            }
            node.rebuilding().remove(&to);
        });
    }

    async fn rebuild(&self, target: &Target) -> Result<(), LinkError> {
        let failed = |error: std::io::Error| LinkError::Failed(error.to_string());
        let snapshot = self.inner.machine.newest_snapshot().await.map_err(failed)?;
        let Some(snapshot) = snapshot else {
            return Err(LinkError::Failed("no snapshot here".to_owned()));
        };
        let vote = self.inner.raft.metrics().borrow_watched().vote;
        self.inner.network.rebuild(target, vote, snapshot).await
    }

    fn rebuilding(&self) -> parking_lot::MutexGuard<'_, BTreeSet<NodeId>> {
        self.inner.rebuilding.lock()
    }
}
