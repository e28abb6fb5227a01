//! Namespaces, by name, by id and in pages; the dynamic configuration.

use crate::callback::CallbackLimits;
use crate::id::NamespaceNumber;
use crate::limits::{NexusLimits, Scope};
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::keys::{
    config_file_key, config_key, meta_key, namespace_key, namespace_name_key, namespace_prefix,
    prefix_end,
};
use crate::tables::{Config, Key, Limits, Meta, Namespace, Record, Tables, wrong_record};
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;

/// Limits the namespaces per scan in a search by id. Ids have no index, because such searches are
/// rare.
const SEARCH_SLICE: usize = 256;

/// A namespace's record, shared with the state.
#[derive(Debug, Clone)]
pub struct StoredNamespace(Arc<Record>);

impl StoredNamespace {
    pub(crate) fn new(record: Arc<Record>) -> Result<Self, Fault> {
        match &*record {
            Record::Namespace(_) => Ok(Self(record)),
            other => Err(Fault::Decode(format!("a namespace's key holds {other:?}"))),
        }
    }
}

impl Deref for StoredNamespace {
    type Target = Namespace;
    fn deref(&self) -> &Namespace {
        let Record::Namespace(namespace) = &*self.0 else {
            unreachable!("checked when it was made")
        };
        namespace
    }
}

pub fn by_number(
    tables: &dyn Tables,
    number: NamespaceNumber,
) -> Result<Option<StoredNamespace>, Fault> {
    tables
        .get(&namespace_key(number))?
        .map(StoredNamespace::new)
        .transpose()
}

pub fn by_name(tables: &dyn Tables, name: &str) -> Result<Option<StoredNamespace>, Fault> {
    if name.len() > usize::from(u16::MAX) {
        return Ok(None);
    }
    match tables.get(&namespace_name_key(name))?.as_deref() {
        Some(Record::NamespaceName(number)) => by_number(tables, NamespaceNumber(*number)),
        Some(other) => Err(Fault::Decode(format!(
            "a namespace name's key holds {other:?}"
        ))),
        None => Ok(None),
    }
}

/// The namespace with this id (a UUID).
pub fn by_id(tables: &dyn Tables, id: &str) -> Result<Option<StoredNamespace>, Fault> {
    let mut after = NamespaceNumber(0);
    loop {
        let slice = page(tables, after, SEARCH_SLICE)?;
        let Some(last) = slice.last() else {
            return Ok(None);
        };
        after = last.number;
        if let Some(found) = slice.into_iter().find(|namespace| namespace.id == id) {
            return Ok(Some(found));
        }
    }
}

/// Up to `limit` namespaces with numbers above `after`, by number.
pub fn page(
    tables: &dyn Tables,
    after: NamespaceNumber,
    limit: usize,
) -> Result<Vec<StoredNamespace>, Fault> {
    let prefix = namespace_prefix();
    let from: Key = after.0.checked_add(1).map_or_else(
        || prefix_end(&prefix),
        |next| namespace_key(NamespaceNumber(next)),
    );
    let found = tables.scan(&from, &prefix_end(&prefix), limit, false)?;
    found
        .into_iter()
        .map(|(_, record)| StoredNamespace::new(record))
        .collect()
}

/// Returns the counters and versions of the state; default values before the bootstrap.
pub fn meta(tables: &dyn Tables) -> Result<Meta, Fault> {
    match tables.get(&meta_key())?.as_deref() {
        Some(Record::Meta(meta)) => Ok(meta.clone()),
        Some(other) => Err(Fault::Decode(format!("the counters' key holds {other:?}"))),
        None => Ok(Meta::default()),
    }
}

pub(crate) fn with_config<T>(
    tables: &dyn Tables,
    read: impl FnOnce(&Config) -> Result<T, Fault>,
) -> Result<T, Fault> {
    match tables.get(&config_key())?.as_deref() {
        Some(Record::Config(config)) => read(config),
        Some(other) => Err(wrong_record(other)),
        None => read(&Config::default()),
    }
}

/// Returns the keys of the dynamic configuration that are set, with their JSON values.
pub fn settings(tables: &dyn Tables) -> Result<BTreeMap<String, String>, Fault> {
    with_config(tables, |config| Ok(config.raw.clone()))
}

/// Returns the keys and JSON values of the file of dynamic configuration, as it was last loaded.
pub fn config_file(tables: &dyn Tables) -> Result<BTreeMap<String, String>, Fault> {
    match tables.get(&config_file_key())?.as_deref() {
        Some(Record::ConfigFile(values)) => Ok(values.clone()),
        Some(other) => Err(wrong_record(other)),
        None => Ok(BTreeMap::new()),
    }
}

/// Returns the unconstrained value of a key of the dynamic configuration, if it is set. Keys are
/// compared without regard to case. An older engine version may have stored an invalid value.
pub fn setting(tables: &dyn Tables, key: &str) -> Result<Option<serde_json::Value>, Fault> {
    with_config(tables, |config| Ok(config.resolved().setting(key).cloned()))
}

/// Returns the value of a key that applies to a namespace or a task queue. For a key that this
/// program uses, it returns only valid values.
pub fn setting_in(
    tables: &dyn Tables,
    key: &str,
    scope: &Scope<'_>,
) -> Result<Option<serde_json::Value>, Fault> {
    with_config(tables, |config| {
        Ok(config.resolved().setting_in(key, scope).cloned())
    })
}

/// Returns whether a rate limit is set and the engine version gives it an effect.
pub fn has_rate_limits(tables: &dyn Tables) -> Result<bool, Fault> {
    let is_set = with_config(tables, |config| Ok(config.resolved().has_rate_limits))?;
    Ok(is_set && meta(tables)?.follows(Rule::ScopedConfig))
}

/// Returns the unconstrained limits.
pub fn limits(tables: &dyn Tables) -> Result<Limits, Fault> {
    with_config(tables, |config| Ok(config.limits.clone()))
}

/// Returns the limits of the namespace with this name, which need not exist.
pub fn limits_in(tables: &dyn Tables, namespace: &str) -> Result<Limits, Fault> {
    with_config(tables, |config| {
        match config.resolved().namespaces.get(namespace) {
            Some(own) if meta(tables)?.follows(Rule::ScopedConfig) => Ok(own.plain.clone()),
            Some(_) | None => Ok(config.limits.clone()),
        }
    })
}

/// Returns the limits and switches of callbacks in the namespace with this name.
pub fn callback_limits(tables: &dyn Tables, namespace: &str) -> Result<CallbackLimits, Fault> {
    with_config(tables, |config| {
        Ok(config.resolved().limits_in(namespace).callbacks)
    })
}

/// Returns the limits of Nexus in a namespace; for the empty name, those of the cluster.
pub fn nexus_limits(tables: &dyn Tables, namespace: &str) -> Result<NexusLimits, Fault> {
    with_config(tables, |config| {
        Ok(config.resolved().limits_in(namespace).nexus.clone())
    })
}

/// Returns whether operators can pause the workflows of the namespace with this name.
pub fn allows_pause(tables: &dyn Tables, namespace: &str) -> Result<bool, Fault> {
    with_config(tables, |config| {
        Ok(config.resolved().limits_in(namespace).allows_pause)
    })
}

/// Returns the limits of a namespace. Reads its name only if some namespace has its own limits.
pub fn limits_by_number(tables: &dyn Tables, number: NamespaceNumber) -> Result<Limits, Fault> {
    with_config(tables, |config| {
        if config.resolved().namespaces.is_empty() {
            return Ok(config.limits.clone());
        }
        let found = by_number(tables, number)?;
        limits_in(tables, found.as_ref().map_or("", |found| &found.name))
    })
}

/// Returns the duration that a key of the dynamic configuration has in a namespace.
pub fn span_setting(
    tables: &dyn Tables,
    key: &str,
    namespace: &str,
) -> Result<Option<crate::time::Span>, Fault> {
    let queue = None;
    let setting = |key: &str| setting_in(tables, key, &Scope { namespace, queue });
    // Temporal 1.32 has renamed the keys of callbacks.
    let renamed = match key.strip_prefix("component.callbacks.") {
        Some(rest) => setting(&format!("callback.{rest}"))?,
        None => None,
    };
    let value = renamed.or(setting(key)?);
    Ok(value.as_ref().and_then(crate::limits::span_of))
}
