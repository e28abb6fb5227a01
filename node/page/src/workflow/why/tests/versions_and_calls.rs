//! The sentences about versions, Nexus operations, callbacks and pauses.

use super::*;
use crate::workflow::version;
use steadfast_proto::temporal::common::v1::{Callback, callback};
use steadfast_proto::temporal::deployment::v1::{WorkerDeploymentOptions, WorkerDeploymentVersion};
use steadfast_proto::temporal::enums::v1::{
    CallbackState, PendingNexusOperationState as State, VersioningBehavior, WorkerVersioningMode,
};
use steadfast_proto::temporal::taskqueue::v1::{PollerInfo, TaskQueueVersioningInfo};
use steadfast_proto::temporal::workflowservice::v1::DescribeTaskQueueResponse;
use workflow::versioning_override::{Override, PinnedOverride};

fn shop(build_id: &str) -> Option<WorkerDeploymentVersion> {
    (!build_id.is_empty()).then(|| WorkerDeploymentVersion {
        deployment_name: "shop".to_owned(),
        build_id: build_id.to_owned(),
    })
}

fn pin<'run>(
    run: &'run mut Run,
    build_id: &str,
) -> &'run mut workflow::WorkflowExecutionVersioningInfo {
    run.info
        .versioning_info
        .insert(workflow::WorkflowExecutionVersioningInfo {
            behavior: VersioningBehavior::Pinned.into(),
            deployment_version: shop(build_id),
            ..Default::default()
        })
}

/// Lets a workflow task wait on a queue with a current version and one poller.
fn wait(run: &mut Run, current: &str, polling: &str, seconds_from_now: i64) {
    let poller = PollerInfo {
        last_access_time: at(seconds_from_now),
        deployment_options: shop(polling).map(|version| WorkerDeploymentOptions {
            deployment_name: version.deployment_name,
            build_id: version.build_id,
            worker_versioning_mode: WorkerVersioningMode::Versioned.into(),
        }),
        ..Default::default()
    };
    let queue = DescribeTaskQueueResponse {
        pollers: vec![poller],
        versioning_info: Some(TaskQueueVersioningInfo {
            current_deployment_version: shop(current),
            ..Default::default()
        }),
        ..Default::default()
    };
    task(run, 1);
    let found = version::last_poll(&queue, run.pin());
    run.note_poll((TaskQueueType::Workflow, "orders".to_owned()), found);
}

#[test]
fn only_the_workers_of_the_right_version_count() {
    check(&[
        (
            |run| {
                pin(run, "7");
                wait(run, "8", "8", 0);
            },
            "The workflow is pinned to version 7 of shop, which no worker polls on the queue orders, where the workflow task has waited",
        ),
        (
            |run| {
                pin(run, "7");
                wait(run, "8", "7", -120);
            },
            "The workflow is pinned to version 7 of shop, which no worker has polled on the queue orders for 2 min,",
        ),
        (
            |run| {
                pin(run, "7");
                wait(run, "8", "7", 0);
            },
            "The workflow task has waited for a free worker",
        ),
        (
            |run| {
                let pinned = PinnedOverride {
                    version: shop("6"),
                    ..Default::default()
                };
                pin(run, "7").versioning_override = Some(workflow::VersioningOverride {
                    r#override: Some(Override::Pinned(pinned)),
                    ..Default::default()
                });
                wait(run, "7", "7", 0);
            },
            "The workflow is pinned to version 6 of shop,",
        ),
        (
            |run| wait(run, "8", "", 0),
            "Tasks go to version 8 of shop, which no worker polls on the queue orders,",
        ),
        (
            |run| wait(run, "", "8", 0),
            "No version is current, and no unversioned worker polls the queue orders,",
        ),
    ]);
}

fn operation(run: &mut Run, state: State) -> &mut workflow::PendingNexusOperationInfo {
    run.operations.push(workflow::PendingNexusOperationInfo {
        endpoint: "payments".to_owned(),
        operation: "charge".to_owned(),
        state: state.into(),
        scheduled_time: at(-60),
        ..Default::default()
    });
    run.operations.last_mut().unwrap()
}

#[test]
fn an_operation_is_named_with_its_endpoint() {
    check(&[
        (
            |run| {
                operation(run, State::Scheduled);
            },
            "The workflow has waited for the operation charge of the endpoint payments to start since 11:59:00 (1 min ago).",
        ),
        (
            |run| {
                operation(run, State::Started).cancellation_info = Some(Default::default());
                operation(run, State::Started);
            },
            "The workflow has waited for the operation charge of the endpoint payments since 11:59:00 (1 min ago), and has asked it to cancel, like 1 other.",
        ),
        (
            |run| {
                operation(run, State::Started);
                let failing = operation(run, State::BackingOff);
                failing.last_attempt_failure = failure("upstream timeout");
                failing.next_attempt_schedule_time = at(180);
            },
            "The operation charge of the endpoint payments has not started: “upstream timeout”; the next attempt is at 12:03:00|The workflow has waited",
        ),
    ]);
}

fn call_back(run: &mut Run, state: CallbackState) {
    close(run, WorkflowExecutionStatus::Completed);
    let nexus = callback::Nexus {
        url: "https://bank.example/done?key=secret".to_owned(),
        ..Default::default()
    };
    run.callbacks.push(workflow::CallbackInfo {
        callback: Some(Callback {
            variant: Some(callback::Variant::Nexus(nexus)),
            ..Default::default()
        }),
        state: state.into(),
        last_attempt_failure: failure("refused"),
        ..Default::default()
    });
}

#[test]
fn a_closed_run_names_a_callback_that_has_not_arrived() {
    check(&[
        (
            |run| call_back(run, CallbackState::Succeeded),
            "The workflow completed",
        ),
        (
            |run| call_back(run, CallbackState::BackingOff),
            "The workflow completed|The callback to https://bank.example/done has not arrived: “refused”.",
        ),
        (
            |run| call_back(run, CallbackState::Failed),
            "The workflow completed|The callback to https://bank.example/done has failed for good",
        ),
    ]);
}

#[test]
fn a_pause_says_who_made_it_and_why() {
    check(&[(
        |run| {
            run.info.set_status(WorkflowExecutionStatus::Paused);
            run.extended.pause_info = Some(workflow::WorkflowExecutionPauseInfo {
                identity: "ada".to_owned(),
                paused_time: at(-60),
                reason: "audit".to_owned(),
            });
        },
        "The workflow is paused by ada since 11:59:00 (1 min ago): “audit”.",
    )]);
}
