//! Fuzz targets for the bytes that the server reads before a handler runs, and for tokens. Each
//! `read_` function returns whether its input is valid, and panics if the parser is wrong.

use super::body;
use crate::api::route::Route;
use crate::api::token::{self, AnyTask};
use crate::api::{MESSAGE_BYTES_MAX, call, oversize};
use bytes::Bytes;
use http::{HeaderMap, HeaderValue};
use prost::Message;
use std::io::Read;
use steadfast_engine::causes;
use steadfast_engine::id::{NamespaceNumber, RunRef};
use steadfast_engine::outgoing::CallbackToken;
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::protocol::v1 as protocol;
use steadfast_proto::temporal::workflowservice::v1::{
    RespondWorkflowTaskFailedRequest, SignalWorkflowExecutionRequest,
};

const TASK_TOKEN: &[u8] = b"\x11\x07\x01\x03\x05order\x09\x03run\x0a\x00\x04\x07";
/// A request with a namespace and an execution.
const SIGNAL: &[u8] = b"\x0a\x07default\x12\x0c\x0a\x05order\x12\x03run\x1a\x02go";

/// Returns a token of each kind.
pub fn tokens() -> Vec<Vec<u8>> {
    let tokens = [
        TASK_TOKEN,
        b"\x21\x02\x02id",
        b"\x31\x03run\x02\x08\x00",
        b"\x41\x03key",
        b"\x51\x02",
        b"\x61\x02\x04",
    ];
    let callback = CallbackToken {
        run: RunRef::workflow(NamespaceNumber(1), "order".to_owned(), 7),
        scheduled_event_id: 5,
        request_id: "request".to_owned(),
    };
    let tokens = tokens.into_iter().map(<[u8]>::to_vec);
    tokens.chain([callback.to_text().into_bytes()]).collect()
}

/// Checks that a token has only one kind, and that its encoding can be read again.
pub fn read_token(input: &[u8]) -> bool {
    let read = encode_again(input);
    assert!(read.iter().all(|token| encode_again(token) == read) && read.len() <= 1);
    !read.is_empty()
}

/// Reads the input as each kind of token, and returns the encodings of the results.
fn encode_again(input: &[u8]) -> Vec<Bytes> {
    let task = token::read_any_task(input)
        .ok()
        .and_then(|read| match read {
            (AnyTask::Task(task), cluster) => Some(token::task(&task, cluster?)),
            (AnyTask::Direct(query), _) => Some(token::direct(&query)),
        });
    let history = |backward| token::read_history(input, backward).ok().flatten();
    let list = token::read_list(input).ok().flatten();
    let sorted = token::read_sorted_list(input).ok().flatten();
    let namespaces = token::read_namespaces(input).ok().flatten();
    let activity = token::read_activity(input).ok().flatten();
    let callback = str::from_utf8(input)
        .ok()
        .and_then(CallbackToken::from_text);
    let all = [
        task,
        callback.map(|token| token.to_text().into()),
        history(false).as_ref().map(token::history),
        history(true).as_ref().map(token::history),
        list.as_ref().map(token::list),
        sorted.as_ref().map(token::sorted_list),
        namespaces.map(token::namespaces),
        activity.as_ref().map(token::activity),
    ];
    all.into_iter().flatten().collect()
}

/// Returns requests that name a workflow in different ways.
pub fn routes() -> Vec<Vec<u8>> {
    let nested = b"\x12\x09\x0a\x07\x12\x05order";
    vec![
        SIGNAL.to_vec(),
        nested.to_vec(),
        [b"\x0a\x13", TASK_TOKEN].concat(),
    ]
}

/// Checks that the route agrees with the decoded request.
pub fn read_route(input: &[u8]) -> bool {
    let methods = [
        "SignalWorkflowExecution",
        "ExecuteMultiOperation",
        "RespondActivityTaskCompleted",
        "PollWorkflowTaskQueue",
    ];
    let routes = methods.map(|method| Route::read(method, input));
    if let Ok(signal) = SignalWorkflowExecutionRequest::decode(input) {
        let id = signal.workflow_execution.unwrap_or_default().workflow_id;
        assert_eq!(
            (&routes[0].namespace, &routes[0].id),
            (&signal.namespace, &id)
        );
    }
    routes.iter().any(|route| !route.id.is_empty())
}

/// Returns requests with a short and a long chain of failures, each also inside an `Any`.
pub fn requests() -> Vec<Vec<u8>> {
    let request = |failures: u32| {
        let failure = (1..failures).fold(Failure::default(), |cause, _| Failure {
            cause: Some(Box::new(cause)),
            ..Failure::default()
        });
        let body = Some(prost_types::Any {
            type_url: "/temporal.api.failure.v1.Failure".to_owned(),
            value: failure.encode_to_vec(),
        });
        RespondWorkflowTaskFailedRequest {
            failure: Some(failure),
            messages: vec![protocol::Message {
                body,
                ..Default::default()
            }],
            ..Default::default()
        }
    };
    [2, causes::FAILURES_MAX + 2]
        .map(|failures| request(failures).encode_to_vec())
        .into()
}

/// Measures a request and cuts its failures. A valid request must stay valid, with a short chain.
pub fn read_request(input: &[u8]) -> bool {
    type Request = RespondWorkflowTaskFailedRequest;
    // Small requests are not measured, so a task token of 1 KiB comes first.
    let large = [&b"\x0a\x80\x08"[..], &[0; 1_024], input].concat();
    let fits = oversize::check("RespondWorkflowTaskFailed", &large, &|| 1_000).is_ok();
    let cut = causes::cut::<Request>(Bytes::copy_from_slice(input));
    if Request::decode(input).is_err() {
        return false;
    }
    let cut = Request::decode(cut).expect("a cut request is valid");
    let mut chain = std::iter::successors(cut.failure.as_ref(), |failure| failure.cause.as_deref());
    assert!(chain.nth(causes::FAILURES_MAX as usize).is_none());
    fits
}

fn frame(flag: u8, message: &[u8]) -> Vec<u8> {
    let length = u32::try_from(message.len()).unwrap_or(u32::MAX);
    [&[flag][..], &length.to_be_bytes(), message].concat()
}

/// Returns a plain and a compressed frame.
pub fn grpc_frames() -> Vec<Vec<u8>> {
    let mut packed = Vec::new();
    let mut packer = flate2::read::GzEncoder::new(SIGNAL, flate2::Compression::fast());
    packer.read_to_end(&mut packed).expect("memory can be read");
    vec![frame(0, SIGNAL), frame(1, &packed)]
}

/// Checks that a message is its whole frame without the header.
pub fn read_grpc_frame(input: &[u8]) -> bool {
    let mut headers = HeaderMap::new();
    headers.insert("grpc-encoding", HeaderValue::from_static("gzip"));
    let unpacked = body::unpack(&headers, Bytes::copy_from_slice(input)).unwrap_or_default();
    let message = body::message(&unpacked);
    assert!(message.len() <= MESSAGE_BYTES_MAX.max(input.len()));
    assert!(message.is_empty() || frame(0, message) == unpacked);
    !message.is_empty()
}

/// Checks that a forwarded `grpc-timeout` is valid and does not grow.
pub fn read_timeout(text: &str) -> bool {
    let Some(timeout) = call::parse_timeout(text) else {
        return false;
    };
    let forwarded = call::parse_timeout(&call::timeout_text(timeout));
    assert!(forwarded.is_some_and(|forwarded| forwarded <= timeout));
    true
}
