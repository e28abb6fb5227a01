//! StartNexusOperationExecution: starts a Nexus operation without a workflow.

use super::handler::{Handler, Source};
use super::id_policy::require_registered;
use crate::execution::namespace_of;
use crate::nexus_execution::Opening;
use crate::read::nexus_execution::resolve;
use crate::reply::{Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{NexusRun, WriteSet};
use steadfast_proto::temporal::enums::v1::{
    NexusOperationExecutionStatus as Status, NexusOperationIdConflictPolicy as Conflict,
    NexusOperationIdReusePolicy as Reuse,
};
use steadfast_proto::temporal::workflowservice::v1::StartNexusOperationExecutionRequest as Request;

pub(super) struct StartNexusOperationExecution<'a>(pub(super) &'a Request);

impl Handler for StartNexusOperationExecution<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        set.require(Rule::Nexus, "A standalone Nexus operation")?;
        let namespace = namespace_of(set, &request.namespace)?;
        require_registered(&namespace)?;
        let opening = Opening::new(set, &namespace, request)?;
        let newest = resolve(&*set, namespace.number, &request.operation_id, "")?;
        let (run_id, started) = match newest {
            Ok(run) if uses_existing(&run, request)? => (run.run_id.clone(), false),
            Ok(_) | Err(_) => (opening.open(set)?, true),
        };
        Ok(Reply::NexusOperationStarted { run_id, started })
    }
}

/// Returns whether the reply names the existing run, instead of a new one.
fn uses_existing(run: &NexusRun, request: &Request) -> Result<bool, Refusal> {
    let start_request_id = &run.operation.request_id;
    let is_open = run.closed_at.is_none();
    if *start_request_id == request.request_id
        || (is_open && request.id_conflict_policy() == Conflict::UseExisting)
    {
        return Ok(true);
    }
    let may_reuse = match request.id_reuse_policy() {
        Reuse::Unspecified | Reuse::AllowDuplicate => true,
        Reuse::AllowDuplicateFailedOnly => run.status != i32::from(Status::Completed),
        Reuse::RejectDuplicate => false,
    };
    if may_reuse && !is_open {
        return Ok(false);
    }
    Err(Refusal::NexusOperationAlreadyStarted {
        start_request_id: start_request_id.clone(),
        run_id: run.run_id.clone(),
    })
}
