//! The answers of RPCs that are not implemented. Each checks its namespace as Temporal
//! does, then returns an error. The table in `service.rs` calls these macros with
//! the handlers' state, the request and the RPC's name, followed by the arguments of the row.

use super::{Api, RequiredState};
use tonic::Status;

pub(super) const DEPLOYMENTS: &str =
    "Deployments are deprecated and no longer supported, use Worker Deployments instead";
pub(super) const VERSION_SETS: &str =
    "Worker versioning v0.1 (Version Set-based, deprecated) is disabled on this namespace.";
pub(super) const VERSION_RULES: &str =
    "Worker versioning v0.2 (Rules-based, deprecated) is disabled on this namespace.";

/// Answers an RPC for a namespace.
macro_rules! namespaced {
    ($api:expr, $request:expr, $name:expr; $($text:expr)?) => {{
        let error = plain!($api, $request, $name; $($text)?);
        $crate::api::unimplemented::after_namespace($api, &$request.namespace, error).await
    }};
}

/// Answers an RPC that Temporal denies by default.
macro_rules! denied {
    ($api:expr, $request:expr, $name:expr; $text:expr) => {{
        let error = $crate::api::status::permission_denied($text);
        $crate::api::unimplemented::after_namespace($api, &$request.namespace, error).await
    }};
}

/// Answers without any check.
macro_rules! plain {
    ($api:expr, $request:expr, $name:expr;) => {
        Status::unimplemented(format!("{} is not implemented", $name))
    };
    ($api:expr, $request:expr, $name:expr; $text:expr) => {
        Status::unimplemented($text)
    };
}

pub(super) use {denied, namespaced, plain};

/// Returns `error` if the namespace is right.
pub(super) async fn after_namespace(api: &Api, namespace: &str, error: Status) -> Status {
    let found = api.namespace(namespace, RequiredState::Open).await;
    found.err().unwrap_or(error)
}
