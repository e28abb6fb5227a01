//! The values of `steadfast.workflowLimits` and `steadfast.queueConcurrency`.

use crate::limits::Object;
use crate::tables::Run;
use std::collections::BTreeMap;

/// Limits the rules of a namespace. Each new run is compared with them.
const RULES_MAX: usize = 100;
/// Limits the task queues that one value names.
const QUEUES_MAX: usize = 1_000;
/// The runs that may wait for one key, unless the rule says otherwise.
const WAITING_DEFAULT: u64 = 100_000;
/// A longer key is cut, and gets its hash. The keys of the state have a limit.
const KEY_BYTES_MAX: usize = 256;
const PER: &str = "\"fairnessKey\", \"searchAttribute:NAME\" or \"idPrefix:SEPARATOR\"";

/// The rules of a namespace, sorted by name.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct WorkflowLimits(pub(super) Vec<WorkflowRule>);

/// Limits the running workflows that it selects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WorkflowRule {
    pub name: String,
    pub workflow_type: Option<String>,
    pub task_queue: Option<String>,
    per: Per,
    /// The places of each key.
    pub running: u64,
    /// Limits the runs that wait for one key.
    pub waiting: u64,
}

/// Where the key of a run comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Per {
    Rule,
    FairnessKey,
    SearchAttribute(String),
    /// The id up to the last occurrence of this text.
    IdPrefix(String),
}

impl WorkflowLimits {
    pub(crate) fn parse(value: Object<'_>) -> Result<Self, String> {
        let rules = value.rules(RULES_MAX)?.into_iter();
        let rules = rules.map(|(name, rule)| WorkflowRule::parse(name, rule));
        rules.collect::<Result<_, _>>().map(Self)
    }

    /// Returns the first rule that selects a run. So no run holds a place and waits for another.
    pub(crate) fn of_run(&self, run: &Run) -> Option<&WorkflowRule> {
        let allows = |wanted: &Option<String>, own| wanted.as_ref().is_none_or(|it| it == own);
        self.0.iter().find(|rule| {
            allows(&rule.workflow_type, &run.workflow_type)
                && allows(&rule.task_queue, &run.task_queue)
        })
    }

    pub(crate) fn named(&self, name: &str) -> Option<&WorkflowRule> {
        self.0.iter().find(|rule| rule.name == name)
    }
}

impl WorkflowRule {
    fn parse(name: &str, rule: Object<'_>) -> Result<Self, String> {
        let rule = rule.only(&["workflowType", "taskQueue", "per", "running", "waiting"])?;
        let per = rule.read("per", PER, |value| Per::parse(value.as_str()?))?;
        Ok(Self {
            name: name.to_owned(),
            workflow_type: rule.text("workflowType")?.map(str::to_owned),
            task_queue: rule.text("taskQueue")?.map(str::to_owned),
            per: per.unwrap_or(Per::Rule),
            running: rule.required("running", rule.count("running"))?,
            waiting: rule.count("waiting")?.unwrap_or(WAITING_DEFAULT),
        })
    }

    /// Returns the field `per` as it is written; empty if all runs share one key.
    #[must_use]
    pub fn per(&self) -> String {
        match &self.per {
            Per::Rule => String::new(),
            Per::FairnessKey => "fairnessKey".to_owned(),
            Per::SearchAttribute(name) => format!("searchAttribute:{name}"),
            Per::IdPrefix(separator) => format!("idPrefix:{separator}"),
        }
    }

    /// Returns the name of the search attribute that holds the key.
    pub(super) fn search_attribute(&self) -> Option<&str> {
        match &self.per {
            Per::SearchAttribute(name) => Some(name),
            Per::Rule | Per::FairnessKey | Per::IdPrefix(_) => None,
        }
    }

    /// Returns the key of a run. All runs without one share the empty key.
    pub(crate) fn key_of(&self, run: &Run) -> String {
        let key = match &self.per {
            Per::Rule => None,
            Per::FairnessKey => run.priority.as_ref().map(|it| it.fairness_key.clone()),
            Per::SearchAttribute(name) => {
                let payload = run.search_attributes.get(name);
                payload.and_then(|payload| keyword(&payload.data))
            }
            Per::IdPrefix(separator) => {
                let parts = run.run.id.rsplit_once(separator.as_str());
                parts.map(|(prefix, _)| prefix.to_owned())
            }
        };
        shortened(key.unwrap_or_default())
    }
}

/// Older SDKs send a Keyword as a list with one text.
fn keyword(json: &[u8]) -> Option<String> {
    let listed = || serde_json::from_slice::<[String; 1]>(json).map(|[text]| text);
    serde_json::from_slice(json).or_else(|_| listed()).ok()
}

fn shortened(mut key: String) -> String {
    if key.len() > KEY_BYTES_MAX {
        let hash = ring::digest::digest(&ring::digest::SHA256, key.as_bytes());
        let hash = hash.as_ref().first_chunk().expect("SHA-256 has 32 bytes");
        key.truncate(key.floor_char_boundary(KEY_BYTES_MAX));
        key += &format!("...{:032x}", u128::from_be_bytes(*hash));
    }
    key
}

impl Per {
    fn parse(text: &str) -> Option<Self> {
        match text.split_once(':') {
            None => (text == "fairnessKey").then_some(Self::FairnessKey),
            Some((_, "")) => None,
            Some(("searchAttribute", name)) => Some(Self::SearchAttribute(name.to_owned())),
            Some(("idPrefix", separator)) => Some(Self::IdPrefix(separator.to_owned())),
            Some(_) => None,
        }
    }
}

/// The limits of a namespace, by task queue.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct ActivityLimits(pub(super) BTreeMap<String, ActivityLimit>);

/// Limits the running activities of a task queue.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ActivityLimit {
    pub running: Option<u64>,
    pub per_fairness_key: Option<u64>,
}

impl ActivityLimits {
    pub(crate) fn parse(value: Object<'_>) -> Result<Self, String> {
        let mut limits = BTreeMap::new();
        for (queue, fields) in value.objects(QUEUES_MAX)? {
            let fields = fields.only(&["running", "perFairnessKey"])?;
            let limit = ActivityLimit {
                running: fields.count("running")?,
                per_fairness_key: fields.count("perFairnessKey")?,
            };
            if queue.is_empty() || queue.len() > crate::tables::KEY_BYTES_MAX {
                return Err(value.problem(queue, "no task queue can have this name"));
            }
            if !limit.is_set() {
                return Err(value.problem(queue, "set running, perFairnessKey or both"));
            }
            limits.insert(queue.to_owned(), limit);
        }
        Ok(Self(limits))
    }
}

impl ActivityLimit {
    #[must_use]
    pub fn is_set(self) -> bool {
        self != Self::default()
    }
}
