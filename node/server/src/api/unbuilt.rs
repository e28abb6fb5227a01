//! Refuses request fields that ask for a feature which is not built. A caller must not believe that
//! such a field took effect. `docs/reference/api.md` lists them.

use std::any::Any;
use std::collections::BTreeMap;
use steadfast_proto::temporal::command::v1::Command;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::compute::v1::{ComputeConfig, ComputeConfigScalingGroupUpdate};
use steadfast_proto::temporal::schedule::v1::SchedulePatch;
use steadfast_proto::temporal::workflow::v1::post_reset_operation::Variant;
use steadfast_proto::temporal::workflow::v1::{PostResetOperation, WorkflowExecutionOptions};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Status;
use wire::execute_multi_operation_request::{Operation as Part, operation::Operation as PartKind};
use wire::start_batch_operation_request::Operation;

/// A feature, and the field that asks for it.
type Feature = (&'static str, &'static str);

const SESSIONS: Feature = ("worker sessions", "session_options");
const SKIPPING: Feature = ("time skipping for one execution", "time_skipping_config");
const SKIPPED_TIME: Feature = (SKIPPING.0, "time_skipping_state_propagation");
const NEXUS_BATCHES: Feature = ("batch jobs for Nexus operations", "operation");
const REGIONS: Feature = ("regions", "region_ids");

/// Defines `asked_feature`. A row has a request's type, a feature, and the test for its field.
macro_rules! table {
    ($($request:ident, $feature:ident, $asks:expr;)*) => {
        fn asked_feature(request: &dyn Any) -> Option<Feature> {
            $(if request.downcast_ref::<wire::$request>().is_some_and($asks) {
                return Some($feature);
            })*
            None
        }
    };
}

table! {
    PollWorkflowTaskQueueRequest, SESSIONS, |it| it.session_options.is_some();
    PollActivityTaskQueueRequest, SESSIONS, |it| it.session_options.is_some();
    RespondWorkflowTaskCompletedRequest, SESSIONS, |it| it.commands.iter().any(needs_session);
    StartWorkflowExecutionRequest, SKIPPED_TIME, has_skipped_time;
    ExecuteMultiOperationRequest, SKIPPED_TIME, |it| it.operations.iter().any(part_has_skipped_time);
    CreateScheduleRequest, SKIPPING, |it| it.initial_patch.iter().any(patch_skips);
    PatchScheduleRequest, SKIPPING, |it| it.patch.iter().any(patch_skips);
    ResetWorkflowExecutionRequest, SKIPPING, |it| it.post_reset_operations.iter().any(reset_skips);
    StartBatchOperationRequest, SKIPPING, |it| it.operation.iter().any(batch_skips);
    StartBatchOperationRequest, NEXUS_BATCHES, |it| it.operation.iter().any(is_for_nexus);
    CreateWorkerDeploymentVersionRequest, REGIONS, |it| it.compute_config.iter().any(has_regions);
    UpdateWorkerDeploymentVersionComputeConfigRequest, REGIONS, |it| sets_regions(&it.compute_config_scaling_groups);
    ValidateWorkerDeploymentVersionComputeConfigRequest, REGIONS, |it| sets_regions(&it.compute_config_scaling_groups);
}

/// Each request passes here before its handler, at every engine version.
pub(super) fn refuse(request: &dyn Any) -> Result<(), Status> {
    match asked_feature(request) {
        Some((feature, field)) => Err(Status::unimplemented(format!(
            "the field `{field}` asks for {feature}, which this server does not have"
        ))),
        None => Ok(()),
    }
}

fn needs_session(command: &Command) -> bool {
    matches!(&command.attributes, Some(Attributes::ScheduleActivityTaskCommandAttributes(activity))
        if activity.session_options.is_some())
}

fn has_skipped_time(start: &wire::StartWorkflowExecutionRequest) -> bool {
    start.time_skipping_state_propagation.is_some()
}

fn part_has_skipped_time(part: &Part) -> bool {
    matches!(&part.operation, Some(PartKind::StartWorkflow(start)) if has_skipped_time(start))
}

fn patch_skips(patch: &SchedulePatch) -> bool {
    patch.time_skipping_config.is_some()
}

fn options_skip(options: Option<&WorkflowExecutionOptions>) -> bool {
    options.is_some_and(|options| options.time_skipping_config.is_some())
}

fn reset_skips(operation: &PostResetOperation) -> bool {
    matches!(&operation.variant, Some(Variant::UpdateWorkflowOptions(update))
        if options_skip(update.workflow_execution_options.as_ref()))
}

fn batch_skips(operation: &Operation) -> bool {
    match operation {
        Operation::UpdateWorkflowOptionsOperation(update) => {
            options_skip(update.workflow_execution_options.as_ref())
        }
        Operation::ResetOperation(reset) => reset.post_reset_operations.iter().any(reset_skips),
        _ => false,
    }
}

fn is_for_nexus(operation: &Operation) -> bool {
    matches!(
        operation,
        Operation::CancelNexusOperationsOperation(_)
            | Operation::TerminateNexusOperationsOperation(_)
            | Operation::DeleteNexusOperationsOperation(_)
    )
}

fn has_regions(config: &ComputeConfig) -> bool {
    let mut groups = config.scaling_groups.values();
    groups.any(|group| !group.region_ids.is_empty())
}

fn sets_regions(updates: &BTreeMap<String, ComputeConfigScalingGroupUpdate>) -> bool {
    let mut groups = updates.values().flat_map(|update| &update.scaling_group);
    groups.any(|group| !group.region_ids.is_empty())
}
