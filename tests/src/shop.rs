//! A shop for the tests of `examples/order_typescript`: three nodes and a payments server.

use crate::Error;
use crate::client::Client;
use crate::cluster::Cluster;
use crate::payments::Payments;
use crate::program::Program;
use crate::sdk::typescript;
use std::path::Path;
use std::time::Duration;
use steadfast_proto::temporal::enums::v1::{EventType, RetryState};
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_proto::temporal::history::v1::history_event::Attributes;

/// The queue of the order workers.
pub const QUEUE: &str = "checkout";

/// Three nodes and a payments server.
#[derive(Debug)]
pub struct Shop {
    pub cluster: Cluster,
    /// The server that the orders' charges go to.
    pub payments: Payments,
}

/// A started order.
#[derive(Debug)]
pub struct Order {
    pub workflow_id: String,
    pub run_id: String,
}

impl Shop {
    /// Starts the nodes and the payments server.
    ///
    /// # Errors
    /// [`Error`] when the nodes do not start.
    pub async fn open() -> Result<Self, Error> {
        let cluster = Cluster::start(3).await?;
        Ok(Self {
            cluster,
            payments: Payments::start().await?,
        })
    }

    /// Starts an order worker that is connected to one node.
    ///
    /// # Errors
    /// [`Error`] when the worker does not get ready.
    pub async fn worker(&self, node: u64, identity: &str) -> Result<Program, Error> {
        let mut command = typescript("order/out/worker.js")?;
        let bundle = command
            .get_args()
            .map(|it| Path::new(it).with_file_name("bundle.js"))
            .next();
        let mut worker = Program::start(
            identity,
            command
                .arg(identity)
                .envs(bundle.map(|path| ("WORKFLOW_BUNDLE", path)))
                .env("TEMPORAL_ADDRESS", &self.cluster.addresses(node).grpc)
                .env("BANK_URL", self.payments.url()),
        )?;
        worker
            .wait_for_line("ready", Duration::from_secs(60))
            .await?;
        Ok(worker)
    }

    /// Returns a client of all nodes.
    #[must_use]
    pub fn client(&self) -> Client {
        let ids = self.cluster.ids();
        let addresses: Vec<&str> = ids
            .iter()
            .map(|id| self.cluster.addresses(*id).grpc.as_str())
            .collect();
        Client::new(&addresses)
    }

    /// Starts an order.
    pub async fn order(&self, id: &str) -> Result<Order, Error> {
        start(&self.client(), id).await
    }

    /// Starts an order through one node.
    pub async fn order_at(&self, node: u64, id: &str) -> Result<Order, Error> {
        start(&Client::new(&[&self.cluster.addresses(node).grpc]), id).await
    }

    /// Waits up to two minutes for an order's end, and returns its history.
    pub async fn closed(&self, order: &Order) -> Result<Vec<HistoryEvent>, Error> {
        let limit = Duration::from_secs(120);
        self.client()
            .closed_history(&order.workflow_id, &order.run_id, limit)
            .await
    }

    /// Does the same, and checks that the order completed.
    ///
    /// # Panics
    /// When it ended in another way.
    pub async fn completed(&self, order: &Order) -> Result<Vec<HistoryEvent>, Error> {
        let history = self.closed(order).await?;
        let last = history.last().map(HistoryEvent::event_type);
        assert_eq!(last, Some(EventType::WorkflowExecutionCompleted));
        Ok(history)
    }

    /// Returns all nodes except one.
    #[must_use]
    pub fn others(&self, but: u64) -> Vec<u64> {
        self.cluster
            .ids()
            .into_iter()
            .filter(|id| *id != but)
            .collect()
    }
}

async fn start(client: &Client, id: &str) -> Result<Order, Error> {
    let arguments = [serde_json::json!({ "id": id, "cents": 1999 })];
    let run_id = client.start("checkout", id, QUEUE, &arguments).await?;
    Ok(Order {
        workflow_id: id.to_owned(),
        run_id,
    })
}

/// Returns the types of the events.
#[must_use]
pub fn event_types(history: &[HistoryEvent]) -> Vec<EventType> {
    history.iter().map(HistoryEvent::event_type).collect()
}

/// Returns the result of a completed workflow as JSON text.
#[must_use]
pub fn result(history: &[HistoryEvent]) -> String {
    match history.last().and_then(|event| event.attributes.as_ref()) {
        Some(Attributes::WorkflowExecutionCompletedEventAttributes(completed)) => {
            let payloads = completed.result.clone().unwrap_or_default().payloads;
            String::from_utf8_lossy(&payloads[0].data).into_owned()
        }
        other => format!("not completed: {other:?}"),
    }
}

/// Returns the attempt in each activity's started event, in order.
#[must_use]
pub fn started_attempts(history: &[HistoryEvent]) -> Vec<i32> {
    let attempt = |event: &HistoryEvent| match event.attributes.as_ref() {
        Some(Attributes::ActivityTaskStartedEventAttributes(started)) => Some(started.attempt),
        _ => None,
    };
    history.iter().filter_map(attempt).collect()
}

/// Returns the identities in the started events of workflow tasks, in order.
#[must_use]
pub fn workflow_task_identities(history: &[HistoryEvent]) -> Vec<String> {
    let identity = |event: &HistoryEvent| match event.attributes.as_ref() {
        Some(Attributes::WorkflowTaskStartedEventAttributes(started)) => {
            Some(started.identity.clone())
        }
        _ => None,
    };
    history.iter().filter_map(identity).collect()
}

/// Returns whether an activity failed because it had no attempts left.
#[must_use]
pub fn failed_with_maximum_attempts(history: &[HistoryEvent]) -> bool {
    history.iter().any(|event| match event.attributes.as_ref() {
        Some(Attributes::ActivityTaskFailedEventAttributes(failed)) => {
            failed.retry_state() == RetryState::MaximumAttemptsReached
        }
        _ => false,
    })
}
