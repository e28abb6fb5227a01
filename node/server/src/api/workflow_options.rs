//! UpdateWorkflowExecutionOptions.

use super::status::invalid;
use super::{Api, RequiredState, validate};
use crate::shard::Class;
use steadfast_engine::id::uuid_bytes;
use steadfast_engine::routing::pin_without_version;
use steadfast_engine::rules::Rule;
use steadfast_engine::{Mutation, Reply};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Request, Status};

pub(crate) async fn update_workflow_execution_options(
    api: &Api,
    request: Request<wire::UpdateWorkflowExecutionOptionsRequest>,
) -> Result<wire::UpdateWorkflowExecutionOptionsResponse, Status> {
    let request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    let named = request.workflow_execution.clone().unwrap_or_default();
    if named.workflow_id.is_empty() {
        return Err(invalid("WorkflowId is not set on request."));
    }
    if !named.run_id.is_empty() && uuid_bytes(&named.run_id).is_none() {
        return Err(invalid("RunId is not valid UUID."));
    }
    let Some(options) = &request.workflow_execution_options else {
        return Err(invalid("WorkflowExecutionOptions is required"));
    };
    if request.update_mask.is_none() {
        return Err(invalid("UpdateMask is required"));
    }
    if options.time_skipping_config.is_some() {
        let text = "The Time-Skipping feature is not enabled for namespace.";
        return Err(Status::unimplemented(text));
    }
    let mut given = options.versioning_override.clone();
    // Only the engine knows the workflow's version.
    let lacks_version = given.as_mut().and_then(pin_without_version).is_some();
    if !lacks_version || api.require_rule(Rule::PinWithoutVersion).is_err() {
        validate::versioning_override(given.as_ref())?;
    }
    let mutation = Mutation::UpdateWorkflowExecutionOptions(request.into());
    match api.propose(Class::Fills, mutation).await? {
        Reply::WorkflowOptions(options) => Ok(wire::UpdateWorkflowExecutionOptionsResponse {
            workflow_execution_options: Some(*options),
            ..Default::default()
        }),
        other => Err(Api::unexpected_reply(&other)),
    }
}
