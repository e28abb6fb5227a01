//! One page of a run's events. Each is one line, and opens to its JSON.

use super::history::{self, Order, Source};
use super::run::Run;
use super::spans::{self, Spans};
use crate::address::{self, Address};
use crate::visit::Visit;
use crate::{parts, payload, text, time};
use maud::{Markup, html};
use prost::Message;
use steadfast_gateway::Payloads;
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_proto::temporal::history::v1::history_event::Attributes as Is;
use tonic::Status;

const PAGE_EVENTS: usize = 100;
/// One batch can have thousands of events. The next page then continues inside the same batches.
const EVENTS_MAX: usize = 200;

pub(super) struct Page {
    events: Vec<HistoryEvent>,
    next: Option<Address>,
}

fn order(visit: &Visit) -> Order {
    match visit.field("order") {
        "oldest" => Order::OldestFirst,
        _ => Order::NewestFirst,
    }
}

pub(super) async fn read(visit: &Visit, source: &Source) -> Result<Page, Status> {
    let (order, token) = (order(visit), visit.address.query.page_token()?);
    let mut page = source.page(order, PAGE_EVENTS, token).await?;
    if let Ok(after) = visit.field("after").parse::<i64>() {
        page.events.retain(|event| match order {
            Order::OldestFirst => event.id > after,
            Order::NewestFirst => event.id < after,
        });
    }
    let (events, here) = (page.decode(EVENTS_MAX)?, visit.here().with("whole", ""));
    let next = match events.last() {
        Some(last) if events.len() < page.events.len() => {
            Some(here.with("after", &last.event_id.to_string()))
        }
        _ => (!page.next_token.is_empty()).then(|| here.page(&page.next_token)),
    };
    Ok(Page { events, next })
}

pub(super) fn show(
    visit: &Visit,
    run: &Run,
    spans: &Spans<'_>,
    page: &Result<Page, Status>,
) -> Markup {
    let first = visit.here().page(&[]).with("after", "").with("whole", "");
    let is_first = visit.field("page").is_empty() && visit.field("after").is_empty();
    let orders = [
        (Order::NewestFirst, "", "Newest first"),
        (Order::OldestFirst, "oldest", "Oldest first"),
    ];
    html! {
        section #events {
            .title {
                h2 { "Events" }
                nav.counts aria-label="Order of the events" {
                    @for (choice, value, label) in orders {
                        a href={ (first.clone().with("order", value)) "#events" }
                            aria-current=[(order(visit) == choice).then_some("true")] { (label) }
                    }
                }
                .buttons {
                    a.button href=(visit.run_link(address::DOWNLOAD, &run.execution)) { "Download" }
                }
            }
            @match page {
                Ok(page) => {
                    .events { @for event in &page.events { (line(visit, run, spans, event)) } }
                    p.pages {
                        @if !is_first { a href={ (first) "#events" } { "First page" } }
                        @if let Some(next) = &page.next {
                            // A token belongs to one run.
                            @let next = next.clone().with("run", &run.execution.run_id);
                            a rel="next" href={ (next) "#events" } {
                                "Next page"
                            }
                        }
                    }
                },
                Err(status) => (parts::problem(status)),
            }
        }
    }
}

fn line(visit: &Visit, run: &Run, spans: &Spans<'_>, event: &HistoryEvent) -> Markup {
    let (id, kind) = (event.event_id, format!("{:?}", event.event_type()));
    let key = format!("event-{id}");
    let attributes = event.attributes.as_ref();
    let continued = attributes.and_then(spans::continuation);
    let begun = attributes.and_then(|it| spans::begin(it, 0));
    let span = begun.as_ref().or_else(|| spans.get(&continued?.0));
    let is_bad = kind.ends_with("Failed") || kind.ends_with("TimedOut");
    let is_routine = kind.starts_with("WorkflowTask") && !is_bad;
    html! {
        details.event.routine[is_routine].failed[is_bad] data-key=(key)
            open[visit.field("whole") == key] {
            summary {
                span.id { (id) } " "
                span.when {
                    @if let Some(ms) = time::instant(event.event_time) { (visit.now.exact(ms)) }
                } " "
                span.kind { (kind) } " "
                span.gist {
                    @if let Some(span) = span { b { (text::name(span.name)) } " " }
                    (text::name(&attributes.map(gist).unwrap_or_default()))
                }
            }
            @match history::to_json(&event.encode_to_vec(), Payloads::Short) {
                Ok(json) => (text::block(visit, &key, &payload::indent(&json))),
                Err(status) => (parts::problem(&status)),
            }
            @if let Some(Is::WorkflowTaskCompletedEventAttributes(_)) = attributes {
                @let reset = visit.run_link(address::RESET, &run.execution);
                p { a href=(reset.with("event", &id.to_string())) { "Go back to this task" } }
            }
        }
    }
}

/// Returns what a reader most likely wants to know about an event.
fn gist(attributes: &Is) -> String {
    let cause = |failure: &Option<_>| failure.as_ref().map_or("", payload::cause).to_owned();
    let values = |payloads: &Option<_>| payload::line(payloads.as_ref());
    match attributes {
        Is::WorkflowExecutionStartedEventAttributes(it) => values(&it.input),
        Is::WorkflowExecutionCompletedEventAttributes(it) => values(&it.result),
        Is::WorkflowExecutionFailedEventAttributes(it) => cause(&it.failure),
        Is::WorkflowExecutionContinuedAsNewEventAttributes(it) => values(&it.input),
        Is::WorkflowExecutionSignaledEventAttributes(it) => values(&it.input),
        Is::WorkflowExecutionTerminatedEventAttributes(it) => it.reason.clone(),
        Is::WorkflowExecutionCancelRequestedEventAttributes(it) => it.cause.clone(),
        Is::WorkflowTaskStartedEventAttributes(it) => it.identity.clone(),
        Is::WorkflowTaskFailedEventAttributes(it) => cause(&it.failure),
        Is::WorkflowTaskTimedOutEventAttributes(it) => text::words(it.timeout_type()),
        Is::ActivityTaskScheduledEventAttributes(it) => values(&it.input),
        Is::ActivityTaskStartedEventAttributes(it) => {
            format!("attempt {} on {}", it.attempt, it.identity)
        }
        Is::ActivityTaskCompletedEventAttributes(it) => values(&it.result),
        Is::ActivityTaskFailedEventAttributes(it) => cause(&it.failure),
        Is::ActivityTaskTimedOutEventAttributes(it) => cause(&it.failure),
        Is::TimerStartedEventAttributes(it) => {
            format!(
                "for {}",
                time::duration(time::length(it.start_to_fire_timeout))
            )
        }
        Is::StartChildWorkflowExecutionInitiatedEventAttributes(it) => values(&it.input),
        Is::ChildWorkflowExecutionCompletedEventAttributes(it) => values(&it.result),
        Is::ChildWorkflowExecutionFailedEventAttributes(it) => cause(&it.failure),
        _ => String::new(),
    }
}
