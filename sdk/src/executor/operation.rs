//! The operations that a workflow waits for: timers, activities, children, Nexus operations, messages to other
//! workflows.

use crate::executor::nexus::Nexus;
use crate::executor::scope::ScopeId;
use crate::failure::{Failure, Result};
use std::panic::Location;
use std::task::Waker;
use steadfast_proto::temporal::common::v1::Payload;

/// Numbers the operations and conditions of a run in the order in which the code created them.
pub(crate) type OperationId = u64;

/// An operation that the workflow code waits for.
#[derive(Debug)]
pub(crate) struct Operation {
    /// The scope whose cancellation also cancels this operation.
    pub(crate) scope: ScopeId,
    pub(crate) kind: Kind,
    /// Cancellation was requested.
    pub(crate) canceled: bool,
    /// The history contains the end of the operation, but the code has not seen it yet. Cancellation is no
    /// longer possible.
    pub(crate) ended: bool,
    /// The result. It stays here until the operation's future has taken it.
    pub(crate) resolution: Option<Result<Vec<Payload>>>,
    /// Wakes the future that waits for this operation.
    pub(crate) waker: Option<Waker>,
    /// The operation's future was dropped.
    pub(crate) abandoned: bool,
    /// The line of the workflow's code that waits.
    pub(crate) place: Option<&'static Location<'static>>,
}

/// The kinds of operations, with the facts that their cancellation needs.
#[derive(Debug)]
pub(crate) enum Kind {
    /// A timer.
    Timer {
        /// The id from the command.
        timer_id: String,
    },
    /// An activity.
    Activity {
        /// The id from the command.
        activity_id: String,
        /// The type from the command.
        activity_type: String,
        /// The event that scheduled the activity; 0 while unknown.
        scheduled_event_id: i64,
        /// What a cancellation waits for.
        cancellation: CancellationType,
    },
    /// A local activity.
    LocalActivity {
        /// The number in the activity's marker.
        seq: u32,
        /// The type in the activity's marker.
        activity_type: String,
        /// What a cancellation waits for.
        cancellation: CancellationType,
    },
    /// The end of a child workflow.
    Child(Child),
    /// The start of a child workflow.
    ChildStart {
        /// The operation for the end of the same child.
        child: OperationId,
    },
    /// A signal to another workflow.
    SignalExternal,
    /// A request to cancel another workflow.
    CancelExternal,
    /// The end of a Nexus operation.
    Nexus(Box<Nexus>),
    /// The start of a Nexus operation.
    NexusStart {
        /// The operation for the end of the same Nexus operation.
        end: OperationId,
    },
}

/// A child workflow.
#[derive(Debug, Clone)]
pub(crate) struct Child {
    pub(crate) namespace: String,
    pub(crate) workflow_id: String,
    pub(crate) workflow_type: String,
    /// The event that requested the child; 0 while unknown.
    pub(crate) initiated_event_id: i64,
    /// The event that started the child; 0 while unknown.
    pub(crate) started_event_id: i64,
    /// The id of the child's first run, once it has started.
    pub(crate) run_id: Option<String>,
    /// What a cancellation waits for.
    pub(crate) cancellation: ChildCancellationType,
    /// The operation for the start of the same child.
    pub(crate) start: OperationId,
}

/// What a workflow waits for when it cancels an activity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum CancellationType {
    /// Asks the activity to end, and does not wait.
    #[default]
    TryCancel,
    /// Asks the activity to end, and waits until it has ended.
    WaitCancellationCompleted,
    /// Lets the activity run on, and does not wait.
    Abandon,
}

/// What a workflow waits for when it cancels a child workflow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ChildCancellationType {
    /// Lets the child run on, and does not wait.
    Abandon,
    /// Asks the child to cancel, and does not wait.
    TryCancel,
    /// Asks the child to cancel, and waits until it has ended.
    #[default]
    WaitCancellationCompleted,
    /// Asks the child to cancel, and waits until the request has reached it.
    WaitCancellationRequested,
}

impl Operation {
    pub(crate) fn new(scope: ScopeId, kind: Kind) -> Self {
        Self {
            scope,
            kind,
            canceled: false,
            ended: false,
            resolution: None,
            waker: None,
            abandoned: false,
            place: None,
        }
    }

    /// Sets the result and wakes the waiting future. Ignores all further results.
    pub(crate) fn resolve(&mut self, resolution: Result<Vec<Payload>>) {
        if self.resolution.is_some() {
            return;
        }
        self.resolution = Some(resolution);
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }

    /// Returns whether the operation has its result.
    pub(crate) fn is_over(&self) -> bool {
        self.resolution.is_some()
    }

    /// Returns the failure that the code gets when the operation was cancelled.
    pub(crate) fn canceled_failure(&self) -> Failure {
        use crate::failure::{ActivityFailure, ChildWorkflowFailure, FailureKind};
        use steadfast_proto::temporal::enums::v1::RetryState;
        match &self.kind {
            Kind::Timer { .. } => Failure::canceled("Timer cancelled"),
            Kind::Activity {
                activity_id,
                activity_type,
                scheduled_event_id,
                ..
            } => {
                let kind = FailureKind::Activity(ActivityFailure {
                    activity_id: activity_id.clone(),
                    activity_type: activity_type.clone(),
                    scheduled_event_id: *scheduled_event_id,
                    started_event_id: 0,
                    identity: String::new(),
                    retry_state: RetryState::CancelRequested,
                });
                Failure::new("Activity cancelled", kind)
                    .with_cause(Failure::canceled("Activity cancelled"))
            }
            Kind::LocalActivity {
                seq, activity_type, ..
            } => {
                let kind = FailureKind::Activity(ActivityFailure {
                    activity_id: seq.to_string(),
                    activity_type: activity_type.clone(),
                    scheduled_event_id: 0,
                    started_event_id: 0,
                    identity: String::new(),
                    retry_state: RetryState::CancelRequested,
                });
                Failure::new("Local Activity cancelled", kind)
                    .with_cause(Failure::canceled("Local Activity cancelled"))
            }
            Kind::Child(child) => {
                let kind = FailureKind::ChildWorkflow(ChildWorkflowFailure {
                    namespace: child.namespace.clone(),
                    workflow_id: child.workflow_id.clone(),
                    run_id: child.run_id.clone().unwrap_or_default(),
                    workflow_type: child.workflow_type.clone(),
                    initiated_event_id: child.initiated_event_id,
                    started_event_id: child.started_event_id,
                    retry_state: RetryState::NonRetryableFailure,
                });
                Failure::new("Child workflow execution cancelled", kind)
                    .with_cause(Failure::canceled("Child workflow execution cancelled"))
            }
            Kind::ChildStart { .. } => Failure::canceled("Child workflow execution cancelled"),
            Kind::SignalExternal => Failure::canceled("Signal was cancelled"),
            Kind::CancelExternal => Failure::canceled("Cancellation was cancelled"),
            Kind::Nexus(nexus) => nexus.canceled_failure(),
            Kind::NexusStart { .. } => Failure::canceled("Nexus operation cancelled"),
        }
    }
}
