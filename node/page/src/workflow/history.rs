//! Reads the pages of a history.

use super::run::Run;
use crate::api::Api;
use crate::visit::Visit;
use bytes::Bytes;
use prost::Message;
use steadfast_gateway::Payloads;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::history::v1::{History, HistoryEvent};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Status;

/// The server's largest page. A batch is the events of one mutation.
pub(super) const BATCHES_MAX: i32 = 256;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    OldestFirst,
    NewestFirst,
}

pub(super) struct Page {
    pub(super) events: Vec<HistoryEvent>,
    /// Empty after the last page.
    pub(super) next_token: Bytes,
}

/// The history of a run, up to the event that its description counted. So all parts of a page
/// agree, and none shows the events that the server makes up for a workflow task that it retries.
pub(super) struct Source {
    api: Api,
    namespace: String,
    execution: WorkflowExecution,
    last_event_id: i64,
}

impl Source {
    pub(super) fn of(visit: &Visit, run: &Run) -> Self {
        Self {
            api: visit.api.clone(),
            namespace: visit.namespace.clone(),
            execution: run.execution.clone(),
            last_event_id: run.info.history_length,
        }
    }

    pub(super) async fn page(
        &self,
        order: Order,
        batches: i32,
        token: Bytes,
    ) -> Result<Page, Status> {
        let (namespace, execution) = (self.namespace.clone(), Some(self.execution.clone()));
        let (history, next_token) = match order {
            Order::OldestFirst => {
                let request = wire::GetWorkflowExecutionHistoryRequest {
                    namespace,
                    execution,
                    maximum_page_size: batches,
                    next_page_token: token,
                    ..Default::default()
                };
                let page = self.api.get_workflow_execution_history(request).await?;
                (page.history, page.next_page_token)
            }
            Order::NewestFirst => {
                let request = wire::GetWorkflowExecutionHistoryReverseRequest {
                    namespace,
                    execution,
                    maximum_page_size: batches,
                    next_page_token: token,
                };
                let page = self
                    .api
                    .get_workflow_execution_history_reverse(request)
                    .await?;
                (page.history, page.next_page_token)
            }
        };
        let damaged = |error| Status::internal(format!("The history cannot be decoded: {error}"));
        let mut events = History::decode(history).map_err(damaged)?.events;
        events.retain(|event| event.event_id <= self.last_event_id);
        Ok(Page { events, next_token })
    }
}

/// Returns an event in Temporal's JSON form.
pub(super) fn to_json(event: &HistoryEvent, payloads: Payloads) -> Result<String, Status> {
    let name = <HistoryEvent as prost::Name>::full_name();
    let json = steadfast_gateway::to_text(&name, &event.encode_to_vec(), payloads);
    json.map(|json| String::from_utf8_lossy(&json).into_owned())
        .map_err(|error| {
            Status::internal(format!(
                "Event {} has no JSON form: {error}",
                event.event_id
            ))
        })
}
