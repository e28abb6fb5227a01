//! Real node processes on loopback.

use crate::program::Program;
use crate::{Error, io, wait_for};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use steadfast_net::http_get::get;
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use steadfast_test_nodes::{Addresses, members, server};
use tempfile::TempDir;
use tonic::transport::Channel;

pub use steadfast_test_nodes::{Signal, steadfast as binary};

/// A cluster of processes of the binary under test.
#[derive(Debug)]
pub struct Cluster {
    folder: TempDir,
    addresses: BTreeMap<u64, Addresses>,
    running: BTreeMap<u64, Program>,
    /// The output of nodes that were stopped.
    stopped: BTreeMap<u64, Vec<String>>,
    options: Vec<String>,
    /// Additional environment variables of all nodes.
    variables: Vec<(String, String)>,
    /// Nodes that joined later, each with the Raft address to join.
    joined: BTreeMap<u64, String>,
    /// Data directories outside of the cluster's folder.
    moved: BTreeMap<u64, PathBuf>,
    /// Additional options of single nodes.
    own_options: BTreeMap<u64, Vec<String>>,
    /// Nodes that run another program than the one under test.
    programs: BTreeMap<u64, PathBuf>,
    /// Starts nodes without the list of founding members, because their data directories contain it.
    founded: bool,
}

const READY: Duration = Duration::from_secs(30);

impl Cluster {
    /// Starts nodes and waits until each serves.
    ///
    /// # Errors
    /// [`Error`] with the nodes' output when a node does not start.
    pub async fn start(count: u64) -> Result<Self, Error> {
        Self::start_with(count, &[]).await
    }

    /// Does the same with additional options for each node.
    ///
    /// # Errors
    /// [`Error`] with the nodes' output when a node does not start.
    pub async fn start_with(count: u64, options: &[&str]) -> Result<Self, Error> {
        let mut cluster = Self::new(count, options)?;
        for id in 1..=count {
            cluster.restart(id)?;
        }
        for id in 1..=count {
            cluster.wait_ready(id).await?;
        }
        Ok(cluster)
    }

    /// Starts a cluster of one node on an existing data directory, which may hold other addresses.
    ///
    /// # Errors
    /// [`Error`] with the node's output when the node does not start.
    pub async fn reopen(data_dir: PathBuf) -> Result<Self, Error> {
        let mut cluster = Self::new(1, &[])?;
        cluster.founded = true;
        cluster.move_data_dir(1, data_dir);
        cluster.restart(1)?;
        cluster.wait_ready(1).await?;
        Ok(cluster)
    }

    /// Creates a cluster whose nodes have addresses but do not run yet.
    pub fn new(count: u64, options: &[&str]) -> Result<Self, Error> {
        let folder = tempfile::tempdir().map_err(io("temporary folder"))?;
        let nodes = usize::try_from(count).unwrap_or(usize::MAX);
        let addresses = (1..).zip(Addresses::on_loopback(nodes)?).collect();
        let options = options.iter().map(|option| (*option).to_owned()).collect();
        Ok(Self {
            folder,
            addresses,
            running: BTreeMap::new(),
            stopped: BTreeMap::new(),
            options,
            variables: Vec::new(),
            joined: BTreeMap::new(),
            moved: BTreeMap::new(),
            own_options: BTreeMap::new(),
            programs: BTreeMap::new(),
            founded: false,
        })
    }

    /// Starts a node that is not running, on its data directory.
    pub fn restart(&mut self, id: u64) -> Result<(), Error> {
        let program = self.programs.get(&id).cloned();
        let mut command = Command::new(program.map_or_else(binary, Ok)?);
        let node = &self.addresses[&id];
        server(&mut command, "test", id, node, &self.data_dir(id))
            .envs(self.variables.iter().cloned())
            .args(&self.options)
            .args(self.own_options.get(&id).into_iter().flatten());
        let founders = self.nodes().filter(|(id, _)| !self.joined.contains_key(id));
        let founders = members(founders, |node| &node.raft);
        match self.joined.get(&id) {
            Some(address) => command.args(["--join", address]),
            None if self.founded => &mut command,
            None => command.args(["--initial-members", &founders]),
        };
        let program = Program::start(&format!("node {id}"), &mut command)?;
        self.running.insert(id, program);
        Ok(())
    }

    /// Sets a node's data directory. It takes effect at the next start.
    pub fn move_data_dir(&mut self, id: u64, dir: PathBuf) {
        self.moved.insert(id, dir);
    }

    /// Sets a node's addresses. They take effect at the next start.
    pub fn set_addresses(&mut self, id: u64, addresses: Addresses) {
        self.addresses.insert(id, addresses);
    }

    /// Waits until a node has logged a text.
    ///
    /// # Errors
    /// [`Error::TimedOut`] with the nodes' output.
    pub async fn wait_for_log(&self, id: u64, text: &str) -> Result<(), Error> {
        wait_for(READY, async || match self.output(id).contains(text) {
            true => Ok(()),
            false => Err(self.late(&format!("node {id} has not logged `{text}`"))),
        })
        .await
    }

    /// Sets a node's additional options. They take effect at the next start.
    pub fn set_options(&mut self, id: u64, options: &[&str]) {
        let options = options.iter().map(|option| (*option).to_owned());
        self.own_options.insert(id, options.collect());
    }

    /// Sets additional environment variables of all nodes. They take effect at the next start.
    pub fn set_variables(&mut self, variables: Vec<(String, String)>) {
        self.variables = variables;
    }

    /// Sets a node's program. It takes effect at the next start. `None` means the binary under test.
    pub fn set_program(&mut self, id: u64, program: Option<&Path>) {
        match program {
            Some(program) => self.programs.insert(id, program.to_owned()),
            None => self.programs.remove(&id),
        };
    }

    /// Returns the folder that holds everything of this cluster.
    #[must_use]
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Starts a new node that joins at the Raft address of node `at`.
    pub fn join(&mut self, id: u64, at: u64) -> Result<(), Error> {
        self.joined.insert(id, self.addresses[&at].raft.clone());
        let own = Addresses::on_loopback(1)?;
        self.addresses.extend(own.into_iter().map(|own| (id, own)));
        self.restart(id)
    }

    /// Waits for a node that ends by itself. Returns its exit code and its output.
    ///
    /// # Errors
    /// [`Error::TimedOut`] after 30 s.
    pub async fn wait_for_end(&mut self, id: u64) -> Result<(Option<i32>, String), Error> {
        let Some(node) = self.running.get_mut(&id) else {
            return Err(Error::Program(format!("node {id} does not run")));
        };
        let status = node.wait(READY).await?;
        let output = self.output(id);
        self.running.remove(&id);
        Ok((status.code(), output))
    }

    /// Waits until a node serves linearizable reads.
    ///
    /// # Errors
    /// [`Error::TimedOut`] with the node's output.
    pub async fn wait_ready(&self, id: u64) -> Result<(), Error> {
        let http = &self.addresses[&id].http;
        wait_for(READY, async || {
            match get(http, "/health/ready", READY).await {
                Ok((200, _)) => Ok(()),
                _ => Err(self.late(&format!("node {id} is not ready"))),
            }
        })
        .await
    }

    fn late(&self, what: &str) -> Error {
        let outputs: Vec<String> = self.running.keys().map(|id| self.output(*id)).collect();
        Error::TimedOut(format!("{what}:\n{}", outputs.join("\n")))
    }

    /// Kills a node with SIGKILL.
    pub fn kill(&mut self, id: u64) -> Result<(), Error> {
        let node = self.running.remove(&id);
        node.map_or(Ok(()), |mut node| Ok(node.kill()?))
    }

    /// Kills all nodes at once, and starts them again after a pause.
    pub async fn restart_all(&mut self, pause: Duration) -> Result<(), Error> {
        for id in self.ids() {
            self.kill(id)?;
        }
        tokio::time::sleep(pause).await;
        self.ids().into_iter().try_for_each(|id| self.restart(id))
    }

    /// Sends a signal to a node.
    ///
    /// # Errors
    /// [`Error::Program`] when the node does not run.
    pub fn signal(&mut self, id: u64, signal: Signal) -> Result<(), Error> {
        let node = self.running.get_mut(&id);
        let node = node.ok_or_else(|| Error::Program(format!("node {id} does not run")))?;
        Ok(node.signal(signal)?)
    }

    /// Sends SIGTERM to a node and waits for its end.
    ///
    /// # Errors
    /// [`Error::TimedOut`] after 12 s.
    pub async fn stop(&mut self, id: u64) -> Result<std::process::ExitStatus, Error> {
        self.signal(id, Signal::TERM)?;
        let mut node = self.running.remove(&id).expect("it got a signal");
        let status = node.wait(Duration::from_secs(12)).await?;
        self.stopped.insert(id, node.lines_to_end());
        Ok(status)
    }

    /// Returns the leader that the running nodes report.
    ///
    /// # Errors
    /// [`Error::TimedOut`] when there is no leader for 15 s.
    pub async fn leader(&self) -> Result<u64, Error> {
        wait_for(Duration::from_secs(15), async || {
            for id in self.running.keys() {
                if let Ok(mut client) = self.admin(*id).await
                    && let Ok(status) = client.status(admin::StatusRequest {}).await
                    && status.get_ref().leader == *id
                {
                    return Ok(*id);
                }
            }
            Err(self.late("no leader"))
        })
        .await
    }

    /// Returns a client of a node's admin service.
    ///
    /// # Errors
    /// [`Error::Program`] when the node can't be reached.
    pub async fn admin(
        &self,
        id: u64,
    ) -> Result<admin::admin_service_client::AdminServiceClient<Channel>, Error> {
        let channel = connect(&self.addresses[&id].grpc).await?;
        Ok(admin::admin_service_client::AdminServiceClient::new(
            channel,
        ))
    }

    /// Returns a client of a node's workflow service.
    ///
    /// # Errors
    /// [`Error::Program`] when the node can't be reached.
    pub async fn service(&self, id: u64) -> Result<WorkflowServiceClient<Channel>, Error> {
        let channel = connect(&self.addresses[&id].grpc).await?;
        Ok(WorkflowServiceClient::new(channel))
    }

    /// Returns the addresses of a node.
    #[must_use]
    pub fn addresses(&self, id: u64) -> &Addresses {
        &self.addresses[&id]
    }

    /// Returns the ids and the addresses of all nodes, also of those that do not run.
    pub fn nodes(&self) -> impl Iterator<Item = (u64, &Addresses)> {
        self.addresses.iter().map(|(id, node)| (*id, node))
    }

    /// Returns all ids, also of nodes that do not run.
    #[must_use]
    pub fn ids(&self) -> Vec<u64> {
        self.addresses.keys().copied().collect()
    }

    /// Returns a node's data directory.
    #[must_use]
    pub fn data_dir(&self, id: u64) -> PathBuf {
        let own = || self.folder.path().join(format!("node-{id}"));
        self.moved.get(&id).cloned().unwrap_or_else(own)
    }

    /// Returns the output of a node that runs or was stopped.
    #[must_use]
    pub fn output(&self, id: u64) -> String {
        let running = self.running.get(&id).map(|node| node.lines());
        let lines = running.or_else(|| self.stopped.get(&id).cloned());
        let lines = lines.unwrap_or_default();
        format!("node {id}:\n{}", lines.join("\n"))
    }

    /// Returns the process ids of the running nodes.
    #[must_use]
    pub fn pids(&self) -> Vec<u32> {
        self.running.values().map(|node| node.pid()).collect()
    }
}

/// Connects to a gRPC address within two seconds.
///
/// # Errors
/// [`Error::Program`] when nothing answers there.
pub async fn connect(address: &str) -> Result<Channel, Error> {
    Channel::from_shared(format!("http://{address}"))
        .map_err(|error| Error::Program(format!("address {address}: {error}")))?
        .connect_timeout(Duration::from_secs(2))
        .connect()
        .await
        .map_err(|error| Error::Program(format!("connect to {address}: {error}")))
}
