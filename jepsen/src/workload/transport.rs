//! Sends requests to nodes: directly in a simulation, or over gRPC to a process.

use crate::simulation::NodeDirectory;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use steadfast_net::Dialer;
use steadfast_proto::internal::admin::v1::admin_service_client::AdminServiceClient;
use steadfast_proto::internal::admin::v1::{SetConfigRequest, SetConfigResponse};
use steadfast_proto::temporal::operatorservice::v1 as operator;
use steadfast_proto::temporal::operatorservice::v1::operator_service_client::OperatorServiceClient;
use steadfast_proto::temporal::operatorservice::v1::operator_service_server::OperatorService;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_server::WorkflowService;
use steadfast_raft::RaftNode;
use steadfast_server::api;
use steadfast_server::shard::Shard;
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

/// The time limit for opening a connection.
const CONNECT: Duration = Duration::from_secs(1);
/// The interval of HTTP/2 keep-alive pings, and the time limit of their answers.
const ALIVE: Duration = Duration::from_secs(2);
/// The size limit of an answer. The largest answers are pages of histories.
const ANSWER_BYTES: usize = 64 << 20;

/// The access to the nodes.
#[derive(Debug, Clone)]
pub enum Transport {
    /// Nodes on the same thread, which receive decoded requests.
    Decoded(NodeDirectory),
    /// Node processes, which receive requests over gRPC.
    Channels(Channels),
}

/// The connections of one caller to the node processes.
#[derive(Debug, Default)]
pub struct Channels {
    shared: Arc<Mutex<Addresses>>,
    own: Mutex<BTreeMap<String, Channel>>,
}

/// The nodes' gRPC addresses, shared by all callers.
#[derive(Debug, Clone, Default)]
pub struct Addresses {
    /// `HOST:PORT` by node id.
    pub nodes: BTreeMap<u64, String>,
    /// The last known leader.
    pub leader: Option<u64>,
}

impl Clone for Channels {
    /// Returns channels for another caller, with the same addresses and separate connections.
    fn clone(&self) -> Channels {
        Channels {
            shared: self.shared.clone(),
            own: Mutex::default(),
        }
    }
}

impl Channels {
    /// Returns the shared addresses.
    pub fn addresses(&self) -> MutexGuard<'_, Addresses> {
        self.shared.lock()
    }

    /// Returns a client for an address. Its connection opens at the first call and reopens after an
    /// error.
    pub(super) fn to(&self, address: &str) -> Option<Workflow> {
        let mut own = self.own.lock();
        if !own.contains_key(address) {
            let endpoint = Dialer::endpoint(address).ok()?;
            let endpoint = endpoint
                .connect_timeout(CONNECT)
                .http2_keep_alive_interval(ALIVE)
                .keep_alive_timeout(ALIVE)
                .keep_alive_while_idle(true);
            let channel = crate::tls::dialer().lazy_channel(&endpoint);
            own.insert(address.to_owned(), channel);
        }
        Some(Workflow::Channel(own.get(address)?.clone()))
    }
}

/// A client for one node.
#[derive(Debug)]
pub(super) enum Workflow {
    Decoded(Shard, RaftNode),
    Channel(Channel),
}

impl Workflow {
    pub(super) async fn set_config(
        self,
        request: Request<SetConfigRequest>,
    ) -> Result<Response<SetConfigResponse>, Status> {
        match self {
            Workflow::Decoded(shard, raft) => {
                let mut client = AdminServiceClient::new(api::encoded_services(shard, raft));
                Box::pin(client.set_config(request)).await
            }
            Workflow::Channel(channel) => {
                Box::pin(AdminServiceClient::new(channel).set_config(request)).await
            }
        }
    }

    pub(super) async fn delete_namespace(
        self,
        request: Request<operator::DeleteNamespaceRequest>,
    ) -> Result<Response<operator::DeleteNamespaceResponse>, Status> {
        match self {
            Workflow::Decoded(shard, _) => {
                Box::pin(api::services(shard).delete_namespace(request)).await
            }
            Workflow::Channel(channel) => {
                Box::pin(OperatorServiceClient::new(channel).delete_namespace(request)).await
            }
        }
    }

    pub(super) async fn create_nexus_endpoint(
        self,
        request: Request<operator::CreateNexusEndpointRequest>,
    ) -> Result<Response<operator::CreateNexusEndpointResponse>, Status> {
        match self {
            Workflow::Decoded(shard, _) => {
                Box::pin(api::services(shard).create_nexus_endpoint(request)).await
            }
            Workflow::Channel(channel) => {
                let mut client = OperatorServiceClient::new(channel);
                Box::pin(client.create_nexus_endpoint(request)).await
            }
        }
    }
}

macro_rules! calls {
    ($($name:ident($request:ident) -> $response:ident),* $(,)?) => {
        impl Workflow {
            $(pub(super) async fn $name(
                self,
                request: Request<wire::$request>,
            ) -> Result<Response<wire::$response>, Status> {
                match self {
                    Workflow::Decoded(shard, _) => {
                        Box::pin(api::services(shard).$name(request)).await
                    }
                    // Boxed, because this large future would be part of every caller's future.
                    Workflow::Channel(channel) => {
                        let client = WorkflowServiceClient::new(channel);
                        let mut client = client.max_decoding_message_size(ANSWER_BYTES);
                        Box::pin(client.$name(request)).await
                    }
                }
            })*
        }
    };
}

calls! {
    start_workflow_execution(StartWorkflowExecutionRequest) -> StartWorkflowExecutionResponse,
    signal_with_start_workflow_execution(SignalWithStartWorkflowExecutionRequest)
        -> SignalWithStartWorkflowExecutionResponse,
    signal_workflow_execution(SignalWorkflowExecutionRequest) -> SignalWorkflowExecutionResponse,
    request_cancel_workflow_execution(RequestCancelWorkflowExecutionRequest)
        -> RequestCancelWorkflowExecutionResponse,
    terminate_workflow_execution(TerminateWorkflowExecutionRequest)
        -> TerminateWorkflowExecutionResponse,
    reset_workflow_execution(ResetWorkflowExecutionRequest) -> ResetWorkflowExecutionResponse,
    update_workflow_execution(UpdateWorkflowExecutionRequest) -> UpdateWorkflowExecutionResponse,
    query_workflow(QueryWorkflowRequest) -> QueryWorkflowResponse,
    describe_workflow_execution(DescribeWorkflowExecutionRequest)
        -> DescribeWorkflowExecutionResponse,
    list_workflow_executions(ListWorkflowExecutionsRequest) -> ListWorkflowExecutionsResponse,
    get_workflow_execution_history(GetWorkflowExecutionHistoryRequest)
        -> GetWorkflowExecutionHistoryResponse,
    poll_workflow_task_queue(PollWorkflowTaskQueueRequest) -> PollWorkflowTaskQueueResponse,
    respond_workflow_task_completed(RespondWorkflowTaskCompletedRequest)
        -> RespondWorkflowTaskCompletedResponse,
    respond_query_task_completed(RespondQueryTaskCompletedRequest)
        -> RespondQueryTaskCompletedResponse,
    poll_activity_task_queue(PollActivityTaskQueueRequest) -> PollActivityTaskQueueResponse,
    respond_activity_task_completed(RespondActivityTaskCompletedRequest)
        -> RespondActivityTaskCompletedResponse,
    respond_activity_task_failed(RespondActivityTaskFailedRequest)
        -> RespondActivityTaskFailedResponse,
    record_activity_task_heartbeat(RecordActivityTaskHeartbeatRequest)
        -> RecordActivityTaskHeartbeatResponse,
    poll_nexus_task_queue(PollNexusTaskQueueRequest) -> PollNexusTaskQueueResponse,
    respond_nexus_task_completed(RespondNexusTaskCompletedRequest)
        -> RespondNexusTaskCompletedResponse,
    respond_nexus_task_failed(RespondNexusTaskFailedRequest) -> RespondNexusTaskFailedResponse,
    describe_worker_deployment_version(DescribeWorkerDeploymentVersionRequest)
        -> DescribeWorkerDeploymentVersionResponse,
    set_worker_deployment_current_version(SetWorkerDeploymentCurrentVersionRequest)
        -> SetWorkerDeploymentCurrentVersionResponse,
    set_worker_deployment_ramping_version(SetWorkerDeploymentRampingVersionRequest)
        -> SetWorkerDeploymentRampingVersionResponse,
    create_schedule(CreateScheduleRequest) -> CreateScheduleResponse,
    patch_schedule(PatchScheduleRequest) -> PatchScheduleResponse,
    describe_schedule(DescribeScheduleRequest) -> DescribeScheduleResponse,
    start_batch_operation(StartBatchOperationRequest) -> StartBatchOperationResponse,
    describe_batch_operation(DescribeBatchOperationRequest) -> DescribeBatchOperationResponse,
    register_namespace(RegisterNamespaceRequest) -> RegisterNamespaceResponse,
    delete_workflow_execution(DeleteWorkflowExecutionRequest) -> DeleteWorkflowExecutionResponse,
    list_archived_workflow_executions(ListArchivedWorkflowExecutionsRequest)
        -> ListArchivedWorkflowExecutionsResponse,
}
