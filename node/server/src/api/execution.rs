//! Runs: start, signal, cancel, terminate, delete, describe.

use super::answer::{self, Events};
use super::status::{convert_fault, convert_refusal};
use super::{Api, RequiredState, archive, validate};
use crate::packs::{self, Laid};
use crate::readers::Lane;
use crate::shard::Class;
use std::collections::BTreeMap;
use steadfast_engine::effect::AssignedTask;
use steadfast_engine::read::{StoredRun, describe, namespace, resolve};
use steadfast_engine::{Fault, Mutation, Reply, Tables};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Request, Status};

/// A description with more pending activities, children and callbacks is read on another thread.
const SMALL_DESCRIPTION_MAX: u64 = 32;

pub(crate) async fn start_workflow_execution(
    api: &Api,
    request: Request<wire::StartWorkflowExecutionRequest>,
) -> Result<wire::StartWorkflowExecutionResponse, Status> {
    let caller = super::stack::caller_of(&request);
    let mut request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Registered)
        .await?;
    validate::start(&request, &api.limits_in(&request.namespace)?)?;
    validate::workflow_callbacks(api, caller.as_deref(), &mut request)?;
    if request.request_id.is_empty() {
        request.request_id = api.uuid();
    }
    super::test_service::default_timeout(api, &mut request.workflow_execution_timeout);
    let mutation = Mutation::StartWorkflowExecution(request.into());
    match api.propose(Class::Fills, mutation).await? {
        Reply::Started {
            run_id,
            first_execution_run_id,
            started,
            status,
            eager_task,
            link,
        } => Ok(wire::StartWorkflowExecutionResponse {
            run_id,
            first_execution_run_id,
            started,
            status,
            eager_workflow_task: eager_task
                .map(|task| eager(api, &task))
                .transpose()?
                .flatten(),
            link,
        }),
        other => Err(Api::unexpected_reply(&other)),
    }
}

fn eager(
    api: &Api,
    task: &AssignedTask,
) -> Result<Option<wire::PollWorkflowTaskQueueResponse>, Status> {
    match task {
        AssignedTask::Workflow(task) => answer::workflow_task(
            &api.shard.view(),
            task,
            Events::All,
            BTreeMap::new(),
            &api.shard,
        ),
        AssignedTask::Activity(_) => Ok(None),
    }
}

pub(crate) async fn signal_with_start_workflow_execution(
    api: &Api,
    request: Request<wire::SignalWithStartWorkflowExecutionRequest>,
) -> Result<wire::SignalWithStartWorkflowExecutionResponse, Status> {
    let mut request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Registered)
        .await?;
    validate::signal_with_start(&request, &api.limits_in(&request.namespace)?)?;
    if request.request_id.is_empty() {
        request.request_id = api.uuid();
    }
    super::test_service::default_timeout(api, &mut request.workflow_execution_timeout);
    let mutation = Mutation::SignalWithStartWorkflowExecution(request.into());
    match api.propose(Class::Fills, mutation).await? {
        Reply::Started {
            run_id,
            first_execution_run_id,
            started,
            link,
            ..
        } => Ok(wire::SignalWithStartWorkflowExecutionResponse {
            run_id,
            first_execution_run_id,
            started,
            signal_link: link,
        }),
        other => Err(Api::unexpected_reply(&other)),
    }
}

pub(crate) async fn signal_workflow_execution(
    api: &Api,
    request: Request<wire::SignalWorkflowExecutionRequest>,
) -> Result<wire::SignalWorkflowExecutionResponse, Status> {
    let request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    validate::signal(&request, &api.limits_in(&request.namespace)?)?;
    match api
        .propose(
            Class::Fills,
            Mutation::SignalWorkflowExecution(request.into()),
        )
        .await?
    {
        Reply::Signaled { link } => Ok(wire::SignalWorkflowExecutionResponse { link }),
        other => Err(Api::unexpected_reply(&other)),
    }
}

pub(crate) async fn request_cancel_workflow_execution(
    api: &Api,
    request: Request<wire::RequestCancelWorkflowExecutionRequest>,
) -> Result<wire::RequestCancelWorkflowExecutionResponse, Status> {
    let request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    validate::request_cancel(&request)?;
    api.propose_without_reply(Class::Drains, Mutation::cancel(request))
        .await?;
    Ok(wire::RequestCancelWorkflowExecutionResponse {})
}

/// The identity in the event if the caller gives none.
const TERMINATED_BY: &str = "frontend-service";

pub(crate) async fn terminate_workflow_execution(
    api: &Api,
    request: Request<wire::TerminateWorkflowExecutionRequest>,
) -> Result<wire::TerminateWorkflowExecutionResponse, Status> {
    let mut request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    validate::terminate(&request, &api.limits_in(&request.namespace)?)?;
    if request.identity.is_empty() {
        TERMINATED_BY.clone_into(&mut request.identity);
    }
    api.propose_without_reply(Class::Drains, Mutation::terminate(request))
        .await?;
    Ok(wire::TerminateWorkflowExecutionResponse {})
}

pub(crate) async fn reset_workflow_execution(
    api: &Api,
    request: Request<wire::ResetWorkflowExecutionRequest>,
) -> Result<wire::ResetWorkflowExecutionResponse, Status> {
    let request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    validate::reset(&request, &api.limits_in(&request.namespace)?)?;
    let mutation = Mutation::ResetWorkflowExecution(request.into());
    match api.propose(Class::Fills, mutation).await? {
        Reply::Reset { run_id } => Ok(wire::ResetWorkflowExecutionResponse { run_id }),
        other => Err(Api::unexpected_reply(&other)),
    }
}

pub(crate) async fn delete_workflow_execution(
    api: &Api,
    request: Request<wire::DeleteWorkflowExecutionRequest>,
) -> Result<wire::DeleteWorkflowExecutionResponse, Status> {
    let request = request.into_inner();
    let namespace = api.namespace_number(&request.namespace).await?;
    let target = validate::execution(&request.namespace, request.workflow_execution.as_ref())?;
    let mutation = Mutation::DeleteWorkflowExecution(target.clone());
    let outcome = api.propose(Class::Drains, mutation).await.map(drop);
    archive::delete(api, namespace, &target, outcome).await?;
    Ok(wire::DeleteWorkflowExecutionResponse {})
}

pub(crate) async fn describe_workflow_execution(
    api: &Api,
    request: Request<wire::DescribeWorkflowExecutionRequest>,
) -> Result<wire::DescribeWorkflowExecutionResponse, Status> {
    let request = request.into_inner();
    let namespace = api
        .namespace(&request.namespace, RequiredState::Open)
        .await?;
    let target = validate::execution(&request.namespace, request.execution.as_ref())?;
    let view = api.read().await?;
    let to_status = |fault| convert_fault(&fault);
    let found = resolve(&view, namespace.number, &target.workflow_id, &target.run_id);
    let run = match found.map_err(to_status)?.map_err(convert_refusal) {
        Ok(run) => run,
        Err(refusal) => {
            drop(view);
            let (laid, run) = archive::find(api, namespace.number, &target, refusal).await?;
            let parent_id = parent_namespace_id(&laid, &run).map_err(to_status)?;
            let read = move || describe::workflow_execution(&laid, &run, parent_id);
            return Ok(api.shard.readers().once(Lane::Short, read).await?);
        }
    };
    let parent_namespace_id = parent_namespace_id(&view, &run).map_err(to_status)?;
    let callbacks = run.added.callbacks.map_or(0, |totals| totals.count);
    let is_small =
        run.pending_activities + run.pending_children + callbacks <= SMALL_DESCRIPTION_MAX;
    let describe = |laid: Laid| {
        let (run, parent_id) = (run.run.clone(), parent_namespace_id.clone());
        let read = move || describe::workflow_execution(&laid, &*laid.run(&run)?, parent_id);
        async move {
            match is_small {
                true => Ok(read()?),
                false => api.shard.readers().once(Lane::Long, read).await,
            }
        }
    };
    let mut described = packs::read(&api.shard.core, view, describe).await?;
    crate::leader::outgoing::show_blocked(&api.shard, namespace.number, &mut described);
    Ok(described)
}

/// Returns the empty text without a parent, and after the deletion of its namespace.
fn parent_namespace_id(tables: &dyn Tables, run: &StoredRun) -> Result<String, Fault> {
    let Some(number) = describe::parent_namespace(run) else {
        return Ok(String::new());
    };
    let parent = namespace::by_number(tables, number)?;
    Ok(parent.map(|it| it.id.clone()).unwrap_or_default())
}
