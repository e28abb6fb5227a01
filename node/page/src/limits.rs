//! The limits of running workflows and activities in a namespace, with their counts.

use crate::frame::View;
use crate::parts::{self, Tone};
use crate::visit::Visit;
use crate::{address, payload, text};
use axum::response::Response;
use maud::{Markup, html};
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus;
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionInfo;
use tonic::Status;

const TITLE: &str = "Limits";
const REFRESH_SECONDS: u32 = 3;
/// While a run waits for a place, this search attribute has the name of the rule.
const WAITS_FOR: &str = "SteadfastWaitsFor";
const RULE_HEADINGS: [&str; 8] = [
    "Rule",
    "Type",
    "Task queue",
    "Key",
    "#Places for a key",
    "#May wait for a key",
    "#Running",
    "#Waiting",
];
const QUEUE_HEADINGS: [&str; 5] = [
    "Task queue",
    "#Places",
    "#Places for a fairness key",
    "#Running",
    "#Waiting",
];

/// Returns the rule of which a run awaits a place.
pub(crate) fn awaited_rule(run: &WorkflowExecutionInfo) -> Option<String> {
    use WorkflowExecutionStatus::{Paused, Running};
    let attributes = &run.search_attributes.as_ref()?.indexed_fields;
    let rule = attributes.get(WAITS_FOR).map(payload::unquoted);
    rule.filter(|_| matches!(run.status(), Running | Paused))
}

pub(crate) fn is_full(limit: &admin::ActivityLimit) -> bool {
    limit.running_max.is_some_and(|max| limit.running >= max)
}

pub(crate) async fn show(visit: Visit) -> Response {
    visit.show_live(TITLE, REFRESH_SECONDS, list(&visit).await)
}

async fn list(visit: &Visit) -> Result<View, Status> {
    let request = admin::DescribeLimitsRequest {
        namespace: visit.namespace.clone(),
        ..Default::default()
    };
    let limits = visit.api.describe_limits(request).await?;
    let body = html! {
        h1 { (TITLE) }
        section #rules {
            h2 { "Running workflows" }
            @if limits.workflow_limits.is_empty() {
                (unset("workflows", "steadfast.workflowLimits"))
            } @else {
                (parts::table("Limits of workflows", &RULE_HEADINGS, &html! {
                    @for rule in &limits.workflow_limits { (rule_row(visit, rule)) }
                }))
                p.hint { "The counts are over all keys of a rule." }
            }
        }
        section #queues {
            h2 { "Running activities" }
            @if limits.activity_limits.is_empty() {
                (unset("activities", "steadfast.queueConcurrency"))
            } @else {
                (parts::table("Limits of activities", &QUEUE_HEADINGS, &html! {
                    @for limit in &limits.activity_limits { (queue_row(visit, limit)) }
                }))
            }
        }
    };
    Ok(View::new(TITLE, body))
}

fn unset(what: &str, key: &str) -> Markup {
    html! {
        p.nothing {
            "This namespace has no limit of " (what) ". The key " code { (key) }
            " of the dynamic configuration sets one."
        }
    }
}

fn rule_row(visit: &Visit, rule: &admin::WorkflowLimit) -> Markup {
    let name_or = |name: &str, otherwise: &str| {
        html! { @if name.is_empty() { span.quiet { (otherwise) } } @else { (text::name(name)) } }
    };
    html! {
        tr data-key=(rule.name) {
            th scope="row" {
                a href=(visit.filter_link(WAITS_FOR, &rule.name)) { (text::name(&rule.name)) }
            }
            td.name { (name_or(&rule.workflow_type, "all")) }
            td.name { (name_or(&rule.task_queue, "all")) }
            td { (name_or(&rule.per, "one for all")) }
            @for number in [rule.running_max, rule.waiting_max, rule.running, rule.waiting] {
                td.number { (text::number(number)) }
            }
        }
    }
}

fn queue_row(visit: &Visit, limit: &admin::ActivityLimit) -> Markup {
    let queue = visit.link(address::TASK_QUEUES);
    html! {
        tr data-key=(limit.task_queue) {
            th scope="row" {
                a href=(queue.with("name", &limit.task_queue)) { (text::name(&limit.task_queue)) }
                @if is_full(limit) { " " (parts::state(Tone::Warning, "Full")) }
            }
            @for places in [limit.running_max, limit.per_fairness_key_max] {
                td.number { (places.map_or("–".to_owned(), text::number)) }
            }
            td.number { (text::number(limit.running)) }
            td.number { (text::number(limit.waiting)) @if limit.has_more_waiting { "+" } }
        }
    }
}
