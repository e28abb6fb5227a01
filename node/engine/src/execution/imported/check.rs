//! Checks a foreign history before the replay, which trusts its events.

use crate::event::order::{BUFFERED, OpenItems, may_be_buffered};
use crate::event::{Attributes, event_type};
use crate::execution::child::started_event_id_of;
use crate::id::NamespaceNumber;
use crate::import::{check_id, decode, invalid, time};
use crate::limits::BUFFERED_EVENTS_MAX;
use crate::reply::{Refusal, Stop};
use crate::tables::WriteSet;
use crate::time::Timestamp;
use bytes::Bytes;
use std::collections::BTreeSet;
use steadfast_proto::temporal::common::v1::{SearchAttributes, WorkflowExecution};
use steadfast_proto::temporal::enums::v1::{
    EventType, TaskQueueKind, WorkflowExecutionStatus as Status,
};
use steadfast_proto::temporal::history::v1::{History, HistoryEvent};
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionInfo;

/// A run ends after the transaction that exceeds the limit of its history, so it can have this many
/// events more.
const EXCESS_EVENTS: i64 = 10_000;
/// Limits what is pending at any point of a history. Each item becomes at least one record.
const PENDING_MAX: usize = 20_000;
/// Limits the search attributes that one history can add to its namespace.
const ATTRIBUTE_EVENTS_MAX: usize = 1_000;

/// What the import must know of a history before it writes.
#[derive(Debug, Default)]
pub(crate) struct Outline {
    pub(super) first: HistoryEvent,
    pub(super) last_event_id: i64,
    /// The time of the first event, or of the reset that created the run.
    pub(crate) started_at: Timestamp,
    pub(crate) close: Option<Close>,
    /// The run whose reset created this one; empty if there is none.
    pub(super) base_run_id: String,
    pub(super) has_had_task: bool,
    /// The last event that ended a workflow task; 0 if there is none.
    pub(super) task_ended_event_id: i64,
    /// Whether the workflow has yet to see an event, or to complete a failed task.
    pub(super) needs_task: bool,
    /// The tasks outside of sticky queues that have failed since the last completed one.
    pub(super) failed_tasks: i32,
    /// The events of the pending workflow task.
    pub(super) task: Vec<HistoryEvent>,
    /// The names and types of the search attributes that the events set.
    pub(crate) attributes: Vec<SearchAttributes>,
    updates: BTreeSet<String>,
}

#[derive(Debug)]
pub(crate) struct Close {
    pub(super) status: Status,
    pub(crate) at: Timestamp,
    pub(super) next_run_id: String,
}

/// Refuses a history that is cut, out of order, too long or contradictory, and names the event.
pub(crate) fn check(
    set: &WriteSet<'_>,
    namespace: NamespaceNumber,
    parts: &[Bytes],
    buffered: &[HistoryEvent],
    run_id: &str,
) -> Result<Outline, Stop> {
    let events_max = set
        .limits_by_number(namespace)?
        .history_count_max
        .saturating_add(EXCESS_EVENTS);
    let (mut outline, mut open) = (Outline::default(), OpenItems::default());
    for part in parts {
        for event in decode::<History>(set, part)?.events {
            let id = outline.last_event_id + 1;
            let checked = match event.event_id {
                other if other != id => Err(invalid(format!(
                    "it is missing or out of order; event {other} stands in its place"
                ))),
                _ if id > events_max => Err(invalid(
                    "the history is far longer than limit.historyCount.error; raise that limit",
                )),
                _ => check_event(set, &event, &mut open).and_then(|()| outline.add(event, run_id)),
            };
            checked.map_err(|stop| at(&format!("event {id}"), stop))?;
        }
    }
    if outline.last_event_id == 0 {
        return Err(invalid("event 1: it is missing"));
    }
    let has_room =
        outline.close.is_none() && buffered.len() as u64 <= u64::from(BUFFERED_EVENTS_MAX);
    for (number, event) in (1..).zip(buffered) {
        let mut event = as_buffered(event.clone());
        event.event_id = BUFFERED;
        let checked = match has_room && may_be_buffered(&event) {
            true => check_event(set, &event, &mut open),
            false => Err(invalid("it cannot wait in the buffer of this run")),
        };
        checked.map_err(|stop| at(&format!("buffered event {number}"), stop))?;
    }
    Ok(outline)
}

fn at(event: &str, stop: Stop) -> Stop {
    match stop {
        Stop::Refused(Refusal::InvalidArgument(text)) => invalid(format!("{event}: {text}")),
        other @ (Stop::Refused(_) | Stop::RefusedWithChanges(_) | Stop::Faulted(_)) => other,
    }
}

/// Temporal marks an id that is not known yet with a negative number. Here it is 0.
pub(super) fn as_buffered(mut event: HistoryEvent) -> HistoryEvent {
    (event.event_id, event.task_id) = (0, 0);
    let started_event_id = match &mut event.attributes {
        Some(Attributes::ActivityTaskCompletedEventAttributes(end)) => {
            Some(&mut end.started_event_id)
        }
        Some(Attributes::ActivityTaskFailedEventAttributes(end)) => Some(&mut end.started_event_id),
        Some(Attributes::ActivityTaskTimedOutEventAttributes(end)) => {
            Some(&mut end.started_event_id)
        }
        Some(Attributes::ActivityTaskCanceledEventAttributes(end)) => {
            Some(&mut end.started_event_id)
        }
        Some(other) => started_event_id_of(other),
        None => None,
    };
    if let Some(id) = started_event_id {
        *id = (*id).max(0);
    }
    event
}

fn check_event(set: &WriteSet<'_>, event: &HistoryEvent, open: &mut OpenItems) -> Result<(), Stop> {
    let Some(attributes) = &event.attributes else {
        return Err(invalid(format!(
            "it has no attributes, or this server does not know its type {}",
            event.event_type
        )));
    };
    if event_type(attributes) != event.event_type() || time(event.event_time.as_ref()).is_none() {
        return Err(invalid("it has no time, or the attributes of another type"));
    }
    if let Attributes::WorkflowExecutionTimeSkippingTransitionedEventAttributes(_) = attributes {
        return Err(invalid(
            "this server does not skip time for single workflows",
        ));
    }
    if !open.add(event) {
        let name = event
            .event_type()
            .as_str_name()
            .trim_start_matches("EVENT_TYPE_");
        return Err(invalid(format!(
            "{name} refers to an event that is missing, of another kind, or has ended"
        )));
    }
    if open.len() > PENDING_MAX {
        return Err(invalid(format!(
            "more than {PENDING_MAX} activities, timers and children are pending"
        )));
    }
    ids_of(attributes)
        .into_iter()
        .try_for_each(|id| check_id(set, "an id or a name", id))
}

/// Returns the texts of an event that become parts of keys.
fn ids_of(attributes: &Attributes) -> Vec<&String> {
    fn id(named: Option<&WorkflowExecution>) -> Option<&String> {
        named.map(|it| &it.workflow_id)
    }
    let ids = match attributes {
        Attributes::WorkflowExecutionStartedEventAttributes(it) => [
            it.task_queue.as_ref().map(|it| &it.name),
            it.workflow_type.as_ref().map(|it| &it.name),
            id(it.parent_workflow_execution.as_ref()),
        ],
        Attributes::ActivityTaskScheduledEventAttributes(it) => [
            Some(&it.activity_id),
            it.task_queue.as_ref().map(|it| &it.name),
            None,
        ],
        Attributes::StartChildWorkflowExecutionInitiatedEventAttributes(it) => [
            Some(&it.workflow_id),
            it.task_queue.as_ref().map(|it| &it.name),
            it.workflow_type.as_ref().map(|it| &it.name),
        ],
        Attributes::TimerStartedEventAttributes(it) => [Some(&it.timer_id), None, None],
        Attributes::SignalExternalWorkflowExecutionInitiatedEventAttributes(it) => {
            [id(it.workflow_execution.as_ref()), None, None]
        }
        Attributes::RequestCancelExternalWorkflowExecutionInitiatedEventAttributes(it) => {
            [id(it.workflow_execution.as_ref()), None, None]
        }
        Attributes::WorkflowExecutionUpdateAcceptedEventAttributes(it) => {
            [Some(&it.protocol_instance_id), None, None]
        }
        _ => [None; 3],
    };
    ids.into_iter().flatten().collect()
}

impl Outline {
    fn add(&mut self, event: HistoryEvent, run_id: &str) -> Result<(), Stop> {
        let (kind, at) = (
            event.event_type(),
            time(event.event_time.as_ref()).unwrap_or_default(),
        );
        if self.close.is_some() {
            return Err(invalid("it follows the event that closes the run"));
        }
        if (kind == EventType::WorkflowExecutionStarted) != (event.event_id == 1) {
            return Err(invalid(
                "the first event, and no other, must start the workflow",
            ));
        }
        self.last_event_id = event.event_id;
        self.needs_task |=
            may_be_buffered(&event) && kind != EventType::WorkflowExecutionOptionsUpdated;
        match &event.attributes {
            Some(Attributes::WorkflowExecutionStartedEventAttributes(started)) => {
                self.note_attributes(started.search_attributes.as_ref());
                (self.started_at, self.needs_task, self.first) = (at, true, event.clone());
            }
            Some(Attributes::UpsertWorkflowSearchAttributesEventAttributes(it)) => {
                self.note_attributes(it.search_attributes.as_ref())
            }
            Some(Attributes::WorkflowTaskScheduledEventAttributes(_)) if !self.task.is_empty() => {
                return Err(invalid(
                    "it schedules a workflow task while another one is pending",
                ));
            }
            Some(
                Attributes::WorkflowTaskScheduledEventAttributes(_)
                | Attributes::WorkflowTaskStartedEventAttributes(_),
            ) => {
                self.has_had_task = true;
                self.task.push(event.clone());
            }
            Some(Attributes::WorkflowTaskCompletedEventAttributes(_)) => self.end_task(false),
            Some(Attributes::WorkflowTaskTimedOutEventAttributes(_)) => self.end_task(true),
            Some(Attributes::WorkflowTaskFailedEventAttributes(failed)) => {
                self.end_task(true);
                if failed.new_run_id.eq_ignore_ascii_case(run_id) {
                    (self.started_at, self.base_run_id) = (at, failed.base_run_id.clone());
                }
            }
            Some(Attributes::WorkflowExecutionUpdateAcceptedEventAttributes(it)) => {
                let is_new = self.updates.insert(it.protocol_instance_id.clone());
                is_new
                    .then_some(())
                    .ok_or_else(|| invalid("it accepts an update for the second time"))?;
            }
            Some(other) => {
                self.close = close_of(other).map(|(status, next)| Close {
                    status,
                    at,
                    next_run_id: next.to_owned(),
                })
            }
            None => {}
        }
        Ok(())
    }

    fn end_task(&mut self, needs_another: bool) {
        let is_sticky = matches!(self.task.first().and_then(|it| it.attributes.as_ref()),
            Some(Attributes::WorkflowTaskScheduledEventAttributes(it))
                if it.task_queue.as_ref().is_some_and(|queue| queue.kind() == TaskQueueKind::Sticky));
        self.failed_tasks = if needs_another {
            self.failed_tasks.saturating_add((!is_sticky).into())
        } else {
            0
        };
        self.task.clear();
        (self.task_ended_event_id, self.needs_task) = (self.last_event_id, needs_another);
    }

    fn note_attributes(&mut self, given: Option<&SearchAttributes>) {
        let mut types = given.cloned().unwrap_or_default();
        types
            .indexed_fields
            .values_mut()
            .for_each(|value| value.data.clear());
        if self.attributes.len() < ATTRIBUTE_EVENTS_MAX && !self.attributes.contains(&types) {
            self.attributes.push(types);
        }
    }

    /// Refuses a history that its description contradicts.
    pub(super) fn compare(&self, info: &WorkflowExecutionInfo) -> Result<(), Stop> {
        let (last, length) = (self.last_event_id, info.history_length);
        if last != length {
            return Err(invalid(format!(
                "event {}: the history has {last} events, and its description says {length}",
                last + 1
            )));
        }
        let agrees = match &self.close {
            Some(close) => close.status == info.status(),
            None => matches!(info.status(), Status::Running | Status::Paused),
        };
        match agrees {
            true => Ok(()),
            false => Err(invalid(format!(
                "event {last}: the history ends with it, but the status is {}",
                info.status().as_str_name()
            ))),
        }
    }
}

/// Returns the status after a closing event, and the id of the next run.
fn close_of(attributes: &Attributes) -> Option<(Status, &str)> {
    Some(match attributes {
        Attributes::WorkflowExecutionCompletedEventAttributes(it) => {
            (Status::Completed, &it.new_execution_run_id)
        }
        Attributes::WorkflowExecutionFailedEventAttributes(it) => {
            (Status::Failed, &it.new_execution_run_id)
        }
        Attributes::WorkflowExecutionTimedOutEventAttributes(it) => {
            (Status::TimedOut, &it.new_execution_run_id)
        }
        Attributes::WorkflowExecutionContinuedAsNewEventAttributes(it) => {
            (Status::ContinuedAsNew, &it.new_execution_run_id)
        }
        Attributes::WorkflowExecutionCanceledEventAttributes(_) => (Status::Canceled, ""),
        Attributes::WorkflowExecutionTerminatedEventAttributes(_) => (Status::Terminated, ""),
        _ => return None,
    })
}
