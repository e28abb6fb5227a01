//! The forms that send a signal or a query to a run.

use super::action::{self, Action};
use crate::api::ACTION_LIMIT;
use crate::form::{self, Form, Refusal};
use crate::visit::Visit;
use crate::{address, payload, text};
use axum::response::Response;
use maud::{Markup, html};
use steadfast_proto::temporal::common::v1::Payloads;
use steadfast_proto::temporal::query::v1::WorkflowQuery;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Code;

/// SDKs answer these queries themselves.
pub(super) const STACK_TRACE: &str = "__stack_trace";
const METADATA: &str = "__temporal_workflow_metadata";

pub(crate) async fn ask_signal(visit: Visit) -> Response {
    signal_page(&visit, None).await
}

async fn signal_page(visit: &Visit, refusal: Option<&Refusal>) -> Response {
    let form = Form { visit, refusal };
    let action = Action {
        title: "Send a signal",
        button: "Send the signal",
        is_final: false,
        fields: html! { (form.line("name", "Signal name", "", &[])) (form.input()) },
        answer: html! {},
    };
    action::page(&form, action).await
}

pub(crate) async fn signal(visit: Visit) -> Response {
    let send = async {
        let request = wire::SignalWorkflowExecutionRequest {
            namespace: visit.namespace.clone(),
            workflow_execution: Some(visit.execution()),
            signal_name: form::required(&visit, "name")?,
            input: form::input(&visit)?,
            identity: form::IDENTITY.to_owned(),
            request_id: form::request_id(&visit),
            ..Default::default()
        };
        Ok(visit
            .api
            .within(ACTION_LIMIT)
            .signal_workflow_execution(request)
            .await?)
    };
    match send.await {
        Ok(_) => form::done(
            visit.run_link(address::WORKFLOW, &visit.execution()),
            "signal",
        ),
        Err(refusal) => signal_page(&visit, Some(&refusal)).await,
    }
}

pub(crate) async fn ask_query(visit: Visit) -> Response {
    query_page(&visit, None, html! {}).await
}

async fn query_page(visit: &Visit, refusal: Option<&Refusal>, answer: Markup) -> Response {
    let form = Form { visit, refusal };
    let hint = format!("{METADATA} lists the names. A worker must run to answer.");
    let action = Action {
        title: "Run a query",
        button: "Run the query",
        is_final: false,
        fields: html! {
            (form.line("name", "Query name", &hint, &[STACK_TRACE, METADATA])) (form.input())
        },
        answer,
    };
    action::page(&form, action).await
}

/// A query changes nothing, so its answer needs no redirect.
pub(crate) async fn query(visit: Visit) -> Response {
    match send_query(&visit).await {
        Ok(result) => {
            let shown = match result.as_ref().map(|result| &result.payloads[..]) {
                Some([trace]) if visit.field("name") == STACK_TRACE => payload::unquoted(trace),
                Some([]) | None => "(no value)".to_owned(),
                Some(_) => payload::pretty(result.as_ref()),
            };
            let answer = html! { section #answer { h2 { "Answer" } (text::lines(&shown)) } };
            query_page(&visit, None, answer).await
        }
        Err(refusal) => query_page(&visit, Some(&refusal), html! {}).await,
    }
}

async fn send_query(visit: &Visit) -> Result<Option<Payloads>, Refusal> {
    let request = wire::QueryWorkflowRequest {
        namespace: visit.namespace.clone(),
        execution: Some(visit.execution()),
        query: Some(WorkflowQuery {
            query_type: form::required(visit, "name")?,
            query_args: form::input(visit)?,
            header: None,
        }),
        ..Default::default()
    };
    match visit.api.within(ACTION_LIMIT).query_workflow(request).await {
        Ok(answer) => Ok(answer.query_result),
        Err(status) if status.code() == Code::DeadlineExceeded => Err(Refusal::of(
            "name",
            "No worker answered in time. Check that one polls the task queue.",
        )),
        Err(status) => Err(status.into()),
    }
}
