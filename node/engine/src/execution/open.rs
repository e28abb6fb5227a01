//! Opening a new run: its record, its started event and its first due times.

use super::reset_points::carried_reset_points;
use super::{DEFAULT_TASK_TIMEOUT, Execution, TASK_TIMEOUT_MAX};
use crate::event::{Attributes, NewEvent};
use crate::id::RunRef;
use crate::proto::Proto;
use crate::reply::Fault;
use crate::routing::inheritance;
use crate::rules::Rule;
use crate::tables::{
    BranchPart, DueKind, ParentRef, RetryState, Run, RunFields, RunTimes, ScheduleRef,
    UpdateCounts, WriteSet,
};
use crate::time::{Span, Timestamp};
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::{Link, Payload};
use steadfast_proto::temporal::enums::v1::{EventType, WorkflowExecutionStatus};
use steadfast_proto::temporal::history::v1::WorkflowExecutionStartedEventAttributes;
use steadfast_proto::temporal::sdk::v1::UserMetadata;

/// The values of a new run. Most are in the started event's attributes, where time-outs, attempt,
/// back-off and the chain's ids are final.
#[derive(Debug)]
pub struct Opening {
    pub run: RunRef,
    pub run_id: String,
    /// Request id of the start.
    pub request_id: String,
    pub started: WorkflowExecutionStartedEventAttributes,
    /// Static summary and details.
    pub user_metadata: Option<UserMetadata>,
    /// Links of the request.
    pub links: Vec<Link>,
    /// The parent; `None` for a root.
    pub parent: Option<ParentRef>,
    /// The schedule that started the chain.
    pub schedule: Option<ScheduleRef>,
}

/// Returns the run and task time-outs of a new run. The execution's time-out is default and maximum for
/// the run's. The task's is 10 s by default, and at most 120 s and the run's. Zero means no limit.
pub(crate) fn start_timeouts(execution: Span, run: Span, task: Span) -> (Span, Span) {
    let run = match (execution.is_zero(), run.is_zero()) {
        (true, _) => run,
        (false, true) => execution,
        (false, false) => run.min(execution),
    };
    let mut task = if task.is_zero() {
        DEFAULT_TASK_TIMEOUT
    } else {
        task.min(TASK_TIMEOUT_MAX)
    };
    if !run.is_zero() {
        task = task.min(run);
    }
    (run, task)
}

/// A number and an id for a new run.
pub(crate) fn new_run_id(set: &mut WriteSet<'_>) -> (u64, String) {
    let number = set.meta.next_run;
    set.meta.next_run += 1;
    let entropy = set.draw();
    let id = if set.follows(Rule::TimeOrderedRunIds) {
        crate::id::time_ordered_run_id(set.now, entropy, number)
    } else {
        crate::id::run_id(entropy, number)
    };
    (number, id)
}

impl<'set, 'tables> Execution<'set, 'tables> {
    /// Opens a new run and adds its started event. The caller schedules the first workflow task, after
    /// a signal that comes with the start: [`Execution::schedule_first_workflow_task`].
    pub fn open(set: &'set mut WriteSet<'tables>, opening: Opening) -> Result<Self, Fault> {
        let keeps_links = set.follows(Rule::LinksOfNextRuns);
        let run = Box::new(new_run(&opening, set.now, keeps_links));
        let mut execution = Self::new(set, run)?;
        execution.is_new = true;
        execution.begin_versioning()?;
        execution.add_callbacks(&opening.request_id, &opening.started.completion_callbacks);
        let mut started = NewEvent::from(Attributes::WorkflowExecutionStartedEventAttributes(
            opening.started,
        ));
        started.user_metadata = opening.user_metadata;
        started.links = opening.links;
        let event_id = execution.add_event(started);
        execution.remember_request(
            &opening.request_id,
            EventType::WorkflowExecutionStarted,
            event_id,
        );
        let times = execution.run.times;
        if times.run_expires_at != Timestamp(0) {
            execution.add_due(times.run_expires_at, DueKind::RunTimeout);
        }
        if times.execution_expires_at != Timestamp(0) {
            execution.add_due(times.execution_expires_at, DueKind::ExecutionTimeout);
        }
        if execution.run.first_task_pending {
            execution.add_due(times.execution_at, DueKind::FirstWorkflowTask);
        }
        Ok(execution)
    }

    /// Ends the wait for the first workflow task, when there is one, and schedules it.
    ///
    /// # Errors
    /// [`crate::Fault`] when storage is broken.
    pub fn schedule_first_workflow_task(&mut self) -> Result<(), crate::Fault> {
        self.end_first_task_wait();
        self.schedule_workflow_task()
    }

    pub(crate) fn end_first_task_wait(&mut self) {
        if std::mem::take(&mut self.run.first_task_pending) {
            let at = self.run.times.execution_at;
            self.remove_due(at, &DueKind::FirstWorkflowTask);
        }
    }
}

#[expect(clippy::too_many_lines, reason = "one literal")]
pub(super) fn new_run(opening: &Opening, now: Timestamp, is_newest: bool) -> Run {
    let started = &opening.started;
    let fields = |map: Option<&BTreeMap<String, Payload>>| -> BTreeMap<String, Proto<Payload>> {
        let copy = |(name, payload): (&String, &Payload)| (name.clone(), Proto::detached(payload));
        map.map(|map| map.iter().map(copy).collect())
            .unwrap_or_default()
    };
    let times = run_times(started, now);
    let branch = BranchPart {
        branch: opening.run.number,
        until: i64::MAX,
    };
    let retry = started.retry_policy.clone();
    let links = if is_newest {
        opening.links.clone()
    } else {
        Vec::new()
    };
    Run {
        run: opening.run.clone(),
        run_id: opening.run_id.clone(),
        first_execution_run_id: started.first_execution_run_id.clone(),
        original_execution_run_id: started.original_execution_run_id.clone(),
        continued_execution_run_id: started.continued_execution_run_id.clone(),
        start_request_id: opening.request_id.clone(),
        workflow_type: started.workflow_type.clone().unwrap_or_default().name,
        task_queue: started.task_queue.clone().unwrap_or_default().name,
        status: WorkflowExecutionStatus::Running.into(),
        close: None,
        times,
        retry: retry.map(|policy| RetryState {
            policy: Proto(policy),
            attempt: started.attempt,
        }),
        cron_schedule: started.cron_schedule.clone(),
        parent: opening.parent.clone(),
        memo: fields(started.memo.as_ref().map(|memo| &memo.fields)),
        search_attributes: fields(
            started
                .search_attributes
                .as_ref()
                .map(|attributes| &attributes.indexed_fields),
        ),
        user_metadata: opening.user_metadata.as_ref().map(Proto::detached),
        priority: started.priority.clone().map(Proto),
        next_event_id: 1,
        history_bytes: 0,
        branches: vec![branch],
        state_transitions: 0,
        buffered_count: 0,
        buffered_bytes: 0,
        next_buffered: 1,
        signal_count: 0,
        pending_activities: 0,
        pending_timers: 0,
        pending_children: 0,
        pending_signals: 0,
        pending_cancel_requests: 0,
        closes_children: false,
        workflow_task: None,
        dropped_task: None,
        next_workflow_task: 1,
        next_claim: 1,
        last_completed_started_event_id: 0,
        workflow_task_attempt: 1,
        sticky: None,
        last_completion: None,
        worker_version: None,
        reset_points: carried_reset_points(started.prev_auto_reset_points.as_ref()),
        cancel_requested: false,
        cancel_request_id: String::new(),
        close_attempted: false,
        first_task_pending: times.execution_at > times.started_at,
        last_completion_result: started.last_completion_result.as_ref().map(Proto::detached),
        continued_failure: started.continued_failure.as_ref().map(Proto::detached),
        quarantined: String::new(),
        updates: UpdateCounts::default(),
        reset_run_id: String::new(),
        reset_request_id: String::new(),
        original_started_at: now,
        added: RunFields {
            links,
            schedule: opening.schedule.clone(),
            versioning_override: started.versioning_override.clone().filter(|_| is_newest),
            versioning: inheritance::inherited(started),
            nexus_context: started
                .propagated_nexus_serialization_context
                .clone()
                .map(Box::new),
            zero_execution_timeout: is_zero(started.workflow_execution_timeout.as_ref()),
            zero_run_timeout: is_zero(started.workflow_run_timeout.as_ref()),
            ..RunFields::default()
        },
    }
}

/// Returns whether a duration is set and zero. Only newer engine versions write zero durations.
fn is_zero(duration: Option<&prost_types::Duration>) -> bool {
    duration.is_some_and(|duration| Span::from_proto(Some(duration)).is_zero())
}

fn run_times(started: &WorkflowExecutionStartedEventAttributes, now: Timestamp) -> RunTimes {
    let backoff = Span::from_proto(started.first_workflow_task_backoff.as_ref());
    let run_timeout = Span::from_proto(started.workflow_run_timeout.as_ref());
    let execution_expires_at = started
        .workflow_execution_expiration_time
        .as_ref()
        .map_or(Timestamp(0), Timestamp::from_proto);
    let mut run_expires_at = Timestamp(0);
    if !run_timeout.is_zero() {
        run_expires_at = now.after(backoff).after(run_timeout);
        if execution_expires_at != Timestamp(0) {
            run_expires_at = run_expires_at.min(execution_expires_at);
        }
    }
    RunTimes {
        started_at: now,
        execution_at: now.after(backoff),
        run_timeout,
        execution_timeout: Span::from_proto(started.workflow_execution_timeout.as_ref()),
        execution_expires_at,
        run_expires_at,
        task_timeout: Span::from_proto(started.workflow_task_timeout.as_ref()),
    }
}
