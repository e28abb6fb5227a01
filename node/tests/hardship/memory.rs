//! A real node with the smallest memory budget, and many times that in calls at once.

use crate::hardship::{eventually, start_request};
use futures::future::join_all;
use std::time::Duration;
use steadfast::sizes::MEMORY_MIB_MIN;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use steadfast_test_nodes::{Addresses, Process, peak_rss_kib, server, without_settings};
use tokio::time::sleep;
use tonic::Code;
use tonic::transport::Channel;

const INPUT_BYTES: usize = 2_000_000;
const WORKFLOWS: u32 = 200;
const READERS: u32 = 400;
const CONNECTIONS: usize = 4;

type Client = WorkflowServiceClient<Channel>;

/// Repeats a refused start, as an SDK does.
async fn start(mut client: Client, mut request: wire::StartWorkflowExecutionRequest, number: u32) {
    request.workflow_id = format!("w{number}");
    let mut pause = Duration::from_millis(100 + 10 * u64::from(number));
    while let Err(status) = client.start_workflow_execution(request.clone()).await {
        assert_eq!(status.code(), Code::ResourceExhausted, "{status}");
        sleep(pause).await;
        pause = pause.mul_f64(1.2);
    }
}

async fn read(mut client: Client, number: u32) {
    let request = wire::GetWorkflowExecutionHistoryRequest {
        namespace: "default".into(),
        execution: Some(WorkflowExecution {
            workflow_id: format!("w{}", number % WORKFLOWS),
            run_id: String::new(),
        }),
        ..Default::default()
    };
    let answer = client.get_workflow_execution_history(request).await;
    assert!(prost::Message::encoded_len(answer.unwrap().get_ref()) > INPUT_BYTES);
}

#[tokio::test]
async fn a_node_keeps_its_budget_under_floods_of_large_requests_and_answers() {
    let dir = tempfile::tempdir().unwrap();
    let addresses = Addresses::on_loopback(1).unwrap().remove(0);
    let mut command = without_settings(env!("CARGO_BIN_EXE_steadfast"));
    server(&mut command, "test", 1, &addresses, dir.path())
        .args(["--initial-members", &format!("1={}", addresses.raft)])
        .args(["--memory-mib", &MEMORY_MIB_MIN.to_string()]);
    let node = Process::start("node", &mut command).unwrap();
    let connect = || {
        let endpoint = Channel::from_shared(format!("http://{}", addresses.grpc));
        Client::new(endpoint.unwrap().connect_lazy())
    };
    let small = || start_request(WORKFLOWS, 1);
    let serves = async || connect().start_workflow_execution(small()).await.is_ok();
    eventually("the node serves", serves).await;
    let clients: Vec<_> = std::iter::repeat_with(connect).take(CONNECTIONS).collect();
    let client = |number: u32| clients[number as usize % CONNECTIONS].clone();
    let peak_mib = || peak_rss_kib(node.pid()).unwrap() >> 10;

    let request = start_request(0, INPUT_BYTES);
    join_all((0..WORKFLOWS).map(|number| start(client(number), request.clone(), number))).await;
    let after_starts = peak_mib();
    join_all((0..READERS).map(|number| read(client(number), number))).await;
    let peaks = [after_starts, peak_mib()];
    assert!(peaks[1] <= MEMORY_MIB_MIN, "{peaks:?}");
}
