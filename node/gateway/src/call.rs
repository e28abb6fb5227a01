//! Makes the gRPC call for an HTTP request: its headers, its deadline and its frames.

use crate::client::Client;
use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Request, header};
use http_body_util::{BodyExt, Full};
use std::time::Duration;
use tonic::body::Body;
use tonic::{Code, Status};
use tower::ServiceExt;

const TIMEOUT: &str = "grpc-timeout";
/// The headers that Temporal passes on, besides those with [`METADATA_PREFIX`].
const FORWARDED: [&str; 5] = [
    "authorization",
    "authorization-extras",
    "client-name",
    "client-version",
    "x-forwarded-for",
];
const METADATA_PREFIX: &str = "grpc-metadata-";
/// Nodes, gRPC and HTTP/2 own these headers, so a client cannot set them as metadata.
const RESERVED_PREFIXES: [&str; 4] = ["steadfast-", "grpc-", "content-", "proxy-"];
const RESERVED: [&str; 7] = [
    "connection",
    "host",
    "keep-alive",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];
/// Limits the metadata beside the credential. HTTP/2 counts 32 bytes more for each header.
const METADATA_BYTES_MAX: usize = 12 << 10;
/// Limits `authorization`, which can hold a JWT with hundreds of roles.
const CREDENTIAL_BYTES_MAX: usize = 65 << 10;
/// How long the gateway waits beyond a deadline for the handler's own answer, which says more.
const DEADLINE_GRACE: Duration = Duration::from_millis(250);
/// gRPC's frame header: a flag and a length.
const FRAME_HEADER: usize = 5;

/// A gRPC call with the metadata of an HTTP request.
#[derive(Debug)]
pub struct Call {
    headers: HeaderMap,
    timeout: Option<Duration>,
}

impl Call {
    pub fn new(sent: &HeaderMap) -> Result<Self, Status> {
        let (mut headers, mut credential, mut others) = (HeaderMap::new(), 0, 0);
        for (name, value) in sent {
            let Some(name) = forwarded_name(name) else {
                continue;
            };
            let (bytes, most) = match name == header::AUTHORIZATION {
                true => (&mut credential, CREDENTIAL_BYTES_MAX),
                false => (&mut others, METADATA_BYTES_MAX),
            };
            *bytes += name.as_str().len() + value.len() + 32;
            if *bytes > most {
                return Err(Status::invalid_argument(format!(
                    "the forwarded headers exceed the limit of {most} bytes"
                )));
            }
            headers.append(name, value.clone());
        }
        let text = HeaderValue::from_static;
        let client_name = headers.entry("client-name");
        client_name.or_insert(text("temporal-server-http"));
        headers.insert(header::CONTENT_TYPE, text("application/grpc"));
        headers.insert(header::TE, text("trailers"));
        let mut timeout = None;
        if let Some(value) = sent.get(TIMEOUT) {
            // Temporal takes zero for no deadline.
            timeout = Some(parse_timeout(value)?).filter(|timeout| !timeout.is_zero());
            if timeout.is_some() {
                headers.insert(TIMEOUT, value.clone());
            }
        }
        Ok(Self { headers, timeout })
    }

    /// Replaces the deadline. The time must be shorter than a day.
    #[must_use]
    pub fn within(mut self, timeout: Duration) -> Self {
        let text = HeaderValue::try_from(format!("{}m", timeout.as_millis()));
        self.headers
            .insert(TIMEOUT, text.expect("digits and a letter"));
        self.timeout = Some(timeout);
        self
    }

    /// Returns the encoded answer. Dropping the future cancels the call.
    pub async fn send(self, client: Client, path: &str, message: Vec<u8>) -> Result<Bytes, Status> {
        let length = u32::try_from(message.len()).unwrap_or(u32::MAX);
        let frame = Bytes::from([&[0], &length.to_be_bytes()[..], &message].concat());
        drop(message);
        let request = Request::post(path).version(http::Version::HTTP_2);
        let request = request.body(Body::new(Full::new(frame)));
        let mut request = request.map_err(|error| Status::internal(error.to_string()))?;
        *request.headers_mut() = self.headers;
        let answer = exchange(client, request);
        let Some(timeout) = self.timeout else {
            return answer.await;
        };
        let answer = tokio::time::timeout(timeout + DEADLINE_GRACE, answer).await;
        answer.map_err(|_| Status::deadline_exceeded("context deadline exceeded"))?
    }
}

async fn exchange(client: Client, request: Request<Body>) -> Result<Bytes, Status> {
    let Ok(answer) = client.oneshot(request).await;
    let (head, body) = answer.into_parts();
    let body = body.collect().await?;
    let status = Status::from_header_map(body.trailers().unwrap_or(&head.headers));
    let frame = body.to_bytes();
    match status {
        Some(status) if status.code() != Code::Ok => Err(status),
        Some(_) if frame.len() >= FRAME_HEADER => Ok(frame.slice(FRAME_HEADER..)),
        Some(_) | None => Err(Status::internal("the answer of the call is incomplete")),
    }
}

fn forwarded_name(sent: &HeaderName) -> Option<HeaderName> {
    if FORWARDED.contains(&sent.as_str()) {
        return Some(sent.clone());
    }
    let name = sent.as_str().strip_prefix(METADATA_PREFIX)?;
    let is_reserved =
        RESERVED.contains(&name) || RESERVED_PREFIXES.iter().any(|it| name.starts_with(it));
    name.parse().ok().filter(|_| !is_reserved)
}

/// Parses at most eight digits and a unit.
fn parse_timeout(value: &HeaderValue) -> Result<Duration, Status> {
    let text = String::from_utf8_lossy(value.as_bytes());
    let unit = text.trim_start_matches(|next: char| next.is_ascii_digit());
    let digits = &text[..text.len() - unit.len()];
    match (digits.parse().ok().filter(|_| digits.len() <= 8), unit) {
        (Some(hours), "H") => Ok(Duration::from_secs(hours * 3_600)),
        (Some(minutes), "M") => Ok(Duration::from_secs(minutes * 60)),
        (Some(seconds), "S") => Ok(Duration::from_secs(seconds)),
        (Some(millis), "m") => Ok(Duration::from_millis(millis)),
        (Some(micros), "u") => Ok(Duration::from_micros(micros)),
        (Some(nanos), "n") => Ok(Duration::from_nanos(nanos)),
        _ => Err(Status::invalid_argument(format!(
            "invalid grpc-timeout: {text:.100}"
        ))),
    }
}
