//! Tests `steadfast dev` with real processes, and kills some of them.

use rustix::process::{Pid, kill_process, test_kill_process};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use steadfast::cli::dev::file::DevFile;
use steadfast::cli::http_get;
use steadfast::http::LeaderAnswer;
use steadfast_proto::temporal::common::v1::WorkflowType;
use steadfast_proto::temporal::history::v1::history_event::Attributes;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::RawClient;
use steadfast_sdk::client::{RawWorker, command, execution, payloads};
use steadfast_test_nodes::{Process, Signal, dev, free_ports, without_settings};

/// Long, because other tests run on the same machine.
const LIMIT: Duration = Duration::from_secs(60);

/// A running `dev`, killed when the test ends.
struct Dev {
    process: Process,
    data_dir: PathBuf,
}

impl Dev {
    /// Starts a cluster of one node.
    fn of_one_node(data_dir: &Path, port: u16) -> Dev {
        Dev::start(data_dir, dev_command(data_dir, port).args(["--nodes", "1"]))
    }

    fn start(data_dir: &Path, command: &mut Command) -> Dev {
        Dev {
            process: Process::start("dev", command).unwrap(),
            data_dir: data_dir.into(),
        }
    }

    /// Waits until all nodes serve.
    fn ready(&mut self) -> DevFile {
        self.file_where(|_| true)
    }

    /// Waits until dev.json fulfils a condition, and returns its content.
    fn file_where(&mut self, fits: impl Fn(&DevFile) -> bool) -> DevFile {
        let read = |text: &str| serde_json::from_str(text).ok().filter(&fits);
        let file = self.data_dir.join("dev.json");
        self.process.wait_for_file(&file, LIMIT, read).unwrap()
    }

    /// Sends a signal, and checks that the cluster stops in time and without an error.
    fn stop(&mut self, signal: Signal) {
        self.process.signal(signal).unwrap();
        let ended = self.process.wait(Duration::from_secs(11)).unwrap();
        assert_eq!(ended.code(), Some(0));
    }
}

fn dev_command(data_dir: &Path, port: u16) -> Command {
    let mut command = without_settings(env!("CARGO_BIN_EXE_steadfast"));
    dev(&mut command, data_dir, port);
    command
}

fn pid(process: u32) -> Pid {
    Pid::from_raw(process.cast_signed()).unwrap()
}

fn wait_until_gone(process: u32) {
    let deadline = Instant::now() + Duration::from_secs(5);
    while test_kill_process(pid(process)).is_ok() {
        assert!(
            Instant::now() < deadline,
            "process {process} outlived its parent"
        );
        std::thread::sleep(Duration::from_millis(20));
    }
}

async fn leader(file: &DevFile) -> u64 {
    let deadline = Instant::now() + LIMIT;
    loop {
        for node in &file.nodes {
            let asked = http_get::get(&node.http, "/leader", Duration::from_secs(1)).await;
            let answer = asked
                .ok()
                .and_then(|(_, body)| serde_json::from_slice(&body).ok());
            if answer.is_some_and(|answer: LeaderAnswer| answer.leads && answer.ready) {
                return node.id;
            }
        }
        assert!(Instant::now() < deadline, "no leader");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Runs a workflow with one activity to its end, and does the work of its worker.
async fn run_workflow(client: &RawClient, workflow_id: &str) {
    let request = wire::StartWorkflowExecutionRequest {
        workflow_id: workflow_id.into(),
        workflow_type: Some(WorkflowType { name: "one".into() }),
        task_queue: Some(TaskQueue {
            name: "dev-test".into(),
            ..Default::default()
        }),
        input: Some(payloads(b"in")),
        ..Default::default()
    };
    let run_id = client.start(request, LIMIT).await.unwrap();
    let mut worker = RawWorker::new(client, 0, "dev-test", None);
    let task = worker
        .poll_workflow_task()
        .await
        .unwrap()
        .expect("a workflow task");
    assert_eq!(task.run_id(), run_id);
    let schedule = command::schedule_activity("1", "echo", "dev-test", payloads(b"x"), 60);
    worker
        .complete_workflow_task(task.token(), vec![schedule])
        .await
        .unwrap();
    let activity = worker
        .poll_activity_task()
        .await
        .unwrap()
        .expect("an activity task");
    worker
        .complete_activity(activity.task_token, Some(payloads(b"y")))
        .await
        .unwrap();
    let task = worker
        .poll_workflow_task()
        .await
        .unwrap()
        .expect("a second workflow task");
    let complete = command::complete_workflow(Some(payloads(b"out")));
    worker
        .complete_workflow_task(task.token(), vec![complete])
        .await
        .unwrap();
    let close = client
        .closed(execution(workflow_id, &run_id), LIMIT)
        .await
        .unwrap();
    assert!(matches!(
        close.attributes,
        Some(Attributes::WorkflowExecutionCompletedEventAttributes(_))
    ));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn three_nodes_lose_their_leader_and_stop_together() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let mut dev = Dev::start(&data, &mut dev_command(&data, 0));
    let file = dev.ready();
    assert_eq!(file.nodes.len(), 3);
    assert_eq!(file.pid, dev.process.pid());
    assert!(!file.cluster_id.is_empty());
    let front_http = http_get::get(&file.http, "/health/ready", Duration::from_secs(5)).await;
    assert_eq!(front_http.unwrap().0, 200);
    let front = RawClient::connect(std::slice::from_ref(&file.grpc), "default", LIMIT)
        .await
        .unwrap();
    run_workflow(&front, "before").await;

    let second = dev_command(&data, 0).output().unwrap();
    let line = String::from_utf8_lossy(&second.stderr).to_string();
    assert_eq!(second.status.code(), Some(1), "{line}");
    assert_eq!(line.lines().count(), 1, "{line}");
    let holder = format!("process {}", file.pid);
    assert!(line.contains(&holder), "{line}");

    let old_leader = leader(&file).await;
    let old = file
        .nodes
        .iter()
        .find(|node| node.id == old_leader)
        .unwrap()
        .clone();
    kill_process(pid(old.pid), Signal::KILL).unwrap();
    run_workflow(&front, "without node").await;
    let again = |file: &DevFile| {
        file.nodes
            .iter()
            .any(|node| node.id == old.id && node.pid != old.pid)
    };
    let file = dev.file_where(again);
    let same = file.nodes.iter().find(|node| node.id == old.id).unwrap();
    assert_eq!(
        (&same.grpc, &same.raft, &same.http),
        (&old.grpc, &old.raft, &old.http)
    );
    run_workflow(&front, "after").await;

    dev.stop(Signal::TERM);
    for node in &file.nodes {
        wait_until_gone(node.pid);
    }
    assert!(!data.join("dev.json").exists());

    // The restarted cluster must still have all workflows.
    let mut dev = Dev::start(&data, &mut dev_command(&data, 0));
    let file = dev.ready();
    let front = RawClient::connect(std::slice::from_ref(&file.grpc), "default", LIMIT)
        .await
        .unwrap();
    for workflow_id in ["before", "without node", "after"] {
        front
            .closed(execution(workflow_id, ""), LIMIT)
            .await
            .unwrap();
    }
}

#[test]
fn nodes_take_free_ports_when_the_usual_ones_are_taken_and_keep_them() {
    // This fails if another cluster on this machine uses the port, which is just as good.
    let taken = TcpListener::bind("127.0.0.1:7261").ok();
    let dir = tempfile::tempdir().unwrap();
    let port = free_ports(1).unwrap()[0];
    let mut dev = Dev::of_one_node(dir.path(), port);
    let first = dev.ready();
    assert_ne!(first.nodes[0].grpc, "127.0.0.1:7261");
    dev.stop(Signal::TERM);

    drop(taken);
    let again = Dev::of_one_node(dir.path(), port).ready();
    assert_eq!(again.nodes[0].grpc, first.nodes[0].grpc);
    assert_eq!(again.nodes[0].raft, first.nodes[0].raft);
}

#[test]
fn nodes_die_with_a_parent_that_was_killed() {
    let dir = tempfile::tempdir().unwrap();
    let mut dev = Dev::of_one_node(dir.path(), 0);
    let file = dev.ready();
    dev.process.kill().unwrap();
    wait_until_gone(file.nodes[0].pid);
}

#[test]
fn nodes_log_at_the_level_of_the_command() {
    for (level, logs_info) in [("info", true), ("warn", false)] {
        let dir = tempfile::tempdir().unwrap();
        let mut command = dev_command(dir.path(), 0);
        command.args(["--nodes", "1", "--log-level", level, "--log-format", "json"]);
        let mut dev = Dev::start(dir.path(), &mut command);
        dev.ready();
        dev.stop(Signal::TERM);
        let log = dev.process.lines_to_end().join("\n");
        assert_eq!(log.contains("\"INFO\""), logs_info, "{level}: {log}");
    }
}

#[test]
fn a_cluster_that_exists_warns_of_the_initial_settings_that_it_lacks() {
    let dir = tempfile::tempdir().unwrap();
    let ignored = |options: &[&str]| {
        let mut command = dev_command(dir.path(), 0);
        let mut dev = Dev::start(dir.path(), command.args(["--nodes", "1"]).args(options));
        dev.ready();
        dev.stop(Signal::INT);
        let mut lines = dev.process.lines_to_end();
        lines.retain(|line| line.contains("is ignored"));
        lines
    };
    let options = [
        "--dynamic-config-value=limit.historyCount.error=77",
        "--dynamic-config-value=limit.blobSize.error=5000",
        "--namespace=shop",
        "--search-attribute=Color=Keyword",
    ];
    assert_eq!(ignored(&options[..1]), [""; 0]);
    let lines = ignored(&options);
    assert_eq!(lines.len(), 3, "{lines:?}");
    assert!(lines[0].contains("limit.blobSize.error"), "{lines:?}");
}

#[test]
fn an_ephemeral_cluster_leaves_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let files = || std::fs::read_dir(dir.path()).unwrap().count();
    let mut command = dev_command(dir.path(), 0);
    let command = command.args(["--nodes", "1", "--ephemeral"]);
    let mut dev = Dev::start(dir.path(), command.env("TMPDIR", dir.path()));
    let serves = dev
        .process
        .wait_for_line("steadfast dev: 1 node serves", LIMIT);
    serves.unwrap();
    assert_eq!(files(), 1);
    dev.stop(Signal::INT);
    assert_eq!(files(), 0);
}

#[test]
fn a_port_in_use_is_one_line_that_says_what_to_do() {
    let dir = tempfile::tempdir().unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    let output = dev_command(dir.path(), port).output().unwrap();
    let line = String::from_utf8_lossy(&output.stderr).to_string();
    assert_eq!(output.status.code(), Some(1), "{line}");
    assert_eq!(line.lines().count(), 1, "{line}");
    // The usual ports of the nodes may be taken too on a machine where a cluster runs.
    assert!(
        line.contains("is in use") && line.contains("--port 0"),
        "{line}"
    );
}

#[tokio::test]
async fn a_node_gets_the_memory_budget_and_serves_with_the_smallest() {
    let dir = tempfile::tempdir().unwrap();
    let mut command = dev_command(dir.path(), 0);
    command.args(["--nodes", "1", "--memory-mib", "256"]);
    let mut dev = Dev::start(dir.path(), &mut command);
    let file = dev.ready();
    let asked = http_get::get(&file.nodes[0].http, "/metrics", LIMIT).await;
    let page = String::from_utf8_lossy(&asked.unwrap().1).into_owned();
    let budget = steadfast_test_nodes::metric(&page, "steadfast_memory_budget_bytes");
    assert_eq!(budget, 256 << 20);
    dev.stop(Signal::TERM);
}
