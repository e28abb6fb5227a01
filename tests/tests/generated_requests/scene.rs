//! Creates the live objects that a request names, and plays their worker.

use crate::generated_requests::request::{Names, Writer};
use crate::generated_requests::rpc::{
    Caller, PATIENCE, PAUSE, RPCS, Rpc, SHORT_WAIT, Stop, unless_refused,
};
use crate::generated_requests::{edge, usual};
use bytes::Bytes;
use prost::{Message, Name};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::convert::Infallible;
use steadfast_proto::temporal::command::v1::{self as command, Command, command::Attributes};
use steadfast_proto::temporal::common::v1::{ActivityType, Memo, RetryPolicy, WorkflowExecution};
use steadfast_proto::temporal::enums::v1::{CommandType, IndexedValueType};
use steadfast_proto::temporal::operatorservice::{
    self,
    v1::{AddSearchAttributesRequest, CreateNexusEndpointResponse},
};
use steadfast_proto::temporal::protocol::v1 as protocol;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::update::v1::Acceptance;
use steadfast_proto::temporal::workflowservice::v1 as wire;

pub(crate) type WorkflowTask = wire::PollWorkflowTaskQueueResponse;
pub(crate) type Completion = wire::RespondWorkflowTaskCompletedRequest;
pub(crate) type Completed = wire::RespondWorkflowTaskCompletedResponse;

/// A few workflows have this many more timers or activities.
const CROWD: usize = 600;
const LONG: prost_types::Duration = prost_types::Duration {
    seconds: usual::DURATION,
    nanos: 0,
};

#[derive(Clone)]
pub(crate) struct Scene {
    pub(crate) caller: Caller,
    random: ChaCha8Rng,
    pub(crate) names: Names,
    /// The token of the started workflow task, or nothing.
    pub(crate) workflow_task: Bytes,
}

pub(crate) async fn create_shared_namespace(caller: &Caller) -> Result<(), Stop> {
    Scene::new(caller, "", 0).create_namespace().await
}

/// Lets the leader pack each closed run of the shared namespace.
pub(crate) async fn enable_archival(caller: &Caller) -> Result<(), Stop> {
    use steadfast_proto::temporal::enums::v1::ArchivalState;
    let mut update = wire::UpdateNamespaceRequest::default();
    let config = update.config.get_or_insert_default();
    config.set_history_archival_state(ArchivalState::Enabled);
    Scene::new(caller, "", 0)
        .call("UpdateNamespace", update)
        .await
}

impl Scene {
    pub(crate) fn new(caller: &Caller, id: &str, seed: u64) -> Self {
        let names = Names {
            namespace: "shared".to_owned(),
            id: id.to_owned(),
            ..Names::default()
        };
        let random = ChaCha8Rng::seed_from_u64(seed);
        Self {
            caller: caller.clone(),
            random,
            names,
            workflow_task: Bytes::new(),
        }
    }

    /// Creates what the fields of an RPC's request name.
    pub(crate) async fn create_for(&mut self, rpc: &Rpc) -> Result<(), Stop> {
        if rpc.is("WorkerDeployment") {
            return self.create_deployment_for(rpc).await;
        }
        match self.random.random_range(0..8) {
            0 => self.names.id += edge::ODD,
            // Temporal keeps a part of the limit for a prefix of schedules.
            1 if rpc.is("Schedule") => self.names.id = edge::padded(&self.names.id, "€", 970),
            1 => self.names.id = edge::padded(&self.names.id, "€", 1_000),
            _ => {}
        }
        // These RPCs would change the objects of other cases.
        if rpc.is("Namespace SearchAttributes Batch") {
            self.names.namespace = self.names.id.clone();
            if !rpc.is("Register") {
                self.create_namespace().await?;
            }
        }
        if rpc.is("NexusOperationExecution") {
            return self.create_operation(!rpc.is("Start")).await;
        }
        if rpc.is("Worker") {
            self.send("RecordWorkerHeartbeat").await?;
        }
        self.names.standalone =
            rpc.has("activity_id") && (!rpc.has("workflow_id") || self.random.random());
        if rpc.is("StartWorkflow StartActivity Create Register Multi") {
            return Ok(());
        }
        if rpc.is("NexusEndpoint") {
            let created: CreateNexusEndpointResponse = self.call("CreateNexusEndpoint", ()).await?;
            self.names.id = created.endpoint.unwrap_or_default().id;
        } else if rpc.has("schedule_id") {
            self.send("CreateSchedule").await?;
        } else if self.names.standalone {
            self.send("StartActivityExecution").await?;
            if rpc.is("ById") || self.random.random() {
                self.send("PollActivityTaskQueue").await?;
            }
        } else if rpc.is("Batch DeleteNamespace Task")
            || rpc.has("workflow_id execution workflow_execution update_ref")
        {
            self.create_workflow().await?;
        }
        self.advance_for(rpc).await
    }

    /// Creates the endpoint that all standalone operations share, and perhaps an operation.
    async fn create_operation(&mut self, starts: bool) -> Result<(), Stop> {
        use steadfast_proto::temporal::nexus::v1::{self as nexus, endpoint_target as target};
        let variant = Some(target::Variant::Worker(target::Worker {
            namespace: "shared".to_owned(),
            task_queue: "standalone".to_owned(),
        }));
        let spec = Some(nexus::EndpointSpec {
            name: "standalone".to_owned(),
            description: None,
            target: Some(nexus::EndpointTarget { variant }),
        });
        let request = operatorservice::v1::CreateNexusEndpointRequest { spec };
        let (rpc, request) = (&RPCS["CreateNexusEndpoint"], request.encode_to_vec());
        // Another case may have created it.
        unless_refused(self.caller.call(rpc, request.into(), PATIENCE).await)?;
        match starts {
            true => self.send("StartNexusOperationExecution").await,
            false => Ok(()),
        }
    }

    /// Brings the objects into the state that an RPC needs.
    pub(crate) async fn advance_for(&mut self, rpc: &Rpc) -> Result<(), Stop> {
        if rpc.is("Batch") && !rpc.is("Start") {
            #[expect(deprecated, reason = "the usual request names its workflow there")]
            let slow = wire::StartBatchOperationRequest {
                executions: ["a", "b"].map(execution).into(),
                max_operations_per_second: 0.01,
                ..Default::default()
            };
            self.call::<()>("StartBatchOperation", slow).await?;
        } else if rpc.is("TaskCanceled") && self.names.standalone {
            self.send("RequestCancelActivityExecution").await?;
        } else if rpc.is("TaskCanceled") {
            self.complete_and_hold(vec![cancel_activity(5)], Vec::new())
                .await?;
        } else if rpc.is("UnpauseActivity") {
            self.send("PauseActivityExecution").await?;
        } else if rpc.is("UnpauseWorkflow") {
            unless_refused(self.send("PauseWorkflowExecution").await)?;
        } else if rpc.is("PollWorkflowTask") {
            self.send("SignalWorkflowExecution").await?;
            self.complete(Completion::default()).await?;
        } else if rpc.is("NexusTask") {
            self.schedule_operation().await?;
            if rpc.is("Respond") {
                let task: wire::PollNexusTaskQueueResponse =
                    self.call("PollNexusTaskQueue", ()).await?;
                self.names.task_token = task.task_token;
            }
        } else if rpc.is("QueryTask") {
            self.complete(Completion::default()).await?;
            let mut client = self.clone();
            tokio::spawn(async move { client.send("QueryWorkflow").await });
            let task: WorkflowTask = self.call("PollWorkflowTaskQueue", ()).await?;
            self.names.task_token = task.task_token;
        } else if rpc.is("WorkflowTask") {
            self.names.task_token = self.workflow_task.clone();
        }
        Ok(())
    }

    /// Lets the workflow call an operation whose task goes to the scene's queue.
    async fn schedule_operation(&mut self) -> Result<(), Stop> {
        let created: CreateNexusEndpointResponse = self.call("CreateNexusEndpoint", ()).await?;
        let spec = created.endpoint.and_then(|endpoint| endpoint.spec);
        let attributes = command::ScheduleNexusOperationCommandAttributes {
            endpoint: spec.unwrap_or_default().name,
            service: "service".to_owned(),
            operation: "operation".to_owned(),
            ..Default::default()
        };
        let attributes = Attributes::ScheduleNexusOperationCommandAttributes(attributes);
        let commands = vec![command(CommandType::ScheduleNexusOperation, attributes)];
        self.complete_and_hold(commands, Vec::new()).await.map(drop)
    }

    /// Each deployment has its own namespace, which can hold only 100 of them.
    async fn create_deployment_for(&mut self, rpc: &Rpc) -> Result<(), Stop> {
        self.names.namespace = self.names.id.clone();
        self.send("RegisterNamespace").await?;
        if rpc.name() != "CreateWorkerDeployment" {
            self.send("CreateWorkerDeployment").await?;
        }
        if rpc.is("Version List") && !rpc.is("Create") {
            self.send("CreateWorkerDeploymentVersion").await?;
        }
        Ok(())
    }

    async fn create_namespace(&mut self) -> Result<(), Stop> {
        self.send("RegisterNamespace").await?;
        let word = AddSearchAttributesRequest {
            search_attributes: [("Word".to_owned(), IndexedValueType::Keyword.into())].into(),
            ..Default::default()
        };
        self.call("AddSearchAttributes", word).await
    }

    /// Starts the workflow and its first task. Returns the run id.
    pub(crate) async fn start_eagerly(&mut self, memo: Option<Memo>) -> Result<String, Stop> {
        let eager = wire::StartWorkflowExecutionRequest {
            request_eager_execution: true,
            workflow_task_timeout: Some(LONG),
            memo,
            ..Default::default()
        };
        let started: wire::StartWorkflowExecutionResponse =
            self.call("StartWorkflowExecution", eager).await?;
        self.workflow_task = started.eager_workflow_task.unwrap_or_default().task_token;
        Ok(started.run_id)
    }

    /// Creates a workflow with a started and a queued activity, a timer, an accepted update and a
    /// started workflow task.
    pub(crate) async fn create_workflow(&mut self) -> Result<(), Stop> {
        let run_id = self.start_eagerly(None).await?;
        if self.random.random() {
            self.names.run_id = run_id;
        }
        let id = self.names.id.clone();
        let mut commands = vec![
            self.activity(&id, true),
            self.activity("queued", false),
            timer(&id, LONG),
        ];
        let crowd = (0..CROWD).map(|number| number.to_string());
        match self.random.random_range(0..50) {
            0 => commands.extend(crowd.map(|id| timer(&id, LONG))),
            1 => commands.extend(crowd.map(|id| self.activity(&id, false))),
            _ => {}
        }
        let mut completed = self.complete_and_hold(commands, vec![accept(&id)]).await?;
        self.names.task_token = completed
            .activity_tasks
            .pop()
            .unwrap_or_default()
            .task_token;
        Ok(())
    }

    pub(crate) fn activity(&mut self, id: &str, eager: bool) -> Command {
        let name = self.names.id.clone();
        let attributes = command::ScheduleActivityTaskCommandAttributes {
            activity_id: id.to_owned(),
            activity_type: Some(ActivityType { name: name.clone() }),
            task_queue: Some(TaskQueue {
                name,
                ..Default::default()
            }),
            start_to_close_timeout: Some(LONG),
            retry_policy: Some(RetryPolicy {
                maximum_attempts: self.random.random_range(1..=2),
                ..Default::default()
            }),
            request_eager_execution: eager,
            ..Default::default()
        };
        let attributes = Attributes::ScheduleActivityTaskCommandAttributes(attributes);
        command(CommandType::ScheduleActivityTask, attributes)
    }

    /// Completes the workflow task, and starts the next one.
    pub(crate) async fn complete_and_hold(
        &mut self,
        commands: Vec<Command>,
        messages: Vec<protocol::Message>,
    ) -> Result<Completed, Stop> {
        let completion = Completion {
            commands,
            messages,
            force_create_new_workflow_task: true,
            return_new_workflow_task: true,
            ..Default::default()
        };
        let mut completed = self.complete(completion).await?;
        self.workflow_task = completed
            .workflow_task
            .take()
            .unwrap_or_default()
            .task_token;
        Ok(completed)
    }

    pub(crate) async fn complete(&mut self, mut completion: Completion) -> Result<Completed, Stop> {
        completion.task_token = std::mem::take(&mut self.workflow_task);
        let (rpc, bytes) = (
            &RPCS["RespondWorkflowTaskCompleted"],
            completion.encode_to_vec(),
        );
        decode(
            rpc.name(),
            self.caller.call(rpc, bytes.into(), PATIENCE).await?,
        )
    }

    /// Answers the queries and updates, or ends the activity, for which a call waits.
    pub(crate) async fn work(&mut self) -> Result<Infallible, Stop> {
        let mut completion = Completion::default();
        loop {
            tokio::time::sleep(PAUSE).await;
            if self.names.standalone {
                unless_refused(self.send("TerminateActivityExecution").await)?;
            }
            unless_refused(self.complete(std::mem::take(&mut completion)).await)?;
            let task: WorkflowTask = self.poll("PollWorkflowTaskQueue").await?;
            if task.query.is_some() {
                self.names.task_token = task.task_token;
                unless_refused(self.send("RespondQueryTaskCompleted").await)?;
            } else {
                let updates = task.messages.iter();
                completion.messages = updates
                    .map(|update| accept(&update.protocol_instance_id))
                    .collect();
                self.workflow_task = task.task_token;
            }
        }
    }

    /// Polls for a task that may not exist.
    pub(crate) async fn poll<T: Message + Default>(&mut self, name: &str) -> Result<T, Stop> {
        let request = self.usual(name).into();
        let answer = self.caller.call(&RPCS[name], request, SHORT_WAIT).await;
        decode(name, unless_refused(answer)?.unwrap_or_default())
    }

    /// Sends the usual request of an RPC.
    pub(crate) async fn send(&mut self, name: &str) -> Result<(), Stop> {
        self.call(name, ()).await
    }

    /// Sends the usual request of an RPC, merged with the fields of `more`.
    pub(crate) async fn call<T: Message + Default>(
        &mut self,
        name: &str,
        more: impl Message,
    ) -> Result<T, Stop> {
        let request = [self.usual(name), more.encode_to_vec()].concat().into();
        decode(
            name,
            self.caller.call(&RPCS[name], request, PATIENCE).await?,
        )
    }

    fn usual(&mut self, name: &str) -> Vec<u8> {
        Writer::new(&self.names, &mut self.random, 0.0).message(&RPCS[name].method.input(), &[])
    }
}

pub(crate) fn decode<T: Message + Default>(what: &str, bytes: Bytes) -> Result<T, Stop> {
    T::decode(bytes).map_err(|error| {
        let error = error.to_string();
        let cause = error.rsplit(": ").next().unwrap_or_default();
        Stop::Fault(format!("{what} is not readable: {cause}"))
    })
}

fn execution(id: &str) -> WorkflowExecution {
    let (workflow_id, run_id) = (id.to_owned(), String::new());
    WorkflowExecution {
        workflow_id,
        run_id,
    }
}

pub(crate) fn command(command_type: CommandType, attributes: Attributes) -> Command {
    Command {
        command_type: command_type.into(),
        attributes: Some(attributes),
        ..Default::default()
    }
}

pub(crate) fn timer(id: &str, after: prost_types::Duration) -> Command {
    let attributes = command::StartTimerCommandAttributes {
        timer_id: id.to_owned(),
        start_to_fire_timeout: Some(after),
    };
    command(
        CommandType::StartTimer,
        Attributes::StartTimerCommandAttributes(attributes),
    )
}

pub(crate) fn cancel_activity(scheduled_event_id: i64) -> Command {
    let attributes = command::RequestCancelActivityTaskCommandAttributes { scheduled_event_id };
    let attributes = Attributes::RequestCancelActivityTaskCommandAttributes(attributes);
    command(CommandType::RequestCancelActivityTask, attributes)
}

/// Accepts an update. The server admits an unknown update with its acceptance.
fn accept(update_id: &str) -> protocol::Message {
    let acceptance = Acceptance {
        accepted_request: Some(Default::default()),
        ..Default::default()
    };
    protocol::Message {
        protocol_instance_id: update_id.to_owned(),
        body: Some(prost_types::Any {
            type_url: Acceptance::type_url(),
            value: acceptance.encode_to_vec(),
        }),
        ..Default::default()
    }
}
