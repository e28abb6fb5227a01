//! Rare calls that one node answers as Temporal does.

mod activities;
mod schedules;

use crate::parts::options::options;
use prost::Message;
use std::time::Duration;
use steadfast::node::Node;
use steadfast_engine::read::visibility::keyword_payload;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::command::v1::{Command, FailWorkflowExecutionCommandAttributes};
use steadfast_proto::temporal::common::v1::{RetryPolicy, SearchAttributes, WorkflowType};
use steadfast_proto::temporal::deployment::v1::WorkerDeploymentOptions;
use steadfast_proto::temporal::enums::v1 as enums;
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::history::v1::History;
use steadfast_proto::temporal::operatorservice::v1::DeleteNamespaceRequest;
use steadfast_proto::temporal::operatorservice::v1::operator_service_client::OperatorServiceClient;
use steadfast_proto::temporal::taskqueue::v1::{TaskQueue, TaskQueueVersionSelection};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use tonic::transport::Channel;
use tonic::{Code, Request};

type Client = WorkflowServiceClient<Channel>;

/// Long enough for a slow machine.
const PATIENCE: Duration = Duration::from_secs(60);

async fn connect(node: &Node) -> Client {
    let address = format!("http://{}", node.addresses().grpc);
    Client::connect(address).await.unwrap()
}

fn with_headers<T>(message: T, headers: &[(&'static str, &str)]) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(PATIENCE);
    for (name, value) in headers {
        request.metadata_mut().insert(*name, value.parse().unwrap());
    }
    request
}

fn queue() -> Option<TaskQueue> {
    Some(TaskQueue {
        name: "q".into(),
        ..Default::default()
    })
}

fn start_request(id: &str) -> wire::StartWorkflowExecutionRequest {
    wire::StartWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_id: id.into(),
        workflow_type: Some(WorkflowType { name: "T".into() }),
        task_queue: queue(),
        ..Default::default()
    }
}

fn poll_request() -> wire::PollWorkflowTaskQueueRequest {
    wire::PollWorkflowTaskQueueRequest {
        namespace: "default".into(),
        task_queue: queue(),
        identity: "worker".into(),
        ..Default::default()
    }
}

#[tokio::test]
async fn an_older_sdk_sees_a_retry_as_continue_as_new() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(options(dir.path())).await.unwrap();
    let mut client = connect(&node).await;
    let mut start = start_request("w");
    start.retry_policy = Some(RetryPolicy::default());
    client.start_workflow_execution(start).await.unwrap();
    let task = client.poll_workflow_task_queue(with_headers(poll_request(), &[]));
    let task = task.await.unwrap().into_inner();
    let failure = Some(Failure::default());
    let fail = FailWorkflowExecutionCommandAttributes { failure };
    let completion = wire::RespondWorkflowTaskCompletedRequest {
        task_token: task.task_token,
        commands: vec![Command {
            command_type: enums::CommandType::FailWorkflowExecution.into(),
            attributes: Some(Attributes::FailWorkflowExecutionCommandAttributes(fail)),
            ..Default::default()
        }],
        ..Default::default()
    };
    client
        .respond_workflow_task_completed(completion)
        .await
        .unwrap();
    let request = wire::GetWorkflowExecutionHistoryRequest {
        namespace: "default".into(),
        execution: task.workflow_execution,
        history_event_filter_type: enums::HistoryEventFilterType::CloseEvent.into(),
        ..Default::default()
    };
    let mut end = async |headers: &[(&'static str, &str)]| {
        let page = client.get_workflow_execution_history(with_headers(request.clone(), headers));
        let history = History::decode(page.await.unwrap().into_inner().history);
        history.unwrap().events[0].event_type()
    };
    let java = ("client-name", "temporal-java");
    let feature = ("supported-features", "other,follows-next-run-id");
    assert_eq!(
        end(&[java]).await,
        enums::EventType::WorkflowExecutionContinuedAsNew
    );
    assert_eq!(
        end(&[java, feature]).await,
        enums::EventType::WorkflowExecutionFailed
    );
    assert_eq!(end(&[]).await, enums::EventType::WorkflowExecutionFailed);
    node.stop().await;
}

#[tokio::test]
async fn an_empty_namespace_shows_that_it_is_deleted_before_it_is_gone() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(options(dir.path())).await.unwrap();
    let mut client = connect(&node).await;
    let mut describe = async |namespace: &str, id: &str| {
        let request = wire::DescribeNamespaceRequest {
            namespace: namespace.into(),
            id: id.into(),
            ..Default::default()
        };
        let described = client.describe_namespace(request).await;
        described.map(|it| it.into_inner().namespace_info.unwrap())
    };
    let id = describe("default", "").await.unwrap().id;
    let address = format!("http://{}", node.addresses().grpc);
    let mut operator = OperatorServiceClient::connect(address).await.unwrap();
    let delete = DeleteNamespaceRequest {
        namespace: "default".into(),
        ..Default::default()
    };
    let began = tokio::time::Instant::now();
    operator.delete_namespace(delete).await.unwrap();
    while let Ok(info) = describe("", &id).await {
        assert_eq!(info.state(), enums::NamespaceState::Deleted);
        assert!(began.elapsed() < PATIENCE);
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert!(began.elapsed() > Duration::from_secs(2));
    assert_eq!(describe("", &id).await.unwrap_err().code(), Code::NotFound);
    node.stop().await;
}

#[tokio::test]
async fn a_count_has_a_group_for_each_of_the_first_thousand_divisions() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(options(dir.path())).await.unwrap();
    let mut client = connect(&node).await;
    let mut starts = tokio::task::JoinSet::new();
    let names = (0..1_000)
        .rev()
        .chain([0])
        .map(|it| Some(format!("d{it:03}")));
    for (id, division) in names.chain([None]).enumerate() {
        let (mut start, mut client) = (start_request(&id.to_string()), client.clone());
        let field = division.map(|it| ("TemporalNamespaceDivision".into(), keyword_payload(&it)));
        let indexed_fields = field.into_iter().collect();
        start.search_attributes = Some(SearchAttributes { indexed_fields });
        starts.spawn(async move { client.start_workflow_execution(start).await.unwrap() });
        if starts.len() > 50 {
            starts.join_next().await.unwrap().unwrap();
        }
    }
    starts.join_all().await;
    let request = wire::CountWorkflowExecutionsRequest {
        namespace: "default".into(),
        query: "GROUP BY TemporalNamespaceDivision".into(),
    };
    let counted = client
        .count_workflow_executions(request)
        .await
        .unwrap()
        .into_inner();
    assert_eq!((counted.count, counted.groups.len()), (1_002, 1_000));
    for (at, name, count) in [(0, "", 1), (1, "d000", 2), (999, "d998", 1)] {
        let group = &counted.groups[at];
        assert_eq!(
            (&group.group_values[0], group.count),
            (&keyword_payload(name), count)
        );
    }
    node.stop().await;
}

#[tokio::test]
#[expect(deprecated, reason = "the command line asks for the enhanced mode")]
async fn an_enhanced_description_without_a_selection_has_only_unversioned_workers() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(options(dir.path())).await.unwrap();
    let mut client = connect(&node).await;
    let (mut poll, mut worker) = (poll_request(), client.clone());
    poll.deployment_options = Some(WorkerDeploymentOptions {
        deployment_name: "d".into(),
        build_id: "1".into(),
        worker_versioning_mode: enums::WorkerVersioningMode::Versioned.into(),
    });
    let poll = with_headers(poll, &[]);
    let poll = tokio::spawn(async move { worker.poll_workflow_task_queue(poll).await });
    let mut pollers = async |all_active: bool| {
        let request = wire::DescribeTaskQueueRequest {
            namespace: "default".into(),
            task_queue: queue(),
            api_mode: enums::DescribeTaskQueueMode::Enhanced.into(),
            report_pollers: true,
            versions: Some(TaskQueueVersionSelection {
                all_active,
                ..Default::default()
            }),
            ..Default::default()
        };
        let described = client.describe_task_queue(request).await.unwrap();
        let versions = described.into_inner().versions_info.into_values();
        let types = versions.flat_map(|it| it.types_info.into_values());
        types.map(|it| it.pollers.len()).sum::<usize>()
    };
    let has_polled = async {
        while pollers(true).await == 0 {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(PATIENCE, has_polled).await.unwrap();
    assert_eq!(pollers(false).await, 0);
    poll.abort();
    node.stop().await;
}
