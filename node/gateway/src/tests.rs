//! The router in front of a stack that records its calls: limits, headers, and random requests.

use crate::{Client, JsonError, Payloads, Stack, router, to_text};
use axum::Router;
use axum::body::Body;
use bytes::Bytes;
use futures::{StreamExt, stream};
use http::{HeaderMap, Request, Response};
use http_body_util::{BodyExt, Full};
use prost::Message;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
use serde_json::json;
use std::convert::Infallible;
use steadfast_proto::temporal::common::v1::Payload;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use tokio::sync::mpsc::{Receiver, channel};
use tower::ServiceExt;

const SIGNAL: &str = "/workflows/w/signal/s";
const PAYLOAD: &str = "temporal.api.common.v1.Payload";

/// Returns a stack that always gives one answer, and the headers and messages of its first calls.
fn stack(answer: impl Message) -> (Stack, Receiver<(HeaderMap, Bytes)>) {
    let length = u32::try_from(answer.encoded_len()).unwrap().to_be_bytes();
    let frame = Bytes::from([&[0], &length[..], &answer.encode_to_vec()].concat());
    let (tx, rx) = channel(1);
    let service = tower::service_fn(move |request: Request<tonic::body::Body>| {
        let (tx, frame) = (tx.clone(), frame.clone());
        async move {
            let (head, body) = request.into_parts();
            let message = body.collect().await.unwrap().to_bytes().slice(5..);
            tx.try_send((head.headers, message)).ok();
            let trailers = tonic::Status::ok("").into_http::<()>().headers().clone();
            let body = Full::new(frame).with_trailers(async { Some(Ok(trailers)) });
            Ok(Response::new(tonic::body::Body::new(body)))
        }
    });
    (Stack::new(service), rx)
}

fn request(verb: &str, path: &str, body: impl Into<Body>) -> Request<Body> {
    let request = Request::builder().method(verb);
    let request = request.uri(format!("/api/v1/namespaces/n{path}"));
    let request = request.header("content-type", "application/json");
    request.body(body.into()).unwrap()
}

async fn send(router: &Router, request: Request<Body>) -> (u16, String) {
    let (head, body) = router.clone().oneshot(request).await.unwrap().into_parts();
    let text = body.collect().await.unwrap().to_bytes();
    (head.status.into(), String::from_utf8(text.into()).unwrap())
}

fn to_json(name: &str, encoded: &[u8], payloads: Payloads) -> Result<serde_json::Value, JsonError> {
    Ok(serde_json::from_slice(&to_text(name, encoded, payloads)?)?)
}

fn payload(encoding: &str, data: &str) -> Payload {
    Payload {
        metadata: [("encoding".into(), encoding.to_owned().into())].into(),
        data: data.to_owned().into(),
        ..Payload::default()
    }
}

/// Returns a router whose answer to a query is this JSON.
fn answering(data: &str) -> Router {
    let payloads = vec![payload("json/plain", data)];
    let answer = wire::QueryWorkflowResponse {
        query_result: Some(steadfast_proto::temporal::common::v1::Payloads { payloads }),
        ..Default::default()
    };
    router(stack(answer).0)
}

#[tokio::test]
async fn a_generated_client_calls_with_the_key_of_the_http_request() {
    let (stack, mut calls) = stack(());
    let head = Request::get("/").header("authorization", "Bearer k");
    let head = head.body(()).unwrap().into_parts().0;
    let mut client = WorkflowServiceClient::new(Client::new(stack, &head));
    let request = wire::GetSystemInfoRequest {};
    client.get_system_info(request).await.unwrap();
    assert_eq!(calls.recv().await.unwrap().0["authorization"], "Bearer k");
}

#[tokio::test]
async fn only_temporals_headers_and_harmless_metadata_reach_the_stack() {
    let (stack, mut calls) = stack(());
    let mut sent = request("POST", SIGNAL, "");
    let names = "cookie steadfast-forwarded grpc-encoding authorization-extras x-forwarded-for \
        grpc-metadata- grpc-metadata-own grpc-metadata-steadfast-poll grpc-metadata-grpc-timeout \
        grpc-metadata-content-length grpc-metadata-te grpc-metadata-connection grpc-timeout";
    for name in names.split(' ') {
        sent.headers_mut().insert(name, "9S".parse().unwrap());
    }
    assert_eq!(send(&router(stack), sent).await, (200, "{}".to_owned()));
    let (headers, _) = calls.recv().await.unwrap();
    let lines = headers.iter().map(|(name, it)| format!("{name}={it:?}"));
    let mut lines: Vec<_> = lines.collect();
    lines.sort();
    let expected = "authorization-extras=9S client-name=temporal-server-http \
        content-type=application/grpc grpc-timeout=9S own=9S te=trailers x-forwarded-for=9S";
    assert_eq!(lines.join(" ").replace('"', ""), expected);
}

#[tokio::test]
async fn a_call_that_outlasts_its_deadline_is_ended() {
    let never = Stack::new(tower::service_fn(|_| std::future::pending()));
    let mut sent = request("POST", SIGNAL, "");
    let timeout = "1m".parse().unwrap();
    sent.headers_mut().insert("grpc-timeout", timeout);
    assert_eq!(send(&router(never), sent).await.0, 504);
}

#[tokio::test]
async fn each_limit_of_a_request_holds_from_the_next_unit_on() {
    let router = router(stack(()).0);
    let causes = |levels: usize| {
        let (open, close) = (r#"{"cause":"#.repeat(levels - 2), "}".repeat(levels - 2));
        let body = format!(r#"{{"failure":{open}{{}}{close}}}"#);
        request("POST", "/activity-fail", body)
    };
    let links = |count| {
        request(
            "POST",
            SIGNAL,
            json!({"links": vec![json!({}); count]}).to_string(),
        )
    };
    let mask = |bytes: usize| {
        let body = json!({"updateMask": "a".repeat(bytes - 2)});
        request("POST", "/workflows/w/update-options", body.to_string())
    };
    let headers = |bytes: usize| {
        let mut sent = request("POST", SIGNAL, "");
        let value = "v".repeat(bytes - 33).parse().unwrap();
        sent.headers_mut().insert("grpc-metadata-k", value);
        sent
    };
    let credential = |bytes: usize| {
        let mut sent = request("POST", SIGNAL, "");
        let value = "v".repeat(bytes - 45).parse().unwrap();
        sent.headers_mut().insert("authorization", value);
        sent
    };
    let limits: [(&dyn Fn(usize) -> _, usize); 5] = [
        (&credential, 65 << 10),
        (&causes, 100),
        (&links, 250_000),
        (&mask, 64 << 10),
        (&headers, 12 << 10),
    ];
    for (sized, limit) in limits {
        assert_eq!(send(&router, sized(limit)).await.0, 200, "{limit}");
        let (code, text) = send(&router, sized(limit + 1)).await;
        assert!(code == 400 && text.contains(&format!("limit of {limit} ")));
    }
    let deep = "[".repeat(1_000_000) + &"]".repeat(1_000_000);
    let sent = request("POST", SIGNAL, format!(r#"{{"input":{deep}}}"#));
    assert_eq!(send(&router, sent).await.0, 200);
}

#[tokio::test]
async fn stalled_bodies_fill_their_room_and_hold_up_no_small_request() {
    let router = router(stack(()).0);
    let spaces = Bytes::from(vec![b' '; 4 << 20]);
    let mut stalled = Vec::new();
    for _ in 0..8 {
        let chunks = stream::iter([Ok::<_, Infallible>(spaces.clone())]).chain(stream::pending());
        let sent = request("POST", SIGNAL, Body::from_stream(chunks));
        let mut call = Box::pin(send(&router, sent));
        assert!(futures::poll!(&mut call).is_pending());
        stalled.push(call);
    }
    let large = || request("POST", SIGNAL, spaces.clone());
    assert_eq!(send(&router, large()).await.0, 429);
    assert_eq!(send(&router, request("POST", SIGNAL, "{}")).await.0, 200);
    stalled.pop();
    assert_eq!(send(&router, large()).await.0, 200);
}

#[tokio::test]
async fn the_large_body_of_a_stranger_is_not_parsed() {
    let refuses = Stack::new(tower::service_fn(|_| async {
        Ok(tonic::Status::permission_denied("no key").into_http())
    }));
    let sent = request("POST", SIGNAL, "{".repeat(16 << 10));
    assert_eq!(send(&router(refuses), sent).await.0, 403);
}

#[tokio::test]
async fn an_input_that_is_no_list_gets_an_example() {
    for body in [r#"{"input":"a"}"#, r#"{"input":{"a":1}}"#] {
        let (code, text) = send(&router(stack(()).0), request("POST", SIGNAL, body)).await;
        assert!(code == 400 && text.contains("expected a list"), "{text}");
    }
}

#[tokio::test]
async fn a_page_token_with_a_plus_needs_no_escape() {
    let (stack, mut calls) = stack(());
    send(
        &router(stack),
        request("GET", "/workflows?nextPageToken=++8=", ""),
    )
    .await;
    let sent = wire::ListWorkflowExecutionsRequest::decode(calls.recv().await.unwrap().1);
    assert_eq!(sent.unwrap().next_page_token[..], [0xfb, 0xef]);
}

#[tokio::test]
async fn a_body_without_an_end_is_refused() {
    let chunks = stream::repeat(Ok::<_, Infallible>(Bytes::from(vec![b' '; 1 << 20])));
    let sent = request("POST", SIGNAL, Body::from_stream(chunks));
    assert_eq!(send(&router(stack(()).0), sent).await.0, 400);
}

#[tokio::test]
async fn unread_answers_fill_their_room() {
    let data = "1".repeat((4 << 20) - r#"{"queryResult":[]}"#.len());
    let router = answering(&data);
    let query = || request("POST", "/workflows/w/query/q", "");
    let mut unread = Vec::new();
    for _ in 0..16 {
        unread.push(router.clone().oneshot(query()).await.unwrap());
    }
    assert!(unread.iter().all(|answer| answer.status() == 200));
    assert_eq!(send(&router, query()).await.0, 429);
    unread.pop();
    assert_eq!(send(&router, query()).await.0, 200);
}

#[tokio::test]
async fn an_answer_whose_indentation_would_multiply_it_stays_compact() {
    let deep = "[".repeat(5_000) + &"]".repeat(5_000);
    let query = request("POST", "/workflows/w/query/q?pretty", "");
    let (_, text) = send(&answering(&deep), query).await;
    assert_eq!(text, format!(r#"{{"queryResult":[{deep}]}}"#));
}

#[test]
fn a_payload_without_a_faithful_short_form_is_written_long() {
    let short = |payload: &Payload| to_json(PAYLOAD, &payload.encode_to_vec(), Payloads::Short);
    let long = |payload: &Payload| to_json(PAYLOAD, &payload.encode_to_vec(), Payloads::Long);
    assert_eq!(short(&payload("json/plain", "[ ]")).unwrap(), json!([]));
    let mut external = payload("json/plain", "1");
    external.external_payloads.push(Default::default());
    for payload in [
        external,
        Payload::default(),
        payload("binary/encrypted", "1"),
        payload("binary/null", "1"),
        payload("json/protobuf", "{}"),
        payload("json/plain", ""),
        payload("json/plain", r#"1,"injected":2"#),
        payload("json/plain", r#"{"_protoMessageType":"x"}"#),
        payload("json/plain", r#"{"metadata":{"encoding":""},"data":""}"#),
    ] {
        assert_eq!(short(&payload).unwrap(), long(&payload).unwrap());
    }
    assert!(to_json("unknown", &[], Payloads::Long).is_err());
    assert!(to_json(PAYLOAD, &[0xff], Payloads::Long).is_err());
}

#[test]
fn nested_values_of_the_type_any_are_limited() {
    let any = "google.protobuf.Any";
    let nested = |levels| {
        let (mut name, mut content) = ("google.protobuf.Empty", Vec::new());
        for _ in 0..levels {
            let inner = std::mem::take(&mut content);
            prost::encoding::string::encode(1, &format!("/{name}"), &mut content);
            prost::encoding::bytes::encode(2, &inner, &mut content);
            name = any;
        }
        to_json(any, &content, Payloads::Short)
    };
    assert!(nested(3).is_ok() && nested(4).is_err());
}

#[tokio::test]
async fn a_random_request_is_refused_or_reaches_the_stack_with_the_namespace_of_its_path() {
    let (stack, mut calls) = stack(());
    let (router, mut random) = (router(stack), rand::rngs::StdRng::seed_from_u64(1));
    let mut text = |words: &str| -> String {
        let words: Vec<_> = words.split('|').collect();
        (0..random.random_range(0..5))
            .map(|_| *words.choose(&mut random).unwrap())
            .collect()
    };
    let mut served = 0;
    for _ in 0..3_000 {
        let key = text(r"input|header|namespace|links|\ud800");
        let value =
            text(r#"[|]|[1]|{}|null|"x"|"\udc00"|,|{"fields":{"é":1}}|{"_protoMessageType":"t"}"#);
        let id = text("a|%|%2F|%ff|%C3%A9|.|/|+");
        let query = text("namespace=x|&|=|execution|.|runId|waitNewEvent=|1|%|%zz|pretty");
        let mut get = request("GET", &format!("/workflows/{id}/history?{query}"), "");
        for name in ["accept", "grpc-timeout"] {
            let value = text("9|9999|S|H|é|application/json|+pretty|;");
            get.headers_mut()
                .extend((!value.is_empty() && id.len() % 4 == 1).then(|| {
                    let value = http::HeaderValue::from_bytes(value.as_bytes()).unwrap();
                    (http::HeaderName::from_static(name), value)
                }));
        }
        for sent in [
            get,
            request("POST", SIGNAL, format!(r#"{{"{key}":{value}}}"#)),
        ] {
            let is_get = sent.method() == "GET";
            let (code, answer) = send(&router, sent).await;
            serde_json::from_str::<serde_json::Value>(&answer).unwrap();
            let Ok((_, message)) = calls.try_recv() else {
                assert!([400, 404].contains(&code), "{answer}");
                continue;
            };
            let namespace = match is_get {
                true => {
                    wire::GetWorkflowExecutionHistoryRequest::decode(message).map(|it| it.namespace)
                }
                false => {
                    wire::SignalWorkflowExecutionRequest::decode(message).map(|it| it.namespace)
                }
            };
            assert_eq!((code, namespace.unwrap().as_str()), (200, "n"));
            served += 1;
        }
    }
    assert!((500..5_500).contains(&served), "{served}");
}
