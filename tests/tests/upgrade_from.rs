//! Upgrades a running cluster under load from a released program to this one, node by node, then
//! back and forth once more. Then raises the engine version, if this program has a newer one, and
//! writes state that the first release does not know. Every workflow must get its result, and the
//! nodes' states must stay equal. The data directories keep the released format until the raise.
//!
//! `cargo xtask upgrade --from REV` builds the released program, and sets `UPGRADE_FROM` to its
//! path. Without the variable, this program plays the old one: it knows one engine version less.

mod new_state;

use crate::stored_data::journey::{Journey, QUEUE, Workers};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use steadfast_engine::ENGINE_VERSION;
use steadfast_net::http_get::get;
use steadfast_proto::internal::admin::v1::StatusRequest;
use steadfast_sdk::{Client, StartOptions};
use steadfast_tests::cluster::Cluster;
use steadfast_tests::command::{Answer, steadfast_until_done};
use steadfast_tests::{Error, wait_for};
use tokio::time::sleep;

const LIMIT: Duration = Duration::from_secs(60);
/// How long the load runs between the upgrades of two nodes.
const MIXED_VERSIONS_TIME: Duration = Duration::from_secs(2);
/// Each load runs at least this many workflows, however slow the machine is.
const WORKFLOWS_MIN: u32 = 25;

/// Starts workflows and waits for their results until `stop` is set.
async fn load(client: Client, name: u32, stop: Arc<AtomicBool>) {
    let steps = ["pay:1", "nap:50", "pay:2", "again", "pay:3"].map(str::to_owned);
    let mut done = 0;
    while done < WORKFLOWS_MIN || !stop.load(Ordering::Relaxed) {
        let options = StartOptions::new(format!("load-{name}-{done}"), QUEUE);
        let run = client.start(Journey::RUN, steps.to_vec(), options).await;
        let result = tokio::time::timeout(LIMIT, run.unwrap().result()).await;
        assert_eq!(result.expect("a workflow ends").unwrap(), ["4"]);
        done += 1;
    }
}

async fn until_done(command: &[&str]) -> Answer {
    steadfast_until_done(command, LIMIT).await.unwrap()
}

#[derive(Clone, Copy)]
enum Release {
    Old,
    New,
}

fn install(cluster: &mut Cluster, id: u64, release: Release) {
    let older = (ENGINE_VERSION - 1).to_string();
    match (release, std::env::var_os("UPGRADE_FROM").map(PathBuf::from)) {
        (Release::Old, Some(program)) => cluster.set_program(id, Some(&program)),
        (Release::Old, None) => cluster.set_options(id, &["--test-engine-version", &older]),
        (Release::New, _) => {
            cluster.set_program(id, None);
            cluster.set_options(id, &[]);
        }
    }
}

async fn change_program(cluster: &mut Cluster, release: Release) {
    for id in 1..=3 {
        cluster.stop(id).await.unwrap();
        install(cluster, id, release);
        cluster.restart(id).unwrap();
        cluster.wait_ready(id).await.unwrap();
        sleep(MIXED_VERSIONS_TIME).await;
    }
}

/// Checks that all nodes have the same digests at a mark, and that no digests have ever differed.
async fn check_states_are_equal(cluster: &Cluster) {
    let address = &cluster.addresses(1).grpc;
    let out = cluster.folder().join("backup").display().to_string();
    std::fs::remove_dir_all(&out).ok();
    until_done(&["backup", "--address", address, "--out", &out]).await;
    until_done(&["cluster", "digest", "--address", address]).await;
    for id in 1..=3 {
        let http = &cluster.addresses(id).http;
        let (_, page) = get(http, "/metrics", Duration::from_secs(5)).await.unwrap();
        let page = String::from_utf8(page).unwrap();
        let differed = "steadfast_digest_mismatches_total 0";
        assert!(page.contains(differed), "node {id}: {page}");
    }
}

async fn engine_version(cluster: &Cluster) -> u32 {
    let mut admin = cluster.admin(1).await.unwrap();
    let status = admin.status(StatusRequest {}).await.unwrap();
    status.into_inner().engine_version
}

/// Waits until each data directory names the format of this engine version. A format never goes down.
async fn wait_for_format(cluster: &Cluster, engine_version: u32) {
    let format = if engine_version < 3 { 3 } else { 4 };
    for id in 1..=3 {
        let path = cluster.data_dir(id).join("IDENTITY");
        let names_it = async || {
            let text = std::fs::read_to_string(&path).unwrap();
            let is_named = text.contains(&format!("\nformat {format}\n"));
            is_named.then_some(()).ok_or(Error::TimedOut(text))
        };
        wait_for(LIMIT, names_it).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_running_cluster_is_upgraded_node_by_node_and_back_until_its_rules_are_raised() {
    let mut cluster = Cluster::new(3, &[]).unwrap();
    for id in 1..=3 {
        install(&mut cluster, id, Release::Old);
        cluster.restart(id).unwrap();
    }
    for id in 1..=3 {
        cluster.wait_ready(id).await.unwrap();
    }
    let addresses = [1, 2, 3].map(|id| cluster.addresses(id).grpc.clone());
    let client = Client::connect(&addresses, "default").await.unwrap();
    let workers = Workers::on(&client, &[QUEUE]);
    let stop = Arc::new(AtomicBool::new(false));
    let loads = (0..4).map(|name| tokio::spawn(load(client.clone(), name, stop.clone())));
    let loads: Vec<_> = loads.collect();

    change_program(&mut cluster, Release::New).await;
    check_states_are_equal(&cluster).await;
    // The old program has chosen this version. It may be the newest one.
    let released = engine_version(&cluster).await;
    // The new program has written a mark, and the old one opens it.
    wait_for_format(&cluster, released).await;
    change_program(&mut cluster, Release::Old).await;
    check_states_are_equal(&cluster).await;
    change_program(&mut cluster, Release::New).await;
    wait_for_format(&cluster, released).await;
    let raise = [
        "cluster",
        "raise-engine-version",
        "--address",
        &addresses[0],
    ];
    let raised = until_done(&raise).await.out;
    assert_eq!(raised, format!("the engine version is {ENGINE_VERSION}\n"));
    let token = new_state::write(&mut cluster, &client).await;
    check_states_are_equal(&cluster).await;
    wait_for_format(&cluster, ENGINE_VERSION).await;
    new_state::finish(&client, token).await;
    check_states_are_equal(&cluster).await;

    stop.store(true, Ordering::Relaxed);
    for load in loads {
        load.await.unwrap();
    }
    workers.stop().await;
}
