//! Invariants of worker deployments: deployments, versions, queues and due items name each other.

use super::{Report, for_each};
use crate::deployment::{VersionId, drainage_item};
use crate::id::{NamespaceNumber, QueueKey};
use crate::reply::Fault;
use crate::tables::{DueKind, Key, Record, Tables, keys};
use std::collections::{BTreeMap, BTreeSet};
use steadfast_proto::temporal::enums::v1::NamespaceState;

pub(super) fn check(tables: &dyn Tables, report: &mut Report) -> Result<(), Fault> {
    let mut namespaces = Vec::new();
    for_each(tables, &keys::namespace_prefix(), |_, record| {
        if let Record::Namespace(namespace) = record
            && namespace.state != i32::from(NamespaceState::Deleted)
        {
            namespaces.push(namespace.number);
        }
    })?;
    let mut due: BTreeMap<NamespaceNumber, BTreeSet<Key>> = BTreeMap::new();
    // An import holds due items. The key of a held one ends with its own.
    let held = keys::held_key(0, &[]).len();
    for (prefix, skipped) in [(keys::due_prefix(), 0), (keys::held_prefix(), held)] {
        for_each(tables, &prefix, |key, record| {
            if let Record::Due(item) = record
                && matches!(item.kind, DueKind::Drainage(_))
            {
                due.entry(item.run.namespace)
                    .or_default()
                    .insert(key.slice(skipped..));
            }
        })?;
    }
    for namespace in namespaces {
        let due = due.remove(&namespace).unwrap_or_default();
        check_namespace(tables, namespace, &due, report)?;
    }
    Ok(())
}

fn check_namespace(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    due: &BTreeSet<Key>,
    report: &mut Report,
) -> Result<(), Fault> {
    let (mut listed, mut routed) = (BTreeSet::new(), BTreeSet::new());
    for_each(tables, &keys::deployments_prefix(namespace), |_, record| {
        if let Record::Deployment(deployment) = record {
            let name = &deployment.name;
            for build_id in &deployment.build_ids {
                let is_new = listed.insert(VersionId::new(name, build_id));
                report.require(is_new, || format!("{name} lists {build_id} twice"));
            }
            let (current, ramping) = deployment.routing.versions(name);
            report.require(!deployment.routing.has_ramp() || current != ramping, || {
                format!("{name} ramps to its current version")
            });
            routed.extend(current.into_iter().chain(ramping));
        }
    })?;
    let (mut stored, mut checks) = (BTreeSet::new(), BTreeSet::new());
    let mut members: BTreeMap<Key, BTreeSet<VersionId>> = BTreeMap::new();
    for_each(tables, &keys::versions_prefix(namespace), |_, record| {
        if let Record::DeploymentVersion(version) = record {
            let id = &version.id;
            stored.insert(id.clone());
            report.require(version.drainage.is_none() || !routed.contains(id), || {
                format!("{id} drains although it gets new workflows")
            });
            let (run, kind) = drainage_item(namespace, id);
            let next = version.drainage.and_then(|drainage| drainage.next_check_at);
            checks.extend(next.map(|at| keys::due_key(at, &run, &kind)));
            for (name, kind) in &version.queues {
                let key = keys::queue_versions_key(&QueueKey::new(namespace, *kind, name));
                members.entry(key).or_default().insert(id.clone());
            }
        }
    })?;
    let mut queues = BTreeMap::new();
    for_each(
        tables,
        &keys::queue_versions_prefix(namespace),
        |key, record| {
            if let Record::QueueVersions(versions) = record {
                queues.insert(key.clone(), versions.clone());
            }
        },
    )?;
    for (holds, what) in [
        (
            listed == stored,
            "deployments list other versions than exist",
        ),
        (
            routed.is_subset(&stored),
            "a routing names a missing version",
        ),
        (queues == members, "queues and versions disagree"),
        (*due == checks, "draining versions and due items disagree"),
    ] {
        report.require(holds, || format!("namespace {}: {what}", namespace.0));
    }
    Ok(())
}
