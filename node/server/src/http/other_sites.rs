//! Keeps other web sites from using the page and the HTTP API through a visitor's browser.
//!
//! A site can send requests to the node, and `Origin` reveals it. A site can also let its own name
//! point to the node's address, and `Host` reveals that.

use axum::extract::{Request, State};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use std::net::IpAddr;
use std::sync::Arc;

/// The names under which the node answers.
#[derive(Debug)]
pub(super) enum Hosts {
    All,
    /// These patterns, and the names that a site cannot own.
    Named(Vec<String>),
}

impl Hosts {
    pub(super) fn named(own_addresses: &[&String], patterns: &[String]) -> Self {
        let own = own_addresses.iter().filter_map(|it| name_of(it));
        let local = "*.localhost".to_owned();
        Self::Named(own.chain(patterns.to_vec()).chain([local]).collect())
    }

    fn allow(&self, authority: &str) -> bool {
        let Self::Named(patterns) = self else {
            return true;
        };
        let Some(name) = name_of(authority) else {
            return false;
        };
        let matches = |pattern: &String| match pattern.strip_prefix('*') {
            Some(ending) => name.ends_with(ending),
            None => name == *pattern,
        };
        let is_address = name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
        is_address || !name.contains('.') || patterns.iter().any(matches)
    }
}

/// Returns the host of `HOST` or `HOST:PORT`, in the form in which names are compared.
fn name_of(authority: &str) -> Option<String> {
    let authority = authority.parse::<Authority>().ok()?;
    Some(authority.host().trim_end_matches('.').to_ascii_lowercase())
}

/// Parses one value of `--http-allowed-hosts`.
pub fn host_pattern(text: &str) -> Result<String, String> {
    let pattern = text.trim().trim_end_matches('.').to_ascii_lowercase();
    let name = pattern.strip_prefix("*.").unwrap_or(&pattern);
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    match pattern == "*" || (!name.is_empty() && name.chars().all(is_plain)) {
        true => Ok(pattern),
        false => Err("write a name without scheme and port, such as a.example.com".to_owned()),
    }
}

/// The sites that count as this node's own.
#[derive(Debug)]
pub(super) struct OwnSites {
    pub(super) hosts: Hosts,
    /// The values of `--http-allowed-hosts`. A pattern with `*` equals no name, because it may cover
    /// the sites of others.
    pub(super) origins: Vec<String>,
}

pub(super) async fn refuse_other_sites(
    State(own): State<Arc<OwnSites>>,
    request: Request,
    next: Next,
) -> Response {
    let (headers, path) = (request.headers(), request.uri().path());
    // HTTP/2 has the name in the URI.
    let named = request.uri().authority().map(Authority::as_str);
    let host = named.or_else(|| text_of(headers, header::HOST.as_str()));
    if host.is_some_and(|host| !own.hosts.allow(host)) {
        // Probes for 0.1.0 may ask for `/` under any name.
        let code = match path {
            "/" => StatusCode::OK,
            _ => StatusCode::FORBIDDEN,
        };
        let text = "This node does not know the host name of the request. Use its IP address, or \
                    add the name to --http-allowed-hosts.\n";
        return (code, text).into_response();
    }
    // A link from a chat or an alert may open the page. The site cannot read the answer.
    let is_visit = request.method() == Method::GET
        && !path.starts_with("/api/")
        && text_of(headers, "sec-fetch-dest").is_none_or(|shown_as| shown_as == "document");
    if !is_visit && is_from_other_site(headers, host, &own.origins) {
        let text = "The request comes from another web site, so the node refuses it. Behind a \
                    proxy, let the proxy pass the header Host on, with its port.\n";
        return (StatusCode::FORBIDDEN, text).into_response();
    }
    next.run(request).await
}

fn is_from_other_site(headers: &HeaderMap, host: Option<&str>, origins: &[String]) -> bool {
    // Browsers send this over HTTPS and to loopback. It also holds behind a proxy that changes `Host`.
    if let Some(site) = text_of(headers, "sec-fetch-site") {
        return !matches!(site, "same-origin" | "none");
    }
    let Some(origin) = text_of(headers, header::ORIGIN.as_str()) else {
        return false;
    };
    let Some((_, origin)) = origin.split_once("://") else {
        return true;
    };
    // A site cannot make a browser send this header, because the node allows no CORS.
    let forwarded = text_of(headers, "x-forwarded-host").and_then(|all| all.split(',').next());
    let mut hosts = host.into_iter().chain(forwarded);
    !hosts.any(|host| origin.eq_ignore_ascii_case(host.trim()))
        && !name_of(origin).is_some_and(|name| origins.contains(&name))
}

/// A value that is not text counts as empty, so it matches nothing.
fn text_of<'headers>(headers: &'headers HeaderMap, name: &str) -> Option<&'headers str> {
    Some(headers.get(name)?.to_str().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::Router;
    use axum::middleware::from_fn_with_state;
    use rand::seq::IndexedRandom;
    use rand::{Rng, SeedableRng};
    use tower::ServiceExt;

    fn hosts() -> Hosts {
        let patterns = [host_pattern("*.Ours.example").unwrap()];
        Hosts::named(&[&"a.example:8233".to_owned()], &patterns)
    }

    /// Returns whether a request, written as `METHOD PATH HEADER=VALUE …`, reaches its handler.
    async fn passes(line: &str) -> bool {
        let mut words = line.split(' ');
        let (method, path) = (words.next().unwrap(), words.next().unwrap());
        let mut request = Request::builder().method(method).uri(path);
        for (name, value) in words.filter_map(|word| word.split_once('=')) {
            request = request.header(name, value);
        }
        let origins = ["proxy.example", "*.ours.example"]
            .map(str::to_owned)
            .into();
        let own = OwnSites {
            hosts: hosts(),
            origins,
        };
        let router = Router::new()
            .fallback(StatusCode::ACCEPTED)
            .layer(from_fn_with_state(Arc::new(own), refuse_other_sites));
        let answer = router.oneshot(request.body(axum::body::Body::empty()).unwrap());
        answer.await.unwrap().status() == StatusCode::ACCEPTED
    }

    #[tokio::test]
    async fn users_and_their_programs_pass() {
        for line in [
            "POST /api/v1/x host=127.0.0.1:8233",
            "POST /api/v1/x host=[::1]:8233",
            "POST /api/v1/x host=steadfast:8233",
            "POST /api/v1/x host=A.example.",
            "POST http://b.ours.example/api/v1/x",
            "POST /ui/start host=localhost:1 origin=http://localhost:1",
            "POST /ui/start host=a origin=https://proxy.example sec-fetch-site=same-origin",
            "POST /ui/start host=a origin=http://proxy.example:8080",
            "POST /ui/start host=a origin=http://b:8080 x-forwarded-host=b:8080,c",
            "GET /ui/workflow host=a sec-fetch-site=cross-site sec-fetch-dest=document",
        ] {
            assert!(passes(line).await, "{line}");
        }
    }

    #[tokio::test]
    async fn other_sites_do_not_pass() {
        for line in [
            "GET / host=other.example:8233",
            "GET /api/v1/x host=notours.example",
            "GET /api/v1/x host=127.0.0.1.other.example",
            "GET http://other.example/api/v1/x",
            "GET /api/v1/x host=a origin=http://other.example",
            "GET /api/v1/x host=a sec-fetch-site=cross-site sec-fetch-dest=document",
            "GET /ui/workflows host=a sec-fetch-site=cross-site sec-fetch-dest=image",
            "POST /ui/start host=localhost:1 origin=http://localhost:2",
            "POST /ui/start host=a origin=http://b.ours.example",
            "POST /ui/start host=a origin=http://b:1 x-forwarded-host=b:2",
            "POST /ui/start host=localhost:1 origin=null",
            "POST /ui/start host=localhost:1 sec-fetch-site=same-site",
        ] {
            assert!(!passes(line).await, "{line}");
        }
    }

    #[test]
    fn no_random_name_below_another_domain_is_allowed() {
        let mut random = rand::rngs::StdRng::seed_from_u64(1);
        let words = [
            "a.example",
            ".",
            "*",
            "ours.example",
            "localhost",
            "1",
            "é",
            "-",
            "A",
        ];
        for _ in 0..20_000 {
            let text: String = (0..random.random_range(0..5))
                .map(|_| *words.choose(&mut random).unwrap())
                .collect();
            assert!(!hosts().allow(&format!("{text}.other.example:1")), "{text}");
            if let Ok(pattern) = host_pattern(&text) {
                let name = pattern.replace('*', "x");
                assert!(Hosts::named(&[], &[pattern]).allow(&name), "{text}");
            }
        }
    }
}
