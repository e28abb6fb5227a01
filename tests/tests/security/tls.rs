//! TLS between nodes and for the Rust SDK, and the options that a node refuses.

use crate::security::secured::{LIMIT, Secured, Service, describe};
use steadfast_sdk::client::{Client, Pem};
use steadfast_tests::command::steadfast;
use steadfast_tests::sdk_settings::create_certificates;
use steadfast_tests::{Error, wait_for};

#[tokio::test]
async fn a_member_needs_a_certificate_of_the_peers_ca_for_its_own_host() {
    let mut secured = Secured::start(3, &[]).await;
    let (certs, foreign) = (
        secured.certs.clone(),
        secured.cluster.folder().join("foreign"),
    );
    create_certificates(&foreign).await.unwrap();
    let args = [
        "certs",
        "--host",
        "b.example",
        "--certs-dir",
        certs.to_str().unwrap(),
    ];
    steadfast(&args).await.unwrap().succeeded().unwrap();
    let dir = |path: std::path::PathBuf| vec![format!("--tls-dir={}", path.display())];
    for (options, complaint) in [
        (
            dir(certs.join("b.example")),
            "lacks the host of its address",
        ),
        (dir(foreign.join("127.0.0.1")), "UnknownIssuer"),
        (Vec::new(), "this Raft port requires TLS"),
    ] {
        secured.cluster.kill(3).unwrap();
        let options: Vec<&str> = options.iter().map(String::as_str).collect();
        secured.cluster.set_options(3, &options);
        secured.cluster.restart(3).unwrap();
        secured.cluster.wait_for_log(3, complaint).await.unwrap();
    }
    let health = secured.run(1, &["cluster", "health"]).await.out;
    assert!(health.contains("does not answer with TLS"), "{health}");
}

#[tokio::test]
async fn the_rust_sdk_connects_with_a_certificate_and_each_wrong_setting_is_named() {
    let secured = Secured::start(1, &["--tls-client-auth=required"]).await;
    let foreign = secured.cluster.folder().join("foreign");
    create_certificates(&foreign).await.unwrap();
    let address = &secured.cluster.addresses(1).grpc;
    let pem = |dir: &std::path::Path, name| Some(Pem::File(dir.join(name)));
    let mut good = secured.options(&secured.admin_key);
    let tls = good.tls.as_mut().unwrap();
    (tls.certificate, tls.key) = (
        pem(&secured.certs, "client.pem"),
        pem(&secured.certs, "client.key"),
    );
    let client = Client::connect_with(&[address], "own", &good)
        .await
        .unwrap();
    client.raw().count("", LIMIT).await.unwrap();
    client.raw().set_api_key("wrong").unwrap();
    assert!(client.raw().count("", LIMIT).await.is_err());
    for cause in [
        "requires TLS",
        "UnknownIssuer",
        "not valid for name",
        "requires a client certificate",
        "is not accepted",
        "has no key",
    ] {
        let mut options = good.clone();
        let tls = options.tls.as_mut().unwrap();
        match cause {
            "requires TLS" => options.tls = None,
            "UnknownIssuer" => tls.ca = pem(&foreign, "ca.pem"),
            "not valid for name" => tls.server_name = Some("b.example".to_owned()),
            "requires a client certificate" => (tls.certificate, tls.key) = (None, None),
            "has no key" => tls.key = None,
            _ => {
                (tls.certificate, tls.key) =
                    (pem(&foreign, "client.pem"), pem(&foreign, "client.key"))
            }
        }
        let error = match options.connection(address) {
            Ok(open) => Service::new(open)
                .describe_namespace(describe("own"))
                .await
                .unwrap_err()
                .to_string(),
            Err(error) => error.to_string(),
        };
        assert!(error.contains(cause), "{cause}: {error}");
    }
    let (code, _) = secured
        .page(1, "/metrics", &secured.admin_key)
        .await
        .unwrap();
    assert_eq!(code, 403, "the HTTP port needs the certificate, too");
}

#[tokio::test]
async fn a_broken_file_leaves_the_earlier_certificate_in_use() {
    let secured = Secured::start(1, &[]).await;
    std::fs::write(secured.certs.join("127.0.0.1/server.key"), "half a file").unwrap();
    let reports = async || match secured.page(1, "/metrics", &secured.admin_key).await? {
        (200, page) if page.contains("steadfast_reload_errors{file=\"tls\"} 1") => Ok(()),
        (_, page) => Err(Error::TimedOut(page)),
    };
    wait_for(LIMIT, reports).await.unwrap();
    secured
        .cluster
        .wait_for_log(1, "server.key: it holds no private key")
        .await
        .unwrap();
}

#[tokio::test]
async fn options_that_would_leave_a_node_open_are_refused() {
    let folder = tempfile::tempdir().unwrap();
    create_certificates(folder.path()).await.unwrap();
    let at = |option: &str, file: &str| format!("{option}={}/{file}", folder.path().display());
    let (tls, data) = (at("--tls-dir", "127.0.0.1"), at("--data-dir", "data"));
    for (options, cause) in [
        (&["--access-control"][..], "needs TLS between the nodes"),
        (
            &[&tls, "--access-control", "--allow-plaintext=all"],
            "needs TLS between the nodes",
        ),
        (
            &[&tls, &at("--admin-key-file", "admin-key")],
            "need --access-control",
        ),
        (
            &[&tls, &at("--tls-client-ca", "ca.pem")],
            "needs --tls-client-auth",
        ),
        (
            &[&tls, "--access-control", &at("--jwt-keys", "ca.pem")],
            "is not JSON with a list",
        ),
        (&["--tls-client-auth=required"], "needs --tls-cert"),
        (&["--tls-cert=a", "--tls-key=b"], "--peer-tls-cert"),
        (&[&tls, &at("--tls-key", "client.key")], "does not belong"),
        (&[&at("--tls-dir", "")], "server.pem"),
    ] {
        let node = [
            "server",
            "--node-id=1",
            "--initial-members=1=127.0.0.1:1",
            &data,
        ];
        let answer = steadfast(&[&node, options].concat()).await.unwrap();
        assert_eq!(answer.code, Some(2));
        assert!(answer.err.contains(cause), "{options:?}: {answer:?}");
    }
}
