//! SCHEDULE_ACTIVITY_TASK.

use super::reserved_queue::check_not_reserved;
use super::{CommandError, CommandHead, Completion};
use crate::event::Attributes;
use crate::execution::activity::options::{ActivityTimeouts, GivenTimeouts};
use crate::execution::{Execution, activity};
use crate::priority;
use crate::retry;
use crate::rules::Rule;
use crate::tables::Limits;
use crate::time::Span;
use crate::transition::ABSENT;
use prost::Message;
use steadfast_proto::temporal::command::v1::ScheduleActivityTaskCommandAttributes;
use steadfast_proto::temporal::enums::v1::{TaskQueueKind, WorkflowTaskFailedCause as Cause};
use steadfast_proto::temporal::history::v1::ActivityTaskScheduledEventAttributes;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;

/// Writes the event with time-outs and retry policy filled in, and schedules the activity.
pub(super) fn apply(
    execution: &mut Execution<'_, '_>,
    completion: &mut Completion<'_>,
    attributes: ScheduleActivityTaskCommandAttributes,
    head: CommandHead,
) -> Result<(), CommandError> {
    let cause = Cause::BadScheduleActivityAttributes;
    let limits = &execution.limits;
    let eager =
        attributes.request_eager_execution && limits.eager_activities && !execution.run.is_paused();
    check_names(&attributes, limits).map_err(|text| CommandError::bad(cause, text))?;
    let retry_policy = limits.activity_retry.fill(attributes.retry_policy.as_ref());
    retry::validate(&retry_policy).map_err(|text| CommandError::bad(cause, text))?;
    priority::validate(attributes.priority.as_ref())
        .map_err(|text| CommandError::bad(cause, format!("invalid priorities: {text}")))?;
    let timeouts = derive_timeouts(&attributes, execution.run.times.run_timeout)
        .map_err(|text| CommandError::bad(cause, text))?;
    let bytes = attributes.input.as_ref().map_or(0, Message::encoded_len);
    if execution.limits.exceeds_blob(bytes) {
        let text = "ScheduleActivityTaskCommandAttributes.Input exceeds size limit.";
        return Err(CommandError::too_large(cause, text));
    }
    if activity::scheduled_event_id(execution, &attributes.activity_id)?.is_some() {
        let text = format!(
            "invalid history builder state for action: add-activitytask-scheduled-event, \
             ActivityID: {}",
            attributes.activity_id
        );
        return Err(CommandError::bad(Cause::ScheduleActivityDuplicateId, text));
    }
    check_pending(execution)?;
    #[expect(
        deprecated,
        reason = "SDKs still send use_workflow_build_id, and Temporal echoes it"
    )]
    let scheduled = ActivityTaskScheduledEventAttributes {
        activity_id: attributes.activity_id,
        activity_type: attributes.activity_type,
        task_queue: attributes.task_queue.map(with_default_kind),
        header: attributes.header,
        input: attributes.input,
        schedule_to_close_timeout: Some(timeouts.schedule_to_close.to_proto()),
        schedule_to_start_timeout: Some(timeouts.schedule_to_start.to_proto()),
        start_to_close_timeout: Some(timeouts.start_to_close.to_proto()),
        heartbeat_timeout: Some(timeouts.heartbeat.to_proto()),
        workflow_task_completed_event_id: completion.completed_event_id,
        retry_policy: Some(retry_policy),
        use_workflow_build_id: attributes.use_workflow_build_id,
        priority: attributes.priority,
        session_options: None,
    };
    let event = Attributes::ActivityTaskScheduledEventAttributes(scheduled.clone());
    let event_id = execution.add_event(head.event(event));
    let pending = activity::schedule(execution, event_id, scheduled);
    execution
        .set
        .record_transition(&activity::table::SCHEDULED, ABSENT);
    if execution.set.follows(Rule::TasksLeaveAfterAllCommands) {
        activity::store_undispatched(execution, pending);
        completion.scheduled_activities.push((event_id, eager));
    } else if eager {
        let task = activity::start_eagerly(execution, pending, &completion.request.identity)?;
        completion.eager_activities.push(task);
    } else {
        activity::dispatch(execution, pending)?;
    }
    Ok(())
}

fn check_pending(execution: &Execution<'_, '_>) -> Result<(), CommandError> {
    let pending_max = execution.limits.pending_activities_max;
    if execution.run.pending_activities >= pending_max {
        let text = format!(
            "the number of pending activities, {}, has reached the per-workflow limit of \
             {pending_max}",
            execution.run.pending_activities
        );
        return Err(CommandError::bad(
            Cause::PendingActivitiesLimitExceeded,
            text,
        ));
    }
    Ok(())
}

fn derive_timeouts(
    attributes: &ScheduleActivityTaskCommandAttributes,
    run_timeout: Span,
) -> Result<ActivityTimeouts, String> {
    let given = GivenTimeouts {
        schedule_to_close: attributes.schedule_to_close_timeout.as_ref(),
        schedule_to_start: attributes.schedule_to_start_timeout.as_ref(),
        start_to_close: attributes.start_to_close_timeout.as_ref(),
        heartbeat: attributes.heartbeat_timeout.as_ref(),
    };
    let name = attributes.activity_type.as_ref();
    let name = name.map_or("", |activity_type| &activity_type.name);
    given.derive(run_timeout, &attributes.activity_id, name)
}

/// A queue without a kind is a normal one.
fn with_default_kind(mut queue: TaskQueue) -> TaskQueue {
    if queue.kind() == TaskQueueKind::Unspecified {
        queue.set_kind(TaskQueueKind::Normal);
    }
    queue
}

fn check_names(
    attributes: &ScheduleActivityTaskCommandAttributes,
    limits: &Limits,
) -> Result<(), String> {
    let limit = usize::try_from(limits.id_length_max).unwrap_or(usize::MAX);
    let queue = attributes
        .task_queue
        .as_ref()
        .map_or("", |queue| queue.name.as_str());
    let activity_id = attributes.activity_id.as_str();
    let name = attributes
        .activity_type
        .as_ref()
        .map_or("", |kind| kind.name.as_str());
    if queue.is_empty() {
        return Err("taskQueue is not set".to_owned());
    }
    if queue.len() > limit {
        return Err("taskQueue length exceeds limit".to_owned());
    }
    check_not_reserved(queue)?;
    if activity_id.is_empty() {
        return Err("activityId is not set".to_owned());
    }
    if name.is_empty() {
        return Err("activityType is not set".to_owned());
    }
    for (what, value) in [("activityId", activity_id), ("activityType", name)] {
        if value.len() > limit {
            let length = value.len();
            return Err(format!(
                "{what} exceeds length limit. Length={length} Limit={limit}"
            ));
        }
    }
    Ok(())
}
