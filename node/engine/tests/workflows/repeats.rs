//! How far back a repeated call is recognized.

use crate::workflows::requests::{activity, target};
use crate::workflows::world::World;
use steadfast_engine::Mutation;
use steadfast_engine::mutation::{ActivityOperation, ActivitySelection, SelectedActivities};
use steadfast_engine::time::Span;
use steadfast_proto::temporal::workflowservice::v1 as wire;

#[test]
fn a_reset_is_recognized_after_100_later_runs() {
    let mut world = World::without_checks();
    world.start();
    world.decide("q", Vec::new());
    let mut reset = |number: usize| {
        let request = wire::ResetWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_execution: world.execution(),
            workflow_task_finish_event_id: 4,
            request_id: number.to_string(),
            ..Default::default()
        };
        world
            .call(Mutation::ResetWorkflowExecution(request.into()))
            .unwrap()
    };
    let replies: Vec<_> = (0..102).map(&mut reset).collect();
    assert_eq!(reset(1), replies[1]);
    assert_ne!(reset(0), replies[0]);
}

#[test]
fn a_closed_run_recognizes_its_newest_256_calls_for_activities() {
    let unpause = |number: usize| Mutation::OperateActivitiesOnce {
        request_id: number.to_string(),
        selection: ActivitySelection::Workflow {
            execution: target("main"),
            activities: SelectedActivities::All,
        },
        operation: ActivityOperation::Unpause {
            reset_attempts: false,
            reset_heartbeat: false,
            jitter: Span::ZERO,
        },
    };
    let mut world = World::without_checks();
    world.start();
    world.decide("q", vec![activity(0)]);
    for number in 0..257 {
        world.call(unpause(number)).unwrap();
    }
    world.signal("end").unwrap();
    world.decide("q", vec![crate::workflows::story::complete_workflow()]);
    world.call(unpause(1)).unwrap();
    world.call(unpause(0)).unwrap_err();
}
