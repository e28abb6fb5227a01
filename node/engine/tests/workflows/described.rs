//! Descriptions of runs.

use crate::workflows::requests::{activity, reset};
use crate::workflows::story::{command, complete_workflow, marker, poll, seconds, start_request};
use crate::workflows::world::World;
use steadfast_engine::effect::AssignedTask;
use steadfast_engine::id::TaskKind;
use steadfast_engine::mutation::{ActivityTarget, Mutation};
use steadfast_engine::proto::Proto;
use steadfast_engine::read::describe;
use steadfast_engine::{Reply, Timestamp};
use steadfast_proto::temporal::command::v1 as commands;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::common::v1 as common;
use steadfast_proto::temporal::enums::v1::{
    CommandType, EventType, PendingActivityState, WorkflowIdConflictPolicy,
};
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;
use steadfast_proto::temporal::workflow::v1::{OnConflictOptions, RequestIdInfo};
use steadfast_proto::temporal::workflowservice::v1 as wire;

/// Describes the workflow's run number `nth`, from 0.
fn described(world: &World, nth: usize) -> wire::DescribeWorkflowExecutionResponse {
    let mut runs = world.runs();
    runs.sort_by_key(|run| run.run.number);
    describe::workflow_execution(&world.memory, &runs[nth], String::new()).unwrap()
}

fn continue_as_new(
    attributes: commands::ContinueAsNewWorkflowExecutionCommandAttributes,
) -> commands::Command {
    let attributes = Attributes::ContinueAsNewWorkflowExecutionCommandAttributes(attributes);
    command(CommandType::ContinueAsNewWorkflowExecution, attributes)
}

/// Starts the workflow with the policy to use the running one, and attaches the request id to that
/// run.
fn attach(world: &mut World, request_id: &str) {
    let request = wire::StartWorkflowExecutionRequest {
        request_id: request_id.into(),
        workflow_id_conflict_policy: WorkflowIdConflictPolicy::UseExisting.into(),
        on_conflict_options: Some(OnConflictOptions {
            attach_request_id: true,
            ..Default::default()
        }),
        ..start_request()
    };
    let start = Mutation::StartWorkflowExecution(Proto(request));
    world.call(start).unwrap();
}

#[test]
fn a_run_shows_the_request_ids_that_later_starts_attached() {
    let mut world = World::new();
    world.start();
    world.signal("is not shown").unwrap();
    attach(&mut world, "second");
    let task = world.task("q");
    attach(&mut world, "third");
    let shown = |world: &World| {
        let infos = described(world, 0).workflow_extended_info.unwrap();
        infos.request_id_infos
    };
    let started = RequestIdInfo {
        event_type: EventType::WorkflowExecutionStarted.into(),
        event_id: 1,
        buffered: false,
    };
    let attached = |event_id| RequestIdInfo {
        event_type: EventType::WorkflowExecutionOptionsUpdated.into(),
        event_id,
        buffered: event_id == 0,
    };
    let expected = |third| {
        [
            ("second", attached(4)),
            ("start", started),
            ("third", attached(third)),
        ]
        .map(|(request_id, info)| (request_id.to_owned(), info))
        .into()
    };
    assert_eq!(shown(&world), expected(0));
    world.complete(&task.token, vec![marker("m")]).unwrap();
    assert_eq!(shown(&world), expected(8));
}

#[test]
fn a_workflow_can_be_searched_for_by_its_workers_binary_checksums() {
    let mut world = World::new();
    world.start();
    for checksum in ["one", "two", "one"] {
        let task = world.task("q");
        #[expect(deprecated, reason = "older workers send it")]
        let request = wire::RespondWorkflowTaskCompletedRequest {
            binary_checksum: checksum.into(),
            ..Default::default()
        };
        world.complete_with(&task.token, request).unwrap();
        world
            .signal(&format!("{checksum} {}", task.token.started_event_id))
            .unwrap();
    }
    let info = described(&world, 0).workflow_execution_info.unwrap();
    let attributes = info.search_attributes.unwrap().indexed_fields;
    assert_eq!(attributes["BinaryChecksums"].data, r#"["one","two"]"#);
}

#[test]
fn reset_points_of_a_run_that_goes_on_say_when_they_expire() {
    let mut world = World::new();
    world.start();
    let task = world.task("q");
    world
        .complete(&task.token, vec![continue_as_new(Default::default())])
        .unwrap();
    let expires = |nth| {
        let info = described(&world, nth).workflow_execution_info.unwrap();
        info.auto_reset_points.unwrap().points[0].expire_time
    };
    let retention = 24 * 3600 * 1_000_000_000;
    let expected = Timestamp(world.now.0 + retention).to_proto();
    assert_eq!([expires(0), expires(1)], [Some(expected); 2]);
}

#[test]
fn heartbeat_details_that_come_with_a_failure_count_as_a_heartbeat() {
    let mut world = World::new();
    world.start();
    let task = world.task("q");
    let attributes = commands::ScheduleActivityTaskCommandAttributes {
        activity_id: "a".into(),
        activity_type: Some(common::ActivityType { name: "A".into() }),
        task_queue: start_request().task_queue,
        start_to_close_timeout: seconds(60),
        ..Default::default()
    };
    let attributes = Attributes::ScheduleActivityTaskCommandAttributes(attributes);
    let schedule = command(CommandType::ScheduleActivityTask, attributes);
    world.complete(&task.token, vec![schedule]).unwrap();
    let mut reservation = poll("q");
    reservation.queue.kind = TaskKind::Activity;
    let claimed = world.call(Mutation::ClaimTask(reservation)).unwrap();
    let Reply::Claimed(Some(task)) = claimed else {
        panic!("{claimed:?}");
    };
    let AssignedTask::Activity(task) = *task else {
        panic!("{task:?}");
    };
    let request = wire::RespondActivityTaskFailedRequest {
        last_heartbeat_details: Some(common::Payloads::default()),
        ..Default::default()
    };
    let target = ActivityTarget::Token(task.token);
    let request = Proto(request);
    world
        .call(Mutation::RespondActivityTaskFailed { target, request })
        .unwrap();
    let pending = &described(&world, 0).pending_activities[0];
    assert_eq!(pending.last_heartbeat_time, Some(world.now.to_proto()));
}

#[test]
fn a_time_out_of_zero_is_described_only_where_it_was_given() {
    let zero = Some(prost_types::Duration::default());
    for given in [None, zero] {
        let mut world = World::new();
        let request = wire::StartWorkflowExecutionRequest {
            workflow_run_timeout: given,
            workflow_execution_timeout: given,
            ..start_request()
        };
        world
            .call(Mutation::StartWorkflowExecution(Proto(request)))
            .unwrap();
        let config = described(&world, 0).execution_config.unwrap();
        let shown = [
            config.workflow_run_timeout,
            config.workflow_execution_timeout,
        ];
        assert_eq!(shown, [given; 2]);
    }
}

#[test]
fn a_memo_and_search_attributes_that_were_sent_empty_are_not_in_events() {
    let mut world = World::new();
    let (memo, search_attributes) = (
        Some(common::Memo::default()),
        Some(common::SearchAttributes::default()),
    );
    let request = wire::StartWorkflowExecutionRequest {
        memo: memo.clone(),
        search_attributes: search_attributes.clone(),
        ..start_request()
    };
    world
        .call(Mutation::StartWorkflowExecution(Proto(request)))
        .unwrap();
    let task = world.task("q");
    let next = commands::ContinueAsNewWorkflowExecutionCommandAttributes {
        memo,
        search_attributes,
        ..Default::default()
    };
    world
        .complete(&task.token, vec![continue_as_new(next)])
        .unwrap();
    let events = world
        .runs()
        .into_iter()
        .flat_map(|run| world.history(&run.run).0);
    for event in events {
        let (memo, search_attributes) = match event.attributes.unwrap() {
            Event::WorkflowExecutionStartedEventAttributes(started) => {
                (started.memo, started.search_attributes)
            }
            Event::WorkflowExecutionContinuedAsNewEventAttributes(continued) => {
                (continued.memo, continued.search_attributes)
            }
            _ => continue,
        };
        assert_eq!((memo, search_attributes), (None, None));
    }
}

#[test]
fn run_ids_are_uuids_of_version_7_that_sort_by_time() {
    let mut world = World::new();
    let mut ids = Vec::new();
    for request_id in ["1", "2", "3"] {
        let request = wire::StartWorkflowExecutionRequest {
            request_id: request_id.into(),
            ..start_request()
        };
        let start = Mutation::StartWorkflowExecution(Proto(request));
        world.call(start).unwrap();
        let task = world.task("q");
        world
            .complete(&task.token, vec![complete_workflow()])
            .unwrap();
        let mut runs = world.runs();
        runs.sort_by_key(|run| run.run.number);
        ids.push(runs.pop().unwrap().run_id);
        world.now = Timestamp(world.now.0 + 1_000_000_000);
    }
    assert!(ids.iter().all(|id| id.as_bytes()[14] == b'7'), "{ids:?}");
    assert!(ids.is_sorted(), "{ids:?}");
}

#[test]
fn a_request_to_cancel_an_activity_shows_after_a_reset() {
    let mut world = World::new();
    world.start();
    world.decide("q", vec![activity(0)]);
    world.claim_activity().unwrap();
    let cancel = commands::RequestCancelActivityTaskCommandAttributes {
        scheduled_event_id: 5,
    };
    let cancel = Attributes::RequestCancelActivityTaskCommandAttributes(cancel);
    for commands in [
        vec![command(CommandType::RequestCancelActivityTask, cancel)],
        Vec::new(),
    ] {
        world.signal(&commands.len().to_string()).unwrap();
        world.decide("q", commands);
    }
    world.call(reset("", 14)).unwrap();
    let state = described(&world, 1).pending_activities[0].state();
    assert_eq!(state, PendingActivityState::CancelRequested);
}

#[test]
#[expect(deprecated, reason = "SDKs still send `control`")]
fn a_failed_request_to_cancel_has_no_control() {
    let mut world = World::new();
    world.start();
    let cancel = commands::RequestCancelExternalWorkflowExecutionCommandAttributes {
        workflow_id: "missing".into(),
        control: "1".into(),
        ..Default::default()
    };
    let cancel = Attributes::RequestCancelExternalWorkflowExecutionCommandAttributes(cancel);
    world.decide(
        "q",
        vec![command(
            CommandType::RequestCancelExternalWorkflowExecution,
            cancel,
        )],
    );
    crate::workflows::children::deliver(&mut world);
    let (events, _) = world.history(&world.newest("main").run);
    let Some(Event::RequestCancelExternalWorkflowExecutionFailedEventAttributes(failed)) =
        &events[5].attributes
    else {
        panic!("{events:?}");
    };
    assert_eq!(failed.control, "");
}
