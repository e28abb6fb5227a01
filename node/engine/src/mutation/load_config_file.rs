//! Applies what has changed in the file of the dynamic configuration since its last load. So a value
//! that an operator has set holds until the file changes that key.

use super::handler::{Handler, Source};
use super::set_config::{change_config, check_key_count};
use super::settings_size;
use crate::read::namespace::config_file;
use crate::reply::{Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Record, Tables, WriteSet, keys};
use std::collections::BTreeMap;

pub(super) struct LoadConfigFile<'a> {
    pub(super) values: &'a [(String, String)],
}

impl Handler for LoadConfigFile<'_> {
    const SOURCE: Source = Source::Shell;

    fn check(&self, tables: &dyn Tables) -> Result<(), Stop> {
        settings_size::check(tables, self, "the dynamic configuration")
    }

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        set.require(Rule::ScopedConfig, "a file of dynamic configuration")?;
        check_key_count(self.values.len())?;
        let file: BTreeMap<String, String> = self.values.iter().cloned().collect();
        let last_file = config_file(set)?;
        if file == last_file {
            return Ok(Reply::Done);
        }
        let (new, last) = (by_lower_case(&file), by_lower_case(&last_file));
        let removed = last
            .iter()
            .filter(|(lower, _)| !new.contains_key(*lower))
            .map(|(_, (key, _))| (*key, None));
        let changed = new
            .iter()
            .filter(|(lower, (_, json))| last.get(*lower).is_none_or(|(_, last)| last != json))
            .map(|(_, (key, json))| (*key, Some(*json)));
        change_config(set, removed.chain(changed))?;
        set.put(keys::config_file_key(), Record::ConfigFile(file));
        Ok(Reply::Done)
    }
}

/// Of keys that differ only in case, the one that sorts last counts.
fn by_lower_case(file: &BTreeMap<String, String>) -> BTreeMap<String, (&str, &str)> {
    file.iter()
        .map(|(key, json)| (key.to_ascii_lowercase(), (key.as_str(), json.as_str())))
        .collect()
}
