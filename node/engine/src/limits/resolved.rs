//! The dynamic configuration in the form that mutations and calls read. It follows from the stored
//! record alone, so each node computes the same.

use super::Scope;
use super::entries::{self, Entries};
use super::features::Features;
use super::keys::{Kind, UsedKey};
use super::nexus::NexusLimits;
use super::value;
use crate::budget::MUTATION_STEPS;
use crate::callback::CallbackLimits;
use crate::deployment::DeploymentSettings;
use crate::namespace::RETENTION_MIN;
use crate::retry::RetryDefaults;
use crate::search_attribute::SearchAttributeLimits;
use crate::tables::Limits;
use crate::time::Span;
use serde_json::Value;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;

/// All limits and defaults that hold in one namespace.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct NamespaceLimits {
    /// The limits that all engine versions have.
    pub(crate) plain: Limits,
    pub(crate) callbacks: CallbackLimits,
    /// Whether operators can pause workflows.
    pub(crate) allows_pause: bool,
    pub(crate) activity_retry: RetryDefaults,
    pub(crate) workflow_retry: RetryDefaults,
    pub(crate) search_attributes: SearchAttributeLimits,
    pub(crate) retention_min: Span,
    pub(crate) nexus: NexusLimits,
    pub(crate) mutation_steps: u64,
    pub(crate) deployments: DeploymentSettings,
    pub(crate) features: Features,
}

impl Default for NamespaceLimits {
    fn default() -> Self {
        Self {
            plain: Limits::default(),
            callbacks: CallbackLimits::default(),
            allows_pause: false,
            activity_retry: RetryDefaults::default(),
            workflow_retry: RetryDefaults::default(),
            search_attributes: SearchAttributeLimits::default(),
            retention_min: RETENTION_MIN,
            nexus: NexusLimits::default(),
            mutation_steps: MUTATION_STEPS,
            deployments: DeploymentSettings::default(),
            features: Features::default(),
        }
    }
}

impl Deref for NamespaceLimits {
    type Target = Limits;
    fn deref(&self) -> &Limits {
        &self.plain
    }
}

/// The parsed values of a configuration. Leaves out invalid values, which older engine versions
/// accepted under keys that they did not know.
#[derive(Debug)]
pub(crate) struct Resolved {
    /// The limits of all namespaces before [`Rule::ScopedConfig`](crate::rules::Rule::ScopedConfig).
    pub(crate) older: Arc<NamespaceLimits>,
    /// The limits of namespaces without values of their own.
    pub(crate) unconstrained: Arc<NamespaceLimits>,
    pub(crate) namespaces: BTreeMap<String, Arc<NamespaceLimits>>,
    /// The unconstrained limits, but with the longest histories that any namespace allows.
    pub(crate) longest_histories: Limits,
    pub(crate) has_rate_limits: bool,
    backlog_ages: Entries<Option<Span>>,
    /// The keys that this program uses, by their names in the table.
    used: BTreeMap<&'static str, Entries<Value>>,
    /// The unconstrained value of each key, valid or not, by its name in lower case.
    given: BTreeMap<String, Value>,
}

impl Resolved {
    /// `stored` has the values of older engine versions, also those that would be refused today.
    pub(crate) fn new(raw: &BTreeMap<String, String>, stored: &Limits) -> Self {
        let older = Arc::new(NamespaceLimits {
            plain: stored.clone(),
            ..NamespaceLimits::default()
        });
        let mut resolved = Self {
            unconstrained: Arc::clone(&older),
            older,
            namespaces: BTreeMap::new(),
            longest_histories: stored.clone(),
            has_rate_limits: false,
            backlog_ages: Entries::default(),
            used: BTreeMap::new(),
            given: BTreeMap::new(),
        };
        for (name, json) in raw {
            if let Ok(json) = serde_json::from_str(json) {
                resolved.add(name, json);
            }
        }
        resolved.add_namespaces();
        resolved
    }

    fn add(&mut self, name: &str, json: Value) {
        let mut given = None;
        if let Some(key) = UsedKey::find(name) {
            let entries = entries::parse(key, &json, Value::clone).entries;
            if let Some(value) = entries.unconstrained() {
                set_checked(key, &mut self.unconstrained, value);
            }
            if key.kind == Kind::BacklogAge {
                self.backlog_ages = entries::parse(key, &json, |age| value::span(age).ok()).entries;
            }
            self.has_rate_limits |= key.kind == Kind::Rate && !entries.is_empty();
            given = json.is_array().then(|| entries.unconstrained().cloned());
            self.used.insert(key.name, entries);
        }
        if let Some(value) = given.unwrap_or(Some(json)) {
            self.given.entry(name.to_ascii_lowercase()).or_insert(value);
        }
    }

    /// Keeps only namespaces whose limits differ, so that values for the shell cost the engine nothing.
    fn add_namespaces(&mut self) {
        for (name, entries) in &self.used {
            let Some(key) = UsedKey::find(name) else {
                continue;
            };
            for (namespace, value) in entries.of_namespaces() {
                let limits = self.namespaces.entry(namespace.to_owned());
                let limits = limits.or_insert_with(|| Arc::clone(&self.unconstrained));
                set_checked(key, limits, value);
            }
        }
        let unconstrained = &self.unconstrained;
        self.namespaces.retain(|_, limits| limits != unconstrained);
        let mut longest = unconstrained.plain.clone();
        for limits in self.namespaces.values() {
            longest.history_bytes_max = longest.history_bytes_max.max(limits.history_bytes_max);
            longest.history_count_max = longest.history_count_max.max(limits.history_count_max);
        }
        self.longest_histories = longest;
    }

    pub(crate) fn limits_in(&self, namespace: &str) -> &Arc<NamespaceLimits> {
        let own = self.namespaces.get(namespace);
        own.unwrap_or(&self.unconstrained)
    }

    /// Returns whether `matching.backlogNegligibleAge` depends on the queue.
    pub(crate) fn has_backlog_ages(&self) -> bool {
        self.backlog_ages.has_constraints()
    }

    pub(crate) fn backlog_age(&self, scope: &Scope<'_>) -> Span {
        let own = self.backlog_ages.get(scope).copied().flatten();
        own.unwrap_or(self.unconstrained.backlog_negligible_age)
    }

    /// Returns the unconstrained value of any key.
    pub(crate) fn setting(&self, key: &str) -> Option<&Value> {
        self.given.get(&key.to_ascii_lowercase())
    }

    /// Returns the value that applies in a scope. That of a used key is valid.
    pub(crate) fn setting_in(&self, key: &str, scope: &Scope<'_>) -> Option<&Value> {
        match UsedKey::find(key) {
            Some(key) => self.used.get(key.name)?.get(scope),
            None => self.setting(key),
        }
    }
}

fn set_checked(key: &UsedKey, limits: &mut Arc<NamespaceLimits>, value: &Value) {
    let set = key.set(Arc::make_mut(limits), value);
    debug_assert!(set.is_ok(), "entries hold only checked values");
}
