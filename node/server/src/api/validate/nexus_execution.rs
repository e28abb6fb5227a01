//! Checks the calls for standalone Nexus operations. The engine checks the limits of Nexus itself.

use super::activity::{length, user_metadata};
use super::link::links;
use crate::api::status::invalid;
use steadfast_engine::id::uuid_bytes;
use steadfast_engine::tables::Limits;
use steadfast_proto::temporal::enums::v1::{
    NexusOperationIdConflictPolicy, NexusOperationIdReusePolicy,
};
use steadfast_proto::temporal::workflowservice::v1::StartNexusOperationExecutionRequest;
use tonic::Status;

/// Limits the reason of a cancellation or a termination, in bytes.
const REASON_BYTES_MAX: usize = 1_000;

pub(crate) fn start_nexus_operation(
    request: &StartNexusOperationExecutionRequest,
    limits: &Limits,
) -> Result<(), Status> {
    length(&request.request_id, "request_id", limits)?;
    nexus_operation(&request.operation_id, "", limits)?;
    length(&request.identity, "identity", limits)?;
    for (field, text) in [
        ("endpoint", &request.endpoint),
        ("service", &request.service),
        ("operation", &request.operation),
    ] {
        if text.is_empty() {
            return Err(invalid(format!("{field} is required")));
        }
    }
    for (field, timeout) in [
        ("schedule_to_close", &request.schedule_to_close_timeout),
        ("schedule_to_start", &request.schedule_to_start_timeout),
        ("start_to_close", &request.start_to_close_timeout),
    ] {
        super::duration(timeout.as_ref())
            .map_err(|why| invalid(format!("{field}_timeout is invalid: {why}")))?;
    }
    let (reuse, conflict) = (request.id_reuse_policy, request.id_conflict_policy);
    if NexusOperationIdReusePolicy::try_from(reuse).is_err() {
        return Err(invalid(format!("unsupported ID reuse policy: {reuse}")));
    }
    if NexusOperationIdConflictPolicy::try_from(conflict).is_err() {
        return Err(invalid(format!(
            "unsupported ID conflict policy: {conflict}"
        )));
    }
    user_metadata(request.user_metadata.as_ref())?;
    links(&request.links)?;
    if !request.completion_callbacks.is_empty() {
        let text = "completion callbacks are not enabled for this namespace";
        return Err(invalid(text));
    }
    if request.on_conflict_options.unwrap_or_default() != Default::default() {
        let text = "on_conflict_options of a Nexus operation are not supported";
        return Err(Status::unimplemented(text));
    }
    Ok(())
}

/// Checks the ids by which a call names an operation.
pub(crate) fn nexus_operation(id: &str, run_id: &str, limits: &Limits) -> Result<(), Status> {
    if id.is_empty() {
        return Err(invalid("operation_id is required"));
    }
    length(id, "operation_id", limits)?;
    if !run_id.is_empty() && uuid_bytes(run_id).is_none() {
        return Err(invalid("run_id is not a valid UUID"));
    }
    Ok(())
}

/// Checks the other texts of a cancellation or a termination.
pub(crate) fn end_nexus_operation(
    [request_id, identity, reason]: [&String; 3],
    limits: &Limits,
) -> Result<(), Status> {
    length(request_id, "request_id", limits)?;
    length(identity, "identity", limits)?;
    match reason.len() {
        0..=REASON_BYTES_MAX => Ok(()),
        length => Err(invalid(format!(
            "reason exceeds length limit. Length={length} Limit={REASON_BYTES_MAX}"
        ))),
    }
}
