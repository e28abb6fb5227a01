//! Decides what a request to the HTTP port may see.

use crate::access::{Callers, Denied, Role};
use crate::api::bearer;
use axum::Extension;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use std::sync::Arc;
use steadfast_net::{Origin, Refusal, Trust};

/// The pages that probes read. They answer everybody, but tell details only to readers.
const OPEN_PAGES: [&str; 3] = ["/health/ready", "/leader", super::OWN_ANSWER];

/// Whether the caller may read the condition of the cluster. Each request has this.
#[derive(Debug, Clone, Copy)]
pub(super) struct IsReader(pub(super) bool);

/// Answers plaintext on a port that requires TLS.
pub(super) fn refuse_plaintext(origin: &Origin) -> Option<Response> {
    let text = "this port requires TLS; use https\n";
    let is_plaintext = *origin.trust() == Trust::Refused(Refusal::Plaintext);
    is_plaintext.then(|| (StatusCode::BAD_REQUEST, text).into_response())
}

pub(super) async fn guard(
    State(callers): State<Option<Arc<Callers>>>,
    Extension(origin): Extension<Origin>,
    mut request: Request,
    page: Next,
) -> Response {
    let checked = check(callers.as_deref(), &origin, request.headers()).await;
    request.extensions_mut().insert(IsReader(checked.is_ok()));
    match checked {
        Err((code, text)) if !OPEN_PAGES.contains(&request.uri().path()) => {
            // A browser then asks for the key, as a password.
            let asks = [(header::WWW_AUTHENTICATE, "Basic realm=\"Steadfast\"")];
            (code, asks, text + "\n").into_response()
        }
        Ok(()) | Err(_) => page.run(request).await,
    }
}

async fn check(
    callers: Option<&Callers>,
    origin: &Origin,
    headers: &HeaderMap,
) -> Result<(), (StatusCode, String)> {
    let callers = match (origin.trust(), callers) {
        (Trust::Refused(why), _) => return Err((StatusCode::FORBIDDEN, why.to_string())),
        (Trust::Peer(_), _) | (_, None) => return Ok(()),
        (Trust::Client(_) | Trust::Unchecked, Some(callers)) => callers,
    };
    let caller = async { callers.identify(&bearer(headers, true)?, false).await };
    let (code, denied) = match caller.await {
        Ok(caller) if caller.has(Role::Read, None) => return Ok(()),
        Ok(_) => (StatusCode::FORBIDDEN, Denied::SystemRole("read")),
        Err(denied @ (Denied::CannotTell(_) | Denied::NewIssuerKey)) => {
            (StatusCode::SERVICE_UNAVAILABLE, denied)
        }
        Err(denied) => (StatusCode::UNAUTHORIZED, denied),
    };
    Err((code, denied.to_string()))
}
