//! What a new run takes over from its parent or from the previous run of its chain. The started event
//! holds all of it, so a reset finds it there.

use super::{Behavior, VersionOverride};
use crate::deployment::{VersionId, has_queue};
use crate::id::{QueueKey, TaskKind};
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{RoutingTarget, Run, RunVersioning, WriteSet};
use steadfast_proto::temporal::deployment::v1::InheritedAutoUpgradeInfo;
use steadfast_proto::temporal::enums::v1::{
    ContinueAsNewVersioningBehavior as Initial, VersioningBehavior,
};
use steadfast_proto::temporal::history::v1::{
    DeclinedTargetVersionUpgrade, WorkflowExecutionStartedEventAttributes as Started,
};

/// How a new run follows from another one of the same namespace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Heir {
    Child,
    ContinuedRun(Initial),
    /// The started event is a copy of that of the failed run.
    Retry,
    /// The started event is a copy of that of the previous run.
    CronRun,
}

/// Writes the inherited version and override into the started event of a new run.
pub(crate) fn inherit(
    set: &WriteSet<'_>,
    source: &Run,
    heir: Heir,
    started: &mut Started,
) -> Result<(), Fault> {
    if !set.follows(Rule::WorkerDeployments) {
        return Ok(());
    }
    match heir {
        Heir::Child if has_own_pin(started) && set.follows(Rule::OwnPinOfChild) => Ok(()),
        Heir::Child => inherit_on_queue(set, source, None, started),
        Heir::ContinuedRun(initial) => inherit_on_queue(set, source, Some(initial), started),
        Heir::Retry | Heir::CronRun => {
            repeat(source, heir, started);
            Ok(())
        }
    }
}

fn has_own_pin(started: &Started) -> bool {
    let chosen = started
        .versioning_override
        .as_ref()
        .map(VersionOverride::read);
    matches!(chosen, Some(Ok(VersionOverride::Pinned(_))))
}

/// Handles a run that can have another queue. `initial` is `None` for a child.
fn inherit_on_queue(
    set: &WriteSet<'_>,
    source: &Run,
    initial: Option<Initial>,
    started: &mut Started,
) -> Result<(), Fault> {
    if source.has_no_versioning() {
        return Ok(());
    }
    let name = started.task_queue.as_ref().map_or("", |queue| &queue.name);
    let queue = QueueKey::new(source.run.namespace, TaskKind::Workflow, name);
    let reaches = |version: &VersionId| -> Result<bool, Fault> {
        Ok(queue.name == source.task_queue || has_queue(set, version, &queue)?)
    };
    let (behavior, chosen) = match source.version_override() {
        Some(VersionOverride::OneTime(_)) if initial.is_some() => {
            (source.reported_behavior(), None)
        }
        chosen => (source.behavior(), chosen),
    };
    let Some(version) = behavior.version() else {
        return Ok(());
    };
    let upgrade = initial.filter(|initial| *initial != Initial::Unspecified);
    let is_reached = reaches(version)?;
    if is_reached && started.versioning_override.is_none() {
        let pinning = chosen.filter(|chosen| chosen.version().is_some());
        started.versioning_override = pinning.map(|chosen| chosen.to_proto());
    }
    if upgrade.is_some() || is_reached && behavior.pin().is_none() {
        let info = auto_upgrade_info(source, version, upgrade.unwrap_or_default());
        started.inherited_auto_upgrade_info = Some(info);
    } else if is_reached {
        started.inherited_pinned_version = Some(version.to_proto());
        let versioning = initial.and(source.added.versioning.as_ref());
        let known = versioning.and_then(|it| it.notified.as_ref().or(it.declined.as_ref()));
        started.declined_target_version_upgrade = known.map(|known| DeclinedTargetVersionUpgrade {
            deployment_version: known.version.as_ref().map(VersionId::to_proto),
            revision_number: known.revision,
        });
    }
    Ok(())
}

/// Handles a retry or the next run of a cron schedule. Both keep an override that pins.
fn repeat(source: &Run, heir: Heir, started: &mut Started) {
    let had_pin = started.inherited_pinned_version.take().is_some();
    let info = started.inherited_auto_upgrade_info.take();
    let declined = started.declined_target_version_upgrade.take();
    let pinning = source
        .version_override()
        .filter(|it| it.version().is_some());
    started.versioning_override = pinning.map(|it| it.to_proto());
    if heir == Heir::CronRun {
        return;
    }
    match source.behavior() {
        Behavior::Pinned(version) if had_pin => {
            started.inherited_pinned_version = Some(version.to_proto());
            started.declined_target_version_upgrade = declined;
        }
        Behavior::AutoUpgrade(Some(version)) | Behavior::Pinned(version)
            if info.is_some() || source.behavior().pin().is_none() =>
        {
            let initial = info.map(|info| info.continue_as_new_initial_versioning_behavior());
            let info = auto_upgrade_info(source, &version, initial.unwrap_or_default());
            started.inherited_auto_upgrade_info = Some(info);
        }
        Behavior::Unversioned | Behavior::AutoUpgrade(_) | Behavior::Pinned(_) => {}
    }
}

fn auto_upgrade_info(
    source: &Run,
    version: &VersionId,
    initial: Initial,
) -> InheritedAutoUpgradeInfo {
    let versioning = source.added.versioning.as_ref();
    InheritedAutoUpgradeInfo {
        source_deployment_version: Some(version.to_proto()),
        source_deployment_revision_number: versioning.map_or(0, |it| it.revision),
        continue_as_new_initial_versioning_behavior: initial.into(),
    }
}

/// Returns the versioning with which a run begins.
pub(crate) fn inherited(started: &Started) -> Option<Box<RunVersioning>> {
    if let Some(version) = &started.inherited_pinned_version {
        let declined = started.declined_target_version_upgrade.as_ref();
        return Some(Box::new(RunVersioning {
            behavior: VersioningBehavior::Pinned.into(),
            version: Some(VersionId::from_proto(version)),
            declined: declined.map(|it| RoutingTarget {
                version: it.deployment_version.as_ref().map(VersionId::from_proto),
                revision: it.revision_number,
            }),
            ..RunVersioning::default()
        }));
    }
    let info = started.inherited_auto_upgrade_info.as_ref()?;
    let version = info.source_deployment_version.as_ref();
    Some(Box::new(RunVersioning {
        behavior: VersioningBehavior::AutoUpgrade.into(),
        version: version.map(VersionId::from_proto),
        revision: info.source_deployment_revision_number,
        initial_behavior: info.continue_as_new_initial_versioning_behavior,
        ..RunVersioning::default()
    }))
}
