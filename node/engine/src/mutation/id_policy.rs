//! Workflow id policies: what a start does when the workflow id is in use.

use crate::execution::{Execution, HISTORY_SERVICE};
use crate::id::RunRef;
use crate::proto::json_payloads;
use crate::read;
use crate::reply::{Fault, Refusal, Stop};
use crate::rules::Rule;
use crate::tables::{Namespace, Run, WriteSet};
use std::ops::Deref;
use steadfast_planted::{Bug, planted};
use steadfast_proto::temporal::enums::v1::{
    EventType, NamespaceState, WorkflowExecutionStatus, WorkflowIdConflictPolicy as Conflict,
    WorkflowIdReusePolicy as Reuse,
};

/// Both policies, with defaults filled in.
#[derive(Debug, Clone, Copy)]
pub(super) struct Policies {
    pub(super) reuse: Reuse,
    pub(super) conflict: Conflict,
}

impl Policies {
    /// Returns the policies of a start request. Unknown numbers count as the default, as in
    /// Temporal.
    pub(super) fn of(reuse: i32, conflict: i32) -> Result<Self, Refusal> {
        Self::with_default(reuse, conflict, Conflict::Fail)
    }

    /// As [`Self::of`], with another default conflict policy.
    pub(super) fn with_default(
        reuse: i32,
        conflict: i32,
        default: Conflict,
    ) -> Result<Self, Refusal> {
        let reuse = Reuse::try_from(reuse).unwrap_or(Reuse::AllowDuplicate);
        let conflict = Conflict::try_from(conflict).unwrap_or(Conflict::Unspecified);
        let invalid = |text: &str| {
            Err(Refusal::InvalidArgument(format!(
                "Invalid WorkflowIDReusePolicy: {text}"
            )))
        };
        #[expect(deprecated, reason = "clients still send it")]
        let terminate_if_running = reuse == Reuse::TerminateIfRunning;
        if terminate_if_running {
            if conflict != Conflict::Unspecified {
                return invalid(
                    "WORKFLOW_ID_REUSE_POLICY_TERMINATE_IF_RUNNING cannot be used together with a WorkflowIDConflictPolicy",
                );
            }
            return Ok(Self {
                reuse: Reuse::AllowDuplicate,
                conflict: Conflict::TerminateExisting,
            });
        }
        if reuse == Reuse::RejectDuplicate && conflict == Conflict::TerminateExisting {
            return invalid(
                "WORKFLOW_ID_REUSE_POLICY_REJECT_DUPLICATE cannot be used together with WorkflowIdConflictPolicy WORKFLOW_ID_CONFLICT_POLICY_TERMINATE_EXISTING",
            );
        }
        let conflict = if conflict == Conflict::Unspecified {
            default
        } else {
            conflict
        };
        Ok(Self { reuse, conflict })
    }
}

/// The result of the policies for a start.
#[derive(Debug)]
pub(super) enum Decision {
    /// The run was started by the same request; the reply is the same again.
    SameRequest(RunRef),
    /// Use the running workflow.
    UseExisting(RunRef),
    /// Start a new run.
    New {
        /// The run to terminate first, if any.
        terminate: Option<RunRef>,
    },
}

/// Refuses starts in a deprecated namespace.
pub(super) fn require_registered(namespace: &Namespace) -> Result<(), Refusal> {
    if namespace.state == i32::from(NamespaceState::Deprecated) {
        let (name, state) = (namespace.name.clone(), namespace.state);
        return Err(Refusal::NamespaceInvalidState {
            namespace: name,
            state,
        });
    }
    Ok(())
}

/// Returns the newest run of a workflow id.
pub(super) fn find_current_run(
    set: &WriteSet<'_>,
    namespace: &Namespace,
    workflow_id: &str,
) -> Result<Option<impl Deref<Target = Run> + use<>>, Fault> {
    read::target::current_run(set, namespace.number, workflow_id)
}

/// Returns whether an earlier start attached this request id to the run.
pub(super) fn is_attached(set: &WriteSet<'_>, run: &Run, request_id: &str) -> Result<bool, Fault> {
    let event_type = EventType::WorkflowExecutionOptionsUpdated;
    Ok(run.added.has_attached_requests
        && set.follows(Rule::RepeatedRequests)
        && set
            .find_request(&run.run, request_id, event_type)?
            .is_some())
}

pub(super) fn decide(
    existing: Option<&Run>,
    request_id: &str,
    policies: Policies,
) -> Result<Decision, Refusal> {
    let Some(run) = existing else {
        return Ok(Decision::New { terminate: None });
    };
    let repeated = !request_id.is_empty() && run.start_request_id == request_id;
    if repeated && !planted(Bug::StartRequestIdIgnored) {
        return Ok(Decision::SameRequest(run.run.clone()));
    }
    let id = &run.run.id;
    if run.close.is_none() && !planted(Bug::StartIgnoresOpenRun) {
        return match policies.conflict {
            Conflict::Unspecified | Conflict::Fail => Err(already_started(
                run,
                format!(
                    "Workflow execution is already running. WorkflowId: {id}, RunId: {}.",
                    run.run_id
                ),
            )),
            Conflict::UseExisting => Ok(Decision::UseExisting(run.run.clone())),
            Conflict::TerminateExisting => Ok(Decision::New {
                terminate: Some(run.run.clone()),
            }),
        };
    }
    let failed = !matches!(
        WorkflowExecutionStatus::try_from(run.status),
        Ok(WorkflowExecutionStatus::Completed | WorkflowExecutionStatus::ContinuedAsNew)
    );
    match policies.reuse {
        Reuse::AllowDuplicateFailedOnly if !failed => Err(already_started(
            run,
            format!(
                "Workflow execution already finished successfully. WorkflowId: {id}, RunId: {}. Workflow Id reuse policy: allow duplicate workflow Id if last run failed.",
                run.run_id
            ),
        )),
        Reuse::RejectDuplicate => {
            let (request_id, first) = (&run.start_request_id, &run.first_execution_run_id);
            Err(already_finished(id, request_id, &run.run_id, first))
        }
        _ => Ok(Decision::New { terminate: None }),
    }
}

/// Returns the refusal of an id that must not be used again.
pub(super) fn already_finished(
    id: &str,
    start_request_id: &str,
    run_id: &str,
    first_execution_run_id: &str,
) -> Refusal {
    Refusal::WorkflowExecutionAlreadyStarted {
        message: format!(
            "Workflow execution already finished. WorkflowId: {id}, RunId: {run_id}. Workflow Id reuse policy: reject duplicate workflow Id."
        ),
        start_request_id: start_request_id.to_owned(),
        run_id: run_id.to_owned(),
        first_execution_run_id: first_execution_run_id.to_owned(),
    }
}

fn already_started(run: &Run, message: String) -> Refusal {
    Refusal::WorkflowExecutionAlreadyStarted {
        message,
        start_request_id: run.start_request_id.clone(),
        run_id: run.run_id.clone(),
        first_execution_run_id: run.first_execution_run_id.clone(),
    }
}

/// Terminates the running workflow so that a new run takes its place.
pub(super) fn terminate_existing(
    set: &mut WriteSet<'_>,
    run: &RunRef,
    new_run_id: &str,
) -> Result<(), Stop> {
    let Some(mut execution) = Execution::load(set, run)? else {
        return Ok(());
    };
    let details = json_payloads(&format!("terminated by new runID: {new_run_id}"));
    let reason = "TerminateIfRunning WorkflowIdReusePolicy";
    execution.terminate(reason, Some(details), HISTORY_SERVICE, Vec::new())?;
    execution.finish()?;
    Ok(())
}
