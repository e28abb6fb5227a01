//! Filters and limits of schedules.

use super::{connect, queue};
use crate::parts::options::options;
use steadfast::node::Node;
use steadfast_engine::read::visibility::keyword_payload;
use steadfast_proto::temporal::common::v1::{Memo, WorkflowType};
use steadfast_proto::temporal::enums::v1::ScheduleOverlapPolicy;
use steadfast_proto::temporal::schedule::v1 as schedule;
use steadfast_proto::temporal::schedule::v1::schedule_action::Action;
use steadfast_proto::temporal::workflow::v1::NewWorkflowExecutionInfo;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Code;

fn create_request(id: &str, lines: &[&str]) -> wire::CreateScheduleRequest {
    let action = NewWorkflowExecutionInfo {
        workflow_id: id.into(),
        workflow_type: Some(WorkflowType { name: "T".into() }),
        task_queue: queue(),
        ..Default::default()
    };
    wire::CreateScheduleRequest {
        namespace: "default".into(),
        schedule_id: id.into(),
        request_id: "create".into(),
        schedule: Some(schedule::Schedule {
            spec: Some(schedule::ScheduleSpec {
                cron_string: lines.iter().map(|line| (*line).to_owned()).collect(),
                ..Default::default()
            }),
            action: Some(schedule::ScheduleAction {
                action: Some(Action::StartWorkflow(action)),
            }),
            ..Default::default()
        }),
        ..Default::default()
    }
}

#[tokio::test]
async fn filters_select_schedules_by_their_next_time_and_their_actions() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(options(dir.path())).await.unwrap();
    let mut client = connect(&node).await;
    let later = create_request("later", &["0 12 1 1 * 2090"]);
    client.create_schedule(later).await.unwrap();
    client
        .create_schedule(create_request("busy", &[]))
        .await
        .unwrap();
    for request_id in ["runs", "waits"] {
        let mut patch = schedule::SchedulePatch::default();
        let trigger = patch.trigger_immediately.get_or_insert_default();
        trigger.set_overlap_policy(ScheduleOverlapPolicy::BufferAll);
        let request = wire::PatchScheduleRequest {
            namespace: "default".into(),
            schedule_id: "busy".into(),
            request_id: request_id.into(),
            patch: Some(patch),
            ..Default::default()
        };
        client.patch_schedule(request).await.unwrap();
    }
    for (query, expected) in [
        ("ScheduleNextActionTime = '2090-01-01T12:00:00Z'", "later"),
        ("ScheduleNextActionTime < '2090-01-01T00:00:00Z'", ""),
        ("ScheduleNextActionTime IS NULL", "busy"),
        ("ScheduleRunningWorkflowCount >= 1", "busy"),
        ("ScheduleRunningWorkflowCount = 0", "later"),
        ("ScheduleBufferedStartsCount = 1", "busy"),
    ] {
        let request = wire::ListSchedulesRequest {
            namespace: "default".into(),
            query: query.into(),
            ..Default::default()
        };
        let listed = client.list_schedules(request).await.unwrap().into_inner();
        let ids: String = listed
            .schedules
            .into_iter()
            .map(|it| it.schedule_id)
            .collect();
        assert_eq!(ids, expected, "{query}");
    }
    node.stop().await;
}

#[tokio::test]
async fn the_memo_of_an_update_is_limited_as_a_blob() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = options(dir.path());
    let limit = ("limit.blobSize.error".to_owned(), "1000".to_owned());
    options.seed.config.push(limit);
    let node = Node::start(options).await.unwrap();
    let mut client = connect(&node).await;
    let create = create_request("s", &[]);
    client.create_schedule(create.clone()).await.unwrap();
    for (bytes, refusal) in [(900, None), (1_001, Some(Code::InvalidArgument))] {
        let fields = [("m".to_owned(), keyword_payload(&"x".repeat(bytes)))].into();
        let request = wire::UpdateScheduleRequest {
            namespace: "default".into(),
            schedule_id: "s".into(),
            schedule: create.schedule.clone(),
            memo: Some(Memo { fields }),
            ..Default::default()
        };
        let answer = client.update_schedule(request).await;
        assert_eq!(answer.err().map(|status| status.code()), refusal);
    }
    node.stop().await;
}
