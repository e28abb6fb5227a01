//! Sets or removes one key of the dynamic configuration.

use super::handler::{Handler, Source};
use super::settings_size;
use crate::budget::{self, BUDGET_KEY, MUTATION_STEPS};
use crate::limits::{check_value, limits_of};
use crate::reply::{Refusal, Reply, Stop};
use crate::tables::{Config, Record, Tables, WriteSet, keys, wrong_record};
use std::collections::BTreeMap;

/// Limits the keys that can be set, because each change reads all of them.
const KEYS_MAX: usize = 1_000;

/// With the value 0, these limits would refuse or terminate every workflow.
const NEVER_ZERO: [&str; 4] = [
    "limit.blobSize.error",
    "limit.historyCount.error",
    "limit.historySize.error",
    "limit.maxIDLength",
];

pub(super) struct SetConfig<'a> {
    pub(super) key: &'a str,
    pub(super) value: &'a Option<String>,
}

impl Handler for SetConfig<'_> {
    const SOURCE: Source = Source::Shell;

    fn check(&self, tables: &dyn Tables) -> Result<(), Stop> {
        if let Some(json) = self.value
            && self.key.eq_ignore_ascii_case(BUDGET_KEY)
            && budget::parse(json).is_none()
        {
            let text = format!(
                "{BUDGET_KEY}: expected a whole number from 1 to {MUTATION_STEPS}, got {json}"
            );
            return Err(Refusal::InvalidArgument(text).into());
        }
        if self.value.as_deref().map(str::trim) == Some("0")
            && NEVER_ZERO
                .iter()
                .any(|key| key.eq_ignore_ascii_case(self.key))
        {
            let text = format!(
                "{}: 0 would stop every workflow; for no limit, set a large number",
                self.key
            );
            return Err(Refusal::InvalidArgument(text).into());
        }
        settings_size::check(tables, self, "the dynamic configuration")
    }

    /// `None` removes the key.
    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self { key, value } = *self;
        let mut raw = match set.get(&keys::config_key())?.as_deref() {
            Some(Record::Config(config)) => config.raw.clone(),
            Some(other) => return Err(wrong_record(other).into()),
            None => BTreeMap::new(),
        };
        // Temporal ignores the case of keys.
        raw.retain(|known, _| !known.eq_ignore_ascii_case(key));
        if let Some(json) = value {
            check_value(key, json).map_err(Refusal::InvalidArgument)?;
            raw.insert(key.to_owned(), json.to_owned());
        }
        if raw.len() > KEYS_MAX {
            let text = format!("at most {KEYS_MAX} keys of dynamic configuration can be set");
            return Err(Refusal::InvalidArgument(text).into());
        }
        write_config(set, raw);
        Ok(Reply::Done)
    }
}

/// Writes a configuration with the limits that follow from it.
pub(super) fn write_config(set: &mut WriteSet<'_>, raw: BTreeMap<String, String>) {
    let limits = limits_of(&raw);
    set.put(keys::config_key(), Record::Config(Config { raw, limits }));
}
