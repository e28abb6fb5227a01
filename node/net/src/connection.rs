//! An accepted connection. Its first read or write does the handshake, so a slow client delays only
//! its own task.

use crate::dial::{Duplex, Stream};
use crate::handshake::{self, NO_TLS, Port, TLS_HANDSHAKE};
use crate::listener::PortCounts;
use crate::origin::{Origin, Trust};
use crate::tls::Tls;
use futures::future::BoxFuture;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Instant, Sleep, sleep};
use tonic::transport::server::Connected;

/// A connection ends when it receives nothing for a whole period of this length. A living gRPC
/// client answers a ping each minute, but pings begin only after the client's first bytes.
const SILENCE_PERIOD: Duration = Duration::from_secs(180);

/// An accepted connection. It counts against the limit of its port until it is dropped.
pub struct Connection {
    state: State,
    origin: Origin,
    counts: Arc<PortCounts>,
    period: Pin<Box<Sleep>>,
    /// Whether bytes have arrived in this period.
    has_received: bool,
    /// Whether the next read looks for a client that wants TLS from a port without it.
    looks_for_tls: bool,
}

enum State {
    /// The port has no TLS.
    Bare(TcpStream),
    Handshake(BoxFuture<'static, io::Result<(Stream, Trust)>>),
    Open(Stream),
    Failed,
}

impl std::fmt::Debug for Connection {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.origin.fmt(formatter)
    }
}

impl Connection {
    pub(crate) fn new(
        socket: TcpStream,
        origin: Origin,
        counts: Arc<PortCounts>,
        role: Option<&(Port, Option<Tls>)>,
    ) -> Connection {
        // Nagle's algorithm would let a second answer wait 40 ms. An error costs only that time.
        socket.set_nodelay(true).ok();
        counts.open.fetch_add(1, Ordering::Relaxed);
        let state = if let Some((port, Some(tls))) = role {
            State::Handshake(Box::pin(handshake::accept(socket, tls.clone(), *port)))
        } else {
            origin.trust.get_or_init(|| Trust::Unchecked);
            State::Bare(socket)
        };
        Connection {
            state,
            origin,
            counts,
            period: Box::pin(sleep(SILENCE_PERIOD)),
            has_received: false,
            looks_for_tls: matches!(role, Some((_, None))),
        }
    }

    #[must_use]
    pub fn origin(&self) -> &Origin {
        &self.origin
    }

    /// Returns the socket of a port without TLS.
    #[must_use]
    pub fn socket(&self) -> Option<&TcpStream> {
        match &self.state {
            State::Bare(socket) => Some(socket),
            State::Handshake(_) | State::Open(_) | State::Failed => None,
        }
    }

    fn stream(&mut self, context: &mut Context<'_>) -> Poll<io::Result<Pin<&mut dyn Duplex>>> {
        if let State::Handshake(handshake) = &mut self.state {
            self.state = match ready!(handshake.as_mut().poll(context)) {
                Ok((stream, trust)) => {
                    self.origin.trust.get_or_init(|| trust);
                    State::Open(stream)
                }
                Err(error) => {
                    self.counts.handshake_failed(&self.origin, &error);
                    State::Failed
                }
            };
        }
        Poll::Ready(match &mut self.state {
            State::Bare(socket) => Ok(Pin::new(socket)),
            State::Open(stream) => Ok(Pin::new(&mut **stream)),
            State::Handshake(_) | State::Failed => Err(io::ErrorKind::ConnectionAborted.into()),
        })
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.counts.open.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Connected for Connection {
    type ConnectInfo = Origin;

    fn connect_info(&self) -> Origin {
        self.origin.clone()
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = ready!(self.stream(context))?.poll_read(context, buffer);
        if read.is_ready() {
            self.has_received = true;
            if std::mem::take(&mut self.looks_for_tls)
                && buffer.filled().first() == Some(&TLS_HANDSHAKE)
            {
                self.counts.handshake_failed(&self.origin, &NO_TLS);
            }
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
        ready!(self.stream(context))?.poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.stream(context))?.poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.stream(context))?.poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.stream(context))?.poll_shutdown(context)
    }
}
