//! Serves the routes of Nexus on the HTTP port. Each request becomes a call through the node's layers.

use crate::answer::Answer;
use crate::message::{HEADERS_MAX, Message, REQUEST_TIMEOUT, parse_duration};
use crate::route::{COMPLETE, Call, DISPATCH, Reply, SERVICE};
use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use http::request::Parts;
use http::{Method, StatusCode, header};
use prost::Message as _;
use std::sync::Arc;
use std::time::Duration;
use steadfast_gateway::{Client, Room, Stack, discard};
use tonic::Status;

/// The patterns of all paths of Nexus.
pub const PATHS: [&str; 2] = ["/nexus/{*rest}", "/namespaces/{*rest}"];
/// How long a caller waits at most, and if it names no time.
const TIMEOUT_MAX: Duration = Duration::from_secs(60);
/// Limits the URL and the headers of a request.
const HEAD_BYTES_MAX: usize = 128 << 10;
/// Limits a call, as the layers do.
const CALL_BYTES_MAX: usize = 4 << 20;

#[derive(Debug, Clone)]
struct Port {
    stack: Stack,
    room: Arc<Room>,
}

/// Returns the routes of [`PATHS`].
pub fn router(stack: Stack) -> axum::Router {
    let room = Arc::default();
    let routes = PATHS.iter();
    let router = routes.fold(axum::Router::new(), |all, path| all.route(path, any(serve)));
    router.with_state(Port { stack, room })
}

async fn serve(State(port): State<Port>, request: Request) -> Response {
    let (head, mut body) = request.into_parts();
    let answer = port.answer(&head, &mut body).await;
    discard(body).await;
    let Answer { status, message } = answer.unwrap_or_else(|status| Answer::of_status(&status));
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    // No name here may begin with `content-`, because callers take such headers for the payload's.
    let guards = [
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    (status, message.headers, guards, Body::from(message.body)).into_response()
}

impl Port {
    async fn answer(&self, head: &Parts, body: &mut Body) -> Result<Answer, Status> {
        let call = Call::of(head.uri.path(), head.uri.query().unwrap_or_default());
        let mut call = call.ok_or_else(|| Status::not_found("not found"))?;
        if head.method != Method::POST {
            let text = format!("invalid request method: expected POST, got {}", head.method);
            return Err(Status::invalid_argument(text));
        }
        let sent = Message {
            headers: head.headers.clone(),
            ..Message::default()
        };
        let timeout = match sent.header(REQUEST_TIMEOUT) {
            "" => TIMEOUT_MAX,
            text => parse_duration(text)
                .ok_or_else(|| Status::invalid_argument("invalid request timeout header"))?,
        };
        call.head = sent.head();
        if call.encoded_len() > HEAD_BYTES_MAX || sent.headers.len() > HEADERS_MAX {
            return Err(Status::invalid_argument(format!(
                "the request exceeds the limit of {HEADERS_MAX} headers, or of {HEAD_BYTES_MAX} \
                 bytes before the body"
            )));
        }
        let client = Client::new(self.stack.clone(), head);
        call.body = self.room.receive_from(&client, head, body).await?;
        if call.encoded_len() > CALL_BYTES_MAX {
            return Err(Status::invalid_argument("http: request body too large"));
        }
        let method = call.operation.as_ref().map_or(COMPLETE, |_| DISPATCH);
        let (path, message) = (format!("/{SERVICE}/{method}"), call.encode_to_vec());
        drop(call);
        let grpc = steadfast_gateway::Call::new(&head.headers)?.within(timeout.min(TIMEOUT_MAX));
        let reply = Reply::decode(grpc.send(client, &path, message).await?);
        let answer = reply.ok().and_then(Reply::into_answer);
        let mut answer = answer.ok_or_else(|| Status::internal("the answer is malformed"))?;
        answer.message.body = self.room.hold(answer.message.body.into())?;
        Ok(answer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::convert::Infallible;
    use std::future::{Ready, ready};
    use std::task::{Context, Poll};
    use tonic::body::Body as GrpcBody;
    use tonic::codegen::Service;

    /// Stands for the layers of a node. Answers each call with the status 200.
    #[derive(Clone)]
    struct Layers;

    impl Service<http::Request<GrpcBody>> for Layers {
        type Response = http::Response<GrpcBody>;
        type Error = Infallible;
        type Future = Ready<Result<http::Response<GrpcBody>, Infallible>>;

        fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
            Poll::Ready(Ok(()))
        }

        fn call(&mut self, _: http::Request<GrpcBody>) -> Self::Future {
            let reply = Reply::from(Answer::empty(200)).encode_to_vec();
            let mut frame = vec![0, 0, 0, 0, u8::try_from(reply.len()).unwrap()];
            frame.extend(reply);
            let response = http::Response::builder().header("grpc-status", "0");
            ready(Ok(response.body(GrpcBody::new(Body::from(frame))).unwrap()))
        }
    }

    /// Sends a completion with a header `a` for each value. Returns the status or the refusal.
    async fn complete(values: Vec<String>, body_bytes: usize) -> Result<u16, String> {
        let mut request = http::Request::post("/nexus/callback");
        for value in values {
            request = request.header("a", value);
        }
        let (head, ()) = request.body(()).unwrap().into_parts();
        let mut body = Body::from(vec![b' '; body_bytes]);
        let port = Port {
            stack: Stack::new(Layers),
            room: Arc::default(),
        };
        match port.answer(&head, &mut body).await {
            Ok(answer) => Ok(answer.status),
            Err(status) => Err(status.message().to_owned()),
        }
    }

    #[tokio::test]
    async fn a_head_with_one_byte_or_one_header_too_many_is_refused() {
        // The name, the colon, the line break, the tag and the length take 7 bytes.
        let long = |bytes: usize| vec!["b".repeat(bytes - 7)];
        let many = |count: usize| vec!["b".to_owned(); count];
        for (full, large) in [
            (long(HEAD_BYTES_MAX), long(HEAD_BYTES_MAX + 1)),
            (many(HEADERS_MAX), many(HEADERS_MAX + 1)),
        ] {
            assert_eq!(complete(full, 0).await, Ok(200));
            let refusal = complete(large, 0).await.unwrap_err();
            assert!(refusal.contains("exceeds the limit"), "{refusal}");
        }
    }

    #[tokio::test]
    async fn a_call_with_one_byte_too_many_is_refused() {
        // The tag and the length take 5 bytes.
        let body_bytes = CALL_BYTES_MAX - 5;
        assert_eq!(complete(Vec::new(), body_bytes).await, Ok(200));
        let refusal = complete(Vec::new(), body_bytes + 1).await.unwrap_err();
        assert_eq!(refusal, "http: request body too large");
    }
}
