//! The gRPC side of a node: Temporal's services and our own, on one port.
//!
//! ```text
//! connection --> stack (caller, route, right, limit, forward) --> service (one row for each RPC)
//!                                                             --> validate --> shard (propose, read, poll)
//!                                                             <-- answer, status
//! ```

mod activity_execution;
mod activity_operations;
mod activity_task;
pub mod admin;
mod answer;
mod api_key;
mod archive;
mod attempt_sdks;
mod batch;
mod call;
mod client_version;
mod count;
mod deliver;
mod deployment;
mod execution;
mod follow_log;
mod health;
mod history;
mod hold;
mod import;
mod keep_packs;
mod limits;
mod message;
mod namespace;
mod nexus_endpoint;
mod nexus_execution;
mod nexus_http;
mod nexus_task;
mod operator_service;
mod oversize;
mod page;
mod pause;
mod poll_request;
mod quarantine;
mod reflection;
mod route;
pub(crate) mod rpc;
mod scaling;
mod schedule;
mod service;
mod services;
mod stack;
mod status;
mod system;
mod task_queue;
mod task_queue_list;
mod test_service;
mod token;
mod unbuilt;
mod unimplemented;
mod update;
mod update_with_start;
mod validate;
mod visibility;
mod worker;
mod worker_list;
mod workflow_options;
mod workflow_task;

#[doc(hidden)]
pub use stack::fuzz;

pub use admin::{Admin, AdminError, BackupStream};
pub(crate) use services::Services;
pub(crate) use stack::bearer;

use self::service::Handlers;
use crate::access::Security;
use crate::leader::matching::{QueueRates, SeenPoller};
use crate::shard::{Class, Shard, View};
use bytes::Bytes;
use prost::Message;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use steadfast_engine::effect::AssignedTask;
use steadfast_engine::id::{NamespaceNumber, QueueKey};
use steadfast_engine::mutation::TaskToken;
use steadfast_engine::read::namespace::{self as namespaces, StoredNamespace};
use steadfast_engine::rules::Rule;
use steadfast_engine::tables::Limits;
use steadfast_engine::{Mutation, Refusal, Reply};
use steadfast_net::Listener;
use steadfast_proto::temporal::common::v1::WorkerVersionCapabilities;
use steadfast_proto::temporal::deployment::v1::WorkerDeploymentOptions;
use steadfast_proto::temporal::enums::v1::{NamespaceState, WorkerVersioningMode};
use steadfast_proto::temporal::operatorservice::v1::operator_service_server::OperatorService;
use steadfast_proto::temporal::taskqueue::v1::PollerInfo;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_server::WorkflowService;
use tonic::Status;

/// The version of Temporal's server that this server reports to clients.
pub const SERVER_VERSION: &str = "1.32.0";
/// Limit of a client's message after decompression, in bytes. This is gRPC's default receive limit.
pub const MESSAGE_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Limit of concurrent calls on a connection. Workers hold a few polls each, and other nodes forward
/// theirs.
pub(crate) const STREAMS_MAX: u32 = 10_000;
/// Limit of headers in bytes. Errors travel as headers and may hold long stack traces: HTTP/2's
/// usual 16 KiB would lose the answer.
pub(crate) const HEADER_BYTES_MAX: u32 = 1024 * 1024;
/// Limits how often one call recalls histories. The caller's retry goes on where the call has ended.
const RECALLS_MAX: usize = 64;

/// Why the gRPC port stopped being served.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// Accepting connections failed for good.
    #[error("gRPC: {0}")]
    Transport(#[from] tonic::transport::Error),
    /// The descriptors for gRPC reflection are not readable.
    #[error("gRPC reflection: {0}")]
    Reflection(#[from] tonic_reflection::server::Error),
}

/// Serves the gRPC port until `shutdown`, then lets calls that are under way finish.
///
/// # Errors
/// [`ServeError`] when nothing can be served, or accepting connections failed for good.
pub async fn serve(
    shard: Shard,
    admin: Arc<dyn Admin>,
    listener: impl Into<Listener>,
    shutdown: impl Future<Output = ()>,
) -> Result<(), ServeError> {
    let services = Services::new(shard, admin, &Security::default(), None).await;
    services.serve(listener.into(), shutdown).await
}

/// Returns the services of a node without a port and without forwarding. For a simulation, whose
/// clients find the leader themselves.
#[must_use]
pub fn services(shard: Shard) -> impl WorkflowService + OperatorService + Clone {
    Handlers(Arc::new(Api::new(shard)))
}

/// As [`services`], for encoded requests, and with the AdminService.
#[doc(hidden)]
pub fn encoded_services(shard: Shard, raft: steadfast_raft::RaftNode) -> tonic::service::Routes {
    let admin = crate::node::admin::NodeAdmin::new(String::new(), shard.clone(), raft);
    services::handlers(&Arc::new(Api::new(shard)), Arc::new(admin))
}

/// The state that all handlers share.
#[derive(Debug)]
pub(crate) struct Api {
    pub(crate) shard: Shard,
    attempt_sdks: attempt_sdks::AttemptSdks,
}

/// The states of a namespace in which a request is accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequiredState {
    /// Only registered namespaces: for new workflows.
    Registered,
    /// Registered and deprecated namespaces: for everything else.
    Open,
}

/// The namespace that a request names in addition to its task token, if any.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NamespaceFence(Option<NamespaceNumber>);

impl NamespaceFence {
    /// Refuses a token of another namespace, if the request names one.
    pub(crate) fn check(self, token: NamespaceNumber) -> Result<(), Status> {
        if self.0.is_none_or(|named| named == token) {
            return Ok(());
        }
        Err(status::invalid(
            "Operation requested with a token from a different namespace.",
        ))
    }
}

impl Api {
    fn new(shard: Shard) -> Self {
        Self {
            shard,
            attempt_sdks: attempt_sdks::AttemptSdks::default(),
        }
    }

    /// Returns the number of the open namespace that a request names.
    pub(crate) async fn namespace_number(&self, name: &str) -> Result<NamespaceNumber, Status> {
        Ok(self.namespace(name, RequiredState::Open).await?.number)
    }

    /// Returns the namespace that a request names. If this node's state does not have the name,
    /// reads the newest state before it returns an error.
    pub(crate) async fn namespace(
        &self,
        name: &str,
        required: RequiredState,
    ) -> Result<StoredNamespace, Status> {
        if name.is_empty() {
            return Err(status::invalid("Namespace is empty."));
        }
        let seen = namespaces::by_name(&self.shard.view(), name)
            .map_err(|fault| status::convert_fault(&fault))?;
        let found = match seen {
            Some(found) => found,
            None => {
                validate::id_length(name, "Namespace", &self.limits()?)?;
                namespaces::by_name(&self.read().await?, name)
                    .map_err(|fault| status::convert_fault(&fault))?
                    .ok_or_else(|| status::namespace_not_found(name))?
            }
        };
        let takes = match NamespaceState::try_from(found.state) {
            Ok(NamespaceState::Registered) => true,
            Ok(NamespaceState::Deprecated) => required == RequiredState::Open,
            Ok(
                NamespaceState::Deleted | NamespaceState::SoftDeleted | NamespaceState::Unspecified,
            )
            | Err(_) => false,
        };
        if takes {
            return Ok(found);
        }
        Err(status::namespace_invalid_state(
            name.to_owned(),
            found.state,
            required == RequiredState::Registered,
        ))
    }

    /// Returns whether this node's state has a namespace.
    pub(crate) fn has_namespace(&self, name: &str) -> bool {
        namespaces::by_name(&self.shard.view(), name).is_ok_and(|found| found.is_some())
    }

    /// Returns the namespace that a request names in addition to its task token, if any.
    pub(crate) async fn namespace_fence(&self, name: &str) -> Result<NamespaceFence, Status> {
        if name.is_empty() {
            return Ok(NamespaceFence(None));
        }
        Ok(NamespaceFence(Some(
            self.namespace(name, RequiredState::Open).await?.number,
        )))
    }

    /// Returns the limits in force on this node.
    pub(crate) fn limits(&self) -> Result<Limits, Status> {
        namespaces::limits(&self.shard.view()).map_err(|fault| status::convert_fault(&fault))
    }

    /// Returns the limits in force in a namespace.
    pub(crate) fn limits_in(&self, namespace: &str) -> Result<Limits, Status> {
        namespaces::limits_in(&self.shard.view(), namespace)
            .map_err(|fault| status::convert_fault(&fault))
    }

    /// As [`Api::limits_in`], for the namespace of a token.
    pub(crate) fn limits_of(&self, namespace: NamespaceNumber) -> Result<Limits, Status> {
        namespaces::limits_by_number(&self.shard.view(), namespace)
            .map_err(|fault| status::convert_fault(&fault))
    }

    /// Refuses a call that needs a rule which is not in force yet.
    pub(crate) fn require_rule(&self, rule: Rule) -> Result<(), Status> {
        let meta = namespaces::meta(&self.shard.view());
        if meta
            .map_err(|fault| status::convert_fault(&fault))?
            .follows(rule)
        {
            return Ok(());
        }
        let version = rule.since();
        Err(Status::unimplemented(format!(
            "this call needs engine version {version}: upgrade all nodes, then run `steadfast cluster \
             raise-engine-version`"
        )))
    }

    /// Refuses the bytes of a request with too many elements, or with an id that is too long.
    pub(crate) fn check_size(&self, method: &str, request: &[u8]) -> Result<(), Status> {
        oversize::check(method, request, &|| self.id_bytes_max())
            .map_err(|why| status::invalid(why.to_string()))
    }

    fn id_bytes_max(&self) -> usize {
        let limit = self.limits().unwrap_or_default().id_length_max;
        usize::try_from(limit).unwrap_or(usize::MAX)
    }

    /// Returns a view that contains everything that was acknowledged before the call.
    pub(crate) async fn read(&self) -> Result<View, Status> {
        self.shard.read().await.map_err(status::convert_unavailable)
    }

    /// Proposes a mutation and waits for the reply. If the mutation needs moved histories, recalls
    /// them and proposes it again.
    pub(crate) async fn propose(
        &self,
        class: Class,
        mut mutation: Mutation,
    ) -> Result<Reply, Status> {
        let mut recalls = 0;
        loop {
            // Of the mutations of clients, only a reset reads histories. The others need no copy.
            let is_reset = matches!(mutation, Mutation::ResetWorkflowExecution(_));
            let again = (is_reset && recalls < RECALLS_MAX).then(|| Box::new(mutation.clone()));
            let outcome = self.shard.propose(class, mutation).await;
            let runs;
            (runs, mutation) = match (outcome.map_err(status::convert_unavailable)?, again) {
                (Err(Refusal::Moved(runs)), Some(again)) => (runs, *again),
                (outcome, _) => return outcome.map_err(status::convert_refusal),
            };
            Box::pin(crate::packs::recall(&self.shard.core, runs)).await?;
            recalls += 1;
        }
    }

    /// Proposes a mutation whose reply holds no data.
    pub(crate) async fn propose_without_reply(
        &self,
        class: Class,
        mutation: Mutation,
    ) -> Result<(), Status> {
        self.propose(class, mutation).await.map(drop)
    }

    pub(crate) fn uuid(&self) -> String {
        self.shard.uuid()
    }

    /// Returns the workers that polled a queue recently.
    pub(crate) fn pollers(
        &self,
        queue: &QueueKey,
        is_shown: impl Fn(&SeenPoller) -> bool,
    ) -> Vec<PollerInfo> {
        let pollers = self
            .shard
            .as_leader(|leader| leader.matching.pollers(queue));
        let pollers = pollers.unwrap_or_default();
        pollers
            .into_iter()
            .filter(is_shown)
            .map(poller_info)
            .collect()
    }

    /// Returns the rates of a queue. Only the leader knows them.
    pub(crate) fn queue_rates(&self, queue: &QueueKey) -> QueueRates {
        let rates = self.shard.as_leader(|leader| leader.matching.rates(queue));
        rates.unwrap_or_default()
    }

    /// Encodes the answer of a poll whose task arrived through this node's own apply, after a wait.
    pub(crate) fn encode_delivered_task(
        &self,
        task: AssignedTask,
        waited: Duration,
    ) -> Result<(Bytes, TaskToken), Status> {
        let view = self.shard.view();
        let (message, token) = match task {
            AssignedTask::Workflow(task) => {
                let events = if task.sticky {
                    answer::Events::New
                } else {
                    answer::Events::All
                };
                let queries = BTreeMap::new();
                let answer = answer::workflow_task(&view, &task, events, queries, &self.shard)?;
                let mut answer = answer.unwrap_or_default();
                answer.poller_scaling_decision = scaling::waited_long(waited);
                (answer.encode_to_vec(), task.token)
            }
            AssignedTask::Activity(task) => {
                let answer = answer::activity_task(&view, &task, true)?;
                let mut answer = answer.unwrap_or_default();
                answer.poller_scaling_decision = scaling::waited_long(waited);
                (answer.encode_to_vec(), task.token)
            }
        };
        Ok((message.into(), token))
    }

    /// Reports a reply that does not belong to its mutation, which is a bug in this server.
    pub(crate) fn unexpected_reply(reply: &Reply) -> Status {
        tracing::error!(?reply, "a mutation got a reply of another kind");
        Status::internal("unexpected reply")
    }
}

#[expect(deprecated, reason = "the field that shows a build id")]
fn poller_info(poller: SeenPoller) -> PollerInfo {
    let version = poller.worker;
    let has_options = poller.has_deployment_options;
    let has_capabilities = !(version.build_id.is_empty() || has_options && version.use_versioning);
    let mode = match version.use_versioning {
        true => WorkerVersioningMode::Versioned,
        false => WorkerVersioningMode::Unversioned,
    };
    PollerInfo {
        deployment_options: has_options.then(|| WorkerDeploymentOptions {
            deployment_name: version.deployment_name.clone(),
            build_id: version.build_id.clone(),
            worker_versioning_mode: mode.into(),
        }),
        last_access_time: Some(poller.last_access.to_proto()),
        identity: poller.identity,
        rate_per_second: task_queue::TASKS_PER_SECOND,
        worker_version_capabilities: has_capabilities.then_some(WorkerVersionCapabilities {
            build_id: version.build_id,
            use_versioning: version.use_versioning,
            deployment_series_name: String::new(),
        }),
    }
}
