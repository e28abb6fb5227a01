//! The status that nodes send each other once a second, in Raft's exchange.

use super::delivery::REPORTED_RETURNS_MAX;
use super::{Core, Office};
use bytes::Bytes;
use prost::Message;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::{Arc, Weak};
use steadfast_engine::mutation::TaskToken;
use steadfast_engine::read::namespace;
use steadfast_engine::{Mutation, Timestamp};
use steadfast_proto::internal::admin::v1::MemberReport;
use steadfast_raft::StatusExchange;
use steadfast_storage::codec;

/// Limit of an encoded status, below Raft's limit of 64 KiB.
const STATUS_BYTES: u64 = 60 << 10;
/// Number of newest digests in a status. Nodes are at most a few marks apart.
const DIGESTS: usize = 8;

#[derive(Debug, Default, Serialize, Deserialize)]
struct Status {
    /// The wall clock.
    wall: Timestamp,
    /// Whether the node leads and has not handed over the leadership.
    leads: bool,
    /// Log index of a mark, and the digest of the state there.
    digests: Vec<(u64, u128)>,
    /// Claimed tasks whose workers are gone.
    returned: Vec<TaskToken>,
    /// The node that should send its files, because the state here differs from the majority's. 0
    /// for none.
    rebuild_from: u64,
    /// The newest engine version that the node knows.
    engine_version: u32,
}

/// The shard's part of the exchange. The reference is weak: the shard holds Raft, and Raft holds
/// this.
pub struct Exchange(Weak<Core>);

impl fmt::Debug for Exchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Exchange")
    }
}

impl Exchange {
    pub(super) fn new(core: &Arc<Core>) -> Self {
        Self(Arc::downgrade(core))
    }
}

impl StatusExchange for Exchange {
    fn status(&self) -> Bytes {
        let Some(core) = self.0.upgrade() else {
            return Bytes::new();
        };
        let digests = core.store.digests();
        let newest = digests.iter().rev().take(DIGESTS);
        let status = Status {
            wall: core.time.clock().wall(),
            leads: core.holds_leadership(),
            digests: newest
                .map(|mark| (mark.position.index, mark.digest))
                .collect(),
            returned: core
                .tasks
                .deliveries
                .report(core.sizes.batch(REPORTED_RETURNS_MAX)),
            rebuild_from: core.rebuild_from(),
            engine_version: core.engine_version,
        };
        codec::encode(&status, STATUS_BYTES)
            .map(Bytes::from)
            .unwrap_or_default()
    }

    fn cluster_id(&self) -> String {
        let Some(core) = self.0.upgrade() else {
            return String::new();
        };
        let meta = namespace::meta(&core.view());
        meta.map(|meta| meta.cluster_id).unwrap_or_default()
    }

    fn report(&self) -> Bytes {
        let report = self.0.upgrade().map(|core| core.report().encode_to_vec());
        report.unwrap_or_default().into()
    }

    fn reported(&self, from: u64, report: Bytes) {
        if let (Some(core), Ok(report)) = (self.0.upgrade(), MemberReport::decode(report)) {
            core.health.disks.record(from, report.disk_level);
            core.record_report(from, report);
        }
    }

    fn is_sound(&self) -> bool {
        self.0.upgrade().is_some_and(|core| core.unsound() == 0)
    }

    fn propose_mark(&self) {
        if let Some(core) = self.0.upgrade().filter(|core| !core.store.frozen_full()) {
            core.with_office(Office::propose_mark);
        }
    }

    fn boot(&self) -> u64 {
        self.0.upgrade().map_or(0, |core| core.boot)
    }

    fn heard(&self, from: u64, boot: u64) {
        if let Some(core) = self.0.upgrade() {
            core.tasks.processes.heard(from, boot);
        }
    }

    fn unreachable(&self, peer: u64) {
        if let Some(core) = self.0.upgrade() {
            core.tasks.processes.unreachable(peer);
        }
    }

    fn received(&self, from: u64, status: Bytes, fresh: bool) {
        if status.is_empty() {
            return;
        }
        let Some(core) = self.0.upgrade() else { return };
        let status: Status = match codec::decode(&status, STATUS_BYTES) {
            Ok(status) => status,
            Err(error) => {
                tracing::debug!(from, %error, "a peer's status makes no sense here");
                return;
            }
        };
        core.time.set_voters(&core.voters());
        if fresh {
            core.time.record_peer_clock(from, status.wall);
            core.time.warn_of_offset();
        }
        core.versions.record(from, status.engine_version);
        if status.leads {
            core.record_leader_contact();
        }
        core.record_digests(from, &status.digests);
        if status.rebuild_from == core.node_id {
            core.send_files_to(from);
        }
        core.with_office(|office| {
            for token in status.returned {
                core.propose_detached(office, Mutation::ReturnTask(token));
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_status_of_the_first_release_is_read_and_written_as_it_was() {
        // Written by commit 471853f. Old and new nodes exchange statuses during an upgrade.
        let bytes = [
            &[1][..],
            &5_i64.to_le_bytes(),
            &[1],
            &1_u64.to_le_bytes(),
            &7_u64.to_le_bytes(),
            &9_u128.to_le_bytes(),
            &0_u64.to_le_bytes(),
            &2_u64.to_le_bytes(),
            &1_u32.to_le_bytes(),
        ]
        .concat();
        let status = Status {
            wall: Timestamp(5),
            leads: true,
            digests: vec![(7, 9)],
            returned: Vec::new(),
            rebuild_from: 2,
            engine_version: 1,
        };
        assert_eq!(codec::encode(&status, STATUS_BYTES).unwrap(), bytes);
        let read: Status = codec::decode(&bytes, STATUS_BYTES).unwrap();
        assert_eq!((read.wall, read.digests), (Timestamp(5), vec![(7, 9)]));
        assert_eq!((read.leads, read.rebuild_from), (true, 2));
        assert_eq!(read.engine_version, 1);
    }
}
