//! The activities, children and Nexus operations that a run waits for, and its callbacks.

use super::calls;
use super::run::{Run, queue_of, type_of};
use super::spans::Spans;
use crate::parts::{self, Tone};
use crate::visit::Visit;
use crate::{address, payload, text, time};
use maud::{Markup, html};
use std::cmp::Reverse;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::enums::v1::PendingActivityState;
use steadfast_proto::temporal::workflow::v1::{PendingActivityInfo, PendingChildExecutionInfo};

/// Limits each table until the visitor asks for all. The server limits what a run can have.
const ROWS_MAX: usize = 20;
const ACTIVITY_HEADINGS: [&str; 4] = ["Activity", "State", "Task queue", "Details"];
const CHILD_HEADINGS: [&str; 3] = ["Workflow ID", "Type", "When this run closes"];

pub(super) fn show(visit: &Visit, run: &Run, spans: &Spans<'_>) -> Markup {
    let mut activities: Vec<_> = run.activities.iter().collect();
    activities.sort_by_key(|activity| Reverse(activity.attempt));
    let activities = activities.into_iter().map(|it| activity_row(visit, it));
    let children = run.children.iter().map(|it| child_row(visit, spans, it));
    let operations = run
        .operations
        .iter()
        .map(|it| calls::operation_row(visit, it));
    let callbacks = run.callbacks.iter().enumerate();
    let callbacks = callbacks.map(|(index, it)| calls::callback_row(visit, index, it));
    html! {
        @if run.is_open() {
            (section(visit, "activities", "Pending activities", &ACTIVITY_HEADINGS, activities))
            (section(visit, "children", "Pending children", &CHILD_HEADINGS, children))
            (section(visit, "operations", "Pending Nexus operations", &calls::OPERATION_HEADINGS, operations))
        }
        (section(visit, "callbacks", "Callbacks", &calls::CALLBACK_HEADINGS, callbacks))
    }
}

/// Shows a table, unless it has no rows. On a small screen, rows with details become blocks.
fn section(
    visit: &Visit,
    id: &str,
    title: &str,
    headings: &[&str],
    rows: impl ExactSizeIterator<Item = Markup>,
) -> Markup {
    let count = rows.len();
    let rows_max = if visit.field("pending") == "all" {
        usize::MAX
    } else {
        ROWS_MAX
    };
    let rows = html! { @for row in rows.take(rows_max) { (row) } };
    html! {
        @if count > 0 {
            section.stacks[headings.contains(&"Details")] id=(id) {
                h2 { (title) }
                (parts::table(title, headings, &rows))
                @if count > rows_max {
                    p {
                        a href=(visit.here().with("pending", "all")) {
                            "Show all " (text::number(count as u64))
                        }
                    }
                }
            }
        }
    }
}

fn child_row(visit: &Visit, spans: &Spans<'_>, child: &PendingChildExecutionInfo) -> Markup {
    let run = WorkflowExecution {
        workflow_id: child.workflow_id.clone(),
        run_id: child.run_id.clone(),
    };
    // Only the events know whether a child is in another namespace.
    let link = spans
        .get(&child.initiated_id)
        .and_then(|span| span.link(visit));
    let link = link.unwrap_or_else(|| visit.run_link(address::WORKFLOW, &run));
    html! {
        tr data-key=(child.initiated_id) {
            th scope="row" { a href=(link) { (text::name(&child.workflow_id)) } }
            td.name { (text::name(&child.workflow_type_name)) }
            td { (text::words(child.parent_close_policy())) }
        }
    }
}

/// Returns the state of an activity in a word or two.
pub(super) fn state(activity: &PendingActivityInfo) -> (Tone, &'static str) {
    let is_delayed = time::instant(activity.next_attempt_schedule_time).is_some();
    match activity.state() {
        PendingActivityState::Scheduled if is_delayed => (Tone::Warning, "Waits to retry"),
        PendingActivityState::Scheduled | PendingActivityState::Unspecified => {
            (Tone::Active, "Queued")
        }
        PendingActivityState::Started => (Tone::Active, "Running"),
        PendingActivityState::CancelRequested => (Tone::Warning, "Cancel requested"),
        PendingActivityState::Paused => (Tone::Warning, "Paused"),
        PendingActivityState::PauseRequested => (Tone::Warning, "Pause requested"),
    }
}

fn activity_row(visit: &Visit, activity: &PendingActivityInfo) -> Markup {
    let ((tone, words), now) = (state(activity), visit.now);
    let (queue, worker) = (queue_of(activity), &activity.last_worker_identity);
    // An element's id must not contain spaces.
    let key: String = form_urlencoded::byte_serialize(activity.activity_id.as_bytes()).collect();
    let progress = payload::pretty(activity.heartbeat_details.as_ref());
    let fold = |label: Markup, key: String, whole: &str| {
        html! {
            details data-key=(key) open[visit.field("whole") == key] {
                summary { (label) } (text::block(visit, &key, whole))
            }
        }
    };
    html! {
        tr data-key=(activity.activity_id) {
            th scope="row" {
                (text::name(type_of(activity))) " "
                span.quiet { "ID " (text::name(&activity.activity_id)) }
            }
            td {
                (parts::state(tone, words))
                span.quiet {
                    ", attempt " (activity.attempt)
                    @if activity.maximum_attempts > 0 { " of " (activity.maximum_attempts) }
                }
            }
            td.name { (parts::queue_link(visit, queue)) }
            td.prose {
                (parts::facts(&[
                    ("Next attempt", now.stamp(activity.next_attempt_schedule_time)),
                    ("Started", now.stamp(activity.last_started_time)),
                    ("Heartbeat", now.stamp(activity.last_heartbeat_time)),
                    ("Gives up", now.stamp(activity.expiration_time)),
                    ("Worker", html! { @if !worker.is_empty() { (text::name(worker)) } }),
                ]))
                @if let Some(failure) = &activity.last_failure {
                    @let label = html! { "Last failure: " (text::name(payload::cause(failure))) };
                    (fold(label, format!("failure-{key}"), &payload::failure(failure)))
                }
                @if !progress.is_empty() {
                    @let line = payload::line(activity.heartbeat_details.as_ref());
                    (fold(html! {
                        "Progress: " (text::name(&line))
                    }, format!("progress-{key}"), &progress))
                }
            }
        }
    }
}
