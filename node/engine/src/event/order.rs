//! Follows what is open at each point of a history, and finds an event that is out of place.

use super::Attributes;
use crate::execution::nexus::ended_operation;
use std::collections::BTreeMap;
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::history::v1::HistoryEvent;

/// Stands for the id of a buffered event. An end refers to such a start with 0.
pub(crate) const BUFFERED: i64 = -1;

#[derive(Debug, Clone, PartialEq, Eq)]
enum Item {
    Task,
    Activity,
    Child,
    Signal,
    Cancel,
    Operation,
    Timer(String),
    Update(String),
}

/// What an event does to an item. The numbers are the ids of the item's first and started events.
enum Step {
    Open(Item),
    Start(Item, i64),
    Mention(Item, i64),
    /// An end that does not repeat the id of the started event has `None`.
    End(Item, i64, Option<i64>),
}

/// The open items by the ids of their first events, each with its started event (0 before the start).
#[derive(Debug, Default)]
pub(crate) struct OpenItems(BTreeMap<i64, (Item, i64)>);

impl OpenItems {
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// Adds an event and returns whether it fits the events before it.
    pub(crate) fn add(&mut self, event: &HistoryEvent) -> bool {
        let Some(attributes) = &event.attributes else {
            return false;
        };
        match step_of(attributes).or_else(|| external_step_of(attributes)) {
            Some(Step::Open(item)) => self.0.insert(event.event_id, (item, 0)).is_none(),
            Some(Step::Start(item, id)) => match self.0.get_mut(&id) {
                Some((open, started @ 0)) if *open == item => {
                    *started = event.event_id;
                    true
                }
                Some(_) | None => false,
            },
            Some(Step::Mention(item, id)) => self.0.get(&id).is_some_and(|(open, _)| *open == item),
            Some(Step::End(item, id, named)) => {
                self.0.remove(&id).is_some_and(|(open, started)| {
                    open == item && named.is_none_or(|named| named == started.max(0))
                })
            }
            None => true,
        }
    }
}

fn step_of(attributes: &Attributes) -> Option<Step> {
    use {Attributes as A, Item::*, Step::*};
    Some(match attributes {
        A::WorkflowTaskScheduledEventAttributes(_) => Open(Task),
        A::WorkflowTaskStartedEventAttributes(it) => Start(Task, it.scheduled_event_id),
        A::WorkflowTaskCompletedEventAttributes(it) => {
            End(Task, it.scheduled_event_id, Some(it.started_event_id))
        }
        A::WorkflowTaskFailedEventAttributes(it) => {
            End(Task, it.scheduled_event_id, Some(it.started_event_id))
        }
        A::WorkflowTaskTimedOutEventAttributes(it) => {
            End(Task, it.scheduled_event_id, Some(it.started_event_id))
        }
        A::ActivityTaskScheduledEventAttributes(_) => Open(Activity),
        A::ActivityTaskStartedEventAttributes(it) => Start(Activity, it.scheduled_event_id),
        A::ActivityTaskCompletedEventAttributes(it) => {
            End(Activity, it.scheduled_event_id, Some(it.started_event_id))
        }
        A::ActivityTaskFailedEventAttributes(it) => {
            End(Activity, it.scheduled_event_id, Some(it.started_event_id))
        }
        A::ActivityTaskTimedOutEventAttributes(it) => {
            End(Activity, it.scheduled_event_id, Some(it.started_event_id))
        }
        A::ActivityTaskCanceledEventAttributes(it) => {
            End(Activity, it.scheduled_event_id, Some(it.started_event_id))
        }
        A::TimerStartedEventAttributes(it) => Open(Timer(it.timer_id.clone())),
        A::TimerFiredEventAttributes(it) => {
            End(Timer(it.timer_id.clone()), it.started_event_id, None)
        }
        A::TimerCanceledEventAttributes(it) => {
            End(Timer(it.timer_id.clone()), it.started_event_id, None)
        }
        A::WorkflowExecutionUpdateAcceptedEventAttributes(it) => {
            Open(Update(it.protocol_instance_id.clone()))
        }
        A::WorkflowExecutionUpdateCompletedEventAttributes(it) => {
            let update_id = it.meta.as_ref().map(|meta| meta.update_id.clone());
            End(
                Update(update_id.unwrap_or_default()),
                it.accepted_event_id,
                None,
            )
        }
        _ => return None,
    })
}

/// As [`step_of`], for children, requests to other workflows, and Nexus operations.
fn external_step_of(attributes: &Attributes) -> Option<Step> {
    use {Attributes as A, Item::*, Step::*};
    Some(match attributes {
        A::StartChildWorkflowExecutionInitiatedEventAttributes(_) => Open(Child),
        A::ChildWorkflowExecutionStartedEventAttributes(it) => Start(Child, it.initiated_event_id),
        A::StartChildWorkflowExecutionFailedEventAttributes(it) => {
            End(Child, it.initiated_event_id, Some(0))
        }
        A::ChildWorkflowExecutionCompletedEventAttributes(it) => {
            End(Child, it.initiated_event_id, Some(it.started_event_id))
        }
        A::ChildWorkflowExecutionFailedEventAttributes(it) => {
            End(Child, it.initiated_event_id, Some(it.started_event_id))
        }
        A::ChildWorkflowExecutionCanceledEventAttributes(it) => {
            End(Child, it.initiated_event_id, Some(it.started_event_id))
        }
        A::ChildWorkflowExecutionTimedOutEventAttributes(it) => {
            End(Child, it.initiated_event_id, Some(it.started_event_id))
        }
        A::ChildWorkflowExecutionTerminatedEventAttributes(it) => {
            End(Child, it.initiated_event_id, Some(it.started_event_id))
        }
        A::SignalExternalWorkflowExecutionInitiatedEventAttributes(_) => Open(Signal),
        A::SignalExternalWorkflowExecutionFailedEventAttributes(it) => {
            End(Signal, it.initiated_event_id, None)
        }
        A::ExternalWorkflowExecutionSignaledEventAttributes(it) => {
            End(Signal, it.initiated_event_id, None)
        }
        A::RequestCancelExternalWorkflowExecutionInitiatedEventAttributes(_) => Open(Cancel),
        A::RequestCancelExternalWorkflowExecutionFailedEventAttributes(it) => {
            End(Cancel, it.initiated_event_id, None)
        }
        A::ExternalWorkflowExecutionCancelRequestedEventAttributes(it) => {
            End(Cancel, it.initiated_event_id, None)
        }
        A::NexusOperationScheduledEventAttributes(_) => Open(Operation),
        A::NexusOperationStartedEventAttributes(it) => Start(Operation, it.scheduled_event_id),
        A::NexusOperationCancelRequestedEventAttributes(it) => {
            Mention(Operation, it.scheduled_event_id)
        }
        other => End(Operation, ended_operation(other)?, None),
    })
}

/// Returns whether the event may have been buffered, because no command wrote it.
pub(crate) fn may_be_buffered(event: &HistoryEvent) -> bool {
    matches!(
        event.event_type(),
        EventType::StartChildWorkflowExecutionFailed
            | EventType::ChildWorkflowExecutionStarted
            | EventType::ChildWorkflowExecutionCompleted
            | EventType::ChildWorkflowExecutionFailed
            | EventType::ChildWorkflowExecutionCanceled
            | EventType::ChildWorkflowExecutionTimedOut
            | EventType::ChildWorkflowExecutionTerminated
            | EventType::SignalExternalWorkflowExecutionFailed
            | EventType::ExternalWorkflowExecutionSignaled
            | EventType::RequestCancelExternalWorkflowExecutionFailed
            | EventType::ExternalWorkflowExecutionCancelRequested
            | EventType::ActivityTaskStarted
            | EventType::NexusOperationStarted
            | EventType::WorkflowExecutionUpdateAdmitted
            | EventType::ActivityTaskCompleted
            | EventType::ActivityTaskFailed
            | EventType::ActivityTaskTimedOut
            | EventType::ActivityTaskCanceled
            | EventType::WorkflowExecutionSignaled
            | EventType::WorkflowExecutionCancelRequested
            | EventType::WorkflowExecutionOptionsUpdated
            | EventType::WorkflowExecutionPaused
            | EventType::WorkflowExecutionUnpaused
            | EventType::TimerFired
            | EventType::NexusOperationCompleted
            | EventType::NexusOperationFailed
            | EventType::NexusOperationCanceled
            | EventType::NexusOperationTimedOut
            | EventType::NexusOperationCancelRequestCompleted
            | EventType::NexusOperationCancelRequestFailed
    )
}
