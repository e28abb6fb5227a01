//! The questions before a run is canceled or terminated, and the two actions.

use super::action::{self, Action};
use super::run::Run;
use crate::address;
use crate::api::ACTION_LIMIT;
use crate::form::{self, Form, Refusal};
use crate::visit::Visit;
use axum::response::Response;
use maud::html;
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Code;

struct Question {
    title: &'static str,
    consequence: &'static str,
    button: &'static str,
    /// Selects the notice on the next page.
    done: &'static str,
}

const CANCEL: Question = Question {
    title: "Cancel this workflow?",
    consequence: "The workflow's code receives the request, and can clean up before it ends. \
                  You cannot take the request back.",
    button: "Cancel the workflow",
    done: "cancel",
};

const TERMINATE: Question = Question {
    title: "Terminate this workflow?",
    consequence: "The run ends at once, and its code cannot clean up. By default its children \
                  are terminated too. You cannot undo this.",
    button: "Terminate the workflow",
    done: "terminate",
};

impl Question {
    async fn ask(&self, visit: &Visit, refusal: Option<&Refusal>) -> Response {
        let form = Form { visit, refusal };
        let action = Action {
            title: self.title,
            button: self.button,
            is_final: true,
            fields: html! {
                p { (self.consequence) }
                (form.line("reason", "Reason (optional)", "The history keeps it.", &[]))
            },
            answer: html! {},
        };
        action::page(&form, action).await
    }

    async fn conclude(&self, visit: &Visit, sent: Result<(), Refusal>) -> Response {
        match sent {
            Ok(()) => form::done(
                visit.run_link(address::WORKFLOW, &visit.execution()),
                self.done,
            ),
            Err(refusal) => self.ask(visit, Some(&refusal)).await,
        }
    }
}

pub(crate) async fn ask_cancel(visit: Visit) -> Response {
    CANCEL.ask(&visit, None).await
}

pub(crate) async fn ask_terminate(visit: Visit) -> Response {
    TERMINATE.ask(&visit, None).await
}

pub(crate) async fn cancel(visit: Visit) -> Response {
    CANCEL.conclude(&visit, send_cancel(&visit).await).await
}

pub(crate) async fn terminate(visit: Visit) -> Response {
    TERMINATE
        .conclude(&visit, send_terminate(&visit).await)
        .await
}

async fn send_cancel(visit: &Visit) -> Result<(), Refusal> {
    let request = wire::RequestCancelWorkflowExecutionRequest {
        namespace: visit.namespace.clone(),
        workflow_execution: Some(action::shown_run(visit)?),
        identity: form::IDENTITY.to_owned(),
        request_id: form::request_id(visit),
        reason: visit.field("reason").to_owned(),
        ..Default::default()
    };
    visit
        .api
        .within(ACTION_LIMIT)
        .request_cancel_workflow_execution(request)
        .await?;
    Ok(())
}

async fn send_terminate(visit: &Visit) -> Result<(), Refusal> {
    let request = wire::TerminateWorkflowExecutionRequest {
        namespace: visit.namespace.clone(),
        workflow_execution: Some(action::shown_run(visit)?),
        identity: form::IDENTITY.to_owned(),
        reason: visit.field("reason").to_owned(),
        ..Default::default()
    };
    let api = visit.api.within(ACTION_LIMIT);
    let Err(status) = api.terminate_workflow_execution(request).await else {
        return Ok(());
    };
    // This request has no id, so the server refuses a form that is sent twice.
    let is_terminated = |run: Run| run.info.status() == WorkflowExecutionStatus::Terminated;
    match status.code() == Code::NotFound && Run::describe(visit).await.is_ok_and(is_terminated) {
        true => Ok(()),
        false => Err(status.into()),
    }
}
