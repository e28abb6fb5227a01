//! The routes of Nexus on real nodes: starts and cancellations from outside.

use crate::http_api::port::{JSON, Port, finish};
use crate::security::secured::{self, LIMIT, Secured};
use serde_json::json;
use steadfast_net::Dialer;
use steadfast_proto::temporal::nexus::v1::start_operation_response::{Async, Sync, Variant};
use steadfast_proto::temporal::nexus::v1::{
    self as nexus, EndpointSpec, EndpointTarget, endpoint_target, request, response,
};
use steadfast_proto::temporal::operatorservice::v1::CreateNexusEndpointRequest;
use steadfast_proto::temporal::operatorservice::v1::operator_service_client::OperatorServiceClient;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_tests::cluster::{Cluster, connect};
use tonic::Request;

const BY_QUEUE: &str = "/namespaces/own/task-queues/orders/nexus-services";

pub(crate) fn create_endpoint(
    name: &str,
    target: endpoint_target::Variant,
) -> CreateNexusEndpointRequest {
    let (name, variant) = (name.to_owned(), Some(target));
    let spec = Some(EndpointSpec {
        name,
        target: Some(EndpointTarget { variant }),
        description: None,
    });
    CreateNexusEndpointRequest { spec }
}

fn to_worker() -> CreateNexusEndpointRequest {
    let worker = endpoint_target::Worker {
        namespace: "own".to_owned(),
        task_queue: "orders".to_owned(),
    };
    create_endpoint("shop", endpoint_target::Variant::Worker(worker))
}

pub(crate) fn poll(namespace: &str) -> Request<wire::PollNexusTaskQueueRequest> {
    let mut request = Request::new(wire::PollNexusTaskQueueRequest {
        namespace: namespace.to_owned(),
        task_queue: secured::queue(),
        identity: "handler".to_owned(),
        ..Default::default()
    });
    request.set_timeout(LIMIT);
    request
}

pub(crate) fn start_of(task: &wire::PollNexusTaskQueueResponse) -> &nexus::StartOperationRequest {
    match task.request.as_ref().and_then(|it| it.variant.as_ref()) {
        Some(request::Variant::StartOperation(start)) => start,
        other => panic!("{other:?}"),
    }
}

/// Answers a start, or without a variant a cancellation.
pub(crate) fn answer(
    task: &wire::PollNexusTaskQueueResponse,
    variant: Option<Variant>,
) -> wire::RespondNexusTaskCompletedRequest {
    let variant = Some(match variant {
        Some(_) => response::Variant::StartOperation(nexus::StartOperationResponse { variant }),
        None => response::Variant::CancelOperation(nexus::CancelOperationResponse {}),
    });
    wire::RespondNexusTaskCompletedRequest {
        task_token: task.task_token.clone(),
        response: Some(nexus::Response { variant }),
        ..Default::default()
    }
}

pub(crate) fn started(token: &str) -> Option<Variant> {
    Some(Variant::AsyncSuccess(Async {
        operation_token: token.to_owned(),
        ..Default::default()
    }))
}

async fn assert_forbidden(port: &Port, by_endpoint: &str, header: &str) {
    for path in [
        &format!("{by_endpoint}/s/o"),
        &format!("{BY_QUEUE}/s/o"),
        "/namespaces/own/nexus/callback",
        "/nexus/callback",
    ] {
        let answer = port.send(&format!("POST {path}"), &[header], "").await;
        assert_eq!(answer.code, 403, "{path}: {answer:?}");
    }
}

/// No worker polls now. The answer must be the leader's, not that of the follower's own deadline.
async fn assert_times_out(port: &Port, key: &str) {
    let (start, headers) = (format!("POST {BY_QUEUE}/s/o"), [key, "Request-Timeout: 1s"]);
    assert_eq!(port.send(&start, &headers, "").await.code, 520);
}

#[tokio::test]
async fn a_follower_serves_starts_and_cancellations_to_the_writers_of_the_namespace() {
    let secured = Secured::start(3, &[]).await;
    let [leader, follower] = secured.roles().await;
    let port = Port {
        dialer: Dialer::Trusting(secured.certs.join("ca.pem")),
        address: secured.cluster.addresses(follower).http.clone(),
    };
    let mut operator = OperatorServiceClient::new(secured.connection(leader, &secured.admin_key));
    let created = operator.create_nexus_endpoint(to_worker()).await.unwrap();
    let by_endpoint = created.into_inner().endpoint.unwrap().url_prefix;
    let bearer = async |role| format!("Authorization: Bearer {}", secured.key(leader, role).await);
    let writer = bearer("own:write").await;
    for stranger in [
        "A: b",
        &bearer("own:read").await,
        &bearer("other:write").await,
    ] {
        assert_forbidden(&port, &by_endpoint, stranger).await;
    }

    let mut worker = secured.service(leader, &secured.admin_key);
    let start = format!("POST {by_endpoint}/a%2Fb/charge?callback=https%3A%2F%2Fc");
    let prefixed = format!("Grpc-Metadata-{writer}");
    let more = "A: b\r\n".repeat(150) + "Cookie: k\r\nNexus-Callback-A: b";
    let headers = [&writer, &prefixed, &more, JSON, "X-Own: c"];
    let waiting = port.begin(&start, &headers, "[1.50]").await;
    let task = worker.poll_nexus_task_queue(poll("own")).await.unwrap();
    let (task, start) = (task.get_ref(), start_of(task.get_ref()));
    assert_eq!((&*start.service, &*start.callback), ("a/b", "https://c"));
    assert_eq!(start.callback_header["a"], "b");
    assert!(!start.request_id.is_empty());
    let request = task.request.as_ref().unwrap();
    assert_eq!(
        (&*request.endpoint, &*request.header["x-own"]),
        ("shop", "c")
    );
    for hidden in
        "authorization grpc-metadata-authorization cookie content-type nexus-callback-a".split(' ')
    {
        assert!(!request.header.contains_key(hidden), "{hidden}");
    }
    let (payload, links) = (start.payload.clone(), Vec::new());
    let echo = answer(task, Some(Variant::SyncSuccess(Sync { payload, links })));
    worker.respond_nexus_task_completed(echo).await.unwrap();
    let echoed = finish(waiting).await;
    assert_eq!((echoed.code, &*echoed.text), (200, "[1.50]"));
    assert!(echoed.headers.contains("content-type: application/json"));
    // Callers take each further header of this kind for the payload's.
    assert_eq!(echoed.headers.matches("\ncontent-").count(), 2);

    for (path, variant, code, body) in [
        (
            "s/o",
            started("t"),
            201,
            json!({"token": "t", "state": "running"}),
        ),
        ("s/o/cancel?token=t", None, 202, json!("")),
    ] {
        let request = format!("POST {BY_QUEUE}/{path}");
        let waiting = port.begin(&request, &[&writer], "").await;
        let task = worker.poll_nexus_task_queue(poll("own")).await.unwrap();
        let answer = answer(task.get_ref(), variant);
        worker.respond_nexus_task_completed(answer).await.unwrap();
        let answer = finish(waiting).await;
        assert_eq!((answer.code, answer.json()), (code, body));
    }
    assert_times_out(&port, &writer).await;
}

#[tokio::test]
async fn bad_requests_other_sites_and_bodies_beyond_the_limit_reach_no_worker() {
    let cluster = Cluster::start_with(1, &["--namespace=own"]).await.unwrap();
    let port = Port::plain(&cluster.addresses(1).http);
    let external = endpoint_target::External {
        url: "http://127.0.0.1:1".to_owned(),
    };
    let external = create_endpoint("far", endpoint_target::Variant::External(external));
    let channel = connect(&cluster.addresses(1).grpc).await.unwrap();
    let mut operator = OperatorServiceClient::new(channel);
    let created = operator.create_nexus_endpoint(external).await.unwrap();
    let external = created.into_inner().endpoint.unwrap().url_prefix;
    let start = format!("POST {BY_QUEUE}/s/o");
    let many = vec!["A: b"; 90].join("\r\n") + &"c".repeat(128 << 10);
    for (request, header, code, text) in [
        (
            &*format!("GET {BY_QUEUE}/s/o"),
            "A: b",
            400,
            "expected POST",
        ),
        (&format!("POST {BY_QUEUE}/s"), "A: b", 404, "not found"),
        (&format!("{start}/cancel"), "A: b", 400, "missing operation"),
        (&format!("POST {external}/s/o"), "A: b", 400, "target"),
        (
            "POST /nexus/endpoints/e/services/s/o",
            "A: b",
            404,
            "endpoint",
        ),
        (&start.replace("own", "none"), "A: b", 404, "namespace not"),
        (
            "POST /nexus/callback",
            "A: b",
            400,
            "invalid callback token",
        ),
        (&start, "Request-Timeout: 1h", 400, "timeout header"),
        (&start, "Operation-Timeout: -1s", 400, "timeout header"),
        (&start, "Nexus-Link: x", 400, "nexus-link"),
        (&start, &many, 400, "exceeds the limit"),
        (
            &start,
            "Origin: https://example.com",
            403,
            "another web site",
        ),
        (&start, "Request-Timeout: 50ms", 520, ""),
    ] {
        let answer = port.send(request, &[header], "").await;
        let is_right = answer.code == code && answer.text.contains(text);
        assert!(is_right, "{request}: {answer:?}");
    }
    for (bytes, text) in [
        ((2 << 20) + 1, "input exceeds size limit"),
        (4 << 20, "http: request body too large"),
    ] {
        let answer = port.send(&start, &[JSON], &" ".repeat(bytes)).await;
        assert_eq!(
            (answer.code, &answer.json()["message"]),
            (400, &text.into())
        );
    }
}

#[tokio::test]
async fn a_port_for_monitoring_serves_no_route_of_nexus() {
    let options = ["--namespace=own", "--http-monitoring-only"];
    let cluster = Cluster::start_with(1, &options).await.unwrap();
    let port = Port::plain(&cluster.addresses(1).http);
    for path in [&format!("{BY_QUEUE}/s/o"), "/nexus/callback"] {
        let answer = port.send(&format!("POST {path}"), &[], "").await;
        assert_eq!(answer.code, 404);
        assert!(answer.text.contains("--http-monitoring-only"), "{answer:?}");
    }
}
