//! The web page of a node. It reads and changes data only by calls of the API.

use steadfast_gateway::Stack;

/// What the page cannot learn from the API.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// The gRPC address for clients.
    pub client_address: String,
    /// Whether callers need an API key or a JWT.
    pub has_login: bool,
    /// Whether clients connect with TLS.
    pub has_tls: bool,
}

/// Returns the route `/`, and the routes below `/ui`.
pub fn router(_stack: Stack, _options: Options) -> axum::Router {
    axum::Router::new()
}
