//! The RPCs of `steadfast import`, and the refusal of other calls while a namespace is imported.

use super::rpc::{Kind, Rpc, Service};
use super::status::{convert_fault, convert_refusal, convert_unavailable, invalid};
use super::{Api, nexus_endpoint, oversize};
use crate::shard::{Class, Unavailable};
use bytes::Bytes;
use prost::{Message, Name};
use steadfast_engine::import::{self, REQUEST_IDS_MAX, RUNS_MAX};
use steadfast_engine::read::{namespace, resolve, schedule};
use steadfast_engine::{Mutation, Reply};
use steadfast_proto::internal::admin::v1::{self as wire, import_request::Step};
use steadfast_proto::temporal::history::v1::History;
use steadfast_proto::temporal::nexus::v1::Endpoint;
use steadfast_proto::temporal::taskqueue::v1::TaskQueueConfig;
use steadfast_proto::temporal::workflowservice::v1 as service;
use tonic::{Request, Status};

pub(super) async fn import(
    api: &Api,
    request: Request<wire::ImportRequest>,
) -> Result<wire::ImportResponse, Status> {
    let request = request.into_inner();
    check(api, request.step.as_ref())?;
    // A full disk must not prevent the end of an import.
    let class = match request.step {
        Some(Step::Abort(_) | Step::Remove(_)) => Class::Drains,
        Some(_) | None => Class::Fills,
    };
    match api.propose(class, Mutation::Import(request.into())).await? {
        Reply::Imported(outcome) => Ok(wire::ImportResponse {
            outcome: outcome.into(),
        }),
        other => Err(Api::unexpected_reply(&other)),
    }
}

/// Gives the messages inside a step the limits of a request, before each replica decodes them.
fn check(api: &Api, step: Option<&Step>) -> Result<(), Status> {
    match step {
        Some(Step::Begin(begin)) => {
            check_size::<service::DescribeNamespaceResponse>(api, &begin.described)
        }
        Some(Step::Part(part)) => check_size::<History>(api, &part.events),
        Some(Step::Workflow(given)) => {
            check_count(given.request_ids.len(), REQUEST_IDS_MAX, "request ids")?;
            check_size::<History>(api, &given.events)?;
            check_size::<History>(api, &given.buffered)?;
            check_size::<service::DescribeWorkflowExecutionResponse>(api, &given.described)
        }
        Some(Step::Activity(given)) => {
            check_size::<service::DescribeActivityExecutionResponse>(api, given)
        }
        Some(Step::NexusOperation(given)) => {
            check_size::<service::DescribeNexusOperationExecutionResponse>(api, given)
        }
        Some(Step::Schedule(given)) => {
            check_size::<service::DescribeScheduleResponse>(api, &given.described)
        }
        Some(Step::Deployment(given)) => {
            check_count(given.versions.len(), RUNS_MAX, "versions")?;
            // Protobuf reads several messages in a row as one.
            check_size::<service::DescribeWorkerDeploymentVersionResponse>(
                api,
                &given.versions.concat().into(),
            )?;
            check_size::<service::DescribeWorkerDeploymentResponse>(api, &given.described)
        }
        Some(Step::Endpoint(given)) => {
            check_size::<Endpoint>(api, given)?;
            let endpoint =
                Endpoint::decode(given.clone()).map_err(|error| invalid(error.to_string()))?;
            nexus_endpoint::refuse(nexus_endpoint::spec_problems(
                api,
                &endpoint.spec.unwrap_or_default(),
            )?)
        }
        Some(Step::Queue(queue)) => check_size::<TaskQueueConfig>(api, &queue.config),
        Some(Step::Confirm(confirm)) => check_count(confirm.runs.len(), RUNS_MAX, "runs"),
        Some(Step::Remove(_) | Step::Release(_) | Step::Abort(_)) | None => Ok(()),
    }
}

fn check_size<M: Name>(api: &Api, message: &Bytes) -> Result<(), Status> {
    oversize::check_message(&M::full_name(), message, &|| api.id_bytes_max())
        .map_err(|why| invalid(why.to_string()))
}

fn check_count(count: usize, limit: usize, what: &str) -> Result<(), Status> {
    match count <= limit {
        true => Ok(()),
        false => Err(invalid(format!(
            "the request exceeds the limit of {limit} {what}"
        ))),
    }
}

pub(super) async fn describe_import(
    api: &Api,
    request: Request<wire::DescribeImportRequest>,
) -> Result<wire::DescribeImportResponse, Status> {
    let request = request.into_inner();
    check_count(request.runs.len(), RUNS_MAX, "runs")?;
    let view = api.read().await?;
    let read = move || import::read::describe(&view, request);
    let described = api
        .shard
        .readers()
        .slice(crate::readers::Lane::Long, read)
        .await?;
    described.map_err(|fault| convert_fault(&fault))
}

pub(super) async fn export(
    api: &Api,
    request: Request<wire::ExportRequest>,
) -> Result<wire::ExportResponse, Status> {
    let request = request.into_inner();
    let number = api.namespace_number(&request.namespace).await?;
    let (view, fault) = (api.read().await?, |fault| convert_fault(&fault));
    if !request.schedule_id.is_empty() {
        let found =
            schedule::resolve_schedule(&view, number, &request.schedule_id, "schedule not found")
                .map_err(fault)?;
        return Ok(import::read::export_schedule(
            found.map_err(convert_refusal)?.progress(),
        ));
    }
    if request.workflow_id.is_empty() {
        return import::read::export_queues(&view, number, &request.page_token).map_err(fault);
    }
    let run = resolve(&view, number, &request.workflow_id, &request.run_id).map_err(fault)?;
    import::read::export_run(&view, &*run.map_err(convert_refusal)?).map_err(fault)
}

/// Refuses a call that needs more than a read, if its namespace is being imported or the cluster is
/// held after a restore. SDKs repeat it.
pub(super) fn check_call(api: &Api, rpc: &Rpc, name: &str) -> Result<(), Status> {
    let only_reads = matches!(rpc.kind, Kind::Read | Kind::Wait | Kind::List);
    if only_reads || rpc.service == Service::Admin || rpc.name == "RegisterNamespace" {
        return Ok(());
    }
    if api.shard.leads_held_cluster() {
        return Err(convert_unavailable(Unavailable::Held));
    }
    match namespace::by_name(&api.shard.view(), name).map_err(|fault| convert_fault(&fault))? {
        Some(found) if found.is_importing() => Err(Status::unavailable(found.importing_text())),
        Some(_) | None => Ok(()),
    }
}
