//! Verbs for namespaces and configuration.

use super::{Args, Script};
use steadfast_engine::mutation::Mutation;
use steadfast_engine::proto::Proto;
use steadfast_engine::time::Span;
use steadfast_engine::{Reply, read};
use steadfast_proto::temporal::enums::v1::{IndexedValueType, NamespaceState, TaskQueueType};
use steadfast_proto::temporal::namespace::v1::{NamespaceConfig, UpdateNamespaceInfo};
use steadfast_proto::temporal::replication::v1::NamespaceReplicationConfig;
use steadfast_proto::temporal::taskqueue::v1::RateLimit;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::update_task_queue_config_request::RateLimitUpdate;

/// `register_namespace NAME retention= description= owner= cluster= data.KEY= [global]`
pub(super) fn register(script: &mut Script, args: &Args) {
    let request = Proto(wire::RegisterNamespaceRequest {
        namespace: args.name_or("shop"),
        description: args.get_or("description", "").trim_matches('"').to_owned(),
        owner_email: args.get_or("owner", ""),
        workflow_execution_retention_period: args.span("retention"),
        active_cluster_name: args.get_or("cluster", ""),
        is_global_namespace: args.has("global"),
        data: data(args),
        ..Default::default()
    });
    let id = format!("id-of-{}", request.namespace);
    script.apply(Mutation::RegisterNamespace { request, id });
}

fn data(args: &Args) -> std::collections::BTreeMap<String, String> {
    let pairs = args.unread_pairs().into_iter();
    pairs
        .map(|(key, value)| (key.trim_start_matches("data.").to_owned(), value))
        .collect()
}

/// `update_namespace NAME retention= description= owner= cluster= state= data.KEY=`
pub(super) fn update(script: &mut Script, args: &Args) {
    let retention = args.span("retention");
    let cluster = args.get("cluster");
    let mut info = UpdateNamespaceInfo {
        description: args.get_or("description", "").trim_matches('"').to_owned(),
        owner_email: args.get_or("owner", ""),
        state: args.number("state"),
        ..Default::default()
    };
    info.data = data(args);
    let request = wire::UpdateNamespaceRequest {
        namespace: args.name_or("shop"),
        update_info: Some(info),
        config: retention.map(|retention| NamespaceConfig {
            workflow_execution_retention_ttl: Some(retention),
            ..Default::default()
        }),
        replication_config: cluster.map(|active_cluster_name| NamespaceReplicationConfig {
            active_cluster_name,
            ..Default::default()
        }),
        ..Default::default()
    };
    script.apply(Mutation::UpdateNamespace(Proto(request)));
}

/// `add_search_attributes NAME Attribute=Type …`
pub(super) fn add_search_attributes(script: &mut Script, args: &Args) {
    let pairs = args.unread_pairs().into_iter().map(|(name, kind)| {
        let value_type = IndexedValueType::from_str_name(&format!("INDEXED_VALUE_TYPE_{kind}"));
        (name, i32::from(value_type.unwrap()))
    });
    let (namespace, attributes) = (args.name_or("default"), pairs.collect());
    script.apply(Mutation::AddSearchAttributes {
        namespace,
        attributes,
    });
}

/// `remove_search_attributes NAME Attribute`
pub(super) fn remove_search_attributes(script: &mut Script, args: &Args) {
    script.apply(Mutation::RemoveSearchAttributes {
        namespace: args.name_or("default"),
        names: args.word(1).into_iter().collect(),
    });
}

/// `delete_namespace NAME delay=`
pub(super) fn delete(script: &mut Script, args: &Args) {
    let found = read::namespace::by_name(&script.world.memory, &args.name_or("shop")).unwrap();
    let deletion = Mutation::DeleteNamespace {
        number: found.unwrap().number,
        delay: Span::from_proto(args.span("delay").as_ref()),
    };
    if let Some(Reply::NamespaceDeleted { name }) = script.apply(deletion) {
        script.say(format!("is now {name}"));
    }
}

/// `queue_config QUEUE rate= weight.KEY=`. `rate` limits activities, `weight` sets the weight of a
/// fairness key.
pub(super) fn queue_config(script: &mut Script, args: &Args) {
    let rate = args.get("rate").map(|rate| RateLimitUpdate {
        rate_limit: rate.parse().ok().map(|requests_per_second| RateLimit {
            requests_per_second,
        }),
        reason: "a test".to_owned(),
    });
    let concurrency = super::places::concurrency(args);
    let weights = data(args).into_iter();
    let request = wire::UpdateTaskQueueConfigRequest {
        namespace: "default".to_owned(),
        task_queue: args.name_or("q"),
        task_queue_type: TaskQueueType::Activity.into(),
        update_queue_rate_limit: rate,
        update_queue_concurrency_limit: concurrency,
        set_fairness_weight_overrides: weights
            .map(|(key, weight)| {
                let key = key.trim_start_matches("weight.").to_owned();
                (key, weight.parse().unwrap())
            })
            .collect(),
        ..Default::default()
    };
    if let Some(Reply::QueueConfig(config)) =
        script.apply(Mutation::UpdateTaskQueueConfig(request.into()))
    {
        let limit = config.queue_rate_limit.and_then(|limit| limit.rate_limit);
        let rate = limit.map(|limit| limit.requests_per_second);
        script.say(format!(
            "rate {rate:?}, weights {:?}",
            config.fairness_weight_overrides
        ));
    }
}

/// `describe_namespace NAME`
pub(super) fn describe(script: &mut Script, args: &Args) {
    let found = read::namespace::by_name(&script.world.memory, &args.name_or("shop")).unwrap();
    let Some(namespace) = found else {
        return script.say("no such namespace");
    };
    let state = NamespaceState::try_from(namespace.state).unwrap();
    script.say(format!(
        "{} number {} {state:?} retention {} s, {:?} {:?} {:?} {:?}",
        namespace.name,
        namespace.number.0,
        namespace.retention.0 / 1_000_000_000,
        namespace.description,
        namespace.owner_email,
        namespace.data,
        namespace.search_attributes,
    ));
}

/// `config KEY JSON`, or `config KEY` to remove it.
pub(super) fn config(script: &mut Script, args: &Args) {
    let key = args.name_or("");
    let value = args.get("json");
    script.apply(Mutation::SetConfig { key, value });
}

/// `purge NAME`: deletes executions whose retention has passed.
pub(super) fn purge(script: &mut Script, args: &Args) {
    let found = read::namespace::by_name(&script.world.memory, &args.name_or("default")).unwrap();
    let reply = script.apply(Mutation::PurgeNamespace(found.unwrap().number));
    if let Some(Reply::Deleting { more }) = reply {
        script.say(format!("more={more}"));
    }
    for run in std::mem::take(&mut script.to_delete) {
        script.apply(Mutation::DeleteSlice(run));
    }
}
