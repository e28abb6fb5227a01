//! The last layer: answers a call here, or sends it to the leader.
//!
//! A node that does not lead forwards the message unchanged over HTTP/2, for one hop, and returns
//! the answer (decision 0005). If the leader may have seen a call before it was lost, the call is
//! sent again only if that is harmless. Every other call returns UNAVAILABLE. The caller's own
//! retry is harmless, because each RPC is idempotent by its natural key.

use super::body::{WholeAnswer, full};
use super::channels::Channels;
use super::pack::Packer;
use super::poll::guard_task;
use super::room::Room;
use super::{Answer, Call, Facts, malformed, right};
use crate::access::Security;
use crate::api::Api;
use crate::api::call::{FORWARDED_HEADER, parse_timeout, timeout_text};
use crate::api::deliver::Delivered;
use crate::api::rpc::{Kind, Rpc};
use crate::api::status::{NOT_LEADER_HEADER, convert_unavailable};
use crate::shard::worker_key;
use crate::shard::{LEADER_WAIT, Shard, Unavailable};
use bytes::Bytes;
use futures::future::BoxFuture;
use http::{HeaderMap, HeaderValue, Request, Response, request};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use steadfast_net::Origin;
use tokio::time::{Instant, sleep_until, timeout_at};
use tonic::body::Body;
use tonic::service::Routes;
use tonic::{Code, Status};
use tower::Service;

/// Pause before the next search for a leader, to spare a node that has just lost the leadership.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// Interval of the search while no leader is ready.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// Limit of a call through another node, for callers without a deadline or with a longer one.
pub(super) const NO_DEADLINE: Duration = Duration::from_secs(90);
/// How long the node waits beyond a deadline for the leader's own answer, which is preferred.
const DEADLINE_GRACE: Duration = Duration::from_millis(200);

/// The service at the bottom of the stack.
#[derive(Clone)]
pub(super) struct Forward(Arc<Forwarder>);

pub(super) struct Forwarder {
    pub(super) api: Arc<Api>,
    pub(super) channels: Channels,
    room: Arc<Room>,
    handlers: Routes,
    packer: Packer,
}

/// A call that can be tried more than once.
pub(super) struct Held {
    rpc: &'static Rpc,
    pub(super) parts: request::Parts,
    body: Bytes,
    pub(super) facts: Arc<Facts>,
    pub(super) arrived: Instant,
    /// The caller's time-out.
    pub(super) timeout: Option<Duration>,
    pub(super) deadline: Instant,
}

impl Held {
    pub(super) fn request(&self) -> Request<Body> {
        Request::from_parts(self.parts.clone(), full(self.body.clone()))
    }

    /// Returns the key of the worker that calls.
    pub(super) fn worker(&self) -> String {
        let route = self.facts.route.get();
        route.map_or_else(String::new, |it| worker_key(&it.namespace, &it.worker))
    }
}

impl Forward {
    pub(super) fn new(
        api: &Arc<Api>,
        security: &Security,
        room: Arc<Room>,
        handlers: Routes,
    ) -> Self {
        Self(Arc::new(Forwarder {
            api: api.clone(),
            channels: Channels::new(security.dialer()),
            room,
            handlers: handlers.prepare(),
            packer: Packer::new(api.shard.readers().has_threads()),
        }))
    }
}

impl Service<Call> for Forward {
    type Response = Response<Body>;
    type Error = Status;
    type Future = BoxFuture<'static, Answer>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Status>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, call: Call) -> Self::Future {
        let own = self.0.clone();
        Box::pin(async move { own.serve(call).await })
    }
}

impl Forwarder {
    async fn serve(&self, call: Call) -> Answer {
        let headers = &call.parts.headers;
        let is_forwarded = headers.contains_key(FORWARDED_HEADER);
        let timeout = headers.get("grpc-timeout");
        let timeout = timeout.and_then(|value| parse_timeout(value.to_str().ok()?));
        let held = Held {
            rpc: call.rpc,
            parts: call.parts,
            body: call.request,
            facts: call.facts,
            arrived: call.arrived,
            timeout,
            deadline: call.arrived + timeout.unwrap_or(NO_DEADLINE).min(NO_DEADLINE),
        };
        match (call.rpc.kind, is_forwarded) {
            (Kind::Local, _) => self.local(Request::from_parts(held.parts, call.body)).await,
            (Kind::Read | Kind::Wait | Kind::List, _) => self.read(&held).await,
            (Kind::Poll, false) => self.poll_for_worker(held).await,
            (Kind::Shutdown, false) => {
                let answer = self.forward(&held).await;
                // Done even if no leader was reached, because the worker waits until its polls have
                // ended.
                self.api.shard.end_polls_of(&held.worker());
                answer
            }
            (Kind::Query | Kind::Write | Kind::Update | Kind::Report, _)
            | (Kind::Poll | Kind::Shutdown, true) => self.forward(&held).await,
        }
    }

    /// Answers a call that only the leader may answer.
    pub(super) async fn as_leader(&self, call: &Held) -> Answer {
        right::check_as_leader(&self.api, call.rpc, &call.facts)?;
        self.local(call.request()).await
    }

    /// Answers a call on this node.
    async fn local(&self, request: Request<Body>) -> Answer {
        let is_forwarded = request.headers().contains_key(FORWARDED_HEADER);
        let Ok(response) = self.handlers.clone().call(request).await;
        let response = malformed::correct_read_error(correct_size_error(response));
        let mut response = self.packer.pack(response);
        // The node with the worker's connection delivers the task, or returns it to its queue.
        let delivered = response.extensions_mut().remove::<Delivered>();
        match delivered.filter(|_| !is_forwarded) {
            Some(delivered) => Ok(guard_task(&self.api.shard, response, delivered.token)),
            None => Ok(response),
        }
    }

    /// Answers a read. If memory has no room for the answer, drops it and reads again when there is.
    async fn read(&self, call: &Held) -> Answer {
        let origin = call.parts.extensions.get::<Origin>();
        let connection = origin.map(|origin| origin.id).unwrap_or_default();
        let mut reserved = None;
        loop {
            let (head, answer) = self.forward(call).await?.into_parts();
            let answer = WholeAnswer::of(answer).await;
            let answer = answer.ok_or_else(|| Status::internal("the answer is too large"))?;
            let bytes = answer.len();
            if let Some(held) = reserved.or_else(|| self.room.try_hold(connection, bytes)) {
                return Ok(Response::from_parts(head, answer.holding(held).into_body()));
            }
            drop(answer);
            reserved = Some(self.room.hold(connection, bytes, call.deadline).await?);
        }
    }

    /// Sends a call to the leader, or serves it here once this node leads. A worker's poll comes
    /// here only from another node.
    pub(super) async fn forward(&self, call: &Held) -> Answer {
        let (parts, arrived, deadline) = (&call.parts, call.arrived, call.deadline);
        if parts.headers.contains_key(FORWARDED_HEADER) {
            // Only one hop: the node that forwarded the call searches for the leader again.
            return self.as_leader(call).await;
        }
        let given = parts.headers.contains_key("grpc-timeout");
        // Counts from the first failure, so that a call which waited long for its answer is also
        // tried again.
        let mut patience = None;
        loop {
            let until = patience
                .unwrap_or_else(|| Instant::now() + LEADER_WAIT)
                .min(deadline);
            let Some(leader) = find_leader(&self.api.shard, until).await else {
                return Err(convert_unavailable(Unavailable::NoLeader));
            };
            match leader {
                Leader::Here => {
                    let response = self.as_leader(call).await?;
                    if !is_not_leader(&response) {
                        return Ok(response);
                    }
                }
                Leader::Other(address) => {
                    let mut request = call.request();
                    mark_forwarded(&mut request);
                    if given && arrived.elapsed() > DEADLINE_GRACE {
                        set_timeout(
                            request.headers_mut(),
                            deadline.saturating_duration_since(Instant::now()),
                        );
                    }
                    let sent = self.channels.send(&address, false, request);
                    match timeout_at(deadline + DEADLINE_GRACE, sent).await {
                        Err(_) => return Err(convert_unavailable(Unavailable::DeadlineExceeded)),
                        Ok(Ok(response)) if is_not_leader(&response) => {}
                        Ok(Ok(response)) => {
                            let response = correct_size_error(response);
                            return Ok(response.map(WholeAnswer::into_body));
                        }
                        Ok(Err(failed)) if failed.was_sent && !call.rpc.kind.changes_nothing() => {
                            return Err(convert_unavailable(Unavailable::Unknown));
                        }
                        Ok(Err(_)) => {}
                    }
                }
            }
            let now = Instant::now();
            let until = *patience.get_or_insert(now + LEADER_WAIT);
            if now + RETRY_PAUSE >= until.min(deadline) {
                return Err(convert_unavailable(Unavailable::NoLeader));
            }
            sleep_until(now + RETRY_PAUSE).await;
        }
    }
}

pub(super) enum Leader {
    Here,
    Other(String),
}

/// Waits for a leader. Returns `None` if there is none until `patience`.
pub(super) async fn find_leader(shard: &Shard, patience: Instant) -> Option<Leader> {
    if shard.is_leader() {
        return Some(Leader::Here);
    }
    let mut leadership = shard.leadership();
    loop {
        leadership.mark_unchanged();
        if shard.is_leader() {
            return Some(Leader::Here);
        }
        if let Some(address) = shard.leader_grpc_address() {
            return Some(Leader::Other(address));
        }
        let now = Instant::now();
        if now >= patience {
            return None;
        }
        // A new leader becomes ready without a change of leadership, so look again regularly.
        let next_check = (now + LEADER_CHECK_INTERVAL).min(patience);
        if let Ok(Err(_)) = timeout_at(next_check, leadership.changed()).await {
            return None;
        }
    }
}

pub(super) fn is_not_leader<B>(response: &Response<B>) -> bool {
    response.headers().contains_key(NOT_LEADER_HEADER)
}

pub(super) fn mark_forwarded(request: &mut Request<Body>) {
    request
        .headers_mut()
        .insert(FORWARDED_HEADER, HeaderValue::from_static("1"));
}

pub(super) fn set_timeout(headers: &mut HeaderMap, left: Duration) {
    if let Ok(value) = HeaderValue::from_str(&timeout_text(left)) {
        headers.insert("grpc-timeout", value);
    }
}

/// Replaces tonic's OUT_OF_RANGE for a message over the limit, which SDKs would retry. gRPC-Go, and
/// so Temporal, answers RESOURCE_EXHAUSTED.
pub(super) fn correct_size_error<B: Default>(response: Response<B>) -> Response<B> {
    let out_of_range = i32::from(Code::OutOfRange).to_string();
    let status = response.headers().get("grpc-status");
    if status.is_none_or(|status| status.as_bytes() != out_of_range.as_bytes()) {
        return response;
    }
    let message = response
        .headers()
        .get("grpc-message")
        .and_then(|message| message.to_str().ok());
    let found: Option<u64> = message
        .unwrap_or_default()
        .split(|next: char| !next.is_ascii_digit())
        .filter(|digits| !digits.is_empty())
        .find_map(|digits| digits.parse().ok().filter(|bytes| *bytes > 4 * 1024 * 1024));
    too_large(found).into_http()
}

pub(super) fn too_large(bytes: Option<u64>) -> Status {
    let limit = crate::api::MESSAGE_BYTES_MAX;
    let bytes = bytes.map_or_else(|| format!("over {limit}"), |bytes| bytes.to_string());
    Status::resource_exhausted(format!(
        "grpc: received message larger than max ({bytes} vs. {limit})"
    ))
}
