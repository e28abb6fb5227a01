//! The task queues of a namespace. The server lists those with tasks and without a worker first.

use crate::frame::View;
use crate::parts::{self, Tone};
use crate::visit::Visit;
use crate::{address, text, time};
use axum::response::Response;
use maud::{Markup, html};
use steadfast_proto::internal::admin::v1 as admin;
use tonic::Status;

const TITLE: &str = "Task queues";
const PAGE_SIZE: u32 = 100;
const REFRESH_SECONDS: u32 = 3;
const POLLERS_SHOWN: usize = 3;
/// A task that has waited this long for busy workers deserves a look.
const SLOW_MS: u64 = 60_000;
/// A long poll takes a minute, so a worker with a free slot polls more often than this.
pub(crate) const POLL_INTERVAL_MAX_MS: u64 = 75_000;

/// The server remembers a poller for minutes after its worker has died.
pub(crate) fn lacks_worker(queue: &admin::TaskQueueSummary) -> bool {
    let mut ages = queue.pollers.iter().map(|poller| poller.last_poll_age_ms);
    queue.backlog > 0 && ages.all(|age_ms| age_ms > POLL_INTERVAL_MAX_MS)
}

pub(crate) async fn show(visit: Visit) -> Response {
    visit.show_live(TITLE, REFRESH_SECONDS, list(&visit).await)
}

async fn list(visit: &Visit) -> Result<View, Status> {
    let request = admin::ListTaskQueuesRequest {
        namespace: visit.namespace.clone(),
        page_size: PAGE_SIZE,
        page_token: visit.address.query.page_token()?,
        name_prefix: visit.field("name").to_owned(),
    };
    let mut listed = visit.api.list_task_queues(request).await?;
    listed.task_queues.sort_by_key(|queue| !lacks_worker(queue));
    let headings = [
        "Queue",
        "State",
        "#Backlog",
        "Tasks",
        "#Oldest task",
        "Pollers",
    ];
    let body = html! {
        h1 { (TITLE) }
        (verdict(&listed))
        form.toolbar #filter role="search" action=(address::TASK_QUEUES) {
            input type="hidden" name="namespace" value=(visit.namespace);
            label for="name" { "Name begins with" }
            input #name type="search" name="name" value=(visit.field("name")) spellcheck="false";
            button { "Filter" }
        }
        @if listed.task_queues.is_empty() {
            (parts::nothing("No queue has tasks or pollers.", &listed.next_page_token))
        } @else {
            (parts::table(TITLE, &headings, &html! {
                @for queue in &listed.task_queues { (row(visit, queue)) }
            }))
        }
        (parts::pages(visit, &listed.next_page_token))
    };
    Ok(View::new(TITLE, body))
}

fn verdict(listed: &admin::ListTaskQueuesResponse) -> Markup {
    let mut lacking = listed
        .task_queues
        .iter()
        .filter(|queue| lacks_worker(queue));
    let Some(first) = lacking.next() else {
        return html! {};
    };
    let others = lacking.count() as u64;
    let sentence = html! {
        "No worker polls the " (first.kind) " queue " b { (text::name(&first.name)) }
        ", and its oldest task has waited " (time::duration(first.oldest_task_age_ms)) "."
    };
    let mut more = Vec::new();
    if others > 0 {
        more.push(
            html! { "This page has " (text::count(others, "more queue")) " without a worker." },
        );
    }
    if listed.polls_known_ms < POLL_INTERVAL_MAX_MS {
        more.push(html! {
            "The leader took office " (time::duration(listed.polls_known_ms))
            " ago, and knows only the polls since then."
        });
    }
    parts::summary(Tone::Bad, &sentence, &more)
}

fn row(visit: &Visit, queue: &admin::TaskQueueSummary) -> Markup {
    let (tone, state) = match queue.backlog {
        _ if lacks_worker(queue) => (Tone::Bad, "No worker"),
        0 => (Tone::Good, "No backlog"),
        _ if queue.oldest_task_age_ms >= SLOW_MS => (Tone::Warning, "Behind"),
        _ => (Tone::Active, "Working"),
    };
    let shown = &queue.pollers[..queue.pollers.len().min(POLLERS_SHOWN)];
    let others = u64::from(queue.poller_count).saturating_sub(shown.len() as u64);
    html! {
        tr data-key={ (queue.kind) " " (queue.name) } {
            th scope="row" {
                a href=(visit.filter_link("TaskQueue", &queue.name)) { (text::name(&queue.name)) }
            }
            td { (parts::state(tone, state)) }
            td.number { (text::number(queue.backlog)) @if queue.backlog_is_lower_bound { "+" } }
            td { (queue.kind) }
            td.number {
                @if queue.backlog > 0 { (time::duration(queue.oldest_task_age_ms)) } @else { "–" }
            }
            td.prose {
                @for poller in shown {
                    div {
                        (text::name(&poller.identity)) " "
                        span.distance {
                            @if poller.last_poll_age_ms == 0 { "(polls now)" }
                            @else { "(" (time::duration(poller.last_poll_age_ms)) " ago)" }
                        }
                    }
                }
                @if others > 0 { .quiet { "and " (text::number(others)) " more" } }
                @if queue.poller_count == 0 { span.quiet { "none" } }
            }
        }
    }
}
