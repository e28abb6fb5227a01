//! Runs a whole cluster on one thread, with a network in memory, simulated disks, paused time and
//! seeds.

use crate::cluster::eventually;
use crate::machine::{Shared, TestMachine};
use bytes::Bytes;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use steadfast_raft::transport::memory::MemoryNetwork;
use steadfast_raft::transport::{Frame, LANE_FRAMES, Lane, LinkError, Transport, Wire};
use steadfast_raft::{ApplyMode, NodeId, Peer, RaftNode, RaftOptions, StatusExchange};
use steadfast_storage::disk::{CrashLoss, SimulatedDisk};
use steadfast_storage::log::{Log, LogOptions};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};
use tokio_stream::wrappers::ReceiverStream;
use uuid::Uuid;

/// The statuses that a node has received.
#[derive(Debug)]
pub(crate) struct Heard {
    pub(crate) status: Mutex<BTreeMap<NodeId, Bytes>>,
    /// The age of each status that was reported as fresh.
    pub(crate) fresh: Mutex<Vec<Duration>>,
    node: NodeId,
    began: Instant,
}

impl StatusExchange for Heard {
    fn status(&self) -> Bytes {
        format!("{} {}", self.node, self.began.elapsed().as_millis()).into()
    }

    fn received(&self, from: NodeId, status: Bytes, fresh: bool) {
        if fresh {
            let text = String::from_utf8(status.to_vec()).unwrap();
            let (_, made) = text.split_once(' ').unwrap();
            let made = Duration::from_millis(made.parse().unwrap());
            let age = self.began.elapsed().saturating_sub(made);
            self.fresh.lock().unwrap().push(age);
        }
        self.status.lock().unwrap().insert(from, status);
    }
}

/// A transport whose append lanes can lose all answers without an error, as on a half-open
/// connection.
#[derive(Debug)]
struct HalfOpening {
    transport: Arc<dyn Transport>,
    /// Number of times that all open append lanes were silenced.
    silences: Arc<AtomicU64>,
    /// Number of answers to entries that arrived, over all lanes.
    answers: Arc<AtomicU64>,
    /// Delay of each frame, in either direction.
    delay: Duration,
}

impl Transport for HalfOpening {
    fn connect(&self, address: &str, lane: Lane) -> BoxFuture<'static, Result<Wire, LinkError>> {
        let connect = self.transport.connect(address, lane);
        let (silences, answers) = (self.silences.clone(), self.answers.clone());
        let delay = self.delay;
        Box::pin(async move {
            let Wire { sender, receiver } = distant(connect.await?, delay);
            let opened = silences.load(Ordering::Relaxed);
            let heard = move || {
                answers.fetch_add(u64::from(lane == Lane::Append), Ordering::Relaxed);
                lane != Lane::Append || silences.load(Ordering::Relaxed) == opened
            };
            let receiver = receiver
                .filter(move |_| std::future::ready(heard()))
                .boxed();
            Ok(Wire { sender, receiver })
        })
    }
}

/// Returns a wire that delays each frame by `delay` and keeps the order. It sends 1 MB a second.
fn distant(wire: Wire, delay: Duration) -> Wire {
    if delay.is_zero() {
        return wire;
    }
    let (sender, sent) = mpsc::channel(LANE_FRAMES);
    let mut sent = delayed(ReceiverStream::new(sent).boxed(), delay);
    tokio::spawn(async move {
        while let Some(frame) = sent.next().await {
            let millis = prost::Message::encoded_len(&frame) as u64 / 1_000;
            if millis > 0 {
                tokio::time::sleep(Duration::from_millis(millis)).await;
            }
            if wire.sender.send(frame).await.is_err() {
                return;
            }
        }
    });
    Wire {
        sender,
        receiver: delayed(wire.receiver, delay),
    }
}

fn delayed(mut frames: BoxStream<'static, Frame>, delay: Duration) -> BoxStream<'static, Frame> {
    let (under_way, arriving) = mpsc::channel(LANE_FRAMES);
    tokio::spawn(async move {
        while let Some(frame) = frames.next().await {
            let arrives = (Instant::now() + delay, frame);
            if under_way.send(arrives).await.is_err() {
                return;
            }
        }
    });
    let arriving = ReceiverStream::new(arriving).then(|(at, frame)| async move {
        sleep_until(at).await;
        frame
    });
    arriving.boxed()
}

pub(crate) struct MemoryNode {
    pub(crate) node: RaftNode,
    pub(crate) machine: Shared,
    pub(crate) heard: Arc<Heard>,
    pub(crate) disk: SimulatedDisk,
    /// Duration of a sync of this node's log.
    pub(crate) sync: Arc<Mutex<Duration>>,
}

pub(crate) struct Memory {
    pub(crate) network: MemoryNetwork,
    pub(crate) nodes: Vec<MemoryNode>,
    silences: Arc<AtomicU64>,
    pub(crate) answers: Arc<AtomicU64>,
    delay: Duration,
    began: Instant,
    seed: u64,
    change: fn(&mut RaftOptions),
}

pub(crate) fn name(id: NodeId) -> String {
    format!("n{id}")
}

impl Memory {
    /// Starts three nodes that have formed a cluster.
    pub(crate) async fn three(seed: u64, change: fn(&mut RaftOptions)) -> Memory {
        Memory::voters(3, Duration::ZERO, seed, change).await
    }

    /// Does the same as [`Memory::three`], for any number of voters. Delays each frame by `delay`.
    pub(crate) async fn voters(
        voters: u64,
        delay: Duration,
        seed: u64,
        change: fn(&mut RaftOptions),
    ) -> Memory {
        let mut memory = Memory {
            network: MemoryNetwork::default(),
            nodes: Vec::new(),
            silences: Arc::default(),
            answers: Arc::default(),
            delay,
            began: Instant::now(),
            seed,
            change,
        };
        for id in 1..=voters {
            memory
                .start(id, SimulatedDisk::new(), Shared::default())
                .await;
        }
        let members: BTreeMap<NodeId, String> = (1..=voters).map(|id| (id, name(id))).collect();
        let begun = memory
            .nodes
            .iter()
            .map(|node| node.node.bootstrap(&members));
        for begun in futures::future::join_all(begun).await {
            begun.unwrap();
        }
        memory
    }

    pub(crate) fn peer(id: NodeId) -> Peer {
        let node_uuid = Uuid::from_u128(u128::from(id));
        Peer {
            raft_address: name(id),
            node_uuid,
            ..Peer::default()
        }
    }

    pub(crate) async fn start(&mut self, id: NodeId, disk: SimulatedDisk, machine: Shared) {
        let mut options = RaftOptions::new(
            id,
            Memory::peer(id),
            "memory",
            self.seed.wrapping_mul(31) + id,
        );
        options.apply = ApplyMode::Inline;
        (self.change)(&mut options);
        let (log, writer, _) = Log::open(
            Arc::new(disk.clone()),
            Path::new("/log"),
            LogOptions::default(),
        )
        .unwrap();
        let sync = Arc::new(Mutex::new(Duration::from_millis(1)));
        let latency = sync.clone();
        tokio::spawn(writer.run_on_task(move || *latency.lock().unwrap()));
        let heard = Arc::new(Heard {
            status: Mutex::default(),
            fresh: Mutex::default(),
            node: id,
            began: self.began,
        });
        let node = RaftNode::start(
            &Handle::current(),
            options,
            log,
            TestMachine(machine.clone()),
            Arc::new(HalfOpening {
                transport: self.network.transport(&name(id)),
                silences: self.silences.clone(),
                answers: self.answers.clone(),
                delay: self.delay,
            }),
            heard.clone(),
        )
        .await
        .unwrap();
        self.network.listen(&name(id), node.inbound());
        self.nodes.push(MemoryNode {
            node,
            machine,
            heard,
            disk,
            sync,
        });
    }

    /// Cuts the power of all nodes at the same moment, then restarts them.
    pub(crate) async fn power_cut(&mut self, loss: impl Fn(NodeId) -> CrashLoss) {
        let dead = std::mem::take(&mut self.nodes);
        let crashed: Vec<_> = dead
            .iter()
            .map(|node| node.disk.crash(loss(node.node.id())))
            .collect();
        for node in &dead {
            self.network.remove(&name(node.node.id()));
        }
        for (node, disk) in dead.into_iter().zip(crashed) {
            node.node.shutdown().await;
            self.start(node.node.id(), disk, node.machine.reopened())
                .await;
        }
    }

    pub(crate) fn isolate(&self, id: NodeId) {
        for other in self
            .nodes
            .iter()
            .map(|node| node.node.id())
            .filter(|other| *other != id)
        {
            self.network.cut(&name(id), &name(other));
        }
    }

    /// Makes all open append lanes lose their answers from now on. New lanes work.
    pub(crate) fn silence(&self) {
        self.silences.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) async fn leader(&self, except: Option<NodeId>) -> &MemoryNode {
        eventually("a leader", async || {
            let mut others = self
                .nodes
                .iter()
                .filter(|node| Some(node.node.id()) != except);
            others.find(|node| node.node.leadership().borrow().ready)
        })
        .await
    }

    pub(crate) fn follower(&self, leader: NodeId) -> &MemoryNode {
        self.nodes
            .iter()
            .find(|node| node.node.id() != leader)
            .unwrap()
    }

    /// Waits until all nodes have applied an entry.
    pub(crate) async fn applied(&self, index: u64) {
        for node in &self.nodes {
            node.applied(index).await;
        }
    }
}

impl MemoryNode {
    pub(crate) async fn applied(&self, index: u64) {
        eventually("an entry is applied", async || {
            self.machine
                .state()
                .position
                .filter(|position| position.index >= index)
        })
        .await;
    }
}
