//! Lists, counts, queries and batch jobs of a real node at their limits.

use crate::parts::options;
use std::time::Duration;
use steadfast::node::{Node, NodeOptions};
use steadfast_proto::internal::admin::v1::SetConfigRequest;
use steadfast_proto::internal::admin::v1::admin_service_client::AdminServiceClient;
use steadfast_proto::temporal::common::v1::{Memo, Payload};
use steadfast_proto::temporal::enums::v1::{BatchOperationState, HistoryEventFilterType};
use steadfast_proto::temporal::nexus::v1::endpoint_target;
use steadfast_proto::temporal::operatorservice::v1 as operator;
use steadfast_proto::temporal::operatorservice::v1::operator_service_client::OperatorServiceClient;
use steadfast_proto::temporal::worker::v1::WorkerHeartbeat;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Code;
use wire::start_batch_operation_request::Operation;
use wire::workflow_service_client::WorkflowServiceClient;

/// It receives at most 4 MiB, as other gRPC clients do.
type Client = WorkflowServiceClient<tonic::transport::Channel>;

/// Long enough for a slow machine.
const PATIENCE: Duration = Duration::from_secs(60);

/// Makes a request for the default namespace.
macro_rules! request {
    ($name:ident $(, $field:ident: $value:expr)*) => {
        wire::$name { namespace: "default".into(), $($field: $value,)* ..Default::default() }
    };
}

/// Returns the number of entries on each page of a list.
macro_rules! pages {
    ($client:ident.$call:ident($request:expr).$entries:ident) => {{
        let (mut request, mut pages) = ($request, Vec::new());
        while pages.is_empty() || !request.next_page_token.is_empty() {
            let page = $client.$call(request.clone()).await.unwrap().into_inner();
            pages.push(page.$entries.len());
            request.next_page_token = page.next_page_token;
        }
        pages
    }};
}

/// Starts a node with the workflows `0` to `3`.
async fn start(dir: &std::path::Path, memo: Option<Memo>) -> (Node, Client) {
    start_with(options::options(dir), memo).await
}

async fn start_with(options: NodeOptions, memo: Option<Memo>) -> (Node, Client) {
    let node = Node::start(options).await.unwrap();
    let address = format!("http://{}", node.addresses().grpc);
    let mut client = Client::connect(address).await.unwrap();
    for id in 0..4 {
        let mut start = request!(StartWorkflowExecutionRequest, memo: memo.clone());
        start.workflow_id = id.to_string();
        start.workflow_type.get_or_insert_default().name = "T".into();
        start.task_queue.get_or_insert_default().name = "q".into();
        client.start_workflow_execution(start).await.unwrap();
    }
    (node, client)
}

fn termination(job: &str, query: &str) -> wire::StartBatchOperationRequest {
    let mut start = request!(StartBatchOperationRequest, job_id: job.into(), reason: "r".into());
    start.visibility_query = query.into();
    start.operation = Some(Operation::TerminationOperation(Default::default()));
    start
}

async fn wait_for_job(client: &mut Client, job: &str, state: BatchOperationState, count: i64) {
    let request = wire::DescribeBatchOperationRequest {
        namespace: "default".into(),
        job_id: job.into(),
    };
    let reached = async {
        loop {
            let job = client.describe_batch_operation(request.clone()).await;
            let job = job.unwrap().into_inner();
            if (job.state(), job.complete_operation_count) == (state, count) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(PATIENCE, reached).await.unwrap();
}

#[tokio::test]
async fn each_page_fits_what_a_client_receives() {
    let (dir, large) = (tempfile::tempdir().unwrap(), "x".repeat(1_100_000));
    let payload = Payload {
        data: large.clone().into(),
        ..Default::default()
    };
    let memo = Some(Memo {
        fields: [("m".to_owned(), payload)].into(),
    });
    let (node, mut client) = start(dir.path(), memo.clone()).await;
    for id in 0..4 {
        let mut create = request!(CreateScheduleRequest, memo: memo.clone());
        (create.schedule_id, create.request_id) = (id.to_string(), id.to_string());
        client.create_schedule(create).await.unwrap();
    }
    for id in 0..44 {
        let worker = WorkerHeartbeat {
            worker_instance_key: id.to_string(),
            sdk_name: large[..50_000].into(),
            ..Default::default()
        };
        let record = request!(RecordWorkerHeartbeatRequest, worker_heartbeat: vec![worker]);
        client.record_worker_heartbeat(record).await.unwrap();
        let mut register = request!(RegisterNamespaceRequest, description: large[..100_000].into());
        register.namespace = format!("n{id}");
        register.workflow_execution_retention_period = "86400s".parse().ok();
        client.register_namespace(register).await.unwrap();
    }
    let list = request!(ListWorkflowExecutionsRequest);
    assert_eq!(
        pages!(client.list_workflow_executions(list).executions),
        [3, 1]
    );
    let list = request!(ListWorkflowExecutionsRequest, query: "ORDER BY WorkflowId".into());
    assert_eq!(
        pages!(client.list_workflow_executions(list).executions),
        [3, 1]
    );
    let list = request!(ListSchedulesRequest);
    assert_eq!(pages!(client.list_schedules(list).schedules), [3, 1]);
    let list =
        request!(ListSchedulesRequest, query: "ScheduleId LIKE '_' ORDER BY ScheduleId".into());
    assert_eq!(pages!(client.list_schedules(list).schedules), [3, 1]);
    let list = request!(ListWorkersRequest);
    assert_eq!(pages!(client.list_workers(list).workers), [41, 3]);
    let list = wire::ListNamespacesRequest::default();
    assert_eq!(pages!(client.list_namespaces(list).namespaces)[1..], [3]);
    drop(client);
    node.stop().await;
}

#[tokio::test]
async fn the_longest_query_finds_all_its_workflows_and_a_longer_one_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let (node, mut client) = start(dir.path(), None).await;
    let ids = (1..=10_000).rev().map(|id| format!("WorkflowId = '{id}'"));
    let query = ids.collect::<Vec<_>>().join(" OR ");
    let list = request!(ListWorkflowExecutionsRequest, query: query.clone(), page_size: 2);
    assert_eq!(
        pages!(client.list_workflow_executions(list).executions),
        [2, 1]
    );
    let count = wire::CountWorkflowExecutionsRequest {
        namespace: "default".into(),
        query: query.clone(),
    };
    let counted = client.count_workflow_executions(count).await.unwrap();
    assert_eq!(counted.into_inner().count, 3);

    let longer = termination("job", &format!("{query} OR WorkflowId = '0'"));
    let refused = client.start_batch_operation(longer).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument);
    assert!(refused.message().contains("10000 conditions"));
    client
        .start_batch_operation(termination("job", &query))
        .await
        .unwrap();
    wait_for_job(&mut client, "job", BatchOperationState::Completed, 3).await;
    drop(client);
    node.stop().await;
}

/// Returns the ids on all pages of a list, with `|` between the pages.
async fn listed(client: &mut Client, query: &str) -> Result<String, tonic::Status> {
    let mut list = request!(ListWorkflowExecutionsRequest, query: query.into(), page_size: 2);
    let mut pages: Vec<String> = Vec::new();
    while pages.is_empty() || !list.next_page_token.is_empty() {
        let page = client.list_workflow_executions(list.clone()).await?;
        let page = page.into_inner();
        let runs = page.executions.into_iter().filter_map(|it| it.execution);
        pages.push(runs.map(|run| run.workflow_id).collect());
        list.next_page_token = page.next_page_token;
    }
    Ok(pages.join("|"))
}

async fn set(node: &Node, key: &str, value: &str) -> Result<(), tonic::Status> {
    let address = format!("http://{}", node.addresses().grpc);
    let mut admin = AdminServiceClient::connect(address).await.unwrap();
    let (key, value) = (key.to_owned(), Some(value.to_owned()));
    let request = SetConfigRequest { key, value };
    admin.set_config(request).await.map(drop)
}

#[track_caller]
fn assert_refused<T: std::fmt::Debug>(answer: Result<T, tonic::Status>, text: &str) {
    let status = answer.unwrap_err();
    assert_eq!(status.code(), Code::InvalidArgument, "{status}");
    assert!(status.message().contains(text), "{status}");
}

#[tokio::test]
async fn lists_sort_as_far_as_the_configuration_allows() {
    const ROWS: &str = "steadfast.sortRowsMax";
    const DISABLED: &str = "system.visibilityDisableOrderByClause";
    let dir = tempfile::tempdir().unwrap();
    let (node, mut client) = start(dir.path(), None).await;
    let client = &mut client;
    let (by_id, like) = ("ORDER BY WorkflowId DESC", "WorkflowId NOT LIKE '%2'");
    set(&node, ROWS, "4").await.unwrap();
    assert_eq!(listed(client, by_id).await.unwrap(), "32|10");
    set(&node, ROWS, "3").await.unwrap();
    assert_refused(listed(client, by_id).await, "narrow the filter");
    let narrowed = format!("{like} {by_id}");
    assert_eq!(listed(client, &narrowed).await.unwrap(), "31|0");
    assert_eq!(listed(client, "ORDER BY StartTime").await.unwrap(), "01|23");
    assert_refused(set(&node, ROWS, "-1").await, ROWS);
    assert_refused(set(&node, DISABLED, "1").await, DISABLED);

    let mut list = request!(ListWorkflowExecutionsRequest, page_size: 1);
    let unsorted = client.list_workflow_executions(list.clone()).await.unwrap();
    (list.query, list.next_page_token) = (narrowed.clone(), unsorted.into_inner().next_page_token);
    assert_refused(client.list_workflow_executions(list).await, "NextPageToken");
    let (namespace, query) = ("default".to_owned(), by_id.to_owned());
    let count = wire::CountWorkflowExecutionsRequest { namespace, query };
    assert_refused(client.count_workflow_executions(count).await, "ORDER BY");
    let job = termination("job", &narrowed);
    assert_refused(client.start_batch_operation(job).await, "ORDER BY");

    let job = termination("job", like);
    client.start_batch_operation(job).await.unwrap();
    wait_for_job(client, "job", BatchOperationState::Completed, 3).await;
    let open = listed(client, "ExecutionStatus = 'Running'").await;
    assert_eq!(open.unwrap(), "2");

    set(&node, DISABLED, "true").await.unwrap();
    assert_refused(listed(client, by_id).await, "not supported: 'ORDER BY'");
    assert_refused(listed(client, like).await, "invalid operator 'not like'");
    node.stop().await;
}

#[tokio::test]
async fn under_engine_version_3_only_lists_take_the_newer_filters() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = options::options(dir.path());
    options.engine_version = Some(3);
    let (node, mut client) = start_with(options, None).await;
    for query in ["WorkflowId LIKE '_'", "SteadfastWaitsFor IS NULL"] {
        assert_eq!(listed(&mut client, query).await.unwrap(), "32|10");
        let refused = client.start_batch_operation(termination("job", query));
        let refused = refused.await.unwrap_err();
        assert!(refused.message().contains("engine version 4"), "{refused}");
    }
    drop(client);
    node.stop().await;
}

#[tokio::test]
async fn activities_and_operations_without_a_workflow_sort_too() {
    let dir = tempfile::tempdir().unwrap();
    let (node, mut client) = start(dir.path(), None).await;
    set(&node, "nexusoperation.enableStandalone", "true")
        .await
        .unwrap();
    let mut create = operator::CreateNexusEndpointRequest::default();
    let spec = create.spec.get_or_insert_default();
    spec.name = "endpoint".into();
    let (namespace, task_queue) = ("default".into(), "q".into());
    let worker = endpoint_target::Worker {
        namespace,
        task_queue,
    };
    spec.target.get_or_insert_default().variant = Some(endpoint_target::Variant::Worker(worker));
    let address = format!("http://{}", node.addresses().grpc);
    let mut operator = OperatorServiceClient::connect(address).await.unwrap();
    operator.create_nexus_endpoint(create).await.unwrap();
    for id in ["a2", "b0", "a3", "a1"] {
        let mut start = request!(StartActivityExecutionRequest, activity_id: id.into());
        start.activity_type.get_or_insert_default().name = "T".into();
        start.task_queue.get_or_insert_default().name = "q".into();
        start.start_to_close_timeout = "60s".parse().ok();
        client.start_activity_execution(start).await.unwrap();
        let mut start = request!(StartNexusOperationExecutionRequest, operation_id: id.into());
        (start.endpoint, start.service, start.operation) =
            ("endpoint".into(), "s".into(), "o".into());
        client.start_nexus_operation_execution(start).await.unwrap();
    }
    let query = "ActivityId LIKE 'a_' ORDER BY ActivityId".into();
    let list = request!(ListActivityExecutionsRequest, query: query);
    let page = client.list_activity_executions(list).await.unwrap();
    let ids = page.get_ref().executions.iter().map(|it| &it.activity_id);
    assert_eq!(Vec::from_iter(ids), ["a1", "a2", "a3"]);
    let query = "OperationId LIKE 'a_' ORDER BY StartTime".into();
    let list = request!(ListNexusOperationExecutionsRequest, query: query);
    let page = client.list_nexus_operation_executions(list).await.unwrap();
    let ids = page.get_ref().operations.iter().map(|it| &it.operation_id);
    assert_eq!(Vec::from_iter(ids), ["a2", "a3", "a1"]);
    drop((client, operator));
    node.stop().await;
}

#[tokio::test]
async fn a_job_with_a_rate_near_zero_is_only_slow() {
    let dir = tempfile::tempdir().unwrap();
    let (node, mut client) = start(dir.path(), None).await;
    let [mut slow, next] = ["slow", "next"].map(|job| termination(job, "WorkflowType = 'T'"));
    slow.max_operations_per_second = 1e-20;
    client.start_batch_operation(slow).await.unwrap();
    wait_for_job(&mut client, "slow", BatchOperationState::Running, 1).await;
    let refused = client.start_batch_operation(next.clone()).await;
    assert_eq!(refused.unwrap_err().code(), Code::ResourceExhausted);
    let stop = request!(StopBatchOperationRequest, job_id: "slow".into(), reason: "r".into());
    client.stop_batch_operation(stop).await.unwrap();
    client.start_batch_operation(next).await.unwrap();
    wait_for_job(&mut client, "next", BatchOperationState::Completed, 3).await;
    drop(client);
    node.stop().await;
}

#[tokio::test]
async fn a_workflow_query_is_refused_only_if_no_worker_can_answer_in_time() {
    let dir = tempfile::tempdir().unwrap();
    let (node, mut client) = start(dir.path(), None).await;
    for (id, delay_seconds, failures, is_refused) in [
        ("soon", 1, 0, false),
        ("late", 600, 0, true),
        ("failing", 0, 2, true),
    ] {
        let mut start = request!(StartWorkflowExecutionRequest, workflow_id: id.into());
        start.workflow_type.get_or_insert_default().name = "T".into();
        start.task_queue.get_or_insert_default().name = id.into();
        start.workflow_start_delay.get_or_insert_default().seconds = delay_seconds;
        let poll = request!(PollWorkflowTaskQueueRequest, task_queue: start.task_queue.clone());
        client.start_workflow_execution(start).await.unwrap();
        for _ in 0..failures {
            let mut poll = tonic::Request::new(poll.clone());
            poll.set_timeout(PATIENCE);
            let task = client.poll_workflow_task_queue(poll).await.unwrap();
            let token = task.into_inner().task_token;
            let failed = request!(RespondWorkflowTaskFailedRequest, task_token: token);
            client.respond_workflow_task_failed(failed).await.unwrap();
        }
        let mut query = request!(QueryWorkflowRequest);
        query.execution.get_or_insert_default().workflow_id = id.into();
        query.query.get_or_insert_default().query_type = "state".into();
        let mut query = tonic::Request::new(query);
        query.set_timeout(if is_refused {
            PATIENCE
        } else {
            Duration::from_secs(2)
        });
        let code = client.query_workflow(query).await.unwrap_err().code();
        assert_eq!(code == Code::FailedPrecondition, is_refused, "{id}: {code}");
    }
    node.stop().await;
}

#[tokio::test]
async fn only_the_close_event_of_a_named_run_is_read_without_a_majority() {
    let dir = tempfile::tempdir().unwrap();
    let (node, mut client) = start(dir.path(), None).await;
    let mut describe = request!(DescribeWorkflowExecutionRequest);
    describe.execution.get_or_insert_default().workflow_id = "0".into();
    let described = client.describe_workflow_execution(describe).await.unwrap();
    let run = described
        .into_inner()
        .workflow_execution_info
        .unwrap()
        .execution;
    let mut result = request!(GetWorkflowExecutionHistoryRequest, execution: run.clone());
    result.wait_new_event = true;
    result.set_history_event_filter_type(HistoryEventFilterType::CloseEvent);
    let reads = || node.shard().telemetry().reads.get();

    // A run that stays open: the call confirms the leadership, and goes on waiting.
    let (before, mut other) = (reads(), client.clone());
    let close = async {
        while reads() == before {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        let close = request!(TerminateWorkflowExecutionRequest, workflow_execution: run);
        other.terminate_workflow_execution(close).await.unwrap();
    };
    let both = async { tokio::join!(client.get_workflow_execution_history(result.clone()), close) };
    let (waited, ()) = tokio::time::timeout(PATIENCE, both).await.unwrap();
    let waited = waited.unwrap().into_inner();
    assert!(!waited.history.is_empty());

    for confirmations in [0, 1] {
        let before = reads();
        let closed = client.get_workflow_execution_history(result.clone()).await;
        assert_eq!(closed.unwrap().into_inner(), waited);
        assert_eq!(reads() - before, confirmations);
        result.execution.as_mut().unwrap().run_id.clear();
    }
    node.stop().await;
}

#[tokio::test]
async fn a_repeated_task_carries_no_query_that_came_after_a_newer_signal() {
    let dir = tempfile::tempdir().unwrap();
    let (node, mut client) = start(dir.path(), None).await;
    let mut poll = tonic::Request::new(request!(PollWorkflowTaskQueueRequest));
    poll.get_mut().task_queue.get_or_insert_default().name = "q".into();
    poll.set_timeout(PATIENCE);
    let first = client.poll_workflow_task_queue(poll).await.unwrap();
    let first = first.into_inner();
    let mut worker = client.clone();
    let mut complete = async |task: &wire::PollWorkflowTaskQueueResponse| {
        let mut done = request!(RespondWorkflowTaskCompletedRequest);
        done.task_token = task.task_token.clone();
        done.force_create_new_workflow_task = true;
        done.return_new_workflow_task = true;
        let answer = worker.respond_workflow_task_completed(done).await.unwrap();
        answer.into_inner().workflow_task.unwrap()
    };
    let lost = complete(&first).await;

    let mut signal = request!(SignalWorkflowExecutionRequest, signal_name: "s".into());
    signal.workflow_execution = first.workflow_execution.clone();
    client.signal_workflow_execution(signal).await.unwrap();
    let mut query = request!(QueryWorkflowRequest, execution: first.workflow_execution.clone());
    query.query.get_or_insert_default().query_type = "state".into();
    // A run buffers one query, so the refusal of one shows that the other waits.
    let mut queries = tokio::task::JoinSet::new();
    for (mut client, query) in std::iter::repeat_n((client, query), 2) {
        queries.spawn(async move { client.query_workflow(query).await.map(drop) });
    }
    let refused = queries.join_next().await.unwrap().unwrap().unwrap_err();
    assert_eq!(refused.code(), Code::ResourceExhausted);

    let repeated = complete(&first).await;
    assert_eq!(repeated.history, lost.history, "it lacks the signal");
    assert!(repeated.queries.is_empty());
    assert_eq!(complete(&repeated).await.queries.len(), 1);
    queries.shutdown().await;
    node.stop().await;
}

#[tokio::test]
async fn a_query_that_waits_through_a_start_delay_ends_with_its_workflow() {
    let dir = tempfile::tempdir().unwrap();
    let (node, mut client) = start(dir.path(), None).await;
    let mut start = request!(StartWorkflowExecutionRequest, workflow_id: "late".into());
    start.workflow_type.get_or_insert_default().name = "T".into();
    start.task_queue.get_or_insert_default().name = "q".into();
    start.workflow_start_delay.get_or_insert_default().seconds = 25;
    client.start_workflow_execution(start).await.unwrap();
    let mut query = request!(QueryWorkflowRequest);
    query.execution.get_or_insert_default().workflow_id = "late".into();
    query.query.get_or_insert_default().query_type = "state".into();
    let execution = query.execution.clone();
    let (mut query, mut asks) = (tonic::Request::new(query), client.clone());
    query.set_timeout(PATIENCE);
    let mut answer = tokio::spawn(async move { asks.query_workflow(query).await });
    let early = tokio::time::timeout(Duration::from_millis(300), &mut answer).await;
    assert!(early.is_err(), "{early:?}");
    let stop = request!(TerminateWorkflowExecutionRequest, workflow_execution: execution);
    client.terminate_workflow_execution(stop).await.unwrap();
    let refusal = answer.await.unwrap().unwrap_err();
    assert!(refusal.message().contains("closed before"), "{refusal}");
    node.stop().await;
}

#[tokio::test]
async fn archival_cannot_be_enabled_without_an_object_store() {
    use steadfast_proto::temporal::enums::v1::ArchivalState;
    let dir = tempfile::tempdir().unwrap();
    let (node, mut client) = start(dir.path(), None).await;
    for (state, is_taken) in [
        (ArchivalState::Disabled, true),
        (ArchivalState::Enabled, false),
    ] {
        let mut update = request!(UpdateNamespaceRequest);
        update.config.get_or_insert_default().history_archival_state = state.into();
        assert_eq!(client.update_namespace(update).await.is_ok(), is_taken);
        let mut register =
            request!(RegisterNamespaceRequest, visibility_archival_state: state.into());
        register.namespace = state.as_str_name().into();
        register
            .workflow_execution_retention_period
            .get_or_insert_default()
            .seconds = 86_400;
        assert_eq!(client.register_namespace(register).await.is_ok(), is_taken);
    }
    node.stop().await;
}
