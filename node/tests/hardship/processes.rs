//! Real processes with few descriptors, and with pauses.

use crate::hardship::{PATIENCE, eventually, start_request};
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use steadfast::cli::http_get::{HttpConnection, get};
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use steadfast_test_nodes::{Addresses, Process, Signal, proxy, server, without_settings};
use tokio::net::TcpStream;
use tokio::time::sleep;

const FILES: u64 = 128;

/// Returns the program with a hard limit of [`FILES`], and a lower soft limit.
fn with_few_files() -> Command {
    let mut command = without_settings("sh");
    let script = format!(r#"ulimit -Sn 64 && ulimit -Hn {FILES} && exec "$0" "$@""#);
    command.args(["-c", &script, env!("CARGO_BIN_EXE_steadfast")]);
    command
}

async fn node(dir: &Path) -> (Process, Addresses) {
    let addresses = Addresses::on_loopback(1).unwrap().remove(0);
    let mut command = with_few_files();
    server(&mut command, "test", 1, &addresses, dir);
    command.args(["--initial-members", &format!("1={}", addresses.raft)]);
    let process = Process::start("node", &mut command).unwrap();
    let ready = async || {
        matches!(
            get(&addresses.http, "/health/ready", PATIENCE).await,
            Ok((200, _))
        )
    };
    eventually("the node serves", ready).await;
    (process, addresses)
}

async fn metric(http: &mut HttpConnection, name: &str) -> u64 {
    let (_, page) = http.get("/metrics", PATIENCE).await.unwrap();
    steadfast_test_nodes::metric(&String::from_utf8(page).unwrap(), name)
}

/// Opens more connections than the other side has descriptors.
async fn crowd(address: &str) -> Vec<TcpStream> {
    let mut streams = Vec::new();
    for _ in 0..=FILES {
        streams.extend(TcpStream::connect(address).await);
    }
    streams
}

#[tokio::test]
async fn a_node_whose_ports_are_full_still_writes_its_files() {
    let dir = tempfile::tempdir().unwrap();
    let (mut process, addresses) = node(dir.path()).await;
    let mut http = HttpConnection::connect(&addresses.http, PATIENCE)
        .await
        .unwrap();
    assert_eq!(metric(&mut http, "steadfast_open_files_limit").await, FILES);
    let mut client = WorkflowServiceClient::connect(format!("http://{}", addresses.grpc))
        .await
        .unwrap();
    let mut idle = Vec::new();
    for (port, address) in [
        ("grpc", &addresses.grpc),
        ("raft", &addresses.raft),
        ("http", &addresses.http),
    ] {
        idle.push(crowd(address).await);
        let refused = format!("steadfast_connections_refused_total{{port=\"{port}\"}}");
        eventually(&refused, async || metric(&mut http, &refused).await > 0).await;
    }
    client
        .start_workflow_execution(start_request(1, 100_000))
        .await
        .unwrap();
    // A stop writes a mark.
    assert!(process.stop(PATIENCE).unwrap().success());
    let files = std::fs::read_dir(dir.path().join("state"))
        .unwrap()
        .flatten();
    let mut deltas = files.filter(|file| file.file_name().to_string_lossy().starts_with("delta-"));
    assert!(deltas.any(|file| file.metadata().unwrap().len() > 100_000));
}

#[tokio::test]
async fn the_proxy_keeps_its_connections_through_pauses_failed_accepts_and_crowds() {
    let dir = tempfile::tempdir().unwrap();
    let (mut node, addresses) = node(dir.path()).await;
    // An HTTP client shows each reset, because it never connects again.
    let pages = Addresses {
        grpc: addresses.http.clone(),
        ..addresses
    };
    let mut command = with_few_files();
    let address = proxy(&mut command, [&pages]).unwrap();
    let mut proxy = Process::start("proxy", &mut command).unwrap();
    proxy.wait_for_line("steadfast proxy", PATIENCE).unwrap();
    let mut first = HttpConnection::connect(&address, PATIENCE).await.unwrap();
    assert_eq!(metric(&mut first, "steadfast_leader").await, 1);

    for paused in [&mut node, &mut proxy] {
        paused.signal(Signal::STOP).unwrap();
        sleep(Duration::from_millis(1_200)).await;
        let mut new = HttpConnection::connect(&address, PATIENCE).await.unwrap();
        paused.signal(Signal::CONT).unwrap();
        for connection in [&mut first, &mut new] {
            connection.get("/health/live", PATIENCE).await.unwrap();
        }
    }

    let pid = Pid::from_raw(proxy.pid().cast_signed());
    let none = Rlimit {
        current: Some(0),
        maximum: Some(FILES),
    };
    let before = prlimit(pid, Resource::Nofile, none).unwrap();
    let mut waiting = HttpConnection::connect(&address, PATIENCE).await.unwrap();
    first.get("/health/live", PATIENCE).await.unwrap();
    prlimit(pid, Resource::Nofile, before).unwrap();
    waiting.get("/health/live", PATIENCE).await.unwrap();

    let _idle = crowd(&address).await;
    first.get("/health/live", PATIENCE).await.unwrap();
}
