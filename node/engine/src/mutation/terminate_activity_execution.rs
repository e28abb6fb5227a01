//! TerminateActivityExecution: ends an activity at once. A late answer of its worker is refused.

use super::handler::{Handler, Source};
use crate::activity_execution::ActivityExecution;
use crate::read::activity::status_name;
use crate::reply::{Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{EndRequest, WriteSet};
use steadfast_proto::temporal::enums::v1::ActivityExecutionStatus;
use steadfast_proto::temporal::workflowservice::v1::TerminateActivityExecutionRequest;

pub(super) struct TerminateActivityExecution<'a>(pub(super) &'a TerminateActivityExecutionRequest);

impl Handler for TerminateActivityExecution<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        let (namespace, run_id) = (&request.namespace, &request.run_id);
        let mut execution = ActivityExecution::find(set, namespace, &request.activity_id, run_id)?;
        if !execution.is_open() {
            return repeat(&execution, &request.request_id);
        }
        execution.terminate(&request.reason, &request.identity)?;
        // The outcome has the reason of the termination. Descriptions show that of a cancellation.
        let canceled = execution.run.end_request.take();
        let canceled = canceled.filter(|_| execution.set.follows(Rule::StandaloneActivityEnds));
        execution.run.end_request = Some(EndRequest {
            request_id: request.request_id.clone(),
            identity: request.identity.clone(),
            reason: canceled.map_or_else(|| request.reason.clone(), |canceled| canceled.reason),
        });
        execution.finish()?;
        Ok(Reply::Done)
    }
}

/// Answers a request for an activity that has ended. Only a repetition of the request that ended
/// the activity succeeds.
fn repeat(execution: &ActivityExecution<'_, '_>, request_id: &str) -> Result<Reply, Stop> {
    let run = &execution.run;
    let text = match &run.end_request {
        Some(ended) if run.status == i32::from(ActivityExecutionStatus::Terminated) => {
            if ended.request_id == request_id {
                return Ok(Reply::Done);
            }
            let ended = &ended.request_id;
            format!("already terminated with request ID {ended}")
        }
        Some(_) | None => format!("invalid transition from {}", status_name(run.status)),
    };
    Err(Refusal::FailedPrecondition(text).into())
}
