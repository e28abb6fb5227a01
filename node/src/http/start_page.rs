//! The page at the HTTP address: the nodes of the cluster, and how to connect to it.

use crate::api::Admin;
use axum::extract::State;
use axum::http::header;
use axum::response::IntoResponse;
use std::fmt::Write;
use std::sync::Arc;
use steadfast_proto::internal::admin::v1 as wire;

/// How to connect, by language. `HOST:PORT` stands for the gRPC address.
const CLIENTS: [(&str, &str); 7] = [
    (
        "Python",
        "client = await temporalio.client.Client.connect(\"HOST:PORT\")",
    ),
    (
        "TypeScript",
        "const connection = await Connection.connect({ address: 'HOST:PORT' });",
    ),
    (
        "Go",
        "c, err := client.Dial(client.Options{HostPort: \"HOST:PORT\"})",
    ),
    (
        "Java",
        "var service = WorkflowServiceStubs.newServiceStubs(\
         WorkflowServiceStubsOptions.newBuilder().setTarget(\"HOST:PORT\").build());",
    ),
    (
        "Rust",
        "let client = Client::connect(&[\"HOST:PORT\".to_owned()], \"default\").await?;",
    ),
    ("Command line", "temporal workflow list --address HOST:PORT"),
    (
        "Temporal's web UI, on port 8080",
        "docker run --network host --env TEMPORAL_ADDRESS=HOST:PORT \
         --env TEMPORAL_CSRF_COOKIE_INSECURE=true temporalio/ui",
    ),
];

const PAGES: [(&str, &str); 4] = [
    ("/health/live", "answers while the process runs"),
    (
        "/health/ready",
        "answers 200 while this node can serve calls",
    ),
    ("/leader", "names the leader, as JSON"),
    ("/metrics", "has the metrics for Prometheus"),
];

const STYLE: &str = "body{font:1rem/1.5 system-ui,sans-serif;max-width:60rem;margin:2rem auto;\
padding:0 1rem;color-scheme:light dark}th,td{text-align:left;padding:.2rem 1.5rem .2rem 0;\
vertical-align:top}pre{margin:0;white-space:pre-wrap}";

/// The data of the page.
#[derive(Debug, Clone)]
pub struct StartPage {
    /// Reports the nodes of the cluster.
    pub admin: Arc<dyn Admin>,
    /// The gRPC address for clients.
    pub client_address: String,
}

/// Serves the page.
pub(super) async fn show(State(page): State<StartPage>) -> impl IntoResponse {
    let status = page.admin.status().await;
    let headers = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CACHE_CONTROL, "no-store"),
        (
            header::CONTENT_SECURITY_POLICY,
            "default-src 'none'; style-src 'unsafe-inline'",
        ),
    ];
    (headers, html(&status, &page.client_address))
}

fn html(status: &wire::StatusResponse, client_address: &str) -> String {
    let name = escape(&status.cluster_name);
    let leader = match status.leader {
        0 => "The cluster has no leader now: calls wait for an election.".to_owned(),
        id => format!("Node {id} leads."),
    };
    let mut page = format!(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width\">\n\
         <title>Steadfast: {name}</title>\n<style>{STYLE}</style>\n\
         <h1>Steadfast</h1>\n<p>This is node {} of the cluster <b>{name}</b>. {leader}</p>\n\
         <table>\n<tr><th>Node<th>Role<th>gRPC<th>HTTP<th>Reachable\n",
        status.node_id
    );
    for node in &status.nodes {
        let member = node.member.clone().unwrap_or_default();
        let reachable = if node.reachable { "yes" } else { "no" };
        let cells = [
            &member.id.to_string(),
            &node.role,
            &member.grpc_address,
            &member.http_address,
            reachable,
        ];
        row(&mut page, &cells.map(escape));
    }
    let address = escape(client_address);
    page.push_str(&format!(
        "</table>\n<h2>Connect</h2>\n<p>Clients and workers connect to <b>{address}</b>.</p>\n\
         <table>\n"
    ));
    for (program, line) in CLIENTS {
        let line = escape(&line.replace("HOST:PORT", client_address));
        row(
            &mut page,
            &[program.to_owned(), format!("<pre>{line}</pre>")],
        );
    }
    page.push_str("</table>\n<h2>Monitor</h2>\n<table>\n");
    for (path, what) in PAGES {
        let link = format!("<a href=\"{path}\">{path}</a>");
        row(&mut page, &[link, what.to_owned()]);
    }
    page.push_str("</table>\n</html>\n");
    page
}

fn row(page: &mut String, cells: &[String]) {
    // Writing to a string does not fail.
    let _written = writeln!(page, "<tr><td>{}", cells.join("<td>"));
}

/// Escapes text for HTML, because names and addresses may contain any character.
fn escape(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_says_how_to_connect_java_and_the_web_ui() {
        let page = html(&wire::StatusResponse::default(), "a:7233");
        assert!(page.contains("setTarget(&quot;a:7233&quot;)"), "{page}");
        assert!(page.contains("--env TEMPORAL_ADDRESS=a:7233 "), "{page}");
    }

    #[test]
    fn names_of_users_stay_text() {
        let member = wire::Member {
            id: 1,
            grpc_address: "a:1".to_owned(),
            ..wire::Member::default()
        };
        let status = wire::StatusResponse {
            cluster_name: "<b>R&D</b>".to_owned(),
            node_id: 1,
            nodes: vec![wire::NodeStatus {
                member: Some(member),
                role: "follower".to_owned(),
                ..wire::NodeStatus::default()
            }],
            ..wire::StatusResponse::default()
        };
        let page = html(&status, "\"<i>:7233");
        assert!(page.contains("<b>&lt;b&gt;R&amp;D&lt;/b&gt;</b>"), "{page}");
        assert!(page.contains("--address &quot;&lt;i&gt;:7233"), "{page}");
        assert!(page.contains("no leader now"), "{page}");
        assert!(
            page.contains("<tr><td>1<td>follower<td>a:1<td><td>no"),
            "{page}"
        );
    }
}
