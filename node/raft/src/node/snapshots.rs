//! The calls of the node that concern snapshots: purges of the log, and rebuilds of peers.

use super::RaftNode;
use crate::handshake::Target;
use crate::log_reader::LogReader;
use crate::membership::MembershipError;
use crate::peer::NodeId;
use crate::snapshot_receive::SnapshotProgress;
use crate::transport::LinkError;
use openraft::async_runtime::WatchReceiver;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// A delayed purge looks this often whether it may go on.
const HOLD_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// A purge waits this long until Raft knows its snapshot. Raft asks the state machine, which may be
/// busy.
const SNAPSHOT_KNOWN_LIMIT: Duration = Duration::from_secs(10);

impl RaftNode {
    /// Tells Raft that a snapshot up to `index` is durable. Raft may then purge the log up to this
    /// index, except for the entries that it keeps for followers that were away. Waits while
    /// the log is held for a peer that catches up from an older snapshot.
    pub async fn snapshot_durable(&self, index: u64) -> Result<(), MembershipError> {
        let trigger = self.inner.raft.trigger();
        let stopped = |_| MembershipError::Stopped;
        if self.progress().snapshot < Some(index) {
            self.wait_for_holds().await;
            // Raft then purges by the number of entries.
            trigger.snapshot().await.map_err(stopped)?;
        }
        let Some(upto) = self.purge_point(index) else {
            return Ok(());
        };
        // Raft never purges beyond the snapshot that it knows, and does not remember the rest of a
        // request. So a rebuild keeps its entries: Raft learns of no snapshot while one runs.
        if timeout(SNAPSHOT_KNOWN_LIMIT, self.wait_for_snapshot(index))
            .await
            .is_err()
        {
            tracing::debug!(index, "the purge by bytes waits for the next snapshot");
        }
        self.wait_for_holds().await;
        // A leader postpones the purge while it sends these entries.
        trigger.purge_log(upto).await.map_err(stopped)
    }

    /// Returns the bytes of the log's entries after `index`.
    pub fn log_bytes_after(&self, index: u64) -> u64 {
        self.inner.network.holds.log().bytes_after(index)
    }

    /// Returns a reader of the committed log, unless too many are open.
    pub fn open_log_reader(&self, id: u64) -> Option<LogReader> {
        self.inner.network.holds.readers.open(id)
    }

    /// Returns the progress of the snapshot that this node receives now.
    pub fn receiving(&self) -> Option<SnapshotProgress> {
        self.inner.inbound.receiving()
    }

    /// Returns the last entry that exceeds `keep_bytes` behind a snapshot up to `index`.
    fn purge_point(&self, index: u64) -> Option<u64> {
        let log = self.inner.network.holds.log();
        log.purge_point(index, self.inner.options.keep_bytes)
    }

    async fn wait_for_snapshot(&self, index: u64) {
        let mut metrics = self.inner.raft.metrics();
        while self.progress().snapshot < Some(index) && metrics.changed().await.is_ok() {}
    }

    async fn wait_for_holds(&self) {
        while self.holds_log() {
            sleep(HOLD_CHECK_INTERVAL).await;
        }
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
        let by_entries = applied.saturating_sub(self.inner.options.keep_entries);
        let purged = by_entries.max(self.purge_point(applied).unwrap_or(0));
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
