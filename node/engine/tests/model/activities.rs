//! Random mutations of standalone activities, and operators' calls for any activity.

use crate::model::commands::{queue, seconds};
use crate::model::walk::Walk;
use steadfast_engine::mutation::{
    ActivityOperation, ActivitySelection, Mutation, SelectedActivities,
};
use steadfast_engine::proto::Proto;
use steadfast_engine::read::namespace::meta;
use steadfast_engine::rules::Rule;
use steadfast_engine::time::Span;
use steadfast_proto::temporal::activity::v1::ActivityOptions;
use steadfast_proto::temporal::common::v1::{ActivityType, RetryPolicy};
use steadfast_proto::temporal::workflowservice::v1 as wire;

impl Walk {
    pub(crate) fn standalone_activity(&mut self) -> Mutation {
        let (namespace, activity_id) = ("default".to_owned(), self.activity_id());
        let request_id = format!("request-{}", self.draw(50));
        match self.draw(10) {
            0..=4 => self.start_activity(activity_id),
            5 => Mutation::RequestCancelActivityExecution(Proto(
                wire::RequestCancelActivityExecutionRequest {
                    namespace,
                    activity_id,
                    request_id,
                    ..Default::default()
                },
            )),
            6 => Mutation::TerminateActivityExecution(Proto(
                wire::TerminateActivityExecutionRequest {
                    namespace,
                    activity_id,
                    request_id,
                    ..Default::default()
                },
            )),
            7 => Mutation::DeleteActivityExecution(Proto(wire::DeleteActivityExecutionRequest {
                namespace,
                activity_id,
                ..Default::default()
            })),
            8 if meta(&self.memory).unwrap().follows(Rule::RepeatedRequests) => {
                Mutation::OperateActivitiesOnce {
                    request_id,
                    selection: self.selected_activities(activity_id),
                    operation: self.operation(),
                }
            }
            _ => Mutation::OperateActivities {
                selection: self.selected_activities(activity_id),
                operation: self.operation(),
            },
        }
    }

    fn activity_id(&mut self) -> String {
        format!("activity-{}", self.draw(9))
    }

    fn start_activity(&mut self, activity_id: String) -> Mutation {
        let delay = self.chance(20).then(|| self.number(5));
        Mutation::StartActivityExecution(Proto(wire::StartActivityExecutionRequest {
            namespace: "default".into(),
            activity_id,
            activity_type: Some(ActivityType {
                name: "Activity".into(),
            }),
            task_queue: queue("q"),
            request_id: format!("request-{}", self.draw(50)),
            start_to_close_timeout: seconds(1 + self.number(20)),
            heartbeat_timeout: seconds(self.number(5)),
            start_delay: delay.and_then(seconds),
            id_reuse_policy: i32::try_from(self.draw(4)).unwrap(),
            id_conflict_policy: i32::try_from(self.draw(3)).unwrap(),
            retry_policy: Some(RetryPolicy {
                maximum_attempts: i32::try_from(self.draw(4)).unwrap(),
                ..Default::default()
            }),
            ..Default::default()
        }))
    }

    fn selected_activities(&mut self, activity_id: String) -> ActivitySelection {
        if self.chance(50) {
            return ActivitySelection::Standalone {
                namespace: "default".into(),
                activity_id,
                run_id: String::new(),
            };
        }
        ActivitySelection::Workflow {
            execution: self.target(),
            activities: SelectedActivities::All,
        }
    }

    fn operation(&mut self) -> ActivityOperation {
        let jitter = Span::seconds(self.number(3));
        match self.draw(5) {
            0 | 1 => ActivityOperation::Pause {
                identity: "operator".into(),
                reason: "a test".into(),
                request_id: format!("pause-{}", self.draw(2)),
            },
            2 => ActivityOperation::Unpause {
                reset_attempts: self.chance(50),
                reset_heartbeat: self.chance(50),
                jitter,
            },
            3 => ActivityOperation::Reset {
                keep_paused: self.chance(50),
                reset_heartbeat: self.chance(50),
                restore_original_options: self.chance(50),
                jitter,
            },
            _ => ActivityOperation::UpdateOptions {
                options: Box::new(Proto(ActivityOptions {
                    start_to_close_timeout: seconds(1 + self.number(20)),
                    start_delay: seconds(self.number(5)),
                    ..Default::default()
                })),
                paths: vec!["startToCloseTimeout".into(), "start_delay".into()],
                restore_original: self.chance(20),
            },
        }
    }
}
