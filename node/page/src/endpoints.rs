//! The Nexus endpoints. They belong to the cluster, and not to a namespace.

use crate::frame::View;
use crate::visit::Visit;
use crate::{address, parts, payload, text};
use axum::response::Response;
use maud::{Markup, html};
use steadfast_proto::temporal::nexus::v1::Endpoint;
use steadfast_proto::temporal::nexus::v1::endpoint_target::Variant;
use steadfast_proto::temporal::operatorservice::v1 as operator;
use tonic::Status;

const TITLE: &str = "Nexus endpoints";
const PAGE_SIZE: i32 = 100;
const REFRESH_SECONDS: u32 = 5;

pub(crate) async fn show(visit: Visit) -> Response {
    visit.show_live(TITLE, REFRESH_SECONDS, list(&visit).await)
}

async fn list(visit: &Visit) -> Result<View, Status> {
    let request = operator::ListNexusEndpointsRequest {
        page_size: PAGE_SIZE,
        next_page_token: visit.address.query.page_token()?,
        name: visit.field("name").to_owned(),
    };
    let listed = visit.api.list_nexus_endpoints(request).await?;
    let headings = ["Endpoint", "Target", "Description", "Changed"];
    let body = html! {
        h1 { (TITLE) }
        @if !listed.endpoints.is_empty() {
            (parts::table(TITLE, &headings, &html! {
                @for endpoint in &listed.endpoints { (row(visit, endpoint)) }
            }))
        } @else if visit.field("name").is_empty() {
            (parts::nothing("This cluster has no Nexus endpoints.", &listed.next_page_token))
            p.hint { code { "temporal operator nexus endpoint create" } " makes one." }
        } @else {
            (parts::nothing("No endpoint has this name.", &listed.next_page_token))
        }
        (parts::pages(visit, &listed.next_page_token))
        @if !visit.field("name").is_empty() {
            p { a href=(visit.link(address::ENDPOINTS)) { "All endpoints" } }
        }
    };
    Ok(View::new(TITLE, body))
}

fn row(visit: &Visit, endpoint: &Endpoint) -> Markup {
    let spec = endpoint.spec.clone().unwrap_or_default();
    let description = spec.description.as_ref().map(payload::unquoted);
    html! {
        tr data-key=(endpoint.id) {
            th scope="row" { (text::whole(&spec.name)) }
            td.prose {
                @match spec.target.and_then(|target| target.variant) {
                    Some(Variant::Worker(worker)) => {
                        @let queues = visit.link(address::TASK_QUEUES).with("namespace", &worker.namespace);
                        "The queue "
                        a href=(queues.with("name", &worker.task_queue)) { (text::name(&worker.task_queue)) }
                        " in the namespace " (text::name(&worker.namespace))
                    },
                    // Not a link: the address is another user's text.
                    Some(Variant::External(external)) => code { (text::whole(&external.url)) },
                    None => "–",
                }
            }
            td.prose { (text::whole(&description.unwrap_or_default())) }
            td.tight { (visit.now.stamp(endpoint.last_modified_time.or(endpoint.created_time))) }
        }
    }
}
