//! Reads the keys of worker deployments.

use super::value::{self, Expected};
use crate::deployment::DeploymentSettings;
use crate::time::Span;
use serde_json::Value;

/// Limits each count. One record lists the versions of a deployment or a queue, or the queues of a
/// version, and one mutation changes them all.
const COUNT_MAX: u64 = 2_000;
/// Each check of a drainage is a log entry.
const INTERVAL_MIN: Span = Span::millis(100);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DeploymentKey {
    Enabled,
    Reactivates,
    SendsTargetChange,
    Deployments,
    Versions,
    QueuesInVersion,
    VersionsInQueue,
    DrainageGrace,
    DrainageInterval,
    PollerRetention,
}

impl DeploymentKey {
    pub(super) fn set(self, to: &mut DeploymentSettings, value: &Value) -> Result<(), Expected> {
        let switch = || value.as_bool().ok_or("true or false");
        let count = || value::up_to(value, COUNT_MAX).ok_or("a whole number from 0 to 2000");
        match self {
            Self::Enabled => to.is_enabled = switch()?,
            Self::Reactivates => to.reactivates = switch()?,
            Self::SendsTargetChange => to.sends_target_change = switch()?,
            Self::Deployments => to.deployments_max = count()?,
            Self::Versions => to.versions_max = count()?,
            Self::QueuesInVersion => to.queues_in_version_max = count()?,
            Self::VersionsInQueue => to.versions_in_queue_max = count()?,
            Self::DrainageGrace => to.drainage_grace = value::span(value)?,
            Self::DrainageInterval => to.drainage_interval = value::span(value)?.max(INTERVAL_MIN),
            Self::PollerRetention => to.poller_retention = value::span(value)?,
        }
        Ok(())
    }
}
