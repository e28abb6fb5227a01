//! Information about the server: version, capabilities, cluster.

use super::{Api, SERVER_VERSION};
use steadfast_engine::read::namespace;
use steadfast_engine::rules::Rule;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Request, Status};

/// Clients and the versions of them that the server accepts. Other clients are not checked.
pub(crate) const SUPPORTED_CLIENTS: &[(&str, &str)] = &[
    ("Nexus-go-sdk", "<2.0.0"),
    ("temporal-cli", "<2.0.0"),
    ("temporal-go", "<2.0.0"),
    ("temporal-java", "<2.0.0"),
    ("temporal-php", "<2.0.0"),
    ("temporal-server", "<2.0.0"),
    ("temporal-typescript", "<2.0.0"),
    ("temporal-ui", "<3.0.0"),
];

/// Returns version and capabilities. A capability is true only if it works.
pub(crate) async fn get_system_info(
    api: &Api,
    _request: Request<wire::GetSystemInfoRequest>,
) -> Result<wire::GetSystemInfoResponse, Status> {
    let meta =
        namespace::meta(&api.shard.view()).map_err(|fault| super::status::convert_fault(&fault))?;
    Ok(wire::GetSystemInfoResponse {
        server_version: SERVER_VERSION.to_owned(),
        capabilities: Some(wire::get_system_info_response::Capabilities {
            signal_and_query_header: true,
            internal_error_differentiation: true,
            activity_failure_include_heartbeat: true,
            supports_schedules: meta.follows(Rule::Schedules),
            encoded_failure_attributes: true,
            // Workers send their build id with each task. Events contain it, and searches find it.
            build_id_based_versioning: true,
            upsert_memo: true,
            eager_workflow_start: true,
            sdk_metadata: true,
            count_group_by_execution_status: true,
            nexus: meta.follows(Rule::Nexus),
            // Versions keep a compute configuration. The server starts no workers.
            server_scaled_deployments: meta.follows(Rule::WorkerDeployments),
            server_scaled_provider_cloud_run: false,
        }),
    })
}

pub(crate) async fn get_cluster_info(
    api: &Api,
    _request: Request<wire::GetClusterInfoRequest>,
) -> Result<wire::GetClusterInfoResponse, Status> {
    let meta =
        namespace::meta(&api.shard.view()).map_err(|fault| super::status::convert_fault(&fault))?;
    Ok(wire::GetClusterInfoResponse {
        supported_clients: SUPPORTED_CLIENTS
            .iter()
            .map(|(name, range)| ((*name).to_owned(), (*range).to_owned()))
            .collect(),
        server_version: SERVER_VERSION.to_owned(),
        cluster_id: meta.cluster_id,
        // Temporal reports newer releases here, but nodes do not look for them.
        version_info: None,
        cluster_name: super::namespace::CLUSTER_NAME.to_owned(),
        history_shard_count: 1,
        persistence_store: "steadfast".to_owned(),
        visibility_store: "steadfast".to_owned(),
        initial_failover_version: 1,
        failover_version_increment: 10,
    })
}
