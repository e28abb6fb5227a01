//! Describes the limits of running workflows and activities.

use super::status::{convert_fault, convert_refusal};
use super::{Api, RequiredState};
use crate::shard::{View, limits};
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::places::read::{AHEAD_MAX, wait_of};
use steadfast_engine::read;
use steadfast_proto::internal::admin::v1 as wire;
use tonic::{Request, Status};

pub(super) async fn describe_limits(
    api: &Api,
    request: Request<wire::DescribeLimitsRequest>,
) -> Result<wire::DescribeLimitsResponse, Status> {
    let request = request.into_inner();
    let namespace = api.namespace(&request.namespace, RequiredState::Open);
    let number = namespace.await?.number;
    let view = api.read().await?;
    if request.workflow_id.is_empty() {
        let mut tasks_left = limits::COUNTED_TASKS_MAX;
        return limits::describe(&view, number, &mut tasks_left).map_err(|it| convert_fault(&it));
    }
    Ok(wire::DescribeLimitsResponse {
        waiting_run: waiting_run(&view, number, &request)?,
        ..Default::default()
    })
}

fn waiting_run(
    view: &View,
    number: NamespaceNumber,
    request: &wire::DescribeLimitsRequest,
) -> Result<Option<wire::WaitingRun>, Status> {
    let run = read::resolve(view, number, &request.workflow_id, &request.run_id);
    let run = run.map_err(|fault| convert_fault(&fault))?;
    let run = run.map_err(convert_refusal)?;
    let wait = wait_of(view, &run).map_err(|fault| convert_fault(&fault))?;
    Ok(wait.map(|wait| wire::WaitingRun {
        rule: wait.lane.name,
        key: wait.lane.key,
        running: wait.running,
        running_max: wait.running_max,
        ahead: wait.ahead.min(AHEAD_MAX) as u64,
        has_more_ahead: wait.ahead > AHEAD_MAX,
    }))
}
