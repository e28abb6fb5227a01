//! Fairness keys of queued tasks, and claims of certain tasks.

use crate::workflows::story::{poll, start_request};
use crate::workflows::world::World;
use steadfast_engine::Reply;
use steadfast_engine::effect::AssignedTask;
use steadfast_engine::mutation::Mutation;
use steadfast_engine::proto::Proto;
use steadfast_engine::read::queue::{UnreadNumbers, WaitingTask, is_waiting, read_tasks};
use steadfast_proto::temporal::common::v1::Priority;

fn start(world: &mut World, id: &str, priority: Priority) {
    let mut request = start_request();
    request.workflow_id = id.to_owned();
    request.request_id = id.to_owned();
    request.priority = Some(priority);
    let start = Mutation::StartWorkflowExecution(Proto(request));
    world.call(start).unwrap();
}

fn priority(priority_key: i32, fairness_key: &str, fairness_weight: f32) -> Priority {
    Priority {
        priority_key,
        fairness_key: fairness_key.to_owned(),
        fairness_weight,
    }
}

fn claim(world: &mut World, task: u64) -> Option<String> {
    let reservation = poll("q");
    let claim = Mutation::ClaimQueuedTask { reservation, task };
    match world.call(claim).unwrap() {
        Reply::Claimed(task) => task.map(|task| match *task {
            AssignedTask::Workflow(task) => task.token.run.id,
            AssignedTask::Activity(task) => task.token.run.id,
        }),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_task_is_claimed_by_its_number_once() {
    let mut world = World::new();
    start(&mut world, "one", priority(0, "a", 0.0));
    start(&mut world, "two", priority(0, "b", 2.5));
    start(&mut world, "urgent", priority(1, "", 0.0001));
    let queue = poll("q").queue;
    let mut unread = UnreadNumbers::default();
    let mut read = |world: &World, limit| {
        read_tasks(&world.memory, queue.list(None), &mut unread, limit).unwrap()
    };
    let mut tasks = read(&world, 2);
    tasks.extend(read(&world, 2));
    let shown = |task: &WaitingTask| (task.fairness_key.clone(), task.fairness_weight);
    let expected = [("", 1), ("a", 0), ("b", 2_500)].map(|(key, weight)| (key.to_owned(), weight));
    assert_eq!(tasks.iter().map(shown).collect::<Vec<_>>(), expected);
    start(&mut world, "late", priority(1, "a", 0.0));
    assert_eq!(read(&world, 9).len(), 1, "only the new task is unread");
    let last = tasks[2].number;
    assert!(is_waiting(&world.memory, queue.list(None), last).unwrap());
    assert_eq!(claim(&mut world, last).as_deref(), Some("two"));
    assert_eq!(claim(&mut world, last), None);
    assert!(!is_waiting(&world.memory, queue.list(None), last).unwrap());
    assert_eq!(claim(&mut world, tasks[1].number).as_deref(), Some("one"));
}
