//! The nodes behind the proxy, and their last known health.

use super::resets::{PATIENCE_MAX, PATIENCE_MIN, Resets};
use crate::cli::http_get::HttpConnection;
use parking_lot::Mutex;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use steadfast_net::Dialer;
use steadfast_raft::Watchdog;
use steadfast_server::http::LeaderAnswer;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

/// Limits the wait for a connection. A node's system accepts it even while the node is slow.
const CONNECT_LIMIT: Duration = Duration::from_secs(1);
/// Limits the nodes that the proxy adds to its list, counted with those that it was started with.
pub(super) const NODES_MAX: usize = 64;

/// The addresses of one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Backend {
    /// For clients.
    pub grpc: String,
    /// For health probes and HTTP clients.
    pub http: String,
}

/// The kind of addresses to which a proxy connects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lane {
    /// The nodes' gRPC addresses.
    Grpc,
    /// The nodes' HTTP addresses.
    Http,
}

/// The health of a node, from its last answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Health {
    /// The node refused the probe, or has not been asked yet.
    Down,
    /// The answer is late. The node may be slow, paused or cut off.
    Silent,
    /// The node runs but cannot serve: there is no leader, or the node cannot reach the leader.
    Waiting,
    /// The node serves by forwarding calls to the leader.
    Serves,
    /// The node is the leader and serves.
    Leads,
}

/// A node as the proxy sees it.
#[derive(Debug)]
pub struct Node {
    backend: Backend,
    health: watch::Sender<Health>,
    /// Counts how often the connections to this node were reset. Each change resets them.
    cut: watch::Sender<u64>,
    has_warned: AtomicBool,
}

impl Node {
    /// Returns the address for a lane.
    pub fn address(&self, lane: Lane) -> &str {
        match lane {
            Lane::Grpc => &self.backend.grpc,
            Lane::Http => &self.backend.http,
        }
    }

    /// Returns a receiver that changes when the connections to this node must be reset.
    pub fn cut(&self) -> watch::Receiver<u64> {
        self.cut.subscribe()
    }
}

/// All nodes behind a proxy.
#[derive(Debug, Clone)]
pub struct Backends {
    /// Filled from the front. A node keeps its place, because callers hold indexes.
    nodes: Arc<[OnceLock<Node>]>,
    stop: CancellationToken,
    dialer: Dialer,
    turn: Arc<AtomicUsize>,
    resets: Arc<Mutex<Resets>>,
    /// Changes whenever the health of a node changes.
    changes: watch::Sender<u64>,
}

impl Backends {
    /// Probes the nodes until `stop`.
    pub fn watch(backends: Vec<Backend>, stop: CancellationToken) -> Backends {
        Self::watch_with(backends, Dialer::Plaintext, stop)
    }

    /// As [`Backends::watch`], for nodes that may need TLS.
    pub fn watch_with(backends: Vec<Backend>, dialer: Dialer, stop: CancellationToken) -> Backends {
        let places = 0..NODES_MAX.max(backends.len());
        let all = Backends {
            nodes: places.map(|_| OnceLock::new()).collect(),
            stop,
            dialer,
            turn: Arc::default(),
            resets: Arc::new(Mutex::new(Resets::new(0))),
            changes: watch::Sender::new(0),
        };
        for backend in backends {
            assert!(all.add(backend), "each given node has a place");
        }
        all
    }

    /// Probes one more node. Returns false if the list is full.
    pub(super) fn add(&self, backend: Backend) -> bool {
        let mut resets = self.resets.lock();
        let index = self.len();
        let Some(place) = self.nodes.get(index) else {
            return false;
        };
        resets.add_node();
        place.get_or_init(|| Node {
            backend,
            health: watch::Sender::new(Health::Down),
            cut: watch::Sender::new(0),
            has_warned: AtomicBool::new(false),
        });
        let all = self.clone();
        Watchdog::current().task("probe", async move {
            all.stop.run_until_cancelled(all.probe(index)).await
        });
        true
    }

    pub fn len(&self) -> usize {
        self.nodes.iter().map_while(OnceLock::get).count()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the nodes to try for a new connection, best first: the leader, then the nodes that
    /// serve, in rotation, then the waiting nodes, whose callers wait until there is a leader,
    /// then the silent ones.
    pub fn order(&self) -> Vec<usize> {
        let turn = self.turn.fetch_add(1, Ordering::Relaxed);
        let count = self.len();
        let mut order: Vec<(Health, usize)> = (0..count)
            .map(|offset| (turn.wrapping_add(offset)) % count)
            .map(|index| (*self.node(index).health.borrow(), index))
            .filter(|(health, _)| *health != Health::Down)
            .collect();
        order.sort_by_key(|(health, _)| std::cmp::Reverse(*health));
        order.into_iter().map(|(_, index)| index).collect()
    }

    /// Returns a node by an index from [`Backends::order`].
    pub fn node(&self, index: usize) -> &Node {
        self.nodes[index]
            .get()
            .expect("the index is below the length")
    }

    /// Returns a receiver that changes when the health of any node changes.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    async fn probe(&self, index: usize) {
        let node = self.node(index);
        let mut connection = None;
        let mut due = Instant::now();
        loop {
            sleep_until(due).await;
            self.resets.lock().asked(index, Instant::now());
            let mut answer = std::pin::pin!(ask_health(&mut connection, &self.dialer, node));
            let health = match timeout(PATIENCE_MIN, &mut answer).await {
                Ok(health) => health,
                Err(_) => {
                    self.set_health(node, Health::Silent);
                    answer.await
                }
            };
            self.set_health(node, health);
            due = self.note_answer(index, health, due);
        }
    }

    fn set_health(&self, node: &Node, health: Health) {
        if node.health.send_replace(health) != health {
            self.changes.send_modify(|times| *times += 1);
        }
    }

    /// Resets the connections that the answer speaks against. Returns when the next probe is due.
    fn note_answer(&self, index: usize, health: Health, due: Instant) -> Instant {
        let (mut resets, now) = (self.resets.lock(), Instant::now());
        for reset in resets.answered(index, health, due, now) {
            let Node { backend, cut, .. } = self.node(reset);
            if !cut.is_closed() {
                tracing::info!(
                    node = backend.grpc,
                    connections = cut.receiver_count(),
                    "the proxy resets the connections to a node, because another serves instead"
                );
                cut.send_modify(|times| *times += 1);
            }
        }
        now.max(due + resets.interval(now))
    }
}

async fn ask_health(
    connection: &mut Option<HttpConnection>,
    dialer: &Dialer,
    node: &Node,
) -> Health {
    match ask(connection, dialer, &node.backend.http).await {
        Ok(LeaderAnswer { ready: false, .. }) => Health::Waiting,
        Ok(LeaderAnswer { leads: true, .. }) => Health::Leads,
        Ok(_) => Health::Serves,
        Err(error) => {
            *connection = None;
            let text = error.to_string();
            if text.contains("TLS") && !node.has_warned.swap(true, Ordering::Relaxed) {
                let node = &node.backend.http;
                // A node that stops also ends a handshake without an answer.
                let advice = match text.contains("does not answer") {
                    true => "the node has just stopped, or it has no TLS",
                    false => "check --tls-ca-path",
                };
                tracing::warn!(node, "cannot probe a node: {text}; {advice}");
            }
            if error.kind() == io::ErrorKind::TimedOut {
                Health::Silent
            } else {
                Health::Down
            }
        }
    }
}

async fn ask(
    connection: &mut Option<HttpConnection>,
    dialer: &Dialer,
    address: &str,
) -> io::Result<LeaderAnswer> {
    if connection.is_none() {
        *connection = Some(HttpConnection::dial(dialer, address, CONNECT_LIMIT).await?);
    }
    let Some(open) = connection.as_mut() else {
        return Err(io::ErrorKind::NotConnected.into());
    };
    let (code, body) = open.get("/leader", PATIENCE_MAX).await?;
    if code != 200 {
        return Err(io::Error::other(String::from_utf8_lossy(&body).trim()));
    }
    serde_json::from_slice(&body).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn one_node_too_many_is_not_added() {
        let stop = CancellationToken::new();
        stop.cancel();
        let (grpc, http) = (String::new(), String::new());
        let backend = Backend { grpc, http };
        let all = Backends::watch(vec![backend.clone(); NODES_MAX - 1], stop);
        assert!(all.add(backend.clone()) && !all.add(backend));
        assert_eq!(all.len(), NODES_MAX);
    }
}
