//! Converts Temporal's links to the URLs of Nexus and back, and reads the header `nexus-link`.

use crate::{escape, parameter, segments};
use steadfast_proto::temporal::common::v1::Link;
use steadfast_proto::temporal::common::v1::link::workflow_event::{
    EventReference, Reference, RequestIdReference,
};
use steadfast_proto::temporal::common::v1::link::{
    Activity, NexusOperation, Variant, Workflow, WorkflowEvent,
};
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::nexus::v1::Link as NexusLink;

const TYPE_PREFIX: &str = "temporal.api.common.v1.Link.";
const EVENT_PREFIX: &str = "EVENT_TYPE_";
/// Limits the links of one HTTP message. Each user of them has a lower limit of its own.
pub const LINKS_MAX: usize = 100;

/// Returns the Nexus form of a link; `None` for the kinds that have none.
#[must_use]
pub fn to_nexus(link: &Link) -> Option<NexusLink> {
    let url = |namespace: &str, kind: &str, id: &str, run_id: &str, rest: &str| {
        let [namespace, id, run_id] = [namespace, id, run_id].map(escape);
        format!("temporal:///namespaces/{namespace}/{kind}/{id}/{run_id}{rest}")
    };
    let (kind, url) = match link.variant.as_ref()? {
        Variant::WorkflowEvent(it) => {
            let rest = format!("/history{}", query_of(it.reference.as_ref()));
            let (id, run) = (&it.workflow_id, &it.run_id);
            let url = url(&it.namespace, "workflows", id, run, &rest);
            ("WorkflowEvent", url)
        }
        Variant::Workflow(it) => {
            let rest = match it.reason.as_str() {
                "" => String::new(),
                reason => format!("?reason={}", escape(reason)),
            };
            let (id, run) = (&it.workflow_id, &it.run_id);
            ("Workflow", url(&it.namespace, "workflows", id, run, &rest))
        }
        Variant::Activity(it) => {
            let (id, run) = (&it.activity_id, &it.run_id);
            let url = url(&it.namespace, "activities", id, run, "/details");
            ("Activity", url)
        }
        Variant::NexusOperation(it) => {
            let (id, run) = (&it.operation_id, &it.run_id);
            let url = url(&it.namespace, "nexus-operations", id, run, "/details");
            ("NexusOperation", url)
        }
        Variant::BatchJob(_) | Variant::Callback(_) => return None,
    };
    let r#type = format!("{TYPE_PREFIX}{kind}");
    Some(NexusLink { url, r#type })
}

fn query_of(reference: Option<&Reference>) -> String {
    match reference {
        None => String::new(),
        Some(Reference::EventRef(it)) => {
            let id = match it.event_id {
                0 => String::new(),
                id => format!("eventID={id}&"),
            };
            let kind = it.event_type();
            format!("?{id}eventType={kind:?}&referenceType=EventReference")
        }
        Some(Reference::RequestIdRef(it)) => {
            let (kind, id) = (it.event_type(), escape(&it.request_id));
            format!("?eventType={kind:?}&referenceType=RequestIdReference&requestID={id}")
        }
    }
}

/// Returns Temporal's form of a link; `None` if its type is unknown or its URL is malformed.
#[must_use]
pub fn from_nexus(link: &NexusLink) -> Option<Link> {
    let rest = link.url.strip_prefix("temporal://")?;
    let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
    let segments = segments(path)?;
    let [first, namespace, kind, id, run_id, view @ ..] = &segments[..] else {
        return None;
    };
    if first != "namespaces" || view.len() > 1 || [namespace, id, run_id].contains(&&String::new())
    {
        return None;
    }
    let (namespace, id, run_id) = (namespace.clone(), id.clone(), run_id.clone());
    let name = link.r#type.strip_prefix(TYPE_PREFIX)?;
    let variant = match (name, kind.as_str(), view.first().map(String::as_str)) {
        ("WorkflowEvent", "workflows", Some("history")) => Variant::WorkflowEvent(WorkflowEvent {
            namespace,
            workflow_id: id,
            run_id,
            reference: Some(reference_of(query)?),
        }),
        ("Workflow", "workflows", None) => Variant::Workflow(Workflow {
            namespace,
            workflow_id: id,
            run_id,
            reason: parameter(query, "reason").unwrap_or_default(),
        }),
        ("Activity", "activities", Some("details")) => Variant::Activity(Activity {
            namespace,
            activity_id: id,
            run_id,
        }),
        ("NexusOperation", "nexus-operations", Some("details")) => {
            Variant::NexusOperation(NexusOperation {
                namespace,
                operation_id: id,
                run_id,
            })
        }
        _ => return None,
    };
    let variant = Some(variant);
    Some(Link { variant })
}

fn reference_of(query: &str) -> Option<Reference> {
    let event_type = event_type(&parameter(query, "eventType")?)? as i32;
    match parameter(query, "referenceType")?.as_str() {
        "EventReference" => {
            let id = parameter(query, "eventID").filter(|id| !id.is_empty());
            Some(Reference::EventRef(EventReference {
                event_id: id.map_or(Some(0), |id| id.parse().ok())?,
                event_type,
            }))
        }
        "RequestIdReference" => Some(Reference::RequestIdRef(RequestIdReference {
            request_id: parameter(query, "requestID").unwrap_or_default(),
            event_type,
        })),
        _ => None,
    }
}

/// SDKs write `WorkflowExecutionStarted` or `EVENT_TYPE_WORKFLOW_EXECUTION_STARTED`.
fn event_type(name: &str) -> Option<EventType> {
    EventType::from_str_name(name).or_else(|| {
        let mut long = EVENT_PREFIX.trim_end_matches('_').to_owned();
        for letter in name.chars() {
            long.extend(letter.is_ascii_uppercase().then_some('_'));
            long.push(letter.to_ascii_uppercase());
        }
        EventType::from_str_name(&long)
    })
}

/// Converts the links that have a Nexus form, and leaves the others out.
#[must_use]
pub fn all_to_nexus(links: &[Link]) -> Vec<NexusLink> {
    links.iter().filter_map(to_nexus).collect()
}

/// Converts the links that Temporal knows, and leaves the others out.
#[must_use]
pub fn all_from_nexus(links: &[NexusLink]) -> Vec<Link> {
    links.iter().filter_map(from_nexus).collect()
}

/// Returns a value of the header `nexus-link`; `None` if the header cannot hold the link.
#[must_use]
pub fn to_header(link: &NexusLink) -> Option<String> {
    is_valid(link).then(|| format!("<{}>; type=\"{}\"", link.url, link.r#type))
}

fn is_valid(link: &NexusLink) -> bool {
    let fits_url = |byte: u8| byte.is_ascii_graphic() && !b"<>".contains(&byte);
    let fits_type = |byte: u8| byte.is_ascii_alphanumeric() || b"_./".contains(&byte);
    (!link.url.is_empty() && link.url.bytes().all(fits_url))
        && (!link.r#type.is_empty() && link.r#type.bytes().all(fits_type))
}

/// Reads a value of the header `nexus-link`: up to [`LINKS_MAX`] links, joined by commas.
#[must_use]
pub fn from_header(text: &str) -> Option<Vec<NexusLink>> {
    let (mut links, mut rest) = (Vec::new(), text.trim());
    while !rest.is_empty() {
        let (url, after) = rest.strip_prefix('<')?.split_once('>')?;
        let (parameters, next) = after.split_once(',').unwrap_or((after, ""));
        let pairs = parameters.trim().strip_prefix(';')?.split(';');
        let mut pairs = pairs.filter_map(|pair| pair.split_once('='));
        let (_, name) = pairs.find(|(key, _)| key.trim() == "type")?;
        let name = name.trim();
        let unquoted = name.strip_prefix('"').and_then(|it| it.strip_suffix('"'));
        let link = NexusLink {
            url: url.trim().to_owned(),
            r#type: unquoted.unwrap_or(name).to_owned(),
        };
        if !is_valid(&link) || links.len() == LINKS_MAX {
            return None;
        }
        links.push(link);
        rest = next.trim_start();
    }
    Some(links)
}
