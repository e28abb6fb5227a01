//! Turns a Nexus result that is too large for a request into a failure of its operation. After a
//! refusal, the caller would try again, and the handler would run until the operation times out.

use super::body::{FRAME_HEADER, PACKED, PLAIN, framed};
use crate::api::MESSAGE_BYTES_MAX;
use bytes::Bytes;
use flate2::read::GzDecoder;
use futures::{StreamExt, stream};
use http_body::Frame;
use http_body_util::{BodyExt, BodyStream, StreamBody};
use prost::Message;
use std::io::Read;
use steadfast_engine::fields::next_field;
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::failure::v1::{ApplicationFailureInfo, Failure};
use steadfast_proto::temporal::nexus::v1 as nexus;
use steadfast_proto::temporal::workflowservice::v1::RespondNexusTaskCompletedRequest;
use tonic::body::Body;

pub(super) const RPC: &str = "RespondNexusTaskCompleted";
/// Namespace, identity and token come before the result, and fit into this many bytes.
const HEAD_BYTES: usize = 8 << 10;

/// Returns the first bytes of a body, and the same body again.
pub(super) async fn peek(mut body: Body) -> (Vec<u8>, Body) {
    let (mut head, mut frames) = (Vec::new(), Vec::new());
    while head.len() < HEAD_BYTES
        && let Some(frame) = body.frame().await
    {
        let data = frame.as_ref().ok().and_then(Frame::data_ref).cloned();
        frames.push(frame);
        let Some(data) = data.filter(|data| !data.is_empty()) else {
            break;
        };
        head.extend(data.iter().take(HEAD_BYTES));
    }
    let frames = stream::iter(frames).chain(BodyStream::new(body));
    (head, Body::new(StreamBody::new(frames)))
}

/// Returns the request that replaces the one with this head, if the head has a token.
pub(super) fn failure_instead(head: &[u8]) -> Option<Bytes> {
    let ([flag, ..], sent) = head.split_first_chunk::<FRAME_HEADER>()?;
    let mut plain = Vec::new();
    match *flag {
        PACKED => drop(
            GzDecoder::new(sent)
                .take(HEAD_BYTES as u64)
                .read_to_end(&mut plain),
        ),
        _ => plain.extend(sent),
    }
    // The result is cut, so the whole fields end before it.
    let mut rest = &plain[..];
    while next_field(&mut rest).is_some() {}
    let whole = &plain[..plain.len() - rest.len()];
    let mut request = RespondNexusTaskCompletedRequest::decode(whole).ok()?;
    let failure = Failure {
        message: format!("the handler's result is larger than {MESSAGE_BYTES_MAX} bytes"),
        failure_info: Some(FailureInfo::ApplicationFailureInfo(
            ApplicationFailureInfo {
                non_retryable: true,
                ..Default::default()
            },
        )),
        ..Failure::default()
    };
    let variant = Some(nexus::start_operation_response::Variant::Failure(failure));
    let start = nexus::response::Variant::StartOperation(nexus::StartOperationResponse { variant });
    request.response = Some(nexus::Response {
        variant: Some(start),
    });
    (!request.task_token.is_empty()).then(|| framed(PLAIN, &request.encode_to_vec()))
}

#[cfg(test)]
mod tests {
    use super::super::body::{full, message};
    use super::*;
    use rand::{Rng, SeedableRng};
    use std::io::Write;
    use steadfast_proto::temporal::common::v1::Payload;

    fn large() -> Vec<u8> {
        let payload = Payload {
            data: vec![b'x'; MESSAGE_BYTES_MAX].into(),
            ..Payload::default()
        };
        let sync = nexus::start_operation_response::Sync {
            payload: Some(payload),
            ..Default::default()
        };
        let variant = Some(nexus::start_operation_response::Variant::SyncSuccess(sync));
        let start = nexus::StartOperationResponse { variant };
        let request = RespondNexusTaskCompletedRequest {
            namespace: "shop".into(),
            task_token: "token".into(),
            response: Some(nexus::Response {
                variant: Some(nexus::response::Variant::StartOperation(start)),
            }),
            ..Default::default()
        };
        request.encode_to_vec()
    }

    #[tokio::test]
    async fn a_plain_and_a_packed_result_become_a_failure_of_the_same_task() {
        let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        packer.write_all(&large()).unwrap();
        for sent in [
            framed(PLAIN, &large()),
            framed(PACKED, &packer.finish().unwrap()),
        ] {
            let (head, body) = peek(full(sent.clone())).await;
            assert_eq!(body.collect().await.unwrap().to_bytes(), sent);
            let instead = failure_instead(&head).unwrap();
            let request = RespondNexusTaskCompletedRequest::decode(message(&instead)).unwrap();
            assert_eq!(
                (&*request.namespace, &*request.task_token),
                ("shop", &b"token"[..])
            );
            assert!(format!("{:?}", request.response).contains("is larger than"));
        }
    }

    #[test]
    fn no_random_head_makes_a_large_request() {
        let (mut random, sent) = (
            rand::rngs::StdRng::seed_from_u64(1),
            framed(PLAIN, &large()),
        );
        for _ in 0..20_000 {
            let mut head = sent[..random.random_range(1..40)].to_vec();
            let at = random.random_range(0..head.len());
            head[at] = random.random();
            assert!(failure_instead(&head).is_none_or(|it| it.len() < HEAD_BYTES));
        }
    }
}
