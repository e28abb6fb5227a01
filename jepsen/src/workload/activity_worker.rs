//! An activity worker that is sometimes slow, fails activities, or dies during an activity.

use super::NAMESPACE;
use super::caller::Caller;
use super::limited::key_of;
use super::recorded_call::{Tries, done};
use super::transport::Workflow;
use super::worker_kind::WorkerKind;
use crate::operation::{CallRequest, DeliveredTask, Delivery, LimitedAttempt};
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

pub(super) async fn run(caller: Caller, kind: WorkerKind) {
    loop {
        let polled_at = caller.now();
        let poll = wire::PollActivityTaskQueueRequest {
            namespace: NAMESPACE.into(),
            task_queue: kind.queue(),
            identity: kind.identity(),
            deployment_options: kind.options(),
            ..Default::default()
        };
        let polled = caller.call(POLL, poll, Workflow::poll_activity_task_queue);
        match polled.await {
            Ok(task) if !task.task_token.is_empty() => {
                perform(&caller, kind, task, polled_at).await
            }
            Ok(_) | Err(_) => sleep(PAUSE).await,
        }
    }
}

/// Performs an attempt. `polled` is when the worker asked for it.
pub(super) async fn perform(
    caller: &Caller,
    kind: WorkerKind,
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
    kind.record(caller, &run_id, None);
    record_limited(caller, &task);
    let habits = caller.habits();
    if caller.happens(habits.dies) {
        return;
    }
    // Limited activities take longer, so that they often fill their places.
    let longest_ms = if kind == WorkerKind::Limited {
        600
    } else {
        200
    };
    let works = caller.chance().random_range(0..longest_ms);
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
        identity: kind.identity(),
        namespace: NAMESPACE.into(),
        ..Default::default()
    };
    let send = Workflow::respond_activity_task_completed;
    let known = caller.call_until_known(TRIES, &asked, &request, send, done);
    known.await;
}

/// Records an attempt that holds a place of the limited queue.
fn record_limited(caller: &Caller, task: &wire::PollActivityTaskQueueResponse) {
    let Some(execution) = &task.workflow_execution else {
        return;
    };
    let Some(key) = key_of(&execution.workflow_id) else {
        return;
    };
    let span = |span: prost_types::Duration| Duration::try_from(span).unwrap_or_default();
    let prost_types::Timestamp { seconds, nanos } = task.started_time.unwrap_or_default();
    let timeouts = [task.heartbeat_timeout, task.start_to_close_timeout];
    caller.journal().limited.push(LimitedAttempt {
        run_id: execution.run_id.clone(),
        activity_id: task.activity_id.clone(),
        attempt: task.attempt,
        key: key.into(),
        arrived: caller.now(),
        started: span(prost_types::Duration { seconds, nanos }),
        timeout: timeouts
            .into_iter()
            .flatten()
            .map(span)
            .min()
            .unwrap_or_default(),
    });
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
