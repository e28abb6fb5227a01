//! Lets operators pause, unpause and reset activities, and change their options. Each operation has
//! two calls. The older call names activities of a workflow, by id, by type or all at once. The
//! newer one names one activity, of a workflow or standalone.

use super::status::invalid;
use super::{Api, RequiredState, validate};
use crate::shard::Class;
use steadfast_engine::id::uuid_bytes;
use steadfast_engine::mutation::{ActivityOperation, ActivitySelection, SelectedActivities};
use steadfast_engine::rules::Rule;
use steadfast_engine::tables::Limits;
use steadfast_engine::time::Span;
use steadfast_engine::{Mutation, Reply, is_activity_option};
use steadfast_proto::temporal::activity::v1::ActivityOptions;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Request, Status};

/// Calls `select_named`. Each request has the same fields, but an enum of its own.
macro_rules! select_named {
    ($api:ident, $request:ident, $module:ident $(, $all:ident)?) => {{
        use wire::$module::Activity;
        let activities = $request.activity.map(|activity| match activity {
            Activity::Id(id) => SelectedActivities::Id(id),
            Activity::Type(name) => SelectedActivities::Type(name),
            $(Activity::$all(_) => SelectedActivities::All,)?
        });
        select_named($api, &$request.namespace, $request.execution, activities)
    }};
}

/// Calls `select_one` with the fields that all requests of the newer form have.
macro_rules! select_one {
    ($api:ident, $request:ident) => {{
        let (namespace, run_id) = (&$request.namespace, &$request.run_id);
        let (workflow_id, activity_id) = ($request.workflow_id, $request.activity_id);
        select_one($api, namespace, workflow_id, activity_id, run_id)
    }};
}

/// Returns the activities that a request of the older form names.
async fn select_named(
    api: &Api,
    namespace: &str,
    execution: Option<WorkflowExecution>,
    activities: Option<SelectedActivities>,
) -> Result<ActivitySelection, Status> {
    api.namespace(namespace, RequiredState::Open).await?;
    let execution = execution.unwrap_or_default();
    if execution.workflow_id.is_empty() {
        return Err(invalid("WorkflowId is not set on request."));
    }
    if !execution.run_id.is_empty() && uuid_bytes(&execution.run_id).is_none() {
        return Err(invalid("RunId is not valid UUID."));
    }
    let activities = activities.filter(|activities| match activities {
        SelectedActivities::Id(text) | SelectedActivities::Type(text) => !text.is_empty(),
        SelectedActivities::All => true,
    });
    let Some(activities) = activities else {
        let text = "Either Activity.Id or Activity.Type should be set on request.";
        return Err(invalid(text));
    };
    Ok(ActivitySelection::Workflow {
        execution: validate::execution(namespace, Some(&execution))?,
        activities,
    })
}

/// Returns the activity that a request of the newer form names. Only a standalone activity has no
/// workflow id.
async fn select_one(
    api: &Api,
    namespace: &str,
    workflow_id: String,
    activity_id: String,
    run_id: &str,
) -> Result<ActivitySelection, Status> {
    api.namespace(namespace, RequiredState::Open).await?;
    validate::activity_execution(&activity_id, run_id, &api.limits()?)?;
    if workflow_id.is_empty() {
        return Ok(ActivitySelection::Standalone {
            namespace: namespace.to_owned(),
            activity_id,
            run_id: run_id.to_ascii_lowercase(),
        });
    }
    let run_id = run_id.to_owned();
    let execution = WorkflowExecution {
        workflow_id,
        run_id,
    };
    Ok(ActivitySelection::Workflow {
        execution: validate::execution(namespace, Some(&execution))?,
        activities: SelectedActivities::Id(activity_id),
    })
}

async fn operate(
    api: &Api,
    request_id: String,
    selection: ActivitySelection,
    operation: ActivityOperation,
) -> Result<Reply, Status> {
    validate::length(&request_id, "request ID", &api.limits()?)?;
    let mutation = if request_id.is_empty() || api.require_rule(Rule::RepeatedRequests).is_err() {
        Mutation::OperateActivities {
            selection,
            operation,
        }
    } else {
        Mutation::OperateActivitiesOnce {
            request_id,
            selection,
            operation,
        }
    };
    api.propose(Class::Drains, mutation).await
}

/// Checks what a pause stores with each activity.
fn pause(
    api: &Api,
    identity: String,
    reason: String,
    request_id: String,
) -> Result<ActivityOperation, Status> {
    let limits = api.limits()?;
    validate::length(&request_id, "request ID", &limits)?;
    validate::length(&identity, "identity", &limits)?;
    validate::reason(&reason)?;
    Ok(ActivityOperation::Pause {
        identity,
        reason,
        request_id,
    })
}

pub(crate) async fn pause_activity(
    api: &Api,
    request: Request<wire::PauseActivityRequest>,
) -> Result<wire::PauseActivityResponse, Status> {
    let request = request.into_inner();
    let selection = select_named!(api, request, pause_activity_request).await?;
    let operation = pause(
        api,
        request.identity,
        request.reason,
        request.request_id.clone(),
    )?;
    operate(api, request.request_id, selection, operation).await?;
    Ok(wire::PauseActivityResponse {})
}

pub(crate) async fn pause_activity_execution(
    api: &Api,
    request: Request<wire::PauseActivityExecutionRequest>,
) -> Result<wire::PauseActivityExecutionResponse, Status> {
    let request = request.into_inner();
    let selection = select_one!(api, request).await?;
    let request_id = if request.request_id.is_empty() {
        api.uuid()
    } else {
        request.request_id.clone()
    };
    let operation = pause(api, request.identity, request.reason, request_id)?;
    operate(api, request.request_id, selection, operation).await?;
    Ok(wire::PauseActivityExecutionResponse {})
}

pub(crate) async fn unpause_activity(
    api: &Api,
    request: Request<wire::UnpauseActivityRequest>,
) -> Result<wire::UnpauseActivityResponse, Status> {
    let request = request.into_inner();
    let selection = select_named!(api, request, unpause_activity_request, UnpauseAll).await?;
    let operation = ActivityOperation::Unpause {
        reset_attempts: request.reset_attempts,
        reset_heartbeat: request.reset_heartbeat,
        jitter: Span::from_proto(request.jitter.as_ref()),
    };
    operate(api, String::new(), selection, operation).await?;
    Ok(wire::UnpauseActivityResponse {})
}

pub(crate) async fn unpause_activity_execution(
    api: &Api,
    request: Request<wire::UnpauseActivityExecutionRequest>,
) -> Result<wire::UnpauseActivityExecutionResponse, Status> {
    let request = request.into_inner();
    let selection = select_one!(api, request).await?;
    let operation = ActivityOperation::Unpause {
        reset_attempts: false,
        reset_heartbeat: false,
        jitter: Span::from_proto(request.jitter.as_ref()),
    };
    operate(api, request.request_id, selection, operation).await?;
    Ok(wire::UnpauseActivityExecutionResponse {})
}

pub(crate) async fn reset_activity(
    api: &Api,
    request: Request<wire::ResetActivityRequest>,
) -> Result<wire::ResetActivityResponse, Status> {
    let request = request.into_inner();
    let selection = select_named!(api, request, reset_activity_request, MatchAll).await?;
    let operation = ActivityOperation::Reset {
        keep_paused: request.keep_paused,
        reset_heartbeat: request.reset_heartbeat,
        restore_original_options: request.restore_original_options,
        jitter: Span::from_proto(request.jitter.as_ref()),
    };
    operate(api, String::new(), selection, operation).await?;
    Ok(wire::ResetActivityResponse {})
}

pub(crate) async fn reset_activity_execution(
    api: &Api,
    request: Request<wire::ResetActivityExecutionRequest>,
) -> Result<wire::ResetActivityExecutionResponse, Status> {
    let request = request.into_inner();
    let selection = select_one!(api, request).await?;
    let operation = ActivityOperation::Reset {
        keep_paused: request.keep_paused,
        reset_heartbeat: request.reset_heartbeat,
        restore_original_options: request.restore_original_options,
        jitter: Span::from_proto(request.jitter.as_ref()),
    };
    operate(api, request.request_id, selection, operation).await?;
    Ok(wire::ResetActivityExecutionResponse {})
}

pub(crate) async fn update_activity_options(
    api: &Api,
    request: Request<wire::UpdateActivityOptionsRequest>,
) -> Result<wire::UpdateActivityOptionsResponse, Status> {
    let request = request.into_inner();
    let selection = select_named!(api, request, update_activity_options_request, MatchAll).await?;
    let operation = change(
        request.activity_options,
        request.update_mask,
        request.restore_original,
        &api.limits()?,
    )?;
    let activity_options = update_options(api, String::new(), selection, operation).await?;
    Ok(wire::UpdateActivityOptionsResponse { activity_options })
}

pub(crate) async fn update_activity_execution_options(
    api: &Api,
    request: Request<wire::UpdateActivityExecutionOptionsRequest>,
) -> Result<wire::UpdateActivityExecutionOptionsResponse, Status> {
    let request = request.into_inner();
    let selection = select_one!(api, request).await?;
    let mask = request.update_mask.as_ref();
    let mut paths = mask.iter().flat_map(|mask| &mask.paths);
    if let Some(unknown) = paths.find(|path| !is_activity_option(path)) {
        return Err(invalid(format!("unknown path in UpdateMask: {unknown}")));
    }
    let operation = change(
        request.activity_options,
        request.update_mask,
        request.restore_original,
        &api.limits()?,
    )?;
    let activity_options = update_options(api, request.request_id, selection, operation).await?;
    Ok(wire::UpdateActivityExecutionOptionsResponse { activity_options })
}

async fn update_options(
    api: &Api,
    request_id: String,
    selection: ActivitySelection,
    operation: ActivityOperation,
) -> Result<Option<ActivityOptions>, Status> {
    match operate(api, request_id, selection, operation).await? {
        Reply::ActivityOptions(options) => Ok(Some(*options)),
        // No activity was pending.
        Reply::Done => Ok(None),
        other => Err(Api::unexpected_reply(&other)),
    }
}

fn change(
    options: Option<ActivityOptions>,
    mask: Option<prost_types::FieldMask>,
    restore_original: bool,
    limits: &Limits,
) -> Result<ActivityOperation, Status> {
    let paths = mask.as_ref().map(|mask| mask.paths.clone());
    if restore_original {
        if paths.is_some_and(|paths| !paths.is_empty()) {
            let text = "RestoreOriginal cannot be used together with UpdateMask";
            return Err(invalid(text));
        }
        return Ok(ActivityOperation::UpdateOptions {
            options: Box::default(),
            paths: Vec::new(),
            restore_original,
        });
    }
    let Some(options) = options else {
        return Err(invalid("ActivityOptions are not provided"));
    };
    let Some(paths) = paths else {
        return Err(invalid("UpdateMask is not provided"));
    };
    validate::activity_options(&options, limits)?;
    Ok(ActivityOperation::UpdateOptions {
        options: Box::new(options.into()),
        paths,
        restore_original,
    })
}
