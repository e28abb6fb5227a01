//! Random mutations of schedules.

use crate::model::commands::{queue, seconds};
use crate::model::walk::Walk;
use steadfast_engine::mutation::Mutation;
use steadfast_engine::proto::Proto;
use steadfast_engine::time::{Span, Timestamp};
use steadfast_proto::temporal::common::v1::{RetryPolicy, WorkflowType};
use steadfast_proto::temporal::schedule::v1 as schedule;
use steadfast_proto::temporal::schedule::v1::schedule_action::Action;
use steadfast_proto::temporal::workflow::v1::NewWorkflowExecutionInfo;
use steadfast_proto::temporal::workflowservice::v1 as wire;

fn calendar(second: &str, minute: &str) -> schedule::CalendarSpec {
    schedule::CalendarSpec {
        second: second.into(),
        minute: minute.into(),
        hour: "*".into(),
        ..Default::default()
    }
}

pub(crate) fn each_minute_of(year: u32) -> schedule::CalendarSpec {
    schedule::CalendarSpec {
        year: year.to_string(),
        ..calendar("0", "*")
    }
}

impl Walk {
    pub(crate) fn schedule(&mut self) -> Mutation {
        let (namespace, schedule_id) = ("default".to_owned(), format!("schedule-{}", self.draw(5)));
        let request_id = format!("request-{}", self.draw(50));
        match self.draw(10) {
            0..=3 => Mutation::CreateSchedule(Proto(wire::CreateScheduleRequest {
                namespace,
                schedule_id,
                request_id,
                schedule: Some(self.definition()),
                initial_patch: self.chance(30).then(|| self.patch()),
                ..Default::default()
            })),
            4 => Mutation::UpdateSchedule(Proto(wire::UpdateScheduleRequest {
                namespace,
                schedule_id,
                request_id,
                schedule: Some(self.definition()),
                ..Default::default()
            })),
            5 => Mutation::DeleteSchedule(Proto(wire::DeleteScheduleRequest {
                namespace,
                schedule_id,
                ..Default::default()
            })),
            _ => Mutation::PatchSchedule(Proto(wire::PatchScheduleRequest {
                namespace,
                schedule_id,
                request_id,
                patch: Some(self.patch()),
                ..Default::default()
            })),
        }
    }

    #[expect(deprecated, reason = "older SDKs send exclusions as text")]
    fn spec(&mut self) -> schedule::ScheduleSpec {
        let mut spec = schedule::ScheduleSpec {
            jitter: seconds(self.number(3)),
            ..Default::default()
        };
        match self.draw(6) {
            0 => spec.cron_string = vec!["CRON_TZ=Europe/Oslo */7 * * * * * *".into()],
            1 => spec.calendar = vec![calendar("5-50/9", "*")],
            _ => spec.interval.push(schedule::IntervalSpec {
                interval: seconds(1 + self.number(20)),
                phase: None,
            }),
        }
        match self.draw(6) {
            0 => spec.exclude_calendar = vec![calendar("10-29", "*")],
            1 => spec.exclude_calendar = vec![calendar("*", "*/2"), calendar("0", "*")],
            2 => spec.end_time = Some(self.now.after(Span::seconds(60)).to_proto()),
            _ => {}
        }
        spec
    }

    pub(crate) fn definition(&mut self) -> schedule::Schedule {
        let action = NewWorkflowExecutionInfo {
            workflow_id: format!("scheduled-{}", self.draw(5)),
            workflow_type: Some(WorkflowType {
                name: "Workflow".into(),
            }),
            task_queue: queue("q"),
            workflow_run_timeout: seconds(1 + self.number(30)),
            retry_policy: self.chance(20).then(|| RetryPolicy {
                maximum_attempts: 2,
                ..Default::default()
            }),
            ..Default::default()
        };
        schedule::Schedule {
            spec: Some(self.spec()),
            action: Some(schedule::ScheduleAction {
                action: Some(Action::StartWorkflow(action)),
            }),
            policies: Some(schedule::SchedulePolicies {
                overlap_policy: i32::try_from(self.draw(7)).unwrap(),
                catchup_window: seconds(10).filter(|_| self.chance(30)),
                pause_on_failure: self.chance(20),
                ..Default::default()
            }),
            state: Some(schedule::ScheduleState {
                paused: self.chance(10),
                limited_actions: self.chance(20),
                remaining_actions: self.number(5),
                ..Default::default()
            }),
        }
    }

    fn patch(&mut self) -> schedule::SchedulePatch {
        let overlap_policy = i32::try_from(self.draw(7)).unwrap();
        let ago = |now: Timestamp, seconds: i64| Some(Timestamp(now.0 - seconds * 1_000_000_000));
        let longest = if self.chance(20) { 3_000 } else { 100 };
        let (from, until) = (self.number(longest), self.number(50));
        let backfill = schedule::BackfillRequest {
            start_time: ago(self.now, from).map(Timestamp::to_proto),
            end_time: ago(self.now, until).map(Timestamp::to_proto),
            overlap_policy,
        };
        let trigger = schedule::TriggerImmediatelyRequest {
            overlap_policy,
            scheduled_time: None,
        };
        let mut patch = schedule::SchedulePatch::default();
        match self.draw(5) {
            0 | 1 => patch.trigger_immediately = Some(trigger),
            2 => patch.backfill_request = vec![backfill],
            3 => patch.pause = "a test".into(),
            _ => patch.unpause = "a test".into(),
        }
        patch
    }
}
