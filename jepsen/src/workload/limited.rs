//! Workflows under rules: a limit of running workflows, a limit of running activities, and a
//! notification of each end. A client starts more of them at once than there are places, and then
//! signals, cancels, terminates and resets some.

use super::caller::Caller;
use super::client::rows;
use super::receiver::Receiver;
use super::recorded_call::{Tries, call_once, done};
use super::transport::Workflow;
use super::versions::draw;
use super::worker_kind::WorkerKind;
use super::{NAMESPACE, activity_worker, execution, payload, seconds, workflow_worker};
use crate::operation::{Answer, CallRequest, Outcome};
use serde_json::{Value, json};
use std::time::Duration;
use steadfast_proto::internal::admin::v1::SetConfigRequest;
use steadfast_proto::temporal::common::v1::{
    Priority, RetryPolicy, WorkflowExecution, WorkflowType,
};
use steadfast_proto::temporal::enums::v1::{
    WorkflowExecutionStatus as Status, WorkflowIdReusePolicy,
};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// The name of the workflow type, of its task queue, and of the rules.
pub const LIMITED: &str = "limited";
/// The workflows of one fairness key that may run at once.
pub const RUNS_PER_KEY: usize = 2;
/// The attempts of activities that may run at once.
pub const ATTEMPTS: usize = 3;
/// The attempts of one fairness key that may run at once.
pub const ATTEMPTS_PER_KEY: usize = 2;

/// The reason of each reset. A run that a reset terminates has it, too.
pub const RESET: &str = "reset under a limit";

/// The keys of a burst. Runs of the first wait while the second has a free place.
const KEYS: [&str; BURST] = ["a", "a", "b", "a", "a", "a"];
const SCRIPTS: [&str; 7] = ["a3", "a2", "a1 t500", "a2 n a1", "t1000", PARENT, RETRIED];
const PARENT: &str = "c";
/// The script of the workflows that have a retry policy.
const RETRIED: &str = "a1 f";
/// The number of workflows that start together.
const BURST: usize = 6;
/// The mean pause after a burst. Most bursts end in this time.
pub(super) const CALM: Duration = Duration::from_secs(12);
/// The mean pause with which runs wait nearly all the time.
pub(super) const CROWDED: Duration = Duration::from_secs(2);
/// The probability that a workflow gets a signal, a cancellation, a termination or a reset.
const DISTURBED: f64 = 0.5;
/// Some workflows time out, while they wait or while they run.
const RUN_TIMEOUT_SECONDS: i64 = 2;
/// The last notification must come within this time.
const NOTIFIED: Duration = Duration::from_secs(75);
const ANSWER: Duration = Duration::from_secs(3);
const LOOK: Duration = Duration::from_millis(500);

/// Returns the fairness key of a workflow and of its activities, or `None` if no rule selects it.
#[must_use]
pub fn key_of(workflow_id: &str) -> Option<&str> {
    let mut words = workflow_id.split('-');
    words.next().filter(|first| *first == LIMITED)?;
    words.next()
}

pub(super) fn workflow_type() -> Option<WorkflowType> {
    Some(WorkflowType {
        name: LIMITED.into(),
    })
}

/// Starts workflows until a moment, and at least one burst. The workers run until all have ended.
/// Without a receiver, no end is notified.
pub(super) async fn run(
    caller: Caller,
    receiver: Option<Receiver>,
    burst_every: Duration,
    until: Instant,
) {
    let notifications = receiver.iter().flat_map(notifications);
    for (key, value) in limits().into_iter().chain(notifications) {
        set(&caller, key, &value).await;
    }
    let mut workers = JoinSet::new();
    for number in 0..2 {
        let caller = caller.fork(number);
        workers.spawn(workflow_worker::run(caller, WorkerKind::Limited));
    }
    // A poll must wait even when all places are taken.
    for number in (2..).take(ATTEMPTS + 1) {
        let caller = caller.fork(number);
        workers.spawn(activity_worker::run(caller, WorkerKind::Limited));
    }
    let mut started = 0;
    while started == 0 || Instant::now() < until {
        let mut burst = Vec::new();
        for number in started..started + BURST {
            burst.push(start(&caller, number).await);
        }
        started += BURST;
        // The first one most likely has a place now, for which others wait.
        terminate(&caller, &burst[0]).await;
        for workflow in burst[1..].iter().filter(|_| caller.happens(DISTURBED)) {
            disturb(&caller, workflow).await;
            sleep(caller.random_duration(LOOK / 2)).await;
        }
        let pause = caller.random_duration(burst_every);
        sleep(pause.min(until.saturating_duration_since(Instant::now()))).await;
    }
    let runs = wait_for_ends(&caller).await;
    // The checker names the notifications that are missing after this time.
    let until = Instant::now() + NOTIFIED;
    while receiver.as_ref().is_some_and(|it| !has_all(it, &runs)) && Instant::now() < until {
        sleep(LOOK).await;
    }
}

/// Returns all runs with their statuses, as soon as none is open.
async fn wait_for_ends(caller: &Caller) -> Vec<(WorkflowExecution, i32)> {
    let is_open = |(_, status): &(_, i32)| *status == i32::from(Status::Running);
    loop {
        match rows(caller, &format!("WorkflowType = '{LIMITED}'")).await {
            Ok(runs) if !runs.iter().any(is_open) => return runs,
            Ok(_) | Err(_) => sleep(LOOK).await,
        }
    }
}

/// Returns whether the receiver has accepted the notifications of these runs. A list does not say
/// whether a failed or terminated run has a next one, but such a workflow has only one end.
fn has_all(receiver: &Receiver, runs: &[(WorkflowExecution, i32)]) -> bool {
    let mut accepted = receiver.received();
    accepted.retain(|it| it.is_accepted);
    let may_continue = [Status::ContinuedAsNew, Status::Failed, Status::Terminated].map(i32::from);
    runs.iter().all(|(run, status)| {
        let mut accepted = accepted.iter();
        match may_continue.contains(status) {
            true => accepted.any(|it| it.workflow_id() == run.workflow_id),
            false => accepted.any(|it| it.run_id() == run.run_id),
        }
    })
}

fn limits() -> [(&'static str, Value); 2] {
    let runs = json!({"workflowType": LIMITED, "per": "fairnessKey", "running": RUNS_PER_KEY});
    let attempts = json!({"running": ATTEMPTS, "perFairnessKey": ATTEMPTS_PER_KEY});
    [
        ("steadfast.workflowLimits", json!({LIMITED: runs})),
        ("steadfast.queueConcurrency", json!({LIMITED: attempts})),
    ]
}

fn notifications(receiver: &Receiver) -> [(&'static str, Value); 3] {
    let address = receiver.address();
    let allowed = json!([{"Pattern": address, "AllowInsecure": true}]);
    let rule = json!({"url": format!("http://{address}/ends"), "workflowType": LIMITED});
    [
        ("callback.allowedAddresses", allowed),
        // After a long partition, the default would hold a retry for longer than the run lasts.
        ("component.callbacks.retryPolicy.maxInterval", json!("5s")),
        ("steadfast.notifications", json!({LIMITED: rule})),
    ]
}

/// Repeats a change of the configuration until the cluster acknowledges it.
pub(super) async fn set(caller: &Caller, key: &str, value: &Value) {
    let request = SetConfigRequest {
        key: key.into(),
        value: Some(value.to_string()),
    };
    while let Err(failure) = caller
        .call(ANSWER, request.clone(), Workflow::set_config)
        .await
    {
        tracing::debug!(key, ?failure, "the operator tries again");
        sleep(LOOK / 2).await;
    }
}

/// A workflow whose start has taken effect.
struct Started {
    workflow_id: String,
    /// The first run, unless only a lost answer named it.
    run_id: Option<String>,
    script: &'static str,
}

async fn start(caller: &Caller, number: usize) -> Started {
    let (key, script) = (KEYS[number % KEYS.len()], draw(caller, &SCRIPTS));
    let workflow_id = format!("{LIMITED}-{key}-{number}");
    let asked = CallRequest::Start {
        workflow_id: workflow_id.clone(),
        request_id: workflow_id.clone(),
        signal: None,
    };
    let times_out = script != RETRIED && caller.happens(0.15);
    let request = wire::StartWorkflowExecutionRequest {
        namespace: NAMESPACE.into(),
        workflow_id: workflow_id.clone(),
        workflow_type: workflow_type(),
        task_queue: WorkerKind::Limited.queue(),
        input: payload(script),
        workflow_run_timeout: seconds(RUN_TIMEOUT_SECONDS).filter(|_| times_out),
        workflow_task_timeout: seconds(3),
        request_id: workflow_id.clone(),
        // A repeated start must not begin a second chain.
        workflow_id_reuse_policy: WorkflowIdReusePolicy::RejectDuplicate.into(),
        retry_policy: (script == RETRIED).then(|| RetryPolicy {
            initial_interval: seconds(1),
            maximum_attempts: 2,
            ..RetryPolicy::default()
        }),
        priority: Some(Priority {
            priority_key: draw(caller, &[1, 3, 3, 5]),
            fairness_key: key.into(),
            ..Priority::default()
        }),
        ..Default::default()
    };
    let run = |started: wire::StartWorkflowExecutionResponse| Answer::Run(started.run_id);
    let send = Workflow::start_workflow_execution;
    let run_id = loop {
        let outcome = caller.record_call(ANSWER, asked.clone(), request.clone(), send, run);
        match outcome.await {
            Outcome::Acknowledged(Answer::Run(run_id)) => break Some(run_id),
            Outcome::Refused(why) if why.starts_with("AlreadyExists") => break None,
            Outcome::Acknowledged(_) | Outcome::Refused(_) | Outcome::Unknown(_) => {
                sleep(LOOK / 2).await;
            }
        }
    };
    Started {
        workflow_id,
        run_id,
        script,
    }
}

/// Each workflow is disturbed at most once.
async fn disturb(caller: &Caller, workflow: &Started) {
    let (workflow_id, run_id) = (&workflow.workflow_id, workflow.run_id.as_deref());
    let (namespace, id) = (NAMESPACE.to_owned(), workflow_id.clone());
    let request_id = format!("to {workflow_id}");
    // After a reset, histories would not show which place a child shares.
    let may_reset = ![PARENT, RETRIED].contains(&workflow.script);
    if let Some(run_id) = run_id.filter(|_| may_reset && caller.happens(0.3)) {
        reset(caller, workflow_id, run_id, request_id).await;
    } else if caller.happens(0.2) {
        terminate(caller, workflow).await;
    } else if caller.happens(0.5) {
        let asked = CallRequest::Cancel { workflow_id: id };
        let request = wire::RequestCancelWorkflowExecutionRequest {
            namespace,
            workflow_execution: execution(workflow_id, ""),
            request_id,
            ..Default::default()
        };
        let send = Workflow::request_cancel_workflow_execution;
        call_once(caller, &asked, request, send, done).await;
    } else {
        let asked = CallRequest::Signal {
            workflow_id: id,
            signal: request_id.clone(),
        };
        let request = wire::SignalWorkflowExecutionRequest {
            namespace,
            workflow_execution: execution(workflow_id, ""),
            signal_name: request_id.clone(),
            request_id,
            ..Default::default()
        };
        let send = Workflow::signal_workflow_execution;
        call_once(caller, &asked, request, send, done).await;
    }
}

async fn terminate(caller: &Caller, workflow: &Started) {
    let Some(run_id) = &workflow.run_id else {
        return;
    };
    let asked = CallRequest::Terminate {
        workflow_id: workflow.workflow_id.clone(),
        run_id: run_id.clone(),
    };
    let request = wire::TerminateWorkflowExecutionRequest {
        namespace: NAMESPACE.into(),
        workflow_execution: execution(&workflow.workflow_id, run_id),
        ..Default::default()
    };
    let send = Workflow::terminate_workflow_execution;
    call_once(caller, &asked, request, send, done).await;
}

/// Resets a run, open or closed, to its first task. The cluster refuses this while the run waits.
async fn reset(caller: &Caller, workflow_id: &str, run_id: &str, request_id: String) {
    sleep(caller.random_duration(LOOK * 2)).await;
    let request = wire::ResetWorkflowExecutionRequest {
        namespace: NAMESPACE.into(),
        workflow_execution: execution(workflow_id, run_id),
        reason: RESET.into(),
        workflow_task_finish_event_id: 4,
        request_id: request_id.clone(),
        ..Default::default()
    };
    let asked = CallRequest::Reset {
        workflow_id: workflow_id.into(),
        run_id: run_id.into(),
        request_id,
    };
    // The new run needs the workers, so they must not leave while the outcome is unknown.
    let tries = Tries {
        count: u32::MAX,
        within: ANSWER,
        pause: LOOK / 2,
    };
    let read = |reset: wire::ResetWorkflowExecutionResponse| Answer::Run(reset.run_id);
    let send = Workflow::reset_workflow_execution;
    let known = caller.call_until_known(tries, &asked, &request, send, read);
    known.await;
}
