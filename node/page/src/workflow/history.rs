//! Reads the pages of a history.

use super::run::Run;
use crate::api::Api;
use crate::visit::Visit;
use bytes::Bytes;
use prost::Message;
use steadfast_gateway::Payloads;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Status;

/// The server's largest page. A batch is the events of one mutation.
const BATCHES_MAX: i64 = 256;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    OldestFirst,
    NewestFirst,
}

/// A page can have 50,000 small events, and a decoded one takes over a KiB. So an event stays
/// encoded until a view needs it.
pub(super) struct Encoded {
    pub(super) id: i64,
    pub(super) bytes: Bytes,
}

/// Temporal's `History`.
#[derive(Message)]
struct Events {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    events: Vec<Bytes>,
}

/// The first field of Temporal's `HistoryEvent`.
#[derive(Message)]
struct EventId {
    #[prost(int64, tag = "1")]
    event_id: i64,
}

pub(super) struct Page {
    pub(super) events: Vec<Encoded>,
    /// Empty after the last page.
    pub(super) next_token: Bytes,
    /// Only a page with the oldest events first says this.
    pub(super) is_archived: bool,
}

/// The history of a run, up to the event that its description counted. So all parts of a page
/// agree, and none shows the events that the server makes up for a workflow task that it retries.
pub(super) struct Source {
    api: Api,
    namespace: String,
    execution: WorkflowExecution,
    last_event_id: i64,
    /// At least the number of batches.
    transitions: i64,
}

impl Source {
    pub(super) fn of(visit: &Visit, run: &Run) -> Self {
        Self {
            api: visit.api.clone(),
            namespace: visit.namespace.clone(),
            execution: run.execution.clone(),
            last_event_id: run.info.history_length,
            transitions: run.info.state_transition_count,
        }
    }

    /// Reads about so many events. The server counts batches, so a page can have far more.
    pub(super) async fn page(
        &self,
        order: Order,
        events: usize,
        token: Bytes,
    ) -> Result<Page, Status> {
        let batches = (events as i64).saturating_mul(self.transitions) / self.last_event_id.max(1);
        let batches = batches.clamp(1, BATCHES_MAX) as i32;
        let (namespace, execution) = (self.namespace.clone(), Some(self.execution.clone()));
        let (history, next_token, is_archived) = match order {
            Order::OldestFirst => {
                let request = wire::GetWorkflowExecutionHistoryRequest {
                    namespace,
                    execution,
                    maximum_page_size: batches,
                    next_page_token: token,
                    ..Default::default()
                };
                let page = self.api.get_workflow_execution_history(request).await?;
                (page.history, page.next_page_token, page.archived)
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
                (page.history, page.next_page_token, false)
            }
        };
        let mut events = Vec::new();
        for bytes in Events::decode(history).map_err(damaged)?.events {
            let id = EventId::decode(&*bytes).map_err(damaged)?.event_id;
            if id <= self.last_event_id {
                events.push(Encoded { id, bytes });
            }
        }
        Ok(Page {
            events,
            next_token,
            is_archived,
        })
    }
}

fn damaged(error: prost::DecodeError) -> Status {
    Status::internal(format!("The history cannot be decoded: {error}"))
}

impl Page {
    /// Decodes the first events.
    pub(super) fn decode(&self, events_max: usize) -> Result<Vec<HistoryEvent>, Status> {
        let events = self.events.iter().take(events_max);
        events
            .map(|event| HistoryEvent::decode(event.bytes.clone()).map_err(damaged))
            .collect()
    }
}

/// Returns an encoded event in Temporal's JSON form.
pub(super) fn to_json(event: &[u8], payloads: Payloads) -> Result<String, Status> {
    let name = <HistoryEvent as prost::Name>::full_name();
    match steadfast_gateway::to_text(&name, event, payloads) {
        Ok(json) => Ok(String::from_utf8_lossy(&json).into_owned()),
        Err(error) => Err(Status::internal(format!(
            "An event has no JSON form: {error}"
        ))),
    }
}
