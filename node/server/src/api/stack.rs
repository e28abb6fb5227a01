//! The layers that every call passes, in this order:
//!
//! | layer | job |
//! |---|---|
//! | [`observe`] | finds the RPC; counts the call, writes its audit line, and catches a panic |
//! | [`caller`] | refuses a bad connection, and finds out who calls |
//! | [`receive`] | takes the message, and reads its route: namespace and id |
//! | [`right`] | checks the caller's roles |
//! | [`observe::ReserveLine`] | reserves the room for the audit line |
//! | [`limit`] | checks the size of the message and the rate of the namespace |
//! | [`forward`] | answers here, or sends the call to the leader |
//!
//! A forwarded call passes all layers again on the leader, which has the newest keys.

mod body;
mod caller;
mod channels;
mod forward;
pub mod fuzz;
mod large_result;
mod limit;
mod malformed;
mod observe;
mod pack;
mod poll;
mod receive;
mod right;
mod room;

pub(crate) use caller::bearer;

use super::Api;
use super::route::{Reach, Route};
use super::rpc::Rpc;
use crate::access::{Caller, Callers, Reserved, Security};
use bytes::Bytes;
use futures::future::BoxFuture;
use http::{Response, request};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};
use steadfast_gateway::Stack;
use tokio::time::Instant;
use tonic::Status;
use tonic::body::Body;
use tonic::service::Routes;
use tower::layer::layer_fn;
use tower::util::BoxCloneSyncService;
use tower::{Layer, Service, ServiceBuilder};

type Answer = Result<Response<Body>, Status>;

/// A call on its way through the layers. It is boxed, because each layer moves it several times.
type Call = Box<CallParts>;

#[derive(Debug)]
struct CallParts {
    rpc: &'static Rpc,
    parts: request::Parts,
    /// The body until [`receive`] has taken it. The body of a local call stays a stream.
    body: Body,
    /// The whole body after that.
    request: Bytes,
    arrived: Instant,
    facts: Arc<Facts>,
}

/// What the layers find out about a call. Each request has this in its extensions.
#[derive(Debug, Default)]
pub(crate) struct Facts {
    /// Not set if the node has no access control, or if anyone may make the call.
    caller: OnceLock<Arc<Caller>>,
    /// The id of a key that is revoked or expired.
    ended_key: OnceLock<String>,
    /// Whether the caller must try again, because its token names a key that may be new.
    has_new_issuer_key: AtomicBool,
    /// The header `x-forwarded-for`; only with an audit log.
    forwarded_for: OnceLock<String>,
    route: OnceLock<Route>,
    /// What a call without a route is about.
    subject: OnceLock<String>,
    reach: OnceLock<Reach>,
    /// Whether the rights were checked without the leader's state.
    is_checked_by_follower: AtomicBool,
    line: parking_lot::Mutex<Option<Reserved>>,
}

/// Returns who makes a call; `None` without access control.
pub(crate) fn caller_of<T>(request: &tonic::Request<T>) -> Option<Arc<Caller>> {
    let facts = request.extensions().get::<Arc<Facts>>()?;
    facts.caller.get().cloned()
}

/// Returns the route for which the layers have admitted a call.
pub(crate) fn route_of<T>(request: &tonic::Request<T>) -> Option<&Route> {
    request.extensions().get::<Arc<Facts>>()?.route.get()
}

/// Tells the audit log what a call is about.
pub(crate) fn note<T>(request: &tonic::Request<T>, subject: impl ToString) {
    if let Some(facts) = request.extensions().get::<Arc<Facts>>() {
        facts.subject.get_or_init(|| subject.to_string());
    }
}

/// The work of one layer. `next` is the rest of the stack.
trait Step: Send + Sync + 'static {
    fn run(&self, call: Call, next: impl Next) -> impl Future<Output = Answer> + Send;
}

/// A service below a layer. It is always ready.
trait Next:
    Service<Call, Response = Response<Body>, Error = Status, Future: Send>
    + Clone
    + Send
    + Sync
    + 'static
{
}

impl<S> Next for S where
    S: Service<Call, Response = Response<Body>, Error = Status, Future: Send>
        + Clone
        + Send
        + Sync
        + 'static
{
}

/// A step in front of a service.
struct Layered<T, S>(Arc<(Arc<T>, S)>);

impl<T, S> Clone for Layered<T, S> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T: Step, S: Next> Service<Call> for Layered<T, S> {
    type Response = Response<Body>;
    type Error = Status;
    type Future = BoxFuture<'static, Answer>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Status>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, call: Call) -> Self::Future {
        let own = self.0.clone();
        Box::pin(async move { own.0.run(call, own.1.clone()).await })
    }
}

fn layer<T: Step, S>(step: T) -> impl Layer<S, Service = Layered<T, S>> {
    let step = Arc::new(step);
    layer_fn(move |inner| Layered(Arc::new((step.clone(), inner))))
}

/// Puts the layers around the handlers.
pub(crate) fn build(
    api: &Arc<Api>,
    security: &Security,
    callers: Option<Arc<Callers>>,
    handlers: Routes,
) -> Stack {
    let room = Arc::new(room::Room::new(api.shard.sizes()));
    let layers = ServiceBuilder::new()
        .layer(layer(caller::Identify(callers.clone())))
        .layer(layer(receive::Receive(api.clone(), room.clone())))
        .layer(layer(right::CheckRight(api.clone(), callers)))
        .layer(layer(observe::ReserveLine(security.audit.clone())))
        .layer(layer(limit::Limit::new(api.clone())))
        .service(forward::Forward::new(api, security, room, handlers));
    let observe = Arc::new(observe::Observe(api.clone(), security.audit.clone()));
    BoxCloneSyncService::new(tower::service_fn(move |request| {
        let (observe, layers) = (observe.clone(), layers.clone());
        async move { Ok(observe.run(request, layers).await) }
    }))
}
