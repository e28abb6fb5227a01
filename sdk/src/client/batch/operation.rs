//! The operations of batch jobs.

use crate::client::options::{Priority, VersioningOverride};
use crate::client::reset::ResetOptions;
use crate::converter::{Arguments, ConversionError, Converter, non_empty_payloads};
use crate::definition::Signal;
use crate::duration::to_wire;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use steadfast_proto::temporal::batch::v1 as batch;
use steadfast_proto::temporal::common::v1::Payload;
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionOptions;
use steadfast_proto::temporal::workflowservice::v1::start_batch_operation_request::Operation;

/// What a batch job does with each workflow.
#[derive(Debug, Clone)]
pub struct BatchOperation(Kind);

#[derive(Debug, Clone)]
enum Kind {
    Terminate,
    Cancel,
    Delete,
    Signal { signal: String, input: Input },
    Reset(ResetOptions),
    UpdateOptions(Box<WorkflowOptionsUpdate>),
    UnpauseActivities(UnpauseActivitiesOptions),
    ResetActivities(ResetActivitiesOptions),
}

/// The input of a signal whose type is erased until the converter of a client encodes it.
#[derive(Clone)]
struct Input(Arc<Encode>);

type Encode = dyn Fn(&Converter) -> Result<Vec<Payload>, ConversionError> + Send + Sync;

impl fmt::Debug for Input {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Input").finish_non_exhaustive()
    }
}

impl BatchOperation {
    /// Ends the workflows at once, without their code.
    pub fn terminate() -> Self {
        Self(Kind::Terminate)
    }

    /// Asks the workflows to cancel themselves.
    pub fn cancel() -> Self {
        Self(Kind::Cancel)
    }

    /// Deletes the workflows with their histories, also running ones.
    pub fn delete() -> Self {
        Self(Kind::Delete)
    }

    /// Sends each workflow a signal: `BatchOperation::signal(Order::APPROVE, "me".to_owned())`.
    pub fn signal<W, I: Arguments + Send + Sync>(signal: Signal<W, I>, input: I) -> Self {
        Self(Kind::Signal {
            signal: signal.name().to_string(),
            input: Input(Arc::new(move |converter| input.to_payloads(converter))),
        })
    }

    /// Resets the workflows: `BatchOperation::reset(ResetTarget::LastWorkflowTask)`.
    pub fn reset(options: impl Into<ResetOptions>) -> Self {
        Self(Kind::Reset(options.into()))
    }

    /// Changes the options of running workflows.
    pub fn update_options(update: WorkflowOptionsUpdate) -> Self {
        Self(Kind::UpdateOptions(Box::new(update)))
    }

    /// Unpauses activities of running workflows.
    pub fn unpause_activities(options: UnpauseActivitiesOptions) -> Self {
        Self(Kind::UnpauseActivities(options))
    }

    /// Resets activities of running workflows: they begin again with attempt 1.
    pub fn reset_activities(options: ResetActivitiesOptions) -> Self {
        Self(Kind::ResetActivities(options))
    }

    pub(super) fn to_wire(
        &self,
        identity: &str,
        converter: &Converter,
    ) -> Result<Operation, ConversionError> {
        let identity = identity.to_string();
        Ok(match &self.0 {
            Kind::Terminate => Operation::TerminationOperation(batch::BatchOperationTermination {
                identity,
                ..Default::default()
            }),
            Kind::Cancel => {
                Operation::CancellationOperation(batch::BatchOperationCancellation { identity })
            }
            Kind::Delete => {
                Operation::DeletionOperation(batch::BatchOperationDeletion { identity })
            }
            Kind::Signal { signal, input } => {
                Operation::SignalOperation(batch::BatchOperationSignal {
                    signal: signal.clone(),
                    input: non_empty_payloads((input.0)(converter)?),
                    identity,
                    ..Default::default()
                })
            }
            Kind::Reset(options) => Operation::ResetOperation(batch::BatchOperationReset {
                identity,
                options: Some(options.to_wire()),
                ..Default::default()
            }),
            Kind::UpdateOptions(update) => {
                Operation::UpdateWorkflowOptionsOperation(update.to_wire(identity))
            }
            Kind::UnpauseActivities(options) => {
                Operation::UnpauseActivitiesOperation(options.to_wire(identity))
            }
            Kind::ResetActivities(options) => {
                Operation::ResetActivitiesOperation(options.to_wire(identity))
            }
        })
    }
}

/// New options of running workflows. Options that it does not name stay as they are.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct WorkflowOptionsUpdate {
    options: WorkflowExecutionOptions,
    paths: Vec<String>,
}

impl WorkflowOptionsUpdate {
    /// Creates an update that changes nothing.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the version of the worker's code that the workflows run on. `None` removes an earlier override.
    pub fn versioning_override(mut self, chosen: Option<VersioningOverride>) -> Self {
        self.options.versioning_override = chosen.as_ref().map(VersioningOverride::to_wire);
        self.change("versioning_override")
    }

    /// Sets the order of the workflows' tasks in the queue.
    pub fn priority(mut self, priority: Priority) -> Self {
        self.options.priority = Some(priority.to_wire());
        self.change("priority")
    }

    fn change(mut self, path: &str) -> Self {
        self.paths.push(path.to_string());
        self
    }

    fn to_wire(&self, identity: String) -> batch::BatchOperationUpdateWorkflowExecutionOptions {
        batch::BatchOperationUpdateWorkflowExecutionOptions {
            identity,
            workflow_execution_options: Some(self.options.clone()),
            update_mask: Some(prost_types::FieldMask {
                paths: self.paths.clone(),
            }),
        }
    }
}

/// Options for unpausing activities.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct UnpauseActivitiesOptions {
    /// The type of the activities; by default all types.
    pub activity_type: Option<String>,
    /// Whether the activities begin again with attempt 1.
    pub reset_attempts: bool,
    /// Whether the details of their last heartbeats are deleted.
    pub reset_heartbeat: bool,
    /// Delays each activity by a random time up to this one.
    pub jitter: Duration,
}

impl UnpauseActivitiesOptions {
    fn to_wire(&self, identity: String) -> batch::BatchOperationUnpauseActivities {
        use batch::batch_operation_unpause_activities::Activity;
        let activity_type = self.activity_type.clone();
        batch::BatchOperationUnpauseActivities {
            identity,
            reset_attempts: self.reset_attempts,
            reset_heartbeat: self.reset_heartbeat,
            jitter: Some(to_wire(self.jitter)),
            activity: Some(activity_type.map_or(Activity::MatchAll(true), Activity::Type)),
        }
    }
}

/// Options for resetting activities.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ResetActivitiesOptions {
    /// The type of the activities; by default all types.
    pub activity_type: Option<String>,
    /// Whether paused activities stay paused.
    pub keep_paused: bool,
    /// Whether the details of their last heartbeats are deleted.
    pub reset_heartbeat: bool,
    /// Whether the activities get back the options that the workflow gave them.
    pub restore_original_options: bool,
    /// Delays each activity by a random time up to this one.
    pub jitter: Duration,
}

impl ResetActivitiesOptions {
    fn to_wire(&self, identity: String) -> batch::BatchOperationResetActivities {
        use batch::batch_operation_reset_activities::Activity;
        let activity_type = self.activity_type.clone();
        batch::BatchOperationResetActivities {
            identity,
            // That is what a reset is for.
            reset_attempts: true,
            reset_heartbeat: self.reset_heartbeat,
            keep_paused: self.keep_paused,
            jitter: Some(to_wire(self.jitter)),
            restore_original_options: self.restore_original_options,
            activity: Some(activity_type.map_or(Activity::MatchAll(true), Activity::Type)),
        }
    }
}
