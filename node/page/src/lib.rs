//! The web page of a node. It reads and changes data only by calls of the API.

use std::fmt;
use std::sync::Arc;
use steadfast_gateway::Stack;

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

/// Returns the route `/`, and the routes below `/ui`.
pub fn router(_stack: Stack, _options: Options) -> axum::Router {
    axum::Router::new()
}
