//! A node: its parts, the order in which they start, and the order in which they stop.

pub(crate) mod admin;
mod backup;
mod begin;
mod embedded;
pub mod heal;
mod health;
mod memory_disk;
mod ports;
mod threads;

use crate::access::{Callers, Security};
use crate::api::{Admin, Services};
use crate::clock::{Clock, RealClock};
use crate::entropy::{Entropy, OsEntropy};
use crate::http::{Pages, Probed, Web};
use crate::leader::outgoing::http::HttpOutbound;
use crate::shard::{Seed, Shard, ShardParts};
use crate::sizes::Sizes;
use admin::NodeAdmin;
use begin::{MemberSetup, become_member, check_engine_version, check_vote};
use futures::future::{FutureExt, ready};
use heal::Healed;
use health::NodeHealth;
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use steadfast_raft::transport::grpc::{self, GrpcTransport};
use steadfast_raft::{ApplyMode, Peer, RaftNode, RaftOptions, Timing, Transport, Watchdog};
use steadfast_storage::directory::{Directory, DirectoryError, Identity};
use steadfast_storage::disk::{Disk, RealDisk};
use steadfast_storage::log::LogError;
use steadfast_storage::state::{IndexFactory, SledIndexFactory, StateError};
pub use threads::runtime;
use threads::{run_keeper, run_writer};
use tokio::runtime::{Handle, Runtime};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

/// Raft has its own thread, so that client calls cannot delay a heartbeat. An entry passes through
/// a chain of tasks, so a second thread would only be woken to find no work.
const RAFT_THREADS: usize = 1;
/// A stopping leader waits this long until its last mark is durable.
const LAST_MARK_LIMIT: Duration = Duration::from_secs(1);
/// A stopping leader tries to transfer its leadership for this long.
const TRANSFER_LIMIT: Duration = Duration::from_secs(2);
/// Running client calls get this long to finish when the node stops.
const CALLS_END_LIMIT: Duration = Duration::from_secs(4);
/// Background tasks and threads get this long to end.
const THREADS_END_LIMIT: Duration = Duration::from_secs(2);

/// The options of a node.
#[derive(Debug, Clone, Default)]
pub struct NodeOptions {
    pub node_id: u64,
    pub cluster_name: String,
    /// The directory of log and state.
    pub data_dir: PathBuf,
    /// The address on which to listen for clients; empty to not listen (simulation).
    pub grpc_address: String,
    /// The address on which to listen for other nodes; empty to not listen.
    pub raft_address: String,
    /// The address of health and metrics; empty to not listen.
    pub http_address: String,
    /// The gRPC address that others use to reach this node; empty for the bound address.
    pub advertise_grpc_address: String,
    /// The Raft address that others use to reach this node; empty for the bound address.
    pub advertise_raft_address: String,
    /// The HTTP address that others use to reach this node; empty for the bound address.
    pub advertise_http_address: String,
    /// The gRPC address that the web page shows; empty for the address of this node.
    pub client_address: String,
    /// The members of a new cluster, with their Raft addresses; empty to wait until a cluster adds this node.
    pub initial_members: BTreeMap<u64, String>,
    /// The Raft address of a member that a new node asks to add it; empty to ask no member.
    pub join: String,
    /// The initial settings of a new cluster.
    pub seed: Seed,
    /// The newest engine version that this node supports, at most the engine's newest. `None` for
    /// the version with which new clusters begin. Test builds support one version more.
    pub engine_version: Option<u32>,
}

/// Whether the parts of a node have threads of their own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Threads {
    /// Used in production.
    Real,
    /// All parts run on the runtime of the calling thread, so that one thread can run a whole
    /// cluster from a seed.
    Inline,
}

/// The interfaces between a node and the outside world. A simulation replaces them.
#[derive(Debug, Clone)]
pub struct Environment {
    pub clock: Arc<dyn Clock>,
    /// The source of random numbers.
    pub entropy: Arc<dyn Entropy>,
    pub disk: Arc<dyn Disk>,
    /// The index of the first records of each queue.
    pub index: Arc<dyn IndexFactory>,
    /// The connections to other nodes.
    pub transport: Arc<dyn Transport>,
    pub threads: Threads,
    /// The time-outs of Raft.
    pub timing: Timing,
    /// The size limits of log and state.
    pub sizes: Sizes,
}

impl Environment {
    /// Returns the implementations for production.
    ///
    /// # Errors
    /// Fails when the operating system gives no random numbers.
    pub fn real() -> io::Result<Self> {
        Self::real_with(Sizes::default())
    }

    /// As [`Environment::real`], but with the given sizes.
    ///
    /// # Errors
    /// Fails when the operating system gives no random numbers.
    pub fn real_with(sizes: Sizes) -> io::Result<Self> {
        Ok(Self {
            clock: Arc::new(RealClock::default()),
            entropy: Arc::new(OsEntropy::new()?),
            disk: Arc::new(RealDisk),
            index: Arc::new(SledIndexFactory::new(sizes.index_cache_bytes)),
            transport: Arc::new(GrpcTransport),
            threads: Threads::Real,
            timing: Timing::default(),
            sizes,
        })
    }
}

/// Why a node did not start: one line that tells the user what to do.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("cannot listen on {address} for {what}: {source}; is another process using the port?")]
    Listen {
        what: &'static str,
        address: String,
        source: io::Error,
    },
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    State(#[from] StateError),
    /// A newer program wrote the state, or one that is too old.
    #[error(
        "the state in the data directory is of engine version {found}, and this program knows \
         {oldest} to {newest}; start the node with the version of the program that it had"
    )]
    EngineVersion {
        /// The version of the state.
        found: u32,
        /// The oldest version that this program supports.
        oldest: u32,
        /// The newest version that this program supports.
        newest: u32,
    },
    #[error(transparent)]
    Raft(#[from] steadfast_raft::StartError),
    /// The state is damaged.
    #[error(transparent)]
    Engine(#[from] steadfast_engine::Fault),
    /// The system gave no thread or no random numbers.
    #[error("the operating system refused: {0}")]
    System(#[from] io::Error),
}

/// A running node.
#[derive(Debug)]
pub struct Node {
    shard: Shard,
    raft: RaftNode,
    addresses: Addresses,
    /// Cancelled to stop the server for clients.
    closing: CancellationToken,
    /// Cancelled after Raft has ended: ends the servers for peers and for health pages.
    ended: CancellationToken,
    grpc: Option<JoinHandle<()>>,
    tasks: Vec<JoinHandle<()>>,
    raft_runtime: Option<RaftRuntime>,
    threads_end: Vec<tokio::sync::oneshot::Receiver<()>>,
    directory: Directory,
}

/// The addresses on which a node listens, with the ports that were bound.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Addresses {
    /// For clients.
    pub grpc: String,
    /// For other nodes.
    pub raft: String,
    /// For health and metrics.
    pub http: String,
}

impl Node {
    /// Starts a node on the calling runtime. The node serves when this returns, but the cluster may
    /// not have a leader yet.
    pub async fn start(options: NodeOptions) -> Result<Node, StartError> {
        Self::start_with(options, Environment::real()?).await
    }

    /// As [`Node::start`], but with the given interfaces.
    pub async fn start_with(
        options: NodeOptions,
        environment: Environment,
    ) -> Result<Node, StartError> {
        Self::start_secured(options, environment, Security::default()).await
    }

    /// As [`Node::start_with`], with TLS, access control or an audit log.
    pub async fn start_secured(
        options: NodeOptions,
        environment: Environment,
        security: Security,
    ) -> Result<Node, StartError> {
        Self::start_closed(options, environment, security, ready(())).await
    }

    /// As [`Node::start_secured`], but clients get no answer before `opened` has resolved.
    #[expect(
        clippy::too_many_lines,
        reason = "the order of the start, to be read top to bottom"
    )]
    #[doc(hidden)]
    pub async fn start_closed(
        options: NodeOptions,
        mut environment: Environment,
        security: Security,
        opened: impl Future<Output = ()> + Clone + Send + 'static,
    ) -> Result<Node, StartError> {
        // 1. Ports: the most likely failure, and the cheapest to detect.
        let mut listeners = ports::grpc_and_raft(&options, &security).await?;
        let http_listener = ports::http(&options, &security).await?;
        if security.tls.is_some() {
            environment.transport = Arc::new(security.dialer());
        }
        let http_port = ports::describe("http", http_listener.as_ref());

        let (closing, ended) = (CancellationToken::new(), CancellationToken::new());
        // Serves at once, because a supervisor must not take a long recovery for a dead process.
        let pages = Pages::default();
        let http = http_listener.map(|listener| {
            let served = pages.clone().serve(listener, ended.clone());
            let served = opened.clone().then(|()| served);
            AbortOnDropHandle::new(Watchdog::default().task("HTTP port", served))
        });

        // 2. The data directory: takes its lock, and ties the directory to this node's identity.
        let mut directory = Directory::open(environment.disk.clone(), &options.data_dir)?;
        let wanted = identity(&options, &*environment.entropy);
        let identity = begin::establish(&mut directory, wanted, &environment)?;

        // 3. Log and state.
        let mut healed = Healed::Nothing;
        let files = match heal::open_if_whole(&directory, &environment)? {
            Some(files) => files,
            None => {
                // Healing can take hours. Meanwhile clients must fail at once, and try another node.
                drop(listeners);
                pages.note_healing();
                healed = Box::pin(heal::heal(&options, &environment, &identity)).await?;
                listeners = ports::grpc_and_raft(&options, &security).await?;
                heal::open(&directory, &environment)?
            }
        };
        let ((log, mut writer, recovered), (store, keeper)) = (files.log, files.state);
        let (grpc_listener, raft_listener) = listeners;
        let (addresses, ports) =
            ports::describe_all(grpc_listener.as_ref(), raft_listener.as_ref(), http_port);
        let applied = store.applied().is_some();
        check_vote(&directory, options.node_id, &recovered, applied)?;
        let engine_version = check_engine_version(&store, options.engine_version)?;

        // 4. The shard, the threads of log and state, and Raft on its own runtime.
        let parts = ShardParts {
            node_id: options.node_id,
            store,
            clock: environment.clock.clone(),
            entropy: environment.entropy.clone(),
            seed: options.seed.clone(),
            may_block: environment.threads == Threads::Real,
            sizes: environment.sizes,
            engine_version,
        };
        let (shard, machine, loops) = Shard::new(parts);
        if let Some(secrets) = &security.notification_secrets {
            secrets.give_to(&shard);
        }
        let watchdog = shard.watchdog().clone();
        if healed != Healed::Nothing {
            let now = environment.clock.wall().to_proto().seconds.unsigned_abs();
            shard.telemetry().last_healing.store(now, Ordering::Relaxed);
        }
        let syncs = shard.telemetry().series.log_syncs.clone();
        writer.on_sync(move |took| syncs.observe(took.as_secs_f64()));
        let threads_end = vec![
            run_writer(&environment, writer, &watchdog)?,
            run_keeper(environment.threads, keeper, &watchdog)?,
        ];
        let raft_runtime = match environment.threads {
            Threads::Real => Some(RaftRuntime(Some(runtime("raft", RAFT_THREADS)?))),
            Threads::Inline => None,
        };
        let own = raft_runtime.as_ref().and_then(|runtime| runtime.0.as_ref());
        let raft_handle = own.map_or_else(Handle::current, |runtime| runtime.handle().clone());
        let peer = ports::advertised(&options, &addresses, &identity);
        let mut raft_options = raft_options(&options, &environment, &identity, peer);
        raft_options.joins = identity.initial_members.is_empty() && !directory.log_begun()?;
        let exchange = Arc::new(shard.exchange());
        let poisoned = log.poisoned();
        let counters = log.clone();
        let log_check = heal::check_log(log.clone(), environment.threads, watchdog.clone());
        let member_setup = MemberSetup {
            members: options.initial_members.clone(),
            join: options.join.clone(),
            log: log.clone(),
            marker: directory.log_marker(),
        };
        let raft = RaftNode::start(
            &raft_handle,
            raft_options,
            log,
            machine,
            environment.transport.clone(),
            exchange,
        );
        let raft = watchdog.watched("start", raft).await?;

        // 5. Tasks that watch for failures, and the servers.
        let membership = become_member(raft.clone(), member_setup, watchdog.clone());
        let mut tasks = vec![
            watchdog.task("shard", loops.run(raft.clone())),
            watchdog.task("log faults", watch_log(poisoned, watchdog.clone())),
            watchdog.task("log check", log_check),
            watchdog.task("membership", membership),
        ];
        if let Some(listener) = raft_listener {
            let served = grpc::serve(listener, raft.inbound(), ended.clone().cancelled_owned());
            tasks.push(watchdog.task_on(&raft_handle, "Raft port", fail_on_error(served)));
        }
        let cluster_name = options.cluster_name.clone();
        let admin = NodeAdmin::new(cluster_name, shard.clone(), raft.clone());
        let admin: Arc<dyn Admin> = Arc::new(admin);
        let callers = security.access.clone();
        let callers =
            callers.map(|it| Arc::new(Callers::new(it, shard.clone(), security.dialer())));
        let mut grpc = None;
        if grpc_listener.is_some() || http.is_some() {
            shard.set_outbound(Arc::new(HttpOutbound::default()));
            let services =
                Services::new(shard.clone(), admin.clone(), &security, callers.clone()).await;
            if let Some(http) = http {
                let heartbeat = environment.timing.heartbeat;
                let parts = (raft.clone(), shard.clone(), counters);
                let health = Arc::new(NodeHealth::new(parts, ports, &security, heartbeat));
                let address = client_address(&options, raft.peer());
                let web = Web::of_node(&services.stack, &shard, raft.peer(), address, &security);
                pages.open(
                    Probed::new(health, heartbeat),
                    admin,
                    web,
                    callers,
                    watchdog.clone(),
                );
                let served = async { http.await.map_err(io::Error::other)? };
                tasks.push(watchdog.task("HTTP port", fail_on_error(served)));
            }
            grpc = grpc_listener.map(|listener| {
                let served = services.serve(listener, closing.clone().cancelled_owned());
                watchdog.task("gRPC port", opened.then(|()| fail_on_error(served)))
            });
        }
        Ok(Node {
            shard,
            raft,
            addresses,
            closing,
            ended,
            grpc,
            tasks,
            raft_runtime,
            threads_end,
            directory,
        })
    }

    #[must_use]
    pub fn shard(&self) -> &Shard {
        &self.shard
    }

    #[must_use]
    pub fn raft(&self) -> &RaftNode {
        &self.raft
    }

    /// The addresses on which this node listens.
    #[must_use]
    pub fn addresses(&self) -> &Addresses {
        &self.addresses
    }

    /// Resolves with the reason when the node cannot continue: a broken disk, a damaged entry, a
    /// panic, or a peer that proves that this node must not run. The process must then end.
    pub async fn failed(&self) -> String {
        self.shard.failed().await
    }

    /// Stops the node: ends polls with empty answers, transfers leadership, finishes calls, then
    /// ends Raft and the threads. Takes less than ten seconds.
    pub async fn stop(self) {
        let Self {
            shard,
            raft,
            closing,
            ended,
            grpc,
            tasks,
            raft_runtime,
            threads_end,
            directory,
            ..
        } = self;
        shard.end_polls();
        shard.flush_before_stop(LAST_MARK_LIMIT).await;
        if !shard.hand_over(None, TRANSFER_LIMIT).await {
            tracing::debug!("no other node took over the leadership");
        }
        closing.cancel();
        if let Some(grpc) = grpc
            && timeout(CALLS_END_LIMIT, grpc).await.is_err()
        {
            tracing::warn!("some calls did not finish in time");
        }
        shard.stop();
        raft.shutdown().await;
        ended.cancel();
        for task in &tasks {
            task.abort();
        }
        shard.store().stop();
        drop((raft, shard));
        // Waits for the aborted tasks to end: the index closes only when its last user is dropped.
        drop(timeout(THREADS_END_LIMIT, futures::future::join_all(tasks)).await);
        let all = futures::future::join_all(threads_end);
        if timeout(THREADS_END_LIMIT, all).await.is_err() {
            tracing::debug!("a thread is still busy");
        }
        drop(raft_runtime);
        // Releases the lock last: no other process may open files that a thread still writes.
        drop(directory);
    }
}

fn client_address(options: &NodeOptions, own: &Peer) -> String {
    if options.client_address.is_empty() {
        own.grpc_address.clone()
    } else {
        options.client_address.clone()
    }
}

fn identity(options: &NodeOptions, entropy: &dyn Entropy) -> Identity {
    Identity {
        cluster_name: options.cluster_name.clone(),
        node_id: options.node_id,
        node_uuid: entropy.node_uuid(),
        initial_members: options.initial_members.clone(),
    }
}

fn raft_options(
    options: &NodeOptions,
    environment: &Environment,
    identity: &Identity,
    peer: Peer,
) -> RaftOptions {
    let cluster = identity.cluster_name.clone();
    let mut raft = RaftOptions::new(options.node_id, peer, cluster, environment.entropy.number());
    raft.timing = environment.timing;
    raft.keep_entries = environment.sizes.keep_entries;
    raft.keep_bytes = environment.sizes.keep_bytes;
    raft.apply = match environment.threads {
        Threads::Real => ApplyMode::Thread,
        Threads::Inline => ApplyMode::Inline,
    };
    raft
}

/// Raft's runtime. Dropping it never blocks, so that async code can drop it when a start fails or is cancelled.
#[derive(Debug)]
struct RaftRuntime(Option<Runtime>);

impl Drop for RaftRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// Runs a server on a watched task, and ends the node if the server fails.
async fn fail_on_error(server: impl Future<Output = Result<(), impl ToString>>) {
    Watchdog::current().fail_on_error(server.await);
}

async fn watch_log(
    mut poisoned: watch::Receiver<Option<steadfast_storage::log::LogFault>>,
    watchdog: Watchdog,
) {
    let fault = poisoned
        .wait_for(Option::is_some)
        .await
        .ok()
        .and_then(|fault| fault.clone());
    if let Some(fault) = fault {
        watchdog.fail(fault.to_string());
    }
}
