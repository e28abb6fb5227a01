//! `steadfast server`: runs one node.

mod free_memory;
mod heal;
mod object_store;
mod reload;
mod security;
mod stall;

pub(crate) use object_store::ObjectStoreArgs;
pub(crate) use security::ClientCertificates;

use crate::cli::{Failure, released, wait_for_stop_signal};
use futures::FutureExt;
use security::SecurityArgs;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use steadfast_engine::{NEWEST_ENGINE_VERSION, OLDEST_ENGINE_VERSION};
use steadfast_objects::Store;
use steadfast_raft::{DEFAULT_HEARTBEAT_MS, HEARTBEAT_MS, Timing, Watchdog};
use steadfast_server::config::{self, ConfigError};
use steadfast_server::dynamic_config::ConfigFile;
use steadfast_server::node::heal::has_found_damage;
use steadfast_server::node::{Environment, Node, NodeOptions, StartError};
use steadfast_server::packs::{self, PackSizes};
use steadfast_server::shard::Seed;
use steadfast_server::sizes::{DEFAULT_MEMORY_MIB, Sizes};
use steadfast_storage::disk::RealDisk;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

/// Supervisors often kill a process that does not end within ten seconds after SIGTERM.
const STOP_WITHIN: Duration = Duration::from_secs(9);
const FLUSH_WITHIN: Duration = Duration::from_millis(400);

/// Options of `steadfast server`.
#[derive(Debug, Clone, clap::Args)]
pub struct ServerArgs {
    /// Give this node this id, from 1. It never changes, and no other node may ever use it
    #[arg(long, env = "STEADFAST_NODE_ID", required = true, value_name = "ID",
          value_parser = clap::value_parser!(u64).range(1..))]
    pub node_id: Option<u64>,
    /// Give a new cluster this name
    #[arg(
        long,
        env = "STEADFAST_CLUSTER_NAME",
        default_value = "steadfast",
        value_name = "NAME"
    )]
    pub cluster_name: String,
    /// Keep the log and the state in this directory
    #[arg(
        long,
        env = "STEADFAST_DATA_DIR",
        default_value = "steadfast-data",
        value_name = "DIR"
    )]
    pub data_dir: PathBuf,
    /// Serve workers and clients on this address (gRPC)
    #[arg(long, env = "STEADFAST_GRPC_ADDRESS", default_value = "0.0.0.0:7233",
          value_name = "HOST:PORT", value_parser = listen_address)]
    pub grpc_address: String,
    /// Serve the other nodes on this address (Raft)
    #[arg(long, env = "STEADFAST_RAFT_ADDRESS", default_value = "0.0.0.0:7234",
          value_name = "HOST:PORT", value_parser = listen_address)]
    pub raft_address: String,
    /// Serve the web page, the HTTP API, health checks and metrics on this address
    #[arg(long, env = "STEADFAST_HTTP_ADDRESS", default_value = "0.0.0.0:8233",
          value_name = "HOST:PORT", value_parser = listen_address)]
    pub http_address: String,
    /// Tell the other nodes this gRPC address, if it differs from --grpc-address
    #[arg(long, env = "STEADFAST_ADVERTISE_GRPC_ADDRESS", value_name = "HOST:PORT",
          value_parser = config::peer_address)]
    pub advertise_grpc_address: Option<String>,
    /// Tell the other nodes this Raft address, if it differs from --raft-address
    #[arg(long, env = "STEADFAST_ADVERTISE_RAFT_ADDRESS", value_name = "HOST:PORT",
          value_parser = config::peer_address)]
    pub advertise_raft_address: Option<String>,
    /// Show this gRPC address to clients on the web page, such as that of a proxy
    #[arg(long, env = "STEADFAST_CLIENT_ADDRESS", value_name = "HOST:PORT",
          value_parser = config::peer_address)]
    pub client_address: Option<String>,
    /// Create a cluster of these members, with their Raft addresses. Use the same list on each node
    #[arg(
        long,
        env = "STEADFAST_INITIAL_MEMBERS",
        value_delimiter = ',',
        value_name = "1=HOST:PORT,2=…,3=…"
    )]
    pub initial_members: Vec<String>,
    /// Join the cluster that has a member at this Raft address
    #[arg(long, env = "STEADFAST_JOIN", value_name = "HOST:PORT",
          value_parser = config::peer_address)]
    pub join: Option<String>,
    /// Send heartbeats to the other nodes at this interval: at least one and a half round trips between
    /// nodes, the same on each. Elections begin after 8 to 11 intervals without a heartbeat
    #[arg(long, env = "STEADFAST_HEARTBEAT_INTERVAL_MS", value_name = "MS",
          default_value_t = DEFAULT_HEARTBEAT_MS,
          value_parser = clap::value_parser!(u64).range(HEARTBEAT_MS))]
    pub heartbeat_interval_ms: u64,
    /// What a new cluster begins with
    #[command(flatten)]
    pub seed: SeedArgs,
    /// The newest engine version that this node knows: tests of upgrades play an older program
    #[arg(long, hide = true, env = "STEADFAST_TEST_ENGINE_VERSION",
          value_parser = clap::value_parser!(u32)
              .range(i64::from(OLDEST_ENGINE_VERSION)..=i64::from(NEWEST_ENGINE_VERSION)))]
    pub test_engine_version: Option<u32>,
    /// The `steadfast dev` process that this node must not outlive
    #[arg(long, hide = true)]
    pub dev_parent: Option<u32>,
}

/// More options of `steadfast server`.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct MoreArgs {
    /// Size the caches and buffers for this much memory: at least 256, the same on each node
    #[arg(long, env = "STEADFAST_MEMORY_MIB", value_name = "MIB",
          default_value_t = DEFAULT_MEMORY_MIB, value_parser = config::memory_mib)]
    memory_mib: u64,
    /// Read Temporal's dynamic configuration from this YAML file, also when it changes. Give each node
    /// the same file
    #[arg(long, env = "STEADFAST_DYNAMIC_CONFIG_FILE", value_name = "FILE")]
    dynamic_config_file: Option<PathBuf>,
    /// Keep only this many bytes of the log behind a mark: tests cause a gap in a continuous backup
    #[arg(long, hide = true)]
    test_keep_log_bytes: Option<u64>,
    #[command(flatten)]
    object_store: ObjectStoreArgs,
    #[command(flatten)]
    security: SecurityArgs,
}

/// What the first bootstrap puts into the state; ignored by a cluster that exists.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct SeedArgs {
    /// Create this namespace besides `default`; repeatable
    #[arg(
        long,
        env = "STEADFAST_NAMESPACE",
        value_delimiter = ',',
        value_name = "NAME"
    )]
    pub namespace: Vec<String>,
    /// Add this search attribute; repeatable
    #[arg(long, env = "STEADFAST_SEARCH_ATTRIBUTE", value_delimiter = ',',
          value_name = "NAME=TYPE", value_parser = config::search_attribute)]
    pub search_attribute: Vec<(String, i32)>,
    /// Set a dynamic configuration value; repeatable (in the environment: one per line)
    #[arg(long, env = "STEADFAST_DYNAMIC_CONFIG_VALUE", value_delimiter = '\n',
          value_name = "KEY=JSON", value_parser = config::dynamic_config_value)]
    pub dynamic_config_value: Vec<(String, String)>,
}

fn listen_address(text: &str) -> Result<String, String> {
    config::host_and_port(text).map(|_| text.to_string())
}

/// The addresses and members of a node, from options that do not contradict each other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    pub node_id: u64,
    /// The gRPC address that other nodes use.
    pub advertise_grpc_address: String,
    /// The Raft address that other nodes use.
    pub advertise_raft_address: String,
    /// The HTTP address that others use for health checks.
    pub advertise_http_address: String,
    /// The members of a new cluster; empty for a node that joins a cluster or already has data.
    pub initial_members: BTreeMap<u64, String>,
}

impl ServerArgs {
    /// Checks that the options do not contradict each other, and derives the addresses.
    pub fn identity(&self) -> Result<Identity, ConfigError> {
        let contradiction = |text: String| Err(ConfigError::Contradiction(text));
        let Some(node_id) = self.node_id else {
            return contradiction("--node-id is missing".into());
        };
        let initial_members = config::initial_members(&self.initial_members)?;
        if self.join.is_some() && !initial_members.is_empty() {
            return contradiction(
                "--join and --initial-members exclude each other: a node joins a cluster or \
                 begins one"
                    .into(),
            );
        }
        if !initial_members.is_empty() && !initial_members.contains_key(&node_id) {
            return contradiction(format!(
                "--node-id {node_id} is not one of --initial-members; add it there, or use --join"
            ));
        }
        // A directory with an identity but without a log passes here: a later check refuses it with
        // a better message.
        let files = ["IDENTITY", "IDENTITY.copy"].map(|name| self.data_dir.join(name));
        let holds_a_node = files.iter().any(|file| file.exists());
        if initial_members.is_empty() && self.join.is_none() && !holds_a_node {
            return contradiction(format!(
                "{} holds no node: one that begins a cluster needs --initial-members, one that \
                 joins needs --join",
                self.data_dir.display()
            ));
        }
        // Earlier releases accepted an empty name. Their clusters must still start and grow.
        if !holds_a_node && self.join.is_none() {
            config::check_cluster_name(&self.cluster_name)?;
        }
        let advertise_raft_address = match (
            &self.advertise_raft_address,
            initial_members.get(&node_id),
            is_reachable(&self.raft_address),
        ) {
            (Some(given), Some(member), _) if given != member => {
                return contradiction(format!(
                    "--advertise-raft-address {given} and the address {member} of node {node_id} \
                     in --initial-members differ"
                ));
            }
            (Some(address), _, _) | (None, Some(address), _) => address.clone(),
            (None, None, true) => self.raft_address.clone(),
            (None, None, false) => {
                return contradiction(format!(
                    "others cannot connect to --raft-address {}; give --advertise-raft-address",
                    self.raft_address
                ));
            }
        };
        let reached = |given: Option<&String>, listens: &String| match given {
            Some(address) => address.clone(),
            None if is_reachable(listens) => listens.clone(),
            None => host_with_port_of(&advertise_raft_address, listens),
        };
        Ok(Identity {
            node_id,
            advertise_grpc_address: reached(
                self.advertise_grpc_address.as_ref(),
                &self.grpc_address,
            ),
            advertise_http_address: reached(None, &self.http_address),
            advertise_raft_address,
            initial_members,
        })
    }

    /// Returns the addresses that other machines can connect to.
    fn open_addresses(&self) -> Vec<&str> {
        [&self.grpc_address, &self.raft_address, &self.http_address]
            .into_iter()
            .filter(|address| !is_loopback(address))
            .map(String::as_str)
            .collect()
    }
}

fn is_reachable(address: &str) -> bool {
    let Ok((host, port)) = config::host_and_port(address) else {
        return false;
    };
    port != 0 && host != "0.0.0.0" && host != "[::]"
}

/// Returns the host of `address` with the port of `listens`.
pub(crate) fn host_with_port_of(address: &str, listens: &str) -> String {
    match (
        config::host_and_port(address),
        config::host_and_port(listens),
    ) {
        (Ok((host, _)), Ok((_, port))) => format!("{host}:{port}"),
        (Err(_), _) | (_, Err(_)) => listens.to_string(),
    }
}

pub(crate) fn is_loopback(address: &str) -> bool {
    let Ok((host, _)) = config::host_and_port(address) else {
        return false;
    };
    let bare = host.trim_start_matches('[').trim_end_matches(']');
    bare == "localhost"
        || bare
            .parse::<std::net::IpAddr>()
            .is_ok_and(|ip| ip.is_loopback())
}

/// Runs a node until SIGTERM, Ctrl-C or a fault.
pub fn run(args: ServerArgs) -> Result<(), Failure> {
    run_with(args, released::without_flags()?, false)
}

/// With `owns_process`, the node may start the program again.
pub(super) fn run_with(
    args: ServerArgs,
    more: MoreArgs,
    owns_process: bool,
) -> Result<(), Failure> {
    let (began, data_dir) = (Instant::now(), args.data_dir.clone());
    match run_once(args, more) {
        Err(Ended::Fault(failure)) if owns_process && has_found_damage(&RealDisk, &data_dir) => {
            Err(heal::start_again(&failure, began.elapsed()))
        }
        Err(Ended::Fault(failure) | Ended::Other(failure)) => Err(failure),
        Ok(()) => Ok(()),
    }
}

/// The reason why a node has ended.
enum Ended {
    /// A damaged file may be the cause, and the node has not tried to heal it.
    Fault(Failure),
    Other(Failure),
}

impl<E: Into<Failure>> From<E> for Ended {
    fn from(error: E) -> Self {
        Ended::Other(error.into())
    }
}

fn run_once(args: ServerArgs, more: MoreArgs) -> Result<(), Ended> {
    let identity = args.identity()?;
    if let Some(parent) = args.dev_parent {
        end_with_parent(parent)?;
    }
    // With huge pages, the allocator keeps some 60 MiB more than the node uses.
    if let Err(error) = rustix::thread::disable_transparent_huge_pages(true) {
        tracing::debug!(%error, "cannot switch transparent huge pages off");
    }
    let store = more.object_store.open(&args.seed.dynamic_config_value)?;
    let audit_watchdog = Watchdog::default();
    let config = more.dynamic_config_file.as_deref().map(ConfigFile::load);
    let files = reload::Files {
        config: config.transpose()?,
        security: more.security.load(&audit_watchdog)?,
        addresses: [
            identity.advertise_raft_address.clone(),
            identity.advertise_grpc_address.clone(),
            identity.advertise_http_address.clone(),
        ],
    };
    files.warn_of_certificates();
    #[cfg(not(tokio_unstable))]
    tracing::warn!(
        "this program was built without tokio's flag, so it needs more CPU; install it again with \
         RUSTFLAGS=\"--cfg tokio_unstable\""
    );
    let open = args.open_addresses();
    if let (Some(exposure), false) = (security::exposure(&files.security), open.is_empty()) {
        tracing::warn!(
            addresses = open.join(", "),
            "listens beyond this machine {exposure}"
        );
    }
    let runtime = steadfast_server::node::runtime("steadfast", api_threads()?)
        .map_err(|error| Failure::failed(format!("cannot start the async runtime: {error}")))?;
    let mut sizes = Sizes::of_memory(more.memory_mib);
    sizes.keep_bytes = more.test_keep_log_bytes.unwrap_or(sizes.keep_bytes);
    let result = runtime.block_on(serve(args, sizes, identity, files, store, audit_watchdog));
    // Limits the wait, because a thread may hang in a system call.
    runtime.shutdown_timeout(Duration::from_millis(500));
    result
}

/// Leaves one core to the threads of Raft, the log and the state. A thread without a core of its own
/// would only be woken to find no work. tokio's variable chooses another number.
fn api_threads() -> Result<usize, Failure> {
    let Some(chosen) = std::env::var_os("TOKIO_WORKER_THREADS") else {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        return Ok((cores - 1).max(1));
    };
    let number = chosen.to_str().and_then(|text| text.parse().ok());
    number.filter(|number| *number > 0).ok_or_else(|| {
        Failure::failed(format!(
            "TOKIO_WORKER_THREADS is {chosen:?}; set it to a number above 0, or remove it"
        ))
    })
}

/// Makes the kernel kill this process when its parent ends, for whatever reason.
pub(crate) fn end_with_parent(parent: u32) -> Result<(), Failure> {
    let told =
        rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL));
    told.map_err(|error| Failure::failed(format!("cannot watch the parent process: {error}")))?;
    // The parent may have ended before the call above.
    let now = rustix::process::getppid().map(|pid| pid.as_raw_nonzero().get().unsigned_abs());
    if now != Some(parent) {
        return Err(Failure::failed("the process that started this one is gone"));
    }
    Ok(())
}

async fn serve(
    args: ServerArgs,
    sizes: Sizes,
    identity: Identity,
    files: reload::Files,
    store: Option<Arc<dyn Store>>,
    audit_watchdog: Watchdog,
) -> Result<(), Ended> {
    // A node without such files ends on SIGHUP, as other programs do, but not on `systemctl reload`.
    let is_unit = std::env::var("SYSTEMD_EXEC_PID") == Ok(std::process::id().to_string());
    let hangups = (is_unit || !files.are_none()).then(|| signal(SignalKind::hangup()));
    let hangups = hangups.transpose().map_err(Failure::failed)?;
    let security = files.security.clone();
    let id = identity.node_id;
    let asked = wait_for_stop_signal();
    tokio::pin!(asked);
    let mut environment = Environment::real_with(sizes).map_err(Failure::failed)?;
    environment.timing = Timing::of_heartbeat(Duration::from_millis(args.heartbeat_interval_ms));
    if let Some(store) = &store {
        object_store::check(&**store, &*environment.entropy).await?;
    }
    let start = Node::start_secured(node_options(args, identity), environment, security.clone());
    // SIGTERM also ends a node that still waits for the other members of a new cluster.
    let node = tokio::select! {
        node = start => node.map_err(|error| {
            // These come from the replay of the log, which reads more of the state.
            let is_fault = matches!(error, StartError::Raft(_) | StartError::Engine(_));
            let ended = if is_fault { Ended::Fault } else { Ended::Other };
            ended(Failure::failed(error))
        })?,
        ended = &mut asked => return Ok(ended.map_err(Failure::failed)?),
    };
    if let Some(store) = store {
        packs::attach(node.shard(), store, PackSizes::of(&sizes));
    }
    tracing::info!(node = id, version = env!("CARGO_PKG_VERSION"), "serves");
    let probe = stall::watch(node.shard()).map_err(Failure::failed)?;
    let reload = hangups.map(|hangups| {
        let watch = files.watch(node.shard().clone(), hangups);
        AbortOnDropHandle::new(node.shard().watchdog().task("reload", watch))
    });
    let _free_memory = free_memory::start(node.shard());
    let ended = tokio::select! {
        ended = &mut asked => ended.map_err(|error| Failure::failed(error).into()),
        reason = audit_watchdog.failed() => Err(Failure::failed(reason).into()),
        reason = node.failed() => {
            tracing::error!(reason, "the node stops");
            Err(Ended::Fault(Failure::failed(format!("the node cannot go on: {reason}"))))
        }
    };
    // These hold the shard, and the stop waits for its last user.
    drop((probe, reload));
    // An orderly stop in both cases: another node takes over at once, and running calls can finish.
    if timeout(STOP_WITHIN, node.stop()).await.is_err() {
        tracing::warn!("the orderly stop took too long; the process ends now");
    }
    if let Some(audit) = &security.audit
        && timeout(FLUSH_WITHIN, audit.flush()).await.is_err()
    {
        tracing::error!("the last lines of the audit log were not written");
    }
    match ended {
        // A node that was told to stop meanwhile must not start again.
        Err(Ended::Fault(failure)) if asked.now_or_never().is_some() => Err(failure.into()),
        ended => ended,
    }
}

fn node_options(args: ServerArgs, identity: Identity) -> NodeOptions {
    NodeOptions {
        node_id: identity.node_id,
        cluster_name: args.cluster_name,
        data_dir: args.data_dir,
        grpc_address: args.grpc_address,
        raft_address: args.raft_address,
        http_address: args.http_address,
        advertise_grpc_address: identity.advertise_grpc_address,
        advertise_raft_address: identity.advertise_raft_address,
        advertise_http_address: identity.advertise_http_address,
        client_address: args.client_address.unwrap_or_default(),
        initial_members: identity.initial_members,
        join: args.join.unwrap_or_default(),
        seed: Seed {
            namespaces: args.seed.namespace,
            config: args.seed.dynamic_config_value,
            search_attributes: args.seed.search_attribute,
        },
        engine_version: args.test_engine_version,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{Cli, Command};
    use clap::Parser;

    fn server(args: &[&str]) -> ServerArgs {
        let all = ["steadfast", "server"].iter().chain(args);
        match Cli::try_parse_from(all).unwrap().command {
            Command::Server(server) => *server,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn others_reach_a_node_at_the_host_of_its_raft_address() {
        let members = "1=a:7234,2=b:7234,3=c:7234";
        let identity = server(&["--node-id", "2", "--initial-members", members])
            .identity()
            .unwrap();
        assert_eq!(identity.advertise_raft_address, "b:7234");
        assert_eq!(identity.advertise_grpc_address, "b:7233");
        assert_eq!(identity.advertise_http_address, "b:8233");
        assert_eq!(identity.initial_members.len(), 3);
    }

    #[test]
    fn contradictions_are_refused() {
        for (args, why) in [
            (
                &["--node-id", "4", "--initial-members", "1=a:1,2=b:1,3=c:1"][..],
                "not one of",
            ),
            (
                &[
                    "--node-id",
                    "1",
                    "--initial-members",
                    "1=a:1",
                    "--join",
                    "b:1",
                ],
                "exclude",
            ),
            (
                &["--node-id", "1", "--data-dir", "/none"],
                "--initial-members",
            ),
            (
                &["--node-id", "1", "--join", "b:1"],
                "--advertise-raft-address",
            ),
            (
                &[
                    "--node-id",
                    "1",
                    "--initial-members",
                    "1=a:1",
                    "--advertise-raft-address",
                    "b:1",
                ],
                "differ",
            ),
        ] {
            let error = server(args).identity().unwrap_err().to_string();
            assert!(error.contains(why), "{error}");
        }
    }

    #[test]
    fn only_loopback_is_safe_without_tls() {
        let open = server(&["--node-id", "1", "--raft-address", "127.0.0.1:1"]);
        assert_eq!(open.open_addresses(), ["0.0.0.0:7233", "0.0.0.0:8233"]);
        assert!(is_loopback("[::1]:7"));
        assert!(!is_loopback("[::]:7"));
        assert!(is_loopback("localhost:7"));
    }
}
