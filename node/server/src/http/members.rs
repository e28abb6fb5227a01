//! The page from which the proxy learns the members of the cluster.

use crate::api::Admin;
use axum::extract::State;
use axum::response::Response;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub const MEMBERS_PAGE: &str = "/leader/members";

/// What one node knows.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Members {
    /// Empty before the node has the state.
    pub cluster_id: String,
    pub node_id: u64,
    pub members: Vec<Member>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Member {
    pub id: u64,
    pub grpc: String,
    pub http: String,
}

pub(super) async fn show(State(admin): State<Arc<dyn Admin>>) -> Response {
    let status = admin.status().await;
    let members = status.nodes.into_iter().filter_map(|node| node.member);
    let members = members.map(|member| Member {
        id: member.id,
        grpc: member.grpc_address,
        http: member.http_address,
    });
    super::json(&Members {
        cluster_id: status.cluster_id,
        node_id: status.node_id,
        members: members.collect(),
    })
}
