//! The RPCs for namespaces.

use super::page::Entries;
use super::status::{convert_fault, invalid, namespace_not_found};
use super::token;
use super::{Api, RequiredState, archive};
use crate::packs::store_url;
use crate::readers::Lane;
use crate::shard::Class;
use prost::Message;
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::read::{describe, namespace};
use steadfast_engine::rules::Rule;
use steadfast_engine::tables::{Limits, Meta, Namespace};
use steadfast_engine::{Mutation, Tables};
use steadfast_engine::{hold, import};
use steadfast_proto::temporal::enums::v1::{NamespaceState, ReplicationState};
use steadfast_proto::temporal::namespace::v1 as namespace_wire;
use steadfast_proto::temporal::replication::v1 as replication;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Code, Request, Status};

/// The name of this cluster in replication settings.
pub(crate) const CLUSTER_NAME: &str = "active";
/// The internal namespace of Temporal's server. Users cannot register this name.
const SYSTEM_NAMESPACE: &str = "temporal-system";
/// Namespaces on a page, by default and at most.
const PAGE_DEFAULT: usize = 100;
const PAGE_MAX: usize = 1_000;
/// The steps in which a small namespace is read and described.
const NAMESPACE_STEPS: u64 = 50;
/// `limit.blobSize.error` for a whole completion, as Temporal reports it.
const COMPLETION_BYTES_MAX: i64 = 40 * 1024 * 1024;

pub(crate) async fn register_namespace(
    api: &Api,
    request: Request<wire::RegisterNamespaceRequest>,
) -> Result<wire::RegisterNamespaceResponse, Status> {
    let request = request.into_inner();
    check_name(&request.namespace, &api.limits()?)?;
    if request.namespace == SYSTEM_NAMESPACE {
        let message = format!("Namespace \"{SYSTEM_NAMESPACE}\" already exists");
        let detail = steadfast_proto::temporal::errordetails::v1::NamespaceAlreadyExistsFailure {};
        return Err(super::status::with_detail(
            Code::AlreadyExists,
            message,
            &detail,
        ));
    }
    let states = [
        request.history_archival_state(),
        request.visibility_archival_state(),
    ];
    let uris = [
        &*request.history_archival_uri,
        &*request.visibility_archival_uri,
    ];
    archive::check_settings(api, states, uris)?;
    let id = api.uuid();
    api.propose(
        Class::Fills,
        Mutation::RegisterNamespace {
            request: request.into(),
            id,
        },
    )
    .await?;
    Ok(wire::RegisterNamespaceResponse {})
}

/// DescribeNamespace, by name or by id.
pub(crate) async fn describe_namespace(
    api: &Api,
    request: Request<wire::DescribeNamespaceRequest>,
) -> Result<wire::DescribeNamespaceResponse, Status> {
    let request = request.into_inner();
    if !request.namespace.is_empty() && !request.id.is_empty() {
        return Err(invalid(
            "GetNamespace operation failed.  Both ID and Name specified in request.",
        ));
    }
    let limits = api.limits()?;
    if request.id.is_empty() {
        check_name(&request.namespace, &limits)?;
    }
    let view = api.read().await?;
    let (found, asked) = if request.id.is_empty() {
        (
            namespace::by_name(&view, &request.namespace),
            request.namespace,
        )
    } else {
        (namespace::by_id(&view, &request.id), request.id)
    };
    let found = found
        .map_err(|fault| convert_fault(&fault))?
        .ok_or_else(|| namespace_not_found(&asked))?;
    description(&view, &found, store_url(&api.shard.core))
}

pub(crate) async fn list_namespaces(
    api: &Api,
    request: Request<wire::ListNamespacesRequest>,
) -> Result<wire::ListNamespacesResponse, Status> {
    let caller = super::stack::caller_of(&request);
    let request = request.into_inner();
    let size = usize::try_from(request.page_size)
        .ok()
        .filter(|size| *size > 0)
        .map_or(PAGE_DEFAULT, |size| size.min(PAGE_MAX));
    let after = token::read_namespaces(&request.next_page_token)?.unwrap_or(NamespaceNumber(0));
    let include_deleted = request
        .namespace_filter
        .is_some_and(|filter| filter.include_deleted);
    let view = api.read().await?;
    let url = store_url(&api.shard.core).map(str::to_owned);
    let (readers, empty) = (api.shard.readers(), (Entries::new(size), after));
    let read = readers.run(Lane::Short, empty, move |(entries, after), budget| {
        let Some(found) = namespace::page(&view, *after, 1)?.pop() else {
            return Ok(true);
        };
        budget.spend(NAMESPACE_STEPS + found.data.len() as u64);
        let is_seen = caller
            .as_ref()
            .is_none_or(|caller| caller.sees(&found.name));
        if is_seen && (include_deleted || found.state != i32::from(NamespaceState::Deleted)) {
            let entry = description(&view, &found, url.as_deref());
            let bytes = entry.as_ref().map_or(0, Message::encoded_len);
            if !entries.add(entry, bytes) {
                return Ok(true);
            }
        }
        *after = found.number;
        Ok(false)
    });
    let (entries, after) = read.await?;
    let token = entries.has_more.then(|| token::namespaces(after));
    Ok(wire::ListNamespacesResponse {
        namespaces: entries.taken.into_iter().collect::<Result<_, _>>()?,
        next_page_token: token.unwrap_or_default(),
    })
}

/// Updates a namespace, and reads the answer after the change.
pub(crate) async fn update_namespace(
    api: &Api,
    request: Request<wire::UpdateNamespaceRequest>,
) -> Result<wire::UpdateNamespaceResponse, Status> {
    let request = request.into_inner();
    let limits = api.limits()?;
    check_name(&request.namespace, &limits)?;
    let number = api.namespace_number(&request.namespace).await?;
    refuse_replication(&request)?;
    if let Some(config) = &request.config {
        let states = [
            config.history_archival_state(),
            config.visibility_archival_state(),
        ];
        let uris = [
            &*config.history_archival_uri,
            &*config.visibility_archival_uri,
        ];
        archive::check_settings(api, states, uris)?;
    }
    // A shorter retention frees room, and a namespace has a limit of its size.
    api.propose(Class::Drains, Mutation::UpdateNamespace(request.into()))
        .await?;
    let view = api.shard.view();
    let found = by_number(&view, number)?;
    let described = description(&view, &found, store_url(&api.shard.core))?;
    Ok(wire::UpdateNamespaceResponse {
        namespace_info: described.namespace_info,
        config: described.config,
        replication_config: described.replication_config,
        ..Default::default()
    })
}

/// Deprecates a namespace: it takes no new workflows.
pub(crate) async fn deprecate_namespace(
    api: &Api,
    request: Request<wire::DeprecateNamespaceRequest>,
) -> Result<wire::DeprecateNamespaceResponse, Status> {
    let request = request.into_inner();
    check_name(&request.namespace, &api.limits()?)?;
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    let update = wire::UpdateNamespaceRequest {
        namespace: request.namespace,
        update_info: Some(namespace_wire::UpdateNamespaceInfo {
            state: NamespaceState::Deprecated.into(),
            ..Default::default()
        }),
        ..Default::default()
    };
    let mutation = Mutation::UpdateNamespace(update.into());
    api.propose_without_reply(Class::Drains, mutation).await?;
    Ok(wire::DeprecateNamespaceResponse {})
}

/// Refuses settings for replication between clusters, as a Temporal server without global namespaces
/// does.
fn refuse_replication(request: &wire::UpdateNamespaceRequest) -> Result<(), Status> {
    let replication = request.replication_config.as_ref();
    if replication.is_some_and(|config| config.state == i32::from(ReplicationState::Handover)) {
        return Err(invalid("Handover can only be set for global namespace"));
    }
    if request.promote_namespace {
        return Err(invalid(format!(
            "global namespace is not enabled on this cluster, cannot update global namespace or promote local namespace: {}",
            request.namespace
        )));
    }
    Ok(())
}

fn by_number(
    tables: &dyn Tables,
    number: NamespaceNumber,
) -> Result<namespace::StoredNamespace, Status> {
    namespace::by_number(tables, number)
        .map_err(|fault| convert_fault(&fault))?
        .ok_or_else(|| Status::internal("the namespace is gone"))
}

fn check_name(name: &str, limits: &Limits) -> Result<(), Status> {
    if name.is_empty() {
        return Err(invalid("Namespace not set on request."));
    }
    super::validate::id_length(name, "Namespace", limits)
}

fn description(
    tables: &dyn Tables,
    described: &Namespace,
    store_url: Option<&str>,
) -> Result<wire::DescribeNamespaceResponse, Status> {
    let limits =
        namespace::limits_in(tables, &described.name).map_err(|fault| convert_fault(&fault))?;
    let mut config = namespace_wire::NamespaceConfig::decode(&*described.config)
        .map_err(|error| convert_fault(&steadfast_engine::Fault::Decode(error.to_string())))?;
    config.workflow_execution_retention_ttl = Some(described.retention.to_proto());
    config.bad_binaries.get_or_insert_default();
    archive::describe(described, store_url, &mut config);
    let mut info = describe::namespace_info(described);
    let note = import::read::note(tables, described).map_err(|fault| convert_fault(&fault))?;
    info.data
        .extend(note.map(|note| (import::NOTE_KEY.to_owned(), note)));
    let held = hold::find(tables).map_err(|fault| convert_fault(&fault))?;
    info.data
        .extend(held.map(|_| (hold::NOTE_KEY.to_owned(), hold::TEXT.to_owned())));
    let meta = namespace::meta(tables).map_err(|fault| convert_fault(&fault))?;
    let allows_pause =
        namespace::allows_pause(tables, &described.name).map_err(|fault| convert_fault(&fault))?;
    let callbacks = namespace::callback_limits(tables, &described.name)
        .map_err(|fault| convert_fault(&fault))?;
    let has_operations = super::nexus_execution::is_enabled(tables, &described.name)?;
    info.capabilities = Some(namespace_wire::namespace_info::Capabilities {
        workflow_update_callbacks: callbacks.on_updates && meta.follows(Rule::Callbacks),
        standalone_nexus_operation: has_operations && meta.follows(Rule::Nexus),
        workflow_pause: allows_pause && meta.follows(Rule::WorkflowPause),
        ..capabilities(&meta)
    });
    info.supports_schedules = meta.follows(Rule::Schedules);
    info.limits = Some(namespace_wire::namespace_info::Limits {
        blob_size_limit_error: i64::try_from(limits.blob_bytes_max).unwrap_or(i64::MAX),
        memo_size_limit_error: i64::try_from(limits.memo_bytes_max).unwrap_or(i64::MAX),
        workflow_task_completion_size_limit_error: COMPLETION_BYTES_MAX,
    });
    Ok(wire::DescribeNamespaceResponse {
        namespace_info: Some(info),
        config: Some(config),
        replication_config: Some(replication::NamespaceReplicationConfig {
            active_cluster_name: CLUSTER_NAME.to_owned(),
            clusters: vec![replication::ClusterReplicationConfig {
                cluster_name: CLUSTER_NAME.to_owned(),
                ..Default::default()
            }],
            state: ReplicationState::Normal.into(),
        }),
        ..Default::default()
    })
}

/// Returns the features that work in every namespace. SDKs use no feature that is false here.
fn capabilities(meta: &Meta) -> namespace_wire::namespace_info::Capabilities {
    namespace_wire::namespace_info::Capabilities {
        eager_workflow_start: true,
        sync_update: true,
        async_update: true,
        poller_autoscaling: true,
        worker_poll_complete_on_shutdown: meta.follows(Rule::WorkersEndTheirPolls),
        // SDKs stop their heartbeats for good if a node refuses them. All nodes accept them from
        // this rule on.
        worker_heartbeats: meta.follows(Rule::WorkersEndTheirPolls),
        standalone_activities: meta.follows(Rule::StandaloneActivities),
        standalone_activity_start_delay: meta.follows(Rule::StandaloneActivities),
        standalone_activity_operator_commands: meta.follows(Rule::StandaloneActivities),
        standalone_activity_batch_operations: meta.follows(Rule::BatchJobs),
        reported_problems_search_attribute: true,
        ..Default::default()
    }
}
