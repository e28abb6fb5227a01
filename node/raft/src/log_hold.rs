//! Holds the log for peers that catch up from a snapshot.
//!
//! Such a peer needs all entries after its snapshot. If the leader purged them during the transfer,
//! the peer would need the next snapshot, and under load it would never catch up.

use crate::log_reader::LogReaders;
use crate::node::PeerProgress;
use crate::peer::NodeId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use steadfast_storage::log::Log;
use tokio::time::Instant;

/// The leader keeps log and snapshot this long for a peer that makes no progress. A restart of the
/// peer fits into this time.
pub(crate) const STALL_LIMIT: Duration = Duration::from_secs(120);
/// Limits how much the log grows for a peer. Each segment is an open file, and a start reads all.
const HELD_BYTES_MAX: u64 = 4 << 30;

/// The peers for which the log is held.
#[derive(Debug)]
pub(crate) struct LogHolds {
    log: Log,
    limit_bytes: AtomicU64,
    holds: Mutex<BTreeMap<NodeId, Hold>>,
    pub(crate) readers: Arc<LogReaders>,
}

#[derive(Debug)]
struct Hold {
    /// The bytes that the log had written when the hold began.
    written_before: u64,
    matched: Option<u64>,
    progress_at: Instant,
}

impl LogHolds {
    pub(crate) fn new(log: Log) -> LogHolds {
        LogHolds {
            readers: Arc::new(LogReaders::new(log.clone())),
            log,
            limit_bytes: AtomicU64::new(HELD_BYTES_MAX),
            holds: Mutex::default(),
        }
    }

    pub(crate) fn log(&self) -> &Log {
        &self.log
    }

    pub(crate) fn set_limit(&self, bytes: u64) {
        self.limit_bytes
            .store(bytes.min(HELD_BYTES_MAX), Ordering::Relaxed);
    }

    /// Begins or extends the hold for a peer whose snapshot has made progress.
    pub(crate) fn extend(&self, peer: NodeId) {
        let progress_at = Instant::now();
        let new = Hold {
            written_before: self.log.counters().bytes,
            matched: None,
            progress_at,
        };
        self.holds.lock().entry(peer).or_insert(new).progress_at = progress_at;
    }

    /// Returns whether a purge up to `index` must wait for a reader or one of these followers.
    /// Ends the holds of peers that have caught up, have left, have stalled or have reached the limit.
    pub(crate) fn delays_purge(&self, index: u64, followers: &[PeerProgress]) -> bool {
        let written = self.log.counters().bytes;
        let limit_bytes = self.limit_bytes.load(Ordering::Relaxed);
        let mut holds = self.holds.lock();
        holds.retain(|peer, hold| {
            let follower = followers.iter().find(|follower| follower.id == *peer);
            let Some(follower) = follower.filter(|follower| follower.matched < Some(index)) else {
                return false;
            };
            if follower.matched > hold.matched {
                hold.matched = follower.matched;
                hold.progress_at = Instant::now();
            }
            if written.saturating_sub(hold.written_before) > limit_bytes {
                tracing::warn!(
                    peer,
                    limit_bytes,
                    "the log has outgrown its limit while a peer catches up, so the peer may need \
                     another snapshot; lower the load or speed up the link"
                );
                return false;
            }
            hold.progress_at.elapsed() < STALL_LIMIT
        });
        self.readers.delay_purge(index, limit_bytes) || !holds.is_empty()
    }
}
