//! The table of all RPCs. A row has the RPC's [`Kind`], the [`Right`] that a caller needs, the
//! engine rule that must be in force if there is one, and the handler. A handler with `!` answers an
//! RPC that is not implemented.

use super::admin::AdminApi;
use super::deployment::version;
use super::rpc::{Kind, Rpc, Service, answered, rpcs};
use super::unimplemented::{DEPLOYMENTS, VERSION_RULES, VERSION_SETS, denied, namespaced, plain};
use super::{
    Api, activity_execution, activity_operations, activity_task, admin, api_key, archive, batch,
    count, deployment, execution, follow_log, history, hold, limits, message, namespace,
    nexus_endpoint, nexus_execution, nexus_task, operator_service, pause, quarantine, schedule,
    system, task_queue, task_queue_list, test_service, update, update_with_start, visibility,
    worker, worker_list, workflow_options, workflow_task,
};
use super::{import, keep_packs};
use crate::access::Right;
use std::sync::Arc;
use steadfast_engine::rules::Rule;
use steadfast_proto::internal::admin::v1::admin_service_server::AdminService;
use steadfast_proto::temporal::operatorservice::v1 as operator;
use steadfast_proto::temporal::operatorservice::v1::operator_service_server::OperatorService;
use steadfast_proto::temporal::workflowservice::v1 as workflow;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_server::WorkflowService;
use steadfast_proto::test_service as test;
use steadfast_proto::test_service::test_service_server::TestService;
use tonic::{Request, Response, Status};

/// The messages of the AdminService, and its stream.
mod own {
    pub(super) use crate::api::BackupStream;
    pub(super) use crate::api::follow_log::LogStream;
    pub(super) use steadfast_proto::internal::admin::v1::*;
}

/// The handlers of Temporal's services.
#[derive(Debug, Clone)]
pub(crate) struct Handlers(pub(crate) Arc<Api>);

impl std::ops::Deref for Handlers {
    type Target = Api;
    fn deref(&self) -> &Api {
        &self.0
    }
}

rpcs! { WORKFLOW = Workflow, WorkflowService for Handlers in workflow, answered;
    get_system_info(GetSystemInfoRequest) -> GetSystemInfoResponse: Local, Anyone = system::get_system_info;
    get_cluster_info(GetClusterInfoRequest) -> GetClusterInfoResponse: Local, AnyRole = system::get_cluster_info;
    register_namespace(RegisterNamespaceRequest) -> RegisterNamespaceResponse: Write, Admin = namespace::register_namespace;
    describe_namespace(DescribeNamespaceRequest) -> DescribeNamespaceResponse: Read, ReaderOrWorker = namespace::describe_namespace;
    list_namespaces(ListNamespacesRequest) -> ListNamespacesResponse: Read, AnyRole = namespace::list_namespaces;
    deprecate_namespace(DeprecateNamespaceRequest) -> DeprecateNamespaceResponse: Write, Admin = namespace::deprecate_namespace;
    update_namespace(UpdateNamespaceRequest) -> UpdateNamespaceResponse: Write, Admin = namespace::update_namespace;
    start_workflow_execution(StartWorkflowExecutionRequest) -> StartWorkflowExecutionResponse: Write, Writer = execution::start_workflow_execution;
    signal_with_start_workflow_execution(SignalWithStartWorkflowExecutionRequest) -> SignalWithStartWorkflowExecutionResponse: Write, Writer = execution::signal_with_start_workflow_execution;
    signal_workflow_execution(SignalWorkflowExecutionRequest) -> SignalWorkflowExecutionResponse: Write, Writer = execution::signal_workflow_execution;
    request_cancel_workflow_execution(RequestCancelWorkflowExecutionRequest) -> RequestCancelWorkflowExecutionResponse: Write, Writer = execution::request_cancel_workflow_execution;
    reset_workflow_execution(ResetWorkflowExecutionRequest) -> ResetWorkflowExecutionResponse: Write, Writer = execution::reset_workflow_execution;
    terminate_workflow_execution(TerminateWorkflowExecutionRequest) -> TerminateWorkflowExecutionResponse: Write, Writer = execution::terminate_workflow_execution;
    pause_workflow_execution(PauseWorkflowExecutionRequest) -> PauseWorkflowExecutionResponse: Write, Writer = pause::pause_workflow_execution;
    unpause_workflow_execution(UnpauseWorkflowExecutionRequest) -> UnpauseWorkflowExecutionResponse: Write, Writer = pause::unpause_workflow_execution;
    delete_workflow_execution(DeleteWorkflowExecutionRequest) -> DeleteWorkflowExecutionResponse: Write, Writer = execution::delete_workflow_execution;
    describe_workflow_execution(DescribeWorkflowExecutionRequest) -> DescribeWorkflowExecutionResponse: Read, Reader = execution::describe_workflow_execution;
    get_workflow_execution_history(GetWorkflowExecutionHistoryRequest) -> GetWorkflowExecutionHistoryResponse: Wait, ReaderOrWorker = history::get_workflow_execution_history;
    get_workflow_execution_history_reverse(GetWorkflowExecutionHistoryReverseRequest) -> GetWorkflowExecutionHistoryReverseResponse: Read, Reader = history::get_workflow_execution_history_reverse;
    query_workflow(QueryWorkflowRequest) -> QueryWorkflowResponse: Query, Reader = message::query_workflow;
    respond_query_task_completed(RespondQueryTaskCompletedRequest) -> RespondQueryTaskCompletedResponse: Report, Worker = message::respond_query_task_completed;
    update_workflow_execution(UpdateWorkflowExecutionRequest) -> UpdateWorkflowExecutionResponse: Update, Writer = update::update_workflow_execution;
    poll_workflow_execution_update(PollWorkflowExecutionUpdateRequest) -> PollWorkflowExecutionUpdateResponse: Wait, Reader = update::poll_workflow_execution_update;
    execute_multi_operation(ExecuteMultiOperationRequest) -> ExecuteMultiOperationResponse: Update, Writer = update_with_start::execute_multi_operation;
    poll_workflow_task_queue(PollWorkflowTaskQueueRequest) -> PollWorkflowTaskQueueResponse: Poll, Worker = workflow_task::poll_workflow_task_queue;
    respond_workflow_task_completed(RespondWorkflowTaskCompletedRequest) -> RespondWorkflowTaskCompletedResponse: Report, Worker = workflow_task::respond_workflow_task_completed;
    respond_workflow_task_failed(RespondWorkflowTaskFailedRequest) -> RespondWorkflowTaskFailedResponse: Report, Worker = workflow_task::respond_workflow_task_failed;
    reset_sticky_task_queue(ResetStickyTaskQueueRequest) -> ResetStickyTaskQueueResponse: Report, Worker = workflow_task::reset_sticky_task_queue;
    poll_activity_task_queue(PollActivityTaskQueueRequest) -> PollActivityTaskQueueResponse: Poll, Worker = activity_task::poll_activity_task_queue;
    record_activity_task_heartbeat(RecordActivityTaskHeartbeatRequest) -> RecordActivityTaskHeartbeatResponse: Report, Worker = activity_task::record_activity_task_heartbeat;
    record_activity_task_heartbeat_by_id(RecordActivityTaskHeartbeatByIdRequest) -> RecordActivityTaskHeartbeatByIdResponse: Report, Worker = activity_task::record_activity_task_heartbeat_by_id;
    respond_activity_task_completed(RespondActivityTaskCompletedRequest) -> RespondActivityTaskCompletedResponse: Report, Worker = activity_task::respond_activity_task_completed;
    respond_activity_task_completed_by_id(RespondActivityTaskCompletedByIdRequest) -> RespondActivityTaskCompletedByIdResponse: Report, Worker = activity_task::respond_activity_task_completed_by_id;
    respond_activity_task_failed(RespondActivityTaskFailedRequest) -> RespondActivityTaskFailedResponse: Report, Worker = activity_task::respond_activity_task_failed;
    respond_activity_task_failed_by_id(RespondActivityTaskFailedByIdRequest) -> RespondActivityTaskFailedByIdResponse: Report, Worker = activity_task::respond_activity_task_failed_by_id;
    respond_activity_task_canceled(RespondActivityTaskCanceledRequest) -> RespondActivityTaskCanceledResponse: Report, Worker = activity_task::respond_activity_task_canceled;
    respond_activity_task_canceled_by_id(RespondActivityTaskCanceledByIdRequest) -> RespondActivityTaskCanceledByIdResponse: Report, Worker = activity_task::respond_activity_task_canceled_by_id;
    start_activity_execution(StartActivityExecutionRequest) -> StartActivityExecutionResponse: Write, Writer, StandaloneActivities = activity_execution::start_activity_execution;
    describe_activity_execution(DescribeActivityExecutionRequest) -> DescribeActivityExecutionResponse: Wait, Reader = activity_execution::describe_activity_execution;
    poll_activity_execution(PollActivityExecutionRequest) -> PollActivityExecutionResponse: Wait, Reader = activity_execution::poll_activity_execution;
    request_cancel_activity_execution(RequestCancelActivityExecutionRequest) -> RequestCancelActivityExecutionResponse: Write, Writer, StandaloneActivities = activity_execution::request_cancel_activity_execution;
    terminate_activity_execution(TerminateActivityExecutionRequest) -> TerminateActivityExecutionResponse: Write, Writer, StandaloneActivities = activity_execution::terminate_activity_execution;
    delete_activity_execution(DeleteActivityExecutionRequest) -> DeleteActivityExecutionResponse: Write, Writer, StandaloneActivities = activity_execution::delete_activity_execution;
    pause_activity(PauseActivityRequest) -> PauseActivityResponse: Write, Writer, StandaloneActivities = activity_operations::pause_activity;
    pause_activity_execution(PauseActivityExecutionRequest) -> PauseActivityExecutionResponse: Write, Writer, StandaloneActivities = activity_operations::pause_activity_execution;
    unpause_activity(UnpauseActivityRequest) -> UnpauseActivityResponse: Write, Writer, StandaloneActivities = activity_operations::unpause_activity;
    unpause_activity_execution(UnpauseActivityExecutionRequest) -> UnpauseActivityExecutionResponse: Write, Writer, StandaloneActivities = activity_operations::unpause_activity_execution;
    reset_activity(ResetActivityRequest) -> ResetActivityResponse: Write, Writer, StandaloneActivities = activity_operations::reset_activity;
    reset_activity_execution(ResetActivityExecutionRequest) -> ResetActivityExecutionResponse: Write, Writer, StandaloneActivities = activity_operations::reset_activity_execution;
    update_activity_options(UpdateActivityOptionsRequest) -> UpdateActivityOptionsResponse: Write, Writer, StandaloneActivities = activity_operations::update_activity_options;
    update_activity_execution_options(UpdateActivityExecutionOptionsRequest) -> UpdateActivityExecutionOptionsResponse: Write, Writer, StandaloneActivities = activity_operations::update_activity_execution_options;
    create_schedule(CreateScheduleRequest) -> CreateScheduleResponse: Write, Writer, Schedules = schedule::create_schedule;
    describe_schedule(DescribeScheduleRequest) -> DescribeScheduleResponse: Read, Reader = schedule::describe_schedule;
    update_schedule(UpdateScheduleRequest) -> UpdateScheduleResponse: Write, Writer, Schedules = schedule::update_schedule;
    patch_schedule(PatchScheduleRequest) -> PatchScheduleResponse: Write, Writer, Schedules = schedule::patch_schedule;
    list_schedule_matching_times(ListScheduleMatchingTimesRequest) -> ListScheduleMatchingTimesResponse: Read, Reader = schedule::list_schedule_matching_times;
    delete_schedule(DeleteScheduleRequest) -> DeleteScheduleResponse: Write, Writer, Schedules = schedule::delete_schedule;
    start_batch_operation(StartBatchOperationRequest) -> StartBatchOperationResponse: Write, Writer, BatchJobs = batch::start_batch_operation;
    stop_batch_operation(StopBatchOperationRequest) -> StopBatchOperationResponse: Write, Writer, BatchJobs = batch::stop_batch_operation;
    describe_batch_operation(DescribeBatchOperationRequest) -> DescribeBatchOperationResponse: Read, Reader = batch::describe_batch_operation;
    update_workflow_execution_options(UpdateWorkflowExecutionOptionsRequest) -> UpdateWorkflowExecutionOptionsResponse: Write, Writer, WorkflowOptions = workflow_options::update_workflow_execution_options;
    describe_task_queue(DescribeTaskQueueRequest) -> DescribeTaskQueueResponse: Read, Reader = task_queue::describe_task_queue;
    update_task_queue_config(UpdateTaskQueueConfigRequest) -> UpdateTaskQueueConfigResponse: Write, Writer, TaskQueueConfig = task_queue::update_task_queue_config;
    list_task_queue_partitions(ListTaskQueuePartitionsRequest) -> ListTaskQueuePartitionsResponse: Read, Reader = task_queue::list_task_queue_partitions;
    shutdown_worker(ShutdownWorkerRequest) -> ShutdownWorkerResponse: Shutdown, Worker = worker::shutdown_worker;
    record_worker_heartbeat(RecordWorkerHeartbeatRequest) -> RecordWorkerHeartbeatResponse: Report, Worker = worker_list::record_worker_heartbeat;
    describe_worker(DescribeWorkerRequest) -> DescribeWorkerResponse: Read, Reader = worker_list::describe_worker;
    list_workers(ListWorkersRequest) -> ListWorkersResponse: List, Reader = worker_list::list_workers;
    count_workers(CountWorkersRequest) -> CountWorkersResponse: List, Reader = worker_list::count_workers;
    count_workflow_executions(CountWorkflowExecutionsRequest) -> CountWorkflowExecutionsResponse: List, Reader = count::count_workflow_executions;
    count_activity_executions(CountActivityExecutionsRequest) -> CountActivityExecutionsResponse: List, Reader = count::count_activity_executions;
    count_schedules(CountSchedulesRequest) -> CountSchedulesResponse: List, Reader = count::count_schedules;
    list_workflow_executions(ListWorkflowExecutionsRequest) -> ListWorkflowExecutionsResponse: List, Reader = visibility::list_workflow_executions;
    scan_workflow_executions(ScanWorkflowExecutionsRequest) -> ScanWorkflowExecutionsResponse: List, Reader = visibility::scan_workflow_executions;
    list_open_workflow_executions(ListOpenWorkflowExecutionsRequest) -> ListOpenWorkflowExecutionsResponse: List, Reader = visibility::list_open_workflow_executions;
    list_closed_workflow_executions(ListClosedWorkflowExecutionsRequest) -> ListClosedWorkflowExecutionsResponse: List, Reader = visibility::list_closed_workflow_executions;
    list_activity_executions(ListActivityExecutionsRequest) -> ListActivityExecutionsResponse: List, Reader = visibility::list_activity_executions;
    list_schedules(ListSchedulesRequest) -> ListSchedulesResponse: List, Reader = visibility::list_schedules;
    list_batch_operations(ListBatchOperationsRequest) -> ListBatchOperationsResponse: List, Reader = visibility::list_batch_operations;
    get_search_attributes(GetSearchAttributesRequest) -> GetSearchAttributesResponse: Local, AnyRole = visibility::get_search_attributes;
    list_archived_workflow_executions(ListArchivedWorkflowExecutionsRequest) -> ListArchivedWorkflowExecutionsResponse: List, Reader = archive::list_archived_workflow_executions;
    describe_deployment(DescribeDeploymentRequest) -> DescribeDeploymentResponse: Read, Reader = namespaced!(DEPLOYMENTS);
    describe_worker_deployment_version(DescribeWorkerDeploymentVersionRequest) -> DescribeWorkerDeploymentVersionResponse: Read, Reader = version::describe_worker_deployment_version;
    list_deployments(ListDeploymentsRequest) -> ListDeploymentsResponse: Read, Reader = namespaced!(DEPLOYMENTS);
    get_deployment_reachability(GetDeploymentReachabilityRequest) -> GetDeploymentReachabilityResponse: Read, Reader = namespaced!(DEPLOYMENTS);
    get_current_deployment(GetCurrentDeploymentRequest) -> GetCurrentDeploymentResponse: Read, Reader = namespaced!(DEPLOYMENTS);
    set_current_deployment(SetCurrentDeploymentRequest) -> SetCurrentDeploymentResponse: Write, Writer = namespaced!(DEPLOYMENTS);
    set_worker_deployment_current_version(SetWorkerDeploymentCurrentVersionRequest) -> SetWorkerDeploymentCurrentVersionResponse: Write, Writer, WorkerDeployments = deployment::set_worker_deployment_current_version;
    describe_worker_deployment(DescribeWorkerDeploymentRequest) -> DescribeWorkerDeploymentResponse: Read, Reader = deployment::describe_worker_deployment;
    delete_worker_deployment(DeleteWorkerDeploymentRequest) -> DeleteWorkerDeploymentResponse: Write, Writer, WorkerDeployments = deployment::delete_worker_deployment;
    delete_worker_deployment_version(DeleteWorkerDeploymentVersionRequest) -> DeleteWorkerDeploymentVersionResponse: Write, Writer, WorkerDeployments = version::delete_worker_deployment_version;
    set_worker_deployment_ramping_version(SetWorkerDeploymentRampingVersionRequest) -> SetWorkerDeploymentRampingVersionResponse: Write, Writer, WorkerDeployments = deployment::set_worker_deployment_ramping_version;
    list_worker_deployments(ListWorkerDeploymentsRequest) -> ListWorkerDeploymentsResponse: Read, Reader = deployment::list_worker_deployments;
    create_worker_deployment(CreateWorkerDeploymentRequest) -> CreateWorkerDeploymentResponse: Write, Writer, WorkerDeployments = deployment::create_worker_deployment;
    create_worker_deployment_version(CreateWorkerDeploymentVersionRequest) -> CreateWorkerDeploymentVersionResponse: Write, Writer, WorkerDeployments = version::create_worker_deployment_version;
    update_worker_deployment_version_compute_config(UpdateWorkerDeploymentVersionComputeConfigRequest) -> UpdateWorkerDeploymentVersionComputeConfigResponse: Write, Writer, WorkerDeployments = version::update_worker_deployment_version_compute_config;
    validate_worker_deployment_version_compute_config(ValidateWorkerDeploymentVersionComputeConfigRequest) -> ValidateWorkerDeploymentVersionComputeConfigResponse: Read, Reader = version::validate_worker_deployment_version_compute_config;
    update_worker_deployment_version_metadata(UpdateWorkerDeploymentVersionMetadataRequest) -> UpdateWorkerDeploymentVersionMetadataResponse: Write, Writer, WorkerDeployments = version::update_worker_deployment_version_metadata;
    set_worker_deployment_manager(SetWorkerDeploymentManagerRequest) -> SetWorkerDeploymentManagerResponse: Write, Writer, WorkerDeployments = deployment::set_worker_deployment_manager;
    poll_nexus_task_queue(PollNexusTaskQueueRequest) -> PollNexusTaskQueueResponse: Poll, Worker = nexus_task::poll_nexus_task_queue;
    create_workflow_rule(CreateWorkflowRuleRequest) -> CreateWorkflowRuleResponse: Write, Writer = namespaced!("method CreateWorkflowRule not supported");
    describe_workflow_rule(DescribeWorkflowRuleRequest) -> DescribeWorkflowRuleResponse: Read, Reader = namespaced!("method DescribeWorkflowRule not supported");
    delete_workflow_rule(DeleteWorkflowRuleRequest) -> DeleteWorkflowRuleResponse: Write, Writer = namespaced!("method DeleteWorkflowRule not supported");
    list_workflow_rules(ListWorkflowRulesRequest) -> ListWorkflowRulesResponse: Read, Reader = namespaced!("method ListWorkflowRules not supported");
    trigger_workflow_rule(TriggerWorkflowRuleRequest) -> TriggerWorkflowRuleResponse: Write, Writer = namespaced!("method TriggerWorkflowRule not supported");
    fetch_worker_config(FetchWorkerConfigRequest) -> FetchWorkerConfigResponse: Read, Reader = namespaced!("FetchWorkerConfig command is not enabled.");
    update_worker_config(UpdateWorkerConfigRequest) -> UpdateWorkerConfigResponse: Write, Writer = namespaced!("UpdateWorkerConfig command is not enabled.");
    start_nexus_operation_execution(StartNexusOperationExecutionRequest) -> StartNexusOperationExecutionResponse: Write, Writer = nexus_execution::start_nexus_operation_execution;
    describe_nexus_operation_execution(DescribeNexusOperationExecutionRequest) -> DescribeNexusOperationExecutionResponse: Wait, Reader = nexus_execution::describe_nexus_operation_execution;
    poll_nexus_operation_execution(PollNexusOperationExecutionRequest) -> PollNexusOperationExecutionResponse: Wait, Reader = nexus_execution::poll_nexus_operation_execution;
    list_nexus_operation_executions(ListNexusOperationExecutionsRequest) -> ListNexusOperationExecutionsResponse: List, Reader = visibility::list_nexus_operation_executions;
    count_nexus_operation_executions(CountNexusOperationExecutionsRequest) -> CountNexusOperationExecutionsResponse: List, Reader = count::count_nexus_operation_executions;
    request_cancel_nexus_operation_execution(RequestCancelNexusOperationExecutionRequest) -> RequestCancelNexusOperationExecutionResponse: Write, Writer = nexus_execution::request_cancel_nexus_operation_execution;
    terminate_nexus_operation_execution(TerminateNexusOperationExecutionRequest) -> TerminateNexusOperationExecutionResponse: Write, Writer = nexus_execution::terminate_nexus_operation_execution;
    delete_nexus_operation_execution(DeleteNexusOperationExecutionRequest) -> DeleteNexusOperationExecutionResponse: Write, Writer = nexus_execution::delete_nexus_operation_execution;
    poll_workflow_execution_time_skipping(PollWorkflowExecutionTimeSkippingRequest) -> PollWorkflowExecutionTimeSkippingResponse: Wait, Reader = namespaced!("The Time-Skipping feature is not enabled for namespace.");
    update_worker_build_id_compatibility(UpdateWorkerBuildIdCompatibilityRequest) -> UpdateWorkerBuildIdCompatibilityResponse: Write, Writer = denied!(VERSION_SETS);
    get_worker_build_id_compatibility(GetWorkerBuildIdCompatibilityRequest) -> GetWorkerBuildIdCompatibilityResponse: Read, Reader = denied!(VERSION_SETS);
    update_worker_versioning_rules(UpdateWorkerVersioningRulesRequest) -> UpdateWorkerVersioningRulesResponse: Write, Writer = denied!(VERSION_RULES);
    get_worker_versioning_rules(GetWorkerVersioningRulesRequest) -> GetWorkerVersioningRulesResponse: Read, Reader = denied!(VERSION_RULES);
    get_worker_task_reachability(GetWorkerTaskReachabilityRequest) -> GetWorkerTaskReachabilityResponse: Read, Reader = denied!(VERSION_RULES);
    respond_nexus_task_completed(RespondNexusTaskCompletedRequest) -> RespondNexusTaskCompletedResponse: Report, Worker = nexus_task::respond_nexus_task_completed;
    respond_nexus_task_failed(RespondNexusTaskFailedRequest) -> RespondNexusTaskFailedResponse: Report, Worker = nexus_task::respond_nexus_task_failed;
}

rpcs! { OPERATOR = Operator, OperatorService for Handlers in operator, answered;
    delete_namespace(DeleteNamespaceRequest) -> DeleteNamespaceResponse: Write, Admin, NamespaceDeletion = operator_service::delete_namespace;
    remove_search_attributes(RemoveSearchAttributesRequest) -> RemoveSearchAttributesResponse: Write, Admin, NamespaceDeletion = operator_service::remove_search_attributes;
    remove_remote_cluster(RemoveRemoteClusterRequest) -> RemoveRemoteClusterResponse: Write, SystemAdmin = operator_service::remove_remote_cluster;
    add_search_attributes(AddSearchAttributesRequest) -> AddSearchAttributesResponse: Write, Admin = operator_service::add_search_attributes;
    list_clusters(ListClustersRequest) -> ListClustersResponse: Read, SystemAdmin = operator_service::list_clusters;
    add_or_update_remote_cluster(AddOrUpdateRemoteClusterRequest) -> AddOrUpdateRemoteClusterResponse: Write, SystemAdmin = operator_service::add_or_update_remote_cluster;
    list_search_attributes(ListSearchAttributesRequest) -> ListSearchAttributesResponse: Read, Reader = operator_service::list_search_attributes;
    get_nexus_endpoint(GetNexusEndpointRequest) -> GetNexusEndpointResponse: Read, SystemReader = nexus_endpoint::get_nexus_endpoint;
    create_nexus_endpoint(CreateNexusEndpointRequest) -> CreateNexusEndpointResponse: Write, SystemAdmin, Nexus = nexus_endpoint::create_nexus_endpoint;
    update_nexus_endpoint(UpdateNexusEndpointRequest) -> UpdateNexusEndpointResponse: Write, SystemAdmin, Nexus = nexus_endpoint::update_nexus_endpoint;
    delete_nexus_endpoint(DeleteNexusEndpointRequest) -> DeleteNexusEndpointResponse: Write, SystemAdmin, Nexus = nexus_endpoint::delete_nexus_endpoint;
    list_nexus_endpoints(ListNexusEndpointsRequest) -> ListNexusEndpointsResponse: Read, SystemReader = nexus_endpoint::list_nexus_endpoints;
    soft_delete_namespace(SoftDeleteNamespaceRequest) -> SoftDeleteNamespaceResponse: Write, Admin = plain!();
    restore_namespace(RestoreNamespaceRequest) -> RestoreNamespaceResponse: Write, Admin = plain!();
    describe_namespace_restore(DescribeNamespaceRestoreRequest) -> DescribeNamespaceRestoreResponse: Read, Admin = plain!();
}

rpcs! { ADMIN = Admin, AdminService for AdminApi in own, Response::new;
    status(StatusRequest) -> StatusResponse: Local, SystemReader = admin::status;
    health(HealthRequest) -> HealthResponse: Local, SystemReader = admin::health;
    digest(DigestRequest) -> DigestResponse: Local, SystemReader = admin::digest;
    get_config(GetConfigRequest) -> GetConfigResponse: Local, SystemReader = admin::get_config;
    set_config(SetConfigRequest) -> SetConfigResponse: Local, SystemAdmin = admin::set_config;
    add_member(AddMemberRequest) -> AddMemberResponse: Local, SystemAdmin = admin::add_member;
    promote_member(PromoteMemberRequest) -> PromoteMemberResponse: Local, SystemAdmin = admin::promote_member;
    update_member(UpdateMemberRequest) -> UpdateMemberResponse: Local, SystemAdmin = admin::update_member;
    remove_member(RemoveMemberRequest) -> RemoveMemberResponse: Local, SystemAdmin = admin::remove_member;
    transfer_leader(TransferLeaderRequest) -> TransferLeaderResponse: Local, SystemAdmin = admin::transfer_leader;
    raise_engine_version(RaiseEngineVersionRequest) -> RaiseEngineVersionResponse: Local, SystemAdmin = admin::raise_engine_version;
    take_mark(TakeMarkRequest) -> TakeMarkResponse: Local, SystemAdmin = admin::take_mark;
    backup(BackupRequest) -> BackupStream: Local, SystemAdmin = admin::backup;
    follow_log(FollowLogRequest) -> LogStream: Local, SystemAdmin = follow_log::follow_log;
    local_history(LocalHistoryRequest) -> LocalHistoryResponse: Local, SystemAdmin = admin::local_history;
    list_quarantined(ListQuarantinedRequest) -> ListQuarantinedResponse: Local, SystemAdmin, QuarantineRelease = quarantine::list_quarantined;
    release_quarantined(ReleaseQuarantinedRequest) -> ReleaseQuarantinedResponse: Local, SystemAdmin, QuarantineRelease = quarantine::release_quarantined;
    release_hold(ReleaseHoldRequest) -> ReleaseHoldResponse: Local, SystemAdmin = hold::release_hold;
    create_api_key(CreateApiKeyRequest) -> CreateApiKeyResponse: Write, SystemAdmin, ApiKeys = api_key::create_api_key;
    list_api_keys(ListApiKeysRequest) -> ListApiKeysResponse: Read, SystemAdmin = api_key::list_api_keys;
    revoke_api_key(RevokeApiKeyRequest) -> RevokeApiKeyResponse: Write, SystemAdmin, ApiKeys = api_key::revoke_api_key;
    get_api_key(GetApiKeyRequest) -> GetApiKeyResponse: Local, Peer = api_key::get_api_key;
    list_task_queues(ListTaskQueuesRequest) -> ListTaskQueuesResponse: List, Reader = task_queue_list::list_task_queues;
    describe_limits(DescribeLimitsRequest) -> DescribeLimitsResponse: List, Reader = limits::describe_limits;
    overview(OverviewRequest) -> OverviewResponse: Local, SystemReader = admin::overview;
    import(ImportRequest) -> ImportResponse: Write, SystemAdmin, Imports = import::import;
    describe_import(DescribeImportRequest) -> DescribeImportResponse: Read, SystemAdmin, Imports = import::describe_import;
    export(ExportRequest) -> ExportResponse: Read, Reader = import::export;
    keep_packs(KeepPacksRequest) -> KeepPacksResponse: Write, SystemAdmin, Packs = keep_packs::keep_packs;
}

rpcs! { TEST = Test, TestService for Handlers in test, answered;
    lock_time_skipping(LockTimeSkippingRequest) -> LockTimeSkippingResponse: Local, SystemAdmin = test_service::lock;
    unlock_time_skipping(UnlockTimeSkippingRequest) -> UnlockTimeSkippingResponse: Local, SystemAdmin = test_service::unlock;
    unlock_time_skipping_with_sleep(UnlockTimeSkippingWithSleepRequest) -> SleepResponse: Local, SystemAdmin = test_service::sleep;
    get_current_time(GetCurrentTimeRequest) -> GetCurrentTimeResponse: Local, SystemAdmin = test_service::get_current_time;
}

/// The RPCs that `nexus_http.rs` answers.
pub(super) const NEXUS_HTTP: &[Rpc] = &[
    Rpc {
        service: Service::Nexus,
        name: steadfast_nexus::route::DISPATCH,
        kind: Kind::Update,
        right: Right::Writer,
    },
    Rpc {
        service: Service::Nexus,
        name: steadfast_nexus::route::COMPLETE,
        kind: Kind::Write,
        right: Right::Writer,
    },
];

/// The RPCs that tonic answers.
pub(super) const STANDARD: &[Rpc] = &[
    Rpc::local(Service::Health, "Check", Right::Anyone),
    Rpc::local(Service::Health, "Watch", Right::Anyone),
    Rpc::local(Service::Reflection, "ServerReflectionInfo", Right::AnyRole),
];
