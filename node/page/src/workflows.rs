//! The list of workflows, with Temporal's filters and the counts by status.

pub(crate) mod archive;
mod order;

use crate::api::{Api, SIDE_LIMIT};
use crate::frame::View;
use crate::parts::{self, Tone};
use crate::visit::Visit;
use crate::{address, limits, payload, text, time};
use axum::response::Response;
use maud::{Markup, html};
use steadfast_proto::temporal::enums::v1::{IndexedValueType, WorkflowExecutionStatus};
use steadfast_proto::temporal::operatorservice::v1 as operator;
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionInfo;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Code, Status};

const PAGE_SIZE: i32 = 50;
const REFRESH_SECONDS: u32 = 5;
/// For a list whose order makes the server read all selected rows.
const COSTLY_REFRESH_SECONDS: u32 = 30;
const EXAMPLES: [&str; 5] = [
    "WorkflowId STARTS_WITH \"order-\"",
    "WorkflowType = \"order\" AND ExecutionStatus != \"Completed\"",
    "StartTime > \"2026-01-31T12:00:00Z\"",
    "ExecutionDuration > \"10m\"",
    "WorkflowId LIKE \"%-eu-%\" ORDER BY CloseTime DESC",
];

/// The statuses that occur, each with its number of runs.
pub(crate) type Counts = Vec<(WorkflowExecutionStatus, i64)>;

pub(crate) async fn count(api: &Api, namespace: &str, filter: &str) -> Result<Counts, Status> {
    let request = wire::CountWorkflowExecutionsRequest {
        namespace: namespace.to_owned(),
        query: format!("{filter} GROUP BY ExecutionStatus")
            .trim()
            .to_owned(),
    };
    let groups = api.count_workflow_executions(request).await?.groups;
    let counts = groups
        .iter()
        .filter(|group| group.count > 0)
        .filter_map(|group| {
            let status = status_named(&payload::unquoted(group.group_values.first()?))?;
            Some((status, group.count))
        });
    let mut counts: Counts = counts.collect();
    counts.sort();
    Ok(counts)
}

/// Filters name a status as its variant is named.
fn status_named(name: &str) -> Option<WorkflowExecutionStatus> {
    let mut all = (1..).map_while(|number| WorkflowExecutionStatus::try_from(number).ok());
    all.find(|status| format!("{status:?}") == name)
}

async fn list(visit: &Visit) -> Result<wire::ListWorkflowExecutionsResponse, Status> {
    let (filter, written) = order::split(visit.field("query"));
    let condition = match (filter, visit.field("status")) {
        (filter, "") => filter.to_owned(),
        ("", status) => address::equals("ExecutionStatus", status),
        (filter, status) => format!(
            "({filter}) AND {}",
            address::equals("ExecutionStatus", status)
        ),
    };
    // A comment at the end of the filter ends with its line.
    let query = format!(
        "{condition}\n{}",
        order::clause(visit.field(order::FIELD), written)
    );
    let request = wire::ListWorkflowExecutionsRequest {
        namespace: visit.namespace.clone(),
        page_size: PAGE_SIZE,
        next_page_token: visit.address.query.page_token()?,
        query: query.trim().to_owned(),
    };
    visit.api.list_workflow_executions(request).await
}

pub(crate) async fn show(visit: Visit) -> Response {
    let side = visit.api.within(SIDE_LIMIT);
    let (filter, written) = order::split(visit.field("query"));
    let namespace = visit.namespace.clone();
    let (listed, counts, attributes, has_archive) = tokio::join!(
        list(&visit),
        count(&side, &visit.namespace, filter),
        side.list_search_attributes(operator::ListSearchAttributesRequest { namespace }),
        archive::exists(&visit),
    );
    let failed = listed.as_ref().err();
    let has_query = !filter.is_empty() || !written.is_empty();
    let bad_filter = failed.filter(|it| it.code() == Code::InvalidArgument && has_query);
    let body = html! {
        .title {
            h1 { "Workflows" }
            .buttons {
                @if has_archive {
                    a.button href=(visit.link(address::ARCHIVE).with("query", filter)) { "Archive" }
                }
                a.button href=(visit.link(address::START)) { "Start a workflow" }
            }
        }
        (filter_form(&visit, address::WORKFLOWS, bad_filter))
        (help(attributes.ok(), bad_filter.is_some()))
        @match &listed {
            Ok(listed) => {
                (statuses(&visit, &counts))
                @if !listed.executions.is_empty() {
                    (parts::table_under("Workflows", &order::headings(&visit), &html! {
                        @for run in &listed.executions { (row(&visit, run, address::WORKFLOWS)) }
                    }))
                } @else if filter.is_empty() && visit.field("status").is_empty() {
                    p.nothing {
                        "This namespace has no workflows. "
                        a href=(visit.link(address::CONNECT)) { "Connect a client" } "."
                    }
                } @else {
                    (parts::nothing("No workflow matches.", &listed.next_page_token))
                }
                (parts::pages(&visit, &listed.next_page_token))
            },
            Err(status) => {
                @if bad_filter.is_none() { (parts::problem(status)) }
                @if !visit.field(order::FIELD).is_empty() {
                    @let unsorted = visit.here().page(&[]).with(order::FIELD, "");
                    p { a href=(unsorted) { "Show the list in its own order" } }
                }
            },
        }
    };
    let seconds = match order::is_costly(visit.field(order::FIELD), written) {
        true => COSTLY_REFRESH_SECONDS,
        false => REFRESH_SECONDS,
    };
    let view = View::new("Workflows", body);
    visit.show(view.with_problem(failed).live(seconds))
}

fn filter_form(visit: &Visit, list: &str, problem: Option<&Status>) -> Markup {
    html! {
        .toolbars #filters {
            form.toolbar.wide role="search" aria-label="Filter" action=(list) {
                input type="hidden" name="namespace" value=(visit.namespace);
                label for="query" { "Filter" }
                input #query type="search" name="query" value=(visit.field("query"))
                    placeholder="WorkflowType = \"order\"" autocapitalize="off" spellcheck="false"
                    aria-invalid=[problem.map(|_| "true")]
                    aria-describedby=[problem.map(|_| "query-problem")];
                button { "Apply" }
            }
            form.toolbar role="search" aria-label="Open by ID" action=(address::WORKFLOW) {
                input type="hidden" name="namespace" value=(visit.namespace);
                label for="id" { "ID" }
                input #id type="search" name="id" required autocapitalize="off" spellcheck="false";
                button { "Open" }
            }
        }
        @if let Some(status) = problem { #query-problem { (parts::alert(status)) } }
    }
}

fn help(attributes: Option<operator::ListSearchAttributesResponse>, is_open: bool) -> Markup {
    let attributes = attributes.unwrap_or_default();
    let all = attributes
        .custom_attributes
        .iter()
        .chain(&attributes.system_attributes);
    html! {
        details.help #help open[is_open] {
            summary { "Examples and search attributes" }
            (text::lines(&EXAMPLES.join("\n")))
            ul.attributes {
                @for (name, kind) in all {
                    @let kind = IndexedValueType::try_from(*kind).unwrap_or_default();
                    li { (text::name(name)) " " span.quiet { (text::words(kind).to_lowercase()) } }
                }
            }
        }
    }
}

/// Shows the counts as links that narrow the list to one status.
fn statuses(visit: &Visit, counts: &Result<Counts, Status>) -> Markup {
    let link = |status: &str, label: Markup, count: i64| {
        html! {
            a data-key=(status) href=(visit.here().page(&[]).with("status", status))
                aria-current=[(visit.field("status") == status).then_some("true")] {
                (label) " " b { (text::number(count)) }
            }
        }
    };
    html! {
        @match counts {
            Ok(counts) => nav.counts #counts aria-label="Counts by status" {
                (link("", html! { "All" }, counts.iter().map(|(_, count)| count).sum()))
                @for (status, count) in counts {
                    (link(&format!("{status:?}"), parts::run_state(*status), *count))
                }
            },
            Err(status) => p.hint { "The counts are missing. " (parts::reason(status)) },
        }
    }
}

/// The server sets this attribute while workflow tasks fail again and again.
fn has_problem(run: &WorkflowExecutionInfo) -> bool {
    let mut attributes = run.search_attributes.iter();
    run.status() == WorkflowExecutionStatus::Running
        && attributes.any(|it| it.indexed_fields.contains_key("TemporalReportedProblems"))
}

fn row(visit: &Visit, run: &WorkflowExecutionInfo, list: &str) -> Markup {
    let execution = run.execution.clone().unwrap_or_default();
    let kind = run.r#type.as_ref().map_or("", |kind| &kind.name);
    let end_ms = time::instant(run.close_time).unwrap_or(visit.now.0);
    html! {
        tr data-key=(execution.run_id) {
            th scope="row" {
                a href=(visit.run_link(address::WORKFLOW, &execution)) {
                    (text::name(&execution.workflow_id))
                }
            }
            td {
                (parts::run_state(run.status()))
                @if has_problem(run) { " " (parts::state(Tone::Bad, "Stuck")) }
                @if limits::awaited_rule(run).is_some() {
                    " " (parts::state(Tone::Neutral, "Waits for a place"))
                }
            }
            td.name {
                @let filter = address::equals("WorkflowType", kind);
                a.plain href=(visit.link(list).with("query", &filter)) { (text::name(kind)) }
            }
            td.name { (text::name(&run.task_queue)) }
            td.tight { (visit.now.stamp(run.start_time)) }
            td.number {
                @if let Some(start_ms) = time::instant(run.start_time) {
                    (time::duration(end_ms - start_ms))
                }
            }
        }
    }
}
