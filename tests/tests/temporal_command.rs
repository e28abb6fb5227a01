//! Runs Temporal's own command line on a cluster: each sub-command for schedules, batch jobs, task
//! queues, workers, namespaces, search attributes, worker deployments, Nexus endpoints and pauses.

mod teams;

use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};
use steadfast_tests::cluster::Cluster;
use steadfast_tests::sdk;
use steadfast_tests::skipped::report_skipped;

/// The server continues some calls in the background.
const LIMIT: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(200);

pub(crate) async fn kill_leader(cluster: &mut Cluster) {
    let leader = cluster.leader().await.unwrap();
    cluster.kill(leader).unwrap();
    cluster.restart(leader).unwrap();
    cluster.wait_ready(leader).await.unwrap();
}

/// The command line, with the address of a cluster and a namespace.
pub(crate) struct Temporal {
    program: PathBuf,
    pub(crate) address: String,
    namespace: &'static str,
    home: tempfile::TempDir,
}

impl Temporal {
    /// Starts a cluster with the namespace. Returns `None` if the command is not installed.
    async fn on_cluster(namespace: &'static str) -> Option<(Cluster, Self)> {
        let (cluster, temporal) = Self::with_options(namespace, &[]).await?;
        temporal.run("operator namespace create --retention 2d");
        Some((cluster, temporal))
    }

    /// Starts a cluster with these options, and creates no namespace.
    pub(crate) async fn with_options(
        namespace: &'static str,
        options: &[&str],
    ) -> Option<(Cluster, Self)> {
        let mut temporal = Self::at("", namespace)?;
        let cluster = Cluster::start_with(3, options).await.unwrap();
        temporal.address.clone_from(&cluster.addresses(1).grpc);
        Some((cluster, temporal))
    }

    /// Returns `None` if the command is not installed.
    pub(crate) fn at(address: &str, namespace: &'static str) -> Option<Self> {
        let program = sdk::folder().unwrap().join("temporal/bin/temporal");
        if !program.exists() {
            report_skipped("Temporal's command line: it comes with micromamba, which is missing");
            return None;
        }
        Some(Self {
            program,
            address: address.to_owned(),
            namespace,
            home: tempfile::tempdir().unwrap(),
        })
    }

    /// Runs a command. Returns its success and its output. Words are separated by
    /// blanks, and `_` stands for a blank within a word.
    fn output(&self, command: &str) -> (bool, String) {
        let words: Vec<String> = command
            .split_whitespace()
            .map(|word| word.replace('_', " "))
            .collect();
        self.output_of(&words)
    }

    pub(crate) fn output_of(&self, words: &[impl AsRef<std::ffi::OsStr>]) -> (bool, String) {
        let output = Command::new(&self.program)
            .args(words)
            .args(["--address", &self.address, "--namespace", self.namespace])
            .env("HOME", self.home.path())
            .env("NO_COLOR", "1")
            .output()
            .unwrap();
        let text = [output.stdout, output.stderr].concat();
        let text = String::from_utf8(text).unwrap();
        (output.status.success(), text)
    }

    pub(crate) fn run(&self, command: &str) -> String {
        let (succeeded, text) = self.output(command);
        assert!(succeeded, "{command}: {text}");
        text
    }

    /// Runs a command, and checks that it prints these texts.
    fn prints(&self, command: &str, expected: &[&str]) {
        let text = self.run(command);
        for expected in expected {
            assert!(
                text.contains(expected),
                "{command}: no {expected:?} in {text}"
            );
        }
    }

    /// Repeats a command until it succeeds and prints these texts.
    pub(crate) fn comes_to_print(&self, command: &str, expected: &[&str]) {
        let until = Instant::now() + LIMIT;
        loop {
            let (succeeded, text) = self.output(command);
            if succeeded && expected.iter().all(|expected| text.contains(expected)) {
                return;
            }
            assert!(
                Instant::now() < until,
                "{command}: no {expected:?} in {text}"
            );
            std::thread::sleep(PAUSE);
        }
    }

    pub(crate) fn fails(&self, command: &str, expected: &str) {
        let (succeeded, text) = self.output(command);
        assert!(!succeeded && text.contains(expected), "{command}: {text}");
    }

    fn start_workflows(&self, count: usize) {
        for number in 1..=count {
            self.run(&format!(
                "workflow start --type Order --task-queue orders --workflow-id order-{number}"
            ));
        }
    }

    /// Runs a batch job, and returns its id after its end.
    fn run_job(&self, command: &str) -> String {
        let started = self.run(&format!("{command} --reason a_test --yes"));
        let id = started.rsplit(' ').next().unwrap().trim().to_owned();
        self.comes_to_print(&format!("batch describe --job-id {id}"), &["Completed\n"]);
        id
    }
}

#[tokio::test]
async fn operators_manage_namespaces_and_search_attributes() {
    let Some((_cluster, temporal)) = Temporal::on_cluster("shop").await else {
        return;
    };
    // A node renews its status twice a second.
    let is_healthy = async || match temporal.output("operator cluster health") {
        (true, _) => Ok(()),
        (false, text) => Err(steadfast_tests::Error::TimedOut(text)),
    };
    steadfast_tests::wait_for(std::time::Duration::from_secs(30), is_healthy)
        .await
        .unwrap();
    temporal.prints("operator cluster health", &["SERVING"]);
    temporal.run("operator namespace update --retention 3d --description a_shop");
    let described = ["shop", "a shop", "72h0m0s", "Registered"];
    temporal.prints("operator namespace describe", &described);
    temporal.prints("operator namespace list", &["shop", "default"]);
    temporal.run("operator search-attribute create --name Customer --type Keyword");
    temporal.prints("operator search-attribute list", &["Customer"]);
    temporal.run("operator search-attribute remove --name Customer --yes");
    let listed = temporal.run("operator search-attribute list");
    assert!(!listed.contains("Customer"), "{listed}");
    temporal.start_workflows(3);
    temporal.run("operator namespace delete --yes");
    temporal.fails("operator namespace describe", "Namespace shop is not found");
    temporal.run("operator namespace create --retention 2d");
    temporal.prints("workflow count", &["Total: 0"]);
}

#[tokio::test]
async fn batch_jobs_change_many_workflows() {
    let Some((_cluster, temporal)) = Temporal::on_cluster("orders").await else {
        return;
    };
    temporal.start_workflows(5);
    let all = "--query WorkflowType='Order'";
    let signals = temporal.run_job(&format!("workflow signal {all} --name go"));
    temporal.prints(
        &format!("batch describe --job-id {signals}"),
        &["5/5", "0/5"],
    );
    temporal.prints("batch list", &[&signals, "Completed"]);
    temporal.fails(
        &format!("batch terminate --job-id {signals} --reason late"),
        "could not find Batch Job",
    );
    temporal.run_job("workflow cancel --query WorkflowId='order-1'");
    temporal.prints(
        "workflow show --workflow-id order-1",
        &[
            "WorkflowExecutionSignaled",
            "WorkflowExecutionCancelRequested",
        ],
    );
    temporal.run_job("workflow terminate --query WorkflowId='order-2'");
    temporal.prints(
        "workflow list --query WorkflowId='order-2'",
        &["Terminated"],
    );
    temporal.run_job(&format!("workflow reset {all} --type FirstWorkflowTask"));
    temporal.prints("workflow count --query ExecutionStatus='Running'", &["5"]);
    let (succeeded, text) = temporal.output_of(&[
        "workflow",
        "update-options",
        "--workflow-id",
        "order-4",
        "--versioning-override-behavior",
        "auto_upgrade",
    ]);
    assert!(succeeded, "{text}");
    temporal.run_job(&format!("workflow delete {all}"));
    temporal.comes_to_print("workflow count", &["Total: 0"]);
}

#[tokio::test]
async fn schedules_start_workflows() {
    let Some((_cluster, temporal)) = Temporal::on_cluster("reports").await else {
        return;
    };
    let action = "--schedule-id s --workflow-id report --type Report --task-queue reports";
    temporal.run(&format!("schedule create {action} --interval 1h"));
    temporal.fails(
        &format!("schedule create {action} --interval 1h"),
        "already",
    );
    temporal.prints("schedule describe --schedule-id s", &["Report", "1h 0m 0s"]);
    temporal.run("schedule trigger --schedule-id s");
    temporal.comes_to_print("workflow list", &["report-"]);
    temporal.run("schedule toggle --schedule-id s --pause --reason a_test");
    temporal.prints("schedule describe --schedule-id s", &["true", "a test"]);
    temporal.run("schedule toggle --schedule-id s --unpause --reason a_test");
    temporal.run(
        "schedule backfill --schedule-id s --overlap-policy AllowAll \
         --start-time 2026-01-01T00:00:00Z --end-time 2026-01-01T02:00:00Z",
    );
    temporal.comes_to_print("workflow count", &["Total: 4"]);
    temporal.run(&format!("schedule update {action} --interval 2h"));
    temporal.prints("schedule describe --schedule-id s", &["2h 0m 0s"]);
    temporal.prints("schedule list", &["Report"]);
    temporal.run("schedule delete --schedule-id s");
    temporal.fails("schedule describe --schedule-id s", "not found");
}

#[tokio::test]
async fn task_queues_and_workers_are_described() {
    let Some((_cluster, temporal)) = Temporal::on_cluster("queues").await else {
        return;
    };
    temporal.start_workflows(2);
    temporal.prints(
        "task-queue describe --task-queue orders",
        &["workflow", " 2 "],
    );
    temporal.prints("task-queue list-partition --task-queue orders", &["orders"]);
    let queue = "--task-queue orders --task-queue-type activity";
    temporal.run(&format!(
        "task-queue config set {queue} --queue-rps-limit 5 --queue-rps-limit-reason a_test"
    ));
    temporal.prints(
        &format!("task-queue config get {queue}"),
        &["5.00 rps", "a test"],
    );
    temporal.prints("worker list", &["WorkerInstanceKey"]);
    temporal.fails("worker describe --worker-instance-key nobody", "nobody");
}
