//! TLS, API keys, roles and the audit log, on real nodes.

#![expect(clippy::unwrap_used, reason = "a failing step of a test ends it")]

#[path = "../../node/tests/parts/as_bytes.rs"]
mod as_bytes;
#[path = "security/keys.rs"]
mod keys;
#[path = "security/limits.rs"]
mod limits;
#[path = "security/matrix.rs"]
mod matrix;
#[path = "security/sdks.rs"]
mod sdks;
#[path = "security/secured.rs"]
mod secured;
#[path = "security/tls.rs"]
mod tls;
#[path = "security/tokens.rs"]
mod tokens;
#[path = "security/under_load.rs"]
mod under_load;
