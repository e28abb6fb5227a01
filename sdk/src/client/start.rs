//! Starts of workflows, alone and with a signal.

use crate::client::Client;
use crate::client::error::{CallError, StartError};
use crate::client::handle::{Started, WorkflowHandle};
use crate::client::options::StartOptions;
use crate::converter::{Arguments, Value, non_empty_payloads};
use crate::definition::{Signal, Workflow};
use crate::duration::to_wire;
use futures::future::BoxFuture;
use steadfast_proto::temporal::common::v1::{Callback, Link, WorkflowType};
use steadfast_proto::temporal::workflow::v1::{NewWorkflowExecutionInfo, OnConflictOptions};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use uuid::Uuid;

/// Ties a workflow to the Nexus operation that starts it.
#[derive(Debug)]
pub(crate) struct Attachments {
    /// The operation's request id, so that a repeated request starts nothing.
    pub(crate) request_id: String,
    pub(crate) callbacks: Vec<Callback>,
    pub(crate) links: Vec<Link>,
}

impl Client {
    /// Starts a workflow: `client.start(Order::RUN, 100, StartOptions::on("orders").id("order-7"))`.
    ///
    /// # Errors
    /// [`StartError::AlreadyStarted`] when the policies forbid another run of this workflow id;
    /// [`StartError::Call`] when the input cannot be written or the call fails.
    pub async fn start<W, I: Arguments, O: Value>(
        &self,
        workflow: Workflow<W, I, O>,
        input: I,
        options: StartOptions,
    ) -> Result<WorkflowHandle<W, O>, StartError> {
        let request = self.start_request(workflow.name(), &input, &options)?;
        drop(input);
        let started = self.start_new(request, &options).await?;
        let workflow_id = options.workflow_id;
        Ok(WorkflowHandle::started(self.clone(), workflow_id, started))
    }

    /// Sends the request of a start. Not generic, so that it is compiled only once.
    fn start_new<'a>(
        &'a self,
        mut request: wire::StartWorkflowExecutionRequest,
        options: &'a StartOptions,
    ) -> BoxFuture<'a, Result<Started, StartError>> {
        Box::pin(async move {
            if self.eager.serve(&options.workflow_id) && !self.eager.serve(options.task_queue()) {
                tracing::warn!(
                    workflow_id = options.workflow_id,
                    task_queue = options.task_queue(),
                    "the workflow id is the name of a task queue that this program serves: workflow id and \
                     task queue may be swapped. `StartOptions::on(task_queue).id(workflow_id)` says which is \
                     which"
                );
            }
            let wanted = options.eager_start;
            let slot = wanted.then(|| self.eager.reserve(options.task_queue()));
            let slot = slot.flatten();
            request.request_eager_execution = slot.is_some();
            let answer = self.calls.start(request).await;
            let answer = answer.map_err(|error| StartError::of(error, &options.workflow_id))?;
            if let (Some(slot), Some(task)) = (slot, answer.eager_workflow_task) {
                slot(task);
            }
            Ok(Started {
                run_id: answer.run_id,
                first_execution_run_id: answer.first_execution_run_id,
                started: answer.started,
            })
        })
    }

    /// Starts the workflow of a Nexus operation. If the options let it use a running workflow, attaches the
    /// operation to that workflow.
    pub(crate) async fn start_attached<I: Arguments>(
        &self,
        workflow_type: &str,
        input: I,
        options: &StartOptions,
        attachments: Attachments,
    ) -> Result<wire::StartWorkflowExecutionResponse, CallError> {
        let mut request = self.start_request(workflow_type, &input, options)?;
        drop(input);
        if !attachments.request_id.is_empty() {
            request.request_id = attachments.request_id;
        }
        request.completion_callbacks = attachments.callbacks;
        request.links = attachments.links;
        request.on_conflict_options = Some(OnConflictOptions {
            attach_request_id: true,
            attach_completion_callbacks: true,
            attach_links: true,
        });
        self.calls.start(request).await
    }

    /// Starts a workflow unless one with this id is running, and sends it a signal. Both happen or neither.
    ///
    /// # Errors
    /// As [`start`](Self::start).
    pub async fn signal_with_start<W, I: Arguments, O: Value, S: Arguments>(
        &self,
        workflow: Workflow<W, I, O>,
        input: I,
        options: StartOptions,
        signal: Signal<W, S>,
        signal_input: S,
    ) -> Result<WorkflowHandle<W, O>, StartError> {
        let request = self.start_request(workflow.name(), &input, &options)?;
        drop(input);
        let signal_payloads = signal_input.to_payloads(self.calls.data.converter())?;
        drop(signal_input);
        let request = wire::SignalWithStartWorkflowExecutionRequest {
            namespace: request.namespace,
            workflow_id: request.workflow_id,
            workflow_type: request.workflow_type,
            task_queue: request.task_queue,
            input: request.input,
            workflow_execution_timeout: request.workflow_execution_timeout,
            workflow_run_timeout: request.workflow_run_timeout,
            workflow_task_timeout: request.workflow_task_timeout,
            identity: request.identity,
            request_id: request.request_id,
            workflow_id_reuse_policy: request.workflow_id_reuse_policy,
            workflow_id_conflict_policy: request.workflow_id_conflict_policy,
            signal_name: signal.name().to_string(),
            signal_input: non_empty_payloads(signal_payloads),
            retry_policy: request.retry_policy,
            cron_schedule: request.cron_schedule,
            memo: request.memo,
            search_attributes: request.search_attributes,
            workflow_start_delay: request.workflow_start_delay,
            user_metadata: request.user_metadata,
            versioning_override: request.versioning_override,
            priority: request.priority,
            ..Default::default()
        };
        let answer = self.calls.signal_with_start(request).await;
        let answer = answer.map_err(|error| StartError::of(error, &options.workflow_id))?;
        let started = Started {
            run_id: answer.run_id,
            first_execution_run_id: answer.first_execution_run_id,
            started: answer.started,
        };
        let workflow_id = options.workflow_id;
        Ok(WorkflowHandle::started(self.clone(), workflow_id, started))
    }

    /// Returns the request that starts a workflow.
    pub(super) fn start_request<I: Arguments>(
        &self,
        workflow_type: &str,
        input: &I,
        options: &StartOptions,
    ) -> Result<wire::StartWorkflowExecutionRequest, CallError> {
        let new = self.new_workflow(workflow_type, input, options)?;
        Ok(self.request_of(new, options))
    }

    fn request_of(
        &self,
        new: NewWorkflowExecutionInfo,
        options: &StartOptions,
    ) -> wire::StartWorkflowExecutionRequest {
        wire::StartWorkflowExecutionRequest {
            namespace: self.namespace().to_string(),
            workflow_id: new.workflow_id,
            workflow_type: new.workflow_type,
            task_queue: new.task_queue,
            input: new.input,
            workflow_execution_timeout: new.workflow_execution_timeout,
            workflow_run_timeout: new.workflow_run_timeout,
            workflow_task_timeout: new.workflow_task_timeout,
            identity: self.identity().to_string(),
            request_id: Uuid::new_v4().to_string(),
            workflow_id_reuse_policy: new.workflow_id_reuse_policy,
            workflow_id_conflict_policy: options.id_conflict_policy.unwrap_or_default() as i32,
            retry_policy: new.retry_policy,
            cron_schedule: new.cron_schedule,
            memo: new.memo,
            search_attributes: new.search_attributes,
            workflow_start_delay: options.start_delay.map(to_wire),
            user_metadata: new.user_metadata,
            versioning_override: new.versioning_override,
            priority: new.priority,
            ..Default::default()
        }
    }

    /// Returns the message about a new workflow, which starts and schedules share.
    pub(super) fn new_workflow<I: Arguments>(
        &self,
        workflow_type: &str,
        input: &I,
        options: &StartOptions,
    ) -> Result<NewWorkflowExecutionInfo, CallError> {
        let converter = self.calls.data.converter();
        let mut new = options.to_wire(converter)?;
        new.workflow_type = Some(WorkflowType {
            name: workflow_type.to_string(),
        });
        new.input = non_empty_payloads(input.to_payloads(converter)?);
        Ok(new)
    }
}
