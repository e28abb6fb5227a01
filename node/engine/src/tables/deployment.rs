//! Worker deployments, their versions, the versions of each task queue, and the index of pinned runs.

use super::key::{INDEXES, Key, KeyWriter, index_family, run_prefix};
use crate::deployment::VersionId;
use crate::id::{NamespaceNumber, QueueKey, RunRef, TaskKind};
use crate::proto::Proto;
use crate::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use steadfast_proto::temporal::compute::v1::ComputeConfig;
use steadfast_proto::temporal::deployment::v1::VersionMetadata;

/// A worker deployment: a name with versions and one routing configuration.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Deployment {
    pub name: String,
    pub created_at: Timestamp,
    /// The id of the request that created it. `None` if a poll or a change of routing did.
    pub request_id: Option<String>,
    /// Orders the list of deployments.
    pub changed_at: Timestamp,
    /// The conflict token: the time of the last call that changed routing or manager.
    pub token: Timestamp,
    pub last_modifier: String,
    /// The only identity that may change the routing and delete versions; empty if all may.
    pub manager: String,
    /// The build ids of its versions, oldest first.
    pub build_ids: Vec<String>,
    pub routing: DeploymentRouting,
}

/// Says which versions of a deployment get new workflows. A missing build id means unversioned workers.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct DeploymentRouting {
    pub current: Option<String>,
    pub ramping: Option<String>,
    /// From 0 to 100. There is no ramp if this is 0 and no build id is ramping.
    pub percentage: f32,
    pub current_changed_at: Option<Timestamp>,
    pub ramping_changed_at: Option<Timestamp>,
    pub percentage_changed_at: Option<Timestamp>,
    /// Counts the changes.
    pub revision: i64,
}

/// One version of a deployment. Its status follows from this record and the deployment's routing.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct DeploymentVersion {
    pub id: VersionId,
    pub created_at: Timestamp,
    /// The id of the request that created it. `None` if a poll or a change of routing did.
    pub request_id: Option<String>,
    /// The task queues that its workers have polled.
    pub queues: BTreeSet<(String, TaskKind)>,
    pub routing_changed_at: Option<Timestamp>,
    pub first_activated_at: Option<Timestamp>,
    pub last_current_at: Option<Timestamp>,
    pub last_deactivated_at: Option<Timestamp>,
    /// `None` while it is current or ramping, and if it never drained.
    pub drainage: Option<Drainage>,
    pub metadata: Option<Proto<VersionMetadata>>,
    pub compute_config: Option<Proto<ComputeConfig>>,
    pub last_modifier: String,
}

/// Says whether open workflows may still be pinned to a version that gets no new ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drainage {
    pub changed_at: Timestamp,
    pub checked_at: Timestamp,
    /// The time of the version's due item. `None` once the version is drained.
    pub next_check_at: Option<Timestamp>,
}

fn writer(family: u8, namespace: NamespaceNumber, more: usize) -> KeyWriter {
    KeyWriter::new(INDEXES, 12 + more)
        .byte(family)
        .u32(namespace.0)
}

fn version_writer(family: u8, namespace: NamespaceNumber, version: &VersionId) -> KeyWriter {
    let bytes = version.deployment.len() + version.build_id.len();
    writer(family, namespace, bytes)
        .text(&version.deployment)
        .text(&version.build_id)
}

#[must_use]
pub fn deployment_key(namespace: NamespaceNumber, name: &str) -> Key {
    writer(index_family::DEPLOYMENT, namespace, name.len())
        .text(name)
        .done()
}

/// All deployments of a namespace.
#[must_use]
pub fn deployments_prefix(namespace: NamespaceNumber) -> Key {
    writer(index_family::DEPLOYMENT, namespace, 0).done()
}

#[must_use]
pub fn version_key(namespace: NamespaceNumber, version: &VersionId) -> Key {
    version_writer(index_family::VERSION, namespace, version).done()
}

/// All versions of all deployments of a namespace.
#[must_use]
pub fn versions_prefix(namespace: NamespaceNumber) -> Key {
    writer(index_family::VERSION, namespace, 0).done()
}

/// Key of the versions whose workers have polled a queue.
#[must_use]
pub fn queue_versions_key(queue: &QueueKey) -> Key {
    writer(
        index_family::QUEUE_VERSIONS,
        queue.namespace,
        queue.name.len(),
    )
    .byte(queue.kind.byte())
    .text(&queue.name)
    .done()
}

/// The versions of all queues of a namespace.
#[must_use]
pub fn queue_versions_prefix(namespace: NamespaceNumber) -> Key {
    writer(index_family::QUEUE_VERSIONS, namespace, 0).done()
}

/// Key of an open run that is pinned to a version.
#[must_use]
pub fn pinned_run_key(version: &VersionId, run: &RunRef) -> Key {
    version_writer(index_family::PINNED_RUN, run.namespace, version)
        .raw(&run_prefix(run)[1..])
        .done()
}

/// All open runs that are pinned to a version.
#[must_use]
pub fn pinned_runs_prefix(namespace: NamespaceNumber, version: &VersionId) -> Key {
    version_writer(index_family::PINNED_RUN, namespace, version).done()
}

/// All pinned runs of a namespace.
#[must_use]
pub fn namespace_pinned_runs_prefix(namespace: NamespaceNumber) -> Key {
    writer(index_family::PINNED_RUN, namespace, 0).done()
}
