//! A Nexus operation has exactly one end in its caller's history, and no event after it. The end is
//! what the handler decided: an answer of a worker, or the end of the workflow that a worker started.
//! An answer that was acknowledged is the end.

use crate::evidence::{Evidence, FinalRun};
use crate::workload::nexus::{handler_id, text_of};
use std::collections::BTreeMap;
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus as Status;
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;

/// How an operation ended, and the text of its result or failure.
type End = (Status, String);

pub(super) fn check(evidence: &Evidence) -> Vec<String> {
    let mut found = Vec::new();
    for run in &evidence.runs {
        for (id, events) in operations(run).into_values() {
            let is_right = match events.iter().position(Option::is_some) {
                None => run.status == i32::from(Status::Running),
                Some(at) => {
                    at + 1 == events.len()
                        && events[at]
                            .as_ref()
                            .is_some_and(|end| is_decided(evidence, &id, end))
                }
            };
            if !is_right {
                found.push(format!(
                    "{}: operation {id} has the events {events:?}",
                    run.workflow_id
                ));
            }
        }
    }
    found
}

/// Returns whether any operation has ended.
pub(super) fn any_ended(evidence: &Evidence) -> bool {
    let events = evidence.runs.iter().flat_map(|run| &run.events);
    let mut steps = events.filter_map(|event| step(event.attributes.as_ref()?));
    steps.any(|(_, end)| end.is_some())
}

fn is_decided(evidence: &Evidence, id: &str, (status, text): &End) -> bool {
    let answers = evidence.journal.nexus_answers.iter();
    let answers: Vec<_> = answers.filter(|it| it.operation_id == id).collect();
    if answers.is_empty() {
        let handler = handler_id(id);
        let handlers = evidence.runs_of(&handler).map(|run| run.status);
        return handlers.eq([i32::from(*status)]);
    }
    let status_of = |succeeds| {
        if succeeds {
            Status::Completed
        } else {
            Status::Failed
        }
    };
    let mut acknowledged = answers.iter().filter(|it| it.is_acknowledged);
    acknowledged.all(|it| it.text == *text)
        && answers
            .iter()
            .any(|it| it.text == *text && status_of(it.succeeds) == *status)
}

/// Returns the id of each operation, and what its handler has added to the history.
fn operations(run: &FinalRun) -> BTreeMap<i64, (String, Vec<Option<End>>)> {
    let mut operations: BTreeMap<i64, (String, Vec<_>)> = BTreeMap::new();
    for event in &run.events {
        if let Some(Event::NexusOperationScheduledEventAttributes(it)) = &event.attributes {
            operations.entry(event.event_id).or_default().0 = text_of(it.input.as_ref());
        } else if let Some((scheduled, end)) = event.attributes.as_ref().and_then(step) {
            operations.entry(scheduled).or_default().1.push(end);
        }
    }
    operations
}

/// Returns the scheduled event id of the event's operation, and its end if the event is one.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "most events belong to no operation"
)]
fn step(event: &Event) -> Option<(i64, Option<End>)> {
    let unsuccessful = |status, failure: &Option<Failure>| {
        let cause = failure.as_ref().and_then(|failure| failure.cause.as_ref());
        Some((
            status,
            cause.map(|it| it.message.clone()).unwrap_or_default(),
        ))
    };
    Some(match event {
        Event::NexusOperationStartedEventAttributes(it) => (it.scheduled_event_id, None),
        Event::NexusOperationCancelRequestCompletedEventAttributes(it) => {
            (it.scheduled_event_id, None)
        }
        Event::NexusOperationCompletedEventAttributes(it) => (
            it.scheduled_event_id,
            Some((Status::Completed, text_of(it.result.as_ref()))),
        ),
        Event::NexusOperationFailedEventAttributes(it) => (
            it.scheduled_event_id,
            unsuccessful(Status::Failed, &it.failure),
        ),
        Event::NexusOperationCanceledEventAttributes(it) => (
            it.scheduled_event_id,
            unsuccessful(Status::Canceled, &it.failure),
        ),
        Event::NexusOperationTimedOutEventAttributes(it) => (
            it.scheduled_event_id,
            unsuccessful(Status::TimedOut, &it.failure),
        ),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::planted::{evidence, run};
    use crate::operation::NexusAnswer;
    use steadfast_proto::temporal::history::v1::NexusOperationCompletedEventAttributes;

    /// Returns a closed caller whose operation has completed so often, with an empty result.
    fn caller(ends: usize) -> FinalRun {
        let mut caller = run("w", "r");
        caller.add(Event::NexusOperationScheduledEventAttributes(
            Default::default(),
        ));
        for _ in 0..ends {
            let completed = NexusOperationCompletedEventAttributes {
                scheduled_event_id: 3,
                ..Default::default()
            };
            caller.add(Event::NexusOperationCompletedEventAttributes(completed));
        }
        caller
    }

    #[test]
    fn no_end_two_ends_and_another_end_than_the_handlers_are_found() {
        let mut handler = run(&handler_id(""), "h");
        for (ends, violations) in [(0, 1), (1, 0), (2, 1)] {
            let planted = evidence(vec![caller(ends), handler.clone()]);
            assert_eq!(check(&planted).len(), violations);
        }
        handler.status = Status::Failed.into();
        assert_eq!(check(&evidence(vec![caller(1), handler])).len(), 1);
        assert_eq!(check(&evidence(vec![caller(1)])).len(), 1);
    }

    #[test]
    fn an_acknowledged_answer_that_is_not_the_end_is_found() {
        let answer = |text: &str, is_acknowledged| NexusAnswer {
            operation_id: String::new(),
            succeeds: true,
            text: text.to_owned(),
            is_acknowledged,
        };
        let mut planted = evidence(vec![caller(1)]);
        planted.journal.nexus_answers = vec![answer("lost", false), answer("", false)];
        assert_eq!(check(&planted).len(), 0);
        planted.journal.nexus_answers[0].is_acknowledged = true;
        assert_eq!(check(&planted).len(), 1);
    }
}
