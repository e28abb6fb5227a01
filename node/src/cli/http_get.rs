//! GET requests to the HTTP port of a node.

pub use steadfast_net::http_get::{HttpConnection, get};
