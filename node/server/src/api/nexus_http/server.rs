//! Serves the two calls as a gRPC service, so that they pass the layers and reach the leader.

use super::{complete, dispatch};
use crate::api::{Api, MESSAGE_BYTES_MAX};
use futures::future::BoxFuture;
use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};
use steadfast_gateway::Room;
use steadfast_nexus::route::{COMPLETE, Call, Reply, SERVICE};
use tonic::body::Body;
use tonic::server::{Grpc, NamedService};
use tonic::{Request, Response};
use tonic_prost::ProstCodec;

#[derive(Debug, Clone)]
pub(in crate::api) struct NexusServer {
    api: Arc<Api>,
    /// Keeps the conversion of large failures off the threads of Raft and of the calls.
    room: Arc<Room>,
}

impl NexusServer {
    pub(in crate::api) fn new(api: Arc<Api>) -> Self {
        let room = Arc::default();
        Self { api, room }
    }
}

impl NamedService for NexusServer {
    const NAME: &'static str = SERVICE;
}

impl tower::Service<http::Request<Body>> for NexusServer {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        // The layers have refused all other methods.
        let (own, is_completion) = (self.clone(), request.uri().path().ends_with(COMPLETE));
        let method = tower::service_fn(move |request: Request<Call>| -> BoxFuture<'static, _> {
            let Self { api, room } = own.clone();
            Box::pin(async move {
                let answer = match is_completion {
                    true => complete(&api, &room, request).await,
                    false => dispatch(&api, &room, request).await,
                };
                answer.map(|answer| Response::new(Reply::from(answer)))
            })
        });
        let codec = ProstCodec::<Reply, Call>::default();
        let mut grpc = Grpc::new(codec).max_decoding_message_size(MESSAGE_BYTES_MAX);
        Box::pin(async move { Ok(grpc.unary(method, request).await) })
    }
}
