//! The page around a form that acts on a run.

use super::run::Run;
use crate::form::{Form, Refusal};
use crate::frame::View;
use crate::visit::Visit;
use crate::{address, parts, text};
use axum::response::Response;
use maud::{Markup, html};
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use tonic::{Code, Status};

pub(super) struct Action<'a> {
    pub(super) title: &'a str,
    pub(super) button: &'a str,
    /// Whether the action cannot be undone.
    pub(super) is_final: bool,
    pub(super) fields: Markup,
    /// What the last request returned.
    pub(super) answer: Markup,
}

/// Shows the form, bound to the run that the visitor sees.
pub(super) async fn page(form: &Form<'_>, action: Action<'_>) -> Response {
    let visit = form.visit;
    let (execution, subject) = match (Run::describe(visit).await, form.refusal) {
        (Ok(run), _) => (run.execution.clone(), subject(visit, &run)),
        // What the visitor typed must survive an outage.
        (Err(status), Some(_)) if status.code() != Code::NotFound => (visit.execution(), html! {}),
        (Err(status), _) => return visit.show(View::failed(action.title, &status)),
    };
    let content = html! {
        (action.fields)
        .buttons {
            button.primary.danger[action.is_final] { (action.button) }
            a href=(visit.run_link(address::WORKFLOW, &execution)) { "Back to the workflow" }
        }
    };
    let body = html! {
        h1 { (action.title) }
        (subject)
        (action.answer)
        (form.around(&visit.run_link(&visit.address.path, &execution), &content))
    };
    visit.show(form.view(action.title, body))
}

fn subject(visit: &Visit, run: &Run) -> Markup {
    parts::facts(&[
        ("Workflow ID", text::whole(&run.execution.workflow_id)),
        ("Status", parts::run_state(run.info.status())),
        ("Type", text::name(run.workflow_type())),
        ("Started", visit.now.stamp(run.info.start_time)),
        ("Run ID", text::whole(&run.execution.run_id)),
    ])
}

/// Returns the run that the form showed, so that a newer run of the id is not hit by accident.
pub(super) fn shown_run(visit: &Visit) -> Result<WorkflowExecution, Refusal> {
    let shown = Some(visit.execution()).filter(|run| !run.run_id.is_empty());
    let missing = "The form named no run. Check the run above, and send the form again.";
    shown.ok_or_else(|| Status::invalid_argument(missing).into())
}
