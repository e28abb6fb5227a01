//! Removes from histories what cannot be equal between runs or between SDKs. Everything that is not
//! named here is compared.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use steadfast_sdk::History;

/// Attributes that are left out, with the reason. A name with dots is the end of a path.
const IGNORED_ATTRIBUTES: &[(&str, &str)] = &[
    ("eventTime", "when it happened"),
    (
        "taskId",
        "the server's own number of the event, over all runs",
    ),
    (
        "workflowTaskStartedEventAttributes.requestId",
        "the server makes one up for each task",
    ),
    (
        "activityTaskStartedEventAttributes.requestId",
        "the server makes one up for each task",
    ),
    ("historySizeBytes", "follows from all that is left out"),
    (
        "sdkMetadata",
        "the SDK's name, its version, and flags of its own code",
    ),
    (
        "meteringMetadata",
        "how often local activities were tried again, for bills; ours sends none",
    ),
    (
        "buildId",
        "the worker's own, by default a digest of its code; ours sends none by itself",
    ),
    ("namespaceId", "random"),
    ("parentWorkflowNamespaceId", "random"),
    ("stackTrace", "in the words of the language"),
    (
        "source",
        "the language of the failure's SDK, none of Python's",
    ),
    (
        "firstWorkflowTaskBackoff",
        "what is left of the second after which a run may follow",
    ),
    (
        "data.activation_index",
        "in markers of local activities, of Python's newer core only, which can do without",
    ),
];
/// Random or time-dependent values, with the reason. Only their presence is compared.
const PRESENCE_ATTRIBUTES: &[(&str, &str)] = &[
    (
        "prevAutoResetPoints.points.createTime",
        "when the run before ended its first task",
    ),
    (
        "prevAutoResetPoints.points.expireTime",
        "the retention after that",
    ),
    ("requestId", "the client makes one up for each request"),
    (
        "complete_time",
        "when a local activity ended, in its marker",
    ),
    (
        "original_schedule_time",
        "when a local activity was first asked for, in its marker",
    ),
];

/// Normalises the histories of one program. Run ids are numbered in the order of appearance.
#[derive(Debug)]
pub(crate) struct Normaliser<'a> {
    namespace: &'a str,
    runs: BTreeMap<String, String>,
    /// Names of attributes that were left out, or of which only the presence is compared.
    used: &'a mut BTreeSet<&'static str>,
}

/// Returns the names of all attributes that are not compared as they are.
pub(crate) fn names() -> BTreeSet<&'static str> {
    IGNORED_ATTRIBUTES
        .iter()
        .chain(PRESENCE_ATTRIBUTES)
        .map(|(name, _)| *name)
        .collect()
}

impl<'a> Normaliser<'a> {
    pub(crate) fn new(namespace: &'a str, used: &'a mut BTreeSet<&'static str>) -> Self {
        Self {
            namespace,
            runs: BTreeMap::new(),
            used,
        }
    }

    fn is_listed(&mut self, names: &'static [(&'static str, &'static str)], path: &str) -> bool {
        let found = names
            .iter()
            .find(|(name, _)| path.ends_with(&format!(".{name}")));
        self.used.extend(found.map(|(name, _)| *name));
        found.is_some()
    }

    /// Returns a history's events in a form that can be compared.
    pub(crate) fn events(&mut self, history: &History) -> Vec<Value> {
        let json: Value = serde_json::from_str(&history.to_json().unwrap()).unwrap();
        let events = json["events"].as_array().unwrap();
        let tidied = events.iter().map(|event| self.value("", event));
        tidied.map(Option::unwrap_or_default).collect()
    }

    /// Returns a value without the parts that are left out; `None` if nothing remains.
    fn value(&mut self, path: &str, value: &Value) -> Option<Value> {
        if self.is_listed(IGNORED_ATTRIBUTES, path) {
            return None;
        }
        if self.is_listed(PRESENCE_ATTRIBUTES, path) {
            return Some(json!("<set>"));
        }
        Some(match value {
            Value::Object(fields) if fields.contains_key("metadata") => self.payload(path, fields),
            Value::Object(fields) => self.object(path, fields)?,
            Value::Array(items) => items
                .iter()
                .filter_map(|item| self.value(path, item))
                .collect(),
            Value::String(text) => Value::String(self.text(path, text)),
            Value::Null | Value::Bool(_) | Value::Number(_) => value.clone(),
        })
    }

    /// Returns `None` for an empty message, which means the same as a missing one.
    fn object(&mut self, path: &str, fields: &Map<String, Value>) -> Option<Value> {
        let sticky = fields.get("kind") == Some(&json!("TASK_QUEUE_KIND_STICKY"));
        let mut tidied = Map::new();
        for (name, value) in fields {
            // Each worker chooses a random name for its own queue.
            if sticky && name == "name" {
                tidied.insert(name.clone(), json!("<sticky>"));
            } else if let Some(value) = self.value(&format!("{path}.{name}"), value) {
                tidied.insert(name.clone(), value);
            }
        }
        (!tidied.is_empty()).then_some(Value::Object(tidied))
    }

    fn text(&mut self, path: &str, text: &str) -> String {
        let name = path.rsplit('.').next().unwrap_or_default();
        if name == "runId" || name.ends_with("RunId") {
            let number = self.runs.len() + 1;
            let run = self.runs.entry(text.to_string());
            return run.or_insert_with(|| format!("<run {number}>")).clone();
        }
        if name.to_lowercase().ends_with("namespace") && text == self.namespace {
            return "<namespace>".to_string();
        }
        // Run ids also occur in texts for people.
        let runs = self.runs.iter();
        runs.fold(text.to_string(), |text, (run, number)| {
            text.replace(run, number)
        })
    }

    /// Returns metadata and data, as JSON where possible. The official SDKs write a removed search
    /// attribute differently, as `binary/null` or as a JSON null, but both mean the same.
    fn payload(&mut self, path: &str, fields: &Map<String, Value>) -> Value {
        let decoded = |value: &Value| {
            let bytes = STANDARD.decode(value.as_str().unwrap()).unwrap();
            String::from_utf8_lossy(&bytes).into_owned()
        };
        let mut tidied = Map::new();
        for (name, value) in fields["metadata"].as_object().unwrap() {
            tidied.insert(name.clone(), json!(decoded(value)));
        }
        let data = fields.get("data").map(decoded);
        let data = data.map(|data| serde_json::from_str(&data).unwrap_or(Value::String(data)));
        if let Some(Value::Null) | None = data {
            tidied.insert("encoding".to_string(), json!("null"));
        } else if let Some(data) = data {
            let data = self.value(&format!("{path}.data"), &data);
            tidied.insert("data".to_string(), data.unwrap_or(json!({})));
        }
        Value::Object(tidied)
    }
}

/// Describes the differences between two lists of events, one line for each attribute.
pub(crate) fn differences(expected: &[Value], actual: &[Value]) -> Vec<String> {
    let mut found = Vec::new();
    for index in 0..expected.len().max(actual.len()) {
        let (expected, actual) = (flat(expected.get(index)), flat(actual.get(index)));
        let of_type = [&actual, &expected].map(|event| event.get(".eventType").cloned());
        let of_type = of_type.into_iter().flatten().next().unwrap_or_default();
        let names: BTreeSet<_> = expected.keys().chain(actual.keys()).collect();
        for name in names {
            let none = "nothing".to_string();
            let wanted = expected.get(name).unwrap_or(&none);
            let got = actual.get(name).unwrap_or(&none);
            if wanted != got {
                let event = index + 1;
                found.push(format!(
                    "{event} {of_type} {name}: expected {wanted}, got {got}"
                ));
            }
        }
    }
    found
}

/// Returns the leaves of an event by their paths.
fn flat(event: Option<&Value>) -> BTreeMap<String, String> {
    let mut leaves = BTreeMap::new();
    let mut open: Vec<(String, &Value)> = event
        .map(|event| (String::new(), event))
        .into_iter()
        .collect();
    while let Some((path, value)) = open.pop() {
        match value {
            Value::Object(fields) if !fields.is_empty() => {
                open.extend(
                    fields
                        .iter()
                        .map(|(name, value)| (format!("{path}.{name}"), value)),
                );
            }
            Value::Array(items) if !items.is_empty() => {
                let items = items.iter().enumerate();
                open.extend(items.map(|(index, value)| (format!("{path}.{index}"), value)));
            }
            Value::Object(_)
            | Value::Array(_)
            | Value::Null
            | Value::Bool(_)
            | Value::Number(_)
            | Value::String(_) => {
                leaves.insert(path, value.to_string());
            }
        }
    }
    leaves
}
