//! What only real nodes show: forwarding, roles, and the limits at their port.

use crate::http_api::port::{JSON, Port, finish};
use crate::security::secured::{LIMIT, Secured};
use steadfast_net::Dialer;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::{Error, wait_for};

const START: &str = r#"{"workflowType":{"name":"t"},"taskQueue":{"name":"q"}}"#;
const WORKFLOWS: &str = "/api/v1/namespaces/default/workflows";

fn https(secured: &Secured, id: u64) -> Port {
    Port {
        dialer: Dialer::Trusting(secured.certs.join("ca.pem")),
        address: secured.cluster.addresses(id).http.clone(),
    }
}

/// Waits until a node has so many reads of a history in progress.
async fn wait_for_polls(port: &Port, count: u64) {
    let look = async || {
        let page = port.send("GET /metrics", &[], "").await.text;
        let is_gauge = |line: &&str| {
            line.starts_with("service_pending_requests") && line.contains("ExecutionHistory\"")
        };
        match page.lines().find(is_gauge) {
            Some(line) if line.ends_with(&format!(" {count}")) => Ok(()),
            other => Err(Error::TimedOut(format!("{count} polls: {other:?}"))),
        }
    };
    // A poll ends by itself after 20 s.
    wait_for(LIMIT / 4, look).await.unwrap();
}

#[tokio::test]
async fn a_follower_forwards_calls_and_long_polls_and_cancels_the_poll_of_a_client_that_left() {
    let cluster = Cluster::start(3).await.unwrap();
    let follower = cluster.leader().await.unwrap() % 3 + 1;
    let port = Port::plain(&cluster.addresses(follower).http);
    let workflow = format!("{WORKFLOWS}/a%2Fb");
    // A follower would refuse the call, if one of these headers reached its layers.
    let headers = [
        JSON,
        "Steadfast-Forwarded: 1",
        "Grpc-Metadata-Steadfast-Forwarded: 1",
        "Grpc-Metadata-Grpc-Encoding: unknown",
    ];
    let started = port
        .send(&format!("POST {workflow}"), &headers, START)
        .await;
    let id = &started.json()["link"]["workflowEvent"]["workflowId"];
    assert_eq!(id, "a/b", "{started:?}");
    assert!(started.headers.contains("content-type: application/json"));
    assert!(!started.headers.contains("access-control"));

    let poll = format!("GET {workflow}/history?waitNewEvent=true&historyEventFilterType=2");
    let (stays, leaves) = tokio::join!(port.begin(&poll, &[], ""), port.begin(&poll, &[], ""));
    wait_for_polls(&port, 2).await;
    drop(leaves);
    wait_for_polls(&port, 1).await;
    let details = r#""details":[{"z":12345678901234567890123,"a":0.10},[]]"#;
    let (terminate, body) = (
        format!("POST {workflow}/terminate"),
        format!("{{{details}}}"),
    );
    assert_eq!(port.send(&terminate, &[JSON], &body).await.code, 200);
    let closed = finish(stays).await;
    assert!(closed.text.contains(details), "{closed:?}");
}

#[tokio::test]
async fn forms_other_sites_and_bodies_beyond_the_limit_change_nothing() {
    let cluster = Cluster::start(1).await.unwrap();
    let port = Port::plain(&cluster.addresses(1).http);
    let start = format!("POST {WORKFLOWS}/w");
    let refused: [(&[&str], u16); 7] = [
        (&[], 415),
        (&["Content-Type: text/plain"], 415),
        (&["Content-Type: text/plain; application/json"], 415),
        (&["Content-Type: application/x-www-form-urlencoded"], 415),
        (&["Content-Type: multipart/form-data; boundary=x"], 415),
        (&["Accept: application/json"], 415),
        (&[JSON, "Origin: https://example.com"], 403),
    ];
    for (headers, code) in refused {
        let answer = port.send(&start, headers, START).await;
        assert_eq!(answer.code, code, "{headers:?}: {answer:?}");
    }
    let padded = |bytes: usize| START.to_owned() + &" ".repeat(bytes - START.len());
    // The client reads only after it has sent everything.
    for bytes in [(4 << 20) + 1, 16 << 20] {
        let beyond = port.send(&start, &[JSON], &padded(bytes)).await;
        assert_eq!(beyond.code, 400);
        assert_eq!(beyond.json()["message"], "http: request body too large");
    }
    // The workflow would exist by now, and the code would be 409.
    let at_limit = port.send(&start, &[JSON], &padded(4 << 20)).await;
    assert_eq!(at_limit.code, 200, "{at_limit:?}");
}

#[tokio::test]
async fn roles_hold_as_for_grpc() {
    let secured = Secured::start(3, &[]).await;
    let [leader, follower] = secured.roles().await;
    let port = https(&secured, follower);
    let reader = secured.key(leader, "own:read").await;
    let writer = secured.key(leader, "own:write").await;
    let code = async |verb: &str, namespace: &str, key: &str, body: &str| {
        let request = format!("{verb} /api/v1/namespaces/{namespace}/workflows/w");
        let authorization = format!("Authorization: Bearer {key}");
        let headers = [JSON, &authorization];
        let headers = &headers[..1 + usize::from(!key.is_empty())];
        port.send(&request, headers, body).await.code
    };
    // As in Temporal, a missing key is PERMISSION_DENIED.
    assert_eq!(code("POST", "own", "", START).await, 403);
    assert_eq!(code("POST", "own", "wrong", START).await, 403);
    assert_eq!(code("POST", "own", &reader, START).await, 403);
    assert_eq!(code("POST", "other", &writer, START).await, 403);
    let as_own = START.replacen('{', r#"{"namespace":"own","#, 1);
    assert_eq!(code("POST", "other", &writer, &as_own).await, 403);
    assert_eq!(code("POST", "own", &writer, START).await, 200);
    assert_eq!(code("GET", "own", &reader, "").await, 200);
    secured.run(leader, &["key", "revoke", &reader]).await;
    assert_eq!(code("GET", "own", &reader, "").await, 403);
    let open = port.send("GET /api/v1/system-info", &[], "").await;
    assert_eq!(open.code, 200, "{open:?}");
}

#[tokio::test]
async fn a_key_does_not_replace_a_required_client_certificate() {
    let secured = Secured::start(1, &["--tls-client-auth=required"]).await;
    let authorization = format!("Authorization: Bearer {}", secured.admin_key);
    let (port, request) = (https(&secured, 1), "GET /api/v1/namespaces/own");
    let answer = port.send(request, &[&authorization], "").await;
    assert_eq!(answer.code, 401, "{answer:?}");
    assert_eq!(answer.json()["code"], 16, "{answer:?}");
}
