//! The beginning and the end of an import.

use super::{
    NOTE_KEY, Target, check_id, conflict, decode, existing, find, hold, invalid, put, settings,
};
use crate::id::{NamespaceNumber, uuid_bytes, uuid_text};
use crate::mutation::delete_namespace;
use crate::namespace::{self, SYSTEM_NAMESPACE, deletion::has_executions};
use crate::packs::packs_below;
use crate::read::namespace::by_id;
use crate::reply::{Fault, Refusal, Stop};
use crate::tables::{Import, Namespace, Tables, WriteSet};
use crate::time::Span;
use steadfast_proto::internal::admin::v1::{
    ImportBegin, ImportOutcome, ImportRequest, ImportState,
};
use steadfast_proto::temporal::enums::v1::NamespaceState;
use steadfast_proto::temporal::namespace::v1::NamespaceConfig;
use steadfast_proto::temporal::workflowservice::v1::DescribeNamespaceResponse;

/// The run numbers that one import reserves.
pub(super) const NUMBERS: u64 = 1 << 32;
/// Imports stop here, so that half of all run numbers stay for new runs.
const NUMBERS_END: u64 = 1 << 47;

/// Creates a held namespace, or renews the settings of one.
pub(super) fn apply(
    set: &mut WriteSet<'_>,
    name: &str,
    begin: &ImportBegin,
) -> Result<ImportOutcome, Stop> {
    let described: DescribeNamespaceResponse = decode(set, &begin.described)?;
    let (info, config) = (
        described.namespace_info.unwrap_or_default(),
        described.config.unwrap_or_default(),
    );
    let retention = Span::from_proto(config.workflow_execution_retention_ttl.as_ref());
    check_id(set, "the name of the namespace", name)?;
    check_id(set, "the address of the source", &begin.source)?;
    if name.is_empty() || uuid_bytes(&info.id).is_none() || retention.is_zero() {
        return Err(invalid("a namespace needs a name, a UUID and a retention"));
    }
    if let Some(text) = obstacle(set, name, Some(&info.id))? {
        return Err(conflict(text));
    }
    let before = existing(set, name)?;
    if before.is_none() {
        namespace::insert(set, namespace::new_with_defaults(name, info.id.clone()))?;
    }
    let mut own = existing(set, name)?.expect("the namespace was just stored");
    let mut import = match find(set, own.number)?.filter(|_| own.is_held()) {
        Some(import) => import,
        None => Import {
            replaced: before,
            ..reserve(set)?
        },
    };
    begin.source.clone_into(&mut import.source);
    let is_deprecated = info.state() == NamespaceState::Deprecated;
    own.state = if is_deprecated {
        info.state
    } else {
        NamespaceState::Registered.into()
    };
    (own.id, own.description, own.owner_email) = (info.id, info.description, info.owner_email);
    own.data = info.data;
    own.data.remove(NOTE_KEY);
    own.data.remove(crate::hold::NOTE_KEY);
    own.retention = retention;
    own.config = namespace::encode_config(&NamespaceConfig {
        bad_binaries: config.bad_binaries,
        ..NamespaceConfig::default()
    });
    let attributes = begin.search_attributes.iter();
    settings::add_attributes(
        &mut own,
        attributes.map(|(name, kind)| (name.as_str(), *kind)),
    )?;
    own.added.set_import(ImportState::Held);
    put(set, own.number, import);
    namespace::write(set, own);
    Ok(ImportOutcome::Done)
}

/// Returns why a namespace cannot be imported under this name.
pub(super) fn obstacle(
    tables: &dyn Tables,
    name: &str,
    id: Option<&str>,
) -> Result<Option<String>, Fault> {
    if name == SYSTEM_NAMESPACE {
        return Ok(Some(format!("the namespace {name} belongs to the server")));
    }
    if let Some(other) = id.map(|id| by_id(tables, id)).transpose()?.flatten()
        && other.name != name
    {
        return Ok(Some(format!(
            "the namespace {} has the same id; if it is being deleted, try again later",
            other.name
        )));
    }
    let Some(own) = existing(tables, name)? else {
        return Ok(None);
    };
    Ok(if own.is_held() {
        id.is_some_and(|id| id != own.id).then(|| {
            format!("{name} is being imported from another source; check --from, or end that import with --abort")
        })
    } else if own.is_importing()
        || has_executions(tables, own.number)?
        || !packs_below(tables, own.number, u64::MAX, 1)?.is_empty()
    {
        let was_moved = find(tables, own.number)?.is_some_and(|import| !import.source.is_empty());
        let how = if was_moved { "was released, " } else { "" };
        Some(format!(
            "the namespace {name} {how}serves on this cluster and has executions, so no import can \
             replace it; check --namespace and --address"
        ))
    } else {
        None
    })
}

fn reserve(set: &mut WriteSet<'_>) -> Result<Import, Stop> {
    let first = set.meta.next_run;
    if first + NUMBERS > NUMBERS_END {
        let text = "this cluster has no run numbers left for another import";
        return Err(conflict(text.to_owned()));
    }
    set.meta.next_run += NUMBERS;
    Ok(Import {
        source: String::new(),
        first,
        older: first + NUMBERS / 2 - 1,
        newer: first + NUMBERS / 2,
        replaced: None,
        endpoints: Vec::new(),
    })
}

/// Returns the held namespace of a step.
pub(super) fn held<'a>(set: &WriteSet<'_>, request: &'a ImportRequest) -> Result<Target<'a>, Stop> {
    if request.from_file {
        return Err(invalid(
            "only workflows and standalone activities come from files",
        ));
    }
    let (namespace, import) = held_by_name(set, &request.namespace)?;
    Ok(Target {
        request,
        namespace,
        import,
    })
}

fn held_by_name(set: &WriteSet<'_>, name: &str) -> Result<(Namespace, Import), Stop> {
    let found = existing(set, name)?.ok_or_else(|| Refusal::NamespaceNotFound(name.to_owned()))?;
    match find(set, found.number)?.filter(|_| found.is_held()) {
        Some(import) => Ok((found, import)),
        None => Err(conflict(format!(
            "the namespace {name} is not being imported"
        ))),
    }
}

/// Returns the namespace that takes an execution from a file.
pub(super) fn for_file<'a>(
    set: &mut WriteSet<'_>,
    request: &'a ImportRequest,
) -> Result<Target<'a>, Stop> {
    let mut namespace = crate::execution::namespace_of(set, &request.namespace)?;
    let import = match find(set, namespace.number)? {
        Some(import) => import,
        None => {
            let import = reserve(set)?;
            put(set, namespace.number, import.clone());
            namespace.added.set_import(ImportState::Released);
            namespace::write(set, namespace.clone());
            import
        }
    };
    Ok(Target {
        request,
        namespace,
        import,
    })
}

pub(super) fn release(set: &mut WriteSet<'_>, name: &str) -> Result<ImportOutcome, Stop> {
    if existing(set, name)?.is_some_and(|found| found.has_imports() && !found.is_held()) {
        return Ok(ImportOutcome::Done);
    }
    let (mut own, mut import) = held_by_name(set, name)?;
    (import.replaced, import.endpoints) = (None, Vec::new());
    own.added.set_import(ImportState::Releasing);
    hold::continue_release(set, own.number);
    put(set, own.number, import);
    namespace::write(set, own);
    Ok(ImportOutcome::Done)
}

/// Deletes the copy. It stays held meanwhile, so the deletion ends no run and makes no call.
pub(super) fn abort(set: &mut WriteSet<'_>, name: &str) -> Result<ImportOutcome, Stop> {
    let (mut own, mut import) = held_by_name(set, name)?;
    for id in import.endpoints.clone() {
        settings::remove_endpoint(set, &mut import, &id)?;
    }
    // The next import needs the id at once.
    own.id = uuid_text(&set.draw());
    let number: NamespaceNumber = own.number;
    delete_namespace::delete(set, own, Span::ZERO)?;
    // Other namespaces may wait for the answers to their messages.
    hold::continue_release(set, number);
    if let Some(replaced) = import.replaced.take() {
        namespace::insert(set, replaced)?;
    }
    put(set, number, import);
    Ok(ImportOutcome::Done)
}
