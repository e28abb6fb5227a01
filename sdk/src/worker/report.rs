//! Heartbeats of the worker itself: what `temporal worker list` shows.

use super::Inner;
use super::slots::Slots;
use crate::client::is_transient;
use crate::host;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};
use std::time::{Duration, SystemTime};
use steadfast_proto::temporal::deployment::v1::WorkerDeploymentVersion;
use steadfast_proto::temporal::enums::v1::WorkerStatus;
use steadfast_proto::temporal::worker::v1::{
    WorkerHeartbeat, WorkerHostInfo, WorkerPollerInfo, WorkerSlotsInfo,
};
use steadfast_proto::temporal::workflowservice::v1 as wire;

/// The pause between heartbeats; the same as in Temporal's SDKs.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(60);
/// Limits one heartbeat request. A heartbeat that takes longer is dropped.
const HEARTBEAT_LIMIT: Duration = Duration::from_secs(10);

/// Counts the tasks of one kind that a worker processed.
#[derive(Debug, Default)]
pub(crate) struct Counted {
    processed: AtomicI32,
    failed: AtomicI32,
}

impl Counted {
    pub(crate) fn processed(&self) {
        self.processed.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn failed(&self) {
        self.failed.fetch_add(1, Ordering::Relaxed);
    }

    fn describe(&self, used: usize, slots: &Slots) -> WorkerSlotsInfo {
        WorkerSlotsInfo {
            current_available_slots: small(slots.maximum().saturating_sub(used)),
            current_used_slots: small(used),
            slot_supplier_kind: slots.supplier_kind().to_owned(),
            total_processed_tasks: self.processed.load(Ordering::Relaxed),
            total_failed_tasks: self.failed.load(Ordering::Relaxed),
            ..WorkerSlotsInfo::default()
        }
    }
}

/// The numbers in heartbeats, counted since the worker started.
#[derive(Debug)]
pub(crate) struct Reported {
    /// Identifies this worker, since several workers may have the same identity.
    instance_key: String,
    began: SystemTime,
    pub(crate) workflow_tasks: Counted,
    pub(crate) activities: Counted,
    pub(crate) local_activities: Counted,
    pub(crate) nexus_tasks: Counted,
}

impl Default for Reported {
    fn default() -> Self {
        Self {
            instance_key: uuid::Uuid::new_v4().to_string(),
            began: SystemTime::now(),
            workflow_tasks: Counted::default(),
            activities: Counted::default(),
            local_activities: Counted::default(),
            nexus_tasks: Counted::default(),
        }
    }
}

/// Sends heartbeats until the future is dropped or the server refuses them.
pub(super) async fn run(inner: Arc<Inner>) {
    let client = inner.client.raw();
    loop {
        let request = wire::RecordWorkerHeartbeatRequest {
            namespace: client.namespace().to_owned(),
            identity: client.identity().to_owned(),
            worker_heartbeat: vec![heartbeat(&inner, WorkerStatus::Running)],
            ..Default::default()
        };
        let sent = client.call_once(HEARTBEAT_LIMIT, |mut service| {
            let request = request.clone();
            async move { service.record_worker_heartbeat(request).await }
        });
        if let Err(status) = sent.await
            && !is_transient(&status)
        {
            tracing::debug!(%status, "the server takes no heartbeats of workers");
            return;
        }
        tokio::time::sleep(HEARTBEAT_INTERVAL).await;
    }
}

/// Describes the worker as it is now.
pub(super) fn heartbeat(inner: &Inner, status: WorkerStatus) -> WorkerHeartbeat {
    let (stand, options, reported) = (&inner.stand, &inner.options, &inner.reported);
    let polls = |polls: usize| {
        (polls > 0).then(|| WorkerPollerInfo {
            current_pollers: small(polls),
            ..WorkerPollerInfo::default()
        })
    };
    let (workflows, activities) = (stand.workflow_tasks(), stand.activities().len());
    let (local_slots, deployment) = (&inner.local_slots, options.deployment.as_ref());
    let deployment_name = deployment.map(|version| version.deployment_name.clone());
    WorkerHeartbeat {
        worker_instance_key: reported.instance_key.clone(),
        worker_identity: stand.identity().to_owned(),
        host_info: Some(WorkerHostInfo {
            host_name: host::name(),
            process_id: std::process::id().to_string(),
            current_host_cpu_usage: host::cpu_usage(),
            current_host_mem_usage: host::memory_usage(),
            ..WorkerHostInfo::default()
        }),
        task_queue: inner.task_queue.clone(),
        deployment_version: Some(WorkerDeploymentVersion {
            deployment_name: deployment_name.unwrap_or_default(),
            build_id: inner.build_id.clone(),
        }),
        sdk_name: crate::NAME.to_owned(),
        sdk_version: crate::VERSION.to_owned(),
        status: status as i32,
        start_time: Some(reported.began.into()),
        heartbeat_time: Some(SystemTime::now().into()),
        workflow_task_slots_info: Some(
            reported
                .workflow_tasks
                .describe(workflows, &inner.workflow_slots),
        ),
        activity_task_slots_info: Some(
            reported
                .activities
                .describe(activities, &inner.activity_slots),
        ),
        local_activity_slots_info: Some(
            reported
                .local_activities
                .describe(local_slots.used(), local_slots),
        ),
        nexus_task_slots_info: inner.nexus.poller_behavior().map(|_| {
            reported
                .nexus_tasks
                .describe(stand.nexus_tasks(), &inner.nexus.slots)
        }),
        nexus_poller_info: polls(stand.nexus_polls()),
        workflow_poller_info: polls(stand.workflow_polls()),
        activity_poller_info: polls(stand.activity_polls()),
        current_sticky_cache_size: small(inner.threads.cached()),
        ..WorkerHeartbeat::default()
    }
}

fn small(count: usize) -> i32 {
    i32::try_from(count).unwrap_or(i32::MAX)
}
