//! Writes the command that starts a restored node, ready for a shell.

use super::{GRPC_ADDRESS, HTTP_ADDRESS, RAFT_ADDRESS};
use crate::cli::server::{host_with_port_of, is_loopback};
use std::collections::BTreeMap;
use std::path::Path;
use steadfast_raft::Peer;

/// Returns the command of the member `id`. Leaves out options that have their default.
pub(super) fn start_command(
    id: u64,
    dir: &Path,
    cluster_name: &str,
    members: &BTreeMap<u64, Peer>,
) -> String {
    let own = &members[&id];
    let list = members
        .iter()
        .map(|(id, peer)| format!("{id}={}", peer.raft_address));
    // A node that listens on all interfaces tells the others the host of its Raft address.
    let derived = |address: &str| host_with_port_of(&own.raft_address, address);
    let derived_grpc = derived(&own.grpc_address);
    let http = if derived(&own.http_address) == own.http_address {
        listen_address(&own.http_address)
    } else {
        own.http_address.clone()
    };
    let options = [
        ("data-dir", dir.display().to_string(), ""),
        ("cluster-name", cluster_name.to_owned(), "steadfast"),
        ("initial-members", list.collect::<Vec<_>>().join(","), ""),
        (
            "raft-address",
            listen_address(&own.raft_address),
            RAFT_ADDRESS,
        ),
        (
            "grpc-address",
            listen_address(&own.grpc_address),
            GRPC_ADDRESS,
        ),
        (
            "advertise-grpc-address",
            own.grpc_address.clone(),
            derived_grpc.as_str(),
        ),
        ("http-address", http, HTTP_ADDRESS),
    ];
    let mut command = format!("steadfast server --node-id {id}");
    for (name, value, default) in options {
        if value != default {
            command.push_str(&format!(" --{name} {}", quote(&value)));
        }
    }
    command
}

/// Returns where a node must listen so that the others reach it at `address`.
fn listen_address(address: &str) -> String {
    if is_loopback(address) {
        address.to_owned()
    } else if address.starts_with('[') {
        host_with_port_of("[::]:0", address)
    } else {
        host_with_port_of("0.0.0.0:0", address)
    }
}

fn quote(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:,=".contains(c);
    if word.chars().all(is_plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{Cli, Command};
    use clap::Parser;

    #[test]
    fn a_node_that_starts_with_the_command_has_the_addresses_of_the_restore() {
        for addresses in [
            ["a:7234", "a:7233", "a:8233"],
            ["a:1", "a:2", "a:3"],
            ["a:1", "b:2", "c:3"],
            ["localhost:1", "127.0.0.1:2", "127.0.0.1:3"],
            ["[fd00::1]:1", "[fd00::1]:2", "[fd00::1]:3"],
        ] {
            let [raft_address, grpc_address, http_address] = addresses.map(str::to_owned);
            let peer = Peer {
                raft_address,
                grpc_address,
                http_address,
                ..Peer::default()
            };
            let line = start_command(1, Path::new("d"), "shop", &[(1, peer)].into());
            let words = line.split(' ').map(|word| word.trim_matches('\''));
            let Command::Server(server) = Cli::try_parse_from(words).unwrap().command else {
                panic!("{line}");
            };
            let node = server.identity().unwrap();
            let found = [
                node.advertise_raft_address,
                node.advertise_grpc_address,
                node.advertise_http_address,
            ];
            assert_eq!(found, addresses, "{line}");
        }
    }
}
