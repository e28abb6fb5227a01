//! Temporal's file of dynamic configuration. Each node reads its own file, and the leader loads its
//! values into the replicated state.

use crate::config::{self, ConfigError};
use crate::notification::find_obstacle;
use crate::shard::{Class, Shard, View};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use steadfast_engine::limits::{is_used, rule_of_key, usable, used_keys};
use steadfast_engine::read::namespace;
use steadfast_engine::rules::Rule;
use steadfast_engine::{Mutation, Refusal};
use tokio::sync::watch;
use tokio::time::timeout;

/// How often a leader looks whether the cluster is ready for its file.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// The engine's limits, less its overhead. Here each node checks them, not only the leader.
const KEYS_MAX: usize = 1_000;
const BYTES_MAX: usize = 1_000_000;

/// Keys and their values as JSON.
type Values = BTreeMap<String, String>;

/// The file of `--dynamic-config-file`.
#[derive(Debug)]
pub struct ConfigFile {
    path: PathBuf,
    /// The last text that could be parsed, and its values.
    read: watch::Sender<(String, Values)>,
}

impl ConfigFile {
    /// Reads the file, and logs a warning for each value without effect.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        let file = Self {
            path: path.to_owned(),
            read: watch::Sender::default(),
        };
        file.reload().map(|_| file)
    }

    /// Reads the file again, and returns whether it has changed. After an error, the earlier values stay.
    pub fn reload(&self) -> Result<bool, ConfigError> {
        let (text, file) = (config::read_text(&self.path)?, self.path.display());
        if text == self.read.borrow().0 {
            return Ok(false);
        }
        let parsed = parse(&text);
        let (values, warnings) =
            parsed.map_err(|why| ConfigError::Contradiction(format!("{file}: {why}")))?;
        for warning in warnings {
            tracing::warn!("{file}: {warning}");
        }
        self.read.send_replace((text, values));
        Ok(true)
    }

    /// Loads the values into the state whenever this node leads and they are new there. Runs until
    /// it is dropped.
    pub async fn apply(&self, shard: &Shard) {
        let (mut read, mut leadership) = (self.read.subscribe(), shard.leadership());
        let mut has_warned = false;
        loop {
            let values = read.borrow_and_update().1.clone();
            let leads = leadership.borrow_and_update().is_leader;
            let changed = async {
                tokio::select! {
                    _ = read.changed() => {}
                    Ok(()) = leadership.changed() => {}
                }
            };
            if !leads || self.propose(shard, values, &mut has_warned).await {
                changed.await;
            } else {
                timeout(CHECK_INTERVAL, changed).await.ok();
            }
        }
    }

    /// Returns false if the leader must try again.
    async fn propose(&self, shard: &Shard, values: Values, has_warned: &mut bool) -> bool {
        let (view, file) = (shard.view(), self.path.display());
        let (Ok(meta), true) = (namespace::meta(&view), shard.is_leader()) else {
            return false;
        };
        if !meta.follows(Rule::ScopedConfig) {
            if !std::mem::replace(has_warned, true) {
                tracing::warn!(
                    "{file} has no effect before `steadfast cluster raise-engine-version`"
                );
            }
            return false;
        }
        if namespace::config_file(&view).is_ok_and(|loaded| loaded == values) {
            return true;
        }
        drop(view);
        let loaded = values.clone();
        let values = values.into_iter().collect();
        match shard
            .propose(Class::Drains, Mutation::LoadConfigFile { values })
            .await
        {
            Ok(Ok(_)) => {
                tracing::info!("the values of {file} are in force");
                // Such a rule is not refused, because that would lose its notifications.
                let obstacle =
                    |(key, json): (&String, &String)| find_obstacle(shard, key, json).ok()?;
                if let Some(why) = loaded.iter().find_map(obstacle) {
                    tracing::error!("{file}: {why}; until then, the notifications wait");
                }
                for (key, json) in &loaded {
                    if let Some(why) = crate::packs::find_obstacle(shard, key, json) {
                        tracing::error!("{file}: {why}");
                    }
                }
                for refusal in refused_rules(&shard.view(), loaded) {
                    tracing::error!("{file} has a rule that cannot work yet: {refusal}");
                }
            }
            Ok(Err(refusal)) => tracing::error!("the values of {file} are refused: {refusal}"),
            Err(_) => return false,
        }
        true
    }
}

/// Returns what `config set` would say about these rules. They depend on the state, which can follow.
fn refused_rules(view: &View, values: Values) -> Vec<Refusal> {
    let rules = values
        .into_iter()
        .filter(|(key, _)| rule_of_key(key).is_some());
    let refusal = |(key, json)| {
        let value = Some(json);
        Mutation::SetConfig { key, value }.admit(view).err()
    };
    rules.filter_map(refusal).collect()
}

/// Says that a key has no effect, and which key it resembles.
#[must_use]
pub fn warning_if_unused(key: &str) -> Option<String> {
    (!is_used(key)).then(|| {
        let hint = config::did_you_mean(key, used_keys());
        format!("{key} has no effect, because this program does not use it{hint}")
    })
}

/// Returns the values that the cluster can take, and warnings about the others.
fn parse(text: &str) -> Result<(Values, Vec<String>), String> {
    let document: Option<BTreeMap<String, Value>> =
        serde_saphyr::from_str(text).map_err(|error| {
            let why = error.to_string();
            let why = why
                .lines()
                .next()
                .unwrap_or_default()
                .trim_start_matches("error: ");
            // The parser advises one of its own options.
            let why = why.split(", set DuplicateKeyPolicy").next().unwrap_or(why);
            format!("not a file of dynamic configuration in YAML: {why}")
        })?;
    let (mut values, mut warnings) = (Values::new(), Vec::new());
    let mut seen = std::collections::BTreeSet::new();
    for (key, entries) in document.unwrap_or_default() {
        if !seen.insert(key.to_lowercase()) {
            return Err(format!(
                "{key} is there twice; the case of a key does not matter"
            ));
        }
        match &entries {
            Value::Null => continue,
            Value::Array(entries) if entries.is_empty() => continue,
            Value::Array(entries) if entries.iter().all(Value::is_object) => {}
            _ => {
                return Err(format!(
                    "{key} needs a list of entries, each with `- value: …`"
                ));
            }
        }
        warnings.extend(warning_if_unused(&key));
        let (json, dropped) = usable(&key, &entries.to_string());
        // One entry holds all rules. Without it, limits would end and notifications would be dropped.
        if let Some(problem) = dropped.first().filter(|_| rule_of_key(&key).is_some()) {
            return Err(problem.clone());
        }
        warnings.extend(dropped);
        values.extend(json.map(|json| (key, json)));
    }
    let bytes: usize = values
        .iter()
        .map(|(key, json)| key.len() + json.len())
        .sum();
    if values.len() > KEYS_MAX || bytes > BYTES_MAX {
        return Err(format!(
            "the limit is {KEYS_MAX} keys, with {BYTES_MAX} bytes as JSON"
        ));
    }
    Ok((values, warnings))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{Rng, SeedableRng};

    #[test]
    fn only_a_mistyped_key_gets_a_likely_name() {
        let warning = |key| warning_if_unused(key).unwrap_or_default();
        assert!(warning("limit.historycount.eror").ends_with("mean limit.historyCount.error?"));
        assert!(warning("limit.historyCount.warn").ends_with("does not use it"));
        assert_eq!(warning("LIMIT.historyCount.error"), "");
    }

    const FILE: &str = "---
# Limits.
limit.maxIDLength:
  - value: 255
    constraints: {}
limit.blobSize.error:
- &small
  value: 1000
  constraints:
    namespace: \"small\"
- value: big
history.defaultActivityRetryPolicy:
  - value:
      MaximumAttempts: 3
system.forceSearchAttributesCacheRefreshOnRead:
  - value: true
matching.nothing:
";

    #[test]
    fn a_file_gives_its_usable_values_and_a_warning_for_each_other() {
        let (values, warnings) = parse(FILE).unwrap();
        assert_eq!(values["limit.maxIDLength"], "255");
        assert!(values["limit.blobSize.error"].contains("small"));
        assert_eq!((values.len(), warnings.len()), (4, 2), "{warnings:?}");
        assert!(warnings[0].contains("limit.blobSize.error") && warnings[1].contains("no effect"));
        for empty in ["", "# nothing\n", "{}"] {
            assert_eq!(parse(empty), Ok(Default::default()));
        }
        assert!(
            parse("limit.maxIDLength: 5")
                .unwrap_err()
                .contains("- value")
        );
        assert!(parse("a:\n  - value: 1\n b").unwrap_err().contains("line"));
    }

    #[test]
    fn a_mistake_in_one_rule_keeps_the_whole_file_out() {
        let file = |field| format!("steadfast.workflowLimits: [value: {{a: {{{field}: 1}}}}]");
        assert_eq!(parse(&file("running")).unwrap().0.len(), 1);
        assert!(parse(&file("runing")).unwrap_err().contains("a.runing"));
    }

    #[test]
    fn one_key_or_byte_too_many_is_refused() {
        let keys = |count| {
            (0..count)
                .map(|n| format!("k{n}: [value: 1]\n"))
                .collect::<String>()
        };
        assert!(parse(&keys(KEYS_MAX)).is_ok());
        assert!(parse(&keys(KEYS_MAX + 1)).unwrap_err().contains("limit"));
        let bytes = |count| {
            format!(
                "k: [value: {}]",
                "x".repeat(count - r#"k[{"value":""}]"#.len())
            )
        };
        assert!(parse(&bytes(BYTES_MAX)).is_ok());
        assert!(parse(&bytes(BYTES_MAX + 1)).unwrap_err().contains("limit"));
    }

    #[test]
    fn aliases_that_multiply_a_small_file_are_refused() {
        let level = |n: usize| {
            format!(
                "k{}: &a{} [{}]\n",
                n + 1,
                n + 1,
                format!("*a{n},").repeat(9)
            )
        };
        let text = "k0: &a0 [1]\n".to_owned() + &(0..12).map(level).collect::<String>();
        assert!(parse(&text).unwrap_err().contains("in YAML"));
    }

    #[test]
    fn a_file_with_random_changes_gives_json_or_one_line() {
        let mut random = rand::rngs::StdRng::seed_from_u64(1);
        for _ in 0..1_000 {
            let mut text: Vec<char> = FILE.chars().collect();
            for _ in 0..random.random_range(1..4) {
                let at = random.random_range(0..text.len());
                text[at] = random.random_range('\t'..='é');
            }
            match parse(&String::from_iter(text)) {
                Ok((values, _)) => values.values().for_each(|json| {
                    serde_json::from_str::<Value>(json).unwrap();
                }),
                Err(why) => assert!(!why.is_empty() && !why.contains("\n |"), "{why}"),
            }
        }
    }
}
