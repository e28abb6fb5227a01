//! The calls that the page makes, each with a time limit.

use std::time::Duration;
use steadfast_gateway::Client;
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_proto::temporal::operatorservice::v1 as operator;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Code, Request, Status};

use admin::admin_service_client::AdminServiceClient;
use operator::operator_service_client::OperatorServiceClient;
use wire::workflow_service_client::WorkflowServiceClient;

/// For what a view can do without.
pub(crate) const SIDE_LIMIT: Duration = Duration::from_secs(1);
/// For the subject of a view. An election takes less.
const READ_LIMIT: Duration = Duration::from_secs(5);
/// For a change, and for a query, which needs a worker.
pub(crate) const ACTION_LIMIT: Duration = Duration::from_secs(10);
/// The largest answer is the description of a workflow, with 8 MiB of details.
const ANSWER_BYTES_MAX: usize = 32 * 1024 * 1024;

/// Makes calls on behalf of one visitor.
#[derive(Clone)]
pub(crate) struct Api {
    client: Client,
    limit: Duration,
}

impl Api {
    pub(crate) fn new(client: Client) -> Self {
        let limit = READ_LIMIT;
        Self { client, limit }
    }

    pub(crate) fn within(&self, limit: Duration) -> Self {
        let client = self.client.clone();
        Self { client, limit }
    }

    fn too_late(&self) -> Status {
        let seconds = self.limit.as_secs();
        Status::deadline_exceeded(format!("The cluster did not answer within {seconds} s."))
    }
}

macro_rules! calls {
    ($client:ident in $module:ident: $($name:ident($request:ident) -> $response:ident;)*) => {
        impl Api {$(
            pub(crate) async fn $name(
                &self,
                request: $module::$request,
            ) -> Result<$module::$response, Status> {
                let client = $client::new(self.client.clone());
                let mut client = client.max_decoding_message_size(ANSWER_BYTES_MAX);
                let mut request = Request::new(request);
                request.set_timeout(self.limit);
                match tokio::time::timeout(self.limit, Box::pin(client.$name(request))).await {
                    Ok(Ok(response)) => Ok(response.into_inner()),
                    Ok(Err(status)) if status.code() != Code::Cancelled => Err(status),
                    Ok(Err(_)) | Err(_) => Err(self.too_late()),
                }
            }
        )*}
    };
}

calls! { AdminServiceClient in admin:
    status(StatusRequest) -> StatusResponse;
    health(HealthRequest) -> HealthResponse;
    overview(OverviewRequest) -> OverviewResponse;
    list_task_queues(ListTaskQueuesRequest) -> ListTaskQueuesResponse;
    describe_limits(DescribeLimitsRequest) -> DescribeLimitsResponse;
    get_config(GetConfigRequest) -> GetConfigResponse;
}

calls! { OperatorServiceClient in operator:
    list_search_attributes(ListSearchAttributesRequest) -> ListSearchAttributesResponse;
    list_nexus_endpoints(ListNexusEndpointsRequest) -> ListNexusEndpointsResponse;
}

calls! { WorkflowServiceClient in wire:
    get_cluster_info(GetClusterInfoRequest) -> GetClusterInfoResponse;
    list_namespaces(ListNamespacesRequest) -> ListNamespacesResponse;
    describe_namespace(DescribeNamespaceRequest) -> DescribeNamespaceResponse;
    list_workflow_executions(ListWorkflowExecutionsRequest) -> ListWorkflowExecutionsResponse;
    list_archived_workflow_executions(ListArchivedWorkflowExecutionsRequest)
        -> ListArchivedWorkflowExecutionsResponse;
    count_workflow_executions(CountWorkflowExecutionsRequest) -> CountWorkflowExecutionsResponse;
    describe_workflow_execution(DescribeWorkflowExecutionRequest)
        -> DescribeWorkflowExecutionResponse;
    get_workflow_execution_history(GetWorkflowExecutionHistoryRequest)
        -> GetWorkflowExecutionHistoryResponse;
    get_workflow_execution_history_reverse(GetWorkflowExecutionHistoryReverseRequest)
        -> GetWorkflowExecutionHistoryReverseResponse;
    describe_task_queue(DescribeTaskQueueRequest) -> DescribeTaskQueueResponse;
    start_workflow_execution(StartWorkflowExecutionRequest) -> StartWorkflowExecutionResponse;
    signal_workflow_execution(SignalWorkflowExecutionRequest) -> SignalWorkflowExecutionResponse;
    query_workflow(QueryWorkflowRequest) -> QueryWorkflowResponse;
    request_cancel_workflow_execution(RequestCancelWorkflowExecutionRequest)
        -> RequestCancelWorkflowExecutionResponse;
    terminate_workflow_execution(TerminateWorkflowExecutionRequest)
        -> TerminateWorkflowExecutionResponse;
    reset_workflow_execution(ResetWorkflowExecutionRequest) -> ResetWorkflowExecutionResponse;
    list_schedules(ListSchedulesRequest) -> ListSchedulesResponse;
    describe_schedule(DescribeScheduleRequest) -> DescribeScheduleResponse;
    patch_schedule(PatchScheduleRequest) -> PatchScheduleResponse;
    list_batch_operations(ListBatchOperationsRequest) -> ListBatchOperationsResponse;
    describe_batch_operation(DescribeBatchOperationRequest) -> DescribeBatchOperationResponse;
    list_workers(ListWorkersRequest) -> ListWorkersResponse;
    list_worker_deployments(ListWorkerDeploymentsRequest) -> ListWorkerDeploymentsResponse;
    describe_worker_deployment(DescribeWorkerDeploymentRequest) -> DescribeWorkerDeploymentResponse;
    describe_worker_deployment_version(DescribeWorkerDeploymentVersionRequest)
        -> DescribeWorkerDeploymentVersionResponse;
}
