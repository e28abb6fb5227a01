//! Access control: who a caller is, and which roles it has. `api/stack/right.rs` applies them.

pub mod api_key;
mod audit;
mod callers;
mod jwt;
mod role;

pub use audit::Audit;
pub(crate) use audit::{Line, Reserved};
pub(crate) use callers::{Caller, Callers, Denied, check_stored_key};
pub use jwt::{Jwt, JwtOptions, KeySource};
pub(crate) use role::Right;
pub use role::{Grant, Role};

use api_key::AdminKeys;
use std::sync::Arc;
use steadfast_net::{Dialer, Tls};

/// The protection of a node. By default it has none.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Security {
    pub tls: Option<Tls>,
    /// `None` lets every caller do everything.
    pub access: Option<Arc<Access>>,
    pub audit: Option<Audit>,
    /// More names under which the web page and the HTTP API answer.
    pub http_allowed_hosts: Vec<String>,
    /// Switches the web page and the HTTP API off.
    pub http_monitoring_only: bool,
    /// Without them, the node sends no notification.
    pub notification_secrets: Option<crate::notification::Secrets>,
}

impl Security {
    /// Returns how this node connects to the others.
    pub(crate) fn dialer(&self) -> Dialer {
        self.tls.clone().map_or(Dialer::Plaintext, Dialer::Peer)
    }
}

/// The credentials that a node accepts besides the API keys of the cluster.
#[derive(Debug, Default)]
pub struct Access {
    pub admin_keys: Option<AdminKeys>,
    pub jwt: Option<Jwt>,
}
