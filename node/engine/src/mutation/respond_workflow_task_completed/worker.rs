//! What a completion says of its worker. `worker` is `None` under rules without deployments.

use super::sticky_queue;
use crate::event::Attributes;
use crate::execution::Execution;
use crate::id::WorkerVersion;
use crate::reply::Fault;
use crate::routing::CompletingWorker;
use crate::tables::WorkflowTask;
use steadfast_proto::temporal::deployment::v1::WorkerDeploymentVersion;
use steadfast_proto::temporal::enums::v1::WorkerVersioningMode;
use steadfast_proto::temporal::history::v1::WorkflowTaskCompletedEventAttributes;
use steadfast_proto::temporal::workflowservice::v1::RespondWorkflowTaskCompletedRequest;

#[expect(
    deprecated,
    reason = "workers still send these fields and they are written into the event"
)]
pub(super) fn completed_attributes(
    task: &WorkflowTask,
    request: &RespondWorkflowTaskCompletedRequest,
    worker: Option<&CompletingWorker>,
) -> Attributes {
    let mut completed = WorkflowTaskCompletedEventAttributes {
        scheduled_event_id: task.scheduled_event_id,
        started_event_id: task.started_event_id,
        identity: request.identity.clone(),
        binary_checksum: request.binary_checksum.clone(),
        worker_version: request.worker_version_stamp.clone(),
        sdk_metadata: request.sdk_metadata.clone(),
        metering_metadata: request.metering_metadata,
        deployment: request.deployment.clone(),
        versioning_behavior: request.versioning_behavior,
        ..WorkflowTaskCompletedEventAttributes::default()
    };
    if let Some(worker) = worker {
        completed.worker_deployment_name = worker.deployment_name.clone();
        completed.deployment_version = worker.version.as_ref().map(|it| it.to_proto());
    } else if let Some(options) = &request.deployment_options
        && options.worker_versioning_mode() == WorkerVersioningMode::Versioned
    {
        let (name, build_id) = (&options.deployment_name, &options.build_id);
        completed.worker_deployment_version = format!("{name}.{build_id}");
        completed.worker_deployment_name = name.clone();
        completed.deployment_version = Some(WorkerDeploymentVersion {
            deployment_name: name.clone(),
            build_id: build_id.clone(),
        });
    }
    Attributes::WorkflowTaskCompletedEventAttributes(completed)
}

/// Saves the worker's sticky queue and version, which each completion contains.
#[expect(deprecated, reason = "workers still send the stamp and the checksum")]
pub(super) fn remember_worker(
    execution: &mut Execution<'_, '_>,
    request: &RespondWorkflowTaskCompletedRequest,
    worker: Option<&CompletingWorker>,
    task: &WorkflowTask,
    completed_event_id: i64,
) -> Result<(), Fault> {
    execution.set_sticky(sticky_queue(request));
    let stamp = request.worker_version_stamp.as_ref();
    let stamped_build = stamp.map_or("", |stamp| &stamp.build_id);
    let options = request.deployment_options.as_ref();
    let mut version = WorkerVersion {
        build_id: stamped_build.to_owned(),
        use_versioning: stamp.is_some_and(|stamp| stamp.use_versioning),
        deployment_name: options
            .map(|options| options.deployment_name.clone())
            .unwrap_or_default(),
    };
    if let Some(options) = options
        && version.build_id.is_empty()
    {
        version.build_id.clone_from(&options.build_id);
    }
    let unversioned_build = (!version.use_versioning).then_some(stamped_build);
    let took = execution.set.now.since(task.scheduled_at);
    match worker {
        Some(worker) => execution.note_completing_worker(worker, unversioned_build, took)?,
        None => execution.note_build_id(unversioned_build),
    }
    execution.set_worker_version(version);
    let version = worker.and_then(|worker| worker.version.as_ref());
    let build_id = version.map_or(stamped_build, |version| &version.build_id);
    execution.note_reset_point(&request.binary_checksum, build_id, completed_event_id);
    Ok(())
}
