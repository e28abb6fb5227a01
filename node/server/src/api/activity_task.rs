//! Activities: polls, heartbeats and outcomes, by token and by id.

use super::answer;
use super::call::Call;
use super::deliver::{Delivered, deliver};
use super::poll_request::PollRequest;
use super::scaling;
use super::status::{invalid, not_found};
use super::token::{self, AnyTask};
use super::{Api, RequiredState, validate};
use crate::leader::Found;
use crate::shard::Class;
use prost::Message;
use steadfast_engine::effect::AssignedTask;
use steadfast_engine::id::{TaskKind, uuid_bytes};
use steadfast_engine::mutation::{ActivityTarget, TaskToken};
use steadfast_engine::routing::poller_version;
use steadfast_engine::rules::Rule;
use steadfast_engine::tables::Limits;
use steadfast_engine::{Mutation, Reply};
use steadfast_proto::temporal::failure::v1::{Failure, ServerFailureInfo, failure::FailureInfo};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::time::Instant;
use tonic::{Request, Response, Status};

/// A failure over the size limit is cut to this many bytes inside the failure that replaces it
/// (`limit.blobSize.warn`).
const CUT_FAILURE_BYTES: usize = 512 * 1024;
const NOT_PENDING: &str =
    "invalid activityID or activity already timed out or invoking workflow is completed";

#[expect(deprecated, reason = "workers of older SDKs send their build id there")]
pub(crate) async fn poll_activity_task_queue(
    api: &Api,
    request: Request<wire::PollActivityTaskQueueRequest>,
) -> Result<Response<wire::PollActivityTaskQueueResponse>, Status> {
    let call = Call::of(&request);
    let (headers, _, request) = request.into_parts();
    let sdk_version = headers
        .get("client-version")
        .and_then(|it| it.to_str().ok());
    let sdk_version = sdk_version.unwrap_or_default().to_owned();
    drop(headers);
    let asked = PollRequest {
        namespace: request.namespace,
        task_queue: request.task_queue,
        identity: request.identity,
        capabilities: request.worker_version_capabilities,
        options: request.deployment_options,
        instance_key: request.worker_instance_key,
    };
    let mut admitted = asked.admit(api, &call, TaskKind::Activity).await?;
    let poll = &mut admitted.poll;
    poll.tasks_per_second = request
        .task_queue_metadata
        .and_then(|metadata| metadata.max_tasks_per_second);
    let (polled, version) = (poll.queue.clone(), poller_version(&poll.worker));
    let begun = Instant::now();
    match admitted.wait(api).await? {
        Some(Found::Task(AssignedTask::Activity(task))) => {
            api.attempt_sdks
                .note(&task.token, &call.client_name, &sdk_version);
            let view = api.shard.view();
            let waited = begun.elapsed();
            let times = (task.attempt_scheduled_at, task.started_at);
            let mut answer = answer::activity_task(&view, &task, true)?;
            if let Some(answer) = &mut answer {
                answer.poller_scaling_decision =
                    scaling::decision(&view, polled.list(version.as_ref()), waited, times)?;
            }
            Ok(deliver(answer, Delivered { token: task.token }))
        }
        Some(Found::Task(AssignedTask::Workflow(_)) | Found::Direct(_)) | None => {
            Ok(Response::new(Default::default()))
        }
    }
}

/// Calls `by_id` with the fields that all requests by id have.
macro_rules! by_id {
    ($api:ident, $request:ident) => {{
        let (namespace, run_id) = (&$request.namespace, &$request.run_id);
        let (workflow_id, activity_id) = ($request.workflow_id, $request.activity_id);
        by_id($api, namespace, workflow_id, run_id, activity_id)
    }};
}

pub(crate) async fn record_activity_task_heartbeat(
    api: &Api,
    request: Request<wire::RecordActivityTaskHeartbeatRequest>,
) -> Result<wire::RecordActivityTaskHeartbeatResponse, Status> {
    let mut request = request.into_inner();
    let target = by_token(api, &mut request.task_token, &request.namespace).await?;
    propose_heartbeat(api, target, request).await
}

pub(crate) async fn record_activity_task_heartbeat_by_id(
    api: &Api,
    request: Request<wire::RecordActivityTaskHeartbeatByIdRequest>,
) -> Result<wire::RecordActivityTaskHeartbeatByIdResponse, Status> {
    let request = request.into_inner();
    let target = by_id!(api, request).await?;
    let request = wire::RecordActivityTaskHeartbeatRequest {
        details: request.details,
        identity: request.identity,
        namespace: request.namespace,
        ..Default::default()
    };
    let answer = propose_heartbeat(api, target, request).await?;
    Ok(wire::RecordActivityTaskHeartbeatByIdResponse {
        cancel_requested: answer.cancel_requested,
        activity_paused: answer.activity_paused,
        activity_reset: answer.activity_reset,
    })
}

async fn propose_heartbeat(
    api: &Api,
    target: ActivityTarget,
    request: wire::RecordActivityTaskHeartbeatRequest,
) -> Result<wire::RecordActivityTaskHeartbeatResponse, Status> {
    validate::id_length(&request.identity, "Identity", &api.limits()?)?;
    let mutation = Mutation::RecordActivityTaskHeartbeat {
        target,
        request: request.into(),
    };
    match api.propose(Class::Drains, mutation).await? {
        Reply::Heartbeat {
            cancel_requested,
            activity_paused,
            activity_reset,
        } => Ok(wire::RecordActivityTaskHeartbeatResponse {
            cancel_requested,
            activity_paused,
            activity_reset,
        }),
        other => Err(Api::unexpected_reply(&other)),
    }
}

/// Defines the two calls that end an activity with payloads: by its token, and by its id.
macro_rules! respond_with_payloads {
    (
        $mutation:ident.$payloads:ident,
        $by_token:ident($request:ident) -> $response:ident,
        $by_id:ident($id_request:ident) -> $id_response:ident
    ) => {
        pub(crate) async fn $by_token(
            api: &Api,
            request: Request<wire::$request>,
        ) -> Result<wire::$response, Status> {
            let mut request = request.into_inner();
            let target = by_token(api, &mut request.task_token, &request.namespace).await?;
            validate::id_length(&request.identity, "Identity", &api.limits()?)?;
            let request = request.into();
            let mutation = Mutation::$mutation { target, request };
            api.propose_without_reply(Class::Drains, mutation).await?;
            Ok(wire::$response {})
        }

        pub(crate) async fn $by_id(
            api: &Api,
            request: Request<wire::$id_request>,
        ) -> Result<wire::$id_response, Status> {
            let request = request.into_inner();
            let target = by_id!(api, request).await?;
            validate::id_length(&request.identity, "Identity", &api.limits()?)?;
            let request = wire::$request {
                $payloads: request.$payloads,
                identity: request.identity,
                namespace: request.namespace,
                ..Default::default()
            };
            let request = request.into();
            let mutation = Mutation::$mutation { target, request };
            api.propose_without_reply(Class::Drains, mutation).await?;
            Ok(wire::$id_response {})
        }
    };
}

respond_with_payloads! {
    RespondActivityTaskCompleted.result,
    respond_activity_task_completed(RespondActivityTaskCompletedRequest)
        -> RespondActivityTaskCompletedResponse,
    respond_activity_task_completed_by_id(RespondActivityTaskCompletedByIdRequest)
        -> RespondActivityTaskCompletedByIdResponse
}

respond_with_payloads! {
    RespondActivityTaskCanceled.details,
    respond_activity_task_canceled(RespondActivityTaskCanceledRequest)
        -> RespondActivityTaskCanceledResponse,
    respond_activity_task_canceled_by_id(RespondActivityTaskCanceledByIdRequest)
        -> RespondActivityTaskCanceledByIdResponse
}

pub(crate) async fn respond_activity_task_failed(
    api: &Api,
    request: Request<wire::RespondActivityTaskFailedRequest>,
) -> Result<wire::RespondActivityTaskFailedResponse, Status> {
    let mut request = request.into_inner();
    let target = by_token(api, &mut request.task_token, &request.namespace).await?;
    let failures = propose_failure(api, target, request).await?;
    Ok(wire::RespondActivityTaskFailedResponse { failures })
}

pub(crate) async fn respond_activity_task_failed_by_id(
    api: &Api,
    request: Request<wire::RespondActivityTaskFailedByIdRequest>,
) -> Result<wire::RespondActivityTaskFailedByIdResponse, Status> {
    let request = request.into_inner();
    let target = by_id!(api, request).await?;
    let request = wire::RespondActivityTaskFailedRequest {
        failure: request.failure,
        identity: request.identity,
        last_heartbeat_details: request.last_heartbeat_details,
        namespace: request.namespace,
        cause: request.cause,
        ..Default::default()
    };
    let failures = propose_failure(api, target, request).await?;
    Ok(wire::RespondActivityTaskFailedByIdResponse { failures })
}

async fn propose_failure(
    api: &Api,
    target: ActivityTarget,
    request: wire::RespondActivityTaskFailedRequest,
) -> Result<Vec<Failure>, Status> {
    let application = |failure: &Failure| {
        matches!(
            failure.failure_info,
            Some(FailureInfo::ApplicationFailureInfo(_))
        )
    };
    let takes_any = matches!(target, ActivityTarget::Id { .. })
        && api.require_rule(Rule::AnyFailureById).is_ok();
    if !takes_any && request.failure.as_ref().is_some_and(|it| !application(it)) {
        return Err(invalid("Failure must have ApplicationFailureInfo."));
    }
    let limits = match &target {
        ActivityTarget::Token(token) => api.limits_of(token.run.namespace)?,
        ActivityTarget::Id { namespace, .. } => api.limits_in(namespace)?,
    };
    validate::id_length(&request.identity, "Identity", &limits)?;
    // Data over the limits is replaced by a failure of the server, which the worker gets in its
    // answer.
    let mut answers = Vec::new();
    if validate::is_blob_over(request.last_heartbeat_details.as_ref(), &limits) {
        answers.push(server_failure("Heartbeat details exceed size limit.", None));
    }
    if validate::is_blob_over(request.failure.as_ref(), &limits) {
        let cut = request.failure.clone().map(cut_failure);
        answers.push(server_failure("Failure exceeds size limit.", cut));
    }
    api.propose_without_reply(
        Class::Drains,
        Mutation::RespondActivityTaskFailed {
            target,
            request: request.into(),
        },
    )
    .await?;
    Ok(answers)
}

/// Returns the activity behind a token. Removes the token from the request, which no longer needs
/// it.
async fn by_token(
    api: &Api,
    token: &mut bytes::Bytes,
    namespace: &str,
) -> Result<ActivityTarget, Status> {
    let fence = api.namespace_fence(namespace).await?;
    match token::read_own_or_imported_task(&std::mem::take(token), &api.shard.view(), fence.0)? {
        AnyTask::Task(
            token @ TaskToken {
                kind: TaskKind::Activity,
                ..
            },
        ) => {
            fence.check(token.run.namespace)?;
            Ok(ActivityTarget::Token(token))
        }
        AnyTask::Task(TaskToken {
            kind: TaskKind::Workflow | TaskKind::Nexus,
            ..
        })
        | AnyTask::Direct(_) => Err(not_found(NOT_PENDING)),
    }
}

async fn by_id(
    api: &Api,
    namespace: &str,
    workflow_id: String,
    run_id: &str,
    activity_id: String,
) -> Result<ActivityTarget, Status> {
    api.namespace(namespace, RequiredState::Open).await?;
    if !run_id.is_empty() && uuid_bytes(run_id).is_none() {
        return Err(invalid("RunId is not valid UUID."));
    }
    if activity_id.is_empty() {
        return Err(invalid("ActivityId is not set on request."));
    }
    let longest = Limits::default()
        .id_length_max
        .max(api.limits()?.id_length_max);
    if u64::try_from(workflow_id.len()).is_ok_and(|length| length > longest) {
        return Err(not_found(format!(
            "workflow not found for ID: {workflow_id}"
        )));
    }
    if u64::try_from(activity_id.len()).is_ok_and(|length| length > longest) {
        // Only a standalone activity has no workflow.
        let text = if workflow_id.is_empty() {
            format!("activity not found for ID: {activity_id}")
        } else {
            format!(
                "cannot find pending activity with ActivityID {activity_id}, check workflow \
                 execution history for more details"
            )
        };
        return Err(not_found(text));
    }
    Ok(ActivityTarget::Id {
        namespace: namespace.to_owned(),
        workflow_id,
        run_id: run_id.to_ascii_lowercase(),
        activity_id,
    })
}

fn server_failure(message: &str, cause: Option<Failure>) -> Failure {
    Failure {
        message: message.to_owned(),
        cause: cause.map(Box::new),
        failure_info: Some(FailureInfo::ServerFailureInfo(ServerFailureInfo {
            non_retryable: true,
        })),
        ..Default::default()
    }
}

/// Removes a failure's cause and stack, and cuts its message to the size that is left.
fn cut_failure(mut failure: Failure) -> Failure {
    const FRAME_BYTES: usize = 10;
    failure.cause = None;
    failure.stack_trace.clear();
    let message = std::mem::take(&mut failure.message);
    if failure.encoded_len() + FRAME_BYTES > CUT_FAILURE_BYTES {
        failure.failure_info = None;
        failure.encoded_attributes = None;
    }
    let room = CUT_FAILURE_BYTES.saturating_sub(failure.encoded_len() + FRAME_BYTES);
    let mut keep = message.len().min(room);
    while !message.is_char_boundary(keep) {
        keep -= 1;
    }
    message[..keep].clone_into(&mut failure.message);
    failure
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_cut_at_a_character() {
        let failure = Failure {
            message: "é".repeat(400_000),
            stack_trace: "x".repeat(99),
            ..Default::default()
        };
        let cut = cut_failure(failure);
        assert!(cut.encoded_len() <= CUT_FAILURE_BYTES);
        assert!(cut.message.len() > CUT_FAILURE_BYTES - 20);
    }
}
