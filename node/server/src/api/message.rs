//! Queries: receives them, gives them to workers, and returns the results.

use super::answer::{self, Events};
use super::call::Call;
use super::status::{self, convert_fault, convert_refusal, invalid, not_found, workflow_not_ready};
use super::token::{self, AnyTask, DirectToken};
use super::{Api, RequiredState, validate};
use crate::leader::Leader;
use crate::leader::queries::{self, QueryAnswer, QueryError, QueryTask};
use crate::packs;
use std::time::Duration;
use steadfast_engine::Timestamp;
use steadfast_engine::read::{self, StoredRun, describe, resolve};
use steadfast_proto::temporal::common::v1::{Link, link};
use steadfast_proto::temporal::enums::v1::{
    QueryRejectCondition, QueryResultType, ResourceExhaustedCause, ResourceExhaustedScope,
    WorkflowExecutionStatus,
};
use steadfast_proto::temporal::errordetails::v1::ResourceExhaustedFailure;
use steadfast_proto::temporal::query::v1::QueryRejected;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::time::Instant;
use tonic::{Code, Request, Response, Status};

/// From this attempt of the workflow task on, a query fails at once instead of waiting for the task.
const FAILING_ATTEMPT: i32 = 3;

pub(crate) async fn query_workflow(
    api: &Api,
    request: Request<wire::QueryWorkflowRequest>,
) -> Result<wire::QueryWorkflowResponse, Status> {
    let call = Call::of(&request);
    let request = request.into_inner();
    let namespace = api
        .namespace(&request.namespace, RequiredState::Open)
        .await?;
    let target = validate::query(&request, &api.limits_in(&request.namespace)?)?;
    let view = api.read().await?;
    let run = resolve(&view, namespace.number, &target.workflow_id, &target.run_id)
        .map_err(|fault| convert_fault(&fault))?
        .map_err(convert_refusal)?;
    let link = |reason: &str| {
        let workflow = link::Workflow {
            namespace: request.namespace.clone(),
            workflow_id: run.run.id.clone(),
            run_id: run.run_id.clone(),
            reason: reason.to_owned(),
        };
        Some(Link {
            variant: Some(link::Variant::Workflow(workflow)),
        })
    };
    if run.is_paused() || is_rejected(request.query_reject_condition, run.status) {
        return Ok(wire::QueryWorkflowResponse {
            query_rejected: Some(QueryRejected { status: run.status }),
            link: link("Query rejected"),
            ..Default::default()
        });
    }
    run.check_not_waiting().map_err(convert_refusal)?;
    let query = request.query.unwrap_or_default();
    let deadline = call.query_deadline();
    ready(&run, api.shard.known_time(), deadline)?;
    // The caller learns of a failed store, and the worker's poll finds a moved history in memory.
    packs::whole(&api.shard.core, view, run.clone()).await?;
    let outcome = queries::query(&api.shard, &run, query, deadline).await;
    match outcome.map_err(query_error)? {
        QueryAnswer::Answered(query_result) => Ok(wire::QueryWorkflowResponse {
            query_result,
            link: link("Query processed"),
            ..Default::default()
        }),
        QueryAnswer::Failed { message, failure } => Err(status::query_failed(&message, failure)),
    }
}

fn is_rejected(condition: i32, status: i32) -> bool {
    let closed = describe::is_closed(status);
    let cleanly = status == i32::from(WorkflowExecutionStatus::Completed);
    match QueryRejectCondition::try_from(condition) {
        Ok(QueryRejectCondition::NotOpen) => closed,
        Ok(QueryRejectCondition::NotCompletedCleanly) => closed && !cleanly,
        Ok(QueryRejectCondition::Unspecified | QueryRejectCondition::None) | Err(_) => false,
    }
}

/// Returns an error if no worker can answer a query soon.
fn ready(run: &StoredRun, now: Timestamp, deadline: Instant) -> Result<(), Status> {
    let started_once = run.last_completed_started_event_id > 0
        || run
            .workflow_task
            .as_ref()
            .is_some_and(|task| task.started_event_id > 0);
    if run.close.is_some() {
        if started_once {
            return Ok(());
        }
        return Err(workflow_not_ready(queries::CLOSED_EARLY));
    }
    let backoff = Duration::from_nanos(run.times.execution_at.since(now).0.max(0).cast_unsigned());
    let begins_too_late = backoff > deadline.saturating_duration_since(Instant::now());
    match &run.workflow_task {
        None if !started_once && begins_too_late => {
            Err(workflow_not_ready("Workflow task is not scheduled yet."))
        }
        Some(task) if task.attempt >= FAILING_ATTEMPT => Err(workflow_not_ready(
            "Unable to query workflow due to Workflow Task in failed state.",
        )),
        Some(_) | None => Ok(()),
    }
}

fn query_error(error: QueryError) -> Status {
    match error {
        QueryError::NotReady(message) => workflow_not_ready(message),
        QueryError::BufferFull => status::with_detail(
            Code::ResourceExhausted,
            "consistent query buffer is full, this may be caused by too many queries and workflow not able to process \
             query fast enough"
                .to_owned(),
            &ResourceExhaustedFailure {
                cause: ResourceExhaustedCause::BusyWorkflow.into(),
                scope: ResourceExhaustedScope::Namespace.into(),
            },
        ),
        QueryError::NoPoller => {
            Status::failed_precondition("no poller seen for task queue recently, worker may be down")
        }
        QueryError::DeadlineExceeded => Status::deadline_exceeded("query timed out before a worker could process it"),
        QueryError::Unavailable(unavailable) => status::convert_unavailable(unavailable),
    }
}

/// Returns the answer of a poll that got a query without a workflow task.
pub(crate) async fn query_task(
    api: &Api,
    task: QueryTask,
    sticky: bool,
) -> Result<Response<wire::PollWorkflowTaskQueueResponse>, Status> {
    let events = if sticky { Events::New } else { Events::All };
    let token = DirectToken {
        namespace: task.run.namespace,
        id: task.id,
    };
    let view = api.shard.view();
    let Some(run) = read::run(&view, &task.run).map_err(|fault| convert_fault(&fault))? else {
        return Ok(Response::new(Default::default()));
    };
    // An error would pause the worker's polls for all workflows. The query times out instead.
    let Ok((tables, _)) = packs::whole(&api.shard.core, view, run).await else {
        return Ok(Response::new(Default::default()));
    };
    let answer = answer::query_task(&tables, &task.run, events, &token, task.query)?;
    Ok(Response::new(answer.unwrap_or_default()))
}

pub(crate) async fn respond_query_task_completed(
    api: &Api,
    request: Request<wire::RespondQueryTaskCompletedRequest>,
) -> Result<wire::RespondQueryTaskCompletedResponse, Status> {
    let request = request.into_inner();
    let expired = || not_found("query task not found, or already expired");
    let fence = api.namespace_fence(&request.namespace).await?;
    let token = match token::read_task(&request.task_token, &api.shard.view())? {
        AnyTask::Direct(token) => token,
        AnyTask::Task(_) => return Err(expired()),
    };
    fence.check(token.namespace)?;
    let answer = match QueryResultType::try_from(request.completed_type) {
        Ok(QueryResultType::Answered) => {
            if validate::is_blob_over(
                request.query_result.as_ref(),
                &api.limits_of(token.namespace)?,
            ) {
                let message = "Blob data size exceeds limit.".to_owned();
                QueryAnswer::Failed {
                    message,
                    failure: None,
                }
            } else {
                QueryAnswer::Answered(request.query_result)
            }
        }
        Ok(QueryResultType::Failed) => QueryAnswer::Failed {
            message: request.error_message,
            failure: request.failure,
        },
        Ok(QueryResultType::Unspecified) | Err(_) => {
            return Err(invalid("Invalid query completed type."));
        }
    };
    let respond = |leader: &Leader| leader.queries.respond(token.namespace, &token.id, answer);
    match api.shard.as_leader(respond) {
        Some(true) => Ok(wire::RespondQueryTaskCompletedResponse {}),
        Some(false) | None => Err(expired()),
    }
}
