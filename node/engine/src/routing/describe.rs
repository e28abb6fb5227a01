//! The versioning of a run, as DescribeWorkflowExecution shows it.

use super::VersionOverride;
use crate::deployment::VersionId;
use crate::tables::Run;
use steadfast_proto::temporal::enums::v1::VersioningBehavior;
use steadfast_proto::temporal::workflow::v1::{
    DeploymentVersionTransition, VersioningOverride, WorkflowExecutionInfo,
    WorkflowExecutionVersioningInfo,
};

/// Fills in the fields of deployments.
#[expect(deprecated, reason = "older clients read the versions as texts")]
pub(crate) fn fill(run: &Run, info: &mut WorkflowExecutionInfo) {
    let versioning = run.added.versioning.clone().unwrap_or_default();
    let behavior = run.reported_behavior();
    let version = behavior.version();
    let transition = |version: Option<&VersionId>| DeploymentVersionTransition {
        version: VersionId::dotted_or_unversioned(version),
        deployment_version: version.map(VersionId::to_proto),
    };
    let shown = WorkflowExecutionVersioningInfo {
        behavior: versioning.behavior,
        version: version.map(VersionId::dotted).unwrap_or_default(),
        deployment_version: version.map(VersionId::to_proto),
        versioning_override: run.version_override().as_ref().map(both_forms),
        version_transition: versioning
            .transition
            .map(|to| transition(to.version.as_ref())),
        revision_number: versioning.revision,
        continue_as_new_initial_versioning_behavior: versioning.initial_behavior,
        ..WorkflowExecutionVersioningInfo::default()
    };
    if shown != WorkflowExecutionVersioningInfo::default() {
        info.versioning_info = Some(shown);
    }
    info.worker_deployment_name = run.deployment_name();
}

#[expect(deprecated, reason = "older clients read the old form")]
fn both_forms(chosen: &VersionOverride) -> VersioningOverride {
    let mut shown = chosen.to_proto();
    match chosen {
        VersionOverride::Pinned(version) => {
            shown.behavior = VersioningBehavior::Pinned.into();
            shown.pinned_version = version.dotted();
        }
        VersionOverride::AutoUpgrade => shown.behavior = VersioningBehavior::AutoUpgrade.into(),
        VersionOverride::OneTime(_) => {}
    }
    shown
}
