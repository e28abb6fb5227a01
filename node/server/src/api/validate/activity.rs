//! Checks the calls for standalone activities, and those of operators for any activity.

use super::link::links;
use super::retry_policy::retry_policy;
use super::start::priority;
use super::{is_blob_over, polled_task_queue, task_queue_name};
use crate::api::status::invalid;
use prost::Message;
use steadfast_engine::GivenTimeouts;
use steadfast_engine::id::uuid_bytes;
use steadfast_engine::tables::Limits;
use steadfast_engine::time::Span;
use steadfast_proto::temporal::activity::v1::ActivityOptions;
use steadfast_proto::temporal::common::v1::Payload;
use steadfast_proto::temporal::enums::v1::{ActivityIdConflictPolicy, ActivityIdReusePolicy};
use steadfast_proto::temporal::sdk::v1::UserMetadata;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Status;

/// Limits of the static summary and details, in bytes.
const SUMMARY_BYTES_MAX: usize = 400;
const DETAILS_BYTES_MAX: usize = 20_000;
/// Limits a reason and the options of a call, in bytes. A call may write them into each of the
/// thousands of pending activities of a workflow.
const REPEATED_BYTES_MAX: usize = 16 * 1024;

pub(crate) fn start_activity(
    request: &wire::StartActivityExecutionRequest,
    limits: &Limits,
) -> Result<(), Status> {
    if let Err(cause) = super::duration(request.start_delay.as_ref()) {
        return Err(invalid(format!("invalid StartDelay: {cause}")));
    }
    polled_task_queue(request.task_queue.as_ref(), limits)?;
    let name = request.activity_type.as_ref();
    let name = name.map_or("", |activity_type| &activity_type.name);
    for (what, text) in [
        ("activityId", &*request.activity_id),
        ("activityType", name),
    ] {
        if text.is_empty() {
            return Err(invalid(format!("{what} is not set")));
        }
        length(text, what, limits)?;
    }
    retry_policy(request.retry_policy.as_ref())?;
    let timeouts = GivenTimeouts {
        schedule_to_close: request.schedule_to_close_timeout.as_ref(),
        schedule_to_start: request.schedule_to_start_timeout.as_ref(),
        start_to_close: request.start_to_close_timeout.as_ref(),
        heartbeat: request.heartbeat_timeout.as_ref(),
    };
    timeouts
        .derive(Span::ZERO, &request.activity_id, name)
        .map_err(invalid)?;
    priority(request.priority.as_ref())?;
    length(&request.request_id, "request ID", limits)?;
    length(&request.identity, "identity", limits)?;
    let (reuse, conflict) = (request.id_reuse_policy, request.id_conflict_policy);
    if ActivityIdReusePolicy::try_from(reuse).is_err() {
        return Err(invalid(format!("unsupported ID reuse policy: {reuse}")));
    }
    if ActivityIdConflictPolicy::try_from(conflict).is_err() {
        return Err(invalid(format!(
            "unsupported ID conflict policy: {conflict}"
        )));
    }
    if is_blob_over(request.input.as_ref(), limits) {
        return Err(invalid("input exceeds length limit"));
    }
    user_metadata(request.user_metadata.as_ref())?;
    links(&request.links)?;
    super::nexus_context(request.propagated_nexus_serialization_context.as_ref())?;
    let options = request.on_conflict_options.unwrap_or_default();
    if options.attach_completion_callbacks && !options.attach_request_id {
        return Err(invalid(
            "on_conflict_options: attach_completion_callbacks requires attach_request_id to be set",
        ));
    }
    if options.attach_request_id
        && request.completion_callbacks.is_empty()
        && request.links.is_empty()
    {
        return Err(invalid(
            "on_conflict_options: attach_request_id requires at least one completion callback or link",
        ));
    }
    Ok(())
}

/// Checks the ids by which a call names an activity.
pub(crate) fn activity_execution(
    activity_id: &str,
    run_id: &str,
    limits: &Limits,
) -> Result<(), Status> {
    if activity_id.is_empty() {
        return Err(invalid("activity ID is required"));
    }
    length(activity_id, "activity ID", limits)?;
    if !run_id.is_empty() && uuid_bytes(run_id).is_none() {
        return Err(invalid("invalid run id: must be a valid UUID"));
    }
    Ok(())
}

/// Checks the length of a text in a call for a standalone activity.
pub(crate) fn length(text: &str, what: &str, limits: &Limits) -> Result<(), Status> {
    let (length, limit) = (text.len(), limits.id_length_max);
    if u64::try_from(length).is_ok_and(|length| length <= limit) {
        return Ok(());
    }
    Err(invalid(format!(
        "{what} exceeds length limit. Length={length} Limit={limit}"
    )))
}

/// Checks the reason for a change of an activity.
pub(crate) fn reason(reason: &str) -> Result<(), Status> {
    if reason.len() > REPEATED_BYTES_MAX {
        return Err(invalid("reason exceeds length limit"));
    }
    Ok(())
}

/// Checks new options of activities. The engine checks time-outs and retry policy, because they
/// depend on the options that stay.
pub(crate) fn activity_options(options: &ActivityOptions, limits: &Limits) -> Result<(), Status> {
    let queue = options.task_queue.as_ref();
    task_queue_name(queue.map_or("", |queue| &queue.name), limits)?;
    priority(options.priority.as_ref())?;
    if let Err(cause) = super::duration(options.start_delay.as_ref()) {
        return Err(invalid(format!("invalid StartDelay: {cause}")));
    }
    if options.encoded_len() > REPEATED_BYTES_MAX {
        return Err(invalid("ActivityOptions exceed size limit"));
    }
    Ok(())
}

pub(super) fn user_metadata(metadata: Option<&UserMetadata>) -> Result<(), Status> {
    let Some(metadata) = metadata else {
        return Ok(());
    };
    let check = |payload: Option<&Payload>, name: &str, limit: usize| {
        let length = payload.map_or(0, Message::encoded_len);
        if length <= limit {
            return Ok(());
        }
        Err(invalid(format!(
            "user_metadata.{name} exceeds size limit. Length={length} Limit={limit}"
        )))
    };
    check(metadata.summary.as_ref(), "summary", SUMMARY_BYTES_MAX)?;
    check(metadata.details.as_ref(), "details", DETAILS_BYTES_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use steadfast_proto::temporal::common::v1::ActivityType;
    use steadfast_proto::temporal::taskqueue::v1::TaskQueue;

    fn text(change: impl FnOnce(&mut wire::StartActivityExecutionRequest)) -> String {
        let mut request = wire::StartActivityExecutionRequest {
            activity_id: "a".to_owned(),
            activity_type: Some(ActivityType {
                name: "t".to_owned(),
            }),
            task_queue: Some(TaskQueue {
                name: "q".to_owned(),
                ..Default::default()
            }),
            start_to_close_timeout: Some(Span::seconds(1).to_proto()),
            ..Default::default()
        };
        change(&mut request);
        let checked = start_activity(&request, &Limits::default());
        checked.map_or_else(|status| status.message().to_owned(), |()| String::new())
    }

    #[test]
    fn starts_are_refused_with_temporals_texts() {
        assert_eq!(text(|_| {}), "");
        assert_eq!(
            text(|request| request.activity_id.clear()),
            "activityId is not set"
        );
        assert_eq!(
            text(|request| request.identity = "x".repeat(1_001)),
            "identity exceeds length limit. Length=1001 Limit=1000"
        );
        assert_eq!(
            text(|request| request.id_reuse_policy = 9),
            "unsupported ID reuse policy: 9"
        );
        assert_eq!(
            text(|request| request.start_to_close_timeout = None),
            "a valid StartToCloseTimeout or ScheduleToCloseTimeout must be set on the activity. \
             ActivityId=a ActivityType=t"
        );
    }

    #[test]
    fn options_that_no_record_can_hold_are_refused() {
        let refused = |name: String| {
            let queue = TaskQueue {
                name,
                ..Default::default()
            };
            let options = ActivityOptions {
                task_queue: Some(queue),
                ..Default::default()
            };
            activity_options(&options, &Limits::default()).is_err()
        };
        assert!(!refused("q".to_owned()) && !refused("q".repeat(1_000)));
        assert!(refused("q".repeat(1_001)));
        assert!(reason(&"r".repeat(16 * 1024)).is_ok() && reason(&"r".repeat(16_385)).is_err());
    }
}
