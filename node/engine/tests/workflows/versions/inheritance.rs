//! The versions of children and of the next runs of a chain.

use super::overrides::pinned;
use super::{AUTO, PINNED, completion, queue};
use crate::workflows::story::{command, complete_workflow};
use crate::workflows::world::World;
use steadfast_engine::routing::VersionOverride;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::command::v1::{
    Command, ContinueAsNewWorkflowExecutionCommandAttributes,
    StartChildWorkflowExecutionCommandAttributes,
};
use steadfast_proto::temporal::common::v1::WorkflowType;
use steadfast_proto::temporal::enums::v1::{
    CommandType, ContinueAsNewVersioningBehavior as Initial, StartChildWorkflowExecutionFailedCause,
};
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;
use steadfast_proto::temporal::workflow::v1::VersioningOverride;

fn child(on: &str, versioning_override: Option<VersioningOverride>) -> Vec<Command> {
    let attributes = StartChildWorkflowExecutionCommandAttributes {
        workflow_id: "child".into(),
        workflow_type: Some(WorkflowType { name: "W".into() }),
        task_queue: queue(on),
        versioning_override,
        ..Default::default()
    };
    let attributes = Attributes::StartChildWorkflowExecutionCommandAttributes(attributes);
    vec![command(
        CommandType::StartChildWorkflowExecution,
        attributes,
    )]
}

fn continue_as_new(initial: Initial) -> Vec<Command> {
    let attributes = ContinueAsNewWorkflowExecutionCommandAttributes {
        initial_versioning_behavior: initial.into(),
        ..Default::default()
    };
    let attributes = Attributes::ContinueAsNewWorkflowExecutionCommandAttributes(attributes);
    vec![command(
        CommandType::ContinueAsNewWorkflowExecution,
        attributes,
    )]
}

fn fail_workflow() -> Vec<Command> {
    let failure = steadfast_proto::temporal::command::v1::FailWorkflowExecutionCommandAttributes {
        failure: Some(Default::default()),
    };
    let attributes = Attributes::FailWorkflowExecutionCommandAttributes(failure);
    vec![command(CommandType::FailWorkflowExecution, attributes)]
}

impl World {
    /// Lets the back-off of the newest run pass.
    fn await_first_task(&mut self) {
        while self.newest_run("main").first_task_pending {
            self.fire();
        }
    }

    fn last_event(&self) -> Event {
        let (mut events, _) = self.history(&self.newest_run("main").run);
        events.pop().unwrap().attributes.unwrap()
    }

    /// Runs a task of the pinned workflow. Returns whether it tells of another target.
    fn is_told(&mut self, commands: Vec<Command>) -> bool {
        self.await_first_task();
        self.signal(&self.now.0.to_string()).unwrap();
        let task = self.only_for("1");
        let Event::WorkflowTaskStartedEventAttributes(started) = self.last_event() else {
            panic!("no task has started")
        };
        let done = completion("1", PINNED, commands);
        self.complete_with(&task.token, done).unwrap();
        started.target_worker_deployment_version_changed
    }
}

#[test]
fn a_child_inherits_a_pin_if_that_version_has_its_queue() {
    for (behavior, on, given, build) in [
        (PINNED, "q", None, Some("1")),
        (PINNED, "other", None, None),
        (PINNED, "q", pinned("2"), Some("2")),
        (AUTO, "q", None, Some("2")),
    ] {
        let mut world = World::after_first_task(completion("1", behavior, child(on, given)));
        world.set_current("2");
        world.settle();
        let waits_for = world.newest_run("child").added.queued_for;
        assert_eq!(waits_for.as_ref().map(|it| &*it.build_id), build);
    }
}

#[test]
fn a_child_with_an_unknown_version_does_not_start() {
    let mut world = World::after_first_task(completion("1", PINNED, child("q", pinned("3"))));
    world.settle();
    let (events, _) = world.history(&world.newest_run("main").run);
    let cause = events
        .into_iter()
        .find_map(|event| match event.attributes? {
            Event::StartChildWorkflowExecutionFailedEventAttributes(failed) => Some(failed.cause()),
            _ => None,
        });
    let expected = StartChildWorkflowExecutionFailedCause::InvalidVersioningOverride;
    assert_eq!(cause, Some(expected));
}

#[test]
fn continue_as_new_keeps_a_pin_unless_it_asks_for_another_version() {
    for (initial, is_overridden, current, build) in [
        (Initial::Unspecified, false, "2", "1"),
        (Initial::AutoUpgrade, false, "2", "2"),
        (Initial::AutoUpgrade, true, "2", "1"),
        (Initial::UseRampingVersion, false, "1", "2"),
    ] {
        let mut world = World::new().with_versions();
        let given = pinned("1").filter(|_| is_overridden);
        world
            .start_with("main", |it| it.versioning_override = given)
            .unwrap();
        let task = world.only_for("1");
        world.set_ramp("2", 0.0);
        world.set_current(current);
        let done = completion("1", PINNED, continue_as_new(initial));
        world.complete_with(&task.token, done).unwrap();
        world.await_first_task();
        world.only_for(build);
    }
}

#[test]
fn a_retry_and_a_cron_run_keep_an_override_but_not_the_pin_of_a_worker() {
    for (is_cron, is_overridden) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut world = World::new().with_versions();
        let start = world.start_with("main", |start| match is_cron {
            true => start.cron_schedule = "* * * * *".into(),
            false => start.retry_policy = Some(Default::default()),
        });
        start.unwrap();
        world.set_override(pinned("1").filter(|_| is_overridden));
        world.await_first_task();
        let end = if is_cron {
            vec![complete_workflow()]
        } else {
            fail_workflow()
        };
        world.run_task("1", completion("1", PINNED, end));
        world.set_current("2");
        world.await_first_task();
        world.only_for(if is_overridden { "1" } else { "2" });
    }
}

#[test]
fn a_retry_loses_an_auto_upgrade_override() {
    let mut world = World::new().with_versions();
    let start = world.start_with("main", |start| {
        start.retry_policy = Some(Default::default());
        start.versioning_override = Some(VersionOverride::AutoUpgrade.to_proto());
    });
    start.unwrap();
    world.run_task("1", completion("1", PINNED, fail_workflow()));
    world.await_first_task();
    world.run_task("1", completion("1", PINNED, Vec::new()));
    world.set_current("2");
    world.signal("one").unwrap();
    world.only_for("1");
}

#[test]
fn a_pinned_run_is_told_of_a_new_target_until_it_declines() {
    let mut world = World::after_first_task(completion("1", PINNED, Vec::new()));
    assert!(!world.is_told(Vec::new()));
    world.set_current("2");
    assert!(world.is_told(Vec::new()));
    assert!(world.is_told(continue_as_new(Initial::Unspecified)));
    assert!(!world.is_told(Vec::new()), "the chain has declined");
    world.set_current("");
    assert!(world.is_told(Vec::new()));
    world.set_override(pinned("1"));
    assert!(!world.is_told(Vec::new()));
    world.set_override(None);
    world.set_current("1");
    assert!(!world.is_told(Vec::new()));
}
