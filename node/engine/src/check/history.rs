//! Checks a run's history: event ids have no gaps, and each event refers to the right earlier events.

use super::{Report, for_each};
use crate::causes;
use crate::event::Attributes;
use crate::execution::nexus::ended_operation;
use crate::read;
use crate::reply::Fault;
use crate::tables::{Record, Run, Tables, keys};
use std::collections::BTreeMap;
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::history::v1::{History, HistoryEvent};

pub(super) fn check(tables: &dyn Tables, run: &Run, report: &mut Report) -> Result<(), Fault> {
    let name = || format!("{}/{}", run.run.id, run.run.number);
    let mut events: Vec<HistoryEvent> = Vec::new();
    let mut bytes = 0_usize;
    if let [shared @ .., _] = run.branches.as_slice()
        && let Some(last) = shared.last()
    {
        // The events that a reset run shares are stored under the runs that wrote them.
        let mut next = Some(1);
        while let Some(from) = next {
            let most = read::history::PAGE_BATCHES_MAX;
            let Ok(page) = read::history::forward(tables, run, from, last.until, most) else {
                report.require(false, || format!("{}: a shared event is missing", name()));
                return Ok(());
            };
            next = page.next;
            bytes += page.events.len();
            let decoded = causes::decode::<History>(page.events).unwrap_or_default();
            events.extend(decoded.events);
        }
    }
    for_each(tables, &keys::history_prefix(&run.run), |_, record| {
        if let Record::HistoryBatch(batch) = record {
            bytes += batch.events.len();
            let decoded = causes::decode::<History>(batch.events.clone()).unwrap_or_default();
            report.require(decoded.events.len() == batch.count as usize, || {
                format!("{}: a batch does not hold what it counts", name())
            });
            events.extend(decoded.events);
        }
    })?;
    let dense = (1..run.next_event_id).eq(events.iter().map(|event| event.event_id));
    report.require(dense, || format!("{}: event ids have gaps", name()));
    report.require(i64::try_from(bytes) == Ok(run.history_bytes), || {
        format!(
            "{}: {} bytes are counted, {bytes} are there",
            name(),
            run.history_bytes
        )
    });
    check_times(&events, &name, report);
    let mut open_items = OpenItems::default();
    for event in &events {
        let fits = open_items.add(event);
        report.require(fits, || {
            format!("{}: event {} is out of place", name(), event.event_id)
        });
    }
    check_end(run, &events, &name, report);
    Ok(())
}

/// Checks that event times do not decrease. The started event of an activity or an operation carries the
/// time of the start, but may be written later.
fn check_times(events: &[HistoryEvent], name: &impl Fn() -> String, report: &mut Report) {
    let mut last = (0, 0);
    for event in events {
        if matches!(
            event.event_type(),
            EventType::ActivityTaskStarted | EventType::NexusOperationStarted
        ) {
            continue;
        }
        let at = event
            .event_time
            .map_or((0, 0), |time| (time.seconds, time.nanos));
        report.require(at >= last || may_be_buffered(event), || {
            format!(
                "{}: time runs backwards at event {}",
                name(),
                event.event_id
            )
        });
        last = last.max(at);
    }
}

/// Returns whether the event may have been buffered: then it can follow events with a later time.
fn may_be_buffered(event: &HistoryEvent) -> bool {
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

/// A closed run must end with its closing event. An open run without a workflow task must have no event
/// that the workflow has not seen.
fn check_end(run: &Run, events: &[HistoryEvent], name: &impl Fn() -> String, report: &mut Report) {
    if let Some(close) = &run.close {
        let last = events.last().map_or(0, |event| event.event_id);
        report.require(close.event_id == last, || {
            format!("{}: events after the close", name())
        });
        return;
    }
    if run.workflow_task.is_some() || run.first_task_pending || run.is_paused() {
        return;
    }
    let last = events.iter().rev().find(|event| !is_command_event(event));
    let seen = last.is_some_and(|event| event.event_type() == EventType::WorkflowTaskCompleted);
    report.require(seen, || {
        format!("{}: an event that no task tells of", name())
    });
}

fn is_command_event(event: &HistoryEvent) -> bool {
    matches!(
        event.event_type(),
        EventType::ActivityTaskScheduled
            | EventType::ActivityTaskCancelRequested
            | EventType::TimerStarted
            | EventType::TimerCanceled
            | EventType::MarkerRecorded
            | EventType::NexusOperationScheduled
            | EventType::NexusOperationCancelRequested
            | EventType::StartChildWorkflowExecutionInitiated
            | EventType::SignalExternalWorkflowExecutionInitiated
            | EventType::RequestCancelExternalWorkflowExecutionInitiated
            | EventType::UpsertWorkflowSearchAttributes
            | EventType::WorkflowPropertiesModified
            | EventType::WorkflowExecutionUpdateAccepted
            | EventType::WorkflowExecutionUpdateCompleted
            | EventType::WorkflowExecutionOptionsUpdated
    )
}

/// Tasks, activities, timers and updates that are open at a point of the history.
#[derive(Debug, Default)]
struct OpenItems {
    /// Scheduled or initiated event id, with the started event id (0 before the start).
    scheduled: BTreeMap<i64, i64>,
    timers: BTreeMap<i64, String>,
    /// Accepted updates, by event id.
    updates: BTreeMap<i64, String>,
}

impl OpenItems {
    /// Adds an event and returns whether it fits the events before it.
    fn add(&mut self, event: &HistoryEvent) -> bool {
        let id = event.event_id;
        match event.attributes.as_ref() {
            Some(
                Attributes::WorkflowTaskScheduledEventAttributes(_)
                | Attributes::ActivityTaskScheduledEventAttributes(_),
            ) => self.scheduled.insert(id, 0).is_none(),
            Some(Attributes::WorkflowTaskStartedEventAttributes(event)) => {
                self.start(event.scheduled_event_id, id)
            }
            Some(Attributes::ActivityTaskStartedEventAttributes(event)) => {
                self.start(event.scheduled_event_id, id)
            }
            Some(Attributes::WorkflowTaskCompletedEventAttributes(event)) => {
                self.end(event.scheduled_event_id, event.started_event_id)
            }
            Some(Attributes::WorkflowTaskFailedEventAttributes(event)) => {
                self.end(event.scheduled_event_id, event.started_event_id)
            }
            Some(Attributes::WorkflowTaskTimedOutEventAttributes(event)) => {
                self.end(event.scheduled_event_id, event.started_event_id)
            }
            Some(Attributes::ActivityTaskCompletedEventAttributes(event)) => {
                self.end(event.scheduled_event_id, event.started_event_id)
            }
            Some(Attributes::ActivityTaskFailedEventAttributes(event)) => {
                self.end(event.scheduled_event_id, event.started_event_id)
            }
            Some(Attributes::ActivityTaskTimedOutEventAttributes(event)) => {
                self.end(event.scheduled_event_id, event.started_event_id)
            }
            Some(Attributes::ActivityTaskCanceledEventAttributes(event)) => {
                self.end(event.scheduled_event_id, event.started_event_id)
            }
            Some(Attributes::TimerStartedEventAttributes(event)) => {
                self.timers.insert(id, event.timer_id.clone()).is_none()
            }
            Some(Attributes::TimerFiredEventAttributes(event)) => {
                self.timers.remove(&event.started_event_id).as_ref() == Some(&event.timer_id)
            }
            Some(Attributes::TimerCanceledEventAttributes(event)) => {
                self.timers.remove(&event.started_event_id).as_ref() == Some(&event.timer_id)
            }
            Some(Attributes::WorkflowExecutionUpdateAcceptedEventAttributes(event)) => {
                let update_id = event.protocol_instance_id.clone();
                self.updates.insert(id, update_id).is_none()
            }
            Some(Attributes::WorkflowExecutionUpdateCompletedEventAttributes(event)) => {
                let update_id = event.meta.as_ref().map(|meta| &meta.update_id);
                self.updates.remove(&event.accepted_event_id).as_ref() == update_id
            }
            Some(other) => self.add_external(id, other),
            None => false,
        }
    }

    /// As `add`, for children and for signals and cancel requests to other workflows.
    fn add_external(&mut self, id: i64, event: &Attributes) -> bool {
        match event {
            Attributes::StartChildWorkflowExecutionInitiatedEventAttributes(_)
            | Attributes::SignalExternalWorkflowExecutionInitiatedEventAttributes(_)
            | Attributes::RequestCancelExternalWorkflowExecutionInitiatedEventAttributes(_) => {
                self.scheduled.insert(id, 0).is_none()
            }
            Attributes::ChildWorkflowExecutionStartedEventAttributes(event) => {
                self.start(event.initiated_event_id, id)
            }
            Attributes::StartChildWorkflowExecutionFailedEventAttributes(event) => {
                self.end(event.initiated_event_id, 0)
            }
            Attributes::ChildWorkflowExecutionCompletedEventAttributes(event) => {
                self.end(event.initiated_event_id, event.started_event_id)
            }
            Attributes::ChildWorkflowExecutionFailedEventAttributes(event) => {
                self.end(event.initiated_event_id, event.started_event_id)
            }
            Attributes::ChildWorkflowExecutionCanceledEventAttributes(event) => {
                self.end(event.initiated_event_id, event.started_event_id)
            }
            Attributes::ChildWorkflowExecutionTimedOutEventAttributes(event) => {
                self.end(event.initiated_event_id, event.started_event_id)
            }
            Attributes::ChildWorkflowExecutionTerminatedEventAttributes(event) => {
                self.end(event.initiated_event_id, event.started_event_id)
            }
            Attributes::SignalExternalWorkflowExecutionFailedEventAttributes(event) => {
                self.end(event.initiated_event_id, 0)
            }
            Attributes::ExternalWorkflowExecutionSignaledEventAttributes(event) => {
                self.end(event.initiated_event_id, 0)
            }
            Attributes::RequestCancelExternalWorkflowExecutionFailedEventAttributes(event) => {
                self.end(event.initiated_event_id, 0)
            }
            Attributes::ExternalWorkflowExecutionCancelRequestedEventAttributes(event) => {
                self.end(event.initiated_event_id, 0)
            }
            other => self.add_nexus(id, other),
        }
    }

    /// As `add`, for Nexus operations: each starts at most once, and ends once.
    fn add_nexus(&mut self, id: i64, event: &Attributes) -> bool {
        match event {
            Attributes::NexusOperationScheduledEventAttributes(_) => {
                self.scheduled.insert(id, 0).is_none()
            }
            Attributes::NexusOperationStartedEventAttributes(event) => {
                self.start(event.scheduled_event_id, id)
            }
            Attributes::NexusOperationCancelRequestedEventAttributes(event) => {
                self.scheduled.contains_key(&event.scheduled_event_id)
            }
            other => ended_operation(other).is_none_or(|id| self.scheduled.remove(&id).is_some()),
        }
    }

    fn start(&mut self, scheduled: i64, started: i64) -> bool {
        match self.scheduled.get_mut(&scheduled) {
            Some(slot) if *slot == 0 => {
                *slot = started;
                true
            }
            Some(_) | None => false,
        }
    }

    fn end(&mut self, scheduled: i64, started: i64) -> bool {
        self.scheduled.remove(&scheduled) == Some(started)
    }
}
