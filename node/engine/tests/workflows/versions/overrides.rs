//! Versioning overrides of starts, of running workflows and after resets.

use super::{AUTO, PINNED, activity, completion, options, sticky, version};
use crate::workflows::story::{complete_workflow, start_request};
use crate::workflows::world::World;
use prost_types::FieldMask;
use steadfast_engine::deployment::version_status;
use steadfast_engine::routing::VersionOverride;
use steadfast_engine::{Mutation, Refusal, Reply};
use steadfast_proto::temporal::enums::v1::WorkerDeploymentVersionStatus as Status;
use steadfast_proto::temporal::workflow::v1::post_reset_operation::{
    UpdateWorkflowOptions, Variant,
};
use steadfast_proto::temporal::workflow::v1::versioning_override::Override;
use steadfast_proto::temporal::workflow::v1::{
    PostResetOperation, VersioningOverride, WorkflowExecutionOptions,
};
use steadfast_proto::temporal::workflowservice::v1 as wire;

pub(super) fn pinned(build: &str) -> Option<VersioningOverride> {
    Some(VersionOverride::Pinned(version(build)).to_proto())
}

fn update(versioning_override: Option<VersioningOverride>) -> UpdateWorkflowOptions {
    UpdateWorkflowOptions {
        workflow_execution_options: Some(WorkflowExecutionOptions {
            versioning_override,
            ..Default::default()
        }),
        update_mask: Some(FieldMask {
            paths: vec!["versioning_override".into()],
        }),
    }
}

impl World {
    pub(super) fn set_override(&mut self, given: Option<VersioningOverride>) {
        let update = update(given);
        let request = wire::UpdateWorkflowExecutionOptionsRequest {
            namespace: "default".into(),
            workflow_execution: self.execution(),
            workflow_execution_options: update.workflow_execution_options,
            update_mask: update.update_mask,
            ..Default::default()
        };
        let mutation = Mutation::UpdateWorkflowExecutionOptions(request.into());
        self.call(mutation).unwrap();
    }

    fn reset_with(&mut self, event_id: i64, updates: usize) -> Result<Reply, Refusal> {
        let variant = Some(Variant::UpdateWorkflowOptions(update(pinned("2"))));
        let request = wire::ResetWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_execution: self.execution(),
            workflow_task_finish_event_id: event_id,
            post_reset_operations: vec![PostResetOperation { variant }; updates],
            ..Default::default()
        };
        self.call(Mutation::ResetWorkflowExecution(request.into()))
    }
}

#[test]
#[expect(deprecated, reason = "SDKs send the old form, too")]
fn a_pinned_override_is_accepted_in_the_old_form_the_new_one_and_both() {
    let both = VersioningOverride {
        behavior: PINNED.into(),
        pinned_version: "d.2".into(),
        ..pinned("2").unwrap()
    };
    let old = VersioningOverride {
        r#override: None,
        ..both.clone()
    };
    for given in [old, pinned("2").unwrap(), both.clone()] {
        let mut world = World::new().with_versions();
        let start = world.start_with("main", |it| it.versioning_override = Some(given.clone()));
        start.unwrap();
        assert_eq!(
            world.newest_run("main").added.versioning_override,
            pinned("2")
        );
        assert_eq!(
            world.versioning_info().versioning_override.as_ref(),
            Some(&both)
        );
        assert_eq!(
            world.attribute("TemporalWorkerDeploymentVersion"),
            r#""d:2""#
        );
        world.set_override(Some(given));
        assert_eq!(
            world.newest_run("main").next_event_id,
            3,
            "the same override is no change"
        );
        world.only_for("2");
    }
}

#[test]
fn an_override_needs_a_version_of_the_queue_and_an_engine_with_deployments() {
    let mut world = World::new().with_versions();
    let refused = world.start_with("main", |it| it.versioning_override = pinned("3"));
    let text = "Pinned version 'd:3' is not present in task queue 'q' of type 'Workflow'";
    assert_eq!(refused, Err(Refusal::FailedPrecondition(text.into())));
    let mut request = start_request();
    request.versioning_override = pinned("1");
    let start = Mutation::StartWorkflowExecution(request.into());
    assert_eq!(start.admit(&world.memory), Ok(()));
    assert!(start.admit(&World::of_engine_version(2).memory).is_err());
}

#[test]
fn an_override_moves_the_waiting_task_and_any_number_of_activities() {
    const ACTIVITIES: usize = 65;
    let activities = (0..ACTIVITIES).map(|id| activity(&id.to_string(), "q", false));
    let mut world = World::after_first_task(sticky(completion("1", PINNED, activities.collect())));
    world.signal("one").unwrap();
    world.set_override(pinned("2"));
    assert_eq!(world.settle(), 1);
    assert!((0..ACTIVITIES).all(|_| world.gets_activity("2", "q")));
    world.set_override(None);
    world.only_for("1");
}

#[test]
fn a_worker_gets_no_more_tasks_after_an_override_has_moved_its_run() {
    let mut world = World::new().with_versions();
    world.start();
    let task = world.only_for("1");
    world.set_override(pinned("2"));
    let mut done = completion("1", PINNED, vec![activity("a", "q", true)]);
    done.return_new_workflow_task = true;
    let reply = world.complete_with(&task.token, done).unwrap();
    assert!(
        matches!(&reply, Reply::WorkflowTaskCompleted { new_task: None, eager_activities, .. }
            if eager_activities.is_empty()),
        "{reply:?}"
    );
    world.only_for("2");
    assert!(world.gets_activity("2", "q"));
}

#[test]
fn an_override_rescues_a_run_whose_transition_fails() {
    let mut world = World::after_first_task(completion("1", AUTO, Vec::new()));
    world.set_current("2");
    world.signal("one").unwrap();
    let task = world.only_for("2");
    world.fail(&task.token).unwrap();
    world.set_override(pinned("1"));
    world.run_task("1", completion("1", AUTO, Vec::new()));
    assert_eq!(world.versioning_info().version_transition, None);
}

#[test]
fn a_one_time_override_ends_with_a_task_that_completes_on_its_version() {
    let mut world = World::after_first_task(completion("1", PINNED, Vec::new()));
    world.set_override(Some(VersionOverride::OneTime(version("2")).to_proto()));
    world.signal("one").unwrap();
    let task = world.only_for("2");
    world.fail(&task.token).unwrap();
    world.run_task("2", completion("2", AUTO, Vec::new()));
    assert_eq!(world.versioning_info().versioning_override, None);
    world.signal("two").unwrap();
    world.only_for("1");
}

#[test]
fn an_eager_start_with_a_pinned_override_needs_a_worker_of_that_version() {
    let mut world = World::new().with_versions();
    for (worker, is_eager) in [("1", false), ("2", true)] {
        let reply = world.start_with(worker, |start| {
            start.versioning_override = pinned("2");
            start.request_eager_execution = true;
            start.eager_worker_deployment_options = options(worker);
        });
        assert!(matches!(reply, Ok(Reply::Started { eager_task, .. })
            if eager_task.is_some() == is_eager));
    }
}

#[test]
fn a_reset_keeps_the_pin_of_its_point_unless_an_operation_follows() {
    for (event_id, updates, build) in [(8, 0, "1"), (4, 0, "2"), (8, 10, "2")] {
        let mut world = World::after_first_task(completion("1", PINNED, Vec::new()));
        world.signal("one").unwrap();
        world.run_task("1", completion("1", PINNED, Vec::new()));
        world.set_current("2");
        assert!(world.reset_with(event_id, 11).is_err());
        world.reset_with(event_id, updates).unwrap();
        world.only_for(build);
    }
}

#[test]
fn a_reset_that_opens_a_pinned_run_makes_its_drained_version_drain_again() {
    let mut world = World::after_first_task(completion("1", PINNED, Vec::new()));
    world.signal("one").unwrap();
    world.run_task("1", completion("1", PINNED, vec![complete_workflow()]));
    world.set_current("2");
    let namespace = world.newest_run("main").run.namespace;
    let status = |world: &World| version_status(&world.memory, namespace, &version("1")).unwrap();
    while status(&world) != Some(Status::Drained) {
        world.fire();
    }
    world.reset_with(8, 0).unwrap();
    assert_eq!(status(&world), Some(Status::Draining));
}

#[test]
fn a_run_that_returns_to_its_drained_version_makes_it_drain_again() {
    let mut world = World::after_first_task(completion("1", PINNED, Vec::new()));
    world.set_current("2");
    world.set_override(pinned("2"));
    let namespace = world.newest_run("main").run.namespace;
    let status = |world: &World| version_status(&world.memory, namespace, &version("1")).unwrap();
    while status(&world) != Some(Status::Drained) {
        world.fire();
    }
    world.set_override(None);
    assert_eq!(status(&world), Some(Status::Draining));
}

#[test]
fn a_pin_without_a_version_keeps_a_pinned_workflow_where_it_is() {
    let mut without_version = pinned("1");
    if let Some(Override::Pinned(pin)) = &mut without_version.as_mut().unwrap().r#override {
        pin.version = None;
    }
    let mut world = World::after_first_task(completion("1", PINNED, Vec::new()));
    world.set_current("2");
    world.set_override(without_version);
    assert_eq!(
        world
            .versioning_info()
            .versioning_override
            .unwrap()
            .r#override,
        pinned("1").unwrap().r#override
    );
}
