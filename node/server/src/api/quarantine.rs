//! Lists and releases quarantined executions. Page tokens and handles are numbers of runs.

use super::Api;
use super::status::{convert_fault, invalid};
use crate::shard::{Class, View};
use bytes::Bytes;
use steadfast_engine::id::{ExecutionKind, RunRef};
use steadfast_engine::read::{self, activity, namespace};
use steadfast_engine::{Fault, Mutation, quarantine};
use steadfast_proto::internal::admin::v1 as wire;
use tonic::{Request, Status};

/// Limits the executions of a page. Each has less than 10 KiB.
const PAGE_MAX: usize = 200;

pub(super) async fn list_quarantined(
    api: &Api,
    request: Request<wire::ListQuarantinedRequest>,
) -> Result<wire::ListQuarantinedResponse, Status> {
    let page_token = &request.get_ref().page_token;
    let from = if page_token.is_empty() {
        0
    } else {
        decode(page_token)?
    };
    read_page(&api.shard.view(), from).map_err(|fault| convert_fault(&fault))
}

pub(super) async fn release_quarantined(
    api: &Api,
    request: Request<wire::ReleaseQuarantinedRequest>,
) -> Result<wire::ReleaseQuarantinedResponse, Status> {
    let number = decode(&request.get_ref().handle)?;
    let found = quarantine::list(&api.read().await?, number, 1);
    let found = found.map_err(|fault| convert_fault(&fault))?.pop();
    let run = found
        .filter(|run| run.number == number)
        .ok_or_else(|| Status::not_found("the execution is not quarantined"))?;
    super::stack::note(&request, &run.id);
    api.propose_without_reply(Class::Drains, Mutation::ReleaseRun(run))
        .await?;
    Ok(wire::ReleaseQuarantinedResponse {})
}

fn read_page(view: &View, from: u64) -> Result<wire::ListQuarantinedResponse, Fault> {
    let runs = quarantine::list(view, from, PAGE_MAX + 1)?;
    let executions = runs.iter().take(PAGE_MAX).map(|run| describe(view, run));
    Ok(wire::ListQuarantinedResponse {
        executions: executions.collect::<Result<_, _>>()?,
        next_page_token: runs.get(PAGE_MAX).map(encode).unwrap_or_default(),
    })
}

fn describe(view: &View, run: &RunRef) -> Result<wire::QuarantinedExecution, Fault> {
    let (kind, run_id) = match run.kind {
        ExecutionKind::Workflow => (
            "workflow",
            read::run(view, run)?.map(|run| run.run_id.clone()),
        ),
        ExecutionKind::Activity => (
            "activity",
            activity::activity_run(view, run)?.map(|run| run.run_id.clone()),
        ),
        ExecutionKind::NexusOperation => (
            "Nexus operation",
            read::nexus_execution::find(view, run)?.map(|run| run.run_id.clone()),
        ),
        ExecutionKind::Schedule => ("schedule", None),
        ExecutionKind::BatchJob => ("batch job", None),
    };
    let namespace = namespace::by_number(view, run.namespace)?;
    Ok(wire::QuarantinedExecution {
        namespace: namespace
            .map(|found| found.name.clone())
            .unwrap_or_default(),
        kind: kind.to_owned(),
        id: run.id.clone(),
        run_id: run_id.unwrap_or_default(),
        reason: quarantine::reason(view, run)?.unwrap_or_default(),
        handle: encode(run),
    })
}

fn encode(run: &RunRef) -> Bytes {
    Bytes::copy_from_slice(&run.number.to_be_bytes())
}

fn decode(bytes: &[u8]) -> Result<u64, Status> {
    let number = bytes.try_into().map(u64::from_be_bytes);
    number.map_err(|_| invalid("the token does not come from a list of quarantined executions"))
}
