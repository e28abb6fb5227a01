//! Applies the commands of a completed workflow task, all or none. Each command has its own file.

mod cancel_timer;
mod cancel_workflow_execution;
mod complete_workflow_execution;
mod continue_as_new_workflow_execution;
mod fail_workflow_execution;
mod modify_workflow_properties;
mod protocol_message;
mod record_marker;
mod request_cancel_activity_task;
mod request_cancel_external_workflow_execution;
mod request_cancel_nexus_operation;
mod reserved_queue;
mod schedule_activity_task;
mod schedule_nexus_operation;
mod sequence;
mod signal_external_workflow_execution;
mod start_child_workflow_execution;
mod start_timer;
mod target_namespace;
pub(crate) mod timer;
mod upsert_workflow_search_attributes;

pub(crate) use continue_as_new_workflow_execution::task_queue_of_next_run;
pub(crate) use protocol_message::apply_remaining as apply_remaining_messages;
pub(crate) use request_cancel_external_workflow_execution::message as request_cancel_message;
pub(crate) use sequence::check_sequence;
pub(crate) use signal_external_workflow_execution::message as signal_message;
pub(crate) use start_child_workflow_execution::message as start_child_message;

use crate::effect::AssignedTask;
use crate::event::{Attributes as EventAttributes, NewEvent};
use crate::execution::{Execution, NextRun};
use crate::reply::{Fault, Refusal, Stop};
use crate::rules::Rule;
use crate::tables::Namespace;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use steadfast_proto::temporal::command::v1::Command;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::enums::v1::{CommandType, WorkflowTaskFailedCause};
use steadfast_proto::temporal::sdk::v1::{EventGroupMarker, UserMetadata};
use steadfast_proto::temporal::workflowservice::v1::RespondWorkflowTaskCompletedRequest;

/// State that the commands of one completed workflow task share.
#[derive(Debug)]
pub(crate) struct Completion<'a> {
    /// The request, without its commands.
    pub(crate) request: &'a RespondWorkflowTaskCompletedRequest,
    pub(crate) namespace: &'a Namespace,
    /// Id of the WorkflowTaskCompleted event.
    pub(crate) completed_event_id: i64,
    /// Activity tasks that start immediately and go to the worker with the reply.
    pub(crate) eager_activities: Vec<AssignedTask>,
    /// Number of events that were buffered when the task ended, without those that a command took back.
    /// Events of the commands themselves do not count.
    pub(crate) unhandled_events: u64,
    /// Activities to dispatch after all commands are applied: the scheduled event id, and whether the
    /// worker gets the activity with the reply.
    pub(crate) scheduled_activities: Vec<(i64, bool)>,
    /// Whether a command wrote an event that the workflow must see in a new workflow task.
    pub(crate) needs_task: bool,
    /// Workflow ids of the children that this task starts. The same task can't cancel them.
    pub(crate) initiated_children: BTreeSet<String>,
    /// The next run of the chain, opened after this run is finished.
    pub(crate) next_run: Option<NextRun>,
    /// The indexes of the request's messages that are not applied yet, by id.
    pub(crate) open_messages: BTreeMap<&'a str, VecDeque<usize>>,
    /// The bytes of the run's memo, once a command has changed it.
    pub(crate) memo_bytes: Option<usize>,
    /// Activities whose closing event is known to wait in the buffer.
    pub(crate) ended_activities: BTreeSet<i64>,
    /// The same for Nexus operations.
    pub(crate) ended_operations: BTreeSet<i64>,
    /// Ids of the updates that this completion answers.
    pub(crate) answered_updates: BTreeSet<String>,
}

impl<'a> Completion<'a> {
    pub(crate) fn new(
        execution: &Execution<'_, '_>,
        namespace: &'a Namespace,
        request: &'a RespondWorkflowTaskCompletedRequest,
        completed_event_id: i64,
    ) -> Self {
        let mut open_messages = BTreeMap::<&str, VecDeque<usize>>::new();
        for (index, message) in request.messages.iter().enumerate() {
            open_messages
                .entry(&message.id)
                .or_default()
                .push_back(index);
        }
        Self {
            request,
            namespace,
            completed_event_id,
            eager_activities: Vec::new(),
            unhandled_events: execution.run.buffered_count,
            scheduled_activities: Vec::new(),
            needs_task: request.force_create_new_workflow_task,
            initiated_children: BTreeSet::new(),
            next_run: None,
            open_messages,
            memo_bytes: None,
            ended_activities: BTreeSet::new(),
            ended_operations: BTreeSet::new(),
            answered_updates: BTreeSet::new(),
        }
    }
}

/// Fields of a command besides its attributes.
#[derive(Debug, Clone, Default)]
pub(crate) struct CommandHead {
    /// Summary and details.
    pub(crate) user_metadata: Option<UserMetadata>,
    pub(crate) event_group_markers: Vec<EventGroupMarker>,
}

impl CommandHead {
    /// Returns the event that the command writes.
    pub(crate) fn event(self, attributes: EventAttributes) -> NewEvent {
        NewEvent {
            user_metadata: self.user_metadata,
            event_group_markers: self.event_group_markers,
            ..NewEvent::from(attributes)
        }
    }
}

/// Why a command is not applied.
#[derive(Debug)]
pub(crate) enum CommandError {
    /// The workflow task fails with this cause; the text is "Cause: message".
    Bad {
        cause: WorkflowTaskFailedCause,
        /// Text after the cause.
        message: String,
    },
    /// As `Bad`, but the run is terminated too, because no retry can make the value smaller.
    TooLarge {
        cause: WorkflowTaskFailedCause,
        /// Text after the cause.
        message: String,
    },
    /// The call is refused or the node stops; the task stays started.
    Stop(Stop),
}

impl CommandError {
    pub(crate) fn bad(cause: WorkflowTaskFailedCause, message: impl Into<String>) -> Self {
        Self::Bad {
            cause,
            message: message.into(),
        }
    }

    pub(crate) fn too_large(cause: WorkflowTaskFailedCause, message: impl Into<String>) -> Self {
        Self::TooLarge {
            cause,
            message: message.into(),
        }
    }
}

impl From<Fault> for CommandError {
    fn from(fault: Fault) -> Self {
        Self::Stop(Stop::Faulted(fault))
    }
}

impl From<Refusal> for CommandError {
    fn from(refusal: Refusal) -> Self {
        Self::Stop(Stop::Refused(refusal))
    }
}

impl From<Stop> for CommandError {
    fn from(stop: Stop) -> Self {
        Self::Stop(stop)
    }
}

/// Refuses a closing command while the workflow has not seen every event.
pub(crate) fn check_nothing_unhandled(completion: &Completion<'_>) -> Result<(), CommandError> {
    if completion.unhandled_events > 0 {
        return Err(CommandError::bad(
            WorkflowTaskFailedCause::UnhandledCommand,
            "",
        ));
    }
    Ok(())
}

/// Refuses a value over the blob limit.
pub(crate) fn check_blob(
    execution: &Execution<'_, '_>,
    size: usize,
    cause: WorkflowTaskFailedCause,
    message: &str,
) -> Result<(), CommandError> {
    if u64::try_from(size).unwrap_or(u64::MAX) > execution.limits.blob_bytes_max {
        return Err(CommandError::too_large(cause, message));
    }
    Ok(())
}

/// Returns Temporal's text for a failed command: `BadStartTimerAttributes: TimerId is not set …`.
pub(crate) fn failure_text(cause: WorkflowTaskFailedCause, message: &str) -> String {
    if message.is_empty() {
        format!("{cause:?}")
    } else {
        format!("{cause:?}: {message}")
    }
}

/// Applies one command. Each command checks its own sizes, names and limits.
pub(crate) fn apply_command(
    execution: &mut Execution<'_, '_>,
    completion: &mut Completion<'_>,
    command: Command,
) -> Result<(), CommandError> {
    let head = CommandHead {
        user_metadata: command.user_metadata,
        event_group_markers: command.event_group_markers,
    };
    let kind = command.command_type;
    let attributes = command.attributes.filter(|given| type_of(given) == kind);
    let attributes = attributes.ok_or_else(|| missing_attributes(kind))?;
    match attributes {
        Attributes::ScheduleActivityTaskCommandAttributes(attributes) => {
            schedule_activity_task::apply(execution, completion, attributes, head)
        }
        Attributes::RequestCancelActivityTaskCommandAttributes(attributes) => {
            request_cancel_activity_task::apply(execution, completion, &attributes, head)
        }
        Attributes::StartTimerCommandAttributes(attributes) => {
            start_timer::apply(execution, completion, attributes, head)
        }
        Attributes::CancelTimerCommandAttributes(attributes) => {
            cancel_timer::apply(execution, completion, attributes, head)
        }
        Attributes::CompleteWorkflowExecutionCommandAttributes(attributes) => {
            complete_workflow_execution::apply(execution, completion, attributes, head)
        }
        Attributes::FailWorkflowExecutionCommandAttributes(attributes) => {
            fail_workflow_execution::apply(execution, completion, attributes, head)
        }
        Attributes::CancelWorkflowExecutionCommandAttributes(attributes) => {
            cancel_workflow_execution::apply(execution, completion, attributes, head)
        }
        Attributes::ContinueAsNewWorkflowExecutionCommandAttributes(attributes) => {
            continue_as_new_workflow_execution::apply(execution, completion, attributes, head)
        }
        Attributes::RecordMarkerCommandAttributes(attributes) => {
            record_marker::apply(execution, completion, attributes, head)
        }
        Attributes::UpsertWorkflowSearchAttributesCommandAttributes(attributes) => {
            upsert_workflow_search_attributes::apply(execution, completion, attributes, head)
        }
        Attributes::ModifyWorkflowPropertiesCommandAttributes(attributes) => {
            modify_workflow_properties::apply(execution, completion, attributes, head)
        }
        Attributes::ProtocolMessageCommandAttributes(attributes) => {
            protocol_message::apply(execution, completion, &attributes)
        }
        Attributes::StartChildWorkflowExecutionCommandAttributes(attributes) => {
            start_child_workflow_execution::apply(execution, completion, attributes, head)
        }
        Attributes::SignalExternalWorkflowExecutionCommandAttributes(attributes) => {
            signal_external_workflow_execution::apply(execution, completion, attributes, head)
        }
        Attributes::RequestCancelExternalWorkflowExecutionCommandAttributes(attributes) => {
            request_cancel_external_workflow_execution::apply(
                execution, completion, attributes, head,
            )
        }
        Attributes::ScheduleNexusOperationCommandAttributes(_)
        | Attributes::RequestCancelNexusOperationCommandAttributes(_)
            if !execution.set.follows(Rule::Nexus) =>
        {
            let name = sequence::command_name(kind);
            Err(Refusal::Unimplemented(format!("command {name} needs engine version 3")).into())
        }
        Attributes::ScheduleNexusOperationCommandAttributes(attributes) => {
            schedule_nexus_operation::apply(execution, completion, attributes, head)
        }
        Attributes::RequestCancelNexusOperationCommandAttributes(attributes) => {
            request_cancel_nexus_operation::apply(execution, completion, &attributes, head)
        }
    }
}

fn type_of(attributes: &Attributes) -> i32 {
    let command_type = match attributes {
        Attributes::ScheduleActivityTaskCommandAttributes(_) => CommandType::ScheduleActivityTask,
        Attributes::RequestCancelActivityTaskCommandAttributes(_) => {
            CommandType::RequestCancelActivityTask
        }
        Attributes::StartTimerCommandAttributes(_) => CommandType::StartTimer,
        Attributes::CompleteWorkflowExecutionCommandAttributes(_) => {
            CommandType::CompleteWorkflowExecution
        }
        Attributes::FailWorkflowExecutionCommandAttributes(_) => CommandType::FailWorkflowExecution,
        Attributes::CancelTimerCommandAttributes(_) => CommandType::CancelTimer,
        Attributes::CancelWorkflowExecutionCommandAttributes(_) => {
            CommandType::CancelWorkflowExecution
        }
        Attributes::ContinueAsNewWorkflowExecutionCommandAttributes(_) => {
            CommandType::ContinueAsNewWorkflowExecution
        }
        Attributes::RecordMarkerCommandAttributes(_) => CommandType::RecordMarker,
        Attributes::UpsertWorkflowSearchAttributesCommandAttributes(_) => {
            CommandType::UpsertWorkflowSearchAttributes
        }
        Attributes::ModifyWorkflowPropertiesCommandAttributes(_) => {
            CommandType::ModifyWorkflowProperties
        }
        Attributes::RequestCancelExternalWorkflowExecutionCommandAttributes(_) => {
            CommandType::RequestCancelExternalWorkflowExecution
        }
        Attributes::StartChildWorkflowExecutionCommandAttributes(_) => {
            CommandType::StartChildWorkflowExecution
        }
        Attributes::SignalExternalWorkflowExecutionCommandAttributes(_) => {
            CommandType::SignalExternalWorkflowExecution
        }
        Attributes::ProtocolMessageCommandAttributes(_) => CommandType::ProtocolMessage,
        Attributes::ScheduleNexusOperationCommandAttributes(_) => {
            CommandType::ScheduleNexusOperation
        }
        Attributes::RequestCancelNexusOperationCommandAttributes(_) => {
            CommandType::RequestCancelNexusOperation
        }
    };
    command_type.into()
}

fn missing_attributes(command_type: i32) -> CommandError {
    use WorkflowTaskFailedCause as Cause;
    let name = sequence::command_name(command_type);
    let cause = match CommandType::try_from(command_type) {
        Ok(CommandType::ScheduleActivityTask) => Cause::BadScheduleActivityAttributes,
        Ok(CommandType::RequestCancelActivityTask) => Cause::BadRequestCancelActivityAttributes,
        Ok(CommandType::StartTimer) => Cause::BadStartTimerAttributes,
        Ok(CommandType::CompleteWorkflowExecution) => Cause::BadCompleteWorkflowExecutionAttributes,
        Ok(CommandType::FailWorkflowExecution) => Cause::BadFailWorkflowExecutionAttributes,
        Ok(CommandType::CancelTimer) => Cause::BadCancelTimerAttributes,
        Ok(CommandType::CancelWorkflowExecution) => Cause::BadCancelWorkflowExecutionAttributes,
        Ok(CommandType::RequestCancelExternalWorkflowExecution) => {
            Cause::BadRequestCancelExternalWorkflowExecutionAttributes
        }
        Ok(CommandType::RecordMarker) => Cause::BadRecordMarkerAttributes,
        Ok(CommandType::ContinueAsNewWorkflowExecution) => Cause::BadContinueAsNewAttributes,
        Ok(CommandType::StartChildWorkflowExecution) => Cause::BadStartChildExecutionAttributes,
        Ok(CommandType::SignalExternalWorkflowExecution) => {
            Cause::BadSignalWorkflowExecutionAttributes
        }
        Ok(CommandType::UpsertWorkflowSearchAttributes) => Cause::BadSearchAttributes,
        Ok(CommandType::ProtocolMessage) => Cause::BadUpdateWorkflowExecutionMessage,
        Ok(CommandType::ModifyWorkflowProperties) => Cause::BadModifyWorkflowPropertiesAttributes,
        Ok(CommandType::ScheduleNexusOperation) => Cause::BadScheduleNexusOperationAttributes,
        Ok(CommandType::RequestCancelNexusOperation) => {
            Cause::BadRequestCancelNexusOperationAttributes
        }
        Ok(CommandType::Unspecified) | Err(_) => {
            return Refusal::InvalidArgument(format!("unknown command type: {name}")).into();
        }
    };
    CommandError::bad(
        cause,
        format!("{name}CommandAttributes is not set on {name}Command."),
    )
}
