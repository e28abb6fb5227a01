//! A worker deployment with three versions. A client starts pinned and auto-upgrade workflows on its task
//! queue, while it moves the current and the ramping version.

use super::caller::Caller;
use super::recorded_call::{call_once, call_until_acknowledged, done};
use super::transport::Workflow;
use super::worker_kind::WorkerKind;
use super::{NAMESPACE, activity_worker, order, payload, seconds, workflow_worker};
use crate::operation::{Answer, CallRequest};
use rand::Rng;
use std::time::Duration;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::deployment::v1::WorkerDeploymentVersion;
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus;
use steadfast_proto::temporal::workflow::v1::VersioningOverride;
use steadfast_proto::temporal::workflow::v1::versioning_override::{
    Override, PinnedOverride, PinnedOverrideBehavior,
};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// The name of the deployment and of its task queue.
pub(super) const DEPLOYMENT: &str = "versioned";
const BUILDS: [&str; 3] = ["a", "b", "c"];
/// Workflows whose id begins so are pinned. Their children are, too.
pub(super) const PINNED: &str = "pinned";
/// Each has a timer, so that the routing often changes while the workflow is open.
const SCRIPTS: [&str; 4] = ["a1 t1500 a1", "t2000 a2", "t1000 c", "t1500 n a1"];
/// The mean time between two starts. The routing changes after each.
const START_EVERY: Duration = Duration::from_secs(3);
const ANSWER: Duration = Duration::from_secs(3);
const LOOK: Duration = Duration::from_millis(500);

/// Starts workflows until a moment, and at least one. The workers run until all of them have ended.
pub(super) async fn run(caller: Caller, until: Instant) {
    let mut workers = JoinSet::new();
    for (number, build_id) in (0..).zip(BUILDS) {
        let version = WorkerKind::Versioned(build_id);
        workers.spawn(workflow_worker::run(caller.fork(2 * number), version));
        workers.spawn(activity_worker::run(caller.fork(2 * number + 1), version));
    }
    // Until a version has polled for activities, those of its pinned workflows rightly go to others.
    for build_id in BUILDS {
        while !has_polled(&caller, build_id).await {
            sleep(LOOK).await;
        }
    }
    while !set_current(&caller, BUILDS[0]).await {
        sleep(LOOK).await;
    }
    let mut started = Vec::new();
    while started.is_empty() || Instant::now() < until {
        started.push(start(&caller, started.len()).await);
        sleep(caller.random_duration(START_EVERY / 3)).await;
        let build_id = draw(&caller, &BUILDS);
        match caller.happens(0.6) {
            true => drop(set_current(&caller, build_id).await),
            false => set_ramping(&caller, build_id, draw(&caller, &[0, 50, 100])).await,
        }
        sleep(caller.random_duration(START_EVERY * 2 / 3)).await;
    }
    for workflow_id in &started {
        while !has_ended(&caller, workflow_id).await {
            sleep(LOOK).await;
        }
    }
}

pub(super) fn draw<T: Copy>(caller: &Caller, among: &[T]) -> T {
    among[caller.chance().random_range(0..among.len())]
}

fn deployment_version(build_id: &str) -> Option<WorkerDeploymentVersion> {
    Some(WorkerDeploymentVersion {
        deployment_name: DEPLOYMENT.into(),
        build_id: build_id.into(),
    })
}

/// Returns whether a version has polled for workflow tasks and for activities.
async fn has_polled(caller: &Caller, build_id: &str) -> bool {
    let request = wire::DescribeWorkerDeploymentVersionRequest {
        namespace: NAMESPACE.into(),
        deployment_version: deployment_version(build_id),
        ..Default::default()
    };
    let described = caller.call(
        ANSWER,
        request,
        Workflow::describe_worker_deployment_version,
    );
    let described = described.await;
    described.is_ok_and(|version| version.version_task_queues.len() == 2)
}

/// Returns whether the cluster acknowledged the change.
async fn set_current(caller: &Caller, build_id: &str) -> bool {
    let asked = CallRequest::SetVersion {
        build_id: build_id.into(),
        ramp_percentage: None,
    };
    let request = wire::SetWorkerDeploymentCurrentVersionRequest {
        namespace: NAMESPACE.into(),
        deployment_name: DEPLOYMENT.into(),
        build_id: build_id.into(),
        identity: "operator".into(),
        ..Default::default()
    };
    let send = Workflow::set_worker_deployment_current_version;
    call_once(caller, &asked, request, send, done)
        .await
        .is_some()
}

/// The cluster refuses this if the version is current.
async fn set_ramping(caller: &Caller, build_id: &str, percentage: u8) {
    let asked = CallRequest::SetVersion {
        build_id: build_id.into(),
        ramp_percentage: Some(percentage),
    };
    let request = wire::SetWorkerDeploymentRampingVersionRequest {
        namespace: NAMESPACE.into(),
        deployment_name: DEPLOYMENT.into(),
        build_id: build_id.into(),
        percentage: percentage.into(),
        identity: "operator".into(),
        ..Default::default()
    };
    let send = Workflow::set_worker_deployment_ramping_version;
    call_once(caller, &asked, request, send, done).await;
}

/// Starts a workflow and returns its id. Every second one is pinned by its workers, some by an override.
async fn start(caller: &Caller, number: usize) -> String {
    let kind = if number.is_multiple_of(2) {
        PINNED
    } else {
        "moving"
    };
    let workflow_id = format!("{kind}-{number}");
    let asked = CallRequest::Start {
        workflow_id: workflow_id.clone(),
        request_id: workflow_id.clone(),
        signal: None,
    };
    let versioning_override = caller.happens(0.2).then(|| VersioningOverride {
        r#override: Some(Override::Pinned(PinnedOverride {
            behavior: PinnedOverrideBehavior::Pinned.into(),
            version: deployment_version(draw(caller, &BUILDS)),
        })),
        ..Default::default()
    });
    let request = wire::StartWorkflowExecutionRequest {
        namespace: NAMESPACE.into(),
        workflow_id: workflow_id.clone(),
        workflow_type: order(),
        task_queue: WorkerKind::Versioned(BUILDS[0]).queue(),
        input: payload(draw(caller, &SCRIPTS)),
        workflow_task_timeout: seconds(3),
        request_id: workflow_id.clone(),
        versioning_override,
        ..Default::default()
    };
    let run = |started: wire::StartWorkflowExecutionResponse| Answer::Run(started.run_id);
    let send = Workflow::start_workflow_execution;
    call_until_acknowledged(caller, &asked, &request, send, run).await;
    workflow_id
}

async fn has_ended(caller: &Caller, workflow_id: &str) -> bool {
    let request = wire::DescribeWorkflowExecutionRequest {
        namespace: NAMESPACE.into(),
        execution: Some(WorkflowExecution {
            workflow_id: workflow_id.into(),
            run_id: String::new(),
        }),
    };
    let described = caller.call(ANSWER, request, Workflow::describe_workflow_execution);
    let info = described
        .await
        .ok()
        .and_then(|it| it.workflow_execution_info);
    info.is_some_and(|info| {
        !matches!(
            info.status(),
            WorkflowExecutionStatus::Running | WorkflowExecutionStatus::ContinuedAsNew
        )
    })
}
