//! The polls and answers of Nexus workers.

use super::call::Call;
use super::poll_request::PollRequest;
use super::status::{convert_fault, convert_unavailable, invalid, not_found};
use super::token::{self, AnyTask, DirectToken};
use super::{Api, scaling};
use crate::leader::nexus_tasks::Answer;
use crate::leader::{DirectTask, Found, Leader};
use crate::shard::Unavailable;
use serde::de::IgnoredAny;
use steadfast_engine::id::TaskKind;
use steadfast_engine::read::namespace::nexus_limits;
use steadfast_nexus::failure;
use steadfast_proto::temporal::nexus::v1 as nexus;
use steadfast_proto::temporal::nexus::v1::start_operation_response::Variant;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::time::Instant;
use tonic::{Request, Status};

const EXPIRED: &str = "Nexus task not found or already expired";

#[expect(deprecated, reason = "workers of older SDKs send their build id there")]
pub(crate) async fn poll_nexus_task_queue(
    api: &Api,
    request: Request<wire::PollNexusTaskQueueRequest>,
) -> Result<wire::PollNexusTaskQueueResponse, Status> {
    let call = Call::of(&request);
    let request = request.into_inner();
    let asked = PollRequest {
        namespace: request.namespace,
        task_queue: request.task_queue,
        identity: request.identity,
        capabilities: request.worker_version_capabilities,
        options: request.deployment_options,
        instance_key: request.worker_instance_key,
    };
    let admitted = asked.admit(api, &call, TaskKind::Nexus).await?;
    let queue = admitted.poll.queue.clone();
    let namespace = queue.namespace;
    for heartbeat in request.worker_heartbeat {
        // A full list must not keep the worker from its tasks.
        api.shard
            .as_leader(|leader| leader.workers.record(namespace, heartbeat).ok());
    }
    let begun = Instant::now();
    let Some(Found::Direct(DirectTask::Nexus(id))) = admitted.wait(api).await? else {
        return Ok(Default::default());
    };
    let Some(Some(request)) = api.shard.as_leader(|leader| leader.nexus_tasks.take(&id)) else {
        return Ok(Default::default());
    };
    let more_wait = api
        .shard
        .as_leader(|leader| leader.matching.has_direct(&queue));
    let decision = scaling::waited_long(begun.elapsed());
    Ok(wire::PollNexusTaskQueueResponse {
        task_token: token::direct(&DirectToken { namespace, id }),
        request: Some(request),
        poller_scaling_decision: decision.or((more_wait == Some(true)).then(|| scaling::delta(1))),
        ..Default::default()
    })
}

pub(crate) async fn respond_nexus_task_completed(
    api: &Api,
    request: Request<wire::RespondNexusTaskCompletedRequest>,
) -> Result<wire::RespondNexusTaskCompletedResponse, Status> {
    let request = request.into_inner();
    let token = read_token(api, &request.namespace, &request.task_token).await?;
    let response = request.response.unwrap_or_default();
    if let Some(nexus::response::Variant::StartOperation(start)) = &response.variant
        && let Some(start) = &start.variant
    {
        let limits = nexus_limits(&api.shard.view(), &request.namespace);
        let limits = limits.map_err(|fault| convert_fault(&fault))?;
        check_start(start, limits.token_bytes_max)?;
    }
    respond(api, &token, Ok(response)).await?;
    Ok(wire::RespondNexusTaskCompletedResponse {})
}

#[expect(deprecated, reason = "older SDKs send the error in this form")]
pub(crate) async fn respond_nexus_task_failed(
    api: &Api,
    request: Request<wire::RespondNexusTaskFailedRequest>,
) -> Result<wire::RespondNexusTaskFailedResponse, Status> {
    let request = request.into_inner();
    let token = read_token(api, &request.namespace, &request.task_token).await?;
    let failure = match (request.failure, request.error) {
        (Some(failure), _) if failure::handler_info(&failure).is_some() => failure,
        (Some(_), _) => {
            return Err(invalid(
                "request Failure must contain error or failure with NexusHandlerFailureInfo",
            ));
        }
        (None, Some(error)) => failure::from_handler_error(&error),
        (None, None) => return Err(invalid("request must contain error or failure")),
    };
    respond(api, &token, Err(failure)).await?;
    Ok(wire::RespondNexusTaskFailedResponse {})
}

#[expect(deprecated, reason = "older SDKs answer in these forms")]
fn check_start(start: &Variant, token_bytes_max: usize) -> Result<(), Status> {
    match start {
        Variant::AsyncSuccess(success) => {
            let tokens = [&success.operation_token, &success.operation_id];
            match tokens
                .into_iter()
                .find(|it| !it.is_empty())
                .map(String::len)
            {
                // The spelling is Temporal's.
                None => Err(invalid("missing opration token in response")),
                Some(length) if length > token_bytes_max => Err(invalid(format!(
                    "operation token length exceeds allowed limit ({length}/{token_bytes_max})"
                ))),
                Some(_) => Ok(()),
            }
        }
        Variant::OperationError(error) => {
            let details = error.failure.as_ref().map(|failure| &failure.details);
            let details = details.filter(|details| !details.is_empty());
            match details.map(|details| serde_json::from_slice::<IgnoredAny>(details)) {
                Some(Err(_)) => Err(invalid("failure details must be JSON serializable")),
                Some(Ok(_)) | None => Ok(()),
            }
        }
        Variant::SyncSuccess(_) | Variant::Failure(_) => Ok(()),
    }
}

async fn read_token(api: &Api, namespace: &str, token: &[u8]) -> Result<DirectToken, Status> {
    let fence = api.namespace_fence(namespace).await?;
    match token::read_task(token, &api.shard.view())? {
        AnyTask::Direct(token) => fence.check(token.namespace).map(|()| token),
        AnyTask::Task(_) => Err(not_found(EXPIRED)),
    }
}

/// Returns when the caller has the answer. For a workflow, that is after the commit.
async fn respond(api: &Api, token: &DirectToken, answer: Answer) -> Result<(), Status> {
    let respond = |leader: &Leader| {
        leader
            .nexus_tasks
            .respond(token.namespace, &token.id, answer)
    };
    let confirmed = api.shard.as_leader(respond).flatten();
    let confirmed = confirmed.ok_or_else(|| not_found(EXPIRED))?.await;
    confirmed.map_err(|_| convert_unavailable(Unavailable::Unknown))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_may_be_as_long_as_the_configured_limit() {
        let start = |bytes| {
            Variant::AsyncSuccess(nexus::start_operation_response::Async {
                operation_token: "t".repeat(bytes),
                ..Default::default()
            })
        };
        assert!(check_start(&start(5_000), 5_000).is_ok());
        let refused = check_start(&start(5_001), 5_000).unwrap_err();
        assert!(refused.message().ends_with("(5001/5000)"), "{refused}");
    }
}
