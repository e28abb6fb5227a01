//! Converts the links between a caller's history and a handler's workflow. Nexus carries them as URLs.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::Link;
use steadfast_proto::temporal::common::v1::link::workflow_event::{
    EventReference, Reference, RequestIdReference,
};
use steadfast_proto::temporal::common::v1::link::{NexusOperation, Variant, WorkflowEvent};
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::nexus::v1 as nexus;

const WORKFLOW_EVENT: &str = "temporal.api.common.v1.Link.WorkflowEvent";
const NEXUS_OPERATION: &str = "temporal.api.common.v1.Link.NexusOperation";
const PREFIX: &str = "temporal:///namespaces/";
const EVENT_TYPE_PREFIX: &str = "EVENT_TYPE_";
/// The bytes that a segment of a path escapes.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// Returns the link to an event as a URL.
pub(super) fn to_nexus(event: &WorkflowEvent) -> nexus::Link {
    let mut query = form_urlencoded::Serializer::new(String::new());
    match &event.reference {
        Some(Reference::EventRef(reference)) => {
            query.append_pair("eventID", &reference.event_id.to_string());
            query.append_pair("eventType", &short_name(reference.event_type()));
            query.append_pair("referenceType", "EventReference");
        }
        Some(Reference::RequestIdRef(reference)) => {
            query.append_pair("eventType", &short_name(reference.event_type()));
            query.append_pair("referenceType", "RequestIdReference");
            query.append_pair("requestID", &reference.request_id);
        }
        None => {}
    }
    let query = query.finish();
    let [namespace, workflow_id, run_id] = [&event.namespace, &event.workflow_id, &event.run_id]
        .map(|segment| utf8_percent_encode(segment, ESCAPED));
    nexus::Link {
        url: format!("{PREFIX}{namespace}/workflows/{workflow_id}/{run_id}/history?{query}"),
        r#type: WORKFLOW_EVENT.to_owned(),
    }
}

/// Reads the link to a caller; `None` if it has an unknown type or is malformed.
pub(super) fn from_nexus(link: &nexus::Link) -> Option<Link> {
    let rest = link.url.strip_prefix(PREFIX)?;
    let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
    let segments: Vec<&str> = path.splitn(6, '/').collect();
    let text = |segment: &str| {
        let text = percent_decode_str(segment).decode_utf8().ok()?;
        (!text.is_empty()).then(|| text.into_owned())
    };
    let variant = match (link.r#type.as_str(), segments.as_slice()) {
        (WORKFLOW_EVENT, &[namespace, "workflows", id, run_id, "history"]) => {
            Variant::WorkflowEvent(WorkflowEvent {
                namespace: text(namespace)?,
                workflow_id: text(id)?,
                run_id: text(run_id)?,
                reference: Some(reference(query)?),
            })
        }
        (NEXUS_OPERATION, &[namespace, "nexus-operations", id, run_id, "details"]) => {
            Variant::NexusOperation(NexusOperation {
                namespace: text(namespace)?,
                operation_id: text(id)?,
                run_id: text(run_id)?,
            })
        }
        _ => return None,
    };
    Some(Link {
        variant: Some(variant),
    })
}

fn reference(query: &str) -> Option<Reference> {
    let pairs: BTreeMap<_, _> = form_urlencoded::parse(query.as_bytes()).collect();
    let event_type = event_type(pairs.get("eventType")?)? as i32;
    match &**pairs.get("referenceType")? {
        "EventReference" => Some(Reference::EventRef(EventReference {
            event_id: pairs.get("eventID").map_or(Ok(0), |id| id.parse()).ok()?,
            event_type,
        })),
        "RequestIdReference" => Some(Reference::RequestIdRef(RequestIdReference {
            request_id: pairs.get("requestID")?.to_string(),
            event_type,
        })),
        _ => None,
    }
}

/// Returns a name such as `NexusOperationScheduled`.
fn short_name(event_type: EventType) -> String {
    let name = event_type.as_str_name();
    let words = name.trim_start_matches(EVENT_TYPE_PREFIX).split('_');
    let words = words.filter_map(|word| word.split_at_checked(1));
    words
        .map(|(first, rest)| first.to_owned() + &rest.to_ascii_lowercase())
        .collect()
}

/// Reads `NexusOperationScheduled` and `EVENT_TYPE_NEXUS_OPERATION_SCHEDULED`.
fn event_type(name: &str) -> Option<EventType> {
    if name.starts_with(EVENT_TYPE_PREFIX) {
        return EventType::from_str_name(name);
    }
    let mut long = EVENT_TYPE_PREFIX.trim_end_matches('_').to_owned();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() {
            long.push('_');
        }
        long.push(letter.to_ascii_uppercase());
    }
    EventType::from_str_name(&long)
}
