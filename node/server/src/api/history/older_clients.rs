//! The close event for clients that follow a workflow into its next run only after continue-as-new.

use crate::api::call::Call;
use bytes::Bytes;
use prost::Message;
use steadfast_proto::temporal::enums::v1::{EventType, TimeoutType};
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::failure::v1::{Failure, TimeoutFailureInfo};
use steadfast_proto::temporal::history::v1::history_event::Attributes;
use steadfast_proto::temporal::history::v1::{
    History, WorkflowExecutionContinuedAsNewEventAttributes,
};
use tonic::metadata::MetadataMap;

const FEATURE: &str = "follows-next-run-id";

/// Returns whether a client might take the end of a run for the end of its workflow. A client without
/// a name is no older SDK: the Rust SDK sends none.
pub(super) fn misses_next_runs(call: &Call, headers: &MetadataMap) -> bool {
    let features = headers.get("supported-features");
    let features = features.and_then(|it| it.to_str().ok()).unwrap_or_default();
    !call.client_name.is_empty() && !features.split(',').any(|it| it == FEATURE)
}

/// Turns a close event that names a next run into WorkflowExecutionContinuedAsNew.
pub(super) fn show_next_run(encoded: Bytes) -> Bytes {
    // Payloads share the bytes, so a large result is not copied.
    let mut history = History::decode(encoded.clone()).unwrap_or_default();
    let Some(event) = history.events.last_mut() else {
        return encoded;
    };
    let mut continued = WorkflowExecutionContinuedAsNewEventAttributes::default();
    match event.attributes.take() {
        Some(Attributes::WorkflowExecutionCompletedEventAttributes(it)) => {
            continued.new_execution_run_id = it.new_execution_run_id;
            continued.last_completion_result = it.result;
        }
        Some(Attributes::WorkflowExecutionFailedEventAttributes(it)) => {
            continued.new_execution_run_id = it.new_execution_run_id;
            set_failure(&mut continued, it.failure);
        }
        Some(Attributes::WorkflowExecutionTimedOutEventAttributes(it)) => {
            continued.new_execution_run_id = it.new_execution_run_id;
            set_failure(&mut continued, Some(time_out()));
        }
        Some(_) | None => {}
    }
    if continued.new_execution_run_id.is_empty() {
        return encoded;
    }
    event.set_event_type(EventType::WorkflowExecutionContinuedAsNew);
    event.attributes = Some(Attributes::WorkflowExecutionContinuedAsNewEventAttributes(
        continued,
    ));
    history.encode_to_vec().into()
}

#[expect(deprecated, reason = "only older clients get this event")]
fn set_failure(
    continued: &mut WorkflowExecutionContinuedAsNewEventAttributes,
    failure: Option<Failure>,
) {
    continued.failure = failure;
}

fn time_out() -> Failure {
    let info = TimeoutFailureInfo {
        timeout_type: TimeoutType::StartToClose.into(),
        last_heartbeat_details: None,
    };
    Failure {
        message: "workflow timeout".to_owned(),
        source: "Server".to_owned(),
        failure_info: Some(FailureInfo::TimeoutFailureInfo(info)),
        ..Failure::default()
    }
}
