//! Child workflows, and messages to other workflows.

use crate::client::VersioningOverride;
use crate::converter::{Arguments, Value, non_empty_payloads};
use crate::definition::{Signal, Workflow};
use crate::duration::to_wire;
use crate::executor::context::Context;
use crate::executor::operation::{Child, ChildCancellationType, Kind, OperationId};
use crate::failure::Result;
use crate::workflow::{decode, uuid4, waiting::OperationFuture};
use std::collections::BTreeMap;
use std::future::Future;
use std::marker::PhantomData;
use std::panic::Location;
use std::pin::Pin;
use std::task::{self, Poll};
use std::time::Duration;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::command::v1::{
    RequestCancelExternalWorkflowExecutionCommandAttributes,
    SignalExternalWorkflowExecutionCommandAttributes, StartChildWorkflowExecutionCommandAttributes,
};
use steadfast_proto::temporal::common::v1::{
    Memo, Payload, Priority, RetryPolicy, SearchAttributes, WorkflowExecution, WorkflowType,
};
use steadfast_proto::temporal::enums::v1::{ParentClosePolicy, WorkflowIdReusePolicy};
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;

/// Options of a child workflow.
#[derive(Debug, Clone)]
pub struct ChildOptions {
    /// The child's workflow id; by default a random one.
    pub workflow_id: Option<String>,
    /// The task queue of its workers; by default the parent's own.
    pub task_queue: Option<String>,
    /// Limits the child with all its runs; unlimited by default.
    pub execution_timeout: Option<Duration>,
    /// Limits one run; unlimited by default.
    pub run_timeout: Option<Duration>,
    /// Limits how long a worker may take for one workflow task; by default 10 s.
    pub task_timeout: Option<Duration>,
    /// Retries, as `RetryPolicy::attempts(3).into()`; by default none.
    pub retry_policy: Option<RetryPolicy>,
    /// What happens to the child when its parent ends; by default it is terminated.
    pub parent_close_policy: ParentClosePolicy,
    /// Whether the id of a closed workflow may be used again; by default it may.
    pub id_reuse_policy: WorkflowIdReusePolicy,
    /// What the parent waits for when it cancels the child.
    pub cancellation_type: ChildCancellationType,
    /// Runs the child again and again at these times: five fields of cron, or `@every 1h`.
    pub cron_schedule: String,
    /// Values that lists show; [`ChildCall::memo`] converts them.
    pub memo: BTreeMap<String, Payload>,
    /// Values by which list filters find the child, as `SearchAttributes::new().keyword(…).into()`.
    pub search_attributes: Option<SearchAttributes>,
    /// The order of its tasks in the queue, as `Priority { priority_key: 1, ..Priority::default() }.into()`.
    pub priority: Option<Priority>,
    /// One line about the child, for people.
    pub summary: Option<String>,
}

impl Default for ChildOptions {
    fn default() -> Self {
        Self {
            workflow_id: None,
            task_queue: None,
            execution_timeout: None,
            run_timeout: None,
            task_timeout: None,
            retry_policy: None,
            parent_close_policy: ParentClosePolicy::Terminate,
            id_reuse_policy: WorkflowIdReusePolicy::AllowDuplicate,
            cancellation_type: ChildCancellationType::default(),
            cron_schedule: String::new(),
            memo: BTreeMap::new(),
            search_attributes: None,
            priority: None,
            summary: None,
        }
    }
}

/// A call of a child workflow. Awaiting it starts the child and returns its result. Dropping it before
/// the end cancels the child; [`ChildCall::start`] returns a handle that can leave it alone.
///
/// # Errors
/// A [`crate::Failure`] of kind `ChildWorkflow`. Its cause says why.
#[must_use = "the child is started when this is awaited"]
pub struct ChildCall<W, I, O> {
    workflow_type: String,
    input: Option<I>,
    options: ChildOptions,
    memo: Option<crate::client::Memo>,
    versioning_override: Option<VersioningOverride>,
    begun: Option<(String, OperationFuture, OperationFuture)>,
    place: &'static Location<'static>,
    output: PhantomData<fn() -> (W, O)>,
}

impl<W, I, O> std::fmt::Debug for ChildCall<W, I, O> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("ChildCall")
            .field("workflow_type", &self.workflow_type)
            .finish_non_exhaustive()
    }
}

/// Calls a child workflow.
#[track_caller]
#[doc(alias = "execute_child_workflow")]
#[doc(alias = "start_child_workflow")]
pub fn child<W, I: Arguments, O: Value>(
    workflow: Workflow<W, I, O>,
    input: I,
) -> ChildCall<W, I, O> {
    ChildCall {
        workflow_type: workflow.name().to_string(),
        input: Some(input),
        options: ChildOptions::default(),
        memo: None,
        versioning_override: None,
        begun: None,
        place: Location::caller(),
        output: PhantomData,
    }
}

impl<W, I: Arguments, O: Value> ChildCall<W, I, O> {
    /// Sets all options at once.
    pub fn options(mut self, options: ChildOptions) -> Self {
        self.options = options;
        self
    }

    /// Sets the child's workflow id.
    pub fn id(mut self, workflow_id: impl Into<String>) -> Self {
        self.options.workflow_id = Some(workflow_id.into());
        self
    }

    /// Sends the child to the workers of another task queue.
    pub fn task_queue(mut self, task_queue: impl Into<String>) -> Self {
        self.options.task_queue = Some(task_queue.into());
        self
    }

    /// Sets what happens to the child when its parent ends; by default it is terminated.
    pub fn parent_close_policy(mut self, policy: ParentClosePolicy) -> Self {
        self.options.parent_close_policy = policy;
        self
    }

    /// Sets what the parent waits for when it cancels the child.
    pub fn cancellation(mut self, cancellation_type: ChildCancellationType) -> Self {
        self.options.cancellation_type = cancellation_type;
        self
    }

    /// Sets the retries, as `RetryPolicy::attempts(3)`; by default a child is not retried.
    pub fn retry(mut self, policy: impl Into<RetryPolicy>) -> Self {
        self.options.retry_policy = Some(policy.into());
        self
    }

    /// Limits the child with all its runs.
    pub fn execution_timeout(mut self, timeout: Duration) -> Self {
        self.options.execution_timeout = Some(timeout);
        self
    }

    /// Limits one run of the child.
    pub fn run_timeout(mut self, timeout: Duration) -> Self {
        self.options.run_timeout = Some(timeout);
        self
    }

    /// Limits how long a worker may take for one workflow task of the child.
    pub fn task_timeout(mut self, timeout: Duration) -> Self {
        self.options.task_timeout = Some(timeout);
        self
    }

    /// Sets whether the id of a closed workflow may be used again.
    pub fn id_reuse_policy(mut self, policy: WorkflowIdReusePolicy) -> Self {
        self.options.id_reuse_policy = policy;
        self
    }

    /// Runs the child again and again at these times: five fields of cron, or `@every 1h`.
    pub fn cron_schedule(mut self, cron_schedule: impl Into<String>) -> Self {
        self.options.cron_schedule = cron_schedule.into();
        self
    }

    /// Adds values that lists show.
    pub fn memo(mut self, memo: crate::client::Memo) -> Self {
        self.memo = Some(memo);
        self
    }

    /// Sets values by which list filters find the child.
    pub fn search_attributes(mut self, attributes: impl Into<SearchAttributes>) -> Self {
        self.options.search_attributes = Some(attributes.into());
        self
    }

    /// Sets the order of the child's tasks in the queue.
    pub fn priority(mut self, priority: impl Into<Priority>) -> Self {
        self.options.priority = Some(priority.into());
        self
    }

    /// Chooses the version of the workers that run the child, instead of inheriting the parent's.
    pub fn versioning_override(mut self, versioning_override: VersioningOverride) -> Self {
        self.versioning_override = Some(versioning_override);
        self
    }

    /// Adds one line about the child, for people.
    pub fn summary(mut self, summary: impl Into<String>) -> Self {
        self.options.summary = Some(summary.into());
        self
    }

    /// Starts the child and waits until it runs.
    ///
    /// # Errors
    /// When a workflow with its id runs already, or the scope is cancelled.
    pub async fn start(mut self) -> Result<ChildHandle<W, O>> {
        self.begin();
        let (workflow_id, started, ended) = self.begun.take().expect("it has just begun");
        let id = ended.id();
        started.await?;
        let context = Context::current();
        let run_id = id
            .and_then(|id| {
                let state = context.state.borrow();
                match state.operations.get(&id).map(|found| &found.kind) {
                    Some(Kind::Child(child)) => child.run_id.clone(),
                    _ => None,
                }
            })
            .unwrap_or_default();
        Ok(ChildHandle {
            workflow_id,
            run_id,
            ended,
            output: PhantomData,
        })
    }

    fn begin(&mut self) {
        let Some(input) = self.input.take() else {
            return;
        };
        let context = Context::current();
        let workflow_id = match &self.options.workflow_id {
            Some(workflow_id) => workflow_id.clone(),
            None => uuid4().to_string(),
        };
        let written = input.to_payloads(&context.converter).and_then(|payloads| {
            let memo = self.memo.take();
            let memo = memo
                .map(|memo| memo.to_wire(&context.converter))
                .transpose()?;
            let fields = memo.flatten().unwrap_or_default().fields;
            self.options.memo.extend(fields);
            Ok(payloads)
        });
        let payloads = match written {
            Ok(payloads) => payloads,
            Err(error) => {
                let failure = crate::Failure::from(error);
                let started = OperationFuture::new(context.clone(), Err(failure.clone()));
                let ended = OperationFuture::new(context, Err(failure));
                self.begun = Some((workflow_id, started, ended));
                return;
            }
        };
        let namespace = context.state.borrow().info.namespace.clone();
        let kind = Kind::Child(Child {
            namespace,
            workflow_id: workflow_id.clone(),
            workflow_type: self.workflow_type.clone(),
            initiated_event_id: 0,
            started_event_id: 0,
            run_id: None,
            cancellation: self.options.cancellation_type,
            start: 0,
        });
        let begun = context.begin_at(kind, self.place);
        let started = match &begun {
            Ok(id) => self.issue_start(&context, *id, &workflow_id, payloads),
            Err(failure) => Err(failure.clone()),
        };
        let started = OperationFuture::new(context.clone(), started);
        let ended = OperationFuture::new(context, begun);
        self.begun = Some((workflow_id, started, ended));
    }

    #[allow(deprecated, reason = "the fields are what the server reads")]
    fn issue_start(
        &self,
        context: &Context,
        child: OperationId,
        workflow_id: &str,
        payloads: Vec<Payload>,
    ) -> Result<OperationId> {
        let start = context.begin_at(Kind::ChildStart { child }, self.place)?;
        if let Some(operation) = context.state.borrow_mut().operations.get_mut(&child)
            && let Kind::Child(child) = &mut operation.kind
        {
            child.start = start;
        }
        let options = &self.options;
        let (namespace, queue) = {
            let state = context.state.borrow();
            (state.info.namespace.clone(), state.info.task_queue.clone())
        };
        let memo = (!options.memo.is_empty()).then(|| Memo {
            fields: options.memo.clone(),
        });
        let attributes = StartChildWorkflowExecutionCommandAttributes {
            namespace,
            workflow_id: workflow_id.to_string(),
            workflow_type: Some(WorkflowType {
                name: self.workflow_type.clone(),
            }),
            inherit_build_id: options.task_queue.is_none(),
            task_queue: Some(TaskQueue {
                name: options.task_queue.clone().unwrap_or(queue),
                ..Default::default()
            }),
            input: non_empty_payloads(payloads),
            workflow_execution_timeout: options.execution_timeout.map(to_wire),
            workflow_run_timeout: options.run_timeout.map(to_wire),
            workflow_task_timeout: options.task_timeout.map(to_wire),
            parent_close_policy: options.parent_close_policy as i32,
            workflow_id_reuse_policy: options.id_reuse_policy as i32,
            retry_policy: options.retry_policy.clone(),
            cron_schedule: options.cron_schedule.clone(),
            memo,
            search_attributes: options.search_attributes.clone(),
            priority: options.priority.clone(),
            versioning_override: self
                .versioning_override
                .as_ref()
                .map(VersioningOverride::to_wire),
            ..Default::default()
        };
        let summary = options.summary.as_ref();
        let summary = summary.and_then(|text| context.converter.to_payload(text).ok());
        let attributes = Attributes::StartChildWorkflowExecutionCommandAttributes(attributes);
        context.issue_with(Some(child), attributes, summary);
        Ok(start)
    }
}

impl<W, I: Arguments + Unpin, O: Value> Future for ChildCall<W, I, O> {
    type Output = Result<O>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut task::Context<'_>) -> Poll<Result<O>> {
        self.begin();
        let Some((_, started, ended)) = &mut self.begun else {
            return Poll::Pending;
        };
        // The result of the start is not needed: if the child does not start, `ended` returns the same
        // failure.
        started.detach();
        Pin::new(ended).poll(cx).map(|result| decode(result?))
    }
}

/// A running child workflow. Awaiting it returns the child's result. Dropping it cancels the child, unless
/// [`ChildHandle::detach`] was called.
#[derive(Debug)]
pub struct ChildHandle<W, O> {
    workflow_id: String,
    run_id: String,
    ended: OperationFuture,
    output: PhantomData<fn() -> (W, O)>,
}

impl<W, O: Value> ChildHandle<W, O> {
    /// Returns the child's workflow id.
    pub fn workflow_id(&self) -> &str {
        &self.workflow_id
    }

    /// Returns the id of the child's first run.
    pub fn run_id(&self) -> &str {
        &self.run_id
    }

    /// Asks the child to cancel. The handle can still be awaited.
    pub fn cancel(&self) {
        self.ended.cancel();
    }

    /// Sends a signal to the child.
    ///
    /// # Errors
    /// When the child does not run any more.
    pub async fn signal<I: Arguments>(&self, signal: Signal<W, I>, input: I) -> Result<()> {
        let target = Target {
            workflow_id: self.workflow_id.clone(),
            run_id: String::new(),
            child_workflow_only: true,
        };
        send_signal(target, signal.name(), input).await
    }

    /// Lets the child run on by itself, without cancelling it.
    #[doc(alias = "abandon")]
    pub fn detach(mut self) {
        self.ended.detach();
    }
}

impl<W, O: Value> Future for ChildHandle<W, O> {
    type Output = Result<O>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut task::Context<'_>) -> Poll<Result<O>> {
        Pin::new(&mut self.ended)
            .poll(cx)
            .map(|result| decode(result?))
    }
}

/// Another workflow of the namespace, to signal or cancel.
#[derive(Debug, Clone)]
pub struct ExternalWorkflow<W> {
    workflow_id: String,
    run_id: String,
    workflow: PhantomData<fn() -> W>,
}

/// Returns a handle of another workflow of the namespace. Calls go to its current run.
#[doc(alias = "external_workflow")]
#[doc(alias = "get_external_workflow_handle")]
pub fn external<W>(workflow_id: impl Into<String>) -> ExternalWorkflow<W> {
    ExternalWorkflow {
        workflow_id: workflow_id.into(),
        run_id: String::new(),
        workflow: PhantomData,
    }
}

struct Target {
    workflow_id: String,
    run_id: String,
    child_workflow_only: bool,
}

#[allow(deprecated, reason = "the field `namespace` is what the server reads")]
async fn send_signal<I: Arguments>(target: Target, signal_name: &str, input: I) -> Result<()> {
    let context = Context::current();
    let payloads = input.to_payloads(&context.converter)?;
    let id = context.begin(Kind::SignalExternal)?;
    let namespace = context.state.borrow().info.namespace.clone();
    let attributes = SignalExternalWorkflowExecutionCommandAttributes {
        namespace,
        execution: Some(WorkflowExecution {
            workflow_id: target.workflow_id,
            run_id: target.run_id,
        }),
        signal_name: signal_name.to_string(),
        input: non_empty_payloads(payloads),
        child_workflow_only: target.child_workflow_only,
        ..Default::default()
    };
    let attributes = Attributes::SignalExternalWorkflowExecutionCommandAttributes(attributes);
    context.issue(Some(id), attributes);
    OperationFuture::new(context, Ok(id)).await.map(drop)
}

impl<W> ExternalWorkflow<W> {
    /// Sends calls to this run only.
    pub fn run_id(mut self, run_id: impl Into<String>) -> Self {
        self.run_id = run_id.into();
        self
    }

    /// Sends a signal to the workflow.
    ///
    /// # Errors
    /// When the workflow does not run.
    pub async fn signal<I: Arguments>(&self, signal: Signal<W, I>, input: I) -> Result<()> {
        let target = Target {
            workflow_id: self.workflow_id.clone(),
            run_id: self.run_id.clone(),
            child_workflow_only: false,
        };
        send_signal(target, signal.name(), input).await
    }

    /// Asks the workflow to cancel. Its history gets the reason, with this run's id, as from all SDKs
    /// with Temporal's core.
    ///
    /// # Errors
    /// When the workflow does not run.
    #[allow(deprecated, reason = "the field `namespace` is what the server reads")]
    pub async fn cancel(&self, reason: &str) -> Result<()> {
        let context = Context::current();
        let id = context.begin(Kind::CancelExternal)?;
        let (namespace, run_id) = {
            let state = context.state.borrow();
            (state.info.namespace.clone(), state.info.run_id.clone())
        };
        let attributes = RequestCancelExternalWorkflowExecutionCommandAttributes {
            namespace,
            workflow_id: self.workflow_id.clone(),
            run_id: self.run_id.clone(),
            reason: format!(
                "Cancel requested by workflow with run id {run_id} with reason: {reason}"
            ),
            ..Default::default()
        };
        context.issue(
            Some(id),
            Attributes::RequestCancelExternalWorkflowExecutionCommandAttributes(attributes),
        );
        OperationFuture::new(context, Ok(id)).await.map(drop)
    }
}
