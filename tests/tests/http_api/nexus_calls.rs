//! The HTTP calls of a node. Standalone operations are the callers, and the servers are the test's own.

use crate::http_api::nexus::{answer, create_endpoint, poll, start_of, started};
use crate::http_api::port::{JSON, Port};
use crate::security::secured::{self, LIMIT};
use axum::extract::{Request as HttpRequest, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use serde_json::json;
use steadfast_proto::temporal::common::v1::{Callback, Payload, callback};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::nexus::v1::endpoint_target::{External, Variant};
use steadfast_proto::temporal::nexus::v1::{NexusOperationExecutionInfo, request};
use steadfast_proto::temporal::operatorservice::v1::operator_service_client::OperatorServiceClient;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::poll_nexus_operation_execution_response::Outcome;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use steadfast_tests::client::json as payload;
use steadfast_tests::cluster::{Cluster, connect};
use steadfast_tests::command::steadfast;
use steadfast_tests::{Error, wait_for};
use tokio::sync::mpsc;
use tonic::transport::Channel;

/// A node with an endpoint `far`.
struct Caller {
    cluster: Cluster,
    service: WorkflowServiceClient<Channel>,
}

impl Caller {
    async fn new(url: impl FnOnce(&Cluster) -> String) -> Self {
        let cluster = Cluster::start(1).await.unwrap();
        let channel = connect(&cluster.addresses(1).grpc).await.unwrap();
        let url = url(&cluster);
        let endpoint = create_endpoint("far", Variant::External(External { url }));
        let mut operator = OperatorServiceClient::new(channel.clone());
        operator.create_nexus_endpoint(endpoint).await.unwrap();
        let own = &cluster.addresses(1).http;
        let template = format!("http://{own}/namespaces/{{{{.NamespaceName}}}}/nexus/callback");
        let service = WorkflowServiceClient::new(channel);
        let caller = Self { cluster, service };
        let key = "component.nexusoperations.callback.endpoint.template";
        caller.set(key, template.into()).await;
        let key = "nexusoperation.enableStandalone";
        caller.set(key, true.into()).await;
        caller
    }

    async fn set(&self, key: &str, value: serde_json::Value) {
        let address = format!("--address={}", self.cluster.addresses(1).grpc);
        let args = [
            "cluster",
            "config",
            "set",
            key,
            &value.to_string(),
            &address,
        ];
        steadfast(&args).await.unwrap().succeeded().unwrap();
    }

    async fn allow(&self, address: &str) {
        let list = json!([{"Pattern": address, "AllowInsecure": true}]);
        self.set("callback.allowedAddresses", list).await;
    }

    /// The operation has its name as its id.
    async fn start(&self, name: &str, header: &[(&str, &str)]) {
        let header = header
            .iter()
            .map(|(key, it)| (key.to_string(), it.to_string()));
        let request = wire::StartNexusOperationExecutionRequest {
            namespace: "default".to_owned(),
            operation_id: name.to_owned(),
            endpoint: "far".to_owned(),
            service: "a b".to_owned(),
            operation: name.to_owned(),
            input: Some(payload(&json!("in"))),
            nexus_header: header.collect(),
            ..Default::default()
        };
        let mut service = self.service.clone();
        let started = service.start_nexus_operation_execution(request).await;
        assert!(started.unwrap().into_inner().started);
    }

    async fn outcome(&self, name: &str) -> Result<Payload, Box<Failure>> {
        let request = wire::PollNexusOperationExecutionRequest {
            namespace: "default".to_owned(),
            operation_id: name.to_owned(),
            ..Default::default()
        };
        let mut service = self.service.clone();
        let polled = service.poll_nexus_operation_execution(request).await;
        let polled = polled.unwrap().into_inner();
        let context = polled.propagated_nexus_serialization_context.unwrap();
        let names = [context.endpoint, context.service, context.operation];
        assert_eq!(names, ["far", "a b", name]);
        match polled.outcome.unwrap() {
            Outcome::Result(result) => Ok(result),
            Outcome::Failure(failure) => Err(Box::new(failure)),
        }
    }

    /// Waits for the failure of an attempt, after which the operation goes on.
    async fn retried(&self, name: &str) -> String {
        let look = async || {
            let request = wire::DescribeNexusOperationExecutionRequest {
                namespace: "default".to_owned(),
                operation_id: name.to_owned(),
                ..Default::default()
            };
            let mut service = self.service.clone();
            let described = service.describe_nexus_operation_execution(request).await;
            match described.unwrap().into_inner().info {
                Some(NexusOperationExecutionInfo {
                    last_attempt_failure: Some(failure),
                    close_time: None,
                    ..
                }) => Ok(failure.message),
                other => Err(Error::TimedOut(format!("{other:?}"))),
            }
        };
        wait_for(LIMIT, look).await.unwrap()
    }
}

type Seen = (String, HeaderMap);

/// Starts a server that answers by the end of the path, and reports each request.
async fn handler() -> (String, mpsc::UnboundedReceiver<Seen>) {
    async fn serve(State(seen): State<mpsc::UnboundedSender<Seen>>, it: HttpRequest) -> Response {
        seen.send((it.uri().to_string(), it.headers().clone())).ok();
        let json = [("content-type", "application/json")];
        match it.uri().path().rsplit('/').next().unwrap() {
            "moved" => (StatusCode::TEMPORARY_REDIRECT, [("location", "/else")]).into_response(),
            "large" => (json, " ".repeat((2 << 20) + 1)).into_response(),
            "refuse" => (StatusCode::BAD_REQUEST, json, r#"{"message":"no"}"#).into_response(),
            _ => (json, "7").into_response(),
        }
    }
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (seen_tx, seen_rx) = mpsc::unbounded_channel();
    let router = axum::Router::new().fallback(serve).with_state(seen_tx);
    tokio::spawn(axum::serve(listener, router).into_future());
    (address, seen_rx)
}

#[tokio::test]
async fn calls_go_only_to_allowed_addresses_and_users_text_stays_text() {
    let (address, mut seen) = handler().await;
    let caller = Caller::new(|_| format!("http://{address}/base")).await;
    let header = [("Host", "other"), ("Content-Length", "0"), ("X-Own", "b")];
    caller.start("../x?", &header).await;
    assert!(caller.retried("../x?").await.contains("does not match any"));
    assert!(seen.is_empty());

    caller.allow(&address).await;
    assert_eq!(caller.outcome("../x?").await, Ok(payload(&json!(7))));
    let (target, headers) = seen.recv().await.unwrap();
    assert!(target.starts_with("/base/a%20b/..%2Fx%3F?callback=http%3A"));
    let sent = ["host", "content-length", "x-own"].map(|name| &headers[name]);
    assert_eq!(sent, [&*address, "4", "b"]);

    caller.start("split", &[("a", "b\r\nx-more: c")]).await;
    let failure = caller.outcome("split").await.unwrap_err();
    assert_eq!(failure.message, "HTTP cannot carry the header \"a\"");
    assert!(seen.is_empty());

    caller.start("large", &[]).await;
    let failure = caller.outcome("large").await.unwrap_err();
    assert_eq!(failure.message, "http: response body too large");
    caller.start("refuse", &[]).await;
    let failure = caller.outcome("refuse").await.unwrap_err();
    assert_eq!(failure.cause.unwrap().message, "no");
    caller.start("moved", &[]).await;
    let failure = caller.retried("moved").await;
    assert_eq!(failure, "unexpected response status: 307");
    while let Ok((target, _)) = seen.try_recv() {
        assert!(target.starts_with("/base/"), "{target}");
    }

    let count = wire::CountNexusOperationExecutionsRequest {
        namespace: "default".to_owned(),
        query: "Endpoint = 'far' GROUP BY ExecutionStatus".to_owned(),
    };
    let mut service = caller.service.clone();
    let counted = service.count_nexus_operation_executions(count).await;
    let groups = counted.unwrap().into_inner().groups;
    let counts: Vec<_> = groups.iter().map(|group| group.count).collect();
    assert_eq!(counts, [1, 1, 3], "running, completed, failed");
}

/// The node plays both clusters: its endpoint and its callbacks lead to its own HTTP port.
#[tokio::test]
async fn an_operation_starts_is_canceled_and_ends_once_over_http() {
    let own = |cluster: &Cluster| cluster.addresses(1).http.clone();
    let path = "namespaces/default/task-queues/orders/nexus-services";
    let caller = Caller::new(|cluster| format!("http://{}/{path}", own(cluster))).await;
    caller.allow(&own(&caller.cluster)).await;
    let mut service = caller.service.clone();
    caller.start("long", &[]).await;
    let task = service
        .poll_nexus_task_queue(poll("default"))
        .await
        .unwrap();
    let start = start_of(task.get_ref()).clone();
    assert_eq!(start.payload, Some(payload(&json!("in"))));
    assert!(!start.callback_header.contains_key("source"));
    assert!(start.links[0].url.contains("/nexus-operations/long/"));
    let mut workflow = secured::start("default", "handler");
    let variant = Some(callback::Variant::Nexus(callback::Nexus {
        url: start.callback.clone(),
        header: start.callback_header.clone(),
    }));
    let links = Vec::new();
    workflow.completion_callbacks = vec![Callback { variant, links }];
    service.start_workflow_execution(workflow).await.unwrap();
    let running = answer(task.get_ref(), started("token"));
    service.respond_nexus_task_completed(running).await.unwrap();

    let cancel = wire::RequestCancelNexusOperationExecutionRequest {
        namespace: "default".to_owned(),
        operation_id: "long".to_owned(),
        ..Default::default()
    };
    let requested = service.request_cancel_nexus_operation_execution(cancel);
    requested.await.unwrap();
    let task = service
        .poll_nexus_task_queue(poll("default"))
        .await
        .unwrap();
    let variant = task.get_ref().request.clone().unwrap().variant;
    let names_token = matches!(&variant, Some(request::Variant::CancelOperation(cancel))
        if cancel.operation_token == "token");
    assert!(names_token, "{variant:?}");
    let taken = answer(task.get_ref(), None);
    service.respond_nexus_task_completed(taken).await.unwrap();

    let port = Port::plain(&own(&caller.cluster));
    let terminate = "POST /api/v1/namespaces/default/workflows/handler/terminate";
    assert_eq!(port.send(terminate, &[JSON], "{}").await.code, 200);
    let failure = caller.outcome("long").await.unwrap_err();
    assert_eq!(failure.message, "operation terminated");
    let token = &start.callback_header["temporal-callback-token"];
    let token = format!("Temporal-Callback-Token: {token}");
    let headers = [&*token, "Nexus-Operation-State: succeeded"];
    let again = port.send("POST /nexus/callback", &headers, "").await;
    assert_eq!(again.code, 404, "{again:?}");
}
