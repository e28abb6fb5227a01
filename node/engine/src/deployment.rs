//! Worker deployments: their versions, and the routing of task queues that follows from them.
//!
//! Workers create deployments and versions by polling. Clients choose the current and the ramping
//! version. The status of a version and the routing of a queue are computed from the records, and
//! never stored.

mod change;
mod choose;
mod compute;
mod drainage;
mod ramp_hash;
mod routing;
mod settings;
mod version_id;
mod versions;

pub(crate) use change::Open;
pub use change::{Changed, Choice, DeploymentChange, missing_deployment, missing_version};
pub use compute::changed_compute_config;
pub(crate) use drainage::{check_drainage, due_item as drainage_item};
pub use drainage::{reactivate, set_pinned};
pub use ramp_hash::ramp_hash;
pub use routing::{QueueRouting, Ramp, has_queue, queue_routing};
pub use settings::{DeploymentSettings, settings};
pub use version_id::{UNVERSIONED, VersionId, check_build_id, check_deployment_name};

use crate::id::NamespaceNumber;
use crate::reply::Fault;
use crate::tables::{
    Deployment, DeploymentRouting, DeploymentVersion, Record, Tables, WriteSet, keys, wrong_record,
};
use steadfast_proto::temporal::enums::v1::WorkerDeploymentVersionStatus as Status;

/// Returns a copy of a deployment. Its name must be checked.
pub fn find(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    name: &str,
) -> Result<Option<Deployment>, Fault> {
    match tables
        .get(&keys::deployment_key(namespace, name))?
        .as_deref()
    {
        Some(Record::Deployment(deployment)) => Ok(Some((**deployment).clone())),
        Some(other) => Err(wrong_record(other)),
        None => Ok(None),
    }
}

/// Returns a copy of a version. Names of any length are allowed.
pub fn find_version(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    id: &VersionId,
) -> Result<Option<DeploymentVersion>, Fault> {
    if !id.fits_keys() {
        return Ok(None);
    }
    match tables.get(&keys::version_key(namespace, id))?.as_deref() {
        Some(Record::DeploymentVersion(version)) => Ok(Some((**version).clone())),
        Some(other) => Err(wrong_record(other)),
        None => Ok(None),
    }
}

/// Returns the status of a version; `None` if there is no such version.
pub fn version_status(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    id: &VersionId,
) -> Result<Option<Status>, Fault> {
    let Some(version) = find_version(tables, namespace, id)? else {
        return Ok(None);
    };
    let deployment = find(tables, namespace, &id.deployment)?;
    Ok(deployment.map(|deployment| version.status(&deployment.routing)))
}

fn put_version(set: &mut WriteSet<'_>, namespace: NamespaceNumber, version: DeploymentVersion) {
    let key = keys::version_key(namespace, &version.id);
    set.put(key, Record::DeploymentVersion(Box::new(version)));
}

impl DeploymentRouting {
    /// Returns whether a version is ramping, or a share goes to unversioned workers.
    #[must_use]
    pub fn has_ramp(&self) -> bool {
        self.ramping.is_some() || self.percentage > 0.0
    }

    /// Returns the current and the ramping version of the deployment with this name.
    #[must_use]
    pub fn versions(&self, name: &str) -> (Option<VersionId>, Option<VersionId>) {
        let id = |slot: &Option<String>| Some(VersionId::new(name, slot.as_deref()?));
        (id(&self.current), id(&self.ramping))
    }
}

impl DeploymentVersion {
    /// Returns the status under the routing of its deployment.
    #[must_use]
    pub fn status(&self, routing: &DeploymentRouting) -> Status {
        let build_id = Some(&self.id.build_id);
        match self.drainage {
            _ if routing.current.as_ref() == build_id => Status::Current,
            _ if routing.ramping.as_ref() == build_id => Status::Ramping,
            Some(drainage) if drainage.next_check_at.is_some() => Status::Draining,
            Some(_) => Status::Drained,
            None if self.request_id.is_some() && self.queues.is_empty() => Status::Created,
            None => Status::Inactive,
        }
    }
}
