//! The callbacks in the descriptions of workflows and standalone activities.

use super::all;
use crate::id::RunRef;
use crate::reply::Fault;
use crate::tables::{Callback, CallbackState, Tables};
use steadfast_proto::temporal::activity::v1 as activity;
use steadfast_proto::temporal::callback::v1::CallbackInfo;
use steadfast_proto::temporal::enums::v1::CallbackState as Shown;
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::failure::v1::{ApplicationFailureInfo, Failure};
use steadfast_proto::temporal::workflow::v1 as workflow;

/// Returns the callbacks of a workflow's run and of its updates.
pub(crate) fn of_workflow(
    tables: &dyn Tables,
    run: &RunRef,
) -> Result<Vec<workflow::CallbackInfo>, Fault> {
    use workflow::callback_info::trigger::Variant;
    use workflow::callback_info::{Trigger, UpdateWorkflowExecutionCompleted, WorkflowClosed};
    let shown = |mut callback: Callback| {
        let variant = Some(match callback.update_id.take() {
            Some(update_id) => {
                Variant::UpdateWorkflowExecutionCompleted(UpdateWorkflowExecutionCompleted {
                    update_id,
                })
            }
            None => Variant::WorkflowClosed(WorkflowClosed {}),
        });
        info(callback).map(|info| workflow::CallbackInfo {
            callback: info.callback,
            trigger: Some(Trigger { variant }),
            registration_time: info.registration_time,
            state: info.state,
            attempt: info.attempt,
            last_attempt_complete_time: info.last_attempt_complete_time,
            last_attempt_failure: info.last_attempt_failure,
            next_attempt_schedule_time: info.next_attempt_schedule_time,
            ..Default::default()
        })
    };
    Ok(all(tables, run)?.into_iter().filter_map(shown).collect())
}

/// Returns the callbacks of a standalone activity.
pub fn of_activity(
    tables: &dyn Tables,
    run: &RunRef,
) -> Result<Vec<activity::CallbackInfo>, Fault> {
    use activity::callback_info::trigger::Variant;
    use activity::callback_info::{ActivityClosed, Trigger};
    let shown = |callback| activity::CallbackInfo {
        trigger: Some(Trigger {
            variant: Some(Variant::ActivityClosed(ActivityClosed {})),
        }),
        info: info(callback),
    };
    Ok(all(tables, run)?.into_iter().map(shown).collect())
}

fn info(callback: Callback) -> Option<CallbackInfo> {
    let (state, next_attempt_at) = match callback.state {
        CallbackState::Tentative => return None,
        CallbackState::Standby => (Shown::Standby, None),
        CallbackState::Scheduled => (Shown::Scheduled, None),
        CallbackState::BackingOff { until } => (Shown::BackingOff, Some(until.to_proto())),
        CallbackState::Succeeded => (Shown::Succeeded, None),
        CallbackState::Failed => (Shown::Failed, None),
    };
    let failure = |message| Failure {
        message,
        failure_info: Some(FailureInfo::ApplicationFailureInfo(
            ApplicationFailureInfo {
                non_retryable: state == Shown::Failed,
                ..ApplicationFailureInfo::default()
            },
        )),
        ..Failure::default()
    };
    Some(CallbackInfo {
        callback: Some(callback.target.0),
        registration_time: Some(callback.registered_at.to_proto()),
        state: state.into(),
        attempt: callback.attempt,
        last_attempt_complete_time: (callback.attempt > 0)
            .then(|| callback.last_attempt_at.to_proto()),
        last_attempt_failure: callback.last_failure.map(failure),
        next_attempt_schedule_time: next_attempt_at,
        ..CallbackInfo::default()
    })
}
