//! Descriptions of runs and namespaces, and the entries of lists.

use super::target::StoredActivity;
use crate::id::NamespaceNumber;
use crate::quarantine;
use crate::reply::Fault;
use crate::tables::keys::{
    activity_prefix, child_prefix, prefix_end, request_of_key, request_prefix,
};
use crate::tables::large_part::{HEARTBEAT_DETAILS, MEMO, USER_METADATA};
use crate::tables::{
    Activity, ActivityState, Child, Namespace, PauseFields, Record, Records, Run, Tables,
    WorkflowTaskPhase,
};
use crate::time::{Span, Timestamp};
use prost::Message;
use std::collections::BTreeMap;
use steadfast_proto::temporal::activity::v1::ActivityOptions;
use steadfast_proto::temporal::common::v1 as common;
use steadfast_proto::temporal::enums::v1::{
    EventType, PendingActivityState, PendingWorkflowTaskState, TaskQueueKind,
    WorkflowExecutionStatus,
};
use steadfast_proto::temporal::namespace::v1 as namespace_wire;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflow::v1 as workflow;
use steadfast_proto::temporal::workflow::v1::pending_activity_info::PauseInfo;
use steadfast_proto::temporal::workflow::v1::pending_activity_info::pause_info::{
    Manual, PausedBy,
};
use steadfast_proto::temporal::workflowservice::v1 as wire;

/// Go's time zero, which Temporal writes where there is no time.
pub const YEAR_ONE: prost_types::Timestamp = prost_types::Timestamp {
    seconds: -62_135_596_800,
    nanos: 0,
};
/// A description shows all records of a kind. The configured limits of a run bound their number.
const ALL: usize = usize::MAX;
/// Limits the bytes of the pending activities that a description shows with their details. Temporal
/// terminates a workflow whose state is larger.
const DETAILS_BYTES_MAX: u64 = 8 * 1024 * 1024;
const DETAILS_LEFT_OUT: &str = "(details left out: the description exceeds the limit of 8 MiB)";

/// Returns the answer to DescribeWorkflowExecution.
pub fn workflow_execution(
    tables: &dyn Tables,
    run: &Run,
    parent_namespace_id: String,
) -> Result<wire::DescribeWorkflowExecutionResponse, Fault> {
    if run.packing().lacks_details {
        return Err(Fault::Moved(run.run.clone()));
    }
    let pending_activities = pending_activities(tables, run)?;
    let pending_children = pending_children(tables, run)?;
    let callbacks = match run.added.callbacks {
        Some(_) => crate::callback::describe::of_workflow(tables, &run.run)?,
        None => Vec::new(),
    };
    let mut info = info_without_memo(run, parent_namespace_id);
    info.memo = memo(tables, run)?;
    Ok(wire::DescribeWorkflowExecutionResponse {
        execution_config: Some(execution_config(tables, run)?),
        workflow_execution_info: Some(info),
        pending_activities,
        pending_children,
        callbacks,
        pending_nexus_operations: crate::nexus::describe::pending_operations(tables, run)?,
        pending_workflow_task: pending_workflow_task(run),
        workflow_extended_info: Some(extended_info(run, request_id_infos(tables, run)?)),
    })
}

/// Returns all that a description says about the run itself, but its memo.
#[expect(deprecated, reason = "clients read the version stamp")]
pub(crate) fn info_without_memo(
    run: &Run,
    parent_namespace_id: String,
) -> workflow::WorkflowExecutionInfo {
    let mut info = listed_info(run);
    info.auto_reset_points = Some(crate::execution::reset_points(run));
    info.priority = run.priority.as_ref().map(|priority| priority.0.clone());
    crate::routing::describe::fill(run, &mut info);
    info.most_recent_worker_version_stamp = version_stamp(run);
    info.history_length = run.next_event_id - 1;
    info.history_size_bytes = run.history_bytes;
    info.external_payload_count = run.added.external_payload_count;
    info.external_payload_size_bytes = run.added.external_payload_bytes;
    info.state_transition_count = run.state_transitions;
    info.parent_namespace_id = parent_namespace_id;
    info.first_run_id.clone_from(&run.first_execution_run_id);
    info.execution_duration = run
        .close
        .as_ref()
        .map(|close| close.at.since(run.times.execution_at).to_proto());
    info
}

fn pending_activities(
    tables: &dyn Tables,
    run: &Run,
) -> Result<Vec<workflow::PendingActivityInfo>, Fault> {
    let (mut infos, mut bytes) = (Vec::new(), 0);
    if run.pending_activities == 0 {
        return Ok(infos);
    }
    for found in Records::under(tables, &activity_prefix(&run.run)) {
        let activity = StoredActivity::new(found?.1)?;
        let mut info = pending_activity(&activity);
        bytes += info.encoded_len() as u64 + HEARTBEAT_DETAILS.bytes(&activity);
        if bytes <= DETAILS_BYTES_MAX {
            info.heartbeat_details = HEARTBEAT_DETAILS.read(tables, &run.run, &activity)?;
        } else {
            info = workflow::PendingActivityInfo {
                last_failure: None,
                last_worker_identity: DETAILS_LEFT_OUT.to_owned(),
                priority: None,
                activity_options: None,
                pause_info: None,
                ..info
            };
        }
        infos.push(info);
    }
    Ok(infos)
}

fn pending_children(
    tables: &dyn Tables,
    run: &Run,
) -> Result<Vec<workflow::PendingChildExecutionInfo>, Fault> {
    if run.pending_children == 0 {
        return Ok(Vec::new());
    }
    let prefix = child_prefix(&run.run);
    let found = tables.scan(&prefix, &prefix_end(&prefix), ALL, false)?;
    let info = |child: &Child| workflow::PendingChildExecutionInfo {
        workflow_id: child.workflow_id.clone(),
        run_id: child.run_id.clone(),
        workflow_type_name: child.workflow_type.clone(),
        initiated_id: child.initiated_event_id,
        parent_close_policy: child.parent_close_policy,
    };
    found
        .into_iter()
        .map(|(_, record)| match record.as_ref() {
            Record::Child(child) => Ok(info(child)),
            other => Err(crate::tables::wrong_record(other)),
        })
        .collect()
}

/// Returns the part of a run's description that lists show, too. The caller adds the counters.
pub fn execution_info(
    tables: &dyn Tables,
    run: &Run,
) -> Result<workflow::WorkflowExecutionInfo, Fault> {
    let mut info = listed_info(run);
    info.memo = memo(tables, run)?;
    Ok(info)
}

fn memo(tables: &dyn Tables, run: &Run) -> Result<Option<common::Memo>, Fault> {
    // Clients read the maps of memo and search attributes without checking whether they are present.
    Ok(Some(MEMO.read(tables, &run.run, run)?.unwrap_or_default()))
}

fn listed_info(run: &Run) -> workflow::WorkflowExecutionInfo {
    let execution = execution(&run.run.id, &run.run_id);
    let root = run.parent.as_ref().map_or_else(
        || execution.clone(),
        |parent| self::execution(&parent.root.0, &parent.root.1),
    );
    let mut indexed_fields: BTreeMap<_, _> = run
        .search_attributes
        .iter()
        .map(|(name, value)| (name.clone(), value.0.clone()))
        .collect();
    quarantine::describe(&run.quarantined, &mut indexed_fields);
    workflow::WorkflowExecutionInfo {
        execution: Some(execution),
        r#type: Some(common::WorkflowType {
            name: run.workflow_type.clone(),
        }),
        start_time: Some(run.times.started_at.to_proto()),
        close_time: run.close.as_ref().map(|close| close.at.to_proto()),
        status: run.status,
        parent_execution: run
            .parent
            .as_ref()
            .map(|parent| self::execution(&parent.run.id, &parent.run_id)),
        execution_time: Some(run.times.execution_at.to_proto()),
        search_attributes: Some(common::SearchAttributes { indexed_fields }),
        task_queue: run.task_queue.clone(),
        root_execution: Some(root),
        ..Default::default()
    }
}

/// Returns the version of the worker that last completed a workflow task, if the worker named one.
fn version_stamp(run: &Run) -> Option<common::WorkerVersionStamp> {
    let version = run.worker_version.as_ref()?;
    (!version.build_id.is_empty()).then(|| common::WorkerVersionStamp {
        build_id: version.build_id.clone(),
        use_versioning: version.use_versioning,
    })
}

/// Returns the namespace of a run's parent, if the run has a parent.
#[must_use]
pub fn parent_namespace(run: &Run) -> Option<NamespaceNumber> {
    run.parent.as_ref().map(|parent| parent.run.namespace)
}

fn execution(workflow_id: &str, run_id: &str) -> common::WorkflowExecution {
    common::WorkflowExecution {
        workflow_id: workflow_id.to_owned(),
        run_id: run_id.to_owned(),
    }
}

fn execution_config(
    tables: &dyn Tables,
    run: &Run,
) -> Result<workflow::WorkflowExecutionConfig, Fault> {
    // A time-out of zero is shown only if the started event has it.
    let shown =
        |timeout: Span, zero: bool| (zero || !timeout.is_zero()).then(|| timeout.to_proto());
    let (times, added) = (&run.times, &run.added);
    Ok(workflow::WorkflowExecutionConfig {
        task_queue: Some(TaskQueue {
            name: run.task_queue.clone(),
            kind: TaskQueueKind::Normal.into(),
            normal_name: String::new(),
        }),
        workflow_execution_timeout: shown(times.execution_timeout, added.zero_execution_timeout),
        workflow_run_timeout: shown(times.run_timeout, added.zero_run_timeout),
        default_workflow_task_timeout: Some(times.task_timeout.to_proto()),
        user_metadata: USER_METADATA.read(tables, &run.run, run)?,
    })
}

fn pending_workflow_task(run: &Run) -> Option<workflow::PendingWorkflowTaskInfo> {
    let task = run.workflow_task.as_ref().or(run.dropped_task.as_ref())?;
    let (state, started_time) = match task.phase {
        WorkflowTaskPhase::Scheduled { .. } => (PendingWorkflowTaskState::Scheduled, None),
        WorkflowTaskPhase::Started { at, .. } => {
            (PendingWorkflowTaskState::Started, Some(at.to_proto()))
        }
    };
    Some(workflow::PendingWorkflowTaskInfo {
        state: state.into(),
        scheduled_time: Some(task.scheduled_at.to_proto()),
        original_scheduled_time: Some(task.original_scheduled_at.to_proto()),
        started_time,
        attempt: task.attempt,
    })
}

/// Returns the request ids of the start, and of later starts that attached theirs.
fn request_id_infos(
    tables: &dyn Tables,
    run: &Run,
) -> Result<BTreeMap<String, workflow::RequestIdInfo>, Fault> {
    let info = |event_type: i32, event_id: i64| workflow::RequestIdInfo {
        event_type,
        event_id,
        buffered: event_id == 0,
    };
    let started = info(EventType::WorkflowExecutionStarted.into(), 1);
    let mut infos = BTreeMap::from([(run.start_request_id.clone(), started)]);
    if !run.added.has_attached_requests {
        return Ok(infos);
    }
    let prefix = request_prefix(&run.run);
    for (key, record) in tables.scan(&prefix, &prefix_end(&prefix), ALL, false)? {
        let Record::Request(request) = record.as_ref() else {
            return Err(crate::tables::wrong_record(&record));
        };
        if request.event_type == i32::from(EventType::WorkflowExecutionOptionsUpdated)
            && let Some(request_id) = request_of_key(&run.run, &key)
        {
            infos.insert(request_id, info(request.event_type, request.event_id));
        }
    }
    Ok(infos)
}

fn extended_info(
    run: &Run,
    request_id_infos: BTreeMap<String, workflow::RequestIdInfo>,
) -> workflow::WorkflowExecutionExtendedInfo {
    let is_reset_run = run.original_execution_run_id != run.run_id;
    workflow::WorkflowExecutionExtendedInfo {
        execution_expiration_time: timestamp_if_set(run.times.execution_expires_at),
        run_expiration_time: Some(timestamp_if_set(run.times.run_expires_at).unwrap_or(YEAR_ONE)),
        cancel_requested: run.cancel_requested,
        original_start_time: Some(run.original_started_at.to_proto()),
        last_reset_time: is_reset_run.then(|| run.times.started_at.to_proto()),
        reset_run_id: run.reset_run_id.clone(),
        pause_info: (run.added.pause.as_ref()).map(|pause| workflow::WorkflowExecutionPauseInfo {
            identity: pause.identity.clone(),
            paused_time: Some(Timestamp(pause.at).to_proto()),
            reason: pause.reason.clone(),
        }),
        request_id_infos,
        propagated_nexus_serialization_context: run.added.nexus_context.as_deref().cloned(),
        ..Default::default()
    }
}

#[expect(deprecated, reason = "older clients read the version as a text")]
fn pending_activity(activity: &Activity) -> workflow::PendingActivityInfo {
    let version = activity.added.last_version.as_ref();
    let scheduled = &activity.scheduled;
    let mut info = workflow::PendingActivityInfo {
        activity_id: scheduled.activity_id.clone(),
        activity_type: scheduled.activity_type.clone(),
        state: pending_state(activity).into(),
        last_heartbeat_time: timestamp_if_set(
            activity
                .heartbeat_at
                .max(Timestamp(activity.added.last_heartbeat_at)),
        ),
        attempt: activity.attempt,
        maximum_attempts: scheduled
            .retry_policy
            .as_ref()
            .map_or(0, |policy| policy.maximum_attempts),
        last_failure: activity
            .last_failure
            .as_ref()
            .map(|failure| failure.0.clone()),
        last_worker_identity: activity.last_worker_identity.clone(),
        last_attempt_complete_time: timestamp_if_set(activity.last_attempt_completed_at),
        priority: scheduled.priority.clone(),
        activity_options: Some(activity_options(activity)),
        last_deployment_version: version.map(|it| it.to_proto()),
        last_worker_deployment_version: version.map(|it| it.dotted()).unwrap_or_default(),
        paused: activity.added.pause.is_some(),
        pause_info: activity.added.pause.as_ref().map(pause_info),
        ..Default::default()
    };
    if !activity.schedule_to_close.is_zero() {
        info.expiration_time = Some(
            activity
                .scheduled_at
                .after(activity.schedule_to_close)
                .to_proto(),
        );
    }
    match activity.state {
        ActivityState::Queued { .. } | ActivityState::Paused => {
            info.scheduled_time = Some(activity.attempt_scheduled_at.to_proto())
        }
        ActivityState::Backoff { until } => {
            info.scheduled_time = Some(activity.attempt_scheduled_at.to_proto());
            info.next_attempt_schedule_time = Some(until.to_proto());
            // Only retries have an interval. An operator can delay the first attempt, too.
            if activity.attempt > 1 {
                let interval = until.since(activity.last_attempt_completed_at);
                info.current_retry_interval = Some(interval.to_proto());
            }
        }
        ActivityState::Started { at } => {
            info.scheduled_time = Some(activity.attempt_scheduled_at.to_proto());
            info.last_started_time = Some(at.to_proto());
            info.last_worker_identity
                .clone_from(&activity.started_identity);
        }
    }
    info
}

fn pending_state(activity: &Activity) -> PendingActivityState {
    let is_paused = activity.added.pause.is_some();
    // After a reset, an activity with such a request waits in its queue.
    if activity.cancel_requested_event_id != 0 {
        return PendingActivityState::CancelRequested;
    }
    match activity.state {
        ActivityState::Started { .. } if is_paused => PendingActivityState::PauseRequested,
        ActivityState::Started { .. } => PendingActivityState::Started,
        ActivityState::Paused => PendingActivityState::Paused,
        ActivityState::Queued { .. } | ActivityState::Backoff { .. } => {
            PendingActivityState::Scheduled
        }
    }
}

fn pause_info(pause: &PauseFields) -> PauseInfo {
    let manual = Manual {
        identity: pause.identity.clone(),
        reason: pause.reason.clone(),
    };
    PauseInfo {
        pause_time: Some(Timestamp(pause.at).to_proto()),
        paused_by: Some(PausedBy::Manual(manual)),
    }
}

fn activity_options(activity: &Activity) -> ActivityOptions {
    let scheduled = &activity.scheduled;
    let name = scheduled
        .task_queue
        .as_ref()
        .map(|queue| queue.name.clone())
        .unwrap_or_default();
    ActivityOptions {
        task_queue: Some(TaskQueue {
            name: name.clone(),
            kind: 0,
            normal_name: name,
        }),
        schedule_to_close_timeout: Some(activity.schedule_to_close.to_proto()),
        schedule_to_start_timeout: Some(activity.schedule_to_start.to_proto()),
        start_to_close_timeout: Some(activity.start_to_close.to_proto()),
        heartbeat_timeout: Some(activity.heartbeat.to_proto()),
        retry_policy: scheduled.retry_policy.clone(),
        priority: scheduled.priority.clone(),
        start_delay: None,
    }
}

fn timestamp_if_set(at: Timestamp) -> Option<prost_types::Timestamp> {
    (at.0 != 0).then(|| at.to_proto())
}

/// Describes a namespace. The caller adds the capabilities.
#[must_use]
pub fn namespace_info(namespace: &Namespace) -> namespace_wire::NamespaceInfo {
    namespace_wire::NamespaceInfo {
        name: namespace.name.clone(),
        state: namespace.state,
        description: namespace.description.clone(),
        owner_email: namespace.owner_email.clone(),
        data: namespace.data.clone(),
        id: namespace.id.clone(),
        ..Default::default()
    }
}

#[must_use]
pub fn is_closed(status: i32) -> bool {
    status != i32::from(WorkflowExecutionStatus::Running)
        && status != i32::from(WorkflowExecutionStatus::Paused)
}
