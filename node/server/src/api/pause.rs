//! Pauses and unpauses workflows.

use super::status::{convert_fault, convert_refusal, invalid};
use super::{Api, RequiredState, validate};
use crate::shard::Class;
use steadfast_engine::Mutation;
use steadfast_engine::execution::NOT_PAUSED;
use steadfast_engine::mutation::ExecutionTarget;
use steadfast_engine::read::{namespace, resolve};
use steadfast_engine::rules::Rule;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::history::v1::{
    WorkflowExecutionPausedEventAttributes, WorkflowExecutionUnpausedEventAttributes,
};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Request, Status};

pub(crate) async fn pause_workflow_execution(
    api: &Api,
    request: Request<wire::PauseWorkflowExecutionRequest>,
) -> Result<wire::PauseWorkflowExecutionResponse, Status> {
    let request = request.into_inner();
    let name = &request.namespace;
    api.namespace(name, RequiredState::Open).await?;
    if !namespace::allows_pause(&api.shard.view(), name).map_err(|fault| convert_fault(&fault))? {
        return Err(Status::unimplemented(format!(
            "workflow pause is not enabled for namespace: {name}"
        )));
    }
    api.require_rule(Rule::WorkflowPause)?;
    check_lengths(api, &request.reason, &request.request_id, &request.identity)?;
    let target = target(name, request.workflow_id, request.run_id)?;
    let event = WorkflowExecutionPausedEventAttributes {
        identity: request.identity,
        reason: request.reason,
        request_id: request.request_id,
    }
    .into();
    let mutation = Mutation::PauseWorkflowExecution { target, event };
    api.propose_without_reply(Class::Drains, mutation).await?;
    Ok(wire::PauseWorkflowExecutionResponse {})
}

/// Works also where pauses are switched off, so that no workflow stays paused for that reason.
pub(crate) async fn unpause_workflow_execution(
    api: &Api,
    request: Request<wire::UnpauseWorkflowExecutionRequest>,
) -> Result<wire::UnpauseWorkflowExecutionResponse, Status> {
    let request = request.into_inner();
    let name = &request.namespace;
    let number = api.namespace_number(name).await?;
    check_lengths(api, &request.reason, &request.request_id, &request.identity)?;
    let target = target(name, request.workflow_id, request.run_id)?;
    if api.require_rule(Rule::WorkflowPause).is_err() {
        let view = api.read().await?;
        resolve(&view, number, &target.workflow_id, &target.run_id)
            .map_err(|fault| convert_fault(&fault))?
            .map_err(convert_refusal)?;
        return Err(Status::failed_precondition(NOT_PAUSED));
    }
    let event = WorkflowExecutionUnpausedEventAttributes {
        identity: request.identity,
        reason: request.reason,
        request_id: request.request_id,
    }
    .into();
    let mutation = Mutation::UnpauseWorkflowExecution { target, event };
    api.propose_without_reply(Class::Drains, mutation).await?;
    Ok(wire::UnpauseWorkflowExecutionResponse {})
}

fn check_lengths(api: &Api, reason: &str, request_id: &str, identity: &str) -> Result<(), Status> {
    let most = api.limits()?.id_length_max;
    let texts = [
        ("reason", reason),
        ("request id", request_id),
        ("identity", identity),
    ];
    match texts.iter().find(|(_, text)| text.len() as u64 > most) {
        Some((name, _)) => Err(invalid(format!("{name} is too long."))),
        None => Ok(()),
    }
}

fn target(namespace: &str, workflow_id: String, run_id: String) -> Result<ExecutionTarget, Status> {
    if workflow_id.is_empty() {
        let text = "Can't load workflow execution.  WorkflowId not set.";
        return Err(invalid(text));
    }
    let named = WorkflowExecution {
        workflow_id,
        run_id,
    };
    validate::execution(namespace, Some(&named))
}
