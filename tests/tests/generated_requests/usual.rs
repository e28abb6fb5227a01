//! The values with which a request is valid. They follow from the names of the fields, so most new
//! RPCs need no line here.

use prost_reflect::{FieldDescriptor, Kind};
use std::collections::HashMap;
use std::sync::LazyLock;

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Usual {
    /// The field is set only on the way to an edge value.
    Unset,
    Optional,
    Required,
    Text(&'static str),
    /// A number, an enum's value, or the seconds of a duration or a time.
    Number(i64),
    /// The id of the live objects.
    Live,
    /// An id that no request had before.
    Fresh,
    Namespace,
    RunId,
    TaskToken,
}

/// The keys are `field`, `Message.field` or `Message.*`. A map's entry is `FieldEntry`.
const RULES: &[(Usual, &str)] = &[
    (
        Usual::Unset,
        "EndpointTarget.external ListNexusEndpointsRequest.name \
         next_page_token long_poll_token conflict_token first_execution_run_id namespace_id \
         DescribeNamespaceRequest.id clusters active_cluster_name is_global_namespace \
         history_archival_uri visibility_archival_uri replication_config delete_bad_binary \
         promote_namespace custom_search_attribute_aliases cron_schedule workflow_start_delay \
         start_delay completion_callbacks attach_completion_callbacks versioning_override links \
         time_skipping_config request_eager_execution page_number intermediate_page \
         post_reset_operations restore_original visibility_query target_executions timezone_data \
         exclude_calendar exclude_structured_calendar ScheduleSpec.end_time SchedulePatch.unpause \
         year wait_new_event sticky_attributes Failure.cause external_payloads \
         protocol_message_command_attributes schedule_nexus_operation_command_attributes \
         request_cancel_nexus_operation_command_attributes cancel_activities_operation \
         terminate_activities_operation delete_activities_operation",
    ),
    // The server refuses these features.
    (
        Usual::Unset,
        "session_options time_skipping_state_propagation region_ids \
         cancel_nexus_operations_operation terminate_nexus_operations_operation \
         delete_nexus_operations_operation",
    ),
    (
        Usual::Optional,
        "StartActivityExecutionRequest.request_eager_execution",
    ),
    (Usual::Number(1_000), "concurrent_tasks"),
    (Usual::Text("temporal://system"), "Nexus.url"),
    (
        Usual::Required,
        "EndpointSpec.target DeleteNexusEndpointRequest.version \
         execution workflow_execution executions workflow_type activity_type task_queue request \
         meta Request.input update_ref wait_policy QueryWorkflowRequest.query schedule spec action \
         patch interval activity_options update_mask workflow_execution_options options commands \
         failure body outcome accepted_request rejected_request metadata value fields operations \
         indexed_fields upserted_memo worker_heartbeat start_to_close_timeout rate_limit \
         start_to_fire_timeout workflow_execution_retention_period \
         UpsertWorkflowSearchAttributesCommandAttributes.search_attributes \
         AddSearchAttributesRequest.search_attributes",
    ),
    (
        Usual::Fresh,
        "EndpointSpec.name request_id key Message.id StartTimerCommandAttributes.timer_id Meta.update_id \
         ScheduleActivityTaskCommandAttributes.activity_id protocol_instance_id build_id \
         StartChildWorkflowExecutionCommandAttributes.workflow_id fairness_key binary_checksum \
         NewWorkflowExecutionInfo.workflow_id sticky_task_queue unset_fairness_weight_overrides",
    ),
    (
        Usual::Unset,
        "RespondNexusTaskFailedRequest.failure Failure.details \
         PollNexusTaskQueueRequest.worker_version_capabilities",
    ),
    (
        Usual::Required,
        "RespondNexusTaskFailedRequest.error RespondNexusTaskCompletedRequest.response",
    ),
    (
        Usual::Unset,
        "DescribeWorkerDeploymentVersionRequest.version DeleteWorkerDeploymentVersionRequest.version \
         SetWorkerDeploymentCurrentVersionRequest.version SetWorkerDeploymentRampingVersionRequest.version \
         UpdateWorkerDeploymentVersionMetadataRequest.version CreateWorkerDeploymentVersionRequest.compute_config",
    ),
    (
        Usual::Required,
        "deployment_version upsert_entries scaling_group provider",
    ),
    (
        Usual::Live,
        "WorkerDeploymentVersion.build_id SetWorkerDeploymentCurrentVersionRequest.build_id \
         SetWorkerDeploymentRampingVersionRequest.build_id ComputeConfigScalingGroupsEntry.key",
    ),
    (Usual::Unset, "ComputeConfigScalingGroupUpdate.update_mask"),
    (Usual::Namespace, "namespace"),
    (Usual::RunId, "run_id"),
    (Usual::TaskToken, "task_token"),
    (
        Usual::Number(1),
        "UpdateNexusEndpointRequest.version \
         return_new_workflow_task force_create_new_workflow_task match_all completed_type \
         result_type Range.* phase jitter initial_interval next_retry_delay Execution.type",
    ),
    (
        Usual::Number(2),
        "lifecycle_stage task_queue_type SearchAttributesEntry.value StatusFilter.status",
    ),
    // The events of a scene's first workflow task and first activity.
    (
        Usual::Number(4),
        "workflow_task_finish_event_id workflow_task_id",
    ),
    (Usual::Number(5), "scheduled_event_id"),
    // No worker handles a standalone operation, so a poll for its end waits this long.
    (
        Usual::Number(8),
        "StartNexusOperationExecutionRequest.schedule_to_close_timeout",
    ),
    (Usual::Number(TIME + DURATION), "end_time latest_time"),
    (Usual::Number(TIME), "start_time"),
    (Usual::Text("encoding"), "MetadataEntry.key"),
    (Usual::Text("json/plain"), "MetadataEntry.value"),
    (Usual::Text("\"text\""), "Payload.data"),
    (
        Usual::Text("Word"),
        "IndexedFieldsEntry.key RemoveSearchAttributesRequest.search_attributes",
    ),
    (Usual::Text(""), "query"),
    (Usual::Text("job"), "job_id"),
    (
        Usual::Unset,
        "StartNexusOperationExecutionRequest.on_conflict_options",
    ),
    (
        Usual::Text("standalone"),
        "StartNexusOperationExecutionRequest.endpoint",
    ),
    (Usual::Text("priority"), "paths"),
    (Usual::Text("0 12 * * *"), "cron_string"),
    (Usual::Text("Europe/Berlin"), "timezone_name"),
    (Usual::Text("1"), "CalendarSpec.*"),
];

/// The usual duration in seconds: no time-out ends during the test.
pub(crate) const DURATION: i64 = 2 * 86_400;
/// The usual time in seconds, which is in the past.
pub(crate) const TIME: i64 = 1_700_000_000;

pub(crate) fn of(field: &FieldDescriptor) -> Usual {
    static BY_KEY: LazyLock<HashMap<(&str, &str), Usual>> = LazyLock::new(|| {
        let rules = RULES.iter().flat_map(|(usual, keys)| {
            let keys = keys.split(' ');
            keys.map(|key| (key.split_once('.').unwrap_or(("", key)), *usual))
        });
        rules.collect()
    });
    let (message, name) = (field.parent_message().name(), field.name());
    let keys = [(message, name), ("", name), (message, "*")];
    let rule = keys.iter().find_map(|key| BY_KEY.get(key).copied());
    match (rule, field.kind()) {
        (None | Some(Usual::Required), Kind::String) if is_id(field) => Usual::Live,
        (Some(usual), _) => usual,
        (None, Kind::String) => Usual::Required,
        (None, Kind::Enum(_)) => Usual::Unset,
        (None, _) => Usual::Optional,
    }
}

/// Returns whether a text names something.
pub(crate) fn is_id(field: &FieldDescriptor) -> bool {
    let last_word = field.name().rsplit('_').next().unwrap_or_default();
    ["id", "name", "namespace", "key", "type", "queue", "token"].contains(&last_word)
}
