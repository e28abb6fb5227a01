//! Once a run is pinned, only workers of its version get its workflow tasks and activities. A run is pinned
//! by an override, by its parent or the run before it, or by its first completed workflow task.

use crate::evidence::{Evidence, FinalRun};
use steadfast_proto::temporal::enums::v1::VersioningBehavior;
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;
use steadfast_proto::temporal::workflow::v1::versioning_override::Override;

/// Limits the search for the run that pinned a chain. Scripts have shorter chains.
const ANCESTORS_MAX: usize = 8;

/// The version of a run from an event on.
#[derive(Debug, Clone, Copy)]
struct Pin<'a> {
    build_id: &'a str,
    since_event_id: i64,
}

pub(super) fn check(evidence: &Evidence) -> Vec<String> {
    let mut found = Vec::new();
    let mut meets = |run: &FinalRun, pin: Pin<'_>, build_id: &str, what: String| {
        if build_id != pin.build_id {
            let (workflow_id, run_id, own) = (&run.workflow_id, &run.run_id, pin.build_id);
            found.push(format!(
                "{workflow_id} {run_id} is pinned to {own}, but {build_id} got {what}"
            ));
        }
    };
    for run in &evidence.runs {
        let Some(pin) = pin_of(evidence, run, ANCESTORS_MAX) else {
            continue;
        };
        let events = run.events.iter();
        for event in events.filter(|event| event.event_id > pin.since_event_id) {
            // The identity of a versioned worker is its build id.
            let identity = match &event.attributes {
                Some(Event::WorkflowTaskStartedEventAttributes(it)) => &it.identity,
                Some(Event::ActivityTaskStartedEventAttributes(it)) => &it.identity,
                Some(_) | None => continue,
            };
            meets(
                run,
                pin,
                identity,
                format!("the task of event {}", event.event_id),
            );
        }
        // Histories leave out the attempts that failed.
        let deliveries = evidence.journal.versioned.iter();
        for delivery in deliveries.filter(|delivery| delivery.run_id == run.run_id) {
            let what = match delivery.started_event_id {
                Some(started) if started < pin.since_event_id => continue,
                Some(started) => format!("an attempt of the workflow task at event {started}"),
                None => "an attempt of an activity".to_owned(),
            };
            meets(run, pin, &delivery.build_id, what);
        }
    }
    found
}

/// Derives the pin from what clients and workers asked for, not from what the server says it has inherited.
fn pin_of<'a>(evidence: &'a Evidence, run: &'a FinalRun, ancestors: usize) -> Option<Pin<'a>> {
    let Some(Event::WorkflowExecutionStartedEventAttributes(started)) =
        &run.events.first()?.attributes
    else {
        return None;
    };
    let from_start = |build_id| Pin {
        build_id,
        since_event_id: 1,
    };
    let before = match &started.parent_workflow_execution {
        Some(parent) => &parent.run_id,
        None => &started.continued_execution_run_id,
    };
    if let Some(before) = evidence.run(before)
        && let Some(pin) = pin_of(evidence, before, ancestors.checked_sub(1)?)
    {
        return Some(from_start(pin.build_id));
    }
    let chosen = started.versioning_override.as_ref();
    if let Some(Override::Pinned(pinned)) = chosen.and_then(|it| it.r#override.as_ref()) {
        return Some(from_start(&pinned.version.as_ref()?.build_id));
    }
    run.events.iter().find_map(|event| match &event.attributes {
        Some(Event::WorkflowTaskCompletedEventAttributes(it))
            if it.versioning_behavior() == VersioningBehavior::Pinned =>
        {
            Some(Pin {
                build_id: &it.identity,
                since_event_id: event.event_id,
            })
        }
        Some(_) | None => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::planted::{evidence, run};
    use crate::operation::VersionedDelivery;
    use steadfast_proto::temporal::history::v1 as history;

    fn task(run: &mut FinalRun, build_id: &str, behavior: VersioningBehavior) {
        run.add(Event::WorkflowTaskStartedEventAttributes(
            history::WorkflowTaskStartedEventAttributes {
                identity: build_id.into(),
                ..Default::default()
            },
        ));
        run.add(Event::WorkflowTaskCompletedEventAttributes(
            history::WorkflowTaskCompletedEventAttributes {
                identity: build_id.into(),
                versioning_behavior: behavior.into(),
                ..Default::default()
            },
        ));
    }

    fn two_tasks(second: &str, behavior: VersioningBehavior) -> Evidence {
        let mut run = run("w", "r");
        task(&mut run, "a", behavior);
        task(&mut run, second, behavior);
        evidence(vec![run])
    }

    #[test]
    fn a_task_an_attempt_and_a_next_run_on_another_version_are_found() {
        assert!(check(&two_tasks("b", VersioningBehavior::AutoUpgrade)).is_empty());
        assert_eq!(check(&two_tasks("b", VersioningBehavior::Pinned)).len(), 1);

        let mut planted = two_tasks("a", VersioningBehavior::Pinned);
        for (started_event_id, violations) in [(Some(3), 0), (Some(5), 1), (None, 2)] {
            planted.journal.versioned.push(VersionedDelivery {
                run_id: "r".into(),
                build_id: "b".into(),
                started_event_id,
            });
            assert_eq!(check(&planted).len(), violations);
        }

        let mut next = run("w", "next");
        next.events[0].attributes = Some(Event::WorkflowExecutionStartedEventAttributes(
            history::WorkflowExecutionStartedEventAttributes {
                continued_execution_run_id: "r".into(),
                ..Default::default()
            },
        ));
        task(&mut next, "b", VersioningBehavior::Pinned);
        let mut planted = two_tasks("a", VersioningBehavior::Pinned);
        planted.runs.push(next);
        assert_eq!(check(&planted).len(), 1);
    }
}
