//! Tests what all services on the port for clients have in common: compression, the age of
//! connections, and the health that the node reports when it stops.

use crate::parts::as_bytes;
use crate::parts::options;
use as_bytes::AsBytes;
use bytes::Bytes;
use hyper_util::rt::{TokioExecutor, TokioIo};
use options::options;
use std::sync::Arc;
use std::time::Duration;
use steadfast::clock::RealClock;
use steadfast::node::{Environment, Node, NodeOptions};
use steadfast_proto::temporal::common::v1::WorkflowType;
use steadfast_proto::temporal::namespace::v1::UpdateNamespaceInfo;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};
use tonic::codec::CompressionEncoding::Gzip;
use tonic::transport::Channel;
use tonic::{Request, Streaming};
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};

/// Long enough for a slow machine.
const PATIENCE: Duration = Duration::from_secs(20);
/// Clients are asked to connect again after this time.
const CONNECTION_AGE: Duration = Duration::from_secs(300);

/// One method of each service, with a request.
const METHODS: [(&str, &[u8]); 6] = [
    (
        "temporal.api.workflowservice.v1.WorkflowService/GetSystemInfo",
        b"",
    ),
    (
        "temporal.api.operatorservice.v1.OperatorService/ListSearchAttributes",
        b"\x0a\x07default",
    ),
    ("grpc.health.v1.Health/Check", b""),
    ("steadfast.admin.v1.AdminService/Status", b""),
    // A request for the list of services.
    (
        "grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
        b"\x3a\x00",
    ),
    (
        "grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
        b"\x3a\x00",
    ),
];

async fn connect(node: &Node) -> Channel {
    let endpoint = Channel::from_shared(format!("http://{}", node.addresses().grpc));
    endpoint.unwrap().connect().await.unwrap()
}

#[tokio::test]
async fn each_service_accepts_and_sends_gzip() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(options(dir.path())).await.unwrap();
    let mut client = tonic::client::Grpc::new(connect(&node).await)
        .send_compressed(Gzip)
        .accept_compressed(Gzip);
    for (method, message) in METHODS {
        client.ready().await.unwrap();
        let message = futures::stream::iter([Bytes::from_static(message)]);
        let path = http::uri::PathAndQuery::try_from(format!("/{method}")).unwrap();
        let mut request = Request::new(message);
        request.set_timeout(PATIENCE);
        let answer = client.streaming(request, path, AsBytes).await;
        let answer = answer.unwrap_or_else(|status| panic!("{method}: {status:?}"));
        let encoding = answer.metadata().get("grpc-encoding");
        assert_eq!(encoding.unwrap(), "gzip", "{method}");
        let message = answer.into_inner().message().await;
        let message = message.unwrap_or_else(|status| panic!("{method}: {status:?}"));
        assert!(message.is_some_and(|bytes| !bytes.is_empty()), "{method}");
    }
    drop(client);
    node.stop().await;
}

#[tokio::test]
async fn a_large_answer_is_compressed_at_the_fastest_level() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(options(dir.path())).await.unwrap();
    let info = UpdateNamespaceInfo {
        data: [("text".to_owned(), "a".repeat(20_000))].into(),
        ..Default::default()
    };
    let update = wire::UpdateNamespaceRequest {
        namespace: "default".into(),
        update_info: Some(info.clone()),
        ..Default::default()
    };
    let mut client = WorkflowServiceClient::new(connect(&node).await).accept_compressed(Gzip);
    let updated = client.update_namespace(update).await.unwrap().into_inner();
    assert_eq!(updated.namespace_info.unwrap().data, info.data);

    let stream = TcpStream::connect(&node.addresses().grpc).await.unwrap();
    let (mut sender, connection) = h2::client::handshake(stream).await.unwrap();
    tokio::spawn(connection);
    let url = "http://node/temporal.api.workflowservice.v1.WorkflowService/DescribeNamespace";
    let request = http::Request::post(url).header("grpc-accept-encoding", "gzip");
    let sent = sender.send_request(request.body(()).unwrap(), false);
    let (answer, mut body) = sent.unwrap();
    let message = Bytes::from_static(b"\0\0\0\0\x09\x0a\x07default");
    body.send_data(message, true).unwrap();
    let mut answer = answer.await.unwrap().into_body();
    let data = answer.data().await.unwrap().unwrap();
    // gRPC's flag, and the byte XFL of gzip's header. tonic's own compression writes 0 there.
    assert_eq!((data[0], data[5 + 8]), (1, 4));
    drop((client, sender, body, answer));
    node.stop().await;
}

/// Otherwise a node that comes back would get no clients.
#[tokio::test(start_paused = true)]
async fn a_connection_ends_after_its_maximum_age() {
    let environment = Environment::embedded(Arc::new(RealClock::default())).unwrap();
    let node = Node::start_with(NodeOptions::embedded(), environment).await;
    let node = node.unwrap();
    let connection = TcpStream::connect(&node.addresses().grpc).await.unwrap();
    let begun = Instant::now();
    let client = hyper::client::conn::http2::Builder::new(TokioExecutor::new());
    let connected = client.handshake::<_, tonic::body::Body>(TokioIo::new(connection));
    let (_sender, connection) = connected.await.unwrap();
    timeout(2 * CONNECTION_AGE, connection).await.unwrap().ok();
    assert!(begun.elapsed() >= CONNECTION_AGE, "{:?}", begun.elapsed());
    node.stop().await;
}

/// A backup, or a watch of the health, may last much longer than a poll.
#[tokio::test(start_paused = true)]
async fn an_old_connection_gets_a_goaway_and_its_calls_go_on() {
    let environment = Environment::embedded(Arc::new(RealClock::default())).unwrap();
    let node = Node::start_with(NodeOptions::embedded(), environment)
        .await
        .unwrap();
    let stream = TcpStream::connect(&node.addresses().grpc).await.unwrap();
    stream.set_nodelay(true).unwrap();
    let (mut sender, connection) = h2::client::handshake(stream).await.unwrap();
    tokio::spawn(connection);
    let request = http::Request::post("http://node/grpc.health.v1.Health/Check");
    let (answer, mut body) = sender
        .send_request(request.body(()).unwrap(), false)
        .unwrap();

    sleep(CONNECTION_AGE + PATIENCE).await;
    let refusal = sender.clone().ready().await.unwrap_err();
    assert!(refusal.is_go_away() && refusal.is_remote(), "{refusal:?}");
    assert_eq!(refusal.reason(), Some(h2::Reason::NO_ERROR));

    sleep(CONNECTION_AGE).await;
    let empty_message = Bytes::from_static(&[0; 5]);
    body.send_data(empty_message, true).unwrap();
    let mut answer = answer.await.unwrap().into_body();
    while answer.data().await.transpose().unwrap().is_some() {}
    assert_eq!(
        answer.trailers().await.unwrap().unwrap()["grpc-status"],
        "0"
    );
    node.stop().await;
}

/// Waits until the node reports a status.
async fn hear(health: &mut Streaming<HealthCheckResponse>, status: ServingStatus) {
    let heard = async { while health.message().await.unwrap().unwrap().status() != status {} };
    let heard = timeout(PATIENCE, heard).await;
    heard.unwrap_or_else(|_| panic!("the node does not report {status:?}"));
}

async fn start_workflow(client: &mut WorkflowServiceClient<Channel>) {
    let request = wire::StartWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_id: "w".into(),
        workflow_type: Some(WorkflowType { name: "wf".into() }),
        task_queue: Some(TaskQueue {
            name: "q".into(),
            ..TaskQueue::default()
        }),
        ..Default::default()
    };
    client.start_workflow_execution(request).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_stops_first_reports_that_it_does_not_serve() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(options(dir.path())).await.unwrap();
    let channel = connect(&node).await;
    let mut watcher = HealthClient::new(channel.clone());
    let health = watcher.watch(HealthCheckRequest::default()).await;
    let mut health = health.unwrap().into_inner();
    hear(&mut health, ServingStatus::Serving).await;
    // A stop writes the changes since the last mark to a file. The first mark is taken soon after
    // the start, and the next one much later.
    while node.shard().store().marked_at().is_none() {
        sleep(Duration::from_millis(10)).await;
    }
    let mut client = WorkflowServiceClient::new(channel);
    start_workflow(&mut client).await;

    let mut stop = Box::pin(node.stop());
    // The stop goes on only when it is polled again.
    assert!(futures::poll!(&mut stop).is_pending());
    hear(&mut health, ServingStatus::NotServing).await;
    let answer = client.get_system_info(wire::GetSystemInfoRequest::default());
    answer.await.expect("calls are still answered");
    stop.await;
}

/// A watch has no end of its own, and a stop waits for running calls.
#[tokio::test]
async fn a_stop_ends_the_calls_that_watch_the_health() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(options(dir.path())).await.unwrap();
    let mut client = HealthClient::new(connect(&node).await);
    let health = client.watch(HealthCheckRequest::default()).await;
    let mut health = health.unwrap().into_inner();
    hear(&mut health, ServingStatus::Serving).await;
    node.stop().await;
    hear(&mut health, ServingStatus::NotServing).await;
    let end = timeout(PATIENCE, health.message()).await;
    assert!(end.expect("the call ends").unwrap().is_none());
}
