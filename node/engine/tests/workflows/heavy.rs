//! Calls beside large memos and heartbeat details read little. Each test also shows the cost under
//! the rules of engine version 3, which lack that protection.

use crate::workflows::requests::{activity, payloads, setting, target};
use crate::workflows::story::{command, start_request, timer};
use crate::workflows::world::World;
use steadfast_engine::budget::{Budget, SLICE_STEPS};
use steadfast_engine::id::ExecutionKind;
use steadfast_engine::mutation::{
    ActivityOperation, ActivitySelection, ActivityTarget, SelectedActivities,
};
use steadfast_engine::proto::Proto;
use steadfast_engine::read::{
    self,
    visibility::{Candidate, Filter, Scan, Statement},
};
use steadfast_engine::round::Round;
use steadfast_engine::tables::{Due, DueKind, Key};
use steadfast_engine::{ENGINE_VERSION, Mutation, Record};
use steadfast_proto::temporal::command::v1::{CancelTimerCommandAttributes, command::Attributes};
use steadfast_proto::temporal::common::v1::{Memo, Payload, SearchAttributes};
use steadfast_proto::temporal::enums::v1::{CommandType, EventType, IndexedValueType};
use steadfast_proto::temporal::workflowservice::v1 as wire;

pub(crate) const LARGE: usize = 1_000_000;

impl World {
    pub(crate) fn start_with_large_memo(&mut self, workflow_id: &str) {
        let value = payloads(LARGE).unwrap().payloads.remove(0);
        let request = wire::StartWorkflowExecutionRequest {
            workflow_id: workflow_id.into(),
            memo: Some(Memo {
                fields: [("large".to_owned(), value)].into(),
            }),
            ..start_request()
        };
        self.call(Mutation::StartWorkflowExecution(Proto(request)))
            .unwrap();
    }

    pub(crate) fn raise(&mut self, version: u32) {
        self.call(Mutation::RaiseEngineVersion(version)).unwrap();
    }

    fn pause_activity(&mut self, id: &str) {
        let pause = Mutation::OperateActivities {
            selection: ActivitySelection::Workflow {
                execution: target("main"),
                activities: SelectedActivities::Id(id.into()),
            },
            operation: ActivityOperation::Pause {
                identity: String::new(),
                reason: String::new(),
                request_id: id.into(),
            },
        };
        self.call(pause).unwrap();
    }

    fn complete_by_id(&mut self, id: &str) {
        let target = ActivityTarget::Id {
            namespace: "default".into(),
            workflow_id: "main".into(),
            run_id: String::new(),
            activity_id: id.into(),
        };
        let request = Proto::default();
        self.call(Mutation::RespondActivityTaskCompleted { target, request })
            .unwrap();
    }

    fn lists_paused_activities(&self) -> bool {
        let attributes = self.newest("main").search_attributes;
        attributes.contains_key("TemporalPauseInfo")
    }

    /// Returns how many of the due items one round takes.
    fn round_of(&self, items: impl Iterator<Item = Due>) -> usize {
        let mut round = Round::default();
        let taken = items.filter(|due| round.takes(&self.memory, due).unwrap());
        taken.count()
    }
}

#[test]
fn the_pause_and_the_end_of_an_activity_read_no_details_of_the_others() {
    let read_bytes = |version| {
        let mut world = World::of_engine_version(version).unchecked();
        world.start();
        world.decide("q", (0..=20).map(activity).collect());
        for _ in 0..20 {
            let target = ActivityTarget::Token(world.claim_activity().unwrap());
            let request = Proto(wire::RecordActivityTaskHeartbeatRequest {
                details: payloads(LARGE),
                ..Default::default()
            });
            let heartbeat = Mutation::RecordActivityTaskHeartbeat { target, request };
            world.call(heartbeat).unwrap();
        }
        world.pause_activity("20");
        let of_pause = world.cost;
        assert!(world.lists_paused_activities());
        world.complete_by_id("20");
        assert!(!world.lists_paused_activities());
        of_pause.max(world.cost).read_bytes / LARGE as u64
    };
    assert_eq!([3, ENGINE_VERSION].map(read_bytes), [20, 0]);
}

#[test]
fn activities_that_older_rules_paused_stay_listed_until_the_last_one_ends() {
    let mut world = World::of_engine_version(3);
    world.start();
    world.decide("q", (0..3).map(activity).collect());
    world.pause_activity("0");
    world.pause_activity("1");
    world.raise(ENGINE_VERSION);
    world.pause_activity("2");
    for (id, is_listed) in [("0", true), ("2", true), ("1", false)] {
        world.complete_by_id(id);
        assert_eq!(world.lists_paused_activities(), is_listed, "{id}");
    }
}

#[test]
fn a_round_takes_all_small_items_but_few_large_or_long_ones() {
    // Newer rules keep the memo out of the run's record.
    let mut world = World::of_engine_version(3).unchecked();
    world.start_id("small");
    world.decide("q", vec![timer("t", 1)]);
    world.start_with_large_memo("large");
    world.decide("q", vec![timer("t", 1)]);
    let timer_of = |id: &str| {
        let mut records = world.memory.0.values();
        let found = records.find_map(|record| match &**record {
            Record::Due(due) if due.run.id == id => Some(due.clone()),
            _ => None,
        });
        found.unwrap()
    };
    let many = |due| std::iter::repeat_n(due, 256);
    assert_eq!(world.round_of(many(timer_of("small"))), 256);
    assert_eq!(world.round_of(many(timer_of("large"))), 13);
    let long = Due {
        kind: DueKind::Repair { from: Key::new() },
        ..timer_of("small")
    };
    let deletion = Due {
        kind: DueKind::Retention,
        ..timer_of("large")
    };
    let timers_behind = many(deletion).chain(many(timer_of("small")));
    assert_eq!(world.round_of(timers_behind), 26 + 256);
    let timers_behind = many(long).chain(many(timer_of("small")));
    assert_eq!(world.round_of(timers_behind), 4 + 256);
}

#[test]
fn a_round_of_runs_with_many_timers_or_large_activities_stays_near_its_budget() {
    let mut world = World::of_engine_version(3).unchecked();
    for id in 0..20 {
        world.start_id(&format!("timers-{id}"));
        world.decide("q", (0..500).map(|id| timer(&id.to_string(), 1)).collect());
    }
    world.start();
    world.decide("q", (0..100).map(activity).collect());
    let item = |id: &str, kind| Due {
        run: world.newest(id).run,
        kind,
    };
    let (started_event_id, timer_id) = (5, "0".to_owned());
    let kind = DueKind::UserTimer {
        started_event_id,
        timer_id,
    };
    // Each of these items fires 500 timers.
    let timers = (0..20).map(|id| item(&format!("timers-{id}"), kind.clone()));
    assert_eq!(world.round_of(timers), 7);
    // Details of older rules can make one slice spend a whole budget.
    let deletions = std::iter::repeat_n(item("main", DueKind::Retention), 20);
    assert_eq!(world.round_of(deletions), 1);
}

#[test]
fn a_task_that_cancels_many_fired_timers_reads_the_buffer_once() {
    let records_read = |version| {
        let mut world = World::of_engine_version(version).unchecked();
        world
            .call(setting("history.maximumBufferedEventsBatch", 1_000))
            .unwrap();
        world.start();
        let ids = || (0..400).map(|id| id.to_string());
        world.decide("q", ids().map(|id| timer(&id, 1)).collect());
        world.signal("s").unwrap();
        let task = world.task("q");
        world.pass(2);
        let cancel = |timer_id| {
            let attributes =
                Attributes::CancelTimerCommandAttributes(CancelTimerCommandAttributes { timer_id });
            command(CommandType::CancelTimer, attributes)
        };
        world
            .complete(&task.token, ids().map(cancel).collect())
            .unwrap();
        world.check();
        assert_eq!(world.count("main", EventType::TimerCanceled), 400);
        assert_eq!(world.count("main", EventType::TimerFired), 0);
        world.cost.read / 400
    };
    let [before, now] = [3, ENGINE_VERSION].map(records_read);
    assert!(before > 200 && now < 4, "{before} and {now}");
}

#[test]
fn a_filter_with_many_conditions_splits_a_text_once() {
    let mut world = World::without_checks();
    let (namespace, attributes) = (
        "default".to_owned(),
        vec![("Note".to_owned(), IndexedValueType::Text.into())],
    );
    world
        .call(Mutation::AddSearchAttributes {
            namespace,
            attributes,
        })
        .unwrap();
    let words: Vec<_> = (0..400).map(|number| format!("w{number}")).collect();
    let note = Payload {
        metadata: [("encoding".to_owned(), "json/plain".into())].into(),
        data: format!("{:?}", words.join(" ")).into(),
        ..Payload::default()
    };
    let indexed_fields = [("Note".to_owned(), note)].into();
    let request = wire::StartWorkflowExecutionRequest {
        search_attributes: Some(SearchAttributes { indexed_fields }),
        ..start_request()
    };
    world
        .call(Mutation::StartWorkflowExecution(Proto(request)))
        .unwrap();
    let namespace = read::namespace::by_name(&world.memory, "default")
        .unwrap()
        .unwrap();
    for (last, matches) in [(399, 1), (400, 0)] {
        let conditions = (last..last + 2_000)
            .rev()
            .map(|number| format!("Note = 'w{number}'"));
        let query = conditions.collect::<Vec<_>>().join(" OR ");
        let kind = ExecutionKind::Workflow;
        let filter = Filter::new(kind, &namespace, &Statement::parse(&query).unwrap()).unwrap();
        let (mut scan, budget) = (
            Scan::new(filter, kind, namespace.number, None),
            Budget::new(u64::MAX),
        );
        let mut found = 0;
        while !scan.is_at_end() {
            let count = |_: &Candidate<'_>| {
                found += 1;
                Ok(())
            };
            scan.advance(&world.memory, &budget, count).unwrap();
        }
        assert_eq!(found, matches);
        assert!(budget.used() < SLICE_STEPS, "{}", budget.used());
    }
}
