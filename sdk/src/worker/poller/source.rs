//! The sources of tasks: two queues for workflow tasks, one for activities and one for Nexus tasks.

use crate::client::Service;
use crate::worker::Inner;
use crate::worker::meter::Kind;
use crate::worker::slots::{Slot, Slots};
use parking_lot::Mutex;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use steadfast_proto::temporal::enums::v1::TaskQueueKind;
use steadfast_proto::temporal::taskqueue::v1::{
    PollerScalingDecision, TaskQueue, TaskQueueMetadata,
};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::sync::Semaphore;
use tokio::time::Instant;
use tonic::{Request, Response, Status};

/// The client's time limit for a long poll. A server answers within 60 s.
const POLL_LIMIT: Duration = Duration::from_secs(70);

/// A source of tasks of one kind.
pub(super) trait Source: Send + Sync + 'static {
    /// The response to a poll.
    type Answer: Send;

    /// Returns the kind under which the metrics count the polls and slots.
    fn kind(&self) -> Kind;

    /// Returns the slots for the tasks.
    fn slots<'a>(&self, inner: &'a Inner) -> &'a Slots;

    /// Returns the slots that this source may use at most, when it shares them with another source.
    fn share(&self) -> Option<Arc<Semaphore>> {
        None
    }

    /// Waits until the next poll may go out.
    fn wait(&self) -> impl Future<Output = ()> + Send {
        std::future::ready(())
    }

    fn poll(
        &self,
        inner: &Inner,
        service: &mut Service,
    ) -> impl Future<Output = Result<Response<Self::Answer>, Status>> + Send;

    /// Returns whether the poll came back without a task.
    fn is_empty(answer: &Self::Answer) -> bool;

    /// Returns the server's suggestion for the number of polls.
    fn scaling(answer: &Self::Answer) -> Option<&PollerScalingDecision>;

    /// Starts a task. Its slot is free again when the task has ended.
    fn begin(&self, inner: &Arc<Inner>, answer: Self::Answer, slot: Slot);
}

/// The workflow tasks of one queue. The sticky queue has the tasks of runs that this worker caches. The
/// normal queue has all other tasks.
#[derive(Debug)]
pub(super) struct WorkflowTasks {
    pub(super) task_queue: TaskQueue,
    /// All slots but one. The last one is for the other queue, since a long poll may hold a slot for a
    /// minute.
    pub(super) share: Option<Arc<Semaphore>>,
}

impl Source for WorkflowTasks {
    type Answer = wire::PollWorkflowTaskQueueResponse;

    fn kind(&self) -> Kind {
        match self.task_queue.normal_name.is_empty() {
            true => Kind::Workflow,
            false => Kind::Sticky,
        }
    }

    fn slots<'a>(&self, inner: &'a Inner) -> &'a Slots {
        &inner.workflow_slots
    }

    fn share(&self) -> Option<Arc<Semaphore>> {
        self.share.clone()
    }

    async fn poll(
        &self,
        inner: &Inner,
        service: &mut Service,
    ) -> Result<Response<Self::Answer>, Status> {
        #[expect(deprecated, reason = "lists of pollers show this build id")]
        let mut request = Request::new(wire::PollWorkflowTaskQueueRequest {
            namespace: inner.client.raw().namespace().to_string(),
            task_queue: Some(self.task_queue.clone()),
            identity: inner.client.raw().identity().to_string(),
            worker_version_capabilities: inner.version_capabilities(),
            deployment_options: inner.deployment_options(),
            ..Default::default()
        });
        request.set_timeout(POLL_LIMIT);
        service.poll_workflow_task_queue(request).await
    }

    fn is_empty(answer: &Self::Answer) -> bool {
        answer.task_token.is_empty()
    }

    fn scaling(answer: &Self::Answer) -> Option<&PollerScalingDecision> {
        answer.poller_scaling_decision.as_ref()
    }

    fn begin(&self, inner: &Arc<Inner>, answer: Self::Answer, slot: Slot) {
        inner.run_workflow_task(answer, slot);
    }
}

/// Activity tasks, limited to the worker's rate.
#[derive(Debug)]
pub(super) struct ActivityTasks {
    /// The shortest time between two polls; zero for no limit.
    apart: Duration,
    /// The earliest time of the next poll.
    earliest: Mutex<Instant>,
}

impl ActivityTasks {
    /// `rate` is the number of activities per second; `None` for no limit.
    pub(super) fn new(rate: Option<f64>) -> Self {
        let apart = rate.map(|rate| {
            Duration::try_from_secs_f64(1.0 / rate.max(f64::MIN_POSITIVE)).unwrap_or(Duration::MAX)
        });
        Self {
            apart: apart.unwrap_or_default(),
            earliest: Mutex::new(Instant::now()),
        }
    }

    /// Reserves a time for the next poll: `apart` after the last one, or at once if that has passed.
    fn turn(&self) -> Instant {
        let now = Instant::now();
        let mut earliest = self.earliest.lock();
        let turn = now.max(*earliest);
        *earliest = turn.checked_add(self.apart).unwrap_or(turn);
        turn
    }
}

impl Source for ActivityTasks {
    type Answer = wire::PollActivityTaskQueueResponse;

    fn kind(&self) -> Kind {
        Kind::Activity
    }

    fn slots<'a>(&self, inner: &'a Inner) -> &'a Slots {
        &inner.activity_slots
    }

    async fn wait(&self) {
        if !self.apart.is_zero() {
            tokio::time::sleep_until(self.turn()).await;
        }
    }

    async fn poll(
        &self,
        inner: &Inner,
        service: &mut Service,
    ) -> Result<Response<Self::Answer>, Status> {
        let rate = inner.options.max_task_queue_activities_per_second;
        #[expect(deprecated, reason = "lists of pollers show this build id")]
        let mut request = Request::new(wire::PollActivityTaskQueueRequest {
            namespace: inner.client.raw().namespace().to_string(),
            task_queue: Some(TaskQueue {
                name: inner.task_queue.clone(),
                kind: TaskQueueKind::Normal as i32,
                ..Default::default()
            }),
            identity: inner.client.raw().identity().to_string(),
            task_queue_metadata: rate.map(|rate| TaskQueueMetadata {
                max_tasks_per_second: Some(rate),
            }),
            worker_version_capabilities: inner.version_capabilities(),
            deployment_options: inner.deployment_options(),
            ..Default::default()
        });
        request.set_timeout(POLL_LIMIT);
        service.poll_activity_task_queue(request).await
    }

    fn is_empty(answer: &Self::Answer) -> bool {
        answer.task_token.is_empty()
    }

    fn scaling(answer: &Self::Answer) -> Option<&PollerScalingDecision> {
        answer.poller_scaling_decision.as_ref()
    }

    fn begin(&self, inner: &Arc<Inner>, answer: Self::Answer, slot: Slot) {
        inner.run_activity(answer, Some(slot));
    }
}

/// Requests to start or cancel Nexus operations.
#[derive(Debug)]
pub(super) struct NexusTasks;

impl Source for NexusTasks {
    type Answer = wire::PollNexusTaskQueueResponse;

    fn kind(&self) -> Kind {
        Kind::Nexus
    }

    fn slots<'a>(&self, inner: &'a Inner) -> &'a Slots {
        &inner.nexus.slots
    }

    async fn poll(
        &self,
        inner: &Inner,
        service: &mut Service,
    ) -> Result<Response<Self::Answer>, Status> {
        #[expect(deprecated, reason = "lists of pollers show this build id")]
        let mut request = Request::new(wire::PollNexusTaskQueueRequest {
            namespace: inner.client.raw().namespace().to_string(),
            task_queue: Some(TaskQueue {
                name: inner.task_queue.clone(),
                kind: TaskQueueKind::Normal as i32,
                ..Default::default()
            }),
            identity: inner.client.raw().identity().to_string(),
            worker_version_capabilities: inner.version_capabilities(),
            deployment_options: inner.deployment_options(),
            ..Default::default()
        });
        request.set_timeout(POLL_LIMIT);
        service.poll_nexus_task_queue(request).await
    }

    fn is_empty(answer: &Self::Answer) -> bool {
        answer.task_token.is_empty()
    }

    fn scaling(answer: &Self::Answer) -> Option<&PollerScalingDecision> {
        answer.poller_scaling_decision.as_ref()
    }

    fn begin(&self, inner: &Arc<Inner>, answer: Self::Answer, slot: Slot) {
        inner.run_nexus_task(answer, slot);
    }
}
