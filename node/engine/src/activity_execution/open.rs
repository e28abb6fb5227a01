//! Starts a standalone activity.

use super::{ActivityExecution, ONLY_ACTIVITY};
use crate::callback::Callbacks;
use crate::effect::AssignedTask;
use crate::execution::activity::{self, options::GivenTimeouts, table};
use crate::execution::new_run_id;
use crate::id::{ExecutionKind, RunRef};
use crate::owner::Owner;
use crate::proto::Proto;
use crate::reply::{Fault, Refusal};
use crate::retry;
use crate::routing;
use crate::rules::Rule;
use crate::search_attribute;
use crate::tables::{Activity, ActivityRun, ActivityState, Namespace, WriteSet};
use crate::time::Span;
use crate::transition::ABSENT;
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::Payload;
use steadfast_proto::temporal::enums::v1::{ActivityExecutionStatus, TaskQueueKind};
use steadfast_proto::temporal::history::v1::ActivityTaskScheduledEventAttributes;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1::StartActivityExecutionRequest;

/// An activity that is ready to be started: its options are checked, and defaults are filled in.
#[derive(Debug)]
pub(crate) struct Opening<'request> {
    request: &'request StartActivityExecutionRequest,
    namespace: crate::id::NamespaceNumber,
    scheduled: ActivityTaskScheduledEventAttributes,
    search_attributes: BTreeMap<String, Proto<Payload>>,
    has_callbacks: bool,
}

impl<'request> Opening<'request> {
    /// Checks a request, and fills in its defaults.
    ///
    /// # Errors
    /// INVALID_ARGUMENT with Temporal's text.
    pub(crate) fn new(
        set: &WriteSet<'_>,
        namespace: &Namespace,
        request: &'request StartActivityExecutionRequest,
    ) -> Result<Self, Refusal> {
        let invalid = Refusal::InvalidArgument;
        let defaults = set.limits_in(&namespace.name).activity_retry;
        let retry_policy = defaults.fill(request.retry_policy.as_ref());
        retry::validate(&retry_policy).map_err(invalid)?;
        let given = GivenTimeouts {
            schedule_to_close: request.schedule_to_close_timeout.as_ref(),
            schedule_to_start: request.schedule_to_start_timeout.as_ref(),
            start_to_close: request.start_to_close_timeout.as_ref(),
            heartbeat: request.heartbeat_timeout.as_ref(),
        };
        let activity_type = request.activity_type.as_ref();
        let name = activity_type.map_or("", |activity_type| &activity_type.name);
        let timeouts = given
            .derive(Span::ZERO, &request.activity_id, name)
            .map_err(invalid)?;
        let search_attributes =
            search_attribute::stored(set, namespace, request.search_attributes.as_ref())?;
        let has_callbacks =
            set.follows(Rule::Callbacks) && !request.completion_callbacks.is_empty();
        if has_callbacks {
            let limits = set.limits_in(&namespace.name).callbacks;
            limits.check(None, &request.completion_callbacks, "an activity")?;
        }
        let queue = request.task_queue.clone().unwrap_or_default();
        let scheduled = ActivityTaskScheduledEventAttributes {
            activity_id: request.activity_id.clone(),
            activity_type: request.activity_type.clone(),
            task_queue: Some(TaskQueue {
                name: queue.name,
                kind: TaskQueueKind::Normal.into(),
                normal_name: String::new(),
            }),
            header: request.header.clone(),
            input: request.input.clone(),
            schedule_to_close_timeout: timeouts.schedule_to_close.to_proto_if_set(),
            schedule_to_start_timeout: timeouts.schedule_to_start.to_proto_if_set(),
            start_to_close_timeout: timeouts.start_to_close.to_proto_if_set(),
            heartbeat_timeout: timeouts.heartbeat.to_proto_if_set(),
            retry_policy: Some(retry_policy),
            priority: request.priority.clone(),
            ..ActivityTaskScheduledEventAttributes::default()
        };
        Ok(Self {
            request,
            namespace: namespace.number,
            scheduled,
            search_attributes,
            has_callbacks,
        })
    }

    /// Starts the activity, and gives it to the caller, to a waiting poll or to its queue. Returns the
    /// run id, and the task of an eager start.
    pub(crate) fn open(
        self,
        set: &mut WriteSet<'_>,
    ) -> Result<(String, Option<AssignedTask>), Fault> {
        let request = self.request;
        let (number, run_id) = new_run_id(set);
        let now = set.now;
        let start_delay = Span::from_proto(request.start_delay.as_ref());
        let execution_at = now.after(start_delay);
        let run = ActivityRun {
            run: RunRef {
                namespace: self.namespace,
                id: request.activity_id.clone(),
                number,
                kind: ExecutionKind::Activity,
            },
            run_id: run_id.clone(),
            start_request_id: request.request_id.clone(),
            status: ActivityExecutionStatus::Running.into(),
            scheduled_at: now,
            execution_at,
            closed_at: None,
            outcome: None,
            start_delay,
            search_attributes: self.search_attributes,
            user_metadata: request.user_metadata.as_ref().map(Proto::detached),
            links: request.links.iter().map(Proto::detached).collect(),
            state_transitions: 0,
            end_request: None,
            quarantined: String::new(),
        };
        let mut execution = ActivityExecution::unlisted(set, run);
        // The time-outs begin after the start delay.
        let mut pending = activity::new_activity(ONLY_ACTIVITY, self.scheduled, execution_at);
        let nexus_context = request.propagated_nexus_serialization_context.clone();
        pending.added.nexus_context = nexus_context.map(Box::new);
        if self.has_callbacks {
            let (set, run) = (&mut *execution.set, &execution.run.run);
            let totals = pending.added.callbacks.get_or_insert_default();
            Callbacks { set, run, totals }.add(&request.request_id, &request.completion_callbacks);
        }
        let eager_task = first_attempt(&mut execution, pending, request)?;
        execution.finish()?;
        Ok((run_id, eager_task))
    }
}

/// Stores the first attempt. Returns its task if the caller gets it.
fn first_attempt(
    execution: &mut ActivityExecution<'_, '_>,
    mut pending: Box<Activity>,
    request: &StartActivityExecutionRequest,
) -> Result<Option<AssignedTask>, Fault> {
    if !execution.run.start_delay.is_zero() {
        execution.set.record_transition(&table::DELAYED, ABSENT);
        let until = execution.run.execution_at;
        pending.state = ActivityState::Backoff { until };
        activity::store_with_due_times(execution, pending);
        return Ok(None);
    }
    execution
        .set
        .record_transition(&table::STARTED_ALONE, ABSENT);
    if !request.request_eager_execution || !may_start_eagerly(execution, &pending)? {
        activity::schedule_now(execution, pending)?;
        return Ok(None);
    }
    pending.added.started_eagerly = true;
    activity::timeout::arm_all(execution, &mut pending);
    // The start of the attempt counts as a separate state transition, as when a poll claims it.
    execution.count_transition();
    let task = activity::start_eagerly(execution, pending, &request.identity)?;
    Ok(Some(task))
}

fn may_start_eagerly(
    execution: &ActivityExecution<'_, '_>,
    pending: &Activity,
) -> Result<bool, Fault> {
    let run = &execution.run.run;
    let queue = pending.queue(run.namespace);
    // A start does not name the version of its worker, so only an unversioned task is safe there.
    Ok(execution.set.follows(Rule::NewestApi)
        && execution.limits()?.eager_activities
        && routing::activity_version(execution.set, run, None, &queue)?.is_none()
        && activity::may_start_at_once(execution, pending)?)
}
