//! Opens the stored data of released programs. All histories must be unchanged, and open workflows
//! must continue and end.
//!
//! `stored_data/NAME` holds the data of the release NAME. `node.tar.gz` is the data directory of a
//! killed node, whose last log entries are in no state file. `backup.tar.gz` is a backup, and
//! `expected.json` lists the contents of both. `cargo xtask release` records a new release.

mod callbacks;
mod deployments;
pub(crate) mod journey;
mod nexus;
mod objects;
mod record;
mod settings;

use axum::http::StatusCode;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD as BASE64;
use journey::{BY_HAND, CLOSED, Journey, QUEUE, Workers, result_of};
use prost::Message;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus as Status;
use steadfast_proto::temporal::history::v1::{History, HistoryEvent};
use steadfast_proto::temporal::workflowservice::v1::ListWorkflowExecutionsRequest;
use steadfast_sdk::Client;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::command::steadfast_until_done;
use steadfast_tests::receiver::Receiver;

/// Enough for any step on a slow machine.
const LIMIT: Duration = Duration::from_secs(90);

/// The contents of a release's data.
#[derive(Debug, Serialize, Deserialize)]
struct Expected {
    /// Token of an activity task that a worker held.
    token: String,
    /// Runs in the data directory.
    node: Vec<StoredRun>,
    backup: Vec<StoredRun>,
    /// The first release had only workflows.
    objects: Option<objects::Objects>,
    since_engine_3: Option<SinceEngine3>,
}

/// A release with engine version 3 or more also has deployments, Nexus, callbacks and settings.
#[derive(Debug, Serialize, Deserialize)]
struct SinceEngine3 {
    /// The address in the URLs of the callbacks.
    receiver: String,
    /// A valid API key and a revoked one.
    keys: [String; 2],
}

impl Expected {
    /// Call this before a node starts: a node must not call back while another test listens.
    async fn receiver(&self) -> Option<Receiver> {
        let address = &self.since_engine_3.as_ref()?.receiver;
        Some(Receiver::start(address, StatusCode::OK).await.unwrap())
    }

    /// Call this last: it leaves the nodes with access control.
    async fn check_keys(&self, cluster: &mut Cluster) {
        if let Some(stored) = &self.since_engine_3 {
            Box::pin(settings::check_keys(cluster, &stored.keys)).await;
        }
    }
}

/// A run at the time when it was stored.
#[derive(Debug, Serialize, Deserialize)]
struct StoredRun {
    workflow_id: String,
    run_id: String,
    status: i32,
    /// An encoded `History`.
    history: String,
}

impl StoredRun {
    fn events(&self) -> Vec<HistoryEvent> {
        let bytes = BASE64.decode(&self.history).unwrap();
        History::decode(&*bytes).unwrap().events
    }

    fn is_open(&self) -> bool {
        self.status == Status::Running as i32 || self.status == Status::Paused as i32
    }
}

/// Returns all runs of the namespace `default` from the node at this address.
async fn stored_runs(address: &str) -> Vec<StoredRun> {
    let client = steadfast_tests::client::Client::new(&[address]);
    let mut service = client.service().await.unwrap();
    let request = ListWorkflowExecutionsRequest {
        namespace: "default".to_owned(),
        page_size: 1_000,
        ..Default::default()
    };
    let listed = service.list_workflow_executions(request).await.unwrap();
    let mut runs = Vec::new();
    for info in listed.into_inner().executions {
        let run = info.execution.unwrap();
        let events = client.history(&run.workflow_id, &run.run_id).await.unwrap();
        runs.push(StoredRun {
            workflow_id: run.workflow_id,
            run_id: run.run_id,
            status: info.status,
            history: BASE64.encode(History { events }.encode_to_vec()),
        });
    }
    runs
}

fn tar(args: &[&str]) {
    let status = Command::new("tar").args(args).status().unwrap();
    assert!(status.success(), "tar {args:?}");
}

fn pack(folder: &Path, file: &Path) {
    let (folder, file) = (folder.display().to_string(), file.display().to_string());
    tar(&["-czf", &file, "-C", &folder, "."]);
}

fn unpack(file: &Path, folder: &Path) {
    std::fs::create_dir_all(folder).unwrap();
    let (folder, file) = (folder.display().to_string(), file.display().to_string());
    tar(&["-xzf", &file, "-C", &folder]);
}

fn stored_data() -> PathBuf {
    [env!("CARGO_MANIFEST_DIR"), "tests/stored_data"]
        .iter()
        .collect()
}

/// Returns the folders of all recorded releases.
fn releases() -> Vec<(PathBuf, Expected)> {
    let entries = std::fs::read_dir(stored_data()).unwrap();
    let folders = entries.map(|entry| entry.unwrap().path());
    let releases: Vec<_> = folders
        .filter(|path| path.is_dir())
        .map(|path| {
            let text = std::fs::read_to_string(path.join("expected.json")).unwrap();
            (path, serde_json::from_str(&text).unwrap())
        })
        .collect();
    assert!(!releases.is_empty(), "no release was recorded");
    releases
}

/// Checks that each stored run is there with all its events. An open run may have new events.
async fn check_runs(address: &str, expected: &[StoredRun]) {
    let found = stored_runs(address).await;
    for stored in expected {
        let name = format!("{} {}", stored.workflow_id, stored.run_id);
        let now = found.iter().find(|run| run.run_id == stored.run_id);
        let now = now.unwrap_or_else(|| panic!("{name} is not listed"));
        let (before, after) = (stored.events(), now.events());
        assert!(after.starts_with(&before), "the history of {name} changed");
        if !stored.is_open() {
            assert_eq!(now.status, stored.status, "{name}");
            assert_eq!(before.len(), after.len(), "{name}");
        }
    }
    let deleted = found.iter().any(|run| run.workflow_id == "deleted");
    let was_there = expected.iter().any(|run| run.workflow_id == "deleted");
    assert_eq!(deleted, was_there, "what was deleted stays so");
}

async fn connect(address: &str) -> Client {
    Client::connect(&[address.to_owned()], "default")
        .await
        .unwrap()
}

async fn raise_engine_version(address: &str) {
    let command = ["cluster", "raise-engine-version", "--address", address];
    steadfast_until_done(&command, LIMIT).await.unwrap();
}

/// Checks that the stored callbacks arrive, and gives up their address.
async fn check_callbacks(address: &str, receiver: Option<Receiver>) {
    if let Some(receiver) = receiver {
        Box::pin(callbacks::finish(&connect(address).await, receiver)).await;
    }
}

/// Checks that the other objects are unchanged, and that they go on under the newest rules.
async fn check_objects(address: &str, expected: &Expected) {
    raise_engine_version(address).await;
    let Some(stored) = &expected.objects else {
        return;
    };
    let client = connect(address).await;
    assert_eq!(&objects::describe(&client).await, stored);
    let workers = Workers::on(&client, &[QUEUE]);
    objects::finish(&client).await;
    if expected.since_engine_3.is_some() {
        Box::pin(deployments::finish(&client)).await;
        Box::pin(nexus::finish(&client)).await;
        Box::pin(settings::finish(&client)).await;
    }
    workers.stop().await;
}

/// The results of the open runs, after everything that they wait for has happened.
const RESULTS: &[(&str, &[&str])] = &[
    ("updated", &["went"]),
    ("parent", &["went", "4"]),
    ("called", &["went", "slept"]),
    ("timer", &["slept", "2"]),
    ("second-try", &["7"]),
    ("queued-activity", &["8"]),
    ("by-hand", &["10"]),
    ("delayed", &["5"]),
    ("reset", &["2", "went"]),
    ("held", &["went"]),
    ("queued", &["9"]),
];

/// Finishes the open runs with workers that have the original code.
async fn finish(address: &str, expected: &[StoredRun], token: Option<&str>) {
    let client = connect(address).await;
    if let Some(token) = token {
        // The new program must accept the answer of a worker that got its activity before the node
        // was killed.
        let activity = client.activity_by_token(BASE64.decode(token).unwrap());
        activity.complete(10_u64).await.unwrap();
    }
    let workers = Workers::on(&client, &[QUEUE, CLOSED, BY_HAND]);
    let was_open = |id: &str| {
        let mut runs = expected.iter();
        runs.any(|run| run.workflow_id == id && run.is_open())
    };
    for id in ["updated", "child"] {
        let waiting = client.workflow::<Journey, Vec<String>>(id);
        waiting.signal(Journey::GO, ()).await.unwrap();
    }
    let mut finished = 0;
    for (id, result) in RESULTS.iter().filter(|(id, _)| was_open(id)) {
        assert_eq!(result_of(&client, id).await, *result, "{id}");
        finished += 1;
    }
    assert!(finished >= 8, "{finished} open runs");
    let updated = client.workflow::<Journey, Vec<String>>("updated");
    let arrived = updated.update_handle::<String>("arriving").result().await;
    assert_eq!(arrived.unwrap(), "arrived in Oslo");
    workers.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_killed_node_s_data_opens_whole_and_its_workflows_end() {
    for (folder, expected) in releases() {
        let data = tempfile::tempdir().unwrap();
        unpack(&folder.join("node.tar.gz"), data.path());
        let receiver = expected.receiver().await;
        let mut cluster = Cluster::reopen(data.path().to_owned()).await.unwrap();
        let address = cluster.addresses(1).grpc.clone();
        check_runs(&address, &expected.node).await;
        check_callbacks(&address, receiver).await;
        finish(&address, &expected.node, Some(&expected.token)).await;
        check_objects(&address, &expected).await;
        // A backup takes a mark, so files of the newest format lie on those of the release.
        let out = cluster.folder().join("backup").display().to_string();
        let backup = ["backup", "--address", &address, "--out", &out];
        steadfast_until_done(&backup, LIMIT).await.unwrap();
        // The data that the new program has written must open as well.
        cluster.kill(1).unwrap();
        cluster.restart(1).unwrap();
        cluster.wait_ready(1).await.unwrap();
        check_runs(&address, &expected.node).await;
        expected.check_keys(&mut cluster).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_becomes_a_cluster_of_three_whose_workflows_end() {
    for (folder, expected) in releases() {
        let files = tempfile::tempdir().unwrap();
        let (backup, restored) = (files.path().join("backup"), files.path().join("restored"));
        unpack(&folder.join("backup.tar.gz"), &backup);
        let mut cluster = Cluster::new(3, &[]).unwrap();
        cluster.restore(&backup, &restored).await.unwrap();
        let receiver = expected.receiver().await;
        for id in 1..=3 {
            cluster.move_data_dir(id, restored.join(format!("node-{id}")));
            cluster.restart(id).unwrap();
        }
        for id in 1..=3 {
            cluster.wait_ready(id).await.unwrap();
        }
        let address = cluster.addresses(2).grpc.clone();
        check_runs(&address, &expected.backup).await;
        check_callbacks(&address, receiver).await;
        // The token belongs to the old cluster, so the activity is given out again.
        finish(&address, &expected.backup, None).await;
        check_objects(&address, &expected).await;
        expected.check_keys(&mut cluster).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_killed_node_s_data_becomes_a_new_cluster_whose_workflows_end() {
    for (folder, expected) in releases() {
        let data = tempfile::tempdir().unwrap();
        unpack(&folder.join("node.tar.gz"), data.path());
        let mut cluster = Cluster::new(1, &[]).unwrap();
        let restored = cluster.restore_from_data_dir(data.path(), &[], cluster.folder());
        restored.await.unwrap().succeeded().unwrap();
        let receiver = expected.receiver().await;
        cluster.restart(1).unwrap();
        cluster.wait_ready(1).await.unwrap();
        let address = &cluster.addresses(1).grpc;
        check_runs(address, &expected.node).await;
        check_callbacks(address, receiver).await;
        finish(address, &expected.node, None).await;
        check_objects(address, &expected).await;
        expected.check_keys(&mut cluster).await;
    }
}

/// `cargo xtask release` keeps these files: it sets `RECORD_INTO`.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn this_program_s_recording_opens_whole() {
    let files = tempfile::tempdir().unwrap();
    let into = std::env::var_os("RECORD_INTO").map_or(files.path().to_owned(), PathBuf::from);
    let expected = Box::pin(record::record(&into)).await;
    let data = files.path().join("data");
    unpack(&into.join("node.tar.gz"), &data);
    let receiver = expected.receiver().await;
    let mut cluster = Cluster::reopen(data).await.unwrap();
    let address = &cluster.addresses(1).grpc;
    check_runs(address, &expected.node).await;
    check_callbacks(address, receiver).await;
    check_objects(address, &expected).await;
    expected.check_keys(&mut cluster).await;
}
