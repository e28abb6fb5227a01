//! Bodies: collected whole, framed, and guarded until they are written.

use super::super::MESSAGE_BYTES_MAX;
use super::super::token::{self, AnyTask};
use super::malformed::{unknown_encoding, unpacked_too_large, unreadable};
use crate::shard::Shard;
use bytes::{BufMut, Bytes, BytesMut};
use flate2::read::GzDecoder;
use http::{HeaderMap, HeaderValue, Response};
use http_body::{Frame, SizeHint};
use http_body_util::{BodyExt, Full};
use std::io::Read;
use std::pin::Pin;
use std::task::{Context, Poll};
use steadfast_engine::causes;
use steadfast_engine::mutation::TaskToken;
use tonic::Status;
use tonic::body::Body;

/// gRPC's frame header: a flag and a length.
pub(super) const FRAME_HEADER: usize = 5;
/// The flag of a message says whether the message is compressed.
pub(super) const PLAIN: u8 = 0;
pub(super) const PACKED: u8 = 1;
/// Limit of another node's answer in bytes. This server's pages are far smaller.
const ANSWER_BYTES_MAX: usize = 128 * 1024 * 1024;

/// Why a request's body could not be collected.
#[derive(Debug)]
pub(super) enum CollectError {
    /// The body is over the limit. Holds its announced size.
    TooLarge(u64),
    /// The node has no room for a message of this size.
    NoRoom,
    /// Bytes follow the first message.
    SeveralMessages,
    /// The caller has disconnected.
    Broken(Status),
}

/// Collects a request's body: at most one message of the allowed size. Asks `admit` for room, once
/// the size is known.
pub(super) async fn collect(
    mut body: Body,
    admit: impl FnOnce(usize) -> bool,
) -> Result<Bytes, CollectError> {
    let mut whole = BytesMut::new();
    let mut first = Bytes::new();
    let mut admit = Some(admit);
    while let Some(data) = next_data(&mut body).await? {
        if first.is_empty() && whole.is_empty() {
            first = data;
        } else {
            whole.extend_from_slice(&std::mem::take(&mut first));
            whole.extend_from_slice(&data);
        }
        let head = if whole.is_empty() {
            &first[..]
        } else {
            &whole[..]
        };
        let Some(([_, length @ ..], rest)) = head.split_first_chunk::<FRAME_HEADER>() else {
            continue;
        };
        let (announced, received) = (u32::from_be_bytes(*length) as usize, rest.len());
        if announced > MESSAGE_BYTES_MAX {
            return Err(CollectError::TooLarge(announced as u64));
        }
        // tonic would decode all messages, but the checks of a request see only a single one.
        if received > announced {
            return Err(CollectError::SeveralMessages);
        }
        if let Some(admit) = admit.take() {
            if !admit(announced) {
                return discard(body, announced - received).await;
            }
            if received < announced {
                whole.reserve(FRAME_HEADER + announced - whole.len());
            }
        }
    }
    Ok(if whole.is_empty() {
        first
    } else {
        whole.freeze()
    })
}

async fn next_data(body: &mut Body) -> Result<Option<Bytes>, CollectError> {
    let frame = body.frame().await.transpose();
    let frame = frame.map_err(CollectError::Broken)?;
    Ok(frame.map(|frame| frame.into_data().unwrap_or_default()))
}

/// Reads the rest of a refused request. Many resets of streams would end the whole connection.
async fn discard(mut body: Body, mut rest: usize) -> Result<Bytes, CollectError> {
    while let Some(data) = next_data(&mut body).await? {
        let left = rest.checked_sub(data.len());
        rest = left.ok_or(CollectError::SeveralMessages)?;
    }
    Err(CollectError::NoRoom)
}

/// Reads what a refused caller sends at once, for the same reason. A stream would never end.
pub(super) async fn refuse(body: Body, status: Status) -> Status {
    const PATIENCE: std::time::Duration = std::time::Duration::from_millis(200);
    let whole = discard(body, FRAME_HEADER + MESSAGE_BYTES_MAX);
    tokio::time::timeout(PATIENCE, whole).await.ok();
    status
}

/// Decompresses a request once, for all code that reads it. Refuses a request that has no readable
/// message: the later layers could not find its namespace, and would report a missing role.
pub(super) fn unpack(headers: &HeaderMap, request: Bytes) -> Result<Bytes, Status> {
    let encoding = headers.get("grpc-encoding").map(HeaderValue::as_bytes);
    let packed = match (split(&request), encoding) {
        (Some((PLAIN, _)), _) => return Ok(request),
        (Some((PACKED, packed)), Some(b"gzip")) => packed,
        (Some((PACKED, _)), Some(other)) if other != b"identity" => return Err(unknown_encoding()),
        (Some(_), _) => return Err(unreadable("protocol error: invalid compression flag")),
        (None, _) => return Err(unreadable("the message is missing or incomplete")),
    };
    let mut whole = vec![PLAIN; FRAME_HEADER];
    let limit = MESSAGE_BYTES_MAX as u64 + 1;
    let length = GzDecoder::new(packed).take(limit).read_to_end(&mut whole);
    let length = length.map_err(|error| unreadable(&format!("Error decompressing: {error}")))?;
    let fitting = u32::try_from(length)
        .ok()
        .filter(|_| length <= MESSAGE_BYTES_MAX);
    whole[1..FRAME_HEADER].copy_from_slice(&fitting.ok_or_else(unpacked_too_large)?.to_be_bytes());
    Ok(whole.into())
}

/// Cuts chains of failures that are too deep to be decoded, here or after they were stored.
pub(super) fn cut_failures(method: &str, request: Bytes) -> Bytes {
    causes::cut_request(method, message(&request)).map_or(request, |cut| framed(PLAIN, &cut))
}

/// Returns the message of a single plain frame, such as a request that has passed [`unpack`].
pub(super) fn message(request: &[u8]) -> &[u8] {
    match split(request) {
        Some((PLAIN, message)) => message,
        Some(_) | None => &[],
    }
}

/// Splits a single frame into its flag and its message.
fn split(request: &[u8]) -> Option<(u8, &[u8])> {
    let ([flag, length @ ..], message) = request.split_first_chunk::<FRAME_HEADER>()?;
    let length = usize::try_from(u32::from_be_bytes(*length)).ok()?;
    (length == message.len()).then_some((*flag, message))
}

pub(super) fn full(bytes: Bytes) -> Body {
    Body::new(Full::new(bytes))
}

pub(super) fn framed(flag: u8, message: &[u8]) -> Bytes {
    let mut data = BytesMut::with_capacity(FRAME_HEADER + message.len());
    data.put_u8(flag);
    data.put_u32(u32::try_from(message.len()).unwrap_or(u32::MAX));
    data.extend_from_slice(message);
    data.freeze()
}

/// Returns a successful answer with one message.
pub(super) fn frame(message: Bytes) -> Response<Body> {
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", HeaderValue::from_static("0"));
    let whole = WholeAnswer {
        data: framed(PLAIN, &message),
        trailers: Some(trailers),
    };
    let mut response = Response::new(whole.into_body());
    response.headers_mut().insert(
        http::header::CONTENT_TYPE,
        HeaderValue::from_static("application/grpc"),
    );
    response
}

/// A collected answer.
#[derive(Debug, Default)]
pub(super) struct WholeAnswer {
    data: Bytes,
    trailers: Option<HeaderMap>,
}

impl WholeAnswer {
    /// Collects an answer. Returns `None` if it is incomplete or too long.
    pub(super) async fn of(body: Body) -> Option<Self> {
        let collected = http_body_util::Limited::new(body, ANSWER_BYTES_MAX)
            .collect()
            .await
            .ok()?;
        let trailers = collected.trailers().cloned();
        Some(Self {
            data: collected.to_bytes(),
            trailers,
        })
    }

    /// Returns whether there is no message, or an empty one.
    pub(super) fn is_empty(&self) -> bool {
        self.data.len() <= FRAME_HEADER
    }

    pub(super) fn len(&self) -> usize {
        self.data.len()
    }

    /// Keeps `held` until the connection has written the last byte of the answer.
    pub(super) fn holding(self, held: impl Send + 'static) -> Self {
        struct Owner<T>(Bytes, T);
        impl<T> AsRef<[u8]> for Owner<T> {
            fn as_ref(&self) -> &[u8] {
                &self.0
            }
        }
        let data = Bytes::from_owner(Owner(self.data, held));
        Self { data, ..self }
    }

    pub(super) fn into_body(self) -> Body {
        match self.trailers {
            Some(trailers) => {
                let trailers = std::future::ready(Some(Ok(trailers)));
                Body::new(Full::new(self.data).with_trailers(trailers))
            }
            None => full(self.data),
        }
    }
}

/// Returns the task token in a poll's answer, which is its first field. Returns `None` if the answer
/// is empty, compressed or a query.
pub(super) fn task_token(response: &Response<WholeAnswer>) -> Option<TaskToken> {
    const FIELD_1_BYTES: u8 = 0x0a;
    let data = &response.body().data;
    let (head, message) = data.split_at_checked(FRAME_HEADER)?;
    let (tag, mut rest) = message.split_first()?;
    if head[0] != PLAIN || *tag != FIELD_1_BYTES {
        return None;
    }
    let length = usize::try_from(prost::encoding::decode_varint(&mut rest).ok()?).ok()?;
    match token::read_any_task(rest.get(..length)?) {
        Ok((AnyTask::Task(token), _)) => Some(token),
        Ok((AnyTask::Direct(_), _)) | Err(_) => None,
    }
}

/// A body that holds a task. If it is dropped before its end was read, the task goes back to its
/// queue.
pub(super) struct Guarded {
    body: Body,
    undelivered: Option<(Shard, TaskToken)>,
}

impl Guarded {
    pub(super) fn new(body: Body, shard: Shard, token: TaskToken) -> Self {
        Self {
            body,
            undelivered: Some((shard, token)),
        }
    }
}

impl http_body::Body for Guarded {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let polled = Pin::new(&mut self.body).poll_frame(context);
        let ends = match &polled {
            Poll::Ready(Some(Ok(frame))) => frame.is_trailers() || self.body.is_end_stream(),
            Poll::Ready(None) => true,
            Poll::Ready(Some(Err(_))) | Poll::Pending => false,
        };
        if ends {
            self.undelivered = None;
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Drop for Guarded {
    fn drop(&mut self) {
        if let Some((shard, token)) = self.undelivered.take() {
            shard.return_task(token);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::Compression;
    use flate2::write::GzEncoder;
    use std::io::Write;

    fn request(flag: u8, message: &[u8]) -> Bytes {
        let length = u32::try_from(message.len()).expect("a short message");
        let request = [&[flag][..], &length.to_be_bytes(), message];
        request.concat().into()
    }

    fn gzip(message: &[u8]) -> Vec<u8> {
        let mut packer = GzEncoder::new(Vec::new(), Compression::fast());
        packer.write_all(message).expect("memory");
        packer.finish().expect("memory")
    }

    #[test]
    fn a_packed_request_becomes_a_plain_one() {
        let mut headers = HeaderMap::new();
        let (plain, packed) = (request(PLAIN, b"text"), request(PACKED, &gzip(b"text")));
        let refusal = unpack(&headers, packed.clone()).unwrap_err();
        assert_eq!(refusal.code(), tonic::Code::Internal, "no encoding");
        headers.insert("grpc-encoding", HeaderValue::from_static("snappy"));
        let refusal = unpack(&headers, packed.clone()).unwrap_err();
        assert_eq!(refusal.code(), tonic::Code::Unimplemented);
        headers.insert("grpc-encoding", HeaderValue::from_static("gzip"));
        assert_eq!(unpack(&headers, packed).unwrap(), plain);
        assert_eq!(unpack(&headers, plain.clone()).unwrap(), plain);
        assert_eq!(message(&plain), b"text");
    }

    #[tokio::test]
    async fn a_second_message_is_refused() {
        let two = [request(PLAIN, b"one"), request(PLAIN, b"")].concat();
        let collected = collect(full(two.into()), |_| true).await;
        assert!(matches!(collected, Err(CollectError::SeveralMessages)));
    }

    #[test]
    fn what_cannot_be_unpacked_is_refused() {
        let mut headers = HeaderMap::new();
        headers.insert("grpc-encoding", HeaderValue::from_static("gzip"));
        let too_long = gzip(&vec![0; MESSAGE_BYTES_MAX + 1]);
        let two = [request(PACKED, &gzip(b"one")), request(PLAIN, b"two")].concat();
        for broken in [
            Bytes::new(),
            request(PACKED, b""),
            request(PACKED, b"no gzip"),
            request(2, b"text"),
            request(PLAIN, b"text").slice(..7),
            two.into(),
        ] {
            let refusal = unpack(&headers, broken).unwrap_err();
            assert_eq!(refusal.code(), tonic::Code::Internal);
        }
        let longest = gzip(&vec![0; MESSAGE_BYTES_MAX]);
        let unpacked = unpack(&headers, request(PACKED, &longest)).unwrap();
        assert_eq!(message(&unpacked).len(), MESSAGE_BYTES_MAX);
        let refusal = unpack(&headers, request(PACKED, &too_long)).unwrap_err();
        assert_eq!(refusal.code(), tonic::Code::ResourceExhausted);
    }
}
