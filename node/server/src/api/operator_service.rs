//! OperatorService: search attributes, clusters, and the deletion of namespaces.

use super::status::{convert_fault, invalid, namespace_not_found, not_found};
use super::visibility::system_search_attributes;
use super::{Api, RequiredState};
use crate::shard::Class;
use steadfast_engine::read::namespace;
use steadfast_engine::time::Span;
use steadfast_engine::{Mutation, Reply};
use steadfast_proto::temporal::operatorservice::v1 as wire;
use tonic::{Request, Status};

/// A deleted namespace keeps its record at least this long, so that the caller can see its state.
const DELETE_DELAY_MIN: Span = Span::seconds(3);

pub(crate) async fn add_search_attributes(
    api: &Api,
    request: Request<wire::AddSearchAttributesRequest>,
) -> Result<wire::AddSearchAttributesResponse, Status> {
    let request = request.into_inner();
    if request.search_attributes.is_empty() {
        return Err(invalid("SearchAttributes are not set on request."));
    }
    if request.namespace.is_empty() {
        return Err(invalid("Namespace is not set on request."));
    }
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    let attributes = request.search_attributes.into_iter().collect();
    let mutation = Mutation::AddSearchAttributes {
        namespace: request.namespace,
        attributes,
    };
    api.propose(Class::Fills, mutation).await?;
    Ok(wire::AddSearchAttributesResponse {})
}

pub(crate) async fn list_search_attributes(
    api: &Api,
    request: Request<wire::ListSearchAttributesRequest>,
) -> Result<wire::ListSearchAttributesResponse, Status> {
    let request = request.into_inner();
    if request.namespace.is_empty() {
        return Err(invalid("Namespace is not set on request."));
    }
    let number = api.namespace_number(&request.namespace).await?;
    let view = api.read().await?;
    let found = namespace::by_number(&view, number).map_err(|fault| convert_fault(&fault))?;
    Ok(wire::ListSearchAttributesResponse {
        custom_attributes: found
            .map(|found| found.search_attributes.clone())
            .unwrap_or_default(),
        system_attributes: system_search_attributes(),
        ..Default::default()
    })
}

/// Lists this cluster only.
pub(crate) async fn list_clusters(
    api: &Api,
    _request: Request<wire::ListClustersRequest>,
) -> Result<wire::ListClustersResponse, Status> {
    let view = api.read().await?;
    let meta = namespace::meta(&view).map_err(|fault| convert_fault(&fault))?;
    let own = wire::ClusterMetadata {
        cluster_name: super::namespace::CLUSTER_NAME.to_owned(),
        cluster_id: meta.cluster_id,
        address: api.shard.leading_grpc_address().unwrap_or_default(),
        http_address: api.shard.leading_http_address().unwrap_or_default(),
        history_shard_count: 1,
        initial_failover_version: 1,
        is_connection_enabled: true,
        ..Default::default()
    };
    Ok(wire::ListClustersResponse {
        clusters: vec![own],
        next_page_token: Vec::new().into(),
    })
}

/// Refuses every remote cluster, because clusters do not replicate to each other.
pub(crate) async fn add_or_update_remote_cluster(
    _api: &Api,
    request: Request<wire::AddOrUpdateRemoteClusterRequest>,
) -> Result<wire::AddOrUpdateRemoteClusterResponse, Status> {
    let address = request.into_inner().frontend_address;
    Err(Status::unavailable(format!(
        "the cluster at {address:?} can't be connected: Steadfast does not replicate to other clusters"
    )))
}

/// Removes custom search attributes. Unknown names are ignored.
pub(crate) async fn remove_search_attributes(
    api: &Api,
    request: Request<wire::RemoveSearchAttributesRequest>,
) -> Result<wire::RemoveSearchAttributesResponse, Status> {
    let request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    if request.search_attributes.is_empty() {
        return Err(invalid("SearchAttributes are not set on request."));
    }
    let mutation = Mutation::RemoveSearchAttributes {
        namespace: request.namespace,
        names: request.search_attributes,
    };
    api.propose_without_reply(Class::Drains, mutation).await?;
    Ok(wire::RemoveSearchAttributesResponse {})
}

/// Renames a namespace and deletes its contents. Returns the new name before the end of the deletion.
pub(crate) async fn delete_namespace(
    api: &Api,
    request: Request<wire::DeleteNamespaceRequest>,
) -> Result<wire::DeleteNamespaceResponse, Status> {
    let request = request.into_inner();
    let (name, id) = (&request.namespace, &request.namespace_id);
    if !name.is_empty() && !id.is_empty() {
        let text = "Only one of namespace name or Id should be set on request.";
        return Err(invalid(text));
    }
    if name.is_empty() && id.is_empty() {
        return Err(invalid("Namespace not set on request."));
    }
    let view = api.read().await?;
    let found = match id.is_empty() {
        true => namespace::by_name(&view, name),
        false => namespace::by_id(&view, id),
    };
    let found = found
        .map_err(|fault| convert_fault(&fault))?
        .ok_or_else(|| namespace_not_found(if id.is_empty() { name } else { id }))?;
    let mutation = Mutation::DeleteNamespace {
        number: found.number,
        delay: Span::from_proto(request.namespace_delete_delay.as_ref()).max(DELETE_DELAY_MIN),
    };
    match api.propose(Class::Drains, mutation).await? {
        Reply::NamespaceDeleted { name } => Ok(wire::DeleteNamespaceResponse {
            deleted_namespace: name,
        }),
        other => Err(Api::unexpected_reply(&other)),
    }
}

/// Finds no remote cluster, because none can be added.
pub(crate) async fn remove_remote_cluster(
    _api: &Api,
    _request: Request<wire::RemoveRemoteClusterRequest>,
) -> Result<wire::RemoveRemoteClusterResponse, Status> {
    let text = "The cluster to be deleted cannot be found in clusters cache.";
    Err(not_found(text))
}
