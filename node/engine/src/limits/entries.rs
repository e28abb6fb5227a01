//! Temporal's list form of a value, `[{"value": 1, "constraints": {"namespace": "a"}}, {"value": 2}]`,
//! and the order in which its entries apply.

use super::Scope;
use super::keys::{Kind, Reach, UsedKey};
use super::value::{lower_case_fields, shown};
use crate::id::TaskKind;
use serde_json::Value;
use std::collections::BTreeMap;

/// Where an entry applies. An empty name does not constrain, as in Temporal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Constraints<'a> {
    namespace: &'a str,
    queue: &'a str,
    kind: Option<TaskKind>,
}

/// The values of one key, by namespace, task queue and kind of task.
#[derive(Debug)]
pub(super) struct Entries<T>(BTreeMap<String, BTreeMap<String, BTreeMap<Option<TaskKind>, T>>>);

impl<T> Default for Entries<T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<T> Entries<T> {
    fn exact(&self, namespace: &str, queue: &str, kind: Option<TaskKind>) -> Option<&T> {
        self.0.get(namespace)?.get(queue)?.get(&kind)
    }

    /// Returns the value that applies, in Temporal's order of precedence.
    pub(super) fn get(&self, scope: &Scope<'_>) -> Option<&T> {
        let namespace = scope.namespace;
        let of_queue = scope.queue.filter(|(queue, _)| !queue.is_empty());
        let of_queue = of_queue.and_then(|(queue, kind)| {
            self.exact(namespace, queue, Some(kind))
                .or_else(|| self.exact(namespace, queue, None))
                .or_else(|| self.exact("", queue, None))
        });
        of_queue
            .or_else(|| self.exact(namespace, "", None))
            .or_else(|| self.unconstrained())
    }

    pub(super) fn unconstrained(&self) -> Option<&T> {
        self.exact("", "", None)
    }

    /// Returns the entries whose only constraint is a namespace.
    pub(super) fn of_namespaces(&self) -> impl Iterator<Item = (&str, &T)> {
        let named = self.0.keys().filter(|namespace| !namespace.is_empty());
        named.filter_map(|namespace| Some((namespace.as_str(), self.exact(namespace, "", None)?)))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has_constraints(&self) -> bool {
        let is_constrained = |(namespace, queues): (&String, &BTreeMap<String, _>)| {
            !namespace.is_empty() || queues.keys().any(|queue| !queue.is_empty())
        };
        self.0.iter().any(is_constrained)
    }

    /// Returns false if an earlier entry has the same constraints. That one stays.
    fn insert(&mut self, at: Constraints<'_>, value: T) -> bool {
        let queues = self.0.entry(at.namespace.to_owned()).or_default();
        let kinds = queues.entry(at.queue.to_owned()).or_default();
        let is_new = !kinds.contains_key(&at.kind);
        kinds.entry(at.kind).or_insert(value);
        is_new
    }
}

/// The JSON of a key, divided into what can be used and what cannot.
#[derive(Debug)]
pub(super) struct Parsed<'a, T> {
    pub(super) entries: Entries<T>,
    /// The usable entries of a list, as they were given.
    pub(super) kept: Vec<&'a Value>,
    /// A reason for each entry that cannot be used.
    pub(super) problems: Vec<String>,
}

/// Reads a plain value or a list of entries. `convert` gets each value that the key accepts.
pub(super) fn parse<'a, T>(
    key: &UsedKey,
    json: &'a Value,
    convert: impl Fn(&Value) -> T,
) -> Parsed<'a, T> {
    let (mut entries, mut kept, mut problems) = (Entries::default(), Vec::new(), Vec::new());
    // The plain value of some keys is a list itself.
    let is_plain = matches!(key.kind, Kind::Addresses | Kind::Texts | Kind::Nexus(_))
        && key.check(json).is_ok();
    let list = json.as_array().filter(|list| !list.is_empty() && !is_plain);
    if list.is_none() {
        match key.check(json) {
            Ok(()) => drop(entries.insert(Constraints::default(), convert(json))),
            Err(problem) => problems.push(problem),
        }
    }
    for (number, entry) in (1_usize..).zip(list.into_iter().flatten()) {
        match parse_entry(key, entry).map(|(at, value)| entries.insert(at, convert(value))) {
            Ok(true) => kept.push(entry),
            Ok(false) => {
                problems.push(format!(
                    "entry {number}: an earlier entry has the same constraints"
                ));
            }
            Err(problem) => problems.push(format!("entry {number}: {problem}")),
        }
    }
    Parsed {
        entries,
        kept,
        problems,
    }
}

fn parse_entry<'a>(
    key: &UsedKey,
    entry: &'a Value,
) -> Result<(Constraints<'a>, &'a Value), String> {
    let malformed = || format!("expected an object with a value, got {}", shown(entry));
    let fields = lower_case_fields(entry).ok_or_else(malformed)?;
    let value = *fields.get("value").ok_or_else(malformed)?;
    // A misspelled "constraints" must not give the value to the whole cluster.
    let is_known = |name: &&String| matches!(name.as_str(), "value" | "constraints");
    if let Some(name) = fields.keys().find(|name| !is_known(name)) {
        return Err(format!("the field {name:.64} is unknown"));
    }
    let constraints = match fields.get("constraints").filter(|given| !given.is_null()) {
        Some(given) => parse_constraints(given)?,
        None => Constraints::default(),
    };
    check_reach(key.reach, constraints)?;
    key.check(value)?;
    Ok((constraints, value))
}

fn parse_constraints(given: &Value) -> Result<Constraints<'_>, String> {
    let fields = lower_case_fields(given)
        .ok_or_else(|| format!("expected an object as constraints, got {}", shown(given)))?;
    let mut constraints = Constraints::default();
    for (name, value) in fields {
        let wrong = |expected: &str| format!("expected {expected}, got {}", shown(value));
        let text = |name| value.as_str().ok_or_else(|| wrong(name));
        match name.as_str() {
            "namespace" => constraints.namespace = text("a text as namespace")?,
            "taskqueuename" => constraints.queue = text("a text as taskQueueName")?,
            "tasktype" => {
                let kind =
                    task_kind(value).ok_or_else(|| wrong("Workflow or Activity as taskType"));
                constraints.kind = Some(kind?);
            }
            _ => {
                return Err(format!(
                    "the constraint {name:.64} never matches on this server"
                ));
            }
        }
    }
    Ok(constraints)
}

fn task_kind(value: &Value) -> Option<TaskKind> {
    let name = value.as_str().map(str::to_ascii_lowercase);
    match (name.as_deref(), value.as_u64()) {
        (Some("workflow" | "task_queue_type_workflow"), _) | (_, Some(1)) => {
            Some(TaskKind::Workflow)
        }
        (Some("activity" | "task_queue_type_activity"), _) | (_, Some(2)) => {
            Some(TaskKind::Activity)
        }
        (Some("nexus" | "task_queue_type_nexus"), _) | (_, Some(3)) => Some(TaskKind::Nexus),
        _ => None,
    }
}

/// Refuses constraints that Temporal never looks up for such a key.
fn check_reach(reach: Reach, at: Constraints<'_>) -> Result<(), &'static str> {
    match reach {
        Reach::Cluster if at != Constraints::default() => {
            Err("this key holds for the whole cluster and takes no constraints")
        }
        Reach::Namespace if !at.queue.is_empty() || at.kind.is_some() => {
            Err("this key takes only the constraint namespace")
        }
        Reach::TaskQueue
            if at.kind.is_some() && (at.namespace.is_empty() || at.queue.is_empty()) =>
        {
            Err("the constraint taskType needs namespace and taskQueueName")
        }
        Reach::Cluster | Reach::Namespace | Reach::TaskQueue => Ok(()),
    }
}
