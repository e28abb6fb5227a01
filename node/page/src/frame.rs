//! What surrounds each view: the head, the navigation, and the line about updates.

use crate::address::{self, Address};
use crate::visit::Visit;
use crate::{parts, text};
use axum::response::{Html, IntoResponse, Response};
use http::StatusCode;
use maud::{DOCTYPE, Markup, html};
use tonic::Status;

/// The name of each tab, and the beginnings of the paths that belong to it. It opens the first.
const TABS: [(&str, &[&str]); 11] = [
    ("Cluster", &[address::CLUSTER]),
    (
        "Workflows",
        &[address::WORKFLOWS, address::WORKFLOW, address::START],
    ),
    ("Task queues", &[address::TASK_QUEUES]),
    ("Limits", &[address::LIMITS]),
    ("Schedules", &[address::SCHEDULES, address::SCHEDULE]),
    ("Batch jobs", &[address::BATCH_JOBS]),
    ("Workers", &[address::WORKERS]),
    ("Deployments", &[address::DEPLOYMENTS, address::DEPLOYMENT]),
    ("Nexus", &[address::ENDPOINTS]),
    ("Configuration", &[address::CONFIGURATION]),
    ("Connect", &[address::CONNECT]),
];

/// The content of a page.
pub(crate) struct View {
    title: String,
    body: Markup,
    code: StatusCode,
    refresh_seconds: Option<u32>,
}

impl View {
    pub(crate) fn new(title: &str, body: Markup) -> Self {
        Self {
            title: text::plain(title),
            body,
            code: StatusCode::OK,
            refresh_seconds: None,
        }
    }

    /// Shows why the subject of a page cannot be read.
    pub(crate) fn failed(title: &str, status: &Status) -> Self {
        let body = html! { h1 { (text::name(title)) } (parts::problem(status)) };
        Self::new(title, body).with_problem(Some(status))
    }

    /// Lets the script fetch the page again and again.
    pub(crate) fn live(mut self, seconds: u32) -> Self {
        self.refresh_seconds = Some(seconds);
        self
    }

    pub(crate) fn with_code(mut self, code: StatusCode) -> Self {
        self.code = code;
        self
    }

    pub(crate) fn with_problem(self, problem: Option<&Status>) -> Self {
        self.with_code(problem.map_or(StatusCode::OK, http_code))
    }
}

pub(crate) fn http_code(status: &Status) -> StatusCode {
    steadfast_gateway::http_code(status.code())
}

pub(crate) fn page(visit: &Visit, mut view: View) -> Response {
    // Waiting does not mend a wrong request.
    if view.code.is_client_error() && view.code != StatusCode::TOO_MANY_REQUESTS {
        view.refresh_seconds = None;
    }
    let path = match &*visit.address.path {
        "/" => address::CLUSTER,
        path => path,
    };
    let header = html! {
        .site {
            a.brand href=(visit.link("/")) { "Steadfast" }
            a.namespace href=(visit.link(address::NAMESPACES)) {
                @if visit.namespace.is_empty() { "Namespaces" } @else {
                    span.quiet { "Namespace " } (text::name(&visit.namespace))
                }
            }
            .updates {
                span.quiet { "Times in UTC" }
                button #pause type="button" hidden { "Pause updates" }
                @if visit.site.options.has_login {
                    form method="post" action=(address::LOGOUT) { button { "Log out" } }
                }
            }
        }
        nav aria-label="Pages" {
            @for (name, paths) in TABS {
                @let is_here = paths.iter().any(|start| path.starts_with(start));
                a href=(visit.link(paths[0])) aria-current=[is_here.then_some("page")] { (name) }
            }
        }
    };
    view.body = html! {
        @if let Some(note) = &visit.import_note {
            p.notice role="status" { (note) " Nothing runs or changes until " code { "steadfast import --release" } "." }
        }
        (view.body)
        p.as-of #as-of { "As of " (visit.now.exact(visit.now.0)) " UTC." }
    };
    match visit.site.room.hold(document(&header, &view).into_bytes()) {
        Ok(page) => (view.code, Html(page)).into_response(),
        Err(status) => refusal(&status),
    }
}

/// Returns a page that tells a stranger nothing about the cluster.
pub(crate) fn bare(view: View) -> Response {
    let header = html! { .site { a.brand href="/" { "Steadfast" } } };
    (view.code, Html(document(&header, &view))).into_response()
}

pub(crate) fn refusal(status: &Status) -> Response {
    let view = View::failed("The page cannot be shown", status);
    bare(view)
}

pub(crate) async fn not_found() -> Response {
    let body = html! {
        h1 { "No such page" }
        p { a href=(Address::new("/")) { "Open the cluster's page" } }
    };
    bare(View::new("No such page", body).with_code(StatusCode::NOT_FOUND))
}

fn document(header: &Markup, view: &View) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (view.title) " · Steadfast" }
                link rel="stylesheet" href=(address::STYLE);
                link rel="icon" href=(address::ICON);
                script type="module" src=(address::SCRIPT) {}
            }
            body {
                header {
                    a.skip href="#main" { "Skip to the content" }
                    (header)
                }
                #stale role="status" {}
                main #main data-refresh-seconds=[view.refresh_seconds] { (view.body) }
            }
        }
    };
    page.into_string()
}
