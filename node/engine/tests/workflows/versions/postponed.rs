//! The schedule-to-start time-outs of activities while their workflow moves to another version.

use super::{AUTO, activity, completion, poller};
use crate::workflows::story::seconds;
use crate::workflows::world::World;
use steadfast_engine::Mutation;
use steadfast_engine::id::TaskKind;
use steadfast_engine::time::Span;
use steadfast_proto::temporal::command::v1::command::Attributes;

impl World {
    /// Lets activities with a time-out of 10 s wait, while a task of this version takes 8 s.
    fn wait_behind_task(self, count: usize, build: &str) -> Self {
        self.run_and_wait_behind_task(0, count, build)
    }

    fn run_and_wait_behind_task(mut self, started: usize, count: usize, build: &str) -> Self {
        let mut commands =
            Vec::from_iter((0..count).map(|id| activity(&id.to_string(), "q", false)));
        for command in &mut commands {
            if let Some(Attributes::ScheduleActivityTaskCommandAttributes(it)) =
                &mut command.attributes
            {
                it.schedule_to_start_timeout = seconds(10);
            }
        }
        self.start();
        self.run_task("1", completion("1", AUTO, commands));
        for _ in 0..started {
            self.call(Mutation::ClaimTask(poller("1", TaskKind::Activity, "q")))
                .unwrap();
        }
        self.set_current(build);
        self.settle();
        self.signal("s").unwrap();
        self.now = self.now.after(Span::seconds(8));
        self.run_task(build, completion(build, AUTO, Vec::new()));
        self
    }

    /// Returns whether nothing is due after this many items.
    fn pass_at_most(&mut self, items: usize) -> bool {
        (0..items).any(|_| {
            let is_due = self.next_due().is_some_and(|(_, at)| at <= self.now);
            is_due.then(|| self.fire()).is_none()
        })
    }

    fn pending_after(&mut self, wait_s: i64) -> usize {
        self.settle();
        self.now = self.now.after(Span::seconds(wait_s));
        self.settle();
        self.newest_run("main")
            .pending_activities
            .try_into()
            .unwrap()
    }
}

#[test]
fn the_task_that_moves_a_workflow_extends_the_wait_of_each_activity_once() {
    // More than one mutation handles.
    for count in [1, 130] {
        let mut world = World::new().with_versions().wait_behind_task(count, "2");
        assert_eq!(world.pending_after(9), count);
        assert_eq!(world.pending_after(2), 0);
    }
}

#[test]
fn other_tasks_and_older_engines_extend_no_wait() {
    let worlds = [(World::new(), "1"), (World::of_engine_version(3), "2")];
    for (world, build) in worlds {
        let mut world = world.with_versions().wait_behind_task(1, build);
        assert_eq!(world.pending_after(3), 0);
    }
}

#[test]
fn the_extension_passes_more_running_activities_than_one_mutation_handles() {
    let mut world = World::new()
        .with_versions()
        .run_and_wait_behind_task(70, 71, "2");
    assert!(world.pass_at_most(10), "the extension does not end");
    assert_eq!(world.pending_after(9), 71);
    assert_eq!(world.pending_after(2), 70);
}
