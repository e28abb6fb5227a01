//! SCHEDULE_NEXUS_OPERATION.

use super::{CommandError, CommandHead, Completion};
use crate::event::Attributes;
use crate::execution::{Execution, nexus::operation_of};
use crate::id::uuid_text;
use crate::limits::NexusLimits;
use crate::nexus::{endpoint, operation};
use crate::reply::Refusal;
use crate::time::Span;
use prost::Message;
use std::collections::BTreeMap;
use steadfast_proto::temporal::command::v1::ScheduleNexusOperationCommandAttributes;
use steadfast_proto::temporal::enums::v1::WorkflowTaskFailedCause as Cause;
use steadfast_proto::temporal::history::v1::NexusOperationScheduledEventAttributes;

const CAUSE: Cause = Cause::BadScheduleNexusOperationAttributes;
/// Temporal's texts begin with this name.
const NAME: &str = "ScheduleNexusOperationCommandAttributes";
/// The endpoint under which Temporal offers its own API. It is not in the registry.
const SYSTEM_ENDPOINT: &str = "__temporal_system";
const SYSTEM_SERVICE: &str = "temporal.api.workflowservice.v1.WorkflowService";
const SYSTEM_OPERATION: &str = "SignalWithStartWorkflowExecution";

/// Writes the event with its final time-outs, and schedules the operation.
pub(super) fn apply(
    execution: &mut Execution<'_, '_>,
    completion: &Completion<'_>,
    attributes: ScheduleNexusOperationCommandAttributes,
    head: CommandHead,
) -> Result<(), CommandError> {
    let bad = |text: String| CommandError::bad(CAUSE, text);
    if attributes.endpoint == SYSTEM_ENDPOINT {
        return Err(refuse_system_operation(&attributes));
    }
    let Some(endpoint_id) = endpoint::id_of(execution.set, &attributes.endpoint)? else {
        let name = quoted(&attributes.endpoint);
        return Err(bad(format!("endpoint {name} not found")));
    };
    let limits = &execution.limits.nexus;
    check_fields(&attributes, limits).map_err(bad)?;
    let bytes = attributes.input.as_ref().map_or(0, Message::encoded_len);
    if execution.limits.exceeds_blob(bytes) {
        let text = format!("{NAME}.Input exceeds size limit");
        return Err(CommandError::too_large(CAUSE, text));
    }
    let nexus_header = checked_header(attributes.nexus_header, limits).map_err(bad)?;
    let most = limits.pending_max;
    if execution.run.added.pending_nexus_operations >= most as u64 {
        let text = format!(
            "workflow has reached the pending nexus operation limit of {most} for this namespace"
        );
        let cause = Cause::PendingNexusOperationsLimitExceeded;
        return Err(CommandError::bad(cause, text));
    }
    let given = attributes.schedule_to_close_timeout;
    let schedule_to_close = [
        Span::from_proto(given.as_ref()),
        execution.run.times.run_timeout,
        limits.schedule_to_close_max,
    ];
    let set_spans = schedule_to_close.into_iter().filter(|span| !span.is_zero());
    let schedule_to_close = set_spans.min();
    let capped = |given: prost_types::Duration| {
        let span = Span::from_proto(Some(&given));
        span.min(schedule_to_close.unwrap_or(span)).to_proto()
    };
    let scheduled = NexusOperationScheduledEventAttributes {
        endpoint: attributes.endpoint,
        endpoint_id,
        service: attributes.service,
        operation: attributes.operation,
        input: attributes.input,
        schedule_to_close_timeout: schedule_to_close.map(Span::to_proto).or(given),
        schedule_to_start_timeout: attributes.schedule_to_start_timeout.map(capped),
        start_to_close_timeout: attributes.start_to_close_timeout.map(capped),
        nexus_header,
        workflow_task_completed_event_id: completion.completed_event_id,
        // It lets a handler complete this operation, and must not lead to those of other handlers.
        request_id: uuid_text(&execution.set.draw_secret()),
    };
    let mut pending = operation_of(0, execution.set.now, &scheduled);
    let event = Attributes::NexusOperationScheduledEventAttributes(scheduled);
    pending.scheduled_event_id = execution.add_event(head.event(event));
    execution.run.added.pending_nexus_operations += 1;
    Ok(operation::schedule(execution, pending)?)
}

/// Temporal's only operation there is switched off by default. That refusal does not fail the task.
fn refuse_system_operation(attributes: &ScheduleNexusOperationCommandAttributes) -> CommandError {
    let (what, name) = if attributes.service != SYSTEM_SERVICE {
        ("service", &attributes.service)
    } else if attributes.operation != SYSTEM_OPERATION {
        ("operation", &attributes.operation)
    } else {
        let text = "SignalWithStart operation is disabled".to_owned();
        return Refusal::Unimplemented(text).into();
    };
    CommandError::bad(CAUSE, format!("{what} {} not found", quoted(name)))
}

/// Quotes the start of a name that may have any length. Debug formatting would depend on the
/// program's version of Unicode.
fn quoted(name: &str) -> String {
    format!("\"{name:.1000}\"")
}

fn check_fields(
    attributes: &ScheduleNexusOperationCommandAttributes,
    limits: &NexusLimits,
) -> Result<(), String> {
    for (field, text, most) in [
        ("Service", &attributes.service, limits.service_bytes_max),
        (
            "Operation",
            &attributes.operation,
            limits.operation_bytes_max,
        ),
    ] {
        if text.len() > most {
            return Err(format!("{NAME}.{field} exceeds length limit of {most}"));
        }
    }
    for (field, timeout) in [
        ("ScheduleToClose", attributes.schedule_to_close_timeout),
        ("ScheduleToStart", attributes.schedule_to_start_timeout),
        ("StartToClose", attributes.start_to_close_timeout),
    ] {
        if timeout.is_some_and(|timeout| timeout.seconds < 0 || timeout.nanos < 0) {
            return Err(format!(
                "{NAME}.{field}Timeout is invalid: negative duration"
            ));
        }
    }
    Ok(())
}

/// Returns the header with its keys in lower case.
fn checked_header(
    given: BTreeMap<String, String>,
    limits: &NexusLimits,
) -> Result<BTreeMap<String, String>, String> {
    let (mut header, mut bytes) = (BTreeMap::new(), 0);
    for (key, value) in given {
        let lower = key.to_ascii_lowercase();
        if limits.reserved_headers.contains(&lower) {
            let key = quoted(&key);
            return Err(format!(
                "{NAME}.NexusHeader contains a disallowed header key: {key}"
            ));
        }
        bytes += key.len() + value.len();
        header.insert(lower, value);
    }
    if bytes > limits.header_bytes_max {
        return Err(format!("{NAME}.NexusHeader exceeds size limit"));
    }
    Ok(header)
}
