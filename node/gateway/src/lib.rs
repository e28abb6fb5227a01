//! Temporal's HTTP API. Each request becomes a gRPC call, and passes the same layers.

mod call;
mod client;
mod format;
mod from_json;
mod json_text;
mod parameters;
mod payload;
mod room;
mod routes;
mod schema;
mod serve;
mod status;
#[cfg(test)]
mod tests;
mod to_json;

pub use call::Call;
pub use client::{Client, Stack};
pub use from_json::from_text;
pub use json_text::Json;
pub use payload::Payloads;
pub use room::{Room, discard};
pub use status::http_code;
pub use to_json::{JsonError, to_text};

use axum::routing::any;
use std::sync::Arc;

/// Returns the routes below `/api/v1`.
pub fn router(stack: Stack) -> axum::Router {
    let room = Arc::new(room::Room::new());
    axum::Router::new()
        .route("/api/v1", any(serve::serve))
        .route("/api/v1/", any(serve::serve))
        .route("/api/v1/{*rest}", any(serve::serve))
        .with_state(serve::Gateway { stack, room })
}
