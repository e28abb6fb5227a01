//! Stored completion callbacks: one waits for the end of its workflow, and one for another attempt.

use super::journey::Journey;
use super::objects::{queue, until};
use super::settings::set;
use axum::http::StatusCode;
use steadfast_proto::temporal::common::v1::WorkflowType;
use steadfast_proto::temporal::enums::v1::CallbackState;
use steadfast_proto::temporal::workflowservice::v1::StartWorkflowExecutionRequest;
use steadfast_sdk::Client;
use steadfast_tests::receiver::Receiver;

const WAITING: &str = "calls-back-later";
const RETRIED: &str = "calls-back-again";

/// The stored URLs name a port. No other test uses this host, so that port stays free.
pub(super) async fn failing_receiver() -> Receiver {
    let receiver = Receiver::start("127.0.7.1:0", StatusCode::SERVICE_UNAVAILABLE);
    receiver.await.unwrap()
}

pub(super) async fn create(client: &Client, address: &str, receiver: &Receiver) {
    set(address, "callback.allowedAddresses", &receiver.allowed()).await;
    for id in [WAITING, RETRIED] {
        let request = StartWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_id: id.into(),
            workflow_type: Some(WorkflowType { name: "W".into() }),
            task_queue: queue("nobody"),
            request_id: id.into(),
            completion_callbacks: vec![receiver.callback()],
            ..Default::default()
        };
        let mut service = client.raw().service(0);
        service.start_workflow_execution(request).await.unwrap();
    }
    terminate(client, RETRIED).await;
    wait_for_state(client, RETRIED, CallbackState::BackingOff).await;
}

/// Checks that both callbacks arrive.
pub(super) async fn finish(client: &Client, receiver: Receiver) {
    wait_for_state(client, RETRIED, CallbackState::Succeeded).await;
    assert_eq!(
        std::mem::take(&mut receiver.state.lock().1)["x-order"],
        "17"
    );
    wait_for_state(client, WAITING, CallbackState::Standby).await;
    terminate(client, WAITING).await;
    wait_for_state(client, WAITING, CallbackState::Succeeded).await;
    assert_eq!(receiver.state.lock().1["x-order"], "17");
}

async fn terminate(client: &Client, id: &str) {
    let run = client.workflow::<Journey, Vec<String>>(id);
    run.terminate("calls back").await.unwrap();
}

async fn wait_for_state(client: &Client, id: &str, state: CallbackState) {
    let run = client.workflow::<Journey, Vec<String>>(id);
    let is_there = async || run.describe().await.unwrap().details().callbacks[0].state() == state;
    until(&format!("the callback of {id} is {state:?}"), is_there).await;
}
