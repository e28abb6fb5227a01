//! Three real nodes in the test's process: real time, real files, real connections on loopback.

use crate::TestError;
use futures::future::join_all;
use std::collections::BTreeMap;
use std::net::TcpListener;
use std::path::Path;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;
use steadfast_server::node::{Node, NodeOptions, StartError};
use steadfast_server::shard::Shard;
use tempfile::TempDir;
use tokio::runtime::Builder;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

const NODES: u64 = 3;
/// The number of threads for all three nodes.
const THREADS: usize = 2;
/// An election takes less than a second. The limit is this long for busy machines.
const LEADS_WITHIN: Duration = Duration::from_secs(60);
const LEADER_LOOK: Duration = Duration::from_millis(10);
/// Limits the time in which a leader hands over to another node.
const HANDOVER_LIMIT: Duration = Duration::from_secs(10);
/// The number of attempts to start the nodes. Another process may take a port between its choice and its use.
const START_ATTEMPTS_MAX: usize = 5;
/// The nodes have this long to close their files before these are removed.
const CLOSED_WITHIN: Duration = Duration::from_secs(5);

/// Running nodes, which stop when this is dropped.
#[derive(Debug)]
pub(crate) struct Local {
    pub(crate) shards: Vec<Shard>,
    pub(crate) addresses: Vec<String>,
    end: CancellationToken,
    ended: mpsc::Receiver<()>,
}

impl Local {
    pub(crate) async fn start() -> Result<Self, TestError> {
        let (started, begun) = oneshot::channel();
        let (ending, ended) = mpsc::channel();
        let end = CancellationToken::new();
        let ends = end.clone();
        thread::Builder::new()
            .name("nodes".to_owned())
            .spawn(move || {
                run(ends, started);
                // Sending fails when the cluster no longer waits for the end.
                ending.send(()).ok();
            })?;
        let (shards, addresses) = begun.await.map_err(|_| TestError::Ended)??;
        let local = Self {
            shards,
            addresses,
            end,
            ended,
        };
        local.leader(None).await?;
        Ok(local)
    }

    /// Hands the leadership to another node.
    pub(crate) async fn change_leader(&self) -> Result<(), TestError> {
        let before = self.leader(None).await?;
        let Some(leader) = self.shards.get(before) else {
            return Err(TestError::NoLeader);
        };
        if !leader.hand_over(None, HANDOVER_LIMIT).await {
            return Err(TestError::LeaderStays);
        }
        self.leader(Some(before)).await.map(drop)
    }

    /// Waits for a leader other than `except`, and returns its index.
    pub(crate) async fn leader(&self, except: Option<usize>) -> Result<usize, TestError> {
        let until = Instant::now() + LEADS_WITHIN;
        loop {
            let mut shards = self.shards.iter().enumerate();
            let leads = |(at, shard): &(usize, &Shard)| Some(*at) != except && shard.is_leader();
            if let Some((at, _)) = shards.find(leads) {
                return Ok(at);
            }
            if Instant::now() > until {
                return Err(TestError::NoLeader);
            }
            sleep(LEADER_LOOK).await;
        }
    }
}

impl Drop for Local {
    fn drop(&mut self) {
        self.shards.clear();
        self.end.cancel();
        // The process may end after this, so wait until the files are removed.
        self.ended.recv_timeout(2 * CLOSED_WITHIN).ok();
    }
}

type Begun = (Vec<Shard>, Vec<String>);

fn run(ends: CancellationToken, started: oneshot::Sender<Result<Begun, TestError>>) {
    let runtime = Builder::new_multi_thread()
        .worker_threads(THREADS)
        .enable_all()
        .build();
    let runtime = match runtime {
        Ok(runtime) => runtime,
        Err(error) => {
            drop(started.send(Err(error.into())));
            return;
        }
    };
    // The folder is dropped last, when the nodes have closed their files.
    let folder = runtime.block_on(async {
        let (folder, nodes) = match start_all().await {
            Ok(begun) => begun,
            Err(error) => {
                drop(started.send(Err(error)));
                return None;
            }
        };
        let shards = nodes.iter().map(|node| node.shard().clone()).collect();
        let address = |node: &Node| node.addresses().grpc.clone();
        let addresses = nodes.iter().map(address).collect();
        if started.send(Ok((shards, addresses))).is_ok() {
            ends.cancelled().await;
        }
        if timeout(CLOSED_WITHIN, join_all(nodes.into_iter().map(end)))
            .await
            .is_err()
        {
            tracing::debug!("a node still closes its files");
        }
        Some(folder)
    });
    runtime.shutdown_timeout(CLOSED_WITHIN);
    drop(folder);
}

/// Stops a node without an orderly shutdown, but so that nothing writes any more.
async fn end(node: Node) {
    node.shard().stop();
    node.raft().shutdown().await;
    node.shard().store().stop();
}

async fn start_all() -> Result<(TempDir, Vec<Node>), TestError> {
    for _ in 1..START_ATTEMPTS_MAX {
        match Box::pin(try_start()).await {
            Err(TestError::Start(error)) if matches!(*error, StartError::Listen { .. }) => {}
            started => return started,
        }
    }
    Box::pin(try_start()).await
}

async fn try_start() -> Result<(TempDir, Vec<Node>), TestError> {
    let folder = tempfile::tempdir()?;
    let members = members()?;
    let mut nodes = Vec::new();
    for id in members.keys() {
        let options = options(*id, &members, folder.path());
        match Box::pin(Node::start(options)).await {
            Ok(node) => nodes.push(node),
            Err(error) => {
                join_all(nodes.into_iter().map(end)).await;
                return Err(error.into());
            }
        }
    }
    Ok((folder, nodes))
}

/// Returns the ids of all nodes, each with a free address for Raft.
fn members() -> Result<BTreeMap<u64, String>, TestError> {
    // All listeners stay open until the end, so that their ports differ.
    let mut listeners = Vec::new();
    let mut members = BTreeMap::new();
    for id in 1..=NODES {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        members.insert(id, listener.local_addr()?.to_string());
        listeners.push(listener);
    }
    Ok(members)
}

fn options(id: u64, members: &BTreeMap<u64, String>, folder: &Path) -> NodeOptions {
    NodeOptions {
        node_id: id,
        cluster_name: "local".to_owned(),
        data_dir: folder.join(format!("node-{id}")),
        grpc_address: "127.0.0.1:0".to_owned(),
        raft_address: members.get(&id).cloned().unwrap_or_default(),
        initial_members: members.clone(),
        ..NodeOptions::default()
    }
}
