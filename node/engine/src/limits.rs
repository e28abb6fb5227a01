//! Converts dynamic configuration, with Temporal's keys and JSON values, to the engine's limits.
//!
//! Keys are compared without regard to case, as in Temporal. The engine keeps and ignores unknown keys,
//! because the shell may use them.
//!
//! From [`Rule::ScopedConfig`](crate::rules::Rule::ScopedConfig) on, a key can have a list of values with
//! constraints. `limits/keys.rs` has the table of all keys.

mod callback;
mod deployment;
mod entries;
mod features;
mod keys;
mod nexus;
mod object;
mod older;
mod resolved;
#[cfg(test)]
mod tests;
mod value;

pub(crate) use features::Features;
pub use nexus::NexusLimits;
pub(crate) use object::Object;
pub use older::{check_value, limits_of};
pub(crate) use resolved::{NamespaceLimits, Resolved};

use crate::id::TaskKind;
use keys::{Kind, UsedKey};
use serde_json::Value;

/// Maximum of `history.maximumBufferedEventsBatch`, in events. The mutation that ends the workflow task
/// flushes the whole buffer, and the size of a mutation is limited.
pub const BUFFERED_EVENTS_MAX: u32 = 5_000;
/// Maximum of `history.maximumBufferedEventsSizeInBytes`, for the same reason: 64 MiB.
pub const BUFFERED_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// The part of the cluster for which a value is looked up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Scope<'a> {
    pub namespace: &'a str,
    /// The name and the kind of a task queue.
    pub queue: Option<(&'a str, TaskKind)>,
}

/// Returns whether this program uses a key.
#[must_use]
pub fn is_used(key: &str) -> bool {
    UsedKey::find(key).is_some()
}

/// Returns the keys that this program uses.
pub fn used_keys() -> impl Iterator<Item = &'static str> {
    keys::KEYS.iter().map(|key| key.name)
}

/// Returns whether only the shell may refuse the values of a key. Older programs with the same
/// engine version do not know it, so their `apply` stores any value.
pub(crate) fn is_checked_by_shell(key: &str) -> bool {
    const KEYS: [&str; 5] = [
        "component.nexusoperations.useSystemCallbackURL",
        "history.longPollExpirationInterval",
        "matching.longPollExpirationInterval",
        "steadfast.sortRowsMax",
        "system.visibilityDisableOrderByClause",
    ];
    KEYS.iter().any(|known| known.eq_ignore_ascii_case(key))
}

/// Returns the rule without which a key has no effect. Before that rule, `apply` stores any value.
#[must_use]
pub fn rule_of_key(key: &str) -> Option<crate::rules::Rule> {
    let Kind::Feature(feature) = UsedKey::find(key)?.kind else {
        return None;
    };
    Some(feature.rule())
}

/// Reads the value of a key that holds a duration.
#[must_use]
pub fn span_of(value: &Value) -> Option<crate::time::Span> {
    value::span(value).ok()
}

/// Returns whether the value 0 of a key would refuse or terminate every workflow.
pub(crate) fn is_never_zero(key: &str) -> bool {
    UsedKey::find(key).is_some_and(|key| key.kind == Kind::NeverZero)
}

/// Returns the part of a key's JSON that can be set, and a warning for each entry that is left out. A
/// single entry without constraints becomes its plain value. The JSON of an unknown key stays as it is.
#[must_use]
pub fn usable(key: &str, json: &str) -> (Option<String>, Vec<String>) {
    let Some(used) = UsedKey::find(key) else {
        return match check_value(key, json) {
            Ok(()) => (Some(json.to_owned()), Vec::new()),
            Err(problem) => (None, vec![problem]),
        };
    };
    let given: Value = match serde_json::from_str(json) {
        Ok(given) => given,
        Err(error) => return (None, vec![format!("{key}: not JSON: {error}")]),
    };
    let parsed = entries::parse(used, &given, Value::to_string);
    let kept = if parsed.entries.has_constraints() {
        Some(Value::Array(parsed.kept.into_iter().cloned().collect()).to_string())
    } else {
        parsed.entries.unconstrained().cloned()
    };
    let problems = parsed.problems.iter();
    let warnings = problems.map(|problem| format!("{key}: {problem}"));
    (kept, warnings.collect())
}

/// Checks whether a plain value or a list of entries can be set under a key.
///
/// # Errors
/// The first warning of [`usable`].
pub(crate) fn check_entries(key: &str, json: &str) -> Result<(), String> {
    let (_, warnings) = usable(key, json);
    warnings.into_iter().next().map_or(Ok(()), Err)
}
