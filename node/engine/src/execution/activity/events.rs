//! Writes the events that end a workflow's activity.
//!
//! The Started event is written just before the closing event, with the start time of the last
//! attempt. Earlier attempts leave no event. While a worker has the workflow task, both events are
//! buffered.

use crate::event::{Attributes, NewEvent};
use crate::execution::{Execution, poll_request_id};
use crate::id::RunRef;
use crate::owner::{ActivityEnd, Owner};
use crate::reply::Fault;
use crate::tables::{Activity, ActivityState, WriteSet, keys, large_part};
use steadfast_proto::temporal::common::v1::Priority;
use steadfast_proto::temporal::history::v1::{
    ActivityTaskCanceledEventAttributes, ActivityTaskCompletedEventAttributes,
    ActivityTaskFailedEventAttributes, ActivityTaskStartedEventAttributes,
    ActivityTaskTimedOutEventAttributes,
};

impl<'tables> Owner<'tables> for Execution<'_, 'tables> {
    fn set(&self) -> &WriteSet<'tables> {
        self.set
    }

    fn set_mut(&mut self) -> &mut WriteSet<'tables> {
        self.set
    }

    fn reference(&self) -> &RunRef {
        &self.run.run
    }

    fn run_id(&self) -> &str {
        &self.run.run_id
    }

    fn run(&self) -> Option<&crate::tables::Run> {
        Some(&self.run)
    }

    fn is_active(&self) -> bool {
        self.is_open() && self.run.quarantined.is_empty()
    }

    fn is_paused(&self) -> bool {
        self.run.is_paused()
    }

    fn priority(&self) -> Option<&Priority> {
        self.run.priority.as_deref()
    }

    fn count_transition(&mut self) {
        self.run.state_transitions += 1;
    }

    fn end_activity(&mut self, activity: &mut Activity, end: ActivityEnd) -> Result<(), Fault> {
        let was_started = matches!(activity.state, ActivityState::Started { .. });
        let is_cancel = matches!(end, ActivityEnd::Canceled { .. });
        let attributes = write_end(self, activity, end)?;
        forget(self, activity);
        if activity.added.pause.is_some() {
            let ended = activity.paused_type().map(|name| (name, false));
            self.note_pauses(Vec::from_iter(ended))?;
        }
        if is_cancel && !was_started {
            // The event is buffered, so that it follows the events of the other commands.
            self.buffer(NewEvent::from(attributes));
            return Ok(());
        }
        self.add_or_buffer(attributes)?;
        self.schedule_workflow_task()
    }
}

/// Writes the Started event, and returns the attributes of the closing event.
fn write_end(
    execution: &mut Execution<'_, '_>,
    activity: &Activity,
    end: ActivityEnd,
) -> Result<Attributes, Fault> {
    let scheduled_event_id = activity.scheduled_event_id;
    Ok(match end {
        ActivityEnd::Completed { result, identity } => {
            // If no worker started the activity, the Started event names the client that completes
            // it.
            let started_event_id = add_started(execution, activity, Some(&identity))?;
            Attributes::ActivityTaskCompletedEventAttributes(ActivityTaskCompletedEventAttributes {
                result,
                scheduled_event_id,
                started_event_id,
                identity,
                ..ActivityTaskCompletedEventAttributes::default()
            })
        }
        ActivityEnd::Failed {
            failure,
            retry_state,
            identity,
        } => Attributes::ActivityTaskFailedEventAttributes(ActivityTaskFailedEventAttributes {
            failure,
            scheduled_event_id,
            started_event_id: add_started(execution, activity, None)?,
            identity,
            retry_state: retry_state.into(),
            ..ActivityTaskFailedEventAttributes::default()
        }),
        ActivityEnd::Canceled { details, identity } => {
            Attributes::ActivityTaskCanceledEventAttributes(ActivityTaskCanceledEventAttributes {
                details,
                latest_cancel_requested_event_id: activity.cancel_requested_event_id,
                scheduled_event_id,
                started_event_id: add_started(execution, activity, None)?,
                identity,
                ..ActivityTaskCanceledEventAttributes::default()
            })
        }
        ActivityEnd::TimedOut {
            failure,
            retry_state,
        } => Attributes::ActivityTaskTimedOutEventAttributes(ActivityTaskTimedOutEventAttributes {
            failure: Some(failure),
            scheduled_event_id,
            started_event_id: add_started(execution, activity, None)?,
            retry_state: retry_state.into(),
        }),
    })
}

/// Adds the Started event of the attempt that ends, and returns its id. Returns 0 when the event is
/// buffered, or when no worker started the activity and `fallback_identity` is `None`.
#[expect(deprecated, reason = "Temporal still writes the worker's version")]
fn add_started(
    execution: &mut Execution<'_, '_>,
    activity: &Activity,
    fallback_identity: Option<&str>,
) -> Result<i64, Fault> {
    let now = execution.set.now;
    let (at, identity) = match (activity.state, fallback_identity) {
        (ActivityState::Started { at }, _) => (at, activity.started_identity.as_str()),
        (
            ActivityState::Queued { .. } | ActivityState::Backoff { .. } | ActivityState::Paused,
            fallback,
        ) => match fallback {
            Some(identity) => (now, identity),
            None => return Ok(0),
        },
    };
    let attributes = ActivityTaskStartedEventAttributes {
        scheduled_event_id: activity.scheduled_event_id,
        identity: identity.to_owned(),
        request_id: activity
            .started_poll
            .map(poll_request_id)
            .unwrap_or_default(),
        attempt: activity.attempt,
        last_failure: activity.last_failure.clone().map(|failure| failure.0),
        worker_version: execution.set.version_stamp(&activity.started_version),
        ..ActivityTaskStartedEventAttributes::default()
    };
    let event = NewEvent::from(Attributes::ActivityTaskStartedEventAttributes(attributes));
    if execution.has_started_workflow_task() {
        execution.buffer_at(event, at);
        return Ok(0);
    }
    Ok(execution.add_event_at(event, at))
}

/// Removes an activity's records.
fn forget(execution: &mut Execution<'_, '_>, activity: &Activity) {
    let run = &execution.run.run;
    large_part::delete_holder(execution.set, run, activity);
    execution.set.delete(keys::activity_by_id_key(
        run,
        &activity.scheduled.activity_id,
    ));
    assert!(
        execution.run.pending_activities > 0,
        "a pending activity is counted"
    );
    execution.run.pending_activities -= 1;
}
