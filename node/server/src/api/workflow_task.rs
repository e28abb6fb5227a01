//! Workflow tasks: polls, completions, failures, stickiness.

use super::answer::{self, Events};
use super::call::Call;
use super::deliver::{Delivered, deliver};
use super::message;
use super::poll_request::PollRequest;
use super::scaling;
use super::status::not_found;
use super::token::{self, AnyTask};
use super::{Api, RequiredState, validate};
use crate::leader::{DirectTask, Found};
use crate::shard::Class;
use std::collections::BTreeMap;
use steadfast_engine::effect::AssignedTask;
use steadfast_engine::id::TaskKind;
use steadfast_engine::mutation::TaskToken;
use steadfast_engine::routing::poller_version;
use steadfast_engine::{Mutation, Reply};
use steadfast_proto::temporal::query::v1::WorkflowQuery;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::time::Instant;
use tonic::{Request, Response, Status};

const TASK_NOT_FOUND: &str = "Workflow task not found.";

#[expect(deprecated, reason = "workers of older SDKs send their build id there")]
pub(crate) async fn poll_workflow_task_queue(
    api: &Api,
    request: Request<wire::PollWorkflowTaskQueueRequest>,
) -> Result<Response<wire::PollWorkflowTaskQueueResponse>, Status> {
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
    let admitted = asked.admit(api, &call, TaskKind::Workflow).await?;
    let (poll, sticky) = (&admitted.poll, admitted.poll.sticky);
    let (polled, version) = (poll.queue.clone(), poller_version(&poll.worker));
    let begun = Instant::now();
    match admitted.wait(api).await? {
        Some(Found::Task(AssignedTask::Workflow(task))) => {
            let times = (task.scheduled_at, task.started_at);
            let mut response = workflow_task(api, task)?;
            let waited = begun.elapsed();
            response.get_mut().poller_scaling_decision = scaling::decision(
                &api.shard.view(),
                polled.list(version.as_ref()),
                waited,
                times,
            )?;
            Ok(response)
        }
        Some(Found::Direct(DirectTask::Query(query, _))) => {
            Box::pin(message::query_task(api, query, sticky)).await
        }
        Some(Found::Task(AssignedTask::Activity(_)) | Found::Direct(DirectTask::Nexus(_)))
        | None => Ok(Response::new(Default::default())),
    }
}

/// Returns the answer of a poll that got a workflow task, with the waiting queries of its run.
pub(crate) fn workflow_task(
    api: &Api,
    task: steadfast_engine::effect::AssignedWorkflowTask,
) -> Result<Response<wire::PollWorkflowTaskQueueResponse>, Status> {
    let queries = attached_queries(api, &task.token);
    let events = if task.sticky {
        Events::New
    } else {
        Events::All
    };
    let answer = answer::workflow_task(&api.shard.view(), &task, events, queries, &api.shard)?;
    Ok(deliver(answer, Delivered { token: task.token }))
}

/// Returns the waiting queries that a worker gets with its workflow task.
fn attached_queries(api: &Api, token: &TaskToken) -> BTreeMap<String, WorkflowQuery> {
    let queries = api.shard.as_leader(|leader| leader.queries.attach(token));
    queries.unwrap_or_default()
}

pub(crate) async fn respond_workflow_task_completed(
    api: &Api,
    request: Request<wire::RespondWorkflowTaskCompletedRequest>,
) -> Result<wire::RespondWorkflowTaskCompletedResponse, Status> {
    let mut request = request.into_inner();
    let token = workflow_token(api, &mut request.task_token, &request.namespace).await?;
    let limits = api.limits_of(token.run.namespace)?;
    validate::id_length(&request.identity, "Identity", &limits)?;
    let sticky = request.sticky_attributes.as_ref();
    if let Some(queue) = sticky.and_then(|sticky| sticky.worker_task_queue.as_ref()) {
        // No worker can poll a queue with a longer name.
        validate::id_length(&queue.name, "StickyTaskQueue", &limits)?;
    }
    if request.intermediate_page || request.page_number > 0 {
        return Err(Status::unimplemented(
            "completions in pages are not implemented",
        ));
    }
    // Query results are for the waiting callers, not for the log.
    let results = std::mem::take(&mut request.query_results);
    let mutation = Mutation::RespondWorkflowTaskCompleted {
        token: token.clone(),
        request: request.into(),
    };
    let reply = api.propose(Class::Drains, mutation).await;
    if reply.is_ok() {
        api.shard
            .as_leader(|leader| leader.queries.deliver_answers(&token, results));
    }
    match reply? {
        Reply::WorkflowTaskCompleted {
            new_task,
            eager_activities,
            reset_history_event_id,
        } => {
            let view = api.shard.view();
            let workflow_task = match new_task.map(|task| *task) {
                Some(AssignedTask::Workflow(task)) => {
                    let queries = attached_queries(api, &task.token);
                    answer::workflow_task(&view, &task, Events::New, queries, &api.shard)?
                }
                Some(AssignedTask::Activity(_)) | None => None,
            };
            let mut activity_tasks = Vec::with_capacity(eager_activities.len());
            for task in &eager_activities {
                if let AssignedTask::Activity(task) = task {
                    activity_tasks.extend(answer::activity_task(&view, task, false)?);
                }
            }
            Ok(wire::RespondWorkflowTaskCompletedResponse {
                workflow_task,
                activity_tasks,
                reset_history_event_id,
            })
        }
        other => Err(Api::unexpected_reply(&other)),
    }
}

pub(crate) async fn respond_workflow_task_failed(
    api: &Api,
    request: Request<wire::RespondWorkflowTaskFailedRequest>,
) -> Result<wire::RespondWorkflowTaskFailedResponse, Status> {
    let mut request = request.into_inner();
    let token = workflow_token(api, &mut request.task_token, &request.namespace).await?;
    let limits = api.limits_of(token.run.namespace)?;
    validate::id_length(&request.identity, "Identity", &limits)?;
    if validate::is_blob_over(request.failure.as_ref(), &limits) {
        return Err(super::status::invalid("Blob data size exceeds limit."));
    }
    api.propose_without_reply(
        Class::Drains,
        Mutation::RespondWorkflowTaskFailed {
            token,
            request: request.into(),
        },
    )
    .await?;
    Ok(wire::RespondWorkflowTaskFailedResponse {})
}

/// Returns the workflow task behind a token. Removes the token from the request.
async fn workflow_token(
    api: &Api,
    token: &mut bytes::Bytes,
    namespace: &str,
) -> Result<TaskToken, Status> {
    let fence = api.namespace_fence(namespace).await?;
    match token::read_own_or_imported_task(&std::mem::take(token), &api.shard.view(), fence.0)? {
        AnyTask::Task(
            token @ TaskToken {
                kind: TaskKind::Workflow,
                ..
            },
        ) => {
            fence.check(token.run.namespace)?;
            Ok(token)
        }
        AnyTask::Task(TaskToken {
            kind: TaskKind::Activity | TaskKind::Nexus,
            ..
        })
        | AnyTask::Direct(_) => Err(not_found(TASK_NOT_FOUND)),
    }
}

pub(crate) async fn reset_sticky_task_queue(
    api: &Api,
    request: Request<wire::ResetStickyTaskQueueRequest>,
) -> Result<wire::ResetStickyTaskQueueResponse, Status> {
    let request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    let target = validate::execution(&request.namespace, request.execution.as_ref())?;
    api.propose_without_reply(Class::Drains, Mutation::ResetStickyTaskQueue(target))
        .await?;
    Ok(wire::ResetStickyTaskQueueResponse {})
}
