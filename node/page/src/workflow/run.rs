//! What the page knows about a run. The work to read it does not grow with the history.

use super::history::{Order, Source};
use super::version::{self, Wanted};
use crate::api::SIDE_LIMIT;
use crate::visit::Visit;
use crate::{limits, time};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::enums::v1::{
    CallbackState, PendingActivityState, TaskQueueType, TimeoutType, WorkflowExecutionStatus,
    WorkflowTaskFailedCause,
};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::history::v1::history_event::Attributes;
use steadfast_proto::temporal::history::v1::{
    HistoryEvent, WorkflowExecutionStartedEventAttributes,
};
use steadfast_proto::temporal::sdk::v1::UserMetadata;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflow::v1 as workflow;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Status;

/// The newest events are read until one of these limits is reached.
const RECENT_PAGES_MAX: usize = 4;
const RECENT_EVENTS_MAX: usize = 1500;
const RECENT_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Limits the queues of activities whose pollers are read.
const ACTIVITY_QUEUES_MAX: usize = 8;
/// Limits the pending children that are read. The oldest are most likely to be stuck.
const CHILDREN_MAX: usize = 4;

type Queue = (TaskQueueType, String);
/// The latest poll of the workers that may get a task, and who they are.
type LastPoll = (Option<i64>, Option<Wanted>);

#[derive(Debug, Default)]
pub(super) struct Run {
    pub(super) execution: WorkflowExecution,
    pub(super) info: workflow::WorkflowExecutionInfo,
    pub(super) extended: workflow::WorkflowExecutionExtendedInfo,
    pub(super) metadata: UserMetadata,
    pub(super) task: Option<workflow::PendingWorkflowTaskInfo>,
    pub(super) activities: Vec<workflow::PendingActivityInfo>,
    pub(super) children: Vec<workflow::PendingChildExecutionInfo>,
    pub(super) operations: Vec<workflow::PendingNexusOperationInfo>,
    pub(super) callbacks: Vec<workflow::CallbackInfo>,
    /// The oldest of `children`, without their own children's details.
    pub(super) child_runs: Vec<Run>,
    pub(super) started: Option<WorkflowExecutionStartedEventAttributes>,
    /// The newest events, the oldest of them first.
    pub(super) recent: Vec<HistoryEvent>,
    /// The retention has ended, and only the archive has the run.
    pub(super) is_archived: bool,
    /// Why `recent` is empty.
    pub(super) history_problem: Option<Status>,
    /// The latest poll of each queue that was read, or `None` for a queue without pollers.
    pub(super) last_polls: BTreeMap<Queue, Option<i64>>,
    /// For the queues that have versions: the workers whose polls count.
    pub(super) wanted: BTreeMap<Queue, Wanted>,
    /// The run's place among those that wait, or the limits of its activities' queues.
    pub(super) limits: admin::DescribeLimitsResponse,
}

/// The end of a workflow task that did not complete.
pub(super) struct FailedTask<'a> {
    /// `None` after a time-out.
    pub(super) cause: Option<WorkflowTaskFailedCause>,
    pub(super) failure: Option<&'a Failure>,
}

impl Run {
    pub(super) async fn describe(visit: &Visit) -> Result<Self, Status> {
        Self::describe_other(visit, visit.execution()).await
    }

    pub(super) async fn describe_other(
        visit: &Visit,
        execution: WorkflowExecution,
    ) -> Result<Self, Status> {
        let request = wire::DescribeWorkflowExecutionRequest {
            namespace: visit.namespace.clone(),
            execution: Some(execution),
        };
        let found = visit.api.describe_workflow_execution(request).await?;
        let info = found.workflow_execution_info.unwrap_or_default();
        Ok(Self {
            execution: info.execution.clone().unwrap_or_default(),
            info,
            extended: found.workflow_extended_info.unwrap_or_default(),
            metadata: found
                .execution_config
                .and_then(|it| it.user_metadata)
                .unwrap_or_default(),
            task: found.pending_workflow_task,
            activities: found.pending_activities,
            children: found.pending_children,
            operations: found.pending_nexus_operations,
            callbacks: found.callbacks,
            ..Self::default()
        })
    }

    /// Reads the oldest pending children. Leaves out those that the caller cannot see here.
    pub(super) async fn read_children(&mut self, visit: &Visit) {
        let started = self.children.iter().filter(|it| !it.run_id.is_empty());
        let mut children: Vec<_> = started.collect();
        children.sort_by_key(|child| child.initiated_id);
        let mut reads = Vec::new();
        for child in children.into_iter().take(CHILDREN_MAX) {
            let execution = WorkflowExecution {
                workflow_id: child.workflow_id.clone(),
                run_id: String::new(),
            };
            reads.push(tokio::time::timeout(SIDE_LIMIT, async {
                let mut child = Self::describe_other(visit, execution).await.ok()?;
                child.read_details(visit).await;
                Some(child)
            }));
        }
        let read = futures::future::join_all(reads).await;
        // A child in another namespace can have a namesake in this one.
        let is_own = |child: &Self| child.info.parent_execution.as_ref() == Some(&self.execution);
        self.child_runs = read
            .into_iter()
            .flatten()
            .flatten()
            .filter(is_own)
            .collect();
    }

    /// Reads the first event, the newest events, the pollers and the limits.
    pub(super) async fn read_details(&mut self, visit: &Visit) {
        let source = Source::of(visit, self);
        let (first, recent, last_polls, limits) = tokio::join!(
            source.page(Order::OldestFirst, 1, Bytes::new()),
            read_recent(&source),
            self.read_polls(visit),
            self.read_limits(visit),
        );
        self.limits = limits.unwrap_or_default();
        self.is_archived = first.as_ref().is_ok_and(|page| page.is_archived);
        let first = first.and_then(|page| page.decode(1)).ok();
        let first = first.and_then(|mut events| events.pop()?.attributes);
        if let Some(Attributes::WorkflowExecutionStartedEventAttributes(started)) = first {
            self.started = Some(started);
        }
        match recent {
            Ok(recent) => self.recent = recent,
            Err(status) => self.history_problem = Some(status),
        }
        for (queue, found) in last_polls {
            self.note_poll(queue, found);
        }
    }

    pub(super) fn note_poll(&mut self, queue: Queue, (at_ms, wanted): LastPoll) {
        self.wanted
            .extend(wanted.map(|wanted| (queue.clone(), wanted)));
        self.last_polls.insert(queue, at_ms);
    }

    /// Makes no call for a run that no limit can hold back.
    async fn read_limits(&self, visit: &Visit) -> Option<admin::DescribeLimitsResponse> {
        let execution = match limits::awaited_rule(&self.info) {
            Some(_) => self.execution.clone(),
            None if self.is_open() && self.activities.iter().any(is_queued) => Default::default(),
            None => return None,
        };
        let request = admin::DescribeLimitsRequest {
            namespace: visit.namespace.clone(),
            workflow_id: execution.workflow_id,
            run_id: execution.run_id,
        };
        let api = visit.api.within(SIDE_LIMIT);
        api.describe_limits(request).await.ok()
    }

    async fn read_polls(&self, visit: &Visit) -> Vec<(Queue, LastPoll)> {
        let names: BTreeSet<_> = self.activities.iter().map(queue_of).collect();
        let names = names.into_iter().take(ACTIVITY_QUEUES_MAX);
        let own = self
            .is_open()
            .then_some((TaskQueueType::Workflow, &*self.info.task_queue));
        let queues = names.map(|name| (TaskQueueType::Activity, name)).chain(own);
        let reads: Vec<_> = queues
            .map(|(kind, name)| read_queue(visit, kind, name))
            .collect();
        let (read, pinned) = tokio::join!(
            futures::future::join_all(reads),
            self.read_pinned_queues(visit)
        );
        let last_poll = |(queue, described): (Queue, wire::DescribeTaskQueueResponse)| {
            let is_pinned = queue.0 == TaskQueueType::Workflow || pinned.contains(&queue);
            let found = version::last_poll(&described, self.pin().filter(|_| is_pinned));
            (queue, found)
        };
        read.into_iter().flatten().map(last_poll).collect()
    }

    /// Returns the queues of a pinned run's version. Its activities on other queues are not pinned.
    async fn read_pinned_queues(&self, visit: &Visit) -> BTreeSet<Queue> {
        let Some(pin) = self.pin().filter(|_| !self.activities.is_empty()) else {
            return BTreeSet::new();
        };
        let request = wire::DescribeWorkerDeploymentVersionRequest {
            namespace: visit.namespace.clone(),
            deployment_version: Some(pin.clone()),
            ..Default::default()
        };
        let api = visit.api.within(SIDE_LIMIT);
        let described = api.describe_worker_deployment_version(request).await;
        let queues = described.unwrap_or_default().version_task_queues;
        queues
            .into_iter()
            .map(|it| (it.r#type(), it.name))
            .collect()
    }

    /// Returns whether a callback is on its way.
    pub(super) fn sends_callbacks(&self) -> bool {
        use CallbackState::{BackingOff, Blocked, Scheduled};
        let mut states = self.callbacks.iter().map(workflow::CallbackInfo::state);
        states.any(|state| matches!(state, Scheduled | BackingOff | Blocked))
    }

    pub(super) fn is_open(&self) -> bool {
        use WorkflowExecutionStatus::{Paused, Running};
        matches!(self.info.status(), Running | Paused)
    }

    /// Returns whether `recent` is the whole history.
    pub(super) fn has_all_events(&self) -> bool {
        self.recent.first().is_some_and(|event| event.event_id == 1)
    }

    pub(super) fn workflow_type(&self) -> &str {
        self.info.r#type.as_ref().map_or("", |kind| &kind.name)
    }

    pub(super) fn close_event(&self) -> Option<&Attributes> {
        self.recent
            .last()
            .filter(|_| !self.is_open())?
            .attributes
            .as_ref()
    }

    /// Returns the run that continues or retries this one, or the empty text.
    pub(super) fn next_run_id(&self) -> &str {
        match self.close_event() {
            Some(Attributes::WorkflowExecutionCompletedEventAttributes(it)) => {
                &it.new_execution_run_id
            }
            Some(Attributes::WorkflowExecutionFailedEventAttributes(it)) => {
                &it.new_execution_run_id
            }
            Some(Attributes::WorkflowExecutionTimedOutEventAttributes(it)) => {
                &it.new_execution_run_id
            }
            Some(Attributes::WorkflowExecutionContinuedAsNewEventAttributes(it)) => {
                &it.new_execution_run_id
            }
            _ => "",
        }
    }

    /// Returns the last failure of a workflow task, unless a task has completed since. The attempt
    /// alone does not tell, because each new event sets it back to 1.
    pub(super) fn failed_task(&self) -> Option<FailedTask<'_>> {
        use WorkflowTaskFailedCause as Cause;
        let is_retry = self.task.as_ref()?.attempt > 1;
        for event in self.recent.iter().rev() {
            match event.attributes.as_ref()? {
                Attributes::WorkflowTaskCompletedEventAttributes(_) => return None,
                Attributes::WorkflowTaskFailedEventAttributes(it) => {
                    let (cause, failure) = (it.cause(), it.failure.as_ref());
                    let is_routine = matches!(
                        cause,
                        Cause::ResetWorkflow
                            | Cause::UnhandledCommand
                            | Cause::ResetStickyTaskQueue
                            | Cause::ForceCloseCommand
                            | Cause::FailoverCloseCommand
                    );
                    return (!is_routine).then_some(FailedTask {
                        cause: Some(cause),
                        failure,
                    });
                }
                Attributes::WorkflowTaskTimedOutEventAttributes(it)
                    if is_retry && it.timeout_type() == TimeoutType::StartToClose =>
                {
                    return Some(FailedTask {
                        cause: None,
                        failure: None,
                    });
                }
                _ => {}
            }
        }
        None
    }
}

/// Returns the empty text if the description of a very large run has left the queue out.
pub(super) fn queue_of(activity: &workflow::PendingActivityInfo) -> &str {
    let queue = activity
        .activity_options
        .as_ref()
        .and_then(|it| it.task_queue.as_ref());
    queue.map_or("", |queue| &queue.name)
}

/// Returns whether an activity is in its queue, and not in a back-off.
pub(super) fn is_queued(activity: &workflow::PendingActivityInfo) -> bool {
    activity.state() == PendingActivityState::Scheduled
        && time::instant(activity.next_attempt_schedule_time).is_none()
}

pub(super) fn type_of(activity: &workflow::PendingActivityInfo) -> &str {
    activity
        .activity_type
        .as_ref()
        .map_or("", |kind| &kind.name)
}

/// Returns the newest events, the oldest of them first.
pub(super) async fn read_recent(source: &Source) -> Result<Vec<HistoryEvent>, Status> {
    let (mut events, mut token, mut bytes) = (Vec::new(), Bytes::new(), 0);
    for _ in 0..RECENT_PAGES_MAX {
        let page = source
            .page(Order::NewestFirst, RECENT_EVENTS_MAX, token)
            .await?;
        bytes += page
            .events
            .iter()
            .map(|event| event.bytes.len())
            .sum::<usize>();
        events.extend(page.decode(RECENT_EVENTS_MAX - events.len())?);
        token = page.next_token;
        if token.is_empty() || events.len() >= RECENT_EVENTS_MAX || bytes >= RECENT_BYTES_MAX {
            break;
        }
    }
    events.reverse();
    Ok(events)
}

async fn read_queue(
    visit: &Visit,
    kind: TaskQueueType,
    name: &str,
) -> Option<(Queue, wire::DescribeTaskQueueResponse)> {
    let request = wire::DescribeTaskQueueRequest {
        namespace: visit.namespace.clone(),
        task_queue: Some(TaskQueue {
            name: name.to_owned(),
            ..TaskQueue::default()
        }),
        task_queue_type: kind.into(),
        ..Default::default()
    };
    let queue = visit
        .api
        .within(SIDE_LIMIT)
        .describe_task_queue(request)
        .await
        .ok()?;
    Some(((kind, name.to_owned()), queue))
}
