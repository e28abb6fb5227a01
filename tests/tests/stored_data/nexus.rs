//! A stored Nexus endpoint with two operations: one has started, and one waits for a handler.

use super::journey::{ENDPOINT, Journey, TRIP, Workers, result_of};
use super::objects::until;
use super::record::start;
use steadfast_proto::temporal::enums::v1::PendingNexusOperationState as State;
use steadfast_sdk::client::endpoint::EndpointTarget;
use steadfast_sdk::nexus::Started;
use steadfast_sdk::{Client, NexusContext, Result, Worker};

const HANDLERS: &str = "handlers";

/// Starts a journey of one step.
async fn trip(context: NexusContext, step: String) -> Result<Started<Vec<String>>> {
    let options = context.start_options().id(format!("trip-{step}"));
    context
        .start_workflow(Journey::RUN, vec![step], options)
        .await
}

fn serve(client: &Client) -> Workers {
    let worker = Worker::builder(client, HANDLERS).workflow::<Journey>();
    Workers::start([worker.nexus_workflow_operation(TRIP, trip).build().unwrap()])
}

/// Starts a workflow, and waits until its operation has this state.
async fn order(client: &Client, id: &str, step: &str, state: State) {
    let run = start(client, id, &[step]).await;
    let is_there = async || {
        let described = run.describe().await.unwrap();
        let pending = &described.details().pending_nexus_operations;
        pending.first().is_some_and(|it| it.state() == state)
    };
    until(&format!("the operation of {id} is {state:?}"), is_there).await;
}

pub(super) async fn create(client: &Client) {
    let target = EndpointTarget::worker("default", HANDLERS);
    client
        .create_nexus_endpoint(ENDPOINT, target)
        .await
        .unwrap();
    let handler = serve(client);
    order(client, "order-started", "order:wait", State::Started).await;
    handler.stop().await;
    order(client, "order-scheduled", "order:nap:1", State::Scheduled).await;
}

/// Checks that both operations end. A worker must serve the queue of their callers.
pub(super) async fn finish(client: &Client) {
    let endpoint = client.nexus_endpoint(ENDPOINT).await.unwrap().unwrap();
    assert_eq!(
        endpoint.target(),
        Some(EndpointTarget::worker("default", HANDLERS))
    );
    let handler = serve(client);
    let started = client.workflow::<Journey, Vec<String>>("trip-wait");
    started.signal(Journey::GO, ()).await.unwrap();
    assert_eq!(result_of(client, "order-started").await, ["went"]);
    assert_eq!(result_of(client, "order-scheduled").await, ["slept"]);
    handler.stop().await;
}
