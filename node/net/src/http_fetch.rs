//! Fetches a document by its URL, as usual HTTP clients do: with a name, credentials, redirects, and
//! the proxy of `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`.

mod route;

use base64::prelude::{BASE64_STANDARD, Engine};
use http::{Request, StatusCode, Uri, header};
use hyper_util::client::proxy::matcher::Matcher;
use percent_encoding::percent_decode_str;
use std::io;
use std::time::Duration;
use tokio::time::timeout;

/// Go's client follows as many.
const REDIRECTS_MAX: usize = 10;
/// Firewalls of web servers refuse a client without a name.
const USER_AGENT: &str = concat!("steadfast/", env!("CARGO_PKG_VERSION"));

/// Returns the body of the answer with the status 200. `limit` holds for each step, so the caller
/// must limit the whole.
pub async fn fetch(url: &Uri, limit: Duration) -> io::Result<Vec<u8>> {
    fetch_by(&Matcher::from_env(), url, limit).await
}

async fn fetch_by(proxies: &Matcher, url: &Uri, limit: Duration) -> io::Result<Vec<u8>> {
    let mut url = url.clone();
    for _ in 0..=REDIRECTS_MAX {
        let (mut connection, request) = timeout(limit, route::open(proxies, &url)).await??;
        let (head, body) = connection.send(request, limit).await?;
        let location = head.headers.get(header::LOCATION);
        match (head.status, location.and_then(|it| it.to_str().ok())) {
            (StatusCode::OK, _) => return Ok(body),
            (status, Some(location)) if status.is_redirection() => url = follow(&url, location)?,
            (status, _) => {
                return Err(io::Error::other(format!(
                    "the status is {}",
                    status.as_u16()
                )));
            }
        }
    }
    let text = format!("there are more than {REDIRECTS_MAX} redirects");
    Err(io::Error::other(text))
}

/// Returns a URL for messages: without the parts that may hold a credential.
#[must_use]
pub fn shown(url: &Uri) -> String {
    let scheme = url.scheme_str().unwrap_or_default();
    format!("{scheme}://{}{}", user_and_host(url).1, url.path())
}

fn user_and_host(url: &Uri) -> (Option<&str>, &str) {
    let authority = url.authority().map_or("", |authority| authority.as_str());
    let both = authority.rsplit_once('@');
    both.map_or((None, authority), |(user, host)| (Some(user), host))
}

fn request(url: &Uri) -> http::request::Builder {
    let (user, host) = user_and_host(url);
    let query = url.query().map(|query| format!("?{query}"));
    let request = Request::get(url.path().to_owned() + &query.unwrap_or_default())
        .header(header::HOST, host.trim_end_matches(":443"))
        .header(header::USER_AGENT, USER_AGENT)
        .header(header::ACCEPT, "*/*")
        // Without this header, a server may choose any compression.
        .header(header::ACCEPT_ENCODING, "identity");
    let Some(user) = user else { return request };
    let mut pair: Vec<u8> = percent_decode_str(user).collect();
    pair.extend((!user.contains(':')).then_some(b':'));
    let basic = format!("Basic {}", BASE64_STANDARD.encode(pair));
    request.header(header::AUTHORIZATION, basic)
}

/// Returns the target of a redirect. Only a target without a host of its own keeps the credentials.
fn follow(from: &Uri, location: &str) -> io::Result<Uri> {
    let scheme = from.scheme_str().unwrap_or_default();
    let authority = from.authority().map_or("", |authority| authority.as_str());
    let folder = from.path().trim_end_matches(|last| last != '/');
    let first_part = location.split(['/', '?', '#']).next().unwrap_or_default();
    let text = match location.as_bytes() {
        _ if first_part.ends_with(':') => location.to_owned(),
        [b'/', b'/', ..] => format!("{scheme}:{location}"),
        [b'/', ..] => format!("{scheme}://{authority}{location}"),
        [b'?', ..] => format!("{scheme}://{authority}{}{location}", from.path()),
        _ => format!("{scheme}://{authority}{folder}{location}"),
    };
    let refused = |why| Err(io::Error::other(format!("a redirect leads {why}")));
    let Ok(target) = text.parse::<Uri>() else {
        return refused("to a text that is no URL");
    };
    match (scheme, target.scheme_str()) {
        (_, Some("https")) | ("http", Some("http")) => Ok(target),
        (_, Some("http")) => refused("from https to http"),
        (_, Some(_) | None) => refused("neither to https nor to http"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::seq::IndexedRandom;
    use rand::{Rng, SeedableRng};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    /// Fetches from a server that redirects so often, and then answers with the request's head.
    async fn fetch_after(redirects: usize) -> io::Result<String> {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://a%40b:secret@{}/0", listener.local_addr()?);
        tokio::spawn(async move {
            for number in 1.. {
                let (mut socket, _) = listener.accept().await.unwrap();
                let mut head = Vec::new();
                while !head.ends_with(b"\r\n\r\n") {
                    head.push(socket.read_u8().await.unwrap());
                }
                let status = match number > redirects {
                    true => "200 OK".to_owned(),
                    false => format!("301 Moved\r\nlocation: {number}"),
                };
                let start = format!("HTTP/1.1 {status}\r\nconnection: close\r\n\r\n");
                let answer = [start.as_bytes(), &head].concat();
                socket.write_all(&answer).await.unwrap();
            }
        });
        let body = fetch(&url.parse().unwrap(), Duration::from_secs(30)).await?;
        Ok(String::from_utf8(body).unwrap())
    }

    #[tokio::test]
    async fn redirects_are_followed_up_to_the_limit() {
        let head = fetch_after(REDIRECTS_MAX).await.unwrap();
        let basic = format!("Basic {}", BASE64_STANDARD.encode("a@b:secret"));
        for part in ["GET /10 ", "host: 127.", "user-agent: steadfast/", &basic] {
            assert!(head.contains(part), "{part} in {head}");
        }
        let error = fetch_after(REDIRECTS_MAX + 1).await.unwrap_err();
        assert!(error.to_string().contains("10 redirects"), "{error}");
    }

    #[tokio::test]
    async fn a_proxy_gets_the_requests_for_other_machines() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (heads, mut seen) = tokio::sync::mpsc::channel(1);
        tokio::spawn(async move {
            for status in ["200 OK", "407 Who", "200 OK", "200 OK"] {
                let (mut socket, _) = listener.accept().await.unwrap();
                let mut head = Vec::new();
                while !head.ends_with(b"\r\n\r\n") {
                    head.push(socket.read_u8().await.unwrap());
                }
                let answer = format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n");
                socket.write_all(answer.as_bytes()).await.unwrap();
                heads.send(String::from_utf8(head).unwrap()).await.unwrap();
            }
        });
        let proxies = Matcher::builder().all(format!("http://u:p@{address}"));
        let (proxies, own) = (proxies.build(), format!("http://{address}/keys"));
        for (url, line, error) in [
            (
                "http://a:b@idp.invalid/keys?v=1",
                "GET http://idp.invalid/keys?v=1 ",
                "",
            ),
            (
                "https://idp.invalid/keys",
                "CONNECT idp.invalid:443 ",
                "407",
            ),
            (
                "https://idp.invalid:8443/keys",
                "CONNECT idp.invalid:8443 ",
                "TLS",
            ),
            (&own, "GET /keys ", ""),
        ] {
            let fetched = fetch_by(&proxies, &url.parse().unwrap(), Duration::from_secs(30)).await;
            let text = fetched.err().map(|it| it.to_string()).unwrap_or_default();
            assert!(
                text.contains(error) && text.is_empty() == error.is_empty(),
                "{text}"
            );
            let head = seen.recv().await.unwrap();
            assert!(head.starts_with(line), "{head}");
            assert_eq!(head.contains("proxy-authorization: Basic dTpw"), url != own);
        }
    }

    #[test]
    fn each_form_of_a_location_is_resolved() {
        let from = "https://u:p@a/b/c?key=k".parse().unwrap();
        assert_eq!(shown(&from), "https://a/b/c");
        for (location, target) in [
            ("d", "https://u:p@a/b/d"),
            ("/d?to=http://e", "https://u:p@a/d?to=http://e"),
            ("?d", "https://u:p@a/b/c?d"),
            ("//d/e", "https://d/e"),
            ("https://d/", "https://d/"),
        ] {
            assert_eq!(follow(&from, location).unwrap().to_string(), target);
        }
    }

    #[test]
    fn no_random_location_drops_tls_or_takes_the_password_elsewhere() {
        let from = "https://u:secret@a".parse().unwrap();
        let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(1);
        let words = ["http", "HTTP", ":", "/", "//", "@", "b", "?", "#", ".", "é"];
        for _ in 0..20_000 {
            let location: String = (0..random.random_range(0..6))
                .map(|_| *words.choose(&mut random).unwrap())
                .collect();
            if let Ok(target) = follow(&from, &location) {
                let has_password = target.to_string().contains("secret");
                assert_eq!(target.scheme_str(), Some("https"), "{location}");
                assert!(!has_password || target.host() == Some("a"), "{location}");
            }
        }
    }
}
