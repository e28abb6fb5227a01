//! Copies a worker deployment with its routing and its versions.

use super::{Target, check_id, decode, hold, invalid, time};
use crate::deployment::{self, VersionId, check_deployment_name, drainage_item};
use crate::id::{QueueKey, TaskKind};
use crate::reply::{Fault, Stop};
use crate::tables::{
    Deployment, DeploymentRouting, DeploymentVersion, Drainage, Record, WriteSet, keys,
};
use crate::time::Timestamp;
use std::collections::BTreeSet;
use steadfast_proto::internal::admin::v1::ImportDeployment;
use steadfast_proto::temporal::deployment::v1::worker_deployment_info::WorkerDeploymentVersionSummary;
use steadfast_proto::temporal::deployment::v1::{RoutingConfig, WorkerDeploymentVersion};
use steadfast_proto::temporal::enums::v1::{
    TaskQueueType, VersionDrainageStatus, WorkerDeploymentVersionStatus,
};
use steadfast_proto::temporal::workflowservice::v1 as wire;

pub(super) fn copy(
    set: &mut WriteSet<'_>,
    target: &Target<'_>,
    given: &ImportDeployment,
) -> Result<(), Stop> {
    let (name, namespace) = (&target.request.id, target.namespace.number);
    check_deployment_name(name)?;
    let described: wire::DescribeWorkerDeploymentResponse = decode(set, &given.described)?;
    let info = described.worker_deployment_info.unwrap_or_default();
    let routing = routing_of(info.routing_config.unwrap_or_default())?;
    if given.versions.len() != info.version_summaries.len() {
        return Err(invalid(
            "each version of a deployment needs its description",
        ));
    }
    remove(set, target)?;
    let mut build_ids = Vec::new();
    // The description has the newest version first.
    for (summary, described) in info.version_summaries.iter().zip(&given.versions).rev() {
        let version = version_of(set, summary, decode(set, described)?, &routing)?;
        if version.id.deployment != *name
            || deployment::find_version(set, namespace, &version.id)?.is_some()
        {
            return Err(invalid(format!(
                "the version {} does not belong here",
                version.id
            )));
        }
        if let Some(at) = version.drainage.and_then(|drainage| drainage.next_check_at) {
            let (run, kind) = drainage_item(namespace, &version.id);
            set.add_due(at, run, kind);
        }
        change_queues(set, target, &version, |versions| {
            versions.insert(version.id.clone())
        })?;
        build_ids.push(version.id.build_id.clone());
        set.put(
            keys::version_key(namespace, &version.id),
            Record::DeploymentVersion(Box::new(version)),
        );
    }
    if !routing
        .current
        .iter()
        .chain(&routing.ramping)
        .all(|routed| build_ids.contains(routed))
    {
        return Err(invalid(
            "the routing names a version that the deployment lacks",
        ));
    }
    let created_at = time(info.create_time.as_ref()).unwrap_or(set.now);
    let changed_at = last_change(&routing).max(created_at);
    let copy = Deployment {
        name: name.clone(),
        created_at,
        request_id: None,
        changed_at,
        token: changed_at,
        last_modifier: info.last_modifier_identity,
        manager: info.manager_identity,
        build_ids,
        routing,
    };
    set.put(
        keys::deployment_key(namespace, name),
        Record::Deployment(Box::new(copy)),
    );
    hold::hold_changes(set, target.import.first);
    Ok(())
}

fn last_change(routing: &DeploymentRouting) -> Timestamp {
    let changes = [
        routing.current_changed_at,
        routing.ramping_changed_at,
        routing.percentage_changed_at,
    ];
    changes.into_iter().flatten().max().unwrap_or_default()
}

fn routing_of(config: RoutingConfig) -> Result<DeploymentRouting, Stop> {
    let build_id = |version: Option<WorkerDeploymentVersion>| {
        version.map(|it| it.build_id).filter(|it| !it.is_empty())
    };
    let routing = DeploymentRouting {
        current: build_id(config.current_deployment_version),
        ramping: build_id(config.ramping_deployment_version),
        percentage: config.ramping_version_percentage,
        current_changed_at: time(config.current_version_changed_time.as_ref()),
        ramping_changed_at: time(config.ramping_version_changed_time.as_ref()),
        percentage_changed_at: time(config.ramping_version_percentage_changed_time.as_ref()),
        revision: config.revision_number.clamp(0, i64::MAX / 2),
    };
    if !(0.0..=100.0).contains(&routing.percentage)
        || routing.has_ramp() && routing.current == routing.ramping
    {
        return Err(invalid("the ramp of the deployment is invalid"));
    }
    Ok(routing)
}

fn version_of(
    set: &WriteSet<'_>,
    summary: &WorkerDeploymentVersionSummary,
    described: wire::DescribeWorkerDeploymentVersionResponse,
    routing: &DeploymentRouting,
) -> Result<DeploymentVersion, Stop> {
    let info = described.worker_deployment_version_info.unwrap_or_default();
    let id = VersionId::from_proto(&info.deployment_version.clone().unwrap_or_default());
    id.check()?;
    let mut queues = BTreeSet::new();
    let older = info
        .task_queue_infos
        .iter()
        .map(|it| (&it.name, it.r#type()));
    for (name, kind) in older.chain(
        described
            .version_task_queues
            .iter()
            .map(|it| (&it.name, it.r#type())),
    ) {
        check_id(set, "the name of a task queue", name)?;
        queues.insert((
            name.clone(),
            match kind {
                TaskQueueType::Activity => TaskKind::Activity,
                TaskQueueType::Nexus => TaskKind::Nexus,
                TaskQueueType::Workflow | TaskQueueType::Unspecified => TaskKind::Workflow,
            },
        ));
    }
    let is_routed = routing
        .current
        .iter()
        .chain(&routing.ramping)
        .any(|it| *it == id.build_id);
    let drains = info
        .drainage_info
        .filter(|it| !is_routed && it.status() != VersionDrainageStatus::Unspecified);
    Ok(DeploymentVersion {
        created_at: time(info.create_time.as_ref()).unwrap_or(set.now),
        // Only a version that a call has created has this status.
        request_id: (info.status() == WorkerDeploymentVersionStatus::Created).then(String::new),
        queues,
        routing_changed_at: time(info.routing_changed_time.as_ref()),
        first_activated_at: time(summary.first_activation_time.as_ref()),
        last_current_at: time(summary.last_current_time.as_ref()),
        last_deactivated_at: time(summary.last_deactivation_time.as_ref()),
        drainage: drains.map(|it| Drainage {
            changed_at: time(it.last_changed_time.as_ref()).unwrap_or(set.now),
            checked_at: time(it.last_checked_time.as_ref()).unwrap_or(set.now),
            next_check_at: (it.status() == VersionDrainageStatus::Draining).then_some(set.now),
        }),
        metadata: info.metadata.map(Into::into),
        compute_config: info.compute_config.map(Into::into),
        last_modifier: info.last_modifier_identity,
        id,
    })
}

pub(super) fn remove(set: &mut WriteSet<'_>, target: &Target<'_>) -> Result<(), Fault> {
    let (name, namespace) = (&target.request.id, target.namespace.number);
    let Some(copy) = deployment::find(set, namespace, name)? else {
        return Ok(());
    };
    for id in copy
        .build_ids
        .iter()
        .map(|build_id| VersionId::new(name, build_id))
    {
        let Some(version) = deployment::find_version(set, namespace, &id)? else {
            continue;
        };
        if let Some(at) = version.drainage.and_then(|drainage| drainage.next_check_at) {
            let (run, kind) = drainage_item(namespace, &id);
            let key = keys::due_key(at, &run, &kind);
            set.delete(keys::held_key(target.import.first, &key));
            // The deployment may be one of the empty namespace that the import has taken.
            set.delete(key);
        }
        change_queues(set, target, &version, |versions| versions.remove(&id))?;
        set.delete(keys::version_key(namespace, &id));
    }
    set.delete(keys::deployment_key(namespace, name));
    Ok(())
}

/// Changes the versions of each queue that a version has.
fn change_queues(
    set: &mut WriteSet<'_>,
    target: &Target<'_>,
    version: &DeploymentVersion,
    change: impl Fn(&mut BTreeSet<VersionId>) -> bool,
) -> Result<(), Fault> {
    for (name, kind) in &version.queues {
        let key = keys::queue_versions_key(&QueueKey::new(target.namespace.number, *kind, name));
        let mut versions = match set.get(&key)?.as_deref() {
            Some(Record::QueueVersions(versions)) => versions.clone(),
            Some(other) => return Err(crate::tables::wrong_record(other)),
            None => BTreeSet::new(),
        };
        change(&mut versions);
        match versions.is_empty() {
            true => set.delete(key),
            false => set.put(key, Record::QueueVersions(versions)),
        }
    }
    Ok(())
}
