//! The started event of a workflow task. The worker, the clients that read the history and the
//! stored history must have the same event, because workflow code replays from it.

use crate::workflows::story::{marker, poll};
use crate::workflows::world::World;
use prost::Message;
use steadfast_engine::Reply;
use steadfast_engine::effect::{AssignedTask, AssignedWorkflowTask};
use steadfast_engine::id::WorkerVersion;
use steadfast_engine::mutation::Mutation;
use steadfast_engine::proto::Proto;
use steadfast_engine::read::history;
use steadfast_proto::temporal::history::v1::history_event::Attributes;
use steadfast_proto::temporal::history::v1::{
    History, HistoryEvent, WorkflowTaskStartedEventAttributes,
};
use steadfast_proto::temporal::update::v1::{Input, Meta, Request};
use steadfast_proto::temporal::workflowservice::v1::UpdateWorkflowExecutionRequest;

fn set(world: &mut World, key: &str, value: &str) {
    let (key, value) = (key.into(), Some(value.into()));
    world.call(Mutation::SetConfig { key, value }).unwrap();
}

fn update(world: &mut World, update_id: &str) {
    let (update_id, identity) = (update_id.into(), "client".into());
    let request = UpdateWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_execution: world.execution(),
        request: Some(Request {
            meta: Some(Meta {
                update_id,
                identity,
            }),
            input: Some(Input {
                name: "set".into(),
                ..Default::default()
            }),
            ..Default::default()
        }),
        ..Default::default()
    };
    let request = Mutation::UpdateWorkflowExecution(Proto(request));
    world.call(request).unwrap();
}

/// Claims the workflow task for a worker with a build id.
fn claim(world: &mut World) -> AssignedWorkflowTask {
    let mut poll = poll("q");
    poll.worker = WorkerVersion {
        build_id: "build".into(),
        ..Default::default()
    };
    match world.call(Mutation::ClaimTask(poll)).unwrap() {
        Reply::Claimed(Some(task)) => match *task {
            AssignedTask::Workflow(task) => task,
            AssignedTask::Activity(task) => panic!("{task:?}"),
        },
        other => panic!("{other:?}"),
    }
}

fn events(encoded: impl bytes::Buf) -> Vec<HistoryEvent> {
    History::decode(encoded).unwrap().events
}

fn stored(world: &World) -> Vec<HistoryEvent> {
    world.history(&world.runs()[0].run).0
}

/// The events that the worker gets with its task.
fn seen_by_worker(world: &World, task: &AssignedWorkflowTask) -> Vec<HistoryEvent> {
    let mut seen = stored(world);
    seen.retain(|event| event.event_id <= task.stored_until);
    seen.extend(events(task.tail.clone()));
    seen
}

/// The events that a client gets when it reads the history now.
fn seen_by_reader(world: &World) -> Vec<HistoryEvent> {
    let mut seen = stored(world);
    let tail = history::tail(&world.memory, &world.runs()[0]).unwrap();
    seen.extend(events(tail));
    seen
}

/// Checks that the worker's events are those of a reader, now and after the task has ended. Returns
/// the attributes of the started event.
fn check(world: &mut World, task: &AssignedWorkflowTask) -> WorkflowTaskStartedEventAttributes {
    let mut seen = seen_by_worker(world, task);
    assert_eq!(seen, seen_by_reader(world));
    world.complete(&task.token, vec![marker("m")]).unwrap();
    let mut later = stored(world);
    later.truncate(seen.len());
    for event in seen.iter_mut().chain(&mut later) {
        // Only events in the history have a task id.
        event.task_id = 0;
    }
    assert_eq!(seen, later);
    match seen.pop().unwrap().attributes.unwrap() {
        Attributes::WorkflowTaskStartedEventAttributes(started) => started,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_worker_and_a_reader_see_the_same_started_event() {
    let mut world = World::new();
    world.start();
    let normal = claim(&mut world);
    let started = check(&mut world, &normal);
    assert_eq!(started.scheduled_event_id, 2);

    // A speculative task has no events in the history before it ends.
    update(&mut world, "u");
    let speculative = claim(&mut world);
    assert!(!speculative.tail.is_empty());
    let started = check(&mut world, &speculative);
    assert_eq!(started.identity, "worker");

    // Nor has the task after a failed one.
    world.signal("wake").unwrap();
    let failing = claim(&mut world);
    world.fail(&failing.token).unwrap();
    let transient = claim(&mut world);
    assert!(!transient.tail.is_empty());
    let started = check(&mut world, &transient);
    #[expect(deprecated, reason = "Temporal still writes the worker's version")]
    let version = started.worker_version.unwrap();
    assert_eq!(version.build_id, "build");
}

#[test]
fn the_reasons_to_continue_as_new_stay_as_the_worker_got_them() {
    let mut world = World::new();
    set(&mut world, "limit.historyCount.suggestContinueAsNew", "1");
    set(&mut world, "history.maxTotalUpdates", "2");
    world.start();
    let first = claim(&mut world);
    world.complete(&first.token, Vec::new()).unwrap();
    update(&mut world, "one");
    let task = claim(&mut world);
    // From now on, the number of updates would be a reason, too.
    update(&mut world, "two");
    let started = check(&mut world, &task);
    assert_eq!(started.suggest_continue_as_new_reasons.len(), 1);
}
