//! Accepts the connections of a port, up to a limit. All ports of a node and of the proxy use this,
//! so that connections cannot take the file descriptors that the storage needs.

use crate::connection::Connection;
use crate::handshake::Port;
use crate::origin::{ConnectionId, Origin};
use crate::tls::Tls;
use futures::Stream;
use parking_lot::Mutex;
use std::convert::Infallible;
use std::fmt::Display;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::time::{Instant, sleep};

/// Pause after a failed accept. Without free descriptors, the next one would fail at once.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Limits the warnings of a port to one in this time.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// The limit and the counters of a port.
#[derive(Debug, Default)]
pub struct PortCounts {
    /// Limits the open connections.
    pub limit: u64,
    pub open: AtomicU64,
    /// Connections that were reset because of the limit.
    pub refused: AtomicU64,
    pub failed_accepts: AtomicU64,
    pub failed_handshakes: AtomicU64,
    port: u16,
    warned_at: Mutex<Option<Instant>>,
}

impl PortCounts {
    pub(crate) fn handshake_failed(&self, origin: &Origin, why: &dyn Display) {
        self.failed_handshakes.fetch_add(1, Ordering::Relaxed);
        self.warn(&format_args!("TLS with {} failed: {why}", origin.address));
    }

    fn warn(&self, reason: &dyn Display) {
        let mut warned_at = self.warned_at.lock();
        if warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            *warned_at = Some(Instant::now());
            tracing::warn!(port = self.port, "a connection was not accepted: {reason}");
        }
    }
}

/// A port with a limit of connections.
#[derive(Debug)]
pub struct Listener {
    socket: TcpListener,
    counts: Arc<PortCounts>,
    /// `None` for a port that only passes bytes on.
    role: Option<(Port, Option<Tls>)>,
    accepted: u64,
}

impl From<TcpListener> for Listener {
    /// Sets no limit.
    fn from(socket: TcpListener) -> Listener {
        Listener::new(socket, u64::MAX)
    }
}

impl Listener {
    pub fn new(socket: TcpListener, limit: u64) -> Listener {
        let counts = Arc::new(PortCounts {
            limit,
            port: socket.local_addr().map_or(0, |address| address.port()),
            ..PortCounts::default()
        });
        Listener {
            socket,
            counts,
            role: None,
            accepted: 0,
        }
    }

    /// Makes this a port of a node, with TLS if the node has certificates.
    #[must_use]
    pub fn serving(mut self, port: Port, tls: Option<Tls>) -> Listener {
        self.role = Some((port, tls));
        self
    }

    pub fn counts(&self) -> Arc<PortCounts> {
        self.counts.clone()
    }

    pub fn address(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    /// Moves the port to the calling runtime.
    pub fn on_this_runtime(mut self) -> io::Result<Listener> {
        self.socket = TcpListener::from_std(self.socket.into_std()?)?;
        Ok(self)
    }

    /// Waits for a connection. Resets those beyond the limit, so that their clients try another node.
    pub async fn accept(&mut self) -> Connection {
        loop {
            let accepted = self.socket.accept().await;
            let limit = self.counts.limit;
            match accepted {
                Ok((stream, address)) if self.counts.open.load(Ordering::Relaxed) < limit => {
                    self.accepted += 1;
                    let (id, trust) = (ConnectionId(self.accepted), Arc::default());
                    let origin = Origin { id, address, trust };
                    let counts = self.counts.clone();
                    return Connection::new(stream, origin, counts, self.role.as_ref());
                }
                Ok((stream, _)) => {
                    self.counts.refused.fetch_add(1, Ordering::Relaxed);
                    // On an error the connection ends in the ordinary way.
                    stream.set_zero_linger().ok();
                    self.counts.warn(&format!(
                        "the limit of {limit} connections is reached; raise the limit of open \
                         files (`ulimit -Hn`), or --max-connections of a proxy"
                    ));
                }
                // A client that has left does not delay the others.
                Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
                Err(error) => {
                    self.counts.failed_accepts.fetch_add(1, Ordering::Relaxed);
                    self.counts.warn(&error);
                    sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    /// Returns the connections in the form that a gRPC server takes.
    pub fn incoming(self) -> impl Stream<Item = Result<Connection, Infallible>> {
        futures::stream::unfold(self, |mut listener| async move {
            Some((Ok(listener.accept().await), listener))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncReadExt;
    use tokio::net::TcpStream;

    async fn full_port() -> (Listener, TcpStream, Connection) {
        let mut listener = Listener::new(TcpListener::bind("127.0.0.1:0").await.unwrap(), 1);
        let client = TcpStream::connect(listener.address().unwrap()).await;
        let accepted = listener.accept().await;
        (listener, client.unwrap(), accepted)
    }

    #[tokio::test]
    async fn accepted_connections_send_small_answers_at_once() {
        assert!(full_port().await.2.socket().unwrap().nodelay().unwrap());
    }

    #[tokio::test]
    async fn a_connection_beyond_the_limit_is_reset_until_another_ends() {
        let (mut listener, _client, first) = full_port().await;
        let address = listener.address().unwrap();
        let mut second = TcpStream::connect(address).await.unwrap();
        tokio::select! {
            _ = listener.accept() => panic!("the limit is one connection"),
            read = second.read_u8() => assert!(read.is_err()),
        }
        drop(first);
        let _third = TcpStream::connect(address).await.unwrap();
        listener.accept().await;
        assert_eq!(listener.counts.refused.load(Ordering::Relaxed), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_sends_nothing_loses_its_connection() {
        let (_listener, _client, mut accepted) = full_port().await;
        let error = accepted.read_u8().await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }
}
