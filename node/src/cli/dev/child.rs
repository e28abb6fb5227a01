//! Runs the process of one node: restarts it when it dies, and stops it together with the parent.

use crate::cli::dev::file::DevNode;
use crate::cli::server::SeedArgs;
use rustix::process::{Pid, Signal, kill_process};
use std::fs::File;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;
use steadfast_proto::temporal::enums::v1::IndexedValueType;
use tokio::process::{Child, Command};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

/// The pause before a dead node is restarted.
const RESTART_PAUSE: Duration = Duration::from_secs(1);
/// The pause after [`QUICK_ENDS_MAX`] runs shorter than [`QUICK_END_LIMIT`]. A node that cannot start must
/// not fill the terminal.
const SLOW_RESTART_PAUSE: Duration = Duration::from_secs(10);
const QUICK_END_LIMIT: Duration = Duration::from_secs(5);
const QUICK_ENDS_MAX: u32 = 5;
/// A node must end within 10 s after SIGTERM, and so must the parent. The parent kills a node that
/// takes longer than this.
const STOP_LIMIT: Duration = Duration::from_secs(9);

/// How to start a node.
#[derive(Debug, Clone)]
pub struct ChildSpec {
    /// The path of this program.
    pub executable: PathBuf,
    /// The addresses and the directory of the node.
    pub node: DevNode,
    /// The value of `--initial-members`.
    pub members: String,
    /// The value of `--client-address`: the address of the proxy.
    pub client_address: String,
    /// The initial settings of a new cluster.
    pub seed: SeedArgs,
    /// More options, such as `--log-level` and `--tls-dir`.
    pub log_options: Vec<String>,
    /// The file for the node's output; `None` for the output of this process.
    pub log: Option<PathBuf>,
}

#[doc(hidden)]
pub use ChildEvent as Happened;

/// An event of a node's process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChildEvent {
    Started {
        id: u64,
        pid: u32,
    },
    /// The process ended without a request to stop.
    Ended {
        id: u64,
        pid: u32,
        /// The exit status in words.
        status: String,
        /// True when a signal killed the process, false when it exited by itself.
        by_signal: bool,
        /// The pause before the restart.
        again_in: Duration,
    },
    /// The operating system refused to start the process.
    CannotStart {
        id: u64,
        why: String,
    },
}

/// Keeps a node running until `stop`, then stops it.
pub async fn supervise(spec: ChildSpec, tell: mpsc::Sender<ChildEvent>, stop: CancellationToken) {
    let id = spec.node.id;
    let mut quick_ends = 0;
    loop {
        let began = Instant::now();
        let started = command(&spec).and_then(|mut command| command.spawn());
        let mut child = match started {
            Ok(child) => child,
            Err(error) => {
                // Sending fails only when the parent is ending.
                tell.send(ChildEvent::CannotStart {
                    id,
                    why: error.to_string(),
                })
                .await
                .ok();
                return;
            }
        };
        let pid = child.id().unwrap_or_default();
        tell.send(ChildEvent::Started { id, pid }).await.ok();
        let status = tokio::select! {
            status = child.wait() => status,
            () = stop.cancelled() => return end(child).await,
        };
        let (status, by_signal) = describe_status(status);
        quick_ends = if began.elapsed() < QUICK_END_LIMIT && !by_signal {
            quick_ends + 1
        } else {
            0
        };
        let again_in = if quick_ends >= QUICK_ENDS_MAX {
            SLOW_RESTART_PAUSE
        } else {
            RESTART_PAUSE
        };
        tell.send(ChildEvent::Ended {
            id,
            pid,
            status,
            by_signal,
            again_in,
        })
        .await
        .ok();
        tokio::select! {
            () = sleep(again_in) => {}
            () = stop.cancelled() => return,
        }
    }
}

fn command(spec: &ChildSpec) -> std::io::Result<Command> {
    let node = &spec.node;
    let mut command = Command::new(&spec.executable);
    command
        .arg("server")
        .args(["--node-id", &node.id.to_string()])
        .args(["--cluster-name", "dev"])
        .arg("--data-dir")
        .arg(&node.data_dir)
        .args(["--grpc-address", &node.grpc])
        .args(["--raft-address", &node.raft])
        .args(["--http-address", &node.http])
        .args(["--client-address", &spec.client_address])
        .args(["--initial-members", &spec.members])
        .args(["--dev-parent", &std::process::id().to_string()])
        .args(&spec.log_options);
    for namespace in &spec.seed.namespace {
        command.args(["--namespace", namespace]);
    }
    for (name, kind) in &spec.seed.search_attribute {
        command.args([
            "--search-attribute",
            &format!("{name}={}", kind_name(*kind)),
        ]);
    }
    for (key, value) in &spec.seed.dynamic_config_value {
        command.args(["--dynamic-config-value", &format!("{key}={value}")]);
    }
    // A node must not get the parent's own options from the environment.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("STEADFAST_") && !text.starts_with("STEADFAST_LOG_") {
            command.env_remove(&name);
        }
    }
    // The node has its own process group, so that Ctrl-C reaches only the parent, which stops its nodes.
    command
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .process_group(0);
    if let Some(log) = &spec.log {
        let file = File::options().create(true).append(true).open(log)?;
        command.stdout(file.try_clone()?).stderr(file);
    }
    Ok(command)
}

fn kind_name(kind: i32) -> &'static str {
    match IndexedValueType::try_from(kind).unwrap_or_default() {
        IndexedValueType::Text => "Text",
        IndexedValueType::Keyword | IndexedValueType::Unspecified => "Keyword",
        IndexedValueType::Int => "Int",
        IndexedValueType::Double => "Double",
        IndexedValueType::Bool => "Bool",
        IndexedValueType::Datetime => "Datetime",
        IndexedValueType::KeywordList => "KeywordList",
    }
}

async fn end(mut child: Child) {
    let pid = child
        .id()
        .and_then(|pid| i32::try_from(pid).ok())
        .and_then(Pid::from_raw);
    if let Some(pid) = pid {
        // The process may have ended just before.
        kill_process(pid, Signal::TERM).ok();
    }
    if timeout(STOP_LIMIT, child.wait()).await.is_err() {
        child.kill().await.ok();
    }
}

fn describe_status(status: std::io::Result<std::process::ExitStatus>) -> (String, bool) {
    use std::os::unix::process::ExitStatusExt;
    match status {
        Ok(status) => match (status.signal(), status.code()) {
            (Some(signal), _) => (format!("killed by signal {signal}"), true),
            (None, Some(code)) => (format!("exit code {code}"), false),
            (None, None) => (status.to_string(), false),
        },
        Err(error) => (error.to_string(), false),
    }
}
