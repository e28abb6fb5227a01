//! The HTTP address of a node: a start page, health, metrics, and the leader.

mod leader_probe;
mod start_page;

pub use leader_probe::LeaderProbe;
pub use start_page::StartPage;

use crate::telemetry::Page;
use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use std::fmt::Debug;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use steadfast_raft::Watchdog;
use steadfast_raft::transport::listener::{Connection, Listener};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

/// A node that cannot serve a linearizable read within this time is not ready. The proxy waits for
/// two such answers, and must notice a failure within a second.
const READY_LIMIT: Duration = Duration::from_millis(200);

/// On this page a node answers without asking the leader. Followers use it to ask the leader
/// whether the leader serves.
pub const OWN_ANSWER: &str = "/leader/own";

/// The answer of `/leader`, which the proxy reads.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct LeaderAnswer {
    pub node_id: u64,
    pub leads: bool,
    /// Whether the node serves linearizable reads.
    pub ready: bool,
    /// The leader's gRPC address, when known.
    pub leader_grpc: Option<String>,
}

/// The data that the pages show.
pub trait Health: Send + Sync + Debug + 'static {
    fn node_id(&self) -> u64;
    /// Returns whether this node is the leader.
    fn leads(&self) -> bool;
    /// Returns the leader's gRPC address, when known.
    fn leader_grpc(&self) -> Option<String>;
    /// Resolves to true after a successful linearizable read, and to false when none is possible. A
    /// follower asks the leader if `through_leader` is set, and otherwise returns false.
    fn can_read(&self, through_leader: bool) -> Pin<Box<dyn Future<Output = bool> + Send + '_>>;
    /// Returns the known reasons why the node may not serve, one sentence each.
    fn problems(&self) -> Vec<String> {
        Vec::new()
    }
    /// Returns all metrics in Prometheus' text format.
    fn metrics(&self) -> String;
}

/// Serves the pages until `stop`.
pub async fn serve(
    listener: impl Into<Listener>,
    health: Arc<dyn Health>,
    start: StartPage,
    stop: CancellationToken,
) -> io::Result<()> {
    let grpc_address = start.client_address.clone();
    let pages = Router::new()
        .fallback(|headers: HeaderMap| async move { not_found(&headers, &grpc_address) })
        .route("/", get(start_page::show).with_state(start))
        .route("/health/live", get(|| async { "live\n" }))
        .route("/health/ready", get(ready))
        .route("/leader", get(leader))
        .route(OWN_ANSWER, get(own))
        .route("/metrics", get(metrics))
        .layer(from_fn_with_state(Watchdog::current(), catch_panic))
        .with_state(health);
    // Stops without waiting for open connections, because probes never close theirs.
    let served = axum::serve(Port(listener.into()), pages).into_future();
    stop.run_until_cancelled(served).await.unwrap_or(Ok(()))
}

/// A port in the form that axum takes.
struct Port(Listener);

impl axum::serve::Listener for Port {
    type Io = Connection;
    type Addr = ();

    async fn accept(&mut self) -> (Connection, ()) {
        (self.0.accept().await, ())
    }

    fn local_addr(&self) -> io::Result<()> {
        Ok(())
    }
}

async fn catch_panic(State(watchdog): State<Watchdog>, request: Request, page: Next) -> Response {
    let answer = watchdog.call(page.run(request)).await;
    answer.unwrap_or_else(|| StatusCode::INTERNAL_SERVER_ERROR.into_response())
}

/// Answers a request for an unknown page. A gRPC client learns the address that it needs.
fn not_found(headers: &HeaderMap, grpc_address: &str) -> Response {
    let kind = headers.get(header::CONTENT_TYPE);
    if !kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc")) {
        return StatusCode::NOT_FOUND.into_response();
    }
    let message = format!("this is the HTTP port; the gRPC address is {grpc_address}");
    tonic::Status::unimplemented(message).into_http()
}

async fn is_ready(health: &Arc<dyn Health>, through_leader: bool) -> bool {
    timeout(READY_LIMIT, health.can_read(through_leader))
        .await
        .unwrap_or(false)
}

async fn ready(State(health): State<Arc<dyn Health>>) -> (StatusCode, String) {
    if is_ready(&health, true).await {
        return (StatusCode::OK, "ready\n".to_owned());
    }
    let mut lines = vec!["not ready: no linearizable reads now".to_owned()];
    lines.extend(health.problems());
    (StatusCode::SERVICE_UNAVAILABLE, lines.join("\n") + "\n")
}

async fn leader(State(health): State<Arc<dyn Health>>) -> Response {
    answer(&health, true).await
}

async fn own(State(health): State<Arc<dyn Health>>) -> Response {
    answer(&health, false).await
}

async fn answer(health: &Arc<dyn Health>, through_leader: bool) -> Response {
    let answer = LeaderAnswer {
        node_id: health.node_id(),
        ready: is_ready(health, through_leader).await,
        leads: health.leads(),
        leader_grpc: health.leader_grpc(),
    };
    match serde_json::to_string(&answer) {
        Ok(text) => ([(header::CONTENT_TYPE, "application/json")], text).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

async fn metrics(State(health): State<Arc<dyn Health>>) -> impl IntoResponse {
    let mut readiness = Page::default();
    readiness.gauge("ready", u64::from(is_ready(&health, true).await));
    (
        [(header::CONTENT_TYPE, "text/plain; version=0.0.4")],
        health.metrics() + &readiness.done(),
    )
}
