//! What a secured node does at its limits.

use super::api_key;
use crate::security::secured::{LIMIT, Secured, describe};
use futures::future::join_all;
use steadfast_net::http_get::get;
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_proto::internal::admin::v1::admin_service_client::AdminServiceClient;
use steadfast_tests::cluster::Signal;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tonic::Code;

const FLOODED: &str = "too many unknown keys";

#[tokio::test]
async fn a_flood_of_unknown_keys_is_cut_off_and_keeps_no_admin_out() {
    let mut secured = Secured::start(3, &[]).await;
    let [leader, follower] = secured.roles().await;
    let key = secured.key(follower, "temporal-system:admin").await;
    let mut known = AdminServiceClient::new(secured.connection(follower, &key));
    // Returns when the follower has applied the key.
    let mark = admin::TakeMarkRequest {};
    let mut on_leader = AdminServiceClient::new(secured.connection(leader, &key));
    let index = on_leader.take_mark(mark).await.unwrap().into_inner().index;
    let backup = admin::BackupRequest {
        index,
        ..Default::default()
    };
    known.backup(backup.clone()).await.unwrap();
    for node in [leader, 6 - leader - follower] {
        secured.cluster.signal(node, Signal::STOP).unwrap();
    }
    let stranger = secured.service(follower, &api_key::from_random([1; 38]).1);
    let flood = join_all((0..1_000).map(|_| async {
        let answer = stranger.clone().describe_namespace(describe("own")).await;
        answer.unwrap_err()
    }));
    let admin_calls = async {
        [
            known.backup(backup.clone()).await,
            known.backup(backup).await,
        ]
    };
    let (flood, admin_calls) = tokio::join!(flood, admin_calls);
    assert!(flood.iter().all(|it| it.code() == Code::Unavailable));
    let cut_off = flood.iter().filter(|it| it.message().contains(FLOODED));
    assert!((1..=1_000 - 256).contains(&cut_off.count()));
    for answer in admin_calls {
        assert!(!answer.unwrap_err().message().contains(FLOODED));
    }
}

#[tokio::test]
async fn the_list_has_one_key_more_than_a_page_and_a_missing_namespace_gets_a_warning() {
    let secured = Secured::start(1, &[]).await;
    let client = AdminServiceClient::new(secured.connection(1, &secured.admin_key));
    let create = async |number| {
        let (id, key) = api_key::from_random(rand::random());
        let request = admin::CreateApiKeyRequest {
            id,
            secret_hash: api_key::hash(&key).into(),
            owner: format!("owner-{number}"),
            roles: vec!["own:read".to_owned()],
            lifetime_seconds: 0,
        };
        client.clone().create_api_key(request).await.unwrap();
    };
    join_all((0..200).map(create)).await;
    let roles = "--role=own:read,temporal-system:read,onw:write";
    let command = ["key", "create", "--owner=owner-last", roles];
    let warned = secured.run(1, &command).await.err;
    assert_eq!(warned.matches("does not exist").count(), 1, "{warned}");
    assert!(warned.contains("namespace onw does not"), "{warned}");
    let listed = secured.run(1, &["key", "list"]).await.out;
    assert_eq!(listed.matches("owner-").count(), 201);
}

#[tokio::test]
async fn a_handshake_that_never_ends_loses_its_connection() {
    let secured = Secured::start(1, &[]).await;
    let address = &secured.cluster.addresses(1).grpc;
    let mut socket = TcpStream::connect(address).await.unwrap();
    socket.write_all(&[0x16]).await.unwrap();
    let read = timeout(LIMIT, socket.read(&mut [0])).await.unwrap();
    assert_eq!(read.unwrap_or(0), 0);
}

#[tokio::test]
async fn a_value_beyond_its_limit_is_refused_with_a_short_message() {
    let secured = Secured::start(1, &[]).await;
    let mut client = AdminServiceClient::new(secured.connection(1, &secured.admin_key));
    let mut set = async |coefficient: &str| {
        let request = admin::SetConfigRequest {
            key: "history.defaultActivityRetryPolicy".to_owned(),
            value: Some(format!(r#"{{"BackoffCoefficient":{coefficient}}}"#)),
        };
        client.set_config(request).await
    };
    set("1000000000").await.unwrap();
    for wrong in ["1000000001", &format!("{:?}", "x".repeat(2_000))] {
        let error = set(wrong).await.unwrap_err();
        assert!(error.message().contains("from 1 to 1000000000"), "{error}");
        assert!(error.message().len() < 500, "{error}");
    }
}

#[tokio::test]
async fn an_answer_to_a_get_has_at_most_32_mib() {
    const MOST: usize = 32 << 20;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let pages = axum::Router::new()
        .route("/most", axum::routing::get(async || vec![0_u8; MOST]))
        .route("/more", axum::routing::get(async || vec![0_u8; MOST + 1]));
    tokio::spawn(axum::serve(listener, pages).into_future());
    assert_eq!(get(&address, "/most", LIMIT).await.unwrap().1.len(), MOST);
    assert!(get(&address, "/more", LIMIT).await.is_err());
}
