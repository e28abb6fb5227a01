//! Nexus tasks reach their workers through any node, and outlast the leader.

use super::{PATIENCE, with_timeout};
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::command::v1::{Command, ScheduleNexusOperationCommandAttributes};
use steadfast_proto::temporal::common::v1::{Callback, WorkflowExecution, WorkflowType, callback};
use steadfast_proto::temporal::enums::v1::{
    CallbackState, CommandType, PendingNexusOperationState, TaskQueueType,
};
use steadfast_proto::temporal::nexus::v1::{
    self as nexus, endpoint_target, request, response, start_operation_response,
};
use steadfast_proto::temporal::operatorservice::v1::CreateNexusEndpointRequest;
use steadfast_proto::temporal::operatorservice::v1::operator_service_client::OperatorServiceClient;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflow::v1::PendingNexusOperationInfo;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use steadfast_tests::cluster::{Cluster, connect};
use steadfast_tests::{Error, wait_for};
use tonic::transport::Channel;
use tonic::{Code, Status};

type Client = WorkflowServiceClient<Channel>;
type Task = wire::PollNexusTaskQueueResponse;

fn queue(name: &str) -> Option<TaskQueue> {
    Some(TaskQueue {
        name: name.to_owned(),
        ..TaskQueue::default()
    })
}

/// Creates an endpoint, and a workflow that calls it. Both have the name of the endpoint's queue.
async fn call(cluster: &Cluster, node: u64, name: &str) -> Result<(), Error> {
    let worker = endpoint_target::Worker {
        namespace: "default".to_owned(),
        task_queue: name.to_owned(),
    };
    let spec = Some(nexus::EndpointSpec {
        name: name.to_owned(),
        description: None,
        target: Some(nexus::EndpointTarget {
            variant: Some(endpoint_target::Variant::Worker(worker)),
        }),
    });
    let mut operator = OperatorServiceClient::new(connect(&cluster.addresses(node).grpc).await?);
    operator
        .create_nexus_endpoint(CreateNexusEndpointRequest { spec })
        .await?;
    let mut client = cluster.service(node).await?;
    let start = wire::StartWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_id: name.to_owned(),
        workflow_type: Some(WorkflowType {
            name: "calls".to_owned(),
        }),
        task_queue: queue(name),
        request_id: "start".to_owned(),
        request_eager_execution: true,
        ..Default::default()
    };
    let started = client.start_workflow_execution(start).await?.into_inner();
    let attributes = ScheduleNexusOperationCommandAttributes {
        endpoint: name.to_owned(),
        service: "parcels".to_owned(),
        operation: "ship".to_owned(),
        ..Default::default()
    };
    let completion = wire::RespondWorkflowTaskCompletedRequest {
        task_token: started.eager_workflow_task.unwrap_or_default().task_token,
        commands: vec![Command {
            command_type: CommandType::ScheduleNexusOperation.into(),
            attributes: Some(Attributes::ScheduleNexusOperationCommandAttributes(
                attributes,
            )),
            ..Command::default()
        }],
        ..Default::default()
    };
    client.respond_workflow_task_completed(completion).await?;
    Ok(())
}

async fn poll(mut client: Client, name: &str) -> Result<Task, Status> {
    let poll = wire::PollNexusTaskQueueRequest {
        namespace: "default".to_owned(),
        task_queue: queue(name),
        identity: "handler".to_owned(),
        worker_instance_key: "handler-1".to_owned(),
        ..Default::default()
    };
    Ok(client
        .poll_nexus_task_queue(with_timeout(poll))
        .await?
        .into_inner())
}

async fn succeed(mut client: Client, task: &Task) -> Result<(), Status> {
    let variant = Some(start_operation_response::Variant::SyncSuccess(
        Default::default(),
    ));
    let variant = Some(response::Variant::StartOperation(
        nexus::StartOperationResponse { variant },
    ));
    let answer = wire::RespondNexusTaskCompletedRequest {
        task_token: task.task_token.clone(),
        response: Some(nexus::Response { variant }),
        ..Default::default()
    };
    client.respond_nexus_task_completed(answer).await.map(drop)
}

fn execution(name: &str) -> Option<WorkflowExecution> {
    Some(WorkflowExecution {
        workflow_id: name.to_owned(),
        run_id: String::new(),
    })
}

async fn describe(
    mut client: Client,
    name: &str,
) -> Result<wire::DescribeWorkflowExecutionResponse, Status> {
    let request = wire::DescribeWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        execution: execution(name),
    };
    let described = client.describe_workflow_execution(request).await?;
    Ok(described.into_inner())
}

async fn pending(client: Client, name: &str) -> Result<Vec<PendingNexusOperationInfo>, Status> {
    Ok(describe(client, name).await?.pending_nexus_operations)
}

fn start_of(task: &Task) -> &nexus::StartOperationRequest {
    match task.request.as_ref().and_then(|it| it.variant.as_ref()) {
        Some(request::Variant::StartOperation(start)) => start,
        other => panic!("no start: {other:?}"),
    }
}

#[tokio::test]
async fn the_next_leader_repeats_a_call_and_only_its_answer_counts() -> Result<(), Error> {
    let mut cluster = Cluster::start(3).await?;
    let leader = cluster.leader().await?;
    let client = cluster.service(leader % 3 + 1).await?;
    call(&cluster, leader, "shipping").await?;
    let first = poll(client.clone(), "shipping").await?;
    cluster.kill(leader)?;
    let second = poll(client.clone(), "shipping").await?;
    assert_eq!(start_of(&first).request_id, start_of(&second).request_id);
    let late = succeed(client.clone(), &first).await;
    assert_eq!(late.map_err(|status| status.code()), Err(Code::NotFound));
    succeed(client.clone(), &second).await?;
    assert_eq!(pending(client.clone(), "shipping").await?, []);

    let mut idle = tokio::spawn(poll(client.clone(), "idle"));
    let describe = wire::DescribeTaskQueueRequest {
        namespace: "default".to_owned(),
        task_queue: queue("idle"),
        task_queue_type: TaskQueueType::Nexus.into(),
        ..Default::default()
    };
    wait_for(PATIENCE, async || {
        let described = client.clone().describe_task_queue(describe.clone()).await?;
        let has_poller = !described.get_ref().pollers.is_empty();
        has_poller
            .then_some(())
            .ok_or_else(|| Error::TimedOut("no poller".to_owned()))
    })
    .await?;
    let shutdown = wire::ShutdownWorkerRequest {
        namespace: "default".to_owned(),
        worker_instance_key: "handler-1".to_owned(),
        ..Default::default()
    };
    client.clone().shutdown_worker(shutdown).await?;
    let ended = tokio::time::timeout(PATIENCE / 2, &mut idle).await;
    assert!(matches!(ended, Ok(Ok(Ok(task))) if task.task_token.is_empty()));
    Ok(())
}

#[tokio::test]
#[expect(deprecated, reason = "the shorter form of a handler error")]
async fn a_failing_endpoint_is_blocked_and_holds_up_no_other() -> Result<(), Error> {
    let quick = "--dynamic-config-value=component.nexusoperations.retryPolicy.maxInterval=\"10ms\"";
    let cluster = Cluster::start_with(1, &[quick]).await?;
    let mut client = cluster.service(1).await?;
    call(&cluster, 1, "unserved").await?;
    call(&cluster, 1, "failing").await?;
    for _ in 0..6 {
        let failure = wire::RespondNexusTaskFailedRequest {
            task_token: poll(client.clone(), "failing").await?.task_token,
            error: Some(nexus::HandlerError {
                error_type: "UNAVAILABLE".to_owned(),
                ..Default::default()
            }),
            ..Default::default()
        };
        client.respond_nexus_task_failed(failure).await?;
    }
    wait_for(PATIENCE, async || {
        let operation = pending(client.clone(), "failing").await?.remove(0);
        assert_eq!(operation.attempt, 6);
        let is_blocked = operation.state() == PendingNexusOperationState::Blocked;
        is_blocked
            .then_some(())
            .ok_or_else(|| Error::TimedOut(format!("{operation:?}")))
    })
    .await?;
    call(&cluster, 1, "working").await?;
    succeed(client.clone(), &poll(client.clone(), "working").await?).await?;
    assert_eq!(pending(client.clone(), "working").await?, []);
    assert_eq!(pending(client.clone(), "unserved").await?[0].attempt, 0);
    succeed(client.clone(), &poll(client.clone(), "unserved").await?).await?;
    Ok(())
}

/// Ends a workflow that has the callback of this task twice, and waits until both show this state.
async fn call_back(mut client: Client, task: &Task, state: CallbackState) -> Result<(), Error> {
    let start = start_of(task);
    let callback = Callback {
        variant: Some(callback::Variant::Nexus(callback::Nexus {
            url: start.callback.clone(),
            header: start.callback_header.clone(),
        })),
        links: Vec::new(),
    };
    let handler = wire::StartWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_id: "handler".to_owned(),
        workflow_type: Some(WorkflowType { name: "W".into() }),
        task_queue: queue("handler"),
        completion_callbacks: vec![callback; 2],
        ..Default::default()
    };
    client.start_workflow_execution(handler).await?;
    let terminate = wire::TerminateWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_execution: execution("handler"),
        ..Default::default()
    };
    client.terminate_workflow_execution(terminate).await?;
    wait_for(PATIENCE, async || {
        let shown = describe(client.clone(), "handler").await?.callbacks;
        (shown.iter().filter(|it| it.state() == state).count() == 2)
            .then_some(())
            .ok_or_else(|| Error::TimedOut(format!("{shown:?}")))
    })
    .await
}

/// The second of two equal callbacks meets the same state as one that a new leader repeats.
#[tokio::test]
async fn a_repeated_callback_has_succeeded_and_a_late_one_has_failed() -> Result<(), Error> {
    let cluster = Cluster::start(1).await?;
    let mut client = cluster.service(1).await?;
    for name in ["idle", "busy"] {
        call(&cluster, 1, name).await?;
        let task = poll(client.clone(), name).await?;
        // Behind a running workflow task, the end of the operation is buffered.
        if name == "busy" {
            let signal = wire::SignalWorkflowExecutionRequest {
                namespace: "default".to_owned(),
                workflow_execution: execution(name),
                signal_name: "wake".to_owned(),
                ..Default::default()
            };
            client.signal_workflow_execution(signal).await?;
            let take = wire::PollWorkflowTaskQueueRequest {
                namespace: "default".to_owned(),
                task_queue: queue(name),
                ..Default::default()
            };
            client.poll_workflow_task_queue(with_timeout(take)).await?;
        }
        call_back(client.clone(), &task, CallbackState::Succeeded).await?;
        call_back(client.clone(), &task, CallbackState::Failed).await?;
    }
    Ok(())
}

#[tokio::test]
async fn a_queue_shows_and_limits_its_operations_and_a_huge_result_fails_one() -> Result<(), Error>
{
    use steadfast_proto::temporal::taskqueue::v1::RateLimit;
    let cluster = Cluster::start(3).await?;
    let follower = cluster.leader().await? % 3 + 1;
    let mut client = cluster.service(follower).await?;
    let describe = wire::DescribeTaskQueueRequest {
        namespace: "default".to_owned(),
        task_queue: queue("large"),
        task_queue_type: TaskQueueType::Nexus.into(),
        report_stats: true,
        ..Default::default()
    };
    let reader = client.clone();
    let described = async || reader.clone().describe_task_queue(describe.clone()).await;
    let backlog = async || {
        let stats = described().await?.into_inner().stats.unwrap_or_default();
        Ok::<_, Status>(stats.approximate_backlog_count)
    };
    call(&cluster, follower, "other").await?;
    call(&cluster, follower, "large").await?;
    assert_eq!(backlog().await?, 1);
    let task = poll(client.clone(), "large").await?;
    assert_eq!(backlog().await?, 0);

    let mut sync = start_operation_response::Sync::default();
    sync.payload.get_or_insert_default().data = vec![b'x'; 5_000_000].into();
    let variant = Some(start_operation_response::Variant::SyncSuccess(sync));
    let start = response::Variant::StartOperation(nexus::StartOperationResponse { variant });
    let answer = wire::RespondNexusTaskCompletedRequest {
        task_token: task.task_token,
        response: Some(nexus::Response {
            variant: Some(start),
        }),
        ..Default::default()
    };
    client.respond_nexus_task_completed(answer).await?;
    assert_eq!(pending(client.clone(), "large").await?, []);

    let mut limit = wire::UpdateTaskQueueConfigRequest {
        namespace: "default".to_owned(),
        task_queue: "large".to_owned(),
        task_queue_type: TaskQueueType::Nexus.into(),
        ..Default::default()
    };
    let update = limit
        .update_fairness_key_rate_limit_default
        .get_or_insert_default();
    update.rate_limit = Some(RateLimit {
        requests_per_second: 2.0,
    });
    client.update_task_queue_config(limit).await?;
    let effective = described().await?.into_inner().effective_rate_limit;
    assert_eq!(effective.map(|it| it.requests_per_second), Some(2.0));
    Ok(())
}
