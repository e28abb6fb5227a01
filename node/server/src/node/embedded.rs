//! A node inside another program: the only node of its cluster, with all data in memory, on the
//! calling thread, and with the program's clock.

use super::memory_disk::MemoryDisk;
use super::{Environment, Node, NodeOptions, Threads};
use crate::api;
use crate::clock::Clock;
use crate::entropy::OsEntropy;
use crate::shard::Unavailable;
use crate::sizes::Sizes;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use steadfast_engine::time::SPAN_MAX;
use steadfast_proto::temporal::namespace::v1::NamespaceConfig;
use steadfast_proto::temporal::workflowservice::v1::UpdateNamespaceRequest;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_server::WorkflowService;
use steadfast_raft::Timing;
use steadfast_raft::transport::memory::MemoryNetwork;
use steadfast_storage::state::MemoryIndexFactory;
use tokio::time::timeout;
use tonic::{Request, Status};

/// The name of the cluster, and the address of the node, to which no other node connects.
const NAME: &str = "embedded";
/// A single node becomes the leader at once. The limit is this long for busy machines.
const LEADS_WITHIN: Duration = Duration::from_secs(30);

impl Environment {
    /// Returns interfaces that keep all data in memory and use the given clock. The data is lost
    /// when the node ends. All of the node runs on the thread that starts it.
    ///
    /// # Errors
    /// Fails when the operating system gives no random numbers.
    pub fn embedded(clock: Arc<dyn Clock>) -> io::Result<Self> {
        Ok(Self {
            clock,
            entropy: Arc::new(OsEntropy::new()?),
            disk: Arc::new(MemoryDisk::default()),
            index: Arc::new(MemoryIndexFactory::new()),
            transport: MemoryNetwork::default().transport(NAME),
            threads: Threads::Inline,
            timing: Timing::default(),
            sizes: Sizes::default(),
        })
    }
}

impl Node {
    /// Waits until the only node of a cluster leads and serves.
    ///
    /// # Errors
    /// [`Unavailable::NoLeader`] after half a minute.
    pub async fn lead(&self) -> Result<(), Unavailable> {
        let leads = timeout(LEADS_WITHIN, self.shard.begins_to_serve()).await;
        leads.map_err(|_| Unavailable::NoLeader)
    }

    /// Sets the retention of a namespace to a hundred years, so that a test can still read closed
    /// workflows after the clock has jumped.
    ///
    /// # Errors
    /// Those of UpdateNamespace.
    pub async fn keep_closed_workflows(&self, namespace: &str) -> Result<(), Status> {
        let request = Request::new(UpdateNamespaceRequest {
            namespace: namespace.to_owned(),
            config: Some(NamespaceConfig {
                workflow_execution_retention_ttl: Some(SPAN_MAX.to_proto()),
                ..Default::default()
            }),
            ..Default::default()
        });
        let services = api::services(self.shard.clone());
        services.update_namespace(request).await.map(drop)
    }
}

impl NodeOptions {
    /// Returns the options for the only node of a cluster, which listens for clients on a free loopback port.
    #[must_use]
    pub fn embedded() -> Self {
        Self {
            node_id: 1,
            cluster_name: NAME.to_owned(),
            data_dir: "/data".into(),
            grpc_address: "127.0.0.1:0".to_owned(),
            advertise_raft_address: NAME.to_owned(),
            initial_members: [(1, NAME.to_owned())].into(),
            ..Self::default()
        }
    }
}
