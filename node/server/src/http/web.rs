//! Connects the web page, the HTTP API and the routes of Nexus to the layers of the node.

use super::other_sites::{Hosts, OwnSites, refuse_other_sites};
use crate::access::Security;
use crate::api::Admin;
use crate::clock::{Clock, RealClock};
use crate::shard::Shard;
use axum::Router;
use axum::http::StatusCode;
use axum::middleware::from_fn_with_state;
use axum::routing::{any, get};
use std::sync::Arc;
use steadfast_gateway::Stack;
use steadfast_page::Options;
use steadfast_proto::internal::admin::v1::admin_service_server::{
    AdminService, AdminServiceServer,
};
use steadfast_proto::internal::admin::v1::{StatusRequest, StatusResponse};
use steadfast_raft::Peer;
use tonic::service::Routes;
use tonic::{Request, Response, Status};

const SWITCHED_OFF: &str = "This node runs with --http-monitoring-only. It serves /health/live, \
                            /health/ready, /leader and /metrics.\n";

/// The data of a page that shows only the nodes of the cluster, and how to connect to it.
#[derive(Debug, Clone)]
pub struct StartPage {
    /// Reports the nodes of the cluster.
    pub admin: Arc<dyn Admin>,
    /// The gRPC address for clients.
    pub client_address: String,
}

#[tonic::async_trait]
impl AdminService for StartPage {
    async fn status(&self, _: Request<StatusRequest>) -> Result<Response<StatusResponse>, Status> {
        Ok(Response::new(self.admin.status().await))
    }
}

/// The web page and the HTTP API of a port.
pub(crate) struct Web {
    /// `None` if both are switched off.
    stack: Option<Stack>,
    sites: OwnSites,
    pub(super) options: Options,
}

impl Web {
    pub(crate) fn of_node(
        stack: &Stack,
        shard: &Shard,
        own: &Peer,
        client_address: String,
        security: &Security,
    ) -> Self {
        let has_login = security.access.is_some();
        let addresses = [&own.http_address, &own.grpc_address, &client_address];
        let hosts = match has_login {
            // A browser sends the key only to the name under which it got it.
            true => Hosts::All,
            false => Hosts::named(&addresses, &security.http_allowed_hosts),
        };
        let (shard, tls) = (shard.clone(), security.tls.as_ref());
        Self {
            stack: (!security.http_monitoring_only).then(|| stack.clone()),
            sites: OwnSites {
                hosts,
                origins: security.http_allowed_hosts.clone(),
            },
            options: Options {
                client_address,
                has_login,
                has_tls: tls.is_some_and(|tls| tls.files().server.is_some()),
                now_ms: Arc::new(move || shard.now_ms()),
            },
        }
    }

    /// Returns a page whose only call is the cluster's status.
    pub(super) fn of_status(start: StartPage) -> Self {
        let clock = RealClock::default();
        let options = Options {
            client_address: start.client_address.clone(),
            has_login: false,
            has_tls: false,
            now_ms: Arc::new(move || clock.wall().0 / 1_000_000),
        };
        Self {
            stack: Some(Stack::new(Routes::new(AdminServiceServer::new(start)))),
            sites: OwnSites {
                hosts: Hosts::All,
                origins: Vec::new(),
            },
            options,
        }
    }

    pub(super) fn router(self) -> Router {
        let Some(stack) = self.stack else {
            let missing = any((StatusCode::NOT_FOUND, SWITCHED_OFF));
            let paths = steadfast_nexus::PATHS.iter();
            return paths
                .fold(Router::new(), |all, path| all.route(path, missing.clone()))
                .route("/", get(SWITCHED_OFF))
                .route("/ui/{*rest}", missing.clone())
                .route("/api/{*rest}", missing);
        };
        let links = axum::middleware::from_fn(steadfast_page::follow_temporal_link);
        steadfast_gateway::router(stack.clone())
            .merge(steadfast_nexus::router(stack.clone()).route_layer(links))
            .merge(steadfast_page::router(stack, self.options))
            .layer(from_fn_with_state(Arc::new(self.sites), refuse_other_sites))
    }
}
