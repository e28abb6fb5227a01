//! Converts all errors into gRPC codes and Temporal's detail types.

mod fit;

use crate::access::Denied;
use crate::packs::PackError;
use crate::readers::ReadError;
use crate::shard::Unavailable;
use bytes::Bytes;
use prost::{Message, Name};
use steadfast_engine::{Fault, Refusal};
use steadfast_proto::google::rpc;
use steadfast_proto::temporal::enums::v1::{
    NamespaceState, ResourceExhaustedCause, ResourceExhaustedScope,
};
use steadfast_proto::temporal::errordetails::v1 as details;
use steadfast_proto::temporal::failure::v1::{Failure, MultiOperationExecutionAborted};
use tonic::metadata::MetadataValue;
use tonic::{Code, Status};

/// Header of an answer from a node that does not lead. Nothing was done, and the call may be sent to
/// the leader unchanged.
pub(crate) const NOT_LEADER_HEADER: &str = "steadfast-not-leader";

/// Converts a refusal of the engine into a status.
pub(crate) fn convert_refusal(refusal: Refusal) -> Status {
    let message = refusal.to_string();
    match refusal {
        Refusal::InvalidArgument(message) => Status::invalid_argument(message),
        Refusal::NotFound(message) => not_found(message),
        Refusal::NamespaceNotFound(namespace) => namespace_not_found(&namespace),
        Refusal::NamespaceAlreadyExists => with_detail(
            Code::AlreadyExists,
            message,
            &details::NamespaceAlreadyExistsFailure {},
        ),
        Refusal::NamespaceInvalidState { namespace, state } => namespace_invalid_state(
            namespace,
            state,
            state == i32::from(NamespaceState::Deprecated),
        ),
        Refusal::WorkflowExecutionAlreadyStarted {
            message,
            start_request_id,
            run_id,
            first_execution_run_id,
        } => with_detail(
            Code::AlreadyExists,
            message,
            &details::WorkflowExecutionAlreadyStartedFailure {
                start_request_id,
                run_id,
                first_execution_run_id,
            },
        ),
        Refusal::FailedPrecondition(message) => Status::failed_precondition(message),
        Refusal::WorkflowNotReady(message) => workflow_not_ready(message),
        Refusal::ResourceExhausted {
            cause,
            scope,
            message,
        } => with_detail(
            Code::ResourceExhausted,
            message,
            &details::ResourceExhaustedFailure { cause, scope },
        ),
        Refusal::PermissionDenied(message) => permission_denied(message),
        Refusal::MultiOperation { start, update } => {
            multi_operation(operation_of(start), operation_of(update))
        }
        Refusal::AlreadyExists(message) => Status::already_exists(message),
        Refusal::Unimplemented(message) => Status::unimplemented(message),
        Refusal::Quarantined(message) => Status::internal(message),
        Refusal::Moved(_) => Status::unavailable(message),
        Refusal::NexusOperationAlreadyStarted {
            start_request_id,
            run_id,
        } => {
            let detail = details::NexusOperationExecutionAlreadyStartedFailure {
                start_request_id,
                run_id,
            };
            with_detail(Code::AlreadyExists, message, &detail)
        }
        Refusal::ActivityExecutionAlreadyStarted {
            start_request_id,
            run_id,
        } => with_detail(
            Code::AlreadyExists,
            message,
            &details::ActivityExecutionAlreadyStartedFailure {
                start_request_id,
                run_id,
            },
        ),
    }
}

/// Converts one part of a refused multi-operation.
fn operation_of(refusal: Option<Box<Refusal>>) -> Operation {
    refusal.map_or(Operation::Aborted, |refusal| {
        Operation::Failed(convert_refusal(*refusal))
    })
}

/// Converts the reason why a call was not served, or why its outcome is unknown.
pub(crate) fn convert_unavailable(unavailable: Unavailable) -> Status {
    let message = unavailable.to_string();
    match unavailable {
        Unavailable::NoLeader
        | Unavailable::Unknown
        | Unavailable::Stopping
        | Unavailable::Held
        | Unavailable::StatesDiffer => Status::unavailable(message),
        Unavailable::NotLeader => {
            let mut status = Status::unavailable(message);
            status
                .metadata_mut()
                .insert(NOT_LEADER_HEADER, MetadataValue::from_static("1"));
            status
        }
        Unavailable::Overloaded | Unavailable::Full(..) => {
            exhausted(ResourceExhaustedCause::SystemOverloaded, message)
        }
        Unavailable::DiskLow => exhausted(ResourceExhaustedCause::PersistenceStorageLimit, message),
        Unavailable::DeadlineExceeded => Status::deadline_exceeded(message),
    }
}

/// Converts a failed read of the storage. The node is about to stop.
pub(crate) fn convert_fault(fault: &Fault) -> Status {
    tracing::error!(%fault, "a read failed");
    Status::unavailable("the node's storage failed")
}

impl From<Denied> for Status {
    fn from(denied: Denied) -> Self {
        match denied {
            Denied::CannotTell(_) | Denied::NewIssuerKey => Status::unavailable(denied.to_string()),
            Denied::Missing
            | Denied::Malformed
            | Denied::Unknown
            | Denied::Revoked
            | Denied::Expired
            | Denied::Token(_)
            | Denied::NoRole
            | Denied::Role(_)
            | Denied::SystemRole(_)
            | Denied::NoPeer => permission_denied(format!("Request unauthorized. {denied}")),
        }
    }
}

impl From<ReadError> for Status {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Full(_) => {
                exhausted(ResourceExhaustedCause::ConcurrentLimit, error.to_string())
            }
            ReadError::Unavailable(unavailable) => convert_unavailable(unavailable),
            ReadError::Fault(fault) => convert_fault(&fault),
        }
    }
}

impl From<PackError> for Status {
    fn from(error: PackError) -> Self {
        match error {
            PackError::Gone => not_found(error.to_string()),
            PackError::Unavailable(why) => Status::unavailable(why),
            PackError::Lost(why) => Status::data_loss(why),
            PackError::Read(error) => error.into(),
        }
    }
}

/// INVALID_ARGUMENT.
pub(crate) fn invalid(message: impl Into<String>) -> Status {
    Status::invalid_argument(message)
}

/// NOT_FOUND with NotFoundFailure.
pub(crate) fn not_found(message: impl Into<String>) -> Status {
    with_detail(
        Code::NotFound,
        message.into(),
        &details::NotFoundFailure::default(),
    )
}

/// FAILED_PRECONDITION with WorkflowNotReadyFailure.
pub(crate) fn workflow_not_ready(message: impl Into<String>) -> Status {
    with_detail(
        Code::FailedPrecondition,
        message.into(),
        &details::WorkflowNotReadyFailure {},
    )
}

/// PERMISSION_DENIED with PermissionDeniedFailure.
pub(crate) fn permission_denied(message: impl Into<String>) -> Status {
    with_detail(
        Code::PermissionDenied,
        message.into(),
        &details::PermissionDeniedFailure::default(),
    )
}

/// The result of one operation in a failed ExecuteMultiOperation.
#[derive(Debug)]
pub(crate) enum Operation {
    Done,
    /// Not done, because the other operation failed.
    Aborted,
    Failed(Status),
}

/// MultiOperationExecutionFailure: a status for each operation; the code is the failed one's.
pub(crate) fn multi_operation(start: Operation, update: Operation) -> Status {
    let mut code = None;
    let mut status = |operation| match operation {
        Operation::Done => details::multi_operation_execution_failure::OperationStatus::default(),
        Operation::Aborted => operation_status(&with_detail(
            Code::Aborted,
            "Operation was aborted.".to_owned(),
            &MultiOperationExecutionAborted {},
        )),
        Operation::Failed(status) => {
            code.get_or_insert(status.code());
            operation_status(&status)
        }
    };
    let statuses = vec![status(start), status(update)];
    with_detail(
        code.unwrap_or(Code::Aborted),
        "Update-with-Start could not be executed.".to_owned(),
        &details::MultiOperationExecutionFailure { statuses },
    )
}

fn operation_status(
    status: &Status,
) -> details::multi_operation_execution_failure::OperationStatus {
    let packed = rpc::Status::decode(status.details()).unwrap_or_default();
    details::multi_operation_execution_failure::OperationStatus {
        code: status.code().into(),
        message: fit::message(status.message()),
        details: packed.details,
    }
}

/// RESOURCE_EXHAUSTED for one workflow that is about to close.
pub(crate) fn workflow_closing() -> Status {
    with_detail(
        Code::ResourceExhausted,
        "workflow operation can not be applied because workflow is closing".to_owned(),
        &details::ResourceExhaustedFailure {
            cause: ResourceExhaustedCause::BusyWorkflow.into(),
            scope: ResourceExhaustedScope::Namespace.into(),
        },
    )
}

/// INVALID_ARGUMENT with QueryFailedFailure, both cut to what a status can carry.
pub(crate) fn query_failed(message: &str, failure: Option<Failure>) -> Status {
    with_detail(
        Code::InvalidArgument,
        fit::message(message),
        &details::QueryFailedFailure {
            failure: failure.map(fit::failure),
        },
    )
}

/// NOT_FOUND with NamespaceNotFoundFailure.
pub(crate) fn namespace_not_found(namespace: &str) -> Status {
    let detail = details::NamespaceNotFoundFailure {
        namespace: namespace.to_owned(),
    };
    with_detail(
        Code::NotFound,
        format!("Namespace {namespace} is not found."),
        &detail,
    )
}

/// FAILED_PRECONDITION with NamespaceInvalidStateFailure; starts need a registered namespace,
/// everything else takes a deprecated one as well.
pub(crate) fn namespace_invalid_state(
    namespace: String,
    state: i32,
    only_registered: bool,
) -> Status {
    let shown = match NamespaceState::try_from(state) {
        Ok(NamespaceState::Registered) => "Registered",
        Ok(NamespaceState::Deprecated) => "Deprecated",
        Ok(NamespaceState::Deleted) => "Deleted",
        Ok(NamespaceState::SoftDeleted) => "SoftDeleted",
        Ok(NamespaceState::Unspecified) | Err(_) => "Unspecified",
    };
    let (allowed, names): (&[NamespaceState], _) = if only_registered {
        (&[NamespaceState::Registered], "Registered")
    } else {
        (
            &[NamespaceState::Registered, NamespaceState::Deprecated],
            "Registered or Deprecated",
        )
    };
    let allowed_states = allowed.iter().map(|state| i32::from(*state)).collect();
    with_detail(
        Code::FailedPrecondition,
        format!("Namespace has invalid state: {shown}. Must be {names}."),
        &details::NamespaceInvalidStateFailure {
            namespace,
            state,
            allowed_states,
        },
    )
}

/// RESOURCE_EXHAUSTED for the whole system.
fn exhausted(cause: ResourceExhaustedCause, message: String) -> Status {
    exhausted_in(ResourceExhaustedScope::System, cause, message)
}

pub(crate) fn exhausted_in(
    scope: ResourceExhaustedScope,
    cause: ResourceExhaustedCause,
    message: String,
) -> Status {
    let scope = scope.into();
    with_detail(
        Code::ResourceExhausted,
        message,
        &details::ResourceExhaustedFailure {
            cause: cause.into(),
            scope,
        },
    )
}

/// Returns a status with one detail, encoded as gRPC clients expect it.
pub(crate) fn with_detail<M: Message + Name>(code: Code, message: String, detail: &M) -> Status {
    let any = prost_types::Any {
        type_url: format!("type.googleapis.com/{}", M::full_name()),
        value: detail.encode_to_vec(),
    };
    let packed = rpc::Status {
        code: code.into(),
        message: message.clone(),
        details: vec![any],
    };
    Status::with_details(code, message, Bytes::from(packed.encode_to_vec()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_carries_its_detail() {
        let status = convert_refusal(Refusal::NamespaceNotFound("n".to_owned()));
        assert_eq!(
            (status.code(), status.message()),
            (Code::NotFound, "Namespace n is not found.")
        );
        let packed = rpc::Status::decode(status.details()).unwrap();
        assert_eq!(packed.code, 5);
        assert_eq!(
            packed.details[0].type_url,
            "type.googleapis.com/temporal.api.errordetails.v1.NamespaceNotFoundFailure"
        );
        let detail = details::NamespaceNotFoundFailure::decode(&*packed.details[0].value).unwrap();
        assert_eq!(detail.namespace, "n");
    }

    #[test]
    fn a_state_names_what_is_allowed() {
        let status = namespace_invalid_state("n".to_owned(), 3, false);
        assert_eq!(
            status.message(),
            "Namespace has invalid state: Deleted. Must be Registered or Deprecated."
        );
        let status = convert_refusal(Refusal::NamespaceInvalidState {
            namespace: "n".to_owned(),
            state: 2,
        });
        assert_eq!(
            status.message(),
            "Namespace has invalid state: Deprecated. Must be Registered."
        );
    }
}
