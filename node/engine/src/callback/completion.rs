//! What a callback reports: the outcome of its workflow, update or activity, as that of a Nexus
//! operation.

use crate::event::Attributes;
use crate::id::{ExecutionKind, RunRef};
use crate::outgoing::{Completion, CompletionOutcome};
use crate::proto::Proto;
use crate::read::update::UpdateStage;
use crate::read::{self, history};
use crate::reply::Fault;
use crate::tables::{ActivityRun, Callback, Run, Tables};
use steadfast_proto::temporal::activity::v1::activity_execution_outcome::Value as ActivityValue;
use steadfast_proto::temporal::common::v1::link::workflow_event::{
    EventReference, Reference, RequestIdReference,
};
use steadfast_proto::temporal::common::v1::{Link, Payloads, link};
use steadfast_proto::temporal::enums::v1::{ActivityExecutionStatus, EventType};
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::failure::v1::{
    CanceledFailureInfo, Failure, TerminatedFailureInfo, TimeoutFailureInfo,
};
use steadfast_proto::temporal::update::v1::outcome::Value as UpdateValue;

/// SDKs put the token of the operation into this header of its callback.
const OPERATION_TOKEN_HEADER: &str = "nexus-operation-token";

/// Returns the completion of a scheduled callback; `None` if its run is deleted.
pub(super) fn of(
    tables: &dyn Tables,
    run: &RunRef,
    callback: &Callback,
) -> Result<Option<Completion>, Fault> {
    let Some(namespace) = read::namespace::by_number(tables, run.namespace)? else {
        return Ok(None);
    };
    let namespace = namespace.name.clone();
    let (outcome, started_at, link) = if run.kind == ExecutionKind::Activity {
        let Some(found) = read::activity::activity_run(tables, run)? else {
            return Ok(None);
        };
        let link = link::Variant::Activity(link::Activity {
            namespace,
            activity_id: run.id.clone(),
            run_id: found.run_id.clone(),
        });
        (of_activity(&found), found.scheduled_at, link)
    } else {
        let Some(found) = read::run(tables, run)? else {
            return Ok(None);
        };
        let outcome = match (&callback.update_failure, &callback.update_id) {
            (Some(failure), _) => CompletionOutcome::Failed(failure.clone()),
            (None, Some(update_id)) => of_update(tables, &found, update_id)?,
            (None, None) => of_workflow(tables, &found)?,
        };
        let link = link::Variant::WorkflowEvent(link::WorkflowEvent {
            namespace,
            workflow_id: run.id.clone(),
            run_id: found.run_id.clone(),
            reference: Some(attaching_event(&found, callback)),
        });
        (outcome, found.times.started_at, link)
    };
    let headers = callback.nexus().map(|nexus| nexus.header.clone());
    let headers = headers.unwrap_or_default();
    let operation_token = headers.get(OPERATION_TOKEN_HEADER).cloned();
    let variant = Some(link);
    Ok(Some(Completion {
        outcome,
        operation_token: operation_token.unwrap_or_default(),
        start_time: Some(started_at),
        close_time: Some(callback.triggered_at),
        links: vec![Proto(Link { variant })],
        headers,
    }))
}

/// Refers to the event that a callback's request has caused.
fn attaching_event(run: &Run, callback: &Callback) -> Reference {
    let event_type = if callback.update_id.is_some() {
        EventType::WorkflowExecutionUpdateAccepted
    } else if callback.request_id != run.start_request_id {
        EventType::WorkflowExecutionOptionsUpdated
    } else {
        return Reference::EventRef(EventReference {
            event_id: 1,
            event_type: EventType::WorkflowExecutionStarted.into(),
        });
    };
    Reference::RequestIdRef(RequestIdReference {
        request_id: callback.request_id.clone(),
        event_type: event_type.into(),
    })
}

fn of_workflow(tables: &dyn Tables, run: &Run) -> Result<CompletionOutcome, Fault> {
    let event_id = run.close.as_ref().map_or(0, |close| close.event_id);
    let event = history::decode_events(history::event(tables, run, event_id)?)?.pop();
    let failure = |message: &str, info| {
        Proto(Failure {
            message: message.to_owned(),
            failure_info: Some(info),
            ..Failure::default()
        })
    };
    Ok(match event.and_then(|event| event.attributes) {
        Some(Attributes::WorkflowExecutionCompletedEventAttributes(end)) => succeeded(end.result),
        Some(Attributes::WorkflowExecutionFailedEventAttributes(end)) => failed(end.failure),
        Some(Attributes::WorkflowExecutionCanceledEventAttributes(end)) => {
            let info = FailureInfo::CanceledFailureInfo(CanceledFailureInfo {
                details: end.details,
                ..CanceledFailureInfo::default()
            });
            CompletionOutcome::Canceled(failure("operation canceled", info))
        }
        // As in Temporal, the reason and the kind of the time-out stay with the handler.
        Some(Attributes::WorkflowExecutionTerminatedEventAttributes(_)) => {
            let info = FailureInfo::TerminatedFailureInfo(TerminatedFailureInfo::default());
            CompletionOutcome::Failed(failure("operation terminated", info))
        }
        Some(Attributes::WorkflowExecutionTimedOutEventAttributes(_)) => {
            let info = FailureInfo::TimeoutFailureInfo(TimeoutFailureInfo::default());
            CompletionOutcome::Failed(failure("operation exceeded internal timeout", info))
        }
        Some(_) | None => {
            let text = format!("event {event_id} of run {} has no outcome", run.run_id);
            return Err(Fault::Decode(text));
        }
    })
}

fn of_update(tables: &dyn Tables, run: &Run, update_id: &str) -> Result<CompletionOutcome, Fault> {
    let stage = read::update::find(tables, run, update_id)?.map(|found| found.stage);
    let Some(UpdateStage::Completed(outcome)) = stage else {
        let text = format!("update {update_id} of run {} has no outcome", run.run_id);
        return Err(Fault::Decode(text));
    };
    Ok(match outcome.value {
        Some(UpdateValue::Success(result)) => succeeded(Some(result)),
        Some(UpdateValue::Failure(failure)) => failed(Some(failure)),
        None => succeeded(None),
    })
}

fn of_activity(run: &ActivityRun) -> CompletionOutcome {
    let is_canceled = run.status == i32::from(ActivityExecutionStatus::Canceled);
    match read::activity::outcome(run).and_then(|outcome| outcome.value) {
        Some(ActivityValue::Result(result)) => succeeded(Some(result)),
        Some(ActivityValue::Failure(failure)) if is_canceled => {
            CompletionOutcome::Canceled(Proto(failure))
        }
        Some(ActivityValue::Failure(failure)) => failed(Some(failure)),
        None => failed(None),
    }
}

/// A Nexus operation has one result, so further payloads are left out.
fn succeeded(result: Option<Payloads>) -> CompletionOutcome {
    let first = result.and_then(|result| result.payloads.into_iter().next());
    CompletionOutcome::Succeeded(first.map(Proto))
}

fn failed(failure: Option<Failure>) -> CompletionOutcome {
    CompletionOutcome::Failed(Proto(failure.unwrap_or_default()))
}
