//! Engine versions: which versions the members know, and how to raise the version in force.

use super::{Class, Core, Unavailable};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;
use steadfast_engine::read::namespace;
use steadfast_engine::{Fault, Mutation, Refusal};
use tokio::time::Instant;

/// How long a member's report counts. Nodes report once a second. A member that was silent for
/// longer may have come back with another program.
const REPORT_AGE_MAX: Duration = Duration::from_secs(5);

/// Why the engine version was not raised.
#[derive(Debug, thiserror::Error)]
pub enum RaiseError {
    /// Some members do not know the version, or do not answer.
    #[error("{0}")]
    Refused(String),
    /// The version may or may not have been raised.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    /// The engine refuses the version.
    #[error(transparent)]
    Engine(#[from] Refusal),
    /// The state cannot be read.
    #[error(transparent)]
    Fault(#[from] Fault),
}

/// The newest engine version of each peer, and the time of its report.
#[derive(Debug, Default)]
pub(super) struct Versions(Mutex<BTreeMap<u64, (u32, Instant)>>);

impl Versions {
    pub(super) fn record(&self, peer: u64, newest: u32) {
        let mut reports = self.0.lock();
        reports.insert(peer, (newest, Instant::now()));
    }

    /// Returns the version that a peer has reported; `None` if the report is too old.
    pub(super) fn of(&self, peer: u64) -> Option<u32> {
        let reports = self.0.lock();
        let (newest, at) = reports.get(&peer)?;
        (at.elapsed() <= REPORT_AGE_MAX).then_some(*newest)
    }
}

impl Core {
    /// Returns the newest engine version that a member knows; `None` if that is unknown.
    pub(super) fn newest_engine_version(&self, member: u64) -> Option<u32> {
        if member == self.node_id {
            return Some(self.engine_version);
        }
        self.versions.of(member)
    }

    /// Returns the newest engine version that all members know. Fails if that is older than `to`.
    pub(super) fn newest_common_engine_version(&self, to: u32) -> Result<u32, RaiseError> {
        let Some(raft) = self.raft() else {
            return Err(Unavailable::NoLeader.into());
        };
        let mut all = u32::MAX;
        for id in raft.members().peers.into_keys() {
            let Some(newest) = self.newest_engine_version(id) else {
                return Err(RaiseError::Refused(format!(
                    "node {id} does not answer, so which engine versions it knows is unknown; \
                     start it, or remove it from the cluster"
                )));
            };
            if newest < to {
                return Err(RaiseError::Refused(format!(
                    "node {id} knows engine versions up to {newest}; start it with a newer \
                     program first"
                )));
            }
            all = all.min(newest);
        }
        Ok(all)
    }

    /// Raises the engine version to `to`, or with 0 to the newest that all members know.
    pub(super) async fn raise_engine_version(&self, to: u32) -> Result<u32, RaiseError> {
        let all = self.newest_common_engine_version(to)?;
        let now = namespace::meta(&self.read().await?)?.engine_version;
        let wanted = if to == 0 { all } else { to };
        if wanted < now {
            return Err(RaiseError::Refused(format!(
                "the engine version is {now} and never goes down"
            )));
        }
        if wanted > now {
            let raise = Mutation::RaiseEngineVersion(wanted);
            let raised = self
                .with_office(|office| self.propose(office, Class::Drains, raise))
                .unwrap_or(Err(Unavailable::NotLeader))?;
            raised.await.unwrap_or(Err(Unavailable::Unknown))??;
        }
        Ok(wanted)
    }
}
