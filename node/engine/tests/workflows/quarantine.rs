//! A run that breaks `apply` is quarantined alone, and loses nothing until its release.

use crate::workflows::children::{deliver, start_child};
use crate::workflows::requests::{activity, setting, target};
use crate::workflows::story::{complete_workflow, poll, timer};
use crate::workflows::world::World;
use std::sync::Arc;
use steadfast_engine::budget::{BUDGET_KEY, MUTATION_STEPS};
use steadfast_engine::id::{Reservation, RunRef};
use steadfast_engine::isolate::apply_isolated;
use steadfast_engine::mutation::{ProposalId, Proposed};
use steadfast_engine::tables::{BufferedEvent, keys};
use steadfast_engine::{Mutation, Record, Refusal, Reply, quarantine, read, resume};
use steadfast_proto::temporal::enums::v1::EventType;

/// Returns the id of the run that a mutation breaks on.
fn cause(world: &World, mutation: Mutation, reservations: Vec<Reservation>) -> String {
    let proposed = Proposed {
        proposal: ProposalId {
            boot: 1,
            sequence: 1,
        },
        now: world.now,
        entropy: [1; 16],
        reservations,
        mutation: Box::new(mutation),
    };
    let isolated = apply_isolated(&world.memory, &proposed).unwrap();
    assert!(matches!(
        isolated.applied.reply,
        Err(Refusal::Quarantined(_))
    ));
    assert!(isolated.applied.changes.is_empty() && isolated.applied.effects.is_empty());
    isolated.broken.unwrap().run.unwrap().id
}

/// Makes each change of a run panic, because a counter overflows.
fn spoil(world: &mut World, workflow_id: &str) {
    let mut run = world.newest(workflow_id);
    run.state_transitions = i64::MAX;
    world.memory.0.insert(
        keys::run_key(&run.run),
        Arc::new(Record::Run(Box::new(run))),
    );
}

fn set_aside(world: &mut World, workflow_id: &str) -> RunRef {
    let run = world.newest(workflow_id).run;
    world
        .call(Mutation::QuarantineRun {
            run: run.clone(),
            reason: "a bug".into(),
        })
        .unwrap();
    run
}

fn listed(world: &World) -> Vec<RunRef> {
    quarantine::list(&world.memory, 0, 10).unwrap()
}

#[test]
fn a_broken_run_at_the_head_of_a_queue_blocks_no_other() {
    let mut world = World::new();
    world.start_id("healthy");
    let token = world.task("q").token;
    world.start_id("broken");
    world.start_id("next");
    spoil(&mut world, "broken");
    assert_eq!(
        cause(&world, Mutation::ClaimTask(poll("q")), Vec::new()),
        "broken"
    );
    let completion = Mutation::RespondWorkflowTaskCompleted {
        token,
        request: Default::default(),
    };
    assert_eq!(cause(&world, completion, vec![poll("q")]), "broken");
    set_aside(&mut world, "broken");
    assert_eq!(world.task("q").token.run.id, "next");
}

#[test]
fn a_broken_receiver_is_the_cause_and_not_the_sender() {
    let mut world = World::new();
    world.start();
    world.decide("q", vec![start_child("child".into())]);
    deliver(&mut world);
    world.decide("children", vec![complete_workflow()]);
    spoil(&mut world, "main");
    let message = resume::outbox(&world.memory, None, 1).unwrap()[0];
    assert_eq!(
        cause(&world, Mutation::DeliverMessage(message), Vec::new()),
        "main"
    );
}

#[test]
fn an_event_that_cannot_be_decoded_stops_only_its_run() {
    let mut world = World::without_checks();
    world.start();
    let token = world.task("q").token;
    world.signal("go").unwrap();
    let is_buffered = |record: &&mut Arc<Record>| matches!(***record, Record::BufferedEvent(_));
    let event = vec![0xff].into();
    *world.memory.0.values_mut().find(is_buffered).unwrap() =
        Arc::new(Record::BufferedEvent(BufferedEvent { event }));
    let completion = Mutation::RespondWorkflowTaskCompleted {
        token,
        request: Default::default(),
    };
    assert_eq!(cause(&world, completion, Vec::new()), "main");
    set_aside(&mut world, "main");
    world
        .call(Mutation::DeleteWorkflowExecution(target("main")))
        .unwrap();
    assert!(world.runs().is_empty());
}

#[test]
fn a_released_run_gets_its_timers_tasks_and_messages() {
    for budget in [MUTATION_STEPS, 1] {
        let mut world = World::new();
        world.call(setting(BUDGET_KEY, budget)).unwrap();
        world.start();
        world.decide(
            "q",
            vec![start_child("first".into()), timer("t", 5), activity(1)],
        );
        deliver(&mut world);
        world.decide("q", vec![start_child("second".into())]);
        world.signal("go").unwrap();
        let run = set_aside(&mut world, "main");
        world.decide("children", vec![complete_workflow()]);
        deliver(&mut world);
        world.pass(10);
        assert_eq!(world.claim_activity(), None);
        assert_eq!(
            world.call(Mutation::ClaimTask(poll("q"))),
            Ok(Reply::Claimed(None))
        );
        assert_eq!(listed(&world), std::slice::from_ref(&run));
        let shown = |world: &World| {
            format!(
                "{:?}",
                read::describe::execution_info(&world.memory, &world.newest("main"))
            )
        };
        assert!(shown(&world).contains("cause=a bug"));

        world.call(Mutation::ReleaseRun(run.clone())).unwrap();
        world.pass(0);
        deliver(&mut world);
        assert!(listed(&world).is_empty() && !shown(&world).contains("Quarantined"));
        assert_eq!(world.count("main", EventType::TimerFired), 1);
        assert_eq!(
            world.count("main", EventType::ChildWorkflowExecutionCompleted),
            1
        );
        assert_eq!(
            world.count("main", EventType::ChildWorkflowExecutionStarted),
            2
        );
        assert!(world.claim_activity().is_some());
        world.decide("q", vec![complete_workflow()]);
        world.call(Mutation::ReleaseRun(run)).unwrap_err();
    }
}

#[test]
fn a_run_that_older_rules_quarantined_is_listed_and_released_after_the_upgrade() {
    let mut world = World::of_engine_version(2);
    world.start();
    world.task("q");
    let run = set_aside(&mut world, "main");
    world.pass(60);
    world.call(Mutation::RaiseEngineVersion(3)).unwrap();
    world.pass(0);
    assert_eq!(listed(&world), std::slice::from_ref(&run));
    world.call(Mutation::ReleaseRun(run)).unwrap();
    world.pass(0);
    world.decide("q", vec![complete_workflow()]);
}

#[test]
fn a_parent_learns_that_its_quarantined_child_was_deleted() {
    let mut world = World::new();
    world.start();
    world.decide("q", vec![start_child("child".into())]);
    deliver(&mut world);
    world.decide("children", vec![complete_workflow()]);
    set_aside(&mut world, "child");
    deliver(&mut world);
    world.pass(2 * 86_400);
    world
        .call(Mutation::DeleteWorkflowExecution(target("child")))
        .unwrap();
    world.pass(0);
    deliver(&mut world);
    assert_eq!(
        world.count("main", EventType::ChildWorkflowExecutionCompleted),
        1
    );
    assert!(listed(&world).is_empty());
    assert!(
        !world
            .memory
            .0
            .keys()
            .any(|key| key.starts_with(&keys::held_prefix()))
    );
}
