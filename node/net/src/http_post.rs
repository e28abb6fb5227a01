//! POST requests to the servers of users. Each has its own connection, and no redirect is followed.

use crate::dial::{Stream, connect_socket, public_config, server_name};
use bytes::Bytes;
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use std::sync::{Arc, LazyLock};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;

/// Limits the status line and the headers of an answer, in bytes.
const HEAD_BYTES_MAX: usize = 128 << 10;

/// To read the CAs of the system takes longer than a call, so it happens once.
static PUBLIC: LazyLock<Arc<ClientConfig>> = LazyLock::new(public_config);

/// Why a request got no whole answer.
#[derive(Debug, thiserror::Error)]
pub enum PostError {
    #[error("http: response body too large")]
    TooLarge,
    #[error("the HTTP request failed: {0}")]
    Failed(String),
}

fn failed(error: impl ToString) -> PostError {
    PostError::Failed(error.to_string())
}

/// Sends a request to `HOST:PORT`, and returns the answer. The caller must limit the time.
pub async fn post(
    address: &str,
    is_tls: bool,
    request: Request<Bytes>,
    body_bytes_max: usize,
) -> Result<Response<Bytes>, PostError> {
    send(address, is_tls, request, Some(body_bytes_max)).await
}

/// As [`post`], but does not wait for the body of the answer.
pub async fn post_for_status(
    address: &str,
    is_tls: bool,
    request: Request<Bytes>,
) -> Result<StatusCode, PostError> {
    Ok(send(address, is_tls, request, None).await?.status())
}

/// Without a limit for the body, the answer has an empty one.
async fn send(
    address: &str,
    is_tls: bool,
    request: Request<Bytes>,
    body_bytes_max: Option<usize>,
) -> Result<Response<Bytes>, PostError> {
    let socket = connect_socket(address).await.map_err(failed)?;
    let stream: Stream = match is_tls {
        true => {
            let name = server_name(address).map_err(failed)?;
            let stream = TlsConnector::from(PUBLIC.clone()).connect(name, socket);
            Box::new(stream.await.map_err(failed)?)
        }
        false => Box::new(socket),
    };
    let mut builder = http1::Builder::new();
    let handshake = builder
        .max_header_size(HEAD_BYTES_MAX)
        .handshake(TokioIo::new(stream));
    let (mut sender, driver) = handshake.await.map_err(failed)?;
    let exchange = async move {
        let mut request = request.map(Full::new);
        // Some servers refuse a POST without a length, and hyper leaves a zero out.
        let length = hyper::body::Body::size_hint(request.body()).lower();
        let headers = request.headers_mut();
        headers.insert(http::header::CONTENT_LENGTH, length.into());
        let answer = sender.send_request(request).await.map_err(failed)?;
        let (head, body) = answer.into_parts();
        let Some(body_bytes_max) = body_bytes_max else {
            return Ok(Response::from_parts(head, Bytes::new()));
        };
        match Limited::new(body, body_bytes_max).collect().await {
            Ok(body) => Ok(Response::from_parts(head, body.to_bytes())),
            Err(error) if error.is::<LengthLimitError>() => Err(PostError::TooLarge),
            Err(error) => Err(failed(error)),
        }
    };
    let mut exchange = std::pin::pin!(exchange);
    tokio::select! {
        biased;
        answer = &mut exchange => return answer,
        _ = driver => {}
    }
    // The connection has ended, so the rest of the answer or the error is there at once.
    exchange.await
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    /// Calls a server of the test whose answer has a head of this size.
    async fn answer_with(head_bytes: usize) -> Result<Response<Bytes>, PostError> {
        let (start, end) = ("HTTP/1.1 200 OK\r\ncontent-length: 0\r\na: ", "\r\n\r\n");
        let value = "b".repeat(head_bytes - start.len() - end.len());
        let head = format!("{start}{value}{end}");
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let serve = async {
            let (mut socket, _) = listener.accept().await.unwrap();
            socket.read_u8().await.unwrap();
            socket.write_all(head.as_bytes()).await.unwrap();
            socket.shutdown().await.ok();
            // A close with unread bytes would reset the connection.
            socket
        };
        let request = Request::post("/").body(Bytes::new()).unwrap();
        let sent = Box::pin(post(&address, false, request, 0));
        let (answer, _socket) = tokio::join!(sent, serve);
        answer
    }

    #[tokio::test]
    async fn a_head_with_one_byte_too_many_fails_the_request() {
        let full = answer_with(HEAD_BYTES_MAX).await.unwrap();
        assert_eq!(full.status(), StatusCode::OK);
        let error = answer_with(HEAD_BYTES_MAX + 1).await.unwrap_err();
        assert!(error.to_string().contains("head is too large"), "{error}");
    }
}
