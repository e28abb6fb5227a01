//! Worker deployments: which version of your workers gets new workflows.

use crate::client::{CallError, Client, VersioningOverride, WorkflowHandle};
use crate::duration::time_or_epoch;
use prost::bytes::Bytes;
use std::time::SystemTime;
use steadfast_proto::temporal::deployment::v1::WorkerDeploymentVersion;
pub use steadfast_proto::temporal::enums::v1::WorkerDeploymentVersionStatus;
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionOptions;
use steadfast_proto::temporal::workflowservice::v1 as wire;

/// A worker deployment. The first poll of a [versioned worker](crate::worker::WorkerBuilder::deployment)
/// creates it, and its version.
#[derive(Debug, Clone)]
pub struct DeploymentHandle {
    client: Client,
    name: String,
    conflict_token: Bytes,
    allow_no_pollers: bool,
    ignore_missing_task_queues: bool,
}

/// The versions of a deployment, and which of them get new workflows.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct DeploymentDescription {
    /// The build id of the current version; `None` while unversioned workers are current.
    pub current_build_id: Option<String>,
    /// The build id of the ramping version. With `None`, unversioned workers get the percentage.
    pub ramping_build_id: Option<String>,
    /// The share of workflow ids that go to the ramping version, from 0 to 100.
    pub ramping_percentage: f32,
    /// All versions, the newest first.
    pub versions: Vec<VersionSummary>,
    /// The only identity that may change the versions; empty if all may.
    pub manager_identity: String,
    conflict_token: Bytes,
}

/// One version of a deployment.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct VersionSummary {
    /// The build id.
    pub build_id: String,
    /// The status. A drained version has no open pinned workflow, so its workers may stop.
    pub status: WorkerDeploymentVersionStatus,
    /// When the version was created.
    pub create_time: SystemTime,
}

impl DeploymentDescription {
    /// Returns the version with this build id.
    pub fn version(&self, build_id: &str) -> Option<&VersionSummary> {
        let mut versions = self.versions.iter();
        versions.find(|version| version.build_id == build_id)
    }
}

impl Client {
    /// Returns a handle of a worker deployment, without a call to the server.
    pub fn deployment(&self, name: impl Into<String>) -> DeploymentHandle {
        DeploymentHandle {
            client: self.clone(),
            name: name.into(),
            conflict_token: Bytes::new(),
            allow_no_pollers: false,
            ignore_missing_task_queues: false,
        }
    }
}

impl DeploymentHandle {
    /// Makes changes fail if the routing has changed since this description.
    pub fn if_unchanged_since(mut self, description: &DeploymentDescription) -> Self {
        self.conflict_token = description.conflict_token.clone();
        self
    }

    /// Allows a version that no worker has polled with yet. Its workflows wait for such a worker.
    pub fn allow_no_pollers(mut self) -> Self {
        self.allow_no_pollers = true;
        self
    }

    /// Allows a version that lacks task queues which the current version serves.
    pub fn ignore_missing_task_queues(mut self) -> Self {
        self.ignore_missing_task_queues = true;
        self
    }

    /// Describes the deployment.
    ///
    /// # Errors
    /// [`CallError::is_not_found`] before the first poll of one of its workers.
    pub async fn describe(&self) -> Result<DeploymentDescription, CallError> {
        let request = wire::DescribeWorkerDeploymentRequest {
            namespace: self.client.namespace().to_owned(),
            deployment_name: self.name.clone(),
        };
        let answer = self.client.calls.describe_deployment(request).await?;
        let info = answer.worker_deployment_info.unwrap_or_default();
        let routing = info.routing_config.unwrap_or_default();
        let build_id = |version: Option<WorkerDeploymentVersion>| Some(version?.build_id);
        let summaries = info.version_summaries.into_iter();
        let versions = summaries.map(|summary| VersionSummary {
            status: summary.status(),
            create_time: time_or_epoch(summary.create_time),
            build_id: build_id(summary.deployment_version).unwrap_or_default(),
        });
        Ok(DeploymentDescription {
            current_build_id: build_id(routing.current_deployment_version),
            ramping_build_id: build_id(routing.ramping_deployment_version),
            ramping_percentage: routing.ramping_version_percentage,
            versions: versions.collect(),
            manager_identity: info.manager_identity,
            conflict_token: answer.conflict_token,
        })
    }

    /// Sends new and auto-upgrade workflows to this version; with an empty build id, to unversioned workers.
    /// If the version was ramping, the ramp ends.
    ///
    /// # Errors
    /// [`CallError::is_not_found`] if no worker has polled with this version.
    pub async fn set_current_version(&self, build_id: &str) -> Result<(), CallError> {
        let request = wire::SetWorkerDeploymentCurrentVersionRequest {
            namespace: self.client.namespace().to_owned(),
            deployment_name: self.name.clone(),
            build_id: build_id.to_owned(),
            conflict_token: self.conflict_token.clone(),
            identity: self.client.identity().to_owned(),
            ignore_missing_task_queues: self.ignore_missing_task_queues,
            allow_no_pollers: self.allow_no_pollers,
            ..Default::default()
        };
        self.client.calls.set_current_version(request).await?;
        Ok(())
    }

    /// Sends a percentage of the new and auto-upgrade workflows to this version, chosen by workflow id.
    ///
    /// # Errors
    /// As [`set_current_version`](Self::set_current_version); also if the version is current, or the percentage
    /// is not between 0 and 100.
    pub async fn set_ramping_version(
        &self,
        build_id: &str,
        percentage: f32,
    ) -> Result<(), CallError> {
        let request = wire::SetWorkerDeploymentRampingVersionRequest {
            namespace: self.client.namespace().to_owned(),
            deployment_name: self.name.clone(),
            build_id: build_id.to_owned(),
            percentage,
            conflict_token: self.conflict_token.clone(),
            identity: self.client.identity().to_owned(),
            ignore_missing_task_queues: self.ignore_missing_task_queues,
            allow_no_pollers: self.allow_no_pollers,
            ..Default::default()
        };
        self.client.calls.set_ramping_version(request).await?;
        Ok(())
    }

    /// Ends the ramp, so that the current version gets all new workflows.
    ///
    /// # Errors
    /// [`CallError`] when the call fails.
    pub async fn stop_ramping(&self) -> Result<(), CallError> {
        self.set_ramping_version("", 0.0).await
    }
}

impl<W, O> WorkflowHandle<W, O> {
    /// Moves an open workflow to a version, for example away from a broken one. `None` removes the override.
    /// The code of the new version must replay the workflow's history.
    ///
    /// # Errors
    /// [`CallError`] if the workflow is closed, or no worker of the version has polled its task queue.
    pub async fn set_versioning_override(
        &self,
        versioning_override: Option<VersioningOverride>,
    ) -> Result<(), CallError> {
        let request = wire::UpdateWorkflowExecutionOptionsRequest {
            namespace: self.client.namespace().to_owned(),
            workflow_execution: Some(self.execution()),
            workflow_execution_options: Some(WorkflowExecutionOptions {
                versioning_override: versioning_override.map(|chosen| chosen.to_wire()),
                ..Default::default()
            }),
            update_mask: Some(prost_types::FieldMask {
                paths: vec!["versioning_override".to_owned()],
            }),
            identity: self.client.identity().to_owned(),
        };
        self.client.calls.update_options(request).await?;
        Ok(())
    }
}
