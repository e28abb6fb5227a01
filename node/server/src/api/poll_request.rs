//! What the polls for workflow tasks, activities and Nexus tasks share.

use super::call::Call;
use super::deployment::register_poller;
use super::status::convert_unavailable;
use super::{Api, RequiredState, validate};
use crate::leader::Found;
use crate::leader::version_pollers::OpenPoll;
use crate::shard::Poll;
use steadfast_engine::id::{QueueKey, TaskKind};
use steadfast_proto::temporal::common::v1::WorkerVersionCapabilities;
use steadfast_proto::temporal::deployment::v1::WorkerDeploymentOptions;
use steadfast_proto::temporal::enums::v1::TaskQueueKind;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use tokio::time::Instant;
use tonic::Status;

/// The fields that all three requests have.
pub(super) struct PollRequest {
    pub(super) namespace: String,
    pub(super) task_queue: Option<TaskQueue>,
    pub(super) identity: String,
    pub(super) capabilities: Option<WorkerVersionCapabilities>,
    pub(super) options: Option<WorkerDeploymentOptions>,
    pub(super) instance_key: String,
}

/// A checked poll.
pub(super) struct WorkerPoll {
    pub(super) poll: Poll,
    has_deployment_options: bool,
    deadline: Instant,
    /// Counts as a poller of the worker's version.
    open: Option<OpenPoll>,
}

impl PollRequest {
    /// Checks the request, and registers the version of its worker.
    pub(super) async fn admit(
        self,
        api: &Api,
        call: &Call,
        kind: TaskKind,
    ) -> Result<WorkerPoll, Status> {
        // A sticky queue has the settings of its normal queue.
        let name = self
            .task_queue
            .as_ref()
            .map_or("", |queue| match &*queue.normal_name {
                "" => &*queue.name,
                normal => normal,
            });
        let deadline = call.worker_poll_deadline(api, &self.namespace, (name, kind))?;
        let namespace = api.namespace(&self.namespace, RequiredState::Open).await?;
        let (namespace, limits) = (namespace.number, api.limits()?);
        let queue = validate::polled_task_queue(self.task_queue.as_ref(), &limits)?;
        validate::id_length(&self.identity, "Identity", &limits)?;
        let options = self.options.as_ref();
        let worker = validate::worker_version(self.capabilities.as_ref(), options)?;
        let poller = (options, &*self.instance_key);
        let open = register_poller(api, &self.namespace, (queue, kind), poller, deadline).await?;
        let poll = Poll {
            id: call.poll.unwrap_or_else(|| api.shard.next_poll_id()),
            queue: QueueKey::new(namespace, kind, &queue.name),
            sticky: kind == TaskKind::Workflow && queue.kind == i32::from(TaskQueueKind::Sticky),
            identity: self.identity,
            worker,
            tasks_per_second: None,
        };
        Ok(WorkerPoll {
            poll,
            has_deployment_options: options.is_some(),
            deadline,
            open,
        })
    }
}

impl WorkerPoll {
    /// Waits for a task. Returns `None` if there was none in time.
    pub(super) async fn wait(self, api: &Api) -> Result<Option<Found>, Status> {
        let _open = self.open;
        let found = api
            .shard
            .find_task(self.poll, self.has_deployment_options, self.deadline);
        found.await.map_err(convert_unavailable)
    }
}
