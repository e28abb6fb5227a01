//! Accepts the connections of a port, up to a limit. All ports of a node and of the proxy use this,
//! so that connections cannot take the file descriptors that the storage needs.

use futures::Stream;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, Sleep, sleep};
use tonic::transport::server::Connected;

/// Pause after a failed accept. Without free descriptors, the next one would fail at once.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Limits the warnings of a port to one in this time.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);
/// A connection ends when it receives nothing for a whole period of this length. A living gRPC
/// client answers a ping each minute, but pings begin only after the client's first bytes.
const SILENCE_PERIOD: Duration = Duration::from_secs(180);

/// The limit and the counters of a port.
#[derive(Debug, Default)]
pub struct PortCounts {
    /// Limits the open connections.
    pub limit: u64,
    pub open: AtomicU64,
    /// Connections that were reset because of the limit.
    pub refused: AtomicU64,
    pub failed_accepts: AtomicU64,
}

/// A port with a limit of connections.
#[derive(Debug)]
pub struct Listener {
    socket: TcpListener,
    counts: Arc<PortCounts>,
    warned_at: Option<Instant>,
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
            ..PortCounts::default()
        });
        Listener {
            socket,
            counts,
            warned_at: None,
            accepted: 0,
        }
    }

    pub fn counts(&self) -> Arc<PortCounts> {
        self.counts.clone()
    }

    pub fn address(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    /// Moves the port to the calling runtime.
    pub(crate) fn on_this_runtime(mut self) -> io::Result<Listener> {
        self.socket = TcpListener::from_std(self.socket.into_std()?)?;
        Ok(self)
    }

    /// Waits for a connection. Resets those beyond the limit, so that their clients try another node.
    pub async fn accept(&mut self) -> Connection {
        loop {
            let accepted = self.socket.accept().await;
            let limit = self.counts.limit;
            match accepted {
                Ok((stream, _)) if self.counts.open.load(Ordering::Relaxed) < limit => {
                    self.accepted += 1;
                    let id = ConnectionId(self.accepted);
                    return Connection::new(stream, id, self.counts.clone());
                }
                Ok((stream, _)) => {
                    self.counts.refused.fetch_add(1, Ordering::Relaxed);
                    // On an error the connection ends in the ordinary way.
                    stream.set_zero_linger().ok();
                    self.warn(&format!(
                        "the limit of {limit} connections is reached; raise the limit of open \
                         files (`ulimit -Hn`), or --max-connections of a proxy"
                    ));
                }
                // A client that has left does not delay the others.
                Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
                Err(error) => {
                    self.counts.failed_accepts.fetch_add(1, Ordering::Relaxed);
                    self.warn(&error.to_string());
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

    fn warn(&mut self, reason: &str) {
        if self
            .warned_at
            .is_none_or(|at| at.elapsed() >= WARNING_INTERVAL)
        {
            self.warned_at = Some(Instant::now());
            let port = self.address().map_or(0, |address| address.port());
            tracing::warn!(port, "a connection was not accepted: {reason}");
        }
    }
}

/// Tells the connections of a port apart. Each gRPC request has it in its extensions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConnectionId(pub u64);

/// An accepted connection. It counts against the limit of its port until it is dropped.
#[derive(Debug)]
pub struct Connection {
    stream: TcpStream,
    id: ConnectionId,
    counts: Arc<PortCounts>,
    period: Pin<Box<Sleep>>,
    /// Whether bytes have arrived in this period.
    has_received: bool,
}

impl Connection {
    fn new(stream: TcpStream, id: ConnectionId, counts: Arc<PortCounts>) -> Connection {
        // Nagle's algorithm would let a second answer wait 40 ms. An error costs only that time.
        stream.set_nodelay(true).ok();
        counts.open.fetch_add(1, Ordering::Relaxed);
        Connection {
            stream,
            id,
            counts,
            period: Box::pin(sleep(SILENCE_PERIOD)),
            has_received: false,
        }
    }

    pub fn stream(&self) -> &TcpStream {
        &self.stream
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.counts.open.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Connected for Connection {
    type ConnectInfo = ConnectionId;

    fn connect_info(&self) -> ConnectionId {
        self.id
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        if read.is_ready() {
            self.has_received = true;
            return read;
        }
        loop {
            ready!(self.period.as_mut().poll(context));
            if !std::mem::take(&mut self.has_received) {
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            }
            self.period.as_mut().reset(Instant::now() + SILENCE_PERIOD);
        }
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncReadExt;

    async fn full_port() -> (Listener, TcpStream, Connection) {
        let mut listener = Listener::new(TcpListener::bind("127.0.0.1:0").await.unwrap(), 1);
        let client = TcpStream::connect(listener.address().unwrap()).await;
        let accepted = listener.accept().await;
        (listener, client.unwrap(), accepted)
    }

    #[tokio::test]
    async fn accepted_connections_send_small_answers_at_once() {
        assert!(full_port().await.2.stream().nodelay().unwrap());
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
