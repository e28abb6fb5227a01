//! The form that starts a workflow.

use crate::address;
use crate::api::ACTION_LIMIT;
use crate::form::{self, Form, Refusal};
use crate::visit::Visit;
use axum::response::Response;
use maud::html;
use steadfast_proto::temporal::common::v1::{WorkflowExecution, WorkflowType};
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;

const TITLE: &str = "Start a workflow";

pub(crate) async fn show(visit: Visit) -> Response {
    page(&visit, None)
}

fn page(visit: &Visit, refusal: Option<&Refusal>) -> Response {
    let form = Form { visit, refusal };
    let fields = html! {
        (form.line("type", "Workflow type", "", &[]))
        (form.line("task_queue", "Task queue", "", &[]))
        (form.line("id", "Workflow ID (optional)", "The default is a random ID.", &[]))
        (form.input())
        .buttons {
            button.primary { "Start" }
            a href=(visit.link(address::WORKFLOWS)) { "Back to the workflows" }
        }
    };
    let body = html! { h1 { (TITLE) } (form.around(&visit.link(address::START), &fields)) };
    visit.show(form.view(TITLE, body))
}

pub(crate) async fn start(visit: Visit) -> Response {
    match send(&visit).await {
        Ok(run) => form::done(visit.run_link(address::WORKFLOW, &run), "start"),
        Err(refusal) => page(&visit, Some(&refusal)),
    }
}

async fn send(visit: &Visit) -> Result<WorkflowExecution, Refusal> {
    let request_id = form::request_id(visit);
    // A form that is sent twice must name the same workflow.
    let workflow_id = form::required(visit, "id").unwrap_or_else(|_| request_id.clone());
    let request = wire::StartWorkflowExecutionRequest {
        namespace: visit.namespace.clone(),
        workflow_id: workflow_id.clone(),
        workflow_type: Some(WorkflowType {
            name: form::required(visit, "type")?,
        }),
        task_queue: Some(TaskQueue {
            name: form::required(visit, "task_queue")?,
            ..TaskQueue::default()
        }),
        input: form::input(visit)?,
        identity: form::IDENTITY.to_owned(),
        request_id,
        ..Default::default()
    };
    let api = visit.api.within(ACTION_LIMIT);
    let run_id = api.start_workflow_execution(request).await?.run_id;
    Ok(WorkflowExecution {
        workflow_id,
        run_id,
    })
}
