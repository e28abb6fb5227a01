//! Tests that an operator cannot give the majority away, and sees when it is missing.

use super::{LIMIT, command, until_done};
use steadfast_net::http_get::get;
use steadfast_tests::client::Client;
use steadfast_tests::cluster::{Cluster, Signal};
use steadfast_tests::command::steadfast;
use steadfast_tests::{Error, wait_for};

/// Returns a cluster of three nodes, and their ids with the leader first.
async fn three() -> Result<(Cluster, [u64; 3]), Error> {
    // With this interval, a busy machine causes no election.
    let cluster = Cluster::start_with(3, &["--heartbeat-interval-ms", "250"]).await?;
    let leader = cluster.leader().await?;
    Ok((cluster, [leader, leader % 3 + 1, (leader + 1) % 3 + 1]))
}

fn unreachable(cluster: &Cluster, id: u64) -> String {
    format!("node {id} at {} is unreachable", cluster.addresses(id).raft)
}

async fn page(cluster: &Cluster, id: u64, path: &str) -> Result<String, Error> {
    let (_, body) = get(&cluster.addresses(id).http, path, LIMIT).await?;
    Ok(String::from_utf8_lossy(&body).into_owned())
}

/// Waits for samples such as `ready 1`. The manual must name each of these metrics.
async fn wait_for_metrics(cluster: &Cluster, id: u64, samples: &[&str]) -> Result<(), Error> {
    let manual = include_str!("../../../docs/operate/monitor.md");
    for name in samples.iter().filter_map(|sample| sample.split(' ').next()) {
        assert!(manual.contains(&format!("`steadfast_{name}`")), "{name}");
    }
    wait_for(LIMIT, async || {
        let page = page(cluster, id, "/metrics").await?;
        let is_there = |sample: &&str| page.contains(&format!("\nsteadfast_{sample}\n"));
        match samples.iter().all(is_there) {
            true => Ok(()),
            false => Err(Error::TimedOut(format!("{samples:?}: {page}"))),
        }
    })
    .await
}

#[tokio::test]
async fn a_healthy_node_is_not_removed_right_after_another_has_died_or_frozen() -> Result<(), Error>
{
    let (mut cluster, [leader, healthy, dead]) = three().await?;
    let [leader_id, healthy_id, dead_id] = [leader, healthy, dead].map(|id| id.to_string());
    for (signal, args) in [
        (Signal::STOP, ["remove", "--member", &healthy_id]),
        (Signal::KILL, ["remove", "--member", &leader_id]),
        (Signal::KILL, ["transfer-leader", "--to", &dead_id]),
    ] {
        cluster.signal(dead, signal)?;
        let line = steadfast(&command(&cluster, healthy, &args))
            .await?
            .refused()?;
        assert!(line.contains(&unreachable(&cluster, dead)), "{line}");
    }
    let client = Client::new(&[&cluster.addresses(healthy).grpc]);
    client.start("order", "after", "nobody", &[]).await?;
    until_done(&cluster, healthy, &["remove", "--member", &dead_id]).await?;
    until_done(&cluster, healthy, &["health", "--strict"]).await?;
    Ok(())
}

#[tokio::test]
async fn a_leader_without_followers_shows_it_in_metrics_log_status_and_health() -> Result<(), Error>
{
    let (mut cluster, [leader, first, second]) = three().await?;
    let health = until_done(&cluster, leader, &["health", "--strict"]).await?;
    assert_eq!(health.out, "healthy\n");

    cluster.kill(first)?;
    let health = until_done(&cluster, leader, &["health"]).await?;
    assert!(health.out.starts_with("degraded\n"), "{health:?}");
    steadfast(&command(&cluster, leader, &["health", "--strict"]))
        .await?
        .refused()?;
    wait_for_metrics(
        &cluster,
        leader,
        &["voters 3", "reachable_voters 2", "ready 1"],
    )
    .await?;
    cluster
        .wait_for_log(leader, &unreachable(&cluster, first))
        .await?;

    cluster.kill(second)?;
    let health = steadfast(&command(&cluster, leader, &["health"])).await?;
    assert_eq!(health.code, Some(1), "{health:?}");
    let status = steadfast(&command(&cluster, leader, &["status"]))
        .await?
        .succeeded()?;
    assert!(status.out.contains("no leader"), "{status:?}");
    for text in [
        "unavailable",
        "lost the majority",
        &unreachable(&cluster, second),
    ] {
        assert!(health.out.contains(text), "{health:?}");
        assert!(status.out.contains(text), "{status:?}");
    }
    wait_for_metrics(&cluster, leader, &["leader 0", "has_majority 0", "ready 0"]).await?;
    cluster
        .wait_for_log(leader, "has lost the majority")
        .await?;
    let list = steadfast(&command(&cluster, leader, &["quarantine", "list"])).await?;
    assert!(list.err.contains("majority"), "{list:?}");

    cluster.restart(first)?;
    cluster
        .wait_for_log(leader, &format!("node {first} is reachable again"))
        .await?;
    cluster
        .wait_for_log(leader, "reaches a majority again")
        .await?;
    wait_for_metrics(&cluster, leader, &["has_majority 1", "ready 1"]).await
}

#[tokio::test]
async fn a_lone_follower_does_not_call_a_dead_node_leader() -> Result<(), Error> {
    let (mut cluster, [leader, other, lone]) = three().await?;
    cluster.kill(other)?;
    cluster.kill(leader)?;
    let status = steadfast(&command(&cluster, lone, &["status", "--output", "json"])).await?;
    let status = status.succeeded()?.json()?;
    assert_eq!(status["leader"], 0);
    assert_eq!(status["health"], "unavailable");
    assert!(!status["nodes"].to_string().contains("leader"), "{status}");
    Ok(())
}

#[tokio::test]
async fn a_cluster_that_cannot_begin_says_why_and_accepts_a_corrected_list() -> Result<(), Error> {
    let mut cluster = Cluster::new(3, &[])?;
    let right = cluster.addresses(3).clone();
    let mut wrong = right.clone();
    wrong.raft.clone_from(&cluster.addresses(2).grpc);
    let waits = format!(
        "waiting for node 3 at {0}: refused: {0} is not a Raft port",
        wrong.raft
    );
    cluster.set_addresses(3, wrong);
    cluster.restart(2)?;
    cluster.restart(1)?;
    cluster.wait_for_log(1, &waits).await?;
    let ready = page(&cluster, 1, "/health/ready").await?;
    let status = until_done(&cluster, 1, &["status"]).await?.out;
    for text in [ready, status] {
        assert!(text.contains("waiting for node 3 at "), "{text}");
    }
    steadfast(&command(&cluster, 1, &["health"]))
        .await?
        .refused()?;

    cluster.set_addresses(3, right);
    cluster.restart_all(std::time::Duration::ZERO).await?;
    until_done(&cluster, 1, &["health", "--strict"]).await?;
    Ok(())
}
