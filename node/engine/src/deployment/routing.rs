//! The routing of one task queue, which follows from the deployments whose workers poll it.

use super::VersionId;
use crate::id::QueueKey;
use crate::reply::Fault;
use crate::tables::{DeploymentRouting, Record, Tables, keys, wrong_record};
use crate::time::Timestamp;
use std::collections::BTreeSet;

/// Says which workers get the tasks of a queue that are not pinned. The default is the routing of a
/// queue without versions.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct QueueRouting {
    /// `None` means unversioned workers.
    pub current: Option<VersionId>,
    /// The revision of the deployment that decides `current`.
    pub revision: i64,
    pub current_changed_at: Option<Timestamp>,
    pub ramp: Option<Ramp>,
    /// Also set after the end of a ramp.
    pub ramp_changed_at: Option<Timestamp>,
}

/// A share of the workflows that goes to other workers than the current ones.
#[derive(Debug, Clone, PartialEq)]
pub struct Ramp {
    /// `None` means unversioned workers.
    pub version: Option<VersionId>,
    /// From 0 to 100.
    pub percentage: f32,
    /// The revision of the deployment that decides the ramp.
    pub revision: i64,
}

impl Ramp {
    /// Returns whether the ramp takes the workflows with this [`ramp_hash`](super::ramp_hash()).
    #[must_use]
    pub fn takes(&self, ramp_hash: u32) -> bool {
        let position = 100.0 * (f64::from(ramp_hash) / 4_294_967_296.0);
        self.percentage > 0.0 && position <= f64::from(self.percentage)
    }
}

impl QueueRouting {
    /// Returns the version for the workflows with this hash; `None` means unversioned workers.
    #[must_use]
    pub fn target(&self, ramp_hash: u32) -> Option<&VersionId> {
        let ramp = self.ramp.as_ref().filter(|ramp| ramp.takes(ramp_hash));
        ramp.map_or(self.current.as_ref(), |ramp| ramp.version.as_ref())
    }

    /// Returns the revision of the routing that gives [`QueueRouting::target`].
    #[must_use]
    pub fn target_revision(&self, ramp_hash: u32) -> i64 {
        let ramp = self.ramp.as_ref().filter(|ramp| ramp.takes(ramp_hash));
        ramp.map_or(self.revision, |ramp| ramp.revision)
    }

    /// Takes the choices of one deployment where they win. A version that has the queue wins over
    /// unversioned workers; otherwise the later choice wins.
    fn add(&mut self, name: &str, routing: &DeploymentRouting, members: &BTreeSet<VersionId>) {
        let member = |build_id: &Option<String>| {
            let version = VersionId::new(name, build_id.as_deref()?);
            members.contains(&version).then_some(version)
        };
        let current = member(&routing.current);
        // A choice of a version that lacks the queue says nothing about the queue.
        if current.is_some() == routing.current.is_some()
            && (current.is_some(), routing.current_changed_at)
                > (self.current.is_some(), self.current_changed_at)
        {
            self.current = current;
            self.current_changed_at = routing.current_changed_at;
            self.revision = routing.revision;
        }
        let version = member(&routing.ramping);
        if version.is_some() != routing.ramping.is_some() {
            return;
        }
        let to_unversioned = routing.ramping.is_none() && routing.percentage > 0.0;
        let ramp = (version.is_some() || to_unversioned).then_some(Ramp {
            version,
            percentage: routing.percentage,
            revision: routing.revision,
        });
        let rank = |ramp: &Option<Ramp>| ramp.as_ref().map(|ramp| ramp.version.is_some());
        if (rank(&ramp), routing.percentage_changed_at) > (rank(&self.ramp), self.ramp_changed_at) {
            self.ramp = ramp;
            self.ramp_changed_at = routing.percentage_changed_at;
        }
    }
}

/// Reads the versions whose workers have polled a queue.
pub(super) fn with_members<T>(
    tables: &dyn Tables,
    queue: &QueueKey,
    read: impl FnOnce(&BTreeSet<VersionId>) -> T,
) -> Result<T, Fault> {
    match tables.get(&keys::queue_versions_key(queue))?.as_deref() {
        Some(Record::QueueVersions(members)) => Ok(read(members)),
        Some(other) => Err(wrong_record(other)),
        None => Ok(read(&BTreeSet::new())),
    }
}

/// Returns whether a worker of this version has polled the queue.
pub fn has_queue(
    tables: &dyn Tables,
    version: &VersionId,
    queue: &QueueKey,
) -> Result<bool, Fault> {
    with_members(tables, queue, |members| members.contains(version))
}

/// Returns the routing of a queue. Reads one key, and one more for each deployment of the queue.
pub fn queue_routing(tables: &dyn Tables, queue: &QueueKey) -> Result<QueueRouting, Fault> {
    with_members(tables, queue, |members| {
        let mut routing = QueueRouting::default();
        let names: BTreeSet<&str> = members.iter().map(|it| &*it.deployment).collect();
        for name in names {
            let key = keys::deployment_key(queue.namespace, name);
            match tables.get(&key)?.as_deref() {
                Some(Record::Deployment(found)) => routing.add(name, &found.routing, members),
                Some(other) => return Err(wrong_record(other)),
                // The namespace is being deleted.
                None => {}
            }
        }
        Ok(routing)
    })?
}
