//! Matches commands with the events that they led to. A replay must give the same commands as the history.

use crate::executor::context::Issued;
use crate::executor::local::{self, MarkerData};
use crate::executor::operation::Child;
use crate::executor::patch;
use std::fmt;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::command::v1::{
    CancelTimerCommandAttributes, Command, RequestCancelActivityTaskCommandAttributes,
    RequestCancelExternalWorkflowExecutionCommandAttributes,
};
use steadfast_proto::temporal::common::v1::{SearchAttributes, WorkflowType};
use steadfast_proto::temporal::enums::v1::{CommandType, EventType};
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;

/// Returns a command with these attributes.
pub(crate) fn command_of(attributes: Attributes) -> Command {
    use Attributes as A;
    use CommandType as C;
    let command_type = match &attributes {
        A::ScheduleActivityTaskCommandAttributes(_) => C::ScheduleActivityTask,
        A::StartTimerCommandAttributes(_) => C::StartTimer,
        A::CompleteWorkflowExecutionCommandAttributes(_) => C::CompleteWorkflowExecution,
        A::FailWorkflowExecutionCommandAttributes(_) => C::FailWorkflowExecution,
        A::RequestCancelActivityTaskCommandAttributes(_) => C::RequestCancelActivityTask,
        A::CancelTimerCommandAttributes(_) => C::CancelTimer,
        A::CancelWorkflowExecutionCommandAttributes(_) => C::CancelWorkflowExecution,
        A::RequestCancelExternalWorkflowExecutionCommandAttributes(_) => {
            C::RequestCancelExternalWorkflowExecution
        }
        A::RecordMarkerCommandAttributes(_) => C::RecordMarker,
        A::ContinueAsNewWorkflowExecutionCommandAttributes(_) => C::ContinueAsNewWorkflowExecution,
        A::StartChildWorkflowExecutionCommandAttributes(_) => C::StartChildWorkflowExecution,
        A::SignalExternalWorkflowExecutionCommandAttributes(_) => {
            C::SignalExternalWorkflowExecution
        }
        A::UpsertWorkflowSearchAttributesCommandAttributes(_) => C::UpsertWorkflowSearchAttributes,
        A::ProtocolMessageCommandAttributes(_) => C::ProtocolMessage,
        A::ModifyWorkflowPropertiesCommandAttributes(_) => C::ModifyWorkflowProperties,
        A::ScheduleNexusOperationCommandAttributes(_) => C::ScheduleNexusOperation,
        A::RequestCancelNexusOperationCommandAttributes(_) => C::RequestCancelNexusOperation,
    };
    Command {
        command_type: command_type as i32,
        attributes: Some(attributes),
        ..Default::default()
    }
}

pub(crate) fn cancel_timer(timer_id: &str) -> Attributes {
    Attributes::CancelTimerCommandAttributes(CancelTimerCommandAttributes {
        timer_id: timer_id.to_string(),
    })
}

pub(crate) fn cancel_activity(scheduled_event_id: i64) -> Attributes {
    Attributes::RequestCancelActivityTaskCommandAttributes(
        RequestCancelActivityTaskCommandAttributes { scheduled_event_id },
    )
}

#[allow(deprecated, reason = "the field `namespace` is what the server reads")]
pub(crate) fn cancel_child(child: &Child) -> Attributes {
    Attributes::RequestCancelExternalWorkflowExecutionCommandAttributes(
        RequestCancelExternalWorkflowExecutionCommandAttributes {
            namespace: child.namespace.clone(),
            workflow_id: child.workflow_id.clone(),
            // An empty id means the current run: the first run of the child may have continued as new.
            run_id: String::new(),
            child_workflow_only: true,
            ..Default::default()
        },
    )
}

/// Returns whether an event is the result of a workflow's command.
pub(crate) fn is_of_command(event: &HistoryEvent) -> bool {
    matches!(
        event.event_type(),
        EventType::ActivityTaskScheduled
            | EventType::ActivityTaskCancelRequested
            | EventType::TimerStarted
            | EventType::TimerCanceled
            | EventType::MarkerRecorded
            | EventType::StartChildWorkflowExecutionInitiated
            | EventType::SignalExternalWorkflowExecutionInitiated
            | EventType::RequestCancelExternalWorkflowExecutionInitiated
            | EventType::UpsertWorkflowSearchAttributes
            | EventType::WorkflowPropertiesModified
            | EventType::WorkflowExecutionUpdateAccepted
            | EventType::WorkflowExecutionUpdateCompleted
            | EventType::WorkflowExecutionCompleted
            | EventType::WorkflowExecutionFailed
            | EventType::WorkflowExecutionCanceled
            | EventType::WorkflowExecutionContinuedAsNew
            | EventType::NexusOperationScheduled
            | EventType::NexusOperationCancelRequested
    )
}

/// Returns whether an event only records what an operator or the server did with the run. The code never sees
/// such an event, and it may stand anywhere, also among the events of a task's commands.
pub(crate) fn is_invisible(event: &HistoryEvent) -> bool {
    matches!(
        event.event_type(),
        EventType::WorkflowExecutionPaused
            | EventType::WorkflowExecutionUnpaused
            | EventType::WorkflowExecutionOptionsUpdated
    )
}

/// Identifies a command. Two commands with the same identity are the same step of the code.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Identity {
    /// Activity id and type.
    ScheduleActivity(String, String),
    /// The id of the event that scheduled the activity.
    CancelActivity(i64),
    /// Timer id.
    StartTimer(String),
    /// Timer id.
    CancelTimer(String),
    /// The marker's name, and its content: the id of a patch, or the number and type of a local activity.
    Marker(String, String),
    /// Workflow id and type.
    StartChild(String, String),
    /// Workflow id and signal name.
    SignalExternal(String, String),
    /// Workflow id.
    CancelExternal(String),
    /// Has no details, so all such commands match.
    UpsertSearchAttributes,
    /// The search attribute that lists the patches of a run.
    ListPatches,
    /// Has no details, so all such commands match.
    ModifyProperties,
    /// Update id.
    AcceptUpdate(String),
    /// Update id.
    CompleteUpdate(String),
    /// The run completed.
    Complete,
    /// The run failed.
    Fail,
    /// The run was cancelled.
    Cancel,
    /// The run continued as new, with this workflow type.
    ContinueAsNew(String),
    /// Service and operation. The endpoint may change, like the task queue of an activity.
    ScheduleNexusOperation(String, String),
    /// The id of the event that scheduled the operation.
    CancelNexusOperation(i64),
    /// A command that this SDK never issues.
    Unknown(String),
}

impl fmt::Display for Identity {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ScheduleActivity(id, of_type) => {
                write!(formatter, "ScheduleActivityTask `{of_type}` (id {id})")
            }
            Self::CancelActivity(event) => {
                write!(formatter, "RequestCancelActivityTask (of event {event})")
            }
            Self::StartTimer(id) => write!(formatter, "StartTimer (id {id})"),
            Self::CancelTimer(id) => write!(formatter, "CancelTimer (id {id})"),
            Self::Marker(name, what) => write!(formatter, "RecordMarker `{name}` ({what})"),
            Self::StartChild(id, of_type) => {
                write!(
                    formatter,
                    "StartChildWorkflowExecution `{of_type}` (id {id})"
                )
            }
            Self::SignalExternal(id, name) => write!(
                formatter,
                "SignalExternalWorkflowExecution `{name}` (to {id})"
            ),
            Self::CancelExternal(id) => write!(
                formatter,
                "RequestCancelExternalWorkflowExecution (of {id})"
            ),
            Self::UpsertSearchAttributes => formatter.write_str("UpsertWorkflowSearchAttributes"),
            Self::ListPatches => formatter.write_str("UpsertWorkflowSearchAttributes (of patches)"),
            Self::ModifyProperties => formatter.write_str("ModifyWorkflowProperties"),
            Self::AcceptUpdate(id) => write!(formatter, "acceptance of update {id}"),
            Self::CompleteUpdate(id) => write!(formatter, "completion of update {id}"),
            Self::Complete => formatter.write_str("CompleteWorkflowExecution"),
            Self::Fail => formatter.write_str("FailWorkflowExecution"),
            Self::Cancel => formatter.write_str("CancelWorkflowExecution"),
            Self::ContinueAsNew(of_type) => {
                write!(formatter, "ContinueAsNewWorkflowExecution (`{of_type}`)")
            }
            Self::ScheduleNexusOperation(service, name) => {
                write!(formatter, "ScheduleNexusOperation `{name}` (of {service})")
            }
            Self::CancelNexusOperation(event) => {
                write!(formatter, "RequestCancelNexusOperation (of event {event})")
            }
            Self::Unknown(what) => formatter.write_str(what),
        }
    }
}

fn marker_identity(
    name: &str,
    details: &std::collections::BTreeMap<String, steadfast_proto::temporal::common::v1::Payloads>,
) -> Identity {
    let first = |key: &str| {
        let payload = details.get(key).and_then(|found| found.payloads.first());
        payload
            .map(|payload| payload.data.clone())
            .unwrap_or_default()
    };
    let what = match name {
        local::MARKER => serde_json::from_slice::<MarkerData>(&first("data"))
            .map(|data| format!("{}: {}", data.seq, data.activity_type)),
        patch::MARKER => {
            serde_json::from_slice::<patch::MarkerData>(&first("patch-data")).map(|data| data.id)
        }
        _ => Ok(String::new()),
    };
    Identity::Marker(name.to_string(), what.unwrap_or_default())
}

fn upsert_identity(given: Option<&SearchAttributes>) -> Identity {
    let mut names = given
        .into_iter()
        .flat_map(|given| given.indexed_fields.keys());
    match (names.next(), names.next()) {
        (Some(name), None) if name == patch::SEARCH_ATTRIBUTE => Identity::ListPatches,
        _ => Identity::UpsertSearchAttributes,
    }
}

fn name(workflow_type: &Option<WorkflowType>) -> String {
    let name = workflow_type.as_ref().map(|found| found.name.clone());
    name.unwrap_or_default()
}

/// Returns the identity of a command.
pub(crate) fn of_command(issued: &Issued) -> Identity {
    use Attributes as A;
    let Some(attributes) = &issued.command.attributes else {
        return Identity::Unknown("no command".to_string());
    };
    match attributes {
        A::ScheduleActivityTaskCommandAttributes(found) => Identity::ScheduleActivity(
            found.activity_id.clone(),
            found
                .activity_type
                .as_ref()
                .map(|found| found.name.clone())
                .unwrap_or_default(),
        ),
        A::StartTimerCommandAttributes(found) => Identity::StartTimer(found.timer_id.clone()),
        A::CompleteWorkflowExecutionCommandAttributes(_) => Identity::Complete,
        A::FailWorkflowExecutionCommandAttributes(_) => Identity::Fail,
        A::RequestCancelActivityTaskCommandAttributes(found) => {
            Identity::CancelActivity(found.scheduled_event_id)
        }
        A::CancelTimerCommandAttributes(found) => Identity::CancelTimer(found.timer_id.clone()),
        A::CancelWorkflowExecutionCommandAttributes(_) => Identity::Cancel,
        A::RequestCancelExternalWorkflowExecutionCommandAttributes(found) => {
            Identity::CancelExternal(found.workflow_id.clone())
        }
        A::RecordMarkerCommandAttributes(found) => {
            marker_identity(&found.marker_name, &found.details)
        }
        A::ContinueAsNewWorkflowExecutionCommandAttributes(found) => {
            Identity::ContinueAsNew(name(&found.workflow_type))
        }
        A::StartChildWorkflowExecutionCommandAttributes(found) => {
            Identity::StartChild(found.workflow_id.clone(), name(&found.workflow_type))
        }
        A::SignalExternalWorkflowExecutionCommandAttributes(found) => Identity::SignalExternal(
            found
                .execution
                .as_ref()
                .map(|found| found.workflow_id.clone())
                .unwrap_or_default(),
            found.signal_name.clone(),
        ),
        A::UpsertWorkflowSearchAttributesCommandAttributes(found) => {
            upsert_identity(found.search_attributes.as_ref())
        }
        A::ModifyWorkflowPropertiesCommandAttributes(_) => Identity::ModifyProperties,
        A::ProtocolMessageCommandAttributes(found) => {
            match found.message_id.strip_suffix("/accept") {
                Some(id) => Identity::AcceptUpdate(id.to_string()),
                None => {
                    let id = found.message_id.strip_suffix("/complete");
                    Identity::CompleteUpdate(id.unwrap_or_default().to_string())
                }
            }
        }
        A::ScheduleNexusOperationCommandAttributes(found) => {
            Identity::ScheduleNexusOperation(found.service.clone(), found.operation.clone())
        }
        A::RequestCancelNexusOperationCommandAttributes(found) => {
            Identity::CancelNexusOperation(found.scheduled_event_id)
        }
    }
}

/// Returns the identity of the command that led to an event.
pub(crate) fn of_event(event: &HistoryEvent) -> Identity {
    let workflow_id = |found: &Option<steadfast_proto::temporal::common::v1::WorkflowExecution>| {
        found
            .as_ref()
            .map(|found| found.workflow_id.clone())
            .unwrap_or_default()
    };
    match event.attributes.as_ref() {
        Some(Event::ActivityTaskScheduledEventAttributes(found)) => Identity::ScheduleActivity(
            found.activity_id.clone(),
            found
                .activity_type
                .as_ref()
                .map(|found| found.name.clone())
                .unwrap_or_default(),
        ),
        Some(Event::ActivityTaskCancelRequestedEventAttributes(found)) => {
            Identity::CancelActivity(found.scheduled_event_id)
        }
        Some(Event::TimerStartedEventAttributes(found)) => {
            Identity::StartTimer(found.timer_id.clone())
        }
        Some(Event::TimerCanceledEventAttributes(found)) => {
            Identity::CancelTimer(found.timer_id.clone())
        }
        Some(Event::MarkerRecordedEventAttributes(found)) => {
            marker_identity(&found.marker_name, &found.details)
        }
        Some(Event::StartChildWorkflowExecutionInitiatedEventAttributes(found)) => {
            Identity::StartChild(found.workflow_id.clone(), name(&found.workflow_type))
        }
        Some(Event::SignalExternalWorkflowExecutionInitiatedEventAttributes(found)) => {
            Identity::SignalExternal(
                workflow_id(&found.workflow_execution),
                found.signal_name.clone(),
            )
        }
        Some(Event::RequestCancelExternalWorkflowExecutionInitiatedEventAttributes(found)) => {
            Identity::CancelExternal(workflow_id(&found.workflow_execution))
        }
        Some(Event::UpsertWorkflowSearchAttributesEventAttributes(found)) => {
            upsert_identity(found.search_attributes.as_ref())
        }
        Some(Event::WorkflowPropertiesModifiedEventAttributes(_)) => Identity::ModifyProperties,
        Some(Event::WorkflowExecutionUpdateAcceptedEventAttributes(found)) => {
            Identity::AcceptUpdate(found.protocol_instance_id.clone())
        }
        Some(Event::WorkflowExecutionUpdateCompletedEventAttributes(found)) => {
            let meta = found.meta.as_ref();
            Identity::CompleteUpdate(meta.map(|meta| meta.update_id.clone()).unwrap_or_default())
        }
        Some(Event::WorkflowExecutionCompletedEventAttributes(_)) => Identity::Complete,
        Some(Event::WorkflowExecutionFailedEventAttributes(_)) => Identity::Fail,
        Some(Event::WorkflowExecutionCanceledEventAttributes(_)) => Identity::Cancel,
        Some(Event::WorkflowExecutionContinuedAsNewEventAttributes(found)) => {
            Identity::ContinueAsNew(name(&found.workflow_type))
        }
        Some(Event::NexusOperationScheduledEventAttributes(found)) => {
            Identity::ScheduleNexusOperation(found.service.clone(), found.operation.clone())
        }
        Some(Event::NexusOperationCancelRequestedEventAttributes(found)) => {
            Identity::CancelNexusOperation(found.scheduled_event_id)
        }
        _ => Identity::Unknown(event.event_type().as_str_name().to_string()),
    }
}
