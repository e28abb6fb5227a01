//! Tests the answers to an operator's usual questions and mistakes.

use super::{command, until_done};
use std::process::Command;
use steadfast_test_nodes::{Addresses, server};
use steadfast_tests::Error;
use steadfast_tests::cluster::{Cluster, binary};
use steadfast_tests::command::steadfast;
use steadfast_tests::program::Program;

/// Starts node 4 with the addresses and the data directory of the node `like`.
fn join_like(cluster: &Cluster, like: u64, at: &str) -> Result<Program, Error> {
    let mut node = Command::new(binary()?);
    server(
        &mut node,
        "test",
        4,
        cluster.addresses(like),
        &cluster.data_dir(like),
    );
    Program::start("node 4", node.args(["--join", at]))
}

#[tokio::test]
async fn each_node_lists_the_configuration() -> Result<(), Error> {
    let cluster = Cluster::start(3).await?;
    let key = "limit.historyCount.error";
    let set = until_done(&cluster, 1, &["config", "set", key, "77"]).await?;
    assert!(set.err.contains("terminates each running"), "{set:?}");
    for id in 1..=3 {
        let list = until_done(&cluster, id, &["config", "list"]).await?;
        assert_eq!(list.out, format!("{key} = 77\n"));
        let value = until_done(&cluster, id, &["config", "get", key]).await?;
        assert_eq!(value.out, "77\n");
    }
    let mistyped = until_done(&cluster, 1, &["config", "set", &key[1..], "1"]).await?;
    assert!(mistyped.out.contains(&format!("did you mean {key}?")));
    let other = format!("--member-raft-address={}", cluster.addresses(3).raft);
    let update = command(&cluster, 1, &["update-member", "--member=2", &other]);
    let line = steadfast(&update).await?.refused()?;
    assert!(line.contains("is node 3"), "{line}");
    Ok(())
}

#[tokio::test]
async fn the_digests_end_with_a_verdict() -> Result<(), Error> {
    let cluster = Cluster::start(3).await?;
    let text = until_done(&cluster, 1, &["digest"]).await?.out;
    let verdict = text.lines().last().unwrap_or_default();
    assert!(
        verdict.contains(" nodes hold the same state at entry "),
        "{text}"
    );
    Ok(())
}

#[tokio::test]
async fn the_raft_port_and_the_http_port_name_the_grpc_address() -> Result<(), Error> {
    let cluster = Cluster::start(1).await?;
    let node = cluster.addresses(1);
    for (port, address) in [("Raft", &node.raft), ("HTTP", &node.http)] {
        let line = steadfast(&["cluster", "status", "--address", address])
            .await?
            .refused()?;
        assert!(line.contains(&format!("this is the {port} port")), "{line}");
        assert!(line.ends_with(&node.grpc), "{line}");
    }
    Ok(())
}

#[tokio::test]
async fn a_node_that_joins_at_another_port_ends_and_asks_for_the_raft_address() -> Result<(), Error>
{
    let mut cluster = Cluster::start(1).await?;
    cluster.set_addresses(4, Addresses::on_loopback(1)?.remove(0));
    for address in [&cluster.addresses(1).grpc, &cluster.addresses(1).http] {
        let mut node = join_like(&cluster, 4, address)?;
        assert_eq!(node.wait(super::LIMIT).await?.code(), Some(1));
        let words = node.lines_to_end().join("\n");
        assert!(words.contains("--join needs the Raft address"), "{words}");
    }
    Ok(())
}

#[tokio::test]
async fn a_member_on_other_ports_warns_that_the_cluster_knows_the_old_ones() -> Result<(), Error> {
    let mut old = Cluster::start(1).await?;
    old.kill(1)?;
    let moved = Cluster::reopen(old.data_dir(1)).await?;
    let warning = "the cluster knows other addresses of node 1";
    moved.wait_for_log(1, warning).await?;
    let health = steadfast(&command(&moved, 1, &["health"])).await?;
    assert!(health.out.contains(&old.addresses(1).raft), "{health:?}");
    Ok(())
}

#[tokio::test]
async fn a_new_node_takes_the_directory_and_the_address_of_a_lost_one_quietly() -> Result<(), Error>
{
    let mut cluster = Cluster::start(3).await?;
    cluster.kill(2)?;
    std::fs::remove_dir_all(cluster.data_dir(2))?;
    cluster.restart(2)?;
    let (_, words) = cluster.wait_for_end(2).await?;
    let places =
        ["check the path", "remove node 2", "empty the --data-dir"].map(|it| words.find(it));
    assert!(places[0].is_some() && places.is_sorted(), "{words}");
    // The failed start has left an identity, and the others still look for node 2 at this address.
    let node = join_like(&cluster, 2, &cluster.addresses(1).raft)?;
    until_done(&cluster, 1, &["promote", "--member", "4"]).await?;
    let health = until_done(&cluster, 1, &["health"]).await?.out;
    assert!(health.contains("this is node 4, not node 2"), "{health}");
    until_done(&cluster, 1, &["remove", "--member", "2"]).await?;
    until_done(&cluster, 1, &["health", "--strict"]).await?;
    let words = node.lines().join("\n");
    assert!(!words.contains("not node 2"), "{words}");
    Ok(())
}
