//! TLS, API keys, roles and the audit log, on real nodes.

mod api_key;
mod callbacks;
mod keys;
mod limits;
mod matrix;
mod restore;
mod sdks;
pub(crate) mod secured;
mod tls;
mod tokens;
mod under_load;
use crate::as_bytes;
