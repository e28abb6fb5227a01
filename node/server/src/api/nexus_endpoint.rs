//! OperatorService: the registry of Nexus endpoints.

use super::page::Entries;
use super::status::{convert_fault, invalid, not_found};
use super::{Api, validate};
use crate::shard::Class;
use prost::Message;
use steadfast_engine::limits::NexusLimits;
use steadfast_engine::nexus::endpoint;
use steadfast_engine::read::namespace;
use steadfast_engine::tables::Limits;
use steadfast_engine::{Mutation, Reply};
use steadfast_proto::temporal::nexus::v1::endpoint_target::Variant;
use steadfast_proto::temporal::nexus::v1::{Endpoint, EndpointSpec};
use steadfast_proto::temporal::operatorservice::v1 as wire;
use tonic::{Request, Status};

const PAGE_DEFAULT: usize = 100;
const PAGE_MAX: usize = 1_000;
/// Temporal's refusal names this pattern.
const NAME_PATTERN: &str = r"^[a-zA-Z][a-zA-Z0-9\-]*[a-zA-Z0-9]$";

pub(super) async fn create_nexus_endpoint(
    api: &Api,
    request: Request<wire::CreateNexusEndpointRequest>,
) -> Result<wire::CreateNexusEndpointResponse, Status> {
    let spec = request.into_inner().spec.unwrap_or_default();
    refuse(spec_problems(api, &spec)?)?;
    let endpoint = store(api, Mutation::CreateNexusEndpoint(spec.into())).await?;
    Ok(wire::CreateNexusEndpointResponse {
        endpoint: Some(endpoint),
    })
}

pub(super) async fn update_nexus_endpoint(
    api: &Api,
    request: Request<wire::UpdateNexusEndpointRequest>,
) -> Result<wire::UpdateNexusEndpointResponse, Status> {
    let request = request.into_inner();
    let spec = request.spec.unwrap_or_default();
    refuse(spec_problems(api, &spec)?)?;
    validate::id_length(&request.id, "Id", &api.limits()?)?;
    let mutation = Mutation::UpdateNexusEndpoint {
        id: request.id,
        version: request.version,
        spec: spec.into(),
    };
    Ok(wire::UpdateNexusEndpointResponse {
        endpoint: Some(store(api, mutation).await?),
    })
}

pub(super) async fn delete_nexus_endpoint(
    api: &Api,
    request: Request<wire::DeleteNexusEndpointRequest>,
) -> Result<wire::DeleteNexusEndpointResponse, Status> {
    let wire::DeleteNexusEndpointRequest { id, version } = request.into_inner();
    let version = (version <= 0).then(|| "endpoint version is non-positive".to_owned());
    refuse(id_problem(&id).into_iter().chain(version))?;
    let mutation = Mutation::DeleteNexusEndpoint { id };
    api.propose_without_reply(Class::Drains, mutation).await?;
    Ok(wire::DeleteNexusEndpointResponse {})
}

pub(super) async fn get_nexus_endpoint(
    api: &Api,
    request: Request<wire::GetNexusEndpointRequest>,
) -> Result<wire::GetNexusEndpointResponse, Status> {
    let id = request.into_inner().id;
    refuse(id_problem(&id))?;
    let found = endpoint::by_id(&api.read().await?, &id.to_ascii_lowercase())
        .map_err(|fault| convert_fault(&fault))?
        .ok_or_else(|| not_found(format!("Nexus endpoint with ID `{id}` not found")))?;
    Ok(wire::GetNexusEndpointResponse {
        endpoint: Some(found.to_proto()),
    })
}

/// The token of a page is the id of its first endpoint. A name selects one endpoint or none.
pub(super) async fn list_nexus_endpoints(
    api: &Api,
    request: Request<wire::ListNexusEndpointsRequest>,
) -> Result<wire::ListNexusEndpointsResponse, Status> {
    let request = request.into_inner();
    let mut response = wire::ListNexusEndpointsResponse::default();
    let view = api.read().await?;
    if !request.name.is_empty() {
        let found = endpoint::by_name(&view, &request.name);
        let found = found.map_err(|fault| convert_fault(&fault))?;
        response.endpoints.extend(found.map(|it| it.to_proto()));
        return Ok(response);
    }
    let mut entries = Entries::new(match usize::try_from(request.page_size) {
        Ok(0) => PAGE_DEFAULT,
        Ok(size @ ..=PAGE_MAX) => size,
        Ok(_) => return Err(invalid(format!("page_size exceeds limit of {PAGE_MAX}"))),
        Err(_) => return Err(invalid("page_size is negative")),
    });
    for found in endpoint::all_from(&view, &request.next_page_token) {
        let found = found.map_err(|fault| convert_fault(&fault))?;
        let shown = found.to_proto();
        let bytes = shown.encoded_len();
        if !entries.add(shown, bytes) {
            response.next_page_token = found.id.into();
            break;
        }
    }
    response.endpoints = entries.taken;
    Ok(response)
}

async fn store(api: &Api, mutation: Mutation) -> Result<Endpoint, Status> {
    match api.propose(Class::Fills, mutation).await? {
        Reply::NexusEndpoint(endpoint) => Ok(*endpoint),
        other => Err(Api::unexpected_reply(&other)),
    }
}

/// Refuses a request with all its problems in one message.
pub(super) fn refuse(problems: impl IntoIterator<Item = String>) -> Result<(), Status> {
    let problems: Vec<String> = problems.into_iter().collect();
    match problems.is_empty() {
        true => Ok(()),
        false => Err(invalid(problems.join(", "))),
    }
}

fn id_problem(id: &str) -> Option<String> {
    let why = match (id.len(), uuid::Uuid::try_parse(id)) {
        (0, _) => return Some("endpoint ID not set".to_owned()),
        (_, Ok(_)) => return None,
        (32 | 36 | 38 | 45, Err(_)) => "invalid UUID format".to_owned(),
        (length, Err(_)) => format!("invalid UUID length: {length}"),
    };
    Some(format!("malformed endpoint ID: {why:?}"))
}

pub(super) fn spec_problems(api: &Api, spec: &EndpointSpec) -> Result<Vec<String>, Status> {
    let limits = namespace::nexus_limits(&api.shard.view(), "");
    let limits = limits.map_err(|fault| convert_fault(&fault))?;
    let mut problems = Vec::from_iter(name_problem(&spec.name, &limits));
    problems.extend(target_problems(spec, &limits, &api.limits()?));
    let most = limits.endpoint_description_bytes_max;
    if spec.description.as_ref().map_or(0, Message::encoded_len) > most {
        problems.push(format!("description size exceeds limit of {most}"));
    }
    Ok(problems)
}

fn name_problem(name: &str, limits: &NexusLimits) -> Option<String> {
    let most = limits.endpoint_name_bytes_max;
    let matches = matches!(name.as_bytes(), [first, middle @ .., last]
        if first.is_ascii_alphabetic()
            && last.is_ascii_alphanumeric()
            && middle.iter().all(|byte| byte.is_ascii_alphanumeric() || *byte == b'-'));
    if name.is_empty() {
        Some("endpoint name not set".to_owned())
    } else if name.len() > most {
        Some(format!("endpoint name exceeds length limit of {most}"))
    } else {
        (!matches).then(|| format!("endpoint name must match the regex: {NAME_PATTERN:?}"))
    }
}

fn target_problems(spec: &EndpointSpec, limits: &NexusLimits, ids: &Limits) -> Vec<String> {
    let target = spec.target.as_ref();
    match target.and_then(|target| target.variant.as_ref()) {
        None => vec!["empty target variant".to_owned()],
        Some(Variant::External(external)) => {
            Vec::from_iter(url_problem(&external.url, limits.endpoint_url_bytes_max))
        }
        Some(Variant::Worker(worker)) => {
            let mut problems = Vec::new();
            if worker.namespace.is_empty() {
                problems.push("target namespace not set".to_owned());
            }
            let queue = match worker.task_queue.is_empty() {
                true => validate::task_queue(None, ids),
                false => validate::task_queue_name(&worker.task_queue, ids),
            };
            let problem = |why: Status| format!("invalid target task queue: {:?}", why.message());
            problems.extend(queue.err().map(problem));
            problems
        }
    }
}

/// Checks only the form. Each call checks whether the operator allows the address.
fn url_problem(url: &str, bytes_max: usize) -> Option<String> {
    if url.is_empty() {
        return Some("empty target URL".to_owned());
    }
    if url.len() > bytes_max {
        return Some(format!("target URL length exceeds limit of {bytes_max}"));
    }
    let unreadable = |why: &str| Some(format!("invalid target URL: parse {url:?}: {why}"));
    if url.starts_with(':') {
        return unreadable("missing protocol scheme");
    }
    let scheme = url.split_once(':').map_or("", |(scheme, _)| scheme);
    let scheme = scheme.to_ascii_lowercase();
    if scheme != "http" && scheme != "https" {
        return Some(format!(
            "invalid target URL scheme: {scheme:?}, expected http or https"
        ));
    }
    match url.parse::<http::Uri>() {
        Ok(uri) if uri.scheme().is_some() && uri.host().is_some_and(|host| !host.is_empty()) => {
            None
        }
        Ok(_) => unreadable("missing host"),
        Err(error) => unreadable(&error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::seq::IndexedRandom;
    use rand::{Rng, SeedableRng};

    #[test]
    fn names_and_urls_can_reach_their_limits_but_not_exceed_them() {
        let limits = NexusLimits::default();
        assert_eq!(name_problem(&"a".repeat(200), &limits), None);
        assert!(name_problem(&"a".repeat(201), &limits).is_some());
        let url = |bytes: usize| format!("{:x<bytes$}", "https://host.invalid/");
        assert_eq!(url_problem(&url(4_096), 4_096), None);
        assert!(url_problem(&url(4_097), 4_096).is_some());
    }

    #[test]
    fn random_text_is_accepted_only_as_an_http_url_with_a_host() {
        let mut random = rand::rngs::StdRng::seed_from_u64(1);
        let words = [
            "http://", "https:", "/", ":", "a", "80", "@", "[", " ", "é", "\n", "%", "?",
        ];
        let mut accepted = 0;
        for _ in 0..20_000 {
            let length = random.random_range(0..6);
            let text: String = (0..length)
                .map(|_| *words.choose(&mut random).unwrap())
                .collect();
            if url_problem(&text, 100).is_none() {
                let (scheme, rest) = text.split_once("://").unwrap();
                assert!(["http", "https"].contains(&scheme), "{text:?}");
                assert!(!rest.starts_with('/') && !text.contains('\n'), "{text:?}");
                accepted += 1;
            }
        }
        assert!(accepted > 20, "{accepted}");
    }
}
