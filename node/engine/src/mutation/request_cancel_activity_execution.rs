//! RequestCancelActivityExecution. An activity that no worker runs ends at once. Otherwise its
//! worker learns of the request with its next heartbeat.

use super::handler::{Handler, Source};
use crate::activity_execution::ActivityExecution;
use crate::execution::activity;
use crate::proto::json_payloads;
use crate::read::activity::status_name;
use crate::reply::{Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{ActivityState, CallHash, EndRequest, WriteSet};
use steadfast_proto::temporal::enums::v1::ActivityExecutionStatus;
use steadfast_proto::temporal::workflowservice::v1::RequestCancelActivityExecutionRequest;

/// Marks a requested cancellation. For an activity of a workflow, the event id is in its place.
const REQUESTED: i64 = 1;

pub(super) struct RequestCancelActivityExecution<'a>(
    pub(super) &'a RequestCancelActivityExecutionRequest,
);

impl Handler for RequestCancelActivityExecution<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        let (namespace, run_id) = (&request.namespace, &request.run_id);
        let mut execution = ActivityExecution::find(set, namespace, &request.activity_id, run_id)?;
        let earlier = execution.run.end_request.as_ref();
        let is_repeated = !request.request_id.is_empty()
            && execution.run.status != i32::from(ActivityExecutionStatus::Terminated)
            && earlier.is_some_and(|earlier| earlier.request_id == request.request_id);
        if is_repeated {
            return Ok(Reply::Done);
        }
        // A termination replaces the end request, so the activity remembers the call, too.
        let mut pending = execution.activity()?;
        if !request.request_id.is_empty()
            && execution.set.follows(Rule::RepeatedRequests)
            && !CallHash::of(&["cancel", &request.request_id]).add_to(&mut pending.added.calls)
        {
            return Ok(Reply::Done);
        }
        if !execution.is_open() {
            let status = status_name(execution.run.status);
            let text = format!("activity is in terminal state {status}");
            return Err(Refusal::FailedPrecondition(text).into());
        }
        if let Some(earlier) = &execution.run.end_request {
            let earlier = &earlier.request_id;
            let text = format!("cancellation already requested with request ID {earlier}");
            return Err(Refusal::FailedPrecondition(text).into());
        }
        execution.run.end_request = Some(EndRequest {
            request_id: request.request_id.clone(),
            identity: request.identity.clone(),
            reason: request.reason.clone(),
        });
        if matches!(pending.state, ActivityState::Started { .. }) {
            activity::note_cancel_request(&mut execution, pending, REQUESTED);
        } else {
            pending.cancel_requested_event_id = REQUESTED;
            let details = json_payloads(&request.reason);
            activity::cancel(
                &mut execution,
                &mut pending,
                Some(details),
                &request.identity,
            )?;
        }
        execution.finish()?;
        Ok(Reply::Done)
    }
}
