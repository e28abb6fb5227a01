//! Stored objects beside workflows: schedules, batch jobs, standalone activities and queue settings.

use crate::stored_data::journey::{QUEUE, result_of};
use crate::stored_data::record::{CENTURY, start};
use crate::stored_data::{BASE64, LIMIT};
use base64::Engine as _;
use prost::Message;
use std::collections::BTreeMap;
use steadfast_proto::temporal::batch::v1::BatchOperationTermination;
use steadfast_proto::temporal::common::v1::{ActivityType, WorkflowType};
use steadfast_proto::temporal::enums::v1::{BatchOperationState, TaskQueueType};
use steadfast_proto::temporal::schedule::v1 as schedule;
use steadfast_proto::temporal::taskqueue::v1::{RateLimit, TaskQueue};
use steadfast_proto::temporal::workflow::v1::NewWorkflowExecutionInfo;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::client::payloads;
use steadfast_sdk::{Client, RawWorker};
use steadfast_tests::{Error, wait_for};
use wire::start_batch_operation_request::Operation;
use wire::update_task_queue_config_request::RateLimitUpdate;

/// The queue of the standalone activities. It has settings.
const ERRANDS: &str = "errands";
const SCHEDULES: [&str; 2] = ["active", "paused"];
/// The workflows of each batch job.
const TARGETS: i64 = 3;

/// The encoded descriptions that time does not change, by the names of their objects.
pub(crate) type Objects = BTreeMap<String, String>;

pub(crate) fn queue(name: &str) -> Option<TaskQueue> {
    Some(TaskQueue {
        name: name.into(),
        ..Default::default()
    })
}

fn seconds(seconds: i64) -> Option<prost_types::Duration> {
    Some(prost_types::Duration { seconds, nanos: 0 })
}

/// Creates a finished and an unfinished object of each kind.
pub(crate) async fn create(client: &Client) {
    let settings = wire::UpdateTaskQueueConfigRequest {
        namespace: "default".into(),
        task_queue: ERRANDS.into(),
        task_queue_type: TaskQueueType::Activity.into(),
        update_queue_rate_limit: Some(RateLimitUpdate {
            rate_limit: Some(RateLimit {
                requests_per_second: 40.0,
            }),
            reason: "to be recorded".into(),
        }),
        set_fairness_weight_overrides: [("tenant".into(), 2.5)].into(),
        ..Default::default()
    };
    let mut service = client.raw().service(0);
    service.update_task_queue_config(settings).await.unwrap();
    for id in SCHEDULES {
        create_schedule(client, id).await;
        trigger(client, id).await;
    }
    start_activity(client, "done").await;
    complete_activity(client, "done").await;
    start_activity(client, "waiting").await;
    start_job(client, "done", 50.0).await;
    wait_for_job(client, "done").await;
    start_job(client, "slow", 0.3).await;
}

pub(crate) async fn describe(client: &Client) -> Objects {
    let request = wire::DescribeTaskQueueRequest {
        namespace: "default".into(),
        task_queue: queue(ERRANDS),
        task_queue_type: TaskQueueType::Activity.into(),
        report_config: true,
        ..Default::default()
    };
    let mut service = client.raw().service(0);
    let queue = service.describe_task_queue(request).await.unwrap();
    let mut objects = Objects::new();
    let mut add = |name: &str, bytes: Vec<u8>| objects.insert(name.into(), BASE64.encode(bytes));
    add("queue", queue.into_inner().config.unwrap().encode_to_vec());
    add("job", job(client, "done").await.encode_to_vec());
    let outcome = activity(client, "done").await.outcome;
    add("outcome", outcome.unwrap().encode_to_vec());
    let input = activity(client, "waiting").await.input;
    add("input", input.unwrap().encode_to_vec());
    for id in SCHEDULES {
        let schedule = describe_schedule(client, id).await.schedule;
        add(id, schedule.unwrap().encode_to_vec());
    }
    objects
}

/// Checks that the unfinished objects go on. A worker must serve [`QUEUE`].
pub(crate) async fn finish(client: &Client) {
    complete_activity(client, "waiting").await;
    trigger(client, "paused").await;
    let info = describe_schedule(client, "active").await.info.unwrap();
    assert!(info.action_count > 0 && !info.future_action_times.is_empty());
    wait_for_job(client, "slow").await;
}

#[expect(deprecated, reason = "older SDKs send exclusions as text")]
async fn create_schedule(client: &Client, id: &str) {
    let mut input = payloads(br#"["pay:1"]"#);
    input.payloads[0].metadata = [("encoding".into(), "json/plain".into())].into();
    let action = NewWorkflowExecutionInfo {
        workflow_id: format!("scheduled-{id}"),
        workflow_type: Some(WorkflowType {
            name: "Journey".into(),
        }),
        task_queue: queue(QUEUE),
        input: Some(input),
        ..Default::default()
    };
    let definition = schedule::Schedule {
        spec: Some(schedule::ScheduleSpec {
            cron_string: vec!["CRON_TZ=Europe/Oslo 0 0 1 * *".into()],
            exclude_calendar: vec![schedule::CalendarSpec {
                month: "Aug".into(),
                ..Default::default()
            }],
            jitter: seconds(60),
            ..Default::default()
        }),
        action: Some(schedule::ScheduleAction {
            action: Some(schedule::schedule_action::Action::StartWorkflow(action)),
        }),
        policies: None,
        state: Some(schedule::ScheduleState {
            paused: id == "paused",
            ..Default::default()
        }),
    };
    let request = wire::CreateScheduleRequest {
        namespace: "default".into(),
        schedule_id: id.into(),
        request_id: id.into(),
        schedule: Some(definition),
        ..Default::default()
    };
    let mut service = client.raw().service(0);
    service.create_schedule(request).await.unwrap();
}

async fn describe_schedule(client: &Client, id: &str) -> wire::DescribeScheduleResponse {
    let request = wire::DescribeScheduleRequest {
        namespace: "default".into(),
        schedule_id: id.into(),
    };
    let described = client.raw().service(0).describe_schedule(request).await;
    described.unwrap().into_inner()
}

/// Makes a schedule start its workflow, and checks the result.
async fn trigger(client: &Client, id: &str) {
    let info = async || describe_schedule(client, id).await.info.unwrap();
    let before = info().await.action_count;
    let request = wire::PatchScheduleRequest {
        namespace: "default".into(),
        schedule_id: id.into(),
        request_id: format!("trigger-{before}"),
        patch: Some(schedule::SchedulePatch {
            trigger_immediately: Some(schedule::TriggerImmediatelyRequest::default()),
            ..Default::default()
        }),
        ..Default::default()
    };
    let mut service = client.raw().service(0);
    service.patch_schedule(request).await.unwrap();
    until("the schedule acts", async || {
        info().await.action_count > before
    })
    .await;
    let action = info().await.recent_actions.pop().unwrap();
    let started = action.start_workflow_result.unwrap().workflow_id;
    assert_eq!(result_of(client, &started).await, ["2"]);
}

async fn start_activity(client: &Client, id: &str) {
    let request = wire::StartActivityExecutionRequest {
        namespace: "default".into(),
        activity_id: id.into(),
        request_id: id.into(),
        activity_type: Some(ActivityType {
            name: "errand".into(),
        }),
        task_queue: queue(ERRANDS),
        start_to_close_timeout: seconds(CENTURY),
        input: Some(payloads(id.as_bytes())),
        ..Default::default()
    };
    let mut service = client.raw().service(0);
    service.start_activity_execution(request).await.unwrap();
}

async fn complete_activity(client: &Client, id: &str) {
    let mut worker = RawWorker::new(client.raw(), 0, ERRANDS, None);
    let task = worker.poll_activity_task().await.unwrap().unwrap();
    let taken = client.activity_by_token(task.task_token);
    taken.complete(1_u64).await.unwrap();
    assert!(activity(client, id).await.outcome.is_some(), "{id}");
}

async fn activity(client: &Client, id: &str) -> wire::DescribeActivityExecutionResponse {
    let request = wire::DescribeActivityExecutionRequest {
        namespace: "default".into(),
        activity_id: id.into(),
        include_input: true,
        include_outcome: true,
        ..Default::default()
    };
    let mut service = client.raw().service(0);
    let described = service.describe_activity_execution(request).await;
    described.unwrap().into_inner()
}

/// Starts workflows, and a job that terminates them.
async fn start_job(client: &Client, id: &str, per_second: f32) {
    for number in 0..TARGETS {
        start(client, &format!("job-{id}-{number}"), &["wait"]).await;
    }
    let request = wire::StartBatchOperationRequest {
        namespace: "default".into(),
        job_id: id.into(),
        reason: "to be recorded".into(),
        visibility_query: format!("WorkflowId STARTS_WITH 'job-{id}'"),
        max_operations_per_second: per_second,
        operation: Some(Operation::TerminationOperation(
            BatchOperationTermination::default(),
        )),
        ..Default::default()
    };
    let mut service = client.raw().service(0);
    service.start_batch_operation(request).await.unwrap();
}

async fn job(client: &Client, id: &str) -> wire::DescribeBatchOperationResponse {
    let request = wire::DescribeBatchOperationRequest {
        namespace: "default".into(),
        job_id: id.into(),
    };
    let mut service = client.raw().service(0);
    let described = service.describe_batch_operation(request).await;
    described.unwrap().into_inner()
}

async fn wait_for_job(client: &Client, id: &str) {
    let has_ended = async || job(client, id).await.state() == BatchOperationState::Completed;
    until("the job ends", has_ended).await;
    assert_eq!(job(client, id).await.complete_operation_count, TARGETS);
}

pub(crate) async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let look = async || {
        holds()
            .await
            .then_some(())
            .ok_or(Error::TimedOut(what.to_owned()))
    };
    wait_for(LIMIT, look).await.unwrap();
}
