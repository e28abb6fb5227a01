//! The page of one run: why it waits, what is pending, its timeline and its events.

mod action;
mod calls;
pub(crate) mod download;
mod events;
mod history;
pub(crate) mod message;
mod pending;
pub(crate) mod reset;
mod run;
mod spans;
pub(crate) mod stop;
mod timeline;
mod version;
mod why;

use crate::frame::{self, View};
use crate::visit::Visit;
use crate::workflows::archive;
use crate::{address, parts, payload, text, time};
use axum::response::Response;
use maud::{Markup, html};
use run::Run;
use spans::{Kind, Spans};
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::{Payload, WorkflowExecution};
use steadfast_proto::temporal::history::v1::history_event::Attributes;
use tonic::{Code, Status};

const REFRESH_SECONDS: u32 = 2;
/// Limits the reasons that follow the first.
const MORE_REASONS_MAX: usize = 3;
const NOTICES: [(&str, &str); 5] = [
    ("start", "You started this workflow."),
    ("signal", "You sent the signal."),
    ("cancel", "You asked the workflow to cancel."),
    ("terminate", "You terminated the workflow."),
    ("reset", "You reset the workflow. This is the new run."),
];

pub(crate) async fn show(visit: Visit) -> Response {
    let mut run = match find(&visit).await {
        Ok(run) => run,
        Err(view) => return visit.show(view.live(REFRESH_SECONDS)),
    };
    let source = history::Source::of(&visit, &run);
    let ((), page) = tokio::join!(run.read_details(&visit), events::read(&visit, &source));
    run.read_children(&visit).await;
    let pending_bytes: usize = run.activities.iter().map(prost::Message::encoded_len).sum();
    let bytes = run.info.history_size_bytes.unsigned_abs() as usize + pending_bytes;
    let site = visit.site.clone();
    let shown = site
        .room
        .convert(bytes, move || visit.show(view(&visit, &run, &page)))
        .await;
    shown.unwrap_or_else(|status| frame::refusal(&status))
}

/// Describes the run of the address, or returns a view that says why there is none.
async fn find(visit: &Visit) -> Result<Run, View> {
    let failed = |status| View::failed("Workflow", &status);
    let status = match Run::describe(visit).await {
        Ok(run) => return Ok(run),
        Err(status) => status,
    };
    // The server asks the archive only for a run ID.
    let is_unknown = status.code() == Code::NotFound && visit.field("run").is_empty();
    if !is_unknown || !archive::exists(visit).await {
        return Err(failed(status));
    }
    if let Some(execution) = archive::newest_run(visit).await {
        return Run::describe_other(visit, execution).await.map_err(failed);
    }
    let search = archive::link(visit, "WorkflowId", visit.field("id"), "Search the archive");
    let body = html! { h1 { "Workflow" } (parts::problem(&status)) p { (search) } };
    Err(View::new("Workflow", body).with_problem(Some(&status)))
}

fn view(visit: &Visit, run: &Run, page: &Result<events::Page, Status>) -> View {
    let spans = spans::of(&run.recent);
    let reasons = why::reasons(run, &spans, visit.now);
    let more = reasons.iter().skip(1).take(MORE_REASONS_MAX);
    let more: Vec<_> = more.map(|reason| reason.sentence.clone()).collect();
    let has_pending =
        run.is_open() && run.activities.len() + run.children.len() + run.operations.len() > 0;
    let data = input_and_outcome(visit, run);
    let steps = html! { (pending::show(visit, run, &spans)) (timeline::show(visit, run, &spans)) };
    let body = html! {
        .title #title {
            h1 { (text::whole(&run.execution.workflow_id)) }
            (parts::run_state(run.info.status()))
            @if run.is_archived { (parts::state(parts::Tone::Neutral, "Archived")) }
            @else { (actions(visit, run)) }
        }
        @if run.is_archived {
            p.notice #archived {
                "The retention of this run has ended. It comes from the archive, and can only be read."
            }
        }
        (parts::notice(visit, &NOTICES))
        @if let Some(first) = reasons.first() {
            (parts::summary(first.tone, &first.sentence, &more))
        }
        (facts(visit, run, &spans))
        // What explains the sentence comes first.
        @if has_pending { (steps) (data) } @else { (data) (steps) }
        (events::show(visit, run, &spans, page))
    };
    let view = View::new(&run.execution.workflow_id, body);
    let can_change =
        run.is_open() || run.sends_callbacks() || run.history_problem.is_some() || page.is_err();
    if can_change {
        view.live(REFRESH_SECONDS)
    } else {
        view
    }
}

fn actions(visit: &Visit, run: &Run) -> Markup {
    let link = |path| visit.run_link(path, &run.execution);
    html! {
        .buttons {
            @if run.is_open() {
                a.button data-key="signal" href=(link(address::SIGNAL)) { "Signal" }
            }
            a.button data-key="query" href=(link(address::QUERY)) { "Query" }
            @if run.is_open() {
                form data-key="stack" method="post" action=(link(address::QUERY)) {
                    button name="name" value=(message::STACK_TRACE) { "Call stack" }
                }
            }
            a.button data-key="reset" href=(link(address::RESET)) { "Reset" }
            @if run.is_open() {
                a.button data-key="cancel" href=(link(address::CANCEL)) { "Cancel" }
                a.button.danger data-key="terminate" href=(link(address::TERMINATE)) { "Terminate" }
            }
        }
    }
}

fn facts(visit: &Visit, run: &Run, spans: &Spans<'_>) -> Markup {
    let (info, now) = (&run.info, visit.now);
    let end_ms = time::instant(info.close_time).unwrap_or(now.0);
    let length = time::instant(info.start_time).map(|start_ms| time::duration(end_ms - start_ms));
    let limits = [
        run.extended.run_expiration_time,
        run.extended.execution_expiration_time,
    ];
    let limit_ms = limits
        .into_iter()
        .filter_map(time::instant)
        .min()
        .filter(|_| run.is_open());
    let queue = visit.link(address::TASK_QUEUES);
    let queue = queue.with("name", &info.task_queue);
    let size = text::bytes(info.history_size_bytes.unsigned_abs());
    let started = run.started.clone().unwrap_or_default();
    let parent = info.parent_execution.as_ref().map(|parent| {
        let link = visit.run_link(address::WORKFLOW, parent);
        let link = match &*started.parent_workflow_namespace {
            "" => link,
            namespace => link.with("namespace", namespace),
        };
        html! { a href=(link) { (text::name(&parent.workflow_id)) } }
    });
    let attributes = info.search_attributes.as_ref().map(|it| &it.indexed_fields);
    let schedule = attributes
        .and_then(|it| it.get("TemporalScheduledById"))
        .map(|id| {
            let id = payload::unquoted(id);
            html! { a href=(visit.link(address::SCHEDULE).with("id", &id)) { (text::name(&id)) } }
        });
    let kind = run.workflow_type();
    parts::facts(&[
        (
            "Type",
            html! { a href=(visit.filter_link("WorkflowType", kind)) { (text::whole(kind)) } },
        ),
        (
            "Task queue",
            html! { a href=(queue) { (text::whole(&info.task_queue)) } },
        ),
        ("Version", version::fact(visit, run)),
        ("Started", now.stamp(info.start_time)),
        ("Closed", now.stamp(info.close_time)),
        ("Duration", html! { (length.unwrap_or_default()) }),
        (
            "Times out",
            limit_ms.map(|ms| now.at(ms)).unwrap_or_default(),
        ),
        (
            "Attempt",
            html! { @if started.attempt > 1 { (started.attempt) } },
        ),
        (
            "History",
            html! { (text::count(info.history_length, "event")) ", " (size) },
        ),
        ("Run ID", text::whole(&run.execution.run_id)),
        ("Parent", parent.unwrap_or_default()),
        ("Schedule", schedule.unwrap_or_default()),
        ("Related", related(visit, run, spans)),
    ])
}

/// Links to the other runs of the chain, and to the children.
fn related(visit: &Visit, run: &Run, spans: &Spans<'_>) -> Markup {
    let WorkflowExecution {
        workflow_id,
        run_id,
    } = &run.execution;
    let previous = run
        .started
        .as_ref()
        .map_or("", |it| &it.continued_execution_run_id);
    let first = Some(&*run.info.first_run_id).filter(|first| *first != previous);
    let runs = [
        ("First run", first.unwrap_or_default()),
        ("Previous run", previous),
        ("Next run", run.next_run_id()),
        ("Run after the reset", &run.extended.reset_run_id),
    ];
    let link = visit.run_link(address::WORKFLOW, &run.execution);
    html! {
        span.links {
            @for (label, other) in runs.into_iter().filter(|(_, id)| !id.is_empty() && id != run_id) {
                a href=(link.clone().with("run", other)) { (label) } " "
            }
            a href=(visit.filter_link("WorkflowId", workflow_id)) { "All runs" } " "
            @if run.is_archived {
                (archive::link(visit, "WorkflowId", workflow_id, "Archived runs")) " "
            }
            @if !run.has_all_events() || spans.values().any(|span| span.kind == Kind::Child) {
                @if run.is_archived { (archive::link(visit, "ParentRunId", run_id, "Children")) }
                @else { a href=(visit.filter_link("ParentRunId", run_id)) { "Children" } }
            }
        }
    }
}

fn input_and_outcome(visit: &Visit, run: &Run) -> Markup {
    let (outcome_name, outcome) = match run.close_event() {
        Some(Attributes::WorkflowExecutionCompletedEventAttributes(it)) => {
            ("Result", payload::pretty(it.result.as_ref()))
        }
        Some(Attributes::WorkflowExecutionFailedEventAttributes(it)) => (
            "Failure",
            it.failure
                .as_ref()
                .map(payload::failure)
                .unwrap_or_default(),
        ),
        _ => {
            let failure = run.failed_task().and_then(|task| task.failure);
            (
                "Failure of the workflow task",
                failure.map(payload::failure).unwrap_or_default(),
            )
        }
    };
    let input = payload::pretty(run.started.as_ref().and_then(|it| it.input.as_ref()));
    let attributes = run
        .info
        .search_attributes
        .as_ref()
        .map(|it| &it.indexed_fields);
    let blocks = [
        ("outcome", outcome_name, outcome),
        ("input", "Input", input),
        ("description", "Description", description(run)),
        (
            "memo",
            "Memo",
            named_values(run.info.memo.as_ref().map(|it| &it.fields)),
        ),
        ("attributes", "Search attributes", named_values(attributes)),
    ];
    html! {
        .columns #data {
            @for (key, name, block) in blocks.iter().filter(|(.., block)| !block.is_empty()) {
                section.wide[*key == "outcome" && outcome_name != "Result"] data-key=(key) {
                    h2 { (name) } (text::block(visit, key, block))
                }
            }
        }
    }
}

/// Returns what the starter has written about the run. It may be Markdown, and stays text.
fn description(run: &Run) -> String {
    let texts = [&run.metadata.summary, &run.metadata.details]
        .into_iter()
        .flatten();
    texts
        .map(payload::unquoted)
        .collect::<Vec<_>>()
        .join("\n\n")
}

fn named_values(values: Option<&BTreeMap<String, Payload>>) -> String {
    // Each run has this attribute, and its events show the builds too.
    let values = values.into_iter().flatten();
    payload::named(values.filter(|(name, _)| *name != "BuildIds"))
}
