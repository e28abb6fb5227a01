//! What an import refuses, and its limits. The model check moves whole states.

use crate::workflows::export::{self, ABORT, RELEASE, encoded, request};
use crate::workflows::requests::{activity, payloads, reset, setting};
use crate::workflows::story::{complete_workflow, timer};
use crate::workflows::world::World;
use steadfast_engine::event::Attributes;
use steadfast_engine::import::RUNS_MAX;
use steadfast_engine::{Mutation, Record, Reply};
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::internal::admin::v1::{
    ImportConfirm, ImportOutcome, ImportPart, ImportRequest, ImportWorkflow, ImportedRun,
};
use steadfast_proto::temporal::enums::v1::{EventType, IndexedValueType};
use steadfast_proto::temporal::history::v1::{History, HistoryEvent};

const RUN_ID: &str = "0a1b2c3d-0000-4000-8000-00000000000a";

impl World {
    pub(super) fn import(&mut self, step: ImportRequest) -> Result<ImportOutcome, String> {
        match self.call(export::mutation(step)) {
            Ok(Reply::Imported(outcome)) => Ok(outcome),
            Ok(other) => panic!("{other:?}"),
            Err(refusal) => Err(refusal.to_string()),
        }
    }

    fn import_file(&mut self, events: &[HistoryEvent]) -> Result<ImportOutcome, String> {
        let events = encoded(&History {
            events: events.to_vec(),
        });
        let step = Step::Workflow(ImportWorkflow {
            events,
            ..Default::default()
        });
        self.import(ImportRequest {
            from_file: true,
            ..request("main", RUN_ID, step)
        })
    }

    pub(super) fn begin_import(mut self) -> Self {
        let begin = Step::Begin(export::begin(&self.memory));
        self.import(request("", "", begin)).unwrap();
        self
    }

    pub(super) fn copy_of(source: &World) -> Self {
        let mut target = World::new();
        target.now = source.now;
        for step in export::steps(&source.memory, source.now) {
            target.import(step).unwrap();
        }
        target
    }
}

/// Returns a run that waits for a timer (event 5) and an activity (event 6).
fn waiting() -> World {
    let mut world = World::new();
    world.start();
    world.decide("q", vec![timer("t", 10), activity(1)]);
    world
}

fn events_of(world: &World) -> Vec<HistoryEvent> {
    world.history(&world.newest("main").run).0
}

/// Returns 11 events: those of [`waiting`], the end of the timer, a workflow task and the end.
fn completed() -> Vec<HistoryEvent> {
    let mut world = waiting();
    world.pass(10);
    world.decide("q", vec![complete_workflow()]);
    events_of(&world)
}

fn renumbered(mut events: Vec<HistoryEvent>) -> Vec<HistoryEvent> {
    (1..)
        .zip(&mut events)
        .for_each(|(id, event)| event.event_id = id);
    events
}

#[test]
fn a_bad_history_is_refused_with_its_event_and_leaves_nothing() {
    type Damage = fn(&mut Vec<HistoryEvent>);
    let cases: [(Damage, &str); 10] = [
        (|events| events.clear(), "event 1: it is missing"),
        (
            |events| drop(events.remove(4)),
            "event 5: it is missing or out of order",
        ),
        (
            |events| events.swap(4, 5),
            "event 5: it is missing or out of order",
        ),
        (
            |events| events[5].attributes = None,
            "event 6: it has no attributes",
        ),
        (
            |events| events[5].event_time = None,
            "event 6: it has no time",
        ),
        (
            |events| events[5].set_event_type(EventType::TimerStarted),
            "event 6: it has no time, or the attributes of another",
        ),
        (
            |events| *events = renumbered(events[1..].to_vec()),
            "event 1: the first event",
        ),
        (
            |events| *events = renumbered([&events[..7], &events[6..7]].concat()),
            "event 8: TIMER_FIRED refers to an event",
        ),
        (
            |events| *events = renumbered([&events[..], &events[4..5]].concat()),
            "event 12: it follows the event that closes",
        ),
        (
            |events| *events = renumbered([&events[..6], &events[5..6]].concat()),
            "event 7: another pending activity has its id",
        ),
    ];
    for (damage, expected) in cases {
        let (mut target, mut events) = (World::new(), completed());
        let before = target.memory.0.len();
        damage(&mut events);
        let refusal = target.import_file(&events).unwrap_err();
        assert!(
            refusal.contains(expected),
            "{refusal} instead of {expected}"
        );
        assert_eq!(target.memory.0.len(), before, "{expected}");
    }
}

#[test]
fn a_history_that_its_description_contradicts_is_refused() {
    let source = waiting();
    let run = source.newest("main");
    let (whole, events) = (export::workflow(&source.memory, &run), events_of(&source));
    let mut without_activity = export::described(&source.memory, &run);
    without_activity.pending_activities.clear();
    let cut = encoded(&History {
        events: events[..5].to_vec(),
    });
    let buffered = encoded(&History {
        events: completed()[6..7].to_vec(),
    });
    for (given, expected) in [
        (
            ImportWorkflow {
                events: cut,
                ..whole.clone()
            },
            "event 6: the history has 5 events",
        ),
        (
            ImportWorkflow {
                described: encoded(&without_activity),
                ..whole.clone()
            },
            "event 6: its activity has no end",
        ),
        (
            ImportWorkflow {
                buffered,
                ..whole.clone()
            },
            "buffered event 1: it waits although",
        ),
        (
            ImportWorkflow { parts: 1, ..whole },
            "part 0 of the history is missing",
        ),
    ] {
        let step = request("main", RUN_ID, Step::Workflow(given));
        let refusal = World::new().begin_import().import(step).unwrap_err();
        assert!(
            refusal.contains(expected),
            "{refusal} instead of {expected}"
        );
    }
}

#[test]
fn nothing_fires_before_the_release_and_a_late_timer_fires_after_it() {
    let mut target = World::copy_of(&waiting());
    assert_eq!(target.pass(3_600), 0);
    target.import(request("", "", RELEASE)).unwrap();
    target.pass(0);
    assert_eq!(target.count("main", EventType::TimerFired), 1);
    assert!(target.claim_activity().is_some());
    let refusal = target.import(request("", "", ABORT)).unwrap_err();
    assert!(refusal.contains("is not being imported"), "{refusal}");
}

#[test]
fn the_end_of_a_quarantine_does_not_release_a_held_copy() {
    let mut target = World::copy_of(&waiting());
    let (run, reason) = (target.newest("main").run, "a bug".into());
    let release = Mutation::ReleaseRun(run.clone());
    target
        .call(Mutation::QuarantineRun { run, reason })
        .unwrap();
    target.call(release).unwrap();
    assert_eq!(target.pass(3_600), 0);
    target.check();
    target.import(request("", "", RELEASE)).unwrap();
    target.pass(0);
    assert_eq!(target.count("main", EventType::TimerFired), 1);
    assert!(target.claim_activity().is_some());
}

#[test]
fn a_namespace_with_executions_is_not_replaced() {
    let mut target = waiting();
    let begin = Step::Begin(export::begin(&target.memory));
    let refusal = target.import(request("", "", begin)).unwrap_err();
    assert!(refusal.contains("has executions"), "{refusal}");
}

#[test]
fn a_file_is_imported_once_and_can_be_reset() {
    let (mut target, events) = (World::new(), completed());
    target.pass(60);
    assert_eq!(target.import_file(&events), Ok(ImportOutcome::Done));
    assert_eq!(target.import_file(&events), Ok(ImportOutcome::Exists));
    assert_eq!(events_of(&target), events);
    target.call(reset(RUN_ID, 10)).unwrap();
    target.decide("q", vec![complete_workflow()]);
    assert_eq!(target.runs().len(), 2);
    assert_eq!(
        target.count("main", EventType::WorkflowExecutionCompleted),
        1
    );
}

#[test]
fn the_parts_of_a_history_have_a_limit_and_do_not_stay() {
    let mut target = World::new().begin_import();
    let part = |index| {
        request(
            "",
            "",
            Step::Part(ImportPart {
                index,
                ..Default::default()
            }),
        )
    };
    target.import(part(1_023)).unwrap();
    assert!(
        target
            .import(part(1_024))
            .unwrap_err()
            .contains("at most 1024 parts")
    );
    target.pass(3_601);
    assert!(
        !target
            .memory
            .0
            .values()
            .any(|it| matches!(**it, Record::LargePart(_)))
    );
}

/// Returns a history whose first workflow task starts timers.
fn with_timers(count: usize) -> Vec<HistoryEvent> {
    let events = completed();
    let timers = (0..count).map(|number| {
        let mut event = events[4].clone();
        if let Some(Attributes::TimerStartedEventAttributes(started)) = &mut event.attributes {
            started.timer_id = number.to_string();
        }
        event
    });
    renumbered(events[..4].iter().cloned().chain(timers).collect())
}

#[test]
fn pending_work_has_a_limit() {
    let mut target = World::without_checks();
    let refusal = target.import_file(&with_timers(20_001)).unwrap_err();
    assert!(
        refusal.contains("event 20005: more than 20000"),
        "{refusal}"
    );
    let refusal = target.import_file(&with_timers(20_000)).unwrap_err();
    assert!(refusal.contains("more pending work"), "{refusal}");
    target.import_file(&with_timers(5_000)).unwrap();
    target.check();
}

#[test]
fn a_history_far_above_the_limits_of_the_cluster_is_refused() {
    let mut target = World::without_checks();
    target.call(setting("limit.historyCount.error", 4)).unwrap();
    let refusal = target.import_file(&with_timers(10_001)).unwrap_err();
    assert!(
        refusal.contains("event 10005: the history is far longer"),
        "{refusal}"
    );
    target.call(setting("limit.historySize.error", 1)).unwrap();
    let mut events = completed();
    if let Some(Attributes::WorkflowExecutionStartedEventAttributes(it)) = &mut events[0].attributes
    {
        it.input = payloads(8 << 20);
    }
    assert!(
        target
            .import_file(&events)
            .unwrap_err()
            .contains("far larger")
    );
}

#[test]
fn search_attributes_and_confirmations_have_limits() {
    let mut target = World::new();
    let mut begin = export::begin(&target.memory);
    let names =
        (0..1_001).map(|number| (format!("Word{number}"), IndexedValueType::Keyword.into()));
    begin.search_attributes = names.collect();
    let refusal = target
        .import(request("", "", Step::Begin(begin.clone())))
        .unwrap_err();
    assert!(
        refusal.contains("at most 1000 search attributes"),
        "{refusal}"
    );
    begin.search_attributes.remove("Word0");
    target.import(request("", "", Step::Begin(begin))).unwrap();
    let confirm = |count| {
        request(
            "",
            "",
            Step::Confirm(ImportConfirm {
                runs: vec![ImportedRun::default(); count],
            }),
        )
    };
    target.import(confirm(RUNS_MAX)).unwrap();
    assert!(
        target
            .import(confirm(RUNS_MAX + 1))
            .unwrap_err()
            .contains("at most 1000 runs")
    );
}

#[test]
fn an_older_engine_version_refuses_an_import() {
    let mut target = World::of_engine_version(3);
    let refusal = target.import_file(&completed()).unwrap_err();
    assert!(refusal.contains("engine version"), "{refusal}");
}

#[test]
fn a_history_with_the_most_events_is_imported_and_can_be_reset() {
    let mut source = World::without_checks();
    source
        .call(setting("history.maximumSignalsPerExecution", 30_000))
        .unwrap();
    source.start();
    // Each signal comes while a task is scheduled, so each round has two batches and two request ids.
    for round in 0..10_200 {
        source.signal(&format!("early {round}")).unwrap();
        source.decide("q", Vec::new());
        source.signal(&format!("late {round}")).unwrap();
    }
    let run = source.newest("main");
    assert!(run.next_event_id > 51_000 && run.close.is_none());
    let mut target = World::without_checks();
    target.now = source.now;
    for step in export::steps(&source.memory, source.now) {
        target.import(step).unwrap();
    }
    target.import(request("", "", RELEASE)).unwrap();
    target.pass(0);
    assert!(events_of(&target) == events_of(&source));
    // The point is between a scheduled task and the signal after it.
    target.call(reset(&run.run_id, 50_003)).unwrap();
    target.check();
}
