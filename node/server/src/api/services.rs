//! Puts all services of a node behind the layers, and serves them at the gRPC port.

use super::admin::AdminApi;
use super::nexus_http::NexusServer;
use super::service::Handlers;
use super::{
    Admin, Api, HEADER_BYTES_MAX, MESSAGE_BYTES_MAX, STREAMS_MAX, ServeError, health, reflection,
    stack,
};
use crate::access::{Callers, Security};
use crate::shard::Shard;
use std::sync::Arc;
use std::time::Duration;
use steadfast_gateway::Stack;
use steadfast_net::Listener;
use steadfast_proto::internal::admin::v1::admin_service_server::AdminServiceServer;
use steadfast_proto::services::{OperatorServer, WorkflowServer};
use steadfast_proto::test_service::test_service_server::TestServiceServer;
use tonic::codec::CompressionEncoding;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic_health::server::HealthReporter;

/// Limit of streams that a client has reset before the server accepted them. A worker cancels its
/// polls in bulk when it stops.
const RESET_STREAMS_MAX: usize = 2_000;
/// Each service on the port accepts and sends this compression, because a client uses the same
/// options for all of them.
pub(super) const GZIP: CompressionEncoding = CompressionEncoding::Gzip;
/// A connection is asked to end after this, so that clients spread again over nodes that came back.
/// Its calls finish, however long they take. With a grace period, tonic would send no GOAWAY.
const CONNECTION_AGE: Duration = Duration::from_secs(300);
/// A silent client gets a ping after this time. Its connection is closed if the answer takes longer
/// than [`KEEP_ALIVE_ANSWER`].
const KEEP_ALIVE: Duration = Duration::from_secs(60);
const KEEP_ALIVE_ANSWER: Duration = Duration::from_secs(20);

/// Returns the services that have rows in [`super::service`].
pub(super) fn handlers(api: &Arc<Api>, admin: Arc<dyn Admin>) -> Routes {
    let service = Arc::new(Handlers(api.clone()));
    let workflow = WorkflowServer::new(service.clone(), MESSAGE_BYTES_MAX);
    let test = TestServiceServer::from_arc(service.clone());
    let operator = OperatorServer::new(service, MESSAGE_BYTES_MAX);
    let admin = AdminServiceServer::new(AdminApi {
        api: api.clone(),
        admin,
    })
    .accept_compressed(GZIP)
    .send_compressed(GZIP);
    Routes::new(test.accept_compressed(GZIP).send_compressed(GZIP))
        .add_service(admin)
        .add_service(NexusServer::new(api.clone()))
        .add_service(operator)
        .add_service(workflow)
}

/// The services of a node, with their layers.
#[derive(Debug)]
pub(crate) struct Services {
    /// The gRPC port and the HTTP port both call this, so they share all limits.
    pub(crate) stack: Stack,
    shard: Shard,
    reporter: HealthReporter,
}

impl Services {
    pub(crate) async fn new(
        shard: Shard,
        admin: Arc<dyn Admin>,
        security: &Security,
        callers: Option<Arc<Callers>>,
    ) -> Self {
        let api = Arc::new(Api::new(shard.clone()));
        let (reporter, health) = tonic_health::server::health_reporter();
        let health = health.accept_compressed(GZIP).send_compressed(GZIP);
        health::report_status(&reporter, false).await;
        let handlers = handlers(&api, admin).add_service(health);
        Self {
            stack: stack::build(&api, security, callers, reflection::add_to(handlers)),
            shard,
            reporter,
        }
    }

    /// Serves the gRPC port until `shutdown`, then lets calls that are under way finish.
    pub(crate) async fn serve(
        self,
        listener: Listener,
        shutdown: impl Future<Output = ()>,
    ) -> Result<(), ServeError> {
        let shutdown = async {
            shutdown.await;
            health::end_watches(self.reporter.clone()).await;
        };
        let served = Server::builder()
            .http2_keepalive_interval(Some(KEEP_ALIVE))
            .http2_keepalive_timeout(Some(KEEP_ALIVE_ANSWER))
            .max_connection_age(CONNECTION_AGE)
            .http2_max_header_list_size(HEADER_BYTES_MAX)
            .max_concurrent_streams(Some(STREAMS_MAX))
            .http2_max_pending_accept_reset_streams(Some(RESET_STREAMS_MAX))
            .initial_stream_window_size(Some(1024 * 1024))
            .initial_connection_window_size(Some(16 * 1024 * 1024))
            .serve_with_incoming_shutdown(self.stack, listener.incoming(), shutdown);
        tokio::select! {
            served = served => Ok(served?),
            never = health::watch(&self.shard, &self.reporter) => match never {},
        }
    }
}
