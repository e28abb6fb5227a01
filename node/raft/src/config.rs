//! Options of a Raft node, with its timing and limits.

use crate::apply_thread::ApplyMode;
use crate::membership::LAG_MAX;
use crate::peer::{NodeId, Peer};
use openraft::{Config, SnapshotPolicy, StepDownPolicy};
use std::ops::RangeInclusive;
use std::time::Duration;

/// Heartbeat intervals that an operator may choose, in milliseconds. With a shorter interval, a
/// slow disk sync causes an election. A longer interval would only suit peers so far away that
/// connecting to them exceeds the connection time-out of one second.
pub const HEARTBEAT_MS: RangeInclusive<u64> = 25..=1000;
/// The default heartbeat interval in milliseconds. Suits round trips of up to 50 ms.
pub const DEFAULT_HEARTBEAT_MS: u64 = 75;

/// Raft's time-outs. A follower without a leader waits for the lease (= `election_max`), then for a
/// random time between `election_min` and `election_max`. Then it starts an election. A follower
/// whose log is behind waits longer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// Time between two heartbeats.
    pub heartbeat: Duration,
    /// Lower limit of the random part of the election time-out.
    pub election_min: Duration,
    /// Upper limit of the random part of the election time-out. Also the length of the leader's
    /// lease.
    pub election_max: Duration,
}

impl Timing {
    /// Returns the time-outs for a heartbeat interval. A follower tolerates three missed
    /// heartbeats, and the values pass openraft's checks.
    #[must_use]
    pub fn of_heartbeat(heartbeat: Duration) -> Timing {
        Timing {
            heartbeat,
            election_min: heartbeat * 8 / 3,
            election_max: heartbeat * 16 / 3,
        }
    }
}

impl Default for Timing {
    /// Followers notice a lost leader within 0.6 to 0.8 s. A disk that stalls for 200 ms causes no
    /// election.
    fn default() -> Self {
        Timing::of_heartbeat(Duration::from_millis(DEFAULT_HEARTBEAT_MS))
    }
}

/// Options that a node is started with.
#[derive(Debug, Clone)]
pub struct RaftOptions {
    pub node_id: NodeId,
    /// This node's addresses and the identity of its data directory.
    pub peer: Peer,
    /// Name of the cluster, at most 128 bytes. Lanes from a cluster with another name are refused.
    pub cluster_name: String,
    /// Number of the Raft group (shard). There is only one group.
    pub group: u64,
    pub timing: Timing,
    /// Whether the state machine runs on its own thread.
    pub apply: ApplyMode,
    /// Seed of all random numbers in this crate, such as election time-outs. Comes from the
    /// system's entropy, or from the seed of a simulation.
    pub seed: u64,
    /// Number of applied entries that the log keeps below the newest durable snapshot. A follower
    /// that was away for a restart catches up from these entries. A follower further behind
    /// receives a snapshot.
    pub keep_entries: u64,
    /// Limits the bytes of these entries, because a start reads the whole log.
    pub keep_bytes: u64,
    /// Limits the sending of a snapshot, in bytes per second.
    pub snapshot_rate: u64,
    /// Whether this node was started before but had not become a member by then. Its log then
    /// proves neither that the node is a member nor that the node was removed. A new node is always
    /// treated this way.
    pub joins: bool,
}

impl RaftOptions {
    /// Returns the default options.
    pub fn new(node_id: NodeId, peer: Peer, cluster_name: impl Into<String>, seed: u64) -> Self {
        RaftOptions {
            node_id,
            peer,
            cluster_name: cluster_name.into(),
            group: 0,
            timing: Timing::default(),
            apply: ApplyMode::Thread,
            seed,
            keep_entries: 20_000,
            keep_bytes: 128 << 20,
            snapshot_rate: 64 << 20,
            joins: false,
        }
    }

    pub(crate) fn config(&self) -> Config {
        let heartbeat = millis(self.timing.heartbeat);
        Config {
            cluster_name: self.cluster_name.clone(),
            heartbeat_interval: heartbeat,
            // A follower's answer to entries renews the lease too, so no extra heartbeat is needed
            // then.
            heartbeat_min_interval: Some(heartbeat),
            election_timeout_min: millis(self.timing.election_min),
            election_timeout_max: millis(self.timing.election_max),
            enable_pre_vote: Some(true),
            max_payload_entries: 1024,
            api_batch_capacity: 4096,
            api_batch_linger_ms: 0,
            max_append_entries: Some(4096),
            // Limits memory. The node admits at most 4,096 mutations, so this queue rarely fills
            // up.
            api_channel_size: Some(8192),
            // The node triggers a snapshot when a delta file is durable, so openraft need not count
            // entries.
            snapshot_policy: SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: self.keep_entries,
            purge_batch_size: 1024,
            replication_lag_threshold: LAG_MAX,
            install_snapshot_timeout: 120_000,
            // After a restart the state may be older than the log. The node must replay the log
            // before it leads.
            enable_leader_restore: Some(false),
            // A leader without answers from a majority pauses its heartbeats from time to time.
            // Followers that still receive them can then elect a leader that reaches a majority.
            quorum_loss_probe_interval: Some(2 * millis(self.timing.election_max)),
            // A log that has lost entries may have broken its promises to the leader, so openraft
            // must not accept such a log silently.
            allow_log_reversion: None,
            // A removed leader continues for this long, so that the other members learn of the
            // removal.
            removed_leader_step_down: StepDownPolicy::After(2 * heartbeat),
            backoff: "50ms 100ms 200ms 500ms 1s".to_owned(),
            ..Config::default()
        }
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn openraft_accepts_the_timing_and_safety_settings_hold() {
        let config = RaftOptions::new(1, Peer::default(), "c", 1)
            .config()
            .validate()
            .unwrap();
        assert_eq!(config.enable_pre_vote, Some(true));
        assert_eq!(config.enable_leader_restore, Some(false));
        assert_eq!(config.allow_log_reversion, None);
        assert!(config.election_timeout_min > 2 * config.heartbeat_interval);
        assert_eq!(config.heartbeat_interval, 75);
        assert_eq!(config.election_timeout_min, 200);
        assert_eq!(config.election_timeout_max, 400);
    }

    #[test]
    fn openraft_accepts_each_heartbeat_interval_that_an_operator_may_choose() {
        for heartbeat in HEARTBEAT_MS {
            let mut options = RaftOptions::new(1, Peer::default(), "c", 1);
            options.timing = Timing::of_heartbeat(Duration::from_millis(heartbeat));
            options.config().validate().unwrap();
        }
    }
}
