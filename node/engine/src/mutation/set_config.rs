//! Sets or removes one key of the dynamic configuration.

use super::handler::{Handler, Source};
use super::settings_size;
use crate::budget::{self, BUDGET_KEY, MUTATION_STEPS};
use crate::limits::{
    Resolved, check_entries, check_value, is_checked_by_shell, is_never_zero, limits_of,
    rule_of_key,
};
use crate::places;
use crate::read::namespace;
use crate::reply::{Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Config, Record, Tables, WriteSet, keys};
use std::collections::BTreeMap;

/// Limits the keys that can be set, because each change reads all of them.
const KEYS_MAX: usize = 1_000;

pub(super) struct SetConfig<'a> {
    pub(super) key: &'a str,
    pub(super) value: &'a Option<String>,
}

impl Handler for SetConfig<'_> {
    const SOURCE: Source = Source::Shell;

    fn check(&self, tables: &dyn Tables) -> Result<(), Stop> {
        // Under the rule, `apply` makes these checks for each entry of a list.
        let meta = namespace::meta(tables)?;
        if !meta.follows(Rule::ScopedConfig) {
            self.check_plain_value()?;
        }

        if let Some(json) = self.value
            && rule_of_key(self.key) == Some(Rule::WorkflowLimits)
            && meta.follows(Rule::WorkflowLimits)
        {
            places::read::check_attributes(tables, self.key, json)?;
        }

        settings_size::check(tables, self, "the dynamic configuration")
    }

    /// `None` removes the key.
    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        change_config(set, [(self.key, self.value.as_deref())])?;
        Ok(Reply::Done)
    }
}

impl SetConfig<'_> {
    /// Refuses what `apply` must store, because older programs with the same engine version do not
    /// know the key. `apply` calls `check` too, so only the leader calls this.
    pub(super) fn admit(&self, tables: &dyn Tables) -> Result<(), Stop> {
        let Some(json) = self.value else {
            return Ok(());
        };
        if let Some(rule) = rule_of_key(self.key) {
            namespace::meta(tables)?.require(rule, self.key)?;
        }
        if is_checked_by_shell(self.key) {
            check_entries(self.key, json).map_err(Refusal::InvalidArgument)?;
        }
        Ok(())
    }

    fn check_plain_value(&self) -> Result<(), Refusal> {
        if let Some(json) = self.value
            && self.key.eq_ignore_ascii_case(BUDGET_KEY)
            && budget::parse(json).is_none()
        {
            let text = format!(
                "{BUDGET_KEY}: expected a whole number from 1 to {MUTATION_STEPS}, got {json}"
            );
            return Err(Refusal::InvalidArgument(text));
        }
        if self.value.as_deref().map(str::trim) == Some("0") && is_never_zero(self.key) {
            let text = format!(
                "{}: 0 would stop every workflow; for no limit, set a large number",
                self.key
            );
            return Err(Refusal::InvalidArgument(text));
        }
        Ok(())
    }
}

/// Sets the keys that come with a JSON value, and removes the others.
pub(super) fn change_config<'a>(
    set: &mut WriteSet<'_>,
    changes: impl IntoIterator<Item = (&'a str, Option<&'a str>)>,
) -> Result<(), Stop> {
    let is_scoped = set.follows(Rule::ScopedConfig);
    let meta = set.meta.clone();
    let is_known = |key| rule_of_key(key).is_none_or(|rule| meta.follows(rule));
    let check = |key, json| match is_scoped && is_known(key) && !is_checked_by_shell(key) {
        true => check_entries(key, json),
        false => check_value(key, json),
    };
    let mut raw = namespace::settings(set)?;
    let mut changed = Vec::new();
    for (key, json) in changes {
        changed.push(key);
        // Temporal ignores the case of keys.
        raw.retain(|known, _| !known.eq_ignore_ascii_case(key));
        if let Some(json) = json {
            check(key, json).map_err(Refusal::InvalidArgument)?;
            raw.insert(key.to_owned(), json.to_owned());
        }
        places::follow_config(set, key)?;
    }
    check_key_count(raw.len())?;
    write_config(set, raw);
    crate::retention::check_minimum(set, &changed)?;
    Ok(())
}

pub(super) fn check_key_count(count: usize) -> Result<(), Refusal> {
    if count > KEYS_MAX {
        let text = format!("at most {KEYS_MAX} keys of dynamic configuration can be set");
        return Err(Refusal::InvalidArgument(text));
    }
    Ok(())
}

/// Writes a configuration with the limits that follow from it.
pub(super) fn write_config(set: &mut WriteSet<'_>, raw: BTreeMap<String, String>) {
    let mut limits = limits_of(&raw);
    if set.follows(Rule::ScopedConfig) {
        limits = Resolved::new(&raw, &limits).unconstrained.plain.clone();
    }
    set.put(keys::config_key(), Record::Config(Config::new(raw, limits)));
}
