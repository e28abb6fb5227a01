//! GET requests, for probes.

use crate::dial::{Dialer, Stream};
use bytes::Bytes;
use http::{Request, header};
use http_body_util::{BodyExt, Empty, Limited};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use std::io;
use std::time::Duration;
use tokio::time::timeout;

/// Limits the body of an answer, in bytes. The metrics of a node with many queues have megabytes.
const BODY_BYTES_MAX: usize = 32 << 20;

/// A connection for requests one after the other.
pub struct HttpConnection {
    sender: http1::SendRequest<Empty<Bytes>>,
    /// Runs only during a request, so the connection needs no task.
    driver: parking_lot::Mutex<Box<http1::Connection<TokioIo<Stream>, Empty<Bytes>>>>,
    address: String,
    authorization: Option<header::HeaderValue>,
}

impl std::fmt::Debug for HttpConnection {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "HttpConnection({})", self.address)
    }
}

impl HttpConnection {
    /// Connects to `HOST:PORT` without TLS.
    pub async fn connect(address: &str, limit: Duration) -> io::Result<HttpConnection> {
        Self::dial(&Dialer::Plaintext, address, limit).await
    }

    /// Connects to `HOST:PORT`.
    pub async fn dial(dialer: &Dialer, address: &str, limit: Duration) -> io::Result<Self> {
        Self::over(timeout(limit, dialer.connect(address)).await??, address).await
    }

    pub(crate) async fn over(stream: Stream, address: &str) -> io::Result<Self> {
        let stream = TokioIo::new(stream);
        let (sender, driver) = http1::handshake(stream).await.map_err(io::Error::other)?;
        Ok(Self {
            sender,
            driver: Box::new(driver).into(),
            address: address.to_owned(),
            authorization: None,
        })
    }

    /// Sends this API key with each request.
    pub fn with_key(mut self, key: &str) -> io::Result<Self> {
        let value = format!("Bearer {key}").try_into();
        self.authorization = Some(value.map_err(io::Error::other)?);
        Ok(self)
    }

    /// Returns status code and body of `GET path`. After an error the connection cannot be used again.
    pub async fn get(&mut self, path: &str, limit: Duration) -> io::Result<(u16, Vec<u8>)> {
        // Some servers do not know their own name with the usual port.
        let host = self.address.trim_end_matches(":443");
        let mut request = Request::get(path).header(header::HOST, host);
        if let Some(authorization) = &self.authorization {
            request = request.header(header::AUTHORIZATION, authorization);
        }
        let (head, body) = self.send(request, limit).await?;
        Ok((head.status.as_u16(), body))
    }

    pub(crate) async fn send(
        &mut self,
        request: http::request::Builder,
        limit: Duration,
    ) -> io::Result<(http::response::Parts, Vec<u8>)> {
        let request = request.body(Empty::new()).map_err(io::Error::other)?;
        let (sender, driver) = (&mut self.sender, self.driver.get_mut());
        let exchange = async {
            sender.ready().await.map_err(io::Error::other)?;
            let answer = sender.send_request(request).await;
            let (head, body) = answer.map_err(io::Error::other)?.into_parts();
            let body = Limited::new(body, BODY_BYTES_MAX).collect().await;
            let body = body.map_err(io::Error::other)?.to_bytes();
            Ok((head, body.into()))
        };
        let mut exchange = std::pin::pin!(timeout(limit, exchange));
        tokio::select! {
            biased;
            answer = &mut exchange => answer?,
            // The last bytes may have come together with the end of the connection.
            _ = driver => match futures::poll!(exchange) {
                std::task::Poll::Ready(answer) => answer?,
                std::task::Poll::Pending => Err(io::ErrorKind::ConnectionReset.into()),
            },
        }
    }
}

/// Sends one request on a new connection without TLS.
pub async fn get(address: &str, path: &str, limit: Duration) -> io::Result<(u16, Vec<u8>)> {
    let mut connection = HttpConnection::connect(address, limit).await?;
    connection.get(path, limit).await
}
