//! Uses the types of the command line as a program for 009cb33 may. A pattern without `..` stops
//! compiling at each new field or variant.

use clap::Parser;
use std::path::PathBuf;
use steadfast::cli::backup::BackupArgs;
use steadfast::cli::bench::BenchArgs;
use steadfast::cli::cluster::{Action, ClusterArgs};
use steadfast::cli::dev::DevArgs;
use steadfast::cli::proxy::ProxyArgs;
use steadfast::cli::restore::RestoreArgs;
use steadfast::cli::server::ServerArgs;
use steadfast::cli::{Cli, Command};

/// Returns the folder that a command line names.
#[rustfmt::skip]
#[expect(unused_variables, reason = "the patterns name all fields")]
fn folder_of(line: &str) -> Option<PathBuf> {
    match Cli::try_parse_from(line.split(' ')).unwrap().command {
        Command::Backup(BackupArgs { address, out, mib_per_second, output }) => Some(out),
        Command::Restore(RestoreArgs {
            backup, out, initial_members, member_grpc_addresses, member_http_addresses,
            cluster_name, test_engine_version, output,
        }) => Some(backup),
        Command::Dev(args) => {
            let DevArgs { nodes, data_dir, ephemeral, port, http_port, seed, log_options } = *args;
            Some(data_dir)
        }
        Command::Server(args) => {
            let ServerArgs {
                node_id, cluster_name, data_dir, grpc_address, raft_address, http_address,
                advertise_grpc_address, advertise_raft_address, client_address, initial_members,
                join, heartbeat_interval_ms, seed, test_engine_version, dev_parent,
            } = *args;
            Some(data_dir)
        }
        Command::Bench(args) => {
            let BenchArgs {
                address, namespace, workflows, warmup, in_flight, activities, rate, signals,
                leader_kills, schedules, executions, pollers, connections, payload_bytes, dev_json,
                output,
            } = *args;
            dev_json
        }
        Command::Cluster(ClusterArgs { address, output, action }) => match action {
            Action::Status | Action::Members | Action::Add(_) | Action::Promote(_)
            | Action::Remove(_) | Action::TransferLeader(_) | Action::RaiseEngineVersion(_)
            | Action::Config(_) | Action::Digest => None,
        },
        Command::Proxy(ProxyArgs { listen, node, max_connections }) => None,
        Command::Demo(_) | Command::DemoWorker(_) | Command::Inspect(_) => None,
    }
}

#[test]
fn the_types_of_the_command_line_keep_their_fields_and_variants() {
    for line in [
        "steadfast backup --out d",
        "steadfast restore --backup d --out e --initial-members 1=a:1",
        "steadfast dev --data-dir d",
        "steadfast server --node-id 1 --data-dir d",
        "steadfast bench --dev-json d",
    ] {
        assert_eq!(folder_of(line), Some(PathBuf::from("d")), "{line}");
    }
    assert_eq!(folder_of("steadfast cluster status"), None);
}
