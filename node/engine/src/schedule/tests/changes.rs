//! Updates and pauses of schedules with jitter, and search attributes in descriptions.

use super::*;
use crate::proto::json_payload;
use steadfast_proto::temporal::common::v1::{Payload, SearchAttributes};
use steadfast_proto::temporal::failure::v1::Failure;

const HOUR: i64 = 3_600;

fn jittered(line: &str, jitter: i64) -> api::Schedule {
    let mut schedule = definition(line, &[], Policy::Skip);
    schedule.spec.as_mut().unwrap().jitter = Some(Span::seconds(jitter).to_proto());
    schedule
}

impl Cluster {
    /// Returns an hourly schedule whose first time has come, and the second in which it will act.
    fn inside_jitter() -> (Self, i64) {
        let mut cluster = Self::new(3, MUTATION_STEPS, jittered("@hourly", HOUR));
        let promised = cluster.next_second();
        assert!(promised > HOUR + 3, "the test needs a longer jitter");
        cluster.run_until(HOUR + 2);
        (cluster, promised)
    }

    fn described(&self) -> wire::DescribeScheduleResponse {
        describe(&self.memory, &self.stored(), self.now).unwrap()
    }

    fn next_second(&self) -> i64 {
        self.described().info.unwrap().future_action_times[0].seconds - AUGUST
    }

    fn set_paused(&mut self, paused: bool) {
        let mut patch = api::SchedulePatch::default();
        let note = if paused {
            &mut patch.pause
        } else {
            &mut patch.unpause
        };
        note.push_str("by hand");
        self.patch(patch).unwrap();
    }
}

#[test]
fn a_time_inside_its_jitter_survives_updates_and_pauses() {
    let (mut cluster, promised) = Cluster::inside_jitter();
    for paused in [true, false, false] {
        assert_eq!(cluster.next_second(), promised);
        cluster.update(jittered("@hourly", HOUR)).unwrap();
        cluster.set_paused(paused);
    }
    cluster.run_until(promised - 1);
    assert_eq!(cluster.actions(), 0);
    cluster.run_until(promised + 1);
    assert_eq!(cluster.actions(), 1);
}

#[test]
fn a_pause_skips_only_the_times_whose_jitter_ends_in_it() {
    let (mut cluster, promised) = Cluster::inside_jitter();
    cluster.set_paused(true);
    cluster.run_until(promised + 1);
    cluster.set_paused(false);
    cluster.set_paused(true);
    cluster.run_until(5 * HOUR);
    cluster.set_paused(false);
    assert_eq!(cluster.actions(), 0);
    cluster.run_until(6 * HOUR);
    assert_eq!(cluster.actions(), 1);
}

#[test]
fn another_jitter_neither_loses_nor_repeats_a_time() {
    let (mut cluster, _) = Cluster::inside_jitter();
    cluster.update(jittered("@hourly", 0)).unwrap();
    assert_eq!(cluster.actions(), 1);
    // The workflow still runs, so the next time is skipped.
    cluster.run_until(2 * HOUR);
    cluster.update(jittered("@hourly", HOUR)).unwrap();
    cluster.run_until(3 * HOUR);
    assert_eq!(cluster.stored().progress().overlap_skipped, 1);
}

#[test]
fn a_time_that_loses_its_jitter_has_not_missed_the_catch_up_window() {
    let (mut cluster, promised) = Cluster::inside_jitter();
    assert!(promised > HOUR + 12, "the test needs a longer jitter");
    cluster.run_until(HOUR + 12);
    let mut schedule = jittered("@hourly", 0);
    schedule.policies.as_mut().unwrap().catchup_window = Some(Span::seconds(10).to_proto());
    cluster.update(schedule).unwrap();
    assert_eq!(cluster.actions(), 1);
}

#[test]
fn the_raise_removes_a_failure_that_no_overlapping_workflow_would_replace() {
    for (policy, stays) in [(Policy::AllowAll, false), (Policy::Skip, true)] {
        let mut cluster = Cluster::new(2, MUTATION_STEPS, definition("@hourly", &[], policy));
        let stored = cluster.stored();
        let failed = cluster.change(|set| {
            let mut open = OpenSchedule::new(set, &stored);
            open.progress.continued_failure = Some(crate::proto::Proto(Failure::default()));
            open.advance()
        });
        failed.unwrap();
        cluster.apply(Mutation::RaiseEngineVersion(3)).unwrap();
        cluster.run_until(60);
        assert_eq!(
            cluster.stored().progress().continued_failure.is_some(),
            stays
        );
    }
}

#[test]
fn a_new_spec_takes_no_time_that_is_over() {
    for line in ["@every 1s", "@daily"] {
        let (mut cluster, _) = Cluster::inside_jitter();
        cluster.update(jittered(line, 0)).unwrap();
        assert_eq!(cluster.actions(), 0);
    }
}

#[test]
fn a_new_spec_keeps_its_own_time_that_is_inside_the_jitter() {
    let mut cluster = Cluster::new(3, MUTATION_STEPS, jittered("@daily", 0));
    cluster.run_until(HOUR + 2);
    cluster.update(jittered("@hourly", HOUR)).unwrap();
    cluster.run_until(2 * HOUR);
    assert_eq!(cluster.actions(), 1);
}

fn attributes(values: &[(&str, &'static str)]) -> SearchAttributes {
    let field = |&(name, json): &(&str, &'static str)| {
        (
            name.to_owned(),
            Payload {
                data: json.into(),
                ..json_payload("")
            },
        )
    };
    let indexed_fields = values.iter().map(field).collect();
    SearchAttributes { indexed_fields }
}

fn action_of(schedule: &mut api::Schedule) -> &mut NewWorkflowExecutionInfo {
    let action = schedule.action.as_mut().unwrap().action.as_mut();
    let api::schedule_action::Action::StartWorkflow(action) = action.unwrap();
    action
}

#[test]
fn attributes_of_an_action_are_described_with_types_and_stay_usable_after_the_raise() {
    let mut schedule = jittered("@hourly", 0);
    let given = attributes(&[("TemporalChangeVersion", "\"a\""), ("BatcherUser", "null")]);
    action_of(&mut schedule).search_attributes = Some(given);
    let mut cluster = Cluster::new(2, MUTATION_STEPS, schedule);
    cluster.apply(Mutation::RaiseEngineVersion(3)).unwrap();
    cluster.run_until(HOUR);
    assert_eq!(cluster.actions(), 1);
    let mut described = cluster.described().schedule.unwrap();
    let shown = action_of(&mut described).search_attributes.clone().unwrap();
    let types = shown
        .indexed_fields
        .values()
        .map(|value| &value.metadata["type"][..]);
    assert_eq!(types.collect::<Vec<_>>(), [b"KeywordList"]);
    cluster.update(described).unwrap();
}

#[test]
fn a_cleared_attribute_leaves_the_description() {
    let mut cluster = Cluster::new(3, MUTATION_STEPS, jittered("@hourly", 0));
    for (json, is_shown) in [("\"ann\"", true), ("null", false)] {
        let request = wire::UpdateScheduleRequest {
            namespace: "n".into(),
            schedule_id: "s".into(),
            search_attributes: Some(attributes(&[("BatcherUser", json)])),
            ..Default::default()
        };
        cluster
            .apply(Mutation::UpdateSchedule(request.into()))
            .unwrap();
        assert_eq!(cluster.described().search_attributes.is_some(), is_shown);
    }
}
