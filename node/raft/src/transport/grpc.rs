//! Lanes as bidirectional gRPC streams. Only this module of the peer links uses tonic.

use super::{
    CONNECT_TIMEOUT, LANE_FRAMES, Lane, LinkError, MAX_FRAME_BYTES, RefusedReason, Transport, Wire,
};
use crate::inbound::Inbound;
use futures::future::BoxFuture;
use futures::{Stream, StreamExt};
use proto::peer_service_client::PeerServiceClient;
use proto::peer_service_server::{PeerService, PeerServiceServer};
use std::pin::Pin;
use std::time::Duration;
use steadfast_net::{Dialer, Listener, Origin, Trust};
use steadfast_proto::internal::raft::v1 as proto;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::codegen::BoxStream;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::{Code, Request, Response, Status, Streaming};

/// A dead connection is noticed after this interval plus the time-out, even when nothing is sent.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(2);
/// HTTP/2's default window of 64 KiB would stop the pipeline after a single batch.
const STREAM_WINDOW: u32 = 4 << 20;

/// A transport that opens lanes over TCP, without TLS.
#[derive(Debug, Clone, Copy, Default)]
pub struct GrpcTransport;

impl Transport for GrpcTransport {
    fn connect(&self, address: &str, lane: Lane) -> BoxFuture<'static, Result<Wire, LinkError>> {
        Transport::connect(&Dialer::Plaintext, address, lane)
    }
}

impl Transport for Dialer {
    fn connect(&self, address: &str, _lane: Lane) -> BoxFuture<'static, Result<Wire, LinkError>> {
        let endpoint = Dialer::endpoint(address);
        let (dialer, address) = (self.clone(), address.to_owned());
        Box::pin(async move {
            let unreachable = |error: &dyn std::error::Error| LinkError::Unreachable(text(error));
            let endpoint = endpoint
                .map_err(|error| unreachable(&error))?
                .connect_timeout(CONNECT_TIMEOUT)
                .http2_keep_alive_interval(KEEPALIVE_INTERVAL)
                .keep_alive_timeout(KEEPALIVE_TIMEOUT)
                .keep_alive_while_idle(true)
                .initial_stream_window_size(STREAM_WINDOW)
                .initial_connection_window_size(STREAM_WINDOW);
            let channel = dialer.channel(&endpoint).await;
            let channel = channel.map_err(|error| unreachable(&error))?;
            let mut client = PeerServiceClient::new(channel)
                .max_decoding_message_size(MAX_FRAME_BYTES)
                .max_encoding_message_size(MAX_FRAME_BYTES);
            let (sender, frames) = mpsc::channel(LANE_FRAMES);
            let response = client
                .lane(ReceiverStream::new(frames))
                .await
                .map_err(|status| convert_status(&status, &address))?;
            Ok(Wire {
                sender,
                receiver: until_error(response.into_inner()),
            })
        })
    }
}

fn convert_status(status: &Status, address: &str) -> LinkError {
    if status.code() != Code::Unimplemented {
        return LinkError::Unreachable(text(status));
    }
    LinkError::Refused {
        reason: RefusedReason::Protocol,
        message: format!("{address} is not a Raft port (7234 by default)"),
    }
}

/// Returns the text of the error's root cause, because tonic's own text is only "transport error".
fn text(mut error: &dyn std::error::Error) -> String {
    while let Some(cause) = error.source() {
        error = cause;
    }
    error.to_string()
}

fn until_error(
    frames: Streaming<proto::Frame>,
) -> Pin<Box<dyn Stream<Item = proto::Frame> + Send>> {
    Box::pin(
        frames
            .take_while(|frame| std::future::ready(frame.is_ok()))
            .filter_map(|frame| std::future::ready(frame.ok())),
    )
}

#[derive(Debug)]
struct Service(Inbound);

#[tonic::async_trait]
impl PeerService for Service {
    async fn lane(
        &self,
        request: Request<Streaming<proto::Frame>>,
    ) -> Result<Response<BoxStream<proto::Frame>>, Status> {
        let certificate = match request.extensions().get().map(Origin::trust) {
            Some(Trust::Unchecked) => None,
            Some(Trust::Peer(certificate)) => Some(certificate.clone()),
            Some(Trust::Client(_) | Trust::Refused(_)) | None => {
                return Err(Status::unauthenticated(
                    "this Raft port requires TLS; give the connecting node a peer certificate",
                ));
            }
        };
        let (sender, frames) = mpsc::channel(LANE_FRAMES);
        let receiver = until_error(request.into_inner());
        self.0.accept_from(Wire { sender, receiver }, certificate);
        Ok(Response::new(Box::pin(ReceiverStream::new(frames).map(Ok))))
    }
}

/// Serves the peer port until `shutdown` is ready. Must run on Raft's runtime.
pub async fn serve(
    listener: impl Into<Listener>,
    inbound: Inbound,
    shutdown: impl Future<Output = ()>,
) -> Result<(), LinkError> {
    let listener = listener.into().on_this_runtime();
    let listener = listener.map_err(|error| LinkError::Unreachable(text(&error)))?;
    let (id, own) = inbound.own();
    let wrong_port = format!(
        "this is the Raft port of node {id}; its gRPC address is {}",
        own.grpc_address
    );
    let refuse =
        || async move { Status::unimplemented(wrong_port).into_http::<tonic::body::Body>() };
    let service = PeerServiceServer::new(Service(inbound))
        .max_decoding_message_size(MAX_FRAME_BYTES)
        .max_encoding_message_size(MAX_FRAME_BYTES);
    let routes = Routes::new(service).into_axum_router().fallback(refuse);
    let server = Server::builder()
        .http2_keepalive_interval(Some(KEEPALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(KEEPALIVE_TIMEOUT))
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(STREAM_WINDOW)
        .add_routes(routes.into())
        .serve_with_incoming(listener.incoming());
    // tonic's graceful shutdown would never return, because lanes do not end by themselves.
    tokio::select! {
        result = server => result.map_err(|error| LinkError::Unreachable(text(&error))),
        () = shutdown => Ok(()),
    }
}
