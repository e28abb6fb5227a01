//! Current and ramping versions, behaviors, transitions, sticky queues and activities.

use super::overrides::pinned;
use super::{AUTO, PINNED, activity, completion, poller, sticky, version};
use crate::workflows::heavy::LARGE;
use crate::workflows::story::{complete_workflow, start_request, workflow_queue};
use crate::workflows::world::World;
use steadfast_engine::effect::Effect;
use steadfast_engine::id::TaskKind;
use steadfast_engine::read::queue::{backlog, list_backlog};
use steadfast_engine::{Mutation, Refusal, Reply};
use steadfast_proto::temporal::enums::v1::VersioningBehavior;

fn waiting(world: &World, build: &str) -> usize {
    let (queue, version) = (workflow_queue("q"), version(build));
    let list = queue.list(Some(&version));
    list_backlog(&world.memory, list, usize::MAX).unwrap().count
}

#[test]
fn a_pinned_run_stays_on_its_version_and_its_sticky_queue() {
    let first = sticky(completion("1", PINNED, vec![activity("a", "q", false)]));
    let mut world = World::after_first_task(first);
    world.set_current("2");
    world.settle();
    assert!(!world.gets_activity("2", "q"));
    assert!(world.gets_activity("1", "q"));
    world.signal("one").unwrap();
    let task = world.task_of("1", "sticky").unwrap();
    world.fail(&task.token).unwrap();
    assert_eq!(world.attribute("BuildIds"), r#"["pinned:d:1"]"#);
    world.run_task("1", completion("1", PINNED, vec![complete_workflow()]));
}

#[test]
fn an_auto_upgrade_run_leaves_its_sticky_queue_for_the_new_version() {
    for signals_first in [false, true] {
        let mut world = World::after_first_task(sticky(completion("1", AUTO, Vec::new())));
        if signals_first {
            world.signal("one").unwrap();
        }
        world.set_current("2");
        world.signal("two").unwrap();
        assert_eq!(world.task_of("1", "sticky"), None);
        let task = world.only_for("2");
        assert!(!task.sticky, "the new worker needs the whole history");
        let to = world.versioning_info().version_transition.unwrap();
        assert_eq!(to.deployment_version, Some(version("2").to_proto()));
        let done = completion("2", AUTO, Vec::new());
        world.complete_with(&task.token, done).unwrap();
        assert_eq!(world.versioning_info().version_transition, None);
        let used = world.attribute("TemporalUsedWorkerDeploymentVersions");
        assert_eq!(used, r#"["d:1","d:2"]"#);
        assert!(!world.histories().contains("TimedOut"));
    }
}

#[test]
fn a_run_goes_back_to_unversioned_workers() {
    let mut world = World::after_first_task(completion("1", AUTO, Vec::new()));
    world.set_current("");
    world.signal("one").unwrap();
    world.run_task(
        "",
        completion("", VersioningBehavior::Unspecified, Vec::new()),
    );
    assert_eq!(world.newest_run("main").added.versioning, None);
    assert_eq!(world.attribute("BuildIds"), r#"["unversioned"]"#);
    assert_eq!(world.attribute("TemporalWorkerDeploymentVersion"), "");
}

#[test]
fn a_new_task_takes_the_waiting_poll_of_its_version() {
    let mut world = World::new().with_versions();
    let polls = ["2", "", "1"].map(|build| poller(build, TaskKind::Workflow, "q"));
    let start = Mutation::StartWorkflowExecution(start_request().into());
    let (_, effects) = world.apply(start, polls.to_vec());
    let assigned = effects.iter().filter_map(|effect| match effect {
        Effect::TaskAssigned { reservation, .. } => Some(&*reservation.worker.build_id),
        _ => None,
    });
    assert_eq!(assigned.collect::<Vec<_>>(), ["1"]);
}

#[test]
fn a_ramp_takes_the_workflows_up_to_its_percentage() {
    let mut world = World::new().with_versions();
    // The positions of these ids are 6.1, 18.5, 23.7 and 94.7.
    for id in ["abcdef", "abc", "a", "abcdefghij"] {
        world.start_with(id, |_| {}).unwrap();
    }
    for (percentage, ramped) in [(0.0, 0), (20.0, 2), (100.0, 4), (7.0, 1)] {
        world.set_ramp("2", percentage);
        world.settle();
        let lists = (waiting(&world, "1"), waiting(&world, "2"));
        assert_eq!(lists, (4 - ramped, ramped), "{percentage}");
    }
    assert_eq!(world.task_of("2", "q").unwrap().token.run.id, "abcdef");
}

#[test]
fn a_large_backlog_moves_in_slices_and_keeps_its_order_and_age() {
    const TASKS: usize = 513;
    let mut world = World::without_checks().with_versions();
    for number in 0..TASKS {
        world.start_with(&number.to_string(), |_| {}).unwrap();
    }
    let queue = workflow_queue("q");
    let before = backlog(&world.memory, &queue, usize::MAX).unwrap();
    world.set_current("2");
    assert_eq!(waiting(&world, "1"), TASKS);
    assert!(world.settle() >= 3);
    assert_eq!(waiting(&world, "2"), TASKS);
    assert_eq!(backlog(&world.memory, &queue, usize::MAX).unwrap(), before);
    for id in ["0", "1"] {
        assert_eq!(world.task_of("2", "q").unwrap().token.run.id, id);
    }
    world.check();
}

#[test]
fn one_mutation_moves_64_activities_of_a_run_and_the_next_moves_the_rest() {
    let (queue, to) = (poller("2", TaskKind::Activity, "q").queue, version("2"));
    let moved = |world: &World| {
        let list = queue.list(Some(&to));
        list_backlog(&world.memory, list, usize::MAX).unwrap().count
    };
    for (count, later_mutations) in [(64_usize, 0_usize), (65, 1)] {
        let activities = (0..count).map(|id| activity(&id.to_string(), "q", false));
        let mut world = World::after_first_task(completion("1", PINNED, activities.collect()));
        world.set_override(pinned("2"));
        assert_eq!(moved(&world), 64);
        assert_eq!(world.settle(), later_mutations);
        assert_eq!(moved(&world), count);
    }
}

#[test]
fn an_activity_waits_until_its_workflow_has_moved() {
    let activities = vec![activity("a", "q", false), activity("b", "q", false)];
    let mut world = World::after_first_task(completion("1", AUTO, activities));
    world.set_current("2");
    world.settle();
    assert!(!world.gets_activity("2", "q"));
    let task = world.only_for("2");
    world.fail(&task.token).unwrap();
    assert!(!world.gets_activity("2", "q") && !world.gets_activity("1", "q"));
    world.run_task("2", completion("2", AUTO, Vec::new()));
    assert!(world.gets_activity("2", "q") && world.gets_activity("2", "q"));
}

#[test]
fn an_activity_on_a_queue_of_other_workers_is_independent() {
    for behavior in [PINNED, AUTO] {
        let first = completion("1", behavior, vec![activity("a", "other", false)]);
        let mut world = World::after_first_task(first);
        assert!(!world.gets_activity("1", "other"));
        assert!(world.gets_activity("", "other"));
        assert_eq!(world.newest_run("main").workflow_task, None);
    }
}

#[test]
fn a_version_that_polls_a_queue_later_gets_the_activities_of_its_pinned_runs() {
    let first = completion("1", PINNED, vec![activity("a", "other", false)]);
    let mut world = World::after_first_task(first);
    world.set_current("2");
    world.register("1", TaskKind::Activity, "other");
    world.settle();
    assert!(world.gets_activity("1", "other"));
}

#[test]
fn a_completion_by_another_version_gets_no_task_back() {
    let mut world = World::new().with_versions();
    world.start();
    let mut other = completion("2", AUTO, vec![activity("a", "q", true)]);
    other.return_new_workflow_task = true;
    let reply = world.run_task("1", other);
    assert!(
        matches!(&reply, Reply::WorkflowTaskCompleted { new_task: None, eager_activities, .. }
            if eager_activities.is_empty()),
        "{reply:?}"
    );
    world.run_task("1", completion("1", AUTO, Vec::new()));
    assert!(world.gets_activity("1", "q"));
}

#[test]
fn a_behavior_needs_a_version_with_valid_names() {
    let mut world = World::new().with_versions();
    world.start();
    let task = world.only_for("1");
    for build in ["", "__b", &"b".repeat(481)] {
        let refused = world.complete_with(&task.token, completion(build, PINNED, Vec::new()));
        assert!(matches!(refused, Err(Refusal::InvalidArgument(_))));
    }
}

#[test]
fn an_older_engine_gives_every_task_to_every_worker() {
    let mut world = World::of_engine_version(2);
    world.start();
    let task = world.task_of("1", "q").unwrap();
    let done = completion("1", PINNED, Vec::new());
    world.complete_with(&task.token, done).unwrap();
    world.signal("one").unwrap();
    assert!(world.task_of("2", "q").is_some());
}

#[test]
fn a_completion_that_does_not_end_the_transition_keeps_no_sticky_queue() {
    let mut world = World::new().with_versions();
    world.start();
    world.run_task("1", sticky(completion("2", AUTO, Vec::new())));
    let (events, _) = world.history(&world.newest_run("main").run);
    let scheduled = format!("{:?}", events.last().unwrap());
    assert!(scheduled.contains("WorkflowTaskScheduled"), "{scheduled}");
    assert!(scheduled.contains("kind: Normal"), "{scheduled}");
}

#[test]
fn a_change_of_routing_reads_a_large_run_once_and_pauses_for_many() {
    // The most megabytes that one mutation reads.
    let most_read = |(written_by, version), runs: usize, activities: usize| {
        let mut world = World::of_engine_version(written_by)
            .unchecked()
            .with_versions();
        for run in 0..runs {
            world.start_with_large_memo(&run.to_string());
            let commands = (0..activities).map(|id| activity(&id.to_string(), "other", false));
            world.run_task("1", completion("1", PINNED, commands.collect()));
        }
        world.raise(version);
        world.register("2", TaskKind::Activity, "other");
        world.change_deployment(super::DeploymentChange::SetCurrent(super::choice("2")));
        let mut most = 0;
        while world.next_due().is_some_and(|(_, at)| at <= world.now) {
            world.fire();
            most = most.max(world.cost.read_bytes / LARGE as u64);
        }
        assert!(world.gets_activity("2", "other") && !world.gets_activity("", "other"));
        most
    };
    let versions = [(3, 3), (3, 4), (4, 4)];
    assert_eq!(versions.map(|it| most_read(it, 2, 30)), [60, 2, 0]);
    assert_eq!(versions.map(|it| most_read(it, 60, 1)), [60, 25, 0]);
}

#[test]
fn a_change_of_routing_replaces_the_unfinished_scan_of_its_queue() {
    let records_read = |version, changes: usize| {
        let mut world = World::of_engine_version(version)
            .unchecked()
            .with_versions();
        world.start();
        let commands = (0..1_000).map(|id| activity(&id.to_string(), "other", false));
        world.run_task("1", completion("1", PINNED, commands.collect()));
        world.register("1", TaskKind::Activity, "other");
        world.register("2", TaskKind::Activity, "other");
        world.pass(0);
        let mut read = 0;
        // The activities are pinned, so each scan finds all of them in their list.
        for build in ["2", "1"].iter().cycle().take(changes) {
            world.change_deployment(super::DeploymentChange::SetCurrent(super::choice(build)));
        }
        while world.next_due().is_some_and(|(_, at)| at <= world.now) {
            world.fire();
            read += world.cost.read;
        }
        world.check();
        assert!(world.gets_activity("1", "other"));
        read
    };
    let scans = |version| records_read(version, 9) / records_read(version, 1);
    assert_eq!([3, 4].map(scans), [9, 1]);
}
