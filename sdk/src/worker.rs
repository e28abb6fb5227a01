//! The worker: polls the server for tasks, runs workflows and activities, and returns their results.

mod activity;
mod interceptor;
mod local_activity;
mod locals;
mod meter;
mod nexus;
mod options;
mod poller;
mod registry;
mod report;
mod slots;
mod stand;
mod tuner;
mod turns;
mod versioning;
mod workflow_task;
mod workflow_thread;

pub use activity::{ActivityContext, ActivityInfo, CancelReason};
pub use interceptor::{ActivityResult, NextActivity, WorkerInterceptor};
pub use options::{DeploymentVersion, WorkerOptions};
pub use poller::PollerBehavior;
pub use registry::{Activities, ActivityFn, ActivityRegistry};
#[doc(hidden)]
pub use stand::{AnswerGate, TaskAnswer, Verdict, WorkerStand};
pub use tuner::{ResourceBasedSlotOptions, ResourceBasedTuner};
pub use versioning::VersioningBehavior;
pub(crate) use workflow_thread::is_debugged;

use crate::client::{Client, EagerSlot, EagerWorker};
use crate::converter::{Arguments, Value};
use crate::definition::Activity;
use crate::failure::{Failure, Result};
use crate::workflow::definition::{AnyWorkflow, Registered, WorkflowImpl};
use crate::workflow::interceptor::{WorkflowInterceptor, WorkflowInterceptors};
use futures::future::BoxFuture;
use interceptor::Interceptors;
use locals::Locals;
use meter::{Kind, Meter};
use nexus::{Nexus, Services};
use poller::Outage;
use registry::AnyActivity;
use report::Reported;
use slots::{Slot, Slots};
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};
use steadfast_proto::temporal::command::v1::Command;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio_util::sync::CancellationToken;
use tuner::Resources;
use turns::Turns;
use versioning::Versioning;
use workflow_thread::WorkflowThreads;

/// A worker cannot start, or had to stop.
#[derive(Debug, thiserror::Error)]
pub enum WorkerError {
    /// The worker has no workflows, activities or Nexus operations.
    #[error("the worker has neither workflows nor activities")]
    Empty,
    /// Two workflows, two activities or two Nexus operations have the same name.
    #[error(
        "`{0}` is registered twice: give one of the two another name, as in `#[activity(name = \"…\")]`"
    )]
    Twice(String),
    /// An option is invalid or has no effect.
    #[error("{0}")]
    Option(String),
    /// The server refuses the worker for good.
    #[error("the server refuses this worker: {0}")]
    Refused(#[source] tonic::Status),
    /// Workflow code blocks too many threads.
    #[error("workflow code is stuck on too many threads: end this process and look at the code")]
    Stuck,
    /// [`ShutdownHandle::kill`] was called.
    #[error("the worker was killed")]
    Killed,
}

/// Builds a worker.
#[derive(Debug)]
pub struct WorkerBuilder {
    client: Client,
    task_queue: String,
    options: WorkerOptions,
    tuner: Option<ResourceBasedTuner>,
    build_id: Option<String>,
    versioning: Versioning,
    services: Services,
    workflows: BTreeMap<String, Arc<dyn AnyWorkflow>>,
    activities: ActivityRegistry,
    interceptors: Interceptors,
    workflow_interceptors: WorkflowInterceptors,
    twice: Option<String>,
    finds_deadlocks: bool,
}

impl WorkerBuilder {
    /// Sets limits, polls and the version of your code.
    pub fn options(mut self, options: WorkerOptions) -> Self {
        self.options = options;
        self
    }

    /// Takes as many tasks at once as the machine has memory and CPU for. Then the options
    /// `max_concurrent_workflow_tasks`, `max_concurrent_activities` and `max_concurrent_local_activities` have
    /// no effect.
    pub fn tuner(mut self, tuner: ResourceBasedTuner) -> Self {
        self.tuner = Some(tuner);
        self
    }

    /// Sets the build id that the worker reports, such as a commit. By default it identifies this program's
    /// file, so that each build has another one. [`ResetTarget::BuildId`](crate::client::ResetTarget::BuildId)
    /// finds the workflows of a build by it.
    pub fn build_id(mut self, build_id: impl Into<String>) -> Self {
        self.build_id = Some(build_id.into());
        self
    }

    /// Adds a workflow type.
    pub fn workflow<W: WorkflowImpl>(mut self) -> Self {
        let workflow = Arc::new(Registered::<W>::default());
        let before = self.workflows.insert(W::NAME.to_string(), workflow);
        if before.is_some() {
            self.twice = Some(W::NAME.to_string());
        }
        self
    }

    /// Adds all activities of a type with `#[activities]`.
    pub fn activities<A: Activities>(mut self, state: A) -> Self {
        Arc::new(state).register(&mut self.activities);
        self
    }

    /// Adds an activity without state, by its constant and its function: `.activity(CHARGE, charge)`.
    pub fn activity<I, O, Form>(
        mut self,
        activity: Activity<I, O>,
        code: impl ActivityFn<I, O, Form>,
    ) -> Self
    where
        I: Arguments + Send,
        O: Value + Send,
    {
        self.activities.add(activity, code);
        self
    }

    /// Runs this code in place of an activity: for `steadfast-testing`.
    #[doc(hidden)]
    pub fn activity_instead<I, O, Form>(
        mut self,
        activity: Activity<I, O>,
        code: impl ActivityFn<I, O, Form>,
    ) -> Self
    where
        I: Arguments + Send,
        O: Value + Send,
    {
        self.activities.add_instead(activity, code);
        self
    }

    /// Adds an interceptor of tasks. The first one added is outermost.
    pub fn interceptor(mut self, interceptor: impl WorkerInterceptor) -> Self {
        self.interceptors.push(interceptor);
        self
    }

    /// Adds an interceptor of workflow code. The first one added is outermost.
    pub fn workflow_interceptor(mut self, interceptor: impl WorkflowInterceptor) -> Self {
        self.workflow_interceptors.push(interceptor);
        self
    }

    /// Fails a workflow task whose code runs for a second without waiting for anything. That is the default,
    /// unless `TEMPORAL_DEBUG` is set; switch it off for a debugger or a very busy machine.
    #[doc(alias = "debug_mode")]
    pub fn deadlock_detection(mut self, finds_deadlocks: bool) -> Self {
        self.finds_deadlocks = finds_deadlocks;
        self
    }

    /// Makes the worker. [`Worker::run`] starts it.
    ///
    /// # Errors
    /// [`WorkerError`] when there is nothing to run, two types have the same name, or an option is invalid.
    pub fn build(mut self) -> Result<Worker, WorkerError> {
        if self.workflows.is_empty() && self.activities.is_empty() && self.services.is_empty() {
            return Err(WorkerError::Empty);
        }
        if let Some(name) = self.twice.or_else(|| self.activities.twice().cloned()) {
            return Err(WorkerError::Twice(name));
        }
        let mut options = self.options;
        let tuner = self.tuner.as_ref();
        if let Some(tuner) = tuner {
            tuner.check()?;
            tuner.limit(&mut options);
        }
        options.check()?;
        let build_id = self.versioning.settle(&mut options, self.build_id)?;
        let nexus = Nexus::new(self.services)?;
        let resources = tuner.map(|tuner| Arc::new(Resources::new(tuner)));
        let [workflow_slots, activity_slots, local_slots] =
            slots::of_worker(&options, tuner.zip(resources.as_ref()));
        let identity = self.client.raw().identity();
        // The sticky queue needs its own poll, and each poll holds a slot. So a single slot is not enough.
        let sticky = (options.max_cached_workflows > 0
            && options.max_concurrent_workflow_tasks > 1)
            .then(|| format!("{identity}-{}", uuid::Uuid::new_v4()));
        let threads = WorkflowThreads::start(
            options.workflow_threads,
            options.max_cached_workflows,
            self.finds_deadlocks,
        );
        let has = [!self.workflows.is_empty(), !self.activities.is_empty()];
        let [workflows, activities] = poller::lines(
            &options,
            sticky.is_some(),
            has[0].then_some(&workflow_slots),
            has[1].then_some(&activity_slots),
        );
        let inner = Inner {
            meter: Meter::new(self.client.raw().namespace(), &self.task_queue),
            stand: WorkerStand::new(identity, workflows, activities, nexus.lines()),
            gate: OnceLock::new(),
            outage: Outage::default(),
            reported: Arc::default(),
            client: self.client,
            task_queue: self.task_queue,
            workflows: self.workflows,
            activities: self.activities,
            interceptors: self.interceptors,
            workflow_interceptors: self.workflow_interceptors,
            threads,
            sticky,
            activity_slots,
            workflow_slots,
            local_slots,
            resources,
            build_id,
            versioning: self.versioning,
            nexus,
            locals: Locals::default(),
            turns: Turns::default(),
            options,
            shutdown: CancellationToken::new(),
            killed: CancellationToken::new(),
            tasks: tokio_util::task::TaskTracker::new(),
        };
        Ok(Worker {
            inner: Arc::new(inner),
        })
    }
}

/// A worker of one task queue.
#[derive(Debug)]
pub struct Worker {
    inner: Arc<Inner>,
}

/// Stops a worker. Clones stop the same worker.
#[derive(Debug, Clone)]
pub struct ShutdownHandle {
    shutdown: CancellationToken,
    killed: CancellationToken,
}

impl ShutdownHandle {
    /// Stops taking tasks. The worker ends when its running tasks have ended.
    pub fn shutdown(&self) {
        self.shutdown.cancel();
    }

    /// Ends the worker at once, as if its process were killed. Running tasks are dropped, and the server gets
    /// no answers.
    pub fn kill(&self) {
        self.killed.cancel();
    }
}

impl Worker {
    /// Returns a builder of a worker for one task queue.
    pub fn builder(client: &Client, task_queue: impl Into<String>) -> WorkerBuilder {
        WorkerBuilder {
            client: client.clone(),
            task_queue: task_queue.into(),
            options: WorkerOptions::default(),
            tuner: None,
            build_id: None,
            versioning: Versioning::default(),
            services: Services::default(),
            workflows: BTreeMap::new(),
            activities: ActivityRegistry::default(),
            interceptors: Interceptors::default(),
            workflow_interceptors: WorkflowInterceptors::default(),
            twice: None,
            finds_deadlocks: !is_debugged(),
        }
    }

    /// Returns a handle that stops the worker.
    pub fn shutdown_handle(&self) -> ShutdownHandle {
        ShutdownHandle {
            shutdown: self.inner.shutdown.clone(),
            killed: self.inner.killed.clone(),
        }
    }

    /// Reports what the worker is doing: for `steadfast-testing`.
    #[doc(hidden)]
    pub fn stand(&self) -> WorkerStand {
        self.inner.stand.clone()
    }

    /// Lets a gate drop answers before they are sent: for `steadfast-testing`. Only the first gate counts;
    /// returns whether it was this one.
    #[doc(hidden)]
    pub fn judge_answers(&self, gate: Arc<dyn AnswerGate>) -> bool {
        self.inner.gate.set(gate).is_ok()
    }

    /// Runs the worker until [`ShutdownHandle::shutdown`] is called and the running tasks have ended. It
    /// retries while no node answers.
    ///
    /// # Errors
    /// When the server refuses the worker, workflow code blocks too many threads, or the worker was killed.
    pub fn run(self) -> BoxFuture<'static, Result<(), WorkerError>> {
        // Boxed instead of `async`, so that this future is compiled with this crate, not again in each
        // program.
        Box::pin(self.run_to_end())
    }

    async fn run_to_end(self) -> Result<(), WorkerError> {
        let inner: Weak<Inner> = Arc::downgrade(&self.inner);
        self.inner.client.eager_workers().add(inner);
        let (killed, threads) = (self.inner.killed.clone(), self.inner.threads.clone());
        let ended = killed
            .run_until_cancelled(Box::pin(poller::run(self.inner)))
            .await;
        ended.unwrap_or_else(|| {
            threads.close();
            Err(WorkerError::Killed)
        })
    }
}

/// The state that all parts of a worker share.
#[derive(Debug)]
pub(crate) struct Inner {
    pub(crate) client: Client,
    pub(crate) meter: Meter,
    pub(crate) task_queue: String,
    pub(crate) workflows: BTreeMap<String, Arc<dyn AnyWorkflow>>,
    pub(crate) activities: ActivityRegistry,
    pub(crate) interceptors: Interceptors,
    pub(crate) workflow_interceptors: WorkflowInterceptors,
    pub(crate) threads: Arc<WorkflowThreads>,
    /// The name of this worker's sticky queue; `None` when the worker caches no runs.
    pub(crate) sticky: Option<String>,
    pub(crate) activity_slots: Slots,
    pub(crate) workflow_slots: Slots,
    pub(crate) local_slots: Slots,
    /// The memory and CPU of the machine, if they limit the slots.
    pub(crate) resources: Option<Arc<Resources>>,
    /// Identifies the program; empty if its file cannot be read.
    pub(crate) build_id: String,
    pub(crate) versioning: Versioning,
    pub(crate) nexus: Nexus,
    pub(crate) locals: Locals,
    pub(crate) turns: Turns,
    pub(crate) stand: WorkerStand,
    gate: OnceLock<Arc<dyn AnswerGate>>,
    pub(crate) outage: Outage,
    pub(crate) reported: Arc<Reported>,
    pub(crate) options: WorkerOptions,
    pub(crate) shutdown: CancellationToken,
    pub(crate) killed: CancellationToken,
    pub(crate) tasks: tokio_util::task::TaskTracker,
}

impl EagerWorker for Inner {
    fn serves(&self, task_queue: &str) -> bool {
        task_queue == self.task_queue
    }

    fn reserve(self: Arc<Self>, task_queue: &str) -> Option<EagerSlot> {
        let serves = self.serves(task_queue) && !self.workflows.is_empty();
        if !serves || self.shutdown.is_cancelled() || self.options.deployment.is_some() {
            return None;
        }
        let slot = self.workflow_slots.try_take(Kind::Workflow)?;
        Some(Box::new(move |task| self.run_workflow_task(task, slot)))
    }
}

impl Inner {
    /// Returns the code of an activity, wrapped in the interceptors. Fails when the activity is not
    /// registered.
    pub(crate) fn activity(&self, name: &str) -> Result<AnyActivity> {
        let code = self.activities.get(name);
        let around = code.map(|code| self.interceptors.around(code));
        around.ok_or_else(|| {
            let known = self.activities.names().join(", ");
            let message = format!(
                "activity type `{name}` is not registered with this worker; known: {known}"
            );
            Failure::application("NotFoundError", message)
        })
    }

    /// Returns whether a task queue is the one that this worker polls.
    pub(crate) fn is_own_queue(&self, queue: Option<&TaskQueue>) -> bool {
        queue.is_some_and(|queue| queue.name == self.task_queue)
    }

    /// Reserves slots for eager activities, which the server returns with its response to a workflow task.
    pub(crate) fn eager_slots(&self, commands: &[Command]) -> Vec<Slot> {
        let limited = self.options.max_worker_activities_per_second.is_some()
            || self.options.max_task_queue_activities_per_second.is_some();
        let mut slots = Vec::new();
        if !self.options.eager_activities || self.activities.is_empty() || limited {
            return slots;
        }
        for command in commands {
            if let Some(Attributes::ScheduleActivityTaskCommandAttributes(found)) =
                &command.attributes
                && found.request_eager_execution
                && self.is_own_queue(found.task_queue.as_ref())
                && slots.len() < EAGER_MAX
                && let Some(slot) = self.activity_slots.try_take(Kind::Activity)
            {
                slots.push(slot);
            }
        }
        slots
    }

    /// Runs the eager activities of a response, and frees the slots that are left over.
    pub(crate) fn take_eager(
        self: &Arc<Self>,
        mut slots: Vec<Slot>,
        tasks: Vec<wire::PollActivityTaskQueueResponse>,
    ) {
        for task in tasks {
            self.run_activity(task, slots.pop());
        }
    }

    /// Starts a workflow task in the background. The slot is free again when the task has ended.
    pub(crate) fn run_workflow_task(
        self: &Arc<Self>,
        task: wire::PollWorkflowTaskQueueResponse,
        slot: Slot,
    ) {
        let in_hand = self.stand.count_workflow_task();
        self.reported.workflow_tasks.processed();
        let killed = self.killed.clone();
        let performed = Box::pin(workflow_task::perform(Arc::clone(self), task));
        self.tasks.spawn(async move {
            killed.run_until_cancelled(performed).await;
            // Free the slot before the task stops counting as running.
            drop(slot);
            drop(in_hand);
        });
    }

    /// Starts an activity in the background. The slot is free again when the activity has ended.
    pub(crate) fn run_activity(
        self: &Arc<Self>,
        task: wire::PollActivityTaskQueueResponse,
        slot: Option<Slot>,
    ) {
        self.reported.activities.processed();
        let inner = Arc::clone(self);
        let info = activity::info_of(&task);
        let code = self.activity(&info.activity_type);
        let context = ActivityContext::new(info, Some(self.client.clone()));
        self.stand.lock_running().push(context.clone());
        self.tasks.spawn(async move {
            let performed = Box::pin(activity::perform(&inner, task, code, context.clone()));
            inner.killed.run_until_cancelled(performed).await;
            inner
                .stand
                .lock_running()
                .retain(|running| !running.is_same(&context));
            drop(slot);
        });
    }

    /// Returns whether to send an answer. Only tests drop answers, with [`Worker::judge_answers`].
    pub(crate) async fn may_answer(&self, answer: TaskAnswer<'_>) -> bool {
        match self.gate.get() {
            Some(gate) => gate.judge(answer).await == Verdict::Sent,
            None => true,
        }
    }

    /// Cancels all running activities and Nexus handlers, because the worker shuts down.
    pub(crate) fn cancel_running(&self) {
        self.nexus.aborted.cancel();
        for context in self.stand.lock_running().iter() {
            context.cancel(CancelReason::WorkerShutdown);
        }
    }
}

/// Limits the eager activities per workflow task; the same limit as in Temporal's SDKs.
const EAGER_MAX: usize = 3;
