//! The calls of a client and a worker, over one gRPC connection.

use crate::Outcome;
use bytes::Bytes;
use prost_types::Duration;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::command::v1::{
    Command, CompleteWorkflowExecutionCommandAttributes, ScheduleActivityTaskCommandAttributes,
};
use steadfast_proto::temporal::common::v1::{
    ActivityType, Payload, Payloads, WorkflowExecution, WorkflowType,
};
use steadfast_proto::temporal::enums::v1::CommandType;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Request;
use tonic::transport::Channel;
use uuid::Uuid;
use wire::workflow_service_client::WorkflowServiceClient;

/// The queue whose tasks the worker takes.
pub(crate) const QUEUE: &str = "costs";
const NAMESPACE: &str = "default";
const IDENTITY: &str = "costs";
/// A task stays open for a whole phase, and callgrind is slow.
const TASK_TIMEOUT: Duration = Duration {
    seconds: 120,
    nanos: 0,
};

pub(crate) struct Caller(WorkflowServiceClient<Channel>);

impl Caller {
    pub(crate) async fn connect(address: &str) -> Outcome<Caller> {
        let endpoint = Channel::from_shared(format!("http://{address}"))?;
        Ok(Caller(WorkflowServiceClient::new(
            endpoint.connect().await?,
        )))
    }

    pub(crate) async fn start(&mut self, number: u32, queue: &str) -> Outcome {
        let request = wire::StartWorkflowExecutionRequest {
            namespace: NAMESPACE.into(),
            workflow_id: execution(number).workflow_id,
            workflow_type: Some(WorkflowType {
                name: "costs".into(),
            }),
            task_queue: Some(task_queue(queue)),
            input: Some(payloads()),
            workflow_task_timeout: Some(TASK_TIMEOUT),
            identity: IDENTITY.into(),
            request_id: Uuid::new_v4().to_string(),
            ..Default::default()
        };
        self.0.start_workflow_execution(request).await?;
        Ok(())
    }

    pub(crate) async fn signal(&mut self, number: u32) -> Outcome {
        let request = wire::SignalWorkflowExecutionRequest {
            namespace: NAMESPACE.into(),
            workflow_execution: Some(execution(number)),
            signal_name: "costs".into(),
            input: Some(payloads()),
            identity: IDENTITY.into(),
            request_id: Uuid::new_v4().to_string(),
            ..Default::default()
        };
        self.0.signal_workflow_execution(request).await?;
        Ok(())
    }

    pub(crate) async fn describe(&mut self, number: u32) -> Outcome {
        let request = wire::DescribeWorkflowExecutionRequest {
            namespace: NAMESPACE.into(),
            execution: Some(execution(number)),
        };
        self.0.describe_workflow_execution(request).await?;
        Ok(())
    }

    /// Takes tasks one after the other, and returns their tokens.
    pub(crate) async fn poll_workflow_tasks(&mut self, count: usize) -> Outcome<Vec<Bytes>> {
        let request = wire::PollWorkflowTaskQueueRequest {
            namespace: NAMESPACE.into(),
            task_queue: Some(task_queue(QUEUE)),
            identity: IDENTITY.into(),
            ..Default::default()
        };
        let mut tokens = Vec::new();
        for _ in 0..count {
            let task = self.0.poll_workflow_task_queue(poll(&request)).await?;
            tokens.push(required(task.into_inner().task_token)?);
        }
        Ok(tokens)
    }

    /// Takes tasks one after the other, and returns their tokens.
    pub(crate) async fn poll_activity_tasks(&mut self, count: usize) -> Outcome<Vec<Bytes>> {
        let request = wire::PollActivityTaskQueueRequest {
            namespace: NAMESPACE.into(),
            task_queue: Some(task_queue(QUEUE)),
            identity: IDENTITY.into(),
            ..Default::default()
        };
        let mut tokens = Vec::new();
        for _ in 0..count {
            let task = self.0.poll_activity_task_queue(poll(&request)).await?;
            tokens.push(required(task.into_inner().task_token)?);
        }
        Ok(tokens)
    }

    pub(crate) async fn complete_task(&mut self, task_token: Bytes, command: Command) -> Outcome {
        let request = wire::RespondWorkflowTaskCompletedRequest {
            namespace: NAMESPACE.into(),
            task_token,
            commands: vec![command],
            identity: IDENTITY.into(),
            ..Default::default()
        };
        self.0.respond_workflow_task_completed(request).await?;
        Ok(())
    }

    pub(crate) async fn complete_activity(&mut self, task_token: Bytes) -> Outcome {
        let request = wire::RespondActivityTaskCompletedRequest {
            namespace: NAMESPACE.into(),
            task_token,
            result: Some(payloads()),
            identity: IDENTITY.into(),
            ..Default::default()
        };
        self.0.respond_activity_task_completed(request).await?;
        Ok(())
    }
}

/// Returns the command that schedules an activity.
pub(crate) fn activity() -> Command {
    let activity = ScheduleActivityTaskCommandAttributes {
        activity_id: "1".into(),
        activity_type: Some(ActivityType {
            name: "echo".into(),
        }),
        task_queue: Some(task_queue(QUEUE)),
        input: Some(payloads()),
        start_to_close_timeout: Some(TASK_TIMEOUT),
        ..Default::default()
    };
    Command {
        command_type: CommandType::ScheduleActivityTask.into(),
        attributes: Some(Attributes::ScheduleActivityTaskCommandAttributes(activity)),
        ..Default::default()
    }
}

/// Returns the command that completes the workflow.
pub(crate) fn result() -> Command {
    let result = CompleteWorkflowExecutionCommandAttributes {
        result: Some(payloads()),
    };
    Command {
        command_type: CommandType::CompleteWorkflowExecution.into(),
        attributes: Some(Attributes::CompleteWorkflowExecutionCommandAttributes(
            result,
        )),
        ..Default::default()
    }
}

/// The server refuses a poll without a time-out.
fn poll<M: Clone>(message: &M) -> Request<M> {
    let mut request = Request::new(message.clone());
    request.set_timeout(std::time::Duration::from_secs(60));
    request
}

fn required(token: Bytes) -> Outcome<Bytes> {
    match token.is_empty() {
        true => Err("a poll got no task".into()),
        false => Ok(token),
    }
}

fn execution(number: u32) -> WorkflowExecution {
    WorkflowExecution {
        workflow_id: format!("costs-{number}"),
        run_id: String::new(),
    }
}

fn task_queue(name: &str) -> TaskQueue {
    TaskQueue {
        name: name.into(),
        ..Default::default()
    }
}

/// Returns 100 bytes, as many as `steadfast bench` sends.
fn payloads() -> Payloads {
    let encoding = Bytes::from_static(b"binary/plain");
    Payloads {
        payloads: vec![Payload {
            metadata: [("encoding".to_owned(), encoding)].into(),
            data: Bytes::from_static(&[7; 100]),
            ..Default::default()
        }],
    }
}
