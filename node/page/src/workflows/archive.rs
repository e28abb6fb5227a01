//! The list of archived runs. Each page reads the object store, so it does not update itself.

use super::{PAGE_SIZE, filter_form, row};
use crate::api::{Api, SIDE_LIMIT};
use crate::frame::View;
use crate::visit::Visit;
use crate::{address, parts};
use axum::response::Response;
use bytes::Bytes;
use maud::{Markup, html};
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Code, Status};

const HEADINGS: [&str; 6] = [
    "Workflow ID",
    "Status",
    "Type",
    "Task queue",
    "Started",
    "#Duration",
];

/// Returns whether the namespace has an archive. It keeps one after archival is disabled.
pub(crate) async fn exists(visit: &Visit) -> bool {
    let request = wire::DescribeNamespaceRequest {
        namespace: visit.namespace.clone(),
        ..Default::default()
    };
    let api = visit.api.within(SIDE_LIMIT);
    let config = api.describe_namespace(request).await.map(|it| it.config);
    config.is_ok_and(|it| it.is_some_and(|it| !it.history_archival_uri.is_empty()))
}

async fn list(
    api: &Api,
    namespace: &str,
    query: &str,
    next_page_token: Bytes,
) -> Result<wire::ListArchivedWorkflowExecutionsResponse, Status> {
    let request = wire::ListArchivedWorkflowExecutionsRequest {
        namespace: namespace.to_owned(),
        page_size: PAGE_SIZE,
        next_page_token,
        query: query.to_owned(),
    };
    api.list_archived_workflow_executions(request).await
}

/// Returns the newest archived run of the visit's ID, if one short call finds it.
pub(crate) async fn newest_run(visit: &Visit) -> Option<WorkflowExecution> {
    let query = address::equals("WorkflowId", visit.field("id"));
    let api = visit.api.within(SIDE_LIMIT);
    let listed = list(&api, &visit.namespace, &query, Bytes::new()).await;
    listed.ok()?.executions.into_iter().next()?.execution
}

/// Links to the archived runs that have a value in a search attribute.
pub(crate) fn link(visit: &Visit, attribute: &str, value: &str, label: &str) -> Markup {
    let query = address::equals(attribute, value);
    html! { a href=(visit.link(address::ARCHIVE).with("query", &query)) { (label) } }
}

pub(crate) async fn show(visit: Visit) -> Response {
    let query = visit.field("query");
    let listed = match visit.address.query.page_token() {
        Ok(token) => list(&visit.api, &visit.namespace, query, token).await,
        Err(status) => Err(status),
    };
    let failed = listed.as_ref().err();
    let bad_filter = failed.filter(|it| it.code() == Code::InvalidArgument && !query.is_empty());
    let body = html! {
        .title {
            h1 { "Archived workflows" }
            .buttons {
                a.button href=(visit.link(address::WORKFLOWS).with("query", query)) { "Workflows" }
            }
        }
        (filter_form(&visit, address::ARCHIVE, bad_filter))
        p.hint { "A filter by " code { "CloseTime" } " or " code { "WorkflowId" } " is the fastest." }
        @match &listed {
            Ok(listed) => {
                @if listed.executions.is_empty() {
                    (parts::nothing("No archived workflow matches.", &listed.next_page_token))
                } @else {
                    (parts::table("Archived workflows", &HEADINGS, &html! {
                        @for run in &listed.executions { (row(&visit, run, address::ARCHIVE)) }
                    }))
                }
                (parts::pages(&visit, &listed.next_page_token))
            },
            Err(status) => @if bad_filter.is_none() { (parts::problem(status)) },
        }
    };
    visit.show(View::new("Archived workflows", body).with_problem(failed))
}
