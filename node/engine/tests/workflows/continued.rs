//! At a limit, work continues later. Each test brings at least one item more than its limit.

use crate::workflows::children::{deliver, start_child};
use crate::workflows::requests::{activity, payloads, reset, setting, target, update};
use crate::workflows::story::{complete_workflow, poll, timer, workflow_queue};
use crate::workflows::world::World;
use steadfast_engine::budget::{BUDGET_KEY, MUTATION_STEPS};
use steadfast_engine::check::check_state;
use steadfast_engine::event::Attributes;
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::mutation::ActivityTarget;
use steadfast_engine::proto::Proto;
use steadfast_engine::time::Span;
use steadfast_engine::{ENGINE_VERSION, Effect, Mutation, Record, Reply, read};
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::workflowservice::v1::RecordActivityTaskHeartbeatRequest;

fn sleep_beside_500_timers(world: &mut World, workflow_id: &str) {
    world.start_id(workflow_id);
    let long = (0..500).map(|number| timer(&number.to_string(), 86_400));
    world.decide("q", long.chain([timer("the last id", 10)]).collect());
}

fn shut_down(queue: &str) -> Mutation {
    Mutation::ShutdownWorker {
        namespace: "default".into(),
        sticky_task_queue: queue.into(),
    }
}

#[test]
fn a_timer_behind_500_others_fires() {
    let mut world = World::new();
    sleep_beside_500_timers(&mut world, "main");
    world.pass(10);
    assert_eq!(world.count("main", EventType::TimerFired), 1);
}

#[test]
fn many_timers_fire_in_the_order_of_their_times() {
    for (budget, mutations) in [(MUTATION_STEPS, 3), (1, 1_001)] {
        let mut world = World::without_checks();
        world.call(setting(BUDGET_KEY, budget)).unwrap();
        world.start();
        world.decide(
            "q",
            (0..1_001)
                .map(|id| timer(&id.to_string(), 2_000 - id))
                .collect(),
        );
        assert_eq!(world.pass(2_000), mutations);
        let (events, _) = world.history(&world.newest("main").run);
        let fired = events
            .into_iter()
            .filter_map(|event| match event.attributes? {
                Attributes::TimerFiredEventAttributes(fired) => Some(fired.timer_id),
                _ => None,
            });
        assert!(fired.eq((0..1_001).rev().map(|id| id.to_string())));
        world.check();
    }
}

#[test]
fn an_upgrade_repairs_timers_that_lost_their_due_items() {
    for budget in [MUTATION_STEPS, 1] {
        let mut world = World::of_engine_version(2).unchecked();
        world.call(setting(BUDGET_KEY, budget)).unwrap();
        sleep_beside_500_timers(&mut world, "oldest");
        for number in 0..128 {
            world.start_id(&number.to_string());
            world.decide("q", Vec::new());
        }
        world.start_id("closed");
        world.decide("q", vec![complete_workflow()]);
        sleep_beside_500_timers(&mut world, "newest");
        world.pass(10);
        assert_eq!(check_state(&world.memory).unwrap().len(), 2);
        world.call(Mutation::RaiseEngineVersion(3)).unwrap();
        world.pass(0);
        for workflow_id in ["oldest", "newest"] {
            assert_eq!(world.count(workflow_id, EventType::TimerFired), 1);
        }
        world.check();
    }
}

#[test]
fn a_budget_is_a_number_up_to_the_default() {
    for value in ["0", "100001", "\"many\""] {
        World::new().call(setting(BUDGET_KEY, value)).unwrap_err();
    }
}

#[test]
fn a_child_reports_to_a_parent_that_was_reset_101_times() {
    let mut world = World::without_checks();
    world.start();
    world.decide("q", vec![start_child("child".into())]);
    deliver(&mut world);
    world.decide("q", Vec::new());
    let event_id = world.newest("main").next_event_id - 1;
    for _ in 0..101 {
        world.call(reset("", event_id)).unwrap();
    }
    world.decide("children", vec![complete_workflow()]);
    deliver(&mut world);
    assert_eq!(
        world.count("main", EventType::ChildWorkflowExecutionCompleted),
        1
    );
}

#[test]
fn a_claim_that_meets_65_stale_entries_asks_for_another() {
    let mut world = World::new();
    world.start_id("closed");
    world.decide(
        "q",
        (0..65).map(activity).chain([complete_workflow()]).collect(),
    );
    world.start();
    world.decide("q", vec![activity(0)]);
    let mut poll = poll("q");
    poll.queue.kind = steadfast_engine::id::TaskKind::Activity;
    let again = vec![Effect::TaskQueued {
        queue: poll.queue.clone(),
        version: None,
    }];
    assert_eq!(
        world.apply(Mutation::ClaimTask(poll), Vec::new()),
        (Ok(Reply::Claimed(None)), again)
    );
    assert_eq!(world.claim_activity().unwrap().run.id, "main");
}

#[test]
fn a_sticky_queue_with_101_tasks_is_abandoned_twice() {
    let mut world = World::without_checks();
    for number in 0..101 {
        world.start_id(&number.to_string());
        let task = world.task("q");
        world.complete_sticky(&task.token, vec![timer("t", 1)]);
    }
    world.pass(1);
    let queue = workflow_queue("sticky");
    let again = Effect::TaskQueued {
        queue: queue.clone(),
        version: None,
    };
    assert!(
        world
            .apply(shut_down("sticky"), Vec::new())
            .1
            .contains(&again)
    );
    assert!(
        !world
            .apply(Mutation::AbandonStickyQueue(queue), Vec::new())
            .1
            .contains(&again)
    );
    let backlog = read::queue::backlog(&world.memory, &workflow_queue("q"), 200);
    assert_eq!(backlog.unwrap().count, 101);
}

#[test]
fn an_old_closed_queue_behind_50_young_ones_is_forgotten() {
    let mut world = World::new();
    world.call(shut_down("99")).unwrap();
    world.now = world
        .now
        .after(steadfast_engine::tables::CLOSED_QUEUE_RETENTION);
    world.pass(-1);
    for number in 10..60 {
        world.call(shut_down(&number.to_string())).unwrap();
    }
    world.pass(2);
    world.call(shut_down("70")).unwrap();
    let records = world.memory.0.values();
    assert_eq!(
        records
            .filter(|record| matches!(***record, Record::ClosedQueue(_)))
            .count(),
        51
    );
}

#[test]
fn raised_limits_hide_no_activity_and_no_update() {
    let mut world = World::without_checks();
    for key in [
        "limit.numPendingActivities.error",
        "history.maxInFlightUpdates",
        "history.maxTotalUpdates",
    ] {
        world.call(setting(key, 10_000)).unwrap();
    }
    world.start();
    world.decide("q", (0..4_001).map(activity).collect());
    let described =
        read::describe::workflow_execution(&world.memory, &world.newest("main"), String::new());
    assert_eq!(described.unwrap().pending_activities.len(), 4_001);
    for id in 0..5_001 {
        world.call(update(id, 1)).unwrap();
    }
    assert_eq!(world.task("q").messages.len(), 5_001);
}

#[test]
fn deletions_leave_nothing_with_any_budget() {
    for budget in [MUTATION_STEPS, 1] {
        let mut world = World::without_checks();
        world.call(setting(BUDGET_KEY, budget)).unwrap();
        sleep_beside_500_timers(&mut world, "timers");
        world.start();
        world.decide("q", (0..1_001).map(activity).collect());
        world
            .call(Mutation::DeleteWorkflowExecution(target("main")))
            .unwrap();
        (0..65).for_each(|number| world.start_id(&number.to_string()));
        let (number, delay) = (NamespaceNumber(2), Span::ZERO);
        world
            .call(Mutation::DeleteNamespace { number, delay })
            .unwrap();
        world.pass(2 * 86_400);
        let left: Vec<_> = world
            .memory
            .0
            .iter()
            .filter(|(key, _)| key[0] != 0)
            .collect();
        assert!(left.is_empty(), "{left:?}");
    }
}

#[test]
fn a_limit_that_would_stop_every_workflow_is_refused() {
    let world = World::of_engine_version(2);
    setting("limit.historycount.error", 0)
        .admit(&world.memory)
        .unwrap_err();
}

#[test]
fn a_task_with_9001_timers_fails_and_names_the_limit() {
    let mut world = World::without_checks();
    world.start();
    let timers = |count| {
        (0..count)
            .map(|id: u32| timer(&id.to_string(), 5))
            .collect()
    };
    let task = world.task("q");
    world.complete(&task.token, timers(9_001)).unwrap_err();
    assert!(world.histories().contains("the limit of 18000 records"));
    world.decide("q", timers(9_000));
}

#[test]
fn a_run_with_large_heartbeats_has_a_small_description_and_is_deleted_a_budget_at_a_time() {
    // Only older rules keep the details in the record of their activity.
    for (version, is_inline) in [(3, true), (ENGINE_VERSION, false)] {
        describe_and_delete_large_heartbeats(version, is_inline);
    }
}

fn describe_and_delete_large_heartbeats(version: u32, is_inline: bool) {
    let mut world = World::of_engine_version(version).unchecked();
    world.start();
    world.decide("q", (0..70).map(activity).collect());
    let request = Proto(RecordActivityTaskHeartbeatRequest {
        details: payloads(2_000_000),
        ..Default::default()
    });
    while let Some(token) = world.claim_activity() {
        let (target, request) = (ActivityTarget::Token(token), request.clone());
        world
            .call(Mutation::RecordActivityTaskHeartbeat { target, request })
            .unwrap();
    }
    world.raise(ENGINE_VERSION);
    let run = world.newest("main");
    let described = read::describe::workflow_execution(&world.memory, &run, String::new());
    let shown = described.unwrap().pending_activities;
    assert_eq!(shown.len(), 70);
    for (number, activity) in shown.iter().enumerate() {
        assert_eq!(activity.heartbeat_details.is_some(), number < 4);
        assert_eq!(
            activity.last_worker_identity.contains("limit of 8 MiB"),
            number >= 4
        );
    }
    let deleted = world.call(Mutation::DeleteWorkflowExecution(target("main")));
    // Only the record of an activity tells where its due items are.
    assert_eq!(deleted, Ok(Reply::Deleting { more: is_inline }));
    let mut most_read = world.cost.read_bytes;
    while world.next_due().is_some() {
        assert!(
            world.next_due().unwrap().1 <= world.now,
            "a time-out is left"
        );
        world.fire();
        most_read = most_read.max(world.cost.read_bytes);
    }
    assert!(most_read < 30_000_000, "{most_read}");
    let prefix = steadfast_engine::tables::run_prefix(&run.run);
    assert!(!world.memory.0.keys().any(|key| key.starts_with(&prefix)));
}
