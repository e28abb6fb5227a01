//! The calls about one version of a worker deployment.

use super::{NO_NAME, Scope, faulted, request_id};
use crate::api::status::{convert_refusal, invalid};
use crate::api::{Api, task_queue};
use steadfast_engine::deployment::{self, DeploymentChange, VersionId};
use steadfast_engine::id::QueueKey;
use steadfast_engine::read;
use steadfast_proto::temporal::deployment::v1::{VersionMetadata, WorkerDeploymentVersion};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Request, Status};
use wire::describe_worker_deployment_version_response::VersionTaskQueue;

pub(super) fn parse(text: &str) -> Result<VersionId, Status> {
    VersionId::parse(text).ok_or_else(|| malformed(text))
}

fn malformed(text: &str) -> Status {
    invalid(format!(
        "invalid version string \"{text:.1000}\", expected format is \"<deployment_name>.<build_id>\""
    ))
}

/// Reads the version of a request that has both forms. The deprecated string wins.
fn named(text: &str, version: Option<&WorkerDeploymentVersion>) -> Result<VersionId, Status> {
    let id = match version
        .filter(|_| text.is_empty())
        .map(VersionId::from_proto)
    {
        Some(id) if id.deployment.is_empty() || id.build_id.is_empty() => {
            return Err(malformed(&id.dotted()));
        }
        Some(id) => id,
        None => parse(text)?,
    };
    id.check().map_err(convert_refusal)?;
    Ok(id)
}

/// Reads the version of a request that has only the new form.
fn required(version: Option<&WorkerDeploymentVersion>) -> Result<VersionId, Status> {
    let id = version.map(VersionId::from_proto).unwrap_or_default();
    if id.deployment.is_empty() {
        return Err(invalid(NO_NAME));
    }
    if id.build_id.is_empty() {
        return Err(invalid("build ID cannot be empty"));
    }
    id.check().map_err(convert_refusal)?;
    Ok(id)
}

pub(crate) async fn describe_worker_deployment_version(
    api: &Api,
    request: Request<wire::DescribeWorkerDeploymentVersionRequest>,
) -> Result<wire::DescribeWorkerDeploymentVersionResponse, Status> {
    let request = request.into_inner();
    let namespace = Scope::enabled(api, &request.namespace).await?.number;
    if request.version.is_empty() && request.deployment_version.is_none() {
        return Err(invalid("deployment version cannot be empty"));
    }
    let id = named(&request.version, request.deployment_version.as_ref())?;
    let view = api.read().await?;
    let owner = deployment::find(&view, namespace, &id.deployment).map_err(faulted)?;
    let version = deployment::find_version(&view, namespace, &id).map_err(faulted)?;
    let Some((owner, version)) = owner.zip(version) else {
        return Err(convert_refusal(deployment::missing_version()));
    };
    let mut version_task_queues = Vec::new();
    for (name, kind) in &version.queues {
        let mut shown = VersionTaskQueue {
            name: name.clone(),
            r#type: kind.to_proto().into(),
            ..Default::default()
        };
        if request.report_task_queue_stats {
            let queue = QueueKey::new(namespace, *kind, name);
            let (stats, by_priority) = task_queue::version_stats(api, &view, &queue, Some(&id))?;
            (shown.stats, shown.stats_by_priority_key) = (Some(stats), by_priority);
            // Each queue can have a long backlog.
            tokio::task::yield_now().await;
        }
        version_task_queues.push(shown);
    }
    Ok(wire::DescribeWorkerDeploymentVersionResponse {
        worker_deployment_version_info: Some(read::deployment::version_info(&owner, &version)),
        version_task_queues,
    })
}

pub(crate) async fn create_worker_deployment_version(
    api: &Api,
    request: Request<wire::CreateWorkerDeploymentVersionRequest>,
) -> Result<wire::CreateWorkerDeploymentVersionResponse, Status> {
    let request = request.into_inner();
    let scope = Scope::enabled(api, &request.namespace).await?;
    let id = required(request.deployment_version.as_ref())?;
    let change = DeploymentChange::CreateVersion {
        build_id: id.build_id,
        request_id: request_id(api, request.request_id),
        compute_config: request.compute_config.map(Into::into),
    };
    scope
        .change(&id.deployment, &request.identity, change)
        .await?;
    Ok(wire::CreateWorkerDeploymentVersionResponse {})
}

pub(crate) async fn delete_worker_deployment_version(
    api: &Api,
    request: Request<wire::DeleteWorkerDeploymentVersionRequest>,
) -> Result<wire::DeleteWorkerDeploymentVersionResponse, Status> {
    let request = request.into_inner();
    let scope = Scope::any(api, &request.namespace).await?;
    let id = named(&request.version, request.deployment_version.as_ref())?;
    let change = DeploymentChange::DeleteVersion {
        build_id: id.build_id,
        skip_drainage: request.skip_drainage,
    };
    scope
        .change(&id.deployment, &request.identity, change)
        .await?;
    Ok(wire::DeleteWorkerDeploymentVersionResponse {})
}

pub(crate) async fn update_worker_deployment_version_metadata(
    api: &Api,
    request: Request<wire::UpdateWorkerDeploymentVersionMetadataRequest>,
) -> Result<wire::UpdateWorkerDeploymentVersionMetadataResponse, Status> {
    let request = request.into_inner();
    let scope = Scope::any(api, &request.namespace).await?;
    if request.upsert_entries.is_empty() && request.remove_entries.is_empty() {
        return Err(invalid(
            "At least one of remove_entries or upsert_entries must be provided",
        ));
    }
    let id = named(&request.version, request.deployment_version.as_ref())?;
    let entries = request.upsert_entries;
    let change = DeploymentChange::UpdateMetadata {
        build_id: id.build_id,
        upserts: VersionMetadata { entries }.into(),
        removals: request.remove_entries,
    };
    let changed = scope
        .change(&id.deployment, &request.identity, change)
        .await?;
    Ok(wire::UpdateWorkerDeploymentVersionMetadataResponse {
        metadata: changed.metadata.filter(|it| !it.entries.is_empty()),
    })
}

pub(crate) async fn update_worker_deployment_version_compute_config(
    api: &Api,
    request: Request<wire::UpdateWorkerDeploymentVersionComputeConfigRequest>,
) -> Result<wire::UpdateWorkerDeploymentVersionComputeConfigResponse, Status> {
    let mut request = request.into_inner();
    let namespace = std::mem::take(&mut request.namespace);
    let identity = std::mem::take(&mut request.identity);
    let scope = Scope::enabled(api, &namespace).await?;
    let id = required(request.deployment_version.take().as_ref())?;
    let change = DeploymentChange::UpdateComputeConfig {
        build_id: id.build_id,
        request: request.into(),
    };
    scope.change(&id.deployment, &identity, change).await?;
    Ok(wire::UpdateWorkerDeploymentVersionComputeConfigResponse {})
}

/// Checks an update against the stored configuration. The version need not exist.
pub(crate) async fn validate_worker_deployment_version_compute_config(
    api: &Api,
    request: Request<wire::ValidateWorkerDeploymentVersionComputeConfigRequest>,
) -> Result<wire::ValidateWorkerDeploymentVersionComputeConfigResponse, Status> {
    let request = request.into_inner();
    let namespace = Scope::enabled(api, &request.namespace).await?.number;
    let id = required(request.deployment_version.as_ref())?;
    let version = deployment::find_version(&api.read().await?, namespace, &id).map_err(faulted)?;
    let stored = version.and_then(|version| version.compute_config);
    deployment::changed_compute_config(
        stored.unwrap_or_default().0,
        &request.compute_config_scaling_groups,
        &request.remove_compute_config_scaling_groups,
    )
    .map_err(convert_refusal)?;
    Ok(wire::ValidateWorkerDeploymentVersionComputeConfigResponse {})
}
