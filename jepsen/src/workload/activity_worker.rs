//! An activity worker that is sometimes slow, fails activities, or dies during an activity.

use super::NAMESPACE;
use super::caller::Caller;
use super::recorded_call::{Tries, done};
use super::transport::Workflow;
use super::versions::Version;
use crate::operation::{CallRequest, DeliveredTask, Delivery};
use rand::Rng;
use std::time::Duration;
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::failure::v1::{ApplicationFailureInfo, Failure};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::time::sleep;

const POLL: Duration = Duration::from_secs(10);
const ANSWER: Duration = Duration::from_secs(4);
const PAUSE: Duration = Duration::from_millis(50);
/// Limits the tries to complete a task.
const TRIES: Tries = Tries {
    count: 4,
    within: ANSWER,
    pause: PAUSE,
};

pub(super) async fn run(caller: Caller, version: Version) {
    loop {
        let polled_at = caller.now();
        let poll = wire::PollActivityTaskQueueRequest {
            namespace: NAMESPACE.into(),
            task_queue: version.queue(),
            identity: version.identity(),
            deployment_options: version.options(),
            ..Default::default()
        };
        let polled = caller.call(POLL, poll, Workflow::poll_activity_task_queue);
        match polled.await {
            Ok(task) if !task.task_token.is_empty() => {
                perform(&caller, version, task, polled_at).await
            }
            Ok(_) | Err(_) => sleep(PAUSE).await,
        }
    }
}

async fn perform(
    caller: &Caller,
    version: Version,
    task: wire::PollActivityTaskQueueResponse,
    polled: Duration,
) {
    let run_id = task.workflow_execution.clone().unwrap_or_default().run_id;
    let (activity_id, attempt) = (task.activity_id.clone(), task.attempt);
    caller.journal().deliveries.push(Delivery {
        polled,
        at: caller.now(),
        run_id: run_id.clone(),
        task: DeliveredTask::Activity {
            activity_id: activity_id.clone(),
        },
        attempt,
    });
    version.record(caller, &run_id, None);
    let habits = caller.habits();
    if caller.happens(habits.dies) {
        return;
    }
    let works = caller.chance().random_range(0..200);
    sleep(Duration::from_millis(works)).await;
    if caller.happens(habits.slow) {
        heartbeat(caller, &task).await;
        sleep(caller.random_duration(Duration::from_secs(4))).await;
    }
    if caller.happens(habits.fails) {
        return fail(caller, &task).await;
    }
    let asked = CallRequest::CompleteActivity {
        run_id,
        activity_id,
        attempt,
    };
    let request = wire::RespondActivityTaskCompletedRequest {
        task_token: task.task_token,
        identity: version.identity(),
        namespace: NAMESPACE.into(),
        ..Default::default()
    };
    let send = Workflow::respond_activity_task_completed;
    let known = caller.call_until_known(TRIES, &asked, &request, send, done);
    known.await;
}

/// Sends one heartbeat and ignores errors.
async fn heartbeat(caller: &Caller, task: &wire::PollActivityTaskQueueResponse) {
    let request = wire::RecordActivityTaskHeartbeatRequest {
        task_token: task.task_token.clone(),
        namespace: NAMESPACE.into(),
        ..Default::default()
    };
    let asked = CallRequest::HeartbeatActivity {
        run_id: task.workflow_execution.clone().unwrap_or_default().run_id,
        activity_id: task.activity_id.clone(),
        attempt: task.attempt,
    };
    let send = Workflow::record_activity_task_heartbeat;
    let recorded = caller.record_call(ANSWER, asked, request, send, done);
    recorded.await;
}

/// Reports a failure of the activity, without retries.
async fn fail(caller: &Caller, task: &wire::PollActivityTaskQueueResponse) {
    let request = wire::RespondActivityTaskFailedRequest {
        task_token: task.task_token.clone(),
        namespace: NAMESPACE.into(),
        failure: Some(Failure {
            message: "by chance".into(),
            // The server rejects a failure without this field, and the activity would time out.
            failure_info: Some(FailureInfo::ApplicationFailureInfo(
                ApplicationFailureInfo::default(),
            )),
            ..Failure::default()
        }),
        ..Default::default()
    };
    let asked = CallRequest::FailActivity {
        run_id: task.workflow_execution.clone().unwrap_or_default().run_id,
        activity_id: task.activity_id.clone(),
        attempt: task.attempt,
    };
    let send = Workflow::respond_activity_task_failed;
    let recorded = caller.record_call(ANSWER, asked, request, send, done);
    recorded.await;
}
