//! Connections to other nodes' gRPC ports.

use super::body::WholeAnswer;
use crate::api::{HEADER_BYTES_MAX, STREAMS_MAX};
use futures::future::BoxFuture;
use h2::Reason;
use http::{Request, Response};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use steadfast_net::Dialer;
use tonic::body::Body;
use tonic::transport::Channel;
use tower::{Service, ServiceExt};

/// Limit of a connection attempt with its handshake. A node on the same network answers much faster.
const CONNECT: Duration = Duration::from_millis(500);
/// Interval between pings. A leader that disappears silently is noticed after two of them.
const KEEP_ALIVE: Duration = Duration::from_secs(1);
/// Limit of open connections, more than a cluster's members need. All are dropped when it is
/// reached.
const CONNECTIONS_MAX: usize = 64;
/// Limit of connections for polls to one address. They have room for more polls than a leader
/// accepts.
const POLL_CONNECTIONS_MAX: u8 = 8;
/// Number of the connection for all calls that are no polls.
const SHORT_CALLS: u8 = 0;

/// A call that got no answer.
#[derive(Debug)]
pub(super) struct CallFailure {
    /// Whether the other node may have seen the call.
    pub(super) was_sent: bool,
}

/// Connections to each address, by number. Waiting polls have connections of their own, so that they
/// do not use up the streams of short calls. Another connection is opened when all are full.
#[derive(Debug, Default)]
pub(crate) struct Channels(Mutex<BTreeMap<(String, u8), Connection>>, Dialer);

#[derive(Debug, Clone)]
struct Connection {
    channel: Channel,
    /// Counts the calls, because each call holds a clone.
    calls: Arc<()>,
}

impl Connection {
    fn is_full(&self) -> bool {
        let calls = Arc::strong_count(&self.calls) - 1;
        calls >= usize::try_from(STREAMS_MAX).unwrap_or(usize::MAX)
    }
}

impl Channels {
    pub(super) fn new(dialer: Dialer) -> Self {
        Self(Mutex::default(), dialer)
    }

    /// Sends a call and collects its whole answer. The future is boxed, so that it does not enlarge
    /// the calls that a leader answers.
    pub(super) fn send<'a>(
        &'a self,
        address: &'a str,
        is_poll: bool,
        request: Request<Body>,
    ) -> BoxFuture<'a, Result<Response<WholeAnswer>, CallFailure>> {
        Box::pin(self.exchange(address, is_poll, request))
    }

    async fn exchange(
        &self,
        address: &str,
        is_poll: bool,
        request: Request<Body>,
    ) -> Result<Response<WholeAnswer>, CallFailure> {
        let mut connection = self
            .connection(address, is_poll)
            .ok_or(CallFailure { was_sent: false })?;
        let ready = connection
            .channel
            .ready()
            .await
            .map_err(|_| CallFailure { was_sent: false })?;
        let response = ready.call(request).await.map_err(|error| {
            tracing::debug!(%error, address, "a forwarded call failed");
            CallFailure {
                was_sent: !is_unprocessed(&error),
            }
        })?;
        let (parts, body) = response.into_parts();
        match WholeAnswer::of(body).await {
            Some(whole) => Ok(Response::from_parts(parts, whole)),
            None => Err(CallFailure { was_sent: true }),
        }
    }

    fn connection(&self, address: &str, is_poll: bool) -> Option<Connection> {
        let mut connections = self.0.lock();
        let mut key = (address.to_owned(), SHORT_CALLS);
        if is_poll {
            key.1 = 1;
            while key.1 < POLL_CONNECTIONS_MAX
                && connections.get(&key).is_some_and(Connection::is_full)
            {
                key.1 += 1;
            }
        }
        if let Some(connection) = connections.get(&key) {
            return Some(connection.clone());
        }
        if connections.len() >= CONNECTIONS_MAX {
            connections.clear();
        }
        let endpoint = Dialer::endpoint(address).ok()?;
        let endpoint = endpoint
            .connect_timeout(CONNECT)
            .http2_max_header_list_size(HEADER_BYTES_MAX)
            .http2_keep_alive_interval(KEEP_ALIVE)
            .keep_alive_timeout(KEEP_ALIVE)
            .keep_alive_while_idle(true)
            .initial_connection_window_size(Some(16 * 1024 * 1024))
            .initial_stream_window_size(Some(1024 * 1024));
        let channel = self.1.lazy_channel(&endpoint);
        let calls = Arc::new(());
        let connection = Connection { channel, calls };
        connections.insert(key, connection.clone());
        Some(connection)
    }
}

/// Returns whether the other node has not seen the call and never will. There was no connection, or
/// it ended before the call was sent, or the other node said that it ignores the call (RFC 9113, 6.8
/// and 8.7). A leader that stops in order ends its connections like this.
fn is_unprocessed(error: &(dyn std::error::Error + 'static)) -> bool {
    let mut source = Some(error);
    while let Some(error) = source {
        let by_http2 = error.downcast_ref::<h2::Error>().is_some_and(|error| {
            let goes_away = error.is_go_away() && error.reason() == Some(Reason::NO_ERROR);
            let refuses = error.is_reset() && error.reason() == Some(Reason::REFUSED_STREAM);
            error.is_remote() && (goes_away || refuses)
        });
        let unsent = error
            .downcast_ref::<hyper::Error>()
            .is_some_and(hyper::Error::is_canceled);
        if by_http2 || unsent || error.is::<tonic::ConnectError>() {
            return true;
        }
        source = error.source();
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;
    use hyper_util::rt::{TokioExecutor, TokioIo};
    use std::io::ErrorKind;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};

    const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    const SETTINGS: [u8; 9] = [0, 0, 0, 4, 0, 0, 0, 0, 0];
    const HEADERS: u8 = 1;
    /// Room for the other headers of an error.
    const OTHER_HEADERS: usize = 1024;

    fn call() -> Request<Body> {
        call_of("/service/Method")
    }

    fn call_of(path: &str) -> Request<Body> {
        let request = Request::builder().method("POST").uri(path);
        request.body(Body::empty()).expect("a request")
    }

    /// Answers the calls of one connection. Only `/last` lets the call of `/waits` end, and all
    /// others get an error with a message of `bytes`.
    async fn answer_with_errors(listener: TcpListener, bytes: usize) -> Result<(), h2::Error> {
        let (connection, _) = listener.accept().await.expect("a connection");
        let mut connection = h2::server::handshake(connection).await?;
        let mut waiting = None;
        while let Some(call) = connection.accept().await {
            let (request, mut answer) = call?;
            match request.uri().path() {
                "/waits" => waiting = Some(answer),
                "/last" => {
                    for mut answer in waiting.take().into_iter().chain([answer]) {
                        answer.send_response(Response::new(()), true)?;
                    }
                }
                _ => {
                    let error = Response::builder().header("grpc-message", "x".repeat(bytes));
                    let error = error.body(()).expect("a valid header");
                    answer.send_response(error, true)?;
                }
            }
        }
        Ok(())
    }

    /// Reads a call, then sends GOAWAY without an error, with `last` as the last processed stream.
    async fn go_away(mut connection: TcpStream, last: u8) -> std::io::Result<()> {
        connection.write_all(&SETTINGS).await?;
        connection.read_exact(&mut [0; PREFACE.len()]).await?;
        loop {
            let mut frame = [0; 9];
            connection.read_exact(&mut frame).await?;
            let length = u32::from_be_bytes([0, frame[0], frame[1], frame[2]]);
            let mut content = vec![0; usize::try_from(length).map_err(|_| ErrorKind::InvalidData)?];
            connection.read_exact(&mut content).await?;
            if frame[3] == HEADERS {
                break;
            }
        }
        let goes_away = [0, 0, 8, 7, 0, 0, 0, 0, 0, 0, 0, 0, last, 0, 0, 0, 0];
        connection.write_all(&goes_away).await?;
        connection.shutdown().await
    }

    #[tokio::test]
    async fn a_node_that_goes_away_has_seen_only_the_calls_that_it_names() {
        for (last, was_sent) in [(0, false), (1, true)] {
            let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
            let address = listener.local_addr().expect("its address").to_string();
            let server = tokio::spawn(async move {
                let (connection, _) = listener.accept().await?;
                go_away(connection, last).await
            });
            let sent = Channels::default().send(&address, false, call()).await;
            let failed = sent.expect_err("no answer came");
            assert_eq!(failed.was_sent, was_sent, "done up to stream {last}");
            server.await.expect("no panic").expect("a whole call");
        }
    }

    #[tokio::test]
    async fn polls_have_connections_of_their_own_and_one_more_when_those_are_full() {
        let channels = Channels::default();
        let connection = |is_poll| channels.connection("127.0.0.1:1", is_poll);
        let short = connection(false).expect("an address");
        let polls: Vec<_> = (0..=STREAMS_MAX).map(|_| connection(true)).collect();
        let numbers = || {
            let connections = channels.0.lock();
            connections.keys().map(|(_, number)| *number).collect()
        };
        let opened: Vec<u8> = numbers();
        assert_eq!(opened, [SHORT_CALLS, 1, 2]);
        drop(polls);
        let again = connection(true).expect("an address");
        assert_eq!(Arc::strong_count(&again.calls), 2, "the first has room");
        assert_eq!(Arc::strong_count(&short.calls), 2);
        assert_eq!(numbers(), opened);
    }

    #[tokio::test]
    async fn a_call_whose_turn_did_not_come_before_the_connection_ended_was_not_sent() {
        let (near, _far) = tokio::io::duplex(1024);
        let (mut sender, connection) =
            hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(near))
                .await
                .expect("a connection");
        let answer = sender.send_request(call());
        drop(connection);
        let error = answer.await.expect_err("nobody answers");
        assert!(is_unprocessed(&error), "{error:?}");
    }

    #[tokio::test]
    async fn a_long_error_arrives_whole_and_other_calls_on_its_connection_go_on() {
        let longest = usize::try_from(HEADER_BYTES_MAX).expect("64 bits") - OTHER_HEADERS;
        for bytes in [20 << 10, 70 << 10, longest] {
            let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
            let address = listener.local_addr().expect("its address").to_string();
            let server = tokio::spawn(answer_with_errors(listener, bytes));
            let channels = Channels::default();
            let send = |path| channels.send(&address, false, call_of(path));
            let others = async {
                let error = send("/fails").await.expect("an answer");
                assert_eq!(error.headers()["grpc-message"].len(), bytes);
                send("/last").await.expect("the connection is still open");
            };
            let (waited, ()) = tokio::join!(send("/waits"), others);
            waited.expect("the error did not end this call");
            drop(channels);
            server.await.expect("no panic").expect("no error");
        }
    }

    #[tokio::test]
    async fn an_address_beyond_the_limit_gets_a_connection_too() {
        let channels = Channels::default();
        for node in 0..=CONNECTIONS_MAX {
            // A connection opens only at its first call.
            assert!(
                channels
                    .connection(&format!("node-{node}.invalid:1"), false)
                    .is_some()
            );
            assert!(channels.0.lock().len() <= CONNECTIONS_MAX);
        }
    }

    #[tokio::test]
    async fn forwarded_calls_finish_or_stay_unsent_while_their_connections_age() {
        const AGE: Duration = Duration::from_millis(40);
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address").to_string();
        let seen = Arc::new(Mutex::new(0));
        let counter = seen.clone();
        let slow = tower::service_fn(move |_: Request<Body>| {
            *counter.lock() += 1;
            async {
                tokio::time::sleep(3 * AGE).await;
                Ok::<_, std::convert::Infallible>(Response::new(Body::empty()))
            }
        });
        let incoming = steadfast_net::Listener::from(listener).incoming();
        let leader = tonic::transport::Server::builder().max_connection_age(AGE);
        tokio::spawn(leader.serve_with_incoming(slow, incoming));
        let (channels, address) = (&Channels::default(), &address);
        let calls = (0..400).map(|number| async move {
            tokio::time::sleep(Duration::from_millis(number)).await;
            while let Err(failure) = channels
                .send(address, false, Request::new(Body::empty()))
                .await
            {
                assert!(!failure.was_sent, "the outcome of call {number} is unknown");
            }
        });
        futures::future::join_all(calls).await;
        assert_eq!(*seen.lock(), 400);
    }
}
