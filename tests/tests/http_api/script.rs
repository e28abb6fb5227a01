//! Reads `requests.txt`, and masks what differs between any two servers.

use crate::http_api::port::JSON;
use serde_json::Value;

/// Each server has its own values of these fields.
const MASKED_KEYS: [&str; 9] = [
    "conflictToken",
    "historySizeBytes",
    "longPollToken",
    "nextPageToken",
    "stateSizeBytes",
    "stateTransitionCount",
    "executionDuration",
    "taskId",
    "approximateBacklogAge",
];
/// Steadfast answers as Temporal 1.32. The server of the test is older, and lacks these fields.
const NEWER: [&str; 4] = [
    "/details/0/firstExecutionRunId",
    "/firstExecutionRunId",
    "/outcome/retryState",
    "/signalLink",
];
/// `#` stands for a hexadecimal digit. The fraction of a time belongs to it.
const UUID: &str = "########-####-####-####-############";
const TIME: &str = "####-##-##T##:##:##";
/// The script's own times are in this year.
const OWN_YEAR: &str = "2100";

#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) code: u16,
    pub(crate) request: String,
    pub(crate) headers: Vec<&'static str>,
    pub(crate) body: String,
    /// Temporal's lists show a change some time after it was made.
    pub(crate) is_eventual: bool,
    only: Vec<&'static str>,
    without: Vec<&'static str>,
}

pub(crate) fn steps() -> impl Iterator<Item = Step> {
    let lines = include_str!("requests.txt").lines();
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(Step::parse)
}

impl Step {
    fn parse(line: &'static str) -> Self {
        let mut parts = line.split(" | ");
        let (code, request) = parts.next().unwrap().split_once(' ').unwrap();
        let request = request.replace(" N", " /namespaces/default");
        let mut step = Self {
            code: code.parse().unwrap(),
            request: request.replace(" /", " /api/v1/"),
            headers: Vec::new(),
            body: String::new(),
            is_eventual: false,
            only: Vec::new(),
            without: Vec::new(),
        };
        for part in parts {
            match part.split_once(' ').unwrap_or((part, "")) {
                ("eventually", "") => step.is_eventual = true,
                ("only", pointers) => step.only.extend(pointers.split(' ')),
                ("without", keys) => step.without.extend(keys.split(' ')),
                (name, _) if name.ends_with(':') && !name.starts_with('{') => {
                    step.headers.push(part)
                }
                _ => step.body = part.replace("$START", START),
            }
        }
        if !step.headers.iter().any(|it| it.starts_with("Content-Type")) {
            step.headers.push(JSON);
        }
        step
    }

    /// Returns the part of an answer that must be equal on both servers.
    pub(crate) fn compared(&self, mut answer: Value) -> Value {
        for (parent, key) in NEWER.iter().filter_map(|it| it.rsplit_once('/')) {
            if let Some(Value::Object(members)) = answer.pointer_mut(parent) {
                members.remove(key);
            }
        }
        self.mask(&mut answer);
        if self.only.is_empty() {
            return answer;
        }
        let part = |pointer: &&str| answer.pointer(pointer).cloned();
        self.only.iter().map(part).collect()
    }

    fn mask(&self, value: &mut Value) {
        match value {
            Value::Object(members) => {
                members.retain(|key, _| !self.without.contains(&key.as_str()));
                for (key, mut value) in std::mem::take(members) {
                    match MASKED_KEYS.contains(&key.as_str()) {
                        true => value = "masked".into(),
                        false => self.mask(&mut value),
                    }
                    members.insert(masked(&key), value);
                }
            }
            Value::Array(elements) => elements.iter_mut().for_each(|it| self.mask(it)),
            Value::String(text) => *text = masked(text),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
}

const START: &str = r#""workflowType":{"name":"t"},"taskQueue":{"name":"q"}"#;

fn masked(mut rest: &str) -> String {
    let mut out = String::new();
    while let Some(first) = rest.chars().next() {
        let fits =
            |(mark, byte): (u8, u8)| mark == byte || mark == b'#' && byte.is_ascii_hexdigit();
        let begins =
            |shape: &&str| rest.len() >= shape.len() && shape.bytes().zip(rest.bytes()).all(fits);
        match [UUID, TIME].into_iter().find(begins) {
            Some(shape) if !(shape == TIME && rest.starts_with(OWN_YEAR)) => {
                out.push_str(shape);
                rest = rest[shape.len()..].trim_start_matches(|it| matches!(it, '.' | '0'..='9'));
            }
            Some(_) | None => {
                out.push(first);
                rest = &rest[first.len_utf8()..];
            }
        }
    }
    out
}
