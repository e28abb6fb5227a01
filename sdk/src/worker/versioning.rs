//! The version of the code that a worker runs, and how its workflows move between versions.

use super::{DeploymentVersion, Inner, WorkerBuilder, WorkerError, WorkerOptions};
use crate::host;
use crate::workflow::definition::WorkflowImpl;
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::{WorkerVersionCapabilities, WorkerVersionStamp};
use steadfast_proto::temporal::deployment::v1::WorkerDeploymentOptions;
use steadfast_proto::temporal::enums::v1::{self as enums, WorkerVersioningMode};

/// What an open workflow does when another version of its deployment becomes current.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum VersioningBehavior {
    /// It stays on the version on which it began, so newer versions may change its code freely.
    Pinned,
    /// It moves with its next task. The new code must replay its history: see [`crate::workflow::patched`].
    AutoUpgrade,
}

/// The versioning settings of a worker.
#[derive(Debug, Default)]
pub(crate) struct Versioning {
    /// The version from [`WorkerBuilder::deployment`], until it has moved into the options.
    version: Option<DeploymentVersion>,
    default: Option<VersioningBehavior>,
    by_type: BTreeMap<&'static str, VersioningBehavior>,
}

impl WorkerBuilder {
    /// Makes the worker a version of a deployment. It gets new workflows only while its version is current or
    /// ramping: see [`Client::deployment`](crate::Client::deployment). `default` is the behaviour of all
    /// workflow types that have none of their own.
    pub fn deployment(
        mut self,
        name: impl Into<String>,
        build_id: impl Into<String>,
        default: VersioningBehavior,
    ) -> Self {
        self.versioning.version = Some(DeploymentVersion {
            deployment_name: name.into(),
            build_id: build_id.into(),
            use_versioning: true,
        });
        self.versioning.default = Some(default);
        self
    }

    /// Adds a workflow type with a versioning behaviour of its own.
    pub fn workflow_with<W: WorkflowImpl>(mut self, behavior: VersioningBehavior) -> Self {
        self.versioning.by_type.insert(W::NAME, behavior);
        self.workflow::<W>()
    }
}

impl Versioning {
    /// Checks the settings, puts the version into the options, and returns the worker's build id.
    pub(super) fn settle(
        &mut self,
        options: &mut WorkerOptions,
        build_id: Option<String>,
    ) -> Result<String, WorkerError> {
        if let Some(version) = self.version.take()
            && options.deployment.replace(version).is_some()
        {
            let text = "both the builder and the options name a deployment: keep one";
            return Err(WorkerError::Option(text.to_owned()));
        }
        let version = options.deployment.as_ref();
        if !version.is_some_and(|version| version.use_versioning)
            && let Some(name) = self.by_type.keys().next()
        {
            return Err(WorkerError::Option(format!(
                "the versioning behaviour of `{name}` has no effect without `WorkerBuilder::deployment`"
            )));
        }
        choose_build_id(options.deployment.as_mut(), build_id)
    }

    /// Returns the behaviour that the worker reports for a workflow type.
    pub(super) fn behavior(&self, workflow_type: &str) -> enums::VersioningBehavior {
        match self.by_type.get(workflow_type).copied().or(self.default) {
            Some(VersioningBehavior::Pinned) => enums::VersioningBehavior::Pinned,
            Some(VersioningBehavior::AutoUpgrade) => enums::VersioningBehavior::AutoUpgrade,
            None => enums::VersioningBehavior::Unspecified,
        }
    }
}

impl Inner {
    /// Names the build of the worker in its answers, as Temporal's SDKs do.
    pub(crate) fn version_stamp(&self) -> Option<WorkerVersionStamp> {
        (!self.build_id.is_empty()).then(|| WorkerVersionStamp {
            build_id: self.build_id.clone(),
            use_versioning: false,
        })
    }

    /// Names the build of the worker in its polls.
    pub(crate) fn version_capabilities(&self) -> Option<WorkerVersionCapabilities> {
        (!self.build_id.is_empty()).then(|| WorkerVersionCapabilities {
            build_id: self.build_id.clone(),
            ..Default::default()
        })
    }

    pub(crate) fn deployment_options(&self) -> Option<WorkerDeploymentOptions> {
        let version = self.options.deployment.as_ref()?;
        let mode = match version.use_versioning {
            true => WorkerVersioningMode::Versioned,
            false => WorkerVersioningMode::Unversioned,
        };
        Some(WorkerDeploymentOptions {
            deployment_name: version.deployment_name.clone(),
            build_id: version.build_id.clone(),
            worker_versioning_mode: mode as i32,
        })
    }
}

/// Returns the build id of a worker, and gives it to a deployment version that has none.
fn choose_build_id(
    deployment: Option<&mut DeploymentVersion>,
    chosen: Option<String>,
) -> Result<String, WorkerError> {
    let named = deployment
        .as_ref()
        .is_some_and(|version| !version.build_id.is_empty());
    if named && chosen.is_some() {
        let text = "`build_id` has no effect, because the deployment version has a build id";
        return Err(WorkerError::Option(text.to_owned()));
    }
    let build_id = chosen.unwrap_or_else(|| host::build_id().to_owned());
    match deployment {
        Some(version) if named => Ok(version.build_id.clone()),
        Some(version) => {
            version.build_id.clone_from(&build_id);
            Ok(build_id)
        }
        None => Ok(build_id),
    }
}
