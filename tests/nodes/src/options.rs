//! The options with which tests start `steadfast`.

use crate::free_ports;
use std::io;
use std::path::Path;
use std::process::Command;

/// The addresses on which a node listens, each as `HOST:PORT`.
#[derive(Debug, Clone)]
pub struct Addresses {
    /// For clients and workers.
    pub grpc: String,
    /// For other nodes.
    pub raft: String,
    /// For health and metrics.
    pub http: String,
}

impl Addresses {
    /// Returns free addresses on loopback for some nodes.
    pub fn on_loopback(nodes: usize) -> io::Result<Vec<Self>> {
        let ports = free_ports(3 * nodes)?;
        let addresses = ports.chunks(3).map(|ports| {
            let [grpc, raft, http] = [0, 1, 2].map(|at| format!("127.0.0.1:{}", ports[at]));
            Self { grpc, raft, http }
        });
        Ok(addresses.collect())
    }
}

/// Lists nodes as `ID=ADDRESS,ID=ADDRESS`.
pub fn members<'a>(
    nodes: impl IntoIterator<Item = (u64, &'a Addresses)>,
    address: impl Fn(&Addresses) -> &str,
) -> String {
    let member = |(id, addresses): (u64, &Addresses)| format!("{id}={}", address(addresses));
    let members: Vec<String> = nodes.into_iter().map(member).collect();
    members.join(",")
}

/// Adds the options of a node, besides `--initial-members` or `--join`.
pub fn server<'a>(
    command: &'a mut Command,
    cluster_name: &str,
    id: u64,
    addresses: &Addresses,
    data_dir: &Path,
) -> &'a mut Command {
    command
        .args(["server", "--cluster-name", cluster_name])
        .args(["--node-id", &id.to_string()])
        .args(["--data-dir".as_ref(), data_dir.as_os_str()])
        .args(["--grpc-address", &addresses.grpc])
        .args(["--raft-address", &addresses.raft])
        .args(["--http-address", &addresses.http])
}

/// Adds the options of a whole cluster. Port 0 stands for any free port.
pub fn dev<'a>(command: &'a mut Command, data_dir: &Path, port: u16) -> &'a mut Command {
    command
        .args(["dev", "--http-port", "0", "--port", &port.to_string()])
        .args(["--data-dir".as_ref(), data_dir.as_os_str()])
}

/// Adds the options of a proxy in front of these nodes. Returns its address.
pub fn proxy<'a>(
    command: &mut Command,
    nodes: impl IntoIterator<Item = &'a Addresses>,
) -> io::Result<String> {
    let address = format!("127.0.0.1:{}", free_ports(1)?[0]);
    command.args(["proxy", "--listen", &address]);
    for node in nodes {
        command.args(["--node", &format!("{}={}", node.grpc, node.http)]);
    }
    Ok(address)
}

/// Returns the command that creates the data directories of these nodes from a backup.
#[must_use]
pub fn restore(
    cluster_name: &str,
    backup: &Path,
    out: &Path,
    nodes: &[(u64, &Addresses)],
) -> Vec<String> {
    restore_from(cluster_name, "--backup", backup, out, nodes)
}

/// Does the same for the data directory of a stopped node. `fenced` are the other old members.
#[must_use]
pub fn restore_from_data_dir(
    cluster_name: &str,
    data_dir: &Path,
    fenced: &[u64],
    out: &Path,
    nodes: &[(u64, &Addresses)],
) -> Vec<String> {
    let mut command = restore_from(cluster_name, "--from-data-dir", data_dir, out, nodes);
    command.extend(fenced.iter().map(|id| format!("--i-have-fenced={id}")));
    command
}

fn restore_from(
    cluster_name: &str,
    option: &str,
    source: &Path,
    out: &Path,
    nodes: &[(u64, &Addresses)],
) -> Vec<String> {
    let list = |address: fn(&Addresses) -> &str| members(nodes.iter().copied(), address);
    let options = [
        ("--cluster-name", cluster_name.to_owned()),
        (option, source.display().to_string()),
        ("--out", out.display().to_string()),
        ("--initial-members", list(|node| &node.raft)),
        ("--member-grpc-addresses", list(|node| &node.grpc)),
        ("--member-http-addresses", list(|node| &node.http)),
    ];
    let options = options
        .into_iter()
        .flat_map(|(name, value)| [name.to_owned(), value]);
    std::iter::once("restore".to_owned())
        .chain(options)
        .collect()
}
