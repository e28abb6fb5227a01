//! The JSON form of a Nexus failure, as it stands in the body of an HTTP message.

use super::FAILURES_MAX;
use serde_json::Value;
use steadfast_gateway::Json;
use steadfast_proto::temporal::nexus::v1::Failure;

/// Limits the metadata of one failure, in entries.
const METADATA_MAX: usize = 1_000;

/// Writes a failure with its causes.
#[must_use]
pub fn to_json(failure: &Failure) -> String {
    let mut members = vec![member("message", &failure.message)];
    if !failure.stack_trace.is_empty() {
        members.push(member("stackTrace", &failure.stack_trace));
    }
    members.extend(particular_members(failure));
    let cause = failure.cause.as_deref().map(to_json);
    members.extend(cause.map(|cause| format!("\"cause\":{cause}")));
    object(&members)
}

/// Writes only the metadata and the details.
pub(super) fn particulars(failure: &Failure) -> String {
    object(&particular_members(failure))
}

fn particular_members(failure: &Failure) -> Vec<String> {
    let mut members = Vec::new();
    if !failure.metadata.is_empty() {
        let entries = failure.metadata.iter().map(|(key, it)| member(key, it));
        let entries = object(&entries.collect::<Vec<_>>());
        members.push(format!("\"metadata\":{entries}"));
    }
    if !failure.details.is_empty() {
        members.push(match Json::parse(&failure.details) {
            Ok(details) => format!("\"details\":{}", details.text()),
            Err(_) => member("details", &String::from_utf8_lossy(&failure.details)),
        });
    }
    members
}

fn member(key: &str, text: &str) -> String {
    format!("{}:{}", Value::from(key), Value::from(text))
}

fn object(members: &[String]) -> String {
    format!("{{{}}}", members.join(","))
}

/// Reads a failure. Leaves out unknown members, and the causes beyond the limit of a chain.
#[must_use]
pub fn from_json(text: &[u8]) -> Option<Failure> {
    read(Json::parse(text).ok()?, FAILURES_MAX)
}

fn read(json: Json<'_>, failures_left: usize) -> Option<Failure> {
    let mut failure = Failure::default();
    for (key, value) in json.members()?.filter(|(_, value)| !value.is_null()) {
        match key.string()?.as_str() {
            "message" => failure.message = value.string()?,
            "stackTrace" => failure.stack_trace = value.string()?,
            "details" => failure.details = value.text().to_owned().into(),
            "cause" if failures_left > 1 => {
                failure.cause = Some(Box::new(read(value, failures_left - 1)?));
            }
            "metadata" => {
                for (key, value) in value.members()? {
                    failure.metadata.insert(key.string()?, value.string()?);
                    if failure.metadata.len() > METADATA_MAX {
                        return None;
                    }
                }
            }
            _ => {}
        }
    }
    Some(failure)
}
