//! Describes and lists worker deployments and their versions.

#![expect(deprecated, reason = "clients read the old fields")]

use super::describe::YEAR_ONE;
use crate::deployment::{VersionId, find_version, queue_routing};
use crate::id::{NamespaceNumber, QueueKey};
use crate::reply::Fault;
use crate::tables::{
    Deployment, DeploymentVersion, Drainage, Record, Records, Tables, keys, wrong_record,
};
use crate::time::Timestamp;
use steadfast_proto::temporal::compute::v1 as compute;
use steadfast_proto::temporal::deployment::v1 as wire;
use steadfast_proto::temporal::enums::v1::{
    RoutingConfigUpdateState, VersionDrainageStatus, WorkerDeploymentVersionStatus as Status,
};
use steadfast_proto::temporal::taskqueue::v1::TaskQueueVersioningInfo;
use steadfast_proto::temporal::workflowservice::v1::list_worker_deployments_response::WorkerDeploymentSummary;
use wire::worker_deployment_info::WorkerDeploymentVersionSummary;
use wire::worker_deployment_version_info::VersionTaskQueueInfo;

fn time(at: Option<Timestamp>) -> Option<prost_types::Timestamp> {
    at.map(Timestamp::to_proto)
}

/// Returns the time of the last change and the name of each deployment of a namespace, latest first.
pub fn by_last_change(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
) -> Result<Vec<(Timestamp, String)>, Fault> {
    let mut all = Vec::new();
    for found in Records::under(tables, &keys::deployments_prefix(namespace)) {
        let (_, record) = found?;
        let Record::Deployment(deployment) = &*record else {
            return Err(wrong_record(&record));
        };
        all.push((deployment.changed_at, deployment.name.clone()));
    }
    all.sort_unstable_by(|a, b| b.cmp(a));
    Ok(all)
}

/// Describes a deployment with all its versions, newest first.
pub fn info(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    deployment: &Deployment,
) -> Result<wire::WorkerDeploymentInfo, Fault> {
    let mut version_summaries = Vec::new();
    for build_id in deployment.build_ids.iter().rev() {
        version_summaries.extend(version_summary(
            tables,
            namespace,
            deployment,
            Some(build_id),
        )?);
    }
    Ok(wire::WorkerDeploymentInfo {
        name: deployment.name.clone(),
        version_summaries,
        create_time: Some(deployment.created_at.to_proto()),
        routing_config: Some(routing_config(deployment)),
        last_modifier_identity: deployment.last_modifier.clone(),
        manager_identity: deployment.manager.clone(),
        routing_config_update_state: RoutingConfigUpdateState::Completed.into(),
    })
}

/// Returns a row of the list of deployments.
pub fn summary(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    deployment: &Deployment,
) -> Result<WorkerDeploymentSummary, Fault> {
    let of = |build_id| version_summary(tables, namespace, deployment, build_id);
    Ok(WorkerDeploymentSummary {
        name: deployment.name.clone(),
        create_time: Some(deployment.created_at.to_proto()),
        routing_config: Some(routing_config(deployment)),
        latest_version_summary: of(deployment.build_ids.last())?,
        current_version_summary: of(deployment.routing.current.as_ref())?,
        ramping_version_summary: of(deployment.routing.ramping.as_ref())?,
    })
}

fn routing_config(deployment: &Deployment) -> wire::RoutingConfig {
    let routing = &deployment.routing;
    let (current, ramping) = routing.versions(&deployment.name);
    let ramping_text = || VersionId::dotted_or_unversioned(ramping.as_ref());
    wire::RoutingConfig {
        current_deployment_version: current.as_ref().map(VersionId::to_proto),
        current_version: VersionId::dotted_or_unversioned(current.as_ref()),
        ramping_deployment_version: ramping.as_ref().map(VersionId::to_proto),
        ramping_version: routing.has_ramp().then(ramping_text).unwrap_or_default(),
        ramping_version_percentage: routing.percentage,
        current_version_changed_time: time(routing.current_changed_at),
        ramping_version_changed_time: time(routing.ramping_changed_at),
        ramping_version_percentage_changed_time: time(routing.percentage_changed_at),
        revision_number: routing.revision,
    }
}

fn version_summary(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    deployment: &Deployment,
    build_id: Option<&String>,
) -> Result<Option<WorkerDeploymentVersionSummary>, Fault> {
    let Some(id) = build_id.map(|build_id| VersionId::new(&deployment.name, build_id)) else {
        return Ok(None);
    };
    Ok(find_version(tables, namespace, &id)?.map(|version| {
        let info = version_info(deployment, &version);
        WorkerDeploymentVersionSummary {
            version: info.version,
            status: info.status,
            deployment_version: info.deployment_version,
            create_time: info.create_time,
            drainage_status: info.drainage_info.map_or(0, |drainage| drainage.status),
            drainage_info: info.drainage_info,
            current_since_time: info.current_since_time,
            ramping_since_time: info.ramping_since_time,
            routing_update_time: info.routing_changed_time,
            first_activation_time: time(version.first_activated_at),
            last_current_time: time(version.last_current_at),
            last_deactivation_time: time(version.last_deactivated_at),
            compute_config: info.compute_config.map(compute_summary),
            compute_status: None,
        }
    }))
}

/// Describes a version. As in Temporal, only its summary has the times of its activations.
#[must_use]
pub fn version_info(
    deployment: &Deployment,
    version: &DeploymentVersion,
) -> wire::WorkerDeploymentVersionInfo {
    let routing = &deployment.routing;
    let status = version.status(routing);
    let is_ramping = status == Status::Ramping;
    let queues = version
        .queues
        .iter()
        .map(|(name, kind)| VersionTaskQueueInfo {
            name: name.clone(),
            r#type: kind.to_proto().into(),
        });
    wire::WorkerDeploymentVersionInfo {
        version: version.id.dotted(),
        status: status.into(),
        deployment_version: Some(version.id.to_proto()),
        create_time: Some(version.created_at.to_proto()),
        routing_changed_time: time(version.routing_changed_at),
        current_since_time: time(routing.current_changed_at).filter(|_| status == Status::Current),
        ramping_since_time: time(routing.ramping_changed_at).filter(|_| is_ramping),
        ramp_percentage: if is_ramping { routing.percentage } else { 0.0 },
        task_queue_infos: queues.collect(),
        drainage_info: version.drainage.map(drainage_info),
        metadata: version.metadata.as_deref().cloned(),
        compute_config: version.compute_config.as_deref().cloned(),
        last_modifier_identity: version.last_modifier.clone(),
        ..Default::default()
    }
}

fn drainage_info(drainage: Drainage) -> wire::VersionDrainageInfo {
    let status = match drainage.next_check_at {
        Some(_) => VersionDrainageStatus::Draining,
        None => VersionDrainageStatus::Drained,
    };
    wire::VersionDrainageInfo {
        status: status.into(),
        last_changed_time: Some(drainage.changed_at.to_proto()),
        last_checked_time: Some(drainage.checked_at.to_proto()),
    }
}

fn compute_summary(config: compute::ComputeConfig) -> compute::ComputeConfigSummary {
    let groups = config.scaling_groups.into_iter().map(|(name, group)| {
        let summary = compute::ComputeConfigScalingGroupSummary {
            task_queue_types: group.task_queue_types,
            provider_type: group.provider.unwrap_or_default().r#type,
            region_ids: group.region_ids,
        };
        (name, summary)
    });
    compute::ComputeConfigSummary {
        scaling_groups: groups.collect(),
    }
}

/// Returns the routing of a queue as DescribeTaskQueue shows it.
pub fn versioning_info(
    tables: &dyn Tables,
    queue: &QueueKey,
) -> Result<TaskQueueVersioningInfo, Fault> {
    let routing = queue_routing(tables, queue)?;
    let ramp = routing.ramp.as_ref();
    let ramping = ramp.map(|ramp| ramp.version.as_ref());
    let changed_at = routing.current_changed_at.max(routing.ramp_changed_at);
    Ok(TaskQueueVersioningInfo {
        current_deployment_version: routing.current.as_ref().map(VersionId::to_proto),
        current_version: VersionId::dotted_or_unversioned(routing.current.as_ref()),
        ramping_deployment_version: ramping.flatten().map(VersionId::to_proto),
        ramping_version: ramping
            .map(VersionId::dotted_or_unversioned)
            .unwrap_or_default(),
        ramping_version_percentage: ramp.map_or(0.0, |ramp| ramp.percentage),
        update_time: Some(time(changed_at).unwrap_or(YEAR_ONE)),
    })
}
