//! The kinds of plain workers. Each has its own task queue.

use super::caller::Caller;
use super::limited::{self, LIMITED};
use super::queue;
use super::versions::{DEPLOYMENT, PINNED};
use crate::operation::VersionedDelivery;
use steadfast_proto::temporal::command::v1::Command;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::deployment::v1::WorkerDeploymentOptions;
use steadfast_proto::temporal::enums::v1::{VersioningBehavior, WorkerVersioningMode};
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WorkerKind {
    /// A worker of the main task queue.
    Main,
    /// A worker of the deployment, with its build id.
    Versioned(&'static str),
    /// A worker of [`limited`]. It asks for eager activities.
    Limited,
}

impl WorkerKind {
    pub(super) fn queue(self) -> Option<TaskQueue> {
        let mut queue = queue()?;
        match self {
            Self::Main => {}
            Self::Versioned(_) => queue.name = DEPLOYMENT.into(),
            Self::Limited => queue.name = LIMITED.into(),
        }
        Some(queue)
    }

    fn build_id(self) -> Option<&'static str> {
        match self {
            Self::Versioned(build_id) => Some(build_id),
            Self::Main | Self::Limited => None,
        }
    }

    /// Returns the name that histories show for the worker: its build id, if it has one.
    pub(super) fn identity(self) -> String {
        self.build_id().unwrap_or("worker").into()
    }

    pub(super) fn options(self) -> Option<WorkerDeploymentOptions> {
        Some(WorkerDeploymentOptions {
            deployment_name: DEPLOYMENT.into(),
            build_id: self.build_id()?.into(),
            worker_versioning_mode: WorkerVersioningMode::Versioned.into(),
        })
    }

    pub(super) fn behavior(self, workflow_id: &str) -> VersioningBehavior {
        match (self.build_id(), workflow_id.starts_with(PINNED)) {
            (None, _) => VersioningBehavior::Unspecified,
            (Some(_), true) => VersioningBehavior::Pinned,
            (Some(_), false) => VersioningBehavior::AutoUpgrade,
        }
    }

    /// Keeps the activities, children and next runs of a script with workers of this kind.
    pub(super) fn keep_on_queue(self, caller: &Caller, commands: &mut [Command]) {
        let is_limited = self == Self::Limited;
        for command in commands {
            let (queue, workflow_type) = match &mut command.attributes {
                Some(Attributes::ScheduleActivityTaskCommandAttributes(it)) => {
                    it.request_eager_execution = is_limited && caller.happens(0.4);
                    (&mut it.task_queue, None)
                }
                Some(Attributes::StartChildWorkflowExecutionCommandAttributes(it)) => {
                    (&mut it.task_queue, Some(&mut it.workflow_type))
                }
                Some(Attributes::ContinueAsNewWorkflowExecutionCommandAttributes(it)) => {
                    (&mut it.task_queue, Some(&mut it.workflow_type))
                }
                Some(_) | None => continue,
            };
            *queue = self.queue();
            if let Some(workflow_type) = workflow_type.filter(|_| is_limited) {
                *workflow_type = limited::workflow_type();
            }
        }
    }

    /// Records that a worker of a version got a task.
    pub(super) fn record(self, caller: &Caller, run_id: &str, started_event_id: Option<i64>) {
        if let Some(build_id) = self.build_id() {
            caller.journal().versioned.push(VersionedDelivery {
                run_id: run_id.into(),
                build_id: build_id.into(),
                started_event_id,
            });
        }
    }
}
