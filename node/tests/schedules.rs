//! Schedules of a real node, over its gRPC port.

use crate::parts::options;
use options::options;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use steadfast::node::{Environment, Node, NodeOptions};
use steadfast_engine::time::Span;
use steadfast_proto::temporal::common::v1::WorkflowType;
use steadfast_proto::temporal::enums::v1::ScheduleOverlapPolicy;
use steadfast_proto::temporal::schedule::v1 as schedule;
use steadfast_proto::temporal::schedule::v1::schedule_action::Action;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflow::v1::NewWorkflowExecutionInfo;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use steadfast_storage::disk::SimulatedDisk;
use tonic::Code;
use tonic::transport::Channel;

type Client = WorkflowServiceClient<Channel>;

const ID: &str = "every-second";
/// The last second of a backfill that outlasts each test.
const BACKFILL_END: i64 = 1_000_000_000;
/// Long enough for a slow machine.
const PATIENCE: Duration = Duration::from_secs(60);

async fn start(dir: &Path) -> (Node, Client) {
    let node = Node::start(options(dir)).await.unwrap();
    let address = format!("http://{}", node.addresses().grpc);
    (node, Client::connect(address).await.unwrap())
}

/// Starts a workflow each second, whatever runs.
fn every_second() -> wire::CreateScheduleRequest {
    let action = NewWorkflowExecutionInfo {
        workflow_id: "tick".into(),
        workflow_type: Some(WorkflowType { name: "T".into() }),
        task_queue: Some(TaskQueue {
            name: "q".into(),
            ..Default::default()
        }),
        ..Default::default()
    };
    let interval = schedule::IntervalSpec {
        interval: Some(Span::seconds(1).to_proto()),
        phase: None,
    };
    wire::CreateScheduleRequest {
        namespace: "default".into(),
        schedule_id: ID.into(),
        request_id: "create".into(),
        schedule: Some(schedule::Schedule {
            spec: Some(schedule::ScheduleSpec {
                interval: vec![interval],
                ..Default::default()
            }),
            action: Some(schedule::ScheduleAction {
                action: Some(Action::StartWorkflow(action)),
            }),
            policies: Some(schedule::SchedulePolicies {
                overlap_policy: ScheduleOverlapPolicy::AllowAll.into(),
                ..Default::default()
            }),
            state: None,
        }),
        ..Default::default()
    }
}

async fn describe(client: &mut Client) -> Result<wire::DescribeScheduleResponse, tonic::Status> {
    let request = wire::DescribeScheduleRequest {
        namespace: "default".into(),
        schedule_id: ID.into(),
    };
    Ok(client.describe_schedule(request).await?.into_inner())
}

/// Waits until the schedule has started this many workflows.
async fn wait_for_actions(client: &mut Client, count: i64) {
    let reached = async {
        while describe(client).await.unwrap().info.unwrap().action_count < count {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let reached = tokio::time::timeout(PATIENCE, reached).await;
    assert!(reached.is_ok(), "the schedule starts {count} workflows");
}

/// Returns how many workflows of the schedule exist.
async fn count_workflows(client: &mut Client) -> i64 {
    let request = wire::CountWorkflowExecutionsRequest {
        namespace: "default".into(),
        query: format!("TemporalScheduledById = '{ID}'"),
    };
    let counted = client.count_workflow_executions(request).await.unwrap();
    counted.into_inner().count
}

#[tokio::test]
async fn a_schedule_misses_no_time_while_its_node_restarts() {
    let dir = tempfile::tempdir().unwrap();
    let (node, mut client) = start(dir.path()).await;
    client.create_schedule(every_second()).await.unwrap();
    let info = client.get_system_info(wire::GetSystemInfoRequest {});
    let info = info.await.unwrap().into_inner();
    assert!(info.capabilities.unwrap().supports_schedules);
    wait_for_actions(&mut client, 2).await;
    drop(client);
    node.stop().await;

    let (node, mut client) = start(dir.path()).await;
    let before = describe(&mut client).await.unwrap();
    let count = before.info.unwrap().action_count;
    wait_for_actions(&mut client, count + 3).await;
    let pause = wire::PatchScheduleRequest {
        namespace: "default".into(),
        schedule_id: ID.into(),
        patch: Some(schedule::SchedulePatch {
            pause: "enough".into(),
            ..Default::default()
        }),
        ..Default::default()
    };
    client.patch_schedule(pause).await.unwrap();
    let info = describe(&mut client).await.unwrap().info.unwrap();
    assert_eq!(count_workflows(&mut client).await, info.action_count);
    let times = info.recent_actions.iter();
    let times: Vec<i64> = times
        .map(|action| action.schedule_time.unwrap().seconds)
        .collect();
    let is_whole = times.windows(2).all(|pair| pair[1] - pair[0] == 1);
    assert!(is_whole, "one workflow for each second: {times:?}");

    let delete = wire::DeleteScheduleRequest {
        namespace: "default".into(),
        schedule_id: ID.into(),
        identity: String::new(),
    };
    client.delete_schedule(delete).await.unwrap();
    let gone = describe(&mut client).await.unwrap_err();
    assert_eq!(
        (gone.code(), gone.message()),
        (Code::NotFound, "schedule not found")
    );
    drop(client);
    node.stop().await;
}

/// Waits until the last two actions are both of the backfill, or both regular.
async fn wait_for_backfill(client: &mut Client, runs: bool) {
    let reached = async {
        loop {
            let info = describe(client).await.unwrap().info.unwrap();
            let last = info.recent_actions.iter().rev().take(2);
            let times = last.map(|action| action.schedule_time.unwrap().seconds);
            if times.filter(|at| (*at <= BACKFILL_END) == runs).count() == 2 {
                return;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(PATIENCE, reached).await.unwrap();
}

#[tokio::test]
async fn a_backfill_waits_while_the_disk_is_low() {
    let disk = Arc::new(SimulatedDisk::new());
    let mut environment = Environment::embedded(Environment::real().unwrap().clock).unwrap();
    environment.disk = disk.clone();
    let node = Node::start_with(NodeOptions::embedded(), environment)
        .await
        .unwrap();
    let address = format!("http://{}", node.addresses().grpc);
    let mut client = Client::connect(address).await.unwrap();
    let mut create = every_second();
    let at = |seconds| Some(prost_types::Timestamp { seconds, nanos: 0 });
    let patch = create.initial_patch.get_or_insert_default();
    patch.backfill_request.push(schedule::BackfillRequest {
        start_time: at(0),
        end_time: at(BACKFILL_END),
        overlap_policy: 0,
    });
    client.create_schedule(create).await.unwrap();
    disk.leave_free(400 << 20);
    wait_for_backfill(&mut client, false).await;
    disk.leave_free(100 << 30);
    wait_for_backfill(&mut client, true).await;
    drop(client);
    node.stop().await;
}
