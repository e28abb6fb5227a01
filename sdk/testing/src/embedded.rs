//! The node of a virtual cluster: it runs on its own thread, in memory, with the virtual clock.

use crate::TestError;
use crate::cluster::NAMESPACE;
use std::sync::Arc;
use std::thread;
use steadfast_server::clock::VirtualClock;
use steadfast_server::node::{Environment, Node, NodeOptions};
use steadfast_server::shard::Shard;
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

/// A running node, which stops when this is dropped.
#[derive(Debug)]
pub(crate) struct Embedded {
    pub(crate) shard: Shard,
    pub(crate) address: String,
    /// The runtime of the node, which has only one thread.
    pub(crate) runtime: Handle,
    end: CancellationToken,
}

impl Embedded {
    pub(crate) async fn start(clock: Arc<VirtualClock>) -> Result<Self, TestError> {
        let (started, begun) = oneshot::channel();
        let end = CancellationToken::new();
        let ends = end.clone();
        thread::Builder::new()
            .name("steadfast".to_owned())
            .spawn(move || run(clock, ends, started))?;
        let begun = begun.await.map_err(|_| TestError::Ended)??;
        let (shard, address, runtime) = begun;
        Ok(Self {
            shard,
            address,
            runtime,
            end,
        })
    }
}

impl Drop for Embedded {
    fn drop(&mut self) {
        self.end.cancel();
    }
}

type Begun = (Shard, String, Handle);

fn run(
    clock: Arc<VirtualClock>,
    ends: CancellationToken,
    started: oneshot::Sender<Result<Begun, TestError>>,
) {
    let runtime = match Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            drop(started.send(Err(error.into())));
            return;
        }
    };
    runtime.block_on(async {
        let node = match start(clock).await {
            Ok(node) => node,
            Err(error) => {
                drop(started.send(Err(error)));
                return;
            }
        };
        let address = node.addresses().grpc.clone();
        let begun = (node.shard().clone(), address, Handle::current());
        if started.send(Ok(begun)).is_err() {
            return;
        }
        tokio::select! {
            () = ends.cancelled() => {}
            reason = node.failed() => tracing::error!(reason, "the node failed"),
        }
        // The node's data is not kept, so an orderly shutdown is not necessary.
        node.shard().stop();
        node.shard().store().stop();
    });
    runtime.shutdown_background();
}

async fn start(clock: Arc<VirtualClock>) -> Result<Node, TestError> {
    let environment = Environment::embedded(clock)?;
    let node = Box::pin(Node::start_with(NodeOptions::embedded(), environment)).await?;
    node.lead().await.map_err(|_| TestError::NoLeader)?;
    let kept = node.keep_closed_workflows(NAMESPACE).await;
    kept.map_err(|status| TestError::SetUp(Box::new(status)))?;
    Ok(node)
}
