//! Tests whole nodes and the proxy with panics, full disks, bad links, few descriptors and pauses.

mod in_memory;
mod memory;
mod processes;

use std::time::Duration;
use steadfast::entropy::{Entropy, SeededEntropy};
use steadfast_proto::temporal::common::v1::{Payload, Payloads, WorkflowType};
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1::StartWorkflowExecutionRequest;
use tokio::time::{Instant, sleep};

/// Long enough for a slow machine.
const PATIENCE: Duration = Duration::from_secs(60);

async fn eventually(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !holds().await {
        assert!(Instant::now() < deadline, "not in time: {what}");
        sleep(Duration::from_millis(50)).await;
    }
}

fn start_request(number: u32, input_bytes: usize) -> StartWorkflowExecutionRequest {
    // Random bytes keep their size in compressed state files.
    let entropy = SeededEntropy::new(number.into());
    let bytes = std::iter::repeat_with(|| entropy.number().to_le_bytes()).flatten();
    let input = Payload {
        data: bytes.take(input_bytes).collect(),
        ..Payload::default()
    };
    StartWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_id: format!("w{number}"),
        workflow_type: Some(WorkflowType { name: "wf".into() }),
        task_queue: Some(TaskQueue {
            name: "q".into(),
            ..TaskQueue::default()
        }),
        input: Some(Payloads {
            payloads: vec![input],
        }),
        ..Default::default()
    }
}
