//! Decides which version of the workers gets a task.
//!
//! A queue has one [list](crate::task_queue::TaskList) of tasks for each version, and one for
//! unversioned workers. A poll takes tasks only from the list of its version. `workflow_version`
//! and `activity_version` name the list of a task: when it is queued, again when it is claimed, and
//! when `backlog` moves tasks after a change of routing.

pub(crate) mod backlog;
pub(crate) mod describe;
pub(crate) mod inheritance;
mod overrides;
mod state;

pub use backlog::UnroutedTasks;
pub use overrides::{VersionOverride, pin_without_version};
pub(crate) use overrides::{accept_override, admit};
pub use state::Postponement;
pub(crate) use state::{Behavior, CompletingWorker};

use crate::deployment::{QueueRouting, VersionId, has_queue, queue_routing, ramp_hash};
use crate::id::{QueueKey, RunRef, WorkerVersion};
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{RoutingTarget, Run, WriteSet};
use steadfast_planted::{Bug, planted};
use steadfast_proto::temporal::enums::v1::ContinueAsNewVersioningBehavior;

/// Autoscalers trust these search attributes, so only the server sets them.
pub const VERSION_ATTRIBUTES: [&str; 4] = [
    "TemporalUsedWorkerDeploymentVersions",
    "TemporalWorkerDeployment",
    "TemporalWorkerDeploymentVersion",
    "TemporalWorkflowVersioningBehavior",
];

/// How a task finds its version under any routing of its queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Route {
    Pinned(VersionId),
    /// The current or the ramping version, as this [`ramp_hash`] decides.
    Target(u32),
    /// The ramping version at any percentage. The current version if there is no ramp.
    Ramping,
}

impl Route {
    /// Returns the route of a run's workflow tasks and queries.
    #[must_use]
    pub fn of_run(run: &Run) -> Self {
        let initial = run
            .added
            .versioning
            .as_ref()
            .map(|it| it.initial_behavior());
        match run.pinned_version() {
            Some(version) => Self::Pinned(version),
            None if initial == Some(ContinueAsNewVersioningBehavior::UseRampingVersion) => {
                Self::Ramping
            }
            None => Self::Target(ramp_hash(&run.run.id)),
        }
    }

    /// Returns the version; `None` means unversioned workers.
    #[must_use]
    pub fn version<'a>(&'a self, routing: &'a QueueRouting) -> Option<&'a VersionId> {
        match (self, &routing.ramp) {
            (Self::Pinned(version), _) => Some(version),
            (Self::Target(hash), _) => routing.target(*hash),
            (Self::Ramping, Some(ramp)) => ramp.version.as_ref(),
            (Self::Ramping, None) => routing.current.as_ref(),
        }
    }

    fn resolve(self, set: &WriteSet<'_>, queue: &QueueKey) -> Result<Option<VersionId>, Fault> {
        match self {
            Self::Pinned(version) => Ok(Some(version)),
            Self::Target(_) | Self::Ramping => {
                Ok(self.version(&queue_routing(set, queue)?).cloned())
            }
        }
    }
}

/// Returns the version whose tasks a poller gets, from [`Rule::WorkerDeployments`] on.
#[must_use]
pub fn poller_version(worker: &WorkerVersion) -> Option<VersionId> {
    VersionId::of_worker(worker).filter(VersionId::fits_keys)
}

/// Returns the version that gets the workflow task of a run, also on a sticky queue.
pub(crate) fn workflow_version(set: &WriteSet<'_>, run: &Run) -> Result<Option<VersionId>, Fault> {
    if !set.follows(Rule::WorkerDeployments) {
        return Ok(None);
    }
    let route = match planted(Bug::ClaimIgnoresPin) {
        true => Route::Target(ramp_hash(&run.run.id)),
        false => Route::of_run(run),
    };
    route.resolve(set, &run.normal_queue())
}

/// Returns the version that gets an activity. `workflow` is `None` for a standalone activity.
///
/// While the workflow moves to another version, the result is a version without names. No worker
/// polls its list.
pub(crate) fn activity_version(
    set: &WriteSet<'_>,
    owner: &RunRef,
    workflow: Option<&Run>,
    queue: &QueueKey,
) -> Result<Option<VersionId>, Fault> {
    if !set.follows(Rule::WorkerDeployments) {
        return Ok(None);
    }
    match workflow.and_then(Run::pinned_version) {
        Some(version)
            if has_queue(set, &version, queue)? && !planted(Bug::ActivityClaimIgnoresPin) =>
        {
            Ok(Some(version))
        }
        None if workflow.is_some_and(Run::is_in_transition) => Ok(Some(VersionId::default())),
        Some(_) | None => Route::Target(ramp_hash(&owner.id)).resolve(set, queue),
    }
}

/// Returns what the routing of a run's queue chooses for its workflow id.
pub(crate) fn target_of(set: &WriteSet<'_>, run: &Run) -> Result<RoutingTarget, Fault> {
    let (routing, hash) = (
        queue_routing(set, &run.normal_queue())?,
        ramp_hash(&run.run.id),
    );
    Ok(RoutingTarget {
        version: routing.target(hash).cloned(),
        revision: routing.target_revision(hash),
    })
}

/// Returns the transition that must come before this version starts an activity of the run. There is
/// one if the run's own workflow tasks go to the version now.
pub(crate) fn transition_before_activity(
    set: &WriteSet<'_>,
    run: &Run,
    version: Option<&VersionId>,
) -> Result<Option<RoutingTarget>, Fault> {
    if version == run.last_version() || run.pinned_version().is_some() {
        return Ok(None);
    }
    Ok(Some(target_of(set, run)?).filter(|target| target.version.as_ref() == version))
}

impl WriteSet<'_> {
    /// Returns the version of a poller under the rules in force.
    pub(crate) fn poller_version(&self, worker: &WorkerVersion) -> Option<VersionId> {
        poller_version(worker).filter(|_| self.follows(Rule::WorkerDeployments))
    }
}
