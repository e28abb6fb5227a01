//! Schedules: create, describe, update, patch, delete.

use super::status::{convert_fault, convert_refusal, invalid};
use super::{Api, RequiredState, validate};
use crate::readers::Lane;
use crate::shard::{Class, View};
use steadfast_engine::budget::Budget;
use steadfast_engine::read::schedule::{
    self, ALREADY_COMPLETED, MatchingTimes, NOT_FOUND, StoredSchedule, conflict_token,
    resolve_schedule,
};
use steadfast_engine::rules::Rule;
use steadfast_engine::schedule::backfills_fit;
use steadfast_engine::{Mutation, Reply, Timestamp};
use steadfast_proto::temporal::schedule::v1::{SchedulePatch, ScheduleSpec};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Request, Status};

/// Limits the searches of a backfill's first mutation under rules without a budget: about a second.
const OLDER_BACKFILL_STEPS: u64 = 16_000_000;

pub(crate) async fn create_schedule(
    api: &Api,
    request: Request<wire::CreateScheduleRequest>,
) -> Result<wire::CreateScheduleResponse, Status> {
    let request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    validate::create_schedule(&request, &api.limits_in(&request.namespace)?)?;
    if let Some(patch) = needs_trial(api, request.initial_patch.as_ref()) {
        let spec = request
            .schedule
            .as_ref()
            .and_then(|given| given.spec.clone());
        try_backfills(api, spec.unwrap_or_default(), patch).await?;
    }
    let mutation = Mutation::CreateSchedule(request.into());
    match api.propose(Class::Fills, mutation).await? {
        Reply::ScheduleCreated {
            conflict_token: token,
        } => Ok(wire::CreateScheduleResponse {
            conflict_token: conflict_token(token),
        }),
        other => Err(Api::unexpected_reply(&other)),
    }
}

/// Returns a patch if it has backfills, and the rules in force have no budget for them.
fn needs_trial(api: &Api, patch: Option<&SchedulePatch>) -> Option<SchedulePatch> {
    let patch = patch.filter(|patch| !patch.backfill_request.is_empty())?;
    api.require_rule(Rule::ScheduleBudget)
        .is_err()
        .then(|| patch.clone())
}

/// Refuses backfills whose searches would stall the cluster.
async fn try_backfills(api: &Api, spec: ScheduleSpec, patch: SchedulePatch) -> Result<(), Status> {
    let fits = move || {
        Ok(backfills_fit(
            &spec,
            &patch,
            &Budget::new(OLDER_BACKFILL_STEPS),
        ))
    };
    if api.shard.readers().once(Lane::Long, fits).await? {
        return Ok(());
    }
    Err(Status::failed_precondition(
        "the backfill has too many excluded times for engine version 2; use shorter ranges, or run \
         `steadfast cluster raise-engine-version`",
    ))
}

/// Returns the schedule that a call names, and a view of the newest state.
async fn find(
    api: &Api,
    namespace: &str,
    schedule_id: &str,
    deleted: &str,
) -> Result<(View, StoredSchedule), Status> {
    let namespace = api.namespace(namespace, RequiredState::Open).await?;
    validate::schedule_id(schedule_id)?;
    let view = api.read().await?;
    let stored = resolve_schedule(&view, namespace.number, schedule_id, deleted)
        .map_err(|fault| convert_fault(&fault))?
        .map_err(convert_refusal)?;
    Ok((view, stored))
}

pub(crate) async fn describe_schedule(
    api: &Api,
    request: Request<wire::DescribeScheduleRequest>,
) -> Result<wire::DescribeScheduleResponse, Status> {
    let request = request.into_inner();
    let (namespace, schedule_id) = (&request.namespace, &request.schedule_id);
    let (view, stored) = find(api, namespace, schedule_id, NOT_FOUND).await?;
    let now = api.shard.known_time();
    let read = move || schedule::describe(&view, &stored, now);
    Ok(api.shard.readers().once(Lane::Short, read).await?)
}

pub(crate) async fn update_schedule(
    api: &Api,
    request: Request<wire::UpdateScheduleRequest>,
) -> Result<wire::UpdateScheduleResponse, Status> {
    let request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    validate::update_schedule(&request, &api.limits_in(&request.namespace)?)?;
    let mutation = Mutation::UpdateSchedule(request.into());
    api.propose_without_reply(Class::Fills, mutation).await?;
    Ok(wire::UpdateScheduleResponse {})
}

pub(crate) async fn patch_schedule(
    api: &Api,
    request: Request<wire::PatchScheduleRequest>,
) -> Result<wire::PatchScheduleResponse, Status> {
    let request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    validate::patch_schedule(&request, &api.limits_in(&request.namespace)?)?;
    if let Some(patch) = needs_trial(api, request.patch.as_ref()) {
        let (namespace, schedule_id) = (&request.namespace, &request.schedule_id);
        let (_, stored) = find(api, namespace, schedule_id, ALREADY_COMPLETED).await?;
        try_backfills(api, stored.schedule().spec.0.clone(), patch).await?;
    }
    let mutation = Mutation::PatchSchedule(request.into());
    api.propose_without_reply(Class::Fills, mutation).await?;
    Ok(wire::PatchScheduleResponse {})
}

pub(crate) async fn delete_schedule(
    api: &Api,
    request: Request<wire::DeleteScheduleRequest>,
) -> Result<wire::DeleteScheduleResponse, Status> {
    let request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    validate::schedule_id(&request.schedule_id)?;
    let mutation = Mutation::DeleteSchedule(request.into());
    api.propose_without_reply(Class::Drains, mutation).await?;
    Ok(wire::DeleteScheduleResponse {})
}

pub(crate) async fn list_schedule_matching_times(
    api: &Api,
    request: Request<wire::ListScheduleMatchingTimesRequest>,
) -> Result<wire::ListScheduleMatchingTimesResponse, Status> {
    let request = request.into_inner();
    let (namespace, schedule_id) = (&request.namespace, &request.schedule_id);
    let (view, stored) = find(api, namespace, schedule_id, ALREADY_COMPLETED).await?;
    let (Some(after), Some(until)) = (&request.start_time, &request.end_time) else {
        return Err(invalid("missing start or end time"));
    };
    let (after, until) = (Timestamp::from_proto(after), Timestamp::from_proto(until));
    let readers = api.shard.readers();
    let begin = move || MatchingTimes::new(&view, &stored, after, until);
    let search = readers.once(Lane::Short, begin).await?;
    let read = readers.run(Lane::Short, search, |search, budget| {
        search.advance(budget);
        Ok(search.is_at_end())
    });
    Ok(wire::ListScheduleMatchingTimesResponse {
        start_time: read.await?.into_times(),
    })
}
