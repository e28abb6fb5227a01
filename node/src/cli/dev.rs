//! `steadfast dev`: runs a cluster on this machine, with one process per node, behind a proxy.

pub mod child;
pub mod file;
pub mod lock;
pub mod ports;
mod secure;
mod startup;

use crate::cli::proxy::backend::{Backend, Backends, Lane};
use crate::cli::proxy::front::{CONNECTIONS_MAX, Front};
use crate::cli::server::{ObjectStoreArgs, SeedArgs};
use crate::cli::{Failure, one_thread_runtime, released, say, wait_for_stop_signal, watched};
use child::{ChildEvent, ChildSpec};
use file::{DevFile, DevNode};
use ports::NodePorts;
use secure::{SecureArgs, Secured};
use startup::{START_LIMIT, serving};
use std::path::{Path, PathBuf};
use steadfast_raft::Watchdog;
use steadfast_server::config;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// Options of `steadfast dev`.
#[derive(Debug, Clone, clap::Args)]
pub struct DevArgs {
    /// Start 1, 3 or 5 nodes
    #[arg(long, env = "STEADFAST_NODES", default_value = "3", value_name = "1|3|5",
          value_parser = nodes)]
    pub nodes: u64,
    /// Keep the logs and the states of the nodes in this directory
    #[arg(
        long,
        env = "STEADFAST_DATA_DIR",
        default_value = "steadfast-data",
        value_name = "DIR"
    )]
    pub data_dir: PathBuf,
    /// Delete all data at the end
    #[arg(long, env = "STEADFAST_EPHEMERAL")]
    pub ephemeral: bool,
    /// Serve workers and clients on this port; 0 picks free ports, also for the nodes
    #[arg(long, env = "STEADFAST_PORT", default_value_t = 7233)]
    pub port: u16,
    /// Serve the web page, the HTTP API, health checks and metrics on this port; 0 picks a free one
    #[arg(long, env = "STEADFAST_HTTP_PORT", default_value_t = 8233)]
    pub http_port: u16,
    /// What the cluster begins with
    #[command(flatten)]
    pub seed: SeedArgs,
    /// The nodes get these options for their logs
    #[arg(skip)]
    pub log_options: Vec<String>,
}

/// More options of `steadfast dev`.
#[derive(Debug, Clone, Default, clap::Args)]
pub(crate) struct MoreArgs {
    /// Size the caches and buffers of each node for this much memory: at least 256
    #[arg(long, env = "STEADFAST_MEMORY_MIB", value_name = "MIB", value_parser = config::memory_mib)]
    memory_mib: Option<u64>,
    /// Read Temporal's dynamic configuration from this YAML file, also when it changes
    #[arg(long, env = "STEADFAST_DYNAMIC_CONFIG_FILE", value_name = "FILE")]
    dynamic_config_file: Option<PathBuf>,
    /// Sign notifications with each line of this file: whsec_ and a secret in Base64
    #[arg(long, env = "STEADFAST_NOTIFICATION_SECRET_FILE", value_name = "FILE")]
    notification_secret_file: Option<PathBuf>,
    #[command(flatten)]
    object_store: ObjectStoreArgs,
    #[command(flatten)]
    secure: SecureArgs,
}

impl MoreArgs {
    /// Returns the options that each node gets.
    fn node_options(&self) -> Vec<String> {
        let memory = self.memory_mib.map(|mib| format!("--memory-mib={mib}"));
        let config = self.dynamic_config_file.iter();
        let config = config.map(|file| format!("--dynamic-config-file={}", file.display()));
        let secrets = self.notification_secret_file.iter();
        let secrets = secrets.map(|file| format!("--notification-secret-file={}", file.display()));
        let store = self.object_store.flags();
        config.chain(secrets).chain(memory).chain(store).collect()
    }
}

fn nodes(text: &str) -> Result<u64, String> {
    match text {
        "1" => Ok(1),
        "3" => Ok(3),
        "5" => Ok(5),
        _ => Err("a cluster has 1, 3 or 5 nodes".into()),
    }
}

/// Why `steadfast dev` cannot start or go on.
#[derive(Debug, thiserror::Error)]
pub enum DevError {
    /// Another `dev` holds the directory.
    #[error(
        "another `steadfast dev` (process {pid}) runs on {dir}; stop it or choose another \
         --data-dir"
    )]
    InUse {
        dir: PathBuf,
        /// The process id in the lock file.
        pid: String,
    },
    /// The directory was made with another number of nodes.
    #[error(
        "{dir} holds a cluster of size {found}; use --nodes {found}, or another --data-dir for a \
         new cluster"
    )]
    OtherSize { dir: PathBuf, found: usize },
    /// A port is taken.
    #[error(
        "port {port} ({what}) is in use; stop what uses it, or choose others with --port 0 \
         --http-port 0"
    )]
    PortInUse {
        port: u16,
        /// What the port is for.
        what: String,
    },
    /// No free port was found.
    #[error("found no free port between {0} and {1}")]
    NoFreePort(u16, u16),
    /// A file of the data directory cannot be used.
    #[error("{path}: {why}")]
    File {
        path: PathBuf,
        /// What went wrong.
        why: String,
    },
    /// A node ended before the cluster served. The node's own log line says why.
    #[error("node {id} did not start ({status}); its line above says why")]
    NodeFailed {
        id: u64,
        /// Its exit status.
        status: String,
    },
    /// A node did not become ready in time.
    #[error("node {id} does not serve after {} s; see its lines above", START_LIMIT.as_secs())]
    NotReady { id: u64 },
    /// The operating system refused something.
    #[error("{what}: {source}")]
    System {
        /// What was tried.
        what: String,
        source: std::io::Error,
    },
}

impl From<DevError> for Failure {
    fn from(error: DevError) -> Failure {
        Failure::Failed(error.to_string())
    }
}

/// Runs a cluster until Ctrl-C or SIGTERM.
pub fn run(args: DevArgs) -> Result<(), Failure> {
    run_with(&args, &released::without_flags()?)
}

pub(super) fn run_with(args: &DevArgs, more: &MoreArgs) -> Result<(), Failure> {
    // One thread, because the children end when the thread that started them ends.
    let runtime = one_thread_runtime()?;
    let dev = |dir| {
        runtime.block_on(serve(
            args,
            more,
            dir,
            NodeLogs::Terminal,
            wait_for_stop_signal(),
        ))
    };
    if !args.ephemeral {
        return dev(&args.data_dir);
    }
    let name = format!("steadfast-dev-{}", uuid::Uuid::new_v4());
    let dir = std::env::temp_dir().join(name);
    let result = dev(&dir);
    std::fs::remove_dir_all(&dir)
        .map_err(|error| Failure::failed(format!("cannot remove {}: {error}", dir.display())))?;
    result
}

/// Where the output of the cluster goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NodeLogs {
    /// The nodes and `steadfast dev` write to the terminal.
    Terminal,
    /// Each node writes to a file beside its data directory, and `steadfast dev` prints nothing.
    Files,
}

/// Runs a cluster until `until` ends, or until an error. All nodes have ended when this returns.
/// `dev.json` exists while the cluster serves.
pub(crate) async fn serve(
    args: &DevArgs,
    more: &MoreArgs,
    data_dir: &Path,
    node_logs: NodeLogs,
    until: impl Future<Output = std::io::Result<()>>,
) -> Result<(), Failure> {
    let file_error = |error: std::io::Error| DevError::File {
        path: data_dir.into(),
        why: error.to_string(),
    };
    std::fs::create_dir_all(data_dir).map_err(file_error)?;
    let data_dir = std::fs::canonicalize(data_dir).map_err(file_error)?;
    let _lock = lock::take(&data_dir)?;
    DevFile::remove(&data_dir)?;
    let ports = ports::choose_ports(&data_dir, args.nodes, args.port == 0)?;
    let grpc = listen(args.port, "the front door, --port").await?;
    let http = listen(args.http_port, "the front door, --http-port").await?;
    let door = grpc.local_addr().map_err(file_error)?.to_string();
    // Three nodes would each report the same mistake.
    more.object_store.open(&args.seed.dynamic_config_value)?;
    let secured = more.secure.prepare(&data_dir)?;
    let mut specs = child_specs(args, &data_dir, &ports, &door, node_logs)?;
    for spec in &mut specs {
        spec.log_options.extend(
            secured
                .node_options
                .iter()
                .cloned()
                .chain(more.node_options()),
        );
    }
    watched(async {
        let cluster = Cluster::start(data_dir, specs, node_logs, secured, grpc, http)?;
        cluster.run(until).await
    })
    .await
}

async fn listen(port: u16, what: &str) -> Result<TcpListener, DevError> {
    TcpListener::bind(("127.0.0.1", port))
        .await
        .map_err(|error| match error.kind() {
            std::io::ErrorKind::AddrInUse => DevError::PortInUse {
                port,
                what: what.into(),
            },
            _ => DevError::System {
                what: format!("cannot listen on port {port}"),
                source: error,
            },
        })
}

fn child_specs(
    args: &DevArgs,
    data_dir: &Path,
    ports: &[NodePorts],
    door: &str,
    node_logs: NodeLogs,
) -> Result<Vec<ChildSpec>, DevError> {
    let executable = std::env::current_exe().map_err(|source| DevError::System {
        what: "cannot find this program's own file".into(),
        source,
    })?;
    let members: Vec<String> = ports
        .iter()
        .map(|node| format!("{}=127.0.0.1:{}", node.id, node.raft))
        .collect();
    let members = members.join(",");
    Ok(ports
        .iter()
        .map(|node| ChildSpec {
            executable: executable.clone(),
            node: DevNode {
                id: node.id,
                pid: 0,
                grpc: format!("127.0.0.1:{}", node.grpc),
                raft: format!("127.0.0.1:{}", node.raft),
                http: format!("127.0.0.1:{}", node.http),
                data_dir: data_dir.join(format!("node-{}", node.id)),
            },
            members: members.clone(),
            client_address: door.to_owned(),
            seed: args.seed.clone(),
            log_options: args.log_options.clone(),
            log: match node_logs {
                NodeLogs::Terminal => None,
                NodeLogs::Files => Some(data_dir.join(format!("node-{}.log", node.id))),
            },
        })
        .collect())
}

/// The running cluster, from the parent's point of view.
#[derive(Debug)]
struct Cluster {
    data_dir: PathBuf,
    file: DevFile,
    /// Whether `dev.json` was written. This happens once all nodes serve, and after each later restart.
    published: bool,
    node_logs: NodeLogs,
    secured: Secured,
    happened: mpsc::Receiver<ChildEvent>,
    children: JoinSet<()>,
    /// Ends the children.
    stop: CancellationToken,
    /// Ends the proxy, before the children.
    close: CancellationToken,
}

impl Cluster {
    fn start(
        data_dir: PathBuf,
        specs: Vec<ChildSpec>,
        node_logs: NodeLogs,
        secured: Secured,
        grpc: TcpListener,
        http: TcpListener,
    ) -> Result<Cluster, Failure> {
        let stop = CancellationToken::new();
        let close = CancellationToken::new();
        let file = DevFile {
            cluster_id: String::new(),
            grpc: grpc.local_addr().map_err(Failure::failed)?.to_string(),
            http: http.local_addr().map_err(Failure::failed)?.to_string(),
            pid: std::process::id(),
            nodes: specs.iter().map(|spec| spec.node.clone()).collect(),
        };
        let nodes: Vec<Backend> = file
            .nodes
            .iter()
            .map(|node| Backend {
                grpc: node.grpc.clone(),
                http: node.http.clone(),
            })
            .collect();
        let backends = Backends::watch_with(nodes, secured.dialer.clone(), close.clone());
        for (lane, listener) in [(Lane::Grpc, grpc), (Lane::Http, http)] {
            let front = Front {
                lane,
                backends: backends.clone(),
                connections: CONNECTIONS_MAX,
            };
            Watchdog::current().task("proxy", front.serve(listener, close.clone()));
        }
        // 64 is enough: a node starts and ends at most once a second, and the parent reads at once.
        let (sender, happened) = mpsc::channel(64);
        let mut children = JoinSet::new();
        for spec in specs {
            let supervised = child::supervise(spec, sender.clone(), stop.clone());
            children.spawn(Watchdog::current().watched("supervisor", supervised));
        }
        Ok(Cluster {
            data_dir,
            file,
            published: false,
            node_logs,
            secured,
            happened,
            children,
            stop,
            close,
        })
    }

    async fn run(
        mut self,
        until: impl Future<Output = std::io::Result<()>>,
    ) -> Result<(), Failure> {
        let result = tokio::select! {
            ended = until => ended.map_err(Failure::failed),
            result = self.watch() => result.map_err(Failure::from),
        };
        if self.published {
            self.say("steadfast dev: stopping");
        }
        self.close.cancel();
        self.stop.cancel();
        let children = std::mem::take(&mut self.children);
        // The children end within 10 s, or are killed; a second Ctrl-C kills them now.
        tokio::select! {
            _ = children.join_all() => {}
            _ = wait_for_stop_signal() => {}
        }
        DevFile::remove(&self.data_dir)?;
        result
    }

    async fn watch(&mut self) -> Result<(), DevError> {
        let serving = serving(self.file.nodes.clone(), self.secured.client.clone());
        tokio::pin!(serving);
        loop {
            tokio::select! {
                cluster_id = &mut serving, if !self.published => {
                    self.file.cluster_id = cluster_id?;
                    self.published = true;
                    self.file.write(&self.data_dir)?;
                    self.print_addresses();
                }
                Some(happened) = self.happened.recv() => self.note(happened)?,
            }
        }
    }

    fn note(&mut self, happened: ChildEvent) -> Result<(), DevError> {
        match happened {
            ChildEvent::Started { id, pid } => {
                if let Some(node) = self.file.nodes.iter_mut().find(|node| node.id == id) {
                    node.pid = pid;
                }
                if self.published {
                    self.file.write(&self.data_dir)?;
                    self.say(&format!("steadfast dev: node {id} runs again (pid {pid})"));
                }
                Ok(())
            }
            ChildEvent::Ended {
                id,
                pid,
                status,
                by_signal,
                again_in,
            } => {
                if !self.published && !by_signal {
                    return Err(DevError::NodeFailed { id, status });
                }
                let seconds = again_in.as_secs();
                self.say(&format!(
                    "steadfast dev: node {id} (pid {pid}) ended: {status}; starting it again in \
                     {seconds} s"
                ));
                Ok(())
            }
            ChildEvent::CannotStart { id, why } => Err(DevError::System {
                what: format!("cannot start node {id}"),
                source: std::io::Error::other(why),
            }),
        }
    }

    fn say(&self, line: &str) {
        match self.node_logs {
            NodeLogs::Terminal => say(line),
            NodeLogs::Files => {}
        }
    }

    fn print_addresses(&self) {
        let file = &self.file;
        let nodes_serve = match file.nodes.len() {
            1 => "1 node serves".to_owned(),
            count => format!("{count} nodes serve"),
        };
        self.say(&format!(
            "steadfast dev: {nodes_serve} at {} (gRPC)",
            file.grpc
        ));
        let has_tls = self.secured.client.tls.is_some();
        let scheme = if has_tls { "https" } else { "http" };
        self.say(&format!(
            "  web page, HTTP API and metrics  {scheme}://{}",
            file.http
        ));
        for node in &file.nodes {
            let DevNode {
                id,
                pid,
                grpc,
                raft,
                http,
                ..
            } = node;
            self.say(&format!(
                "  node {id}  pid {pid}  gRPC {grpc}  Raft {raft}  HTTP {http}"
            ));
        }
        self.say(&format!(
            "  data in {}; Ctrl-C stops all",
            self.data_dir.display()
        ));
        if has_tls {
            self.say(&format!("export TEMPORAL_ADDRESS={}", file.grpc));
        }
        for (name, value) in &self.secured.exports {
            self.say(&format!("export {name}={value}"));
        }
    }
}
