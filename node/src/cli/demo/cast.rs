//! The processes that the demo can kill: nodes and workers.

use crate::cli::dev::file::{self, DevFile, DevNode};
use crate::cli::{Failure, http_get};
use rustix::process::{Pid, Signal, kill_process};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use steadfast_server::http::LeaderAnswer;
use tokio::process::{Child, Command};

/// Limits one request to a node. The caller retries.
const ASK_LIMIT: Duration = Duration::from_millis(500);

/// Returns the nodes once all of them serve: `dev.json` does not exist before.
pub(super) fn nodes(cluster: &Path) -> Option<Vec<DevNode>> {
    let file = DevFile::read(&cluster.join(file::NAME)).ok()?;
    Some(file.nodes)
}

/// Returns the leader, once it serves.
pub(super) async fn leader(nodes: &[DevNode]) -> Option<DevNode> {
    for node in nodes {
        let answer = http_get::get(&node.http, "/leader", ASK_LIMIT).await;
        let answer = answer.ok().and_then(|(_, body)| {
            let answer: Option<LeaderAnswer> = serde_json::from_slice(&body).ok();
            answer
        });
        if answer.is_some_and(|answer| answer.leads && answer.ready) {
            return Some(node.clone());
        }
    }
    None
}

/// Kills a node with `kill -9`.
pub(super) fn kill(node: &DevNode) -> Result<(), Failure> {
    let pid = i32::try_from(node.pid).ok().and_then(Pid::from_raw);
    let pid = pid.ok_or_else(|| Failure::failed("dev.json holds no process id"))?;
    kill_process(pid, Signal::KILL).map_err(Failure::failed)
}

/// Starts worker processes.
#[derive(Debug)]
pub(super) struct WorkerLauncher {
    pub(super) nodes: String,
    pub(super) books: PathBuf,
    pub(super) logs: PathBuf,
}

impl WorkerLauncher {
    /// Starts a worker. Its process is killed when the returned value is dropped.
    pub(super) fn worker(&self, number: u32) -> Result<Child, Failure> {
        let start = || {
            let log = File::create(self.logs.join(format!("worker-{number}.log")))?;
            Command::new(std::env::current_exe()?)
                .args(["demo-worker", "--address", &self.nodes, "--books"])
                .arg(&self.books)
                .args(["--parent", &std::process::id().to_string()])
                .stdin(Stdio::null())
                .stdout(log.try_clone()?)
                .stderr(log)
                .kill_on_drop(true)
                .process_group(0)
                .spawn()
        };
        start().map_err(|error: std::io::Error| {
            Failure::failed(format!("cannot start worker {number}: {error}"))
        })
    }
}
