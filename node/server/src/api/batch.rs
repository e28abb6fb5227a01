//! Batch jobs: start, stop, describe.

use super::status::{convert_fault, convert_refusal, invalid};
use super::{Api, RequiredState, validate, visibility};
use crate::leader::batch::fills_disk;
use crate::shard::Class;
use steadfast_engine::Mutation;
use steadfast_engine::read::batch;
use steadfast_engine::read::target::workflow_not_found;
use steadfast_engine::read::visibility::{Dialect, Statement};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Request, Status};

/// Limit of the reason to stop a job, in bytes.
const REASON_BYTES_MAX: usize = 1_000;

pub(crate) async fn start_batch_operation(
    api: &Api,
    request: Request<wire::StartBatchOperationRequest>,
) -> Result<wire::StartBatchOperationResponse, Status> {
    let request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    validate::start_batch_operation(&request, &api.limits_in(&request.namespace)?)?;
    let dialect = visibility::dialect(api, &request.namespace)?;
    let parse = move |query: &str| parse_query(query, dialect).map(|it| it.needed_rule());
    let readers = api.shard.readers();
    if let Some(rule) = readers.parse(&request.visibility_query, parse).await?? {
        // The job keeps its query, and a later leader with an older program could not read it.
        api.require_rule(rule)?;
    }
    let class = if fills_disk(&request) {
        Class::Fills
    } else {
        Class::Drains
    };
    let mutation = Mutation::StartBatchOperation(request.into());
    api.propose_without_reply(class, mutation).await?;
    Ok(wire::StartBatchOperationResponse {})
}

pub(crate) async fn stop_batch_operation(
    api: &Api,
    request: Request<wire::StopBatchOperationRequest>,
) -> Result<wire::StopBatchOperationResponse, Status> {
    let request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    job_id(&request.job_id)?;
    if request.reason.is_empty() {
        return Err(invalid("Reason is not set on request."));
    }
    if request.reason.len() > REASON_BYTES_MAX {
        return Err(invalid("Reason length exceeds limit."));
    }
    let mutation = Mutation::StopBatchOperation(request.into());
    api.propose_without_reply(Class::Drains, mutation).await?;
    Ok(wire::StopBatchOperationResponse {})
}

pub(crate) async fn describe_batch_operation(
    api: &Api,
    request: Request<wire::DescribeBatchOperationRequest>,
) -> Result<wire::DescribeBatchOperationResponse, Status> {
    let request = request.into_inner();
    let namespace = api
        .namespace(&request.namespace, RequiredState::Open)
        .await?;
    job_id(&request.job_id)?;
    let view = api.read().await?;
    let found = batch::by_id(&view, namespace.number, &request.job_id)
        .map_err(|fault| convert_fault(&fault))?;
    let stored = found.ok_or_else(|| convert_refusal(workflow_not_found(&request.job_id)))?;
    Ok(stored.describe())
}

fn parse_query(query: &str, dialect: Dialect) -> Result<Statement, Status> {
    let statement = Statement::parse_in(query, dialect).map_err(|error| {
        // Here, Temporal's text lacks these words.
        let text = error.0.replacen("malformed SQL query: ", "", 1);
        invalid(format!("invalid visibility query: {text}"))
    })?;
    if statement.has_order() {
        return Err(invalid(
            "invalid visibility query: operation is not supported: 'ORDER BY' clause",
        ));
    }
    Ok(statement)
}

fn job_id(job_id: &str) -> Result<(), Status> {
    if job_id.is_empty() {
        return Err(invalid("JobId is not set on request."));
    }
    Ok(())
}
