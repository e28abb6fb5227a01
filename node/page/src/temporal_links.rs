//! Leads the links of Temporal's web UI, which stand in alerts and runbooks, to the same views here.

use crate::address::{self, Address, Fields};
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use http::{Method, Uri};
use percent_encoding::percent_decode_str;

/// No link has more parts. The paths of Nexus have more.
const PARTS_MAX: usize = 6;

/// A layer for the routes below `/namespaces`.
pub async fn follow_temporal_link(request: Request, next: Next) -> Response {
    match view_of(request.uri()).filter(|_| request.method() == Method::GET) {
        Some(view) => Redirect::temporary(&view.to_string()).into_response(),
        None => next.run(request).await,
    }
}

fn view_of(link: &Uri) -> Option<Address> {
    let parts = link.path().trim_matches('/').split('/').take(PARTS_MAX + 1);
    let parts: Vec<_> = parts
        .map(|part| percent_decode_str(part).decode_utf8_lossy())
        .collect();
    let parts: Vec<&str> = parts.iter().map(|part| &**part).collect();
    let ["namespaces", namespace, rest @ ..] = &parts[..] else {
        return None;
    };
    let workflow = |id, run| {
        Address::new(address::WORKFLOW)
            .with("id", id)
            .with("run", run)
    };
    let view = match *rest {
        [] | ["workflows"] => {
            let fields = Fields::parse(link.query().unwrap_or("").as_bytes()).ok()?;
            Address::new(address::WORKFLOWS).with("query", fields.get("query"))
        }
        ["workflows", id] => workflow(id, ""),
        ["workflows", id, run] | ["workflows", id, run, _] => workflow(id, run),
        ["schedules"] => Address::new(address::SCHEDULES),
        ["schedules", id] => Address::new(address::SCHEDULE).with("id", id),
        ["task-queues", name] => Address::new(address::TASK_QUEUES).with("name", name),
        ["batch-operations"] | ["batch-operations", _] => Address::new(address::BATCH_JOBS),
        _ => return None,
    };
    Some(view.with("namespace", namespace))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::tests::random_texts;

    fn target(link: &str) -> Option<String> {
        view_of(&link.parse().ok()?).map(|view| view.to_string())
    }

    #[test]
    fn links_lead_to_their_views_and_nexus_keeps_its_paths() {
        for (link, view) in [
            ("workflows/a%2Fb", "workflow?id=a%2Fb&namespace=shop"),
            (
                "workflows/a/r/history",
                "workflow?id=a&namespace=shop&run=r",
            ),
            (
                "workflows?query=A%3D1",
                "workflows?namespace=shop&query=A%3D1",
            ),
            ("schedules/s/", "schedule?id=s&namespace=shop"),
        ] {
            let found = target(&format!("/namespaces/shop/{link}"));
            assert_eq!(found, Some(format!("/ui/{view}")));
        }
        assert_eq!(
            target("/namespaces/shop/task-queues/q/nexus-services/s/o"),
            None
        );
    }

    #[test]
    fn no_link_leads_away_from_the_page() {
        for text in random_texts(&["/", "workflows", "%0D%0A", "%", "..", "%2F", "?", "a"]) {
            let found = target(&format!("/namespaces/{text}")).unwrap_or("/ui/".into());
            assert!(found.starts_with("/ui/") && !found.contains('\n'), "{text}");
        }
    }
}
