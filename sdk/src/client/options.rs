//! Options for starting workflows.

use crate::client::error::CallError;
use crate::converter::{ConversionError, Converter, Value};
use crate::duration::to_wire;
use crate::retry_policy::RetryPolicy;
use crate::search_attributes::SearchAttributes;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use steadfast_proto::temporal::common::v1 as common;
use steadfast_proto::temporal::deployment::v1::WorkerDeploymentVersion;
use steadfast_proto::temporal::enums::v1::{
    TaskQueueKind, WorkflowIdConflictPolicy, WorkflowIdReusePolicy,
};
use steadfast_proto::temporal::sdk::v1::UserMetadata;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflow::v1 as workflow;
use steadfast_proto::temporal::workflow::v1::versioning_override::{
    Override, PinnedOverride, PinnedOverrideBehavior,
};

/// A value whose type is erased until the converter of a client encodes it.
type UnencodedValue =
    Arc<dyn Fn(&Converter) -> Result<common::Payload, ConversionError> + Send + Sync>;

/// Named values that are stored with a workflow or a schedule. Lists show them.
#[derive(Clone, Default)]
pub struct Memo(BTreeMap<String, UnencodedValue>);

impl Memo {
    /// Makes an empty memo.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a value.
    pub fn with<T: Value + Send + Sync>(mut self, name: &str, value: T) -> Self {
        let unencoded = Arc::new(move |converter: &Converter| converter.to_payload(&value));
        self.0.insert(name.to_string(), unencoded);
        self
    }

    pub(crate) fn to_wire(
        &self,
        converter: &Converter,
    ) -> Result<Option<common::Memo>, ConversionError> {
        let mut fields = BTreeMap::new();
        for (name, value) in &self.0 {
            fields.insert(name.clone(), value(converter)?);
        }
        Ok((!fields.is_empty()).then_some(common::Memo { fields }))
    }
}

impl fmt::Debug for Memo {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_set().entries(self.0.keys()).finish()
    }
}

/// The order of tasks in a queue.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Priority {
    /// Tasks of priority 1 are served first, those of 5 last; 0 means 3.
    pub priority_key: i32,
    /// Tasks of different keys, such as customers, take turns.
    pub fairness_key: String,
    /// The key's share of the turns; 0 means 1.
    pub fairness_weight: f32,
}

impl Priority {
    pub(crate) fn to_wire(&self) -> common::Priority {
        common::Priority {
            priority_key: self.priority_key,
            fairness_key: self.fairness_key.clone(),
            fairness_weight: self.fairness_weight,
        }
    }
}

impl From<Priority> for common::Priority {
    fn from(priority: Priority) -> Self {
        priority.to_wire()
    }
}

/// The version of the worker's code that runs the workflow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VersioningOverride {
    /// Always the current version of the deployment.
    AutoUpgrade,
    /// This version until the workflow ends.
    Pinned {
        /// The name of the deployment.
        deployment_name: String,
        /// The build id.
        build_id: String,
    },
}

impl VersioningOverride {
    pub(crate) fn to_wire(&self) -> workflow::VersioningOverride {
        let chosen = match self {
            VersioningOverride::AutoUpgrade => Override::AutoUpgrade(true),
            VersioningOverride::Pinned {
                deployment_name,
                build_id,
            } => Override::Pinned(PinnedOverride {
                behavior: PinnedOverrideBehavior::Pinned as i32,
                version: Some(WorkerDeploymentVersion {
                    deployment_name: deployment_name.clone(),
                    build_id: build_id.clone(),
                }),
            }),
        };
        workflow::VersioningOverride {
            r#override: Some(chosen),
            ..Default::default()
        }
    }
}

macro_rules! setters {
    ($($(#[$about:meta])* $name:ident: $type:ty;)+) => {
        $($(#[$about])*
        pub fn $name(mut self, $name: $type) -> Self {
            self.$name = Some($name);
            self
        })+
    };
}

/// Options of a new workflow: its id, its task queue and more.
///
/// ```
/// # use steadfast_sdk::StartOptions;
/// let options = StartOptions::on("orders").id("order-7");
/// # assert_eq!(options.task_queue(), "orders");
/// ```
#[derive(Debug, Clone, Default)]
pub struct StartOptions {
    pub(crate) workflow_id: String,
    task_queue: String,
    execution_timeout: Option<Duration>,
    run_timeout: Option<Duration>,
    task_timeout: Option<Duration>,
    pub(super) id_reuse_policy: Option<WorkflowIdReusePolicy>,
    pub(super) id_conflict_policy: Option<WorkflowIdConflictPolicy>,
    retry_policy: Option<RetryPolicy>,
    cron_schedule: Option<String>,
    memo: Option<Memo>,
    search_attributes: Option<SearchAttributes>,
    pub(super) start_delay: Option<Duration>,
    static_summary: Option<String>,
    static_details: Option<String>,
    priority: Option<Priority>,
    versioning_override: Option<VersioningOverride>,
    pub(super) eager_start: bool,
}

impl StartOptions {
    /// Starts the workflow for workers of this task queue, with a random id unless [`StartOptions::id`]
    /// sets one.
    pub fn on(task_queue: impl Into<String>) -> Self {
        Self::new(uuid::Uuid::new_v4().to_string(), task_queue)
    }

    /// Sets the workflow id.
    pub fn id(mut self, workflow_id: impl Into<String>) -> Self {
        self.workflow_id = workflow_id.into();
        self
    }

    /// Makes options with this workflow id and task queue. [`StartOptions::on`] and [`StartOptions::id`] do
    /// the same without the risk of swapped arguments.
    pub fn new(workflow_id: impl Into<String>, task_queue: impl Into<String>) -> Self {
        Self {
            workflow_id: workflow_id.into(),
            task_queue: task_queue.into(),
            ..Self::default()
        }
    }

    setters! {
        /// Limits the workflow with all its runs; unlimited by default.
        execution_timeout: Duration;
        /// Limits one run; unlimited by default.
        run_timeout: Duration;
        /// Limits how long a worker may take for one workflow task; by default 10 s.
        task_timeout: Duration;
        /// Sets whether the id of a closed workflow may be used again; by default it may.
        id_reuse_policy: WorkflowIdReusePolicy;
        /// Sets what happens when a workflow with this id is running; by default the start fails.
        id_conflict_policy: WorkflowIdConflictPolicy;
        /// Sets the retries of a workflow that fails; by default there are none.
        retry_policy: RetryPolicy;
        /// Adds values that lists show.
        memo: Memo;
        /// Adds values by which list filters find the workflow.
        search_attributes: SearchAttributes;
        /// Delays the first workflow task.
        start_delay: Duration;
        /// Sets the order of the workflow's tasks in the queue.
        priority: Priority;
        /// Sets the version of the worker's code that the workflow runs on.
        versioning_override: VersioningOverride;
    }

    /// Runs the workflow again and again at these times: five fields of cron, or `@every 1h`, `@daily`.
    pub fn cron_schedule(mut self, cron_schedule: impl Into<String>) -> Self {
        self.cron_schedule = Some(cron_schedule.into());
        self
    }

    /// Adds one line of Markdown about this workflow, for people.
    pub fn static_summary(mut self, summary: impl Into<String>) -> Self {
        self.static_summary = Some(summary.into());
        self
    }

    /// Adds more Markdown about this workflow, for people.
    pub fn static_details(mut self, details: impl Into<String>) -> Self {
        self.static_details = Some(details.into());
        self
    }

    /// Asks for the first workflow task together with the answer to the start. It takes effect when a worker
    /// of this client serves the task queue in this program and has a free slot.
    pub fn request_eager_start(mut self, eager_start: bool) -> Self {
        self.eager_start = eager_start;
        self
    }

    /// Returns the task queue.
    pub fn task_queue(&self) -> &str {
        &self.task_queue
    }

    /// Returns the fields that starts, signals-with-start and schedules share.
    pub(super) fn to_wire(
        &self,
        converter: &Converter,
    ) -> Result<workflow::NewWorkflowExecutionInfo, CallError> {
        let memo = match &self.memo {
            Some(memo) => memo.to_wire(converter)?,
            None => None,
        };
        Ok(workflow::NewWorkflowExecutionInfo {
            workflow_id: self.workflow_id.clone(),
            workflow_type: None,
            task_queue: Some(TaskQueue {
                name: self.task_queue.clone(),
                kind: TaskQueueKind::Normal as i32,
                ..Default::default()
            }),
            input: None,
            workflow_execution_timeout: self.execution_timeout.map(to_wire),
            workflow_run_timeout: self.run_timeout.map(to_wire),
            workflow_task_timeout: self.task_timeout.map(to_wire),
            workflow_id_reuse_policy: self.id_reuse_policy.unwrap_or_default() as i32,
            retry_policy: self.retry_policy.as_ref().map(RetryPolicy::to_wire),
            cron_schedule: self.cron_schedule.clone().unwrap_or_default(),
            memo,
            search_attributes: self
                .search_attributes
                .as_ref()
                .and_then(SearchAttributes::to_wire),
            header: None,
            user_metadata: self.user_metadata(converter)?,
            versioning_override: self
                .versioning_override
                .as_ref()
                .map(VersioningOverride::to_wire),
            priority: self.priority.as_ref().map(Priority::to_wire),
        })
    }

    fn user_metadata(&self, converter: &Converter) -> Result<Option<UserMetadata>, CallError> {
        let payload = |text: &Option<String>| {
            let text = text.as_ref();
            text.map(|text| converter.to_payload(text)).transpose()
        };
        let summary = payload(&self.static_summary)?;
        let details = payload(&self.static_details)?;
        let some = summary.is_some() || details.is_some();
        Ok(some.then_some(UserMetadata { summary, details }))
    }
}
