//! One schedule: its next times and recent runs, and the buttons that pause and trigger it.

use crate::address::Address;
use crate::api::ACTION_LIMIT;
use crate::form::{self, Form, Refusal};
use crate::frame::View;
use crate::parts::{self, Tone};
use crate::visit::Visit;
use crate::{address, payload, schedules, text, time};
use axum::response::Response;
use maud::{Markup, html};
use steadfast_proto::temporal::schedule::v1::schedule_action::Action;
use steadfast_proto::temporal::schedule::v1::{Schedule, ScheduleInfo, SchedulePatch};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Status;

const REFRESH_SECONDS: u32 = 3;
const NOTICES: [(&str, &str); 3] = [
    ("pause", "You paused the schedule."),
    ("unpause", "You resumed the schedule."),
    (
        "trigger",
        "You triggered the schedule. Its overlap policy decides whether a run starts.",
    ),
];

pub(crate) async fn show(visit: Visit) -> Response {
    let view = view(&visit, None).await;
    visit.show(view.live(REFRESH_SECONDS))
}

pub(crate) async fn pause(visit: Visit) -> Response {
    let mut patch = SchedulePatch::default();
    let action = if visit.form.get("action") == "unpause" {
        patch.unpause = "Resumed on the web page".to_owned();
        "unpause"
    } else {
        patch.pause = "Paused on the web page".to_owned();
        "pause"
    };
    match send(&visit, patch).await {
        Ok(()) => form::done(visit.here(), action),
        Err(status) => visit.show(view(&visit, Some(&status)).await),
    }
}

pub(crate) async fn ask_trigger(visit: Visit) -> Response {
    question(&visit, None)
}

fn question(visit: &Visit, refusal: Option<&Refusal>) -> Response {
    let (form, title) = (Form { visit, refusal }, "Trigger this schedule?");
    let content = html! {
        p {
            "The schedule " b { (text::whole(visit.field("id"))) } " starts a run now, also if it "
            "is paused. If a run is open, its overlap policy decides. You cannot undo this."
        }
        .buttons {
            button.primary { "Trigger the schedule" }
            a href=(own_page(visit)) { "Back to the schedule" }
        }
    };
    let body = html! { h1 { (title) } (form.around(&visit.here(), &content)) };
    visit.show(form.view(title, body))
}

pub(crate) async fn trigger(visit: Visit) -> Response {
    let patch = SchedulePatch {
        trigger_immediately: Some(Default::default()),
        ..SchedulePatch::default()
    };
    match send(&visit, patch).await {
        Ok(()) => form::done(own_page(&visit), "trigger"),
        Err(status) => question(&visit, Some(&status.into())),
    }
}

fn own_page(visit: &Visit) -> Address {
    visit.link(address::SCHEDULE).with("id", visit.field("id"))
}

async fn send(visit: &Visit, patch: SchedulePatch) -> Result<(), Status> {
    let request = wire::PatchScheduleRequest {
        namespace: visit.namespace.clone(),
        schedule_id: visit.field("id").to_owned(),
        patch: Some(patch),
        identity: form::IDENTITY.to_owned(),
        request_id: form::request_id(visit),
    };
    visit
        .api
        .within(ACTION_LIMIT)
        .patch_schedule(request)
        .await
        .map(drop)
}

async fn view(visit: &Visit, refused: Option<&Status>) -> View {
    let id = visit.field("id");
    let request = wire::DescribeScheduleRequest {
        namespace: visit.namespace.clone(),
        schedule_id: id.to_owned(),
    };
    let (schedule, info) = match visit.api.describe_schedule(request).await {
        Ok(found) => (
            found.schedule.unwrap_or_default(),
            found.info.unwrap_or_default(),
        ),
        Err(status) => return View::failed("Schedule", refused.unwrap_or(&status)),
    };
    let is_paused = schedule.state.as_ref().is_some_and(|state| state.paused);
    let body = html! {
        .title #title {
            h1 { (text::whole(id)) }
            (schedules::state(is_paused))
            form.buttons method="post" action=(visit.here()) {
                input type="hidden" name="request_id" value=(form::request_id(visit));
                @if is_paused { button name="action" value="unpause" { "Resume" } }
                @else { button name="action" value="pause" { "Pause" } }
                a.button href=(visit.link(address::TRIGGER).with("id", id)) { "Trigger" }
            }
        }
        @if let Some(status) = refused { (parts::alert(status)) }
        (parts::notice(visit, &NOTICES))
        (verdict(visit, is_paused, &info))
        (facts(visit, &schedule, &info))
        .columns #runs {
            section {
                h2 { @if is_paused { "Next times, if resumed" } @else { "Next times" } }
                @if info.future_action_times.is_empty() { p.nothing { "None." } }
                ul.times {
                    @for time in &info.future_action_times { li { (visit.now.stamp(Some(*time))) } }
                }
            }
            section { h2 { "Recent runs" } (recent(visit, &info)) }
        }
    };
    View::new(id, body).with_problem(refused)
}

fn verdict(visit: &Visit, is_paused: bool, info: &ScheduleInfo) -> Markup {
    let (tone, sentence) = match info.future_action_times.first() {
        _ if is_paused => (
            Tone::Warning,
            html! { "The schedule is paused, and starts no runs." },
        ),
        Some(next) => (
            Tone::Active,
            html! { "The next run is due at " (visit.now.stamp(Some(*next))) "." },
        ),
        None => (Tone::Neutral, html! { "The schedule has no more times." }),
    };
    parts::summary(tone, &sentence, &[])
}

fn facts(visit: &Visit, schedule: &Schedule, info: &ScheduleInfo) -> Markup {
    let start = match schedule.action.clone().and_then(|action| action.action) {
        Some(Action::StartWorkflow(start)) => start,
        None => Default::default(),
    };
    let (spec, state) = (
        schedule.spec.clone().unwrap_or_default(),
        schedule.state.clone().unwrap_or_default(),
    );
    let unless_zero = |count: i64| html! { @if count > 0 { (text::number(count)) } };
    let input = payload::pretty(start.input.as_ref());
    html! {
        (parts::facts(&[
            ("When", text::whole(&schedules::when(&spec))),
            ("From", visit.now.stamp(spec.start_time)),
            ("Until", visit.now.stamp(spec.end_time)),
            ("Jitter", html! {
                @if time::length(spec.jitter) > 0 { (time::duration(time::length(spec.jitter))) }
            }),
            ("Workflow type", text::whole(&start.workflow_type.unwrap_or_default().name)),
            ("Task queue", text::whole(&start.task_queue.unwrap_or_default().name)),
            ("Overlap policy", html! {
                (text::words(schedule.policies.unwrap_or_default().overlap_policy()))
            }),
            ("Runs started", html! { (text::number(info.action_count)) }),
            ("Runs left", html! {
                @if state.limited_actions { (text::number(state.remaining_actions)) }
            }),
            ("Skipped for overlap", unless_zero(info.overlap_skipped)),
            ("Missed", unless_zero(info.missed_catchup_window)),
            ("Buffered", unless_zero(info.buffer_size)),
            ("Note", html! { @if !state.notes.is_empty() { (text::whole(&state.notes)) } }),
        ]))
        @if !input.is_empty() {
            section #arguments { h2 { "Input" } (text::block(visit, "input", &input)) }
        }
    }
}

fn recent(visit: &Visit, info: &ScheduleInfo) -> Markup {
    let rows = html! {
        @for action in info.recent_actions.iter().rev() {
            @if let Some(run) = &action.start_workflow_result {
                tr data-key=(run.run_id) {
                    th scope="row" {
                        a href=(visit.run_link(address::WORKFLOW, run)) {
                            (text::name(&run.workflow_id))
                        }
                    }
                    td { (parts::run_state(action.start_workflow_status())) }
                    td.tight { (visit.now.stamp(action.actual_time)) }
                }
            }
        }
    };
    html! {
        @if rows.0.is_empty() { p.nothing { "None." } } @else {
            (parts::table("Recent runs", &["Workflow ID", "Status", "Started"], &rows))
            p {
                a href=(visit.filter_link("TemporalScheduledById", visit.field("id"))) {
                    "All runs"
                }
            }
        }
    }
}
