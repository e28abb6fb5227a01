//! A connection whose calls are counted and timed, under the names of Temporal's SDK metrics.

use super::connection::Headers;
use metrics::{Label, SharedString, counter, histogram};
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Instant;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::{HeaderMap, Request, Response};
use tonic::transport::{Channel, Error};

/// A connection to one address. Calls are counted in `temporal_request`,
/// `temporal_request_failure` and timed, in seconds, in `temporal_request_latency`; long polls in
/// `temporal_long_request` and so on. Labels: `operation`, `namespace`, `status_code` of failures.
#[derive(Debug, Clone)]
pub struct Measured {
    channel: Channel,
    namespace: Arc<str>,
    headers: Headers,
}

/// The metric names of one kind of call: those that are answered at once, or long polls.
struct MetricNames {
    request: &'static str,
    failure: &'static str,
    latency: &'static str,
}

const CALL_METRICS: MetricNames = MetricNames {
    request: "temporal_request",
    failure: "temporal_request_failure",
    latency: "temporal_request_latency",
};
const LONG_POLL_METRICS: MetricNames = MetricNames {
    request: "temporal_long_request",
    failure: "temporal_long_request_failure",
    latency: "temporal_long_request_latency",
};

impl Measured {
    pub(super) fn new(channel: Channel, namespace: Arc<str>, headers: Headers) -> Self {
        Self {
            channel,
            namespace,
            headers,
        }
    }
}

impl Service<Request<Body>> for Measured {
    type Response = Response<Body>;
    type Error = Error;
    type Future = Pin<Box<dyn Future<Output = Result<Response<Body>, Error>> + Send>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Error>> {
        self.channel.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        self.headers.add_to(request.headers_mut());
        let path = request.uri().path();
        let operation = path.rsplit('/').next().unwrap_or_default().to_string();
        let names = match operation.starts_with("Poll") {
            true => &LONG_POLL_METRICS,
            false => &CALL_METRICS,
        };
        let labels = vec![
            Label::new("operation", operation),
            Label::new("namespace", Arc::clone(&self.namespace)),
        ];
        let answer = self.channel.call(request);
        Box::pin(async move {
            let begun = Instant::now();
            let answer = answer.await;
            counter!(names.request, labels.clone()).increment(1);
            let failure = match &answer {
                Ok(answer) => failure_code(answer.headers()),
                Err(_) => Some("UNAVAILABLE"),
            };
            if let Some(code) = failure {
                let mut labels = labels.clone();
                labels.push(Label::new("status_code", SharedString::const_str(code)));
                counter!(names.failure, labels).increment(1);
            }
            histogram!(names.latency, labels).record(begun.elapsed());
            answer
        })
    }
}

/// Returns the status code of a failed call. A unary call that fails has it in the headers.
fn failure_code(headers: &HeaderMap) -> Option<&'static str> {
    let code = headers.get("grpc-status")?.to_str().ok()?;
    Some(match code {
        "0" => return None,
        "1" => "CANCELLED",
        "3" => "INVALID_ARGUMENT",
        "4" => "DEADLINE_EXCEEDED",
        "5" => "NOT_FOUND",
        "6" => "ALREADY_EXISTS",
        "7" => "PERMISSION_DENIED",
        "8" => "RESOURCE_EXHAUSTED",
        "9" => "FAILED_PRECONDITION",
        "10" => "ABORTED",
        "11" => "OUT_OF_RANGE",
        "12" => "UNIMPLEMENTED",
        "13" => "INTERNAL",
        "14" => "UNAVAILABLE",
        "15" => "DATA_LOSS",
        "16" => "UNAUTHENTICATED",
        // Code 2, and codes that gRPC does not define.
        _ => "UNKNOWN",
    })
}
