//! The dynamic configuration of worker deployments.

use crate::read::namespace::with_config;
use crate::reply::Fault;
use crate::tables::Tables;
use crate::time::Span;

/// The switches, limits and intervals of one namespace. `limits/deployment.rs` has their keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DeploymentSettings {
    pub is_enabled: bool,
    /// Whether an override makes a drained or inactive version drain again.
    pub reactivates: bool,
    /// Whether started events tell a pinned workflow that its queue has another version.
    pub sends_target_change: bool,
    pub deployments_max: usize,
    pub versions_max: usize,
    pub queues_in_version_max: usize,
    pub versions_in_queue_max: usize,
    /// The time from the start of a drainage to its first check.
    pub drainage_grace: Span,
    /// The time between two checks of a drainage.
    pub drainage_interval: Span,
    /// A version has pollers for this long after its last poll.
    pub poller_retention: Span,
}

impl Default for DeploymentSettings {
    fn default() -> Self {
        Self {
            is_enabled: true,
            reactivates: true,
            sends_target_change: true,
            deployments_max: 100,
            versions_max: 100,
            queues_in_version_max: 100,
            versions_in_queue_max: 200,
            drainage_grace: Span::seconds(180),
            drainage_interval: Span::seconds(180),
            poller_retention: Span::seconds(300),
        }
    }
}

/// Returns the settings of the namespace with this name.
pub fn settings(tables: &dyn Tables, namespace: &str) -> Result<DeploymentSettings, Fault> {
    with_config(tables, |config| {
        Ok(config.resolved().limits_in(namespace).deployments)
    })
}
