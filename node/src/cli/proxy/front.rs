//! Accepts connections and forwards their bytes.

use crate::cli::proxy::backend::{Backends, Lane};
use socket2::{SockRef, TcpKeepalive};
use std::sync::Arc;
use std::time::Duration;
use steadfast_net::{Connection, Listener};
use steadfast_raft::Watchdog;
use steadfast_server::open_files;
use tokio::io::copy_bidirectional_with_sizes;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

/// Limits the open connections. Each needs two descriptors and two buffers of [`COPY_BYTES`]. So
/// the buffers stay below 64 MiB.
pub const CONNECTIONS_MAX: u32 = 1_024;
/// The frequent gRPC messages of this project fit into one buffer.
const COPY_BYTES: usize = 16 << 10;
/// A new connection waits this long for a node that serves. Two elections may take this long.
const NODE_WAIT: Duration = Duration::from_secs(5);
/// Limits the time to connect to one node.
const CONNECT_LIMIT: Duration = Duration::from_millis(500);
/// Descriptors that connections leave for probes, ports, and the files and children of `dev`.
const FILES_KEPT: u64 = 64;
/// Interval of TCP's own probes. They end a connection whose machine is gone or has restarted, even
/// if no other node serves. The system of a slow node answers them.
const KEEP_ALIVE: Duration = Duration::from_secs(2);

/// Accepts the connections of one lane.
#[derive(Debug)]
pub struct Front {
    pub lane: Lane,
    pub backends: Backends,
    /// Limits the open connections.
    pub connections: u32,
}

impl Front {
    /// Accepts connections until `stop`, which also ends the open ones.
    pub async fn serve(self, listener: TcpListener, stop: CancellationToken) {
        let mut listener = Listener::new(listener, self.limit());
        let (front, watchdog) = (Arc::new(self), Watchdog::current());
        while let Some(client) = stop.run_until_cancelled(listener.accept()).await {
            let (front, stop) = (front.clone(), stop.clone());
            watchdog.task("proxy connection", async move {
                stop.run_until_cancelled(front.carry(client)).await
            });
        }
    }

    /// Returns the limit of connections, lowered to what the limit of open files allows.
    fn limit(&self) -> u64 {
        let both_lanes = open_files::limit().saturating_sub(FILES_KEPT) / 2;
        let share = match self.lane {
            Lane::Grpc => both_lanes - both_lanes / 16,
            Lane::Http => both_lanes / 16,
        };
        share.max(1).min(self.connections.into())
    }

    async fn carry(&self, mut client: Connection) {
        let Some((mut node, mut cut)) = self.connect().await else {
            return reset(client.socket());
        };
        // Errors are ignored: without no-delay, some messages only take 40 ms longer.
        node.set_nodelay(true).ok();
        let probes = TcpKeepalive::new()
            .with_time(KEEP_ALIVE)
            .with_interval(KEEP_ALIVE);
        SockRef::from(&node).set_tcp_keepalive(&probes).ok();
        let copied = tokio::select! {
            copied = copy_bidirectional_with_sizes(&mut client, &mut node, COPY_BYTES, COPY_BYTES) => copied.is_ok(),
            _ = cut.changed() => false,
        };
        if !copied {
            reset(client.socket());
            reset(Some(&node));
        }
    }

    /// Connects to the best node, and returns a receiver that changes when the connection must be reset.
    async fn connect(&self) -> Option<(TcpStream, tokio::sync::watch::Receiver<u64>)> {
        let deadline = Instant::now() + NODE_WAIT;
        let mut changes = self.backends.changes();
        loop {
            // A proxy that stood still beyond the deadline tries once more.
            let is_last = Instant::now() >= deadline;
            changes.mark_unchanged();
            for index in self.backends.order() {
                let node = self.backends.node(index);
                let cut = node.cut();
                let connecting = TcpStream::connect(node.address(self.lane));
                if let Ok(Ok(stream)) = timeout(CONNECT_LIMIT, connecting).await {
                    return Some((stream, cut));
                }
            }
            if is_last {
                return None;
            }
            // A repeated probe result is no change, so this also retries without a change.
            let again = deadline.min(Instant::now() + CONNECT_LIMIT);
            timeout_at(again, changes.changed()).await.ok();
        }
    }
}

/// Makes the connection end with a reset, so that the other side learns at once that its calls are lost.
fn reset(stream: Option<&TcpStream>) {
    // On an error the connection ends in the ordinary way, which callers also handle.
    stream.and_then(|stream| stream.set_zero_linger().ok());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::proxy::backend::Backend;
    use std::sync::Mutex;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    /// Starts a node that answers `/leader` with a text, and sends its name on its gRPC port.
    async fn node(name: &'static str, answer: Arc<Mutex<&'static str>>) -> Backend {
        let grpc = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let http = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let backend = Backend {
            grpc: grpc.local_addr().unwrap().to_string(),
            http: http.local_addr().unwrap().to_string(),
        };
        tokio::spawn(async move {
            loop {
                let (mut stream, _) = grpc.accept().await.unwrap();
                tokio::spawn(async move {
                    stream.write_all(name.as_bytes()).await.unwrap();
                    stream.read_to_end(&mut Vec::new()).await.ok();
                });
            }
        });
        tokio::spawn(async move {
            loop {
                let (mut stream, _) = http.accept().await.unwrap();
                let answer = answer.clone();
                tokio::spawn(async move {
                    let mut request = [0; 1024];
                    while stream.read(&mut request).await.is_ok_and(|read| read > 0) {
                        let body = *answer.lock().unwrap();
                        let text = format!(
                            "HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}",
                            body.len()
                        );
                        stream.write_all(text.as_bytes()).await.unwrap();
                    }
                });
            }
        });
        backend
    }

    const LEADS: &str = r#"{"node_id":1,"leads":true,"ready":true,"leader_grpc":null}"#;
    const SERVES: &str = r#"{"node_id":2,"leads":false,"ready":true,"leader_grpc":null}"#;
    const WAITS: &str = r#"{"node_id":1,"leads":false,"ready":false,"leader_grpc":null}"#;

    async fn greeting(stream: &mut TcpStream) -> String {
        let mut text = [0; 3];
        stream.read_exact(&mut text).await.unwrap();
        String::from_utf8_lossy(&text).to_string()
    }

    #[tokio::test]
    async fn connections_follow_the_leader_and_leave_a_node_that_stopped() {
        let said = [Arc::new(Mutex::new(LEADS)), Arc::new(Mutex::new(SERVES))];
        let nodes = vec![
            node("one", said[0].clone()).await,
            node("two", said[1].clone()).await,
        ];
        let stop = CancellationToken::new();
        let backends = Backends::watch(nodes, stop.clone());
        let mut changes = backends.changes();
        while backends.order().len() < 2 {
            changes.changed().await.unwrap();
        }
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let front = Front {
            lane: Lane::Grpc,
            backends,
            connections: 2,
        };
        tokio::spawn(front.serve(listener, stop.clone()));

        let mut first = TcpStream::connect(address).await.unwrap();
        assert_eq!(greeting(&mut first).await, "one");

        // Node 1 loses its leader while node 2 serves.
        *said[0].lock().unwrap() = WAITS;
        *said[1].lock().unwrap() = LEADS;
        let end = timeout(Duration::from_secs(20), first.read(&mut [0; 8])).await;
        assert!(matches!(end, Ok(Err(_))), "no reset: {end:?}");

        let mut second = TcpStream::connect(address).await.unwrap();
        assert_eq!(greeting(&mut second).await, "two");
        let mut third = TcpStream::connect(address).await.unwrap();
        assert_eq!(greeting(&mut third).await, "two");
        // Two connections are the limit, so a third open one is reset.
        let mut fourth = TcpStream::connect(address).await.unwrap();
        assert!(fourth.read_exact(&mut [0; 3]).await.is_err());
        stop.cancel();
    }
}
