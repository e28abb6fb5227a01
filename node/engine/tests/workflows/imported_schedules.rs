//! An imported schedule takes each action once.

use crate::workflows::export::{RELEASE, encoded, request};
use crate::workflows::story::{seconds, start_request};
use crate::workflows::world::World;
use steadfast_engine::{Record, Timestamp};
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::internal::admin::v1::{ImportAction, ImportRequest, ImportSchedule};
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::enums::v1::ScheduleOverlapPolicy as Policy;
use steadfast_proto::temporal::schedule::v1 as api;
use steadfast_proto::temporal::schedule::v1::schedule_action::Action;
use steadfast_proto::temporal::workflow::v1::NewWorkflowExecutionInfo;
use steadfast_proto::temporal::workflowservice::v1::DescribeScheduleResponse;

/// Returns a time before the beginning of a world, which is a multiple of ten seconds.
fn ago(seconds: i64) -> Timestamp {
    Timestamp((1_700_000_000 - seconds) * 1_000_000_000)
}

/// Returns the step for a schedule that acts each ten seconds. Its last action was 40 s ago.
fn step(policy: Policy, info: api::ScheduleInfo, given: ImportSchedule) -> ImportRequest {
    let start = start_request();
    let action = NewWorkflowExecutionInfo {
        workflow_id: "tick".into(),
        workflow_type: start.workflow_type,
        task_queue: start.task_queue,
        ..Default::default()
    };
    let interval = vec![api::IntervalSpec {
        interval: seconds(10),
        phase: None,
    }];
    let last = api::ScheduleActionResult {
        schedule_time: Some(ago(40).to_proto()),
        actual_time: Some(ago(40).to_proto()),
        ..Default::default()
    };
    let described = DescribeScheduleResponse {
        schedule: Some(api::Schedule {
            spec: Some(api::ScheduleSpec {
                interval,
                ..Default::default()
            }),
            action: Some(api::ScheduleAction {
                action: Some(Action::StartWorkflow(action)),
            }),
            policies: Some(api::SchedulePolicies {
                overlap_policy: policy.into(),
                ..Default::default()
            }),
            state: None,
        }),
        info: Some(api::ScheduleInfo {
            create_time: Some(ago(100).to_proto()),
            recent_actions: vec![last],
            ..info
        }),
        ..Default::default()
    };
    let given = ImportSchedule {
        described: encoded(&described),
        taken_until: ago(15).0,
        ..given
    };
    request("s", "", Step::Schedule(given))
}

#[test]
fn the_release_takes_the_times_of_the_stop() {
    let mut target = World::new().begin_import();
    target
        .import(step(
            Policy::AllowAll,
            Default::default(),
            Default::default(),
        ))
        .unwrap();
    assert_eq!(target.pass(5), 0);
    target.import(request("", "", RELEASE)).unwrap();
    target.pass(0);
    let mut ids = Vec::from_iter(target.runs().into_iter().map(|run| run.run.id));
    ids.sort();
    assert_eq!(
        ids,
        ["tick-2023-11-14T22:13:10Z", "tick-2023-11-14T22:13:20Z"]
    );
}

#[test]
fn the_waiting_actions_follow_from_the_spec_and_the_triggers() {
    let trigger = |nominal: i64, arrived: i64, policy: Policy| ImportAction {
        nominal,
        actual: nominal,
        overlap_policy: policy.into(),
        manual: true,
        arrived_at: ago(arrived).0,
        until: None,
    };
    let actions = vec![
        trigger(1, 25, Policy::Unspecified),
        trigger(2, 24, Policy::Skip),
        trigger(3, 23, Policy::BufferOne),
    ];
    let info = api::ScheduleInfo {
        buffer_size: 3,
        ..Default::default()
    };
    let mut target = World::new().begin_import();
    target
        .import(step(
            Policy::BufferAll,
            info,
            ImportSchedule {
                actions,
                ..Default::default()
            },
        ))
        .unwrap();
    let buffer = target.memory.0.values().find_map(|record| match &**record {
        Record::ScheduleProgress(progress) => {
            Some(Vec::from_iter(progress.buffer.iter().map(|it| it.nominal)))
        }
        _ => None,
    });
    assert_eq!(buffer.unwrap(), [ago(30), Timestamp(1), ago(20)]);
}

#[test]
fn the_actions_and_workflows_of_a_schedule_have_limits() {
    let mut target = World::without_checks().begin_import();
    let mut import = |running: usize, actions: usize| {
        let running_workflows = vec![WorkflowExecution::default(); running];
        let info = api::ScheduleInfo {
            running_workflows,
            ..Default::default()
        };
        let actions = vec![ImportAction::default(); actions];
        target.import(step(
            Policy::Skip,
            info,
            ImportSchedule {
                actions,
                ..Default::default()
            },
        ))
    };
    import(1_000, 5_000).unwrap();
    assert!(
        import(1_001, 0)
            .unwrap_err()
            .contains("more than 1000 workflows")
    );
    assert!(
        import(0, 5_001)
            .unwrap_err()
            .contains("more than 5000 waiting actions")
    );
}
