//! Nexus operations: a client that starts their callers, and a worker that handles them.
//!
//! The name of an operation says what its handler does. Its input is its id, unique in a run.
//! - `answer`, `refuse`: ends it at once. Each answer has another text.
//! - `quick`, `finish`, `fail`: starts a workflow whose callback ends it.
//! - `wait`: starts a workflow that waits. The caller cancels the operation.

use super::caller::{CallFailure, Caller};
use super::recorded_call::{call_once, call_until_acknowledged, done};
use super::transport::Workflow;
use super::{NAMESPACE, execution, order, payload, queue, seconds};
use crate::operation::{Answer, CallRequest, NexusAnswer};
use rand::seq::IndexedRandom;
use std::time::Duration;
use steadfast_proto::temporal::common::v1::{Callback, Payload, callback};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::nexus::v1::start_operation_response::{Async, Sync, Variant};
use steadfast_proto::temporal::nexus::v1::{self as nexus, endpoint_target, request, response};
use steadfast_proto::temporal::operatorservice::v1::CreateNexusEndpointRequest;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::time::{Instant, sleep};
use tonic::Code;

pub(super) const ENDPOINT: &str = "shipping";
/// The operation that its caller cancels.
pub(super) const CANCELED: &str = "wait";
/// A caller stays open after its operations, so that a second end would show.
const SCRIPTS: &[&str] = &[
    "o:answer o:quick t1500 o:refuse",
    "o:quick t1500 o:answer",
    "o:wait o:answer",
    "o:finish o:quick t1500",
    "o:fail o:refuse t1500",
];
/// The mean time between callers.
const CALLER_EVERY: Duration = Duration::from_secs(4);
const POLL: Duration = Duration::from_secs(10);
const ANSWER: Duration = Duration::from_secs(4);
const PAUSE: Duration = Duration::from_millis(300);

/// Returns the id of the workflow that handles an operation.
#[must_use]
pub fn handler_id(operation_id: &str) -> String {
    format!("handler-{operation_id}")
}

/// Returns the text of an operation's input or result.
#[must_use]
pub fn text_of(payload: Option<&Payload>) -> String {
    let text = payload.map(|payload| String::from_utf8_lossy(&payload.data).into_owned());
    text.unwrap_or_default()
}

pub(super) fn payload_of(text: &str) -> Option<Payload> {
    payload(text)?.payloads.pop()
}

/// Starts callers until a moment, and at least one.
pub(super) async fn run(caller: Caller, until: Instant) {
    create_endpoint(&caller).await;
    let mut callers = 0;
    while callers == 0 || Instant::now() < until {
        callers += 1;
        let script = SCRIPTS.choose(&mut *caller.chance()).copied();
        let id = format!("caller-{callers}");
        let (asked, request) = start(&id, &id, script.unwrap_or_default());
        let send = Workflow::start_workflow_execution;
        call_until_acknowledged(&caller, &asked, &request, send, run_of).await;
        let pause = caller.random_duration(CALLER_EVERY);
        sleep(pause.min(until.saturating_duration_since(Instant::now()))).await;
    }
}

async fn create_endpoint(caller: &Caller) {
    let worker = endpoint_target::Worker {
        namespace: NAMESPACE.into(),
        task_queue: queue().unwrap_or_default().name,
    };
    let spec = nexus::EndpointSpec {
        name: ENDPOINT.into(),
        description: None,
        target: Some(nexus::EndpointTarget {
            variant: Some(endpoint_target::Variant::Worker(worker)),
        }),
    };
    loop {
        let request = CreateNexusEndpointRequest {
            spec: Some(spec.clone()),
        };
        match caller
            .call(ANSWER, request, Workflow::create_nexus_endpoint)
            .await
        {
            Ok(_) | Err(CallFailure::Refused(Code::AlreadyExists, _)) => return,
            Err(_) => sleep(PAUSE).await,
        }
    }
}

fn start(
    workflow_id: &str,
    request_id: &str,
    script: &str,
) -> (CallRequest, wire::StartWorkflowExecutionRequest) {
    let asked = CallRequest::Start {
        workflow_id: workflow_id.into(),
        request_id: request_id.into(),
        signal: None,
    };
    let request = wire::StartWorkflowExecutionRequest {
        namespace: NAMESPACE.into(),
        workflow_id: workflow_id.into(),
        workflow_type: order(),
        task_queue: queue(),
        input: payload(script),
        workflow_task_timeout: seconds(3),
        request_id: request_id.into(),
        ..Default::default()
    };
    (asked, request)
}

fn run_of(started: wire::StartWorkflowExecutionResponse) -> Answer {
    Answer::Run(started.run_id)
}

/// Handles operations until it is aborted.
pub(super) async fn work(caller: Caller) {
    loop {
        let poll = wire::PollNexusTaskQueueRequest {
            namespace: NAMESPACE.into(),
            task_queue: queue(),
            identity: "worker".into(),
            ..Default::default()
        };
        match caller
            .call(POLL, poll, Workflow::poll_nexus_task_queue)
            .await
        {
            Ok(task) if !task.task_token.is_empty() => perform(&caller, task).await,
            Ok(_) | Err(_) => sleep(PAUSE).await,
        }
    }
}

async fn perform(caller: &Caller, task: wire::PollNexusTaskQueueResponse) {
    let habits = caller.habits();
    let handled = match task.request.and_then(|request| request.variant) {
        // Six failures in a row stop all calls for a minute, so failures are rarer than an activity's.
        _ if caller.happens(habits.fails / 4.0) => None,
        Some(request::Variant::StartOperation(start)) => begin(caller, start).await,
        Some(request::Variant::CancelOperation(cancel)) => {
            end(caller, &cancel.operation_token).await
        }
        None => None,
    };
    if caller.happens(habits.dies) {
        return;
    }
    // A workflow may end the operation meanwhile, or the leader may change.
    if caller.happens(habits.slow.max(0.6)) {
        sleep(caller.random_duration(Duration::from_millis(700))).await;
    }
    let Some((variant, answer)) = handled else {
        return fail(caller, task.task_token).await;
    };
    let request = wire::RespondNexusTaskCompletedRequest {
        namespace: NAMESPACE.into(),
        task_token: task.task_token,
        response: Some(nexus::Response {
            variant: Some(variant),
        }),
        ..Default::default()
    };
    let sent = caller.call(ANSWER, request, Workflow::respond_nexus_task_completed);
    if let (Ok(_), Some(answer)) = (sent.await, answer) {
        caller.journal().nexus_answers[answer].is_acknowledged = true;
    }
}

/// A response. One that ends its operation has a position in the journal.
type Handled = (response::Variant, Option<usize>);

async fn begin(caller: &Caller, request: nexus::StartOperationRequest) -> Option<Handled> {
    let operation_id = text_of(request.payload.as_ref());
    let started = |variant| {
        let variant = Some(variant);
        response::Variant::StartOperation(nexus::StartOperationResponse { variant })
    };
    let script = match &*request.operation {
        "quick" => "",
        "finish" => "t500",
        "fail" => "f",
        CANCELED => "s1",
        name => {
            let (variant, position) = decide(caller, operation_id, name == "answer");
            return Some((started(variant), Some(position)));
        }
    };
    let operation_token = handler_id(&operation_id);
    let (asked, mut start) = start(&operation_token, &request.request_id, script);
    start.completion_callbacks = vec![Callback {
        variant: Some(callback::Variant::Nexus(callback::Nexus {
            url: request.callback,
            header: request.callback_header,
        })),
        ..Callback::default()
    }];
    let send = Workflow::start_workflow_execution;
    call_once(caller, &asked, start, send, run_of).await?;
    let success = Async {
        operation_token,
        ..Async::default()
    };
    Some((started(Variant::AsyncSuccess(success)), None))
}

/// Ends an operation with a new text, and notes that in the journal.
fn decide(caller: &Caller, operation_id: String, succeeds: bool) -> (Variant, usize) {
    let mut journal = caller.journal();
    let position = journal.nexus_answers.len();
    let text = format!("answer {position}");
    let variant = match succeeds {
        true => Variant::SyncSuccess(Sync {
            payload: payload_of(&text),
            links: Vec::new(),
        }),
        false => Variant::Failure(Failure {
            message: text.clone(),
            ..Failure::default()
        }),
    };
    journal.nexus_answers.push(NexusAnswer {
        operation_id,
        succeeds,
        text,
        is_acknowledged: false,
    });
    (variant, position)
}

async fn end(caller: &Caller, workflow_id: &str) -> Option<Handled> {
    let asked = CallRequest::Cancel {
        workflow_id: workflow_id.into(),
    };
    let request = wire::RequestCancelWorkflowExecutionRequest {
        namespace: NAMESPACE.into(),
        workflow_execution: execution(workflow_id, ""),
        request_id: workflow_id.into(),
        ..Default::default()
    };
    let send = Workflow::request_cancel_workflow_execution;
    call_once(caller, &asked, request, send, done).await?;
    Some((response::Variant::CancelOperation(Default::default()), None))
}

#[expect(deprecated, reason = "the shorter form of a handler error")]
async fn fail(caller: &Caller, task_token: prost::bytes::Bytes) {
    let request = wire::RespondNexusTaskFailedRequest {
        namespace: NAMESPACE.into(),
        task_token,
        error: Some(nexus::HandlerError {
            error_type: "UNAVAILABLE".into(),
            ..Default::default()
        }),
        ..Default::default()
    };
    drop(
        caller
            .call(ANSWER, request, Workflow::respond_nexus_task_failed)
            .await,
    );
}
