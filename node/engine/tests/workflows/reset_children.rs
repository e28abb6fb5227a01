//! A reset parent gets the start and the end of its child, once and in this order.

use crate::workflows::children::{deliver, start_child};
use crate::workflows::requests::{reset, target};
use crate::workflows::story::complete_workflow;
use crate::workflows::world::World;
use steadfast_engine::mutation::ExecutionTarget;
use steadfast_engine::{Mutation, resume};
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::enums::v1::{EventType, WorkflowExecutionStatus};
use steadfast_proto::temporal::workflowservice::v1 as wire;

/// The end of a workflow task between the child's initiated event and its started event.
const RESET_POINT: i64 = 9;
const STEPS: [Step; 7] = [
    Step::DeliverOfParent,
    Step::DeliverOfChild,
    Step::CompleteChild,
    Step::TerminateParent,
    Step::ResetOldest,
    Step::ResetNewest,
    Step::DeleteOldest,
];

#[derive(Debug, Clone, Copy)]
enum Step {
    DeliverOfParent,
    DeliverOfChild,
    CompleteChild,
    TerminateParent,
    ResetOldest,
    ResetNewest,
    DeleteOldest,
}

fn parent_that_initiated_a_child() -> World {
    let mut world = World::without_checks();
    world.start();
    world.decide("q", vec![start_child("child".into())]);
    world.signal("wake").unwrap();
    world.decide("q", Vec::new());
    world
}

fn run_ids(world: &World, workflow_id: &str) -> Vec<String> {
    let runs = world
        .runs()
        .into_iter()
        .filter(|run| run.run.id == workflow_id);
    runs.map(|run| run.run_id).collect()
}

fn is_open(world: &World, workflow_id: &str) -> bool {
    world
        .runs()
        .iter()
        .any(|run| run.run.id == workflow_id && run.close.is_none())
}

fn terminate(workflow_id: &str) -> Mutation {
    Mutation::terminate(wire::TerminateWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_execution: Some(WorkflowExecution {
            workflow_id: workflow_id.into(),
            run_id: String::new(),
        }),
        ..Default::default()
    })
}

fn next_delivery(world: &World, of_parent: bool) -> Option<Mutation> {
    let slot = steadfast_engine::tables::keys::message_ref(&world.newest("main").run, 0).slot;
    let mut messages = resume::outbox(&world.memory, None, 100)
        .unwrap()
        .into_iter();
    messages
        .find(|message| (message.slot == slot) == of_parent)
        .map(Mutation::DeliverMessage)
}

/// Takes a step. Returns false if the step is not possible now.
fn take(world: &mut World, step: Step) -> bool {
    let parents = run_ids(world, "main");
    let mutation = match step {
        Step::CompleteChild if is_open(world, "child") => {
            world.decide("children", vec![complete_workflow()]);
            return true;
        }
        Step::CompleteChild => None,
        Step::DeliverOfParent => next_delivery(world, true),
        Step::DeliverOfChild => next_delivery(world, false),
        Step::TerminateParent => is_open(world, "main").then(|| terminate("main")),
        Step::ResetOldest => (parents.len() > 1).then(|| reset(&parents[0], RESET_POINT)),
        Step::ResetNewest => Some(reset("", RESET_POINT)),
        Step::DeleteOldest => (parents.len() > 1).then(|| {
            let run_id = parents[0].clone();
            Mutation::DeleteWorkflowExecution(ExecutionTarget {
                run_id,
                ..target("main")
            })
        }),
    };
    mutation
        .map(|mutation| world.call(mutation).unwrap())
        .is_some()
}

fn child_events(world: &World) -> Vec<EventType> {
    let (events, _) = world.history(&world.newest("main").run);
    let types = events.iter().map(|event| event.event_type());
    types
        .filter(|kind| kind.as_str_name().starts_with("EVENT_TYPE_CHILD"))
        .collect()
}

/// Checks the outcome of some steps, and of each way to add up to `more` steps.
fn check_orders(steps: &[Step], more: usize) {
    let mut world = parent_that_initiated_a_child();
    if !steps.iter().all(|step| take(&mut world, *step)) {
        return;
    }
    world.check();
    if !is_open(&world, "main") {
        deliver(&mut world);
        take(&mut world, Step::ResetNewest);
    }
    deliver(&mut world);
    take(&mut world, Step::CompleteChild);
    deliver(&mut world);
    assert_eq!(run_ids(&world, "child").len(), 1, "{steps:?}");
    let end = if world.newest("child").status == i32::from(WorkflowExecutionStatus::Completed) {
        EventType::ChildWorkflowExecutionCompleted
    } else {
        let has_closed = steps
            .iter()
            .any(|step| matches!(step, Step::TerminateParent));
        assert!(has_closed, "a reset ended the child: {steps:?}");
        EventType::ChildWorkflowExecutionTerminated
    };
    let expected = [EventType::ChildWorkflowExecutionStarted, end];
    assert_eq!(child_events(&world), expected, "{steps:?}");
    for step in STEPS.into_iter().filter(|_| more > 0) {
        check_orders(&[steps, &[step]].concat(), more - 1);
    }
}

#[test]
fn a_child_runs_once_and_reports_in_every_order_of_events() {
    check_orders(&[], 5);
}

#[test]
fn a_child_is_found_behind_101_later_runs_of_its_id() {
    let mut world = parent_that_initiated_a_child();
    for step in [
        Step::DeliverOfParent,
        Step::TerminateParent,
        Step::CompleteChild,
    ] {
        assert!(take(&mut world, step));
    }
    deliver(&mut world);
    for number in 0..101 {
        let request = wire::StartWorkflowExecutionRequest {
            workflow_id: "child".into(),
            request_id: number.to_string(),
            ..crate::workflows::story::start_request()
        };
        world
            .call(Mutation::StartWorkflowExecution(request.into()))
            .unwrap();
        world.call(terminate("child")).unwrap();
    }
    take(&mut world, Step::ResetNewest);
    deliver(&mut world);
    let expected = [
        EventType::ChildWorkflowExecutionStarted,
        EventType::ChildWorkflowExecutionCompleted,
    ];
    assert_eq!(child_events(&world), expected);
}
