//! Connects to the server of a URL, directly or through a proxy.

use super::{request, user_and_host};
use crate::dial::{Stream, connect_socket, public_config, server_name};
use crate::http_get::HttpConnection;
use bytes::Bytes;
use http::request::Builder;
use http::{Request, Uri, header};
use http_body_util::Empty;
use hyper::client::conn::http1;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioIo;
use std::io;
use std::net::IpAddr;
use tokio_rustls::TlsConnector;

/// Returns a connection, and the request to send on it.
pub(super) async fn open(proxies: &Matcher, url: &Uri) -> io::Result<(HttpConnection, Builder)> {
    let (address, mut request) = (address_of(url), request(url));
    let stream = match proxies.intercept(url).filter(|_| !is_loopback(url)) {
        None => secure(url, Box::new(connect_socket(&address).await?)).await?,
        Some(proxy) if is_plain(url) => {
            let path = url.path_and_query().map_or("/", |path| path.as_str());
            let whole = format!("http://{}{path}", user_and_host(url).1);
            request = authorize(request.uri(whole), &proxy);
            connect_to(&proxy).await?
        }
        Some(proxy) => secure(url, tunnel(&proxy, &address).await?).await?,
    };
    Ok((HttpConnection::over(stream, &address).await?, request))
}

fn is_plain(url: &Uri) -> bool {
    url.scheme_str() == Some("http")
}

fn address_of(url: &Uri) -> String {
    let usual = if is_plain(url) { 80 } else { 443 };
    let (host, port) = (url.host().unwrap_or(""), url.port_u16().unwrap_or(usual));
    format!("{host}:{port}")
}

/// A proxy would reach its own machine. Go makes the same exception.
fn is_loopback(url: &Uri) -> bool {
    let host = url.host().unwrap_or("").trim_matches(['[', ']']);
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

async fn secure(url: &Uri, stream: Stream) -> io::Result<Stream> {
    if is_plain(url) {
        return Ok(stream);
    }
    let name = server_name(&address_of(url))?;
    let secured = TlsConnector::from(public_config()).connect(name, stream);
    match secured.await {
        Ok(stream) => Ok(Box::new(stream)),
        Err(error) => Err(io::Error::other(format!("TLS failed: {error}"))),
    }
}

async fn connect_to(proxy: &Intercept) -> io::Result<Stream> {
    let (url, address) = (proxy.uri(), address_of(proxy.uri()));
    if !matches!(url.scheme_str(), Some("http" | "https")) {
        let text = format!("the proxy {address} is neither of http nor of https");
        return Err(io::Error::other(text));
    }
    match connect_socket(&address).await {
        Ok(socket) => secure(url, Box::new(socket)).await,
        Err(error) => Err(io::Error::other(format!(
            "cannot reach the proxy {address}: {error}; check HTTPS_PROXY and NO_PROXY"
        ))),
    }
}

fn authorize(request: Builder, proxy: &Intercept) -> Builder {
    match proxy.basic_auth() {
        Some(value) => request.header(header::PROXY_AUTHORIZATION, value),
        None => request,
    }
}

async fn tunnel(proxy: &Intercept, address: &str) -> io::Result<Stream> {
    let stream = TokioIo::new(connect_to(proxy).await?);
    let (mut sender, driver) = http1::handshake(stream).await.map_err(io::Error::other)?;
    let request = Request::connect(address).header(header::HOST, address);
    let request = authorize(request, proxy).body(Empty::<Bytes>::new());
    let request = request.map_err(io::Error::other)?;
    let opened = async {
        let answer = sender.send_request(request).await;
        let answer = answer.map_err(io::Error::other)?;
        if !answer.status().is_success() {
            let status = answer.status().as_u16();
            return Err(io::Error::other(format!(
                "the proxy answers with the status {status}; check HTTPS_PROXY and NO_PROXY"
            )));
        }
        hyper::upgrade::on(answer).await.map_err(io::Error::other)
    };
    let driven = async { driver.with_upgrades().await.map_err(io::Error::other) };
    let (opened, ()) = tokio::try_join!(opened, driven)?;
    Ok(Box::new(TokioIo::new(opened)))
}
