//! Makes a new run from a start request: fills in time-outs, policies and back-off.

use crate::cron::{Cron, CronError};
use crate::deployment::VersionId;
use crate::execution::{Execution, Opening, child, new_run_id, start_timeouts};
use crate::id::{QueueKey, RunRef, TaskKind};
use crate::reply::{Fault, Refusal, Stop};
use crate::retry;
use crate::routing::inheritance::{Heir, inherit};
use crate::routing::{VersionOverride, accept_override};
use crate::rules::Rule;
use crate::search_attribute;
use crate::tables::{Limits, Namespace, ParentRef, Run, ScheduleRef, StartChild, WriteSet};
use crate::time::Span;
use prost::Message;
use steadfast_proto::temporal::common::v1::{Link, Memo, SearchAttributes};
use steadfast_proto::temporal::enums::v1::{ContinueAsNewInitiator, TaskQueueKind};
use steadfast_proto::temporal::history::v1::WorkflowExecutionStartedEventAttributes;
use steadfast_proto::temporal::sdk::v1::UserMetadata;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1::{
    SignalWithStartWorkflowExecutionRequest, StartWorkflowExecutionRequest,
};

/// A run that is ready to be opened.
#[derive(Debug)]
pub(super) struct NewRun {
    pub(super) run_id: String,
    opening: Opening,
}

/// Opens the run. The caller schedules the first workflow task.
pub(super) fn open_new_run<'set, 'tables>(
    set: &'set mut WriteSet<'tables>,
    new_run: NewRun,
) -> Result<Execution<'set, 'tables>, Fault> {
    let mut execution = Execution::open(set, new_run.opening)?;
    execution.reactivate_pin()?;
    Ok(execution)
}

/// The fields that all ways to start share, apart from the started event.
struct Request<'a> {
    workflow_id: &'a str,
    request_id: &'a str,
    start_delay: Span,
    user_metadata: Option<UserMetadata>,
    links: Vec<Link>,
    eager: bool,
}

impl NewRun {
    /// Makes a run from a start request.
    pub(super) fn of_start(
        set: &mut WriteSet<'_>,
        namespace: &Namespace,
        request: &StartWorkflowExecutionRequest,
    ) -> Result<Self, Stop> {
        let mut completion_callbacks = Vec::new();
        if set.follows(Rule::Callbacks) {
            let limits = set.limits_in(&namespace.name).callbacks;
            limits.check(None, &request.completion_callbacks, "a workflow")?;
            completion_callbacks.clone_from(&request.completion_callbacks);
        }
        let started = WorkflowExecutionStartedEventAttributes {
            completion_callbacks,
            propagated_nexus_serialization_context: request
                .propagated_nexus_serialization_context
                .clone(),
            workflow_type: request.workflow_type.clone(),
            task_queue: request.task_queue.clone(),
            input: request.input.clone(),
            workflow_execution_timeout: request.workflow_execution_timeout,
            workflow_run_timeout: request.workflow_run_timeout,
            workflow_task_timeout: request.workflow_task_timeout,
            continued_failure: request.continued_failure.clone(),
            last_completion_result: request.last_completion_result.clone(),
            identity: request.identity.clone(),
            retry_policy: request.retry_policy.clone(),
            cron_schedule: request.cron_schedule.clone(),
            memo: request.memo.clone(),
            search_attributes: request.search_attributes.clone(),
            header: request.header.clone(),
            versioning_override: request.versioning_override.clone(),
            priority: request.priority.clone(),
            ..WorkflowExecutionStartedEventAttributes::default()
        };
        let request = Request {
            workflow_id: &request.workflow_id,
            request_id: &request.request_id,
            start_delay: Span::from_proto(request.workflow_start_delay.as_ref()),
            user_metadata: request.user_metadata.clone(),
            links: request.links.clone(),
            eager: request.request_eager_execution && may_start_eagerly(set, request),
        };
        Self::new(set, namespace, request, started)
    }

    /// Makes a run from a signal-with-start request.
    pub(super) fn of_signal_with_start(
        set: &mut WriteSet<'_>,
        namespace: &Namespace,
        request: &SignalWithStartWorkflowExecutionRequest,
    ) -> Result<Self, Stop> {
        let started = WorkflowExecutionStartedEventAttributes {
            workflow_type: request.workflow_type.clone(),
            task_queue: request.task_queue.clone(),
            input: request.input.clone(),
            workflow_execution_timeout: request.workflow_execution_timeout,
            workflow_run_timeout: request.workflow_run_timeout,
            workflow_task_timeout: request.workflow_task_timeout,
            identity: request.identity.clone(),
            retry_policy: request.retry_policy.clone(),
            cron_schedule: request.cron_schedule.clone(),
            memo: request.memo.clone(),
            search_attributes: request.search_attributes.clone(),
            header: request.header.clone(),
            versioning_override: request.versioning_override.clone(),
            priority: request.priority.clone(),
            ..WorkflowExecutionStartedEventAttributes::default()
        };
        let request = Request {
            workflow_id: &request.workflow_id,
            request_id: &request.request_id,
            start_delay: Span::from_proto(request.workflow_start_delay.as_ref()),
            user_metadata: request.user_metadata.clone(),
            links: request.links.clone(),
            eager: false,
        };
        Self::new(set, namespace, request, started)
    }

    /// Makes a run for a child workflow.
    pub(super) fn of_child(
        set: &mut WriteSet<'_>,
        namespace: &Namespace,
        start: &StartChild,
        parent: ParentRef,
    ) -> Result<Self, Stop> {
        let initiated = &start.initiated;
        let mut started = WorkflowExecutionStartedEventAttributes {
            workflow_type: initiated.workflow_type.clone(),
            task_queue: initiated.task_queue.clone(),
            input: initiated.input.clone(),
            workflow_execution_timeout: initiated.workflow_execution_timeout,
            workflow_run_timeout: initiated.workflow_run_timeout,
            workflow_task_timeout: initiated.workflow_task_timeout,
            retry_policy: initiated.retry_policy.clone(),
            cron_schedule: initiated.cron_schedule.clone(),
            memo: initiated.memo.clone(),
            search_attributes: initiated.search_attributes.clone(),
            header: initiated.header.clone(),
            versioning_override: initiated.versioning_override.clone(),
            priority: start.priority.as_ref().map(|priority| priority.0.clone()),
            ..WorkflowExecutionStartedEventAttributes::default()
        };
        child::set_parent_fields(set, &parent, &mut started)?;
        let request = Request {
            workflow_id: &initiated.workflow_id,
            request_id: &start.request_id,
            start_delay: Span::ZERO,
            user_metadata: start.user_metadata.as_ref().map(|given| given.0.clone()),
            links: Vec::new(),
            eager: false,
        };
        if let Some(stored) = &mut started.search_attributes {
            search_attribute::wrap_plain_strings(&set.meta, namespace, stored);
        }
        let mut new_run = Self::new(set, namespace, request, started)?;
        new_run.opening.parent = Some(parent);
        Ok(new_run)
    }

    fn new(
        set: &mut WriteSet<'_>,
        namespace: &Namespace,
        request: Request<'_>,
        mut started: WorkflowExecutionStartedEventAttributes,
    ) -> Result<Self, Stop> {
        let limits = set.limits_in(&namespace.name);
        check_sizes(limits, &started)?;
        started.memo = set.memo_for_event(started.memo.take());
        fill_in_timeouts(set, &mut started);
        let name = started.task_queue.take().unwrap_or_default().name;
        if let Some(given) = &mut started.versioning_override {
            let queue = QueueKey::new(namespace.number, TaskKind::Workflow, &name);
            accept_override(set, &queue, given)?;
        }
        let kind = TaskQueueKind::Normal.into();
        started.task_queue = Some(TaskQueue {
            name,
            kind,
            normal_name: String::new(),
        });
        if let Some(policy) = started.retry_policy.take() {
            let policy = limits.workflow_retry.fill(Some(&policy));
            retry::validate(&policy).map_err(Refusal::InvalidArgument)?;
            started.retry_policy = Some(policy);
        }
        if let Some(given) = started.search_attributes.take()
            && !given.indexed_fields.is_empty()
        {
            let fields = &given.indexed_fields;
            let indexed_fields = search_attribute::normalise_for_new_run(set, namespace, fields)
                .map_err(|error| Refusal::InvalidArgument(error.to_string()))?;
            let is_kept = !indexed_fields.is_empty() || !set.follows(Rule::NoNullsInNewRuns);
            started.search_attributes = is_kept.then_some(SearchAttributes { indexed_fields });
        }
        let mut backoff = request.start_delay;
        if !started.cron_schedule.is_empty() {
            backoff = first_cron_backoff(set, &started.cron_schedule)?;
            started.initiator = ContinueAsNewInitiator::CronSchedule.into();
        }
        started.first_workflow_task_backoff = set.timeout_to_proto(backoff, true);
        let eager = request.eager && limits.eager_start;
        started.eager_execution_accepted = eager && backoff.is_zero();
        started.attempt = 1;
        request.workflow_id.clone_into(&mut started.workflow_id);
        let (number, run_id) = new_run_id(set);
        started.first_execution_run_id.clone_from(&run_id);
        started.original_execution_run_id.clone_from(&run_id);
        let workflow_id = request.workflow_id.to_owned();
        let opening = Opening {
            run: RunRef::workflow(namespace.number, workflow_id, number),
            run_id: run_id.clone(),
            request_id: request.request_id.to_owned(),
            started,
            user_metadata: request.user_metadata,
            links: request.links,
            parent: None,
            schedule: None,
        };
        Ok(Self { run_id, opening })
    }

    /// Gives a child the version of its parent.
    pub(super) fn inherit_from(&mut self, set: &WriteSet<'_>, parent: &Run) -> Result<(), Fault> {
        if parent.run.namespace != self.opening.run.namespace {
            return Ok(());
        }
        inherit(set, parent, Heir::Child, &mut self.opening.started)
    }

    /// Returns whether the caller of the start gets the first workflow task.
    pub(super) fn is_eager(&self) -> bool {
        self.opening.started.eager_execution_accepted
    }

    /// Sets the schedule that learns of the workflow's end.
    pub(super) fn with_schedule(mut self, schedule: ScheduleRef) -> Self {
        self.opening.schedule = Some(schedule);
        self
    }
}

/// Returns false if an override pins the run to another version than that of the caller's worker.
fn may_start_eagerly(set: &WriteSet<'_>, request: &StartWorkflowExecutionRequest) -> bool {
    let given = request.versioning_override.as_ref();
    let given = given.filter(|_| set.follows(Rule::WorkerDeployments));
    let chosen = given.and_then(|given| VersionOverride::read(given).ok());
    let pinned = chosen.as_ref().and_then(VersionOverride::version);
    let worker = request.eager_worker_deployment_options.as_ref();
    pinned.is_none() || pinned == worker.and_then(VersionId::of_options).as_ref()
}

fn first_cron_backoff(set: &WriteSet<'_>, schedule: &str) -> Result<Span, Refusal> {
    let cron = Cron::parse(schedule, set.zone_data())
        .map_err(|error| Refusal::InvalidArgument(error.to_string()))?;
    cron.backoff(set.now, set.now)
        .ok_or_else(|| Refusal::InvalidArgument(CronError::Never.to_string()))
}

fn check_sizes(
    limits: &Limits,
    started: &WorkflowExecutionStartedEventAttributes,
) -> Result<(), Refusal> {
    check_blob(
        limits,
        started.input.as_ref().map_or(0, Message::encoded_len),
    )?;
    check_memo(limits, started.memo.as_ref())
}

/// Refuses a memo over the limit.
pub(super) fn check_memo(limits: &Limits, memo: Option<&Memo>) -> Result<(), Refusal> {
    let memo = memo.map_or(0, Message::encoded_len);
    if u64::try_from(memo).unwrap_or(u64::MAX) > limits.memo_bytes_max {
        return Err(Refusal::InvalidArgument(
            "Memo size exceeds limit.".to_owned(),
        ));
    }
    Ok(())
}

/// Refuses a value over the blob limit.
pub(super) fn check_blob(limits: &Limits, size: usize) -> Result<(), Refusal> {
    if u64::try_from(size).unwrap_or(u64::MAX) > limits.blob_bytes_max {
        return Err(Refusal::InvalidArgument(
            "Blob data size exceeds limit.".to_owned(),
        ));
    }
    Ok(())
}

/// Fills in the time-outs. The run time-out defaults to the execution time-out and can't exceed it.
/// The task time-out defaults to 10 s; its maximum is 120 s or the run time-out.
fn fill_in_timeouts(set: &WriteSet<'_>, started: &mut WorkflowExecutionStartedEventAttributes) {
    let execution = Span::from_proto(started.workflow_execution_timeout.as_ref());
    if !execution.is_zero() {
        let expires_at = set.now.after(execution);
        started.workflow_execution_expiration_time = Some(expires_at.to_proto());
    }
    let (run, task) = start_timeouts(
        execution,
        Span::from_proto(started.workflow_run_timeout.as_ref()),
        Span::from_proto(started.workflow_task_timeout.as_ref()),
    );
    started.workflow_execution_timeout =
        set.timeout_to_proto(execution, started.workflow_execution_timeout.is_some());
    started.workflow_run_timeout =
        set.timeout_to_proto(run, started.workflow_run_timeout.is_some());
    started.workflow_task_timeout = Some(task.to_proto());
}
