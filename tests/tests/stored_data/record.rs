//! Records the data of a release: a node with every kind of record, killed during its work, and a
//! backup of it.

use crate::stored_data::journey::{BY_HAND, CLOSED, Journey, QUEUE, Workers};
use crate::stored_data::{
    BASE64, Expected, SinceEngine3, StoredRun, callbacks, deployments, nexus, objects, pack,
    raise_engine_version, settings, stored_runs,
};
use base64::Engine as _;
use std::path::Path;
use std::time::Duration;
use steadfast_proto::temporal::enums::v1::{
    IndexedValueType, WorkflowIdConflictPolicy, WorkflowTaskFailedCause,
};
use steadfast_proto::temporal::namespace::v1::NamespaceConfig;
use steadfast_proto::temporal::operatorservice::v1 as operator;
use steadfast_proto::temporal::operatorservice::v1::operator_service_client::OperatorServiceClient;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::client::{Memo, Service, UpdateOptions, execution, payloads};
use steadfast_sdk::{Client, RawWorker, SearchAttributes, StartOptions, WorkflowHandle};
use steadfast_tests::cluster::{Cluster, connect};
use steadfast_tests::command::steadfast;

/// A queue that has no workers afterwards.
const RARE: &str = "rare";
pub(crate) const CENTURY: i64 = 100 * 365 * 86_400;
type Handle = WorkflowHandle<Journey, Vec<String>>;

pub(crate) async fn start(client: &Client, id: &str, steps: &[&str]) -> Handle {
    start_with(client, StartOptions::new(id, QUEUE), steps).await
}

pub(crate) async fn start_with(client: &Client, options: StartOptions, steps: &[&str]) -> Handle {
    let steps = steps.iter().map(|step| (*step).to_owned()).collect();
    client.start(Journey::RUN, steps, options).await.unwrap()
}

/// Creates namespaces that keep closed runs, and a search attribute.
async fn create_namespaces(cluster: &Cluster) {
    let channel = connect(&cluster.addresses(1).grpc).await.unwrap();
    let retention = Some(prost_types::Duration {
        seconds: CENTURY,
        nanos: 0,
    });
    let client = steadfast_tests::client::Client::new(&[&cluster.addresses(1).grpc]);
    let mut service = client.service().await.unwrap();
    let kept = wire::UpdateNamespaceRequest {
        namespace: "default".to_owned(),
        config: Some(NamespaceConfig {
            workflow_execution_retention_ttl: retention,
            ..Default::default()
        }),
        ..Default::default()
    };
    service.update_namespace(kept).await.unwrap();
    let other = wire::RegisterNamespaceRequest {
        namespace: "other".to_owned(),
        description: "stands beside".to_owned(),
        workflow_execution_retention_period: retention,
        ..Default::default()
    };
    service.register_namespace(other).await.unwrap();
    let place = ("Place".to_owned(), IndexedValueType::Keyword.into());
    let attributes = operator::AddSearchAttributesRequest {
        namespace: "default".to_owned(),
        search_attributes: [place].into(),
    };
    let mut operator = OperatorServiceClient::new(channel);
    operator.add_search_attributes(attributes).await.unwrap();
}

/// Starts runs that end before the node is killed.
async fn start_closed_runs(client: &Client) {
    let described = StartOptions::new("closed", QUEUE)
        .memo(Memo::new().with("reason", "holiday".to_owned()))
        .search_attributes(SearchAttributes::new().keyword("Place", "Rome"))
        .static_summary("a journey that ends");
    let closed = start_with(client, described, &["pay:5", "wait", "nap:20"]).await;
    closed.signal(Journey::GO, ()).await.unwrap();
    assert_eq!(closed.result().await.unwrap(), ["6", "went", "slept"]);
    let again = start(client, "continued", &["pay:1", "again", "pay:2"]).await;
    assert_eq!(again.result().await.unwrap(), ["3"]);
    let broken = start(client, "failed", &["break"]).await;
    broken.result().await.unwrap_err();
    let terminated = start(client, "terminated", &["wait"]).await;
    terminated.terminate("enough").await.unwrap();
    let late = StartOptions::new("timed-out", QUEUE).run_timeout(Duration::from_secs(1));
    let late = start_with(client, late, &["wait"]).await;
    late.result().await.unwrap_err();
    let canceled = start(client, "canceled", &["wait"]).await;
    canceled.cancel().await.unwrap();
    canceled.result().await.unwrap_err();
    let gone = start(client, "deleted", &["pay:1"]).await;
    gone.result().await.unwrap();
}

/// Starts runs that wait, one for each thing that a run can wait for.
async fn start_open_runs(client: &Client) {
    let updated = start(client, "updated", &["wait"]).await;
    let noted = updated.update(Journey::NOTE, "first".to_owned()).await;
    assert_eq!(noted.unwrap(), "first");
    let arriving = UpdateOptions::new().update_id("arriving");
    let place = "Oslo".to_owned();
    let accepted = updated.start_update(Journey::ARRIVE, place, arriving).await;
    accepted.unwrap();
    let started = StartOptions::new("updated-with-start", QUEUE)
        .id_conflict_policy(WorkflowIdConflictPolicy::Fail);
    let steps = vec!["wait".to_owned()];
    let (note, text) = (Journey::NOTE, "at once".to_owned());
    let both = client.update_with_start(
        Journey::RUN,
        steps,
        started,
        note,
        text,
        UpdateOptions::new(),
    );
    let (run, noted) = both.await.unwrap();
    assert_eq!(noted.result().await.unwrap(), "at once");
    run.signal(Journey::GO, ()).await.unwrap();
    start(client, "parent", &["child:child", "pay:3"]).await;
    start(client, "called", &["wait", "nap:30000"]).await;
    start(client, "stopped", &["wait"]).await;
    let caller = start(client, "caller", &["call:called", "stop:stopped"]).await;
    caller.result().await.unwrap();
    start(client, "timer", &["nap:30000", "pay:1"]).await;
    start(client, "second-try", &["second-try:5"]).await;
    start(client, "queued-activity", &["pay-when-open:7"]).await;
    start(client, "by-hand", &["pay-by-hand:9"]).await;
    let delayed = StartOptions::new("delayed", QUEUE).start_delay(Duration::from_secs(30));
    start_with(client, delayed, &["pay:4"]).await;
    let cron = StartOptions::new("cron", QUEUE).cron_schedule("@every 1h");
    start_with(client, cron, &["pay:4"]).await;
}

/// Makes changes after the backup. Only the log contains them when the node is killed.
async fn change_after_backup(client: &Client, node: &str) {
    let mut service = client.raw().service(0);
    let reset = start(client, "reset", &["pay:1", "wait"]).await;
    reset.signal(Journey::GO, ()).await.unwrap();
    reset.result().await.unwrap();
    let request = wire::ResetWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_execution: Some(execution("reset", reset.run_id().unwrap())),
        reason: "to be recorded".to_owned(),
        workflow_task_finish_event_id: 4,
        request_id: "reset".to_owned(),
        ..Default::default()
    };
    service.reset_workflow_execution(request).await.unwrap();
    let deleted = wire::DeleteWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_execution: Some(execution("deleted", "")),
    };
    service.delete_workflow_execution(deleted).await.unwrap();
    // A worker holds a workflow task while signals arrive and an update waits.
    let held = start_with(client, StartOptions::new("held", CLOSED), &["wait"]).await;
    let mut holder = RawWorker::new(client.raw(), 0, CLOSED, Some("held-sticky"));
    let task = holder.poll_workflow_task().await.unwrap();
    assert!(task.is_some(), "the task of {node} is handed out");
    held.signal(Journey::GO, ()).await.unwrap();
    let asked = tokio::spawn({
        let held = client.workflow::<Journey, Vec<String>>("held");
        async move { held.update(Journey::NOTE, "never heard".to_owned()).await }
    });
    tokio::time::sleep(Duration::from_millis(300)).await;
    asked.abort();
    start_with(client, StartOptions::new("queued", CLOSED), &["pay:8"]).await;
    let steps = || vec!["wait".to_owned()];
    let both = StartOptions::new("signalled-with-start", CLOSED);
    let go = client.signal_with_start(Journey::RUN, steps(), both, Journey::GO, ());
    go.await.unwrap();
    send_rare_answers(client, &mut service).await;
}

/// Sends answers that are rare: a failed workflow task and a cancelled activity.
async fn send_rare_answers(client: &Client, service: &mut Service) {
    let rare = start_with(client, StartOptions::new("task-failed", RARE), &["wait"]).await;
    let mut worker = RawWorker::new(client.raw(), 0, RARE, None);
    let cause = WorkflowTaskFailedCause::WorkflowWorkerUnhandledFailure;
    let task = worker.poll_workflow_task().await.unwrap().unwrap();
    let failed = worker.fail_workflow_task(task.token(), cause, "to be recorded");
    failed.await.unwrap();
    rare.terminate("recorded").await.unwrap();
    let request = wire::ResetStickyTaskQueueRequest {
        namespace: "default".to_owned(),
        execution: Some(execution("updated", "")),
    };
    service.reset_sticky_task_queue(request).await.unwrap();
    let by_hand = StartOptions::new("canceled-by-hand", QUEUE);
    let run = start_with(client, by_hand, &["pay-by-hand:1"]).await;
    let mut hand = RawWorker::new(client.raw(), 0, BY_HAND, None);
    let task = hand.poll_activity_task().await.unwrap().unwrap();
    run.cancel().await.unwrap();
    let heartbeat = wire::RecordActivityTaskHeartbeatRequest {
        namespace: "default".to_owned(),
        task_token: task.task_token.clone(),
        ..Default::default()
    };
    let is_canceled = async || {
        let answer = service.record_activity_task_heartbeat(heartbeat.clone());
        answer.await.unwrap().into_inner().cancel_requested
    };
    objects::until("the workflow cancels its activity", is_canceled).await;
    let activity = client.activity_by_token(task.task_token);
    activity.report_cancellation(()).await.unwrap();
    run.result().await.unwrap_err();
}

/// Writes `node.tar.gz`, `backup.tar.gz` and `expected.json`.
pub(super) async fn record(folder: &Path) -> Expected {
    std::fs::create_dir_all(folder).unwrap();
    let mut cluster = Cluster::start(1).await.unwrap();
    create_namespaces(&cluster).await;
    let address = cluster.addresses(1).grpc.clone();
    raise_engine_version(&address).await;
    let client = crate::stored_data::connect(&address).await;
    let workers = Workers::on(&client, &[QUEUE]);
    // These come first, because some of the open runs wait for only 30 s.
    Box::pin(deployments::create(&client)).await;
    Box::pin(nexus::create(&client)).await;
    let keys = Box::pin(settings::create(&client, &address)).await;
    start_closed_runs(&client).await;
    start_open_runs(&client).await;
    let mut by_hand = RawWorker::new(client.raw(), 0, BY_HAND, None);
    let task = by_hand.poll_activity_task().await.unwrap().unwrap();
    let token = task.task_token.clone();
    let beaten = by_hand.heartbeat(token.clone(), Some(payloads(b"half")));
    beaten.await.unwrap();
    objects::create(&client).await;
    let objects = Some(objects::describe(&client).await);
    // These come last, because the wait between attempts doubles.
    let receiver = callbacks::failing_receiver().await;
    Box::pin(callbacks::create(&client, &address, &receiver)).await;
    // The backup comes later, so it has at least these events.
    let in_backup: Vec<StoredRun> = stored_runs(&address).await;
    let backup = cluster.folder().join("backup");
    let out = backup.display().to_string();
    let command = ["backup", "--address", &address, "--out", &out];
    steadfast(&command).await.unwrap().succeeded().unwrap();
    change_after_backup(&client, &address).await;
    workers.stop().await;
    let in_node = stored_runs(&address).await;
    cluster.kill(1).unwrap();
    pack(&cluster.data_dir(1), &folder.join("node.tar.gz"));
    pack(&backup, &folder.join("backup.tar.gz"));
    let expected = Expected {
        token: BASE64.encode(token),
        node: in_node,
        backup: in_backup,
        objects,
        since_engine_3: Some(SinceEngine3 {
            receiver: receiver.address.clone(),
            keys,
        }),
    };
    let text = serde_json::to_string_pretty(&expected).unwrap();
    std::fs::write(folder.join("expected.json"), text).unwrap();
    expected
}
