//! Polls the server for tasks.

mod line;
mod outage;
mod scale;
mod source;

pub(crate) use outage::Outage;
pub use scale::PollerBehavior;

use super::slots::Slots;
use super::stand::Lines;
use super::{Inner, WorkerError, WorkerOptions, report};
use line::Line;
use scale::Scale;
use source::{ActivityTasks, NexusTasks, Source, WorkflowTasks};
use std::sync::Arc;
use std::time::Duration;
use steadfast_proto::temporal::enums::v1::{TaskQueueKind, WorkerStatus};
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;

/// Limits the request that tells the server about the shutdown.
const SHUTDOWN_CALL_LIMIT: Duration = Duration::from_secs(2);

/// After the worker cancels its activities, it waits this long for them to end. Then it leaves them behind.
const LAST_GRACE: Duration = Duration::from_secs(5);

/// Returns the polls of a new worker, for workflow tasks and for activities. Without slots there are no polls.
pub(super) fn lines(
    options: &WorkerOptions,
    sticky: bool,
    workflows: Option<&Slots>,
    activities: Option<&Slots>,
) -> [Lines; 2] {
    let behavior = options.workflow_task_poller_behavior;
    let of_workflows = match sticky {
        true => behavior.normal().initial() + behavior.sticky().initial(),
        false => behavior.initial(),
    };
    let of_activities = options.activity_task_poller_behavior.initial();
    [(workflows, of_workflows), (activities, of_activities)].map(|(slots, polls)| {
        let lines = slots.map(|slots| Lines::new(polls, slots.maximum(), slots.held_back()));
        lines.unwrap_or_default()
    })
}

/// Polls until the worker must shut down, and then waits until the running tasks have ended.
pub(crate) async fn run(inner: Arc<Inner>) -> Result<(), WorkerError> {
    inner.meter.worker_start();
    let client = inner.client.raw();
    tracing::info!(
        task_queue = inner.task_queue,
        namespace = client.namespace(),
        identity = client.identity(),
        workflows = ?inner.workflows.keys().collect::<Vec<_>>(),
        activities = ?inner.activities.names(),
        nexus_operations = ?inner.nexus.names(),
        "the worker begins"
    );
    let reporting = AbortOnDropHandle::new(tokio::spawn(report::run(Arc::clone(&inner))));
    let resources = inner.resources.clone();
    let _watching =
        resources.map(|resources| AbortOnDropHandle::new(tokio::spawn(resources.watch())));
    let mut kinds = JoinSet::new();
    if !inner.workflows.is_empty() {
        let behavior = inner.options.workflow_task_poller_behavior;
        let (normal, sticky) = match inner.sticky.is_some() {
            true => (behavior.normal(), Some(behavior.sticky())),
            false => (behavior, None),
        };
        kinds.spawn(polls(Arc::clone(&inner), normal_queue(&inner), normal));
        if let (Some(name), Some(sticky)) = (&inner.sticky, sticky) {
            kinds.spawn(polls(
                Arc::clone(&inner),
                sticky_queue(&inner, name),
                sticky,
            ));
        }
    }
    if !inner.activities.is_empty() {
        let rate = inner.options.max_worker_activities_per_second;
        let behavior = inner.options.activity_task_poller_behavior;
        kinds.spawn(polls(
            Arc::clone(&inner),
            ActivityTasks::new(rate),
            behavior,
        ));
    }
    if let Some(behavior) = inner.nexus.poller_behavior() {
        kinds.spawn(polls(Arc::clone(&inner), NexusTasks, behavior));
    }
    let mut outcome = Ok(());
    while let Some(ended) = kinds.join_next().await {
        if let Some(error) = failure_of(ended) {
            inner.shutdown.cancel();
            outcome = Err(error);
        }
    }
    drop(reporting);
    report_shutdown(&inner).await;
    finish(&inner).await;
    tracing::info!(task_queue = inner.task_queue, "the worker has ended");
    outcome
}

/// Returns the limit for one of the two workflow task queues: all slots but one, so that the other queue
/// always gets a slot. `None` when there is no sticky queue.
fn share(inner: &Inner) -> Option<Arc<Semaphore>> {
    let share = Semaphore::new(inner.workflow_slots.maximum() - 1);
    inner.sticky.is_some().then(|| Arc::new(share))
}

fn normal_queue(inner: &Inner) -> WorkflowTasks {
    WorkflowTasks {
        share: share(inner),
        task_queue: TaskQueue {
            name: inner.task_queue.clone(),
            kind: TaskQueueKind::Normal as i32,
            ..Default::default()
        },
    }
}

fn sticky_queue(inner: &Inner, name: &str) -> WorkflowTasks {
    WorkflowTasks {
        share: share(inner),
        task_queue: TaskQueue {
            name: name.to_string(),
            kind: TaskQueueKind::Sticky as i32,
            normal_name: inner.task_queue.clone(),
        },
    }
}

/// Keeps the number of poll lines of one kind at the wanted number.
async fn polls<S: Source>(
    inner: Arc<Inner>,
    source: S,
    behavior: PollerBehavior,
) -> Result<(), WorkerError> {
    let waiting = inner.stand.waiting(source.kind());
    let scale = Arc::new(Scale::new(behavior, waiting));
    let source = Arc::new(source);
    let mut target = scale.watch();
    let mut lines = JoinSet::new();
    let mut address = 0;
    let mut outcome = Ok(());
    loop {
        while !inner.shutdown.is_cancelled() && scale.enter() {
            let (source, scale) = (Arc::clone(&source), Arc::clone(&scale));
            lines.spawn(Line::new(Arc::clone(&inner), source, scale, address).run());
            address = address.wrapping_add(1);
        }
        inner.meter.num_pollers(source.kind(), lines.len());
        tokio::select! {
            // `changed` never fails, because `scale` keeps the sender.
            _ = target.changed() => {}
            ended = lines.join_next() => match ended {
                None => return outcome,
                Some(ended) => {
                    if ended.is_err() {
                        scale.lost();
                    }
                    if let Some(error) = failure_of(ended) {
                        inner.shutdown.cancel();
                        outcome = Err(error);
                    }
                }
            }
        }
    }
}

/// Returns the error that ended a line of polls, if there was one.
fn failure_of(
    ended: Result<Result<(), WorkerError>, tokio::task::JoinError>,
) -> Option<WorkerError> {
    match ended {
        Ok(Ok(())) => None,
        Ok(Err(error)) => Some(error),
        Err(error) => {
            tracing::error!(%error, "polls ended by themselves");
            None
        }
    }
}

/// Waits until the running tasks have ended. Cancels activities that take too long.
async fn finish(inner: &Arc<Inner>) {
    let grace = inner.options.graceful_shutdown_timeout;
    inner.tasks.close();
    if tokio::time::timeout(grace, inner.tasks.wait())
        .await
        .is_err()
    {
        inner.cancel_running();
        let last = tokio::time::timeout(LAST_GRACE, inner.tasks.wait()).await;
        if last.is_err() {
            let left = inner.tasks.len();
            tracing::warn!(
                left,
                "activities do not end: the server will give them out again"
            );
        }
    }
    inner.threads.close();
}

/// Tells the server that the worker no longer polls its sticky queue.
async fn report_shutdown(inner: &Inner) {
    let Some(sticky_task_queue) = inner.sticky.clone() else {
        return;
    };
    let client = inner.client.raw();
    let request = wire::ShutdownWorkerRequest {
        namespace: client.namespace().to_string(),
        sticky_task_queue,
        identity: client.identity().to_string(),
        reason: "graceful shutdown".to_string(),
        worker_heartbeat: Some(report::heartbeat(inner, WorkerStatus::ShuttingDown)),
        ..Default::default()
    };
    let sent = client.call(SHUTDOWN_CALL_LIMIT, |mut service| {
        let request = request.clone();
        async move { service.shutdown_worker(request).await }
    });
    if let Err(status) = sent.await {
        tracing::debug!(%status, "the server does not know that the worker ended");
    }
}
