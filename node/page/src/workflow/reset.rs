//! The question before a run is reset, with the workflow tasks to which it can go back.

use super::action::{self, Action};
use super::history::{Order, Source};
use super::run::{Run, read_recent};
use super::spans;
use crate::api::ACTION_LIMIT;
use crate::form::{self, Form, Refusal};
use crate::time::{self, Now};
use crate::visit::Visit;
use crate::{address, parts, text};
use axum::response::Response;
use bytes::Bytes;
use maud::html;
use std::collections::BTreeMap;
use steadfast_proto::temporal::enums::v1::{EventType, ResetReapplyExcludeType};
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Status;

/// The first workflow task ends within these events, unless many signals came before it.
const FIRST_EVENTS: usize = 50;

pub(crate) async fn ask(visit: Visit) -> Response {
    page(&visit, None).await
}

/// Returns the first and the newest ends of workflow tasks, each with a label.
async fn read_points(visit: &Visit) -> Result<BTreeMap<i64, String>, Status> {
    let source = Source::of(visit, &Run::describe(visit).await?);
    let first = source.page(Order::OldestFirst, FIRST_EVENTS, Bytes::new());
    let (first, recent) = tokio::try_join!(first, read_recent(&source))?;
    let first = first.decode(FIRST_EVENTS)?;
    Ok(points(&first, visit.now)
        .chain(points(&recent, visit.now))
        .collect())
}

fn points(events: &[HistoryEvent], now: Now) -> impl Iterator<Item = (i64, String)> {
    events.iter().enumerate().filter_map(move |(index, event)| {
        let next = events
            .get(index + 1)
            .and_then(|next| spans::begin(next.attributes.as_ref()?, 0));
        let what = match (event.event_type(), next) {
            (EventType::WorkflowTaskCompleted, Some(span)) => {
                format!(
                    "before the {} {}",
                    text::words(span.kind).to_lowercase(),
                    text::plain(span.name)
                )
            }
            (EventType::WorkflowTaskCompleted, None) => "a completed task".to_owned(),
            (EventType::WorkflowTaskFailed, _) => "a failed task".to_owned(),
            (EventType::WorkflowTaskTimedOut, _) => "a task that timed out".to_owned(),
            _ => return None,
        };
        let at = now.text(time::instant(event.event_time)?);
        Some((
            event.event_id,
            format!("Event {} at {at}: {what}", event.event_id),
        ))
    })
}

async fn page(visit: &Visit, refusal: Option<&Refusal>) -> Response {
    let form = Form { visit, refusal };
    let (mut points, problem) = match read_points(visit).await {
        Ok(points) => (points, None),
        Err(status) => (BTreeMap::new(), Some(status)),
    };
    let chosen = visit.field("event").parse::<i64>().ok();
    if let Some(id) = chosen {
        points.entry(id).or_insert_with(|| format!("Event {id}"));
    }
    let select = html! {
        select #event name="event" required aria-describedby="event-hint" {
            option value="" { "Choose a task" }
            @for (id, label) in points.iter().rev() {
                option value=(id) selected[chosen == Some(*id)] { (label) }
            }
        }
    };
    let hint = match points.is_empty() {
        true => "No workflow task of this run has ended yet, so it cannot be reset.",
        false => "Each WorkflowTaskCompleted event on the workflow's page also leads here.",
    };
    let fields = html! {
        p {
            "A new run keeps the history up to the chosen task, and does all later steps again, "
            "also activities that have completed. A run of this ID that is open is terminated. "
            "You cannot undo this."
        }
        @if let Some(status) = &problem { (parts::problem(status)) }
        (form.field("event", "Workflow task to go back to", hint, &select))
        (form.line("reason", "Reason (optional)", "The history keeps it.", &[]))
        label.choice {
            input type="checkbox" name="drop_messages"
                checked[!visit.field("drop_messages").is_empty()];
            " Drop the later signals and updates, and do not send them to the new run"
        }
    };
    let action = Action {
        title: "Reset this workflow?",
        button: "Reset the workflow",
        is_final: true,
        fields,
        answer: html! {},
    };
    action::page(&form, action).await
}

pub(crate) async fn reset(visit: Visit) -> Response {
    match send(&visit).await {
        Ok(run_id) => {
            let link = visit.run_link(address::WORKFLOW, &visit.execution());
            form::done(link.with("run", &run_id), "reset")
        }
        Err(refusal) => page(&visit, Some(&refusal)).await,
    }
}

async fn send(visit: &Visit) -> Result<String, Refusal> {
    let event_id = visit.field("event").parse();
    let dropped = match visit.field("drop_messages") {
        "" => Vec::new(),
        _ => vec![
            ResetReapplyExcludeType::Signal.into(),
            ResetReapplyExcludeType::Update.into(),
        ],
    };
    let request = wire::ResetWorkflowExecutionRequest {
        namespace: visit.namespace.clone(),
        workflow_execution: Some(action::shown_run(visit)?),
        workflow_task_finish_event_id: event_id
            .map_err(|_| Refusal::of("event", "Choose a task."))?,
        reason: form::required(visit, "reason")
            .unwrap_or_else(|_| "Reset on the web page".to_owned()),
        reset_reapply_exclude_types: dropped,
        identity: form::IDENTITY.to_owned(),
        request_id: form::request_id(visit),
        ..Default::default()
    };
    Ok(visit
        .api
        .within(ACTION_LIMIT)
        .reset_workflow_execution(request)
        .await?
        .run_id)
}
