//! Checks a run's history: event ids have no gaps, and each event refers to the right earlier events.

use super::{Report, for_each};
use crate::causes;
use crate::event::order::{OpenItems, may_be_buffered};
use crate::read;
use crate::reply::Fault;
use crate::tables::{Record, Run, Tables, keys};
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
    // Events with other task ids were imported. They have the times of the source's clocks.
    for event in events
        .iter()
        .filter(|event| event.task_id == event.event_id)
    {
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
    let waits = run.first_task_pending || run.is_paused() || run.awaited_place().is_some();
    if run.workflow_task.is_some() || waits {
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
