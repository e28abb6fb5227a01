//! Temporal's HTTP API: beside a real Temporal server, and on real nodes.

#![expect(clippy::unwrap_used, reason = "a failing step of a test ends it")]

#[path = "http_api/beside_temporal.rs"]
mod beside_temporal;
#[path = "http_api/nexus.rs"]
mod nexus;
#[path = "http_api/nexus_calls.rs"]
mod nexus_calls;
#[path = "http_api/nodes.rs"]
mod nodes;
#[path = "http_api/port.rs"]
mod port;
#[path = "http_api/script.rs"]
mod script;
#[expect(dead_code, reason = "the test `security` uses the rest")]
#[path = "security/secured.rs"]
mod secured;
