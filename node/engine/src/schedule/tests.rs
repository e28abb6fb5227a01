//! Schedules at their limits, and with little budget.

mod changes;

use super::*;
use crate::budget::{Budget, MUTATION_STEPS};
use crate::mutation::Mutation;
use crate::read::memory::Memory;
use crate::read::schedule::{MatchingTimes, describe, due_item};
use crate::reply::Reply;
use steadfast_proto::temporal::enums::v1::ScheduleOverlapPolicy as Policy;
use steadfast_proto::temporal::schedule::v1 as api;
use steadfast_proto::temporal::workflow::v1::NewWorkflowExecutionInfo;
use steadfast_proto::temporal::workflowservice::v1 as wire;

const DAY: i64 = 86_400;
/// 2024-08-01T00:00:00Z
const AUGUST: i64 = 1_722_470_400;
const EACH_MINUTE: &str = "* * * * *";
/// Exclusions that leave the first minute of each month.
const ALL_BUT_MONTHLY: &[&str] = &["1-59 * * * *", "0 1-23 * * *", "0 0 2-31 * *"];

/// Returns the time that is some seconds after the beginning of August.
fn at(second: i64) -> Timestamp {
    Timestamp(Span::seconds(AUGUST + second).0)
}

fn definition(line: &str, excluded: &[&str], policy: Policy) -> api::Schedule {
    let cron = |lines: &[&str]| api::ScheduleSpec {
        cron_string: lines.iter().map(|line| (*line).to_owned()).collect(),
        ..Default::default()
    };
    let mut action = NewWorkflowExecutionInfo::default();
    action.workflow_type.get_or_insert_default().name = "T".into();
    action.task_queue.get_or_insert_default().name = "q".into();
    let excluded = spec::canonical(&cron(excluded)).unwrap();
    api::Schedule {
        spec: Some(api::ScheduleSpec {
            exclude_structured_calendar: excluded.structured_calendar,
            ..cron(&[line])
        }),
        action: Some(api::ScheduleAction {
            action: Some(api::schedule_action::Action::StartWorkflow(action)),
        }),
        policies: Some(api::SchedulePolicies {
            overlap_policy: policy.into(),
            ..Default::default()
        }),
        state: None,
    }
}

/// A state with one schedule, created at the beginning of August.
struct Cluster {
    memory: Memory,
    now: Timestamp,
    steps: u64,
    disk: Disk,
    mutations: u128,
    /// The most steps that a mutation has used.
    most_steps: u64,
}

impl Cluster {
    fn new(version: u32, steps: u64, schedule: api::Schedule) -> Self {
        let mut cluster = Self {
            memory: Memory::default(),
            now: at(0),
            steps,
            disk: Disk::HasRoom,
            mutations: 0,
            most_steps: 0,
        };
        let bootstrap = Mutation::Bootstrap {
            cluster_id: "c".into(),
            namespaces: vec!["n".into()],
            config: Vec::new(),
            search_attributes: Vec::new(),
        };
        let request = wire::CreateScheduleRequest {
            namespace: "n".into(),
            schedule_id: "s".into(),
            schedule: Some(schedule),
            ..Default::default()
        };
        cluster.apply(bootstrap).unwrap();
        cluster
            .apply(Mutation::RaiseEngineVersion(version))
            .unwrap();
        cluster
            .apply(Mutation::CreateSchedule(request.into()))
            .unwrap();
        cluster
    }

    fn change<T, E>(
        &mut self,
        change: impl FnOnce(&mut WriteSet<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        self.mutations += 1;
        assert!(self.mutations < 10_000, "the schedule comes to rest");
        let entropy = self
            .mutations
            .wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835);
        let mut set =
            WriteSet::new(&self.memory, self.now, entropy.to_be_bytes(), Vec::new()).unwrap();
        set.budget = Budget::new(self.steps);
        let reply = change(&mut set)?;
        self.most_steps = self.most_steps.max(set.budget.used());
        for (key, change) in set.finish().0 {
            match change {
                Some(record) => self.memory.0.insert(key, record),
                None => self.memory.0.remove(&key),
            };
        }
        Ok(reply)
    }

    fn apply(&mut self, mutation: Mutation) -> Result<Reply, Stop> {
        self.change(|set| mutation.apply(set))
    }

    /// Fires all items that are due until this second.
    fn run_until(&mut self, second: i64) {
        let (first, end) = (keys::due_prefix(), keys::prefix_end(&keys::due_prefix()));
        while let Some((key, record)) = self.memory.scan(&first, &end, 1, false).unwrap().pop()
            && let Some(due) = keys::due_time(&key).filter(|due| *due <= at(second))
        {
            self.now = self.now.max(due);
            let is_held = self.disk == Disk::Low && due_item(&record).is_some();
            let fire = if is_held {
                Mutation::FireScheduleOnLowDisk
            } else {
                Mutation::FireDue
            };
            self.apply(fire(key)).unwrap();
        }
        self.now = at(second);
    }

    fn patch(&mut self, patch: api::SchedulePatch) -> Result<Reply, Stop> {
        let request = wire::PatchScheduleRequest {
            namespace: "n".into(),
            schedule_id: "s".into(),
            patch: Some(patch),
            ..Default::default()
        };
        self.apply(Mutation::PatchSchedule(request.into()))
    }

    /// Asks `count` times for the last seconds before August.
    fn backfill(&mut self, seconds: i64, count: usize) -> Result<Reply, Stop> {
        let backfill = api::BackfillRequest {
            start_time: Some(at(-seconds).to_proto()),
            end_time: Some(at(-1).to_proto()),
            overlap_policy: 0,
        };
        self.patch(api::SchedulePatch {
            backfill_request: vec![backfill; count],
            ..Default::default()
        })
    }

    fn update(&mut self, schedule: api::Schedule) -> Result<Reply, Stop> {
        let request = wire::UpdateScheduleRequest {
            namespace: "n".into(),
            schedule_id: "s".into(),
            schedule: Some(schedule),
            ..Default::default()
        };
        self.apply(Mutation::UpdateSchedule(request.into()))
    }

    fn stored(&self) -> StoredSchedule {
        let namespace = crate::read::namespace::by_name(&self.memory, "n").unwrap();
        let found = resolve_schedule(&self.memory, namespace.unwrap().number, "s", "deleted");
        found.unwrap().unwrap()
    }

    fn actions(&self) -> i64 {
        self.stored().progress().action_count
    }
}

#[track_caller]
fn assert_busy(reply: Result<Reply, Stop>, text: &str) {
    let Err(Stop::Refused(Refusal::ResourceExhausted { message, .. })) = reply else {
        panic!("{reply:?}");
    };
    assert!(message.contains(text), "{message}");
}

fn without_august() -> api::Schedule {
    let mut excluded = vec!["* * * 8 *"];
    excluded.extend(["* * 1 1 *"; 30]);
    definition(EACH_MINUTE, &excluded, Policy::AllowAll)
}

#[test]
fn a_schedule_with_many_exclusions_goes_on_after_an_excluded_month() {
    for steps in [0, MUTATION_STEPS] {
        let mut cluster = Cluster::new(3, steps, without_august());
        let info = describe(&cluster.memory, &cluster.stored(), at(0))
            .unwrap()
            .info;
        assert_eq!(
            info.unwrap().future_action_times[0],
            at(31 * DAY).to_proto()
        );
        cluster.run_until(31 * DAY + 270);
        assert_eq!(cluster.actions(), 5);
    }
}

#[test]
fn a_schedule_that_version_2_took_for_finished_goes_on_after_the_raise() {
    let mut cluster = Cluster::new(2, MUTATION_STEPS, without_august());
    let removed_at = at(0).after(IDLE_RETENTION);
    assert_eq!(cluster.stored().progress().due_at, Some(removed_at));
    cluster.apply(Mutation::RaiseEngineVersion(3)).unwrap();
    cluster.run_until(31 * DAY + 270);
    assert_eq!(cluster.actions(), 5);
}

#[test]
fn a_schedule_that_never_matches_does_little_work() {
    let never = definition(EACH_MINUTE, &[EACH_MINUTE], Policy::Skip);
    let mut cluster = Cluster::new(3, MUTATION_STEPS, never);
    cluster.backfill(3_600, 5).unwrap();
    assert!(cluster.stored().progress().backfills.is_empty());
    cluster.run_until(365 * DAY);
    assert!(cluster.mutations < 70 && cluster.most_steps < MUTATION_STEPS / 10);
    assert_eq!(cluster.actions(), 0);
}

#[test]
fn a_sparse_backfill_takes_all_times_within_any_budget() {
    for steps in [0, 10_000] {
        let monthly = definition(EACH_MINUTE, ALL_BUT_MONTHLY, Policy::AllowAll);
        let mut cluster = Cluster::new(3, steps, monthly);
        cluster.backfill(92 * DAY, 1).unwrap();
        cluster.run_until(DAY);
        assert_eq!(cluster.actions(), 3);
        assert!(
            cluster.most_steps < steps + 10_000,
            "{}",
            cluster.most_steps
        );
    }
}

#[test]
fn a_read_finds_sparse_times_in_slices() {
    let monthly = definition(EACH_MINUTE, ALL_BUT_MONTHLY, Policy::Skip);
    let cluster = Cluster::new(3, MUTATION_STEPS, monthly);
    let search = MatchingTimes::new(&cluster.memory, &cluster.stored(), at(0), at(365 * DAY));
    let mut search = search.unwrap();
    while !search.is_at_end() {
        let budget = Budget::new(1_000);
        search.advance(&budget);
        assert!(budget.used() < 1_100);
    }
    assert_eq!(search.into_times().len(), 12);
}

#[test]
fn a_read_of_1001_times_continues_after_the_last_one() {
    let cluster = Cluster::new(
        3,
        MUTATION_STEPS,
        definition(EACH_MINUTE, &[], Policy::Skip),
    );
    let mut from = at(0);
    for count in [1_000, 1] {
        let search = MatchingTimes::new(&cluster.memory, &cluster.stored(), from, at(1_001 * 60));
        let mut search = search.unwrap();
        while !search.is_at_end() {
            search.advance(&Budget::new(1_000));
        }
        let times = search.into_times();
        assert_eq!(times.len(), count);
        from = Timestamp::from_proto(&times[count - 1]);
    }
}

#[test]
fn more_times_than_one_mutation_takes_all_start() {
    for steps in [0, MUTATION_STEPS] {
        let mut cluster = Cluster::new(3, steps, definition(EACH_MINUTE, &[], Policy::AllowAll));
        cluster.now = at(101 * 60);
        cluster.backfill(501 * 60, 1).unwrap();
        cluster.run_until(101 * 60);
        assert_eq!(cluster.actions(), 101 + 501);
    }
}

#[test]
fn a_full_schedule_counts_dropped_times_and_refuses_requests() {
    let buffering = definition(EACH_MINUTE, &[], Policy::BufferAll);
    let mut cluster = Cluster::new(3, MUTATION_STEPS, buffering);
    cluster.now = at(1_002 * 60);
    cluster.run_until(1_002 * 60);
    let progress = cluster.stored().progress().clone();
    assert_eq!((progress.buffer.len(), progress.buffer_dropped), (1_000, 1));
    let trigger = api::SchedulePatch {
        trigger_immediately: Some(Default::default()),
        ..Default::default()
    };
    assert_busy(cluster.patch(trigger), "1000 waiting actions");
    cluster.backfill(60, BACKFILLS_MAX).unwrap();
    assert_busy(cluster.backfill(60, 1), "1000 waiting backfills");
}

#[test]
fn an_update_loses_no_time_that_is_due() {
    let [old, new] = [EACH_MINUTE, "@daily"].map(|line| definition(line, &[], Policy::AllowAll));
    let mut cluster = Cluster::new(3, MUTATION_STEPS, old.clone());
    cluster.now = at(101 * 60);
    assert_busy(cluster.update(new.clone()), "catching up");
    cluster.update(old).unwrap();
    cluster.run_until(101 * 60);
    assert_eq!(cluster.actions(), 101);
    cluster.update(new).unwrap();
}

#[test]
fn a_backfill_waits_for_room_while_regular_times_go_on() {
    let mut cluster = Cluster::new(
        3,
        MUTATION_STEPS,
        definition(EACH_MINUTE, &[], Policy::AllowAll),
    );
    cluster.backfill(150 * 60, 1).unwrap();
    let before = cluster.actions();
    cluster.disk = Disk::Low;
    cluster.run_until(180);
    assert_eq!(cluster.actions(), before + 3);
    cluster.disk = Disk::HasRoom;
    cluster.run_until(190);
    assert_eq!(cluster.actions(), 150 + 3);
}

#[test]
fn catching_up_waits_for_room_as_long_as_its_window_allows() {
    let mut schedule = definition(EACH_MINUTE, &[], Policy::AllowAll);
    schedule.policies.as_mut().unwrap().catchup_window = Some(Span::seconds(3_600).to_proto());
    let mut cluster = Cluster::new(3, MUTATION_STEPS, schedule);
    (cluster.now, cluster.disk) = (at(30 * 60), Disk::Low);
    cluster.run_until(59 * 60);
    assert_eq!(cluster.actions(), 0);
    cluster.run_until(69 * 60);
    assert_eq!(cluster.actions(), 10);
    cluster.disk = Disk::HasRoom;
    cluster.run_until(70 * 60);
    assert_eq!(cluster.actions(), 70);
}

#[test]
fn a_repair_puts_back_the_next_time_and_the_end_of_a_workflow() {
    let mut cluster = Cluster::new(
        3,
        MUTATION_STEPS,
        definition(EACH_MINUTE, &[], Policy::Skip),
    );
    cluster.run_until(60);
    let stored = cluster.stored();
    let mut request = wire::TerminateWorkflowExecutionRequest {
        namespace: "n".into(),
        ..Default::default()
    };
    let execution = request.workflow_execution.get_or_insert_default();
    execution.workflow_id = stored.progress().running[0].workflow_id.clone();
    cluster
        .apply(Mutation::TerminateWorkflowExecution(request.into()))
        .unwrap();
    cluster
        .memory
        .0
        .retain(|key, _| !key.starts_with(&keys::due_prefix()));
    cluster
        .change(|set| repair(set, &stored.schedule().run))
        .unwrap();
    cluster.run_until(120);
    assert_eq!(cluster.actions(), 2);
}

#[test]
fn a_backfill_that_would_stall_version_2_is_found_before_the_proposal() {
    let mut patch = api::SchedulePatch::default();
    patch.backfill_request.push(api::BackfillRequest {
        start_time: Some(at(0).to_proto()),
        end_time: Some(at(8 * 365 * DAY).to_proto()),
        overlap_policy: 0,
    });
    for (excluded, fits) in [(&["0 * * * *"][..], true), (ALL_BUT_MONTHLY, false)] {
        let spec = definition(EACH_MINUTE, excluded, Policy::Skip)
            .spec
            .unwrap();
        assert_eq!(
            backfills_fit(&spec, &patch, &Budget::new(MUTATION_STEPS)),
            fits
        );
    }
}
