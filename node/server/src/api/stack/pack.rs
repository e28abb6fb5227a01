//! Compresses large answers on other threads. tonic would compress them on the thread of all calls,
//! and at a level that takes up to a second for 2 MB.

use super::body::{PACKED, framed, message};
use crate::api::rpc::LargeAnswer;
use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use futures::TryStreamExt;
use http::Response;
use http_body::Frame;
use http_body_util::{BodyStream, StreamBody};
use std::io::Write;
use std::sync::Arc;
use tokio::sync::Semaphore;
use tonic::body::Body;

/// Limit of answers that are compressed at once. Further ones are sent plain, because an answer that
/// waited here would hold memory outside the node's budget.
const AT_ONCE_MAX: usize = 4;

#[derive(Debug, Clone)]
pub(super) struct Packer {
    /// False if the whole node runs on one thread. The answer's own task then compresses it.
    has_threads: bool,
    at_once: Arc<Semaphore>,
}

impl Packer {
    pub(super) fn new(has_threads: bool) -> Self {
        let at_once = Arc::new(Semaphore::new(AT_ONCE_MAX));
        Self {
            has_threads,
            at_once,
        }
    }

    /// Compresses a large answer if its caller accepts gzip. The work starts when the body is read,
    /// so the guard of a task covers it.
    pub(super) fn pack(&self, answer: Response<Body>) -> Response<Body> {
        let is_large = answer.extensions().get::<LargeAnswer>().is_some();
        let encoding = answer.headers().get("grpc-encoding");
        if !is_large || encoding.is_none_or(|name| name != "gzip") {
            return answer;
        }
        let packer = self.clone();
        let pack = move |frame: Frame<Bytes>| {
            let packer = packer.clone();
            async move {
                Ok(match frame.into_data() {
                    Ok(plain) => Frame::data(packer.try_pack(plain.clone()).await.unwrap_or(plain)),
                    Err(trailers) => trailers,
                })
            }
        };
        answer.map(|body| Body::new(StreamBody::new(BodyStream::new(body).and_then(pack))))
    }

    async fn try_pack(self, plain: Bytes) -> Option<Bytes> {
        if !self.has_threads {
            return compress(message(&plain));
        }
        let permit = self.at_once.try_acquire_owned().ok()?;
        let packed = steadfast_net::blocking(move || {
            let _permit = permit;
            compress(message(&plain))
        });
        packed.await.ok()?
    }
}

/// Returns the frame of the compressed message, if it is smaller.
fn compress(message: &[u8]) -> Option<Bytes> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(message).ok()?;
    let packed = encoder.finish().ok()?;
    (packed.len() < message.len()).then(|| framed(PACKED, &packed))
}

#[cfg(test)]
mod tests {
    use super::super::body::{frame, unpack};
    use super::*;
    use futures::FutureExt;
    use http_body_util::BodyExt;

    /// Returns whether an answer arrives compressed, and checks that it is whole.
    async fn is_packed(packer: &Packer, encoding: &str, text: &[u8]) -> bool {
        let (mut head, body) = frame(Bytes::copy_from_slice(text)).into_parts();
        head.extensions.insert(LargeAnswer);
        head.headers
            .insert("grpc-encoding", encoding.parse().unwrap());
        let (head, body) = packer.pack(Response::from_parts(head, body)).into_parts();
        let whole = body.collect().await.unwrap();
        assert_eq!(whole.trailers().unwrap()["grpc-status"], "0");
        let sent = whole.to_bytes();
        assert_eq!(message(&unpack(&head.headers, sent.clone()).unwrap()), text);
        sent[0] == PACKED
    }

    #[tokio::test]
    async fn an_answer_stays_plain_without_consent_or_gain() {
        let packer = Packer::new(true);
        assert!(!is_packed(&packer, "identity", &[7; 999]).await);
        assert!(!is_packed(&packer, "gzip", b"too short").await);
    }

    #[test]
    fn a_node_on_one_thread_compresses_without_another() {
        let packer = Packer::new(false);
        let packed = is_packed(&packer, "gzip", &[7; 999]);
        assert_eq!(packed.now_or_never(), Some(true));
    }

    #[test]
    fn other_threads_compress_and_one_answer_too_many_is_sent_plain() {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.max_blocking_threads(1).build().unwrap();
        let (release, held) = std::sync::mpsc::channel::<()>();
        runtime.spawn_blocking(move || held.recv());
        runtime.block_on(async {
            let packer = Packer::new(true);
            let send = || is_packed(&packer, "gzip", &[7; 999]);
            let mut first = futures::future::join_all((0..AT_ONCE_MAX).map(|_| send()));
            assert_eq!((&mut first).now_or_never(), None);
            assert_eq!(send().now_or_never(), Some(false));
            drop(release);
            assert_eq!(first.await, [true; AT_ONCE_MAX]);
            assert!(send().await);
        });
    }
}
