//! Login and logout. The cookie holds the key itself and each call sends it, so every node accepts
//! a session, and the session ends when the key is revoked.

use crate::address::{self, Address, Fields};
use crate::api::Api;
use crate::frame::{self, View};
use crate::visit::{self, Visit};
use crate::{Site, parts};
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Redirect, Response};
use http::request::Parts;
use http::{HeaderValue, Method, StatusCode, header};
use maud::html;
use std::sync::Arc;
use steadfast_gateway::Client;
use tonic::{Code, Status};

const SESSION_SECONDS: u32 = 12 * 3600;
/// Browsers drop a cookie whose name and value exceed 4,096 bytes.
const KEY_BYTES_MAX: usize = 4000;

/// Browsers send a cookie to all ports of a host, so its name tells the clusters of a host apart.
fn cookie_name(parts: &Parts) -> String {
    let host = parts.headers.get(header::HOST);
    let host = host.and_then(|host| http::uri::Authority::try_from(host.as_bytes()).ok());
    // HTTP/2 has the name in the URI.
    let port = parts.uri.port_u16().or_else(|| host?.port_u16());
    format!("steadfast_key_{}", port.unwrap_or_default())
}

/// Returns the key of the cookie as a header, unless the request has a bearer token of its own.
pub(crate) fn stored_key(parts: &Parts) -> Option<HeaderValue> {
    let own = parts.headers.get(header::AUTHORIZATION);
    let scheme = own.and_then(|value| value.as_bytes().get(..7));
    if scheme.is_some_and(|scheme| scheme.eq_ignore_ascii_case(b"bearer ")) {
        return None;
    }
    let start = cookie_name(parts) + "=";
    let headers = parts.headers.get_all(header::COOKIE).into_iter();
    let mut cookies = headers.flat_map(|value| value.as_bytes().split(|byte| *byte == b';'));
    let key = cookies.find_map(|cookie| cookie.trim_ascii().strip_prefix(start.as_bytes()))?;
    bearer(str::from_utf8(key).ok()?).ok()
}

fn bearer(key: &str) -> Result<HeaderValue, Status> {
    if key.len() > KEY_BYTES_MAX {
        return Err(Status::unauthenticated(format!(
            "A cookie holds a key of at most {KEY_BYTES_MAX} bytes. Use an API key."
        )));
    }
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~+/=".contains(&byte);
    let value = HeaderValue::try_from(format!("Bearer {key}")).ok();
    let mut value = value
        .filter(|_| !key.is_empty() && key.bytes().all(is_allowed))
        .ok_or_else(|| Status::unauthenticated("This is neither an API key nor a JWT."))?;
    value.set_sensitive(true);
    Ok(value)
}

pub(crate) fn needs_other_key(status: &Status) -> bool {
    matches!(
        status.code(),
        Code::Unauthenticated | Code::PermissionDenied
    )
}

/// Returns the address if it is a page of this site, and else the first page.
fn local(address: &str) -> &str {
    let is_page = address.starts_with("/ui/") || address.starts_with("/?");
    let path = address.split('?').next().unwrap_or_default();
    let is_plain = address.bytes().all(|byte| byte.is_ascii_graphic())
        && !path.contains(['\\', '%'])
        && !path.contains("..");
    if is_page && is_plain { address } else { "/" }
}

/// Answers a request that has no valid key.
pub(crate) fn demand(parts: &Parts, wanted: &Address, status: &Status) -> Response {
    let has_key = stored_key(parts).is_some() || parts.headers.contains_key(header::AUTHORIZATION);
    let lost = Status::unauthenticated("Nothing was changed. Log in, and send the form again.");
    let problem = match parts.method == Method::POST {
        true => Some(&lost),
        false => has_key.then_some(status),
    };
    form(StatusCode::UNAUTHORIZED, &wanted.to_string(), problem)
}

fn form(code: StatusCode, next: &str, problem: Option<&Status>) -> Response {
    let body = html! {
        h1 { "Log in" }
        form.fields method="post" action=(address::LOGIN) {
            @if let Some(status) = problem { (parts::alert(status)) }
            input type="hidden" name="next" value=(local(next));
            .field {
                label for="key" { "API key or JWT" }
                input #key type="password" name="key" required autofocus
                    autocomplete="current-password" aria-describedby="key-hint";
                p.hint #key-hint {
                    "An administrator makes a key with " code { "steadfast key create" }
                    ". This browser keeps it for 12 hours."
                }
            }
            .buttons { button.primary { "Log in" } }
        }
    };
    let mut response = frame::bare(View::new("Log in", body).with_code(code));
    if code == StatusCode::UNAUTHORIZED {
        let scheme = HeaderValue::from_static("Bearer realm=\"Steadfast\"");
        response
            .headers_mut()
            .insert(header::WWW_AUTHENTICATE, scheme);
    }
    response
}

pub(crate) async fn show(State(site): State<Arc<Site>>, parts: Parts) -> Response {
    match visit::address_of(&parts) {
        _ if !site.options.has_login => Redirect::to("/").into_response(),
        Ok(address) => form(StatusCode::OK, address.query.get("next"), None),
        Err(status) => frame::refusal(&status),
    }
}

pub(crate) async fn log_in(State(site): State<Arc<Site>>, request: Request) -> Response {
    if !site.options.has_login {
        return Redirect::to("/").into_response();
    }
    let (parts, body) = request.into_parts();
    let fields = match visit::receive(&site, body)
        .await
        .and_then(|it| Fields::parse(&it))
    {
        Ok(fields) => fields,
        Err(status) => return frame::refusal(&status),
    };
    let (key, next) = (fields.get("key").trim(), fields.get("next"));
    let key = key.strip_prefix("Bearer ").unwrap_or(key);
    let checked = async {
        let client = Client::new(site.stack.clone(), &parts).authorized_by(bearer(key)?);
        visit::admit(&Api::new(client)).await
    };
    match checked.await {
        Ok(()) => set_cookie(&site, &parts, key, local(next)),
        Err(status) if needs_other_key(&status) => {
            form(StatusCode::UNAUTHORIZED, next, Some(&status))
        }
        Err(status) => form(frame::http_code(&status), next, Some(&status)),
    }
}

/// A GET must change nothing, so it only offers the button.
pub(crate) async fn ask(visit: Visit) -> Response {
    let body = html! {
        h1 { "Log out" }
        form method="post" action=(address::LOGOUT) { button.primary { "Log out" } }
    };
    visit.show(View::new("Log out", body))
}

pub(crate) async fn log_out(State(site): State<Arc<Site>>, parts: Parts) -> Response {
    set_cookie(&site, &parts, "", address::LOGIN)
}

/// Stores a key, or removes the cookie if the key is empty.
fn set_cookie(site: &Site, parts: &Parts, key: &str, next: &str) -> Response {
    // Only the browser knows its scheme: a proxy may end TLS, and a node may also allow plaintext.
    let origin = parts.headers.get(header::ORIGIN);
    let is_https = origin.map_or(site.options.has_tls, |it| {
        it.as_bytes().starts_with(b"https:")
    });
    let secure = if is_https { "; Secure" } else { "" };
    let seconds = if key.is_empty() { 0 } else { SESSION_SECONDS };
    let name = cookie_name(parts);
    // With `Strict`, a link from a chat would show the login form. A GET changes nothing.
    let cookie = format!("{name}={key}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}");
    ([(header::SET_COOKIE, cookie)], Redirect::to(next)).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::tests::random_texts;

    fn key_of(cookie: &str) -> Option<HeaderValue> {
        let request = http::Request::get("/").header("host", "a:7243");
        let request = request.header("cookie", cookie).body(()).unwrap();
        stored_key(&request.into_parts().0)
    }

    #[test]
    fn the_login_returns_only_to_this_site() {
        assert_eq!(local("/ui/workflow?id=..%2F"), "/ui/workflow?id=..%2F");
        for text in random_texts(&["/", "/ui/", "\\", "..", "%2e", "\t", "\n", "a:", "?", "é"]) {
            let next = local(&text);
            let path = next.split('?').next().unwrap();
            assert!(path == "/" || path.starts_with("/ui/"), "{text:?}");
            assert!(
                !path.contains("..") && !path.contains(['%', '\\']),
                "{text:?}"
            );
            assert!(HeaderValue::try_from(next).is_ok(), "{text:?}");
        }
    }

    #[test]
    fn only_the_cookie_of_this_port_gives_a_key() {
        let cookies = "é=é; steadfast_key_7244=other; steadfast_key_7243=own";
        assert_eq!(key_of(cookies).unwrap(), "Bearer own");
        let (http2, ()) = http::Request::get("https://a:7244/")
            .body(())
            .unwrap()
            .into_parts();
        assert_eq!(cookie_name(&http2), "steadfast_key_7244");
        for text in random_texts(&["steadfast_key_7243", "=", ";", " ", "k", "é", "\""]) {
            assert!(key_of(&text).is_none() || text.contains("steadfast_key_7243="));
        }
    }

    #[test]
    fn a_key_must_fit_into_a_cookie() {
        assert!(bearer(&"k".repeat(KEY_BYTES_MAX)).is_ok());
        assert!(bearer(&"k".repeat(KEY_BYTES_MAX + 1)).is_err());
        assert!(bearer("k; Domain=a").is_err());
    }
}
