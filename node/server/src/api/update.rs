//! Updates: starts them, waits for them, and returns their stages.

use super::call::Call;
use super::status::{
    self, convert_fault, convert_refusal, convert_unavailable, invalid, not_found,
    workflow_not_ready,
};
use super::{Api, validate};
use crate::leader::updates::{FULL, WaitOutcome, Waiter};
use crate::packs::{self, Laid};
use crate::shard::{Class, Unavailable};
use std::future::ready;
use steadfast_engine::effect::UpdateEnd;
use steadfast_engine::id::{NamespaceNumber, RunRef};
use steadfast_engine::read::namespace::by_number;
use steadfast_engine::read::resolve;
use steadfast_engine::read::update::{FoundUpdate, UpdateStage, find};
use steadfast_engine::{Mutation, Reply};
use steadfast_proto::temporal::common::v1::link::workflow_event::{Reference, RequestIdReference};
use steadfast_proto::temporal::common::v1::link::{Variant, Workflow, WorkflowEvent};
use steadfast_proto::temporal::common::v1::{Link, WorkflowExecution};
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::enums::v1::UpdateWorkflowExecutionLifecycleStage as Stage;
use steadfast_proto::temporal::update::v1::outcome::Value;
use steadfast_proto::temporal::update::v1::{Outcome, UpdateRef, WaitPolicy};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::time::Instant;
use tonic::{Request, Status};

/// Temporal's text for an update that its run did not accept before the run closed.
pub(super) const ABORTED_BY_CLOSING: &str = "workflow update was aborted by closing workflow";

pub(crate) async fn update_workflow_execution(
    api: &Api,
    request: Request<wire::UpdateWorkflowExecutionRequest>,
) -> Result<wire::UpdateWorkflowExecutionResponse, Status> {
    let caller = super::stack::caller_of(&request);
    let call = Call::of(&request);
    let mut request = request.into_inner();
    let namespace = api.namespace_number(&request.namespace).await?;
    let limits = api.limits_in(&request.namespace)?;
    let target = validate::update(&mut request, &limits, || api.uuid())?;
    validate::update_callbacks(api, caller.as_deref(), &mut request)?;
    let asked = UpdateRequest::of(&request);
    let waiter = register(api, namespace, &target.workflow_id, &asked.update_id)?;
    let mutation = Mutation::UpdateWorkflowExecution(request.into());
    let reply = api.propose(Class::Fills, mutation).await?;
    let waited = wait(api, &call, &waiter, &reply, asked.stage).await?;
    let ended = convert_wait_outcome(waited)?;
    response(&asked, &reply, ended)
}

/// The parts of a caller's request that are needed for the answer.
#[derive(Debug, Clone)]
pub(super) struct UpdateRequest {
    namespace: String,
    pub(super) update_id: String,
    /// The stage that the caller waits for.
    pub(super) stage: i32,
    request_id: String,
}

impl UpdateRequest {
    /// Reads a request that was checked.
    pub(super) fn of(request: &wire::UpdateWorkflowExecutionRequest) -> Self {
        let update = request.request.clone().unwrap_or_default();
        Self {
            namespace: request.namespace.clone(),
            update_id: update.meta.unwrap_or_default().update_id,
            stage: match stage_of(request.wait_policy) {
                0 => Stage::Completed.into(),
                stage => stage,
            },
            request_id: update.request_id,
        }
    }
}

fn stage_of(policy: Option<WaitPolicy>) -> i32 {
    policy.map_or(0, |policy| policy.lifecycle_stage)
}

/// Waits until the update has reached the requested stage, or the server's time limit is over.
pub(super) async fn wait(
    api: &Api,
    call: &Call,
    waiter: &Waiter,
    reply: &Reply,
    stage: i32,
) -> Result<WaitOutcome, Status> {
    let Reply::Updating { run, sequence, .. } = reply else {
        return Err(Api::unexpected_reply(reply));
    };
    wait_for(api, call, waiter, (run, *sequence), stage).await
}

async fn wait_for(
    api: &Api,
    call: &Call,
    waiter: &Waiter,
    (run, sequence): (&RunRef, u64),
    stage: i32,
) -> Result<WaitOutcome, Status> {
    let namespace = by_number(&api.shard.view(), run.namespace).ok().flatten();
    let namespace = namespace.as_ref().map_or("", |namespace| &namespace.name);
    let (report_at, caller_deadline) = call.update_deadlines(api, namespace);
    let deadline = caller_deadline.map_or(report_at, |deadline| deadline.min(report_at));
    let reached = |found: &FoundUpdate| match Stage::try_from(stage) {
        Ok(Stage::Completed) => matches!(found.stage, UpdateStage::Completed(_)),
        Ok(Stage::Accepted) => !matches!(found.stage, UpdateStage::Admitted),
        Ok(Stage::Admitted | Stage::Unspecified) | Err(_) => true,
    };
    let waited = waiter
        .wait_or_fetch(&api.shard, run, sequence, reached, deadline)
        .await?;
    match &waited {
        WaitOutcome::Reached(found)
            if !reached(found)
                && caller_deadline.is_some_and(|deadline| Instant::now() >= deadline) =>
        {
            Err(convert_unavailable(Unavailable::DeadlineExceeded))
        }
        WaitOutcome::Reached(_) | WaitOutcome::Ended(_) | WaitOutcome::Gone => Ok(waited),
    }
}

/// Returns the stage of an update, or the reason why it will never complete.
pub(super) fn convert_wait_outcome(waited: WaitOutcome) -> Result<FoundUpdate, Status> {
    match waited {
        WaitOutcome::Reached(found) => Ok(found),
        WaitOutcome::Ended(UpdateEnd::Rejected(failure)) => {
            let value = Some(Value::Failure(*failure));
            Ok(FoundUpdate {
                stage: UpdateStage::Completed(Box::new(Outcome { value })),
                sequence: 0,
                request_id: String::new(),
                nexus_context: None,
            })
        }
        WaitOutcome::Ended(UpdateEnd::WorkflowCompleted) => Err(not_found(ABORTED_BY_CLOSING)),
        WaitOutcome::Ended(UpdateEnd::WorkflowContinuing) => Err(status::workflow_closing()),
        WaitOutcome::Ended(UpdateEnd::WorkflowTaskFailed) => Err(workflow_not_ready(
            "Unable to perform workflow execution update due to unexpected workflow task failure.",
        )),
        WaitOutcome::Gone => Err(Status::unavailable("workflow update was aborted")),
    }
}

/// Returns the answer to the caller of an update.
pub(super) fn response(
    asked: &UpdateRequest,
    reply: &Reply,
    found: FoundUpdate,
) -> Result<wire::UpdateWorkflowExecutionResponse, Status> {
    let Reply::Updating {
        run,
        run_id,
        nexus_context,
        ..
    } = reply
    else {
        return Err(Api::unexpected_reply(reply));
    };
    let (stage, outcome) = stage_and_outcome(found.stage);
    let link = link(asked, run, run_id, outcome.as_ref());
    Ok(wire::UpdateWorkflowExecutionResponse {
        update_ref: Some(update_ref(run, run_id, &asked.update_id)),
        outcome,
        stage,
        link: Some(link),
        propagated_nexus_serialization_context: nexus_context.as_deref().cloned(),
    })
}

fn stage_and_outcome(stage: UpdateStage) -> (i32, Option<Outcome>) {
    match stage {
        UpdateStage::Admitted => (Stage::Admitted.into(), None),
        UpdateStage::Accepted => (Stage::Accepted.into(), None),
        UpdateStage::Completed(outcome) => (Stage::Completed.into(), Some(*outcome)),
    }
}

fn update_ref(run: &RunRef, run_id: &str, update_id: &str) -> UpdateRef {
    UpdateRef {
        workflow_execution: Some(WorkflowExecution {
            workflow_id: run.id.clone(),
            run_id: run_id.to_owned(),
        }),
        update_id: update_id.to_owned(),
    }
}

/// A failed update links to its workflow, any other one to its accepted event.
fn link(asked: &UpdateRequest, run: &RunRef, run_id: &str, outcome: Option<&Outcome>) -> Link {
    let failed = matches!(
        outcome.and_then(|outcome| outcome.value.as_ref()),
        Some(Value::Failure(_))
    );
    let (namespace, workflow_id) = (asked.namespace.clone(), run.id.clone());
    let run_id = run_id.to_owned();
    let variant = if failed {
        Variant::Workflow(Workflow {
            namespace,
            workflow_id,
            run_id,
            reason: "Update rejected".to_owned(),
        })
    } else {
        Variant::WorkflowEvent(WorkflowEvent {
            namespace,
            workflow_id,
            run_id,
            reference: Some(Reference::RequestIdRef(RequestIdReference {
                request_id: asked.request_id.clone(),
                event_type: EventType::WorkflowExecutionUpdateAccepted.into(),
            })),
        })
    };
    Link {
        variant: Some(variant),
    }
}

/// Registers a caller that waits for an update, unless too many wait.
pub(super) fn register(
    api: &Api,
    namespace: NamespaceNumber,
    workflow_id: &str,
    update_id: &str,
) -> Result<Waiter, Status> {
    let waiter = api
        .shard
        .updates()
        .wait_for(namespace, workflow_id, update_id);
    waiter.ok_or_else(|| convert_unavailable(FULL))
}

pub(crate) async fn poll_workflow_execution_update(
    api: &Api,
    request: Request<wire::PollWorkflowExecutionUpdateRequest>,
) -> Result<wire::PollWorkflowExecutionUpdateResponse, Status> {
    let call = Call::of(&request);
    let request = request.into_inner();
    let namespace = api.namespace_number(&request.namespace).await?;
    let Some(update_ref) = request.update_ref else {
        return Err(invalid("UpdateRef is not set on request."));
    };
    let execution = update_ref.workflow_execution.as_ref();
    let target = validate::execution(&request.namespace, execution)?;
    let update_id = update_ref.update_id;
    validate::id_length(&update_id, "UpdateId", &api.limits()?)?;
    let waiter = register(api, namespace, &target.workflow_id, &update_id)?;
    let view = api.read().await?;
    let to_status = |fault| convert_fault(&fault);
    let run = resolve(&view, namespace, &target.workflow_id, &target.run_id)
        .map_err(to_status)?
        .map_err(convert_refusal)?;
    let look = |laid: &Laid| Ok(find(laid, &*laid.run(&run.run)?, &update_id)?);
    let found = packs::read(&api.shard.core, view, |laid| ready(look(&laid))).await?;
    let Some(found) = found else {
        return Err(not_found(format!("update {update_id:?} not found")));
    };
    let (run, run_id) = (run.run.clone(), run.run_id.clone());
    let stage = stage_of(request.wait_policy);
    let waited = wait_for(api, &call, &waiter, (&run, found.sequence), stage).await?;
    let (stage, outcome) = stage_and_outcome(convert_wait_outcome(waited)?.stage);
    Ok(wire::PollWorkflowExecutionUpdateResponse {
        outcome,
        stage,
        update_ref: Some(self::update_ref(&run, &run_id, &update_id)),
        propagated_nexus_serialization_context: found.nexus_context,
    })
}
