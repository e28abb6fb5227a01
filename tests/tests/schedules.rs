//! Tests the schedules of the SDK's client on Steadfast, or on the Temporal server at
//! `XTASK_REAL_SERVER`, which `cargo xtask temporal` starts.

use futures::TryStreamExt;
use std::time::{Duration, SystemTime};
use steadfast_sdk::client::schedule::{
    Backfill, ScheduleHandle, ScheduleOptions, ScheduleOverlapPolicy, ScheduleSpec,
};
use steadfast_sdk::client::{CreateScheduleError, Memo, StartOptions};
use steadfast_sdk::{Client, Result, Worker, workflow};
use steadfast_tests::cluster::Cluster;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

const TASK_QUEUE: &str = "schedules";
const HOUR: Duration = Duration::from_secs(3_600);
/// The server carries out requests with a delay, which is longer on a busy machine.
const LIMIT: Duration = Duration::from_secs(60);

#[workflow]
async fn report(of: String) -> Result<String> {
    Ok(format!("the report of {of}"))
}

#[tokio::test]
async fn a_client_creates_changes_triggers_and_deletes_schedules() {
    if let Ok(elsewhere) = std::env::var("XTASK_REAL_SERVER") {
        return try_schedules(elsewhere, "rust").await;
    }
    let cluster = Cluster::start(1).await.unwrap();
    let address = cluster.addresses(cluster.ids()[0]).grpc.clone();
    try_schedules(address, "default").await;
}

async fn try_schedules(address: String, namespace: &str) {
    let client = Client::connect(&[address], namespace).await.unwrap();
    is_created_found_changed_and_deleted(&client).await;
    starts_its_workflow_when_triggered_and_for_times_that_are_past(&client).await;
}

/// Creates an hourly schedule with a note and a memo. The ids of its workflows begin with the
/// schedule's id.
async fn create(client: &Client, id: &str, options: ScheduleOptions) -> ScheduleHandle {
    let start = StartOptions::new(id, TASK_QUEUE);
    let input = "today".to_string();
    let created = client.create_schedule(id, Report::RUN, input, start, options);
    created.await.unwrap()
}

fn hourly() -> ScheduleOptions {
    ScheduleOptions::new(ScheduleSpec::new().every(HOUR))
        .note("each hour")
        .memo(Memo::new().with("owner", "accounting".to_string()))
}

/// Waits until the schedule has started this many workflows.
async fn wait_for_starts(schedule: &ScheduleHandle, count: i64) {
    let started = async {
        while schedule.describe().await.unwrap().action_count() < count {
            sleep(Duration::from_millis(100)).await;
        }
    };
    timeout(LIMIT, started).await.expect("it starts workflows");
    let description = schedule.describe().await.unwrap();
    assert_eq!(description.action_count(), count);
}

/// Waits for the results of the workflows that the schedule has started.
async fn wait_for_reports(client: &Client, schedule: &ScheduleHandle, id: &str) {
    let description = schedule.describe().await.unwrap();
    let info = description.raw().info.as_ref().unwrap();
    for action in &info.recent_actions {
        let started = action.start_workflow_result.as_ref().unwrap();
        assert!(started.workflow_id.starts_with(id), "{started:?}");
        let report = client.workflow::<Report, String>(&started.workflow_id);
        let report = timeout(LIMIT, report.result()).await.unwrap();
        assert_eq!(report.unwrap(), "the report of today");
    }
}

async fn is_created_found_changed_and_deleted(client: &Client) {
    let id = format!("changed-{}", Uuid::new_v4());
    let schedule = create(client, &id, hourly()).await;
    let start = StartOptions::new(&id, TASK_QUEUE);
    let again = client.create_schedule(&id, Report::RUN, String::new(), start, hourly());
    let Err(CreateScheduleError::AlreadyExists { schedule_id }) = again.await else {
        panic!("the second schedule of this id was created");
    };
    assert_eq!(schedule_id, id);

    let description = schedule.describe().await.unwrap();
    assert!(!description.is_paused());
    assert_eq!(description.note(), "each hour");
    assert_eq!(
        description.memo("owner").unwrap(),
        Some("accounting".to_string())
    );
    let next = description.next_action_times();
    assert!(next[0] > SystemTime::now() && next[0] < SystemTime::now() + HOUR * 2);
    assert_eq!(next[1].duration_since(next[0]).unwrap(), HOUR);

    schedule.pause("the books are closed").await.unwrap();
    let description = schedule.describe().await.unwrap();
    assert!(description.is_paused());
    assert_eq!(description.note(), "the books are closed");
    schedule.unpause("").await.unwrap();
    assert!(!schedule.describe().await.unwrap().is_paused());

    let two_hourly = ScheduleSpec::new().every(HOUR * 2).to_wire();
    let updated = schedule.update(|schedule| schedule.spec = Some(two_hourly));
    updated.await.unwrap();
    let next = schedule.describe().await.unwrap().next_action_times();
    assert_eq!(next[1].duration_since(next[0]).unwrap(), HOUR * 2);

    let listed = async {
        loop {
            let all: Vec<_> = client.list_schedules("").try_collect().await.unwrap();
            let found = all.into_iter().find(|entry| entry.schedule_id() == id);
            match found {
                Some(entry) => break entry,
                None => sleep(Duration::from_millis(100)).await,
            }
        }
    };
    let listed = timeout(LIMIT, listed).await.expect("lists have it");
    assert!(!listed.is_paused());
    assert_eq!(
        listed.memo("owner").unwrap(),
        Some("accounting".to_string())
    );

    schedule.delete().await.unwrap();
    let gone = schedule.describe().await.unwrap_err();
    assert!(gone.is_not_found(), "{gone}");
}

async fn starts_its_workflow_when_triggered_and_for_times_that_are_past(client: &Client) {
    let worker = Worker::builder(client, TASK_QUEUE).workflow::<Report>();
    let worker = worker.build().unwrap();
    let shutdown = worker.shutdown_handle();
    let worker = tokio::spawn(worker.run());
    let id = format!("started-{}", Uuid::new_v4());
    let schedule = create(client, &id, hourly().trigger_immediately(true)).await;
    wait_for_starts(&schedule, 1).await;
    // While a workflow runs, a trigger in the same second starts no other one.
    wait_for_reports(client, &schedule, &id).await;
    schedule
        .trigger(ScheduleOverlapPolicy::AllowAll)
        .await
        .unwrap();
    wait_for_starts(&schedule, 2).await;
    let now = SystemTime::now();
    let past = Backfill {
        start_at: now - HOUR * 3,
        end_at: now,
        overlap: ScheduleOverlapPolicy::AllowAll,
    };
    schedule.backfill(&[past]).await.unwrap();
    wait_for_starts(&schedule, 5).await;

    wait_for_reports(client, &schedule, &id).await;
    schedule.delete().await.unwrap();
    shutdown.shutdown();
    worker.await.unwrap().unwrap();
}
