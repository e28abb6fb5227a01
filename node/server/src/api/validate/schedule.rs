//! Checks the calls for schedules.

use super::{blob, id_length, start};
use crate::api::status::{convert_refusal, invalid};
use prost::Message;
use steadfast_engine::schedule::{BACKFILLS_MAX, check_spec};
use steadfast_engine::tables::Limits;
use steadfast_proto::temporal::common::v1::Memo;
use steadfast_proto::temporal::enums::v1::WorkflowIdReusePolicy;
use steadfast_proto::temporal::schedule::v1::schedule_action::Action;
use steadfast_proto::temporal::schedule::v1::{Schedule, SchedulePatch};
use steadfast_proto::temporal::workflow::v1::NewWorkflowExecutionInfo;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Status;

/// Temporal runs each schedule as a workflow whose id begins like this, and limits that id.
const SYSTEM_PREFIX: &str = "temporal-sys-scheduler:";
/// The id of a scheduled workflow ends with its time, for example with this text.
const TIME_SUFFIX: &str = "-2026-12-24T08:00:00Z";
/// Limit of the notes of a pause or unpause, in bytes.
const NOTES_BYTES_MAX: usize = 1_000;

/// Checks that a call names a schedule.
pub(crate) fn schedule_id(schedule_id: &str) -> Result<(), Status> {
    if schedule_id.is_empty() {
        let text = "Can't load workflow execution.  WorkflowId not set.";
        return Err(invalid(text));
    }
    Ok(())
}

pub(crate) fn create_schedule(
    request: &wire::CreateScheduleRequest,
    limits: &Limits,
) -> Result<(), Status> {
    if request.request_id.is_empty() {
        return Err(invalid("RequestId is not set on request."));
    }
    id_length(&request.request_id, "RequestId", limits)?;
    schedule_id(&request.schedule_id)?;
    let (length, limit) = (
        SYSTEM_PREFIX.len() + request.schedule_id.len(),
        limits.id_length_max,
    );
    if u64::try_from(length).is_ok_and(|length| length > limit) {
        let text = format!("WorkflowId exceeds maximum allowed length ({length}/{limit})");
        return Err(invalid(text));
    }
    schedule(request.schedule.as_ref(), limits)?;
    blob(request.schedule.as_ref(), limits)?;
    memo(request.memo.as_ref(), limits)?;
    patch(request.initial_patch.as_ref())?;
    spec(request.schedule.as_ref())
}

pub(crate) fn update_schedule(
    request: &wire::UpdateScheduleRequest,
    limits: &Limits,
) -> Result<(), Status> {
    let action = request.schedule.as_ref();
    let action = action.and_then(|schedule| schedule.action.as_ref()?.action.as_ref());
    if action.is_none() {
        let text = "Only StartWorkflow action is supported for schedules";
        return Err(invalid(text));
    }
    id_length(&request.request_id, "RequestId", limits)?;
    schedule_id(&request.schedule_id)?;
    schedule(request.schedule.as_ref(), limits)?;
    blob(request.schedule.as_ref(), limits)?;
    memo(request.memo.as_ref(), limits)?;
    blob(request.memo.as_ref(), limits)?;
    spec(request.schedule.as_ref())
}

fn spec(schedule: Option<&Schedule>) -> Result<(), Status> {
    let spec = schedule.and_then(|schedule| schedule.spec.as_ref());
    spec.map_or(Ok(()), check_spec).map_err(convert_refusal)
}

pub(crate) fn patch_schedule(
    request: &wire::PatchScheduleRequest,
    limits: &Limits,
) -> Result<(), Status> {
    if request.patch.is_none() {
        return Err(invalid("Patch is not set on request."));
    }
    id_length(&request.request_id, "RequestId", limits)?;
    schedule_id(&request.schedule_id)?;
    patch(request.patch.as_ref())
}

fn patch(patch: Option<&SchedulePatch>) -> Result<(), Status> {
    let notes = patch.map(|patch| patch.pause.len().max(patch.unpause.len()));
    if notes.is_some_and(|length| length > NOTES_BYTES_MAX) {
        return Err(invalid("Schedule notes exceeds limit."));
    }
    if patch.is_some_and(|patch| patch.backfill_request.len() > BACKFILLS_MAX) {
        let text = format!("A patch can have at most {BACKFILLS_MAX} backfills.");
        return Err(invalid(text));
    }
    Ok(())
}

fn memo(memo: Option<&Memo>, limits: &Limits) -> Result<(), Status> {
    let bytes = memo.map_or(0, Message::encoded_len);
    if u64::try_from(bytes).unwrap_or(u64::MAX) > limits.memo_bytes_max {
        return Err(invalid("Memo size exceeds limit."));
    }
    Ok(())
}

/// Checks the workflow that a schedule starts, as if it started now.
fn schedule(schedule: Option<&Schedule>, limits: &Limits) -> Result<(), Status> {
    let action = schedule.and_then(|schedule| schedule.action.as_ref()?.action.as_ref());
    let Some(Action::StartWorkflow(action)) = action else {
        return Ok(());
    };
    start(&start_request(action), limits)?;
    if !action.cron_schedule.is_empty() {
        return Err(invalid("Scheduled workflow must not contain CronSchedule"));
    }
    let reuse_policy = action.workflow_id_reuse_policy;
    let is_allowed = [
        WorkflowIdReusePolicy::Unspecified,
        WorkflowIdReusePolicy::AllowDuplicate,
    ]
    .into_iter()
    .any(|allowed| reuse_policy == i32::from(allowed));
    if !is_allowed {
        let text = "Scheduled workflow must not contain WorkflowIDReusePolicy";
        return Err(invalid(text));
    }
    blob(action.header.as_ref(), limits)
}

fn start_request(action: &NewWorkflowExecutionInfo) -> wire::StartWorkflowExecutionRequest {
    wire::StartWorkflowExecutionRequest {
        workflow_id: format!("{}{TIME_SUFFIX}", action.workflow_id),
        workflow_type: action.workflow_type.clone(),
        task_queue: action.task_queue.clone(),
        input: action.input.clone(),
        workflow_execution_timeout: action.workflow_execution_timeout,
        workflow_run_timeout: action.workflow_run_timeout,
        workflow_task_timeout: action.workflow_task_timeout,
        retry_policy: action.retry_policy.clone(),
        memo: action.memo.clone(),
        search_attributes: action.search_attributes.clone(),
        versioning_override: action.versioning_override.clone(),
        priority: action.priority.clone(),
        ..wire::StartWorkflowExecutionRequest::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use steadfast_proto::temporal::common::v1::WorkflowType;
    use steadfast_proto::temporal::schedule::v1::{ScheduleAction, ScheduleSpec};
    use steadfast_proto::temporal::taskqueue::v1::TaskQueue;

    fn text(change: impl FnOnce(&mut NewWorkflowExecutionInfo)) -> String {
        let mut action = NewWorkflowExecutionInfo {
            workflow_id: "w".to_owned(),
            workflow_type: Some(WorkflowType {
                name: "t".to_owned(),
            }),
            task_queue: Some(TaskQueue {
                name: "q".to_owned(),
                ..Default::default()
            }),
            ..Default::default()
        };
        change(&mut action);
        let request = wire::CreateScheduleRequest {
            schedule_id: "s".to_owned(),
            request_id: "r".to_owned(),
            schedule: Some(Schedule {
                action: Some(ScheduleAction {
                    action: Some(Action::StartWorkflow(action)),
                }),
                ..Default::default()
            }),
            ..Default::default()
        };
        let checked = create_schedule(&request, &Limits::default());
        checked.map_or_else(|status| status.message().to_owned(), |()| String::new())
    }

    #[test]
    fn large_specs_and_patches_are_refused_before_the_proposal() {
        let create = |lines: usize, line: &str, backfills: usize| {
            let spec = ScheduleSpec {
                cron_string: vec![line.to_owned(); lines],
                ..Default::default()
            };
            let request = wire::CreateScheduleRequest {
                schedule_id: "s".to_owned(),
                request_id: "r".to_owned(),
                schedule: Some(Schedule {
                    spec: Some(spec),
                    ..Default::default()
                }),
                initial_patch: Some(SchedulePatch {
                    backfill_request: vec![Default::default(); backfills],
                    ..Default::default()
                }),
                ..Default::default()
            };
            let checked = create_schedule(&request, &Limits::default());
            checked.map_err(|status| status.message().to_owned())
        };
        let too_large = Err("Invalid schedule spec: it exceeds 65536 bytes".to_owned());
        assert_eq!(create(10_922, "@every 1s", BACKFILLS_MAX), Ok(()));
        assert_eq!(create(10_923, "@every 1s", 0), too_large);
        assert_eq!(create(2_000, "* * * * *", 0), too_large);
        assert_eq!(create(150_000, "not parsed", 0), too_large);
        let refused = create(0, "", BACKFILLS_MAX + 1).unwrap_err();
        assert!(refused.contains("1000 backfills"));
    }

    #[test]
    fn actions_are_refused_with_temporals_texts() {
        assert_eq!(text(|_| {}), "");
        assert_eq!(text(|action| action.workflow_id.clear()), "");
        assert_eq!(
            text(|action| action.workflow_id = "w".repeat(990)),
            "WorkflowId exceeds maximum allowed length (1011/1000)"
        );
        assert_eq!(
            text(|action| action.cron_schedule = "nope".to_owned()),
            "Scheduled workflow must not contain CronSchedule"
        );
        let version = ("TemporalWorkerDeployment".to_owned(), Default::default());
        let refused = text(|action| {
            let attributes = action.search_attributes.get_or_insert_default();
            attributes.indexed_fields.extend([version]);
        });
        assert!(refused.ends_with("can't be set in SearchAttributes"));
        assert_eq!(
            text(|action| action.workflow_id_reuse_policy = 3),
            "Scheduled workflow must not contain WorkflowIDReusePolicy"
        );
    }
}
