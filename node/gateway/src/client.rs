//! Makes gRPC calls inside the process, on behalf of the sender of an HTTP request.

use http::request::Parts;
use http::{Extensions, HeaderValue, Request, Response, header};
use std::convert::Infallible;
use std::task::{Context, Poll};
use tonic::body::Body;
use tower::Service;
use tower::util::BoxCloneSyncService;

/// All layers of a node around its handlers. It takes requests in gRPC's form, from any transport.
pub type Stack = BoxCloneSyncService<Request<Body>, Response<Body>, Infallible>;

/// The transport of a gRPC client. Each call has the connection and the key of one HTTP request.
#[derive(Debug, Clone)]
pub struct Client {
    stack: Stack,
    /// The layers find the connection here.
    extensions: Extensions,
    authorization: Option<HeaderValue>,
}

impl Client {
    #[must_use]
    pub fn new(stack: Stack, request: &Parts) -> Self {
        Self {
            stack,
            extensions: request.extensions.clone(),
            authorization: request.headers.get(header::AUTHORIZATION).cloned(),
        }
    }

    /// Replaces the request's header `Authorization`.
    #[must_use]
    pub fn authorized_by(mut self, authorization: HeaderValue) -> Self {
        self.authorization = Some(authorization);
        self
    }
}

impl Service<Request<Body>> for Client {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = <Stack as Service<Request<Body>>>::Future;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.stack.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        request.extensions_mut().extend(self.extensions.clone());
        if let Some(value) = self.authorization.clone() {
            request.headers_mut().insert(header::AUTHORIZATION, value);
        }
        self.stack.call(request)
    }
}
