//! The hosts of a run and the nodes on them.

use super::host::{Host, Start, address, wire};
use super::machine::Machine;
use super::object_store::Access;
use super::switch::{Link, Port, Switch};
use super::watch::{self, Watch};
use super::{TestMachineError, io};
use crate::evidence::Violation;
use crate::workload::{Channels, Receiver};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use steadfast_net::http_get::HttpConnection;
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_test_nodes::{Addresses, members};
use tokio::time::{sleep, timeout};

/// A healthy node must serve within this time, even on a slow machine.
pub(super) const READY: Duration = Duration::from_secs(60);
/// The time limit for a change of membership. A new node may have to copy a gigabyte first.
const CHANGED: Duration = Duration::from_secs(240);
const LOOK: Duration = Duration::from_millis(100);
/// The number of the clients' address in the switch.
const CLIENTS: u8 = 100;

#[derive(Debug)]
pub(super) struct Cluster {
    pub(super) hosts: Vec<Host>,
    pub(super) switch: Option<Switch>,
    /// The intended number of nodes. There is one more host than that.
    pub(super) size: usize,
    founders: String,
    binary: PathBuf,
    logs: PathBuf,
    store: Option<Access>,
    pub(super) channels: Channels,
    pub(super) watch: Watch,
    next_node: u64,
    /// For each node that was added later: the Raft address that it asked to join.
    joined: std::collections::BTreeMap<u64, String>,
}

/// The parameters of a new cluster.
#[derive(Debug)]
pub(super) struct Plan<'a> {
    pub(super) nodes: u8,
    pub(super) seed: u64,
    pub(super) binary: &'a Path,
    pub(super) machine: &'a Machine,
    /// The folder for disk images and clock files.
    pub(super) scratch: &'a Path,
    /// The folder for the nodes' logs.
    pub(super) logs: &'a Path,
    pub(super) began: Instant,
    /// The size of each disk.
    pub(super) disk_bytes: u64,
    pub(super) store: Option<&'a Access>,
}

/// Returns the addresses of each host: in the switch, or else on loopback.
fn addresses(hosts: u8, machine: &Machine) -> Result<Vec<Addresses>, TestMachineError> {
    if machine.switch.is_err() {
        return Addresses::on_loopback(hosts.into()).map_err(io("free ports"));
    }
    let in_switch = |number| {
        let at = address(number);
        Addresses {
            grpc: format!("{at}:7233"),
            raft: format!("{at}:7234"),
            http: format!("{at}:8233"),
        }
    };
    Ok((1..=hosts).map(in_switch).collect())
}

impl Cluster {
    /// As [`Cluster::start`], with TLS if it is wanted.
    pub(super) async fn start_with(
        plan: &Plan<'_>,
        tls: bool,
    ) -> Result<Cluster, TestMachineError> {
        if tls {
            let in_switch = (1..=plan.nodes + 1).map(|number| address(number).to_string());
            let hosts: Vec<String> = in_switch.chain(["127.0.0.1".to_owned()]).collect();
            let made = crate::tls::switch_on(plan.binary, &plan.logs.join("certs"), &hosts);
            made.map_err(io("certificates"))?;
        }
        Self::start(plan).await
    }

    /// Creates the hosts and starts the initial nodes.
    pub(super) async fn start(plan: &Plan<'_>) -> Result<Cluster, TestMachineError> {
        let mut hosts = Vec::new();
        for (number, addresses) in (1..).zip(addresses(plan.nodes + 1, plan.machine)?) {
            hosts.push(Host::new(number, addresses, plan)?);
        }
        let switch = match plan.machine.switch {
            Ok(()) => Some(plug(plan.seed, &hosts)?),
            Err(_) => None,
        };
        let channels = Channels::default();
        let founders = hosts.iter().take(usize::from(plan.nodes));
        let founders = founders.map(|host| (u64::from(host.number), &host.addresses));
        let founders = members(founders, |node| &node.raft);
        let mut cluster = Cluster {
            hosts,
            switch,
            size: usize::from(plan.nodes),
            founders,
            binary: plan.binary.to_owned(),
            logs: plan.logs.to_owned(),
            store: plan.store.cloned(),
            watch: Watch::begin(plan.began, &channels),
            channels,
            next_node: u64::from(plan.nodes) + 1,
            joined: std::collections::BTreeMap::new(),
        };
        for at in 0..cluster.size {
            cluster.start_node(at, at as u64 + 1)?;
        }
        Ok(cluster)
    }

    /// Starts a node on a host.
    pub(super) fn start_node(&mut self, at: usize, node: u64) -> Result<(), TestMachineError> {
        let members = match self.joined.get(&node) {
            Some(address) => ["--join", address],
            None => ["--initial-members", &self.founders],
        };
        let log = self.logs.join(format!("node-{node}.log"));
        let start = Start {
            binary: &self.binary,
            node,
            members,
            log: &log,
            store: self.store.as_ref(),
        };
        self.watch.lives_again(node);
        let host = &mut self.hosts[at];
        host.start(&start)?;
        let grpc = host.addresses.grpc.clone();
        self.channels.addresses().nodes.insert(node, grpc);
        Ok(())
    }

    /// Starts a node with a new id on a host with an empty disk. The node asks the host `asks` to join.
    pub(super) fn join(&mut self, at: usize, asks: usize) -> Result<u64, TestMachineError> {
        let node = self.next_node;
        self.next_node += 1;
        let raft = self.hosts[asks].addresses.raft.clone();
        self.joined.insert(node, raft);
        self.start_node(at, node)?;
        Ok(node)
    }

    /// Makes the current nodes the initial members of a new cluster, whose data is on their disks.
    /// Returns these members.
    pub(super) fn reset_founders(&mut self) -> String {
        self.founders = members(self.nodes(), |node| &node.raft);
        self.joined.clear();
        self.founders.clone()
    }

    /// Returns the nodes that should run, with their addresses.
    pub(super) fn nodes(&self) -> Vec<(u64, &Addresses)> {
        let hosts = self.hosts.iter();
        let nodes = hosts.filter_map(|host| Some((host.node?, &host.addresses)));
        nodes.collect()
    }

    /// Kills the node of a host and deletes its data.
    pub(super) fn forget(&mut self, at: usize) -> Result<(), TestMachineError> {
        self.hosts[at].kill()?;
        self.hosts[at].disk.wipe()?;
        if let Some(node) = self.hosts[at].node.take() {
            self.channels.addresses().nodes.remove(&node);
        }
        Ok(())
    }

    /// Returns the hosts with a node that should run.
    pub(super) fn occupied_hosts(&self) -> Vec<usize> {
        (0..self.hosts.len())
            .filter(|at| self.hosts[*at].node.is_some())
            .collect()
    }

    /// Returns the hosts with a running process.
    pub(super) fn running(&self) -> Vec<usize> {
        (0..self.hosts.len())
            .filter(|at| self.hosts[*at].runs())
            .collect()
    }

    /// Returns the leader's host.
    pub(super) fn leader(&self) -> Option<usize> {
        let leader = self.watch.leader()?;
        self.hosts.iter().position(|host| host.node == Some(leader))
    }

    /// Returns the clients' address in the switch.
    pub(super) fn clients(&self) -> Ipv4Addr {
        address(CLIENTS)
    }

    /// Starts a receiver of notifications beside the clients, so that their partitions cut it off, too.
    pub(super) async fn listen(&self) -> Result<Receiver, TestMachineError> {
        let address = match self.switch {
            Some(_) => self.clients(),
            None => Ipv4Addr::LOCALHOST,
        };
        let receiver = Receiver::listen(address.into()).await;
        receiver.map_err(io("the receiver of notifications"))
    }

    /// Sets the link from one host to another.
    pub(super) fn link(&self, from: usize, to: usize, link: Link) {
        if let Some(switch) = &self.switch {
            switch.set(self.hosts[from].address, self.hosts[to].address, link);
        }
    }

    /// Returns a violation for each node that ended without a reason.
    pub(super) fn unexpected_ends(&mut self) -> Vec<Violation> {
        let mut found = Vec::new();
        for at in 0..self.hosts.len() {
            if let Some(status) = self.hosts[at].ended()
                && !self.hosts[at].may_end
            {
                let node = self.hosts[at].node.unwrap_or_default();
                let words = self.last_words(node);
                let what = format!("node {node} ended, {status}: {words}");
                found.push(Violation::new("nodes_run", what));
            }
        }
        found
    }

    /// Returns the last lines of a node's log.
    pub(super) fn last_words(&self, node: u64) -> String {
        let path = self.logs.join(format!("node-{node}.log"));
        let text = std::fs::read(path).unwrap_or_default();
        let text = String::from_utf8_lossy(&text);
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(3)..].join(" / ")
    }

    /// Waits until a node serves linearizable reads. Returns `Ok(false)` if its process ended.
    pub(super) async fn ready(&mut self, at: usize, within: Duration) -> Result<bool, Violation> {
        let until = Instant::now() + within;
        loop {
            if self.hosts[at].ended().is_some() || !self.hosts[at].runs() {
                return Ok(false);
            }
            if serves(&self.hosts[at].addresses.http).await {
                return Ok(true);
            }
            if Instant::now() > until {
                let node = self.hosts[at].node.unwrap_or_default();
                let words = self.last_words(node);
                let what = format!("node {node} does not serve after {within:?}: {words}");
                return Err(Violation::new("nodes_serve", what));
            }
            sleep(LOOK).await;
        }
    }

    /// Asks the leader for a change, and retries until the change is made.
    pub(super) async fn change(&self, change: Change) -> Result<(), Violation> {
        let until = Instant::now() + CHANGED;
        let mut last = "no leader".to_owned();
        while Instant::now() < until {
            if let Some(at) = self.leader()
                && let Some(mut client) = watch::connect(&self.hosts[at].addresses.grpc).await
            {
                let asked = async {
                    match change {
                        Change::Promote(id) => {
                            let request = admin::PromoteMemberRequest { id };
                            client.promote_member(request).await.map(drop)
                        }
                        Change::Remove(id) => {
                            let request = admin::RemoveMemberRequest { id };
                            client.remove_member(request).await.map(drop)
                        }
                        Change::Raise(to) => {
                            let request = admin::RaiseEngineVersionRequest { to };
                            client.raise_engine_version(request).await.map(drop)
                        }
                        Change::Transfer => {
                            let request = admin::TransferLeaderRequest { to: 0 };
                            client.transfer_leader(request).await.map(drop)
                        }
                    }
                };
                match timeout(Duration::from_secs(10), asked).await {
                    Ok(Ok(())) => return Ok(()),
                    // The answer to an earlier try was lost.
                    Ok(Err(status)) if change.is_made(status.message()) => return Ok(()),
                    Ok(Err(status)) => last = status.message().to_owned(),
                    Err(_) => last = "no answer".to_owned(),
                }
            }
            sleep(LOOK).await;
        }
        Err(Violation::new(
            "members_change",
            format!("{change:?}: {last}"),
        ))
    }
}

/// A request to the leader.
#[derive(Debug, Clone, Copy)]
pub(super) enum Change {
    Promote(u64),
    Remove(u64),
    /// Raises the engine version.
    Raise(u32),
    Transfer,
}

impl Change {
    /// Returns whether an error message says that the change was already made.
    fn is_made(self, message: &str) -> bool {
        match self {
            Change::Remove(id) => message.contains(&format!("node {id} is not a member")),
            Change::Promote(_) | Change::Raise(_) | Change::Transfer => message.contains("already"),
        }
    }
}

/// Creates the switch and connects each host.
fn plug(seed: u64, hosts: &[Host]) -> Result<Switch, TestMachineError> {
    let mut ports: Vec<Port> = hosts
        .iter()
        .map(|host| Port {
            name: format!("wire{}", host.number),
            address: host.address,
        })
        .collect();
    let clients = Port {
        name: "clients".into(),
        address: address(CLIENTS),
    };
    ports.push(clients.clone());
    let switch = Switch::start(seed, &ports).map_err(io("the switch"))?;
    for (host, port) in hosts.iter().zip(&ports) {
        host.plug(&port.name)?;
    }
    wire(&["ip"], &clients.name, clients.address)?;
    Ok(switch)
}

/// Returns whether `/health/ready` answers 200.
async fn serves(http: &str) -> bool {
    let limit = Duration::from_secs(2);
    let Ok(mut open) = HttpConnection::dial(&crate::tls::dialer(), http, limit).await else {
        return false;
    };
    matches!(open.get("/health/ready", limit).await, Ok((200, _)))
}
