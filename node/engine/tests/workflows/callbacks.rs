//! Callbacks, links and pauses at their limits.

use crate::workflows::requests::{setting, update};
use crate::workflows::story::{command, complete_workflow, seconds, start_request};
use crate::workflows::world::World;
use prost::Message;
use steadfast_engine::mutation::ExecutionTarget;
use steadfast_engine::proto::Proto;
use steadfast_engine::read::describe::workflow_execution;
use steadfast_engine::tables::Record;
use steadfast_engine::{ENGINE_VERSION, Mutation, Refusal, Reply, outgoing};
use steadfast_proto::temporal::command::v1::ProtocolMessageCommandAttributes;
use steadfast_proto::temporal::command::v1::ScheduleActivityTaskCommandAttributes;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::common::v1::callback::{Nexus, Variant};
use steadfast_proto::temporal::common::v1::{self as common, ActivityType, Callback, Link, link};
use steadfast_proto::temporal::enums::v1::{
    ActivityIdConflictPolicy, CallbackState, CommandType, EventType, WorkflowIdConflictPolicy,
};
use steadfast_proto::temporal::protocol::v1 as protocol;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::update::v1::Acceptance;
use steadfast_proto::temporal::workflow::v1::OnConflictOptions;
use steadfast_proto::temporal::workflowservice::v1::{
    RespondWorkflowTaskCompletedRequest, StartActivityExecutionRequest,
};

/// Returns a callback with this many encoded bytes, 200 to 16,000.
fn callback(bytes: usize) -> Callback {
    let url = "x".repeat(bytes - 6);
    let callback = Callback {
        variant: Some(Variant::Nexus(Nexus {
            url,
            ..Nexus::default()
        })),
        ..Callback::default()
    };
    assert_eq!(callback.encoded_len(), bytes);
    callback
}

fn attach(world: &mut World, request_id: &str, callbacks: Vec<Callback>) -> Result<Reply, Refusal> {
    let mut request = start_request();
    request.request_id = request_id.into();
    request.completion_callbacks = callbacks;
    request.workflow_id_conflict_policy = WorkflowIdConflictPolicy::UseExisting.into();
    request.on_conflict_options = Some(OnConflictOptions {
        attach_request_id: true,
        attach_completion_callbacks: true,
        attach_links: false,
    });
    world.call(Mutation::StartWorkflowExecution(Proto(request)))
}

fn count(world: &World, is_kind: impl Fn(&Record) -> bool) -> usize {
    world.memory.0.values().filter(|it| is_kind(it)).count()
}

#[test]
fn the_most_callbacks_follow_a_chain_and_are_all_scheduled_by_one_close() {
    let mut world = World::without_checks();
    attach(&mut world, "a", vec![callback(1_048); 1_999]).unwrap();
    attach(&mut world, "b", vec![callback(1_048)]).unwrap();
    assert_eq!(
        attach(&mut world, "c", vec![callback(200)])
            .unwrap_err()
            .to_string(),
        "cannot attach more than 2000 callbacks to a workflow (2000 callbacks already attached)"
    );
    let next = Attributes::ContinueAsNewWorkflowExecutionCommandAttributes(Default::default());
    let task = world.task("q");
    let commands = vec![command(CommandType::ContinueAsNewWorkflowExecution, next)];
    world.complete(&task.token, commands).unwrap();
    world.fire();
    let task = world.task("q");
    world
        .complete(&task.token, vec![complete_workflow()])
        .unwrap();
    world.check();
    assert_eq!(
        count(&world, |it| matches!(it, Record::ReadyCall(_))),
        2_000
    );
    let last = world.runs().pop().unwrap();
    let described = workflow_execution(&world.memory, &last, String::new()).unwrap();
    let shown = described.callbacks.iter();
    let scheduled = shown.filter(|it| it.state() == CallbackState::Scheduled);
    assert_eq!(scheduled.count(), 2_000);
    assert!(described.encoded_len() < 3 * 1024 * 1024);
}

#[test]
fn a_copy_has_the_callback_of_an_update_whose_event_the_close_has_dropped() {
    let mut world = World::new();
    let switch = setting("history.enableUpdateCallbacks", true);
    world.call(switch).unwrap();
    world.start();
    world.call(update(1, 1)).unwrap();
    let Mutation::UpdateWorkflowExecution(mut again) = update(1, 1) else {
        unreachable!()
    };
    let request = again.request.as_mut().unwrap();
    (request.request_id, request.completion_callbacks) = ("r".into(), vec![callback(200)]);
    world
        .call(Mutation::UpdateWorkflowExecution(again))
        .unwrap();
    let task = world.task("q");
    let acceptance = Acceptance {
        accepted_request_message_id: "request".into(),
        accepted_request_sequencing_event_id: 2,
        ..Acceptance::default()
    };
    let mut answer = RespondWorkflowTaskCompletedRequest::default();
    answer.messages.push(protocol::Message {
        id: "accept".into(),
        protocol_instance_id: "1".into(),
        body: Some(prost_types::Any::from_msg(&acceptance).unwrap()),
        ..Default::default()
    });
    let message_id = "accept".into();
    let accept = ProtocolMessageCommandAttributes { message_id };
    let accept = Attributes::ProtocolMessageCommandAttributes(accept);
    let accept = command(CommandType::ProtocolMessage, accept);
    answer.commands = vec![accept, complete_workflow()];
    world.complete_with(&task.token, answer).unwrap();
    assert_eq!(
        world.count("main", EventType::WorkflowExecutionOptionsUpdated),
        0
    );
    let copy = World::copy_of(&world);
    let callbacks = |world: &World| {
        let described = workflow_execution(&world.memory, &world.newest("main"), String::new());
        described.unwrap().callbacks
    };
    assert_eq!(callbacks(&world).len(), 1);
    assert_eq!(callbacks(&copy), callbacks(&world));
}

#[test]
fn the_callbacks_of_a_run_have_two_mebibytes_at_most() {
    let mut world = World::without_checks();
    attach(&mut world, "a", vec![callback(8_192); 255]).unwrap();
    let refused = attach(&mut world, "b", vec![callback(8_193)]).unwrap_err();
    assert!(
        refused.to_string().contains("more than 2097152 bytes"),
        "{refused}"
    );
    attach(&mut world, "c", vec![callback(8_192)]).unwrap();
    world.check();
}

/// Returns a link with this many encoded bytes, 200 to 16,000. Links with other numbers differ.
fn numbered_link(number: usize, bytes: usize) -> Link {
    let job_id = format!("{number:04}{}", "x".repeat(bytes - 10));
    let variant = Some(link::Variant::BatchJob(link::BatchJob { job_id }));
    let numbered = Link { variant };
    assert_eq!(numbered.encoded_len(), bytes);
    numbered
}

fn attach_links(world: &mut World, request_id: &str, links: Vec<Link>) -> Result<Reply, Refusal> {
    let request = StartActivityExecutionRequest {
        namespace: "default".into(),
        activity_id: "act".into(),
        activity_type: Some(ActivityType { name: "A".into() }),
        task_queue: start_request().task_queue,
        start_to_close_timeout: seconds(10),
        request_id: request_id.into(),
        id_conflict_policy: ActivityIdConflictPolicy::UseExisting.into(),
        on_conflict_options: Some(common::OnConflictOptions {
            attach_request_id: true,
            attach_completion_callbacks: false,
            attach_links: true,
        }),
        links,
        ..Default::default()
    };
    world.call(Mutation::StartActivityExecution(Proto(request)))
}

#[test]
fn the_links_of_an_activity_have_one_mebibyte_at_most() {
    let mut world = World::without_checks();
    let links = (0..127).map(|number| numbered_link(number, 8_192));
    attach_links(&mut world, "a", links.collect()).unwrap();
    let refused = attach_links(&mut world, "b", vec![numbered_link(127, 8_193)]).unwrap_err();
    assert!(
        refused.to_string().contains("more than 1048576 bytes"),
        "{refused}"
    );
    attach_links(&mut world, "c", vec![numbered_link(127, 8_192)]).unwrap();
    let is_full = |it: &Record| matches!(it, Record::ActivityRun(run) if run.links.len() == 128);
    assert_eq!(count(&world, is_full), 1);
    world.check();
}

#[test]
fn engine_version_2_refuses_callbacks_and_pauses() {
    let mut world = World::of_engine_version(2);
    let refused = attach(&mut world, "a", vec![callback(200)]);
    assert!(
        matches!(refused, Err(Refusal::Unimplemented(_))),
        "{refused:?}"
    );
    world.start();
    let (target, event) = (target(), Proto::default());
    let refused = world.call(Mutation::PauseWorkflowExecution { target, event });
    assert!(
        refused
            .unwrap_err()
            .to_string()
            .ends_with("needs engine version 3")
    );
}

fn target() -> ExecutionTarget {
    ExecutionTarget {
        namespace: "default".into(),
        workflow_id: "main".into(),
        run_id: String::new(),
    }
}

#[test]
fn an_unpause_queues_more_activities_than_its_budget_allows() {
    let mut world = World::without_checks();
    world.start();
    let task = world.task("q");
    let (paused, event) = (target(), Proto::default());
    world
        .call(Mutation::PauseWorkflowExecution {
            target: paused,
            event,
        })
        .unwrap();
    let schedule = |number: u32| {
        let attributes = ScheduleActivityTaskCommandAttributes {
            activity_id: number.to_string(),
            activity_type: Some(ActivityType { name: "A".into() }),
            task_queue: Some(TaskQueue {
                name: "q".into(),
                ..Default::default()
            }),
            start_to_close_timeout: seconds(10),
            request_eager_execution: true,
            ..Default::default()
        };
        let attributes = Attributes::ScheduleActivityTaskCommandAttributes(attributes);
        command(CommandType::ScheduleActivityTask, attributes)
    };
    world
        .complete(&task.token, (0..2_000).map(schedule).collect())
        .unwrap();
    let queued = |world: &World| count(world, |it| matches!(it, Record::QueueTask(_)));
    assert_eq!(queued(&world), 0);
    let (key, value) = ("history.mutationBudget".into(), Some("20000".into()));
    world.call(Mutation::SetConfig { key, value }).unwrap();
    let (target, event) = (target(), Proto::default());
    world
        .call(Mutation::UnpauseWorkflowExecution { target, event })
        .unwrap();
    assert!(queued(&world) < 2_000);
    while world.next_due().is_some() {
        world.fire();
    }
    world.check();
    assert_eq!(queued(&world), 2_001);
}

#[test]
fn only_the_first_deletion_of_a_quarantined_run_waits_for_its_callbacks() {
    let ready_calls = |version| {
        let mut world = World::of_engine_version(version);
        attach(&mut world, "a", vec![callback(200)]).unwrap();
        let run = world.newest("main").run;
        [(); 2].map(|()| {
            let (run, reason) = (run.clone(), "a bug".to_owned());
            let is_there = world.call(Mutation::QuarantineRun { run, reason }).is_ok();
            let deleted = world.call(Mutation::DeleteWorkflowExecution(target()));
            assert_eq!(deleted.is_ok(), is_there);
            world.pass(1);
            let calls = world.memory.0.values().filter(|record| {
                matches!(&***record, Record::ReadyCall(ready)
                    if outgoing::load(&world.memory, &ready.call, world.now).unwrap().is_some())
            });
            (calls.count(), world.runs().len())
        })
    };
    assert_eq!(ready_calls(3), [(0, 0), (0, 0)]);
    assert_eq!(ready_calls(ENGINE_VERSION), [(1, 1), (0, 0)]);
}
