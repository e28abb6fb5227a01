//! A closed run's history is the same in each read: before its move, after it, and after the
//! retention. It continues what was read while the run was open, and has the run's payloads.

use crate::archive::{Archive, ClosedRun};
use crate::evidence::Evidence;
use crate::workload::text;
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;

pub(super) fn check(evidence: &Evidence) -> Vec<String> {
    let Some(archive) = &evidence.archive else {
        return Vec::new();
    };
    let wrong = archive.runs.iter().filter_map(|run| {
        let what = compare(archive, run).err()?;
        Some(format!("{} {}: {what}", run.workflow_id, run.run_id))
    });
    wrong.collect()
}

fn compare(archive: &Archive, run: &ClosedRun) -> Result<(), String> {
    let refused = |refusal| format!("a read was refused: {refusal:?}");
    let open = run.open.as_ref().map_err(refused)?;
    let last = archive.last_reads.get(&run.run_id);
    let mut first = None;
    for read in run.reads.iter().chain(last.filter(|_| !run.is_deleted)) {
        let events = read.as_ref().map_err(refused)?;
        if !events.starts_with(open) || !is_whole(events, &run.secret) {
            return Err(format!("{events:?} does not complete {open:?}"));
        }
        if *first.get_or_insert(events) != events {
            return Err(format!("{first:?}, then {events:?}"));
        }
    }
    Ok(())
}

fn is_whole(events: &[HistoryEvent], secret: &str) -> bool {
    let events: Vec<_> = events.iter().map(|it| it.attributes.as_ref()).collect();
    matches!(
        events[..],
        [
            Some(Event::WorkflowExecutionStartedEventAttributes(started)),
            Some(Event::WorkflowTaskScheduledEventAttributes(_)),
            Some(Event::WorkflowExecutionSignaledEventAttributes(signaled)),
            Some(Event::WorkflowExecutionTerminatedEventAttributes(_)),
        ] if text(started.input.as_ref()) == secret && text(signaled.input.as_ref()) == secret
    )
}
