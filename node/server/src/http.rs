//! The HTTP address of a node: the web page, the HTTP API, health, metrics, and the leader.

mod guard;
mod leader_probe;
mod members;
mod metrics_only;
mod other_sites;
mod port;
mod web;

pub use leader_probe::LeaderProbe;
pub use members::{MEMBERS_PAGE, Member, Members};
pub use metrics_only::serve_metrics;
pub use other_sites::host_pattern;
pub use web::StartPage;
pub(crate) use web::Web;

use crate::access::Callers;
use crate::api::Admin;
use crate::telemetry::Page;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Router};
use guard::IsReader;
use std::fmt::Debug;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use steadfast_net::{Listener, Origin};
use steadfast_raft::{Timing, Watchdog};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

/// A node that cannot serve a linearizable read within this time is not ready. The proxy waits for
/// two such answers, and must notice a failure within a second.
const READY_LIMIT_MIN: Duration = Duration::from_millis(200);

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

/// The answer on [`OWN_ANSWER`].
#[derive(Debug, serde::Serialize, serde::Deserialize)]
struct OwnAnswer {
    #[serde(flatten)]
    answer: LeaderAnswer,
    /// The last log entry that the node has applied. Older programs do not send it.
    #[serde(default)]
    applied: u64,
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
    /// Resolves to whether the node has had the whole log at some time since its start, and does
    /// not stop. Follows a successful [`Health::can_read`].
    fn has_caught_up(&self) -> Pin<Box<dyn Future<Output = bool> + Send + '_>> {
        Box::pin(async { true })
    }
    /// Returns the last log entry that the node has applied.
    fn applied(&self) -> u64 {
        0
    }
    /// Returns the known reasons why the node may not serve, one sentence each.
    fn problems(&self) -> Vec<String> {
        Vec::new()
    }
    /// Returns all metrics in Prometheus' text format.
    fn metrics(&self) -> String;
}

/// The health of a node, and how long a probe waits for it.
#[derive(Debug, Clone)]
pub(crate) struct Probed {
    health: Arc<dyn Health>,
    limit: Duration,
}

impl Probed {
    /// A follower's probe takes up to three round trips, and a round trip at most two thirds of a
    /// heartbeat interval.
    pub(crate) fn new(health: Arc<dyn Health>, heartbeat: Duration) -> Self {
        let limit = READY_LIMIT_MIN.max(heartbeat * 8 / 3);
        Self { health, limit }
    }
}

/// Serves the pages until `stop`.
pub async fn serve(
    listener: impl Into<Listener>,
    health: Arc<dyn Health>,
    start: StartPage,
    stop: CancellationToken,
) -> io::Result<()> {
    let pages = Pages::default();
    let probed = Probed::new(health, Timing::default().heartbeat);
    let admin = start.admin.clone();
    pages.open(
        probed,
        admin,
        Web::of_status(start),
        None,
        Watchdog::current(),
    );
    pages.serve(listener.into(), stop).await
}

/// The pages of a port. Until the node has read its data, only its liveness is answered.
#[derive(Debug, Clone, Default)]
pub(crate) struct Pages(Arc<OnceLock<Router>>, Arc<AtomicBool>);

impl Pages {
    pub(crate) fn open(
        &self,
        probed: Probed,
        admin: Arc<dyn Admin>,
        web: Web,
        callers: Option<Arc<Callers>>,
        watchdog: Watchdog,
    ) {
        let grpc_address = web.options.client_address.clone();
        let pages = Router::new()
            .fallback(|headers: HeaderMap| async move { not_found(&headers, &grpc_address) })
            .route("/health/ready", get(ready))
            .route("/leader", get(leader))
            .route(OWN_ANSWER, get(own))
            .route(MEMBERS_PAGE, get(members::show).with_state(admin))
            .route("/metrics", get(metrics))
            .layer(from_fn_with_state(callers, guard::guard))
            .with_state(probed)
            .merge(web.router())
            .layer(from_fn_with_state(watchdog, catch_panic));
        self.0.get_or_init(|| pages);
    }

    /// Lets the answers name the reason for a long start.
    pub(crate) fn note_healing(&self) {
        self.1.store(true, Ordering::Relaxed);
    }

    pub(crate) async fn serve(self, listener: Listener, stop: CancellationToken) -> io::Result<()> {
        let routes = Router::new().fallback(dispatch).with_state(self);
        // Stops without waiting for open connections, because probes never close theirs.
        stop.run_until_cancelled(port::serve(listener, routes))
            .await;
        Ok(())
    }
}

async fn dispatch(
    State(pages): State<Pages>,
    Extension(origin): Extension<Origin>,
    request: Request,
) -> Response {
    if let Some(refusal) = guard::refuse_plaintext(&origin) {
        return refusal;
    }
    match (request.uri().path(), pages.0.get()) {
        ("/health/live", _) => "live\n".into_response(),
        (_, Some(pages)) => pages.clone().oneshot(request).await.into_response(),
        (_, None) => {
            let text = match pages.1.load(Ordering::Relaxed) {
                true => {
                    "not ready: the node heals damaged files from another member; see its log\n"
                }
                false => "not ready: the node reads its data\n",
            };
            (StatusCode::SERVICE_UNAVAILABLE, text).into_response()
        }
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
        let text = "No such page. The web page is at /, and the HTTP API below /api/v1.\n";
        return (StatusCode::NOT_FOUND, text).into_response();
    }
    let message = format!("this is the HTTP port; the gRPC address is {grpc_address}");
    tonic::Status::unimplemented(message).into_http()
}

async fn is_ready(probed: &Probed, through_leader: bool) -> bool {
    timeout(probed.limit, probed.health.can_read(through_leader))
        .await
        .unwrap_or(false)
}

/// Returns why the node must not count as a working member. A rolling restart goes on by this.
async fn readiness(probed: &Probed) -> Result<(), &'static str> {
    if !is_ready(probed, true).await {
        return Err("no linearizable reads now");
    }
    match timeout(probed.limit, probed.health.has_caught_up()).await {
        Ok(true) => Ok(()),
        Ok(false) => Err("the node stops"),
        Err(_) => Err("the node has not caught up with the leader"),
    }
}

async fn ready(
    State(probed): State<Probed>,
    Extension(IsReader(is_reader)): Extension<IsReader>,
) -> (StatusCode, String) {
    let Err(why) = readiness(&probed).await else {
        return (StatusCode::OK, "ready\n".to_owned());
    };
    let mut lines = vec![format!("not ready: {why}")];
    lines.extend(probed.health.problems().into_iter().filter(|_| is_reader));
    (StatusCode::SERVICE_UNAVAILABLE, lines.join("\n") + "\n")
}

async fn leader(State(probed): State<Probed>, Extension(reader): Extension<IsReader>) -> Response {
    json(&answer(&probed, true, reader).await)
}

async fn own(State(probed): State<Probed>, Extension(reader): Extension<IsReader>) -> Response {
    let answer = answer(&probed, false, reader).await;
    let applied = if reader.0 { probed.health.applied() } else { 0 };
    json(&OwnAnswer { answer, applied })
}

async fn answer(probed: &Probed, through_leader: bool, reader: IsReader) -> LeaderAnswer {
    LeaderAnswer {
        node_id: probed.health.node_id(),
        ready: is_ready(probed, through_leader).await,
        leads: probed.health.leads(),
        leader_grpc: probed.health.leader_grpc().filter(|_| reader.0),
    }
}

fn json(answer: &impl serde::Serialize) -> Response {
    match serde_json::to_string(answer) {
        Ok(text) => ([(header::CONTENT_TYPE, "application/json")], text).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

async fn metrics(State(probed): State<Probed>) -> impl IntoResponse {
    let mut page = Page::default();
    page.gauge("ready", readiness(&probed).await.is_ok().into());
    (
        [(header::CONTENT_TYPE, "text/plain; version=0.0.4")],
        probed.health.metrics() + &page.done(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use steadfast_net::http_get::get;

    #[tokio::test]
    async fn a_node_that_still_reads_its_data_is_alive_but_not_ready() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(Pages::default().serve(listener.into(), CancellationToken::new()));
        for (path, code) in [("/health/live", 200), ("/health/ready", 503)] {
            let answer = get(&address, path, std::time::Duration::from_secs(30)).await;
            assert_eq!(answer.unwrap().0, code);
        }
    }
}
