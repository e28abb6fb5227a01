//! Puts namespaces, search attributes and dynamic configuration into force. This works on new and on
//! existing data, and a wrong value ends the start.

use super::flags::Flags;
use crate::cli::Failure;
use std::collections::{BTreeMap, BTreeSet};
use steadfast_engine::Mutation;
use steadfast_engine::namespace::RETENTION_DEFAULT;
use steadfast_engine::read::namespace;
use steadfast_proto::temporal::operatorservice::v1::AddSearchAttributesRequest;
use steadfast_proto::temporal::operatorservice::v1::operator_service_server::OperatorService;
use steadfast_proto::temporal::workflowservice::v1::RegisterNamespaceRequest;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_server::WorkflowService;
use steadfast_server::api;
use steadfast_server::dynamic_config::warning_if_unused;
use steadfast_server::node::Node;
use steadfast_server::shard::Class;
use tonic::{Request, Status};

/// The SDKs always pass these keys. The node does what they ask for without them.
const PASSED_BY_SDKS: [&str; 3] = [
    "frontend.enableServerVersionCheck",
    "frontend.enableUpdateWorkflowExecution",
    "frontend.enableUpdateWorkflowExecutionAsyncAccepted",
];

pub(super) async fn run(node: &Node, flags: &Flags) -> Result<(), Failure> {
    // The data may be that of an older program.
    let raised = node.shard().raise_engine_version(0).await;
    raised.map_err(Failure::failed)?;
    // The data may be that of a start with other ports.
    let (raft, own) = (node.raft(), node.raft().peer());
    if raft.members().peers.get(&raft.id()) != Some(own) {
        let updated = raft.update_member(raft.id(), &own.raft_address).await;
        updated.map_err(Failure::failed)?;
    }
    let names = flags.namespace.iter().map(String::as_str);
    for name in names.chain(["default"]).collect::<BTreeSet<_>>() {
        create_namespace(node, name, flags).await?;
    }
    configure(node, &flags.dynamic_config_value).await
}

async fn create_namespace(node: &Node, name: &str, flags: &Flags) -> Result<(), Failure> {
    let services = api::services(node.shard().clone());
    let find = || namespace::by_name(&node.shard().view(), name).map_err(Failure::failed);
    if find()?.is_none() {
        let request = Request::new(RegisterNamespaceRequest {
            namespace: name.to_owned(),
            workflow_execution_retention_period: Some(RETENTION_DEFAULT.to_proto()),
            ..Default::default()
        });
        let registered = services.register_namespace(request).await;
        registered.map_err(|status| refused("--namespace", &status))?;
    }
    if !flags.search_attribute.is_empty() {
        let request = Request::new(AddSearchAttributesRequest {
            namespace: name.to_owned(),
            search_attributes: flags.search_attribute.iter().cloned().collect(),
        });
        let added = services.add_search_attributes(request).await;
        added.map_err(|status| refused("--search-attribute", &status))?;
    }
    let found = find()?;
    for (attribute, kind) in &flags.search_attribute {
        if found
            .as_ref()
            .and_then(|it| it.search_attributes.get(attribute))
            != Some(kind)
        {
            return Err(Failure::Usage(format!(
                "--search-attribute: {attribute} has another type already; use that type or \
                 another name"
            )));
        }
    }
    if flags.skips_time {
        let kept = node.keep_closed_workflows(name).await;
        kept.map_err(|status| refused("--namespace", &status))?;
    }
    Ok(())
}

/// Loads the values as those of a file, so that the next start removes the ones that it lacks.
async fn configure(node: &Node, given: &[(String, String)]) -> Result<(), Failure> {
    let mut values = BTreeMap::new();
    for (key, json) in given {
        if let Some(warning) = warning_if_unused(key)
            && !PASSED_BY_SDKS.contains(&key.as_str())
        {
            tracing::warn!("{warning}");
        }
        values.insert(key.to_lowercase(), (key.clone(), json.clone()));
    }
    let values = values.into_values().collect();
    let mutation = Mutation::LoadConfigFile { values };
    let loaded = node.shard().propose(Class::Drains, mutation).await;
    let loaded = loaded.map_err(Failure::failed)?.map(drop);
    loaded.map_err(|refusal| Failure::Usage(format!("--dynamic-config-value: {refusal}")))
}

fn refused(flag: &str, status: &Status) -> Failure {
    Failure::Usage(format!("{flag}: {}", status.message()))
}
