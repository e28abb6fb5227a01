//! Standalone activities: start, describe, wait for the end, cancel, terminate, delete.

use super::call::Call;
use super::status::{convert_fault, convert_refusal, convert_unavailable, invalid};
use super::token::{self, ActivityToken};
use super::{Api, RequiredState, answer, validate};
use crate::leader::outgoing::show_blocked_callback;
use crate::shard::{Class, View};
use steadfast_engine::callback;
use steadfast_engine::effect::AssignedTask;
use steadfast_engine::id::RunRef;
use steadfast_engine::read::activity::{self, StoredActivityRun};
use steadfast_engine::tables::large_part::{HEADER, HEARTBEAT_DETAILS, INPUT};
use steadfast_engine::{Mutation, Reply};
use steadfast_proto::temporal::common::v1::{Link, link};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::time::Instant;
use tonic::{Request, Status};

pub(crate) async fn start_activity_execution(
    api: &Api,
    request: Request<wire::StartActivityExecutionRequest>,
) -> Result<wire::StartActivityExecutionResponse, Status> {
    let caller = super::stack::caller_of(&request);
    let sdk = request
        .get_ref()
        .request_eager_execution
        .then(|| sdk_of(&request));
    let mut request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Registered)
        .await?;
    validate::start_activity(&request, &api.limits_in(&request.namespace)?)?;
    validate::activity_callbacks(api, caller.as_deref(), &mut request)?;
    if request.request_id.is_empty() {
        request.request_id = api.uuid();
    }
    let (namespace, activity_id) = (request.namespace.clone(), request.activity_id.clone());
    let mutation = Mutation::StartActivityExecution(request.into());
    match api.propose(Class::Fills, mutation).await? {
        Reply::ActivityStarted {
            run_id,
            started,
            eager_task,
        } => {
            let eager_activity_task = match eager_task.as_deref().zip(sdk) {
                Some((AssignedTask::Activity(task), [name, version])) => {
                    api.attempt_sdks.note(&task.token, &name, &version);
                    answer::activity_task(&api.shard.view(), task, false)?
                }
                Some((AssignedTask::Workflow(_), _)) | None => None,
            };
            let started_activity = link::Activity {
                namespace,
                activity_id,
                run_id: run_id.clone(),
            };
            Ok(wire::StartActivityExecutionResponse {
                run_id,
                started,
                link: Some(Link {
                    variant: Some(link::Variant::Activity(started_activity)),
                }),
                eager_activity_task,
            })
        }
        other => Err(Api::unexpected_reply(&other)),
    }
}

/// Returns the name and the version of the caller's SDK.
fn sdk_of<T>(request: &Request<T>) -> [String; 2] {
    ["client-name", "client-version"].map(|header| {
        let value = request
            .metadata()
            .get(header)
            .and_then(|it| it.to_str().ok());
        value.unwrap_or_default().to_owned()
    })
}

/// Returns the run that a call names, and a view of the newest state.
async fn find(
    api: &Api,
    namespace: &str,
    activity_id: &str,
    run_id: &str,
) -> Result<(View, StoredActivityRun), Status> {
    let namespace = api.namespace(namespace, RequiredState::Open).await?;
    validate::activity_execution(activity_id, run_id, &api.limits()?)?;
    let view = api.read().await?;
    let run = activity::resolve_activity(&view, namespace.number, activity_id, run_id)
        .map_err(|fault| convert_fault(&fault))?
        .map_err(convert_refusal)?;
    Ok((view, run))
}

pub(crate) async fn describe_activity_execution(
    api: &Api,
    request: Request<wire::DescribeActivityExecutionRequest>,
) -> Result<wire::DescribeActivityExecutionResponse, Status> {
    let deadline = Call::of(&request).activity_poll_deadline(api, &request.get_ref().namespace);
    let request = request.into_inner();
    if !request.long_poll_token.is_empty() && request.run_id.is_empty() {
        let text = "run id is required when long poll token is provided";
        return Err(invalid(text));
    }
    let seen = token::read_activity(&request.long_poll_token)?;
    let (mut view, run) = find(
        api,
        &request.namespace,
        &request.activity_id,
        &request.run_id,
    )
    .await?;
    if let Some(seen) = seen {
        seen.check_run(&run.run)?;
        drop(view);
        view = wait(api, &run.run, deadline, |view, run| {
            Ok(changes(view, run)? != seen.changes)
        })
        .await?;
    }
    let to_status = |fault| convert_fault(&fault);
    let run = activity::activity_run(&view, &run.run)
        .map_err(to_status)?
        .ok_or_else(|| convert_refusal(activity::activity_not_found(&request.activity_id)))?;
    let token = ActivityToken::new(api, &run.run, changes(&view, &run).map_err(to_status)?);
    if seen.is_some_and(|seen| seen.changes == token.changes) {
        // Nothing has changed: the caller asks again.
        return Ok(wire::DescribeActivityExecutionResponse::default());
    }
    let attempts = activity::attempts(&view, &run).map_err(to_status)?;
    let mut info = activity::execution_info(&run, &attempts);
    (info.sdk_name, info.sdk_version) = api.attempt_sdks.of(&run.run, attempts.claim);
    info.header = HEADER.read(&view, &run.run, &attempts).map_err(to_status)?;
    if request.include_heartbeat_details {
        let details = HEARTBEAT_DETAILS.read(&view, &run.run, &attempts);
        info.heartbeat_details = details.map_err(to_status)?;
    }
    if !request.include_last_failure {
        info.last_failure = None;
    }
    let input = request
        .include_input
        .then(|| INPUT.read(&view, &run.run, &attempts));
    let mut callbacks = match attempts.added.callbacks {
        Some(_) => callback::describe::of_activity(&view, &run.run).map_err(to_status)?,
        None => Vec::new(),
    };
    for info in callbacks.iter_mut().filter_map(|it| it.info.as_mut()) {
        let (state, reason) = (&mut info.state, &mut info.blocked_reason);
        show_blocked_callback(
            &api.shard,
            run.run.namespace,
            info.callback.as_ref(),
            state,
            reason,
        );
    }
    let outcome = request.include_outcome.then(|| activity::outcome(&run));
    Ok(wire::DescribeActivityExecutionResponse {
        run_id: run.run_id.clone(),
        info: Some(info),
        input: input.transpose().map_err(to_status)?.flatten(),
        outcome: outcome.flatten(),
        long_poll_token: token::activity(&token),
        callbacks,
    })
}

/// Returns numbers that differ after each change of an activity.
fn changes(view: &View, run: &StoredActivityRun) -> Result<(i64, i64), steadfast_engine::Fault> {
    let attempts = activity::attempts(view, run)?;
    Ok((run.state_transitions, attempts.added.heartbeat_count))
}

/// Waits for the end of an activity. Near the caller's deadline the answer is empty, and the caller
/// asks again.
pub(crate) async fn poll_activity_execution(
    api: &Api,
    request: Request<wire::PollActivityExecutionRequest>,
) -> Result<wire::PollActivityExecutionResponse, Status> {
    let deadline = Call::of(&request).activity_poll_deadline(api, &request.get_ref().namespace);
    let request = request.into_inner();
    let (namespace, run_id) = (&request.namespace, &request.run_id);
    let (_, run) = find(api, namespace, &request.activity_id, run_id).await?;
    let view = wait(api, &run.run, deadline, |_, run| {
        Ok(run.closed_at.is_some())
    })
    .await?;
    let run = activity::activity_run(&view, &run.run)
        .map_err(|fault| convert_fault(&fault))?
        .ok_or_else(|| convert_refusal(activity::activity_not_found(&request.activity_id)))?;
    let outcome = activity::outcome(&run);
    if outcome.is_none() {
        return Ok(wire::PollActivityExecutionResponse::default());
    }
    let attempts = activity::attempts(&view, &run).map_err(|fault| convert_fault(&fault))?;
    Ok(wire::PollActivityExecutionResponse {
        run_id: run.run_id.clone(),
        outcome,
        propagated_nexus_serialization_context: attempts.added.nexus_context.as_deref().cloned(),
    })
}

/// Waits until an activity satisfies the condition or is deleted, or until the deadline.
async fn wait(
    api: &Api,
    run: &RunRef,
    deadline: Instant,
    condition: impl Fn(&View, &StoredActivityRun) -> Result<bool, steadfast_engine::Fault>,
) -> Result<View, Status> {
    let is_reached = |view: &View| match activity::activity_run(view, run)? {
        Some(found) => condition(view, &found),
        None => Ok(true),
    };
    api.shard
        .wait_for_run(run, deadline, is_reached)
        .await
        .map_err(convert_unavailable)
}

pub(crate) async fn request_cancel_activity_execution(
    api: &Api,
    request: Request<wire::RequestCancelActivityExecutionRequest>,
) -> Result<wire::RequestCancelActivityExecutionResponse, Status> {
    let mut request = request.into_inner();
    check_end_request(
        api,
        [&request.namespace, &request.activity_id, &request.run_id],
        [&request.request_id, &request.identity, &request.reason],
    )
    .await?;
    if request.request_id.is_empty() {
        request.request_id = api.uuid();
    }
    let mutation = Mutation::RequestCancelActivityExecution(request.into());
    api.propose_without_reply(Class::Drains, mutation).await?;
    Ok(wire::RequestCancelActivityExecutionResponse {})
}

pub(crate) async fn terminate_activity_execution(
    api: &Api,
    request: Request<wire::TerminateActivityExecutionRequest>,
) -> Result<wire::TerminateActivityExecutionResponse, Status> {
    let mut request = request.into_inner();
    check_end_request(
        api,
        [&request.namespace, &request.activity_id, &request.run_id],
        [&request.request_id, &request.identity, &request.reason],
    )
    .await?;
    if request.request_id.is_empty() {
        request.request_id = api.uuid();
    }
    let mutation = Mutation::TerminateActivityExecution(request.into());
    api.propose_without_reply(Class::Drains, mutation).await?;
    Ok(wire::TerminateActivityExecutionResponse {})
}

async fn check_end_request(
    api: &Api,
    [namespace, activity_id, run_id]: [&String; 3],
    [request_id, identity, reason]: [&String; 3],
) -> Result<(), Status> {
    api.namespace(namespace, RequiredState::Open).await?;
    let limits = api.limits()?;
    validate::activity_execution(activity_id, run_id, &limits)?;
    validate::length(request_id, "request ID", &limits)?;
    validate::length(identity, "identity", &limits)?;
    validate::reason(reason)?;
    Ok(())
}

pub(crate) async fn delete_activity_execution(
    api: &Api,
    request: Request<wire::DeleteActivityExecutionRequest>,
) -> Result<wire::DeleteActivityExecutionResponse, Status> {
    let request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    validate::activity_execution(&request.activity_id, &request.run_id, &api.limits()?)?;
    let mutation = Mutation::DeleteActivityExecution(request.into());
    api.propose_without_reply(Class::Drains, mutation).await?;
    Ok(wire::DeleteActivityExecutionResponse {})
}
