//! Standalone Nexus operations: start, describe, wait for a stage, cancel, terminate, delete.

use super::call::Call;
use super::status::{convert_fault, convert_refusal, convert_unavailable, invalid};
use super::token::{self, ActivityToken};
use super::{Api, validate};
use crate::leader::outgoing::{self, BLOCKED_REASON};
use crate::shard::{Class, View};
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::limits::Scope;
use steadfast_engine::outgoing::CallKind;
use steadfast_engine::read::namespace::setting_in;
use steadfast_engine::read::nexus_execution::{self as read, StoredNexusRun};
use steadfast_engine::rules::Rule;
use steadfast_engine::tables::{NexusOutcome, NexusRun};
use steadfast_engine::{Fault, Mutation, Reply, Tables};
use steadfast_proto::temporal::enums::v1::{
    NexusOperationCancellationState as CancelState, NexusOperationWaitStage as Stage,
    PendingNexusOperationState as State,
};
use steadfast_proto::temporal::nexus::v1::NexusOperationExecutionInfo;
use steadfast_proto::temporal::nexus::v1::PropagatedSerializationContext;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::time::Instant;
use tonic::{Request, Status};

/// Returns whether a namespace has standalone operations switched on.
pub(super) fn is_enabled(tables: &dyn Tables, namespace: &str) -> Result<bool, Status> {
    let (key, queue) = ("nexusoperation.enableStandalone", None);
    let value = setting_in(tables, key, &Scope { namespace, queue });
    Ok(value.map_err(to_status)? == Some(true.into()))
}

/// Returns the namespace of a call, if it has standalone operations.
pub(super) async fn enabled_namespace(api: &Api, name: &str) -> Result<NamespaceNumber, Status> {
    let number = api.namespace_number(name).await?;
    if !is_enabled(&api.shard.view(), name)? {
        let text = "Standalone Nexus operation is disabled";
        return Err(Status::unimplemented(text));
    }
    api.require_rule(Rule::Nexus)?;
    Ok(number)
}

fn to_status(fault: Fault) -> Status {
    convert_fault(&fault)
}

pub(crate) async fn start_nexus_operation_execution(
    api: &Api,
    request: Request<wire::StartNexusOperationExecutionRequest>,
) -> Result<wire::StartNexusOperationExecutionResponse, Status> {
    let mut request = request.into_inner();
    enabled_namespace(api, &request.namespace).await?;
    validate::start_nexus_operation(&request, &api.limits()?)?;
    if request.request_id.is_empty() {
        request.request_id = api.uuid();
    }
    let mutation = Mutation::StartNexusOperationExecution(request.into());
    match api.propose(Class::Fills, mutation).await? {
        Reply::NexusOperationStarted { run_id, started } => {
            Ok(wire::StartNexusOperationExecutionResponse { run_id, started })
        }
        other => Err(Api::unexpected_reply(&other)),
    }
}

/// Waits until the named run satisfies the condition. Returns `None` at the deadline.
async fn wait(
    api: &Api,
    [namespace, id, run_id]: [&String; 3],
    deadline: Instant,
    condition: impl Fn(&View, &NexusRun) -> Result<bool, Fault>,
) -> Result<Option<(View, StoredNexusRun)>, Status> {
    let namespace = enabled_namespace(api, namespace).await?;
    validate::nexus_operation(id, run_id, &api.limits()?)?;
    let found = read::resolve(&api.read().await?, namespace, id, run_id).map_err(to_status)?;
    let run = found.map_err(convert_refusal)?.run.clone();
    let is_reached = |view: &View| match read::find(view, &run)? {
        Some(found) => condition(view, &found),
        None => Ok(true),
    };
    let view = api.shard.wait_for_run(&run, deadline, is_reached).await;
    let view = view.map_err(convert_unavailable)?;
    let found = read::find(&view, &run).map_err(to_status)?;
    let found = found.ok_or_else(|| convert_refusal(read::not_found(id)))?;
    let is_reached = condition(&view, &found).map_err(to_status)?;
    Ok(is_reached.then_some((view, found)))
}

/// With the token of the last answer, waits for a change. At the deadline the answer is empty.
pub(crate) async fn describe_nexus_operation_execution(
    api: &Api,
    request: Request<wire::DescribeNexusOperationExecutionRequest>,
) -> Result<wire::DescribeNexusOperationExecutionResponse, Status> {
    use wire::describe_nexus_operation_execution_response::Outcome;
    let deadline = Call::of(&request).activity_poll_deadline(api, &request.get_ref().namespace);
    let request = request.into_inner();
    enabled_namespace(api, &request.namespace).await?;
    if !request.long_poll_token.is_empty() && request.run_id.is_empty() {
        let text = "run_id is required when long_poll_token is provided";
        return Err(invalid(text));
    }
    let seen = token::read_activity(&request.long_poll_token)?;
    let changes = |run: &NexusRun| (run.state_transitions, 0);
    let names = [&request.namespace, &request.operation_id, &request.run_id];
    let changed = wait(api, names, deadline, |_, run| {
        Ok(seen.is_none_or(|seen| !seen.is_of(&run.run) || seen.changes != changes(run)))
    });
    let Some((view, run)) = changed.await? else {
        return Ok(wire::DescribeNexusOperationExecutionResponse::default());
    };
    seen.map_or(Ok(()), |seen| seen.check_run(&run.run))?;
    let operation = read::operation(&view, &run).map_err(to_status)?;
    let mut info = read::execution_info(&run, &operation, api.shard.known_time());
    show_blocked(api, run.run.namespace, &mut info);
    let input = match request.include_input {
        true => read::input(&view, &run.run).map_err(to_status)?,
        false => None,
    };
    let outcome = run.outcome.clone().filter(|_| request.include_outcome);
    Ok(wire::DescribeNexusOperationExecutionResponse {
        run_id: run.run_id.clone(),
        info: Some(info),
        input,
        long_poll_token: token::activity(&ActivityToken::new(api, &run.run, changes(&run))),
        completion_callbacks: Vec::new(),
        outcome: outcome.map(|outcome| match outcome {
            NexusOutcome::Result(result) => Outcome::Result(result.0),
            NexusOutcome::Failure(failure) => Outcome::Failure(failure.0),
        }),
    })
}

/// Shows a scheduled call as blocked if its circuit breaker is open.
fn show_blocked(api: &Api, caller: NamespaceNumber, info: &mut NexusOperationExecutionInfo) {
    let (endpoint, is_open) = (info.endpoint.clone(), info.close_time.is_none());
    let is_blocked = |kind| is_open && outgoing::is_blocked(&api.shard, caller, kind, &endpoint);
    if info.state() == State::Scheduled && is_blocked(CallKind::StartOperation) {
        info.set_state(State::Blocked);
        BLOCKED_REASON.clone_into(&mut info.blocked_reason);
    }
    if let Some(cancel) = &mut info.cancellation_info
        && cancel.state() == CancelState::Scheduled
        && is_blocked(CallKind::CancelOperation)
    {
        cancel.set_state(CancelState::Blocked);
        BLOCKED_REASON.clone_into(&mut cancel.blocked_reason);
    }
}

/// Waits for a stage. Near the caller's deadline the answer is empty, and the caller asks again.
pub(crate) async fn poll_nexus_operation_execution(
    api: &Api,
    request: Request<wire::PollNexusOperationExecutionRequest>,
) -> Result<wire::PollNexusOperationExecutionResponse, Status> {
    use wire::poll_nexus_operation_execution_response::Outcome;
    let deadline = Call::of(&request).activity_poll_deadline(api, &request.get_ref().namespace);
    let request = request.into_inner();
    enabled_namespace(api, &request.namespace).await?;
    let unknown = |_| invalid(format!("unsupported wait_stage: {}", request.wait_stage));
    let stage = Stage::try_from(request.wait_stage).map_err(unknown)?;
    let names = [&request.namespace, &request.operation_id, &request.run_id];
    let reached = wait(api, names, deadline, |view, run| {
        Ok(run.closed_at.is_some()
            || (stage == Stage::Started && read::operation(view, run)?.started_at.is_some()))
    });
    let Some((view, run)) = reached.await? else {
        return Ok(wire::PollNexusOperationExecutionResponse::default());
    };
    Ok(wire::PollNexusOperationExecutionResponse {
        run_id: run.run_id.clone(),
        wait_stage: run
            .closed_at
            .map_or(Stage::Started, |_| Stage::Closed)
            .into(),
        operation_token: read::operation(&view, &run).map_err(to_status)?.token,
        propagated_nexus_serialization_context: Some(PropagatedSerializationContext {
            endpoint: run.operation.endpoint.clone(),
            service: run.operation.service.clone(),
            operation: run.operation.operation.clone(),
        }),
        outcome: run.outcome.clone().map(|outcome| match outcome {
            NexusOutcome::Result(result) => Outcome::Result(result.0),
            NexusOutcome::Failure(failure) => Outcome::Failure(failure.0),
        }),
    })
}

pub(crate) async fn request_cancel_nexus_operation_execution(
    api: &Api,
    request: Request<wire::RequestCancelNexusOperationExecutionRequest>,
) -> Result<wire::RequestCancelNexusOperationExecutionResponse, Status> {
    let mut request = request.into_inner();
    enabled_namespace(api, &request.namespace).await?;
    let limits = api.limits()?;
    validate::nexus_operation(&request.operation_id, &request.run_id, &limits)?;
    let texts = [&request.request_id, &request.identity, &request.reason];
    validate::end_nexus_operation(texts, &limits)?;
    if request.request_id.is_empty() {
        request.request_id = api.uuid();
    }
    let mutation = Mutation::RequestCancelNexusOperationExecution(request.into());
    api.propose_without_reply(Class::Drains, mutation).await?;
    Ok(wire::RequestCancelNexusOperationExecutionResponse {})
}

pub(crate) async fn terminate_nexus_operation_execution(
    api: &Api,
    request: Request<wire::TerminateNexusOperationExecutionRequest>,
) -> Result<wire::TerminateNexusOperationExecutionResponse, Status> {
    let mut request = request.into_inner();
    enabled_namespace(api, &request.namespace).await?;
    let limits = api.limits()?;
    validate::nexus_operation(&request.operation_id, &request.run_id, &limits)?;
    let texts = [&request.request_id, &request.identity, &request.reason];
    validate::end_nexus_operation(texts, &limits)?;
    if request.request_id.is_empty() {
        request.request_id = api.uuid();
    }
    let mutation = Mutation::TerminateNexusOperationExecution(request.into());
    api.propose_without_reply(Class::Drains, mutation).await?;
    Ok(wire::TerminateNexusOperationExecutionResponse {})
}

pub(crate) async fn delete_nexus_operation_execution(
    api: &Api,
    request: Request<wire::DeleteNexusOperationExecutionRequest>,
) -> Result<wire::DeleteNexusOperationExecutionResponse, Status> {
    let request = request.into_inner();
    enabled_namespace(api, &request.namespace).await?;
    validate::nexus_operation(&request.operation_id, &request.run_id, &api.limits()?)?;
    let mutation = Mutation::DeleteNexusOperationExecution(request.into());
    api.propose_without_reply(Class::Drains, mutation).await?;
    Ok(wire::DeleteNexusOperationExecutionResponse {})
}
