//! Checks the start of a batch job, in Temporal's order and with its texts.

use super::{activity_options, blob, id_length, versioning_override};
use crate::api::status::invalid;
use steadfast_engine::read::batch::type_of_executions;
use steadfast_engine::tables::Limits;
use steadfast_proto::temporal::batch::v1 as batch;
use steadfast_proto::temporal::enums::v1::ResetType;
use steadfast_proto::temporal::workflowservice::v1::StartBatchOperationRequest;
use steadfast_proto::temporal::workflowservice::v1::start_batch_operation_request::Operation;
use tonic::Status;

pub(crate) fn start_batch_operation(
    request: &StartBatchOperationRequest,
    limits: &Limits,
) -> Result<(), Status> {
    #[expect(deprecated, reason = "clients still send it")]
    let has_executions = !request.executions.is_empty();
    let selectors = [
        !request.visibility_query.is_empty(),
        has_executions,
        !request.target_executions.is_empty(),
    ];
    let selectors = selectors.into_iter().filter(|is_set| *is_set).count();
    let Some(operation) = request
        .operation
        .as_ref()
        .filter(|_| !request.reason.is_empty() && selectors > 0)
    else {
        return Err(invalid(
            "must provide required parameters: BatchType,Reason,Namespace, AND one of (Query OR \
             Executions OR TargetExecutions)",
        ));
    };
    if request.job_id.is_empty() {
        return Err(invalid("JobId is not set on request."));
    }
    id_length(&request.job_id, "JobId", limits)?;
    if selectors > 1 {
        return Err(invalid(
            "visibility query, executions, and target executions are mutually exclusive",
        ));
    }
    blob(Some(request), limits)?;
    target_types(request)?;
    check_operation(operation, limits)
}

/// Refuses executions that the operation cannot change.
fn target_types(request: &StartBatchOperationRequest) -> Result<(), Status> {
    let wanted = type_of_executions(request.operation.as_ref());
    let mut types = request.target_executions.iter();
    if types.all(|execution| execution.r#type() == wanted) {
        return Ok(());
    }
    let name = wanted.as_str_name();
    Err(invalid(format!(
        "all target executions must have the type {name} for this operation"
    )))
}

fn check_operation(operation: &Operation, limits: &Limits) -> Result<(), Status> {
    match operation {
        Operation::SignalOperation(signal) if signal.signal.is_empty() => {
            Err(invalid("must provide signal name"))
        }
        Operation::SignalOperation(signal) => id_length(&signal.signal, "SignalName", limits),
        Operation::ResetOperation(reset) => check_reset(reset),
        Operation::UpdateWorkflowOptionsOperation(update) => {
            let options = update.workflow_execution_options.as_ref();
            let Some(options) = options.filter(|_| update.update_mask.is_some()) else {
                return Err(invalid("must provide UpdateOptions"));
            };
            // No workflow can be pinned, so the name of its queue does not matter.
            versioning_override(options.versioning_override.as_ref())
        }
        Operation::UnpauseActivitiesOperation(unpause) => {
            use batch::batch_operation_unpause_activities::Activity;
            match &unpause.activity {
                None => Err(invalid("activity filter must be set")),
                Some(Activity::Type(name)) => check_type(name),
                Some(Activity::MatchAll(all)) => check_all(*all),
            }
        }
        Operation::ResetActivitiesOperation(reset) => {
            use batch::batch_operation_reset_activities::Activity;
            match &reset.activity {
                None => Err(invalid("must provide ActivityType or MatchAll")),
                Some(Activity::Type(name)) => check_type(name),
                Some(Activity::MatchAll(all)) => check_all(*all),
            }
        }
        Operation::UpdateActivityOptionsOperation(update) => {
            use batch::batch_operation_update_activity_options::Activity;
            match &update.activity {
                None => return Err(invalid("must provide ActivityType or MatchAll")),
                Some(Activity::Type(name)) => check_type(name)?,
                Some(Activity::MatchAll(all)) => check_all(*all)?,
            }
            check_activity_options(update, limits)
        }
        Operation::TerminationOperation(_)
        | Operation::CancellationOperation(_)
        | Operation::DeletionOperation(_)
        | Operation::CancelActivitiesOperation(_)
        | Operation::TerminateActivitiesOperation(_)
        | Operation::DeleteActivitiesOperation(_) => Ok(()),
        Operation::CancelNexusOperationsOperation(_)
        | Operation::TerminateNexusOperationsOperation(_)
        | Operation::DeleteNexusOperationsOperation(_) => Err(Status::unimplemented(
            "batch jobs for Nexus operations are not implemented",
        )),
    }
}

fn check_reset(reset: &batch::BatchOperationReset) -> Result<(), Status> {
    if let Some(options) = &reset.options {
        return match options.target {
            Some(_) => Ok(()),
            None => Err(invalid("batch reset missing target")),
        };
    }
    #[expect(deprecated, reason = "clients still send it")]
    let reset_type = reset.reset_type;
    match ResetType::try_from(reset_type) {
        Ok(ResetType::FirstWorkflowTask | ResetType::LastWorkflowTask) => Ok(()),
        Ok(ResetType::Unspecified) => Err(invalid("unknown batch reset type Unspecified")),
        Err(_) => Err(invalid(format!("unknown batch reset type {reset_type}"))),
    }
}

fn check_type(name: &str) -> Result<(), Status> {
    check_all(!name.is_empty())
}

/// Checks that an operation selects any activity.
fn check_all(selects: bool) -> Result<(), Status> {
    if selects {
        return Ok(());
    }
    let text = "Either activity type must be set, or match all should be set to true";
    Err(invalid(text))
}

fn check_activity_options(
    update: &batch::BatchOperationUpdateActivityOptions,
    limits: &Limits,
) -> Result<(), Status> {
    if update.restore_original {
        if update.activity_options.is_some() || update.update_mask.is_some() {
            let text = "RestoreOriginal cannot be used together with other options";
            return Err(invalid(text));
        }
        return Ok(());
    }
    let Some(options) = &update.activity_options else {
        return Err(invalid("ActivityOptions are not provided"));
    };
    if update.update_mask.is_none() {
        return Err(invalid("UpdateMask is not provided"));
    }
    activity_options(options, limits)
}
