//! The server of the tests of Nexus and of versions: one node, or the server at `XTASK_REAL_SERVER`. With that
//! variable, the same tests check the SDK against Temporal's own server.

use std::future::Future;
use std::time::Duration;
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_sdk::worker::{ShutdownHandle, WorkerBuilder};
use steadfast_sdk::{Client, WorkflowHandle};
use steadfast_tests::cluster::Cluster;

pub(crate) struct Server {
    pub(crate) client: Client,
    pub(crate) address: String,
    /// The name of the test's task queue, endpoint and deployment.
    pub(crate) name: String,
    workers: Vec<ShutdownHandle>,
    _cluster: Option<Cluster>,
}

impl Server {
    pub(crate) async fn start() -> Self {
        let (address, cluster) = match std::env::var("XTASK_REAL_SERVER") {
            Ok(address) => (address, None),
            Err(_) => {
                let cluster = Cluster::start(1).await.unwrap();
                (cluster.addresses(1).grpc.clone(), Some(cluster))
            }
        };
        Self {
            client: Client::connect(&[&address], "default").await.unwrap(),
            address,
            name: format!("test-{}", uuid::Uuid::new_v4()),
            workers: Vec::new(),
            _cluster: cluster,
        }
    }

    /// Runs a worker until the test ends.
    pub(crate) fn run(&mut self, worker: WorkerBuilder) -> ShutdownHandle {
        let worker = worker.deadlock_detection(false).build().unwrap();
        let stop = worker.shutdown_handle();
        self.workers.push(stop.clone());
        tokio::spawn(worker.run());
        stop
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.workers.iter().for_each(ShutdownHandle::kill);
    }
}

/// Waits until a condition holds.
pub(crate) async fn until<F: Future<Output = bool>>(what: &str, holds: impl Fn() -> F) {
    let waiting = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let waited = tokio::time::timeout(Duration::from_secs(60), waiting).await;
    assert!(waited.is_ok(), "waited in vain until {what}");
}

pub(crate) async fn has_event<W, O>(workflow: &WorkflowHandle<W, O>, wanted: EventType) -> bool {
    let events = workflow.history().await.unwrap_or_default();
    events.iter().any(|event| event.event_type() == wanted)
}
