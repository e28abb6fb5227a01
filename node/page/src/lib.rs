//! The web page of a node. It reads and changes data only by calls of the API.
//!
//! A handler takes a [`visit::Visit`], makes its calls, and returns HTML. All pages work without
//! the script, which only fetches the same address again and merges the answer into the document.

mod address;
mod api;
mod batch_jobs;
mod cluster;
mod configuration;
mod connect;
mod deployment;
mod deployments;
mod endpoints;
mod form;
mod frame;
mod limits;
mod login;
mod namespaces;
mod parts;
mod payload;
mod schedule;
mod schedules;
mod start;
mod task_queues;
mod temporal_links;
#[cfg(test)]
mod tests;
mod text;
mod time;
mod turns;
mod visit;
mod workers;
mod workflow;
mod workflows;

pub use temporal_links::follow_temporal_link;

use axum::Router;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{any, get};
use http::{HeaderName, HeaderValue, header};
use std::fmt;
use std::sync::Arc;
use steadfast_gateway::{Room, Stack};
use turns::Turns;
use workflow::{download, message, reset, stop};

const STYLE: &str = include_str!("assets/page.css");
const SCRIPT: &str = include_str!("assets/page.js");
const ICON: &str = include_str!("assets/icon.svg");

const HEADERS: [(HeaderName, &str); 4] = [
    (
        header::CONTENT_SECURITY_POLICY,
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
         connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    ),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::CACHE_CONTROL, "no-store"),
    // With `no-referrer`, browsers send forms with `Origin: null`, which the node refuses.
    (header::REFERRER_POLICY, "same-origin"),
];

/// What the page cannot learn from the API.
#[derive(Clone)]
pub struct Options {
    /// The gRPC address for clients.
    pub client_address: String,
    /// Whether callers need an API key or a JWT.
    pub has_login: bool,
    /// Whether clients connect with TLS.
    pub has_tls: bool,
    /// Returns cluster time in milliseconds since 1970.
    pub now_ms: Arc<dyn Fn() -> i64 + Send + Sync>,
}

impl fmt::Debug for Options {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Options")
            .field("client_address", &self.client_address)
            .field("has_login", &self.has_login)
            .field("has_tls", &self.has_tls)
            .finish_non_exhaustive()
    }
}

/// The state of the router.
struct Site {
    stack: Stack,
    options: Options,
    /// Limits the bytes of the forms that arrive, and of the pages that wait for their clients.
    room: Room,
    turns: Turns,
}

/// Returns the route `/`, and the routes below `/ui`.
pub fn router(stack: Stack, options: Options) -> Router {
    let file = |kind: &'static str, text: &'static str| {
        get(move || async move { ([(header::CONTENT_TYPE, kind)], text).into_response() })
    };
    let home = get(|| async { Redirect::to("/") });
    Router::new()
        .route("/", get(cluster::show))
        .route("/ui", home.clone())
        .route("/ui/", home)
        .route(address::CLUSTER, get(cluster::show))
        .route(address::CONNECT, get(connect::show))
        .route(address::CONFIGURATION, get(configuration::show))
        .route(address::NAMESPACES, get(namespaces::show))
        .route(address::LOGIN, get(login::show).post(login::log_in))
        .route(address::LOGOUT, get(login::ask).post(login::log_out))
        .route(address::TASK_QUEUES, get(task_queues::show))
        .route(address::LIMITS, get(limits::show))
        .route(address::WORKFLOWS, get(workflows::show))
        .route(address::ARCHIVE, get(workflows::archive::show))
        .route(address::WORKFLOW, get(workflow::show))
        .route(address::DOWNLOAD, get(download::send))
        .route(address::START, get(start::show).post(start::start))
        .route(
            address::SIGNAL,
            get(message::ask_signal).post(message::signal),
        )
        .route(address::QUERY, get(message::ask_query).post(message::query))
        .route(address::CANCEL, get(stop::ask_cancel).post(stop::cancel))
        .route(
            address::TERMINATE,
            get(stop::ask_terminate).post(stop::terminate),
        )
        .route(address::RESET, get(reset::ask).post(reset::reset))
        .route(address::SCHEDULES, get(schedules::show))
        .route(address::SCHEDULE, get(schedule::show).post(schedule::pause))
        .route(
            address::TRIGGER,
            get(schedule::ask_trigger).post(schedule::trigger),
        )
        .route(address::BATCH_JOBS, get(batch_jobs::show))
        .route(address::WORKERS, get(workers::show))
        .route(address::DEPLOYMENTS, get(deployments::show))
        .route(address::DEPLOYMENT, get(deployment::show))
        .route(address::ENDPOINTS, get(endpoints::show))
        .route(address::STYLE, file("text/css; charset=utf-8", STYLE))
        .route(
            address::SCRIPT,
            file("text/javascript; charset=utf-8", SCRIPT),
        )
        .route(address::ICON, file("image/svg+xml", ICON))
        .route("/ui/{*unknown}", any(frame::not_found))
        .route_layer(axum::middleware::map_response(add_headers))
        .with_state(Arc::new(Site {
            stack,
            options,
            room: Room::default(),
            turns: Turns::new(),
        }))
}

async fn add_headers(mut response: Response) -> Response {
    for (name, value) in HEADERS {
        let value = HeaderValue::from_static(value);
        response.headers_mut().insert(name, value);
    }
    response
}
