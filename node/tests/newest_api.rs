//! The newest fields of Temporal's API on one node: those that it serves, and those that it refuses.

mod unbuilt;

use crate::parts::options::options;
use prost::Message;
use steadfast::node::Node;
use steadfast_engine::time::Span;
use steadfast_proto::temporal::common::v1::{ActivityType, WorkflowExecution, WorkflowType};
use steadfast_proto::temporal::enums::v1::HistoryEventFilterType;
use steadfast_proto::temporal::nexus::v1::PropagatedSerializationContext;
use steadfast_proto::temporal::protocol::v1 as protocol;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::update::v1 as update;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use tonic::Code;
use tonic::transport::Channel;

type Client = WorkflowServiceClient<Channel>;

async fn start_node() -> (tempfile::TempDir, Node, Client) {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(options(dir.path())).await.unwrap();
    let address = format!("http://{}", node.addresses().grpc);
    (dir, node, Client::connect(address).await.unwrap())
}

fn context() -> Option<PropagatedSerializationContext> {
    Some(PropagatedSerializationContext {
        endpoint: "shop".into(),
        service: "orders".into(),
        operation: "place".into(),
    })
}

fn queue() -> Option<TaskQueue> {
    Some(TaskQueue {
        name: "q".into(),
        ..Default::default()
    })
}

fn execution() -> Option<WorkflowExecution> {
    Some(WorkflowExecution {
        workflow_id: "w".into(),
        run_id: String::new(),
    })
}

fn start_workflow() -> wire::StartWorkflowExecutionRequest {
    wire::StartWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_id: "w".into(),
        workflow_type: Some(WorkflowType { name: "T".into() }),
        task_queue: queue(),
        propagated_nexus_serialization_context: context(),
        ..Default::default()
    }
}

#[tokio::test]
async fn an_eager_activity_runs_without_a_poll_and_has_its_context_everywhere() {
    let (_dir, node, mut client) = start_node().await;
    let start = wire::StartActivityExecutionRequest {
        namespace: "default".into(),
        activity_id: "a".into(),
        request_id: "r".into(),
        identity: "caller".into(),
        activity_type: Some(ActivityType { name: "A".into() }),
        task_queue: queue(),
        start_to_close_timeout: Some(Span::seconds(600).to_proto()),
        request_eager_execution: true,
        propagated_nexus_serialization_context: context(),
        ..Default::default()
    };
    let first = client.start_activity_execution(start.clone()).await;
    let first = first.unwrap().into_inner();
    let task = first.eager_activity_task.unwrap();
    assert_eq!((task.attempt, &task.activity_run_id), (1, &first.run_id));
    assert_eq!(task.propagated_nexus_serialization_context, context());
    let again = client.start_activity_execution(start).await.unwrap();
    assert_eq!(again.into_inner().eager_activity_task.as_ref(), Some(&task));

    let describe = wire::DescribeActivityExecutionRequest {
        namespace: "default".into(),
        activity_id: "a".into(),
        ..Default::default()
    };
    let info = client.describe_activity_execution(describe).await.unwrap();
    let info = info.into_inner().info.unwrap();
    assert!(info.eager_execution_accepted && info.last_worker_identity == "caller");
    assert_eq!(info.propagated_nexus_serialization_context, context());

    let done = wire::RespondActivityTaskCompletedRequest {
        task_token: task.task_token,
        ..Default::default()
    };
    client.respond_activity_task_completed(done).await.unwrap();
    let poll = wire::PollActivityExecutionRequest {
        namespace: "default".into(),
        activity_id: "a".into(),
        ..Default::default()
    };
    let end = client.poll_activity_execution(poll).await.unwrap();
    let end = end.into_inner();
    assert_eq!(end.propagated_nexus_serialization_context, context());
    node.stop().await;
}

#[tokio::test]
async fn the_result_and_the_description_of_a_workflow_have_its_context() {
    let (_dir, node, mut client) = start_node().await;
    let sized = |bytes: usize| {
        let mut start = start_workflow();
        start.workflow_id = "large".into();
        start.propagated_nexus_serialization_context = Some(PropagatedSerializationContext {
            // Tag and length take three bytes.
            operation: "x".repeat(bytes - 3),
            ..Default::default()
        });
        start
    };
    let refused = client.start_workflow_execution(sized(8_193)).await;
    assert_eq!(refused.unwrap_err().code(), Code::InvalidArgument);
    for start in [sized(8_192), start_workflow()] {
        client.start_workflow_execution(start).await.unwrap();
    }
    let terminate = wire::TerminateWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_execution: execution(),
        ..Default::default()
    };
    client
        .terminate_workflow_execution(terminate)
        .await
        .unwrap();
    for filter in [
        HistoryEventFilterType::AllEvent,
        HistoryEventFilterType::CloseEvent,
    ] {
        let read = wire::GetWorkflowExecutionHistoryRequest {
            namespace: "default".into(),
            execution: execution(),
            history_event_filter_type: filter.into(),
            ..Default::default()
        };
        let page = client.get_workflow_execution_history(read).await.unwrap();
        let page = page.into_inner();
        assert_eq!(page.propagated_nexus_serialization_context, context());
    }
    let describe = wire::DescribeWorkflowExecutionRequest {
        namespace: "default".into(),
        execution: execution(),
    };
    let described = client.describe_workflow_execution(describe).await.unwrap();
    let info = described.into_inner().workflow_extended_info.unwrap();
    assert_eq!(info.propagated_nexus_serialization_context, context());
    node.stop().await;
}

/// Completes workflow tasks until one carries an update, and returns that task.
async fn task_with_update(client: &mut Client) -> wire::PollWorkflowTaskQueueResponse {
    loop {
        let mut poll = tonic::Request::new(wire::PollWorkflowTaskQueueRequest {
            namespace: "default".into(),
            task_queue: queue(),
            ..Default::default()
        });
        poll.set_timeout(std::time::Duration::from_secs(60));
        let task = client.poll_workflow_task_queue(poll).await.unwrap();
        let task = task.into_inner();
        if !task.messages.is_empty() {
            return task;
        }
        let done = wire::RespondWorkflowTaskCompletedRequest {
            task_token: task.task_token,
            ..Default::default()
        };
        client.respond_workflow_task_completed(done).await.unwrap();
    }
}

#[tokio::test]
async fn the_worker_and_the_callers_of_a_rejected_update_get_its_context() {
    let (_dir, node, mut client) = start_node().await;
    client
        .start_workflow_execution(start_workflow())
        .await
        .unwrap();
    let mut request = update::Request::default();
    request.meta.get_or_insert_default().update_id = "u".into();
    request.input.get_or_insert_default().name = "set".into();
    request.propagated_nexus_serialization_context = context();
    let send = wire::UpdateWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_execution: execution(),
        request: Some(request),
        ..Default::default()
    };
    let mut caller = client.clone();
    let sent = tokio::spawn(async move { caller.update_workflow_execution(send).await });
    let task = task_with_update(&mut client).await;
    let carried = update::Request::decode(&*task.messages[0].body.as_ref().unwrap().value);
    let carried = carried.unwrap().propagated_nexus_serialization_context;
    assert_eq!(carried, context());

    let poll = wire::PollWorkflowExecutionUpdateRequest {
        namespace: "default".into(),
        update_ref: Some(update::UpdateRef {
            workflow_execution: execution(),
            update_id: "u".into(),
        }),
        ..Default::default()
    };
    let polled = client.poll_workflow_execution_update(poll).await.unwrap();
    let polled = polled.into_inner();
    assert_eq!(polled.propagated_nexus_serialization_context, context());

    let rejection = protocol::Message {
        id: "u/reject".into(),
        protocol_instance_id: "u".into(),
        body: prost_types::Any::from_msg(&update::Rejection::default()).ok(),
        sequencing_id: None,
    };
    let done = wire::RespondWorkflowTaskCompletedRequest {
        task_token: task.task_token,
        messages: vec![rejection],
        ..Default::default()
    };
    client.respond_workflow_task_completed(done).await.unwrap();
    let answer = sent.await.unwrap().unwrap().into_inner();
    assert!(answer.outcome.is_some());
    assert_eq!(answer.propagated_nexus_serialization_context, context());
    node.stop().await;
}
