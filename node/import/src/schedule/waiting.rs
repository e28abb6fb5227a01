//! Finds the actions that wait behind the running workflow of a schedule. A description only counts them.

use crate::executions::Named;
use crate::hidden::Access;
use crate::pass::Pass;
use crate::server::{Error, found};
use crate::workflow::{Described, history::Reader};
use prost::Message;
use steadfast_engine::Timestamp;
use steadfast_engine::event::Attributes;
use steadfast_proto::internal::admin::v1::{
    ExportRequest, ExportResponse, ImportAction, ImportSchedule,
};
use steadfast_proto::temporal::common::v1::{Payloads, WorkflowExecution};
use steadfast_proto::temporal::schedule::v1::{BackfillRequest, SchedulePatch};

/// Temporal pauses a backfill while this many actions wait.
const BACKFILLED_MAX: i64 = 500;
/// Temporal runs each schedule as a workflow with such an id.
const SCHEDULER: &str = "temporal-sys-scheduler:";

/// The input of Temporal's scheduler is internal, so only the fields that the import needs are declared.
#[derive(Message)]
struct SchedulerInput {
    #[prost(message, optional, tag = "3")]
    initial_patch: Option<SchedulePatch>,
    #[prost(message, optional, tag = "4")]
    state: Option<SchedulerState>,
}

#[derive(Message)]
struct SchedulerState {
    #[prost(message, repeated, tag = "4")]
    buffer: Vec<Start>,
    #[prost(message, repeated, tag = "10")]
    backfills: Vec<BackfillRequest>,
}

#[derive(Message)]
struct Start {
    #[prost(message, optional, tag = "1")]
    nominal: Option<prost_types::Timestamp>,
    #[prost(message, optional, tag = "2")]
    actual: Option<prost_types::Timestamp>,
    #[prost(int32, tag = "3")]
    overlap_policy: i32,
    #[prost(bool, tag = "4")]
    manual: bool,
}

/// Returns a step that has only the actions. `count` is the size of the buffer in the description.
pub(super) async fn read(pass: &Pass<'_>, id: &str, count: i64) -> Result<ImportSchedule, Error> {
    let mut step = ImportSchedule::default();
    if let Some(exported) = export(pass, id).await? {
        (step.actions, step.all_actions_wait) = (exported.actions, true);
    } else if count > 0 {
        if count >= BACKFILLED_MAX {
            let reason = "so many actions wait that a backfill may be under way; wait until they have started";
            pass.report()
                .add_problem("schedule", id, "", reason.to_owned());
        }
        match found(of_scheduler(pass, id).await)?.flatten() {
            Some(actions) => step.actions = actions,
            None => pass.note(format!("The source does not show which actions of the schedule {id} wait. Their number moves, but their workflows can get other ids.")),
        }
    }
    Ok(step)
}

/// Returns `None` unless the source is Steadfast, and has the schedule.
pub(super) async fn export(pass: &Pass<'_>, id: &str) -> Result<Option<ExportResponse>, Error> {
    let request = ExportRequest {
        namespace: pass.source.namespace(),
        schedule_id: id.to_owned(),
        ..Default::default()
    };
    match pass.access {
        Access::Steadfast => found(pass.source.call(request).await),
        Access::TemporalAdmin | Access::Public => Ok(None),
    }
}

async fn of_scheduler(pass: &Pass<'_>, id: &str) -> Result<Option<Vec<ImportAction>>, Error> {
    let workflow_id = [SCHEDULER, id].concat();
    let current = Named::workflow(WorkflowExecution {
        workflow_id,
        run_id: String::new(),
    });
    let Some(described) = Described::read(pass.source, &current).await? else {
        return Ok(None);
    };
    let run = Named::workflow(described.info.execution.clone().unwrap_or_default());
    let (mut events, mut actions) = (Reader::new(pass.source, &run, &described.info), Vec::new());
    while let Some(event) = events.next().await? {
        let at = nanos(event.event_time);
        match event.attributes {
            Some(Attributes::WorkflowExecutionStartedEventAttributes(started)) => {
                let Some(input) = first::<SchedulerInput>(started.input) else {
                    return Ok(None);
                };
                let state = input.state.unwrap_or_default();
                actions.extend(state.buffer.into_iter().map(|start| ImportAction {
                    nominal: nanos(start.nominal),
                    actual: nanos(start.actual),
                    overlap_policy: start.overlap_policy,
                    manual: start.manual,
                    ..Default::default()
                }));
                // The start of such a backfill is the last time that it has taken.
                actions.extend(
                    state
                        .backfills
                        .iter()
                        .map(|it| backfill(it, nanos(it.start_time), at)),
                );
                actions.extend(of_patch(input.initial_patch, at));
            }
            Some(Attributes::WorkflowExecutionSignaledEventAttributes(signal))
                if signal.signal_name == "patch" =>
            {
                actions.extend(of_patch(first(signal.input), at));
            }
            Some(_) | None => {}
        }
    }
    Ok(Some(actions))
}

fn nanos(time: Option<prost_types::Timestamp>) -> i64 {
    time.as_ref()
        .map_or(0, |time| Timestamp::from_proto(time).0)
}

fn first<M: Message + Default>(input: Option<Payloads>) -> Option<M> {
    M::decode(input?.payloads.into_iter().next()?.data).ok()
}

fn backfill(request: &BackfillRequest, after: i64, arrived_at: i64) -> ImportAction {
    ImportAction {
        actual: after,
        until: Some(nanos(request.end_time)),
        overlap_policy: request.overlap_policy,
        manual: true,
        arrived_at,
        nominal: 0,
    }
}

fn of_patch(patch: Option<SchedulePatch>, arrived_at: i64) -> Vec<ImportAction> {
    let patch = patch.unwrap_or_default();
    let trigger = patch.trigger_immediately.map(|trigger| {
        let at = trigger
            .scheduled_time
            .map_or(arrived_at, |at| nanos(Some(at)));
        ImportAction {
            nominal: at,
            actual: at,
            overlap_policy: trigger.overlap_policy,
            manual: true,
            arrived_at,
            until: None,
        }
    });
    let backfills = patch.backfill_request.iter();
    let backfills =
        backfills.map(|it| backfill(it, nanos(it.start_time).saturating_sub(1), arrived_at));
    trigger.into_iter().chain(backfills).collect()
}
