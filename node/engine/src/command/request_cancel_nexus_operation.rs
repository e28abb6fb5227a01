//! REQUEST_CANCEL_NEXUS_OPERATION.

use super::{CommandError, CommandHead, Completion};
use crate::event::Attributes;
use crate::execution::Execution;
use crate::nexus::{operation, stored};
use steadfast_proto::temporal::command::v1::RequestCancelNexusOperationCommandAttributes;
use steadfast_proto::temporal::enums::v1::WorkflowTaskFailedCause as Cause;
use steadfast_proto::temporal::history::v1::NexusOperationCancelRequestedEventAttributes;

/// The request goes to the handler when the operation has started. The operation stays pending.
pub(super) fn apply(
    execution: &mut Execution<'_, '_>,
    completion: &mut Completion<'_>,
    attributes: &RequestCancelNexusOperationCommandAttributes,
    head: CommandHead,
) -> Result<(), CommandError> {
    let bad = |text| CommandError::bad(Cause::BadRequestCancelNexusOperationAttributes, text);
    let id = attributes.scheduled_event_id;
    let pending = stored::get(execution.set, &execution.run.run, id)?;
    if pending.is_none() && !completion.ended_operations.contains(&id) {
        // If the end is still buffered, the workflow could not know of it.
        completion.ended_operations = execution.buffered_operation_ends()?;
        if !completion.ended_operations.contains(&id) {
            return Err(bad(format!(
                "requested cancelation for a non-existing or already completed operation with \
                 scheduled event ID of {id}"
            )));
        }
    }
    if pending.as_ref().is_some_and(|it| it.cancel.is_some()) {
        return Err(bad(format!(
            "cancelation was already requested for an operation with scheduled event ID {id}"
        )));
    }
    let requested = NexusOperationCancelRequestedEventAttributes {
        scheduled_event_id: id,
        workflow_task_completed_event_id: completion.completed_event_id,
    };
    let requested = Attributes::NexusOperationCancelRequestedEventAttributes(requested);
    let event_id = execution.add_event(head.event(requested));
    if let Some(pending) = pending {
        operation::request_cancel(execution, pending, event_id);
    }
    Ok(())
}
