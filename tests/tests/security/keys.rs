//! The life of keys and tokens, the HTTP port, and the audit log.

use super::api_key;
use crate::security::secured::{LIMIT, Secured, denial, describe, poll, queue, start};
use serde_json::Value;
use std::time::Duration;
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_proto::internal::admin::v1::admin_service_client::AdminServiceClient;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::client::payloads;
use steadfast_tests::cluster::Signal;
use steadfast_tests::{Error, wait_for};
use tokio::time::timeout;
use tonic::Code;

const REVOKED: Option<&str> = Some("The API key was revoked.");

#[tokio::test]
async fn a_revocation_ends_the_waiting_polls_and_the_next_call_on_each_node() {
    let secured = Secured::start(3, &[]).await;
    let key = secured.key(1, "own:worker").await;
    let polls = [1, 2, 3].map(|node| {
        let mut worker = secured.service(node, &key);
        tokio::spawn(async move { worker.poll_workflow_task_queue(poll("own")).await })
    });
    let request = wire::DescribeTaskQueueRequest {
        namespace: "own".to_owned(),
        task_queue: queue(),
        task_queue_type: 1,
        ..Default::default()
    };
    let mut admin = secured.service(1, &secured.admin_key);
    let all_wait = async || match admin.describe_task_queue(request.clone()).await? {
        described if described.get_ref().pollers.len() == 3 => Ok(()),
        _ => Err(Error::TimedOut("a poll is missing".to_owned())),
    };
    wait_for(LIMIT, all_wait).await.unwrap();
    secured.run(2, &["key", "revoke", &key]).await;
    for (node, poll) in (1..).zip(polls) {
        let next = secured
            .service(node, &key)
            .describe_namespace(describe("own"))
            .await;
        assert_eq!(denial(&next), REVOKED);
        assert_eq!(
            denial(&timeout(LIMIT, poll).await.unwrap().unwrap()),
            REVOKED
        );
    }
    let listed = secured.run(3, &["key", "list"]).await.out;
    assert!(
        listed.contains("revoked at") && !listed.contains(&key),
        "{listed}"
    );
}

#[tokio::test]
async fn a_waiting_poll_ends_when_its_key_expires_or_leaves_the_admin_file() {
    let secured = Secured::start(1, &[]).await;
    let (id, short) = api_key::from_random([7; 38]);
    let request = admin::CreateApiKeyRequest {
        id,
        secret_hash: api_key::hash(&short).into(),
        owner: "short".to_owned(),
        roles: vec!["own:worker".to_owned()],
        lifetime_seconds: 3,
    };
    let mut admin = AdminServiceClient::new(secured.connection(1, &secured.admin_key));
    admin.create_api_key(request).await.unwrap();
    let [expiring, removed] = [&short, &secured.admin_key].map(|key| {
        let mut worker = secured.service(1, key);
        tokio::spawn(async move { worker.poll_workflow_task_queue(poll("own")).await })
    });
    let answer = timeout(LIMIT, expiring).await.unwrap().unwrap();
    assert_eq!(denial(&answer), Some("The API key has expired."));
    std::fs::write(secured.certs.join("admin-key"), "").unwrap();
    let answer = timeout(LIMIT, removed).await.unwrap().unwrap();
    assert_eq!(denial(&answer), Some("The API key is not known."));
}

#[tokio::test]
async fn a_compressed_request_above_the_limit_is_too_large_and_not_forbidden() {
    let secured = Secured::start(1, &[]).await;
    let key = secured.key(1, "own:write").await;
    let gzip = tonic::codec::CompressionEncoding::Gzip;
    let mut writer = secured.service(1, &key).send_compressed(gzip);
    let mut request = start("own", "large");
    request.identity = "x".repeat(4 << 20);
    let status = writer.start_workflow_execution(request).await.unwrap_err();
    assert_eq!(status.code(), Code::ResourceExhausted, "{status:?}");
    assert!(status.message().contains("after decompression"));
}

#[tokio::test]
async fn a_node_that_is_behind_or_alone_refuses_no_good_key_and_serves_no_revoked_one() {
    let mut secured = Secured::start(3, &[]).await;
    let [leader, follower] = secured.roles().await;
    let old = secured.key(leader, "temporal-system:admin").await;
    secured.cluster.kill(follower).unwrap();
    secured.run(leader, &["key", "revoke", &old]).await;
    let new = secured.key(leader, "own:read").await;
    for node in [leader, 6 - leader - follower] {
        secured.cluster.signal(node, Signal::STOP).unwrap();
    }
    secured.cluster.restart(follower).unwrap();
    let answers = async || match secured.page(follower, "/leader", "").await {
        Ok((_, page)) if page.starts_with('{') => Ok(()),
        other => Err(Error::TimedOut(format!("{other:?}"))),
    };
    wait_for(LIMIT, answers).await.unwrap();
    for key in [&old, &new] {
        let answer = secured
            .service(follower, key)
            .describe_namespace(describe("own"))
            .await;
        assert_eq!(answer.unwrap_err().code(), Code::Unavailable);
    }
    let mut local = AdminServiceClient::new(secured.connection(follower, &old));
    let backup = local.backup(admin::BackupRequest::default()).await;
    assert_eq!(backup.unwrap_err().code(), Code::Unavailable);
    secured.run(follower, &["cluster", "members"]).await;
}

#[tokio::test]
async fn a_key_expires_and_survives_a_restart_only_as_its_hash() {
    let mut secured = Secured::start(1, &[]).await;
    let lasting = secured.key(1, "own:read").await;
    let (id, short) = api_key::from_random([7; 38]);
    let request = admin::CreateApiKeyRequest {
        id,
        secret_hash: api_key::hash(&short).into(),
        owner: "short".to_owned(),
        roles: vec!["own:read".to_owned()],
        lifetime_seconds: 1,
    };
    let mut admin = AdminServiceClient::new(secured.connection(1, &secured.admin_key));
    admin.create_api_key(request).await.unwrap();
    secured
        .cluster
        .restart_all(Duration::from_secs(1))
        .await
        .unwrap();
    secured.wait_ready(1).await;
    let read = async |key| {
        secured
            .service(1, key)
            .describe_namespace(describe("own"))
            .await
    };
    read(&lasting).await.unwrap();
    assert_eq!(
        denial(&read(&short).await),
        Some("The API key has expired.")
    );
    for file in std::fs::read_dir(secured.cluster.data_dir(1).join("log")).unwrap() {
        let bytes = std::fs::read(file.unwrap().path()).unwrap();
        assert!(!String::from_utf8_lossy(&bytes).contains(&lasting[20..40]));
    }
}

#[tokio::test]
async fn the_http_port_tells_a_stranger_only_whether_the_node_serves() {
    let secured = Secured::start(1, &[]).await;
    let (own, reader) = (
        secured.key(1, "own:admin").await,
        secured.key(1, "temporal-system:read").await,
    );
    let address = &secured.cluster.addresses(1).raft;
    for (path, codes) in [("/", [401, 200, 200]), ("/metrics", [401, 403, 200])] {
        for (key, code) in ["", &own, &reader].into_iter().zip(codes) {
            let (answered, page) = secured.page(1, path, key).await.unwrap();
            assert_eq!(answered, code, "{path}");
            assert!(key == reader || !page.contains(address), "{page}");
        }
    }
    let (_, leader) = secured.page(1, "/leader", "").await.unwrap();
    assert!(
        leader.contains(r#""ready":true,"leader_grpc":null"#),
        "{leader}"
    );
    let address = &secured.cluster.addresses(1).http;
    let plain = steadfast_net::http_get::get(address, "/metrics", LIMIT).await;
    assert_eq!(
        plain.unwrap(),
        (400, b"this port requires TLS; use https\n".to_vec())
    );
}

/// `rs256.json` has a public key and a token that OpenSSL has signed for the subject `ada`.
#[tokio::test]
async fn a_jwt_gives_its_roles_once_its_keys_can_be_fetched() {
    const SET: &str = include_str!("rs256.json");
    let token = serde_json::from_str::<Value>(SET).unwrap()["token"].clone();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("--jwt-keys=http://{}/keys", listener.local_addr().unwrap());
    let secured = Secured::start(1, &[&url]).await;
    let service = secured.service(1, token.as_str().unwrap());
    let read = async |name| service.clone().describe_namespace(describe(name)).await;
    assert_eq!(read("own").await.unwrap_err().code(), Code::Unavailable);
    let issuer = axum::Router::new().route("/keys", axum::routing::get(|| async { SET }));
    tokio::spawn(axum::serve(listener, issuer).into_future());
    let late = |status: tonic::Status| Error::TimedOut(status.to_string());
    let is_accepted = async || read("own").await.map_err(late);
    wait_for(LIMIT, is_accepted).await.unwrap();
    assert!(denial(&read("other").await).is_some());
}

#[tokio::test]
async fn the_audit_log_says_who_did_what_but_has_no_payload_and_no_key() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let option = format!("--audit-log={}", file.path().display());
    let mut secured = Secured::start(3, &[&option]).await;
    let [leader, follower] = secured.roles().await;
    let key = secured.key(follower, "own:write").await;
    let mut writer = secured.service(follower, &key);
    for namespace in ["own", "other"] {
        let mut request = start(namespace, "order\n17");
        request.input = Some(payloads(b"a secret"));
        writer.start_workflow_execution(request).await.ok();
    }
    writer.describe_namespace(describe("own")).await.unwrap();
    let by_hand = wire::RespondActivityTaskCompletedByIdRequest {
        namespace: "own".to_owned(),
        workflow_id: "payment".to_owned(),
        activity_id: "1".to_owned(),
        ..Default::default()
    };
    writer
        .respond_activity_task_completed_by_id(by_hand)
        .await
        .unwrap_err();
    secured.run(leader, &["key", "revoke", &key]).await;
    let mut revoked = secured.service(leader, &key);
    assert!(denial(&revoked.describe_namespace(describe("own")).await).is_some());
    for node in [follower, leader] {
        secured.cluster.stop(node).await.unwrap();
    }
    let text = std::fs::read_to_string(&file).unwrap();
    let lines = text
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    let fields = ["caller", "key_id", "method", "namespace", "id", "code"];
    let lines: Vec<_> = lines
        .map(|line| fields.map(|it| line[it].as_str().unwrap().to_owned()))
        .collect();
    let id = key.split('_').nth(1).unwrap();
    let started = |at, code| {
        [
            "own:write",
            id,
            "StartWorkflowExecution",
            at,
            "order\n17",
            code,
        ]
    };
    let created = ["admin key file", "", "CreateApiKey", "", id, "Ok"];
    let expected = [
        created,
        [
            "own:write",
            id,
            "RespondActivityTaskCompletedById",
            "own",
            "payment",
            "NotFound",
        ],
        started("own", "Ok"),
        started("other", "PermissionDenied"),
        ["admin key file", "", "RevokeApiKey", "", id, "Ok"],
        ["", id, "DescribeNamespace", "", "", "PermissionDenied"],
    ];
    // Two nodes write the file, so the order can differ.
    let has = |line: &[&str; 6]| lines.iter().any(|found| found == line);
    assert!(lines.len() == 6 && expected.iter().all(has), "{lines:?}");
    assert!(!text.contains("secret") && !text.contains("sfk_"), "{text}");
}
