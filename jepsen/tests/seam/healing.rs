//! Nodes with damaged files heal from the other members.

use crate::seam::safety::{MARK_WAIT, metric, shard, start_with_order};
use crate::seam::worker::history;
use crate::seam::{assert_equal_replicas, trace_of};
use std::time::Duration;
use steadfast_jepsen::simulation::{Cluster, Crashed, eventually};
use steadfast_storage::disk::CrashLoss;
use tokio::time::{sleep, timeout};

const HEALED: &str = "last_healing_timestamp_seconds";

/// Flips a bit near the beginning of the first file whose path has `part`.
fn flip(cluster: &Cluster, id: u64, part: &str) {
    let disk = cluster.disk(id).unwrap();
    let mut files = disk.files().into_iter().map(|(path, _)| path);
    let path = files.find(|path| path.to_string_lossy().contains(part));
    disk.flip_bit(&path.unwrap(), 45, 2).unwrap();
}

async fn damage(cluster: &mut Cluster, id: u64, part: &str) -> Crashed {
    flip(cluster, id, part);
    cluster.crash(id, CrashLoss::Nothing).await
}

async fn assert_all_have(cluster: &Cluster, workflow_id: &str) {
    eventually("all nodes have the workflow", || {
        let mut all = cluster.nodes().shards().into_iter();
        all.all(|shard| history(&shard, workflow_id).is_some())
            .then_some(())
    })
    .await;
}

#[test]
fn each_kind_of_file_heals_on_each_node_in_turn() {
    trace_of(1, async |trace| {
        let (mut cluster, client) = start_with_order(1, &trace).await;
        for part in ["delta-", "MANIFEST", ".log"] {
            for id in 1..=3 {
                let crashed = damage(&mut cluster, id, part).await;
                cluster.restart(crashed).await.unwrap();
                assert!(metric(&shard(&cluster, id), HEALED) > 0, "{part} of {id}");
                let workflow_id = format!("{part} of {id}");
                client.start(&workflow_id, "timer").await;
                assert_all_have(&cluster, &workflow_id).await;
            }
        }
        sleep(2 * MARK_WAIT).await;
        assert_equal_replicas(&cluster);
        assert_eq!(cluster.failures(), []);
        let stopped = cluster.stop_one(1).await;
        cluster.restart(stopped).await.unwrap();
        assert_eq!(metric(&shard(&cluster, 1), HEALED), 0);
        cluster.stop().await;
    });
}

#[test]
fn the_states_of_a_majority_heal_from_one_node_without_a_leader() {
    trace_of(2, async |trace| {
        let (mut cluster, client) = start_with_order(2, &trace).await;
        client.start("after the mark", "timer").await;
        let first = damage(&mut cluster, 1, "delta-").await;
        let second = damage(&mut cluster, 2, "MANIFEST").await;
        sleep(Duration::from_secs(5)).await;
        cluster.restart(first).await.unwrap();
        cluster.restart(second).await.unwrap();
        assert_all_have(&cluster, "after the mark").await;
        cluster.stop().await;
    });
}

#[test]
fn a_node_that_lost_its_log_waits_for_the_only_other_copy_of_an_entry() {
    trace_of(3, async |trace| {
        let (mut cluster, client) = start_with_order(3, &trace).await;
        let leader = cluster.leader(None).await;
        let (witness, behind) = (leader % 3 + 1, (leader + 1) % 3 + 1);
        cluster.isolate(behind);
        client.start("on two disks", "timer").await;
        let mut damaged = damage(&mut cluster, witness, ".log").await;
        let old_leader = cluster.crash(leader, CrashLoss::Nothing).await;
        cluster.heal();

        let healed = timeout(Duration::from_secs(60), cluster.restart(damaged.clone())).await;
        assert!(healed.is_err(), "{healed:?}");
        damaged.crash_again(CrashLoss::AllUnsynced);
        cluster.restart(old_leader).await.unwrap();
        cluster.restart(damaged).await.unwrap();

        // The healed node votes again, and the cluster survives the loss of any other.
        let leader = cluster.leader(None).await;
        drop(cluster.crash(leader, CrashLoss::Nothing).await);
        client.start("later", "timer").await;
        assert_all_have(&cluster, "on two disks").await;
        cluster.stop().await;
    });
}

#[test]
fn two_of_five_logs_heal_at_once() {
    trace_of(4, async |trace| {
        let mut cluster = Cluster::start(4, 5, &trace).await.unwrap();
        let leader = cluster.leader(None).await;
        sleep(MARK_WAIT).await;
        let first = damage(&mut cluster, leader, ".log").await;
        let second = damage(&mut cluster, leader % 5 + 1, ".log").await;
        cluster.restart(first).await.unwrap();
        cluster.restart(second).await.unwrap();
        assert!(metric(&shard(&cluster, leader), HEALED) > 0);
        cluster.stop().await;
    });
}

#[test]
fn damage_in_a_log_that_nobody_reads_is_found() {
    trace_of(5, async |trace| {
        let mut cluster = Cluster::start(5, 1, &trace).await.unwrap();
        sleep(MARK_WAIT).await;
        flip(&cluster, 1, ".log");
        let reason = cluster.failed(1).await;
        assert!(reason.contains(".log is damaged at byte 41"), "{reason}");
        // A single node has nobody to ask.
        let crashed = cluster.crash(1, CrashLoss::Nothing).await;
        let error = cluster.restart(crashed).await.unwrap_err().to_string();
        assert!(error.contains("restore a backup"), "{error}");
    });
}
