//! The version of a run, and the workers that may get its tasks.

use super::run::Run;
use crate::deployments::{version_link, version_name};
use crate::time;
use crate::visit::Visit;
use maud::{Markup, html};
use steadfast_proto::temporal::deployment::v1::WorkerDeploymentVersion as Version;
use steadfast_proto::temporal::enums::v1::{VersioningBehavior, WorkerVersioningMode};
use steadfast_proto::temporal::taskqueue::v1::PollerInfo;
use steadfast_proto::temporal::workflow::v1::versioning_override::Override;
use steadfast_proto::temporal::workflowservice::v1::DescribeTaskQueueResponse;

/// The workers that a task waits for, on a queue that has versions.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Wanted {
    Pinned(Version),
    Current(Version),
    /// Versioned workers poll, but no version is current.
    Unversioned,
}

impl Run {
    fn version_override(&self) -> Option<&Override> {
        let info = self.info.versioning_info.as_ref()?;
        info.versioning_override.as_ref()?.r#override.as_ref()
    }

    /// Returns the only version that may get the run's next workflow task.
    pub(super) fn pin(&self) -> Option<&Version> {
        let info = self.info.versioning_info.as_ref()?;
        match self.version_override() {
            _ if info.version_transition.is_some() => None,
            Some(Override::Pinned(pinned)) => pinned.version.as_ref(),
            Some(Override::OneTime(once)) => once.target_deployment_version.as_ref(),
            None if info.behavior() == VersioningBehavior::Pinned => {
                info.deployment_version.as_ref()
            }
            Some(Override::AutoUpgrade(_)) | None => None,
        }
    }
}

/// Says on which version a run is, and whether it stays there. Is empty for an unversioned run.
pub(super) fn fact(visit: &Visit, run: &Run) -> Markup {
    let Some(info) = &run.info.versioning_info else {
        return html! {};
    };
    let link = |version: &Version| html! { a href=(version_link(visit, version)) { (version_name(version)) } };
    html! {
        @if let Some(transition) = &info.version_transition {
            "Moves to "
            @match &transition.deployment_version {
                Some(version) => (link(version)),
                None => "unversioned workers",
            }
        } @else if let Some(pin) = run.pin() {
            "Pinned to " (link(pin))
        } @else if let Some(version) = &info.deployment_version {
            "Upgrades automatically from " (link(version))
        } @else if run.version_override().is_some() {
            "Upgrades automatically"
        }
        @match run.version_override() {
            Some(Override::OneTime(_)) => ", by an override for one task",
            Some(Override::Pinned(_) | Override::AutoUpgrade(_)) => ", by an override",
            None => {},
        }
    }
}

fn version_of(poller: &PollerInfo) -> Option<Version> {
    let options = poller.deployment_options.as_ref()?;
    (options.worker_versioning_mode() == WorkerVersioningMode::Versioned).then(|| Version {
        deployment_name: options.deployment_name.clone(),
        build_id: options.build_id.clone(),
    })
}

/// Returns the latest poll of the workers that may get a run's task, and who they are. The page
/// does not know a run's side of a ramp, so the workers of both sides count.
pub(super) fn last_poll(
    queue: &DescribeTaskQueueResponse,
    pin: Option<&Version>,
) -> (Option<i64>, Option<Wanted>) {
    let routing = queue.versioning_info.clone().unwrap_or_default();
    let mut takers = vec![pin.cloned().or(routing.current_deployment_version)];
    let wanted = match takers[0].clone() {
        Some(version) if pin.is_some() => Some(Wanted::Pinned(version)),
        Some(version) => Some(Wanted::Current(version)),
        None => queue
            .pollers
            .iter()
            .find_map(version_of)
            .map(|_| Wanted::Unversioned),
    };
    if pin.is_none() && routing.ramping_version_percentage > 0.0 {
        takers.push(routing.ramping_deployment_version);
    }
    let pollers = queue
        .pollers
        .iter()
        .filter(|it| takers.contains(&version_of(it)));
    (
        pollers
            .filter_map(|it| time::instant(it.last_access_time))
            .max(),
        wanted,
    )
}
