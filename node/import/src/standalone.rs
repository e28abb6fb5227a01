//! Copies a standalone activity or Nexus operation. Its description is all that it has.

use crate::executions::{Named, Visited};
use crate::hidden::Access;
use crate::pass::{MOVED_ON, Mode, Pass};
use crate::queue;
use crate::server::{Error, Server, found};
use crate::workflow::compare::{has_failed, time};
use prost::Message;
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::internal::admin::v1::{ImportKind, ImportOutcome, ImportProof};
use steadfast_proto::temporal::enums::v1::{
    ActivityExecutionStatus, CallbackState, NexusOperationExecutionStatus, PendingActivityState,
    TaskQueueType,
};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use xxhash_rust::xxh3::xxh3_64;

/// A description without the fields that change by themselves.
#[derive(Debug)]
enum Described {
    Activity(Box<wire::DescribeActivityExecutionResponse>),
    Operation(Box<wire::DescribeNexusOperationExecutionResponse>),
}

impl Described {
    async fn read(server: &Server, run: &Named) -> Result<Option<Self>, Error> {
        let (namespace, id, run_id) = (server.namespace(), run.id.clone(), run.run_id.clone());
        if run.kind == ImportKind::Activity {
            let request = wire::DescribeActivityExecutionRequest {
                namespace,
                activity_id: id,
                run_id,
                include_input: true,
                include_outcome: true,
                include_heartbeat_details: true,
                include_last_failure: true,
                ..Default::default()
            };
            return Ok(found(server.call(request).await)?.map(
                |mut described: wire::DescribeActivityExecutionResponse| {
                    described.long_poll_token.clear();
                    described.info.get_or_insert_default().execution_duration = None;
                    Self::Activity(Box::new(described))
                },
            ));
        }
        let request = wire::DescribeNexusOperationExecutionRequest {
            namespace,
            operation_id: id,
            run_id,
            include_input: true,
            include_outcome: true,
            ..Default::default()
        };
        Ok(found(server.call(request).await)?.map(
            |mut described: wire::DescribeNexusOperationExecutionResponse| {
                described.long_poll_token.clear();
                described.info.get_or_insert_default().execution_duration = None;
                Self::Operation(Box::new(described))
            },
        ))
    }

    fn step(&self) -> (u64, Step) {
        let (bytes, step): (_, fn(_) -> _) = match self {
            Self::Activity(described) => (described.encode_to_vec(), Step::Activity),
            Self::Operation(described) => (described.encode_to_vec(), Step::NexusOperation),
        };
        (xxh3_64(&bytes), step(bytes.into()))
    }

    fn is_final(&self) -> bool {
        match self {
            Self::Activity(described) => {
                let mut states = described
                    .callbacks
                    .iter()
                    .filter_map(|it| Some(it.info.as_ref()?.state()));
                described
                    .info
                    .as_ref()
                    .is_some_and(|info| time(info.close_time).is_some())
                    && states.all(|state| {
                        matches!(state, CallbackState::Succeeded | CallbackState::Failed)
                    })
            }
            Self::Operation(described) => described
                .info
                .as_ref()
                .is_some_and(|info| time(info.close_time).is_some()),
        }
    }

    /// Returns whether a copy has everything that decides the execution's future and its result.
    fn equals(&self, copy: &Self) -> bool {
        match (self, copy) {
            (Self::Activity(own), Self::Activity(other)) => {
                let state = |it: &wire::DescribeActivityExecutionResponse| {
                    let info = it.info.clone().unwrap_or_default();
                    let times =
                        [info.schedule_time, info.close_time, info.last_started_time].map(time);
                    let outcome = it.outcome.clone().and_then(|it| it.value);
                    (
                        info.activity_type,
                        info.task_queue,
                        info.attempt,
                        times,
                        info.heartbeat_details,
                        info.last_failure,
                        outcome,
                        it.callbacks.len(),
                    )
                };
                own.input.clone().unwrap_or_default() == other.input.clone().unwrap_or_default()
                    && state(own) == state(other)
            }
            (Self::Operation(own), Self::Operation(other)) => {
                let state = |it: &wire::DescribeNexusOperationExecutionResponse| {
                    let info = it.info.clone().unwrap_or_default();
                    (
                        info.status,
                        info.endpoint,
                        info.operation,
                        info.request_id,
                        info.operation_token,
                        info.cancellation_info.is_some(),
                    )
                };
                (&own.input, &own.outcome, state(own))
                    == (&other.input, &other.outcome, state(other))
            }
            (Self::Activity(_) | Self::Operation(_), _) => false,
        }
    }

    /// Returns whether more than time-outs and retries has happened since the copy.
    fn has_new_work(&self, earlier: &Self) -> bool {
        match (self, earlier) {
            (Self::Activity(later), Self::Activity(earlier)) => {
                let [later, earlier] =
                    [later, earlier].map(|it| it.info.clone().unwrap_or_default());
                let is_operated = !matches!(
                    later.run_state(),
                    PendingActivityState::Scheduled | PendingActivityState::Unspecified
                );
                later.status != earlier.status
                    && later.status() != ActivityExecutionStatus::TimedOut
                    || is_operated && later.run_state != earlier.run_state
                    || time(later.last_started_time) > time(earlier.last_started_time)
                    || time(later.last_heartbeat_time) > time(earlier.last_heartbeat_time)
                    || has_failed(later.last_failure.as_ref(), earlier.last_failure.as_ref())
            }
            (Self::Operation(later), Self::Operation(earlier)) => {
                let [later, earlier] =
                    [later, earlier].map(|it| it.info.clone().unwrap_or_default());
                later.status != earlier.status
                    && later.status() != NexusOperationExecutionStatus::TimedOut
                    || (later.operation_token, later.cancellation_info.is_some())
                        != (earlier.operation_token, earlier.cancellation_info.is_some())
            }
            (Self::Activity(_) | Self::Operation(_), _) => true,
        }
    }
}

/// Returns whether a Steadfast source finds a closed activity only by its run id.
async fn is_replaced(pass: &Pass<'_>, run: &Named, original: &Described) -> Result<bool, Error> {
    let Described::Activity(described) = original else {
        return Ok(false);
    };
    let closed_at = described.info.as_ref().and_then(|it| time(it.close_time));
    if pass.access != Access::Steadfast || closed_at.is_none() {
        return Ok(false);
    }
    let current = Described::read(pass.source, &run.current()).await?;
    Ok(!matches!(current, Some(Described::Activity(current)) if current.run_id == run.run_id))
}

pub(crate) async fn visit(
    pass: &Pass<'_>,
    run: &Named,
    proof: Option<ImportProof>,
) -> Result<Visited, Error> {
    let Some(original) = Described::read(pass.source, run).await? else {
        return Ok(Visited::Gone);
    };
    match &original {
        Described::Activity(described) => {
            let queue = described.info.as_ref().map_or("", |info| &info.task_queue);
            queue::copy_one(pass, queue, TaskQueueType::Activity).await?;
        }
        Described::Operation(described) => {
            let endpoint = described.info.as_ref().map_or("", |info| &info.endpoint);
            if !original.is_final() && pass.missing_endpoints.borrow().contains(endpoint) {
                return Err(Error::Refused(format!(
                    "it waits for the Nexus endpoint {endpoint}; import the namespace of that endpoint too"
                )));
            }
        }
    }
    let (fingerprint, step) = original.step();
    match pass.mode {
        Mode::Check => return Ok(Visited::Checked),
        Mode::Copy | Mode::Compare
            if proof.is_some_and(|proof| proof.fingerprint == fingerprint) =>
        {
            return Ok(Visited::Unchanged);
        }
        Mode::Copy => {}
        Mode::Compare => {
            let earlier = Described::read(pass.target, run)
                .await?
                .filter(|_| proof.is_some());
            if earlier.is_none_or(|earlier| original.has_new_work(&earlier)) {
                return Err(Error::Refused(MOVED_ON.to_owned()));
            }
        }
    }
    let mut request = run.request(fingerprint, step);
    request.is_replaced = is_replaced(pass, run, &original).await?;
    let outcome = pass.target.import_run(request).await?;
    match Described::read(pass.target, run)
        .await?
        .filter(|_| outcome != ImportOutcome::Outdated)
    {
        Some(copy) if original.equals(&copy) => Ok(Visited::Copied(ImportProof {
            fingerprint,
            history: 0,
            is_final: original.is_final(),
        })),
        Some(_) => Err(Error::Refused(
            "its copy has another description".to_owned(),
        )),
        None => Ok(Visited::Busy),
    }
}
