//! The layer that refuses a bad connection, and finds out who calls. It reads no message, so a
//! stranger costs little.

use super::{Answer, Call, Facts, Next, Step};
use crate::access::api_key::id_of;
use crate::access::{Callers, Denied, Right};
use crate::api::client_version;
use crate::api::rpc::{Kind, Rpc};
use base64::prelude::{BASE64_STANDARD, Engine};
use http::HeaderMap;
use http::request::Parts;
use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use steadfast_net::{Origin, Trust};
use tonic::Status;

/// Holds `None` on a node without access control.
pub(super) struct Identify(pub(super) Option<Arc<Callers>>);

impl Step for Identify {
    async fn run(&self, call: Call, mut next: impl Next) -> Answer {
        if let Err(status) = self.check(&call.parts, call.rpc, &call.facts).await {
            return Err(super::body::refuse(call.body, status).await);
        }
        next.call(call).await
    }
}

impl Identify {
    async fn check(&self, parts: &Parts, rpc: &Rpc, facts: &Facts) -> Result<(), Status> {
        let trust = parts.extensions.get().map(Origin::trust);
        if let Some(Trust::Refused(why)) = trust {
            return Err(Status::unauthenticated(why.to_string()));
        }
        if rpc.right == Right::Peer && !trust.is_some_and(Trust::may_be_peer) {
            return Err(Denied::NoPeer.into());
        }
        if let Some(callers) = &self.0
            && !matches!(rpc.right, Right::Anyone | Right::Peer)
        {
            // The leader checks all other calls again, or they show only the node's condition.
            let is_strict = rpc.kind == Kind::Local && rpc.right == Right::SystemAdmin;
            let token = bearer(&parts.headers, false)?;
            let caller = callers.identify(&token, is_strict).await;
            if let (Err(Denied::Revoked | Denied::Expired), Some(id)) = (&caller, id_of(&token)) {
                facts.ended_key.get_or_init(|| id.to_owned());
            }
            let is_new = matches!(caller, Err(Denied::NewIssuerKey));
            facts.has_new_issuer_key.store(is_new, Relaxed);
            let caller = caller?;
            facts.caller.get_or_init(|| caller);
        }
        client_version::check(&parts.headers)
    }
}

/// Returns the key or token of a request. A browser sends it as the password of `Basic`.
pub(crate) fn bearer(headers: &HeaderMap, takes_basic: bool) -> Result<Cow<'_, str>, Denied> {
    let value = headers.get(http::header::AUTHORIZATION);
    let value = value.ok_or(Denied::Missing)?.to_str();
    let value = value.map_err(|_| Denied::Malformed)?.trim();
    let (scheme, token) = value.split_once(' ').unwrap_or((value, ""));
    match (scheme.eq_ignore_ascii_case("bearer"), token.trim()) {
        (true, "") => Err(Denied::Missing),
        (true, token) => Ok(token.into()),
        (false, encoded) if takes_basic && scheme.eq_ignore_ascii_case("basic") => {
            let decoded = BASE64_STANDARD.decode(encoded).unwrap_or_default();
            let decoded = String::from_utf8_lossy(&decoded);
            let (_, password) = decoded.split_once(':').ok_or(Denied::Malformed)?;
            Ok(password.to_owned().into())
        }
        (false, _) => Err(Denied::Malformed),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::seq::IndexedRandom;
    use rand::{Rng, SeedableRng};

    #[test]
    fn a_random_header_gives_a_token_only_after_its_scheme() {
        let mut random = rand::rngs::StdRng::seed_from_u64(1);
        let words = ["bEarer", "Basic", " ", "\t", "k", "é", "dTpr", "="];
        let mut tokens = std::collections::BTreeSet::new();
        for _ in 0..20_000 {
            let text: String = (0..random.random_range(0..5))
                .map(|_| *words.choose(&mut random).unwrap())
                .collect();
            let value = http::HeaderValue::from_bytes(text.as_bytes()).unwrap();
            let headers = HeaderMap::from_iter([(http::header::AUTHORIZATION, value)]);
            let has_scheme = text.trim().starts_with("bEarer ");
            assert!(bearer(&headers, false).is_err() || has_scheme, "{text}");
            tokens.extend(bearer(&headers, true).map(|key| (has_scheme, key.into_owned())));
        }
        assert!(
            [true, false]
                .iter()
                .all(|scheme| tokens.contains(&(*scheme, "k".to_owned())))
        );
    }
}
