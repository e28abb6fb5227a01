//! The layer that every call passes: checks version and size, and sends the call to the leader.
//!
//! A node that does not lead forwards the message unchanged over HTTP/2, for one hop, and returns
//! the answer (decision 0005). If the leader may have seen a call before it was lost, the call is
//! sent again only if that is harmless. Every other call returns UNAVAILABLE. The caller's own
//! retry is harmless, because each RPC is idempotent by its natural key.

mod body;
mod channels;
mod count;
pub mod fuzz;
mod malformed;
mod method;
mod room;

use self::body::{Guarded, WholeAnswer, cut_failures, frame, full, message};
use self::channels::Channels;
use self::method::Method;
use self::room::Room;
use super::call::{Arrived, FORWARDED_HEADER, POLL_HEADER, parse_timeout, poll_text, timeout_text};
use super::deliver::Delivered;
use super::route::Route;
use super::status::{NOT_LEADER_HEADER, convert_unavailable};
use super::{Api, client_version};
use crate::shard::{ForwardedPoll, LEADER_WAIT, Shard, Unavailable};
use bytes::Bytes;
use http::{HeaderValue, Request, Response, request};
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use steadfast_engine::effect::AssignedTask;
use tokio::time::{Instant, sleep_until, timeout_at};
use tonic::body::Body;
use tonic::{Code, Status};
use tower::{Layer, Service};

/// Pause before the next search for a leader, to spare a node that has just lost the leadership.
const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// Interval of the search while no leader is ready.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// Limit of a call through another node, for callers without a deadline or with a longer one.
const NO_DEADLINE: Duration = Duration::from_secs(90);
/// How long the node waits beyond a deadline for the leader's own answer, which is preferred.
const DEADLINE_GRACE: Duration = Duration::from_millis(200);
/// A poll's empty answer is sent this long before the caller's deadline.
const POLL_AHEAD: Duration = Duration::from_millis(500);
/// A poll with less time left is not sent again, because the leader would refuse it.
const SHORTEST_RETRIED_POLL: Duration = Duration::from_millis(2_050);

/// The answer to a call whose handler has panicked.
const PANICKED: &str = "the call met a bug in the server; please report it with the node's log";

/// Makes [`Forward`] services.
#[derive(Debug, Clone)]
pub(crate) struct ForwardLayer {
    api: Arc<Api>,
    channels: Arc<Channels>,
    room: Arc<Room>,
}

impl ForwardLayer {
    pub(crate) fn new(api: Arc<Api>) -> Self {
        Self {
            room: Arc::new(Room::new(api.shard.sizes())),
            api,
            channels: Arc::new(Channels::default()),
        }
    }
}

impl<S> Layer<S> for ForwardLayer {
    type Service = Forward<S>;
    fn layer(&self, inner: S) -> Forward<S> {
        Forward {
            inner,
            api: self.api.clone(),
            channels: self.channels.clone(),
            room: self.room.clone(),
        }
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Forward<S> {
    inner: S,
    api: Arc<Api>,
    channels: Arc<Channels>,
    room: Arc<Room>,
}

impl<S> Service<Request<Body>> for Forward<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>
        + Clone
        + Send
        + 'static,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<Response<Body>, Infallible>> + Send>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let arrived = Instant::now();
        request.extensions_mut().insert(Arrived(arrived));
        let counted = count::Counted::of(&request);
        let api = self.api.clone();
        // Tower requires that the service which was polled ready serves this call.
        let inner = self.inner.clone();
        let mut this = self.clone();
        this.inner = std::mem::replace(&mut self.inner, inner);
        Box::pin(async move {
            let mut route = Route::default();
            let watchdog = api.shard.watchdog();
            let answer = watchdog
                .call(this.serve(request, arrived, &mut route))
                .await;
            let answer = answer.unwrap_or_else(|| Err(Status::internal(PANICKED)));
            let answer = answer.unwrap_or_else(Status::into_http);
            let telemetry = api.shard.telemetry();
            counted.answered(telemetry, &route, &answer, arrived.elapsed(), |namespace| {
                api.has_namespace(namespace)
            });
            Ok(answer)
        })
    }
}

impl<S> Forward<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>
        + Clone
        + Send
        + 'static,
    S::Future: Send + 'static,
{
    /// Answers a call. Sets `route` as soon as the request is here.
    async fn serve(
        mut self,
        request: Request<Body>,
        arrived: Instant,
        route: &mut Route,
    ) -> Result<Response<Body>, Status> {
        client_version::check(request.headers())?;
        let path = request.uri().path().to_owned();
        let method = Method::of(&path)?;
        if method.is_local() {
            return self.local(request).await;
        }
        let forwarded = request.headers().contains_key(FORWARDED_HEADER);
        if forwarded && !self.api.shard.is_leader() {
            return Err(convert_unavailable(Unavailable::NotLeader));
        }
        let (mut parts, body) = request.into_parts();
        let timeout = parts
            .headers
            .get("grpc-timeout")
            .and_then(|value| parse_timeout(value.to_str().ok()?));
        let deadline = arrived + timeout.unwrap_or(NO_DEADLINE).min(NO_DEADLINE);
        let refusals = &self.api.shard.telemetry().overloaded;
        let received = self.room.receive(method, &parts.headers, body, refusals);
        let (body, _admitted) = received.await?;
        // The body changes here, and the leader refuses a body of another length than announced.
        parts.headers.remove(http::header::CONTENT_LENGTH);
        if !forwarded {
            *route = Route::read(method.name(), message(&body));
        }
        // Also for a forwarded call, because the other node may run an older program.
        self.api.check_size(method.name(), message(&body))?;
        let body = cut_failures(method.name(), body);
        if method.is_read() && !method.waits_for_worker() {
            return self.read(method, parts, body, arrived, deadline).await;
        }
        if forwarded || !method.is_poll() {
            let answer = self.forward(method, parts, body, arrived, deadline).await;
            if method.is_shutdown_worker() && !forwarded {
                // Done even if no leader was reached, because the worker waits until its polls have
                // ended.
                self.api.shard.end_polls_of(&route.worker);
            }
            return answer;
        }
        let Some(open) = self.api.shard.open_poll(route.worker.clone()) else {
            return Ok(frame(Bytes::new()));
        };
        let mut deadline = deadline;
        if let Some(limit) = open.timeout_max().filter(|limit| timeout > Some(*limit)) {
            deadline = arrived + limit;
            if let Ok(text) = HeaderValue::from_str(&timeout_text(limit)) {
                parts.headers.insert("grpc-timeout", text);
            }
        }
        tokio::select! {
            biased;
            answer = self.poll(parts, body, deadline) => {
                let answer = answer?;
                if let Some(delivered) = answer.extensions().get::<Delivered>() {
                    open.given(&delivered.token);
                }
                Ok(answer)
            }
            // A task that still arrives for this poll goes back to its queue.
            () = open.worker_shut_down() => Ok(frame(Bytes::new())),
        }
    }

    /// Answers a call on this node.
    async fn local(&mut self, request: Request<Body>) -> Result<Response<Body>, Status> {
        let path = request.uri().path().to_owned();
        let is_forwarded = request.headers().contains_key(FORWARDED_HEADER);
        let Ok(response) = self.inner.call(request).await;
        let mut response = malformed::correct_read_error(correct_size_error(response));
        if is_unknown(&response) {
            return Err(Method::of(&path)?.unknown());
        }
        // The node with the worker's connection delivers the task, or returns it to its queue.
        let delivered = response.extensions_mut().remove::<Delivered>();
        match delivered.filter(|_| !is_forwarded) {
            Some(delivered) => Ok(guard_task(&self.api.shard, response, delivered.token)),
            None => Ok(response),
        }
    }

    /// Answers a read. If memory has no room for the answer, drops it and reads again when there is.
    async fn read(
        &mut self,
        method: Method<'_>,
        parts: request::Parts,
        body: Bytes,
        arrived: Instant,
        deadline: Instant,
    ) -> Result<Response<Body>, Status> {
        let connection = parts.extensions.get().copied().unwrap_or_default();
        let mut reserved = None;
        loop {
            let answer = self.forward(method, parts.clone(), body.clone(), arrived, deadline);
            let (head, answer) = answer.await?.into_parts();
            let answer = WholeAnswer::of(answer).await;
            let answer = answer.ok_or_else(|| Status::internal("the answer is too large"))?;
            let bytes = answer.len();
            if let Some(held) = reserved.or_else(|| self.room.try_hold(connection, bytes)) {
                return Ok(Response::from_parts(head, answer.holding(held).into_body()));
            }
            drop(answer);
            reserved = Some(self.room.hold(connection, bytes, deadline).await?);
        }
    }

    /// Sends a call to the leader, or serves it here once this node leads. A worker's poll comes
    /// here only from another node.
    async fn forward(
        &mut self,
        method: Method<'_>,
        parts: request::Parts,
        body: Bytes,
        arrived: Instant,
        deadline: Instant,
    ) -> Result<Response<Body>, Status> {
        if parts.headers.contains_key(FORWARDED_HEADER) {
            // Only one hop: the node that forwarded the call searches for the leader again.
            return self.local(Request::from_parts(parts, full(body))).await;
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
            let mut request = Request::from_parts(parts.clone(), full(body.clone()));
            match leader {
                Leader::Here => {
                    let response = self.local(request).await?;
                    if !is_not_leader(&response) {
                        return Ok(response);
                    }
                }
                Leader::Other(address) => {
                    mark_forwarded(&mut request);
                    if given && arrived.elapsed() > DEADLINE_GRACE {
                        set_timeout(
                            &mut request,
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
                        Ok(Err(failed)) if failed.was_sent && !method.is_read() => {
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

    /// Keeps a worker's poll registered with the current leader until its deadline. This node's own
    /// apply delivers the task reliably; the leader's answer usually arrives first.
    async fn poll(
        &mut self,
        parts: request::Parts,
        body: Bytes,
        deadline: Instant,
    ) -> Result<Response<Body>, Status> {
        let give_up = deadline.checked_sub(POLL_AHEAD).unwrap_or(deadline);
        let begun = Instant::now();
        let mut first = true;
        let mut forwarded = self.api.shard.forwarded_poll();
        loop {
            let Some(leader) = find_leader(&self.api.shard, give_up).await else {
                break;
            };
            let mut request = Request::from_parts(parts.clone(), full(body.clone()));
            let left = deadline.saturating_duration_since(Instant::now());
            if !first && left < SHORTEST_RETRIED_POLL {
                break;
            }
            match leader {
                Leader::Here => tokio::select! {
                    biased;
                    // The leader before may have claimed a task for an earlier attempt.
                    task = forwarded.task() => return self.give(forwarded, task, begun),
                    response = self.local(request) => {
                        let response = response?;
                        if !is_not_leader(&response) {
                            return Ok(response);
                        }
                    }
                },
                Leader::Other(address) => {
                    if !first {
                        set_timeout(&mut request, left);
                    }
                    mark_forwarded(&mut request);
                    set_poll(&mut request, &poll_text(forwarded.next_try()));
                    // Refuses compression, because this node must read the token in the answer.
                    request.headers_mut().remove("grpc-accept-encoding");
                    tokio::select! {
                        biased;
                        sent = self.channels.send(&address, true, request) => match sent {
                            Ok(response) if is_not_leader(&response) => {}
                            Ok(response) => {
                                // An empty answer does not prove that no task is on its way: the
                                // poll then counts as left, and such a task goes back.
                                if !response.body().is_empty() {
                                    forwarded.answered();
                                }
                                return Ok(self.convert_poll_answer(response));
                            }
                            Err(failed) if !failed.was_sent => forwarded.not_sent(),
                            Err(_) => {}
                        },
                        task = forwarded.task() => return self.give(forwarded, task, begun),
                        () = sleep_until(give_up) => break,
                    }
                }
            }
            first = false;
            sleep_until(Instant::now() + RETRY_PAUSE).await;
        }
        Ok(frame(Bytes::new()))
    }

    /// Answers a poll with a task that arrived through this node's own apply.
    fn give(
        &self,
        poll: ForwardedPoll,
        task: AssignedTask,
        begun: Instant,
    ) -> Result<Response<Body>, Status> {
        let (message, token) = self.api.encode_delivered_task(task, begun.elapsed())?;
        poll.answered();
        Ok(guard_task(&self.api.shard, frame(message), token))
    }

    /// Converts the leader's answer to a poll. This node must deliver the task in it.
    fn convert_poll_answer(&self, response: Response<WholeAnswer>) -> Response<Body> {
        let response = correct_size_error(response);
        let token = body::task_token(&response);
        let response = response.map(WholeAnswer::into_body);
        match token {
            Some(token) => guard_task(&self.api.shard, response, token),
            None => response,
        }
    }
}

enum Leader {
    Here,
    Other(String),
}

/// Waits for a leader. Returns `None` if there is none until `patience`.
async fn find_leader(shard: &Shard, patience: Instant) -> Option<Leader> {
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

fn is_not_leader<B>(response: &Response<B>) -> bool {
    response.headers().contains_key(NOT_LEADER_HEADER)
}

/// Returns whether tonic does not know the method. Its answer has no message, but this server's have
/// one.
fn is_unknown<B>(response: &Response<B>) -> bool {
    let status = response.headers().get("grpc-status");
    status.is_some_and(|status| status.as_bytes() == b"12")
        && !response.headers().contains_key("grpc-message")
}

fn mark_forwarded(request: &mut Request<Body>) {
    request
        .headers_mut()
        .insert(FORWARDED_HEADER, HeaderValue::from_static("1"));
}

fn set_timeout(request: &mut Request<Body>, left: Duration) {
    if let Ok(value) = HeaderValue::from_str(&timeout_text(left)) {
        request.headers_mut().insert("grpc-timeout", value);
    }
}

fn set_poll(request: &mut Request<Body>, poll: &str) {
    if let Ok(value) = HeaderValue::from_str(poll) {
        request.headers_mut().insert(POLL_HEADER, value);
    }
}

/// Replaces tonic's OUT_OF_RANGE for a message over the limit, which SDKs would retry. gRPC-Go, and
/// so Temporal, answers RESOURCE_EXHAUSTED.
fn correct_size_error<B: Default>(response: Response<B>) -> Response<B> {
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

fn too_large(bytes: Option<u64>) -> Status {
    let limit = super::MESSAGE_BYTES_MAX;
    let bytes = bytes.map_or_else(|| format!("over {limit}"), |bytes| bytes.to_string());
    Status::resource_exhausted(format!(
        "grpc: received message larger than max ({bytes} vs. {limit})"
    ))
}

/// Returns the task in an answer to its queue if the answer is dropped before it was written.
fn guard_task(
    shard: &Shard,
    mut response: Response<Body>,
    token: steadfast_engine::mutation::TaskToken,
) -> Response<Body> {
    let delivered = Delivered {
        token: token.clone(),
    };
    response.extensions_mut().insert(delivered);
    response.map(|body| Body::new(Guarded::new(body, shard.clone(), token)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::RealClock;
    use crate::node::{Environment, Node, NodeOptions};
    use futures::FutureExt;

    async fn broken_handler(_: Request<Body>) -> Result<Response<Body>, Infallible> {
        panic!("on purpose")
    }

    #[tokio::test]
    async fn the_panic_of_a_handler_is_counted_and_fails_only_its_call() {
        let environment = Environment::embedded(Arc::new(RealClock::default())).unwrap();
        let node = Node::start_with(NodeOptions::embedded(), environment)
            .await
            .unwrap();
        let layer = ForwardLayer::new(Arc::new(Api::new(node.shard().clone())));
        let mut service = layer.layer(tower::service_fn(broken_handler));
        let request = Request::post("/grpc.health.v1.Health/Check").body(Body::empty());
        let Ok(answer) = service.call(request.unwrap()).await;
        let status = Status::from_header_map(answer.headers()).unwrap();
        assert_eq!(status.code(), Code::Internal);
        assert_eq!(node.shard().telemetry().panics.get(), 1);
        assert_eq!(node.failed().now_or_never(), None);
        node.stop().await;
    }
}
