//! A moved run answers as before.

use super::cluster::{Cluster, GETS, execution, history_request, sizes, timed, until};
use prost::{Message, Name};
use std::time::Duration;
use steadfast_proto::temporal::batch::v1::BatchOperationReset;
use steadfast_proto::temporal::common::v1::{Payloads, ResetOptions, reset_options};
use steadfast_proto::temporal::enums::v1::{HistoryEventFilterType, QueryResultType};
use steadfast_proto::temporal::history::v1::History;
use steadfast_proto::temporal::protocol::v1::Message as ProtocolMessage;
use steadfast_proto::temporal::query::v1::WorkflowQuery;
use steadfast_proto::temporal::update::v1 as update;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::start_batch_operation_request::Operation;
use steadfast_server::packs::PackSizes;
use tokio::time::sleep;

/// Returns all that a client can read of a closed run.
async fn answers(cluster: &Cluster, id: &str) -> impl PartialEq + std::fmt::Debug + use<> {
    let mut close = history_request(id);
    close.history_event_filter_type = HistoryEventFilterType::CloseEvent.into();
    let mut reverse = wire::GetWorkflowExecutionHistoryReverseRequest {
        namespace: "default".into(),
        execution: execution(id),
        maximum_page_size: 7,
        ..Default::default()
    };
    let (mut client, mut backward) = (cluster.client(), Vec::new());
    while backward.is_empty() || !reverse.next_page_token.is_empty() {
        let page = client.get_workflow_execution_history_reverse(reverse.clone());
        let page = page.await.unwrap().into_inner();
        reverse.next_page_token = page.next_page_token.clone();
        backward.push(page);
    }
    let describe = wire::DescribeWorkflowExecutionRequest {
        namespace: "default".into(),
        execution: execution(id),
    };
    let described = client.describe_workflow_execution(describe).await;
    (
        cluster.history(id).await.unwrap(),
        cluster.pages(close).await.unwrap(),
        backward,
        described.unwrap().into_inner(),
    )
}

#[tokio::test(start_paused = true)]
async fn one_request_serves_all_reads_of_a_moved_run_and_a_token_survives_the_move() {
    let cluster = Cluster::start(sizes()).await;
    cluster.begin("w", 1_000).await;
    for _ in 0..100 {
        cluster.signal("w", 10).await;
    }
    cluster.terminate("w").await;
    let (before, events) = (answers(&cluster, "w").await, cluster.history("w").await);
    let (mut client, mut request) = (cluster.client(), history_request("w"));
    let first = client.get_workflow_execution_history(request.clone()).await;
    let first = first.unwrap().into_inner();

    cluster.move_until("w").await;
    request.next_page_token = first.next_page_token;
    let mut joined = History::decode(first.history).unwrap().events;
    joined.extend(cluster.pages(request).await.unwrap());
    assert_eq!(joined, events.unwrap());
    assert_eq!(answers(&cluster, "w").await, before);
    assert_eq!(cluster.metric(GETS), 1);

    sleep(Duration::from_secs(31)).await;
    cluster.history("w").await.unwrap();
    assert_eq!(cluster.metric(GETS), 2, "an unused frame leaves the memory");
}

#[tokio::test(start_paused = true)]
async fn the_cache_drops_the_oldest_frames_and_keeps_one_that_is_too_large() {
    let cache_bytes = 200_000;
    let cluster = Cluster::start(PackSizes {
        cache_bytes,
        ..sizes()
    })
    .await;
    for (id, bytes) in [
        ("a", 60_000),
        ("b", 60_000),
        ("c", 60_000),
        ("large", 300_000),
    ] {
        cluster.run(id, bytes).await;
    }
    cluster.move_until("large").await;
    let reads = [
        ("large", 1),
        ("a", 2),
        ("b", 3),
        ("a", 3),
        ("c", 4),
        ("a", 4),
        ("b", 5),
    ];
    for (id, requests) in reads.into_iter().chain([("large", 5)]) {
        cluster.history(id).await.unwrap();
        assert_eq!(cluster.metric(GETS), requests, "{id}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_worker_gets_the_moved_history_for_a_query() {
    let cluster = Cluster::start(sizes()).await;
    cluster.run("w", 100).await;
    let events = cluster.history("w").await.unwrap();
    cluster.move_until("w").await;
    let query = timed(wire::QueryWorkflowRequest {
        namespace: "default".into(),
        execution: execution("w"),
        query: Some(WorkflowQuery {
            query_type: "state".into(),
            ..Default::default()
        }),
        ..Default::default()
    });
    let worker = async {
        let task = cluster.poll("w").await;
        assert_eq!(History::decode(task.history).unwrap().events, events);
        let answer = wire::RespondQueryTaskCompletedRequest {
            namespace: "default".into(),
            task_token: task.task_token,
            completed_type: QueryResultType::Answered.into(),
            query_result: Some(Payloads::default()),
            ..Default::default()
        };
        cluster
            .client()
            .respond_query_task_completed(answer)
            .await
            .unwrap();
    };
    let mut client = cluster.client();
    let (answer, ()) = tokio::join!(client.query_workflow(query), worker);
    assert!(answer.unwrap().into_inner().query_result.is_some());
    assert_eq!(cluster.metric(GETS), 1);
}

fn message<M: Message + Name>(body: &M) -> ProtocolMessage {
    ProtocolMessage {
        id: M::NAME.into(),
        protocol_instance_id: "u".into(),
        body: Some(prost_types::Any::from_msg(body).unwrap()),
        sequencing_id: None,
    }
}

#[tokio::test(start_paused = true)]
async fn the_outcome_of_an_update_is_read_from_the_moved_history() {
    let cluster = Cluster::start(sizes()).await;
    cluster.begin("w", 100).await;
    cluster.complete_task("w", Vec::new()).await;
    let meta = Some(update::Meta {
        update_id: "u".into(),
        identity: "client".into(),
    });
    let request = wire::UpdateWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_execution: execution("w"),
        request: Some(update::Request {
            meta: meta.clone(),
            input: Some(update::Input {
                name: "set".into(),
                ..Default::default()
            }),
            ..Default::default()
        }),
        ..Default::default()
    };
    let payloads = vec![super::cluster::input("result", 100)];
    let value = Some(update::outcome::Value::Success(Payloads { payloads }));
    let outcome = Some(update::Outcome { value });
    let response = update::Response {
        meta,
        outcome: outcome.clone(),
    };
    let messages = vec![message(&update::Acceptance::default()), message(&response)];
    let mut client = cluster.client();
    let updated = client.update_workflow_execution(timed(request.clone()));
    let (first, ()) = tokio::join!(updated, cluster.complete_task("w", messages));
    let first = first.unwrap().into_inner();
    cluster.terminate("w").await;

    cluster.move_until("w").await;
    let poll = timed(wire::PollWorkflowExecutionUpdateRequest {
        namespace: "default".into(),
        update_ref: first.update_ref.clone(),
        ..Default::default()
    });
    let polled = client.poll_workflow_execution_update(poll).await;
    assert_eq!(polled.unwrap().into_inner().outcome, outcome);
    let repeated = client.update_workflow_execution(timed(request)).await;
    assert_eq!(repeated.unwrap().into_inner(), first);
}

#[tokio::test(start_paused = true)]
async fn a_reset_recalls_a_history_of_several_slices() {
    let cluster = Cluster::start(sizes()).await;
    cluster.begin("w", 700_000).await;
    cluster.complete_task("w", Vec::new()).await;
    for _ in 0..2 {
        cluster.signal("w", 700_000).await;
    }
    cluster.terminate("w").await;
    let before = cluster.history("w").await.unwrap();
    cluster.move_until("w").await;
    cluster.reset("w").await.unwrap();
    let after = cluster.history("w").await.unwrap();
    assert!(after[..3] == before[..3]);
    let signals = after.iter().filter(|event| event.encoded_len() > 700_000);
    assert_eq!(signals.count(), 3, "the input and both signals");
    assert_eq!(cluster.metric("steadfast_recalled_runs_total"), 1);
}

/// Resets all workflows with a batch job. Returns its completed and its failed operations.
pub(super) async fn reset_all(cluster: &Cluster) -> (i64, i64) {
    let options = ResetOptions {
        target: Some(reset_options::Target::FirstWorkflowTask(())),
        ..Default::default()
    };
    let request = wire::StartBatchOperationRequest {
        namespace: "default".into(),
        job_id: "job".into(),
        reason: "test".into(),
        visibility_query: "ExecutionStatus = 'Terminated'".into(),
        operation: Some(Operation::ResetOperation(BatchOperationReset {
            options: Some(options),
            ..Default::default()
        })),
        ..Default::default()
    };
    cluster
        .client()
        .start_batch_operation(request)
        .await
        .unwrap();
    let describe = async || {
        let request = wire::DescribeBatchOperationRequest {
            namespace: "default".into(),
            job_id: "job".into(),
        };
        let described = cluster.client().describe_batch_operation(request).await;
        described.unwrap().into_inner()
    };
    until("the job ends", async || {
        describe().await.close_time.is_some()
    })
    .await;
    let job = describe().await;
    (job.complete_operation_count, job.failure_operation_count)
}

#[tokio::test(start_paused = true)]
async fn a_batch_job_resets_moved_runs() {
    let cluster = Cluster::start(sizes()).await;
    for number in 0..12 {
        cluster.run(&format!("w{number}"), 100).await;
    }
    cluster.move_until("w11").await;
    assert_eq!(reset_all(&cluster).await, (12, 0));
}
