//! Temporal's HTTP API. Each request becomes a gRPC call, and passes the same layers.

mod client;

pub use client::{Client, Stack};

/// Returns the routes below `/api/v1`.
pub fn router(_stack: Stack) -> axum::Router {
    axum::Router::new()
}
